//! Replaces members that cannot come back with their data, provided that the others form a quorum
//! without them.
//!
//! A lost member may still run where nobody sees it, so its replacement gets another id. Once the
//! lost member has left the membership its pod is deleted, and then its data by policy, as soon as
//! it is certain that it no longer runs.

use super::{Reason, Step, Verdict, backup};
use crate::crd::spec::Retention;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{Instance, Member, Observed, Outgoing, Unrecoverable};
use crate::plan::safety::{Unsafe, confirmed, may_leave, retention, unsettled};
use crate::plan::standing::{Rollout, RolloutState};
use crate::wanted::valid_spec::ValidSpec;

pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(committed) = observed.in_force() else {
        return Verdict::Pass;
    };
    match stop_retired(observed, committed) {
        Verdict::Pass => {}
        verdict => return verdict,
    }
    let needed = |id| backup::needs(spec, observed, &[id]).filter(|_| observed.votes(id));
    let replaceable = unrecoverable(observed)
        .chain(outgoing_and_down(observed).filter(|(id, _)| needed(*id).is_none()))
        .filter(|(id, _)| !waits_for_rollout(rollout, observed, *id))
        .find(|(id, why)| blocker(spec, observed, *id, why).is_none());
    match replaceable {
        Some((id, why)) => Verdict::Do(Step::Replace {
            id,
            why: why.clone(),
        }),
        None => outgoing_and_down(observed)
            .find_map(|(id, _)| needed(id))
            .map_or(Verdict::Pass, Verdict::Wait),
    }
}

/// Deletes members that wait for the wrong volume. They have no data, and are made again like any
/// member that is missing.
pub(super) fn cancel_wrong_volumes(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let known = observed.known().filter(|_| observed.was_led());
    let wrong = observed.members.iter().find(|(id, member)| {
        let has_voted = known.is_some_and(|it| it.role(**id) == Some(Role::Voter));
        member.waits_for_wrong_volume && member.instance != Instance::Stopping && !has_voted
    });
    let data = Retention::Delete;
    wrong.map_or(Verdict::Pass, |(id, _)| {
        Verdict::Do(Step::retire(*id, data))
    })
}

/// True if one of three voters still serves while the rollout is stopped. Its replacement would
/// fail too, and leave two voters until the manifest is corrected. The pod's readiness tells that
/// it serves, since an answer may be lost.
fn waits_for_rollout(rollout: &Rollout<'_>, observed: &Observed, id: ServerId) -> bool {
    let is_one_of_three =
        |it: &Membership| it.role(id) == Some(Role::Voter) && it.voters().count() == 3;
    let serves = |it: &Member| it.pod.ready == Some(true) && !it.is_ready_but_blocked();
    observed.committed.as_ref().is_some_and(is_one_of_three)
        && observed.members.get(&id).is_some_and(serves)
        && rollout.state == RolloutState::Halted
}

/// Reports members that must be replaced but cannot be, when there is nothing else to do or to wait
/// for.
pub(super) fn rest(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let mut unrecoverable = unrecoverable(observed);
    let hindered = unrecoverable.find_map(|(id, _)| hindered(spec, observed, id));
    hindered.map_or(Verdict::Pass, Verdict::Wait)
}

/// Why a member that cannot come back is not replaced. `None` if it is replaced, or need not be.
pub(super) fn hindered(spec: &ValidSpec, observed: &Observed, id: ServerId) -> Option<Reason> {
    let why = observed.members.get(&id)?.unrecoverable.clone()?;
    let blocker = blocker(spec, observed, id, &why)?;
    Some(Reason::Unrecoverable { id, why, blocker })
}

/// Why an unrecoverable member is not replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The manifest forbids it.
    Off,
    /// It is the only voter.
    OnlyCopy,
    /// Another voter is being replaced and still belongs to the membership.
    OneAtATime,
    /// It still serves, and more voters are being added, which will copy its data.
    GrowsFirst,
    /// The others might not form a quorum.
    Unsafe(Unsafe),
}

fn unrecoverable(observed: &Observed) -> impl Iterator<Item = (ServerId, &Unrecoverable)> {
    let members = observed
        .members
        .iter()
        .filter(|(_, member)| !member.retired);
    members.filter_map(|(id, member)| Some((*id, member.unrecoverable.as_ref()?)))
}

/// No voter is added while another is down, so such a member leaves before its successor comes.
/// The same goes for a future voter or an observer that is down, since a move waits for those, too.
fn outgoing_and_down(observed: &Observed) -> impl Iterator<Item = (ServerId, &Unrecoverable)> {
    // An observer that cannot write still answers reads, so its successor comes first.
    let is_of_use = |it: &Member| it.role == Role::Observer && it.serves();
    let members = observed
        .members
        .iter()
        .filter(move |(_, it)| !it.retired && !is_of_use(it))
        // One that has lost its vote and is ending leaves in the usual way.
        .filter(|(id, it)| observed.votes(**id) || it.instance != Instance::Stopping);
    members.filter_map(|(id, it)| {
        let (why, is_idle) = match it.outgoing? {
            Outgoing::Requested => (&Unrecoverable::Requested, it.is_idle()),
            // Nobody has singled it out, so a pod that is only being created gets its time.
            Outgoing::Storage => (
                &Unrecoverable::Moving,
                it.is_idle()
                    && (it.answer.is_some() || it.trouble.is_some() || it.pod.restarts > 0),
            ),
        };
        (is_idle || it.instance == Instance::Failed || it.is_blocked()).then_some((*id, why))
    })
}

fn blocker(
    spec: &ValidSpec,
    observed: &Observed,
    id: ServerId,
    why: &Unrecoverable,
) -> Option<Blocker> {
    let off = match why {
        // The operator only detects a lost node if the manifest asks for such repairs.
        Unrecoverable::NodeLost(_) | Unrecoverable::Requested | Unrecoverable::Moving => false,
        _ => !spec.replace_damaged,
    };
    if off {
        return Some(Blocker::Off);
    }
    let Some(committed) = observed.in_force() else {
        return Some(Blocker::Unsafe(Unsafe::NoLeader));
    };
    // It could not leave before the proposal is committed, and that may need it to be started
    // again.
    if observed.is_reconfiguring() {
        return Some(Blocker::Unsafe(Unsafe::Reconfiguring));
    }
    if committed.role(id) != Some(Role::Voter) || observed.standby().is_some() {
        // The report may come from a deposed leader, and this member may have become a voter since.
        return confirmed(observed).err().map(Blocker::Unsafe);
    }
    if committed.voters().count() == 1 {
        return Some(Blocker::OnlyCopy);
    }
    // One voter at a time: the last one that was written off must leave first. But if that one
    // still serves, it may be needed until a voter that is down has left.
    let given_up = |id: &ServerId| observed.is_given_up(*id);
    let goes_first = |other: ServerId| !observed.healthy(other) || observed.healthy(id);
    if committed.voters().filter(given_up).any(goes_first) {
        return Some(Blocker::OneAtATime);
    }
    if observed.healthy(id) && committed.voters().count() < spec.voters.replicas {
        return Some(Blocker::GrowsFirst);
    }
    may_leave(observed, &[id]).err().map(Blocker::Unsafe)
}

/// Stops replaced members that still run, once they have left the membership. On a lost node this
/// may take effect much later; nothing waits for it.
fn stop_retired(observed: &Observed, committed: &Membership) -> Verdict {
    let runs = |member: &Member| matches!(member.instance, Instance::Running | Instance::Failed);
    let gone = observed.members.iter();
    let gone = gone.filter(|(id, member)| member.retired && committed.role(**id).is_none());
    let ids: Vec<ServerId> = gone
        .filter(|(_, member)| runs(member))
        .map(|(id, _)| *id)
        .collect();
    if ids.is_empty() {
        return Verdict::Pass;
    }
    unsettled(observed, committed).unwrap_or(Verdict::Do(Step::Stop { ids }))
}

/// Reports pods and claims of former members that are deleted, but still there.
pub(super) fn await_deletion(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let held = observed
        .members
        .iter()
        .filter(|(_, it)| it.is_being_deleted || it.retired && it.held.is_some());
    super::for_all(held, |ids| Verdict::Wait(Reason::Deleting(ids)))
}

/// Deletes the data of replaced members if the policy says so: after their replacements are
/// complete, and once it is certain that they no longer run.
pub(super) fn discard(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(committed) = observed.in_force() else {
        return Verdict::Pass;
    };
    let policy = |member: &Member| retention(spec, observed, member);
    let mut members = observed.members.iter();
    let over = members.find(|(id, member)| {
        let over = matches!(member.instance, Instance::New | Instance::Stopped);
        let gone = member.replaced && over && committed.role(**id).is_none();
        gone && !member.is_being_deleted && policy(member) == Retention::Delete
    });
    let Some((id, member)) = over else {
        return Verdict::Pass;
    };
    if let Some(reason) =
        backup::needs(spec, observed, &[*id]).filter(|_| member.role == Role::Voter)
    {
        return Verdict::Wait(reason);
    }
    unsettled(observed, committed).unwrap_or(Verdict::Do(Step::Retire {
        ids: vec![*id],
        data: policy(member),
    }))
}
