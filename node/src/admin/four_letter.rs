//! Four-letter words on the client port (docs/internals/protocol.md §8.1).

use std::fmt::{Display, Write};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use node_core::proto::election::PeerState;
use node_core::replica::confinement::Confinement;
use node_core::replica::watch::WatchCounts;
use zoo::answers::{
    CERTIFICATE, LAST_CHANGE, MEMBERSHIP, MODE, NOT_SERVING, PROPOSED_VERSION, SERVER_ID,
    SHORT_CONF, SHUTDOWN_DELAY, TRUSTED, ZXID,
};
use zoo::server_list::{HostPort, PeerAddress};

use super::{commands, facts};
use crate::clients::outbox::Connection;
use crate::metrics::leadership::REASONS;
use crate::shared::Shared;
use crate::status::{Status, VERSION};

macro_rules! commands {
    ($($name:ident = $word:literal,)*) => {
        /// A known four-letter word.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the words are those of docs/internals/protocol.md §8.1")]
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
    Conf = b"conf", Cons = b"cons", Crst = b"crst", Dirs = b"dirs", Dump = b"dump", Envi = b"envi", Gtmk = b"gtmk",
    Hash = b"hash", Isro = b"isro", Mntr = b"mntr", Ruok = b"ruok", Srst = b"srst", Srvr = b"srvr", Stat = b"stat",
    Stmk = b"stmk", Wchc = b"wchc", Wchp = b"wchp", Wchs = b"wchs",
}

impl Command {
    /// The number of bytes that follow the word.
    pub(crate) fn argument_bytes(self) -> usize {
        if self == Self::Stmk { 8 } else { 0 }
    }
}

/// Answers a word.
pub(crate) async fn answer(command: Command, argument: Vec<u8>, shared: &Arc<Shared>) -> String {
    let word = command.word();
    // The clients of a read-only server look for a better one with `isro`.
    let is_needed = command == Command::Srvr
        || command == Command::Isro && shared.config.sessions.policy.read_only;
    if !is_needed && !shared.config.access.four_letter_words.allows(word) {
        return format!("{word} is not executed because it is not in the whitelist.\n");
    }
    let make = move |shared: &Shared| text(command, &argument, shared);
    match commands::is_long(word) {
        true => facts::long_report(shared, make).await.unwrap_or_default(),
        false if matches!(command, Command::Mntr | Command::Hash) => {
            facts::paced(&shared.turns.next_word, || make(shared)).await
        }
        false => make(shared),
    }
}

fn text(command: Command, argument: &[u8], shared: &Shared) -> String {
    let (status, metrics) = (shared.status.lock().clone(), &shared.metrics);
    match command {
        Command::Ruok if facts::is_rejoining(shared, &status) => String::new(),
        Command::Ruok => "imok".into(),
        Command::Envi => "Environment:\n".to_owned() + &lines(facts::environment(), "="),
        Command::Gtmk | Command::Stmk => {
            if let Ok(mask) = argument.try_into() {
                metrics
                    .trace_mask
                    .store(i64::from_be_bytes(mask), Ordering::Relaxed);
            }
            metrics.trace_mask.load(Ordering::Relaxed).to_string()
        }
        Command::Isro => isro(shared, &status).into(),
        _ if !shared.answers_reads() => {
            format!(
                "This ZooKeeper instance is {NOT_SERVING} requests\n{}{}",
                site_lines(shared, &status),
                status.lines_without_leader()
            )
        }
        Command::Conf if argument == SHORT_CONF.as_bytes() => conf(
            shared,
            &status,
            &short_membership(&status.config, status.my_id),
        ),
        Command::Conf => conf(shared, &status, &status.config),
        Command::Cons => connections(shared, details) + "\n",
        Command::Crst => {
            shared.reset_connections();
            "Connection stats reset.\n".into()
        }
        Command::Dirs => {
            let [data, log] = metrics.files.lock().dir_bytes;
            lines([("datadir_size", data), ("logdir_size", log)], ": ")
        }
        Command::Dump => dump(shared),
        Command::Hash => {
            let digests = metrics.digests.lock().clone().into_iter();
            lines(
                digests.map(|(zxid, digest)| (format!("{:x}", zxid.0), digest)),
                ": ",
            )
        }
        Command::Mntr => mntr(shared),
        Command::Srst => {
            metrics.reset();
            "Server stats reset.\n".into()
        }
        Command::Srvr => heading(&status) + &summary(shared, &status),
        Command::Stat => {
            let (clients, summary) = (
                connections(shared, |_| String::new()),
                summary(shared, &status),
            );
            format!("{}Clients:\n{clients}\n{summary}", heading(&status))
        }
        Command::Wchc => {
            facts::watches(shared).map_or_else(|why| why, |all| groups(all, "")) + "\n"
        }
        Command::Wchp => {
            facts::watches(shared).map_or_else(|why| why, |all| groups(facts::by_path(all), ""))
                + "\n"
        }
        Command::Wchs => watch_summary(shared.watches.lock().counts()) + "\n",
    }
}

fn isro(shared: &Shared, status: &Status) -> &'static str {
    match shared.is_serving() {
        // Readers would leave for a server that says "rw", and be answered as readers again.
        _ if status.takes_readers => "ro",
        true if status.serving && !status.turns_clients_away => "rw",
        _ => "null",
    }
}

/// The first lines of `srvr` and `stat`.
fn heading(status: &Status) -> String {
    let mut text = format!("Zookeeper version: {VERSION}\n");
    if status.read_only {
        text += "READ-ONLY mode; serving only read-only clients\n";
    }
    text
}

fn watch_summary(counts: WatchCounts) -> String {
    let (connections, paths, total) = (counts.connections, counts.paths, counts.data);
    format!("{connections} connections watching {paths} paths\nTotal watches:{total}")
}

fn lines(pairs: impl IntoIterator<Item = (impl Display, impl Display)>, between: &str) -> String {
    let line = |(key, value)| format!("{key}{between}{value}\n");
    pairs.into_iter().map(line).collect()
}

/// A line for each heading, and an indented one for each of its items.
fn groups<T: Display>(
    all: impl IntoIterator<Item = (impl Display, Vec<T>)>,
    after: &str,
) -> String {
    // A watch may be on any text, and must not forge a line.
    let plain = |it: &dyn Display| it.to_string().replace(char::is_control, "\u{fffd}");
    let mut text = String::new();
    for (heading, items) in all {
        let _ = writeln!(text, "{}{after}", plain(&heading));
        for item in items {
            let _ = writeln!(text, "\t{}", plain(&item));
        }
    }
    text
}

fn summary(shared: &Shared, status: &Status) -> String {
    let (zxid, nodes) = {
        let replica = shared.replica.read();
        (
            status.shown_zxid(replica.last_zxid()),
            replica.tree().node_count(),
        )
    };
    let (metrics, latency) = (&shared.metrics, shared.metrics.latency());
    let [_, min, max] = latency.last_min_max(0);
    let mut text = format!(
        "Latency min/avg/max: {min}/{:?}/{max}\nReceived: {}\nSent: {}\nConnections: {}\nOutstanding: {}\n\
         {ZXID} {zxid}\n{MODE} {}\nNode count: {nodes}\n",
        latency.average(),
        metrics.counted.received.get(),
        metrics.counted.sent.get(),
        metrics.connections(),
        status.outstanding,
        status.mode(),
    );
    if status.leads() {
        let [last, min, max] = metrics.proposal_sizes.since_reset().last_min_max(-1);
        text += &format!("Proposal sizes last/min/max: {last}/{min}/{max}\n");
    }
    if let Some(last) = metrics.leadership.lock().last {
        let ((epoch, leader), [reason, _]) = (last.previous, REASONS[last.reason]);
        text += &format!("{LAST_CHANGE} {}/{}/{reason}\n", epoch.0, leader.0);
    }
    if let Some(write) = metrics.slow_write.lock().filter(|_| !status.standalone) {
        text += &write.line();
    }
    if !status.standalone {
        text += &super::usage::usage(shared, status).line();
    }
    text + &site_lines(shared, status) + &status.own_lines()
}

/// The line of a site about its home, or those of a home about its sites.
fn site_lines(shared: &Shared, status: &Status) -> String {
    let now = std::time::Instant::now();
    match shared.config.site_dir() {
        Some(_) => {
            let home = shared.sites.home.lock();
            let household = home.household.as_ref().map(zoo::home::Household::line);
            home.contact(now, status.into()).to_string() + &household.unwrap_or_default()
        }
        None => {
            let admitted = shared.sites.admitted.borrow();
            shared.sites.visits.lock().lines(now, &admitted.sites)
        }
    }
}

/// A line for each connection: its counters, then its `details`.
fn connections(shared: &Shared, details: fn(&Connection) -> String) -> String {
    let mut text = String::new();
    for connection in facts::connections(shared) {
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

fn details(connection: &Connection) -> String {
    let Some(it) = facts::details(connection) else {
        return String::new();
    };
    let [last, min, avg, max] = it.latency;
    let xid = (it.xid >= 0).then(|| format!(",lcxid={:#x}", it.xid));
    format!(
        ",sid={},lop={},est={},to={}{},lzxid={:#x},lresp={},llat={last},minlat={min},avglat={avg},maxlat={max}",
        it.session,
        it.operation,
        it.established,
        it.timeout,
        xid.unwrap_or_default(),
        it.zxid,
        it.answered,
    )
}

fn conf(shared: &Shared, status: &Status, membership: &str) -> String {
    let config = &shared.config;
    let sessions = &config.sessions;
    let [data_dir, log_dir] = facts::dir_names(config);
    let [data_bytes, log_bytes] = shared.metrics.files.lock().dir_bytes;
    let mut text = String::new();
    let mut line = |key: &str, value: &dyn Display| {
        let _ = writeln!(text, "{key}={value}");
    };
    let port = |address: &Option<HostPort>| address.as_ref().map_or(-1, |it| i32::from(it.port));
    line("clientPort", &port(&status.client));
    line("secureClientPort", &port(&status.secure_client));
    line("dataDir", &data_dir);
    line("dataDirSize", &data_bytes);
    line("dataLogDir", &log_dir);
    line("dataLogSize", &log_bytes);
    line("tickTime", &sessions.tick_time_ms);
    line("maxClientCnxns", &sessions.max_client_connections);
    line("minSessionTimeout", &sessions.min_session_timeout_ms);
    line("maxSessionTimeout", &sessions.max_session_timeout_ms);
    line("clientPortListenBacklog", &"-1");
    if let Some(delay) = config.shutdown_delay {
        line(SHUTDOWN_DELAY, &delay.as_millis());
    }
    fingerprints(shared, &mut line);
    match config.access.confinement {
        Confinement::Off | Confinement::Auto => {}
        Confinement::Granted => line("confinement", &"granted"),
        Confinement::All => line("confinement", &"all"),
    }
    let Some(quorum) = &config.quorum else {
        line(SERVER_ID, &"1");
        return text;
    };
    line(SERVER_ID, &quorum.my_id);
    line("initLimit", &quorum.init_limit);
    line("syncLimit", &quorum.sync_limit);
    line("electionAlg", &"3");
    if let Some(own) = quorum.membership.server(quorum.my_id) {
        let ports = |port: fn(&PeerAddress) -> u16| {
            own.addresses
                .iter()
                .map(|address| port(address).to_string())
                .collect::<Vec<_>>()
                .join("|")
        };
        line("electionPort", &ports(|address| address.election_port));
        line("quorumPort", &ports(|address| address.quorum_port));
    }
    let observes = status.state == PeerState::Observing;
    line("peerType", &u8::from(observes));
    if let [committed, last_seen] = status.configs.as_slice()
        && last_seen.version != committed.version
    {
        line(PROPOSED_VERSION, &format!("{:x}", last_seen.version.0));
    }
    text + MEMBERSHIP + " \n" + membership
}

/// The membership without the other observers.
fn short_membership(whole: &str, my_id: impl Display) -> String {
    let own = format!("server.{my_id}=");
    let is_wanted = |line: &&str| !line.contains(":observer") || line.starts_with(&own);
    Vec::from_iter(whole.lines().filter(is_wanted)).join("\n")
}

fn fingerprints(shared: &Shared, line: &mut impl FnMut(&str, &dyn Display)) {
    let certificates = &shared.certificates;
    for watched in certificates.clients.iter().chain(&certificates.servers) {
        let (family, current) = (watched.stores.family, watched.current());
        let trusted: Vec<&str> = current.trusted.iter().map(|it| &*it.fingerprint).collect();
        line(&format!("{family}{CERTIFICATE}"), &current.own.fingerprint);
        line(&format!("{family}{TRUSTED}"), &trusted.join(","));
    }
}

/// Lists the sessions with their timeouts. Every member does, as Apache's learners do.
fn dump(shared: &Shared) -> String {
    let ephemerals = match facts::ephemerals(shared) {
        Ok(ephemerals) => ephemerals,
        Err(why) => return why + "\n",
    };
    let sessions = shared.replica.read().sessions().clone();
    // zk-shell finds the host that holds a lock by these lines.
    let line = |it: &Arc<Connection>| format!("\tip: /{} sessionId: {}\n", it.peer, it.session());
    let connections: Vec<_> = facts::connections(shared).iter().map(line).collect();
    format!(
        "SessionTracker dump:\nGlobal Sessions({}):\n{}ephemeral nodes dump:\nSessions with Ephemerals ({}):\n{}\
         Connections dump:\nConnections Sets (1)/({}):\n{}",
        sessions.len(),
        lines(
            sessions.iter().map(|(id, ms)| (id, format!("{ms}ms"))),
            "\t"
        ),
        ephemerals.len(),
        groups(ephemerals, ":"),
        connections.len(),
        connections.concat(),
    )
}

fn mntr(shared: &Shared) -> String {
    let (words, numbers) = facts::monitor(shared);
    let words = words.into_iter().map(|(key, word)| (key.to_owned(), word));
    // Means are Java's doubles, which always have a point.
    let numbers = numbers
        .into_iter()
        .map(|(key, number)| match key.starts_with("avg_") {
            true => (key, format!("{number:?}")),
            false => (key, number.to_string()),
        });
    lines(
        words
            .chain(numbers)
            .map(|(key, value)| (format!("zk_{key}"), value)),
        "\t",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_short_membership_has_the_voters_the_server_itself_and_the_version() {
        let lines = [
            "server.1=a:2888:3888:participant;0.0.0.0:2181",
            "server.4=b:2888:3888:observer",
            "server.40=c:2888:3888:observer",
            "version=100000003",
        ];
        let short = short_membership(&lines.join("\n"), 4);
        assert_eq!(short, [lines[0], lines[1], lines[3]].join("\n"));
    }
}
