//! A very large tree with the default settings: its writes against those of a small one, and the restart of one member.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;

use e2e::client::Request;
use e2e::load::Load;
use e2e::mix::{DATA, Mix};
use e2e::servers::{Ensemble, MAX_WAIT, Server, wait_for};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{flushes, growth, loads, setup};

/// Fills the large tree once for all rounds. Leaves out Apache's servers, whose heap is too small for it.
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
        growth::finish_snapshots(large)?;
        let start = SystemTime::now();
        let writes = writes(args, &small, nodes, SMALL_SECONDS.min(args.tree_seconds))?;
        if growth::snapshots_since(large, start)? == 0 {
            return small.passed().map(|()| writes);
        }
    }
}

fn writes(args: &Args, ensemble: &Ensemble, nodes: usize, seconds: u64) -> Result<Writes> {
    let dirs: Vec<_> = ensemble.servers.iter().map(Server::data_dir).collect();
    let clean = move || -> Result<usize> { dirs.iter().map(|dir| remove_old_files(dir)).sum() };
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
    growth::finish_snapshots(large)?;
    Ok([with_log, restart(large.server(id))?])
}

/// Kills a member. Returns the seconds from its start until it has given a client a session.
fn restart(server: &mut Server) -> Result<f64> {
    server.kill()?;
    let start = Instant::now();
    server.start()?;
    wait_for("the member to serve", 4 * MAX_WAIT, || Ok(server.srvr()))?;
    let client = setup::connect(server.address())?;
    let seconds = start.elapsed().as_secs_f64();
    client.close()?;
    Ok(seconds)
}

/// Keeps only the newest snapshot and its log. A purge keeps three, and three servers share this disk.
/// Returns the number of removed snapshots.
fn remove_old_files(data_dir: &Path) -> Result<usize> {
    let snapshots = files(data_dir, "snapshot.")?;
    let Some(((newest, _), older)) = snapshots.split_last() else {
        return Ok(0);
    };
    let logs = files(data_dir, "log.")?;
    let needed = logs.iter().rposition(|(first, _)| first <= newest);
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

/// A small tree takes many snapshots in this time.
const SMALL_SECONDS: u64 = 15;

const WRITES: Load = Load {
    name: "set, n60 d20",
    connections: 60,
    depth: 20,
    mix: Mix::Set(100),
};
