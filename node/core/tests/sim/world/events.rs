//! Events: what will happen in the simulated world, at what time, and to whom.

use node_core::member::config_in;
use node_core::peer::Standby;
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::quorum::Packet;
use node_core::replica::watch::ConnectionId;
use node_core::zxid::ServerId;

use super::World;
use crate::disk::Image;
use crate::service::{ToClient, ToServer};

pub(crate) enum Event {
    Input {
        node: ServerId,
        life: u64,
        input: Input,
    },
    /// Becomes an input, unless its connection has broken in the meantime.
    Vote {
        node: ServerId,
        life: u64,
        connection: u64,
        input: Input,
    },
    Snapshot {
        node: ServerId,
        life: u64,
        link: LinkId,
        image: Image,
    },
    Tick {
        node: ServerId,
        life: u64,
    },
    Flush {
        node: ServerId,
        life: u64,
    },
    /// A server has written its identity in the background.
    SaveIdentity {
        node: ServerId,
        life: u64,
    },
    DialArrives {
        from: ServerId,
        life: u64,
        to: ServerId,
        link: LinkId,
    },
    /// A server ends a batch.
    EndTurn {
        node: ServerId,
        life: u64,
    },
    /// A server writes the next chunk of a snapshot.
    Chunk {
        node: ServerId,
        life: u64,
    },
    ToServer {
        id: ConnectionId,
        message: ToServer,
    },
    ToClient {
        client: usize,
        id: ConnectionId,
        message: ToClient,
    },
    /// A server reads what a client has sent.
    Serve {
        id: ConnectionId,
    },
    Wake {
        client: usize,
    },
    /// A paused server resumes.
    Resume {
        node: ServerId,
        life: u64,
    },
}

impl World {
    pub(crate) fn schedule(&mut self, at: u64, event: Event) {
        let spare = || self.spare.pop().unwrap_or_default();
        self.events.entry(at).or_insert_with(spare).push_back(event);
    }

    /// Removes and returns the next event, unless it is later than `until`.
    fn next_event(&mut self, until: u64) -> Option<Event> {
        let mut first = self.events.first_entry().filter(|e| *e.key() <= until)?;
        self.now = *first.key();
        let event = first.get_mut().pop_front();
        if first.get().is_empty() {
            self.spare.push(first.remove());
        }
        event
    }

    /// Runs until the given time, or until `done` returns true.
    pub(crate) fn run_until(&mut self, until: u64, done: impl Fn(&Self) -> bool) -> bool {
        while !done(self) {
            let Some(event) = self.next_event(until) else {
                self.now = until;
                return done(self);
            };
            self.handle(event);
        }
        true
    }

    pub(crate) fn run_for(&mut self, ms: u64) {
        self.run_until(self.now + ms, |_| false);
    }

    /// The server that an event is for.
    fn concerns(&self, event: &Event) -> Option<ServerId> {
        match event {
            Event::Input { node, .. }
            | Event::Vote { node, .. }
            | Event::Snapshot { node, .. }
            | Event::Tick { node, .. }
            | Event::Flush { node, .. }
            | Event::SaveIdentity { node, .. }
            | Event::EndTurn { node, .. }
            | Event::Chunk { node, .. } => Some(*node),
            Event::DialArrives { to, .. } => Some(*to),
            Event::ToServer { id, .. } | Event::Serve { id } => {
                self.connections.get(id).map(|connection| connection.node)
            }
            Event::ToClient { .. } | Event::Wake { .. } | Event::Resume { .. } => None,
        }
    }

    pub(crate) fn handle(&mut self, event: Event) {
        let stopped = self.concerns(&event).and_then(|id| {
            let node = self.nodes.get_mut(&id)?;
            node.is_paused.then_some(node)
        });
        match stopped {
            Some(node) => node.deferred.push_back(event),
            None => match event {
                Event::Input {
                    node,
                    life,
                    input: Input::Packet { link, packet },
                } if link.is_dialled() => self.read_link((node, life, link), packet),
                event => self.carry_out(event),
            },
        }
    }

    /// A learner reads a packet together with the proposals and commits that arrive right behind
    /// it.
    fn read_link(&mut self, end: (ServerId, u64, LinkId), first: Packet) {
        let mut packets = vec![first];
        while let Some(packet) = self.take_broadcast(end) {
            packets.push(packet);
        }
        let ((id, life, link), mut packets) = (end, packets.into_iter());
        while self.lives(id, life)
            && let Some(input) = self.peer(id).next_input(link, &mut packets)
        {
            self.counts.batches += u64::from(matches!(input, Input::Batch { .. }));
            self.step(id, input);
        }
    }

    /// Removes a server's next event of this millisecond, if that is a proposal or a commit on this
    /// link.
    fn take_broadcast(&mut self, end: (ServerId, u64, LinkId)) -> Option<Packet> {
        let mut due = self.events.get(&self.now)?.iter().enumerate();
        let (place, event) = due.find(|(_, it)| self.concerns(it) == Some(end.0))?;
        let Event::Input {
            node,
            life,
            input: Input::Packet { link, packet },
        } = event
        else {
            return None;
        };
        let is_broadcast = matches!(
            packet,
            Packet::Proposal(_) | Packet::Commit(_) | Packet::Flushed(_) | Packet::Inform(_)
        );
        let packet = (is_broadcast && (*node, *life, *link) == end).then(|| packet.clone())?;
        let due = self.events.get_mut(&self.now)?;
        due.remove(place);
        if due.is_empty() {
            self.events.remove(&self.now);
        }
        Some(packet)
    }

    /// Pauses a server. When it resumes, it gets everything that arrived meanwhile.
    pub(crate) fn pause(&mut self, id: ServerId, ms: u64) {
        let node = self.nodes.get_mut(&id).unwrap();
        if node.server.is_none() || node.is_paused {
            return;
        }
        node.is_paused = true;
        let life = node.life;
        self.note(|| format!("pause {id} for {ms} ms"));
        self.schedule(self.now + ms, Event::Resume { node: id, life });
    }

    fn resume(&mut self, id: ServerId, life: u64) {
        if !self.lives(id, life) || !self.nodes[&id].is_paused {
            return;
        }
        self.note(|| format!("resume {id}"));
        let node = self.nodes.get_mut(&id).unwrap();
        node.is_paused = false;
        // It may check the clock first or read its messages first. Try both.
        let reads_first = self.now % 2 == 1;
        if !reads_first {
            self.tick_now(id, life);
        }
        while self.lives(id, life)
            && let Some(event) = self.nodes.get_mut(&id).unwrap().deferred.pop_front()
        {
            self.carry_out(event);
        }
        if reads_first && self.lives(id, life) {
            self.tick_now(id, life);
        }
    }

    fn tick_now(&mut self, id: ServerId, life: u64) {
        self.nodes.get_mut(&id).unwrap().tick_at = self.now;
        self.carry_out(Event::Tick { node: id, life });
    }

    /// Resumes a paused server.
    pub(crate) fn go_on(&mut self, id: ServerId) {
        let node = &self.nodes[&id];
        if node.is_paused {
            self.resume(id, node.life);
        }
    }

    fn carry_out(&mut self, event: Event) {
        match event {
            Event::Input { node, life, input } => {
                if self.lives(node, life) {
                    self.step(node, input);
                }
            }
            Event::Vote {
                node,
                life,
                connection,
                input,
            } => {
                let Input::Notification { from, .. } = &input else {
                    return;
                };
                if self.lives(node, life) && self.net.connection(*from, node) == connection {
                    self.step(node, input);
                }
            }
            Event::Snapshot {
                node,
                life,
                link,
                image,
            } => {
                if self.lives(node, life) {
                    self.snapshot_arrives(node, link, image);
                }
            }
            Event::Tick { node, life } => {
                let is_due = self.lives(node, life) && self.nodes[&node].tick_at == self.now;
                if is_due && !self.nodes[&node].is_busy {
                    self.step(node, Input::Tick);
                }
            }
            Event::Flush { node, life } => {
                if self.lives(node, life) {
                    self.flush(node);
                }
            }
            Event::SaveIdentity { node, life } => self.save_identity(node, life),
            Event::DialArrives {
                from,
                life,
                to,
                link,
            } => self.accept(from, life, to, link),
            Event::EndTurn { node, life } => {
                if self.lives(node, life) {
                    self.end_batch(node);
                }
            }
            Event::Chunk { node, life } => {
                if self.lives(node, life) {
                    self.chunk(node, life);
                }
            }
            Event::ToServer { id, message } => self.server_hears(id, message),
            Event::ToClient {
                client,
                id,
                message,
            } => self.client_hears(client, id, message),
            Event::Serve { id } => self.serve(id),
            Event::Wake { client } => self.wake(client),
            Event::Resume { node, life } => self.resume(node, life),
        }
    }

    fn save_identity(&mut self, id: ServerId, life: u64) {
        if !self.lives(id, life) {
            return;
        }
        match self.nodes.get_mut(&id).unwrap().disk.save_identity() {
            Some(saved) => self.step(id, Input::IdentityNoted(Box::new(saved))),
            None => {
                let at = self.now + node_core::limits::IDENTITY_RETRY_MS;
                self.schedule(at, Event::SaveIdentity { node: id, life });
            }
        }
    }

    fn snapshot_arrives(&mut self, id: ServerId, link: LinkId, image: Image) {
        let zxid = image.zxid;
        let packet = Packet::Snap(zxid);
        self.step(id, Input::Packet { link, packet });
        let mut tree = image.restore(&mut self.rng);
        self.damage_snapshot(id, &mut tree.replica);
        let config = config_in(tree.replica.tree());
        let is_kin = self.is_up(id) && self.peer(id).learns_from_kin();
        let node = self.nodes.get_mut(&id).unwrap();
        let input = match node.standby {
            Standby::Following
                if let Some(path) = node
                    .tree
                    .replica
                    .tree()
                    .lost_in(tree.replica.tree(), is_kin) =>
            {
                Input::SnapshotLacks { link, path }
            }
            _ => Input::SnapshotReceived { link, zxid, config },
        };
        node.received.insert(link, tree);
        self.step(id, input);
    }
}
