//! The ZooKeeper protocol as pure state machines: no I/O, no clock, no threads.
//!
//! Inputs and effects are values, and time is an argument. So a run repeats exactly, in the server
//! as in the simulator.

#[macro_use]
#[cfg_attr(not(feature = "mutants"), doc(hidden))]
pub mod mutant;

pub use node_wire::{jute, proto, record, zxid};

pub mod budget;
pub mod hash;
pub mod limits;
pub mod quorum;

pub mod peer;
pub mod replica;
pub mod sampling;

pub mod member;
pub mod server;
