//! The clients of the members, for the stories that have any.

use std::collections::BTreeMap;

use zoo::usage::Usage;

use super::world::World;

/// Clients that reach the members in turn, as through a Service.
#[derive(Clone, Debug)]
pub struct Clients {
    /// Their number on each member.
    pub on: BTreeMap<u32, u64>,
    /// The greatest id that their connect string leads to.
    known: u32,
    /// How many were let go.
    pub moved: u64,
    /// True if the members refuse to let any go.
    pub refuses: bool,
}

impl Clients {
    pub fn new(known: u32, on_voters: [u64; 3]) -> Self {
        let on = (1..).zip(on_voters).collect();
        Self {
            on,
            known,
            moved: 0,
            refuses: false,
        }
    }

    pub fn usage(&self, id: u32) -> Usage {
        Usage {
            sessions: Some(self.on.get(&id).copied().unwrap_or(0)),
            ..Usage::default()
        }
    }
}

impl World {
    /// Tells the member at an address to let clients go.
    pub fn shed(&mut self, address: &str, count: i32) -> Result<(), String> {
        let id = self.server_at(address).ok_or("no answer")?.id;
        let clients = self.ensemble.clients.as_mut();
        let clients = clients.filter(|it| !it.refuses).ok_or("not authorized")?;
        for _ in 0..count {
            *clients.on.entry(id).or_default() -= 1;
            let next = (clients.moved % u64::from(clients.known)) as u32 + 1;
            *clients.on.entry(next).or_default() += 1;
            clients.moved += 1;
        }
        Ok(())
    }
}
