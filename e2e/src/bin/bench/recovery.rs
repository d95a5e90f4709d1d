//! The time until clients are served again after the leader was killed. A missed deadline is a
//! result, not an error.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use e2e::client::{Client, Request, Session};
use e2e::histogram::Histogram;
use e2e::mix::DATA;
use e2e::servers::{Server, four_letter_word};

use crate::args::{Args, System};
use crate::etcd::Etcd;
use crate::results::{NEVER, Sample};
use crate::rounds::Rounds;
use crate::{loads, setup};

/// Measures one client's writes through a follower, and its next write after `kill -9` of the
/// leader.
pub(crate) fn failover(cx: &mut Rounds<'_>) {
    let args = cx.args;
    let mut systems = args.systems.clone();
    systems.extend(args.etcd.is_some().then_some(System::Etcd));
    cx.run("one writer, leader killed", &systems, |system| {
        if let (System::Etcd, Some(program)) = (system, &args.etcd) {
            let mut etcd = Etcd::start(program)?;
            let leader = etcd.wait_leader()?;
            let mut writer = etcd.writer((leader + 1) % 3);
            return write_and_kill(args, || writer.put(), || etcd.kill(leader));
        }
        let mut ensemble = loads::start_warm(args, system)?;
        let leader = ensemble.wait_leader()?;
        let mut writer = Writer::new(setup::followers_first(&ensemble)?[..2].to_vec());
        let sample = write_and_kill(args, || writer.set(), || ensemble.server(leader).kill())?;
        ensemble.passed()?;
        Ok(sample)
    });
}

fn write_and_kill(
    args: &Args,
    mut write: impl FnMut() -> Result<()>,
    kill: impl FnOnce() -> Result<()>,
) -> Result<Sample> {
    let mut latency = Histogram::default();
    for seconds in [args.warm_up, args.seconds] {
        latency = Histogram::default();
        let end = Instant::now() + Duration::from_secs(seconds);
        while Instant::now() < end {
            let took = seconds_until(args, Instant::now(), || write().is_ok());
            if took == NEVER {
                write().context("cannot write although the leader lives")?;
            } else {
                latency.add((took * 1e9) as u64);
            }
        }
    }
    let start = Instant::now();
    kill()?;
    Ok(vec![
        (
            "kill to write ms",
            1e3 * seconds_until(args, start, || write().is_ok()),
        ),
        ("write p50 ms", latency.quantile(0.5) as f64 / 1e6),
        ("write p99 ms", latency.quantile(0.99) as f64 / 1e6),
    ])
}

/// Seconds from `start` until `done` is true, or [`NEVER`]. Pauses grow with the time, so that
/// asking is no load.
pub(crate) fn seconds_until(args: &Args, start: Instant, mut done: impl FnMut() -> bool) -> f64 {
    while start.elapsed().as_secs() < args.deadline {
        if done() {
            return start.elapsed().as_secs_f64();
        }
        std::thread::sleep((start.elapsed() / 100).max(Duration::from_millis(1)));
    }
    NEVER
}

/// A value in the answer to `mntr`.
pub(crate) fn monitored(server: &Server, name: &str) -> Option<f64> {
    let text = four_letter_word(server.address(), "mntr").ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
}

/// A client that takes its session to the next member after a failure.
pub(crate) struct Writer {
    addresses: Vec<SocketAddr>,
    session: Option<Session>,
    client: Option<Client>,
}

impl Writer {
    pub(crate) fn new(addresses: Vec<SocketAddr>) -> Self {
        Self {
            addresses,
            session: None,
            client: None,
        }
    }

    pub(crate) fn set(&mut self) -> Result<()> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => {
                self.addresses.rotate_left(1);
                Client::open_within(
                    REPLY_WAIT,
                    self.addresses[0],
                    setup::SESSION_TIMEOUT,
                    self.session.as_ref(),
                )?
            }
        };
        let reply = client.call(&Request::set("/bench", DATA, -1))?;
        ensure!(reply.err == 0, "error code {}", reply.err);
        self.session = Some(client.session().clone());
        self.client = Some(client);
        Ok(())
    }
}

const REPLY_WAIT: Duration = Duration::from_secs(5);
