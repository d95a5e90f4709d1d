//! Takes members out of the Services that cannot leave by themselves.
//!
//! One kind has fallen silent, as when its node loses power. Kubernetes needs most of a minute to
//! notice that. Or it is a site's, and stays ready with old data in case no other has any newer.
//!
//! The other is a server that would stop at once, as releases before 0.3.0 do:
//!
//! ```text
//! wait for DNS ──► Withdraw ──► wait for the Services ──► Restart or Stop
//! ```
//!
//! Its clients may know only the pods' host names. If one of them led to a pod that is gone, they
//! would wait there for a whole session timeout. So they are not made to move while a cache may
//! have such an address.

use zoo::site::MemberState;

use super::{Plan, Reason, Step, next, safety};
use crate::membership::ServerId;
use crate::observed::{Instance, Member, Observed, Withdrawal};
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;

/// The members that must get no new clients. A silent one may serve all the same, so it is among
/// them only while the others are known to be a quorum. So is a site's member with old data, while
/// another one is in sync.
pub fn out_of_services(cluster: &Cluster, desired: &Desired, observed: &Observed) -> Vec<ServerId> {
    let is_spare = !cluster.paused
        && safety::confirmed(observed).is_ok()
        && observed.members.keys().any(|id| observed.healthy(*id));
    let state = |it: &Member| it.answer.as_ref()?.home?.progress.state;
    let is_in_sync = |it: &Member| is_in_services(it) && state(it) == Some(MemberState::InSync);
    let has_better = observed.members.values().any(is_in_sync);
    let ends = |id| {
        next(cluster, desired, observed)
            .next
            .is_some_and(|it| it.ends().contains(id))
    };
    let out = observed.members.iter().filter(|(id, it)| {
        let is_withdrawn = it.pod.withdrawal != Withdrawal::None;
        is_spare && is_in_services(it) && it.answer.is_none()
            || has_better && is_in_services(it) && state(it).is_some_and(MemberState::is_stale)
            || is_withdrawn && (it.instance == Instance::Stopping || ends(*id))
    });
    out.map(|(id, _)| *id).collect()
}

/// The preparation that must come before a plan's step, if there is one.
pub(super) fn prepare(observed: &Observed, plan: &Plan) -> Option<Plan> {
    let ends = plan.next.as_ref()?.ends();
    let ready = |id: &ServerId| observed.members.get(id).filter(|it| is_in_services(it));
    let stops_at_once = |it: &Member| it.answer.as_ref().is_some_and(|it| it.stops_at_once);
    let leaving = |stage: Withdrawal| -> Vec<ServerId> {
        let is_at = |it: &Member| stops_at_once(it) && it.pod.withdrawal == stage;
        let ids = ends.iter().filter(|id| ready(id).is_some_and(is_at));
        ids.copied().collect()
    };
    let others = observed.members.keys().filter(|id| !ends.contains(id));
    let others: Vec<(ServerId, &Member)> =
        others.filter_map(|id| Some((*id, ready(id)?))).collect();
    let moved = others.iter().filter(|(_, it)| it.pod.has_new_address);
    let moved: Vec<ServerId> = moved.map(|(id, _)| *id).collect();
    let (ids, begun) = (leaving(Withdrawal::None), leaving(Withdrawal::Begun));
    let (next, waiting) = match (ids.is_empty(), begun.is_empty()) {
        // Its clients have nowhere to go.
        _ if others.is_empty() => return None,
        (false, _) if !moved.is_empty() => (None, Some(Reason::NewAddresses(moved))),
        (false, _) => (Some(Step::Withdraw { ids }), None),
        (true, false) => (None, Some(Reason::Withdrawing(begun))),
        (true, true) => return None,
    };
    Some(Plan {
        next,
        waiting,
        ..Plan::default()
    })
}

fn is_in_services(member: &Member) -> bool {
    member.pod.ready == Some(true) && member.instance == Instance::Running
}
