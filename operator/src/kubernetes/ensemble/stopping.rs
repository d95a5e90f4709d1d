//! The requests that end a member's pod.

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::backend::BackendError;
use crate::crd::spec::Retention;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::{EnsembleApi, exactly};
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::condition;
use crate::kubernetes::parts::claims;
use crate::membership::{Role, ServerId};
use crate::observed::Observed;
use crate::plan::safety;
use crate::wanted::valid_spec::ValidSpec;

/// Checks that no pod was deleted since it was observed. Until this step an older budget was in
/// force, which may have let a drain evict two members. They still serve for a moment, so the
/// leader would accept the change.
pub(crate) async fn check_all_stay(cx: &EnsembleApi<'_>) -> Result<(), ApiError> {
    let what = format!("listing the pods of {}", cx.spec.name);
    let live: Vec<Pod> = cx.list("pods").await?;
    let stays = |pod: &Pod| {
        let mut live = live.iter();
        live.any(|it| it.uid() == pod.uid() && !condition::is_terminating(it))
    };
    let mut seen = cx.seen.pods.iter();
    match seen.all(|pod| condition::is_terminating(pod) || stays(pod)) {
        true => Ok(()),
        false => Err(ApiError::outdated(what, "one has just been deleted")),
    }
}

pub(crate) async fn delete(cx: &EnsembleApi<'_>, id: ServerId) -> Result<(), BackendError> {
    match pod_to_end(cx, id)? {
        Some(pod) => cx.delete(pod).await,
        None => Ok(()),
    }
}

/// Ends a pod; one that the budget counts is evicted. If a drain evicts another voter at the same
/// moment, the budget allows only one of the two.
pub(super) async fn end(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    id: ServerId,
) -> Result<(), BackendError> {
    if !a_drain_may_take_another(cx.spec, observed, id) {
        return delete(cx, id).await;
    }
    let Some(pod) = pod_to_end(cx, id)? else {
        return Ok(());
    };
    let name = pod.name_any();
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name },
        "deleteOptions": { "preconditions": exactly(pod) },
    });
    let path = format!("{}/{name}/eviction", cx.api::<Pod>().resource_url());
    let request = http::Request::post(path)
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(eviction.to_string().into_bytes())
        .expect("the parts are well formed");
    let answer = cx.client.request::<Value>(request);
    cx.write(format!("evicting pod {name}"), answer).await?;
    Ok(())
}

/// The member's pod, unless there is none or it is already terminating.
fn pod_to_end<'a>(cx: &'a EnsembleApi<'_>, id: ServerId) -> Result<Option<&'a Pod>, BackendError> {
    let pod = cx.pod_seen(id);
    let Some(pod) = pod.filter(|pod| pod.metadata.deletion_timestamp.is_none()) else {
        return Ok(None);
    };
    if !cx.owns(pod) {
        return Err(BackendError::Refused(format!(
            "pod {} does not belong to this ensemble",
            pod.name_any()
        )));
    }
    Ok(Some(pod))
}

/// Retires a member: its data is kept or deleted by policy, and its configuration is deleted.
pub(crate) async fn retire(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    data: Retention,
) -> Result<(), BackendError> {
    if cx.pod_seen(id).is_some() {
        // The pod has ended, or never ran. The next pass finds it gone.
        return delete(cx, id).await;
    }
    match data {
        Retention::Delete => claims::delete(cx, id).await?,
        Retention::Retain => claims::set_retired(cx, id, Some(names::SCALED_AWAY)).await?,
    }
    let name = names::member_config(&cx.spec.name, id);
    match cx.metadata::<ConfigMap>(&name).await? {
        Some(config) if cx.owns(&config) => cx.delete(&config).await,
        _ => Ok(()),
    }
}

/// True if the budget would still let a drain evict another voter while this one restarts. The
/// budget counts ready pods, whatever the members say. If one is already away, lacks its vote or
/// cannot write, or if only two are left, it allows no further eviction; then our restart, which
/// was found to be safe, does not need its permission.
fn a_drain_may_take_another(spec: &ValidSpec, observed: &Observed, id: ServerId) -> bool {
    let counts = |id: ServerId| {
        let member = observed.members.get(&id);
        member
            .is_some_and(|member| member.pod.ready == Some(true) && !member.is_ready_but_blocked())
            && !observed.lacks_vote(id)
    };
    observed.committed.as_ref().is_some_and(|committed| {
        committed.role(id) == Some(Role::Voter) && committed.voters().all(counts)
    }) && !safety::lacks_third_voter(spec, observed)
}
