//! Tests of clients whose server loses its leader.

use std::ops::{Deref, DerefMut};

use bytes::Bytes;
use node_core::peer::effect::Input;
use node_core::proto::client::{CreateRequest, OpCode, Request};
use node_core::proto::data::AclList;
use node_core::proto::quorum::Packet;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{ServerId, SessionId};

use crate::THREE;
use crate::client::Mood;
use crate::service::ToServer;
use crate::world::{Setup, World};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);
const LEADER: ServerId = ServerId(3);

fn create(path: &str) -> Request {
    Request::Create(CreateRequest {
        op: OpCode::Create,
        path: path.to_owned(),
        data: Some(Bytes::from_static(b"x")),
        acl: AclList::open(),
        flags: 0,
        ttl: -1,
    })
}

/// A world that prints what happened in it when a test fails.
struct Story(World);

impl Deref for Story {
    type Target = World;
    fn deref(&self) -> &World {
        &self.0
    }
}

impl DerefMut for Story {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.0
    }
}

impl Drop for Story {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.0.trace.take().unwrap_or_default());
        }
    }
}

/// Runs until `done` returns true. Returns false if that takes longer than `ms`.
fn within(world: &mut World, ms: u64, done: impl Fn(&World) -> bool) -> bool {
    world.run_until(world.now + ms, done)
}

/// Three servers, led by the third, with one client for each server in `servers`.
fn story(servers: &[ServerId]) -> Story {
    story_in(&THREE, servers)
}

fn story_in(setup: &Setup, servers: &[ServerId]) -> Story {
    let setup = Setup {
        clients: servers.len(),
        ..setup.clone()
    };
    let mut world = Story(World::new(0, setup));
    world.trace = Some(String::new());
    world.steady = true;
    world.mood = Mood::Quiet;
    world.ids().into_iter().for_each(|id| world.start(id));
    for (client, server) in servers.iter().enumerate() {
        world.clients[client].only = Some(*server);
        world.clients[client].asks_ms = Some(3000);
    }
    let all_open = |w: &World| w.leader().is_some() && w.clients.iter().all(|c| c.is_open());
    assert!(world.run_until(3000, all_open), "nobody is served");
    assert_eq!(world.leader(), Some(ServerId(world.setup.voters)));
    // A follower has answered before the others have its client's session, and a ping is underway.
    world.run_for(5);
    world
}

/// Runs until all requests are answered. Returns how long that took.
fn answered(world: &mut World) -> u64 {
    let since = world.now;
    let done = |w: &World| w.clients.iter().all(|c| c.waits_for() == 0);
    assert!(world.run_until(since + 5000, done), "a request is lost");
    world.now - since
}

/// The connection of each client.
fn places(world: &World) -> Vec<Option<ConnectionId>> {
    world.clients.iter().map(|c| c.connection()).collect()
}

/// The numbers of a session's committed requests.
fn done(world: &World, client: usize) -> Vec<i32> {
    let session = world.clients[client].session;
    let all = world.checkers.committed.iter().map(|c| c.header);
    let of_client = all.filter(|h| Some(h.session) == session && h.cxid > 0);
    of_client.map(|h| h.cxid).collect()
}

/// Runs until the followers have logged a proposal, but do not know yet that it is committed.
fn run_until_logged(world: &mut World) {
    let before = world.peer(TWO).last_logged();
    let logged =
        |w: &World| w.peer(ONE).last_logged() > before && w.peer(TWO).last_logged() > before;
    assert!(within(world, 100, logged), "nothing is proposed");
}

fn block_leader(world: &mut World) {
    for other in [ONE, TWO] {
        world.net.block_both(LEADER, other);
    }
}

#[test]
fn a_write_that_the_next_leader_has_is_answered_and_not_sent_again() {
    let mut world = story(&[ONE, TWO]);
    let before = places(&world);
    world.request(0, create("/a"));
    world.request(1, create("/b"));
    run_until_logged(&mut world);
    world.crash(LEADER);
    let ms = answered(&mut world);
    assert!(ms < 100, "{ms} ms");
    assert_eq!(places(&world), before, "a connection was closed");
    assert_eq!(world.counts.resent, 0);
    assert_eq!((done(&world, 0).len(), done(&world, 1).len()), (1, 1));
}

#[test]
fn writes_that_the_old_leader_never_saw_go_to_the_next_one_in_their_order() {
    let mut world = story(&[ONE, TWO]);
    let before = places(&world);
    block_leader(&mut world);
    for path in ["/a", "/a/1", "/a/2"] {
        world.request(0, create(path));
        world.request(0, Request::Sync { path: "/a".into() });
        world.request(
            0,
            Request::Exists {
                path: path.into(),
                watch: true,
            },
        );
        world.request(1, Request::Multi(vec![create("/b"), create("/c")]));
    }
    world.run_for(10);
    world.net.heal();
    world.crash(LEADER);
    world.run_for(2);
    world.request(1, create("/late"));
    answered(&mut world);
    assert_eq!(places(&world), before, "a connection was closed");
    assert!(world.counts.resent > 0);
    assert_eq!((done(&world, 0).len(), done(&world, 1).len()), (3, 4));
}

#[test]
fn a_leader_that_steps_down_keeps_its_clients_too() {
    let mut world = story(&[LEADER, ONE]);
    let before = places(&world);
    block_leader(&mut world);
    world.request(0, create("/a"));
    world.request(0, Request::Sync { path: "/a".into() });
    world.run_for(10);
    assert!(world.peer(LEADER).last_logged() > world.peer(ONE).last_logged());
    for other in [ONE, TWO] {
        world.cut(other, LEADER);
        world.cut(LEADER, other);
    }
    world.update_election_links();
    assert!(within(&mut world, 200, |w| w.leader() == Some(TWO)));
    world.net.heal();
    world.update_election_links();
    answered(&mut world);
    assert_eq!(places(&world), before, "a connection was closed");
    assert_eq!(done(&world, 0).len(), 1);
}

/// It has not followed anybody for a long time, which says nothing about its clients.
#[test]
fn a_leader_that_has_led_for_long_keeps_its_clients_when_it_steps_down() {
    let mut world = story(&[LEADER]);
    world.run_for(10_000);
    let before = places(&world);
    block_leader(&mut world);
    for other in [ONE, TWO] {
        world.cut(other, LEADER);
        world.cut(LEADER, other);
    }
    world.update_election_links();
    assert!(within(&mut world, 200, |w| w.leader() == Some(TWO)));
    world.run_for(500);
    world.net.heal();
    world.update_election_links();
    assert!(within(&mut world, 1000, |w| w.nodes[&LEADER].serving));
    assert_eq!(places(&world), before, "a connection was closed");
}

#[test]
fn clients_go_on_when_an_epoch_has_run_out_of_numbers() {
    let setup = Setup {
        last_counter: 40,
        ..THREE
    };
    let mut world = story_in(&setup, &[LEADER, ONE, TWO]);
    let before = places(&world);
    for n in 0..30 {
        for client in 0..3 {
            world.request(client, create(&format!("/{client}-{n}")));
        }
        world.run_for(2);
    }
    answered(&mut world);
    assert_eq!(places(&world), before, "a connection was closed");
    assert!(world.checkers.epochs() > 2);
    for client in 0..3 {
        let done = done(&world, client);
        assert!(done.len() == 30 && done.is_sorted(), "{done:?}");
    }
}

#[test]
fn who_gets_the_whole_tree_does_not_know_and_closes() {
    let mut world = story(&[LEADER, ONE]);
    let before = places(&world);
    block_leader(&mut world);
    world.request(0, create("/a"));
    world.run_for(10);
    for other in [ONE, TWO] {
        world.cut(other, LEADER);
        world.cut(LEADER, other);
    }
    world.update_election_links();
    assert!(within(&mut world, 200, |w| w.leader() == Some(TWO)));
    // The zxid at which the old leader ended is not part of the new history now.
    world.request(1, create("/b"));
    answered_by(&mut world, 1);
    let knows = |w: &World| !w.nodes[&LEADER].serving;
    assert!(within(&mut world, 2000, knows), "it leads alone");
    assert_eq!(places(&world), before, "closed too early");
    world.net.heal();
    world.update_election_links();
    assert!(within(&mut world, 3000, |w| w.nodes[&LEADER].serving));
    let another = |w: &World| w.clients[0].is_open() && places(w)[0] != before[0];
    assert!(within(&mut world, 1000, another), "it claims to know");
    assert_eq!(places(&world)[1], before[1]);
    assert_eq!(done(&world, 0).len(), 0);
}

fn answered_by(world: &mut World, client: usize) {
    let done = |w: &World| w.clients[client].waits_for() == 0;
    assert!(within(world, 1000, done), "a request is lost");
}

#[test]
fn a_server_without_a_quorum_lets_its_clients_go() {
    let mut world = story(&[ONE]);
    world.crash(LEADER);
    world.crash(TWO);
    world.request(0, create("/a"));
    let since = world.now;
    let bound = world.clients[0].timeout_ms() / 3;
    let connection = places(&world);
    world.run_until(since + bound - 20, |_| false);
    assert_eq!(places(&world), connection, "closed too early");
    let left = |w: &World| places(w) != connection;
    assert!(
        world.run_until(since + bound + 50, left),
        "it does not let go"
    );
    // New connections are now refused at once.
    world.run_for(300);
    assert!(!world.clients[0].is_open());
    world.start(TWO);
    world.start(LEADER);
    assert!(within(&mut world, 3000, |w| w.clients[0].is_open()));
    assert_eq!(
        done(&world, 0).len(),
        0,
        "what nobody waits for is not sent again"
    );
}

#[test]
fn a_handshake_waits_for_the_next_leader() {
    let mut world = story(&[ONE, TWO]);
    world.crash(LEADER);
    let looks = |w: &World| !w.nodes[&ONE].serving && !w.nodes[&TWO].serving;
    assert!(within(&mut world, 50, looks));
    world.leave(0, false);
    world.clients[0].lose_session();
    world.leave(1, false);
    world.connect(0, false);
    world.connect(1, false);
    let held = places(&world);
    let open = |w: &World| w.clients.iter().all(|c| c.is_open());
    assert!(within(&mut world, 100, open), "not served");
    assert_eq!(places(&world), held, "a handshake was turned away");
}

/// A leader that is cut off and does not know it while another one serves. It gives a follower
/// extra time that has kept it waiting before. Clients 0 and 1 are connected to the old leader and
/// to the second server, which has done a write since.
fn deposed() -> Story {
    let mut world = story(&[LEADER, TWO]);
    world.pause(ONE, 300);
    world.run_for(400);
    block_leader(&mut world);
    world.update_election_links();
    let another = |w: &World| w.leader() != Some(LEADER) && w.nodes[&TWO].serving;
    assert!(within(&mut world, 800, another), "nobody else leads");
    world.request(1, create("/b"));
    answered_by(&mut world, 1);
    assert!(world.nodes[&LEADER].serving, "it knows already");
    world
}

#[test]
fn a_sync_never_shows_the_past_of_a_leader_that_was_left() {
    let mut world = deposed();
    let before = places(&world);
    world.request(0, Request::Sync { path: "/a".into() });
    world.run_for(20);
    world.net.heal();
    world.update_election_links();
    answered(&mut world);
    assert_eq!(places(&world), before, "a connection was closed");
}

/// The simulator checks that only clients whose session has ended are told so.
#[test]
fn a_leader_that_was_left_does_not_say_that_a_later_session_has_ended() {
    let mut world = deposed();
    world.leave(1, false);
    world.clients[1].lose_session();
    world.connect(1, false);
    assert!(within(&mut world, 100, |w| w.clients[1].is_open()));
    let session = world.clients[1].session;
    world.leave(1, false);
    world.clients[1].only = Some(LEADER);
    world.connect(1, false);
    assert!(world.nodes[&LEADER].serving, "it knows already");
    world.run_for(20);
    world.net.heal();
    world.update_election_links();
    assert!(within(&mut world, 3000, |w| w.clients[1].is_open()));
    assert_eq!(world.clients[1].session, session);
}

/// A client moves from the first server to the second, but its old connection stays open. Then the
/// leader crashes, and a request arrives that the client had sent before it moved.
fn late_request_of_a_client_that_moved(world: &mut World) {
    let old = world.clients[0].connection().unwrap();
    let session = world.clients[0].session.unwrap();
    world.request(0, create("/a"));
    answered(world);
    // The first server learns of the move only when it synchronizes with the next leader.
    world.net.block(LEADER, ONE);
    world.clients[0].only = Some(TWO);
    world.clients[0].disconnect();
    world.connect(0, false);
    assert!(within(world, 100, |w| w.clients[0].is_open()));
    world.request(0, create("/b"));
    answered(world);
    world.net.heal();
    world.crash(LEADER);
    world.cut(ONE, LEADER);
    let looks = |w: &World| !w.nodes[&ONE].serving;
    assert!(within(world, 50, looks));
    late(world, old, session);
    assert!(within(world, 500, |w| w.nodes[&ONE].serving));
    late(world, old, session);
    world.run_for(100);
}

fn late(world: &mut World, old: ConnectionId, session: SessionId) {
    let request = create("/late");
    let same = world.checkers.requests.entry((session, 1)).or_default();
    *same = vec![request.clone()];
    world.server_hears(old, ToServer::Request(1, request));
}

#[test]
fn what_a_client_sent_before_it_moved_is_not_done_after_it() {
    let mut world = story(&[ONE]);
    let session = world.clients[0].session;
    late_request_of_a_client_that_moved(&mut world);
    assert_eq!(world.clients[0].session, session);
    assert_eq!(done(&world, 0).len(), 2);
}

/// A client connects to a server that is cut off, gives up, and continues at another one. Then the
/// first server finds the leader again, while the handshake and the requests after it are still
/// waiting there.
fn given_up_handshake(home: ServerId) {
    let mut world = story(&[home]);
    let session = world.clients[0].session.unwrap();
    world.request(0, create("/a"));
    answered(&mut world);
    world.cut(TWO, LEADER);
    for other in [ONE, LEADER] {
        world.net.block_both(TWO, other);
    }
    assert!(within(&mut world, 50, |w| !w.nodes[&TWO].serving));
    call(&mut world, TWO);
    let given_up = world.clients[0].connection().unwrap();
    world.run_for(10);
    call(&mut world, ONE);
    assert!(within(&mut world, 100, |w| w.clients[0].is_open()));
    world.request(0, create("/b"));
    answered(&mut world);
    let before = places(&world);
    world.net.heal();
    world.update_election_links();
    late_request_behind_handshake(&mut world, given_up, session);
    assert_eq!(done(&world, 0).len(), 2, "done after what came later");
    assert_eq!(places(&world), before, "a connection was closed");
}

/// The second server serves again. If it accepts the handshake, it reads the request behind it.
fn late_request_behind_handshake(world: &mut World, given_up: ConnectionId, session: SessionId) {
    assert!(within(world, 1000, |w| w.nodes[&TWO].serving));
    let is_served = |w: &World| {
        let connection = w.connections.get(&given_up);
        connection.is_some_and(|connection| connection.session.is_some())
    };
    if within(world, 100, is_served) {
        late(world, given_up, session);
        world.run_for(100);
    }
}

#[test]
fn a_handshake_that_was_given_up_does_not_take_the_session_back() {
    given_up_handshake(LEADER);
}

#[test]
fn nor_does_one_that_was_given_up_by_a_client_that_went_back() {
    given_up_handshake(ONE);
}

/// The leader does not hear the second server, which still serves when it applies the move to the
/// first.
#[test]
fn a_handshake_that_was_given_up_is_not_sent_to_the_next_leader() {
    let mut world = story(&[ONE]);
    let session = world.clients[0].session.unwrap();
    world.net.block(TWO, LEADER);
    call(&mut world, TWO);
    let given_up = world.clients[0].connection().unwrap();
    world.run_for(70);
    call(&mut world, ONE);
    assert!(within(&mut world, 100, |w| w.clients[0].is_open()));
    world.request(0, create("/a"));
    world.request(0, create("/b"));
    answered(&mut world);
    let before = places(&world);
    world.net.heal();
    world.crash(LEADER);
    assert!(within(&mut world, 50, |w| !w.nodes[&TWO].serving));
    late_request_behind_handshake(&mut world, given_up, session);
    assert_eq!(done(&world, 0).len(), 2, "done after what came later");
    assert_eq!(places(&world), before, "a connection was closed");
}

/// The client connects to another server, without the previous one noticing.
fn call(world: &mut World, server: ServerId) {
    world.clients[0].disconnect();
    world.clients[0].only = Some(server);
    world.clients[0].asks_ms = Some(4000);
    world.connect(0, false);
}

/// The session of a client that reuses request numbers moves. The leader refuses a late request
/// from the old connection, whose number is also in flight on the new one.
#[test]
fn the_refusal_of_a_late_request_is_not_the_answer_to_a_new_one() {
    let mut world = story(&[TWO, ONE]);
    world.request(1, create("/a"));
    answered(&mut world);
    let old = world.clients[1].connection().unwrap();
    let session = world.clients[1].session.unwrap();
    world.net.block(LEADER, ONE);
    let quiet_until = world.now + 1000;
    world.clients[1].rest(quiet_until);
    world.clients[1].only = Some(TWO);
    world.clients[1].disconnect();
    world.connect(1, false);
    assert!(within(&mut world, 100, |w| w.clients[1].is_open()));
    let before = places(&world);
    late(&mut world, old, session);
    // The leader has proposed the refusal, and commits it while the new request is in flight.
    world.run_for(2);
    world.pause(LEADER, 100);
    let path = "/a".to_owned();
    world.request(1, Request::Delete { path, version: -1 });
    answered(&mut world);
    assert_eq!(places(&world), before, "a connection was closed");
    let refused = world.checkers.committed.iter();
    assert_eq!(refused.filter(|c| c.header.op == -1).count(), 1);
}

/// Checks the checkers: they notice if a server resends a request that is already in the next
/// leader's history.
#[test]
#[should_panic(expected = "after the session's request")]
fn a_request_that_is_sent_twice_is_noticed() {
    let mut world = story(&[ONE, TWO]);
    world.request(0, create("/a"));
    run_until_logged(&mut world);
    let twice = world.last_forwarded.clone().unwrap();
    world.crash(LEADER);
    answered(&mut world);
    let is_led = |w: &World| w.leader().is_some() && w.nodes[&ONE].serving;
    assert!(within(&mut world, 1000, is_led));
    let leader = world.leader().unwrap();
    let links = world.ends.keys().filter(|end| end.0 == leader);
    let link = links
        .map(|end| end.2)
        .find(|link| world.peer(leader).learner_of(*link) == Some(ONE));
    let packet = Packet::Request(twice);
    match link {
        Some(link) => world.step(leader, Input::Packet { link, packet }),
        None => panic!("the first server should follow"),
    }
    world.run_for(50);
}

/// The request may be what kills them.
#[test]
fn a_request_that_two_lost_leaders_have_had_is_not_sent_to_a_third() {
    let mut world = story_in(&Setup { voters: 5, ..THREE }, &[ONE]);
    let before = places(&world);
    world.request(0, create("/poison"));
    for leader in [5, 4].map(ServerId) {
        world.last_forwarded = None;
        assert!(within(&mut world, 100, |w| w.last_forwarded.is_some()));
        assert_eq!(places(&world), before);
        world.crash(leader);
    }
    assert!(within(&mut world, 100, |w| places(w) != before));
    assert_eq!((world.leader(), world.counts.resent), (Some(LEADER), 1));
    assert!(done(&world, 0).is_empty());
}
