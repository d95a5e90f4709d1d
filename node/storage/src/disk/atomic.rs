//! Crash-safe file operations for the rest of the server, on the files of this machine.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use crate::StorageError;
use crate::disk::files::{Dir, FileSystem, Lock, RealFiles, parent, tmp_path};

/// Replaces `path` by a file with `content`. Writes and flushes a temporary file beside it, renames
/// that over `path`, and flushes the directory.
pub fn replace_file(path: &Path, content: &[u8]) -> Result<(), StorageError> {
    Dir::real(parent(path)).replace(path, content)
}

/// Like [`replace_file`], for content with the secrets of the file `model`. Others can read the new
/// file only if they can read that one.
pub fn replace_file_like(model: &Path, path: &Path, content: &[u8]) -> Result<(), StorageError> {
    let mode = fs::metadata(model)
        .map_err(StorageError::io("read", model))?
        .mode()
        & 0o666
        | 0o600;
    let tmp = tmp_path(path);
    // A file that a crash has left may have another mode.
    let created = fs::File::options()
        .create(true)
        .append(true)
        .mode(mode)
        .open(&tmp);
    created
        .and_then(|file| file.set_permissions(Permissions::from_mode(mode)))
        .map_err(StorageError::io("create", &tmp))?;
    replace_file(path, content)
}

/// Flushes a directory, so that created, renamed and removed names survive a crash.
pub fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    Dir::real(dir).sync()
}

/// Locks a directory. The lock ends when the value is dropped, or when the process ends in any way.
pub fn lock_dir(dir: &Path) -> Result<Lock, StorageError> {
    RealFiles.lock(&dir.join(crate::disk::files::LOCK_FILE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_file_stays_private() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("zoo.cfg");
        fs::write(&path, "sessionSecret=old").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o440)).unwrap();
        replace_file_like(&path, &path, b"sessionSecret=new").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o640);
    }
}
