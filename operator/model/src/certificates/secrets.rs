//! The files of each Secret. Times are in seconds since 1970.

use std::collections::BTreeMap;

use p12_keystore::Pkcs12Archive;

use super::mint::{self, MintError};
use super::pem::{Certificate, Credential, bundle};
use super::sites::SiteKeys;
use crate::observed::certificates::Holder;

/// A set of files for one audience: a Secret on Kubernetes, a folder on one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertSecret {
    /// The keys of the operator's CAs, and those of the sites. Only the operator reads them.
    Ca,
    /// The trusted CAs, and a key for each member and for the operator. A member gets only its own.
    Members,
    /// Everything that an application needs.
    Client,
}

/// Contents by name.
pub type Files = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Default, PartialEq)]
pub(super) struct CaSecret {
    /// The oldest comes first.
    pub(super) all: Vec<Credential>,
    /// The `caRenewedAt` for which the newest was made.
    pub(super) renewed_at: Option<String>,
    /// True if the newest is lost or damaged. The one before must not take its place, because its
    /// key may have leaked.
    pub(super) lacks_newest: bool,
    pub(super) sites: SiteKeys,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct MembersSecret {
    pub(super) trust: Vec<Certificate>,
    pub(super) leaves: BTreeMap<Holder, Credential>,
    /// True if the file with the CAs has more in it than was read. A server would refuse it.
    pub(super) is_damaged: bool,
    /// The `certificatesRenewedAt` that was last followed.
    pub(super) renewed_at: Option<String>,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct ClientSecret {
    pub(super) trust: Vec<Certificate>,
    pub(super) leaf: Option<Credential>,
    /// For both stores. It never changes, because applications read it only once.
    pub(super) password: String,
    /// The `certificatesRenewedAt` that was last followed.
    pub(super) renewed_at: Option<String>,
    /// When a CA was last added; `None` if that is lost.
    pub(super) trusted_at: Option<i64>,
    /// When the certificate last came from another CA than before.
    pub(super) moved_at: Option<i64>,
    /// True if no file is missing or damaged.
    pub(super) is_whole: bool,
}

impl CertSecret {
    /// The Secrets that an ensemble needs, with or without TLS for clients.
    pub fn needed(by_clients: bool) -> impl Iterator<Item = Self> {
        let client = by_clients.then_some(Self::Client);
        [Self::Ca, Self::Members].into_iter().chain(client)
    }

    /// Its part in the name of a Secret or a folder.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ca => "ca",
            Self::Members => "members",
            Self::Client => "client",
        }
    }
}

impl CaSecret {
    pub(super) fn read(files: &Files) -> Self {
        let all = files.iter().filter(|(name, _)| name.starts_with("ca-"));
        let all: Vec<_> = all.filter_map(|(_, pem)| Credential::parse(pem)).collect();
        Self {
            lacks_newest: all.last().map(|it| &it.certificate.fingerprint)
                != text(files, NEWEST).as_ref(),
            all,
            sites: SiteKeys::read(files),
            renewed_at: text(files, RENEWED_AT),
        }
    }

    pub(super) fn files(&self) -> Files {
        let all = self.all.iter().enumerate();
        let all = all.map(|(at, ca)| (format!("ca-{at:03}.pem"), ca.pem()));
        let newest = self.all.last().filter(|_| !self.lacks_newest);
        let newest = newest.map(|it| {
            (
                NEWEST.to_owned(),
                it.certificate.fingerprint.clone().into_bytes(),
            )
        });
        all.chain(newest)
            .chain(self.sites.files())
            .chain(renewal(self.renewed_at.as_ref()))
            .collect()
    }
}

impl MembersSecret {
    pub(super) fn read(files: &Files) -> Self {
        let trust = trust(files);
        let leaf = |(name, pem): (&String, &Vec<u8>)| {
            let holder = Holder::named(name.strip_suffix(".pem")?)?;
            let leaf =
                Credential::parse(pem).filter(|it| it.pem() == *pem && !it.is_forged(&trust));
            Some((holder, leaf?))
        };
        Self {
            is_damaged: files
                .get(TRUST_FILE)
                .is_some_and(|file| *file != bundle(&trust)),
            leaves: files.iter().filter_map(leaf).collect(),
            trust,
            renewed_at: text(files, RENEWED_AT),
        }
    }

    pub(super) fn files(&self) -> Files {
        let leaves = self.leaves.iter();
        let mut files: Files = leaves
            .map(|(holder, it)| (key_file(*holder), it.pem()))
            .collect();
        files.insert(TRUST_FILE.into(), bundle(&self.trust));
        files.extend(renewal(self.renewed_at.as_ref()));
        files
    }
}

impl ClientSecret {
    pub(super) fn read(files: &Files) -> Self {
        let time = |name| text(files, name).and_then(|it| it.parse().ok());
        let trust = trust(files);
        let mut secret = Self {
            leaf: pair(files).filter(|it| !it.is_forged(&trust)),
            trust,
            password: text(files, PASSWORD).unwrap_or_default(),
            renewed_at: text(files, RENEWED_AT),
            trusted_at: time(TRUSTED_AT),
            moved_at: time(MOVED_AT),
            is_whole: false,
        };
        // Each store has another salt, so they cannot be compared.
        let is_there = |(name, content): (&String, &Vec<u8>)| match (&**name, files.get(name)) {
            (KEY_STORE | TRUST_STORE, Some(found)) => {
                Pkcs12Archive::from_pkcs12(found, &secret.password).is_ok()
            }
            (_, found) => found == Some(content),
        };
        secret.is_whole = secret.files().is_ok_and(|all| all.iter().all(is_there));
        secret
    }

    /// Trusts what the members trust. A time that is lost begins anew, so that applications get no
    /// less than they are promised.
    pub(super) fn follow(&mut self, trust: &[Certificate], now: i64) {
        let is_news = trust.iter().any(|ca| !self.trust.contains(ca));
        self.trusted_at = self.trusted_at.filter(|_| !is_news).or(Some(now));
        self.moved_at = self.moved_at.or(Some(now));
        (self.trust, self.is_whole) = (trust.to_vec(), true);
    }

    pub(super) fn files(&self) -> Result<Files, MintError> {
        let leaf = self.leaf.as_ref().ok_or(MintError::Outdated)?;
        let files = [
            (TRUST_FILE, bundle(&self.trust)),
            (CHAIN, bundle(leaf.chain())),
            (KEY, leaf.key_pem()),
            (BOTH, leaf.pem()),
            (KEY_STORE, mint::key_store(leaf, &self.password)?),
            (TRUST_STORE, mint::trust_store(&self.trust, &self.password)?),
            (PASSWORD, self.password.clone().into_bytes()),
            (
                TRUSTED_AT,
                self.trusted_at.unwrap_or(0).to_string().into_bytes(),
            ),
            (
                MOVED_AT,
                self.moved_at.unwrap_or(0).to_string().into_bytes(),
            ),
        ];
        let files = files
            .into_iter()
            .map(|(name, content)| (name.to_owned(), content));
        Ok(files.chain(renewal(self.renewed_at.as_ref())).collect())
    }
}

/// The file in the members' Secret with a holder's key and chain.
pub fn key_file(holder: Holder) -> String {
    format!("{holder}.pem")
}

/// Key and chain from two files, as Kubernetes names them.
pub(super) fn pair(files: &Files) -> Option<Credential> {
    Credential::parse(&[files.get(KEY)?.as_slice(), b"\n", files.get(CHAIN)?].concat())
}

pub(super) fn trust(files: &Files) -> Vec<Certificate> {
    let file = files.get(TRUST_FILE);
    file.map(|pem| Certificate::all_in(pem)).unwrap_or_default()
}

fn text(files: &Files, name: &str) -> Option<String> {
    Some(String::from_utf8_lossy(files.get(name)?).into_owned())
}

fn renewal(renewed_at: Option<&String>) -> Option<(String, Vec<u8>)> {
    renewed_at.map(|it| (RENEWED_AT.to_owned(), it.clone().into_bytes()))
}

/// The file with the trusted CAs.
pub const TRUST_FILE: &str = "ca.crt";
const CHAIN: &str = "tls.crt";
const KEY: &str = "tls.key";
const BOTH: &str = "keystore.pem";
const KEY_STORE: &str = "keystore.p12";
const TRUST_STORE: &str = "truststore.p12";
const PASSWORD: &str = "password";
const NEWEST: &str = "newest";
const RENEWED_AT: &str = "renewed-at";
const TRUSTED_AT: &str = "trusted-at";
const MOVED_AT: &str = "moved-at";
