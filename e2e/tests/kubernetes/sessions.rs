//! Four clients lose their locks in four ways. When their pods are gone, one command still says
//! who each was, and why its session has ended.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::Ensemble;
use e2e::kube::fault::Way;
use e2e::kube::namespace::pod;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::nodes::{keep_dns_off, node_of};
use crate::recover::zke;
use crate::{AT_REST, Stage};

const CLIENT: &str = "
import signal, sys
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1], timeout=6)
client.start(60)
client.create('/locks/' + sys.argv[2], ephemeral=True, makepath=True)
client.create('/' + sys.argv[2] + '/tree/leaf', makepath=True)
client.delete('/' + sys.argv[2] + '/tree', recursive=True)
print('holds', flush=True)
signal.pause()";

/// Each client, its member, and the cause of its end. A server cannot tell a pause from a cut link.
const FATES: [(&str, u32, &str); 4] = [
    ("paused", 4, "silent"),
    ("killed", 1, "disconnected"),
    ("cut", 2, "silent"),
    ("stranded", 3, "server-away"),
];

#[test]
fn each_lost_lock_has_its_client_and_its_cause_also_after_restarts() -> Result<()> {
    needs::long_on_cluster()?;
    let faults = needs::faults()?;
    let stage = Stage::set("who has lost its lock, and why", "sessions")?;
    let (namespace, ensemble) = (stage.namespace(), stage.ensemble(3, 2)?);
    let addresses = start_clients(&ensemble)?;
    let present = zke(&ensemble, &["--super", "sessions"])?;
    ensure!(FATES.iter().all(|it| present.contains(it.0)), "{present}");

    faults.stall(&namespace.name, "paused", "main")?;
    faults.kill(&namespace.name, "killed", "main")?;
    faults.part_from(&namespace.name, "cut", Way::Cut, &[])?;
    wait_for_locks(&ensemble, "stranded")?;
    let node = node_of(&ensemble, 3)?;
    keep_dns_off(namespace.cluster, &node)?;
    let number = node.trim_start_matches('n').parse()?;
    faults.power_cut(number)?;
    let ended = wait_for_locks(&ensemble, "");
    namespace.kubectl(&["delete", "pods", "paused", "killed", "cut", "stranded"])?;
    faults.power_on(number)?;
    ended?;
    stage.operator.restore()?;
    // If the active operator was on that node, the status is still the one from before the cut.
    namespace
        .cluster
        .wait("all members' answers", AT_REST, || {
            Ok(zke(&ensemble, &["--super", "sessions"]).ok())
        })?;
    ensemble.wait_at_rest(AT_REST)?;
    check(&ensemble, &addresses)?;

    ensemble.patch(&json!({"restartedAt": "1"}))?;
    let leader = ensemble.wait_at_rest(AT_REST)?.leader();
    let leader = leader.context("there is no leader")?;
    faults.kill(&namespace.name, &ensemble.pod(leader), "zookeeper")?;
    ensemble.wait("another leader", AT_REST, |seen| {
        (seen.leader() != Some(leader) && seen.is_at_rest()).then_some(())
    })?;
    check(&ensemble, &addresses)?;
    stage.passed()
}

/// Returns the address of each.
fn start_clients(ensemble: &Ensemble<'_>) -> Result<BTreeMap<&'static str, String>> {
    let (namespace, node) = (ensemble.namespace, node_of(ensemble, 1)?);
    let (image, mut addresses) = (namespace.cluster.image(Image::Kazoo)?, BTreeMap::new());
    for (name, member, _) in FATES {
        let pod = pod(
            name,
            &image,
            &["-c", CLIENT, &ensemble.address(member), name],
        );
        namespace.apply(&format!("{pod}  nodeName: {node}\n"))?;
        namespace.wait_pod_ready(name)?;
        namespace.cluster.wait("the lock", AT_REST, || {
            let log = namespace.kubectl(&["logs", name])?;
            Ok(log.contains("holds").then_some(()))
        })?;
        let address = namespace.kubectl(&["get", "pod", name, "-o=jsonpath={.status.podIP}"])?;
        addresses.insert(name, format!("{address}:"));
    }
    Ok(addresses)
}

fn wait_for_locks(ensemble: &Ensemble<'_>, left: &str) -> Result<()> {
    ensemble.namespace.cluster.wait("expiries", AT_REST, || {
        let locks = zke(ensemble, &["ls", "/locks"]);
        Ok(locks.is_ok_and(|it| it.trim() == left).then_some(()))
    })
}

fn check(ensemble: &Ensemble<'_>, addresses: &BTreeMap<&str, String>) -> Result<()> {
    let query = ["--super", "sessions", "--since=1h ago", "--path=/locks"];
    say(zke(ensemble, &query)?);
    let lines = zke(ensemble, &[&query[..], &["-o", "json"]].concat())?;
    let rows = lines.lines().map(serde_json::from_str::<Value>);
    let rows = rows.collect::<Result<Vec<_>, _>>()?;
    for (name, _, cause) in FATES {
        let is_its = |row: &&Value| row["nodes"] == json!([format!("/locks/{name}")]);
        let row = rows.iter().find(is_its).context(name)?;
        let address = row["address"].as_str().unwrap_or_default();
        ensure!(
            row["cause"] == cause && address.starts_with(&addresses[name]),
            "{name}: {row}"
        );
        let history = zke(ensemble, &["--super", "history", &format!("/{name}")])?;
        let deleted = history.lines().find(|it| it.contains("deleted 2 nodes"));
        ensure!(deleted.is_some_and(|it| it.contains(address)), "{history}");
    }
    Ok(())
}
