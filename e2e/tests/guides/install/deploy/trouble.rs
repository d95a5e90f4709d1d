//! `./deploy` says what holds it up, and its advice works.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::needs;
use e2e::report::say;

use super::super::registry::{PASSWORD, USER};
use super::{Access, finish, prepare, stops_early, takes_a_write};
use crate::terminal::{Terminal, shows};

#[test]
fn on_the_cluster_a_registry_with_a_login_needs_one_here_and_a_secret_there() -> Result<()> {
    needs::long_on_cluster()?;
    let (stage, mut terminal) = prepare("deploy-login", Access::Login)?;
    // With a name that no other test has used, so that no node has the images.
    let options = "--yes --registry REGISTRY/$OWN_NAMESPACE";
    stops_early(&mut terminal, options, "run: skopeo login")?;
    terminal.shell(&format!(
        "skopeo login --tls-verify=false -u {USER} -p {PASSWORD} REGISTRY"
    ))?;

    start(&mut terminal, options, "3 of 4")?;
    says_soon(
        &mut terminal,
        "cannot be pulled: if the registry wants a login, add --pull-secret",
    )?;
    terminal.shell(INTERRUPT)?;

    let options = format!("{options} --pull-secret pull");
    stops_early(
        &mut terminal,
        &options,
        "create secret docker-registry pull",
    )?;
    terminal.shell(&format!(
        "kubectl create secret docker-registry pull --docker-server=REGISTRY --docker-username={USER} --docker-password={PASSWORD}"
    ))?;
    terminal.shell(&format!("./deploy {options}"))?;
    takes_a_write(&stage, &mut terminal)?;
    terminal.shell("command kubectl -n zookeeper-operator delete secret pull")?;
    finish(stage, terminal)
}

#[test]
fn on_the_cluster_it_names_what_keeps_an_ensemble_from_starting() -> Result<()> {
    needs::long_on_cluster()?;
    let (stage, mut terminal) = prepare("deploy-trouble", Access::Open)?;
    let deploy = |terminal: &mut Terminal, name: &str, spec: &str| {
        terminal.shell(&format!("name={name} spec='{spec}'\n{MANIFEST}"))?;
        start(terminal, "--yes --registry REGISTRY -f one.yaml", "4 of 4")
    };

    deploy(&mut terminal, "no-image", "image: \"REGISTRY/none:1\"")?;
    says_soon(&mut terminal, "none:1 cannot be pulled: correct its name")?;
    let said = terminal.shell("wait $! || echo code $?; cat deploy.log")?;
    shows(&said, &["is Stalled (", "does not get ready", "code 1"])?;

    deploy(
        &mut terminal,
        "no-node",
        "resources: {requests: {cpu: \"9000\"}}",
    )?;
    says_soon(&mut terminal, "Insufficient cpu")?;
    terminal.shell(INTERRUPT)?;

    terminal.shell(ROOTS_VOLUME)?;
    deploy(
        &mut terminal,
        "no-volume",
        "storage: {storageClass: of-root}",
    )?;
    says_soon(
        &mut terminal,
        "it cannot write to its volume; name a storage class",
    )?;
    terminal.shell(INTERRUPT)?;
    terminal.shell("kubectl delete --wait=false -f volume.yaml")?;
    finish(stage, terminal)
}

#[test]
fn on_the_cluster_a_local_one_gets_the_images_and_a_failed_import_is_named() -> Result<()> {
    needs::long_on_cluster()?;
    let (stage, mut terminal) = prepare("deploy-local", Access::Open)?;
    terminal.shell(LOADERS)?;
    for (context, call) in [
        (
            "docker-desktop",
            "docker load --quiet --input .*/zookeeper-zke.tar",
        ),
        (
            "kind-one",
            "kind load image-archive .*/zookeeper-zke.tar --name one",
        ),
        (
            "k3d-two",
            "k3d image import .*/zookeeper-zke.tar --cluster two",
        ),
        (
            "any-name",
            "minikube image load .*/zookeeper-zke.tar --profile three",
        ),
    ] {
        terminal.shell(&format!(
            "kubectl config rename-context $(kubectl config current-context) {context}"
        ))?;
        if context == "any-name" {
            terminal.shell("kubectl label nodes --all minikube.k8s.io/name=three")?;
        }
        start(&mut terminal, "--yes", "3 of 4")?;
        says_soon(&mut terminal, "has not loaded it into the nodes")?;
        terminal.shell(&format!("{INTERRUPT}; grep -x '{call}' calls"))?;
    }
    terminal.shell(HOSTPATH_CLASS)?;
    stops_early(
        &mut terminal,
        "--yes",
        "storage-provisioner-rancher --profile three",
    )?;
    terminal.shell(
        "kubectl delete storageclass a-minikube; kubectl label nodes --all minikube.k8s.io/name-",
    )?;
    finish(stage, terminal)
}

#[test]
fn the_repositories_that_ecr_wants_are_named_whatever_the_client_says() -> Result<()> {
    let mut terminal = Terminal::new(Command::new("bash"))?;
    // Only words are made here. Nothing calls this host.
    terminal.shell(r#". "$REPOSITORY/.ci/deploy/registry.sh"; carrier=docker registry=1.dkr.ecr.north-1.example/team"#)?;
    for error in ["name unknown: no such repository", "EOF", "404 Not Found"] {
        shows(
            &terminal.shell(&format!("registry_advice '{error}' first second"))?,
            &["aws ecr create-repository --region north-1 --repository-name team/second"],
        )?;
    }
    terminal.passed()
}

/// Starts `./deploy` in the background, and waits until it has reached this step.
fn start(terminal: &mut Terminal, options: &str, step: &str) -> Result<()> {
    terminal.shell(&format!(
        ": > deploy.log; ./deploy {options} &> deploy.log &"
    ))?;
    says(terminal, step)
}

fn says(terminal: &mut Terminal, words: &str) -> Result<()> {
    terminal.shell(&format!(
        "until grep -qF '{words}' deploy.log; do kill -0 $! || {{ cat deploy.log; false; }}; sleep 0.3; done"
    ))
    .map(drop)
}

/// The guide promises this time.
fn says_soon(terminal: &mut Terminal, words: &str) -> Result<()> {
    let begin = Instant::now();
    says(terminal, words)?;
    let took = begin.elapsed();
    say(format!("after {took:.0?}: {words}"));
    ensure!(took < Duration::from_secs(30), "that took too long");
    Ok(())
}

const INTERRUPT: &str = "kill $!; wait $! || true";

const MANIFEST: &str = "cat > one.yaml << END
apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {name: $name}
spec: {voters: {replicas: 1}, $spec}
END";

/// The kubelet makes this folder for root, and ignores `fsGroup`, as on the further nodes of
/// minikube.
const ROOTS_VOLUME: &str = "cat > volume.yaml << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: of-root}
provisioner: kubernetes.io/no-provisioner
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $OWN_NAMESPACE}
spec:
  storageClassName: of-root
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Ti}
  hostPath: {path: /var/of-root, type: DirectoryOrCreate}
END
kubectl apply -f volume.yaml";

/// Stand-ins that report success and load nothing, as k3d and minikube do when an import fails.
const LOADERS: &str = r#"for program in docker kind k3d minikube; do
  printf '#!/bin/sh\necho %s "$@" >> %s/calls\n' $program "$PWD" > ../bin/$program
  chmod +x ../bin/$program
done"#;

const HOSTPATH_CLASS: &str = r#"kubectl apply -f - << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: a-minikube, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: k8s.io/minikube-hostpath
END"#;
