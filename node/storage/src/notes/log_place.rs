//! The link between a log and its snapshots. Each can be on a disk of its own, and such a disk can
//! be lost, not mounted for a while, or another server's. Then each half is whole, but together
//! they are incomplete.
//!
//! So there is a note of the same name beside each half, with a random number that was drawn when
//! the history began. The log's note may be missing without harm, because the write count in its
//! marks identifies the log, too.

use std::hash::{BuildHasher, RandomState};

use super::{NOT_VOTING, marks};
use crate::StorageError;
use crate::disk::dirs::DataDirs;
use crate::disk::files::Dir;

/// The name of both notes.
pub(crate) const FILE: &str = "zookeeper-node.log-place";

/// Last line of both notes while there is a not-voting note, so that its loss is noticed.
pub(crate) const INCOMPLETE: &str = "This history is not complete yet.\n";

/// The line of a note that identifies a history.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    /// The random number, which is the same for log and snapshots of one history.
    pub(crate) pair: u64,
    /// The write count of the marks at the last start; zero if it is unknown, or if there is only
    /// one directory.
    pub(crate) write_count: u64,
}

impl Link {
    /// A link without a write count. Without a `pair`, it begins a new history.
    pub(crate) fn new(pair: Option<u64>) -> Self {
        let pair = pair.unwrap_or_else(|| RandomState::new().hash_one(FILE));
        let write_count = 0;
        Self { pair, write_count }
    }

    /// Finds the line in a note, if it is whole.
    pub(crate) fn find(note: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(note);
        let line = text.lines().find(|line| line.starts_with("pair "))?;
        let number = |nth| u64::from_str_radix(line.split(' ').nth(nth)?, 16).ok();
        let (pair, write_count) = (number(1)?, number(2)?);
        Some(Self { pair, write_count }).filter(|link| link.line().trim_end() == line)
    }

    pub(crate) fn line(self) -> String {
        let numbers = format!("{:016x} {:016x}", self.pair, self.write_count);
        format!("pair {numbers} {:016x}\n", marks::sum(numbers.as_bytes()))
    }

    /// The note of a complete history.
    pub(crate) fn note(self, dirs: &DataDirs) -> String {
        let why = "The transaction log of this server is in that directory. Without it, part of the server's data is missing.";
        let log_dir = dirs.log_dir().path().display();
        format!("{log_dir}\n{why}\n{}", self.line())
    }
}

/// Notes again that there was a log, if all files were removed while this server runs. Otherwise
/// its next snapshot would pass for a backup, though it may lack acknowledged writes. Called once
/// the snapshot's file exists, so that a later removal takes it.
pub fn renew(dirs: &DataDirs) -> Result<(), StorageError> {
    let (log_dir, snap_dir) = (dirs.log_dir(), dirs.snap_dir());
    if snap_dir.content(FILE)?.is_some()
        || marks::find(log_dir)?.whole().is_some()
        || snap_dir.has(NOT_VOTING)?
    {
        return Ok(());
    }
    let note = Link::new(read_pair(log_dir, FILE)?).note(dirs);
    snap_dir.replace(&snap_dir.join(FILE), note.as_bytes())
}

/// Reads the number of the history from the note with this name.
pub(crate) fn read_pair(dir: &Dir, name: &str) -> Result<Option<u64>, StorageError> {
    let note = dir.content(name)?.unwrap_or_default();
    Ok(Link::find(&note).map(|link| link.pair))
}

/// Notes that the history is complete, before the not-voting note is removed. This needs no room on
/// the disk.
pub(crate) fn complete(dirs: &DataDirs) -> Result<(), StorageError> {
    for dir in [dirs.log_dir(), dirs.snap_dir()] {
        let note = dir.content(FILE)?.unwrap_or_default();
        if let Some(rest) = note.strip_suffix(INCOMPLETE.as_bytes()) {
            dir.shorten(&dir.join(FILE), rest.len() as u64)?;
        }
    }
    Ok(())
}

/// Removes both notes, the log's first: on its own, it would mean that the log was used without
/// these snapshots.
pub(crate) fn remove(dirs: &DataDirs) -> Result<(), StorageError> {
    dirs.log_dir().discard(FILE)?;
    dirs.snap_dir().discard(FILE)
}
