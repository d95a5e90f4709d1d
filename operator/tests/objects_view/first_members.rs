//! When an ensemble is new, and who its first members are.

use expect_test::expect;
use operator::membership::{Membership, ServerId};
use serde_json::json;

use super::scene::scene;

#[test]
fn nothing_at_all_is_a_new_ensemble_and_any_claim_is_not() {
    let mut empty = scene("");
    assert_eq!(empty.look().unwrap().initial, None);
    empty.claim(2, json!({}));
    let initial = empty.look().unwrap().initial.unwrap();
    assert_eq!(initial.voters().collect::<Vec<_>>(), [ServerId(2)]);
    // The claim of a later member only proves that there were first members, not who they were.
    let mut scene = scene("");
    let late = json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/founder": "false"}}});
    scene.claim(7, late);
    assert_eq!(
        scene.look().unwrap().initial.unwrap(),
        Membership::default()
    );
    scene.record(json!({"initial": {"voters": [1, 2, 3], "observers": [4]}}));
    assert_eq!(scene.look().unwrap().initial.unwrap().servers.len(), 4);
}

#[test]
fn the_first_members_are_made_until_each_has_a_volume() {
    let mut scene = scene("");
    scene.check_plan(expect![[r#"
        set up a new ensemble: members 1, 2 and 3 as voters
    "#]]);
    // The operator died after creating the first claim, and then the manifest was edited. The
    // recorded membership counts.
    scene.ensemble.spec.voters.replicas = 5;
    scene.record(json!({"initial": {"voters": [1, 2, 3]}}));
    let fresh = json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/started": "false"}}});
    scene.claim(1, fresh.clone());
    scene.check_plan(expect![[r#"
        set up a new ensemble: members 1, 2 and 3 as voters
    "#]]);
    scene.claim(2, fresh.clone());
    scene.claim(3, fresh);
    scene.check_plan(expect![[r#"
        start members 1, 2 and 3
    "#]]);
}

#[test]
fn a_new_ensemble_is_made_smaller_only_while_it_certainly_has_no_history() {
    let mut scene = scene("voters: {replicas: 1}");
    let unprovisioned =
        json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/unborn": "true"}}});
    (1..=2).for_each(|id| scene.claim(id, json!({"spec": {"volumeName": "v"}})));
    scene.claim(3, unprovisioned);
    scene.record(json!({"initial": {"voters": [1, 2, 3]}}));
    scene.check_plan(expect![[r#"
        delete the data of member 1
    "#]]);
    scene.seen.claims.pop();
    scene.claim(3, json!({"spec": {"volumeName": "v"}}));
    scene.check_plan(expect![[r#"
        start members 1, 2 and 3
    "#]]);
}

#[test]
fn an_ensemble_that_was_led_is_never_set_up_again() {
    let mut scene = scene("");
    let status = json!({"initial": {"voters": [1, 2, 3]}, "membership": {"version": "5", "voters": [1, 2, 3]}});
    scene.record(status);
    scene.check_plan(expect![[r#"
        the data of every member is gone; delete the ensemble, create it again, and restore a backup
    "#]]);
}

/// An earlier release made it. It may replace one with data, and the operator may never have
/// reached the members.
#[test]
fn an_unused_claim_that_does_not_say_that_it_is_the_first_proves_nothing() {
    let mut scene = scene("voters: {replicas: 1}");
    (1..=2).for_each(|id| scene.claim(id, json!({"spec": {"volumeName": "v"}})));
    scene.claim(3, json!({}));
    scene.record(json!({"initial": {"voters": [1, 2, 3]}}));
    scene.check_plan(expect![[r#"
        start members 1, 2 and 3
    "#]]);
}
