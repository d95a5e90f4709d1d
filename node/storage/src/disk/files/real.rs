//! The file operations on this machine's disks.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use rustix::fs::{
    AtFlags, CWD, FallocateFlags, Timespec, Timestamps, UTIME_NOW, fallocate, utimensat,
};
use rustix::io::Errno;

use super::{DiskFile, FileSystem, LOCK_FILE, Lock, Open, parent};
use crate::StorageError;
use crate::disk::watchdog;

/// The files of this machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealFiles;

/// The mode of a new file: its owner's, and its group's if that has the directory. The data has all
/// znodes, whatever their ACLs say.
fn mode_in(dir: &Path) -> u32 {
    0o600 | fs::metadata(dir).map_or(0, |it| it.mode() & 0o060)
}

/// Creates directories for their owner alone. The group gets them, too, where it may write or is
/// inherited: Kubernetes' `fsGroup` and OpenShift's images rely on that when the user changes.
pub fn create_private_dirs(path: &Path) -> io::Result<()> {
    let existing = path.ancestors().find_map(|it| fs::metadata(it).ok());
    let is_shared = existing.is_some_and(|it| it.mode() & 0o2020 != 0);
    let mode = if is_shared { 0o770 } else { 0o700 };
    fs::DirBuilder::new()
        .recursive(true)
        .mode(mode)
        .create(path)
}

impl DiskFile for File {
    fn read_at(&self, out: &mut [u8], offset: u64) -> io::Result<usize> {
        FileExt::read_at(self, out, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn length(&self) -> io::Result<u64> {
        self.metadata().map(|data| data.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        Self::set_len(self, len)
    }

    fn reserve(&self, from: u64, to: u64) -> io::Result<()> {
        // macOS would reserve the whole length once more.
        if cfg!(not(target_os = "linux")) {
            return Self::set_len(self, to);
        }
        match fallocate(self, FallocateFlags::empty(), from, to - from) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => Self::set_len(self, to),
            other => other.map_err(Into::into),
        }
    }

    /// On macOS, both flushes of the standard library use `F_FULLFSYNC`, which also empties the
    /// drive's cache.
    fn sync_data(&self) -> io::Result<()> {
        Self::sync_data(self).inspect(|()| watchdog::beat())
    }

    fn sync_all(&self) -> io::Result<()> {
        Self::sync_all(self).inspect(|()| watchdog::beat())
    }
}

impl FileSystem for RealFiles {
    fn open_read(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(File::open(path)?))
    }

    fn open_write(&self, path: &Path, how: Open) -> io::Result<Box<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.write(true).mode(mode_in(parent(path)));
        match how {
            Open::New => options.create_new(true),
            Open::Empty => options.create(true).truncate(true),
            Open::Existing => &mut options,
        };
        match options.open(path) {
            Err(error) if is_denied(&error) && path.is_file() => {
                take_ownership(path)?;
                Ok(Box::new(options.open(path)?))
            }
            file => Ok(Box::new(file?)),
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let names = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.file_name()));
        // A name that is not UTF-8 is not one of our files.
        names
            .filter_map(|name| name.map(|name| name.into_string().ok()).transpose())
            .collect()
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        match DiskFile::sync_all(&File::open(dir)?) {
            Err(error) if is_unsupported(&error) => Ok(()),
            flushed => flushed,
        }
    }

    fn weakness(&self, dir: &Path) -> Option<&'static str> {
        let flushed = File::open(dir).and_then(|it| it.sync_all());
        let locked = File::open(dir.join(LOCK_FILE)).map(|it| it.try_lock_shared());
        match (flushed, locked) {
            (Err(error), _) if is_unsupported(&error) => {
                Some("cannot flush a directory, so a power failure may lose acknowledged writes")
            }
            (_, Ok(Err(TryLockError::Error(error)))) if is_unsupported(&error) => {
                Some("has no locks, so a second server could damage the data")
            }
            _ => None,
        }
    }

    fn is_dir(&self, path: &Path) -> bool {
        path.is_dir()
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        create_private_dirs(path)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(dir)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn canonical(&self, path: &Path) -> io::Result<PathBuf> {
        path.canonicalize()
    }

    /// No tool can set the time of creation. NFS has none, but its inode numbers last.
    fn birth(&self, path: &Path) -> io::Result<u64> {
        let data = fs::metadata(path)?;
        let created = data
            .created()
            .ok()
            .and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let created = created.filter(|since| !since.is_zero());
        Ok(created.map_or(data.ino(), |since| since.as_nanos() as u64))
    }

    fn touch(&self, path: &Path) -> io::Result<()> {
        let now = Timespec {
            tv_sec: 0,
            tv_nsec: UTIME_NOW,
        };
        let times = Timestamps {
            last_access: now,
            last_modification: now,
        };
        Ok(utimensat(CWD, path, &times, AtFlags::empty())?)
    }

    fn lock(&self, path: &Path) -> Result<Lock, StorageError> {
        let dir = parent(path);
        let hold = |file: io::Result<File>| {
            let file = file.map_err(StorageError::io("lock", path))?;
            match file.try_lock() {
                Ok(()) => Ok(file),
                // Some file systems lock files, but no directories. `weakness` tells the others.
                Err(TryLockError::Error(error)) if is_unsupported(&error) => Ok(file),
                Err(TryLockError::WouldBlock) => Err(StorageError::Locked {
                    dir: dir.to_owned(),
                    lock: path.to_owned(),
                    // Without the holder's process id, the message is only less helpful.
                    holder: fs::read_to_string(path).unwrap_or_default(),
                }),
                Err(TryLockError::Error(e)) => Err(StorageError::io("lock", path)(e)),
            }
        };
        // NFS locks only files that are open for writing. The directory's own lock is for users who
        // may not write there.
        let opened = OpenOptions::new()
            .create(true)
            .write(true)
            .truncate(false)
            .open(path);
        if opened.as_ref().is_err_and(is_denied) {
            let places = [path, dir].into_iter().filter(|place| place.exists());
            return places
                .map(|place| hold(File::open(place)))
                .collect::<Result<_, _>>()
                .map(Lock);
        }
        let mut file = hold(Ok(opened.map_err(StorageError::io("create", path))?))?;
        let of_dir = match hold(File::open(dir)) {
            Err(error @ StorageError::Locked { .. }) => return Err(error),
            // Where directories cannot be locked, no other server relies on that.
            held => held.ok(),
        };
        let written = file
            .set_len(0)
            .and_then(|()| writeln!(file, "{}", std::process::id()))
            .map_err(StorageError::io("write", path));
        match written {
            // The process id only makes a message more helpful, so a server can start on a full
            // disk without it.
            Err(error) if !error.is_full() => Err(error),
            _ => Ok(Lock(of_dir.into_iter().chain([file]).collect())),
        }
    }
}

/// True if the file system lacks the call, as opposed to a call that has failed. The shared folders
/// of virtual machines answer a directory's flush with EINVAL, and NFS without its lock service
/// answers a lock with ENOLCK.
fn is_unsupported(error: &io::Error) -> bool {
    let lacks = [
        Errno::INVAL,
        Errno::NOLCK,
        Errno::NOSYS,
        Errno::NOTSUP,
        Errno::OPNOTSUPP,
    ];
    Errno::from_io_error(error).is_some_and(|errno| lacks.contains(&errno))
}

fn is_denied(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem
    )
}

/// Replaces a file that this user may only read by a copy, durably. One start as root leaves such
/// files.
fn take_ownership(path: &Path) -> io::Result<()> {
    // Apache would take `log.1.tmp` for a log file.
    let name = path.file_name().unwrap_or_default().display();
    let tmp = path.with_file_name(format!(".copy-of.{name}"));
    let mut old = File::open(path)?;
    let mode = old.metadata()?.mode() & 0o666 | 0o600;
    let mut copy = OpenOptions::new()
        .create(true)
        .write(true)
        .truncate(true)
        .mode(mode)
        .open(&tmp)?;
    if let Err(error) = io::copy(&mut old, &mut copy).and_then(|_| DiskFile::sync_all(&copy)) {
        fs::remove_file(&tmp)?;
        return Err(error);
    }
    fs::rename(&tmp, path)?;
    tracing::warn!(file = %path.display(), "this user may not write to the file: replaced it by a copy");
    RealFiles.sync_dir(parent(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn a_directory_that_cannot_be_flushed_is_no_error() {
        let refusal = File::open("/proc").unwrap().sync_all().unwrap_err();
        assert!(is_unsupported(&refusal), "{refusal}");
        RealFiles.sync_dir(Path::new("/proc")).unwrap();
    }

    #[test]
    fn a_lock_ends_though_a_child_still_shares_its_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let lock = RealFiles.lock(&path).unwrap();
        let _shared = Vec::from_iter(lock.0.iter().map(|it| it.try_clone().unwrap()));
        assert!(RealFiles.lock(&path).is_err());
        drop(lock);
        RealFiles.lock(&path).unwrap();
    }

    #[test]
    fn a_call_that_has_failed_does_not_pass_for_one_that_is_lacking() {
        for errno in [Errno::IO, Errno::NOSPC, Errno::ROFS, Errno::STALE] {
            assert!(!is_unsupported(&errno.into()), "{errno}");
        }
        assert!(is_unsupported(&Errno::NOLCK.into()));
    }

    #[test]
    fn new_files_are_closed_to_others_and_to_a_group_that_was_not_given_the_folder() {
        use std::os::unix::fs::PermissionsExt;

        for (given, is_shared) in [(0o755, false), (0o2755, true), (0o775, true)] {
            let root = tempfile::tempdir().unwrap();
            fs::set_permissions(&root, fs::Permissions::from_mode(given)).unwrap();
            let log = root.path().join("version-2/log.1");
            RealFiles.create_dir_all(parent(&log)).unwrap();
            RealFiles.open_write(&log, Open::New).unwrap();
            for path in [parent(&log), &log] {
                let mode = fs::metadata(path).unwrap().mode();
                assert_eq!(
                    (mode & 0o007, mode & 0o040 != 0),
                    (0, is_shared),
                    "{given:o}"
                );
            }
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod weakness {
    use super::*;

    #[test]
    fn a_file_system_that_cannot_flush_a_directory_is_named() {
        assert!(RealFiles.weakness(Path::new("/proc")).is_some());
        assert_eq!(RealFiles.weakness(&std::env::temp_dir()), None);
    }
}
