//! Converts the entries of `zoo.cfg` into a [`Config`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use node_core::member::{ClientPolicy, SessionKind};
use node_core::peer::PeerOptions;
use node_core::zxid::Zxid;
use zoo::answers::SHUTDOWN_DELAY;
use zoo::history;
use zoo::server_list::is_member_key;
use zoo::site::SITE_DIR;

use super::access::{access, sasl};
use super::ensemble::{self, Ensemble, Mode};
use super::properties::Entry;
use super::rule::Feature;
use super::standby;
use super::tls::{self, Accepts, Needs};
use super::values::{Values, read_file};
use super::{
    Admin, Audit, Config, ConfigError, Containers, CounterNames, Features, HostPort, MultiRead,
    Quorum, Role, Sessions, Storage,
};
use crate::storage::snapshot::Compression;
use crate::storage::txn_log::LogOptions;

pub(super) fn read(path: &Path) -> Result<Config, ConfigError> {
    from_entries(path, read_file(path)?)
}

pub(super) fn from_entries(path: &Path, entries: Vec<Entry>) -> Result<Config, ConfigError> {
    let (listed, entries): (Vec<Entry>, Vec<Entry>) = entries
        .into_iter()
        .partition(|entry| is_member_key(&entry.key));
    let mut values = Values::new(path, entries);
    let data_dir = values.text("dataDir").map(PathBuf::from);
    if data_dir.is_none() {
        values.problem(
            values.line("dataDir"),
            "dataDir is missing; add a line like dataDir=/var/lib/zookeeper",
        );
    }
    let data_dir = data_dir.unwrap_or_default();
    let reconfig = values.flag("reconfigEnabled") && !values.flag(standby::FOLLOWS);
    let mode = ensemble::read(path, listed, &mut values, &data_dir, reconfig)?;
    let sessions = sessions(&mut values);
    let storage = storage(&mut values);
    let [client, secure_client] = clients(&mut values, &mode);
    let (access, metrics, admin) = (
        access(&mut values),
        metrics(&mut values),
        admin(&mut values),
    );
    let needs = Needs {
        secure_client_port: secure_client.is_some(),
        ensemble: !matches!(mode, Mode::Standalone(_)),
        admin: admin
            .as_ref()
            .is_some_and(|it| it.accepts != Accepts::Plain),
        metrics: metrics.iter().any(|(_, it)| *it != Accepts::Plain),
    };
    let quorum = match mode {
        Mode::Ensemble(ensemble) => Some(quorum(&mut values, ensemble)),
        Mode::Standalone(_) | Mode::Wrong => None,
    };
    let config = Config {
        path: path.to_owned(),
        data_log_dir: values
            .text("dataLogDir")
            .map_or_else(|| data_dir.clone(), PathBuf::from),
        data_dir,
        autocreate: values.flag("datadir.autocreate"),
        client,
        secure_client,
        tls: tls::read(&mut values, &needs),
        sasl: sasl(&mut values, &access, &needs),
        quorum,
        sessions,
        storage,
        access,
        features: Features {
            extended_types: values.flag("extendedTypesEnabled"),
            tree_digest: values.flag("digest.enabled"),
            close_session_txn: values.flag("closeSessionTxn.enabled"),
            reconfig,
        },
        containers: containers(&values),
        metrics,
        counter_names: counter_names(&values),
        admin,
        audit: audit(&values),
        shutdown_delay: shutdown_delay(&values),
        shown: values.without_secrets(),
        warnings: Vec::new(),
    };
    values.settle(|feature| why_unused(&config, &needs, feature));
    judge(path, config, values)
}

/// The reason why a configuration does not use a feature; `None` if it does.
fn why_unused(config: &Config, needs: &Needs, feature: Feature) -> Option<&'static str> {
    let (is_used, why) = match feature {
        Feature::Always => return None,
        Feature::Ensemble => (needs.ensemble, "this server runs alone"),
        Feature::ClientTls => (
            needs.secure_client_port || config.tls.client_port != Accepts::Plain,
            "no port for clients uses TLS",
        ),
        Feature::QuorumTls => (
            needs.admin || config.tls.server_ports != Accepts::Plain,
            "no port for servers uses TLS",
        ),
        Feature::MetricsTls => (needs.metrics, "the metrics do not use TLS"),
        Feature::Admin => (config.admin.is_some(), "the AdminServer is off"),
        Feature::ClientSasl => (config.sasl.clients.is_some(), "clients cannot use SASL"),
    };
    (!is_used).then_some(why)
}

/// Adds the warnings to a configuration, or returns all problems.
fn judge(path: &Path, config: Config, mut values: Values) -> Result<Config, ConfigError> {
    let warnings = &mut values.warnings;
    warnings.sort_by_key(|warning| warning.problem.order(path));
    let config = Config {
        warnings: std::mem::take(warnings),
        ..config
    };
    if values.problems.is_empty() {
        return Ok(config);
    }
    // A doubtful entry may explain a problem: a missing key may only be mistyped.
    let doubtful = config.warnings.into_iter().filter(|w| w.serious);
    values.problems.extend(doubtful.map(|w| w.problem));
    values.problems.sort_by_key(|problem| problem.order(path));
    Err(ConfigError::Problems(values.problems))
}

fn containers(values: &Values) -> Containers {
    Containers {
        check_interval_ms: u64::from(values.count("znode.container.checkIntervalMs")),
        max_per_minute: values.count("znode.container.maxPerMinute"),
        max_never_used_ms: millis(values.number("znode.container.maxNeverUsedIntervalMs")),
    }
}

fn shutdown_delay(values: &Values) -> Option<Duration> {
    let delay = Duration::from_millis(values.count(SHUTDOWN_DELAY).into());
    values.line(SHUTDOWN_DELAY).map(|_| delay)
}

fn millis(n: Option<i64>) -> u64 {
    n.and_then(|n| u64::try_from(n).ok()).unwrap_or(0)
}

fn sessions(values: &mut Values) -> Sessions {
    let tick_time_ms = values.count("tickTime");
    let timeout = |name, ticks: u32| match values.number(name) {
        Some(n) if n > 0 => u32::try_from(n).unwrap_or(u32::MAX),
        _ => tick_time_ms.saturating_mul(ticks),
    };
    let mut min_session_timeout_ms = timeout("minSessionTimeout", 2);
    let max_session_timeout_ms = timeout("maxSessionTimeout", 20);
    if values.number("minSessionTimeout") == Some(0) {
        min_session_timeout_ms = min_session_timeout_ms.min(max_session_timeout_ms);
    }
    if min_session_timeout_ms > max_session_timeout_ms {
        let line = values
            .line("maxSessionTimeout")
            .or(values.line("minSessionTimeout"));
        let text = format!(
            "minSessionTimeout is {min_session_timeout_ms} ms and maxSessionTimeout is {max_session_timeout_ms} ms; the minimum must not be above the maximum (their defaults are 2 and 20 ticks)"
        );
        values.problem(line, text);
    }
    Sessions {
        tick_time_ms,
        min_session_timeout_ms,
        max_session_timeout_ms,
        max_client_connections: values.count("maxClientCnxns"),
        max_connections: values.count("maxCnxns"),
        backlog: Some(values.count("clientPortListenBacklog").cast_signed()).filter(|n| *n > 0),
        keeps_alive: values.flag("clientTcpKeepAlive"),
        client_memory: match values.count("clientMemoryLimitInMb") {
            0 => None,
            mib => Some(u64::from(mib) << 20),
        },
        memory: Some((values.count("memoryLimitInMb") as usize) << 20).filter(|it| *it > 0),
        enforces_memory: values.flag("enforceMemoryLimit"),
        ephemeral_bytes: ephemeral_bytes(values),
        client_threads: values.number("clientThreads").map(|it| it as usize),
        events_max: match values.count("watchEventLimit") {
            0 => usize::MAX,
            events => events as usize,
        },
        multi_read: multi_read(values),
        frame_max_bytes: values.count("jute.maxbuffer") as usize,
        policy: client_policy(values),
    }
}

fn multi_read(values: &Values) -> MultiRead {
    let limit = |key| {
        let number = values.number(key).filter(|it| *it > 0);
        number.map_or(usize::MAX, |it| usize::try_from(it).unwrap_or(usize::MAX))
    };
    MultiRead {
        operations_max: limit("multiRead.maxOps"),
        bytes_max: limit("multiRead.maxResponseBytes"),
    }
}

fn client_policy(values: &Values) -> ClientPolicy {
    ClientPolicy {
        sessions: match values.flag("localSessionsEnabled") {
            false => SessionKind::Global,
            true if values.flag("localSessionsUpgradingEnabled") => SessionKind::Upgradable,
            true => SessionKind::Local,
        },
        read_only: values.flag("readonlymode.enabled"),
        leader_serves: values.flag("leaderServes"),
    }
}

/// Apache ends a session with one transaction that lists its nodes and may have twice
/// `jute.maxbuffer`. So people raise that key.
fn ephemeral_bytes(values: &Values) -> usize {
    let bytes = values.count("ephemeralLimitInKb") as usize * 1024;
    match values.line("ephemeralLimitInKb") {
        Some(_) if bytes == 0 => usize::MAX,
        Some(_) => bytes,
        None => bytes.max(2 * values.count("jute.maxbuffer") as usize),
    }
}

fn storage(values: &mut Values) -> Storage {
    let force_sync = values.flag("forceSync");
    if !force_sync && values.line("forceSync").is_some() {
        values.warn(
            values.line("forceSync"),
            "forceSync=no: a power failure loses writes that were acknowledged",
        );
    }
    Storage {
        log: LogOptions {
            preallocate_bytes: values.kib("preAllocSize").unwrap_or(0),
            force_sync,
            roll_at_bytes: values.kib("txnLogSizeLimitInKb"),
        },
        journal_bytes: u64::from(values.count("sessionJournalLimitInKb")) * 1024,
        is_any_file_system_trusted: values.flag("trustAnyFileSystem"),
        fsync_warning: Duration::from_millis(millis(values.number("fsync.warningthresholdms"))),
        slow_write: Duration::from_millis(millis(values.number("slowWriteThresholdMs"))),
        snap_count: values.count("snapCount"),
        snap_by_size: !values.is_chosen("snapCount"),
        snap_size_limit_bytes: values.kib("snapSizeLimitInKb"),
        commit_log_count: values.count("commitLogCount"),
        diff_per_mille: match values.is_chosen("snapshotSizeFactor") {
            // A negative factor becomes 0.
            true => (values.decimal("snapshotSizeFactor") * 1000.0) as u32,
            // A snapshot would replace the learner's logs, and undo and backups need those.
            false => u32::MAX,
        },
        trust_empty: values
            .line("db.autocreate")
            .is_some()
            .then(|| values.flag("db.autocreate")),
        trust_empty_snapshot: values.flag("snapshot.trust.empty"),
        serialize_last_zxid: values.flag("serializeLastProcessedZxid.enabled"),
        compression: Compression::named(values.word("snapshot.compression.method")),
        snap_retain_count: values.count("autopurge.snapRetainCount"),
        purge_interval: values.interval("autopurge.purgeInterval"),
        // Apache keeps all files by default, until the disk is full. Only a written 0 asks for
        // that.
        purges_for_room: !values.is_chosen("autopurge.purgeInterval")
            || values.interval("autopurge.purgeInterval").is_some(),
    }
}

fn metrics(values: &mut Values) -> Vec<(HostPort, Accepts)> {
    let class = values.text("metricsProvider.className").unwrap_or_default();
    match class.rsplit('.').next().unwrap_or_default() {
        "PrometheusMetricsProvider" => metrics_ports(values),
        "" | "DefaultMetricsProvider" | "NullMetricsProvider" => Vec::new(),
        _ => {
            let text = format!(
                "metricsProvider.className is {class:?}, but it must be org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider, org.apache.zookeeper.metrics.impl.DefaultMetricsProvider or …NullMetricsProvider; the metrics are off"
            );
            values.warn(values.line("metricsProvider.className"), text);
            Vec::new()
        }
    }
}

fn metrics_ports(values: &Values) -> Vec<(HostPort, Accepts)> {
    let address = |key| {
        let port = u16::try_from(values.number(key)?).ok()?;
        Some(HostPort {
            host: values.text("metricsProvider.httpHost")?,
            port,
        })
    };
    let secure = address("metricsProvider.httpsPort");
    let plain = address("metricsProvider.httpPort")
        .filter(|_| secure.is_none() || values.line("metricsProvider.httpPort").is_some());
    match (plain, secure) {
        (Some(plain), Some(secure)) if plain == secure => vec![(plain, Accepts::Both)],
        (plain, secure) => plain
            .map(|it| (it, Accepts::Plain))
            .into_iter()
            .chain(secure.map(|it| (it, Accepts::Tls)))
            .collect(),
    }
}

fn counter_names(values: &Values) -> CounterNames {
    match values.word("metricsProvider.counterNames") {
        Some("3.9") => CounterNames::Bare,
        Some("3.10") => CounterNames::Total,
        _ => CounterNames::Both,
    }
}

fn admin(values: &mut Values) -> Option<Admin> {
    if !values.flag("admin.enableServer") {
        if let (None, Some(line)) = (
            values.line("admin.enableServer"),
            values.first_line("admin."),
        ) {
            let text =
                "the AdminServer is off, so its keys have no effect; set admin.enableServer=true";
            values.warn(Some(line), text);
        }
        return None;
    }
    let is_forced = values.flag("admin.forceHttps");
    let accepts = Accepts::of(
        !is_forced && values.flag("admin.portUnification"),
        is_forced,
    );
    if !is_forced && values.flag("admin.needClientAuth") {
        values.problem(
            values.line("admin.needClientAuth"),
            "admin.needClientAuth needs admin.forceHttps=true",
        );
    }
    let path = format!(
        "/{}",
        values
            .text("admin.commandURL")
            .unwrap_or_default()
            .trim_matches('/')
    );
    Some(Admin {
        address: HostPort {
            host: values
                .text("admin.serverAddress")
                .unwrap_or_else(|| "0.0.0.0".into()),
            port: u16::try_from(values.number("admin.serverPort")?).ok()?,
        },
        accepts,
        path: path.trim_end_matches('/').to_owned(),
        allows_restores: values.flag("admin.restore.enabled"),
        allows_shedding: values.flag("admin.shed.enabled"),
        allows_snapshots: values.flag("admin.snapshot.enabled"),
        snapshot_interval: Duration::from_millis(millis(
            values.number("admin.rateLimiterIntervalInMS"),
        )),
    })
}

fn audit(values: &Values) -> Option<Audit> {
    values.flag("audit.enable").then(|| Audit {
        file: values.text("audit.file").map(PathBuf::from),
        is_json: values.word("audit.format") == Some("json"),
    })
}

/// True if a host stands for all addresses of this machine.
fn is_all_addresses(host: &str) -> bool {
    host.parse::<std::net::IpAddr>()
        .is_ok_and(|address| address.is_unspecified())
}

/// True if two addresses may be the same once their names are looked up, which is how Apache
/// compares them.
fn may_be_same(keys: &HostPort, line: &HostPort) -> bool {
    let ips = [keys, line].map(|it| it.host.parse::<std::net::IpAddr>());
    // The rewritten file keeps only the server line. If that stands for all addresses, a restart
    // would open them.
    let is_wider = is_all_addresses(&line.host);
    keys.port == line.port && !is_wider && !matches!(ips, [Ok(a), Ok(b)] if a != b)
}

/// The addresses for clients: without TLS, and with it.
fn clients(values: &mut Values, mode: &Mode) -> [Option<HostPort>; 2] {
    let [plain, secure] = match mode {
        Mode::Ensemble(ensemble) => ensemble.clients(),
        Mode::Standalone(clients) => clients.clone(),
        Mode::Wrong => Default::default(),
    };
    let found = [
        client(values, "clientPort", plain),
        client(values, "secureClientPort", secure),
    ];
    match (&found, mode) {
        ([Some(plain), Some(secure)], _) if plain == secure && plain.port != 0 => {
            let text = "clientPort and secureClientPort are the same port; for both kinds on one port, set client.portUnification=true";
            values.problem(values.line("secureClientPort"), text);
        }
        _ if values
            .line("clientPort")
            .or(values.line("secureClientPort"))
            .is_some() => {}
        ([None, None], Mode::Standalone(_)) => values.problem(
            None,
            "clientPort is missing; add a line like clientPort=2181",
        ),
        ([None, None], Mode::Ensemble(_)) => values.warn(
            None,
            "clientPort is missing, so no client can connect to this server",
        ),
        _ => {}
    }
    found
}

/// The address of the port that `key` names: from this server's own line, or otherwise from the
/// keys.
fn client(values: &mut Values, key: &str, by_list: Option<HostPort>) -> Option<HostPort> {
    let host_key = format!("{key}Address");
    let line = values.line(key).or(values.line(&host_key));
    let port = values.number(key).and_then(|port| u16::try_from(port).ok());
    let host = values
        .text(&host_key)
        .map(|host| host.trim_matches(['[', ']']).to_owned());
    if host.is_some() && values.line(key).is_none() {
        values.problem(line, format!("{host_key} is set, but {key} is not"));
    }
    let all_named = host.as_deref().is_some_and(is_all_addresses);
    let host = host.unwrap_or_else(|| "0.0.0.0".to_owned());
    match (port.map(|port| HostPort { host, port }), by_list) {
        // As with Apache, "all addresses" include the one in this server's line. A user who writes
        // them explicitly gets them, because the name in that line need not be known before there
        // are clients.
        (Some(keys), Some(list)) if keys.port == list.port && is_all_addresses(&keys.host) => {
            Some(if all_named { keys } else { list })
        }
        (Some(keys), Some(list)) if keys != list && may_be_same(&keys, &list) => {
            let text = format!(
                "{key} and {host_key} say {keys}, and this server's own server line says {list}; it listens on {keys}"
            );
            values.warn(line, text);
            Some(keys)
        }
        (Some(keys), Some(list)) if keys != list => {
            let text = format!(
                "{key} and {host_key} say {keys}, but this server's own server line says {list}; keep one of them"
            );
            values.problem(line, text);
            Some(list)
        }
        (keys, list) => list.or(keys),
    }
}

fn observer_master_port(values: &Values) -> Option<u16> {
    u16::try_from(values.count("observerMasterPort"))
        .ok()
        .filter(|port| *port != 0)
}

fn peer_options(values: &mut Values, role: Role) -> PeerOptions {
    let has_master_port = observer_master_port(values).is_some();
    let key = "observer.election.DelayMs";
    let election_ms = match has_master_port || values.line(key).is_some() {
        true => values.count(key),
        false => 0,
    };
    PeerOptions {
        standby: standby::read(values, Some(role)),
        is_site: values.text(SITE_DIR).is_some(),
        forces_snapshots: values.flag("forceSnapshotSync"),
        has_master_port,
        masters_from: Some(values.count(zoo::keys::MIN_OBSERVERS) as usize)
            .filter(|least| *least > 0),
        max_snapshots: Some(values.count("leader.maxConcurrentSnapSyncs") as usize),
        observer_delay_ms: u64::from(election_ms)
            + u64::from(values.count("observer.reconnectDelayMs")),
        ensemble: hex(values, history::ENSEMBLE),
        at_least: hex(values, history::AT_LEAST).map_or(Zxid::ZERO, Zxid),
        entropy: 0,
        session_key: Default::default(),
        is_seeded: false,
    }
}

fn hex(values: &mut Values, key: &str) -> Option<i64> {
    let number = history::parse(&values.text(key)?).map(u64::cast_signed);
    if number.is_none() {
        values.problem(
            values.line(key),
            format!("{key} must be a number as srvr shows it, such as 0x1000000e0"),
        );
    }
    number
}

/// `syncLimit` ends every silence. The timeouts that grow with the key must not grow beyond that
/// either, or a hanging disk would go unnoticed for minutes.
fn silence_min_ms(values: &mut Values, sync_limit: u32) -> u32 {
    let wanted = values.count("minSilenceMs");
    let usual = node_core::peer::Timing::default().silence_min_ms as u32;
    let most = values
        .count("tickTime")
        .saturating_mul(sync_limit)
        .max(usual);
    if wanted > most {
        let line = values.line("minSilenceMs");
        values.warn(line, format!("minSilenceMs is above syncLimit times tickTime, so it counts as {most}; raise syncLimit, too"));
    }
    wanted.min(most)
}

fn quorum(values: &mut Values, ensemble: Ensemble) -> Quorum {
    let why = "an ensemble needs it";
    let init_limit = values.required_count("initLimit", why);
    let sync_limit = values.required_count("syncLimit", why);
    let min_notification_interval_ms = values.count("fastleader.minNotificationInterval");
    let max_notification_interval_ms = values.count("fastleader.maxNotificationInterval");
    if min_notification_interval_ms > max_notification_interval_ms {
        let line = values.line("fastleader.minNotificationInterval");
        values.warn(line, "fastleader.minNotificationInterval is above fastleader.maxNotificationInterval; the maximum counts for both",
        );
    }
    let sync_key = if values.line("observer.syncEnabled").is_some() {
        "observer.syncEnabled"
    } else {
        "syncEnabled"
    };
    Quorum {
        my_id: ensemble.my_id,
        role: ensemble.role,
        options: peer_options(values, ensemble.role),
        observer_master_port: observer_master_port(values),
        membership: ensemble.membership,
        proposed: ensemble.proposed,
        standalone_enabled: values.flag("standaloneEnabled"),
        init_limit,
        sync_limit,
        observer_sync_enabled: values.flag(sync_key) || values.flag(standby::FOLLOWS),
        site_dir: values.text(SITE_DIR).map(PathBuf::from),
        former_home: values.text(zoo::site::FORMER_HOME).map(PathBuf::from),
        allow_from: values.origins("quorum.allowFrom"),
        ruok_hold: Duration::from_millis(values.count("ruok.holdMs").into()),
        listen_on_all_ips: values.flag("quorumListenOnAllIPs"),
        election_port_bind_retry: values.count("electionPortBindRetry"),
        connect_timeout_ms: values.count("cnxTimeout"),
        silence_min_ms: silence_min_ms(values, sync_limit),
        min_notification_interval_ms: min_notification_interval_ms
            .min(max_notification_interval_ms),
        max_notification_interval_ms,
    }
}
