//! Holds up the deletion of an ensemble while its seats can go back. Without its members, the old
//! servers would lack them for good.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::json;

use super::progress;
use crate::crd::ZooKeeperEnsemble;
use crate::crd::take_over::{FINALIZER, Phase, is_going};
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::api::lease::Fence;
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::take_over as objects;

/// True if an ensemble is being deleted, and needs no more care. This relies on nothing that a pass
/// needs, since a namespace that is deleted loses its objects in any order.
pub(crate) async fn goes_ahead(
    client: &Client,
    fence: &Fence,
    ensemble: &ZooKeeperEnsemble,
) -> Result<bool, ApiError> {
    if ensemble.metadata.deletion_timestamp.is_none() || !is_held(ensemble) {
        return Ok(is_going(&ensemble.metadata));
    }
    let namespace = ensemble.namespace().unwrap_or_default();
    let configs = Api::<ConfigMap>::namespaced(client.clone(), &namespace);
    let name = objects::record_name(&ensemble.name_any());
    let config = call(format!("reading ConfigMap {name}"), configs.get_opt(&name)).await?;
    let record = config.and_then(|it| progress::record_in(&it).ok());
    if let Some(record) = record.filter(|it| it.phase == Phase::Moving) {
        let sets = Api::<StatefulSet>::namespaced(client.clone(), &namespace);
        let what = format!("reading StatefulSet {}", record.stateful_set);
        if call(what, sets.get_opt(&record.stateful_set))
            .await?
            .is_some()
        {
            return Ok(is_going(&ensemble.metadata));
        }
    }
    hold(client, fence, ensemble, false, &PatchParams::default()).await?;
    Ok(true)
}

/// Gives the ensemble its finalizer, or takes it away.
pub(super) async fn update(cx: &EnsembleApi<'_>) -> Result<(), ApiError> {
    let record = cx.spec.take_over_record();
    let is_due = record.is_some_and(|it| it.phase == Phase::Moving);
    if is_due == is_held(&cx.ensemble) || cx.ensemble.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    hold(
        cx.client,
        cx.fence,
        &cx.ensemble,
        is_due,
        &PatchParams::default(),
    )
    .await
}

pub(super) async fn hold(
    client: &Client,
    fence: &Fence,
    ensemble: &ZooKeeperEnsemble,
    holds: bool,
    params: &PatchParams,
) -> Result<(), ApiError> {
    let others = ensemble.finalizers().iter().map(String::as_str);
    let others = others.filter(|it| *it != FINALIZER);
    let all = Vec::from_iter(others.chain(holds.then_some(FINALIZER)));
    let metadata = json!({"resourceVersion": ensemble.resource_version(), "finalizers": all});
    let (name, namespace) = (
        ensemble.name_any(),
        ensemble.namespace().unwrap_or_default(),
    );
    let api = Api::<ZooKeeperEnsemble>::namespaced(client.clone(), &namespace);
    let what = format!("changing the finalizers of {name}");
    fence.check(&what)?;
    let patch = Patch::Merge(json!({ "metadata": metadata }));
    call(what, api.patch(&name, params, &patch)).await.map(drop)
}

fn is_held(ensemble: &ZooKeeperEnsemble) -> bool {
    ensemble.finalizers().iter().any(|it| it == FINALIZER)
}
