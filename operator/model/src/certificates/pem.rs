//! Certificates and keys as they are stored. Anything that cannot be read counts as missing, and is
//! made again.

use std::net::IpAddr;

use pem::{EncodeConfig, LineEnding, Pem, encode_config};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use x509_parser::error::X509Error;
use x509_parser::extensions::{GeneralName, ParsedExtension};

/// A certificate. Times are in seconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// SHA-256 of its DER form in hex, as members report it.
    pub fingerprint: String,
    /// Its host names and IP addresses.
    pub names: Vec<String>,
    /// The end of its validity.
    pub not_after: i64,
    pub(super) not_before: i64,
    pub(super) der: CertificateDer<'static>,
    subject: Party,
    issuer: Party,
}

/// The subject or the issuer of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Party {
    name: Vec<u8>,
    key_id: Option<Vec<u8>>,
}

/// A private key with its certificate, and those of intermediate CAs.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credential {
    /// In PKCS #8.
    pub(super) key: Vec<u8>,
    pub(super) certificate: Certificate,
    intermediates: Vec<Certificate>,
}

impl Certificate {
    /// All certificates that can be read in a PEM text.
    pub fn all_in(pem: &[u8]) -> Vec<Self> {
        let blocks = CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
        blocks.filter_map(Self::parse).collect()
    }

    /// True if it names `ca` as its issuer. The signature is left to those who rely on it.
    pub fn is_from(&self, ca: &Self) -> bool {
        let ids = self.issuer.key_id.as_ref().zip(ca.subject.key_id.as_ref());
        self.issuer.name == ca.subject.name && ids.is_none_or(|(named, own)| named == own)
    }

    /// Its issuer's name, with the bytes of its encoding between the parts.
    pub(super) fn issuer_text(&self) -> String {
        String::from_utf8_lossy(&self.issuer.name).into()
    }

    fn parse(der: CertificateDer<'static>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(&der).ok()?;
        let party = |name: &[u8]| Party {
            name: name.to_vec(),
            key_id: None,
        };
        let (mut subject, mut issuer) = (
            party(parsed.subject().as_raw()),
            party(parsed.issuer().as_raw()),
        );
        let mut names = Vec::new();
        for extension in parsed.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => subject.key_id = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(it) => {
                    issuer.key_id = it.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                ParsedExtension::SubjectAlternativeName(it) => {
                    names.extend(it.general_names.iter().filter_map(host));
                }
                _ => {}
            }
        }
        Some(Self {
            fingerprint: hex::encode(Sha256::digest(&der)),
            names,
            not_after: parsed.validity().not_after.timestamp(),
            not_before: parsed.validity().not_before.timestamp(),
            der: der.clone(),
            subject,
            issuer,
        })
    }
}

impl Credential {
    /// Reads a key and a chain from one PEM text. `None` unless they belong together.
    pub(super) fn parse(pem: &[u8]) -> Option<Self> {
        let key = PrivatePkcs8KeyDer::from_pem_slice(pem).ok()?;
        let mut chain = Certificate::all_in(pem).into_iter();
        let credential = Self {
            key: key.secret_pkcs8_der().to_vec(),
            certificate: chain.next()?,
            intermediates: chain.collect(),
        };
        let provider = tls::provider();
        let (chain, key) = credential.der();
        let matches = CertifiedKey::from_der(chain, key, &provider).is_ok();
        matches.then_some(credential)
    }

    pub(super) fn chain(&self) -> impl Iterator<Item = &Certificate> {
        std::iter::once(&self.certificate).chain(&self.intermediates)
    }

    /// True if its chain leads to `ca`.
    pub(super) fn is_from(&self, ca: &Certificate) -> bool {
        self.chain().any(|it| it.is_from(ca))
    }

    /// When it stops working: the earliest end in its chain, up to a root among `trust`. A root
    /// that was renewed with its key is there twice, and the later one counts.
    pub(super) fn end<'a>(&self, trust: impl Iterator<Item = &'a Certificate> + Clone) -> i64 {
        let mut earliest = i64::MAX;
        for link in self.chain() {
            earliest = earliest.min(link.not_after);
            let roots = trust.clone().filter(|ca| link.is_from(ca));
            if let Some(root) = roots.map(|ca| ca.not_after).max() {
                return earliest.min(root);
            }
        }
        earliest
    }

    /// True if it names one of these CAs as its issuer, but lacks that one's signature. Asked only
    /// when a Secret is read, since it is slow.
    pub(super) fn is_forged(&self, trust: &[Certificate]) -> bool {
        let lacks_signature = |ca: &Certificate| {
            let [own, ca] =
                [&self.certificate, ca].map(|it| x509_parser::parse_x509_certificate(&it.der));
            // The CA of an issuer may use an algorithm that cannot be checked here.
            matches!((own, ca), (Ok((_, own)), Ok((_, ca))) if own.verify_signature(Some(ca.public_key())) == Err(X509Error::SignatureVerificationError))
        };
        trust
            .iter()
            .filter(|ca| self.certificate.is_from(ca))
            .map(lacks_signature)
            .reduce(|a, b| a && b)
            .unwrap_or(false)
    }

    pub(super) fn der(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let chain = self.chain().map(|it| it.der.clone()).collect();
        (chain, PrivateKeyDer::Pkcs8(self.key.clone().into()))
    }

    pub(super) fn key_pem(&self) -> Vec<u8> {
        block("PRIVATE KEY", &self.key)
    }

    /// Key and chain in one text, so that nobody ever reads a key beside the wrong certificate.
    pub(super) fn pem(&self) -> Vec<u8> {
        [self.key_pem(), bundle(self.chain())].concat()
    }
}

/// Certificates as one PEM text.
pub(super) fn bundle<'a>(certificates: impl IntoIterator<Item = &'a Certificate>) -> Vec<u8> {
    let certificates = certificates.into_iter();
    certificates
        .flat_map(|it| block("CERTIFICATE", &it.der))
        .collect()
}

/// The line ends must stay as they are: a stored file that differs from this text counts as
/// damaged.
fn block(label: &str, der: &[u8]) -> Vec<u8> {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    encode_config(&Pem::new(label, der), config).into_bytes()
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let either = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            either.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn blocks_are_written_as_all_releases_have_stored_them() {
        for (bytes, rest) in [(48, ""), (49, "AA==\n")] {
            let line = "A".repeat(64);
            let text = format!("-----BEGIN X-----\n{line}\n{rest}-----END X-----\n");
            assert_eq!(super::block("X", &vec![0; bytes]), text.as_bytes());
        }
    }
}
