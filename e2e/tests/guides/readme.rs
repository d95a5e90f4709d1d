//! The README's first command, with finished programs in place of the build, and its commands for
//! Kubernetes.

use std::fs;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use e2e::servers::{MAX_WAIT, srvr, wait_for};
use serde_json::Value;

use crate::page::{Page, REPOSITORY};
use crate::terminal::{Terminal, shows};

#[test]
fn the_first_command_serves_and_a_write_outlives_the_leader() -> Result<()> {
    let mut terminal = Terminal::with_programs()?;
    terminal.shell(
        r#"cargo() { :; }; mkdir target; ln -s ../../bin target/debug; ln -s "$REPOSITORY/examples" ."#,
    )?;
    // The tests get only the programs that ship. `e2e/first-command` builds and runs this one.
    terminal.replace(
        "zookeeper-local examples",
        "zookeeper-operator local examples",
    );
    terminal.open("README.md")?;
    terminal.start("cargo build")?;
    let before = serving(&terminal, 3, 2)?;
    kazoo(&mut terminal, &before, "zk.create('/greeting', b'hello')")?;

    let leader = &before["leader"];
    terminal.shell(&format!(
        r#"kill -9 "$(pgrep -f "$PWD/demo.zke/member-{leader}/")""#
    ))?;
    let after = next_epoch(&terminal, &before)?;
    shows(
        &kazoo(&mut terminal, &after, "print(zk.get('/greeting'))")?,
        &["b'hello'"],
    )?;
    serving(&terminal, 3, 2)?;
    terminal.passed()
}

#[test]
fn the_commands_for_kubernetes_are_those_that_the_guides_run() -> Result<()> {
    let readme = Page::read("README.md")?;
    for (words, name) in [("./deploy", "install"), ("drill", "backup")] {
        let guide = fs::read_to_string(format!("{REPOSITORY}/docs/guide/{name}.md"))?;
        for line in readme.block(words)?.text.lines() {
            let is_there = guide.lines().any(|it| it == line);
            ensure!(is_there, "the guide {name} lacks this line: {line}");
        }
    }
    Ok(())
}

/// Waits until `local` is at rest, and so many members say themselves that they serve. Returns the
/// status.
pub(crate) fn serving(terminal: &Terminal, voters: usize, observers: usize) -> Result<Value> {
    let mode = |member: &Value| {
        let address: SocketAddr = member["clientAddress"].as_str()?.parse().ok()?;
        Some(srvr(address)?.mode)
    };
    wait_status(terminal, "all members to serve", |status| {
        let members = status["members"].as_array().into_iter().flatten();
        let modes: Vec<String> = members.filter_map(mode).collect();
        let count = |mode| modes.iter().filter(|it| *it == mode).count();
        status["plan"]["summary"] == "At rest"
            && ["leader", "follower", "observer"].map(count) == [1, voters - 1, observers]
    })
}

/// Waits until there has been an election since the status `before`.
pub(crate) fn next_epoch(terminal: &Terminal, before: &Value) -> Result<Value> {
    wait_status(terminal, "an election", |status| {
        status["epoch"].as_u64() > before["epoch"].as_u64()
    })
}

/// Waits until the status in `demo.zke` is as wanted.
pub(crate) fn wait_status(
    terminal: &Terminal,
    what: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<Value> {
    let path = terminal.path("demo.zke/status.yaml");
    wait_for(what, MAX_WAIT, || {
        if !path.exists() {
            return Ok(None);
        }
        let mut ensemble: Value = serde_yaml::from_str(&fs::read_to_string(&path)?)?;
        Ok(Some(ensemble["status"].take()).filter(&is_wanted))
    })
}

fn kazoo(terminal: &mut Terminal, status: &Value, statement: &str) -> Result<String> {
    let hosts = status["connectString"]
        .as_str()
        .context("the status has no addresses")?;
    terminal.shell(&format!(
        "python3 -c \"from kazoo.client import KazooClient; zk = KazooClient('{hosts}'); zk.start(); {statement}; zk.stop()\""
    ))
}
