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
            _ if text.contains("-----BEGIN ") => pem(&text, password),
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

    pub(crate) fn add_key(&mut self, pkcs8: Vec<u8>) {
        self.keys.push(PrivatePkcs8KeyDer::from(pkcs8).into());
    }
}

fn pkcs12(bytes: &[u8], password: &str) -> Result<Store, Error> {
    let archive = Pkcs12Archive::from_pkcs12(bytes, password).map_err(|error| match error {
        p12_keystore::error::Error::MacError(_) => Error::Password,
        error => Error::malformed("it cannot be read as PKCS12", error),
    })?;
    let mut store = Store::default();
    archive
        .keys
        .iter()
        .for_each(|bag| store.add_key(bag.key.as_der().to_vec()));
    store.certificates.extend(
        archive
            .certs
            .iter()
            .map(|bag| bag.cert.as_der().to_vec().into()),
    );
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
    let mut store = Store {
        keys: PrivateKeyDer::pem_slice_iter(text.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(broken)?,
        certificates: CertificateDer::pem_slice_iter(text.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(broken)?,
    };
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
