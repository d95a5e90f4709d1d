//! Finds free ports that stay free. They are outside the range that the system uses for outgoing
//! connections, so a member finds its port free after a restart.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use crate::backend::BackendError;
use crate::membership::ServerId;

/// Chooses ports, each only once.
#[derive(Debug)]
pub(super) struct Ports {
    taken: BTreeSet<u16>,
    next: u16,
}

impl Ports {
    /// Starts at a port that depends on the folder, so that two ensembles rarely try the same ones.
    pub(super) fn new(dir: &Path, taken: impl IntoIterator<Item = u16>) -> Self {
        let mut hasher = DefaultHasher::new();
        std::path::absolute(dir)
            .unwrap_or_else(|_| dir.to_owned())
            .hash(&mut hasher);
        let spread = (hasher.finish() % u64::from(LAST - FIRST)) as u16;
        Self {
            taken: taken.into_iter().collect(),
            next: FIRST + spread,
        }
    }

    /// A port on which nobody listens.
    pub(super) fn free(&mut self) -> Option<u16> {
        for _ in FIRST..LAST {
            let port = self.next;
            self.next = if port + 1 == LAST { FIRST } else { port + 1 };
            if !self.taken.contains(&port) && is_free(port) {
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
