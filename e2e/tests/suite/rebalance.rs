//! Tests `zke rebalance` and `spec.rebalance` with `zookeeper-operator local` and clients that
//! reconnect.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::needs;
use e2e::operator::{Operator, Status};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, four_letter_word, wait_for};
use node_client::{Client, State};
use serde_json::Value;
use tokio::runtime::Runtime;
use zoo::usage::Usage;

use crate::zke_ensembles::says;

#[test]
fn zke_moves_the_clients_that_can_move_and_says_why_others_stay() -> Result<()> {
    let _beside = crate::beside("zke rebalance");
    let mut operator = Operator::start_text(&manifest(1, 1, ""), Kind::Ours)?;
    let hosts = addresses(&at_rest(&mut operator, 2)?);
    let runtime = Runtime::new()?;
    let both = connect(&runtime, &hosts, 20)?;
    wait_counted(&hosts, 20)?;
    // A member that is late is asked again, so the number of rounds may vary.
    says(&operator, "rebalance . --keep-off voters", 0, "balanced")?;
    let on_observer = State::Connected(hosts[1].clone());
    wait_for("all on the observer", MAX_WAIT, || {
        Ok(both
            .iter()
            .all(|it| it.state() == on_observer)
            .then_some(()))
    })?;
    let _voter_only = connect(&runtime, &hosts[..1], 20)?;
    wait_counted(&hosts, 40)?;
    says(&operator, "rebalance . -o json", 0, r#""rounds":0"#)?;
    let table = says(
        &operator,
        "rebalance . --keep-off leader",
        1,
        "names only voters",
    )?;
    ensure!(table.contains("BEFORE  AFTER  SHARE"), "{table}");
    says(&operator, "rebalance . --keep-off all", 2, "leader, voters")?;
    say(says(&operator, "status .", 0, "SESSIONS")?);
    operator.passed()
}

#[test]
fn the_operator_spreads_300_clients_after_scaling_and_after_a_restart() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("rebalancing by the operator");
    let mut operator = Operator::start_text(&manifest(3, 3, ""), Kind::Ours)?;
    let file = operator.dir().with_file_name("ensemble.yaml");
    // The observers come back with their ports, so the clients can know them.
    let hosts = addresses(&at_rest(&mut operator, 6)?);
    fs::write(&file, manifest(3, 0, ""))?;
    at_rest(&mut operator, 3)?;
    let runtime = Runtime::new()?;
    let clients = connect(&runtime, &hosts, 300)?;
    let mut occasion = Value::Null;
    for more in [", rebalance: {}", ", rebalance: {}, restartedAt: now"] {
        let begin = Instant::now();
        fs::write(&file, manifest(3, 3, more))?;
        let record = wait_for("the end of the rebalancing", 5 * MAX_WAIT, || {
            let text = fs::read_to_string(operator.dir().join("status.yaml"))?;
            let record = serde_yaml::from_str::<Value>(&text)?["status"]["rebalance"].take();
            Ok(Some(record).filter(|it| it["occasion"] != occasion && it["state"] != "Moving"))
        })?;
        let count = |host: &String| {
            let there = State::Connected(host.clone());
            clients.iter().filter(|it| it.state() == there).count()
        };
        let spread = Vec::from_iter(hosts.iter().map(count));
        say(format!(
            "{:.0?} after the edit: {spread:?}, {}",
            begin.elapsed(),
            record["message"]
        ));
        ensure!(record["state"] == "Balanced" && spread.iter().all(|it| it.abs_diff(50) <= 10));
        for client in &clients {
            runtime.block_on(client.exists("/"))?;
        }
        occasion = record["occasion"].clone();
    }
    operator.passed()
}

fn manifest(voters: u32, observers: u32, more: &str) -> String {
    format!(
        "{{apiVersion: zookeeper.ensemble.dev/v1alpha1, kind: ZooKeeperEnsemble, metadata: {{name: demo}}, spec: {{voters: {{replicas: {voters}}}, \
         observers: {{replicas: {observers}}}, storage: {{whenScaledDown: Retain}}, config: {{maxClientCnxns: 0}}{more}}}}}"
    )
}

fn at_rest(operator: &mut Operator, members: usize) -> Result<Status> {
    wait_for("the ensemble", MAX_WAIT, || {
        let status = operator.status()?;
        Ok(status.filter(|it| it.at_rest && it.serving().len() == members))
    })
}

fn addresses(status: &Status) -> Vec<String> {
    status.serving().iter().map(ToString::to_string).collect()
}

/// A member keeps its count for a moment, so it may lack the newest clients.
fn wait_counted(hosts: &[String], clients: u64) -> Result<()> {
    wait_for("the members to count their clients", MAX_WAIT, || {
        let mut counted = 0;
        for host in hosts {
            let usage = Usage::parse(&four_letter_word(host.parse()?, "srvr")?);
            counted += usage.and_then(|it| it.sessions).unwrap_or(0);
        }
        Ok((counted == clients).then_some(()))
    })
}

/// Each client shuffles the hosts, as those of other libraries do.
fn connect(runtime: &Runtime, hosts: &[String], count: usize) -> Result<Vec<Client>> {
    let builder = Client::builder().session_timeout(Duration::from_secs(30));
    let one = |_| Ok(runtime.block_on(builder.clone().connect(&hosts.join(",")))?);
    (0..count).map(one).collect()
}
