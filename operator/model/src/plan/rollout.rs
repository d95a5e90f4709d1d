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

use super::canary::{self, is_outdated};
use super::{Mode, Reason, Step, Verdict, tls, waves};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::{
    Canary, Instance, LAG_MAX, Member, Observed, Resize, TroubleKind, UpdateSlot,
};
use crate::plan::safety::{self, Unsafe};
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;

/// Restarts a member that serves nobody before anything else is done, if it needs the new template
/// or a `zoo.cfg` that leads it to the others. Other members may be waiting for it.
pub(super) fn restart_to_repair(
    cluster: &Cluster,
    desired: &Desired,
    observed: &Observed,
) -> Verdict {
    if would_prolong_outage(desired, observed) {
        return Verdict::Pass;
    }
    let member = |id: &ServerId| observed.members.get(id);
    let idle = |id: &ServerId| {
        member(id).is_some_and(|it| it.is_idle() && !keeps_its_pod(desired, observed, it))
    };
    // A member that is cut off may still serve. Without a quorum, a stale file is no reason to
    // restart it.
    let has_quorum = safety::confirmed(observed).is_ok();
    let needs_file = |it: &Member| it.stale_file && (has_quorum || !it.is_cut_off());
    let stale = running(observed).filter(|id| member(id).is_some_and(needs_file));
    // Beside a quorum, an outgoing member that stays down is replaced.
    let stays = |id: &ServerId| !has_quorum || !is_replaced_soon(cluster, observed, *id);
    let mut curable = outdated(desired, observed)
        .filter(stays)
        .chain(stale)
        .filter(idle);
    let id = curable.find(|id| safety::may_be_repaired(observed, *id));
    id.map_or(Verdict::Pass, |id| Verdict::Do(Step::Restart { id }))
}

/// True if there is no leader, and a voter cannot run because of the current template. The others
/// may recover in the pods that they have, but not in new ones. A voter that answers with that
/// template shows that the cause lies elsewhere.
pub(super) fn would_prolong_outage(desired: &Desired, observed: &Observed) -> bool {
    let fails = |member: &Member| {
        let trouble = member.trouble.as_ref().map(|trouble| trouble.kind);
        trouble == Some(TroubleKind::Template)
            && member.answer.is_none()
            && !is_outdated(desired, member)
    };
    let works = |member: &Member| member.answer.is_some() && !is_outdated(desired, member);
    let voters = || {
        let ids = observed.with_role(Role::Voter);
        ids.filter_map(|id| observed.members.get(&id))
    };
    observed.leader().is_none() && !voters().any(works) && voters().any(fails)
}

/// True if no quorum is healthy or the rollout has stopped or waits for a canary period, and a
/// member's pod has served since the current template was asked for. That template was not meant to
/// fix this member, and may be wrong. The pod is known to work, unless its server is silent and
/// either keeps crashing or needs another `zoo.cfg`.
pub(super) fn keeps_its_pod(desired: &Desired, observed: &Observed, member: &Member) -> bool {
    let is_stable = |before: i32| member.pod.restarts.saturating_sub(before) <= CRASHES_MAX;
    let works = |before: i32| member.answer.is_some() || (is_stable(before) && !member.stale_file);
    (safety::confirmed(observed).is_err()
        || is_stopped(desired, observed)
        || canary::is_under_way(desired, observed, member))
        && member.served_outdated_at.is_some_and(works)
}

/// The restart of a member that cannot keep up with its old template, if the quorum can spare it. A
/// change of the membership comes before the rollout, and would wait for such a member for ever. So
/// would the restart of a healthy member that is not ready. A future voter that is never ready
/// counts, too, because its promotion waits.
pub(super) fn restart_lagging(
    cluster: &Cluster,
    desired: &Desired,
    observed: &Observed,
) -> Option<Step> {
    safety::confirmed(observed).ok()?;
    let committed = observed.in_force()?;
    let lags = |id: ServerId| observed.lag(id).is_some_and(|lag| lag > LAG_MAX);
    let delays_promotion = |id: ServerId| {
        let member = observed.members.get(&id);
        committed.role(id) != Some(Role::Voter)
            && member.is_some_and(|it| it.role == Role::Voter && serves_unready(it))
    };
    due(desired, observed)
        .filter(|id| observed.members.get(id).is_some_and(Member::serves))
        .filter(|id| lags(*id) || delays_promotion(*id))
        .find(|id| may_update(cluster, desired, observed, *id).is_ok())
        .map(|id| Step::Restart { id })
}

pub(super) fn rule(cluster: &Cluster, desired: &Desired, observed: &Observed) -> Verdict {
    if let wait @ Verdict::Wait(_) = resizing(cluster, desired, observed) {
        return wait;
    }
    let due = due(desired, observed).filter(|id| !waits_for_answer(desired, observed, *id));
    let due = due.filter(|id| !is_replaced_soon(cluster, observed, *id));
    let mut due = Vec::from_iter(due);
    due.sort_by_cached_key(|id| rank(observed, *id));
    let Some(&id) = due.first() else {
        return Verdict::Pass;
    };
    if waits_for_third_voter(cluster, observed, id) {
        return Verdict::Pass;
    }
    let step = update(observed, id);
    let allowed = may_update(cluster, desired, observed, id)
        .and_then(|()| with_others(cluster, desired, observed, id, due.into_iter()));
    match allowed {
        Ok(step) => Verdict::Do(step),
        Err(why) => {
            let step = step.to_string();
            let wait = Verdict::Wait(Reason::Unsafe { step, why });
            restart_lagging(cluster, desired, observed).map_or(wait, Verdict::Do)
        }
    }
}

/// The update of a member. If that restarts an observer which takes clients, the step takes as many
/// of the `due` ones as the share and the zones allow.
pub(super) fn with_others(
    cluster: &Cluster,
    desired: &Desired,
    observed: &Observed,
    first: ServerId,
    due: impl Iterator<Item = ServerId>,
) -> Result<Step, Unsafe> {
    let fits = |&id: &ServerId| {
        observed.members[&id].role == Role::Observer
            && !observed.votes(id)
            && observed.ready(id)
            && update(observed, id) == Step::Restart { id }
            && !tls::lacks_certificate(desired, observed, id)
    };
    if !fits(&first) {
        return Ok(update(observed, first));
    }
    let at_once = waves::at_once(cluster, desired, observed, first);
    waves::next(observed, due.filter(fits), at_once)
}

/// True if a member's successor will get the template, which may not even fit the node of the old
/// volume. In other modes no successor comes.
fn is_replaced_soon(cluster: &Cluster, observed: &Observed, id: ServerId) -> bool {
    observed.is_outgoing(id) && matches!(Mode::of(cluster, observed), Mode::Normal | Mode::Standby)
}

/// Waits until the kubelets have applied the last resize, or it has failed.
pub(super) fn resizing(_: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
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
    let proves = |id: &ServerId| {
        let has_it = |it: &Member| !is_outdated(desired, it) && it.pod.resize != Resize::Pending;
        observed.ready(*id) && observed.members.get(id).is_some_and(has_it)
    };
    observed.in_force().is_some_and(|it| {
        let mut observers = it.with_role(Role::Observer).peekable();
        it.voters().filter(proves).count() >= it.quorum().min(it.voters().count())
            && outdated(desired, observed).next().is_none()
            && !observed
                .members
                .values()
                .any(|it| it.is_outgoing() && is_outdated(desired, it))
            && (observers.peek().is_none() || observers.any(|id| proves(&id)))
    })
}

/// The record from which [`Observed::is_absent`] follows. It stands still during an update, and
/// while there is no leader to serve from.
pub(crate) fn observers_before_update(
    desired: &Desired,
    observed: &Observed,
    previous: &ZooKeeperEnsembleStatus,
) -> Option<u32> {
    let recorded = previous.observers_before_update;
    // Release 0.5.0 kept no record, and the operator's upgrade is an update from its first pass on.
    let mut observers = observed.with_role(Role::Observer);
    let is_untouched = observers.all(|id| is_outdated(desired, &observed.members[&id]));
    let served = previous.leader.filter(|_| is_untouched);
    let recorded = recorded.or(served.map(|_| previous.ready_observers.cast_unsigned()));
    match observed.in_force().is_some() && outdated(desired, observed).next().is_none() {
        true => Some(observed.working_observers(recorded.unwrap_or(u32::MAX))),
        false => recorded,
    }
}

/// True if a member must not get the current template from a new pod or file, because another one
/// has it and is not ready, or is a canary. A new member has nothing to lose, so it stays behind
/// only once the other's trouble is known.
pub fn stays_behind(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    let has_it = |it: &Member| {
        let last = it.template_hash.as_ref().or(it.file_hash.as_ref());
        last == Some(&desired.template(it.role).hash)
    };
    let Some(own) = observed.members.get(&id).filter(|it| !has_it(it)) else {
        return false;
    };
    match canary::check(desired, observed, id) {
        Err(Unsafe::OnCanary(_)) if own.instance == Instance::New => {}
        Err(_) => return true,
        Ok(()) => {}
    }
    observed.members.iter().any(|(other, it)| {
        let counts = own.instance != Instance::New || it.trouble.is_some();
        counts && has_it(it) && tells_of_template(it) && !observed.ready(*other)
    })
}

/// Checks that a member may get the current template. A sick member need not wait for others to be
/// ready, except for those that have this template already: it may be why they are not ready, and
/// the sickness may be over in a moment.
fn may_update(
    cluster: &Cluster,
    desired: &Desired,
    observed: &Observed,
    id: ServerId,
) -> Result<(), Unsafe> {
    let at_once = waves::at_once(cluster, desired, observed, id);
    safety::may_restart(observed, id, at_once)?;
    canary::check(desired, observed, id)?;
    let fails = |it: &Member| serves_unready(it) && !is_outdated(desired, it) && !it.is_absent;
    let failing: Vec<ServerId> = running(observed)
        .filter(|other| observed.members.get(other).is_some_and(fails))
        .collect();
    if observed.ready(id) || failing.is_empty() {
        Ok(())
    } else {
        Err(Unsafe::NotServing(failing))
    }
}

/// True if a member's failure speaks against its template. An outgoing member may find no node only
/// because of the volume that its successor will not have, or that volume may be full.
fn tells_of_template(member: &Member) -> bool {
    let blames_volume = member.is_outgoing() && (member.pod.node.is_none() || member.is_blocked());
    member.keeps_data() && !member.is_absent && !blames_volume
}

/// True if a member says that it serves, but its pod is not ready.
fn serves_unready(member: &Member) -> bool {
    member.serves() && member.pod.ready == Some(false)
}

/// True if a member fails with the current template while others still run with an old one. A
/// member whose pod is being deleted counts, too: it has yet to come back with that template.
pub(super) fn is_stopped(desired: &Desired, observed: &Observed) -> bool {
    let fails = |(id, member): (&ServerId, &Member)| {
        let counts = match member.instance {
            Instance::Running | Instance::Failed => true,
            Instance::Stopping => observed.known().is_some_and(|it| it.role(*id).is_some()),
            Instance::New | Instance::Stopped => false,
        };
        counts && tells_of_template(member) && !is_outdated(desired, member) && !observed.ready(*id)
    };
    observed.members.iter().any(fails) && outdated(desired, observed).next().is_some()
}

/// True if several voters are to become one, but none has proved the template that the last would
/// get. If it is wrong, only an ensemble of three goes on serving. No failure has to be remembered:
/// the member that showed it may be gone.
pub(super) fn keeps_three_voters(
    cluster: &Cluster,
    desired: &Desired,
    observed: &Observed,
) -> bool {
    let voters = || observed.committed.iter().flat_map(Membership::voters);
    cluster.voters.replicas == 1
        && voters().count() > 1
        && due(desired, observed).any(|id| voters().any(|voter| voter == id))
        && !voters().any(|id| proves_template(desired, observed, id))
}

/// True if a voter is ready with the current template, and nothing speaks against its being the
/// only one.
pub(super) fn proves_template(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    let role = observed.committed.as_ref().and_then(|it| it.role(id));
    let fits =
        |it: &Member| it.role == Role::Voter && it.trouble.is_none() && !is_outdated(desired, it);
    role == Some(Role::Voter)
        && observed.ready(id)
        && !observed.is_outgoing(id)
        && canary::check(desired, observed, id).is_ok()
        && observed.keeps_data(id)
        && observed.members.get(&id).is_some_and(fits)
}

/// Reports what is left at the end: members whose update to the operator's new release waits for
/// other ensembles.
pub(super) fn update_slot(_: &Cluster, desired: &Desired, observed: &Observed) -> Verdict {
    match &observed.turn {
        UpdateSlot::Behind(others) if outdated(desired, observed).next().is_some() => {
            Verdict::Wait(Reason::Turn(others.clone()))
        }
        _ => Verdict::Pass,
    }
}

/// True if the step is a restart that only the operator's new release requires; other ensembles may
/// have to wait for it.
pub fn is_for_release(desired: &Desired, observed: &Observed, step: &Step) -> bool {
    let is_for_it = |id| step.restarts().contains(&id) && is_release_update(desired, observed, id);
    outdated(desired, observed).any(is_for_it)
}

/// True if only a new release of the operator has made a member outdated, and it has something to
/// lose. A member that lags or is not ready may be well in a moment.
fn is_release_update(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    let member = observed.members.get(&id);
    member.is_some_and(|member| !member.is_idle() && matches_manifest(desired, member))
}

/// True if the manifest still asks for what a member was started with.
fn matches_manifest(desired: &Desired, member: &Member) -> bool {
    let made = member.manifest_hash.as_ref();
    made.is_none_or(|made| *made == desired.template(member.role).manifest_hash)
}

/// True if a member's pod is ready, its answer is missing or incomplete, and the template may be
/// wrong. A sick member is restarted without an update slot, and without waiting for the updated
/// members to be healthy. One whose answer was only lost, or whose disk is blocked, may be well,
/// and must not get an untried template in that way.
fn waits_for_answer(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    let mut updated = running(observed).filter(|id| {
        let member = observed.members.get(id);
        member.is_some_and(|member| !is_outdated(desired, member))
    });
    observed.members.get(&id).is_some_and(|member| {
        // A standby has no version.
        let mut answer = member.answer.iter();
        let is_complete = answer.any(|it| it.config_version.is_some() || it.standby.is_some());
        let lacks_version = member.pod.ready == Some(true) && !is_complete;
        match matches_manifest(desired, member) {
            true => lacks_version || member.is_ready_but_blocked(),
            false => lacks_version && updated.any(|id| !observed.ready(id)),
        }
    })
}

/// True if a member is one of two voters that remain during a replacement. Neither can be spared
/// until the third is there.
pub(super) fn waits_for_third_voter(cluster: &Cluster, observed: &Observed, id: ServerId) -> bool {
    let is_one_of_two =
        |it: &Membership| it.role(id) == Some(Role::Voter) && it.voters().count() == 2;
    cluster.voters.replicas > 2 && observed.committed.as_ref().is_some_and(is_one_of_two)
}

/// Outdated members, except those that wait for an update slot.
pub(super) fn due(desired: &Desired, observed: &Observed) -> impl Iterator<Item = ServerId> {
    let waits = matches!(observed.turn, UpdateSlot::Behind(_));
    outdated(desired, observed)
        .filter(move |id| !waits || !is_release_update(desired, observed, *id))
}

/// Members that run with an old template.
fn outdated(desired: &Desired, observed: &Observed) -> impl Iterator<Item = ServerId> {
    let outdated = |member: &Member| is_outdated(desired, member);
    running(observed).filter(move |id| observed.members.get(id).is_some_and(outdated))
}

/// Members that run and would come back after a restart. Unrecoverable members would not.
pub(super) fn running(observed: &Observed) -> impl Iterator<Item = ServerId> {
    let runs = |member: &Member| member.keeps_data() && member.instance == Instance::Running;
    let members = observed.members.iter();
    members
        .filter(move |(_, member)| runs(member))
        .map(|(id, _)| *id)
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
