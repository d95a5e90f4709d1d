//! `spec.rebalance` and `status.rebalance`: spreading the clients over the members.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request to spread the clients evenly.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RebalanceSpec {
    /// The members that get no share of the clients, unless there are no others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_off: Option<KeepOff>,
}

/// The members that get no share of the clients, unless there are no others.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeepOff {
    /// The leader.
    Leader,
    /// All voters.
    Voters,
}

/// One rebalancing. Each round is recorded before it begins.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RebalanceStatus {
    /// Its progress.
    pub state: RebalanceState,
    /// Its progress in words.
    pub message: String,
    /// Hash of the members and the setting that it is for. Only another hash begins a new one.
    pub occasion: String,
    /// When it began, or took its last round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// Number of rounds.
    pub rounds: i64,
    /// Number of rounds in the current batch, which moves the same clients on.
    pub batch_rounds: i64,
    /// Connections that members were told to close, in all rounds.
    pub reconnects: i64,
    /// The least number of clients beyond their members' shares that a batch has begun with.
    pub misplaced: i64,
    /// A measure of the reconnects since the last batch that helped.
    pub wasted: i64,
    /// Why the last round failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The progress of a rebalancing.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RebalanceState {
    /// More rounds may follow.
    #[default]
    Moving,
    /// Each member had about its share.
    Balanced,
    /// The clients did not move.
    GaveUp,
}
