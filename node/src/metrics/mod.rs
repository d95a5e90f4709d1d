//! The server's metrics, and their forms as text. [`table`] has a line for each metric; `/metrics`,
//! `mntr` and the table in docs/reference/metrics.md are made from it.
//!
//! Metrics that Apache has, too, keep Apache's names and units. The names of all others begin with
//! `zookeeper_node_`.

pub(crate) mod causes;
pub mod leadership;
mod operations;
pub(crate) mod reading;
pub mod table;
pub(crate) mod tally;
pub mod text;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Instant, SystemTime};

use node_core::limits::{self, Limit};
use node_core::zxid::Zxid;
use parking_lot::Mutex;
use zoo::answers::SlowWrite;
use zoo::usage::Usage;

use crate::clients::warnings::Warnings;
use crate::measure::{Counter, Distribution, Totals};
use leadership::Leadership;
use table::Counted;

/// Everything that the server counts.
pub struct Metrics {
    /// Values that are a metric as they are.
    pub(crate) counted: Counted,
    pub(crate) started: (Instant, SystemTime),
    pub(crate) connections: AtomicI64,
    /// Those among them that have yet to finish their TLS handshake.
    pub(crate) tls_handshakes: AtomicI64,
    pub(crate) answer_sizes: Distribution,
    pub(crate) proposal_sizes: Distribution,
    pub(crate) leadership: Mutex<Leadership>,
    pub(crate) files: Mutex<Files>,
    /// The last slow write that was logged.
    pub(crate) slow_write: Mutex<Option<SlowWrite>>,
    pub(crate) usage: Mutex<Sampled>,
    /// The tree's digest at some recent zxids, oldest first.
    pub(crate) digests: Mutex<VecDeque<(Zxid, i64)>>,
    /// The mask of `stmk`. It has no effect.
    pub(crate) trace_mask: AtomicI64,
    pub(crate) warnings: Warnings,
    limits: BTreeMap<Limit, Counter>,
    /// When each limit was last mentioned in the log.
    last_logged: Mutex<BTreeMap<Limit, Instant>>,
}

/// Facts about files. Another thread collects them now and then, because the disk may hang.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Files {
    /// Bytes in the directories for snapshots and for the log, which may be the same.
    pub(crate) dir_bytes: [u64; 2],
    /// The free and all bytes of their file systems.
    pub(crate) room: [Option<(u64, u64)>; 2],
    pub(crate) snapshot_bytes: u64,
    pub(crate) log_bytes: u64,
    /// The newest snapshot, and when it was written in seconds since 1970.
    pub(crate) last_snapshot: Option<(Zxid, u64)>,
    pub(crate) open: Option<usize>,
}

/// The last measurement of the usage.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sampled {
    /// The counters at the start of the previous period, and of the current one.
    pub(crate) marks: [Requests; 2],
    pub(crate) last: Option<(Instant, Usage)>,
}

/// The requests up to some time, and how long they took together.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Requests {
    pub(crate) at: Instant,
    pub(crate) reads: u64,
    pub(crate) all: u64,
    pub(crate) ms: f64,
}

/// Apache's default.
const TRACE_MASK: i64 = 306;

impl Metrics {
    /// All metrics at zero, for a server that was started at this time.
    #[must_use]
    pub fn new(started: Instant) -> Self {
        let none = Requests {
            at: started,
            reads: 0,
            all: 0,
            ms: 0.0,
        };
        Self {
            counted: Counted::default(),
            started: (started, SystemTime::now() - started.elapsed()),
            connections: AtomicI64::new(0),
            tls_handshakes: AtomicI64::new(0),
            answer_sizes: Distribution::default(),
            proposal_sizes: Distribution::default(),
            leadership: Mutex::new(Leadership::new(started)),
            files: Mutex::default(),
            slow_write: Mutex::default(),
            usage: Mutex::new(Sampled {
                marks: [none; 2],
                last: None,
            }),
            digests: Mutex::default(),
            trace_mask: AtomicI64::new(TRACE_MASK),
            warnings: Warnings::default(),
            limits: Limit::ALL.map(|limit| (limit, Counter::default())).into(),
            last_logged: Mutex::default(),
        }
    }

    /// Counts that a client has reached a limit. Logs it only now and then.
    pub(crate) fn reached(&self, limit: Limit, who: &dyn Display) {
        self.limits[&limit].add(1);
        let mut last_logged = self.last_logged.lock();
        let is_recent = |at: &Instant| at.elapsed() < limits::LOG_AGAIN_AFTER;
        if !last_logged.get(&limit).is_some_and(is_recent) {
            last_logged.insert(limit, Instant::now());
            // It may quote a certificate.
            let who: String = who
                .to_string()
                .chars()
                .take(limits::LOGGED_CHARACTERS)
                .collect();
            tracing::warn!(limit = limit.name(), client = %who, "{}", limit.meaning());
        }
    }

    /// Connections of clients, four-letter words included.
    pub(crate) fn connections(&self) -> i64 {
        self.connections.load(Ordering::Relaxed)
    }

    /// The latency of all requests since `srst`.
    pub(crate) fn latency(&self) -> Totals {
        let mut all = self.counted.read_latency.since_reset();
        all.merge(&self.counted.write_latency.since_reset());
        all
    }

    /// Resets what Apache's `srst` does.
    pub(crate) fn reset(&self) {
        let counted = &self.counted;
        counted.received.reset();
        counted.sent.reset();
        let latencies = [&counted.read_latency, &counted.write_latency];
        let sizes = [&self.answer_sizes, &self.proposal_sizes];
        latencies
            .into_iter()
            .chain(sizes)
            .for_each(Distribution::reset);
    }
}
