//! The driver's disk: the log with its thread, the snapshots with theirs, and the epochs. The order
//! of requests is decided in [`node_core::server`].

mod notes;
mod snapshots;

use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::peer::effect::{Input, LogCommand};
use node_core::proto::identity::Identity;
use node_core::proto::quorum::Proposal;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::replica::tree::is_ttl;
use node_core::server::DiskReport;
use node_core::zxid::{Epoch, Zxid};

use crate::config::{Config, ConfigError, Quorum, Role};
use crate::inbox::{Message, Report};
use crate::shared::Shared;
use crate::storage::dirs::DataDirs;
use crate::storage::epoch::{self, EpochFiles};
use crate::storage::files::FileSystem;
use crate::storage::identity::IdentityFile;
use crate::storage::log_writer::{DiskState, LogEvent, LogStats, LogWriter};
use crate::storage::marks::Marks;
use crate::storage::snapshot::received::{self, ReceivedFile};
use crate::storage::store::{self, StoreOptions};
use crate::storage::txn_log::TxnLog;
use crate::storage::{StorageError, retention};
use node_core::limits;
use notes::Notes;
use snapshots::Purpose;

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

/// Fails if the tree has nodes with a TTL, and the configuration does not know them. They would
/// pass for ephemeral ones, and never expire.
pub(crate) fn refuse_unknown_kinds(replica: &Replica) -> anyhow::Result<()> {
    let mut owners = replica.tree().ephemeral_owners();
    anyhow::ensure!(
        !owners.any(|it| is_ttl(it) && !replica.sessions().contains_key(&it)),
        "the data has nodes with a TTL. Set extendedTypesEnabled=true in zoo.cfg: Apache's server may have had it as an option of Java"
    );
    Ok(())
}

pub(crate) fn refuse_weak_file_systems(
    files: &dyn FileSystem,
    options: &StoreOptions,
) -> anyhow::Result<()> {
    for dir in [&options.data_dir, &options.data_log_dir] {
        if let Some(weakness) = files.weakness(dir) {
            anyhow::bail!(
                "the file system of {} {weakness}. Use a local disk, or accept that with trustAnyFileSystem=true in zoo.cfg",
                dir.display()
            );
        }
    }
    Ok(())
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
    let has_witness = |quorum: &Quorum| {
        quorum.membership.servers.len() > 1 || quorum.options.at_least > Zxid::ZERO
    };
    // A site lists none of its home's voters.
    let others = config.quorum.as_ref().is_some_and(is_other) || config.site_dir().is_some();
    // The only voter may have told new voters of the commit, and crashed before it saved their
    // list.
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
        has_witness: config.quorum.as_ref().is_some_and(has_witness),
        ensemble: config.quorum.as_ref().and_then(|it| it.options.ensemble),
        is_alone: config.quorum.is_none(),
        recent: config.storage.commit_log_count as usize,
        // Only a start hands them to the peer, and it knows the budget.
        recent_bytes: 0,
        tree,
    }
}

/// Flushes the epoch files, for Apache's servers. This server relies on its marks, so a failure
/// does no harm.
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
    marks: Marks,
    notes: Notes,
    identity: IdentityFile,
    /// Transactions that the log has not been given yet.
    appends: Vec<Proposal>,
    append_bytes: usize,
    /// The leader's snapshot that the replica was last replaced by, until it replaces the history.
    pub(crate) received: Option<ReceivedFile>,
    options: StoreOptions,
    /// Last attempt to write the epoch files, if they still lag behind the marks.
    epochs_behind: Option<Instant>,
    /// When the epoch files were written, if they have not been flushed since.
    epochs_unflushed: Option<Instant>,
}

impl Disk {
    /// Starts to keep data on a server that has kept none so far. Files from an earlier life do not
    /// count: the peer saves a snapshot before anything else.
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
        received::remove_leftover(dirs.snap_dir())?;
        let log = TxnLog::open(dirs.log_dir(), storage.log_options())?.with_marks(marks.clone())?;
        let to_driver = report.clone();
        let log = LogWriter::start_with_time_limit(
            log,
            dirs.snap_dir().clone(),
            storage.fsync_warning,
            shared.time_limit(limits::DISK_STUCK_MS),
            move |event| to_driver.send(message(event)),
        )?;
        Ok(Self {
            identity: IdentityFile::new(dirs.snap_dir()),
            notes: Notes::start(&dirs, marks.clone(), log.restorer())?,
            marks,
            shared,
            report,
            dirs: Arc::new(dirs),
            epochs,
            log,
            appends: Vec::new(),
            append_bytes: 0,
            received: None,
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

    /// Flushes the epoch files once the election is over, so that the election need not wait for
    /// that.
    pub fn flush_epochs_if_due(&mut self) {
        let is_due = |at: &mut Instant| at.elapsed() >= limits::EPOCH_FILES_FLUSH;
        if self.epochs_unflushed.take_if(is_due).is_some() {
            let dirs = self.dirs.clone();
            tokio::task::spawn_blocking(move || flush_epochs(&dirs));
        }
    }

    /// Carries out a request to the log. Appends wait for [`submit`](Self::submit), or for a
    /// request of another kind.
    pub fn carry_out(&mut self, command: LogCommand) {
        if !matches!(command, LogCommand::Append(_)) {
            self.submit();
        }
        match command {
            LogCommand::Append(proposal) => {
                self.append_bytes += proposal.data.len();
                self.appends.push(proposal);
            }
            LogCommand::Truncate(to) => self.log.truncate(to),
            LogCommand::Replace(_) => self.write_in_background(Purpose::Replacement),
        }
    }

    /// The size of the appends that wait for [`submit`](Self::submit).
    pub(crate) fn append_bytes(&self) -> usize {
        self.append_bytes
    }

    /// Passes the waiting appends to the log's thread. If it got them one by one, it would flush
    /// the first one alone.
    pub fn submit(&mut self) {
        if !self.appends.is_empty() {
            self.log.append(std::mem::take(&mut self.appends));
            self.append_bytes = 0;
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

    /// Loads the replica from disk again.
    pub fn reload(&mut self) -> Result<(), StorageError> {
        self.received = None;
        self.shared.free_replica();
        let mut options = self.options.clone();
        options.tree.memory = self.shared.budget().total;
        let recovered = store::recover(&self.dirs, None, &options)?;
        self.shared.replace_replica(recovered.replica);
        Ok(())
    }

    /// Records that the history can be trusted, also after a restart.
    pub fn trust(&self, identity: Identity) -> Result<(), StorageError> {
        tracing::info!(
            "this server has the ensemble's history; if it is a voter, it votes from now on"
        );
        self.identity.set(identity);
        self.identity.save()?;
        store::trust(&self.dirs, &self.marks, self.options.tree)
    }

    /// Saves the identity in the background, and reports that. It tries until that works: a
    /// full disk may go on taking the log, for which room is reserved.
    pub fn note_identity(&self, identity: Identity) {
        self.identity.set(identity);
        let (file, report) = (self.identity.clone(), self.report.clone());
        let dirs = Arc::downgrade(&self.dirs);
        tokio::spawn(async move {
            let mut has_failed = false;
            // The directory must stay locked until the file is written.
            while let Some(dirs) = dirs.upgrade() {
                let file = file.clone();
                let save = move || {
                    let _locked = dirs;
                    file.save()
                };
                // Only the end of the process cancels it.
                let Ok(saved) = tokio::task::spawn_blocking(save).await else {
                    return;
                };
                match saved {
                    Ok(saved) => {
                        return report.send(Message::Peer(Input::IdentityNoted(Box::new(saved))));
                    }
                    Err(error) if !std::mem::replace(&mut has_failed, true) => {
                        tracing::warn!(%error, "cannot note whose data this is. Until that works, this server does not help a new disk to get its vote");
                    }
                    Err(_) => {}
                }
                tokio::time::sleep(Duration::from_millis(limits::IDENTITY_RETRY_MS)).await;
            }
        });
    }

    /// Notes that the history on disk is committed up to here.
    pub(crate) fn note_committed(&self, zxid: Zxid) {
        self.marks.committed(zxid);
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
        self.notes.stop();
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
