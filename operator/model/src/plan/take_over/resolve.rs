//! The changes that a take-over makes to the planner's inputs.

use std::collections::BTreeMap;

use crate::crd::take_over::{Phase, Progress};
use crate::membership::{Membership, ServerId};
use crate::observed::take_over::Seats;
use crate::observed::{Member, Observed};
use crate::stage::{Servers, TlsStage};
use crate::wanted::valid_spec::ValidSpec;

/// The facts about the StatefulSet.
#[derive(Debug, Default)]
pub struct OldSet {
    /// The state of its seats.
    pub seats: Seats,
    /// Its servers, except for those whose id a member has.
    pub servers: BTreeMap<ServerId, Member>,
    /// The servers of the record under the members' own names, as long as they call each other by
    /// the old ones.
    pub listed: Option<Membership>,
}

impl ValidSpec {
    /// Continues from there. No server can dial with TLS while the membership has names that no
    /// certificate proves. Members accept it from their first start, which saves a rollout.
    pub fn resume_take_over(&mut self, progress: Progress) {
        let Some(take_over) = &mut self.take_over else {
            return;
        };
        if progress == Progress::New {
            self.tls.stage = TlsStage::default();
        }
        take_over.progress = progress;
        self.tls.limit = match self.take_over_phase() {
            Some(Phase::Watching) => Some(TlsStage::default()),
            Some(Phase::Moving | Phase::Finishing) => Some(TlsStage {
                servers: Servers::AcceptBoth,
                clients: self.tls.stage.clients,
            }),
            Some(Phase::Renamed) | None => None,
        };
    }
}

impl Observed {
    /// Adds the old servers to the members. A `zoo.cfg` with their names is right until the members
    /// are renamed.
    pub(crate) fn set_old_servers(
        &mut self,
        spec: &ValidSpec,
        set: &OldSet,
        files: &BTreeMap<ServerId, String>,
    ) {
        self.seats = set.seats.clone();
        self.seats.foreign.extend(set.servers.keys());
        self.members.extend(set.servers.clone());
        let Some(record) = spec.take_over_record() else {
            return;
        };
        for (id, member) in &mut self.members {
            let old_name = format!("{}.{}.", record.pod(*id), record.service);
            if files.get(id).is_some_and(|it| it.contains(&old_name)) {
                member.stale_file = record.phase == Phase::Renamed;
            }
        }
        let Some(mut listed) = set.listed.clone() else {
            return;
        };
        // Most charts forbid the word `conf`, and only servers with `reconfigEnabled` know the
        // version.
        let answers = self.members.values().filter_map(|it| it.answer.as_ref());
        listed.version = answers.filter_map(|it| it.config_version).fold(0, u64::max);
        for answer in self.members.values_mut().flat_map(|it| &mut it.answer) {
            if spec.is_mixed() || answer.config_version == Some(0) {
                answer.config_version = Some(listed.version);
            }
        }
        self.committed = self.leader().map(|_| listed.clone());
        (self.initial, self.remembered) = (Some(listed.clone()), Some(listed));
    }
}
