//! Trees that a leader's snapshot has contradicted. Each may be the last right copy of a node, so
//! only a person removes it. No start reads them.

use std::path::PathBuf;

use node_core::replica::Replica;

use super::{SnapshotTrailer, SnapshotWriter};
use crate::StorageError;
use crate::disk::files::Dir;

/// Writes a replica as a snapshot, durably. Returns the file.
pub fn keep(snap_dir: &Dir, replica: &mut Replica) -> Result<PathBuf, StorageError> {
    let zxid = replica.last_zxid();
    let digest = replica.tree().digest();
    // With the digest in the name, no other tree of the same zxid takes its place.
    let name = format!("{PREFIX}{:x}.{:x}", zxid.0, digest.unwrap_or_default());
    let mut file = SnapshotWriter::create_as(snap_dir, snap_dir.join(name))?;
    let id = replica.begin_snapshot();
    let mut copy = || loop {
        let mut piece = Vec::new();
        let is_last = replica.snapshot_chunk(id, usize::MAX, &mut piece);
        file.write(&piece)?;
        if is_last {
            return Ok::<(), StorageError>(());
        }
        // Pages that are not flushed count against a container's limit.
        file.flush()?;
    };
    let copied = copy();
    replica.end_snapshot(id);
    copied?;
    Ok(file.finish(SnapshotTrailer::new(zxid, digest, true))?.0)
}

/// The files that were kept.
pub fn kept(snap_dir: &Dir) -> Result<Vec<PathBuf>, StorageError> {
    let names = snap_dir.names()?.into_iter();
    let whole = names.filter(|name| name.starts_with(PREFIX) && !name.ends_with(".tmp"));
    Ok(whole.map(|name| snap_dir.join(name)).collect())
}

const PREFIX: &str = "disputed.";
