//! The advice of `move-in` for StatefulSets like those of the usual charts.

use serde_json::{Value, from_value, json};
use zke::ensemble::move_in::advice::{Found, advise};
use zke::ensemble::move_in::logins;

fn found(first_id: u32, env: &[(&str, &str)]) -> Found {
    let env: Vec<Value> = env
        .iter()
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect();
    let set = json!({
        "metadata": {"name": "zk", "namespace": "prod"},
        "spec": {
            "replicas": 3, "serviceName": "zk-headless", "selector": {"matchLabels": {"app": "zk"}},
            "template": {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "zk", "image": "zookeeper:3.9", "env": env}]}},
            "volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": "8Gi"}}}}],
        },
        "status": {"replicas": 3, "readyReplicas": 3},
    });
    let services = [
        ("zk-headless", "zk", 2181),
        ("zk", "zk", 2181),
        ("zk-metrics", "zk", 9141),
        ("other", "other", 2181),
    ];
    let services = services.map(|(name, app, port)| json!({"metadata": {"name": name}, "spec": {"selector": {"app": app}, "ports": [{"port": port}]}}));
    let lines = [0, 1, 2].map(|it| {
        format!(
            "server.{}=zk-{it}.zk-headless:2888:3888:participant\n",
            first_id + it
        )
    });
    Found {
        set: from_value(set).unwrap(),
        config: Ok(lines.concat() + "version=0"),
        probed: [].into(),
        passwords: [].into(),
        config_maps: Vec::new(),
        services: from_value(json!(services)).unwrap(),
        policies: Vec::new(),
    }
}

#[test]
fn the_manifest_has_the_services_the_volume_and_the_settings() {
    let env = [
        ("ZOO_SERVERS", "server.1=…"),
        ("ZOO_SYNC_LIMIT", "3"),
        (
            "ZOO_CFG_EXTRA",
            "maxSessionTimeout=90000 quorumListenOnAllIPs=true",
        ),
        (
            "JVMFLAGS",
            "-Xmx1g -Djute.maxbuffer=4194304 -Dzookeeper.DigestAuthenticationProvider.superDigest=super:LEAK",
        ),
    ];
    let advice = advise(&found(1, &env), "new");
    let spec = json!({
        "voters": {"replicas": 3},
        "config": {"initLimit": "5", "syncLimit": "3", "maxSessionTimeout": "90000", "jute.maxbuffer": "4194304"},
        "aliases": [{"service": "zk-headless", "hosts": "zk"}, {"service": "zk"}],
        "takeOver": {"statefulSet": "zk", "seats": 0, "finish": false},
        "storage": {"size": "8Gi"},
    });
    assert_eq!(
        (advice.obstacles.len(), advice.objects.len()),
        (0, 1),
        "{advice:?}"
    );
    assert_eq!(advice.objects[0]["spec"], spec);
    assert!(!format!("{advice:?}").contains("LEAK"));
}

#[test]
fn a_mounted_file_counts_and_ids_may_begin_at_zero() {
    let mut found = found(0, &[("ZOO_TICK_TIME", "1")]);
    let file =
        "\u{feff}skipACL = yes\r\n# initLimit=1\r\nreconfigEnabled=true\r\ndataDir=/data\r\n";
    found.config_maps = from_value(json!([{"data": {"zoo.cfg": file}}])).unwrap();
    let advice = advise(&found, "new");
    assert_eq!(advice.obstacles, [""; 0]);
    assert_eq!(
        advice.objects[0]["spec"]["config"],
        json!({"skipACL": "yes"})
    );
}

#[test]
fn only_pods_that_are_isolated_get_a_policy() {
    for (app, objects) in [("zk", 2), ("other", 1)] {
        let mut found = found(1, &[("ZOO_ENABLE_QUORUM_AUTH", "no")]);
        found.policies =
            from_value(json!([{"spec": {"podSelector": {"matchLabels": {"app": app}}}}])).unwrap();
        let advice = advise(&found, "new");
        assert_eq!((advice.obstacles.len(), advice.objects.len()), (0, objects));
    }
}

#[test]
fn each_obstacle_is_named() {
    let check = |found: &Found, name, words| {
        let obstacles = advise(found, name).obstacles;
        assert!(obstacles.concat().contains(words), "{words}: {obstacles:?}");
    };
    check(
        &found(1, &[("ZOO_TLS_QUORUM_ENABLE", "true")]),
        "new",
        "TLS between servers",
    );
    check(&found(1, &[]), "zk", "another name");
    for (from, to, words) in [
        ("server.3", "server.7", "not consecutive"),
        ("participant", "observer", "server 1 is an observer"),
        (":2888", ":2889", "other ports"),
        ("zk-1.zk-headless", "10.0.0.1", "not as zk-1.zk-headless"),
        ("server.3", "server.2", "fewer than three"),
        (
            "version",
            "server.4=zk-3.zk-headless:2888:3888\nversion",
            "3 replicas, but lists 4",
        ),
    ] {
        let mut found = found(1, &[]);
        found.config = found.config.map(|it| it.replace(from, to));
        check(&found, "new", words);
    }
}

fn probed(mut found: Found, pairs: Value) -> Found {
    found.probed = from_value(pairs).unwrap();
    found
}

/// Changes the template of the pods.
fn with_pod(mut found: Found, edit: impl FnOnce(&mut Value)) -> Found {
    let mut pod = json!(found.set.spec.template.spec);
    edit(&mut pod);
    found.set.spec.template.spec = from_value(pod).unwrap();
    found
}

#[test]
fn the_running_server_has_the_last_word_and_no_note_doubts_it() {
    for (flag, measured, copied) in [
        ("", "10485760", json!("10485760")),
        ("", "1048576", json!(null)),
        ("-Djute.maxbuffer=4000000", "4194304", json!("4000000")),
        ("-Djute.maxbuffer=4000000", "10485760", json!("10485760")),
        ("-Djute.maxbuffer=4000000", "1048576", json!(null)),
        (
            "-Djute.maxbuffer=0x7fffffff",
            "67108864",
            json!("0x7fffffff"),
        ),
    ] {
        let script = json!([
            "sh",
            "-c",
            format!("# -Dsnap.x=1\nOPTS=\"{flag}\" exec start")
        ]);
        let found = with_pod(found(1, &[]), |it| it["containers"][0]["command"] = script);
        let answers = json!({
            "jute.maxbuffer": measured, "maxClientCnxns": "0", "secureClientPort": "-1", "dataDir": "/d", "sasl": "false",
        });
        let advice = advise(&probed(found, answers), "new");
        let config = &advice.objects[0]["spec"]["config"];
        assert_eq!(
            (advice.obstacles.len(), advice.notes.len()),
            (0, 1),
            "{advice:?}"
        );
        assert_eq!(
            [&config["jute.maxbuffer"], &config["maxClientCnxns"]],
            [&copied, &json!("0")]
        );
    }
}

#[test]
fn logins_come_with_their_secret() {
    let users = [("ZOO_SERVER_USERS", "a, b")];
    let in_file = json!({"name": "ZOO_SERVER_PASSWORDS_FILE", "value": "/secrets/list"});
    let in_key = json!({"name": "ZOO_SERVER_PASSWORDS", "valueFrom": {"secretKeyRef": {"name": "old", "key": "list"}}});
    let projected = json!([{"name": "s", "projected": {"sources": [{"secret": {"name": "old"}}]}}]);
    for (variable, volumes) in [(in_file, projected), (in_key, json!([]))] {
        let found = with_pod(found(1, &users), |pod| {
            pod["containers"][0]["env"]
                .as_array_mut()
                .unwrap()
                .push(variable);
            pod["volumes"] = volumes;
        });
        let mut found = probed(found, json!({"sasl": "true"}));
        assert!(logins::secrets(&found.set).iter().eq(["old"]));
        let advice = advise(&found, "new");
        assert!(
            advice.objects.len() == 1
                && advice
                    .notes
                    .concat()
                    .contains("Create the Secret new-users")
        );

        // "x,y"
        let secrets =
            [from_value(json!({"metadata": {"name": "old"}, "data": {"list": "eCx5"}})).unwrap()];
        found.passwords = logins::passwords(&found.set, &["a", "b"], &[], &secrets);
        let advice = advise(&found, "new");
        let [ensemble, secret] = &advice.objects[..] else {
            panic!("{advice:?}")
        };
        assert_eq!(advice.obstacles, [""; 0]);
        assert_eq!(
            ensemble["spec"]["sasl"]["secretName"],
            secret["metadata"]["name"]
        );
        assert_eq!(
            secret["metadata"]["labels"],
            json!({"zookeeper.ensemble.dev/ensemble": "new"})
        );
        assert_eq!(secret["stringData"], json!({"a": "x", "b": "y"}));
    }
    let jaas = "Server { a.Module required user_kafka=\"p=1\"\n user_solr = \"q\"; };";
    let maps = [from_value(json!({"data": {"jaas.conf": jaas}})).unwrap()];
    let passwords = logins::passwords(&found(1, &[]).set, &[], &maps, &[]);
    assert_eq!(json!(passwords), json!({"kafka": "p=1", "solr": "q"}));
}

#[test]
fn another_image_is_advised_only_if_it_would_run() {
    for (image, folder, probe, advised) in [
        (
            "docker.io/zookeeper:3.8.4",
            "/data",
            "./bin/zkCli.sh ls /",
            "VERSION-official",
        ),
        (
            "signoz/zookeeper:3.7.1",
            "/bitnami/zookeeper",
            "true",
            "VERSION-bitnami",
        ),
        (
            "confluentinc/cp-zookeeper:7.6.0",
            "/var/lib/zookeeper",
            "true",
            "VERSION-confluent",
        ),
        (
            "zookeeper",
            "/data",
            "/usr/bin/java -jar probe.jar",
            "use spec.follow",
        ),
        ("pravega/zookeeper", "/data", "true", "use spec.follow"),
        (
            "apachepulsar/pulsar-all",
            "/pulsar/data",
            "true",
            "use spec.follow",
        ),
    ] {
        let mut found = with_pod(found(1, &[]), |pod| {
            let server = &mut pod["containers"][0];
            server["image"] = json!(image);
            server["volumeMounts"] = json!([{"name": "data", "mountPath": folder}]);
            server["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", probe]}});
        });
        found.config = found
            .config
            .map(|it| it.replace("version", "group.1=1:2:3\nversion"));
        let advice = advise(&found, "new");
        assert!(
            advice.obstacles.concat().ends_with(advised) && advice.notes.is_empty(),
            "{image}: {advice:?}"
        );
    }
}
