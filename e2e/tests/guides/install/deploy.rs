//! Runs `./deploy` with a real registry, from which the nodes pull.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use e2e::kube::cluster::{CONTROL, Capability, Image};
use e2e::kube::pods;
use e2e::kube::program::run;
use e2e::needs;

use super::{UNINSTALL, deploy_without_a_question};
use crate::page::REPOSITORY;
use crate::stage::Stage;
use crate::terminal::{Terminal, shows};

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
    stops_before_it_builds(&mut terminal)?;
    let said = terminal.shell("echo y | ./deploy --registry REGISTRY")?;
    shows(&said, &["the cluster is", &stage.demo().connect()?])?;
    assert_eq!(stage.at_rest()?.members().len(), 5);

    let said = terminal.shell(SWITCH_NAMESPACE)?;
    shows(&said, &["namespace has changed meanwhile", "code 1"])?;

    stage.demo().scale(1)?;
    stage.at_rest()?;
    let before = pods::look(&stage.namespace, "demo")?;
    deploy_without_a_question(&mut terminal)?;
    ensure!(
        pods::look(&stage.namespace, "demo")? == before,
        "the second run has changed the ensemble"
    );

    // This manifest has another namespace than the context, and an image of its own.
    terminal.replace("OWN_IMAGE", &stage.operator.cluster.image(Image::Node)?);
    shows(&terminal.shell(ELSEWHERE)?, &["single is ready"])?;

    terminal.shell(&format!("kubectl delete zke demo; {UNINSTALL}"))?;
    stage.operator.install()?;
    stage.passed(terminal)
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
        let said = terminal.shell(&format!("./deploy {options} <<< n || echo code $?"))?;
        shows(&said, &[words, "code 1"])?;
        ensure!(!said.contains("1 of 4"), "{said}");
    }
    Ok(())
}

const WRONG_FILES: &str = r#"echo 'replicas: 1' > values.yaml
kubectl create configmap other --dry-run=client -o yaml > other.yaml
sed 's/^  name: demo/&\n  namespace: far/' "$REPOSITORY/examples/demo.yaml" > far.yaml"#;

/// The question comes after the manifest is read, so the switch falls between that and the last step.
const SWITCH_NAMESPACE: &str = r#"kubectl config view --flatten > switched.yaml
(
  export KUBECONFIG=$PWD/switched.yaml
  {
    until grep -qsE 'the cluster is|^code' switched.log; do sleep 0.1; done
    command kubectl config set-context --current --namespace $OWN_NAMESPACE-3 >&2
    echo y
  } | {
    # `inside` sets a KUBECONFIG of its own.
    "$REPOSITORY/e2e/cluster/inside" env KUBECONFIG="$KUBECONFIG" "$REPOSITORY/deploy" --insecure-registry --registry REGISTRY || echo code $?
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
"$REPOSITORY/e2e/cluster/inside" "$REPOSITORY/deploy" --insecure-registry --registry REGISTRY --yes -f single.yaml
kubectl delete namespace $OWN_NAMESPACE-2"#;

/// The cluster's network has no way out, so the programs are built beforehand.
const PREPARE: &str = r#"export ZK_PROGRAMS=$("$REPOSITORY/.ci/static" images zookeeper-node zookeeper-operator zke load instructions)
echo "{version: 0.1, http: {addr: 'REGISTRY'}, storage: {filesystem: {rootdirectory: '$PWD/registry'}}}" > registry.yaml
OTEL_TRACES_EXPORTER=none "$REPOSITORY/e2e/cluster/inside" docker-registry serve registry.yaml &> registry.log &"#;
