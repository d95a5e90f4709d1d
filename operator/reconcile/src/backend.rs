//! The interface to whatever runs an ensemble: processes on this machine, or pods of a Kubernetes
//! cluster.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use thiserror::Error;

use crate::contact::Contact;
use crate::move_leader::MoveError;
use crate::observed::query::Report;
use crate::observed::{Member, Observed};
use crate::reconfigure::{Change, ReconfigError};
use operator_model::certificates::MintError;
use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::membership::{Server, ServerId};
use operator_model::plan::Step;
use operator_model::plan::rebalance::Round;
use operator_model::wanted::desired::Desired;
use operator_model::wanted::valid_spec::ValidSpec;

/// Observes and changes an ensemble, and publishes its status.
pub trait Backend {
    /// Reads everything that the planner needs.
    fn observe(&mut self, spec: &ValidSpec)
    -> impl Future<Output = Result<Observed, BackendError>>;

    /// Publishes the status. Does nothing if it has not changed.
    fn publish(
        &mut self,
        status: &ZooKeeperEnsembleStatus,
    ) -> impl Future<Output = Result<(), BackendError>>;

    /// Takes one step. Returns as soon as the step is under way; the next observation shows whether
    /// it succeeded.
    fn execute(
        &mut self,
        spec: &ValidSpec,
        desired: &Desired,
        observed: &Observed,
        step: &Step,
    ) -> impl Future<Output = Result<(), BackendError>>;

    /// Tells members to let clients go. A backend that cannot do so refuses.
    fn shed(&mut self, _: &Round) -> impl Future<Output = Result<(), BackendError>> {
        std::future::ready(Err(BackendError::Refused(
            "clients cannot be moved here".into(),
        )))
    }
}

/// The members that can change the membership. The leader is tried first, but may be configured not
/// to serve clients.
pub fn leader_first(observed: &Observed) -> impl Iterator<Item = ServerId> {
    let mut ids: Vec<ServerId> = observed.members.keys().copied().collect();
    ids.sort_by_cached_key(|id| observed.leader() != Some(*id));
    ids.into_iter().filter(|id| observed.healthy(*id))
}

/// Queries all members at once. The ways to each are tried in their order.
pub async fn ask_all<'a, F: Future<Output = Option<Report>>>(
    contacts: &'a BTreeMap<ServerId, Vec<Contact>>,
    ask: impl Fn(&'a Contact) -> F,
) -> BTreeMap<ServerId, Report> {
    let ask = &ask;
    let asked = contacts.iter().map(|(id, ways)| async move {
        for contact in ways {
            if let Some(report) = ask(contact).await {
                return Some((*id, report));
            }
        }
        None
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// Stops a pass before it changes anything, if a member is too old for the planner's rules.
pub fn refuse_below_floor(found: &Observed) -> Result<(), BackendError> {
    let is_old = |member: &Member| {
        member
            .answer
            .as_ref()
            .is_some_and(|answer| answer.is_below_floor)
    };
    match found.members.iter().find(|(_, member)| is_old(member)) {
        Some((id, _)) => Err(BackendError::Refused(format!(
            "member {id} {}, with the operator of that release",
            zoo::BELOW_FLOOR
        ))),
        None => Ok(()),
    }
}

/// The change that adds these lines, or replaces those of the same servers.
pub fn rewrite(lines: &[(ServerId, Server)], version: u64) -> Change {
    let spec = |(id, it): &(ServerId, Server)| it.address.reconfig_spec(*id, it.role);
    Change {
        joining: lines.iter().map(spec).collect(),
        leaving: Vec::new(),
        from_version: version,
    }
}

/// The change that removes these members.
pub fn removal<'a>(ids: impl IntoIterator<Item = &'a ServerId>, version: u64) -> Change {
    Change {
        joining: Vec::new(),
        leaving: ids.into_iter().copied().collect(),
        from_version: version,
    }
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
    /// The leader refused to hand over, or did not answer.
    #[error(transparent)]
    Move(#[from] MoveError),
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
            Self::Reconfig(_) | Self::Move(_) => Class::Transport,
            Self::Contradiction(_) => Class::Contradiction,
            Self::Io { .. } | Self::Mint(_) | Self::Refused(_) => Class::Refused,
        }
    }

    /// Explains "not found", which usually means that a cache lags behind. An apply with force only
    /// gets it for an unknown kind.
    pub fn or_unknown_kind(self, fix: &str) -> Self {
        match self.class() {
            Class::Outdated => Self::Refused(fix.into()),
            _ => self,
        }
    }

    /// Adds what was attempted to an error of the operating system.
    pub fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let what = what.into();
        move |error| Self::Io { what, error }
    }
}
