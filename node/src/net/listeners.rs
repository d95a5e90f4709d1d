//! Keeps the ports of this server's own line where the membership has them.
//!
//! The new port opens before the old one closes, and connections stay. During a reconfiguration,
//! the ports for servers are open at both places, because the others may use either configuration.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::task::JoinSet;
use zoo::network::{is_wildcard, literal};
use zoo::server_list::{HostPort, Member, PeerAddress, Role};

use super::{EVERYWHERE, OPEN_AGAIN_AFTER};
use crate::config::Config;
use crate::shared::Shared;

/// A port that a server's line can name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Port {
    Client,
    SecureClient,
    Quorum,
    Election,
    /// At the hosts of the quorum port. An observer opens it only when it gets a vote.
    ObserverMaster,
}

impl Port {
    /// Its name in messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::SecureClient => "secure client",
            Self::Quorum => "quorum",
            Self::Election => "election",
            Self::ObserverMaster => "observer master",
        }
    }

    /// Its addresses when the server starts.
    pub(crate) fn at_start(self, config: &Config) -> Vec<HostPort> {
        match self {
            Self::Client => Vec::from_iter(config.client.clone()),
            Self::SecureClient => Vec::from_iter(config.secure_client.clone()),
            Self::Quorum | Self::Election | Self::ObserverMaster => {
                self.in_line(config, first_line(config))
            }
        }
    }

    fn in_line(self, config: &Config, line: Option<&Member>) -> Vec<HostPort> {
        let Some(line) = line else { return vec![] };
        let is_everywhere = config
            .quorum
            .as_ref()
            .is_some_and(|it| it.listen_on_all_ips)
            || first_line(config).is_some_and(Member::has_wildcard);
        let at = |address: &PeerAddress, port| {
            let host = if is_everywhere {
                EVERYWHERE
            } else {
                &address.host
            };
            HostPort {
                host: host.to_owned(),
                port,
            }
        };
        let addresses = line.addresses.iter();
        let mut all: Vec<_> = match self {
            Self::Client => Vec::from_iter(line.client.clone()),
            Self::SecureClient => Vec::from_iter(line.secure_client.clone()),
            Self::Quorum => addresses.map(|it| at(it, it.quorum_port)).collect(),
            Self::Election => addresses.map(|it| at(it, it.election_port)).collect(),
            Self::ObserverMaster => {
                let port = config
                    .quorum
                    .as_ref()
                    .and_then(|it| it.observer_master_port)
                    .filter(|_| line.role == Role::Participant);
                addresses.filter_map(|it| Some(at(it, port?))).collect()
            }
        };
        all.dedup();
        all
    }

    /// Its addresses in the membership; empty if that has none.
    fn wanted(self, shared: &Shared) -> Vec<HostPort> {
        let status = shared.status.lock();
        let counted = match self {
            Self::Client | Self::SecureClient => 1,
            Self::Quorum | Self::Election | Self::ObserverMaster => 2,
        };
        let configs = status.configs.iter().take(counted);
        configs
            .flat_map(|it| self.in_line(&shared.config, it.member(status.my_id)))
            .collect()
    }
}

/// The open listeners of one [`Port`], each with a task that runs `serve`.
pub(crate) struct Listeners<S> {
    shared: Arc<Shared>,
    port: Port,
    serve: S,
    open: Vec<Listener>,
}

struct Listener {
    address: HostPort,
    bound: io::Result<SocketAddr>,
    /// A set, so that the task ends when this is dropped.
    task: JoinSet<()>,
}

impl<S: Fn(TcpListener) -> F, F: Future<Output = ()> + Send + 'static> Listeners<S> {
    /// Begins to serve `listeners`, which are at the addresses of [`Port::at_start`].
    pub(crate) fn new(
        shared: Arc<Shared>,
        port: Port,
        listeners: Vec<TcpListener>,
        serve: S,
    ) -> Self {
        let addresses = port.at_start(&shared.config);
        let mut this = Self {
            shared,
            port,
            serve,
            open: vec![],
        };
        for (address, listener) in addresses.into_iter().zip(listeners) {
            this.add(address, listener);
        }
        this.publish();
        this
    }

    /// Follows the membership for ever.
    pub(crate) async fn follow(mut self) {
        let mut changes = self.shared.reconfigured.subscribe();
        let config = &self.shared.config;
        let mut last = self.port.in_line(config, first_line(config));
        // This port is not open yet. A server starts without it, because observers can use another
        // one.
        if matches!(self.port, Port::ObserverMaster) {
            last.clear();
        }
        let mut has_failed = false;
        loop {
            let wanted = self.port.wanted(&self.shared);
            if !wanted.is_empty() && (has_failed || wanted != last) {
                let moved = self.move_to(&wanted).await;
                if let Err((address, error)) = &moved
                    && wanted != last
                {
                    tracing::error!(%address, %error, "cannot open the {} port that the membership gives this server: retrying every second. Free the port, or correct the server's line with reconfig", self.port.name());
                }
                (last, has_failed) = (wanted, moved.is_err());
            }
            self.publish();
            tokio::select! {
                changed = changes.changed() => changed.expect("self has the sender"),
                () = tokio::time::sleep(OPEN_AGAIN_AFTER), if has_failed => {}
            }
        }
    }

    async fn move_to(&mut self, wanted: &[HostPort]) -> Result<(), (HostPort, io::Error)> {
        for address in wanted {
            if !self.open.iter().any(|it| it.address.covers(address)) {
                let listener = self
                    .open_at(address)
                    .await
                    .map_err(|error| (address.clone(), error))?;
                tracing::info!(%address, "the {} port has a new address", self.port.name());
                self.add(address.clone(), listener);
            }
        }
        self.open
            .retain(|open| wanted.iter().any(|it| open.address.covers(it)));
        Ok(())
    }

    async fn open_at(&mut self, HostPort { host, port }: &HostPort) -> io::Result<TcpListener> {
        if matches!(self.port, Port::SecureClient) && self.shared.certificates.clients.is_none() {
            return Err(io::Error::other(
                "this server has started without TLS for clients",
            ));
        }
        let shared = self.shared.clone();
        let addresses = &shared.addresses;
        match super::open(addresses, host, *port).await {
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            opened => return opened,
        }
        // This server may be in its own way, as from 127.0.0.1:2181 to 0.0.0.0:2181.
        let known = addresses.known(host);
        let overlaps =
            |it: &SocketAddr| it.port() == *port && (is_wildcard(host) || known.has(it.ip()));
        let is_in_the_way = |it: &mut Listener| it.bound.as_ref().is_ok_and(overlaps);
        let mut closed: Vec<_> = self.open.extract_if(.., is_in_the_way).collect();
        for old in &mut closed {
            old.task.shutdown().await;
        }
        let opened = super::open(addresses, host, *port).await;
        if opened.is_err() {
            for old in closed {
                let listener = TcpListener::bind(old.bound?).await?;
                self.add(old.address, listener);
            }
        }
        opened
    }

    fn add(&mut self, address: HostPort, listener: TcpListener) {
        let (bound, mut task) = (listener.local_addr(), JoinSet::new());
        task.spawn((self.serve)(listener));
        self.open.push(Listener {
            address,
            bound,
            task,
        });
    }

    /// Tells the status where this server is.
    fn publish(&self) {
        let mut status = self.shared.status.lock();
        let first = self.open.first();
        match self.port {
            Port::Client => status.client = first.map(|it| it.address.clone()),
            Port::SecureClient => status.secure_client = first.map(|it| it.address.clone()),
            Port::Quorum | Port::ObserverMaster => {}
            Port::Election => {
                let line = status
                    .configs
                    .first()
                    .and_then(|it| it.member(status.my_id));
                let bound = first
                    .and_then(|it| it.bound.as_ref().ok())
                    .map(SocketAddr::ip);
                status.own_address = match line
                    .or(first_line(&self.shared.config))
                    .map(|it| &it.addresses[..])
                {
                    Some([only]) => bound
                        .filter(|it| !it.is_unspecified())
                        .or(literal(&only.host)),
                    _ => None,
                };
            }
        }
    }
}

/// This server's own line when it started.
pub(crate) fn first_line(config: &Config) -> Option<&Member> {
    let quorum = config.quorum.as_ref()?;
    Some(&quorum.membership.server(quorum.my_id)?.member)
}
