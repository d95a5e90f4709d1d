//! State that the driver, the connections and the disk share: above all the replica.
//!
//! Lock order: replica, then watches, then a connection's outbox. Only the driver changes the
//! replica.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use foldhash::HashMap;
use node_core::budget::{Budget, Share};
use node_core::peer::Timing;
use node_core::proto::data::SessionTimeout;
use node_core::replica::Replica;
use node_core::replica::tree::{SnapshotId, TreeOptions};
use node_core::replica::watch::{ConnectionId, WatchTable};
use node_core::zxid::{Time, Zxid};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, Semaphore, watch};

use crate::addresses::Addresses;
use crate::certificates::Certificates;
use crate::clients::admission::Admission;
use crate::clients::memory::{Memory, Part};
use crate::clients::outbox::Connection;
use crate::clients::replies::Replies;
use crate::clients::sampler::Sampler;
use crate::clients::unanswered::Outstanding;
use crate::clients::write_queue::WriteQueue;
use crate::config::site::AdmittedSites;
use crate::config::{Config, Passwords, Quorum};
use crate::metrics::Metrics;
use crate::sites::{Home, Visits};
use crate::status::Status;
use crate::storage::files::FileSystem;
use node_core::limits::{self, Limit};
use node_core::proto::client::OpCode;

/// Number of nodes that are read from the tree for a snapshot under one lock.
const SNAPSHOT_NODES: usize = 256;

/// The shared state; see the module.
pub struct Shared {
    /// The configuration that was read at the start.
    pub config: Config,
    /// The `zoo.cfg` that the server was given, in which it follows some keys. With `--home`,
    /// `config` comes from a copy.
    pub(crate) given_file: PathBuf,
    /// The certificates for TLS.
    pub certificates: Certificates,
    /// The passwords that logins are checked against.
    pub passwords: Passwords,
    /// File system with the server's data.
    pub files: Arc<dyn FileSystem>,
    /// Tree and sessions.
    pub replica: RwLock<Replica>,
    /// Number of times that the replica was replaced; changed under the replica's lock.
    pub generation: AtomicU64,
    /// True if the last snapshot for a learner was given up before all of it was read.
    pub(crate) was_snapshot_overtaken: AtomicBool,
    /// The watches of this server's clients.
    pub watches: Mutex<WatchTable>,
    /// Connections of clients that have a session, or are about to get one.
    pub connections: Mutex<HashMap<ConnectionId, Arc<Connection>>>,
    /// Connections that have sent a four-letter word. If memory is short, they are closed before
    /// any session.
    pub word_callers: Mutex<HashMap<ConnectionId, Arc<Connection>>>,
    /// Clients that were heard since the driver last asked, on connections that have ended. The
    /// driver may answer many pings of its leader before it learns of that end.
    pub last_touches: Mutex<Vec<SessionTimeout>>,
    /// True if clients are served.
    pub serving: AtomicBool,
    /// Time until which reads may be answered.
    pub freshness: Freshness,
    /// What lets connections and their writes in.
    pub intake: Intake,
    /// Memory that clients take up.
    pub memory: Memory,
    /// Large replies that several of them read.
    pub replies: Replies,
    /// The status that the driver last published.
    pub status: Mutex<Status>,
    /// Signals that the status has other configurations.
    pub reconfigured: watch::Sender<()>,
    /// What this server knows of its sites, or of its home.
    pub(crate) sites: Sites,
    /// The addresses of the other servers.
    pub addresses: Arc<Addresses>,
    /// Counters.
    pub metrics: Metrics,
    /// What costly work waits for.
    pub turns: Turns,
    /// Samples of requests, while somebody runs `zke top`.
    pub(crate) sampler: Sampler,
    /// What this server has seen of sessions.
    pub(crate) journal: crate::journal::Journal,
    /// Options for building a tree.
    pub tree_options: TreeOptions,
}

/// The gates for connections and for their writes.
pub struct Intake {
    /// Limits for the number of connections.
    pub admission: Admission,
    /// Requests of all clients that wait for the driver.
    pub outstanding: Outstanding,
    /// Connections that wait for room among them.
    pub write_queue: WriteQueue,
}

/// A server uses the fields for home, or those for a site.
pub(crate) struct Sites {
    /// At home: the sites that may call.
    pub(crate) admitted: watch::Sender<AdmittedSites>,
    /// At home: their last lines.
    pub(crate) visits: Mutex<Visits>,
    /// At home: the value of `holdWrites`.
    pub(crate) is_told_to_hold: AtomicBool,
    /// At a site: its view of home.
    pub(crate) home: Mutex<Home>,
    /// At a site: signals that it is told to stop, so that home hears of that.
    pub(crate) leaving: Notify,
}

impl Sites {
    pub(crate) fn new(started: Instant) -> Self {
        Self {
            admitted: Default::default(),
            visits: Mutex::default(),
            is_told_to_hold: false.into(),
            home: Mutex::new(Home::new(started)),
            leaving: Notify::new(),
        }
    }
}

/// Keeps work that takes long from running side by side, and so from taking all cores.
#[derive(Default)]
pub struct Turns {
    /// Held while a long report for an administrator is made.
    pub long_reports: Arc<tokio::sync::Mutex<()>>,
    /// Held while a reply is made in pieces.
    pub long_reads: tokio::sync::Mutex<()>,
    /// Places for the superuser's reads of the history.
    pub readers: Readers,
    /// When `mntr` may be answered next.
    pub next_word: tokio::sync::Mutex<Option<Instant>>,
}

impl Shared {
    /// Notes how much memory of one kind a connection holds now. If all connections hold too much
    /// together, closes those that hold the most. The caller must not hold the lock of an outbox or
    /// of the connections.
    pub fn count_memory(&self, connection: &Connection, part: Part, bytes: usize) {
        if self.memory.note(&connection.held, part, bytes) {
            return;
        }
        let (connections, word_callers) = (self.connections.lock(), self.word_callers.lock());
        let give_up = |all| {
            self.memory
                .give_up(HashMap::values(all).map(|one: &Arc<Connection>| (&one.held, one)))
        };
        for most in [give_up(&word_callers), give_up(&connections)].concat() {
            self.metrics.reached(Limit::Memory, &most.peer);
            most.discard();
        }
    }

    pub(crate) fn budget(&self) -> Budget {
        self.status.lock().memory.budget
    }

    /// See [`limits::answer_bytes`].
    pub(crate) fn answer_bytes(&self) -> usize {
        limits::answer_bytes(self.memory.limit(), self.config.sessions.frame_max_bytes)
    }

    /// The secret from which the passwords of sessions are derived.
    pub(crate) fn session_secret(&self) -> Option<node_core::member::session::Secret> {
        let drawn = self.status.lock().session_secret;
        drawn.or(self.config.access.session_secret)
    }

    /// The most bytes and operations of a request. `None` stands for any operation.
    pub(crate) fn request_max(&self, op: Option<OpCode>) -> (usize, usize) {
        let bytes = self.config.sessions.frame_max_bytes;
        let operations = limits::multi_operations(bytes);
        if self.config.access.extensions && op.is_none_or(|op| op == OpCode::MultiRead) {
            let (more_bytes, more_operations) = limits::MULTI_READ;
            return (bytes.max(more_bytes), operations.max(more_operations));
        }
        (bytes, operations)
    }

    /// A timeout for another server or for the disk, which is `ms` unless `minSilenceMs` raises it.
    pub(crate) fn time_limit(&self, ms: u64) -> Duration {
        let stretched =
            |quorum: &Quorum| Timing::with_silence(quorum.silence_min_ms.into()).stretched(ms);
        Duration::from_millis(self.config.quorum.as_ref().map_or(ms, stretched))
    }

    /// See [`limits::scale`].
    pub(crate) fn scale(&self) -> usize {
        limits::scale(self.config.sessions.frame_max_bytes)
    }

    /// Counts watches again, because those that have fired take up no memory any more.
    pub fn count_watches(&self) {
        let connections = self.connections.lock();
        let watching = connections.values().filter(|one| one.held.has_watches());
        let watching: Vec<_> = watching.cloned().collect();
        // Unlocked first, because the driver locks the connections while it holds the watches.
        drop(connections);
        let watches = self.watches.lock();
        for connection in watching {
            let bytes = watches.bytes(connection.id);
            self.memory.note(&connection.held, Part::Watches, bytes);
        }
    }

    /// Resets the counters of all connections (`crst`).
    pub(crate) fn reset_connections(&self) {
        let all: Vec<_> = self.connections.lock().values().cloned().collect();
        for connection in all {
            connection.received.store(0, Ordering::Relaxed);
            connection.sent.store(0, Ordering::Relaxed);
            connection.outbox.lock().answered = Default::default();
        }
    }

    /// True if clients are served.
    pub fn is_serving(&self) -> bool {
        self.serving.load(Ordering::Acquire)
    }

    /// True if any clients are served, if only in read-only mode. The caller must not hold the
    /// status.
    pub(crate) fn answers_reads(&self) -> bool {
        self.is_serving() || self.status.lock().read_only
    }

    /// True if this client's requests are taken.
    pub(crate) fn serves(&self, connection: &Connection) -> bool {
        self.is_serving() || connection.is_reader.load(Ordering::Acquire)
    }

    /// True if this client's reads must wait until the leader is heard again.
    pub(crate) fn is_stale_for(&self, connection: &Connection, now: Instant) -> bool {
        !self.freshness.is_fresh_at(now)
            && self.is_serving()
            && !connection.is_reader.load(Ordering::Acquire)
    }

    /// Gives a replica this server's settings.
    pub(crate) fn configure(&self, replica: &mut Replica) {
        replica.acl_scale = self.scale();
        replica.announces_extensions = self.config.access.extensions;
        replica.confine(self.config.access.confinement);
    }

    /// Replaces the replica. Snapshots of the old one end. That one can hold millions of nodes, so
    /// another thread frees its memory.
    pub fn replace_replica(&self, replica: Replica) {
        let old = self.swap_replica(replica);
        tokio::task::spawn_blocking(move || drop(old));
    }

    /// Empties the replica, so that the next one can be built in its memory. No client may be
    /// served. This blocks.
    pub(crate) fn free_replica(&self) {
        drop(self.take_replica());
    }

    /// Leaves an empty replica in its place. No client may be served.
    pub(crate) fn take_replica(&self) -> Replica {
        self.swap_replica(Replica::new(self.tree_options))
    }

    fn swap_replica(&self, mut replica: Replica) -> Replica {
        self.configure(&mut replica);
        let mut current = self.replica.write();
        replica.zone = current.zone.take();
        self.generation.fetch_add(1, Ordering::Relaxed);
        std::mem::replace(&mut *current, replica)
    }

    /// Starts a snapshot of what the replica holds now.
    pub fn begin_snapshot(self: &Arc<Self>) -> ActiveSnapshot {
        let mut budget = self.budget();
        let mut replica = self.replica.write();
        budget.tree = replica.memory_bytes();
        replica.limit_copies(budget.of(Share::Snapshots));
        ActiveSnapshot {
            zxid: replica.last_zxid(),
            digest: replica.tree().digest(),
            id: replica.begin_snapshot(),
            generation: self.generation.load(Ordering::Relaxed),
            shared: self.clone(),
        }
    }
}

/// The time until which a server may answer from its own replica. A server that was suspended may
/// have lost its ensemble without knowing. So its clients' requests wait until it has heard its
/// leader or, if it leads, a quorum.
#[derive(Debug)]
pub struct Freshness {
    started: Instant,
    until_ms: AtomicU64,
    renewed: Notify,
}

impl Freshness {
    /// Uses the clock of the driver's times.
    #[must_use]
    pub fn new(started: Instant) -> Self {
        Self {
            started,
            until_ms: AtomicU64::new(0),
            renewed: Notify::new(),
        }
    }

    /// Sets a later time.
    pub fn renew(&self, until: Time) {
        self.until_ms.store(until.0, Ordering::Release);
        // Notifies always, because the time may have run out for somebody a moment ago.
        self.renewed.notify_waiters();
    }

    /// True if requests may be answered now.
    #[must_use]
    pub fn is_fresh(&self) -> bool {
        self.is_fresh_at(Instant::now())
    }

    pub(crate) fn is_fresh_at(&self, now: Instant) -> bool {
        let until = Duration::from_millis(self.until_ms.load(Ordering::Acquire));
        now - self.started <= until
    }

    /// Completes at the next renewal, or at once if requests may be answered.
    pub(crate) async fn changed(&self) {
        let renewed = self.renewed();
        if !self.is_fresh() {
            renewed.await;
        }
    }

    /// Completes at the next renewal. Must be called before [`is_fresh`](Self::is_fresh), so as to
    /// miss none.
    pub fn renewed(&self) -> impl Future<Output = ()> {
        self.renewed.notified()
    }
}

/// Places for those who read snapshots and the log. They are separate, so that stalled snapshots do
/// not stop a backup.
pub struct Readers {
    pub(crate) snapshots: Arc<Semaphore>,
    pub(crate) log: Arc<Semaphore>,
}

impl Default for Readers {
    fn default() -> Self {
        let [snapshots, log] = [limits::SHIPPING_READERS; 2].map(|it| Semaphore::new(it).into());
        Self { snapshots, log }
    }
}

/// A snapshot in progress. It ends when this is dropped.
pub struct ActiveSnapshot {
    /// Last transaction that it holds.
    pub zxid: Zxid,
    /// The tree's digest, if digests are enabled.
    pub digest: Option<i64>,
    shared: Arc<Shared>,
    generation: u64,
    id: SnapshotId,
}

impl ActiveSnapshot {
    /// Appends the next piece, and returns true if it was the last. `None` if the replica was
    /// replaced, or has changed so much faster than it was read that this snapshot was given up.
    pub fn chunk(&self, piece: &mut Vec<u8>) -> Option<bool> {
        let replica = self.shared.replica.read();
        let is_current = self.shared.generation.load(Ordering::Relaxed) == self.generation
            && replica.tree().has_snapshot(self.id);
        is_current.then(|| replica.snapshot_chunk(self.id, SNAPSHOT_NODES, piece))
    }

    /// True if it will be given up unless it is read on at once.
    pub(crate) fn is_urgent(&self) -> bool {
        let replica = self.shared.replica.read();
        self.shared.generation.load(Ordering::Relaxed) == self.generation
            && replica.tree().is_snapshot_urgent(self.id)
    }

    /// Starts the snapshot again, with what the same replica holds now. `None` if the replica was
    /// replaced.
    pub fn again(&self) -> Option<Self> {
        let again = self.shared.begin_snapshot();
        (again.generation == self.generation).then_some(again)
    }
}

impl Drop for ActiveSnapshot {
    fn drop(&mut self) {
        let mut replica = self.shared.replica.write();
        if self.shared.generation.load(Ordering::Relaxed) == self.generation {
            replica.end_snapshot(self.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    /// The time runs out and is renewed at the same moment, again and again.
    #[test]
    fn a_waiting_task_never_misses_a_renewal() {
        for round in 0..1_000 {
            let started = Instant::now();
            let freshness = Freshness::new(started);
            freshness.renew(Time(1));
            let end = Duration::from_nanos(1_000_000 - 150 + round % 200);
            let mut renewed = pin!(freshness.renewed());
            let was_stale = std::thread::scope(|scope| {
                scope.spawn(|| {
                    while started.elapsed() < end {}
                    freshness.renew(Time(60_000));
                });
                std::iter::repeat_with(|| freshness.is_fresh())
                    .take_while(|_| started.elapsed() < 2 * end)
                    .any(|is_fresh| !is_fresh)
            });
            let heard = renewed
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()));
            assert!(!was_stale || heard.is_ready(), "round {round}");
        }
    }
}
