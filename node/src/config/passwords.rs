//! The superuser's digest and the users of SASL, which follow their files while the server runs.
//! Clients that have logged in stay so.
//!
//! Another hash or mechanism needs a restart. Kerberos reads its keytab for each login.

use std::path::Path;
use std::sync::Arc;

use node_core::replica::acl::DigestScheme;
use parking_lot::Mutex;
use sasl::Acceptor;
use zoo::server_list::is_member_key;

use super::access::{SUPER_DIGEST, clients, jaas, secret};
use super::image::Setup;
use super::values::{Values, read_file};
use super::{Config, ConfigError};

/// The passwords that logins are checked against at this moment.
pub struct Passwords {
    current: Mutex<Current>,
    /// The reason why the files could not be used the last time.
    complaint: Mutex<Option<String>>,
}

#[derive(Clone, PartialEq)]
struct Current {
    digest: Option<DigestScheme>,
    sasl: Option<Arc<Acceptor>>,
}

impl Passwords {
    /// Those of the start.
    pub(crate) fn new(config: &Config) -> Self {
        let (digest, sasl) = (config.access.digest.clone(), config.sasl.clients.clone());
        Self {
            current: Mutex::new(Current { digest, sasl }),
            complaint: Mutex::default(),
        }
    }

    /// The scheme `digest`; `None` if it is off.
    pub(crate) fn digest(&self) -> Option<DigestScheme> {
        self.current.lock().digest.clone()
    }

    /// The check for clients; `None` if they cannot use SASL.
    pub(crate) fn sasl(&self) -> Option<Arc<Acceptor>> {
        self.current.lock().sasl.clone()
    }

    /// Takes up what the files say now, unless one is wrong. Blocks while it reads them.
    pub(crate) fn reload(&self, zoo_cfg: &Path) {
        let before = self.current.lock().clone();
        let found = before.read_again(zoo_cfg);
        let complaint = found.as_ref().err().map(ToString::to_string);
        let is_news =
            std::mem::replace(&mut *self.complaint.lock(), complaint.clone()) != complaint;
        match found {
            Ok(new) if new != before => {
                *self.current.lock() = new;
                tracing::info!("new passwords are in use");
            }
            Err(why) if is_news => {
                tracing::warn!("{why}; the old passwords stay in use until that is corrected")
            }
            Ok(_) | Err(_) => {}
        }
    }
}

impl Current {
    fn read_again(&self, zoo_cfg: &Path) -> Result<Self, ConfigError> {
        // The thread that follows the log level warns of this.
        let Ok(mut entries) = read_file(zoo_cfg) else {
            return Ok(self.clone());
        };
        if let Some(setup) = Setup::of_this_process()? {
            entries = setup.around(entries);
        }
        // Each member's line would count as an unknown key, and cost a search for the typo. With a
        // hundred observers, that takes half of an idle leader's CPU.
        entries.retain(|entry| !is_member_key(&entry.key));
        let (mut values, mut new) = (Values::new(zoo_cfg, entries), self.clone());
        // Mistakes in other keys matter only at the next start.
        values.problems.clear();
        if let Some(scheme) = &mut new.digest {
            scheme.super_digest = secret(&mut values, SUPER_DIGEST);
        }
        let has_users = |it: &Acceptor| matches!(it, Acceptor::Digest(_));
        if self.sasl.as_deref().is_some_and(has_users)
            && let Some(jaas) = jaas(&mut values, false)
            && let Some(users) = clients(&mut values, &jaas).filter(has_users)
        {
            new.sasl = Some(users.into());
        }
        match values.problems.is_empty() {
            true => Ok(new),
            false => Err(ConfigError::Problems(values.problems)),
        }
    }
}
