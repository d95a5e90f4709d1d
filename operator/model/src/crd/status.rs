//! `status`: what was observed and what comes next. It never reports what was merely intended.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::BackupStatus;
use super::decode::through_value;
use super::leader_changes::LeaderChanges;
use super::rebalance::RebalanceStatus;
use super::recovery::{CopyStatus, RecoverFrom, RecoveryStatus};
use super::sites::SiteStatus;
use super::standby::FollowStatus;
use super::tls::TlsStatus;
use crate::advice::Advice;
use crate::membership::{Address, Membership, Role, Server, ServerId, with_roles};

/// The last observed state of the ensemble, and the operator's next steps.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, remote = "Self")]
#[schemars(!remote)]
// Flux and Helm take an object without a status for done.
#[schemars(extend("default" = {"observedGeneration": NOT_OBSERVED}))]
pub struct ZooKeeperEnsembleStatus {
    /// The generation of the spec that this status refers to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// When the members were last queried. It is written with other changes, and every 30 s, so it
    /// may lag behind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_at: Option<Time>,

    /// The columns of `kubectl get`.
    pub summary: Summary,

    /// Why the verdict is not `Healthy`, and what to do about each cause.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advice: Vec<Advice>,

    /// The storage whose claims are all bound, so that `ephemeral` cannot change: `voters`,
    /// `voters.log`, `observers`, `observers.log`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4), inner(length(max = 16)))]
    pub bound_storage: Vec<String>,

    /// The size of the data when members last reported it. Smaller limits and volumes must hold it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_size: Option<DataSize>,

    /// The role that the address of each server id stands for, also after its member has left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_ids: Option<ServerIds>,

    /// `Ready`, `Available`, `Reconciling`, `Stalled`, `Degraded`, `ScaleAllowed`, `ConfigInSync`.
    /// Only while they apply: `OpenToAll`, `WritesLost`, `HistoryShort`, `MemoryPressure`,
    /// `MemoryUnlimited`, `UpdateFailing`,
    /// `ObserversIdle`, `ExpansionPending`, `QuorumOnOneNode`, `QuorumInOneZone`, `LeaderNotMoved`,
    /// `Ephemeral`, `BackedUp`, `NotRestored`, `RecoveryRefused`, `OldStatefulSet`, `Standby`,
    /// `PromotionRefused`, `FollowIgnored`, `SourceReturned`, `SiteTrouble`, `WritesHeld`.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,

    /// The members, by server id.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["id"]))]
    pub members: Vec<MemberStatus>,

    /// Server id of the leader, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub leader: Option<u32>,

    /// The leader's epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i64>,

    /// Who may connect to the client port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients: Option<super::access::ClientsStatus>,

    /// How far the history has come. Only a recovery goes on from less.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<super::recovery::HistoryStatus>,

    /// How often the leader has changed since the ensemble was created, and why.
    pub leader_changes: LeaderChanges,

    /// The members that the ensemble was first started with. Recorded before any of them is
    /// created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initial: Option<MembershipStatus>,

    /// The last valid spec with its defaults, as JSON. The operator follows it while `spec` is
    /// invalid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted_spec: Option<String>,

    /// The image and settings that the members were last ready with, as JSON. While a rollout is
    /// stopped, a pod that has to be made again gets these.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub working_template: Option<String>,

    /// The last membership that the leader reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<MembershipStatus>,

    /// UID of the earlier ensemble of this name whose volumes this one has taken over. Recorded
    /// before any of them is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claims_of: Option<String>,

    /// Version of the committed membership, in hexadecimal as ZooKeeper prints it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config_version: Option<String>,

    /// Number of voters that serve.
    pub ready_voters: i32,
    /// Number of observers that serve.
    pub ready_observers: i32,
    /// Number of observers that served when no update was under way. An update stops if it leaves
    /// fewer, and does not wait for the others.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub observers_before_update: Option<u32>,
    /// Number of observers that exist (for `kubectl scale`).
    pub observers_replicas: i32,
    /// Label selector of the observers' pods (for `kubectl scale`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observers_selector: Option<String>,

    /// The recommended connect string, which leads to every member. It is the `connect` of the
    /// ConfigMap. With `local` it has the voters and the first observers, twelve members at most.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect_string: Option<String>,

    /// The state of TLS. Not set for an ensemble that is older than this feature and does not use
    /// it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsStatus>,

    /// The state of the backup, if the manifest asks for one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,

    /// The last rebalancing of the clients, if the manifest asks for that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebalance: Option<RebalanceStatus>,

    /// The state of a standby, or the record of its promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<FollowStatus>,

    /// The sites of this ensemble. A site lists itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteStatus>,

    /// The copies of the data, the best one first. Only after `QuorumLost`, until the recovery is
    /// done.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<CopyStatus>,

    /// The last recovery or restore. Each phase is recorded before it begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryStatus>,

    /// The value of `spec.repair.recoverFrom`, once it has been used or refused. It approves
    /// nothing any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spent_consent: Option<RecoverFrom>,

    /// True while members are being restarted for a new release of the operator. Other ensembles
    /// wait until all are back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub updating: bool,

    /// The operator that manages this ensemble.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keeper: Option<KeeperStatus>,

    /// The change in progress. Recorded before it begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<OperationStatus>,

    /// The latest steps of the change in progress, which show if it goes round in circles.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<ProgressStatus>,

    /// The operator's next steps, or the reason why it is waiting.
    pub plan: PlanStatus,
}

through_value!(ZooKeeperEnsembleStatus);

impl ZooKeeperEnsembleStatus {
    /// The condition of this type, if it has this status.
    pub fn condition(&self, kind: &str, status: &str) -> Option<&Condition> {
        let mut all = self.conditions.iter();
        all.find(|it| it.type_ == kind && it.status == status)
    }

    /// The members for a table: all, or without the observers that [`Summary::observers_overview`]
    /// sums up.
    pub fn listed_members(&self) -> impl Iterator<Item = &MemberStatus> + Clone {
        let overview = self.summary.observers_overview.as_ref();
        self.members.iter().filter(move |member| {
            let is_notable =
                |it: &ObserversOverview| it.notable.iter().any(|it| it.id == member.id);
            member.role != Role::Observer.to_string() || overview.is_none_or(is_notable)
        })
    }

    /// True if the ensemble follows a source, and is not promoted yet.
    pub fn is_standby(&self) -> bool {
        self.follow.as_ref().is_some_and(FollowStatus::is_standby)
    }

    /// True if it does so as a site.
    pub fn is_site(&self) -> bool {
        self.is_standby() && self.follow.iter().any(|it| it.home.is_some())
    }
}

/// The state of an ensemble at a glance.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Summary {
    /// Voters that serve, of those that the manifest asks for: `2/3`. It is `?` while the members
    /// cannot be observed.
    pub voters: String,
    /// The same for observers.
    pub observers: String,
    /// The observers at a glance, if there are more than ten.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observers_overview: Option<ObserversOverview>,
    /// The state, the lag and the last contact of each site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sites: Option<String>,
    /// Server id of the leader, while one is observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub leader: Option<u32>,
    /// The version of the members that serve, or served last. During an upgrade there are several,
    /// separated by commas.
    pub version: String,
    /// The reason of the most urgent condition; `AtRest` if all is well.
    pub reason: String,
    /// The message of that condition.
    pub message: String,
    /// The verdict that follows from it.
    pub health: Health,
}

/// Many observers at a glance. `members` has the details of each.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ObserversOverview {
    /// Their numbers by state and by zone: `98 serving, 2 starting; 50 in a, 50 in b`.
    pub summary: String,
    /// Up to five that do not serve, lag behind or have restarted, the most urgent first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notable: Vec<NotableObserver>,
    /// The number of further ones.
    pub more_notable: i32,
}

/// An observer that stands out.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NotableObserver {
    /// Its server id.
    #[schemars(with = "i32")]
    pub id: u32,
    /// What sets it apart.
    pub why: String,
}

/// The verdict that follows from the most urgent condition.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Health {
    /// It matches its manifest, and nothing needs a person.
    Healthy,
    /// The operator is at work.
    Progressing,
    /// It was told to stop.
    Suspended,
    /// Something needs a person.
    Warning,
    /// Clients cannot connect.
    Down,
    /// The members are not observed.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The operator that manages an ensemble, and possibly another one that also claims it.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KeeperStatus {
    /// `NAMESPACE/LEASE` of the operator.
    pub operator: String,
    /// Another operator that is asking whether this one is still running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asked_by: Option<String>,
    /// When the other operator asked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asked_at: Option<Time>,
}

/// A membership by server ids; the addresses follow from them.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MembershipStatus {
    /// Version in hexadecimal; not set before the first change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Server ids of the voters.
    #[schemars(with = "Vec<i32>")]
    pub voters: Vec<u32>,
    /// Server ids of the observers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<i32>")]
    pub observers: Vec<u32>,
}

impl MembershipStatus {
    /// The membership of those servers whose addresses are known.
    pub fn placed(&self, version: u64, find: impl Fn(ServerId) -> Option<Address>) -> Membership {
        let all = with_roles(&self.voters, &self.observers).map(|(id, role)| (ServerId(id), role));
        let server = |(id, role)| find(id).map(|address| (id, Server { role, address }));
        let servers = all.filter_map(server).collect();
        Membership { version, servers }
    }
}

/// A member as last observed.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// Server id (`myid`).
    #[schemars(with = "i32")]
    pub id: u32,
    /// The role it should have: `voter` or `observer`.
    pub role: String,
    /// `leader`, `follower` or `observer`; otherwise why it is none of these: `starting`,
    /// `electing`, `stopped`, `unreachable`, `failed`, …
    pub state: String,
    /// Last transaction that it has applied, for example `0x100000002`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zxid: Option<String>,
    /// Number of transactions that it is behind the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag: Option<i64>,
    /// Address for clients.
    pub client_address: String,
    /// Version of the membership that it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config_version: Option<String>,
    /// Hash of the configuration that it runs with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template_hash: Option<String>,
    /// The update that its pod was waiting for while it still served.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_update: Option<PendingUpdate>,
    /// Name of its pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// UID of its pod.
    #[serde(rename = "podUID", skip_serializing_if = "Option::is_none")]
    pub pod_uid: Option<String>,
    /// Node of its pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Zone of its node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// How often its container has been restarted in place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts: Option<i32>,
    /// Why it does not serve, and what to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// Why it is to be replaced once its successor has caught up: `Storage` or `Requested`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outgoing: Option<String>,

    /// The last slow write that it has logged since its start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slow_write: Option<SlowWriteStatus>,
    /// Its load, while it serves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage: Option<UsageStatus>,
}

/// The load on a member, and what it takes up. Except for `sessions`, a figure stays until it is
/// off by a tenth and more than noise.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UsageStatus {
    /// Its clients, without the superuser, and so without the operator and the shipper.
    pub sessions: i64,
    /// Reads in a second, pings included.
    pub reads_per_second: i64,
    /// The mean time of a read or write, in microseconds.
    pub latency_micros: i64,
    /// Its resident memory.
    pub memory_bytes: i64,
    /// The memory that it may take.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<i64>,
    /// The size of its snapshots and logs.
    pub disk_bytes: i64,
    /// The room that is left for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_free_bytes: Option<i64>,
}

/// Server ids by the role for which clients were given their addresses.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerIds {
    /// The ids of present and former voters.
    #[schemars(with = "Vec<i32>")]
    pub voters: Vec<u32>,
    /// The ids of present and former observers.
    #[schemars(with = "Vec<i32>")]
    pub observers: Vec<u32>,
}

/// The most that any member holds. A figure stays until it is off by a tenth.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DataSize {
    /// The memory of znodes and sessions.
    pub tree_bytes: i64,
    /// The size of snapshots and logs.
    pub disk_bytes: i64,
}

/// The stages of a write that took longer than `slowWriteThresholdMs`.
#[derive(JsonSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SlowWriteStatus {
    /// The time of its answer.
    pub at: Time,
    /// Milliseconds from its arrival to its proposal.
    pub queue_ms: i64,
    /// Milliseconds from then until this member had flushed it.
    pub flush_ms: i64,
    /// Milliseconds from then to its commit.
    pub quorum_ms: i64,
    /// Milliseconds from then to its answer.
    pub apply_ms: i64,
}

/// The update that a pod was waiting for while it still served.
#[derive(JsonSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PendingUpdate {
    /// How often its container had been restarted by then.
    pub restarts: i32,
    /// Hash of the new configuration.
    pub template_hash: String,
}

/// A change in progress.
#[derive(JsonSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OperationStatus {
    /// The kind of step, for example `RestartMember`.
    pub kind: String,
    /// The affected member, if it is a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>")]
    pub member: Option<u32>,
    /// Why a member is disturbed, for example `SpecChanged`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The change in words.
    pub message: String,
    /// When it began.
    pub started_at: Time,
    /// Version of the membership before the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config_version_before: Option<String>,
}

/// The latest steps of a change.
#[derive(JsonSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ProgressStatus {
    /// The last few different steps, the oldest first.
    pub steps: Vec<String>,
    /// When the plan last had a step that was not among them, or waited on purpose.
    pub at: Time,
}

/// The operator's plan, in words.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PlanStatus {
    /// One line that sums it up; `At rest` when there is nothing to do.
    pub summary: String,
    /// The step that is being taken now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Why no step can be taken now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// Members with problems: what is wrong with each, and what to do about it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_by: Vec<String>,
    /// Why the last step failed, until it succeeds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The steps that will follow.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub upcoming: Vec<String>,
}

/// The generation in the status of an ensemble that no operator has seen.
pub const NOT_OBSERVED: i64 = -1;

/// A condition without its time: type, status, reason, message.
pub(crate) type Finding = (&'static str, bool, &'static str, String);
