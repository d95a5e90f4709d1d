//! Adopts the members' pods and files that `kubectl delete --cascade=orphan` has left running.

use kube::{Resource, ResourceExt};
use serde_json::json;

use crate::backend::BackendError;
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced};
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::by_name;
use crate::kubernetes::parts::claims::check_ensemble_is_current;
use crate::observed::Observed;

pub(super) async fn adopt(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let mut outcome = Ok(());
    for id in observed.members.keys() {
        let file = by_name(&cx.seen.configs, &names::member_config(&cx.spec.name, *id));
        outcome = outcome.and(adopt_one(cx, file).await);
        outcome = outcome.and(adopt_one(cx, cx.pod_seen(*id)).await);
    }
    outcome
}

async fn adopt_one<K: Namespaced>(
    cx: &EnsembleApi<'_>,
    object: Option<&K>,
) -> Result<(), BackendError> {
    let Some(orphan) =
        object.filter(|it| it.owner_references().is_empty() && cx.check_ours(*it).is_ok())
    else {
        return Ok(());
    };
    // The cache may still show the very ensemble that has let go of it, and the object would be
    // deleted with that.
    check_ensemble_is_current(cx).await?;
    let owner = cx.ensemble.controller_owner_ref(&());
    cx.patch_metadata(orphan, json!({"ownerReferences": [owner]}))
        .await
}
