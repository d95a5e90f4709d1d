//! The `ZooKeeperAccess` resource, and `spec.access`, by which an ensemble allows it.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube_core::CustomResourceExt;
use kube_derive::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// An application's place in an ensemble: the subtree `/NAMESPACE/NAME`, an identity, a quota, and
/// a Secret to connect with.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "zookeeper.ensemble.dev",
    version = "v1alpha1",
    kind = "ZooKeeperAccess",
    plural = "zookeeperaccesses",
    shortname = "zka",
    category = "zookeeper",
    namespaced,
    status = "ZooKeeperAccessStatus",
    derive = "PartialEq",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[0].status"),
    printcolumn(name = "Ensemble", type_ = "string", json_path = ".spec.ensemble.name"),
    printcolumn(name = "Path", type_ = "string", json_path = ".status.path"),
    printcolumn(name = "Secret", type_ = "string", json_path = ".status.secretName"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[0].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("size(self.metadata.name) <= 63")
        .message("the name may have at most 63 characters, because it is part of a certificate"),
    validation = Rule::new("self.spec.ensemble == oldSelf.spec.ensemble")
        .message("spec.ensemble cannot change, because the data would stay behind; create another access")
)]
#[serde(rename_all = "camelCase")]
pub struct ZooKeeperAccessSpec {
    /// The ensemble. Its `spec.access` must allow this namespace.
    pub ensemble: EnsembleRef,

    /// The application's proof of identity. A new access gets a certificate if the ensemble has TLS
    /// for clients, and else a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentityKind>,

    /// Limits of the subtree. The ensemble's `spec.access.maxQuota` caps them.
    #[serde(default)]
    pub quota: QuotaSpec,

    /// Name of the Secret that the operator writes in this namespace. Defaults to `NAME-zookeeper`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub secret_name: Option<String>,

    /// Retain or delete the subtree when this object is deleted.
    #[serde(default)]
    pub when_deleted: SubtreeRetention,
}

/// The name of an ensemble.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnsembleRef {
    /// Its name.
    #[schemars(length(max = 63), regex(pattern = "^[a-z0-9][-a-z0-9]*$"))]
    pub name: String,

    /// Its namespace. Defaults to that of the access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = "^[a-z0-9][-a-z0-9]*$"))]
    pub namespace: Option<String>,
}

/// A proof of identity.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentityKind {
    /// A certificate, which the operator renews.
    Certificate,
    /// A password of the scheme `digest`.
    Password,
}

/// Limits of a subtree. Writes beyond them are refused.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct QuotaSpec {
    /// Number of nodes, including the subtree's root.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub nodes: Option<i64>,

    /// Data of all nodes together, for example `100Mi`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::size")]
    pub bytes: Option<Quantity>,
}

/// The fate of a subtree whose access is deleted.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubtreeRetention {
    /// It stays, closed to all but the superuser. An access of the same name gets it back.
    #[default]
    Retain,
    /// It is deleted.
    Delete,
}

/// The state of an access.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ZooKeeperAccessStatus {
    /// The only condition is `Ready`. If it is false, its message says what to do.
    pub conditions: Vec<Condition>,
    /// The subtree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The identity that was handed out, as `scheme:name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// The Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
    /// The limits in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<Quota>,
    /// How much of them the subtree takes. It is read about once a minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage: Option<Quota>,
}

/// Limits of a subtree, as numbers.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Quota {
    /// Number of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<i64>,
    /// Bytes of data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<i64>,
}

/// The terms on which applications share an ensemble.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessPolicy {
    /// Namespaces that may ask, besides the ensemble's own; `*` stands for all. Removing one locks
    /// its applications out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4096), inner(length(max = 63)))]
    pub namespaces: Vec<String>,

    /// Clients without an access: `Allow` leaves them the rest of the tree, and `Deny` nothing.
    #[serde(default)]
    pub other_clients: OtherClients,

    /// The largest quota of an access, and that of one that names none.
    #[serde(default)]
    pub max_quota: QuotaSpec,
}

/// The rights of clients without an access.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OtherClients {
    /// They reach all that belongs to no access.
    #[default]
    Allow,
    /// They reach nothing.
    Deny,
}

/// The CustomResourceDefinition of `ZooKeeperAccess` as YAML.
pub fn crd_yaml() -> String {
    super::yaml_with_beta(ZooKeeperAccess::crd())
}
