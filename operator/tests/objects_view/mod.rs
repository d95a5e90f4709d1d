//! Tests the conclusions that the operator draws from a cluster's objects. Each case changes a few
//! fields of real objects, and shows the result.

mod adoption;
mod failed_pods;
mod first_members;
#[allow(unreachable_pub)]
pub(crate) mod scene;
mod volumes;

use std::sync::Arc;

use expect_test::expect;
use operator::crd::ZooKeeperEnsembleStatus;
use operator::crd::status::MemberStatus;
use operator::kubernetes::objects::member_config;
use operator::kubernetes::objects_view::ask_at;
use operator::membership::ServerId;
use operator::observed::{Instance, State};
use operator::plan::next;
use operator::wanted::desired::desired;
use serde_json::json;

use scene::{Scene, config, container, scene, settings, three, waiting};

#[test]
fn members_that_run() {
    let scene = three();
    scene.check(expect![[r#"
        1 voter Running founder
        2 voter Running founder
        3 voter Running founder
    "#]]);
    let observed = scene.look().unwrap();
    assert_eq!(observed.leader(), Some(ServerId(3)));
    assert_eq!(observed.committed.unwrap().voters().count(), 3);
    let pod = &observed.members[&ServerId(2)].pod;
    assert_eq!(
        (pod.node.as_deref(), pod.zone.as_deref()),
        (Some("n2"), Some("z2"))
    );
    assert_eq!((pod.uid.as_deref(), pod.ready), (Some("pod-2"), Some(true)));
    assert_eq!(
        observed.members[&ServerId(2)].address.client(),
        "demo-2.demo-headless.prod.svc.cluster.local:2181"
    );
    assert_eq!(ask_at(&scene.seen)[&ServerId(2)], "10.0.0.2:2181");
}

#[test]
fn pods_that_are_gone_over_or_going() {
    let mut scene = scene("");
    scene.claim(1, json!({}));
    scene.claim(2, json!({}));
    scene.pod(2, json!({"status": {"phase": "Failed"}}));
    scene.claim(
        3,
        json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/started": "false"}}}),
    );
    scene.claim(4, json!({}));
    scene.pod(
        4,
        json!({"metadata": {"deletionTimestamp": "2026-01-01T00:09:00Z"}}),
    );
    scene.claim(5, json!({}));
    let evicted =
        json!([{"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}]);
    scene.pod(5, json!({"status": {"conditions": evicted}}));
    for (id, reason) in [(6, "TerminationByKubelet"), (7, "PreemptionByScheduler")] {
        scene.claim(id, json!({}));
        let pressed = json!([{"type": "DisruptionTarget", "status": "True", "reason": reason}]);
        scene.pod(id, json!({"status": {"conditions": pressed}}));
    }
    scene.check(expect![[r#"
        1 voter Stopped founder
        2 voter Stopped founder
        3 voter New founder
        4 observer Stopping founder
        5 observer Running founder evicted
        6 observer Running founder pressed
        7 observer Running founder pressed
    "#]]);
    assert!(!ask_at(&scene.seen).contains_key(&ServerId(2)));
}

#[test]
fn pods_in_trouble_say_what_to_do() {
    let mut scene = scene("");
    let cases = [
        waiting(
            "ImagePullBackOff",
            "Back-off pulling image \"nope:1\"",
            None,
        ),
        waiting("CreateContainerConfigError", "secret \"x\" not found", None),
        waiting(
            "CrashLoopBackOff",
            "back-off 10s",
            Some((1, "a line\nno space left on device\n")),
        ),
        waiting(
            "CrashLoopBackOff",
            "back-off 10s",
            Some((2, "tickTime: \"x\" is no number")),
        ),
        json!({"spec": {"nodeName": null}, "status": {"phase": "Pending", "containerStatuses": null, "conditions": [{
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
            "message": "0/3 nodes are available: 3 Insufficient cpu."}]}}),
        waiting("ContainerCreating", "", None),
    ];
    for (id, case) in (1..).zip(cases) {
        scene.claim(id, json!({}));
        scene.pod(id, case);
    }
    scene.check(expect![[r#"
        1 voter Failed founder
          Template: the image node:1 cannot be pulled: Back-off pulling image "nope:1"; correct spec.image or spec.imagePullSecrets
        2 voter Failed founder
          Template: its container cannot be created: secret "x" not found; correct spec.pod, spec.image or what they refer to
        3 voter Failed founder
          Crash: it died with exit code 1: no space left on device
        4 observer Failed founder
          Template: it rejects its configuration: tickTime: "x" is no number; correct spec.config
        5 observer Failed founder
          Scheduling: its pod cannot be scheduled: 0/3 nodes are available: 3 Insufficient cpu; free up resources on the nodes, or change resources, pod.affinity, pod.nodeSelector, pod.tolerations or storage
        6 observer Running founder
    "#]]);
}

#[test]
fn memory_that_was_not_enough() {
    let mut scene = scene("");
    scene.claim(1, json!({}));
    let mut status = container(json!({"running": {}}), false);
    status["lastState"] = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}});
    scene.pod(1, json!({"status": {"containerStatuses": [status]}}));
    scene.check(expect![[r#"
        1 voter Running founder
          Template: it was killed for using more memory than its limit; raise resources.limits.memory
    "#]]);
}

#[test]
fn a_lost_node_is_waited_for_unless_the_manifest_says_how_long() {
    let mut scene = three();
    scene.node(2, "Unknown");
    scene.reports.remove(&ServerId(2));
    scene.check(expect![[r#"
        1 voter Running founder
        2 voter Running founder
          Node: its node n2 is not ready (since 00:00:00 UTC); bring the node back, delete the Node once its machine is off, or set spec.repair.afterNodeLost
        3 voter Running founder
    "#]]);
    scene.check_plan(expect![[r#"
        waiting for member 2 to become ready; member 2: its node n2 is not ready (since 00:00:00 UTC); bring the node back, delete the Node once its machine is off, or set spec.repair.afterNodeLost
    "#]]);
    scene.ensemble.spec.repair.after_node_lost = Some("11m".into());
    assert_eq!(scene.member(2).unrecoverable, None, "not yet");
    scene.ensemble.spec.repair.after_node_lost = Some("10m".into());
    scene.check_plan(expect![[r#"
        replace member 2: its node n2 is lost
    "#]]);
    // Only the kubelet may be down while the member still serves.
    scene.tell(2, State::Follower);
    assert_eq!(scene.member(2).unrecoverable, None);
}

/// Only the kubelet is dead. Kubernetes deletes the pod after five minutes, and nobody ends its
/// server. The member is not healthy from then on, so growth and restarts wait for it.
#[test]
fn a_member_that_serves_in_a_deleted_pod_on_a_lost_node_is_replaced() {
    let mut scene = three();
    scene.node(2, "Unknown");
    scene.seen.pods.remove(1);
    let deleted = json!({"deletionTimestamp": "2026-01-01T00:05:30Z"});
    let unready = json!({"conditions": [{"type": "Ready", "status": "False"}]});
    scene.pod(2, json!({"metadata": deleted, "status": unready}));
    scene.ensemble.spec.voters.replicas = 5;
    scene.ensemble.spec.repair.after_node_lost = Some("10m".into());
    scene.check_plan(expect![[r#"
        replace member 2: its node n2 is lost
    "#]]);
}

#[test]
fn objects_of_others_stop_everything() {
    let mut unknown = scene("");
    unknown.claim(
        1,
        json!({"metadata": {"labels": {"zookeeper.ensemble.dev/ensemble-uid": null}}}),
    );
    unknown.check(expect![[r#"
        volume claim data-demo-1 does not say which ensemble its data belongs to (label zookeeper.ensemble.dev/ensemble-uid); delete it, or give this ensemble another name
    "#]]);
    let mut nameless = three();
    nameless.claim(
        4,
        json!({"metadata": {"labels": {"zookeeper.ensemble.dev/id": null}}}),
    );
    nameless.check(expect![[r#"
        volume claim data-demo-4 has lost its label zookeeper.ensemble.dev/id=4; restore it
    "#]]);
    let mut orphan = three();
    orphan.seen.pods.remove(0);
    orphan.pod(1, json!({"metadata": {"ownerReferences": []}}));
    orphan.check(expect![[r#"
        pod demo-1 is not owned by this ensemble, and no member starts until all such pods are gone; if it serves no clients, delete it with kubectl -n prod delete pod demo-1
    "#]]);
    let mut others = three();
    others.claim(
        9,
        json!({"metadata": {"name": "data-another-9", "labels": {"zookeeper.ensemble.dev/ensemble": "another"}}}),
    );
    assert_eq!(others.look().unwrap().members.len(), 3);
}

#[test]
fn what_only_carries_the_label_is_in_nobodys_way() {
    let mut scene = three();
    let copy = json!({"metadata": {"name": "demo-1-debug"}, "status": {"podIP": "10.0.0.99"}});
    scene.pod(1, copy);
    let of_a_client = json!({"metadata": {"name": "shop-7f9c-x2x4", "labels": {"zookeeper.ensemble.dev/id": null}}});
    scene.pod(1, of_a_client);
    scene.claim(2, json!({"metadata": {"name": "copy-of-data-demo-2"}}));
    scene.check_plan(expect![[r#"
        At rest
    "#]]);
    assert_eq!(ask_at(&scene.seen)[&ServerId(1)], "10.0.0.1:2181");
}

#[test]
fn a_wrong_template_then_a_right_one_starts_anew_without_a_leader() {
    let mut scene = scene("");
    for id in 1..=3 {
        scene.claim(id, json!({}));
        scene.pod(id, waiting("ImagePullBackOff", "", None));
    }
    // All members run with the current template, so only a person can help.
    scene.check_plan(expect![[r#"
        waiting for members 1, 2 and 3 to elect a leader; member 1: the image node:1 cannot be pulled; correct spec.image or spec.imagePullSecrets; member 2: the image node:1 cannot be pulled; correct spec.image or spec.imagePullSecrets; member 3: the image node:1 cannot be pulled; correct spec.image or spec.imagePullSecrets
    "#]]);
    // The pods have an older template ("old").
    let spec = scene.spec();
    let plan = next(&spec, &desired(&spec), &scene.look().unwrap());
    assert_eq!(plan.to_string(), "start members 1, 2 and 3");
    // They run but serve nobody, so they are restarted one by one.
    let mut scene = three();
    scene.reports.clear();
    scene.seen.pods.clear();
    for id in 1..=3 {
        scene.pod(id, scene::unready());
    }
    scene.tell(1, State::NotServing);
    let spec = scene.spec();
    let plan = next(&spec, &desired(&spec), &scene.look().unwrap());
    assert_eq!(plan.to_string(), "restart member 1");
    assert_eq!(scene.member(1).instance, Instance::Running);
    // Silent members that the kubelets find ready are left alone.
    let mut scene = three();
    scene.reports.clear();
    let plan = next(&spec, &desired(&spec), &scene.look().unwrap());
    assert_eq!(plan.next, None);
}

#[test]
fn members_that_never_met_get_the_names_of_now() {
    let mut scene = three();
    scene.record(json!({"initial": {"voters": [1, 2, 3]}}));
    scene.reports.clear();
    scene.seen.pods.clear();
    let lines = |domain: &str| -> String {
        let line =
            |id| format!("server.{id}:demo-{id}.demo-headless.prod.svc.{domain}:2888:3888\n");
        (1..=3).map(line).collect()
    };
    for id in 1..=3 {
        scene.pod(id, json!({"status": {"conditions": []}}));
        scene.tell(id, State::NotServing);
    }
    let mut files = |domain: &str| {
        let file = lines(domain);
        scene.seen.configs = (1..=3).map(|id| config(id, &file)).collect();
        scene.member(1).stale_file
    };
    assert!(files("wrong.domain"));
    assert!(!files("cluster.local"));
}

#[test]
fn a_configuration_that_says_an_old_role_is_written_anew() {
    let mut scene = three();
    let config = |text: &str| config(2, text);
    scene.seen.configs = vec![config("tickTime=2000\npeerType=observer\n")];
    scene.check_plan(expect!["rewrite the configuration of member 2\n"]);
    let whole = "db.autocreate=false\nserver.1:a:1:2\nserver.2:b:1:2\n";
    scene.seen.configs = vec![config(whole)];
    scene.check_plan(expect!["At rest\n"]);
    // If both had empty disks it would begin a new history with the other one, although the third
    // has the data.
    scene.seen.configs = vec![config("server.1:a:1:2\nserver.2:b:1:2\n")];
    scene.check_plan(expect!["rewrite the configuration of member 2\n"]);
    // With an empty disk it would elect itself.
    scene.seen.configs = vec![config("server.2:b:1:2\n")];
    scene.check_plan(expect!["rewrite the configuration of member 2\n"]);
    // It does not serve, and its file may be the reason.
    scene.seen.configs = vec![config("tickTime=2000\npeerType=observer\n")];
    scene.seen.pods.remove(1);
    scene.pod(2, scene::unready());
    scene.tell(2, State::NotServing);
    scene.check_plan(expect!["restart member 2\n"]);
}

#[test]
fn a_lone_voter_that_leads_under_a_wrong_name_gets_the_right_one_before_others_look_for_it() {
    let mut scene = scene("voters: {replicas: 3}");
    scene.claim(1, json!({}));
    scene.pod(1, json!({}));
    scene.tell(1, State::Leader);
    let report = scene.reports.get_mut(&ServerId(1)).unwrap();
    let alone = report.membership.as_mut().unwrap();
    alone.servers.retain(|id, _| *id == ServerId(1));
    scene.check_plan(expect!["create member 2 as a future voter\n"]);
    scene.claim(
        2,
        json!({"metadata": {"annotations": {"zookeeper.ensemble.dev/started": null}}}),
    );
    scene.check_plan(expect!["update the members' addresses in the membership\n"]);
}

#[test]
fn a_pod_that_went_from_a_cordoned_node_was_drained() {
    let mut scene = three();
    let member = |id: u32| MemberStatus {
        id,
        pod_uid: Some(format!("pod-before-{id}")),
        node: Some(format!("n{id}")),
        ..MemberStatus::default()
    };
    let mut status = ZooKeeperEnsembleStatus {
        members: vec![member(2), member(3)],
        ..ZooKeeperEnsembleStatus::default()
    };
    scene.ensemble.status = Some(status.clone());
    let cordon = |scene: &mut Scene, id: u32| {
        let name = Some(format!("n{id}"));
        let mut nodes = scene.seen.nodes.iter_mut();
        let node = nodes.find(|node| node.metadata.name == name).unwrap();
        Arc::make_mut(node).spec = serde_json::from_value(json!({"unschedulable": true})).unwrap();
    };
    let drained = |scene: &Scene| -> Vec<u32> {
        let observed = scene.look().unwrap();
        let evicted = observed
            .members
            .iter()
            .filter(|(_, member)| member.disruption.is_some());
        evicted.map(|(id, _)| id.0).collect()
    };
    assert_eq!(
        drained(&scene),
        [0; 0],
        "a pod that is no more is not enough"
    );
    cordon(&mut scene, 1);
    cordon(&mut scene, 3);
    assert_eq!(drained(&scene), [3]);
    status.members[1].pod_uid = Some("pod-3".into());
    scene.ensemble.status = Some(status);
    assert_eq!(drained(&scene), [0; 0], "it is there still");
}

#[test]
fn an_address_that_leads_to_another_by_now_is_no_answer() {
    let mut scene = three();
    // Members 1 and 3 were on a machine that has just restarted, and their pods have swapped
    // addresses.
    scene.hear(1, 2, "demo", State::Follower);
    scene.hear(3, 3, "another", State::Leader);
    let observed = scene.look().unwrap();
    let answers = observed.members.values();
    let states: Vec<Option<State>> = answers.map(|member| member.state()).collect();
    assert_eq!(states, [None, Some(State::Follower), None]);
    assert_eq!(observed.committed, None);
}

#[test]
fn a_server_that_joins_another_ensemble_is_no_spare_voter() {
    let step = |scene: &Scene| {
        let spec = scene.spec();
        let plan = next(&spec, &desired(&spec), &scene.look().unwrap());
        plan.to_string()
    };
    let mut scene = three();
    assert_eq!(step(&scene), "restart member 1");
    // Member 2 is down, and the kubelet has not said so yet. Its address now leads to server 2 of
    // another ensemble, which follows a single voter and is not in the membership yet. The first
    // version of a membership is the same everywhere.
    scene.hear(2, 2, "another", State::Follower);
    let report = scene.reports.get_mut(&ServerId(2)).unwrap();
    let servers = &mut report.membership.as_mut().unwrap().servers;
    servers.retain(|id, _| id.0 == 1);
    let waits = "cannot restart member 1 yet: member 2 is not serving";
    assert_eq!(step(&scene), waits);
}

#[test]
fn a_member_that_answers_runs_whatever_the_kubelet_said_last() {
    let mut scene = scene("");
    scene.claim(1, json!({}));
    scene.pod(1, waiting("CrashLoopBackOff", "", Some((137, ""))));
    assert_eq!(scene.member(1).instance, Instance::Failed);
    scene.tell(1, State::Follower);
    assert_eq!(scene.member(1).instance, Instance::Running);
}

/// The network between the control plane and the nodes is down. The members still reach each other
/// and their clients.
#[test]
fn voters_on_nodes_that_are_cut_off_from_the_control_plane_are_left_alone() {
    let mut scene = scene("config: {tickTime: 3000}");
    for id in 1..=3 {
        scene.claim(id, json!({}));
        let unready = json!([{"type": "Ready", "status": "False", "reason": "NodeLost"}]);
        scene.pod(id, json!({"status": {"conditions": unready}}));
        scene.node(id, "Unknown");
    }
    let status = json!({"initial": {"voters": [1, 2, 3]}, "membership": {"version": "5", "voters": [1, 2, 3]}});
    scene.record(status);
    let spec = scene.spec();
    let plan = next(&spec, &desired(&spec), &scene.look().unwrap());
    expect!["waiting for members 1, 2 and 3 to elect a leader"].assert_eq(&plan.to_string());
}

#[test]
fn a_failed_pod_stays_while_the_leader_could_have_no_quorum_without_it() {
    let mut scene = three();
    // Member 1 runs again and follows. The kubelet has not reported that yet, and its answer is
    // lost.
    scene.seen.pods.remove(0);
    scene.pod(1, waiting("CrashLoopBackOff", "", Some((137, ""))));
    scene.reports.remove(&ServerId(1));
    let spec = scene.spec();
    let plan = |scene: &Scene| next(&spec, &desired(&spec), &scene.look().unwrap());
    // The pods have an older template, so the start deletes this one.
    assert_eq!(plan(&scene).to_string(), "start member 1");
    scene.tell(2, State::NotServing);
    assert_eq!(plan(&scene).next, None);
    // If it is really down, the leader soon gives up.
    scene.tell(3, State::NotServing);
    assert_eq!(plan(&scene).to_string(), "start member 1");
}

#[test]
fn a_leader_of_long_ago_lets_no_voter_be_restarted_that_it_does_not_know() {
    // Member 3 led when its machine was suspended, and member 4 has replaced it. Now member 1 is
    // dead. Members 2 and 4 serve, but the answer of 2 is lost, and the node of 4 is cut off from
    // the control plane.
    let mut scene = scene("");
    let voter = json!({"labels": {"zookeeper.ensemble.dev/role": "voter"}});
    for (id, ready) in [(1, "False"), (2, "True"), (4, "False")] {
        let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
        scene.claim(id, json!({"metadata": voter}));
        scene.pod(id, json!({"metadata": voter, "status": status}));
    }
    scene.node(4, "Unknown");
    let retired = json!({"zookeeper.ensemble.dev/retired": "replaced: its node n3 is lost"});
    scene.claim(3, json!({"metadata": {"annotations": retired}}));
    scene.pod(
        3,
        json!({"metadata": {"deletionTimestamp": "2026-01-01T00:05:00Z"}}),
    );
    let status = json!({"membership": {"version": "200000005", "voters": [1, 2, 4]}});
    scene.record(status.clone());
    scene.tell(3, State::Leader);
    let (spec, observed) = (scene.spec(), scene.look().unwrap());
    assert_eq!(next(&spec, &desired(&spec), &observed).next, None);
    // The budget, the status and the members' files are made from this.
    assert_eq!(observed.known(), observed.remembered.as_ref());
    // After a restore from a backup a quorum has the older membership.
    let mut restored = three();
    restored.record(status);
    assert!(restored.look().unwrap().committed.is_some());
}

/// The control plane has lost the nodes, and calls their pods not ready. Pods are read live, but
/// nodes are not.
#[test]
fn voters_that_are_cut_off_are_left_alone_though_the_cache_of_nodes_is_late() {
    let mut scene = three();
    scene.reports.clear();
    scene.seen.pods.clear();
    for id in 1..=3 {
        let unready = json!([{"type": "Ready", "status": "False"}]);
        scene.pod(id, json!({"status": {"conditions": unready}}));
    }
    scene.record(json!({"membership": {"version": "5", "voters": [1, 2, 3]}}));
    let (spec, observed) = (scene.spec(), scene.look().unwrap());
    assert_eq!(next(&spec, &desired(&spec), &observed).next, None);
}

/// All connections pass through a proxy that does not start. The server's own probe does not need
/// it.
#[test]
fn a_corrected_template_reaches_a_lone_voter_behind_a_broken_sidecar() {
    let mut scene = scene("voters: {replicas: 1}");
    let server = container(json!({"running": {}}), true);
    let mut proxy = container(json!({"waiting": {"reason": "CrashLoopBackOff"}}), false);
    proxy["name"] = json!("proxy");
    let unready = json!([{"type": "Ready", "status": "False"}]);
    let status = json!({"conditions": unready, "containerStatuses": [server, proxy]});
    scene.claim(1, json!({}));
    scene.pod(1, json!({"status": status}));
    scene.node(1, "True");
    scene.record(json!({"membership": {"voters": [1]}}));
    let (spec, observed) = (scene.spec(), scene.look().unwrap());
    let plan = next(&spec, &desired(&spec), &observed);
    assert_eq!(plan.to_string(), "restart member 1");
}

/// The file of member 1 was rewritten while the manifest had a mistake, which was then taken back.
/// So its pod is up to date. Now its container has restarted, and has read that file.
#[test]
fn a_setting_that_was_taken_back_does_not_stay_in_a_rewritten_file() {
    let wrong = scene("config: {tickTime: 3000}").spec();
    let mut scene = three();
    let (spec, before) = (scene.spec(), scene.look().unwrap());
    let file = member_config(
        &scene.ensemble,
        &wrong,
        &desired(&wrong),
        &settings(),
        &before,
        ServerId(1),
        "super:digest",
    );
    scene.seen.configs.push(Arc::new(file));
    let desired = desired(&spec);
    let failed = waiting("CrashLoopBackOff", "", Some((2, "a wrong setting")));
    scene.seen.pods.clear();
    for (id, mut pod) in [(1, failed), (2, json!({})), (3, json!({}))] {
        let hash = &desired.voter.hash;
        pod["metadata"] = json!({"annotations": {"zookeeper.ensemble.dev/template-hash": hash}});
        scene.pod(id, pod);
    }
    scene.reports.remove(&ServerId(1));
    let plan = next(&spec, &desired, &scene.look().unwrap());
    assert_eq!(plan.to_string(), "start member 1");
}
