//! The record and the conditions of a standby.

use super::site::{HAS_OWN_HISTORY, OWN_HISTORY};
use super::{approval, refusal};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::standby::{FollowState, FollowStatus, LATEST, PROMOTION_REFUSED};
use crate::crd::status::Finding;
use crate::observed::Observed;
use crate::plan::{Plan, Step};
use crate::wanted::valid_spec::ValidSpec;

/// Records the state. One write promotes the standby and gives it a membership.
pub(crate) fn record(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    status: &mut ZooKeeperEnsembleStatus,
) {
    status.follow = observed.follow.as_ref().map(|it| it.record.clone());
    let Some(record) = status.follow.as_mut().filter(|it| it.is_standby()) else {
        return;
    };
    // It may have had a history of its own, whose volumes are gone.
    status.membership = None;
    if plan.next == Some(Step::PromoteStandby) {
        (record.state, record.tells_home) = (FollowState::Promoted, record.home.is_some());
        status.membership.clone_from(&status.initial);
        // Only a voter can lead, and the others are truncated to the leader's history. So an
        // observer that is ahead votes at first. The rules for a surplus voter then take that back.
        if let (Some(first), Some((_, id))) = (&mut status.membership, observed.best_copy())
            && !first.voters.contains(&id.0)
        {
            first.observers.retain(|it| *it != id.0);
            first.voters.push(id.0);
        }
    }
    // A forgotten field must not turn the next break in the network into a second history.
    let approval = approval(spec).cloned();
    let is_spent = record.state != FollowState::SourceDown || record.spent_consent == approval;
    record.spent_consent = approval.filter(|_| is_spent);
}

/// Clears the fields that change all the time while the source runs.
pub(crate) fn drop_progress(record: &mut FollowStatus) {
    if record.state == FollowState::SourceRuns {
        (record.zxid, record.source_zxid) = (None, None);
        (record.source_seen_at, record.complete_until) = (None, None);
    }
}

/// Adds a standby's conditions, and corrects those that assume a leader.
pub(crate) fn amend(spec: &ValidSpec, observed: &Observed, facts: &mut Vec<Finding>) {
    let mut add =
        |kind, holds, reason, words: &str| facts.push((kind, holds, reason, words.into()));
    if observed.must_not_lead(spec.follow.as_ref()) {
        add(IGNORED, true, HAS_OWN_HISTORY, OWN_HISTORY);
    }
    let Some(follow) = &observed.follow else {
        return;
    };
    let record = &follow.record;
    if !record.is_standby() {
        let mut words = format!("it left its source at {}", follow.mark());
        if record.spent_consent.as_deref() == Some(LATEST) {
            words = format!("{words}; {}", record.loss());
        }
        add("Standby", false, "Promoted", &words);
        if follow.leader_zxid.is_some() {
            add(
                RETURNED,
                true,
                RETURNED,
                "the former source has a leader, and a history of its own; stop it, and move its data aside",
            );
        }
        return;
    }
    add(
        "Standby",
        true,
        "HasSource",
        "the members observe the source, and do not vote",
    );
    if spec.follow.is_none() {
        add(
            IGNORED,
            true,
            "NotPromoted",
            "removing spec.follow does not end a standby; put it back, and run zke promote",
        );
    }
    if let Some((reason, words)) = refusal(spec, observed) {
        add(
            PROMOTION_REFUSED,
            true,
            reason,
            &format!("spec.follow.promoteAt has no effect: {words}"),
        );
    }

    for (kind, holds, reason, words) in facts {
        match *kind {
            "Ready" | "Available" if *holds => *reason = FOLLOWING,
            "ScaleAllowed" => {
                (*holds, *reason, *words) =
                    (true, FOLLOWING, "no quorum depends on a standby".into())
            }
            _ => {}
        }
    }
}

const FOLLOWING: &str = "Following";
const IGNORED: &str = "FollowIgnored";
const RETURNED: &str = "SourceReturned";
