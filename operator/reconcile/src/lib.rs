//! One reconcile of an ensemble, the same for pods and for processes.
//!
//! `validate → gather → resolve → plan → status → execute`. Only `gather` and `execute` touch the
//! world, through a [`backend`]; everything between them is a pure function of what was read.
//!
//! Nothing here talks to Kubernetes, so `operator-local` is built without its client.

pub mod observed;

pub mod backend;
pub mod reconcile;

pub mod monitor;

pub mod contact;
pub mod move_leader;
pub mod reconfigure;
pub mod shed;
pub mod signals;
