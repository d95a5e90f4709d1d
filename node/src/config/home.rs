//! `serve --home DIR --id N`: keeps a writable copy of `zoo.cfg` for a server that may not write to
//! the given file, as in a container.
//!
//! The settings come from the given file at every start. The membership comes from the copy once
//! the server has run, because reconfigurations are written there. With an older list, servers
//! might take a minority for a quorum.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt::Display;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use node_core::zxid::{ServerId, Zxid};
use zoo::server_list::{Member, Role, is_member_key};

use super::properties::{Entry, line_of};
use super::servers::ServerSpec;
use super::standby::Stage;
use super::values::{read_bytes, read_file};
use super::{ConfigError, Problem, dynamic, encoding, members};
use crate::storage::dirs::VERSION_DIR;
use crate::storage::files::Lock;
use crate::storage::{StorageError, lock_dir, marks, replace_file, replace_file_like, sync_dir};

/// Path of the copy below `DIR`.
const COPY: &str = "conf/zoo.cfg";

/// A home that is ready for use. While this value lives, no other process of this program can use
/// it.
#[derive(Debug)]
pub struct Home {
    zoo_cfg: PathBuf,
    _lock: Lock,
}

impl Home {
    /// Writes `dir/conf/zoo.cfg` from the settings of `zoo_cfg` and the membership that counts.
    /// That is the copy's own if it lists this server and `zoo_cfg` does not say
    /// `peerType=observer`; otherwise it is that of `zoo_cfg`. A server that a reconfiguration has
    /// removed observes the remaining ones: with the list in `zoo_cfg` it might elect itself and
    /// serve beside them. `id` is this server's number, if it is known without `myid`.
    pub fn prepare(zoo_cfg: &Path, dir: &Path, id: Option<i64>) -> Result<Self, ConfigError> {
        let mut given = read_file(zoo_cfg)?;
        let copy = dir.join(COPY);
        let conf = copy.parent().unwrap_or(dir);
        if !conf.is_dir() {
            let act = "create this server's own directory (--home)";
            fs::create_dir_all(conf).map_err(StorageError::io(act, conf))?;
            sync_dir(dir)?;
        }
        let lock = lock_dir(conf)?;
        let id = id.or_else(|| written_id(&last(&given, "dataDir").map(PathBuf::from)?));
        // A standby's list is the source's. No reconfiguration writes it, and a promotion replaces
        // it.
        let has_new_list = match Stage::of(&given) {
            Stage::Following => true,
            Stage::Promoted => Stage::in_file(&copy) == Some(Stage::Following),
            Stage::Other => false,
        };
        let mut text = match id.filter(|_| !says_observer(&given) && !has_new_list) {
            Some(id) => match kept(&copy, id, &mut given)? {
                Some(membership) => with_membership(&given, &membership),
                None => with_own_membership(&given)?,
            },
            None => with_own_membership(&given)?,
        };
        let last_line = seal(&text);
        text.extend(last_line);
        // Nothing is written if nothing has changed, so that a server also starts on a full disk.
        if fs::read(&copy).ok().as_ref() != Some(&text) {
            replace_file_like(zoo_cfg, &copy, &text)?;
        }
        Ok(Self {
            zoo_cfg: copy,
            _lock: lock,
        })
    }

    /// Path of the copy, which the server reads and rewrites.
    #[must_use]
    pub fn zoo_cfg(&self) -> &Path {
        &self.zoo_cfg
    }
}

/// Makes the `dataDir` of `zoo_cfg` that of server `id`, by writing `myid`. Refuses the directory
/// of another server.
pub fn claim(zoo_cfg: &Path, id: i64) -> Result<(), ConfigError> {
    let given = read_file(zoo_cfg)?;
    let Some(data_dir) = last(&given, "dataDir").filter(|dir| !dir.is_empty()) else {
        return Ok(()); // Reading the configuration reports this.
    };
    let path = Path::new(data_dir).join("myid");
    let written = match fs::read(&path) {
        Ok(bytes) => encoding::first_line(&bytes),
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(StorageError::io("read", &path)(error).into()),
    };
    let Ok(owner) = written.parse::<i64>() else {
        let dir = Path::new(data_dir);
        let autocreate = last(&given, "datadir.autocreate");
        if !dir.is_dir() && autocreate.is_none_or(|it| it.eq_ignore_ascii_case("true")) {
            fs::create_dir_all(dir).map_err(StorageError::io("create the directory", dir))?;
        }
        return Ok(replace_file(&path, format!("{id}\n").as_bytes())?);
    };
    if owner == id {
        return Ok(());
    }
    let text = format!(
        "it says {written:?}, but --id says that this is server {id}: {data_dir} holds the data of another server; give this server its own directory"
    );
    Err(ConfigError::Problems(vec![Problem::at(path, None, text)]))
}

/// Membership lines of the copy, if it lists this server, or if a reconfiguration has removed this
/// server. If one has moved its client ports, `given` loses their keys.
fn kept(copy: &Path, id: i64, given: &mut Vec<Entry>) -> Result<Option<Vec<Entry>>, ConfigError> {
    let lost = |what: &dyn Display| StorageError::MembershipLost {
        path: copy.to_owned(),
        what: what.to_string(),
    };
    let is_there = copy.try_exists().map_err(StorageError::io("read", copy))?;
    let entries = match is_there {
        true => read_file(copy).map_err(|error| lost(&error))?,
        false => Vec::new(),
    };
    // Ignore a damaged list. With only part of it, this server could be a quorum by itself.
    let has_list =
        entries.iter().any(|entry| is_member_key(&entry.key)) && is_sealed(&read_bytes(copy)?);
    if !has_list && last(&entries, "dynamicConfigFile").is_none() {
        return match dynamic::newest(copy)? {
            Some(file) => Err(lost(&format!(
                "it has no intact list of servers, although a reconfiguration has written {}",
                file.display()
            ))
            .into()),
            None => Ok(None),
        };
    }
    let mut version = Zxid::ZERO;
    let (mut list, membership) = match last(&entries, "dynamicConfigFile") {
        None => {
            let own: Vec<Entry> = entries
                .into_iter()
                .filter(|entry| is_member_key(&entry.key))
                .collect();
            (own.clone(), own)
        }
        Some(named) => {
            let file = beside(copy, Path::new(named));
            version = dynamic::version_of(&file);
            let entry = Entry {
                line: 0,
                key: "dynamicConfigFile".to_owned(),
                value: file.to_string_lossy().into_owned(),
            };
            (
                dynamic::read_list(&file).map_err(|error| lost(&error))?,
                vec![entry],
            )
        }
    };
    // Damage at the beginning of a dynamic file takes its checksum with it.
    let is_list = !list.is_empty() && list.iter().all(|entry| is_member_key(&entry.key));
    if !is_list && dynamic::newest(copy)?.is_some() {
        return Err(lost(&"the file that it names holds no list of servers").into());
    }
    // Wrong addresses that led to no other server may be corrected. The voters must stay the same.
    let same = servers(&list).is_some_and(|kept| Some(kept) == servers(given));
    if version == Zxid::ZERO && same && !was_led(given) {
        return Ok(None);
    }
    let own = format!("server.{id}");
    if let Some(line) = list.iter().rfind(|entry| entry.key == own) {
        follow_client_ports(given, line, version);
        return Ok(Some(membership));
    }
    // No reconfiguration writes a list without a version. It is from a mistake in the given file,
    // corrected by now.
    let observer = observer(given, id).filter(|_| version > Zxid::ZERO);
    Ok(observer.map(|observer| {
        list.push(observer);
        list
    }))
}

/// Lets this server's own line overrule the given client ports, if a reconfiguration has written
/// it.
fn follow_client_ports(given: &mut Vec<Entry>, own: &Entry, version: Zxid) {
    // Reading the configuration reports a wrong line. The first leader gives the list a version,
    // too: the start of its epoch.
    if version.counter() != 0
        && let Ok(line) = Member::parse(&own.value)
    {
        dynamic::remove_overruled_ports(given, &line);
    }
}

/// Last line for a copy with this text.
fn seal(text: &[u8]) -> Vec<u8> {
    format!("# sum={:016x}\n", marks::sum(text)).into_bytes()
}

/// True if a copy ends with the checksum of the rest.
fn is_sealed(copy: &[u8]) -> bool {
    let (text, last_line) = copy.split_at(copy.len().saturating_sub(seal(&[]).len()));
    last_line == seal(text).as_slice()
}

/// The servers of a list with their roles.
fn servers(list: &[Entry]) -> Option<BTreeMap<i64, Role>> {
    let mut servers = BTreeMap::new();
    for entry in list {
        if let Some(id) = entry.key.strip_prefix("server.") {
            let id = id.parse().ok()?;
            let server = ServerSpec::parse(ServerId(id), &members::tidy(&entry.value)).ok()?;
            servers.insert(id, server.role);
        }
    }
    Some(servers)
}

/// True if this server has ever promised to follow a leader.
fn was_led(given: &[Entry]) -> bool {
    let Some(data_dir) = last(given, "dataDir") else {
        return true;
    };
    let promised = Path::new(data_dir).join(VERSION_DIR).join("acceptedEpoch");
    match fs::read_to_string(promised) {
        Ok(epoch) => epoch.trim() != "0",
        Err(error) => error.kind() != ErrorKind::NotFound,
    }
}

/// This server's own line in the given file, as an observer.
fn observer(given: &[Entry], id: i64) -> Option<Entry> {
    let own = format!("server.{id}");
    let entry = given.iter().rfind(|entry| entry.key == own)?;
    let mut server = ServerSpec::parse(ServerId(id), &members::tidy(&entry.value)).ok()?;
    server.member.role = Role::Observer;
    Some(Entry {
        value: server.member.to_string(),
        ..entry.clone()
    })
}

/// Finds a dynamic file that the server has written beside its copy, even if the directory was
/// moved since.
fn beside(copy: &Path, named: &Path) -> PathBuf {
    let beside = copy.with_file_name(named.file_name().unwrap_or(OsStr::new("")));
    if named.exists() || !beside.exists() {
        named.to_owned()
    } else {
        std::path::absolute(&beside).unwrap_or(beside)
    }
}

/// Text of a copy with the given settings and another membership.
fn with_membership(given: &[Entry], membership: &[Entry]) -> Vec<u8> {
    let is_setting = |entry: &&Entry| !is_member_key(&entry.key) && !is(entry, "dynamicConfigFile");
    let mut copy = Copy::default();
    for entry in given.iter().filter(is_setting) {
        copy.at_line(entry.line, &entry.key, &entry.value);
    }
    copy.listen_everywhere(given);
    for entry in membership {
        copy.line(&entry.key, &entry.value);
    }
    copy.text
}

/// Text of a copy with everything in the given file.
fn with_own_membership(given: &[Entry]) -> Result<Vec<u8>, ConfigError> {
    let mut copy = Copy::default();
    for entry in given {
        let mut value = entry.value.clone();
        if is(entry, "dynamicConfigFile") && !value.is_empty() {
            let path =
                std::path::absolute(&value).map_err(StorageError::io("find", Path::new(&value)))?;
            value = path.to_string_lossy().into_owned();
        }
        copy.at_line(entry.line, &entry.key, &value);
    }
    copy.listen_everywhere(given);
    Ok(copy.text)
}

/// Text of the copy. Every entry keeps its line number of the given file, so that problems name the
/// same line.
#[derive(Default)]
struct Copy {
    text: Vec<u8>,
    lines: usize,
}

impl Copy {
    fn at_line(&mut self, line: usize, key: &str, value: &str) {
        while self.lines + 1 < line {
            self.text.push(b'\n');
            self.lines += 1;
        }
        self.line(key, value);
    }

    fn line(&mut self, key: &str, value: &str) {
        self.text.extend(line_of(key, value));
        self.lines += 1;
    }

    /// Listens on all addresses by default. If others manage the machine, its own name may not be
    /// known yet, or lead to an earlier address.
    fn listen_everywhere(&mut self, given: &[Entry]) {
        if last(given, "quorumListenOnAllIPs").is_none() {
            self.line("quorumListenOnAllIPs", "true");
        }
    }
}

fn is(entry: &Entry, key: &str) -> bool {
    dynamic::bare_key(entry) == key
}

/// The last value of a key, which is the one that counts.
fn last<'a>(entries: &'a [Entry], key: &str) -> Option<&'a str> {
    let found = entries.iter().rev().find(|entry| is(entry, key));
    found.map(|entry| entry.value.as_str())
}

fn says_observer(given: &[Entry]) -> bool {
    last(given, "peerType").is_some_and(|role| role.eq_ignore_ascii_case("observer"))
}

/// The number in `myid`, if it holds one.
pub(super) fn written_id(data_dir: &Path) -> Option<i64> {
    let bytes = fs::read(data_dir.join("myid")).ok()?;
    encoding::first_line(&bytes).parse().ok()
}
