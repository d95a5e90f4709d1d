//! The content of a key store or a trust store, in any of the formats that Apache's server reads.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use p12_keystore::Pkcs12Archive;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use x509_parser::asn1_rs::{Any, FromDer};

use crate::{Error, jks, keys};

/// Keys and certificates, in the order of their file.
#[derive(Debug, Default)]
pub struct Store {
    pub(crate) keys: Vec<PrivateKeyDer<'static>>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
    /// Those that count if this is a trust store. As in Java, the issuers that only come with a key
    /// do not.
    pub(crate) trusted: Vec<CertificateDer<'static>>,
}

impl Store {
    /// Reads PEM, PKCS12 or JKS. The content tells which it is, because `keytool` writes PKCS12
    /// even into a file named `.jks`.
    pub fn read(bytes: &[u8], password: &str) -> Result<Self, Error> {
        if bytes.starts_with(&jks::MAGIC) {
            return jks::read(bytes, password);
        }
        let text = String::from_utf8_lossy(bytes);
        match bytes {
            [keys::SEQUENCE, 0x80..=0x84, ..] => pkcs12(bytes, password),
            _ if text.contains("-----BEGIN ") => Self::from_pem(&text, password),
            _ => Err(Error::Malformed("it is neither PEM, PKCS12 nor JKS".into())),
        }
    }

    /// Reads the keys and certificates in PEM. Line ends do not matter, and neither does text
    /// between the sections.
    pub fn from_pem(text: &str, password: &str) -> Result<Self, Error> {
        if text.contains("Proc-Type:") {
            let fix =
                "its key is encrypted in OpenSSL's old way; convert it with `openssl pkcs8 -topk8`";
            return Err(Error::Malformed(fix.into()));
        }
        let lines = text.lines().filter(|line| !line.trim().starts_with('#'));
        let (text, mut store) = (lines.collect::<Vec<_>>().join("\n"), Self::default());
        for section in text.split("-----BEGIN ").skip(1) {
            store.add_section(section, password)?;
        }
        Ok(store)
    }

    /// The certificates and the keys.
    #[must_use]
    pub fn into_parts(self) -> (Vec<CertificateDer<'static>>, Vec<PrivateKeyDer<'static>>) {
        (self.certificates, self.keys)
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

    /// Takes a section of PEM, from its label on.
    fn add_section(&mut self, section: &str, password: &str) -> Result<(), Error> {
        // The decoder's own message may quote a part of the key.
        let broken = || Error::Malformed("one of its PEM sections is damaged or cut short".into());
        let (label, rest) = section.split_once("-----").ok_or_else(broken)?;
        let der = || {
            let (body, _) = rest.split_once("-----END ").ok_or_else(broken)?;
            let body: String = body.split_whitespace().collect();
            BASE64.decode(body).map_err(|_| broken())
        };
        match label {
            "CERTIFICATE" | "X509 CERTIFICATE" => self.add_certificate(&der()?, true),
            // OpenSSL's settings of trust follow the certificate. Java ignores them, too.
            "TRUSTED CERTIFICATE" => {
                let both = der()?;
                let (settings, _) = Any::from_der(&both).map_err(|_| broken())?;
                self.add_certificate(&both[..both.len() - settings.len()], true);
            }
            "PRIVATE KEY" => self.add_key(der()?),
            "RSA PRIVATE KEY" => self.keys.push(PrivateKeyDer::Pkcs1(der()?.into())),
            "EC PRIVATE KEY" => self.keys.push(PrivateKeyDer::Sec1(der()?.into())),
            // There is no checksum that tells a wrong password from damage.
            "ENCRYPTED PRIVATE KEY" => {
                let opened = pkcs12(&keys::as_pkcs12(&der()?), password);
                self.keys.extend(opened.map_err(|_| Error::Password)?.keys);
            }
            // Otherwise a CA could be missing, and nobody would know.
            _ if label.ends_with("CERTIFICATE") => {
                let fix = "one of its certificates does not begin with -----BEGIN CERTIFICATE-----";
                return Err(Error::Malformed(fix.into()));
            }
            _ => {}
        }
        Ok(())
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
        assert_eq!(count(format!("{}{ca}", ca.trim())), Some(2));
        assert_eq!(count(format!("{ca}\u{feff}  {ca}")), Some(2));
        assert_eq!(count(ca.replace('\n', " ")), Some(1));
        assert_eq!(count(format!("{}{ca}", &ca[..100])), None);
        assert_eq!(count(ca.replace("BEGIN ", "BEGIN ODD ")), None);
    }

    #[test]
    fn a_trusted_certificate_loses_its_settings() {
        let made = rcgen::generate_simple_self_signed(["ca".into()]).unwrap();
        let for_servers = b"\x30\x0c\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01";
        let body = BASE64.encode([&made.cert.der()[..], for_servers].concat());
        let text = format!(
            "-----BEGIN TRUSTED CERTIFICATE-----\n{body}\n-----END TRUSTED CERTIFICATE-----\n"
        );
        let store = Store::read(text.as_bytes(), "").unwrap();
        assert_eq!(store.trusted, [made.cert.der().clone()]);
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
