//! Writes snapshots on a thread of their own, while the tree changes.

use std::time::Instant;

use anyhow::{Context, anyhow};
use node_core::budget::Share;
use node_core::limits;
use node_core::server::DiskReport;
use node_core::zxid::Zxid;

use super::Disk;
use crate::inbox::Message;
use crate::shared::{ActiveSnapshot, Shared};
use crate::status::Stage;
use crate::storage::dirs::DataDirs;
use crate::storage::snapshot::received::ReceivedFile;
use crate::storage::snapshot::{SnapshotTrailer, SnapshotWriter};
use crate::storage::{StorageError, log_place};

/// The reason for writing a snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// It shortens the next recovery. The server can go on without it.
    Periodic,
    /// It replaces the whole history when it is installed.
    Replacement,
}

impl Disk {
    pub(super) fn write_in_background(&mut self, purpose: Purpose) {
        let snapshot = self.shared.begin_snapshot();
        let received = self.received.take_if(|_| purpose == Purpose::Replacement);
        let (dirs, shared, report) = (self.dirs.clone(), self.shared.clone(), self.report.clone());
        let (stats, to_driver) = (self.log.stats().clone(), report.clone());
        let report_full = move |is_full| {
            let waits = is_full && !stats.is_stopping();
            if stats.snapshot_waits(waits) != waits {
                to_driver.send(Message::CheckDisk);
            }
            waits
        };
        tokio::task::spawn_blocking(move || {
            let begun = Instant::now();
            let job = Job {
                dirs: &dirs,
                shared: &shared,
                purpose,
                overtaken: 0,
            };
            let result = match received.is_some_and(|file| job.adopt(file, &snapshot)) {
                true => Ok(Some(snapshot.zxid)),
                false => job.until_done(snapshot, report_full),
            };
            let ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
            match result {
                Ok(Some(zxid)) => {
                    shared.metrics.counted.snapshot_time.time(begun.elapsed());
                    tracing::info!(%zxid, ms, "snapshot written");
                }
                Ok(None) => {}
                Err(_) => shared.metrics.counted.snapshot_errors.add(1),
            }
            report.send(match purpose {
                Purpose::Replacement => replacement(result),
                Purpose::Periodic => periodic(result),
            });
        });
    }
}

struct Job<'a> {
    dirs: &'a DataDirs,
    shared: &'a Shared,
    purpose: Purpose,
    /// The attempts that were given up, because the tree changed faster than it was written.
    overtaken: u32,
}

impl Job<'_> {
    /// Finishes a received file in place of this snapshot. Returns false if the tree must be
    /// written all the same, because it has changed since or the file has failed.
    fn adopt(&self, file: ReceivedFile, snapshot: &ActiveSnapshot) -> bool {
        if file.zxid() != snapshot.zxid {
            return false;
        }
        let finished =
            log_place::renew(self.dirs).and_then(|()| file.finish(self.trailer(snapshot)));
        if let Err(error) = &finished {
            tracing::warn!(%error, "cannot keep the leader's snapshot as it has arrived, so this server writes it again");
        }
        finished.is_ok()
    }

    /// Returns the zxid of the file, or `None` if the tree was replaced in the meantime. If the
    /// snapshot is to replace the whole history, the server needs it, so this retries while the
    /// disk is full, unless `report_full` returns false.
    fn until_done(
        mut self,
        mut snapshot: ActiveSnapshot,
        report_full: impl Fn(bool) -> bool,
    ) -> anyhow::Result<Option<Zxid>> {
        loop {
            let written = self.attempt(&snapshot);
            let is_full = matches!(&written, Err(error) if error.is_full());
            if report_full(self.purpose == Purpose::Replacement && is_full) {
                std::thread::sleep(limits::FULL_DISK_PAUSE);
            } else if written? {
                return Ok(Some(snapshot.zxid));
            } else {
                self.overtaken += 1;
            }
            let Some(again) = snapshot.again() else {
                report_full(false);
                return Ok(None);
            };
            // A replacement always succeeds in the end, because its server takes no more writes
            // once they have used up the log's share of the memory.
            if self.purpose == Purpose::Periodic && self.overtaken == ATTEMPTS {
                return Err(anyhow!(
                    "nodes change faster than the disk takes them; raise the memory limit"
                ));
            }
            snapshot = again;
        }
    }

    /// Returns false if the snapshot was given up. The file does not have its final name then, and
    /// is removed.
    fn attempt(&self, snapshot: &ActiveSnapshot) -> Result<bool, StorageError> {
        let (zxid, dir, storage) = (
            snapshot.zxid,
            self.dirs.snap_dir(),
            &self.shared.config.storage,
        );
        let mut file = match self.purpose {
            Purpose::Replacement => SnapshotWriter::create_new(dir, zxid)?,
            Purpose::Periodic => SnapshotWriter::create_compressed(dir, zxid, storage.compression)?,
        };
        log_place::renew(self.dirs)?;
        let (mut piece, mut unflushed, mut begun) = (Vec::new(), 0, Instant::now());
        // Pages that are not flushed count against a container's limit.
        let unflushed_max = self.shared.budget().of(Share::Log);
        loop {
            let Some(done) = snapshot.chunk(&mut piece) else {
                return Ok(false);
            };
            file.write(&piece)?;
            unflushed += piece.len();
            piece.clear();
            if done {
                break;
            }
            let pauses = unflushed >= limits::SNAPSHOT_STEP_BYTES && !self.is_urgent(zxid);
            if pauses || unflushed >= unflushed_max {
                file.flush()?;
                if pauses {
                    // Clients get the disk, the processor and the tree for three quarters of the
                    // time.
                    std::thread::sleep(limits::SNAPSHOT_PAUSE.min(3 * begun.elapsed()));
                }
                (unflushed, begun) = (0, Instant::now());
            }
        }
        file.finish(self.trailer(snapshot))?;
        Ok(true)
    }

    fn trailer(&self, snapshot: &ActiveSnapshot) -> SnapshotTrailer {
        let with_last_zxid = self.shared.config.storage.serialize_last_zxid;
        SnapshotTrailer::new(snapshot.zxid, snapshot.digest, with_last_zxid)
    }

    fn is_urgent(&self, of: Zxid) -> bool {
        let last = self.shared.replica.read().last_zxid();
        self.purpose == Purpose::Replacement
            || last.counter().saturating_sub(of.counter()) > WRITES_WITH_PAUSES
            || self.overtaken > 0
            || self.shared.status.lock().stage != Stage::Running
    }
}

/// The result of writing a snapshot that replaces the history.
fn replacement(result: anyhow::Result<Option<Zxid>>) -> Message {
    match result.context("cannot write a snapshot that this server depends on") {
        Ok(zxid) => Message::Disk(DiskReport::ReplacementWritten(zxid)),
        Err(error) => Message::Failed(error),
    }
}

/// The result of writing a periodic snapshot.
fn periodic(result: anyhow::Result<Option<Zxid>>) -> Message {
    if let Err(error) = &result {
        tracing::error!(%error, "could not write a snapshot; nothing is lost, because the log has everything, and this server retries in a minute");
    }
    Message::Disk(DiskReport::SnapshotEnded(result.is_ok()))
}

/// A snapshot stops pausing after so many writes. Until it is finished, a start after a crash must
/// replay them on top of the whole log before them.
const WRITES_WITH_PAUSES: u32 = 1_000_000;

/// Attempts at a periodic snapshot. A mass delete overtakes some, but each finds a smaller tree and
/// more room.
const ATTEMPTS: u32 = 10;
