//! The log file that is being appended to: its reserved space, and its flushes.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use node_core::limits;
use node_core::zxid::Zxid;

use super::may_lag;
use crate::StorageError;
use crate::disk::dirs::{self, LOG};
use crate::disk::files::{Dir, DiskFile, Open};
use crate::log::log_file::{BEGIN_MARK_AT, FILE_HEADER, begin_mark, file_header};

#[derive(Debug)]
pub(super) struct OpenFile {
    pub(super) file: Box<dyn DiskFile>,
    pub(super) path: PathBuf,
    /// The zxid in its name.
    pub(super) first: Zxid,
    /// Offset of the next record.
    pub(super) position: u64,
    /// The offset that its header has.
    marked: u64,
    /// Size including the reserved space.
    size: u64,
    /// End of the zeros that were written into the reserved space.
    zeroed: u64,
    /// True if the file's name is on stable storage.
    pub(super) published: bool,
}

impl OpenFile {
    pub(super) fn create(dir: &Dir, first: Zxid) -> Result<Self, StorageError> {
        let path = dirs::data_path(dir, LOG, first);
        // A file of that name would already hold this transaction, so it is never overwritten.
        let file = dir.write(&path, Open::New)?;
        if let Err(e) = file.write_at(&file_header(), 0) {
            dir.remove(&path)?;
            return Err(StorageError::io("write", &path)(e));
        }
        let header = FILE_HEADER as u64;
        Ok(Self {
            file,
            path,
            first,
            position: header,
            marked: 0,
            size: header,
            zeroed: header,
            published: false,
        })
    }

    /// Reserves space for `needed` more bytes. A failure does no harm: the write itself shows
    /// whether there is room.
    pub(super) fn reserve(&mut self, needed: u64, step: u64) {
        let Some(size) = padded_size(self.position + needed, self.size, step) else {
            return;
        };
        match self.file.reserve(self.size, size) {
            Ok(()) => self.size = size,
            Err(e) if e.kind() == ErrorKind::StorageFull => {}
            Err(e) => {
                tracing::warn!(file = %self.path.display(), error = %e, "cannot reserve space for the log; writes go on without it")
            }
        }
    }

    /// Writes zeros behind a small batch of `needed` bytes, if it reaches the end of the earlier
    /// ones. The reserved space reads as zeros anyway. But the first write to each of its blocks
    /// changes the file's metadata, which must be flushed, too.
    pub(super) fn write_zeros(&mut self, needed: u64) -> Result<(), StorageError> {
        let (end, ahead) = (self.position + needed, limits::LOG_ZEROS_BYTES as u64);
        if end <= self.zeroed || needed > ahead / 16 || !self.published {
            return Ok(());
        }
        self.zeroed = self.size.clamp(end, end + ahead);
        let zeros = vec![0; (self.zeroed - end) as usize];
        let written = self.file.write_at(&zeros, end);
        may_lag(written.map_err(StorageError::io("write", &self.path)))
    }

    /// Notes in the header that all records so far are flushed. After a power failure any part of a
    /// later flush may be on disk, and that is not damage.
    pub(super) fn mark_begin(&mut self) -> Result<(), StorageError> {
        if self.marked == self.position {
            return Ok(());
        }
        self.file
            .write_at(&begin_mark(self.position), BEGIN_MARK_AT)
            .map_err(StorageError::io("write", &self.path))?;
        if !self.published {
            // The header itself must not be among the missing parts.
            self.file
                .sync_data()
                .map_err(StorageError::flush(&self.path))?;
        }
        self.marked = self.position;
        Ok(())
    }

    /// Flushes the file, and after its first write also its name.
    pub(super) fn sync(&mut self, dir: &Dir) -> Result<Duration, StorageError> {
        let begin = Instant::now();
        self.file
            .sync_data()
            .map_err(StorageError::flush(&self.path))?;
        if !self.published {
            dir.sync()?;
            self.published = true;
        }
        Ok(begin.elapsed())
    }
}

/// New size of a file that is written up to `end`, or `None` if the reserved space still suffices.
/// Like Apache, grows by whole steps as soon as there is no room for another small record.
fn padded_size(end: u64, size: u64, step: u64) -> Option<u64> {
    const SPARE: u64 = 4096;
    if step == 0 || end + SPARE < size {
        return None;
    }
    Some(size + ((end + SPARE - size) / step + 1) * step)
}
