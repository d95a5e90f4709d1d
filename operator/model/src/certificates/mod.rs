//! An ensemble's certificates: how they are stored, when they change, and how they are made. No
//! I/O: a backend keeps the files of each [`CertSecret`], in a Secret or in a folder.
//!
//! Members always load what is in their Secret, also if cert-manager has issued it. So a change of
//! the issuer is a change of the CA like any other, and needs no restart. `review` decides on the
//! next step, and [`Store::after`] carries it out.

mod member_services;
mod mint;
mod pem;
mod review;
mod secret_size;
mod secrets;
mod sites;
mod tenant;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use rustls::{ClientConfig, RootCertStore};

use crate::contact::{Contact, Tls};
use crate::crd::tls::IssuerRef;
use crate::observed::certificates::{CertStep, Holder, Source};
use crate::password::new_password;
use crate::stage::{Clients, TlsStage};
use crate::wanted::valid_spec::ValidSpec;

use pem::Credential;
use secrets::{CaSecret, ClientSecret, MembersSecret};

pub use mint::{MintError, common_name};
pub use pem::Certificate;
pub use review::{Reports, review};
pub use secrets::{CertSecret, Files, TRUST_FILE, key_file};
pub use sites::{read_site_secret, seal_site_secret};

/// Everything that is stored, as it was last read.
#[derive(Clone, Default)]
pub struct Store {
    ca: CaSecret,
    members: MembersSecret,
    client: ClientSecret,
    /// The certificates that cert-manager is asked for.
    pub requests: BTreeMap<Holder, Request>,
    /// The certificates that it has issued.
    pub offers: BTreeMap<Holder, Offer>,
    /// The holders whose current request it has not answered. Their offers are older ones, which
    /// serve until then.
    pub unanswered: BTreeSet<Holder>,
    /// The operator's side of TLS, made from the members' Secret.
    identity: Option<Arc<ClientConfig>>,
}

/// The variable parts of a Certificate of cert-manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The issuer.
    pub issuer: IssuerRef,
    /// The host names.
    pub names: Vec<String>,
    /// The lifetime in seconds.
    pub lifetime_s: u64,
    /// How long before its end it is to be issued again, if that must be sooner than usual.
    pub renew_before_s: Option<u64>,
}

/// A certificate that cert-manager has issued, with the CAs that came with it.
#[derive(Clone)]
pub struct Offer {
    leaf: Credential,
    trust: Vec<Certificate>,
}

impl Store {
    /// Takes the content of a Secret.
    pub fn load(&mut self, secret: CertSecret, files: &Files) {
        match secret {
            CertSecret::Ca => self.ca = CaSecret::read(files),
            CertSecret::Client => self.client = ClientSecret::read(files),
            CertSecret::Members => {
                self.members = MembersSecret::read(files);
                self.identity = identity(&self.members).map(Arc::new);
            }
        }
    }

    /// The Secrets that a step changes, each with all its files. Write them in this order. A step
    /// that is interrupted between two of them is continued by the next one.
    pub fn after(
        &self,
        spec: &ValidSpec,
        step: &CertStep,
        now: Timestamp,
    ) -> Result<Vec<(CertSecret, Files)>, MintError> {
        let mut next = self.clone();
        next.change(spec, step, now)?;
        next.members.is_damaged = false;
        let mut changed = Vec::new();
        if next.ca != self.ca {
            changed.push((CertSecret::Ca, next.ca.files()));
        }
        if next.members != self.members {
            changed.push((CertSecret::Members, next.members.files()));
        }
        if spec.tls.is_used_by_clients() && next.client.leaf.is_some() {
            next.client.follow(&next.members.trust, now.as_second());
            if next.client.password.is_empty() {
                next.client.password = new_password()?;
            }
            if next.client != self.client {
                changed.push((CertSecret::Client, next.client.files()?));
            }
        }
        Ok(changed)
    }

    /// When a credential stops working, by all CAs that are known.
    fn end_of(&self, credential: &Credential) -> i64 {
        let offered = self.offers.values().flat_map(|it| &it.trust);
        credential.end(self.members.trust.iter().chain(offered))
    }

    /// True if a holder has a certificate without this name.
    pub fn lacks_name(&self, holder: Holder, name: &String) -> bool {
        let leaf = self.leaf(holder);
        leaf.is_some_and(|it| !it.certificate.names.contains(name))
    }

    /// The ways to a member that may be at any of these stages, the best one first.
    pub fn contacts(&self, address: &str, host: &str, stages: &[TlsStage]) -> Vec<Contact> {
        let secure = self.identity.clone().map(|config| Contact {
            address: address.to_owned(),
            is_fallback: false,
            tls: Some(Tls {
                config,
                host: host.to_owned(),
            }),
        });
        let plain = Some(Contact::plain(address));
        let fallback = Some(Contact {
            is_fallback: true,
            ..Contact::plain(address)
        });
        let ways = stages.iter().flat_map(|stage| match stage.clients {
            Clients::Plain => [plain.clone(), None],
            Clients::AcceptBoth => [secure.clone(), fallback.clone()],
            Clients::TlsOnly => [secure.clone(), None],
        });
        let mut ways: Vec<Contact> = ways.flatten().collect();
        ways.dedup_by_key(|way| way.tls.is_some());
        ways.truncate(2);
        ways
    }

    fn change(
        &mut self,
        spec: &ValidSpec,
        step: &CertStep,
        now: Timestamp,
    ) -> Result<(), MintError> {
        match step {
            CertStep::MakeCa => {
                // The clients get what the members trust, so that must be right first.
                let own = self.ca.all.iter().map(|it| &it.certificate);
                let missing = own.filter(|ca| !self.members.trust.contains(ca));
                let missing: Vec<String> = missing.map(|it| it.fingerprint.clone()).collect();
                self.trust(spec, &missing)?;
                let ca = mint::ca(spec, now)?;
                self.members.trust.push(ca.certificate.clone());
                self.ca.all.push(ca);
                self.ca.lacks_newest = false;
                self.ca.renewed_at.clone_from(&spec.tls.ca_renewed_at);
            }
            CertStep::Trust(cas) => self.trust(spec, cas)?,
            CertStep::Issue(orders) => {
                for (holder, source) in orders {
                    self.issue(spec, *holder, source, now)?;
                }
            }
            CertStep::Distrust(cas) => {
                self.ca
                    .all
                    .retain(|it| !cas.contains(&it.certificate.fingerprint));
                self.members
                    .trust
                    .retain(|it| !cas.contains(&it.fingerprint));
            }
            CertStep::Forget(holders) => self.members.leaves.retain(|it, _| !holders.contains(it)),
            CertStep::Admit { .. } => self.ca.sites.admit(spec, now)?,
            CertStep::Request(_) | CertStep::Cancel(_) => {}
        }
        Ok(())
    }

    fn trust(&mut self, spec: &ValidSpec, cas: &[String]) -> Result<(), MintError> {
        let own = self.ca.all.iter().map(|it| &it.certificate);
        let offered = self.offers.values().flat_map(|it| &it.trust);
        let known: Vec<&Certificate> = own.chain(offered).collect();
        // An old copy of the members' Secret must not bring back a CA that the clients have left
        // behind. Without a certificate of the operator, clients have had no TLS, and their Secret
        // may be the older one.
        let client = &self.client;
        let is_in_use = spec.tls.is_used_by_clients() && self.leaf(Holder::Operator).is_some();
        let is_known = |leaf: &Credential| known.iter().any(|ca| leaf.is_from(ca));
        if is_in_use && client.is_whole && client.leaf.as_ref().is_some_and(is_known) {
            let is_current = |ca: &Certificate| known.contains(&ca) || client.trust.contains(ca);
            self.members.trust.retain(is_current);
        }
        for fingerprint in cas {
            let ca = known.iter().find(|it| it.fingerprint == *fingerprint);
            let ca = *ca.ok_or(MintError::Outdated)?;
            self.members.trust.push(ca.clone());
        }
        Ok(())
    }

    fn issue(
        &mut self,
        spec: &ValidSpec,
        holder: Holder,
        source: &Source,
        now: Timestamp,
    ) -> Result<(), MintError> {
        let leaf = match source {
            Source::Own { ca, names } => {
                let ca = self
                    .ca
                    .all
                    .iter()
                    .find(|it| it.certificate.fingerprint == *ca);
                let (ca, name) = (ca.ok_or(MintError::Outdated)?, common_name(spec, holder));
                mint::leaf(spec, ca, (&spec.namespace, &name), names, now)?
            }
            Source::CertManager => self
                .offers
                .get(&holder)
                .ok_or(MintError::Outdated)?
                .leaf
                .clone(),
        };
        let renewed_at = spec.tls.certificates_renewed_at.clone();
        if holder != Holder::Client {
            self.members.leaves.insert(holder, leaf);
            self.members.renewed_at = renewed_at;
            return Ok(());
        }
        let before = self.client.leaf.as_ref();
        if !before.is_some_and(|before| self.have_same_ca(before, &leaf)) {
            self.client.moved_at = Some(now.as_second());
        }
        (self.client.leaf, self.client.renewed_at) = (Some(leaf), renewed_at);
        Ok(())
    }

    fn leaf(&self, holder: Holder) -> Option<&Credential> {
        match holder {
            Holder::Client => self.client.leaf.as_ref(),
            Holder::Member(_) | Holder::Operator => self.members.leaves.get(&holder),
        }
    }

    fn have_same_ca(&self, one: &Credential, other: &Credential) -> bool {
        let mut trust = self.members.trust.iter();
        trust.any(|ca| one.is_from(ca) && other.is_from(ca))
    }
}

/// Shows nothing, because it holds keys.
impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").finish_non_exhaustive()
    }
}

impl Request {
    /// The request that a manifest makes for these names; `None` if it names no issuer. `offer` is
    /// the last answer to it.
    pub fn of(spec: &ValidSpec, names: &[String], offer: Option<&Offer>) -> Option<Self> {
        let lifetime_s = spec.tls.certificate_lifetime.as_secs();
        let most = lifetime_s.saturating_sub(RENEWAL_PAUSE_S as u64);
        Some(Self {
            issuer: spec.tls.issuer.clone()?,
            names: names.to_vec(),
            lifetime_s,
            renew_before_s: offer.and_then(Offer::renew_before_s).map(|it| it.min(most)),
        })
    }
}

/// The least time between two certificates of one holder.
const RENEWAL_PAUSE_S: i64 = 60;
/// cert-manager refuses a shorter `renewBefore`.
const RENEW_BEFORE_MIN_S: i64 = 300;

impl Offer {
    /// cert-manager signs beyond the end of its CA, and a renewed CA renews no certificate. So one
    /// that outlasts its chain is issued again halfway to that end, until it has the new CA.
    fn renew_before_s(&self) -> Option<u64> {
        let (own, end) = (&self.leaf.certificate, self.leaf.end(self.trust.iter()));
        let renew_at = own.not_before + ((end - own.not_before) / 2).max(RENEWAL_PAUSE_S);
        let before = (own.not_after - renew_at).max(RENEW_BEFORE_MIN_S);
        (end < own.not_after).then_some(before.unsigned_abs())
    }

    /// Reads a Secret of cert-manager. `None` until it has a key, a certificate and the CA of that
    /// certificate.
    pub fn read(files: &Files) -> Option<Self> {
        let (leaf, trust) = (secrets::pair(files)?, secrets::trust(files));
        let is_whole = trust.iter().any(|ca| leaf.is_from(ca));
        is_whole.then_some(Self { leaf, trust })
    }
}

/// `None` while the operator has no certificate.
fn identity(members: &MembersSecret) -> Option<ClientConfig> {
    let (chain, key) = members.leaves.get(&Holder::Operator)?.der();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(members.trust.iter().map(|it| it.der.clone()));
    let provider = Arc::new(tls::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key);
    Some(config.expect("key and certificate were compared when they were read"))
}
