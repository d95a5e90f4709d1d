//! The ways to a member's client port.

use std::sync::Arc;

use rustls::ClientConfig;

/// The way to one member.
#[derive(Clone, Debug)]
pub struct Contact {
    /// `host:port`.
    pub address: String,
    /// `None` for a plain connection.
    pub tls: Option<Tls>,
    /// True if it is plain although the member has TLS. It is good for questions, but not for a
    /// password.
    pub is_fallback: bool,
}

/// The means for mutual TLS with one member.
#[derive(Clone, Debug)]
pub struct Tls {
    /// The operator's certificate, and the CAs that it trusts.
    pub config: Arc<ClientConfig>,
    /// The host that the member's certificate must name.
    pub host: String,
}

impl Contact {
    /// The way to a member without TLS.
    pub fn plain(address: &str) -> Self {
        let address = address.to_owned();
        Self {
            address,
            tls: None,
            is_fallback: false,
        }
    }
}
