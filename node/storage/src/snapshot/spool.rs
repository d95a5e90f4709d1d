//! A leader's snapshot on its way to a learner's memory. The learner keeps its own tree until all
//! has arrived, and may have no room for two. The leader puts here what it must read from its tree
//! before the link takes it.

use std::io::{Read, Seek, Write};
use std::path::PathBuf;

use node_core::limits;
use node_core::replica::tree::{Dispute, Restored, TreeOptions};
use parking_lot::Mutex;

use super::loader::Loader;
use super::{Fed, SnapshotBody, body};
use crate::disk::files::{Dir, Open, Stream};
use crate::free_memory::Pace;
use crate::{StorageError, huge_pages};

/// A snapshot's body in a file without a name, so that nothing is left of it however the process
/// ends.
#[derive(Debug)]
pub struct Spool {
    /// For errors.
    path: PathBuf,
    writer: Stream,
    reader: Stream,
    unflushed: usize,
}

impl Spool {
    /// Begins an empty one.
    pub fn create(dir: &Dir) -> Result<Self, StorageError> {
        /// All have one name for a moment.
        static NAME: Mutex<()> = Mutex::new(());
        let _name = NAME.lock();
        let path = dir.join("zookeeper-node.spool");
        let writer = Stream::new(dir.write(&path, Open::Empty)?);
        let reader = dir.read(&path)?;
        dir.remove(&path)?;
        Ok(Self {
            path,
            writer,
            reader,
            unflushed: 0,
        })
    }

    /// Appends a piece. Flushes after `unflushed_max` bytes, because until then they count against
    /// a container's memory limit.
    pub fn write(&mut self, piece: &[u8], unflushed_max: usize) -> Result<(), StorageError> {
        self.writer
            .write_all(piece)
            .map_err(StorageError::io("write", &self.path))?;
        self.unflushed += piece.len();
        if self.unflushed >= unflushed_max {
            self.writer
                .file()
                .sync_data()
                .map_err(StorageError::flush(&self.path))?;
            self.unflushed = 0;
        }
        Ok(())
    }

    /// Takes the oldest bytes that were not read yet. There are none if all were.
    pub fn read(&mut self, most: usize) -> Result<Vec<u8>, StorageError> {
        let mut piece = Vec::with_capacity(most);
        let read = (&mut self.reader).take(most as u64).read_to_end(&mut piece);
        read.map_err(StorageError::io("read", &self.path))?;
        Ok(piece)
    }

    /// Shows the whole body to a comparison. Afterwards it can be read again.
    pub fn compare(&mut self, dispute: &mut Dispute<'_>) -> Result<(), StorageError> {
        loop {
            let piece = self.read(limits::SNAPSHOT_CHUNK_BYTES)?;
            if piece.is_empty() {
                return self
                    .reader
                    .rewind()
                    .map_err(StorageError::io("read", &self.path));
            }
            dispute.feed(&piece).map_err(|error| self.invalid(&error))?;
        }
    }

    fn invalid(&self, error: &impl ToString) -> StorageError {
        StorageError::SnapshotInvalid {
            path: self.path.clone(),
            what: error.to_string(),
        }
    }

    /// Builds the tree, on several cores.
    pub fn load(mut self, options: TreeOptions) -> Result<Restored, StorageError> {
        // The tree that this one replaces has just been freed.
        let mut pace = Pace::new(options.memory);
        let (_load, mut loader) = (huge_pages::Load::begin(), Loader::new(options));
        let mut chunk = vec![0; limits::SNAPSHOT_CHUNK_BYTES];
        loop {
            pace.keep();
            let len = self
                .reader
                .read(&mut chunk)
                .map_err(StorageError::io("read", &self.path))?;
            let fed = loader
                .feed(&chunk[..len])
                .map_err(|error| self.invalid(&error))?;
            if len == 0 || fed != Fed::More {
                return body::finish(loader.into_reader(), &self.path);
            }
        }
    }
}
