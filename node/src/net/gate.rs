//! Decides who may use the quorum port and the election port.
//!
//! A caller first says which server it is. It gets in if the committed or the proposed configuration has that id, and the call
//! comes from that server's host; or if `quorum.allowFrom` lists the place that it calls from. Until then the protocol hears
//! nothing of it. An address is weak proof. With TLS it does not count: the caller's certificate must name that server's host.
//! SASL, if it is required, comes on top of either.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use node_core::jute::DecodeError;
use node_core::limits::{self, Limit};
use node_core::zxid::ServerId;
use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use zoo::network::{ID, Origins};

use super::login::{self, Steps};
use super::wire::Wire;
use crate::shared::Shared;

/// The check of callers; see the module.
pub struct Gate {
    shared: Arc<Shared>,
    allowed: Origins,
    steps: Steps,
    /// Maximum time for a caller to get in.
    timeout: Duration,
    /// When each host was last looked up. Its lock is held while the next lookup runs.
    hosts: Mutex<HashMap<String, Arc<tokio::sync::Mutex<Option<Instant>>>>>,
    /// The addresses that were found. They can be read meanwhile.
    resolved: Mutex<HashMap<String, Vec<IpAddr>>>,
    /// The address from which each server last got in, by the low byte of its id.
    familiar: Mutex<HashMap<u8, IpAddr>>,
}

/// The first message on a connection between servers.
pub(super) trait Greeting: Sized + Send + 'static {
    /// True if it comes before the SASL exchange, and not after it.
    const IS_BEFORE_SASL: bool;

    /// Takes it off the front of `input`; `None` if it is not complete yet.
    fn take(input: &mut BytesMut) -> Result<Option<Self>, DecodeError>;
    /// The server that the caller claims to be.
    fn id(&self) -> Option<ServerId>;
}

/// A caller that has got in.
pub(super) struct Admitted<G> {
    pub(super) id: ServerId,
    pub(super) wire: Wire,
    pub(super) greeting: G,
    /// The bytes that have arrived behind the greeting.
    pub(super) rest: BytesMut,
}

impl Gate {
    /// A gate for the members in the status of `shared`, and for callers from `allowed`.
    #[must_use]
    pub fn new(shared: Arc<Shared>, allowed: Origins, timeout: Duration) -> Arc<Self> {
        Arc::new(Self {
            shared,
            allowed,
            steps: Steps::new(2),
            timeout,
            hosts: Mutex::default(),
            resolved: Mutex::default(),
            familiar: Mutex::default(),
        })
    }

    /// Accepts connections for ever, and passes on those that get in.
    pub(super) async fn listen<G: Greeting>(
        self: Arc<Self>,
        listener: TcpListener,
        mut enter: impl FnMut(Admitted<G>),
    ) {
        let (mut checks, mut waiting) = (JoinSet::new(), Vec::new());
        loop {
            tokio::select! {
                biased;
                Some(checked) = checks.join_next() => {
                    if let Ok(Ok(Some(admitted))) = checked {
                        enter(admitted);
                    }
                }
                accepted = super::accept(&listener) => {
                    let Some((stream, from)) = accepted else { continue };
                    self.make_room(&mut waiting);
                    let check = tokio::time::timeout(self.timeout, self.clone().check(stream, from));
                    waiting.push((from.ip(), checks.spawn(check)));
                    // If many servers call at once, each is heard before later ones push it out.
                    tokio::task::yield_now().await;
                }
            }
        }
    }

    /// If too many callers wait, closes the oldest connection of the address that has most. If the newest was refused instead,
    /// a few silent connections would keep all servers out. Addresses that are known to be servers go last.
    fn make_room(&self, waiting: &mut Vec<(IpAddr, AbortHandle)>) {
        waiting.retain(|(_, check)| !check.is_finished());
        if waiting.len() < limits::PEER_HANDSHAKES {
            return;
        }
        let servers = self.server_addresses();
        let rank = |at: &usize| {
            let from = waiting[*at].0;
            let is_stranger = !servers.contains(&from);
            (
                is_stranger,
                waiting.iter().filter(|it| it.0 == from).count(),
            )
        };
        if let Some(at) = (0..waiting.len()).rev().max_by_key(rank) {
            let (from, check) = waiting.remove(at);
            self.shared.metrics.reached(Limit::Connections, &from);
            check.abort();
        }
    }

    /// Begins to look up the hosts of all members. A server with a new address would otherwise be a stranger until it has got in.
    fn look_up_members(self: &Arc<Self>) {
        for host in self.listed_hosts() {
            let last = self.hosts.lock().entry(host.clone()).or_default().clone();
            let Ok(mut last) = last.try_lock_owned() else {
                continue;
            };
            if last.is_none_or(|at| at.elapsed() >= limits::LOOKUP_PAUSE) {
                let gate = self.clone();
                tokio::task::spawn_blocking(move || gate.look_up(host, &mut last));
            }
        }
    }

    /// Asks the system, and blocks meanwhile.
    fn look_up(&self, host: String, last: &mut Option<Instant>) {
        let found = (&*host, 0).to_socket_addrs();
        let found =
            found.inspect_err(|error| tracing::debug!(host, %error, "cannot look up a server"));
        let addresses = found.into_iter().flatten().map(|it| it.ip().to_canonical());
        self.resolved.lock().insert(host, addresses.collect());
        *last = Some(Instant::now());
    }

    fn listed_hosts(&self) -> Vec<String> {
        let configs = self.shared.status.lock().configs.clone();
        let members = configs.iter().flat_map(|config| config.members());
        let listed = members.flat_map(|(_, member)| &member.addresses);
        listed.map(|address| address.host.clone()).collect()
    }

    /// The addresses of a host, as far as they are known without a lookup.
    fn known_addresses(&self, host: &str) -> Vec<IpAddr> {
        match host.parse::<IpAddr>() {
            Ok(literal) => vec![literal.to_canonical()],
            Err(_) => self.resolved.lock().get(host).cloned().unwrap_or_default(),
        }
    }

    /// The same for all servers.
    fn server_addresses(&self) -> Vec<IpAddr> {
        let hosts = self.listed_hosts();
        let mut all: Vec<_> = hosts
            .iter()
            .flat_map(|host| self.known_addresses(host))
            .collect();
        all.extend(self.familiar.lock().values());
        all
    }

    async fn check<G: Greeting>(
        self: Arc<Self>,
        stream: TcpStream,
        from: SocketAddr,
    ) -> Option<Admitted<G>> {
        let is_stranger = !self.server_addresses().contains(&from.ip());
        if is_stranger {
            self.look_up_members();
        }
        let mut wire = match Wire::accept(&self.shared, stream, is_stranger).await {
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                return self.report(Limit::Tls, &format!("{from}: {error}"));
            }
            accepted => accepted.ok()?,
        };
        let mut rest = BytesMut::with_capacity(256);
        if !G::IS_BEFORE_SASL {
            self.authenticate::<G>(&mut wire, &mut rest, from).await?;
        }
        let greeting = loop {
            match G::take(&mut rest) {
                Ok(Some(greeting)) => break greeting,
                Ok(None) if wire.stream().read_buf(&mut rest).await.ok()? == 0 => return None,
                Ok(None) => {}
                Err(error) => {
                    return self
                        .refuse(&format!("{from}, which speaks another protocol ({error})"));
                }
            }
        };
        let Some(id) = greeting.id() else {
            return self.refuse(&format!("{from}, which names no server id"));
        };
        match wire.certificate() {
            Some(certificate)
                if !self
                    .names_of(id)
                    .iter()
                    .any(|host| tls::names_host(certificate, host)) =>
            {
                let (subject, hosts) = (
                    tls::subject(certificate).unwrap_or_default(),
                    self.names_of(id),
                );
                let why = format!(
                    "its certificate for {subject:?} has none of {hosts:?} as a subject alternative name"
                );
                return self.report(
                    Limit::Tls,
                    &format!("{from}, which claims to be server {id}: {why}"),
                );
            }
            Some(_) => {}
            None if self.admits(id, from.ip()).await => {}
            None => return self.refuse(&format!("{from}, which claims to be server {id}")),
        }
        if G::IS_BEFORE_SASL {
            self.authenticate::<G>(&mut wire, &mut rest, from).await?;
        }
        self.familiar.lock().insert(id.0 as u8, from.ip());
        Some(Admitted {
            id,
            wire,
            greeting,
            rest,
        })
    }

    /// `None` if SASL keeps the caller out. A KDC vouches for all its principals, so this one must be that of a server's host.
    async fn authenticate<G: Greeting>(
        &self,
        wire: &mut Wire,
        input: &mut BytesMut,
        from: SocketAddr,
    ) -> Option<()> {
        let sasl = &self.shared.config.sasl;
        let checked = login::check(&self.shared, &self.steps, wire, input, G::IS_BEFORE_SASL);
        let is_kerberos = sasl
            .servers
            .as_ref()
            .is_some_and(|it| it.keytab().is_some());
        let why = match checked.await {
            Ok(Some(principal))
                if is_kerberos
                    && !sasl
                        .host_of(&principal)
                        .is_some_and(|it| self.is_listed(it)) =>
            {
                format!(
                    "the principal {principal:?} is not that of this service on the host of a server"
                )
            }
            Ok(_) => return Some(()),
            Err(why) => why.0,
        };
        self.report(Limit::Authentication, &format!("{from}: {why}"))
    }

    fn is_listed(&self, host: &str) -> bool {
        self.listed_hosts()
            .iter()
            .any(|it| it.eq_ignore_ascii_case(host))
    }

    fn report<T>(&self, limit: Limit, who: &str) -> Option<T> {
        self.shared.metrics.reached(limit, &who);
        None
    }

    fn refuse<T>(&self, who: &str) -> Option<T> {
        self.report(Limit::UnknownServer, who)
    }

    async fn admits(self: &Arc<Self>, id: ServerId, from: IpAddr) -> bool {
        if self.allowed.networks.iter().any(|it| it.contains(from)) {
            return true;
        }
        for host in self.hosts_of(id) {
            if self.has_address(host, from).await {
                return true;
            }
        }
        false
    }

    /// The hosts from which a server may call.
    fn hosts_of(&self, id: ServerId) -> Vec<String> {
        let of_all = self.allowed.hosts.iter().filter(|host| !host.contains(ID));
        self.names_of(id)
            .into_iter()
            .chain(of_all.cloned())
            .collect()
    }

    /// The hosts that are this server's own.
    fn names_of(&self, id: ServerId) -> Vec<String> {
        let configs = self.shared.status.lock().configs.clone();
        let members = configs.iter().filter_map(|config| config.member(id));
        let listed = members.flat_map(|member| &member.addresses);
        // Callers choose the id, and must not make this server look up any number of names.
        let fits = |host: &&String| u8::try_from(id.0).is_ok() && host.contains(ID);
        let allowed = self.allowed.hosts.iter().filter(fits);
        let mut hosts: Vec<String> = listed
            .map(|address| address.host.clone())
            .chain(allowed.map(|host| host.replace(ID, &id.to_string())))
            .collect();
        hosts.dedup();
        hosts
    }

    /// True if a host has this address. It may have got it a moment ago, as a pod does at each start.
    async fn has_address(self: &Arc<Self>, host: String, address: IpAddr) -> bool {
        let has = || self.known_addresses(&host).contains(&address);
        if host.parse::<IpAddr>().is_ok() {
            return has();
        }
        let last = self.hosts.lock().entry(host.clone()).or_default().clone();
        let mut last = last.lock_owned().await;
        let counts = |age| age < limits::LOOKUP_PAUSE || has() && age < limits::LOOKUP_KEPT;
        if last.is_some_and(|at| counts(at.elapsed())) {
            return has();
        }
        // The lock goes with the lookup, which runs on even if the caller is pushed out.
        let (gate, host) = (self.clone(), host.clone());
        let look_up = tokio::task::spawn_blocking(move || gate.look_up(host, &mut last));
        look_up.await.is_ok() && has()
    }
}
