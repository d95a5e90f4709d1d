//! Volumes that are lost, damaged, left behind or too small.

use std::sync::Arc;

use expect_test::expect;
use k8s_openapi::jiff::Timestamp;
use operator::advice::{Cause, Remedy};
use operator::membership::ServerId;
use operator::observed::State;
use operator::plan::next;
use operator::wanted::desired::desired;
use serde_json::{Value, json};

use super::scene::{scene, three, waiting};

#[test]
fn a_pod_that_only_fits_where_its_lost_volume_is() {
    let mut scene = three();
    scene.reports.remove(&ServerId(2));
    scene.ensemble.spec.repair.after_node_lost = Some("5m".into());
    scene.seen.pods.remove(1);
    scene.pod(2, json!({
        "spec": {"nodeName": null, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-demo-2"}}]},
        "status": {"phase": "Pending", "containerStatuses": null, "conditions": [{
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "lastTransitionTime": "2026-01-01T00:01:00Z",
            "message": "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) had volume node affinity conflict."}]}}));
    scene.seen.claims.remove(1);
    scene.claim(2, json!({"spec": {"volumeName": "pv-2"}}));
    let volume = json!({"metadata": {"name": "pv-2"}, "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["z2"]}]}]}}}});
    scene.seen.volumes = vec![Arc::new(serde_json::from_value(volume).unwrap())];
    // A node in its zone exists, but is full.
    assert_eq!(scene.member(2).unrecoverable, None);
    scene.seen.nodes.remove(1);
    scene.check_plan(expect![[r#"
        replace member 2: the node that has its volume is lost
    "#]]);
}

#[test]
fn volumes_that_are_deleted_lost_or_damaged_condemn_their_member() {
    let change = |over: Value| {
        let mut scene = three();
        scene.seen.claims.remove(1);
        scene.claim(2, over);
        scene
    };
    change(json!({"metadata": {"deletionTimestamp": "2026-01-01T00:09:00Z"}})).check_plan(expect![
        [r#"
            replace member 2: its volume was deleted
        "#]
    ]);
    change(json!({"status": {"phase": "Lost"}})).check_plan(expect![[r#"
        replace member 2: its volume is lost
    "#]]);
    let mut damaged = three();
    damaged.seen.pods.remove(1);
    damaged.pod(
        2,
        waiting(
            "CrashLoopBackOff",
            "",
            Some((3, "log.1 is damaged at byte 7")),
        ),
    );
    damaged.reports.remove(&ServerId(2));
    damaged.check(expect![[r#"
        1 voter Running founder
        2 voter Failed founder unrecoverable(StorageDamaged)
          Volume: its data is damaged: log.1 is damaged at byte 7
        3 voter Running founder
    "#]]);
    damaged.check_plan(expect![[r#"
        replace member 2: its data is damaged
    "#]]);
    damaged.ensemble.spec.repair.replace_damaged = false;
    damaged.check_plan(expect![[r#"
        member 2 needs help: its data is damaged, and spec.repair.replaceDamaged is false; member 2: its data is damaged: log.1 is damaged at byte 7
    "#]]);
}

#[test]
fn a_server_that_runs_again_is_not_damaged_for_what_ended_it_long_ago() {
    let mut scene = three();
    scene.seen.pods.remove(1);
    // The kubelet has not noticed yet that there is a leader again.
    let mut status = waiting("", "", Some((3, "the disk was not mounted")));
    status["status"]["containerStatuses"][0]["state"] = json!({"running": {}});
    scene.pod(2, status);
    scene.check_plan(expect![[r#"
        waiting for member 2 to become ready; member 2: its data is damaged: the disk was not mounted
    "#]]);
}

#[test]
fn a_log_volume_belongs_to_its_member() {
    // The third member was only partly created, which counts as not created at all.
    let mut scene = scene("storage: {log: {size: 10Gi}}");
    scene.claim(1, json!({}));
    scene.claim_named("log", 1, json!({}));
    scene.claim(2, json!({}));
    scene.claim(
        3,
        json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/started": "false"}}}),
    );
    scene.claim_named("log", 4, json!({}));
    scene.check(expect![[r#"
        1 voter Stopped founder
        2 voter Stopped founder unrecoverable(VolumeDeleted)
          Volume: its volume was deleted
        4 observer Stopped retired replaced
    "#]]);
}

#[test]
fn what_is_left_without_a_volume_is_cleared_away() {
    let mut scene = three();
    scene.seen.claims.remove(1);
    scene.check(expect![[r#"
        1 voter Running founder
        2 voter Running retired replaced
        3 voter Running founder
    "#]]);
    scene.check_plan(expect![[r#"
        remove member 2 from the ensemble
    "#]]);
}

#[test]
fn a_replaced_member_goes_for_good_and_one_that_was_scaled_away_stays() {
    let retired =
        |why: &str| json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/retired": why}}});
    let mut scene = three();
    scene.claim(5, retired("scaled away"));
    scene.check_plan(expect![[r#"
        At rest
    "#]]);
    scene.claim(4, retired("replaced: its volume is lost"));
    scene.check(expect![[r#"
        1 voter Running founder
        2 voter Running founder
        3 voter Running founder
        4 observer Stopped founder retired replaced
        5 observer Stopped founder retired
    "#]]);
    scene.check_plan(expect![[r#"
        delete the data of member 4
    "#]]);
    // Its node is out of reach. Its volume exists as long as its pod does, and nothing waits for
    // that.
    scene.pod(
        4,
        json!({"metadata": {"deletionTimestamp": "2026-01-01T00:09:00Z"}}),
    );
    scene.check_plan(expect![[r#"
        At rest
    "#]]);
}

#[test]
fn volumes_grow() {
    let mut scene = three();
    scene.ensemble.spec.storage.size.0 = "10240Mi".into();
    scene.check_plan(expect![[r#"
        At rest
    "#]]);
    scene.ensemble.spec.storage.size.0 = "11Gi".into();
    scene.check_plan(expect![[r#"
        grow the volume of member 1
    "#]]);
}

/// Member 2 was written off with its node. Before it could be removed, member 1 lost its volume.
/// Now the node is back, and has ended the evicted pod.
#[test]
fn a_voter_that_was_written_off_is_started_if_the_quorum_is_lost_before_it_has_left() {
    let step = |phase: &str, voters: Value| {
        let mut scene = scene("repair: {afterNodeLost: 5m}");
        let retired = json!({"zookeeper.ensemble.dev/retired": "replaced: its node n2 is lost"});
        let claim = json!({"metadata": {"annotations": retired}, "status": {"phase": phase}});
        scene.claim(1, json!({"status": {"phase": "Lost"}}));
        scene.claim(2, claim);
        scene.claim(3, json!({}));
        scene.pod(3, json!({}));
        scene.tell(3, State::NotServing);
        scene.record(json!({"membership": {"version": "100000000", "voters": voters}}));
        let (spec, observed) = (scene.spec(), scene.look().unwrap());
        let step = next(&spec, &desired(&spec), &observed).next;
        step.map(|step| step.to_string())
    };
    let needed = step("Bound", json!([1, 2, 3]));
    assert_eq!(needed.as_deref(), Some("start member 2"));
    assert_eq!(step("Lost", json!([1, 2, 3])), None);
    assert_eq!(step("Bound", json!([1, 3])), None);
}

/// The same, but the disk of another voter hangs. Member 3 goes on leading, and commits nothing
/// without member 2.
#[test]
fn a_voter_that_was_written_off_is_started_if_another_cannot_write() {
    let said = |blocked: Option<u32>| {
        let mut scene = scene("repair: {afterNodeLost: 5m}");
        let retired = json!({"zookeeper.ensemble.dev/retired": "replaced: its node n2 is lost"});
        scene.claim(2, json!({"metadata": {"annotations": retired}}));
        for (id, state) in [(1, State::Follower), (3, State::Leader)] {
            scene.claim(id, json!({}));
            scene.pod(id, json!({}));
            scene.tell(id, state);
            let report = scene.reports.get_mut(&ServerId(id)).unwrap();
            report.answer.disk_blocked = blocked == Some(id);
        }
        let (spec, observed) = (scene.spec(), scene.look().unwrap());
        next(&spec, &desired(&spec), &observed).to_string()
    };
    assert_eq!(said(None), "remove member 2 from the ensemble");
    assert_eq!(said(Some(1)), "start member 2");
    assert_eq!(said(Some(3)), "start member 2");
}

/// A pod that finds no node. Kubernetes deletes its claim without waiting for it.
fn unscheduled() -> Value {
    let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable"});
    let status = json!({"phase": "Pending", "containerStatuses": null, "conditions": [condition]});
    json!({"spec": {"nodeName": null}, "status": status})
}

#[test]
fn the_storage_is_blamed_for_a_pending_claim_only_if_the_scheduler_blames_it() {
    for (why, cause) in [
        (
            "3 node(s) didn't match Pod's node affinity/selector",
            Cause::Unschedulable,
        ),
        (
            "1 node(s) had untolerated taint {a: b}, 2 Insufficient ephemeral-storage",
            Cause::Unschedulable,
        ),
        (
            "pod has unbound immediate PersistentVolumeClaims",
            Cause::VolumePending,
        ),
        (
            "3 node(s) didn't find available persistent volumes to bind",
            Cause::VolumePending,
        ),
        (
            "1 Insufficient cpu, 2 node(s) did not have enough free storage",
            Cause::VolumePending,
        ),
    ] {
        let (mut scene, mut pod) = (three(), unscheduled());
        pod["status"]["conditions"][0]["message"] =
            json!(format!("0/3 nodes are available: {why}."));
        scene.seen.claims.pop();
        scene.seen.pods.pop();
        scene.claim(
            3,
            json!({"spec": {"volumeName": null}, "status": {"phase": "Pending"}}),
        );
        scene.pod(3, pod);
        let advice = scene.member(3).advice.unwrap();
        let blames_storage = advice.remedies.contains(&Remedy::CorrectStorage);
        assert_eq!(
            (advice.cause, blames_storage),
            (cause, cause == Cause::VolumePending),
            "{why}"
        );
    }
}

/// The claim of member 3 found no volume, so somebody has deleted it. The others cannot begin
/// without it.
#[test]
fn a_pending_pod_does_not_keep_a_founder_from_getting_a_new_claim() {
    let mut scene = three();
    scene.record(json!({"initial": {"voters": [1, 2, 3]}}));
    scene.reports.clear();
    (1..=2).for_each(|id| scene.tell(id, State::NotServing));
    scene.seen.claims.pop();
    scene.seen.pods.pop();
    scene.pod(3, unscheduled());
    scene.check_plan(expect!["stop member 3\n"]);
    scene.seen.pods.pop();
    scene.check_plan(expect![
        "set up a new ensemble: members 1, 2 and 3 as voters\n"
    ]);
}

/// The nodes of members 1 and 2 are lost with their volumes, and somebody replaces the claims with
/// copies. These could elect one of themselves, though only member 3 has the latest writes.
#[test]
fn a_pending_pod_does_not_wait_for_a_copy_from_a_backup() {
    let mut scene = scene("");
    scene.record(json!({"membership": {"version": "100000000", "voters": [1, 2, 3]}}));
    (1..=2).for_each(|id| scene.pod(id, unscheduled()));
    scene.claim(3, json!({}));
    scene.pod(3, json!({}));
    scene.tell(3, State::NotServing);
    scene.check_plan(expect!["stop members 1 and 2\n"]);
    // The copies are there, and wait for their volumes.
    let home = json!({"zookeeper.ensemble.dev/home": "prod/the-original"});
    (1..=2).for_each(|id| scene.claim(id, json!({"metadata": {"annotations": home}})));
    scene.check_plan(expect!["stop members 1 and 2\n"]);
}

/// A server must write its `zoo.cfg` at the start if that has changed. Without room it ends before
/// it can answer.
#[test]
fn a_volume_grows_without_a_leader_if_its_server_cannot_start() {
    let mut scene = scene("voters: {replicas: 1}, storage: {size: 20Gi}");
    scene.record(json!({"membership": {"version": "100000000", "voters": [1]}}));
    scene.claim(1, json!({}));
    let end = Some((1, "no space left on device"));
    scene.pod(1, waiting("CrashLoopBackOff", "", end));
    scene.check_plan(expect!["grow the volume of member 1\n"]);
}

/// Three nodes have one voter each, and member 2 is replaced. While its pod exists, its node is no
/// better for the new voter than the others. Beside another voter, the loss of one node would cost
/// the quorum from then on.
#[test]
fn a_replacement_waits_until_the_old_pod_has_freed_its_node() {
    let said = |deleted: &str, node_ready: &str| {
        let mut scene = three();
        let retired = json!({"zookeeper.ensemble.dev/retired": "replaced: its volume was deleted"});
        scene.seen.claims.remove(1);
        scene.claim(2, json!({"metadata": {"annotations": retired}}));
        scene.seen.pods.remove(1);
        scene.pod(2, json!({"metadata": {"deletionTimestamp": deleted}}));
        scene.node(2, node_ready);
        let deleted: Timestamp = deleted.parse().unwrap();
        scene.seen.first_seen.insert(deleted, deleted);
        scene.reports.remove(&ServerId(2));
        for report in scene.reports.values_mut() {
            let membership = report.membership.as_mut().unwrap();
            membership.servers.remove(&ServerId(2));
        }
        let (spec, observed) = (scene.spec(), scene.look().unwrap());
        next(&spec, &desired(&spec), &observed).to_string()
    };
    let (just_now, long_ago) = ("2026-01-01T00:09:59Z", "2026-01-01T00:05:00Z");
    assert_eq!(said(just_now, "True"), "waiting for member 2 to stop");
    // These pods may never end.
    let goes_on = "create member 4 as a future voter";
    assert_eq!(said(just_now, "Unknown"), goes_on);
    assert_eq!(said(long_ago, "True"), goes_on);
}
