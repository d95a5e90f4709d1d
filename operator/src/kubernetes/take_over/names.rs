//! Takes a seat's host name away from a pod that is to stop.
//!
//! The address of a pod that is gone answers nothing, and clients wait there until their sessions
//! expire. So the name first leads to the ensemble's Service, until all caches know that. A label
//! marks the pod. If it is the StatefulSet's, the Services of the aliases select by that label for
//! as long.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::backend::BackendError;
use crate::kubernetes::api::ApiError;
use crate::kubernetes::api::ensemble::EnsembleApi;
use crate::membership::ServerId;
use crate::observed::take_over::Names;

/// The objects that tell where the names lead.
pub(super) struct Holders<'a> {
    /// The StatefulSet's own pods.
    pub(super) old: BTreeMap<ServerId, &'a Pod>,
    /// The result of [`current_pods`].
    pub(super) ours: &'a BTreeMap<ServerId, Pod>,
    /// The result of [`selecting`].
    pub(super) services: &'a [Service],
}

impl Holders<'_> {
    fn all(&self) -> impl Iterator<Item = (&ServerId, &Pod)> {
        let old = self.old.iter().map(|(id, pod)| (id, *pod));
        old.chain(self.ours)
    }

    pub(super) fn state(&self) -> Names {
        let leaving = Vec::from_iter(self.all().filter(|(_, it)| mark_of(it) == Some("false")));
        let hides = leaving.iter().any(|(id, _)| self.old.contains_key(id));
        let is_in_order = self.services.iter().all(|it| is_selective(it) == hides)
            && (!hides || self.old.values().all(|it| mark_of(it).is_some()));
        match leaving[..] {
            [] if is_in_order => Names::InPlace,
            [(id, _)] if is_in_order => Names::Withdrawn(*id),
            _ => Names::Disordered,
        }
    }

    /// Gives each pod its name, except for the one that `leaves`.
    pub(super) async fn arrange(
        &self,
        cx: &EnsembleApi<'_>,
        leaves: Option<ServerId>,
    ) -> Result<(), BackendError> {
        let hides = leaves.is_some_and(|id| self.old.contains_key(&id));
        for (id, pod) in self.all().filter(|(id, _)| Some(**id) != leaves) {
            let needs_mark = hides && self.old.contains_key(id);
            if mark_of(pod).map_or(needs_mark, |it| it != "true") {
                mark(cx, pod, true).await?;
            }
        }
        for service in self.services.iter().filter(|it| is_selective(it) != hides) {
            let patch = Patch::Merge(json!({
                "metadata": {"resourceVersion": service.resource_version()},
                "spec": {"selector": {KEEPS_NAME: hides.then_some("true")}},
            }));
            let (api, name, params) = (
                cx.api::<Service>(),
                service.name_any(),
                PatchParams::default(),
            );
            let what = format!("changing the selector of Service {name}");
            cx.write(what, api.patch(&name, &params, &patch)).await?;
        }
        for (_, pod) in self.all().filter(|(id, _)| Some(**id) == leaves) {
            mark(cx, pod, false).await?;
        }
        Ok(())
    }
}

/// Reads the members' pods that the cache shows. The cache may lack a mark that another operator
/// has set, and the name would return to the pod while that operator counts the wait.
///
/// A pod that has gone keeps its last mark for as long as the cache has its address.
pub(super) async fn current_pods(
    cx: &EnsembleApi<'_>,
    ids: impl Iterator<Item = ServerId>,
) -> Result<BTreeMap<ServerId, Pod>, ApiError> {
    let mut all = BTreeMap::new();
    for id in ids {
        let Some(seen) = cx.pod_seen(id) else {
            continue;
        };
        let now: Option<Pod> = cx.get("pod", &seen.name_any()).await?;
        let same = now.filter(|it| it.uid() == seen.uid());
        all.insert(id, same.unwrap_or_else(|| seen.clone()));
    }
    Ok(all)
}

/// Reads those Services of the aliases that select pods.
pub(super) async fn selecting(cx: &EnsembleApi<'_>) -> Result<Vec<Service>, ApiError> {
    let mut all = Vec::new();
    for alias in &cx.spec.aliases {
        let found: Option<Service> = cx.get("Service", &alias.service).await?;
        all.extend(found.filter(|it| selector(it).is_some_and(|it| !it.is_empty())));
    }
    Ok(all)
}

fn selector(service: &Service) -> Option<&BTreeMap<String, String>> {
    service.spec.as_ref()?.selector.as_ref()
}

fn is_selective(service: &Service) -> bool {
    selector(service).is_some_and(|it| it.contains_key(KEEPS_NAME))
}

fn mark_of(pod: &Pod) -> Option<&str> {
    pod.labels().get(KEEPS_NAME).map(String::as_str)
}

async fn mark(cx: &EnsembleApi<'_>, pod: &Pod, keeps: bool) -> Result<(), BackendError> {
    let metadata = json!({"uid": pod.uid(), "labels": {KEEPS_NAME: keeps.to_string()}});
    cx.patch_pod(pod, &json!({ "metadata": metadata })).await
}

const KEEPS_NAME: &str = "zookeeper.ensemble.dev/keeps-name";
