//! Limits of the connections between servers, of elections, and of what a learner is sent.

use std::time::Duration;

/// Connections to the election port, and to the quorum port, whose callers are not identified yet.
pub const PEER_HANDSHAKES: usize = 64;

/// How long a server's address counts without another lookup of its host name.
pub const LOOKUP_KEPT: Duration = Duration::from_secs(10);

/// The least time between two lookups of one host name, however many callers claim to come from
/// there.
pub const LOOKUP_PAUSE: Duration = Duration::from_millis(200);

/// The most bytes of a packet between learner and leader, besides those of a client's request
/// (`jute.maxbuffer`).
pub const QUORUM_PACKET_BYTES: usize = 64 * 1024 * 1024;

/// The same from a site, times the [`scale`](super::scale). Home holds one packet of each member
/// outside its budget. With the default `jute.maxbuffer`, a report on 170,000 sessions fits.
pub const SITE_PACKET_BYTES: usize = 1024 * 1024;

/// How far the epoch promised by a learner may be ahead of its leader's. Epochs have only 32 bits;
/// a learner that could use them up would end all elections.
pub const EPOCHS_AHEAD: i64 = 10_000;

/// The epochs that a promoted standby leaves to its source. That is an election every hour for
/// eleven years.
pub const PROMOTION_EPOCHS: i64 = 100_000;

/// The epochs whose origins a server remembers. One that was away for longer may take a history
/// that has parted from its own for a later state of it.
pub const LINEAGE_EPOCHS: usize = 64;

/// The pause before an identity that could not be saved is tried again.
pub const IDENTITY_RETRY_MS: u64 = 200;

/// How long a refused learner is kept waiting. Apache's would call again at once.
pub const REFUSED_LEARNER_PAUSE: Duration = Duration::from_secs(3);

/// The most bytes of a learner's first packet. The sender is still unknown.
pub const LEARNER_INFO_BYTES: usize = 4 * 1024;

/// The snapshots that one server sends to observers at once. One keeps the link busy while the
/// receiver of the other writes to its disk.
pub const SNAPSHOTS_AT_ONCE: usize = 2;

/// Connections to the quorum port. Each learner needs one. The protocol limits how many may wait to
/// be admitted.
pub const QUORUM_LINKS: usize = 1_024;

/// A learner with this many unsent bytes of committed transactions is disconnected, unless the tree
/// is larger. It then connects again and is synchronized, by a snapshot if necessary.
pub const LEARNER_QUEUE_BYTES: usize = 256 * 1024 * 1024;

/// The most bytes of a DIFF from the log, unless the tree is larger and the learner applies it
/// while it arrives.
pub const LOGGED_DIFF_BYTES: usize = 64 * 1024 * 1024;

/// A site gets a DIFF of this size however small the tree is, because it must hold a snapshot
/// beside its own tree.
pub const SITE_DIFF_BYTES: usize = 8 * 1024 * 1024;

/// How long reading a DIFF may take. The learner hears nothing meanwhile, and gives up after twice
/// this time.
pub const LOGGED_DIFF_TIME: Duration = Duration::from_millis(600);

/// A transaction of this size is sent from the history's own buffer. That costs two system calls
/// more than a copy. But a DIFF can have all of [`COMMITTED_LOG_BYTES`], and a leader sends no ping
/// while it copies that into memory that it has never touched.
pub const LINK_SHARED_BYTES: usize = 16 * 1024;

/// A learner reads this much from its leader before it makes sure that its disk keeps up.
pub const LINK_WINDOW_BYTES: usize = 512 * 1024;

/// The largest buffer that a connection to another server keeps after it was sent.
pub const LINK_KEPT_BYTES: usize = 256 * 1024;

/// Bytes of the committed proposals kept in memory.
pub const COMMITTED_LOG_BYTES: usize = 64 * 1024 * 1024;

/// An election connection counts as broken if sent data is not acknowledged for this long, in ms.
/// That needs both directions, so a connection that works one way only does not last. Leaves time
/// for three retransmissions.
pub const PEER_UNACKNOWLEDGED_MS: u64 = 1_000;

/// The same for the connection to the leader, in ms. Longer, because this connection also breaks
/// when a paused leader stops reading forwarded requests.
pub const LEADER_UNACKNOWLEDGED_MS: u64 = 2_000;

/// How often to probe an idle connection to another server, in s. This is the shortest interval
/// that the system supports. It shows before the next election which servers can be reached.
pub const PEER_PROBE_S: u64 = 1;

/// How often the server with the greater id tries to open a missing election connection to a voter,
/// in ms. This need not be often: a server that wants to vote connects at once.
pub const ELECTION_RECALL_MS: u64 = 1_000;

/// How long connecting to an elected leader may take, in ms, unless `cnxTimeout` is shorter. On any
/// network, a leader that does not answer within half a second counts as unreachable, and the
/// others may be able to elect another.
pub const LEADER_DIAL_MS: u64 = 500;

/// The same with the TLS and SASL that follow, which take several round trips, and maybe a call to
/// the KDC.
pub const SECURE_LEADER_DIAL_MS: u64 = 2_000;

/// The runs of matching digests that a tree remembers. A new one begins whenever it agrees again,
/// as after its leader's repair.
pub const AGREEMENTS: usize = 8;

/// The size of one probe, by which a follower of a slow leader tests its link to another voter. It
/// is small, because on links that are slow for all, one probe delays the leader's packets.
pub const PROBE_BYTES: usize = 32 * 1024;

/// How long a voter waits before it calls one with a greater id again, in ms. A call makes that one
/// drop its connection, so this leaves it the usual `cnxTimeout` to call back.
pub const ELECTION_CALL_BACK_MS: u64 = 5_000;

/// How often a server says that it is alive while its pings or answers are held up. It is longer
/// than the interval of pings, so that a server that is not held up says nothing, and fits four
/// times into the shortest silence.
pub const ALIVE_EVERY: Duration = Duration::from_millis(250);

/// How often to note that a snapshot is still being sent or received.
pub const SNAPSHOT_PROGRESS: Duration = Duration::from_millis(500);

/// How long to wait, after closing a quorum connection, for the other side to close it too, in ms.
pub const LINK_CLOSE_MS: u64 = 2_000;
