//! Limits for the number of connections to the client port.
//!
//! When clients have used up their connections, probes must still hear that the server lives, and
//! an administrator must still get in. So a few more connections are admitted for a short time.
//! Only those of the super user may stay.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, Ordering};

use node_core::limits;
use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};

use crate::config::Sessions;

/// Limits, and the places that are taken; see the module.
#[derive(Debug)]
pub struct Admission {
    per_address: u32,
    all: u32,
    /// The connections that the memory allows at the moment.
    fitting: AtomicU32,
    taken: Mutex<Taken>,
}

#[derive(Debug, Default)]
struct Taken {
    by_address: HashMap<IpAddr, u32>,
    all: u32,
    reserved: u32,
    surplus: u32,
}

/// The place of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// Within the limits, and counted for this address, if it is the client's own.
    Ordinary(Option<IpAddr>),
    /// Above the limits, and without a session so far.
    Reserved,
    /// Above the limits, with a session. These are counted apart, so that clients that retry leave
    /// the reserved places to probes.
    Surplus,
}

impl Admission {
    /// Uses the limits of the configuration, and the limit of files that this process may open.
    #[must_use]
    pub fn new(sessions: &Sessions) -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let files = u32::try_from(files).unwrap_or(u32::MAX);
        let most = files.saturating_sub(limits::FILES_KEPT_BACK).max(1);
        Self {
            per_address: or_any(sessions.max_client_connections),
            all: or_any(sessions.max_connections).min(most),
            fitting: u32::MAX.into(),
            taken: Mutex::default(),
        }
    }

    /// The most connections in total.
    pub(crate) fn limit(&self) -> u32 {
        self.all.min(self.fitting.load(Ordering::Relaxed))
    }

    /// Admits no more connections than this. Those that are open stay.
    pub(crate) fn fit(&self, connections: usize) {
        self.fitting.store(
            u32::try_from(connections).unwrap_or(u32::MAX),
            Ordering::Relaxed,
        );
    }

    pub(crate) fn most_of_one_address(&self) -> u32 {
        self.taken
            .lock()
            .by_address
            .values()
            .copied()
            .max()
            .unwrap_or(0)
    }

    /// Takes a place for a connection from this address, if there is one. Behind a sidecar there is
    /// no address: all clients would share the limit of one.
    pub(crate) fn admit(&self, from: Option<IpAddr>) -> Option<Place> {
        let mut taken = self.taken.lock();
        let ordinary = self.ordinary(from, &mut taken);
        if ordinary.is_some() {
            return ordinary;
        }
        // Probes come from this machine. Others must not keep them out, not even with connections
        // that send nothing.
        let has_room = taken.reserved
            < limits::RESERVED_CONNECTIONS
                * (1 + u32::from(from.is_some_and(|it| it.is_loopback())));
        taken.reserved += u32::from(has_room);
        has_room.then_some(Place::Reserved)
    }

    /// Exchanges the place of a connection that asks for a session. `None` if it must be closed.
    pub(crate) fn begin_session(&self, place: Place) -> Option<Place> {
        if place != Place::Reserved {
            return Some(place);
        }
        let mut taken = self.taken.lock();
        (taken.surplus < limits::RESERVED_CONNECTIONS).then(|| {
            taken.reserved -= 1;
            taken.surplus += 1;
            Place::Surplus
        })
    }

    /// Exchanges a surplus place for an ordinary one, if there is one by now. A client that
    /// reconnects is first counted in addition to its own old connection.
    pub(crate) fn settle(&self, from: Option<IpAddr>) -> Option<Place> {
        let mut taken = self.taken.lock();
        let place = self.ordinary(from, &mut taken)?;
        taken.surplus -= 1;
        Some(place)
    }

    fn ordinary(&self, address: Option<IpAddr>, taken: &mut Taken) -> Option<Place> {
        let of_address = address.and_then(|it| taken.by_address.get(&it).copied());
        if of_address.unwrap_or(0) >= self.per_address || taken.all >= self.limit() {
            return None;
        }
        taken.all += 1;
        if let Some(address) = address {
            *taken.by_address.entry(address).or_default() += 1;
        }
        Some(Place::Ordinary(address))
    }

    /// Frees the place of a connection that has ended.
    pub(crate) fn leave(&self, place: Place) {
        let mut taken = self.taken.lock();
        let address = match place {
            Place::Ordinary(address) => address,
            Place::Reserved => return taken.reserved -= 1,
            Place::Surplus => return taken.surplus -= 1,
        };
        taken.all -= 1;
        if let Some(address) = address
            && let Some(count) = taken.by_address.get_mut(&address)
        {
            *count -= 1;
            if *count == 0 {
                taken.by_address.remove(&address);
            }
        }
    }
}

/// Converts a limit of 0, which means that there is none.
fn or_any(limit: u32) -> u32 {
    match limit {
        0 => u32::MAX,
        limit => limit,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn above_the_limits_there_are_a_few_places() {
        let admission = Admission {
            per_address: 2,
            all: 3,
            fitting: u32::MAX.into(),
            taken: Mutex::default(),
        };
        let from = |text: &str| admission.admit(text.parse().ok());
        assert!(matches!(from("10.0.0.1"), Some(Place::Ordinary(_))));
        let second = from("10.0.0.1").unwrap();
        assert_eq!(from("10.0.0.1"), Some(Place::Reserved));
        assert!(matches!(from("10.0.0.2"), Some(Place::Ordinary(_))));
        for _ in 1..limits::RESERVED_CONNECTIONS {
            assert_eq!(from("10.0.0.3"), Some(Place::Reserved));
        }
        assert_eq!(from("10.0.0.3"), None);
        admission.leave(second);
        assert_eq!(from("10.0.0.1"), Some(second));
        admission.leave(Place::Reserved);
        assert_eq!(from("10.0.0.3"), Some(Place::Reserved));
        assert_eq!(
            admission.begin_session(Place::Reserved),
            Some(Place::Surplus)
        );
        let settle = || admission.settle("10.0.0.1".parse().ok());
        assert_eq!(settle(), None);
        admission.leave(second);
        assert_eq!(settle(), Some(second));
        assert_eq!(from("10.0.0.3"), Some(Place::Reserved), "it left one");
        assert_eq!(from("10.0.0.3"), None);
        assert_eq!(from("127.0.0.1"), Some(Place::Reserved), "a probe");
    }

    /// Kubernetes gives all pods of a node addresses from one /64 network.
    #[test]
    fn each_address_of_version_6_counts_by_itself() {
        let admission = Admission {
            per_address: 1,
            all: 200,
            fitting: u32::MAX.into(),
            taken: Mutex::default(),
        };
        let address = |n| Some(IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, n]));
        for from in (1..=100_u16).map(address) {
            assert_eq!(admission.admit(from), Some(Place::Ordinary(from)));
        }
        assert_eq!(admission.admit(address(1)), Some(Place::Reserved));
    }
}
