//! A tree changes behind its server's back. In all other runs, any difference between digests, and
//! any repair, is a failure.

use std::collections::BTreeSet;

use node_core::peer::history_state::HistoryState;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::{ServerId, SessionId};

use crate::scenario::{THREE, recover, settle};
use crate::world::{Setup, World};
use crate::{for_each_seed, repairs, tell};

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

/// Starts an ensemble with busy clients. Returns its leader and its followers.
fn begin(world: &mut World) -> (ServerId, Vec<ServerId>) {
    settle(world);
    world.run_for(300);
    let leader = world.leader().unwrap();
    (
        leader,
        world.config.voters().filter(|id| *id != leader).collect(),
    )
}

fn until_repaired(world: &mut World, count: usize) {
    assert!(
        world.run_until(world.now + 70_000, |it| it.checkers.repaired.len() == count),
        "{}",
        world.condition()
    );
}

const BUSY: Setup = Setup {
    observers: 1,
    clients: 3,
    ..THREE
};

/// The recovery checks that all trees are equal, and hold every acknowledged write.
#[test]
fn a_follower_an_observer_or_the_leader_repairs_itself_even_if_servers_crash_meanwhile() {
    for victim in (1..=4).map(ServerId) {
        let setup = Setup {
            observers_keep_disk: victim.0 % 2 == 0,
            ..BUSY
        };
        for_each_seed(0..40, &setup, |world| {
            begin(world);
            rot(world, victim);
            until_repaired(world, 1);
            assert_ne!(world.peer(victim).history_state(), HistoryState::Whole);
            for id in world.ids() {
                let pause = world.rng.range(0, 30);
                world.run_for(pause);
                if world.rng.one_in(3) {
                    world.crash(id);
                }
            }
            recover(world);
            assert_eq!(
                (&world.checkers.repaired[..], world.counts.lost_quorums),
                (&[victim][..], 0)
            );
        });
    }
}

#[test]
fn two_of_five_are_repaired_one_after_the_other_and_their_leader_stays() {
    for_each_seed(0..20, &Setup { voters: 5, ..BUSY }, |world| {
        let (_, followers) = begin(world);
        let epochs = world.checkers.epochs();
        followers[..2].iter().for_each(|id| rot(world, *id));
        until_repaired(world, 2);
        assert!(world.nodes[&world.checkers.repaired[0]].disk.votes());
        recover(world);
        assert_eq!(world.checkers.epochs(), epochs);
    });
}

#[test]
fn a_server_that_the_quorum_needs_is_repaired_only_when_another_is_back() {
    // A server cannot vouch for what came before its snapshot.
    let setup = Setup {
        snapshot_every: 100_000,
        ..BUSY
    };
    for_each_seed(0..20, &setup, |world| {
        let (leader, followers) = begin(world);
        world.crash(followers[0]);
        rot(world, followers[1]);
        only_alerts(world);
        assert_eq!(world.leader(), Some(leader));
        world.start(followers[0]);
        world.run_until(world.now + 20_000, |it| !it.checkers.repaired.is_empty());
        // A copy of the leader's tree does not tell who is right.
        let is_copy = world.nodes[&followers[0]].has_copied;
        assert_eq!(world.checkers.repaired.is_empty(), is_copy);
        if !is_copy {
            recover(world);
        }
    });
}

#[test]
fn a_wrong_tree_that_was_passed_on_does_not_outvote_the_right_one() {
    for is_in_leader in [true, false] {
        for_each_seed(
            0..10,
            &Setup {
                observers: 0,
                ..BUSY
            },
            |world| {
                let (leader, followers) = begin(world);
                world.crash(followers[0]);
                rot(world, if is_in_leader { leader } else { followers[1] });
                only_alerts(world);
                // It may get the wrong tree.
                world.checkers.rotten.insert(followers[0]);
                world.start(followers[0]);
                if !is_in_leader {
                    world.crash(leader);
                    world.checkers.rotten.insert(leader);
                    world.start(leader);
                }
                world.run_for(15_000);
                let right = if is_in_leader { followers[1] } else { leader };
                assert!(!world.checkers.repaired.contains(&right));
            },
        );
    }
}

#[test]
fn nobody_is_repaired_if_all_voters_differ_or_beside_one_of_apaches_servers() {
    for (rotten, of_apache) in [(2, None), (1, Some(ServerId(4)))] {
        let setup = Setup {
            draws_no_key: true,
            ..BUSY
        };
        for_each_seed(0..5, &setup, |world| {
            world.owed.of_apache.extend(of_apache);
            let (_, followers) = begin(world);
            followers[..rotten].iter().for_each(|id| rot(world, *id));
            only_alerts(world);
        });
    }
}

#[test]
fn the_last_right_copy_survives_restarts_of_all() {
    tell(&repairs::SPREAD);
}

#[test]
fn a_voter_that_is_told_to_stop_takes_its_answer_back() {
    tell(&repairs::STOPS_AFTER_ITS_ANSWER);
}

#[test]
fn a_follower_is_repaired_though_it_commits_before_its_leader() {
    tell(&repairs::FOLLOWERS_AHEAD);
}

#[test]
fn the_only_voter_does_not_outvote_its_observer() {
    tell(&repairs::ONE_AGAINST_ONE);
}

#[test]
fn a_repair_leaves_the_ensemble_able_to_make_the_next() {
    tell(&repairs::ONE_AFTER_THE_OTHER);
}

#[test]
fn an_observer_that_gets_a_disk_notes_its_mismatch_there() {
    tell(&repairs::PROMOTED_WHILE_ODD);
}

#[test]
fn an_order_to_start_over_that_is_lost_is_given_again() {
    tell(&repairs::LOST_ORDER);
}

fn only_alerts(world: &mut World) {
    assert!(world.run_until(world.now + 70_000, |it| !it.checkers.mismatched.is_empty()));
    world.run_for(3000);
    assert_eq!(world.checkers.repaired, []);
}

/// Changes a node that no client reads.
fn rot(world: &mut World, id: ServerId) {
    let replica = &mut world.nodes.get_mut(&id).unwrap().tree.replica;
    let (path, data) = ("/zookeeper".into(), Some(format!("rot {id}").into()));
    let txn = Txn::SetData {
        path,
        data,
        version: 0,
    };
    let entry = TxnEntry::new(SessionId(0), 0, replica.last_zxid(), 0, txn);
    replica.apply(&entry.header, &entry.txn).result.unwrap();
    world.checkers.rotten.insert(id);
}
