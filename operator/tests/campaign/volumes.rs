//! Volumes and claims that are lost, emptied, refused or mislabelled.

use operator::membership::ServerId;
use serde_json::json;

use super::api_model::{Key, World};
use super::losses::{delete_claim, empty};
use super::model::run;
use super::nodes::{node_of, set_full};
use super::process::Watch;
use super::scenarios::{
    Scenario, Then, converge, delete_pod, kill, observers, scenario, someone, spec, then, voters,
};
use super::setup::{ensemble, fail, step_unheard};
use super::sim::Sim;

/// Volumes that cannot be expanded or reached.
pub fn unusable() -> Vec<Scenario> {
    vec![
        scenario(
            "a size that the storage refuses, and taken back",
            json!({"storage": {"size": "10Gi", "storageClass": "fixed"}}),
            vec![
                then(
                    "too much",
                    |world| world.edit_spec(|spec| spec["storage"]["size"] = json!("20Gi")),
                    Then::Say("must support resize"),
                ),
                converge("taken back", |world| {
                    world.edit_spec(|spec| spec["storage"]["size"] = json!("10Gi"))
                }),
            ],
        ),
        scenario(
            "local volumes, a full node and one that is gone for good",
            json!({"storage": {"storageClass": "local"}, "repair": {"afterNodeLost": "60s"}}),
            vec![
                then(
                    "full",
                    |world| {
                        let follower = someone(world, Some(false));
                        set_full(world, &node_of(world, follower), true);
                        delete_pod(world, follower);
                    },
                    Then::Wait(5),
                ),
                converge("room again", |world| {
                    let kept = |id| world.store.find(&World::claim_key(id)).is_some();
                    assert!((1..=3).all(kept), "a volume was thrown away");
                    let names: Vec<String> = world.machines.keys().cloned().collect();
                    names.iter().for_each(|name| set_full(world, name, false));
                }),
                converge("gone", |world| {
                    let node = node_of(world, someone(world, Some(false)));
                    world.remove_node(&node);
                }),
            ],
        ),
    ]
}

/// So many disks are emptied that no majority has the data. Starting over would hide the loss, or
/// destroy the data that one member still has.
pub fn emptied() -> Vec<Scenario> {
    vec![
        scenario(
            "the first two of three are emptied",
            spec(1, 0),
            vec![
                converge("others join it", |world| voters(world, 3)),
                then("the kubelets look at the files", |_| {}, Then::Pass(10)),
                then("empty", |world| empty(world, &[1, 2]), Then::Pass(30)),
                then("people are told", |_| {}, Then::Say("QuorumLost")),
            ],
        ),
        scenario(
            "all are emptied",
            spec(3, 0),
            vec![
                then("the kubelets look at the files", |_| {}, Then::Pass(10)),
                then("empty", |world| empty(world, &[1, 2, 3]), Then::Pass(30)),
                then("people are told", |_| {}, Then::Say("QuorumLost")),
            ],
        ),
    ]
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

/// One of the first volumes is lost, and its successor has never been used. That is no proof that
/// there is no history.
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

/// A quota of volume claims with room for the ensemble and nothing else. The claim of the lost
/// member takes up the room of its successor.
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
