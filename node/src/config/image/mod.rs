//! The variables of the official ZooKeeper image, Bitnami's and Confluent's, as settings
//! (docs/reference/images.md).
//!
//! [`translate`] is pure; `container` reads the environment and writes the files. Settings come in
//! three layers, because `zoo.cfg` may be mounted, or rewritten by a reconfiguration:
//!
//! ```text
//! overrides   the switches for protection, and the Java properties that Apache never takes from
//! zoo.cfg zoo.cfg     written from the variables if it is missing, and with Confluent's at every
//! start defaults    the other Java properties, the stores for TLS, and Apache's defaults where
//! ours differ
//! ```

use std::collections::BTreeMap;
use std::path::PathBuf;

use sasl::Password;

use super::dynamic::bare_key;
use super::properties::{Entry, line_of};
use super::{ConfigError, Problem};
pub use container::{CONTRACT, check_data, check_variables, read};
pub use variables::Variables;

mod bitnami;
mod confluent;
mod java;
mod logins;
mod official;
mod tags;
mod variables;

mod container;

/// The image whose variables count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Contract {
    /// The official image, `zookeeper`.
    #[default]
    Official,
    /// `bitnami/zookeeper`.
    Bitnami,
    /// `confluentinc/cp-zookeeper`.
    Confluent,
}

impl Contract {
    /// The end of our image's tag.
    fn name(self) -> &'static str {
        match self {
            Self::Official => "official",
            Self::Bitnami => "bitnami",
            Self::Confluent => "confluent",
        }
    }

    /// The name of `zoo.cfg` in that image.
    fn file_name(self) -> &'static str {
        match self {
            Self::Official | Self::Bitnami => "zoo.cfg",
            Self::Confluent => "zookeeper.properties",
        }
    }
}

/// The meaning of a container's variables. It holds passwords.
#[derive(Default)]
pub struct Setup {
    /// The folder of `zoo.cfg` and the JAAS file.
    pub conf_dir: PathBuf,
    /// The folder of `myid`.
    pub data_dir: PathBuf,
    /// The content of `myid`; empty if the server needs none.
    pub my_id: String,
    /// The content of the JAAS file; empty if there is none.
    pub jaas: String,
    /// The users who alone may use the root of a new tree; empty if it stays open.
    pub owners: Vec<(String, Password)>,
    contract: Contract,
    overrides: Settings,
    file: Settings,
    defaults: Settings,
}

/// Translates the variables. The error names a wrong one, and never shows a password.
pub fn translate(contract: Contract, variables: &Variables) -> Result<Setup, ConfigError> {
    let mut setup = Setup {
        conf_dir: variables.required("ZOO_CONF_DIR")?.into(),
        data_dir: variables.required("ZOO_DATA_DIR")?.into(),
        contract,
        ..Setup::default()
    };
    for (key, value) in DEFAULTS {
        setup.defaults.set(key, value);
    }
    java::translate(variables, &mut setup)?;
    match contract {
        Contract::Official => official::translate(variables, &mut setup)?,
        Contract::Bitnami => bitnami::translate(variables, &mut setup)?,
        Contract::Confluent => confluent::translate(variables, &mut setup)?,
    }
    Ok(setup)
}

impl Setup {
    /// The content of `zoo.cfg`.
    #[must_use]
    pub fn zoo_cfg(&self) -> Vec<u8> {
        let settings = self.file.0.iter();
        settings
            .flat_map(|(key, value)| line_of(key, value))
            .collect()
    }

    /// Puts the entries of `zoo.cfg` between the other two layers.
    #[must_use]
    pub fn around(&self, mut entries: Vec<Entry>) -> Vec<Entry> {
        entries.retain(|entry| !self.overrides.has(bare_key(entry)));
        entries.extend(self.overrides.entries());
        for default in self.defaults.entries() {
            if !entries.iter().any(|entry| bare_key(entry) == default.key) {
                entries.push(default);
            }
        }
        entries
    }

    fn jaas_file(&self) -> PathBuf {
        self.conf_dir.join("variables.jaas")
    }

    /// Turns on a protection, whatever `zoo.cfg` says.
    fn protect(&mut self, key: &str) {
        self.file.set(key, "true");
        self.overrides.set(key, "true");
    }
}

/// One layer: values by their keys, which lack `zookeeper.`.
#[derive(Default)]
struct Settings(BTreeMap<String, String>);

impl Settings {
    fn set(&mut self, key: &str, value: &str) {
        let key = key.strip_prefix("zookeeper.").unwrap_or(key);
        self.0.insert(key.to_owned(), value.to_owned());
    }

    fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    fn entries(&self) -> impl Iterator<Item = Entry> {
        self.0.iter().map(|(key, value)| Entry {
            line: NO_LINE,
            key: key.clone(),
            value: value.clone(),
        })
    }
}

/// The error for a wrong variable.
fn wrong(text: impl Into<String>) -> ConfigError {
    ConfigError::Problems(vec![Problem::at(ENVIRONMENT, None, text)])
}

/// The place of problems that are in no file.
const ENVIRONMENT: &str = "environment";

/// The line of entries that are in no file.
const NO_LINE: usize = 0;

const JAAS_FILE: &str = "java.security.auth.login.config";

const WHITELIST: &str = "4lw.commands.whitelist";

const DEFAULTS: [(&str, &str); 4] = [
    ("admin.enableServer", "true"),
    ("autopurge.purgeInterval", "0"),
    // A container's own name may resolve only later.
    ("electionPortBindRetry", "0"),
    // The others let a new pod in only when its name resolves. The charts' probes would pass before
    // that, and the next pod would stop.
    ("ruok.holdMs", "20000"),
];
