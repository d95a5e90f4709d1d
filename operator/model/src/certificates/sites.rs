//! The Secret of a site: how home makes it, and how the site reads it.
//!
//! Its key signs its own certificate, and home admits that by its fingerprint. So the key is worth
//! nothing at any other port, is revoked by leaving a list, and needs no renewal. The site trusts
//! home by the members' CAs, so their certificates renew as usual.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use zoo::site::{Admission, files};

use super::pem::{Certificate, Credential, bundle};
use super::{Files, MintError, Store, mint};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::sites::{Home, SiteSpec, ids_text};
use crate::observed::Observed;
use crate::observed::certificates::CertStep;
use crate::wanted::desired::hash_of;
use crate::wanted::render::SESSION_SECRET;
use crate::wanted::sites::SHARED_KEYS;
use crate::wanted::valid_spec::ValidSpec;

/// The keys of the sites. Home keeps them with those of its CAs, so that a deleted Secret comes
/// back as it was.
#[derive(Clone, Default, PartialEq)]
pub(super) struct SiteKeys(BTreeMap<String, SiteKey>);

#[derive(Clone, PartialEq)]
struct SiteKey {
    credential: Credential,
    /// The `keyRenewedAt` for which it was made.
    renewed_at: Option<String>,
}

impl SiteKeys {
    pub(super) fn read(files: &Files) -> Self {
        let key = |(file, pem): (&String, &Vec<u8>)| {
            let name = file.strip_prefix("site-")?.strip_suffix(".pem")?;
            let renewed_at = files.get(&format!("site-{name}.renewed-at"));
            let key = SiteKey {
                credential: Credential::parse(pem)?,
                renewed_at: renewed_at.map(|it| String::from_utf8_lossy(it).into()),
            };
            Some((name.to_owned(), key))
        };
        Self(files.iter().filter_map(key).collect())
    }

    pub(super) fn files(&self) -> impl Iterator<Item = (String, Vec<u8>)> {
        self.0.iter().flat_map(|(name, key)| {
            let renewed_at = key.renewed_at.clone();
            let renewed_at = renewed_at.map(|it| (format!("site-{name}.renewed-at"), it.into()));
            [(format!("site-{name}.pem"), key.credential.pem())]
                .into_iter()
                .chain(renewed_at)
        })
    }

    /// The step that brings the keys in line with the manifest.
    pub(super) fn chore(&self, spec: &ValidSpec) -> Option<CertStep> {
        let lacking = spec.sites.iter().filter(|it| self.of(it).is_none());
        let new = Vec::from_iter(lacking.map(|it| it.name.clone()));
        let is_gone = |name: &&String| spec.sites.iter().all(|it| it.name != **name);
        let gone = Vec::from_iter(self.0.keys().filter(is_gone).cloned());
        (!new.is_empty() || !gone.is_empty()).then_some(CertStep::Admit { new, gone })
    }

    pub(super) fn admit(&mut self, spec: &ValidSpec, now: Timestamp) -> Result<(), MintError> {
        let mut keys = BTreeMap::new();
        for site in &spec.sites {
            let key = match self.of(site) {
                Some(key) => key.clone(),
                None => SiteKey {
                    credential: mint::site(spec, &site.secret_name(&spec.name), now)?,
                    renewed_at: site.key_renewed_at.clone(),
                },
            };
            keys.insert(site.name.clone(), key);
        }
        self.0 = keys;
        Ok(())
    }

    /// A site's key, unless the manifest has revoked it.
    fn of(&self, site: &SiteSpec) -> Option<&SiteKey> {
        let is_current =
            |key: &&SiteKey| site.key_renewed_at.is_none() || site.key_renewed_at == key.renewed_at;
        self.0.get(&site.name).filter(is_current)
    }
}

impl Store {
    /// The sites that the voters are to let in. `wanted` are the CAs that certificates are to come
    /// from.
    pub(super) fn admissions(
        &self,
        spec: &ValidSpec,
        observed: &Observed,
        wanted: &[&Certificate],
    ) -> Vec<Admission> {
        // The end of an old CA is no reason to carry a Secret again, so the edition leaves it out.
        let trusted = self.members.trust.iter();
        let is_settled = trusted.clone().any(|ca| wanted.contains(&ca));
        let needed = trusted.filter(|ca| !is_settled || wanted.contains(ca));
        let needed = Vec::from_iter(needed.map(|it| &it.fingerprint));
        let admission = |site: &SiteSpec| {
            let fingerprint = &self.ca.sites.of(site)?.credential.certificate.fingerprint;
            let ids = spec.site_ids.get(&site.name)?;
            let address = observed.sites.address_of_edition(site);
            let content = (
                fingerprint,
                ids,
                address,
                &needed,
                spec.settings_for_sites(),
            );
            Some(Admission {
                name: site.name.clone(),
                ids: ids.clone(),
                fingerprint: fingerprint.clone(),
                edition: hash_of(&content),
                may_succeed: site.may_succeed(),
            })
        };
        let with_former = |site: Admission| {
            let former = spec.former_ids_of(&site.name).cloned();
            let all = [site.ids.clone()].into_iter().chain(former);
            Vec::from_iter(all.map(|ids| Admission {
                ids,
                ..site.clone()
            }))
        };
        let current = spec.sites.iter().filter_map(admission);
        current.flat_map(with_former).collect()
    }

    /// The content of a site's Secret, but for [its seal](seal_site_secret). `None` until home has
    /// a key, a CA and an address for it.
    pub fn site_files(
        &self,
        spec: &ValidSpec,
        observed: &Observed,
        site: &SiteSpec,
    ) -> Option<Files> {
        let admission = observed.admission(&site.name)?;
        // A step may have changed the store since it was reviewed. The edition must not name other
        // files than these.
        let key = &self.ca.sites.of(site)?.credential;
        let trust = &self.members.trust;
        let reviewed = &observed.certificates.trusted;
        let is_reviewed = key.certificate.fingerprint == admission.fingerprint
            && trust.len() == reviewed.len()
            && trust.iter().all(|it| reviewed.contains(&it.fingerprint));
        let settings = spec.settings_for_sites().into_iter();
        let settings = settings.map(|(key, value)| format!("{key}={value}\n"));
        let all = [
            (NAME, site.name.clone().into()),
            (IDS, ids_text(&admission.ids).into()),
            (SETTINGS, String::from_iter(settings).into()),
            (files::ADDRESS, observed.sites.address_of(site)?.into()),
            (
                files::SERVER_NAME,
                observed.sites.server_name.clone().into(),
            ),
            (files::TRUST, bundle(trust)),
            (files::KEY, key.pem()),
            (files::EDITION, admission.edition.clone().into()),
        ];
        (is_reviewed && !trust.is_empty()).then(|| all.map(|(name, it)| (name.into(), it)).into())
    }
}

/// Adds the session secret to a site's files, and the checksum of them all.
pub fn seal_site_secret(files: &mut Files, session_secret: &str) {
    files.insert(SESSION_SECRET.into(), session_secret.into());
    files.insert(CHECKSUM.into(), checksum(files).into());
}

/// It leaves out what tools and editors change: line ends, byte order marks, and keys that are
/// empty or new.
fn checksum(all: &Files) -> String {
    let words = |name: &str| {
        let text = String::from_utf8_lossy(all.get(name).map_or(&[], Vec::as_slice));
        Vec::from_iter(text.trim_start_matches('\u{feff}').split_whitespace()).join(" ")
    };
    hash_of(&SEALED.map(words))
}

/// Reads a site's Secret. Also returns the files that its members need. The error completes a
/// sentence about the Secret.
pub fn read_site_secret(
    all: &Files,
    status: Option<&ZooKeeperEnsembleStatus>,
) -> Result<(Home, Files), String> {
    let line = |name: &str| {
        let text = all.get(name).map(|it| String::from_utf8_lossy(it));
        let text = text.map(|it| it.trim_start_matches('\u{feff}').trim().to_owned());
        text.filter(|it| !it.is_empty())
            .ok_or(format!("has no key {name}"))
    };
    let checked = |name: &str, is_right: fn(&str) -> bool| {
        Some(line(name)?)
            .filter(|it| is_right(it))
            .ok_or(format!("has a damaged key {name}"))
    };
    let home = Home {
        site: line(NAME)?,
        address: checked(files::ADDRESS, |it| zoo::site::addresses(it).is_some())?,
        ids: checked(IDS, |it| zoo::site::ids(it).is_some())?,
        edition: line(files::EDITION)?,
        session_hash: Some(hash_of(&line(SESSION_SECRET)?)),
        // Some tools drop a key that is empty.
        settings: shared_settings(&line(SETTINGS).unwrap_or_default()),
    };
    let for_members = [
        (files::ADDRESS, home.address.clone()),
        (files::SERVER_NAME, line(files::SERVER_NAME)?),
        (
            files::TRUST,
            checked(files::TRUST, |it| {
                !Certificate::all_in(it.as_bytes()).is_empty()
            })?,
        ),
        (
            files::KEY,
            checked(files::KEY, |it| Credential::parse(it.as_bytes()).is_some())?,
        ),
        (files::EDITION, home.edition.clone()),
        (SESSION_SECRET, line(SESSION_SECRET)?),
    ];
    // A part that is cut off may still look right. Without its settings, the site would let in
    // clients that home refuses.
    if line(CHECKSUM)? != checksum(all) {
        return Err("is incomplete, or was edited".into());
    }
    // Its members would be replaced by ones with the server ids of that site's members.
    let recorded = status.and_then(|it| it.follow.as_ref()?.home.as_ref());
    if let Some(own) = recorded.filter(|it| it.site != home.site) {
        return Err(format!(
            "is that of site {}, and this is site {}",
            home.site, own.site
        ));
    }
    let for_members = for_members.map(|(name, text)| (name.into(), text.into()));
    Ok((home, for_members.into()))
}

/// Only known keys with valid values: whoever can write the Secret must not get more into `zoo.cfg`
/// than a manifest could.
fn shared_settings(text: &str) -> BTreeMap<String, String> {
    let setting = |line: &str| {
        let (key, value) = line.trim().split_once('=')?;
        let is_valid = SHARED_KEYS.contains(&key) && zoo::keys::find(key)?.allowed.admits(value);
        is_valid.then(|| (key.into(), value.into()))
    };
    text.lines().filter_map(setting).collect()
}

const NAME: &str = "site";
const IDS: &str = "ids";
const SETTINGS: &str = "settings";
const CHECKSUM: &str = "checksum";
/// The keys that the checksum covers. Sites of this release check it, so a later key needs a
/// checksum of its own.
const SEALED: [&str; 9] = [
    NAME,
    IDS,
    SETTINGS,
    SESSION_SECRET,
    files::ADDRESS,
    files::SERVER_NAME,
    files::TRUST,
    files::KEY,
    files::EDITION,
];
