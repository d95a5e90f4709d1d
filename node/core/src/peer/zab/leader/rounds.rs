//! Rounds of pings, which prove that this server still leads.
//!
//! A follower that answers a ping had not left this leader when it did. Suppose a question arrives, and then a quorum
//! answers a round that began after it. No other server led yet when the question arrived, so this leader can answer
//! from what it knows.

use super::{Leader, Phase};
use crate::peer::effect::Effect;
use crate::peer::local::{Context, Local};
use crate::peer::zab::lease;

impl Leader {
    /// The number of the next round.
    pub(crate) fn next_round(&self) -> u64 {
        self.round + 1
    }

    /// True if a quorum has answered this round or a later one.
    pub(crate) fn is_answered(&self, local: &Local, round: u64) -> bool {
        let has = |id| self.followers().any(|l| l.id == id && l.round >= round);
        let me = local.my_id;
        local.configs.is_quorum(|id| id == me || has(id))
    }

    /// Asks for a new round soon. It starts when the current one is answered, so that many requests share one.
    pub(crate) fn request_round(&mut self, cx: &mut Context<'_>) {
        self.is_round_requested = true;
        self.ping_if_requested(cx);
    }

    pub(super) fn ping_if_requested(&mut self, cx: &mut Context<'_>) {
        if self.is_round_requested && self.is_answered(cx.local, self.round) {
            self.ping(cx);
        }
    }

    /// Starts a round. It includes learners that are still synchronizing, unless they are Apache's, which do not expect
    /// pings then. So they notice soon if this server hangs.
    pub(super) fn ping(&mut self, cx: &mut Context<'_>) {
        let zxid = match &self.phase {
            Phase::Broadcast(proposals) => {
                self.round += 1;
                proposals.last_proposed()
            }
            // Nobody asks anything yet, so this is no new round.
            _ => cx.local.history.last(),
        };
        self.is_round_requested = false;
        let heard_at = self.by_quorum(cx.local, |l| l.silence.heard_at());
        let quorum_due = heard_at.min(cx.now).after(cx.local.timing.beat_ms());
        let learners = self.learners.iter_mut();
        for (link, learner) in learners.filter(|(_, l)| l.expects_pings()) {
            learner.pings.push_back((self.round, cx.now));
            cx.effects.push(Effect::Send {
                link: *link,
                packet: lease::ping(zxid, learner.overdue_ms(cx.now, quorum_due)),
            });
        }
    }
}
