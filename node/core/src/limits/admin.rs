//! Limits of logs, metrics, four-letter words, the AdminServer, backups and `zke top`.

use std::time::Duration;

/// How long to wait before logging the same limit again.
pub const LOG_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The most characters about the caller in such a line.
pub const LOGGED_CHARACTERS: usize = 500;

/// The log warns of data or a list of children above this size. It is half of a Java client's
/// default `jute.maxbuffer`.
pub const WARNED_BYTES: usize = 512 * 1024;

/// Connections to the metrics port, and to the AdminServer.
pub const METRICS_CONNECTIONS: usize = 32;

/// The most values of a metric's label `key`. Clients choose them by the names of their nodes.
pub const METRIC_KEYS: usize = 100;

/// The most nodes below `/zookeeper/quota` that are looked at for the metrics.
pub const METRIC_QUOTA_NODES: usize = 1_000;

/// The most watches that `wchc` and `wchp` list. Writes wait meanwhile.
pub const LISTED_WATCHES: usize = 50_000;

/// The most bytes that these watches may count for, or the ephemeral nodes in a `dump`.
pub const LISTED_BYTES: usize = 16 * 1024 * 1024;

/// The most bytes of large answers that the AdminServer keeps for callers who have not read them
/// yet.
pub const ADMIN_UNREAD_BYTES: usize = 64 * 1024 * 1024;

/// The largest snapshot that the AdminServer restores. Its tree is in memory beside the server's
/// own.
pub const RESTORE_BYTES: u64 = 8 << 30;

/// The writes of a restore that wait for their commits at a time, in bytes.
pub const RESTORE_BATCH_BYTES: usize = 128 * 1024;

/// The same for a restore by a client, which may be far away.
pub const RESTORE_WINDOW_BYTES: usize = 4 * 1024 * 1024;

/// The longest wait of a restore for the leader's answer.
pub const RESTORE_TIME_LIMIT: Duration = Duration::from_secs(20);

/// How often a restore asks if the old sessions have ended.
pub const RESTORE_POLL: Duration = Duration::from_millis(200);

/// The size of a part of a snapshot or of the log, as the superuser reads them.
pub const SHIPPED_BYTES: usize = 512 * 1024;

/// The snapshots that a server sends at a time, and the parts of its log that it reads at a time.
pub const SHIPPING_READERS: usize = 4;

/// How long such a request waits for its turn, and for the flush of what is applied.
pub const SHIPPING_WAIT: Duration = Duration::from_secs(2);

/// How long the disk may take for a part, and the reader of a snapshot to ask for the next.
pub const SHIPPING_TIME_LIMIT: Duration = Duration::from_secs(30);

/// The sampled requests that a server keeps for `zke top`.
pub const SAMPLES: usize = 2048;

/// The part of a path that a sample keeps.
pub const SAMPLED_PATH_BYTES: usize = 256;

/// The longest time for which samples may be asked.
pub const SAMPLING_WINDOW_MS: u64 = 60_000;

/// The clients with the most watches that a server names, and those with the most ephemeral nodes.
pub const LISTED_HOLDERS: usize = 100;

/// The most bytes of the server's log that may wait for standard error. Older lines are dropped and
/// counted.
pub const LOG_OUTPUT_BYTES: usize = 1024 * 1024;

/// The most bytes of the audit log that may wait to be written. Further lines are dropped and
/// counted.
pub const AUDIT_BYTES: usize = 16 * 1024 * 1024;
