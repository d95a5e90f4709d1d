//! Plans as text: a current ensemble, a target manifest, and every step from one to the other.

mod never_ready;
mod recovery;
mod replacements;
mod restarts;
mod rules;
mod sizes;
mod standby;
mod take_over;
mod tls;
mod unheard;
mod zones;

use expect_test::{Expect, expect};
use operator::membership::ServerId;
use operator::observed::{Instance, Member, Observed};
use operator::plan::{carry_out, next, plan};
use operator::wanted::desired::desired;

use crate::demo::{at_rest, valid};

/// All steps from one manifest to another.
fn check(from: &str, to: &str, expected: Expect) {
    let (mut world, to) = (at_rest(&valid(from)), valid(to));
    let steps = carry_out(&to, &desired(&to), &mut world);
    let lines: String = steps.iter().map(|step| format!("{step}\n")).collect();
    expected.assert_eq(&lines);
}

/// The plan for an ensemble at rest after `change`.
fn check_now(from: &str, to: &str, change: impl FnOnce(&mut Observed), expected: Expect) {
    let (mut world, to) = (at_rest(&valid(from)), valid(to));
    change(&mut world);
    let plan = plan(&to, &desired(&to), &world);
    let mut text = format!("{plan}\n");
    for step in &plan.upcoming {
        text.push_str(&format!("  then {step}\n"));
    }
    expected.assert_eq(&text);
}

fn member(world: &mut Observed, id: u32) -> &mut Member {
    world.members.get_mut(&ServerId(id)).unwrap()
}

fn silence(id: u32) -> impl FnOnce(&mut Observed) {
    move |world| member(world, id).answer = None
}

#[test]
fn a_new_ensemble_starts_all_members_at_once() {
    let mut world = Observed::default();
    let spec = valid("voters: {replicas: 3}, observers: {replicas: 2}");
    let steps = carry_out(&spec, &desired(&spec), &mut world);
    let lines: String = steps.iter().map(|step| format!("{step}\n")).collect();
    expect![[r#"
        set up a new ensemble: members 1, 2 and 3 as voters, members 4 and 5 as observers
        start members 1, 2, 3, 4 and 5
    "#]]
    .assert_eq(&lines);
}

#[test]
fn at_rest_there_is_nothing_to_do() {
    check(
        "voters: {replicas: 3}",
        "voters: {replicas: 3}",
        expect![[""]],
    );
    check_now(
        "voters: {replicas: 3}",
        "voters: {replicas: 3}",
        |_| {},
        expect![[r#"
        At rest
    "#]],
    );
}

#[test]
fn without_a_leader_only_dead_members_are_started() {
    check_now(
        "voters: {replicas: 3}",
        "voters: {replicas: 5}, config: {tickTime: 3000}",
        |world| {
            world.committed = None;
            for member in world.members.values_mut() {
                member.answer = None;
            }
            member(world, 3).instance = Instance::Stopped;
        },
        expect![[r#"
        start member 3
          then create member 4 as a future voter
          then add member 4 to the ensemble as observer
          then start member 4
          then promote member 4 to voter
          then create member 5 as a future voter
          then add member 5 to the ensemble as observer
          then start member 5
          then promote member 5 to voter
          then restart member 1
          then start member 1
          then restart member 2
          then start member 2
    "#]],
    );
    let to = valid("voters: {replicas: 5}, config: {tickTime: 3000}");
    let mut world = at_rest(&valid("voters: {replicas: 3}"));
    world.committed = None;
    assert!(
        next(&to, &desired(&to), &world).next.is_none(),
        "unknown is unsafe"
    );
}

#[test]
fn a_pause_plans_and_does_nothing() {
    let stopped = |world: &mut Observed| {
        member(world, 2).instance = Instance::Stopped;
    };
    check_now(
        "",
        "updatePolicy: {pause: true}",
        stopped,
        expect![[r#"
        paused by spec.updatePolicy.pause; next: start member 2
          then start member 2
    "#]],
    );
    check_now(
        "",
        "updatePolicy: {pause: true}",
        |_| {},
        expect![[r#"
        At rest
    "#]],
    );
}

#[test]
fn volumes_grow_first_and_without_a_restart() {
    let small = |world: &mut Observed| {
        for member in world.members.values_mut() {
            member.undersized = true;
        }
    };
    check_now(
        "",
        "config: {tickTime: 3000}",
        small,
        expect![[r#"
            grow the volume of member 1
              then grow the volume of member 2
              then grow the volume of member 3
              then restart member 1
              then start member 1
              then restart member 2
              then start member 2
              then restart member 3
              then start member 3
        "#]],
    );
    check_now(
        "",
        "",
        small,
        expect![[r#"
        grow the volume of member 1
          then grow the volume of member 2
          then grow the volume of member 3
    "#]],
    );
}
