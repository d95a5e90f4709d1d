//! Collects what four-letter words, commands and metrics tell.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use node_core::limits;
use node_core::peer::effect::Reason;
use node_core::proto::client::OpCode;
use node_core::proto::election::PeerState;
use node_core::zxid::SessionId;
use rustix::process::{Resource, getrlimit};

use crate::clients::outbox::Connection;
use crate::config::Config;
use crate::metrics::table::{ClientSight, ProcessSight, Sight, TreeSight};
use crate::metrics::{Files, text};
use crate::shared::Shared;
use crate::status::{Status, VERSION};
use crate::storage::dirs::{self, DataFile, VERSION_DIR};
use crate::storage::files::Dir;
use crate::storage::kept;
use crate::storage::log_writer::DiskState;

pub(crate) fn sight(shared: &Shared) -> Sight<'_> {
    let (metrics, replica) = (&shared.metrics, shared.replica.read());
    let tree = TreeSight {
        zxid: replica.last_zxid().0,
        nodes: replica.tree().node_count(),
        ephemerals: replica.tree().ephemeral_count(),
        data_size: replica.tree().approximate_data_size(),
        sessions: replica.sessions().len(),
        memory: replica.memory_bytes(),
        copies: replica.tree().copied_bytes(),
        quotas: replica.tree().all_quotas(limits::METRIC_QUOTA_NODES),
    };
    drop(replica);
    // One statement for each lock, so that none is held while the next is taken.
    let watches = shared.watches.lock().watch_count();
    let mut status = shared.status.lock().clone();
    let mut leadership = metrics.leadership.lock().clone();
    // The driver cannot say so itself.
    if let Some(since) = status.hangs_since() {
        if status.serving {
            leadership.lost(Reason::Disk, since, since);
        }
        (status.state, status.serving) = (PeerState::Looking, false);
        if status.disk == DiskState::Works {
            status.disk = DiskState::Stuck;
        }
        status.learners.clear();
    }
    let files = *metrics.files.lock();
    let sessions = &shared.config.sessions;
    Sight {
        now: Instant::now(),
        metrics,
        certificates: &shared.certificates,
        status,
        leadership,
        files,
        tree,
        clients: ClientSight {
            watches,
            memory: shared.memory.held(),
            memory_max: shared.memory.limit(),
            writes: shared.intake.outstanding.bytes(),
            connections_max: shared.intake.admission.limit(),
            of_address: shared.intake.admission.most_of_one_address(),
            of_address_max: Some(sessions.max_client_connections).filter(|most| *most > 0),
            request_max: sessions.frame_max_bytes,
        },
        process: process(),
        files_max: getrlimit(Resource::Nofile).current,
    }
}

pub(super) fn process() -> Option<ProcessSight> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The program's name may hold anything. The fields after it begin with the third.
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
    let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
    Some(ProcessSight {
        cpu_s: (field(14)? + field(15)?) as f64 / rustix::param::clock_ticks_per_second() as f64,
        resident_bytes: field(24)? * rustix::param::page_size() as u64,
    })
}

/// The directories for snapshots and for the log.
pub(crate) fn data_dirs(shared: &Shared) -> [Dir; 2] {
    let config = &shared.config;
    [&config.data_dir, &config.data_log_dir]
        .map(|dir| Dir::new(shared.files.clone(), dir.join(VERSION_DIR)))
}

/// Updates the facts about files. This blocks. Files that vanish meanwhile, or cannot be read,
/// count as empty.
pub(crate) fn measure_files(shared: &Shared) {
    let size = |path: PathBuf| shared.files.open_read(&path).ok()?.length().ok();
    let sum = |files: &[DataFile]| {
        files
            .iter()
            .filter_map(|file| size(file.path.clone()))
            .sum()
    };
    let both = data_dirs(shared);
    let snapshots = dirs::snapshot_files(&both[0]).unwrap_or_default();
    let written = |file: &DataFile| {
        let modified = std::fs::metadata(&file.path).and_then(|metadata| metadata.modified());
        (file.zxid, modified.map_or(0, ms_since_1970) / 1000)
    };
    let files = Files {
        dir_bytes: both.each_ref().map(|dir| {
            let names = dir.names().unwrap_or_default().into_iter();
            names.filter_map(|name| size(dir.join(name))).sum()
        }),
        room: both.each_ref().map(|dir| {
            let system = rustix::fs::statvfs(dir.path().parent()?).ok()?;
            Some((
                system.f_bavail * system.f_frsize,
                system.f_blocks * system.f_frsize,
            ))
        }),
        snapshot_bytes: sum(&snapshots),
        log_bytes: sum(&dirs::log_files(&both[1]).unwrap_or_default()),
        last_snapshot: snapshots.last().map(written),
        open: std::fs::read_dir("/proc/self/fd").map(Iterator::count).ok(),
    };
    *shared.metrics.files.lock() = within_disk_limit(files);
    let diverged = kept::diverged(&both[0]).unwrap_or_default();
    shared.status.lock().diverged_histories = diverged.len();
}

/// A folder on a node's disk may take up less than that has free. The operator names its limits in
/// bytes, separated by commas.
fn within_disk_limit(mut files: Files) -> Files {
    let limits = std::env::var("ZOOKEEPER_NODE_DISK_LIMITS").unwrap_or_default();
    if let Some(limit) = limits
        .split(',')
        .filter_map(|it| it.parse::<u64>().ok())
        .min()
    {
        let left = limit.saturating_sub(files.snapshot_bytes + files.log_bytes);
        for (free, all) in files.room.iter_mut().flatten() {
            (*free, *all) = (left.min(*free), limit.min(*all));
        }
    }
    files
}

/// True while a restarted member is to fail its probes: it has no leader yet, and `ruok.holdMs` is
/// not over.
pub(crate) fn is_rejoining(shared: &Shared, status: &Status) -> bool {
    let hold = shared.config.quorum.as_ref().map(|it| it.ruok_hold);
    hold.is_some_and(|hold| shared.metrics.started.0.elapsed() < hold)
        && status.epoch.0 > 0
        && !status.serving
}

fn ms_since_1970(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis() as u64
}

/// The keys of `mntr` that have a text, which come first, and those that have a number.
pub(super) type Monitor = (Vec<(&'static str, String)>, Vec<(String, f64)>);

pub(super) fn monitor(shared: &Shared) -> Monitor {
    let sight = sight(shared);
    let status = &sight.status;
    let mut words = vec![
        ("version", VERSION.into()),
        ("server_state", status.mode().into()),
    ];
    if !status.standalone {
        words.push(("peer_state", peer_state(status)));
    }
    let mut numbers = text::keys(&sight);
    numbers.sort_by_cached_key(|(key, _)| {
        CLASSIC_KEYS
            .iter()
            .position(|it| it == key)
            .unwrap_or(usize::MAX)
    });
    (words, numbers)
}

/// The numbers of Apache 3.4, in its order. They come first, because collectd reads only the
/// beginning of the answer.
const CLASSIC_KEYS: [&str; 16] = [
    "avg_latency",
    "max_latency",
    "min_latency",
    "packets_received",
    "packets_sent",
    "num_alive_connections",
    "outstanding_requests",
    "znode_count",
    "watch_count",
    "ephemerals_count",
    "approximate_data_size",
    "open_file_descriptor_count",
    "max_file_descriptor_count",
    "followers",
    "synced_followers",
    "pending_syncs",
];

fn peer_state(status: &Status) -> String {
    let state = format!("{:?}", status.state).to_lowercase();
    match status.phase() {
        "election" => state,
        phase => format!("{state} - {phase}"),
    }
}

/// The environment: clients read the version from it. Apache's lines about Java have no meaning
/// here.
pub(super) fn environment() -> [(&'static str, String); 6] {
    let system = rustix::system::uname();
    let text = |text: &std::ffi::CStr| text.to_string_lossy().into_owned();
    let folder = std::env::current_dir().unwrap_or_default();
    [
        ("zookeeper.version", VERSION.into()),
        ("host.name", text(system.nodename())),
        ("os.name", text(system.sysname())),
        ("os.arch", text(system.machine())),
        ("os.version", text(system.release())),
        ("user.dir", folder.display().to_string()),
    ]
}

/// The absolute paths of the directories for snapshots and for the log.
pub(super) fn dir_names(config: &Config) -> [String; 2] {
    let absolute = |path: &Path| {
        let path = path.join(VERSION_DIR);
        std::path::absolute(&path)
            .unwrap_or(path)
            .display()
            .to_string()
    };
    [absolute(&config.data_dir), absolute(&config.data_log_dir)]
}

pub(super) fn connections(shared: &Shared) -> Vec<Arc<Connection>> {
    let mut connections: Vec<_> = shared.connections.lock().values().cloned().collect();
    connections.sort_by_key(|connection| connection.id);
    connections
}

/// The details of a connection with a session. Times are in milliseconds, and points in time
/// since 1970.
pub(super) struct Details {
    pub(super) session: SessionId,
    pub(super) operation: &'static str,
    pub(super) established: u64,
    pub(super) timeout: i32,
    pub(super) xid: i32,
    pub(super) zxid: i64,
    pub(super) answered: u64,
    /// The last, the least, the mean and the greatest.
    pub(super) latency: [u64; 4],
}

pub(super) fn details(connection: &Connection) -> Option<Details> {
    let session = Some(connection.session.load(Ordering::Relaxed)).filter(|id| *id != 0)?;
    let last = connection.outbox.lock().answered;
    let now = ms_since_1970(SystemTime::now());
    let established = now.saturating_sub(connection.established.elapsed().as_millis() as u64);
    Some(Details {
        session: SessionId(session),
        operation: last.op.map_or("NA", tag),
        established,
        timeout: connection.timeout_ms.load(Ordering::Relaxed),
        xid: last.xid,
        zxid: last.zxid.0,
        answered: last.op.map_or(0, |_| established + last.at_ms),
        latency: last.latencies(),
    })
}

/// Apache's short name for an operation.
fn tag(op: OpCode) -> &'static str {
    match op {
        OpCode::CreateSession => "SESS",
        OpCode::CloseSession => "CLOS",
        OpCode::Ping => "PING",
        OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => "CREA",
        OpCode::Delete | OpCode::DeleteContainer => "DELE",
        OpCode::SetData => "SETD",
        OpCode::SetAcl => "SETA",
        OpCode::GetAcl => "GETA",
        OpCode::GetData => "GETD",
        OpCode::GetChildren | OpCode::GetChildren2 | OpCode::GetSomeChildren => "GETC",
        OpCode::GetAllChildrenNumber => "GETACN",
        OpCode::GetEphemerals => "GETE",
        OpCode::Exists => "EXIS",
        OpCode::Multi => "MULT",
        OpCode::MultiRead => "MLTR",
        OpCode::Reconfig => "RECO",
        OpCode::MoveLeader => "MOVE",
        OpCode::Restore => "REST",
        OpCode::ReadSnapshot => "RSNP",
        OpCode::ReadLog => "RLOG",
        OpCode::GetStoredStat => "GETSS",
        OpCode::ShedClients => "SHED",
        OpCode::Top => "TOP",
        OpCode::ReadSessions => "RSES",
        OpCode::Sync => "SYNC",
        OpCode::SetWatches => "SETW",
        OpCode::SetWatches2 => "STW2",
        OpCode::AddWatch => "ADDW",
        OpCode::CheckWatches => "CHKW",
        OpCode::RemoveWatches => "REMW",
        OpCode::WhoAmI => "HOMI",
        OpCode::Check | OpCode::CheckNotExists | OpCode::CheckStat => "CHEC",
        OpCode::CreateIfNotExists => "CREA",
        OpCode::RemoveRecursive => "DELE",
        OpCode::FilteredList | OpCode::DetailedList => "GETC",
        OpCode::Sasl | OpCode::Auth | OpCode::Error => "NA",
    }
}

/// The paths that each session watches for data, or a refusal if they are too many.
pub(super) fn watches(shared: &Shared) -> Result<BTreeMap<SessionId, Vec<String>>, String> {
    let sessions: BTreeMap<_, _> = connections(shared)
        .iter()
        .map(|it| (it.id, it.session()))
        .collect();
    let watches = shared.watches.lock();
    let count = watches.watch_count();
    let most = shared.scale() * limits::LISTED_WATCHES;
    let bytes: usize = sessions.keys().map(|id| watches.bytes(*id)).sum();
    if count > most || bytes > shared.scale() * limits::LISTED_BYTES {
        return Err(format!(
            "There are {count} watches. That is more than {most}, or their paths are too long, so listing them would hold up the server. Raise jute.maxbuffer to allow it"
        ));
    }
    let mut by_session = BTreeMap::<_, Vec<String>>::new();
    for (connection, paths) in watches.by_connection() {
        if let Some(session) = sessions.get(&connection) {
            let paths = paths.into_iter().map(str::to_owned);
            by_session.entry(*session).or_default().extend(paths);
        }
    }
    drop(watches);
    // A watch may be on any text. In JSON, a control character would take six bytes.
    for path in by_session.values_mut().flatten() {
        *path = path.replace(char::is_control, "\u{fffd}");
    }
    Ok(by_session)
}

pub(super) fn by_path(
    watches: BTreeMap<SessionId, Vec<String>>,
) -> BTreeMap<String, Vec<SessionId>> {
    let mut by_path = BTreeMap::<_, Vec<_>>::new();
    for (session, paths) in watches {
        for path in paths {
            by_path.entry(path).or_default().push(session);
        }
    }
    // Paths that differ only in their control characters look the same.
    by_path.values_mut().for_each(Vec::dedup);
    by_path
}

/// The ephemeral nodes of each session that has some, or a refusal if they are too many.
pub(super) fn ephemerals(shared: &Shared) -> Result<BTreeMap<SessionId, Vec<String>>, String> {
    let owners: Vec<SessionId> = shared.replica.read().tree().ephemeral_owners().collect();
    let mut bytes = 0;
    // One lock for each session, so that writes go on.
    let of = |owner| {
        let replica = shared.replica.read();
        bytes += replica.tree().ephemeral_bytes(owner);
        (bytes <= shared.scale() * limits::LISTED_BYTES)
            .then(|| (owner, replica.tree().ephemerals(owner)))
    };
    let all: Option<_> = owners.into_iter().map(of).collect();
    all.ok_or_else(|| {
        "There are too many ephemeral nodes to list, or their paths are too long. Raise jute.maxbuffer to allow it".into()
    })
}

/// The line for the short reports of one port. Each port has its own, so that a flood of `mntr`
/// does not keep Prometheus waiting.
pub(crate) type Pace = tokio::sync::Mutex<Option<Instant>>;

/// The longest pause after a report. One that took longer was probably suspended.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Makes a report that takes about a millisecond. However many callers there are, those of a line
/// get at most a quarter of a thread, which may be the driver's.
pub(crate) async fn paced<T>(pace: &Pace, report: impl FnOnce() -> T) -> T {
    let mut next = pace.lock().await;
    if let Some(at) = next.filter(|at| *at > Instant::now()) {
        tokio::time::sleep_until(at.into()).await;
    }
    let began = Instant::now();
    let report = report();
    *next = Some(Instant::now() + PAUSE_MAX.min(3 * began.elapsed()));
    report
}

/// Makes a report that may take long. Such reports take turns, on another thread. `None` if the
/// process ends.
pub(crate) async fn long_report<T: Send + 'static>(
    shared: &Arc<Shared>,
    report: impl FnOnce(&Shared) -> T + Send + 'static,
) -> Option<T> {
    let only = shared.turns.long_reports.clone().lock_owned().await;
    let shared = shared.clone();
    let run = move || {
        let _only = only;
        let began = Instant::now();
        let report = report(&shared);
        // Writes have waited for its locks, and go first now.
        std::thread::sleep(PAUSE_MAX.min(began.elapsed()));
        report
    };
    tokio::task::spawn_blocking(run).await.ok()
}
