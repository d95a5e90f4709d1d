//! The restart that lets the operator change the membership again after the superuser's password
//! has changed.

use super::rollout::{rank, waits_for_third_voter};
use super::standing::running;
use super::{Step, Verdict, membership, safety};
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{Member, Observed};
use crate::plan::standing::Rollout;
use crate::wanted::valid_spec::ValidSpec;

/// Restarts one member if none knows the current superuser password, as after the Secret was lost
/// and created again. The membership can only be changed through a member that knows it, and one is
/// enough. This does not wait for members that are down: the membership may have to change because
/// they never come back. If no member can be spared the other rules go on, since somebody may still
/// restore the old password.
pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let member = |id: &ServerId| observed.members.get(id);
    let is_old = |id: &ServerId| member(id).is_some_and(|member| member.old_password);
    let may_help = |id: ServerId| observed.healthy(id) || !observed.password_overdue;
    if running(observed).any(|id| !is_old(&id) && may_help(id)) {
        return Verdict::Pass;
    }
    // A member that is ending comes back with the password.
    let returns = |it: &Member| it.ends_soon() && it.keeps_data();
    if !observed.password_overdue && observed.members.values().any(returns) {
        return Verdict::Pass;
    }
    let order = |id: &ServerId| (is_in_every_quorum(observed, *id), rank(observed, *id));
    let first = running(observed).filter(is_old).min_by_key(order);
    // The change needs a healthy member, and one that is not healthy now may never be.
    let healthy = running(observed).filter(|id| observed.healthy(*id));
    let healthy = healthy.min_by_key(order);
    let spare = |id: &ServerId| {
        safety::may_restart(observed, *id, 1).is_ok() || safety::may_be_repaired(observed, *id)
    };
    // A restart that stops the service must be needed now. The password may be accepted again, the
    // rejected change may be done, or it may wait for members that can be restarted instead.
    let is_due = |id: &ServerId| match waits_for_third_voter(spec, observed, *id) {
        true => observed.password_overdue,
        false => !is_in_every_quorum(observed, *id) || needs_password(spec, rollout, observed),
    };
    match healthy.into_iter().chain(first).filter(is_due).find(spare) {
        Some(id) => Verdict::Do(Step::Restart { id }),
        None => Verdict::Pass,
    }
}

/// True if a member is the only voter, or one of two.
fn is_in_every_quorum(observed: &Observed, id: ServerId) -> bool {
    let needs = |it: &Membership| it.role(id) == Some(Role::Voter) && it.voters().count() <= 2;
    observed.committed.as_ref().is_some_and(needs)
}

/// True if the next step towards the wanted membership is one that only the superuser may take.
fn needs_password(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> bool {
    match membership::rule(spec, rollout, observed) {
        // Being rid of observers that serve nobody is not worth an outage.
        Verdict::Do(Step::Remove { ids, .. }) => !ids.iter().all(|id| observed.is_excused(*id)),
        Verdict::Do(Step::Join { .. } | Step::Promote { .. } | Step::Rename { .. }) => true,
        _ => false,
    }
}
