//! `spec.suspended`: the shipper ends with a last segment, and then all members stop together.

use super::{Reason, Step, Verdict, for_all};
use crate::membership::ServerId;
use crate::observed::{Instance, Member, Observed};
use crate::plan::standing::Rollout;
use crate::wanted::valid_spec::ValidSpec;

/// True if the shipper should run. During a recovery, the seed may need its volume.
pub fn wants_shipper(spec: &ValidSpec, observed: &Observed) -> bool {
    spec.backup.is_some() && !suspends(spec, observed) && observed.recovery.under_way().is_none()
}

/// True if the members are to stop, or stay stopped. A reconfiguration is finished first. So is the
/// removal of a voter whose volume would go with its pod.
pub(crate) fn suspends(spec: &ValidSpec, observed: &Observed) -> bool {
    let is_doomed = |(id, it): (&ServerId, &Member)| {
        observed.votes(*id) && (it.lost_its_volume() || it.replaced) && needs_stop(it)
    };
    spec.suspended && !observed.is_reconfiguring() && !observed.members.iter().any(is_doomed)
}

pub(super) fn rule(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    if !suspends(spec, observed) {
        return Verdict::Pass;
    }
    if observed.backup.task.is_ending() && !spec.paused {
        return Verdict::Wait(Reason::LastSegment);
    }
    match stop(observed, |_, _| true) {
        Verdict::Pass => Verdict::Wait(Reason::Suspended),
        verdict => verdict,
    }
}

/// Stops the chosen members, whatever becomes of the quorum. Passes when none of them can run, even
/// on a node that is out of reach.
pub(super) fn stop(observed: &Observed, is_chosen: impl Fn(ServerId, &Member) -> bool) -> Verdict {
    let chosen = || {
        observed
            .members
            .iter()
            .filter(|(id, it)| is_chosen(**id, it))
    };
    let running = chosen().filter(|(_, it)| needs_stop(it));
    let stopping = chosen().filter(|(_, it)| it.instance == Instance::Stopping);
    match for_all(running, |ids| Verdict::Do(Step::Stop { ids })) {
        Verdict::Pass => for_all(stopping, |ids| Verdict::Wait(Reason::Stopping(ids))),
        verdict => verdict,
    }
}

pub(super) fn needs_stop(member: &Member) -> bool {
    match member.instance {
        Instance::Running => true,
        Instance::New | Instance::Stopped | Instance::Failed => member.pod.name.is_some(),
        Instance::Stopping => false,
    }
}
