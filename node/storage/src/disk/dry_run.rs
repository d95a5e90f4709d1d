//! A file system that reads another one, and keeps every change in memory. It takes no lock.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::files::{DiskFile, FileSystem, Lock, Open, parent};
use crate::StorageError;

#[derive(Debug)]
pub(crate) struct DryRun {
    real: Arc<dyn FileSystem>,
    /// `None` for a file that was removed.
    changed: Mutex<BTreeMap<PathBuf, Option<Arc<Mutex<Draft>>>>>,
}

/// A changed file. A start writes only small files and headers, so no log or snapshot is copied.
#[derive(Debug)]
struct Draft {
    /// The content up to the last byte that was written.
    head: Vec<u8>,
    /// The real file that has the rest.
    rest: (Arc<dyn FileSystem>, PathBuf),
    len: u64,
}

impl DryRun {
    pub(crate) fn new(real: Arc<dyn FileSystem>) -> Self {
        let changed = Mutex::default();
        Self { real, changed }
    }

    /// The one path of a file, whichever links lead to its directory.
    fn key(&self, path: &Path) -> PathBuf {
        let dir = self.resolve(parent(path));
        dir.join(path.file_name().unwrap_or_default())
    }

    fn resolve(&self, dir: &Path) -> PathBuf {
        self.real.canonical(dir).unwrap_or_else(|_| dir.into())
    }

    fn draft(&self, path: &Path, how: Open) -> io::Result<Arc<Mutex<Draft>>> {
        let len = match (how, self.changed.lock().get(&self.key(path))) {
            (Open::Existing, Some(draft)) => {
                return Ok(draft.clone().ok_or(ErrorKind::NotFound)?);
            }
            (Open::Existing, None) => self.real.open_read(path)?.length()?,
            (Open::New | Open::Empty, _) => 0,
        };
        let (head, rest) = (Vec::new(), (self.real.clone(), path.to_owned()));
        Ok(Arc::new(Mutex::new(Draft { head, rest, len })))
    }
}

impl FileSystem for DryRun {
    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(self.draft(path, Open::Existing)?))
    }

    fn open_write(&self, path: &Path, how: Open) -> io::Result<Box<dyn DiskFile>> {
        let draft = self.draft(path, how)?;
        self.changed
            .lock()
            .insert(self.key(path), Some(draft.clone()));
        Ok(Box::new(draft))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let draft = self.draft(from, Open::Existing)?;
        self.changed.lock().insert(self.key(to), Some(draft));
        self.remove(from)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.changed.lock().insert(self.key(path), None);
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = match self.real.list(dir) {
            // The start would have created it.
            Err(error) if error.kind() == ErrorKind::NotFound => BTreeSet::new(),
            names => BTreeSet::from_iter(names?),
        };
        let dir = &self.resolve(dir);
        for (path, draft) in self.changed.lock().iter() {
            match (path.strip_prefix(dir).ok().and_then(Path::to_str), draft) {
                (Some(name), Some(_)) => names.insert(name.to_owned()),
                (Some(name), None) => names.remove(name),
                (None, _) => continue,
            };
        }
        Ok(names.into_iter().collect())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn is_dir(&self, path: &Path) -> bool {
        self.real.is_dir(path)
    }

    fn create_dir_all(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.real.free_bytes(dir)
    }

    fn birth(&self, path: &Path) -> io::Result<u64> {
        let origin = self.draft(path, Open::Existing)?.lock().rest.1.clone();
        match self.real.birth(&origin) {
            // The start would have created it.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
            birth => birth,
        }
    }

    fn canonical(&self, path: &Path) -> io::Result<PathBuf> {
        self.real.canonical(path)
    }

    fn lock(&self, _path: &Path) -> Result<Lock, StorageError> {
        Ok(Lock::private())
    }
}

impl DiskFile for Arc<Mutex<Draft>> {
    fn read_at(&self, out: &mut [u8], offset: u64) -> io::Result<usize> {
        let Draft { head, rest, len } = &*self.lock();
        let wanted = out.len().min(len.saturating_sub(offset) as usize);
        match head.get(offset as usize..).unwrap_or_default() {
            [] if wanted > 0 => {
                let real = rest.0.open_read(&rest.1)?;
                real.read_at(&mut out[..wanted], offset)
            }
            mut written => io::Read::read(&mut written, out),
        }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let (at, end) = (offset as usize, offset as usize + bytes.len());
        let mut head = self.lock().head.clone();
        let had = head.len();
        head.resize(had.max(end), 0);
        self.read_at(&mut head[had..], had as u64)?;
        head[at..end].copy_from_slice(bytes);
        let mut draft = self.lock();
        (draft.head, draft.len) = (head, draft.len.max(end as u64));
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.lock().len)
    }

    /// Only shortens.
    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut draft = self.lock();
        draft.head.truncate(len as usize);
        draft.len = draft.len.min(len);
        Ok(())
    }

    fn reserve(&self, _from: u64, _to: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        Ok(())
    }
}
