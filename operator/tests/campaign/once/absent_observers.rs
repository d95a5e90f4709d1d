//! An observer that is down or pending holds up nothing but itself. Each way to be down meets each
//! thing that must go on.

use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::{play, running};
use crate::api_model::World;
use crate::campaign::process::Watch;
use crate::campaign::scenarios::{delete_pod, kill, observers, someone, voters};
use crate::campaign::sim::Sim;

/// What a user or the cluster does, and the sign that it is carried out. That gets the status from
/// before.
type Task = (&'static str, fn(&mut World), fn(&World, &Value) -> bool);

const TASKS: [Task; 7] = [
    (
        "a drain",
        |_| {},
        |world, _| world.may_evict(&World::pod_key(4)).is_ok(),
    ),
    (
        "a new CA",
        |world| {
            world.edit_spec(|it| it["tls"] = json!({"clients": "Disabled", "caRenewedAt": "1"}));
        },
        |world, before| {
            let trusted = &status(world)["tls"]["trusted"];
            trusted[1].is_null() && *trusted != before["tls"]["trusted"]
        },
    ),
    (
        "a rollout",
        |world| world.edit_spec(|it| it["image"] = json!("node:2")),
        |world, before| {
            let has_it = |id: &ServerId| image(world, id.0) == "node:2" && world.serves(*id);
            let observers = world.members(Role::Observer);
            world.voters().iter().all(has_it)
                && before["readyObservers"] == observers.into_iter().filter(has_it).count()
        },
    ),
    (
        "a repair",
        |world| world.damage(someone(world, Some(false))),
        |world, before| {
            before["membership"]["voters"] != status(world)["membership"]["voters"]
                && serving_voters(world) == 3
        },
    ),
    ("a voter's slow end", end_slowly, |world, _| {
        let pod = world.store.find(&World::pod_key(1));
        pod.is_some_and(|it| it["metadata"]["deletionTimestamp"].is_null())
            && serving_voters(world) == 3
    }),
    (
        "more voters",
        |world| voters(world, 5),
        |world, _| serving_voters(world) == 5,
    ),
    (
        "another leader",
        |world| {
            let epoch = world.ensemble.epoch;
            world.edit_spec(|it| it["moveLeaderOfEpoch"] = json!(epoch));
        },
        |world, before| world.leader().is_some_and(|id| before["leader"] != id.0),
    ),
];

fn status(world: &World) -> &Value {
    &world.ensemble_object().unwrap()["status"]
}

fn image(world: &World, id: u32) -> Value {
    let pod = world.store.find(&World::pod_key(id));
    pod.map_or(Value::Null, |it| {
        it["spec"]["containers"][0]["image"].clone()
    })
}

fn serving_voters(world: &World) -> usize {
    let voters = world.voters().into_iter();
    voters.filter(|id| world.serves(*id)).count()
}

/// A finalizer keeps the pod after its containers have ended, when a quota no longer counts it.
fn end_slowly(world: &mut World) {
    set_finalizers(world, json!(["example.com/slow"]));
    delete_pod(world, 1);
}

fn set_finalizers(world: &mut World, all: Value) {
    let edit = |pod: &mut Value| pod["metadata"]["finalizers"] = all;
    world.store.edit(&World::pod_key(1), edit);
}

/// Members 1 to 3 vote, and 4 to 6 observe. Member 5 has a node for itself. A quick run plays only
/// the first `quick` tasks.
fn nothing_waits_for(quick: usize, obstacle: fn(&mut World)) {
    play(async move || {
        let spec = json!({"observers": {"replicas": 3}});
        let mut sim = running(spec).await;
        obstacle(&mut sim.world.lock());
        sim.steps(30).await?;
        assert!(!sim.is_ready());
        let before = sim.status();
        let start = sim.world.lock().clone();
        let mut held_up = Vec::new();
        for (name, act, is_done) in TASKS.into_iter().take(depth::pick(quick, TASKS.len())) {
            let mut sim = Sim::new(start.clone(), Watch::Fresh);
            act(&mut sim.world.lock());
            if name == "a voter's slow end" {
                sim.steps(45).await?;
                set_finalizers(&mut sim.world.lock(), json!([]));
            }
            let done = sim.until(name, |sim| is_done(&sim.world.lock(), &before));
            held_up.extend(done.await.err());
        }
        assert!(held_up.is_empty(), "{}", held_up.join("\n"));
        Ok(())
    });
}

#[test]
fn nothing_waits_for_observers_that_find_no_node() {
    nothing_waits_for(3, |world| {
        world.fits_on_no_node = [7, 8].into();
        observers(world, 5);
    });
}

#[test]
fn nothing_waits_for_observers_beyond_a_quota() {
    nothing_waits_for(7, |world| {
        world.quota = Some(6);
        observers(world, 5);
    });
}

#[test]
fn nothing_waits_for_an_observer_on_a_lost_node() {
    nothing_waits_for(2, |world| world.set_lost("node-5", Some(true)));
}

#[test]
fn nothing_waits_for_an_observer_that_keeps_crashing() {
    nothing_waits_for(1, |world| {
        for volume in world.volumes.values_mut() {
            volume.has_io_errors = volume.disk.id == Some(5);
        }
        kill(world, 5);
    });
}

#[test]
fn a_drain_takes_all_observers_of_a_node_though_their_volumes_stay_there() {
    play(async || {
        let spec = json!({"observers": {"replicas": 8}, "storage": {"storageClass": "local"}, "updatePolicy": {"maxObserversAtOnce": 1}});
        let mut sim = running(spec).await;
        let node_of = |id| sim.object("pods", &format!("demo-{id}"))["spec"]["nodeName"].take();
        let shares_node = |id: &u32| (4..*id).any(|other| node_of(other) == node_of(*id));
        let node = node_of((4..=11).find(shares_node).unwrap());
        let node = node.as_str().unwrap();
        let pods = sim.world.lock().pods_on(node);
        sim.world.lock().machines.get_mut(node).unwrap().cordoned = true;
        for pod in pods {
            sim.until("it is evicted", |sim| sim.world.lock().evict(&pod).is_ok())
                .await?;
        }
        Ok(())
    });
}

#[test]
fn a_bad_edit_costs_one_member_also_beside_pending_observers() {
    for edit in [
        json!({"image": "missing:1"}),
        json!({"resources": {"requests": {"cpu": "100"}}}),
    ] {
        play(async move || {
            let mut sim = running(json!({"observers": {"replicas": 8}})).await;
            sim.world.lock().fits_on_no_node = (12..=14).collect();
            observers(&mut sim.world.lock(), 11);
            sim.steps(15).await?;
            sim.edit(|spec| {
                spec.as_object_mut()
                    .unwrap()
                    .extend(edit.as_object().unwrap().clone())
            });
            sim.steps(50).await?;
            let world = sim.world.lock();
            let serving = (1..=11).filter(|id| world.serves(ServerId(*id)));
            assert_eq!(serving.count(), 10, "{edit}");
            Ok(())
        });
    }
}

/// The scheduler would give them the room that the voter's pod leaves.
#[test]
fn pending_observers_leave_the_queue_while_a_voter_changes_its_pod() {
    play(async || {
        let mut sim = running(json!({})).await;
        sim.world.lock().fits_on_no_node = [4].into();
        observers(&mut sim.world.lock(), 1);
        sim.until_said("cannot be scheduled").await?;
        delete_pod(&mut sim.world.lock(), 1);
        let has_pod = |sim: &Sim, name| sim.object("pods", name).is_object();
        sim.until("the voter's pod is gone", |sim| !has_pod(sim, "demo-1"))
            .await?;
        assert!(!has_pod(&sim, "demo-4"));
        sim.until("both have one", |sim| {
            has_pod(sim, "demo-1") && has_pod(sim, "demo-4")
        })
        .await
    });
}
