//! The part of a standby that is particular to Kubernetes: its marks on the claims, and the hurry at its promotion.

use kube::ResourceExt;
use serde_json::json;

use super::api::ensemble::EnsembleApi;
use super::ensemble::claims::patch_claim;
use super::members::Members;
use super::objects::names;
use super::seen::by_name;
use crate::backend::BackendError;
use crate::observed::Observed;
use crate::observed::source::ask_source;

/// Finds out if the ensemble is a standby, and how its source is doing.
pub(super) async fn observe(cx: &EnsembleApi<'_>, members: &impl Members, observed: &mut Observed) {
    let ids = Vec::from_iter(observed.members.keys().copied());
    let claims = ids.iter().filter_map(|id| cx.data_claim(*id).ok());
    let marks: Vec<&str> = claims
        .filter_map(|it| Some(it.annotations().get(MARK)?.as_str()))
        .collect();
    let recorded = cx
        .ensemble
        .status
        .as_ref()
        .and_then(|it| it.follow.as_ref());
    observed.set_follow(cx.cluster.follow.as_ref(), recorded, &marks);
    for id in ids {
        let config = by_name(
            &cx.seen.configs,
            &names::member_config(&cx.cluster.name, id),
        );
        if let Some(file) = config.and_then(|it| it.data.as_ref()?.get(names::CONFIG_KEY)) {
            observed.note_standby_file(id, file);
        }
    }
    ask_source(cx.cluster, observed, async |it| members.ask(&it).await).await;
}

/// Marks the claims, which outlast the status. Touches the pods that have yet to see the promotion: only then does the kubelet
/// update their files at once.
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
                .get(MARK)
                .is_none_or(|it| it != follow.mark())
        {
            let patch = json!({"metadata": {"resourceVersion": claim.resource_version(), "annotations": {MARK: follow.mark()}}});
            outcome = outcome.and(patch_claim(cx, claim, &patch).await);
        }
    }
    outcome
}

const MARK: &str = "zookeeper.ensemble.dev/standby";
const TOUCHED: &str = "zookeeper.ensemble.dev/promoted-at";
