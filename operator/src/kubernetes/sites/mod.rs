//! The part of sites that is particular to Kubernetes: the Secret that goes from one cluster to the
//! other.
//!
//! Secrets are not watched, because that takes the right to read all of them. So both sides look at
//! theirs now and then.

pub(super) mod at_home;
pub(super) mod at_site;
