//! Follows `docs/guide/tutorial.md`. The new release is the same server under another tag.

use anyhow::{Result, ensure};
use e2e::{needs, tools};

use crate::install::TRUST_REGISTRY;
use crate::install::deploy::{finish, prepare};
use crate::install::registry::Access;
use crate::terminal::shows;

#[test]
fn on_the_cluster_a_new_user_gets_from_the_installation_to_a_restore() -> Result<()> {
    needs::long()?;
    // Both land beside kubectl, and so on the terminal's path.
    tools::prometheus()?;
    tools::packaged("promtool")?;
    let (stage, mut terminal) = prepare("tutorial", Access::Open)?;
    terminal.shell(TRUST_REGISTRY)?;
    terminal.replace(" --file ", " --yes --file ");
    terminal.replace("zke -e demo", "zke -n $OWN_NAMESPACE -e demo");

    terminal.open("docs/guide/tutorial.md")?;
    terminal.save("kind: ZooKeeperEnsemble", "tutorial.yaml")?;
    terminal.run("./deploy")?;
    terminal.run("BackedUp")?;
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
    let new = terminal.shell("printf REGISTRY/zookeeper-node:next")?;
    let is_new = |pod: &serde_json::Value| pod["spec"]["containers"][0]["image"] == new;
    ensure!(members.len() == 5 && members.iter().all(is_new));
    shows(&terminal.run("/data-demo-")?, &["hello"])?;
    terminal.run("kubectl delete -f")?;
    ensure!(stage.namespace.list("pvc", "")?.is_empty());
    finish(stage, terminal)
}
