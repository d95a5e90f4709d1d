//! Long lists of children from a follower with default limits: do they arrive whole, and how long
//! does another client wait?

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use e2e::client::{Client, Reply, Request};
use e2e::mix;
use e2e::servers::Ensemble;

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::setup;

/// Measures many names as long as those in ClickHouse's log, and fewer long ones.
pub(crate) fn table(cx: &mut Rounds<'_>) {
    let nodes = cx.args.nodes;
    cx.fresh(&format!("a list of {nodes} children"), |args, system| {
        measure(args, system, nodes, 14)
    });
    cx.fresh("a list of 20 MB", |args, system| {
        measure(args, system, 20_000, 1_000)
    });
}

fn measure(args: &Args, system: System, count: usize, name_bytes: usize) -> Result<Sample> {
    let ensemble = Ensemble::start(&setup::spec(args, system))?;
    let address = setup::followers_first(&ensemble)?[0];
    let (mut lister, mut other) = (setup::connect(address)?, setup::connect(address)?);
    let names: Vec<_> = (0..count).map(|n| format!("{n:0name_bytes$}")).collect();
    let paths = names.iter().map(|name| format!("{PARENT}/{name}"));
    mix::create_all(&mut lister, [PARENT.to_owned()].into_iter().chain(paths))?;
    crate::growth::finish_snapshots(&ensemble)?;
    let warm = Instant::now() + Duration::from_secs(args.warm_up);
    slowest_read(&mut other, || Instant::now() >= warm)?;
    let (mut took, mut slowest, mut bytes) = (Duration::ZERO, Duration::ZERO, 0);
    for _ in 0..LISTS {
        let (list, read) = std::thread::scope(|scope| {
            let list = scope.spawn(|| timed(&mut lister, &Request::children(PARENT)));
            let read = slowest_read(&mut other, || list.is_finished());
            (list.join().expect("listing does not panic"), read)
        });
        let (reply, time) = list?;
        (took, slowest, bytes) = (took + time, slowest.max(read?), reply.body.len());
        let (mut listed, _) = reply.children()?;
        listed.sort_unstable();
        ensure!(
            listed == names,
            "the {} listed names differ from the {count} created",
            listed.len()
        );
    }
    ensemble.passed()?;
    Ok(vec![
        ("slowest other read ms", slowest.as_secs_f64() * 1e3),
        ("list ms", (took / LISTS).as_secs_f64() * 1e3),
        ("MB", bytes as f64 / 1e6),
    ])
}

fn slowest_read(client: &mut Client, is_over: impl Fn() -> bool) -> Result<Duration> {
    let mut slowest = Duration::ZERO;
    loop {
        slowest = slowest.max(timed(client, &Request::get("/"))?.1);
        if is_over() {
            return Ok(slowest);
        }
    }
}

fn timed(client: &mut Client, request: &Request) -> Result<(Reply, Duration)> {
    let asked = Instant::now();
    let reply = client.call(request)?;
    ensure!(reply.err == 0, "a read was refused with {}", reply.err);
    Ok((reply, asked.elapsed()))
}

const PARENT: &str = "/list";
/// The lists of one round.
const LISTS: u32 = 3;
