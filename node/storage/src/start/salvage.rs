//! Makes one history of files that were copied one by one from a running server.
//!
//! Each is of another moment, so the notes may know of more than the log has, and the log may have
//! holes. That is no damage. The history ends where the log first breaks off.

use node_core::replica::tree::TreeOptions;
use node_core::zxid::Zxid;

use super::recovery;
use super::scan::Scan;
use crate::StorageError;
use crate::disk::dirs::DataFile;
use crate::disk::files::Dir;
use crate::log::log_file::{LogFileReader, Next};
use crate::log::txn_log;
use crate::notes::marks::{Known, Marks};
use crate::notes::not_voting::{self, ASIDE};
use crate::notes::{epoch, log_ends};
use crate::snapshot::{self, loader::Loader};

pub(super) fn run(
    scan: &Scan<'_>,
    mut known: Known,
    tree: TreeOptions,
) -> Result<(), StorageError> {
    let log_dir = scan.log.dir;
    known.is_open = false;
    let base = match snapshot::load_newest(scan.snap.dir, || Loader::new(tree)) {
        Ok(Some(loaded)) if loaded.file.zxid >= known.base => loaded.file.zxid,
        Err(error) if !error.is_repairable() => return Err(error),
        // There is no good part. The usual checks name the damage.
        _ => return Marks::create(log_dir, known).map(drop),
    };
    let mut end = base;
    let replayed = recovery::replay(log_dir, base, |zxid, _| {
        end = zxid;
        Ok(())
    });
    let damage = match replayed {
        Err(error) if !error.is_repairable() => return Err(error),
        replayed => replayed.err(),
    };
    if damage.is_some() || end < known.flushed {
        let why = damage.map(tracing::field::display);
        tracing::warn!(%end, flushed = %known.flushed, why, "the files were copied while the server wrote to them: the copy ends before the original did. Later log files are kept under names that begin with {ASIDE}");
        known.current = end.epoch();
    }
    cut_after(log_dir, &scan.log.files, end)?;
    epoch::remove(scan.snap.dir)?;
    let current = known.current.max(end.epoch());
    let salvaged = Known {
        flushed: end,
        accepted: known.accepted.max(current),
        current,
        base,
        committed: known.committed.min(end),
        is_copy: true,
        ..Known::default()
    };
    // The marks go last, because they show that there is something to do.
    Marks::create(log_dir, salvaged).map(drop)
}

/// Leaves a log whose last record is whole, and not after `end`.
fn cut_after(dir: &Dir, files: &[DataFile], end: Zxid) -> Result<(), StorageError> {
    for file in files.iter().rev() {
        if let Some(len) = good_length(dir, file, end)? {
            txn_log::cut_file(dir, &file.path, len)?;
            break;
        }
        let name = file.path.file_name().unwrap_or_default();
        not_voting::keep(dir, ASIDE, &name.to_string_lossy())?;
        dir.sync()?;
    }
    dir.discard(log_ends::FILE)
}

/// The offset after the file's last whole record up to `end`, if it has one.
fn good_length(dir: &Dir, file: &DataFile, end: Zxid) -> Result<Option<u64>, StorageError> {
    let mut len = None;
    let read = LogFileReader::open(dir, &file.path).and_then(|mut reader| {
        while let Next::Record(record) = reader.next_record()?
            && record.zxid <= end
        {
            len = Some(record.end);
        }
        Ok(())
    });
    match read {
        Err(error) if !error.is_repairable() => Err(error),
        _ => Ok(len),
    }
}
