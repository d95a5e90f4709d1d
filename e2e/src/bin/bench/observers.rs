//! The leader's CPU time for a write: without observers, with eight of its own, and with eight behind observer masters.
//!
//! A write costs less in a larger batch, and eight more servers on the same cores change the batches. So one client of the leader
//! sends batches of a fixed size at a fixed pace, and the three ensembles take turns.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use e2e::client::Request;
use e2e::servers::{Ensemble, Kind, Spec};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::setup;

pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    for (batch, pace_ms) in [(1, 2), (100, 20)] {
        let case = format!("set, {batch} every {pace_ms} ms");
        cx.run(&case, &[System::Ours], |_| {
            compare(args, batch, Duration::from_millis(pace_ms))
        });
    }
}

fn compare(args: &Args, batch: usize, pace: Duration) -> Result<Sample> {
    let spec = |observers| Spec::new(Kind::Ours, 3, observers).under(args.conditions);
    let time = Duration::from_secs(3 * args.seconds);
    let measure = |ensemble| leader_us(ensemble, batch, pace, time);
    let alone = measure(Ensemble::start(&spec(0))?)?;
    let direct = measure(Ensemble::start(&spec(8))?)?;
    let mut ensemble = Ensemble::start(&spec(8).with_observer_masters()?)?;
    ensemble.wait_observer_masters()?;
    let relayed = measure(ensemble)?;
    Ok(vec![
        ("leader µs/op, no observers", alone),
        ("8 on the leader", direct),
        ("8 behind masters", relayed),
        ("that in % of no observers", 100.0 * relayed / alone),
    ])
}

fn leader_us(ensemble: Ensemble, batch: usize, pace: Duration, time: Duration) -> Result<f64> {
    let leader = &ensemble.servers[ensemble.wait_leader()? as usize - 1];
    let mut client = setup::connect(leader.address())?;
    let requests: Vec<_> = (0..batch)
        .map(|_| Request::set("/", &[0; 100], -1))
        .collect();
    let (begun, cpu_before, mut writes) = (Instant::now(), leader.cpu()?, 0);
    while begun.elapsed() < time {
        let sent = Instant::now();
        ensure!(
            client.pipeline(&requests)?.iter().all(|it| it.err == 0),
            "a write has failed"
        );
        writes += batch;
        std::thread::sleep(pace.saturating_sub(sent.elapsed()));
    }
    let cpu = leader.cpu()?.saturating_sub(cpu_before);
    ensemble.passed()?;
    Ok(cpu.as_micros() as f64 / writes as f64)
}
