//! The voters' budget must already fit a new membership when that takes effect.

use super::api_model::{Crash, World};
use super::model::run;
use super::process::Watch;
use super::scenarios::{someone, spec, voters};
use super::setup::ensemble;
use super::sim::Sim;

/// The world after the operator has died at the request that changes the voters.
async fn die_at_change(mut sim: Sim) -> World {
    let old = sim.world.lock().voters();
    let mut before = sim.world.lock().clone();
    for _ in 0..100 {
        sim.step().await.unwrap();
        if sim.world.lock().voters() != old {
            break;
        }
        before = sim.world.lock().clone();
    }
    for after in 0..50 {
        let (mut world, carried_out) = (before.clone(), true);
        world.crash = Some(Crash { after, carried_out });
        let mut sim = Sim::new(world, Watch::Fresh);
        sim.steps(1).await.unwrap();
        let world = sim.world.lock().clone();
        if world.voters() != old {
            return world;
        }
    }
    panic!("the voters do not change")
}

#[test]
fn drains_leave_a_quorum_though_the_operator_dies_at_a_promotion() {
    let lost = [(1, [2, 3]), (3, [1, 4])].map(|(from, drained)| {
        run(async {
            let sim = ensemble(spec(from, 0)).await;
            voters(&mut sim.world.lock(), 5);
            let mut world = die_at_change(sim).await;
            (0..5).for_each(|_| world.tick());
            let evict = |id| world.evict(&World::pod_key(id)).is_ok();
            drained.into_iter().all(evict)
        })
    });
    assert_eq!(lost, [false; 2], "drains took two voters, and the quorum");
}

/// The newcomers catch up between two passes, so no budget counts them yet. A drain evicts two
/// future voters, or one and a voter, after the operator has seen them healthy. They still serve
/// when their promotion would arrive.
#[test]
fn a_drain_just_before_a_promotion_leaves_a_quorum() {
    let lost = [(1, 3), (3, 4)].map(|(from, newcomer)| {
        run(async {
            let mut sim = ensemble(spec(from, 0)).await;
            voters(&mut sim.world.lock(), from + 2);
            while sim
                .world
                .lock()
                .store
                .find(&World::pod_key(newcomer))
                .is_none()
            {
                sim.step().await.unwrap();
            }
            {
                let mut world = sim.world.lock();
                (0..15).for_each(|_| world.tick());
                let other = match from {
                    1 => 2,
                    _ => someone(&world, Some(false)),
                };
                world.drain_before_budget = vec![other, newcomer];
            }
            let mut is_lost = false;
            for _ in 0..10 {
                sim.step().await.unwrap();
                is_lost |= sim.world.lock().leader().is_none();
            }
            sim.converge().await.unwrap();
            is_lost
        })
    });
    assert_eq!(lost, [false; 2], "a drain took two voters, and the quorum");
}
