//! Follows `docs/guide/moving-in.md`.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::kube::cluster::Capability;
use e2e::kube::load::{Load, Plan};
use e2e::kube::operator::Operator;
use e2e::kube::source::Source;
use e2e::needs;

use crate::stage::Stage;
use crate::terminal::shows;

const PAGE: &str = "docs/guide/moving-in.md";
const ROUTED: Duration = Duration::from_secs(15);

#[test]
fn on_the_cluster_a_stateful_set_is_taken_over_and_its_names_outlive_it() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::LoadImages])?;
    needs::helm()?;
    let (stage, mut terminal) = Stage::set("moving-in")?;
    Operator::find()?;
    let namespace = &stage.namespace;
    Source::Bitnami.create(namespace)?;
    let load = Load::start(namespace, "load", &Plan::steady("zk:2181"))?;
    terminal.open(PAGE)?;
    terminal.replace("kubectl zke", "zke -n $OWN_NAMESPACE");
    shows(&terminal.run("move-in")?, &["Suspend GitOps"])?;
    terminal.run("apply -f demo.yaml")?;
    stage
        .demo()
        .patch(&serde_json::json!({"takeOver": {"dnsWait": "3s"}}))?;
    shows(
        &terminal.run("seats: 1}")?,
        &["1 of 3 seats taken", "zk-1", "demo-3"],
    )?;
    terminal
        .shell("kubectl patch zke demo --type merge -p 'spec: {takeOver: null, aliases: null}'")?;
    terminal.until("kubectl get zke demo | grep InvalidSpec")?;
    terminal.shell("kubectl get pod/zk-2 pod/demo-3 endpointslice/demo.alias.zk")?;
    terminal
        .shell("sed 's/seats: 0/seats: 1\\n    dnsWait: 3s/' demo.yaml | kubectl apply -f -")?;
    terminal.run("seats: 0}")?;
    ensure!(namespace.list("pods", "app=zk")?.len() == 3);
    terminal.run("finish: true}")?;
    ensure!(stage.demo().see()?.is_at_rest());

    namespace.kubectl(&[
        "delete",
        "statefulset/zk",
        "service/zk",
        "service/zk-headless",
        "--wait=false",
    ])?;
    terminal.run("takeOver: null")?;
    terminal.until("! kubectl get pod zk-2 && kubectl get service zk zk-headless")?;
    let mut names = Source::addresses(namespace);
    names.push("zk:2181".into());
    // A new Service refuses connections until the proxy knows its endpoints.
    let address = namespace.kubectl(&["get", "service/zk", "-o=jsonpath={.spec.clusterIP}"])?;
    let is_routed = || match load.compare(&[format!("{address}:2181")]) {
        Err(error) if error.to_string().contains("Connection refused") => Ok(None),
        compared => compared.map(Some),
    };
    (namespace.cluster).wait("the new Service to be routed", ROUTED, is_routed)?;
    ensure!(load.finish(&names)?.expired == 0);

    stage.demo().patch(&serde_json::json!({"aliases": null}))?;
    terminal.until("! kubectl get service zk && ! kubectl get endpointslice demo.alias.zk")?;
    stage.passed(terminal)
}
