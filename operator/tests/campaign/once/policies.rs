//! Repairs and rollouts in a cluster with quotas, policies and sidecars.

use std::time::Duration;

use operator::kubernetes::context::ReconcileCache;
use operator::kubernetes::pass::pause;
use operator::membership::ServerId;
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::api_model::Key;
use crate::campaign::policies::{pods_with_sidecar, sidecar};
use crate::campaign::process::Watch;
use crate::campaign::recovery::with_backup;
use crate::campaign::scenarios::{delete, delete_ensemble, delete_pod, spec};

const UID: &str = "/metadata/uid";

#[test]
fn a_plain_restart_waits_for_no_canary_and_a_change_for_one() {
    play(async || {
        let mut waits = Vec::new();
        for edit in [
            json!({"restartedAt": "1"}),
            json!({"image": "node:2", "updatePolicy": {"minReadySeconds": 0}}),
            json!({"image": "node:2"}),
        ] {
            let mut sim = running(spec(3, 0)).await;
            sim.edit(|spec| *spec = edit);
            sim.until_ready().await?;
            waits.push(sim.counts.passes * 2);
        }
        assert_eq!(waits, [waits[0], waits[0], waits[0] + 30]);
        Ok(())
    });
}

#[test]
fn a_pod_that_is_lost_at_any_moment_of_a_canary_gets_what_worked() {
    play(async || {
        for moment in [1, 5, 12, 30] {
            let mut sim = running(spec(3, 0)).await;
            sim.edit(|spec| spec["pod"] = sidecar("fails-after:28"));
            sim.steps(moment).await?;
            delete_pod(&mut sim.world.lock(), 2);
            sim.steps(40).await?;
            assert_eq!(pods_with_sidecar(&sim.world.lock()), 1, "at {moment}");
            assert!(sim.world.lock().serves(ServerId(2)));
            assert!(sim.warning("Stalled").unwrap().contains("pod.overrides"));
        }
        Ok(())
    });
}

#[test]
fn a_sidecar_that_fails_after_its_canary_stops_the_rollout_too() {
    play(async || {
        let mut sim = running(spec(5, 0)).await;
        sim.edit(|spec| spec["pod"] = sidecar("fails-after:50"));
        sim.steps(100).await?;
        assert_eq!(pods_with_sidecar(&sim.world.lock()), 2);
        Ok(())
    });
}

#[test]
fn a_release_whose_image_is_refused_stops_nobody_and_lost_pods_return() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let before = sim.each("pods", UID);
        sim.world.lock().forbids = |_, _, it| it["spec"]["containers"][0]["image"] == "node:2";
        sim.world.lock().settings.node_image = "node:2".into();
        sim.restart(Watch::Fresh);
        sim.until_said("BadTemplate").await?;
        assert_eq!(sim.each("pods", UID), before);
        delete_pod(&mut sim.world.lock(), 2);
        sim.steps(25).await?;
        assert!(sim.world.lock().serves(ServerId(2)));
        Ok(())
    });
}

#[test]
fn the_error_of_another_object_does_not_slow_down_a_repair() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        delete(&mut sim.world.lock(), &Key::new("configmaps", "ns", "demo"));
        sim.create("configmaps", "demo", json!({}));
        sim.steps(20).await?;
        delete_pod(&mut sim.world.lock(), 1);
        sim.until_said("start member 1\",\"summary").await?;
        let outcome = sim.last.take().unwrap();
        assert!(outcome.shared.is_some());
        assert_eq!(
            pause(&Ok(outcome), &ReconcileCache::default()),
            Duration::from_millis(200)
        );
        Ok(())
    });
}

#[test]
fn the_shipper_gives_way_to_voters() {
    play(async || {
        let mut sim = running(with_backup()).await;
        sim.world.lock().quota = Some(3);
        delete_pod(&mut sim.world.lock(), 1);
        sim.until_ready().await?;
        sim.assert_event("the shipper gives way to member 1");
        sim.edit(|spec| spec["restartedAt"] = json!("1"));
        sim.until("all have restarted", |sim| {
            assert_eq!(sim.object("pods", "demo-backup"), Value::Null);
            sim.is_ready()
        })
        .await?;
        sim.world.lock().quota = None;
        sim.until("it is back", |sim| {
            sim.object("pods", "demo-backup").is_object()
        })
        .await
    });
}

#[test]
fn orphaned_pods_are_adopted_as_they_run() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        let before = sim.each("pods", UID);
        for resource in ["pods", "configmaps", "secrets", "services"] {
            let mut world = sim.world.lock();
            for key in Vec::from_iter(world.store.all(resource).map(|(key, _)| key.clone())) {
                world
                    .store
                    .edit(&key, |it| it["metadata"]["ownerReferences"] = Value::Null);
            }
        }
        delete_ensemble(&mut sim.world.lock());
        sim.world.lock().create_ensemble(spec(3, 1));
        sim.converge().await?;
        assert_eq!(sim.each("pods", UID), before);
        assert_eq!(
            sim.each("pods", "/metadata/ownerReferences/0/uid"),
            vec![sim.ensemble()["metadata"]["uid"].take(); 4]
        );
        sim.edit(|spec| spec["restartedAt"] = json!("1"));
        sim.converge().await
    });
}

#[test]
fn a_lost_session_secret_is_put_back_or_its_loss_is_announced() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.steps(25).await?;
        let secret = |sim: &super::Sim| {
            sim.object("secrets", "demo-servers")["data"]["sessionSecret"].clone()
        };
        let before = secret(&sim);
        // Alone, it is missed only by a thorough look. With the password, it is missed by the next
        // one.
        for (lost, steps) in [
            (&["demo-servers"][..], 250),
            (&["demo-servers", "demo-super"], 25),
        ] {
            lost.iter()
                .for_each(|it| delete(&mut sim.world.lock(), &Key::new("secrets", "ns", it)));
            sim.steps(steps).await?;
            assert_eq!(secret(&sim), before);
        }
        assert!(
            !sim.each("events", "/reason")
                .contains(&json!("SessionSecretLost"))
        );
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-servers"),
        );
        sim.restart(Watch::Fresh);
        sim.steps(25).await?;
        sim.assert_event("sessions may expire");
        Ok(())
    });
}

#[test]
fn a_session_secret_that_was_refused_is_put_back_at_the_next_look() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.steps(25).await?;
        let before = sim.object("secrets", "demo-servers");
        sim.world.lock().policies.required_label = Some("team");
        delete(
            &mut sim.world.lock(),
            &Key::new("secrets", "ns", "demo-servers"),
        );
        sim.steps(250).await?;
        sim.assert_event("the label team is required");

        sim.world.lock().policies.required_label = None;
        sim.steps(25).await?;
        assert_eq!(
            sim.object("secrets", "demo-servers")["data"],
            before["data"]
        );
        Ok(())
    });
}

#[test]
fn common_labels_satisfy_a_policy_and_change_without_a_restart() {
    play(async || {
        let mut sim = applied(json!({"tls": {}, "storage": {"log": {}}}), |it| {
            it.policies.required_label = Some("team")
        });
        sim.until_said("the label team is required").await?;
        for (team, note) in [("a", json!({"note": "1"})), ("b", json!({}))] {
            sim.edit(|spec| {
                spec["labels"] = json!({"team": team});
                spec["annotations"] = note.clone();
            });
            sim.converge().await?;
            sim.rest().await?;
            for resource in [
                "pods",
                "persistentvolumeclaims",
                "services",
                "configmaps",
                "secrets",
                "poddisruptionbudgets",
                "networkpolicies",
            ] {
                let all = sim.each(resource, "/metadata");
                assert!(!all.is_empty());
                for it in all {
                    assert!(
                        it["labels"]["team"] == team && it["annotations"]["note"] == note["note"],
                        "{it}"
                    );
                }
            }
        }
        assert!(sim.world.lock().ensemble.starts.values().all(|it| *it == 1));
        sim.edit(|spec| spec["labels"] = json!({}));
        sim.until_said("the cluster refuses the change of labels")
            .await
    });
}
