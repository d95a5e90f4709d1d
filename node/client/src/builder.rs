//! The settings of a client, and its start.

use std::time::Duration;

use node_wire::proto::client::Request;
use sasl::Initiator;
use tokio::sync::mpsc;

use crate::chroot::Chroot;
use crate::client::Client;
use crate::endpoint::{Endpoint, Tls};
use crate::error::Error;
use crate::frames::Ticket;
use crate::session::{Session, Stop};
use crate::state::SharedState;
use crate::task::{Dialer, Task, now};

/// The settings of a client.
///
/// ```no_run
/// use node_client::{Client, Initiator, Password, Tls};
///
/// # async fn example(config: std::sync::Arc<rustls::ClientConfig>) -> Result<(), node_client::Error> {
/// let client = Client::builder()
///     .tls(Tls { config, server_name: Some("demo-client.shop.svc".into()) })
///     .sasl(Initiator::Digest("alice".into(), Password("secret".into())))
///     .connect("localhost:2281")
///     .await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
#[must_use]
pub struct Builder {
    session_timeout: Duration,
    connect_timeout: Duration,
    max_reply_bytes: usize,
    retries: bool,
    read_only: bool,
    tls: Option<Tls>,
    sasl: Option<Initiator>,
    identities: Vec<Request>,
    ticket: Ticket,
}

impl Client {
    /// Opens a session with the default settings. See [`Builder::connect`].
    pub async fn connect(servers: &str) -> Result<Self, Error> {
        Self::builder().connect(servers).await
    }

    /// The default settings.
    pub fn builder() -> Builder {
        Builder {
            session_timeout: Duration::from_secs(30),
            connect_timeout: Duration::from_secs(10),
            max_reply_bytes: 256 << 20,
            retries: true,
            read_only: false,
            tls: None,
            sasl: None,
            identities: Vec::new(),
            ticket: Ticket::NEW,
        }
    }
}

impl Builder {
    /// Sets the session timeout to ask for, by default 30 seconds. The server may grant another.
    pub fn session_timeout(mut self, timeout: Duration) -> Self {
        self.session_timeout = timeout;
        self
    }

    /// Sets how long [`connect`](Self::connect) keeps trying, by default 10 seconds.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout.min(Duration::from_secs(u32::MAX.into()));
        self
    }

    /// Sets the size of the largest reply, by default 256 MiB. A larger one breaks the connection.
    pub fn max_reply_bytes(mut self, bytes: usize) -> Self {
        self.max_reply_bytes = bytes;
        self
    }

    /// Tries each server only once, and gives the session up with its first connection.
    pub fn single_connection(mut self) -> Self {
        self.retries = false;
        self
    }

    /// Also accepts a server that has no quorum. Its data may be old, and it refuses writes and
    /// `sync` with `NOT_READ_ONLY`.
    pub fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }

    /// Uses TLS. It takes a [`Tls`], or just an `Arc<rustls::ClientConfig>`.
    pub fn tls(mut self, tls: impl Into<Tls>) -> Self {
        self.tls = Some(tls.into());
        self
    }

    /// Logs in with SASL on each connection. Kerberos needs the feature `kerberos` of the crate
    /// `sasl`, and servers named `zookeeper/HOST`.
    pub fn sasl(mut self, initiator: Initiator) -> Self {
        self.sasl = Some(initiator);
        self
    }

    /// Adds an identity of the scheme `digest`. Without TLS, the password travels in clear.
    /// The user `super` asks for [an administrator's session](Ticket::ADMINISTRATOR).
    pub fn digest(mut self, user: &str, password: &str) -> Self {
        if user == "super" && self.ticket == Ticket::NEW {
            self.ticket = Ticket::ADMINISTRATOR;
        }
        let (scheme, auth) = ("digest".into(), format!("{user}:{password}").into());
        self.identities.push(Request::Auth { scheme, auth });
        self
    }

    /// Takes over a session, such as that of a process that has crashed. Call [`Client::sync`] to
    /// see all that it has seen.
    pub fn resume(mut self, ticket: Ticket) -> Self {
        self.ticket = ticket;
        self
    }

    /// Opens a session with one of `servers`, chosen at random. They are given as
    /// `a:2181,b:2181/chroot`; port and chroot are optional.
    pub async fn connect(self, servers: &str) -> Result<Client, Error> {
        let (hosts, root) = servers
            .find('/')
            .map_or((servers, "/"), |at| servers.split_at(at));
        let root = Chroot::default().below(root)?;
        let endpoint =
            |host: &str| address(host.trim()).map(|address| Endpoint { address, tls: None });
        let mut endpoints = hosts
            .split(',')
            .map(endpoint)
            .collect::<Result<Vec<_>, _>>()?;
        fastrand::shuffle(&mut endpoints);
        Ok(Client {
            root,
            ..self.connect_to(endpoints).await?
        })
    }

    /// Gives a server without TLS settings the builder's.
    #[must_use]
    pub fn secure(&self, server: Endpoint) -> Endpoint {
        let tls = server.tls.or_else(|| self.tls.clone());
        Endpoint { tls, ..server }
    }

    /// Opens a session with the first of `servers` that grants one. Those without TLS settings get
    /// the builder's.
    pub async fn connect_to(self, servers: Vec<Endpoint>) -> Result<Client, Error> {
        if servers.is_empty() {
            return Err(Error::Invalid("the list of servers is empty".into()));
        }
        let servers = Vec::from_iter(servers.into_iter().map(|it| self.secure(it)));
        let addresses: Vec<String> = servers.iter().map(|it| it.address.clone()).collect();
        let (sender, commands) = mpsc::unbounded_channel();
        let mut task = Task {
            session: Session::new(now(), self.ticket, self.session_timeout, self.identities),
            dialer: Dialer {
                servers,
                sasl: self.sasl,
                max_reply_bytes: self.max_reply_bytes,
                retries: self.retries,
                read_only: self.read_only,
                attempts: 0,
                pause: Duration::ZERO,
            },
            commands,
            state: SharedState::default(),
        };
        let connected = task.connect(now() + self.connect_timeout).await;
        let link = connected.map_err(|stop| match stop {
            Stop::Ended(end) => Error::Ended(end),
            Stop::Broken(error) => Error::Connect {
                servers: addresses.join(","),
                kind: error.kind(),
                reason: error.to_string(),
            },
        })?;
        let client = Client {
            commands: sender,
            state: task.state.clone(),
            root: Chroot::default(),
            ticket: task.session.ticket.clone(),
            timeout: task.session.timeout,
        };
        tokio::spawn(task.run(link));
        Ok(client)
    }
}

/// Adds the default port to a server that has none.
fn address(server: &str) -> Result<String, Error> {
    let parts = server.rsplit_once(':').filter(|_| !server.ends_with(']'));
    let (host, port) = parts.unwrap_or((server, "2181"));
    if host.is_empty()
        || host.contains(':') != host.starts_with('[')
        || port.parse::<u16>().is_err()
    {
        return Err(Error::Invalid(format!(
            "the server {server:?} is not an address like zk:2181 or [::1]:2181"
        )));
    }
    Ok(format!("{host}:{port}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_gets_the_default_port_or_is_refused() {
        for (given, full) in [
            ("zk", "zk:2181"),
            ("zk:1", "zk:1"),
            ("[::1]", "[::1]:2181"),
            ("[::1]:1", "[::1]:1"),
        ] {
            assert_eq!(address(given).unwrap(), full);
        }
        for wrong in ["", ":1", "zk:", "zk:70000", "::1"] {
            assert!(address(wrong).is_err(), "{wrong}");
        }
    }
}
