//! Members that restart with a new template, one after the other.

use expect_test::expect;
use operator::membership::{Role, ServerId};
use operator::observed::{Instance, Member, Observed};
use operator::plan::{Step, carry_out, next};
use operator::wanted::desired::desired;

use super::{at_rest, check, check_now, member, silence, valid};

#[test]
fn a_rolling_restart_takes_observers_then_followers_and_the_leader_last() {
    check(
        "observers: {replicas: 2}",
        "observers: {replicas: 2}, config: {tickTime: 3000}",
        expect![[r#"
        restart member 4
        start member 4
        restart member 5
        start member 5
        restart member 1
        start member 1
        restart member 2
        start member 2
        restart member 3
        start member 3
    "#]],
    );
}

#[test]
fn a_setting_of_observers_restarts_no_voter() {
    check(
        "observers: {replicas: 2}",
        "observers: {replicas: 2, config: {maxClientCnxns: 0}}",
        expect![[r#"
        restart member 4
        start member 4
        restart member 5
        start member 5
    "#]],
    );
}

#[test]
fn a_restart_waits_for_a_member_that_is_not_back() {
    check_now(
        "voters: {replicas: 3}",
        "config: {tickTime: 3000}",
        |world| {
            let new = desired(&valid("config: {tickTime: 3000}"));
            let first = member(world, 1);
            first.template_hash = Some(new.voter.hash);
            first.answer = None;
        },
        expect![[r#"
        cannot restart member 2 yet: member 1 is not serving
          then restart member 2
          then start member 2
          then restart member 3
          then start member 3
    "#]],
    );
}

#[test]
fn a_restart_waits_until_services_lead_to_the_one_before() {
    check_now(
        "voters: {replicas: 3}",
        "config: {tickTime: 3000}",
        |world| {
            let new = desired(&valid("config: {tickTime: 3000}"));
            let first = member(world, 1);
            first.template_hash = Some(new.voter.hash);
            first.pod.ready = Some(false);
        },
        expect![[r#"
            cannot restart member 2 yet: member 1 is not serving
              then restart member 2
              then start member 2
              then restart member 3
              then start member 3
        "#]],
    );
}

#[test]
fn a_member_that_does_not_serve_is_the_first_to_get_a_new_template() {
    check_now(
        "voters: {replicas: 3}",
        "config: {tickTime: 3000}",
        silence(2),
        expect![[r#"
        restart member 2
          then start member 2
          then restart member 1
          then start member 1
          then restart member 3
          then start member 3
    "#]],
    );
}

#[test]
fn a_single_voter_is_restarted_all_the_same() {
    check(
        "voters: {replicas: 1}",
        "voters: {replicas: 1}, config: {tickTime: 3000}",
        expect![[r#"
        restart member 1
        start member 1
    "#]],
    );
}

#[test]
fn observers_restart_together_as_far_as_the_manifest_allows() {
    let from = "observers: {replicas: 4}";
    let to = "observers: {replicas: 4, config: {maxClientCnxns: 0}}, updatePolicy: {maxObserversAtOnce: 2}";
    // This many have the new template, and the last of them have yet to come back.
    let updated = |count: u32, away: u32| {
        move |world: &mut Observed| {
            for id in 4..4 + count {
                let new = desired(&valid(to));
                let member = member(world, id);
                member.template_hash = Some(new.observer.hash);
                member.answer.take_if(|_| id >= 4 + count - away);
            }
        }
    };
    let first = |change: &dyn Fn(&mut Observed)| {
        let (mut world, to) = (at_rest(&valid(from)), valid(to));
        change(&mut world);
        next(&to, &desired(&to), &world).to_string()
    };
    assert_eq!(first(&updated(0, 0)), "restart member 4");
    expect!["cannot restart member 5 yet: member 4 is not serving"]
        .assert_eq(&first(&updated(1, 1)));
    assert_eq!(first(&updated(1, 0)), "restart members 5 and 6");
    assert_eq!(first(&updated(2, 1)), "restart member 6");
    expect!["cannot restart member 7 yet: members 5 and 6 are not serving"]
        .assert_eq(&first(&updated(3, 2)));
    // A voter that is down stops all of them.
    let voter = |world: &mut Observed| silence(1)(world);
    expect!["cannot restart member 4 yet: member 1 is not serving"].assert_eq(&first(&voter));
}

#[test]
fn a_hundred_observers_restart_in_five_steps() {
    check(
        "observers: {replicas: 100}",
        "observers: {replicas: 100, config: {maxClientCnxns: 0}}",
        expect![[r#"
        restart member 4
        start member 4
        restart members 5 to 29
        start members 5 to 29
        restart members 30 to 54
        start members 30 to 54
        restart members 55 to 79
        start members 55 to 79
        restart members 80 to 103
        start members 80 to 103
    "#]],
    );
}

#[test]
fn the_first_voters_that_join_another_get_a_new_template_too() {
    let grown = "voters: {replicas: 3}, config: {tickTime: 3000}";
    let broken = |world: &mut Observed| {
        let address = world.members[&ServerId(1)].address.clone();
        let member = Member {
            instance: Instance::Failed,
            template_hash: Some("old".into()),
            ..Member::new(Role::Voter, false, address)
        };
        world.members.insert(ServerId(2), member.clone());
        world.members.insert(ServerId(3), member);
    };
    let (mut world, to) = (at_rest(&valid("voters: {replicas: 1}")), valid(grown));
    broken(&mut world);
    assert_eq!(
        next(&to, &desired(&to), &world).to_string(),
        "start members 2 and 3"
    );
}

#[test]
fn a_new_password_goes_to_a_member_through_which_the_membership_can_change() {
    // The Secret was lost. Observer 4 never starts because its volume cannot be attached, so it is
    // scaled away.
    let (mut world, to) = (at_rest(&valid("observers: {replicas: 1}")), valid(""));
    for member in world.members.values_mut() {
        member.old_password = true;
    }
    silence(4)(&mut world);
    // Once a member runs with the new password, no other is restarted for it.
    let plan = next(&to, &desired(&to), &world);
    assert_eq!(plan.to_string(), "restart member 1");
}

#[test]
fn a_new_password_restarts_nobody_else_while_the_first_member_ends() {
    for (spec, first) in [
        ("voters: {replicas: 5}", 1),
        ("observers: {replicas: 2}", 4),
    ] {
        let to = valid(spec);
        let mut world = at_rest(&to);
        for member in world.members.values_mut() {
            member.old_password = true;
        }
        let plan = next(&to, &desired(&to), &world);
        assert_eq!(plan.to_string(), format!("restart member {first}"));
        member(&mut world, first).instance = Instance::Stopping;
        assert_eq!(next(&to, &desired(&to), &world).next, None);
    }
}

/// Member 2 was lost, and its removal was rejected until somebody restored the Secret. Now it has
/// left.
#[test]
fn a_password_that_was_rejected_earlier_restarts_neither_of_two_voters() {
    let to = valid("");
    let said = |world: &Observed| next(&to, &desired(&to), world).to_string();
    let mut world = at_rest(&to);
    world.members.remove(&ServerId(2));
    let committed = world.committed.as_mut().unwrap();
    committed.servers.remove(&ServerId(2));
    for member in world.members.values_mut() {
        member.old_password = true;
    }
    assert_eq!(said(&world), "create member 2 as a future voter");
    // If the rejections go on, there is no other way to a third voter.
    world.password_overdue = true;
    assert_eq!(said(&world), "restart member 1");
}

/// Member 1 learns the new password, and leaves with member 2. The rejection by member 3 no longer
/// matters.
#[test]
fn the_only_voter_is_not_restarted_for_a_rejected_change_that_is_done() {
    let (mut world, to) = (at_rest(&valid("")), valid("voters: {replicas: 1}"));
    (1..=3).for_each(|id| member(&mut world, id).old_password = true);
    let steps = carry_out(&to, &desired(&to), &mut world);
    let restart = Step::Restart { id: ServerId(3) };
    assert_eq!(world.members.len(), 1);
    assert!(!steps.contains(&restart), "{steps:?}");
    // There is no other way to add an observer.
    let to = valid("voters: {replicas: 1}, observers: {replicas: 1}");
    assert!(carry_out(&to, &desired(&to), &mut world).contains(&restart));
}

/// The promotion of members 1 and 2 was rejected. Either can learn the password while member 3
/// serves.
#[test]
fn the_only_voter_is_not_restarted_for_a_password_because_future_voters_are_silent() {
    let to = valid("");
    let said = |world: &Observed| next(&to, &desired(&to), world).to_string();
    let mut world = at_rest(&to);
    let committed = world.committed.as_mut().unwrap();
    committed.servers.retain(|id, _| id.0 == 3);
    (1..=3).for_each(|id| member(&mut world, id).old_password = true);
    assert_eq!(said(&world), "restart member 1");
    (1..=2).for_each(|id| silence(id)(&mut world));
    assert_eq!(said(&world), "restart member 1");
}

/// A kubelet that evicts a pod, or shuts its node down, deletes nothing. The server serves on for
/// some seconds.
#[test]
fn no_member_restarts_beside_one_that_says_it_is_shutting_down() {
    let (mut world, after) = (at_rest(&valid("")), valid("restartedAt: now"));
    let step = |world: &Observed| next(&after, &desired(&after), world).next;
    assert_eq!(step(&world), Some(Step::Restart { id: ServerId(1) }));
    let second = world.members.get_mut(&ServerId(2)).unwrap();
    second.answer.as_mut().unwrap().is_shutting_down = true;
    assert_ne!(step(&world), Some(Step::Restart { id: ServerId(1) }));
}
