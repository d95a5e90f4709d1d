//! Replaces members that work, because their volumes are not those of the manifest, or because a
//! user has asked for it.
//!
//! It has no steps and no record. It lets [`super::membership`] aim at one member more, and then at
//! the manifest's number again, where an outgoing member is the first to leave:
//!
//! ```text
//! old old old ──► old old old new ──► old old new ──► old old new new ──► …
//! ```
//!
//! A single voter goes by way of three, since either of two would end the ensemble. The observers
//! follow the voters.

use super::{Reason, Step, Verdict, canary, membership};
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{Instance, Observed};
use crate::plan::standing::{Rollout, RolloutState};
use crate::wanted::valid_spec::ValidSpec;

/// Changes the membership, with a successor for one outgoing member.
pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let mut roles = [Role::Voter, Role::Observer].into_iter();
    let first = roles.find_map(|role| Some((role, outgoing(observed, role).next()?)));
    let due = first.filter(|(role, _)| {
        observed
            .in_force()
            .is_some_and(|it| needs_successor(spec, observed, it, *role))
    });
    let Some((role, id)) = due else {
        return membership::rule(spec, rollout, observed);
    };
    let mut larger = spec.clone();
    match (role, spec.voters.replicas) {
        (Role::Voter, 1) if observed.standby().is_none() => larger.voters.replicas = 3,
        (Role::Voter, _) => larger.voters.replicas += 1,
        (Role::Observer, _) => larger.observers.replicas += 1,
    }
    let verdict = membership::rule(&larger, rollout, observed);
    let Verdict::Do(step @ Step::Create { .. }) = &verdict else {
        return verdict;
    };
    // Until a pod has ended, it counts for the spread, and would push the successor into another
    // zone.
    let mut members = observed.members.iter();
    if let Some((id, _)) = members.find(|(_, it)| it.ends_soon() && it.pod.is_just_deleted) {
        return Verdict::Wait(Reason::Stopping(vec![*id]));
    }
    // The same edit may have changed the template, which each successor spreads.
    match canary::check(rollout.desired, observed, id) {
        Ok(()) if rollout.state == RolloutState::Halted => super::rest(spec, rollout, observed),
        Ok(()) => verdict,
        Err(why) => Verdict::Wait(Reason::Unsafe {
            step: step.to_string(),
            why,
        }),
    }
}

fn needs_successor(
    spec: &ValidSpec,
    observed: &Observed,
    committed: &Membership,
    role: Role,
) -> bool {
    // With room for one more, the one that has just left would join again.
    if outgoing(observed, role).any(|id| committed.role(id) != Some(role)) {
        return false;
    }
    let (count, wanted) = (committed.with_role(role).count(), spec.role(role).replicas);
    let is_awaited = |id| !observed.is_outgoing(id) && !observed.ready(id);
    match role {
        // A voter has caught up before it counts.
        Role::Voter if observed.standby().is_none() => count == wanted,
        Role::Voter | Role::Observer => {
            count == wanted || count == wanted + 1 && observed.with_role(role).any(is_awaited)
        }
    }
}

/// Without those whose pods hang on a lost node, since nothing waits for them.
fn outgoing(observed: &Observed, role: Role) -> impl Iterator<Item = ServerId> {
    observed.with_role(role).filter(|id| {
        let member = &observed.members[id];
        member.outgoing.is_some() && (member.instance != Instance::Stopping || member.ends_soon())
    })
}
