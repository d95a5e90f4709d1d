//! Spreads the voters over three zones by the operator's advice, and cuts off the zone that the
//! leader prefers.

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{Ensemble, Seen};
use e2e::kube::fault::Faults;
use e2e::needs;
use e2e::prometheus::Stack;
use serde_json::json;

use crate::nodes::{keep_dns_off, wait_noticed};
use crate::pager::with_pager;
use crate::served::{HAND_OVER, LOST_LEADER, Served};
use crate::{AT_REST, Stage};

const CROWDED: &str = "QuorumInOneZone";

#[test]
fn the_advice_spreads_the_voters_and_the_leader_returns_with_its_zone() -> Result<()> {
    needs::long_on_cluster()?;
    needs::faults()?;
    with_pager(
        Stage::set("a zone is added, cut off and back", "zones")?,
        play,
    )
}

/// Node `nN` is the only one in zone `zN`.
fn play(stage: &Stage, stack: &Stack, faults: Faults) -> Result<()> {
    let cluster = stage.operator.cluster;
    cluster.kubectl(&["cordon", "n3"])?;
    let ensemble = stage.ensemble(3, 0);
    cluster.kubectl(&["uncordon", "n3"])?;
    let ensemble = ensemble?;
    let mut served = Served::start_on(stage, &ensemble, "n1")?;
    served.through("the advice", HAND_OVER, || follow_advice(&ensemble))?;

    // The new voter has the highest id, so it wins this election. A move would make the next one
    // wait for four minutes.
    let old = ensemble.see()?.leader().context("there is no leader")?;
    let deletion = ["delete", "pod", &ensemble.pod(old)];
    stage.namespace().kubectl(&deletion)?;
    ensemble.patch(&json!({"preferredLeaderZone": "z3"}))?;
    let leader = wait_led_from_z3(&ensemble)?
        .leader()
        .context("it has left")?;

    keep_dns_off(cluster, "n3")?;
    served.through("zone z3 cut off", LOST_LEADER, || {
        faults.unplug(3)?;
        let noticed = wait_noticed(&ensemble, leader, "n3");
        faults.plug(3).and(noticed)
    })?;
    let (planned, unplanned) = ensemble.see()?.leader_changes();
    served.through("the leader's return", HAND_OVER, || {
        wait_led_from_z3(&ensemble).map(drop)
    })?;
    served.end()?;

    let seen = ensemble.see()?;
    ensure!(seen.leader_changes() == (planned + 1, unplanned));
    let of = format!("ensemble='demo', epoch='{}'", seen.0["status"]["epoch"]);
    stack.wait_data(&format!(
        "ensemble:zookeeper_leader_report:timestamp_seconds{{{of}, cause='move'}}"
    ))?;
    let paged =
        format!("ensemble:zookeeper_leader_change:timestamp_seconds{{{of}, planned='false'}}");
    ensure!(!stack.has_had(&paged)?, "the return counts as a failure");
    Ok(())
}

/// Runs the command at the end of the condition's message, and waits until the condition is gone.
fn follow_advice(ensemble: &Ensemble<'_>) -> Result<()> {
    let command = ensemble.wait("the condition", AT_REST, |seen| {
        let message = seen.condition(CROWDED)?["message"].as_str()?;
        Some(message.rsplit_once("kubectl zke ")?.1.to_owned())
    })?;
    let arguments = Vec::from_iter(command.split(' ').chain(["--yes"]));
    crate::autoscaling::zke(ensemble, &arguments)?;
    ensemble.wait("a voter in each zone", AT_REST, |seen| {
        let is_spread = seen.condition(CROWDED).is_none() && state_in_z3(seen).is_some();
        (is_spread && seen.is_at_rest()).then_some(())
    })
}

fn wait_led_from_z3(ensemble: &Ensemble<'_>) -> Result<Seen> {
    ensemble.wait("a leader in zone z3", 2 * AT_REST, |seen| {
        (seen.is_at_rest() && state_in_z3(seen) == Some("leader")).then(|| seen.clone())
    })
}

fn state_in_z3(seen: &Seen) -> Option<&str> {
    let mut members = seen.0["status"]["members"].as_array()?.iter();
    members.find(|it| it["zone"] == "z3")?["state"].as_str()
}
