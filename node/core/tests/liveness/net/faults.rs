//! Faults of the network, and servers that are suspended.

use std::collections::VecDeque;

use node_core::peer::effect::Input;
use node_core::proto::quorum::{Packet, Proposal};
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::zxid::ServerId;

use super::{End, NOTICED_MS, Net, What};

impl Net {
    /// Delays what one server sends to the other, as if a packet was lost and sent again.
    pub(crate) fn stall(&mut self, from: ServerId, to: ServerId, ms: u64) {
        let at = self.arrivals.entry((from, to)).or_default();
        *at = (self.now + ms).max(*at);
    }

    /// Resets the quorum connections between two servers. New ones work.
    pub(crate) fn reset(&mut self, a: ServerId, b: ServerId) {
        let between = |(x, y): (&End, &End)| (x.0, y.0) == (a, b);
        let ends = self.links.iter().filter(|(x, y)| between((x, y)));
        let ends: Vec<(End, End)> = ends.map(|(x, y)| (*x, *y)).collect();
        for (x, y) in ends {
            for end in [x, y] {
                self.links.remove(&end);
                self.at(1, end.0, What::Input(Input::LinkDown(end.1)));
            }
        }
    }

    /// A server notices that its quorum connection to another one is broken. The other server does
    /// not.
    pub(crate) fn hangs_up(&mut self, id: ServerId, other: ServerId) {
        let mut ends = self.links.iter();
        let end = ends.find(|(x, y)| (x.0, y.0) == (id, other));
        let link = end.unwrap().0.1;
        self.at(1, id, What::Input(Input::LinkDown(link)));
    }

    /// Blocks all messages from one server to the other.
    pub(crate) fn block(&mut self, from: ServerId, to: ServerId) {
        let worked = self.both_ways(from, to);
        self.blocked.insert((from, to));
        if worked {
            self.tell_link(from, to, false, NOTICED_MS);
        }
    }

    /// Unblocks both directions between two servers.
    pub(crate) fn heal(&mut self, a: ServerId, b: ServerId) {
        self.blocked.remove(&(a, b));
        self.blocked.remove(&(b, a));
        self.tell_link(a, b, true, 1);
    }

    pub(crate) fn block_both(&mut self, a: ServerId, b: ServerId) {
        self.block(a, b);
        self.block(b, a);
    }

    pub(super) fn tell_link(&mut self, a: ServerId, b: ServerId, up: bool, after_ms: u64) {
        self.at(
            after_ms,
            a,
            What::Input(Input::ElectionLink { peer: b, up }),
        );
        self.at(
            after_ms,
            b,
            What::Input(Input::ElectionLink { peer: a, up }),
        );
    }

    /// Suspends a server, like SIGSTOP.
    pub(crate) fn stop(&mut self, id: ServerId) {
        self.servers
            .get_mut(&id)
            .unwrap()
            .asleep
            .get_or_insert_default();
    }

    /// Resumes a server, like SIGCONT. Its timers fire before it has read what arrived.
    pub(crate) fn resume(&mut self, id: ServerId) {
        let server = self.servers.get_mut(&id).unwrap();
        server.only_reads = false;
        let inbox = server.asleep.take();
        let held = std::mem::take(&mut server.held);
        let mut inputs = VecDeque::new();
        self.carry_out(id, held, &mut inputs);
        inputs.push_back(Input::Tick);
        inputs.extend(inbox.unwrap_or_default());
        for input in inputs {
            self.arrive(id, input);
        }
    }

    /// From now on, a suspended server wakes only for short moments, in which it reads what has
    /// arrived. Its timers do not fire.
    pub(crate) fn wake_to_read(&mut self, id: ServerId) {
        let server = self.servers.get_mut(&id).unwrap();
        server.only_reads = true;
        let inbox = server.asleep.take();
        // Apache's leaders count their followers only when a timer fires.
        let is_apache = self.of_apache.contains(&id);
        let counts = |input: &Input| !is_apache || !matches!(input, Input::LinkDown(_));
        let inbox = inbox.into_iter().flatten().filter(counts);
        inbox.for_each(|input| self.step(id, input));
    }

    /// Suspends a server for a while.
    pub(crate) fn stop_for(&mut self, id: ServerId, ms: u64) {
        self.stop(id);
        self.at(ms, id, What::Wake);
    }

    /// Turns a forwarded request into a proposal, as a member does: a write that fails is
    /// committed, too. Other inputs pass.
    pub(super) fn check_request(&self, id: ServerId, input: Input) -> Option<Input> {
        let peer = self.servers[&id].peer.as_ref()?;
        let request = match input {
            Input::Packet {
                link,
                packet: Packet::Request(request),
            } if peer.takes_requests_of(link) => request,
            other => return Some(other),
        };
        let zxid = peer.next_zxid()?;
        let txn = Txn::Error { code: 0 };
        let data = TxnEntry::new(request.session, request.xid, zxid, 0, txn).encode();
        Some(Input::Propose(Proposal { zxid, data }))
    }
}
