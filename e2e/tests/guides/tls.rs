//! Follows `docs/guide/tls.md`.

use anyhow::{Result, ensure};
use e2e::kube::forward::Forward;
use e2e::needs;
use e2e::servers::srvr;

use crate::local;
use crate::stage::{CHANGE, Stage};
use crate::terminal::{Terminal, shows};

const PAGE: &str = "docs/guide/tls.md";

#[test]
fn one_line_gives_a_local_ensemble_tls() -> Result<()> {
    let mut terminal = local::with_manifest()?;
    terminal.open(PAGE)?;
    terminal.add_to_spec("tls: {}")?;
    local::start(&mut terminal)?;
    terminal.open(PAGE)?;
    shows(&terminal.python("KazooClient")?, &["['zookeeper']"])?;
    ensure!(srvr(terminal.address(2181)).is_none());
    terminal.passed()
}

#[test]
fn on_the_cluster_clients_move_to_tls_and_a_leaked_key_is_shut_out() -> Result<()> {
    needs::long()?;
    let (stage, mut terminal) = Stage::with_demo("tls")?;
    terminal.open(PAGE)?;
    terminal.run("Optional")?;
    terminal.run("mkdir")?;
    shows(&greet(&stage, &mut terminal, "client")?, &["imok"])?;
    terminal.run("Required")?;
    let before = stage.demo().see()?.0["status"]["tls"].take();
    ensure!(before["clients"] == "TlsOnly", "{before}");

    terminal.replace("15m", "5s");
    terminal.run("caRenewedAt")?;
    stage.demo().wait("a new CA", CHANGE, |seen| {
        let tls = &seen.0["status"]["tls"];
        (tls["trusted"] != before["trusted"] && tls["caChange"].is_null() && seen.is_at_rest())
            .then_some(())
    })?;
    let (planned, _) = stage.at_rest()?.leader_changes();
    terminal.run("restartedAt")?;
    ensure!(stage.at_rest()?.leader_changes().0 > planned);

    terminal.shell("mv client leaked")?;
    terminal.open(PAGE)?;
    terminal.run("mkdir")?;
    shows(&greet(&stage, &mut terminal, "client")?, &["imok"])?;
    shows(&greet(&stage, &mut terminal, "leaked")?, &["refused"])?;
    stage.passed(terminal)
}

/// Sends `ruok` over TLS, with the certificate in a folder. Returns the answer, or `refused`.
fn greet(stage: &Stage, terminal: &mut Terminal, folder: &str) -> Result<String> {
    let forward = Forward::start(&stage.namespace, "service/demo-client", 2181)?;
    let port = forward.address.port();
    terminal.shell(&format!(
        r#"python3 -c '
import socket, ssl
context = ssl.create_default_context(cafile="client/ca.crt")
context.load_cert_chain("{folder}/tls.crt", "{folder}/tls.key")
stream = context.wrap_socket(socket.create_connection(("127.0.0.1", {port})), server_hostname="demo-client")
try:
    stream.send(b"ruok")
    print(stream.recv(4) or "refused")
except OSError as error:
    print("refused", error)'"#
    ))
}
