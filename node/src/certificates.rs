//! The certificates that a server uses at this moment. They follow their files; connections that
//! are open keep what they began with.

use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

use node_core::limits;
use parking_lot::Mutex;
use rustix::fs::OFlags;
use sasl::Password;
use tls::{Endpoint, Rules, Store};

use crate::config::tls::{StoreFile, Stores, Tls};
use crate::config::{ConfigError, Problem};

/// The certificates of each kind of port; `None` where there is no TLS.
#[derive(Default)]
pub struct Certificates {
    pub(crate) clients: Option<Arc<Watched>>,
    pub(crate) servers: Option<Arc<Watched>>,
    pub(crate) admin: Option<Arc<Watched>>,
    pub(crate) metrics: Option<Arc<Watched>>,
}

/// The stores of one kind of port.
pub(crate) struct Watched {
    pub(crate) stores: Stores,
    current: Mutex<Arc<Endpoint>>,
    last_read: Mutex<LastRead>,
}

struct LastRead {
    contents: Result<Contents, Problem>,
    is_in_use: bool,
}

#[derive(PartialEq)]
struct Contents {
    key_store: Content,
    key: Option<Content>,
    trust_store: Option<Content>,
    callers: Option<Content>,
    dialing: Option<Content>,
}

#[derive(PartialEq)]
struct Content {
    file: StoreFile,
    bytes: Vec<u8>,
    password: Password,
}

impl Certificates {
    /// Reads all stores. One that cannot be used is an error in the configuration.
    pub fn load(tls: &Tls) -> Result<Self, ConfigError> {
        let load = |stores: &Option<Stores>| {
            let watched = stores.clone().map(Watched::load).transpose();
            watched.map_err(|problem| ConfigError::Problems(vec![problem]))
        };
        Ok(Self {
            clients: load(&tls.clients)?,
            servers: load(&tls.servers)?,
            admin: load(&tls.admin)?,
            metrics: load(&tls.metrics)?,
        })
    }

    /// Those that there are, each with the name of its ports in the metrics.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&'static str, &Watched)> {
        let all = [
            ("client", &self.clients),
            ("quorum", &self.servers),
            ("admin", &self.admin),
            ("metrics", &self.metrics),
        ];
        all.into_iter()
            .filter_map(|(port, watched)| Some((port, watched.as_deref()?)))
    }
}

impl Watched {
    fn load(stores: Stores) -> Result<Arc<Self>, Problem> {
        let contents = Contents::read(&stores)?;
        let current = Mutex::new(Arc::new(contents.endpoint(&stores)?));
        let last_read = Mutex::new(LastRead {
            contents: Ok(contents),
            is_in_use: true,
        });
        Ok(Arc::new(Self {
            stores,
            current,
            last_read,
        }))
    }

    /// The configurations for the next connection.
    pub(crate) fn current(&self) -> Arc<Endpoint> {
        self.current.lock().clone()
    }

    /// True if the files cannot be used, so that older certificates are.
    pub(crate) fn is_outdated(&self) -> bool {
        !self.last_read.lock().is_in_use
    }

    /// Takes up the files if their content has changed, or was refused: a certificate may have
    /// begun since. Blocks while it reads them. Their times would tell less: Kubernetes swaps a
    /// link to their folder. Other servers call this one by `own_host`.
    pub(crate) fn reload(&self, own_host: Option<&str>) {
        let contents = Contents::read(&self.stores);
        let is_known = contents == self.last_read.lock().contents;
        if is_known && !self.is_outdated() {
            return;
        }
        let endpoint = contents
            .as_ref()
            .map_err(Problem::clone)
            .and_then(|it| it.endpoint(&self.stores))
            .and_then(|it| self.unless_worse(it, own_host));
        let (keys, is_in_use) = (self.stores.family, endpoint.is_ok());
        match endpoint {
            Ok(endpoint) => {
                tracing::info!(keys, subject = ?endpoint.own.subject, trusted = endpoint.trusted.len(), "new certificates are in use");
                *self.current.lock() = Arc::new(endpoint);
            }
            Err(_) if is_known => {}
            Err(problem) => tracing::warn!(
                keys,
                "{problem}; the old certificates stay in use until that is corrected"
            ),
        }
        *self.last_read.lock() = LastRead {
            contents,
            is_in_use,
        };
    }

    /// Keeps a certificate that works from being replaced by one that does not. Between servers,
    /// that would only show at the next election.
    fn unless_worse(&self, new: Endpoint, own_host: Option<&str>) -> Result<Endpoint, Problem> {
        let old = self.current();
        let why = match own_host {
            _ if old.has_expired() => return Ok(new),
            _ if new.has_expired() => "its certificate, or a CA in its chain, has expired".into(),
            _ if new.is_early() => "its certificate is not valid yet".into(),
            Some(host) if old.names(host) && !new.names(host) => {
                format!("its certificate does not name {host}, which the other servers call")
            }
            Some(_) if old.trusts_itself() && !new.trusts_itself() => {
                "the trust store does not accept its certificate, so the other servers would not"
                    .into()
            }
            Some(_) | None => return Ok(new),
        };
        Err(problem(&self.stores.key_store.path, &why))
    }
}

impl Contents {
    fn read(stores: &Stores) -> Result<Self, Problem> {
        let optional = |file: &Option<StoreFile>| file.as_ref().map(Content::read).transpose();
        Ok(Self {
            key_store: Content::read(&stores.key_store)?,
            key: optional(&stores.key)?,
            trust_store: optional(&stores.trust_store)?,
            callers: optional(&stores.callers)?,
            dialing: optional(&stores.dialing)?,
        })
    }

    fn endpoint(&self, stores: &Stores) -> Result<Endpoint, Problem> {
        let (own, trusted) = (
            (&self.key_store, self.key.as_ref()),
            self.trust_store.as_ref(),
        );
        let mut accepting = endpoint(own, self.callers.as_ref().or(trusted), &stores.rules)?;
        if trusted.is_some() && (self.callers.is_some() || self.dialing.is_some()) {
            let keys = self.dialing.as_ref().map_or(own, |it| (it, None));
            accepting.client = endpoint(keys, trusted, &stores.rules)?.client;
        }
        Ok(accepting)
    }
}

fn endpoint(
    (key_store, key): (&Content, Option<&Content>),
    trust_store: Option<&Content>,
    rules: &Rules,
) -> Result<Endpoint, Problem> {
    let mut keys = key_store.parse()?;
    if let Some(key) = key {
        keys = keys.with_keys_of(key.parse()?);
    }
    let trusted = trust_store.map(Content::parse).transpose()?;
    Endpoint::new(keys, trusted, rules).map_err(|error| {
        let trust_store = trust_store.filter(|_| matches!(error, tls::Error::Trust(_)));
        problem(&trust_store.unwrap_or(key_store).file.path, &error)
    })
}

impl Content {
    fn read(file: &StoreFile) -> Result<Self, Problem> {
        let first_line = |bytes: Vec<u8>| {
            Password(
                String::from_utf8_lossy(&bytes)
                    .lines()
                    .next()
                    .unwrap_or_default()
                    .to_owned(),
            )
        };
        let password = file
            .password_path
            .as_deref()
            .map(read)
            .transpose()?
            .map_or_else(|| file.password.clone(), first_line);
        Ok(Self {
            file: file.clone(),
            bytes: read(&file.path)?,
            password,
        })
    }

    fn parse(&self) -> Result<Store, Problem> {
        Store::read(&self.bytes, &self.password.0).map_err(|error| problem(&self.file.path, &error))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Problem> {
    let mut bytes = Vec::new();
    // Otherwise a pipe in place of a store would hold up all others for ever.
    let file = std::fs::File::options()
        .read(true)
        .custom_flags(OFlags::NONBLOCK.bits().cast_signed())
        .open(path);
    match file.and_then(|file| file.take(limits::STORE_BYTES + 1).read_to_end(&mut bytes)) {
        Ok(len) if len as u64 > limits::STORE_BYTES => {
            Err(problem(path, &"it is too long for a store"))
        }
        Ok(_) => Ok(bytes),
        Err(error) => Err(problem(path, &error)),
    }
}

fn problem(path: &Path, why: &dyn std::fmt::Display) -> Problem {
    Problem::at(path, None, format!("cannot be used for TLS: {why}"))
}
