//! `DIR` and the members' folders in it: what is kept of an ensemble between two runs.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use operator_model::crd::ZooKeeperEnsemble;
use operator_model::membership::{Address, Membership, Role, ServerId};
use operator_model::wanted::render::{escaped, membership_lines};
use operator_model::wanted::validate::password_of;
use operator_reconcile::backend::BackendError;
use operator_reconcile::reconfigure::new_password;

const STATUS_FILE: &str = "status.yaml";

/// `ensemble.yaml`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct EnsembleRecord {
    /// Name of the ensemble to which the folder belongs.
    pub name: String,
    /// The membership that the ensemble was first started with.
    pub initial: Membership,
}

/// `member-N/member.yaml`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MemberRecord {
    /// The role it should have.
    pub role: Role,
    /// True if it was created together with the ensemble.
    #[serde(default)]
    pub founder: bool,
    /// True if it was scaled down and its data kept.
    #[serde(default)]
    pub retired: bool,
    /// True if it has ever been started.
    #[serde(default)]
    pub started: bool,
    /// Its address.
    pub address: Address,
    /// Its port for metrics.
    pub metrics_port: u16,
    /// Hash of the template that it was last started with.
    #[serde(default)]
    pub template_hash: Option<String>,
}

/// The folder of an ensemble.
#[derive(Debug)]
pub(crate) struct Dir {
    path: PathBuf,
    /// Held for as long as this operator runs, since two of them would fight over the members.
    _lock: File,
    /// What the user should know about this folder.
    pub(crate) warning: Option<String>,
}

impl Dir {
    /// Opens the folder, and creates it if necessary.
    pub(crate) fn open(path: &Path) -> Result<Self, BackendError> {
        fs::create_dir_all(path)
            .map_err(BackendError::io(format!("creating {}", path.display())))?;
        let path = path
            .canonicalize()
            .map_err(BackendError::io(format!("resolving {}", path.display())))?;
        if path.to_str().is_none() {
            return Err(BackendError::Refused(format!(
                "the path {} is not valid UTF-8, so zoo.cfg cannot name it; choose another folder with --dir",
                path.display()
            )));
        }
        let lock = path.join("lock");
        let file = File::create(&lock)
            .map_err(BackendError::io(format!("creating {}", lock.display())))?;
        let warning = match file.try_lock() {
            Ok(()) => None,
            Err(fs::TryLockError::WouldBlock) => {
                let message = format!(
                    "another zookeeper-operator is running the ensemble in {}",
                    path.display()
                );
                return Err(BackendError::Refused(message));
            }
            Err(fs::TryLockError::Error(error)) => Some(format!(
                "cannot lock {} ({error}); see to it that no second zookeeper-operator uses this folder",
                lock.display()
            )),
        };
        Ok(Self {
            path,
            _lock: file,
            warning,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn ensemble_file(&self) -> PathBuf {
        self.path.join("ensemble.yaml")
    }

    pub(crate) fn status_file(&self) -> PathBuf {
        self.path.join(STATUS_FILE)
    }

    pub(crate) fn member(&self, id: ServerId) -> MemberDir {
        MemberDir {
            path: self.path.join(format!("member-{id}")),
        }
    }

    /// The members that have a volume.
    pub(crate) fn members(&self) -> Result<Vec<(ServerId, MemberRecord)>, BackendError> {
        let entries = fs::read_dir(&self.path)
            .map_err(BackendError::io(format!("reading {}", self.path.display())))?;
        let mut members = Vec::new();
        for entry in entries.flatten() {
            let name = entry.file_name();
            let id = name
                .to_str()
                .and_then(|name| name.strip_prefix("member-")?.parse().ok());
            if let Some(id) = id.map(ServerId)
                && let Some(record) = read_yaml(&self.member(id).record_file())?
            {
                members.push((id, record));
            }
        }
        members.sort_by_key(|(id, _)| *id);
        Ok(members)
    }

    /// The superuser password, generated on first use. Only the owner of the file may read it.
    pub(crate) fn super_password(&self) -> Result<String, BackendError> {
        let path = self.path.join("super-password");
        let failed = || BackendError::io(path.display().to_string());
        match fs::read(&path).map(|file| password_of(&file)) {
            Ok(password) if !password.is_empty() => return Ok(password),
            Ok(_) => {}
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(failed()(error)),
        }
        let password = new_password().map_err(failed())?;
        write_private(&path, password.as_bytes()).map_err(failed())?;
        Ok(password)
    }
}

/// One member's folder.
#[derive(Clone, Debug)]
pub(crate) struct MemberDir {
    path: PathBuf,
}

impl MemberDir {
    /// Creates the folder, `myid` and, last, the record: a folder without a record is no member.
    pub(crate) fn create(&self, id: ServerId, record: &MemberRecord) -> Result<(), BackendError> {
        let data = self.data_dir();
        // Private, because `zoo.cfg` has secrets.
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&data)
            .map_err(BackendError::io(format!("creating {}", data.display())))?;
        write_atomically(&data.join("myid"), &format!("{id}\n"))?;
        write_yaml(&self.record_file(), record)
    }

    /// Deletes the folder. The record goes first, so that a crash does not leave half a member.
    pub(crate) fn delete(&self) -> Result<(), BackendError> {
        let failed = || BackendError::io(format!("deleting {}", self.path.display()));
        fs::remove_file(self.record_file()).map_err(failed())?;
        fs::remove_dir_all(&self.path).map_err(failed())
    }

    pub(crate) fn record_file(&self) -> PathBuf {
        self.path.join("member.yaml")
    }

    pub(crate) fn zoo_cfg(&self) -> PathBuf {
        self.path.join("zoo.cfg")
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.path.join("data")
    }

    pub(crate) fn log_file(&self) -> PathBuf {
        self.path.join("node.log")
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The text of its `zoo.cfg`; `None` before its first start.
    pub(crate) fn read_zoo_cfg(&self) -> Option<String> {
        // The server rewrites it in ISO 8859-1.
        let bytes = fs::read(self.zoo_cfg()).ok()?;
        Some(bytes.into_iter().map(char::from).collect())
    }

    /// The lines of its `zoo.cfg` that define the membership, and that membership. It may be in a
    /// dynamic file that the lines name.
    pub(crate) fn kept_membership(&self) -> Option<(Vec<String>, Membership)> {
        const DYNAMIC: &str = "dynamicConfigFile=";
        let mut lines = membership_lines(&self.read_zoo_cfg()?);
        let text = match lines.iter_mut().find(|line| line.starts_with(DYNAMIC)) {
            Some(line) => {
                // The file is always beside `zoo.cfg`, even if the folder was moved. Its own name
                // needs no escapes.
                let file = self.path.join(line.rsplit(['/', '=']).next()?);
                *line = format!("{DYNAMIC}{}", escaped(&file.to_string_lossy()));
                fs::read_to_string(file).ok()?
            }
            None => lines.join("\n"),
        };
        let membership = Membership::parse(&text).ok()?;
        Some((lines, membership)).filter(|(_, membership)| !membership.servers.is_empty())
    }
}

/// The last line of a log that is not empty.
pub(crate) fn last_words(file: &Path) -> Option<String> {
    let log = fs::read(file).ok()?;
    let tail = log.get(log.len().saturating_sub(4096)..)?;
    let text = String::from_utf8_lossy(tail);
    text.lines()
        .rev()
        .map(str::trim)
        .find(|line| !line.is_empty())
        .map(str::to_owned)
}

/// The folder of the ensemble with this name.
pub(crate) fn folder(chosen: Option<&Path>, name: &str) -> PathBuf {
    chosen.map_or_else(|| format!("{name}.zke").into(), Path::to_owned)
}

/// The manifest that was last in force in a folder. A damaged file is reported when the folder is
/// opened.
pub(crate) fn last_manifest(folder: &Path) -> Option<ZooKeeperEnsemble> {
    read_status(&folder.join(STATUS_FILE)).ok()?
}

/// Reads a YAML file; `None` if it does not exist.
pub(crate) fn read_yaml<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, BackendError> {
    match fs::read_to_string(path) {
        Ok(text) => serde_yaml::from_str(&text).map(Some).map_err(|error| {
            BackendError::Refused(format!("{} is damaged: {error}", path.display()))
        }),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(BackendError::io(format!("reading {}", path.display()))(
            error,
        )),
    }
}

/// Reads what [`write_status`] has written. A power cut can leave that file empty.
pub(crate) fn read_status(path: &Path) -> Result<Option<ZooKeeperEnsemble>, BackendError> {
    match fs::metadata(path) {
        Ok(file) if file.len() == 0 => Ok(None),
        _ => read_yaml(path),
    }
}

/// Writes a YAML file durably.
pub(crate) fn write_yaml<T: Serialize>(path: &Path, value: &T) -> Result<(), BackendError> {
    write_atomically(
        path,
        &serde_yaml::to_string(value).expect("records are plain data"),
    )
}

/// Writes the status. This happens often, so it does not wait for the disk, which the members need
/// for their logs. A crash of the machine may undo the write.
pub(crate) fn write_status<T: Serialize>(path: &Path, value: &T) -> Result<(), BackendError> {
    replace(
        path,
        &serde_yaml::to_string(value).expect("a status is plain data"),
        false,
    )
}

/// Writes a file atomically: readers, and a restart after a crash, see either the old or the new
/// content.
pub(crate) fn write_atomically(path: &Path, text: &str) -> Result<(), BackendError> {
    replace(path, text, true)
}

/// Writes a file durably. Only its owner may read it.
pub(crate) fn write_private(path: &Path, content: &[u8]) -> std::io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(path)?;
    file.write_all(content)?;
    file.sync_all()
}

fn replace(path: &Path, text: &str, durable: bool) -> Result<(), BackendError> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".tmp");
    let write = || {
        let mut file = File::create(&temporary)?;
        file.write_all(text.as_bytes())?;
        if durable {
            file.sync_all()?;
        }
        fs::rename(&temporary, path)
    };
    write().map_err(BackendError::io(format!("writing {}", path.display())))
}
