//! A queue in which sessions get equal shares of the work (weighted fair queueing).
//!
//! One client can queue minutes of work for the leader. In the order of arrival, all others would
//! wait that long. Taking turns is not enough either: behind 60 clients with a huge `multi` each,
//! every small write would wait for seconds. So each item is due when it would be done if all
//! sessions were served at once, and the one that is due first comes next.

use std::collections::BTreeMap;

use foldhash::HashMap;
use node_core::peer::effect::LinkId;
use node_core::zxid::SessionId;

/// The queue; see the module. The items of one session keep their order.
pub(super) struct FairQueue<T> {
    /// Boxed, because the map moves its values with every change.
    items: BTreeMap<Place, Box<Entry<T>>>,
    /// The weight of all items.
    weight: u64,
    arrivals: u64,
    /// The work that a session would have had done by now if it had always been waiting. No item is
    /// due earlier.
    share: u64,
    /// The place of the last item of each session that has any.
    last: HashMap<SessionId, Place>,
    /// When each learner's last item is due that must keep its order.
    last_in_order: BTreeMap<LinkId, u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    due: u64,
    arrival: u64,
}

struct Entry<T> {
    session: SessionId,
    weight: u64,
    item: T,
}

/// The work for an item of weight 1. It is large, so that it can be divided among many sessions.
const UNIT: u64 = 1 << 16;

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self {
            items: BTreeMap::new(),
            weight: 0,
            arrivals: 0,
            share: 0,
            last: HashMap::default(),
            last_in_order: BTreeMap::new(),
        }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub(super) fn weight(&self) -> u64 {
        self.weight
    }

    /// The items in the order in which they are due.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.items.values().map(|entry| &entry.item)
    }

    /// Adds an item that takes as long as `weight` small ones.
    pub(super) fn push(&mut self, session: SessionId, weight: u64, item: T) {
        let due = self.done_at(session) + weight * UNIT;
        self.insert(due, session, weight, item);
    }

    /// Adds a handshake. It uses up no share, because anyone can name any session, and all new
    /// clients name the same.
    pub(super) fn push_handshake(&mut self, session: SessionId, item: T) {
        let due = self.done_at(session).max(self.share + UNIT);
        self.insert(due, session, 1, item);
    }

    /// Adds a small item that belongs to no session. Such items keep their order.
    pub(super) fn push_without_session(&mut self, item: T) {
        self.push_handshake(SessionId(0), item);
    }

    /// Adds an item that also stays behind all that were added in this way for the same learner.
    pub(super) fn push_in_order(&mut self, link: LinkId, session: SessionId, weight: u64, item: T) {
        self.last_in_order.retain(|_, due| *due > self.share);
        let earlier = self.last_in_order.get(&link).copied().unwrap_or_default();
        let due = earlier.max(self.done_at(session) + weight * UNIT);
        self.last_in_order.insert(link, due);
        self.insert(due, session, weight, item);
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let (place, entry) = self.items.pop_first()?;
        self.weight -= entry.weight;
        let each = (entry.weight * UNIT).div_ceil(self.last.len() as u64);
        self.share = place.due.min(self.share + each);
        if self.last.get(&entry.session) == Some(&place) {
            self.last.remove(&entry.session);
        }
        Some(entry.item)
    }

    /// When everything of a session is due.
    fn done_at(&self, session: SessionId) -> u64 {
        self.last.get(&session).map_or(self.share, |last| last.due)
    }

    fn insert(&mut self, due: u64, session: SessionId, weight: u64, item: T) {
        self.arrivals += 1;
        self.weight += weight;
        let arrival = self.arrivals;
        let place = Place { due, arrival };
        self.last.insert(session, place);
        let entry = Entry {
            session,
            weight,
            item,
        };
        self.items.insert(place, Box::new(entry));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_take_turns_but_each_session_and_an_apache_learner_keep_their_order() {
        let [a, b, c] = [1, 2, 3].map(SessionId);
        let mut queue = FairQueue::default();
        queue.push(a, 1, "a1");
        queue.push_in_order(LinkId::accepted(1), a, 1, "a2");
        queue.push_handshake(a, "a3");
        queue.push_in_order(LinkId::accepted(1), b, 1, "b1");
        queue.push(b, 1, "b2");
        queue.push_in_order(LinkId::accepted(2), c, 1, "c1");
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, ["a1", "c1", "a2", "a3", "b1", "b2"]);
        assert!(queue.last.is_empty());
    }

    #[test]
    fn a_write_stays_behind_the_handshake_of_its_session() {
        let [a, b] = [1, 2].map(SessionId);
        let mut queue = FairQueue::default();
        queue.push(a, 64, "a1");
        queue.push(b, 64, "b1");
        queue.push_handshake(a, "a2");
        assert_eq!(queue.pop(), Some("a1"));
        queue.push(a, 1, "a3");
        assert_eq!(queue.weight(), 66);
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, ["b1", "a2", "a3"]);
    }

    /// Each heavy item comes from a new session, so none of them has used up anything.
    #[test]
    fn a_light_item_waits_for_few_heavy_ones_whenever_it_comes() {
        let mut heavy = (1..).map(SessionId);
        for before in 0..200 {
            let mut queue = FairQueue::default();
            let mut add = |queue: &mut FairQueue<_>| queue.push(heavy.next().unwrap(), 64, false);
            (0..60).for_each(|_| add(&mut queue));
            for _ in 0..before {
                queue.pop();
                add(&mut queue);
            }
            queue.push(SessionId(-1), 1, true);
            let ahead = std::iter::from_fn(|| queue.pop()).position(|is_light| is_light);
            assert!(ahead < Some(3), "{ahead:?} ahead after {before}");
        }
    }

    #[test]
    fn a_heavy_item_is_not_passed_for_ever() {
        let mut queue = FairQueue::default();
        queue.push(SessionId(-1), 64, true);
        let mut light = (1..).map(SessionId);
        let passed = (0..1_000).position(|_| {
            queue.push(light.next().unwrap(), 1, false);
            queue.pop() == Some(true)
        });
        assert!(passed.is_some_and(|passed| passed <= 2 * 64), "{passed:?}");
    }
}
