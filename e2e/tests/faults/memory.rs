//! Applications that run away, under the kernel's own memory limits. No member may be killed.
//! `ZK_E2E_MEMORY_MIB` chooses one limit.

use std::net::SocketAddr;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, ConnectError, Request, flags};
use e2e::conditions::Conditions;
use e2e::faults::disk::Medium;
use e2e::faults::lab::{Lab, in_lab};
use e2e::report::say;
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Server, Spec, four_letter_word, wait_for};
use e2e::zke::Zke;
use e2e::{needs, tools};
use node_client::{CreateMode, ErrorCode, op};
use node_core::proto::client::{OpCode, Request as Op, SetWatches};
use node_core::proto::data::{Acl, Id, Stat};
use node_core::zxid::Zxid;

#[test]
fn large_nodes_fill_the_memory_and_then_members_fail() -> Result<()> {
    play(|lab, ensemble| {
        fill(ensemble, |_| create("/jobs/n", 200_000, &[Acl::open()]))?;
        members_fail(lab, ensemble)
    })
}

#[test]
fn small_nodes_fill_the_memory_and_then_members_fail() -> Result<()> {
    needs::long()?;
    play(|lab, ensemble| {
        let many = Request::of(&Op::Multi(vec![
            op::create(
                "/jobs/n",
                vec![7; 100],
                CreateMode::PersistentSequential
            );
            200
        ]));
        let mut client = connect(ensemble.server(1).address())?;
        // A multi that fails has the code 0, and begins with the result of an error.
        while client.pipeline(&vec![many.clone(); 10])?[9].read::<i32>()? != OpCode::Error as i32 {}
        members_fail(lab, ensemble)
    })
}

#[test]
fn values_grow_without_end() -> Result<()> {
    needs::long()?;
    play(|_, ensemble| {
        let nodes = number(ensemble.server(1), "zk_tree_limit_bytes")? / 40_000;
        fill(ensemble, |n| match n / nodes {
            0 => create("/jobs/n", 0, &[Acl::open()]),
            round => Request::set(
                &format!("/jobs/n{:010}", n % nodes),
                &vec![7; 1000 * round * round],
                -1,
            ),
        })
    })
}

#[test]
fn scattered_nodes_make_way_for_larger_ones() -> Result<()> {
    needs::long()?;
    play(|_, ensemble| {
        for bytes in [500, 1000, 2000] {
            let path = |n: usize| format!("/jobs/{bytes}-{n}");
            let before = number(ensemble.server(1), "zk_znode_count")?;
            fill(ensemble, |n| {
                Request::create(&path(n), &vec![7; bytes], &[Acl::open()], flags::PERSISTENT)
            })?;
            let created = number(ensemble.server(1), "zk_znode_count")? - before;
            // Each of the allocator's pages keeps a node.
            let deletes = (0..created)
                .filter(|n| n % 8 > 0)
                .map(|n| Request::delete(&path(n)));
            let mut client = connect(ensemble.server(1).address())?;
            for some in Vec::from_iter(deletes).chunks(500) {
                client.pipeline(some)?;
            }
        }
        fill(ensemble, |_| create("/jobs/n", 200_000, &[Acl::open()]))
    })
}

#[test]
fn acls_sessions_and_watches_grow_without_end() -> Result<()> {
    needs::long()?;
    play(|_, ensemble| {
        fill(ensemble, |n| {
            let entry = |user| Acl {
                perms: 1,
                id: Id {
                    scheme: "digest".into(),
                    id: format!("user-{n}-{user}:hash"),
                },
            };
            create(
                "/jobs/n",
                0,
                &Vec::from_iter((0..200).map(entry).chain([Acl::open()])),
            )
        })?;
        let leader = ensemble.wait_leader()?;
        let address = ensemble.server(leader).address();
        (0..5).try_for_each(|round| watch_until_closed(address, round))?;
        let sessions = leak_sessions(address);
        report(ensemble, &format!("{sessions} sessions"))?;
        // Ordinary clients get sessions again when the leaked ones expire.
        wait_for("room for sessions", 2 * MAX_WAIT, || {
            Ok((number(ensemble.server(leader), "zk_global_sessions")? < 100).then_some(()))
        })
    })
}

/// Runs a story that fills `/jobs`, beside a client that holds a lock. Then cleans up as an
/// administrator would.
fn play(story: fn(&mut Lab, &mut Ensemble) -> Result<()>) -> Result<()> {
    let _alone = crate::alone("memory limits");
    Kind::Ours.provide()?;
    tools::zke()?;
    let chosen = std::env::var("ZK_E2E_MEMORY_MIB");
    for mib in chosen
        .as_deref()
        .unwrap_or(depth::pick("128", "128 256 1024"))
        .split(' ')
    {
        let conditions: Conditions = format!("memory-mib={mib}").parse()?;
        say(format!("--- {conditions}"));
        in_lab(4, Medium::Folder, |lab| {
            let spec = Spec::new(Kind::Ours, 3, 1)
                .at(lab.places())
                .under(conditions);
            let mut ensemble = Ensemble::start(&spec)?;
            ensemble.server(OBSERVER).kill()?;
            let voters = ensemble.addresses()[..3].to_vec();
            let mut quiet = connect(voters[0])?;
            for (path, bytes, kind) in [
                ("/jobs", 0, flags::PERSISTENT),
                ("/other", 0, flags::PERSISTENT),
                ("/state", STATE_BYTES, flags::PERSISTENT),
                ("/lock", 0, flags::EPHEMERAL),
            ] {
                quiet
                    .call(&Request::create(
                        path,
                        &vec![7; bytes],
                        &[Acl::open()],
                        kind,
                    ))?
                    .created()?;
            }
            let (running, ended) = mpsc::channel();
            let holder = std::thread::spawn(move || hold_lock(quiet, &voters, &ended));
            let played = story(lab, &mut ensemble).and_then(|()| clean_up(&mut ensemble));
            drop(running);
            // A member that the kernel has killed is the cause of any other error.
            report(&mut ensemble, "the end").and(played)?;
            holder.join().expect("the holder does not panic")?;
            ensemble.passed()
        })?;
    }
    Ok(())
}

fn hold_lock(mut client: Client, voters: &[SocketAddr], ended: &mpsc::Receiver<()>) -> Result<()> {
    let mut next = voters.iter().cycle();
    while ended.recv_timeout(Duration::from_millis(200)) == Err(RecvTimeoutError::Timeout) {
        client.set_max_wait(SESSION / 8)?;
        if client.ping().is_err() {
            match Client::open_within(
                SESSION / 8,
                *next.next().context("no voters")?,
                SESSION,
                Some(client.session()),
            ) {
                Err(ConnectError::Io(_)) => {}
                opened => client = opened.context("the quiet client")?,
            }
        }
    }
    client
        .call(&Request::exists("/lock"))?
        .read::<Stat>()
        .map(drop)
        .context("the lock is gone")
}

/// Sends the numbered writes until one is refused.
fn fill(ensemble: &mut Ensemble, write: impl Fn(usize) -> Request) -> Result<()> {
    let mut client = connect(ensemble.server(1).address())?;
    for first in (0..).step_by(50) {
        let replies = client.pipeline(&Vec::from_iter((first..first + 50).map(&write)))?;
        if let Some(refusal) = replies.iter().find(|it| it.err != 0) {
            ensure!(refusal.err == ErrorCode::SYSTEM_ERROR.0, "{refusal:?}");
            break;
        }
    }
    report(ensemble, "full")
}

fn members_fail(lab: &mut Lab, ensemble: &mut Ensemble) -> Result<()> {
    let leader = ensemble.wait_leader()?;
    let (slow, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let mut writer = connect(ensemble.server(leader).address())?;
    let mut rewrite = |megabytes: usize| -> Result<()> {
        let sets = vec![Request::set("/state", &vec![8; STATE_BYTES], -1); 10];
        (0..megabytes / 5).try_for_each(|_| writer.pipeline(&sets)?[9].read::<Stat>().map(drop))
    };
    // First it gets the rest from the log. Then it is so far behind that it needs a snapshot, while
    // it still has its tree.
    for megabytes in [100, 700] {
        lab.network.slow(slow, 8000)?;
        rewrite(megabytes)?;
        lab.network.heal()?;
        settle(ensemble, &format!("a follower {megabytes} MB behind"))?;
    }
    ensemble.server(leader).kill()?;
    ensemble.wait_leader()?;
    ensemble.server(leader).start()?;
    settle(ensemble, "a killed leader")?;
    for (id, what) in [(other, "an emptied disk"), (OBSERVER, "a new observer")] {
        let server = ensemble.server(id);
        if server.pid().is_some() {
            server.kill()?;
        }
        std::fs::remove_dir_all(server.data_dir().join("version-2"))?;
        server.start()?;
        settle(ensemble, what)?;
    }
    Ok(())
}

/// Waits until all running members have got a new write.
fn settle(ensemble: &mut Ensemble, what: &str) -> Result<()> {
    for server in ensemble.servers.iter_mut().filter(|it| it.pid().is_some()) {
        wait_for(what, MAX_WAIT, || {
            server.check_alive()?;
            Ok(connect(server.address())
                .ok()
                .and_then(|it| it.close().ok()))
        })?;
    }
    report(ensemble, what)
}

fn watch_until_closed(address: SocketAddr, round: usize) -> Result<()> {
    let mut client = connect(address)?;
    let watches = |part| {
        Request::of(&Op::SetWatches(SetWatches {
            relative_zxid: Zxid(i64::MAX),
            exist: (0..2000).map(|n| format!("/{round}-{part}-{n}")).collect(),
            ..SetWatches::default()
        }))
    };
    ensure!(
        (0..10_000).any(|part| client.call(&watches(part)).is_err()),
        "watches have no limit"
    );
    Ok(())
}

/// Opens sessions and drops their connections, until that is refused or the first ones expire.
/// An orderly close would hold the port for a minute, and 1 GiB has more sessions than ports.
fn leak_sessions(address: SocketAddr) -> usize {
    let until = Instant::now() + SESSION;
    let leak_one = move || connect(address).is_ok_and(|client| client.reset().is_ok());
    let leak = move || {
        (0..)
            .take_while(|_| Instant::now() < until && leak_one())
            .count()
    };
    let threads: Vec<_> = (0..20).map(|_| std::thread::spawn(leak)).collect();
    threads
        .into_iter()
        .map(|it| it.join().expect("connecting does not panic"))
        .sum()
}

fn clean_up(ensemble: &mut Ensemble) -> Result<()> {
    let address = ensemble.server(1).address();
    // Another application may take about 0.3 % of a full tree from its reserve. This is more.
    let beyond_share = number(ensemble.server(1), "zk_tree_limit_bytes")? / 200;
    let one = create("/other/n", STATE_BYTES, &[Acl::open()]);
    let more = vec![one; beyond_share.div_ceil(STATE_BYTES)];
    let mut client = connect(address)?;
    ensure!(
        client.pipeline(&more)?[more.len() - 1].err == ErrorCode::SYSTEM_ERROR.0,
        "the memory is not full"
    );
    client
        .call(&Request::create(
            "/new-lock",
            b"",
            &[Acl::open()],
            flags::EPHEMERAL,
        ))?
        .created()?;
    Zke::on(&address.to_string()).run(&["rm", "-r", "--yes", "/jobs"])?;
    for reply in connect(address)?.pipeline(&more)? {
        reply.created()?;
    }
    settle(ensemble, "cleaned up")?;
    for server in ensemble.servers.iter().filter(|it| it.pid().is_some()) {
        ensure!(
            number(server, "zk_digest_mismatches_count")? == 0,
            "server {} has another tree",
            server.id
        );
    }
    Ok(())
}

/// Fails if a member has ended. Prints each one's peak since the last report.
fn report(ensemble: &mut Ensemble, what: &str) -> Result<()> {
    let mut sizes = Vec::new();
    for server in &mut ensemble.servers {
        let Some(pid) = server.pid() else { continue };
        server.check_alive()?;
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
        let peak = status
            .split_whitespace()
            .skip_while(|it| *it != "VmHWM:")
            .nth(1);
        sizes.push(format!(
            "{} (peak {})",
            server.rss()? >> 20,
            peak.context("no VmHWM")?.parse::<u64>()? >> 10
        ));
        std::fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
    }
    say(format!("{what}: MiB {}", sizes.join(", ")));
    Ok(())
}

fn number(server: &Server, key: &str) -> Result<usize> {
    let answer = four_letter_word(server.address(), "mntr")?;
    let value = answer.split_whitespace().skip_while(|it| *it != key).nth(1);
    Ok(value
        .with_context(|| format!("mntr lacks {key}"))?
        .parse()?)
}

fn create(prefix: &str, bytes: usize, acl: &[Acl]) -> Request {
    Request::create(prefix, &vec![7; bytes], acl, flags::SEQUENTIAL)
}

fn connect(address: SocketAddr) -> Result<Client> {
    Client::connect(address, SESSION)
}

const OBSERVER: u32 = 4;
const SESSION: Duration = Duration::from_secs(30);
const STATE_BYTES: usize = 500_000;
