//! The changes that a recovery makes to the planner's inputs.

use crate::observed::recovery::Recovery;
use crate::observed::{Member, Observed};

impl Observed {
    /// Takes the record of a recovery. It overrules whatever members of the old history say.
    pub fn set_recovery(&mut self, recovery: Recovery) {
        if recovery.under_way().is_some() {
            self.committed = None;
        }
        for (id, member) in &mut self.members {
            if recovery.under_way().is_some() || recovery.is_former(*id) {
                member.answer = None;
            }
        }
        self.recovery = recovery;
    }

    /// The member of an unfinished restore does not make an ensemble.
    pub(crate) fn forget_unfinished_restore(&mut self) {
        let is_new = !self.was_led() && self.members.values().all(Member::is_newcomer);
        self.initial.take_if(|it| is_new && it.servers.is_empty());
    }
}
