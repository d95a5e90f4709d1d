//! Reconfigurations of the ensemble. Clients request them, and the leader's own checks decide: the
//! simulator has no rules of its own.

use std::collections::BTreeSet;

use node_core::peer::Standby;
use node_core::proto::client::Request;
use node_core::zxid::ServerId;

use crate::client::Client;
use crate::node::Node;
use crate::world::World;

/// The new role of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Votes,
    Observes,
    Leaves,
}

impl Part {
    fn line(self, id: ServerId) -> Option<String> {
        let role = match self {
            Self::Votes => "participant",
            Self::Observes => "observer",
            Self::Leaves => return None,
        };
        Some(format!("server.{id}=s{id}:1:2:{role};c{id}:3"))
    }
}

fn list(items: impl Iterator<Item = String>) -> Option<String> {
    let items: Vec<String> = items.collect();
    (!items.is_empty()).then(|| items.join(","))
}

/// An incremental reconfiguration with these changes.
pub(crate) fn changes(parts: &[(ServerId, Part)]) -> Request {
    let leaving = parts.iter().filter(|(_, part)| *part == Part::Leaves);
    Request::Reconfig {
        joining: list(parts.iter().filter_map(|(id, part)| part.line(*id))),
        leaving: list(leaving.map(|(id, _)| id.to_string())),
        new_members: None,
        from_config: -1,
    }
}

/// A reconfiguration that replaces the whole ensemble.
fn whole(parts: &[(ServerId, Part)]) -> Request {
    Request::Reconfig {
        joining: None,
        leaving: None,
        new_members: list(parts.iter().filter_map(|(id, part)| part.line(*id))),
        from_config: -1,
    }
}

impl World {
    /// A random reconfiguration of one, several or all servers.
    pub(crate) fn some_reconfig(&mut self) -> Request {
        // The list of a standby must have the source's voters, so only an observer comes and goes.
        let follows = |it: &Node| it.standby == Standby::Following;
        if self.nodes.values().any(|it| follows(it) && !it.is_site) {
            let part = self.rng.pick(&[Part::Observes, Part::Leaves]).unwrap();
            return changes(&[(ServerId(10), part)]);
        }
        let mut ids = self.ids();
        ids.retain(|id| !follows(&self.nodes[id]));
        let rng = &mut self.rng;
        let is_whole = rng.one_in(5);
        let more = if rng.one_in(2) { 0 } else { rng.range(1, 4) };
        let chosen: BTreeSet<ServerId> = match is_whole {
            true => ids.into_iter().collect(),
            false => (0..=more).filter_map(|_| rng.pick(&ids)).collect(),
        };
        let mut part = |id| {
            let part = match rng.range(0, 8) {
                0..=4 => Part::Votes,
                5 | 6 => Part::Observes,
                _ => Part::Leaves,
            };
            (id, part)
        };
        let parts: Vec<(ServerId, Part)> = chosen.into_iter().map(&mut part).collect();
        if is_whole {
            whole(&parts)
        } else {
            changes(&parts)
        }
    }

    /// Sends a request from some connected client. Prefers a client of the leader, which is heard
    /// even if the leader is cut off.
    pub(crate) fn ask_somebody(&mut self, request: Request) {
        let leader = self.leader();
        let at = |index: &usize| {
            let connection = self.clients[*index].connection()?;
            self.connections.get(&connection).map(|c| c.node)
        };
        let open = (0..self.clients.len()).filter(|index| self.clients[*index].is_open());
        let open: Vec<usize> = open.collect();
        let of_leader = open.iter().find(|index| at(index) == leader);
        if let Some(index) = of_leader.or(open.first()) {
            self.request(*index, request);
        }
    }

    /// Requests these changes. Returns true if the leader accepted them.
    pub(crate) fn reconfigure(&mut self, parts: &[(ServerId, Part)]) -> bool {
        self.reconfigured = None;
        let is_connected = |w: &Self| w.clients.iter().any(Client::is_open);
        assert!(self.run_until(self.now + 5000, is_connected), "nobody asks");
        self.ask_somebody(changes(parts));
        let answered = |w: &Self| w.reconfigured.is_some();
        assert!(self.run_until(self.now + 5000, answered), "no answer");
        self.reconfigured == Some(true)
    }
}
