//! The directories of a server: finds or creates them, and makes sure that no other process uses
//! them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::files::{Dir, FileSystem, LOCK_FILE, Lock, RealFiles, parent};

/// The directory below `dataDir` and `dataLogDir` that names the version of the file formats.
pub const VERSION_DIR: &str = "version-2";

/// A seed leaves a folder in `dataDir`, whose name is this and its token.
pub const SEED_PREFIX: &str = "seed.";

/// True if a seed has written this `dataDir` at some time.
pub fn was_seeded(data_dir: &Dir) -> Result<bool, StorageError> {
    let names = data_dir.names()?;
    Ok(names.iter().any(|name| name.starts_with(SEED_PREFIX)))
}

/// The directories of one server. While this value lives, no other process of this program can open
/// them.
#[derive(Debug)]
pub struct DataDirs {
    data_dir: PathBuf,
    snap_dir: Dir,
    log_dir: Dir,
    _locks: Vec<Lock>,
}

impl DataDirs {
    /// Creates the directories as needed (if `autocreate`), checks them, and locks them.
    pub fn open(
        data_dir: &Path,
        data_log_dir: &Path,
        autocreate: bool,
    ) -> Result<Self, StorageError> {
        Self::open_on(Arc::new(RealFiles), data_dir, data_log_dir, autocreate)
    }

    /// Like [`open`](Self::open), on any file system.
    pub fn open_on(
        files: Arc<dyn FileSystem>,
        data_dir: &Path,
        data_log_dir: &Path,
        autocreate: bool,
    ) -> Result<Self, StorageError> {
        let snap_dir = Dir::new(files.clone(), data_dir.join(VERSION_DIR));
        let log_dir = Dir::new(files.clone(), data_log_dir.join(VERSION_DIR));
        for dir in [snap_dir.path(), log_dir.path()] {
            if !files.is_dir(dir) {
                if !autocreate {
                    return Err(StorageError::DirectoryMissing {
                        path: dir.to_owned(),
                    });
                }
                files
                    .create_dir_all(dir)
                    .map_err(StorageError::io("create the directory", dir))?;
                let data_dir = parent(dir);
                Dir::new(files.clone(), data_dir).sync()?;
                Dir::new(files.clone(), parent(data_dir)).sync()?;
            }
        }
        let lock = |dir: &Path| files.lock(&dir.join(LOCK_FILE));
        let mut locks = vec![lock(data_dir)?];
        if !same_dir(files.as_ref(), data_dir, data_log_dir) {
            locks.push(lock(data_log_dir)?);
            refuse_strays(&snap_dir, LOG)?;
            refuse_strays(&log_dir, SNAPSHOT)?;
        }
        Ok(Self {
            data_dir: data_dir.to_owned(),
            snap_dir,
            log_dir,
            _locks: locks,
        })
    }

    /// `dataDir`, which holds `myid`.
    #[must_use]
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// Directory of the snapshots and the epoch files.
    #[must_use]
    pub fn snap_dir(&self) -> &Dir {
        &self.snap_dir
    }

    /// Directory of the transaction log.
    #[must_use]
    pub fn log_dir(&self) -> &Dir {
        &self.log_dir
    }

    /// True if log and snapshots are in different directories.
    pub(crate) fn are_apart(&self) -> bool {
        let files = self.log_dir.files().as_ref();
        !same_dir(files, self.snap_dir.path(), self.log_dir.path())
    }
}

/// True if two paths lead to the same directory.
fn same_dir(files: &dyn FileSystem, a: &Path, b: &Path) -> bool {
    match (files.canonical(a), files.canonical(b)) {
        (Ok(a), Ok(b)) => a == b,
        _ => a == b,
    }
}

fn refuse_strays(dir: &Dir, prefix: &'static str) -> Result<(), StorageError> {
    match list(dir, prefix)?.pop() {
        Some(file) => Err(StorageError::WrongDirectory { path: file.path }),
        None => Ok(()),
    }
}

/// The prefix of log files' names.
pub(crate) const LOG: &str = "log.";

/// The prefix of snapshots' names.
pub const SNAPSHOT: &str = "snapshot.";

/// A log file or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataFile {
    /// The zxid in its name: a log file's first transaction, or the last one when a snapshot was
    /// begun.
    pub zxid: Zxid,
    /// Path of the file.
    pub path: PathBuf,
}

/// The log files of a directory, oldest first.
pub fn log_files(dir: &Dir) -> Result<Vec<DataFile>, StorageError> {
    list(dir, LOG)
}

/// The snapshots of a directory, including compressed ones, oldest first.
pub fn snapshot_files(dir: &Dir) -> Result<Vec<DataFile>, StorageError> {
    list(dir, SNAPSHOT)
}

fn list(dir: &Dir, prefix: &'static str) -> Result<Vec<DataFile>, StorageError> {
    let mut files = Vec::new();
    for name in dir.names()? {
        if let Some(zxid) = zxid_of(&name, prefix) {
            let path = dir.join(name);
            files.push(DataFile { zxid, path });
        }
    }
    files.sort_by(|a, b| (a.zxid, &a.path).cmp(&(b.zxid, &b.path)));
    Ok(files)
}

/// The zxid in a file's name: `log.1f`, `snapshot.1f`, `snapshot.1f.gz`.
pub(crate) fn zxid_of(name: &str, prefix: &str) -> Option<Zxid> {
    let rest = name.strip_prefix(prefix)?;
    let hex = match prefix {
        SNAPSHOT => rest
            .strip_suffix(".gz")
            .or_else(|| rest.strip_suffix(".snappy"))
            .unwrap_or(rest),
        _ => rest,
    };
    u64::from_str_radix(hex, 16)
        .ok()
        .filter(|_| !hex.starts_with('+'))
        .map(|zxid| Zxid(zxid.cast_signed()))
}

/// The path of a log file or snapshot, as Apache names it.
pub fn data_path(dir: &Dir, prefix: &str, zxid: Zxid) -> PathBuf {
    dir.join(format!("{prefix}{:x}", zxid.0))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn file_names_hold_their_zxid_in_hex() {
        assert_eq!(zxid_of("log.100000001", LOG), Some(Zxid(0x1_0000_0001)));
        assert_eq!(zxid_of("snapshot.43.gz", SNAPSHOT), Some(Zxid(0x43)));
        assert_eq!(zxid_of("snapshot.43.snappy", SNAPSHOT), Some(Zxid(0x43)));
        for name in ["log.", "log.1.tmp", "log.+1", "catalog.1", "snapshot.1.zip"] {
            assert_eq!(
                zxid_of(name, LOG).or_else(|| zxid_of(name, SNAPSHOT)),
                None,
                "{name}"
            );
        }
    }

    #[test]
    fn two_processes_never_share_a_data_directory() {
        let dir = tempfile::tempdir().unwrap();
        let open = || DataDirs::open(dir.path(), dir.path(), true);
        let first = open().unwrap();
        let message = open().unwrap_err().to_string();
        assert!(
            message.contains("belongs to another running server"),
            "{message}"
        );
        assert!(
            message.ends_with(&format!("by process {}", std::process::id())),
            "{message}"
        );
        drop(first);
        open().unwrap();
    }

    #[test]
    fn a_missing_directory_is_only_created_when_allowed() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("a/b");
        let error = DataDirs::open(&data, &data, false).unwrap_err();
        assert!(
            error.to_string().contains("datadir.autocreate=false"),
            "{error}"
        );
        DataDirs::open(&data, &data, true).unwrap();
        assert!(data.join("version-2").is_dir());
    }

    #[test]
    fn snapshots_in_a_separate_log_directory_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let (data, log) = (dir.path().join("data"), dir.path().join("log"));
        drop(DataDirs::open(&data, &log, true).unwrap());
        fs::write(log.join("version-2/snapshot.5"), b"").unwrap();
        let error = DataDirs::open(&data, &log, true).unwrap_err();
        assert!(
            error
                .to_string()
                .contains("snapshot.5 is in the wrong directory"),
            "{error}"
        );
    }
}
