//! The latest news of each ensemble. Passes write it; the metrics and the page read it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;

use crate::backend::BackendError;
use crate::observed::{Load, Observed};
use operator_model::crd::ZooKeeperEnsembleStatus;
use operator_model::plan::{Cause, Step, safety};
use operator_model::status::Now;
use operator_model::wanted::valid_spec::ValidSpec;

use super::trend::Trend;

/// All ensembles of this process. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Board(Arc<Mutex<BTreeMap<Name, Entry>>>);

/// The labels of an ensemble in the metrics.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Name {
    /// Its namespace, or `local`.
    pub namespace: String,
    /// Its name.
    pub ensemble: String,
}

/// Numbers from a pass that the status does not have.
#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    pub(super) committed_voters: usize,
    pub(super) healthy_voters: usize,
    /// The leader's last transaction.
    zxid: Option<u64>,
    /// The connections of all members, and the greatest number of znodes.
    load: Option<Load>,
    /// The mean time of a request on the slowest member.
    latency_us: Option<u64>,
}

/// One ensemble.
#[derive(Debug, Default)]
pub(super) struct Entry {
    /// Grows with every change of the entry.
    pub(super) version: u64,
    pub(super) status: ZooKeeperEnsembleStatus,
    /// `None` if the manifest has never been valid.
    pub(super) wanted: Option<Wanted>,
    pub(super) figures: Figures,
    /// When a pass last observed the members.
    pub(super) observed_at: Option<Now>,
    /// Why the last pass could not do that.
    pub(super) error: Option<String>,
    /// Number of steps by kind, and by whether they worked.
    pub(super) step_counts: BTreeMap<(&'static str, bool), i64>,
    /// The last steps, oldest first.
    pub(super) steps: VecDeque<Taken>,
    pub(super) trend: Trend,
}

/// The size and the state that the manifest asks for.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Wanted {
    pub(super) voters: usize,
    pub(super) observers: usize,
    pub(super) backup: bool,
    pub(super) suspended: bool,
}

/// A step that was taken or tried.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Taken {
    at_ms: i64,
    words: String,
    error: Option<String>,
}

impl Board {
    /// Shows an ensemble after a pass that has observed its members.
    pub fn show(
        &self,
        name: &Name,
        spec: &ValidSpec,
        status: &ZooKeeperEnsembleStatus,
        figures: Figures,
        now: Now,
    ) {
        self.change(name, |entry| {
            entry.status = without_spec(status);
            (entry.wanted, entry.figures) = (Some(Wanted::of(spec)), figures);
            (entry.observed_at, entry.error) = (Some(now), None);
            let lags = status.members.iter().filter_map(|member| member.lag);
            let lag = lags.max().and_then(|lag| u64::try_from(lag).ok());
            let now_ms = now.as_millisecond();
            entry.trend.note_latency(figures.latency_us);
            entry.trend.note(figures.zxid, lag, figures.load, now_ms);
        });
    }

    /// Shows an ensemble by its stored status, after a pass that has failed. `cluster` is its last
    /// valid manifest.
    pub fn show_stored(
        &self,
        name: &Name,
        spec: Option<&ValidSpec>,
        status: &ZooKeeperEnsembleStatus,
        error: Option<&BackendError>,
    ) {
        let changes =
            |it: &ZooKeeperEnsembleStatus| it.leader_changes.planned + it.leader_changes.unplanned;
        self.change(name, |entry| {
            entry.error = error.map(ToString::to_string);
            // The status may come from a cache that lags. A counter that falls and rises again
            // would page somebody.
            if changes(status) < changes(&entry.status) || status.epoch < entry.status.epoch {
                return;
            }
            entry.status = without_spec(status);
            entry.wanted = spec.map(Wanted::of).or(entry.wanted);
            entry.figures = Figures::stored(status);
            let written_at = status.observed_at.as_ref().map(|it| it.0);
            entry.observed_at = entry.observed_at.max(written_at);
        });
    }

    /// Notes a step. Retries of a step that has failed take one place in the list.
    pub fn step(
        &self,
        name: &Name,
        step: &Step,
        cause: Option<&Cause>,
        done: &Result<(), BackendError>,
        now: Now,
    ) {
        let taken = Taken {
            at_ms: now.as_millisecond(),
            words: step.explained(cause),
            error: done.as_ref().err().map(ToString::to_string),
        };
        self.change(name, |entry| {
            let counts = entry.step_counts.entry((step.kind(), done.is_ok()));
            *counts.or_default() += 1;
            let is_retried = |last: &Taken| last.error.is_some() && last.words == taken.words;
            if entry.steps.back().is_some_and(is_retried) {
                entry.steps.pop_back();
            }
            if entry.steps.len() == STEPS_MAX {
                entry.steps.pop_front();
            }
            entry.steps.push_back(taken);
        });
    }

    /// Removes an ensemble that no longer exists, or is not ours.
    pub fn forget(&self, name: &Name) {
        self.entries().remove(name);
    }

    pub(super) fn entries(&self) -> MutexGuard<'_, BTreeMap<Name, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, name: &Name, change: impl FnOnce(&mut Entry)) {
        let mut entries = self.entries();
        let entry = entries.entry(name.clone()).or_default();
        entry.version += 1;
        change(entry);
    }
}

impl Name {
    /// The name of an ensemble in a namespace.
    pub fn new(namespace: &str, ensemble: &str) -> Self {
        Self {
            namespace: namespace.into(),
            ensemble: ensemble.into(),
        }
    }
}

impl Figures {
    /// The figures of an observation.
    pub fn of(observed: &Observed) -> Self {
        let committed = observed.committed.as_ref();
        let members = observed.members.values();
        let loads = members.filter_map(|member| member.answer.as_ref()?.load);
        Self {
            committed_voters: committed.map_or(0, |committed| committed.voters().count()),
            healthy_voters: safety::healthy_voters(observed),
            zxid: observed.leader_zxid(),
            latency_us: observed
                .members
                .values()
                .filter_map(|it| Some(it.answer.as_ref()?.usage?.latency_us))
                .max(),
            load: loads.reduce(|all, one| Load {
                connections: all.connections.saturating_add(one.connections),
                znodes: all.znodes.max(one.znodes),
            }),
        }
    }

    /// The figures as far as a status tells them.
    fn stored(status: &ZooKeeperEnsembleStatus) -> Self {
        let committed = status.leader.and(status.membership.as_ref());
        let committed_voters = committed.map_or(0, |it| it.voters.len());
        let ready = usize::try_from(status.ready_voters).unwrap_or_default();
        Self {
            committed_voters,
            healthy_voters: ready.min(committed_voters),
            ..Self::default()
        }
    }
}

impl Wanted {
    fn of(spec: &ValidSpec) -> Self {
        Self {
            voters: spec.voters.replicas,
            observers: spec.observers.replicas,
            backup: spec.backup.is_some(),
            suspended: spec.suspended,
        }
    }
}

/// A status without the manifest, which may hold secrets. The page asks for no password.
fn without_spec(status: &ZooKeeperEnsembleStatus) -> ZooKeeperEnsembleStatus {
    ZooKeeperEnsembleStatus {
        accepted_spec: None,
        working_template: None,
        ..status.clone()
    }
}

const STEPS_MAX: usize = 30;
