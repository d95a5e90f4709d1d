//! Follows `docs/guide/troubleshooting.md`.

use anyhow::{Result, ensure};
use e2e::servers::srvr;

use crate::terminal::{Terminal, shows};
use crate::{without_kubernetes, znodes};

const PAGE: &str = "docs/guide/troubleshooting.md";

#[test]
fn two_of_three_new_voters_start_when_they_are_declared_new() -> Result<()> {
    const START: &str = "for id in 1 2; do zookeeper-node serve zoo$id.cfg 2>> $id.log & done";
    let mut terminal = without_kubernetes::with_files()?;
    terminal.shell(START)?;
    terminal.until("grep 'takes part without a vote' 1.log")?;
    ensure!(srvr(terminal.address(2181)).is_none());
    terminal.shell("kill $(jobs -p); wait")?;
    terminal.open(PAGE)?;
    terminal.run("touch")?;
    terminal.shell(START)?;
    terminal.until("zookeeper-node ready 127.0.0.1:2181")?;
    znodes::create(terminal.address(2181), "/first")?;
    ensure!(!terminal.path("data/1/initialize").exists());
    terminal.passed()
}

/// Reads the status and the logs of the ensemble on the cluster.
pub(crate) fn look_around(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    shows(
        &terminal.run("kubectl describe")?,
        &["Plan:", "Members:", "Stalled", "Events:"],
    )?;
    shows(
        &terminal.run("kubectl logs")?,
        &[" INFO ", r#""ensemble":"demo""#],
    )
}
