//! Two rare things at once.

use k8s_openapi::jiff::SignedDuration;
use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::api_model::{Key, Mode, World, condition_is};
use super::losses::delete_claim;
use super::model::run;
use super::nodes::{find_nodes, lose_node, node_of};
use super::process::Watch;
use super::scenarios::{Scenario, delete_pod, kill, observers, someone, spec, voters};
use super::second_thoughts::{lose_password, say_ready};
use super::sim::Sim;
use super::stories::installed;

/// An ensemble at rest.
pub async fn ensemble(start: Value) -> Sim {
    let scenario = Scenario {
        name: "pair",
        start: Some(start),
        phases: Vec::new(),
    };
    Sim::new(installed(&scenario).await, Watch::Fresh)
}

fn fail(sim: &Sim, why: &str) -> ! {
    panic!("{}", sim.tell("pair", why))
}

/// A voter whose disk was emptied serves clients, but may get its vote back only after 40 s. The members in the
/// mode `unheard` do not answer the last query before the drain.
fn drain_beside_a_voter_without_a_vote(unheard: Option<Mode>) {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        let (emptied, other) = {
            let mut world = sim.world.lock();
            let leader = someone(&world, Some(true));
            let mut others = world.members(Role::Voter).into_iter().map(|id| id.0);
            let emptied = others.find(|id| *id != leader).unwrap();
            let other = others.find(|id| *id != leader).unwrap();
            world.empty(emptied);
            kill(&mut world, emptied);
            (emptied, other)
        };
        let is_back = |world: &World| {
            let pod = world.store.get(&World::pod_key(emptied)).unwrap();
            let server = world.server(ServerId(emptied));
            condition_is(&pod, "Ready", "True")
                && server.is_some_and(|it| it.mode == Mode::Observing)
        };
        for _ in 0..30 {
            sim.step().await.unwrap();
            if is_back(&sim.world.lock()) {
                break;
            }
        }
        assert!(
            is_back(&sim.world.lock()),
            "it observes, and its pod is ready"
        );
        // The operator has time to react.
        sim.steps(2).await.unwrap();
        if let Some(mode) = unheard {
            step_without_answer(&mut sim, mode).await;
        }
        assert!(is_back(&sim.world.lock()), "it has no vote yet");
        let drained = sim.world.lock().evict(&World::pod_key(other));
        sim.steps(4).await.unwrap();
        if sim.world.lock().ensemble.leader.is_none() {
            fail(&sim, &format!("a drain took the quorum: {drained:?}"));
        }
    });
}

/// Lets a moment pass in which the answers of the members in this mode are lost.
async fn step_without_answer(sim: &mut Sim, mode: Mode) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers
            .filter(|server| server.mode == mode)
            .for_each(|server| server.silent = 1);
    }
    sim.step().await.unwrap();
}

#[test]
fn a_drain_leaves_a_quorum_while_a_voter_without_a_vote_serves() {
    drain_beside_a_voter_without_a_vote(None);
}

#[test]
fn a_drain_leaves_a_quorum_though_the_voter_without_a_vote_does_not_answer() {
    drain_beside_a_voter_without_a_vote(Some(Mode::Observing));
}

#[test]
fn a_drain_leaves_a_quorum_though_the_leader_of_a_voter_without_a_vote_does_not_answer() {
    drain_beside_a_voter_without_a_vote(Some(Mode::Leading));
}

/// Two of three voters are up. One has lost its data and gets its vote back within 40 s after its start, so they will
/// elect a leader by themselves.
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

/// The labels of a log's claim say no more about the data than those of the data's claim.
#[test]
fn a_member_whose_log_claim_has_lost_its_labels_is_not_given_up() {
    run(async {
        let mut sim = ensemble(json!({"voters": {"replicas": 3}, "storage": {"log": {}}})).await;
        let log = Key::new("persistentvolumeclaims", "ns", "log-demo-2");
        sim.world.lock().store.edit(&log, |claim| {
            claim["metadata"]["labels"] = json!({"mine": "all"});
        });
        for _ in 0..60 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        let voters = sim.world.lock().voters();
        if voters != [1, 2, 3].map(ServerId) {
            fail(&sim, &format!("by now the voters are {voters:?}"));
        }
    });
}

/// The only voter that stays must not be the one whose data goes with its pod.
#[test]
fn the_voter_whose_claim_was_deleted_is_not_the_one_that_stays() {
    run(async {
        let start = json!({"voters": {"replicas": 3}, "repair": {"replaceDamaged": false}});
        let mut sim = ensemble(start).await;
        {
            let mut world = sim.world.lock();
            let leader = someone(&world, Some(true));
            delete_claim(&mut world, leader);
            voters(&mut world, 1);
        }
        for _ in 0..200 {
            sim.step().await.unwrap_or_else(|why| fail(&sim, &why));
        }
        let left = sim.world.lock().voters();
        let doomed = left.iter().all(|id| sim.world.lock().is_doomed(id.0));
        if doomed {
            let volumes = sim.world.lock().volumes.len();
            let why = format!(
                "only {left:?} is left, whose claim is being deleted, and {volumes} volume of three"
            );
            fail(&sim, &why);
        }
    });
}

/// The other two have run, so they wait for it.
#[test]
fn a_new_ensemble_starts_though_a_first_member_has_lost_its_volume() {
    run(async {
        let mut world = World::new(5);
        world.create_ensemble(spec(3, 0));
        let mut sim = Sim::new(world, Watch::Fresh);
        while sim.world.lock().ensemble.servers.len() < 3 {
            sim.step().await.unwrap();
        }
        {
            let mut world = sim.world.lock();
            delete_claim(&mut world, 3);
            kill(&mut world, 3);
            world.store.remove(&World::pod_key(3));
            assert_eq!(world.ensemble.epoch, 0, "nobody has led yet");
        }
        if let Err(why) = sim.converge().await {
            fail(&sim, &why);
        }
    });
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

/// Keeps a member from catching up.
async fn step_with_slow(sim: &mut Sim, id: u32) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers
            .filter(|server| server.id == id)
            .for_each(|server| server.slow = 1_000);
    }
    if let Err(why) = sim.step().await {
        fail(sim, &why);
    }
}

#[test]
fn a_future_voter_that_never_catches_up_forbids_no_drain() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        voters(&mut sim.world.lock(), 5);
        for _ in 0..40 {
            step_with_slow(&mut sim, 4).await;
        }
        let drained = sim.world.lock().evict(&World::pod_key(1));
        if let Err(refusal) = drained {
            fail(&sim, &refusal.message);
        }
    });
}

/// Lets a moment pass in which no member answers the operator, as behind a network policy. Clients are served.
async fn step_unheard(sim: &mut Sim) {
    {
        let mut world = sim.world.lock();
        let servers = world.ensemble.servers.values_mut();
        servers.for_each(|server| server.silent = 1_000);
    }
    if let Err(why) = sim.step().await {
        fail(sim, &why);
    }
}

/// One of the first volumes is lost, and its successor has never been used. That is no proof that there is no history.
#[test]
fn an_ensemble_that_the_operator_never_reached_is_not_begun_anew() {
    run(async {
        let mut world = World::new(5);
        world.create_ensemble(json!({"storage": {"storageClass": "late"}}));
        world.ensemble.load = true;
        let mut sim = Sim::new(world, Watch::Fresh);
        for _ in 0..40 {
            step_unheard(&mut sim).await;
        }
        {
            let mut world = sim.world.lock();
            assert!(world.ensemble.acknowledged > 0, "clients write");
            world.quota = Some(2);
            delete_claim(&mut world, 3);
            kill(&mut world, 3);
            world.store.remove(&World::pod_key(3));
        }
        for _ in 0..10 {
            step_unheard(&mut sim).await;
        }
        voters(&mut sim.world.lock(), 1);
        for _ in 0..40 {
            step_unheard(&mut sim).await;
        }
    });
}

/// A quota of volume claims with room for the ensemble and nothing else. The claim of the lost member takes up the room of
/// its successor.
#[test]
fn a_damaged_voter_is_replaced_though_the_quota_has_no_room_for_another_claim() {
    run(async {
        let mut sim = ensemble(spec(3, 0)).await;
        {
            let mut world = sim.world.lock();
            world.claims_quota = Some(3);
            world.note("the volume of member 2 is damaged");
            world.damage(2);
        }
        if let Err(why) = sim.converge().await {
            fail(&sim, &why);
        }
    });
}

#[test]
fn a_damaged_voter_is_replaced_though_the_full_volume_of_another_cannot_be_expanded() {
    run(async {
        let start = json!({"voters": {"replicas": 5}, "storage": {"size": "10Gi", "storageClass": "fixed"}});
        let mut sim = ensemble(start).await;
        {
            let mut world = sim.world.lock();
            world.note("the volume of member 1 is full, and that of member 2 is damaged");
            let mut volumes = world.volumes.values_mut();
            let full = volumes.find(|volume| volume.disk.id == Some(1));
            full.unwrap().full = true;
            world.damage(2);
            world.edit_spec(|spec| spec["storage"]["size"] = json!("20Gi"));
        }
        if let Err(why) = sim.until_succeeded(ServerId(2)).await {
            fail(&sim, &why);
        }
    });
}

#[test]
fn voters_are_added_though_the_full_volume_of_an_observer_cannot_be_expanded() {
    run(async {
        let mut start = spec(3, 1);
        start["storage"] = json!({"size": "10Gi", "storageClass": "fixed"});
        let mut sim = ensemble(start).await;
        {
            let mut world = sim.world.lock();
            world.note("the volume of observer 4 is full");
            let mut volumes = world.volumes.values_mut();
            let full = volumes.find(|volume| volume.disk.id == Some(4));
            full.unwrap().full = true;
            world.edit_spec(|spec| spec["storage"]["size"] = json!("20Gi"));
            voters(&mut world, 5);
        }
        sim.steps(120).await.unwrap();
        if sim.world.lock().voters().len() != 5 {
            fail(&sim, "the ensemble does not grow");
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

/// The quota has no room for all claims of a new ensemble, so none of its members has ever run.
#[test]
fn a_new_ensemble_without_room_for_its_claims_can_be_made_smaller() {
    for (first, then) in [(spec(3, 0), spec(1, 0)), (spec(3, 1), spec(3, 0))] {
        run(async {
            let mut world = World::new(5);
            let voters = first["voters"]["replicas"].as_u64().unwrap();
            let members = voters + first["observers"]["replicas"].as_u64().unwrap();
            world.claims_quota = Some(members as usize - 1);
            world.create_ensemble(first);
            let mut sim = Sim::new(world, Watch::Fresh);
            sim.until_said("quota").await.unwrap();
            sim.world.lock().edit_spec(|spec| *spec = then);
            if let Err(why) = sim.converge().await {
                fail(&sim, &why);
            }
        });
    }
}

/// The network to the nodes is back. For up to ten seconds the cluster still calls the pods not ready, because their
/// kubelets have not reported them yet. Nor does the operator reach them.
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

/// Somebody has changed the labels with the roles on the voters' claims.
#[test]
fn voters_whose_claims_call_them_observers_are_replaced() {
    for (count, wanted) in [(1, 0), (3, 0), (3, 1)] {
        run(async {
            let mut sim = ensemble(spec(count, 0)).await;
            observers(&mut sim.world.lock(), wanted);
            for id in 1..=count {
                let mut world = sim.world.lock();
                world.store.edit(&World::claim_key(id), |claim| {
                    claim["metadata"]["labels"]["zookeeper.ensemble.dev/role"] = json!("observer");
                });
            }
            if let Err(why) = sim.converge().await {
                fail(&sim, &why);
            }
        });
    }
}

/// A probe of the user's own says of all members that they do not serve. A query that is lost does not prove it right.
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

/// The status still has the membership from before the promotion.
#[test]
fn drains_leave_a_quorum_though_the_leader_does_not_answer_after_a_promotion() {
    for (from, drained) in [(1, [2, 3]), (3, [1, 4])] {
        run(async {
            let mut sim = ensemble(spec(from, 0)).await;
            voters(&mut sim.world.lock(), 5);
            let before = sim.world.lock().voters();
            for _ in 0..100 {
                if sim.world.lock().voters() == before {
                    sim.step().await.unwrap();
                }
            }
            assert_ne!(sim.world.lock().voters(), before);
            step_without_answer(&mut sim, Mode::Leading).await;
            let evict = |id| sim.world.lock().evict(&World::pod_key(id)).is_ok();
            if drained.into_iter().all(evict) {
                fail(&sim, "drains took two voters, and with them the quorum");
            }
        });
    }
}

/// Lets time pass until member 2 of three has left to be replaced.
pub async fn lose_voter(sim: &mut Sim, lose: fn(&mut World, u32)) {
    lose(&mut sim.world.lock(), 2);
    for _ in 0..200 {
        sim.step().await.unwrap();
        if sim.world.lock().voters().len() == 2 {
            return;
        }
    }
    fail(sim, "member 2 does not leave")
}

/// A drain retries its eviction until the budget allows it.
#[test]
fn a_drain_waits_until_the_third_voter_is_replaced() {
    for lose in [World::damage, delete_claim] {
        run(async {
            let mut sim = ensemble(spec(3, 0)).await;
            lose_voter(&mut sim, lose).await;
            for _ in 0..100 {
                if sim.world.lock().voters().len() == 3 {
                    break;
                }
                if sim.world.lock().evict(&World::pod_key(1)).is_ok() {
                    fail(&sim, "a drain took one of two voters, and the quorum");
                }
                sim.step().await.unwrap();
            }
            sim.converge().await.unwrap_or_else(|why| fail(&sim, &why));
            assert!(sim.world.lock().evict(&World::pod_key(1)).is_ok());
        });
    }
}

/// One of the two others must restart to learn the new password, though their budget allows no eviction.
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
