//! The learners that a leader refuses or drops. Each has its cause.

use super::Leader;
use crate::peer::cause::DropCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Leave, LinkId};
use crate::peer::zab::learner_link::LearnerState;
use crate::proto::quorum::{LearnerInfo, PROTOCOL_VERSION};
use crate::zxid::{Epoch, ServerId, Zxid};

impl Leader {
    /// The reason not to take a learner that introduces itself, if there is one.
    pub(super) fn refusal(
        &mut self,
        cx: &mut Context<'_>,
        observer: bool,
        accepted: Epoch,
        info: &LearnerInfo,
    ) -> Option<DropCause> {
        // With the history, this learner would get a configuration that may not be committed,
        // without knowing the committed one before it. Drop it for now: the next election tells it.
        // Votes may leave out the first version, so a learner that lacks only that is not behind.
        let is_behind = !self.is_established()
            && cx.core.configs.proposed().is_some()
            && info.config_version < cx.core.version_for(info.id);
        if info.protocol < PROTOCOL_VERSION {
            Some(DropCause::Protocol)
        } else if info.feature_level().is_below_floor() {
            Some(DropCause::TooOld)
        } else if let Some(cause) = self.disk_refusal(cx, observer, info) {
            Some(cause)
        } else if cx.core.is_behind_list_of(info, cx.effects) || is_behind {
            Some(DropCause::OtherMembership)
        } else if self.must_wait(cx, info.id, observer) {
            Some(DropCause::Reconfiguring)
        } else if info.id == cx.core.my_id {
            Some(DropCause::SameId)
        } else {
            cx.core
                .is_far_behind(accepted)
                .then_some(DropCause::EpochAhead)
        }
    }

    /// Drops the connections whose time is up.
    pub(super) fn drop_overdue(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        let late = self.unidentified.iter().filter(|(_, at)| **at <= cx.now);
        let mut overdue = Vec::from_iter(late.map(|(link, _)| (*link, DropCause::Silent)));
        for (link, learner) in &self.learners {
            if learner.silent_at <= cx.now || learner.is_mute(cx.now, cx.core) {
                overdue.push((*link, DropCause::Silent));
            } else if learner.gives_up_at(cx.core.history.applied()) <= cx.now {
                overdue.push((*link, learner.cause_of_missing_ack(cx.now, &cx.core.timing)));
            }
        }
        for (link, cause) in overdue {
            if cause != DropCause::NoAck || self.has_quorum_without(cx.core, link) {
                self.drop_link(cx, link, cause)?;
            } else if let Some(learner) = self.learners.get_mut(&link) {
                // Nothing more is committed without it, so a drop could only cost an election.
                learner.excuse_after(Zxid::ZERO, cx.now, cx.core);
            }
        }
        Ok(())
    }

    fn has_quorum_without(&self, core: &PeerCore, link: LinkId) -> bool {
        let left_out = self.learner_of(link);
        let is_active = self.voters(core, |state| state == LearnerState::Active);
        core.configs
            .is_quorum(|id| is_active(id) && Some(id) != left_out)
    }

    /// Lets the time for an ack count from the commit. Otherwise, after a stall of all disks, the
    /// follower that recovers a moment later than the quorum would be overdue at once.
    pub(super) fn excuse_uncommitted(&mut self, cx: &Context<'_>) {
        for learner in self.learners.values_mut() {
            learner.excuse_after(cx.core.history.applied(), cx.now, cx.core);
        }
    }

    pub(super) fn drop_link(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        cause: DropCause,
    ) -> Result<(), Leave> {
        self.turn_away(cx, link, self.learner_of(link), cause)
    }

    /// The same for a connection that may not be among the learners yet.
    pub(super) fn turn_away(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        learner: Option<ServerId>,
        cause: DropCause,
    ) -> Result<(), Leave> {
        cx.effects.push(Effect::Dropped { learner, cause });
        cx.effects.push(Effect::CloseLink(link));
        self.link_down(cx.core, link)
    }
}
