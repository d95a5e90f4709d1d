//! Apache's Java client as the load: the other end of `e2e/bench/Loads.java`.

use std::io::{BufRead, BufReader, Lines, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, Result};

use e2e::client::{Client, Request};
use e2e::{mix, tools};
use node_core::proto::data::Stat;

/// What the Java client does.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// `get`, `watch`, `list`, `multi`, `large`, `lock`, `state`, `tables` or `parts`.
    pub(crate) kind: &'static str,
    pub(crate) writes_percent: u32,
    pub(crate) sessions: usize,
    /// The unanswered requests of all sessions together.
    pub(crate) in_flight: usize,
}

/// The running JVM. It ends when this is dropped.
pub(crate) struct Java {
    child: Child,
    answers: Lines<BufReader<ChildStdout>>,
}

impl Java {
    pub(crate) fn new() -> Result<Self> {
        let mut child = Command::new("java")
            .args([
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                "-cp",
                &tools::curator_class_path()?,
            ])
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/bench/Loads.java"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let answers = BufReader::new(child.stdout.take().context("there is no pipe")?).lines();
        Ok(Self { child, answers })
    }

    /// Starts a load. Its sessions take the addresses in turn.
    pub(crate) fn start(&mut self, load: Load, addresses: &[SocketAddr]) -> Result<()> {
        let Load {
            kind,
            writes_percent,
            sessions,
            in_flight,
        } = load;
        let addresses = Vec::from_iter(addresses.iter().map(ToString::to_string)).join(",");
        let bytes = match kind {
            "large" => LARGE_BYTES,
            "state" => STATE_BYTES,
            _ => mix::DATA.len(),
        };
        self.ask(&format!(
            "start {addresses} {sessions} {in_flight} {kind} {writes_percent} {bytes}"
        ))
        .map(drop)
    }

    /// The operations that have finished so far.
    pub(crate) fn count(&mut self) -> Result<u64> {
        self.ask("count")
    }

    pub(crate) fn stop(&mut self) -> Result<()> {
        self.ask("stop").map(drop)
    }

    fn ask(&mut self, order: &str) -> Result<u64> {
        const FAILED: &str = "the Java client has failed; see above";
        let input = self.child.stdin.as_mut().context("there is no pipe")?;
        writeln!(input, "{order}").context(FAILED)?;
        Ok(self.answers.next().context(FAILED)??.parse()?)
    }
}

impl Drop for Java {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Creates the nodes that `Loads.java` expects.
pub(crate) fn prepare(client: &mut Client) -> Result<()> {
    let mut paths = vec!["/java".to_owned(), "/java/lock".to_owned()];
    for parent in (0..100).map(|n| n.to_string()).chain(["large".to_owned()]) {
        paths.push(format!("/java/{parent}"));
        paths.extend((0..10).map(|child| format!("/java/{parent}/{child}")));
    }
    paths.extend(["state", "tables", "parts"].map(|name| format!("/java/{name}")));
    paths.extend((0..4000).map(|table| format!("/java/tables/{table}")));
    for table in 0..10 {
        paths.push(format!("/java/parts/{table}"));
        // ClickHouse names a part after its partition, its first and last block, and its level.
        let part = |block| format!("/java/parts/{table}/202701_{block}_{block}_0");
        paths.extend((10_000..11_000).map(part));
    }
    mix::create_all(client, paths.into_iter())?;
    let state = Request::set("/java/state", &vec![0; STATE_BYTES], -1);
    client.call(&state)?.read::<Stat>()?;
    for child in 0..10 {
        let set = Request::set(&format!("/java/large/{child}"), &vec![0; LARGE_BYTES], -1);
        client.call(&set)?.read::<Stat>()?;
    }
    Ok(())
}

/// The state of a large collection of Solr, or of a table of Pinot.
const LARGE_BYTES: usize = 200_000;
/// The same with thousands of shards or segments.
const STATE_BYTES: usize = 500_000;
