//! The thread that writes the transaction log.
//!
//! Commands are carried out in order. Pending appends are written together and flushed once ("group
//! commit"). [`LogEvent::Flushed`] is reported after that flush, so a server that acknowledges on
//! this event never acknowledges anything that a crash can lose. The first failure is reported as
//! [`LogEvent::Fatal`] and ends the thread. Nothing is retried, except operations that found the
//! disk full.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use node_core::proto::quorum::Proposal;
use node_core::zxid::Zxid;

use super::StorageError;
use super::files::Dir;
use super::txn_log::{Flush, TxnLog};
use super::watchdog::Watchdog;
use crate::measure::{Counter, Distribution};
use node_core::limits;

/// How often the log's header learns how far it is flushed, and how often the marks do while there
/// is always more to write. A new header with each flush would double the disk's writes. Both only
/// matter for a file that is cut off, and so has lost its trailer.
const MARK_EVERY: Duration = Duration::from_millis(50);

/// A command for the log thread.
enum Command {
    Append(Vec<Proposal>),
    Roll,
    Truncate { to: Zxid },
    Install { at: Zxid },
    Barrier(u64),
    RestoreNotes,
    Stop,
}

/// A report of the log thread. Reports come in the order of the commands.
#[derive(Debug)]
pub enum LogEvent {
    /// Every appended transaction up to this one is on stable storage.
    Flushed(Zxid),
    /// The log now ends with this transaction, and no snapshot is newer.
    Truncated(Zxid),
    /// The snapshot of this zxid has replaced the whole history.
    Installed(Zxid),
    /// The log holds no transaction to truncate to. Nothing was changed.
    TruncateRefused(StorageError),
    /// Everything before this barrier is done.
    Barrier(u64),
    /// The disk has become full, or has room again ([`LogStats::disk_state`]). Nothing is lost, but
    /// nothing is flushed while it is full.
    Full(bool),
    /// A write or a flush failed. The content of the disk is unknown, so the process must end.
    Fatal(StorageError),
}

/// State of the log's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskState {
    /// The disk accepts writes.
    #[default]
    Works,
    /// The disk has no room for pending writes.
    Full,
    /// One flush has taken longer than [`limits::DISK_STUCK_MS`].
    Stuck,
}

impl DiskState {
    /// The state as a verb, to follow "the disk".
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Works => "works",
            Self::Full => "is full",
            Self::Stuck => "hangs",
        }
    }

    /// The state as the label of a metric.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Works => "works",
            Self::Full => "full",
            Self::Stuck => "stuck",
        }
    }
}

/// Statistics of the log's disk. Metrics can read them at any time.
#[derive(Debug, Default)]
pub struct LogStats {
    pub(crate) sync_times: Distribution,
    /// The transactions in each flush.
    pub(crate) batches: Distribution,
    pub(crate) slow_flushes: Counter,
    queued_bytes: AtomicUsize,
    watchdog: Watchdog,
    /// The time after which a flush counts as stuck.
    time_limit: Duration,
    full: AtomicBool,
    /// True while a snapshot that must be written waits for room.
    snapshot_waits: AtomicBool,
    stopping: AtomicBool,
}

impl LogStats {
    /// Number of flushes.
    pub fn flushes(&self) -> u64 {
        self.batches.since_reset().count
    }

    /// Number of flushed transactions.
    pub fn transactions(&self) -> u64 {
        self.batches.since_reset().sum() as u64
    }

    /// Bytes of transactions that are queued but not written yet.
    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::Relaxed)
    }

    /// State of the disk.
    pub fn disk_state(&self) -> DiskState {
        if self.stuck_at().is_some_and(|at| at <= Instant::now()) {
            DiskState::Stuck
        } else if [&self.full, &self.snapshot_waits]
            .iter()
            .any(|waits| waits.load(Ordering::Relaxed))
        {
            DiskState::Full
        } else {
            DiskState::Works
        }
    }

    /// True if the log is about to end.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Sets whether a snapshot that must be written waits for room. Returns the previous value.
    pub fn snapshot_waits(&self, waits: bool) -> bool {
        self.snapshot_waits.swap(waits, Ordering::Relaxed)
    }

    /// When the disk will count as stuck if the current flush has not finished by then.
    pub fn stuck_at(&self) -> Option<Instant> {
        self.watchdog.stuck_at(self.time_limit)
    }

    fn count(&self, flush: &Flush, slow: Duration) {
        self.sync_times.time(flush.sync_time);
        self.batches.amount(flush.transactions);
        if flush.sync_time > slow {
            self.slow_flushes.add(1);
            tracing::warn!(
                ms = flush.sync_time.as_millis(),
                transactions = flush.transactions,
                "the disk is slow: a flush of the transaction log took this long, and client writes wait for each flush"
            );
        }
    }
}

/// Handle to the log thread. Dropping it flushes pending appends and ends the thread.
#[derive(Debug)]
pub struct LogWriter {
    commands: Sender<Command>,
    stats: Arc<LogStats>,
    thread: Option<JoinHandle<()>>,
}

impl LogWriter {
    /// Starts the thread. The thread itself calls `report`, so that must not block. Flushes that
    /// take longer than `slow` are logged as warnings. A truncation removes newer snapshots from
    /// `snap_dir`.
    pub fn start(
        log: TxnLog,
        snap_dir: Dir,
        slow: Duration,
        report: impl FnMut(LogEvent) + Send + 'static,
    ) -> Result<Self, StorageError> {
        let time_limit = Duration::from_millis(limits::DISK_STUCK_MS);
        Self::start_with_time_limit(log, snap_dir, slow, time_limit, report)
    }

    /// The same with another time after which a flush counts as stuck.
    pub(crate) fn start_with_time_limit(
        log: TxnLog,
        snap_dir: Dir,
        slow: Duration,
        time_limit: Duration,
        report: impl FnMut(LogEvent) + Send + 'static,
    ) -> Result<Self, StorageError> {
        let (commands, received) = channel();
        let stats = Arc::new(LogStats {
            time_limit,
            ..LogStats::default()
        });
        let thread = Thread {
            log,
            snap_dir,
            slow,
            report,
            stats: Arc::clone(&stats),
            unreported: None,
            marked: Instant::now(),
        };
        let thread = std::thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || thread.run(&received))
            .map_err(|source| StorageError::Io {
                act: "start the thread of",
                path: PathBuf::from("the log"),
                source,
            })?;
        Ok(Self {
            commands,
            stats,
            thread: Some(thread),
        })
    }

    /// Appends transactions. [`LogEvent::Flushed`] with the last zxid, or a later one, follows.
    pub fn append(&self, all: Vec<Proposal>) {
        let bytes = all.iter().map(|proposal| proposal.data.len()).sum();
        self.stats.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.send(Command::Append(all));
    }

    /// Starts a new log file with the next append.
    pub fn roll(&self) {
        self.send(Command::Roll);
    }

    /// Removes every transaction after `to`. [`LogEvent::Truncated`] or
    /// [`LogEvent::TruncateRefused`] follows.
    pub fn truncate(&self, to: Zxid) {
        self.send(Command::Truncate { to });
    }

    /// Replaces the whole history by the waiting snapshot of `at`. [`LogEvent::Installed`] follows.
    pub fn install(&self, at: Zxid) {
        self.send(Command::Install { at });
    }

    /// Requests a [`LogEvent::Barrier`] once every earlier command is done.
    pub fn barrier(&self, id: u64) {
        self.send(Command::Barrier(id));
    }

    /// A function by which any thread can have the log [restore its notes](TxnLog::restore_notes).
    pub(crate) fn restorer(&self) -> impl Fn() + Send + use<> {
        let commands = self.commands.clone();
        // If the thread has ended, it has restored them, or reported Fatal.
        move || drop(commands.send(Command::RestoreNotes))
    }

    /// Statistics of the log's disk.
    #[must_use]
    pub fn stats(&self) -> &Arc<LogStats> {
        &self.stats
    }

    /// Flushes pending appends and ends the thread.
    pub fn stop(mut self) {
        let thread = self.thread.take();
        drop(self);
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the log thread panicked");
        }
    }

    fn send(&self, command: Command) {
        // If the thread has ended, it has reported Fatal, and there is nothing to add.
        let _ = self.commands.send(command);
    }
}

/// Does not wait for the thread, because the disk may hang.
impl Drop for LogWriter {
    fn drop(&mut self) {
        self.stats.stopping.store(true, Ordering::Relaxed);
        self.send(Command::Stop);
    }
}

struct Thread<R> {
    log: TxnLog,
    snap_dir: Dir,
    slow: Duration,
    report: R,
    stats: Arc<LogStats>,
    unreported: Option<Zxid>,
    marked: Instant,
}

impl<R: FnMut(LogEvent)> Thread<R> {
    fn run(mut self, commands: &Receiver<Command>) {
        if let Err(error) = self.serve(commands) {
            (self.report)(LogEvent::Fatal(error));
        }
    }

    fn serve(&mut self, commands: &Receiver<Command>) -> Result<(), StorageError> {
        while let Some(command) = self.next(commands)? {
            let stop = matches!(command, Command::Stop);
            self.carry_out(command)?;
            if stop {
                break;
            }
        }
        Ok(())
    }

    /// Takes the next command. If none waits, the batch is complete, and is flushed first.
    fn next(&mut self, commands: &Receiver<Command>) -> Result<Option<Command>, StorageError> {
        if let Ok(command) = commands.try_recv() {
            return Ok(Some(command));
        }
        self.flush()?;
        if let Ok(command) = commands.try_recv() {
            return Ok(Some(command));
        }
        self.on_disk(|log, _| log.mark())?;
        let until_mark = MARK_EVERY.saturating_sub(self.marked.elapsed());
        if let Ok(command) = commands.recv_timeout(until_mark) {
            return Ok(Some(command));
        }
        self.mark()?;
        Ok(commands.recv().ok())
    }

    /// Records how far the log was flushed, in the marks and in the file's header.
    fn mark(&mut self) -> Result<(), StorageError> {
        self.marked = Instant::now();
        self.on_disk(|log, _| log.mark_header().and_then(|()| log.mark()))
    }

    fn carry_out(&mut self, command: Command) -> Result<(), StorageError> {
        match command {
            Command::Append(all) => all.into_iter().try_for_each(|one| self.append(one))?,
            Command::Roll => {
                self.flush()?;
                self.on_disk(|log, _| log.roll())?;
            }
            Command::Truncate { to } => {
                self.flush()?;
                match self.on_disk(|log, snap_dir| log.truncate(to, snap_dir)) {
                    Ok(()) => (self.report)(LogEvent::Truncated(to)),
                    Err(refused @ StorageError::TruncateTarget { .. }) => {
                        (self.report)(LogEvent::TruncateRefused(refused));
                    }
                    Err(error) => return Err(error),
                }
            }
            Command::Install { at } => {
                self.flush()?;
                self.on_disk(|log, snap_dir| log.install(at, snap_dir))?;
                (self.report)(LogEvent::Installed(at));
            }
            Command::Barrier(id) => {
                self.flush()?;
                (self.report)(LogEvent::Barrier(id));
            }
            Command::RestoreNotes => self.on_disk(|log, _| log.restore_notes())?,
            Command::Stop => {
                self.flush()?;
                self.on_disk(|log, _| log.close())?;
            }
        }
        Ok(())
    }

    fn append(&mut self, Proposal { zxid, data }: Proposal) -> Result<(), StorageError> {
        self.log.append(zxid, &data);
        self.stats
            .queued_bytes
            .fetch_sub(data.len(), Ordering::Relaxed);
        self.unreported = Some(zxid);
        if self.log.waiting_bytes() >= limits::LOG_BATCH_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Runs an operation on the log. Retries while the disk is full, as long as queued transactions
    /// fit into the memory that they may take.
    fn on_disk<T>(
        &mut self,
        act: impl Fn(&mut TxnLog, &Dir) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        loop {
            let done = self
                .stats
                .watchdog
                .during(|| act(&mut self.log, &self.snap_dir));
            let gives_up = self.stats.stopping.load(Ordering::Relaxed)
                || self.stats.queued_bytes() > limits::FULL_DISK_BYTES;
            let waits = !gives_up && matches!(&done, Err(error) if error.is_full());
            if self.stats.full.swap(waits, Ordering::Relaxed) != waits {
                (self.report)(LogEvent::Full(waits));
            }
            if !waits {
                return done;
            }
            std::thread::sleep(limits::FULL_DISK_PAUSE);
        }
    }

    fn flush(&mut self) -> Result<(), StorageError> {
        if let Some(flush) = self.on_disk(|log, _| log.flush())? {
            self.stats.count(&flush, self.slow);
            if let Some(zxid) = self.unreported.take() {
                (self.report)(LogEvent::Flushed(zxid));
            }
            if self.marked.elapsed() >= MARK_EVERY {
                self.mark()?;
            }
        }
        Ok(())
    }
}
