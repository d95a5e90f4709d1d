//! Every limit of the server, in one place.
//!
//! These are fixed, or grow by [`scale`]. A small memory lowers some: see `budget`. Those with keys
//! of their own are in `zoo::keys`. Reaching a limit is never silent: the connection waits or is
//! closed, or the caller gets an error.

use std::time::Duration;

pub use node_wire::limits::{LEVELS_PER_OPERATION, UNCOUNTED_BYTES};

/// A limit that clients can reach. Each time is counted and logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// [`ACL_ENTRIES`], [`ACL_ADDED_BYTES`] or [`ACL_CHECKED_ENTRIES`]: the request fails.
    Acl,
    /// [`IDENTITIES`] or [`CREDENTIAL_BYTES`]: authentication fails.
    Identities,
    /// [`LEADERS_PER_REQUEST`]: the connection closes.
    LostLeaders,
    /// [`answer_bytes`]: the list of children fails, or the remaining reads of a `multiRead` do.
    Answer,
    /// `maxClientCnxns`, `maxCnxns`, or the system's limit of open files: a connection is closed,
    /// at once or soon.
    Connections,
    /// `clientMemoryLimitInMb`: the connection that uses the most memory is closed.
    Memory,
    /// `quorum.allowFrom`: a connection to the quorum port or the election port is closed.
    UnknownServer,
    /// `jute.maxbuffer` or [`CONNECT_REQUEST_BYTES`]: the connection closes.
    Request,
    /// [`OUTBOX_CLOSE_BYTES`]: the connection closes.
    Unread,
    /// `watchEventLimit` or [`BACKLOG`]: connections that would get more events are closed.
    Events,
    /// `ephemeralLimitInKb`: the request fails.
    Ephemerals,
    /// [`multi_operations`]: the request fails.
    Multi,
    /// [`OUTSTANDING_BYTES`] or [`FORWARDED_BYTES`]: the connection waits.
    Writes,
    /// The `ssl.…` keys, or [`TLS_HANDSHAKE_BYTES`]: the connection closes.
    Tls,
    /// The JAAS file, `enforce.auth.…`, or [`SASL_TOKEN_BYTES`]: the connection closes.
    Authentication,
    /// A hard quota: the request fails.
    Quota,
    /// A soft quota: the request succeeds.
    SoftQuota,
    /// The leader lacks one of ClickHouse's operations: the request fails.
    OldLeader,
    /// [`PIPELINED_GROWTH_BYTES`]: the connection closes.
    PipelinedReads,
    /// The tree's part of a voter's memory: a write that grows fails, or a new session's connection
    /// closes.
    Tree,
}

impl Limit {
    /// All limits.
    pub const ALL: [Self; 20] = [
        Self::Connections,
        Self::Acl,
        Self::Identities,
        Self::LostLeaders,
        Self::Answer,
        Self::Memory,
        Self::UnknownServer,
        Self::Request,
        Self::Unread,
        Self::Events,
        Self::Ephemerals,
        Self::Multi,
        Self::Writes,
        Self::Tls,
        Self::Authentication,
        Self::Quota,
        Self::SoftQuota,
        Self::OldLeader,
        Self::PipelinedReads,
        Self::Tree,
    ];

    /// The name in the metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Acl => "acl",
            Self::Identities => "identities",
            Self::LostLeaders => "lost_leaders",
            Self::Answer => "answer",
            Self::Connections => "connections",
            Self::Memory => "memory",
            Self::UnknownServer => "unknown_server",
            Self::Request => "request",
            Self::Unread => "unread",
            Self::Events => "events",
            Self::Ephemerals => "ephemerals",
            Self::Multi => "multi",
            Self::Writes => "writes",
            Self::Tls => "tls",
            Self::Authentication => "authentication",
            Self::Quota => "quota",
            Self::SoftQuota => "soft_quota",
            Self::OldLeader => "old_leader",
            Self::PipelinedReads => "pipelined_reads",
            Self::Tree => "tree",
        }
    }

    /// The log message. The client is logged as a field.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Acl => {
                "request refused: too many ACL entries to store or to check. Use shorter ACLs or smaller multis, or raise jute.maxbuffer on all servers"
            }
            Self::Identities => {
                "connection closed: too many identities, or a name above 1 KiB. Raise jute.maxbuffer for more identities, or use a shorter name"
            }
            Self::LostLeaders => {
                "connection closed: two leaders were lost while they had its request, which is not sent again"
            }
            Self::Connections => {
                "connection closed: too many from this address or in total. For clients, raise maxClientCnxns, or maxCnxns, the limit of open files and the memory limit. The ports for servers and sites have a fixed limit: keep strangers off them"
            }
            Self::Answer => {
                "a list of children or reads of a multiRead refused: the reply would take more than half of the clients' memory. Raise clientMemoryLimitInMb, or multiRead.maxResponseBytes if that is set"
            }
            Self::Request => {
                "connection closed: a request is longer than jute.maxbuffer, or the client speaks another protocol"
            }
            Self::Tls => {
                "connection closed: TLS has failed. If the other side is one of yours, compare its certificate and trust store with this server's"
            }
            Self::Authentication => "authentication has failed or is missing",
            Self::Quota => {
                "write refused: it exceeds a hard quota. Delete nodes, or raise the limit below /zookeeper/quota"
            }
            Self::SoftQuota => "a write exceeds a soft quota. /zookeeper/quota shows the usage",
            Self::OldLeader => {
                "write refused: the leader lacks ClickHouse's operations. Upgrade all voters, or turn clickHouseExtensions off"
            }
            Self::PipelinedReads => {
                "connection closed: reads waited between its writes, and other clients have made their replies megabytes larger meanwhile. Send fewer reads of such nodes at once"
            }
            Self::Tree => {
                "write or new session refused: the data fills the memory of a voter. Delete nodes, or raise the memory limit. See the runbook ZooKeeperMemoryFull"
            }
            Self::Unread => {
                "connection closed: the client does not read its watch events. Raise jute.maxbuffer to let more of them wait"
            }
            Self::Ephemerals => {
                "create refused: the session has too many ephemeral nodes. Use more sessions, or raise ephemeralLimitInKb"
            }
            Self::Writes => "a write waits: clients send more than the ensemble can commit",
            Self::Multi => {
                "multi refused: too many operations. Split it, or raise jute.maxbuffer on all servers, or multiRead.maxOps if that is set"
            }
            Self::Events => {
                "connections closed: watch events take too much work. Raise watchEventLimit if one transaction causes them, or use fewer watches or shorter ACLs"
            }
            Self::UnknownServer => {
                "connection to a server port closed: the configuration has no such server at this address. If it is one of yours, correct its server.N line or add its address to quorum.allowFrom"
            }
            Self::Memory => {
                "connection closed: clients use too much memory, and this one uses the most. Raise clientMemoryLimitInMb"
            }
        }
    }
}

/// The factor by which `jute.maxbuffer` raises the limits on a request's ACLs, on identities, on
/// unread events and on the lists for administrators. At its highest, all that a server adds to a
/// request still fits into [`QUORUM_PACKET_BYTES`].
#[must_use]
pub fn scale(frame_max: usize) -> usize {
    (frame_max / 1_000_000).clamp(1, 32)
}

/// How long to wait before logging the same limit again.
pub const LOG_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The most characters about the caller in such a line.
pub const LOGGED_CHARACTERS: usize = 500;

/// The log warns of data or a list of children above this size. It is half of a Java client's
/// default `jute.maxbuffer`.
pub const WARNED_BYTES: usize = 512 * 1024;

/// File descriptors reserved for logs, snapshots, other servers and metrics when only the system
/// limits client connections (`maxCnxns=0`).
pub const FILES_KEPT_BACK: u32 = 256;

/// Connections allowed above those limits, for probes and for administrators who change the
/// ensemble.
pub const RESERVED_CONNECTIONS: u32 = 32;

/// How long such a connection may last, in ms, unless it is the superuser's.
pub const RESERVED_MS: u64 = 2_000;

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

/// The most bytes of a session handshake. The client is not authenticated yet, and a genuine
/// handshake takes 45 bytes.
pub const CONNECT_REQUEST_BYTES: usize = 10_240;

/// Entries of an ACL, including those that `auth` expands to.
pub const ACL_ENTRIES: usize = 1_000;

/// Bytes that expanding `auth` may add to one request. Without this limit, a short `multi` from a
/// client with many identities could become a transaction that no server accepts. Apache's take
/// twice `jute.maxbuffer`.
pub const ACL_ADDED_BYTES: usize = 1024 * 1024;

/// ACL entries that are checked for one request, or for the events of one transaction. Each of
/// thousands of nodes can have a long ACL of its own. Further operations fail with `ThrottledOp`,
/// and further watchers lose their connections.
///
/// An `ip` entry counts twice, because each check parses its text. Each check also counts one for
/// each identity of its client.
pub const ACL_CHECKED_ENTRIES: usize = 125_000;

/// Entries of unused ACLs that are freed after one transaction. That is about as many as one
/// request can add.
pub const ACL_FREED_ENTRIES: usize = 75_000;

/// Where paths or ACL entries are counted to limit work, each counts once more for this many of its
/// bytes.
pub const LONG_TEXT_BYTES: usize = 256;

/// Identities of one connection. Each of its requests is checked against all of them.
pub const IDENTITIES: usize = 64;

/// The most bytes of a user's name or a certificate's subject. Of a password, only the hash is
/// kept, so it may fill a request.
pub const CREDENTIAL_BYTES: usize = 1024;

/// The most bytes of a SASL token. A Kerberos ticket from Active Directory lists all groups of its
/// user.
pub const SASL_TOKEN_BYTES: usize = 64 * 1024;

/// How long the election port waits to see if a caller uses SASL, while that is optional. A caller
/// that waits longer for its KDC fails once, and has its ticket for the next call.
pub const SASL_BEGINS_WITHIN: Duration = Duration::from_millis(250);

/// The most bytes that a client with TLS may send without any data in them. A chain of certificates
/// fits, and so does a record.
pub const TLS_HANDSHAKE_BYTES: usize = 40 * 1024;

/// The most bytes of a key store or trust store. All public CAs take a fifth of it.
pub const STORE_BYTES: u64 = 1024 * 1024;

/// How often the stores and the passwords are read, to see if they have changed.
pub const READ_STORES_EVERY: Duration = Duration::from_secs(1);

/// Bytes of a quota's usage that are parsed for a change. Servers write fewer, but a client can put
/// a megabyte there.
pub const QUOTA_USAGE_BYTES: usize = 256;

/// The most leaders that one request is sent to. If two leaders were lost while they had it, it may
/// be what killed them.
pub const LEADERS_PER_REQUEST: u8 = 2;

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

/// The system's memory is divided by this to get the most that clients may use together, unless
/// `clientMemoryLimitInMb` is set.
pub const CLIENT_MEMORY_PART: u64 = 4;

/// If they use more, connections are closed until one of this many parts of the limit is free.
pub const CLIENT_MEMORY_SLACK: usize = 32;

/// The approximate size of a watch without its path.
pub const WATCH_BYTES: usize = 120;

/// A connection with this many unsent reply and event bytes is closed. Events come without a
/// request, so pausing its requests does not limit them.
pub const OUTBOX_CLOSE_BYTES: usize = 64 * 1024 * 1024;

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

/// The same for the bytes of the paths in these events, beyond the first [`LONG_TEXT_BYTES`] of
/// each.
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

/// The most bytes to read from a client's socket at once.
pub const SOCKET_READ_BYTES: usize = 64 * 1024;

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

/// The same from a site, times the [`scale`]. Home holds one packet of each member outside its
/// budget. With the default `jute.maxbuffer`, a report on 170,000 sessions fits.
pub const SITE_PACKET_BYTES: usize = 1024 * 1024;

/// How far the epoch promised by a learner may be ahead of its leader's. Epochs have only 32 bits;
/// a learner that could use them up would end all elections.
pub const EPOCHS_AHEAD: i64 = 10_000;

/// The epochs that a promoted standby leaves to its source. That is an election every hour for
/// eleven years.
pub const PROMOTION_EPOCHS: i64 = 100_000;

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

/// How long a connection may take to send its first frame, in ms (Apache's
/// `nio.sessionlessCnxnTimeout`).
pub const SESSIONLESS_MS: u64 = 10_000;

/// How long to wait, before closing a connection, for its client to read what was sent, in ms.
pub const LINGER_MS: u64 = 2_000;

/// How often to look for silent connections, in ms.
pub const IDLE_CHECK_MS: u64 = 1_000;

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

#[doc(hidden)]
pub use self::{
    BATCH_CHANGES as TURN_CHANGES, BATCH_MESSAGES as TURN_MESSAGES, BATCH_TIME as TURN,
};
