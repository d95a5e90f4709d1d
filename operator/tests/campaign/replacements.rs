//! When a voter counts as lost, and how it is replaced.

use k8s_openapi::jiff::SignedDuration;
use operator::membership::ServerId;
use serde_json::json;

use super::api_model::World;
use super::losses::lose_password;
use super::model::run;
use super::nodes::{find_nodes, lose_node, node_of};
use super::scenarios::{spec, voters};
use super::setup::{ensemble, fail, lose_voter};

/// The manifest gives a node ten minutes. The operator's clock is ahead by as much.
#[test]
fn a_node_that_is_away_for_a_moment_is_not_lost_though_the_clocks_differ() {
    run(async {
        let start = json!({"voters": {"replicas": 3}, "repair": {"afterNodeLost": "10m"}});
        let mut sim = ensemble(start).await;
        sim.operator.ahead = SignedDuration::from_mins(11);
        lose_node(&mut sim.world.lock(), 2, true);
        for _ in 0..30 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        find_nodes(&mut sim.world.lock());
        for _ in 0..60 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        let voters = sim.world.lock().voters();
        if voters != [1, 2, 3].map(ServerId) {
            fail(&sim, &format!("by now the voters are {voters:?}"));
        }
    });
}

/// The only voter that there was still has its disk, and one that has just joined is gone for good.
#[test]
fn a_loss_during_the_growth_from_one_voter_leaves_a_quorum() {
    run(async {
        let start = json!({"voters": {"replicas": 1}, "storage": {"storageClass": "local"}});
        let mut sim = ensemble(start).await;
        voters(&mut sim.world.lock(), 3);
        while sim.world.lock().voters().len() < 2 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        {
            let mut world = sim.world.lock();
            world.edit_spec(|spec| spec["repair"] = json!({"afterNodeLost": "60s"}));
            let node = node_of(&world, 2);
            world.remove_node(&node);
        }
        if let Err(why) = sim.converge().await {
            fail(&sim, &why);
        }
    });
}

/// One of the two others must restart to learn the new password, though their budget allows no
/// eviction.
#[test]
fn the_third_voter_is_replaced_though_the_password_is_lost() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        lose_voter(&mut sim, World::damage).await;
        lose_password(&mut sim.world.lock());
        sim.steps(400).await.unwrap_or_else(|why| fail(&sim, &why));
        sim.converge().await.unwrap_or_else(|why| fail(&sim, &why));
    });
}
