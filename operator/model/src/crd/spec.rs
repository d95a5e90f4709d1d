//! `spec`: the ensemble that a user asks for.

// KubeSchema copies each struct into a function, where `pub` reaches nothing and nobody reads a
// field.
#![allow(unreachable_pub, dead_code)]

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{LocalObjectReference, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube_derive::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::access::{BudgetSpec, NetworkPolicySettings, PodMonitorSettings, ServicesSpec};
use super::backup::{BackupSpec, RestoreSpec};
use super::decode::through_value;
use super::maintenance::{RepairSpec, UpdatePolicy};
use super::pod::PodSettings;
use super::rebalance::RebalanceSpec;
use super::rules::same_medium;
use super::sasl::SaslSpec;
use super::schema;
use super::setting::Setting;
use super::sharing::AccessPolicy;
use super::sites::SiteSpec;
use super::standby::FollowSpec;
use super::status::ZooKeeperEnsembleStatus;
use super::take_over::{Alias, TakeOverSpec};
use super::tls::TlsSpec;
use crate::membership::{SERVER_ID_MAX, ServerId};

/// Maximum number of voters. More would only slow down every write.
pub const VOTERS_MAX: i32 = 9;
/// Maximum number of observers. Together with the voters they must fit into the server ids that a
/// session id can carry.
pub const OBSERVERS_MAX: i32 = 200;

/// A ZooKeeper ensemble: voters form the quorum, observers serve reads and never vote.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "zookeeper.ensemble.dev",
    version = "v1alpha1",
    kind = "ZooKeeperEnsemble",
    plural = "zookeeperensembles",
    shortname = "zke",
    category = "zookeeper",
    namespaced,
    status = "ZooKeeperEnsembleStatus",
    derive = "PartialEq",
    scale(
        spec_replicas_path = ".spec.observers.replicas",
        status_replicas_path = ".status.observersReplicas",
        label_selector_path = ".status.observersSelector"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status"
    ),
    printcolumn(name = "Voters", type_ = "string", json_path = ".status.summary.voters"),
    printcolumn(name = "Observers", type_ = "string", json_path = ".status.summary.observers"),
    printcolumn(name = "Leader", type_ = "integer", json_path = ".status.summary.leader"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.summary.version"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.summary.reason"),
    printcolumn(name = "Health", type_ = "string", json_path = ".status.summary.health", priority = 1),
    printcolumn(
        name = "Epoch",
        type_ = "integer",
        json_path = ".status.epoch",
        priority = 1
    ),
    printcolumn(
        name = "Operation",
        type_ = "string",
        json_path = ".status.plan.summary",
        priority = 1
    ),
    printcolumn(name = "Sites", type_ = "string", json_path = ".status.summary.sites", priority = 1),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    validation = Rule::new("size(self.metadata.name) <= 40")
        .message("the name may have at most 40 characters, because pod names are derived from it"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("the name must consist of lower-case letters, digits and \"-\", start with a letter and not end with \"-\", because host names are derived from it"),
    validation = Rule::new(same_medium("voters")).message("storage.ephemeral of the voters cannot change once they have a place for their data; create a new ensemble instead"),
    validation = Rule::new(same_medium("observers")).message("storage.ephemeral of the observers cannot change once they have a place for their data; create a new ensemble instead")
)]
#[serde(rename_all = "camelCase", remote = "Self")]
#[schemars(!remote)]
#[x_kube(
    validation = Rule::new("self.allowEvenVoters || self.voters.replicas % 2 == 1")
        .message("voters.replicas must be odd: an even number tolerates no more failures than one voter less; set allowEvenVoters to allow it anyway")
)]
pub struct ZooKeeperEnsembleSpec {
    /// The members that vote. Writes need a majority of them.
    #[serde(default)]
    pub voters: VotersSpec,

    /// The members that replicate without voting and serve reads. `kubectl scale` sets their
    /// number.
    #[serde(default)]
    pub observers: ObserversSpec,

    /// Allow an even number of voters.
    #[serde(default)]
    pub allow_even_voters: bool,

    /// Container image of the members. Defaults to the image that this operator was released with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub image: Option<String>,

    /// When nodes pull the image. By default Kubernetes decides by the tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Secrets for pulling the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), schema_with = "schema::pull_secrets")]
    pub image_pull_secrets: Vec<LocalObjectReference>,

    /// Settings of `zoo.cfg` for every member, for example `tickTime: 2000`. Keys that the operator
    /// manages are refused. A change restarts the members one at a time, except for `logLevel`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::config")]
    pub config: BTreeMap<String, Setting>,

    /// The volume of each member.
    #[serde(default)]
    pub storage: StorageSpec,

    /// CPU and memory of each member. By default it requests 50m and 128Mi where there is room for
    /// that; `{}` requests nothing. A change resizes the pods in place if the cluster can do that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<ResourceRequirements>")]
    pub resources: Option<ResourceRequirements>,

    /// Labels of all objects that the operator makes, also of the claims. A change restarts no
    /// member. Narrower fields win.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub labels: BTreeMap<String, String>,

    /// Annotations of all objects that the operator makes, also of the claims. A change restarts no
    /// member. Narrower fields win.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub annotations: BTreeMap<String, String>,

    /// Scheduling and metadata of the pods.
    #[serde(default, skip_serializing_if = "PodSettings::is_empty")]
    pub pod: PodSettings,

    /// Change this value to restart the members one by one; the current time is a good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub restarted_at: Option<String>,

    /// Set this to `status.epoch` to let the leader hand over. In any other epoch it has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_leader_of_epoch: Option<i64>,

    /// With `moveLeaderOfEpoch`: the server id of the next leader. By default the operator chooses
    /// a voter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = SERVER_ID_MAX))]
    pub move_leader_to: Option<i32>,

    /// The zone in which the leader should be. It is moved there without a restart, once the
    /// ensemble has been ready for a minute or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub preferred_leader_zone: Option<String>,

    /// Stop all members, and keep their volumes and Services. Sessions do not time out meanwhile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,

    /// Copy every committed transaction to a bucket or a volume. Adding or removing this restarts
    /// the members one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSpec>,

    /// Begin with the data of a backup; `{}` means the ensemble's own, if there is one. It has no
    /// effect on an ensemble that has volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreSpec>,

    /// Other Services and host names that lead to the members, such as those of the servers that
    /// they replace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub aliases: Vec<Alias>,

    /// Replace the servers of a running StatefulSet one by one. Only a new ensemble can begin this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub take_over: Option<TakeOverSpec>,

    /// Observers in other clusters. Each site gets a Secret to copy there. Adding or removing one
    /// restarts no member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub sites: Vec<SiteSpec>,

    /// Be a site or a standby of an ensemble elsewhere: copy its data and serve clients, without
    /// voting. Only a new ensemble can begin this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow: Option<FollowSpec>,

    /// Spread the clients evenly after scaling and rollouts; `{}` turns it on. Those that move
    /// reconnect, and keep their sessions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalance: Option<RebalanceSpec>,

    /// How changes are rolled out.
    #[serde(default)]
    pub update_policy: UpdatePolicy,

    /// Automatic replacement of members that cannot recover on their own.
    #[serde(default)]
    pub repair: RepairSpec,

    /// The Services for clients and for sites.
    #[serde(default, skip_serializing_if = "ServicesSpec::is_empty")]
    pub services: ServicesSpec,

    /// TLS between the servers and with clients; `{}` turns on both. Without this field clients
    /// connect without TLS, and the servers use it among themselves unless the ensemble is older
    /// than this feature.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<TlsSpec>,

    /// Let clients log in with SASL. Adding or removing this restarts the members one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sasl: Option<SaslSpec>,

    /// Let applications ask for a subtree with a `ZooKeeperAccess`. Adding this restarts the
    /// members one by one. So does removing it, after which only ACLs protect the subtrees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<AccessPolicy>,

    /// Restrictions on who may connect to the members.
    #[serde(default)]
    pub network_policy: NetworkPolicySettings,

    /// PodDisruptionBudgets that keep node drains from breaking the quorum.
    #[serde(default)]
    pub pod_disruption_budget: BudgetSpec,

    /// Create a PodMonitor for this ensemble. The PodMonitor of the operator's chart then leaves it
    /// out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_monitor: Option<PodMonitorSettings>,
}

through_value!(ZooKeeperEnsembleSpec);

/// The members that vote.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VotersSpec {
    /// Number of voters: 1 for trials, 3 to tolerate one failure, 5 to tolerate two.
    #[serde(default = "three")]
    #[schemars(range(min = 1, max = VOTERS_MAX))]
    pub replicas: i32,

    /// Settings of `zoo.cfg` for voters only. They override `spec.config`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::config")]
    pub config: BTreeMap<String, Setting>,

    /// The volume of each voter. Fields left out are taken from `spec.storage`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<RoleStorageSpec>,

    /// CPU and memory of each voter. Replaces `spec.resources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<ResourceRequirements>")]
    pub resources: Option<ResourceRequirements>,

    /// Settings of the voters' pods. They override `spec.pod`.
    #[serde(default, skip_serializing_if = "PodSettings::is_empty")]
    pub pod: PodSettings,
}

/// The members that replicate without voting.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObserversSpec {
    /// Number of observers.
    #[serde(default)]
    #[schemars(range(min = 0, max = OBSERVERS_MAX))]
    pub replicas: i32,

    /// Server ids of observers that run elsewhere and that you add with `reconfig`. The operator
    /// leaves them in the membership, and gives these ids to no new member. It removes any other
    /// server that it does not know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(range(min = 1, max = SERVER_ID_MAX)))]
    pub external: Vec<i32>,

    /// Let the followers serve the observers however few they are, on port 2191. Eight or more use
    /// them anyway. ZooKeeper calls this "observer masters". Changing it restarts the members one
    /// by one. It has no effect with `local`, whose members cannot share a port.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub via_followers: bool,

    /// Settings of `zoo.cfg` for observers only. They override `spec.config`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::config")]
    pub config: BTreeMap<String, Setting>,

    /// The volume of each observer. Fields left out are taken from `spec.storage`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<RoleStorageSpec>,

    /// CPU and memory of each observer. Replaces `spec.resources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<ResourceRequirements>")]
    pub resources: Option<ResourceRequirements>,

    /// Settings of the observers' pods. They override `spec.pod`.
    #[serde(default, skip_serializing_if = "PodSettings::is_empty")]
    pub pod: PodSettings,
}

/// A member's volume.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StorageSpec {
    /// Size of the volume. A larger size expands it. A size below its capacity replaces the members
    /// one at a time.
    #[serde(default = "ten_gibibytes")]
    #[schemars(schema_with = "schema::size")]
    pub size: Quantity,

    /// Storage class. Defaults to the cluster's default class. A change replaces the members one at
    /// a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class: Option<String>,

    /// VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
    /// place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub volume_attributes_class: Option<String>,

    /// A separate volume for the transaction log, so that writing snapshots does not slow it down.
    /// Adding or removing it replaces the members one at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<LogStorageSpec>,

    /// Delete or retain the data of a member that is scaled down or replaced.
    #[serde(default)]
    pub when_scaled_down: Retention,

    /// Delete or retain the data when the ensemble is deleted.
    #[serde(default = "retain")]
    pub when_deleted: Retention,

    /// Additional annotations of the claims, including those that exist and those of the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub annotations: BTreeMap<String, String>,

    /// Use no volume, but an `emptyDir`: a member loses its data with its pod, and gets it back
    /// from the others. If most voters lose their pods at once, the ensemble stops. If all do, or
    /// the only one restarts, ALL DATA IS LOST. The other fields here have no effect then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ephemeral: bool,
}

/// The volume of a member's transaction log.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LogStorageSpec {
    /// Size of the volume. A larger size expands it. A size below its capacity replaces the members
    /// one at a time.
    #[serde(default = "ten_gibibytes")]
    #[schemars(schema_with = "schema::size")]
    pub size: Quantity,

    /// Storage class. Defaults to the cluster's default class. A change replaces the members one at
    /// a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class: Option<String>,

    /// VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
    /// place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub volume_attributes_class: Option<String>,
}

/// Storage settings of one role that differ from `spec.storage`.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RoleStorageSpec {
    /// Size of the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::size")]
    pub size: Option<Quantity>,

    /// Storage class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class: Option<String>,

    /// VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
    /// place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub volume_attributes_class: Option<String>,

    /// The volume of the transaction log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<RoleLogStorageSpec>,

    /// Delete or retain the data of a member that is scaled down or replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_scaled_down: Option<Retention>,

    /// Delete or retain the data when the ensemble is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_deleted: Option<Retention>,

    /// Additional annotations of the claims. They are merged over the common ones.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub annotations: BTreeMap<String, String>,

    /// Use no volume, but an `emptyDir`. Voters can then lose all data; see
    /// `spec.storage.ephemeral`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ephemeral: Option<bool>,
}

/// Log volume settings of one role that differ from `spec.storage.log`.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RoleLogStorageSpec {
    /// Size of the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::size")]
    pub size: Option<Quantity>,

    /// Storage class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub storage_class: Option<String>,

    /// VolumeAttributesClass of the volume, as for its IOPS. A change modifies the volumes in
    /// place. Without the field, existing volumes keep theirs. Needs Kubernetes 1.34.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub volume_attributes_class: Option<String>,
}

/// The choice between deleting and retaining data that no member uses any more.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retention {
    /// The data is deleted, and a new member may reuse the server id.
    #[default]
    Delete,
    /// The data is kept. An observer resumes with it when observers are scaled up again; a voter's
    /// server id stays reserved.
    Retain,
}

/// When a node pulls the image.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PullPolicy {
    /// At every container start.
    Always,
    /// If the node does not have it.
    IfNotPresent,
    /// Never; the node must already have it.
    Never,
}

impl ObserversSpec {
    /// The ids in `external`.
    pub fn external_ids(&self) -> BTreeSet<ServerId> {
        let ids = self.external.iter();
        ids.map(|id| ServerId(id.unsigned_abs())).collect()
    }
}

impl Default for VotersSpec {
    fn default() -> Self {
        Self {
            replicas: three(),
            config: BTreeMap::new(),
            storage: None,
            resources: None,
            pod: PodSettings::default(),
        }
    }
}

impl Default for LogStorageSpec {
    fn default() -> Self {
        Self {
            size: ten_gibibytes(),
            storage_class: None,
            volume_attributes_class: None,
        }
    }
}

impl Default for StorageSpec {
    fn default() -> Self {
        Self {
            size: ten_gibibytes(),
            storage_class: None,
            volume_attributes_class: None,
            log: None,
            when_scaled_down: Retention::default(),
            when_deleted: Retention::Retain,
            annotations: BTreeMap::new(),
            ephemeral: false,
        }
    }
}

impl PullPolicy {
    /// The name in a pod's spec.
    pub fn name(self) -> &'static str {
        match self {
            Self::Always => "Always",
            Self::IfNotPresent => "IfNotPresent",
            Self::Never => "Never",
        }
    }
}

fn three() -> i32 {
    3
}

fn ten_gibibytes() -> Quantity {
    Quantity("10Gi".into())
}

fn retain() -> Retention {
    Retention::Retain
}
