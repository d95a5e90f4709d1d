//! The loads of applications: threads that share a session of the Java client, watches, lists,
//! locks, short sessions.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use e2e::client::{Client, Request};
use e2e::report::ratio;
use e2e::servers::Ensemble;
use node_core::proto::client::Request as Op;
use node_core::proto::data::{Acl, Stat};

use crate::args::{Args, System};
use crate::java::{self, Java};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::{loads, setup};

#[derive(Clone, Copy)]
enum Work {
    Java(java::Load),
    /// These two have our own client, because the Java client needs two threads for each session,
    /// and would be the limit.
    Watchers,
    Churn,
}

/// The part `java`.
pub(crate) fn shared_sessions(cx: &mut Rounds<'_>) -> Result<()> {
    let mixes = [
        ("gets, 10 % sets", "get", 10),
        ("gets with watches, 10 % sets", "watch", 10),
        ("gets with watches, half sets", "watch", 50),
        ("lists, 10 % sets", "list", 10),
        ("multis of five, half sets", "multi", 50),
    ];
    let cases = [("one session", 1), ("ten sessions", 10)].map(|(who, sessions)| {
        mixes.map(|(what, kind, percent)| {
            (format!("{who}: {what}"), java(kind, percent, sessions, 200))
        })
    });
    compare(cx, 0, cases.as_flattened())
}

/// The part `recipes`.
pub(crate) fn recipes(cx: &mut Rounds<'_>) -> Result<()> {
    let cases = [
        ("a lone writer", java("get", 100, 1, 1)),
        ("values of 200 kB, 10 % sets", java("large", 10, 1, 20)),
        (
            "a Curator lock with ten contenders",
            java("lock", 0, 10, 10),
        ),
        ("events for 5,000 watchers", Work::Watchers),
        ("sessions with an ephemeral node, 30 at a time", Work::Churn),
    ];
    compare(cx, 0, &cases)?;
    compare(
        cx,
        1,
        &[(
            "on an observer: gets with watches, 10 % sets",
            java("watch", 10, 1, 200),
        )],
    )
}

/// The part `field`.
pub(crate) fn field(cx: &mut Rounds<'_>) -> Result<()> {
    let cases = [
        (
            "Solr: 500 watchers read 500 kB again",
            java("state", 0, 500, 500),
        ),
        (
            "Pinot: 100 clients read 4,000 nodes again",
            java("tables", 0, 100, 400_000),
        ),
        (
            "ClickHouse: multis, gets and lists of 1,000",
            java("parts", 33, 10, 200),
        ),
    ];
    compare(cx, 0, &cases)
}

const fn java(kind: &'static str, writes_percent: u32, sessions: usize, in_flight: usize) -> Work {
    Work::Java(java::Load {
        kind,
        writes_percent,
        sessions,
        in_flight,
    })
}

/// Each system keeps its ensemble, and all keep the client, until a round fails.
fn compare(cx: &mut Rounds<'_>, observers: usize, cases: &[(impl AsRef<str>, Work)]) -> Result<()> {
    let args = cx.args;
    let mut kept: Vec<(System, Ensemble)> = Vec::new();
    let mut kept_java = None;
    for (case, work) in cases {
        let mut warmed = Vec::new();
        cx.run(case.as_ref(), &args.systems, |system| {
            let is_new = kept_java.is_none();
            let mut java = kept_java.take().map_or_else(Java::new, Ok)?;
            let ensemble = match kept.iter().position(|(owner, _)| *owner == system) {
                Some(index) => kept.remove(index).1,
                None => start(args, system, observers)?,
            };
            // Each load takes other paths through the code of the servers, and of the client.
            let is_cold = warmed.is_empty() || system.is_java() && !warmed.contains(&system);
            warmed.push(system);
            let compiling = match (is_new, is_cold) {
                (true, _) => args.java_warm_up,
                (false, true) => args.java_warm_up / 4,
                (false, false) => 0,
            };
            let turn = Turn {
                ensemble: &ensemble,
                warm_up: Duration::from_secs(args.warm_up + compiling),
                time: Duration::from_secs(args.seconds),
            };
            let addresses = match observers {
                0 => setup::followers_first(&ensemble)?,
                _ => ensemble.addresses().split_off(3),
            };
            let sample = match work {
                Work::Java(load) => turn.java(&mut java, *load, &addresses),
                Work::Watchers => turn.watchers(&addresses),
                Work::Churn => turn.churn(&addresses),
            }?;
            kept.push((system, ensemble));
            kept_java = Some(java);
            Ok(sample)
        });
    }
    kept.into_iter().try_for_each(|(_, it)| it.passed())
}

fn start(args: &Args, system: System, observers: usize) -> Result<Ensemble> {
    let ensemble = Ensemble::start(&setup::spec_of(args, system, 3, observers))?;
    let mut client = setup::connect(ensemble.servers[0].address())?;
    java::prepare(&mut client)?;
    client.close()?;
    setup::fill(&ensemble, 0)?;
    loads::warm_up(args, system, &ensemble)?;
    Ok(ensemble)
}

/// One round of one system.
struct Turn<'a> {
    ensemble: &'a Ensemble,
    warm_up: Duration,
    time: Duration,
}

impl Turn<'_> {
    /// `work_for` lets at least this time pass, and returns the operations so far.
    fn measure(&self, mut work_for: impl FnMut(Duration) -> Result<u64>) -> Result<Sample> {
        let before = work_for(self.warm_up)?;
        let (begin, cpu_before) = (Instant::now(), loads::cpu_us(self.ensemble)?);
        let operations = (work_for(self.time)? - before) as f64;
        Ok(vec![
            ("ops/s", operations / begin.elapsed().as_secs_f64()),
            (
                "CPU µs/op",
                ratio(loads::cpu_us(self.ensemble)? - cpu_before, operations),
            ),
        ])
    }

    fn java(&self, java: &mut Java, load: java::Load, addresses: &[SocketAddr]) -> Result<Sample> {
        java.start(load, addresses)?;
        let sample = self.measure(|time| {
            sleep(time);
            java.count()
        })?;
        java.stop().map(|()| sample)
    }

    /// An operation is an event, and the read with which its client sets the watch again.
    fn watchers(&self, addresses: &[SocketAddr]) -> Result<Sample> {
        const PATH: &str = "/java";
        let connect = |n: usize| {
            (0..20)
                .map(|_| setup::connect(addresses[n % addresses.len()]))
                .collect::<Result<Vec<_>>>()
        };
        let mut watchers = Vec::from_iter(side_by_side(250, connect)?.into_iter().flatten());
        let watch = Request::of(&Op::GetData {
            path: PATH.into(),
            watch: true,
        });
        let mut writer = setup::connect(addresses[0])?;
        let mut events = 0;
        let sample = self.measure(|time| {
            let begin = Instant::now();
            while begin.elapsed() < time {
                call_all(&mut watchers, &watch)?;
                writer
                    .call(&Request::set(PATH, b"new", -1))?
                    .read::<Stat>()?;
                watchers.iter_mut().try_for_each(Client::skip_event)?;
                events += watchers.len() as u64;
            }
            Ok(events)
        })?;
        watchers.push(writer);
        call_all(&mut watchers, &Request::close()).map(|()| sample)
    }

    /// An operation is a whole session, as a script or a job has it.
    fn churn(&self, addresses: &[SocketAddr]) -> Result<Sample> {
        const EPHEMERAL_SEQUENTIAL: i32 = 3;
        let (sessions, is_over) = (AtomicU64::new(0), AtomicBool::new(false));
        let create = Request::create("/java/job-", b"", &[Acl::open()], EPHEMERAL_SEQUENTIAL);
        let work = |n: usize| {
            while !is_over.load(Ordering::Relaxed) {
                let mut client = setup::connect(addresses[n % addresses.len()])?;
                client.call(&create)?.created()?;
                client.close()?;
                sessions.fetch_add(1, Ordering::Relaxed);
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let clients = scope.spawn(|| side_by_side(30, work));
            let sample = self.measure(|time| {
                sleep(time);
                Ok(sessions.load(Ordering::Relaxed))
            });
            is_over.store(true, Ordering::Relaxed);
            clients.join().expect("no client panics").and(sample)
        })
    }
}

fn call_all(clients: &mut [Client], request: &Request) -> Result<()> {
    for client in &mut *clients {
        client.send(std::slice::from_ref(request))?;
    }
    for client in clients {
        let code = client.receive()?.err;
        ensure!(code == 0, "error code {code}");
    }
    Ok(())
}

fn side_by_side<T: Send>(
    threads: usize,
    work: impl Fn(usize) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    let work = &work;
    std::thread::scope(|scope| {
        let all = Vec::from_iter((0..threads).map(|n| scope.spawn(move || work(n))));
        all.into_iter()
            .map(|it| it.join().expect("no client panics"))
            .collect()
    })
}
