//! Follows `docs/guide/sasl.md`.

use anyhow::{Result, ensure};
use e2e::kube::forward::Forward;
use e2e::kube::pods;
use e2e::needs;
use e2e::zke::Zke;
use serde_json::json;

use crate::stage::{CHANGE, Stage};

#[test]
fn on_the_cluster_users_come_from_a_secret_and_passwords_change_without_a_restart() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::with_demo("sasl")?;
    let logs_in = |password: &str| -> Result<bool> {
        let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
        let zke = Zke::on(&forward.address.to_string()).password(password);
        Ok(zke.attempt(&["--sasl", "alice", "ls", "/"])?.is_ok())
    };
    terminal.open("docs/guide/sasl.md")?;
    terminal.run("create secret")?;
    ensure!(logs_in("FIRST-PASSWORD")? && !logs_in("SECOND-PASSWORD")?);
    let before = pods::look(&stage.namespace, "demo")?;
    terminal.run("patch secret")?;
    terminal
        .shell(r#"kubectl patch secret demo-super -p '{"stringData":{"password":"NEW-SUPER"}}'"#)?;
    let is_superuser = || -> Result<bool> {
        let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
        let zke = Zke::on(&forward.address.to_string()).password("NEW-SUPER");
        Ok(zke.attempt(&["--super", "history"])?.is_ok())
    };
    stage.demo().wait("the new passwords", CHANGE, |_| {
        (logs_in("SECOND-PASSWORD").ok()? && is_superuser().ok()?).then_some(())
    })?;
    ensure!(!logs_in("FIRST-PASSWORD")?);

    stage
        .demo()
        .patch(&json!({"sasl": {"secretName": "typo"}}))?;
    stage
        .demo()
        .wait("the mistake to be named", CHANGE, |seen| {
            let error = seen.0["status"]["plan"]["lastError"].as_str()?;
            error.contains("Secret typo").then_some(())
        })?;
    ensure!(pods::reborn(&before, &pods::look(&stage.namespace, "demo")?).is_empty());
    stage.passed(terminal)
}
