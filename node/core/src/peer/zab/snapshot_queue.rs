//! Lets observers wait their turn for a snapshot.
//!
//! Twenty snapshots that share one link all end late, and take that link from the voters meanwhile.
//! In a queue, the last one ends no later, and the first serves after a tenth of the time. Voters
//! never wait, and neither does an observer that needs no snapshot. Connections are numbered as
//! they arrive, so their order is the queue's.
//!
//! The peer cannot read its log. So before an observer has to wait, the caller is asked if the log
//! has all that it lacks.

use super::learner_link::{LearnerLink, LearnerState, LogCheck};
use super::sync::{logged_diff, needs_snapshot};
use crate::limits;
use crate::peer::core::Context;
use crate::peer::effect::{Effect, LinkId};
use crate::zxid::Zxid;

/// The snapshots that a leader or an observer master may still begin.
pub(crate) struct SnapshotSlots(usize);

impl SnapshotSlots {
    /// What the snapshots for these learners leave.
    pub(crate) fn left_by<'a>(
        cx: &Context<'_>,
        learners: impl Iterator<Item = &'a LearnerLink>,
    ) -> Self {
        let (mut running, mut recent) = (0, 0);
        let loading = learners.filter(|it| {
            it.state == LearnerState::AwaitingNewLeaderAck && it.log_check != LogCheck::Passed
        });
        for since in loading.filter_map(|it| it.snapshot_since) {
            running += 1;
            // One that takes this long is held up by its own link, and must not keep the nearer
            // observers waiting.
            recent += usize::from(cx.now < since.after(cx.core.timing.init_ms()));
        }
        let most = cx.core.options.max_snapshots.unwrap_or(usize::MAX);
        let unhurried = limits::SNAPSHOTS_AT_ONCE.saturating_sub(recent);
        Self(most.saturating_sub(running).min(unhurried))
    }

    /// True if a learner whose history ends at `last_zxid` may be brought up to `committed` now.
    pub(crate) fn admit(
        &mut self,
        cx: &mut Context<'_>,
        (link, learner): (LinkId, &mut LearnerLink),
        (last_zxid, committed): (Zxid, Zxid),
    ) -> bool {
        if learner.log_check == LogCheck::Passed || !needs_snapshot(cx.core, last_zxid, committed) {
            return true;
        }
        // A voter that has lost its disk connects as an observer, and the quorum misses it.
        let is_voter = !learner.observer || cx.core.configs.is_voter(learner.id);
        let is_admitted = is_voter || self.0 > 0;
        self.0 = self.0.saturating_sub(1);
        if !is_admitted
            && learner.log_check == LogCheck::Due
            && let Some(diff) = logged_diff(cx.core, learner, last_zxid)
        {
            learner.log_check = LogCheck::Ordered;
            cx.effects.push(Effect::CheckLog { link, diff });
        }
        is_admitted
    }
}
