//! Reads the names and the small files of both directories into one value. It changes nothing.
//!
//! [`Scan::read`] is quick, and the other methods say what the notes mean together. [`history`] is
//! the slow half.

pub(super) mod apache;
pub(super) mod history;

use std::path::PathBuf;

use node_core::proto::identity::EnsembleId;
use node_core::zxid::{Epoch, Zxid};

use super::{StoreOptions, recovery};
use crate::disk::dirs::{self, DataDirs, DataFile, SNAPSHOT};
use crate::disk::files::Dir;
use crate::notes::log_place::{self, INCOMPLETE, Link};
use crate::notes::marks::{self, Known};
use crate::notes::not_voting::{self, ASIDE, Half, NotVoting, PLACE_ASIDE};
use crate::notes::standalone::{self, Alone};
use crate::notes::{Note, epoch, identity, initialize, log_ends};
use crate::{StorageError, snapshot};

/// More writes than the marks can count between two starts: that takes decades at 10,000 flushes a
/// second.
const WRITES_OF_A_RUN: u64 = 1 << 44;

/// Both directories as they were found.
pub(super) struct Scan<'a> {
    pub(super) dirs: &'a DataDirs,
    /// False if `snap` and `log` are one directory.
    pub(super) are_apart: bool,
    pub(super) snap: Side<'a>,
    pub(super) log: Side<'a>,
    /// The write count of the marks, and their content.
    pub(super) marks: Note<(u64, Known)>,
    pub(super) epochs: epoch::Found,
    pub(super) not_voting: Option<NotVoting>,
    /// The number of the history that has begun under the not-voting note.
    pub(super) begun: Option<u64>,
    pub(super) alone: Note<Alone>,
    pub(super) ensemble: EnsembleId,
    pub(super) is_declared_new: bool,
    /// Snapshots that end with `.tmp` or `.new`, each with its final path, if Apache's server may
    /// have started from them. It ignores these endings. Even an older or a broken one may be the
    /// snapshot that its log continues.
    pub(super) used_by_apache: Vec<(PathBuf, PathBuf)>,
}

/// The directory of the snapshots, or that of the log.
pub(super) struct Side<'a> {
    pub(super) dir: &'a Dir,
    pub(super) names: Vec<String>,
    /// The snapshots or the log files, oldest first.
    pub(super) files: Vec<DataFile>,
    /// The content of `log-place`.
    pub(super) place: Option<Vec<u8>>,
    /// The number of the history that was set aside here, until a leader has repaired this server.
    pub(super) aside: Option<u64>,
}

impl<'a> Scan<'a> {
    pub(super) fn read(dirs: &'a DataDirs) -> Result<Self, StorageError> {
        let snap = Side::read(dirs.snap_dir(), dirs::snapshot_files(dirs.snap_dir())?)?;
        let epochs = epoch::Found::read(snap.dir)?;
        let used_by_apache = snap.names.iter().filter_map(|name| {
            let stem = name.trim_end_matches(".tmp").trim_end_matches(".new");
            let finished = dirs::data_path(snap.dir, SNAPSHOT, dirs::zxid_of(stem, SNAPSHOT)?);
            // Apache takes the format from the last ending, so it cannot read `snapshot.5.gz.tmp`.
            let is_used = stem != name
                && finished.ends_with(stem)
                && epochs.has_apache_joined()
                && !snapshot::has_seal(snap.dir, &finished);
            is_used.then(|| (snap.dir.join(name), finished))
        });
        Ok(Self {
            dirs,
            are_apart: dirs.are_apart(),
            log: Side::read(dirs.log_dir(), dirs::log_files(dirs.log_dir())?)?,
            marks: marks::find(dirs.log_dir())?,
            not_voting: not_voting::read(dirs)?,
            begun: log_place::read_pair(snap.dir, not_voting::FILE)?,
            alone: standalone::find(dirs)?,
            ensemble: identity::read(snap.dir)?.ensemble,
            is_declared_new: initialize::is_there(dirs),
            used_by_apache: used_by_apache.collect(),
            epochs,
            snap,
        })
    }

    /// The content of the marks, unless they are missing or damaged.
    pub(super) fn known(&self) -> Option<Known> {
        self.marks.whole().map(|(_, known)| known)
    }

    /// The marks of files that were copied from a running server, and have not been used since.
    pub(super) fn of_running_copy(&self) -> Option<Known> {
        let is_unused = self.not_voting.is_none() && !self.epochs.has_apache_joined();
        self.known()
            .filter(|it| it.is_copy && it.is_open && is_unused)
    }

    /// True if any file holds history, or is a note about one.
    pub(super) fn has_files(&self) -> bool {
        let mut names = self.snap.names.iter().chain(&self.log.names);
        names.any(|name| not_voting::is_history(name))
    }

    /// The names of the snapshots that have this ending.
    pub(super) fn snapshots_with(&self, ending: &str) -> impl Iterator<Item = &String> {
        let names = self.snap.names.iter();
        names.filter(move |name| name.starts_with(SNAPSHOT) && name.ends_with(ending))
    }

    /// True if both halves are of one history, but not of the one that has begun under the
    /// not-voting note.
    pub(super) fn has_backup(&self) -> bool {
        let here = self.snap.pair();
        self.begun.is_some() && here.is_some() && here == self.log.pair() && here != self.begun
    }

    /// True if there are logs or snapshots that were not written under the not-voting note. Beside
    /// a log that was completed, that note may come from an older copy of the snapshots' disk.
    pub(super) fn has_strays(&self) -> bool {
        let is_own = self.begun.is_some()
            && self.log.pair() == self.begun
            && self.log.place_ends_with(INCOMPLETE);
        let written = self.known().filter(|_| is_own).unwrap_or_default().flushed;
        let mut files = self.log.files.iter().chain(&self.snap.files);
        files.any(|file| file.zxid > written)
    }

    /// True if the log belongs to other snapshots, or is an older copy: its marks count fewer
    /// writes, or far more.
    pub(super) fn is_log_foreign(&self) -> bool {
        self.snap.link().is_some_and(|Link { pair, write_count }| {
            let is_off = |(count, _): (u64, _)| count.wrapping_sub(write_count) > WRITES_OF_A_RUN;
            self.log.pair().is_some_and(|of_log| of_log != pair)
                || (write_count > 0 && self.marks.whole().is_some_and(is_off))
        })
    }

    /// True if this half was set aside, and the other directory has the other half of its history.
    pub(super) fn fits_again(&self, half: Half) -> bool {
        let (aside, other) = match half {
            Half::Snapshots => (self.snap.aside, &self.log),
            Half::Log => (self.log.aside, &self.snap),
        };
        aside.is_some() && aside == other.pair()
    }

    /// True if the log does not belong to these snapshots, and nobody relies on it: it has no
    /// record and no promise.
    pub(super) fn is_log_unused(&self) -> bool {
        let has_nothing = match self.marks {
            Note::Whole((_, known)) => known.flushed == Zxid::ZERO && known.accepted == Epoch(0),
            marks => marks == Note::Missing,
        };
        self.log.pair() != self.snap.pair() && has_nothing && self.log.files.is_empty()
    }

    /// True if a server has used the log's directory without these snapshots. It has left a note
    /// there or set files aside, and either would show beside the snapshots, too.
    fn was_log_elsewhere(&self) -> bool {
        let has = |side: &Side<'_>, prefix| side.names.iter().any(|name| name.starts_with(prefix));
        let is_one_sided = |prefix| has(&self.log, prefix) && !has(&self.snap, prefix);
        is_one_sided(log_place::FILE) || is_one_sided(ASIDE)
    }

    /// True if an Apache server has begun a later epoch than the marks know, and none of its files
    /// can have been set aside.
    pub(super) fn is_apaches(&self) -> bool {
        let has_begun = |known: Known| self.epochs.has_apache_begun(known.epochs());
        self.known().is_some_and(has_begun)
            && self.not_voting != Some(NotVoting::SettingAside)
            && !self.was_log_elsewhere()
    }

    /// True if other voters may rely on this history, now or when a standalone server returns to
    /// them.
    pub(super) fn is_relied_on(&self, options: &StoreOptions) -> bool {
        let may_return = match self.alone {
            Note::Missing => !self.is_of_no_ensemble(),
            // A person must decide before it does.
            Note::Damaged => false,
            // The note may be older than the server's membership.
            Note::Whole(alone) => {
                alone.was_member() || self.known().unwrap_or_default().current > Epoch(0)
            }
        };
        options.others || options.is_reconfiguring || (options.is_alone && may_return)
    }

    /// True if there is a log, and neither it nor any other file has an epoch of an ensemble.
    fn is_of_no_ensemble(&self) -> bool {
        let mut files = self.log.files.iter().chain(&self.snap.files);
        let epochs = self
            .epochs
            .resolve(Zxid::ZERO, self.known().map(Known::epochs));
        !self.log.files.is_empty()
            && files.all(|file| file.zxid.epoch() == Epoch(0))
            && epochs.is_ok_and(|epochs| epochs.accepted == Epoch(0))
    }

    /// True if nothing suggests that these snapshots were ever used with another log: this one has
    /// their last transaction, and no start has set files aside beside them, as it does when the
    /// log's disk is missing. Later epochs are noticed anyway.
    fn does_log_cover_snapshots(&self) -> Result<bool, StorageError> {
        let (Some(known), Some(newest)) = (self.known(), self.snap.files.last()) else {
            return Ok(false);
        };
        if self.snap.names.iter().any(|name| name.starts_with(ASIDE)) {
            return Ok(false);
        }
        // After a power failure, the marks may be behind the log.
        Ok(newest.zxid <= known.flushed || recovery::logged(self.log.dir, newest.zxid)?.is_some())
    }

    /// Fails if one note shows that another one, or the whole log, is lost. For a server without a
    /// not-voting note.
    pub(super) fn check_notes(&self, options: &StoreOptions) -> Result<(), StorageError> {
        let (snap, log) = (&self.snap, &self.log);
        let (dir, note) = (log.dir.path().to_owned(), snap.dir.join(log_place::FILE));
        let lost = |path| Err(StorageError::NoteLost { path });
        let lacks_marks = marks::known(log.dir, self.marks)?.is_none();
        if lacks_marks && log.files.is_empty() && snap.place.is_some() {
            return Err(StorageError::LogLost { dir, note });
        }
        // The only voter goes on with what it has: a person removes a damaged note to make it
        // start.
        if !self.is_relied_on(options) {
            return Ok(());
        }
        for side in [log, snap].into_iter().filter(|side| side.place.is_some()) {
            if side.place_ends_with(INCOMPLETE) {
                return lost(snap.dir.join(not_voting::FILE));
            }
            // A damaged end may have been that line.
            if !matches!(side.link(), Some(link) if side.place_ends_with(&link.line())) {
                let path = side.dir.join(log_place::FILE);
                return Err(StorageError::MarksDamaged { path });
            }
        }
        // A person who moves the log may leave its marks behind. They are lost only if the log is
        // where it was.
        let here = format!("{}\n", dir.display());
        let mut places = log.place.iter().chain(&snap.place);
        let was_here = places.any(|place| place.starts_with(here.as_bytes()));
        if lacks_marks && (was_here || log.has(log_ends::FILE)) {
            return lost(log.dir.join(marks::FILE));
        }
        // Only marks that were written together with these epochs could tell if such a log is
        // complete.
        if (lacks_marks || self.epochs.was_saved_by_apache()) && self.was_log_elsewhere() {
            return Err(StorageError::LogWasElsewhere { dir });
        }
        // This note tells which log belongs to snapshots in a directory of their own.
        let were_apart = log.link().is_some_and(|link| link.write_count > 0);
        let lacks_place = were_apart && snap.place.is_none() && !snap.files.is_empty();
        if lacks_place && !self.does_log_cover_snapshots()? {
            return lost(note);
        }
        Ok(())
    }
}

impl<'a> Side<'a> {
    fn read(dir: &'a Dir, files: Vec<DataFile>) -> Result<Self, StorageError> {
        Ok(Self {
            dir,
            names: dir.names()?,
            files,
            place: dir.content(log_place::FILE)?,
            aside: log_place::read_pair(dir, PLACE_ASIDE)?,
        })
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.names.iter().any(|found| found == name)
    }

    /// The number of the history that is here.
    pub(super) fn pair(&self) -> Option<u64> {
        self.link().map(|link| link.pair)
    }

    fn link(&self) -> Option<Link> {
        Link::find(self.place.as_ref()?)
    }

    fn place_ends_with(&self, line: &str) -> bool {
        matches!(&self.place, Some(place) if place.ends_with(line.as_bytes()))
    }
}
