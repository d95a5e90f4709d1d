//! Stories: situations that random runs seldom reach. Each is a test in `main.rs`, and `mutants.rs`
//! runs it with the bug it is about.

use node_core::member::{ClientPolicy, SessionKind};
use node_core::peer::effect::Input;
use node_core::proto::client::Request;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::network::Port;
use crate::reconfig::Part;
use crate::scenario::{THREE, settle};
use crate::world::{Setup, World};

/// An ensemble and what happens to it.
pub(crate) struct Story {
    pub(crate) setup: Setup,
    pub(crate) tell: fn(&mut World),
}

/// A follower commits early, its ack is lost, and it restarts. If it is truncated then, all lose
/// power, and the two followers go on.
pub(crate) const LOST_ACK: Story = Story {
    setup: THREE,
    tell: |world| {
        settle(world);
        let leader = world.leader().unwrap();
        world.propose(leader);
        world.run_for(200);
        let others = Vec::from_iter(world.ids().into_iter().filter(|id| *id != leader));
        let (early, slow) = (others[0], others[1]);
        world.nodes.get_mut(&slow).unwrap().disk_ms = 5000;
        world.net.block(early, leader);
        world.propose(leader);
        let zxid = world.peer(leader).last_logged();
        world.run_until(world.now + 100, |w| w.checkers.zxids.last() >= Some(&zxid));
        world.stop(early, false);
        world.net.heal();
        world.start(early);
        let is_truncated = |w: &World| w.peer(early).last_logged() < zxid;
        world.run_until(world.now + 200, is_truncated);
        let ms = world.rng.range(0, 20);
        world.run_for(ms);
        world.ids().into_iter().for_each(|id| world.crash(id));
        world.nodes.get_mut(&slow).unwrap().disk_ms = 8;
        others.into_iter().for_each(|id| world.start(id));
        assert!(world.run_until(world.now + 5000, |w| w.leader().is_some()));
    },
};

/// In an ensemble with local sessions, a follower forwards a write of a global session whose end it
/// has not seen yet.
pub(crate) const LATE_WRITE: Story = Story {
    setup: Setup {
        clients: 1,
        ..THREE
    },
    tell: |world| {
        let policy = ClientPolicy {
            sessions: SessionKind::Upgradable,
            ..ClientPolicy::default()
        };
        world.set_policy(policy, &world.ids());
        settle(world);
        world.mood = Mood::Calm;
        let is_global = |w: &World| {
            w.clients[0]
                .session
                .is_some_and(|it| !w.checkers.is_local(it))
        };
        assert!(world.run_until(world.now + 20_000, is_global));
        world.mood = Mood::Quiet;
        let (leader, follower) = (world.leader().unwrap(), followers(world)[0]);
        come_to(world, 0, follower);
        world.run_for(200);
        world
            .net
            .stall(leader, follower, Port::Quorum, world.now + 300);
        // A ping would wait for the answer, and the write behind it.
        world.clients[0].rest(world.now + 1000);
        world.request(0, Request::CloseSession);
        assert!(world.run_until(world.now + 200, |w| w.checkers.model.sessions.is_empty()));
        let (path, version, before) = ("/a".into(), -1, world.checkers.zxids.len());
        world.request(0, Request::Delete { path, version });
        // The checkers accept nothing but "session expired".
        assert!(world.run_until(world.now + 200, |w| w.checkers.zxids.len() > before));
    },
};

/// A session expires, but its leader hands over before the end of the session is committed. No
/// server may say that it has ended.
pub(crate) const HAND_OVER: Story = Story {
    setup: Setup {
        clients: 1,
        ..THREE
    },
    tell: |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let leader = world.leader().unwrap();
        come_to(world, 0, leader);
        world.run_for(50);
        world.leave(0, false);
        // The leader still hears them, but new proposals take a while to reach their disks.
        for id in followers(world) {
            world.nodes.get_mut(&id).unwrap().disk_ms = 3000;
        }
        world.propose(leader);
        let timeout_ms = world.clients[0].timeout_ms();
        world.clients[0].rest(world.now + 60_000);
        let more = world.rng.range(0, 400);
        world.run_for(timeout_ms - 100 + more);
        world.connect(0, false);
        world.run_for(50);
        world.step(leader, Input::Resign);
        world.run_for(1000);
        world.connect(0, false);
        world.run_for(1000);
    },
};

/// A leader is suspended for longer than a session's timeout, and still leads. Its followers answer
/// the clients all the time.
pub(crate) const STALLS: Story = Story {
    setup: Setup {
        clients: 2,
        ..THREE
    },
    tell: |world| {
        settle(world);
        world.mood = Mood::Quiet;
        world.keeps_sessions = true;
        let leader = world.leader().unwrap();
        for (client, server) in followers(world).into_iter().enumerate() {
            world.clients[client].asks_ms = Some(400);
            come_to(world, client, server);
        }
        let sessions: Vec<_> = world.clients.iter().map(|c| c.session).collect();
        // Long enough for the others to learn its ping interval.
        world.run_for(500);
        for ms in [300, 800, 800] {
            let more = world.rng.range(0, 30);
            world.pause(leader, ms + more);
            world.run_for(ms + 250);
        }
        assert_eq!(world.leader(), Some(leader), "the others did not wait");
        for session in sessions.into_iter().flatten() {
            let lives = world.checkers.model.sessions.contains(&session);
            assert!(lives, "{session:?} has ended");
        }
    },
};

/// A server loses its disk in the first epoch. The new connections bring votes that the others sent
/// before they had a leader.
pub(crate) const OLD_WORDS: Story = Story {
    setup: THREE,
    tell: |world| {
        settle(world);
        let leader = world.leader().unwrap();
        for _ in 0..5 {
            world.propose(leader);
        }
        world.run_for(100);
        let wiped = followers(world)[0];
        world.empty_disk(wiped);
        world.start(wiped);
        assert!(world.run_until(world.now + 5000, World::is_healthy));
    },
};

/// A voter is down, and an observer is to become a voter. Until then it acknowledges nothing.
pub(crate) const NEW_VOTER: Story = Story {
    setup: Setup {
        observers: 1,
        reconfig_enabled: true,
        clients: 1,
        ..THREE
    },
    tell: |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let down = followers(world)[0];
        let leader = world.leader().unwrap();
        come_to(world, 0, leader);
        world.crash(down);
        world.run_for(100);
        let change = [(ServerId(4), Part::Votes)];
        assert!(!world.reconfigure(&change), "an observer is counted");
    },
};

/// A follower becomes an observer, and hears of that late. It will close its connection, even if it
/// has its vote back by then.
pub(crate) const DEMOTED: Story = Story {
    setup: Setup {
        reconfig_enabled: true,
        clients: 1,
        ..THREE
    },
    tell: |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let leader = world.leader().unwrap();
        let (late, other) = (followers(world)[0], followers(world)[1]);
        come_to(world, 0, leader);
        let until = world.now + 800;
        world.net.stall(leader, late, Port::Quorum, until);
        assert!(world.reconfigure(&[(late, Part::Observes)]));
        let swap = [(late, Part::Votes), (other, Part::Leaves)];
        assert!(!world.reconfigure(&swap), "an observer is counted");
        assert!(world.reconfigure(&swap[..1]));
        let is_counted = world.reconfigure(&swap[1..]);
        assert!(!is_counted, "a connection that is about to end is counted");
        world.run_for(5000);
        assert!(world.reconfigure(&swap[1..]), "a voter is not counted");
    },
};

/// The voters except the leader.
fn followers(world: &World) -> Vec<ServerId> {
    let leader = world.leader();
    let voters = world.config.voters();
    voters.filter(|id| Some(*id) != leader).collect()
}

/// Connects a client to this server. From now on it uses no other.
pub(crate) fn come_to(world: &mut World, client: usize, server: ServerId) {
    world.clients[client].only = Some(server);
    world.leave(client, false);
    let is_open = |w: &World| w.clients[client].is_open();
    assert!(world.run_until(world.now + 3000, is_open), "not served");
}
