//! The changes that stop nobody: larger volumes, and CPU or memory that lowers no limit.
//!
//! They need no spare voter, so they wait for no absent member, no move and no rollout. They are
//! often the fix for what those wait for.

use super::canary::is_outdated;
use super::standing::Rollout;
use super::{Step, Verdict, rollout};
use crate::observed::{Instance, Member, Observed, Resize};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// Takes such a step at once. After a failure it keeps its usual, later place for a while, so
/// that it holds up no repair.
pub(super) fn rule(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let expansion = match super::grow(spec, rollout, observed) {
        Verdict::Do(step) => Some(step),
        Verdict::Pass | Verdict::Wait(_) => None,
    };
    let mut steps = resize(rollout, observed).into_iter().chain(expansion);
    let step = steps.find(|it| !observed.failed_steps.contains(&it.kind()));
    step.map_or(Verdict::Pass, Verdict::Do)
}

/// One pod at a time, because only its kubelet can tell that the new size does not fit.
fn resize(rollout: &Rollout<'_>, observed: &Observed) -> Option<Step> {
    let members = || observed.members.values().filter(|it| it.keeps_data());
    if members().any(|it| it.pod.resize == Resize::Pending) {
        return None;
    }
    // Refused writes are worse than a size that some nodes lack.
    let mut trees = members().filter_map(|it| it.answer.as_ref()?.usage?.tree);
    let is_urgent = trees.any(|it| it.is_nearly_full());
    let may_grow = |member: &Member| {
        member.pod.keeps_limits
            && (is_urgent || !members().any(|other| casts_doubt(rollout.desired, other, member)))
    };
    rollout::due(rollout, observed)
        .filter(|id| observed.members.get(id).is_some_and(may_grow))
        .filter(|&id| rollout::update(observed, id) == Step::Resize { id })
        .min_by_key(|id| rollout::rank(observed, *id))
        .map(|id| Step::Resize { id })
}

/// True if `other` was given the template that `next` would get, and has found no room with it
/// so far. If that is the size's fault, `next` could not come back after the loss of its pod.
fn casts_doubt(desired: &Desired, other: &Member, next: &Member) -> bool {
    let has_no_room = match other.instance {
        Instance::Running => {
            let needs_restart =
                is_outdated(desired, other) && other.pod.resize == Resize::Impossible;
            needs_restart || other.pod.node.is_none()
        }
        Instance::Failed => other.pod.lacks_room,
        Instance::Stopping => other.ends_soon(),
        Instance::New | Instance::Stopped => true,
    };
    has_no_room && other.file_hash.as_ref() == Some(&desired.template(next.role).hash)
}
