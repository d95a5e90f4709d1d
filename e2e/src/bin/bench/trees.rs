//! A very large tree with the default settings: its writes against those of a small one, and the restart of one member.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::Result;

use e2e::load::Load;
use e2e::mix::Mix;
use e2e::servers::{Ensemble, MAX_WAIT, Server, wait_for};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{growth, loads, setup};

/// Leaves out Apache's servers, whose heap is too small for this tree.
pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    let (few, many) = (args.nodes.div_ceil(100), 10 * args.nodes);
    let mut systems = args.systems.clone();
    systems.retain(|system| !system.is_java());
    let case = format!("{many} nodes against {few}, {}", WRITES.name);
    cx.run(&case, &systems, |system| measure(args, system, few, many));
}

fn measure(args: &Args, system: System, few: usize, many: usize) -> Result<Sample> {
    let spec = setup::spec(args, system);
    let small = setup::start(&spec, few)?;
    let small_rate = write_rate(args, &small, few, args.tree_seconds)?;
    small.passed()?;
    let mut large = setup::start(&spec, many)?;
    let rate = write_rate(args, &large, many, args.tree_seconds)?;
    let follower = large.wait_leader()? % 3 + 1;
    // After its first restart, a few writes make it take a snapshot.
    large.server(follower).set("snapCount=100")?;
    let with_log = restart(large.server(follower))?;
    write_rate(args, &large, many, 1)?;
    growth::finish_snapshots(&large)?;
    let without_log = restart(large.server(follower))?;
    large.passed()?;
    Ok(vec![
        ("ops/s", rate),
        ("small tree ops/s", small_rate),
        ("of the small tree %", 100.0 * rate / small_rate),
        ("restart after the load s", with_log),
        ("restart after a snapshot s", without_log),
    ])
}

fn write_rate(args: &Args, ensemble: &Ensemble, nodes: usize, seconds: u64) -> Result<f64> {
    let dirs: Vec<_> = ensemble.servers.iter().map(Server::data_dir).collect();
    let (running, ended) = mpsc::channel::<()>();
    let cleaner = std::thread::spawn(move || {
        while ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
            dirs.iter().try_for_each(|dir| remove_old_files(dir))?;
        }
        anyhow::Ok(())
    });
    let sample = loads::measure(args, ensemble, &WRITES, &setup::spread(nodes), seconds);
    drop(running);
    cleaner.join().expect("removing files does not panic")?;
    let rate = sample?.into_iter().find(|(metric, _)| *metric == "ops/s");
    Ok(rate.expect("every load has a rate").1)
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
fn remove_old_files(data_dir: &Path) -> Result<()> {
    let snapshots = files(data_dir, "snapshot.")?;
    let Some(((newest, _), older)) = snapshots.split_last() else {
        return Ok(());
    };
    let logs = files(data_dir, "log.")?;
    let needed = logs.iter().rposition(|(first, _)| first <= newest);
    for (_, path) in older.iter().chain(&logs[..needed.unwrap_or(0)]) {
        fs::remove_file(path)?;
    }
    Ok(())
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

const WRITES: Load = Load {
    name: "set, n60 d20",
    connections: 60,
    depth: 20,
    mix: Mix::Set(100),
};
