//! Stories about repairs, most of which must not begin. Each is a test in `digests.rs`, and
//! `mutants.rs` runs some with the bug they are about.

use node_core::peer::cause::DropCause;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::network::Port;
use crate::reconfig::Part;
use crate::recovery::{announce_stop, compare, is_settled_within, restart_all, write_until};
use crate::scenario::{THREE, settle};
use crate::stories::{Story, come_to};
use crate::world::{Setup, World};

const SETUP: Setup = Setup {
    clients: 1,
    snapshot_every: 1000,
    ..THREE
};

/// A node is damaged on its way to one follower while the other is down. The damaged one leads
/// next, and passes it on. Then all restart. Under some seeds no digest has shown the damage until
/// then, and under some the logs begin after it.
pub(crate) const SPREAD: Story = Story {
    setup: SETUP,
    tell: |world| {
        let (right, [away, odd]) = begin(world);
        world.stop(away, false);
        world.damage.on_wire.insert(odd);
        world.plant();
        world.run_for(200);
        assert_eq!(world.checkers.damaged.len(), 1);
        if world.rng.one_in(2) {
            compare(world, |w| !w.checkers.mismatched.is_empty());
        }
        world.stop(right, false);
        world.clients[0].only = None;
        world.start(away);
        assert!(world.run_until(world.now + 5000, |w| w.nodes[&away].serving));
        assert!(world.checkers.is_damaged(&world.nodes[&away].tree.replica));
        world.start(right);
        for _ in 0..2 {
            let is_named = |w: &World| w.leader().is_some_and(|id| w.nodes[&id].has_named_a_tie);
            assert!(write_until(world, 20_000, is_named), "no tie is named");
            if world.rng.one_in(2) {
                let servers = world.nodes.values_mut().filter_map(|it| it.server.as_mut());
                servers.for_each(|it| it.request_snapshot());
                world.run_for(500);
            }
            restart_all(world);
        }
        assert_eq!(world.checkers.repaired, []);
    },
};

/// A follower answers, and is told to stop while the odd one's answer is still on its way.
pub(crate) const STOPS_AFTER_ITS_ANSWER: Story = Story {
    setup: SETUP,
    tell: |world| {
        let (leader, [leaving, odd]) = begin(world);
        world.steady = true;
        assert!(world.damage_memory(odd));
        assert!(write_until(world, 5000, |w| w.damage.was_asked));
        // The answers go out with the next ping.
        world.net.stall(odd, leader, Port::Quorum, world.now + 300);
        world.run_for(200);
        announce_stop(world, leaving);
        write_until(world, 4000, |_| false);
        assert_eq!(world.checkers.repaired, []);
    },
};

/// The leader is repaired, so both followers have differed from it. Then each of them is damaged in
/// turn.
pub(crate) const ONE_AFTER_THE_OTHER: Story = Story {
    setup: SETUP,
    tell: |world| {
        let (leader, [first, second]) = begin(world);
        world.clients[0].only = None;
        for id in [leader, first, second] {
            assert!(world.damage_memory(id));
            let is_repaired = |w: &World| w.checkers.repaired.contains(&id);
            assert!(
                write_until(world, 20_000, is_repaired),
                "{id} is not repaired"
            );
            assert!(is_settled_within(world, 20_000));
            compare(world, World::is_healthy);
        }
    },
};

/// Writes never pause, and the acks are slow. So the followers are always ahead of their leader.
pub(crate) const FOLLOWERS_AHEAD: Story = Story {
    setup: SETUP,
    tell: |world| {
        let (leader, [right, odd]) = begin(world);
        world.steady = true;
        world
            .net
            .slow
            .extend([right, odd].map(|id| ((id, leader), 40)));
        assert!(world.damage_memory(odd));
        let by = world.now + 10_000;
        while world.checkers.repaired.is_empty() {
            assert!(world.now < by, "{odd} is not repaired");
            world.plant();
            world.run_for(5);
        }
    },
};

/// The only voter has a wrong tree, and its observer the right one.
pub(crate) const ONE_AGAINST_ONE: Story = Story {
    setup: Setup {
        voters: 1,
        observers: 1,
        ..SETUP
    },
    tell: |world| {
        let (leader, []) = begin(world);
        assert!(world.damage_memory(leader));
        assert!(write_until(world, 20_000, |w| w.nodes[&leader].has_named_a_tie));
        let line = &world.nodes[&leader].warning;
        assert!(line.contains("different trees: 1 against 2."), "{line}");
    },
};

/// An observer without a disk knows that its tree differs, gets a vote and with it a disk, and
/// restarts.
pub(crate) const PROMOTED_WHILE_ODD: Story = Story {
    setup: Setup {
        observers: 1,
        observers_keep_disk: false,
        reconfig_enabled: true,
        ..SETUP
    },
    tell: |world| {
        let odd = ServerId(4);
        let (_, followers) = begin::<2>(world);
        // Without witnesses there is no repair.
        for id in followers {
            announce_stop(world, id);
        }
        assert!(world.damage_memory(odd));
        assert!(write_until(world, 20_000, |w| w.nodes[&odd].knows_of_mismatch));
        assert!(world.reconfigure(&[(odd, Part::Votes)]));
        world.run_for(300);
        world.stop(odd, false);
        world.start(odd);
        assert_eq!(world.checkers.repaired, []);
    },
};

/// The order to start over is lost with the connection.
pub(crate) const LOST_ORDER: Story = Story {
    setup: Setup {
        observers: 1,
        ..SETUP
    },
    tell: |world| {
        let (odd, (leader, _)) = (ServerId(4), begin::<2>(world));
        assert!(world.damage_memory(odd));
        assert!(write_until(world, 20_000, |w| w
            .damage
            .vouched
            .contains_key(&odd)));
        world.net.block(leader, odd);
        let order = (Some(odd), DropCause::Diverged);
        assert!(world.run_until(world.now + 1000, |w| {
            w.nodes[&leader].dropped.contains(&order)
        }));
        world.net.heal();
        assert_eq!(world.checkers.repaired, []);
        let is_repaired = |w: &World| w.checkers.repaired == [odd];
        assert!(
            write_until(world, 20_000, is_repaired),
            "{odd} is not repaired"
        );
    },
};

/// Starts an ensemble in which all have just compared a digest. Returns its leader and its
/// followers.
fn begin<const N: usize>(world: &mut World) -> (ServerId, [ServerId; N]) {
    settle(world);
    world.mood = Mood::Quiet;
    let leader = world.leader().unwrap();
    come_to(world, 0, leader);
    compare(world, World::is_healthy);
    let followers = Vec::from_iter(world.config.voters().filter(|id| *id != leader));
    (leader, followers.try_into().unwrap())
}
