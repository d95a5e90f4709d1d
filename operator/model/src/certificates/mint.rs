//! Makes keys, certificates and the stores for Java. Each certificate gets a new key. Keys are
//! ECDSA P-256: with P-384, which is the default of rcgen, a handshake takes milliseconds.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use p12_keystore::{KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use sha2::{Digest, Sha256};
use thiserror::Error;
use time::OffsetDateTime;

use super::pem::{Certificate, Credential};
use crate::observed::certificates::Holder;
use crate::wanted::valid_spec::ValidSpec;

/// Why a certificate or a store could not be made.
#[derive(Debug, Error)]
pub enum MintError {
    /// Making or signing failed.
    #[error("cannot make a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    /// The lifetime is too long.
    #[error("cannot make a certificate that lasts so long: {0}")]
    Lifetime(#[from] time::error::ComponentRange),
    /// Encoding a store failed.
    #[error("cannot make a PKCS12 store: {0}")]
    Store(#[from] p12_keystore::error::Error),
    /// The system gave no random bytes.
    #[error("cannot generate a password: {0}")]
    Password(#[from] std::io::Error),
    /// The CA or the certificate that a step names is no longer stored.
    #[error("the stored certificates have changed since they were read")]
    Outdated,
}

/// Organization and common name.
type Subject<'a> = (&'a str, &'a str);

/// Makes a CA. Its name is unique, because some clients find an issuer by its name alone.
pub(super) fn ca(spec: &ValidSpec, now: Timestamp) -> Result<Credential, MintError> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mark = hex::encode(&Sha256::digest(key.public_key_raw())[..MARK_BYTES]);
    let name = ca_prefix(spec) + &mark;
    let mut params = params(
        (&spec.namespace, &name),
        Vec::new(),
        spec.tls.ca_lifetime,
        now,
    )?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(credential(&key, &params.self_signed(&key)?))
}

fn ca_prefix(spec: &ValidSpec) -> String {
    format!("{} CA ", spec.name)
}

/// The seconds by which a certificate's validity begins before it was made, if the operator has
/// made it.
pub(super) fn backdating(spec: &ValidSpec, leaf: &Certificate) -> i64 {
    let issuer = leaf.issuer_text();
    let mark = issuer
        .rsplit_once(&ca_prefix(spec))
        .map(|(_, mark)| hex::decode(mark));
    match mark.is_some_and(|mark| mark.is_ok_and(|it| it.len() == MARK_BYTES)) {
        true => CLOCKS_DIFFER_S,
        false => 0,
    }
}

/// Makes a certificate, which ends with its CA at the latest. Only one with host `names` is good
/// for a server.
pub(super) fn leaf(
    spec: &ValidSpec,
    ca: &Credential,
    subject: Subject<'_>,
    names: &[String],
    now: Timestamp,
) -> Result<Credential, MintError> {
    let left = u64::try_from(ca.certificate.not_after - now.as_second()).unwrap_or(0);
    let lifetime = spec.tls.certificate_lifetime.min(Duration::from_secs(left));
    let mut params = params(subject, names.to_vec(), lifetime, now)?;
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if !names.is_empty() {
        params
            .extended_key_usages
            .push(ExtendedKeyUsagePurpose::ServerAuth);
    }
    let issuer =
        Issuer::from_ca_cert_der(&ca.certificate.der, KeyPair::try_from(ca.key.as_slice())?)?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    Ok(credential(&key, &params.signed_by(&key, &issuer)?))
}

/// Makes the key of a site, with a certificate that it signs itself. Nobody looks at its dates.
pub(super) fn site(spec: &ValidSpec, name: &str, now: Timestamp) -> Result<Credential, MintError> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let params = params((&spec.namespace, name), Vec::new(), CENTURY, now)?;
    Ok(credential(&key, &params.self_signed(&key)?))
}

/// The common name in a holder's certificate. The organization beside it is the namespace.
pub fn common_name(spec: &ValidSpec, holder: Holder) -> String {
    format!("{}-{holder}", spec.name)
}

/// A PKCS12 store with a key and its chain.
pub(super) fn key_store(leaf: &Credential, password: &str) -> Result<Vec<u8>, MintError> {
    let chain = leaf
        .chain()
        .map(|it| p12_keystore::Certificate::from_der(&it.der));
    let chain: Vec<_> = chain.collect::<Result<_, _>>()?;
    let id = leaf.certificate.fingerprint.as_bytes().to_vec();
    let entry = PrivateKeyChain::new(id, PrivateKey::from_der(&leaf.key)?, chain);
    let mut store = KeyStore::new();
    store.add_entry("client", KeyStoreEntry::PrivateKeyChain(entry));
    sealed(&store, password)
}

/// A PKCS12 store with CAs that Java trusts.
pub(super) fn trust_store(trust: &[Certificate], password: &str) -> Result<Vec<u8>, MintError> {
    let mut store = KeyStore::new();
    for ca in trust {
        let entry = p12_keystore::Certificate::from_der(&ca.der)?;
        store.add_entry(&ca.fingerprint, KeyStoreEntry::Certificate(entry));
    }
    sealed(&store, password)
}

/// The password is long and random, and lies beside the store. More rounds would protect nothing.
fn sealed(store: &KeyStore, password: &str) -> Result<Vec<u8>, MintError> {
    let writer = store
        .writer(password)
        .encryption_iterations(1)
        .mac_iterations(1);
    Ok(writer.write()?)
}

fn params(
    (organization, common_name): Subject<'_>,
    names: Vec<String>,
    lifetime: Duration,
    now: Timestamp,
) -> Result<CertificateParams, MintError> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, organization);
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    let end = now.as_second().saturating_add_unsigned(lifetime.as_secs());
    params.not_before = OffsetDateTime::from_unix_timestamp(now.as_second() - CLOCKS_DIFFER_S)?;
    params.not_after = OffsetDateTime::from_unix_timestamp(end)?;
    Ok(params)
}

fn credential(key: &KeyPair, certificate: &rcgen::Certificate) -> Credential {
    let pem = key.serialize_pem() + &certificate.pem();
    Credential::parse(pem.as_bytes()).expect("a certificate that was just made has its key")
}

/// Certificates are valid from this long ago, for machines whose clocks are behind.
const CLOCKS_DIFFER_S: i64 = 3600;
const CENTURY: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
/// The bytes of its key's hash in the name of a CA.
const MARK_BYTES: usize = 6;
