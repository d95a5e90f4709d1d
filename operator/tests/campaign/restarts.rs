//! Members that must not be restarted, though a new template waits.

use k8s_openapi::jiff::SignedDuration;
use operator::membership::{Role, ServerId};
use serde_json::json;

use super::api_model::{Mode, World};
use super::model::run;
use super::nodes::{find_nodes, lose_node};
use super::scenarios::{delete_pod, kill, someone, spec, voters};
use super::setup::{ensemble, fail, say_ready, step_unheard};

/// Two of three voters are up. One has lost its data and gets its vote back within 40 s after its
/// start, so they will elect a leader by themselves.
fn wait_for_a_vote(ahead: SignedDuration) {
    run(async {
        let mut sim = ensemble(json!({"storage": {"storageClass": "local"}})).await;
        sim.operator.ahead = ahead;
        let (emptied, other) = {
            let mut world = sim.world.lock();
            let leader = someone(&world, Some(true));
            let others = world.members(Role::Voter).into_iter().map(|id| id.0);
            let others: Vec<u32> = others.filter(|id| *id != leader).collect();
            kill(&mut world, others[0]);
            world.empty(others[0]);
            world.store.remove(&World::pod_key(others[0]));
            (others[0], others[1])
        };
        let observes = |world: &World| {
            let server = world.server(ServerId(emptied));
            server.is_some_and(|it| it.mode == Mode::Observing)
        };
        for _ in 0..20 {
            if observes(&sim.world.lock()) {
                break;
            }
            sim.step().await.unwrap();
        }
        assert!(observes(&sim.world.lock()), "it serves without a vote");
        {
            let mut world = sim.world.lock();
            world.note("no node has room any more");
            world.machines.values_mut().for_each(|it| it.full = true);
            delete_pod(&mut world, other);
            world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
        }
        for _ in 0..20 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
    });
}

#[test]
fn a_voter_that_waits_for_its_vote_is_not_restarted() {
    wait_for_a_vote(SignedDuration::ZERO);
}

#[test]
fn a_voter_that_waits_for_its_vote_is_not_restarted_though_the_clocks_differ() {
    wait_for_a_vote(SignedDuration::from_mins(5));
}

#[test]
fn an_image_that_has_just_failed_does_not_reach_the_last_voter() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        sim.world
            .lock()
            .edit_spec(|spec| spec["image"] = json!("node:missing"));
        sim.until_said("cannot be pulled").await.unwrap();
        sim.steps(20).await.unwrap();
        voters(&mut sim.world.lock(), 1);
        for _ in 0..100 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        let voters = sim.world.lock().voters();
        if !voters.iter().any(|id| sim.world.lock().serves(*id)) {
            fail(&sim, "nobody serves any more");
        }
        sim.world
            .lock()
            .edit_spec(|spec| spec["image"] = json!("node:2"));
        if let Err(why) = sim.converge().await {
            fail(&sim, &why);
        }
    });
}

/// The network to the nodes is back. For up to ten seconds the cluster still calls the pods not
/// ready, because their kubelets have not reported them yet. Nor does the operator reach them.
#[test]
fn voters_whose_nodes_have_just_come_back_are_left_alone() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        (1..=3).for_each(|id| lose_node(&mut sim.world.lock(), id, false));
        for _ in 0..60 {
            step_unheard(&mut sim).await;
        }
        {
            let mut world = sim.world.lock();
            world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
            find_nodes(&mut world);
            (0..2).for_each(|_| world.tick());
            assert!(world.ensemble.leader.is_some(), "clients are served");
        }
        for _ in 0..3 {
            say_ready(&mut sim.world.lock(), "False");
            step_unheard(&mut sim).await;
        }
    });
}

/// A probe of the user's own says of all members that they do not serve. A query that is lost does
/// not prove it right.
#[test]
fn voters_that_fall_silent_for_a_moment_are_not_restarted_though_probes_fail() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        say_ready(&mut sim.world.lock(), "False");
        for _ in 0..60 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        sim.world
            .lock()
            .edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
        for _ in 0..3 {
            step_unheard(&mut sim).await;
        }
    });
}
