//! Observers that find no room hold up nothing but themselves, and removed ones cost the cluster
//! little.

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::{Seen, Wanted};
use e2e::kube::pods;
use e2e::needs;
use serde_json::{Value, json};

use crate::{AT_REST, Stage};

const OBSERVERS: &str = "zookeeper.ensemble.dev/role=observer";

#[test]
fn an_observer_without_a_node_holds_up_neither_a_new_ca_nor_a_restart() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("an observer without a node", "absent-node")?;
    let ensemble = stage.ensemble(1, 0)?;
    let old = ensemble.see()?.0["status"]["tls"]["trusted"][0].take();
    ensure!(old.is_string(), "the ensemble has no CA");
    ensemble
        .patch(&json!({"observers": {"replicas": 1, "pod": {"nodeSelector": {"pool": "full"}}}}))?;
    let advice = ensemble.wait("the advice", AT_REST, |seen| {
        let advice = &seen.0["status"]["advice"][0];
        advice["message"]
            .as_str()?
            .contains("cannot be scheduled")
            .then(|| advice.clone())
    })?;
    let blames_storage = advice["remedies"].to_string().contains("CorrectStorage");
    ensure!(
        advice["cause"] == "Unschedulable" && !blames_storage,
        "{advice}"
    );

    ensemble.patch(&json!({"tls": {"clients": "Disabled", "caRenewedAt": "1"}}))?;
    ensemble.wait("the old CA to go", AT_REST, |seen| {
        let trusted = seen.0["status"]["tls"]["trusted"].as_array()?;
        (!trusted.contains(&old)).then_some(())
    })?;
    let uid = |seen: &Seen| seen.0["status"]["members"][0]["podUID"].clone();
    let before = uid(&ensemble.see()?);
    ensemble.patch(&json!({"restartedAt": "once"}))?;
    ensemble.wait("the voter's next pod to lead", AT_REST, |seen| {
        (uid(seen) != before && seen.leader().is_some()).then_some(())
    })?;
    stage.passed()
}

#[test]
fn a_voter_gets_its_room_in_a_quota_back_from_an_observer() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("an observer in a voter's room", "absent-quota")?;
    let (ensemble, namespace) = (stage.ensemble(3, 0)?, stage.namespace());
    namespace.set_quota(&json!({"pods": "3"}))?;
    let set_finalizers = |all: Value| {
        let patch = json!({"metadata": {"finalizers": all}}).to_string();
        namespace.kubectl(&["patch", "pod", "demo-1", "--type=merge", "--patch", &patch])
    };
    ensemble.scale(1)?;
    ensemble.wait("the quota to refuse the observer", AT_REST, |seen| {
        seen.0["status"]
            .to_string()
            .contains("exceeded quota")
            .then_some(())
    })?;
    // The quota stops counting the pod when its containers have ended, and the finalizer keeps its
    // name taken.
    set_finalizers(json!(["example.com/slow"]))?;
    namespace.kubectl(&["delete", "pod", "demo-1", "--wait=false"])?;
    let taken = namespace.wait("the observer's pod", ["pod", "demo-4"], AT_REST, |_| {
        Some(())
    });
    // Even after an error, because the namespace could not be deleted otherwise.
    set_finalizers(Value::Null)?;
    taken?;
    ensemble.wait("three voters", AT_REST, |seen| {
        (seen.0["status"]["readyVoters"] == 3).then_some(())
    })?;
    ensure!(
        namespace.get("pod", "demo-4")?.is_none(),
        "the quota admits four pods"
    );
    stage.passed()
}

#[test]
fn a_drain_takes_both_observers_of_a_node_that_has_their_volumes() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("a drain of observers with local volumes", "absent-drain")?;
    let cluster = stage.operator.cluster;
    needs::that(cluster.can(Capability::UseLocalVolumes), "local volumes")?;
    // The share of four observers is one.
    stage.ensemble(1, 4)?;
    let observers = stage.namespace().list("pods", OBSERVERS)?;
    let nodes = Vec::from_iter(
        observers
            .iter()
            .filter_map(|it| it["spec"]["nodeName"].as_str()),
    );
    let has_two = |node: &&&str| nodes.iter().filter(|it| it == node).count() > 1;
    let node = nodes
        .iter()
        .find(has_two)
        .context("no node has two observers")?;
    let selector = format!("--pod-selector={OBSERVERS}");
    let drained = cluster.kubectl(&["drain", node, &selector, "--timeout=120s"]);
    // Even after an error, because other tests need the node.
    cluster.kubectl(&["uncordon", node])?;
    drained?;
    stage.passed()
}

#[test]
fn few_services_select_a_pod_after_a_scale_down_and_a_percentage_sets_the_budget() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("from 16 observers to 4", "absent-slices")?;
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  updatePolicy: {maxObserversAtOnce: 50%}\n  resources: {requests: {cpu: 10m, memory: 32Mi}}\n".into(),
        ..Wanted::new(3, 16)
    })?;
    let namespace = stage.namespace();
    ensemble.scale(4)?;
    ensemble.wait_at_rest(AT_REST)?;
    namespace.wait(
        "half of four",
        ["pdb", "demo-observers"],
        AT_REST,
        |budget| (budget["status"]["disruptionsAllowed"] == 2).then_some(()),
    )?;
    let slices = namespace.list("endpointslices", "kubernetes.io/service-name")?;
    let endpoints = slices
        .iter()
        .filter_map(|it| it["endpoints"].as_array())
        .flatten();
    let selected = Vec::from_iter(endpoints.map(|it| &it["targetRef"]["name"]));
    for pod in pods::look(namespace, "demo")? {
        let writes = selected.iter().filter(|it| ***it == *pod.name).count();
        ensure!(
            (1..=10).contains(&writes),
            "{} is in {writes} EndpointSlices",
            pod.name
        );
    }
    stage.passed()
}
