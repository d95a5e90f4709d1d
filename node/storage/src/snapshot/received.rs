//! A leader's snapshot on a learner that has room for it in memory. One thread builds the tree, and
//! another writes the file, both while it arrives.

use std::fmt;

use bytes::Bytes;
use node_core::limits;
use node_core::replica::tree::{Restored, TreeOptions};
use node_core::zxid::Zxid;

use super::loader::Loader;
use super::{SnapshotBody, SnapshotTrailer, SnapshotWriter, new_path};
use crate::disk::files::{Dir, Open};
use crate::{ConsumerError, StorageError, huge_pages};

/// The name of the unfinished file. Neither Apache's server nor ours takes it for a snapshot.
const FILE: &str = "zookeeper-node.received";

/// Builds the tree of a body, on several cores.
pub fn load(
    body: impl Iterator<Item = Bytes>,
    options: TreeOptions,
) -> Result<Restored, ConsumerError> {
    let (_load, mut loader) = (huge_pages::Load::begin(), Loader::new(options));
    for piece in body {
        for chunk in piece.chunks(limits::SNAPSHOT_CHUNK_BYTES) {
            loader.feed(chunk)?;
        }
    }
    Ok(loader.into_reader().finish()?)
}

/// Removes the file of a process that ended while it received a snapshot.
pub fn remove_leftover(snap_dir: &Dir) -> Result<(), StorageError> {
    snap_dir.discard(FILE)
}

/// A snapshot's file without its end. It is removed if this is dropped.
pub struct ReceivedFile {
    writer: Box<SnapshotWriter>,
    zxid: Zxid,
}

impl ReceivedFile {
    /// Writes a body. Flushes after each `unflushed_max` bytes, because until then they count
    /// against a container's memory limit. Fails if an earlier link's file is still there, so that
    /// two never write to one.
    pub fn write(
        snap_dir: &Dir,
        zxid: Zxid,
        body: impl Iterator<Item = Bytes>,
        unflushed_max: usize,
    ) -> Result<Self, StorageError> {
        let (tmp, path) = (snap_dir.join(FILE), new_path(snap_dir, zxid));
        let mut writer = Box::new(SnapshotWriter::create_through(
            snap_dir,
            tmp,
            Open::New,
            path,
        )?);
        let mut unflushed = 0;
        for piece in body {
            writer.write(&piece)?;
            unflushed += piece.len();
            if unflushed >= unflushed_max {
                writer.flush()?;
                unflushed = 0;
            }
        }
        Ok(Self { writer, zxid })
    }

    /// The last transaction that it holds.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Makes it a snapshot that waits to be installed.
    pub fn finish(self, trailer: SnapshotTrailer) -> Result<(), StorageError> {
        self.writer.finish(trailer).map(drop)
    }
}

impl fmt::Debug for ReceivedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReceivedFile({})", self.zxid)
    }
}
