//! The conduct of a peer while its disk accepts no writes.

use super::{Role, Roles};
use crate::peer::cause::LeaveCause;
use crate::peer::core::Context;
use crate::peer::effect::Leave;

impl Roles {
    pub(super) fn disk_blocked(
        &mut self,
        cx: &mut Context<'_>,
        blocked: bool,
    ) -> Result<(), Leave> {
        cx.core.disk_blocked = blocked;
        match &mut self.current {
            Role::Leading(leader) if leader.is_established() => {
                leader.hand_over_if_blocked(cx.now, cx.core)
            }
            Role::Leading(_) if cx.core.waits_for_log() => {
                Err(Leave::look(LeaveCause::Disk, "the disk is blocked"))
            }
            Role::Following(learner) | Role::Observing(learner)
                if !learner.is_broadcasting() && cx.core.waits_for_log() =>
            {
                Err(Leave::look(LeaveCause::Disk, "the disk is blocked"))
            }
            Role::Looking(_) if cx.core.waits_for_log() => {
                self.look(cx, "the disk is blocked".into());
                Ok(())
            }
            Role::Calling(_) if cx.core.waits_for_log() => {
                Err(Leave::look(LeaveCause::Disk, "the disk is blocked"))
            }
            Role::Settling => {
                self.settle(cx);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Leaves the leader, or gives up leading, so that no more data comes until the disk has caught
    /// up.
    pub(super) fn disk_overrun(&self, cx: &Context<'_>) -> Result<(), Leave> {
        let waits = matches!(
            self.current,
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted
        );
        match cx.core.disk_blocked && !waits {
            true => Err(Leave::look(
                LeaveCause::Disk,
                "too much data is queued for the disk",
            )),
            false => Ok(()),
        }
    }

    /// Looks for a leader again once the log has caught up.
    pub(super) fn settle(&mut self, cx: &mut Context<'_>) {
        if !cx.core.waits_for_log() {
            self.look(cx, "the log has caught up".into());
        }
    }
}
