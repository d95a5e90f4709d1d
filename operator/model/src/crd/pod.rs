//! `pod`: scheduling and metadata of the pods, for all members or for one role.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Affinity, PodSecurityContext, Toleration, TopologySpreadConstraint,
};
use kube_derive::KubeSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::schema;

/// Settings of the pods. Those of a role override those of the ensemble; maps are merged key by
/// key.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodSettings {
    /// Replaces the default, by which members of the same role prefer separate nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<Affinity>")]
    pub affinity: Option<Affinity>,

    /// Taints that the pods tolerate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain_list::<Toleration>")]
    pub tolerations: Option<Vec<Toleration>>,

    /// Labels that a node must have to run members.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub node_selector: BTreeMap<String, String>,

    /// Replaces the default, by which the members of a role are spread over zones if possible. A
    /// constraint without `labelSelector` applies to the members of the role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain_list::<TopologySpreadConstraint>")]
    pub topology_spread: Option<Vec<TopologySpreadConstraint>>,

    /// Priority class of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub priority_class_name: Option<String>,

    /// Runtime class of the pods, for example one with a sandbox.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub runtime_class_name: Option<String>,

    /// Additional labels of the pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub labels: BTreeMap<String, String>,

    /// Additional annotations of the pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::texts")]
    pub annotations: BTreeMap<String, String>,

    /// Merged over the default: user and group 1000, not root, the runtime's default seccomp
    /// profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::plain::<PodSecurityContext>")]
    pub security_context: Option<PodSecurityContext>,

    /// A pod template (`metadata` and `spec`) that is merged over the generated pod as
    /// `kubectl patch` does, with containers and volumes matched by name. The server's container is
    /// called `zookeeper`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::any_object")]
    pub overrides: Option<Map<String, Value>>,
}

impl PodSettings {
    /// True if nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Name of the server's container.
pub const CONTAINER: &str = "zookeeper";

/// True if a label or annotation is reserved for the operator, which finds members by it.
pub(crate) fn is_own(key: &str) -> bool {
    let common = ["name", "instance", "managed-by"];
    let common = common.map(|name| format!("app.kubernetes.io/{name}"));
    key.starts_with("zookeeper.ensemble.dev/") || common.iter().any(|own| own == key)
}
