//! The part of a standby that is particular to Kubernetes: its marks on the claims, and the hurry
//! at its promotion.

use kube::ResourceExt;
use serde_json::json;

use super::api::ensemble::EnsembleApi;
use super::objects::names::{STANDBY, data_claim};
use super::objects_view::by_name;
use super::parts::claims::patch_claim;
use crate::backend::BackendError;
use crate::membership::ServerId;
use crate::observed::Observed;

/// The marks on the members' claims, also on those of an earlier ensemble that this one is about to
/// adopt.
pub(super) fn marks(cx: &EnsembleApi<'_>, found: &Observed) -> Vec<String> {
    let claim = |id: &ServerId| by_name(&cx.seen.claims, &data_claim(&cx.spec.name, *id));
    let claims = found.members.keys().filter_map(claim);
    let marks = claims.filter_map(|it| it.annotations().get(STANDBY));
    marks.cloned().collect()
}

/// Marks the claims, which outlast the status. Touches the pods that have yet to see the promotion:
/// only then does the kubelet update their files at once.
pub(super) async fn update(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let Some(follow) = &observed.follow else {
        return Ok(());
    };
    let mut outcome = Ok(());
    for (id, member) in &observed.members {
        let is_late = !follow.record.is_standby()
            && member
                .answer
                .as_ref()
                .is_some_and(|it| it.standby.is_some());
        if let Some(pod) = cx.pod_seen(*id).filter(|_| is_late && !member.retired) {
            let patch = json!({"metadata": {"annotations": {TOUCHED: format!("{:.0}", cx.now)}}});
            outcome = outcome.and(cx.patch_pod(pod, &patch).await);
        }
        if let Ok(claim) = cx.data_claim(*id)
            && claim
                .annotations()
                .get(STANDBY)
                .is_none_or(|it| it != follow.mark())
        {
            let patch = json!({"metadata": {"resourceVersion": claim.resource_version(), "annotations": {STANDBY: follow.mark()}}});
            outcome = outcome.and(patch_claim(cx, claim, &patch).await);
        }
    }
    outcome
}

const TOUCHED: &str = "zookeeper.ensemble.dev/promoted-at";
