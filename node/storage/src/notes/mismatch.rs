//! The note that a server's tree differs from its leader's, beside the snapshots.
//!
//! It keeps the alert firing after a restart. No start and no repair goes by it, so it does no harm
//! if it is lost or stale.

use crate::StorageError;
use crate::disk::files::Dir;

/// The name of the file, in the snapshots' directory.
pub const FILE: &str = "zookeeper-node.mismatch";

/// True if the note is there.
pub fn is_noted(snap_dir: &Dir) -> Result<bool, StorageError> {
    snap_dir.has(FILE)
}

/// Writes or removes the note, durably.
pub fn note(snap_dir: &Dir, has_mismatch: bool) -> Result<(), StorageError> {
    let text = "This server's tree differs from its leader's. It removes this file when they agree again.\n";
    match has_mismatch {
        true => snap_dir.replace(&snap_dir.join(FILE), text.as_bytes()),
        false => snap_dir.discard(FILE),
    }
}
