//! Tests of local sessions, read-only mode and `leaderServes`.

use node_core::member::{ClientPolicy, SessionKind};
use node_core::proto::client::Request;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::runner::{run_all, run_with_policy};
use crate::scenario::{THREE, settle};
use crate::sessions::{reconnect, rest};
use crate::world::{Setup, World};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);
const LEADER: ServerId = ServerId(3);

const BOTH: ClientPolicy = ClientPolicy {
    sessions: SessionKind::Upgradable,
    read_only: true,
    leader_serves: true,
};

#[test]
fn clients_of_every_policy_get_their_due_under_faults() {
    let traced = crate::setting("SIM_TRACE").is_some();
    let seeds = crate::seeds(0..depth::pick(4 * depth::QUICK_CASES, 400));
    let is_sample = seeds.end - seeds.start >= 4 * depth::QUICK_CASES;
    let counts = run_all(seeds, None, |seed| run_with_policy(seed, traced));
    assert!(
        counts.read_only > 0 || !is_sample,
        "no server was read-only"
    );
}

#[test]
fn a_session_that_has_ended_does_not_pass_for_a_local_one() {
    crate::tell(&crate::stories::LATE_WRITE);
}

/// Three servers, of which these have the policy. Server 1 has a quiet client with a timeout of 2
/// s.
fn story(policy: ClientPolicy, servers: &[ServerId]) -> World {
    let mut world = World::new(
        0,
        Setup {
            clients: 1,
            ..THREE
        },
    );
    world.steady = true;
    world.set_policy(policy, servers);
    world.clients[0].only = Some(ONE);
    world.clients[0].asks_ms = Some(2000);
    settle(&mut world);
    world.mood = Mood::Quiet;
    world.run_for(500);
    assert!(world.leader() == Some(LEADER) && world.clients[0].is_open());
    world
}

fn local_sessions(world: &World) -> usize {
    world.nodes[&ONE].member().unwrap().local_sessions()
}

fn write(world: &mut World) {
    let (path, version) = ("/a".into(), -1);
    world.request(0, Request::Delete { path, version });
    world.run_for(50);
}

#[test]
fn a_local_session_lives_as_long_as_its_client_is_heard_and_leaves_no_trace() {
    let mut world = story(BOTH, &[ONE, TWO, LEADER]);
    let (session, committed) = (world.clients[0].session, world.checkers.zxids.len());
    world.run_for(6000);
    rest(&mut world);
    reconnect(&mut world, 800);
    assert_eq!(world.clients[0].session, session);
    world.run_for(790);
    assert_eq!(local_sessions(&world), 1, "it had more time");
    world.run_for(400);
    assert_eq!(local_sessions(&world), 0, "it does not end");
    assert!(!world.clients[0].is_open());
    assert_eq!(world.checkers.zxids.len(), committed);
}

#[test]
fn a_local_session_goes_on_under_the_next_leader() {
    let mut world = story(BOTH, &[ONE, TWO, LEADER]);
    let connection = world.clients[0].connection();
    world.crash(LEADER);
    world.run_for(3000);
    write(&mut world);
    assert_eq!(world.clients[0].connection(), connection);
    assert_eq!((world.clients[0].answered, local_sessions(&world)), (1, 1));
}

#[test]
fn a_session_that_writes_is_upgraded_while_the_leader_has_no_local_sessions() {
    let mut world = story(BOTH, &[ONE]);
    let session = world.clients[0].session.unwrap();
    assert_eq!(local_sessions(&world), 1);
    write(&mut world);
    assert_eq!((world.clients[0].answered, local_sessions(&world)), (1, 0));
    assert!(world.checkers.model.sessions.contains(&session));
}

#[test]
fn a_reader_stays_connected_until_there_is_a_quorum() {
    let mut world = story(BOTH, &[ONE, TWO, LEADER]);
    world.crash(TWO);
    world.crash(LEADER);
    world.run_for(1900);
    assert_eq!(world.counts.read_only, 0, "an election may take that long");
    world.run_for(2000);
    let connection = world.clients[0].connection();
    world.mood = Mood::Calm;
    world.run_for(10_000);
    assert_eq!(world.clients[0].connection(), connection);
    assert!(world.counts.read_only > 0 && world.clients[0].answered == 0);
    world.start(TWO);
    assert!(world.run_until(world.now + 3000, |w| w.clients[0].answered > 0));
}

#[test]
fn a_server_that_has_lost_its_data_shows_nobody_an_empty_tree() {
    let mut world = story(BOTH, &[ONE, TWO, LEADER]);
    world.crash(TWO);
    world.crash(LEADER);
    world.empty_disk(ONE);
    world.start(ONE);
    assert!(
        !world.run_until(world.now + 10_000, |w| w.nodes[&ONE].serving
            || w.nodes[&ONE].is_read_only())
    );
}

#[test]
fn the_clients_of_a_new_leader_that_does_not_serve_move_with_their_sessions() {
    let policy = ClientPolicy {
        leader_serves: false,
        ..ClientPolicy::default()
    };
    let mut world = story(policy, &[ONE, TWO, LEADER]);
    let session = world.clients[0].session;
    world.clients[0].only = Some(TWO);
    reconnect(&mut world, 2000);
    world.run_for(50);
    world.crash(LEADER);
    world.run_for(1000);
    assert!(world.leader() == Some(TWO) && !world.clients[0].is_open());
    world.clients[0].only = Some(ONE);
    assert!(world.run_until(world.now + 500, |w| w.clients[0].is_open()));
    assert_eq!(world.clients[0].session, session);
}
