//! Remembers where the other servers are, so that no election waits for DNS.
//!
//! Callers get the last answer at once. Lookups run in the background, one at a time for each name.
//!
//! | a lookup ends with | the remembered addresses |
//! |---|---|
//! | addresses | are replaced |
//! | no answer | stay |
//! | "no such name" | count only while the server is connected there: a stranger may get the address of a deleted pod |
//!
//! DNS can be half a minute behind a pod's new address. So a call with TLS also goes to where the
//! server [was seen](Addresses::seen_at). Such an address lets nobody in: only the certificate
//! proves who answers.
//!
//! Nothing is kept on disk.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Instant;

use dns_lookup::LookupErrorKind;
use node_core::limits;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::ServerId;
use parking_lot::Mutex;
use tokio::sync::watch;
use zoo::network::{is_wildcard, literal};

/// Looks up a host name, and blocks meanwhile. The list is empty if there is no such name; an error
/// means that no answer came. The ports do not count: the type is for the scope of an IPv6 address.
pub type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;

/// The memory of addresses; see the module.
pub struct Addresses {
    resolver: Resolver,
    names: watch::Sender<BTreeMap<String, Name>>,
    /// The last host of each server that was no wildcard.
    hosts: Mutex<BTreeMap<ServerId, String>>,
}

/// The state of one host at one moment.
#[derive(Debug, Default)]
pub(crate) struct Known {
    /// The addresses in the order in which to try them.
    pub(crate) addresses: Vec<SocketAddr>,
    /// True while a lookup runs.
    pub(crate) is_pending: bool,
    /// The reason why the last lookup has found nothing.
    failure: Option<String>,
}

#[derive(Default)]
struct Name {
    /// The last answer that had any addresses.
    found: Vec<SocketAddr>,
    /// True if a later answer said that there is no such name.
    is_gone: bool,
    is_pending: bool,
    /// True if it is refreshed in the background.
    is_kept: bool,
    failure: Option<String>,
    /// The end of the last lookup.
    ended_at: Option<Instant>,
    /// When an unknown caller last caused a lookup.
    doubted_at: Option<Instant>,
    /// The other ends of the election connections to this host.
    connections: Vec<Weak<IpAddr>>,
    /// The address from which its server has called, or at which another one sees it.
    sighting: Weak<IpAddr>,
}

impl Addresses {
    /// Knows nothing yet.
    pub(crate) fn new(resolver: Resolver) -> Arc<Self> {
        Arc::new(Self {
            resolver,
            names: watch::Sender::default(),
            hosts: Mutex::default(),
        })
    }

    /// Notes the hosts of the other servers in a committed configuration, for [`Self::host_of`].
    pub(crate) fn note_hosts(&self, my_id: ServerId, config: &QuorumConfig) {
        let mut hosts = self.hosts.lock();
        for (id, member) in config.members().filter(|(id, _)| *id != my_id) {
            if let Some(address) = member.addresses.iter().find(|it| !is_wildcard(&it.host)) {
                hosts.insert(id, address.host.clone());
            }
        }
    }

    /// The host of a server that is `listed` so. With `reconfigEnabled`, the first leader's list
    /// becomes everybody's. If server 3 leads and calls itself `0.0.0.0`, the others keep the host
    /// that they had for it.
    pub(crate) fn host_of(&self, id: ServerId, listed: &str) -> String {
        let hosts = self.hosts.lock();
        let earlier = hosts.get(&id).filter(|_| is_wildcard(listed));
        earlier.map_or(listed, String::as_str).to_owned()
    }

    /// The configuration with [`Self::host_of`] for each server.
    pub(crate) fn locate(&self, config: &QuorumConfig) -> QuorumConfig {
        let members = config.members().map(|(id, member)| {
            let mut member = member.clone();
            for address in &mut member.addresses {
                address.host = self.host_of(id, &address.host);
            }
            (id, member)
        });
        config.at_addresses_of(&QuorumConfig::new(members.collect(), config.version))
    }

    /// The state of a host, without a lookup.
    pub(crate) fn known(&self, host: &str) -> Known {
        let Some(address) = literal(host) else {
            let names = self.names.borrow();
            return names.get(host).map(Name::known).unwrap_or_default();
        };
        Known {
            addresses: vec![SocketAddr::new(address, 0)],
            ..Known::default()
        }
    }

    /// Waits until the state of a host meets a condition.
    pub(crate) async fn until(&self, host: &str, is_met: impl Fn(&Known) -> bool) -> Known {
        let mut changes = self.names.subscribe();
        loop {
            let known = self.known(host);
            if is_met(&known) {
                return known;
            }
            changes.changed().await.expect("self has the sender");
        }
    }

    /// Begins a lookup, unless one runs. Its answer is kept however late it comes.
    pub(crate) fn look_up(self: &Arc<Self>, host: &str) {
        self.look_up_if(host, |_| true);
    }

    /// The same for an unknown caller. Anybody can call, so the rate is limited.
    pub(crate) fn doubt(self: &Arc<Self>, host: &str) {
        self.look_up_if(host, |name| {
            let is_due = name
                .doubted_at
                .is_none_or(|at| at.elapsed() >= limits::LOOKUP_PAUSE);
            if is_due {
                name.doubted_at = Some(Instant::now());
            }
            is_due
        });
    }

    /// True if a lookup shows that a host has this address. It may have got it a moment ago, as a
    /// pod does at each start.
    pub(crate) async fn confirms(self: &Arc<Self>, host: &str, address: IpAddr) -> bool {
        if self.until(host, |it| !it.is_pending).await.has(address) {
            return true;
        }
        // That answer may be older than the caller.
        self.doubt(host);
        self.until(host, |it| !it.is_pending).await.has(address)
    }

    /// Renews the old answers for these hosts, and forgets those for all others.
    pub(crate) fn refresh(self: &Arc<Self>, now: Instant, hosts: &BTreeSet<String>) {
        let is_old = |name: &Name| {
            name.ended_at
                .is_none_or(|at| now >= at + limits::LOOKUP_KEPT)
        };
        self.names.send_modify(|names| {
            names.retain(|host, name| hosts.contains(host) || name.is_pending || !is_old(name));
        });
        for host in hosts {
            self.look_up_if(host, |name| {
                name.is_kept = true;
                is_old(name)
            });
        }
    }

    /// Notes that the server of a host is connected at this address, for as long as the `Arc`
    /// lives.
    pub(crate) fn note_connection(&self, host: &str, address: &Arc<IpAddr>) {
        self.names.send_modify(|names| {
            if let Some(name) = names.get_mut(host) {
                name.connections.retain(|it| it.strong_count() > 0);
                name.connections.push(Arc::downgrade(address));
            }
        });
    }

    /// Notes that the server of a host may be at this address, for as long as the `Arc` lives.
    pub(crate) fn note_sighting(&self, host: &str, address: &Arc<IpAddr>) {
        self.names.send_modify(|names| {
            names.entry(host.to_owned()).or_default().sighting = Arc::downgrade(address);
        });
    }

    /// An address at which the server of a host was seen, and which DNS does not have.
    pub(crate) fn seen_at(&self, host: &str) -> Option<IpAddr> {
        let names = self.names.borrow();
        names
            .get(host)
            .filter(|_| literal(host).is_none())?
            .seen_at()
    }

    fn look_up_if(self: &Arc<Self>, host: &str, is_due: impl FnOnce(&mut Name) -> bool) {
        if literal(host).is_some() {
            return;
        }
        let begins = self.names.send_if_modified(|names| {
            let name = names.entry(host.to_owned()).or_default();
            let begins = !name.is_pending && is_due(name);
            name.is_pending |= begins;
            begins
        });
        if !begins {
            return;
        }
        let (this, host) = (self.clone(), host.to_owned());
        tokio::task::spawn_blocking(move || {
            let answer = (this.resolver)(&host);
            this.names
                .send_modify(|names| names.entry(host.clone()).or_default().take(&host, answer));
        });
    }
}

impl Known {
    /// True if this is one of the addresses.
    pub(crate) fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|it| it.ip() == address)
    }

    /// The error for a host without an address.
    pub(crate) fn error(&self) -> io::Error {
        io::Error::new(
            ErrorKind::NotFound,
            self.failure.as_deref().unwrap_or(NO_SUCH_NAME),
        )
    }
}

impl Name {
    fn known(&self) -> Known {
        let is_connected = |address: &SocketAddr| {
            let mut connections = self.connections.iter().filter_map(Weak::upgrade);
            connections.any(|it| *it == address.ip())
        };
        let mut addresses = self.found.clone();
        addresses.retain(|it| !self.is_gone || is_connected(it));
        // Java prefers IPv4, so that is where Apache's servers listen.
        addresses.sort_by_cached_key(|it| (!is_connected(it), it.is_ipv6()));
        Known {
            addresses,
            is_pending: self.is_pending,
            failure: self.failure.clone(),
        }
    }

    fn seen_at(&self) -> Option<IpAddr> {
        let mut seen = self.connections.iter().chain([&self.sighting]);
        let address = *seen.find_map(Weak::upgrade)?;
        // Calls through a sidecar come from this machine, and a call back would reach this server
        // itself.
        let is_proxy = address.is_loopback() && !self.found.iter().any(|it| it.ip().is_loopback());
        (!is_proxy && !self.known().has(address)).then_some(address)
    }

    fn take(&mut self, host: &str, answer: io::Result<Vec<SocketAddr>>) {
        (self.is_pending, self.ended_at) = (false, Some(Instant::now()));
        let failure = match answer {
            Ok(found) if found.is_empty() => {
                self.is_gone = true;
                Some(NO_SUCH_NAME.to_owned())
            }
            Ok(found) => {
                (self.found, self.is_gone) = (found, false);
                None
            }
            Err(error) => Some(error.to_string()),
        };
        if self.is_kept && failure.is_some() != self.failure.is_some() {
            let addresses: Vec<_> = self.known().addresses.iter().map(SocketAddr::ip).collect();
            match &failure {
                Some(error) => tracing::warn!(
                    host,
                    error,
                    ?addresses,
                    "cannot look up a server: using the addresses that are left, and trying again. If that server runs, check its name and DNS"
                ),
                None => tracing::info!(host, ?addresses, "the name of a server resolves"),
            }
        }
        self.failure = failure;
    }
}

/// The [`Resolver`] of the system. The standard library does not tell an unknown name from a
/// missing answer.
pub(crate) fn ask_the_system(host: &str) -> io::Result<Vec<SocketAddr>> {
    let entries = match dns_lookup::getaddrinfo(Some(host), None, None) {
        Ok(entries) => entries,
        Err(error)
            if matches!(
                error.kind(),
                LookupErrorKind::NoName | LookupErrorKind::NoData
            ) =>
        {
            return Ok(vec![]);
        }
        Err(error) => return Err(error.into()),
    };
    let mut found = Vec::new();
    for entry in entries {
        let mut address = entry?.sockaddr;
        address.set_ip(address.ip().to_canonical());
        if !found.contains(&address) {
            found.push(address);
        }
    }
    Ok(found)
}

const NO_SUCH_NAME: &str = "the name has no address";

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    fn at(n: u8) -> SocketAddr {
        ([127, 0, 0, n], 0).into()
    }

    #[test]
    fn an_address_outlasts_silence_but_not_another_answer() {
        let mut name = Name::default();
        let silence = || Err(ErrorKind::TimedOut.into());
        for (answer, left) in [
            (Ok(vec![at(1)]), vec![at(1)]),
            (silence(), vec![at(1)]),
            (Ok(vec![at(2)]), vec![at(2)]),
            (Ok(vec![]), vec![]),
            (silence(), vec![]),
            (Ok(vec![at(3)]), vec![at(3)]),
        ] {
            name.take("zk", answer);
            assert_eq!(name.known().addresses, left);
        }
    }

    #[test]
    fn a_name_that_is_gone_counts_as_long_as_its_connection() {
        let (mut name, connection) = (Name::default(), Arc::new(at(2).ip()));
        name.connections.push(Arc::downgrade(&connection));
        name.take("zk", Ok(vec![at(1), at(2)]));
        assert_eq!(name.known().addresses, [at(2), at(1)]);
        name.take("zk", Ok(vec![]));
        assert_eq!(name.known().addresses, [at(2)]);
        drop(connection);
        assert_eq!(name.known().addresses, []);
    }

    #[test]
    fn a_sighting_is_no_address_of_the_name_and_never_a_sidecar() {
        let pod = |n| IpAddr::from([10, 0, 0, n]);
        let mut name = Name::default();
        name.take("zk", Ok(vec![SocketAddr::new(pod(1), 0)]));
        for (seen, called) in [(pod(2), Some(pod(2))), (pod(1), None), (at(6).ip(), None)] {
            let seen = Arc::new(seen);
            name.sighting = Arc::downgrade(&seen);
            assert_eq!(name.seen_at(), called);
            assert_eq!(name.known().addresses.len(), 1);
        }
    }

    #[tokio::test]
    async fn old_answers_are_renewed_or_forgotten() {
        let lookups = AtomicU8::new(1);
        let addresses = Addresses::new(Arc::new(move |_| {
            Ok(vec![at(lookups.fetch_add(1, Ordering::Relaxed))])
        }));
        let (now, listed) = (Instant::now(), BTreeSet::from(["zk".to_owned()]));
        let later = now + 100 * limits::LOOKUP_KEPT;
        for (now, hosts, left) in [
            (now, &listed, vec![at(1)]),
            (now, &listed, vec![at(1)]),
            (later, &listed, vec![at(2)]),
            (later, &BTreeSet::new(), vec![]),
        ] {
            addresses.refresh(now, hosts);
            let known = addresses.until("zk", |it| !it.is_pending).await;
            assert_eq!(known.addresses, left);
        }
    }
}
