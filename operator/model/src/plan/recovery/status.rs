//! The record of a recovery, and of its approval.

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::recovery::Phase;
use crate::crd::status::Finding;
use crate::crd::status::MembershipStatus;
use crate::observed::{Member, Observed};
use crate::plan::{Plan, Step};
use crate::wanted::valid_spec::ValidSpec;

/// Records the next phase. One write spends the approval and replaces the membership.
pub(crate) fn record(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    status: &mut ZooKeeperEnsembleStatus,
) {
    // An idle ensemble keeps its zxid, so that alone would let a forgotten field approve a later
    // recovery.
    let mut is_spent = spec.recover_from == observed.recovery.spent
        || observed.members.values().any(Member::serves);
    if let Some(Step::Recover(record)) = &plan.next {
        let alone = MembershipStatus {
            voters: vec![record.member],
            ..MembershipStatus::default()
        };
        status.initial.get_or_insert_with(|| alone.clone());
        (status.membership, status.recovery) = (Some(alone), Some(*record.clone()));
        status.history = None;
        is_spent |= record.phase == Phase::Stopping;
    }
    status.spent_consent = spec.recover_from.clone().filter(|_| is_spent);
}

/// Says why `recoverFrom` has no effect, unless it has had one.
pub(crate) fn refused(
    spec: &ValidSpec,
    observed: &Observed,
    status: &ZooKeeperEnsembleStatus,
) -> Option<Finding> {
    let approval = Some(spec.recover_from.clone()?);
    let used = status.recovery.as_ref().filter(|it| it.from == approval);
    let was_recovering = observed.recovery.under_way().is_some();
    if used.is_some_and(|it| it.phase != Phase::Done || was_recovering || status.copies.is_empty())
    {
        return None;
    }
    let (reason, words) = if status.copies.is_empty() {
        ("QuorumNotLost", "the quorum is not lost; remove it")
    } else if status.spent_consent == approval {
        (
            "ConsentSpent",
            "it was set before this loss; remove it, and then set it anew",
        )
    } else if status.copies.iter().all(|it| it.approval() != approval) {
        (
            "NoSuchCopy",
            "it matches no intact copy in status.copies; correct it",
        )
    } else {
        return None;
    };
    Some((
        "RecoveryRefused",
        true,
        reason,
        format!("spec.repair.recoverFrom has no effect: {words}"),
    ))
}
