//! The files `acceptedEpoch` and `currentEpoch`: the newest epoch that this server has promised to
//! take part in, and the epoch whose history it holds.
//!
//! A saved epoch is on stable storage before the call returns: in the marks, which takes a single
//! flush and no room. These two files are for Apache's servers. They are written at once and
//! flushed a moment later. This server ends them with a newline and Apache's does not, which shows
//! who wrote a file.

use std::path::Path;

use node_core::zxid::{Epoch, Zxid};

use crate::StorageError;
use crate::disk::files::{Dir, Open};
use crate::notes::marks::{Epochs, Marks};

const ACCEPTED: &str = "acceptedEpoch";
const CURRENT: &str = "currentEpoch";

/// The epoch files of a directory.
#[derive(Debug)]
pub struct EpochFiles {
    dir: Dir,
    epochs: Epochs,
    marks: Option<Marks>,
    /// Files that still hold an older epoch than the marks.
    behind: Vec<&'static str>,
}

impl EpochFiles {
    /// Reads the files, and checks them against the end of the log and against the marks. Creates a
    /// missing file.
    pub fn open(dir: &Dir, last: Zxid, known: Option<&Marks>) -> Result<Self, StorageError> {
        let found = Found::read(dir)?;
        let mut files = Self {
            dir: dir.clone(),
            epochs: found.resolve(last, known.map(|marks| marks.known().epochs()))?,
            marks: known.cloned(),
            behind: Vec::new(),
        };
        for (name, text) in [(CURRENT, &found.current), (ACCEPTED, &found.accepted)] {
            if number(text) != Some(of(files.epochs, name)) {
                files.write(name, Dir::replace)?;
            }
        }
        Ok(files)
    }

    /// Saves the epochs in `marks` first from now on, beginning with the present ones.
    pub fn with_marks(mut self, marks: &Marks) -> Result<Self, StorageError> {
        marks.epochs(self.epochs)?;
        self.marks = Some(marks.clone());
        // From now on, a missing newline shows that Apache's server has run since this start.
        for name in [ACCEPTED, CURRENT] {
            if apaches(&read(&self.dir, name)?).is_some() {
                self.write(name, Dir::replace)?;
            }
            if apaches(&read(&self.dir, name)?).is_some() {
                append_newline(&self.dir, name)?;
            }
        }
        Ok(self)
    }

    /// The saved epochs.
    #[must_use]
    pub fn epochs(&self) -> Epochs {
        self.epochs
    }

    /// Saves the accepted epoch. It never goes back.
    pub fn save_accepted(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        let Epochs { accepted, current } = self.epochs;
        if epoch < accepted {
            return Err(StorageError::EpochBackwards {
                path: self.dir.join(ACCEPTED),
                saved: accepted,
                new: epoch,
            });
        }
        let accepted = epoch;
        self.save(ACCEPTED, Epochs { accepted, current })
    }

    /// Saves the current epoch. It goes back only on an observer whose voters have begun again,
    /// empty or from backups.
    pub fn save_current(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        if epoch < self.epochs.current {
            // The file goes first, because it counts as damaged if it is ahead of the marks.
            let path = self.dir.join(CURRENT);
            self.dir.replace(&path, line(epoch).as_bytes())?;
        }
        let accepted = self.epochs.accepted;
        let current = epoch;
        self.save(CURRENT, Epochs { accepted, current })
    }

    fn save(&mut self, name: &'static str, epochs: Epochs) -> Result<(), StorageError> {
        if epochs == self.epochs {
            return Ok(());
        }
        let Some(marks) = &self.marks else {
            self.epochs = epochs;
            return self.write(name, Dir::replace);
        };
        marks.epochs(epochs)?;
        self.epochs = epochs;
        // The marks hold the epoch durably. `flush_shown` comes later, so that an election does not
        // wait for it.
        self.write(name, Dir::show)
    }

    /// Writes a file with `put`. If the disk is full, the marks suffice, because a start reads
    /// both.
    fn write(
        &mut self,
        name: &'static str,
        put: fn(&Dir, &Path, &[u8]) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        self.behind.retain(|behind| *behind != name);
        let line = line(of(self.epochs, name));
        match put(&self.dir, &self.dir.join(name), line.as_bytes()) {
            Err(error) if error.is_full() && self.marks.is_some() => {
                self.behind.push(name);
                Ok(())
            }
            written => written,
        }
    }

    /// True if the disk was too full for one of the files.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        !self.behind.is_empty()
    }

    /// Writes the files that did not fit on the disk before.
    pub fn catch_up(&mut self) -> Result<(), StorageError> {
        for name in self.behind.clone() {
            self.write(name, Dir::replace)?;
        }
        Ok(())
    }
}

/// Flushes the epoch files of a directory. Until then, only the marks hold the epochs durably.
pub fn flush_shown(dir: &Dir) -> Result<(), StorageError> {
    for name in [ACCEPTED, CURRENT] {
        let path = dir.join(name);
        let file = dir.write(&path, Open::Existing)?;
        file.sync_all().map_err(StorageError::flush(&path))?;
    }
    dir.sync()
}

/// Removes the epoch files, so that only the marks count. The next start writes them again.
pub(crate) fn remove(dir: &Dir) -> Result<(), StorageError> {
    [ACCEPTED, CURRENT]
        .into_iter()
        .try_for_each(|name| dir.discard(name))
}

/// The content of an epoch file, if it exists.
type Text = Option<String>;

/// The epoch files as they were found.
pub(crate) struct Found {
    dir: Dir,
    accepted: Text,
    current: Text,
    /// `currentEpoch.tmp`, if it can be read.
    unfinished: Text,
}

impl Found {
    pub(crate) fn read(dir: &Dir) -> Result<Self, StorageError> {
        Ok(Self {
            dir: dir.clone(),
            accepted: read(dir, ACCEPTED)?,
            current: read(dir, CURRENT)?,
            unfinished: read(dir, "currentEpoch.tmp").ok().flatten(),
        })
    }

    /// The epochs of a server whose log ends with `last`, and whose marks have `saved`. Fails if
    /// the files contradict those.
    ///
    /// The marks are saved before the files, so they are never behind unless another program has
    /// written here. A later epoch in a file is believed only if the log confirms it. With too
    /// great a `currentEpoch`, a server could win an election with an incomplete history. The
    /// exception is an epoch that an Apache server has promised but not begun. If that is too
    /// great, the leader begins a later one.
    pub(crate) fn resolve(
        &self,
        last: Zxid,
        saved: Option<Epochs>,
    ) -> Result<Epochs, StorageError> {
        let (dir, of_log) = (&self.dir, last.epoch());
        let found = |name: &str, text: &Text| match (number(text), text) {
            // The marks know what an unreadable file should hold.
            (None, Some(text)) if saved.is_none() => Err(StorageError::EpochFile {
                path: dir.join(name),
                found: first_line(text).chars().take(40).collect(),
            }),
            (epoch, _) => Ok(epoch),
        };
        let accepted = found(ACCEPTED, &self.accepted)?;
        let current = found(CURRENT, &self.current)?;
        let (promised, lowest) = (saved.map(|s| s.accepted), saved.map(|s| s.current));
        let of_apache = apaches(&self.accepted).filter(|_| current == lowest);
        let promised = promised.map(|saved| saved.max(of_apache.unwrap_or(saved)));
        for (name, found, saved) in [(ACCEPTED, accepted, promised), (CURRENT, current, lowest)] {
            if let (Some(found), Some(saved)) = (found, saved)
                && found > saved.max(of_log)
            {
                let what = format!(
                    "{name} is {found}, but {saved} was saved, and the log is of epoch {of_log}"
                );
                return Err(mismatch(dir, what));
            }
        }
        let mut wanted = current.max(lowest).unwrap_or(of_log);
        let promised = accepted.max(promised);
        if of_log > wanted {
            // Apache writes `.tmp`, then logs, then renames: after a crash in between, `.tmp` has
            // the right value. This server saves an epoch after its history: after a crash in
            // between, the log holds transactions of an epoch that was promised but is not saved as
            // current. Use that epoch: a log with one of its transactions has its whole initial
            // history. A damaged file looks the same, and its older epoch would lose an election to
            // a shorter log.
            let has_begun = number(&self.unfinished)
                .filter(|epoch| *epoch == of_log || (*epoch > of_log && saved.is_none()));
            let is_promised = promised.is_some_and(|epoch| epoch >= of_log);
            wanted = has_begun.or(is_promised.then_some(of_log)).ok_or_else(|| {
                let what = format!("the log is of epoch {of_log}, but currentEpoch is {wanted}");
                mismatch(dir, what)
            })?;
        }
        let promised = promised.unwrap_or(wanted);
        if promised < wanted {
            return Err(mismatch(
                dir,
                format!("acceptedEpoch {promised} is smaller than currentEpoch {wanted}"),
            ));
        }
        Ok(Epochs {
            accepted: promised,
            current: wanted,
        })
    }

    /// True if an Apache server has begun a later epoch than the `saved` current one. It writes
    /// both files for that, unless this server had already promised that epoch.
    pub(crate) fn has_apache_begun(&self, saved: Epochs) -> bool {
        let current = apaches(&self.current);
        let was_promised = current == Some(saved.accepted) && saved.accepted > saved.current;
        was_promised || current.min(apaches(&self.accepted)) > Some(saved.accepted)
    }

    /// True if an Apache server was the last to write `currentEpoch`. It does so whenever it joins
    /// a leader.
    pub(crate) fn was_saved_by_apache(&self) -> bool {
        apaches(&self.current).is_some()
    }

    /// True if this server was the last to write `currentEpoch`. If the file is lost or damaged,
    /// nobody can tell.
    pub(crate) fn was_saved_by_us(&self) -> bool {
        matches!(&self.current, Some(text) if text.ends_with('\n'))
    }

    /// True if an Apache server has joined a leader. `acceptedEpoch` stands in for a lost or
    /// damaged `currentEpoch`.
    pub(crate) fn has_apache_joined(&self) -> bool {
        self.was_saved_by_apache() || (!self.was_saved_by_us() && apaches(&self.accepted).is_some())
    }
}

/// Makes a file ours if the disk is too full to replace it. On most file systems, one more byte
/// needs no new block.
fn append_newline(dir: &Dir, name: &str) -> Result<(), StorageError> {
    let path = dir.join(name);
    let file = dir.write(&path, Open::Existing)?;
    let written = file.length().and_then(|end| file.write_at(b"\n", end));
    match written.map_err(StorageError::io("write", &path)) {
        Ok(()) => file.sync_all().map_err(StorageError::flush(&path)),
        Err(error) if error.is_full() => Ok(()),
        Err(error) => Err(error),
    }
}

fn line(epoch: Epoch) -> String {
    format!("{epoch}\n")
}

fn of(epochs: Epochs, name: &str) -> Epoch {
    match name {
        ACCEPTED => epochs.accepted,
        _ => epochs.current,
    }
}

pub(crate) fn mismatch(dir: &Dir, what: String) -> StorageError {
    StorageError::EpochMismatch {
        dir: dir.path().to_owned(),
        what,
    }
}

fn read(dir: &Dir, name: &str) -> Result<Text, StorageError> {
    let content = dir.content(name)?;
    Ok(content.map(|content| String::from_utf8_lossy(&content).into_owned()))
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or("").trim()
}

fn number(text: &Text) -> Option<Epoch> {
    let epoch = first_line(text.as_ref()?).parse().ok()?;
    (epoch >= 0).then_some(Epoch(epoch))
}

/// The epoch in a file that has no newline, and so is Apache's.
fn apaches(text: &Text) -> Option<Epoch> {
    text.as_ref()?.parse().ok().map(Epoch)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn epochs(files: &[(&str, &str)], last: i64) -> Result<(i64, i64), String> {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(dir.path().join(name), text).unwrap();
        }
        let opened = EpochFiles::open(&Dir::real(dir.path()), Zxid(last), None)
            .map_err(|e| e.to_string().replace(dir.path().to_str().unwrap(), "D"))?;
        Ok((opened.epochs().accepted.0, opened.epochs().current.0))
    }

    #[test]
    fn epochs_agree_with_each_other_and_with_the_log() {
        let e2 = 0x2_0000_0005;
        let text = |result: Result<(i64, i64), String>| match result {
            Ok((accepted, current)) => format!("accepted {accepted}, current {current}"),
            Err(e) => e,
        };
        assert_eq!(text(epochs(&[], 0)), "accepted 0, current 0");
        assert_eq!(text(epochs(&[], e2)), "accepted 2, current 2");
        assert_eq!(
            text(epochs(
                &[("acceptedEpoch", "5"), ("currentEpoch", "3\n")],
                e2
            )),
            "accepted 5, current 3"
        );
        assert_eq!(
            text(epochs(&[("acceptedEpoch", "1"), ("currentEpoch", "1")], e2)),
            "the epochs in D contradict each other: the log is of epoch 2, but currentEpoch is 1"
        );
        assert_eq!(
            text(epochs(
                &[
                    ("acceptedEpoch", "2"),
                    ("currentEpoch", "1"),
                    ("currentEpoch.tmp", "2")
                ],
                e2
            )),
            "accepted 2, current 2"
        );
        assert_eq!(
            text(epochs(&[("acceptedEpoch", "1"), ("currentEpoch", "2")], 0)),
            "the epochs in D contradict each other: acceptedEpoch 1 is smaller than currentEpoch 2"
        );
        assert_eq!(
            text(epochs(&[("currentEpoch", "two")], 0)),
            "D/currentEpoch must hold an epoch (a whole number), but holds \"two\""
        );
    }

    #[test]
    fn a_saved_epoch_never_goes_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut files = EpochFiles::open(&Dir::real(dir.path()), Zxid::ZERO, None).unwrap();
        files.save_accepted(Epoch(4)).unwrap();
        files.save_current(Epoch(4)).unwrap();
        assert!(matches!(
            files.save_accepted(Epoch(3)),
            Err(StorageError::EpochBackwards { .. })
        ));
        assert_eq!(
            EpochFiles::open(&Dir::real(dir.path()), Zxid::ZERO, None)
                .unwrap()
                .epochs(),
            files.epochs()
        );
        assert_eq!(fs::read(dir.path().join("acceptedEpoch")).unwrap(), b"4\n");
    }
}
