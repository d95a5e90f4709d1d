//! An administrator puts back old volumes, mixes up claims, or deletes a pod by force, while a
//! client records its writes. Either all writes stay, or the status names the loss first.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::Image;
use e2e::kube::ensemble::{Ensemble, Seen, Wanted};
use e2e::kube::load::{Load, Plan};
use e2e::kube::namespace::{Namespace, pod};
use e2e::needs;
use e2e::report::say;
use serde_json::{Value, json};

use crate::nodes::{keep_dns_off, node_of};
use crate::recover::zke;
use crate::{AT_REST, Stage};

/// Copies file by file, with `marks` last, as a backup tool does under writes.
const COPY: &str = "
import shutil, time
shutil.copytree('/data/version-2', '/copy/version-2')
time.sleep(1)
shutil.copy('/data/version-2/zookeeper-node.marks', '/copy/version-2')";
const RESTORE_FILES: &str = "
import shutil
shutil.rmtree('/data/version-2')
shutil.copytree('/copy/version-2', '/data/version-2')";
/// Files keep their birth times, as when a block device goes back to a snapshot.
const REVERT: &str = "
import os, shutil
for name in set(os.listdir('/data/version-2')) - set(os.listdir('/copy/version-2')):
    os.remove('/data/version-2/' + name)
shutil.copytree('/copy/version-2', '/data/version-2', dirs_exist_ok=True)";
const SNAPSHOT: &str = "import shutil; shutil.copytree('/data/version-2', '/copy/version-2')";

#[test]
fn reverted_volumes_serve_nobody_and_the_observer_brings_the_writes_back() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("the voters' volumes go back to a snapshot", "reverted")?;
    let ensemble = with_disk_pods(&stage)?;
    suspend(&ensemble)?;
    on_disks(&ensemble, SNAPSHOT)?;
    resume(&ensemble)?;
    ensemble.wait_at_rest(AT_REST)?;
    let load = write_to(&ensemble)?;
    lose_later_writes(&ensemble, &load, REVERT)?;
    stage.passed()
}

#[test]
fn files_that_were_copied_under_writes_serve_nobody_until_a_recovery() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("the voters' volumes are restored file by file", "files")?;
    let ensemble = with_disk_pods(&stage)?;
    let load = write_to(&ensemble)?;
    on_disks(&ensemble, COPY)?;
    lose_later_writes(&ensemble, &load, RESTORE_FILES)?;
    stage.passed()
}

#[test]
fn a_claim_with_another_ensembles_volume_changes_neither_ensemble() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("a voter gets another ensemble's volume", "foreign")?;
    let (namespace, ensemble) = (stage.namespace(), stage.ensemble(3, 0)?);
    let other = Ensemble::create(namespace, "other", &Wanted::new(3, 0))?;
    other.wait_at_rest(AT_REST)?;
    // With the higher epoch, its disk would win any election.
    for _ in 0..4 {
        zke(&other, &["move-leader", "--yes"])?;
    }
    zke(&other, &["create", "/foreign"])?;
    suspend(&other)?;
    let load = write_to(&ensemble)?;
    suspend(&ensemble)?;
    bind_volume(namespace, "data-other-3", "data-demo-3")?;
    resume(&ensemble)?;
    load.wait_progress(20, AT_REST)?;
    let told = ensemble.wait("the status to tell", AT_REST, |seen| {
        let status = seen.0["status"].to_string();
        (seen.is_at_rest() || status.contains("another ensemble")).then(|| seen.clone())
    })?;
    say(format!("status: {}", told.summary()));
    load.finish(&[ensemble.address(1), ensemble.address(2)])?;
    ensure!(!zke(&ensemble, &["ls", "/"])?.contains("foreign"));
    stage.passed()
}

#[test]
fn a_leader_that_runs_on_after_its_pod_was_deleted_by_force_loses_no_write() -> Result<()> {
    needs::long_on_cluster()?;
    let faults = needs::faults()?;
    let stage = Stage::set("a pod is deleted by force, and its process runs on", "twin")?;
    let (namespace, ensemble) = (stage.namespace(), stage.ensemble(3, 0)?);
    let leader = ensemble.see()?.leader().context("there is no leader")?;
    let node = node_of(&ensemble, leader)?;
    keep_dns_off(namespace.cluster, &node)?;
    let plan = Plan::steady(&ensemble.headless_service()).on(&node_of(&ensemble, leader % 3 + 1)?);
    let load = Load::start(namespace, "load", &plan)?;
    let number = node.trim_start_matches('n').parse()?;
    faults.stop_kubelet(number)?;
    let replace = || {
        namespace.cluster.kubectl(&["cordon", &node])?;
        let selector = format!("--selector=zookeeper.ensemble.dev/id={leader}");
        namespace.kubectl(&["delete", "pvc", &selector, "--wait=false"])?;
        namespace.kubectl(&["delete", "pod", &selector, "--grace-period=0", "--force"])?;
        sleep(Duration::from_secs(5));
        let seen = ensemble.wait_at_rest(AT_REST)?;
        say(format!("voters: {}", seen.0["status"]["membership"]));
        load.wait_progress(100, AT_REST)
    };
    let replaced = replace();
    faults.start_kubelet(number)?;
    namespace.cluster.kubectl(&["uncordon", &node])?;
    replaced?;
    ensemble.wait_at_rest(AT_REST)?;
    load.finish(&ensemble.addresses()?)?;
    stage.passed()
}

/// Writes `/late`, and runs `put_back` on the voters' volumes. The observer keeps its own.
fn lose_later_writes(ensemble: &Ensemble<'_>, load: &Load<'_>, put_back: &str) -> Result<()> {
    zke(ensemble, &["create", "/late"])?;
    load.wait_progress(20, AT_REST)?;
    // The status with the suspension has the zxid that the operator saw last.
    suspend(ensemble)?;
    on_disks(ensemble, put_back)?;
    let acknowledged = load.progress()?.acknowledged;
    resume(ensemble)?;
    let has_copies = |seen: &Seen| {
        let copies = seen.0["status"]["copies"].as_array();
        copies.is_some_and(|it| it.len() == 4 && it.iter().all(|it| it["zxid"].is_string()))
    };
    let seen = ensemble.wait("four copies", AT_REST, |it| {
        has_copies(it).then(|| it.clone())
    })?;
    let why = zke(ensemble, &["why"])?;
    ensure!(why.contains("lack acknowledged writes"), "{why}");
    say(format!("status: {}", seen.summary()));
    ensure!(
        load.progress()?.acknowledged == acknowledged,
        "a write was acknowledged"
    );
    let namespace = ensemble.namespace;
    namespace.kubectl(&["delete", "pods", "load", "disk-1", "disk-2", "disk-3"])?;
    zke(ensemble, &["recover", "--yes"])?;
    zke(ensemble, &["stat", "/late"]).map(drop)
}

/// Three voters and an observer. A pod beside each voter stands in for the storage system.
fn with_disk_pods(stage: &Stage) -> Result<Ensemble<'_>> {
    let ensemble = stage.ensemble_as(&Wanted {
        more: "  config: {maxSessionTimeout: 5000}\n".into(),
        ..Wanted::new(3, 1)
    })?;
    let namespace = stage.namespace();
    let image = namespace.cluster.image(Image::Kazoo)?;
    for id in 1..=3 {
        let idle = ["-c", "import signal; signal.pause()"];
        let (pod, node) = (
            pod(&format!("disk-{id}"), &image, &idle),
            node_of(&ensemble, id)?,
        );
        namespace.apply(&format!(
            "{pod}    volumeMounts: [{{name: data, mountPath: /data}}, {{name: copy, mountPath: /copy}}]
  nodeName: {node}
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: data-demo-{id}}}}}, {{name: copy, emptyDir: {{}}}}]\n"
        ))?;
    }
    (1..=3).try_for_each(|id| namespace.wait_pod_ready(&format!("disk-{id}")))?;
    Ok(ensemble)
}

fn on_disks(ensemble: &Ensemble<'_>, program: &str) -> Result<()> {
    for id in 1..=3 {
        let command = ["/usr/bin/python3", "-c", program];
        ensemble.namespace.exec(&format!("disk-{id}"), &command)?;
    }
    Ok(())
}

/// Makes the claim `to` anew, with its labels and annotations, on the volume of `from`.
fn bind_volume(namespace: &Namespace<'_>, from: &str, to: &str) -> Result<()> {
    let claim = |name| namespace.get("pvc", name)?.context("no such claim");
    let (volume, mut copy) = (claim(from)?["spec"]["volumeName"].take(), claim(to)?);
    let name = volume.as_str().context("the claim is not bound")?;
    let patch = |spec: Value| {
        let patch = json!({"spec": spec}).to_string();
        namespace.kubectl(&["patch", "pv", name, "--type=merge", "-p", &patch])
    };
    patch(json!({"persistentVolumeReclaimPolicy": "Retain"}))?;
    namespace.kubectl(&["delete", "pvc", from, to])?;
    patch(json!({"claimRef": null}))?;
    let old = copy["metadata"].take();
    let mut annotations = old["annotations"].as_object().cloned().unwrap_or_default();
    annotations.retain(|key, _| !key.contains("kubernetes.io"));
    copy["metadata"] = json!({"name": to, "labels": old["labels"], "annotations": annotations});
    copy["spec"]["volumeName"] = volume.clone();
    namespace.apply(&copy.to_string())?;
    namespace.wait("the claim to be bound", ["pvc", to], AT_REST, |it| {
        (it["status"]["phase"] == "Bound").then_some(())
    })?;
    patch(json!({"persistentVolumeReclaimPolicy": "Delete"})).map(drop)
}

fn write_to<'a>(ensemble: &Ensemble<'a>) -> Result<Load<'a>> {
    let plan = Plan::steady(&ensemble.headless_service());
    Load::start(ensemble.namespace, "load", &plan)
}

fn suspend(ensemble: &Ensemble<'_>) -> Result<()> {
    zke(ensemble, &["suspend", "--yes"]).map(drop)
}

fn resume(ensemble: &Ensemble<'_>) -> Result<()> {
    ensemble.patch(&json!({"suspended": false}))
}
