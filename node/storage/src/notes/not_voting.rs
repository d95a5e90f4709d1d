//! The note that a server's history cannot be trusted, and the handling of such a server's files.
//!
//! The note is written before the first file is touched, and removed once a leader's history is on
//! stable storage. As long as it exists, the server does not vote, and nothing in the directory was
//! ever acknowledged.

use crate::StorageError;
use crate::disk::dirs::{self, DataDirs};
use crate::disk::files::Dir;
use crate::notes::log_place::{self, Link};
use crate::notes::{log_ends, marks, standalone};

/// The name of the note, in the snapshots' directory.
pub const FILE: &str = super::NOT_VOTING;

/// Prefix of a damaged file that is kept.
pub const ASIDE: &str = "damaged.";

/// Name of a `log-place` that was set aside. As long as it exists, the files beside it may be
/// [taken back](take_back).
pub(crate) const PLACE_ASIDE: &str = "damaged.zookeeper-node.log-place";

/// Name of the note after a leader has repaired the damage.
const SETTLED: &str = "damaged.zookeeper-node.not-voting";

/// Content of the note: the reason why this server does not vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotVoting {
    /// The directories were empty.
    Empty,
    /// A person has declared the server new, and its first files are being written.
    New,
    /// Damaged files are being set aside.
    SettingAside,
    /// All damaged files are set aside. Any other files came later.
    Lost,
    /// Files that were set aside are getting their old names back.
    TakingBack(Half),
}

/// One half of a history. Each can be on a disk of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Half {
    /// Snapshots and epochs.
    Snapshots,
    /// The log.
    Log,
}

impl NotVoting {
    fn word(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::New => "new",
            Self::SettingAside => "setting aside",
            Self::Lost => "lost",
            Self::TakingBack(Half::Snapshots) => "taking back",
            Self::TakingBack(Half::Log) => "taking back the log",
        }
    }
}

/// Reads the note. An unreadable one counts as [`NotVoting::SettingAside`], so that nothing is
/// trusted.
pub fn read(dirs: &DataDirs) -> Result<Option<NotVoting>, StorageError> {
    let Some(content) = dirs.snap_dir().content(FILE)? else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(&content);
    let note = match text.lines().next().unwrap_or("") {
        "empty" => NotVoting::Empty,
        "new" => NotVoting::New,
        "lost" => NotVoting::Lost,
        "taking back" => NotVoting::TakingBack(Half::Snapshots),
        "taking back the log" => NotVoting::TakingBack(Half::Log),
        _ => NotVoting::SettingAside,
    };
    Ok(Some(note))
}

/// Writes the note durably, with the reason for a person. Files that are written from now on belong
/// to it. So there may be no earlier files that would pass for a backup, unless they are being set
/// aside or taken back.
pub(crate) fn write(dirs: &DataDirs, note: NotVoting, why: &str) -> Result<(), StorageError> {
    let text = format!(
        "{}\n{why}\nThis server does not vote until a leader has sent it everything. It then removes this file.\n{}",
        note.word(),
        Link::new(None).line()
    );
    dirs.snap_dir()
        .replace(&dirs.snap_dir().join(FILE), text.as_bytes())
}

/// Notes that a leader has sent everything. Files that were set aside stay for anyone who wants to
/// look at them. The note stays beside them under another name: it shows that they may be removed
/// when there is new damage.
pub(crate) fn settle(dirs: &DataDirs) -> Result<(), StorageError> {
    forbid_taking_back(dirs)?;
    let dir = dirs.snap_dir();
    let mut names = dir.names()?;
    names.extend(dirs.log_dir().names()?);
    let has_aside = names.iter().any(|name| name.starts_with(ASIDE));
    if has_aside && names.iter().any(|name| name == FILE) {
        return dir.publish(&dir.join(FILE), &dir.join(SETTLED));
    }
    remove(dirs)
}

/// Removes the pair number of the files that were set aside, because others rely on what this
/// server has got since.
pub(crate) fn forbid_taking_back(dirs: &DataDirs) -> Result<(), StorageError> {
    dirs.log_dir().discard(PLACE_ASIDE)?;
    dirs.snap_dir().discard(PLACE_ASIDE)
}

/// Removes the note, because the history can be trusted. The note of an earlier repair goes first.
/// It may have come with a backup, and says nothing about the files that were set aside since.
pub(crate) fn remove(dirs: &DataDirs) -> Result<(), StorageError> {
    dirs.snap_dir().discard(SETTLED)?;
    dirs.snap_dir().discard(FILE)
}

/// True if a file of this name holds history.
pub(crate) fn is_history(name: &str) -> bool {
    let epochs = ["acceptedEpoch", "currentEpoch"];
    let ours = [
        marks::FILE,
        log_place::FILE,
        log_ends::FILE,
        standalone::FILE,
    ];
    name.starts_with(dirs::LOG)
        || name.starts_with(dirs::SNAPSHOT)
        || ours.contains(&name)
        || epochs.iter().any(|epoch| name.starts_with(epoch))
}

/// Names of the files that hold history, sorted.
fn history(dir: &Dir) -> Result<Vec<String>, StorageError> {
    let mut names = dir.names()?;
    names.retain(|name| is_history(name));
    names.sort();
    Ok(names)
}

/// Keeps the files under other names. Files of an earlier damage are removed if a leader has
/// [repaired](settle) it. If not, a person may have tried a backup, and these files are all that
/// there is: they get one more prefix, so that they are not [taken back](take_back) together with
/// the new ones.
pub(crate) fn set_aside(
    dirs: &DataDirs,
    note: Option<NotVoting>,
    why: &str,
) -> Result<(), StorageError> {
    let (log_dir, snap_dir) = (dirs.log_dir(), dirs.snap_dir());
    let has_marks = log_dir.has(marks::FILE)?;
    begin_setting_aside(dirs, note, why)?;
    // Move the marks first. Their absence shows that the log is incomplete, even if a mount later
    // hides the note.
    if has_marks {
        keep(log_dir, &prefix(log_dir)?, marks::FILE)?;
        log_dir.sync()?;
    }
    for dir in [snap_dir, log_dir] {
        let prefix = prefix(dir)?;
        for name in history(dir)? {
            // This is the last name. It changes the prefix, so all others must have theirs durably.
            if name == log_place::FILE {
                dir.sync()?;
            }
            keep(dir, &prefix, &name)?;
        }
        dir.sync()?;
    }
    write(dirs, NotVoting::Lost, why)
}

/// Makes way for the files, and writes the note. From then on, every start sets them aside.
pub(crate) fn begin_setting_aside(
    dirs: &DataDirs,
    note: Option<NotVoting>,
    why: &str,
) -> Result<(), StorageError> {
    let (log_dir, snap_dir) = (dirs.log_dir(), dirs.snap_dir());
    let has_marks = log_dir.has(marks::FILE)?;
    if note.is_none() {
        let is_settled = snap_dir.has(SETTLED)?;
        // A log without marks may have been set aside after that repair, while the disk of the
        // snapshots was missing.
        for (dir, is_settled) in [(snap_dir, is_settled), (log_dir, is_settled && has_marks)] {
            for kept in dir.names()? {
                match kept.strip_prefix(ASIDE) {
                    Some(_) if is_settled => dir.remove(&dir.join(kept))?,
                    Some(name) if is_history(name) => keep(dir, ASIDE, &kept)?,
                    _ => {}
                }
            }
        }
    }
    if note != Some(NotVoting::SettingAside) {
        write(dirs, NotVoting::SettingAside, why)?;
    }
    Ok(())
}

/// Prefix for files that are set aside now. It is doubled if earlier ones may still be [taken
/// back](take_back), so that two histories are not mixed then.
fn prefix(dir: &Dir) -> Result<String, StorageError> {
    Ok(ASIDE.repeat(if dir.has(PLACE_ASIDE)? { 2 } else { 1 }))
}

/// Renames a file so that it no longer counts, by putting `word` before its name. The caller
/// flushes the directory.
pub(crate) fn keep(dir: &Dir, word: &str, name: &str) -> Result<(), StorageError> {
    let names = dir.names()?;
    let mut kept = format!("{word}{name}");
    while names.contains(&kept) {
        kept.insert_str(0, word);
    }
    dir.rename(&dir.join(name), &dir.join(kept))
}

/// Restores the half that was set aside because the other half's disk was missing. That disk is
/// back, and nobody has relied on this server since.
pub(crate) fn take_back(
    dirs: &DataDirs,
    note: Option<NotVoting>,
    half: Half,
) -> Result<(), StorageError> {
    let dir = match half {
        Half::Snapshots => dirs.snap_dir(),
        Half::Log => dirs.log_dir(),
    };
    if note != Some(NotVoting::TakingBack(half)) {
        // Nothing tells if these come from an unfinished repair, or from a backup that a person has
        // put there.
        for name in history(dir)? {
            if name.starts_with(dirs::LOG) || name.starts_with(dirs::SNAPSHOT) {
                keep(dir, &prefix(dir)?, &name)?;
            }
        }
        clear_dir(dir)?;
        write(dirs, NotVoting::TakingBack(half), "The other disk is back.")?;
    }
    for kept in dir.names()? {
        if let Some(name) = kept.strip_prefix(ASIDE).filter(|name| is_history(name)) {
            dir.rename(&dir.join(&kept), &dir.join(name))?;
        }
    }
    dir.sync()?;
    remove(dirs)
}

/// Removes files that were written after the note, for a history that was never completed.
pub(crate) fn clear(dirs: &DataDirs) -> Result<(), StorageError> {
    clear_dir(dirs.log_dir())?;
    clear_dir(dirs.snap_dir())
}

fn clear_dir(dir: &Dir) -> Result<(), StorageError> {
    for name in history(dir)? {
        dir.remove(&dir.join(name))?;
    }
    dir.sync()
}
