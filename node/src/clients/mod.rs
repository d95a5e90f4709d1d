//! The state of the clients' connections.

pub mod admission;
pub(crate) mod answered;
pub mod memory;
pub mod outbox;
pub mod unanswered;
pub(crate) mod warnings;
pub mod write_queue;
