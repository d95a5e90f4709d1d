//! Decides when a plan counts as stalled: it waits, repeats a step, or goes round in circles for
//! longer than its cause can take to end by itself.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::Now;
use crate::advice::{Advice, Cause};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::ProgressStatus;
use crate::observed::{Member, Observed, TroubleKind};
use crate::plan::safety::Unsafe;
use crate::plan::standby::site::SiteWait;
use crate::plan::take_over::SeatWait;
use crate::plan::{Plan, Reason, Step};
use crate::wanted::valid_spec::ValidSpec;

/// Notes the plan's step, unless it is one of the last few again.
pub(super) fn progress(
    spec: &ValidSpec,
    plan: &Plan,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Option<ProgressStatus> {
    // After an edit, a wait on purpose or a stage of TLS, the same steps are due again.
    if plan.at_rest() || waits_on_purpose(plan) || matches!(plan.next, Some(Step::Shift(_))) {
        return None;
    }
    let before = previous
        .progress
        .clone()
        .filter(|_| previous.observed_generation == spec.generation);
    let mut progress = before.unwrap_or(ProgressStatus {
        steps: Vec::new(),
        at: Time(now),
    });
    if let Some(step) = plan.next.as_ref().map(ToString::to_string)
        && !progress.steps.contains(&step)
    {
        if progress.steps.len() >= STEPS_KEPT {
            progress.steps.remove(0);
        }
        progress.steps.push(step);
        progress.at = Time(now);
    }
    Some(progress)
}

/// Why the ensemble is stuck, if something has taken longer than any operation should.
pub(super) fn stalled(
    observed: &Observed,
    plan: &Plan,
    status: &ZooKeeperEnsembleStatus,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Option<&'static str> {
    match plan.waiting {
        Some(Reason::Unsafe {
            why: Unsafe::CanaryFailed(..),
            ..
        }) => return Some("BadTemplate"),
        Some(Reason::NoFreeId) => return Some("NoFreeServerId"),
        Some(Reason::Site(ref why)) if *why != SiteWait::Home => return Some(why.name()),
        Some(Reason::AllLost) => return Some("AllDataLost"),
        Some(Reason::BackupFound(_) | Reason::TwoBackups(_)) => return Some("BackupFound"),
        _ if plan.at_rest() || waits_on_purpose(plan) => return None,
        _ => {}
    }
    let error = status.plan.last_error.as_deref();
    let (reason, limit_s) = cause(observed, plan, error);
    let age_s = |since: &Time| now.as_second() - since.0.as_second();
    // Two refused steps may take turns, so that neither gets old.
    let circles_s = if error.is_some() {
        limit_s.max(STALLED_AFTER_LONG_S)
    } else {
        CIRCLES_S
    };
    if status
        .progress
        .as_ref()
        .is_some_and(|it| age_s(&it.at) > circles_s)
    {
        return Some(reason);
    }
    // A step that succeeds and is planned again has had no effect.
    let is_repeated = status.plan.next == previous.plan.next;
    if plan.waiting.is_none() && error.is_none() && !is_repeated {
        return None;
    }
    // A member that has died is no operation. Then the time counts since `Ready` last held.
    let operation = status.operation.as_ref().map(|it| &it.started_at);
    let unready = previous.condition("Ready", "False");
    let since = operation.or(unready.map(|it| &it.last_transition_time))?;
    (age_s(since) > limit_s).then_some(reason)
}

/// The reason for a delay, and how many seconds to wait before the ensemble counts as stalled.
fn cause(observed: &Observed, plan: &Plan, error: Option<&str>) -> (&'static str, i64) {
    let changes = |step: &Step| {
        matches!(
            step,
            Step::Join { .. } | Step::Promote { .. } | Step::Rename { .. } | Step::Remove { .. }
        )
    };
    if let Some(
        why @ (Reason::Seats(SeatWait::Obstacle(_))
        | Reason::BackupUnknown(_)
        | Reason::SeedFailed(_)),
    ) = &plan.waiting
    {
        return (why.name(), STALLED_AFTER_SHORT_S);
    }
    if let Some(why @ Reason::Backup(_)) = &plan.waiting {
        return (why.name(), STALLED_AFTER_LONG_S);
    }
    match error {
        Some(error) if error.contains("quota") => {
            return ("QuotaOrScheduling", STALLED_AFTER_SHORT_S);
        }
        Some(error) if Advice::for_refusal(error).cause == Cause::ExpansionRefused => {
            return ("ExpansionRefused", STALLED_AFTER_SHORT_S);
        }
        Some(error) if error.contains("dry run") => return ("BadTemplate", STALLED_AFTER_SHORT_S),
        Some(_) if plan.next.as_ref().is_some_and(changes) => {
            return ("ReconfigRejected", STALLED_AFTER_LONG_S);
        }
        _ => {}
    }
    let members = observed.members.values().filter(|member| !member.retired);
    let mut causes = members
        .clone()
        .filter_map(|it| Some(it.advice.as_ref()?.cause));
    let kinds: Vec<TroubleKind> = members
        .filter_map(|member| Some(member.trouble.as_ref()?.kind))
        .collect();
    if kinds.contains(&TroubleKind::Template) || kinds.contains(&TroubleKind::OtherContainer) {
        ("BadTemplate", STALLED_AFTER_SHORT_S)
    } else if causes.any(|it| it == Cause::ForeignData) {
        ("ForeignData", STALLED_AFTER_SHORT_S)
    } else if is_held(observed, plan) {
        (OBJECT_HELD, HELD_S)
    } else if observed.members.values().any(waits_for_node) {
        ("QuotaOrScheduling", NEW_NODE_WITHIN.as_secs().cast_signed())
    } else if kinds.contains(&TroubleKind::Scheduling) {
        ("QuotaOrScheduling", STALLED_AFTER_SHORT_S)
    } else {
        ("DeadlineExceeded", STALLED_AFTER_LONG_S)
    }
}

fn waits_for_node(member: &Member) -> bool {
    member.pod.name.is_some()
        && member
            .trouble
            .as_ref()
            .is_some_and(|it| it.kind == TroubleKind::Scheduling)
}

/// True if the manifest, or a clock, says how long the wait takes.
fn waits_on_purpose(plan: &Plan) -> bool {
    matches!(
        plan.waiting,
        Some(
            Reason::Seats(SeatWait::Dns(_))
                | Reason::Unsafe {
                    why: Unsafe::OnCanary(_),
                    ..
                }
                | Reason::Paused(_)
                | Reason::Suspended
                | Reason::Sessions(_)
        )
    )
}

/// True if the plan needs an object to go that a finalizer holds.
fn is_held(observed: &Observed, plan: &Plan) -> bool {
    let mut held = observed.members.iter().filter(|(_, it)| it.held.is_some());
    held.any(|(id, member)| {
        !member.retired || matches!(&plan.waiting, Some(Reason::Deleting(ids)) if ids.contains(id))
    })
}

/// Reason of `Stalled` while another tool's finalizer holds up the plan.
pub(super) const OBJECT_HELD: &str = "ObjectHeld";
/// How long an autoscaler may take to add a node.
pub const NEW_NODE_WITHIN: Duration = Duration::from_secs(300);
/// Short, because a wrong image or configuration does not fix itself.
const STALLED_AFTER_SHORT_S: i64 = 30;
const STALLED_AFTER_LONG_S: i64 = 120;
/// Such a tool takes a snapshot, or drains a load balancer.
const HELD_S: i64 = 60;
/// Drains of several nodes may well start the same members again, so this is the longest.
const CIRCLES_S: i64 = 600;
/// The longest circle: a member is created, added, started, written off, removed, stopped and
/// deleted, and then the same with a second id.
const STEPS_KEPT: usize = 16;
