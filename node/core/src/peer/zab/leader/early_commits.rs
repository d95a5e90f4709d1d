//! Lets a follower commit without waiting for COMMIT, if it is a quorum together with this leader
//! (docs/internals/guarantees.md#early-commits).
//!
//! So a write may be acknowledged to a client while this leader does not know it. Whatever relies
//! on the leader's commits must wait until they have reached what it has announced.

use super::{Leader, Phase};
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Leave, LinkId};
use crate::peer::zab::learner_link::{LearnerLink, LearnerState};
use crate::proto::quorum::Packet;
use crate::zxid::Zxid;

impl Leader {
    /// Tells those followers what is on this server's disk whose ack alone would commit it.
    pub(super) fn announce_flush(&mut self, cx: &mut Context<'_>) {
        let (core, flushed) = (&*cx.core, cx.core.history.flushed());
        let flushed = match mutant!(AnnouncedBeforeFsync) {
            true => core.history.last(),
            false => flushed,
        };
        let is_news = flushed > core.history.applied().max(self.announced);
        if !is_news || core.configs.proposed().is_some() || self.repairs.is_wanted {
            return;
        }
        let completes_quorum = |it: &LearnerLink| {
            let serves = it.state == LearnerState::Active && !it.observer;
            let has = |id| id == core.my_id || id == it.id || mutant!(AnyFollowerCommitsEarly);
            serves && it.feature_level.has_early_commits() && core.configs.is_quorum(has)
        };
        for (link, _) in self.learners.iter().filter(|(_, it)| completes_quorum(it)) {
            self.announced = flushed;
            cx.effects.send(*link, Packet::Flushed(flushed));
        }
    }

    /// The end of what a follower may have committed, if this leader has not.
    pub(super) fn unsettled(&self, core: &PeerCore) -> Option<Zxid> {
        (self.announced > core.history.applied()).then_some(self.announced)
    }

    /// Keeps a learner that has connected from losing what it may have committed early, because its
    /// synchronization ends at this leader's last commit. Its history ends at `last`.
    ///
    /// A follower that returns repeats its last ack, which usually commits all of that. One that
    /// has lost its disk cannot say what it had, so it waits for the others' acks.
    pub(super) fn settle_return(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        last: Zxid,
    ) -> Result<(), Leave> {
        let unsettled = self.unsettled(cx.core);
        let Some(learner) = self.learners.get_mut(&link) else {
            return Ok(());
        };
        let (id, repeated) = (learner.id, learner.early_ack.take());
        let Some(announced) = unsettled.filter(|_| !mutant!(EarlyCommitsAreTakenBack)) else {
            return Ok(());
        };
        let is_ours =
            learner.last_txn.is_some() && learner.last_txn == cx.core.history.txn_at(last);
        let repeated = repeated.filter(|it| is_ours && *it <= last && !learner.observer);
        let may_have_forgotten = learner.observer || last == NO_HISTORY;
        let had = match may_have_forgotten && cx.core.configs.is_voter(id) {
            true => announced,
            false => repeated.unwrap_or(last).min(announced),
        };
        learner.needs_commit = Some(had);
        if let Phase::Broadcast(proposals) = &mut self.phase {
            proposals.ack(id, repeated.unwrap_or_default());
        }
        let committed = self.commit(cx);
        // What is not committed now is about to be truncated.
        if let Phase::Broadcast(proposals) = &mut self.phase {
            proposals.forget(id);
        }
        committed
    }

    /// Goes on with what has waited for this leader's commits.
    pub(super) fn settle(&mut self, cx: &mut Context<'_>) {
        let (applied, mut has_news) = (cx.core.history.applied(), false);
        for learner in self.learners.values_mut() {
            has_news |= learner.needs_commit.take_if(|it| *it <= applied).is_some();
        }
        if has_news {
            self.synchronize_waiting(cx);
        }
        if self.repairs.is_wanted {
            self.ask_for_digests(cx);
        }
    }
}
