//! Tests the metric that the alerts use: the operator must tell planned leader changes from
//! unplanned ones.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::Stage;
use crate::served::{HAND_OVER, LOST_LEADER, Served};

/// The values of `zookeeper_operator_leader_changes_total` for the ensemble: planned and unplanned
/// changes.
fn counted(stage: &Stage) -> Result<(f64, f64)> {
    let namespace = stage.namespace().name.as_str();
    let value = |planned: &str| -> Result<f64> {
        let labels = [
            ("namespace", namespace),
            ("ensemble", "demo"),
            ("planned", planned),
        ];
        let value = stage
            .operator
            .metric("zookeeper_operator_leader_changes_total", &labels)?;
        value.with_context(|| format!("there is no series with planned={planned}"))
    };
    Ok((value("true")?, value("false")?))
}

#[test]
fn a_killed_leader_is_counted_once_and_a_rolling_restart_never() -> Result<()> {
    let title = "leader changes after a kill and after a rolling restart";
    needs::long_on_cluster()?;
    let faults = needs::faults()?;
    let stage = Stage::set(title, "alerts")?;
    let ensemble = stage.ensemble(3, 0)?;
    let namespace = &stage.namespace().name;
    let mut served = Served::start(&stage, &ensemble)?.with_bed(None)?;
    let before = counted(&stage)?;
    let leader = ensemble.see()?.leader().context("there is no leader")?;
    served.through("kill -9 of the leader", LOST_LEADER, || {
        faults.kill(namespace, &ensemble.pod(leader), "zookeeper")?;
        let what = "the leader change to be counted";
        ensemble.wait(what, Duration::from_secs(60), |seen| {
            (seen.leader_changes().1 as f64 > before.1).then_some(())
        })
    })?;
    let killed = counted(&stage)?;
    say(format!(
        "leader changes (planned, unplanned): {before:?} before kill -9, {killed:?} after it"
    ));
    ensure!(
        killed == (before.0, before.1 + 1.0),
        "a killed leader must count as one unplanned change"
    );
    served.through("a rolling restart", HAND_OVER, || {
        ensemble.patch(&json!({"restartedAt": "now"}))
    })?;
    let rolled = counted(&stage)?;
    say(format!(
        "leader changes after a rolling restart: {rolled:?}"
    ));
    ensure!(
        rolled == (killed.0 + 1.0, killed.1),
        "a rolling restart must count as one planned change"
    );
    served.end()?;
    survives_fail_over(&stage, rolled)?;
    stage.passed()
}

/// Checks that another replica continues with the same numbers, because they belong to the
/// ensemble, not to the process.
fn survives_fail_over(stage: &Stage, expected: (f64, f64)) -> Result<()> {
    let acting = stage.operator.wait_acting()?;
    stage.operator.kubectl(&["delete", "pod", &acting])?;
    stage.operator.wait_acting_other_than(&acting)?;
    let found = stage.operator.cluster.wait(
        "the numbers of the other replica",
        Duration::from_secs(60),
        || Ok(counted(stage).ok()),
    )?;
    ensure!(
        found == expected,
        "the other replica reports {found:?} instead of {expected:?}"
    );
    stage.operator.restore()
}
