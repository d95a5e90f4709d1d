//! Takes members out of the Services that cannot leave by themselves.
//!
//! Such a member has fallen silent, as when its node loses power. Kubernetes needs most of a minute
//! to notice that. Or it is a site's, and stays ready with old data in case no other has any newer.

use zoo::site::MemberState;

use super::{next, safety};
use crate::membership::ServerId;
use crate::observed::{Instance, Member, Observed};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// The members that must get no new clients. A silent one may serve all the same, so it is among
/// them only while the others are known to be a quorum. So is a site's member with old data, while
/// another one is in sync.
pub fn out_of_services(spec: &ValidSpec, desired: &Desired, observed: &Observed) -> Vec<ServerId> {
    let is_spare = !spec.paused
        && safety::confirmed(observed).is_ok()
        && observed.members.keys().any(|id| observed.healthy(*id));
    let state = |it: &Member| Some(it.answer.as_ref()?.home?.progress.state);
    let is_in_sync = |it: &Member| is_in_services(it) && state(it) == Some(MemberState::InSync);
    let has_better = observed.members.values().any(is_in_sync);
    let ends = |id| {
        next(spec, desired, observed)
            .next
            .is_some_and(|it| it.ends().contains(id))
    };
    let out = observed.members.iter().filter(|(id, it)| {
        is_spare && is_in_services(it) && it.answer.is_none()
            || has_better && is_in_services(it) && state(it).is_some_and(MemberState::is_stale)
            || it.pod.is_withdrawn && (it.instance == Instance::Stopping || ends(*id))
    });
    out.map(|(id, _)| *id).collect()
}

fn is_in_services(member: &Member) -> bool {
    member.pod.ready == Some(true) && member.instance == Instance::Running
}
