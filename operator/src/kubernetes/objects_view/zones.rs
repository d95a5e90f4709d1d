//! Finds the zones in which a new voter could run. It does not know if their nodes have room.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Node, PodSpec, Taint, Toleration};
use kube::ResourceExt;

use super::adoption::role_of;
use super::{ObjectsView, Parts, condition, volume};
use crate::membership::{Role, ServerId};

/// The zones with a node that would take a pod like the voters'. Those have what admission has
/// added to them.
pub(super) fn for_voters(
    parts: &BTreeMap<ServerId, Parts<'_>>,
    seen: &ObjectsView,
) -> BTreeSet<String> {
    let mut voters = parts.values().filter(|it| role_of(it) == Role::Voter);
    let pod = voters.find_map(|it| it.pod?.spec.as_ref());
    let nodes = seen.nodes.iter();
    let nodes = nodes.filter(|node| pod.is_some_and(|pod| takes(node, pod)));
    nodes.filter_map(|node| condition::zone(node)).collect()
}

fn takes(node: &Node, pod: &PodSpec) -> bool {
    let mut labels = pod.node_selector.iter().flatten();
    let affinity = pod.affinity.iter().flat_map(|it| &it.node_affinity);
    let mut required =
        affinity.flat_map(|it| &it.required_during_scheduling_ignored_during_execution);
    let mut taints = node.spec.iter().flat_map(|it| &it.taints).flatten();
    let is_harmless = |taint: &Taint| {
        let mut tolerations = pod.tolerations.iter().flatten();
        taint.effect == "PreferNoSchedule" || tolerations.any(|it| tolerates(it, taint))
    };
    condition::not_ready(node).is_none()
        && node.spec.iter().all(|it| it.unschedulable != Some(true))
        && labels.all(|(key, value)| node.labels().get(key) == Some(value))
        && required.all(|it| {
            it.node_selector_terms
                .iter()
                .any(|term| volume::fits(term, node))
        })
        && taints.all(is_harmless)
}

fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let fits = |wanted: &Option<String>, found: &str| {
        wanted
            .as_deref()
            .is_none_or(|it| it.is_empty() || it == found)
    };
    fits(&toleration.key, &taint.key)
        && fits(&toleration.effect, &taint.effect)
        && (toleration.operator.as_deref() == Some("Exists") || toleration.value == taint.value)
}
