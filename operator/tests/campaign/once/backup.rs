//! The shipper, restores, suspension, and moving the leader.

use operator::kubernetes::objects::names;
use serde_json::{Value, json};

use super::recovery::{approval, converge_with_crashes, lose_volumes, lost, voters};
use super::{applied, play, running};
use crate::campaign::process::Watch;
use crate::campaign::recovery::{OFFER, with_backup};
use crate::campaign::scenarios::{delete_ensemble, forget_ensemble};
use crate::campaign::sim::Sim;

/// Deletes an ensemble with its volumes, and applies `again`. Returns the number of writes in the
/// backup, too.
pub(super) async fn after_disaster(again: Value) -> Result<(Sim, u64), String> {
    let mut sim = running(with_backup()).await;
    sim.steps(5).await?;
    lose_volumes(&sim, &[1, 2, 3]);
    delete_ensemble(&mut sim.world.lock());
    sim.steps(6).await?;
    forget_ensemble(&mut sim.world.lock());
    sim.world.lock().create_ensemble(again);
    let held = sim.world.lock().tasks.backup.clone().unwrap().0.held;
    assert!(held > 0);
    Ok((sim, held))
}

#[test]
fn only_the_shipper_gets_the_keys_and_it_is_no_member() {
    play(async || {
        let mut spec = with_backup();
        (spec["tls"], spec["restore"]) = (json!({}), json!({}));
        spec["networkPolicy"]["clients"] =
            json!([{"podSelector": {"matchLabels": {"app": "solr"}}}]);
        let mut sim = running(spec).await;
        sim.until_said("the backup is up to date").await?;
        assert_eq!(sim.status()["backup"]["url"], "s3://bucket/zk/ns/demo");
        assert!(
            sim.status()["recovery"].is_null(),
            "an empty bucket needs no seed"
        );
        let keys = sim.each("pods", "/spec/containers/0/envFrom/0/secretRef/name");
        assert_eq!(json!(keys), json!([null, null, null, "keys"]));
        let pod = sim.object("pods", "demo-backup");
        assert!(
            pod.to_string().contains("[::]:7000"),
            "a pod may have only IPv6"
        );
        let labels = &pod["metadata"]["labels"];
        assert!(
            names::selector("demo", None)
                .iter()
                .any(|(key, value)| labels[key] != *value)
        );
        let policy = sim.object("networkpolicies", "demo");
        assert_eq!(
            policy["spec"]["ingress"][1]["from"][2]["podSelector"]["matchLabels"],
            *labels
        );
        assert!(
            pod.to_string()
                .contains("--cert=/etc/zookeeper-tls/tls.crt")
        );
        sim.edit(|spec| (spec["backup"], spec["restore"]) = (Value::Null, Value::Null));
        sim.converge().await?;
        assert!(sim.object("pods", "demo-backup").is_null());
        assert!(sim.object("networkpolicies", "demo.backup").is_null());
        assert!(!sim.status().to_string().contains("BackedUp"));
        Ok(())
    });
}

#[test]
fn a_broken_backup_shows_and_holds_up_nothing() {
    play(async || {
        let mut sim = running(with_backup()).await;
        sim.world.lock().tasks.bucket_is_away = true;
        sim.until_said("the bucket is away").await?;
        assert!(sim.is_ready());
        sim.world.lock().forbids =
            |verb, _, body| verb == "create" && body["metadata"]["name"] == "demo-backup";
        sim.edit(|spec| spec["voters"]["replicas"] = json!(5));
        sim.until("it scales", |sim| !sim.is_ready()).await?;
        assert_eq!(sim.status()["summary"]["health"], "Warning");
        sim.converge().await?;
        sim.assert_event("creating pod demo-backup");
        assert_eq!(sim.status()["summary"]["reason"], "NotBackedUp");
        assert!(sim.status()["plan"]["lastError"].is_null());
        sim.edit(|spec| spec["suspended"] = json!(true));
        sim.until_said("suspended by").await
    });
}

#[test]
fn a_new_ensemble_neither_overlooks_its_backup_nor_restores_it_unasked() {
    play(async || {
        let (mut sim, held) = after_disaster(with_backup()).await?;
        sim.world.lock().tasks.bucket_is_away = true;
        sim.steps(25).await?;
        assert_eq!(
            sim.warning("Stalled").unwrap(),
            "cannot tell if there is a backup: the bucket is away"
        );
        sim.world.lock().tasks.bucket_is_away = false;
        sim.steps(5).await?;
        assert_eq!(sim.status()["summary"]["reason"], "BackupFound");
        assert!(sim.each("persistentvolumeclaims", "").is_empty());
        sim.edit(|spec| spec["restore"] = json!({}));
        converge_with_crashes(&mut sim, |sim| {
            assert_eq!(voters(sim), [1, 2, 3]);
            assert_eq!(sim.world.lock().ensemble.acknowledged, held);
            assert_eq!(sim.status()["leaderChanges"]["unplanned"], 0);
        })
        .await
    });
}

#[test]
fn a_clone_that_is_deleted_halfway_begins_again() {
    play(async || {
        let clone = json!({"restore": {"url": "s3://bucket/zk/prod/demo", "until": "0x100000002"}});
        let (mut sim, held) = after_disaster(clone.clone()).await?;
        sim.until("it seeds", |sim| {
            sim.object("pods", "demo-seed")
                .to_string()
                .contains("--at=0x100000002")
        })
        .await?;
        delete_ensemble(&mut sim.world.lock());
        sim.steps(3).await?;
        forget_ensemble(&mut sim.world.lock());
        sim.world.lock().create_ensemble(clone);
        sim.converge().await?;
        assert_eq!(sim.world.lock().ensemble.acknowledged, held);
        Ok(())
    });
}

#[test]
fn a_backup_on_a_volume_grows_is_a_copy_and_outlives_the_ensemble() {
    play(async || {
        let mut sim = running(
            json!({"backup": {"volume": {"size": "1Gi"}}, "storage": {"whenDeleted": "Delete"}}),
        )
        .await;
        sim.edit(|spec| spec["backup"]["volume"]["size"] = json!("2Gi"));
        sim.steps(5).await?;
        lose_volumes(&sim, &[1, 2, 3]);
        assert_eq!(
            lost(&mut sim).await?,
            "backup intact, 1 gone, 2 gone, 3 gone"
        );
        assert!(sim.warning("Stalled").unwrap().contains(OFFER));
        approval(&sim, 0);
        sim.converge().await?;
        assert_eq!(voters(&sim), [4, 5, 6]);
        delete_ensemble(&mut sim.world.lock());
        sim.world.lock().ensemble.robbed = true;
        sim.steps(10).await?;
        assert_eq!(
            sim.each("persistentvolumeclaims", "/status/capacity/storage"),
            ["2Gi"]
        );
        Ok(())
    });
}

#[test]
fn a_mistyped_class_of_the_backups_volume_can_be_corrected_but_a_bound_claim_stays() {
    play(async || {
        let mut sim = running(json!({})).await;
        for (class, expected) in [
            ("absent", "absent"),
            ("standard", "standard"),
            ("fixed", "standard"),
        ] {
            sim.edit(|spec| {
                spec["backup"]["volume"] = json!({"size": "1Gi", "storageClass": class})
            });
            sim.steps(30).await?;
            let claim = sim.object("persistentvolumeclaims", "backup-demo");
            assert_eq!(claim["spec"]["storageClassName"], expected);
        }
        sim.until_said("the backup is up to date").await
    });
}

#[test]
fn a_backup_gets_no_account_or_claim_that_is_meant_for_others() {
    play(async || {
        let mut sim = applied(
            json!({"backup": {"volume": {"size": "1Gi"}, "serviceAccountName": "admin"}}),
            |_| {},
        );
        let foreign =
            json!({"metadata": {}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}});
        sim.create("persistentvolumeclaims", "backup-demo", foreign);
        sim.until_said("use an account called demo-backup").await?;
        sim.edit(|spec| spec["backup"]["serviceAccountName"] = json!("demo-backup"));
        sim.until_said("claim backup-demo is not meant for this backup")
            .await?;
        assert!(sim.each("pods", "").is_empty());
        Ok(())
    });
}

#[test]
fn a_suspension_stops_all_pods_and_pages_nobody() {
    play(async || {
        let mut sim = running(with_backup()).await;
        let claims = sim.each("persistentvolumeclaims", "/metadata/uid");
        sim.edit(|spec| spec["suspended"] = json!(true));
        sim.steps(70).await?;
        sim.restart(Watch::Fresh);
        sim.rest().await?;
        assert_eq!(sim.status()["summary"]["reason"], "Suspended");
        assert_eq!(
            (sim.warning("Stalled"), sim.warning("Reconciling")),
            (None, None)
        );
        assert!(sim.each("pods", "").is_empty());
        sim.edit(|spec| spec["suspended"] = json!(false));
        sim.converge().await?;
        assert_eq!(sim.each("persistentvolumeclaims", "/metadata/uid"), claims);
        assert_eq!(
            sim.status()["leaderChanges"]["causes"],
            json!({"restart": 1})
        );
        sim.until_said("the backup is up to date").await
    });
}

#[test]
fn a_bucket_that_is_wiped_while_no_shipper_runs_is_a_gap() {
    play(async || {
        let mut sim = running(with_backup()).await;
        sim.until_said("the backup is up to date").await?;
        sim.edit(|spec| spec["suspended"] = json!(true));
        sim.until("nothing runs", |it| it.each("pods", "").is_empty())
            .await?;
        assert!(sim.status()["backup"]["wipedAt"].is_null());
        sim.world.lock().tasks.backup = None;
        sim.edit(|spec| spec["suspended"] = json!(false));
        sim.until_said("the backup has a gap").await?;
        sim.until_said("the backup is up to date").await
    });
}
