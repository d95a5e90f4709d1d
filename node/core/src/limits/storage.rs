//! Limits of the log, the snapshots and the other files.

use std::time::Duration;

/// The most bytes of transactions to write together for one fsync.
pub const LOG_BATCH_BYTES: usize = 4 * 1024 * 1024;

/// Zeros that are written ahead of small batches in the log. Their flushes then need not record
/// that new blocks are in use.
pub const LOG_ZEROS_BYTES: usize = 256 * 1024;

/// Bytes of transactions that may wait for space on a full disk. Beyond that the process ends. At
/// half of it, a learner leaves its leader, which then sends it no more.
pub const FULL_DISK_BYTES: usize = 256 * 1024 * 1024;

/// How long after an election to flush the epoch files. By then, the clients that waited for the
/// election are served.
pub const EPOCH_FILES_FLUSH: Duration = Duration::from_secs(1);

/// How long to wait before checking again if a full disk has space.
pub const FULL_DISK_PAUSE: Duration = Duration::from_millis(200);

/// The log's disk counts as stuck if no flush of an operation has ended for this long, in ms. A
/// leader then hands over.
pub const DISK_STUCK_MS: u64 = 3_000;

/// How far, in bytes, the remains of one unflushed batch can reach beyond a broken record, not
/// counting that record itself. Valid data further on was flushed earlier, so the log is damaged
/// and not just torn by a crash. Far larger than [`LOG_BATCH_BYTES`], since the log may come from
/// another server.
pub const TORN_TAIL_BYTES: usize = 32 * 1024 * 1024;

/// Deleted log files whose end is remembered. Cleanups delete more over time, but the older ones
/// are not needed.
pub const LOG_FILES_GONE: usize = 1000;

/// The most bytes of a snapshot to read or write at once.
pub const SNAPSHOT_CHUNK_BYTES: usize = 64 * 1024;

/// A periodic snapshot is flushed in steps of this size. A flush of the log may have to wait for
/// all of it.
pub const SNAPSHOT_STEP_BYTES: usize = 1024 * 1024;

/// The longest pause after such a step.
pub const SNAPSHOT_PAUSE: Duration = Duration::from_millis(20);

/// Snapshots to try at startup, newest first, until one loads.
pub const SNAPSHOT_CANDIDATES: usize = 100;

/// The most bytes of `zoo.cfg` or of a dynamic configuration file.
pub const CONFIG_FILE_BYTES: u64 = 1024 * 1024;

/// The histories that a server keeps because a leader has lacked some of their commits.
pub const KEPT_HISTORIES: usize = 3;
