//! A pod that seems to have failed, though its server follows again. A start would delete it for
//! its old template.

use operator::membership::ServerId;
use operator::observed::State;
use operator::plan::{Step, next};
use operator::wanted::desired::desired;
use serde_json::json;

use super::scene::{Scene, three, waiting};

/// The kubelet has not reported yet that member 1 runs, and its answer is lost.
fn recovered() -> Scene {
    let mut scene = three();
    scene.seen.pods.remove(0);
    scene.pod(1, waiting("CrashLoopBackOff", "", Some((137, ""))));
    scene.reports.remove(&ServerId(1));
    scene
}

fn step(scene: &Scene) -> Option<Step> {
    let spec = scene.spec();
    next(&spec, &desired(&spec), &scene.look().unwrap()).next
}

#[test]
fn it_stays_if_the_answer_of_its_leader_is_lost_too() {
    let mut scene = recovered();
    scene.tell(2, State::NotServing);
    scene.reports.remove(&ServerId(3));
    assert_eq!(step(&scene), None);
}

#[test]
fn it_stays_while_the_other_follower_is_about_to_end() {
    let mut scene = recovered();
    scene.seen.pods.remove(0);
    let deleted = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:10:00Z"}});
    scene.pod(2, deleted);
    assert_eq!(step(&scene), None);
}

/// Member 1 is really down. Nothing is committed, so the leader keeps member 2, and these answers
/// never change.
#[test]
fn it_is_started_if_a_follower_that_cannot_write_is_not_dropped() {
    let mut scene = recovered();
    let other = scene.reports.get_mut(&ServerId(2)).unwrap();
    other.answer.disk_blocked = true;
    let ids = vec![ServerId(1)];
    assert_eq!(step(&scene), Some(Step::Start { ids }));
}

#[test]
fn it_stays_if_the_third_voter_is_a_deposed_leader() {
    let mut scene = recovered();
    // Member 3 is cut off from the others and has not noticed. Member 2 was elected with the vote
    // of member 1.
    scene.tell(2, State::Leader);
    scene.reports.get_mut(&ServerId(2)).unwrap().answer.zxid = 2 << 32;
    assert_eq!(step(&scene), None);
}

#[test]
fn it_is_started_if_a_leader_that_cannot_write_does_not_hand_over() {
    let mut scene = recovered();
    let leader = scene.reports.get_mut(&ServerId(3)).unwrap();
    leader.answer.disk_blocked = true;
    let ids = vec![ServerId(1)];
    assert_eq!(step(&scene), Some(Step::Start { ids }));
}

/// The kubelet of member 2 is dead, but its server follows. Somebody has deleted its pod and claim
/// to have it replaced.
#[test]
fn it_does_not_wait_for_a_unrecoverable_voter_that_cannot_end() {
    let mut scene = recovered();
    let deleted = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:05:00Z"}});
    scene.seen.pods.remove(0);
    scene.pod(2, deleted.clone());
    scene.seen.claims.remove(1);
    scene.claim(2, deleted);
    scene.node(2, "Unknown");
    let ids = vec![ServerId(1)];
    assert_eq!(step(&scene), Some(Step::Start { ids }));
}

/// Member 2 is dead. Member 3 leads with the vote of member 1, but it is not heard and its pod is
/// not called ready.
fn unheard() -> Scene {
    let mut scene = recovered();
    scene.seen.pods.drain(..2);
    scene.reports.clear();
    for id in 2..=3 {
        scene.pod(id, json!({"status": {"conditions": []}}));
    }
    scene
}

#[test]
fn it_stays_while_the_nodes_are_cut_off_from_the_control_plane() {
    let mut scene = unheard();
    (1..=3).for_each(|id| scene.node(id, "Unknown"));
    assert_eq!(step(&scene), None);
    scene.ensemble.spec.repair.after_node_lost = Some("5m".into());
    assert_eq!(step(&scene), None);
}

#[test]
fn it_stays_if_one_answer_is_lost_before_its_new_leader_is_ready() {
    let scene = unheard();
    let (spec, mut observed) = (scene.spec(), scene.look().unwrap());
    // A pass notes this of a member that has only just fallen silent.
    let leader = observed.members.get_mut(&ServerId(3)).unwrap();
    leader.pod.is_joining = true;
    assert_eq!(next(&spec, &desired(&spec), &observed).next, None);
}

/// The old template names a Secret that does not exist, which the kubelet does not call a failure.
/// Nothing is committed without member 1, so these answers never change.
#[test]
fn a_pod_that_never_starts_gets_the_template_though_another_voter_cannot_write() {
    for blocked in [2, 3] {
        let mut scene = recovered();
        scene.seen.pods.pop();
        scene.pod(1, waiting("ContainerCreating", "", None));
        let other = scene.reports.get_mut(&ServerId(blocked)).unwrap();
        other.answer.disk_blocked = true;
        assert_eq!(step(&scene), Some(Step::Restart { id: ServerId(1) }));
    }
}

/// A wrong image has stopped the rollout at member 1. Now member 2 is away for a while, so there is
/// no leader. With their old pods members 2 and 3 will elect one.
#[test]
fn voters_without_a_leader_do_not_get_a_template_that_is_known_to_fail() {
    let unready = json!({"status": {"conditions": []}});
    let crashed = waiting("CrashLoopBackOff", "", Some((137, "")));
    for away in [unready.clone(), crashed] {
        let mut scene = three();
        scene.record(json!({"membership": {"version": "100000000", "voters": [1, 2, 3]}}));
        scene.seen.pods.clear();
        scene.reports.clear();
        let mut first = waiting("ImagePullBackOff", "", None);
        let hash = desired(&scene.spec()).voter.hash;
        first["metadata"] = json!({"annotations": {"zookeeper.ensemble.dev/template-hash": hash}});
        scene.pod(1, first);
        scene.pod(2, away);
        scene.pod(3, unready.clone());
        scene.tell(3, State::NotServing);
        assert_eq!(step(&scene), None);
    }
}

/// Member 1 rejected a setting, which has been taken back. The node of member 2 cannot start
/// containers. Member 3 shows that the template works, and needs member 1 for a quorum.
#[test]
fn a_template_that_one_voter_runs_with_is_not_withheld_because_another_fails() {
    let mut scene = three();
    scene.record(json!({"membership": {"version": "100000000", "voters": [1, 2, 3]}}));
    scene.seen.pods.clear();
    scene.reports.clear();
    scene.pod(1, waiting("CrashLoopBackOff", "", Some((2, ""))));
    let hash = desired(&scene.spec()).voter.hash;
    let broken = waiting("CreateContainerError", "", None);
    for (id, mut pod) in [(2, broken), (3, json!({"status": {"conditions": []}}))] {
        pod["metadata"] = json!({"annotations": {"zookeeper.ensemble.dev/template-hash": hash}});
        scene.pod(id, pod);
    }
    scene.tell(3, State::NotServing);
    let ids = vec![ServerId(1)];
    assert_eq!(step(&scene), Some(Step::Start { ids }));
}
