//! The observers that nothing waits for.
//!
//! A rollout stops at an observer that does not come back, because the new template may be why. It
//! must not stop for one that was down before, as when an autoscaler asks for more than fit. The
//! two look alike once both have the new template, and they may even change places: a pending
//! observer takes the room of one that restarts.
//!
//! So they are counted, not named. The status records how many observers served before the update,
//! and the update must leave as many. If 12 of 16 did, four that are stuck are excused, and a fifth
//! stops the rollout. Without the record, none is excused.

use std::cmp::Reverse;

use super::{Instance, Member, Observed, TroubleKind};
use crate::membership::{Role, ServerId};

impl Observed {
    /// True if an observer is stuck, and no update is to blame.
    pub fn is_excused(&self, id: ServerId) -> bool {
        self.members.get(&id).is_some_and(|it| it.is_excused)
    }

    /// The next value of the record. It rises with those that take clients, and falls only with
    /// those that are stuck: one that restarts just before an edit is no excuse.
    pub(crate) fn working_observers(&self, recorded: u32) -> u32 {
        let count = |holds: fn(&Member) -> bool| {
            let observers = self.with_role(Role::Observer);
            observers.filter(|id| holds(&self.members[id])).count() as u32
        };
        recorded.clamp(count(|it| !it.is_down()), count(|it| !it.is_stuck()))
    }

    /// Marks the excused observers. `before` is the record.
    pub(crate) fn set_excused(&mut self, before: Option<usize>) {
        // The label with the role may be wrong.
        let observers = self.with_role(Role::Observer).filter(|id| !self.votes(*id));
        let observers = Vec::from_iter(observers);
        let excused = before.map_or(0, |it| observers.len().saturating_sub(it));
        let mut stuck = Vec::from_iter(observers.into_iter().filter_map(|id| {
            let member = Some(&self.members[&id]).filter(|it| it.is_stuck())?;
            Some((Excuse::of(member)?, Reverse(id)))
        }));
        stuck.sort();
        for (at, (excuse, Reverse(id))) in stuck.into_iter().enumerate() {
            let is_excused = at < excused || excuse == Excuse::NodeLost;
            self.members
                .entry(id)
                .and_modify(|it| it.is_excused = is_excused);
        }
    }
}

impl Member {
    /// True if it takes no clients, and is not just restarting.
    pub fn is_stuck(&self) -> bool {
        let stays_unready =
            self.answer.is_some() && self.pod.ready == Some(false) && !self.pod.is_joining;
        self.is_down()
            && (self.instance == Instance::Failed
                || self.trouble.is_some()
                || self.held.is_some()
                || self.pod.is_overdue
                || stays_unready && self.instance == Instance::Running)
    }

    fn is_down(&self) -> bool {
        self.pod.ready == Some(false) || !self.serves() && !self.is_unheard()
    }
}

/// Why a template may be innocent of an observer's trouble. The best reason comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Excuse {
    /// No template causes that, so it holds whenever it happens.
    NodeLost,
    NoRoom,
    Other,
}

impl Excuse {
    /// `None` if the trouble names the template.
    fn of(member: &Member) -> Option<Self> {
        match member.trouble.as_ref().map(|it| it.kind) {
            Some(TroubleKind::Node) => Some(Self::NodeLost),
            Some(TroubleKind::Scheduling) => Some(Self::NoRoom),
            Some(TroubleKind::Volume | TroubleKind::Crash) | None => Some(Self::Other),
            Some(TroubleKind::Template | TroubleKind::OtherContainer) => None,
        }
    }
}
