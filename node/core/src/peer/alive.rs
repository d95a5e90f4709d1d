//! Tells a slow server from a dead one.
//!
//! Pings share their connection with everything else. Suppose leader 3 sends a proposal that takes
//! four seconds on the wire. Server 1 sees its bytes arrive, but gets no ping to answer, so the
//! leader would hear nothing. And a server that flushes an epoch neither pings nor answers. In both
//! cases it sends ALIVE. That only puts off the moment at which it is given up: it answers no
//! round, and renews no lease. A frozen process sends none. `zab/learner/trickle` bounds how long a
//! leader may be slow.

use super::{Peer, Role, Roles};
use crate::peer::core::Context;
use crate::peer::effect::{Leave, LinkId};
use crate::proto::election::Notification;
use crate::proto::quorum::Packet;
use crate::zxid::ServerId;

impl Peer {
    /// The connections on which [`Packet::Alive`] is understood. A caller that waits for its disk
    /// cannot step the peer, and sends it itself.
    #[must_use]
    pub fn links_for_alive(&self) -> Vec<LinkId> {
        self.roles.links_for_alive()
    }
}

impl Roles {
    /// Bytes arrive without a ping. If they are the leader's, both it and this server's observers
    /// wait for that ping's effect.
    pub(super) fn pass_on_life(&self, cx: &mut Context<'_>, from: LinkId) {
        if matches!(&self.current, Role::Following(it) | Role::Observing(it) if it.link() == from) {
            for link in self.links_for_alive() {
                cx.effects.send(link, Packet::Alive);
            }
        }
    }

    pub(super) fn arrived(&mut self, cx: &mut Context<'_>, link: LinkId, bytes: usize) {
        if let Role::Following(learner) = &mut self.current {
            learner.arrived(cx, link, bytes);
        }
    }

    pub(super) fn probe_answered(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
    ) -> Result<(), Leave> {
        match &mut self.current {
            Role::Following(learner) => learner.probe_answered(cx, from),
            _ => Ok(()),
        }
    }

    /// A vote can show that a leader which is still heard is of no use.
    pub(super) fn doubt_leader(
        &self,
        cx: &Context<'_>,
        from: ServerId,
        n: &Notification,
    ) -> Result<(), Leave> {
        match &self.current {
            Role::Following(learner) => {
                learner.leave_if_deposed(cx, from, n)?;
                learner.leave_if_stalled(cx.core, from, n)
            }
            _ => Ok(()),
        }
    }

    fn links_for_alive(&self) -> Vec<LinkId> {
        let own = match &self.current {
            Role::Leading(leader) => leader.feature_levels().collect(),
            Role::Following(learner) | Role::Observing(learner) if learner.is_answered() => {
                vec![(learner.link(), learner.feature_level)]
            }
            _ => Vec::new(),
        };
        let observers = self
            .observer_master
            .iter()
            .flat_map(|master| master.feature_levels());
        let all = own.into_iter().chain(observers);
        all.filter_map(|(link, feature_level)| feature_level.is_extended().then_some(link))
            .collect()
    }
}
