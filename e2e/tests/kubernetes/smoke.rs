//! Tests the features of the cluster that the operator relies on: pods, volumes and DNS names.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::cluster::{Capability, Cluster, Image};
use e2e::kube::forward::Forward;
use e2e::kube::namespace::{Namespace, pod};
use e2e::report::{millis, say};

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data}\nspec: {accessModes: \
                     [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}\n";
/// A headless Service like the operator's: DNS knows the pods' names before the pods are ready.
const SERVICE: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: peers}\nspec: {clusterIP: None, \
                       publishNotReadyAddresses: true, selector: {app: peer-1}, ports: [{name: http, port: 8080}]}\n";
const SERVE: &str = "cat /data/words; echo served > /tmp/index.html; exec httpd -f -p 8080 -h /tmp";

/// The manifest of a pod with a volume and a DNS name. The pod never becomes ready.
fn peer(image: &str) -> String {
    pod("peer-1", image, &["-c", SERVE])
        .replace("spec:\n", "spec:\n  hostname: peer-1\n  subdomain: peers\n")
        + "    readinessProbe: {exec: {command: [/bin/false]}, periodSeconds: 1}\n    \
           volumeMounts: [{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}]\n  \
           volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: tmp, emptyDir: {}}]\n"
}

fn wait_running(namespace: &Namespace<'_>, name: &str) -> Result<()> {
    let max_wait = Duration::from_secs(60);
    namespace.wait("a running pod", ["pod", name], max_wait, |pod| {
        (pod["status"]["phase"] == "Running").then_some(())
    })
}

#[test]
fn a_pod_keeps_its_volume_and_is_found_by_name_before_it_is_ready() -> Result<()> {
    let _alone = crate::alone("pods, volumes and DNS names");
    let cluster = Cluster::find()?;
    let namespace = Namespace::create(cluster, "smoke")?;
    let image = cluster.image(Image::Busybox)?;
    let start = Instant::now();
    namespace.apply(&format!("{CLAIM}---\n{SERVICE}---\n{}", peer(&image)))?;
    wait_running(&namespace, "peer-1")?;
    say(format!(
        "the pod was running after {}",
        millis(start.elapsed())
    ));
    namespace.exec("peer-1", &["sh", "-c", "echo kept > /data/words && id -u"])?;

    let name = format!("peer-1.peers.{}.svc.cluster.local", namespace.name);
    let ask = format!("wget -q -O - http://{name}:8080/");
    let client = pod("client", &image, &["-c", &ask]);
    let answer = namespace.run_to_end(&client, "client", Duration::from_secs(60))?;
    ensure!(answer.trim() == "served", "{name} answered {answer:?}");

    namespace.kubectl(&["delete", "pod", "peer-1"])?;
    namespace.apply(&peer(&image))?;
    wait_running(&namespace, "peer-1")?;
    let words = namespace.exec("peer-1", &["cat", "/data/words"])?;
    ensure!(words.trim() == "kept", "the volume contains {words:?}");
    let claim = namespace
        .get("pvc", "data")?
        .context("the claim does not exist")?;
    ensure!(claim["status"]["phase"] == "Bound", "{claim:#}");

    let forward = Forward::start(&namespace, "pod/peer-1", 8080)?;
    let page = get(&forward)?;
    ensure!(
        page.ends_with("served\n"),
        "the forwarded port answered {page:?}"
    );
    if cluster.allows(Capability::UseLocalVolumes, "a growing volume") {
        volume_grows_and_goes(&namespace)?;
    }
    namespace.passed()
}

/// Checks the project's own provisioner. The storage of other clusters may be unable to grow, or
/// may keep its volumes.
fn volume_grows_and_goes(namespace: &Namespace<'_>) -> Result<()> {
    let (cluster, max_wait) = (namespace.cluster, Duration::from_secs(60));
    namespace.apply(&CLAIM.replace("16Mi", "32Mi"))?;
    let volume = namespace.wait("a grown claim", ["pvc", "data"], max_wait, |claim| {
        let volume = claim["spec"]["volumeName"].as_str()?.to_owned();
        (claim["status"]["capacity"]["storage"] == "32Mi").then_some(volume)
    })?;
    namespace.kubectl(&["delete", "pod/peer-1", "pvc/data"])?;
    cluster.wait("the volume to be deleted", max_wait, || {
        Ok(cluster.get(&["pv", &volume])?.is_none().then_some(()))
    })
}

/// Fetches a page from outside the cluster, through a forwarded port.
fn get(forward: &Forward) -> Result<String> {
    e2e::http::get(forward.address, "/index.html", &[])
}
