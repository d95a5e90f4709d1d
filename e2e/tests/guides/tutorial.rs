//! Follows `docs/guide/tutorial.md`. The new release is the same server under another tag.

use anyhow::{Result, ensure};
use e2e::kube::cluster::{Capability, Image};
use e2e::{needs, tools};

use crate::stage::Stage;
use crate::terminal::shows;

#[test]
fn on_the_cluster_a_new_user_gets_from_the_installation_to_a_restore() -> Result<()> {
    needs::long()?;
    needs::helm()?;
    let cluster = needs::cluster(&[Capability::LoadImages])?;
    // Both land beside kubectl, and so on the terminal's path.
    tools::prometheus()?;
    tools::packaged("promtool")?;
    let (stage, mut terminal) = Stage::set("tutorial")?;
    let settings = stage.operator.settings()?.join(" ");
    let image = cluster.image(Image::Node)?;
    let new = cluster.retag(&image, "localhost/zookeeper-node:tutorial")?;
    terminal.replace("--set image.registry=REGISTRY", &settings);
    terminal.replace("REGISTRY/zookeeper-node:TAG", &new);
    terminal.replace("zke -e demo", "zke -n $OWN_NAMESPACE -e demo");

    terminal.open("docs/guide/tutorial.md")?;
    terminal.run("helm upgrade")?;
    terminal.save("kind: ZooKeeperEnsemble", "tutorial.yaml")?;
    terminal.run("kubectl create")?;
    terminal.run("--parents")?;
    terminal.run("kubectl scale")?;
    terminal.save("scrape_configs", "prometheus.yml")?;
    terminal.start("port-forward")?;
    terminal.until("promtool query instant http://127.0.0.1:8081 zookeeper_operator_ensemble_epoch | grep demo")?;
    shows(&terminal.run("--now")?, &["firing"])?;
    terminal.run("kubectl patch")?;
    let members = stage
        .namespace
        .list("pods", "zookeeper.ensemble.dev/role")?;
    let is_new = |pod: &serde_json::Value| pod["spec"]["containers"][0]["image"] == new;
    ensure!(members.len() == 5 && members.iter().all(is_new));
    shows(&terminal.run("/data-demo-")?, &["hello"])?;
    terminal.run("kubectl delete -f")?;
    ensure!(stage.namespace.list("pvc", "")?.is_empty());
    stage.passed(terminal)
}
