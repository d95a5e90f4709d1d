//! Replays cases that once lost acknowledged writes, sessions or the leader. `ZK_E2E_TIMES=20`
//! plays each of them 20 times.

use std::fs;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::client::{Client, ConnectError, Request, code, flags};
use e2e::faults::damage::Damage;
use e2e::relay::{Relay, Way};
use e2e::servers::{Ensemble, Kind, MAX_WAIT, Spec, four_letter_word, srvr, wait_for};
use node_core::proto::client::Request as CoreRequest;
use node_core::proto::code::ErrorCode;
use node_core::proto::data::Acl;

const POLL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than servers need to notice that the leader is gone and to elect another one.
const ELECTION: Duration = Duration::from_secs(4);
/// Number of writes: enough to damage the log in its middle.
const WRITES: usize = 250;

fn play(name: &str, story: impl Fn() -> Result<()>) -> Result<()> {
    let _alone = crate::alone(name);
    let times = std::env::var("ZK_E2E_TIMES").map_or(Ok(1), |times| times.parse())?;
    (1..=times).try_for_each(|time: u32| story().with_context(|| format!("run {time}")))
}

fn spec(voters: usize, observers: usize) -> Spec {
    Spec::new(Kind::Ours, voters, observers)
        .setting("tickTime=500")
        .setting("initLimit=20")
        .setting("syncLimit=20")
}

/// Declares a server new, as an administrator does.
fn initialize(ensemble: &mut Ensemble, id: u32) -> Result<()> {
    let data = ensemble.server(id).data_dir();
    Ok(fs::write(data.join("initialize"), "")?)
}

/// Starts a server that cannot serve clients yet, and waits until it answers `ruok`.
fn start_alone(ensemble: &mut Ensemble, id: u32) -> Result<()> {
    ensemble.server(id).start()?;
    let address = ensemble.server(id).address();
    let answers = || Ok(four_letter_word(address, "ruok").ok());
    wait_for("a server to answer", MAX_WAIT, answers).map(drop)
}

fn write(address: SocketAddr, paths: &[String]) -> Result<()> {
    let mut client = Client::connect(address, TIMEOUT)?;
    let create = |path: &String| Request::create(path, b"", &[Acl::open()], flags::PERSISTENT);
    let creates: Vec<Request> = paths.iter().map(create).collect();
    for reply in client.pipeline(&creates)? {
        reply.created()?;
    }
    Ok(client.close()?)
}

/// Counts the paths that do not exist on a server.
fn missing(address: SocketAddr, paths: &[String]) -> Result<usize> {
    let mut client = Client::connect(address, TIMEOUT)?;
    client.call(&Request::sync("/"))?;
    let exists: Vec<Request> = paths.iter().map(|path| Request::exists(path)).collect();
    let replies = client.pipeline(&exists)?;
    client.close()?;
    Ok(replies
        .iter()
        .filter(|reply| reply.err == code::NO_NODE)
        .count())
}

/// Checks that each server has all acknowledged writes. Retries, because a server that gets its
/// vote back disconnects its clients once more.
fn nothing_is_lost(ensemble: &mut Ensemble, paths: &[String]) -> Result<()> {
    ensemble.wait_serving()?;
    for address in ensemble.addresses() {
        let answer = || Ok(missing(address, paths).ok());
        let (lost, all) = (
            wait_for("a server to answer", MAX_WAIT, answer)?,
            paths.len(),
        );
        ensure!(lost == 0, "{lost} of {all} acknowledged writes are lost");
    }
    Ok(())
}

/// Waits until this server leads, but not longer than an election takes.
fn may_lead(address: SocketAddr) {
    let start = Instant::now();
    let leads = || srvr(address).is_some_and(|srvr| srvr.mode == "leader");
    while !leads() && start.elapsed() < ELECTION {
        sleep(POLL);
    }
}

#[test]
fn who_was_called_new_once_does_not_vote_when_its_data_are_damaged() -> Result<()> {
    play(
        "a server that was declared new, and whose data is damaged later",
        || {
            let mut ensemble = Ensemble::prepare(&spec(3, 0))?;
            start_alone(&mut ensemble, 1)?;
            // Server 1 is already waiting for the others. They start before it restarts, so the
            // file is out of date by then.
            initialize(&mut ensemble, 1)?;
            ensemble.start_all()?;

            ensemble.server(2).kill()?;
            let paths: Vec<String> = (0..WRITES).map(|n| format!("/acknowledged{n}")).collect();
            write(ensemble.server(1).address(), &paths)?;
            ensemble.kill_all()?;
            Damage::LogBit.strike(&ensemble.server(1).data_dir())?;
            for id in [1, 2] {
                start_alone(&mut ensemble, id)?;
            }
            may_lead(ensemble.server(2).address());

            ensemble.server(3).start()?;
            nothing_is_lost(&mut ensemble, &paths)?;
            ensemble.passed()
        },
    )
}

/// Relays to the election ports: one for each pair of a calling and a called server.
struct Calls(Vec<((u32, u32), Relay)>);

impl Calls {
    fn new(ensemble: &mut Ensemble) -> Result<Self> {
        let mut calls = Vec::new();
        for (from, to) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
            let port = ensemble.server(to).ports.election;
            calls.push(((from, to), ensemble.relay(from, port)?));
        }
        Ok(Self(calls))
    }

    fn set(&self, way: Way, which: impl Fn((u32, u32)) -> bool) {
        let calls = self.0.iter().filter(|(call, _)| which(*call));
        calls.for_each(|(_, relay)| relay.set(way));
    }
}

#[test]
fn who_has_lost_its_disk_does_not_take_old_votes_for_news() -> Result<()> {
    play("a server with an empty disk receives old votes", || {
        // Servers give up a leader that is silent for 2 s, however long its earlier gaps were.
        let mut ensemble = Ensemble::prepare(&spec(3, 0).setting("syncLimit=4"))?;
        let port = ensemble.server(3).ports.quorum;
        let (one, two) = (ensemble.relay(1, port)?, ensemble.relay(2, port)?);
        // In the first election, the others receive nothing from server 1. So their last message to
        // it is their vote.
        let calls = Calls::new(&mut ensemble)?;
        calls.set(Way::Hangs, |_| true);
        for id in [1, 2, 3] {
            initialize(&mut ensemble, id)?;
            start_alone(&mut ensemble, id)?;
        }
        calls.set(Way::Mute, |(_, to)| to == 1);
        calls.set(Way::Open, |call| call == (3, 2));
        ensemble.wait_serving()?;
        ensure!(
            ensemble.leader() == Some(3),
            "server 3 does not lead, although it has the greatest id"
        );

        // Server 1 acknowledges a write and loses its disk, while the leader's messages to server 2
        // are still in flight.
        two.set(Way::Hangs);
        ensemble.server(2).pause()?;
        let paths = ["/acknowledged".to_owned()];
        write(ensemble.server(3).address(), &paths)?;
        one.set(Way::Hangs);
        ensemble.server(1).kill()?;
        Damage::Wipe.strike(&ensemble.server(1).data_dir())?;
        calls.set(Way::Open, |(from, to)| from == 1 || to == 1);
        start_alone(&mut ensemble, 1)?;
        ensemble.server(2).resume()?;
        // Servers 1 and 2 connect to each other in this time.
        sleep(Duration::from_millis(500));
        ensemble.server(3).pause()?;
        may_lead(ensemble.server(2).address());

        ensemble.server(3).resume()?;
        one.set(Way::Open);
        two.set(Way::Open);
        nothing_is_lost(&mut ensemble, &paths)?;
        ensemble.passed()
    })
}

/// Keeps a session alive with pings until `done`. Reconnects if the connection breaks.
fn keep(address: SocketAddr, path: &str, done: &AtomicBool) -> Result<()> {
    let timeout = Duration::from_secs(2);
    let mut client = Client::connect(address, timeout)?;
    client.set_max_wait(TIMEOUT)?;
    let create = Request::create(path, b"", &[Acl::open()], flags::EPHEMERAL);
    client.call(&create)?.created()?;
    while !done.load(Ordering::Relaxed) {
        if client.ping().is_err() {
            let session = client.session().clone();
            client = match Client::open_within(TIMEOUT, address, timeout, Some(&session)) {
                Err(ConnectError::Io(_)) => continue,
                opened => opened.with_context(|| format!("reconnect for {path}"))?,
            };
        }
        sleep(Duration::from_millis(200));
    }
    let deleted = client.call(&Request::delete(path))?;
    ensure!(
        deleted.err == 0,
        "{path} was deleted before its session ended"
    );
    Ok(client.close()?)
}

#[test]
fn no_session_ends_that_a_server_hears_while_the_leader_stands_still() -> Result<()> {
    play("a leader is suspended", || {
        let mut ensemble = Ensemble::start(&spec(3, 0))?;
        let leader = ensemble.wait_leader()?;
        let others = ensemble.servers.iter().filter(|server| server.id != leader);
        let others: Vec<SocketAddr> = others.map(|server| server.address()).collect();
        let done = AtomicBool::new(false);
        scope(|scope| {
            let clients = (0..6).map(|n| {
                let (address, path, done) = (others[n % 2], format!("/ephemeral{n}"), &done);
                scope.spawn(move || keep(address, &path, done))
            });
            let clients: Vec<_> = clients.collect();
            let stall = |ms| {
                sleep(Duration::from_millis(500));
                ensemble.server(leader).pause()?;
                sleep(Duration::from_millis(ms));
                ensemble.server(leader).resume()
            };
            // The followers wait for four times the leader's longest recent silence, so each of
            // these pauses is tolerated.
            let stalled = [700, 2200, 4000].into_iter().try_for_each(stall);
            sleep(Duration::from_secs(1));
            done.store(true, Ordering::Relaxed);
            for client in clients {
                client.join().expect("clients do not panic")?;
            }
            stalled
        })?;
        ensemble.passed()
    })
}

#[test]
fn no_reconfiguration_costs_the_leader_its_quorum() -> Result<()> {
    play("an observer is promoted while a voter is down", || {
        let reconfig = spec(3, 1)
            .setting("reconfigEnabled=true")
            .setting("skipACL=yes");
        let mut ensemble = Ensemble::start(&reconfig)?;
        let leader = ensemble.wait_leader()?;
        let down = if leader == 1 { 2 } else { 1 };
        ensemble.server(down).kill()?;
        let address = ensemble.server(leader).address();
        wait_for(
            "the leader to notice that its follower is gone",
            MAX_WAIT,
            || {
                let mntr = four_letter_word(address, "mntr")?;
                Ok(mntr.contains("zk_synced_followers\t1\n").then_some(()))
            },
        )?;

        let ports = ensemble.server(4).ports;
        let (quorum, election, client) = (ports.quorum, ports.election, ports.client);
        let joining = format!("server.4=localhost:{quorum}:{election}:participant;{client}");
        let request = Request::of(&CoreRequest::Reconfig {
            joining: Some(joining),
            leaving: None,
            new_members: None,
            from_config: -1,
        });
        let answer = Client::connect(address, TIMEOUT)?.call(&request);
        write(address, &["/after".to_owned()]).context("cannot write after the reconfiguration")?;
        let refused = ErrorCode::NEW_CONFIG_NO_QUORUM.0;
        ensure!(
            answer?.err == refused,
            "the reconfiguration was not refused"
        );
        ensemble.passed()
    })
}
