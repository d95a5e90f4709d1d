//! How far a pod has come with its canary period, with a resize in place, and with leaving the
//! Services. Pure.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, PodCondition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;

use super::{ObjectsView, condition, health};
use crate::kubernetes::objects::names;
use crate::observed::{Canary, Instance, Member, Resize};
use crate::status::Now;
use crate::wanted::desired::Template;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::bytes;

/// What a pod shows about its template. After a resize, only what has happened since then counts.
pub(super) fn canary(spec: &ValidSpec, pod: &Pod, seen: &ObjectsView, now: Now) -> Canary {
    let time = Duration::from_secs(spec.min_ready_seconds.into());
    if time.is_zero() {
        return Canary::Passed;
    }
    // By the node's clock, so that a new operator does not begin anew. By ours, in case that one is
    // ahead.
    let lasts = |since: &Time, limit| {
        health::elapsed(since.0, now) >= limit || seen.lasts(Some(since), limit, now)
    };
    let resized = pod
        .annotations()
        .get(names::RESIZED)
        .and_then(|it| it.parse().ok())
        .map(Time);
    let counts =
        |at: &Time| resized.as_ref() < Some(at) && !lasts(at, time * CANARY_PERIODS_AFTER_CRASH);
    if let Some((container, _)) = restarts(pod).find(|(_, at)| counts(at)) {
        return Canary::Failed(container.to_owned());
    }
    match condition::is_ready(pod)
        && ready_since(pod)
            .into_iter()
            .chain(&resized)
            .all(|it| lasts(it, time))
    {
        true => Canary::Passed,
        false => Canary::Open,
    }
}

/// The moments from which [`canary`] counts.
pub(super) fn beginnings(pod: &Pod) -> impl Iterator<Item = &Time> {
    restarts(pod).map(|(_, at)| at).chain(ready_since(pod))
}

fn ready_since(pod: &Pod) -> Option<&Time> {
    condition::of_pod(pod, "Ready")?
        .last_transition_time
        .as_ref()
}

/// The containers that run again, and since when. A native sidecar is listed among the init
/// containers.
fn restarts(pod: &Pod) -> impl Iterator<Item = (&str, &Time)> {
    let lists = pod
        .status
        .iter()
        .flat_map(|it| [&it.init_container_statuses, &it.container_statuses]);
    let restarted = lists.flatten().flatten().filter(|it| it.restart_count > 0);
    restarted.filter_map(|it| {
        Some((
            it.name.as_str(),
            it.state.as_ref()?.running.as_ref()?.started_at.as_ref()?,
        ))
    })
}

/// Notes if a pod can be resized, or is being resized. If its node cannot do that, the pod counts
/// as outdated and is replaced.
pub(super) fn note_resize(
    member: &mut Member,
    (pod, config): (&Pod, Option<&ConfigMap>),
    wanted: &Template,
    seen: &ObjectsView,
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

/// Notes what speaks for or against a resize out of turn. `anew` is the pod that would be created.
pub(super) fn note_size(member: &mut Member, pod: &Pod, wanted: &Template, anew: impl Fn() -> Pod) {
    member.pod.lacks_room = condition::lacks_room(pod);
    if member.pod.resize != Resize::Possible || member.template_hash.as_ref() == Some(&wanted.hash)
    {
        return;
    }
    let [old, new] = [pod, &anew()].map(|pod| {
        let mut containers = pod.spec.iter().flat_map(|it| &it.containers);
        let server = containers.find(|it| it.name == names::CONTAINER);
        server
            .and_then(|it| it.resources.clone()?.limits)
            .unwrap_or_default()
    });
    member.pod.keeps_limits = new.iter().all(|(name, limit)| {
        let both = old.get(name).and_then(bytes).zip(bytes(limit));
        both.is_some_and(|(old, new)| old <= new)
    });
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

/// True if the pod's overrides have the kubelet restart a container for a resize, which no plan
/// would know of.
fn restarts_for_resize(pod: &Pod) -> bool {
    let containers = pod.spec.iter().flat_map(|it| &it.containers);
    let mut policies = containers.flat_map(|it| it.resize_policy.iter().flatten());
    policies.any(|it| it.restart_policy != "NotRequired")
}

/// True if a pod is marked as leaving, and all others are marked, too. Otherwise selecting by the
/// mark would lose a pod that stays.
pub(super) fn are_marked<'a>(mut pods: impl Iterator<Item = &'a Pod> + Clone) -> bool {
    let mark = |pod: &'a Pod| pod.labels().get(names::STAYS);
    pods.clone().all(|pod| mark(pod).is_some())
        && pods.any(|pod| mark(pod).is_some_and(|it| it == "false"))
}

/// A container that crashes a little later than a canary period lasts must not pass between two
/// crashes.
const CANARY_PERIODS_AFTER_CRASH: u32 = 10;
/// How long a node may take to make room for a pod, or to take memory away from it.
const RESIZE_WAIT: Duration = Duration::from_secs(60);
