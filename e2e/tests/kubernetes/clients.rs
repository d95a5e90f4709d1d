//! Tests that real clients notice no planned change, while DNS answers are cached for 30 s.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use e2e::applications::{Application, Running};
use e2e::kube::bed::table::{Row, Table};
use e2e::kube::bed::{Bed, Group, Plan};
use e2e::kube::cluster::{Capability, Image};
use e2e::kube::dns::SlowDns;
use e2e::kube::ensemble::{CLIENT_PORT, Ensemble, Wanted};
use e2e::kube::fault::script;
use e2e::kube::forward::Forward;
use e2e::kube::operator::sum;
use e2e::kube::pods;
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::{AT_REST, Stage, drain, nodes};

#[test]
fn real_clients_and_patroni_notice_no_planned_change() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("real clients and Patroni", "clients")?;
    let more = "  services: {advertiseMembers: false}\n";
    change_everything(&stage, more, false)?;
    stage.passed()
}

#[test]
fn nor_do_clients_with_tls_and_curator_that_follows_the_configuration() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("real clients with TLS", "clients-tls")?;
    let more = "  tls: {}\n  services: {advertiseMembers: true}\n";
    change_everything(&stage, more, true)?;
    stage.passed()
}

#[test]
fn the_log_level_and_the_memory_change_and_no_connection_closes() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("changes without a restart", "in-place")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}\n"
            .into(),
        ..Wanted::new(3, 2)
    })?;
    let _dns = SlowDns::begin(stage.operator.cluster)?;
    let mut trial = Trial::begin(&ensemble, &on_connect(&ensemble, CLIENTS)?)?;
    let before = pods::look(stage.namespace(), &ensemble.name)?;
    let has_debug_lines = |pod: &str| logs_bad_handshake(&stage, pod);
    let has_budget = |pod: &str, bytes: u32| {
        let namespace = &stage.namespace().name;
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}:7000/proxy/metrics");
        let metrics = stage.namespace().kubectl(&["get", "--raw", &path])?;
        Ok(sum(&metrics, "zookeeper_node_client_memory_limit_bytes", &[]) == Some(bytes.into()))
    };
    let all = |what: &str, holds: &dyn Fn(&str) -> Result<bool>| {
        before.iter().try_for_each(|pod| {
            let what = format!("{what} in pod {}", pod.name);
            let probe = || Ok(holds(&pod.name)?.then_some(()));
            stage.operator.cluster.wait(&what, AT_REST, probe)
        })
    };
    all("no debug lines", &|pod| Ok(!has_debug_lines(pod)?))?;
    all("a budget of 128 MiB", &|pod| has_budget(pod, 128 << 20))?;
    trial.phase("the log level", || {
        ensemble.patch(&json!({"config": {"logLevel": "debug"}}))?;
        all("debug lines", &has_debug_lines)
    })?;
    trial.phase("the memory limit", || {
        ensemble.patch(&json!({"resources": {"limits": {"memory": "1Gi"}}}))?;
        all("a budget of 256 MiB", &|pod| has_budget(pod, 256 << 20))
    })?;
    let (table, mut problems) = trial.end()?;
    if table.total().reconnects > 0 {
        problems.push("connections were closed".into());
    }
    let after = pods::look(stage.namespace(), &ensemble.name)?;
    if after != before {
        problems.push(format!("the pods were {before:?}, and are {after:?}"));
    }
    verdict(&problems)?;
    stage.passed()
}

/// Sends a member a handshake that is too short. True if its log has the debug line about that.
fn logs_bad_handshake(stage: &Stage, pod: &str) -> Result<bool> {
    let forward = Forward::start(stage.namespace(), &format!("pod/{pod}"), CLIENT_PORT)?;
    let mut stream = TcpStream::connect(forward.address)?;
    stream.set_read_timeout(Some(AT_REST))?;
    stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0])?;
    stream.read_to_end(&mut Vec::new())?;
    let log = stage.namespace().kubectl(&["logs", pod])?;
    let mut lines = log.lines();
    Ok(lines.any(|line| line.contains("DEBUG") && line.contains("cannot decode a handshake")))
}

/// Takes three voters and two observers through every planned change.
fn change_everything(stage: &Stage, more: &str, tls: bool) -> Result<()> {
    let ensemble = &stage.ensemble_as(&Wanted {
        more: more.into(),
        ..Wanted::new(3, 2)
    })?;
    let cluster = stage.operator.cluster;
    let image = cluster.retag(
        &cluster.image(Image::Node)?,
        "localhost/zookeeper-node:next",
    )?;
    let _dns = SlowDns::begin(cluster)?;
    let home = nodes::node_of(ensemble, 1)?;
    let plan = |more: Option<Group>| -> Result<Plan> {
        let mut groups = recommended(ensemble, ensemble.connect()?);
        groups.push(group(OLD_NAMES, ensemble.voters()?.join(","), FEW));
        groups.extend(more);
        let node = Some(home.clone());
        Ok(Plan { groups, tls, node })
    };
    let patch = |change: Value| move || ensemble.patch(&change);

    let patroni = (!tls && cluster.can(Capability::ReachHost)).then(|| start_patroni(ensemble));
    let patroni = patroni.transpose()?;
    let observers = group("observers", ensemble.service("observers"), FEW);
    let mut trial = Trial::begin(ensemble, &plan(Some(observers))?)?;
    let restarts = std::env::var("ZK_E2E_RESTARTS").map_or(Ok(10), |count| count.parse());
    for round in 1..=restarts.context("ZK_E2E_RESTARTS must be a number")? {
        let what = format!("rolling restart {round}");
        trial.phase(&what, patch(json!({"restartedAt": what})))?;
    }
    match patroni.map(Running::finish) {
        Some(Ok(())) => say("Patroni has kept its primary"),
        Some(Err(error)) => trial.problems.push(format!("Patroni: {error:#}")),
        None => {}
    }
    trial.phase("another image", patch(json!({ "image": image })))?;
    trial.phase("a drain", || drain_other_than(stage, ensemble, &home))?;
    trial.phase("the leader's pod deleted", || delete_leader(ensemble))?;
    trial.phase("2 to 0 observers", || ensemble.scale(0))?;
    trial.phase("3 to 5 voters", patch(json!({"voters": {"replicas": 5}})))?;
    let mut problems = trial.end_all_moved()?;

    // These clients know all five voters.
    let mut trial = Trial::begin(ensemble, &plan(None)?)?;
    trial.phase("5 to 3 voters", patch(json!({"voters": {"replicas": 3}})))?;
    let (table, more) = trial.end()?;
    problems.extend(more);
    if table.total().reconnects == 0 {
        problems.push("5 to 3 voters: no client had to reconnect".into());
    }
    verdict(&problems)
}

fn start_patroni(ensemble: &Ensemble<'_>) -> Result<Running> {
    let connect = ensemble.connect()?;
    let hosts = json!(connect.split(',').collect::<Vec<_>>());
    let settings = format!("zookeeper: {{hosts: {hosts}}}\n");
    let inside = script("inside");
    let mut patroni = Application::PatroniPrimary.start_through(&inside, &settings)?;
    patroni.wait_round()?;
    Ok(patroni)
}

/// Drains the node of a voter, if possible the leader's. The node gets its members back, because their volumes are there.
fn drain_other_than(stage: &Stage, ensemble: &Ensemble<'_>, home: &str) -> Result<()> {
    let leader = ensemble.see()?.leader().context("there is no leader")?;
    for id in [leader, 2, 3] {
        let node = nodes::node_of(ensemble, id)?;
        if node != home {
            let drained = drain::drain(stage, &node, "180s");
            stage.operator.cluster.kubectl(&["uncordon", &node])?;
            return drained.and_then(|()| stage.namespace().wait_pod_ready(&ensemble.pod(id)));
        }
    }
    anyhow::bail!("all voters are on node {home}, but the test needs two nodes")
}

fn delete_leader(ensemble: &Ensemble<'_>) -> Result<()> {
    let pod = ensemble.pod(ensemble.see()?.leader().context("there is no leader")?);
    ensemble.namespace.kubectl(&["delete", "pod", &pod])?;
    ensemble.namespace.wait_pod_ready(&pod)
}

/// A bed that goes through phases. It reports each, and collects the problems, so that one run tells all.
pub(crate) struct Trial<'a> {
    ensemble: &'a Ensemble<'a>,
    bed: Bed<'a>,
    /// The end of the last phase.
    judged: SystemTime,
    problems: Vec<String>,
}

impl<'a> Trial<'a> {
    pub(crate) fn begin(ensemble: &'a Ensemble<'a>, plan: &Plan) -> Result<Self> {
        let bed = Bed::start(ensemble, plan)?;
        Ok(Self {
            ensemble,
            judged: bed.started,
            bed,
            problems: Vec::new(),
        })
    }

    /// Runs `act`, waits until the ensemble is at rest, and judges the clients.
    pub(crate) fn phase(&mut self, what: &str, act: impl FnOnce() -> Result<()>) -> Result<()> {
        let begin = Instant::now();
        if let Err(error) = act().and_then(|()| self.ensemble.wait_at_rest(2 * AT_REST)) {
            say(format!("{what} has failed: {error}"));
            self.problems.push(format!("{what}: {error:#}"));
        }
        let took = begin.elapsed();
        let table = self.bed.since(self.judged)?;
        self.judged = table.to;
        say(format!("{what}: {took:.1?}{table}"));
        self.problems.extend(excesses(what, &table));
        Ok(())
    }

    /// Ends the clients. Returns the figures of all phases together, and the problems.
    fn end(mut self) -> Result<(Table, Vec<String>)> {
        let table = self.bed.all_along().or_else(|error| {
            self.problems.push(format!("{error:#}"));
            self.bed.since(self.bed.started)
        })?;
        say(format!("all phases together:{table}"));
        self.problems.extend(excesses("all phases", &table));
        self.bed.finish()?;
        Ok((table, self.problems))
    }

    /// Ends the clients after a rolling restart, which must have moved each of them. Returns the problems.
    pub(crate) fn end_all_moved(self) -> Result<Vec<String>> {
        let (table, mut problems) = self.end()?;
        let unmoved = table
            .rows
            .iter()
            .filter(|row| row.figures.reconnects < row.figures.clients);
        problems.extend(unmoved.map(|row| format!("not all had to reconnect: {row:?}")));
        Ok(problems)
    }
}

/// A line for each row whose clients have lost something, or have waited too long.
fn excesses(what: &str, table: &Table) -> Vec<String> {
    let is_bad = |row: &&Row| {
        // With a single address, the libraries sleep by themselves: Java's for up to 2.1 s.
        let wait_max = Duration::from_secs(if row.address == CONNECT { 2 } else { 3 });
        let is_good = row.figures.lost_nothing() && row.figures.longest_wait <= wait_max;
        !is_good && row.address != OLD_NAMES
    };
    let bad = table.rows.iter().filter(is_bad);
    bad.map(|row| format!("{what}: {row:?}")).collect()
}

pub(crate) fn verdict(problems: &[String]) -> Result<()> {
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

/// The full number of clients on each address that the guide recommends.
pub(crate) fn recommended(ensemble: &Ensemble<'_>, connect: String) -> Vec<Group> {
    vec![
        group(CONNECT, connect, CLIENTS),
        group("client", ensemble.service("client"), CLIENTS),
    ]
}

/// This many clients of each library on the ConfigMap's `connect`.
pub(crate) fn on_connect(ensemble: &Ensemble<'_>, clients: usize) -> Result<Plan> {
    Ok(Plan {
        groups: vec![group(CONNECT, ensemble.connect()?, clients)],
        ..Plan::default()
    })
}

fn group(address: &'static str, hosts: String, clients: usize) -> Group {
    Group {
        address,
        hosts,
        clients,
    }
}

/// Number of clients of each library on an address that is measured.
pub(crate) const CLIENTS: usize = 15;
/// The same where a sample is enough.
pub(crate) const FEW: usize = 3;
const CONNECT: &str = "connect";
/// The pods' own host names. They go silent when a pod is made again, so their figures are only reported.
const OLD_NAMES: &str = "headless";
