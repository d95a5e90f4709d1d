//! Files that an Apache server has used. It leaves our notes as they are. So they claim too much if
//! it has removed parts of our log, and too little if it has got a snapshot from a leader. Nothing
//! here writes.

use std::path::{Path, PathBuf};

use node_core::zxid::{Epoch, Zxid};

use super::Scan;
use crate::disk::dirs;
use crate::disk::files::Dir;
use crate::log::log_file::{LogFileReader, Next};
use crate::notes::marks::Known;
use crate::notes::{epoch, log_ends};
use crate::start::recovery;
use crate::{StorageError, snapshot};

/// A truncation that the list of ends, or the header of the truncated file, does not show yet.
pub(in crate::start) struct Truncation {
    pub(in crate::start) last: Zxid,
    pub(in crate::start) file: PathBuf,
    pub(in crate::start) len: u64,
}

/// Reduces `known` to what must still be there after a purge or a truncation.
pub(in crate::start) fn allow_removals(
    dir: &Dir,
    known: &mut Known,
) -> Result<Option<Truncation>, StorageError> {
    let files = dirs::log_files(dir)?;
    let Some(file) = files.iter().rfind(|file| file.zxid <= known.flushed) else {
        // Only a purge removes all our files. It leaves a later one, and a snapshot that has what
        // was in ours.
        if !files.is_empty() {
            known.base = known.base.max(known.flushed);
        }
        return Ok(None);
    };
    let mut reader = LogFileReader::open(dir, &file.path)?;
    while reader.last() < known.flushed && matches!(reader.next_record()?, Next::Record(_)) {}
    // A truncation cuts a file right after a record (docs/internals/protocol.md §5.4).
    let lacks_end = (file.zxid..known.flushed).contains(&reader.last());
    if !lacks_end || reader.position() != reader.len() {
        return Ok(None);
    }
    // A leader proposes only when its history is committed. So no truncation removes anything of an
    // earlier epoch.
    let ends = log_ends::read(dir)?;
    let listed = ends.iter().flat_map(|end| [end.first, end.last]);
    let committed = listed.filter(|zxid| zxid.epoch() < known.flushed.epoch());
    known.flushed = committed.fold(reader.last(), Ord::max);
    let (last, file, len) = (known.flushed, file.path.clone(), reader.position());
    let is_new =
        reader.was_flushed_beyond(len) || ends.iter().any(|end| end.first.max(end.last) > last);
    Ok(is_new.then_some(Truncation { last, file, len }))
}

/// Returns the zxid after which Apache's server has written to the log without joining a leader:
/// its files record no flushes. If damage leaves a doubt and there are `others`, fails, so that
/// they repair this server.
pub(in crate::start) fn find_standalone_writes(
    scan: &Scan<'_>,
    known: Known,
    others: bool,
) -> Result<Option<Zxid>, StorageError> {
    let files = &scan.log.files;
    // The file that holds the mark counts, too: Apache's server may have written it in place of a
    // lost one.
    let marked = files.iter().rposition(|file| file.zxid <= known.flushed);
    // If that file was ours, one of Apache's must end before the mark.
    let allowed = Zxid(known.flushed.0 - i64::from(known.is_file_ours));
    for file in &files[marked.unwrap_or(0)..] {
        let reader = match read_beyond(scan.log.dir, &file.path, allowed) {
            Ok(Some(reader)) => reader,
            Ok(None) => continue,
            // The replay did not need this file.
            Err(error) if error.is_damage() && file.zxid <= known.flushed => continue,
            Err(error) => return Err(error),
        };
        let is_sure = file.zxid > known.flushed && scan.epochs.was_saved_by_us();
        if others && !is_sure {
            let what = "an Apache server has written this file, perhaps without a leader";
            return Err(reader.damaged(0, what));
        }
        return Ok(Some(Zxid(file.zxid.0 - 1)));
    }
    Ok(None)
}

/// Fails if our epochs are all that is left of a member. If its files are removed while it runs,
/// its next election writes them again. Apache's server does not miss the rest: it begins a
/// standalone history, which now ends with `last`.
pub(in crate::start) fn check_epochs(
    scan: &Scan<'_>,
    last: Zxid,
    current: Epoch,
) -> Result<(), StorageError> {
    let is_ahead = last.epoch() == Epoch(0) && current > Epoch(0);
    // A person who moves the log may leave the marks behind, but not this note.
    if is_ahead && scan.epochs.was_saved_by_us() && scan.snap.place.is_none() {
        let what = format!(
            "currentEpoch is {current}, but the data has nothing of an ensemble. If it is the data to keep, use it without acceptedEpoch and currentEpoch"
        );
        return Err(epoch::mismatch(scan.snap.dir, what));
    }
    Ok(())
}

/// Reads a log file of Apache's up to its first transaction after `zxid`. `None` if it has none, or
/// if the file is ours.
fn read_beyond(dir: &Dir, path: &Path, zxid: Zxid) -> Result<Option<LogFileReader>, StorageError> {
    let mut reader = LogFileReader::open(dir, path)?;
    if reader.was_flushed_beyond(0) {
        return Ok(None);
    }
    while reader.last() <= zxid && matches!(reader.next_record()?, Next::Record(_)) {}
    Ok((reader.last() > zxid).then_some(reader))
}

/// Fails if Apache's server has run since the installation of the snapshot of `zxid` began. To
/// finish it would remove what that server has acknowledged.
pub(in crate::start) fn check_install(
    scan: &Scan<'_>,
    known: Known,
    zxid: Zxid,
) -> Result<(), StorageError> {
    let dir = scan.snap.dir;
    // A power failure alone can leave `currentEpoch` empty. Then the log must tell.
    let is_unknown = !scan.epochs.was_saved_by_us();
    // A standalone server leaves the epochs alone. It needs a snapshot, and those are removed
    // before any log file.
    let is_log_untouched = known.is_file_ours && !scan.snap.files.is_empty();
    if scan.epochs.has_apache_joined()
        || (is_unknown && has_logged_beyond(scan.log.dir, zxid)?)
        || (is_log_untouched && has_logged_last(scan.log.dir)?)
    {
        return Err(StorageError::SnapshotInvalid {
            path: snapshot::new_path(dir, zxid),
            what: "it was about to replace the history, but an Apache server has run since".into(),
        });
    }
    Ok(())
}

/// True if a log file of Apache's holds a transaction after `zxid`.
fn has_logged_beyond(dir: &Dir, zxid: Zxid) -> Result<bool, StorageError> {
    for file in dirs::log_files(dir)? {
        match read_beyond(dir, &file.path, zxid) {
            Ok(Some(_)) => return Ok(true),
            Err(error) if !error.is_damage() => return Err(error),
            // The snapshot replaces a damaged file, too.
            Ok(None) | Err(_) => {}
        }
    }
    Ok(false)
}

/// True if a log file of Apache's holds a transaction, and none of ours follows it.
fn has_logged_last(dir: &Dir) -> Result<bool, StorageError> {
    for file in dirs::log_files(dir)?.iter().rev() {
        let found = LogFileReader::open(dir, &file.path).and_then(|mut reader| {
            let is_ours = reader.was_flushed_beyond(0);
            let tells = is_ours || matches!(reader.next_record()?, Next::Record(_));
            Ok(tells.then_some(!is_ours))
        });
        match found {
            Ok(Some(is_apaches)) => return Ok(is_apaches),
            Ok(None) => {}
            // The snapshot replaces a damaged file, too.
            Err(error) if error.is_damage() => break,
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

/// Fails if a snapshot that could not be loaded may have come from a leader. Apache's server keeps
/// the older files then, and nothing shows the gap if it ends with an epoch. The log was replayed
/// from the snapshot of `from` up to `last`.
pub(in crate::start) fn check_skipped(
    scan: &Scan<'_>,
    from: Zxid,
    last: Zxid,
    current: Epoch,
) -> Result<(), StorageError> {
    let dir = scan.snap.dir;
    for file in &scan.snap.files {
        let lost = file.zxid;
        if lost <= from || recovery::logged(scan.log.dir, lost)?.is_some() {
            continue;
        }
        // A crash leaves half a snapshot. It may be named after the beginning of an epoch, or be
        // ahead of the log.
        let is_ahead = lost.epoch() == last.epoch() && last.epoch() >= current;
        let is_finished = snapshot::has_seal(dir, &file.path);
        if is_finished || !(lost.counter() == 0 || is_ahead) {
            let (dir, found) = (dir.path().to_owned(), from);
            return Err(StorageError::SnapshotLost { dir, found, lost });
        }
    }
    Ok(())
}
