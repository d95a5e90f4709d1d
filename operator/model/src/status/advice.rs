//! `status.advice`: collects the causes behind the verdict, and sees that each has a remedy.

use super::summary::{
    BACKED_UP, BEHIND, GAP, INVALID_SPEC, PROOF_FAILED, SHIPPING_FAILS, SUSPENDED_BEHIND,
};
use super::{availability, sites, warnings};
use crate::advice::{Advice, Cause, Remedy};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::Health;
use crate::observed::Observed;
use crate::plan::advice::{of_members, of_wait};
use crate::plan::{Plan, Reason, Step, are, safety};
use crate::wanted::valid_spec::ValidSpec;

/// The advice for a status that has its verdict. It is empty only if that is `Healthy`.
pub(super) fn collect(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    status: &ZooKeeperEnsembleStatus,
) -> Vec<Advice> {
    if status.summary.health == Health::Healthy {
        return Vec::new();
    }
    // Certificates may be what the members lack, whatever the plan waits for first.
    let certificates = observed
        .certificates
        .waits_for
        .clone()
        .map(Reason::Certificates);
    let waits = plan
        .waiting
        .iter()
        .chain(certificates.iter().filter(|_| certificates != plan.waiting));
    let mut all = Vec::from_iter(waits.filter_map(|it| of_wait(observed, it)));
    all.extend(of_members(observed).take(MEMBERS_MAX));
    let error = status.plan.last_error.as_deref();
    match availability::missing_address(observed).filter(|_| error.is_some() && plan.at_rest()) {
        Some(words) => all.push(Advice::new(Cause::Conflict, words)),
        None => all.extend(error.map(|it| of_error(observed, plan, it))),
    }
    let silent = availability::unreachable(status);
    if all.is_empty() && !silent.is_empty() {
        all.push(Advice::new(
            Cause::Unreachable,
            format!("{} unreachable", are(&silent)),
        ));
    }
    let mut all = Vec::from_iter(all.into_iter().map(completed));
    let stalled = status.condition("Stalled", "True");
    // By then it is no longer true that waiting helps.
    all.retain(|it| stalled.is_none() || it.needs_action());
    // A warning does not explain a plan that is stuck, so those come later.
    if let Some(stalled) = stalled.filter(|_| all.is_empty()) {
        all.push(completed(Advice::new(Cause::NoProgress, &stalled.message)));
    }
    all.extend(
        warnings::advice(spec, observed)
            .chain(of_backup(status))
            .chain(sites::advice(&status.sites))
            .map(completed),
    );
    if all.is_empty() {
        all.push(completed(Advice::new(
            Cause::InProgress,
            &status.summary.message,
        )));
    }
    all
}

/// The advice for an ensemble whose manifest or objects the operator cannot work with.
pub(super) fn of_block(reason: &str, message: &str) -> Advice {
    let refusal = Advice::for_refusal(message);
    completed(match reason {
        INVALID_SPEC if refusal.cause == Cause::QuotaExceeded => refusal,
        INVALID_SPEC => Advice::new(Cause::InvalidSpec, message),
        "Contradiction" => Advice::new(Cause::Conflict, message),
        _ => refusal,
    })
}

/// The advice for the error of the last reconcile.
pub(super) fn of_error(observed: &Observed, plan: &Plan, error: &str) -> Advice {
    let advice = Advice::for_refusal(error);
    if advice.cause != Cause::ExpansionRefused {
        return advice;
    }
    let advice = advice.note("the storage class cannot expand volumes");
    match plan.next {
        // A new volume has the new size. But it takes a quorum that can write to get one.
        Some(Step::GrowVolume { id, .. }) if can_write(observed) => advice.of(id).offer(&[
            Remedy::ChangeClass,
            Remedy::ReplaceMember,
            Remedy::RevertSize,
        ]),
        _ => advice.offer(&[Remedy::RevertSize]),
    }
}

fn can_write(observed: &Observed) -> bool {
    safety::confirmed(observed).is_ok()
}

fn of_backup(status: &ZooKeeperEnsembleStatus) -> Option<Advice> {
    let condition = status.condition(BACKED_UP, "False")?;
    let says = |words| condition.message.contains(words);
    let (cause, remedy) = match condition.reason.as_str() {
        // A shipper without a node has no log, and has not tried the bucket.
        SHIPPING_FAILS if says("unbound") => {
            let advice = Advice::new(Cause::VolumePending, &condition.message);
            return Some(advice.offer_after("for spec.backup.volume, ", &[Remedy::CorrectStorage]));
        }
        SHIPPING_FAILS if says("cannot be scheduled") => {
            let advice = Advice::new(Cause::Unschedulable, &condition.message);
            return Some(
                advice
                    .offer(&[Remedy::MakeRoom])
                    .note("it asks for spec.backup.resources"),
            );
        }
        SHIPPING_FAILS | BEHIND => (Cause::BackupFails, Remedy::RepairBackup),
        GAP | PROOF_FAILED => (Cause::BackupIncomplete, Remedy::RepairBackup),
        // Only members that run can hand over the missing writes.
        SUSPENDED_BEHIND => (Cause::Suspended, Remedy::Resume),
        _ => return None,
    };
    Some(Advice::new(cause, &condition.message).offer(&[remedy]))
}

/// Gives the usual remedy of its cause to a finding that only quotes an error.
fn completed(advice: Advice) -> Advice {
    if !advice.remedies.is_empty() {
        return advice;
    }
    let remedy = match advice.cause {
        // The operator replaces such a member. If it cannot, the plan's wait has the remedy.
        Cause::InProgress | Cause::DataLost => Remedy::Wait,
        Cause::InvalidSpec => Remedy::CorrectSpec,
        Cause::QuotaExceeded => Remedy::RaiseQuota,
        Cause::RequestFails => Remedy::AllowRequest,
        Cause::Conflict | Cause::OldServers => Remedy::ResolveConflict,
        Cause::Unreachable => Remedy::OpenNetwork,
        Cause::DiskFull => Remedy::GrowVolumes,
        Cause::ExpansionPending => Remedy::ChangeClass,
        _ => Remedy::ReadLogs,
    };
    advice.offer(&[remedy])
}

/// A hundred observers without a node must not blow up the status. `members` has them all.
const MEMBERS_MAX: usize = 16;
