//! A load that runs in a pod next to the servers: writers that log every acknowledgement, the
//! checks at the end, and a port that answers questions about the load.
//!
//! The load looks up the members' names again and again, so members may come and go. A question is
//! one line. The answer is JSON and ends with the connection. [`ask`] sends a question and copies
//! the answer. The tests read the answers with the types defined here.

use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::ack::{self, Log, Outcome};
use crate::check;
use crate::outage::Acknowledged;
use crate::report::say;
use crate::servers::wait_for;
use crate::writers::Writers;

/// Port for questions, on the pod's own loopback address.
const PORT: u16 = 7070;
/// Timeout for the members' names to resolve, and for a member to serve, at the start. The check at
/// the end waits as long for names: a recreated pod serves before the cluster's name server knows
/// it.
const FIRST_SERVICE: Duration = Duration::from_secs(60);
/// Interval between two lookups of the members' names.
const LOOK_UP: Duration = Duration::from_millis(250);

/// Options of the load.
#[derive(Clone, Debug)]
pub struct Options {
    /// `HOST:PORT` of services or members. If a name has several addresses, all of them are used.
    pub connect: Vec<String>,
    /// Number of sessions that write.
    pub writers: usize,
    /// Pause between two batches of a session.
    pub pace: Duration,
}

/// Progress of the load: the answer to `progress`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Milliseconds since the start of the load.
    pub ms: u64,
    /// Number of acknowledged batches.
    pub acknowledged: usize,
}

/// The longest gap in acknowledged writes: the answer to `gap FROM TO`, with times in milliseconds
/// since the start of the load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// Length in milliseconds. The gap may begin before FROM and end after TO.
    pub ms: u64,
}

/// Result of the load: the answer to `stop MEMBER...`, which ends the load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// Number of acknowledged writes.
    pub acknowledged: usize,
    /// Number of writes whose connection broke before the reply.
    pub unknown: usize,
    /// Number of times that a session was resumed on another connection.
    pub reconnects: usize,
    /// Number of expired sessions.
    pub expired: usize,
    /// Number of nodes in the members' trees.
    pub nodes: usize,
    /// The first problem found, such as a lost write or trees that differ.
    pub problem: Option<String>,
}

/// A write in the answer to `log`, which has one line of JSON per write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// The writer's number.
    pub writer: usize,
    /// The write's number. Each writer counts its own writes.
    pub number: u64,
    /// The batch's number. Each writer counts its own batches.
    pub batch: u64,
    /// Description of the request.
    pub write: String,
    /// Path, zxid and version, or `None` if the outcome is unknown.
    pub acknowledged: Option<(String, i64, i32)>,
}

/// Runs the load and answers questions until the process is killed.
pub fn run(options: &Options) -> Result<()> {
    let listener = TcpListener::bind(("127.0.0.1", PORT))
        .with_context(|| format!("cannot listen on port {PORT} of the loopback address"))?;
    let addresses = wait_for("the members' names to resolve", FIRST_SERVICE, || {
        let found = look_up(&options.connect);
        Ok((!found.is_empty()).then_some(found))
    })?;
    let writers = wait_for("a member to serve", FIRST_SERVICE, || {
        let start = |address| {
            let mut order = addresses.clone();
            order.sort_by_key(|other| *other != address);
            Writers::start_paced(&order, options.writers, options.pace)
        };
        Ok(addresses.iter().find_map(|address| start(*address).ok()))
    })?;
    say(format!("writing to {addresses:?}"));
    let load = Load {
        begin: Instant::now(),
        acknowledged: writers.acknowledged(),
        writers: Mutex::new(Some(writers)),
        logs: Mutex::new(Vec::new()),
        stopped: AtomicBool::new(false),
    };
    let load = Arc::new(load);
    let follower = Arc::clone(&load);
    let names = options.connect.clone();
    std::thread::spawn(move || follower.follow(&names));
    for stream in listener.incoming() {
        let stream = stream.context("cannot accept any more questions")?;
        let load = Arc::clone(&load);
        std::thread::spawn(move || {
            if let Err(error) = load.answer(&stream) {
                say(format!("cannot answer a question: {error:#}"));
            }
        });
    }
    bail!("the port for questions was closed")
}

/// Sends a question to the load in this pod, and writes the answer to `out`.
pub fn ask(question: &str, mut out: impl Write) -> Result<()> {
    let mut stream =
        TcpStream::connect(("127.0.0.1", PORT)).context("no load is running in this pod")?;
    writeln!(stream, "{question}")?;
    let mut answer = BufReader::new(stream);
    let bytes = std::io::copy(&mut answer, &mut out)?;
    ensure!(
        bytes > 0,
        "no answer to {question:?}; see the log of the pod"
    );
    Ok(())
}

fn look_up(names: &[String]) -> Vec<SocketAddr> {
    let mut found: Vec<SocketAddr> = names
        .iter()
        .filter_map(|name| name.to_socket_addrs().ok())
        .flatten()
        .collect();
    found.sort_unstable();
    found.dedup();
    found
}

struct Load {
    begin: Instant,
    acknowledged: Arc<Acknowledged>,
    /// `None` after the load was stopped.
    writers: Mutex<Option<Writers>>,
    /// Empty until the load is stopped.
    logs: Mutex<Vec<Log>>,
    stopped: AtomicBool,
}

impl Load {
    /// Keeps the writers' addresses up to date. If no name resolves, the old addresses stay,
    /// because the members may still be there.
    fn follow(&self, names: &[String]) {
        while !self.stopped.load(Ordering::Relaxed) {
            let found = look_up(names);
            if !found.is_empty()
                && let Some(writers) = lock(&self.writers).as_ref()
            {
                writers.set_addresses(&found);
            }
            std::thread::sleep(LOOK_UP);
        }
    }

    fn answer(&self, stream: &TcpStream) -> Result<()> {
        let mut question = String::new();
        BufReader::new(stream).take(4096).read_line(&mut question)?;
        let words: Vec<&str> = question.split_whitespace().collect();
        let mut out = BufWriter::new(stream);
        match words.as_slice() {
            ["progress"] => serde_json::to_writer(&mut out, &self.progress())?,
            ["gap", from, to] => {
                let at = |ms: &str| -> Result<Instant> {
                    Ok(self.begin + Duration::from_millis(ms.parse()?))
                };
                let gap = self.acknowledged.longest_gap(at(from)?, at(to)?);
                let ms = gap.as_millis() as u64;
                serde_json::to_writer(&mut out, &Gap { ms })?;
            }
            ["stop", members @ ..] => serde_json::to_writer(&mut out, &self.stop(members)?)?,
            ["compare", members @ ..] => {
                let nodes = self.compare(members).map_err(|error| format!("{error:#}"));
                serde_json::to_writer(&mut out, &nodes)?;
            }
            ["log"] => write_log(&lock(&self.logs), &mut out)?,
            _ => bail!("unknown question {question:?}"),
        }
        out.flush()?;
        Ok(())
    }

    fn progress(&self) -> Progress {
        Progress {
            ms: self.begin.elapsed().as_millis() as u64,
            acknowledged: self.acknowledged.count(),
        }
    }

    /// Compares the trees while the writers pause. Their last batches may spoil the first attempts.
    fn compare(&self, members: &[&str]) -> Result<usize> {
        let addresses: Vec<SocketAddr> = members
            .iter()
            .map(|it| it.parse())
            .collect::<Result<_, _>>()?;
        let writers = lock(&self.writers);
        let writers = writers.as_ref().context("the load has stopped")?;
        writers.hush(true);
        let attempt = || check::equal_trees(&addresses);
        let tree = attempt().or_else(|_| attempt()).or_else(|_| attempt());
        writers.hush(false);
        Ok(tree?.len())
    }

    /// Stops the load and checks it against the trees of `members`. A second call only repeats the
    /// check.
    fn stop(&self, members: &[&str]) -> Result<Verdict> {
        self.stopped.store(true, Ordering::Relaxed);
        let writers = lock(&self.writers).take();
        let mut logs = lock(&self.logs);
        if let Some(writers) = writers {
            *logs = writers.stop()?;
        }
        let names: Vec<String> = members.iter().map(ToString::to_string).collect();
        Ok(verdict(&logs, &names))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().expect("no holder of this lock panics")
}

fn verdict(logs: &[Log], members: &[String]) -> Verdict {
    let (acknowledged, unknown) = ack::totals(logs);
    let sum = |field: fn(&Log) -> usize| logs.iter().map(field).sum::<usize>();
    let checked = check_members(logs, members);
    let problem = checked.as_ref().err().map(|error| format!("{error:#}"));
    Verdict {
        acknowledged,
        unknown,
        reconnects: sum(|log| log.reconnects),
        expired: sum(|log| log.expired),
        nodes: checked.unwrap_or_default(),
        problem,
    }
}

/// Compares the members' trees and checks every acknowledgement. Returns the number of nodes.
fn check_members(logs: &[Log], members: &[String]) -> Result<usize> {
    let mut addresses = Vec::new();
    for member in members {
        let found = wait_for(&format!("{member} to be resolved"), FIRST_SERVICE, || {
            Ok(member.to_socket_addrs().ok())
        })?;
        addresses.extend(found);
    }
    let tree = check::equal_trees(&addresses)?;
    ack::check(logs, &tree)?;
    Ok(tree.len())
}

fn write_log(logs: &[Log], mut out: impl Write) -> Result<()> {
    ensure!(!logs.is_empty(), "the log is available only after `stop`");
    for log in logs {
        for entry in &log.entries {
            let acknowledged = match &entry.outcome {
                Outcome::Acknowledged {
                    path,
                    zxid,
                    version,
                } => Some((path.clone(), *zxid, *version)),
                Outcome::Unknown => None,
            };
            let line = Line {
                writer: log.writer,
                number: entry.number,
                batch: entry.batch,
                write: format!("{:?}", entry.write),
                acknowledged,
            };
            serde_json::to_writer(&mut out, &line)?;
            out.write_all(b"\n")?;
        }
    }
    Ok(())
}
