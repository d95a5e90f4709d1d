//! A `ZookeeperCluster` as Solr's operator writes it, and a real SolrCloud that knows only the
//! names that this operator computes.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use e2e::applications::Application;
use e2e::kube::cluster::Capability;
use e2e::kube::ensemble::{Ensemble, KIND};
use e2e::kube::fault::script;
use e2e::kube::namespace::{Namespace, condition};
use e2e::kube::operator::{self, Operator};
use e2e::kube::program::run;
use e2e::needs;
use e2e::tools;
use serde_json::json;

use crate::{AT_REST, Stage};

const OBJECT: &str = include_str!("../../../operator/tests/solr/zookeeper-cluster.yaml");
pub(crate) const NAME: &str = "books-solrcloud-zookeeper";
pub(crate) const THEIRS: &str = "zookeeperclusters";
pub(crate) const ON: &str = "solr.enabled=true,solr.installCrd=true";
pub(crate) const OFF: &str = "solr.enabled=false,solr.installCrd=false";

#[test]
fn solr_indexes_and_searches_by_its_own_names_while_a_member_is_replaced() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ReachHost])?;
    let stage = Stage::set("a ZookeeperCluster for SolrCloud", "solr")?;
    serve_solr(stage.operator, ON)?;
    let namespace = stage.namespace();
    namespace.apply(OBJECT)?;
    let status = namespace.wait("its ensemble", [THEIRS, NAME], AT_REST, |it| {
        condition(it, "PodsReady").then(|| it["status"].to_string())
    })?;
    ensure!(status.contains("no effect: spec.containers\""), "{status}");
    let hosts = [0, 1, 2].map(|i| {
        format!(
            "{NAME}-{i}.{NAME}-headless.{}.svc.cluster.local:2181",
            namespace.name
        )
    });
    let (inside, settings) = (script("inside"), format!("zkHost={}/\n", hosts.join(",")));
    let mut solr = Application::Solr.start_through(&inside, &settings)?;
    solr.wait_round()?;

    replace_leader(namespace)?;
    for host in &hosts {
        let nodes = run(
            Command::new(&inside)
                .arg(tools::zke()?)
                .args(["-s", host, "ls", "/live_nodes"]),
            "",
        )?;
        ensure!(nodes.lines().count() == 2, "{host}: {nodes}");
    }
    solr.wait_round()?;
    solr.finish()?;

    let object = namespace.get(THEIRS, NAME)?.context("it is gone")?;
    ensure!(
        object["metadata"]["generation"] == 1,
        "its spec was written"
    );
    namespace.kubectl(&["delete", THEIRS, NAME])?;
    namespace
        .cluster
        .wait("the claims to go with it", AT_REST, || {
            Ok(namespace.list("pvc", "")?.is_empty().then_some(()))
        })?;
    check_old_data_is_respected(namespace)?;
    stage.operator.check_rights()?;
    serve_solr(stage.operator, OFF)?;
    stage.passed()
}

/// Deletes the leader's volume. A field that was set on the ensemble itself must outlast that.
fn replace_leader(namespace: &Namespace<'_>) -> Result<()> {
    let ensemble = Ensemble {
        namespace,
        name: "books-solr-zk".into(),
    };
    ensemble.patch(&json!({"repair": {"afterNodeLost": "1h"}}))?;
    let leader = ensemble.see()?.leader().context("no leader")?;
    let pod = || {
        anyhow::Ok(
            namespace
                .get("pod", &ensemble.pod(leader))?
                .map(|it| it["metadata"]["uid"].clone()),
        )
    };
    let before = pod()?;
    namespace.kubectl(&[
        "delete",
        "pvc",
        &format!("--selector=zookeeper.ensemble.dev/id={leader}"),
        "--timeout=3m",
    ])?;
    let seen = ensemble.wait_at_rest(AT_REST)?;
    ensure!(pod()? != before && seen.0["spec"]["repair"]["afterNodeLost"] == "1h");
    Ok(())
}

/// Beside an old claim there is no ensemble, and beside an old StatefulSet one that waits to take
/// its seats.
fn check_old_data_is_respected(namespace: &Namespace<'_>) -> Result<()> {
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": format!("data-{NAME}-0")},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    });
    namespace.apply(&claim.to_string())?;
    namespace.apply(OBJECT)?;
    namespace.wait("the refusal", [THEIRS, NAME], AT_REST, |it| {
        condition(it, "Error").then_some(())
    })?;
    ensure!(namespace.list(KIND, "")?.is_empty());
    let pod = json!({"metadata": {"labels": {"app": NAME}}, "spec": {"containers": [{"name": "zookeeper", "image": "none"}]}});
    let servers = json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": NAME},
        "spec": {"replicas": 0, "selector": {"matchLabels": {"app": NAME}}, "template": pod},
    });
    namespace.apply(&servers.to_string())?;
    namespace.wait("the take-over", [KIND, "books-solr-zk"], AT_REST, |it| {
        (it["spec"]["takeOver"]["statefulSet"] == NAME).then_some(())
    })
}

/// Changes these values of the operator's chart.
pub(crate) fn serve_solr(operator: Operator, values: &str) -> Result<()> {
    let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../charts/zookeeper-operator");
    let values = format!("--set={values}");
    operator.cluster.helm(&[
        "upgrade",
        operator::NAME,
        chart,
        "-n",
        operator::NAMESPACE,
        "--reuse-values",
        "--wait",
        &values,
    ])?;
    operator.wait_acting().map(drop)
}
