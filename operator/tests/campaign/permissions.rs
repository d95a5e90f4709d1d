//! Checks that the chart's role allows exactly what the operator's passes call.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use super::api_model::calls;

type Calls = BTreeSet<(String, String)>;

/// The calls that a part of the chart's file allows.
fn allowed(part: &str) -> Calls {
    let file =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../charts/zookeeper-operator/files/rbac.yaml");
    let roles: Value = serde_yaml::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
    let words = |rule: &Value, field: &str| -> Vec<String> {
        let words = rule[field].as_array().unwrap().iter();
        words
            .map(|word| word.as_str().unwrap().to_owned())
            .collect()
    };
    let rules = roles[part].as_array().unwrap();
    let pairs = rules.iter().flat_map(|rule| {
        let resources = words(rule, "resources");
        let verbs = words(rule, "verbs");
        verbs.into_iter().flat_map(move |verb| {
            let pair = move |resource: &String| (verb.clone(), resource.clone());
            resources.iter().map(pair).collect::<Vec<_>>()
        })
    });
    pairs.collect()
}

fn called_and_allowed() -> (Calls, Calls) {
    let called = calls().lock().unwrap().clone();
    (called, &allowed("ensembles") | &allowed("nodes"))
}

/// Checks that the role allows all calls so far.
pub fn check_all_allowed() {
    let (called, allowed) = called_and_allowed();
    let refused: Vec<_> = called.difference(&allowed).collect();
    assert!(refused.is_empty(), "called, and not allowed: {refused:?}");
}

/// Checks that the role allows no more than the calls so far. Every scenario must have been played.
pub fn check_all_needed() {
    let (called, allowed) = called_and_allowed();
    // The watches are not part of a pass.
    let idle: Vec<_> = allowed
        .difference(&called)
        .filter(|(verb, _)| verb != "list" && verb != "watch")
        // No scenario asks for one. A test on a real cluster creates and deletes one.
        .filter(|(_, resource)| resource != "podmonitors")
        // A Service stays as long as its ensemble. Some clusters let only those set its owner who
        // may delete it.
        .filter(|(verb, resource)| verb != "delete" || resource != "services")
        // Only OpenShift asks for it.
        .filter(|(_, resource)| resource != "endpointslices/restricted")
        // Accesses have passes of their own.
        .filter(|(_, resource)| !resource.starts_with("zookeeperaccesses"))
        .collect();
    assert!(idle.is_empty(), "allowed, and never called: {idle:?}");
}
