//! The keys `sites` and `sites.port` of a home, and the files in a site's `site.dir`.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tls::{ClientAuth, Endpoint, Rules, Store, Version};
use zoo::site::{Admission, NO_EDITION, files};

use super::encoding;

/// The sites that a home lets in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AdmittedSites {
    pub(crate) port: u16,
    pub(crate) sites: Vec<Admission>,
}

impl AdmittedSites {
    pub(crate) fn find(&self, fingerprint: &str, id: u8) -> Option<&Admission> {
        let mut all = self.sites.iter();
        all.find(|it| it.fingerprint == fingerprint && it.ids.contains(&id))
    }
}

/// What a site needs to call its home.
#[derive(PartialEq, Eq)]
pub(crate) struct SiteFiles {
    dir: PathBuf,
    pub(crate) edition: String,
    /// At least one.
    pub(crate) addresses: Vec<(String, u16)>,
    server_name: String,
    key: Vec<u8>,
    trust: Vec<u8>,
}

impl SiteFiles {
    /// Reads them. The error names the file.
    pub(crate) fn read(dir: &Path) -> Result<Self, String> {
        let bytes = |name| fs::read(dir.join(name)).map_err(|error| wrong(dir, name, error));
        let line = |name| bytes(name).map(|it| encoding::first_line(&it));
        // This one comes first. If the files are replaced meanwhile, home must not take old ones
        // for new.
        let edition = match fs::read(dir.join(files::EDITION)) {
            Ok(bytes) => encoding::first_line(&bytes),
            Err(error) if error.kind() == ErrorKind::NotFound => NO_EDITION.into(),
            Err(error) => return Err(wrong(dir, files::EDITION, error)),
        };
        let addresses = zoo::site::addresses(&line(files::ADDRESS)?);
        Ok(Self {
            dir: dir.to_owned(),
            edition,
            addresses: addresses.ok_or_else(|| wrong(dir, files::ADDRESS, "write HOST:PORT"))?,
            server_name: line(files::SERVER_NAME)?,
            key: bytes(files::KEY)?,
            trust: bytes(files::TRUST)?,
        })
    }

    /// The site's side of TLS, and the name that home's certificate must have.
    pub(crate) fn tls(&self) -> Result<(Arc<ClientConfig>, ServerName<'static>), String> {
        let dir = &self.dir;
        let store = |name, bytes| Store::read(bytes, "").map_err(|it| wrong(dir, name, it));
        let rules = Rules {
            versions: vec![Version::Tls13, Version::Tls12],
            suites: None,
            client_auth: ClientAuth::None,
        };
        let (key, trust) = (
            store(files::KEY, &self.key)?,
            store(files::TRUST, &self.trust)?,
        );
        let endpoint = Endpoint::new(key, Some(trust), &rules);
        let endpoint = endpoint.map_err(|it| wrong(dir, files::KEY, it))?;
        let name = ServerName::try_from(self.server_name.clone());
        let name = name.map_err(|it| wrong(dir, files::SERVER_NAME, it))?;
        let config = endpoint.client_that_expects(name.clone());
        let config = config.ok_or_else(|| wrong(dir, files::TRUST, "it has no certificate"))?;
        Ok((config, name))
    }
}

fn wrong(dir: &Path, name: &str, why: impl std::fmt::Display) -> String {
    format!("{} cannot be used: {why}", dir.join(name).display())
}
