//! An in-memory disk for tests. It is deterministic (with one thread), and does everything that a
//! real disk does at the worst moment. A clone is another handle to the same disk.

mod unflushed;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::StorageError;
use crate::disk::files::{Dir, DiskFile, FileSystem, Lock, Open, parent};
use unflushed::{Change, Content, Dice, Names, Write};

pub use unflushed::{Keep, SECTOR};

/// An in-memory disk; see the module.
#[derive(Clone, Debug, Default)]
pub struct SimDisk(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    files: BTreeMap<u64, Content>,
    next_file: u64,
    /// The [births](FileSystem::birth) that are not the file's number.
    births: BTreeMap<u64, u64>,
    /// Visible names, and durable names.
    names: Names,
    lasting: Names,
    /// Changes of names since their directory was flushed.
    renamed: Vec<Change>,
    dirs: BTreeSet<PathBuf>,
    /// Number of crashes. Files that were opened before the last one are dead.
    life: u64,
    /// Number of operations that changed something.
    operations: u64,
    faults: Faults,
    works_again: Arc<Condvar>,
    spent_us: u64,
}

/// Faults of the disk.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// Capacity of the disk in bytes.
    pub capacity: Option<u64>,
    /// Operations that change something wait until this is false. Only for tests with threads.
    pub hangs: bool,
    /// The next flush of a file whose path contains this fails, and the disk then believes that the
    /// file is clean.
    pub sync_fails: Option<String>,
    /// A file whose path contains this cannot be opened for reading.
    pub refuses: Option<String>,
    /// Number of changing operations after which all of them fail, as after a power failure.
    pub power_until: Option<u64>,
    /// Duration of each flush, in microseconds. [`SimDisk::spent_us`] adds them up.
    pub sync_us: u64,
}

fn error(errno: rustix::io::Errno) -> io::Error {
    errno.into()
}

fn no_power() -> io::Error {
    io::Error::other("the power is gone")
}

impl SimDisk {
    /// An empty disk.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A directory on this disk.
    #[must_use]
    pub fn dir(&self, path: impl Into<PathBuf>) -> Dir {
        Dir::new(Arc::new(self.clone()), path)
    }

    /// Changes the faults of the disk.
    pub fn set_faults(&self, change: impl FnOnce(&mut Faults)) {
        let mut state = self.0.lock();
        change(&mut state.faults);
        state.works_again.notify_all();
    }

    /// Locks the state for an operation that changes something. Waits while the disk hangs.
    fn lock_for_change(&self) -> MutexGuard<'_, State> {
        let mut state = self.0.lock();
        let works_again = state.works_again.clone();
        works_again.wait_while(&mut state, |state| state.faults.hangs);
        state
    }

    /// Fills the disk, except for `left` bytes.
    pub fn fill(&self, left: u64) {
        let mut state = self.0.lock();
        state.faults.capacity = Some(state.used() + left);
    }

    /// Number of operations so far that changed something. A crash can come at each of them.
    #[must_use]
    pub fn operations(&self) -> u64 {
        self.0.lock().operations
    }

    /// Total duration of all flushes, in microseconds.
    #[must_use]
    pub fn spent_us(&self) -> u64 {
        self.0.lock().spent_us
    }

    /// Kills the process. Its writes stay visible, but no more of them are on stable storage than
    /// before.
    pub fn kill(&self) {
        self.0.lock().end_life();
    }

    /// Cuts the power and restores it. Open files are dead, and the faults end.
    pub fn crash(&self, keep: Keep) {
        let mut state = self.0.lock();
        state.end_life();
        let mut dice = Dice(match keep {
            Keep::Some(seed) => seed,
            Keep::Nothing | Keep::All => 0,
        });
        let mut names = std::mem::take(&mut state.lasting);
        // A journal keeps changes in order, but nothing promises that there is one.
        let in_order = dice.one_in(2);
        let mut dropped = BTreeSet::new();
        for change in std::mem::take(&mut state.renamed) {
            let kept = match keep {
                Keep::Nothing => false,
                Keep::All => true,
                Keep::Some(_) => !(dice.one_in(2) || in_order && dropped.contains(&change.dir)),
            };
            if kept {
                change.apply(&mut names);
            } else {
                dropped.insert(change.dir);
            }
        }
        for content in state.files.values_mut() {
            content.settle(keep, &mut dice);
        }
        state.names = names.clone();
        state.lasting = names;
        let used: BTreeSet<u64> = state.names.values().copied().collect();
        state.files.retain(|file, _| used.contains(file));
    }

    /// Corrupts a file behind everybody's back, also on stable storage. Returns false if there is
    /// no such file.
    pub fn rot(&self, path: &Path, change: impl Fn(&mut Vec<u8>)) -> bool {
        let mut state = self.0.lock();
        let Some(file) = state.names.get(path.as_os_str()).copied() else {
            return false;
        };
        let content = state.files.entry(file).or_default();
        change(&mut content.seen);
        content.lasting = content.seen.clone();
        content.waiting.clear();
        true
    }

    /// Loses a file, also on stable storage.
    pub fn lose(&self, path: &Path) {
        let mut state = self.0.lock();
        state.names.remove(path.as_os_str());
        state.lasting.remove(path.as_os_str());
        let is_it = |change: &Change| change.link.as_ref().is_some_and(|(link, _)| link == path);
        state.renamed.retain(|change| !is_it(change));
    }

    /// Loses everything, as if an empty disk replaced this one.
    pub fn wipe(&self) {
        let mut state = self.0.lock();
        let life = state.life + 1;
        *state = State {
            life,
            next_file: state.next_file,
            ..State::default()
        };
    }

    /// Paths of all visible files, sorted.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        let paths: BTreeSet<PathBuf> = self.0.lock().names.keys().map(Into::into).collect();
        paths.into_iter().collect()
    }

    /// Visible content of a file.
    #[must_use]
    pub fn content(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.0.lock();
        let file = state.names.get(path.as_os_str())?;
        state.files.get(file).map(|content| content.seen.clone())
    }

    /// Lets a file pass for another one, as if a mount had brought that here.
    pub fn set_birth(&self, path: &Path, birth: u64) {
        let mut state = self.0.lock();
        if let Some(file) = state.names.get(path.as_os_str()).copied() {
            state.births.insert(file, birth);
        }
    }

    /// A separate disk with the same content, like a snapshot of the device.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let state = self.0.lock();
        Self(Arc::new(Mutex::new(State {
            files: state.files.clone(),
            next_file: state.next_file,
            births: state.births.clone(),
            names: state.names.clone(),
            lasting: state.lasting.clone(),
            renamed: state.renamed.clone(),
            dirs: state.dirs.clone(),
            life: state.life + 1,
            ..State::default()
        })))
    }
}

impl State {
    fn end_life(&mut self) {
        self.life += 1;
        self.faults = Faults::default();
        self.works_again.notify_all();
    }

    /// Counts an operation that changes something.
    fn change(&mut self) -> io::Result<()> {
        if self
            .faults
            .power_until
            .is_some_and(|until| self.operations >= until)
        {
            return Err(no_power());
        }
        self.operations += 1;
        Ok(())
    }

    fn used(&self) -> u64 {
        let used: BTreeSet<u64> = self.names.values().copied().collect();
        let files = used.iter().filter_map(|file| self.files.get(file));
        files.map(|content| content.seen.len() as u64).sum()
    }

    fn free(&self) -> u64 {
        let free = |capacity: u64| capacity.saturating_sub(self.used());
        self.faults.capacity.map_or(1 << 40, free)
    }

    fn rename_names(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.renamed.push(change);
    }

    fn grow(&mut self, file: u64, write: Write) -> io::Result<()> {
        self.change()?;
        let now = self.files.get(&file).map_or(0, |c| c.seen.len());
        if write.end() > now && (write.end() - now) as u64 > self.free() {
            return Err(error(rustix::io::Errno::NOSPC));
        }
        let content = self.files.entry(file).or_default();
        write.apply(&mut content.seen);
        content.waiting.push(write);
        Ok(())
    }

    fn sync(&mut self, file: u64, path: &Path) -> io::Result<()> {
        self.change()?;
        self.spent_us += self.faults.sync_us;
        let content = self.files.entry(file).or_default();
        let fails = |part: &String| path.to_string_lossy().contains(part.as_str());
        if self.faults.sync_fails.take_if(|part| fails(part)).is_some() {
            content.fail_to_flush();
            return Err(error(rustix::io::Errno::IO));
        }
        content.flush();
        Ok(())
    }
}

#[derive(Debug)]
struct SimFile {
    disk: SimDisk,
    path: PathBuf,
    file: u64,
    life: u64,
}

impl SimFile {
    fn with<T>(&self, act: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        self.act(self.disk.0.lock(), act)
    }

    fn change<T>(&self, act: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        self.act(self.disk.lock_for_change(), act)
    }

    fn act<T>(
        &self,
        mut state: MutexGuard<'_, State>,
        act: impl FnOnce(&mut State) -> io::Result<T>,
    ) -> io::Result<T> {
        if state.life != self.life {
            return Err(no_power());
        }
        act(&mut state)
    }
}

impl DiskFile for SimFile {
    fn read_at(&self, out: &mut [u8], offset: u64) -> io::Result<usize> {
        self.with(|state| {
            let seen = state.files.get(&self.file).map_or(&[][..], |c| &c.seen);
            let from = usize::try_from(offset).map_or(seen.len(), |at| at.min(seen.len()));
            let n = out.len().min(seen.len() - from);
            out[..n].copy_from_slice(&seen[from..from + n]);
            Ok(n)
        })
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let at = usize::try_from(offset).map_err(|_| ErrorKind::InvalidInput)?;
        self.change(|state| state.grow(self.file, Write::Bytes(at, bytes.to_vec())))
    }

    fn length(&self) -> io::Result<u64> {
        self.with(|state| {
            Ok(state
                .files
                .get(&self.file)
                .map_or(0, |c| c.seen.len() as u64))
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let len = usize::try_from(len).map_err(|_| ErrorKind::InvalidInput)?;
        self.change(|state| state.grow(self.file, Write::Len(len)))
    }

    fn reserve(&self, _from: u64, to: u64) -> io::Result<()> {
        self.set_len(to.max(self.length()?))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.change(|state| state.sync(self.file, &self.path))
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }
}

impl FileSystem for SimDisk {
    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let state = self.0.lock();
        let file = *state
            .names
            .get(path.as_os_str())
            .ok_or(ErrorKind::NotFound)?;
        let refuses = state.faults.refuses.as_ref();
        if refuses.is_some_and(|part| path.to_string_lossy().contains(part)) {
            return Err(ErrorKind::PermissionDenied.into());
        }
        let (disk, life) = (self.clone(), state.life);
        let path = path.to_owned();
        Ok(Box::new(SimFile {
            disk,
            path,
            file,
            life,
        }))
    }

    fn open_write(&self, path: &Path, how: Open) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.lock_for_change();
        let there = state.names.get(path.as_os_str()).copied();
        match (how, there) {
            (Open::New, Some(_)) => return Err(ErrorKind::AlreadyExists.into()),
            (Open::Existing, None) => return Err(ErrorKind::NotFound.into()),
            (Open::Existing, Some(_)) => {}
            (Open::Empty, Some(file)) => state.grow(file, Write::Len(0))?,
            (Open::New | Open::Empty, None) => {
                if !state.dirs.contains(parent(path)) {
                    return Err(ErrorKind::NotFound.into());
                }
                state.change()?;
                let file = state.next_file;
                state.next_file += 1;
                state.files.insert(file, Content::default());
                state.rename_names(Change {
                    dir: parent(path).to_owned(),
                    gone: None,
                    link: Some((path.to_owned(), file)),
                });
            }
        }
        drop(state);
        self.open_read(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.lock_for_change();
        let file = *state
            .names
            .get(from.as_os_str())
            .ok_or(ErrorKind::NotFound)?;
        state.change()?;
        state.rename_names(Change {
            dir: parent(to).to_owned(),
            gone: Some(from.to_owned()),
            link: Some((to.to_owned(), file)),
        });
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock_for_change();
        if !state.names.contains_key(path.as_os_str()) {
            return Err(ErrorKind::NotFound.into());
        }
        state.change()?;
        state.rename_names(Change {
            dir: parent(path).to_owned(),
            gone: Some(path.to_owned()),
            link: None,
        });
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let state = self.0.lock();
        if !state.dirs.contains(dir) {
            return Err(ErrorKind::NotFound.into());
        }
        let names = state.names.keys().map(Path::new);
        let names = names.chain(state.dirs.iter().map(PathBuf::as_path));
        let names = names.filter(|path| parent(path) == dir);
        Ok(names
            .filter_map(|path| path.file_name()?.to_str().map(str::to_owned))
            .collect())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.lock_for_change();
        state.change()?;
        let (here, rest) = std::mem::take(&mut state.renamed)
            .into_iter()
            .partition::<Vec<_>, _>(|change| change.dir == dir);
        state.renamed = rest;
        for change in here {
            change.apply(&mut state.lasting);
        }
        Ok(())
    }

    fn is_dir(&self, path: &Path) -> bool {
        self.0.lock().dirs.contains(path)
    }

    /// Directories are durable at once.
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock_for_change();
        state.change()?;
        state.dirs.extend(path.ancestors().map(Path::to_owned));
        Ok(())
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.0.lock().free())
    }

    fn birth(&self, path: &Path) -> io::Result<u64> {
        let state = self.0.lock();
        let file = state
            .names
            .get(path.as_os_str())
            .ok_or(ErrorKind::NotFound)?;
        Ok(*state.births.get(file).unwrap_or(file))
    }

    fn canonical(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }

    fn lock(&self, _path: &Path) -> Result<Lock, StorageError> {
        Ok(Lock::private())
    }
}
