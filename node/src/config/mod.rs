//! The configuration of a server: `zoo.cfg`, the files that it names, and `myid`, read once into
//! one [`Config`].
//!
//! No other module reads settings. All problems are reported at once, with file and line. Doubtful
//! entries (an unknown key, or one without a meaning here) only cause a [`Warning`]. The module
//! `rule` draws the line.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use node_core::member::ClientPolicy;
use node_core::member::ProposalOptions;
use node_core::peer::PeerOptions;
use node_core::zxid::{ServerId, Zxid};
use zoo::network::Origins;

use self::tls::{Accepts, Tls};
use crate::storage::StorageError;
use crate::storage::snapshot::Compression;
use crate::storage::txn_log::LogOptions;
pub use access::{Access, Sasl};
pub use live::Live;
pub(crate) use live::log_level;
pub use passwords::Passwords;
pub use servers::ServerSpec;
pub use zoo::server_list::{HostPort, Role};

mod access;
pub mod dynamic;
mod encoding;
mod ensemble;
pub mod home;
pub mod image;
mod live;
mod members;
mod passwords;
pub mod properties;
mod rule;
mod servers;
pub(crate) mod site;
pub(crate) mod standby;
pub mod tls;
mod values;
mod zoo_cfg;

/// A place in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The file.
    pub path: PathBuf,
    /// The line, counted from 1; `None` for the file as a whole.
    pub line: Option<usize>,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}", self.path.display()),
            None => write!(f, "{}", self.path.display()),
        }
    }
}

/// Something wrong in the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Its place.
    pub place: Place,
    /// The problem, and what would be right.
    pub text: String,
}

impl Problem {
    pub(crate) fn at(
        path: impl Into<PathBuf>,
        line: Option<usize>,
        text: impl Into<String>,
    ) -> Self {
        let (path, text) = (path.into(), text.into());
        let place = Place { path, line };
        Self { place, text }
    }

    /// Sorts problems: those of `first` before those of other files, and each file's by line.
    fn order(&self, first: &Path) -> (bool, PathBuf, Option<usize>) {
        (
            self.place.path != first,
            self.place.path.clone(),
            self.place.line,
        )
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.text)
    }
}

/// Reason why there is no configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A file that cannot be read or written.
    #[error("cannot {act} {}: {source}", path.display())]
    Io {
        /// The attempted action, as in "cannot … FILE".
        act: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's reason.
        source: io::Error,
    },
    /// All problems, ordered by file and line.
    #[error("{}", lines(.0))]
    Problems(Vec<Problem>),
    /// The process lacks variables for the Kerberos library, which it cannot set while it runs.
    #[error("Kerberos needs these variables in the environment: {0:?}")]
    Environment(Vec<(&'static str, PathBuf)>),
    /// A file that the server keeps for itself.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

fn lines(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}

/// A doubtful entry; or, if not `serious`, something that is just good to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The problem and its place.
    pub problem: Problem,
    /// True if it deserves a warning rather than a note.
    pub serious: bool,
}

/// The whole configuration of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// `zoo.cfg`.
    pub path: PathBuf,
    /// `dataDir`.
    pub data_dir: PathBuf,
    /// `dataLogDir`, or `dataDir`.
    pub data_log_dir: PathBuf,
    /// True if missing data directories are created.
    pub autocreate: bool,
    /// Address for clients; `None` for a server without a client port.
    pub client: Option<HostPort>,
    /// Address for clients with TLS only; `None` if there is no such port.
    pub secure_client: Option<HostPort>,
    /// Settings for TLS on all ports.
    pub tls: Tls,
    /// Settings for SASL.
    pub sasl: Sasl,
    /// The ensemble; `None` for a standalone server.
    pub quorum: Option<Quorum>,
    /// Times and sizes of sessions and connections.
    pub sessions: Sessions,
    /// Settings for log and snapshots.
    pub storage: Storage,
    /// Rights of clients.
    pub access: Access,
    /// Features that can be switched on or off.
    pub features: Features,
    /// Settings for the removal of containers and TTL nodes.
    pub containers: Containers,
    /// The ports for the metrics; empty if they are off.
    pub metrics: Vec<(HostPort, Accepts)>,
    /// The names of Apache's counters.
    pub counter_names: CounterNames,
    /// The AdminServer; `None` if it is off.
    pub admin: Option<Admin>,
    /// The audit log; `None` if it is off.
    pub audit: Option<Audit>,
    /// How long it serves on after the order to stop; `None` if `zoo.cfg` does not say.
    pub shutdown_delay: Option<Duration>,
    /// The settings in `zoo.cfg` that this server knows, without the secret ones.
    pub shown: String,
    /// Doubtful entries.
    pub warnings: Vec<Warning>,
}

/// The names under which Prometheus gets the counters that Apache has, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CounterNames {
    /// As until 3.9.
    Bare,
    /// With `_total`, as from 3.10 on.
    Total,
    /// Each under both names.
    Both,
}

/// Settings of the AdminServer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admin {
    /// Its address.
    pub address: HostPort,
    /// The connections that it takes.
    pub accepts: Accepts,
    /// The path below which its commands are, without a slash at the end.
    pub path: String,
    /// True if the command `snapshot` is answered.
    pub allows_snapshots: bool,
    /// True if the command `restore` is carried out.
    pub allows_restores: bool,
    /// True if the command `shed_connections` is carried out.
    pub allows_shedding: bool,
    /// The least time between two snapshots, and between two restores.
    pub snapshot_interval: Duration,
}

/// Settings of the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Audit {
    /// Its file; `None` for standard output.
    pub file: Option<PathBuf>,
    /// True for JSON instead of Apache's form.
    pub is_json: bool,
}

/// Times and sizes of sessions and connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sessions {
    /// `tickTime`.
    pub tick_time_ms: u32,
    /// The shortest session timeout.
    pub min_session_timeout_ms: u32,
    /// The longest session timeout.
    pub max_session_timeout_ms: u32,
    /// Maximum number of connections from one address; 0 for no limit.
    pub max_client_connections: u32,
    /// Maximum number of connections in total; 0 for no limit.
    pub max_connections: u32,
    /// Connections that may wait to be accepted; `None` for the usual number.
    pub backlog: Option<i32>,
    /// True if the system probes idle connections.
    pub keeps_alive: bool,
    /// Bytes of memory that all clients together may take up; `None` for a share of the machine's
    /// memory.
    pub client_memory: Option<u64>,
    /// `memoryLimitInMb`, in bytes; `None` for what the system allows.
    pub memory: Option<usize>,
    /// `enforceMemoryLimit`.
    pub enforces_memory: bool,
    /// Bytes of ephemeral nodes that one session may have.
    pub ephemeral_bytes: usize,
    /// Watch events that one transaction may cause.
    pub events_max: usize,
    /// The limits on a `multiRead` that the administrator has set.
    pub multi_read: MultiRead,
    /// Threads for the clients' tasks; `None` leaves that to the number of processors.
    pub client_threads: Option<usize>,
    /// Length of the largest request in bytes (`jute.maxbuffer`).
    pub frame_max_bytes: usize,
    /// The clients that a member of an ensemble takes, and the sessions that they get.
    pub policy: ClientPolicy,
}

/// `multiRead.maxOps` and `multiRead.maxResponseBytes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MultiRead {
    /// The most reads in one request.
    pub operations_max: usize,
    /// The most bytes of its reply.
    pub bytes_max: usize,
}

/// Settings for log and snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Storage {
    /// Options for writing the log.
    pub log: LogOptions,
    /// Duration above which a flush causes a warning.
    pub fsync_warning: Duration,
    /// Duration from which a write logs where its time went.
    pub slow_write: Duration,
    /// Number of transactions after which a snapshot is taken (at the latest; half of it at the
    /// earliest).
    pub snap_count: u32,
    /// True if `snapCount` is not set, so that a large tree gets fewer snapshots.
    pub snap_by_size: bool,
    /// Bytes of log after which a snapshot is taken; `None` for no limit.
    pub snap_size_limit_bytes: Option<u64>,
    /// Number of committed transactions that are kept in memory.
    pub commit_log_count: u32,
    /// The most log that a learner gets instead of a snapshot, in thousandths of the snapshot's
    /// size.
    pub diff_per_mille: u32,
    /// True if a log without a snapshot is trusted.
    pub trust_empty_snapshot: bool,
    /// True if an empty directory means a new server; `None` to find out from the other servers.
    pub trust_empty: Option<bool>,
    /// True if a snapshot ends with its last zxid.
    pub serialize_last_zxid: bool,
    /// The format of periodic snapshots.
    pub compression: Compression,
    /// Number of snapshots to keep.
    pub snap_retain_count: u32,
    /// `sessionJournalLimitInKb`, in bytes.
    pub journal_bytes: u64,
    /// `trustAnyFileSystem`.
    pub is_any_file_system_trusted: bool,
    /// Interval at which older files are removed; `None` for never.
    pub purge_interval: Option<Duration>,
    /// True if they are also removed when the disk fills up.
    pub purges_for_room: bool,
}

impl Storage {
    /// The options in force for the log. A start, a DIFF and a backup search a file from its
    /// beginning, so files must stay short where snapshots are rare.
    #[must_use]
    pub fn log_options(&self) -> LogOptions {
        /// A little less than is preallocated by default.
        const FILE_BYTES: u64 = 60 << 20;
        let fallback = self.snap_by_size.then_some(FILE_BYTES);
        LogOptions {
            roll_at_bytes: self.log.roll_at_bytes.or(fallback),
            ..self.log
        }
    }
}

/// The set of four-letter words that are answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FourLetterWords {
    /// All of them.
    All,
    /// Only these.
    Only(Vec<String>),
}

impl FourLetterWords {
    /// True if a word is answered.
    #[must_use]
    pub fn allows(&self, word: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(words) => words.iter().any(|allowed| allowed == word),
        }
    }
}

/// Features that can be switched on or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Features {
    /// TTL nodes.
    pub extended_types: bool,
    /// The digest of the tree.
    pub tree_digest: bool,
    /// The list of deleted nodes in the transaction that ends a session.
    pub close_session_txn: bool,
    /// Dynamic reconfiguration.
    pub reconfig: bool,
}

/// Settings for the removal of containers and TTL nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Containers {
    /// Interval between searches for them.
    pub check_interval_ms: u64,
    /// Maximum number of removals per minute.
    pub max_per_minute: u32,
    /// Age at which a container that never had a child is removed; 0 for never.
    pub max_never_used_ms: u64,
}

/// The ensemble as its configuration files describe it, and this server's place in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// `myid`.
    pub my_id: ServerId,
    /// This server's role in the list.
    pub role: Role,
    /// The members, with their groups and weights.
    pub membership: Membership,
    /// Text of a configuration that was proposed but not known to be committed when the server
    /// stopped.
    pub proposed: Option<String>,
    /// `standaloneEnabled`: true if a reconfiguration must leave at least two voters.
    pub standalone_enabled: bool,
    /// Ticks within which a learner must connect and be synchronized.
    pub init_limit: u32,
    /// Ticks of silence after which a connection is closed.
    pub sync_limit: u32,
    /// True if an observer keeps log and snapshots on disk.
    pub observer_sync_enabled: bool,
    /// True if the quorum and election ports listen on every address.
    pub listen_on_all_ips: bool,
    /// At a site: the folder with the files for calling home.
    pub site_dir: Option<PathBuf>,
    /// The same after its promotion.
    pub former_home: Option<PathBuf>,
    /// Other places than their hosts from which servers may call these ports.
    pub allow_from: Origins,
    /// How long a restarted member may fail `ruok` while it has no leader.
    pub ruok_hold: Duration,
    /// Number of attempts to open the election port; 0 for no limit.
    pub election_port_bind_retry: u32,
    /// Maximum duration of connecting to an election port.
    pub connect_timeout_ms: u32,
    /// The shortest silence after which another server counts as gone.
    pub silence_min_ms: u32,
    /// Minimum time between notifications.
    pub min_notification_interval_ms: u32,
    /// Maximum time between notifications.
    pub max_notification_interval_ms: u32,
    /// Further settings of the protocol.
    pub options: PeerOptions,
    /// The port on which followers serve observers; `None` if the leader does.
    pub observer_master_port: Option<u16>,
}

/// Members, groups and weights, with their version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// Zxid of the reconfiguration that created it; zero if a person wrote it.
    pub version: Zxid,
    /// The members, ordered by id.
    pub servers: Vec<ServerSpec>,
    /// The `group.N` and `weight.N` lines in order, as keys and values.
    pub hierarchy: Vec<(String, String)>,
}

impl Membership {
    /// Text form: as `/zookeeper/config` shows it, as servers send it to each other, and as
    /// `QuorumConfig` parses it.
    #[must_use]
    pub fn text(&self) -> String {
        let servers = self
            .servers
            .iter()
            .map(|server| format!("server.{}={}\n", server.id, server.member));
        let hierarchy = self
            .hierarchy
            .iter()
            .map(|(key, value)| format!("{key}={value}\n"));
        servers
            .chain(hierarchy)
            .chain([format!("version={:x}", self.version.0)])
            .collect()
    }

    /// The member with this id.
    #[must_use]
    pub fn server(&self, id: ServerId) -> Option<&ServerSpec> {
        self.servers.iter().find(|server| server.id == id)
    }
}

impl Config {
    /// Reads `zoo.cfg` at `path`, the dynamic file that it names, and `myid`.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        zoo_cfg::read(path)
    }

    /// `syncLimit` as a time; zero for a standalone server.
    pub(crate) fn sync_limit(&self) -> Duration {
        let ticks = self.quorum.as_ref().map_or(0, |it| it.sync_limit);
        Duration::from_millis(u64::from(self.sessions.tick_time_ms) * u64::from(ticks))
    }

    pub(crate) fn site_dir(&self) -> Option<&Path> {
        self.quorum.as_ref()?.site_dir.as_deref()
    }

    pub(crate) fn proposal_options(&self) -> ProposalOptions {
        ProposalOptions {
            binds_sessions: self.access.binds_sessions,
            any_sasl_user: self.access.any_sasl_user.clone(),
            omits_closed_nodes: !self.features.close_session_txn,
        }
    }

    /// Logs the warnings.
    pub fn log_warnings(&self) {
        for Warning { problem, serious } in &self.warnings {
            if *serious {
                tracing::warn!("{problem}");
            } else {
                tracing::info!("{problem}");
            }
        }
    }
}
