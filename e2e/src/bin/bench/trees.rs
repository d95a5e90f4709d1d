//! A very large tree with the default settings: its writes against those of a small one, and the
//! restart of one member.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use e2e::paced::{self, Paced};

use e2e::client::Request;
use e2e::load::{self, Load};
use e2e::mix::{DATA, Mix};
use e2e::report::say;
use e2e::servers::{Ensemble, MAX_WAIT, Server, wait_for};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{flushes, loads, recovery, setup, snapshots};

/// Fills the large tree once for all rounds. Leaves out Apache's servers, whose heap is too small
/// for it.
pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let args = cx.args;
    let (few, many) = (args.nodes.div_ceil(100), 10 * args.nodes);
    let case = format!("{many} nodes against {few}, {}", WRITES.name);
    // One system after the other, because the memory may not hold two such ensembles.
    for &system in args.systems.iter().filter(|system| !system.is_java()) {
        let mut kept = None;
        cx.run(&case, &[system], |system| {
            let fill = || setup::start(&setup::spec(args, system), many);
            let mut large = kept.take().map_or_else(fill, Ok)?;
            let small = small_writes(args, system, few, &large)?;
            let writes = writes(args, &large, many, args.tree_seconds)?;
            let [with_log, without_log] = restarts(&mut large)?;
            kept = Some(large);
            Ok(vec![
                ("ops/s", writes.rate),
                ("small tree ops/s", small.rate),
                ("of the small tree %", 100.0 * writes.rate / small.rate),
                ("CPU µs/op", writes.cpu_us),
                ("small tree CPU µs/op", small.cpu_us),
                ("snapshots", writes.snapshots as f64),
                ("restart after the load s", with_log),
                ("restart after a snapshot s", without_log),
            ])
        });
        kept.map_or(Ok(()), |large| large.passed())?;
    }
    Ok(())
}

/// Restarts a member at the worst moment of a full load: just before it has finished a snapshot,
/// when the log behind the last one is longest. That log takes minutes to write, so all rounds
/// replay the same.
pub(crate) fn longest_log(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, nodes) = (cx.args, 10 * cx.args.nodes);
    let case = format!("{nodes} nodes, the longest log of {}", WRITES.name);
    let ours = args.systems.iter().filter(|system| !system.is_java());
    for &system in ours.filter(|_| args.selects(&case)) {
        say(format!("filling the tree: {}", system.name()));
        let mut ensemble = start_from_snapshots(args, system, nodes)?;
        let (id, base) = write_until_snapshots(&ensemble, nodes)?;
        ensemble.server(id).kill()?;
        snapshots::finish(&ensemble)?;
        cx.run(&case, &[system], |_| replay(ensemble.server(id), base));
        ensemble.passed()?;
    }
    Ok(())
}

/// Stops a follower as Kubernetes would, right after a full load, and starts it again. Then adds an
/// observer while clients write.
pub(crate) fn catch_up(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, nodes) = (cx.args, 10 * cx.args.nodes);
    for &system in args.systems.iter().filter(|system| !system.is_java()) {
        say(format!("filling the tree: {}", system.name()));
        let mut ensemble = Ensemble::start(&setup::spec_of(args, system, 3, 1))?;
        let mut observer = ensemble.servers.pop().context("there is no observer")?;
        observer.kill()?;
        setup::fill(&ensemble, nodes)?;
        cx.run(&format!("{nodes} nodes"), &[system], |_| {
            writes(args, &ensemble, nodes, args.tree_seconds)?;
            let (follower, begin) = (ensemble.wait_leader()? % 3 + 1, Instant::now());
            ensemble.server(follower).terminate(MAX_WAIT)?;
            let stop = begin.elapsed().as_secs_f64();
            let start = start_member(ensemble.server(follower))?;
            // The voters share the cores and the disk with the observer, as they would nowhere
            // else.
            snapshots::finish(&ensemble)?;
            let join = join_under_writes(&mut observer, &ensemble, nodes)?;
            Ok(vec![
                ("planned restart s", start),
                ("its stop s", stop),
                ("new observer s", join),
            ])
        });
        ensemble.passed()?;
    }
    Ok(())
}

fn join_under_writes(observer: &mut Server, voters: &Ensemble, nodes: usize) -> Result<f64> {
    fs::remove_dir_all(observer.data_dir().join("version-2"))?;
    let load = || Paced {
        rate: 10_000,
        connections: 60,
        mix: Mix::Skewed {
            sets: 100,
            nodes: nodes.min(e2e::mix::MOST_NODES),
        },
    };
    let (seconds, writes) = std::thread::scope(|scope| {
        let (joining, mut writes) = (scope.spawn(|| start_member(observer)), Ok(()));
        while !joining.is_finished() && writes.is_ok() {
            writes = paced::run(
                load(),
                &voters.addresses(),
                Duration::ZERO,
                Duration::from_secs(10),
                || (),
            )
            .map(drop);
        }
        (joining.join().expect("a start does not panic"), writes)
    });
    observer.kill()?;
    writes.and(seconds)
}

/// Starts an ensemble with the default settings, whose members have a snapshot of the whole tree
/// and hardly any log behind it.
fn start_from_snapshots(args: &Args, system: System, nodes: usize) -> Result<Ensemble> {
    let mut ensemble = Ensemble::prepare(&setup::spec(args, system))?;
    for server in &ensemble.servers {
        server.set(&format!("snapCount={SNAP_COUNT}"))?;
    }
    ensemble.start_all()?;
    setup::fill(&ensemble, nodes)?;
    let mut client = setup::connect(ensemble.servers[0].address())?;
    let sets = vec![Request::set("/bench", DATA, -1); 500];
    let filled = client.call(&sets[0])?.zxid as u64;
    for _ in 0..SNAP_COUNT / sets.len() {
        client.pipeline(&sets)?;
    }
    client.close()?;
    for server in &mut ensemble.servers {
        wait_for("a snapshot of the whole tree", 4 * MAX_WAIT, || {
            Ok((newest_snapshot(server)? >= filled).then_some(()))
        })?;
        server.set("")?;
    }
    ensemble.kill_all()?;
    for server in &ensemble.servers {
        remove_old_files(&server.data_dir(), 1)?;
    }
    ensemble.start_all()?;
    Ok(ensemble)
}

/// Writes until every member has finished another snapshot. Returns the last of them, and the zxid
/// of its previous snapshot.
fn write_until_snapshots(ensemble: &Ensemble, nodes: usize) -> Result<(u32, u64)> {
    let (paths, addresses) = (setup::spread(nodes), ensemble.addresses());
    let mut waiting = Vec::new();
    for server in &ensemble.servers {
        waiting.push((server, newest_snapshot(server)?));
    }
    let (start, mut writes) = (Instant::now(), 0);
    loop {
        ensure!(
            start.elapsed() < 30 * MAX_WAIT,
            "a member has taken no snapshot in half an hour of writes"
        );
        let step = Duration::from_secs(2);
        writes +=
            load::run(&WRITES, &paths, &addresses, Duration::ZERO, step, || Ok(()))?.operations;
        for index in (0..waiting.len()).rev() {
            let (server, base) = waiting[index];
            if newest_snapshot(server)? == base {
                continue;
            }
            let (id, seconds) = (server.id, start.elapsed().as_secs());
            say(format!(
                "  server {id} has a snapshot after {seconds} s and {writes} writes"
            ));
            if waiting.len() == 1 {
                return Ok((id, base));
            }
            remove_old_files(&server.data_dir(), 1)?;
            waiting.remove(index);
        }
    }
}

/// Starts a member without the snapshots after `base`, and kills it again once it serves.
fn replay(server: &mut Server, base: u64) -> Result<Sample> {
    for (zxid, path) in files(&server.data_dir(), "snapshot.")? {
        if zxid > base {
            fs::remove_file(path)?;
        }
    }
    flushes::wait_for_calm()?;
    let seconds = start_member(server);
    let replayed = recovery::monitored(server, "zk_sum_startup_txns_loaded");
    server.kill()?;
    let seconds = seconds?;
    let replayed = replayed.context("the member does not say how much it has replayed")?;
    Ok(vec![("restart s", seconds), ("replayed writes", replayed)])
}

fn newest_snapshot(server: &Server) -> Result<u64> {
    let snapshots = files(&server.data_dir(), "snapshot.")?;
    Ok(snapshots.last().map_or(0, |(zxid, _)| *zxid))
}

struct Writes {
    rate: f64,
    cpu_us: f64,
    /// The snapshots that all servers have finished meanwhile.
    snapshots: usize,
}

/// Measures a small tree. Does so again if the large one has begun a snapshot meanwhile.
fn small_writes(args: &Args, system: System, nodes: usize, large: &Ensemble) -> Result<Writes> {
    let small = setup::start(&setup::spec(args, system), nodes)?;
    loop {
        snapshots::finish(large)?;
        let start = SystemTime::now();
        let writes = writes(args, &small, nodes, SMALL_SECONDS.min(args.tree_seconds))?;
        if snapshots::written_since(large, start)? == 0 {
            return small.passed().map(|()| writes);
        }
    }
}

fn writes(args: &Args, ensemble: &Ensemble, nodes: usize, seconds: u64) -> Result<Writes> {
    let dirs: Vec<_> = ensemble.servers.iter().map(Server::data_dir).collect();
    let clean = move || -> Result<usize> { dirs.iter().map(|dir| remove_old_files(dir, 1)).sum() };
    clean()?;
    flushes::wait_for_calm()?;
    let (running, ended) = mpsc::channel::<()>();
    let cleaner = std::thread::spawn(move || {
        let mut snapshots = 0;
        while ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
            snapshots += clean()?;
        }
        anyhow::Ok(snapshots)
    });
    let sample = loads::measure(args, ensemble, &WRITES, &setup::spread(nodes), seconds);
    drop(running);
    let snapshots = cleaner.join().expect("removing files does not panic")?;
    let sample: Sample = sample?;
    let [rate, cpu_us] = ["ops/s", "CPU µs/op"].map(|name| {
        let found = sample.iter().find(|(metric, _)| *metric == name);
        found.expect("every load has this metric").1
    });
    Ok(Writes {
        rate,
        cpu_us,
        snapshots,
    })
}

/// Restarts a follower with the log that it has, and again after a snapshot.
fn restarts(large: &mut Ensemble) -> Result<[f64; 2]> {
    let id = large.wait_leader()? % 3 + 1;
    let follower = large.server(id);
    // After its first restart, a few writes make it take a snapshot.
    follower.set("snapCount=100")?;
    let with_log = restart(follower)?;
    follower.set("")?;
    let old = files(&follower.data_dir(), "snapshot.")?;
    let mut client = setup::connect(follower.address())?;
    client.pipeline(&[(); 98].map(|()| Request::set("/bench", DATA, -1)))?;
    client.close()?;
    wait_for("the member's snapshot", 4 * MAX_WAIT, || {
        Ok((files(&follower.data_dir(), "snapshot.")? != old).then_some(()))
    })?;
    snapshots::finish(large)?;
    Ok([with_log, restart(large.server(id))?])
}

fn restart(server: &mut Server) -> Result<f64> {
    server.kill()?;
    start_member(server)
}

/// Returns the seconds from a member's start until it has given a client a session.
fn start_member(server: &mut Server) -> Result<f64> {
    let start = Instant::now();
    server.start()?;
    wait_for("the member to serve", 4 * MAX_WAIT, || Ok(server.srvr()))?;
    let client = setup::connect(server.address())?;
    let seconds = start.elapsed().as_secs_f64();
    client.close()?;
    Ok(seconds)
}

/// Keeps only so many of the newest snapshots, and their log. A purge keeps three, and three
/// servers share this disk. Returns the number of removed snapshots.
pub(crate) fn remove_old_files(data_dir: &Path, kept: usize) -> Result<usize> {
    let snapshots = files(data_dir, "snapshot.")?;
    let (older, newer) = snapshots.split_at(snapshots.len().saturating_sub(kept));
    let Some((oldest_kept, _)) = newer.first() else {
        return Ok(0);
    };
    let logs = files(data_dir, "log.")?;
    let needed = logs.iter().rposition(|(first, _)| first <= oldest_kept);
    for (_, path) in older.iter().chain(&logs[..needed.unwrap_or(0)]) {
        fs::remove_file(path)?;
    }
    Ok(older.len())
}

/// The finished files of one kind with their zxids, oldest first.
fn files(data_dir: &Path, prefix: &str) -> Result<Vec<(u64, PathBuf)>> {
    let zxid = |name: &str| u64::from_str_radix(name.strip_prefix(prefix)?, 16).ok();
    let mut files = Vec::new();
    for file in fs::read_dir(data_dir.join("version-2"))? {
        let file = file?;
        files.extend(zxid(&file.file_name().to_string_lossy()).zip(Some(file.path())));
    }
    files.sort();
    Ok(files)
}

/// More than twice the transactions that fill ten million nodes, so that no snapshot slows that
/// down.
const SNAP_COUNT: usize = 50_000;
/// A small tree takes many snapshots in this time.
const SMALL_SECONDS: u64 = 15;

const WRITES: Load = Load {
    name: "set, n60 d20",
    connections: 60,
    depth: 20,
    mix: Mix::Set(100),
};
