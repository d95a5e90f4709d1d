//! Tells from the servers' files when they write snapshots, which disturb a measurement.

use std::fs;
use std::time::{Duration, SystemTime};

use anyhow::Result;

use e2e::servers::{Ensemble, MAX_WAIT, wait_for};

/// Waits until no server has written to a snapshot for a second. Otherwise a restart would replay
/// the log that filled the tree.
pub(crate) fn finish(ensemble: &Ensemble) -> Result<()> {
    wait_for("the snapshots", 4 * MAX_WAIT, || {
        let recent = written_since(ensemble, SystemTime::now() - Duration::from_secs(1))?;
        Ok((recent == 0).then_some(()))
    })
}

/// Number of snapshot files that all servers have written to since `start`.
pub(crate) fn written_since(ensemble: &Ensemble, start: SystemTime) -> Result<usize> {
    let mut count = 0;
    for server in &ensemble.servers {
        for file in fs::read_dir(server.data_dir().join("version-2"))?.flatten() {
            let modified = file.metadata().and_then(|metadata| metadata.modified());
            let is_snapshot = file.file_name().to_string_lossy().contains("snapshot");
            count += usize::from(is_snapshot && modified.is_ok_and(|time| time > start));
        }
    }
    Ok(count)
}
