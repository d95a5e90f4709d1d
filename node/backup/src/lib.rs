//! A tree at any point of its history: backups, and new starts from them
//! (docs/reference/backup.md).
//!
//! ```text
//! data directory ─┐
//! ensemble ───────┼─ Source ─ tree_at(point) ─ seed ─ a new data directory
//!    └ Shipper ─ backup
//! ```
//!
//! Everything here needs a Tokio runtime. Dropping a future or a stream ends its work.

mod error;
mod record;
mod work;

mod archive;
mod directory;
mod member;
mod single;

mod bucket;
mod cloud;
mod folder;
mod format;
mod stored;
mod timelines;

mod lineage;
mod source;

pub mod in_place;
mod seed;
mod servers;
mod ship;

pub use archive::Tree;
pub use bucket::Bucket;
pub use directory::Directory;
pub use error::Error;
pub use format::Origin;
pub use member::{Answer, Member};
pub use record::Point;
pub use seed::{Outcome, Seed, Seeded, Voter, seed};
pub use servers::Servers;
pub use ship::{Ensemble, ShipOptions, ShipState, Shipper};
pub use source::{Checked, History, Source, tree_at};
pub use work::{Progress, Step};
