//! The Kubernetes objects of an ensemble, as YAML.

use expect_test::{Expect, expect, expect_file};
use operator::crd::ZooKeeperEnsemble;
use operator::kubernetes::Settings;
use operator::kubernetes::objects::claim::claims;
use operator::kubernetes::objects::names;
use operator::kubernetes::objects::pod::pod;
use operator::kubernetes::objects::{Kind, Object, absent, member_config, shared};
use operator::membership::{Membership, Role, Server, ServerId};
use operator::observed::{Answer, Instance, Member, Observed, State};
use operator::wanted::desired::{Desired, desired};
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{parse, validate};

struct Scene {
    ensemble: ZooKeeperEnsemble,
    spec: ValidSpec,
    desired: Desired,
    settings: Settings,
}

fn scene(spec: &str) -> Scene {
    let text = format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, \
         metadata: {{name: demo, namespace: prod, uid: u-1}}, spec: {{{spec}}}}}"
    );
    let ensemble = parse(&text).unwrap();
    let settings = Settings {
        node_image: "registry.example/zookeeper-node:1".into(),
        zke_image: "zke:1".into(),
        cluster_domain: "cluster.local".into(),
        namespace: Some("zookeeper-operator".into()),
        operator: None,
        cluster_sets_users: false,
        any_pod_overrides: false,
    };
    let valid_spec = settings.complete(validate(&ensemble).unwrap());
    let desired = desired(&valid_spec);
    Scene {
        ensemble,
        spec: valid_spec,
        desired,
        settings,
    }
}

impl Scene {
    /// An ensemble with these committed members.
    fn with(&self, members: &[(u32, Role)]) -> Observed {
        let mut observed = Observed::default();
        let mut initial = Membership::default();
        for (id, role) in members {
            let (id, address) = (
                ServerId(*id),
                self.settings.address(&self.spec, ServerId(*id)),
            );
            let member = Member::new(*role, true, address.clone());
            observed.members.insert(id, member);
            initial.servers.insert(
                id,
                Server {
                    role: *role,
                    address,
                },
            );
        }
        observed.initial = Some(initial);
        observed
    }

    fn pod(&self, id: u32, role: Role) -> String {
        let Self {
            ensemble,
            spec,
            desired,
            settings,
        } = self;
        let pod = pod(ensemble, spec, desired, settings, ServerId(id), role);
        serde_yaml::to_string(&pod).unwrap()
    }

    fn names(&self, observed: &Observed) -> String {
        let Self {
            ensemble,
            spec,
            settings,
            ..
        } = self;
        let there = shared(ensemble, spec, settings, observed);
        let mut text: String = there
            .iter()
            .map(|it| format!("{:?} {}\n", it.kind(), it.name()))
            .collect();
        for (kind, name) in absent(ensemble, spec, settings, observed) {
            text.push_str(&format!("no {kind:?} {name}\n"));
        }
        text
    }

    fn object(&self, observed: &Observed, kind: Kind, name: &str) -> String {
        let objects = shared(&self.ensemble, &self.spec, &self.settings, observed);
        let object = objects
            .iter()
            .find(|it| it.kind() == kind && it.name() == name)
            .unwrap();
        let value = match object {
            Object::Service(it) => serde_yaml::to_string(it),
            Object::ConfigMap(it) => serde_yaml::to_string(it),
            Object::PodDisruptionBudget(it) => serde_yaml::to_string(it),
            Object::NetworkPolicy(it) => serde_yaml::to_string(it),
            Object::PodMonitor(it) => serde_yaml::to_string(it),
        };
        value.unwrap()
    }
}

/// The lines of a YAML text that contain one of the words.
fn lines_with(text: &str, words: &[&str]) -> String {
    let wanted = |line: &&str| words.iter().any(|word| line.contains(word));
    text.lines()
        .filter(wanted)
        .map(|line| format!("{}\n", line.trim()))
        .collect()
}

const THREE: [(u32, Role); 3] = [(1, Role::Voter), (2, Role::Voter), (3, Role::Voter)];

#[test]
fn a_pod_with_every_default() {
    expect_file!["golden/pod.yaml"].assert_eq(&scene("").pod(1, Role::Voter));
}

#[test]
fn a_pod_with_everything_set() {
    let spec = "image: 'other:2', imagePullPolicy: Always, imagePullSecrets: [{name: login}], \
        storage: {log: {size: 1Gi, storageClass: fast}}, resources: {requests: {cpu: 1}}, \
        pod: {labels: {team: a}, annotations: {note: b}, nodeSelector: {disk: ssd}, priorityClassName: high, runtimeClassName: gvisor, \
              tolerations: [{key: only, operator: Exists}], securityContext: {fsGroup: 2000}, \
              topologySpread: [{maxSkew: 2, topologyKey: rack, whenUnsatisfiable: DoNotSchedule}], \
              overrides: {spec: {terminationGracePeriodSeconds: 60, \
                containers: [{name: zookeeper, env: [{name: A, value: b}]}, {name: helper, image: 'helper:1'}]}}}, \
        observers: {replicas: 1, pod: {labels: {team: c}, affinity: {nodeAffinity: {}}}}";
    expect_file!["golden/pod-everything.yaml"].assert_eq(&scene(spec).pod(4, Role::Observer));
}

#[test]
fn claims_outlive_the_ensemble_unless_they_are_to_go_with_it() {
    let all = |spec: &str, founder| {
        let scene = scene(spec);
        let claims = claims(
            &scene.ensemble,
            &scene.spec,
            ServerId(2),
            Role::Voter,
            founder,
        );
        serde_yaml::to_string(&claims).unwrap()
    };
    expect_file!["golden/claims.yaml"].assert_eq(&all(
        "storage: {size: 20Gi, storageClass: slow, log: {size: 5Gi}}",
        true,
    ));
    let owned = all("storage: {whenDeleted: Delete}", false);
    expect![[r#"
        zookeeper.ensemble.dev/ensemble-uid: u-1
        uid: u-1
    "#]]
    .assert_eq(&lines_with(&owned, &["uid: u", "founder"]));
}

#[test]
fn there_is_no_budget_for_one_voter_and_nothing_for_no_observers() {
    let one = scene("voters: {replicas: 1}");
    let observed = one.with(&[(1, Role::Voter)]);
    expect![[r#"
        Service demo-headless
        Service demo-client
        Service demo-observers
        ConfigMap demo
        NetworkPolicy demo
        no Service demo-sites
        no PodDisruptionBudget demo-voters
        no PodDisruptionBudget demo-observers
        no PodMonitor demo
        no NetworkPolicy demo.backup
        no PodMonitor demo.backup
    "#]]
    .assert_eq(&one.names(&observed));
    let more = scene("observers: {replicas: 1}, networkPolicy: {enabled: false}");
    expect![[r#"
        Service demo-headless
        Service demo-client
        Service demo-observers
        ConfigMap demo
        PodDisruptionBudget demo-voters
        PodDisruptionBudget demo-observers
        no Service demo-sites
        no NetworkPolicy demo
        no PodMonitor demo
        no NetworkPolicy demo.backup
        no PodMonitor demo.backup
    "#]]
    .assert_eq(&more.names(&more.with(&THREE)));
    let off = scene("podDisruptionBudget: {enabled: false}");
    assert!(
        off.names(&off.with(&THREE))
            .contains("no PodDisruptionBudget demo-voters")
    );
}

#[test]
fn the_voters_budget_is_a_number_that_follows_their_count() {
    let budget = |voters: u32| {
        let scene = scene("");
        let voters: Vec<(u32, Role)> = (1..=voters).map(|id| (id, Role::Voter)).collect();
        let text = scene.object(
            &scene.with(&voters),
            Kind::PodDisruptionBudget,
            "demo-voters",
        );
        lines_with(&text, &["minAvailable", "maxUnavailable"])
    };
    assert_eq!(budget(3), "minAvailable: 2\n");
    assert_eq!(budget(5), "minAvailable: 4\n");
    let scene = scene("observers: {replicas: 3}");
    let text = scene.object(
        &scene.with(&THREE),
        Kind::PodDisruptionBudget,
        "demo-observers",
    );
    assert_eq!(
        lines_with(&text, &["minAvailable", "maxUnavailable"]),
        "maxUnavailable: 1\n"
    );
}

#[test]
fn a_pod_that_was_given_up_and_still_runs_makes_no_voter_dispensable() {
    let scene = scene("voters: {replicas: 5}");
    let five: Vec<(u32, Role)> = (1..=5).map(|id| (id, Role::Voter)).collect();
    let mut observed = scene.with(&five);
    // If Kubernetes counted it as healthy, two of the other four could be evicted.
    let given_up = observed.members.get_mut(&ServerId(5)).unwrap();
    (given_up.retired, given_up.pod.ready) = (true, Some(true));
    for known in [&mut observed.initial, &mut observed.committed] {
        known
            .iter_mut()
            .for_each(|it| drop(it.servers.remove(&ServerId(5))));
    }
    let text = scene.object(&observed, Kind::PodDisruptionBudget, "demo-voters");
    expect![[r#"
        minAvailable: 3
        - '1'
        - '2'
        - '3'
        - '4'
    "#]]
    .assert_eq(&lines_with(&text, &["minAvailable", "- '"]));
}

#[test]
fn a_future_voter_counts_when_it_has_caught_up() {
    let scene = scene("voters: {replicas: 5}");
    let mut observed = scene.with(&THREE);
    observed.committed = observed.initial.clone();
    let address = scene.settings.address(&scene.spec, ServerId(4));
    let future = Member::new(Role::Voter, false, address);
    observed.members.insert(ServerId(4), future);
    let answer = |state: State| Answer {
        state,
        zxid: 1 << 32,
        config_version: Some(0),
        ..Answer::default()
    };
    for (id, member) in &mut observed.members {
        member.instance = Instance::Running;
        let leads = *id == ServerId(3);
        member.answer = leads.then(|| answer(State::Leader));
    }
    let mut least = |state: State| {
        let future = observed.members.get_mut(&ServerId(4)).unwrap();
        future.answer = Some(answer(state));
        let text = scene.object(&observed, Kind::PodDisruptionBudget, "demo-voters");
        lines_with(&text, &["minAvailable"])
    };
    // It may never catch up, and must not hold up drains.
    assert_eq!(least(State::NotServing), "minAvailable: 2\n");
    assert_eq!(least(State::Follower), "minAvailable: 3\n");
}

#[test]
fn services_and_policy() {
    let spec = "observers: {replicas: 1}, networkPolicy: {clients: [{podSelector: {matchLabels: {app: shop}}}]}, \
        services: {client: {type: LoadBalancer, loadBalancerClass: inner, externalTrafficPolicy: Local, \
        annotations: {a: b}, labels: {c: d}, loadBalancerSourceRanges: [10.0.0.0/8]}}";
    let scene = scene(spec);
    let observed = scene.with(&THREE);
    let mut text = String::new();
    for (kind, name) in [
        (Kind::Service, "demo-headless"),
        (Kind::Service, "demo-client"),
        (Kind::Service, "demo-observers"),
        (Kind::ConfigMap, "demo"),
        (Kind::PodDisruptionBudget, "demo-voters"),
        (Kind::NetworkPolicy, "demo"),
    ] {
        text.push_str(&format!("---\n{}", scene.object(&observed, kind, name)));
    }
    expect_file!["golden/shared.yaml"].assert_eq(&text);
}

#[test]
fn an_ensemble_may_have_a_pod_monitor_of_its_own() {
    let scene = scene("podMonitor: {labels: {release: team}, intervalSeconds: 10}");
    expect![[r#"
        metadata:
          labels:
            app.kubernetes.io/instance: demo
            app.kubernetes.io/managed-by: zookeeper-operator
            app.kubernetes.io/name: zookeeper
            release: team
            zookeeper.ensemble.dev/ensemble: demo
          name: demo
          namespace: prod
          ownerReferences:
          - apiVersion: zookeeper.ensemble.dev/v1alpha1
            controller: true
            kind: ZooKeeperEnsemble
            name: demo
            uid: u-1
        spec:
          podMetricsEndpoints:
          - interval: 10s
            port: http-metrics
            relabelings:
            - action: replace
              sourceLabels:
              - __meta_kubernetes_pod_label_zookeeper_ensemble_dev_ensemble
              targetLabel: ensemble
            - action: replace
              sourceLabels:
              - __meta_kubernetes_pod_label_zookeeper_ensemble_dev_id
              targetLabel: member
          podTargetLabels:
          - zookeeper.ensemble.dev/role
          selector:
            matchLabels:
              app.kubernetes.io/managed-by: zookeeper-operator
              zookeeper.ensemble.dev/ensemble: demo
    "#]]
    .assert_eq(&scene.object(&scene.with(&THREE), Kind::PodMonitor, "demo"));
    assert!(scene.pod(1, Role::Voter).contains(names::OWN_MONITOR));
}

#[test]
fn anyone_may_be_a_client_unless_the_manifest_names_them() {
    let scene = scene("");
    let policy = scene.object(&scene.with(&THREE), Kind::NetworkPolicy, "demo");
    // Only the ports between members are closed.
    assert_eq!(policy.matches("from:").count(), 1, "{policy}");
}

fn config(scene: &Scene, observed: &Observed, id: u32) -> String {
    let map = member_config(
        &scene.ensemble,
        &scene.spec,
        &scene.desired,
        &scene.settings,
        observed,
        ServerId(id),
        "super:digest",
    );
    assert_eq!(
        map.metadata.name.as_deref(),
        Some(&*names::member_config("demo", ServerId(id)))
    );
    map.data.unwrap().remove(names::CONFIG_KEY).unwrap()
}

fn check_config(scene: &Scene, id: u32, words: &[&str], expected: Expect) {
    let text = config(scene, &scene.with(&THREE), id);
    expected.assert_eq(&lines_with(&text, words));
}

#[test]
fn a_members_configuration() {
    let scene = scene("storage: {log: {}}, config: {tickTime: 1000}");
    let text = config(&scene, &scene.with(&THREE), 1);
    expect_file!["golden/zoo.cfg"].assert_eq(&text);
}

#[test]
fn a_newcomer_that_nobody_knows_observes() {
    check_config(
        &scene(""),
        4,
        &["server.", "peerType"],
        expect![[r#"
            peerType=observer
            server.1:demo-1.demo-headless.prod.svc.cluster.local:2888:3888
            server.2:demo-2.demo-headless.prod.svc.cluster.local:2888:3888
            server.3:demo-3.demo-headless.prod.svc.cluster.local:2888:3888
            server.4:demo-4.demo-headless.prod.svc.cluster.local:2888:3888:observer
        "#]],
    );
}

#[test]
fn a_future_voter_keeps_the_membership_itself_from_its_first_start_on() {
    let scene = scene("");
    let mut observed = scene.with(&THREE);
    let address = scene.settings.address(&scene.spec, ServerId(4));
    let newcomer = Member::new(Role::Voter, false, address);
    observed.members.insert(ServerId(4), newcomer);
    expect![[r#"
        server.1:demo-1.demo-headless.prod.svc.cluster.local:2888:3888
        server.2:demo-2.demo-headless.prod.svc.cluster.local:2888:3888
        server.3:demo-3.demo-headless.prod.svc.cluster.local:2888:3888
        server.4:demo-4.demo-headless.prod.svc.cluster.local:2888:3888:observer
    "#]]
    .assert_eq(&lines_with(
        &config(&scene, &observed, 4),
        &["server.", "peerType"],
    ));
}

#[test]
fn without_a_leader_the_last_known_membership_counts() {
    let scene = scene("");
    let mut observed = scene.with(&THREE);
    let mut remembered = observed.initial.clone().unwrap();
    remembered.servers.remove(&ServerId(2));
    observed.remembered = Some(remembered);
    let text = config(&scene, &observed, 1);
    assert!(!text.contains("server.2"), "{text}");
    // There is a history, so a member with an empty disk must not begin another one.
    assert!(text.contains("\ndb.autocreate=false\n"), "{text}");
}

#[test]
fn a_change_of_the_pod_changes_the_hash_and_a_change_of_a_service_does_not() {
    let hash = |spec: &str| scene(spec).desired.voter.hash;
    let before = hash("");
    for spec in [
        "image: other",
        "pod: {nodeSelector: {a: b}}",
        "voters: {pod: {priorityClassName: high}}",
        "pod: {overrides: {spec: {dnsPolicy: Default}}}",
        "restartedAt: now",
    ] {
        assert_ne!(hash(spec), before, "{spec}");
    }
    for spec in [
        "observers: {replicas: 3, pod: {labels: {a: b}}}",
        "pod: {labels: {a: b}, annotations: {c: d}}",
        "services: {client: {type: NodePort}}",
        "storage: {size: 50Gi}",
        "repair: {afterNodeLost: 10m}",
        "updatePolicy: {pause: true}",
    ] {
        assert_eq!(hash(spec), before, "{spec}");
    }
}

#[test]
fn a_cluster_that_gives_users_gets_pods_without_one() {
    let mut scene = scene("pod: {securityContext: {fsGroup: 7}}");
    scene.settings.cluster_sets_users = true;
    let Scene {
        ensemble,
        spec,
        desired,
        settings,
    } = &scene;
    let pod = pod(ensemble, spec, desired, settings, ServerId(1), Role::Voter);
    let security = pod.spec.unwrap().security_context.unwrap();
    assert_eq!((security.run_as_user, security.run_as_group), (None, None));
    assert_eq!(
        (security.fs_group, security.run_as_non_root),
        (Some(7), Some(true))
    );
}

/// It would get another address when they return.
#[test]
fn the_service_of_the_observers_exists_without_them() {
    let has_service = |spec| {
        let scene = scene(spec);
        let all = shared(
            &scene.ensemble,
            &scene.spec,
            &scene.settings,
            &Observed::default(),
        );
        all.iter()
            .any(|it| it.kind() == Kind::Service && it.name() == "demo-observers")
    };
    assert!(has_service("services: {observers: {type: LoadBalancer}}"));
    assert!(has_service(""));
}

#[test]
fn no_voter_is_drained_while_another_is_ready_with_a_blocked_disk() {
    let scene = scene("");
    let mut observed = scene.with(&THREE);
    observed.committed = observed.initial.clone();
    for (id, state) in [
        (1, State::Follower),
        (2, State::Follower),
        (3, State::Leader),
    ] {
        let member = observed.members.get_mut(&ServerId(id)).unwrap();
        (member.instance, member.pod.ready) = (Instance::Running, Some(true));
        member.answer = Some(Answer {
            state,
            zxid: 1 << 32,
            config_version: Some(0),
            disk_blocked: id == 2,
            ..Answer::default()
        });
    }
    let mut least = |ready: bool| {
        observed.members.get_mut(&ServerId(2)).unwrap().pod.ready = Some(ready);
        let text = scene.object(&observed, Kind::PodDisruptionBudget, "demo-voters");
        lines_with(&text, &["minAvailable"])
    };
    // Without member 1 or 3 nothing could be committed.
    assert_eq!(least(true), "minAvailable: 3\n");
    // Kubernetes no longer counts it, and its own node can be drained.
    assert_eq!(least(false), "minAvailable: 2\n");
}

/// Of three nodes, one has a voter and the others have observers, as when a single voter grows. If
/// a new voter and the observers avoided each other, it could as well settle beside that voter. The
/// loss of one node would cost the quorum.
#[test]
fn observers_do_not_push_a_new_voter_to_the_node_of_another() {
    let it = scene("observers: {replicas: 2}");
    let made = |role: Role| {
        let id = ServerId(4);
        pod(&it.ensemble, &it.spec, &it.desired, &it.settings, id, role)
    };
    let avoids = |role: Role, other: Role| {
        let affinity = made(role).spec.unwrap().affinity.unwrap();
        let apart = affinity.pod_anti_affinity.unwrap();
        let terms = apart.preferred_during_scheduling_ignored_during_execution;
        let term = terms.unwrap().remove(0).pod_affinity_term;
        let wanted = term.label_selector.unwrap().match_labels.unwrap();
        let labels = made(other).metadata.labels.unwrap();
        wanted
            .iter()
            .all(|(key, value)| labels.get(key) == Some(value))
    };
    assert!(avoids(Role::Voter, Role::Voter));
    assert!(!avoids(Role::Voter, Role::Observer));
    // The scheduler also counts the preferences of the pods that a node already has.
    assert!(!avoids(Role::Observer, Role::Voter));
}

/// Member 1 has proposed to promote member 4, which then dies. A quorum needs all three others.
#[test]
fn the_budget_counts_a_voter_whose_promotion_is_in_flight() {
    let scene = scene("voters: {replicas: 5}");
    let mut observed = scene.with(&[1, 2, 3, 4].map(|id| (id, Role::Voter)));
    let mut committed = observed.initial.clone().unwrap();
    committed.servers.get_mut(&ServerId(4)).unwrap().role = Role::Observer;
    observed.committed = Some(committed);
    observed.members.get_mut(&ServerId(1)).unwrap().answer = Some(Answer {
        state: State::Leader,
        zxid: 1 << 32,
        epoch: Some(1),
        config_version: Some(0),
        proposes: true,
        ..Answer::default()
    });
    let objects = shared(&scene.ensemble, &scene.spec, &scene.settings, &observed);
    let budget = objects.iter().find(|it| it.name() == names::voters("demo"));
    let Some(Object::PodDisruptionBudget(budget)) = budget else {
        panic!("the voters have no budget");
    };
    let budget = serde_json::to_value(budget).unwrap();
    assert_eq!(budget["spec"]["minAvailable"], 3);
}
