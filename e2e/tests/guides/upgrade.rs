//! Follows `docs/guide/upgrade.md`. The new release is the same programs under another tag.

use anyhow::{Result, ensure};
use e2e::kube::cluster::{Capability, Image};
use e2e::kube::forward::Forward;
use e2e::kube::operator::{NAME, NAMESPACE};
use e2e::needs;
use serde_json::json;

use crate::stage::{CHANGE, Stage};
use crate::terminal::shows;
use crate::znodes;

#[test]
fn on_the_cluster_members_follow_the_chart_unless_the_spec_names_an_image() -> Result<()> {
    needs::long()?;
    needs::cluster(&[Capability::LoadImages])?;
    needs::helm()?;
    let (stage, mut terminal) = Stage::with_demo("upgrade")?;
    let cluster = stage.operator.cluster;
    let old = cluster.image(Image::Node)?;
    let new = cluster.retag(&old, "localhost/zookeeper-node:guide")?;
    cluster.retag(
        &cluster.image(Image::Operator)?,
        "localhost/zookeeper-operator:guide",
    )?;
    terminal.replace("REGISTRY", "localhost");
    terminal.replace("TAG", "guide");
    terminal.replace("IMAGE_NAME", &old);
    let service = || Forward::start(&stage.namespace, "service/demo-client", 2181);
    znodes::create(service()?.address, "/kept")?;

    terminal.open("docs/guide/upgrade.md")?;
    shows(&terminal.run("--all-namespaces")?, &[&stage.namespace.name])?;
    terminal.run("helm upgrade")?;
    cluster.wait("all members to have the new image", CHANGE, || {
        Ok((terminal.run("custom-columns")?.matches(&new).count() == 5).then_some(()))
    })?;
    ensure!(
        stage.at_rest()?.leader_changes().1 == 0,
        "a leader has failed"
    );

    terminal.run(":true")?;
    stage
        .demo()
        .patch(&json!({"restartedAt": "in the pause"}))?;
    stage.demo().wait("the pause", CHANGE, |seen| {
        (seen.condition("Ready")?["reason"] == "Paused").then_some(())
    })?;
    terminal.run(":false")?;
    terminal.run("IMAGE_NAME")?;
    stage.at_rest()?;
    for pod in stage.namespace.list("pods", "")? {
        ensure!(pod["spec"]["containers"][0]["image"] == old);
    }
    ensure!(znodes::list(service()?.address)? == ["kept"]);
    cluster.helm(&["rollback", NAME, "-n", NAMESPACE, "--wait"])?;
    stage.passed(terminal)
}
