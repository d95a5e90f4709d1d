//! Puts any test or load behind TLS and SASL. An ensemble notes here how its addresses are
//! protected, and our client looks that up. So the tests themselves need not know.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use anyhow::Result;
use rustls::ClientConfig;

use crate::pki::{self, Authority};

/// The protection of all ports of an ensemble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// There is none.
    Plain,
    /// Mutual TLS. The client port still takes plain connections, for four-letter words and other
    /// people's clients.
    Tls,
    /// The same, and DIGEST-MD5 inside it.
    TlsAndSasl,
}

/// The way in for a client.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// `None` for a plain connection.
    pub tls: Option<Arc<ClientConfig>>,
    /// True if it authenticates as [`pki::USER`].
    pub sasl: bool,
}

impl Protection {
    /// All of it if `ZK_E2E_SECURE` is set, otherwise none.
    pub(crate) fn chosen() -> Self {
        std::env::var_os("ZK_E2E_SECURE").map_or(Self::Plain, |_| Self::TlsAndSasl)
    }

    /// Writes the files for the server at `address` into `dir`, and returns its lines for
    /// `zoo.cfg`.
    pub(crate) fn apply(self, dir: &Path, address: SocketAddr) -> Result<String> {
        static CA: LazyLock<Authority> =
            LazyLock::new(|| Authority::new("tests").expect("the system has random numbers"));
        let (mut lines, mut credentials) = (String::new(), Credentials::default());
        if self != Self::Plain {
            let own = CA.issue("server", &["localhost", &address.ip().to_string()])?;
            lines += &pki::write_stores(dir, &own, &CA.pem(), &["ssl.", "ssl.quorum."])?;
            lines +=
                "authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider\n";
            lines += "sslQuorum=true\nclient.portUnification=true\nserverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n";
            credentials.tls = Some(pki::caller(&CA.issue("client", &[])?, &CA.pem())?);
        }
        if self == Self::TlsAndSasl {
            lines += &(pki::write_jaas(dir)? + SASL_BETWEEN_SERVERS);
            credentials.sasl = true;
        }
        credentials.use_for(address);
        Ok(lines)
    }
}

impl Credentials {
    /// Notes that the server at this address expects them.
    pub fn use_for(&self, address: SocketAddr) {
        BY_ADDRESS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(address, self.clone());
    }

    /// Those that the server at this address expects.
    pub fn of(address: SocketAddr) -> Self {
        BY_ADDRESS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&address)
            .cloned()
            .unwrap_or_default()
    }
}

/// The lines with which servers require SASL of each other.
pub const SASL_BETWEEN_SERVERS: &str = "quorum.auth.enableSasl=true\nquorum.auth.learnerRequireSasl=true\nquorum.auth.serverRequireSasl=true\n";

static BY_ADDRESS: Mutex<BTreeMap<SocketAddr, Credentials>> = Mutex::new(BTreeMap::new());
