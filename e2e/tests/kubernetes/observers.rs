//! Thirty observers with TLS, under real clients. The times are reported, and not judged.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use e2e::kube::bed::Plan;
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::{Seen, Wanted};
use e2e::kube::namespace::{Namespace, pod};
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::clients::{FEW, Trial, on_connect, verdict};
use crate::crowd::Waits;
use crate::{AT_REST, Stage};

const OBSERVERS: u32 = 30;

#[test]
fn no_session_ends_in_a_leaders_crash_a_rollout_and_the_way_back_to_none() -> Result<()> {
    needs::long_on_cluster()?;
    let faults = needs::faults()?;
    let stage = Stage::set("thirty observers with TLS", "observers")?;
    let ensemble = &stage.ensemble_as(&Wanted {
        // With the default requests, thirty do not fit on two cores.
        more: "  tls: {}\n  resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}\n".into(),
        ..Wanted::new(3, 0)
    })?;
    let bare = bare_pods(stage.namespace())?;
    let begun = Instant::now();
    ensemble.scale(OBSERVERS)?;
    ensemble.wait_at_rest(AT_REST)?;
    let took = begun.elapsed();
    say(format!(
        "{OBSERVERS} observers: {took:.1?}; as many bare pods: {bare:.1?}"
    ));

    let plan = Plan {
        tls: true,
        ..on_connect(ensemble, FEW)?
    };
    let mut trial = Trial::begin(ensemble, &plan, Waits::Reported)?;
    trial.phase("a killed leader", || {
        let before = ensemble.see()?;
        let leader = ensemble.pod(before.leader().context("there is no leader")?);
        faults.kill(&stage.namespace().name, &leader, "zookeeper")?;
        let has_changed = |it: &Seen| it.leader_changes() != before.leader_changes();
        ensemble.wait("another leader", AT_REST, |it| {
            has_changed(it).then_some(())
        })
    })?;
    let cluster = stage.operator.cluster;
    // A tag without a version would get readiness probes by exec, fifteen a second on two cores.
    let image = cluster.retag(
        &cluster.image(Image::Node)?,
        "localhost/zookeeper-node:0.99.0",
    )?;
    trial.phase("a rollout", || {
        let begun = Instant::now();
        ensemble.patch(&json!({"image": image}))?;
        ensemble.wait_at_rest(4 * AT_REST)?;
        say(format!("a new image: {:.1?}", begun.elapsed()));
        Ok(())
    })?;
    trial.phase("30 to 0 observers", || ensemble.scale(0))?;
    verdict(&trial.end_all_moved()?)?;
    stage.passed()
}

/// The time that Kubernetes itself takes for as many pods, which have neither a volume nor a probe.
fn bare_pods(namespace: &Namespace<'_>) -> Result<Duration> {
    let image = namespace.cluster.image(Image::Busybox)?;
    let mut template: Value = serde_yaml::from_str(&pod("bare", &image, &["600"]))?;
    template["spec"]["containers"][0]["command"] = json!(["sleep"]);
    template["spec"]["restartPolicy"] = "Always".into();
    template["spec"]["terminationGracePeriodSeconds"] = 0.into();
    let labels = json!({"app": "bare"});
    let deployment = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "bare"},
        "spec": {
            "replicas": OBSERVERS,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": template["spec"]},
        },
    });
    let begun = Instant::now();
    namespace.apply(&deployment.to_string())?;
    namespace.kubectl(&["rollout", "status", "deployment/bare", "--timeout=240s"])?;
    let took = begun.elapsed();
    namespace.kubectl(&["delete", "deployment/bare", "--cascade=foreground"])?;
    Ok(took)
}
