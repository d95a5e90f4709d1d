//! The way into a bucket, and the states in which a green status would hide that the user did not
//! get what they asked for.

use operator::crd::ZooKeeperEnsemble;
use operator::status::Now;
use operator::wanted::drill;
use operator::wanted::validate::{backup_on_kubernetes, validate};
use serde_json::{Value, json};

use super::backup::after_disaster;
use super::{applied, play, running};
use crate::api_model::Key;
use crate::campaign::process::Watch;
use crate::campaign::recovery::with_backup;
use crate::campaign::scenarios::delete_ensemble;
use crate::campaign::sim::Sim;

const OTHER: &str = "s3://bucket/zk/prod/demo";
/// Half a minute.
const SOON: u64 = 15;

impl Sim {
    fn pod_uids(&self) -> Vec<Value> {
        self.each("pods", "/metadata/uid")
    }

    fn rotate(&self, resource: &str, name: &str) {
        let key = Key::new(resource, "ns", name);
        self.world
            .lock()
            .store
            .edit(&key, |it| it["data"] = json!({"key": "bmV3"}));
    }

    fn backed_up(&self) -> Value {
        let status = self.status();
        let mut all = status["conditions"].as_array().into_iter().flatten();
        all.find(|it| it["type"] == "BackedUp")
            .cloned()
            .unwrap_or_default()
    }
}

#[test]
fn changed_keys_replace_the_shipper_and_nothing_else() {
    play(async || {
        let mut spec = with_backup();
        spec["backup"]["ca"] = json!({"configMapName": "roots"});
        let mut sim = running(spec).await;
        let sources = [("secrets", "keys"), ("configmaps", "roots")];
        for (resource, name) in sources {
            sim.create(resource, name, json!({"metadata": {}}));
        }
        sim.steps(SOON).await?;
        for (resource, name) in sources {
            let before = sim.pod_uids();
            sim.restart(Watch::Fresh);
            sim.steps(SOON).await?;
            assert_eq!(sim.pod_uids(), before);
            sim.rotate(resource, name);
            sim.steps(SOON).await?;
            let after = sim.pod_uids();
            assert!(after[..3] == before[..3] && after[3] != before[3], "{name}");
        }
        Ok(())
    });
}

#[test]
fn changed_keys_reach_a_stalled_restore() {
    let clone = json!({"restore": {"url": OTHER, "envFrom": "keys"}});
    for (spec, stalled, pod) in [
        (with_backup(), "BackupUnknown", "demo-backup"),
        (clone, "SeedFailed", "demo-seed"),
    ] {
        play(async move || {
            let mut sim = applied(spec, |world| world.tasks.bucket_is_away = true);
            sim.create("secrets", "keys", json!({"metadata": {}}));
            sim.steps(2 * SOON).await?;
            assert_eq!(sim.status()["summary"]["reason"], stalled);
            let before = sim.object("pods", pod)["metadata"]["uid"].take();
            sim.rotate("secrets", "keys");
            sim.steps(SOON).await?;
            let after = sim.object("pods", pod)["metadata"]["uid"].take();
            assert!(before.is_string() && after.is_string() && after != before);
            Ok(())
        });
    }
}

#[test]
fn region_ca_and_labels_reach_the_shipper_and_restart_no_member() {
    play(async || {
        let mut sim = running(with_backup()).await;
        let members = sim.pod_uids()[..3].to_vec();
        sim.edit(|spec| {
            spec["backup"]["region"] = json!("eu-west-1");
            spec["backup"]["ca"] = json!({"secretName": "minio"});
            spec["backup"]["podLabels"] = json!({"azure.workload.identity/use": "true"});
        });
        sim.steps(SOON).await?;
        assert_eq!(sim.pod_uids()[..3], members);
        let ca = json!({"secretKeyRef": {"name": "minio", "key": "ca.crt"}});
        assert_eq!(
            sim.object("pods", "demo-backup")["spec"]["containers"][0]["env"],
            json!([{"name": "AWS_REGION", "value": "eu-west-1"}, {"name": "ZKE_BUCKET_CA", "valueFrom": ca}])
        );
        let labels = sim.each("pods", "/metadata/labels/azure.workload.identity~1use");
        assert_eq!(json!(labels), json!([null, null, null, "true"]));
        Ok(())
    });
}

#[test]
fn a_clone_has_its_own_way_into_the_bucket_with_the_backups_as_the_default() {
    play(async || {
        let mut spec = with_backup();
        spec["backup"]["region"] = json!("eu-west-1");
        spec["backup"]["resources"] = json!({"limits": {"memory": "1Gi"}});
        spec["restore"] = json!({"url": OTHER, "region": "us-east-2", "serviceAccountName": "admin", "podLabels": {"a": "b"}});
        let mut sim = applied(spec, |_| {});
        sim.until_said("spec.restore.serviceAccountName: may be meant for others")
            .await?;
        sim.edit(|spec| spec["restore"]["serviceAccountName"] = json!("demo-backup"));
        sim.until("it seeds", |sim| !sim.object("pods", "demo-seed").is_null())
            .await?;
        let pod = sim.object("pods", "demo-seed");
        for (field, wanted) in [
            ("/spec/serviceAccountName", "demo-backup"),
            ("/spec/containers/0/env/0/value", "us-east-2"),
            ("/spec/containers/0/envFrom/0/secretRef/name", "keys"),
            ("/spec/containers/0/resources/limits/memory", "1Gi"),
            ("/metadata/labels/a", "b"),
        ] {
            assert_eq!(pod.pointer(field), Some(&json!(wanted)), "{field}");
        }
        Ok(())
    });
}

#[test]
fn a_quota_that_refuses_the_shipper_or_the_seed_names_the_field() {
    for spec in [with_backup(), json!({"restore": {"url": OTHER}})] {
        play(async move || {
            let mut sim = applied(spec, |world| world.quota = Some(0));
            sim.until_said("spec.backup.resources to it").await
        });
    }
}

#[test]
fn a_restore_that_finds_nothing_or_comes_too_late_says_so() {
    play(async || {
        let mut spec = with_backup();
        spec["restore"] = json!({});
        let mut sim = applied(spec, |_| {});
        sim.until_ready().await?;
        sim.until_said("the backup is up to date").await?;
        let words = "found no backup at s3://bucket/zk/ns/demo, so the ensemble began empty";
        assert!(sim.warning("NotRestored").unwrap().starts_with(words));
        sim.assert_event(words);
        sim.edit(|spec| spec["restore"]["url"] = json!(OTHER));
        sim.until_said("spec.restore has no effect").await?;
        sim.edit(|spec| spec["restore"] = Value::Null);
        sim.steps(2).await?;
        assert_eq!(sim.warning("NotRestored"), None);
        Ok(())
    });
}

#[test]
fn both_ends_of_the_status_can_be_restored() {
    play(async || {
        let mut sim = running(with_backup()).await;
        sim.until_said("the backup is up to date").await?;
        let backup = sim.status()["backup"].take();
        let second = |field: &str| {
            backup[field]
                .as_str()
                .unwrap()
                .parse::<Now>()
                .unwrap()
                .as_second()
        };
        // The model's shipper reports 1.5 s as the oldest time, and a head that is a minute old.
        assert_eq!(second("oldest"), 2);
        assert_eq!(second("checkedAt") - second("completeUntil"), 60);
        Ok(())
    });
}

#[test]
fn a_named_backup_is_never_replaced_by_the_ensembles_own() {
    play(async || {
        let mut spec = with_backup();
        spec["restore"] = json!({"url": OTHER});
        let (mut sim, _) = after_disaster(spec).await?;
        sim.steps(SOON).await?;
        assert_eq!(sim.status()["summary"]["reason"], "BackupFound");
        assert!(
            sim.warning("Stalled")
                .unwrap()
                .contains("abandonHistory: 1")
        );
        sim.edit(|spec| spec["backup"]["abandonHistory"] = json!(1));
        let reads_it = |sim: &Sim| sim.object("pods", "demo-seed").to_string().contains(OTHER);
        sim.until("it seeds", reads_it).await?;
        sim.converge().await?;
        assert_eq!(sim.warning("NotRestored"), None);
        Ok(())
    });
}

#[test]
fn a_restored_ensemble_is_not_backed_up_by_the_old_history() {
    play(async || {
        let mut spec = with_backup();
        spec["backup"]["interval"] = json!("1h");
        spec["restore"] = json!({});
        let (mut sim, _) = after_disaster(spec).await?;
        sim.until_said("old sessions").await?;
        sim.world.lock().tasks.bucket_is_away = true;
        for _ in 0..4 * SOON {
            sim.step().await?;
            assert_eq!(
                sim.backed_up()["status"],
                "False",
                "{}",
                sim.status()["plan"]
            );
        }
        assert!(sim.is_ready());
        sim.world.lock().tasks.bucket_is_away = false;
        sim.until_said("the backup is up to date").await
    });
}

#[test]
fn a_time_in_the_future_is_not_restored() {
    play(async || {
        let (mut sim, _) =
            after_disaster(json!({"restore": {"url": OTHER, "until": "2999-01-01 14:00 UTC"}}))
                .await?;
        sim.until_said("2999-01-01T14:00:00Z, which is in the future")
            .await?;
        assert!(sim.each("persistentvolumeclaims", "").is_empty());
        sim.edit(|spec| spec["restore"]["until"] = json!("1000000000"));
        let is_plain = |sim: &Sim| {
            sim.object("pods", "demo-seed")
                .to_string()
                .contains("--at=2001-09-09T01:46:40Z")
        };
        sim.until("it seeds", is_plain).await?;
        sim.converge().await
    });
}

#[test]
fn a_suspension_does_not_hide_that_the_backup_has_failed() {
    for (failing_passes, reason) in [
        (0, "Suspended"),
        (1, "SuspendedBehind"),
        (SOON, "SuspendedBehind"),
    ] {
        play(async move || {
            let mut sim = running(with_backup()).await;
            sim.until_said("the backup is up to date").await?;
            sim.world.lock().tasks.bucket_is_away = failing_passes > 0;
            sim.steps(failing_passes).await?;
            sim.edit(|spec| spec["suspended"] = json!(true));
            sim.until_said("suspended by").await?;
            sim.restart(Watch::Fresh);
            sim.rest().await?;
            assert_eq!(sim.status()["summary"]["reason"], reason);
            let words = sim.backed_up()["message"].to_string();
            assert_eq!(
                words.contains("keep the volumes: the bucket is away"),
                failing_passes > 0
            );
            sim.world.lock().tasks.bucket_is_away = false;
            sim.edit(|spec| spec["suspended"] = json!(false));
            sim.until_said("the backup is up to date").await
        });
    }
}

#[test]
fn the_copy_of_a_drill_shares_nothing_with_its_source_and_goes_with_its_claims() {
    let spec = json!({
        "backup": {"url": "s3://bucket/zk", "envFrom": "keys", "serviceAccountName": "demo-backup", "region": "eu-west-1"},
        "aliases": [{"service": "old"}],
        "access": {"namespaces": ["*"]},
        "sasl": {"secretName": "users"},
        "services": {"client": {"type": "LoadBalancer"}},
        "tls": {"issuerRef": {"name": "company"}},
        "pod": {"labels": {"app": "production"}},
        "config": {"extendedTypesEnabled": true},
        "voters": {"storage": {"log": {}, "whenDeleted": "Retain"}},
    });
    let source = ZooKeeperEnsemble::new("demo", serde_json::from_value(spec).unwrap());
    let copy = drill::copy(&source, &validate(&source).unwrap(), OTHER, "0x100000002");
    assert_eq!(backup_on_kubernetes(&copy, false), []);
    let mut spec = json!(copy.spec);
    for word in [
        "backup\":",
        "aliases",
        "access",
        "sasl",
        "LoadBalancer",
        "company",
        "production",
    ] {
        assert!(!spec.to_string().contains(word), "{word} in {spec}");
    }
    assert_eq!(spec["restore"]["region"], "eu-west-1");
    assert_eq!(spec["config"]["extendedTypesEnabled"], "true");
    play(async move || {
        let (mut sim, held) = after_disaster(spec.take()).await?;
        sim.until_ready().await?;
        assert_eq!(sim.world.lock().ensemble.acknowledged, held);
        assert_eq!(sim.status()["tls"]["clients"], "TlsOnly");
        assert_eq!(sim.each("persistentvolumeclaims", "").len(), 2);
        delete_ensemble(&mut sim.world.lock());
        sim.world.lock().ensemble.robbed = true;
        sim.steps(10).await?;
        assert!(sim.each("persistentvolumeclaims", "").is_empty());
        Ok(())
    });
}
