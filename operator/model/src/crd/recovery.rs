//! `repair.recoverFrom`, `status.copies` and `status.recovery`: the way back from a lost quorum.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::membership::SERVER_ID_MAX;

/// The approval to recover from one copy of the data.
#[derive(JsonSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoverFrom {
    /// The member that has the copy. Leave it out for the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 0, max = SERVER_ID_MAX))]
    pub member: Option<u32>,
    /// The copy's last transaction as `status.copies` shows it, in quotes.
    #[schemars(length(max = 18), regex(pattern = "^0x[0-9a-f]+$"))]
    pub zxid: String,
}

/// How far a history is known to be committed.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryStatus {
    /// The id of the ensemble. No member starts on the disk of another.
    pub ensemble: String,
    /// The last transaction that the operator has seen. No voter leads with less.
    pub zxid: String,
}

/// A copy of the data.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyStatus {
    /// The member that has it. Not set for the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub member: Option<u32>,
    /// `voter`, `observer` or `backup`.
    pub role: String,
    /// The epoch of its history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i64>,
    /// Its last transaction. Only an `intact` copy can be chosen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zxid: Option<String>,
    /// `intact`, `incomplete` (it was catching up after a loss), `unknown` (no answer), `empty`,
    /// `damaged` or `gone`.
    pub state: String,
    /// The time until which the backup is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
}

/// The start of a new history, after a lost quorum or from `spec.restore`.
#[derive(JsonSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryStatus {
    /// Its progress.
    pub phase: Phase,
    /// The chosen copy. Not set for `spec.restore`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<RecoverFrom>,
    /// True if the ensemble's own backup is restored in place of `spec.restore.url`. Only a status
    /// of format 3 says so.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prefers_own_backup: bool,
    /// The ensemble's history in that backup at the beginning, unless several were open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub history: Option<u32>,
    /// The first voter of the new history.
    #[schemars(with = "i32")]
    pub member: u32,
    /// Name of the order to seed it, which is carried out once.
    pub token: String,
    /// The highest epoch that the operator knows of the old history.
    pub above_epoch: i64,
    /// Members of earlier histories. They are never started, and no new member gets their ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<i32>")]
    pub former_members: Vec<u32>,
    /// The time by which all old sessions have timed out. No member starts before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serves_at: Option<Time>,
}

/// The progress of a recovery.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The old members are being stopped and retired.
    Stopping,
    /// The first voter's data is being written.
    Seeding,
    /// The order to seed is withdrawn, and the old sessions time out.
    Waiting,
    /// The first voter may start, and the ensemble grows from it.
    Done,
}

impl CopyStatus {
    /// The approval that chooses this copy; `None` if it cannot be chosen.
    pub fn approval(&self) -> Option<RecoverFrom> {
        let (member, zxid) = (self.member, self.zxid.clone()?);
        (self.state == INTACT).then_some(RecoverFrom { member, zxid })
    }
}

impl RecoveryStatus {
    /// The member whose data is the source.
    pub fn source_member(&self) -> Option<u32> {
        self.from.as_ref()?.member
    }
}

/// The value as it is written in a manifest.
impl fmt::Display for RecoverFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.member {
            Some(id) => write!(f, "{{member: {id}, zxid: {:?}}}", self.zxid),
            None => write!(f, "{{zxid: {:?}}}", self.zxid),
        }
    }
}

/// The state of a copy that has all writes up to its zxid.
pub(crate) const INTACT: &str = "intact";
