//! A session whose client connects to the next member whenever its connection breaks.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use crate::client::{Client, ConnectError, Session};

/// Pause between two connection attempts.
pub const RETRY: Duration = Duration::from_millis(3);

/// Timeouts for the handshake and for a reply. After a timeout the client tries the next member.
/// The session itself lasts longer, so a measured gap is caused by the ensemble and not by the
/// client.
const HELLO: Duration = Duration::from_secs(1);
const REPLY: Duration = Duration::from_secs(2);

/// A session, and the member that its client tries next.
#[derive(Debug)]
pub struct Roaming {
    timeout: Duration,
    next: usize,
    session: Option<Session>,
}

impl Roaming {
    /// Creates a client without a session. It starts with the member at index `first`.
    #[must_use]
    pub fn new(first: usize, timeout: Duration) -> Self {
        Self {
            timeout,
            next: first,
            session: None,
        }
    }

    /// Connects to the next of these members, and resumes the session if there is one. Forgets a
    /// session that has expired.
    pub fn connect(&mut self, members: &[SocketAddr]) -> Result<Client, ConnectError> {
        let member = members.get(self.next % members.len().max(1));
        let address =
            *member.ok_or_else(|| io::Error::other("there are no members to connect to"))?;
        self.next += 1;
        let opened = Client::open_within(HELLO, address, self.timeout, self.session.as_ref());
        if matches!(opened, Err(ConnectError::Expired)) {
            self.session = None;
        }
        let client = opened?;
        client.set_max_wait(REPLY)?;
        Ok(client)
    }

    /// The session that the next connection resumes.
    #[must_use]
    pub fn session(&self) -> Option<&Session> {
        self.session.as_ref()
    }

    /// Saves the session of this connection, so that the next connection resumes it.
    pub fn keep(&mut self, client: &Client) {
        self.session = Some(client.session().clone());
    }

    /// Forgets the session, so that the next connection creates a new one.
    pub fn forget(&mut self) {
        self.session = None;
    }
}
