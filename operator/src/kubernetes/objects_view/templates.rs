//! Compares the members' pods and files with the current template. Pure.

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use super::{ObjectsView, by_name, condition};
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::objects::given::Given;
use crate::kubernetes::objects::names;
use crate::membership::Role;
use crate::observed::{Instance, Member, Observed, Resize};
use crate::plan::safety::healthy_voters;
use crate::status::{NEW_NODE_WITHIN, Now};
use crate::wanted::desired::{Desired, desired};
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::working::Working;

/// The manifest with the last template that worked, if a member still has that.
pub(crate) fn last_working(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    observed: &Observed,
) -> Option<ValidSpec> {
    let (current, members) = (desired(spec), observed.members.values());
    let is_in_use = |it: &ValidSpec| {
        let earlier = desired(it);
        members.clone().any(|member| {
            let [earlier, current] = [&earlier, &current].map(|it| &it.template(member.role).hash);
            earlier != current && member.file_hash.as_ref() == Some(earlier)
        })
    };
    Working::of(ensemble.status.as_ref(), spec).filter(is_in_use)
}

/// Notes if a pod must be replaced although the hash of its template says otherwise. `anew` is the
/// pod that would be created now.
pub(super) fn note_outdated_pod(
    spec: &ValidSpec,
    member: &mut Member,
    pod: &Pod,
    anew: impl Fn() -> Pod,
) {
    if member.instance == Instance::Failed && !is_made_like(pod, &anew()) {
        member.template_hash = None;
    }

    if Given::of(spec, member.role).needs_new_pod(pod) {
        // This comes from the manifest, so it does not wait for an update slot.
        (member.template_hash, member.manifest_hash) = (None, Some(String::new()));
        member.pod.resize = Resize::Impossible;
    }
}

/// Has pods made again that find no room for the default requests. Such a pod is an autoscaler's
/// order for a node, so it stays for a while, unless the quorum needs it.
pub(super) fn note_lack_of_room(observed: &mut Observed, seen: &ObjectsView, now: Now) {
    let is_down = observed.was_led()
        && observed
            .known()
            .is_some_and(|it| healthy_voters(observed) < it.quorum());
    for member in observed.members.values_mut() {
        let pod = member
            .pod
            .name
            .as_ref()
            .and_then(|it| by_name(&seen.pods, it));
        let Some(pod) = pod.filter(|it| condition::lacks_room_for_defaults(it)) else {
            continue;
        };
        if member.instance != Instance::Failed || member.retired || member.restored {
            continue;
        }
        let since = condition::unscheduled(pod).and_then(|it| it.last_transition_time.as_ref());
        if is_down && member.role == Role::Voter || seen.lasts(since, NEW_NODE_WITHIN, now) {
            // It has no node, so no quorum relies on it.
            member.instance = Instance::Stopped;
        } else if let (Some(trouble), Some(advice)) = (&member.trouble, member.advice.clone()) {
            let remark = "it does without the default requests after five minutes, or at once with resources: {}";
            member.set_trouble(trouble.kind, advice.note(remark));
        }
    }
}

/// Notes which pods serve, or have served, though the current template should replace them.
pub(super) fn note_outdated_service(
    observed: &mut Observed,
    desired: &Desired,
    seen: &ObjectsView,
    status: Option<&ZooKeeperEnsembleStatus>,
) {
    for (id, member) in &mut observed.members {
        let wanted = &desired.template(member.role).hash;
        if member.template_hash.as_ref() == Some(wanted) {
            continue;
        }
        let recorded = status
            .and_then(|status| status.members.iter().find(|it| it.id == id.0))
            .filter(|it| it.pod_uid == member.pod.uid)
            .and_then(|it| it.pending_update.as_ref())
            .filter(|it| it.template_hash == *wanted);
        let now = member.serves().then_some(member.pod.restarts);
        // A pod that was made from the last working template is as good as one that has served.
        let pod = member
            .pod
            .name
            .as_ref()
            .and_then(|it| by_name(&seen.pods, it));
        let is_spared = pod.and_then(|it| it.annotations().get(names::SPARED)) == Some(wanted);
        let now = now.or(is_spared.then_some(0));
        member.served_outdated_at = recorded.map(|it| it.restarts).or(now);
    }
}

/// True if a pod is the same as one created now would be. Some changes, such as a new pull secret,
/// do not justify restarting a running pod, but a failed one may need them.
fn is_made_like(pod: &Pod, now: &Pod) -> bool {
    let hash = |pod: &Pod| pod.annotations().get(names::POD_HASH).cloned();
    hash(pod).is_none_or(|made| Some(made) == hash(now))
}
