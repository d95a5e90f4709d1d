//! The files of dynamic reconfiguration (docs/internals/protocol.md §6.2): the membership moves out
//! of `zoo.cfg` into `zoo.cfg.dynamic.VERSION`. A configuration that is proposed but not yet
//! committed is kept in `zoo.cfg.dynamic.next`.
//!
//! With a truncated list, a server would take too few servers for a quorum. Without a list it would
//! serve standalone. So the first line of `zoo.cfg.dynamic.VERSION`, a comment for other programs,
//! is a checksum of the rest.
//!
//! Every file is replaced atomically. The text of a configuration is that of
//! [`Membership::text`](super::Membership::text): lines, the last one `version=HEX`.

use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use node_core::peer::{PeerConfig, Recovered};
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};
use zoo::server_list::{HostPort, Member, Role, is_member_key};

use super::properties::{Entry, line_of};
use super::values::{parse, read_bytes, read_file};
use super::{ConfigError, encoding};
use crate::storage::{StorageError, marks, replace_file, replace_file_like};

/// The version in a dynamic file's name, `….HEX`; zero if it has none.
#[must_use]
pub fn version_of(path: &Path) -> Zxid {
    let extension = path.extension().and_then(|extension| extension.to_str());
    let version = extension.and_then(|hex| u64::from_str_radix(hex, 16).ok());
    version.map_or(Zxid::ZERO, |version| Zxid(version.cast_signed()))
}

/// Beginning of the first line of a file that a server has written.
const SEAL: &str = "# sum=";

/// First line for a file with this list. It is compared as a whole: with another text, existing
/// files would be damaged.
fn seal(list: &[u8]) -> String {
    let sum = marks::sum(list);
    format!("{SEAL}{sum:016x} (of the lines below: who changes them removes this one)\n")
}

/// Reads the list of a dynamic file. If its checksum is wrong, the file is damaged. A file that was
/// written by hand needs no checksum.
pub(super) fn read_list(path: &Path) -> Result<Vec<Entry>, ConfigError> {
    let bytes = encoding::plain(&read_bytes(path)?);
    let lost = |what: &str| {
        let (path, what) = (path.to_owned(), what.to_owned());
        Err(StorageError::MembershipLost { path, what }.into())
    };
    if SEAL
        .as_bytes()
        .starts_with(&bytes[..bytes.len().min(SEAL.len())])
    {
        let end = bytes.iter().position(|byte| *byte == b'\n');
        let (first, list) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
        if first != seal(list).as_bytes() {
            return lost(
                "it is empty, cut off or changed (if you changed it on purpose, remove its first line)",
            );
        }
    }
    parse(path, &bytes)
}

/// The newest file that a reconfiguration has written beside `zoo_cfg`.
pub(super) fn newest(zoo_cfg: &Path) -> Result<Option<PathBuf>, ConfigError> {
    let dir = zoo_cfg.parent().unwrap_or(Path::new("."));
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).map_err(io_error("list", dir))? {
        files.push(entry.map_err(io_error("list", dir))?.path());
    }
    let prefix = with_suffix(zoo_cfg, ".dynamic.");
    let is_one = |path: &PathBuf| {
        let (path, prefix) = (path.as_os_str(), prefix.as_os_str());
        path.as_encoded_bytes()
            .starts_with(prefix.as_encoded_bytes())
    };
    files.retain(|path| is_one(path) && version_of(path) > Zxid::ZERO);
    Ok(files.into_iter().max_by_key(|path| version_of(path)))
}

/// Returns the version of the committed configuration that a server has saved, if a reconfiguration
/// is in flight and its list has no version; otherwise zero. A server that is being promoted also
/// gets that configuration. Others keep their list: an observer that was away for a long time may
/// find the voters only through it.
///
/// No server starts without its own line. So one that is outside the membership gets a new list, in
/// which it observes. But any configuration with a version would replace that list, even the old
/// one of a former voter. A quorum of that one could then commit the reconfiguration, while the
/// real voters go on without it.
pub(crate) fn recall_committed(
    zoo_cfg: &Path,
    peer: &mut PeerConfig,
    recovered: &Recovered,
) -> Result<Zxid, ConfigError> {
    let Some(last_seen) = &recovered.last_seen_config else {
        return Ok(Zxid::ZERO);
    };
    if !peer.reconfig_enabled || !peer.is_observer() || peer.config.version != Zxid::ZERO {
        return Ok(Zxid::ZERO);
    }
    let absolute = std::path::absolute(zoo_cfg).map_err(io_error("resolve", zoo_cfg))?;
    let is_promoted = last_seen.is_voter(peer.my_id);
    let is_in_flight = |path: &PathBuf| is_promoted || version_of(path) < last_seen.version;
    let Some(path) = newest(&absolute)?.filter(is_in_flight) else {
        return Ok(Zxid::ZERO);
    };
    let line = |entry: &Entry| format!("{}={}", entry.key, entry.value);
    let lines: Vec<String> = read_list(&path)?.iter().map(line).collect();
    let version = version_of(&path);
    let saved = QuorumConfig::parse(&lines.join("\n")).map_err(|error| {
        let what = error.to_string();
        StorageError::MembershipLost { path, what }
    })?;
    if is_promoted && !saved.is_voter(peer.my_id) {
        peer.config = saved.with_version(version).at_addresses_of(&peer.config);
        // The configuration decides, as it did before the restart.
        peer.observer = false;
    }
    Ok(version)
}

/// Copies `zoo.cfg` to `zoo.cfg.bak` before the first reconfiguration rewrites it, because that
/// loses its comments. Called at the start of a server of an ensemble with `reconfigEnabled`.
pub fn back_up(zoo_cfg: &Path) -> Result<(), ConfigError> {
    if read_file(zoo_cfg)?
        .iter()
        .any(|entry| entry.key == "dynamicConfigFile")
    {
        return Ok(());
    }
    let text = fs::read(zoo_cfg).map_err(io_error("read", zoo_cfg))?;
    let copy = with_suffix(zoo_cfg, ".bak");
    // Nothing is written if nothing has changed, so that a server also starts on a full disk.
    match fs::read(&copy) {
        Ok(old) if old == text => Ok(()),
        _ => Ok(replace_file_like(zoo_cfg, &copy, &text)?),
    }
}

/// Reads the proposed configuration that was not known to be committed when the server stopped.
pub fn read_next(zoo_cfg: &Path) -> Result<Option<String>, ConfigError> {
    let path = next_file(zoo_cfg);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        Err(e) => Err(io_error("read", &path)(e)),
    }
}

/// Path of the file for a proposed configuration.
#[must_use]
pub fn next_file(zoo_cfg: &Path) -> PathBuf {
    with_suffix(zoo_cfg, ".dynamic.next")
}

/// Saves a proposed configuration.
pub fn save_next(zoo_cfg: &Path, text: &str) -> Result<(), ConfigError> {
    Ok(replace_file(&next_file(zoo_cfg), text.as_bytes())?)
}

/// Removes the proposed configuration.
pub fn remove_next(zoo_cfg: &Path) -> Result<(), ConfigError> {
    let path = next_file(zoo_cfg);
    match fs::remove_file(&path) {
        Err(e) if e.kind() != ErrorKind::NotFound => Err(io_error("remove", &path)(e)),
        _ => Ok(()),
    }
}

/// Puts a committed configuration into the files: writes `zoo.cfg.dynamic.VERSION`, rewrites
/// `zoo.cfg` to name it, and removes the proposed one. `gives_client_port` is true if this server's
/// own line has a client address; `zoo.cfg` then loses the keys of the client port. Returns the
/// path of the dynamic file.
pub fn activate(
    zoo_cfg: &Path,
    text: &str,
    version: Zxid,
    gives_client_port: bool,
) -> Result<PathBuf, ConfigError> {
    rewrite(zoo_cfg, text, version, |settings| {
        if gives_client_port {
            remove_port(settings, "clientPort");
        }
    })
}

/// Like [`activate`], and adapts the settings to the new line of server `my_id`, which has started
/// with `first_line`.
pub(crate) fn activate_for(
    zoo_cfg: &Path,
    config: &QuorumConfig,
    my_id: ServerId,
    first_line: Option<&Member>,
) -> Result<PathBuf, ConfigError> {
    // No server starts without its own line, so an observer that has never been listed keeps the
    // list that it was given.
    let is_unlisted =
        config.member(my_id).is_none() && first_line.is_some_and(|it| it.role == Role::Observer);
    let is_rewritten = |it: &Entry| {
        bare_key(it) == "dynamicConfigFile" && version_of(Path::new(&it.value)) > Zxid::ZERO
    };
    if is_unlisted && !read_file(zoo_cfg)?.iter().any(is_rewritten) {
        let dynamic = save_list(zoo_cfg, &config.to_string(), config.version)?;
        return remove_next(zoo_cfg).map(|()| dynamic);
    }
    rewrite(zoo_cfg, &config.to_string(), config.version, |settings| {
        let (Some(first), Some(line)) = (first_line, config.member(my_id)) else {
            return;
        };
        if first.client.is_some() && line.client.is_some() {
            remove_port(settings, "clientPort");
        }
        remove_overruled_ports(settings, line);
        // The line has the host that the others know. Behind NAT, this machine cannot listen there.
        if first.has_wildcard() && !line.has_wildcard() {
            let key = "quorumListenOnAllIPs".to_owned();
            settings.retain(|entry| bare_key(entry) != key);
            settings.push(Entry {
                line: 0,
                key,
                value: "true".to_owned(),
            });
        }
    })
}

/// Removes the keys of client ports that a reconfiguration has moved. No server starts if they
/// contradict its `line`.
pub(super) fn remove_overruled_ports(settings: &mut Vec<Entry>, line: &Member) {
    for (key, listed) in [
        ("clientPort", &line.client),
        ("secureClientPort", &line.secure_client),
    ] {
        let value = |key: &str| {
            settings
                .iter()
                .rfind(|entry| bare_key(entry) == key)
                .map(|entry| entry.value.trim())
        };
        let (Some(listed), Some(Ok(port))) = (listed, value(key).map(str::parse)) else {
            continue;
        };
        let host = value(&format!("{key}Address"))
            .unwrap_or(&listed.host)
            .to_owned();
        let set = HostPort { host, port };
        if !set.covers(listed) {
            tracing::warn!(
                "{key} says {set}, but the membership gives this server {listed}: the membership counts. Use reconfig to change it"
            );
            remove_port(settings, key);
        }
    }
}

/// Removes the key of a port, and that of its address.
fn remove_port(settings: &mut Vec<Entry>, key: &str) {
    settings.retain(|entry| !matches!(bare_key(entry).strip_prefix(key), Some("" | "Address")));
}

pub(super) fn bare_key(entry: &Entry) -> &str {
    entry.key.strip_prefix("zookeeper.").unwrap_or(&entry.key)
}

/// Writes `zoo.cfg.dynamic.VERSION`, and returns its path.
fn save_list(zoo_cfg: &Path, text: &str, version: Zxid) -> Result<PathBuf, ConfigError> {
    let absolute = std::path::absolute(zoo_cfg).map_err(io_error("resolve", zoo_cfg))?;
    let dynamic = with_suffix(&absolute, &format!(".dynamic.{:x}", version.0));
    let mut lines: Vec<&str> = text
        .lines()
        .filter(|line| !line.starts_with("version="))
        .collect();
    lines.sort_unstable();
    let list = lines.join("\n");
    replace_file(&dynamic, (seal(list.as_bytes()) + &list).as_bytes())?;
    Ok(dynamic)
}

fn rewrite(
    zoo_cfg: &Path,
    text: &str,
    version: Zxid,
    adapt: impl FnOnce(&mut Vec<Entry>),
) -> Result<PathBuf, ConfigError> {
    let dynamic = save_list(zoo_cfg, text, version)?;
    let moved = |key: &str| is_member_key(key) || ["dynamicConfigFile", "peerType"].contains(&key);
    let mut settings = read_file(zoo_cfg)?;
    settings.retain(|entry| !moved(bare_key(entry)));
    adapt(&mut settings);
    // This line comes first, so that a file that is cut off does not become that of a standalone
    // server.
    let mut rewritten = line_of("dynamicConfigFile", &dynamic.to_string_lossy());
    for entry in settings {
        rewritten.extend(line_of(&entry.key, &entry.value));
    }
    replace_file_like(zoo_cfg, zoo_cfg, &rewritten)?;
    remove_next(zoo_cfg)?;
    Ok(dynamic)
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    PathBuf::from(name)
}

fn io_error(act: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> ConfigError {
    let path = path.to_owned();
    move |source| ConfigError::Io { act, path, source }
}
