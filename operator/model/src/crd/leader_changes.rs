//! `status.leaderChanges`: how often the leader has changed, and why. `crate::status` decides that.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Leader changes and their causes.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LeaderChanges {
    /// Number of changes that the operator, a drain or a handover caused.
    pub planned: i64,
    /// Number of all other changes.
    pub unplanned: i64,
    /// Number of changes by cause. Planned: `restart`, `move`, `scaling`, `drain`. Unplanned:
    /// `crash`, `partition`, `pressure`, `unknown`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub causes: BTreeMap<String, i64>,
    /// The last ten changes, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<LeaderChange>,
    /// A change that is not counted yet, because the old leader's fate is not known. That takes a
    /// few seconds at most.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undecided: Option<LeaderChange>,
    /// The last leader. Unlike `leader`, it is kept while there is no leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub last_leader: Option<u32>,
    /// The epoch in which the operator disturbed the leader. The leader change that ends this epoch
    /// counts as planned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected_after_epoch: Option<i64>,
    /// The cause of that planned change; `restart` if it is not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub expected_cause: Option<Cause>,
    /// The last epoch whose leader was seen to be stopped, evicted or deleted. Until then, an
    /// expected restart may not have begun.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_in_epoch: Option<i64>,
    /// The cause of the next change if it is not planned, judging by what has happened to the last
    /// leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub suspected_cause: Option<Cause>,
    /// When the operator first missed the last leader. Not set while there is a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leaderless_since: Option<MicroTime>,
}

impl LeaderChanges {
    /// Number of changes with this cause. Earlier operators recorded no causes; their planned
    /// changes count as restarts, and the others as unknown.
    pub fn count(&self, cause: Cause) -> i64 {
        let recorded = |cause: Cause| self.causes.get(cause.name()).copied().unwrap_or(0);
        let total = match cause {
            Cause::Restart => self.planned,
            Cause::Unknown => self.unplanned,
            Cause::Move
            | Cause::Scaling
            | Cause::Drain
            | Cause::Crash
            | Cause::Partition
            | Cause::Pressure => {
                return recorded(cause);
            }
        };
        let is_sibling = |it: &Cause| *it != cause && it.is_planned() == cause.is_planned();
        let siblings = Cause::ALL.into_iter().filter(is_sibling);
        (total - siblings.map(recorded).sum::<i64>()).max(0)
    }
}

/// A leader change as the operator saw it.
#[derive(JsonSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LeaderChange {
    /// When the operator first saw the new leader.
    pub time: MicroTime,
    /// The old leader's epoch.
    pub old_epoch: i64,
    /// The new leader's epoch.
    pub epoch: i64,
    /// Server id of the old leader; not set if no operator saw it lead.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub old_leader: Option<u32>,
    /// Server id of the new leader; not set if no operator saw it lead.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub new_leader: Option<u32>,
    /// `restart`, `move`, `scaling`, `drain`, `crash`, `partition`, `pressure` or `unknown`.
    #[schemars(with = "String")]
    pub cause: Cause,
    /// Number of changes that this entry stands for. More than 1 only if no operator was watching.
    pub count: i64,
    /// Milliseconds from the first pass that saw no leader to the first that saw the new one. Not
    /// set if no pass fell between the two leaders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leaderless_ms: Option<i64>,
}

/// Why a leader has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cause {
    /// The operator restarted the leader. Or somebody else stopped it, and it handed over.
    Restart,
    /// The operator asked the leader to hand over, without a restart.
    Move,
    /// The operator took the leader out of the ensemble.
    Scaling,
    /// Somebody else evicted the leader's pod through the Eviction API.
    Drain,
    /// The leader's process ended by itself, or was killed.
    Crash,
    /// The leader was out of reach: its network or its node failed, or it hung.
    Partition,
    /// The kubelet evicted the leader's pod, or the scheduler preempted it.
    Pressure,
    /// Anything else, including the causes that only a later release knows.
    #[serde(other)]
    Unknown,
}

impl Cause {
    /// All causes.
    pub const ALL: [Self; 8] = [
        Self::Restart,
        Self::Move,
        Self::Scaling,
        Self::Drain,
        Self::Crash,
        Self::Partition,
        Self::Pressure,
        Self::Unknown,
    ];

    /// The word in the status and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Restart => "restart",
            Self::Move => "move",
            Self::Scaling => "scaling",
            Self::Drain => "drain",
            Self::Crash => "crash",
            Self::Partition => "partition",
            Self::Pressure => "pressure",
            Self::Unknown => "unknown",
        }
    }

    /// The cause in words.
    pub fn words(self) -> &'static str {
        match self {
            Self::Restart => "the leader was restarted",
            Self::Move => "the leader was asked to hand over",
            Self::Scaling => "the operator took the leader out",
            Self::Drain => "the leader's pod was evicted",
            Self::Crash => "the leader's process ended",
            Self::Partition => "the leader was out of reach",
            Self::Pressure => "the leader's pod had to make room",
            Self::Unknown => "nothing shows why",
        }
    }

    /// True if somebody meant the leader to change.
    pub fn is_planned(self) -> bool {
        matches!(
            self,
            Self::Restart | Self::Move | Self::Scaling | Self::Drain
        )
    }
}
