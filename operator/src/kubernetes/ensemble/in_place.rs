//! The changes that a running pod gets: its CPU and memory, its log level, its zone, its sites, and
//! its place in the Services.

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::backend::{BackendError, Class};
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::kubernetes::objects::{names, pod, requests};
use crate::kubernetes::objects_view::by_name;
use crate::membership::{Role, ServerId};
use crate::observed::{Member, Observed};
use crate::plan::out_of_services;
use crate::plan::zones::near_servers;
use crate::wanted::live::{self, Facts};

/// Gives a pod the CPU and memory that a new one would get, and then its hashes. If the cluster
/// refuses that, the pod loses its claim to the current shape, and the next pass restarts it.
///
/// Rewrite its `zoo.cfg` first. Until the pod has the same hash, that shows that this is still to
/// be done.
pub(crate) async fn resize(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    id: ServerId,
) -> Result<(), BackendError> {
    let (Some(old), Some(member)) = (cx.pod_seen(id), observed.members.get(&id)) else {
        return Ok(());
    };
    let new = pod::pod(
        &cx.ensemble,
        cx.spec,
        cx.desired,
        cx.settings,
        id,
        member.role,
    );
    let new = requests::with_default(&new).unwrap_or(new);
    let mut metadata = json!({"uid": old.uid()});
    match replace_resources(cx, old, &new).await {
        Ok(()) => {
            for key in [
                names::TEMPLATE_HASH,
                names::MANIFEST_HASH,
                names::POD_HASH,
                names::DEFAULT_REQUESTS,
            ] {
                metadata["annotations"][key] = json!(new.annotations().get(key));
            }
            metadata["annotations"][names::RESIZED] = json!(cx.now.to_string());
        }
        // A cluster that cannot resize pods answers "not found".
        Err(error) if matches!(error.class, Class::Refused | Class::Outdated) => {
            tracing::info!("{error}; restarting it instead");
            metadata["annotations"][names::SHAPE_HASH] = json!(null);
        }
        Err(error) => return Err(error.into()),
    }
    cx.patch_pod(old, &json!({ "metadata": metadata })).await
}

/// Replaces the server's resources as a whole, so that the cluster notices one that is taken away.
async fn replace_resources(cx: &EnsembleApi<'_>, old: &Pod, new: &Pod) -> Result<(), ApiError> {
    let mut containers = new.spec.iter().flat_map(|it| &it.containers);
    let server = containers.find(|it| it.name == names::CONTAINER);
    let mut resources = json!(
        server
            .and_then(|it| it.resources.clone())
            .unwrap_or_default()
    );
    resources["$patch"] = json!("replace");
    let patch = Patch::Strategic(json!({
        "metadata": {"uid": old.uid()},
        "spec": {"containers": [{"name": names::CONTAINER, "resources": resources}]},
    }));
    let (api, name, params) = (cx.api::<Pod>(), old.name_any(), PatchParams::default());
    let request = api.patch_subresource("resize", &name, &params, &patch);
    let what = format!("resizing pod {name}");
    cx.write(what, request).await.map(drop)
}

/// Changes the keys that a running server follows in the files of members that may run, and nothing
/// else in them. It needs no leader and no turn.
pub(crate) async fn update_live_keys(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
) -> Result<(), BackendError> {
    let (near, is_whole) = (
        near_servers(cx.spec, cx.desired, observed),
        observed.is_whole(),
    );
    let history = observed.recovery.history.as_ref();
    edit_files(cx, observed, |file, member| {
        let (wanted, zone) = (cx.desired.template(member.role), member.pod.zone.as_ref());
        let near = zone
            .and_then(|it| near.get(it))
            .filter(|_| member.role == Role::Observer);
        let sites = observed.admitted_sites(member.role);
        let facts = Facts {
            spec: cx.spec,
            zone: zone.map(String::as_str),
            near_servers: near.map(String::as_str),
            sites: sites.as_deref(),
            history: history.filter(|_| member.role == Role::Voter),
            is_whole,
        };
        live::updated(file, &wanted.keys, &facts)
    })
    .await
}

/// Replaces the `zoo.cfg` of each member that may run by its `edited` one, if there is one.
pub(crate) async fn edit_files(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    edited: impl Fn(&str, &Member) -> Option<String>,
) -> Result<(), BackendError> {
    for (id, member) in observed.members.iter().filter(|(_, it)| it.may_run()) {
        let name = names::member_config(&cx.spec.name, *id);
        let Some(config) = by_name(&cx.seen.configs, &name).filter(|it| cx.owns(*it)) else {
            continue;
        };
        let file = config
            .data
            .as_ref()
            .and_then(|it| it.get(names::CONFIG_KEY));
        let Some(file) = file.and_then(|it| edited(it, member)) else {
            continue;
        };
        let patch = Patch::Merge(json!({
            "metadata": {"resourceVersion": config.resource_version()},
            "data": {names::CONFIG_KEY: file},
        }));
        let (api, params) = (cx.api::<ConfigMap>(), PatchParams::default());
        let request = api.patch(&name, &params, &patch);
        let written = cx
            .write(format!("updating ConfigMap {name}"), request)
            .await?;
        let version = written.resource_version();
        cx.wake_kubelet(*id, names::CONFIG_VERSION, &version)
            .await?;
    }
    Ok(())
}

/// Marks these members' pods as leaving, after the others as staying. The Services then select by
/// that mark.
async fn withdraw(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    ids: &[ServerId],
) -> Result<(), BackendError> {
    let is_unmarked = |pod: &Pod| !pod.labels().contains_key(names::STAYS);
    for id in observed.members.keys().filter(|id| !ids.contains(id)) {
        if let Some(pod) = cx.pod_seen(*id).filter(|pod| is_unmarked(pod)) {
            mark(cx, pod, true).await?;
        }
    }
    for pod in ids.iter().filter_map(|id| cx.pod_seen(*id)) {
        mark(cx, pod, false).await?;
    }
    Ok(())
}

/// Takes silent members out of the Services, and puts back those that answer again.
pub(crate) async fn update_withdrawals(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
) -> Result<(), BackendError> {
    let (out, mut new) = (out_of_services(cx.spec, cx.desired, observed), Vec::new());
    for (id, member) in &observed.members {
        match (member.pod.is_withdrawn, out.contains(id), cx.pod_seen(*id)) {
            (false, true, _) => new.push(*id),
            (true, false, Some(pod)) => mark(cx, pod, true).await?,
            _ => {}
        }
    }
    match new.is_empty() {
        true => Ok(()),
        false => withdraw(cx, observed, &new).await,
    }
}

async fn mark(cx: &EnsembleApi<'_>, pod: &Pod, stays: bool) -> Result<(), BackendError> {
    let metadata = json!({
        "uid": pod.uid(),
        "labels": {names::STAYS: stays.to_string()},
        "annotations": {names::WITHDRAWN_AT: (!stays).then(|| cx.now.to_string())},
    });
    cx.patch_pod(pod, &json!({ "metadata": metadata })).await
}
