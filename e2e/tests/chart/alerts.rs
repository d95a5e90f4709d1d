//! Tests the rules: `promtool` runs their unit tests, each alert has a runbook, and the chart
//! installs the plain files.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use node_core::limits::Limit;
use serde_json::{Value, json};

use crate::render::{chart, output, render, the, tool};

/// The files in a folder of the chart, sorted by name.
pub(crate) fn files(folder: &str) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(chart().join(folder))?;
    let mut paths = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// The parsed YAML files in a folder of the chart.
pub(crate) fn documents(folder: &str) -> Result<Vec<Value>> {
    let parse =
        |path: PathBuf| -> Result<Value> { Ok(serde_yaml::from_str(&fs::read_to_string(path)?)?) };
    files(folder)?.into_iter().map(parse).collect()
}

/// The items of a list; none if the value is not a list.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The rules of a rule file, or of the spec of a PrometheusRule.
pub(crate) fn rules(file: &Value) -> impl Iterator<Item = &Value> {
    items(&file["groups"]).flat_map(|group| items(&group["rules"]))
}

#[test]
fn promtool_accepts_the_rules_and_passes_their_tests() -> Result<()> {
    let promtool = tool("promtool")?;
    output(
        Command::new(&promtool)
            .args(["check", "rules", "--lint=all", "--lint-fatal"])
            .args(files("files/rules")?),
    )?;
    output(
        Command::new(&promtool)
            .args(["test", "rules"])
            .args(files("tests")?),
    )?;
    Ok(())
}

#[test]
fn every_alert_has_a_tested_text_and_a_runbook() -> Result<()> {
    let repository = chart().join("../..");
    let tests = documents("tests")?;
    let tested: BTreeSet<&str> = tests
        .iter()
        .flat_map(|file| items(&file["tests"]))
        .flat_map(|test| items(&test["alert_rule_test"]))
        .filter(|check| items(&check["exp_alerts"]).next().is_some())
        .filter_map(|check| check["alertname"].as_str())
        .collect();
    let mut pages = BTreeSet::from(["README.md".to_owned()]);
    for rule in [documents("files/rules")?, documents("files/notices")?]
        .concat()
        .iter()
        .flat_map(rules)
    {
        let Some(name) = rule["alert"].as_str() else {
            continue;
        };
        ensure!(tested.contains(name), "no unit test has the text of {name}");
        let words = |key: &str| rule["annotations"][key].as_str().unwrap_or_default();
        ensure!(
            !words("summary").is_empty() && words("description").len() > 80,
            "{name}"
        );
        ensure!(rule["labels"]["severity"].is_string(), "{name}");
        let path = format!("docs/runbooks/{name}.md");
        ensure!(words("runbook_url") == path, "{name}");
        let runbook = fs::read_to_string(repository.join(&path)).context(path)?;
        ensure!(
            runbook.starts_with(&format!("# {name}\n")) && runbook.contains("```"),
            "the runbook of {name} needs its title and a command"
        );
        pages.insert(format!("{name}.md"));
    }
    for entry in fs::read_dir(repository.join("docs/runbooks"))? {
        let page = entry?.file_name().to_string_lossy().into_owned();
        ensure!(pages.contains(&page), "there is no alert for {page}");
    }
    Ok(())
}

#[test]
fn each_limit_that_can_fire_has_a_row_in_the_runbook() -> Result<()> {
    let files = documents("files/rules")?;
    let mut rules = files.iter().flat_map(rules);
    let rule = rules.find(|rule| rule["alert"] == "ZooKeeperLimitReached");
    let expr = rule.and_then(|rule| rule["expr"].as_str());
    let left_out = expr.and_then(|expr| expr.split('"').nth(1));
    let left_out = left_out.context("the alert leaves out no limits")?;
    let runbook = fs::read_to_string(chart().join("../../docs/runbooks/ZooKeeperLimitReached.md"))?;
    for name in Limit::ALL.map(Limit::name) {
        let has_row = runbook.contains(&format!("`{name}`"));
        ensure!(
            has_row != left_out.split('|').any(|it| it == name),
            "{name}"
        );
    }
    Ok(())
}

#[test]
fn no_expression_has_more_than_eight_lines_and_no_text_more_than_one_query() -> Result<()> {
    for rule in documents("files/rules")?.iter().flat_map(rules) {
        let expr = rule["expr"].as_str().context("a rule has no expression")?;
        ensure!(
            expr.lines().count() <= 8 && expr.lines().all(|line| line.len() <= 120),
            "this exceeds 8 lines of 120 characters; make a recording rule of a part:\n{expr}"
        );
        let text = rule["annotations"].to_string();
        let queries = text.matches("query").count();
        ensure!(queries <= 1, "{} runs {queries} queries", rule["alert"]);
    }
    Ok(())
}

#[test]
fn a_suspension_silences_every_alert_on_an_ensemble_but_that_on_its_spec() -> Result<()> {
    const SILENCE: &str = "unless on (namespace, ensemble) ensemble:zookeeper_suspended:bool == 1";
    for rule in documents("files/rules")?.iter().flat_map(rules) {
        let is_on_ensemble = rule["annotations"].to_string().contains("$labels.ensemble");
        let is_silenced = is_on_ensemble && rule["alert"] != "ZooKeeperEnsembleInvalidSpec";
        let last = rule["expr"].as_str().and_then(|it| it.lines().last());
        ensure!(
            is_silenced == last.is_some_and(|it| it.contains(SILENCE)),
            "{rule}"
        );
    }
    Ok(())
}

#[test]
fn one_value_adds_the_notice_of_planned_changes() -> Result<()> {
    let objects =
        render("monitoring: {prometheusRule: {enabled: true, plannedLeaderChanges: true}}")?;
    let installed = rules(&the(&objects, "PrometheusRule")?["spec"]);
    let plain = [documents("files/notices")?, documents("files/rules")?].concat();
    ensure!(installed.eq(plain.iter().flat_map(rules)));
    Ok(())
}

#[test]
fn the_chart_installs_the_plain_files() -> Result<()> {
    let objects = render("monitoring: {prometheusRule: {enabled: true}}")?;
    let installed = &the(&objects, "PrometheusRule")?["spec"]["groups"];
    let plain = documents("files/rules")?;
    let plain = plain.iter().flat_map(|file| items(&file["groups"]));
    ensure!(items(installed).eq(plain), "{installed}");
    Ok(())
}

#[test]
fn alerts_can_be_labelled_tuned_and_turned_off() -> Result<()> {
    let objects = render(
        "monitoring: {prometheusRule: {enabled: true, runbookUrl: 'https://guide.test/', alertLabels: {team: infra}, alerts: {\
         ZooKeeperSlowFlush: {severity: page, for: 1m, threshold: 0.1}, ZooKeeperMemberDown: {enabled: false}}}}",
    )?;
    let spec = &the(&objects, "PrometheusRule")?["spec"];
    let alert = |name: &str| rules(spec).find(|rule| rule["alert"] == name);
    ensure!(alert("ZooKeeperMemberDown").is_none());
    let tuned = alert("ZooKeeperSlowFlush").context("the tuned alert is missing")?;
    let expr = tuned["expr"].as_str().unwrap_or_default();
    ensure!(expr.ends_with(") > 0.1") && tuned["for"] == "1m", "{tuned}");
    ensure!(tuned["labels"] == json!({"severity": "page", "team": "infra"}));
    ensure!(tuned["annotations"]["runbook_url"] == "https://guide.test/ZooKeeperSlowFlush.md");
    let other = alert("ZooKeeperOperatorBlind").context("another alert is missing")?;
    ensure!(other["labels"] == json!({"severity": "warning", "team": "infra"}));
    // Recorded series are joined by their labels, so they must not get those of the alerts.
    let mut records = rules(spec).filter(|rule| rule["record"].is_string());
    ensure!(records.all(|rule| rule["labels"]["team"].is_null()));
    Ok(())
}

#[test]
fn a_value_that_has_no_effect_is_refused() {
    let with = |field| {
        render(&format!(
            "monitoring: {{prometheusRule: {{enabled: true, {field}}}}}"
        ))
    };
    assert!(with("withoutLeader: {}").is_ok());
    for field in [
        "withoutLeader: {seconds: 30}",
        "runbookUrl: 'https://guide.test/zk.md'",
    ] {
        assert!(with(field).is_err(), "{field}");
    }
}

/// OpenShift's Prometheus gives the operator's series the operator's namespace.
#[test]
fn a_suspended_namesake_hides_no_lost_leader_where_namespaces_are_overwritten() -> Result<()> {
    let objects = render("monitoring: {prometheusRule: {enabled: true, exportedNamespace: true}}")?;
    let series = |name: &str, namespace: &str, values: &str| {
        let labels =
            format!(r#"namespace="operator",exported_namespace="{namespace}",ensemble="demo""#);
        json!({"series": format!("zookeeper_operator_ensemble_{name}{{{labels}}}"), "values": values})
    };
    let firing = r#"count by (namespace) (ALERTS{alertname="ZooKeeperEnsembleWithoutLeader", alertstate="firing"})"#;
    let test = json!({"rule_files": ["rules.json"], "evaluation_interval": "10s", "tests": [{
        "interval": "1m",
        "input_series": [
            series("leaderless_seconds", "shop", "0+60x11"), series("epoch", "shop", "1x11"), series("suspended", "shop", "0x11"),
            series("leaderless_seconds", "test", "0+60x11"), series("epoch", "test", "1x11"), series("suspended", "test", "1x11"),
            series("last_pass_timestamp_seconds", "shop", "0+60x11"), series("last_pass_timestamp_seconds", "test", "0+60x11"),
        ],
        "promql_expr_test": [
            {"expr": firing, "eval_time": "10m", "exp_samples": [{"labels": r#"{namespace="shop"}"#, "value": 1}]},
        ],
    }]});
    let dir = tempfile::tempdir()?;
    let rules = &the(&objects, "PrometheusRule")?["spec"];
    fs::write(dir.path().join("rules.json"), rules.to_string())?;
    fs::write(dir.path().join("test.json"), test.to_string())?;
    let mut promtool = Command::new(tool("promtool")?);
    output(
        promtool
            .current_dir(&dir)
            .args(["test", "rules", "test.json"]),
    )
    .map(drop)
}
