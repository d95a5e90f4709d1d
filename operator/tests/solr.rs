//! The translation of a `ZookeeperCluster` into an ensemble.

use operator::crd::spec::Retention;
use operator::plan::carry_out;
use operator::wanted::desired::desired;
use operator::wanted::solr::{ensemble_name, translate};
use operator::wanted::valid_spec::RoleSpec;
use serde_json::{Value, json};

use crate::demo::{at_rest, valid};

const NAME: &str = "books-solrcloud-zookeeper";

/// The voters after validation, and the ignored fields.
fn voters(theirs: &Value) -> (RoleSpec, Vec<String>) {
    let translation = translate(NAME, theirs);
    let spec = translation.spec.to_string();
    (valid(&spec[1..spec.len() - 1]).voters, translation.ignored)
}

#[test]
fn the_defaults_of_solrs_operator_give_a_valid_ensemble() {
    let object: Value = serde_yaml::from_str(include_str!("solr/zookeeper-cluster.yaml")).unwrap();
    let (voters, ignored) = voters(&object["spec"]);
    assert_eq!(ignored, ["spec.containers"]);
    for (key, value) in [
        ("jute.maxbuffer", "4194304"),
        ("skipACL", "yes"),
        ("autopurge.purgeInterval", "1"),
    ] {
        assert_eq!(voters.config[key], value);
    }
    assert_eq!(
        (voters.storage.when_deleted, voters.resources),
        (Retention::Delete, None)
    );
    assert!(voters.pod.labels.keys().eq(["solr-cloud", "technology"]));
    let affinity = json!(voters.pod.affinity).to_string();
    assert!(
        affinity.contains("books-solr-zk") && !affinity.contains(NAME),
        "{affinity}"
    );
}

/// Solr's page for ZooKeeper is yellow unless its connect string has every host of
/// `/zookeeper/config`.
#[test]
fn the_membership_lists_the_hosts_of_solrs_connect_string() {
    let mut world = at_rest(&valid(""));
    for (id, member) in &mut world.members {
        member.address.client_host = Some(format!("demo-{id}.ns.svc.cluster.local"));
    }
    let spec = translate(NAME, &json!({})).spec;
    let solr = valid(&format!("aliases: {}", spec["aliases"]));
    carry_out(&solr, &desired(&solr), &mut world);
    let listed = world.committed.unwrap().servers.into_values();
    assert_eq!(
        Vec::from_iter(listed.map(|it| it.address.client())),
        [0, 1, 2].map(|it| format!("{NAME}-{it}.{NAME}-headless.ns.svc.cluster.local:2181"))
    );
}

#[test]
fn volumes_outlive_the_ensemble_unless_the_policy_says_otherwise() {
    let claim = json!({"storageClassName": "fast", "resources": {"requests": {"storage": "7Gi"}}});
    for (policy, expected) in [
        (Value::Null, Retention::Retain),
        (json!("Delete"), Retention::Delete),
    ] {
        let storage = voters(&json!({"persistence": {"reclaimPolicy": policy, "spec": claim}}))
            .0
            .storage;
        assert_eq!(
            (
                storage.size.0.as_str(),
                storage.storage_class.as_deref(),
                storage.when_deleted
            ),
            ("7Gi", Some("fast"), expected)
        );
    }
}

#[test]
fn a_setting_that_an_ensemble_refuses_is_reported_and_stops_nothing() {
    let more = json!({"clientPort": "1", "maxCnxns": "1\nskipACL=no", "zookeeper.skipACL": "no"});
    let (voters, ignored) = voters(
        &json!({"replicas": 4, "config": {"additionalConfig": more}, "pod": {"env": [{"name": "A"}]}}),
    );
    assert_eq!(
        ignored,
        [
            "spec.pod.env.A",
            "spec.config.additionalConfig.clientPort",
            "spec.config.additionalConfig.maxCnxns"
        ]
    );
    assert_eq!(
        (voters.replicas, voters.config["skipACL"].as_str()),
        (4, "no")
    );
}

#[test]
fn an_object_of_any_shape_is_translated() {
    for odd in [
        json!(null),
        json!(7),
        json!({"pod": [], "config": "x", "ports": {}}),
    ] {
        assert_eq!(voters(&odd).0.replicas, 3);
    }
}

#[test]
fn long_names_are_shortened_and_stay_apart() {
    let [a, b, c] = [32, 33, 34]
        .map(|length| ensemble_name(&format!("{}-solrcloud-zookeeper", "x".repeat(length))));
    assert_eq!([a.len(), b.len(), c.len()], [40; 3]);
    assert!(a != b && b != c);
}
