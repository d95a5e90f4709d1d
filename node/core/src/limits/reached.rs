//! The limits that a client can reach, by the names that the log and the metrics give them.

/// A limit that clients can reach. Each time is counted and logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// [`ACL_ENTRIES`](super::ACL_ENTRIES), [`ACL_ADDED_BYTES`](super::ACL_ADDED_BYTES) or
    /// [`ACL_CHECKED_ENTRIES`](super::ACL_CHECKED_ENTRIES): the request fails.
    Acl,
    /// [`IDENTITIES`](super::IDENTITIES) or [`CREDENTIAL_BYTES`](super::CREDENTIAL_BYTES):
    /// authentication fails.
    Identities,
    /// [`LEADERS_PER_REQUEST`](super::LEADERS_PER_REQUEST): the connection closes.
    LostLeaders,
    /// [`answer_bytes`](super::answer_bytes): the list of children fails, or the remaining reads of
    /// a `multiRead` do.
    Answer,
    /// `maxClientCnxns`, `maxCnxns`, or the system's limit of open files: a connection is closed,
    /// at once or soon.
    Connections,
    /// `clientMemoryLimitInMb`: the connection that uses the most memory is closed.
    Memory,
    /// `quorum.allowFrom`: a connection to the quorum port or the election port is closed.
    UnknownServer,
    /// `jute.maxbuffer` or [`CONNECT_REQUEST_BYTES`](super::CONNECT_REQUEST_BYTES): the connection
    /// closes.
    Request,
    /// [`OUTBOX_CLOSE_BYTES`](super::OUTBOX_CLOSE_BYTES): the connection closes.
    Unread,
    /// `watchEventLimit` or [`BACKLOG`](super::BACKLOG): connections that would get more events are
    /// closed.
    Events,
    /// `ephemeralLimitInKb`: the request fails.
    Ephemerals,
    /// [`multi_operations`](super::multi_operations): the request fails.
    Multi,
    /// [`OUTSTANDING_BYTES`](super::OUTSTANDING_BYTES) or
    /// [`FORWARDED_BYTES`](super::FORWARDED_BYTES): the connection waits.
    Writes,
    /// The `ssl.…` keys, or [`TLS_HANDSHAKE_BYTES`](super::TLS_HANDSHAKE_BYTES): the connection
    /// closes.
    Tls,
    /// The JAAS file, `enforce.auth.…`, or [`SASL_TOKEN_BYTES`](super::SASL_TOKEN_BYTES): the
    /// connection closes.
    Authentication,
    /// A hard quota: the request fails.
    Quota,
    /// A soft quota: the request succeeds.
    SoftQuota,
    /// The leader lacks one of ClickHouse's operations: the request fails.
    OldLeader,
    /// [`PIPELINED_GROWTH_BYTES`](super::PIPELINED_GROWTH_BYTES): the connection closes.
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
