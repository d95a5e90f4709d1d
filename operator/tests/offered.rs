//! Compares the operator and its chart with the record of what releases offer, in `.ci/offers`.

use std::path::Path;

use operator::monitor::{Monitor, ensemble_metrics};
use operator::status::Now;
use serde_json::Value;

use crate::chart::yaml;

#[test]
fn all_that_a_release_has_offered_is_there() {
    let mut all = metrics();
    add_schema("value ", &yaml("values.schema.json"), &mut all);
    let version = &yaml("files/crd.yaml")["spec"]["versions"][0];
    add_schema("field ", &version["schema"]["openAPIV3Schema"], &mut all);
    let version = &yaml("files/crd-access.yaml")["spec"]["versions"][0];
    add_schema(
        "field access",
        &version["schema"]["openAPIV3Schema"],
        &mut all,
    );
    for file in ["files/rules/ensembles.yaml", "files/rules/operator.yaml"].map(yaml) {
        for rule in items(&file["groups"]).flat_map(|group| items(&group["rules"])) {
            let name = rule["alert"].as_str().or(rule["record"].as_str());
            all.push(format!("rule {}", name.unwrap()));
        }
    }
    let program = env!("CARGO_BIN_EXE_zookeeper-operator");
    let sources = ["src", "local/src", "reconcile/src"];
    offers::check(
        program.as_ref(),
        &sources.map(|it| Path::new(env!("CARGO_MANIFEST_DIR")).join(it)),
        all,
    )
    .unwrap();
}

fn metrics() -> Vec<String> {
    // A metric with labels appears with its first value.
    let monitor = Monitor::default();
    monitor.metrics.set_watch_up("", "pods", true);
    monitor.metrics.pass_failed("refused");
    monitor
        .metrics
        .api_requests()
        .with_label_values(&["get", "pods"])
        .inc();
    let text = monitor.text(Now::UNIX_EPOCH).unwrap();
    let own = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let mut all: Vec<String> = own.map(|typed| format!("metric {typed}")).collect();
    for (name, labels) in ensemble_metrics() {
        let kind = if name.ends_with("_total") {
            "counter"
        } else {
            "gauge"
        };
        all.push(format!("metric zookeeper_operator_{name} {kind}"));
        all.extend(
            labels
                .iter()
                .map(|label| format!("label zookeeper_operator_{name} {label}")),
        );
    }
    all
}

/// Adds each leaf with its type, or with each of its values. Kubernetes' own large types count as
/// leaves.
fn add_schema(path: &str, schema: &Value, all: &mut Vec<String>) {
    let is_foreign = [
        ".affinity",
        ".securityContext",
        ".tolerations",
        ".topologySpread",
        ".resources",
    ]
    .iter()
    .any(|end| path.ends_with(end));
    let inner = [&schema["items"], &schema["additionalProperties"]]
        .into_iter()
        .find(|it| it.is_object());
    if is_foreign {
        all.push(path.to_owned());
    } else if let Some(fields) = schema["properties"].as_object() {
        for (name, field) in fields {
            add_schema(&format!("{path}.{name}"), field, all);
        }
    } else if let Some(inner) = inner {
        add_schema(&format!("{path}[]"), inner, all);
    } else if schema["x-kubernetes-int-or-string"] == true && schema["pattern"].is_string() {
        all.extend(["integer", "string"].map(|kind| format!("{path} {kind}")));
    } else if let Some(values) = schema["enum"].as_array() {
        all.extend(values.iter().map(|value| match value {
            Value::Bool(_) => format!("{path} boolean"),
            value => format!("{path} {value}"),
        }));
    } else {
        all.push(format!(
            "{path} {}",
            schema["type"].as_str().unwrap_or("any")
        ));
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[test]
fn a_rate_at_which_requests_would_outlast_the_lease_is_refused() {
    let mut run = std::process::Command::new(env!("CARGO_BIN_EXE_zookeeper-operator"));
    let refusal = run
        .args(["run", "--api-rate=49", "--help"])
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("49 is not in 50.."));
}
