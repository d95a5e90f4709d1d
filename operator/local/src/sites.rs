//! Sites on this machine. A Secret is a folder: home writes `DIR/NAME-site-SITE`, and a site reads
//! a copy beside its manifest.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use zoo::site::{SITES, SITES_PORT};

use crate::certificates::{read_all, write_all};
use crate::folders::{read_yaml, write_yaml};
use crate::ports::Ports;
use operator_model::certificates::{Files, Store, read_site_secret, seal_site_secret};
use operator_model::crd::{ZooKeeperEnsembleSpec, ZooKeeperEnsembleStatus};
use operator_model::membership::Role;
use operator_model::wanted::render::SESSION_SECRET;
use operator_model::wanted::valid_spec::ValidSpec;
use operator_reconcile::backend::BackendError;
use operator_reconcile::observed::Observed;
use operator_reconcile::observed::sites::Sites;

/// Both sides' files in `DIR`.
pub(crate) struct SiteFolders {
    dir: PathBuf,
    /// The port for sites, which all voters share.
    pub(crate) port: Option<u16>,
}

impl SiteFolders {
    pub(crate) fn open(dir: &Path) -> Result<Self, BackendError> {
        let (dir, port) = (dir.to_owned(), read_yaml(&dir.join(PORT_FILE))?);
        Ok(Self { dir, port })
    }

    /// Gives the manifest of a site what its Secret says. The members get a copy, so a mistake in
    /// it stops nobody.
    pub(crate) fn complete(
        &self,
        spec: &mut ValidSpec,
        status: &ZooKeeperEnsembleStatus,
        manifest: &Path,
    ) -> Result<(), BackendError> {
        let Some(name) = spec.site_secret(Some(status)) else {
            return Ok(());
        };
        let folder = manifest.with_file_name(name);
        let found = match read_all(&folder) {
            Ok(_) if !folder.exists() => Err("does not exist".to_owned()),
            Ok(files) => read_site_secret(&files, Some(status)),
            Err(error) => Err(format!("cannot be read: {error}")),
        };
        if let Ok((_, files)) = &found {
            write(&self.dir.join(COPY), files)?;
        }
        let found = found.map_err(|why| format!("the folder {} {why}", folder.display()));
        spec.set_home(found.map(|(home, _)| home));
        Ok(())
    }

    /// Home's session secret, on a site.
    pub(crate) fn session_secret(&self) -> Option<String> {
        fs::read_to_string(self.dir.join(COPY).join(SESSION_SECRET)).ok()
    }

    /// The way for sites to this ensemble. Its port stays the same from run to run.
    pub(crate) fn way(
        &mut self,
        spec: &ZooKeeperEnsembleSpec,
        mut ports: Ports,
    ) -> Result<Sites, BackendError> {
        if spec.sites.is_empty() {
            return Ok(Sites::default());
        }
        let chosen = spec.services.sites.node_port;
        let chosen = chosen.and_then(|it| u16::try_from(it).ok());
        let port = chosen.or(self.port).or_else(|| ports.free());
        if port != self.port {
            write_yaml(&self.dir.join(PORT_FILE), &port)?;
            self.port = port;
        }
        Ok(Sites {
            address: port.map(|port| format!("127.0.0.1:{port}")),
            server_name: "localhost".into(),
            ..Sites::default()
        })
    }

    /// Writes the Secrets of this ensemble's sites, and removes those of the sites that it has had.
    pub(crate) fn offer(
        &self,
        spec: &ValidSpec,
        observed: &Observed,
        store: &Store,
        session_secret: &str,
    ) -> Result<(), BackendError> {
        for site in &spec.sites {
            if let Some(mut files) = store.site_files(spec, observed, site) {
                seal_site_secret(&mut files, session_secret);
                write(&self.dir.join(site.secret_name(&spec.name)), &files)?;
            }
        }
        let records = observed.sites.records.iter();
        let records = records.filter(|_| spec.home.is_none());
        for gone in records.filter(|it| spec.sites.iter().all(|site| site.name != it.name)) {
            write(&self.dir.join(&gone.secret_name), &Files::new())?;
        }
        Ok(())
    }

    /// Adds the keys for either side to those of a member.
    pub(crate) fn add_keys(
        &self,
        observed: &Observed,
        role: Role,
        keys: &mut BTreeMap<String, String>,
    ) {
        observed.add_site_keys(&self.dir.join(COPY).to_string_lossy(), keys);
        keys.extend(self.admitting(observed, role));
    }

    /// True if a member's `zoo.cfg` lets in other sites than it should, or at another port.
    pub(crate) fn is_stale(&self, observed: &Observed, role: Role, file: &str) -> bool {
        let pairs = file.lines().filter_map(|it| it.split_once('='));
        let own = pairs.filter(|(key, _)| [SITES, SITES_PORT].contains(key));
        let own = own.map(|(key, value)| (key.to_owned(), value.to_owned()));
        BTreeMap::from_iter(own) != self.admitting(observed, role)
    }

    fn admitting(&self, observed: &Observed, role: Role) -> BTreeMap<String, String> {
        let both = observed.admitted_sites(role).zip(self.port);
        let keys = |(sites, port): (String, u16)| {
            [(SITES.into(), sites), (SITES_PORT.into(), port.to_string())]
        };
        both.into_iter().flat_map(keys).collect()
    }
}

fn write(folder: &Path, files: &Files) -> Result<(), BackendError> {
    write_all(folder, files).map_err(BackendError::io(format!("writing {}", folder.display())))
}

const PORT_FILE: &str = "sites-port";
/// The members' `site.dir`.
const COPY: &str = "site";
