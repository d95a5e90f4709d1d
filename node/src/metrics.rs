//! Counters. [`metrics_port`](crate::net::metrics_port) shows them to Prometheus.
//!
//! Metrics that Apache has, too, keep Apache's names. The names of all others begin with `zookeeper_node_`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::{Duration, Instant};

use node_core::limits::{self, Limit};
use parking_lot::Mutex;
use prometheus::{
    Gauge, Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts,
    Registry,
};

use crate::storage::log_writer::DiskState;

/// Minimum, sum, count and maximum, as `srvr` shows them for latency.
#[derive(Clone, Copy, Debug, Default)]
pub struct Latency {
    /// In milliseconds.
    pub min: u64,
    /// In milliseconds.
    pub max: u64,
    sum_us: u64,
    count: u64,
}

impl Latency {
    fn add(&mut self, took: Duration) {
        let ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        self.min = if self.count == 0 {
            ms
        } else {
            self.min.min(ms)
        };
        self.max = self.max.max(ms);
        self.sum_us += u64::try_from(took.as_micros()).unwrap_or(0);
        self.count += 1;
    }

    /// The mean in milliseconds.
    #[must_use]
    pub fn average_ms(&self) -> f64 {
        if self.count == 0 {
            0.0
        } else {
            self.sum_us as f64 / self.count as f64 / 1000.0
        }
    }
}

/// Every counter of the server.
pub struct Metrics {
    pub(crate) registry: Registry,
    started: Instant,
    latency: Mutex<Latency>,
    pub(crate) without_leader_since: Mutex<Option<Instant>>,
    reads: IntCounter,
    writes: IntCounter,
    packets_received: IntCounter,
    packets_sent: IntCounter,
    bytes: IntCounter,
    rejected: IntCounter,
    leader_changes: IntCounter,
    elections: IntCounter,
    write_latency: Histogram,
    turn: Histogram,
    connections: IntGauge,
    pub(crate) epoch: IntGauge,
    pub(crate) zxid: IntGauge,
    pub(crate) znodes: IntGauge,
    pub(crate) watches: IntGauge,
    pub(crate) ephemerals: IntGauge,
    pub(crate) data_size: IntGauge,
    pub(crate) sessions: IntGauge,
    pub(crate) outstanding: IntGauge,
    pub(crate) client_memory: IntGauge,
    pub(crate) quorum_size: IntGauge,
    pub(crate) synced_followers: IntGauge,
    pub(crate) synced_observers: IntGauge,
    pub(crate) without_leader_s: Gauge,
    pub(crate) role: IntGaugeVec,
    pub(crate) disk: IntGaugeVec,
    limits: IntCounterVec,
    /// When each limit was last mentioned in the log.
    last_logged: Mutex<BTreeMap<Limit, Instant>>,
}

/// Buckets for the duration of a turn in seconds. No turn should take longer than 20 ms.
const TURNS_S: [f64; 9] = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.2, 1.0];

pub(crate) const ROLES: [&str; 5] = ["looking", "follower", "leader", "observer", "standalone"];

pub(crate) const DISK_STATES: [(&str, DiskState); 3] = [
    ("works", DiskState::Works),
    ("full", DiskState::Full),
    ("stuck", DiskState::Stuck),
];

fn write_latency(registry: &Registry) -> Result<Histogram, prometheus::Error> {
    let buckets = prometheus::exponential_buckets(0.0001, 2.0, 16)?;
    let latency = Histogram::with_opts(
        HistogramOpts::new(
            "zookeeper_node_write_seconds",
            "Time from a write's arrival to its answer",
        )
        .buckets(buckets),
    )?;
    registry.register(Box::new(latency.clone()))?;
    Ok(latency)
}

/// One thread takes all decisions. While it is busy with one matter, all others wait.
fn turn(registry: &Registry) -> Result<Histogram, prometheus::Error> {
    let options = HistogramOpts::new(
        "zookeeper_node_turn_seconds",
        "How long the deciding thread was busy with one batch of messages, or locked out by a long batch of one client",
    );
    let turn = Histogram::with_opts(options.buckets(TURNS_S.to_vec()))?;
    registry.register(Box::new(turn.clone()))?;
    Ok(turn)
}

fn without_leader(registry: &Registry) -> Result<Gauge, prometheus::Error> {
    let seconds = Gauge::new(
        "zookeeper_node_without_leader_seconds",
        "How long the server has been without a leader; 0 while it has one",
    )?;
    registry.register(Box::new(seconds.clone()))?;
    Ok(seconds)
}

/// Registers a gauge with a label for the state.
fn states(
    registry: &Registry,
    name: &str,
    help: &str,
    label: &str,
) -> Result<IntGaugeVec, prometheus::Error> {
    let states = IntGaugeVec::new(Opts::new(name, help), &[label])?;
    registry.register(Box::new(states.clone()))?;
    Ok(states)
}

fn limits_reached(registry: &Registry) -> Result<IntCounterVec, prometheus::Error> {
    let options = Opts::new(
        "zookeeper_node_limits_reached_total",
        "How often clients have reached a limit",
    );
    let limits = IntCounterVec::new(options, &["limit"])?;
    for limit in Limit::ALL {
        limits.with_label_values(&[limit.name()]);
    }
    registry.register(Box::new(limits.clone()))?;
    Ok(limits)
}

impl Metrics {
    /// Creates all metrics, at zero.
    pub fn new() -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let counter = |name: &str, help: &str| -> Result<IntCounter, prometheus::Error> {
            let counter = IntCounter::new(name, help)?;
            registry.register(Box::new(counter.clone()))?;
            Ok(counter)
        };
        let gauge = |name: &str, help: &str| -> Result<IntGauge, prometheus::Error> {
            let gauge = IntGauge::new(name, help)?;
            registry.register(Box::new(gauge.clone()))?;
            Ok(gauge)
        };
        Ok(Self {
            started: Instant::now(),
            latency: Mutex::default(),
            without_leader_since: Mutex::new(Some(Instant::now())),
            reads: counter(
                "zookeeper_node_reads_total",
                "Requests answered by this server alone",
            )?,
            writes: counter(
                "zookeeper_node_writes_total",
                "Requests that went through the leader",
            )?,
            packets_received: counter("packets_received", "Frames received from clients")?,
            packets_sent: counter("packets_sent", "Frames sent to clients")?,
            bytes: counter("bytes_received_count", "Bytes received from clients")?,
            rejected: counter(
                "connection_rejected",
                "Connections refused because of a limit",
            )?,
            leader_changes: counter(
                "zookeeper_node_leader_changes_total",
                "Times that another leader took over",
            )?,
            elections: counter("looking_count", "Times that the server looked for a leader")?,
            write_latency: write_latency(&registry)?,
            turn: turn(&registry)?,
            connections: gauge("num_alive_connections", "Connections of clients")?,
            epoch: gauge("zookeeper_node_epoch", "The epoch of the server's history")?,
            zxid: gauge(
                "zookeeper_node_zxid",
                "The last transaction that was applied",
            )?,
            znodes: gauge(
                "znode_count",
                "Nodes, the root counted twice as Apache does",
            )?,
            watches: gauge("watch_count", "Watches of this server's clients")?,
            ephemerals: gauge("ephemerals_count", "Ephemeral nodes")?,
            data_size: gauge(
                "approximate_data_size",
                "Characters of paths and bytes of data",
            )?,
            sessions: gauge("global_sessions", "Sessions of the ensemble")?,
            outstanding: gauge(
                "outstanding_requests",
                "Requests that wait for their commit",
            )?,
            client_memory: gauge(
                "zookeeper_node_client_memory_bytes",
                "Memory that clients take up: unread answers and events, unfinished requests, identities, watches",
            )?,
            quorum_size: gauge("quorum_size", "Voters of the ensemble")?,
            synced_followers: gauge("synced_followers", "On the leader: followers in sync")?,
            synced_observers: gauge("synced_observers", "On the leader: observers in sync")?,
            without_leader_s: without_leader(&registry)?,
            role: states(
                &registry,
                "zookeeper_node_role",
                "1 for the role that the server has",
                "role",
            )?,
            disk: states(
                &registry,
                "zookeeper_node_disk",
                "1 for the state of the log's disk",
                "state",
            )?,
            limits: limits_reached(&registry)?,
            last_logged: Mutex::default(),
            registry,
        })
    }

    pub(crate) fn connected(&self) {
        self.connections.inc();
    }

    pub(crate) fn disconnected(&self) {
        self.connections.dec();
    }

    /// Counts that a client has reached a limit. Logs it only now and then.
    pub(crate) fn reached(&self, limit: Limit, who: &dyn Display) {
        self.limits.with_label_values(&[limit.name()]).inc();
        let mut last_logged = self.last_logged.lock();
        let is_recent = |at: &Instant| at.elapsed() < limits::LOG_AGAIN_AFTER;
        if !last_logged.get(&limit).is_some_and(is_recent) {
            last_logged.insert(limit, Instant::now());
            tracing::warn!(limit = limit.name(), client = %who, "{}", limit.meaning());
        }
    }

    pub(crate) fn connection_rejected(&self) {
        self.rejected.inc();
    }

    pub(crate) fn bytes_received(&self, n: usize) {
        self.bytes.inc_by(n as u64);
    }

    pub(crate) fn received(&self, frames: u64) {
        self.packets_received.inc_by(frames);
    }

    pub(crate) fn sent(&self, frames: u64) {
        self.packets_sent.inc_by(frames);
    }

    pub(crate) fn reads(&self, n: u64) {
        self.reads.inc_by(n);
    }

    pub(crate) fn write_answered(&self, took: Duration) {
        self.writes.inc();
        self.write_latency.observe(took.as_secs_f64());
        self.latency.lock().add(took);
    }

    pub(crate) fn turn_took(&self, time: Duration) {
        self.turn.observe(time.as_secs_f64());
    }

    pub(crate) fn looking(&self) {
        self.elections.inc();
        self.without_leader_since
            .lock()
            .get_or_insert_with(Instant::now);
    }

    pub(crate) fn has_leader(&self, is_another: bool) {
        *self.without_leader_since.lock() = None;
        if is_another {
            self.leader_changes.inc();
        }
    }

    /// Latency of writes since the start.
    #[must_use]
    pub fn latency(&self) -> Latency {
        *self.latency.lock()
    }

    /// Frames received and sent.
    #[must_use]
    pub fn packets(&self) -> (u64, u64) {
        (self.packets_received.get(), self.packets_sent.get())
    }

    /// Connections of clients, four-letter words included.
    #[must_use]
    pub fn connections(&self) -> i64 {
        self.connections.get()
    }

    /// Time since the server started.
    #[must_use]
    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }
}
