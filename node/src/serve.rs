//! Starting a server: configuration, disk, ports, tasks.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use node_core::budget::{Budget, Share};
use node_core::hash::Seed;
use node_core::member::prep::PrepSettings;
use node_core::member::session::SessionIds;
use node_core::member::{Member, MemberSettings, config_in};
use node_core::peer::{Peer, PeerConfig, Recovered, Timing};
use node_core::proto::identity::SessionKey;
use node_core::quorum::config::QuorumConfig;
use node_core::replica::Replica;
use node_core::replica::tree::TreeOptions;
use node_core::replica::watch::WatchTable;
use node_core::server::{Server, SnapshotSettings};
use node_core::zxid::{ServerId, Time, Zxid};
use parking_lot::{Mutex, RwLock};
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zoo::server_list::Member as ServerEntry;

use crate::addresses::{self, Addresses, Resolver};
use crate::admin::facts;
use crate::certificates::Certificates;
use crate::chores;
use crate::clients::admission::Admission;
use crate::clients::memory::Memory;
use crate::clients::sampler::Sampler;
use crate::config::home::{self, Home};
use crate::config::{Config, ConfigError, Passwords, Role, dynamic, image};
use crate::disk::{self, Disk, Files};
use crate::driver::{Driver, END_TIMEOUT};
use crate::inbox::{Message, Report};
use crate::logging;
use crate::measure;
use crate::memory_limit;
use crate::metrics::Metrics;
use crate::ports::{Ensemble, open_client_ports, open_quorum_ports};
use crate::promotion;
use crate::restart::{self, Diverged};
use crate::shared::{Freshness, Intake, Shared, Sites};
use crate::signals::{self, Signals};
use crate::status::{MemoryUse, Status};
use crate::stopping::{self, Order};
use crate::storage::StorageError;
use crate::storage::dirs;
use crate::storage::files::{Dir, FileSystem, RealFiles};
use crate::storage::recovery::Effort;
use crate::storage::store;
use crate::threads::Workers;
use node_core::limits;

/// The id of a standalone server.
const STANDALONE_ID: ServerId = ServerId(1);

/// `local` kills a member that takes longer.
const _: () = {
    let steps = stopping::LEAVE_TIME.as_millis() + END_TIMEOUT.as_millis();
    assert!(steps + logging::FLUSH_TIME.as_millis() < zoo::answers::STOP_TIME.as_millis());
};

/// Arguments of a server's start.
#[derive(Clone, Debug)]
pub struct Call {
    /// The configuration file.
    pub zoo_cfg: PathBuf,
    /// Directory for a writable copy of the configuration; `None` if the server may write to
    /// `zoo_cfg` itself.
    pub home: Option<PathBuf>,
    /// The server's number; with it, the file `myid` may be missing.
    pub id: Option<i64>,
}

/// Reads the configuration and runs the server until a signal or an error ends it. The clients'
/// tasks run on `workers`.
pub async fn serve(call: Call, workers: Workers) -> anyhow::Result<()> {
    // A container's first process receives only those signals that it handles.
    let mut signals = Signals::listen()?;
    signals::survive_hangups()?;
    raise_open_files();
    let program = restart::Program::find();
    let (ordered, promotion) = promotion::watch(call.zoo_cfg.clone());
    let (order, orders) = watch::channel(Order::Serve);
    tokio::spawn(async move {
        tokio::select! {
            () = signals.stop() => {
                order.send_replace(Order::Stop);
                signals.stop().await;
            }
            () = ordered => {}
        }
        order.send_replace(Order::StopWithoutDelay);
    });
    let resolver = Arc::new(addresses::ask_the_system);
    let Err(error) = run(call, Arc::new(RealFiles), resolver, workers, orders.clone()).await else {
        return promotion.start_again_if_ordered(program);
    };
    match error.downcast_ref::<Diverged>() {
        Some(diverged) if *orders.borrow() == Order::Serve => {
            logging::flush();
            let failure = program.start_again(diverged.mismatches);
            Err(error.context(format!(
                "cannot start again ({failure}); start this server yourself"
            )))
        }
        _ => Err(error),
    }
}

/// Like [`serve`], but keeps its data in any file system, and runs until `stop` completes or an
/// error ends it.
pub async fn serve_on(
    call: Call,
    files: Arc<dyn FileSystem>,
    workers: Workers,
    stop: impl Future<Output = ()> + Send + 'static,
) -> anyhow::Result<()> {
    let resolver = Arc::new(addresses::ask_the_system);
    serve_with(call, files, resolver, workers, stop).await
}

/// Like [`serve_on`], but looks up host names with any resolver.
pub async fn serve_with(
    call: Call,
    files: Arc<dyn FileSystem>,
    resolver: Resolver,
    workers: Workers,
    stop: impl Future<Output = ()> + Send + 'static,
) -> anyhow::Result<()> {
    let (order, orders) = watch::channel(Order::Serve);
    tokio::spawn(async move {
        stop.await;
        order.send_replace(Order::Stop);
    });
    run(call, files, resolver, workers, orders).await
}

async fn run(
    call: Call,
    files: Arc<dyn FileSystem>,
    resolver: Resolver,
    workers: Workers,
    orders: watch::Receiver<Order>,
) -> anyhow::Result<()> {
    let (driver, _acceptors, messages, _home) = tokio::select! {
        started = start(call, files, resolver, workers) => started?,
        () = Order::Stop.given(orders.clone()) => {
            tracing::info!("told to stop before the start was complete: stopped");
            return Ok(());
        }
    };
    let leave = stopping::leave(driver.shared().clone(), driver.report().clone(), orders);
    let overdue = tokio::spawn(async move {
        leave.await;
        tokio::time::sleep(END_TIMEOUT).await;
    });
    tokio::select! {
        biased;
        ended = driver.run(messages) => ended,
        _ = overdue => {
            tracing::error!("told to stop, but the disk hangs or is too slow: stopped without waiting for it");
            Ok(())
        }
    }
}

/// Does everything that comes before the first message. The returned [`Home`] keeps its directory
/// locked as long as the server runs. If the disk is too full to start, waits and retries.
async fn start(
    call: Call,
    files: Arc<dyn FileSystem>,
    resolver: Resolver,
    workers: Workers,
) -> anyhow::Result<Started> {
    let started = Instant::now();
    let mut is_logged = false;
    loop {
        let (call, files, resolver) = (call.clone(), files.clone(), resolver.clone());
        let loaded =
            tokio::task::spawn_blocking(move || load(&call, &files, resolver, started)).await?;
        match loaded {
            Err(error) if disk::is_full(&error) => {
                if !is_logged {
                    tracing::error!("{error:#}: the server starts as soon as there is room");
                }
                is_logged = true;
                tokio::time::sleep(limits::FULL_DISK_PAUSE).await;
            }
            loaded => return loaded?.open(workers).await,
        }
    }
}

type Started = (
    Driver,
    JoinSet<()>,
    mpsc::UnboundedReceiver<Message>,
    Option<Home>,
);

/// State that is loaded before any port is open.
struct Loaded {
    home: Option<Home>,
    shared: Arc<Shared>,
    ensemble: Ensemble,
    server: Server,
    files: Option<Files>,
    started: Instant,
}

fn load(
    call: &Call,
    files: &Arc<dyn FileSystem>,
    resolver: Resolver,
    started: Instant,
) -> anyhow::Result<Loaded> {
    let (home, config) = read_config(call)?;
    let zoo_cfg = home.as_ref().map_or(call.zoo_cfg.as_path(), Home::zoo_cfg);
    let certificates = Certificates::load(&config.tls)?;
    let ensemble = ensemble(&config)?;
    if config.quorum.is_some() && config.features.reconfig {
        dynamic::back_up(zoo_cfg)?;
    }
    let (tree_options, mut peer_config) = (tree_options(&config), peer_config(&config, &ensemble));
    let proposed = proposed_config(&config)?;
    let keeps_disk = peer_config.keeps_disk(proposed.as_ref());
    peer_config.observer_keeps_disk |= keeps_disk;
    let memory = MemoryUse::of(memory_limit::at_start(&**files, config.sessions.memory));
    let read = keeps_disk.then(|| Start::read(files, &config, tree_options, memory.budget));
    let mut start = read.unwrap_or_else(|| Ok(Start::empty(tree_options)))?;
    find_addresses(&mut start.peer, &ensemble.config, proposed.as_ref());
    let recalled = dynamic::recall_committed(zoo_cfg, &mut peer_config, &start.peer)?;
    log_loaded(&ensemble, &start, started);
    let data_dir = Dir::new(Arc::clone(files), &config.data_dir);
    let is_seeded = keeps_disk && dirs::was_seeded(&data_dir)?;
    let member = member(&config, peer_config, start.peer, recalled, is_seeded);
    let server = server(&config, member, keeps_disk, &start.replica, start.effort);
    let shared = Arc::new(Shared {
        replica: RwLock::new(start.replica),
        generation: AtomicU64::new(0),
        watches: Mutex::new(WatchTable::with_seed(tree_options.seed)),
        connections: Mutex::default(),
        word_callers: Mutex::default(),
        last_touches: Mutex::new(Vec::new()),
        serving: AtomicBool::new(false),
        freshness: Freshness::new(started),
        replies: Default::default(),
        sampler: Sampler::new(started),
        journal: crate::journal::Journal::start(&config.data_dir, config.storage.journal_bytes)?,
        was_snapshot_overtaken: false.into(),
        status: Mutex::new(first_status(&config, &server, memory)),
        reconfigured: Default::default(),
        intake: Intake {
            admission: Admission::new(&config.sessions),
            outstanding: Default::default(),
            write_queue: Default::default(),
        },
        sites: Sites::new(started),
        turns: Default::default(),
        addresses: Addresses::new(resolver),
        metrics: metrics(started, start.effort),
        memory: Memory::new(memory.budget.of(Share::Clients)),
        passwords: Passwords::new(&config),
        given_file: call.zoo_cfg.clone(),
        tree_options,
        config,
        certificates,
        files: files.clone(),
    });
    facts::measure_files(&shared);
    Ok(Loaded {
        home,
        shared,
        ensemble,
        server,
        files: start.files,
        started,
    })
}

fn log_loaded(ensemble: &Ensemble, start: &Start, started: Instant) {
    tracing::info!(
        my_id = %ensemble.my_id,
        zxid = %start.peer.last_zxid,
        accepted_epoch = %start.peer.accepted_epoch,
        current_epoch = %start.peer.current_epoch,
        ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(0),
        "data loaded"
    );
}

fn read_config(call: &Call) -> anyhow::Result<(Option<Home>, Config)> {
    if let Some(id) = call.id {
        home::claim(&call.zoo_cfg, id)?;
    }
    let prepare = |dir: &PathBuf| Home::prepare(&call.zoo_cfg, dir, call.id);
    let home = call.home.as_ref().map(prepare).transpose()?;
    let config = image::read(home.as_ref().map_or(call.zoo_cfg.as_path(), Home::zoo_cfg))?;
    image::check_data([&config.data_dir, &config.data_log_dir])?;
    let needed = config.sasl.environment();
    if needed
        .iter()
        .any(|(name, value)| std::env::var_os(name).is_none_or(|set| set != *value))
    {
        return Err(ConfigError::Environment(needed).into());
    }
    config.log_warnings();
    config.sasl.check_keytabs()?;
    Ok((home, config))
}

fn first_status(config: &Config, server: &Server, memory: MemoryUse) -> Status {
    let peer = server.member().peer();
    let members = peer.config();
    let mut status = Status {
        my_id: peer.my_id(),
        memory,
        standalone: config.quorum.is_none(),
        config: members.to_string(),
        quorum_size: members.voters().count(),
        ..Status::default()
    };
    status.show_history(peer);
    status
}

fn metrics(started: Instant, effort: Effort) -> Metrics {
    let metrics = Metrics::new(started);
    let counted = &metrics.counted;
    counted.digest_mismatches.add(restart::earlier_mismatches());
    counted.start_time.time(started.elapsed());
    counted.start_snapshot_time.time(effort.snapshot);
    counted.start_log_time.time(effort.log);
    counted.start_transactions.amount(effort.transactions);
    metrics
}

/// The ensemble as the configuration describes it. A standalone server is an ensemble of one.
fn ensemble(config: &Config) -> anyhow::Result<Ensemble> {
    let Some(quorum) = &config.quorum else {
        let alone = ServerEntry {
            addresses: vec![],
            role: Role::Participant,
            client: None,
            secure_client: None,
        };
        let config = QuorumConfig::new(BTreeMap::from([(STANDALONE_ID, alone)]), Zxid::ZERO);
        return Ok(Ensemble {
            my_id: STANDALONE_ID,
            config,
        });
    };
    let config = QuorumConfig::parse(&quorum.membership.text())?;
    Ok(Ensemble {
        my_id: quorum.my_id,
        config,
    })
}

/// Corrects the addresses in the configuration that the history holds. If an ensemble's data was
/// moved to other machines, the new server list counts: it has no version, and the history still
/// names the old machines. During a reconfiguration the proposed configuration counts, which this
/// server has noted.
fn find_addresses(peer: &mut Recovered, listed: &QuorumConfig, proposed: Option<&QuorumConfig>) {
    let Some(held) = &mut peer.last_seen_config else {
        return;
    };
    let noted = proposed.filter(|proposed| proposed.version == held.version);
    let listed = Some(listed).filter(|listed| listed.version == Zxid::ZERO);
    if let Some(known) = noted.or(listed) {
        *held = held.at_addresses_of(known);
    }
}

/// Reads the configuration that was proposed before the server stopped. It tells where the servers
/// are, and whether an observer that is to keep no data may have some on disk. It does not tell who
/// votes; the history does.
fn proposed_config(config: &Config) -> Result<Option<QuorumConfig>, StorageError> {
    let text = config
        .quorum
        .as_ref()
        .and_then(|quorum| quorum.proposed.as_deref());
    let damaged = |error: &dyn std::fmt::Display| StorageError::MembershipLost {
        path: dynamic::next_file(&config.path),
        what: error.to_string(),
    };
    text.map(QuorumConfig::parse)
        .transpose()
        .map_err(|error| damaged(&error))
}

/// State found on disk.
struct Start {
    replica: Replica,
    peer: Recovered,
    files: Option<Files>,
    effort: Effort,
}

impl Start {
    fn empty(tree_options: TreeOptions) -> Self {
        Self {
            replica: Replica::new(tree_options),
            peer: Recovered::default(),
            files: None,
            effort: Effort::default(),
        }
    }

    fn read(
        files: &Arc<dyn FileSystem>,
        config: &Config,
        tree_options: TreeOptions,
        budget: Budget,
    ) -> anyhow::Result<Self> {
        let mut options = disk::store_options(config, tree_options);
        options.recent_bytes = budget.of(Share::History);
        options.tree.memory = budget.total;
        let opened = store::open(files, &options)?;
        disk::refuse_unknown_kinds(&opened.replica)?;
        if !config.storage.is_any_file_system_trusted {
            disk::refuse_weak_file_systems(files.as_ref(), &options)?;
        }
        let peer = Recovered {
            accepted_epoch: opened.epochs.epochs().accepted,
            current_epoch: opened.epochs.epochs().current,
            last_zxid: opened.replica.last_zxid(),
            recent: opened.recent.into(),
            last_seen_config: config_in(opened.replica.tree()),
            history_state: opened.history_state,
            committed: opened.marks.known().committed,
            identity: opened.identity,
        };
        Ok(Self {
            replica: opened.replica,
            effort: opened.effort,
            peer,
            files: Some(Files {
                dirs: opened.dirs,
                epochs: opened.epochs,
                marks: opened.marks,
            }),
        })
    }
}

fn peer_config(config: &Config, ensemble: &Ensemble) -> PeerConfig {
    let quorum = config.quorum.as_ref();
    let timing = quorum.map_or_else(Timing::default, |quorum| Timing {
        tick_ms: config.sessions.tick_time_ms.into(),
        init_limit: quorum.init_limit,
        sync_limit: quorum.sync_limit,
        resend_min_ms: quorum.min_notification_interval_ms.into(),
        resend_max_ms: quorum.max_notification_interval_ms.into(),
        ..Timing::with_silence(quorum.silence_min_ms.into())
    });
    PeerConfig {
        my_id: ensemble.my_id,
        config: ensemble.config.clone(),
        timing,
        last_counter: Zxid::LAST_COUNTER,
        reconfig_enabled: config.features.reconfig && quorum.is_some(),
        observer: quorum.is_some_and(|quorum| quorum.role == Role::Observer),
        observer_keeps_disk: quorum.is_none_or(|quorum| quorum.observer_sync_enabled),
    }
}

fn member(
    config: &Config,
    peer: PeerConfig,
    found: Recovered,
    recalled: Zxid,
    is_seeded: bool,
) -> Member {
    let sessions = &config.sessions;
    let quorum = config.quorum.as_ref();
    let timeout = |ms: u32| i32::try_from(ms).unwrap_or(i32::MAX);
    let settings = MemberSettings {
        prep: PrepSettings {
            skip_acl: config.access.skip_acl,
            extended_types: config.features.extended_types,
            enforce_quota: config.access.enforce_quota,
            ephemeral_bytes: sessions.ephemeral_bytes,
            multi_operations: limits::multi_operations(sessions.frame_max_bytes),
        },
        tick_ms: sessions.tick_time_ms.into(),
        min_session_timeout_ms: timeout(sessions.min_session_timeout_ms),
        max_session_timeout_ms: timeout(sessions.max_session_timeout_ms),
        container_interval_ms: config.containers.check_interval_ms,
        containers_per_minute: config.containers.max_per_minute.into(),
        container_never_used_ms: i64::try_from(config.containers.max_never_used_ms)
            .unwrap_or(i64::MAX),
        reconfig_enabled: peer.reconfig_enabled,
        min_voters: if quorum.is_some_and(|quorum| quorum.standalone_enabled) {
            2
        } else {
            1
        },
    };
    let now_ms = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis());
    let secret = config.access.session_secret;
    let ids = SessionIds::new(peer.my_id, i64::try_from(now_ms).unwrap_or(0), secret)
        .like_apache(config.access.apache_passwords);
    let applied = found.last_zxid;
    let mut options = quorum.map(|it| it.options).unwrap_or_default();
    options.entropy = RandomState::new().hash_one(now_ms).cast_signed();
    options.is_seeded = is_seeded;
    if secret.is_none() && !config.access.apache_passwords {
        let mut key = [0; 16];
        getrandom::fill(&mut key).expect("the system has random bytes");
        options.session_key = SessionKey(u128::from_ne_bytes(key));
    }
    let mut peer = Peer::with_options(peer, options, found, Time(0));
    peer.recall_config_version(recalled);
    peer.keep_recent(config.storage.commit_log_count as usize);
    let policy = quorum.map(|_| sessions.policy).unwrap_or_default();
    Member::new(settings, peer, ids, applied)
        .proposing(config.proposal_options())
        .with_policy(policy)
}

fn server(config: &Config, member: Member, keeps: bool, replica: &Replica, log: Effort) -> Server {
    let snapshots = SnapshotSettings {
        transactions: config.storage.snap_count.into(),
        bytes: config.storage.snap_size_limit_bytes,
    };
    let my_id = member.peer().my_id();
    let mut server = Server::new(member, keeps, snapshots);
    server.stagger_snapshots(my_id);
    server.count_replayed_log(log.transactions, log.log_bytes);
    if config.storage.snap_by_size {
        server.take_snapshots_by_size(replica);
    }
    server
}

impl Loaded {
    /// Opens the log and the ports.
    async fn open(self, workers: Workers) -> anyhow::Result<Started> {
        let Self {
            home,
            shared,
            ensemble,
            server,
            files,
            started,
        } = self;
        let (to_driver, messages) = mpsc::unbounded_channel();
        let report = Report::new(to_driver);
        let disk = match files {
            Some(files) => Some(Disk::start(shared.clone(), files, report.clone())?),
            None => None,
        };
        let mut acceptors = JoinSet::new();
        let election = match shared.config.quorum.is_some() {
            true => Some(open_quorum_ports(&shared, &ensemble, &report, &mut acceptors).await?),
            false => None,
        };
        let workers = workers.start(shared.config.sessions.client_threads, measure::count_apart)?;
        open_client_ports(&shared, &report, &mut acceptors, &workers).await?;
        chores::start(&shared, &report);
        let driver = Driver::new(server, shared, disk, election, report, started)?;
        Ok((driver, acceptors, messages, home))
    }
}

/// Raises the limit of open files to the highest that the system allows, because each client needs
/// one.
fn raise_open_files() {
    let mut files = getrlimit(Resource::Nofile);
    // macOS names no maximum, but refuses more than this.
    files.current = files.maximum.or(files.current.max(Some(10_240)));
    if let Err(error) = setrlimit(Resource::Nofile, files) {
        tracing::warn!(%error, "could not raise the limit of open files: this server may accept fewer clients");
    }
}

pub(crate) fn tree_options(config: &Config) -> TreeOptions {
    // Random, so that nobody outside can predict the seed.
    let chance = RandomState::new();
    TreeOptions {
        digest: config.features.tree_digest,
        extended_types: config.features.extended_types,
        skip_acl: config.access.skip_acl,
        seed: Seed(chance.hash_one(0), chance.hash_one(1)),
        ..TreeOptions::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_without_a_version_tells_where_servers_are_unless_one_is_moving() {
        let config = |host: &str, version: &str| {
            let text = format!("server.1={host}:1:2:participant\nversion={version}");
            QuorumConfig::parse(&text).unwrap()
        };
        let moving = config("later", "7");
        for (listed, proposed, host) in [
            (config("new", "0"), None, "new"),
            (config("new", "0"), Some(&config("void", "5")), "new"),
            (config("old", "0"), Some(&moving), "later"),
            (config("old", "3"), None, "later"),
        ] {
            let mut peer = Recovered {
                last_seen_config: Some(moving.clone()),
                ..Recovered::default()
            };
            find_addresses(&mut peer, &listed, proposed);
            assert_eq!(peer.last_seen_config, Some(config(host, "7")), "{listed}");
        }
    }
}
