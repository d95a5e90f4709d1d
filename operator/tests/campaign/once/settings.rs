//! The effect of single settings of the operator and of the spec.

use k8s_openapi::api::core::v1::Secret;
use operator::kubernetes::objects::names;
use operator::membership::{Role, ServerId};
use operator::reconfigure::Change;
use serde_json::{Value, json};

use super::{applied, play, running};
use crate::process::Watch;
use crate::scenarios::{observers, spec};
use crate::sim::Sim;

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
fn new_labels_annotations_and_tolerations_restart_nobody() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        sim.edit(|spec| spec["pod"] = json!({"labels": {"a": "b"}, "annotations": {"c": "d"}}));
        for keys in [&["one"][..], &["two", "one"]] {
            sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(keys));
            sim.converge().await?;
        }
        assert_eq!(sim.each("pods", "/metadata/labels/a"), ["b"; 3]);
        assert_eq!(sim.each("pods", "/metadata/annotations/c"), ["d"; 3]);
        assert_eq!(sim.each("pods", "/metadata/uid"), pods);
        for pod in ["demo-1", "demo-2", "demo-3"] {
            assert_eq!(tolerated(&sim, pod), ["one", "two"]);
        }
        Ok(())
    });
}

/// Kubernetes can do neither to a pod that exists.
#[test]
fn taking_a_toleration_away_or_changing_the_priority_restarts_the_members() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["pod"]["tolerations"] = tolerations(&["one", "two"]));
        sim.converge().await?;
        for (field, value) in [
            ("tolerations", tolerations(&["two", "three"])),
            ("priorityClassName", json!("data")),
        ] {
            let before = sim.each("pods", "/metadata/uid");
            sim.edit(|spec| spec["pod"][field] = value);
            sim.converge().await?;
            let pods = sim.each("pods", "/metadata/uid");
            assert!(pods.iter().all(|pod| !before.contains(pod)), "{field}");
            assert_eq!(tolerated(&sim, "demo-1"), ["two", "three"]);
        }
        Ok(())
    });
}

fn tolerations(keys: &[&str]) -> Value {
    let of = |key| json!({"key": key, "operator": "Exists"});
    keys.iter().map(of).collect()
}

/// The keys that a pod tolerates, without those that Kubernetes adds by itself.
fn tolerated(sim: &Sim, pod: &str) -> Vec<String> {
    let pod = sim.object("pods", pod);
    let all = pod["spec"]["tolerations"].as_array().into_iter().flatten();
    let keys = all.filter_map(|it| it["key"].as_str().map(str::to_owned));
    keys.filter(|key| !key.contains("kubernetes.io")).collect()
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
        let service = sim.object("services", "demo-observers");
        observers(&mut sim.world.lock(), 0);
        let is_gone = |sim: &Sim| sim.object("pods", "demo-2").is_null() && sim.is_ready();
        sim.until("the observer is gone", is_gone).await?;
        assert_eq!(sim.object("services", "demo-observers"), service);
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
fn keys_for_protection_that_the_servers_lack_are_refused() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        let pods = sim.each("pods", "/metadata/uid");
        for key in ["ssl.hostnameVerification", "enforce.auth.enabled"] {
            sim.edit(|spec| spec["config"] = json!({key: true}));
            let words = format!("{key}: the servers do not support");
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

/// The manifest alone decides who is a member.
#[test]
fn a_server_that_was_added_by_hand_is_removed_with_an_event() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        add_observer_by_hand(&sim, 99);
        sim.converge().await?;
        assert_eq!(sim.world.lock().members(Role::Observer), []);
        sim.assert_event("99");
        Ok(())
    });
}

#[test]
fn an_external_observer_stays_through_changes_as_long_as_the_manifest_names_it() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.edit(|spec| spec["observers"]["external"] = json!([4]));
        add_observer_by_hand(&sim, 4);
        sim.edit(|spec| spec["restartedAt"] = json!("now"));
        observers(&mut sim.world.lock(), 1);
        let has_own = |sim: &Sim| !sim.object("pods", "demo-5").is_null() && sim.is_ready();
        sim.until("the new observer has another id", has_own)
            .await?;
        sim.steps(60).await?;
        let ids = |sim: &Sim| sim.world.lock().members(Role::Observer);
        assert_eq!(ids(&sim), [4, 5].map(ServerId));
        assert!(sim.is_ready());
        sim.edit(|spec| spec["observers"]["external"] = json!([]));
        sim.converge().await?;
        assert_eq!(ids(&sim), [ServerId(5)]);
        Ok(())
    });
}

fn add_observer_by_hand(sim: &Sim, id: u32) {
    let secret: Secret = serde_json::from_value(sim.object("secrets", "demo-super")).unwrap();
    let password = String::from_utf8(secret.data.unwrap()["password"].0.clone()).unwrap();
    let mut world = sim.world.lock();
    let change = Change {
        joining: vec![format!("server.{id}=elsewhere:2888:3888:observer;2181")],
        leaving: Vec::new(),
        from_version: world.ensemble.committed.as_ref().unwrap().version,
    };
    let at = [names::host("demo", "ns", "cluster.local", 1)];
    world.reconfigure(&at, &password, &change).unwrap();
}
