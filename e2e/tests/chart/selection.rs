//! Tests the chart under a Prometheus that selects as kube-prometheus-stack does: it ignores every
//! PodMonitor and PrometheusRule without the label of its own release. The test makes the
//! selection, and promtool evaluates the rules.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::alerts::items;
use crate::render::{of_kind, output, render_for, the, tool};

const APIS: [&str; 2] = [
    "monitoring.coreos.com/v1/PodMonitor",
    "monitoring.coreos.com/v1/PrometheusRule",
];

#[test]
fn one_label_is_enough_for_a_page_on_a_lost_quorum() -> Result<()> {
    ensure!(of_kind(&render_for(&APIS, "")?, "PrometheusRule").is_empty());
    let mut objects = render_for(&APIS, "monitoring: {labels: {release: prometheus}}")?;
    objects.retain(|it| it["metadata"]["labels"]["release"] == "prometheus");
    let monitors = of_kind(&objects, "PodMonitor");
    ensure!(monitors.len() == 2, "{monitors:?}");
    let endpoints = monitors
        .iter()
        .flat_map(|it| items(&it["spec"]["podMetricsEndpoints"]));
    let series: Vec<Value> = endpoints
        .filter(|it| it["port"] == "http-metrics")
        .flat_map(lost_quorum)
        .collect();
    let pages = json!({
        "expr": "count by (alertname, ensemble) (ALERTS{alertstate='firing', severity='critical'})",
        "eval_time": "7m",
        "exp_samples": [{"labels": "{alertname='ZooKeeperEnsembleWithoutLeader', ensemble='demo'}", "value": 1}],
    });
    let test = json!({"interval": "1m", "input_series": series, "promql_expr_test": [pages]});
    let (dir, file) = (
        tempfile::tempdir()?,
        json!({"rule_files": ["rules.json"], "tests": [test]}),
    );
    fs::write(
        dir.path().join("rules.json"),
        the(&objects, "PrometheusRule")?["spec"].to_string(),
    )?;
    fs::write(dir.path().join("test.json"), file.to_string())?;
    output(
        Command::new(tool("promtool")?)
            .current_dir(&dir)
            .args(["test", "rules", "test.json"]),
    )
    .map(drop)
}

/// The series that an endpoint yields if members 2 and 3 of three die after four minutes.
fn lost_quorum(endpoint: &Value) -> [Value; 5] {
    let samples = [
        ("zookeeper_node_without_leader_seconds", "1", "0x4 10+60x5"),
        ("zookeeper_node_epoch", "1", "5x10"),
        ("up", "1", "1x10"),
        ("up", "2", "1x4 0x5"),
        ("up", "3", "1x4 0x5"),
    ];
    samples.map(|(name, id, values)| {
        let label = |rule: &Value| {
            let value = match rule["sourceLabels"][0].as_str()? {
                "__meta_kubernetes_pod_label_zookeeper_ensemble_dev_ensemble" => "demo",
                "__meta_kubernetes_pod_label_zookeeper_ensemble_dev_id" => id,
                _ => return None,
            };
            Some(format!(",{}='{value}'", rule["targetLabel"].as_str()?))
        };
        let labels: String = items(&endpoint["relabelings"]).filter_map(label).collect();
        json!({"series": format!("{name}{{namespace='shop'{labels}}}"), "values": values})
    })
}
