//! Writes the transaction log: append, flush, roll, truncate.
//!
//! A process never appends to a file that an earlier one wrote. The first append after
//! [`TxnLog::open`] or [`TxnLog::roll`] starts a new file, named after its first transaction. After
//! a failed write or flush the log refuses everything: the content of the disk is then unknown, and
//! a repeated flush may succeed without having written anything. Only if the disk was full
//! ([`StorageError::is_full`]) the same call may be repeated. Then nothing was done, or nothing
//! that cannot be done twice.

mod install;
mod open_file;

use std::path::Path;
use std::time::Duration;

use node_core::limits;
use node_core::zxid::Zxid;

use crate::disk::dirs::{self, DataFile};
use crate::disk::files::{Dir, Open};
use crate::log::log_file::{BEGIN_MARK_AT, LogFileReader, Next, begin_mark, put_record};
use crate::log::trailer;
use crate::notes::keeper;
use crate::notes::log_ends::{self, End};
use crate::notes::marks::{self, Marks};
use crate::{StorageError, snapshot};
pub use install::finish_install;
use open_file::OpenFile;

/// Options for writing the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// Bytes that are reserved ahead of the end of a file; 0 for none (`preAllocSize`).
    pub preallocate_bytes: u64,
    /// True if an append is flushed to the disk before it counts (`forceSync`).
    pub force_sync: bool,
    /// The size at which a new file is started; `None` for no bound (`txnLogSizeLimitInKb`).
    pub roll_at_bytes: Option<u64>,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            preallocate_bytes: 64 * 1024 * 1024,
            force_sync: true,
            roll_at_bytes: None,
        }
    }
}

/// Result of a flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flush {
    /// Everything up to this transaction is on stable storage.
    pub through: Zxid,
    /// Number of transactions in the flush.
    pub transactions: u64,
    /// Number of written bytes.
    pub bytes: u64,
    /// Time that the disk took to flush; zero with `forceSync=no`.
    pub sync_time: Duration,
}

/// The transaction log of a directory, open for writing.
#[derive(Debug)]
pub struct TxnLog {
    dir: Dir,
    options: LogOptions,
    file: Option<OpenFile>,
    /// Records that wait for the next flush, their number and the first one's zxid.
    buffer: Vec<u8>,
    waiting: u64,
    first_waiting: Zxid,
    last: Zxid,
    /// The last transaction on stable storage.
    flushed: Zxid,
    failed: bool,
    marks: Option<Marks>,
    /// Closed files that are not in the list of ends yet. They are added when the next file begins,
    /// because the list needs room on the disk, too.
    ended: Vec<End>,
    /// The list of ends as this log has left it, in case somebody removes the file.
    listed: Option<Vec<u8>>,
}

/// Point at which a log is cut off.
struct CutPoint {
    /// Index of the file among the log files.
    file: usize,
    /// Its new length.
    end: u64,
    /// The last transaction that stays in it.
    last: Zxid,
}

impl TxnLog {
    /// Opens the log in `dir`, and cuts off what a crash left at its end. Fails if the newest file
    /// is damaged.
    pub fn open(dir: &Dir, options: LogOptions) -> Result<Self, StorageError> {
        let mut log = Self {
            dir: dir.clone(),
            options,
            file: None,
            buffer: Vec::new(),
            waiting: 0,
            first_waiting: Zxid::ZERO,
            last: Zxid::ZERO,
            flushed: Zxid::ZERO,
            failed: false,
            marks: None,
            ended: Vec::new(),
            listed: None,
        };
        log.last = log.cut_end()?;
        log.flushed = log.last;
        Ok(log)
    }

    /// From now on, records in `marks` how far the log was flushed, and lists where each closed
    /// file ends.
    pub fn with_marks(mut self, marks: Marks) -> Result<Self, StorageError> {
        // The end may have been lost since the replay. The list of ends would hide that from the
        // next start.
        let (last, flushed) = (self.last, marks.known().flushed);
        if flushed > last.max(marks.known().base) {
            let dir = self.dir.path().to_owned();
            return Err(StorageError::LogShort { dir, last, flushed });
        }
        self.marks = Some(marks.clone());
        self.copy_list();
        if self.options.force_sync {
            self.ended
                .extend(log_ends::unlisted(&self.dir, marks.known().base)?);
            may_lag(self.list_ends())?;
        }
        if let Some(newest) = dirs::log_files(&self.dir)?.last() {
            let (first, last) = (newest.zxid, self.last);
            self.ended.push(End { first, last });
        }
        // Opening the log has flushed it.
        marks.flushed(self.last);
        marks.set_open(true);
        marks.record_flushes(self.options.force_sync);
        marks.flush()?;
        Ok(self)
    }

    /// Records how far the log was flushed, without a flush of its own.
    pub fn mark(&self) -> Result<(), StorageError> {
        self.marks
            .as_ref()
            .map_or(Ok(()), |marks| may_lag(marks.write()))
    }

    /// Records the same in the header of the current file, likewise without a flush. The next flush
    /// takes it along, which costs the disk a second write. So the caller chooses how often.
    pub fn mark_header(&mut self) -> Result<(), StorageError> {
        if self.failed {
            return Err(StorageError::LogFailed);
        }
        // A file's first flush writes the header itself. With `forceSync=no` there is none.
        let open = self.file.as_mut().filter(|open| open.published);
        open.map_or(Ok(()), |open| may_lag(open.mark_begin()))
    }

    /// Writes the marks and the list of ends again if somebody has removed them. On a full disk,
    /// that waits for the next call.
    pub fn restore_notes(&self) -> Result<(), StorageError> {
        may_lag(self.need_notes())
    }

    /// Closes the log, and flushes the record of how far it was flushed. Nothing may wait for a
    /// flush.
    pub fn close(&mut self) -> Result<(), StorageError> {
        self.close_file();
        self.restore_notes()?;
        self.marks.as_ref().map_or(Ok(()), |marks| {
            marks.set_open(false);
            may_lag(marks.flush())
        })
    }

    /// Last transaction in the log, including those that wait for a flush; zero if the log is
    /// empty.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.last
    }

    /// Bytes that wait for a flush.
    #[must_use]
    pub fn waiting_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Queues a transaction (header, body, digest) for the next flush. It is not on disk before
    /// that.
    pub fn append(&mut self, zxid: Zxid, txn: &[u8]) {
        if zxid <= self.last {
            tracing::warn!(%zxid, last = %self.last, "a transaction was appended to the log out of order");
        }
        if self.waiting == 0 {
            self.first_waiting = zxid;
        }
        put_record(txn, &mut self.buffer);
        self.waiting += 1;
        self.last = zxid;
    }

    /// Writes all queued transactions with one call and flushes them. `None` if there were none.
    pub fn flush(&mut self) -> Result<Option<Flush>, StorageError> {
        if self.failed {
            return Err(StorageError::LogFailed);
        }
        if self.waiting == 0 {
            return Ok(None);
        }
        let flushed = self.write();
        self.failed = flushed.as_ref().is_err_and(|error| !error.is_full());
        flushed.map(Some)
    }

    /// Flushes queued transactions. The next append starts a new file.
    pub fn roll(&mut self) -> Result<Option<Flush>, StorageError> {
        let flushed = self.flush()?;
        self.close_file();
        Ok(flushed)
    }

    /// Removes every transaction after `to`, and every snapshot that holds one of them, so that a
    /// restart does not bring them back. `to` must be a transaction of the log or the zxid of a
    /// snapshot, and not before the marks' base.
    pub fn truncate(&mut self, to: Zxid, snap_dir: &Dir) -> Result<(), StorageError> {
        self.roll()?;
        let result = self.need_notes().and_then(|()| {
            let result = self.truncate_files(to, snap_dir);
            self.copy_list();
            result
        });
        let refused = |e: &StorageError| matches!(e, StorageError::TruncateTarget { .. });
        self.failed = result.as_ref().is_err_and(|e| !refused(e) && !e.is_full());
        self.last = result?;
        self.flushed = self.last;
        if let Some(marks) = &self.marks {
            marks.record_flushes(self.options.force_sync);
        }
        Ok(())
    }

    /// Replaces the log and all snapshots by the snapshot of `at`, which waits to be installed. A
    /// restart uses either the whole old history or the whole new one.
    pub fn install(&mut self, at: Zxid, snap_dir: &Dir) -> Result<(), StorageError> {
        self.roll()?;
        let installed = self.need_notes().and_then(|()| {
            let installed = self.switch(at, snap_dir);
            self.copy_list();
            installed
        });
        self.failed = installed.as_ref().is_err_and(|error| !error.is_full());
        installed?;
        self.ended.clear();
        (self.last, self.flushed) = (at, at);
        Ok(())
    }

    fn switch(&self, at: Zxid, snap_dir: &Dir) -> Result<(), StorageError> {
        if let Some(marks) = &self.marks {
            marks.begin_install(at)?;
        }
        finish_install(&self.dir, snap_dir, at)?;
        self.marks
            .as_ref()
            .map_or(Ok(()), |marks| marks.installed(at))
    }

    fn truncate_files(&mut self, to: Zxid, snap_dir: &Dir) -> Result<Zxid, StorageError> {
        let files = dirs::log_files(&self.dir)?;
        let refused = StorageError::TruncateTarget {
            dir: self.dir.path().to_owned(),
            to,
        };
        // The files before the base are not known to be complete.
        if self
            .marks
            .as_ref()
            .is_some_and(|marks| to < marks.known().base)
        {
            return Err(refused);
        }
        let cut = match self.cut_point(to, &files) {
            // A start may never read this part, and so not repair it. After a refusal the leader
            // sends everything.
            Err(error) if error.is_repairable() => {
                tracing::error!(%error, "cannot truncate a damaged log file");
                return Err(refused);
            }
            cut => cut?,
        };
        let snapshot = snapshot::plausible(snap_dir)?
            .map(|file| file.zxid)
            .find(|zxid| *zxid <= to);
        let is_logged = cut.as_ref().is_some_and(|cut| cut.last == to);
        let exact = is_logged || snapshot == Some(to);
        // Without an older snapshot, removing the newer ones would leave a log without a starting
        // point.
        if !exact || (snapshot.is_none() && !dirs::snapshot_files(snap_dir)?.is_empty()) {
            return Err(refused);
        }
        let keep = cut.as_ref().map_or(0, |cut| cut.file + 1);
        if let Some(marks) = &self.marks {
            marks.cut(to)?;
            if !is_logged {
                // The list of ends is about to forget what the log lacks, so no older snapshot may
                // count any more.
                marks.installed(to)?;
            }
            if let Some(removed) = files.get(keep) {
                log_ends::cut(&self.dir, Zxid(removed.zxid.0 - 1))?;
            }
            self.ended.retain(|end| end.last <= to);
        }
        snapshot::remove_newer(snap_dir, to)?;
        // The newest file goes first, so that a crash on the way leaves a log without a gap.
        for file in files[keep..].iter().rev() {
            self.dir.remove(&file.path)?;
            self.dir.sync()?;
        }
        // This comes after the removals, because only the newest file may hold more than the list
        // says.
        log_ends::cut(&self.dir, cut.as_ref().map_or(Zxid(-1), |cut| cut.last))?;
        if let Some(cut) = &cut {
            cut_file(&self.dir, &files[cut.file].path, cut.end)?;
            if self.marks.is_some() {
                let (first, last) = (files[cut.file].zxid, cut.last);
                self.ended.push(End { first, last });
            }
        }
        Ok(to)
    }

    /// Finds where to cut the log so that it ends with `to`, or with the last transaction before
    /// that.
    fn cut_point(&self, to: Zxid, files: &[DataFile]) -> Result<Option<CutPoint>, StorageError> {
        let Some(file) = files.iter().rposition(|file| file.zxid <= to) else {
            return Ok(None);
        };
        let mut reader = LogFileReader::open(&self.dir, &files[file].path)?;
        let mut cut = None;
        while let Next::Record(record) = reader.next_record()? {
            if record.zxid > to {
                break;
            }
            cut = Some(CutPoint {
                file,
                end: record.end,
                last: record.zxid,
            });
        }
        Ok(cut)
    }

    fn write(&mut self) -> Result<Flush, StorageError> {
        let needed = self.buffer.len() as u64;
        let full = |open: &OpenFile| {
            self.options
                .roll_at_bytes
                .is_some_and(|limit| open.position >= limit)
        };
        if self.file.as_ref().is_some_and(full) {
            self.close_file();
        }
        if self.file.is_none() {
            self.list_ends()?;
        }
        let open = match &mut self.file {
            Some(open) => open,
            None => self
                .file
                .insert(OpenFile::create(&self.dir, self.first_waiting)?),
        };
        open.reserve(needed, self.options.preallocate_bytes);
        if self.options.force_sync && !open.published {
            open.mark_begin()?;
        }
        if self.options.force_sync {
            trailer::put(open.position, &mut self.buffer);
        }
        let written = open.file.write_at(&self.buffer, open.position);
        let with_trailer = self.buffer.len() as u64;
        self.buffer.truncate(needed as usize);
        written.map_err(StorageError::io("write", &open.path))?;
        let is_first = !open.published;
        let sync_time = if self.options.force_sync {
            // After the records, which must get the last free blocks of a disk that cannot reserve
            // any.
            open.write_zeros(with_trailer)?;
            open.sync(&self.dir)?
        } else {
            Duration::ZERO
        };
        open.position += needed;
        if self.options.force_sync {
            self.flushed = self.last;
            if let Some(marks) = &self.marks {
                marks.appended(self.last);
            }
        }
        let flush = Flush {
            through: self.last,
            transactions: self.waiting,
            bytes: needed,
            sync_time,
        };
        self.buffer.clear();
        self.buffer.shrink_to(limits::LOG_BATCH_BYTES);
        self.waiting = 0;
        // Once for each file, so that its existence is recorded durably.
        if let Some(marks) = self
            .marks
            .as_ref()
            .filter(|_| is_first && self.options.force_sync)
        {
            may_lag(marks.flush())?;
        }
        Ok(flush)
    }

    /// Adds the closed files to the list of ends. The marks record that there is such a list, so
    /// that its loss is noticed.
    fn list_ends(&mut self) -> Result<(), StorageError> {
        self.need_notes()?;
        if let Some(marks) = &self.marks {
            // A new list would hide the loss of the old one from the next start.
            log_ends::check_list(&self.dir, marks.known())?;
        }
        log_ends::add(&self.dir, &self.ended)?;
        self.copy_list();
        if let Some(marks) = &self.marks
            && !self.ended.is_empty()
        {
            marks.listed_ends();
        }
        self.ended.clear();
        Ok(())
    }

    /// Restores removed notes, before work that builds on them.
    fn need_notes(&self) -> Result<(), StorageError> {
        let dir = &self.dir;
        let Some(marks) = self.marks.as_ref().filter(|it| it.is_history_whole()) else {
            return Ok(());
        };
        if dir.lacks(marks::FILE) {
            keeper::restore(dir, marks::FILE, || marks.restore(dir))?;
        }
        if let Some(list) = self.listed.as_ref().filter(|_| dir.lacks(log_ends::FILE)) {
            let write = || dir.replace(&dir.join(log_ends::FILE), list);
            keeper::restore(dir, log_ends::FILE, write)?;
        }
        Ok(())
    }

    /// Follows each change to the list. If it cannot be read, there is no copy: an outdated one
    /// could hide lost data.
    fn copy_list(&mut self) {
        self.listed = self.dir.content(log_ends::FILE).ok().flatten();
    }

    /// Closes the current file and releases its reserved space. It does not matter if a crash
    /// undoes that, because zeros are not records.
    fn close_file(&mut self) {
        let Some(open) = self.file.take() else {
            return;
        };
        if let Err(e) = open.file.set_len(open.position) {
            tracing::warn!(file = %open.path.display(), error = %e, "cannot release the reserved space of a log file; it stays larger than necessary");
        }
        if self.marks.is_some() && self.options.force_sync {
            let (first, last) = (open.first, self.flushed);
            self.ended.push(End { first, last });
        }
    }

    /// Cuts the newest file after its last whole record, and removes files without one. Returns the
    /// last zxid.
    fn cut_end(&self) -> Result<Zxid, StorageError> {
        for (age, file) in dirs::log_files(&self.dir)?.iter().rev().enumerate() {
            let mut reader = LogFileReader::open(&self.dir, &file.path)?;
            let ending = loop {
                if let Next::End(ending) = reader.next_record()? {
                    break ending;
                }
            };
            if age == 0 && marks::cover_log(&self.dir)? {
                reader.check_end()?;
            }
            if reader.last() == Zxid::ZERO {
                tracing::info!(file = %file.path.display(), "removing a log file without any whole record");
                self.dir.remove(&file.path)?;
                self.dir.sync()?;
                continue;
            }
            if reader.position() < reader.len() {
                tracing::info!(
                    file = %file.path.display(), from = reader.len(), to = reader.position(), ?ending,
                    last = %reader.last(), "cutting the log after its last whole record"
                );
            }
            // Records that an earlier process wrote but never flushed count from now on, so they
            // are flushed here.
            cut_file(&self.dir, &file.path, reader.position())?;
            self.dir.sync()?;
            return Ok(reader.last());
        }
        // Files that an earlier process had removed must not come back either.
        self.dir.sync()?;
        Ok(Zxid::ZERO)
    }
}

/// Shortens a log file durably, and makes its header agree.
pub(crate) fn cut_file(dir: &Dir, path: &Path, len: u64) -> Result<(), StorageError> {
    if LogFileReader::open(dir, path)?.was_flushed_beyond(len) {
        // Update the header first, because a file that is shorter than it says is damaged.
        let file = dir.write(path, Open::Existing)?;
        file.write_at(&begin_mark(len), BEGIN_MARK_AT)
            .map_err(StorageError::io("write", path))?;
        file.sync_data().map_err(StorageError::flush(path))?;
    }
    dir.shorten(path, len)
}

/// Ignores a full disk. A mark may claim too little, so it can wait for room.
fn may_lag(marked: Result<(), StorageError>) -> Result<(), StorageError> {
    match marked {
        Err(error) if error.is_full() => Ok(()),
        other => other,
    }
}
