//! Decides whose certificate is trusted.
//!
//! Chains are left to rustls. Java accepts two more kinds of certificates, and ZooKeeper's users
//! have both:
//!
//! - One that is in the trust store itself. Apache's manual has each server sign its own. Unless it
//!   is a CA, it cannot vouch for others.
//! - One of version 1, as `openssl x509 -req` long made them. It must be signed directly by a
//!   trusted CA.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, RootCertStore, SignatureScheme,
};
use x509_parser::prelude::{KeyUsage, X509Certificate, X509Version};

use crate::Error;
use crate::names::parse;

/// The certificates of a trust store.
#[derive(Debug)]
pub(crate) struct Trust {
    all: Vec<CertificateDer<'static>>,
    /// Tell a Java client which of its certificates to show.
    hints: Vec<DistinguishedName>,
    authorities: Arc<RootCertStore>,
    /// `None` if there is no CA.
    client_chains: Option<Arc<dyn ClientCertVerifier>>,
    algorithms: WebPkiSupportedAlgorithms,
    is_mandatory: bool,
}

impl Trust {
    /// If `is_mandatory`, a client without a certificate is refused.
    pub(crate) fn new(
        all: Vec<CertificateDer<'static>>,
        provider: &Arc<CryptoProvider>,
        is_mandatory: bool,
    ) -> Result<Self, Error> {
        let (mut authorities, mut hints) = (RootCertStore::empty(), Vec::new());
        let unusable = |error: &dyn std::fmt::Display| {
            Error::Trust(format!("has an unusable certificate: {error}"))
        };
        for certificate in &all {
            let parsed = parse(certificate).ok_or_else(|| unusable(&"it is not X.509"))?;
            let is_authority = is_authority(&parsed);
            let hint = if is_authority {
                parsed.subject()
            } else {
                parsed.issuer()
            };
            hints.push(hint.as_raw().to_vec().into());
            if is_authority {
                authorities
                    .add(certificate.clone())
                    .map_err(|error| unusable(&error))?;
            }
        }
        let authorities = Arc::new(authorities);
        let chains = || {
            WebPkiClientVerifier::builder_with_provider(authorities.clone(), provider.clone())
                .build()
        };
        let client_chains = (!authorities.is_empty())
            .then(chains)
            .transpose()
            .map_err(|error| unusable(&error))?;
        let algorithms = provider.signature_verification_algorithms;
        Ok(Self {
            all,
            hints,
            authorities,
            client_chains,
            algorithms,
            is_mandatory,
        })
    }

    /// Judges the two kinds that the module describes. `None` for any other certificate that may
    /// sign a handshake.
    fn without_chain(
        &self,
        certificate: &CertificateDer<'_>,
        now: UnixTime,
    ) -> Option<Result<(), CertificateError>> {
        let parsed = parse(certificate)?;
        let is_listed = self.all.contains(certificate);
        if !is_listed && parsed.version() != X509Version::V1 {
            return (!allows(&parsed, KeyUsage::digital_signature))
                .then_some(Err(CertificateError::InvalidPurpose));
        }
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        Some(match parsed.validity() {
            _ if !is_listed && !self.has_signed(&parsed) => Err(CertificateError::UnknownIssuer),
            valid if now < valid.not_before.timestamp() => Err(CertificateError::NotValidYet),
            valid if now > valid.not_after.timestamp() => Err(CertificateError::Expired),
            _ => Ok(()),
        })
    }

    /// True if a CA without name constraints has signed it. Such constraints are only checked in a
    /// chain.
    fn has_signed(&self, certificate: &X509Certificate<'_>) -> bool {
        let (signed, signature) = (
            certificate.tbs_certificate.as_ref(),
            &certificate.signature_value.data,
        );
        self.all.iter().filter_map(parse).any(|issuer| {
            is_authority(&issuer)
                && matches!(issuer.name_constraints(), Ok(None))
                && issuer.subject().as_raw() == certificate.issuer().as_raw()
                && is_signature(self.algorithms.all, &issuer, signed, signature)
        })
    }

    // The functions of rustls for the two checks below would refuse a certificate of version 1.

    fn tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        let parsed = parse(certificate).ok_or(CertificateError::BadEncoding)?;
        let mut fitting = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signed.scheme);
        match fitting
            .any(|(_, algorithms)| is_signature(algorithms, &parsed, message, signed.signature()))
        {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        let parsed = parse(certificate).ok_or(CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(
            message,
            &parsed.public_key().raw.into(),
            signed,
            &self.algorithms,
        )
    }
}

type Verdict = Result<HandshakeSignatureValid, rustls::Error>;

impl ClientCertVerifier for Trust {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // A list of all public CAs would not fit into Java's limit for a message. An empty one
        // allows any certificate.
        if self.hints.len() <= HINTS_MAX {
            &self.hints
        } else {
            &[]
        }
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let chain = without_forks(chain)?;
        if let Some(verdict) = self.without_chain(own, now) {
            return Ok(verdict.map(|()| ClientCertVerified::assertion())?);
        }
        let chains = self
            .client_chains
            .as_ref()
            .ok_or(CertificateError::UnknownIssuer)?;
        chains.verify_client_cert(own, &chain, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        self.tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        self.tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let (parsed, chain) = (ParsedCertificate::try_from(own)?, without_forks(chain)?);
        match self.without_chain(own, now) {
            Some(verdict) => verdict?,
            None => verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.authorities,
                &chain,
                now,
                self.algorithms.all,
            )?,
        }
        verify_server_name(&parsed, host).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        self.tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Verdict {
        self.tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The first certificate of each subject, so that there is only one path to try. With six layers of
/// eight certificates that share their name, anybody could have rustls search for seconds.
///
/// A long chain is refused, because rustls would keep it for as long as the connection.
fn without_forks<'a>(
    chain: &[CertificateDer<'a>],
) -> Result<Vec<CertificateDer<'a>>, CertificateError> {
    let mut subjects = BTreeSet::new();
    let is_first = |it: &&CertificateDer<'_>| {
        parse(it).is_some_and(|it| {
            allows(&it, KeyUsage::key_cert_sign) && subjects.insert(it.subject().as_raw().to_vec())
        })
    };
    match chain.len() {
        0..=CHAIN_MAX => Ok(chain.iter().filter(is_first).cloned().collect()),
        _ => Err(CertificateError::UnknownIssuer),
    }
}

/// True unless the certificate lists the uses of its key, and this one is not among them. rustls
/// does not check that.
fn allows(certificate: &X509Certificate<'_>, usage: fn(&KeyUsage) -> bool) -> bool {
    certificate
        .key_usage()
        .is_ok_and(|listed| listed.is_none_or(|it| usage(it.value)))
}

/// A certificate of version 1 cannot say that it is a CA. As in Java, it is one if it is its own
/// issuer.
fn is_authority(certificate: &X509Certificate<'_>) -> bool {
    certificate.is_ca() && allows(certificate, KeyUsage::key_cert_sign)
        || certificate.version() == X509Version::V1 && certificate.subject() == certificate.issuer()
}

/// True if the key of `signer` has signed `message` with one of these algorithms.
fn is_signature(
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    signer: &X509Certificate<'_>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = &signer.public_key().subject_public_key.data;
    algorithms
        .iter()
        .any(|algorithm| algorithm.verify_signature(key, message, signature).is_ok())
}

const CHAIN_MAX: usize = 8;
const HINTS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

    use super::*;

    type Issued = CertifiedIssuer<'static, KeyPair>;

    fn issue(name: &str, issuer: Option<&Issued>) -> Issued {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.distinguished_name.push(DnType::CommonName, name);
        if name.ends_with("for lists") {
            params.key_usages = vec![rcgen::KeyUsagePurpose::CrlSign];
        }
        if !name.starts_with("leaf") {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        match issuer {
            Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
            None => CertifiedIssuer::self_signed(params, key).unwrap(),
        }
    }

    /// The verdict on a leaf below six layers of CAs, each with this many of the same name, and a
    /// root with this name.
    fn verdict(trusted: &Issued, root: &Issued, each: usize) -> Result<(), rustls::Error> {
        let mut chain: Vec<Issued> = Vec::new();
        for layer in 0..6 {
            let above = chain.last().unwrap_or(root);
            let layer: Vec<_> = (0..each)
                .map(|_| issue(&layer.to_string(), Some(above)))
                .collect();
            chain.extend(layer);
        }
        let leaf = issue("leaf", chain.last());
        let chain: Vec<_> = chain.iter().rev().map(|it| it.der().clone()).collect();
        let trust = Trust::new(
            vec![trusted.der().clone()],
            &Arc::new(crate::provider()),
            true,
        )
        .unwrap();
        trust
            .verify_client_cert(leaf.der(), &chain, UnixTime::now())
            .map(drop)
    }

    #[test]
    fn a_key_must_be_meant_for_its_use() {
        let root = issue("root", None);
        let trust =
            Trust::new(vec![root.der().clone()], &Arc::new(crate::provider()), true).unwrap();
        let is_trusted = |middle, leaf| {
            let middle = issue(middle, Some(&root));
            let (leaf, chain) = (issue(leaf, Some(&middle)), [middle.der().clone()]);
            trust
                .verify_client_cert(leaf.der(), &chain, UnixTime::now())
                .is_ok()
        };
        assert!(is_trusted("middle", "leaf"));
        assert!(!is_trusted("middle for lists", "leaf") && !is_trusted("middle", "leaf for lists"));
    }

    /// A search through all paths would end with the error that its budget is used up, after
    /// minutes.
    #[test]
    fn a_long_chain_is_followed_but_a_forked_one_is_not_searched() {
        let (trusted, other) = (issue("trusted", None), issue("other", None));
        assert_eq!(verdict(&trusted, &trusted, 1), Ok(()));
        assert_eq!(
            verdict(&trusted, &other, 8),
            Err(CertificateError::UnknownIssuer.into())
        );
    }
}
