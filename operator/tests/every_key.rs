//! Every manifest that the operator accepts must let a server start: tries every key with valid and
//! invalid values.

use std::fs;
use std::path::Path;

use node::config::Config;
use operator::membership::{Address, Membership, Role, Server, ServerId};
use operator::wanted::desired::desired;
use operator::wanted::render::{MembershipSource, Place, super_digest, zoo_cfg};
use operator::wanted::validate::{parse, validate};
use serde_json::json;
use zoo::keys::{Allowed, FAMILIES, KEYS};

/// Values at and beyond the limits.
fn values(allowed: Allowed) -> Vec<String> {
    let words: Vec<String> = [
        "true", "FALSE", "yes", "no", "1", "0", "-1", "90m", "any", "",
    ]
    .map(str::to_owned)
    .into();
    let more: Vec<String> = match allowed {
        Allowed::Number(min, max) => [min, min.saturating_sub(1), max, max.saturating_add(1)]
            .map(|n| n.to_string())
            .into(),
        Allowed::OneOf(words) => words.iter().map(|word| (*word).to_owned()).collect(),
        Allowed::Decimal => vec!["0.5".into(), "NaN".into()],
        Allowed::ServerIds => vec!["2, 7".into(), "two".into()],
        Allowed::Sites => vec![format!("eu/9-12/{}", "ab".repeat(32)), "eu".into()],
        Allowed::Origins => vec!["10.0.0.0/8, zk-{id}".into(), "10.0.0.0/33".into()],
        Allowed::TrueFalse | Allowed::YesNo | Allowed::Interval | Allowed::Text => vec![],
    };
    words.into_iter().chain(more).collect()
}

/// The `zoo.cfg` of a member with this setting; `None` if the operator rejects the manifest.
fn rendered(key: &str, value: &str, dir: &Path) -> Option<String> {
    let manifest = json!({
        "apiVersion": operator::crd::API_VERSION,
        "kind": operator::crd::KIND,
        "metadata": {"name": "demo"},
        "spec": {"config": {key: value}},
    });
    let spec = validate(&parse(&manifest.to_string()).unwrap()).ok()?;
    let address = Address {
        host: "demo-1".to_owned(),
        quorum_port: 2888,
        election_port: 3888,
        client_port: 2181,
        client_host: None,
    };
    let role = Role::Voter;
    let servers = [(ServerId(1), Server { role, address })].into();
    let place = Place {
        data_dir: dir.to_str().unwrap(),
        log_dir: None,
        client_host: "0.0.0.0",
        client_port: 2181,
        metrics_port: 7000,
        super_digest: &super_digest("secret"),
        secrets_dir: None,
        key_store: "keystore.pem",
        trust_store: "ca.crt",
        probes_from: "",
    };
    let source = MembershipSource::Servers(Membership {
        version: 0,
        servers,
    });
    Some(zoo_cfg(&desired(&spec).voter, &place, role, &source))
}

#[test]
fn what_the_operator_takes_lets_a_server_start() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("myid"), "1").unwrap();
    let path = dir.path().join("zoo.cfg");
    let known = KEYS
        .iter()
        .map(|key| (key.name.to_owned(), values(key.allowed)));
    let families = FAMILIES
        .iter()
        .map(|(family, _)| (format!("{family}any"), values(Allowed::Text)));
    let (mut taken, mut refused) = (0, 0);
    for (key, values) in known.chain(families) {
        for value in values {
            let Some(text) = rendered(&key, &value, dir.path()) else {
                refused += 1;
                continue;
            };
            taken += 1;
            fs::write(&path, text).unwrap();
            if let Err(error) = Config::read(&path) {
                panic!("the operator takes {key}: {value:?}, and the server says\n{error}");
            }
        }
    }
    assert!(taken > 300 && refused > 300, "{taken} {refused}");
}

#[test]
fn a_typo_in_a_family_of_keys_is_refused_with_the_suggestion() {
    let problems = |key: &str| {
        let head = "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata: {name: a}";
        validate(&parse(&format!("{head}\nspec: {{config: {{{key}: 'true'}}}}")).unwrap()).err()
    };
    for (typo, meant) in [
        ("audit.enabled", "audit.enable"),
        ("admin.enableserver", "admin.enableServer"),
    ] {
        let words = &problems(typo).unwrap()[0].message;
        assert!(
            words.ends_with(&format!("did you mean {meant:?}?")),
            "{words}"
        );
    }
    for real in [
        "superUser.1",
        "admin.idleTimeout",
        "request_stale_latency_check",
    ] {
        assert_eq!(problems(real), None);
    }
}
