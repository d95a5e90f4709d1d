//! Decides who may use the quorum port and the election port.
//!
//! A caller first says which server it is. It gets in if the committed or the proposed
//! configuration has that id, and the call comes from that server's host; or if `quorum.allowFrom`
//! lists the place that it calls from. Until then the protocol hears nothing of it. An address is
//! weak proof. With TLS it does not count: the caller's certificate must name that server's host.
//! SASL, if it is required, comes on top of either.

use std::collections::{BTreeSet, HashMap};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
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

/// How often to look for new members, and for answers that are older than [`limits::LOOKUP_KEPT`].
const REFRESH_EVERY: Duration = Duration::from_secs(1);

/// The check of callers; see the module.
pub struct Gate {
    shared: Arc<Shared>,
    allowed: Origins,
    steps: Steps,
    /// Maximum time for a caller to get in.
    timeout: Duration,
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
            familiar: Mutex::default(),
        })
    }

    /// Looks up in advance, for ever, the hosts that this server may call or be called from.
    /// Observers do not call each other.
    pub(crate) async fn keep_addresses_fresh(self: Arc<Self>) {
        loop {
            let (my_id, configs) = {
                let status = self.shared.status.lock();
                (status.my_id, status.configs.clone())
            };
            let votes = |id| configs.iter().any(|config| config.is_voter(id));
            let mut hosts = self.hosts_where(|id| id != my_id && (votes(id) || votes(my_id)));
            hosts.extend(self.hosts_of_all());
            self.shared.addresses.refresh(Instant::now(), &hosts);
            tokio::time::sleep(REFRESH_EVERY).await;
        }
    }

    /// Accepts connections for ever, and passes on those that get in.
    pub(super) async fn listen<G: Greeting>(
        self: Arc<Self>,
        listener: TcpListener,
        enter: impl FnMut(Admitted<G>),
    ) {
        let check = |stream, from| self.clone().check(stream, from);
        self.accept_checked(listener, check, enter).await;
    }

    /// The same with any `check`. It gets a limited time, and only so many run at once.
    pub(super) async fn accept_checked<T: Send + 'static, F>(
        &self,
        listener: TcpListener,
        check: impl Fn(TcpStream, SocketAddr) -> F,
        mut enter: impl FnMut(T),
    ) where
        F: Future<Output = Option<T>> + Send + 'static,
    {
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
                    let check = tokio::time::timeout(self.timeout, check(stream, from));
                    waiting.push((from.ip(), checks.spawn(check)));
                    // If many servers call at once, each is heard before later ones push it out.
                    tokio::task::yield_now().await;
                }
            }
        }
    }

    /// If too many callers wait, closes the oldest connection of the address that has most. If the
    /// newest was refused instead, a few silent connections would keep all servers out. Addresses
    /// that are known to be servers go last.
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

    /// Begins to look up the hosts of all members. A server with a new address would otherwise be a
    /// stranger until it has got in.
    fn look_up_members(&self) {
        for host in self.listed_hosts() {
            self.shared.addresses.doubt(&host);
        }
    }

    fn listed_hosts(&self) -> BTreeSet<String> {
        self.hosts_where(|_| true)
    }

    /// The hosts of some members, in the committed and in the proposed configuration.
    fn hosts_where(&self, counts: impl Fn(ServerId) -> bool) -> BTreeSet<String> {
        let configs = self.shared.status.lock().configs.clone();
        let members = configs.iter().flat_map(|config| config.members());
        let mut hosts = BTreeSet::new();
        for (id, member) in members.filter(|(id, _)| counts(*id)) {
            let listed = member.addresses.iter();
            hosts.extend(listed.map(|it| self.shared.addresses.host_of(id, &it.host)));
        }
        hosts
    }

    /// The addresses of all servers, as far as they are known without a lookup.
    fn server_addresses(&self) -> Vec<IpAddr> {
        let hosts = self.listed_hosts();
        let mut all: Vec<_> = hosts
            .iter()
            .flat_map(|host| self.shared.addresses.known(host).addresses)
            .map(|address| address.ip())
            .collect();
        all.extend(self.familiar.lock().values());
        all
    }

    async fn check<G: Greeting>(
        self: Arc<Self>,
        stream: TcpStream,
        from: SocketAddr,
    ) -> Option<Admitted<G>> {
        let source = super::source_of(&stream).ok()?;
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
            None if self.allows(source) || self.admits(id, from.ip()).await => {}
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

    /// `None` if SASL keeps the caller out. A KDC vouches for all its principals, so this one must
    /// be that of a server's host.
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

    fn allows(&self, from: IpAddr) -> bool {
        self.allowed.networks.iter().any(|it| it.contains(from))
    }

    async fn admits(self: &Arc<Self>, id: ServerId, from: IpAddr) -> bool {
        if self.allows(from) {
            return true;
        }
        let (addresses, mut hosts) = (&self.shared.addresses, self.names_of(id));
        hosts.extend(self.hosts_of_all());
        if hosts.iter().any(|host| addresses.known(host).has(from)) {
            return true;
        }
        hosts.iter().for_each(|host| addresses.doubt(host));
        for host in hosts {
            if addresses.confirms(&host, from).await {
                return true;
            }
        }
        false
    }

    /// The hosts from which any server may call.
    fn hosts_of_all(&self) -> impl Iterator<Item = String> {
        self.allowed
            .hosts
            .iter()
            .filter(|host| !host.contains(ID))
            .cloned()
    }

    /// The hosts that are this server's own.
    fn names_of(&self, id: ServerId) -> Vec<String> {
        // Callers choose the id, and must not make this server look up any number of names.
        let fits = |host: &&String| u8::try_from(id.0).is_ok() && host.contains(ID);
        let allowed = self.allowed.hosts.iter().filter(fits);
        let mut hosts = Vec::from_iter(self.hosts_where(|member| member == id));
        hosts.extend(allowed.map(|host| host.replace(ID, &id.to_string())));
        hosts.dedup();
        hosts
    }
}
