//! Derives the state of one member from its claims, its pod and its node.

use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStatus, Node, PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;

use crate::advice::{Advice, Cause, Remedy};
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::adoption::role_of;
use crate::kubernetes::objects_view::condition;
use crate::kubernetes::objects_view::storage::{self, has_volume};
use crate::kubernetes::objects_view::trouble::{self, Diagnosis};
use crate::kubernetes::objects_view::volume;
use crate::kubernetes::objects_view::{ObjectsView, Parts, by_name, outgoing};
use crate::membership::Address;
use crate::observed::{Instance, Member, PodFacts, TroubleKind, Unrecoverable};
use crate::status::Now;
use crate::wanted::desired::{Desired, Template};
use crate::wanted::valid_spec::ValidSpec;

/// The state of a member according to its objects.
pub(crate) fn member(
    spec: &ValidSpec,
    desired: &Desired,
    parts: &Parts<'_>,
    seen: &ObjectsView,
    address: Address,
    now: Now,
) -> Member {
    let said = |key: &str| parts.data.and_then(|claim| claim.annotations().get(key));
    let is = |key: &str| said(key).is_some_and(|value| value == "true");
    let on_pod = |key: &str| parts.pod?.annotations().get(key).cloned();
    let role = role_of(parts);
    // Without the claim of its data a member cannot come back, and whatever is left of it is
    // removed.
    let lacks_volume = parts.data.is_none();
    let retired = said(names::RETIRED);
    let node = parts.pod.and_then(|pod| node_of(pod, seen));
    let mut member = Member {
        retired: lacks_volume || retired.is_some(),
        replaced: lacks_volume || retired.is_some_and(|why| names::was_replaced(why)),
        instance: instance(parts.pod, lacks_volume || is(names::STARTED)),
        template_hash: on_pod(names::TEMPLATE_HASH),
        manifest_hash: on_pod(names::MANIFEST_HASH),
        unprovisioned: parts.data.is_some_and(|claim| !has_volume(claim))
            && is(names::UNPROVISIONED),
        pod: parts
            .pod
            .map(|pod| facts(pod, node, desired.template(role), seen, now))
            .unwrap_or_default(),
        held: held(parts),
        disruption: parts.pod.and_then(condition::disruption),
        undersized: parts
            .claims()
            .any(|it| storage::new_request(spec, it).is_some()),
        expansion: parts.claims().find_map(storage::expansion),
        lacks_attributes: parts.claims().any(|it| storage::lacks_attributes(spec, it)),
        waits_for_wrong_volume: storage::waits_for_wrong_volume(spec, parts),
        outgoing: outgoing::of(spec, parts),
        has_log_volume: outgoing::has_log_volume(parts),
        ..Member::new(role, is(names::FOUNDER), address)
    };
    if let Some((kind, advice)) = trouble_of(parts, node) {
        member.set_trouble(kind, with_claim(parts, advice));
    }
    member
}

/// Finds out if a member can never come back with its data.
pub(crate) fn condemn(
    spec: &ValidSpec,
    member: &mut Member,
    parts: &Parts<'_>,
    seen: &ObjectsView,
    now: Now,
) {
    let is_deleted = |it: &PersistentVolumeClaim| it.metadata.deletion_timestamp.is_some();
    let mut phases = parts
        .claims()
        .filter_map(|it| it.status.as_ref()?.phase.as_deref());
    let wants_log = outgoing::needs_log_volume(spec, parts);
    let lost_log = wants_log && parts.log.is_none() && member.instance != Instance::New;
    member.unrecoverable = if parts.claims().any(is_deleted) || lost_log {
        Some(Unrecoverable::VolumeDeleted)
    } else if phases.any(|it| it == "Lost") {
        Some(Unrecoverable::VolumeLost)
    } else if parts.pod.is_some_and(is_damaged) {
        Some(Unrecoverable::StorageDamaged)
    } else {
        // Only the kubelet may be down. But once the pod is deleted, its member is never healthy
        // again, even if it serves.
        let stays = member.serves() && member.instance != Instance::Stopping;
        parts
            .pod
            .filter(|_| !stays)
            .and_then(|pod| lost_node(spec, pod, seen, now))
            .map(Unrecoverable::NodeLost)
    };
    if let Some(why) = &member.unrecoverable {
        let (why, known) = (why.to_string(), member.trouble.as_ref());
        // The planner must still see that the node is not ready.
        let of_node = known.filter(|known| known.kind == TroubleKind::Node);
        let kind = of_node.map_or(TroubleKind::Volume, |known| known.kind);
        let words = match known.map(ToString::to_string) {
            Some(known) if known.starts_with(&why) => known,
            Some(known) => format!("{why} ({known})"),
            None => why,
        };
        // The remedies for a node still hold: it may be needed for the quorum that replaces others.
        let advice = match member.advice.take().filter(|_| kind == TroubleKind::Node) {
            Some(advice) => Advice {
                message: words,
                ..advice
            },
            None => with_claim(parts, Advice::new(Cause::DataLost, words)),
        };
        member.set_trouble(kind, advice);
    }
}

/// True if a volume is still being created: the claim of its data exists, the one of its log does
/// not, and no server has run yet.
pub(crate) fn is_unfinished(spec: &ValidSpec, parts: &Parts<'_>) -> bool {
    let Some(data) = parts.data else {
        return false;
    };
    let wants_log = spec.role(role_of(parts)).storage.log.is_some();
    let started = data.annotations().get(names::STARTED);
    let started = started.is_some_and(|value| value == "true");
    wants_log && parts.log.is_none() && parts.pod.is_none() && !started
}

fn instance(pod: Option<&Pod>, started: bool) -> Instance {
    match pod {
        None if started => Instance::Stopped,
        None => Instance::New,
        Some(pod) if condition::is_terminating(pod) => Instance::Stopping,
        Some(pod) if condition::has_ended(pod) => Instance::Stopped,
        Some(pod) if trouble::is_stuck(pod) => Instance::Failed,
        Some(_) => Instance::Running,
    }
}

/// Time that a started server may take to find the others, once it may vote.
const JOINING: Duration = Duration::from_secs(10);
/// Time that a deleted pod may take to end: a little more than the default grace period.
pub(crate) const ENDING: Duration = Duration::from_secs(40);

/// When the server of a pod was started, if it runs.
pub(crate) fn started_at(pod: &Pod) -> Option<&Time> {
    let state = trouble::container(pod)?.state.as_ref()?;
    state.running.as_ref()?.started_at.as_ref()
}

fn facts(
    pod: &Pod,
    node: Option<&Node>,
    template: &Template,
    seen: &ObjectsView,
    now: Now,
) -> PodFacts {
    let joining = template.vote_returns_within() + JOINING;
    let container = trouble::container(pod);
    let started = started_at(pod);
    let recent = |since: &Time| !seen.lasts(Some(since), joining, now);
    let ready = node.and_then(condition::readiness);
    let ready = ready.filter(|condition| condition.status == "True");
    let back = ready.and_then(|condition| condition.last_transition_time.as_ref());
    let deleted = pod.metadata.deletion_timestamp.as_ref();
    PodFacts {
        name: pod.metadata.name.clone(),
        uid: pod.uid(),
        node: node_name(pod).map(str::to_owned),
        zone: node.and_then(condition::zone),
        restarts: container.map_or(0, |container| container.restart_count),
        ready: Some(condition::is_ready(pod)),
        server_ready: container.is_some_and(|container| container.ready),
        is_joining: started.is_some_and(|started| recent(started) || back.is_some_and(recent)),
        is_just_deleted: deleted.is_some() && !seen.lasts(deleted, ENDING, now),
        is_withdrawn: pod.annotations().contains_key(names::WITHDRAWN_AT),
        containers: container_names(pod),
        ..PodFacts::default()
    }
}

fn container_names(pod: &Pod) -> Vec<String> {
    let all = pod
        .spec
        .iter()
        .flat_map(|it| it.init_containers.iter().flatten().chain(&it.containers));
    all.map(|it| it.name.clone()).collect()
}

fn trouble_of(parts: &Parts<'_>, node: Option<&Node>) -> Option<Diagnosis> {
    let pod = parts.pod;
    let of_node = || {
        let (name, node) = (pod.and_then(node_name)?, node?);
        let since = condition::not_ready(node)?.last_transition_time.as_ref();
        let since = since.map_or(String::new(), |since| format!(" (since {})", clock(since)));
        let going = if pod.is_some_and(condition::is_terminating) {
            " and its pod cannot terminate"
        } else {
            ""
        };
        let advice = Advice::new(
            Cause::NodeNotReady,
            format!("its node {name} is not ready{since}{going}"),
        )
        .about(format!("node/{name}"))
        .offer(&[
            Remedy::RestoreNode,
            Remedy::DeleteNode,
            Remedy::SetAfterNodeLost,
        ]);
        Some((TroubleKind::Node, advice))
    };
    let of_claims = || parts.claims().find_map(resize_trouble);
    let of_binding = || {
        // Most classes make no volume until the pod has a node. Then the claim only waits for that.
        let pod = pod.filter(|it| node_name(it).is_none() && !trouble::fits_on_no_node(it))?;
        let advice = parts.claims().find_map(storage::pending)?;
        Some(match trouble::of(pod) {
            Some((kind, of_pod)) => (kind, advice.or(&of_pod)),
            None => (TroubleKind::Volume, advice),
        })
    };
    of_node()
        .or_else(of_binding)
        .or_else(|| pod.and_then(trouble::of))
        .or_else(of_claims)
}

/// Names the claim that a remedy needs, which a pod's status does not.
fn with_claim(parts: &Parts<'_>, advice: Advice) -> Advice {
    let Some(claim) = parts.data.map(|it| format!("pvc/{}", it.name_any())) else {
        return advice;
    };
    match advice.cause {
        Cause::VolumeOnOtherNode | Cause::DataLost => advice.about(claim),
        Cause::ForeignData => advice
            .about(claim)
            .offer_after("if nobody needs those files, ", &[Remedy::EmptyVolume]),
        _ => advice,
    }
}

/// A deleted object that stays only because of another tool's finalizer.
fn held(parts: &Parts<'_>) -> Option<Advice> {
    // A pod that runs, or a claim that has a pod, would still be there without it.
    match parts.pod {
        Some(pod) if condition::has_ended(pod) || node_name(pod).is_none() => finalizer("pod", pod),
        Some(_) => None,
        None => parts.claims().find_map(|it| finalizer("pvc", it)),
    }
}

fn finalizer(kind: &str, object: &impl ResourceExt) -> Option<Advice> {
    object.meta().deletion_timestamp.as_ref()?;
    let name = object.finalizers().iter().find(|it| *it != CLAIM_IN_USE)?;
    let target = format!("{kind}/{}", object.name_any());
    let finding = format!("{target} is deleted, but the finalizer {name} holds it");
    Some(
        Advice::new(Cause::ObjectHeld, finding)
            .about(target)
            .offer(&[Remedy::RemoveFinalizer]),
    )
}

/// Why a volume cannot be expanded.
fn resize_trouble(claim: &PersistentVolumeClaim) -> Option<Diagnosis> {
    let conditions = claim.status.as_ref()?.conditions.iter().flatten();
    let failed = ["ControllerResizeError", "NodeResizeError"];
    let condition = conditions
        .filter(|condition| condition.status == "True")
        .find(|condition| failed.contains(&condition.type_.as_str()))?;
    let why = condition
        .message
        .as_deref()
        .unwrap_or("the storage refuses it");
    let words = format!("its volume {} cannot be expanded: {why}", claim.name_any());
    Some((
        TroubleKind::Volume,
        Advice::new(Cause::ExpansionPending, words),
    ))
}

/// True if a server has reported damaged storage at several starts in a row. A running server is
/// not judged, because the outcome of this start is still unknown.
fn is_damaged(pod: &Pod) -> bool {
    let runs = |container: &ContainerStatus| {
        let state = container.state.as_ref();
        state.is_some_and(|state| state.running.is_some())
    };
    let container = trouble::container(pod).filter(|container| !runs(container));
    container.is_some_and(|container| {
        let end = trouble::last_end(container);
        let damaged = end.is_some_and(|end| end.exit_code == trouble::EXIT_DAMAGED);
        damaged && container.restart_count >= DAMAGED_STARTS
    })
}

/// Names the node of a member if it has been lost for longer than the manifest allows.
fn lost_node(spec: &ValidSpec, pod: &Pod, seen: &ObjectsView, now: Now) -> Option<String> {
    let limit = spec.after_node_lost?;
    if let Some(name) = node_name(pod) {
        let condition = by_name(&seen.nodes, name).and_then(condition::not_ready)?;
        let since = condition.last_transition_time.as_ref();
        return seen
            .lasts(since, limit, now)
            .then(|| format!("its node {name}"));
    }
    // The node no longer exists, and neither does the volume on it. A node that is only full, or
    // that will come back, still reaches its volume.
    let unreached = |name: &str| {
        by_name(&seen.volumes, name).is_some_and(|volume| !volume::is_reached(volume, &seen.nodes))
    };
    let mut volumes = volumes_without_node(spec, pod, seen, now).into_iter();
    volumes
        .any(unreached)
        .then(|| "the node that has its volume".into())
}

/// The volumes of a pod that no node has accepted for longer than the manifest allows.
pub(crate) fn volumes_without_node<'a>(
    valid_spec: &ValidSpec,
    pod: &Pod,
    seen: &'a ObjectsView,
    now: Now,
) -> Vec<&'a str> {
    let since = condition::unscheduled(pod).and_then(|it| it.last_transition_time.as_ref());
    let limit = valid_spec.after_node_lost;
    if !limit.is_some_and(|limit| seen.lasts(since, limit, now)) {
        return Vec::new();
    }
    let volumes = pod
        .spec
        .iter()
        .flat_map(|spec| spec.volumes.iter().flatten());
    let used = |claim: &PersistentVolumeClaim| {
        let mut claims = volumes
            .clone()
            .filter_map(|it| it.persistent_volume_claim.as_ref());
        claims.any(|used| Some(&used.claim_name) == claim.metadata.name.as_ref())
    };
    let claims = seen.claims.iter().filter(|claim| used(claim));
    claims
        .filter_map(|claim| claim.spec.as_ref()?.volume_name.as_deref())
        .collect()
}

fn node_name(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

/// The node of a pod.
pub(crate) fn node_of<'a>(pod: &Pod, seen: &'a ObjectsView) -> Option<&'a Node> {
    by_name(&seen.nodes, node_name(pod)?)
}

pub(crate) fn elapsed(since: Now, now: Now) -> Duration {
    let seconds = now.as_second().saturating_sub(since.as_second());
    Duration::from_secs(u64::try_from(seconds).unwrap_or_default())
}

/// The time of day. Unlike a duration it stays the same from pass to pass, so the status does not
/// change.
fn clock(since: &Time) -> String {
    since.0.strftime("%H:%M:%S UTC").to_string()
}

/// How many starts must find damage before it is believed.
const DAMAGED_STARTS: i32 = 2;
/// The finalizer that Kubernetes itself removes once no pod uses a claim.
const CLAIM_IN_USE: &str = "kubernetes.io/pvc-protection";
