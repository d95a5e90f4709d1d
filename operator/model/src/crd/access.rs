//! `services`, `networkPolicy`, `podDisruptionBudget`, `podMonitor`: how clients and Prometheus
//! connect, and how many pods may be evicted at a time.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{NetworkPolicyIngressRule, NetworkPolicyPeer};
use kube_derive::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// The Services for clients.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServicesSpec {
    /// `NAME-client`: all members that are ready.
    #[serde(default, skip_serializing_if = "ServiceSettings::is_empty")]
    pub client: ServiceSettings,

    /// `NAME-observers`: the observers that are ready. It is the last address of `connect`. Without
    /// observers it leads to the voters.
    #[serde(default, skip_serializing_if = "ServiceSettings::is_empty")]
    pub observers: ServiceSettings,

    /// `NAME-sites`: the voters that are ready, on port 2889, for `spec.sites`. It takes only TLS,
    /// and only the keys of those sites.
    #[serde(default, skip_serializing_if = "ServiceSettings::is_empty")]
    pub sites: ServiceSettings,

    /// Host names and IP addresses under which clients outside the cluster reach the Services. The
    /// members' certificates get them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 253)))]
    pub external_names: Vec<String>,

    /// List the members' client addresses in `/zookeeper/config`. Curator then uses them in place
    /// of the address that it was given. Defaults to false if there are `externalNames`, or if a
    /// Service is not `ClusterIP` or has a `trafficDistribution`. Otherwise a new ensemble lists
    /// none, and one that lists some lists all. Beyond twelve members, one entry with the address
    /// of their Service stands for all observers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise_members: Option<bool>,
}

/// Settings of a Service.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!has(self.loadBalancerClass) || self.type == 'LoadBalancer'")
        .message("loadBalancerClass needs type: LoadBalancer"),
    validation = Rule::new("!has(self.externalTrafficPolicy) || self.type != 'ClusterIP'")
        .message("externalTrafficPolicy needs type: LoadBalancer or NodePort"),
    validation = Rule::new("!has(self.nodePort) || self.type != 'ClusterIP'")
        .message("nodePort needs type: LoadBalancer or NodePort")
)]
pub struct ServiceSettings {
    /// Reachability: only from the cluster, or also from outside through a port on every node or a
    /// load balancer.
    #[serde(default, rename = "type")]
    pub type_: ServiceKind,

    /// The port on every node, from the cluster's range (usually 30000 to 32767). By default
    /// Kubernetes chooses one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub node_port: Option<i32>,

    /// Additional labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub labels: BTreeMap<String, String>,

    /// Additional annotations, for example for a load balancer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub annotations: BTreeMap<String, String>,

    /// Class of the load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub load_balancer_class: Option<String>,

    /// Client address ranges that the load balancer accepts, for example `10.0.0.0/8`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub load_balancer_source_ranges: Vec<String>,

    /// `Local` preserves the client's IP address, and only nodes with a member accept traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_traffic_policy: Option<TrafficPolicy>,

    /// `PreferClose` sends clients to members in their own zone, as long as one is ready. It needs
    /// Kubernetes 1.31.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic_distribution: Option<TrafficDistribution>,
}

/// The members that a Service prefers.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrafficDistribution {
    /// Those in the client's zone.
    PreferClose,
    /// The same, by its name in Kubernetes 1.34 and later.
    PreferSameZone,
}

/// Reachability of a Service.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceKind {
    /// Only the cluster.
    #[default]
    ClusterIP,
    /// Also the outside, through a port on every node.
    NodePort,
    /// Also the outside, through a load balancer.
    LoadBalancer,
}

/// Where a node sends traffic from outside the cluster.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrafficPolicy {
    /// To any member.
    Cluster,
    /// To members on the same node.
    Local,
}

/// Restrictions on who may connect to the members.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkPolicySettings {
    /// Create a NetworkPolicy: only members may connect to each other, and clients only to the
    /// client port.
    #[serde(default = "yes")]
    pub enabled: bool,

    /// Admit the pods of the ensemble's namespace, and of `access.namespaces`, to the client port.
    /// That is the default of a new ensemble, unless `clients` chooses among the namespace's pods.
    /// One that was taken over, or has run under 0.6.0, admits everyone until this or `clients` is
    /// set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_namespace: Option<bool>,

    /// Further peers that may connect to the client port. Members and the operator always may.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::plain_list::<NetworkPolicyPeer>")]
    pub clients: Vec<NetworkPolicyPeer>,

    /// Further ingress rules, for the port of a sidecar or the tunnel of a service mesh. A tunnel
    /// also reaches the server ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::plain_list::<NetworkPolicyIngressRule>")]
    pub extra_ingress: Vec<NetworkPolicyIngressRule>,
}

/// Who may connect to the client port, if the cluster enforces NetworkPolicies.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientsStatus {
    /// That in words.
    pub admitted: String,
    /// The reason, if everyone may.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open: Option<Opening>,
    /// True if `networkPolicy.ownNamespace` defaults to true.
    pub closed_by_default: bool,
}

/// A reason why everyone may connect.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Opening {
    /// The ensemble may have had clients anywhere before this operator saw it.
    HadClients,
    /// A Service is a NodePort or a LoadBalancer.
    ServiceExposed,
    /// The manifest turns the policy off.
    NoNetworkPolicy,
}

impl super::ZooKeeperEnsembleSpec {
    /// The reason why its NetworkPolicy admits everyone, if it does.
    #[must_use]
    pub fn opening(&self, closed_by_default: bool) -> Option<Opening> {
        let (settings, peers) = (&self.network_policy, &self.network_policy.clients);
        if !settings.enabled {
            return Some(Opening::NoNetworkPolicy);
        }
        if !closed_by_default && settings.own_namespace.is_none() {
            return peers.is_empty().then_some(Opening::HadClients);
        }
        // What a load balancer leaves of a caller's address depends on the platform.
        let services = [&self.services.client, &self.services.observers];
        let is_exposed = services.iter().any(|it| it.type_ != ServiceKind::ClusterIP);
        (is_exposed && peers.iter().all(|it| it.ip_block.is_none()))
            .then_some(Opening::ServiceExposed)
    }
}

/// PodDisruptionBudgets that keep node drains from breaking the quorum.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BudgetSpec {
    /// Create PodDisruptionBudgets that let one voter and one observer go at a time. A single voter
    /// gets none.
    #[serde(default = "yes")]
    pub enabled: bool,
}

/// A PodMonitor for this ensemble alone.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodMonitorSettings {
    /// Labels by which your Prometheus selects it. It gets none from the operator's chart.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub labels: BTreeMap<String, String>,

    /// Seconds between two scrapes. Defaults to the interval of Prometheus. The alert rules need at
    /// least one a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 60))]
    pub interval_seconds: Option<i32>,
}

impl ServicesSpec {
    /// True if nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl ServiceSettings {
    /// True if nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl ServiceKind {
    /// The name in a Service's spec.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClusterIP => "ClusterIP",
            Self::NodePort => "NodePort",
            Self::LoadBalancer => "LoadBalancer",
        }
    }
}

impl TrafficPolicy {
    /// The name in a Service's spec.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "Cluster",
            Self::Local => "Local",
        }
    }
}

impl TrafficDistribution {
    /// The name in a Service's spec.
    pub fn name(self) -> &'static str {
        match self {
            Self::PreferClose => "PreferClose",
            Self::PreferSameZone => "PreferSameZone",
        }
    }
}

impl Default for NetworkPolicySettings {
    fn default() -> Self {
        Self {
            enabled: true,
            own_namespace: None,
            clients: Vec::new(),
            extra_ingress: Vec::new(),
        }
    }
}

impl Default for BudgetSpec {
    fn default() -> Self {
        Self { enabled: true }
    }
}

fn yes() -> bool {
    true
}
