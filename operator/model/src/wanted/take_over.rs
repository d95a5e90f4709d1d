//! The take-over that a manifest asks for, how far it has come, and what members must do without until then.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use crate::crd::take_over::{Phase, Record};
use crate::stage::{Clients, Servers, Stage};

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
    /// It comes from the cluster's objects, see [`Cluster::resume_take_over`].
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

impl Cluster {
    /// Continues from there. No server can dial with TLS while the membership has names that no certificate proves.
    pub fn resume_take_over(&mut self, progress: Progress) {
        let Some(take_over) = &mut self.take_over else {
            return;
        };
        if progress == Progress::New {
            self.tls.stage = Stage::default();
        }
        take_over.progress = progress;
        self.tls.limit = match self.take_over_phase() {
            Some(Phase::Watching | Phase::Moving) => Some(Stage::default()),
            Some(Phase::Finishing) => Some(Stage {
                servers: Servers::AcceptBoth,
                clients: Clients::AcceptBoth,
            }),
            Some(Phase::Renamed) | None => None,
        };
    }

    /// The record of a take-over that is under way.
    pub fn take_over_record(&self) -> Option<&Record> {
        match &self.take_over.as_ref()?.progress {
            Progress::Recorded(record) => Some(record),
            Progress::New | Progress::Over => None,
        }
    }

    /// That record, as long as the servers call each other by the old names.
    pub fn old_names(&self) -> Option<&Record> {
        self.take_over_record()
            .filter(|it| it.phase < Phase::Renamed)
    }

    /// True if Apache's servers may be in the ensemble, now or later.
    pub fn is_mixed(&self) -> bool {
        self.take_over_phase()
            .is_some_and(|it| it < Phase::Finishing)
    }

    fn take_over_phase(&self) -> Option<Phase> {
        match &self.take_over.as_ref()?.progress {
            Progress::New => Some(Phase::Watching),
            Progress::Recorded(record) => Some(record.phase),
            Progress::Over => None,
        }
    }

    /// The keys of `zoo.cfg` for a mixed ensemble. Their end restarts the members, which then get the session secret.
    pub(super) fn mixed_keys(&self) -> impl Iterator<Item = (String, String)> {
        let record = self.take_over_record().filter(|_| self.is_mixed());
        let keys = |it: &Record| [("reconfigEnabled", it.is_dynamic), ("db.autocreate", false)];
        record
            .into_iter()
            .flat_map(keys)
            .map(|(key, value)| (key.to_owned(), value.to_string()))
    }
}
