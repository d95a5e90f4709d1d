//! Checks generated files that are kept in the repository.

use std::fmt::Write as _;
use std::path::Path;

use serde_json::Value;

#[test]
fn the_crd_file_equals_what_the_types_give() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../crds/zookeeperensembles.zookeeper.ensemble.dev.yaml");
    expect_test::expect_file![file].assert_eq(&operator::crd::crd_yaml());
}

/// A plain `kubectl apply` keeps a copy there. Each field counts twice, for the two API versions.
#[test]
fn the_crd_fits_into_an_annotation() {
    let crd: Value = serde_yaml::from_str(&operator::crd::crd_yaml()).unwrap();
    // The chart adds labels and annotations.
    assert!(crd.to_string().len() < 250 * 1024);
}

#[test]
fn the_page_of_fields_is_fresh() {
    const RULES: &str = "## Rules\n\n";
    let crd: Value = serde_yaml::from_str(&operator::crd::crd_yaml()).unwrap();
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/manifest.md");
    let old = std::fs::read_to_string(&file).unwrap();
    let (introduction, _) = old.split_once(RULES).unwrap();
    let mut text = format!("{introduction}{RULES}");
    for level in [schema, &schema["properties"]["spec"]] {
        for rule in level["x-kubernetes-validations"].as_array().unwrap() {
            writeln!(text, "- {}", plain(&rule["message"])).unwrap();
        }
    }
    write_tables(&mut text, schema);
    expect_test::expect_file![file].assert_eq(&text);
}

#[test]
fn the_crd_and_the_page_of_an_access_are_fresh() {
    let (top, yaml) = (
        Path::new(env!("CARGO_MANIFEST_DIR")).join(".."),
        operator::crd::sharing::crd_yaml(),
    );
    let file = top.join("crds/zookeeperaccesses.zookeeper.ensemble.dev.yaml");
    expect_test::expect_file![file].assert_eq(&yaml);
    let crd: Value = serde_yaml::from_str(&yaml).unwrap();
    let file = top.join("docs/reference/access.md");
    let old = std::fs::read_to_string(&file).unwrap();
    let mut text = old.split("\n## `spec`").next().unwrap().to_owned();
    write_tables(
        &mut text,
        &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"],
    );
    expect_test::expect_file![file].assert_eq(&text);
}

fn write_tables(text: &mut String, schema: &Value) {
    for part in ["spec", "status"] {
        writeln!(text, "\n## `{part}`\n").unwrap();
        text.push_str("| field | type | default | meaning |\n|---|---|---|---|\n");
        write_fields(text, "", &schema["properties"][part]);
    }
}

/// Writes a row for each field below `parent`. The fields of Kubernetes' own types have no
/// description, and get no row.
fn write_fields(text: &mut String, prefix: &str, parent: &Value) {
    for (name, field) in parent["properties"].as_object().into_iter().flatten() {
        let Some(meaning) = field["description"].as_str() else {
            continue;
        };
        let meaning = meaning.replace('\n', " ").replace('|', "\\|");
        let path = format!("{prefix}{name}");
        if RECORDS.contains(&path.as_str()) {
            continue;
        }
        let default = match &field["default"] {
            Value::Null | Value::Object(_) => String::new(),
            Value::String(text) if text.is_empty() => String::new(),
            value => format!("`{}`", plain(value)),
        };
        let kind = type_of(field);
        writeln!(text, "| `{path}` | {kind} | {default} | {meaning} |").unwrap();
        if !FOLDED.contains(&path.as_str()) {
            write_fields(text, &format!("{path}."), field);
            write_fields(text, &format!("{path}[]."), &field["items"]);
        }
    }
}

fn type_of(field: &Value) -> String {
    if let Some(choices) = field["enum"].as_array() {
        let choices = choices.iter().filter_map(Value::as_str);
        let choices: Vec<_> = choices.map(|it| format!("`{it}`")).collect();
        return choices.join(", ");
    }
    if field["x-kubernetes-int-or-string"] == true {
        return "number or percentage".into();
    }
    match (field["minimum"].as_f64(), field["maximum"].as_f64()) {
        (Some(least), Some(most)) => format!("{least} to {most}"),
        _ => plain(&field["type"]),
    }
}

/// A value as text, without the quotes of a string.
fn plain(value: &Value) -> String {
    value.as_str().map_or(value.to_string(), str::to_owned)
}

/// Fields whose parts get no rows, because another field or another page has the same.
const FOLDED: &[&str] = &[
    "observers.pod",
    "observers.storage",
    "voters.pod",
    "voters.storage",
    "services.observers",
    "services.sites",
    "restore.ca",
    "acceptedSpec",
    "conditions",
    "members[].slowWrite",
    "summary.observersOverview",
];

/// The operator's own records. No user acts on them, so only `kubectl explain` describes them.
const RECORDS: &[&str] = &[
    "backup.continuedBy",
    "boundStorage",
    "claimsOf",
    "dataSize",
    "follow.home",
    "follow.spentConsent",
    "initial",
    "keeper",
    "leaderChanges.expectedAfterEpoch",
    "leaderChanges.expectedCause",
    "leaderChanges.lastLeader",
    "leaderChanges.stoppedInEpoch",
    "leaderChanges.suspectedCause",
    "leaderChanges.undecided",
    "members[].pendingUpdate",
    "members[].podUID",
    "members[].templateHash",
    "membership",
    "observersBeforeUpdate",
    "operation.configVersionBefore",
    "progress",
    "rebalance.batchRounds",
    "rebalance.misplaced",
    "rebalance.occasion",
    "rebalance.wasted",
    "recovery",
    "serverIds",
    "spentConsent",
    "updating",
    "workingTemplate",
];
