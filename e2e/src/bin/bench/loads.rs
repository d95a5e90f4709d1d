//! Throughput, latency and CPU time under steady loads.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use e2e::conditions::Conditions;
use e2e::load::{self, Load};
use e2e::mix::{self, Mix};
use e2e::report::ratio;
use e2e::servers::{self, Ensemble, Server};

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{echo, flushes, setup, speed};

/// Measures the loads on all systems. They share one ensemble for each system, unless their nodes
/// would pile up.
pub(crate) fn table(cx: &mut Rounds<'_>) -> Result<()> {
    let (args, keys) = (cx.args, mix::keys());
    let mut kept: Vec<(System, Ensemble)> = Vec::new();
    for load in &ALL {
        let mut warmed = Vec::new();
        // The bare disk and the echo server are not slowed, so they bound nothing under other
        // conditions.
        let limit = limit(load).filter(|_| args.conditions == Conditions::LOOPBACK);
        let systems = [&args.systems, limit.as_slice()].concat();
        cx.run(load.name, &systems, |system| {
            match system {
                System::Echo => return echo::measure(args, load),
                System::Disk => return flushes::measure(args, 3),
                _ => {}
            }
            let ensemble = match kept.iter().position(|(owner, _)| *owner == system) {
                Some(index) if load.mix != Mix::Create => kept.remove(index).1,
                _ => start_warm(args, system)?,
            };
            if system.is_java() && (load.mix == Mix::Create || !warmed.contains(&system)) {
                // Each load takes other paths through the code.
                measure(args, &ensemble, load, &keys, args.java_warm_up / 4)?;
                warmed.push(system);
            }
            let sample = measure(args, &ensemble, load, &keys, args.seconds)?;
            if load.mix == Mix::Create {
                ensemble.passed()?;
            } else {
                kept.push((system, ensemble));
            }
            Ok(sample)
        });
    }
    kept.into_iter()
        .try_for_each(|(_, ensemble)| ensemble.passed())
}

/// The part of the machine that bounds a load. It takes its turn like a system.
fn limit(load: &Load) -> Option<System> {
    match (load.mix, load.connections) {
        (Mix::Set(0), _) => Some(System::Echo),
        (Mix::Set(100), 1) => Some(System::Disk),
        _ => None,
    }
}

pub(crate) fn new_sessions(args: &Args, system: System) -> Result<Sample> {
    let ensemble = start_warm(args, system)?;
    // The first pass is the warm-up. The pause lets the servers close its connections.
    setup::open_sessions(&ensemble)?;
    std::thread::sleep(Duration::from_secs(2));
    let (start, cpu_before) = (Instant::now(), cpu_us(&ensemble)?);
    let sessions = setup::open_sessions(&ensemble)?;
    let count = sessions.len() as f64;
    let sample = vec![
        ("sessions/s", count / start.elapsed().as_secs_f64()),
        ("CPU µs/session", (cpu_us(&ensemble)? - cpu_before) / count),
    ];
    ensemble.passed()?;
    Ok(sample)
}

pub(crate) fn start_warm(args: &Args, system: System) -> Result<Ensemble> {
    let ensemble = setup::start(&setup::spec(args, system), 0)?;
    warm_up(args, system, &ensemble)?;
    Ok(ensemble)
}

/// Gives Java time to compile its code, and the disk time to calm down.
pub(crate) fn warm_up(args: &Args, system: System, ensemble: &Ensemble) -> Result<()> {
    warm_up_java(args, system, ensemble)?;
    flushes::wait_for_calm()
}

pub(crate) fn warm_up_java(args: &Args, system: System, ensemble: &Ensemble) -> Result<()> {
    if system.is_java() {
        measure(args, ensemble, &WARM_UP, &mix::keys(), args.java_warm_up)?;
    }
    Ok(())
}

/// Runs a load once. The CPU times of the servers, the leader and the client show which of them
/// limits it.
pub(crate) fn measure(
    args: &Args,
    ensemble: &Ensemble,
    load: &Load,
    paths: &[String],
    seconds: u64,
) -> Result<Sample> {
    let addresses = setup::followers_first(ensemble)?;
    let leader = &ensemble.servers[ensemble.wait_leader()? as usize - 1];
    let [warm_up, time] = [args.warm_up, seconds].map(Duration::from_secs);
    let mut marks = Vec::new();
    let measured = load::run(load, paths, &addresses, warm_up, time, || {
        let own = servers::cpu(std::process::id())?;
        marks.push([
            cpu_us(ensemble)?,
            leader.cpu()?.as_micros() as f64,
            own.as_micros() as f64,
        ]);
        Ok(())
    })?;
    let [from, to] = marks[..] else {
        bail!("a measurement needs two marks: its start and its end")
    };
    let [all, leader, client] =
        [0, 1, 2].map(|index| ratio(to[index] - from[index], measured.operations as f64));
    let rss: u64 = ensemble
        .servers
        .iter()
        .map(Server::rss)
        .sum::<Result<_>>()?;
    let mut sample = speed::of(&measured);
    sample.extend([
        ("CPU µs/op", all),
        ("leader µs/op", leader),
        ("client µs/op", client),
        ("RSS MiB", (rss >> 20) as f64),
    ]);
    Ok(sample)
}

pub(crate) fn cpu_us(ensemble: &Ensemble) -> Result<f64> {
    ensemble
        .servers
        .iter()
        .map(|server| Ok(server.cpu()?.as_micros() as f64))
        .sum()
}

pub(crate) const fn load(name: &'static str, connections: usize, depth: usize, mix: Mix) -> Load {
    Load {
        name,
        connections,
        depth,
        mix,
    }
}

pub(crate) const ALL: [Load; 10] = [
    load("get, n60 d20", 60, 20, Mix::Set(0)),
    load("get, n600 d1", 600, 1, Mix::Set(0)),
    load("10 % set, n60 d20", 60, 20, Mix::Set(10)),
    load("30 % set, n60 d20", 60, 20, Mix::Set(30)),
    load("50 % set, n60 d20", 60, 20, Mix::Set(50)),
    load("set, n60 d20", 60, 20, Mix::Set(100)),
    load("set, n60 d1", 60, 1, Mix::Set(100)),
    load("set, one client", 1, 1, Mix::Set(100)),
    load("get, one client", 1, 1, Mix::Set(0)),
    load("create, n60 d20", 60, 20, Mix::Create),
];

const WARM_UP: Load = load("warm-up", 60, 20, Mix::WarmUp);
