//! Computes the status from what was observed and planned. Pure: the time is an argument.

mod advice;
mod availability;
mod backup;
mod conditions;
mod leader_changes;
mod observers;
mod sites;
mod stall;
mod summary;
mod usage;
pub mod verdict;
mod warnings;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::{
    Finding, Health, MemberStatus, MembershipStatus, OperationStatus, PendingUpdate, PlanStatus,
    SlowWriteStatus, Summary,
};
use crate::crd::tls::TlsStatus;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::certificates::{CertStep, Certificates};
use crate::observed::{Instance, Member, Observed, State, UpdateSlot, epoch};
use crate::plan::recovery::copies::copies;
use crate::plan::recovery::status as recovery;
use crate::plan::standby::status as standby;
use crate::plan::{Plan, Reason, Step, is_proven, observers_before_update};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::working::Working;

pub use backup::NOT_RESTORED;
pub use conditions::blocked;
pub use conditions::{WAITS_FOR_TURN, with_wrong_manifest};
pub use leader_changes::LastPass;
pub use stall::NEW_NODE_WITHIN;
pub use summary::INVALID_SPEC;
pub use warnings::EPHEMERAL_RISK;

/// A point in time, as the status stores it.
pub type Now = Timestamp;

/// Computes the new status. The previous one supplies times and counters.
pub fn compute(
    spec: &ValidSpec,
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
    previous: &ZooKeeperEnsembleStatus,
    trouble: Option<&str>,
    now: Now,
) -> ZooKeeperEnsembleStatus {
    let now_epoch = observed.leader_zxid().map(|zxid| epoch(zxid) as i64);
    let member = |(&id, it)| member_status(desired, observed, previous, id, it);
    let mut status = ZooKeeperEnsembleStatus {
        observed_generation: spec.generation,
        observed_at: Some(Time(now)),
        summary: Summary::default(),
        advice: Vec::new(),
        bound_storage: observed.bound_storage.clone(),
        data_size: usage::data_size(observed, previous.data_size),
        server_ids: observed.server_ids(),
        conditions: Vec::new(),
        members: observed.members.iter().map(member).collect(),
        leader: observed.leader().map(|id| id.0),
        epoch: now_epoch.or(previous.epoch),
        history: observed.history(spec),
        clients: observed.services.clients.clone(),
        leader_changes: leader_changes::leader_changes(spec, observed, plan, previous, now),
        initial: initial(observed, plan, previous),
        membership: observed
            .committed
            .as_ref()
            .map(recorded)
            .or_else(|| previous.membership.clone()),
        accepted_spec: previous.accepted_spec.clone(),
        working_template: working_template(spec, desired, observed)
            .or_else(|| previous.working_template.clone()),
        claims_of: observed.claims_of.clone(),
        config_version: config_version(observed),
        ready_voters: ready(observed, Role::Voter),
        ready_observers: ready(observed, Role::Observer),
        observers_before_update: observers_before_update(desired, observed, previous),
        observers_replicas: observed.with_role(Role::Observer).count() as i32,
        observers_selector: Some(format!(
            "zookeeper.ensemble.dev/ensemble={},zookeeper.ensemble.dev/role=observer",
            spec.name
        )),
        connect_string: observed.connect_string(),
        tls: tls(spec, observed, plan),
        backup: backup::status(spec, observed, plan, previous.backup.as_ref(), now),
        rebalance: previous.rebalance.clone(),
        follow: None,
        sites: sites::status(spec, observed, now),
        copies: copies(spec, observed),
        recovery: previous.recovery.clone(),
        spent_consent: None,
        updating: observed.turn == UpdateSlot::Ours,
        keeper: previous.keeper.clone(),
        operation: operation(observed, plan, previous, now),
        progress: stall::progress(spec, plan, previous, now),
        plan: plan_status(plan, trouble),
    };
    recovery::record(spec, observed, plan, &mut status);
    standby::record(spec, observed, plan, &mut status);
    let facts = findings(spec, desired, observed, plan, (&status, previous), now);
    status.conditions = conditions::dated(facts, &status, previous, now);
    status.summary = summary::summary(spec, observed, &status, &previous.summary);
    status.advice = advice::collect(spec, observed, plan, &status);
    status
}

/// The conditions that a status calls for, without their dates.
fn findings(
    spec: &ValidSpec,
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
    (status, previous): (&ZooKeeperEnsembleStatus, &ZooKeeperEnsembleStatus),
    now: Now,
) -> Vec<Finding> {
    let mut facts = conditions::facts(spec, desired, observed, plan, status, previous, now);
    facts.extend(warnings::warnings(spec, observed));
    let shipped = status.backup.as_ref();
    facts.extend(backup::backed_up(spec, observed, shipped, previous, now));
    facts.extend(backup::not_restored(spec, status, now));
    facts.extend(recovery::refused(spec, observed, status));
    standby::amend(spec, observed, &mut facts);
    sites::amend(observed, &status.sites, &mut facts);
    facts
}

/// The record of the current template, once pods have proved it.
fn working_template(spec: &ValidSpec, desired: &Desired, observed: &Observed) -> Option<String> {
    let has_pods = observed.members.values().any(|it| it.pod.name.is_some());
    (has_pods && is_proven(desired, observed)).then(|| Working::record(spec))
}

fn config_version(observed: &Observed) -> Option<String> {
    Some(format!("{:x}", observed.committed.as_ref()?.version))
}

fn ready(observed: &Observed, role: Role) -> i32 {
    observed
        .with_role(role)
        .filter(|id| observed.healthy(*id))
        .count() as i32
}

fn plan_status(plan: &Plan, trouble: Option<&str>) -> PlanStatus {
    PlanStatus {
        summary: plan.explained(),
        next: plan.next.as_ref().map(|_| plan.explained()),
        waiting: plan.waiting.as_ref().map(ToString::to_string),
        blocked_by: plan.blocked_by.clone(),
        last_error: trouble.map(str::to_owned),
        upcoming: plan.upcoming.clone(),
    }
}

fn member_status(
    desired: &Desired,
    observed: &Observed,
    previous: &ZooKeeperEnsembleStatus,
    id: ServerId,
    member: &Member,
) -> MemberStatus {
    let serving = member
        .answer
        .as_ref()
        .filter(|answer| answer.state != State::NotServing);
    let before = previous.members.iter().find(|it| it.id == id.0);
    let state = state_words(member, before).into();
    let before = before.and_then(|it| it.usage.as_ref());
    MemberStatus {
        id: id.0,
        role: member.role.to_string(),
        state,
        zxid: serving.map(|answer| format!("{:#x}", answer.zxid)),
        lag: serving.and_then(|_| observed.lag(id)).map(|lag| lag as i64),
        client_address: member.address.client(),
        config_version: serving
            .and_then(|answer| answer.config_version)
            .map(|version| format!("{version:x}")),
        template_hash: member.template_hash.clone(),
        pending_update: member.served_outdated_at.map(|restarts| PendingUpdate {
            restarts,
            template_hash: desired.template(member.role).hash.clone(),
        }),
        pod: member.pod.name.clone(),
        pod_uid: member.pod.uid.clone(),
        node: member.pod.node.clone(),
        zone: member.pod.zone.clone(),
        restarts: member.pod.name.as_ref().map(|_| member.pod.restarts),
        trouble: member.trouble.as_ref().map(ToString::to_string),
        outgoing: member
            .outgoing
            .filter(|_| !member.retired)
            .map(|it| format!("{it:?}")),
        slow_write: serving.and_then(|answer| slow_write(answer.slow_write?)),
        usage: serving.and_then(|answer| Some(usage::usage(answer.usage?, before))),
    }
}

fn slow_write(write: zoo::answers::SlowWrite) -> Option<SlowWriteStatus> {
    Some(SlowWriteStatus {
        at: Time(Now::from_second(write.at_s).ok()?),
        queue_ms: write.queue_ms.into(),
        flush_ms: write.flush_ms.into(),
        quorum_ms: write.quorum_ms.into(),
        apply_ms: write.apply_ms.into(),
    })
}

/// A member's state in one word.
fn state_words(member: &Member, before: Option<&MemberStatus>) -> &'static str {
    match (member.instance, member.state()) {
        _ if member.retired => "retired",
        _ if availability::is_unreachable(member, before) => availability::UNREACHABLE,
        (Instance::New, _) => "new",
        (Instance::Stopped, _) => "stopped",
        (Instance::Failed, _) => "failed",
        (Instance::Stopping, _) => "stopping",
        (Instance::Running, None) => "starting",
        (Instance::Running, Some(State::NotServing)) => "electing",
        (Instance::Running, Some(State::Leader)) => "leader",
        (Instance::Running, Some(State::Follower)) => "follower",
        (Instance::Running, Some(State::Observer | State::Unconfirmed)) => "observer",
    }
}

/// The first membership, once it is decided. It is recorded before any of its members is created.
fn initial(
    observed: &Observed,
    plan: &Plan,
    previous: &ZooKeeperEnsembleStatus,
) -> Option<MembershipStatus> {
    let ids = |ids: &[ServerId]| ids.iter().map(|id| id.0).collect();
    let decided = match &plan.next {
        Some(Step::Bootstrap { voters, observers } | Step::Enlist { voters, observers }) => {
            Some(MembershipStatus {
                version: None,
                voters: ids(voters),
                observers: ids(observers),
            })
        }
        _ => None,
    };
    let decided = decided.or_else(|| previous.initial.clone());
    decided.or_else(|| observed.initial.as_ref().map(recorded))
}

/// The state of TLS. The next stage is recorded here before any member is started with it.
fn tls(spec: &ValidSpec, observed: &Observed, plan: &Plan) -> Option<TlsStatus> {
    let (tls, certificates) = (&spec.tls, &observed.certificates);
    let stage = match plan.next {
        Some(Step::Shift(next)) => next,
        _ => tls.stage,
    };
    let status = TlsStatus {
        servers: stage.servers,
        clients: stage.clients,
        by_default: tls.by_default,
        cert_manager: certificates.uses_cert_manager,
        ca_change: certificates.phase.map(|phase| phase.name().into()),
        waits_for_clients_until: certificates.grace_ends.map(Time),
        certificates_expire_at: certificates.expiry.map(Time),
        trusted: certificates.trusted.clone(),
        retired: retired_cas(&tls.retired, certificates),
    };
    Some(status).filter(|status| *status != TlsStatus::default())
}

/// A CA is recorded before it is given up.
fn retired_cas(recorded: &[String], certificates: &Certificates) -> Vec<String> {
    let mut all = recorded.to_vec();
    if let Some(CertStep::Distrust(cas)) = &certificates.chore {
        all.extend(cas.iter().filter(|it| !recorded.contains(it)).cloned());
    }
    all.split_off(all.len().saturating_sub(RETIRED_CAS))
}

const RETIRED_CAS: usize = 16;

/// A membership by server ids.
fn recorded(membership: &Membership) -> MembershipStatus {
    let ids = |role: Role| membership.with_role(role).map(|id| id.0).collect();
    MembershipStatus {
        version: (membership.version > 0).then(|| format!("{:x}", membership.version)),
        voters: ids(Role::Voter),
        observers: ids(Role::Observer),
    }
}

/// The step that is being taken, or the last one while the plan waits for its effect.
fn operation(
    observed: &Observed,
    plan: &Plan,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Option<OperationStatus> {
    let Some(step) = &plan.next else {
        let is_over = plan.at_rest() || plan.waiting == Some(Reason::Suspended);
        return previous.operation.clone().filter(|_| !is_over);
    };
    let message = plan.explained();
    match &previous.operation {
        Some(same) if same.message == message => Some(same.clone()),
        _ => Some(OperationStatus {
            kind: step.kind().into(),
            cause: plan.cause.as_ref().map(|it| it.name().into()),
            member: step.member().map(|id| id.0),
            message,
            started_at: Time(now),
            config_version_before: config_version(observed),
        }),
    }
}

/// True if a status is worth writing. The members' progress changes all the time; if nothing else
/// has changed, it is written every 30 seconds. So its age tells if an operator keeps it.
pub fn worth_writing(
    old: &ZooKeeperEnsembleStatus,
    new: &ZooKeeperEnsembleStatus,
    now: Now,
) -> bool {
    let still = |status: &ZooKeeperEnsembleStatus| {
        let mut status = status.clone();
        (status.observed_at, status.data_size) = (None, None);
        for member in &mut status.members {
            (member.zxid, member.lag, member.slow_write) = (None, None, None);
            member.usage = None;
        }
        status.follow.iter_mut().for_each(standby::drop_progress);
        status.history.iter_mut().for_each(|it| it.zxid.clear());
        sites::drop_progress(&mut status);
        if let Some(backup) = &mut status.backup {
            (backup.zxid, backup.complete_until, backup.checked_at) = (None, None, None);
        }
        status
    };
    let age = |at: &Time| now.as_second().saturating_sub(at.0.as_second());
    let is_due = old
        .observed_at
        .as_ref()
        .is_none_or(|at| age(at) >= PROGRESS_EVERY_S);
    // Neither of these ages.
    let is_idle = matches!(new.summary.health, Health::Suspended | Health::Unknown);
    let timeless = |it: &ZooKeeperEnsembleStatus| ZooKeeperEnsembleStatus {
        observed_at: None,
        ..it.clone()
    };
    still(old) != still(new) || is_due && (!is_idle || timeless(old) != timeless(new))
}

/// How often progress alone is written.
const PROGRESS_EVERY_S: i64 = 30;
