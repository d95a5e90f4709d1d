//! Follows `docs/guide/sasl.md`.

use anyhow::{Result, ensure};
use e2e::kube::forward::Forward;
use e2e::zke::Zke;

use crate::stage::Stage;

#[test]
fn on_the_cluster_users_come_from_a_secret_and_change_with_a_restart() -> Result<()> {
    let Some((stage, mut terminal)) = Stage::set_long("sasl")? else {
        return Ok(());
    };
    let logs_in = |password: &str| -> Result<bool> {
        let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
        let zke = Zke::on(&forward.address.to_string()).password(password);
        Ok(zke.attempt(&["--sasl", "alice", "ls", "/"])?.is_ok())
    };
    terminal.open("docs/guide/sasl.md")?;
    terminal.run("create secret")?;
    ensure!(logs_in("FIRST-PASSWORD")? && !logs_in("SECOND-PASSWORD")?);
    terminal.run("restartedAt")?;
    stage.at_rest()?;
    ensure!(logs_in("SECOND-PASSWORD")? && !logs_in("FIRST-PASSWORD")?);
    stage.passed(terminal)
}
