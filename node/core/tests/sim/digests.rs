//! A tree changes behind its server's back. In all other runs, any difference between digests is a failure.

use std::collections::BTreeSet;

use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{ServerId, SessionId};

use crate::for_each_seed;
use crate::scenario::{THREE, settle};
use crate::world::{Setup, World};

#[test]
fn a_learner_with_a_wrong_tree_reports_it_and_all_learners_report_a_leader_with_one() {
    let setup = Setup {
        observers: 1,
        clients: 3,
        ..THREE
    };
    for_each_seed(0..40, &setup, |world| {
        settle(world);
        world.run_for(300);
        let victim = ServerId(1 + (world.rng.range(0, 1000) % 4) as i64);
        let leads = world.leader() == Some(victim);
        let mut expected: BTreeSet<_> = world.nodes.keys().copied().collect();
        expected.retain(|id| (*id == victim) != leads);
        rot(world, victim);
        world.run_until(world.now + 70_000, |it| {
            it.checkers.mismatched.is_superset(&expected)
        });
        world.run_for(200);
        // A leader can notice it, too, by a proposal that was in flight.
        world
            .checkers
            .mismatched
            .retain(|id| !leads || *id != victim);
        assert_eq!(world.checkers.mismatched, expected);
    });
}

/// Changes a node that no client reads.
fn rot(world: &mut World, id: ServerId) {
    let replica = &mut world.nodes.get_mut(&id).unwrap().tree.replica;
    let (path, data) = ("/zookeeper".into(), Some("rot".into()));
    let txn = Txn::SetData {
        path,
        data,
        version: 0,
    };
    let entry = TxnEntry::new(SessionId(0), 0, replica.last_zxid(), 0, txn);
    replica.apply(&entry.header, &entry.txn).result.unwrap();
    world.checkers.rotten = Some(id);
}
