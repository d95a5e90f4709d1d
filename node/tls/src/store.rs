//! The content of a key store or a trust store, in any of the formats that Apache's server reads.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use p12_keystore::Pkcs12Archive;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::{Error, jks, keys};

/// Keys and certificates, in the order of their file.
#[derive(Debug, Default)]
pub struct Store {
    pub(crate) keys: Vec<PrivateKeyDer<'static>>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
    /// Those that count if this is a trust store. As in Java, the issuers that only come with a key do not.
    pub(crate) trusted: Vec<CertificateDer<'static>>,
}

impl Store {
    /// Reads PEM, PKCS12 or JKS. The content tells which it is, because `keytool` writes PKCS12 even into a file named `.jks`.
    pub fn read(bytes: &[u8], password: &str) -> Result<Self, Error> {
        if bytes.starts_with(&jks::MAGIC) {
            return jks::read(bytes, password);
        }
        let text = String::from_utf8_lossy(bytes);
        match bytes {
            [keys::SEQUENCE, 0x80..=0x84, ..] => pkcs12(bytes, password),
            _ if text.contains("-----BEGIN ") => pem(text.trim_start_matches('\u{feff}'), password),
            _ => Err(Error::Malformed("it is neither PEM, PKCS12 nor JKS".into())),
        }
    }

    /// Takes the keys of another store instead of its own.
    #[must_use]
    pub fn with_keys_of(self, other: Self) -> Self {
        Self {
            keys: other.keys,
            ..self
        }
    }

    pub(crate) fn add_certificate(&mut self, der: &[u8], is_trusted: bool) {
        self.certificates.push(der.to_vec().into());
        self.trusted.extend(is_trusted.then(|| der.to_vec().into()));
    }

    pub(crate) fn add_key(&mut self, pkcs8: Vec<u8>) {
        self.keys.push(PrivatePkcs8KeyDer::from(pkcs8).into());
    }
}

fn pkcs12(bytes: &[u8], password: &str) -> Result<Store, Error> {
    // The library panics on some parameters of scrypt.
    let read = std::panic::catch_unwind(|| Pkcs12Archive::from_pkcs12(bytes, password));
    let archive = read
        .map_err(|_| Error::Password)?
        .map_err(|error| match error {
            p12_keystore::error::Error::MacError(_) => Error::Password,
            error => Error::malformed("it cannot be read as PKCS12", error),
        })?;
    let mut store = Store::default();
    archive
        .keys
        .iter()
        .for_each(|bag| store.add_key(bag.key.as_der().to_vec()));
    for bag in &archive.certs {
        // OpenSSL marks no certificate as trusted.
        let is_trusted = bag.trusted || bag.local_key_id.is_some() || archive.keys.is_empty();
        store.add_certificate(bag.cert.as_der(), is_trusted);
    }
    Ok(store)
}

fn pem(text: &str, password: &str) -> Result<Store, Error> {
    if text.contains("Proc-Type:") {
        let cure =
            "its key is encrypted in OpenSSL's old way; convert it with `openssl pkcs8 -topk8`";
        return Err(Error::Malformed(cure.into()));
    }
    // The parser's own message may quote a line of the key.
    let broken = |_| Error::Malformed("one of its PEM sections is damaged or cut short".into());
    let mut store = Store::default();
    for key in PrivateKeyDer::pem_slice_iter(text.as_bytes()) {
        store.keys.push(key.map_err(broken)?);
    }
    for certificate in CertificateDer::pem_slice_iter(text.as_bytes()) {
        store.add_certificate(&certificate.map_err(broken)?, true);
    }
    // The parser skips what it does not recognize. So a CA could be missing, and nobody would know.
    let begins = |line: &&str| line.contains("-----BEGIN ") && line.contains("CERTIFICATE-----");
    let lines = text.lines().filter(|line| !line.trim().starts_with('#'));
    if lines.filter(begins).count() > store.certificates.len() {
        let cure = "one of its certificates does not begin with -----BEGIN CERTIFICATE----- on a line of its own";
        return Err(Error::Malformed(cure.into()));
    }
    if let Some((_, rest)) = text.split_once("-----BEGIN ENCRYPTED PRIVATE KEY-----") {
        let section: String = rest
            .split('-')
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .collect();
        let encrypted = BASE64.decode(section).map_err(|_| Error::Password)?;
        // There is no checksum that tells a wrong password from damage.
        store.keys.extend(
            pkcs12(&keys::as_pkcs12(&encrypted), password)
                .map_err(|_| Error::Password)?
                .keys,
        );
    }
    Ok(store)
}

#[cfg(test)]
mod tests {
    use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};

    use super::*;

    #[test]
    fn scrypt_with_a_cost_of_zero_is_an_error() {
        let parameters = "MIHjME4GCSqGSIb3DQEFDTBBMCAGCSsGAQQB2kcECzATBAif6AUEUQKOjAIBAAIBAQIBATAdBglghkgBZQMEASoEEKkCjR09DUsR6ntMSP8aN0YEgZBK";
        let text = format!(
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\n{parameters}{}=\n-----END ENCRYPTED PRIVATE KEY-----\n",
            "A".repeat(191)
        );
        assert!(matches!(
            Store::read(text.as_bytes(), "pw"),
            Err(Error::Password)
        ));
    }

    #[test]
    fn no_certificate_is_skipped_silently() {
        let made = rcgen::generate_simple_self_signed(["ca".into()]).unwrap();
        let ca = made.cert.pem();
        let count = |text: String| Some(Store::read(text.as_bytes(), "").ok()?.trusted.len());
        assert_eq!(count(format!("\u{feff}{ca}{ca}")), Some(2));
        assert_eq!(count(format!("{ca}# {ca}")), Some(1));
        assert_eq!(count(format!("{}{ca}", ca.trim())), None);
        assert_eq!(count(format!("{ca}  {ca}")), None);
    }

    #[test]
    fn the_issuer_of_a_key_is_not_trusted_for_being_in_its_store() {
        let [own, issuer, listed] = ["own", "issuer", "listed"]
            .map(|name| rcgen::generate_simple_self_signed([name.into()]).unwrap());
        let certificate =
            |it: &rcgen::CertifiedKey<_>| Certificate::from_der(it.cert.der()).unwrap();
        let key = PrivateKey::from_der(&own.signing_key.serialize_der()).unwrap();
        let chain = PrivateKeyChain::new(vec![1], key, [&own, &issuer].map(certificate));
        let mut file = KeyStore::new();
        file.add_entry("a", KeyStoreEntry::PrivateKeyChain(chain));
        file.add_entry("b", KeyStoreEntry::Certificate(certificate(&listed)));
        let store = Store::read(&file.writer("pw").write().unwrap(), "pw").unwrap();
        assert_eq!(
            [own, issuer, listed].map(|it| store.trusted.contains(it.cert.der())),
            [true, false, true]
        );
    }
}
