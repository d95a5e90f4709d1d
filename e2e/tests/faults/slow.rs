//! Slow is not dead. These tests count elections, and only report times. `ZK_E2E_SERVERS=apache`
//! gives Apache's.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, Request};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::{Lab, in_lab};
use e2e::needs;
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, wait_for};
use node_core::proto::data::{Acl, Stat};

#[test]
fn a_large_write_on_a_slow_link_costs_no_election() -> Result<()> {
    let all = [
        (3, 900_000, 4),
        (5, 900_000, 4),
        (3, 9_000_000, 100),
        (5, 9_000_000, 100),
    ];
    for &(voters, bytes, mbit) in depth::pick(&all[..1], &all) {
        let spec = Spec::new(Kind::chosen()?, voters, 0)
            .setting("jute.maxbuffer=10000000")
            .java(&["-Djute.maxbuffer=10000000"]);
        play(spec, voters as u32, "loopback", |lab, ensemble| {
            let (leader, before) = (ensemble.wait_leader()?, epoch(ensemble)?);
            for id in 1..=voters as u32 {
                lab.network.slow(id, 1000 * mbit)?;
            }
            for id in [leader, leader % 3 + 1] {
                let took = set(&mut client(ensemble, id)?, bytes)?;
                say(format!(
                    "{voters} voters, {bytes} bytes at {mbit} Mbit/s through server {id}: {took:.1?}"
                ));
            }
            ensure!(epoch(ensemble)? == before, "there was an election");
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
fn with_slow_disks_one_election_replaces_the_leader_and_sessions_stay() -> Result<()> {
    // The first start alone takes dozens of flushes.
    needs::long()?;
    for ms in [500, 1500, 2000] {
        play(
            Spec::new(Kind::chosen()?, 3, 0),
            3,
            &format!("flush-ms={ms}"),
            |_, ensemble| {
                let leader = ensemble.wait_leader()?;
                let other = ensemble.server(leader % 3 + 1).address();
                let timeout = Duration::from_secs(10);
                // Only the first write begins a log file.
                set(&mut client(ensemble, leader)?, 1)?;
                let old = Client::open_within(MAX_WAIT, other, timeout, None)?;
                let (before, begin) = (epoch(ensemble)?, Instant::now());
                ensemble.server(leader).kill()?;
                ensemble.wait_leader()?;
                ensemble.wait_serving()?;
                let serves = begin.elapsed();
                set(
                    &mut Client::open_within(MAX_WAIT, other, timeout, Some(old.session()))?,
                    1,
                )?;
                say(format!(
                    "flushes of {ms} ms: serves after {serves:.1?}; the session has written after {:.1?}",
                    begin.elapsed()
                ));
                ensure!(epoch(ensemble)? == before + 1, "an election was wasted");
                Ok(())
            },
        )?;
    }
    Ok(())
}

#[test]
fn a_longer_shortest_silence_keeps_a_leader_that_stalls() -> Result<()> {
    let spec = Spec::new(Kind::chosen()?, 3, 0).setting("minSilenceMs=8000");
    play(spec, 3, "loopback", |_, ensemble| {
        let (leader, before) = (ensemble.wait_leader()?, epoch(ensemble)?);
        ensemble.server(leader).pause()?;
        // Twice the default, in which no election may begin.
        std::thread::sleep(Duration::from_millis(2400));
        ensemble.server(leader).resume()?;
        set(&mut client(ensemble, leader % 3 + 1)?, 1)?;
        ensure!(epoch(ensemble)? == before, "there was an election");
        Ok(())
    })
}

/// `ZK_E2E_SECONDS` shortens it.
#[test]
fn twenty_minutes_across_regions_with_a_joining_observer_have_no_election() -> Result<()> {
    needs::long()?;
    let seconds = std::env::var("ZK_E2E_SECONDS").map_or(Ok(1200), |text| text.parse());
    let time = Duration::from_secs(seconds.context("ZK_E2E_SECONDS must be a number")?);
    let spec = Spec::new(Kind::chosen()?, 3, 1)
        .setting("snapCount=2000")
        .setting("autopurge.purgeInterval=30s");
    play(spec, 4, "regions", |_, ensemble| {
        let (before, end) = (epoch(ensemble)?, Instant::now() + time);
        let clients: Vec<Client> = (0..6)
            .map(|n| client(ensemble, n % 3 + 1))
            .collect::<Result<_>>()?;
        let writers = Vec::from_iter(
            (0..)
                .zip(clients)
                .map(|(seed, it)| std::thread::spawn(move || write_until(it, seed, end))),
        );
        let mut joins = 0;
        while Instant::now() < end {
            let observer = ensemble.server(4);
            observer.kill()?;
            // Every other time it needs a snapshot.
            if joins % 2 == 1 {
                std::fs::remove_dir_all(observer.data_dir().join("version-2"))?;
            }
            std::thread::sleep(time / 100);
            ensemble.start_all()?;
            std::thread::sleep(time / 20);
            joins += 1;
        }
        let writes = writers
            .into_iter()
            .map(|it| it.join().expect("no writer panics"));
        say(format!(
            "{} writes, {joins} joins",
            writes.sum::<Result<usize>>()?
        ));
        ensure!(epoch(ensemble)? == before, "there was an election");
        Ok(())
    })
}

/// Writes sizes from 1 byte to 1 MB to ten nodes. Six of these take about half of a link. Any lost
/// connection is an error.
fn write_until(mut client: Client, seed: u64, end: Instant) -> Result<usize> {
    let mut random = fastrand::Rng::with_seed(seed);
    let paths = Vec::from_iter((0..10).map(|n| format!("/{seed}-{n}")));
    for path in &paths {
        client
            .call(&Request::create(path, b"", &[Acl::open()], 0))?
            .created()?;
    }
    let mut writes = 0;
    while Instant::now() < end {
        let data = vec![b'x'; 1_000_000 >> random.u32(..20)];
        client
            .call(&Request::set(&paths[writes % paths.len()], &data, -1))?
            .read::<Stat>()?;
        writes += 1;
    }
    Ok(writes)
}

fn play(
    spec: Spec,
    members: u32,
    conditions: &str,
    story: impl FnOnce(&mut Lab, &mut Ensemble) -> Result<()> + Send,
) -> Result<()> {
    let _alone = crate::alone("slow is not dead");
    let conditions: Conditions = conditions.parse()?;
    conditions.provide()?;
    Kind::chosen()?.provide()?;
    in_lab(members, Medium::Folder, |lab| {
        let mut ensemble = Ensemble::prepare(&spec.at(lab.places()).under(conditions))?;
        ensemble.servers.iter_mut().try_for_each(|it| it.start())?;
        wait_for("the first leader", 3 * MAX_WAIT, || Ok(ensemble.leader()))?;
        ensemble.wait_serving()?;
        story(lab, &mut ensemble)?;
        ensemble.passed()
    })
}

/// A client with the session timeout of Solr and ClickHouse.
fn client(ensemble: &mut Ensemble, id: u32) -> Result<Client> {
    Ok(Client::open_within(
        MAX_WAIT,
        ensemble.server(id).address(),
        Duration::from_secs(30),
        None,
    )?)
}

fn set(client: &mut Client, bytes: usize) -> Result<Duration> {
    let begin = Instant::now();
    client
        .call(&Request::set("/", &vec![b'x'; bytes], -1))?
        .read::<Stat>()?;
    Ok(begin.elapsed())
}

fn epoch(ensemble: &mut Ensemble) -> Result<i64> {
    let leader = ensemble.wait_leader()?;
    Ok(ensemble.wait_server(leader)?.zxid >> 32)
}
