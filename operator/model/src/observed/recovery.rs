//! The facts for a recovery: what the disks hold, and what the status has recorded.

use std::fmt;

use k8s_openapi::jiff::Timestamp;

use super::backup::Task;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::recovery::{CopyStatus, HistoryStatus, Phase, RecoverFrom, RecoveryStatus};
use crate::membership::ServerId;

/// The recovery of an ensemble, and what it needs of the last status.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recovery {
    /// The time of this pass.
    pub now: Timestamp,
    /// The last recovery or restore.
    pub record: Option<RecoveryStatus>,
    /// The approval that approves nothing any more.
    pub spent: Option<RecoverFrom>,
    /// The copies as last listed. During a recovery their members are stopped, and cannot be asked.
    pub copies: Vec<CopyStatus>,
    /// The voters of the recorded membership, with or without a volume.
    pub voters: Vec<ServerId>,
    /// Its observers.
    pub observers: Vec<ServerId>,
    /// The epoch of the last leader.
    pub epoch: i64,
    /// How far the history had come.
    pub history: Option<HistoryStatus>,
    /// The pod or process that seeds the first voter.
    pub seed: Task,
}

/// A member's report of its data while it does not serve.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Disk {
    /// True if its history is known to be complete.
    pub can_vote: bool,
    /// True if it cannot vote only because its files are a copy.
    pub is_copy: bool,
    /// The zxid below which it accepts no leader, if it has less itself.
    pub short_of: Option<u64>,
    /// The epoch of that history.
    pub epoch: u64,
    /// The last transaction that it has applied.
    pub zxid: u64,
    /// The number of voters in its membership.
    pub voters: u64,
}

/// The voters' disks have gone back in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortfall {
    /// The end of the longest history among them.
    pub longest: u64,
    /// How far the ensemble had come.
    pub needed: u64,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { longest, needed } = self;
        write!(
            f,
            "the voters' volumes lack acknowledged writes: the ensemble had come to {needed:#x}, but they end at {longest:#x}"
        )
    }
}

impl Disk {
    /// The end of its history. A leader has given it all that came before its epoch.
    pub fn position(self) -> u64 {
        self.zxid.max(self.epoch << 32)
    }
}

impl Recovery {
    /// Reads the last status.
    pub fn recorded(status: &ZooKeeperEnsembleStatus, now: Timestamp) -> Self {
        let membership = status.membership.clone().unwrap_or_default();
        Self {
            now,
            record: status.recovery.clone(),
            spent: status.spent_consent.clone(),
            copies: status.copies.clone(),
            voters: membership.voters.into_iter().map(ServerId).collect(),
            observers: membership.observers.into_iter().map(ServerId).collect(),
            epoch: status.epoch.unwrap_or_default(),
            history: status.history.clone(),
            seed: Task::Absent,
        }
    }

    /// The recovery that is not done yet. Until then no member may run.
    pub fn under_way(&self) -> Option<&RecoveryStatus> {
        self.record.as_ref().filter(|it| it.phase != Phase::Done)
    }

    /// The recovery whose first voter is to be seeded now.
    pub fn seeding(&self) -> Option<&RecoveryStatus> {
        self.record.as_ref().filter(|it| it.phase == Phase::Seeding)
    }

    /// True if this id was that of a member of an earlier history.
    pub fn is_former(&self, id: ServerId) -> bool {
        self.record
            .iter()
            .any(|it| it.former_members.contains(&id.0))
    }
}
