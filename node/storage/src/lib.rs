//! The files of one server, in Apache's formats: transaction log, snapshots, epochs.
//!
//! Promises: a crash loses nothing that [`txn_log`] has reported as flushed, and damaged data is
//! never read as if it were whole. This crate makes no decision of the protocol. Of a transaction
//! it parses only the zxid, and of a snapshot nothing of the tree.
//!
//! ```text
//! dataDir/version-2/snapshot.<zxid>  acceptedEpoch  currentEpoch     [snapshot] [epoch]
//! dataLogDir/version-2/log.<zxid>                                    [txn_log] [log_reader]
//! [log_file] zookeeper-node.<note>  (ours; Apache leaves them alone)            [marks]
//! [log_place] [log_ends] [not_voting]
//!                                                                    [standalone] [identity] [kept]
//! ```

use std::io;
use std::path::{Path, PathBuf};

use node_core::zxid::{Epoch, Zxid};
use rustix::io::Errno;

mod disk;
mod free_memory;
mod huge_pages;
mod log;
mod notes;
pub mod shipping;
pub mod snapshot;
mod start;
pub mod store;

pub use disk::atomic::{lock_dir, replace_file, replace_file_like, sync_dir};
pub use disk::{dirs, files, simulated, watchdog};
pub use log::{log_file, log_reader, txn_log};
pub use notes::{
    epoch, identity, initialize, keeper, kept, log_ends, log_place, marks, mismatch, not_voting,
    standalone,
};
pub use snapshot::{body::read_upload, retention};
pub use start::recovery;

/// Any error of a consumer that storage feeds: a snapshot's parser, or the replay of transactions.
pub type ConsumerError = Box<dyn std::error::Error + Send + Sync>;

/// An error with the files of a server. Every variant names the file.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The operating system refused.
    #[error("cannot {act} {}: {source}", path.display())]
    Io {
        /// The attempted action, as in "cannot … FILE".
        act: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's reason.
        source: io::Error,
    },
    /// A directory is missing and may not be created.
    #[error("{} does not exist, and datadir.autocreate=false forbids creating it: create it, or mount the disk that holds it", path.display())]
    DirectoryMissing {
        /// The directory.
        path: PathBuf,
    },
    /// Another process uses the directory.
    #[error("{} belongs to another running server (its lock file {} is held){}", dir.display(), lock.display(), by(.holder))]
    Locked {
        /// The data directory.
        dir: PathBuf,
        /// The lock file.
        lock: PathBuf,
        /// Content of the lock file, written by the holder.
        holder: String,
    },
    /// Snapshots in the log's directory, or logs in the snapshots' directory.
    #[error("{} is in the wrong directory: if dataDir and dataLogDir differ, dataDir holds only snapshots and dataLogDir only log files; move the file, or use one directory for both", path.display())]
    WrongDirectory {
        /// The file that should not be there.
        path: PathBuf,
    },
    /// Bytes of the log are corrupted, and they are not just the unflushed end of the log.
    #[error("the transaction log is damaged: {} at byte {offset}: {what} (the last whole record before it is {last}); without the rest, acknowledged writes could be lost", path.display())]
    LogDamaged {
        /// The log file.
        path: PathBuf,
        /// Offset of the broken record.
        offset: u64,
        /// The problem with it.
        what: String,
        /// The last whole record before it.
        last: Zxid,
    },
    /// The log ends before the last transaction that was flushed.
    #[error("the transaction log in {} ends with {last}, but it was flushed up to {flushed}: its end is lost", dir.display())]
    LogShort {
        /// The log's directory.
        dir: PathBuf,
        /// The last transaction in the log.
        last: Zxid,
        /// The last transaction that was flushed.
        flushed: Zxid,
    },
    /// A record of what is on stable storage exists, but cannot be read.
    #[error(
        "{} is damaged, and nothing else tells whether the log is complete", path.display()
    )]
    MarksDamaged {
        /// The file.
        path: PathBuf,
    },
    /// One of this server's own notes is gone, and another one shows that it was there.
    #[error("{} is missing, and nothing else tells whether this server's data is complete", path.display())]
    NoteLost {
        /// The file.
        path: PathBuf,
    },
    /// The whole log is gone.
    #[error(
        "{} has no log, but {} says that there was one: mount the disk that holds it; or, if you know that nothing in it is needed, remove that file", dir.display(), note.display()
    )]
    LogLost {
        /// Directory in which it should be.
        dir: PathBuf,
        /// The file that says that there was a log.
        note: PathBuf,
    },
    /// Snapshots and log are gone, but other files are left.
    #[error("the files in {} show that this server has run before, but it has neither a snapshot nor a log", dir.display())]
    HistoryLost {
        /// The snapshots' directory.
        dir: PathBuf,
    },
    /// There is no data, although the server had some, and no other voter could have a copy.
    #[error(
        "{} is empty, but db.autocreate=false or an unfinished reconfiguration says that this server has had data, and it knows no other voter: restore the data; or, if the server is new, create an empty file initialize in dataDir", dir.display()
    )]
    Emptied {
        /// Directory in which it should be.
        dir: PathBuf,
    },
    /// Log and snapshots belong to different histories.
    #[error(
        "the transaction log in {} is not the one that belongs to the snapshots in {}: one of them was away for a while, is an older copy, or is another server's. Mount the disks that belong together. If the right one is lost and the other voters are a quorum, empty {}: this server then gets everything from them", log_dir.display(), snap_dir.display(), log_dir.display()
    )]
    LogForeign {
        /// The log's directory.
        log_dir: PathBuf,
        /// The snapshots' directory.
        snap_dir: PathBuf,
    },
    /// A member of an ensemble was started standalone, and clients wrote to it.
    #[error(
        "this server belongs to an ensemble, and was started alone, as {} says. The other servers do not have what it wrote then ({since} to {end}), and may have gone on without it. If they have, empty version-2 in this server's dataDir and dataLogDir: it then gets everything from them. Only if the others are new, and this server's data is the data to keep, remove that file", note.display()
    )]
    WrittenAlone {
        /// The file that says so.
        note: PathBuf,
        /// End of its history before that.
        since: Zxid,
        /// End of its history now.
        end: Zxid,
    },
    /// A member of an ensemble was started standalone, and nothing tells if clients wrote to it.
    #[error(
        "this server was started alone, and {} is damaged, so it is unknown what it wrote then. If the other servers have gone on without it, empty version-2 in this server's dataDir and dataLogDir. Only if they are new, and this server's data is the data to keep, remove that file", note.display()
    )]
    AloneNoteDamaged {
        /// The file.
        note: PathBuf,
    },
    /// A member's own directory, and no list of servers.
    #[error(
        "this data directory belongs to a member of an ensemble, but zoo.cfg lists no other server. Alone, it would give out locks that the others give out, too. Put the server.N lines back. If the ensemble is gone, and this server is to go on alone: rm {}", note.display()
    )]
    MemberAlone {
        /// The file that says so.
        note: PathBuf,
    },
    /// The configuration names another ensemble than the disk.
    #[error(
        "{} holds the data of ensemble {found:#x}, but history.ensemble is {wanted:#x}. Nothing was changed. Give this server its own disk back, or an empty one", dir.display()
    )]
    ForeignDisk {
        /// The snapshots' directory.
        dir: PathBuf,
        /// The ensemble of the disk.
        found: i64,
        /// The ensemble of the configuration.
        wanted: i64,
    },
    /// Another history must be kept, and the limit is reached.
    #[error(
        "the leader lacks writes that this server knows to be committed, and {} has no room for another folder diverged.*. Save what you need from those, and remove them: see the runbook ZooKeeperWritesLost", dir.display()
    )]
    TooManyKept {
        /// The data directory.
        dir: PathBuf,
    },
    /// A log file is gone.
    #[error("the log file {} is missing: it held the transactions {first} to {last}", path.display())]
    LogFileMissing {
        /// Path that it should have.
        path: PathBuf,
        /// Its first transaction.
        first: Zxid,
        /// Its last one.
        last: Zxid,
    },
    /// The snapshot that replaced the history is gone. Older ones do not connect to the log.
    #[error("no snapshot in {} that holds everything up to {lost} can be loaded; the newest that can ends with {found}, and the log does not hold the transactions between them", dir.display())]
    SnapshotLost {
        /// The snapshots' directory.
        dir: PathBuf,
        /// The newest snapshot that can be loaded, or zero.
        found: Zxid,
        /// The oldest snapshot that suffices.
        lost: Zxid,
    },
    /// The log does not continue where the snapshot, or an earlier part of the log, ends.
    #[error("transactions are missing: {after} is followed by {next} in {}; the log files between them were removed or lost", path.display())]
    LogGap {
        /// The last zxid before the gap.
        after: Zxid,
        /// The first zxid after the gap.
        next: Zxid,
        /// The log file that holds `next`.
        path: PathBuf,
    },
    /// The zxid to truncate to is in no log file and in no snapshot.
    #[error("cannot truncate the log in {} to {to}: it holds no such transaction", dir.display())]
    TruncateTarget {
        /// The log's directory.
        dir: PathBuf,
        /// The requested last zxid.
        to: Zxid,
    },
    /// A snapshot that cannot be used.
    #[error("the snapshot {} is not usable: {what}", path.display())]
    SnapshotInvalid {
        /// The snapshot.
        path: PathBuf,
        /// The reason.
        what: String,
    },
    /// There are snapshots, but none of them loads.
    #[error("none of the {count} snapshots in {} can be loaded; the newest: {newest}", dir.display())]
    NoSnapshotLoads {
        /// The directory.
        dir: PathBuf,
        /// Number of snapshots that were tried.
        count: usize,
        /// The problem with the newest one.
        newest: Box<Self>,
    },
    /// There is a log, but not the snapshot that it starts from.
    #[error("{} holds transactions but there is no snapshot in {}; if you know that the log begins with the first transaction, set snapshot.trust.empty=true for one start", log_dir.display(), snap_dir.display())]
    SnapshotMissing {
        /// Directory in which the snapshots should be.
        snap_dir: PathBuf,
        /// The log's directory.
        log_dir: PathBuf,
    },
    /// No snapshot was written to its end, but the log seems to begin with the first transaction.
    #[error(
        "{damage}; if you know that the log begins with the first transaction, set snapshot.trust.empty=true for one start"
    )]
    SnapshotsUnfinished {
        /// The problem with the snapshots.
        damage: Box<Self>,
    },
    /// An epoch file does not hold a number.
    #[error("{} must hold an epoch (a whole number), but holds {found:?}", path.display())]
    EpochFile {
        /// The file.
        path: PathBuf,
        /// Its content.
        found: String,
    },
    /// The epoch files and the log contradict each other.
    #[error("the epochs in {} contradict each other: {what}", dir.display())]
    EpochMismatch {
        /// The directory.
        dir: PathBuf,
        /// The contradiction.
        what: String,
    },
    /// A server has used the log's directory while the disk of the snapshots was missing, or was
    /// another one.
    #[error("the log in {} was used without these snapshots, so a part of it may be missing", dir.display())]
    LogWasElsewhere {
        /// The log's directory.
        dir: PathBuf,
    },
    /// A new accepted epoch is smaller than the saved one.
    #[error("{} holds epoch {saved}; it cannot go back to {new}", path.display())]
    EpochBackwards {
        /// The file.
        path: PathBuf,
        /// The saved epoch.
        saved: Epoch,
        /// The epoch that was to be written.
        new: Epoch,
    },
    /// The consumer refused a transaction.
    #[error("{}: transaction {zxid} cannot be replayed: {source}", path.display())]
    Replay {
        /// The log file.
        path: PathBuf,
        /// The transaction.
        zxid: Zxid,
        /// The consumer's reason.
        source: ConsumerError,
    },
    /// The server's own record of the membership is gone.
    #[error("the membership that {} recorded is lost: {what}; this server must not start with an older one: restore the file, or empty this server's data directories, so that it joins as a new server", path.display())]
    MembershipLost {
        /// The file that recorded it, or that names the file.
        path: PathBuf,
        /// The problem.
        what: String,
    },
    /// The data is damaged, and no other server could have a copy.
    #[error(
        "{damage}; no other server votes, so none has a good copy: empty the data directories, and restore a backup into them or start without data"
    )]
    NoOtherCopy {
        /// The damage.
        damage: Box<Self>,
    },
    /// A note of the only voter is lost or damaged. Its data may well be complete.
    #[error(
        "{doubt}; if you know that it is, remove all files zookeeper-node.* from version-2 in dataDir and dataLogDir. Otherwise empty those, and restore a backup"
    )]
    InDoubt {
        /// The problem with the note.
        doubt: Box<Self>,
    },
    /// The disk is full. No flush has failed, so the operation may be retried once there is room.
    #[error("cannot {act} {}: the disk is full", path.display())]
    Full {
        /// The attempted action.
        act: &'static str,
        /// The file.
        path: PathBuf,
    },
    /// The log was used after a write had failed.
    #[error("an earlier write to the transaction log failed, so nothing more is written to it")]
    LogFailed,
}

/// The clause that names the holder of a lock.
fn by(holder: &str) -> String {
    let holder = holder.trim();
    if holder.is_empty() {
        String::new()
    } else {
        format!(" by process {holder}")
    }
}

impl StorageError {
    /// True if stored data is gone or cannot be trusted. Another start does not help then; another
    /// disk or a copy from the other servers may. Other errors of the system, such as a missing
    /// permission, are not damage.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        match self {
            Self::LogDamaged { .. }
            | Self::LogShort { .. }
            | Self::NoteLost { .. }
            | Self::InDoubt { .. }
            | Self::LogLost { .. }
            | Self::LogWasElsewhere { .. }
            | Self::HistoryLost { .. }
            | Self::Emptied { .. }
            | Self::LogForeign { .. }
            | Self::WrittenAlone { .. }
            | Self::AloneNoteDamaged { .. }
            | Self::LogFileMissing { .. }
            | Self::MarksDamaged { .. }
            | Self::SnapshotLost { .. }
            | Self::LogGap { .. }
            | Self::SnapshotInvalid { .. }
            | Self::NoSnapshotLoads { .. }
            | Self::SnapshotMissing { .. }
            | Self::SnapshotsUnfinished { .. }
            | Self::EpochFile { .. }
            | Self::EpochMismatch { .. }
            | Self::Replay { .. }
            | Self::MembershipLost { .. } => true,
            Self::NoOtherCopy { damage } => damage.is_damage(),
            Self::Io { source, .. } => {
                let broken = [
                    Errno::IO,
                    #[cfg(target_os = "linux")]
                    Errno::UCLEAN,
                ]
                .map(Errno::raw_os_error);
                source
                    .raw_os_error()
                    .is_some_and(|code| broken.contains(&code))
            }
            Self::DirectoryMissing { .. }
            | Self::Locked { .. }
            | Self::MemberAlone { .. }
            | Self::ForeignDisk { .. }
            | Self::TooManyKept { .. }
            | Self::WrongDirectory { .. }
            | Self::TruncateTarget { .. }
            | Self::EpochBackwards { .. }
            | Self::Full { .. }
            | Self::LogFailed => false,
        }
    }

    /// True if only a note is lost or damaged, and no data is known to be.
    pub(crate) fn is_doubt(&self) -> bool {
        matches!(self, Self::NoteLost { .. } | Self::MarksDamaged { .. })
    }

    /// True if the disk is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        matches!(self, Self::Full { .. })
    }

    /// True if a copy from the other servers would repair everything: the files are damaged, but
    /// the disk works and is the right one.
    #[must_use]
    pub fn is_repairable(&self) -> bool {
        let needs_a_person = matches!(
            self,
            Self::Io { .. }
                | Self::MembershipLost { .. }
                | Self::LogForeign { .. }
                | Self::WrittenAlone { .. }
                | Self::AloneNoteDamaged { .. }
        );
        self.is_damage() && !needs_a_person
    }

    /// Converts an error of the system, and adds the attempted action and the file.
    pub fn io(act: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full { act, path },
            _ => Self::Io { act, path, source },
        }
    }

    /// Converts the error of a flush. A failed flush is never repeated, not even after a full disk:
    /// the second one may succeed without having written anything.
    pub(crate) fn flush(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let (act, path) = ("flush", path.to_owned());
        move |source| Self::Io { act, path, source }
    }
}
