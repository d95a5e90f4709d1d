//! A queue in which sessions take turns: each has one request in a round.
//!
//! One client can queue minutes of work for the leader. In the order of arrival, all others would wait that long.

use std::collections::BTreeMap;

use foldhash::HashMap;
use node_core::peer::effect::LinkId;
use node_core::zxid::SessionId;

/// The queue; see the module. The items of one session keep their order.
pub(super) struct FairQueue<T> {
    /// Sorted by round, and then by arrival.
    items: BTreeMap<(u64, u64), (SessionId, T)>,
    arrivals: u64,
    /// The round of the item that was taken last.
    round: u64,
    /// The round of each session's last item, until that round has begun for it.
    last: HashMap<SessionId, u64>,
    /// The round of each learner's last item that must keep its order.
    last_in_order: BTreeMap<LinkId, u64>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            items: BTreeMap::new(),
            arrivals: 0,
            round: 0,
            last: HashMap::default(),
            last_in_order: BTreeMap::new(),
        }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Adds an item that takes its session's next turn.
    pub(super) fn push(&mut self, session: SessionId, item: T) {
        self.insert(self.last_round(session) + 1, session, item);
    }

    /// Adds a handshake. It uses up no turn, because anyone can name any session, and all new clients name the same.
    pub(super) fn push_handshake(&mut self, session: SessionId, item: T) {
        self.insert(self.last_round(session).max(self.round + 1), session, item);
    }

    /// Adds an item that belongs to no session. Such items keep their order.
    pub(super) fn push_to_next_round(&mut self, item: T) {
        self.push_handshake(SessionId(0), item);
    }

    /// Adds an item that also stays behind all that were added in this way for the same learner.
    pub(super) fn push_in_order(&mut self, link: LinkId, session: SessionId, item: T) {
        self.last_in_order.retain(|_, round| *round > self.round);
        let earlier = self.last_in_order.get(&link).copied().unwrap_or_default();
        let round = earlier.max(self.last_round(session) + 1);
        self.last_in_order.insert(link, round);
        self.insert(round, session, item);
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let ((round, _), (session, item)) = self.items.pop_first()?;
        self.round = round;
        if self.last_round(session) == round {
            self.last.remove(&session);
        }
        Some(item)
    }

    fn last_round(&self, session: SessionId) -> u64 {
        self.last.get(&session).copied().unwrap_or(self.round)
    }

    fn insert(&mut self, round: u64, session: SessionId, item: T) {
        self.arrivals += 1;
        self.last.insert(session, round);
        self.items.insert((round, self.arrivals), (session, item));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_take_turns_but_each_session_and_an_apache_learner_keep_their_order() {
        let [a, b, c] = [1, 2, 3].map(SessionId);
        let mut queue = FairQueue::default();
        queue.push(a, "a1");
        queue.push_in_order(LinkId::accepted(1), a, "a2");
        queue.push_handshake(a, "a3");
        queue.push_in_order(LinkId::accepted(1), b, "b1");
        queue.push(b, "b2");
        queue.push_in_order(LinkId::accepted(2), c, "c1");
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, ["a1", "c1", "a2", "a3", "b1", "b2"]);
        assert!(queue.last.is_empty());
    }
}
