//! Removes snapshots and log files that no recovery needs any more
//! (docs/internals/protocol.md §5.7).

use std::path::PathBuf;

use node_core::zxid::Zxid;

use crate::disk::dirs::{self, DataDirs};
use crate::{StorageError, snapshot};

/// Minimum number of snapshots to keep, because the newest may turn out to be broken.
pub const SNAPSHOTS_MIN: usize = 3;

/// Keeps the newest `keep` snapshots that look whole, and every log file that a recovery from the
/// oldest of them can need. Removes nothing if all of those snapshots are damaged. Returns the
/// removed files.
pub fn purge(dirs: &DataDirs, keep: usize) -> Result<Vec<PathBuf>, StorageError> {
    let keep = keep.max(SNAPSHOTS_MIN);
    // This takes long, so the files to remove are chosen afterwards.
    if !has_whole_snapshot(dirs, keep)? {
        return Ok(Vec::new());
    }
    let Some(oldest) = snapshot::plausible(dirs.snap_dir())?.nth(keep - 1) else {
        return Ok(Vec::new());
    };
    let mut removed = Vec::new();
    // Snapshots go first, so that a crash in between never leaves one without its log.
    for file in dirs::snapshot_files(dirs.snap_dir())? {
        if file.zxid < oldest.zxid {
            dirs.snap_dir().remove(&file.path)?;
            removed.push(file.path);
        }
    }
    dirs.snap_dir().sync()?;
    for path in unneeded_logs(dirs, oldest.zxid)? {
        dirs.log_dir().remove(&path)?;
        removed.push(path);
    }
    dirs.log_dir().sync()?;
    Ok(removed)
}

/// True if one of the newest `keep` snapshots has the right checksum.
fn has_whole_snapshot(dirs: &DataDirs, keep: usize) -> Result<bool, StorageError> {
    for file in snapshot::plausible(dirs.snap_dir())?.take(keep) {
        match snapshot::check_sum(dirs.snap_dir(), &file.path) {
            Ok(()) => return Ok(true),
            Err(error) => {
                tracing::warn!(%error, "a purge cannot rely on this snapshot: check the disk")
            }
        }
    }
    Ok(false)
}

/// The log files that end before the transaction after `zxid`.
fn unneeded_logs(dirs: &DataDirs, zxid: Zxid) -> Result<Vec<PathBuf>, StorageError> {
    let logs = dirs::log_files(dirs.log_dir())?;
    let first_needed = logs.iter().rposition(|file| file.zxid <= zxid).unwrap_or(0);
    Ok(logs
        .into_iter()
        .take(first_needed)
        .map(|file| file.path)
        .collect())
}
