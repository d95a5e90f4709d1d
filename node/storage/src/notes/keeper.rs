//! Keeps the notes of a running server from jobs that remove old files. A start could not tell
//! their loss from that of data.
//!
//! ```text
//! Keeper   touches the notes when the data grows, so that none looks older than the data
//!          writes a removed `log-place` or `alone` again; these do not change while a server runs
//! TxnLog   writes removed `marks` and `ends` again, because only its thread may change them
//! ```
//!
//! A note is written as it was, never made up from the files that are left. So it still reveals
//! data that was removed with it. Nothing is restored while the history is incomplete: that could
//! hide the loss of the not-voting note.

use crate::StorageError;
use crate::disk::dirs::DataDirs;
use crate::disk::files::Dir;
use crate::notes::log_place::{self, Link};
use crate::notes::marks::{self, Marks};
use crate::notes::{identity, log_ends, not_voting, standalone};

/// See the module.
#[derive(Debug)]
pub struct Keeper {
    notes: Vec<Kept>,
    log_dir: Dir,
    marks: Marks,
}

#[derive(Debug)]
struct Kept {
    dir: Dir,
    name: &'static str,
    /// `None` until the note has been seen.
    copy: Option<Vec<u8>>,
}

impl Keeper {
    /// A keeper for a server that has started. It knows a note from its first [look](Self::look) at
    /// it.
    #[must_use]
    pub fn new(dirs: &DataDirs, marks: Marks) -> Self {
        let (snap_dir, log_dir) = (dirs.snap_dir(), dirs.log_dir());
        let of_log = dirs.are_apart().then_some((log_dir, log_place::FILE));
        let notes = [(snap_dir, log_place::FILE), (snap_dir, standalone::FILE)];
        let notes = notes.into_iter().chain(of_log).map(|(dir, name)| Kept {
            dir: dir.clone(),
            name,
            copy: None,
        });
        Self {
            notes: notes.collect(),
            log_dir: log_dir.clone(),
            marks,
        }
    }

    /// Copies the notes that it does not know yet. Returns true if one is missing, also one of the
    /// log's.
    pub fn look(&mut self) -> Result<bool, StorageError> {
        if !self.marks.is_history_whole() {
            return Ok(false);
        }
        let mut misses_one = self.log_dir.lacks(marks::FILE)
            || (self.marks.known().has_ends && self.log_dir.lacks(log_ends::FILE));
        for note in &mut self.notes {
            if note.copy.is_none() {
                note.copy = note.dir.content(note.name)?;
            }
            misses_one |= note.missed()?.is_some();
        }
        Ok(misses_one)
    }

    /// Writes its own missing notes again. See also
    /// [`TxnLog::restore_notes`](crate::txn_log::TxnLog::restore_notes).
    pub fn restore(&self) -> Result<(), StorageError> {
        for note @ Kept { dir, name, .. } in &self.notes {
            if let Some(copy) = note.missed()? {
                restore(dir, name, || dir.replace(&dir.join(name), copy))?;
            }
        }
        Ok(())
    }

    /// Gives all notes the present time.
    pub fn touch(&self) -> Result<(), StorageError> {
        let own = self.notes.iter().map(|note| (&note.dir, note.name));
        let of_log = [marks::FILE, log_ends::FILE].map(|name| (&self.log_dir, name));
        let identity = (&self.notes[0].dir, identity::FILE);
        own.chain(of_log)
            .chain([identity])
            .try_for_each(|(dir, name)| dir.touch(name))
    }
}

impl Kept {
    /// The copy, if the note is gone. A snapshot may have put a [stand-in](log_place::renew) there,
    /// which fits no log.
    fn missed(&self) -> Result<Option<&[u8]>, StorageError> {
        let Some(copy) = &self.copy else {
            return Ok(None);
        };
        let counts_writes = |note: &[u8]| Link::find(note).is_some_and(|it| it.write_count > 0);
        let is_stand_in = |found: Vec<u8>| counts_writes(copy) && !counts_writes(&found);
        let is_gone = self.dir.content(self.name)?.is_none_or(is_stand_in);
        Ok(is_gone.then_some(copy.as_slice()))
    }
}

/// Calls `write` for a missing note. A directory that somebody has emptied stays empty, so that the
/// server can begin anew.
pub(crate) fn restore(
    dir: &Dir,
    name: &str,
    write: impl FnOnce() -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let has_history = |names: Vec<String>| names.iter().any(|name| not_voting::is_history(name));
    if dir.names().is_ok_and(has_history) {
        write()?;
        tracing::warn!(file = %dir.join(name).display(), "a file of this server was removed: wrote it again. Cleaning jobs must spare the files zookeeper-node.*");
    }
    Ok(())
}
