//! Evicts pods and drains nodes. The ensemble must never lose its quorum, and the leader must hand
//! over before it stops.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::Ensemble;
use e2e::kube::pods;
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::served::{HAND_OVER, Served};
use crate::{AT_REST, Stage};

#[test]
fn evictions_are_refused_when_they_would_cost_the_quorum() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("evictions through the API", "evict")?;
    let ensemble = stage.ensemble(3, 1)?;
    let (planned, unplanned) = ensemble.see()?.leader_changes();
    let mut served = Served::start(&stage, &ensemble)?;
    let leader = ensemble.see()?.leader().context("there is no leader")?;
    let followers: Vec<u32> = (1..=3).filter(|id| *id != leader).collect();
    served.through("a follower and then the leader evicted", HAND_OVER, || {
        evict(&ensemble, followers[0])?;
        for id in [followers[1], leader] {
            let refused = evict(&ensemble, id);
            let words = refused
                .err()
                .map(|error| format!("{error:#}"))
                .unwrap_or_default();
            ensure!(
                words.contains("disruption budget"),
                "unexpected answer to the eviction of member {id}: {words:?}"
            );
        }
        ensemble.wait_at_rest(AT_REST)?;
        wait_budget(&ensemble)?;
        evict(&ensemble, leader)?;
        // The status still says "at rest" until the operator has seen the eviction.
        ensemble.wait("the status to name another leader", AT_REST, |seen| {
            seen.leader().filter(|id| *id != leader).map(drop)
        })
    })?;
    served.end()?;
    let seen = ensemble.see()?;
    let changes = seen.leader_changes();
    ensure!(
        changes == (planned + 1, unplanned),
        "leader changes (planned, unplanned): {:?} before, {changes:?} after",
        (planned, unplanned)
    );
    // A single voter has no disruption budget. Otherwise, its node could never be drained.
    ensemble.patch(&json!({"voters": {"replicas": 1}}))?;
    ensemble.wait_at_rest(AT_REST)?;
    ensure!(
        stage.namespace().get("pdb", "demo-voters")?.is_none(),
        "a single voter has a disruption budget"
    );
    stage.passed()
}

/// Waits until the disruption budget allows an eviction. It counts ready pods, and a pod becomes
/// ready after it serves.
fn wait_budget(ensemble: &Ensemble<'_>) -> Result<()> {
    let what = "the voters' budget to allow an eviction";
    ensemble
        .namespace
        .wait(what, ["pdb", "demo-voters"], AT_REST, |budget| {
            (budget["status"]["disruptionsAllowed"] == 1).then_some(())
        })
}

/// Evicts a member's pod, as `kubectl drain` does.
fn evict(ensemble: &Ensemble<'_>, id: u32) -> Result<()> {
    let (namespace, pod) = (&ensemble.namespace.name, ensemble.pod(id));
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": namespace},
    });
    let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/eviction");
    let mut command = ensemble
        .namespace
        .cluster
        .command("kubectl", &["create", "--raw", &path, "-f", "-"]);
    e2e::kube::program::run(&mut command, &eviction.to_string()).map(drop)
}

#[test]
fn every_node_is_drained_in_turn() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("kubectl drain of every node in turn", "drain")?;
    let cluster = stage.operator.cluster;
    let ensemble = stage.ensemble(3, 0)?;
    let mut nodes: Vec<(String, u32)> = Vec::new();
    for pod in stage
        .namespace()
        .list("pods", "zookeeper.ensemble.dev/ensemble=demo")?
    {
        let id = pods::look(stage.namespace(), "demo")?
            .iter()
            .find(|sight| pod["metadata"]["name"] == *sight.name)
            .map_or(0, |sight| sight.id);
        nodes.push((
            pod["spec"]["nodeName"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            id,
        ));
    }
    nodes.sort();
    let mut names: Vec<&str> = nodes.iter().map(|(node, _)| node.as_str()).collect();
    names.dedup();
    needs::that(
        names.len() >= 3,
        &format!("members on three nodes, not on {names:?}"),
    )?;
    let mut served = Served::start(&stage, &ensemble)?;
    for (place, (node, id)) in nodes.iter().enumerate() {
        let leads = ensemble.see()?.leader() == Some(*id);
        let what = format!(
            "drain of node {node}, whose member {id} {}",
            if leads { "leads" } else { "follows" }
        );
        let next = &nodes[(place + 1) % nodes.len()].0;
        served.through(&what, HAND_OVER, || {
            let begin = Instant::now();
            let drained = drain(&stage, node, "90s").and_then(|()| {
                say(format!("drained in {:.1} s", begin.elapsed().as_secs_f64()));
                while_away(&stage, &ensemble, *id, next)
            });
            // Even after an error, because other tests need the nodes.
            for node in [node, next] {
                cluster.kubectl(&["uncordon", node])?;
            }
            drained
        })?;
    }
    served.end()?;
    let (_, unplanned) = ensemble.see()?.leader_changes();
    ensure!(unplanned == 0, "{unplanned} unplanned leader changes");
    stage.passed()
}

/// Drains a node of the ensemble's members and the operators. The load stays, because it is not
/// part of the test.
pub(crate) fn drain(stage: &Stage, node: &str, timeout: &str) -> Result<()> {
    let timeout = format!("--timeout={timeout}");
    let selector = "--pod-selector=app.kubernetes.io/name in (zookeeper, zookeeper-operator)";
    let arguments = [
        "drain",
        node,
        "--ignore-daemonsets",
        "--delete-emptydir-data",
        selector,
        &timeout,
    ];
    stage.operator.cluster.kubectl(&arguments).map(drop)
}

/// Checks the ensemble while a node is drained. The node's member cannot run elsewhere, because its
/// volume is there. The status must say so, and it must be impossible to drain a second node.
fn while_away(stage: &Stage, ensemble: &Ensemble<'_>, id: u32, next: &str) -> Result<()> {
    if stage
        .operator
        .cluster
        .allows(Capability::UseLocalVolumes, "a stranded member")
    {
        let what = format!("the status to report that member {id} cannot be scheduled");
        let reported = ensemble.wait(&what, Duration::from_secs(60), |seen| {
            let blocked = seen.0["status"]["plan"]["blockedBy"].to_string();
            let names_cause =
                blocked.contains(&format!("member {id}: its pod cannot be scheduled"));
            let serves = seen.condition("Available")?["status"] == "True";
            (names_cause && serves).then(|| seen.clone())
        })?;
        say(format!("status: {}", reported.summary()));
        let second = drain(stage, next, "4s");
        ensure!(
            second.is_err(),
            "a second node could be drained while a member was down"
        );
    }
    Ok(())
}
