//! The I/O around the translation: this process's environment, and the files of its container.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use sasl::Initiator;
use sasl::jaas::Jaas;

use super::{Contract, ENVIRONMENT, JAAS_FILE, NO_LINE, Setup, Variables};
use super::{confluent, tags, translate, wrong};
use crate::config::values::{read_bytes, read_file};
use crate::config::{Config, ConfigError, Problem, encoding, zoo_cfg};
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

/// Refuses to make a new server from variables that are meant for another image, or that lack
/// something.
pub fn check_variables() -> Result<(), ConfigError> {
    let Some((contract, variables)) = environment()? else {
        return Ok(());
    };
    let dir = |name| variables.required(name).map(Path::new);
    let zoo_cfg = dir("ZOO_CONF_DIR")?.join(contract.file_name());
    if !zoo_cfg.exists() && !has_data(dir("ZOO_DATA_DIR")?) {
        tags::check(contract, &variables)?;
    }
    if contract == Contract::Confluent {
        // The official image needs no variables, so only its data can tell of it.
        check_data([dir("ZOO_DATA_DIR")?, dir("ZOO_DATA_LOG_DIR")?])?;
        confluent::check(&variables)?;
    }
    Ok(())
}

/// Refuses to start with these folders if they are empty, and there is data where another image
/// keeps it.
pub fn check_data(own: [&Path; 2]) -> Result<(), ConfigError> {
    let Some((contract, _)) = environment()? else {
        return Ok(());
    };
    for (tag, dir) in tags::FOLDERS.map(|(tag, dir)| (tag, Path::new(dir))) {
        if tag == contract || own.contains(&dir) || !has_data(dir) {
            continue;
        }
        let (right, this, used) = (tag.name(), contract.name(), own[0].display());
        let fix = format!("use the tag -{right} instead of -{this}, or take that volume away");
        if !own.into_iter().any(has_data) {
            let text = format!(
                "here is the data of another image, and this one would start empty in {used}; {fix}"
            );
            return Err(ConfigError::Problems(vec![Problem::at(dir, None, text)]));
        }
        tracing::warn!(
            "{} has data, but this server uses that in {used}; {fix}",
            dir.display()
        );
    }
    Ok(())
}

impl Setup {
    /// Translates this process's environment; `None` if that names no contract.
    pub fn of_this_process() -> Result<Option<Self>, ConfigError> {
        let setup = environment()?.map(|(contract, variables)| translate(contract, &variables));
        setup.transpose()
    }

    /// The login of `zkCli.sh`: the section `Client` of the JAAS file, if there is one.
    pub fn login(&self) -> Result<Option<Initiator>, ConfigError> {
        let is_off = self
            .defaults
            .0
            .get("sasl.client")
            .is_some_and(|it| it == "false");
        let Some(path) = self.overrides.0.get(JAAS_FILE).filter(|_| !is_off) else {
            return Ok(None);
        };
        let text = match self.jaas.as_str() {
            "" => encoding::text(&read_bytes(Path::new(path))?),
            made => made.to_owned(),
        };
        let wrong = |line, text| ConfigError::Problems(vec![Problem::at(path, line, text)]);
        let jaas = Jaas::parse(&text).map_err(|it| wrong(Some(it.line), it.to_string()))?;
        let login = jaas.has("Client").then(|| jaas.initiator("Client"));
        login.transpose().map_err(|why| wrong(None, why))
    }

    /// Writes the JAAS file, and `zoo.cfg` and `myid` if they are missing. Confluent's image also
    /// replaces them.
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
        // Only server 1, as in Bitnami's image. One that is added later must not close a root that
        // is in use.
        if self.my_id == "1"
            && !self.owners.is_empty()
            && !exists(&self.data_dir.join(VERSION_DIR))?
        {
            replace_file(&self.open_root_note(), b"")?;
        }
        let mut files = vec![(
            self.conf_dir.join(self.contract.file_name()),
            self.zoo_cfg(),
        )];
        if !self.my_id.is_empty() {
            let line = format!("{}\n", self.my_id);
            files.push((self.data_dir.join("myid"), line.into_bytes()));
        }
        for (path, content) in files {
            if self.contract == Contract::Confluent || !exists(&path)? {
                replace_file(&path, &content)?;
            }
        }
        Ok(())
    }

    /// The file that exists from the first start until the root belongs to the
    /// [`owners`](Self::owners).
    #[must_use]
    pub fn open_root_note(&self) -> PathBuf {
        self.data_dir.join("root-is-open")
    }
}

/// This process's contract and variables; `None` if it has no contract.
fn environment() -> Result<Option<(Contract, Variables)>, ConfigError> {
    let text = |it: std::ffi::OsString| it.to_string_lossy().into_owned();
    let variables: Variables = std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect();
    match variables.get(CONTRACT) {
        None => Ok(None),
        Some("official") => Ok(Some((Contract::Official, variables))),
        Some("confluent") => Ok(Some((Contract::Confluent, variables))),
        Some("bitnami") => {
            let variables = variables.with_files(|path| read_bytes(Path::new(path)))?;
            Ok(Some((Contract::Bitnami, variables)))
        }
        Some(other) => Err(wrong(format!(
            "{CONTRACT} is {other:?}, but it must be official, bitnami or confluent"
        ))),
    }
}

/// True if a server has written here. A folder that only another user may list counts, too.
fn has_data(dir: &Path) -> bool {
    let dir = dir.join(VERSION_DIR);
    fs::read_dir(&dir).map_or(dir.is_dir(), |mut files| files.next().is_some())
}

fn exists(path: &Path) -> Result<bool, StorageError> {
    path.try_exists().map_err(StorageError::io("read", path))
}
