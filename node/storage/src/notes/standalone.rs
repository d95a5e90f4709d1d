//! The note since when a server has run standalone, in a small file of our own beside the
//! snapshots.
//!
//! A standalone server gives its transactions zxids that an ensemble gives to other transactions.
//! That matters when its `zoo.cfg` names other servers again: it may have been started without its
//! list only for a while, by a package for example, and the others went on.

use node_core::zxid::{Epoch, Zxid};

use crate::StorageError;
use crate::disk::dirs::DataDirs;
use crate::notes::{Note, marks};

/// The name of the file, in the snapshots' directory.
pub const FILE: &str = "zookeeper-node.alone";

/// Prefix of a standalone server's files, kept when others have begun an ensemble without its data.
/// No other server has a copy, so these files stay until a person removes them.
pub const KEPT: &str = "alone.";

/// Prefix of the line with the zxid at which the history ended when the server first ran
/// standalone.
const SINCE: &str = "since ";

/// Line for a former member whose zxid does not show that, because its log had nothing of the
/// ensemble yet.
const MEMBER: &str = "It was a member of an ensemble before.\n";

/// Content of the note.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Alone {
    pub(crate) since: Zxid,
    has_member_line: bool,
}

impl Alone {
    pub(crate) fn was_member(self) -> bool {
        self.has_member_line || self.since.epoch() > Epoch(0)
    }

    /// The last lines of the file.
    fn sealed(self) -> String {
        let member = if self.has_member_line { MEMBER } else { "" };
        let sum = marks::sum(&self.since.0.to_be_bytes());
        format!("{SINCE}{:x}\n{member}sum {sum:016x}\n", self.since.0)
    }
}

pub(crate) fn find(dirs: &DataDirs) -> Result<Note<Alone>, StorageError> {
    Ok(Note::parse(dirs.snap_dir().content(FILE)?, |content| {
        let text = String::from_utf8_lossy(content);
        let since = text.lines().find_map(|line| line.strip_prefix(SINCE))?;
        let alone = Alone {
            since: Zxid(i64::from_str_radix(since, 16).ok()?),
            has_member_line: text.contains(MEMBER),
        };
        text.ends_with(&alone.sealed()).then_some(alone)
    }))
}

/// Notes that the server runs standalone, with a history that ends at `end` and has the `current`
/// epoch.
pub(crate) fn note(
    dirs: &DataDirs,
    old: Note<Alone>,
    end: Zxid,
    current: Epoch,
) -> Result<(), StorageError> {
    // A new note would hide the writes before it.
    if old == Note::Damaged {
        return Ok(());
    }
    let old = old.whole().filter(|note| note.since <= end);
    let new = Alone {
        since: end,
        has_member_line: end.epoch() == Epoch(0) && current > Epoch(0),
    };
    // A note from before the server was a member says nothing about this history.
    if old.is_some_and(|old| old.was_member() || !new.was_member()) {
        return Ok(());
    }
    let dir = dirs.snap_dir();
    let why = "This server runs alone. No other server has what it has written since.";
    let text = format!("{why}\n{}", new.sealed());
    let path = dir.join(FILE);
    match dir.replace(&path, text.as_bytes()) {
        // A standalone server whose zxid counter has run out has an epoch, too. It must start on a
        // full disk. An empty note needs no room. It counts as damaged, so a person decides before
        // the data returns to an ensemble.
        Err(error) if error.is_full() && old.is_some() => dir.shorten(&path, 0),
        noted => noted,
    }
}
