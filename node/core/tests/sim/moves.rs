//! Tests in which a client connects to two servers at almost the same time.

use node_core::member::session::SessionIds;
use node_core::proto::client::Request;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{ServerId, SessionId};

use crate::client::Mood;
use crate::for_each_seed;
use crate::scenario::{THREE, settle};
use crate::service::ToServer;
use crate::world::{Setup, World};

/// The client connects to another server, without the previous one noticing.
fn call(world: &mut World, server: ServerId) -> ConnectionId {
    let client = &mut world.clients[0];
    client.disconnect();
    client.only = Some(server);
    client.asks_ms = Some(4000);
    world.connect(0, false);
    world.clients[0].connection().unwrap()
}

fn is_open(world: &World) -> bool {
    world.clients[0].is_open()
}

fn delete(path: &str) -> Request {
    let path = path.to_owned();
    Request::Delete { path, version: -1 }
}

/// Sends a request that fails, and waits for the answer.
fn ask(world: &mut World) {
    world.request(0, delete("/none"));
    let is_answered = |w: &World| w.clients[0].waits_for() == 0;
    let by = world.now + 500;
    assert!(world.run_until(by, is_answered), "nobody answers");
}

/// The number of connections that servers have for a session.
fn places(world: &World, session: SessionId) -> usize {
    let places = world.connections.values().filter_map(|c| c.session);
    places.filter(|place| place.session == session).count()
}

/// The first server does not know that the client has left, and gets a late request when there is
/// another leader.
#[test]
fn of_two_servers_that_are_called_at_once_one_has_the_session() {
    let setup = Setup {
        clients: 1,
        ..THREE
    };
    for_each_seed(0..500, &setup, |world| {
        settle(world);
        world.mood = Mood::Quiet;
        assert!(world.run_until(world.now + 3000, is_open), "not served");
        let session = world.clients[0].session.unwrap();
        let leader = world.leader().unwrap();
        let mut servers = world.ids();
        servers.retain(|id| *id != leader);
        if world.rng.one_in(2) {
            servers.reverse();
        }
        let given_up = call(world, servers[0]);
        let pause = world.rng.range(0, 5);
        world.run_for(pause);
        call(world, servers[1]);
        world.run_for(200);
        assert!(world.run_until(world.now + 3000, is_open), "not served");
        ask(world);
        world.crash(leader);
        let same_number = world.checkers.requests.entry((session, 1)).or_default();
        same_number.push(delete("/late"));
        let place = world.connections.get(&given_up);
        if place.is_some_and(|place| place.session.is_some()) {
            world.server_hears(given_up, ToServer::Request(1, delete("/late")));
        }
        world.run_for(300);
        assert!(world.run_until(world.now + 3000, is_open), "not served");
        ask(world);
        assert_eq!(places(world, session), 1);
    });
}

/// Ids can be guessed. Such a client would get the session without a record of its move, and so
/// beside its owner.
#[test]
fn who_asks_for_a_session_before_it_begins_does_not_get_it() {
    let setup = Setup {
        clients: 2,
        ..THREE
    };
    for_each_seed(0..20, &setup, |world| {
        // A session that a client has begun by itself would get the next id.
        world.clients.iter_mut().for_each(|it| it.rest(1_000_000));
        settle(world);
        world.mood = Mood::Quiet;
        let leader = world.leader().unwrap();
        world.run_for(50);
        let begin = |world: &mut World, client: usize, session| {
            world.leave(client, false);
            world.clients[client].rest(world.now + 1_000_000);
            world.clients[client].only = Some(leader);
            world.clients[client].session = session;
            world.connect(client, false);
        };
        begin(world, 0, None);
        assert!(world.run_until(world.now + 3000, is_open), "not served");
        let next = SessionId(world.clients[0].session.unwrap().0 + 1);
        let password = SessionIds::new(leader, 0, world.secret_at(leader)).password(next);
        world.clients[1].password = password.unwrap().to_vec().into();
        let ids = world.ids();
        let pairs = ids.iter().flat_map(|a| ids.iter().map(|b| (*a, *b)));
        world.net.slow.extend(pairs.map(|pair| (pair, 50)));

        begin(world, 1, Some(next));
        world.run_for(30);
        begin(world, 0, None);
        assert!(world.run_until(world.now + 3000, is_open), "not served");
        assert_eq!(world.clients[0].session, Some(next));
        assert_eq!(places(world, next), 1);
        assert_ne!(world.clients[1].session, Some(next), "it is refused");
    });
}

/// Each answer of the leader belongs to one sync, also if a write between them has already answered
/// the first.
#[test]
fn syncs_with_the_same_number_each_show_what_was_committed_before() {
    let setup = Setup {
        clients: 2,
        ..THREE
    };
    for_each_seed(0..20, &setup, |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let leader = world.leader().unwrap();
        let follower = world.ids().into_iter().find(|id| *id != leader);
        for (client, server) in [(0, follower), (1, Some(leader))] {
            world.clients[client].only = server;
            world.leave(client, false);
        }
        let are_open = |w: &World| w.clients.iter().all(|client| client.is_open());
        assert!(world.run_until(world.now + 3000, are_open), "not served");
        let session = world.clients[0].session.unwrap();
        world.checkers.recounting.insert(session);
        let until = world.now + 1_000_000;
        world
            .clients
            .iter_mut()
            .for_each(|client| client.rest(until));
        let ids = world.ids();
        let pairs = ids.iter().flat_map(|a| ids.iter().map(|b| (*a, *b)));
        world.net.slow.extend(pairs.map(|pair| (pair, 30)));
        let sync = || Request::Sync { path: "/a".into() };
        for _ in 0..20 {
            let (first, second) = (world.rng.range(0, 40), world.rng.range(60, 150));
            // Another client keeps the leader busy with writes and syncs.
            for ms in 0..150 {
                if ms == first {
                    world.clients[0].count_from(1);
                    world.request(0, sync());
                    world.request(0, delete("/none"));
                }
                if ms == second {
                    world.clients[0].count_from(1);
                    world.request(0, sync());
                }
                let request = if ms % 5 == 0 { sync() } else { delete("/none") };
                world.request(1, request);
                world.run_for(1);
            }
            let are_answered = |w: &World| w.clients.iter().all(|client| client.waits_for() == 0);
            assert!(world.run_until(world.now + 1000, are_answered));
        }
    });
}
