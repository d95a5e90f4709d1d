//! Tests on a real Kubernetes: the cluster in `KUBECONFIG`, or this project's own (`e2e/cluster`).
//!
//! Everything goes through `kubectl` and `helm`, as a user would do it, and is read as JSON. This
//! code does not use the operator's types, so the tests see only what a user sees.

pub mod add_on;
pub mod bed;
pub mod cluster;
pub mod dns;
pub mod ensemble;
pub mod fault;
pub mod forward;
pub mod load;
pub mod namespace;
pub mod operator;
pub mod pods;
pub mod program;
pub mod source;
