//! Every key of `zoo.cfg`: its name, default, unit, allowed values and meaning. A key that is not
//! here is unknown.
//!
//! The server reads its settings with this table, and the operator checks manifests with it. So a
//! setting that the server would refuse never reaches a pod.

use Allowed::{
    Decimal, Interval, Number, OneOf, Origins, ServerIds, Sites, Text, TrueFalse, YesNo,
};
use Support::{Meaningless, Never, Refused, Used};
use std::time::Duration;

use crate::{network, site, words};

/// One key.
#[derive(Debug)]
pub struct Key {
    /// The name as written in `zoo.cfg`. `zookeeper.` may precede it.
    pub name: &'static str,
    /// The value if the key is absent; empty for none.
    pub default: &'static str,
    /// The unit of a number; empty for none.
    pub unit: &'static str,
    /// The allowed values.
    pub allowed: Allowed,
    /// How well this server supports the key.
    pub support: Support,
    /// The meaning, for users. `docs/reference/configuration.md` is made from it.
    pub meaning: &'static str,
}

/// The values that are allowed for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Allowed {
    /// A whole number within these bounds.
    Number(i64, i64),
    /// A number that may have a fraction.
    Decimal,
    /// `true` or `false`, in any case.
    TrueFalse,
    /// `yes` or `no`.
    YesNo,
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// Hours, or a number with the unit ms, s, m, h or d.
    Interval,
    /// Networks and host names, separated by commas.
    Origins,
    /// Server ids, separated by commas.
    ServerIds,
    /// The sites of a home, separated by commas.
    Sites,
    /// Anything.
    Text,
}

/// How well this server supports a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// The key is used.
    Used,
    /// Not supported yet, and that is harmless: a warning.
    NotYet,
    /// Not supported yet, and ignoring it would be unsafe or surprising: an error if it is turned
    /// on.
    Refused,
    /// Only the default is supported, for this reason. In a family, each key that is not listed
    /// causes a warning.
    Never(&'static str),
    /// Will never be supported, for this reason: it belongs to a part of Apache's server that this
    /// one does not have.
    Meaningless(&'static str),
}

impl Allowed {
    /// The truth value of a text, if this key takes `true` or `false`, or `yes` or `no`. Ignores
    /// case.
    #[must_use]
    pub fn truth(&self, text: &str) -> Option<bool> {
        let (yes, no) = match self {
            Self::TrueFalse => ("true", "false"),
            Self::YesNo => ("yes", "no"),
            Self::Number(..) | Self::Decimal | Self::Interval => return None,
            Self::OneOf(_) | Self::Origins | Self::ServerIds | Self::Sites | Self::Text => {
                return None;
            }
        };
        let is = |word: &str| text.eq_ignore_ascii_case(word);
        is(yes).then_some(true).or(is(no).then_some(false))
    }

    /// True if this value is allowed.
    #[must_use]
    pub fn admits(&self, text: &str) -> bool {
        match self {
            Self::Number(min, max) => number(text).is_some_and(|n| (*min..=*max).contains(&n)),
            Self::Decimal => decimal(text).is_some(),
            Self::TrueFalse | Self::YesNo => self.truth(text).is_some(),
            Self::OneOf(words) => words.iter().any(|word| word.eq_ignore_ascii_case(text)),
            Self::Interval => interval(text).is_some(),
            Self::Origins => network::Origins::parse(text).is_some(),
            Self::ServerIds => server_ids(text).is_some(),
            Self::Sites => site::Admission::parse_all(text).is_some(),
            Self::Text => true,
        }
    }

    /// Describes the allowed values, to follow "it must be".
    #[must_use]
    pub fn describe(&self, unit: &str) -> String {
        let of = if unit.is_empty() {
            String::new()
        } else {
            format!(" of {unit}")
        };
        match self {
            Self::Number(min, i64::MAX) => format!("a whole number{of}, at least {min}"),
            Self::Number(min, max) => format!("a whole number{of} from {min} to {max}"),
            Self::Decimal => "a number such as 0.5".to_owned(),
            Self::TrueFalse => "true or false".to_owned(),
            Self::YesNo => "yes or no".to_owned(),
            Self::OneOf(words) => format!("one of: {}", words.join(", ").trim_start_matches(", ")),
            Self::Interval => {
                "a whole number of hours, or one with a unit: ms, s, m, h or d".to_owned()
            }
            Self::Origins => {
                "addresses, networks such as 10.0.0.0/8, or host names, separated by commas"
                    .to_owned()
            }
            Self::ServerIds => "server ids, separated by commas".to_owned(),
            Self::Sites => "entries such as eu/108-127/SHA256, separated by commas".to_owned(),
            Self::Text => "text".to_owned(),
        }
    }
}

impl Key {
    /// Says what is wrong with a value. The text completes a sentence that begins with the key's
    /// name.
    #[must_use]
    pub fn complaint(&self, value: &str) -> Option<String> {
        if self.allowed.admits(value) {
            return None;
        }
        let wanted = self.allowed.describe(self.unit);
        Some(match value {
            "" => format!("has no value; it must be {wanted}"),
            value => format!("is {value:?}, but it must be {wanted}"),
        })
    }

    /// True if this value asks for something that the server does not support, and may refuse.
    #[must_use]
    pub fn is_refused(&self, value: &str) -> bool {
        matches!(self.support, Refused | Never(_)) && !value.eq_ignore_ascii_case(self.default)
    }
}

/// True if a value turns nothing on.
#[must_use]
pub fn is_off(value: &str) -> bool {
    value.is_empty() || value.eq_ignore_ascii_case("false")
}

/// The key with this name, which may begin with `zookeeper.`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Key> {
    let exact = |name: &str| KEYS.iter().find(|key| key.name == name);
    exact(name).or_else(|| name.strip_prefix("zookeeper.").and_then(exact))
}

/// The support for the family of keys, such as `ssl.…`, that a name belongs to.
#[must_use]
pub fn find_family(name: &str) -> Option<Support> {
    let bare = name.strip_prefix("zookeeper.").unwrap_or(name);
    FAMILIES
        .iter()
        .find(|(prefix, _)| bare.starts_with(prefix))
        .map(|(_, support)| *support)
}

/// The known key that an unknown one was probably meant to be.
#[must_use]
pub fn nearest(name: &str) -> Option<&'static str> {
    let bare = name.strip_prefix("zookeeper.").unwrap_or(name);
    words::nearest(bare, KEYS.iter().map(|key| key.name))
}

/// Parses a number as Java's `Integer.decode` does: decimal, or hexadecimal after `0x`.
#[must_use]
pub fn number(text: &str) -> Option<i64> {
    match text.strip_prefix("0x") {
        Some(hex) => i64::from_str_radix(hex, 16)
            .ok()
            .filter(|_| !hex.starts_with(['+', '-'])),
        None => text.parse().ok(),
    }
}

/// Parses a number that may have a fraction.
#[must_use]
pub fn decimal(text: &str) -> Option<f64> {
    text.parse().ok().filter(|n: &f64| n.is_finite())
}

/// Parses a list such as `2, 7`.
#[must_use]
pub fn server_ids(text: &str) -> Option<Vec<i64>> {
    let ids = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    ids.map(|it| it.parse().ok()).collect()
}

/// Parses a time such as `90m`. Without a unit, it is in hours.
#[must_use]
pub fn interval(text: &str) -> Option<Duration> {
    let unit_at = text
        .find(|c: char| !c.is_ascii_digit())
        .unwrap_or(text.len());
    let (amount, unit) = text.split_at(unit_at);
    let millis: u64 = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "" | "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    let amount: u64 = amount.parse().ok()?;
    amount.checked_mul(millis).map(Duration::from_millis)
}

/// The key of the log's level. A running server follows it.
pub const LOG_LEVEL: &str = "logLevel";
/// The key of the number of observers from which on they learn from observer masters.
pub const MIN_OBSERVERS: &str = "observerMaster.minObservers";

/// The key of the observer masters in an observer's zone. A running server follows it.
pub const NEAR_SERVERS: &str = "observerMaster.nearServers";

/// The key of the zone that ClickHouse reads. A running server follows it, too.
pub const ZONE: &str = "availabilityZone";
/// The key that gives clients more time to find another server. A running server follows it, too.
pub const SESSION_GRACE: &str = "sessionGrace";
/// The key that makes a leader refuse writes.
pub const HOLD_WRITES: &str = "holdWrites";

const JVM: Support = Meaningless("there is no JVM");
const THREADS: Support =
    Meaningless("clientThreads is the only setting for threads, and buffers need none");
const BUDGETS: Support = Meaningless(
    "clients always wait when the writes in flight fill their share of the memory, or one connection has 1,000 unanswered requests; clientMemoryLimitInMb limits the rest",
);
const DIALS: Support = Meaningless(
    "a learner calls its leader every 100 ms for a second, and for twice as long after each failure, up to initLimit",
);
const PROBES: Support = Meaningless("connections between servers are always probed, once a second");
const BY_FILES: Support = Meaningless("changed certificates are always taken up");
const BY_FIRST_BYTE: Support =
    Meaningless("the first byte tells TLS from plain, whenever it comes");
const NO_REVOCATION: Support =
    Never("revocation is not checked here; use certificates with a short life");
const NO_CALLS: Support = Meaningless("a server does not call its clients");
const NO_CLASSES: Support = Never("this server cannot load Java classes");
const NO_REVERSE_DNS: Support = Never("whoever controls an address also controls its reverse name");
const STORE: Allowed = OneOf(&["", "PEM", "PKCS12", "JKS"]);
const PROTOCOL: Allowed = OneOf(&["TLSv1.3", "TLSv1.2", "TLS"]);
const HASHES: Allowed = OneOf(&[
    "SHA1", "SHA-1", "SHA256", "SHA-256", "SHA384", "SHA-384", "SHA512", "SHA-512", "SHA3-256",
    "SHA3-384", "SHA3-512",
]);
const INT: i64 = i32::MAX as i64;
const LONG: i64 = i64::MAX;

/// Families of keys, by how their names begin.
pub const FAMILIES: &[(&str, Support)] = &[
    ("ssl.", Refused),
    ("metricsProvider.ssl.", Refused),
    ("quorum.auth.", Refused),
    ("authProvider.", Used),
    (
        "X509AuthenticationProvider.",
        Never("an identity is always the whole subject of a certificate"),
    ),
    ("superUser.", Used),
    (
        "kerberos.",
        Never("the system's Kerberos library finds hosts and renews tickets, as krb5.conf says"),
    ),
    ("sasl.", Never("the other keys of SASL are for clients")),
    (
        "audit.",
        Never("the audit log needs no Java class; see audit.file and audit.format"),
    ),
    (
        "metricsProvider.",
        Meaningless("the metrics have no threads and no queue to tune"),
    ),
    (
        "admin.",
        Never("the AdminServer's timeouts and its version of HTTP are fixed"),
    ),
    (
        "connection_throttle_",
        Meaningless(
            "new sessions wait in a fair queue with the writes, and maxClientCnxns and maxCnxns limit their number",
        ),
    ),
    ("request_", BUDGETS),
    (
        "multiAddress.",
        Meaningless(
            "a server may always have several addresses, and they are called instead of pinged",
        ),
    ),
    ("jvm.", JVM),
    ("java.", JVM),
    ("sun.", JVM),
    ("netty.", THREADS),
    ("nio.", THREADS),
    ("commitProcessor.", THREADS),
    ("pathStats.", Meaningless("paths are not counted")),
    (
        "messageTracker.",
        Meaningless("debug logging shows the messages"),
    ),
    ("watcher", Meaningless("dead watches are removed at once")),
];

macro_rules! keys {
    ($($name:literal, $default:literal, $unit:literal, $allowed:expr, $support:expr, $meaning:literal;)*) => {
        /// All keys, by subject.
        pub const KEYS: &[Key] = &[$(Key {
            name: $name, default: $default, unit: $unit, allowed: $allowed, support: $support, meaning: $meaning,
        }),*];
    };
}

keys! {
    "dataDir", "", "", Text, Used, "The directory for snapshots, myid and the epoch files. Required.";
    "dataLogDir", "", "", Text, Used, "The directory for the transaction log; dataDir if absent.";
    "clientPort", "", "", Number(0, 65535), Used, "The port for clients; 0 picks a free one. This server's own server line may set it instead.";
    "clientPortAddress", "", "", Text, Used, "The address that the client port binds to; all addresses if absent.";
    "secureClientPort", "", "", Number(0, 65535), Used, "The port for clients with TLS.";
    "secureClientPortAddress", "", "", Text, Used, "The address that the TLS client port binds to.";
    "clientPortListenBacklog", "-1", "connections", Number(-1, INT), Used, "The most connections that may wait to be accepted; 0 or less leaves that to the server. `net.core.somaxconn` caps it.";
    "tickTime", "3000", "milliseconds", Number(1, INT), Used, "The length of a tick, the unit of other settings.";
    "initLimit", "", "ticks", Number(1, INT), Used, "How long a learner may take to connect and synchronise. Required in an ensemble.";
    "syncLimit", "", "ticks", Number(1, INT), Used, "How long a leader and a learner may hear nothing from each other. Required in an ensemble.";
    "connectToLearnerMasterLimit", "0", "ticks", Number(0, INT), DIALS, "How long a learner tries to connect; 0 means initLimit.";
    "minSessionTimeout", "-1", "milliseconds", Number(-1, INT), Used, "The shortest session timeout that a client can get; -1 means two ticks.";
    "maxSessionTimeout", "-1", "milliseconds", Number(-1, INT), Used, "The longest session timeout that a client can get; -1 means twenty ticks.";
    "sessionGrace", "0", "session timeouts", Number(0, 100), Used, "After a new leader begins or a follower goes, no session expires for so many of its timeouts. The nodes of a dead client then stay longer, too. A running server follows this key within seconds. Apache's server does not know this key.";
    "maxClientCnxns", "60", "connections", Number(0, INT), Used, "The most connections from one address; 0 means no limit.";
    "maxCnxns", "0", "connections", Number(0, INT), Used, "The most connections in total; 0 means as many as the limits of open files and of memory allow.";
    "clientMemoryLimitInMb", "0", "MiB", Number(0, INT), Used, "The most memory for all clients together: unread answers and events, unfinished requests, identities, watches. Above it, the connection that uses the most is closed. A list of children or the reply to a `multiRead` may take half of it. 0 means their [share of the server's memory](../internals/server.md#the-memory-budget), which is at most a quarter. Apache's server does not know this key.";
    "memoryLimitInMb", "0", "MiB", Number(0, INT), Used, "The [memory](memory.md) that this server divides among its tree and its buffers. 0 means the container's limit, also when that changes, or else all memory of the machine. Apache's server does not know this key.";
    "enforceMemoryLimit", "true", "", TrueFalse, Used, "If false, neither writes nor sessions nor connections are refused for lack of [memory](memory.md), and a tree that keeps growing gets the server killed. Set it on all servers. Apache's server does not know this key.";
    "clientThreads", "", "threads", Number(0, 256), Used, "The threads that answer reads and serve the clients' connections. With 0, the thread of the protocol does that, too. By default there are none on one or two processors, and otherwise one less than the processors, but at most four. Apache's server does not know this key.";
    "ephemeralLimitInKb", "24576", "KiB", Number(0, INT), Used, "The limit on the ephemeral nodes of one session. Each counts with the length of its path, but with at least 200 bytes and 25 for each level, so the default allows about 125,000 nodes. Unless this key is set, the limit is at least twice `jute.maxbuffer`. More are refused with `QuotaExceeded`, because all servers pause while they delete a session's nodes. 0 means no limit. The leader's value counts. Apache's server does not know this key.";
    "watchEventLimit", "1000000", "events", Number(0, INT), Used, "The most watch events that one transaction may cause on this server, which serves nobody else meanwhile. Clients that would get more lose their connections, and reconnect. A multiple of the default also multiplies the limits on the paths and ACL checks of these events. 0 means no limit. Apache's server does not know this key.";
    "shutdownDelayMs", "0", "milliseconds", Number(0, INT), Used, "How long a server that is [told to stop](server.md#stopping) serves on while `zookeeper-node ready` fails, so that a load balancer can take it out first. Apache's server does not know this key.";
    "logLevel", "", "", OneOf(&["error", "warn", "info", "debug", "trace"]), Used, "The level of the log; if absent, `RUST_LOG` or else `info`. A running server follows this key within seconds. Apache's server does not know this key.";
    "peerType", "participant", "", OneOf(&["participant", "observer"]), Used, "The role of this server: an observer does not vote. If the server list says otherwise, it wins.";
    "syncEnabled", "true", "", TrueFalse, Used, "If true, an observer keeps its log and snapshots on disk.";
    "observer.syncEnabled", "", "", TrueFalse, Used, "The same as syncEnabled, and overrides it.";
    "electionAlg", "3", "", Number(3, 3), Used, "The election algorithm. There is only one.";
    "quorum.allowFrom", "127.0.0.0/8,::1", "", Origins, Used, "The quorum and election ports let in a server that calls from the host in its `server.N` line, and any server that calls from one of these places. List proxies and NAT gateways here, and servers that start before `reconfig` has added them. In a host name, `{id}` stands for the caller's id. `0.0.0.0/0,::/0` lets everyone in, as Apache's servers do.";
    "ruok.holdMs", "0", "", Number(0, 600_000), Used, "A restarted member fails `ruok` until it has found its leader, but at most for this long. The images set it, because their charts' probes ask nothing else. Apache's server does not know this key.";
    "quorumListenOnAllIPs", "false", "", TrueFalse, Used, "If true, the quorum and election ports bind to all addresses instead of this server's own.";
    "electionPortBindRetry", "3", "attempts", Number(0, INT), Used, "How often the server tries to bind the election port; 0 means forever.";
    "leaderServes", "yes", "", YesNo, Used, "If no, the leader leaves the clients to the other servers, unless it is the only voter.";
    "minSilenceMs", "1200", "milliseconds", Number(1200, 600_000), Used, "The shortest silence after which a leader or a quorum counts as gone; `syncLimit` is the longest. Raise it on all servers if they or their network stall for longer. A frozen leader is then replaced that much later. [Other timeouts](server.md#slow-networks-and-disks) grow with it. Apache's server does not know this key.";
    "cnxTimeout", "5000", "milliseconds", Number(1, INT), Used, "How long connecting to another server's election port may take.";
    "fastleader.minNotificationInterval", "200", "milliseconds", Number(1, INT), Used, "The shortest time between two notifications in an election.";
    "fastleader.maxNotificationInterval", "60000", "milliseconds", Number(1, INT), Used, "The longest time between two notifications in an election.";
    "observer.reconnectDelayMs", "0", "milliseconds", Number(0, INT), Used, "The longest time that an observer waits before it connects again. The observers spread evenly over it.";
    "observer.election.DelayMs", "200", "milliseconds", Number(0, INT), Used, "Added to observer.reconnectDelayMs, so that the voters synchronize first. The default counts only with observerMasterPort.";
    "observerMasterPort", "0", "", Number(0, 65535), Used, "The port on which followers serve observers, so that the leader need not. Set the same one on all servers; 0 turns it off.";
    "observerMaster.minObservers", "8", "observers", Number(0, INT), Used, "With this many observers, they learn from followers even without observerMasterPort, at the quorum port. With fewer, only a new observer gets its tree from a follower. 0 turns both off. Apache's server does not know this key.";
    "observerMaster.nearServers", "", "", ServerIds, Used, "The voters and the first observer in this observer's zone. It learns from a follower among them, or else from that observer, which learns from the leader. A running server follows this key within initLimit. Apache's server does not know this key.";
    "observerMaster.sizeLimit", "33554432", "bytes", Number(0, INT), Meaningless("observers catch up from the transactions of commitLogCount, and from the log"), "The memory for transactions that a follower keeps for observers.";
    "standby", "false", "", TrueFalse, Used, "If true, this server observes an ensemble that does not list it, and keeps its own list of servers. Apache's server does not know this key.";
    "standby.promoteAt", "", "", Text, Used, "The zxid from which former standbys go on as an ensemble of their own, such as `0x1000000e0`. Apache's server does not know this key.";
    "history.ensemble", "", "", Text, Used, "The id of the ensemble, as `srvr` shows it. This server does not start on the disk of another, and an ensemble without an id takes this one. Apache's server does not know this key.";
    "history.atLeast", "", "", Text, Used, "A zxid that the ensemble is known to have committed, such as `0x1000000e0`. Nobody leads with less, so voters whose disks were put back stay down. Apache's server does not know this key.";
    "site.dir", "", "", Text, Used, "The folder with the address of this standby's source, and the keys for it. That makes the standby a site, which lists no other server. Apache's server does not know this key.";
    "site.formerHome", "", "", Text, Used, "After a site's promotion: its former `site.dir`. The server keeps calling that home, which takes no write once it has heard. Apache's server does not know this key.";
    "holdWrites", "false", "", TrueFalse, Used, "If true, the leader refuses each change of a znode with `NotReadOnly`. Sessions go on. Set it on all voters. A running server follows this key. Apache's server does not know it.";
    "sites", "", "", Sites, Used, "The sites that this server lets in, each with its name, its server ids, and the SHA-256 of its certificate. A running server follows this key. Apache's server does not know it.";
    "sites.port", "2889", "", Number(1, 65535), Used, "The port for sites, at the host of the quorum port. It is open while there are `sites`. A running server follows this key. Apache's server does not know this key.";
    "dynamicConfigFile", "", "", Text, Used, "The file with the server, group and weight lines. They must not be in zoo.cfg as well.";
    "standaloneEnabled", "true", "", TrueFalse, Used, "If true, a server list with a single voter means a standalone server.";
    "reconfigEnabled", "false", "", TrueFalse, Used, "If true, the membership can be changed while the ensemble runs.";
    "oraclePath", "", "", Text, Refused, "The file of an oracle that decides between two servers.";
    "sslQuorum", "false", "", TrueFalse, Used, "If true, this server calls the others with TLS, and accepts nothing else unless portUnification is set.";
    "portUnification", "false", "", TrueFalse, Used, "If true, the quorum and election ports accept both TLS and plain connections.";
    "client.portUnification", "false", "", TrueFalse, Used, "If true, the client port accepts both TLS and plain connections.";
    "client.plainFrom", "0.0.0.0/0,::/0", "", Origins, Used, "With client.portUnification, the addresses and networks whose clients may do without TLS. Apache's server does not know this key.";
    "ssl.keyStore.location", "", "", Text, Used, "The file with this server's key and certificate for clients: PEM, PKCS12 or JKS.";
    "ssl.keyStore.keyLocation", "", "", Text, Used, "A PEM file with the key, if the key store has only certificates. Apache's server does not know this key.";
    "ssl.keyStore.password", "", "", Text, Used, "The password of the key store.";
    "ssl.keyStore.passwordPath", "", "", Text, Used, "A file with that password. It overrides the key above.";
    "ssl.keyStore.type", "", "", STORE, Used, "The format of the key store. It is not needed, because the content tells it.";
    "ssl.trustStore.location", "", "", Text, Used, "The file with the CAs, or with single certificates, that clients' certificates are checked against.";
    "ssl.trustStore.password", "", "", Text, Used, "The password of the trust store.";
    "ssl.trustStore.passwordPath", "", "", Text, Used, "A file with that password. It overrides the key above.";
    "ssl.trustStore.type", "", "", STORE, Used, "The format of the trust store. It is not needed either.";
    "ssl.server.trustStore.location", "", "", Text, Used, "If set, clients' certificates are checked against this store instead.";
    "ssl.server.trustStore.password", "", "", Text, Used, "The password of that store.";
    "ssl.server.trustStore.passwordPath", "", "", Text, Used, "A file with that password. It overrides the key above.";
    "ssl.server.trustStore.type", "", "", STORE, Used, "The format of that store. It is not needed.";
    "ssl.client.keyStore.location", "", "", Text, NO_CALLS, "The key with which a client calls.";
    "ssl.client.keyStore.password", "", "", Text, NO_CALLS, "The password of that store.";
    "ssl.client.keyStore.passwordPath", "", "", Text, NO_CALLS, "A file with that password. It overrides the key above.";
    "ssl.client.keyStore.type", "", "", STORE, NO_CALLS, "The format of that store. It is not needed.";
    "ssl.protocol", "TLS", "", PROTOCOL, Used, "The allowed version of TLS. TLS means both.";
    "ssl.enabledProtocols", "", "", Text, Used, "The allowed versions, separated by commas. It overrides the key above.";
    "ssl.ciphersuites", "", "", Text, Used, "The allowed cipher suites by Java's names, separated by commas.";
    "ssl.clientAuth", "need", "", OneOf(&["need", "want", "none"]), Used, "need: a client must have a certificate. want: it may have none. none: it is not asked.";
    "ssl.clientHostnameVerification", "false", "", TrueFalse, Used, "If true, a client's certificate must name its IP address.";
    "ssl.hostnameVerification", "true", "", TrueFalse, Used, "If false, the key above has no effect.";
    "ssl.authProvider", "x509", "", Text, NO_CLASSES, "The scheme that identifies clients with a certificate.";
    "ssl.sslProvider", "JDK", "", Text, Meaningless("there is one implementation of TLS"), "The implementation of TLS.";
    "ssl.crl", "false", "", TrueFalse, NO_REVOCATION, "If true, lists of revoked certificates are checked.";
    "ssl.ocsp", "false", "", TrueFalse, NO_REVOCATION, "If true, certificates are checked by OCSP.";
    "ssl.allowReverseDnsLookup", "false", "", TrueFalse, NO_REVERSE_DNS, "If true, the reverse name of an address may prove a host.";
    "ssl.context.supplier.class", "", "", Text, NO_CLASSES, "A class that sets up TLS.";
    "ssl.handshakeDetectionTimeoutMillis", "5000", "milliseconds", Number(0, INT), BY_FIRST_BYTE, "How long a port waits to see if a caller uses TLS.";
    "ssl.quorum.keyStore.location", "", "", Text, Used, "The same as ssl.keyStore.location, between servers.";
    "ssl.quorum.keyStore.keyLocation", "", "", Text, Used, "The same as ssl.keyStore.keyLocation, between servers.";
    "ssl.quorum.keyStore.password", "", "", Text, Used, "The same as ssl.keyStore.password, between servers.";
    "ssl.quorum.keyStore.passwordPath", "", "", Text, Used, "The same as ssl.keyStore.passwordPath, between servers.";
    "ssl.quorum.keyStore.type", "", "", STORE, Used, "The same as ssl.keyStore.type, between servers.";
    "ssl.quorum.trustStore.location", "", "", Text, Used, "The same as ssl.trustStore.location, between servers.";
    "ssl.quorum.trustStore.password", "", "", Text, Used, "The same as ssl.trustStore.password, between servers.";
    "ssl.quorum.trustStore.passwordPath", "", "", Text, Used, "The same as ssl.trustStore.passwordPath, between servers.";
    "ssl.quorum.trustStore.type", "", "", STORE, Used, "The same as ssl.trustStore.type, between servers.";
    "ssl.quorum.server.trustStore.location", "", "", Text, Used, "If set, the certificates of servers that call are checked against this store. Those of servers that this one calls are still checked against the usual one.";
    "ssl.quorum.server.trustStore.password", "", "", Text, Used, "The password of that store.";
    "ssl.quorum.server.trustStore.passwordPath", "", "", Text, Used, "A file with that password. It overrides the key above.";
    "ssl.quorum.server.trustStore.type", "", "", STORE, Used, "The format of that store. It is not needed.";
    "ssl.quorum.client.keyStore.location", "", "", Text, Used, "If set, this server calls the others with this key and certificate. So each certificate needs only one purpose, client or server authentication. The metrics tell only of the other one.";
    "ssl.quorum.client.keyStore.password", "", "", Text, Used, "The password of that store.";
    "ssl.quorum.client.keyStore.passwordPath", "", "", Text, Used, "A file with that password. It overrides the key above.";
    "ssl.quorum.client.keyStore.type", "", "", STORE, Used, "The format of that store. It is not needed.";
    "ssl.quorum.protocol", "TLS", "", PROTOCOL, Used, "The same as ssl.protocol, between servers.";
    "ssl.quorum.enabledProtocols", "", "", Text, Used, "The same as ssl.enabledProtocols, between servers.";
    "ssl.quorum.ciphersuites", "", "", Text, Used, "The same as ssl.ciphersuites, between servers.";
    "ssl.quorum.clientAuth", "need", "", Text, Never("a server without a certificate could claim any id"), "The demand on servers that call.";
    "ssl.quorum.hostnameVerification", "true", "", TrueFalse, Never("a server could claim the id of any other; give each certificate its host as a subject alternative name"), "If true, a server's certificate must name its host.";
    "ssl.quorum.clientHostnameVerification", "true", "", TrueFalse, Meaningless("a caller's certificate must always name the host of its id, and never its address"), "If true, a caller's certificate must name its address.";
    "ssl.quorum.crl", "false", "", TrueFalse, NO_REVOCATION, "If true, lists of revoked certificates are checked.";
    "ssl.quorum.ocsp", "false", "", TrueFalse, NO_REVOCATION, "If true, certificates are checked by OCSP.";
    "ssl.quorum.allowReverseDnsLookup", "false", "", TrueFalse, NO_REVERSE_DNS, "If true, the reverse name of an address may prove a host.";
    "ssl.quorum.context.supplier.class", "", "", Text, NO_CLASSES, "A class that sets up TLS.";
    "ssl.quorum.handshakeDetectionTimeoutMillis", "5000", "milliseconds", Number(0, INT), BY_FIRST_BYTE, "How long a port waits to see if a caller uses TLS.";
    "metricsProvider.ssl.keyStore.location", "", "", Text, Used, "The same as ssl.keyStore.location, for the metrics.";
    "metricsProvider.ssl.keyStore.keyLocation", "", "", Text, Used, "The same as ssl.keyStore.keyLocation, for the metrics.";
    "metricsProvider.ssl.keyStore.password", "", "", Text, Used, "The same as ssl.keyStore.password, for the metrics.";
    "metricsProvider.ssl.keyStore.passwordPath", "", "", Text, Used, "The same as ssl.keyStore.passwordPath, for the metrics.";
    "metricsProvider.ssl.keyStore.type", "", "", STORE, Used, "The same as ssl.keyStore.type, for the metrics.";
    "metricsProvider.ssl.trustStore.location", "", "", Text, Used, "The same as ssl.trustStore.location, for the metrics.";
    "metricsProvider.ssl.trustStore.password", "", "", Text, Used, "The same as ssl.trustStore.password, for the metrics.";
    "metricsProvider.ssl.trustStore.passwordPath", "", "", Text, Used, "The same as ssl.trustStore.passwordPath, for the metrics.";
    "metricsProvider.ssl.trustStore.type", "", "", STORE, Used, "The same as ssl.trustStore.type, for the metrics.";
    "metricsProvider.ssl.protocol", "TLS", "", PROTOCOL, Used, "The same as ssl.protocol, for the metrics.";
    "metricsProvider.ssl.enabledProtocols", "", "", Text, Used, "The same as ssl.enabledProtocols, for the metrics.";
    "metricsProvider.ssl.ciphersuites", "", "", Text, Used, "The same as ssl.ciphersuites, for the metrics.";
    "metricsProvider.ssl.need.client.auth", "true", "", TrueFalse, Used, "If true, whoever reads the metrics with TLS must have a certificate.";
    "metricsProvider.ssl.want.client.auth", "true", "", TrueFalse, Used, "If true, a certificate that is not needed is still checked.";
    "sslQuorumReloadCertFiles", "false", "", TrueFalse, BY_FILES, "If true, changed certificates are reloaded.";
    "client.certReload", "false", "", TrueFalse, BY_FILES, "If true, changed certificates of the client port are reloaded.";
    "fips-mode", "true", "", TrueFalse, Meaningless("it chooses between Java's own implementations"), "Java's FIPS mode.";
    "autopurge.snapRetainCount", "3", "snapshots", Number(3, INT), Used, "How many snapshots to keep, with the log that they need.";
    "autopurge.purgeInterval", "", "", Interval, Used, "How often older snapshots and log files are deleted; 0 means never. On a disk that is three quarters full, that happens after each snapshot. If the key is absent, it happens only then.";
    "preAllocSize", "65536", "KiB", Number(0, INT), Used, "How much disk space is reserved for the log at a time.";
    "snapCount", "100000", "transactions", Number(2, INT), Used, "The most transactions between two snapshots. The actual number is random, and at least half of it. If it is not set, a large tree gets fewer snapshots.";
    "snapSizeLimitInKb", "4194304", "KiB", Number(-1, LONG / 1024), Used, "The most log between two snapshots; 0 or less means no limit.";
    "txnLogSizeLimitInKb", "-1", "KiB", Number(-1, LONG / 1024), Used, "The size at which a new log file begins; 0 or less means 60 MiB, or no limit if `snapCount` is set.";
    "commitLogCount", "500", "transactions", Number(1, INT), Used, "How many committed transactions are kept in memory to synchronise learners.";
    "snapshotSizeFactor", "0.33", "", Decimal, Used, "The most log that a learner gets instead of a snapshot, as a fraction of the snapshot's size; 0 or less means none.  Unless this is set, it gets up to 64 MiB or the snapshot's size, because a snapshot replaces its older logs.";
    "trustAnyFileSystem", "false", "", TrueFalse, Used, "If true, the server also starts on a file system without locks or without flushes of directories, where it can lose acknowledged writes. Apache's server does not know this key.";
    "forceSync", "yes", "", YesNo, Used, "If yes, a transaction is on disk before it is acknowledged. \"no\" can lose acknowledged writes.";
    "fsync.warningthresholdms", "1000", "milliseconds", Number(0, INT), Used, "How long a flush of the log may take before there is a warning.";
    "slowWriteThresholdMs", "500", "milliseconds", Number(0, INT), Used, "How long a write may take before the server logs [where its time went](server.md#slow-writes).";
    "sessionJournalLimitInKb", "65536", "KiB", Number(64, 1 << 20), Used, "How much disk [the journal of sessions](../guide/sessions.md#the-journal) takes. When it is full, its older half goes. Apache's server does not know this key.";
    "flushDelay", "0", "milliseconds", Number(0, INT), Meaningless("waiting transactions are flushed together, without a delay"), "How long a flush waits for more transactions.";
    "maxWriteQueuePollTime", "", "milliseconds", Number(0, INT), Meaningless("waiting transactions are flushed together, without a delay"), "How long the log's queue is polled.";
    "maxBatchSize", "1000", "transactions", Number(0, INT), Meaningless("batches are limited by their size in bytes"), "The most transactions per flush.";
    "snapshot.compression.method", "", "", OneOf(&["", "gz", "snappy"]), Used, "How periodic snapshots are compressed. A server's first snapshot, and one that a leader has sent, are not. All kinds are read in any case.";
    "snapshot.trust.empty", "false", "", TrueFalse, Used, "If true, a log without a snapshot is trusted to be complete.";
    "datadir.autocreate", "true", "", TrueFalse, Used, "If true, missing data directories are created.";
    "db.autocreate", "", "", TrueFalse, Used, "If true, a server without data takes part in elections at once. If false, a leader must first give it everything. If absent, it takes part at once only if no voter has any data.";
    "serializeLastProcessedZxid.enabled", "true", "", TrueFalse, Used, "If true, a snapshot ends with its last zxid.";
    "digest.enabled", "true", "", TrueFalse, Used, "If true, the tree's digest is written into snapshots and into some proposals, and [compared](../internals/server.md#digests) with the leader's.";
    "closeSessionTxn.enabled", "true", "", TrueFalse, Used, "If true, the transaction that closes a session lists the nodes that it deletes. The leader's value counts.";
    "forceSnapshotSync", "false", "", TrueFalse, Used, "If true, learners always get a snapshot. That leaves a hole in the log of one of Apache's servers, so empty such a server before it leads.";
    "globalOutstandingLimit", "1000", "requests", Number(1, INT), BUDGETS, "The most requests that may wait in the server.";
    "jute.maxbuffer", "1048575", "bytes", Number(1024, INT), Used, "The size of the largest request and the largest znode. Raising it also allows more operations in a `multi`, longer lists of children and of watches, longer ACLs, more identities, and more unread events.";
    "jute.maxbuffer.extrasize", "", "bytes", Number(0, INT), Meaningless("servers always take transactions that are up to 64 MiB larger than jute.maxbuffer"), "How much larger than jute.maxbuffer a stored record may be; the same again if absent.";
    "multiRead.maxOps", "0", "reads", Number(-INT, INT), Used, "A `multiRead` with more reads is refused with `BadArguments`. With 0 or less, only [the usual limits](limits.md#sizes) apply.";
    "multiRead.maxResponseBytes", "0", "bytes", Number(-INT, LONG), Used, "The same for a `multiRead` with a larger reply.";
    "enforceQuota", "false", "", TrueFalse, Used, "If true, writes that exceed a hard quota are refused, and those that exceed a soft one are logged. The leader decides, so set it on all servers.";
    "confinement", "auto", "", OneOf(&["auto", "off", "granted", "all"]), Used, "Unless it is `off`, each child of `/zookeeper/grants` reserves a subtree for some identities, and keeps them inside it. Other clients keep the rest of the tree with `granted`, and reach nothing with `all`. `auto` acts as `granted` while the tree has a grant. Set it on all servers. Apache's server does not know this key.";
    "clickHouseExtensions", "false", "", TrueFalse, Used, "If true, the server has the operations of ClickHouse Keeper, and announces them to ClickHouse. Apache's server does not know this key.";
    "availabilityZone", "", "", Text, Used, "With `clickHouseExtensions`, the data of `/keeper/availability_zone`, by which ClickHouse prefers servers in its own zone. A running server follows this key within seconds. Apache's server does not know this key.";
    "skipACL", "no", "", YesNo, Used, "If yes, ACLs are not checked.";
    "enableEagerACLCheck", "false", "", TrueFalse, Meaningless("only the leader checks a write, because only it knows the ACLs that are about to change"), "If true, a follower checks ACLs before it forwards a write.";
    "extendedTypesEnabled", "false", "", TrueFalse, Used, "If true, clients can create TTL nodes.";
    "emulate353TTLNodes", "false", "", TrueFalse, Meaningless("TTL nodes in a snapshot of the beta 3.5.3 look like nodes of ended sessions, and are deleted; create them again"), "If true, TTL nodes from version 3.5.3 can be read.";
    "localSessionsEnabled", "false", "", TrueFalse, Used, "If true, a new session is known only to its server, and costs no write. It cannot move or have ephemeral nodes. No effect on a standalone server.";
    "localSessionsUpgradingEnabled", "false", "", TrueFalse, Used, "If true, a local session becomes a global one when it creates an ephemeral node.";
    "readonlymode.enabled", "false", "", TrueFalse, Used, "If true, a server without a quorum answers reads for the clients that accept old data.";
    "znode.container.checkIntervalMs", "60000", "milliseconds", Number(1, INT), Used, "How often the leader looks for empty containers and expired TTL nodes.";
    "znode.container.maxPerMinute", "10000", "nodes", Number(1, INT), Used, "The most containers and TTL nodes deleted per minute.";
    "znode.container.maxNeverUsedIntervalMs", "0", "milliseconds", Number(0, LONG), Used, "The time after which a container that never had a child is deleted; 0 means never.";
    "4lw.commands.whitelist", "srvr", "", Text, Used, "The four-letter words that are answered, separated by commas; * means all.";
    "DigestAuthenticationProvider.enabled", "true", "", TrueFalse, Used, "If true, clients can authenticate with name and password.";
    "DigestAuthenticationProvider.superDigest", "", "", Text, Used, "The name and digest (super:base64) of the user who may do everything. A change takes effect while the server runs.";
    "DigestAuthenticationProvider.superDigestPath", "", "", Text, Used, "A file with that value. It overrides the key above. Apache's server does not know this key.";
    "DigestAuthenticationProvider.digestAlg", "SHA1", "", HASHES, Used, "The hash algorithm for passwords. ACLs that were made with another one no longer match.";
    "apacheSessionPasswords", "false", "", TrueFalse, Used, "If true, new sessions get the passwords of Apache's servers, which anyone can compute. Set it, and restart the clients, before one of those servers or of release 0.6.0 joins an ensemble that has begun on later ones. Apache's server does not know this key.";
    "sessionSecret", "", "", Text, Used, "The secret from which session passwords are derived; it must be the same on all servers. An ensemble that begins on our servers without it, empty or from a seed, draws its own, and keeps that for good. Any other derives them from the session ids, as Apache's servers do, so anyone who sees an id can end that session. Do not set it while one of Apache's servers is in the ensemble: those do not know this key.";
    "sessionSecretPath", "", "", Text, Used, "A file with that secret. It overrides the key above. Apache's server does not know this key.";
    "X509AuthenticationProvider.superUser", "", "", Text, Used, "The subject of the certificate whose client may do everything.";
    "superUser", "", "", Text, Used, "The SASL identity that may do everything. `superUser.1` and so on name more.";
    "java.security.auth.login.config", "", "", Text, Used, "The JAAS file with the users or keytabs for SASL. Apache's server takes it as an option of Java.";
    "sasl.serverconfig", "Server", "", Text, Used, "The section of the JAAS file for clients.";
    "SASLAuthenticationProvider.superPassword", "", "", Text, Used, "The password of the user `super` for DIGEST-MD5, who matches every `sasl` entry of an ACL.";
    "sasl.bindSessions", "false", "", TrueFalse, Used, "If true, a session [belongs to the SASL user](security.md#sessions) who first writes with it. The leader's value counts. Apache's server does not know this key.";
    "letAnySaslUserDoX", "", "", Text, Used, "An id for `sasl` entries of ACLs that every client with a SASL identity matches.";
    "kerberos.removeHostFromPrincipal", "false", "", TrueFalse, Used, "If true, a client's identity lacks the host of its principal.";
    "kerberos.removeRealmFromPrincipal", "false", "", TrueFalse, Used, "If true, it lacks the realm, provided that this is the server's own.";
    "security.auth_to_local", "DEFAULT", "", Text, Used, "[Rules](security.md#kerberos-names) that turn Kerberos principals into users.";
    "quorum.auth.enableSasl", "false", "", TrueFalse, Used, "If true, other servers may authenticate with SASL.";
    "quorum.auth.learnerRequireSasl", "false", "", TrueFalse, Used, "If true, this server authenticates when it calls others.";
    "quorum.auth.serverRequireSasl", "false", "", TrueFalse, Used, "If true, other servers must authenticate.";
    "quorum.auth.server.saslLoginContext", "QuorumServer", "", Text, Used, "The section of the JAAS file for servers that call.";
    "quorum.auth.learner.saslLoginContext", "QuorumLearner", "", Text, Used, "The section with this server's own credentials.";
    "quorum.auth.kerberos.servicePrincipal", "zkquorum/localhost", "", Text, Used, "The principal of the other servers. `_HOST` stands for the host of each.";
    "sessionRequireClientSASLAuth", "false", "", TrueFalse, Used, "If true, clients must authenticate with SASL.";
    "enforce.auth.enabled", "false", "", TrueFalse, Used, "If true, clients must authenticate.";
    "enforce.auth.schemes", "", "", Text, Used, "The schemes that count as authenticated, separated by commas. Anybody can get an identity of `digest` or `ip`.";
    "allowSaslFailedClients", "false", "", TrueFalse, Used, "If true, clients that fail to authenticate with SASL may stay connected.";
    "ensembleAuthName", "", "", Text, Used, "The names of this ensemble, separated by commas. A client that asks for another with the scheme `ensemble` loses its connection.";
    "metricsProvider.className", "", "", Text, Used, "A class name that ends with PrometheusMetricsProvider turns on the metrics, which are served over HTTP.";
    "metricsProvider.httpHost", "0.0.0.0", "", Text, Used, "The address that the metrics port binds to.";
    "metricsProvider.httpPort", "7000", "", Number(0, 65535), Used, "The port of the metrics.";
    "metricsProvider.httpsPort", "", "", Number(0, 65535), Used, "The port of the metrics with TLS. With it, httpPort is open only if it is set. Both may be the same port.";
    "metricsProvider.exportJvmInfo", "true", "", TrueFalse, JVM, "If true, JVM metrics are included.";
    "metricsProvider.counterNames", "both", "", OneOf(&["both", "3.9", "3.10"]), Used, "The names of the counters that Apache has, too: without _total as in 3.9, with it as in 3.10, or both.";
    "admin.enableServer", "false", "", TrueFalse, Used, "If true, the AdminServer answers commands over HTTP. Until 3.9, Apache's default is true.";
    "admin.serverAddress", "0.0.0.0", "", Text, Used, "The address of the AdminServer.";
    "admin.serverPort", "8080", "", Number(0, 65535), Used, "The port of the AdminServer.";
    "admin.commandURL", "/commands", "", Text, Used, "The path of the AdminServer's commands.";
    "admin.snapshot.enabled", "true", "", TrueFalse, Used, "If true, whoever has all permissions on the root node can download a snapshot from the AdminServer.";
    "admin.restore.enabled", "true", "", TrueFalse, Used, "If true, whoever has all permissions on the root node can replace all nodes with those of a snapshot.";
    "admin.shed.enabled", "true", "", TrueFalse, Used, "If true, whoever has all permissions on the root node can disconnect clients with the AdminServer's `shed_connections`.";
    "admin.rateLimiterIntervalInMS", "300000", "milliseconds", Number(0, INT), Used, "The shortest time between two such snapshots, and between two restores that succeed.";
    "admin.forceHttps", "false", "", TrueFalse, Used, "If true, the AdminServer accepts only TLS, with the stores of `ssl.quorum.…`.";
    "admin.portUnification", "false", "", TrueFalse, Used, "If true, the AdminServer accepts both TLS and plain connections.";
    "admin.needClientAuth", "false", "", TrueFalse, Used, "If true, the AdminServer's clients need a certificate.";
    "audit.enable", "false", "", TrueFalse, Used, "If true, each write of this server's clients gets a line in the audit log.";
    "audit.file", "", "", Text, Used, "The file to which the audit log is appended; standard output if absent.";
    "audit.format", "text", "", OneOf(&["text", "json"]), Used, "The form of the audit log: Apache's, or one JSON object for each line.";
    "tcpKeepAlive", "false", "", TrueFalse, PROBES, "If true, election connections use TCP keepalive.";
    "clientTcpKeepAlive", "false", "", TrueFalse, Used, "If true, client connections use TCP keepalive.";
    "leader.nodelay", "true", "", TrueFalse, Meaningless("small packets are never held back"), "If true, the leader sends small packets at once.";
    "follower.nodelay", "true", "", TrueFalse, Meaningless("small packets are never held back"), "If true, a learner sends small packets at once.";
    "leader.ackLoggingFrequency", "1000", "transactions", Number(1, INT), Meaningless("acknowledgements are measured, not logged"), "How often the leader logs how long acknowledgements took.";
    "leader.maxConcurrentSnapSyncs", "10", "learners", Number(1, INT), Used, "How many learners can get a snapshot from one leader or observer master at the same time. Further observers wait in a queue, and voters never do. Beyond two, a snapshot begins only beside those that have taken initLimit, so that the first observers serve early.";
    "leader.maxConcurrentDiffSyncs", "100", "learners", Number(1, INT), Meaningless("differences are read from the log files, and no learner is turned away"), "How many learners can get a difference at the same time.";
    "leaderConnectDelayDuringRetryMs", "100", "milliseconds", Number(0, INT), DIALS, "The pause between two attempts to connect to the leader.";
    "leader.maxTimeToWaitForEpoch", "-1", "milliseconds", Number(-1, INT), Meaningless("a new leader waits 1.5 s for a quorum, and twice as long after each failure, up to initLimit"), "How long a new leader waits for a quorum.";
    "quorumCnxnTimeoutMs", "-1", "milliseconds", Number(-1, INT), PROBES, "How long an election connection may be silent.";
    "serverCnxnFactory", "", "", Text, Meaningless("there is one implementation of connections"), "The class that serves connections.";
    "watchManagerName", "", "", Text, Meaningless("there is one implementation of watches"), "The class that keeps watches.";
    "quorum.cnxn.threads.size", "20", "threads", Number(1, INT), THREADS, "Threads for authenticating election connections.";
    "intBufferStartingSizeBytes", "1024", "bytes", Number(1, INT), THREADS, "The initial size of a buffer.";
    "largeRequestMaxBytes", "104857600", "bytes", Number(-1, INT), BUDGETS, "The most bytes of large requests that may wait.";
    "largeRequestThreshold", "-1", "bytes", Number(-1, INT), BUDGETS, "The size from which a request counts as large.";
    "maxResponseCacheSize", "400", "replies", Number(-1, INT), Meaningless("building a reply is faster than looking it up"), "How many replies are cached.";
    "maxGetChildrenResponseCacheSize", "400", "replies", Number(-1, INT), Meaningless("building a reply is faster than looking it up"), "How many lists of children are cached.";
    "skipLearnerRequestToNextProcessor", "false", "", TrueFalse, THREADS, "A shortcut between two threads.";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_default_is_allowed_and_no_key_is_there_twice() {
        let mut names: Vec<_> = KEYS.iter().map(|key| key.name).collect();
        names.sort_unstable();
        assert!(names.windows(2).all(|pair| pair[0] != pair[1]));
        for key in KEYS.iter().filter(|key| !key.default.is_empty()) {
            assert_eq!(key.complaint(key.default), None, "{}", key.name);
        }
    }

    #[test]
    fn a_mistyped_key_is_recognised() {
        assert_eq!(nearest("ticktime"), Some("tickTime"));
        assert_eq!(nearest("zookeeper.snapCont"), Some("snapCount"));
        assert_eq!(nearest("maxClientConns"), Some("maxClientCnxns"));
        assert_eq!(nearest("somethingElse"), None);
        assert_eq!(nearest("foo"), None);
    }
}
