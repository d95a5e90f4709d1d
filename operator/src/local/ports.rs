//! Finds free ports that stay free. They are outside the range that the system uses for outgoing
//! connections, so a member finds its port free after a restart.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use crate::backend::BackendError;
use crate::membership::ServerId;

/// The blocks of ports that belong to one ensemble while its operator runs.
///
/// A port is free from its choice until its member has started, and during each restart. Another
/// ensemble on this machine must not choose it then. So an operator holds the first port of each of
/// its blocks for UDP, which nothing here speaks: the system lets only one have it, and takes it
/// back from an operator that is killed.
#[derive(Clone, Debug, Default)]
pub(super) struct Blocks(Arc<Mutex<BTreeMap<u16, UdpSocket>>>);

impl Blocks {
    /// Claims the block of this port. False if somebody else has it.
    fn claim(&self, port: u16) -> bool {
        let first = port - port % BLOCK;
        let mut claimed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match claimed.entry(first) {
            Entry::Occupied(_) => true,
            Entry::Vacant(place) => UdpSocket::bind((Ipv4Addr::LOCALHOST, first))
                .map(|claim| place.insert(claim))
                .is_ok(),
        }
    }
}

/// Chooses ports, each only once.
#[derive(Debug)]
pub(super) struct Ports {
    blocks: Blocks,
    taken: BTreeSet<u16>,
    next: u16,
}

impl Ports {
    /// Starts at a port that depends on the folder, so that an ensemble rarely takes the ports of
    /// one that is stopped.
    pub(super) fn new(dir: &Path, blocks: &Blocks, taken: impl IntoIterator<Item = u16>) -> Self {
        let taken = BTreeSet::from_iter(taken);
        for port in taken.range(FIRST..LAST) {
            // A member keeps its ports even if another ensemble has their block.
            blocks.claim(*port);
        }
        let mut hasher = DefaultHasher::new();
        std::path::absolute(dir)
            .unwrap_or_else(|_| dir.to_owned())
            .hash(&mut hasher);
        let spread = (hasher.finish() % u64::from(LAST - FIRST)) as u16;
        Self {
            blocks: blocks.clone(),
            taken,
            next: FIRST + spread,
        }
    }

    /// A port on which nobody listens, and which no other ensemble will choose.
    pub(super) fn free(&mut self) -> Option<u16> {
        for _ in FIRST..LAST {
            let port = self.next;
            self.next = if port + 1 == LAST { FIRST } else { port + 1 };
            if !self.taken.contains(&port) && self.blocks.claim(port) && is_free(port) {
                self.taken.insert(port);
                return Some(port);
            }
        }
        None
    }
}

/// The client port of a member, counted from the base port.
pub(super) fn chosen_port(base: u16, id: ServerId) -> Result<u16, BackendError> {
    let port = u16::try_from(u32::from(base) + id.0);
    let port = port.map_err(|_| {
        BackendError::Refused(format!("--base-port {base} leaves no port for member {id}"))
    })?;
    if is_free(port) {
        return Ok(port);
    }
    Err(BackendError::Refused(format!(
        "port {port} of member {id} is in use; use another --base-port"
    )))
}

/// True if nobody listens on a port of this machine.
fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

const FIRST: u16 = 12_000;
const LAST: u16 = 32_000;
/// Enough for a small ensemble, and few open files for one with hundreds of observers.
const BLOCK: u16 = 50;

#[cfg(test)]
mod tests {
    use super::*;

    /// The same folder stands for two whose first ports lie close together.
    #[test]
    fn two_ensembles_that_grow_at_the_same_time_choose_different_ports() {
        let dir = Path::new("state");
        let [mut one, mut other] = [(); 2].map(|()| Ports::new(dir, &Blocks::default(), []));
        let chosen = (0..2 * BLOCK).flat_map(|_| [one.free().unwrap(), other.free().unwrap()]);
        assert_eq!(BTreeSet::from_iter(chosen).len(), usize::from(4 * BLOCK));
    }

    #[test]
    fn the_ports_of_a_member_that_is_down_go_to_no_other_ensemble() {
        let dir = Path::new("other-state");
        let port = Ports::new(dir, &Blocks::default(), []).next;
        let _owner = Ports::new(dir, &Blocks::default(), [port]);
        assert_ne!(Ports::new(dir, &Blocks::default(), []).free(), Some(port));
    }
}
