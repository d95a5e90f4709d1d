//! How far an ensemble has come on its way between plain connections and TLS.
//!
//! ```text
//! between servers   Plain ⇄ AcceptBoth ⇄ DialTls ⇄ TlsOnly
//! with clients      Plain ⇄ AcceptBoth ⇄ TlsOnly
//! ```
//!
//! Servers at neighbouring stages understand each other. Those that are further apart do not.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kinds of connections that a member accepts and makes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsStage {
    /// On the ports for servers.
    pub servers: Servers,
    /// On the port for clients.
    pub clients: Clients,
}

/// The connections between servers.
#[derive(
    JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize,
)]
pub enum Servers {
    /// No TLS.
    #[default]
    Plain,
    /// Members accept both kinds, and dial without TLS.
    AcceptBoth,
    /// Members accept both kinds, and dial with TLS.
    DialTls,
    /// Members accept only TLS.
    TlsOnly,
}

/// The connections of clients.
#[derive(
    JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize,
)]
pub enum Clients {
    /// No TLS.
    #[default]
    Plain,
    /// Members accept both kinds.
    AcceptBoth,
    /// Members accept only TLS.
    TlsOnly,
}

impl TlsStage {
    /// True if a member needs certificates.
    pub fn has_tls(self) -> bool {
        self != Self::default()
    }

    /// The next stage on the way to `goal`.
    pub fn towards(self, goal: Self) -> Self {
        use Servers::{AcceptBoth, DialTls, Plain, TlsOnly};
        let servers = match (self.servers, goal.servers) {
            (Plain, DialTls | TlsOnly) | (DialTls, Plain) => AcceptBoth,
            (AcceptBoth, TlsOnly) | (TlsOnly, Plain | AcceptBoth) => DialTls,
            (_, near) => near,
        };
        let clients = match (self.clients, goal.clients) {
            (Clients::Plain, Clients::TlsOnly) | (Clients::TlsOnly, Clients::Plain) => {
                Clients::AcceptBoth
            }
            (_, near) => near,
        };
        Self { servers, clients }
    }

    /// True if this has more TLS than `other`, for servers or for clients.
    pub fn exceeds(self, other: Self) -> bool {
        self.servers > other.servers || self.clients > other.clients
    }
}

impl fmt::Display for TlsStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers = match self.servers {
            Servers::Plain => "no TLS",
            Servers::AcceptBoth => "accept both and dial plain",
            Servers::DialTls => "accept both and dial TLS",
            Servers::TlsOnly => "TLS only",
        };
        let clients = match self.clients {
            Clients::Plain => "no TLS",
            Clients::AcceptBoth => "accept both",
            Clients::TlsOnly => "TLS only",
        };
        write!(f, "between servers {servers}, with clients {clients}")
    }
}
