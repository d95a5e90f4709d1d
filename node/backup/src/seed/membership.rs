//! The saved membership of a seeded server: one voter, with a version above that of every old list.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use node_core::quorum::config::QuorumConfig;
use node_core::zxid::Zxid;
use node_storage::{StorageError, replace_file, replace_file_like, sync_dir};
use zoo::server_list::is_member_key;

use crate::error::{Error, Result};

/// The only voter of a new history.
#[derive(Clone, Debug)]
pub struct Voter {
    /// Its line in the list of servers: `server.1=HOST:2888:3888;2181`. The number goes into
    /// `myid`.
    pub line: String,
    /// The `zoo.cfg` that the server rewrites at a reconfiguration. With `serve --home DIR`, that
    /// is `DIR/conf/zoo.cfg`, which need not exist yet. Without this, the caller must give the
    /// server a list with this voter alone.
    pub zoo_cfg: Option<PathBuf>,
}

impl Voter {
    pub(super) fn config(&self, version: Zxid) -> Result<QuorumConfig> {
        let config = QuorumConfig::parse(&self.line)
            .map_err(|error| Error::invalid(&self.line, error.problem))?;
        if config.members().count() != 1 || config.voters().count() != 1 {
            return Err(Error::invalid(
                &self.line,
                "a new history begins with one voter, such as server.1=HOST:2888:3888",
            ));
        }
        Ok(config.with_version(version))
    }

    /// Writes `myid` and the list, and copies the old `zoo.cfg` into `aside`. It can be repeated.
    pub(super) fn save(&self, data_dir: &Path, aside: &Path, version: Zxid) -> Result<()> {
        let config = self.config(version)?;
        let (id, member) = config.members().next().expect("there is one voter");
        replace_file(&data_dir.join("myid"), format!("{id}\n").as_bytes())?;
        let Some(zoo_cfg) = &self.zoo_cfg else {
            return Ok(());
        };
        let zoo_cfg = std::path::absolute(zoo_cfg).map_err(StorageError::io("find", zoo_cfg))?;
        if !zoo_cfg.exists() {
            zoo_cfg.parent().map(create_dir).transpose()?;
            replace_file(&zoo_cfg, b"")?;
        }
        let old = fs::read(&zoo_cfg).map_err(StorageError::io("read", &zoo_cfg))?;
        let copy = aside.join("zoo.cfg");
        if !copy.exists() {
            replace_file_like(&zoo_cfg, &copy, &old)?;
        }
        let proposed = zoo_cfg.with_added_extension("dynamic.next");
        if let Err(error) = fs::remove_file(&proposed)
            && error.kind() != ErrorKind::NotFound
        {
            return Err(StorageError::io("remove", &proposed)(error).into());
        }
        let list = zoo_cfg.with_added_extension(format!("dynamic.{:x}", version.0));
        replace_file(&list, format!("server.{id}={member}\n").as_bytes())?;
        Ok(replace_file_like(
            &zoo_cfg,
            &zoo_cfg,
            &with_list(&old, &list),
        )?)
    }
}

/// Creates a directory and its parents durably.
pub(super) fn create_dir(dir: &Path) -> Result<()> {
    let dir = std::path::absolute(dir).map_err(StorageError::io("find", dir))?;
    if let Some(parent) = dir.parent().filter(|_| !dir.is_dir()) {
        create_dir(parent)?;
        node_storage::files::create_private_dirs(&dir)
            .map_err(StorageError::io("create the directory", &dir))?;
        sync_dir(parent)?;
    }
    Ok(())
}

/// A `zoo.cfg` with the same settings, and the membership in the file `list`.
fn with_list(old: &[u8], list: &Path) -> Vec<u8> {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii_graphic() && byte != b'\\' => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    let list: String = list.to_string_lossy().encode_utf16().map(escape).collect();
    let mut text = format!("dynamicConfigFile={list}\nstandaloneEnabled=false\n").into_bytes();
    for line in old.split_inclusive(|byte| *byte == b'\n') {
        let words = String::from_utf8_lossy(line);
        let key = words
            .trim_start()
            .split(['=', ':', ' ', '\t'])
            .next()
            .unwrap_or_default();
        let key = key.strip_prefix("zookeeper.").unwrap_or(key);
        if !is_member_key(key)
            && !["dynamicConfigFile", "peerType", "standaloneEnabled"].contains(&key)
        {
            text.extend(line);
        }
    }
    text
}
