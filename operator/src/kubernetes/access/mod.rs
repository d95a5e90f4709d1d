//! Keeps each `ZooKeeperAccess`: its nodes in the ensemble, its Secret and its status.
//!
//! The controller schedules a [`pass`] for each shared ensemble, apart from the passes that keep
//! its members. `host` is that ensemble during a pass, `tree` writes its nodes, and `secret` the
//! application's Secret. [`crate::tenant`] has the rules.

mod host;
pub(super) mod object;
pub mod pass;
mod secret;
mod tree;
