//! The note since when a server has run standalone, in a small file of our own beside the snapshots.
//!
//! A standalone server gives its transactions zxids that an ensemble gives to other transactions. That matters when
//! its `zoo.cfg` names other servers again: it may have been started without its list only for a while, by a package
//! for example, and the others went on.

use node_core::replica::Replica;
use node_core::zxid::{Epoch, Zxid};

use super::StorageError;
use super::dirs::DataDirs;
use super::marks::{self, Epochs};

/// The name of the file, in the snapshots' directory.
pub const FILE: &str = "zookeeper-node.alone";

/// Prefix of a standalone server's files, kept when others have begun an ensemble without its data. No other server
/// has a copy, so these files stay until a person removes them.
pub const KEPT: &str = "alone.";

/// Prefix of the line with the zxid at which the history ended when the server first ran standalone.
const SINCE: &str = "since ";

fn read(dirs: &DataDirs) -> Result<Option<Zxid>, StorageError> {
    let dir = dirs.snap_dir();
    let note = dir.join(FILE);
    let Some(content) = dir.content(&note)? else {
        return Ok(None);
    };
    let found = String::from_utf8_lossy(&content);
    let since = found.lines().find_map(|line| line.strip_prefix(SINCE));
    match since.and_then(|hex| i64::from_str_radix(hex, 16).ok().map(Zxid)) {
        Some(since) if found.ends_with(&seal(since)) => Ok(Some(since)),
        _ => Err(StorageError::AloneNoteDamaged { note }),
    }
}

/// True if the data may come from an ensemble, and may count there again without a person's decision.
pub(crate) fn may_return(dirs: &DataDirs) -> Result<bool, StorageError> {
    match read(dirs) {
        Err(StorageError::AloneNoteDamaged { .. }) => Ok(false),
        since => Ok(since?.is_none_or(|since| since.epoch() > Epoch(0))),
    }
}

/// Last line of a note with this zxid.
fn seal(since: Zxid) -> String {
    format!("sum {:016x}\n", marks::sum(&since.0.to_be_bytes()))
}

/// Notes that the server runs standalone, with a history that ends here.
pub(crate) fn note(dirs: &DataDirs, end: Zxid) -> Result<(), StorageError> {
    let is_noted = match read(dirs) {
        // A new note would hide the writes before it.
        Err(StorageError::AloneNoteDamaged { .. }) => true,
        since => since?.is_some_and(|since| since <= end),
    };
    if is_noted {
        return Ok(());
    }
    let dir = dirs.snap_dir();
    let why = "This server runs alone. No other server has what it has written since.";
    let text = format!("{why}\n{SINCE}{:x}\n{}", end.0, seal(end));
    dir.replace(&dir.join(FILE), text.as_bytes())
}

/// True if the server's data is a history that its ensemble can count on. A server that was started standalone but
/// never used has none. Fails if the ensemble may have gone on without what was written standalone. A server that is
/// still standalone can go on with any data.
pub(crate) fn is_history(
    dirs: &DataDirs,
    is_alone: bool,
    replica: &Replica,
    epochs: Epochs,
) -> Result<bool, StorageError> {
    let end = replica.last_zxid().max(epochs.current.start());
    if is_alone {
        return note(dirs, end).map(|()| true);
    }
    let Some(since) = read(dirs)? else {
        return Ok(true);
    };
    let dir = dirs.snap_dir();
    let note = dir.join(FILE);
    if since.epoch() > Epoch(0) && since < end {
        return Err(StorageError::WrittenAlone { note, since, end });
    }
    if end == Zxid::ZERO {
        return Ok(false);
    }
    dir.remove(&note)?;
    dir.sync()?;
    Ok(true)
}
