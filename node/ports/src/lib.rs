//! Ports that stay free for servers on this machine: the members of `local`, and those of tests.
//!
//! A port that the system has picked for `bind(0)` is its to pick again once it is closed. A server
//! that calls another one can then get it as the source of that call, before the port's owner has
//! started or while it is down. So these ports lie below the system's range, and a process claims
//! them in [`Blocks`].

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use socket2::{Domain, Socket, Type};

/// The blocks of ports that belong to one owner. Clones share them.
///
/// A port is free from its choice until its server has started, and during each restart. Nobody
/// else on this machine must choose it then. So the owner holds the first port of each of its
/// blocks for UDP, which nothing here speaks: the system lets only one have it, and takes it back
/// from a process that is killed.
#[derive(Clone, Debug, Default)]
pub struct Blocks(Arc<Mutex<BTreeMap<u16, UdpSocket>>>);

impl Blocks {
    /// Claims the block of this port. False if somebody else has it.
    pub fn claim(&self, port: u16) -> bool {
        let first = first_of(port);
        match self.claimed().entry(first) {
            Entry::Occupied(_) => true,
            Entry::Vacant(place) => UdpSocket::bind((Ipv4Addr::LOCALHOST, first))
                .map(|claim| place.insert(claim))
                .is_ok(),
        }
    }

    fn claimed(&self) -> MutexGuard<'_, BTreeMap<u16, UdpSocket>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A port for a test. It is free at every address, and stays claimed until the process ends.
pub fn free() -> io::Result<u16> {
    static OWN: LazyLock<Mutex<InTurn>> = LazyLock::new(|| {
        // At random, so that a process rarely takes the ports of a `local` that is stopped.
        let offset = RandomState::new().hash_one(()) % RANGE.len() as u64;
        Mutex::new(InTurn::from(RANGE.start + offset as u16))
    });
    let port = OWN.lock().unwrap_or_else(PoisonError::into_inner).free();
    port.ok_or_else(|| io::Error::other(format!("no port in {RANGE:?} is free and unclaimed")))
}

/// The port after this one. The first of the range follows the last.
#[must_use]
pub fn after(port: u16) -> u16 {
    Some(port + 1)
        .filter(|next| RANGE.contains(next))
        .unwrap_or(RANGE.start)
}

/// Hands out the ports of its blocks in turn, so that no two tests of a process share one.
struct InTurn {
    blocks: Blocks,
    next: u16,
}

impl InTurn {
    fn from(next: u16) -> Self {
        let blocks = Blocks::default();
        Self { blocks, next }
    }

    fn free(&mut self) -> Option<u16> {
        RANGE.into_iter().find_map(|_| {
            let port = self.next;
            self.next = after(port);
            let is_free =
                self.claim(port) && TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).is_ok();
            is_free.then_some(port)
        })
    }

    fn claim(&self, port: u16) -> bool {
        let (first, claimed) = (first_of(port), self.blocks.claimed());
        let (is_own, has_room) = (claimed.contains_key(&first), claimed.len() < BLOCKS_MAX);
        drop(claimed);
        if is_own || !has_room || !self.blocks.claim(first) {
            return is_own;
        }
        // A `local` that another test restarts has no claim for a moment, but needs its ports.
        let is_unused = (first..first + BLOCK).all(is_long_unused);
        if !is_unused {
            self.blocks.claimed().remove(&first);
        }
        is_unused
    }
}

/// False also for a minute after a server on this port has closed a connection: the system keeps
/// that in `TIME_WAIT`. [`TcpListener`] would not tell, because it sets `SO_REUSEADDR`.
fn is_long_unused(port: u16) -> bool {
    let address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
    Socket::new(Domain::IPV4, Type::STREAM, None)
        .and_then(|socket| socket.bind(&address.into()))
        .is_ok()
}

fn first_of(port: u16) -> u16 {
    port - port % BLOCK
}

/// The ports to choose from. Linux takes those for outgoing connections from 32768 on.
pub const RANGE: Range<u16> = 12_000..32_000;
/// The ports in a block: enough for a small ensemble, and few open files for one with hundreds of
/// observers.
pub const BLOCK: u16 = 50;
/// A long run of tests would claim the whole range, and leave nothing to others. With a fifth of
/// it, it begins again with its oldest ports.
const BLOCKS_MAX: usize = 80;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::TcpStream;

    use super::*;

    /// Two owners stand for two processes. Neither listens, as before a server starts.
    #[test]
    fn two_owners_that_begin_at_the_same_port_share_none() {
        let [mut one, mut other] = [RANGE.end - 10; 2].map(InTurn::from);
        let chosen = (0..500).flat_map(|_| [one.free().unwrap(), other.free().unwrap()]);
        let chosen = BTreeSet::from_iter(chosen);
        assert_eq!(chosen.len(), 1000);
        assert!(chosen.iter().all(|port| RANGE.contains(port)));
    }

    #[test]
    fn a_test_gets_no_port_from_a_block_of_local() {
        let local = Blocks::default();
        let port = RANGE.into_iter().find(|port| local.claim(*port)).unwrap();
        assert_ne!(first_of(InTurn::from(port).free().unwrap()), first_of(port));
    }

    #[test]
    fn a_test_gets_no_port_from_the_block_of_a_local_that_has_just_stopped() {
        // Far from the ports of the tests beside this one, which would claim the block.
        let mut local = InTurn::from(RANGE.start.midpoint(RANGE.end));
        let port = local.free().unwrap();
        // It closes first, as a server does after a four-letter word.
        let member = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        let client = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        drop(member.accept().unwrap());
        drop((client, member, local));
        assert_ne!(first_of(InTurn::from(port).free().unwrap()), first_of(port));
    }

    #[test]
    fn a_long_run_leaves_most_blocks_to_others() {
        let mut long = InTurn::from(RANGE.start);
        let chosen = BTreeSet::from_iter(RANGE.map(|_| first_of(long.free().unwrap())));
        assert_eq!(chosen.len(), BLOCKS_MAX);
    }
}
