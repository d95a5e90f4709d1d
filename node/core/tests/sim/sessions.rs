//! Tests of how long sessions live.

use std::collections::BTreeMap;

use bytes::Bytes;
use node_core::member::Event;
use node_core::proto::client::{ConnectRequest, CreateRequest, OpCode, Request};
use node_core::proto::data::AclList;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{ServerId, Zxid};

use crate::THREE;
use crate::client::{Client, Mood};
use crate::network::Port;
use crate::service::{Connection, ToServer};
use crate::world::{Setup, World};

const ONE: ServerId = ServerId(1);

/// How much later than its timeout a session may end. It ends with a tick, and its server may
/// report the client's last message with a delay.
const LATE_MS: u64 = 600;

/// An ensemble led by the last server, with a client of the first one that has requested this
/// timeout.
fn story(voters: i64, timeout_ms: i32) -> World {
    let setup = Setup { voters, ..THREE };
    story_in(setup, timeout_ms)
}

pub(crate) fn story_in(setup: Setup, timeout_ms: i32) -> World {
    let voters = setup.voters;
    let setup = Setup {
        clients: 1,
        ..setup
    };
    let mut world = World::new(0, setup);
    world.steady = true;
    world.mood = Mood::Quiet;
    world.clients[0].only = Some(ONE);
    world.clients[0].asks_ms = Some(timeout_ms);
    world.ids().into_iter().for_each(|id| world.start(id));
    let serves = |w: &World| w.leader() == Some(ServerId(voters)) && w.clients[0].is_open();
    assert!(world.run_until(3000, serves), "nobody is served");
    world
}

/// From now on, the client does nothing by itself.
pub(crate) fn rest(world: &mut World) {
    let until = world.now + 1_000_000;
    world.clients[0].rest(until);
}

/// The client reconnects and requests this timeout.
pub(crate) fn reconnect(world: &mut World, timeout_ms: i32) {
    world.leave(0, false);
    world.clients[0].asks_ms = Some(timeout_ms);
    world.connect(0, false);
    let by = world.now + 500;
    assert!(world.run_until(by, |w| w.clients[0].is_open()));
}

fn lives(world: &World) -> bool {
    let session = world.clients[0].session;
    session.is_some_and(|session| world.checkers.model.sessions.contains(&session))
}

#[test]
fn the_next_leader_learns_the_time_out_of_a_client_that_stays_connected() {
    let mut world = story(3, 800);
    reconnect(&mut world, 4000);
    rest(&mut world);
    world.crash(ServerId(3));
    world.run_for(3500);
    assert!(lives(&world), "it had more time");
    world.run_for(500 + 2 * LATE_MS);
    assert!(!lives(&world), "it does not end");
}

/// A client has until its timeout to find another server, whatever happens to the leader meanwhile.
#[test]
fn the_next_leader_knows_the_time_out_of_a_client_that_is_not_connected() {
    let mut world = story(3, 800);
    reconnect(&mut world, 4000);
    rest(&mut world);
    world.leave(0, false);
    world.run_for(50);
    world.crash(ServerId(3));
    world.run_for(3500);
    assert!(lives(&world), "it had more time");
    world.run_for(500 + 2 * LATE_MS);
    assert!(!lives(&world), "it does not end");
}

#[test]
fn a_session_ends_after_the_time_out_that_its_client_asked_for_last() {
    let mut world = story(3, 4000);
    reconnect(&mut world, 800);
    rest(&mut world);
    world.run_for(700);
    assert!(lives(&world), "it had more time");
    world.run_for(100 + LATE_MS);
    assert!(!lives(&world), "it does not end");
}

#[test]
fn the_last_word_on_a_connection_counts() {
    for voters in [1, 3] {
        let mut world = story(voters, 2000);
        rest(&mut world);
        world.run_for(1500);
        world.request(0, Request::Ping);
        world.leave(0, false);
        world.run_for(1900);
        assert!(lives(&world), "it was heard in time");
        world.run_for(100 + LATE_MS);
        assert!(!lives(&world), "it does not end");
    }
}

/// Its server tells the leader only now and then whom it has heard, though the leader asks more
/// often.
#[test]
fn who_speaks_just_before_its_time_out_keeps_its_session() {
    const TIMEOUT_MS: i32 = 610;
    for phase in 0..50 {
        let ping_ms = 10;
        let mut world = story_in(Setup { ping_ms, ..THREE }, TIMEOUT_MS);
        rest(&mut world);
        world.run_for(phase * 4);
        let connection = world.clients[0].connection().unwrap();
        for turn in 0..20 {
            world.connections.get_mut(&connection).unwrap().touched = true;
            world.run_for(TIMEOUT_MS as u64 - 1);
            assert!(lives(&world), "phase {phase}, turn {turn}");
        }
    }
}

#[test]
fn a_pause_of_the_leader_makes_no_session_live_longer() {
    for start in 0..4 {
        let mut world = story(1, 2000);
        rest(&mut world);
        world.run_for(100 + start);
        world.pause(ONE, 60_000);
        world.request(0, Request::Ping);
        world.run_for(60_000);
        world.run_for(1900);
        assert!(lives(&world), "it had more time");
        world.run_for(100 + LATE_MS);
        assert!(!lives(&world), "it does not end");
    }
}

/// Leader and followers have had pauses before, so none of them gives up another because of this
/// one.
#[test]
fn a_network_that_stalls_ends_no_session() {
    let mut world = story(3, 600);
    let ids = world.ids();
    for id in &ids {
        world.pause(*id, 300);
        world.run_for(400);
    }
    assert!(lives(&world) && world.leader() == Some(ServerId(3)));
    let session = world.clients[0].session;
    for (from, to) in ids.iter().flat_map(|a| ids.iter().map(|b| (*a, *b))) {
        let until = world.now + 900;
        world.net.stall(from, to, Port::Quorum, until);
    }
    world.run_for(1500);
    assert_eq!(world.leader(), Some(ServerId(3)));
    assert!(lives(&world), "its server has heard it all the time");
    assert_eq!(world.clients[0].session, session);
}

/// The client is answered all the time. Its server waits longer than usual for the leader, because
/// that has stalled before. Meanwhile the leader goes on with the third server, and hears nothing
/// of the client.
#[test]
fn a_server_that_is_cut_off_costs_its_clients_no_session() {
    for timeout_ms in [800, 1200, 2000] {
        let mut world = story(3, timeout_ms);
        let session = world.clients[0].session;
        let leader = ServerId(3);
        world.pause(leader, 300);
        world.run_for(500);
        assert!(lives(&world) && world.leader() == Some(leader));
        world.clients[0].only = None;
        world.net.block_both(ONE, leader);
        world.run_for(5000);
        assert_eq!(world.clients[0].session, session, "{timeout_ms} ms");
    }
}

#[test]
fn who_does_not_know_the_password_does_not_disturb_a_session() {
    let mut world = story(3, 4000);
    let client = &world.clients[0];
    let (connection, session) = (client.connection(), client.session.unwrap());
    let stranger = ConnectionId(1000);
    let place = Connection::new(0, ONE, world.nodes[&ONE].life, None);
    world.connections.insert(stranger, place);
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 4000,
        session,
        password: Some(Bytes::from_static(&[0; 16])),
        read_only: Some(false),
    };
    world.server_hears(stranger, ToServer::Connect(request));
    world.run_for(100);
    assert!(!world.connections.contains_key(&stranger), "it is refused");
    assert_eq!(world.clients[0].connection(), connection);
}

/// Deleting them takes time on each server, which answers nobody meanwhile.
#[test]
fn of_sessions_with_very_many_nodes_only_some_end_at_once() {
    const CLIENTS: usize = 3;
    let setup = Setup {
        voters: 1,
        clients: CLIENTS,
        ..THREE
    };
    let mut world = World::new(0, setup);
    world.steady = true;
    world.mood = Mood::Quiet;
    let all = |done: fn(&Client) -> bool| move |w: &World| w.clients.iter().all(done);
    world
        .clients
        .iter_mut()
        .for_each(|client| client.asks_ms = Some(4000));
    world.start(ONE);
    assert!(world.run_until(3000, all(Client::is_open)));
    for client in 0..CLIENTS {
        for part in 0..11 {
            let create = |n| ephemeral(format!("/{client}-{part}-{n}"));
            world.request(client, Request::Multi((0..1000).map(create).collect()));
        }
    }
    let by = world.now + 1000;
    assert!(world.run_until(by, all(|client| client.waits_for() == 0)));
    let until = world.now + 1_000_000;
    world
        .clients
        .iter_mut()
        .for_each(|client| client.rest(until));
    world.run_for(4000 + 3 * LATE_MS);
    assert!(world.checkers.model.sessions.is_empty());
    let mut ended: BTreeMap<i64, usize> = BTreeMap::new();
    let committed = world.checkers.committed.iter().map(|c| c.header);
    for end in committed.filter(|h| h.op == OpCode::CloseSession as i32) {
        *ended.entry(end.time).or_default() += 1;
    }
    assert!(ended.values().all(|count| *count <= 2), "{ended:?}");
}

fn ephemeral(path: String) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path,
        data: None,
        acl: AclList::open(),
        flags: 1,
        ttl: -1,
    })
}

/// Cuts off the client's server from the others.
fn cut_off(world: &mut World) {
    for other in [ServerId(2), ServerId(3)] {
        world.net.block_both(ONE, other);
    }
}

/// The client pings after a third of its timeout, as most do. When its server lets it go, it needs
/// a quarter to find another one. The leader has not heard of its last pings.
#[test]
fn a_client_that_seldom_pings_has_time_to_leave_a_server_that_is_cut_off() {
    for (timeout_ms, phase) in [800, 1200, 2000, 4000]
        .into_iter()
        .flat_map(|ms| (0..16).map(move |phase| (ms, phase)))
    {
        let mut world = story(3, timeout_ms as i32);
        let session = world.clients[0].session;
        // Its server waits longer for the leader from now on.
        world.pause(ServerId(3), 300);
        world.run_for(500);
        rest(&mut world);
        let ping_ms = timeout_ms / 3;
        let cut_at = world.now + 2 * ping_ms + phase * ping_ms / 16;
        let (mut ping_at, mut back_at) = (world.now, None);
        while world.now < cut_at + 2 * timeout_ms {
            if world.clients[0].connection().is_none() {
                let at = *back_at.get_or_insert(world.now + timeout_ms / 4);
                if at <= world.now {
                    world.clients[0].only = Some(ServerId(2));
                    world.connect(0, false);
                }
            } else if world.clients[0].is_open() && ping_at <= world.now {
                world.request(0, Request::Ping);
                ping_at = world.now + ping_ms;
            }
            if world.now == cut_at {
                cut_off(&mut world);
            }
            world.run_for(1);
        }
        assert!(back_at.is_some(), "it was not let go");
        let now = world.clients[0].session;
        assert_eq!(now, session, "{timeout_ms} ms, phase {phase}");
    }
}

/// The server hears a client for the last time while it is cut off, and tells the leader much
/// later.
#[test]
fn late_news_of_a_client_make_its_session_live_no_longer() {
    const TIMEOUT_MS: u64 = 4000;
    for cut_ms in [500, 1500, 3000] {
        let mut world = story(3, TIMEOUT_MS as i32);
        rest(&mut world);
        cut_off(&mut world);
        let heard_at = world.now;
        world.request(0, Request::Ping);
        world.leave(0, false);
        world.run_for(cut_ms);
        world.net.heal();
        world.update_election_links();
        world.run_for(heard_at + TIMEOUT_MS - 10 - world.now);
        assert!(lives(&world), "it had more time");
        assert!(world.nodes[&ONE].serving);
        world.run_for(LATE_MS);
        assert!(!lives(&world), "{cut_ms} ms: it does not end");
    }
}

/// The disks are so slow that a session is created only after its timeout. The client waits, and
/// can say nothing.
#[test]
fn a_session_does_not_end_before_it_has_begun() {
    const TIMEOUT_MS: i32 = 400;
    let mut late = 0;
    for seed in depth::share(0..100) {
        let mut world = story(3, TIMEOUT_MS);
        world.rng = crate::rng::Rng::new(seed);
        rest(&mut world);
        world.leave(0, false);
        world.clients[0].lose_session();
        for node in world.nodes.values_mut() {
            node.disk_ms = 950;
        }
        world.steady = false;
        world.connect(0, false);
        let asked_at = world.now;
        assert!(world.run_until(asked_at + 5000, |w| w.clients[0].is_open()));
        late += u64::from(world.now > asked_at + 800);
        world.run_for(390);
        assert!(
            world.clients[0].is_open(),
            "seed {seed}: it ended at once, {} ms after it was asked for",
            world.now - 390 - asked_at
        );
    }
    assert!(late > 0, "no disk was slow enough");
}

/// The others notice at once that they have lost the leader, and go on with a new one. The old
/// leader waits longer for them, because one has stalled before. Its client is answered all the
/// time.
#[test]
fn a_leader_that_is_cut_off_costs_its_clients_no_session() {
    for timeout_ms in [400, 600, 800, 1200, 2000] {
        let mut world = story(3, timeout_ms);
        let leader = ServerId(3);
        world.clients[0].only = Some(leader);
        reconnect(&mut world, timeout_ms);
        let session = world.clients[0].session;
        for _ in 0..2 {
            world.pause(ServerId(2), 300);
            world.run_for(400);
        }
        assert!(lives(&world) && world.leader() == Some(leader));
        world.clients[0].only = Some(ONE);
        for other in [ONE, ServerId(2)] {
            world.net.block_both(leader, other);
            world.cut(other, leader);
        }
        world.run_for(5000);
        assert_eq!(world.clients[0].session, session, "{timeout_ms} ms");
    }
}

/// Runs for three timeouts, and calls `meanwhile` with each millisecond. The client pings after a
/// third of its timeout. When its server lets it go, it needs a quarter to find server 2. Returns
/// true if it still has its session.
pub(crate) fn moves_in_time(world: &mut World, mut meanwhile: impl FnMut(&mut World, u64)) -> bool {
    rest(world);
    world.clients[0].only = Some(ServerId(2));
    let timeout_ms = world.clients[0].timeout_ms();
    let mut back_at = None;
    for ms in 0..3 * timeout_ms {
        if world.clients[0].connection().is_none() {
            if *back_at.get_or_insert(ms + timeout_ms / 4) <= ms {
                world.connect(0, false);
            }
        } else if world.clients[0].is_open() && ms % (timeout_ms / 3) == 0 {
            world.request(0, Request::Ping);
        }
        meanwhile(world, ms);
        world.run_for(1);
        if !lives(world) {
            return false;
        }
    }
    true
}

/// Other connections come and go all the time, so the server is never idle.
#[test]
fn a_busy_server_that_is_cut_off_lets_its_clients_go_in_time() {
    for timeout_ms in [600, 800, 1200] {
        let mut world = story(3, timeout_ms);
        // Its server waits longer for the leader from now on.
        world.pause(ServerId(3), 300);
        world.run_for(500);
        cut_off(&mut world);
        let is_kept = moves_in_time(&mut world, |world, ms| {
            if ms % 50 == 0 {
                world.event(ONE, Event::Closed(ConnectionId(1000 + ms)));
            }
        });
        assert!(is_kept, "{timeout_ms} ms");
    }
}

/// Its server still hears votes, and so calls the leader again and again.
#[test]
fn a_server_that_calls_its_leader_in_vain_lets_its_clients_go_in_time() {
    for timeout_ms in (600..2400).step_by(100) {
        let mut world = story(3, timeout_ms);
        world.pause(ServerId(3), 300);
        world.run_for(500);
        world.net.block_port(ONE, ServerId(3), Port::Quorum);
        world.net.block_port(ServerId(3), ONE, Port::Quorum);
        assert!(moves_in_time(&mut world, |_, _| {}), "{timeout_ms} ms");
    }
}

/// Server 1 still hears the leader, but its own packets do not arrive for a long time.
pub(crate) fn delay_reports(world: &mut World) {
    let (leader, until) = (world.leader().unwrap(), world.now + 10_000);
    world.net.stall(ONE, leader, Port::Quorum, until);
}

#[test]
fn a_server_whose_reports_are_delayed_lets_its_clients_go_in_time() {
    for timeout_ms in [400, 600, 800, 1200, 2000] {
        let mut world = story(3, timeout_ms);
        world.request(0, Request::Ping);
        world.run_for(500);
        delay_reports(&mut world);
        assert!(moves_in_time(&mut world, |_, _| {}), "{timeout_ms} ms");
    }
}

/// The leader notices it late if a follower has stalled before. The others notice it at once if
/// their connections are reset.
#[test]
fn a_server_that_is_cut_off_with_its_leader_lets_its_clients_go_in_time() {
    for timeout_ms in [400, 600, 800, 1200, 2000] {
        for (stalled, reset) in [(false, false), (false, true), (true, false), (true, true)] {
            let mut world = story(5, timeout_ms);
            if stalled {
                world.pause(ServerId(2), 300);
            }
            world.run_for(500);
            for other in (2..=4).map(ServerId) {
                world.net.block_both(ONE, other);
                world.net.block_both(ServerId(5), other);
                if reset {
                    world.cut(other, ServerId(5));
                }
            }
            world.update_election_links();
            let is_kept = moves_in_time(&mut world, |_, _| {});
            assert!(is_kept, "{timeout_ms} ms, stalled {stalled}, reset {reset}");
        }
    }
}

#[test]
fn a_slow_network_costs_no_connection() {
    let mut world = story(3, 400);
    let connection = world.clients[0].connection();
    for follower in [ONE, ServerId(2)] {
        world.net.slow.insert((follower, ServerId(3)), 60);
        world.net.slow.insert((ServerId(3), follower), 60);
    }
    assert!(moves_in_time(&mut world, |_, _| {}));
    assert_eq!(world.clients[0].connection(), connection);
}

/// The client stays connected during the election. The new leader hears none of its pings.
#[test]
fn a_client_has_time_to_leave_a_server_that_falls_silent_after_an_election() {
    let mut world = story(5, 2400);
    rest(&mut world);
    world.run_for(20);
    world.crash(ServerId(5));
    world.run_for(770);
    assert!(world.nodes[&ONE].serving && world.clients[0].is_open());
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// Server 2 hangs, and its client moves to server 1. Server 2 wakes up, and reports an old ping as
/// news. Then server 1 falls silent before the client's next ping.
#[test]
fn late_news_from_a_former_server_cost_a_client_no_time_to_leave_its_present_one() {
    let ping_ms = 10;
    let mut world = story_in(Setup { ping_ms, ..THREE }, 3000);
    rest(&mut world);
    world.clients[0].only = Some(ServerId(2));
    reconnect(&mut world, 3000);
    world.pause(ServerId(2), 400);
    world.request(0, Request::Ping);
    world.run_for(70);
    world.clients[0].only = Some(ONE);
    reconnect(&mut world, 3000);
    world.request(0, Request::Ping);
    world.run_for(990);
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// The network stalls in both directions. Then the leader's pings arrive, or only the first one,
/// but the answers do not.
#[test]
fn a_ping_that_was_held_up_does_not_make_a_server_keep_its_clients_longer() {
    for only_first in [false, true] {
        let (leader, ping_ms) = (ServerId(3), 10);
        let mut world = story_in(Setup { ping_ms, ..THREE }, 800);
        world.run_for(500);
        let until = world.now + 400;
        world.net.stall(leader, ONE, Port::Quorum, until);
        delay_reports(&mut world);
        let is_kept = moves_in_time(&mut world, |world, ms| {
            if only_first && ms == ping_ms {
                world.net.block_port(leader, ONE, Port::Quorum);
            }
        });
        assert!(is_kept, "only the first: {only_first}");
    }
}
