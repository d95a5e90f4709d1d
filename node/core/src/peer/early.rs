//! Learners that connect before this server knows that it leads. They have heard the result of the
//! election first.

use std::collections::BTreeMap;

use crate::peer::effect::LinkId;
use crate::proto::quorum::Packet;
use crate::zxid::Time;

/// The most learners that may wait.
const MAX: usize = 64;

/// The learners that wait; see the module.
#[derive(Debug, Default)]
pub(super) struct EarlyLearners(BTreeMap<LinkId, Early>);

#[derive(Debug)]
struct Early {
    until: Time,
    packet: Option<Packet>,
}

impl EarlyLearners {
    /// Lets a learner wait until a time. Returns false if too many are waiting.
    pub(super) fn connect(&mut self, link: LinkId, until: Time) -> bool {
        let has_room = self.0.len() < MAX;
        if has_room {
            let packet = None;
            self.0.insert(link, Early { until, packet });
        }
        has_room
    }

    /// Keeps a learner's packet. Returns false if it is a second one: a learner sends only one
    /// before it gets an answer. Its connection must then be closed.
    pub(super) fn packet(&mut self, link: LinkId, packet: Packet) -> bool {
        match self.0.get_mut(&link) {
            Some(early) if early.packet.is_none() => early.packet = Some(packet),
            Some(_) => {
                self.0.remove(&link);
                return false;
            }
            None => {}
        }
        true
    }

    /// Forgets a learner whose connection has ended.
    pub(super) fn disconnect(&mut self, link: LinkId) {
        self.0.remove(&link);
    }

    /// Removes and returns the learners that have waited for too long.
    pub(super) fn overdue(&mut self, now: Time) -> Vec<LinkId> {
        let late = self.0.extract_if(.., |_, early| early.until <= now);
        late.map(|(link, _)| link).collect()
    }

    /// When the first one will have waited for too long.
    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.0.values().map(|early| early.until).min()
    }

    /// Removes and returns all of them, each with its packet.
    pub(super) fn take(&mut self) -> impl Iterator<Item = (LinkId, Option<Packet>)> + use<> {
        let all = std::mem::take(&mut self.0).into_iter();
        all.map(|(link, early)| (link, early.packet))
    }
}
