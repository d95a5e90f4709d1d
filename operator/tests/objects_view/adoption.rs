//! How an ensemble takes over the claims of an earlier one of the same name.

use expect_test::expect;
use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::scene::{Scene, scene, three};

/// A claim left behind by a member of ensemble `u-0`.
fn left(id: u32) -> Value {
    json!({"metadata": {
        "uid": format!("c-{id}"),
        "labels": {"zookeeper.ensemble.dev/ensemble-uid": "u-0"},
        "annotations": {"zookeeper.ensemble.dev/home": format!("prod/c-{id}"), "zookeeper.ensemble.dev/voted": "true", "zookeeper.ensemble.dev/has-log": "false"},
    }})
}

fn with(mut claim: Value, path: &str, value: Value) -> Value {
    let (parent, field) = path.rsplit_once('/').unwrap();
    claim.pointer_mut(parent).unwrap()[field] = value;
    claim
}

/// A new ensemble, where an earlier one has left the claims of three members.
fn again(spec: &str, change: impl Fn(Value) -> Value) -> Scene {
    let mut scene = scene(spec);
    (1..=3).for_each(|id| scene.claim(id, change(left(id))));
    scene
}

#[test]
fn what_an_ensemble_left_is_found_by_the_next_one_of_its_name() {
    let scene = again("", |claim| claim);
    let observed = scene.look().unwrap();
    assert_eq!(observed.claims_of.as_deref(), Some("u-0"));
    assert!(observed.was_led(), "there is a history");
    scene.check_plan(expect!["start members 1, 2 and 3\n"]);
    // From then on the status records it, and claims with another label are a contradiction.
    let mut going_on = again("", |claim| claim);
    going_on.record(json!({"claimsOf": "u-0"}));
    let observed = going_on.look().unwrap();
    assert_eq!(observed.claims_of.as_deref(), Some("u-0"));
    going_on.claim(4, json!({}));
    going_on.check(expect![[r#"
        volume claim data-demo-4 holds data of an earlier ensemble demo (uid u-1) and is not used for this one; give this ensemble another name, or delete that data with kubectl -n prod delete pvc -l zookeeper.ensemble.dev/ensemble-uid=u-1
    "#]]);
}

#[test]
fn what_may_not_be_the_last_state_of_the_same_ensemble_is_not_taken() {
    let copy = |claim| with(claim, "/metadata/uid", json!("c-9"));
    again("", copy).check(expect![[r#"
        volume claim data-demo-1 is a copy from a backup of an earlier ensemble demo and may lack the latest acknowledged writes; to use such copies set spec.repair.adoptClaimsOf to u-0, otherwise delete them
    "#]]);
    let restored = again("repair: {adoptClaimsOf: u-0}", copy);
    restored.check_plan(expect!["start members 1, 2 and 3\n"]);
    again("repair: {adoptClaimsOf: u-8}", copy).check(expect![[r#"
        volume claim data-demo-1 is a copy from a backup of an earlier ensemble demo and may lack the latest acknowledged writes; to use such copies set spec.repair.adoptClaimsOf to u-0, otherwise delete them
    "#]]);

    let home = "/metadata/annotations/zookeeper.ensemble.dev~1home";
    let elsewhere = |mut claim: Value| {
        *claim.pointer_mut(home).unwrap() = json!("test/c-1");
        claim
    };
    again("repair: {adoptClaimsOf: u-0}", elsewhere).check(expect![[r#"
        volume claim data-demo-1 holds data of an ensemble demo from another namespace, and would look for the members there; restore it there, or delete it
    "#]]);

    let owner = json!([{"apiVersion": "zookeeper.ensemble.dev/v1alpha1", "kind": "ZooKeeperEnsemble", "name": "demo", "uid": "u-0"}]);
    let owned = |claim| with(claim, "/metadata/ownerReferences", owner.clone());
    again("", owned).check(expect![[r#"
        volume claim data-demo-1 of an earlier ensemble demo is being deleted; this ensemble waits until it is gone
    "#]]);
}

#[test]
fn members_keep_their_logs_where_they_are_whatever_the_new_manifest_says() {
    let has_log = |mut claim: Value, value: Value| {
        claim["metadata"]["annotations"]["zookeeper.ensemble.dev/has-log"] = value;
        claim
    };
    let mut logs = again("", |claim| has_log(claim, json!("true")));
    (1..=3).for_each(|id| logs.claim_named("log", id, has_log(left(id), Value::Null)));
    logs.check(expect![[r#"
        1 voter Stopped founder
        2 voter Stopped founder
        3 voter Stopped founder
    "#]]);
    logs.ensemble.spec.storage = again("storage: {log: {}}", |claim| claim)
        .ensemble
        .spec
        .storage;
    logs.check_plan(expect!["start members 1, 2 and 3\n"]);
    again("storage: {log: {}}", |claim| claim).check(expect![[r#"
        1 voter Stopped founder
        2 voter Stopped founder
        3 voter Stopped founder
    "#]]);
}

#[test]
fn logs_without_their_data_are_of_no_use() {
    let mut scene = scene("storage: {log: {}}");
    scene.claim_named("log", 1, left(1));
    scene.check(expect![[r#"
        volume claim log-demo-1 holds data of an earlier ensemble demo (uid u-0) and is not used for this one; give this ensemble another name, or delete that data with kubectl -n prod delete pvc -l zookeeper.ensemble.dev/ensemble-uid=u-0
    "#]]);
}

#[test]
fn pods_of_the_earlier_ensemble_go_and_hold_nobody_up() {
    let owned_by = |uid: &str| json!({"metadata": {"ownerReferences": [{"apiVersion": "", "kind": "ZooKeeperEnsemble", "name": "demo", "uid": uid}]}});
    let mut scene = again("", |claim| claim);
    scene.pod(2, owned_by("u-0"));
    scene.check_plan(expect!["start members 1 and 3\n"]);
    scene.pod(1, owned_by("u-0"));
    scene.pod(3, owned_by("u-0"));
    scene.check_plan(expect![[r#"
        waiting for members 1, 2 and 3 to elect a leader
    "#]]);
    // Nobody deletes this pod, so it is adopted.
    scene.pod(3, json!({"metadata": {"ownerReferences": null}}));
    scene.check(expect![[r#"
        1 voter Stopping founder
        2 voter Stopping founder
        3 voter Running founder
    "#]]);
}

#[test]
fn an_ensemble_that_has_begun_takes_nothing_over() {
    let mut scene = three();
    scene.claim(4, left(4));
    scene.check(expect![[r#"
        volume claim data-demo-4 holds data of an earlier ensemble demo (uid u-0) and is not used for this one; give this ensemble another name, or delete that data with kubectl -n prod delete pvc -l zookeeper.ensemble.dev/ensemble-uid=u-0
    "#]]);
}

#[test]
fn the_claims_tell_who_votes_when_the_status_is_lost() {
    let mut scene = scene("voters: {replicas: 1}");
    let late =
        json!({"zookeeper.ensemble.dev/founder": null, "zookeeper.ensemble.dev/voted": "true"});
    scene.claim(1, json!({}));
    scene.claim(2, json!({"metadata": {"annotations": late}}));
    scene.claim(3, json!({"metadata": {"annotations": late}}));
    scene.claim(4, json!({}));
    let observed = scene.look().unwrap();
    let known = observed.known().unwrap();
    assert_eq!(known.voters().collect::<Vec<_>>(), [2, 3].map(ServerId));
    assert_eq!(known.role(ServerId(1)), None::<Role>, "it never had a vote");
}
