//! The keys of `zoo.cfg` that a StatefulSet shows: in the variables of the usual images, in a
//! mounted file, and in Java's flags wherever they stand. What the image's own scripts set, or a
//! Secret holds, stays unknown.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Container};

/// The names of the ConfigMaps that its pods use.
pub fn config_maps(set: &StatefulSet) -> BTreeSet<String> {
    let volumes = set
        .spec
        .template
        .spec
        .iter()
        .flat_map(|it| &it.volumes)
        .flatten();
    let mounted = volumes.filter_map(|it| Some(it.config_map.as_ref()?.name.clone()));
    let sources = containers(set).flat_map(|it| &it.env_from).flatten();
    mounted
        .chain(sources.filter_map(|it| Some(it.config_map_ref.as_ref()?.name.clone())))
        .collect()
}

/// The settings. As in the images, a file takes the place of the variables, but not of the flags.
pub(super) fn declared(set: &StatefulSet, maps: &[ConfigMap]) -> BTreeMap<String, String> {
    let data = maps.iter().flat_map(|it| &it.data).flatten();
    let env = containers(set).flat_map(|it| &it.env).flatten();
    let env = env.filter_map(|it| Some((&it.name, it.value.as_ref()?)));
    let given: BTreeMap<&str, &str> = data
        .chain(env)
        .map(|(name, value)| (name.as_str(), value.trim()))
        .collect();
    let words = |name: &str| {
        given
            .get(name)
            .into_iter()
            .flat_map(|it| it.split_whitespace())
    };
    let mut keys = BTreeMap::new();
    if let Some(file) = given.get("zoo.cfg") {
        keys.extend(
            file.trim_start_matches('\u{feff}')
                .lines()
                .filter(|it| !it.trim().starts_with('#'))
                .filter_map(pair),
        );
    } else {
        // Only the official image takes whole lines, and its limits are shorter than ours.
        if words("ZOO_SERVERS").any(|it| it.starts_with("server.")) {
            keys.extend(["initLimit=5", "syncLimit=2"].into_iter().filter_map(pair));
        }
        keys.extend(
            given
                .iter()
                .filter_map(|(name, value)| Some((key_of(name)?, (*value).to_owned()))),
        );
        keys.extend(words("ZOO_CFG_EXTRA").filter_map(pair));
    }
    let commands = containers(set).flat_map(|it| it.command.iter().chain(&it.args).flatten());
    let texts = commands.map(String::as_str).chain(given.values().copied());
    let lines = texts
        .flat_map(str::lines)
        .filter(|it| !it.trim().starts_with('#'));
    let flags = lines.flat_map(|it| it.split([' ', '\t', '"', '\'']));
    keys.extend(flags.filter_map(|it| pair(it.strip_prefix("-D")?)));
    keys.retain(|_, value| !value.is_empty());
    keys
}

fn containers(set: &StatefulSet) -> impl Iterator<Item = &Container> {
    set.spec.template.spec.iter().flat_map(|it| &it.containers)
}

fn pair(text: &str) -> Option<(String, String)> {
    let (key, value) = text.split_once('=')?;
    Some((
        key.trim().trim_start_matches("zookeeper.").to_owned(),
        value.trim().to_owned(),
    ))
}

fn key_of(variable: &str) -> Option<String> {
    if let Some(key) = variable.strip_prefix("PULSAR_PREFIX_") {
        return Some(key.into());
    }
    let name = variable.strip_prefix("ZOO_");
    let key = match name.or(variable.strip_prefix("ZOOKEEPER_"))? {
        "4LW_COMMANDS_WHITELIST" => "4lw.commands.whitelist",
        "ENABLE_QUORUM_AUTH" => "quorum.auth.enableSasl",
        "INIT_LIMIT" => "initLimit",
        "MAX_CLIENT_CNXNS" => "maxClientCnxns",
        "MAX_CNXNS" => "maxCnxns",
        "MAX_SESSION_TIMEOUT" => "maxSessionTimeout",
        "SERVER_USERS" => USERS,
        "SYNC_LIMIT" => "syncLimit",
        "TICK_TIME" => "tickTime",
        "TLS_CLIENT_ENABLE" | "SECURE_CLIENT_PORT" => "secureClientPort",
        "TLS_QUORUM_ENABLE" | "SSL_QUORUM" => "sslQuorum",
        "CFG_EXTRA" => return None,
        other => return Some(other.strip_prefix("CFG_")?.replace('_', ".")),
    };
    Some(key.into())
}

/// The key for the list of users. `zoo.cfg` has no such key.
pub(super) const USERS: &str = "sasl.users";
