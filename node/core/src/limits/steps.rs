//! Limits that keep each step of the server's one deciding thread short.

use std::time::Duration;

use super::LEVELS_PER_OPERATION;

/// An ephemeral node counts towards `ephemeralLimitInKb` with its path, but with at least this many
/// bytes. A session's nodes are all deleted in one step, so their number and their size must be
/// limited.
pub const EPHEMERAL_BYTES: usize = 200;

/// The bytes that an ephemeral node counts for, if its path has these `bytes` and `levels`. As in a
/// `multi`, each level is looked up.
#[must_use]
pub fn ephemeral_weight(bytes: usize, levels: usize) -> usize {
    let of_levels = levels * EPHEMERAL_BYTES / LEVELS_PER_OPERATION;
    EPHEMERAL_BYTES.max(bytes).max(of_levels)
}

/// Once the sessions that end in one tick have had this many ephemeral nodes, the others wait for a
/// moment. Otherwise the leader's next ping could be so late that its followers look for another
/// leader.
pub const NODES_PER_TICK: usize = 2_000;

/// The ended sessions that a leader can tell from local ones. They take about 8 MB.
pub const ENDED_SESSIONS: usize = 250_000;

/// The most containers and TTL nodes that the leader deletes at once, whatever may be deleted per
/// minute. Deleting hundreds of thousands would keep its followers waiting for so long that they
/// look for another leader, which would begin with the same ones again.
pub const EXPIRED_AT_ONCE: u64 = 1_000;

/// No more are deleted at once after their paths have reached this many bytes.
pub const EXPIRED_BYTES: usize = 128 * 1024;

/// The most containers and TTL nodes examined at once.
pub const EXAMINED_AT_ONCE: usize = 20_000;

/// The most bytes of proposals in flight for which a leader works out the tree's digest. It does so
/// in one step.
pub const FORECAST_BYTES: usize = 512 * 1024;

/// Maximum number of messages in a batch of the driver.
pub const BATCH_MESSAGES: usize = 512;

/// Maximum number of proposals and commits that a learner takes in one step.
pub const BATCH_PACKETS: usize = 128;

/// A learner whose recent transactions are larger than this together takes one packet at a time.
pub const BATCH_HISTORY_BYTES: usize = 1024 * 1024;

/// Time after which a batch of the driver ends before its last message. Messages can hold hundreds
/// of megabytes, and the other servers would take this one for dead. No batch should take more than
/// 20 ms, and its last message may need most of that.
pub const BATCH_TIME: Duration = Duration::from_millis(5);

/// Maximum number of changes to the tree under one lock, unless they belong to one transaction. The
/// driver also looks at the clock after each transaction, because it may have thousands of
/// watchers.
pub const BATCH_CHANGES: usize = 100;
