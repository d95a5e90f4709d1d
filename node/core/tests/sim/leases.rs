//! Tests that packets which arrive late cost a client no time to find another server.

use node_core::member::Event;
use node_core::member::session::{Owner, SessionCheck, SessionTracker};
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::client::Request;
use node_core::proto::data::SessionTimeout;
use node_core::proto::quorum::{Packet, Route};
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{ServerId, SessionId, Time};

use crate::THREE;
use crate::network::Port;
use crate::sessions::{delay_reports, moves_in_time, reconnect, rest, story_in};
use crate::world::{Setup, World};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);

/// Pings are frequent, so that sessions have little time to spare.
const PING_MS: u64 = 10;

/// An ensemble led by the last server, with a client of the first one.
fn story(voters: i64, timeout_ms: i32) -> World {
    let setup = Setup {
        voters,
        ping_ms: PING_MS,
        ..THREE
    };
    let mut world = story_in(setup, timeout_ms);
    world.run_for(500);
    world
}

/// Packets that are sent from now on arrive in `ms`.
fn stall(world: &mut World, from: ServerId, to: ServerId, ms: u64) {
    let until = world.now + ms;
    world.net.stall(from, to, Port::Quorum, until);
}

#[test]
fn part_of_a_backlog_of_pings_extends_no_lease() {
    let (mut world, leader) = (story(3, 800), ServerId(3));
    stall(&mut world, leader, ONE, 400);
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |world, ms| {
        if ms == 3 * PING_MS {
            stall(world, leader, ONE, 10_000);
        }
    }));
}

/// The followers have long had another leader when their last answers arrive.
#[test]
fn late_answers_do_not_extend_the_lease_of_a_leader() {
    let (mut world, leader) = (story(3, 800), ServerId(3));
    world.clients[0].only = Some(leader);
    reconnect(&mut world, 800);
    world.run_for(100);
    for other in [ONE, TWO] {
        stall(&mut world, other, leader, 420);
    }
    world.run_for(2 * PING_MS);
    for other in [ONE, TWO] {
        world.net.block_both(leader, other);
        world.cut(other, leader);
    }
    world.update_election_links();
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// The client stays connected during the election. The new leader never learns where it is.
#[test]
fn a_late_end_of_synchronization_extends_no_lease() {
    let mut world = story(5, 1500);
    let (epoch, by) = (world.peer(ONE).current_epoch(), world.now + 1000);
    world.crash(ServerId(5));
    assert!(world.run_until(by, |w| w.peer(ONE).current_epoch() > epoch));
    let leader = world.peer(ONE).leader().unwrap();
    stall(&mut world, leader, ONE, 420);
    stall(&mut world, ONE, leader, 10_000);
    assert!(moves_in_time(&mut world, |world, ms| {
        if ms == 5 {
            stall(world, leader, ONE, 10_000);
        }
    }));
}

/// A report from just before the client's next ping arrives after the timeout, while the client
/// looks for another server.
#[test]
fn a_late_report_does_not_prove_that_a_client_was_silent() {
    for phase in 0..5 {
        let (mut world, leader) = (story(3, 1100), ServerId(3));
        rest(&mut world);
        world.run_for(20 * phase);
        world.request(0, Request::Ping);
        world.run_for(360);
        stall(&mut world, ONE, leader, 960);
        let is_kept = moves_in_time(&mut world, |world, ms| {
            if ms == PING_MS {
                delay_reports(world);
            }
        });
        assert!(is_kept, "phase {phase}");
    }
}

/// Server 2 reports an old ping as news, as it does after a suspension. The new leader has seen no
/// handshake of the client.
#[test]
fn late_news_from_a_former_server_do_not_mislead_a_new_leader() {
    let timeout_ms = 3000;
    let mut world = story(5, timeout_ms);
    let session = world.clients[0].session.unwrap();
    rest(&mut world);
    world.crash(ServerId(5));
    world.run_for(700);
    world.request(0, Request::Ping);
    world.run_for(200);
    let heard = SessionTimeout {
        session,
        timeout_ms,
    };
    world.event(TWO, Event::Touched(vec![heard]));
    world.run_for(790);
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// The leader is a quorum by itself, so it waits for nobody's report. Its leases are dated ahead
/// all the same.
#[test]
fn a_client_has_time_to_leave_an_observer_of_the_only_voter() {
    let (observer, timeout_ms) = (ServerId(3), 590);
    let setup = Setup {
        voters: 1,
        observers: 2,
        ..THREE
    };
    let mut world = story_in(setup, timeout_ms);
    assert!(world.run_until(world.now + 5000, World::is_healthy));
    world.run_for(500);
    rest(&mut world);
    world.clients[0].only = Some(observer);
    reconnect(&mut world, timeout_ms);
    world.run_for(250);
    stall(&mut world, observer, ONE, 10_000);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// After an election, server 2 reports an old ping as news. Server 1 has the client, and sends its
/// unanswered write again, which comes before its first report. Server 1 falls silent just before
/// the client's next ping, with a lease from 1000 on.
#[test]
fn a_new_leader_waits_for_the_server_through_which_a_client_writes() {
    let (session, timeout_ms) = (SessionId(7), 3000);
    let heard = SessionTimeout {
        session,
        timeout_ms,
    };
    let [present, former] = [1, 2].map(LinkId::accepted);
    let mut tracker = SessionTracker::new(Time(0), PING_MS, [(session, timeout_ms)]);
    tracker.touch(Time(2), heard, Owner::Learner(former, Route::NONE));
    let check = tracker.check(session, Owner::Learner(present, Route::NONE));
    assert_eq!(check, SessionCheck::Alive);
    tracker.touch(Time(2), heard, Owner::Learner(present, Route::NONE));
    tracker.reported(Time(1000), present, Time(998));
    tracker.reported(Time(3500), former, Time(3498));
    assert_eq!(tracker.next_expired(Time(3500), 110), None);
    assert_eq!(tracker.next_expired(Time(4000), 110), Some(session));
}

/// It has transactions to apply for a second and a half, and answers pings meanwhile.
#[test]
fn a_server_that_is_behind_with_its_commits_lets_its_clients_go_in_time() {
    let mut world = story(3, 800);
    world.nodes.get_mut(&ONE).unwrap().apply_ms = 20;
    for _ in 0..75 {
        world.propose(ServerId(3));
    }
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// It keeps no clients for the next leader, but closes their connections only after the answers to
/// committed writes.
#[test]
fn a_server_that_is_behind_and_whose_disk_hangs_lets_its_clients_go_in_time() {
    let (mut world, leader) = (story(3, 800), ServerId(3));
    let node = world.nodes.get_mut(&ONE).unwrap();
    node.apply_ms = 20;
    // This flush never ends.
    node.flushing = true;
    for _ in 0..75 {
        world.propose(leader);
    }
    world.run_for(30);
    world.step(ONE, Input::DiskBlocked(true));
    world.cut(ONE, leader);
    assert!(moves_in_time(&mut world, |_, _| {}));
}

/// It proposes all the time, so its followers stay. Their reports and their clients' handshakes
/// wait for the next batch.
#[test]
fn a_leader_ends_no_session_because_of_a_long_batch_of_writes() {
    const BATCH_MS: u64 = 1100;
    let (mut world, leader) = (story(3, 800), ServerId(3));
    for follower in [ONE, TWO] {
        stall(&mut world, follower, leader, BATCH_MS + 20);
    }
    assert!(moves_in_time(&mut world, |world, ms| {
        world.nodes.get_mut(&leader).unwrap().is_busy = ms < BATCH_MS;
        if ms <= BATCH_MS && ms % 5 == 0 {
            world.propose(leader);
        }
    }));
}

#[test]
fn a_server_lets_its_clients_go_in_time_during_a_long_batch_of_messages() {
    let mut world = story(3, 800);
    world.nodes.get_mut(&ONE).unwrap().is_busy = true;
    delay_reports(&mut world);
    assert!(moves_in_time(&mut world, |world, ms| {
        world.event(ONE, Event::Closed(ConnectionId(1000 + ms)));
    }));
}

/// Otherwise a leader that is cut off would answer reads for as long as it has requests in its
/// queue.
#[test]
fn a_forwarded_request_is_a_sign_of_life_when_it_arrives_not_when_its_turn_comes() {
    let (mut world, leader) = (story(3, 800), ServerId(3));
    for other in [ONE, TWO] {
        stall(&mut world, other, leader, 1000);
    }
    world.run_for(100);
    let link = world.ends.keys().find(|end| end.0 == leader).unwrap().2;
    let before = world.peer(leader).fresh_until();
    let packet = Packet::Revalidate(
        SessionTimeout {
            session: SessionId(1),
            timeout_ms: 800,
        },
        Route::NONE,
    );
    world.step(leader, Input::Packet { link, packet });
    assert_eq!(world.peer(leader).fresh_until(), before);
    world.step(leader, Input::SignOfLife(link));
    assert!(world.peer(leader).fresh_until() > before);
}
