//! Keeps the note that this server's tree differs from its leader's. It is only for the alert, so
//! the driver never waits for it.

use tokio::task::JoinHandle;

use crate::disk::Disk;
use crate::metrics::Metrics;
use crate::storage::snapshot::disputed;
use crate::storage::{StorageError, mismatch};

/// The state of the note.
#[derive(Default)]
pub(super) struct MismatchNote {
    is_there: bool,
    /// The last change. The next one waits for it.
    writing: Option<JoinHandle<()>>,
}

impl MismatchNote {
    /// Reads the note, and lets the alert fire if it is there, or a disputed tree.
    pub(super) fn recall(disk: Option<&Disk>, metrics: &Metrics) -> Result<Self, StorageError> {
        let is_noted = |disk: &Disk| mismatch::is_noted(disk.dirs().snap_dir());
        let is_there = disk.map_or(Ok(false), is_noted)?;
        // A server that repairs itself has passed its count on.
        if is_there && metrics.counted.digest_mismatches.get() == 0 {
            metrics.counted.digest_mismatches.add(1);
            tracing::warn!(
                "Digests are not matching: before this start, this server's tree differed from its leader's. See the runbook ZooKeeperDigestMismatch"
            );
        }
        let kept = |disk: &Disk| disputed::kept(disk.dirs().snap_dir());
        for file in disk.map_or(Ok(Vec::new()), kept)? {
            metrics.counted.digest_mismatches.add(1);
            tracing::warn!(
                "Digests are not matching: a leader's snapshot has contradicted the tree in {}. See the runbook ZooKeeperDigestMismatch, and then remove that file",
                file.display()
            );
        }
        Ok(Self {
            is_there,
            writing: None,
        })
    }

    pub(super) fn set(&mut self, disk: Option<&Disk>, has_mismatch: bool) {
        let Some(disk) = disk.filter(|_| self.is_there != has_mismatch) else {
            return;
        };
        self.is_there = has_mismatch;
        let (dir, before) = (disk.dirs().snap_dir().clone(), self.writing.take());
        let write = move || {
            if let Err(error) = mismatch::note(&dir, has_mismatch) {
                tracing::warn!(%error, "cannot note if the digests match, so their alert may be wrong after a restart; check the disk");
            }
        };
        self.writing = Some(tokio::spawn(async move {
            // Each of them reports its own failure.
            if let Some(before) = before {
                let _ = before.await;
            }
            let _ = tokio::task::spawn_blocking(write).await;
        }));
    }
}
