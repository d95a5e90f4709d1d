//! A server's disk: the server's real storage code over a disk in memory. The disk tears unflushed
//! data when the power fails, fills up, refuses to flush, rots and is lost. Every start reads it as
//! the server does.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use node_core::member::config_in;
use node_core::peer::Recovered;
use node_core::peer::history_state::HistoryState;
use node_core::proto::identity::Identity;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::TxnEntry;
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::tree::{ImageReader, TreeOptions};
use node_core::server::DiskReport;
use node_core::zxid::{Epoch, Zxid};
use node_storage::StorageError;
use node_storage::dirs::DataDirs;
use node_storage::epoch::{self, EpochFiles};
use node_storage::files::FileSystem;
use node_storage::identity::IdentityFile;
use node_storage::marks::Marks;
use node_storage::shipping::Committed;
use node_storage::simulated::{Keep, SECTOR, SimDisk};
use node_storage::snapshot::{SnapshotTrailer, SnapshotWriter, disputed};
use node_storage::store::{self, StoreOptions};
use node_storage::txn_log::{LogOptions, TxnLog};
use node_storage::{kept, mismatch, recovery, retention};

use crate::rng::Rng;

/// The number of snapshots to keep.
const KEPT: usize = 3;
/// Log files are short, so that there are several.
const ROLL_AT_BYTES: u64 = 8 << 10;

/// A replica, and the zxids that produced it, for the checkers.
pub(crate) struct Tree {
    pub(crate) replica: Replica,
    pub(crate) history: Vec<Zxid>,
}

impl Tree {
    pub(crate) fn new() -> Self {
        Self {
            replica: Replica::new(TreeOptions::default()),
            history: Vec::new(),
        }
    }

    /// Applies what follows a leader's snapshot.
    pub(crate) fn replay(&mut self, rest: Vec<Proposal>) {
        for proposal in rest {
            let entry = TxnEntry::decode(proposal.data).expect("a transaction");
            self.replica.apply(&entry.header, &entry.txn);
            self.history.push(entry.header.zxid);
        }
    }
}

/// A snapshot.
#[derive(Clone)]
pub(crate) struct Image {
    pub(crate) zxid: Zxid,
    pub(crate) digest: Option<i64>,
    pub(crate) bytes: Rc<[u8]>,
    pub(crate) history: Rc<[Zxid]>,
}

impl Image {
    /// Restores it in chunks of random size.
    pub(crate) fn restore(&self, rng: &mut Rng) -> Tree {
        let mut reader = ImageReader::new(TreeOptions::default());
        let mut rest = &self.bytes[..];
        loop {
            let len = (rng.range(1, 2000) as usize).min(rest.len());
            let progress = reader.feed(&rest[..len]).expect("an image can be read");
            rest = &rest[progress.consumed..];
            if progress.done {
                break;
            }
            assert!(!rest.is_empty(), "the image ends early");
        }
        let restored = reader.finish().expect("an image is complete");
        let replica = Replica::restored(restored, self.zxid);
        assert_eq!(replica.tree().digest(), self.digest, "after {}", self.zxid);
        Tree {
            replica,
            history: self.history.to_vec(),
        }
    }
}

pub(crate) enum LogOp {
    Append(Proposal),
    Truncate(Zxid),
    /// A snapshot that replaces the whole history.
    Install(Image),
    /// A snapshot taken while the log keeps growing.
    Snapshot(Image),
}

/// The open files of a running server.
struct Open {
    dirs: DataDirs,
    epochs: EpochFiles,
    log: TxnLog,
    marks: Marks,
    identity: IdentityFile,
}

#[derive(Default)]
pub(crate) struct Disk {
    pub(crate) sim: SimDisk,
    open: Option<Open>,
    pub(crate) current_epoch: Epoch,
    pub(crate) config: Option<QuorumConfig>,
    pub(crate) next_config: Option<QuorumConfig>,
    waiting: VecDeque<LogOp>,
    /// The zxids behind each snapshot.
    histories: BTreeMap<Zxid, Rc<[Zxid]>>,
    /// True if the server was started before.
    began: bool,
    /// True if the server uses the disk. Observers may run without one.
    is_kept: bool,
    /// True if the disk was damaged since its history was last complete.
    pub(crate) is_spoilt: bool,
    /// True if a file was ever corrupted.
    pub(crate) has_rotted: bool,
    pub(crate) has_identity_rotted: bool,
    /// The end of the history read at the last start. A snapshot can be ahead of a log that has
    /// lost its end.
    read: Zxid,
    /// The last snapshot that replaced the whole history.
    base: Zxid,
    /// True if the server relies on this disk.
    counts: bool,
    /// True if its files are a copy, and no quorum has been in step with them.
    pub(crate) is_copy: bool,
}

fn options(recent: usize, is_new: bool, others: bool) -> StoreOptions {
    StoreOptions {
        data_dir: "/data".into(),
        data_log_dir: "/data".into(),
        autocreate: true,
        trust_empty_snapshot: false,
        trust_empty: is_new.then_some(true),
        others,
        is_reconfiguring: false,
        has_witness: false,
        ensemble: None,
        is_alone: false,
        recent,
        recent_bytes: usize::MAX,
        tree: TreeOptions::default(),
    }
}

fn log_options() -> LogOptions {
    LogOptions {
        preallocate_bytes: 2048,
        force_sync: true,
        roll_at_bytes: Some(ROLL_AT_BYTES),
    }
}

impl Disk {
    /// The log's transactions from this one on.
    pub(crate) fn records(&self, from: Zxid) -> impl Iterator<Item = Proposal> + use<> {
        let open = self.open.as_ref().expect("a leader has a disk");
        recovery::records(open.dirs.log_dir(), from)
    }

    pub(crate) fn snapshot_zxids(&self) -> Vec<Zxid> {
        let open = self.open.as_ref().expect("a leader has a disk");
        let files = node_storage::dirs::snapshot_files(open.dirs.snap_dir()).unwrap_or_default();
        files.iter().map(|file| file.zxid).collect()
    }

    /// The files as a backup reads them, if there are any.
    pub(crate) fn committed(&self, newest: Zxid) -> Option<Committed> {
        let dirs = &self.open.as_ref()?.dirs;
        Committed::open(dirs.snap_dir(), dirs.log_dir(), newest).unwrap()
    }

    /// Opens the disk like a starting server. Returns the tree and the input for the peer, with the
    /// last `recent` transactions. `trusts` is true if an unused disk needs no proof that it is
    /// new, `others` if there are other voters.
    pub(crate) fn start(
        &mut self,
        recent: usize,
        trusts: bool,
        others: bool,
    ) -> Result<(Tree, Recovered), StorageError> {
        let files: Arc<dyn FileSystem> = Arc::new(self.sim.clone());
        let is_new = !self.began && trusts;
        // A disk in first use counts as damaged unless it may be trusted to be new.
        self.is_spoilt |= !self.began && !trusts;
        let before = self.sim.duplicate();
        let opened = store::open(&files, &options(usize::MAX, is_new, others))?;
        if opened.history_state != HistoryState::Whole && !self.is_spoilt {
            // Open it again as the only voter. That fails with an error that says what is wrong.
            let files: Arc<dyn FileSystem> = Arc::new(before);
            let why = store::open(&files, &options(usize::MAX, is_new, false));
            panic!(
                "a disk that only lost its power is taken for {:?}: {:?}",
                opened.history_state,
                why.err().map(|error| error.to_string())
            );
        }
        (self.began, self.is_kept) = (true, true);
        self.counts = opened.history_state == HistoryState::Whole;
        self.is_copy = opened.history_state == HistoryState::Copied;
        let marks = opened.marks;
        let log = TxnLog::open(opened.dirs.log_dir(), log_options())?.with_marks(marks.clone())?;
        let epochs = opened.epochs.epochs();
        self.current_epoch = epochs.current;
        let last = opened.replica.last_zxid();
        let history = self.history(&opened.dirs, last, opened.recent.iter().map(|p| p.zxid));
        let tree = Tree {
            replica: opened.replica,
            history,
        };
        self.read = tree.replica.last_zxid();
        let skipped = opened.recent.len().saturating_sub(recent);
        let recovered = Recovered {
            accepted_epoch: epochs.accepted,
            current_epoch: epochs.current,
            last_zxid: tree.replica.last_zxid(),
            recent: opened.recent.into_iter().skip(skipped).collect(),
            last_seen_config: config_in(tree.replica.tree()),
            history_state: opened.history_state,
            committed: marks.known().committed,
            identity: opened.identity,
        };
        self.open = Some(Open {
            identity: IdentityFile::new(opened.dirs.snap_dir()),
            marks,
            dirs: opened.dirs,
            epochs: opened.epochs,
            log,
        });
        Ok((tree, recovered))
    }

    /// Starts a server without a disk, which has no history.
    pub(crate) fn start_without(&mut self) -> (Tree, Recovered) {
        self.wipe();
        self.is_kept = false;
        // If it gets a disk before its next start, it must not count as a new server.
        (self.began, self.is_spoilt) = (true, true);
        (Tree::new(), Recovered::default())
    }

    /// The zxids behind a tree that ends at `last`: those of a snapshot and those replayed after
    /// it.
    fn history(
        &self,
        dirs: &DataDirs,
        last: Zxid,
        replayed: impl Iterator<Item = Zxid>,
    ) -> Vec<Zxid> {
        let snapshots = store::snapshots(dirs).expect("they were just read");
        let newest = snapshots.iter().rev().find(|zxid| **zxid <= last);
        let held = newest.and_then(|zxid| self.histories.get(zxid));
        let mut history = held.map_or_else(Vec::new, |history| history.to_vec());
        let end = history.last().copied().unwrap_or_default();
        history.extend(replayed.filter(|zxid| *zxid > end));
        history
    }

    /// Starts to use the disk of a server that ran without one.
    pub(crate) fn open_anew(&mut self) -> Result<(), StorageError> {
        // Nothing that was acknowledged without a disk is on this one.
        self.is_spoilt = true;
        self.counts = false;
        let files: Arc<dyn FileSystem> = Arc::new(self.sim.clone());
        let (data, log) = ("/data".as_ref(), "/data".as_ref());
        let dirs = DataDirs::open_on(files, data, log, true)?;
        let (marks, epochs) = store::empty(&dirs)?;
        let epochs = epochs.with_marks(&marks)?;
        let log = TxnLog::open(dirs.log_dir(), log_options())?.with_marks(marks.clone())?;
        let identity = IdentityFile::new(dirs.snap_dir());
        self.open = Some(Open {
            dirs,
            epochs,
            log,
            marks,
            identity,
        });
        self.is_kept = true;
        Ok(())
    }

    fn open(&mut self) -> &mut Open {
        self.open.as_mut().expect("the server uses its disk")
    }

    pub(crate) fn save_accepted(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        self.open().epochs.save_accepted(epoch)
    }

    pub(crate) fn save_current(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        self.open().epochs.save_current(epoch)?;
        self.current_epoch = epoch;
        Ok(())
    }

    /// Marks the history as wrong.
    pub(crate) fn distrust(&mut self) -> Result<(), StorageError> {
        self.is_spoilt = true;
        self.open
            .iter()
            .try_for_each(|open| store::distrust(&open.dirs, "diverged"))
    }

    pub(crate) fn note_mismatch(&self, differs: bool) -> Result<(), StorageError> {
        let mut open = self.open.iter();
        open.try_for_each(|open| mismatch::note(open.dirs.snap_dir(), differs))
    }

    pub(crate) fn keep_disputed(&self, replica: &mut Replica) -> Result<(), StorageError> {
        let mut open = self.open.iter();
        open.try_for_each(|open| disputed::keep(open.dirs.snap_dir(), replica).map(drop))
    }

    /// The disputed trees in its files. `None` if the server uses no disk.
    pub(crate) fn disputed(&self) -> Option<Vec<Replica>> {
        const HEADER_BYTES: usize = 16;
        let files = disputed::kept(self.open.as_ref()?.dirs.snap_dir()).unwrap();
        let trees = files.iter().map(|file| {
            let mut reader = ImageReader::new(TreeOptions::default());
            reader
                .feed(&self.sim.content(file).unwrap()[HEADER_BYTES..])
                .unwrap();
            Replica::restored(reader.finish().unwrap(), Zxid::ZERO)
        });
        Some(trees.collect())
    }

    pub(crate) fn has_mismatch_note(&self) -> bool {
        let open = self.open.as_ref();
        open.is_some_and(|open| mismatch::is_noted(open.dirs.snap_dir()).unwrap())
    }

    /// Marks the history as complete again.
    pub(crate) fn trust(&mut self, identity: Identity) -> Result<(), StorageError> {
        if let Some(open) = &self.open {
            open.identity.set(identity);
            open.identity.save()?;
            store::trust(&open.dirs, &open.marks, TreeOptions::default())?;
        }
        self.is_spoilt = false;
        (self.counts, self.is_copy) = (true, false);
        Ok(())
    }

    pub(crate) fn note_identity(&mut self, identity: Identity) {
        self.open().identity.set(identity);
    }

    /// Writes the last identity. Like the server, it goes on if that fails.
    pub(crate) fn save_identity(&mut self) -> Option<Identity> {
        self.open().identity.save().ok()
    }

    pub(crate) fn note_committed(&self, zxid: Zxid) {
        self.open.iter().for_each(|open| open.marks.committed(zxid));
    }

    pub(crate) fn keep_history(
        &mut self,
        committed: Zxid,
        is_accepted: bool,
    ) -> Result<(), StorageError> {
        kept::order(self.open().dirs.snap_dir(), committed, is_accepted).map(drop)
    }

    /// True if everything that the peer asked for is on disk, except for transactions after `end`.
    pub(crate) fn has_done_all_to(&self, end: Zxid) -> bool {
        let is_extra = |op: &LogOp| match op {
            LogOp::Append(proposal) => proposal.zxid > end,
            LogOp::Snapshot(_) => true,
            LogOp::Truncate(_) | LogOp::Install(_) => false,
        };
        self.waiting.iter().all(is_extra)
    }

    pub(crate) fn push(&mut self, op: LogOp) {
        self.waiting.push_back(op);
    }

    /// True if the server may vote with this disk, given a configuration in which it is a voter.
    pub(crate) fn votes(&self) -> bool {
        self.is_kept && self.counts
    }

    /// True if the disk has everything that was ever acknowledged with it.
    pub(crate) fn is_whole(&self) -> bool {
        self.is_kept && !self.is_spoilt
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Performs the first `count` queued commands and returns the log writer's reports. Stops at
    /// the first failure.
    pub(crate) fn flush(&mut self, count: usize) -> Result<Vec<DiskReport>, StorageError> {
        let result = self.write_some(count);
        if result.is_err() {
            self.waiting.clear();
        }
        result
    }

    fn write_some(&mut self, count: usize) -> Result<Vec<DiskReport>, StorageError> {
        let (mut reports, mut appended) = (Vec::new(), None);
        for _ in 0..count {
            let Some(op) = self.waiting.pop_front() else {
                break;
            };
            let LogOp::Append(proposal) = op else {
                self.sync(&mut appended, &mut reports)?;
                self.execute(op, &mut reports)?;
                continue;
            };
            let (read, base) = (self.read, self.base);
            let (zxid, log) = (proposal.zxid, &mut self.open().log);
            let last = log.last().max(read);
            // A snapshot that had to wait for another one may already contain some of the
            // transactions that follow.
            assert!(
                zxid.follows(last) || last == Zxid::ZERO || zxid <= base,
                "the log gets {zxid} after {last}"
            );
            log.append(zxid, &proposal.data);
            appended = Some(zxid);
        }
        self.sync(&mut appended, &mut reports)?;
        if let Some(open) = &self.open {
            open.log.mark()?;
        }
        Ok(reports)
    }

    fn sync(
        &mut self,
        appended: &mut Option<Zxid>,
        reports: &mut Vec<DiskReport>,
    ) -> Result<(), StorageError> {
        if let Some(last) = appended.take() {
            self.open().log.flush()?;
            reports.push(DiskReport::Flushed(last));
        }
        Ok(())
    }

    fn execute(&mut self, op: LogOp, reports: &mut Vec<DiskReport>) -> Result<(), StorageError> {
        match op {
            LogOp::Append(_) => {}
            LogOp::Truncate(to) => {
                let Open { log, dirs, .. } = self.open();
                reports.push(match log.truncate(to, dirs.snap_dir()) {
                    Ok(()) => {
                        self.read = Zxid::ZERO;
                        DiskReport::Truncated(to)
                    }
                    Err(StorageError::TruncateTarget { .. }) => DiskReport::NotTruncated,
                    Err(error) => return Err(error),
                });
            }
            LogOp::Install(image) => {
                let zxid = image.zxid;
                // A crash may come after the disk has it and before that is reported.
                self.histories.insert(zxid, image.history.clone());
                let Open { log, dirs, .. } = self.open();
                write(SnapshotWriter::create_new(dirs.snap_dir(), zxid)?, &image)?;
                log.install(zxid, dirs.snap_dir())?;
                (self.read, self.base) = (Zxid::ZERO, zxid);
                reports.push(DiskReport::ReplacementInstalled);
            }
            LogOp::Snapshot(image) => {
                self.histories.insert(image.zxid, image.history.clone());
                let Open { log, dirs, .. } = self.open();
                epoch::flush_shown(dirs.snap_dir())?;
                log.roll()?;
                // Skip it if it was taken from a history that no longer exists.
                if image.zxid <= log.last() {
                    write(SnapshotWriter::create(dirs.snap_dir(), image.zxid)?, &image)?;
                    retention::purge(dirs, KEPT)?;
                }
                reports.push(DiskReport::SnapshotEnded(true));
            }
        }
        Ok(())
    }

    /// The tree as a restart would load it, while the server is running.
    pub(crate) fn reload(&self) -> Result<Tree, StorageError> {
        let Some(open) = &self.open else {
            return Ok(Tree::new());
        };
        let read = store::recover(&open.dirs, None, &options(usize::MAX, false, true))?;
        let last = read.replica.last_zxid();
        let history = self.history(&open.dirs, last, read.recent.iter().map(|p| p.zxid));
        Ok(Tree {
            replica: read.replica,
            history,
        })
    }

    /// Kills the process. Its unflushed data may still be lost if the power fails later.
    pub(crate) fn kill(&mut self) {
        self.waiting.clear();
        self.open = None;
        self.sim.kill();
    }

    /// The power fails while the queued data is being written.
    pub(crate) fn crash(&mut self, rng: &mut Rng) {
        let until = self.sim.operations() + rng.range(0, 12);
        self.sim
            .set_faults(|faults| faults.power_until = Some(until));
        // This is supposed to fail.
        drop(self.flush(usize::MAX));
        self.waiting.clear();
        self.open = None;
        let keep = match rng.range(0, 4) {
            0 => Keep::Nothing,
            1 => Keep::All,
            _ => Keep::Some(rng.next()),
        };
        self.sim.crash(keep);
    }

    /// Makes the next flush fail, or the disk full.
    pub(crate) fn fail(&mut self, full: bool) {
        let paths = self.sim.paths();
        let contents = paths.iter().filter_map(|path| self.sim.content(path));
        let used: usize = contents.map(|content| content.len()).sum();
        self.sim.set_faults(|faults| match full {
            true => faults.capacity = Some(used as u64 + 100),
            false => faults.sync_fails = Some("log.".into()),
        });
    }

    /// Makes the disk work again.
    pub(crate) fn heal(&self) {
        self.sim.set_faults(|faults| *faults = Default::default());
    }

    /// Puts other files in while the server is down, and returns the former ones.
    pub(crate) fn swap(&mut self, files: SimDisk) -> SimDisk {
        self.base = Zxid::ZERO;
        std::mem::replace(&mut self.sim, files)
    }

    /// Deletes everything while the server is down.
    pub(crate) fn wipe(&mut self) {
        self.sim.wipe();
        self.waiting.clear();
        self.open = None;
        self.current_epoch = Epoch(0);
    }

    /// Corrupts a file while the server is down. Returns a description.
    pub(crate) fn rot(&mut self, rng: &mut Rng) -> String {
        self.has_rotted = true;
        let paths = self.sim.paths();
        let Some(path) = rng.pick(&paths.iter().collect::<Vec<_>>()) else {
            return String::new();
        };
        self.has_identity_rotted |= path.ends_with(node_storage::identity::FILE);
        let (place, kind) = (rng.next() as usize, rng.range(0, 3));
        self.sim.rot(path, |bytes| {
            let Some(at) = place.checked_rem(bytes.len()) else {
                return;
            };
            match kind {
                0 => bytes[at] ^= 1 << (place % 8),
                1 => {
                    let end = (at + SECTOR).min(bytes.len());
                    bytes[at..end].fill(0);
                }
                _ => bytes.truncate(at),
            }
        });
        path.display().to_string()
    }
}

fn write(mut file: SnapshotWriter, image: &Image) -> Result<(), StorageError> {
    for piece in image.bytes.chunks(1000) {
        file.write(piece)?;
    }
    file.finish(SnapshotTrailer::new(image.zxid, image.digest, true))?;
    Ok(())
}
