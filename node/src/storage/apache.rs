//! The parts of our log that an Apache server may have removed while it used the directories. It leaves our notes as they
//! are, so they claim too much then. This module checks nothing: a recovery does that afterwards.

use super::files::Dir;
use super::log_file::{LogFileReader, Next};
use super::marks::Known;
use super::{StorageError, dirs, log_ends, txn_log};

/// Returns what must still be there. If the log looks truncated, updates the list of ends and the file's header.
pub(super) fn allow_removals(dir: &Dir, mut known: Known) -> Result<Known, StorageError> {
    let files = dirs::log_files(dir)?;
    let Some(file) = files.iter().rfind(|file| file.zxid <= known.flushed) else {
        // Only a purge removes all our files. It leaves a later one, and a snapshot that has what was in ours.
        if !files.is_empty() {
            known.base = known.base.max(known.flushed);
        }
        return Ok(known);
    };
    let mut reader = LogFileReader::open(dir, &file.path)?;
    while reader.last() < known.flushed && matches!(reader.next_record()?, Next::Record(_)) {}
    // A truncation cuts a file right after a record (docs/protocol.md §5.4).
    let lacks_end = (file.zxid..known.flushed).contains(&reader.last());
    if !lacks_end || reader.position() != reader.len() {
        return Ok(known);
    }
    // A leader proposes only when its history is committed. So no truncation removes anything of an earlier epoch.
    let ends = log_ends::read(dir)?;
    let listed = ends.iter().flat_map(|end| [end.first, end.last]);
    let committed = listed.filter(|zxid| zxid.epoch() < known.flushed.epoch());
    known.flushed = committed.fold(reader.last(), Ord::max);
    log_ends::cut(dir, known.flushed)?;
    txn_log::cut_file(dir, &file.path, reader.position())?;
    Ok(known)
}
