//! `aliases` and `takeOver`: the names and the seats of servers that ran before this ensemble.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ServicePort;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::membership::ServerId;

/// Another Service of this namespace that leads to the members.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Alias {
    /// Name of the Service. If it exists, the members are added to its endpoints. Otherwise the
    /// operator creates it.
    #[schemars(length(min = 1, max = 63))]
    pub service: String,

    /// For a headless Service: with `zk`, the host names `zk-0`, `zk-1` and so on each lead to a
    /// voter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 61))]
    pub hosts: Option<String>,

    /// List the voters under these host names in `/zookeeper/config`. Solr expects that, and
    /// Curator moves to them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub advertise: bool,
}

/// The StatefulSet whose servers the members replace, one seat at a time.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TakeOverSpec {
    /// Name of the StatefulSet, in this namespace.
    #[schemars(length(min = 1, max = 61))]
    pub stateful_set: String,

    /// How many of its servers to replace. Raise it to go on, lower it to go back. By default none,
    /// or all with `finish`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9))]
    pub seats: Option<i32>,

    /// Once all seats are taken, make this an ordinary ensemble. After that no seat can be given
    /// back.
    #[serde(default)]
    pub finish: bool,

    /// How long DNS, clients and servers together may remember an address. After a name has moved,
    /// no server stops for this long. By default `90s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub dns_wait: Option<String>,
}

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
    /// It comes from the cluster's objects, see `resolve::resume`.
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

/// The record of a take-over. A ConfigMap keeps it as JSON, since members cannot start without it,
/// even if the status is lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Name of the StatefulSet.
    pub stateful_set: String,
    /// The Service that gives its pods their host names.
    pub service: String,
    /// The labels that select its pods.
    pub selector: BTreeMap<String, String>,
    /// Number of servers. All of them vote.
    pub seats: u32,
    /// Server id of its pod 0.
    pub first_id: u32,
    /// True if the servers have `reconfigEnabled`.
    pub is_dynamic: bool,
    /// The progress.
    pub phase: Phase,
}

/// The phases of a take-over. Each is recorded before it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// The StatefulSet has all its seats, and is left alone.
    Watching,
    /// Members use nothing that Apache's servers lack, so seats can go back.
    Moving,
    /// No seat can go back. The members still call each other by the old names.
    Finishing,
    /// The membership has the members' own names, which their certificates prove. They get the
    /// session secret and TLS.
    Renamed,
}

impl Record {
    /// The server ids, in the order of the pods.
    pub fn ids(&self) -> impl Iterator<Item = ServerId> + use<> {
        (self.first_id..self.first_id + self.seats).map(ServerId)
    }

    /// The number of the StatefulSet's pod with this id.
    pub fn ordinal(&self, id: ServerId) -> u32 {
        id.0.saturating_sub(self.first_id)
    }

    /// The name of that pod.
    pub fn pod(&self, id: ServerId) -> String {
        format!("{}-{}", self.stateful_set, self.ordinal(id))
    }

    /// True if `host` is that pod's name in the Service, with or without namespace and domain.
    pub fn is_old_name(&self, id: ServerId, host: &str) -> bool {
        let expected = [self.pod(id), self.service.clone()];
        host.split('.').take(2).eq(&expected)
    }
}

/// True if a port of an alias's Service is meant for ZooKeeper's clients.
pub fn is_client_port(port: &ServicePort) -> bool {
    let targets = [IntOrString::Int(2181), IntOrString::String("client".into())];
    port.port == 2181 || port.target_port.iter().any(|it| targets.contains(it))
}

/// True if an ensemble is being deleted, and that does not wait for its seats. In the foreground,
/// its pods go at once all the same.
pub fn is_going(ensemble: &ObjectMeta) -> bool {
    let has = |name: &str| ensemble.finalizers.iter().flatten().any(|it| it == name);
    ensemble.deletion_timestamp.is_some() && (!has(FINALIZER) || has("foregroundDeletion"))
}

/// The finalizer of an ensemble whose seats can go back.
pub const FINALIZER: &str = "zookeeper.ensemble.dev/seats";
