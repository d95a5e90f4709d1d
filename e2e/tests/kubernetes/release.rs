//! Tests releases of the chart with other names and values than the usual one.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::kube::namespace::Namespace;
use e2e::kube::operator::sum;
use e2e::needs;
use e2e::report::say;
use serde::Deserialize;

use crate::Stage;

/// The name that Flux gives to the release by default.
const RELEASE: &str = "zookeeper-operator-zookeeper-operator";
const OPERATOR: &str = "app.kubernetes.io/name=zookeeper-operator";
const TIME_LIMIT: Duration = Duration::from_secs(30);

#[test]
fn a_namespace_that_may_not_be_watched_is_reported_and_stops_no_other() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("a namespace that may not be watched", "watched")?;
    let open = stage.namespace();
    let closed = Namespace::create(open.cluster, "unwatched")?;
    let watched = format!("watchNamespaces={{{},{}}}", open.name, closed.name);
    let release = Release::install(&stage, &watched)?;
    closed.kubectl(&["delete", "rolebinding", RELEASE])?;
    // Watches that are running keep their rights.
    open.kubectl(&["delete", "pods", "--selector", OPERATOR])?;
    stage.ensemble(1, 0)?;

    let words = format!("watching pods in namespace {}: ", closed.name);
    let ready = open
        .cluster
        .wait("/readyz to name the watch", TIME_LIMIT, || {
            Ok(release.page("readyz").ok().filter(|it| it.contains(&words)))
        })?;
    ensure!(
        ready.contains("forbidden"),
        "/readyz gives no cause:\n{ready}"
    );
    let metrics = release.page("metrics")?;
    for (namespace, up) in [(&open.name, 1.0), (&closed.name, 0.0)] {
        let labels = [("namespace", namespace.as_str()), ("resource", "pods")];
        let shown = sum(&metrics, "zookeeper_operator_watch_up", &labels);
        ensure!(shown == Some(up), "watch_up of {namespace} is {shown:?}");
    }
    drop(release);
    closed.passed()?;
    stage.passed()
}

#[test]
fn a_release_with_a_long_name_and_labels_of_its_own_passes_helm_test() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("a long release name, and helm test", "release")?;
    let release = Release::install(&stage, r"commonLabels.app\.kubernetes\.io/part-of=shop")?;
    let manifest = release.helm(&["get", "manifest", RELEASE])?;
    ensure!(manifest.contains("part-of: shop"), "{manifest}");
    // Like Flux, and unlike helm, this parser refuses a key that appears twice.
    for document in serde_yaml::Deserializer::from_str(&manifest) {
        serde_yaml::Value::deserialize(document)?;
    }
    release.helm(&["test", RELEASE, "--timeout=90s"])?;
    drop(release);
    stage.passed()
}

/// A release in a test's namespace. It replaces the usual operator as long as this value exists.
struct Release<'a>(&'a Stage);

impl<'a> Release<'a> {
    fn install(stage: &'a Stage, value: &str) -> Result<Self> {
        let release = Self(stage);
        stage.operator.scale(0)?;
        let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/zookeeper-operator");
        let images = stage.operator.settings()?;
        let mut arguments = vec!["install", RELEASE, chart, "--wait", "--timeout=60s"];
        arguments.extend(images.iter().map(String::as_str));
        let second = "replicaCount=1,crds.install=false,admissionPolicy.enabled=false";
        arguments.extend(["--set", second, "--set", value]);
        release.helm(&arguments)?;
        Ok(release)
    }

    fn helm(&self, arguments: &[&str]) -> Result<String> {
        let namespace = self.0.namespace();
        let place = ["--namespace", &namespace.name];
        namespace.cluster.helm(&[&place, arguments].concat())
    }

    /// Fetches a page from the operator's HTTP port.
    fn page(&self, page: &str) -> Result<String> {
        let namespace = self.0.namespace();
        let pods = namespace.list("pods", OPERATOR)?;
        let pod = pods
            .first()
            .and_then(|pod| pod["metadata"]["name"].as_str());
        let (name, pod) = (&namespace.name, pod.context("the operator has no pod")?);
        let path = format!("/api/v1/namespaces/{name}/pods/{pod}:8080/proxy/{page}");
        namespace.cluster.kubectl(&["get", "--raw", &path])
    }
}

impl Drop for Release<'_> {
    fn drop(&mut self) {
        let removed = self.helm(&["uninstall", RELEASE]);
        if let Err(error) = removed.and(self.0.operator.restore()) {
            say(format!(
                "--- cannot go back to the usual operator: {error:#}"
            ));
        }
    }
}
