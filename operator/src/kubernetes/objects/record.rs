//! The record of a member without a volume: a ConfigMap with the labels and annotations that its
//! claim would have.
//!
//! The rest of the operator sees it as a claim without a spec. Only the requests for it differ.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim};
use kube::ResourceExt;

/// True if a claim stands for a record.
pub(crate) fn is_record(claim: &PersistentVolumeClaim) -> bool {
    claim.spec.is_none()
}

/// The ConfigMap that a claim stands for; `None` for a real claim.
pub(crate) fn behind(claim: &PersistentVolumeClaim) -> Option<ConfigMap> {
    is_record(claim).then(|| {
        let mut metadata = claim.metadata.clone();
        metadata.name = Some(claim.name_any() + SUFFIX);
        ConfigMap {
            metadata,
            ..ConfigMap::default()
        }
    })
}

/// Adds a claim for each record among the ConfigMaps.
pub(crate) fn add_as_claims(
    configs: &[Arc<ConfigMap>],
    claims: &mut Vec<Arc<PersistentVolumeClaim>>,
) {
    for config in configs {
        if let Some(name) = config.name_any().strip_suffix(SUFFIX) {
            let mut metadata = config.metadata.clone();
            metadata.name = Some(name.to_owned());
            claims.push(Arc::new(PersistentVolumeClaim {
                metadata,
                spec: None,
                status: None,
            }));
        }
    }
}

/// Ensembles have no dot in their names, so no record collides with the ConfigMap of an ensemble.
const SUFFIX: &str = ".ephemeral";
