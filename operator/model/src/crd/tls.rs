//! `spec.tls` and `status.tls`: which connections are encrypted, and where the certificates come
//! from.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::stage::{Clients, Servers};

/// TLS between the servers and with clients.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TlsSpec {
    /// TLS between the servers.
    #[serde(default)]
    pub servers: ServersTls,

    /// TLS with clients. `Optional` accepts both kinds on the same port, so that applications can
    /// move one by one.
    #[serde(default)]
    pub clients: ClientsTls,

    /// Accept TLS clients that show no certificate.
    #[serde(default)]
    pub allow_anonymous_clients: bool,

    /// Get the certificates from this issuer of cert-manager. By default the operator has a CA for
    /// this ensemble alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer_ref: Option<IssuerRef>,

    /// Lifetime of the certificates of members and clients. Defaults to `2160h`, which is 90 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 7), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub certificate_lifetime: Option<String>,

    /// Lifetime of the operator's CA, at least three times that of the certificates, and twice the
    /// sum of theirs and the grace period. Defaults to `87600h`, which is ten years.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 7), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub ca_lifetime: Option<String>,

    /// Time that clients get to load their changed Secret, in each of two phases of a change of the
    /// CA. Defaults to `24h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 7), regex(pattern = "^[0-9]+(s|m|h)$"))]
    pub client_grace_period: Option<String>,

    /// Change this value to have the operator's CA issue new certificates; the current time is a
    /// good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub certificates_renewed_at: Option<String>,

    /// Change this value to replace the operator's CA; the current time is a good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub ca_renewed_at: Option<String>,
}

/// The choice of TLS between the servers.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServersTls {
    /// Only TLS, and each server proves who it is.
    #[default]
    Required,
    /// No TLS.
    Disabled,
}

/// The choice of TLS with clients.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientsTls {
    /// Only TLS.
    #[default]
    Required,
    /// TLS and plain connections.
    Optional,
    /// No TLS.
    Disabled,
}

/// An issuer of cert-manager.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuerRef {
    /// Name of the issuer.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,

    /// `Issuer`, `ClusterIssuer`, or the kind of an external issuer.
    #[serde(default = "issuer")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: String,

    /// API group of the issuer.
    #[serde(default = "cert_manager")]
    #[schemars(length(min = 1, max = 253))]
    pub group: String,
}

/// The state of TLS.
#[derive(JsonSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TlsStatus {
    /// The connections between servers that members are started with. Recorded before any of them
    /// is restarted.
    pub servers: Servers,
    /// The connections of clients that members are started with.
    pub clients: Clients,
    /// True if the servers use TLS among themselves even without `spec.tls`. Decided when the
    /// ensemble is created.
    pub by_default: bool,
    /// True while the ensemble has Certificates of cert-manager.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cert_manager: bool,
    /// The phase of a change of the CA: `TrustingBoth`, `ReplacingCertificates` or `DroppingOld`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_change: Option<String>,
    /// The end of the time that clients get to load their Secret. The change of the CA continues
    /// then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for_clients_until: Option<Time>,
    /// When the first of the certificates expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificates_expire_at: Option<Time>,
    /// SHA-256 fingerprints of the trusted CAs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub trusted: Vec<String>,
    /// Those of the last CAs that were given up. An older copy of a Secret does not bring them
    /// back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<String>,
}

fn issuer() -> String {
    "Issuer".into()
}

fn cert_manager() -> String {
    "cert-manager.io".into()
}
