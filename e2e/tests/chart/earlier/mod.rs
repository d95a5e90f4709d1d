//! Tests that the values of earlier releases keep their effect.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::alerts::rules;
use crate::render::{chart, output, render, the, tool};

/// An alert with these fields in `monitoring.prometheusRule`; null if it is off.
fn alert(name: &str, fields: &str) -> Result<Value> {
    let objects = render(&format!(
        "monitoring: {{prometheusRule: {{enabled: true, {fields}}}}}"
    ))?;
    let mut rules = rules(&the(&objects, "PrometheusRule")?["spec"]);
    Ok(rules
        .find(|rule| rule["alert"] == name)
        .cloned()
        .unwrap_or_default())
}

#[test]
fn the_alerts_of_the_first_release_keep_their_settings() -> Result<()> {
    let name = "ZooKeeperEnsembleWithoutLeader";
    let rule = alert(
        name,
        "withoutLeader: {seconds: 30, severity: page}, runbookUrl: 'https://guide.test/zk.md'",
    )?;
    ensure!(
        rule["for"] == "30s" && rule["labels"]["severity"] == "page",
        "{rule}"
    );
    ensure!(
        rule["annotations"]["runbook_url"]
            == "https://guide.test/zk.md#zookeeperensemblewithoutleader"
    );
    ensure!(alert(name, "withoutLeader: {enabled: false}")?.is_null());
    let both = format!("withoutLeader: {{enabled: true}}, alerts: {{{name}: {{enabled: false}}}}");
    ensure!(alert(name, &both)?.is_null());
    ensure!(
        alert(
            "ZooKeeperOperatorNotActing",
            "operatorNotActing: {minutes: 9}"
        )?["for"]
            == "9m"
    );
    let rule = alert(
        "ZooKeeperUnplannedLeaderChange",
        "unplannedLeaderChange: {minutes: 40}",
    )?
    .to_string();
    ensure!(
        rule.contains("[2400s]") && rule.contains("time() - 40 * 60"),
        "{rule}"
    );
    ensure!(
        ["15", "900", "17m", "1020"]
            .iter()
            .all(|usual| !rule.contains(usual)),
        "{rule}"
    );
    Ok(())
}

/// `helm upgrade --reuse-values` puts the earlier defaults in place of the chart's own.
#[test]
fn the_templates_need_no_value_that_an_earlier_release_lacks() -> Result<()> {
    for values in [include_str!("fd1aefd.yaml"), include_str!("f096d7d7.yaml")] {
        let copy = tempfile::tempdir()?;
        output(Command::new("cp").arg("-rT").arg(chart()).arg(copy.path()))?;
        std::fs::write(copy.path().join("values.yaml"), values)?;
        let mut helm = Command::new(tool("helm")?);
        helm.args(["template", "zk"]).arg(copy.path());
        for part in ["podMonitor", "ensemblePodMonitor", "prometheusRule"] {
            helm.arg(format!("--set=monitoring.{part}.enabled=true"));
        }
        let text = output(&mut helm)?;
        for wanted in [
            "--updates-at-once=1",
            "kind: ValidatingAdmissionPolicy",
            "docs/runbooks/ZooKeeperSlowFlush.md",
            "- zookeeper.ensemble.dev/id",
        ] {
            text.find(wanted)
                .with_context(|| format!("{wanted:?} is missing"))?;
        }
    }
    Ok(())
}
