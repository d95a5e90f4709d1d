//! TLS as a ZooKeeper server needs it: Java's key stores and trust stores, its names for
//! certificates, and whom it trusts (docs/internals/protocol.md §10). This crate takes bytes and
//! returns configurations for rustls. It opens no file and no socket.

mod endpoint;
mod fixed_name;
mod jks;
mod keys;
mod names;
mod pinned;
mod store;
mod trust;

use rustls::crypto::{CryptoProvider, ring};

pub use endpoint::{ClientAuth, Endpoint, Rules, Summary, Version, is_supported_suite};
pub use names::{holder, names_host, subject};
pub use pinned::fingerprint;
pub use store::Store;

/// The algorithms of every TLS connection in our programs.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but aws-lc is a large C library to compile in each first build"
)]
#[must_use]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// The reason why stores cannot be used. No text holds a password or a key.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The password does not fit.
    #[error("the password is wrong, or the file is damaged")]
    Password,
    /// The bytes are not what they should be.
    #[error("{0}")]
    Malformed(String),
    /// The key store has no key.
    #[error("the key store has no private key")]
    NoKey,
    /// The key store has no certificate for its key.
    #[error("the key store has no certificate for its private key")]
    NoCertificate,
    /// The key is of another kind than those below.
    #[error(
        "the private key is not supported: use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
    )]
    UnsupportedKey,
    /// The trust store is empty, or has something that is no certificate.
    #[error("the trust store {0}")]
    Trust(String),
    /// The rules leave nothing to agree on.
    #[error("no allowed cipher suite fits an allowed protocol and the kind of the private key")]
    NoSuite,
}

impl Error {
    fn malformed(what: &str, error: impl std::fmt::Display) -> Self {
        Self::Malformed(format!("{what}: {error}"))
    }
}
