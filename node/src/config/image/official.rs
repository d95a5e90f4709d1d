//! The variables of the official image. Their defaults are in `node/Containerfile`, because users' scripts read them, too.

use super::{Setup, Variables, wrong};
use crate::config::{ConfigError, properties};

pub(super) fn translate(variables: &Variables, setup: &mut Setup) -> Result<(), ConfigError> {
    setup.my_id = variables.id("ZOO_MY_ID")?;
    for (name, key) in KEYS {
        if let Some(value) = variables.get(name) {
            setup.file.set(key, value);
        }
    }
    if variables.get("ZOO_SERVERS").is_none() {
        setup.file.set("server.1", "localhost:2888:3888;2181");
    }
    for name in ["ZOO_SERVERS", "ZOO_CFG_EXTRA"] {
        let lines = variables.words(name).join("\n");
        let entries = properties::parse(lines.as_bytes())
            .map_err(|error| wrong(format!("{name}, word {}: {error}", error.line)))?;
        for entry in entries {
            setup.file.set(&entry.key, &entry.value);
        }
    }
    Ok(())
}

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
    ("ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"),
];
