//! Counts the instructions of the core's hot paths with callgrind, so that a regression shows on a
//! noisy machine too. A request is decoded, checked, applied and answered. Sockets, the log and the
//! broadcast are not counted.
//!
//! The figures depend on the compiler and the profile. The recorded ones are from the build that
//! `e2e/programs` makes for CI.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hint::black_box;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use bytes::{Bytes, BytesMut};
use clap::Parser;
use node_client::{CreateMode, op};
use node_core::jute::Jute;
use node_core::member::prep::{Prep, PrepSettings, ReconfigView, Stamp, WriteRequest};
use node_core::member::session::SessionTracker;
use node_core::proto::client::{
    OpCode, ReplyHeader, Request, RequestHeader, write_frame, write_reply,
};
use node_core::proto::data::Id;
use node_core::proto::txn::TxnEntry;
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::read::read_plainly;
use node_core::replica::tree::TreeOptions;
use node_core::replica::watch::WatchTable;
use node_core::sampling::{Picker, Samples};
use node_core::zxid::{SessionId, Time, Zxid};

/// Counts the instructions of a get, a set and a create.
#[derive(Debug, Parser)]
enum Args {
    /// Fail if a count is more than 5 % above its figure in this file
    Check { file: PathBuf },
    /// Write the counts to this file
    Record { file: PathBuf },
    /// Fail if the sampling for `zke top` adds 1 % while nobody looks, or 5 % while somebody does
    Top,
    /// Only run the requests, as is done under callgrind
    Run {
        name: String,
        requests: usize,
        #[arg(default_value = "idle")]
        sampling: Sampling,
    },
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Sampling {
    /// As if the server had none
    Absent,
    /// Nobody looks
    Idle,
    /// Somebody has just begun to look, which is when the most samples are taken
    Active,
}

fn main() -> Result<()> {
    match Args::parse() {
        Args::Check { file } => check(&file),
        Args::Record { file } => Ok(fs::write(
            file,
            serde_json::to_string_pretty(&counts(Sampling::Idle)?)? + "\n",
        )?),
        Args::Top => top(),
        Args::Run {
            name,
            requests,
            sampling,
        } => run(&name, requests, sampling),
    }
}

fn check(file: &Path) -> Result<()> {
    let recorded: BTreeMap<String, u64> = serde_json::from_slice(&fs::read(file)?)?;
    let mut slower = Vec::new();
    for (name, count) in counts(Sampling::Idle)? {
        let figure = recorded
            .get(name)
            .with_context(|| format!("{name} has no figure; run `instructions record`"))?;
        println!("{name}: {count} instructions; recorded are {figure}");
        if count * 100 > figure * 105 {
            slower.push(name);
        }
    }
    ensure!(
        slower.is_empty(),
        "{slower:?} grew by more than 5 %; if that is intended, run `instructions record`"
    );
    Ok(())
}

fn top() -> Result<()> {
    let (plain, mut is_cheap) = (counts(Sampling::Absent)?, true);
    for (sampling, most) in [(Sampling::Idle, 1.0), (Sampling::Active, 5.0)] {
        for (name, count) in counts(sampling)? {
            let added = 100.0 * (count as f64 / plain[name] as f64 - 1.0);
            println!("{name}, {sampling:?}: {count} instructions, {added:+.1} %");
            is_cheap &= added < most;
        }
    }
    ensure!(is_cheap, "the sampling costs too much");
    Ok(())
}

/// Instructions for each request. A run without requests shows the cost of the set-up.
fn counts(sampling: Sampling) -> Result<BTreeMap<&'static str, u64>> {
    let count = |name| {
        Ok((
            name,
            (callgrind(name, REQUESTS, sampling)? - callgrind(name, 0, sampling)?) / REQUESTS,
        ))
    };
    NAMES.into_iter().map(count).collect()
}

fn callgrind(name: &str, requests: u64, sampling: Sampling) -> Result<u64> {
    let profile = tempfile::NamedTempFile::new()?;
    let status = Command::new("valgrind")
        .args(["--quiet", "--tool=callgrind"])
        .arg(format!("--callgrind-out-file={}", profile.path().display()))
        .arg(std::env::current_exe()?)
        .args(["run", name, &requests.to_string()])
        .arg(format!("{sampling:?}").to_lowercase())
        .status()
        .context("cannot run valgrind; install its package")?;
    ensure!(status.success(), "callgrind failed: {status}");
    let text = fs::read_to_string(profile.path())?;
    let total = text.lines().find_map(|line| line.strip_prefix("summary: "));
    Ok(total.context("callgrind wrote no summary")?.parse()?)
}

fn run(name: &str, requests: usize, sampling: Sampling) -> Result<()> {
    let create = |path: &str, mode: CreateMode| op::create(path, DATA, mode);
    let mut server = Server::new();
    server.write(
        OpCode::Create2,
        &frame(&create("/bench", CreateMode::Persistent)),
    )?;
    let mut frames = Vec::new();
    for key in (0..KEYS).map(|key| format!("/bench/key-{key:04}")) {
        server.write(
            OpCode::Create2,
            &frame(&create(&key, CreateMode::Persistent)),
        )?;
        let request = match name {
            "get" => op::get(&key),
            "set" => op::set(&key, DATA.to_vec(), Some(-1)),
            "create" => create("/bench/n-", CreateMode::PersistentSequential),
            _ => bail!("{name} is not one of {NAMES:?}"),
        };
        frames.push((request.op(), frame(&request)));
    }
    let (sampler, mut picker) = (Sampler::new(sampling), Picker::new(1));
    for (n, (op, frame)) in frames.iter().cycle().take(requests).enumerate() {
        if !matches!(sampling, Sampling::Absent) {
            let gap = black_box(&sampler).gap.load(Ordering::Relaxed);
            if picker.picks(gap) {
                sampler.add(Time(n as u64 / REQUESTS_PER_MS), frame, gap);
            }
        }
        if op.is_write() {
            server.write(*op, frame)?;
        } else {
            server.read(frame)?;
        }
        black_box(&mut server.replies).clear();
    }
    // Freeing the tree is no part of a request.
    std::mem::forget(server);
    Ok(())
}

fn frame(request: &Request) -> Bytes {
    let (op, mut frame) = (request.op() as i32, BytesMut::new());
    write_frame(&mut frame, |out| {
        RequestHeader { xid: 1, op }.write(out);
        request.encode(out);
    });
    frame.freeze()
}

/// The same steps as in the server's `clients/sampler`, at a pace that does not depend on
/// callgrind.
struct Sampler {
    gap: AtomicU32,
    samples: Mutex<Samples>,
    started: Instant,
}

impl Sampler {
    fn new(sampling: Sampling) -> Self {
        let mut samples = Samples::default();
        if matches!(sampling, Sampling::Active) {
            samples.look(Time(0), 2_000);
        }
        Self {
            gap: samples.gap().into(),
            samples: samples.into(),
            started: Instant::now(),
        }
    }

    #[cold]
    fn add(&self, now: Time, frame: &[u8], gap: u32) {
        let mut samples = self.samples.lock().expect("there is one thread");
        black_box(self.started.elapsed().as_millis());
        samples.add(now, (SESSION, ([127, 0, 0, 1], 1).into()), &frame[4..], gap);
        self.gap.store(samples.gap(), Ordering::Relaxed);
    }
}

struct Server {
    prep: Prep,
    sessions: SessionTracker,
    replica: Replica,
    watches: WatchTable,
    config: QuorumConfig,
    ids: Arc<[Id]>,
    replies: BytesMut,
}

impl Server {
    fn new() -> Self {
        let options = TreeOptions::default();
        let settings = PrepSettings {
            skip_acl: false,
            extended_types: false,
            enforce_quota: false,
            ephemeral_bytes: 1 << 20,
            multi_operations: usize::MAX,
        };
        Self {
            prep: Prep::new(settings, options.seed),
            sessions: SessionTracker::new(Time(0), 100, std::iter::once((SESSION, 1000))),
            watches: WatchTable::with_seed(options.seed),
            replica: Replica::new(options),
            config: QuorumConfig::new(BTreeMap::new(), Zxid::ZERO),
            ids: Arc::default(),
            replies: BytesMut::new(),
        }
    }

    fn read(&mut self, frame: &[u8]) -> Result<()> {
        let answered = read_plainly(&self.replica, &self.ids, &frame[4..], &mut self.replies);
        ensure!(answered, "the read did not take the fast path");
        Ok(())
    }

    fn write(&mut self, op: OpCode, frame: &Bytes) -> Result<()> {
        let zxid = Zxid(self.replica.last_zxid().0 + 1);
        let stamp = Stamp {
            zxid,
            time: 0,
            now: Time(0),
        };
        let write = WriteRequest {
            session: SESSION,
            xid: 1,
            op,
            body: frame.slice(12..),
            ids: Arc::clone(&self.ids),
        };
        let reconfig = ReconfigView {
            enabled: false,
            current: &self.config,
            in_progress: false,
            synced: &BTreeSet::new(),
            min_voters: 1,
        };
        let txn = self.prep.prepare(
            stamp,
            &write,
            None,
            &self.replica,
            &mut self.sessions,
            &reconfig,
        );
        // The transaction takes the way from a leader to a follower.
        let entry = TxnEntry::decode(TxnEntry::new(SESSION, 1, zxid, 0, txn).encode())?;
        let applied = self.replica.apply(&entry.header, &entry.txn);
        self.watches
            .trigger(&applied.changes, |_, _, _| true, &mut Vec::new());
        let response = applied.result.ok().context("the write failed")?;
        write_reply(
            ReplyHeader {
                xid: 1,
                zxid,
                err: 0,
            },
            Some(&response),
            &mut self.replies,
        );
        Ok(())
    }
}

const NAMES: [&str; 3] = ["get", "set", "create"];
const REQUESTS: u64 = 10_000;
const REQUESTS_PER_MS: u64 = 10;
const SESSION: SessionId = SessionId(1);
/// The tree of the benchmark's small loads.
const KEYS: usize = 1000;
const DATA: &[u8] = &[b'x'; 100];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_counted_request_succeeds() {
        for name in NAMES {
            run(name, 10, Sampling::Active).unwrap();
        }
    }
}
