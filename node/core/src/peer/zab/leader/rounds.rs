//! Rounds of pings, which prove that this server still leads.
//!
//! A follower that answers a ping had not left this leader when it did. Suppose a question arrives,
//! and then a quorum answers a round that began after it. No other server led yet when the question
//! arrived, so this leader can answer from what it knows.

use super::{Leader, Phase};
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::LinkId;
use crate::zxid::{ServerId, Time};

impl Leader {
    /// The number of the next round.
    pub(crate) fn next_round(&self) -> u64 {
        self.round + 1
    }

    /// True if a quorum has answered this round or a later one.
    pub(crate) fn is_answered(&self, core: &PeerCore, round: u64) -> bool {
        let has = |id| self.followers().any(|l| l.id == id && l.round >= round);
        let me = core.my_id;
        core.configs.is_quorum(|id| id == me || has(id))
    }

    /// When the last ping that a learner has answered was sent.
    pub(crate) fn asked_at(&self, link: LinkId) -> Time {
        self.learners.get(&link).map_or(Time(0), |l| l.asked_at)
    }

    /// The same, by the learner's id.
    pub(crate) fn asked_at_of(&self, id: ServerId) -> Option<Time> {
        let links = self.learners.values().filter(|l| l.id == id);
        links.map(|l| l.asked_at).max()
    }

    /// Asks for a new round soon. It starts when the current one is answered, so that many requests
    /// share one.
    pub(crate) fn request_round(&mut self, cx: &mut Context<'_>) {
        self.is_round_requested = true;
        self.ping_if_requested(cx);
    }

    pub(super) fn ping_if_requested(&mut self, cx: &mut Context<'_>) {
        if self.is_round_requested && self.is_answered(cx.core, self.round) {
            self.ping(cx);
        }
    }

    /// Starts a round. It includes learners that are still synchronizing, unless they are Apache's,
    /// which do not expect pings then. So they notice soon if this server hangs.
    pub(super) fn ping(&mut self, cx: &mut Context<'_>) {
        // Nobody asks anything before this leader is established, so it needs no new round until
        // then.
        if self.is_established() {
            self.round += 1;
        }
        self.is_round_requested = false;
        self.ping_some(cx, |_| true);
    }

    /// Pings the chosen learners as part of the current round.
    pub(super) fn ping_some(&mut self, cx: &mut Context<'_>, is_chosen: impl Fn(LinkId) -> bool) {
        let zxid = match &self.phase {
            Phase::Broadcast(proposals) => proposals.last_proposed(),
            _ => cx.core.history.last(),
        };
        let (round, followed_at) = (self.round, self.followed_at(cx.core));
        for (&link, learner) in &mut self.learners {
            if is_chosen(link) && learner.expects_pings() {
                let packet = learner.ping(cx.now, &cx.core.timing, (round, zxid), followed_at);
                cx.effects.send(link, packet);
            }
        }
    }

    /// Renews this leader's own lease from the last ping that a quorum has answered.
    pub(crate) fn renew_lease(&self, now: Time, core: &mut PeerCore) {
        if self.is_established() {
            let heard_at = self.followed_at(core).after(core.timing.beat_ms());
            core.leader_heard_at = heard_at.min(now).max(core.leader_heard_at);
        }
    }

    /// Up to this time, no later leader was established: a quorum has answered pings that were sent
    /// then or later.
    pub(super) fn followed_at(&self, core: &PeerCore) -> Time {
        self.by_quorum(core, |l| l.asked_at)
    }
}
