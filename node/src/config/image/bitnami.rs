//! The variables of Bitnami's image, but for those in `logins`.

use zoo::answers::{CLIENT_TLS, QUORUM_TLS};
use zoo::server_list::Member;

use super::variables::truth;
use super::{Settings, Setup, Variables, logins, wrong};
use crate::config::ConfigError;

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    setup.my_id = variables.id("ZOO_SERVER_ID")?;
    plain_keys(variables, &mut setup.file);
    servers(variables, &mut setup.file)?;
    tls(variables, setup)?;
    logins::translate(variables, setup)?;
    for (name, value) in variables.below("ZOO_CFG_") {
        let key = name.replace('_', ".");
        setup.file.set(&key, value);
        // People turn on SASL between servers with these, one switch at a time.
        if key.starts_with("quorum.auth.") && setup.overrides.has(&key) {
            setup.overrides.set(&key, value);
        }
    }
    Ok(())
}

fn plain_keys(variables: &Variables, file: &mut Settings) {
    for (name, key, default) in KEYS {
        if let Some(value) = variables.get(name).or(default) {
            file.set(key, value);
        }
    }
    let is_on = |name, default| {
        variables
            .get(name)
            .map_or(default, |it| truth(it) == Some(true))
    };
    for (name, key, default) in SWITCHES {
        file.set(key, &is_on(name, default).to_string());
    }
    if is_on("ZOO_ENABLE_PROMETHEUS_METRICS", false) {
        file.set("metricsProvider.className", PROMETHEUS);
    }
}

fn servers(variables: &Variables, file: &mut Settings) -> Result<(), ConfigError> {
    let port = variables.get("ZOO_PORT_NUMBER").unwrap_or(CLIENT_PORT);
    let servers = variables.list("ZOO_SERVERS");
    for (place, server) in (1_u64..).zip(&servers) {
        let numbered = server
            .rsplit_once("::")
            .and_then(|(address, id)| Some((address, id.parse().ok()?)));
        let (address, id) = numbered.unwrap_or((server, place));
        Member::parse(address).map_err(|why| {
            wrong(format!(
                "ZOO_SERVERS has {server:?}: {why}; write HOST:2888:3888[:observer][::ID]"
            ))
        })?;
        let key = format!("server.{id}");
        if file.has(&key) {
            return Err(wrong(format!(
                "ZOO_SERVERS has server {id} twice; give each its own ::ID"
            )));
        }
        if servers.len() > 1 {
            file.set(&key, &format!("{address};{port}"));
        }
    }
    Ok(())
}

fn tls(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    let mut tls = Settings::default();
    if variables.switch("ZOO_TLS_CLIENT_ENABLE")? == Some(true) {
        tls.set(
            "secureClientPort",
            variables.get("ZOO_TLS_PORT_NUMBER").unwrap_or("3181"),
        );
        stores(variables, "ZOO_TLS_CLIENT_", CLIENT_TLS, &mut tls);
    }
    if variables.switch("ZOO_TLS_QUORUM_ENABLE")? == Some(true) {
        setup.protect("sslQuorum");
        stores(variables, "ZOO_TLS_QUORUM_", QUORUM_TLS, &mut tls);
    }
    setup.file.0.extend(tls.0.clone());
    setup.defaults.0.extend(tls.0);
    Ok(())
}

fn stores(variables: &Variables, start: &str, family: &str, tls: &mut Settings) {
    for (name, value) in variables.below(start) {
        let key = match name {
            "KEYSTORE_FILE" => "keyStore.location",
            "KEYSTORE_PASSWORD" => "keyStore.password",
            "KEYSTORE_TYPE" => "keyStore.type",
            "TRUSTSTORE_FILE" => "trustStore.location",
            "TRUSTSTORE_PASSWORD" => "trustStore.password",
            "TRUSTSTORE_TYPE" => "trustStore.type",
            "AUTH" | "CLIENT_AUTH" => "clientAuth",
            _ => continue,
        };
        tls.set(&format!("{family}{key}"), value);
    }
}

const CLIENT_PORT: &str = "2181";

const PROMETHEUS: &str = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";

/// Each variable with its key, and its default if that is not the key's own.
const KEYS: [(&str, &str, Option<&str>); 18] = [
    ("ZOO_DATA_DIR", "dataDir", None),
    ("ZOO_DATA_LOG_DIR", "dataLogDir", None),
    ("ZOO_PORT_NUMBER", "clientPort", Some(CLIENT_PORT)),
    ("ZOO_TICK_TIME", "tickTime", Some("2000")),
    ("ZOO_INIT_LIMIT", "initLimit", Some("10")),
    ("ZOO_SYNC_LIMIT", "syncLimit", Some("5")),
    ("ZOO_MAX_CNXNS", "maxCnxns", None),
    ("ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns", None),
    (
        "ZOO_MAX_SESSION_TIMEOUT",
        "maxSessionTimeout",
        Some("40000"),
    ),
    ("ZOO_PRE_ALLOC_SIZE", "preAllocSize", None),
    ("ZOO_SNAPCOUNT", "snapCount", None),
    ("ZOO_AUTOPURGE_INTERVAL", "autopurge.purgeInterval", None),
    (
        "ZOO_AUTOPURGE_RETAIN_COUNT",
        "autopurge.snapRetainCount",
        None,
    ),
    (
        "ZOO_4LW_COMMANDS_WHITELIST",
        "4lw.commands.whitelist",
        Some("srvr, mntr"),
    ),
    ("ZOO_PEER_TYPE", "peerType", None),
    ("ZOO_ADMIN_SERVER_ADDRESS", "admin.serverAddress", None),
    ("ZOO_ADMIN_SERVER_PORT_NUMBER", "admin.serverPort", None),
    (
        "ZOO_PROMETHEUS_METRICS_PORT_NUMBER",
        "metricsProvider.httpPort",
        None,
    ),
];

const SWITCHES: [(&str, &str, bool); 3] = [
    ("ZOO_RECONFIG_ENABLED", "reconfigEnabled", false),
    ("ZOO_LISTEN_ALLIPS_ENABLED", "quorumListenOnAllIPs", false),
    ("ZOO_ENABLE_ADMIN_SERVER", "admin.enableServer", true),
];
