//! A model of Kubernetes without machines: an API server, the relevant controllers and kubelets,
//! and the ensemble in the pods. It is single-threaded and has no clock or randomness of its own,
//! so the same calls always give the same result.

#![allow(unreachable_pub)]

mod admission;
mod apply;
mod approvals;
mod cache;
mod capacity;
mod cert_manager;
mod claims;
pub mod clients;
mod defaults;
mod display;
mod election;
mod ensemble;
mod http;
mod kubelet;
mod mutant;
mod nodes;
mod random;
mod report;
mod resize;
mod safety;
mod scheduler;
mod sidecar;
pub mod sites;
mod source;
mod stateful_set;
mod store;
mod tasks;
mod tls;
mod world;

pub use cache::Cache;
pub use capacity::tree_limit;
pub use defaults::bytes;
pub use ensemble::{Kind, Mode, Server};
pub use http::{Api, Life, calls};
pub use mutant::Mutant;
pub use random::Random;
pub use report::condition_is;
pub use stateful_set::{SEATS, is_old};
pub use store::{CUSTOM, Key};
pub use world::{Crash, Shared, Trouble, Volume, World};
