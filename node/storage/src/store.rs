//! The data of one server as a whole: opens it, saves it, and records that it can be trusted.

use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::dirs::{self, DataDirs};
use crate::notes::marks::Marks;
use crate::notes::{initialize, log_place, not_voting};
use crate::snapshot::{SnapshotWriter, body};

pub use crate::start::{Opened, Recovered, StoreOptions, check, empty, open, recover};

/// Writes a snapshot of a replica that nobody else changes.
pub fn save(dirs: &DataDirs, replica: &mut Replica) -> Result<(), StorageError> {
    let file = SnapshotWriter::create(dirs.snap_dir(), replica.last_zxid())?;
    log_place::renew(dirs)?;
    body::write(file, replica)
}

/// Like [`save`], but the snapshot counts only when it is
/// [installed](crate::txn_log::TxnLog::install).
pub fn save_to_install(dirs: &DataDirs, replica: &mut Replica) -> Result<(), StorageError> {
    let file = SnapshotWriter::create_new(dirs.snap_dir(), replica.last_zxid())?;
    log_place::renew(dirs)?;
    body::write(file, replica)
}

/// Records that the history is whole and on stable storage, so that the server also votes after a
/// restart. Its identity must be saved before.
pub fn trust(dirs: &DataDirs, marks: &Marks, tree: TreeOptions) -> Result<(), StorageError> {
    if dirs::snapshot_files(dirs.snap_dir())?.is_empty() {
        // No leader sent a snapshot, so the log begins with the first transaction. Alone it would
        // not be trusted.
        save(dirs, &mut Replica::new(tree))?;
    }
    initialize::remove(dirs, "this server has a history")?;
    log_place::complete(dirs)?;
    not_voting::settle(dirs)?;
    marks.set_history_whole();
    marks.adopt()
}

/// Records that the history is wrong. The next start sets the files aside, and the server does not
/// vote until a leader has sent it everything. No file is renamed yet, because other threads may
/// still write to them.
pub fn distrust(dirs: &DataDirs, why: &str) -> Result<(), StorageError> {
    not_voting::begin_setting_aside(dirs, not_voting::read(dirs)?, why)
}

/// Zxids of the snapshots, oldest first.
pub fn snapshots(dirs: &DataDirs) -> Result<Vec<Zxid>, StorageError> {
    let files = dirs::snapshot_files(dirs.snap_dir())?;
    Ok(files.into_iter().map(|file| file.zxid).collect())
}

#[cfg(test)]
mod inherited_files;
#[cfg(test)]
mod tests;
