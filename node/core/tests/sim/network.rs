//! The network between servers: delays, partitions and broken connections.

use std::collections::{BTreeMap, BTreeSet};

use node_core::peer::effect::{HOME, Input, LinkId};
use node_core::proto::client::OpCode;
use node_core::proto::election::Notification;
use node_core::proto::quorum::Packet;
use node_core::zxid::ServerId;

use crate::world::events::Event;
use crate::world::{End, World};

/// The most votes that one server may send another in a second.
const VOTES_A_SECOND: u32 = 100;

/// The two ports that servers use, which can fail together or separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Port {
    Election,
    Quorum,
}

/// One direction between two servers, on one port.
type Way = (ServerId, ServerId, Port);

/// The network's faults and the messages in flight.
#[derive(Default)]
pub(crate) struct Network {
    /// Directions in which no message arrives.
    blocked: BTreeSet<Way>,
    /// Directions in which new connections are refused. Open ones stay.
    refused: BTreeSet<Way>,
    /// Directions with an extra delay of up to this many milliseconds.
    pub(crate) slow: BTreeMap<(ServerId, ServerId), u64>,
    /// True if some connections and votes arrive twice.
    pub(crate) duplicates: bool,
    /// The arrival time of the last message in each direction. Messages do not overtake each other.
    arrivals: BTreeMap<Way, u64>,
    /// How often each election connection was cut. Votes in flight are then lost.
    cuts: BTreeMap<(ServerId, ServerId), u64>,
    /// The last second in which a server sent another votes, and how many.
    votes_sent: BTreeMap<(ServerId, ServerId), (u64, u32)>,
    /// The last vote that a server sent another, and in which of its lives.
    last_votes: BTreeMap<(ServerId, ServerId), (u64, Notification)>,
}

impl Network {
    /// Blocks all messages from one server to the other.
    pub(crate) fn block(&mut self, from: ServerId, to: ServerId) {
        self.block_port(from, to, Port::Election);
        self.block_port(from, to, Port::Quorum);
    }

    pub(crate) fn block_both(&mut self, a: ServerId, b: ServerId) {
        self.block(a, b);
        self.block(b, a);
    }

    pub(crate) fn block_port(&mut self, from: ServerId, to: ServerId, port: Port) {
        self.blocked.insert((from, to, port));
    }

    /// Refuses new connections from one server to a port of the other.
    pub(crate) fn refuse(&mut self, from: ServerId, to: ServerId, port: Port) {
        self.refused.insert((from, to, port));
    }

    /// Delays all messages on a port until `until`. They stay in order.
    pub(crate) fn stall(&mut self, from: ServerId, to: ServerId, port: Port, until: u64) {
        self.arrivals.insert((from, to, port), until);
    }

    /// Removes all faults.
    pub(crate) fn heal(&mut self) {
        self.blocked.clear();
        self.refused.clear();
        self.slow.clear();
        self.duplicates = false;
    }

    /// The number of the current election connection.
    pub(crate) fn connection(&self, from: ServerId, to: ServerId) -> u64 {
        self.cuts.get(&(from, to)).copied().unwrap_or(0)
    }
}

impl World {
    /// When the leader takes a client's request that arrives at `at`. In a busy driver, other
    /// packets and the requests of other sessions overtake it. Syncs keep their order only among
    /// themselves. All requests of an Apache learner keep theirs.
    pub(crate) fn turn_of(&mut self, end: End, packet: &Packet, at: u64) -> u64 {
        let is_apache = self.owed.of_apache.contains(&end.0);
        let orders: &[_] = match packet {
            Packet::Request(request) if is_apache => &[(end, Some(request.session)), (end, None)],
            Packet::Request(request) if request.op == OpCode::Sync as i32 => &[(end, None)],
            Packet::Request(request) => &[(end, Some(request.session))],
            Packet::Revalidate(wanted, _) => &[(end, Some(wanted.session))],
            _ => return at,
        };
        let at = at + 10 * u64::from(self.rng.one_in(8));
        let earlier = orders.iter().filter_map(|it| self.last_requests.get(it));
        let at = earlier.copied().fold(at, u64::max);
        self.last_requests.extend(orders.iter().map(|it| (*it, at)));
        at
    }

    /// True if messages from one server arrive at the other.
    fn connected(&self, from: ServerId, to: ServerId, port: Port) -> bool {
        self.is_up(from) && self.is_up(to) && !self.net.blocked.contains(&(from, to, port))
    }

    /// True if votes arrive: there is a connection, or the server with the greater id can open one.
    fn hears(&self, from: ServerId, to: ServerId) -> bool {
        let call = (from.max(to), from.min(to), Port::Election);
        let knows = |a: ServerId, b: ServerId| self.nodes[&a].reported_up.contains(&b);
        self.connected(from, to, Port::Election)
            && (!self.net.refused.contains(&call) || knows(from, to) && knows(to, from))
    }

    /// Tells the servers which election connections came up or broke.
    pub(crate) fn update_election_links(&mut self) {
        for a in self.ids() {
            for b in self.ids() {
                if a == b || !self.is_up(a) {
                    continue;
                }
                // A connection needs both directions.
                let up = self.hears(a, b) && self.hears(b, a);
                if up == self.nodes[&a].reported_up.contains(&b) {
                    continue;
                }
                let node = self.nodes.get_mut(&a).unwrap();
                if up {
                    node.reported_up.insert(b);
                } else {
                    node.reported_up.remove(&b);
                }
                let life = node.life;
                let at = self.arrival(b, a, Port::Election);
                self.schedule(
                    at,
                    Event::Input {
                        node: a,
                        life,
                        input: Input::ElectionLink { peer: b, up },
                    },
                );
                if up {
                    self.repeat_last_vote(b, a);
                }
            }
        }
    }

    /// Breaks the election connection between two servers. It is opened again.
    pub(crate) fn cut_election(&mut self, a: ServerId, b: ServerId) {
        for (at, peer) in [(a, b), (b, a)] {
            let node = self.nodes.get_mut(&at).unwrap();
            if node.reported_up.remove(&peer) {
                let life = node.life;
                let input = Input::ElectionLink { peer, up: false };
                let event = Event::Input {
                    node: at,
                    life,
                    input,
                };
                self.schedule(self.now + 1, event);
            }
        }
        for way in [(a, b), (b, a)] {
            *self.net.cuts.entry(way).or_default() += 1;
        }
    }

    /// Cuts all quorum connections between two servers.
    pub(crate) fn cut(&mut self, a: ServerId, b: ServerId) {
        let ends: Vec<End> = self
            .ends
            .iter()
            .filter(|(x, y)| (x.0, y.0) == (a, b))
            .map(|(end, _)| *end)
            .collect();
        for end in ends {
            let back = self.ends[&end];
            self.hang_up(back);
            // The other end may have been dead before.
            self.ends.remove(&end);
            self.deliver_now(end, Input::LinkDown(end.2));
        }
    }

    /// Closes one end. The other end learns of it after everything that was sent, unless the
    /// direction is blocked.
    pub(crate) fn hang_up(&mut self, end: End) {
        if let Some(other) = self.ends.remove(&end) {
            self.ends.remove(&other);
            if !self.net.blocked.contains(&(end.0, other.0, Port::Quorum)) {
                let at = self.arrival_at(end.0, other);
                self.schedule(
                    at,
                    Event::Input {
                        node: other.0,
                        life: other.1,
                        input: Input::LinkDown(other.2),
                    },
                );
            }
        }
    }

    pub(crate) fn deliver_now(&mut self, end: End, input: Input) {
        let at = self.now + 1;
        self.schedule(
            at,
            Event::Input {
                node: end.0,
                life: end.1,
                input,
            },
        );
    }

    pub(crate) fn arrival(&mut self, from: ServerId, to: ServerId, port: Port) -> u64 {
        let delay = match self.steady {
            true => 1,
            false if self.rng.one_in(20) => self.rng.range(5, 60),
            false => self.rng.range(1, 5),
        };
        let slow = self.net.slow.get(&(from, to)).copied();
        let delay = delay + slow.map_or(0, |ms| self.rng.range(ms / 2, ms + 1));
        let last = self.net.arrivals.entry((from, to, port)).or_default();
        *last = (*last).max(self.now + delay);
        *last
    }

    pub(crate) fn dial(&mut self, from: ServerId, life: u64, to: ServerId, link: LinkId) {
        let to = if to == HOME { self.balance() } else { to };
        let at = self.arrival(from, to, Port::Quorum);
        let is_twice = self.net.duplicates && self.rng.one_in(2);
        for time in 0..=u64::from(is_twice) {
            let event = Event::DialArrives {
                from,
                life,
                to,
                link,
            };
            self.schedule(at + time * 3, event);
        }
    }

    pub(crate) fn accept(&mut self, from: ServerId, life: u64, to: ServerId, link: LinkId) {
        if !self.lives(from, life) {
            return;
        }
        let works = |a, b| self.connected(a, b, Port::Quorum);
        let is_refused = self.net.refused.contains(&(from, to, Port::Quorum));
        if is_refused || !works(from, to) || !works(to, from) {
            // If the connection arrived twice and only this copy is refused, the first one stays
            // open.
            if !self.ends.contains_key(&(from, life, link)) {
                self.tell(from, life, Input::LinkDown(link));
            }
            return;
        }
        let is_of_site = self.peer(from).is_site();
        let node = self.nodes.get_mut(&to).unwrap();
        node.links_accepted += 1;
        let accepted = LinkId::accepted(node.links_accepted);
        let accepted = if link.is_via_master() {
            accepted.via_master()
        } else if is_of_site {
            accepted.of_site()
        } else {
            accepted
        };
        let (here, there) = ((from, life, link), (to, node.life, accepted));
        // If the connection arrived twice, the first copy is dead from now on.
        if let Some(first) = self.ends.insert(here, there) {
            self.ends.remove(&first);
        }
        self.ends.insert(there, here);
        self.step(to, Input::LinkUp(there.2));
        self.tell(from, life, Input::LinkUp(link));
    }

    /// Passes an input to a server now, or when it resumes.
    fn tell(&mut self, node: ServerId, life: u64, input: Input) {
        self.handle(Event::Input { node, life, input });
    }

    /// Sends a vote. Fails if one server sends another too many in a second.
    pub(crate) fn vote(&mut self, from: ServerId, to: ServerId, notification: Notification) {
        let now = self.now;
        let count = self.net.votes_sent.entry((from, to)).or_default();
        if count.0 != now / 1000 {
            *count = (now / 1000, 0);
        }
        count.1 += 1;
        assert!(count.1 < VOTES_A_SECOND, "{from} floods {to} with votes");
        let said = (self.nodes[&from].life, notification.clone());
        self.net.last_votes.insert((from, to), said);
        let times = match self.net.duplicates && self.rng.one_in(4) {
            true => 2,
            false => 1,
        };
        for _ in 0..times {
            let at = self.arrival(from, to, Port::Election);
            if self.hears(from, to) {
                self.deliver_vote(at, from, to, notification.clone());
            }
        }
    }

    fn deliver_vote(&mut self, at: u64, from: ServerId, to: ServerId, notification: Notification) {
        let event = Event::Vote {
            node: to,
            life: self.nodes[&to].life,
            connection: self.net.connection(from, to),
            input: Input::Notification { from, notification },
        };
        self.schedule(at, event);
    }

    /// Apache's servers start each connection by resending their last vote, however old it is.
    fn repeat_last_vote(&mut self, from: ServerId, to: ServerId) {
        let life = self.nodes[&from].life;
        let last = self.net.last_votes.get(&(from, to));
        if let Some((_, vote)) = last.filter(|(when, _)| *when == life && !self.steady) {
            let vote = vote.clone();
            let at = self.arrival(from, to, Port::Election);
            self.deliver_vote(at, from, to, vote);
        }
    }

    /// Finds a connection that one end keeps open although the other end is gone. Returns both
    /// servers.
    pub(crate) fn dead_connection(&self) -> Option<(ServerId, ServerId)> {
        let mut live = self.ends.iter().filter(|(end, _)| self.lives(end.0, end.1));
        let (end, other) = live.find(|(_, other)| !self.ends.contains_key(other))?;
        Some((end.0, other.0))
    }

    /// The learner that a leader or an observer master serves on this connection.
    pub(crate) fn learner_at(&self, end: End) -> Option<ServerId> {
        match end.2.is_via_master() || end.2.is_of_site() {
            true => self.ends.get(&end).map(|other| other.0),
            false => self.peer(end.0).learner_of(end.2),
        }
    }

    /// The other end of a connection. A connection that has lost a message is dead.
    pub(crate) fn route(&mut self, end: End) -> Option<End> {
        let other = *self.ends.get(&end)?;
        if self.net.blocked.contains(&(end.0, other.0, Port::Quorum)) {
            self.ends.remove(&end);
            return None;
        }
        Some(other)
    }
}
