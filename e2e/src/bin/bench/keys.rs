//! The loads of YCSB on a large tree, at full speed and at a fixed rate; linearizable reads; and a
//! killed leader under load.
//!
//! Each system's tree is filled once. Its servers are suspended outside their turns. So their
//! snapshots and garbage collection never fall into another system's turn, and go on in their own
//! next one, as under a load without pauses.

use std::fs::File;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};

use e2e::load::Load;
use e2e::mix::{self, Mix};
use e2e::paced::{self, Outcome, Paced};
use e2e::report::say;
use e2e::servers::{Ensemble, Server};
use e2e::tools;

use crate::args::{Args, System};
use crate::etcd::Etcd;
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{flushes, loads, setup, snapshots, speed, trees};

pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, nodes) = (cx.args, cx.args.nodes);
    let mut resting = Resting::default();
    let skewed = |sets| Mix::Skewed { sets, nodes };
    let deep = |name, mix| loads::load(name, CONNECTIONS, 20, mix);
    resting.at_full_speed(cx, &deep("reads, n60 d20", skewed(0)))?;
    resting.at_full_speed(cx, &SYNCED)?;
    let case = format!("{nodes} nodes, {RATE} ops/s, half writes");
    let measure = |ensemble: &Ensemble, seconds| steady(args, ensemble, seconds);
    resting.compare(cx, &case, measure, None)?;
    resting.at_full_speed(cx, &deep("5 % writes, n60 d20", skewed(5)))?;
    resting.at_full_speed(cx, &deep("half writes, n60 d20", skewed(50)))?;
    // This comes last, because a faster system ends up with a larger tree.
    resting.at_full_speed(cx, &deep("inserts, n60 d20", Mix::Insert { nodes }))?;
    resting.passed()
}

/// Kills the leader under the fixed rate. It starts again after each round, and a Java ensemble
/// then warms up again.
pub(crate) fn outage(cx: &mut Rounds<'_>) -> Result<()> {
    let args = cx.args;
    let case = format!("{} nodes, {RATE} ops/s, leader killed", args.nodes);
    if !args.selects(&case) {
        return Ok(());
    }
    let mut resting = Resting::default();
    resting.prepare(args)?;
    cx.run(&case, &args.systems, |system| {
        resting.turn(system, |ensemble| {
            if system.is_java() {
                steady(args, ensemble, args.java_warm_up / 4)?;
            }
            snapshots::finish(ensemble)?;
            flushes::wait_for_calm()?;
            let sample = kill_leader(args, ensemble);
            ensemble.start_all()?;
            sample
        })
    });
    resting.passed()
}

/// The suspended ensembles of all systems, and the times since which they rest.
#[derive(Default)]
struct Resting(Vec<(System, Ensemble, Instant)>);

impl Resting {
    fn at_full_speed(&mut self, cx: &mut Rounds<'_>, load: &Load) -> Result<()> {
        let (args, keys) = (cx.args, mix::keys());
        let case = format!("{} nodes, {}", args.nodes, load.name);
        let program = args.etcd.as_ref();
        let program = program.filter(|_| load.mix == Mix::SyncedGet && args.selects(&case));
        let etcd = program.map(|it| Etcd::filled(it, &keys));
        let etcd = etcd.transpose()?;
        let only_reads = matches!(load.mix, Mix::Skewed { sets: 0, .. } | Mix::SyncedGet);
        let measure = |ensemble: &Ensemble, seconds| loop {
            let start = end_of_warm_up(args);
            let mut sample = loads::measure(args, ensemble, load, &keys, seconds)?;
            let snapshots = snapshots::written_since(ensemble, start)?;
            if snapshots == 0 || !only_reads {
                sample.push(("snapshots", snapshots as f64));
                return Ok(sample);
            }
            // Reads cause none, but our servers may take the snapshot for the filled tree up to a
            // minute later.
            say("  a snapshot of earlier writes has fallen into the reads: repeating them");
            snapshots::finish(ensemble)?;
        };
        self.compare(cx, &case, measure, etcd.as_ref())
    }

    /// Measures a case, if it is selected. If there is an etcd, its linearizable reads take turns
    /// with it.
    fn compare(
        &mut self,
        cx: &mut Rounds<'_>,
        case: &str,
        measure: impl Fn(&Ensemble, u64) -> Result<Sample>,
        etcd: Option<&Etcd>,
    ) -> Result<()> {
        let args = cx.args;
        if !args.selects(case) {
            return Ok(());
        }
        self.prepare(args)?;
        let mut warmed = Vec::new();
        let mut systems = args.systems.clone();
        systems.extend(etcd.map(|_| System::Etcd));
        cx.run(case, &systems, |system| {
            if let (System::Etcd, Some(etcd)) = (system, etcd) {
                return etcd.measure_reads(args, CONNECTIONS, &mix::keys());
            }
            self.turn(system, |ensemble| {
                if !warmed.contains(&system) {
                    // Each load takes other paths through the code, and should not pay for a
                    // snapshot of the last one.
                    snapshots::finish(ensemble)?;
                    if system.is_java() {
                        measure(ensemble, args.java_warm_up / 4)?;
                    }
                    warmed.push(system);
                }
                measure(ensemble, args.seconds)
            })
        });
        Ok(())
    }

    /// Starts the ensembles before the first case. Before each case, makes room on the disk and
    /// waits until that is calm.
    fn prepare(&mut self, args: &Args) -> Result<()> {
        for &system in &args.systems[self.0.len()..] {
            say(format!("filling the tree: {}", system.name()));
            let ensemble = start(args, system)?;
            suspend(&ensemble)?;
            self.0.push((system, ensemble, Instant::now()));
        }
        for server in self.0.iter().flat_map(|(_, ensemble, _)| &ensemble.servers) {
            // Apache's newest snapshot may be unfinished.
            trees::remove_old_files(&server.data_dir(), 2)?;
        }
        flushes::wait_for_calm()
    }

    fn turn(
        &mut self,
        system: System,
        measure: impl FnOnce(&mut Ensemble) -> Result<Sample>,
    ) -> Result<Sample> {
        let found = self.0.iter_mut().find(|(owner, ..)| *owner == system);
        let (_, ensemble, since) = found.context("this system has no ensemble")?;
        ensemble.servers.iter().try_for_each(Server::resume)?;
        // An unfinished snapshot shows only once it is written to again. After two thirds of a
        // session's timeout, our members also need a new lease from their leader. Until then they
        // close the connections of clients.
        let is_long = since.elapsed() > Duration::from_secs(15);
        std::thread::sleep(Duration::from_millis(if is_long { 1000 } else { 100 }));
        let sample = ensemble.wait_serving().and_then(|()| measure(ensemble));
        *since = Instant::now();
        suspend(ensemble)?;
        sample
    }

    fn passed(self) -> Result<()> {
        let mut ensembles = self.0.into_iter();
        ensembles.try_for_each(|(_, ensemble, _)| ensemble.passed())
    }
}

/// Warms up while the tree is small, and its snapshots are cheap.
fn start(args: &Args, system: System) -> Result<Ensemble> {
    let most = mix::MOST_NODES;
    ensure!(
        (1..=most).contains(&args.nodes),
        "this part needs --nodes from 1 to {most}"
    );
    let spec = setup::spec(args, system)
        .java(&[setup::java(system), WHOLE_HEAP.to_vec()].concat())
        .setting(NO_TIMEOUT);
    let ensemble = setup::start(&spec, 0)?;
    loads::warm_up_java(args, system, &ensemble)?;
    setup::add_nodes(&ensemble, args.nodes)?;
    snapshots::finish(&ensemble)?;
    Ok(ensemble)
}

/// Also flushes what the servers have written, which the kernel would do during another turn.
fn suspend(ensemble: &Ensemble) -> Result<()> {
    ensemble.servers.iter().try_for_each(Server::pause)?;
    Ok(rustix::fs::syncfs(File::open(tools::work_dir()?)?)?)
}

fn steady(args: &Args, ensemble: &Ensemble, seconds: u64) -> Result<Sample> {
    let addresses = setup::followers_first(ensemble)?;
    let [warm_up, time] = [args.warm_up, seconds].map(Duration::from_secs);
    let start = end_of_warm_up(args);
    let outcome = paced::run(half_writes(args), &addresses, warm_up, time, || ())?;
    let Outcome {
        failed, held_back, ..
    } = outcome;
    ensure!(
        failed + held_back == 0,
        "{failed} requests failed, and {held_back} found no connection, although all servers run"
    );
    let mut sample = speed::quantiles(&outcome.latency).to_vec();
    sample.sort_by_key(|(metric, _)| *metric != "p99 ms");
    sample.push((
        "client's lag p99 ms",
        outcome.lag.quantile(0.99) as f64 / 1e6,
    ));
    let snapshots = snapshots::written_since(ensemble, start)?;
    sample.push(("snapshots", snapshots as f64));
    Ok(sample)
}

/// The end of the warm-up of a load that begins now.
fn end_of_warm_up(args: &Args) -> SystemTime {
    SystemTime::now() + Duration::from_secs(args.warm_up)
}

fn kill_leader(args: &Args, ensemble: &mut Ensemble) -> Result<Sample> {
    let addresses = setup::followers_first(ensemble)?;
    let leader = ensemble.wait_leader()?;
    let leader = ensemble.server(leader);
    let [warm_up, time] = [args.warm_up, args.seconds].map(Duration::from_secs);
    let outcome = std::thread::scope(|scope| {
        let mut killer = None;
        // The load must go on while a large process ends.
        let kill = move || {
            std::thread::sleep(time / 10);
            leader.kill()
        };
        let begin = || killer = Some(scope.spawn(kill));
        let outcome = paced::run(half_writes(args), &addresses, warm_up, time, begin)?;
        let killer = killer.context("the measurement has not begun")?;
        killer.join().expect("killing does not panic")?;
        anyhow::Ok(outcome)
    })?;
    Ok(vec![
        ("failed ops", outcome.failed as f64),
        ("ops due without a connection", outcome.held_back as f64),
        ("no reply for ms", outcome.stall.as_secs_f64() * 1e3),
        ("max ms", outcome.latency.quantile(1.0) as f64 / 1e6),
    ])
}

fn half_writes(args: &Args) -> Paced {
    let (sets, nodes) = (50, args.nodes);
    Paced {
        rate: RATE,
        connections: CONNECTIONS,
        mix: Mix::Skewed { sets, nodes },
    }
}

const CONNECTIONS: usize = 60;
const RATE: u64 = 10_000;
/// It reads the keys of the small tree, because etcd holds only those.
const SYNCED: Load = loads::load("sync and get, n60 d1", CONNECTIONS, 1, Mix::SyncedGet);
/// Members must not give each other up while they are suspended.
const NO_TIMEOUT: &str = "syncLimit=1000";
/// A million nodes take less than a quarter of it. Java need not grow it, or wait for its pages,
/// during a measurement.
const WHOLE_HEAP: [&str; 2] = ["-Xms2g", "-XX:+AlwaysPreTouch"];
