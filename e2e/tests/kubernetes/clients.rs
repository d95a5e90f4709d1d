//! Tests that real clients notice no planned change, while DNS answers are cached for 30 s.
//!
//! These tests have many clients, which must lose nothing. `latency` judges their waits.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use e2e::applications::{Application, Running};
use e2e::bed::table::{Row, Table};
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

use crate::crowd::{Crowd, Waits};
use crate::{AT_REST, Stage, drain, nodes};

#[test]
fn real_clients_and_patroni_notice_no_rolling_restart() -> Result<()> {
    play(
        "clients-restarts",
        Transport::Plain,
        Crowd::Large,
        restart_often,
    )
}

#[test]
fn real_clients_notice_no_other_planned_change() -> Result<()> {
    play("clients", Transport::Plain, Crowd::Large, change_everything)
}

#[test]
fn nor_do_clients_with_tls_notice_a_rolling_restart() -> Result<()> {
    play(
        "clients-tls-restarts",
        Transport::Tls,
        Crowd::Large,
        restart_often,
    )
}

#[test]
fn nor_do_clients_with_tls_notice_another_planned_change() -> Result<()> {
    play(
        "clients-tls",
        Transport::Tls,
        Crowd::Large,
        change_everything,
    )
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
    let mut trial = Trial::begin(&ensemble, &on_connect(&ensemble, CLIENTS)?, Waits::Judged)?;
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

/// How the clients connect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transport {
    Plain,
    /// Here, Curator also follows the ensemble's configuration.
    Tls,
}

/// Three voters and two observers, and the clients that they are to get.
pub(crate) struct Scene<'a> {
    stage: &'a Stage,
    ensemble: &'a Ensemble<'a>,
    /// The clients' node, which is never drained.
    home: String,
    transport: Transport,
    crowd: Crowd,
}

impl Scene<'_> {
    /// Starts clients on all addresses of the voters, and on these further Services.
    fn begin(&self, services: &[&'static str]) -> Result<Trial<'_>> {
        let ensemble = self.ensemble;
        let mut groups = recommended(ensemble, ensemble.connect()?, self.crowd.of(CLIENTS));
        groups.push(group(OLD_NAMES, ensemble.voters()?.join(","), FEW));
        groups.extend(
            services
                .iter()
                .map(|name| group(name, ensemble.service(name), FEW)),
        );
        let plan = Plan {
            groups,
            tls: self.transport == Transport::Tls,
            node: Some(self.home.clone()),
        };
        Trial::begin(ensemble, &plan, self.crowd.waits())
    }
}

/// Runs a whole test in the namespace `name`.
pub(crate) fn play(
    name: &str,
    transport: Transport,
    crowd: Crowd,
    story: fn(&Scene<'_>) -> Result<()>,
) -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set(&format!("real clients: {name}"), name)?;
    let more = match transport {
        Transport::Plain => "  services: {advertiseMembers: false}\n",
        Transport::Tls => "  tls: {}\n  services: {advertiseMembers: true}\n",
    };
    let ensemble = &stage.ensemble_as(&Wanted {
        more: more.into(),
        ..Wanted::new(3, 2)
    })?;
    let dns = SlowDns::begin(stage.operator.cluster)?;
    story(&Scene {
        stage: &stage,
        ensemble,
        home: nodes::node_of(ensemble, 1)?,
        transport,
        crowd,
    })?;
    drop(dns);
    stage.passed()
}

fn restart_often(scene: &Scene<'_>) -> Result<()> {
    let ensemble = scene.ensemble;
    let has_patroni = scene.transport == Transport::Plain
        && ensemble
            .namespace
            .cluster
            .allows(Capability::ReachHost, "Patroni");
    let patroni = has_patroni.then(|| start_patroni(ensemble)).transpose()?;
    let mut trial = scene.begin(&["observers"])?;
    let restarts = std::env::var("ZK_E2E_RESTARTS").map_or(Ok(10), |count| count.parse());
    for round in 1..=restarts.context("ZK_E2E_RESTARTS must be a number")? {
        let what = format!("rolling restart {round}");
        trial.phase(&what, || ensemble.patch(&json!({"restartedAt": what})))?;
    }
    match patroni.map(Running::finish) {
        Some(Ok(())) => say("Patroni has kept its primary"),
        Some(Err(error)) => trial.problems.push(format!("Patroni: {error:#}")),
        None => {}
    }
    verdict(&trial.end_all_moved()?)
}

/// Takes the ensemble through every planned change. The first one is a rolling restart.
pub(crate) fn change_everything(scene: &Scene<'_>) -> Result<()> {
    let Scene {
        stage,
        ensemble,
        home,
        ..
    } = scene;
    let cluster = stage.operator.cluster;
    let image = cluster.retag(
        &cluster.image(Image::Node)?,
        "localhost/zookeeper-node:next",
    )?;
    let patch = |change: Value| move || ensemble.patch(&change);
    let mut trial = scene.begin(&["observers"])?;
    trial.phase("another image", patch(json!({ "image": image })))?;
    trial.phase("a drain", || drain_other_than(stage, ensemble, home))?;
    trial.phase("the leader's pod deleted", || delete_leader(ensemble))?;
    trial.phase("2 to 0 observers", || ensemble.scale(0))?;
    trial.phase("3 to 5 voters", patch(json!({"voters": {"replicas": 5}})))?;
    let mut problems = trial.end_all_moved()?;

    // These clients know all five voters.
    let mut trial = scene.begin(&[])?;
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

/// Drains the node of a voter, if possible the leader's. The node gets its members back, because
/// their volumes are there.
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

/// A bed that goes through phases. It reports each, and collects the problems, so that one run
/// tells all.
pub(crate) struct Trial<'a> {
    ensemble: &'a Ensemble<'a>,
    bed: Bed<'a>,
    waits: Waits,
    /// The end of the last phase.
    judged: SystemTime,
    problems: Vec<String>,
}

impl<'a> Trial<'a> {
    pub(crate) fn begin(ensemble: &'a Ensemble<'a>, plan: &Plan, waits: Waits) -> Result<Self> {
        let bed = Bed::start(ensemble, plan)?;
        Ok(Self {
            ensemble,
            judged: bed.started,
            bed,
            waits,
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
        self.problems.extend(excesses(what, &table, self.waits));
        Ok(())
    }

    /// Ends the clients. Returns the figures of all phases together, and the problems.
    fn end(mut self) -> Result<(Table, Vec<String>)> {
        let table = self.bed.all_along().or_else(|error| {
            self.problems.push(format!("{error:#}"));
            self.bed.since(self.bed.started)
        })?;
        say(format!("all phases together:{table}"));
        self.problems
            .extend(excesses("all phases", &table, self.waits));
        self.bed.finish()?;
        Ok((table, self.problems))
    }

    /// Ends the clients after a rolling restart, which must have moved each of them. Returns the
    /// problems.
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
fn excesses(what: &str, table: &Table, waits: Waits) -> Vec<String> {
    let is_bad = |row: &&Row| {
        // With a single address, the libraries sleep by themselves: Java's for up to 2.1 s.
        let wait_max = Duration::from_secs(if row.address == CONNECT { 2 } else { 3 });
        let is_good = row.figures.lost_nothing() && waits.allow(row.figures.longest_wait, wait_max);
        !is_good && row.address != OLD_NAMES
    };
    let bad = table.rows.iter().filter(is_bad);
    bad.map(|row| format!("{what}: {row:?}")).collect()
}

pub(crate) fn verdict(problems: &[String]) -> Result<()> {
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

/// This many clients of each library on each address that the guide recommends.
pub(crate) fn recommended(ensemble: &Ensemble<'_>, connect: String, clients: usize) -> Vec<Group> {
    vec![
        group(CONNECT, connect, clients),
        group("client", ensemble.service("client"), clients),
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
/// The pods' own host names. They go silent when a pod is made again, so their figures are only
/// reported.
const OLD_NAMES: &str = "headless";
