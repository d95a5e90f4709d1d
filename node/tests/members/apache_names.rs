//! Compares words, commands, JSON keys and metrics with those of Apache's server. `--nocapture`
//! shows what is missing.

use std::collections::BTreeSet;

use node::metrics::table::TABLE;
use node_core::proto::client::Request;
use serde_json::Value;

use crate::admin::{command, http, start};
use crate::ensemble::wait;

fn keys(value: &Value, all: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| keys(item, all)),
        Value::Object(fields) => {
            all.extend(fields.keys().cloned());
            fields.values().for_each(|field| keys(field, all));
        }
        _ => {}
    }
}

#[test]
fn all_that_apache_tells_is_there_or_has_its_reason_in_the_docs() {
    let (ensemble, ports) = start(3, "");
    let leader = ensemble.leader().unwrap();
    let (port, mut client) = (ports[leader - 1], ensemble.client(leader));
    assert_eq!(client.create("/a").unwrap(), 0);
    assert!(client.exists("/a").unwrap());
    let set = Request::SetData {
        path: "/a".into(),
        data: None,
        version: -1,
    };
    client.send_often(&set, 128).unwrap();
    (0..128).for_each(|_| assert_eq!(client.answer().unwrap(), 0));
    wait("the read is counted", || {
        ensemble.metrics(leader).contains("read_per_namespace")
    });
    let (index, metrics) = (http(port, "GET /commands", "").1, ensemble.metrics(leader));
    let mut missing = Vec::new();
    for line in include_str!("../golden/apache-names.txt").lines() {
        match &line.split(' ').collect::<Vec<_>>()[..] {
            ["word", words @ ..] => {
                let is_unknown = |word: &&&str| {
                    ensemble
                        .ask(leader, &word.replace("stmk", "stmk12345678"))
                        .is_empty()
                };
                missing.extend(words.iter().filter(is_unknown).copied());
            }
            ["command", name, wanted @ ..] => {
                assert!(
                    String::from_utf8_lossy(&index).contains(&format!(">{name}<")),
                    "{name}"
                );
                let mut found = BTreeSet::new();
                keys(&command(port, name), &mut found);
                // This ensemble has no observer to list.
                found.extend((*name == "observers").then(|| "sid".to_owned()));
                missing.extend(wanted.iter().filter(|key| !found.contains(**key)).copied());
            }
            ["metric", name] if metrics.contains(&format!("# TYPE {name} ")) => {}
            ["metric", name] => {
                assert!(
                    TABLE.iter().all(|it| it.name != *name),
                    "{name} has no value"
                );
                missing.push(*name);
            }
            _ => {}
        }
    }
    println!("missing: {}", missing.join(" "));
    let docs = include_str!("../../../docs/internals/protocol.md");
    let (_, reasons) = docs.split_once("| missing JSON keys |").unwrap();
    let (reasons, _) = reasons.split_once("\n## ").unwrap();
    missing.retain(|name| !reasons.contains(&format!("`{name}`")));
    assert_eq!(
        missing, [""; 0],
        "docs/internals/protocol.md does not say why"
    );
}
