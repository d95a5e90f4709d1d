//! The description of an ensemble, before it has any files or processes.

use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::conditions::Conditions;
use crate::config::{Place, Role};
use crate::secure::Protection;
use crate::tools;

/// Implementation of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `zookeeper-node`.
    Ours,
    /// Apache ZooKeeper.
    Apache,
}

impl Kind {
    /// Reads the kind from `ZK_E2E_SERVERS` (`ours` or `apache`). The default is ours.
    pub fn chosen() -> Result<Self> {
        match std::env::var("ZK_E2E_SERVERS").as_deref() {
            Err(_) | Ok("ours") => Ok(Self::Ours),
            Ok("apache") => Ok(Self::Apache),
            Ok(other) => bail!("ZK_E2E_SERVERS is {other:?}; allowed are ours and apache"),
        }
    }

    /// Builds or downloads everything that these servers need. The place where they start may have
    /// no network.
    pub fn provide(self) -> Result<()> {
        match self {
            Self::Ours => tools::node().map(drop),
            Self::Apache => tools::apache_class_path().map(drop),
        }
    }
}

/// Description of an ensemble.
#[derive(Clone, Debug)]
pub struct Spec {
    pub(super) members: Vec<(Kind, Role)>,
    pub(super) places: Vec<Place>,
    pub(super) settings: Vec<String>,
    pub(super) java: Vec<String>,
    /// More of the class path of Apache's servers.
    pub(super) jars: Option<String>,
    pub(super) binary: Option<PathBuf>,
    pub(super) apache_version: &'static str,
    pub(super) protection: Protection,
    pub(super) conditions: Conditions,
}

impl Spec {
    /// An ensemble with voters 1, 2, … followed by the observers.
    #[must_use]
    pub fn new(kind: Kind, voters: usize, observers: usize) -> Self {
        let mut members = vec![(kind, Role::Voter); voters];
        members.resize(voters + observers, (kind, Role::Observer));
        Self::mixed(members)
    }

    /// An ensemble with any members, numbered from 1.
    #[must_use]
    pub fn mixed(members: Vec<(Kind, Role)>) -> Self {
        let java = ["-Xms128m", "-Xmx768m"].map(str::to_owned).to_vec();
        // On two cores, the tests would never reach the threads that every larger machine has.
        // Apache ignores the key.
        let threads =
            std::env::var("ZK_E2E_CLIENT_THREADS").map(|count| format!("clientThreads={count}"));
        Self {
            members,
            places: Vec::new(),
            settings: Vec::from_iter(threads),
            java,
            binary: None,
            jars: None,
            apache_version: tools::apache_version(),
            protection: Protection::chosen(),
            conditions: Conditions::LOOPBACK,
        }
    }

    /// Sets the members' places, in order. Members without a place run on loopback.
    #[must_use]
    pub fn at(mut self, places: Vec<Place>) -> Self {
        self.places = places;
        self
    }

    /// Adds a line to every `zoo.cfg`.
    #[must_use]
    pub fn setting(mut self, line: impl Into<String>) -> Self {
        self.settings.push(line.into());
        self
    }

    /// Sets the conditions under which the servers run.
    #[must_use]
    pub fn under(self, conditions: Conditions) -> Self {
        Self { conditions, ..self }
    }

    /// Protects all ports.
    #[must_use]
    pub fn protected(self, protection: Protection) -> Self {
        Self { protection, ..self }
    }

    /// Uses this build of our server, to compare it with another one.
    #[must_use]
    pub fn binary(mut self, path: PathBuf) -> Self {
        self.binary = Some(path);
        self
    }

    /// Uses this release for Apache's servers.
    #[must_use]
    pub fn apache(mut self, version: &'static str) -> Self {
        self.apache_version = version;
        self
    }

    /// Adds this to the class path of Apache's servers.
    #[must_use]
    pub fn jars(mut self, class_path: String) -> Self {
        self.jars = Some(class_path);
        self
    }

    /// Replaces the default options for Java, which only set a small heap.
    #[must_use]
    pub fn java(mut self, options: &[&str]) -> Self {
        self.java = options.iter().map(|option| (*option).to_owned()).collect();
        self
    }
}
