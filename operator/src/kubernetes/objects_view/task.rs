//! The state of a pod that runs `zke`. Pure.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::ResourceExt;

use super::condition::{has_ended, is_terminating, unscheduled};
use super::trouble::{because, last_end};
use crate::kubernetes::objects::names;
use crate::observed::backup::Task;

/// Compares a pod with the one that is `wanted`.
pub(crate) fn state(pod: &Pod, wanted: Option<&Pod>) -> Task {
    let hash = |pod: &Pod| pod.annotations().get(names::POD_HASH).cloned();
    let mut containers = pod
        .status
        .iter()
        .flat_map(|it| &it.container_statuses)
        .flatten();
    let container = containers.find(|it| it.name == names::TASK_CONTAINER);
    // An injected sidecar may keep the pod running.
    let end = container.and_then(|it| it.state.as_ref()?.terminated.as_ref());
    if is_terminating(pod) {
        Task::Stopping
    } else if hash(pod) != wanted.and_then(hash) {
        Task::Outdated
    } else if end.is_some_and(|it| it.exit_code == 0) {
        Task::Succeeded
    } else if has_ended(pod) {
        Task::Outdated
    } else {
        let no_node = unscheduled(pod).and_then(|it| it.message.as_deref());
        let no_node = no_node.map(|why| format!("cannot be scheduled{}", because(why)));
        let why = no_node.or_else(|| failure(container?));
        why.map_or(Task::Running, |why| {
            Task::Failing(format!("pod {} {why}", pod.name_any()))
        })
    }
}

fn failure(container: &ContainerStatus) -> Option<String> {
    let state = container.state.as_ref().filter(|it| it.running.is_none())?;
    let Some(end) = last_end(container) else {
        return Some(format!(
            "cannot start{}",
            because(state.waiting.as_ref()?.message.as_ref()?)
        ));
    };
    if end.reason.as_deref() == Some("OOMKilled") {
        return Some("has used more memory than its limit; raise that".into());
    }
    let log = end.message.as_deref().unwrap_or_default();
    Some(format!(
        "has failed{}",
        because(log.trim().lines().next_back().unwrap_or_default())
    ))
}
