//! The rules for changes, each where two features meet.

use operator::membership::{Role, ServerId};
use serde_json::{Value, json};

use super::{play, running};
use crate::api_model::World;
use crate::campaign::moves::request;
use crate::campaign::scenarios::{delete_pod, observers, someone, spec};
use crate::campaign::sim::{Sim, ensemble_key};

const CLAIMS: &str = "persistentvolumeclaims";

fn memory(limit: &str) -> Value {
    json!({"requests": {"memory": limit}, "limits": {"memory": limit}})
}

impl Sim {
    fn voter_ids(&self) -> Vec<u32> {
        self.world.lock().voters().iter().map(|id| id.0).collect()
    }

    /// True if the first three pods have this memory.
    fn voters_have(&self, limit: &str) -> bool {
        let all = self.each("pods", "/spec/containers/0/resources/limits/memory");
        all[..3] == [limit; 3]
    }
}

#[test]
fn memory_and_volumes_grow_while_an_observer_has_no_room() {
    for quota in [None, Some(3)] {
        play(async move || {
            let mut sim = running(json!({"resources": memory("64Mi")})).await;
            let pods = sim.each("pods", "/metadata/uid");
            sim.world.lock().quota = quota;
            observers(&mut sim.world.lock(), 1);
            if quota.is_none() {
                sim.edit(|it| it["observers"]["resources"] = json!({"requests": {"cpu": "100"}}));
            }
            sim.steps(15).await?;
            sim.edit(|spec| spec["resources"] = memory("256Mi"));
            sim.until("the voters have it", |it| it.voters_have("256Mi"))
                .await?;
            // A lower limit waits like a restart, and so not for this observer.
            sim.edit(|spec| spec["resources"] = memory("200Mi"));
            sim.edit(|spec| spec["storage"] = json!({"size": "20Gi"}));
            sim.steps(30).await?;
            sim.until("they have less", |it| it.voters_have("200Mi"))
                .await?;
            assert_eq!(sim.each(CLAIMS, "/status/capacity/storage"), ["20Gi"; 4]);
            assert_eq!(sim.each("pods", "/metadata/uid")[..3], pods);
            Ok(())
        });
    }
}

#[test]
fn a_move_begins_with_the_voter_whose_disk_is_full() {
    play(async || {
        let mut sim = running(json!({"storage": {"storageClass": "fixed"}})).await;
        let id = someone(&sim.world.lock(), Some(false));
        for volume in sim.world.lock().volumes.values_mut() {
            volume.full = volume.disk.id == Some(id);
        }
        sim.edit(|spec| spec["storage"] = json!({"storageClass": "fast", "size": "20Gi"}));
        sim.converge().await?;
        sim.assert_event(&format!("replace member {id}: spec.storage has changed"));
        assert_eq!(sim.each(CLAIMS, "/spec/storageClassName"), ["fast"; 3]);
        Ok(())
    });
}

fn move_to_other_nodes(spec: &mut Value) {
    spec["storage"] = json!({"storageClass": "fast"});
    spec["pod"] = json!({"nodeSelector": {"kubernetes.io/hostname": "node-5"}});
}

#[test]
fn a_move_to_other_nodes_restarts_nobody_and_leaves_the_shipper_with_its_volume() {
    play(async || {
        let mut start = spec(3, 2);
        start["tls"] = json!({});
        start["backup"] = json!({"volume": {"size": "1Gi", "storageClass": "local"}});
        let mut sim = running(start).await;
        sim.edit(move_to_other_nodes);
        for _ in 0..250 {
            sim.step().await?;
            let world = sim.world.lock();
            let voters = world.members(Role::Voter).into_iter();
            assert!(voters.filter_map(|id| world.server(id)).count() >= 3);
        }
        assert!(sim.is_ready(), "{}", sim.status()["plan"]);
        assert_eq!(sim.each(CLAIMS, "/spec/storageClassName")[1..], ["fast"; 5]);
        assert!(
            !sim.each("events", "/reason")
                .contains(&json!("RestartMember"))
        );
        let shipper = sim.object("pods", "demo-backup");
        assert!(shipper.is_object() && shipper["spec"]["nodeSelector"].is_null());
        Ok(())
    });
}

#[test]
fn an_outgoing_voter_that_loses_its_pod_returns_to_the_former_nodes() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let id = someone(&sim.world.lock(), Some(false));
        let pod = |sim: &Sim| sim.object("pods", &format!("demo-{id}"));
        let old = pod(&sim)["metadata"]["uid"].take();
        sim.edit(move_to_other_nodes);
        delete_pod(&mut sim.world.lock(), id);
        sim.until("it is back", |sim| {
            pod(sim)["metadata"]["uid"] != old && sim.world.lock().serves(ServerId(id))
        })
        .await?;
        assert!(pod(&sim)["spec"]["nodeSelector"].is_null());
        sim.converge().await
    });
}

#[test]
fn a_move_to_other_nodes_may_be_ordered_during_a_suspension() {
    play(async || {
        let mut sim = running(json!({"storage": {"storageClass": "local"}})).await;
        sim.edit(|spec| spec["suspended"] = json!(true));
        sim.until_said("suspended by").await?;
        sim.edit(move_to_other_nodes);
        sim.edit(|spec| spec["suspended"] = json!(false));
        sim.converge().await?;
        assert!(
            !sim.each("events", "/reason")
                .contains(&json!("RestartMember"))
        );
        Ok(())
    });
}

#[test]
fn the_last_old_voter_stays_until_the_backup_has_its_log_or_a_gap_is_allowed() {
    let ways_out: [fn(&mut World); 2] = [
        |world| world.tasks.bucket_is_away = false,
        |world| world.edit_spec(|spec| spec["backup"]["allowGap"] = json!(true)),
    ];
    play(async move || {
        let mut sim = running(json!({"backup": {"url": "s3://bucket"}})).await;
        // In the second move, no founder is left.
        for (way_out, class) in ways_out.into_iter().zip(["fast", "standard"]) {
            sim.steps(5).await?;
            sim.world.lock().tasks.bucket_is_away = true;
            sim.edit(|spec| spec["storage"] = json!({"storageClass": class}));
            sim.until("it waits", |it| {
                it.world.lock().says("waiting for the backup")
            })
            .await?;
            sim.steps(20).await?;
            let classes = sim.each(CLAIMS, "/spec/storageClassName");
            assert_eq!(classes.iter().filter(|it| **it != class).count(), 1);
            assert_eq!(sim.voter_ids().len(), 4);
            way_out(&mut sim.world.lock());
            sim.until_ready().await?;
            assert_eq!(sim.each(CLAIMS, "/spec/storageClassName"), [class; 3]);
        }
        Ok(())
    });
}

#[test]
fn the_address_of_a_former_voter_always_leads_to_a_voter() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        request(&mut sim.world.lock(), 1);
        sim.until("it has left", |it| it.is_ready() && it.voter_ids() != [1])
            .await?;
        sim.assert_event("because the replacement of member 1 was requested");
        for count in [1, 0, 1] {
            observers(&mut sim.world.lock(), count);
            sim.converge().await?;
        }
        assert_eq!(sim.world.lock().members(Role::Observer), [ServerId(4)]);
        // Its id goes to a future voter that cannot start.
        sim.world.lock().quota = Some(2);
        sim.edit(|spec| spec["voters"]["replicas"] = json!(3));
        sim.steps(10).await?;
        assert!(sim.object(CLAIMS, "data-demo-1").is_object());
        let voter = format!("demo-{}", sim.voter_ids()[0]);
        assert!(sim.world.lock().behind("demo-1").contains(&voter));
        Ok(())
    });
}

#[test]
fn to_stop_naming_a_class_moves_only_if_it_is_not_the_default() {
    for (class, stays) in [("standard", true), ("fast", false)] {
        play(async move || {
            let mut sim = running(json!({"storage": {"storageClass": class}})).await;
            let before = sim.each(CLAIMS, "/metadata/uid");
            sim.edit(|spec| spec["storage"] = json!({}));
            sim.converge().await?;
            assert_eq!(sim.each(CLAIMS, "/metadata/uid") == before, stays);
            Ok(())
        });
    }
}

#[test]
fn a_held_claim_holds_up_nothing_else() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let hold = |sim: &Sim, finalizers: Value| {
            let store = &mut sim.world.lock().store;
            store.edit(&World::claim_key(1), |it| {
                it["metadata"]["finalizers"] = finalizers
            });
        };
        hold(&sim, json!(["example.com/snapshot"]));
        request(&mut sim.world.lock(), 1);
        let waits = |sim: &Sim| sim.world.lock().says("waiting for the claims of member 1");
        sim.until("only the claim is left", waits).await?;
        sim.edit(|spec| spec["storage"] = json!({"size": "20Gi"}));
        sim.steps(10).await?;
        assert_eq!(
            sim.each(CLAIMS, "/status/capacity/storage")[1..],
            ["20Gi"; 3]
        );
        hold(&sim, json!([]));
        sim.converge().await
    });
}

#[test]
fn a_suspended_ensemble_refuses_what_its_data_does_not_fit() {
    play(async || {
        let mut sim = running(json!({"resources": memory("512Mi")})).await;
        sim.edit(|spec| spec["suspended"] = json!(true));
        sim.until_said("suspended by").await?;
        let size = json!({"treeBytes": 75 << 20, "diskBytes": 1 << 30});
        sim.world
            .lock()
            .store
            .edit(&ensemble_key(), |it| it["status"]["dataSize"] = size);
        sim.steps(3).await?;
        sim.edit(|spec| spec["resources"] = memory("128Mi"));
        sim.until_said("128Mi cannot hold the data of the voters; choose at least 167Mi")
            .await?;
        sim.edit(|spec| spec["resources"] = memory("167Mi"));
        sim.until("it is accepted", |it| it.warning("Stalled").is_none())
            .await?;
        sim.edit(|spec| spec["storage"] = json!({"size": "1Gi"}));
        sim.until_said("1Gi cannot hold the data").await
    });
}

#[test]
fn an_attributes_class_reaches_existing_volumes_and_those_of_successors() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = sim.each(CLAIMS, "/metadata/uid");
        let classes = |sim: &Sim| sim.each(CLAIMS, "/spec/volumeAttributesClassName");
        sim.edit(|spec| spec["storage"] = json!({"volumeAttributesClass": "gold"}));
        sim.converge().await?;
        assert_eq!(classes(&sim), ["gold"; 3]);
        assert_eq!(sim.each(CLAIMS, "/metadata/uid"), before);
        request(&mut sim.world.lock(), 1);
        sim.until("it has a successor", |it| classes(it).len() == 4)
            .await?;
        assert_eq!(classes(&sim), ["gold"; 4]);
        Ok(())
    });
}

#[test]
fn the_event_and_the_status_name_the_field_that_causes_a_restart() {
    play(async || {
        // The log level restarts nobody.
        let config = json!({"maxClientCnxns": "70", "logLevel": "DEBUG"});
        let pod = json!({"securityContext": {"fsGroup": 2000}});
        for (field, value, name) in [
            ("image", json!("node:2"), "image"),
            ("config", config, "config.maxClientCnxns"),
            ("pod", pod, "pod.securityContext"),
        ] {
            let mut sim = running(spec(3, 1)).await;
            sim.edit(|spec| spec[field] = value.clone());
            sim.until("it begins", |it| {
                it.status()["operation"]["cause"] == "SpecChanged"
            })
            .await?;
            let words = format!("restart member 4, because {name} has changed in the spec");
            assert_eq!(sim.status()["operation"]["message"], words);
            sim.assert_event(&words);
        }
        Ok(())
    });
}
