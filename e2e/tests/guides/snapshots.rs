//! Follows `docs/guide/snapshots.md`.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::client::{Client, ConnectError, Request};
use e2e::kube::forward::Forward;
use e2e::needs;
use e2e::servers::{MAX_WAIT, wait_for};
use node_core::proto::data::Acl;
use serde_json::{Value, json};

use crate::stage::Stage;
use crate::terminal::Terminal;
use crate::{without_kubernetes, znodes};

const PAGE: &str = "docs/guide/snapshots.md";

#[test]
fn a_running_ensemble_is_restored_when_its_sessions_have_ended() -> Result<()> {
    let (mut terminal, holder) = with_backup_and_lock(Duration::from_secs(4))?;
    ensure!(!is_deserted(&mut terminal)?);
    wait_for("the session to end", MAX_WAIT, || {
        Ok(is_deserted(&mut terminal)?.then_some(()))
    })?;
    terminal.run("commands/restore")?;
    check_restored(terminal, &holder)
}

#[test]
fn the_holder_of_a_lock_cannot_return_to_a_replaced_ensemble() -> Result<()> {
    let (mut terminal, holder) = with_backup_and_lock(MAX_WAIT)?;
    terminal.shell("kill -9 $(cat ?.pid); wait")?;
    terminal.run("version-2.lost")?;
    without_kubernetes::start(&mut terminal)?;
    terminal.open(PAGE)?;
    terminal.run("commands/restore")?;
    check_restored(terminal, &holder)
}

#[test]
fn copies_of_running_servers_come_back_without_their_sessions() -> Result<()> {
    let mut terminal = without_kubernetes::with_files()?;
    without_kubernetes::start(&mut terminal)?;
    let address = terminal.address(2181);
    let mut holder = Client::connect(address, MAX_WAIT)?;
    holder
        .call(&Request::create("/lock", b"", &[Acl::open()], 1))?
        .created()?;
    znodes::create(address, "/saved")?;
    terminal.shell("cp -a data copy")?;
    znodes::create(address, "/later")?;
    terminal.shell("kill -9 $(cat ?.pid); wait")?;
    terminal.open(PAGE)?;
    ensure!(terminal.run("copy/1 check")?.contains("until"));
    terminal.shell("rm -r data; cp -a copy data")?;
    without_kubernetes::start(&mut terminal)?;
    wait_for("the lock to go", MAX_WAIT, || {
        Ok((znodes::list(address)? == ["saved"]).then_some(()))
    })?;
    check_restored(terminal, &holder)
}

#[test]
fn on_the_cluster_a_snapshot_outlives_all_volumes() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::with_demo("snapshots")?;
    let observer = || Forward::start(&stage.namespace, "pod/demo-4", 2181);
    znodes::create(observer()?.address, "/saved")?;
    terminal.open(PAGE)?;
    terminal.add_to_spec("admin.restore.enabled")?;
    terminal.shell("kubectl apply -f demo.yaml")?;
    stage.at_rest()?;
    forward(&mut terminal)?;
    terminal.run("commands/snapshot")?;
    wait_for("no session", MAX_WAIT, || {
        Ok(is_deserted(&mut terminal)?.then_some(()))
    })?;

    terminal.shell("kill $!")?;
    terminal.run("kubectl delete pvc")?;
    ensure!(znodes::list(observer()?.address)?.is_empty());
    forward(&mut terminal)?;
    terminal.run("commands/restore")?;
    ensure!(znodes::list(observer()?.address)? == ["saved"]);
    stage.passed(terminal)
}

/// An ensemble with a backup, and a client whose session is in the backup while its lock is not.
/// There is no session secret, so the session's password would fit any ensemble.
fn with_backup_and_lock(timeout: Duration) -> Result<(Terminal, Client)> {
    let mut terminal = without_kubernetes::with_files()?;
    terminal.open(PAGE)?;
    terminal.save("admin.serverPort", "admin.cfg")?;
    terminal.shell("cat admin.cfg >> zoo1.cfg; sed -i /sessionSecret/d zoo?.cfg")?;
    terminal.shell("echo apacheSessionPasswords=true | tee -a zoo?.cfg")?;
    terminal.run("superDigest")?;
    without_kubernetes::start(&mut terminal)?;
    let address = terminal.address(2181);
    znodes::create(address, "/saved")?;
    let mut holder = Client::connect(address, timeout)?;
    terminal.open(PAGE)?;
    terminal.run("commands/snapshot")?;
    znodes::create(address, "/later")?;
    holder
        .call(&Request::create("/lock", b"", &[Acl::open()], 1))?
        .created()?;
    Ok((terminal, holder))
}

fn check_restored(terminal: Terminal, holder: &Client) -> Result<()> {
    // A zxid that is too high keeps a client out only until the ensemble has caught up.
    let mut session = holder.session().clone();
    session.last_zxid = 0;
    for address in [2181, 2182, 2183].map(|port| terminal.address(port)) {
        ensure!(znodes::list(address)? == ["saved"]);
        let resumed = Client::open(address, MAX_WAIT, Some(&session));
        ensure!(matches!(resumed, Err(ConnectError::Expired)), "{resumed:?}");
    }
    terminal.passed()
}

fn is_deserted(terminal: &mut Terminal) -> Result<bool> {
    let counts: Value = serde_json::from_str(&terminal.run("commands/monitor")?)?;
    Ok(counts == json!({"global_sessions": 0, "ephemerals_count": 0}))
}

fn forward(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    terminal.run("port-forward")?;
    terminal.until("curl -fs http://127.0.0.1:8080/commands/ruok")
}
