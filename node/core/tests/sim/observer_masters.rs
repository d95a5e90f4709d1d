//! Observer masters: observers behind a follower keep all guarantees, and spread evenly.

use std::cell::Cell;

use bytes::Bytes;
use node_core::limits;
use node_core::member::{ClientPolicy, SessionKind};
use node_core::peer::cause::LeaveCause;
use node_core::proto::client::{OpCode, Request};
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::client::requests::create;
use crate::network::Port;
use crate::runner::{run_all, run_seed};
use crate::scenario::{Scenario, THREE, settle};
use crate::sessions::{moves_in_time, reconnect, rest};
use crate::world::{Setup, World};
use crate::{for_each_seed, seeds, setting};

const FOLLOWER: ServerId = ServerId(1);
const LEADER: ServerId = ServerId(3);
/// It learns from [`FOLLOWER`].
const OBSERVER: ServerId = ServerId(4);

#[test]
fn observer_masters_keep_all_guarantees_under_faults() {
    let (traced, name) = (setting("SIM_TRACE").is_some(), setting("SIM_SCENARIO"));
    run_all(seeds(0..depth::pick(6, 200)), None, |seed| {
        let mut scenario = Scenario::of(seed, name.as_deref());
        scenario.setup.observers += 2;
        run_seed(seed, &scenario.setup, traced, |world| {
            world.options.has_master_port = true;
            world.options.observer_delay_ms = seed % 2 * 100;
            scenario.run(world);
        })
    });
}

#[test]
fn masters_at_quorum_ports_and_in_zones_keep_all_guarantees_under_faults() {
    let (traced, name) = (setting("SIM_TRACE").is_some(), setting("SIM_SCENARIO"));
    run_all(seeds(0..depth::pick(6, 600)), None, |seed| {
        let mut scenario = Scenario::of(seed, name.as_deref());
        scenario.setup.observers += 4;
        run_seed(seed, &scenario.setup, traced, |world| {
            world.use_masters(seed);
            // No leader knows whose a local session is, so only a fence stops its late writes.
            if seed % 3 == 0 {
                let policy = ClientPolicy {
                    sessions: SessionKind::Upgradable,
                    ..ClientPolicy::default()
                };
                world.set_policy(policy, &world.ids());
            }
            scenario.run(world);
        })
    });
}

#[test]
fn apaches_observers_get_their_answers_in_order() {
    let setup = Setup {
        clients: 8,
        observers: 1,
        ..THREE
    };
    for_each_seed(0..4, &setup, |world| {
        world.options.has_master_port = true;
        world.owed.of_apache.insert(OBSERVER);
        world
            .clients
            .iter_mut()
            .for_each(|it| it.only = Some(OBSERVER));
        settle(world);
        world.run_for(3000);
        assert!(world.peer(OBSERVER).observer_master().is_some());
        let before = world.acknowledged;
        assert!(
            world.run_until(world.now + 1000, |it| it.acknowledged > before),
            "the requests are stuck"
        );
        world.recorder.check();
    });
}

/// Three voters and six observers. [`OBSERVER`] has a client.
fn story(timeout_ms: i32) -> World {
    let mut world = World::new(
        0,
        Setup {
            observers: 6,
            clients: 1,
            ping_ms: 20,
            ..THREE
        },
    );
    (world.steady, world.options.has_master_port) = (true, true);
    world.clients[0].only = Some(OBSERVER);
    world.clients[0].asks_ms = Some(timeout_ms);
    settle(&mut world);
    world.mood = Mood::Quiet;
    world.run_for(500);
    assert!(world.clients[0].is_open());
    assert_eq!(world.peer(OBSERVER).observer_master(), Some(FOLLOWER));
    world
}

#[test]
fn a_request_that_is_lost_with_several_masters_keeps_its_client_connected() {
    let mut world = story(4000);
    let connection = world.clients[0].connection();
    world.request(0, create("/lost".into(), 0, Bytes::new()));
    for _ in 0..limits::LEADERS_PER_REQUEST {
        world.last_forwarded = None;
        let last_op = |w: &World| Some(w.last_forwarded.as_ref()?.op);
        let is_sent = |w: &World| last_op(w) == Some(OpCode::Create as i32);
        assert!(world.run_until(world.now + 1000, is_sent));
        let master = world.peer(OBSERVER).observer_master().unwrap();
        world.crash(master);
        world.start(master);
    }
    assert!(world.run_until(world.now + 1000, |w| w.clients[0].waits_for() == 0));
    assert_eq!(world.clients[0].connection(), connection);
    assert!(world.checkers.model.all().any(|(path, _)| path == "/lost"));
}

fn observers_of_voters(world: &World) -> [usize; 3] {
    [1, 2, 3].map(ServerId).map(|id| match world.is_up(id) {
        true => world
            .peer(id)
            .active_learners()
            .filter(|(_, is_observer)| *is_observer)
            .count(),
        false => 0,
    })
}

#[test]
fn observers_spread_evenly_again_when_a_follower_returns() {
    let mut world = story(2000);
    let session = world.clients[0].session;
    assert_eq!(observers_of_voters(&world), [3, 3, 0]);
    world.crash(FOLLOWER);
    world.run_for(300);
    assert_eq!(observers_of_voters(&world), [0, 6, 0]);
    world.start(FOLLOWER);
    world.run_for(3000);
    assert_eq!(observers_of_voters(&world), [3, 3, 0]);
    assert_eq!(world.clients[0].session, session);
}

#[test]
fn an_observer_stays_with_the_leader_until_a_follower_takes_it() {
    let mut world = story(4000);
    for follower in [FOLLOWER, ServerId(2)] {
        world.net.refuse(OBSERVER, follower, Port::Quorum);
    }
    world.cut(OBSERVER, FOLLOWER);
    world.run_for(1500);
    assert!(!world.run_until(world.now + 3000, |it| observers_of_voters(it) != [2, 3, 1]));
    world.net.heal();
    world.run_for(2500);
    assert_eq!(observers_of_voters(&world), [3, 3, 0]);
}

/// Three voters in three zones, and nine observers that know their zones.
fn in_zones(masters_from: usize) -> World {
    let setup = Setup {
        observers: 9,
        ping_ms: 20,
        ..THREE
    };
    let mut world = World::new(0, setup);
    (world.steady, world.has_zones) = (true, true);
    world.options.masters_from = Some(masters_from);
    settle(&mut world);
    world.mood = Mood::Quiet;
    world.run_for(3000);
    world
}

/// The server that each observer learns from.
fn masters(world: &World) -> Vec<i64> {
    let up = (4..=12).map(ServerId).filter(|id| world.is_up(*id));
    let peers = up.map(|id| world.peer(id));
    let serving = peers.filter(|it| it.is_serving());
    let upstream = serving.filter_map(|it| it.observer_master().or(it.leader()));
    upstream.map(|id| id.0).collect()
}

#[test]
fn a_write_enters_each_zone_once_whoever_leads() {
    let mut world = in_zones(9);
    assert_eq!(masters(&world), [1, 2, 3, 1, 2, 6, 1, 2, 6]);
    world.crash(LEADER);
    world.run_for(3000);
    assert_eq!(world.leader(), Some(ServerId(2)));
    world.start(LEADER);
    world.run_for(5000);
    assert_eq!(masters(&world), [1, 2, 3, 1, 5, 3, 1, 5, 3]);
}

#[test]
fn a_zone_falls_back_to_the_followers_while_its_first_observer_is_down() {
    let mut world = in_zones(9);
    world.crash(ServerId(6));
    world.run_for(1500);
    assert!(masters(&world).iter().all(|id| [1, 2].contains(id)));
    assert_eq!(masters(&world).len(), 8);
    world.start(ServerId(6));
    world.run_for(5000);
    assert_eq!(masters(&world), [1, 2, 3, 1, 2, 6, 1, 2, 6]);
}

#[test]
fn a_few_observers_stay_with_the_leader() {
    assert_eq!(masters(&in_zones(10)), [3; 9]);
}

/// Empties all observers, and starts them at once. Returns the most snapshots that each voter has
/// sent at a time.
fn join_at_once(world: &mut World) -> [usize; 3] {
    // The recent transactions in memory must not reach back to the beginning.
    for _ in 0..600 {
        world.propose(LEADER);
        world.run_for(2);
    }
    (4..=12).for_each(|id| world.empty_disk(ServerId(id)));
    (4..=12).for_each(|id| world.start(ServerId(id)));
    let most = Cell::new([0; 3]);
    let all_serve = world.run_until(world.now + 5000, |it| {
        let sending = |id| {
            it.nodes[&ServerId(id)]
                .snapshots
                .iter()
                .filter(|it| it.is_for_learner())
                .count()
        };
        most.set([1, 2, 3].map(|id| most.get()[id as usize - 1].max(sending(id))));
        it.is_healthy()
    });
    assert!(all_serve);
    most.get()
}

#[test]
fn new_observers_queue_for_the_followers_snapshots() {
    for (allowed, at_once) in [(10, 2), (1, 1)] {
        let mut world = World::new(
            0,
            Setup {
                observers: 9,
                ..THREE
            },
        );
        world.steady = true;
        world.options.masters_from = Some(100);
        world.options.max_snapshots = Some(allowed);
        settle(&mut world);
        world.mood = Mood::Quiet;
        assert_eq!(join_at_once(&mut world), [at_once, at_once, 0]);
    }
}

/// Observer 4 has missed more than its master has in memory, and the only place in the queue for
/// snapshots is taken.
#[test]
fn a_catch_up_from_the_log_waits_behind_no_snapshot() {
    let setup = Setup {
        observers: 3,
        snapshot_every: 2000,
        ..THREE
    };
    // With this seed, servers keep three transactions in memory.
    let mut world = World::new(2, setup);
    (world.steady, world.options.masters_from) = (true, Some(1));
    world.options.max_snapshots = Some(1);
    settle(&mut world);
    let write = |world: &mut World| {
        for _ in 0..20 {
            world.propose(LEADER);
            world.run_for(5);
        }
    };
    write(&mut world);
    world.stop(OBSERVER, false);
    write(&mut world);
    let new = ServerId(6);
    world.empty_disk(new);
    world.start(new);
    let sends_tree = |it: &World| {
        it.nodes[&FOLLOWER]
            .snapshots
            .iter()
            .any(|it| it.is_for_learner())
    };
    assert!(world.run_until(world.now + 1000, sends_tree));
    world.pause(new, 1500);
    world.start(OBSERVER);
    assert!(world.run_until(world.now + 300, |it| it.nodes[&OBSERVER].serving));
    assert_eq!(world.peer(OBSERVER).observer_master(), Some(FOLLOWER));
}

#[test]
fn an_observer_that_keeps_changing_its_master_keeps_no_dead_session() {
    let mut world = story(2000);
    rest(&mut world);
    world.leave(0, false);
    for _ in 0..20 {
        world.run_for(400);
        let master = world.peer(OBSERVER).observer_master();
        world.cut(OBSERVER, master.unwrap_or(LEADER));
    }
    assert!(world.checkers.model.sessions.is_empty());
}

#[test]
fn observers_leave_their_master_only_if_another_is_faster() {
    let two = ServerId(2);
    for (slow, observers) in [
        (&[FOLLOWER][..], [0, 6, 0]),
        (&[FOLLOWER, two], [3, 3, 0]),
        (&[LEADER], [3, 3, 0]),
    ] {
        let mut world = story(4000);
        // Otherwise the followers would replace a slow leader.
        world.net.block_port(FOLLOWER, two, Port::Election);
        world.update_election_links();
        world.bandwidth.is_on = true;
        world
            .bandwidth
            .rates
            .extend(slow.iter().map(|id| (*id, 6000)));
        let (until, mut longest_ms) = (world.now + 2500, 0);
        while world.now < until {
            world.propose(LEADER);
            world.run_for(20);
            longest_ms = longest_ms.max(world.now - world.peer(OBSERVER).leader_heard_at().0);
        }
        assert!(longest_ms >= 850, "{slow:?}: it lags by {longest_ms} ms");
        assert_eq!(world.leader(), Some(LEADER));
        assert_eq!(observers_of_voters(&world), observers, "{slow:?}");
        let has_left = world.nodes[&OBSERVER].left.contains(&LeaveCause::Slow);
        assert_eq!(has_left, slow == [FOLLOWER], "{slow:?}");
    }
}

#[test]
fn an_observer_that_flees_does_not_return_because_its_lag_has_just_fallen() {
    let (other, mut flights) = (ServerId(2), 0);
    // After some of these bursts, the master catches up while the other's answer is on its way.
    for burst in 1..30 {
        let mut world = story(4000);
        world.net.slow.insert((other, OBSERVER), 100);
        world.bandwidth.is_on = true;
        world.bandwidth.rates.insert(FOLLOWER, 6000);
        for _ in 0..burst {
            world.propose(LEADER);
            world.run_for(20);
        }
        world.run_for(3000);
        let left = &world.nodes[&OBSERVER].left;
        let master = if left.is_empty() { FOLLOWER } else { other };
        let found = world.peer(OBSERVER).observer_master();
        assert_eq!(found, Some(master), "after {burst} writes: {left:?}");
        flights += left.len();
    }
    assert!(flights > 0);
}

#[test]
fn an_observer_whose_own_link_is_slow_keeps_its_master_and_its_clients() {
    let mut world = story(4000);
    let connection = world.clients[0].connection();
    world.bandwidth.is_on = true;
    world.bandwidth.inbound.insert(OBSERVER, 1500);
    let lag_ms = |w: &World| w.now - w.peer(OBSERVER).leader_heard_at().0;
    while lag_ms(&world) < 2000 {
        world.propose(LEADER);
        world.run_for(20);
        assert_eq!(world.peer(OBSERVER).observer_master(), Some(FOLLOWER));
        assert!(world.now < 20_000, "it does not lag");
    }
    assert!(world.nodes[&OBSERVER].serving);
    assert_eq!(world.clients[0].connection(), connection);
}

#[test]
fn without_masters_they_queue_at_the_leader() {
    let mut world = World::new(
        0,
        Setup {
            observers: 9,
            ..THREE
        },
    );
    world.steady = true;
    settle(&mut world);
    world.mood = Mood::Quiet;
    assert_eq!(join_at_once(&mut world), [0, 0, 2]);
}

#[test]
fn observers_come_back_one_after_the_other_within_their_delay() {
    let mut world = World::new(
        0,
        Setup {
            observers: 3,
            ..THREE
        },
    );
    (world.steady, world.options.observer_delay_ms) = (true, 2000);
    settle(&mut world);
    (4..=6).for_each(|id| world.cut(ServerId(id), LEADER));
    world.run_for(250);
    for back in 0..=3 {
        assert_eq!(
            (4..=6)
                .filter(|id| world.peer(ServerId(*id)).is_serving())
                .count(),
            back
        );
        world.run_for(500);
    }
}

/// The client's last ping that the leader hears of is almost a timeout old when packets stop.
#[test]
fn a_client_has_time_to_move_wherever_packets_are_held_up() {
    for (from, to) in [
        (OBSERVER, FOLLOWER),
        (FOLLOWER, OBSERVER),
        (FOLLOWER, LEADER),
        (LEADER, FOLLOWER),
    ] {
        for has_pinged in [false, true] {
            let mut world = story(800);
            reconnect(&mut world, 800);
            rest(&mut world);
            if has_pinged {
                world.request(0, Request::Ping);
            }
            world.run_for(750);
            world.net.stall(from, to, Port::Quorum, world.now + 10_000);
            assert!(moves_in_time(&mut world, |_, _| {}), "from {from} to {to}");
        }
    }
}

#[test]
fn the_session_of_a_silent_client_ends() {
    let mut world = story(800);
    rest(&mut world);
    world.request(0, Request::Ping);
    let has_ended = |it: &World| it.checkers.model.sessions.is_empty();
    assert!(!world.run_until(world.now + 800, has_ended));
    assert!(world.run_until(world.now + 600, has_ended));
}
