//! Four-letter words on the client port (docs/protocol.md §8.1).

use std::fmt::Write;
use std::path::Path;
use std::sync::atomic::Ordering;

use node_core::proto::election::PeerState;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::SessionId;
use zoo::answers::{MEMBERSHIP, MODE, NOT_SERVING, PROPOSED_VERSION, SERVER_ID, ZXID};
use zoo::server_list::PeerAddress;

use crate::clients::outbox::Connection;
use crate::shared::Shared;
use crate::status::Status;
use crate::storage::dirs::VERSION_DIR;
use crate::storage::log_writer::DiskState;

/// Text after "Zookeeper version:". Clients parse the first three numbers.
pub const VERSION: &str = concat!(
    "3.9.5-zookeeper-node-",
    env!("CARGO_PKG_VERSION"),
    ", built on 2026-12-25 00:00 UTC"
);

macro_rules! commands {
    ($($name:ident = $word:literal,)*) => {
        /// A known four-letter word.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the words are those of docs/protocol.md §8.1")]
        pub enum Command { $($name,)* }

        impl Command {
            /// Parses the four bytes of a word.
            #[must_use]
            pub fn parse(word: [u8; 4]) -> Option<Self> {
                $(if &word == $word { return Some(Self::$name); })*
                None
            }

            fn word(self) -> &'static str {
                match self { $(Self::$name => std::str::from_utf8($word).unwrap_or("?"),)* }
            }
        }
    };
}

commands! {
    Conf = b"conf", Cons = b"cons", Dirs = b"dirs", Dump = b"dump", Envi = b"envi", Isro = b"isro", Mntr = b"mntr",
    Ruok = b"ruok", Srvr = b"srvr", Stat = b"stat", Wchs = b"wchs",
}

/// Answers a word.
#[must_use]
pub fn answer(command: Command, shared: &Shared) -> String {
    let word = command.word();
    if command != Command::Srvr && !shared.config.access.four_letter_words.allows(word) {
        return format!("{word} is not executed because it is not in the whitelist.\n");
    }
    let status = shared.status.lock().clone();
    match command {
        Command::Ruok => return "imok".into(),
        Command::Envi => return environment(),
        Command::Isro if !shared.is_serving() => return "null".into(),
        _ if !shared.is_serving() => {
            let disk = status.disk_line();
            return format!("This ZooKeeper instance is {NOT_SERVING} requests\n{disk}");
        }
        _ => {}
    }
    match command {
        Command::Conf => conf(shared, &status),
        Command::Cons => connections(shared, session_of) + "\n",
        Command::Dirs => dirs(shared),
        Command::Dump => dump(shared),
        Command::Envi => environment(),
        Command::Isro => "rw".into(),
        Command::Mntr => mntr(shared, &status),
        Command::Ruok => "imok".into(),
        Command::Srvr => format!("Zookeeper version: {VERSION}\n{}", summary(shared, &status)),
        Command::Stat => {
            let clients = connections(shared, |_| String::new());
            format!(
                "Zookeeper version: {VERSION}\nClients:\n{clients}\n{}",
                summary(shared, &status)
            )
        }
        Command::Wchs => {
            let counts = shared.watches.lock().counts();
            let (connections, paths, total) = (counts.connections, counts.paths, counts.data);
            format!("{connections} connections watching {paths} paths\nTotal watches:{total}\n")
        }
    }
}

/// Formats a number as Java prints a double with at most four decimals.
fn double(value: f64) -> String {
    let rounded = (value * 10_000.0).round() / 10_000.0;
    format!("{rounded:?}")
}

fn summary(shared: &Shared, status: &Status) -> String {
    let (zxid, nodes) = {
        let replica = shared.replica.read();
        (
            status.shown_zxid(replica.last_zxid()),
            replica.tree().node_count(),
        )
    };
    let latency = shared.metrics.latency();
    let (received, sent) = shared.metrics.packets();
    let mut text = format!(
        "Latency min/avg/max: {}/{}/{}\nReceived: {received}\nSent: {sent}\nConnections: {}\nOutstanding: {}\n\
         {ZXID} {zxid}\n{MODE} {}\nNode count: {nodes}\n",
        latency.min,
        double(latency.average_ms()),
        latency.max,
        shared.metrics.connections(),
        status.outstanding,
        status.mode(),
    );
    if status.state == PeerState::Leading && !status.standalone {
        let sizes = status
            .proposal_sizes
            .map_or("-1/-1/-1".into(), |(last, min, max)| {
                format!("{last}/{min}/{max}")
            });
        text += &format!("Proposal sizes last/min/max: {sizes}\n");
    }
    text + &status.own_lines()
}

fn all_connections(shared: &Shared) -> Vec<std::sync::Arc<Connection>> {
    let mut connections: Vec<_> = shared.connections.lock().values().cloned().collect();
    connections.sort_by_key(|connection| connection.id);
    connections
}

/// A line for each connection: its counters, then its `details`.
fn connections(shared: &Shared, details: fn(&Connection) -> String) -> String {
    let mut text = String::new();
    for connection in all_connections(shared) {
        let queued = connection.outbox.lock().unanswered.len();
        let (received, sent) = (
            connection.received.load(Ordering::Relaxed),
            connection.sent.load(Ordering::Relaxed),
        );
        text += &format!(
            " /{}[1](queued={queued},recved={received},sent={sent}",
            connection.peer
        );
        text += &details(&connection);
        text += ")\n";
    }
    text
}

fn session_of(connection: &Connection) -> String {
    let session = connection.session.load(Ordering::Relaxed);
    if session == 0 {
        return String::new();
    }
    let timeout = connection.timeout_ms.load(Ordering::Relaxed);
    format!(",sid={session:#x},to={timeout}")
}

fn conf(shared: &Shared, status: &Status) -> String {
    let config = &shared.config;
    let sessions = &config.sessions;
    let absolute = |path: &Path| {
        let path = path.join(VERSION_DIR);
        std::path::absolute(&path)
            .unwrap_or(path)
            .display()
            .to_string()
    };
    let mut text = String::new();
    let mut line = |key: &str, value: String| {
        let _ = writeln!(text, "{key}={value}");
    };
    line(
        "clientPort",
        config
            .client
            .as_ref()
            .map_or("-1".into(), |client| client.port.to_string()),
    );
    line("secureClientPort", "-1".into());
    line("dataDir", absolute(&config.data_dir));
    line("dataLogDir", absolute(&config.data_log_dir));
    line("tickTime", sessions.tick_time_ms.to_string());
    line(
        "maxClientCnxns",
        sessions.max_client_connections.to_string(),
    );
    line(
        "minSessionTimeout",
        sessions.min_session_timeout_ms.to_string(),
    );
    line(
        "maxSessionTimeout",
        sessions.max_session_timeout_ms.to_string(),
    );
    line("clientPortListenBacklog", "-1".into());
    let Some(quorum) = &config.quorum else {
        line(SERVER_ID, "1".into());
        return text;
    };
    line(SERVER_ID, quorum.my_id.to_string());
    line("initLimit", quorum.init_limit.to_string());
    line("syncLimit", quorum.sync_limit.to_string());
    line("electionAlg", "3".into());
    if let Some(own) = quorum.membership.server(quorum.my_id) {
        let ports = |port: fn(&PeerAddress) -> u16| {
            own.addresses
                .iter()
                .map(|address| port(address).to_string())
                .collect::<Vec<_>>()
                .join("|")
        };
        line("electionPort", ports(|address| address.election_port));
        line("quorumPort", ports(|address| address.quorum_port));
    }
    let observes = status.state == PeerState::Observing;
    line("peerType", u8::from(observes).to_string());
    if let [committed, last_seen] = status.configs.as_slice()
        && last_seen.version != committed.version
    {
        line(PROPOSED_VERSION, format!("{:x}", last_seen.version.0));
    }
    text + MEMBERSHIP + " \n" + &status.config
}

/// The size of the snapshots and of the log.
fn dirs(shared: &Shared) -> String {
    let size = |dir: &Path| -> u64 {
        let (dir, files) = (dir.join(VERSION_DIR), &shared.files);
        let names = files.list(&dir).unwrap_or_default().into_iter();
        let size = |name: String| files.open_read(&dir.join(name)).ok()?.length().ok();
        names.filter_map(size).sum()
    };
    let config = &shared.config;
    let (data, log) = (size(&config.data_dir), size(&config.data_log_dir));
    format!("datadir_size: {data}\nlogdir_size: {log}\n")
}

/// The environment: clients read the version from it. Apache's lines about Java have no meaning here.
fn environment() -> String {
    let system = rustix::system::uname();
    let folder = std::env::current_dir().unwrap_or_default();
    format!(
        "Environment:\nzookeeper.version={VERSION}\nhost.name={}\nos.name={}\nos.arch={}\nos.version={}\nuser.dir={}\n",
        system.nodename().to_string_lossy(),
        system.sysname().to_string_lossy(),
        system.machine().to_string_lossy(),
        system.release().to_string_lossy(),
        folder.display(),
    )
}

/// Lists the sessions with their timeouts. Every member does, as Apache's learners do.
fn dump(shared: &Shared) -> String {
    let replica = shared.replica.read();
    let mut text = String::from("SessionTracker dump:\n");
    text += &format!("Global Sessions({}):\n", replica.sessions().len());
    for (session, timeout) in replica.sessions() {
        text += &format!("{session}\t{timeout}ms\n");
    }
    text += "ephemeral nodes dump:\n";
    let owners: Vec<SessionId> = replica.tree().ephemeral_owners().collect();
    text += &format!("Sessions with Ephemerals ({}):\n", owners.len());
    for owner in owners {
        text += &format!("{owner}:\n");
        for path in replica.tree().ephemerals(owner) {
            text += &format!("\t{path}\n");
        }
    }
    drop(replica);
    text += "Connections dump:\n";
    let connections: Vec<ConnectionId> = all_connections(shared)
        .iter()
        .map(|connection| connection.id)
        .collect();
    text + &format!("Connections Sets (1)/({}):\n", connections.len())
}

fn mntr(shared: &Shared, status: &Status) -> String {
    let mut text = String::new();
    let mut line = |key: &str, value: &dyn std::fmt::Display| {
        let _ = writeln!(text, "zk_{key}\t{value}");
    };
    let latency = shared.metrics.latency();
    let (received, sent) = shared.metrics.packets();
    line("version", &VERSION);
    line("server_state", &status.mode());
    if !status.standalone {
        let state = match status.state {
            PeerState::Leading => "leading",
            PeerState::Following => "following",
            PeerState::Observing => "observing",
            PeerState::Looking => "looking",
        };
        line("peer_state", &format!("{state} - broadcast"));
    }
    line("avg_latency", &double(latency.average_ms()));
    line("min_latency", &latency.min);
    line("max_latency", &latency.max);
    line("packets_received", &received);
    line("packets_sent", &sent);
    line("num_alive_connections", &shared.metrics.connections());
    line("outstanding_requests", &status.outstanding);
    line("disk_full", &u8::from(status.disk == DiskState::Full));
    line("disk_stuck", &u8::from(status.disk == DiskState::Stuck));
    line("uptime", &shared.metrics.uptime().as_millis());
    {
        let replica = shared.replica.read();
        let tree = replica.tree();
        line("znode_count", &tree.node_count());
        line("ephemerals_count", &tree.ephemeral_count());
        line("approximate_data_size", &tree.approximate_data_size());
        line("global_sessions", &replica.sessions().len());
    }
    line("watch_count", &shared.watches.lock().watch_count());
    line("local_sessions", &0);
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        line("open_file_descriptor_count", &open.count());
    }
    let limits = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    if let Some(limit) = limits.current {
        line("max_file_descriptor_count", &limit);
    }
    if !status.standalone {
        line("quorum_size", &status.quorum_size);
    }
    if status.state == PeerState::Leading && !status.standalone {
        let learners = status.synced_followers + status.synced_non_voting + status.synced_observers;
        line("learners", &learners);
        // The name until 3.5. Solr still looks for it.
        line("followers", &learners);
        line("synced_followers", &status.synced_followers);
        line("synced_non_voting_followers", &status.synced_non_voting);
        line("synced_observers", &status.synced_observers);
        line("pending_syncs", &0);
        let (last, min, max) = status
            .proposal_sizes
            .map_or((-1, -1, -1), |(last, min, max)| {
                (last as i64, min as i64, max as i64)
            });
        line("last_proposal_size", &last);
        line("min_proposal_size", &min);
        line("max_proposal_size", &max);
    }
    text
}
