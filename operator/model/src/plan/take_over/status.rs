//! The condition about the StatefulSet that a take-over has left behind, or that a deletion would.

use crate::crd::status::Finding;
use crate::observed::backup::Task;
use crate::observed::take_over::{Occupant, Seats};

/// Names it, and says what to do.
pub(crate) fn left_behind(seats: &Seats) -> Option<Finding> {
    if seats.holds_deletion {
        let words = "the deletion waits, because members have seats of the old servers; set spec.takeOver.seats to 0 to give them back, or delete the StatefulSet";
        return Some((OLD_STATEFUL_SET, true, "DeletionWaits", words.into()));
    }
    let record = seats.left_behind.as_ref()?;
    let set = format!("StatefulSet {}", record.stateful_set);
    let failure = seats.pods.values().find_map(|it| match it {
        Occupant::Sealed(Task::Failing(why)) => Some(why),
        _ => None,
    });
    let (reason, words) = match failure {
        _ if seats.has_old_pods(record) => (
            "OldPodsExist",
            format!("old pods share the members' host names; scale {set} to 0"),
        ),
        Some(why) => (
            "NotSealed",
            format!("the servers of {set} could start: {why}"),
        ),
        None => (
            KEPT,
            format!("{set} still exists; keep its claims until you delete it"),
        ),
    };
    Some((OLD_STATEFUL_SET, true, reason, words))
}

pub(crate) const OLD_STATEFUL_SET: &str = "OldStatefulSet";
/// Its reason while nothing is wrong.
pub(crate) const KEPT: &str = "StatefulSetKept";
