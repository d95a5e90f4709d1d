//! Voters that the quorum needs, though the answers that would say so are lost or older than the
//! others.

use operator::membership::{Role, ServerId};
use operator::observed::{Answer, Canary, Instance, Member, Observed, State, UpdateSlot};
use operator::plan::{next, plan};
use operator::wanted::desired::desired;

use crate::demo::{self, valid};

pub(crate) const CHANGED: &str = "config: {tickTime: 3000}";
pub(crate) const NO_STEP: &str = "no step";

/// An ensemble in ready pods. The voter with the highest id leads.
pub(crate) fn at_rest(from: &str) -> Observed {
    let mut world = demo::at_rest(&valid(from));
    for member in world.members.values_mut() {
        member.pod.ready = Some(true);
    }
    world
}

/// Member 3 as the only voter, with members 1 and 2 about to be promoted.
pub(crate) fn before_promotion() -> Observed {
    let mut world = at_rest("");
    let servers = &mut world.committed.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 == 3);
    world
}

pub(crate) fn step(world: &Observed, to: &str) -> String {
    let to = valid(to);
    let step = next(&to, &desired(&to), world).next;
    step.map_or(NO_STEP.into(), |step| step.to_string())
}

fn member(world: &mut Observed, id: u32) -> &mut Member {
    world.members.get_mut(&ServerId(id)).unwrap()
}

pub(crate) fn answer(world: &mut Observed, id: u32) -> &mut Answer {
    member(world, id).answer.as_mut().unwrap()
}

/// A member has crashed. It may serve again, if its kubelet is late and its answer is lost. A start
/// deletes its pod.
pub(crate) fn seems_failed(world: &mut Observed, id: u32) {
    let it = member(world, id);
    (it.instance, it.answer, it.pod.ready) = (Instance::Failed, None, Some(false));
}

#[test]
fn a_blocked_follower_of_a_deposed_leader_stands_in_for_no_voter() {
    // Members 3 and 4 are cut off, and member 4 still leads in epoch 1. Member 5 leads members 1
    // and 2.
    let mut world = at_rest("voters: {replicas: 5}");
    answer(&mut world, 4).state = State::Leader;
    answer(&mut world, 3).disk_blocked = true;
    answer(&mut world, 2).epoch = Some(2);
    answer(&mut world, 5).zxid = 2 << 32;
    seems_failed(&mut world, 1);
    let to = format!("voters: {{replicas: 5}}, {CHANGED}");
    assert_eq!(step(&world, &to), NO_STEP);
    answer(&mut world, 3).epoch = Some(2);
    assert_eq!(step(&world, &to), "start member 1");
}

#[test]
fn blocked_followers_do_not_stand_in_for_their_silent_leader() {
    // They serve reads, and could not elect another.
    let mut world = at_rest("");
    (1..=2).for_each(|id| answer(&mut world, id).disk_blocked = true);
    seems_failed(&mut world, 3);
    world.remembered = world.committed.take();
    assert_eq!(step(&world, CHANGED), NO_STEP);
    (1..=2).for_each(|id| answer(&mut world, id).state = State::NotServing);
    assert_eq!(step(&world, CHANGED), "start member 3");
}

#[test]
fn a_leader_that_does_not_tell_the_membership_may_no_longer_be_the_only_voter() {
    // The promotion is committed but not recorded. Member 3 needs one of the others, and its answer
    // to `conf` is lost.
    let mut world = before_promotion();
    (1..=2).for_each(|id| seems_failed(&mut world, id));
    assert_eq!(step(&world, CHANGED), "start members 1 and 2");
    world.remembered = world.committed.take();
    answer(&mut world, 3).config_version = None;
    assert_eq!(step(&world, CHANGED), NO_STEP);
}

#[test]
fn a_ready_voter_whose_promotion_was_not_recorded_may_have_a_quorum() {
    // Members 1 and 3 serve, but their answers are lost.
    let mut world = before_promotion();
    world.remembered = world.committed.take();
    (2..=3).for_each(|id| seems_failed(&mut world, id));
    member(&mut world, 1).answer = None;
    assert_eq!(step(&world, CHANGED), NO_STEP);
    member(&mut world, 1).pod.ready = Some(false);
    assert_eq!(step(&world, CHANGED), "start members 2 and 3");
}

#[test]
fn followers_with_a_newer_membership_are_not_stopped_on_the_earlier_word_of_their_leader() {
    // The request to promote them has timed out, and the manifest asks for one voter again.
    let (mut world, to) = (before_promotion(), "voters: {replicas: 1}");
    assert!(step(&world, to).starts_with("stop members"));
    // It arrives after member 3 has answered, and before the others do.
    let version = (1 << 32) + 1;
    for id in 1..=2 {
        let answer = answer(&mut world, id);
        (answer.zxid, answer.config_version) = (version, Some(version));
    }
    assert_eq!(step(&world, to), NO_STEP);
}

/// Members 1 and 2 crashed and are back, which their kubelets report late. Member 3 has proposed to
/// promote them, and needs one of them from now on. While they flush the proposal the manifest
/// changes, and their answers are lost.
fn promotion_in_flight() -> Observed {
    let mut world = before_promotion();
    let leader = answer(&mut world, 3);
    (leader.proposes, leader.config_version) = (true, None);
    (1..=2).for_each(|id| seems_failed(&mut world, id));
    world
}

#[test]
fn members_that_seem_failed_keep_their_pods_while_their_promotion_is_in_flight() {
    assert_eq!(step(&promotion_in_flight(), CHANGED), NO_STEP);
}

#[test]
fn a_failed_member_gets_the_template_if_its_promotion_waits_for_a_blocked_disk() {
    let mut world = promotion_in_flight();
    *member(&mut world, 1) = member(&mut before_promotion(), 1).clone();
    answer(&mut world, 1).disk_blocked = true;
    assert_eq!(step(&world, CHANGED), "start member 2");
}

#[test]
fn a_voter_whose_answer_is_lost_is_not_restarted_while_a_removal_is_in_flight() {
    // The node of member 3 was not ready for a moment, so member 1 was chosen as the only voter.
    // While it flushes that proposal, the manifest asks for three voters again, with another
    // setting.
    let mut world = at_rest("");
    answer(&mut world, 3).proposes = true;
    let mut silent = world.clone();
    member(&mut silent, 1).answer = None;
    // Or only its answer to `conf` is lost.
    answer(&mut world, 1).config_version = None;
    assert_eq!([&silent, &world].map(|it| step(it, CHANGED)), [NO_STEP; 2]);
    answer(&mut world, 1).disk_blocked = true;
    assert_eq!(step(&world, CHANGED), "restart member 1");
    answer(&mut silent, 3).proposes = false;
    assert_eq!(step(&silent, CHANGED), "restart member 1");
}

#[test]
fn a_voter_that_is_leaving_is_no_spare_for_a_restart_with_the_password() {
    // The claim of member 1 was deleted, and the request to remove it timed out. The Secret was
    // lost, so a retry was rejected. Now the first request has arrived, and both members 2 and 3
    // are needed.
    let mut world = at_rest("");
    let leaving = member(&mut world, 1);
    (leaving.retired, leaving.replaced) = (true, true);
    (1..=3).for_each(|id| member(&mut world, id).old_password = true);
    assert_eq!(step(&world, ""), "restart member 2");
    answer(&mut world, 3).proposes = true;
    assert_eq!(step(&world, ""), "remove member 1 from the ensemble");
}

#[test]
fn only_a_silence_that_no_restart_explains_is_blamed_on_a_network_policy() {
    for (instance, is_joining, is_blamed) in [
        (Instance::Stopping, false, false),
        (Instance::Running, true, false),
        (Instance::Running, false, true),
    ] {
        let (mut world, spec) = (at_rest(""), valid(""));
        let it = member(&mut world, 1);
        (it.answer, it.pod.ready) = (None, Some(true));
        (it.instance, it.pod.is_joining) = (instance, is_joining);
        let plan = plan(&spec, &desired(&spec), &world);
        assert_eq!(
            plan.blocked_by.concat().contains("network policy"),
            is_blamed
        );
    }
}

/// The steps if all answers of a member are lost, and if only the one to `conf` is.
fn steps_without_answer(world: &Observed, id: u32, to: &str) -> [String; 2] {
    let (mut silent, mut partly) = (world.clone(), world.clone());
    let it = member(&mut silent, id);
    (it.answer, it.pod.is_joining) = (None, true);
    answer(&mut partly, id).config_version = None;
    [silent, partly].map(|it| step(&it, to))
}

#[test]
fn a_lost_answer_does_not_spread_a_template_that_has_stopped_the_rollout() {
    // The new template has a wrong startup probe. Member 1 serves with it, but is never ready, and
    // the kubelet kills it again and again. Two such voters would cost the quorum.
    let mut world = at_rest("");
    *member(&mut world, 1) = member(&mut at_rest(CHANGED), 1).clone();
    member(&mut world, 1).pod.ready = Some(false);
    assert_eq!(step(&world, CHANGED), NO_STEP);
    assert_eq!(steps_without_answer(&world, 2, CHANGED), [NO_STEP; 2]);
    member(&mut world, 1).pod.ready = Some(true);
    assert_eq!(step(&world, CHANGED), "restart member 2");
}

#[test]
fn a_lost_answer_does_not_bring_a_release_without_a_slot() {
    // The new release does not start, so the ensemble that got it first keeps the slot. Here both
    // voters are needed.
    let to = "voters: {replicas: 2}, allowEvenVoters: true";
    let mut world = at_rest(to);
    (1..=2).for_each(|id| member(&mut world, id).template_hash = Some("old release".into()));
    world.turn = UpdateSlot::Behind(vec!["ns/first".into()]);
    assert_eq!(step(&world, to), NO_STEP);
    // An ensemble only asks for an update slot if it would restart a ready member.
    world.turn = UpdateSlot::NotNeeded;
    assert_eq!(steps_without_answer(&world, 1, to), [NO_STEP; 2]);
    world.turn = UpdateSlot::Ours;
    assert_eq!(step(&world, to), "restart member 1");
}

#[test]
fn voters_that_elect_are_left_alone_though_a_sidecar_keeps_their_pods_from_being_ready() {
    // The manifest corrects the sidecar just as the leader's pod is deleted. The others answer
    // during their election.
    let mut world = at_rest("");
    seems_failed(&mut world, 3);
    member(&mut world, 3).instance = Instance::Stopping;
    world.remembered = world.committed.take();
    for id in 1..=2 {
        answer(&mut world, id).state = State::NotServing;
        let pod = &mut member(&mut world, id).pod;
        (pod.ready, pod.server_ready) = (Some(false), true);
    }
    assert_eq!(step(&world, CHANGED), NO_STEP);
    // The probes of the servers have failed since, so they will not find a leader by themselves.
    (1..=2).for_each(|id| member(&mut world, id).pod.server_ready = false);
    assert_eq!(step(&world, CHANGED), "restart member 1");
}

#[test]
fn a_disk_that_stalls_does_not_bring_a_release_without_a_slot() {
    // The new release does not start, so the ensemble that got it first keeps the slot. Here one
    // flush takes 4 s.
    let to = "voters: {replicas: 1}";
    let mut world = at_rest(to);
    member(&mut world, 1).template_hash = Some("old release".into());
    answer(&mut world, 1).disk_blocked = true;
    assert_eq!(step(&world, to), NO_STEP);
    answer(&mut world, 1).disk_blocked = false;
    world.turn = UpdateSlot::Ours;
    assert_eq!(step(&world, to), "restart member 1");
}

#[test]
fn a_member_that_is_sick_for_a_moment_does_not_bring_a_release_without_a_slot() {
    // The new release does not start, so the ensemble that got it first keeps the slot.
    let behind = |spec: &str| {
        let mut world = at_rest(spec);
        for it in world.members.values_mut() {
            it.template_hash = Some("old release".into());
        }
        world.turn = UpdateSlot::Behind(vec!["ns/first".into()]);
        world
    };
    // The only voter has crashed once. It leads again, and the kubelet has not probed it yet.
    let one = "voters: {replicas: 1}";
    let mut is_back = behind(one);
    member(&mut is_back, 1).pod.ready = Some(false);
    // One of three lags, at rest or while the ensemble is to grow.
    let mut lags = behind("");
    (2..=3).for_each(|id| answer(&mut lags, id).zxid += 20_000);
    let five = "voters: {replicas: 5}";
    let mut cases = [(is_back, one), (lags.clone(), ""), (lags, five)];
    let steps = cases.each_ref().map(|(world, to)| step(world, to));
    assert_eq!(steps, [NO_STEP; 3]);
    for (world, to) in &mut cases {
        world.turn = UpdateSlot::NotNeeded;
        assert_eq!(step(world, to), "restart member 1");
    }
}

#[test]
fn a_silent_voter_is_not_restarted_while_another_is_stopping() {
    let mut world = at_rest("voters: {replicas: 5}");
    member(&mut world, 1).instance = Instance::Stopping;
    member(&mut world, 2).answer = None;
    assert_eq!(
        step(&world, &format!("voters: {{replicas: 5}}, {CHANGED}")),
        NO_STEP
    );
}

#[test]
fn a_pod_that_starts_with_what_worked_is_not_fixed_with_a_template_on_canary() {
    for (canary, expected) in [
        (Canary::Open, NO_STEP),
        (Canary::Failed("proxy".into()), NO_STEP),
        (Canary::Passed, "restart member 2"),
    ] {
        let mut world = at_rest("");
        world.untried_roles = vec![Role::Voter];
        let first = member(&mut world, 1);
        first.template_hash = Some(desired(&valid(CHANGED)).voter.hash);
        first.pod.canary = canary;
        let spared = member(&mut world, 2);
        spared.answer = None;
        spared.pod.ready = Some(false);
        spared.served_outdated_at = Some(0);
        assert_eq!(step(&world, CHANGED), expected);
    }
}
