//! How far a pod has come with a resize in place, and with leaving the Services. Pure.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, PodCondition};
use kube::ResourceExt;

use super::{Seen, condition};
use crate::kubernetes::objects::names;
use crate::observed::{Instance, Member, Resize};
use crate::status::Now;
use crate::wanted::desired::Template;

/// Notes if a pod can be resized, or is being resized. If its node cannot do that, the pod counts as outdated and is replaced.
pub(super) fn note_resize(
    member: &mut Member,
    (pod, config): (&Pod, Option<&ConfigMap>),
    wanted: &Template,
    seen: &Seen,
    now: Now,
) {
    let has_failed = |it: &PodCondition| {
        it.reason.as_deref() == Some("Infeasible")
            || seen.lasts(it.last_transition_time.as_ref(), RESIZE_WAIT, now)
    };
    if open_resizes(pod).any(has_failed) {
        (member.template_hash, member.manifest_hash) = (None, Some(String::new()));
        return;
    }
    let shapes = [Some(pod.annotations()), config.map(|it| it.annotations())];
    let shapes = shapes.map(|it| it?.get(names::SHAPE_HASH));
    let noticed = pod.status.as_ref().and_then(|it| it.observed_generation);
    let is_unnoticed = is_resized(pod) && noticed.is_some() && noticed < pod.metadata.generation;
    if member.instance != Instance::Running || !condition::is_ready(pod) {
        return;
    }
    if is_unnoticed || open_resizes(pod).next().is_some() {
        member.pod.resize = Resize::Pending;
    } else if shapes == [Some(&wanted.shape_hash); 2] && !restarts_for_resize(pod) {
        member.pod.resize = Resize::Possible;
    }
}

/// The conditions of a resize that the operator has asked for, and that is not done.
pub(super) fn open_resizes(pod: &Pod) -> impl Iterator<Item = &PodCondition> {
    let kinds = ["PodResizePending", "PodResizeInProgress"].into_iter();
    let conditions = kinds.filter_map(|kind| condition::of_pod(pod, kind));
    conditions.filter(|it| it.status == "True" && is_resized(pod))
}

fn is_resized(pod: &Pod) -> bool {
    pod.annotations().contains_key(names::RESIZED)
}

/// True if the pod's overrides have the kubelet restart a container for a resize, which no plan would know of.
fn restarts_for_resize(pod: &Pod) -> bool {
    let containers = pod.spec.iter().flat_map(|it| &it.containers);
    let mut policies = containers.flat_map(|it| it.resize_policy.iter().flatten());
    policies.any(|it| it.restart_policy != "NotRequired")
}

/// True if a pod is marked as leaving, and all others are marked, too. Otherwise selecting by the mark would lose a pod that stays.
pub(super) fn are_marked<'a>(mut pods: impl Iterator<Item = &'a Pod> + Clone) -> bool {
    let mark = |pod: &'a Pod| pod.labels().get(names::STAYS);
    pods.clone().all(|pod| mark(pod).is_some())
        && pods.any(|pod| mark(pod).is_some_and(|it| it == "false"))
}

/// How long a node may take to make room for a pod, or to take memory away from it.
const RESIZE_WAIT: Duration = Duration::from_secs(60);
