//! The file `initialize`, with which a person declares a server new: it never had any data that it
//! could have lost. Apache's `zkServer-initialize.sh` creates it, in `dataDir` or `dataLogDir`.
//!
//! The declaration holds only until the server has a history. Later the file would vouch for a
//! server whose data is damaged or gone. So it is removed by every start, and when the server gets
//! a history. If it cannot be removed, it never counts.

use std::path::{Path, PathBuf};

use crate::StorageError;
use crate::disk::dirs::DataDirs;
use crate::disk::files::{Dir, parent};

/// The name of the file.
pub const FILE: &str = "initialize";

/// Both places where the file can be, with their directories.
fn places(dirs: &DataDirs) -> [(Dir, PathBuf); 2] {
    [dirs.snap_dir(), dirs.log_dir()].map(|dir| {
        let dir = Dir::new(dir.files().clone(), parent(dir.path()));
        let path = dir.join(FILE);
        (dir, path)
    })
}

fn exists(dir: &Dir, path: &Path) -> bool {
    let opened = dir.files().open_read(path);
    !opened.is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

/// True if there is such a file.
pub(crate) fn is_there(dirs: &DataDirs) -> bool {
    places(dirs).iter().any(|(dir, path)| exists(dir, path))
}

/// Removes the file durably, wherever it is, and logs the reason. Returns true if none is left.
pub(crate) fn remove(dirs: &DataDirs, why: &str) -> Result<bool, StorageError> {
    let mut is_gone = true;
    for (dir, path) in places(dirs) {
        if !exists(&dir, &path) {
            continue;
        }
        let file = path.display();
        match dir.remove(&path) {
            Ok(()) => {
                dir.sync()?;
                tracing::info!(%file, "{why}: removed the file that declares it new");
            }
            Err(error) => {
                is_gone = false;
                tracing::error!(%error, "could not remove the file that declares this server new: it is ignored, remove it yourself");
            }
        }
    }
    Ok(is_gone)
}
