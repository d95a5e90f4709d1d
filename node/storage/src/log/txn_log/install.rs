//! Replaces all logs and snapshots by a leader's snapshot. Files that may be the last copy of
//! something are kept.

use node_core::zxid::{Epoch, Zxid};

use crate::disk::dirs::{self, DataFile};
use crate::disk::files::Dir;
use crate::notes::{kept, log_ends, not_voting, standalone};
use crate::{StorageError, snapshot};

/// Carries out an installation that [`install`](super::TxnLog::install) has begun, or continues it
/// after a crash.
pub fn finish_install(log_dir: &Dir, snap_dir: &Dir, at: Zxid) -> Result<(), StorageError> {
    let new = snapshot::new_path(snap_dir, at);
    let path = dirs::data_path(snap_dir, dirs::SNAPSHOT, at);
    let waits = snapshot::exists(snap_dir, &new)?;
    let (logs, snapshots) = (dirs::log_files(log_dir)?, dirs::snapshot_files(snap_dir)?);
    let newest = logs.iter().chain(&snapshots).map(|file| file.zxid).max();
    // No other server has this data, and a person may have begun the ensemble without it by
    // mistake.
    let was_alone = newest.is_some_and(|zxid| zxid > Zxid::ZERO && zxid.epoch() == Epoch(0));
    if was_alone {
        tracing::error!(
            "this server has run alone, and others have begun an ensemble without its data: that data is kept under names that begin with {}, until you remove it",
            standalone::KEPT
        );
    }
    let give_up = |dir: &Dir, file: &DataFile| match file.path.file_name() {
        Some(name) if was_alone => {
            not_voting::keep(dir, standalone::KEPT, &name.to_string_lossy())?;
            // One at a time, so that after a crash the remaining files still show that the server
            // was standalone.
            dir.sync()
        }
        Some(name) if let Some(kept) = kept::destination(snap_dir, dir)? => {
            dir.rename(&file.path, &kept.join(name))?;
            kept.sync()
        }
        _ => dir.remove(&file.path),
    };
    log_ends::cut(log_dir, Zxid(-1))?;
    let old = snapshots.iter().filter(|file| waits || file.zxid != at);
    old.into_iter()
        .try_for_each(|file| give_up(snap_dir, file))?;
    snap_dir.sync()?;
    logs.iter()
        .rev()
        .try_for_each(|file| give_up(log_dir, file))?;
    log_dir.sync()?;
    kept::finish(snap_dir)?;
    if waits {
        snap_dir.publish(&new, &path)?;
    }
    Ok(())
}
