//! Which edits replace members, and what the replacement may cost.

use operator::kubernetes::objects::names;
use operator::membership::{Role, ServerId};
use serde_json::json;

use super::{play, running};
use crate::api_model::World;
use crate::campaign::moves::request;
use crate::campaign::policies::{pods_with_sidecar, sidecar};
use crate::campaign::scenarios::{someone, spec};

const CLAIMS: &str = "persistentvolumeclaims";

#[test]
fn smaller_volumes_never_leave_fewer_members_even_if_old_data_is_kept() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        sim.edit(|spec| spec["storage"] = json!({"size": "5Gi", "whenScaledDown": "Retain"}));
        sim.until("all have moved", |sim| {
            for (role, count) in [(Role::Voter, 3), (Role::Observer, 1)] {
                let world = sim.world.lock();
                let running = world
                    .members(role)
                    .into_iter()
                    .filter(|id| world.server(*id).is_some());
                assert!(running.count() >= count, "{}", world.trace());
            }
            sim.is_ready()
        })
        .await?;
        assert_eq!(
            sim.each(CLAIMS, "/status/capacity/storage"),
            [["10Gi"; 4], ["5Gi"; 4]].concat()
        );
        assert_eq!(sim.world.lock().voters(), [5, 6, 7].map(ServerId));
        assert_eq!(sim.status()["leaderChanges"]["unplanned"], 0);
        sim.converge().await
    });
}

#[test]
fn only_an_edit_that_needs_other_volumes_moves_anything() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        let before = sim.each(CLAIMS, "/metadata/uid");
        // As format 4 stores it.
        sim.world.lock().store.edit(&World::claim_key(1), |it| {
            it["metadata"]["annotations"]
                .as_object_mut()
                .unwrap()
                .remove(names::FITTED)
                .unwrap();
        });
        for storage in [
            json!({"size": "5Gi"}),
            json!({"size": "6Gi", "storageClass": "standard"}),
            json!({}),
        ] {
            sim.edit(|spec| spec["storage"] = storage);
            sim.converge().await?;
            assert_eq!(sim.each(CLAIMS, "/metadata/uid"), before);
        }
        sim.edit(|spec| spec["storage"]["size"] = json!("1Mi"));
        sim.until_said("spec.storage.size: 1Mi cannot hold the data")
            .await?;
        sim.steps(5).await?;
        assert_eq!(sim.each(CLAIMS, "/metadata/uid"), before);
        Ok(())
    });
}

#[test]
fn a_voter_with_a_bad_disk_is_replaced_on_request() {
    play(async || {
        let mut sim = running(json!({"repair": {"replaceDamaged": false}})).await;
        let id = someone(&sim.world.lock(), Some(false));
        sim.world.lock().damage(id);
        sim.until_said("needs help").await?;
        request(&mut sim.world.lock(), id);
        sim.converge().await
    });
}

#[test]
fn successors_spread_no_bad_template() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| {
            *spec = json!({"pod": sidecar("fails-after:28"), "storage": {"storageClass": "fast"}})
        });
        sim.steps(80).await?;
        assert_eq!(pods_with_sidecar(&sim.world.lock()), 1);
        sim.edit(|spec| spec["pod"] = json!({}));
        sim.converge().await
    });
}

#[test]
fn a_single_voter_stays_until_a_successor_has_proved_the_template() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        sim.edit(|spec| {
            spec["pod"] = sidecar("fails-after:28");
            spec["storage"] = json!({"storageClass": "fast"});
        });
        sim.steps(50).await?;
        assert!(sim.world.lock().voters().contains(&ServerId(1)));
        let spread = &sim.object("pods", "demo-2")["spec"]["topologySpreadConstraints"][0];
        assert_eq!(
            spread["labelSelector"]["matchExpressions"],
            json!([{"key": names::ID, "operator": "NotIn", "values": ["1"]}])
        );
        sim.edit(|spec| spec["pod"] = json!({}));
        sim.until("one is left", |it| it.world.lock().voters().len() == 1)
            .await?;
        let last = sim.world.lock().voters()[0];
        assert!(sim.object("pods", &format!("demo-{last}"))["spec"]["containers"][1].is_null());
        sim.converge().await
    });
}

#[test]
fn a_mistyped_class_is_refused_and_a_voter_without_a_successor_is_missed() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["storage"] = json!({"storageClass": "typo"}));
        sim.until_said("there is no storage class").await?;
        assert_eq!(sim.each(CLAIMS, "").len(), 3);
        sim.edit(|spec| spec["storage"] = json!({"storageClass": "absent"}));
        sim.world.lock().damage(1);
        sim.until_said("2 of 2 voters are healthy; the manifest asks for 3")
            .await?;
        assert!(sim.warning("Degraded").is_some());
        Ok(())
    });
}
