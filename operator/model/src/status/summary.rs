//! The columns of `kubectl get`, and the one verdict on health that `zke`, the page, the metrics
//! and Argo CD show.

use std::collections::BTreeSet;

use super::availability::PODS_STARTING;
use super::sites::{CATCHING_UP, SITE_TROUBLE, WRITES_HELD};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::{Health, Summary};
use crate::observed::Observed;
use crate::plan::safety::healthy_voters;
use crate::plan::standby::site::{HAS_OWN_HISTORY, SITE_PROMOTED};
use crate::plan::take_over::status::{KEPT, OLD_STATEFUL_SET};
use crate::plan::{QUORUM_LOST, SUSPENDED};
use crate::wanted::valid_spec::ValidSpec;

/// Sums up a status that has its conditions.
pub(super) fn summary(
    spec: &ValidSpec,
    observed: &Observed,
    status: &ZooKeeperEnsembleStatus,
    previous: &Summary,
) -> Summary {
    let members = observed.members.values();
    let versions: BTreeSet<&str> = members
        .filter_map(|it| it.answer.as_ref()?.version.as_deref())
        .collect();
    let figures = Summary {
        voters: format!("{}/{}", healthy_voters(observed), spec.voters.replicas),
        observers: format!("{}/{}", status.ready_observers, spec.observers.replicas),
        observers_overview: super::observers::overview(&status.members),
        sites: super::sites::column(&status.sites),
        leader: status.leader,
        version: match versions.is_empty() {
            true => previous.version.clone(),
            false => Vec::from_iter(versions).join(","),
        },
        ..Summary::default()
    };
    judged(figures, status)
}

/// Adds the condition to look at first. An outage comes before what is stuck, and that before what
/// is in progress.
pub(super) fn judged(figures: Summary, status: &ZooKeeperEnsembleStatus) -> Summary {
    let (holds, fails) = (
        |kind| status.condition(kind, "True"),
        |kind| status.condition(kind, "False"),
    );
    let has_served = status.membership.is_some() && !status.members.is_empty();
    let stalled = holds("Stalled");
    let site = holds(SITE_TROUBLE);
    let by_urgency = [
        (
            stalled.filter(|it| {
                [QUORUM_LOST, "SeedFailed", HAS_OWN_HISTORY, SITE_PROMOTED].contains(&&*it.reason)
            }),
            Health::Down,
        ),
        (
            fails(BACKED_UP).filter(|it| it.reason == SUSPENDED_BEHIND),
            Health::Warning,
        ),
        (fails("Available").filter(|_| has_served), Health::Down),
        (holds(WRITES_LOST), Health::Warning),
        (holds(WRITES_HELD), Health::Warning),
        (
            holds(MEMORY_PRESSURE).filter(|it| it.reason == MEMORY_FULL),
            Health::Warning,
        ),
        // `Ready` says what takes so long.
        (
            stalled.filter(|it| it.reason != "DeadlineExceeded"),
            Health::Warning,
        ),
        (stalled.and(fails("Ready")), Health::Warning),
        // A change can be paused for days, and must not hide this.
        (
            fails(BACKED_UP).filter(|it| has_served && BACKUP_FAILURES.contains(&&*it.reason)),
            Health::Warning,
        ),
        // A site that catches up is making progress.
        (site.filter(|it| it.reason != CATCHING_UP), Health::Warning),
        (fails("Ready"), Health::Progressing),
        (holds(UPDATE_FAILING), Health::Warning),
        (
            holds(OLD_STATEFUL_SET).filter(|it| it.reason != KEPT),
            Health::Warning,
        ),
        (fails(BACKED_UP), Health::Warning),
        (holds(MEMORY_PRESSURE), Health::Warning),
        (site, Health::Warning),
        (holds(EXPANSION_PENDING), Health::Warning),
        (holds(QUORUM_ON_ONE_NODE), Health::Warning),
        // Many clusters have one zone on purpose.
        (
            holds(QUORUM_IN_ONE_ZONE).filter(|it| it.reason != TOO_FEW_ZONES),
            Health::Warning,
        ),
        (holds("Ready"), at_rest(status)),
    ];
    let Some((first, health)) = by_urgency
        .into_iter()
        .find_map(|(it, health)| Some((it?, health)))
    else {
        return figures;
    };
    Summary {
        health: as_planned(&first.reason, stalled.is_some()).unwrap_or(health),
        reason: match first.type_.as_str() {
            BACKED_UP if first.reason != SUSPENDED_BEHIND => "NotBackedUp".into(),
            WRITES_HELD => WRITES_HELD.into(),
            _ => first.reason.clone(),
        },
        message: first.message.clone(),
        ..figures
    }
}

/// A site can be scaled to no members.
fn at_rest(status: &ZooKeeperEnsembleStatus) -> Health {
    match status.members.is_empty() {
        true => Health::Suspended,
        false => Health::Healthy,
    }
}

/// The health of an ensemble that does not serve for a reason that is no fault.
fn as_planned(reason: &str, is_stalled: bool) -> Option<Health> {
    match reason {
        SUSPENDED => Some(Health::Suspended),
        "Suspending" | "Recovering" | "Starting" | PODS_STARTING if !is_stalled => {
            Some(Health::Progressing)
        }
        _ => None,
    }
}

pub(super) const BACKED_UP: &str = "BackedUp";
pub(super) const SHIPPING_FAILS: &str = "ShippingFails";
pub(super) const BEHIND: &str = "Behind";
pub(super) const PROOF_FAILED: &str = "ProofFailed";
pub(super) const GAP: &str = "Gap";
pub(super) const BACKUP_FAILURES: [&str; 4] = [SHIPPING_FAILS, BEHIND, GAP, PROOF_FAILED];
pub(super) const SUSPENDED_BEHIND: &str = "SuspendedBehind";
pub(super) const WRITES_LOST: &str = "WritesLost";
pub(super) const MEMORY_PRESSURE: &str = "MemoryPressure";
pub(super) const UPDATE_FAILING: &str = "UpdateFailing";
pub(super) const MEMORY_FULL: &str = "MemoryFull";
pub(super) const EXPANSION_PENDING: &str = "ExpansionPending";
pub(super) const QUORUM_ON_ONE_NODE: &str = "QuorumOnOneNode";
pub(super) const QUORUM_IN_ONE_ZONE: &str = "QuorumInOneZone";
pub(super) const TOO_FEW_ZONES: &str = "TooFewZones";
/// Reason of the conditions while the manifest is invalid.
pub const INVALID_SPEC: &str = "InvalidSpec";
