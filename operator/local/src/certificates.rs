//! Keeps an ensemble's certificates in `DIR/tls`, with a folder for each Secret. Only their owner
//! may read the files.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use zoo::site::files::EDITION;

use crate::folders::write_private;
use operator_model::certificates::{CertSecret, Files, Reports, Store, TRUST_FILE, review};
use operator_model::membership::Address;
use operator_model::stage::TlsStage;
use operator_model::status::Now;
use operator_model::wanted::valid_spec::ValidSpec;
use operator_reconcile::backend::BackendError;
use operator_reconcile::contact::Contact;
use operator_reconcile::observed::Observed;
use operator_reconcile::observed::certificates::{CertStep, Certificates};

/// The folder, and its content as last read.
pub(crate) struct Folder {
    path: PathBuf,
    read: BTreeMap<CertSecret, Files>,
    pub(crate) store: Store,
    has_failed: bool,
}

impl Folder {
    pub(crate) fn new(dir: &Path) -> Self {
        Self {
            path: dir.join("tls"),
            read: BTreeMap::new(),
            store: Store::default(),
            has_failed: false,
        }
    }

    pub(crate) fn secret(&self, secret: CertSecret) -> PathBuf {
        self.path.join(secret.name())
    }

    /// Reads the files, and parses those of a Secret if they have changed.
    pub(crate) fn read(&mut self) -> Result<(), BackendError> {
        for secret in CertSecret::needed(true) {
            let path = self.secret(secret);
            let files =
                read_all(&path).map_err(BackendError::io(format!("reading {}", path.display())))?;
            if self.read.get(&secret) != Some(&files) {
                self.store.load(secret, &files);
                self.read.insert(secret, files);
            }
        }
        Ok(())
    }

    /// Compares the certificates with what the members need and report. A step that has failed
    /// gives way once.
    pub(crate) fn review(
        &mut self,
        spec: &ValidSpec,
        observed: &Observed,
        reports: &Reports,
    ) -> Certificates {
        let services = ["localhost", MEMBER_NAME].map(str::to_owned);
        Certificates {
            has_failed: std::mem::take(&mut self.has_failed),
            ..review(spec, &self.store, observed, reports, &services, Now::now())
        }
    }

    /// The ways to a member, the best one first.
    pub(crate) fn contacts(&self, address: &Address, stage: TlsStage) -> Vec<Contact> {
        self.store
            .contacts(&address.client(), &address.host, &[stage])
    }

    pub(crate) fn certify(
        &mut self,
        spec: &ValidSpec,
        step: &CertStep,
    ) -> Result<(), BackendError> {
        self.has_failed = true;
        if matches!(step, CertStep::Request(_)) {
            let words = "cert-manager only exists on Kubernetes; remove spec.tls.issuerRef";
            return Err(BackendError::Refused(words.into()));
        }
        for (secret, files) in self.store.after(spec, step, Now::now())? {
            let path = self.secret(secret);
            write_all(&path, &files)
                .map_err(BackendError::io(format!("writing {}", path.display())))?;
        }
        self.has_failed = false;
        Ok(())
    }
}

pub(crate) fn read_all(folder: &Path) -> io::Result<Files> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Files::new()),
        entries => entries?,
    };
    let mut files = Files::new();
    for entry in entries {
        let entry = entry?;
        // A mounted Secret consists of links.
        if entry.path().is_file() {
            let name = entry.file_name().to_string_lossy().into_owned();
            files.insert(name, fs::read(entry.path())?);
        }
    }
    Ok(files)
}

/// Replaces each file that differs atomically, and removes all others.
pub(crate) fn write_all(folder: &Path, files: &Files) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)?;
    let (before, temporary) = (read_all(folder)?, folder.with_extension("tmp"));
    let mut changed: Vec<_> = files
        .iter()
        .filter(|(name, it)| before.get(*name) != Some(it))
        .collect();
    // The CAs come last. If the operator is killed before, they are still news, and the clients'
    // time begins anew. Only a site's edition follows them, because it vouches for the other files.
    changed.sort_by_key(|(name, _)| (*name == EDITION, *name == TRUST_FILE));
    for (name, content) in changed {
        write_private(&temporary, content)?;
        fs::rename(&temporary, folder.join(name))?;
    }
    let mut others = before.keys().filter(|name| !files.contains_key(*name));
    others.try_for_each(|name| fs::remove_file(folder.join(name)))
}

/// The name in a member's certificate that tells its id.
pub(crate) const MEMBER_NAME: &str = "member-{id}.localhost";
