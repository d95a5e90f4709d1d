//! Tests in which a server takes over a leader's history by a snapshot, and something interrupts
//! that.

use node_core::peer::Peer;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::for_each_seed;
use crate::scenario::{THREE, settle};
use crate::world::{Setup, World};

/// True if a snapshot of the leader has arrived at this server, and the server has not got
/// everything else yet.
fn takes_over(world: &World, id: ServerId) -> bool {
    let node = &world.nodes[&id];
    let is_replacing = |server: &node_core::server::Server| server.log().is_replacing();
    !node.received.is_empty() || node.server.as_ref().is_some_and(is_replacing)
}

/// Server 1 leads. Its last commit is known to nobody else, but server 2 has the transaction on its
/// disk. Then server 2 leads. Its tree still ends before that transaction, and so does the snapshot
/// that server 1 gets. Server 2 crashes before it has sent the rest. Now servers 1 and 3 must not
/// go on without that transaction.
#[test]
fn a_leaders_snapshot_takes_nothing_away_that_is_committed() {
    // With so few recent transactions, server 1 cannot tell if it has the same history, and asks
    // for everything.
    let setup = Setup { recent: 1, ..THREE };
    for_each_seed(0..100, &setup, |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let first = world.leader().unwrap();
        let mut others = world.ids().into_iter().filter(|id| *id != first);
        let (second, third) = (others.next().unwrap(), others.next().unwrap());
        for _ in 0..3 {
            world.propose(first);
        }
        world.run_for(200);
        assert!(world.is_healthy());
        world.stop(third, false);
        world.run_for(20);

        let last = |peer: &Peer| peer.last_logged();
        let before = last(world.peer(second));
        world.propose(first);
        assert!(world.run_until(world.now + 500, |w| last(w.peer(second)) > before));
        world.net.slow.insert((first, second), 400);
        let committed = world.checkers.zxids.len() + 1;
        assert!(world.run_until(world.now + 500, |w| w.checkers.zxids.len() == committed));
        world.propose(first);
        assert!(world.run_until(world.now + 50, |w| w.nodes[&first].disk.is_idle()));
        world.cut(second, first);
        world.stop(first, false);

        // The third server needs a while for the transaction, so the second one does not lead yet.
        world.net.heal();
        let epoch = world.nodes[&second].disk.current_epoch;
        world.nodes.get_mut(&third).unwrap().disk_ms = 3000;
        world.start(third);
        let opens = |w: &World| w.nodes[&second].disk.current_epoch > epoch;
        assert!(world.run_until(world.now + 3000, opens));
        world.start(first);
        world.run_until(world.now + 900, |w| takes_over(w, first));
        let more = world.rng.range(0, 15);
        world.run_for(more);

        world.crash(second);
        if world.rng.one_in(2) {
            world.crash(first);
        }
        world.stop(third, false);
        world.nodes.get_mut(&third).unwrap().disk_ms = 8;
        world.start(first);
        world.start(third);
        assert!(world.run_until(world.now + 10_000, |w| w.leader().is_some()));
        world.start(second);
        assert!(world.run_until(world.now + 10_000, World::is_healthy));
    });
}
