//! Follows `docs/guide/local.md`.

use anyhow::{Result, ensure};
use e2e::servers::srvr;

use crate::readme::{next_epoch, serving, wait_status};
use crate::terminal::{Terminal, shows};
use crate::znodes;

const PAGE: &str = "docs/guide/local.md";

#[test]
fn an_ensemble_starts_loses_its_leader_grows_and_stops() -> Result<()> {
    let mut terminal = with_manifest()?;
    start(&mut terminal)?;
    shows(
        &terminal.shell("curl -fsS http://127.0.0.1:8080/")?,
        &["<html"],
    )?;
    shows(&terminal.python("KazooClient")?, &["b'hello'"])?;

    let before = serving(&terminal, 3, 2)?;
    terminal.run("kill -9")?;
    next_epoch(&terminal, &before)?;
    serving(&terminal, 3, 2)?;

    shows(&terminal.run("plan --from")?, &["member 6", "member 7"])?;
    terminal.run("mv five.yaml")?;
    serving(&terminal, 5, 2)?;
    ensure!(znodes::list(terminal.address(2187))? == ["greeting"]);
    shows(&terminal.run("node.log")?, &["INFO"])?;

    terminal.shell("kill $!; wait $!")?;
    terminal.run("rm -r")?;
    ensure!(srvr(terminal.address(2181)).is_none() && !terminal.path("demo.zke").exists());
    terminal.passed()
}

/// A terminal with the page's `demo.yaml`.
pub(crate) fn with_manifest() -> Result<Terminal> {
    let mut terminal = Terminal::with_programs()?;
    terminal.open(PAGE)?;
    terminal.save("kind: ZooKeeperEnsemble", "demo.yaml")?;
    Ok(terminal)
}

/// Runs `demo.yaml`, and waits until its members serve.
pub(crate) fn start(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    terminal.start("--base-port")?;
    wait_status(terminal, "five members", |it| {
        it["readyVoters"] == 3 && it["readyObservers"] == 2
    })
    .map(drop)
}
