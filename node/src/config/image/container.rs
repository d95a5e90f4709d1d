//! The I/O around the translation: this process's environment, and the files of its container.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use super::{Contract, ENVIRONMENT, NO_LINE, Setup, Variables, translate, wrong};
use crate::config::values::{read_bytes, read_file};
use crate::config::{Config, ConfigError, Problem, zoo_cfg};
use crate::storage::dirs::VERSION_DIR;
use crate::storage::{StorageError, replace_file, replace_file_like};

/// The variable by which an image names its [`Contract`]. Without it, no other variable is read.
pub const CONTRACT: &str = "ZOOKEEPER_NODE_CONTRACT";

/// Like [`Config::read`], but in an image with a contract, the environment counts, too.
pub fn read(path: &Path) -> Result<Config, ConfigError> {
    let Some(setup) = Setup::of_this_process()? else {
        return Config::read(path);
    };
    let place = |problem: &mut Problem| {
        if problem.place.line == Some(NO_LINE) {
            (problem.place.path, problem.place.line) = (ENVIRONMENT.into(), None);
        }
    };
    let mut result = zoo_cfg::from_entries(path, setup.around(read_file(path)?));
    match &mut result {
        Ok(config) => config
            .warnings
            .iter_mut()
            .for_each(|it| place(&mut it.problem)),
        Err(ConfigError::Problems(problems)) => problems.iter_mut().for_each(place),
        Err(_) => {}
    }
    result
}

impl Setup {
    /// Translates this process's environment; `None` if that names no contract.
    pub fn of_this_process() -> Result<Option<Self>, ConfigError> {
        let text = |it: std::ffi::OsString| it.to_string_lossy().into_owned();
        let variables: Variables = std::env::vars_os()
            .map(|(name, value)| (text(name), text(value)))
            .collect();
        match variables.get(CONTRACT) {
            None => Ok(None),
            Some("official") => translate(Contract::Official, &variables).map(Some),
            Some("bitnami") => {
                let variables = variables.with_files(|path| read_bytes(Path::new(path)))?;
                translate(Contract::Bitnami, &variables).map(Some)
            }
            Some(other) => Err(wrong(format!(
                "{CONTRACT} is {other:?}, but it must be official or bitnami"
            ))),
        }
    }

    /// Writes the JAAS file, and `zoo.cfg` and `myid` if they are missing.
    pub fn write(&self) -> Result<(), StorageError> {
        for dir in [&self.conf_dir, &self.data_dir] {
            fs::create_dir_all(dir).map_err(StorageError::io("create the directory", dir))?;
        }
        if !self.jaas.is_empty() {
            let path = self.jaas_file();
            let private = File::options()
                .create(true)
                .append(true)
                .mode(0o600)
                .open(&path);
            private.map_err(StorageError::io("create", &path))?;
            replace_file_like(&path, &path, self.jaas.as_bytes())?;
        }
        // Only server 1, as in Bitnami's image. One that is added later must not close a root that is in use.
        if self.my_id == "1"
            && !self.owners.is_empty()
            && !exists(&self.data_dir.join(VERSION_DIR))?
        {
            replace_file(&self.open_root_note(), b"")?;
        }
        for (path, content) in [
            (self.conf_dir.join("zoo.cfg"), self.zoo_cfg()),
            (
                self.data_dir.join("myid"),
                format!("{}\n", self.my_id).into_bytes(),
            ),
        ] {
            if !exists(&path)? {
                replace_file(&path, &content)?;
            }
        }
        Ok(())
    }

    /// The file that exists from the first start until the root belongs to the [`owners`](Self::owners).
    #[must_use]
    pub fn open_root_note(&self) -> PathBuf {
        self.data_dir.join("root-is-open")
    }
}

fn exists(path: &Path) -> Result<bool, StorageError> {
    path.try_exists().map_err(StorageError::io("read", path))
}
