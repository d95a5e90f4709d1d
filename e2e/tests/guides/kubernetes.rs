//! Follows `docs/guide/kubernetes.md`.

use anyhow::{Result, ensure};
use e2e::kube::forward::Forward;
use e2e::kube::operator::{NAME, NAMESPACE, Operator};
use e2e::needs;
use e2e::servers::four_letter_word;

use crate::stage::{Stage, is_long};
use crate::terminal::{Terminal, shows};
use crate::{monitoring, troubleshooting, znodes};

const PAGE: &str = "docs/guide/kubernetes.md";

#[test]
fn on_the_cluster_an_ensemble_is_created_changed_and_deleted() -> Result<()> {
    let (stage, mut terminal) = Stage::set("kubernetes")?;
    if needs::helm().is_ok() {
        let uninstall = [
            "uninstall",
            NAME,
            "-n",
            NAMESPACE,
            "--ignore-not-found",
            "--wait",
        ];
        stage.operator.cluster.helm(&uninstall)?;
        terminal.replace(
            "--set image.registry=REGISTRY",
            &stage.operator.settings()?.join(" "),
        );
        terminal.open(PAGE)?;
        terminal.run("helm install")?;
    } else {
        Operator::find()?;
    }
    create(&mut terminal)?;
    shows(
        &terminal.run("get configmap")?,
        &[&stage.demo().service("3")],
    )?;
    let forward = |target| Forward::start(&stage.namespace, target, 2181);
    znodes::create(forward("service/demo-client")?.address, "/kept")?;
    monitoring::open_the_page(&mut terminal)?;
    troubleshooting::look_around(&mut terminal)?;

    terminal.open(PAGE)?;
    terminal.run("kubectl scale")?;
    ensure!(stage.at_rest()?.count("observer") == 3);
    if is_long("kubernetes") {
        terminal.run(":5}")?;
        ensure!(stage.at_rest()?.count("follower") == 4);
        terminal.run("maxClientCnxns")?;
        stage.at_rest()?;
        let settings = four_letter_word(forward("pod/demo-1")?.address, "conf")?;
        shows(&settings, &["maxClientCnxns=200"])?;
    }
    terminal.run("afterNodeLost")?;
    shows(
        stage.at_rest()?.0["status"]["acceptedSpec"]
            .as_str()
            .unwrap_or_default(),
        &[r#""afterNodeLost":{"secs":600"#],
    )?;
    ensure!(znodes::list(forward("service/demo-observers")?.address)? == ["kept"]);

    let claims = stage.namespace.list("pvc", "")?.len();
    terminal.run("delete zke")?;
    ensure!(stage.namespace.list("pvc", "")?.len() == claims);
    terminal.run("delete pvc")?;
    ensure!(stage.namespace.list("pvc", "")?.is_empty());
    stage.passed(terminal)
}

/// Applies the page's `demo.yaml`, and waits until the ensemble is ready.
pub(crate) fn create(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    terminal.save("kind: ZooKeeperEnsemble", "demo.yaml")?;
    shows(&terminal.run("kubectl apply")?, &["True"])
}
