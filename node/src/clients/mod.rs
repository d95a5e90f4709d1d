//! The state of the clients' connections.

pub mod admission;
pub(crate) mod answered;
pub(crate) mod handshakes;
pub mod memory;
pub mod outbox;
pub(crate) mod release;
pub mod replies;
pub(crate) mod sampler;
pub(crate) mod seen;
pub mod unanswered;
pub(crate) mod warnings;
pub mod write_queue;
