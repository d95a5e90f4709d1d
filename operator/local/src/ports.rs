//! Finds free ports that stay free. They are outside the range that the system uses for outgoing
//! connections, so a member finds its port free after a restart.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use operator_model::membership::ServerId;
use operator_reconcile::backend::BackendError;
use ports::{Blocks, RANGE};

/// Chooses ports, each only once.
#[derive(Debug)]
pub(crate) struct Ports {
    blocks: Blocks,
    taken: BTreeSet<u16>,
    next: u16,
}

impl Ports {
    /// Starts at a port that depends on the folder, so that an ensemble rarely takes the ports of
    /// one that is stopped.
    pub(crate) fn new(dir: &Path, blocks: &Blocks, taken: impl IntoIterator<Item = u16>) -> Self {
        let taken = BTreeSet::from_iter(taken);
        for port in taken.range(RANGE) {
            // A member keeps its ports even if another ensemble has their block.
            blocks.claim(*port);
        }
        let mut hasher = DefaultHasher::new();
        std::path::absolute(dir)
            .unwrap_or_else(|_| dir.to_owned())
            .hash(&mut hasher);
        let spread = (hasher.finish() % RANGE.len() as u64) as u16;
        Self {
            blocks: blocks.clone(),
            taken,
            next: RANGE.start + spread,
        }
    }

    /// A port on which nobody listens, and which no other ensemble will choose.
    pub(crate) fn free(&mut self) -> Option<u16> {
        for _ in RANGE {
            let port = self.next;
            self.next = ports::after(port);
            if !self.taken.contains(&port) && self.blocks.claim(port) && is_free(port) {
                self.taken.insert(port);
                return Some(port);
            }
        }
        None
    }
}

/// The client port of a member, counted from the base port.
pub(crate) fn chosen_port(base: u16, id: ServerId) -> Result<u16, BackendError> {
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

#[cfg(test)]
mod tests {
    use ports::BLOCK;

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
