//! Tests an ensemble's own PodMonitor, on a cluster that learns of this kind only after the
//! operator has started.

use anyhow::{Result, ensure};
use e2e::kube::ensemble::Wanted;
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::{AT_REST, Stage};

const KIND: &str = "podmonitors.monitoring.coreos.com";

/// Stands in for the definition of the Prometheus operator. It accepts any content.
const DEFINITION: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: podmonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: PodMonitor, plural: podmonitors}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";

#[test]
fn a_pod_monitor_comes_and_goes_with_the_spec_and_restarts_nobody() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("an ensemble's own PodMonitor", "monitor")?;
    let (cluster, namespace) = (stage.operator.cluster, stage.namespace());
    let ensemble = stage.ensemble_as(&Wanted::new(1, 0))?;
    let uid = |kind, name| -> Result<_> {
        Ok(namespace
            .get(kind, name)?
            .map(|it| it["metadata"]["uid"].clone()))
    };
    let pod = uid("pod", "demo-1")?;
    let marked = || namespace.list("pods", "zookeeper.ensemble.dev/own-monitor");
    let is_known = cluster.get(&["crd", KIND])?.is_some();
    ensemble.patch(&json!({"podMonitor": {"labels": {"release": "team"}}}))?;
    if is_known {
        say("the cluster knows PodMonitors already");
    } else {
        cluster.wait("an event about the missing kind", AT_REST, || {
            let events = namespace.kubectl(&["get", "events"])?;
            Ok(events.contains("does not know PodMonitors").then_some(()))
        })?;
        cluster.apply(&[], DEFINITION)?;
    }
    let first = cluster.wait("the PodMonitor", AT_REST, || uid(KIND, "demo"))?;
    ensure!(namespace.list(KIND, "release=team")?.len() == 1 && marked()?.len() == 1);
    namespace.kubectl(&["delete", KIND, "demo", "--wait=false"])?;
    cluster.wait("a new PodMonitor", AT_REST, || {
        Ok(uid(KIND, "demo")?.filter(|it| *it != first))
    })?;
    ensemble.patch(&json!({"podMonitor": null}))?;
    cluster.wait("the PodMonitor and its label to go", AT_REST, || {
        Ok((uid(KIND, "demo")?.is_none() && marked()?.is_empty()).then_some(()))
    })?;
    ensure!(uid("pod", "demo-1")? == pod, "the member was restarted");
    if !is_known {
        cluster.kubectl(&["delete", "crd", KIND])?;
    }
    stage.passed()
}
