//! Adds and removes members: always through the membership first. Voters come and go one at a time,
//! and observers all at once.
//!
//! A future voter joins as an observer, catches up and is promoted. Only the first two that join a
//! single voter are different, see [`join_single`]. A voter that leaves is first removed from the
//! membership, then stopped, and then its data is dealt with. An id becomes free only when its
//! volume is gone, so a new member never finds the data of an old one.

use std::cmp::Reverse;

use super::{Reason, SiteWait, Step, Verdict, backup, repair, rollout};
use crate::crd::spec::Retention;
use crate::membership::{Membership, Role, Server, ServerId};
use crate::observed::{Instance, Member, Observed, PodFacts, State, TroubleKind};
use crate::plan::safety;
use crate::plan::standing::{Rollout, Standing};
use crate::wanted::valid_spec::ValidSpec;

pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(committed) = observed.in_force() else {
        return Verdict::Pass;
    };
    let rules: &[Rule] = match observed.standby() {
        Some(_) => &[enlist, leave, set_copies_aside, create],
        None => &[
            rename,
            leave,
            set_copies_aside,
            forget,
            // Surplus members leave first: a future voter may be waiting for their room.
            shrink_voters,
            shrink_observers,
            promote,
            join_single,
            join,
            create,
        ],
    };
    let target = Target { spec, rollout };
    let mut left_over = None;
    for rule in rules {
        match rule(&target, observed, committed) {
            Verdict::Pass => {}
            Verdict::Do(step) => return Verdict::Do(step),
            Verdict::Wait(reason) if reason.lets_others_pass() => left_over = Some(reason),
            Verdict::Wait(reason) => {
                let fix = rollout::restart_lagging(spec, rollout, observed);
                return fix.map_or(Verdict::Wait(reason), Verdict::Do);
            }
        }
    }
    match left_over {
        Some(reason) => Verdict::Wait(reason),
        None if observed.standby().is_some() => Verdict::Pass,
        None => super::advertise::rule(spec, observed, committed),
    }
}

type Rule = fn(&Target<'_>, &Observed, &Membership) -> Verdict;

/// The target: the manifest and the templates.
struct Target<'a> {
    spec: &'a ValidSpec,
    rollout: &'a Rollout<'a>,
}

/// Does for a standby what all reconfigurations do for others: lists the members that are to stay.
fn enlist(Target { spec, .. }: &Target<'_>, observed: &Observed, listed: &Membership) -> Verdict {
    let [voters, observers] = [Role::Voter, Role::Observer].map(|role| {
        let surplus = surplus(spec, observed, listed, role);
        let stays = |id: &ServerId| !surplus.contains(id) && !observed.is_copy_of_voter(*id);
        Vec::from_iter(members(observed, listed, role).filter(stays))
    });
    let is_listed = |role, ids: &[ServerId]| listed.with_role(role).eq(ids.iter().copied());
    match is_listed(Role::Voter, &voters) && is_listed(Role::Observer, &observers) {
        true => Verdict::Pass,
        false => Verdict::Do(Step::Enlist { voters, observers }),
    }
}

/// Corrects the host name of a lone voter, for example after the cluster's domain was wrong. It can
/// lead under any name, but the others look for it under the one in the membership.
fn rename(_: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let moved = |(id, server): (&ServerId, &Server)| {
        let now = observed.members.get(id).map(|member| &member.address);
        now.is_some_and(|now| now.is_same_place(&server.address) && now.host != server.address.host)
    };
    let mut members = observed.members.values();
    let looked_for = members.any(|member| !member.retired && !member.serves());
    if is_single(committed) && looked_for && committed.servers.iter().any(moved) {
        let version = committed.version;
        return Verdict::Do(Step::Rename { version });
    }
    Verdict::Pass
}

/// Stops members that have left the membership once a majority has applied it, and then retires
/// them.
fn leave(Target { spec, .. }: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let surplus = |role: Role| surplus(spec, observed, committed, role).into_iter();
    let gone = surplus(Role::Voter).chain(surplus(Role::Observer));
    let mut gone = Vec::from_iter(gone);
    // A voter whose claim was labelled as an observer's must not come back under its address.
    for id in members(observed, committed, Role::Observer) {
        if has_run_at_voters_address(observed, id) && !gone.contains(&id) {
            gone.push(id);
        }
    }
    gone.retain(|id| committed.role(*id).is_none());
    let instance = |id: &ServerId| observed.members.get(id).map(|member| member.instance);
    let running: Vec<ServerId> = gone
        .iter()
        .copied()
        .filter(|id| instance(id) == Some(Instance::Running))
        .collect();
    // The report may come from a deposed leader, and these members may have become voters since.
    if let Some(wait) = safety::unsettled(observed, committed).filter(|_| !gone.is_empty()) {
        return wait;
    }
    if !running.is_empty() {
        return Verdict::Do(Step::Stop { ids: running });
    }
    let Some((id, member)) = gone
        .first()
        .and_then(|id| Some((*id, observed.members.get(id)?)))
    else {
        return Verdict::Pass;
    };
    let data = safety::retention(spec, observed, member);
    if member.role == Role::Voter {
        return Verdict::Do(Step::retire(id, data));
    }
    // Former voters come first, so only observers are left, and they share their policy.
    Verdict::Do(Step::Retire { ids: gone, data })
}

/// True if a member has run, and clients know its address as a voter's. A new observer gets such an
/// id only if no other is free, and must then be able to join.
fn has_run_at_voters_address(observed: &Observed, id: ServerId) -> bool {
    observed.services.roles.get(&id) == Some(&Role::Voter)
        && observed
            .members
            .get(&id)
            .is_some_and(|it| it.instance != Instance::New)
}

/// Retires former voters that were restored from a backup, and keeps their data. It has an old
/// membership, in which they might form a quorum, so new members join instead.
fn set_copies_aside(_: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let copy = observed
        .with_role(Role::Voter)
        .filter(|id| committed.role(*id).is_none())
        .find(|id| observed.is_copy_of_voter(*id));
    let Some(id) = copy else {
        return Verdict::Pass;
    };
    let data = Retention::Retain;
    safety::unsettled(observed, committed).unwrap_or(Verdict::Do(Step::retire(id, data)))
}

/// Removes a server from the membership if its data is gone, or is a voter's copy from a backup. A
/// new member will replace it. Those that still serve go last, because the quorum may need them
/// until then.
///
/// While voters are missing, one that serves stays until new ones have copied its data. The
/// exception: if servers 1 and 2 are the only voters and server 1 keeps its data, server 2 leaves
/// first. Otherwise server 1 could never lead again once server 2 stopped.
///
/// Of three voters that become one, two leave together.
fn forget(target: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let voters = committed.voters().count();
    let is_safer_alone = voters == 2 && committed.voters().any(|id| observed.keeps_data(id));
    let grows_first = voters < target.spec.voters.replicas && !is_safer_alone;
    let leaves_two = voters == 3 && target.spec.voters.replicas == 1;
    let is_needed = |id| grows_first && observed.healthy(id);
    let stays = |id: ServerId| committed.role(id) == Some(Role::Voter) && is_needed(id);
    let lost = committed
        .servers
        .keys()
        .filter(|id| observed.is_given_up(**id) || observed.is_copy_of_voter(**id))
        .filter(|id| !stays(**id))
        .min_by_key(|id| observed.healthy(**id));
    let Some(id) = lost else {
        return Verdict::Pass;
    };
    let alone = remove(observed, committed, vec![*id]);
    // It may be needed until a surplus voter that is down has left.
    if !leaves_two && !matches!(alone, Verdict::Wait(_)) {
        return alone;
    }
    match shrink_voters(target, observed, committed) {
        step @ Verdict::Do(_) => step,
        Verdict::Pass | Verdict::Wait(_) => alone,
    }
}

/// Promotes future voters that have caught up. If there are too many by now, they are removed
/// instead.
///
/// The second voter cannot come from the observers: its promotion needs its own ack, and the leader
/// only asks followers for one. See [`join_single`].
fn promote(target: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let surplus = surplus(target.spec, observed, committed, Role::Voter);
    let future = members(observed, committed, Role::Voter).filter(|id| !surplus.contains(id));
    let Some(id) = future
        .filter(|id| committed.role(*id) == Some(Role::Observer))
        .min()
    else {
        return Verdict::Pass;
    };
    if is_single(committed) {
        return remove(observed, committed, vec![id]);
    }
    promote_from(State::Observer, vec![id], target, observed, committed)
}

/// Adds voters to an ensemble of one: two at once, unless the manifest asks for two in all. With
/// two voters the loss of either would end the ensemble. They are started outside the membership
/// and so follow without a vote. Once both have caught up, a single change makes them voters.
fn join_single(target: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let Target { spec, rollout } = target;
    let surplus = surplus(spec, observed, committed, Role::Voter);
    let future = members(observed, committed, Role::Voter)
        .filter(|id| !surplus.contains(id) && committed.role(*id).is_none());
    let ids: Vec<ServerId> = future.take(2).collect();
    if ids.is_empty() || !is_single(committed) {
        return Verdict::Pass;
    }
    if ids.len() < 2 && spec.voters.replicas > 2 {
        return create(target, observed, committed);
    }
    let instance = |id: &ServerId| observed.members.get(id).map(|member| member.instance);
    let outdated = |id: &ServerId| rollout.standing(*id).is_some_and(Standing::is_outdated);
    let may_start = |id: &ServerId| match instance(id) {
        Some(Instance::New | Instance::Stopped) => true,
        Some(Instance::Failed) => outdated(id) && !safety::may_serve_unseen(observed, *id),
        Some(Instance::Running | Instance::Stopping) | None => false,
    };
    let down: Vec<ServerId> = ids.iter().copied().filter(may_start).collect();
    if !down.is_empty() {
        return Verdict::Do(Step::Start { ids: down });
    }
    let failed = |id: &ServerId| instance(id) == Some(Instance::Failed);
    let failed: Vec<ServerId> = ids.iter().copied().filter(failed).collect();
    if !failed.is_empty() {
        return Verdict::Wait(Reason::Failed(failed));
    }
    promote_from(State::Follower, ids, target, observed, committed)
}

fn promote_from(
    state: State,
    ids: Vec<ServerId>,
    Target { spec, .. }: &Target<'_>,
    observed: &Observed,
    committed: &Membership,
) -> Verdict {
    // The quorum must not rely on a member that will not come back. If it could be replaced, it
    // would be by now.
    let hindered = |id: &ServerId| repair::hindered(spec, observed, *id);
    if let Some(waits) = ids.iter().find_map(hindered) {
        return Verdict::Wait(waits);
    }
    // The kubelet may keep killing a member that it never finds ready. Its vote is only a gain if
    // the quorum does not grow.
    let quorum_grows = committed.voters().count() % 2 == 1;
    let has_caught_up = |id: &ServerId| {
        let member = observed.members.get(id);
        member.is_some_and(|member| member.state() == Some(state))
            && observed.healthy(*id)
            && (observed.ready(*id) || !quorum_grows)
    };
    let late = ids.iter().copied().find(|id| !has_caught_up(id));
    let step = Step::Promote {
        ids,
        version: committed.version,
    };
    if let Err(why) = safety::may_grow(observed) {
        return Verdict::Wait(Reason::Unsafe {
            step: step.to_string(),
            why,
        });
    }
    match late {
        Some(id) => Verdict::Wait(Reason::CatchUp(id)),
        None => Verdict::Do(step),
    }
}

fn shrink_voters(
    Target { spec, rollout }: &Target<'_>,
    observed: &Observed,
    committed: &Membership,
) -> Verdict {
    let mut ids = surplus(spec, observed, committed, Role::Voter);
    if spec.voters.replicas == 1 {
        // The last voter should need no restart. That matters more than who leads.
        ids = ranked(observed, committed, Role::Voter);
        let stays = |id| {
            committed.role(id) == Some(Role::Voter)
                && observed.keeps_data(id)
                && !observed.is_outgoing(id)
        };
        ids.sort_by_key(|id| (stays(*id), rollout::proves_template(rollout, observed, *id)));
        ids.pop();
        // The last voter must not come to need one that was given up, and may never come back once
        // it has stopped.
        ids.extend(committed.voters().filter(|id| observed.is_given_up(*id)));
    }
    let vote = ids
        .iter()
        .all(|id| committed.role(*id) == Some(Role::Voter));
    // With two voters the loss of either would end the ensemble, so the last two leave together.
    let together = vote && ids.len() == 2 && committed.voters().count() == 3;
    if !together {
        // One that serves may be needed until one that is down has left.
        ids.sort_by_key(|id| vote && safety::may_leave(observed, &[*id]).is_err());
        ids.truncate(1);
    }
    // A voter whose data is lost anyway is of no use to the backup.
    let has_log = ids
        .iter()
        .any(|id| observed.votes(*id) && observed.keeps_data(*id));
    if let Some(reason) = backup::needs(spec, observed, &ids).filter(|_| has_log) {
        return Verdict::Wait(reason);
    }
    match ids.is_empty() {
        true => Verdict::Pass,
        false => remove(observed, committed, ids),
    }
}

fn shrink_observers(
    Target { spec, .. }: &Target<'_>,
    observed: &Observed,
    committed: &Membership,
) -> Verdict {
    let votes = |id: &ServerId| committed.role(*id) == Some(Role::Voter);
    let ids = surplus(spec, observed, committed, Role::Observer).into_iter();
    let ids: Vec<ServerId> = ids.filter(|id| !votes(id)).collect();
    if !ids.is_empty() {
        return remove(observed, committed, ids);
    }
    // Somebody may have changed the label with the role on a voter's claim. It leaves when enough
    // others vote.
    let mut others = ranked(observed, committed, Role::Observer).into_iter();
    let spare = committed.voters().count() > spec.voters.replicas;
    match others.find(votes).filter(|_| spare) {
        Some(id) => remove(observed, committed, vec![id]),
        None => Verdict::Pass,
    }
}

/// True if there is only one voter.
fn is_single(committed: &Membership) -> bool {
    committed.voters().count() == 1
}

/// Adds members that have a volume but are not yet in the membership.
fn join(_: &Target<'_>, observed: &Observed, committed: &Membership) -> Verdict {
    let newcomers = members(observed, committed, Role::Voter).chain(members(
        observed,
        committed,
        Role::Observer,
    ));
    let ids: Vec<ServerId> = newcomers
        .filter(|id| committed.role(*id).is_none())
        .collect();
    if ids.is_empty() {
        Verdict::Pass
    } else {
        Verdict::Do(Step::Join {
            ids,
            version: committed.version,
        })
    }
}

/// Creates missing members. The next voter has to wait until the previous one can vote and all
/// voters are healthy.
fn create(
    Target { spec, .. }: &Target<'_>,
    observed: &Observed,
    committed: &Membership,
) -> Verdict {
    for role in [Role::Voter, Role::Observer] {
        let present = members(observed, committed, role).count();
        let count = match (spec.role(role).replicas.saturating_sub(present), role) {
            (0, _) => continue,
            (_, Role::Voter) if observed.standby().is_none() => 1,
            (missing, _) => missing,
        };
        let ids: Vec<ServerId> = kept(spec, observed, role).take(count).collect();
        if !ids.is_empty() {
            return Verdict::Do(Step::Return { ids });
        }
        if let Some(id) = frees_its_node(observed).filter(|_| role == Role::Voter) {
            return Verdict::Wait(Reason::Stopping(vec![id]));
        }
        let taken = |id: ServerId| {
            observed.members.contains_key(&id)
                || committed.servers.contains_key(&id)
                || spec.reserves(id)
                || observed.recovery.is_former(id)
        };
        let free = observed.ids_for_members(spec.follow.as_ref()).map(ServerId);
        let ids = observed.choose_ids(role, free.filter(|id| !taken(*id)), count);
        if ids.is_empty() {
            return Verdict::Wait(no_free_id(spec, observed));
        }
        let step = Step::Create { ids, role };
        return match safety::may_grow(observed) {
            Err(why) if role == Role::Voter => Verdict::Wait(Reason::Unsafe {
                step: step.to_string(),
                why,
            }),
            _ => Verdict::Do(step),
        };
    }
    Verdict::Pass
}

/// Retained data takes up the ids, or else a site's home allows no more.
fn no_free_id(spec: &ValidSpec, observed: &Observed) -> Reason {
    let ids = observed.ids_for_members(spec.follow.as_ref());
    let mut members = observed.members.iter();
    match observed.home().is_none() || members.any(|(id, it)| it.retired && ids.contains(&id.0)) {
        true => Reason::NoFreeId,
        false => Reason::Site(SiteWait::TooFewIds(ids.count())),
    }
}

/// A replaced voter whose pod is about to end. Until then the scheduler counts it, and may put a
/// new voter beside another.
fn frees_its_node(observed: &Observed) -> Option<ServerId> {
    let mut members = observed.members.iter();
    let ending = members.find(|(_, it)| {
        it.role == Role::Voter && it.replaced && it.ends_soon() && it.pod.is_just_deleted
    });
    ending.map(|(id, _)| *id)
}

/// The observers that were scaled down and have kept their data. Voters do not return: their data
/// has an old membership, in which they might form a quorum.
fn kept(spec: &ValidSpec, observed: &Observed, role: Role) -> impl Iterator<Item = ServerId> {
    let returns = |member: &Member| {
        let away = matches!(member.instance, Instance::New | Instance::Stopped);
        member.role == Role::Observer
            && member.retired
            && !member.replaced
            && away
            && member.outgoing.is_none()
    };
    let members = observed
        .members
        .iter()
        .filter(|(id, _)| !spec.reserves(**id) && !observed.recovery.is_former(**id))
        .filter(|(id, _)| !has_run_at_voters_address(observed, **id));
    let kept = members.filter(move |(_, member)| role == Role::Observer && returns(member));
    kept.map(|(id, _)| *id)
}

fn remove(observed: &Observed, committed: &Membership, ids: Vec<ServerId>) -> Verdict {
    let step = Step::Remove {
        ids,
        version: committed.version,
    };
    let Step::Remove { ids, .. } = &step else {
        unreachable!("it was created above");
    };
    let votes = ids
        .iter()
        .any(|id| committed.role(*id) == Some(Role::Voter));
    if let (true, Err(why)) = (votes, safety::may_leave(observed, ids)) {
        return Verdict::Wait(Reason::Unsafe {
            step: step.to_string(),
            why,
        });
    }
    Verdict::Do(step)
}

/// The members of a role. Members that are stopping and not in the membership do not count: on a
/// lost node that may take long, and nothing waits for it.
fn members(
    observed: &Observed,
    committed: &Membership,
    role: Role,
) -> impl Iterator<Item = ServerId> {
    let stops = |id: &ServerId| {
        let member = observed.members.get(id);
        member.is_some_and(|member| member.instance == Instance::Stopping)
    };
    let members = observed.with_role(role);
    members.filter(move |id| committed.role(*id).is_some() || !stops(id))
}

/// The surplus members of a role, in the order in which to remove them.
fn surplus(
    spec: &ValidSpec,
    observed: &Observed,
    committed: &Membership,
    role: Role,
) -> Vec<ServerId> {
    let mut ids = ranked(observed, committed, role);
    ids.truncate(ids.len().saturating_sub(spec.role(role).replicas));
    ids
}

/// The members of a role in the order in which to remove them: first those that are not in the
/// membership, then future voters, then those that will lose their data, then outgoing ones, then
/// those that do not serve, then those whose node is not ready, then voters that share their zone
/// or node with the most others, then the highest id, and the leader last.
fn ranked(observed: &Observed, committed: &Membership, role: Role) -> Vec<ServerId> {
    let mut ids: Vec<ServerId> = members(observed, committed, role).collect();
    let leader = observed.leader();
    ids.sort_by_cached_key(|id| {
        let known = committed.role(*id).is_some();
        let full = committed.role(*id) == Some(role);
        let member = observed.members.get(id);
        let stays = member.is_some_and(|member| member.unrecoverable.is_none());
        let trouble = member.and_then(|member| member.trouble.as_ref());
        let has_node = trouble.is_none_or(|trouble| trouble.kind != TroubleKind::Node);
        let (in_zone, on_node) = voters_beside(observed, committed, *id);
        (
            known,
            full,
            stays,
            !observed.is_outgoing(*id),
            observed.healthy(*id),
            // Without its source, a standby keeps the best copies.
            observed.position(*id).filter(|_| !observed.healthy(*id)),
            has_node,
            // A successor takes the place of the voter in its zone, even if that leads.
            observed.is_outgoing(*id).then_some(Reverse(in_zone)),
            leader == Some(*id),
            Reverse((in_zone, on_node, *id)),
        )
    });
    ids
}

/// How many other voters are known to share a voter's zone, and how many its node. They may all
/// fail at once.
fn voters_beside(observed: &Observed, committed: &Membership, id: ServerId) -> (usize, usize) {
    let pod = |id: ServerId| observed.members.get(&id).map(|member| &member.pod);
    let Some(own) = pod(id).filter(|_| committed.role(id) == Some(Role::Voter)) else {
        return (0, 0);
    };
    let others = committed.voters().filter(|other| *other != id);
    let others: Vec<&PodFacts> = others.filter_map(pod).collect();
    let in_zone = others
        .iter()
        .filter(|it| it.zone.is_some() && it.zone == own.zone);
    let on_node = others
        .iter()
        .filter(|it| it.node.is_some() && it.node == own.node);
    (in_zone.count(), on_node.count())
}
