//! The driver's disk: the log with its thread, the snapshots with theirs, and the epochs. The order of requests is
//! decided in [`node_core::server`].

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::peer::effect::LogCommand;
use node_core::peer::logged_diff::LoggedDiff;
use node_core::proto::quorum::Proposal;
use node_core::replica::tree::TreeOptions;
use node_core::server::DiskReport;
use node_core::zxid::{Epoch, Zxid};

use crate::config::{Config, ConfigError, Quorum, Role};
use crate::inbox::{Message, Report};
use crate::shared::{ActiveSnapshot, Shared};
use crate::storage::dirs::DataDirs;
use crate::storage::epoch::{self, EpochFiles};
use crate::storage::log_writer::{DiskState, LogEvent, LogStats, LogWriter};
use crate::storage::marks::Marks;
use crate::storage::snapshot::{SnapshotTrailer, SnapshotWriter};
use crate::storage::store::{self, StoreOptions};
use crate::storage::txn_log::TxnLog;
use crate::storage::{StorageError, log_place, recovery, retention};
use node_core::limits;

/// Result of writing a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Written {
    /// The snapshot is complete and holds everything up to this.
    Whole(Zxid),
    /// The tree was replaced in the meantime, so there is no snapshot.
    Superseded,
}

/// The reason for writing a snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// It shortens the next recovery. The server can go on without it.
    Periodic,
    /// It replaces the whole history when it is installed.
    Replacement,
}

fn write_snapshot(
    snapshot: &ActiveSnapshot,
    dirs: &DataDirs,
    config: &Config,
    purpose: Purpose,
) -> Result<Written, StorageError> {
    let zxid = snapshot.zxid;
    let mut file = match purpose {
        Purpose::Replacement => SnapshotWriter::create_new(dirs.snap_dir(), zxid)?,
        Purpose::Periodic => {
            SnapshotWriter::create_compressed(dirs.snap_dir(), zxid, config.storage.compression)?
        }
    };
    log_place::renew(dirs)?;
    let (mut piece, mut unflushed, mut begun) = (Vec::new(), 0, Instant::now());
    loop {
        let Some(done) = snapshot.chunk(&mut piece) else {
            // The tree was replaced. The file does not have its final name yet, and is removed.
            return Ok(Written::Superseded);
        };
        file.write(&piece)?;
        unflushed += piece.len();
        piece.clear();
        if done {
            break;
        }
        if purpose == Purpose::Periodic && unflushed >= limits::SNAPSHOT_STEP_BYTES {
            file.flush()?;
            // Clients get the disk, the processor and the tree for three quarters of the time.
            std::thread::sleep(limits::SNAPSHOT_PAUSE.min(3 * begun.elapsed()));
            (unflushed, begun) = (0, Instant::now());
        }
    }
    let with_last_zxid = config.storage.serialize_last_zxid;
    file.finish(SnapshotTrailer::new(zxid, snapshot.digest, with_last_zxid))?;
    Ok(Written::Whole(zxid))
}

/// Writes a snapshot. If it is to replace the whole history, the server needs it, so this retries while the disk is
/// full, unless `report_full` returns false.
fn write_until_done(
    mut snapshot: ActiveSnapshot,
    dirs: &DataDirs,
    shared: &Shared,
    purpose: Purpose,
    report_full: impl Fn(bool) -> bool,
) -> Result<Written, StorageError> {
    loop {
        let written = write_snapshot(&snapshot, dirs, &shared.config, purpose);
        let is_full = matches!(&written, Err(error) if error.is_full());
        if !report_full(purpose == Purpose::Replacement && is_full) {
            return written;
        }
        std::thread::sleep(limits::FULL_DISK_PAUSE);
        match snapshot.again() {
            Some(again) => snapshot = again,
            None => {
                report_full(false);
                return Ok(Written::Superseded);
            }
        }
    }
}

/// True if the error comes from a full disk.
#[must_use]
pub fn is_full(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        let storage = match cause.downcast_ref::<ConfigError>() {
            Some(ConfigError::Storage(error)) => Some(error),
            _ => cause.downcast_ref::<StorageError>(),
        };
        storage.is_some_and(StorageError::is_full)
    })
}

/// The files of a server, opened.
#[derive(Debug)]
pub struct Files {
    /// The directories, locked.
    pub dirs: DataDirs,
    /// The epochs.
    pub epochs: EpochFiles,
    /// Record of what is on stable storage.
    pub marks: Marks,
}

/// Options for opening the files of a server with this configuration.
#[must_use]
pub fn store_options(config: &Config, tree: TreeOptions) -> StoreOptions {
    let is_other = |quorum: &Quorum| {
        let others = quorum.membership.servers.iter();
        others
            .filter(|server| server.role == Role::Participant)
            .any(|server| server.id != quorum.my_id)
    };
    let others = config.quorum.as_ref().is_some_and(is_other);
    // The only voter may have told new voters of the commit, and crashed before it saved their list.
    let may_have_others = !others
        && config
            .quorum
            .as_ref()
            .is_some_and(|quorum| quorum.proposed.is_some());
    StoreOptions {
        data_dir: config.data_dir.clone(),
        data_log_dir: config.data_log_dir.clone(),
        autocreate: config.autocreate,
        trust_empty_snapshot: config.storage.trust_empty_snapshot,
        trust_empty: if may_have_others {
            Some(false)
        } else {
            config.storage.trust_empty
        },
        others,
        is_reconfiguring: may_have_others,
        is_alone: config.quorum.is_none(),
        recent: config.storage.commit_log_count as usize,
        tree,
    }
}

/// Flushes the epoch files, for Apache's servers. This server relies on its marks, so a failure does no harm.
fn flush_epochs(dirs: &DataDirs) {
    if let Err(error) = epoch::flush_shown(dirs.snap_dir()) {
        tracing::warn!(%error, "could not flush acceptedEpoch and currentEpoch; nothing is lost, because zookeeper-node.marks has the epochs");
    }
}

/// Carries out the peer's disk requests in order; see the module.
pub struct Disk {
    shared: Arc<Shared>,
    report: Report,
    dirs: Arc<DataDirs>,
    epochs: EpochFiles,
    log: LogWriter,
    /// Transactions that the log has not been given yet.
    appends: Vec<Proposal>,
    options: StoreOptions,
    /// Last attempt to write the epoch files, if they still lag behind the marks.
    epochs_behind: Option<Instant>,
    /// When the epoch files were written, if they have not been flushed since.
    epochs_unflushed: Option<Instant>,
}

impl Disk {
    /// Starts to keep data on a server that has kept none so far. Files from an earlier life do not count: the peer
    /// saves a snapshot before anything else.
    pub fn open(shared: &Arc<Shared>, report: &Report) -> Result<Self, StorageError> {
        let config = &shared.config;
        let (data, log) = (&config.data_dir, &config.data_log_dir);
        let dirs = DataDirs::open_on(shared.files.clone(), data, log, config.autocreate)?;
        let (marks, epochs) = store::empty(&dirs)?;
        let files = Files {
            dirs,
            epochs,
            marks,
        };
        Self::start(shared.clone(), files, report.clone())
    }

    /// Opens the log for writing and starts its thread.
    pub fn start(shared: Arc<Shared>, files: Files, report: Report) -> Result<Self, StorageError> {
        let Files {
            dirs,
            epochs,
            marks,
        } = files;
        let options = store_options(&shared.config, shared.tree_options);
        let storage = &shared.config.storage;
        let log = TxnLog::open(dirs.log_dir(), storage.log_options())?.with_marks(marks)?;
        let to_driver = report.clone();
        let log = LogWriter::start_with_patience(
            log,
            dirs.snap_dir().clone(),
            storage.fsync_warning,
            shared.patience(limits::DISK_STUCK_MS),
            move |event| to_driver.send(message(event)),
        )?;
        Ok(Self {
            shared,
            report,
            dirs: Arc::new(dirs),
            epochs,
            log,
            appends: Vec::new(),
            options,
            epochs_behind: None,
            epochs_unflushed: None,
        })
    }

    pub(crate) fn dirs(&self) -> Arc<DataDirs> {
        self.dirs.clone()
    }

    /// State of the log's disk.
    pub fn log_stats(&self) -> &Arc<LogStats> {
        self.log.stats()
    }

    /// When to check the disk again if it reports nothing before.
    pub fn look_again_at(&self) -> Option<Instant> {
        let soon = Instant::now() + limits::FULL_DISK_PAUSE;
        let is_blocked =
            self.epochs_behind.is_some() || self.log.stats().disk_state() != DiskState::Works;
        let looks = is_blocked.then_some(soon);
        let shown = self.epochs_unflushed.filter(|_| !is_blocked);
        let flushes = shown.map(|at| at + limits::EPOCH_FILES_FLUSH);
        let stuck_at = self.log.stats().stuck_at();
        [looks, flushes, stuck_at].into_iter().flatten().min()
    }

    /// True if it is time to retry the epoch files, because the disk was too full for them.
    pub fn has_epochs_to_write(&self) -> bool {
        let pause = limits::FULL_DISK_PAUSE;
        self.epochs_behind
            .is_some_and(|tried| tried.elapsed() >= pause)
    }

    /// Retries the epoch files.
    pub fn write_epochs(&mut self) -> Result<(), StorageError> {
        self.epochs.catch_up()?;
        self.epochs_behind = self.epochs.is_behind().then(Instant::now);
        Ok(())
    }

    /// Flushes the epoch files once the election is over, so that the election need not wait for that.
    pub fn flush_epochs_if_due(&mut self) {
        let is_due = |at: &mut Instant| at.elapsed() >= limits::EPOCH_FILES_FLUSH;
        if self.epochs_unflushed.take_if(is_due).is_some() {
            let dirs = self.dirs.clone();
            tokio::task::spawn_blocking(move || flush_epochs(&dirs));
        }
    }

    /// Carries out a request to the log. Appends wait for [`submit`](Self::submit), or for a request of another kind.
    pub fn carry_out(&mut self, command: LogCommand) {
        if !matches!(command, LogCommand::Append(_)) {
            self.submit();
        }
        match command {
            LogCommand::Append(proposal) => self.appends.push(proposal),
            LogCommand::Truncate(to) => self.log.truncate(to),
            LogCommand::Replace(_) => self.write_in_background(Purpose::Replacement),
        }
    }

    pub(crate) fn has_appends(&self) -> bool {
        !self.appends.is_empty()
    }

    /// Passes the waiting appends to the log's thread. If it got them one by one, it would flush the first one alone.
    pub fn submit(&mut self) {
        if !self.appends.is_empty() {
            self.log.append(std::mem::take(&mut self.appends));
        }
    }

    /// Replaces the history by a snapshot that is written.
    pub fn install(&mut self, zxid: Zxid) {
        self.submit();
        self.log.install(zxid);
    }

    /// Takes a periodic snapshot.
    pub fn take_snapshot(&mut self) {
        self.submit();
        self.log.roll();
        self.write_in_background(Purpose::Periodic);
    }

    /// Saves the accepted epoch. It is on disk when this returns.
    pub fn save_accepted(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        let saved = self.epochs.save_accepted(epoch);
        self.epochs_changed();
        saved
    }

    /// Saves the current epoch. It is on disk when this returns.
    pub fn save_current(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        let saved = self.epochs.save_current(epoch);
        self.epochs_changed();
        saved
    }

    fn epochs_changed(&mut self) {
        let now = Instant::now();
        self.epochs_behind = self.epochs.is_behind().then_some(now);
        self.epochs_unflushed = Some(now);
    }

    fn write_in_background(&mut self, purpose: Purpose) {
        let snapshot = self.shared.begin_snapshot();
        let zxid = snapshot.zxid;
        let (dirs, shared, report) = (self.dirs.clone(), self.shared.clone(), self.report.clone());
        let (stats, to_driver) = (self.log.stats().clone(), report.clone());
        let report_full = move |is_full| {
            let waits = is_full && !stats.is_stopping();
            if stats.snapshot_waits(waits) != waits {
                to_driver.send(Message::CheckDisk);
            }
            waits
        };
        tokio::task::spawn_blocking(move || {
            let begun = Instant::now();
            let result = write_until_done(snapshot, &dirs, &shared, purpose, report_full);
            let ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
            if result.is_ok() {
                shared.metrics.counted.snapshot_time.time(begun.elapsed());
                tracing::info!(%zxid, ms, "snapshot written");
            } else {
                shared.metrics.counted.snapshot_errors.add(1);
            }
            report.send(match purpose {
                Purpose::Replacement => replacement(result),
                Purpose::Periodic => periodic(result),
            });
        });
    }

    /// Begins to read a DIFF from the log. The result is its packets, unless a snapshot is cheaper or reading takes too long.
    pub fn read_diff(
        &self,
        diff: LoggedDiff,
    ) -> Option<impl Future<Output = Option<BytesMut>> + use<>> {
        let config = &self.shared.config;
        let snapshot_bytes = self.shared.replica.read().tree().snapshot_bytes();
        let share = snapshot_bytes.saturating_mul(config.storage.diff_per_mille.into()) / 1000;
        let max_bytes = limits::LOGGED_DIFF_BYTES.min(share as usize);
        let init_ms =
            u64::from(config.sessions.tick_time_ms) * u64::from(config.quorum.as_ref()?.init_limit);
        let until =
            Instant::now() + limits::LOGGED_DIFF_TIME.min(Duration::from_millis(init_ms / 2));
        let dirs = self.dirs.clone();
        let read = tokio::task::spawn_blocking(move || {
            let log = recovery::records(dirs.log_dir(), diff.first());
            let log = log.take_while(|_| Instant::now() < until);
            let mut bytes = BytesMut::new();
            diff.packets(log, max_bytes, |packet| packet.encode(&mut bytes))?;
            Some(bytes)
        });
        Some(async move {
            let read = tokio::time::timeout_at(until.into(), read).await;
            read.ok()?.ok()?
        })
    }

    /// Loads the replica from disk again.
    pub fn reload(&self) -> Result<(), StorageError> {
        let recovered = store::recover(&self.dirs, None, &self.options)?;
        self.shared.replace_replica(recovered.replica);
        Ok(())
    }

    /// Records that the history can be trusted, also after a restart.
    pub fn trust(&self) -> Result<(), StorageError> {
        tracing::info!("this server has the ensemble's history and votes from now on");
        store::trust(&self.dirs, self.options.tree)
    }

    /// Removes snapshots and log files that no recovery needs any more.
    pub fn purge(&self) {
        let (dirs, keep) = (
            self.dirs.clone(),
            self.shared.config.storage.snap_retain_count as usize,
        );
        tokio::task::spawn_blocking(move || match retention::purge(&dirs, keep) {
            Ok(removed) if removed.is_empty() => {}
            Ok(removed) => tracing::info!(files = removed.len(), "removed old snapshots and logs"),
            Err(error) => {
                tracing::warn!(%error, "could not remove old snapshots and logs; the next purge tries again")
            }
        });
    }

    /// Flushes pending appends and ends the log thread.
    pub fn stop(mut self) {
        flush_epochs(&self.dirs);
        self.submit();
        self.log.stop();
    }
}

/// The report of the log thread, for the driver.
fn message(event: LogEvent) -> Message {
    match event {
        LogEvent::Flushed(zxid) => Message::Disk(DiskReport::Flushed(zxid)),
        LogEvent::Truncated(zxid) => Message::Disk(DiskReport::Truncated(zxid)),
        LogEvent::TruncateRefused(error) => {
            tracing::warn!(%error, "cannot truncate the log as the leader asked; this server gets the whole history from the leader instead");
            Message::Disk(DiskReport::NotTruncated)
        }
        LogEvent::Installed(_) => Message::Disk(DiskReport::ReplacementInstalled),
        LogEvent::Barrier(_) | LogEvent::Full(_) => Message::CheckDisk,
        LogEvent::Fatal(error) => Message::Failed(error.into()),
    }
}

/// The result of writing a snapshot that replaces the history.
fn replacement(result: Result<Written, StorageError>) -> Message {
    match result {
        Ok(Written::Whole(zxid)) => Message::Disk(DiskReport::ReplacementWritten(Some(zxid))),
        Ok(Written::Superseded) => Message::Disk(DiskReport::ReplacementWritten(None)),
        Err(error) => Message::Failed(
            anyhow::Error::new(error)
                .context("cannot write a snapshot that this server depends on"),
        ),
    }
}

/// The result of writing a periodic snapshot.
fn periodic(result: Result<Written, StorageError>) -> Message {
    if let Err(error) = &result {
        tracing::error!(%error, "could not write a snapshot; nothing is lost, because the log has everything, and this server retries in a minute");
    }
    Message::Disk(DiskReport::SnapshotEnded(result.is_ok()))
}
