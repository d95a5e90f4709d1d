//! Turns a key store, a trust store and rules into configurations for both ends of a connection.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ServerConfig, SignatureAlgorithm, SupportedCipherSuite, SupportedProtocolVersion,
};
use x509_parser::prelude::{ASN1Time, ParsedExtension, X509Certificate};

use crate::fixed_name::FixedName;
use crate::keys::with_point;
use crate::names::{parse, subject};
use crate::pinned::{AnyKey, fingerprint};
use crate::trust::Trust;
use crate::{Error, Store};

/// One side of TLS connections. It never resumes a session, so each caller is judged by the trust
/// store as it is now.
#[derive(Debug)]
pub struct Endpoint {
    /// For accepting connections.
    pub server: Arc<ServerConfig>,
    /// The same, but any caller that proves a key gets through the handshake. Compare its
    /// [`fingerprint`] then.
    pub for_pinned_callers: Arc<ServerConfig>,
    /// For dialling; `None` without a trust store.
    pub client: Option<Arc<ClientConfig>>,
    /// The certificate that this side shows.
    pub own: Summary,
    /// When it stops working: the earliest end in its chain, with the root if that is trusted here.
    /// In seconds since 1970.
    pub ends_at_s: i64,
    /// The certificates of the trust store.
    pub trusted: Vec<Summary>,
    chain: Vec<CertificateDer<'static>>,
    trust: Option<Arc<Trust>>,
}

/// The facts about a certificate that an administrator asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Its [`subject`].
    pub subject: String,
    /// The SHA-256 of its DER form, in hex.
    pub fingerprint: String,
    /// The start of its validity, in seconds since 1970.
    pub not_before_s: i64,
    /// The end of its validity.
    pub not_after_s: i64,
}

/// The terms on which connections are made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The allowed versions.
    pub versions: Vec<Version>,
    /// The allowed cipher suites, by Java's names; `None` for all that are supported.
    pub suites: Option<Vec<String>>,
    /// The demand on callers.
    pub client_auth: ClientAuth,
}

/// A version of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

/// The values of `ssl.clientAuth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// A caller must show a trusted certificate.
    Need,
    /// A caller may show none, but one that it shows must be trusted.
    Want,
    /// Callers are not asked.
    None,
}

impl Endpoint {
    /// Fails unless a handshake can succeed with these stores and rules.
    pub fn new(keys: Store, trusted: Option<Store>, rules: &Rules) -> Result<Self, Error> {
        let own = certified_key(keys, &crate::provider())?;
        let (provider, versions) = rules.for_key(own.key.algorithm())?;
        let certificates = trusted.map(|store| store.trusted).unwrap_or_default();
        let summaries = certificates.iter().map(summary).collect::<Result<_, _>>()?;
        let ends_at_s = end_of(&own.cert, &certificates);
        let chain = own.cert.clone();
        let trust =
            |all| Trust::new(all, &provider, rules.client_auth == ClientAuth::Need).map(Arc::new);
        let trust = Some(certificates)
            .filter(|all| !all.is_empty())
            .map(trust)
            .transpose()?;
        let own_summary = summary(&own.cert[0])?;
        let own = Arc::new(SingleCertAndKey::from(own));

        let server = |callers: Arc<dyn ClientCertVerifier>| {
            let mut server = ServerConfig::builder_with_provider(provider.clone())
                .with_protocol_versions(&versions)
                .map_err(|_| Error::NoSuite)?
                .with_client_cert_verifier(callers)
                .with_cert_resolver(own.clone());
            server.session_storage = Arc::new(NoServerSessionStorage {});
            server.send_tls13_tickets = 0;
            // The supported suites begin with AES, which processors do fastest.
            server.ignore_client_order = true;
            Ok(Arc::new(server))
        };
        let for_pinned_callers =
            server(Arc::new(AnyKey(provider.signature_verification_algorithms)))?;
        let server = server(match rules.client_auth {
            ClientAuth::None => Arc::new(NoClientAuth),
            ClientAuth::Need | ClientAuth::Want => trust
                .clone()
                .ok_or_else(|| Error::Trust("has no certificate".into()))?,
        })?;

        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(|_| Error::NoSuite)?;
        let client = trust.clone().map(|trust| {
            let mut client = client
                .dangerous()
                .with_custom_certificate_verifier(trust)
                .with_client_cert_resolver(own);
            client.resumption = Resumption::disabled();
            Arc::new(client)
        });
        Ok(Self {
            server,
            for_pinned_callers,
            client,
            own: own_summary,
            ends_at_s,
            trusted: summaries,
            chain,
            trust,
        })
    }

    /// Like [`client`](Self::client), but the server's certificate must have this name, whichever
    /// the handshake asks for.
    #[must_use]
    pub fn client_that_expects(&self, name: ServerName<'static>) -> Option<Arc<ClientConfig>> {
        let mut client = ClientConfig::clone(self.client.as_ref()?);
        let verifier = Arc::new(FixedName(self.trust.clone()?, name));
        client.dangerous().set_certificate_verifier(verifier);
        Some(Arc::new(client))
    }

    /// True if a caller with this chain would be let in. It must have proved its key in a handshake
    /// elsewhere.
    #[must_use]
    pub fn trusts(&self, chain: &[CertificateDer<'_>]) -> bool {
        let both = self.trust.as_ref().zip(chain.split_first());
        both.is_some_and(|(trust, (own, rest))| {
            trust.verify_client_cert(own, rest, UnixTime::now()).is_ok()
        })
    }

    /// True if its chain has ended.
    #[must_use]
    pub fn has_expired(&self) -> bool {
        self.ends_at_s < UnixTime::now().as_secs().cast_signed()
    }

    /// True if its certificate is not valid yet.
    #[must_use]
    pub fn is_early(&self) -> bool {
        self.own.not_before_s > UnixTime::now().as_secs().cast_signed()
    }

    /// True if a server with the same trust store would accept this one.
    #[must_use]
    pub fn trusts_itself(&self) -> bool {
        self.trusts(&self.chain)
    }

    /// True if its certificate has this host among its names.
    #[must_use]
    pub fn names(&self, host: &str) -> bool {
        crate::names_host(&self.chain[0], host)
    }
}

/// A root that was renewed with its key is there twice, and the later one counts.
fn end_of(chain: &[CertificateDer<'_>], trusted: &[CertificateDer<'_>]) -> i64 {
    let end = |it: &X509Certificate<'_>| it.validity().not_after.timestamp();
    let mut earliest = i64::MAX;
    for link in chain.iter().filter_map(parse) {
        earliest = earliest.min(end(&link));
        let roots = trusted.iter().filter_map(parse);
        if let Some(root) = roots
            .filter(|ca| is_issuer(ca, &link))
            .map(|ca| end(&ca))
            .max()
        {
            return earliest.min(root);
        }
    }
    earliest
}

impl Rules {
    /// The allowed suites, and the versions that have one of them. Otherwise both sides might
    /// choose TLS 1.3 and find no suite for it.
    fn for_key(
        &self,
        key: SignatureAlgorithm,
    ) -> Result<(Arc<CryptoProvider>, Vec<&'static SupportedProtocolVersion>), Error> {
        let mut provider = crate::provider();
        let mut versions: Vec<_> = self.versions.iter().map(|it| it.in_rustls()).collect();
        let is_named = |suite: &_| {
            self.suites
                .as_ref()
                .is_none_or(|names| names.contains(&java_name(suite)))
        };
        let suites = &mut provider.cipher_suites;
        suites.retain(|suite| versions.contains(&suite.version()) && is_named(suite));
        if !suites
            .iter()
            .any(|suite| suite.usable_for_signature_algorithm(key))
        {
            return Err(Error::NoSuite);
        }
        versions.retain(|version| suites.iter().any(|suite| suite.version() == *version));
        Ok((Arc::new(provider), versions))
    }
}

impl Version {
    fn in_rustls(self) -> &'static SupportedProtocolVersion {
        match self {
            Self::Tls12 => &TLS12,
            Self::Tls13 => &TLS13,
        }
    }
}

/// True if the cipher suite with this Java name can be used.
#[must_use]
pub fn is_supported_suite(name: &str) -> bool {
    ring::ALL_CIPHER_SUITES
        .iter()
        .any(|suite| java_name(suite) == name)
}

fn java_name(suite: &SupportedCipherSuite) -> String {
    suite
        .suite()
        .as_str()
        .unwrap_or_default()
        .replace("TLS13_", "TLS_")
}

/// The first key of a store, with its certificate and that one's issuers. The store may hold them
/// in any order, and others besides.
fn certified_key(store: Store, provider: &CryptoProvider) -> Result<CertifiedKey, Error> {
    let Store {
        keys,
        mut certificates,
        ..
    } = store;
    let key = keys.into_iter().next().ok_or(Error::NoKey)?;
    let points = certificates
        .iter()
        .filter_map(parse)
        .map(|it| it.public_key().subject_public_key.data.to_vec());
    let mut forms = [key.clone_key()]
        .into_iter()
        .chain(points.filter_map(|point| with_point(&key, &point)));
    let key = forms
        .find_map(|key| provider.key_provider.load_private_key(key).ok())
        .ok_or(Error::UnsupportedKey)?;
    let public = key.public_key().ok_or(Error::UnsupportedKey)?;
    let mut next = find(&certificates, |it| it.public_key().raw == &*public);
    let mut chain = Vec::new();
    while let Some(at) = next {
        let certificate = certificates.remove(at);
        next = parse(&certificate)
            .filter(|own| !is_issuer(own, own))
            .and_then(|own| find(&certificates, |it| is_issuer(it, &own)));
        chain.push(certificate);
    }
    match chain.is_empty() {
        true => Err(Error::NoCertificate),
        false => Ok(CertifiedKey::new(chain, key)),
    }
}

/// The position of the first certificate that fits. Expired ones come last. One that has not begun
/// does not, because the choice lasts.
fn find(all: &[CertificateDer<'_>], fits: impl Fn(&X509Certificate<'_>) -> bool) -> Option<usize> {
    let now = ASN1Time::now();
    let rank = |(at, it)| Some((parse(it).filter(&fits)?.validity().not_after < now, at));
    Some(all.iter().enumerate().filter_map(rank).min()?.1)
}

/// A CA that gets a new key often keeps its name. So the ids of the keys must agree, too, if both
/// certificates have them.
fn is_issuer(ca: &X509Certificate<'_>, of: &X509Certificate<'_>) -> bool {
    let has = ca
        .iter_extensions()
        .find_map(|it| match it.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
            _ => None,
        });
    let wanted = of
        .iter_extensions()
        .find_map(|it| match it.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(id) => Some(id.key_identifier.as_ref()?.0),
            _ => None,
        });
    ca.subject().as_raw() == of.issuer().as_raw() && has.zip(wanted).is_none_or(|(a, b)| a == b)
}

fn summary(certificate: &CertificateDer<'_>) -> Result<Summary, Error> {
    let parsed =
        parse(certificate).ok_or_else(|| Error::Malformed("a certificate is not X.509".into()))?;
    Ok(Summary {
        subject: subject(certificate).unwrap_or_default(),
        fingerprint: fingerprint(certificate),
        not_before_s: parsed.validity().not_before.timestamp(),
        not_after_s: parsed.validity().not_after.timestamp(),
    })
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};

    use super::*;

    #[test]
    fn the_chain_has_the_unexpired_certificate_and_the_ca_that_has_signed_it() {
        let [old, new] = [(); 2].map(|()| {
            let mut ca = CertificateParams::default();
            ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap()
        });
        let key = KeyPair::generate().unwrap();
        let [expired, next] = [2000, 4000].map(|year| {
            let mut own = CertificateParams::default();
            own.distinguished_name = rcgen::DistinguishedName::new();
            own.use_authority_key_identifier_extension = true;
            own.not_before = rcgen::date_time_ymd(year - 1, 1, 1);
            own.not_after = rcgen::date_time_ymd(year, 1, 1);
            own.signed_by(&key, &new).unwrap()
        });
        let text = [
            key.serialize_pem(),
            expired.pem(),
            next.pem(),
            old.pem(),
            new.pem(),
        ];
        let store = Store::read(text.concat().as_bytes(), "").unwrap();
        let found = certified_key(store, &crate::provider()).unwrap();
        assert_eq!(found.cert, [next.der().clone(), new.der().clone()]);
    }
}
