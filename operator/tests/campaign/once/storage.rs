//! Mistakes in `storage` and their correction, annotations of claims, and members without volumes.

use operator::kubernetes::objects::names;
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::api_model::{Crash, World};
use crate::campaign::scenarios::{delete_ensemble, delete_pod, forget_ensemble, spec};
use crate::campaign::sim::Sim;

const CLAIMS: &str = "persistentvolumeclaims";

#[test]
fn claims_that_were_never_bound_follow_the_corrected_manifest() {
    play(async || {
        let absent = json!({"storageClass": "absent"});
        for (voters, wrong, right) in [
            (3, absent.clone(), json!({"storageClass": "fast"})),
            (1, absent.clone(), json!({})),
            (1, absent.clone(), json!({"ephemeral": true})),
            (1, json!({"size": "9000Gi"}), json!({"size": "9Gi"})),
        ] {
            let mut sim = applied(
                json!({"voters": {"replicas": voters}, "storage": wrong}),
                |_| {},
            );
            sim.until_said("cannot be scheduled").await?;
            let class = wrong["storageClass"].as_str().unwrap_or("standard");
            assert!(
                sim.status()["plan"]["blockedBy"][0]
                    .as_str()
                    .unwrap()
                    .contains(&format!("storage class {class:?}"))
            );
            assert_eq!(sim.status()["boundStorage"], Value::Null);
            sim.edit(|spec| spec["storage"] = right);
            sim.until_ready().await?;
            assert_eq!(sim.status()["boundStorage"], json!(["voters"]));
        }
        Ok(())
    });
}

#[test]
fn a_wrong_class_of_the_log_is_corrected_wherever_the_operator_dies() {
    play(async || {
        let mut sim = applied(
            json!({"voters": {"replicas": 1}, "storage": {"log": {"storageClass": "absent"}}}),
            |_| {},
        );
        sim.until_said("claim log-demo-1 waits").await?;
        sim.edit(|spec| spec["storage"]["log"] = json!({}));
        sim.until("the pod is gone", |it| it.each("pods", "").is_empty())
            .await?;
        let mut halfway = 0;
        for after in 0..depth::pick(24, 60) {
            let mut world = sim.world.lock().clone();
            world.crash = Some(Crash {
                after,
                carried_out: true,
            });
            let mut sim = Sim::new(world, sim.watch);
            sim.step().await?;
            let is_halfway = sim.each(CLAIMS, "").len() == 1;
            halfway += usize::from(is_halfway);
            if is_halfway || depth::is_long() {
                sim.converge().await?;
            }
        }
        assert!(halfway > 0, "no operator died between the two claims");
        Ok(())
    });
}

#[test]
fn a_wrong_class_of_the_observers_is_corrected_and_bound_claims_stay() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        let kept = sim.each(CLAIMS, "/metadata/uid");
        sim.edit(|spec| {
            spec["observers"] = json!({"replicas": 1, "storage": {"storageClass": "absent"}})
        });
        sim.until_said("claim data-demo-2 waits").await?;
        assert_eq!(sim.status()["boundStorage"], json!(["voters"]));
        sim.edit(|spec| {
            spec["observers"]["storage"]["storageClass"] = json!("fast");
        });
        sim.converge().await?;
        assert_eq!(
            sim.each(CLAIMS, "/spec/storageClassName"),
            ["standard", "fast"]
        );
        assert_eq!(sim.each(CLAIMS, "/metadata/uid")[0], kept[0]);
        Ok(())
    });
}

#[test]
fn an_unbound_claim_is_made_anew_unless_it_may_get_data() {
    type Edit = fn(&mut Value);
    let cases: [(Edit, bool); 4] = [
        (
            |it| {
                drop(
                    it["metadata"]["annotations"]
                        .as_object_mut()
                        .unwrap()
                        .remove(names::ORDERED),
                )
            },
            false,
        ),
        (
            |it| it["spec"]["dataSource"] = json!({"kind": "VolumeSnapshot", "name": "s"}),
            true,
        ),
        (
            |it| it["metadata"]["annotations"][names::HOME] = json!("ns/original"),
            true,
        ),
        (
            |it| it["metadata"]["annotations"][names::VOTED] = json!("true"),
            true,
        ),
    ];
    play(async move || {
        for (edit, stays) in cases {
            let mut sim = applied(
                json!({"voters": {"replicas": 1}, "storage": {"storageClass": "absent"}}),
                |_| {},
            );
            sim.until_said("waits for a volume").await?;
            sim.world.lock().store.edit(&World::claim_key(1), edit);
            sim.edit(|spec| spec["storage"]["storageClass"] = json!("fast"));
            sim.steps(6).await?;
            assert_eq!(
                sim.each(CLAIMS, "/spec/storageClassName"),
                [if stays { "absent" } else { "fast" }]
            );
        }
        Ok(())
    });
}

#[test]
fn an_expansion_that_the_driver_refuses_is_reported_and_corrected() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        sim.edit(|spec| spec["storage"]["size"] = json!("9000Gi"));
        sim.until_said("asks for 9000Gi and has 10Gi").await?;
        // Kubernetes would refuse to lower the request that far.
        sim.edit(|spec| spec["storage"]["size"] = json!("10Gi"));
        sim.until_ready().await?;
        assert!(
            sim.warning("ExpansionPending")
                .unwrap()
                .contains("a size above 10Gi")
        );
        assert_eq!(sim.status()["summary"]["reason"], "VolumeNotExpanded");
        let waits = json!([{"type": "FileSystemResizePending", "status": "True"}]);
        sim.world.lock().store.edit(&World::claim_key(1), |it| {
            it["status"]["conditions"] = waits
        });
        sim.until_said("change spec.restartedAt").await?;
        sim.edit(|spec| spec["storage"]["size"] = json!("100Gi"));
        sim.converge().await?;
        assert_eq!(sim.each(CLAIMS, "/status/capacity/storage"), ["100Gi"]);
        assert_eq!(sim.warning("ExpansionPending"), None);
        Ok(())
    });
}

#[test]
fn existing_claims_get_their_annotations_and_keep_those_of_others() {
    play(async || {
        let [(compare, _), (sync, _)] = names::NOT_ARGOS;
        let mut sim = running(
            json!({"voters": {"replicas": 1}, "storage": {"annotations": {"a": "1", "b": "1"}}}),
        )
        .await;
        sim.world.lock().store.edit(&World::claim_key(1), |claim| {
            let said = &mut claim["metadata"]["annotations"];
            assert_eq!([&said["a"], &said[sync]], ["1", "Prune=false,Delete=false"]);
            said.as_object_mut().unwrap().remove(compare);
            said[sync] = json!("Delete=confirm");
            said["theirs"] = json!("x");
        });
        sim.edit(|spec| {
            spec["storage"]["annotations"] = json!({"b": "1"});
            spec["voters"]["storage"]["annotations"] = json!({"b": "2"});
        });
        sim.converge().await?;
        let said = &sim.object(CLAIMS, "data-demo-1")["metadata"]["annotations"];
        assert_eq!(
            json!(["a", "b", "theirs", compare, sync, names::VOTED].map(|key| &said[key])),
            json!([
                null,
                "2",
                "x",
                "IgnoreExtraneous",
                "Delete=confirm,Prune=false",
                "true"
            ])
        );
        Ok(())
    });
}

/// The model checks at each moment that a majority has all acknowledged writes.
#[test]
fn members_without_volumes_restart_and_scale_without_a_loss() {
    play(async || {
        let mut sim = applied(
            json!({"voters": {"replicas": 1}, "storage": {"ephemeral": true}}),
            |_| {},
        );
        sim.until_ready().await?;
        assert!(
            sim.warning("Ephemeral")
                .unwrap()
                .contains("begins again empty")
        );
        sim.edit(|spec| spec["voters"]["replicas"] = json!(3));
        sim.until_ready().await?;
        sim.edit(|spec| spec["image"] = json!("node:2"));
        sim.until_ready().await?;
        assert_eq!(sim.world.lock().holders().len(), 3);
        assert_eq!(sim.each("pods", "/spec/containers/0/image"), ["node:2"; 3]);
        assert!(sim.each(CLAIMS, "").is_empty());
        sim.edit(|spec| spec["voters"]["replicas"] = json!(1));
        sim.until_ready().await?;
        assert_eq!(sim.each("configmaps", "").len(), 3);

        let last = sim.world.lock().voters()[0].0;
        delete_pod(&mut sim.world.lock(), last);
        forget_ensemble(&mut sim.world.lock());
        sim.until_ready().await?;
        delete_ensemble(&mut sim.world.lock());
        forget_ensemble(&mut sim.world.lock());
        sim.steps(3).await?;
        assert!(sim.each("configmaps", "").is_empty());
        Ok(())
    });
}

#[test]
fn a_member_with_a_volume_is_never_started_without_it() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        sim.edit(|spec| spec["storage"]["ephemeral"] = json!(true));
        delete_pod(&mut sim.world.lock(), 1);
        sim.steps(8).await?;
        assert!(
            sim.warning("Stalled")
                .unwrap()
                .contains("storage.ephemeral: false")
        );
        assert!(sim.each("pods", "").is_empty());
        assert_eq!(sim.each(CLAIMS, "/metadata/ownerReferences"), [Value::Null]);
        sim.edit(|spec| spec["storage"]["ephemeral"] = json!(false));
        sim.converge().await
    });
}

#[test]
fn a_volume_attributes_class_that_the_cluster_drops_is_reported_and_set_after_its_upgrade() {
    play(async || {
        let mut sim = running(json!({})).await;
        sim.world.lock().policies.drops_attributes = true;
        sim.edit(|spec| spec["storage"] = json!({"volumeAttributesClass": "gold"}));
        let is_reported = |sim: &Sim| sim.warning("VolumeAttributesIgnored").is_some();
        sim.until("it is reported", is_reported).await?;
        sim.world.lock().ensemble.load = false;
        sim.rest().await?;
        assert!(sim.is_ready());
        sim.world.lock().policies.drops_attributes = false;
        sim.world.lock().store.now += k8s_openapi::jiff::SignedDuration::from_mins(10);
        sim.until("it is over", |sim| !is_reported(sim)).await?;
        let classes = sim.each("persistentvolumeclaims", "/spec/volumeAttributesClassName");
        assert_eq!(classes, ["gold"; 3]);
        Ok(())
    });
}
