//! The canary period of a new template: one pod must stay ready with it for a while before the next
//! one gets it. A container that restarts stops the rollout, also later on.
//!
//! For example, 1, 2 and 3 vote, 2 leads, and the new template has too little memory. A follower,
//! say 1, gets it first, and is ready after five seconds. 3 does not get it yet. If the kernel
//! kills 1 within the period, 2 and 3 keep their pods, and remain a quorum. Without the period, 3
//! would be restarting at that moment, and 2 would be alone.
//!
//! A plain restart has no canary period, unless its pods come back with other containers, which a
//! webhook has added.

use super::safety::Unsafe;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::membership::{Role, ServerId};
use crate::observed::{Canary, Member, Observed};
use crate::wanted::desired::{Desired, desired};
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::working::Working;

/// The roles whose template differs from the last that worked, in more than the request for a
/// restart.
pub(crate) fn untried_roles(
    spec: &ValidSpec,
    status: &ZooKeeperEnsembleStatus,
    observed: &Observed,
) -> Vec<Role> {
    let has_pods = observed.members.values().any(|it| it.pod.name.is_some());
    let has_begun = observed.was_led() || status.working_template.is_some();
    if !has_pods || !has_begun || spec.min_ready_seconds == 0 {
        return Vec::new();
    }
    let working = Working::of(Some(status), spec).map(|it| ValidSpec {
        restarted_at: spec.restarted_at.clone(),
        ..it
    });
    if working.as_ref() == Some(spec) {
        return Vec::new();
    }
    let (working, current) = (working.as_ref().map(desired), desired(spec));
    let differs = |role: &Role| {
        working
            .as_ref()
            .is_none_or(|it| it.template(*role).hash != current.template(*role).hash)
    };
    [Role::Voter, Role::Observer]
        .into_iter()
        .filter(differs)
        .collect()
}

/// Checks that the pods which have the new template speak for giving it to this member.
pub(super) fn check(desired: &Desired, observed: &Observed, id: ServerId) -> Result<(), Unsafe> {
    let next = observed.members.get(&id);
    next.map_or(Ok(()), |it| verdict(desired, observed, it))
}

/// True if another member has tried the template without success so far, or is about to try it.
pub(super) fn is_under_way(desired: &Desired, observed: &Observed, next: &Member) -> bool {
    verdict(desired, observed, next).is_err()
        || lacks_proof(desired, observed, next) && observed.members.values().any(Member::ends_soon)
}

fn verdict(desired: &Desired, observed: &Observed, next: &Member) -> Result<(), Unsafe> {
    let mut open = None;
    for (other, member) in on_canary(desired, observed, next) {
        match &member.pod.canary {
            Canary::Failed(container) => {
                return Err(Unsafe::CanaryFailed(other, container.clone()));
            }
            // The rules for restarts cover a pod that is not ready.
            Canary::Open if member.pod.ready == Some(true) => open = Some(other),
            Canary::Open | Canary::Passed => {}
        }
    }
    let open = open.filter(|_| !has_passed(desired, observed, next));
    open.map_or(Ok(()), |other| Err(Unsafe::OnCanary(other)))
}

/// True if a member's next pod would have a new template with which no pod has passed yet.
pub fn is_untried(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    let next = observed.members.get(&id);
    next.is_some_and(|it| lacks_proof(desired, observed, it))
}

fn lacks_proof(desired: &Desired, observed: &Observed, next: &Member) -> bool {
    observed.untried_roles.contains(&next.role) && !has_passed(desired, observed, next)
}

/// An observer speaks for the voters only if they have the same template.
fn has_passed(desired: &Desired, observed: &Observed, next: &Member) -> bool {
    on_canary(desired, observed, next)
        .any(|(_, it)| it.pod.canary == Canary::Passed && has_template_of(desired, it, next))
}

fn on_canary<'a>(
    desired: &Desired,
    observed: &'a Observed,
    next: &Member,
) -> impl Iterator<Item = (ServerId, &'a Member)> {
    let is_injected = move |it: &Member| {
        next.pod.name.is_some()
            && it.pod.containers != next.pod.containers
            && has_template_of(desired, it, next)
    };
    observed
        .members
        .iter()
        .map(|(id, it)| (*id, it))
        .filter(|(id, it)| observed.keeps_data(*id) && !it.is_excused && !is_outdated(desired, it))
        .filter(move |(_, it)| observed.untried_roles.contains(&it.role) || is_injected(it))
}

fn has_template_of(desired: &Desired, member: &Member, next: &Member) -> bool {
    member.template_hash.as_ref() == Some(&desired.template(next.role).hash)
}

pub(super) fn is_outdated(desired: &Desired, member: &Member) -> bool {
    member.template_hash.as_ref() != Some(&desired.template(member.role).hash)
}
