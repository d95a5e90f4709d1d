//! Reads the transaction log across its files.

use std::collections::VecDeque;
use std::path::Path;

use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::dirs;
use crate::disk::dirs::DataFile;
use crate::disk::files::Dir;
use crate::log::log_file::{Ending, LogFileReader, LogRecord, Next};
use crate::notes::log_ends::{self, End};
use crate::notes::marks;

/// Iterates over the records of a log from a given zxid on, in order.
pub struct LogReader {
    dir: Dir,
    from: Zxid,
    files: VecDeque<DataFile>,
    ends: Vec<End>,
    /// True if the marks cover this log. Until they do, a copied log is accepted wherever it ends.
    has_marks: bool,
    current: Option<LogFileReader>,
    /// The zxid in the name of the current file.
    first: Zxid,
    last: Zxid,
    /// A file with a torn end that another file follows, and what is wrong with it.
    unfinished: Option<(LogFileReader, String)>,
    failed: bool,
}

impl LogReader {
    /// Reads the log in `dir` from `from` on, beginning with the newest file that can hold it.
    pub fn open(dir: &Dir, from: Zxid) -> Result<Self, StorageError> {
        let files = dirs::log_files(dir)?;
        let first = files
            .iter()
            .rposition(|file| file.zxid <= from)
            .unwrap_or(0);
        let files = files.into_iter().skip(first).collect();
        let has_marks = marks::cover_log(dir)?;
        Ok(Self {
            dir: dir.clone(),
            from,
            files,
            ends: log_ends::read(dir)?,
            has_marks,
            current: None,
            first: Zxid::ZERO,
            last: Zxid::ZERO,
            unfinished: None,
            failed: false,
        })
    }

    /// Saves the search for the first record, which an earlier reader has found at this place.
    pub(crate) fn skip_to(&mut self, path: &Path, offset: u64) -> Result<(), StorageError> {
        let Some(file) = self.files.pop_front_if(|file| file.path == path) else {
            return Ok(());
        };
        self.first = file.zxid;
        let reader = self.current.insert(LogFileReader::open(&self.dir, path)?);
        reader.seek(offset, file.zxid)
    }

    /// File of the record that was read last, or that will be read next.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        self.current.as_ref().map(LogFileReader::path)
    }

    /// Last zxid that was read from any file, even if it is below `from`; zero before the first.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.last
    }

    fn next_record(&mut self) -> Result<Option<LogRecord>, StorageError> {
        loop {
            let file = match &mut self.current {
                Some(file) => file,
                None => match self.files.pop_front() {
                    Some(DataFile { zxid, path }) => {
                        self.first = zxid;
                        self.current.insert(LogFileReader::open(&self.dir, &path)?)
                    }
                    None => return self.finish(),
                },
            };
            let is_first = file.last() == Zxid::ZERO;
            // Apache's files do not record flushes. Only they may repeat a record.
            let is_ours = self.has_marks && file.was_flushed_beyond(0);
            let offset = file.position();
            match file.next_record()? {
                Next::Record(LogRecord { zxid, .. })
                    if is_ours && (zxid <= self.last || zxid < self.first) =>
                {
                    return Err(file.damaged(offset, format!("the record {zxid} is out of order")));
                }
                Next::Record(record) if is_first && self.has_marks && record.zxid > self.first => {
                    let what = format!(
                        "the file begins with {}, later than its name says",
                        record.zxid
                    );
                    return Err(file.damaged(0, what));
                }
                Next::Record(record) => {
                    self.accept_unfinished(record.zxid)?;
                    if record.zxid > self.last {
                        self.last = record.zxid;
                        if record.zxid >= self.from {
                            return Ok(Some(record));
                        }
                    } else {
                        tracing::warn!(
                            zxid = %record.zxid, last = %self.last, file = %self.current_path(),
                            "the transaction log holds an older zxid again; the record is skipped as a repetition"
                        );
                    }
                }
                Next::End(ending) => {
                    let file = self.current.take().expect("the file was just read");
                    let end = self.ends.iter().find(|end| end.first == self.first);
                    // Only the newest file may hold more, after an interrupted truncation. Any
                    // other is an older copy.
                    let differs = |end: &&End| {
                        end.last > file.last() || (end.last < file.last() && !self.files.is_empty())
                    };
                    if let Some(end) = end.filter(differs) {
                        let what = format!("the file ended with {} when it was closed", end.last);
                        return Err(file.damaged(file.position(), what));
                    }
                    // Check the end against the header in the newest file, and in a needed file
                    // with no listed end.
                    let is_unlisted = |next: &DataFile| {
                        end.is_none() && next.zxid.0 > self.from.0.saturating_add(1)
                    };
                    if self.has_marks && self.files.front().is_none_or(is_unlisted) {
                        file.check_end()?;
                    }
                    if let Ending::Torn { what } = ending {
                        // If two torn files follow each other, the first is still judged by the
                        // next record.
                        self.unfinished.get_or_insert((file, what));
                    }
                }
            }
        }
    }

    /// Accepts the torn end of a file that others follow, but only if the next file continues
    /// there. Our own log never has one, because it is cut before a new file begins. Apache's may.
    fn accept_unfinished(&mut self, next: Zxid) -> Result<(), StorageError> {
        let Some((file, what)) = self.unfinished.take() else {
            return Ok(());
        };
        if !next.follows(self.last) {
            return Err(file.damaged(
                file.position(),
                format!("{what}, and the next file goes on with {next}"),
            ));
        }
        tracing::warn!(
            file = %file.path().display(), offset = file.position(), what,
            "an older log file ends with a batch that a crash cut off; nothing is missing, because the next file continues there"
        );
        Ok(())
    }

    fn finish(&mut self) -> Result<Option<LogRecord>, StorageError> {
        if let Some((file, what)) = self.unfinished.take() {
            tracing::warn!(
                file = %file.path().display(), offset = file.position(), what, last = %self.last,
                "the last flush of the transaction log is incomplete, as a crash leaves it, and is ignored from here on. It was not acknowledged, unless the disk has damaged it since"
            );
        }
        Ok(None)
    }

    fn current_path(&self) -> std::path::Display<'_> {
        self.path().unwrap_or(Path::new("")).display()
    }
}

impl Iterator for LogReader {
    type Item = Result<LogRecord, StorageError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let next = self.next_record().transpose();
        self.failed = !matches!(next, Some(Ok(_)));
        next
    }
}
