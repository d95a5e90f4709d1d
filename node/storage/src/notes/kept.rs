//! Histories with committed transactions that a leader has lacked.
//!
//! ```text
//! dataDir/diverged.<zxid>/version-2/    the files as they were; the alert fires while they exist
//! dataDir/abandoned.<zxid>/version-2/   the same, if the administrator had accepted the loss
//! ```
//!
//! A log on a disk of its own goes to the same folder in `dataLogDir`. Files are only renamed, so
//! this needs no room. The order to do so is a note, because a crash may interrupt it.

use std::path::PathBuf;

use node_core::limits;
use node_core::zxid::Zxid;

use crate::StorageError;
use crate::disk::dirs::VERSION_DIR;
use crate::disk::files::{Dir, parent};

/// The note that names the folder for the files that the next snapshot replaces.
const ORDER: &str = "zookeeper-node.keep";

const DIVERGED: &str = "diverged.";
const ABANDONED: &str = "abandoned.";

/// Orders the next installation of a snapshot to keep the files, and returns their folder. Beyond
/// the limit, an accepted loss is not kept, and any other is an error.
pub fn order(
    snap_dir: &Dir,
    committed: Zxid,
    is_accepted: bool,
) -> Result<Option<PathBuf>, StorageError> {
    let prefix = if is_accepted { ABANDONED } else { DIVERGED };
    let (data_dir, there) = (above(snap_dir), folders(snap_dir, prefix)?);
    if there.len() >= limits::KEPT_HISTORIES {
        let dir = data_dir.path().to_owned();
        return is_accepted
            .then_some(None)
            .ok_or(StorageError::TooManyKept { dir });
    }
    let mut name = format!("{prefix}{:x}", committed.0);
    while there.contains(&data_dir.join(&name)) {
        name.push_str(".again");
    }
    snap_dir.replace(&snap_dir.join(ORDER), name.as_bytes())?;
    Ok(Some(data_dir.join(name)))
}

/// The folders with losses that nobody has accepted.
pub fn diverged(snap_dir: &Dir) -> Result<Vec<PathBuf>, StorageError> {
    folders(snap_dir, DIVERGED)
}

fn folders(snap_dir: &Dir, prefix: &str) -> Result<Vec<PathBuf>, StorageError> {
    let data_dir = above(snap_dir);
    let names = data_dir.names()?.into_iter();
    let kept = names.filter(|name| name.starts_with(prefix));
    Ok(kept.map(|name| data_dir.join(name)).collect())
}

fn above(dir: &Dir) -> Dir {
    Dir::new(dir.files().clone(), parent(dir.path()))
}

/// The directory to which the files of `dir` go, if there is an order. It is created durably.
pub(crate) fn destination(snap_dir: &Dir, dir: &Dir) -> Result<Option<Dir>, StorageError> {
    let Some(name) = snap_dir.content(ORDER)? else {
        return Ok(None);
    };
    // Whatever has become of the note, the files stay in the data directory.
    let name = String::from_utf8_lossy(&name)
        .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "");
    let name = if name.starts_with(ABANDONED) {
        name
    } else {
        format!("{DIVERGED}{}", name.trim_start_matches(DIVERGED))
    };
    let path = above(dir).join(name).join(VERSION_DIR);
    let created = dir.files().create_dir_all(&path);
    created.map_err(StorageError::io("create the directory", &path))?;
    let kept = Dir::new(dir.files().clone(), path);
    above(&kept).sync()?;
    above(dir).sync()?;
    Ok(Some(kept))
}

/// Removes the order, once it is carried out.
pub(crate) fn finish(snap_dir: &Dir) -> Result<(), StorageError> {
    snap_dir.discard(ORDER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::files::FileSystem;
    use crate::disk::simulated::SimDisk;

    #[test]
    fn beyond_the_limit_only_an_accepted_loss_may_be_deleted() {
        let disk = SimDisk::new();
        let dir = disk.dir("/data/version-2");
        disk.create_dir_all(dir.path()).unwrap();
        for is_accepted in [false, true] {
            for _ in 0..limits::KEPT_HISTORIES {
                assert!(order(&dir, Zxid(7), is_accepted).unwrap().is_some());
                destination(&dir, &dir).unwrap();
                finish(&dir).unwrap();
            }
        }
        assert_eq!(diverged(&dir).unwrap().len(), limits::KEPT_HISTORIES);
        assert!(matches!(order(&dir, Zxid(7), true), Ok(None)));
        let refusal = order(&dir, Zxid(7), false);
        assert!(matches!(refusal, Err(StorageError::TooManyKept { .. })));
    }
}
