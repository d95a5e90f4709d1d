//! Recovery from disk (docs/internals/protocol.md §5.6): the newest whole snapshot, then the log
//! after it.
//!
//! The snapshot's parser becomes the tree into which the log is replayed. So [`load`] and
//! [`replay`] are two steps.

use std::time::Duration;

use bytes::Bytes;
use node_core::proto::quorum::Proposal;
use node_core::zxid::{Epoch, Zxid};

use crate::disk::dirs::{self, DataDirs};
use crate::disk::files::Dir;
use crate::log::log_file::LogRecord;
use crate::log::log_reader::LogReader;
use crate::snapshot::{self, Loaded, SnapshotBody};
use crate::{ConsumerError, StorageError};

/// The data that a server starts from.
#[derive(Debug)]
pub enum Start<B> {
    /// A snapshot. The log continues after its zxid.
    Snapshot(Loaded<B>),
    /// Neither a snapshot nor a log: a new server.
    Empty,
    /// A log without a snapshot, trusted to begin with the first transaction
    /// (`snapshot.trust.empty`).
    LogOnly,
}

impl<B> Start<B> {
    /// Zxid up to which the tree is complete. The log is replayed after it.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        match self {
            Self::Snapshot(loaded) => loaded.file.zxid,
            Self::Empty | Self::LogOnly => Zxid::ZERO,
        }
    }
}

/// Loads the newest whole snapshot into a `fresh` body. A log without a finished snapshot is an
/// error unless `trust_empty`.
pub fn load<B: SnapshotBody>(
    dirs: &DataDirs,
    trust_empty: bool,
    fresh: impl FnMut() -> B,
) -> Result<Start<B>, StorageError> {
    match snapshot::load_newest(dirs.snap_dir(), fresh) {
        Ok(Some(loaded)) => return Ok(Start::Snapshot(loaded)),
        Ok(None) => {}
        Err(damage @ StorageError::NoSnapshotLoads { .. }) if may_log_suffice(dirs)? => {
            let damage = Box::new(damage);
            return trust_empty
                .then_some(Start::LogOnly)
                .ok_or(StorageError::SnapshotsUnfinished { damage });
        }
        Err(error) => return Err(error),
    }
    match LogReader::open(dirs.log_dir(), Zxid::ZERO)?
        .next()
        .transpose()?
    {
        None => Ok(Start::Empty),
        Some(_) if trust_empty => Ok(Start::LogOnly),
        Some(_) => Err(StorageError::SnapshotMissing {
            snap_dir: dirs.snap_dir().path().to_owned(),
            log_dir: dirs.log_dir().path().to_owned(),
        }),
    }
}

/// True if no snapshot was finished, and the log begins like that of a new server or ensemble.
/// People leave `snapshot.trust.empty` on for years, so it must not pass over a snapshot that holds
/// what a purge took from the log.
fn may_log_suffice(dirs: &DataDirs) -> Result<bool, StorageError> {
    let first = dirs::log_files(dirs.log_dir())?
        .first()
        .map(|file| file.zxid);
    let is_first = first.is_some_and(|zxid| zxid.counter() == 1 && zxid.epoch() <= Epoch(1));
    Ok(is_first && snapshot::plausible(dirs.snap_dir())?.next().is_none())
}

/// Result of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replayed {
    /// The last transaction of the log, or that of the snapshot if the log holds no later one.
    pub last: Zxid,
    /// Number of replayed transactions.
    pub count: u64,
}

/// The cost of a recovery.
#[derive(Clone, Copy, Debug, Default)]
pub struct Effort {
    /// The time for the snapshot.
    pub snapshot: Duration,
    /// The time for the log.
    pub log: Duration,
    /// The number of replayed transactions.
    pub transactions: u64,
    /// Their size.
    pub log_bytes: u64,
}

/// The transaction with this zxid, if the log holds it. If it does not, only the snapshot has what
/// the log lacks up to there. Commits do not wait for this server's own log, so a snapshot can be
/// ahead of it when the power fails.
pub(crate) fn logged(log_dir: &Dir, zxid: Zxid) -> Result<Option<Proposal>, StorageError> {
    let first = LogReader::open(log_dir, zxid)?.next().transpose()?;
    Ok(first.filter(|record| record.zxid == zxid).map(proposal))
}

fn proposal(LogRecord { zxid, txn, .. }: LogRecord) -> Proposal {
    Proposal { zxid, data: txn }
}

/// The transactions from `from` on, for a learner. They end at the first that cannot be read: the
/// log may be purged meanwhile, and the learner can have a snapshot instead.
pub fn records(log_dir: &Dir, from: Zxid) -> impl Iterator<Item = Proposal> + use<> {
    let unreadable = |error| tracing::warn!(%error, "cannot read the log for a learner, which cannot catch up from it; check the disk");
    let log = LogReader::open(log_dir, from).map_err(unreadable);
    let records = log.into_iter().flatten();
    let records = records.map_while(move |record| record.map_err(unreadable).ok());
    records.map(proposal)
}

/// Feeds every transaction after `after` to `apply`, in order. A gap is an error, because
/// acknowledged transactions would be missing.
pub fn replay(
    log_dir: &Dir,
    after: Zxid,
    mut apply: impl FnMut(Zxid, Bytes) -> Result<(), ConsumerError>,
) -> Result<Replayed, StorageError> {
    let mut log = LogReader::open(log_dir, Zxid(after.0.saturating_add(1)))?;
    let mut replayed = Replayed {
        last: after,
        count: 0,
    };
    while let Some(record) = log.next() {
        let record = record?;
        let path = || log.path().unwrap_or(log_dir.path()).to_owned();
        if !record.zxid.follows(replayed.last) {
            return Err(StorageError::LogGap {
                after: replayed.last,
                next: record.zxid,
                path: path(),
            });
        }
        apply(record.zxid, record.txn).map_err(|source| StorageError::Replay {
            path: path(),
            zxid: record.zxid,
            source,
        })?;
        replayed = Replayed {
            last: record.zxid,
            count: replayed.count + 1,
        };
    }
    Ok(replayed)
}
