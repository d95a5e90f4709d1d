//! SASL as ZooKeeper speaks it (docs/internals/protocol.md §10). The two sides do not negotiate a
//! mechanism: each takes it from its section of a JAAS file. This crate turns tokens into tokens,
//! and knows nothing of how they travel.

mod digest_md5;
#[cfg(feature = "kerberos")]
mod gssapi;
pub mod jaas;
mod kerberos;
mod rules;

use std::collections::BTreeMap;

pub use kerberos::{Keytab, Shortening};
pub use rules::Rules;

/// The side that asks for proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Acceptor {
    /// DIGEST-MD5, with the password of each user.
    Digest(BTreeMap<String, Password>),
    /// GSSAPI.
    Kerberos(Keytab),
}

/// The side that gives proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Initiator {
    /// DIGEST-MD5, with a user and its password.
    Digest(String, Password),
    /// GSSAPI.
    Kerberos(Keytab),
}

/// A text that is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(pub String);

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Password")
    }
}

/// The port that an exchange is for. A response for one is not valid on the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// The client port.
    Clients,
    /// The quorum port and the election port.
    Servers,
}

/// One side of an exchange in progress.
pub trait Exchange: Send {
    /// Takes the other side's token. An initiator begins with an empty one. With Kerberos, this
    /// reads files and may call the KDC. After an error or the last step, every token is an error.
    fn step(&mut self, token: &[u8]) -> Result<Step, Failure>;
}

/// The result of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this token, and wait for another.
    Continue(Vec<u8>),
    /// The other side has proved who it is.
    Done {
        /// Its user name or principal. For an initiator, the name of the service.
        peer: String,
        /// A last token to send.
        token: Option<Vec<u8>>,
    },
}

/// The reason why an exchange has failed. It is for the log, not for the caller, and holds no
/// secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Failure(pub String);

impl From<&str> for Failure {
    fn from(why: &str) -> Self {
        Self(why.to_owned())
    }
}

impl Acceptor {
    /// Begins an exchange with one caller.
    pub fn begin(
        self: &std::sync::Arc<Self>,
        service: Service,
    ) -> Result<Box<dyn Exchange>, Failure> {
        match &**self {
            Self::Digest(_) => {
                let acceptor = self.clone();
                Ok(Box::new(digest_md5::Server::new(
                    service,
                    nonce()?,
                    move |user| acceptor.password(user),
                )))
            }
            Self::Kerberos(keytab) => keytab.accept(),
        }
    }

    /// The server's Kerberos identity, if it uses that mechanism.
    #[must_use]
    pub fn keytab(&self) -> Option<&Keytab> {
        match self {
            Self::Digest(_) => None,
            Self::Kerberos(keytab) => Some(keytab),
        }
    }

    fn password(&self, user: &str) -> Option<Password> {
        match self {
            Self::Digest(users) => users.get(user).cloned(),
            Self::Kerberos(_) => None,
        }
    }
}

impl Initiator {
    /// Begins an exchange with a server. With Kerberos, that one must prove to be `principal`.
    pub fn begin(&self, service: Service, principal: &str) -> Result<Box<dyn Exchange>, Failure> {
        match self {
            Self::Digest(user, password) => Ok(Box::new(digest_md5::Client::new(
                service,
                nonce()?,
                user,
                password,
            ))),
            Self::Kerberos(keytab) => keytab.initiate(principal),
        }
    }
}

fn nonce() -> Result<String, Failure> {
    let mut bytes = [0; 20];
    getrandom::fill(&mut bytes)
        .map_err(|error| Failure(format!("the system gives no random numbers: {error}")))?;
    Ok(hex::encode(bytes))
}

const OVER: &str = "the exchange is already over";
