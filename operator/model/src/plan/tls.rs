//! The way between plain connections and TLS, one [`TlsStage`] at a time. A new stage changes the
//! template, and the rollout does the rest. Also the place of the certificates' steps among the
//! other steps.

use super::{Reason, Step, Verdict};
use crate::membership::ServerId;
use crate::observed::{Instance, Member, Observed};
use crate::plan::standing::Rollout;
use crate::stage::TlsStage;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// Takes a step for the certificates before anything else. It needs no quorum, and may be what
/// restores one. After a failure it lets one other step go first.
pub(super) fn certify(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    match &observed.certificates.chore {
        Some(step) if !observed.certificates.has_failed => Verdict::Do(Step::Certify(step.clone())),
        _ => Verdict::Pass,
    }
}

/// Moves to the next stage, provided that all members are at the current one or at that one. So no
/// two of them are ever further apart, even if the manifest turns round halfway. If no member runs,
/// there is nobody to stay in touch with.
pub(super) fn shift(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let (stage, target) = (spec.tls.stage, spec.tls.target());
    if stage == target {
        return Verdict::Pass;
    }
    let members = || observed.members.values().filter(|it| !it.retired);
    // An absent observer is restarted with the stage that holds when it is back. The members of a
    // standby do not talk to each other.
    let stages = members()
        .filter(|it| it.may_run() && !it.is_excused && observed.standby().is_none())
        .flat_map(|it| &it.stages);
    let stages: Vec<TlsStage> = stages.copied().collect();
    let next = match stages.is_empty() {
        true => target,
        false => stage.towards(target),
    };
    let certificates = &observed.certificates;
    let is_equipped = certificates.chore.is_none() && certificates.waits_for.is_none();
    let is_near = stages.iter().all(|it| [stage, next].contains(it));
    // A member that fails stops the way to more TLS, but not the way back: TLS may be why it fails.
    let fails = |it: &Member| it.instance == Instance::Failed || it.is_idle();
    let is_retreat = stages.contains(&next) || (!next.exceeds(stage) && members().any(fails));
    let is_due = stages.is_empty() || observed.is_whole() || is_retreat;
    match is_near && is_due && (is_equipped || !next.exceeds(stage)) {
        true => Verdict::Do(Step::Shift(next)),
        false => Verdict::Pass,
    }
}

/// True if a member could not start now, for lack of a certificate.
pub(super) fn lacks_certificate(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    desired.voter.stage.has_tls() && observed.certificates.lacking.contains(&id)
}

/// Reports what the certificates wait for. This holds up no other step.
pub(super) fn rest(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let awaited = observed.certificates.waits_for.clone();
    awaited.map_or(Verdict::Pass, |it| Verdict::Wait(Reason::Certificates(it)))
}
