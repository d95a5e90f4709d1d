//! Invalid manifests, each with the complete error output.

use expect_test::{Expect, expect};
use operator::wanted::valid_spec::ValidSpec;
use operator::wanted::validate::{beyond_the_pod, parse, validate};

fn check(manifest: &str, expected: Expect) {
    let problems = match parse(manifest).and_then(|ensemble| validate(&ensemble)) {
        Ok(spec) => format!(
            "valid: {} voters, {} observers\n",
            spec.voters.replicas, spec.observers.replicas
        ),
        Err(problems) => problems
            .iter()
            .map(|problem| format!("{problem}\n"))
            .collect(),
    };
    expected.assert_eq(&problems);
}

/// A manifest with this spec.
fn spec(spec: &str) -> String {
    format!(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {{name: demo}}\nspec: {spec}\n"
    )
}

#[test]
fn the_shortest_manifest_has_three_voters() {
    check(
        &spec("{}"),
        expect![[r#"
        valid: 3 voters, 0 observers
    "#]],
    );
}

#[test]
fn one_voter_is_allowed_and_two_only_on_request() {
    check(
        &spec("{voters: {replicas: 1}}"),
        expect![[r#"
        valid: 1 voters, 0 observers
    "#]],
    );
    check(
        &spec("{voters: {replicas: 2}}"),
        expect![[r#"
            spec.voters.replicas: 2 voters tolerate no more failures than 1; use 1 or 3, or set spec.allowEvenVoters: true
        "#]],
    );
    check(
        &spec("{voters: {replicas: 2}, allowEvenVoters: true}"),
        expect![[r#"
        valid: 2 voters, 0 observers
    "#]],
    );
}

#[test]
fn no_voters_and_too_many() {
    check(
        &spec("{voters: {replicas: 0}}"),
        expect![[r#"
        spec.voters.replicas: 0 is too small; the minimum is 1
    "#]],
    );
    check(
        &spec("{voters: {replicas: 11}, observers: {replicas: 201}}"),
        expect![[r#"
        spec.observers.replicas: 201 is too large; the maximum is 200
        spec.voters.replicas: 11 is too large; the maximum is 9
    "#]],
    );
}

#[test]
fn an_even_number_of_voters() {
    check(
        &spec("{voters: {replicas: 4}}"),
        expect![[r#"
            spec.voters.replicas: 4 voters tolerate no more failures than 3; use 3 or 5, or set spec.allowEvenVoters: true
        "#]],
    );
}

#[test]
fn fields_that_do_not_exist() {
    check(
        &spec("{voters: {replica: 3}, observer: {replicas: 2}, colour: blue}"),
        expect![[r#"
            spec.colour: unknown field; known fields: access, aliases, allowEvenVoters, annotations, backup, config, follow, image, imagePullPolicy, imagePullSecrets, labels, moveLeaderOfEpoch, moveLeaderTo, networkPolicy, observers, pod, podDisruptionBudget, podMonitor, preferredLeaderZone, rebalance, repair, resources, restartedAt, restore, sasl, services, sites, storage, suspended, takeOver, tls, updatePolicy, voters
            spec.observer: unknown field; did you mean "observers"?
            spec.voters.replica: unknown field; did you mean "replicas"?
        "#]],
    );
}

#[test]
fn values_of_the_wrong_type() {
    check(
        &spec("{voters: {replicas: three}, observers: 2, allowEvenVoters: 'yes', image: 7}"),
        expect![[r#"
            spec.allowEvenVoters: is "yes"; expected true or false
            spec.image: is 7; expected a string. Put it in quotes
            spec.observers: is 2; expected a map of fields
            spec.voters.replicas: is "three"; expected a whole number
        "#]],
    );
}

#[test]
fn keys_that_the_operator_owns() {
    check(
        &spec(
            "{config: {clientPort: 2181, dataDir: /data, server.1: 'a:2888:3888', zookeeper.peerType: observer}}",
        ),
        expect![[r#"
            spec.config.clientPort: managed by the operator, because all members must have the same client port; remove it
            spec.config.dataDir: managed by the operator, because each member's data lives on its own volume; remove it
            spec.config.server.1: managed by the operator, because members join and leave with spec.voters.replicas and spec.observers.replicas; remove it
            spec.config.zookeeper.peerType: managed by the operator, because voters come from spec.voters, observers from spec.observers; remove it
        "#]],
    );
}

#[test]
fn lifetimes_that_leave_no_time_for_a_renewal() {
    check(
        &spec("{tls: {certificateLifetime: 10s, caLifetime: 20s}}"),
        expect![[r#"
        spec.tls.certificateLifetime: is too short: less than 20s leaves no time to renew a certificate
        spec.tls.caLifetime: must be at least three times certificateLifetime, so that there is time to replace the CA
    "#]],
    );
    check(
        &spec("{tls: {certificateLifetime: 24h, caLifetime: 95h}}"),
        expect![[r#"
        spec.tls.caLifetime: must be at least twice the sum of certificateLifetime and clientGracePeriod, so that clients get their time before the CA ends
    "#]],
    );
}

#[test]
fn a_key_cannot_hide_another_line() {
    check(
        &spec(r#"{config: {"a=1\nserver.9": "b:2888:3888"}}"#),
        expect![[r#"
            spec.config.a=1
            server.9: keys of zoo.cfg consist of letters, digits, ".", "_" and "-"
        "#]],
    );
}

#[test]
fn keys_that_do_not_exist_or_have_wrong_values() {
    check(
        &spec(
            "{config: {ticktime: 2000, snapCount: many, forceSync: 'maybe', quux: 1}, voters: {config: {syncLimit: 0}}}",
        ),
        expect![[r#"
            spec.config.forceSync: is "maybe", but it must be yes or no
            spec.config.quux: zoo.cfg has no such key
            spec.config.snapCount: is "many", but it must be a whole number of transactions from 2 to 2147483647
            spec.config.ticktime: zoo.cfg has no such key; did you mean "tickTime"?
            spec.voters.config.syncLimit: is "0", but it must be a whole number of ticks from 1 to 2147483647
        "#]],
    );
}

#[test]
fn values_need_no_quotes() {
    let config = "localSessionsEnabled: true, leaderServes: \"yes\", forceSync: no, tickTime: 2000, \"4lw.commands.whitelist\": \"*\"";
    check(
        &spec(&format!("{{config: {{{config}}}}}")),
        expect![[r#"
        valid: 3 voters, 0 observers
    "#]],
    );
    check(
        &spec("{config: {tickTime: [2000], initLimit: {a: 1}, snapCount: true}}"),
        expect![[r#"
            spec.config.initLimit: is a map of fields; expected a string, a number, true or false
            spec.config.tickTime: is a list; expected a string, a number, true or false
        "#]],
    );
}

#[test]
fn session_timeouts_that_contradict_each_other() {
    check(
        &spec("{config: {tickTime: 2000, maxSessionTimeout: 3000}}"),
        expect![[r#"
            spec.config: minSessionTimeout (4000 ms) is greater than maxSessionTimeout (3000 ms); the defaults are 2 and 20 times tickTime
        "#]],
    );
}

#[test]
fn storage_that_makes_no_sense() {
    check(
        &spec("{storage: {size: huge, whenScaledDown: Burn}, voters: {storage: {size: 0Gi}}}"),
        expect![[r#"
        spec.storage.whenScaledDown: "Burn" is not allowed; use one of Delete, Retain
    "#]],
    );
    check(
        &spec("{storage: {size: huge}, voters: {storage: {size: 0Gi}}}"),
        expect![[r#"
        spec.storage.size: "huge" is not a size; write a number with a unit, for example "10Gi"
        spec.voters.storage.size: "0Gi" is not a size; write a number with a unit, for example "10Gi"
    "#]],
    );
}

#[test]
fn a_memory_limit_in_thousandths() {
    check(
        &spec("{resources: {limits: {memory: 1500m}}}"),
        expect![[r#"
        spec.resources.limits.memory: "1500m" is less than a megabyte; write a unit such as Mi or Gi (m means thousandths)
    "#]],
    );
}

#[test]
fn another_kind_of_object() {
    check(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: Demo_1}\nspec: {replicas: 3}\n",
        expect![[r#"
            apiVersion: is "apps/v1"; write "zookeeper.ensemble.dev/v1beta1"
            kind: is "Deployment"; write "ZooKeeperEnsemble"
            metadata.name: "Demo_1" cannot be part of a host name; use lower-case letters, digits and "-", and start with a letter
            spec.replicas: unknown field; known fields: access, aliases, allowEvenVoters, annotations, backup, config, follow, image, imagePullPolicy, imagePullSecrets, labels, moveLeaderOfEpoch, moveLeaderTo, networkPolicy, observers, pod, podDisruptionBudget, podMonitor, preferredLeaderZone, rebalance, repair, resources, restartedAt, restore, sasl, services, sites, storage, suspended, takeOver, tls, updatePolicy, voters
        "#]],
    );
}

#[test]
fn not_a_manifest_at_all() {
    check(
        "just words",
        expect![[r#"
        not a ZooKeeperEnsemble: a manifest has apiVersion, kind, metadata and spec
    "#]],
    );
    check(
        "a: [1, 2",
        expect![[r#"
            not valid YAML: unclosed bracket '[' at line 1, column 4
        "#]],
    );
    check(
        "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\n",
        expect![[r#"
        metadata.name: is missing; every ensemble has a name
        spec: is missing; write "spec: {}" for three voters with default settings
    "#]],
    );
}

#[test]
fn one_ensemble_a_file() {
    let two = format!("{}---\n{}", spec("{}"), spec("{}"));
    check(
        &two,
        expect![[r#"
            more than one ensemble (demo, demo); use one file per ensemble
        "#]],
    );
}

#[test]
fn pod_settings_may_not_take_a_members_identity() {
    check(
        &spec(
            "{pod: {labels: {app.kubernetes.io/name: x, team: a}, overrides: {metadata: {annotations: {zookeeper.ensemble.dev/x: z}}, \
             spec: {hostname: h, restartPolicy: Never, volumes: [{name: data, emptyDir: {}}], \
             containers: [{name: zookeeper, image: other, args: [x], volumeMounts: [{name: x, mountPath: /data}]}]}}}}",
        ),
        expect![[r#"
            spec.pod.labels.app.kubernetes.io/name: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.metadata.annotations.zookeeper.ensemble.dev/x: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.hostname: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.restartPolicy: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.volumes[data]: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.containers[zookeeper].args: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.containers[zookeeper].volumeMounts[/data]: managed by the operator, which finds members by it; remove it
            spec.pod.overrides.spec.containers[zookeeper].image: set it with spec.image
        "#]],
    );
}

#[test]
fn overrides_that_are_no_pod_template() {
    check(
        &spec(
            "{voters: {pod: {overrides: {spec: {hostAlias: [], terminationGracePeriodSeconds: long}}}}}",
        ),
        expect![[r#"
            spec.voters.pod.overrides: is not a pod template: invalid type: string "long", expected i64
        "#]],
    );
    check(
        &spec(
            "{voters: {pod: {overrides: {spec: {hostAlias: [], containers: [{name: a, imge: b}]}}}}}",
        ),
        expect![[r#"
            spec.voters.pod.overrides.spec.containers[0].imge: a pod template has no such field, or the field is empty
            spec.voters.pod.overrides.spec.hostAlias: a pod template has no such field, or the field is empty
        "#]],
    );
    check(
        &spec("{pod: {overrides: 7, affinty: {}}}"),
        expect![[r#"
        spec.pod.affinty: unknown field; did you mean "affinity"?
        spec.pod.overrides: is 7; expected a map of fields
    "#]],
    );
}

#[test]
fn settings_of_kubernetes() {
    check(
        &spec(
            "{repair: {afterNodeLost: soon}, storage: {log: {size: 0}}, updatePolicy: {maxObserversAtOnce: 0}, \
             services: {client: {type: Magic}}, pod: {tolerations: [{key: a, operater: b}]}}",
        ),
        expect![[r#"
            spec.pod.tolerations[0].operater: unknown field; did you mean "operator"?
            spec.services.client.type: "Magic" is not allowed; use one of ClusterIP, NodePort, LoadBalancer
            spec.storage.log.size: is 0; expected a string. Put it in quotes
            spec.updatePolicy.maxObserversAtOnce: 0 is too small; the minimum is 1
        "#]],
    );
    check(
        &spec("{repair: {afterNodeLost: 0s}, storage: {log: {size: 0Gi}}}"),
        expect![[r#"
            spec.storage.log.size: "0Gi" is not a size; write a number with a unit, for example "10Gi"
            spec.repair.afterNodeLost: "0s" is not a duration; write for example "90s", "10m" or "2h"
        "#]],
    );
}

/// The status keeps accepted specs in this form. A release that cannot read it would abandon
/// ensembles whose current spec is invalid.
#[test]
fn what_the_first_release_has_kept_can_be_read() {
    let role = |replicas: u32| {
        let storage = r#"{"size":"10Gi","whenScaledDown":"Delete","whenDeleted":"Retain"}"#;
        format!(
            r#"{{"replicas":{replicas},"config":{{"tickTime":"1000"}},"storage":{storage},"resources":null,"pod":{{}},"overrides":[]}}"#
        )
    };
    let kept = format!(
        r#"{{"voters":{},"observers":{},"image":null,"restartedAt":null,"paused":false,"observersAtOnce":1,"replaceDamaged":true,"afterNodeLost":{{"secs":90,"nanos":0}}}}"#,
        role(3),
        role(0)
    );
    // Kubernetes has stored that release's default in the object.
    let manifest = spec(
        "{config: {tickTime: 1000}, repair: {afterNodeLost: 90s}, updatePolicy: {maxObserversAtOnce: 1}}",
    );
    let valid_spec = validate(&parse(&manifest).unwrap()).unwrap();
    let read = ValidSpec {
        name: valid_spec.name.clone(),
        namespace: valid_spec.namespace.clone(),
        ..serde_json::from_str(&kept).unwrap()
    };
    assert_eq!(read, valid_spec);
}

#[test]
fn a_share_is_a_number_or_a_percentage_and_is_kept_with_a_number_for_the_way_back() {
    let read = |share: &str| {
        let manifest = spec(&format!(
            "{{updatePolicy: {{maxObserversAtOnce: {share}}}}}"
        ));
        parse(&manifest).and_then(|it| validate(&it))
    };
    for (share, sizes) in [
        ("null", [1, 1, 8, 25]),
        ("3", [1, 3, 3, 3]),
        ("10%", [1, 1, 3, 10]),
        ("100%", [1, 3, 29, 99]),
    ] {
        let valid_spec = read(share).unwrap();
        assert_eq!(
            [1, 4, 30, 100].map(|it| valid_spec.observers_at_once.of(it)),
            sizes
        );
        let kept = serde_json::to_value(&valid_spec).unwrap();
        assert!(kept["observersAtOnce"].as_u64() >= Some(1), "{kept}");
        let back: ValidSpec = serde_json::from_value(kept).unwrap();
        assert_eq!(back.observers_at_once, valid_spec.observers_at_once);
    }
    for wrong in ["0", "51", "0%", "101%", "'5'", "1.5", "half", "[1]"] {
        let problems = read(wrong).unwrap_err();
        assert_eq!(problems[0].path, "spec.updatePolicy.maxObserversAtOnce");
    }
}

#[test]
fn a_roles_storage_is_merged_over_the_one_for_all() {
    let manifest = spec(
        "{storage: {size: 5Gi, storageClass: fast, whenScaledDown: Retain, log: {size: 1Gi, storageClass: log}}, \
          voters: {storage: {size: 50Gi, log: {size: 2Gi}}}}",
    );
    let valid_spec = validate(&parse(&manifest).unwrap()).unwrap();
    let text = |storage| serde_json::to_string(storage).unwrap();
    expect![[r#"{"size":"50Gi","storageClass":"fast","log":{"size":"2Gi","storageClass":"log"},"whenScaledDown":"Retain","whenDeleted":"Retain"}"#]].assert_eq(&text(&valid_spec.voters.storage));
    expect![[r#"{"size":"5Gi","storageClass":"fast","log":{"size":"1Gi","storageClass":"log"},"whenScaledDown":"Retain","whenDeleted":"Retain"}"#]].assert_eq(&text(&valid_spec.observers.storage));
}

#[test]
fn overrides_that_reach_beyond_the_pod_are_named() {
    let check = |overrides: &str, expected: Expect| {
        let manifest = spec(&format!("{{voters: {{pod: {{overrides: {overrides}}}}}}}"));
        let ensemble = parse(&manifest).unwrap();
        assert_eq!(validate(&ensemble).err(), None);
        let problems = beyond_the_pod(&ensemble.spec);
        let fields: String = problems.iter().map(|it| format!("{}\n", it.path)).collect();
        expected.assert_eq(&fields);
    };
    check(
        "{metadata: {annotations: {a: b}}, spec: {schedulerName: s, volumes: [{name: x, emptyDir: {}}], containers: \
          [{name: zookeeper, env: [{name: A, value: b}]}, {name: logs, image: i, volumeMounts: [{name: x, mountPath: /x}]}]}}",
        expect![[""]],
    );
    check(
        "{spec: {serviceAccountName: admin, automountServiceAccountToken: true, hostPID: true, nodeName: a, volumes: \
          [{name: x, secret: {secretName: s}}, {name: z, hostPath: {path: /}}], containers: [{name: zookeeper, securityContext: \
          {privileged: true}, envFrom: [{secretRef: {name: s}}], env: [{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}]}]}}",
        expect![[r#"
            spec.voters.pod.overrides.spec.automountServiceAccountToken
            spec.voters.pod.overrides.spec.hostPID
            spec.voters.pod.overrides.spec.nodeName
            spec.voters.pod.overrides.spec.serviceAccountName
            spec.voters.pod.overrides.spec.volumes[x].secret
            spec.voters.pod.overrides.spec.volumes[z].hostPath
            spec.voters.pod.overrides.spec.containers[zookeeper].envFrom
            spec.voters.pod.overrides.spec.containers[zookeeper].securityContext
            spec.voters.pod.overrides.spec.containers[zookeeper].env[A].valueFrom.secretKeyRef
        "#]],
    );
}

#[test]
fn node_ports_annotations_and_ephemeral_voters_that_cannot_work() {
    check(
        &spec(
            "{services: {client: {nodePort: 32181}, observers: {type: NodePort, nodePort: 32181}}, allowEvenVoters: true, \
             voters: {replicas: 2}, storage: {ephemeral: true, annotations: {a b: c, k8up.io/backup: d, zookeeper.ensemble.dev/voted: e}}}",
        ),
        expect![[r#"
            spec.voters.replicas: 2 voters with storage.ephemeral stop for good at the first restart; use 1 or 3
            spec.services.client.nodePort: needs type: LoadBalancer or NodePort
            spec.services.observers.nodePort: is also the port of services.client; choose another
            spec.storage.annotations.a b: is not a key of an annotation; write NAME or DOMAIN/NAME, with up to 63 letters, digits, "-", "_" and "." in NAME
            spec.storage.annotations.zookeeper.ensemble.dev/voted: managed by the operator, which finds members by it; remove it
        "#]],
    );
}

#[test]
fn the_plan_says_what_voters_without_volumes_risk() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (role, warns) in [("voters", true), ("observers", false)] {
        std::fs::write(
            &file,
            spec(&format!("{{{role}: {{storage: {{ephemeral: true}}}}}}")),
        )
        .unwrap();
        let plan = operator::plan_between(None, file.path()).unwrap();
        assert_eq!(plan.contains("lose their data"), warns, "{plan}");
    }
}
