//! Follows `docs/guide/tutorial.md`. The new release is the same image by its digest. The registry
//! has no TLS, and the README's ensemble runs already.

use anyhow::{Result, ensure};
use e2e::{needs, tools};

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
    terminal.replace(" --file ", " --yes --file ");
    terminal.replace("zke -e shop", "zke -n $OWN_NAMESPACE -e shop");
    terminal.shell("./deploy --registry REGISTRY --yes")?;
    let readmes = stage.at_rest()?.0["metadata"]["generation"].take();

    terminal.open("docs/guide/tutorial.md")?;
    terminal.save("kind: ZooKeeperEnsemble", "tutorial.yaml")?;
    terminal.run("./deploy")?;
    terminal.run("BackedUp")?;
    terminal.run("--parents")?;
    terminal.run("kubectl scale")?;
    terminal.save("scrape_configs", "prometheus.yml")?;
    terminal.start("port-forward")?;
    terminal.until("promtool query instant http://127.0.0.1:8081 zookeeper_operator_ensemble_epoch | grep shop")?;
    shows(&terminal.run("--now")?, &["firing"])?;
    terminal.run("kubectl patch")?;
    let members = stage.namespace.list(
        "pods",
        "zookeeper.ensemble.dev/role,zookeeper.ensemble.dev/ensemble=shop",
    )?;
    let is_new = |pod: &serde_json::Value| {
        let image = pod["spec"]["containers"][0]["image"].as_str();
        image.is_some_and(|it| it.contains("/zookeeper-node@sha256:"))
    };
    ensure!(members.len() == 5 && members.iter().all(is_new));
    shows(&terminal.run("/data-shop-")?, &["hello"])?;
    terminal.run("kubectl delete -f")?;
    let claims = stage
        .namespace
        .list("pvc", "zookeeper.ensemble.dev/ensemble!=demo")?;
    ensure!(claims.is_empty());
    ensure!(stage.demo().see()?.0["metadata"]["generation"] == readmes);
    finish(stage, terminal)
}
