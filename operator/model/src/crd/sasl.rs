//! `spec.sasl`: the Secret by which members identify clients that log in with SASL.

// KubeSchema copies each struct into a function, where `pub` reaches nothing.
#![allow(unreachable_pub)]

use kube_derive::KubeSchema;
use serde::{Deserialize, Serialize};

/// SASL for clients: DIGEST-MD5, or Kerberos.
#[derive(KubeSchema, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SaslSpec {
    /// A Secret with the label `zookeeper.ensemble.dev/ensemble: NAME`. Each key is a user, and its
    /// value the password. For Kerberos, the keys are `keytab` and `krb5.conf`. Members follow its
    /// changes.
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub secret_name: String,

    /// Use Kerberos, with this principal for all members. The default image then has `-kerberos` at
    /// the end of its tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub kerberos_principal: Option<String>,
}
