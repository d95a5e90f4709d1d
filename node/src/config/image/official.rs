//! The variables of the official image. Their defaults are in `node/Containerfile`, because users'
//! scripts read them, too.

use super::{Setup, Variables, WHITELIST, wrong};
use crate::config::{ConfigError, properties};

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    setup.my_id = variables.id("ZOO_MY_ID")?;
    for (name, key) in KEYS {
        if let Some(value) = variables.get(name) {
            setup.file.set(key, value);
        }
    }
    let port = variables.get("ZOO_PORT").unwrap_or("2181");
    if variables.get("ZOO_SERVERS").is_none() {
        setup
            .file
            .set("server.1", &format!("localhost:2888:3888;{port}"));
    }
    for name in ["ZOO_SERVERS", "ZOO_CFG_EXTRA"] {
        let lines = variables.words(name).join("\n");
        let entries = properties::parse(lines.as_bytes())
            .map_err(|error| wrong(format!("{name}, word {}: {error}", error.line)))?;
        for entry in entries {
            setup.file.set(&entry.key, &entry.value);
        }
    }
    if is_as_in_3_4(setup) {
        setup.file.set("clientPort", port);
        if !setup.file.has(WHITELIST) && !setup.defaults.has(WHITELIST) {
            setup.file.set(WHITELIST, PROBES_OF_3_4);
        }
    }
    Ok(())
}

/// True if there are servers, but nothing gives them a port for clients. The image of 3.4 has it in
/// `ZOO_PORT`.
fn is_as_in_3_4(setup: &Setup) -> bool {
    let is_set = |key| setup.file.has(key) || setup.defaults.has(key);
    let mut servers = setup
        .file
        .0
        .iter()
        .filter(|(key, _)| key.starts_with("server."))
        .peekable();
    servers.peek().is_some()
        && servers.all(|(_, line)| !line.contains(';'))
        && !["clientPort", "secureClientPort"].into_iter().any(is_set)
}

/// The words that health checks send. 3.4 answers them without a whitelist.
const PROBES_OF_3_4: &str = "isro, mntr, ruok, srvr, stat";

const KEYS: [(&str, &str); 11] = [
    ("ZOO_DATA_DIR", "dataDir"),
    ("ZOO_DATA_LOG_DIR", "dataLogDir"),
    ("ZOO_TICK_TIME", "tickTime"),
    ("ZOO_INIT_LIMIT", "initLimit"),
    ("ZOO_SYNC_LIMIT", "syncLimit"),
    ("ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns"),
    ("ZOO_STANDALONE_ENABLED", "standaloneEnabled"),
    ("ZOO_ADMINSERVER_ENABLED", "admin.enableServer"),
    ("ZOO_AUTOPURGE_PURGEINTERVAL", "autopurge.purgeInterval"),
    ("ZOO_AUTOPURGE_SNAPRETAINCOUNT", "autopurge.snapRetainCount"),
    ("ZOO_4LW_COMMANDS_WHITELIST", WHITELIST),
];
