//! Runs `./deploy` with a real registry, from which the nodes pull.

mod engine;
mod trouble;

use std::process::Command;

use anyhow::{Result, ensure};
use e2e::kube::cluster::{CONTROL, Capability, Image};
use e2e::kube::pods;
use e2e::kube::program::run;
use e2e::needs;

use super::registry::{self, Access};
use super::{UNINSTALL, deploy_as_on_the_page};
use crate::page::REPOSITORY;
use crate::stage::Stage;
use crate::terminal::{Network, Terminal, shows};

#[test]
fn on_the_cluster_it_tries_the_registry_and_gives_an_ensemble_that_takes_a_write() -> Result<()> {
    let (stage, mut terminal) = prepare("deploy", Access::Open)?;
    let closed = format!("--yes --registry {CONTROL}:5001");
    stops_early(&mut terminal, &closed, "that this machine reaches it")?;

    terminal.replace(" --registry ", " --yes --registry ");
    shows(
        &deploy_as_on_the_page(&mut terminal)?,
        &[&stage.demo().connect()?],
    )?;
    takes_a_write(&stage, &mut terminal)?;
    finish(stage, terminal)
}

#[test]
fn on_the_cluster_it_asks_first_and_can_be_repeated() -> Result<()> {
    needs::long_on_cluster()?;
    let (stage, mut terminal) = prepare("deploy-again", Access::Open)?;
    stops_before_it_builds(&mut terminal)?;
    let said = terminal.shell("echo y | ./deploy --registry REGISTRY")?;
    shows(&said, &["the cluster is", &stage.demo().connect()?])?;
    assert_eq!(stage.at_rest()?.members().len(), 5);

    let said = terminal.shell(SWITCH_NAMESPACE)?;
    shows(&said, &["namespace has changed meanwhile", "code 1"])?;

    stage.demo().scale(1)?;
    stage.at_rest()?;
    let before = pods::look(&stage.namespace, "demo")?;
    terminal.shell("./deploy --yes --registry REGISTRY")?;
    ensure!(
        pods::look(&stage.namespace, "demo")? == before,
        "the second run has changed the ensemble"
    );

    // This manifest has another namespace than the context, and an image of its own.
    terminal.replace("OWN_IMAGE", &stage.operator.cluster.image(Image::Node)?);
    shows(&terminal.shell(ELSEWHERE)?, &["single is ready"])?;

    finish(stage, terminal)
}

/// A cluster without the operator, a registry, and a terminal in which `./deploy` takes the test's
/// namespace.
pub(crate) fn prepare(name: &str, access: Access) -> Result<(Stage, Terminal)> {
    needs::cluster(&[Capability::ReachHost])?;
    needs::helm()?;
    let (stage, mut terminal) = Stage::set_in(name, Network::Cluster)?;
    // The cluster's network has no way out, so the programs are built beforehand: those of
    // `e2e/cluster/images`.
    let mut build = Command::new(format!("{REPOSITORY}/.ci/static"));
    build.args("images zookeeper-node zookeeper-operator zke load instructions".split(' '));
    terminal.shell(&format!(
        "export ZK_PROGRAMS={}",
        run(&mut build, "")?.trim()
    ))?;
    // The nodes' runtime knows this address.
    terminal.replace("REGISTRY", &format!("{CONTROL}:5000"));
    registry::start(&mut terminal, (CONTROL, 5000).into(), access)?;
    terminal.replace(
        "./deploy",
        r#""$REPOSITORY/deploy" -n $OWN_NAMESPACE --insecure-registry"#,
    );
    terminal.shell(UNINSTALL)?;
    Ok((stage, terminal))
}

fn takes_a_write(stage: &Stage, terminal: &mut Terminal) -> Result<()> {
    assert_eq!(stage.at_rest()?.members().len(), 5);
    terminal.shell("zke -n $OWN_NAMESPACE -e demo create /greeting hello")?;
    let read = terminal.shell("zke -n $OWN_NAMESPACE -e demo get /greeting")?;
    shows(&read, &["hello"])
}

/// The other tests expect the operator with the tests' images.
pub(crate) fn finish(stage: Stage, mut terminal: Terminal) -> Result<()> {
    terminal.shell(&format!("kubectl delete zke --all; {UNINSTALL}"))?;
    stage.operator.install()?;
    stage.passed(terminal)
}

/// Checks that `./deploy` fails with these words, and has built nothing.
fn stops_early(terminal: &mut Terminal, options: &str, words: &str) -> Result<()> {
    let said = terminal.shell(&format!("./deploy {options} <<< n || echo code $?"))?;
    shows(&said, &[words, "code 1"])?;
    ensure!(!said.contains("1 of 4"), "{said}");
    Ok(())
}

fn stops_before_it_builds(terminal: &mut Terminal) -> Result<()> {
    terminal.shell(WRONG_FILES)?;
    for (options, words) in [
        ("", "--registry, with a registry"),
        ("--registry REGISTRY", "nothing was changed"),
        (
            "--registry REGISTRY --values values.yaml",
            "the chart refuses the values",
        ),
        (
            "--registry REGISTRY -f other.yaml",
            "has no ZooKeeperEnsemble",
        ),
        ("--registry REGISTRY -f far.yaml", "leave out --namespace"),
    ] {
        stops_early(terminal, options, words)?;
    }
    Ok(())
}

const WRONG_FILES: &str = r#"echo 'replicas: 1' > values.yaml
kubectl create configmap other --dry-run=client -o yaml > other.yaml
sed 's/^  name: demo/&\n  namespace: far/' "$REPOSITORY/examples/demo.yaml" > far.yaml"#;

/// The question comes after the manifest is read, so the switch falls between that and the last
/// step.
const SWITCH_NAMESPACE: &str = r#"kubectl config view --flatten > switched.yaml
(
  export KUBECONFIG=$PWD/switched.yaml
  {
    until grep -qsE 'the cluster is|^code' switched.log; do sleep 0.1; done
    command kubectl config set-context --current --namespace $OWN_NAMESPACE-3 >&2
    echo y
  } | {
    "$REPOSITORY/deploy" --insecure-registry --registry REGISTRY || echo code $?
  } &> switched.log
)
cat switched.log"#;

const ELSEWHERE: &str = r#"cat > single.yaml << END
apiVersion: v1
kind: Namespace
metadata: {name: $OWN_NAMESPACE-2}
---
apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {name: single, namespace: $OWN_NAMESPACE-2}
spec: {voters: {replicas: 1}, image: "OWN_IMAGE"}
END
"$REPOSITORY/deploy" --insecure-registry --registry REGISTRY --yes -f single.yaml
kubectl delete namespace $OWN_NAMESPACE-2"#;
