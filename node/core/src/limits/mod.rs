//! Every limit of the server, in a file for each subject.
//!
//! These are fixed, or grow by [`scale`]. A small memory lowers some: see `budget`. Those with keys
//! of their own are in `zoo::keys`. Reaching a limit is never silent: the connection waits or is
//! closed, or the caller gets an error.

mod access;
mod admin;
mod connections;
mod peers;
mod reached;
mod replies;
mod requests;
mod steps;
mod storage;

pub use node_wire::limits::{LEVELS_PER_OPERATION, UNCOUNTED_BYTES};

pub use self::access::*;
pub use self::admin::*;
pub use self::connections::*;
pub use self::peers::*;
pub use self::reached::*;
pub use self::replies::*;
pub use self::requests::*;
pub use self::steps::*;
pub use self::storage::*;

/// The factor by which `jute.maxbuffer` raises the limits on a request's ACLs, on identities, on
/// unread events and on the lists for administrators. At its highest, all that a server adds to a
/// request still fits into [`QUORUM_PACKET_BYTES`].
#[must_use]
pub fn scale(frame_max: usize) -> usize {
    (frame_max / 1_000_000).clamp(1, 32)
}

#[doc(hidden)]
pub use self::{
    BATCH_CHANGES as TURN_CHANGES, BATCH_MESSAGES as TURN_MESSAGES, BATCH_TIME as TURN,
};
