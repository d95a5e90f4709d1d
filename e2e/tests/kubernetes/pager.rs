//! Tests the whole way from pods to a pager. Prometheus and Alertmanager run on this machine, and
//! scrape through `kubectl proxy`.
//!
//! Each story has an ensemble of its own, because an alert that still fires would hide the next
//! one.

use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::config::{free_port, loopback};
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::fault::Faults;
use e2e::needs;
use e2e::prometheus::{NO_LEADER, PAGE_WITHIN, Stack, UNPLANNED};
use e2e::report::say;
use serde_json::{Value, json};

use crate::served::{LOST_LEADER, Served};
use crate::{AT_REST, Stage, drain};

#[test]
fn a_killed_leader_pages_and_loses_no_write() -> Result<()> {
    needs::faults()?;
    let stage = Stage::set("a killed leader pages", "page")?;
    with_pager(stage, |stage, stack, faults| {
        let shop = create_scraped(stage, stack, "shop")?;
        let mut served = Served::start(stage, &shop)?;
        served.through("kill -9 of the leader", LOST_LEADER, || {
            kill_leader(stack, faults, &shop, "crash, according to the operator")
        })?;
        served.end()?;
        paged_once(stack, &shop)
    })
}

#[test]
fn failures_page_once_and_restarts_upgrades_and_drains_never() -> Result<()> {
    needs::long_on_cluster()?;
    needs::faults()?;
    let stage = Stage::set("pages from a real cluster", "pager")?;
    with_pager(stage, play)
}

#[test]
fn a_slow_rolling_restart_never_pages() -> Result<()> {
    needs::long_on_cluster()?;
    needs::faults()?;
    let stage = Stage::set("a slow restart is silent", "slow")?;
    with_pager(stage, |stage, stack, _| {
        let shop = create_scraped(stage, stack, "shop")?;
        // At long depth a voter is away for longer than any alert on the quorum waits.
        let pause = Duration::from_secs(depth::pick(10, 120));
        let sleeper = json!({
            "name": "slow",
            "image": stage.operator.cluster.image(Image::Busybox)?,
            "command": ["sleep", pause.as_secs().to_string()],
        });
        // Overrides may not give a container the security context that a restricted namespace asks
        // for.
        let (namespace, level) = (
            stage.namespace(),
            "pod-security.kubernetes.io/enforce=baseline",
        );
        namespace.kubectl(&["label", "--overwrite", "namespace", &namespace.name, level])?;
        let began = Instant::now();
        shop.patch(&json!({"pod": {"overrides": {"spec": {"initContainers": [sleeper]}}}}))?;
        shop.wait_at_rest(AT_REST + 3 * pause)?;
        let took = began.elapsed();
        ensure!(took > 3 * pause, "the restart took only {took:?}");
        was_silent(stack, &shop, &format!("a restart of {took:.0?}"), "restart")
    })
}

/// Runs `story` while Prometheus scrapes the stage's pods, and ends the test.
pub(crate) fn with_pager(
    stage: Stage,
    story: fn(&Stage, &Stack, Faults) -> Result<()>,
) -> Result<()> {
    let faults = needs::faults()?;
    let stack = Stack::start()?;
    let port = free_port()?;
    // It reports each scrape of a suspended member as an error.
    let proxy = ["proxy", &format!("--port={port}")];
    let mut proxy = stage
        .operator
        .cluster
        .command("kubectl", &proxy)
        .stderr(Stdio::null())
        .spawn()?;
    let is_over = AtomicBool::new(false);
    let played = std::thread::scope(|scope| {
        let discovery = scope.spawn(|| -> Result<()> {
            while !is_over.load(Ordering::Relaxed) {
                stack.set_targets("all", &targets(&stage, port)?)?;
                std::thread::sleep(Duration::from_secs(2));
            }
            Ok(())
        });
        let played = story(&stage, &stack, faults);
        is_over.store(true, Ordering::Relaxed);
        played.and(discovery.join().expect("discovery does not panic"))
    });
    proxy.kill()?;
    proxy.wait()?;
    played?;
    stack.passed()?;
    stage.passed()
}

/// Creates three voters, and waits until Prometheus knows them.
fn create_scraped<'a>(stage: &'a Stage, stack: &Stack, name: &str) -> Result<Ensemble<'a>> {
    let ensemble = Ensemble::create(stage.namespace(), name, &Wanted::new(3, 0))?;
    ensemble.wait_at_rest(AT_REST)?;
    stack.wait_data(&format!(
        "count(zookeeper_node_epoch{{ensemble='{name}'}}) == 3"
    ))?;
    Ok(ensemble)
}

fn play(stage: &Stage, stack: &Stack, faults: Faults) -> Result<()> {
    let create = |name| create_scraped(stage, stack, name);
    let shop = create("shop")?;
    change_as_planned(stage, stack, &shop)?;
    let till = create("till")?;
    fail(
        stack,
        faults,
        [&shop, &till],
        "crash, according to the operator",
    )?;
    let [shop, till] = [create("shop-alone")?, create("till-alone")?];
    stage.operator.scale(0)?;
    stack.wait_data("absent(zookeeper_operator_ensemble_epoch)")?;
    fail(
        stack,
        faults,
        [&shop, &till],
        "disconnected, according to the members",
    )?;
    stage.operator.restore()
}

/// Checks that no alert has ever fired. Silence only counts once the rules have the operator's
/// verdict.
fn was_silent(stack: &Stack, ensemble: &Ensemble<'_>, what: &str, cause: &str) -> Result<()> {
    let (name, seen) = (&ensemble.name, ensemble.wait_at_rest(AT_REST)?);
    let epoch = &seen.0["status"]["epoch"];
    stack.wait_data(&format!(
        "ensemble:zookeeper_leader_report:timestamp_seconds{{ensemble='{name}', epoch='{epoch}', cause='{cause}'}}"
    ))?;
    let fired = format!("ALERTS{{ensemble='{name}', alertstate='firing'}}");
    let pages = stack.pages(name);
    ensure!(
        pages.is_empty() && !stack.has_had(&fired)?,
        "{what} has raised an alert: {pages:#?}"
    );
    say(format!("{what}: no page"));
    Ok(())
}

/// Checks that a killed leader has made one page and counts as one failure, after it has returned.
fn paged_once(stack: &Stack, ensemble: &Ensemble<'_>) -> Result<()> {
    let of = format!("ensemble='{}'", ensemble.name);
    // By then the rules have run with all members back, and Alertmanager has passed on what they
    // said.
    stack.wait_data(&format!(
        "count(uptime{{{of}}} > 15000 and zookeeper_node_without_leader_seconds == 0) == 3"
    ))?;
    let twice = format!(
        "count(ensemble:zookeeper_leader_change:timestamp_seconds{{{of}, planned='false'}}) > 1"
    );
    ensure!(!stack.has_had(&twice)?, "one failure was counted twice");
    let pages = stack.pages(&ensemble.name);
    ensure!(pages.len() == 1, "{pages:#?}");
    Ok(())
}

/// Changes the leader in each planned way.
fn change_as_planned(stage: &Stage, stack: &Stack, ensemble: &Ensemble<'_>) -> Result<()> {
    let cluster = stage.operator.cluster;
    let judged = |what, cause| was_silent(stack, ensemble, what, cause);
    let wait_other_than = |old| {
        ensemble.wait("another leader", AT_REST, |seen| {
            seen.leader().filter(|id| *id != old)
        })
    };
    for voters in [5, 3] {
        ensemble.patch(&json!({"voters": {"replicas": voters}}))?;
        ensemble.wait_at_rest(AT_REST)?;
    }
    ensemble.patch(&json!({"restartedAt": "now"}))?;
    judged("scaling and a rolling restart", "restart")?;
    let image = cluster.retag(
        &cluster.image(Image::Node)?,
        "localhost/zookeeper-node:next",
    )?;
    ensemble.patch(&json!({ "image": image }))?;
    judged("an upgrade", "restart")?;
    let old = leader(ensemble)?;
    ensemble
        .namespace
        .kubectl(&["delete", "pod", &ensemble.pod(old), "--wait=false"])?;
    wait_other_than(old)?;
    judged("the deletion of the leader's pod", "restart")?;
    let old = leader(ensemble)?;
    let pod = ensemble
        .namespace
        .get("pod", &ensemble.pod(old))?
        .unwrap_or_default();
    let node = pod["spec"]["nodeName"]
        .as_str()
        .context("the leader has no node")?;
    let drained = drain::drain(stage, node, "90s");
    cluster.kubectl(&["uncordon", node])?;
    drained?;
    wait_other_than(old)?;
    judged("a drain of the leader's node", "drain")
}

/// Kills the leader of the first ensemble, and suspends two voters of the second until that has
/// paged.
fn fail(
    stack: &Stack,
    faults: Faults,
    [shop, till]: [&Ensemble<'_>; 2],
    cause: &str,
) -> Result<()> {
    let namespace = &shop.namespace.name;
    let stalled = [leader(till)? % 3 + 1, leader(till)?].map(|id| till.pod(id));
    for pod in &stalled {
        faults.stall(namespace, pod, CONTAINER)?;
    }
    kill_leader(stack, faults, shop, cause)?;

    let page = stack.wait_page(&till.name, NO_LEADER, "firing")?;
    say(format!("paged: {}", page.text));
    ensure!(page.severity == "critical");
    for pod in &stalled {
        // Its liveness probe fails at about this time. While the kubelet restarts it, there is no
        // process to signal.
        till.wait("a process that goes on", AT_REST, |_| {
            faults.go_on(namespace, pod, CONTAINER).ok()
        })?;
    }
    stack.wait_page(&till.name, NO_LEADER, "resolved")?;
    say("resolved after the repair");
    paged_once(stack, shop)
}

/// Kills the leader, and checks that a page names it and the cause in time.
fn kill_leader(stack: &Stack, faults: Faults, ensemble: &Ensemble<'_>, cause: &str) -> Result<()> {
    let (old, killed_at) = (leader(ensemble)?, Instant::now());
    faults.kill(&ensemble.namespace.name, &ensemble.pod(old), CONTAINER)?;
    let page = stack.wait_page(&ensemble.name, UNPLANNED, "firing")?;
    let took = page.at.saturating_duration_since(killed_at);
    say(format!("paged after {took:.1?}: {}", page.text));
    let names_old = page.text.contains(&format!("Member {old} was the leader"));
    ensure!(took < PAGE_WITHIN && names_old && page.text.contains(cause));
    Ok(())
}

fn leader(ensemble: &Ensemble<'_>) -> Result<u32> {
    ensemble.see()?.leader().context("there is no leader")
}

/// The pods of members and operators, with the labels that the chart's PodMonitors give them.
fn targets(stage: &Stage, proxy: u16) -> Result<Vec<Value>> {
    let target = |pod: &Value, port: u16, mut labels: Value| {
        let (namespace, name) = (
            pod["metadata"]["namespace"].as_str()?,
            pod["metadata"]["name"].as_str()?,
        );
        labels["instance"] = format!("{}:{port}", pod["status"]["podIP"].as_str()?).into();
        labels["__metrics_path__"] =
            format!("/api/v1/namespaces/{namespace}/pods/{name}:{port}/proxy/metrics").into();
        Some(json!({"targets": [loopback(proxy)], "labels": labels}))
    };
    let members = stage
        .namespace()
        .list("pods", "zookeeper.ensemble.dev/id")?;
    let members = members.iter().filter_map(|pod| {
        let label = |name: &str| &pod["metadata"]["labels"][format!("zookeeper.ensemble.dev/{name}")];
        let labels = json!({
            "job": "members", "namespace": stage.namespace().name, "ensemble": label("ensemble"), "member": label("id"),
        });
        target(pod, 7000, labels)
    });
    let operators = stage.operator.pods()?;
    let operators = operators
        .iter()
        .filter_map(|pod| target(pod, 8080, json!({"job": "operator"})));
    Ok(members.chain(operators).collect())
}

const CONTAINER: &str = "zookeeper";
