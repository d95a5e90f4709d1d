//! Limits of replies and events on their way to a client.

/// Reply bytes that may wait on one connection. While the socket accepts no more, no further
/// request is answered. So a client that does not read its replies costs this much plus one reply.
pub const OUTBOX_PAUSE_BYTES: usize = 256 * 1024;

/// Once a connection's buffer has this many bytes, further events and answers to writes begin
/// another one.
pub const OUTBOX_PIECE_BYTES: usize = 8 * 1024;

/// From this size on, the readers of a value share one copy of the reply. A smaller one is copied
/// sooner than it is looked up.
pub const SHARED_REPLY_BYTES: usize = 64 * 1024;

/// From this many children on, the readers of a list share its encoding. The walk takes a cache
/// miss or two for each child.
pub const SHARED_REPLY_CHILDREN: usize = 100;

/// Shared replies may take the clients' memory divided by this.
pub const SHARED_REPLIES_PART: usize = 8;

/// The largest buffer that a connection keeps after everything is sent.
pub const OUTBOX_KEPT_BYTES: usize = 16 * 1024;

/// The most bytes of names and data in a list of children or in the reply to a `multiRead`, if all
/// clients together may use `client_memory` and a request may have `frame_max` bytes. The length of
/// a frame has 31 bits.
#[must_use]
pub fn answer_bytes(client_memory: usize, frame_max: usize) -> usize {
    (client_memory / 2)
        .max(frame_max.saturating_mul(ANSWER_FRAMES))
        .min(1 << 30)
}

/// Such a reply may have this multiple of `jute.maxbuffer`, however little memory the clients have.
pub const ANSWER_FRAMES: usize = 4;

/// Up to this size, such a reply is made in one step.
pub const LIST_BYTES: usize = ANSWER_FRAMES * 1024 * 1024;

/// The most bytes of ClickHouse's lists in one reply, if they look at each child. Those cannot be
/// made in pieces.
pub const DETAILED_LIST_BYTES: usize = 8 * LIST_BYTES;

/// A child counts for at least this many of those bytes. So one step lists about 200,000.
pub const CHILD_BYTES: usize = 20;

/// A longer reply is made in pieces of this size, and others are served in between.
pub const ANSWER_PIECE_BYTES: usize = OUTBOX_PAUSE_BYTES;

/// A connection with this many unsent reply and event bytes is closed. Events come without a
/// request, so pausing its requests does not limit them.
pub const OUTBOX_CLOSE_BYTES: usize = 64 * 1024 * 1024;
