//! The proposals and commits that have arrived together. A learner that only follows takes them in
//! one step.

use super::{Peer, Role, Roles};
use crate::limits;
use crate::peer::core::Context;
use crate::peer::effect::{Input, Leave, LinkId};
use crate::peer::zab::observer_master::ObserverMaster;
use crate::proto::quorum::Packet;

impl Peer {
    /// Makes one input of the next packets of a link: a batch if possible, and otherwise the first
    /// alone. It must be the peer's next input.
    pub fn next_input(
        &self,
        link: LinkId,
        packets: &mut std::vec::IntoIter<Packet>,
    ) -> Option<Input> {
        let fitting = match self.takes_batches_of(link) {
            true => packets
                .as_slice()
                .iter()
                .take(limits::BATCH_PACKETS)
                .take_while(|it| is_routine(it))
                .count(),
            false => 0,
        };
        if fitting < 2 {
            return packets.next().map(|packet| Input::Packet { link, packet });
        }
        let packets = packets.take(fitting).collect();
        Some(Input::Batch { link, packets })
    }

    /// An observer master looks at each packet, and so does a server that waits for its vote. Large
    /// transactions are committed one by one, because each can take milliseconds to decode.
    fn takes_batches_of(&self, link: LinkId) -> bool {
        let (Role::Following(learner) | Role::Observing(learner)) = &self.roles.current else {
            return false;
        };
        learner.link() == link
            && learner.is_broadcasting()
            && self
                .roles
                .observer_master
                .as_ref()
                .is_none_or(ObserverMaster::is_idle)
            && self.core.is_whole()
            && self.core.history.bytes() <= limits::BATCH_HISTORY_BYTES
    }
}

impl Roles {
    pub(super) fn batch(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packets: Vec<Packet>,
    ) -> Result<(), Leave> {
        match &mut self.current {
            Role::Following(learner) | Role::Observing(learner) if learner.link() == link => {
                learner.batch(cx, packets)
            }
            _ => Err(Leave::Halt(format!(
                "a batch from {link:?}, which is not the leader"
            ))),
        }
    }
}

fn is_routine(packet: &Packet) -> bool {
    match packet {
        Packet::Commit(_) | Packet::Flushed(_) => true,
        Packet::Proposal(it) | Packet::Inform(it) => {
            it.data.len() <= limits::UNCOUNTED_BYTES && matches!(it.reconfig(), Ok(None))
        }
        _ => false,
    }
}
