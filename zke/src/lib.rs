//! The command line for ZooKeeper's data, backups and ensembles (docs/guide/command-line.md).
//!
//! ```text
//! flags ─ Context ─┬─ View: the tree at a point ─ Walk ─ ls, find, export, diff, …
//!                  ├─ Source: snapshots and log ──────── history, check, restore, seed
//!                  └─ Client: a session ──────────────── create, rm, import, watch, …
//! ```

mod exit;
mod output;

mod acl;
mod text;
mod time;
mod zk_cli;

pub mod ensemble;

mod context;
mod servers;
mod view;
mod walk;

mod backups;
mod data;
mod drill;
mod sessions;
mod shell;
mod top;

mod cli;

pub use cli::main;
