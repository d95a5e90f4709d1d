//! Follows `docs/guide/lost-quorum.md`. The operator's part runs with `local`.

use anyhow::{Context, Result, ensure};
use e2e::client::Client;
use e2e::servers::MAX_WAIT;

use crate::readme::{serving, wait_status};
use crate::terminal::{Terminal, shows};
use crate::{without_kubernetes, znodes};

const PAGE: &str = "docs/guide/lost-quorum.md";

#[test]
fn the_operator_recovers_from_the_last_voter_after_approval() -> Result<()> {
    let mut terminal = Terminal::with_programs()?;
    terminal.open(PAGE)?;
    terminal.shell(START)?;
    let status = serving(&terminal, 3, 0)?;
    let first = status["members"][0]["clientAddress"].as_str();
    znodes::create(first.context("no address")?.parse()?, "/kept")?;
    terminal
        .shell("kill $!; wait; rm -r demo.zke/member-[23]; zookeeper-operator local demo.yaml &")?;
    wait_status(&terminal, "a copy", |it| {
        it["copies"][0]["zxid"].is_string()
    })?;
    shows(
        &terminal.run("zke why")?,
        &["QuorumLost", "intact (best)", "gone"],
    )?;

    for (flags, words) in [
        ("", "Type the ensemble's name"),
        ("--yes --from-member 2", "no such copy"),
        ("--yes --from-backup", "no such copy"),
    ] {
        shows(
            &terminal.shell(&format!("zke recover demo.zke {flags} || echo refused"))?,
            &[words, "refused"],
        )?;
    }
    ensure!(!terminal.shell("cat demo.yaml")?.contains("recoverFrom"));
    shows(
        &terminal.run("zke recover")?,
        &["from member 1", "3/3 voters"],
    )?;
    shows(&terminal.shell("zke -e demo.zke ls /")?, &["kept"])?;
    terminal.passed()
}

#[test]
fn without_the_operator_the_data_returns_and_the_sessions_do_not() -> Result<()> {
    let mut terminal = without_kubernetes::with_files()?;
    without_kubernetes::start(&mut terminal)?;
    let client = Client::connect(terminal.address(2181), MAX_WAIT)?;
    znodes::create(terminal.address(2181), "/kept")?;
    terminal.shell("kill $(jobs -p); wait; rm -r data/[23]")?;
    terminal.open(PAGE)?;
    shows(&terminal.run("check")?, &["intact", "until"])?;
    terminal.run("--token")?;
    terminal.run("myid")?;
    without_kubernetes::start(&mut terminal)?;
    for address in [2181, 2182, 2183].map(|port| terminal.address(port)) {
        ensure!(znodes::list(address)? == ["kept"]);
        ensure!(Client::open(address, MAX_WAIT, Some(client.session())).is_err());
    }
    terminal.passed()
}

/// `kubectl` makes the page's changes for `local`. The name is typed on a pseudo-terminal.
const START: &str = r#"kubectl() { echo demo | script -qec "$*.zke" /dev/null; }
cat > demo.yaml << END
apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {name: demo}
spec:
  voters: {replicas: 3}
  config: {maxSessionTimeout: 4000}
END
zookeeper-operator local demo.yaml &"#;
