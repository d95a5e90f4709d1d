//! The interface to whatever runs an ensemble: processes on this machine, or pods of a Kubernetes cluster.

use std::future::Future;

use thiserror::Error;

use crate::certificates::MintError;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::observed::Observed;
use crate::plan::Step;
use crate::reconfigure::ReconfigError;
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;

/// Observes and changes an ensemble, and publishes its status.
pub trait Backend {
    /// Reads everything that the planner needs.
    fn observe(
        &mut self,
        cluster: &Cluster,
    ) -> impl Future<Output = Result<Observed, BackendError>>;

    /// Publishes the status. Does nothing if it has not changed.
    fn publish(
        &mut self,
        status: &ZooKeeperEnsembleStatus,
    ) -> impl Future<Output = Result<(), BackendError>>;

    /// Takes one step. Returns as soon as the step is under way; the next observation shows whether it succeeded.
    fn execute(
        &mut self,
        cluster: &Cluster,
        desired: &Desired,
        observed: &Observed,
        step: &Step,
    ) -> impl Future<Output = Result<(), BackendError>>;
}

/// Why a backend could not do what it was asked to.
#[derive(Debug, Error)]
pub enum BackendError {
    /// An error with a file or a process.
    #[error("{what}: {error}")]
    Io {
        /// The attempted action, in words.
        what: String,
        /// The error of the operating system.
        error: std::io::Error,
    },
    /// The ensemble refused a reconfiguration, or did not answer.
    #[error(transparent)]
    Reconfig(#[from] ReconfigError),
    /// A certificate could not be made.
    #[error(transparent)]
    Mint(#[from] MintError),
    /// A call failed, for example to the API server.
    #[error("{what}: {why}")]
    Call {
        /// The attempted action, in words.
        what: String,
        /// The answer, or a note that there was none.
        why: String,
        /// How to react to it.
        class: Class,
    },
    /// The observed objects contradict each other, so no step is known to be safe.
    #[error("{0}")]
    Contradiction(String),
    /// A problem that a person has to solve.
    #[error("{0}")]
    Refused(String),
}

/// How to react to an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// The observation is out of date: observe again soon. Nothing is wrong.
    Outdated,
    /// There was no answer, or a temporary error: retry later.
    Transport,
    /// The answer was no, and will stay no until a person changes something.
    Refused,
    /// The observed objects contradict each other, so no step is known to be safe.
    Contradiction,
    /// This process may no longer act, because another one holds the lease.
    Deposed,
}

impl Class {
    /// The name of the class in metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Outdated => "outdated",
            Self::Transport => "transport",
            Self::Refused => "refused",
            Self::Contradiction => "contradiction",
            Self::Deposed => "deposed",
        }
    }
}

impl BackendError {
    /// The class of this error.
    pub fn class(&self) -> Class {
        match self {
            Self::Call { class, .. } => *class,
            Self::Reconfig(ReconfigError::Outdated) => Class::Outdated,
            Self::Reconfig(ReconfigError::Refused(_)) => Class::Refused,
            Self::Reconfig(_) => Class::Transport,
            Self::Contradiction(_) => Class::Contradiction,
            Self::Io { .. } | Self::Mint(_) | Self::Refused(_) => Class::Refused,
        }
    }

    /// Adds what was attempted to an error of the operating system.
    pub fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let what = what.into();
        move |error| Self::Io { what, error }
    }
}
