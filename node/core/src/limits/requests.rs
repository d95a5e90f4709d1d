//! Limits of clients' requests: their size, the events that they cause, and how many may wait.

use std::time::Duration;

use super::OUTBOX_CLOSE_BYTES;

/// Bytes of a quota's usage that are parsed for a change. Servers write fewer, but a client can put
/// a megabyte there.
pub const QUOTA_USAGE_BYTES: usize = 256;

/// The most leaders that one request is sent to. If two leaders were lost while they had it, it may
/// be what killed them.
pub const LEADERS_PER_REQUEST: u8 = 2;

/// Operations of one `multi` or `multiRead`, if a request may have `frame_max` bytes. The smallest
/// operation has 14 bytes, so all fit whose paths are valid. A leader can get more from a server
/// with a larger `jute.maxbuffer`.
#[must_use]
pub fn multi_operations(frame_max: usize) -> usize {
    frame_max.max(1_000_000) / 14
}

/// The bytes and the operations that a `multiRead` may have at least with `clickHouseExtensions`.
/// ClickHouse never splits one, and drops its session if one is refused. No read is logged or
/// forwarded, so the other servers need not agree.
pub const MULTI_READ: (usize, usize) = (32 * 1024 * 1024, 250_000);

/// A longer `setWatches` is carried out in parts of this size. Any longer request is the last of
/// its batch.
pub const LARGE_REQUEST_BYTES: usize = 64 * 1024;

/// A list of more children than this is costly, like a large request: it lets the small requests of
/// other clients go first.
pub const LONG_LIST: usize = 2_000;

/// In the leader's queue, a write counts once more for this many of its bytes.
pub const WRITE_WEIGHT_BYTES: usize = 16 * 1024;

/// The same for a `multi`, whose cost is in its operations.
pub const MULTI_WEIGHT_BYTES: usize = 256;

/// The most that a write counts there. Each other session may get this many small writes done
/// before it.
pub const WEIGHT: usize = 64;

/// Watch events that one transaction may cause on one server. A `multi` of 10,000 changes below a
/// thousand recursive watches would cause 10 million. The clients that miss events lose their
/// connections, and catch up as after any other lost connection.
///
/// This is the default of `watchEventLimit`. A multiple of it multiplies the other limits on
/// events, too.
pub const TRANSACTION_EVENTS: usize = 1_000_000;

/// The same for the bytes of the paths in these events, beyond the first
/// [`LONG_TEXT_BYTES`](super::LONG_TEXT_BYTES) of each.
pub const TRANSACTION_EVENT_BYTES: usize = 16 * 1024 * 1024;

/// The same for the watches that are examined and cause no event, because they are of another kind,
/// or of the same connection. As many again are examined to find the connections that miss events.
/// Beyond that, all connections with watches are closed.
pub const TRANSACTION_WATCHES: u64 = 2_000_000;

/// A recursive watch counts as this many of them, because those on all levels of a path are sorted
/// to find each connection once.
pub const RECURSIVE_WATCH_WEIGHT: usize = 5;

/// The time allowed for applying a backlog of committed transactions. After that, connections with
/// watches are closed. The other servers do not have to send these events, so they would commit
/// more until this one runs out of memory.
pub const BACKLOG: Duration = Duration::from_secs(2);

/// Unanswered requests of one connection. At this number, its socket is not read any more.
pub const CONNECTION_OUTSTANDING: usize = 1_000;

/// The most that the reads between the unanswered writes of one connection may
/// [cost](crate::replica::cost). Sending that much takes longer than a commit, so a longer pipeline
/// would gain little.
pub const PIPELINED_READ_BYTES: usize = OUTBOX_CLOSE_BYTES / 4;

/// The same for all connections. A commit of another client may wait for all of it.
pub const ALL_PIPELINED_READ_BYTES: usize = 4 * PIPELINED_READ_BYTES;

/// Other clients can make such reads costlier while they wait. This much growth is borne in one
/// [backlog](BACKLOG) of commits. That is 500 nodes which have grown from nothing to their largest
/// size.
pub const PIPELINED_GROWTH_BYTES: usize = 512 * 1024 * 1024;

/// Bytes of write requests that may wait for their commits, on all connections together, including
/// the memory that decoding and `auth` entries add. A small memory allows less.
pub const OUTSTANDING_BYTES: usize = 40 * 1024 * 1024;

/// The same on a server that does not lead. The writes of all these servers wait in the leader's
/// memory, too.
pub const FORWARDED_BYTES: usize = OUTSTANDING_BYTES / 8;

/// Room above these limits for connections that have no write under way. Their small writes are
/// counted apart, so that ordinary clients go on while hundreds of others send a megabyte each.
pub const FIRST_WRITES_BYTES: usize = FORWARDED_BYTES;

/// The approximate memory for an operation of a `multi`, or for an ACL entry, until it is applied.
/// On the wire it can be as small as 20 bytes.
pub const DECODED_PART_BYTES: usize = 256;
