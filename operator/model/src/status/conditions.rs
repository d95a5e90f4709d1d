//! The conditions, each with a reason and a message that says what to do.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use super::availability::{self, ADDRESS_MISSING};
use super::stall::{OBJECT_HELD, stalled};
use super::summary::{INVALID_SPEC, UPDATE_FAILING, judged};
use super::{Now, advice};
use crate::advice::Cause;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::{Finding, Health, PlanStatus, Summary};
use crate::membership::ServerId;
use crate::observed::{Instance, Observed, UpdateSlot};
use crate::plan::recovery::copies::is_quorum_lost;
use crate::plan::safety::{self, Unsafe};
use crate::plan::standby::site::{HAS_OWN_HISTORY, SITE_PROMOTED};
use crate::plan::suspension::suspends;
use crate::plan::{Plan, QUORUM_LOST, Reason, SUSPENDED, Step};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// The status of an ensemble that cannot be managed: its spec is invalid (`InvalidSpec`), or its
/// objects contradict each other (`Contradiction`). The record of the members is kept. Nobody
/// observes them, so the conditions about them are `Unknown`.
pub fn blocked(
    previous: &ZooKeeperEnsembleStatus,
    generation: Option<i64>,
    reason: &'static str,
    message: &str,
    now: Now,
) -> ZooKeeperEnsembleStatus {
    let mut status = ZooKeeperEnsembleStatus {
        observed_generation: generation,
        operation: None,
        progress: None,
        advice: vec![advice::of_block(reason, message)],
        summary: Summary {
            voters: "?".into(),
            observers: "?".into(),
            observers_overview: None,
            sites: None,
            leader: None,
            version: previous.summary.version.clone(),
            reason: reason.into(),
            message: message.into(),
            health: Health::Unknown,
        },
        plan: PlanStatus {
            summary: format!("stopped: {message}"),
            waiting: Some(message.to_owned()),
            ..PlanStatus::default()
        },
        ..previous.clone()
    };
    let words = || message.to_owned();
    let facts = vec![
        ("Ready", false, reason, words()),
        ("Reconciling", false, reason, words()),
        ("Stalled", true, reason, words()),
        ("ScaleAllowed", false, reason, words()),
    ];
    let mut conditions = dated(facts, &status, previous, now);
    let kept = previous.conditions.iter();
    let new = |kind: &str| conditions.iter().any(|condition| condition.type_ == kind);
    let unknown = |old: &Condition| Condition {
        type_: old.type_.clone(),
        status: "Unknown".into(),
        reason: "NotObserved".into(),
        message: "the operator cannot observe the members; the condition Stalled says why".into(),
        observed_generation: generation,
        last_transition_time: match old.status == "Unknown" {
            true => old.last_transition_time.clone(),
            false => Time(now),
        },
    };
    let kept: Vec<Condition> = kept.filter(|it| !new(&it.type_)).map(unknown).collect();
    conditions.extend(kept);
    status.conditions = conditions;
    status
}

/// The status while an older manifest is in force because the new one is invalid.
pub fn with_wrong_manifest(
    status: &ZooKeeperEnsembleStatus,
    before: &ZooKeeperEnsembleStatus,
    generation: Option<i64>,
    problems: &str,
    now: Now,
) -> ZooKeeperEnsembleStatus {
    let words = format!("the manifest is invalid, so the previous one stays in force: {problems}");
    let refused = blocked(before, generation, INVALID_SPEC, &words, now);
    let mut status = status.clone();
    status.observed_generation = generation;
    status.advice.retain(|it| it.cause != Cause::InProgress);
    status.advice.splice(..0, refused.advice);
    for condition in refused.conditions {
        let says_so = condition.reason == INVALID_SPEC;
        let mut all = status.conditions.iter_mut();
        if let Some(own) = all.find(|own| says_so && own.type_ == condition.type_) {
            *own = condition;
        }
    }
    status.summary = judged(status.summary.clone(), &status);
    status
}

/// Adds to every condition the time since when it has had its status.
pub(super) fn dated(
    facts: Vec<Finding>,
    status: &ZooKeeperEnsembleStatus,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Vec<Condition> {
    let date = |(kind, holds, reason, message): Finding| {
        let value = if holds { "True" } else { "False" };
        let same = previous.condition(kind, value);
        // The time of a suspension does not count as an outage.
        let same = same.filter(|it| it.reason != SUSPENDED || reason == SUSPENDED);
        Condition {
            type_: kind.into(),
            status: value.into(),
            reason: reason.into(),
            message,
            observed_generation: status.observed_generation,
            last_transition_time: same.map_or(Time(now), |same| same.last_transition_time.clone()),
        }
    };
    facts.into_iter().map(date).collect()
}

/// All conditions.
pub(super) fn facts(
    spec: &ValidSpec,
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
    status: &ZooKeeperEnsembleStatus,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Vec<Finding> {
    let stalled = stalled(observed, plan, status, previous, now);
    let is_lost = is_quorum_lost(spec, observed) && plan.waiting != Some(Reason::AllLost);
    let halt = halt(spec, observed, plan);
    let stalled = (is_lost && halt.is_none())
        .then_some(QUORUM_LOST)
        .or(stalled);
    let mut facts = progress(observed, plan, status, stalled);
    facts.extend(availability::findings(spec, observed, status));
    for (kind, holds, reason, _) in &mut facts {
        if let ("Ready" | "Reconciling", _) | ("Available", false) | ("Degraded", true) =
            (*kind, *holds)
        {
            *reason = halt.unwrap_or(reason);
        }
    }
    facts.push(scale_allowed(plan, observed));
    facts.push(config_in_sync(desired, observed));
    // With no step to fail, it is about a Service, a budget or the like.
    let error = status.plan.last_error.clone().filter(|_| plan.at_rest());
    facts.extend(error.map(|it| (UPDATE_FAILING, true, UPDATE_FAILING, it)));
    facts
}

/// The reason why the operator itself keeps all members from running, if it does.
pub(super) fn halt(spec: &ValidSpec, observed: &Observed, plan: &Plan) -> Option<&'static str> {
    let recovers =
        observed.recovery.under_way().is_some() || matches!(plan.next, Some(Step::Recover(_)));
    match plan.waiting {
        Some(Reason::Paused(_)) => None,
        Some(Reason::Suspended) => Some(SUSPENDED),
        _ if observed.must_not_lead(spec.follow.as_ref()) => Some(HAS_OWN_HISTORY),
        _ if observed.heir(&spec.sites).is_some() => Some(SITE_PROMOTED),
        _ if recovers => Some("Recovering"),
        _ => suspends(spec, observed).then_some("Suspending"),
    }
}

/// `Ready`, `Reconciling`, `Stalled`: the progress of the plan.
fn progress(
    observed: &Observed,
    plan: &Plan,
    status: &ZooKeeperEnsembleStatus,
    stalled: Option<&'static str>,
) -> Vec<Finding> {
    let missing = availability::missing_address(observed).filter(|_| plan.at_rest());
    let at_rest = plan.at_rest() && missing.is_none();
    let stalled = stalled
        .or((missing.is_some() && status.plan.last_error.is_some()).then_some(ADDRESS_MISSING));
    let mut words = match at_rest {
        true => "the ensemble matches its manifest".into(),
        false => missing.clone().unwrap_or_else(|| plan.explained()),
    };
    if let Some(error) = &status.plan.last_error {
        let advice = advice::of_error(observed, plan, error);
        words = format!("{words}; the last attempt failed: {advice}");
    } else if stalled.is_some() && plan.next.is_some() {
        // Only the words of a wait include what holds it.
        words = format!("{words}, which has not helped so far");
        words.extend(plan.blocked_by.first().map(|it| format!("; {it}")));
    }
    let reason = match (&plan.next, &plan.waiting) {
        _ if missing.is_some() => ADDRESS_MISSING,
        (Some(step), _) => reason_of_step(step, observed),
        (None, Some(reason)) if !at_rest => reason_of_wait(reason, observed),
        (None, _) => "AtRest",
    };
    let replaces = observed
        .members
        .values()
        .any(|it| it.outgoing.is_some() && !it.retired);
    let reason = if replaces && reason == "Scaling" {
        "Replacing"
    } else {
        reason
    };
    let mut why_stalled = words.clone();
    // Guesses would lead away from a cause that is known. If all members are silent, the operator's
    // own way may be blocked.
    let is_explained = (1..status.members.len()).contains(&availability::unreachable(status).len())
        || observed.members.values().any(|it| it.trouble.is_some());
    let waits =
        stalled.is_some() && matches!(plan.waiting, Some(Reason::NoLeader(_))) && !is_explained;
    if waits && observed.was_led() && all_run(observed) {
        why_stalled.push_str(PERHAPS_LOST);
    }
    if waits && all_run(observed) && observed.members.values().any(|it| it.pod.node.is_some()) {
        why_stalled.push_str(PERHAPS_MESH);
    }
    // A user has asked for the pause, so nothing is being done and nothing is wrong.
    let works = !at_rest && !matches!(plan.waiting, Some(Reason::Paused(_) | Reason::Suspended));
    // Flux and Helm wait while `Reconciling` holds, and otherwise fail on `Stalled`. A slow start,
    // or a node that is being added, is worth the wait.
    let works = works
        && stalled
            .is_none_or(|it| ["DeadlineExceeded", "QuotaOrScheduling", OBJECT_HELD].contains(&it));
    vec![
        ("Ready", at_rest, reason, words.clone()),
        ("Reconciling", works, reason, words.clone()),
        (
            "Stalled",
            stalled.is_some(),
            stalled.unwrap_or("Progressing"),
            why_stalled,
        ),
    ]
}

fn reason_of_step(step: &Step, observed: &Observed) -> &'static str {
    match step {
        Step::Bootstrap { .. } => "Bootstrapping",
        Step::Start { .. } if !observed.was_led() => "Bootstrapping",
        Step::Start { .. } | Step::Restart { .. } | Step::Render { .. } => "Restarting",
        Step::Create { .. }
        | Step::Enlist { .. }
        | Step::Return { .. }
        | Step::Join { .. }
        | Step::Promote { .. }
        | Step::Rename { .. }
        | Step::Remove { .. }
        | Step::Stop { .. }
        | Step::Retire { .. } => "Scaling",
        Step::Certify(_) if !observed.was_led() => "Bootstrapping",
        Step::Certify(_) => "UpdatingCertificates",
        Step::RestartObservers { .. } | Step::Shift(_) => "Restarting",
        Step::MoveLeader { .. } => "MovingLeader",
        Step::Resize { .. } => "Resizing",
        Step::Seat(_) => "TakingOver",
        Step::Replace { .. } => "Replacing",
        Step::GrowVolume { .. } => "GrowingVolumes",
        Step::Recover(_) | Step::Seed { .. } | Step::WithdrawSeed => "Recovering",
        Step::PromoteStandby => "Promoting",
    }
}

fn reason_of_wait(reason: &Reason, observed: &Observed) -> &'static str {
    match reason {
        Reason::NoLeader(_) if !observed.was_led() => "Bootstrapping",
        Reason::NoLeader(_) => "NoQuorum",
        Reason::CatchUp(_) | Reason::Settle(_) | Reason::Stopping(_) => "Scaling",
        Reason::Failed(_) | Reason::Starting(_) if degraded(observed) => "NotEnoughVoters",
        other => other.name(),
    }
}

fn degraded(observed: &Observed) -> bool {
    let voters = observed
        .committed
        .as_ref()
        .map_or(0, |committed| committed.voters().count());
    safety::healthy_voters(observed) < voters
}

/// True if a change of the membership could begin now.
fn scale_allowed(plan: &Plan, observed: &Observed) -> Finding {
    let no = |reason: &'static str, words: String| ("ScaleAllowed", false, reason, words);
    match safety::may_grow(observed) {
        Err(why @ Unsafe::NoLeader) => no("NoQuorum", why.to_string()),
        Err(why @ (Unsafe::NotServing(_) | Unsafe::NoCertificate)) => {
            no("MemberNotSynced", why.to_string())
        }
        Err(why @ (Unsafe::Reconfiguring | Unsafe::OnCanary(_) | Unsafe::CanaryFailed(..))) => {
            no("OperationInFlight", why.to_string())
        }
        Err(why @ Unsafe::NoSpare { .. }) => no("SlackTooSmall", why.to_string()),
        Ok(()) if matches!(plan.waiting, Some(Reason::Paused(_))) => no("Paused", plan.to_string()),
        Ok(()) if !plan.at_rest() => no("OperationInFlight", plan.to_string()),
        Ok(()) => (
            "ScaleAllowed",
            true,
            "AllVotersHealthy",
            "the membership can be changed now".into(),
        ),
    }
}

/// True if every member runs with the current configuration.
fn config_in_sync(desired: &Desired, observed: &Observed) -> Finding {
    let members = observed
        .members
        .iter()
        .filter(|(_, member)| !member.retired);
    let old = members.filter(|(_, member)| {
        member.template_hash.as_ref() != Some(&desired.template(member.role).hash)
    });
    let old: Vec<ServerId> = old.map(|(id, _)| *id).collect();
    if old.is_empty() {
        let words = "every member runs with the current configuration".into();
        return ("ConfigInSync", true, "AllUpToDate", words);
    }
    let words = format!("{} due for a restart", crate::plan::are(&old));
    match &observed.turn {
        UpdateSlot::Behind(others) => {
            let words = format!(
                "{words} to get the operator's new release, after {}",
                others.join(" and ")
            );
            ("ConfigInSync", false, WAITS_FOR_TURN, words)
        }
        _ => ("ConfigInSync", false, "RestartPending", words),
    }
}

/// True if all members run, so that nothing visible from here prevents an election.
fn all_run(observed: &Observed) -> bool {
    let mut members = observed.members.values().filter(|member| !member.retired);
    members.all(|member| member.instance == Instance::Running)
}

/// Reason of `ConfigInSync` while other ensembles get a new release first.
pub const WAITS_FOR_TURN: &str = "WaitsForTurn";
/// Members cannot report this before they serve.
const PERHAPS_LOST: &str = "; all of them run. If they can reach each other, their logs say whether a majority has lost its data. \
     The operator sees that only in their metrics, and only if they have volumes";
const PERHAPS_MESH: &str =
    "; if a service mesh tunnels their traffic, open its port with spec.networkPolicy.extraIngress";
