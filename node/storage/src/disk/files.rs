//! The file operations that storage needs: the one interface between the file formats and the disk.
//!
//! The server uses [`RealFiles`]. Tests use [`SimDisk`](crate::disk::simulated::SimDisk), which
//! separates what a process sees from what survives a crash. Storage makes these calls once for
//! each group of records that is flushed together, never for each record.

mod real;

use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::StorageError;
pub use real::{RealFiles, create_private_dirs};

/// Mode for opening a file for writing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Open {
    /// Fails if the file exists.
    New,
    /// Creates the file, or empties it.
    Empty,
    /// Fails if the file does not exist. Keeps its content.
    Existing,
}

/// An open file. Nothing is on stable storage before `sync_data` or `sync_all`.
pub trait DiskFile: Debug + Send + Sync {
    /// Reads at an offset. Returns the number of bytes, 0 at the end.
    fn read_at(&self, out: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes` at an offset.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// The length in bytes.
    fn length(&self) -> io::Result<u64>;
    /// Shortens or, with zeros, lengthens the file.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Reserves space for the bytes `from..to`. New bytes are zero, and the file is at least `to`
    /// long afterwards.
    fn reserve(&self, from: u64, to: u64) -> io::Result<()>;
    /// Flushes the content, and the metadata that is needed to find it.
    fn sync_data(&self) -> io::Result<()>;
    /// Flushes the content and all metadata.
    fn sync_all(&self) -> io::Result<()>;
}

/// A file system.
pub trait FileSystem: Debug + Send + Sync {
    /// Opens a file for reading.
    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;
    /// Opens a file for writing.
    fn open_write(&self, path: &Path, how: Open) -> io::Result<Box<dyn DiskFile>>;
    /// Renames a file within its disk. Replaces a file that already has the new name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Lists the names in a directory, in no particular order.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;
    /// Flushes the names in a directory.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// True if there is a directory at this path.
    fn is_dir(&self, path: &Path) -> bool;
    /// Creates a directory and its parents.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Bytes that can still be written in a directory.
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;
    /// Canonical form of a path.
    fn canonical(&self, path: &Path) -> io::Result<PathBuf>;
    /// Locks a directory against other processes, by a file in it.
    fn lock(&self, path: &Path) -> Result<Lock, StorageError>;
    /// What the file system of a locked directory lacks for keeping data safe, if anything.
    fn weakness(&self, _dir: &Path) -> Option<&'static str> {
        None
    }
    /// A number that a file keeps for life, and that no copy of it has.
    fn birth(&self, path: &Path) -> io::Result<u64>;
    /// Sets the times of a file to the present, if this file system has times.
    fn touch(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }
}

/// The file in a data directory that its owner holds locked.
pub(crate) const LOCK_FILE: &str = ".zookeeper-node.lock";

/// A held lock. It ends when this value is dropped, or when the process ends in any way.
#[derive(Debug)]
pub struct Lock(Vec<File>);

impl Lock {
    /// Lock of a disk that no other process can reach.
    pub(crate) fn private() -> Self {
        Self(Vec::new())
    }
}

impl Drop for Lock {
    /// Closing the files is not enough. A child that another thread has just forked shares them,
    /// and would keep the lock until its `exec`.
    fn drop(&mut self) {
        for file in &self.0 {
            // It fails on a file system without locks, where there is nothing to release.
            let _ = file.unlock();
        }
    }
}

/// A directory of a file system.
#[derive(Clone, Debug)]
pub struct Dir {
    files: Arc<dyn FileSystem>,
    path: PathBuf,
}

impl Dir {
    /// A directory of any file system.
    #[must_use]
    pub fn new(files: Arc<dyn FileSystem>, path: impl Into<PathBuf>) -> Self {
        Self {
            files,
            path: path.into(),
        }
    }

    /// A directory of this machine.
    #[must_use]
    pub fn real(path: impl Into<PathBuf>) -> Self {
        Self::new(Arc::new(RealFiles), path)
    }

    /// Path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// File system of the directory.
    #[must_use]
    pub fn files(&self) -> &Arc<dyn FileSystem> {
        &self.files
    }

    /// Path of a file in the directory.
    #[must_use]
    pub fn join(&self, name: impl AsRef<Path>) -> PathBuf {
        self.path.join(name)
    }

    /// Opens a file for reading from its beginning.
    pub(crate) fn read(&self, path: &Path) -> Result<Stream, StorageError> {
        let file = self.files.open_read(path);
        file.map(Stream::new)
            .map_err(StorageError::io("open", path))
    }

    /// Reads a small file; `None` if it does not exist.
    pub(crate) fn content(&self, name: &str) -> Result<Option<Vec<u8>>, StorageError> {
        let path = &self.join(name);
        let file = match self.files.open_read(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file.map_err(StorageError::io("open", path))?,
        };
        let mut content = Vec::new();
        Stream::new(file)
            .read_to_end(&mut content)
            .map_err(StorageError::io("read", path))?;
        Ok(Some(content))
    }

    /// Opens a file for writing.
    pub(crate) fn write(&self, path: &Path, how: Open) -> Result<Box<dyn DiskFile>, StorageError> {
        let act = match how {
            Open::New | Open::Empty => "create",
            Open::Existing => "open",
        };
        self.files
            .open_write(path, how)
            .map_err(StorageError::io(act, path))
    }

    /// Names of the files in the directory.
    pub fn names(&self) -> Result<Vec<String>, StorageError> {
        self.files
            .list(&self.path)
            .map_err(StorageError::io("list", &self.path))
    }

    /// True if the directory has a file of this name.
    pub(crate) fn has(&self, name: &str) -> Result<bool, StorageError> {
        Ok(self.names()?.iter().any(|found| found == name))
    }

    /// True if this file is certainly not there. Unlike [`has`](Self::has), it takes no longer in a
    /// large directory.
    pub(crate) fn lacks(&self, name: &str) -> bool {
        let opened = self.files.open_read(&self.join(name));
        opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    /// See [`FileSystem::birth`].
    pub(crate) fn birth(&self, name: &str) -> Result<u64, StorageError> {
        let path = &self.join(name);
        self.files
            .birth(path)
            .map_err(StorageError::io("read", path))
    }

    /// Sets the times of a file to the present, if it is there.
    pub(crate) fn touch(&self, name: &str) -> Result<(), StorageError> {
        let path = &self.join(name);
        match self.files.touch(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
            touched => touched.map_err(StorageError::io("set the time of", path)),
        }
    }

    /// Flushes the directory, so that created, renamed and removed names survive a crash.
    pub(crate) fn sync(&self) -> Result<(), StorageError> {
        self.files
            .sync_dir(&self.path)
            .map_err(StorageError::flush(&self.path))
    }

    /// Removes a file. It is no error if the file is already gone. The caller flushes the
    /// directory.
    pub(crate) fn remove(&self, path: &Path) -> Result<(), StorageError> {
        match self.files.remove(path) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => {
                Err(StorageError::io("remove", path)(e))
            }
            _ => Ok(()),
        }
    }

    /// Removes a file durably, if it is there.
    pub(crate) fn discard(&self, name: &str) -> Result<(), StorageError> {
        if self.has(name)? {
            self.remove(&self.join(name))?;
            self.sync()?;
        }
        Ok(())
    }

    /// Renames a file. The caller flushes the directory.
    pub(crate) fn rename(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        let renamed = self.files.rename(from, to);
        renamed.map_err(StorageError::io("rename to", to))
    }

    /// Renames the flushed file `from` to `to`, durably.
    pub(crate) fn publish(&self, from: &Path, to: &Path) -> Result<(), StorageError> {
        self.rename(from, to)?;
        self.sync()
    }

    /// Shortens a file durably. That needs no room on the disk.
    pub(crate) fn shorten(&self, path: &Path, len: u64) -> Result<(), StorageError> {
        let file = self.write(path, Open::Existing)?;
        file.set_len(len)
            .map_err(StorageError::io("shorten", path))?;
        file.sync_all().map_err(StorageError::flush(path))
    }

    /// Replaces a file of this directory for those who read it while the system runs. After a power
    /// failure it may be the old one, or empty.
    pub(crate) fn show(&self, path: &Path, content: &[u8]) -> Result<(), StorageError> {
        let tmp = tmp_path(path);
        let file = self.write(&tmp, Open::Empty)?;
        file.write_at(content, 0)
            .map_err(StorageError::io("write", &tmp))?;
        drop(file);
        self.rename(&tmp, path)
    }

    /// Replaces a file of this directory durably. A crash leaves either the old or the new content,
    /// never a part.
    pub(crate) fn replace(&self, path: &Path, content: &[u8]) -> Result<(), StorageError> {
        let tmp = tmp_path(path);
        let file = self.write(&tmp, Open::Empty)?;
        file.write_at(content, 0)
            .map_err(StorageError::io("write", &tmp))?;
        file.sync_all().map_err(StorageError::flush(&tmp))?;
        drop(file);
        self.publish(&tmp, path)
    }
}

/// Path of a temporary file: `<path>.tmp`, as Apache names it.
pub(crate) fn tmp_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".tmp");
    PathBuf::from(name)
}

/// Directory of a file; the current one for a bare name.
pub(crate) fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => dir,
        _ => Path::new("."),
    }
}

/// A file with a position, for reading or writing it from one end to the other.
#[derive(Debug)]
pub(crate) struct Stream {
    file: Box<dyn DiskFile>,
    position: u64,
}

impl Stream {
    pub(crate) fn new(file: Box<dyn DiskFile>) -> Self {
        Self { file, position: 0 }
    }

    pub(crate) fn file(&self) -> &dyn DiskFile {
        self.file.as_ref()
    }
}

impl Read for Stream {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let n = self.file.read_at(out, self.position)?;
        self.position += n as u64;
        Ok(n)
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(bytes, self.position)?;
        self.position += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for Stream {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let base = match to {
            SeekFrom::Start(at) => {
                self.position = at;
                return Ok(at);
            }
            SeekFrom::End(by) => (self.file.length()?, by),
            SeekFrom::Current(by) => (self.position, by),
        };
        self.position = base
            .0
            .checked_add_signed(base.1)
            .ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
