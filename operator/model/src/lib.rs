//! The pure part of the operator: manifest, observed state, plan and status. It opens no socket and
//! no file.

// The macros of `kube-derive` name `::kube::core` and `::kube::KubeSchema`. The crate `kube` would
// bring the whole client along, which `local` does not need, so this one stands in for it.
extern crate self as kube;
use kube_core as core;
use kube_derive::KubeSchema;

pub mod advice;
pub mod crd;
pub mod membership;
pub mod stage;
pub mod time;

pub mod observed;
pub mod wanted;

pub mod tenant;

pub mod certificates;
pub mod plan;
pub mod resolve;
pub mod status;

pub mod contact;
pub mod password;
