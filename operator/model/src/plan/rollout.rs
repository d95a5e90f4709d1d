//! Restarts: observers first, in [`waves`], then followers, and the leader last. Voters go one at a
//! time, and only if the quorum can spare them. If a member does not come back, the rollout stops.
//! A member that is known to serve nobody may be restarted at any time, except with a template that
//! would keep the voters from electing a leader.
//!
//! For example, 1, 2 and 3 vote, 2 leads, and 4 observes. All four need a new image:
//!
//! 1. 4 restarts, and the rollout waits until it has caught up.
//! 2. 1 and 3 restart, one after the other. Each time, the two other voters are a healthy quorum.
//! 3. 2 hands the leadership over, and restarts.
//!
//! If 1 does not come back, 3 keeps its pod: 2 alone would be no quorum.
//!
//! A pod that lacks only new CPU or memory is resized in its turn, under the same rules: that may
//! kill its server, too. If no limit is lowered, [`super::growth`] comes first.

use super::standing::{Rollout, RolloutState, Standing, Symptom, Update, running};
use super::{Mode, Reason, Step, Verdict, canary, tls, waves};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{Canary, LAG_MAX, Member, Observed, Resize, UpdateSlot};
use crate::plan::safety::{self, Unsafe};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// Restarts a member that serves nobody before anything else is done, if it needs the new template
/// or a `zoo.cfg` that leads it to the others. Other members may be waiting for it.
pub(super) fn restart_to_repair(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
) -> Verdict {
    if would_prolong_outage(rollout, observed) {
        return Verdict::Pass;
    }
    let member = |id: &ServerId| observed.members.get(id);
    let idle = |id: &ServerId| {
        member(id).is_some_and(|it| it.is_idle() && !keeps_its_pod(rollout, observed, it))
    };
    // A member that is cut off may still serve. Without a quorum, a stale file is no reason to
    // restart it.
    let has_quorum = safety::confirmed(observed).is_ok();
    let needs_file = |it: &Member| it.stale_file && (has_quorum || !it.is_cut_off());
    let stale = running(observed).filter(|id| member(id).is_some_and(needs_file));
    // Beside a quorum, an outgoing member that stays down is replaced.
    let stays = |id: &ServerId| !has_quorum || !is_replaced_soon(spec, observed, *id);
    let mut curable = rollout.outdated().filter(stays).chain(stale).filter(idle);
    let id = curable.find(|id| safety::may_be_repaired(observed, *id));
    id.map_or(Verdict::Pass, |id| Verdict::Do(Step::Restart { id }))
}

/// True if there is no leader, and a voter cannot run because of the current template. The others
/// may recover in the pods that they have, but not in new ones. A voter that answers with that
/// template shows that the cause lies elsewhere.
pub(super) fn would_prolong_outage(rollout: &Rollout<'_>, observed: &Observed) -> bool {
    let voters = || {
        observed
            .with_role(Role::Voter)
            .filter_map(|id| rollout.standing(id))
    };
    let cannot_run = |voter: Standing| voter.symptom() == Some(Symptom::CannotRun);
    let answers = |voter: Standing| {
        voter == Standing::Well
            || matches!(
                voter.symptom(),
                Some(Symptom::FailsProbe | Symptom::OutOfSync)
            )
    };
    observed.leader().is_none() && !voters().any(answers) && voters().any(cannot_run)
}

/// True if no quorum is healthy or the rollout has stopped or waits for a canary period, and a
/// member's pod has served since the current template was asked for. That template was not meant to
/// fix this member, and may be wrong. The pod is known to work, unless its server is silent and
/// either keeps crashing or needs another `zoo.cfg`.
pub(super) fn keeps_its_pod(rollout: &Rollout<'_>, observed: &Observed, member: &Member) -> bool {
    let is_stable = |before: i32| member.pod.restarts.saturating_sub(before) <= CRASHES_MAX;
    let works = |before: i32| member.answer.is_some() || (is_stable(before) && !member.stale_file);
    let is_in_doubt = || match rollout.state_for(member) {
        RolloutState::Canary | RolloutState::Halted => true,
        RolloutState::Proceeding | RolloutState::Done => safety::confirmed(observed).is_err(),
    };
    member.served_outdated_at.is_some_and(works) && is_in_doubt()
}

/// The restart of a member that cannot keep up with its old template, if the quorum can spare it. A
/// change of the membership comes before the rollout, and would wait for such a member for ever. So
/// would the restart of a healthy member that is not ready. A future voter that is never ready
/// counts, too, because its promotion waits.
pub(super) fn restart_lagging(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
) -> Option<Step> {
    safety::confirmed(observed).ok()?;
    let committed = observed.in_force()?;
    let lags = |id: ServerId| observed.lag(id).is_some_and(|lag| lag > LAG_MAX);
    let delays_promotion = |id: ServerId| {
        let member = observed.members.get(&id);
        committed.role(id) != Some(Role::Voter)
            && member.is_some_and(|member| member.role == Role::Voter && member.serves_unready())
    };
    due(rollout, observed)
        .filter(|id| observed.members.get(id).is_some_and(Member::serves))
        .filter(|id| lags(*id) || delays_promotion(*id))
        .find(|id| may_update(spec, rollout, observed, *id).is_ok())
        .map(|id| Step::Restart { id })
}

pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    if let wait @ Verdict::Wait(_) = resizing(spec, rollout, observed) {
        return wait;
    }
    let due = due(rollout, observed).filter(|id| !waits_for_answer(rollout, *id));
    let due = due.filter(|id| !is_replaced_soon(spec, observed, *id));
    let mut due = Vec::from_iter(due);
    due.sort_by_cached_key(|id| rank(observed, *id));
    let Some(&id) = due.first() else {
        return Verdict::Pass;
    };
    if waits_for_third_voter(spec, observed, id) {
        return Verdict::Pass;
    }
    let step = update(observed, id);
    let allowed = may_update(spec, rollout, observed, id)
        .and_then(|()| with_others(spec, rollout, observed, id, due.into_iter()));
    match allowed {
        Ok(step) => Verdict::Do(step),
        Err(why) => {
            let step = step.to_string();
            let wait = Verdict::Wait(Reason::Unsafe { step, why });
            restart_lagging(spec, rollout, observed).map_or(wait, Verdict::Do)
        }
    }
}

/// The update of a member. If that restarts an observer which takes clients, the step takes as many
/// of the `due` ones as the share and the zones allow.
pub(super) fn with_others(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
    first: ServerId,
    due: impl Iterator<Item = ServerId>,
) -> Result<Step, Unsafe> {
    let fits = |&id: &ServerId| {
        observed.members[&id].role == Role::Observer
            && !observed.votes(id)
            && observed.ready(id)
            && update(observed, id) == Step::Restart { id }
            && !tls::lacks_certificate(rollout.desired, observed, id)
    };
    if !fits(&first) {
        return Ok(update(observed, first));
    }
    let at_once = waves::at_once(spec, rollout, observed, first);
    waves::next(observed, due.filter(fits), at_once)
}

/// True if a member's successor will get the template, which may not even fit the node of the old
/// volume. In other modes no successor comes.
fn is_replaced_soon(spec: &ValidSpec, observed: &Observed, id: ServerId) -> bool {
    observed.is_outgoing(id) && matches!(Mode::of(spec, observed), Mode::Normal | Mode::Standby)
}

/// Waits until the kubelets have applied the last resize, or it has failed.
pub(super) fn resizing(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let members = observed.members.iter();
    let pending = members.filter(|(_, it)| it.pod.resize == Resize::Pending);
    super::for_all(pending, |ids| Verdict::Wait(Reason::Resizing(ids)))
}

/// The step that gives a running member the current template.
pub(super) fn update(observed: &Observed, id: ServerId) -> Step {
    let fits = |it: &Member| it.pod.resize == Resize::Possible && !it.stale_file;
    match observed.ready(id) && observed.members.get(&id).is_some_and(fits) {
        true => Step::Resize { id },
        false => Step::Restart { id },
    }
}

/// True if the current template is known to work: a majority of the voters is ready with it, and an
/// observer if there is one. Until the last member has been stopped for it, the rollout may still
/// stop and need the one before.
pub fn is_proven(desired: &Desired, observed: &Observed) -> bool {
    let Some(membership) = observed.in_force() else {
        return false;
    };
    let rollout = Rollout::of(desired, observed);
    let proves = |id: &ServerId| {
        rollout.standing(*id) == Some(Standing::Well)
            && observed.members[id].pod.resize != Resize::Pending
    };
    let awaits_successor = |id: &ServerId| {
        observed.is_outgoing(*id) && rollout.standing(*id).is_some_and(Standing::is_outdated)
    };
    let majority = membership.quorum().min(membership.voters().count());
    let mut observers = membership.with_role(Role::Observer).peekable();
    rollout.state == RolloutState::Done
        && membership.voters().filter(proves).count() >= majority
        && !observed.members.keys().any(awaits_successor)
        && (observers.peek().is_none() || observers.any(|id| proves(&id)))
}

/// The record from which [`Observed::is_excused`] follows. It stands still during an update, and
/// while there is no leader to serve from.
pub(crate) fn observers_before_update(
    desired: &Desired,
    observed: &Observed,
    previous: &ZooKeeperEnsembleStatus,
) -> Option<u32> {
    let recorded = previous.observers_before_update;
    match observed.in_force().is_some()
        && Rollout::of(desired, observed).state == RolloutState::Done
    {
        true => Some(observed.working_observers(recorded.unwrap_or(u32::MAX))),
        false => recorded,
    }
}

/// Checks that a member may get the current template. A sick member need not wait for others to be
/// ready, except for those that have this template already: it may be why they are not ready, and
/// the sickness may be over in a moment.
fn may_update(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
    id: ServerId,
) -> Result<(), Unsafe> {
    let at_once = waves::at_once(spec, rollout, observed, id);
    safety::may_restart(observed, id, at_once)?;
    canary::check(rollout.desired, observed, id)?;
    let fails = Standing::Failing(Symptom::FailsProbe);
    let failing = rollout.running().filter(|(_, standing)| *standing == fails);
    let failing = Vec::from_iter(failing.map(|(other, _)| other));
    if observed.ready(id) || failing.is_empty() {
        Ok(())
    } else {
        Err(Unsafe::NotServing(failing))
    }
}

/// True if several voters are to become one, but none has proved the template that the last would
/// get. If it is wrong, only an ensemble of three goes on serving. No failure has to be remembered:
/// the member that showed it may be gone.
pub(super) fn keeps_three_voters(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
) -> bool {
    let voters = || observed.committed.iter().flat_map(Membership::voters);
    spec.voters.replicas == 1
        && voters().count() > 1
        && due(rollout, observed).any(|id| voters().any(|voter| voter == id))
        && !voters().any(|id| proves_template(rollout, observed, id))
}

/// True if a voter is ready with the current template, and nothing speaks against its being the
/// only one.
pub(super) fn proves_template(rollout: &Rollout<'_>, observed: &Observed, id: ServerId) -> bool {
    let role = observed.committed.as_ref().and_then(|it| it.role(id));
    role == Some(Role::Voter)
        && rollout.standing(id) == Some(Standing::Well)
        && observed.members[&id].is_lasting_voter()
        && canary::check(rollout.desired, observed, id).is_ok()
}

/// Reports what is left at the end: members whose update to the operator's new release waits for
/// other ensembles.
pub(super) fn update_slot(_: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    match &observed.turn {
        UpdateSlot::Behind(others) if rollout.state != RolloutState::Done => {
            Verdict::Wait(Reason::Turn(others.clone()))
        }
        _ => Verdict::Pass,
    }
}

/// True if the step is a restart that only the operator's new release requires; other ensembles may
/// have to wait for it.
pub fn is_for_release(desired: &Desired, observed: &Observed, step: &Step) -> bool {
    let rollout = Rollout::of(desired, observed);
    let mut running = rollout.running();
    running.any(|(id, standing)| standing.is_due_for_release() && step.restarts().contains(&id))
}

/// True if a member's pod is ready, its answer is missing or incomplete, and the template may be
/// wrong. A sick member is restarted without an update slot, and without waiting for the updated
/// members to be healthy. One whose answer was only lost, or whose disk is blocked, may be well,
/// and must not get an untried template in that way.
fn waits_for_answer(rollout: &Rollout<'_>, id: ServerId) -> bool {
    match rollout.standing(id) {
        Some(Standing::Unknown(Update::Release)) => true,
        Some(Standing::Unknown(Update::Edit)) => rollout
            .running()
            .any(|(_, other)| other.symptom().is_some()),
        _ => false,
    }
}

/// True if a member is one of two voters that remain during a replacement. Neither can be spared
/// until the third is there.
pub(super) fn waits_for_third_voter(spec: &ValidSpec, observed: &Observed, id: ServerId) -> bool {
    let is_one_of_two =
        |it: &Membership| it.role(id) == Some(Role::Voter) && it.voters().count() == 2;
    spec.voters.replicas > 2 && observed.committed.as_ref().is_some_and(is_one_of_two)
}

/// Outdated members, except those that wait for an update slot.
pub(super) fn due(rollout: &Rollout<'_>, observed: &Observed) -> impl Iterator<Item = ServerId> {
    let waits = matches!(observed.turn, UpdateSlot::Behind(_));
    let is_due = move |standing: Standing| {
        standing.is_outdated() && !(waits && standing.is_due_for_release())
    };
    rollout
        .running()
        .filter_map(move |(id, standing)| is_due(standing).then_some(id))
}

/// The order of restarts: first members that do not serve or have crashed (the new configuration
/// may be the fix), then observers, then followers, and the leader last.
pub(super) fn rank(observed: &Observed, id: ServerId) -> (bool, bool, bool, ServerId) {
    let committed = observed.in_force().and_then(|it| it.role(id));
    let votes = committed == Some(Role::Voter);
    let has_crashed = observed
        .members
        .get(&id)
        .is_some_and(|it| matches!(it.pod.canary, Canary::Failed(_)));
    let leads = observed.leader() == Some(id);
    (
        observed.ready(id) && (leads || !has_crashed),
        votes,
        leads,
        id,
    )
}

/// How often a pod may crash before any other template is the better bet. The kubelet takes a
/// minute or two for that.
const CRASHES_MAX: i32 = 3;
