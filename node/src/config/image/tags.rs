//! The signs that a container is set up for another image than this one.

use super::Contract::{self, Bitnami, Confluent, Official};
use super::{Variables, wrong};
use crate::config::ConfigError;

/// Refuses the variables of another image. People often copy a stray one, so any variable of this
/// image outweighs them. Only a list of several servers weighs more: to ignore that would start
/// each of them alone.
pub(super) fn check(own: Contract, variables: &Variables) -> Result<(), ConfigError> {
    let has_keys = variables.get("ZOO_SERVERS").map(|it| it.contains('='));
    let list = has_keys.map(|it| (if it { Official } else { Bitnami }, "ZOO_SERVERS"));
    let is_ensemble = |name: &str| {
        let servers = variables.list(name).into_iter();
        name.ends_with("_SERVERS") && servers.filter(|it| it.matches(':').count() > 1).count() > 1
    };
    let signs = SIGNS
        .into_iter()
        .flat_map(|(tag, names)| names.split_whitespace().map(move |name| (tag, name)))
        .filter(|(_, name)| variables.get(name).is_some())
        .chain(list);
    match signs.max_by_key(|(tag, name)| (is_ensemble(name), *tag == own)) {
        Some((tag, name)) if tag != own => Err(wrong(format!(
            "{name} is set as for another image, and this one would start empty; use the tag -{} instead of -{}, or remove the variable",
            tag.name(),
            own.name()
        ))),
        _ => Ok(()),
    }
}

/// The folders in which each image keeps snapshots and logs.
pub(super) const FOLDERS: [(Contract, &str); 5] = [
    (Official, "/data"),
    (Official, "/datalog"),
    (Bitnami, "/bitnami/zookeeper/data"),
    (Confluent, "/var/lib/zookeeper/data"),
    (Confluent, "/var/lib/zookeeper/log"),
];

/// The usual variables that only one image knows, and that it does not set itself.
const SIGNS: [(Contract, &str); 3] = [
    (Official, "ZOO_MY_ID ZOO_PORT ZOO_CFG_EXTRA"),
    (
        Bitnami,
        "ZOO_SERVER_ID ZOO_PORT_NUMBER ALLOW_ANONYMOUS_LOGIN ZOO_ENABLE_AUTH ZOO_ENABLE_QUORUM_AUTH ZOO_TLS_CLIENT_ENABLE",
    ),
    (
        Confluent,
        "ZOOKEEPER_SERVERS ZOOKEEPER_SERVER_ID ZOOKEEPER_TICK_TIME ZOOKEEPER_SECURE_CLIENT_PORT ZOOKEEPER_CLIENT_PORT",
    ),
];
