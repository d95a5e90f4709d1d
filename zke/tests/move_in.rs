//! The advice of `move-in` for StatefulSets like those of the usual charts.

use serde_json::{Value, from_value, json};
use zke::ensemble::move_in::advice::{Found, advise};

fn found(first_id: u32, env: &[(&str, &str)]) -> Found {
    let env: Vec<Value> = env
        .iter()
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect();
    let set = json!({
        "metadata": {"name": "zk", "namespace": "prod"},
        "spec": {
            "replicas": 3, "serviceName": "zk-headless", "selector": {"matchLabels": {"app": "zk"}},
            "template": {"metadata": {"labels": {"app": "zk"}}, "spec": {"containers": [{"name": "zk", "env": env}]}},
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
