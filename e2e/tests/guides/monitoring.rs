//! Follows `docs/guide/monitoring.md`.

use anyhow::{Result, ensure};
use e2e::kube::operator::{NAME, NAMESPACE};
use e2e::needs;
use e2e::tools;
use serde_json::json;

use crate::stage::{Stage, is_long};
use crate::terminal::{Terminal, shows};
use crate::without_kubernetes;

const PAGE: &str = "docs/guide/monitoring.md";

#[test]
fn servers_without_the_operator_answer_and_are_scraped() -> Result<()> {
    let mut terminal = without_kubernetes::with_files()?;
    terminal.open(PAGE)?;
    terminal.save("metricsProvider", "metrics.cfg")?;
    terminal.save("static_configs", "prometheus.yml")?;
    terminal.shell(ON_ONE_MACHINE)?;
    without_kubernetes::start(&mut terminal)?;
    terminal.open(PAGE)?;
    shows(&terminal.run("printf srvr")?, &["Mode: ", "Zxid: "])?;
    shows(
        &terminal.shell("curl -fsS 127.0.0.1:7001/metrics")?,
        &["zookeeper_node_role"],
    )?;
    if is_long("monitoring") {
        terminal.shell(r#"cp "$REPOSITORY"/charts/*/files/rules/ensembles.yaml ."#)?;
        terminal.replace("PROMETHEUS", &tools::prometheus()?.to_string_lossy());
        terminal.shell("'PROMETHEUS' --config.file=prometheus.yml --storage.tsdb.path=series --web.listen-address=127.0.0.1:8081 &")?;
        terminal.until("curl -fs 127.0.0.1:8081/api/v1/query -d query=ensemble:zookeeper_has_leader:bool==1 | grep main")?;
    }
    terminal.passed()
}

#[test]
fn on_the_cluster_the_values_install_alerts_monitors_and_dashboards() -> Result<()> {
    needs::long()?;
    needs::helm()?;
    let (stage, mut terminal) = Stage::with_demo("monitoring")?;
    let cluster = stage.operator.cluster;
    let added = [
        define(&stage, "PodMonitor")?,
        define(&stage, "PrometheusRule")?,
    ];
    terminal.open(PAGE)?;
    terminal.save("prometheusRule", "monitoring.yaml")?;
    terminal.run("helm upgrade")?;
    let get = |kind, label, form| {
        stage
            .operator
            .kubectl(&["get", kind, "-l", label, "-o", form])
    };
    let rules = get("prometheusrules", "release=prometheus", "json")?;
    shows(&rules, &["main/docs/runbooks/ZooKeeperSlowFlush.md"])?;
    ensure!(!rules.contains("ZooKeeperRequestsQueueUp"));
    ensure!(
        get("podmonitors", "release=prometheus", "name")?
            .lines()
            .count()
            == 2
    );
    ensure!(
        get("configmaps", "grafana_dashboard", "name")?
            .lines()
            .count()
            == 2
    );

    terminal.add_to_spec("team-prometheus")?;
    terminal.shell("kubectl apply -f demo.yaml")?;
    terminal.until("kubectl get podmonitors -l release=team-prometheus | grep demo")?;

    cluster.helm(&["rollback", NAME, "-n", NAMESPACE, "--wait"])?;
    for name in added.iter().flatten() {
        cluster.kubectl(&["delete", "crd", name])?;
    }
    stage.passed(terminal)
}

/// Opens the page of the active operator on the cluster.
pub(crate) fn open_the_page(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    terminal.start("port-forward")?;
    terminal.until("curl -fs http://127.0.0.1:8080/ | grep '<html'")?;
    shows(
        &terminal.shell("curl -fsS http://127.0.0.1:8080/metrics")?,
        &["zookeeper_operator_lease_held 1"],
    )
}

/// Defines a kind of the Prometheus operator, with any content. Returns the definition's name,
/// unless the cluster had it already.
fn define(stage: &Stage, kind: &str) -> Result<Option<String>> {
    let (cluster, group) = (stage.operator.cluster, "monitoring.coreos.com");
    let plural = format!("{}s", kind.to_lowercase());
    let name = format!("{plural}.{group}");
    if cluster.get(&["crd", &name])?.is_some() {
        return Ok(None);
    }
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": name},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    });
    cluster.apply(&[], &definition.to_string())?;
    cluster.kubectl(&["wait", "--for=condition=Established", "crd", &name])?;
    Ok(Some(name))
}

/// The page has three hosts with one port, and the test has one host with three.
const ON_ONE_MACHINE: &str = "for id in 1 2 3; do
    sed s/7000/700$id/ metrics.cfg >> zoo$id.cfg
    sed -i s/zk$id:7000/127.0.0.1:700$id/ prometheus.yml
done
if grep zk prometheus.yml; then false; fi";
