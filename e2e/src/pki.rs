//! Certificates for tests, right and wrong ones.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
};
use rustls::ClientConfig;
use time::{Duration, OffsetDateTime};
use tls::{ClientAuth, Endpoint, Rules, Store, Version};

/// A CA.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// A new CA with this common name.
    pub fn new(name: &str) -> Result<Self> {
        let mut params = params(name, &[], NOW)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ok(Self(CertifiedIssuer::self_signed(
            params,
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
        )?))
    }

    /// A certificate that signs others although it is no CA. Returns it with its own key store.
    pub fn pretender(name: &str, hosts: &[&str]) -> Result<(Self, String)> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let pem = key.serialize_pem();
        let issuer = CertifiedIssuer::self_signed(params(name, hosts, NOW)?, key)?;
        let key_store = pem + &issuer.pem();
        Ok((Self(issuer), key_store))
    }

    /// Its certificate: a trust store in PEM.
    #[must_use]
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// A key store in PEM, with alternative names and a common name, which may be empty.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> Result<String> {
        self.issue_for(NOW, name, hosts)
    }

    /// Like [`issue`](Self::issue), valid between two days that are counted from today.
    pub fn issue_for(&self, days: [i64; 2], name: &str, hosts: &[&str]) -> Result<String> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok(key.serialize_pem() + &params(name, hosts, days)?.signed_by(&key, &self.0)?.pem())
    }
}

fn params(name: &str, hosts: &[&str], days: [i64; 2]) -> Result<CertificateParams> {
    let mut params =
        CertificateParams::new(hosts.iter().map(ToString::to_string).collect::<Vec<_>>())?;
    params.distinguished_name = DistinguishedName::new();
    if !name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, name);
    }
    [params.not_before, params.not_after] =
        days.map(|day| OffsetDateTime::now_utc() + Duration::days(day));
    Ok(params)
}

/// The configuration of a caller with these stores in PEM.
pub fn caller(key_store: &str, trust_store: &str) -> Result<Arc<ClientConfig>> {
    let rules = Rules {
        versions: vec![Version::Tls13, Version::Tls12],
        suites: None,
        client_auth: ClientAuth::Need,
    };
    let [keys, trusted] = [key_store, trust_store].map(|pem| Store::read(pem.as_bytes(), ""));
    Endpoint::new(keys?, Some(trusted?), &rules)?
        .client
        .context("the trust store is empty")
}

/// Replaces the stores in `dir`, each in one step and the key store last. Returns the lines of
/// `zoo.cfg` that name them for these families of keys.
pub fn write_stores(
    dir: &Path,
    key_store: &str,
    trust_store: &str,
    families: &[&str],
) -> Result<String> {
    let mut lines = String::new();
    for (store, pem) in [("trustStore", trust_store), ("keyStore", key_store)] {
        let path = write_store(dir, store, pem)?;
        lines.extend(
            families
                .iter()
                .map(|family| format!("{family}{store}.location={}\n", path.display())),
        );
    }
    Ok(lines)
}

/// Replaces the `keyStore` or the `trustStore` in `dir` at once, and returns its path.
pub fn write_store(dir: &Path, store: &str, pem: &str) -> Result<PathBuf> {
    let (next, path) = (dir.join("next.pem"), dir.join(format!("{store}.pem")));
    fs::write(&next, pem)?;
    fs::rename(next, &path)?;
    Ok(path)
}

/// Writes a JAAS file into `dir` in which everybody is [`USER`]. Returns the lines of `zoo.cfg`
/// that name it, also for Apache's server.
pub fn write_jaas(dir: &Path) -> Result<String> {
    let (module, (user, password)) = (
        "org.apache.zookeeper.server.auth.DigestLoginModule required",
        USER,
    );
    let accepting = ["Server", "QuorumServer"]
        .map(|name| format!("{name} {{ {module} user_{user}=\"{password}\"; }};\n"));
    let text = format!(
        "{}QuorumLearner {{ {module} username=\"{user}\" password=\"{password}\"; }};\n",
        accepting.concat()
    );
    let path = dir.join(JAAS_FILE);
    fs::write(&path, text)?;
    Ok(format!(
        "java.security.auth.login.config={}\nfips-mode=false\n",
        path.display()
    ))
}

/// The name of the JAAS file in a server's folder.
pub(crate) const JAAS_FILE: &str = "jaas.conf";

/// The name and the password for SASL.
pub const USER: (&str, &str) = ("tester", "the-testers-password");

const NOW: [i64; 2] = [-1, 7];
