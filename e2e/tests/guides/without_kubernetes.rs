//! Follows `docs/guide/without-kubernetes.md`.

use anyhow::{Result, ensure};
use e2e::client::Client;
use e2e::needs;
use e2e::servers::{MAX_WAIT, four_letter_word, srvr};
use e2e::tools;

use crate::terminal::{Terminal, shows};
use crate::znodes;

const PAGE: &str = "docs/guide/without-kubernetes.md";

#[test]
fn a_rolling_restart_keeps_data_and_sessions() -> Result<()> {
    let mut terminal = with_files()?;
    start(&mut terminal)?;
    let address = terminal.address(2181);
    znodes::create(address, "/kept")?;
    let client = Client::connect(address, MAX_WAIT)?;
    restart(&mut terminal)?;
    Client::open(address, MAX_WAIT, Some(client.session()))?;
    ensure!(znodes::list(address)? == ["kept"]);
    terminal.passed()
}

#[test]
fn all_data_goes_to_apaches_servers_and_comes_back() -> Result<()> {
    needs::long()?;
    let mut terminal = with_files()?;
    terminal.replace("JARS", tools::apache_class_path()?);
    start(&mut terminal)?;
    terminal.shell("sed -i /sessionSecret/d zoo?.cfg")?;
    restart(&mut terminal)?;
    for id in leader_last(&terminal) {
        znodes::create(terminal.address(2180 + id), &format!("/{id}"))?;
        terminal.shell(&format!("id={id}"))?;
        terminal.run("version-2.old")?;
        terminal.shell(APACHE)?;
        all_serve(&mut terminal)?;
    }
    for address in [2181, 2182, 2183].map(|port| terminal.address(port)) {
        ensure!(!four_letter_word(address, "srvr")?.contains("zookeeper-node"));
        ensure!(znodes::list(address)? == ["1", "2", "3"]);
    }
    // Java answers SIGTERM with this exit code.
    terminal.shell(r#"wait() { builtin wait "$1" || [ $? = 143 ]; }"#)?;
    restart(&mut terminal)?;
    ensure!(znodes::list(terminal.address(2181))? == ["1", "2", "3"]);
    terminal.passed()
}

/// A terminal with the files of three servers.
pub(crate) fn with_files() -> Result<Terminal> {
    let mut terminal = Terminal::with_programs()?;
    terminal.open(PAGE)?;
    terminal.run("myid")?;
    Ok(terminal)
}

/// Starts the servers, and waits until they serve.
pub(crate) fn start(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    shows(&terminal.run("for port in")?, &["leader\n", "follower\n"])
}

fn restart(terminal: &mut Terminal) -> Result<()> {
    terminal.open(PAGE)?;
    for id in leader_last(terminal) {
        terminal.shell(&format!("id={id}"))?;
        terminal.run("ready 127.0.0.1:218$id")?;
    }
    all_serve(terminal)
}

fn all_serve(terminal: &mut Terminal) -> Result<()> {
    (2181..=2183)
        .try_for_each(|port| terminal.until(&format!("zookeeper-node ready 127.0.0.1:{port}")))
}

fn leader_last(terminal: &Terminal) -> [u16; 3] {
    let mut ids = [1, 2, 3];
    ids.sort_by_cached_key(|id| {
        srvr(terminal.address(2180 + id)).is_some_and(|it| it.mode == "leader")
    });
    ids
}

const APACHE: &str = "java -cp 'JARS' -Dzookeeper.admin.enableServer=false \
    org.apache.zookeeper.server.quorum.QuorumPeerMain zoo$id.cfg 2>> $id.log & echo $! > $id.pid";
