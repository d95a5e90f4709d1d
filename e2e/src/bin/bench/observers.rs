//! What observers cost the leader for a write, in CPU time and bytes: if they learn from it, and
//! behind observer masters.
//!
//! A write costs less in a larger batch, and more servers on the same cores change the batches. So
//! one client of the leader sends batches of a fixed size at a fixed pace, which two cores carry
//! with a hundred observers.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use e2e::client::Request;
use e2e::servers::Ensemble;

use crate::args::System;
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::setup;

pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    let time = Duration::from_secs(3 * args.seconds);
    let ours = args.systems.iter().copied().filter(|it| !it.is_java());
    let ours = Vec::from_iter(ours);
    for batch in [1, 100] {
        for (observers, masters_from) in ENSEMBLES {
            let place = match (observers, masters_from) {
                (0, _) => "",
                (_, 0) => " on the leader",
                _ => " behind masters",
            };
            let case = format!("sets, {batch} at a time: {observers} observers{place}");
            cx.run(&case, &ours, |system: System| {
                let spec = setup::spec_of(args, system, 3, observers)
                    .setting(format!("observerMaster.minObservers={masters_from}"));
                let mut ensemble = Ensemble::start(&spec)?;
                // Observers that found no master at their start need up to `initLimit` to move.
                if masters_from > 0 {
                    ensemble.wait_observer_masters()?;
                }
                measure(ensemble, batch, time)
            });
        }
    }
}

/// The numbers of observers, each with its `observerMaster.minObservers`.
const ENSEMBLES: [(usize, usize); 9] = [
    (0, 0),
    (2, 0),
    (2, 1),
    (4, 0),
    (4, 1),
    (8, 0),
    (8, 1),
    (100, 0),
    (100, 1),
];
const PACE: Duration = Duration::from_millis(50);

fn measure(ensemble: Ensemble, batch: usize, time: Duration) -> Result<Sample> {
    let leader = &ensemble.servers[ensemble.wait_leader()? as usize - 1];
    let pid = leader.pid().context("the leader has ended")?;
    let mut client = setup::connect(leader.address())?;
    let requests = Vec::from_iter((0..batch).map(|_| Request::set("/", &[0; 100], -1)));
    let mut write_for = |time| {
        let (begun, mut writes) = (Instant::now(), 0);
        while begun.elapsed() < time {
            let sent = Instant::now();
            let replies = client.pipeline(&requests)?;
            ensure!(replies.iter().all(|it| it.err == 0), "a write has failed");
            writes += batch;
            std::thread::sleep(PACE.saturating_sub(sent.elapsed()));
        }
        Ok(writes as f64)
    };
    // The first writes begin a log file on each server.
    write_for(Duration::from_secs(3))?;
    let (bytes_before, cpu_before) = (bytes_sent(pid)?, cpu_us(pid)?);
    let writes = write_for(time)?;
    let (cpu, bytes) = (cpu_us(pid)? - cpu_before, bytes_sent(pid)? - bytes_before);
    ensemble.passed()?;
    Ok(vec![
        ("leader's CPU µs/op", cpu / writes),
        ("leader's bytes/op", bytes / writes),
    ])
}

/// The time for which the living threads have run. The process's own count has steps of 10 ms, too
/// coarse for so few writes.
fn cpu_us(pid: u32) -> Result<f64> {
    let mut nanoseconds = 0.0;
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        let counts = fs::read_to_string(thread?.path().join("schedstat"))?;
        nanoseconds += counts
            .split(' ')
            .next()
            .unwrap_or_default()
            .parse::<f64>()?;
    }
    Ok(nanoseconds / 1000.0)
}

/// The payload that a process has sent on its open connections.
fn bytes_sent(pid: u32) -> Result<f64> {
    let listed = Command::new("ss").arg("-HOtinp").output();
    let listed = listed.context("cannot run ss; install iproute2")?;
    ensure!(listed.status.success(), "ss has failed: {listed:?}");
    let (sockets, owner) = (String::from_utf8(listed.stdout)?, format!("pid={pid},"));
    let own = sockets.lines().filter(|line| line.contains(&owner));
    let counts = own.flat_map(str::split_whitespace);
    let sent = counts.filter_map(|word| word.strip_prefix("bytes_sent:"));
    Ok(sent.map(str::parse::<f64>).sum::<Result<f64, _>>()?)
}
