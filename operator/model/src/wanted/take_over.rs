//! The take-over that a manifest asks for, and how far it has come.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::crd::take_over::Record;

/// `spec.takeOver` with every default filled in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TakeOver {
    /// Name of the StatefulSet.
    pub stateful_set: String,
    /// Number of seats to take. It may be more than there are.
    pub seats: u32,
    /// True if the way back may be given up.
    pub finish: bool,
    /// How long an old address may be remembered.
    pub dns_wait: Duration,
    /// It comes from the cluster's objects, see `Cluster::resume_take_over`.
    #[serde(skip)]
    pub progress: Progress,
}

/// How far a take-over has come.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Progress {
    /// Nothing is known about the StatefulSet.
    #[default]
    New,
    /// It is under way.
    Recorded(Record),
    /// The ensemble is like any other.
    Over,
}
