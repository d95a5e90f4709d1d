//! The command line.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

use clap::{Parser, ValueEnum};
use e2e::conditions::Conditions;
use serde::Serialize;

/// Compares the performance of Apache ZooKeeper and our server.
#[derive(Debug, Parser)]
pub(crate) struct Args {
    /// Parts to run
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Part::value_variants().iter().copied().filter(|part| !matches!(part, Part::Trees | Part::Restart | Part::CatchUp | Part::Commands)))]
    pub(crate) parts: Vec<Part>,
    /// Run only cases whose name contains this text, or begins with it after `^`; may be repeated
    #[arg(long)]
    only: Vec<String>,
    /// Systems to measure, in the order of each round
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [System::Apache, System::ApacheTuned, System::Newest, System::NewestTuned, System::Ours])]
    pub(crate) systems: Vec<System>,
    /// Another build of our server, for `--systems before,ours`
    #[arg(
        long,
        value_name = "ZOOKEEPER_NODE",
        required_if_eq("systems", "before")
    )]
    pub(crate) before: Option<PathBuf>,
    /// Start no servers, and run gets and sets on this ensemble. Creates /bench, and deletes it at
    /// the end
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, conflicts_with_all = ["parts", "systems", "before", "etcd"])]
    pub(crate) servers: Vec<SocketAddr>,
    /// Add this etcd to the parts `failover` and `keys`; `.ci/packages etcd` fetches one
    #[arg(long, value_name = "PATH")]
    pub(crate) etcd: Option<PathBuf>,
    #[arg(long, default_value = "loopback", help = Conditions::HELP, conflicts_with_all = ["servers", "etcd"])]
    pub(crate) conditions: Conditions,
    /// Number of rounds; the tables show the medians
    #[arg(long, default_value_t = 5)]
    pub(crate) rounds: usize,
    /// Seconds of each measurement
    #[arg(long, default_value_t = 3)]
    pub(crate) seconds: u64,
    /// Seconds of writes to the large tree in each round of the parts `trees` and `catch-up`
    #[arg(long, default_value_t = 300)]
    pub(crate) tree_seconds: u64,
    /// Seconds of load before each measurement
    #[arg(long, default_value_t = 1)]
    pub(crate) warm_up: u64,
    /// Seconds of load for new Java servers, which compile code only after it has run often
    #[arg(long, default_value_t = 20)]
    pub(crate) java_warm_up: u64,
    /// Seconds after which a system counts as never recovering
    #[arg(long, default_value_t = 60)]
    pub(crate) deadline: u64,
    /// Nodes in the parts `keys`, `outage`, `memory` and `backup`
    #[arg(long, default_value_t = 1_000_000)]
    pub(crate) nodes: usize,
    /// Sessions in the part `crowd`. Four servers must be able to open a file for each
    #[arg(long, default_value_t = 75_000)]
    pub(crate) sessions: usize,
    /// Be one of the client processes of the part `crowd`, and number the sessions from here
    #[arg(long, hide = true, requires = "servers")]
    pub(crate) first_session: Option<usize>,
    /// Write the figures of all rounds to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Draw the first figure of each case into this file
    #[arg(long, value_name = "FILE.svg")]
    pub(crate) plot: Option<PathBuf>,
}

impl Args {
    pub(crate) fn selected_parts(&self) -> &[Part] {
        match self.servers.is_empty() {
            true => &self.parts,
            false => &[Part::Remote],
        }
    }

    pub(crate) fn selects(&self, case: &str) -> bool {
        let case = format!("^{case}");
        self.only.is_empty() || self.only.iter().any(|text| case.contains(text))
    }
}

fn address(text: &str) -> Result<SocketAddr, String> {
    let mut found = text
        .trim()
        .to_socket_addrs()
        .map_err(|error| format!("{error}; give an address like zk1:2181"))?;
    found
        .next()
        .ok_or_else(|| "this host has no address".to_owned())
}

/// A group of cases that share a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Part {
    /// Apache's Java client with one and with ten sessions: gets, watches, lists and multis among
    /// sets
    Java,
    /// Large values, a contended lock, 5,000 watchers, short sessions, and an observer
    Recipes,
    /// The Java client with the loads of Solr, Pinot and ClickHouse
    Field,
    /// Gets, sets and creates
    Loads,
    /// A large tree with a skewed choice of keys: reads, writes, inserts, and latency at a fixed
    /// rate. Also `sync` and a read
    Keys,
    /// The same tree and fixed rate, and `kill -9` of the leader: failed and delayed requests
    Outage,
    /// Flushes by one, three and five writers at once, without any server
    Disk,
    /// The loads on the ensemble of `--servers`
    #[value(skip)]
    Remote,
    /// Ten times `--nodes`: writes against those of a small tree, then a restart of one member.
    /// Runs only if it is named
    Trees,
    /// Ten times `--nodes`: a restart of one member with the longest log that full load leaves.
    /// Runs only if it is named
    Restart,
    /// Ten times `--nodes`: a planned restart after full load, and a new observer under 10,000
    /// writes a second. Runs only if it is named
    CatchUp,
    /// Memory of an idle server, a session, a node and a watch
    Memory,
    /// One client's writes through a follower, then `kill -9` of the leader
    Failover,
    /// New sessions per second
    Sessions,
    /// Very many sessions with an ephemeral node and a watch on five voters, and `kill -9` of the
    /// leader
    Crowd,
    /// What up to 100 observers cost our leader for a write, with and without observer masters
    Observers,
    /// Backup, restore, `find` and `du` of a large tree, and the cost of shipping for writers
    Backup,
    /// The commands of `zke` and of the AdminServer, near and 20 ms away, on a hundredth and a
    /// tenth of `--nodes`. Needs root, and runs only if it is named
    Commands,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    /// Apache ZooKeeper 3.9
    Apache,
    /// The same with its best settings for few cores
    ApacheTuned,
    /// Apache ZooKeeper 3.10. The ratios are to the faster of the two releases
    Newest,
    /// The same with those settings
    NewestTuned,
    /// The build of our server that `--before` names
    Before,
    Ours,
    /// Apache ZooKeeper, tuned, with mutual TLS for clients and between servers
    ApacheTls,
    /// Our server with the same
    OursTls,
    #[value(skip)]
    Etcd,
    #[value(skip)]
    Echo,
    #[value(skip)]
    Disk,
    #[value(skip)]
    Remote,
}

impl System {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Apache => "Apache",
            Self::ApacheTuned => "Apache, tuned",
            Self::Newest => "Apache 3.10",
            Self::NewestTuned => "Apache 3.10, tuned",
            Self::Before => "before",
            Self::Ours => "ours",
            Self::ApacheTls => "Apache, TLS",
            Self::OursTls => "ours, TLS",
            Self::Etcd => "etcd",
            Self::Echo => "echo server",
            Self::Disk => "bare disk",
            Self::Remote => "given servers",
        }
    }

    pub(crate) fn is_java(self) -> bool {
        self == Self::ApacheTls || self.other_release().is_some()
    }

    /// Apache's other release with the same settings.
    pub(crate) fn other_release(self) -> Option<Self> {
        match self {
            Self::Apache => Some(Self::Newest),
            Self::Newest => Some(Self::Apache),
            Self::ApacheTuned => Some(Self::NewestTuned),
            Self::NewestTuned => Some(Self::ApacheTuned),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn given_servers_need_ports_and_exclude_the_parts_that_start_their_own() {
        let parse = |line: &str| Args::try_parse_from(line.split(' '));
        assert_eq!(
            parse("bench --servers 127.0.0.1:1,[::1]:2")
                .unwrap()
                .servers
                .len(),
            2
        );
        assert!(parse("bench --servers 127.0.0.1").is_err());
        assert!(parse("bench --servers 127.0.0.1:1 --parts failover").is_err());
    }

    #[test]
    fn the_other_build_needs_a_path() {
        assert!(Args::try_parse_from(["bench"]).is_ok());
        assert!(Args::try_parse_from(["bench", "--systems", "before,ours"]).is_err());
    }
}
