//! The effect of single settings of the operator and of the spec.

use operator::kubernetes::objects::names;
use operator::membership::ServerId;
use serde_json::json;

use super::{applied, play, running};
use crate::campaign::process::Watch;
use crate::campaign::scenarios::{observers, spec};
use crate::campaign::sim::Sim;

#[test]
fn members_find_each_other_once_the_cluster_domain_is_corrected() {
    play(async || {
        let mut sim = applied(spec(3, 1), |world| {
            world.settings.cluster_domain = "wrong.example".into()
        });
        sim.steps(30).await?;
        assert_eq!(sim.each("pods", "/status/phase"), ["Running"; 4]);
        assert_eq!(sim.world.lock().leader(), None);
        let claims = sim.each("persistentvolumeclaims", "/metadata/uid");
        sim.world.lock().settings.cluster_domain = "cluster.local".into();
        sim.restart(Watch::Fresh);
        sim.until("it is ready", Sim::is_ready).await?;
        assert_eq!(sim.each("persistentvolumeclaims", "/metadata/uid"), claims);
        Ok(())
    });
}

#[test]
fn the_cluster_autoscaler_may_evict_members() {
    play(async || {
        let sim = running(spec(3, 0)).await;
        let evictable = "/metadata/annotations/cluster-autoscaler.kubernetes.io~1safe-to-evict";
        assert_eq!(sim.each("pods", evictable), ["true"; 3]);
        Ok(())
    });
}

#[test]
fn pods_name_no_user_where_the_cluster_assigns_one() {
    play(async || {
        let mut sim = applied(spec(1, 0), |world| world.settings.cluster_sets_users = true);
        sim.converge().await?;
        let context = &sim.object("pods", "demo-1")["spec"]["securityContext"];
        assert_eq!(context["runAsNonRoot"], true);
        for field in ["runAsUser", "runAsGroup", "fsGroup"] {
            assert!(context[field].is_null(), "{context}");
        }
        Ok(())
    });
}

#[test]
fn voters_with_a_size_of_their_own_keep_the_common_storage_class() {
    play(async || {
        let voters = json!({"replicas": 1, "storage": {"size": "50Gi"}});
        let sim = running(json!({"storage": {"storageClass": "fast"}, "voters": voters})).await;
        let claim = sim.object("persistentvolumeclaims", "data-demo-1");
        assert_eq!(claim["spec"]["storageClassName"], "fast");
        assert_eq!(claim["status"]["capacity"]["storage"], "50Gi");
        Ok(())
    });
}

#[test]
fn the_load_balancer_of_the_observers_outlives_the_last_of_them() {
    play(async || {
        let mut spec = spec(1, 1);
        spec["services"]["observers"]["type"] = json!("LoadBalancer");
        let mut sim = running(spec).await;
        // It comes to lead to the voters.
        let service = |sim: &Sim| {
            let mut it = sim.object("services", "demo-observers");
            it["spec"]["selector"].take();
            [it["metadata"]["uid"].take(), it["spec"].take()]
        };
        let before = service(&sim);
        observers(&mut sim.world.lock(), 0);
        let is_gone = |sim: &Sim| sim.object("pods", "demo-2").is_null() && sim.is_ready();
        sim.until("the observer is gone", is_gone).await?;
        assert_eq!(service(&sim), before);
        Ok(())
    });
}

#[test]
fn keys_that_the_servers_know_reach_them() {
    play(async || {
        let mut sim = applied(spec(1, 0), |_| {});
        let config =
            json!({"snapshot.trust.empty": true, "znode.container.maxNeverUsedIntervalMs": 5});
        sim.edit(|spec| spec["config"] = config.clone());
        sim.until("it is ready", Sim::is_ready).await?;
        let file = sim.object("configmaps", &names::member_config("demo", ServerId(1)));
        for (key, value) in config.as_object().unwrap() {
            assert!(
                file.to_string().contains(&format!("{key}={value}")),
                "{file}"
            );
        }
        Ok(())
    });
}

#[test]
fn keys_for_protection_that_a_manifest_cannot_set_are_refused() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        for (key, why) in [
            ("ssl.hostnameVerification", "managed by the operator"),
            (
                "zookeeper.zookeeper.portUnification",
                "a key may begin with",
            ),
            ("enforce.auth.enabled", "the operator does not support"),
        ] {
            sim.edit(|spec| spec["config"] = json!({key: true}));
            let words = format!("{key}: {why}");
            let is_said = |sim: &Sim| sim.status().to_string().contains(&words);
            sim.until("the key is refused", is_said).await?;
            sim.steps(10).await?;
        }
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        Ok(())
    });
}

#[test]
fn overrides_reach_the_node_only_with_the_operators_flag() {
    play(async || {
        let mut sim = applied(spec(1, 0), |_| {});
        let call = json!({"httpGet": {"host": "127.0.0.1", "port": 10248}});
        let container = json!({
            "name": "side", "image": "side", "ports": [{"containerPort": 80, "hostPort": 10250}],
            "livenessProbe": call, "lifecycle": {"preStop": call},
        });
        let overrides = json!({"spec": {"hostPID": true, "containers": [container]}});
        sim.edit(|spec| spec["pod"]["overrides"] = overrides);
        sim.steps(5).await?;
        assert!(sim.object("pods", "demo-1").is_null());
        for field in [
            "hostPID",
            "hostPort",
            "livenessProbe.httpGet.host",
            "preStop.httpGet.host",
        ] {
            sim.assert_event(&format!("{field}: reaches beyond"));
        }
        sim.world.lock().settings.any_pod_overrides = true;
        sim.restart(Watch::Fresh);
        let has_pod = |sim: &Sim| sim.object("pods", "demo-1")["spec"]["hostPID"] == true;
        sim.until("the pod is created", has_pod).await
    });
}

#[test]
fn observers_that_come_and_go_use_up_neither_ids_nor_volumes() {
    play(async || {
        let mut spec = spec(1, 1);
        spec["storage"]["whenScaledDown"] = json!("Retain");
        let mut sim = running(spec).await;
        for count in [0, 1, 0, 1] {
            observers(&mut sim.world.lock(), count);
            sim.converge().await?;
        }
        let claims = sim.each("persistentvolumeclaims", "/metadata/name");
        assert_eq!(claims, ["data-demo-1", "data-demo-2"]);
        Ok(())
    });
}
