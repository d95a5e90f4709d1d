//! Simple facts about pods and nodes.

use k8s_openapi::api::core::v1::{Node, NodeCondition, Pod, PodCondition};
use kube::ResourceExt;

use crate::kubernetes::objects::names;
use crate::observed::Disruption;

/// True if a pod has finished. It never runs again, whatever its restart policy says. Nodes leave
/// such pods behind after a graceful shutdown.
pub(crate) fn has_ended(pod: &Pod) -> bool {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    matches!(phase, Some("Succeeded" | "Failed"))
}

/// True if a pod is being deleted.
pub(crate) fn is_terminating(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_some()
}

/// True if a pod has the condition `Ready`.
pub(crate) fn is_ready(pod: &Pod) -> bool {
    of_pod(pod, "Ready").is_some_and(|ready| ready.status == "True")
}

/// A condition of a pod.
pub(crate) fn of_pod<'a>(pod: &'a Pod, kind: &str) -> Option<&'a PodCondition> {
    let conditions = pod
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    conditions
        .into_iter()
        .find(|condition| condition.type_ == kind)
}

/// The condition of a pod that finds no node.
pub(crate) fn unscheduled(pod: &Pod) -> Option<&PodCondition> {
    of_pod(pod, "PodScheduled").filter(|condition| condition.status == "False")
}

/// True if the default requests may be why the scheduler or the kubelet has no room for a pod.
pub(crate) fn lacks_room_for_defaults(pod: &Pod) -> bool {
    pod.annotations().contains_key(names::DEFAULT_REQUESTS) && lacks_room(pod)
}

/// True if the scheduler or the kubelet finds too little CPU or memory for a pod.
pub(crate) fn lacks_room(pod: &Pod) -> bool {
    let scheduler = unscheduled(pod).and_then(|it| it.message.as_ref());
    let kubelet = pod.status.as_ref().and_then(|it| it.reason.as_ref());
    scheduler.is_some_and(|it| it.contains("Insufficient"))
        || kubelet.is_some_and(|it| it.starts_with("OutOf"))
}

/// Why the cluster ends a pod, if it does.
pub(crate) fn disruption(pod: &Pod) -> Option<Disruption> {
    let target = of_pod(pod, "DisruptionTarget").filter(|it| it.status == "True");
    let Some(target) = target else {
        // The kubelet sets no condition if the pod has exceeded its own limit for storage.
        let reason = pod.status.as_ref()?.reason.as_deref();
        return (reason == Some("Evicted")).then_some(Disruption::Pressure);
    };
    match target.reason.as_deref()? {
        "EvictionByEvictionAPI" => Some(Disruption::Eviction),
        "TerminationByKubelet" | "PreemptionByScheduler" => Some(Disruption::Pressure),
        "DeletionByTaintManager" | "DeletionByPodGC" => Some(Disruption::NodeLost),
        _ => None,
    }
}

/// True if a node accepts no new pods, for example during a drain.
pub(crate) fn is_cordoned(node: &Node) -> bool {
    node.spec
        .as_ref()
        .is_some_and(|spec| spec.unschedulable == Some(true))
}

/// The node's `Ready` condition.
pub(crate) fn readiness(node: &Node) -> Option<&NodeCondition> {
    let mut conditions = node
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    conditions.find(|condition| condition.type_ == "Ready")
}

/// The node's `Ready` condition, if it is not true.
pub(crate) fn not_ready(node: &Node) -> Option<&NodeCondition> {
    readiness(node).filter(|condition| condition.status != "True")
}

/// The zone of a node.
pub(crate) fn zone(node: &Node) -> Option<String> {
    node.labels()
        .get(crate::kubernetes::objects::pod::ZONE)
        .cloned()
}
