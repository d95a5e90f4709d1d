//! Runs `./deploy` with a real registry, from which the nodes pull.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use e2e::kube::cluster::{CONTROL, Capability};
use e2e::kube::pods;
use e2e::kube::program::run;
use e2e::needs;

use super::{UNINSTALL, deploy_without_a_question};
use crate::page::REPOSITORY;
use crate::stage::Stage;
use crate::terminal::shows;

#[test]
fn on_the_cluster_it_asks_first_gives_a_ready_ensemble_and_can_be_repeated() -> Result<()> {
    needs::long_on_cluster()?;
    needs::cluster(&[Capability::ReachHost])?;
    let mut packages = Command::new(Path::new(REPOSITORY).join(".ci/packages"));
    let tools = run(packages.args(["docker-registry", "helm", "skopeo"]), "")?;
    let (stage, mut terminal) = Stage::set("deploy")?;
    // The nodes' runtime knows this address.
    terminal.replace("REGISTRY", &format!("{CONTROL}:5000"));
    terminal.replace("./deploy", r#""$REPOSITORY/e2e/cluster/inside" "$REPOSITORY/deploy" -n $OWN_NAMESPACE --insecure-registry"#);
    terminal.shell(&format!(
        "PATH={}:$PATH\n{PREPARE}\n{UNINSTALL}",
        tools.trim()
    ))?;
    terminal.until("grep -q 'listening on' registry.log")?;
    shows(
        &terminal.shell("./deploy || echo code $?")?,
        &["nothing was built", "--registry", "code 1"],
    )?;
    shows(
        &terminal.shell("echo n | ./deploy --registry REGISTRY || echo code $?")?,
        &["the cluster is", "nothing was changed", "code 1"],
    )?;
    let said = terminal.shell("echo y | ./deploy --registry REGISTRY")?;
    shows(&said, &[&stage.demo().connect()?])?;
    assert_eq!(stage.at_rest()?.members().len(), 5);

    stage.demo().scale(1)?;
    stage.at_rest()?;
    let before = pods::look(&stage.namespace, "demo")?;
    deploy_without_a_question(&mut terminal)?;
    ensure!(
        pods::look(&stage.namespace, "demo")? == before,
        "the second run has changed the ensemble"
    );

    terminal.shell(&format!("kubectl delete zke demo; {UNINSTALL}"))?;
    stage.operator.install()?;
    stage.passed(terminal)
}

/// The cluster's network has no way out, so the programs are built beforehand.
const PREPARE: &str = r#"export ZK_PROGRAMS=$("$REPOSITORY/.ci/static" images zookeeper-node zookeeper-operator zke load instructions)
echo "{version: 0.1, http: {addr: 'REGISTRY'}, storage: {filesystem: {rootdirectory: '$PWD/registry'}}}" > registry.yaml
OTEL_TRACES_EXPORTER=none "$REPOSITORY/e2e/cluster/inside" docker-registry serve registry.yaml &> registry.log &"#;
