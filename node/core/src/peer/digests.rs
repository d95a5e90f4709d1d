//! The inputs about this server's tree, and about its fitness to vouch for another server's repair.

use super::{Role, Roles};
use crate::peer::core::Context;
use crate::peer::effect::{Digests, Effect, Leave};

impl Roles {
    pub(super) fn digests(
        &mut self,
        cx: &mut Context<'_>,
        mut digests: Digests,
    ) -> Result<(), Leave> {
        let copied_to = &mut digests.provenance.copied_to;
        *copied_to = cx.core.copied_to.max(*copied_to);
        // Until then the tree can be ahead, because Apache's snapshots may hold later transactions.
        if self.is_serving()
            && let Some(has_mismatch) = digests.has_mismatch
            && cx.core.noted_mismatch.replace(has_mismatch) != Some(has_mismatch)
            && !mutant!(MismatchForgotten)
        {
            cx.effects.push(Effect::NoteMismatch(has_mismatch));
        }
        match &mut self.current {
            Role::Leading(leader) => return leader.own_digests(cx, digests),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.leave_master_if_diverged(cx.core)?;
                learner.report_digests(cx, &digests)
            }
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => {}
        }
        Ok(())
    }

    pub(super) fn stopping(&self, cx: &mut Context<'_>) {
        cx.core.is_stopping = !mutant!(StoppingVoterVouches);
        if let Role::Following(learner) | Role::Observing(learner) = &self.current {
            learner.report_stop(cx);
        }
    }
}
