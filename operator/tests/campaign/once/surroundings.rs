//! Other parts of a cluster: the scheduler, admission, the autoscaler, meshes, Argo CD and
//! restores.

use serde_json::{Value, json};

use super::{applied, play, running};
use crate::api_model::Key;
use crate::campaign::scenarios::{delete_pod, spec};

const CPU: &str = "/spec/containers/0/resources/requests/cpu";

#[test]
fn default_requests_never_keep_a_member_from_running_and_restart_nobody() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        assert_eq!(sim.each("pods", CPU), ["50m"; 3]);
        sim.world.lock().free_cpu_milli = 0;
        (1..=2).for_each(|id| delete_pod(&mut sim.world.lock(), id));
        sim.until_ready().await?;
        sim.world.lock().free_cpu_milli = 1_000;
        sim.converge().await?;
        assert_eq!(json!(sim.each("pods", CPU)), json!([null, null, "50m"]));
        delete_pod(&mut sim.world.lock(), 1);
        sim.until_ready().await?;
        sim.world.lock().forbids = |_, _, body| body.pointer(CPU).is_some();
        delete_pod(&mut sim.world.lock(), 3);
        sim.until_ready().await?;
        assert_eq!(json!(sim.each("pods", CPU)), json!(["50m", null, null]));
        Ok(())
    });
}

#[test]
fn a_node_autoscaler_has_minutes_to_bring_a_node() {
    play(async || {
        let mut sim = running(spec(3, 0)).await;
        sim.world.lock().free_cpu_milli = 0;
        delete_pod(&mut sim.world.lock(), 1);
        let began = sim.world.lock().store.now;
        while sim.world.lock().store.now.duration_since(began).as_mins() < 4 {
            sim.step().await?;
            assert_eq!(sim.warning("Stalled"), None);
        }
        assert!(!sim.is_ready());
        sim.world.lock().free_cpu_milli = 1_000;
        sim.until_ready().await?;
        assert_eq!(sim.each("pods", CPU), ["50m"; 3]);
        Ok(())
    });
}

#[test]
fn the_autoscaler_is_not_invited_to_evict_the_last_voter() {
    play(async || {
        let mut sim = running(spec(3, 1)).await;
        sim.edit(|spec| spec["voters"]["replicas"] = json!(1));
        sim.converge().await?;
        let evictable = "/metadata/annotations/cluster-autoscaler.kubernetes.io~1safe-to-evict";
        assert_eq!(json!(sim.each("pods", evictable)), json!([null, "true"]));
        let spared = "/metadata/annotations/karpenter.sh~1do-not-disrupt";
        assert_eq!(json!(sim.each("pods", spared)), json!(["true", null]));
        Ok(())
    });
}

#[test]
fn a_node_port_a_tunnel_and_empty_resources_reach_their_objects() {
    play(async || {
        let tunnel = json!({"ports": [{"port": 15008, "protocol": "TCP"}]});
        let mut spec = spec(1, 0);
        spec["services"]["client"] = json!({"type": "NodePort", "nodePort": 32181});
        spec["networkPolicy"]["extraIngress"] = json!([tunnel]);
        spec["resources"] = json!({});
        let mut sim = applied(spec, |_| {});
        sim.until_ready().await?;
        assert_eq!(
            sim.object("services", "demo-client")["spec"]["ports"][0]["nodePort"],
            32181
        );
        assert_eq!(sim.each("networkpolicies", "/spec/ingress/3"), [tunnel]);
        assert_eq!(sim.each("pods", CPU), [Value::Null]);
        Ok(())
    });
}

#[test]
fn a_restored_secret_is_written_where_it_may_get_no_owner() {
    play(async || {
        let mut sim = running(spec(1, 0)).await;
        let key = Key::new("secrets", "ns", "demo-tls-members");
        sim.world
            .lock()
            .store
            .edit(&key, |it| it["metadata"]["ownerReferences"] = json!([]));
        sim.world.lock().forbids = |verb, _, body| {
            let metadata = &body["metadata"];
            verb == "update"
                && metadata["name"] == "demo-tls-members"
                && metadata["ownerReferences"][0].is_object()
        };
        let before = sim.object("secrets", &key.name);
        sim.edit(|spec| spec["observers"]["replicas"] = json!(1));
        sim.until_ready().await?;
        assert_ne!(sim.object("secrets", &key.name)["data"], before["data"]);
        Ok(())
    });
}

#[test]
fn existing_certificates_have_their_secrets_protected_from_argo_cd() {
    play(async || {
        let mut sim = running(
            json!({"voters": {"replicas": 1}, "tls": {"issuerRef": {"name": "corporate"}}}),
        )
        .await;
        let key = Key::new(
            "certificates",
            "ns",
            sim.each("certificates", "/metadata/name")[0]
                .as_str()
                .unwrap(),
        );
        sim.world.lock().store.edit(&key, |it| {
            it["spec"]["secretTemplate"]
                .as_object_mut()
                .unwrap()
                .remove("annotations")
                .unwrap();
        });
        sim.restart(sim.watch);
        sim.until_ready().await?;
        let template = &sim.object("certificates", &key.name)["spec"]["secretTemplate"];
        assert_eq!(
            template["annotations"]["argocd.argoproj.io/sync-options"],
            "Prune=false,Delete=false"
        );
        Ok(())
    });
}
