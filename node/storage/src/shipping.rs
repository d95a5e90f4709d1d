//! Reads the committed part of a running server's files, for backups and slow learners
//! (docs/internals/protocol.md §1.11).
//!
//! The log's thread goes on writing meanwhile, and may truncate what is not committed. So nothing
//! behind the last committed record is looked at, and nothing that was read ahead is kept for the
//! next call.

use std::io::Read;
use std::path::PathBuf;

use node_core::proto::client::{LogPart, LogStart};
use node_core::proto::quorum::Proposal;
use node_core::zxid::Zxid;

use crate::dirs::DataFile;
use crate::files::Dir;
use crate::log_file::RECORD_OVERHEAD;
use crate::log_reader::LogReader;
use crate::{StorageError, log_ends, marks, snapshot};

/// A history from its oldest usable snapshot to a committed transaction.
#[derive(Debug)]
pub struct Committed {
    snap_dir: Dir,
    log_dir: Dir,
    /// The snapshots behind which the log is complete, newest first.
    snapshots: Vec<DataFile>,
    oldest: Zxid,
    newest: Zxid,
}

/// The place of the last record that a reader has got. A committed record never moves.
#[derive(Debug, Default)]
pub struct Bookmark {
    zxid: Zxid,
    file: PathBuf,
    offset: u64,
}

/// A snapshot's file, opened.
pub struct Stored {
    /// Its zxid and path.
    pub file: DataFile,
    /// Its length on disk.
    pub bytes: u64,
    /// Its content, uncompressed.
    pub content: Box<dyn Read + Send>,
}

impl Bookmark {
    /// About `bytes` of the records from `from` on, for a learner. Those up to `flushed` must be on
    /// disk.
    pub fn read_on(
        &mut self,
        log_dir: &Dir,
        from: Zxid,
        flushed: Zxid,
        bytes: usize,
    ) -> Result<Vec<Proposal>, StorageError> {
        let mut log = LogReader::open(log_dir, from)?;
        if self.zxid <= from {
            log.skip_to(&self.file, self.offset)?;
        }
        let (mut records, mut taken) = (Vec::new(), 0);
        while let Some(record) = log.next().transpose()? {
            let (zxid, len) = (record.zxid, record.txn.len() + RECORD_OVERHEAD);
            records.push(Proposal {
                zxid,
                data: record.txn,
            });
            taken += len;
            if zxid >= flushed || taken >= bytes {
                let file = log.path().unwrap_or(log_dir.path()).to_owned();
                *self = Self {
                    zxid,
                    file,
                    offset: record.end - len as u64,
                };
                break;
            }
        }
        Ok(records)
    }
}

impl Committed {
    /// Looks at the files. `newest` must be committed and flushed. `None` if they have no snapshot
    /// that leads there.
    pub fn open(snap_dir: &Dir, log_dir: &Dir, newest: Zxid) -> Result<Option<Self>, StorageError> {
        // Before the base, the log may have a hole at the end of an epoch, which no zxid shows.
        let base = marks::read(log_dir)?.map_or(newest, |known| known.base);
        let mut snapshots: Vec<_> = snapshot::plausible(snap_dir)?.collect();
        snapshots.retain(|file| (base..=newest).contains(&file.zxid));
        let oldest = snapshots.last().map(|file| file.zxid);
        Ok(oldest.map(|oldest| Self {
            snap_dir: snap_dir.clone(),
            log_dir: log_dir.clone(),
            snapshots,
            oldest,
            newest,
        }))
    }

    /// The zxid from which the log can be read.
    #[must_use]
    pub fn oldest(&self) -> Zxid {
        self.oldest
    }

    /// The newest snapshot that is not after a zxid.
    pub fn snapshot(&self, not_after: Zxid) -> Result<Option<Stored>, StorageError> {
        let Some(file) = self.snapshots.iter().find(|file| file.zxid <= not_after) else {
            return Ok(None);
        };
        let stream = self.snap_dir.read(&file.path)?;
        let bytes = stream.file().length();
        Ok(Some(Stored {
            file: file.clone(),
            bytes: bytes.map_err(StorageError::io("read", &file.path))?,
            content: snapshot::uncompressed(&file.path, stream),
        }))
    }

    /// About `bytes` of the records from `from` on. Fails if one is missing or damaged.
    pub fn log(
        &self,
        from: Zxid,
        bytes: usize,
        bookmark: &mut Bookmark,
    ) -> Result<LogPart, StorageError> {
        let (oldest, newest) = (self.oldest, self.newest);
        let part = |start, records| {
            Ok(LogPart {
                oldest,
                newest,
                start,
                records,
            })
        };
        let may_lack_record = from == oldest || from.counter() == 0;
        match from {
            _ if from < oldest => return part(LogStart::TooOld, Vec::new()),
            _ if from > newest => return part(LogStart::TooNew, Vec::new()),
            _ if from == newest && may_lack_record => return part(LogStart::Found, Vec::new()),
            _ => {}
        }
        let mut log = LogReader::open(&self.log_dir, from)?;
        // This comes after the reader has listed the files, so that a purge in between cannot look
        // like a fork.
        log_ends::check_files(&self.log_dir, Zxid(from.0 - i64::from(!may_lack_record)))?;
        if bookmark.zxid == from {
            log.skip_to(&bookmark.file, bookmark.offset)?;
        }
        let (mut records, mut last, mut taken) = (Vec::new(), from, 0);
        loop {
            let next = log.next().transpose()?;
            let Some(record) = next.filter(|record| record.zxid <= newest) else {
                let (dir, flushed) = (self.log_dir.path().to_owned(), newest);
                return Err(StorageError::LogShort { dir, last, flushed });
            };
            let (zxid, file) = (record.zxid, log.path().unwrap_or(self.log_dir.path()));
            if zxid != from && !zxid.follows(last) {
                let (after, next, path) = (last, zxid, file.to_owned());
                return Err(StorageError::LogGap { after, next, path });
            }
            if zxid != from && records.is_empty() && !may_lack_record {
                return part(LogStart::Forked, records);
            }
            let len = record.txn.len() + RECORD_OVERHEAD;
            (last, taken) = (zxid, taken + len);
            records.push(record.txn);
            if zxid == newest || zxid != from && taken >= bytes {
                let (file, offset) = (file.to_owned(), record.end - len as u64);
                *bookmark = Bookmark { zxid, file, offset };
                return part(LogStart::Found, records);
            }
        }
    }
}
