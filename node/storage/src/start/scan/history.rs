//! The slow half of a scan: loads snapshot and log, and compares them with the notes. It changes
//! nothing.

use std::collections::VecDeque;
use std::time::Instant;

use node_core::proto::quorum::Proposal;
use node_core::proto::txn::TxnEntry;
use node_core::replica::Replica;
use node_core::replica::tree::{DataTree, TreeOptions};
use node_core::zxid::Zxid;

use super::Scan;
use super::apache::{self, Truncation};
use crate::disk::dirs::DataDirs;
use crate::notes::marks::{self, Known};
use crate::notes::{epoch, log_ends};
use crate::snapshot::loader::Loader;
use crate::snapshot::{self, Loaded, body};
use crate::start::recovery::{self, Effort, Start};
use crate::start::{StoreOptions, replayer};
use crate::{StorageError, huge_pages};

/// The state of snapshots and log. A [`Known`] is what the marks must say next.
pub(in crate::start) enum History {
    Unread,
    /// Something is damaged, missing, or cannot be read.
    Failed(StorageError),
    TruncatedByApache(Truncation),
    /// Apache's server has begun a later epoch, and nothing is missing that it could not have
    /// removed.
    LeftByApache(Known),
    /// Apache's server has written after this zxid, without a leader.
    ExtendedByApache(Known, Zxid),
    /// The snapshot of this zxid is whole, and was about to replace all else.
    Installing(Known, Zxid),
    Whole(Box<Whole>),
}

/// A history that has all that the notes know of.
pub(in crate::start) struct Whole {
    pub(in crate::start) recovered: Recovered,
    pub(in crate::start) known: Known,
    /// The last transaction, or the beginning of the current epoch if that is later.
    pub(in crate::start) end: Zxid,
    /// True if it has neither a transaction nor a node. A person may have put any snapshot there as
    /// `snapshot.0`.
    pub(in crate::start) is_blank: bool,
}

/// Tree and sessions as read from the files.
#[derive(Debug)]
pub struct Recovered {
    /// Tree and sessions, with the whole log replayed.
    pub replica: Replica,
    /// The end of the log.
    pub recent: VecDeque<Proposal>,
    pub(in crate::start) effort: Effort,
    pub(in crate::start) is_log_only: bool,
    /// The snapshot after which the log was replayed, or zero.
    pub from: Zxid,
}

impl Recovered {
    pub(in crate::start) fn empty(tree: TreeOptions) -> Self {
        Self {
            replica: Replica::new(tree),
            recent: VecDeque::new(),
            effort: Effort::default(),
            is_log_only: false,
            from: Zxid::ZERO,
        }
    }
}

impl History {
    pub(in crate::start) fn read(
        scan: &Scan<'_>,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        let mut known = scan.known().unwrap_or_default();
        // The only voter begins a new list of ends.
        known.has_ends &= scan.log.has(log_ends::FILE) || scan.is_relied_on(options);
        if let Err(lost) = log_ends::check_list(scan.log.dir, known) {
            return Self::read_without_ends(scan, known, options, lost);
        }
        if scan.is_apaches() {
            let mut left = known;
            return match apache::allow_removals(scan.log.dir, &mut left)? {
                Some(truncation) => Ok(Self::TruncatedByApache(truncation)),
                None => load(scan, left, options).map(|_| Self::LeftByApache(known)),
            };
        }
        scan.check_notes(options)?;
        if let Some(zxid) = known.installing {
            apache::check_install(scan, known, zxid)?;
            snapshot::check_new(scan.snap.dir, zxid, &mut Loader::new(options.tree))?;
            // The installation rewrites this list, and must not be the first to find it damaged.
            log_ends::read(scan.log.dir)?;
            return Ok(Self::Installing(known, zxid));
        }
        compare(scan, known, load(scan, known, options)?, options)
    }

    /// The list of ends is `lost`. Within one epoch, a missing transaction leaves a gap in the
    /// zxids. So if snapshot and log end in the same epoch, the list has nothing to add, and the
    /// history begins with that snapshot from now on.
    fn read_without_ends(
        scan: &Scan<'_>,
        mut known: Known,
        options: &StoreOptions,
        lost: StorageError,
    ) -> Result<Self, StorageError> {
        let is_plain = !scan.is_apaches() && known.installing.is_none();
        if !is_plain || !matches!(lost, StorageError::NoteLost { .. }) {
            return Err(lost);
        }
        scan.check_notes(options)?;
        let recovered = load(scan, known, options)?;
        if recovered.from.epoch() != recovered.replica.last_zxid().epoch() {
            return Err(lost);
        }
        (known.has_ends, known.base) = (false, recovered.from);
        compare(scan, known, recovered, options)
    }
}

/// Reads the newest snapshot and the log after it. Fails if something is missing that is known to
/// have been there. Without `known`, reads the marks from disk and fails if they are gone: files
/// can also be damaged while the server runs.
pub fn recover(
    dirs: &DataDirs,
    known: Option<Known>,
    options: &StoreOptions,
) -> Result<Recovered, StorageError> {
    let (scan, path) = (Scan::read(dirs)?, dirs.log_dir().join(marks::FILE));
    let known = known.or(marks::known(dirs.log_dir(), scan.marks)?);
    let known = known.ok_or(StorageError::NoteLost { path })?;
    log_ends::check_list(dirs.log_dir(), known)?;
    load(&scan, known, options)
}

/// Builds the tree. Fails if it lacks anything that the marks or the list of ends know of.
fn load(scan: &Scan<'_>, known: Known, options: &StoreOptions) -> Result<Recovered, StorageError> {
    let (log, flushed, began) = (scan.log.dir, known.flushed, Instant::now());
    let [snap_dir, log_dir] = [scan.snap.dir, log].map(|dir| dir.path().to_owned());
    let (_load, fresh) = (huge_pages::Load::begin(), || Loader::new(options.tree));
    let start = recovery::load(scan.dirs, options.trust_empty_snapshot, fresh)?;
    let from = start.zxid();
    // A running server has no snapshot while it waits for its first history.
    if matches!(start, Start::Empty) && flushed.max(known.base) > Zxid::ZERO {
        return Err(StorageError::HistoryLost { dir: snap_dir });
    }
    if known.base > from {
        let (dir, found, lost) = (snap_dir, from, known.base);
        return Err(StorageError::SnapshotLost { dir, found, lost });
    }
    let is_log_only = matches!(start, Start::LogOnly);
    let mut replica = match start {
        Start::Empty | Start::LogOnly => Replica::new(options.tree),
        Start::Snapshot(loaded) => restore(loaded)?,
    };
    let snapshot = began.elapsed();
    log_ends::check_files(log, from)?;
    // The snapshot's last transaction shows others if they have this history. The tree does
    // without, so it may be damaged.
    let mut recent = VecDeque::from_iter(recovery::logged(log, from).ok().flatten());
    let (mut bytes, mut log_bytes) = (recent.front().map_or(0, |last| last.data.len()), 0);
    let replayed = replayer::run(&mut replica, |replayer| {
        recovery::replay(log, from, |zxid, data| {
            replayer.add(TxnEntry::decode(data.clone())?, data.len());
            bytes += data.len();
            log_bytes += data.len() as u64;
            recent.push_back(Proposal { zxid, data });
            while (recent.len() > options.recent
                || recent.len() > 1 && bytes > options.recent_bytes)
                && let Some(oldest) = recent.pop_front()
            {
                bytes -= oldest.data.len();
            }
            Ok(())
        })
    })?;
    let short = |dir, last| Err(StorageError::LogShort { dir, last, flushed });
    if flushed > replayed.last {
        return short(log_dir, replayed.last);
    }
    // A snapshot cannot stand in for the newest log file: after a power failure the marks may be
    // behind, so only that file tells where it ended. It may also hold the reconfiguration that
    // gave the others their votes.
    let may_have_others = scan.is_relied_on(options) || options.trust_empty == Some(false);
    if may_have_others && replayed.count == 0 && recent.is_empty() {
        let listed = log_ends::read(log)?.pop().map(|end| end.last);
        let last = known.base.max(listed.unwrap_or_default());
        if flushed > last && recovery::logged(log, flushed)?.is_none() {
            return short(log_dir, last);
        }
    }
    let effort = Effort {
        snapshot,
        log: began.elapsed().saturating_sub(snapshot),
        transactions: replayed.count,
        log_bytes,
    };
    Ok(Recovered {
        replica,
        recent,
        effort,
        is_log_only,
        from,
    })
}

fn restore(loaded: Loaded<Loader>) -> Result<Replica, StorageError> {
    let restored = body::finish(loaded.body.into_reader(), &loaded.file.path)?;
    Ok(Replica::restored(restored, loaded.file.zxid))
}

/// Compares what was loaded with the epochs, and works out the next marks.
fn compare(
    scan: &Scan<'_>,
    mut known: Known,
    recovered: Recovered,
    options: &StoreOptions,
) -> Result<History, StorageError> {
    let (from, last) = (recovered.from, recovered.replica.last_zxid());
    // If all files are removed while a server runs, its next election writes the epochs again. They
    // are no history.
    if last == Zxid::ZERO && scan.snap.files.is_empty() {
        let dir = scan.snap.dir.path().to_owned();
        return Err(StorageError::HistoryLost { dir });
    }
    let saved = scan.known().map(Known::epochs);
    let epochs = scan.epochs.resolve(last, saved)?;
    if saved.is_none() {
        apache::check_epochs(scan, last, epochs.current)?;
    }
    // Apache may name a snapshot after the beginning of an epoch, which is not a transaction.
    let is_ahead_of_log = recovered.recent.is_empty()
        && last.counter() != 0
        && recovery::logged(scan.log.dir, last)?.is_none();
    // Without marks of the last epoch, nothing tells if the log connects an older snapshot with
    // this one.
    let is_unmarked = saved.is_none_or(|saved| saved.current < last.epoch());
    if is_unmarked {
        apache::check_skipped(scan, from, last, saved.unwrap_or(epochs).current)?;
    }
    if is_ahead_of_log || is_unmarked {
        known.base = from;
    }
    if !known.records_flushes || scan.epochs.has_apache_joined() {
        known.allow_any_file();
    } else if let Some(since) = apache::find_standalone_writes(scan, known, options.others)? {
        known.allow_any_file();
        return Ok(History::ExtendedByApache(known, since));
    }
    // An epoch is saved after its whole history, and only the leader of a later one may send more
    // of that. If it has grown all the same, an older copy of a file has brought back what was
    // truncated.
    let (current, flushed) = (known.current, known.flushed);
    let is_final = known.records_flushes && known.accepted == current;
    let has_grown = last > flushed.max(from) && last.epoch() < current;
    if is_final && has_grown && scan.epochs.was_saved_by_us() && scan.is_relied_on(options) {
        let what = format!("epoch {current} began after {flushed}, but the log ends with {last}");
        return Err(epoch::mismatch(scan.snap.dir, what));
    }
    (known.accepted, known.current) = (epochs.accepted, epochs.current);
    let end = last.max(epochs.current.start());
    let nodes = recovered.replica.tree().node_count();
    let is_blank = end == Zxid::ZERO && nodes <= DataTree::new(options.tree).node_count();
    Ok(History::Whole(Box::new(Whole {
        recovered,
        known,
        end,
        is_blank,
    })))
}
