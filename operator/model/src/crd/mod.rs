//! The `ZooKeeperEnsemble` resource: the types of its spec and status, and the CRD made from them.
//!
//! `crds/` holds the generated YAML; a test keeps it in step with these types.
//!
//! Parsing ignores fields that are not here: the CRD in the cluster may come from a newer release,
//! whose defaults are then in every object. Mistyped fields are refused earlier, by the API server
//! or by [`crate::wanted::validate::parse`].

pub mod access;
pub mod backup;
pub(crate) mod decode;
pub mod leader_changes;
pub mod maintenance;
pub mod pod;
pub mod rebalance;
pub mod recovery;
mod rules;
pub mod sasl;
mod schema;
mod setting;
pub mod sharing;
pub mod sites;
pub mod spec;
pub mod standby;
pub mod status;
pub mod take_over;
pub mod tls;

use std::sync::OnceLock;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube_core::CustomResourceExt;

pub use setting::Setting;
pub use spec::{ObserversSpec, StorageSpec, VotersSpec, ZooKeeperEnsemble, ZooKeeperEnsembleSpec};
pub use standby as follow;
pub use status::ZooKeeperEnsembleStatus;
pub use take_over::is_going;

/// API group of everything this operator owns.
pub const GROUP: &str = "zookeeper.ensemble.dev";
/// The `apiVersion` that is stored, and that our programs write. Every release knows it.
pub const API_VERSION: &str = "zookeeper.ensemble.dev/v1alpha1";
/// The `apiVersion` for new manifests. It has the same schema.
pub const BETA_API_VERSION: &str = "zookeeper.ensemble.dev/v1beta1";
/// `kind` of a manifest.
pub const KIND: &str = "ZooKeeperEnsemble";

/// Annotation in the `status.yaml` of `local`: the absolute path of the manifest, for programs that
/// edit it.
pub const MANIFEST_FILE: &str = "zookeeper.ensemble.dev/manifest";

/// The CustomResourceDefinition as YAML; `zookeeper-operator crd` prints it.
pub fn crd_yaml() -> String {
    yaml_with_beta(ZooKeeperEnsemble::crd())
}

/// Serves the schema under a second name. Equal schemas need no conversion webhook. The first name
/// stays the stored one, because the API server would refuse the CRD of 0.6.0, at a rollback, once
/// an object is stored under another.
fn yaml_with_beta(mut crd: CustomResourceDefinition) -> String {
    let mut beta = crd.spec.versions[0].clone();
    beta.name = "v1beta1".into();
    beta.storage = false;
    crd.spec.versions.push(beta);
    serde_yaml::to_string(&crd).expect("a CRD is plain data")
}

/// The schema of `spec`. Manifests are checked against it before they are parsed.
pub(crate) fn spec_schema() -> &'static serde_json::Value {
    static SCHEMA: OnceLock<serde_json::Value> = OnceLock::new();
    SCHEMA.get_or_init(|| {
        let crd = serde_json::to_value(ZooKeeperEnsemble::crd()).expect("a CRD is plain data");
        crd.pointer("/spec/versions/0/schema/openAPIV3Schema/properties/spec")
            .expect("the CRD has a schema for its spec")
            .clone()
    })
}
