//! The place of the leader, and of new voters.

use expect_test::expect;
use operator::membership::ServerId;
use operator::observed::Observed;
use operator::plan::zones::emptiest;

use super::{check_now, member};
use crate::demo::{at_rest, valid};

const IN_A: &str = "preferredLeaderZone: a";

/// Puts the members into these zones. Member 3 leads.
fn place(world: &mut Observed, zones: &str) {
    world.zones = ["a", "b", "c"].map(String::from).into();
    for (member, zone) in world.members.values_mut().zip(zones.chars()) {
        member.pod.zone = Some(zone.into());
    }
}

fn calm(zones: &str) -> impl FnOnce(&mut Observed) {
    |world| {
        place(world, zones);
        world.is_calm = true;
    }
}

#[test]
fn the_leader_moves_to_its_zone_only_while_all_is_calm() {
    check_now(
        "",
        IN_A,
        calm("abc"),
        expect![[r#"
        make member 1 the leader
    "#]],
    );
    let at_rest = || expect!["At rest\n"];
    check_now("", IN_A, |world| place(world, "abc"), at_rest());
    check_now("", IN_A, calm("aba"), at_rest());
    check_now("", IN_A, calm("bcb"), at_rest());
    let paused = "preferredLeaderZone: b, updatePolicy: {pause: true}";
    check_now(
        "",
        paused,
        calm("abc"),
        expect![[r#"
        At rest
          then make member 2 the leader
    "#]],
    );
    let one_is_silent = |world: &mut Observed| {
        calm("abc")(world);
        member(world, 2).answer = None;
    };
    check_now(
        "",
        IN_A,
        one_is_silent,
        expect![[r#"
        waiting for member 2 to become ready
          then make member 1 the leader
    "#]],
    );
}

#[test]
fn a_move_goes_to_the_named_voter_or_else_to_the_preferred_zone() {
    let plan = |spec: &str, expected| {
        let (from, place) = ("observers: {replicas: 1}", |it: &mut Observed| {
            place(it, "abc")
        });
        let to = format!("{from}, moveLeaderOfEpoch: 1, {spec}");
        check_now(from, &to, place, expected);
    };
    plan(
        "moveLeaderTo: 2, preferredLeaderZone: a",
        expect![[r#"
        make member 2 the leader
    "#]],
    );
    plan(
        IN_A,
        expect![[r#"
        make member 1 the leader
    "#]],
    );
    for no_successor in ["moveLeaderTo: 3", "moveLeaderTo: 4", "moveLeaderTo: 9"] {
        plan(no_successor, expect!["At rest\n"]);
    }
}

#[test]
fn a_voter_prefers_the_zones_with_the_fewest_others() {
    let mut world = at_rest(&valid("voters: {replicas: 5}, observers: {replicas: 1}"));
    for (zones, id, wanted) in [
        ("aabb", 5, "c"),
        ("abca", 5, "bc"),
        ("abc", 5, ""),
        ("aab", 6, ""),
    ] {
        world.members.values_mut().for_each(|it| it.pod.zone = None);
        place(&mut world, zones);
        assert_eq!(emptiest(&world, ServerId(id)).concat(), wanted, "{zones}");
    }
}
