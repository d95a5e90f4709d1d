//! The changes that commands make to a spec, and how a status shows their progress. No I/O.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use operator_model::crd::Setting;
use operator_model::crd::follow::PROMOTION_REFUSED;
use operator_model::crd::recovery::RecoverFrom;
use operator_model::crd::status::MemberStatus;
use operator_model::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleSpec, ZooKeeperEnsembleStatus};
use operator_model::plan::{MOVE_REFUSED, SUSPENDED};
use operator_model::status::INVALID_SPEC;
use serde_json::{Value, json};
use zoo::keys::HOLD_WRITES;

/// A change of one field.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// A new value of `restartedAt`.
    Restart(String),
    /// The epoch whose leader is to hand over, and perhaps its successor.
    MoveLeader(i64, Option<u32>),
    /// The approval of a recovery.
    Recover(RecoverFrom),
    /// The value of `suspended`.
    Suspended(bool),
    /// The value of `follow.promoteAt`, and the keys of a site's home.
    Promote(String, BTreeMap<String, Setting>),
    /// The value of the key `holdWrites`.
    HoldWrites(bool),
}

/// The state of a change, with the operator's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// The operator has not seen it, or is at work.
    Underway(String),
    /// The operator cannot finish it without help.
    Stuck(String),
    /// It has been carried out.
    Done,
}

impl Change {
    /// The change as a JSON merge patch of the spec.
    pub fn patch(&self) -> Value {
        match self {
            Self::Restart(at) => json!({"restartedAt": at}),
            Self::MoveLeader(epoch, to) => json!({"moveLeaderOfEpoch": epoch, "moveLeaderTo": to}),
            // The null removes the member of an earlier approval.
            Self::Recover(from) => {
                json!({"repair": {"recoverFrom": {"member": from.member, "zxid": from.zxid}}})
            }
            Self::Suspended(value) => json!({"suspended": value}),
            Self::Promote(at, config) if config.is_empty() => json!({"follow": {"promoteAt": at}}),
            Self::Promote(at, config) => json!({"follow": {"promoteAt": at}, "config": config}),
            Self::HoldWrites(value) => json!({"config": {HOLD_WRITES: value}}),
        }
    }

    /// A spec after the change.
    pub fn applied(&self, spec: &ZooKeeperEnsembleSpec) -> ZooKeeperEnsembleSpec {
        let mut spec = spec.clone();
        match self {
            Self::Restart(at) => spec.restarted_at = Some(at.clone()),
            Self::MoveLeader(epoch, to) => {
                spec.move_leader_of_epoch = Some(*epoch);
                spec.move_leader_to = to.map(u32::cast_signed);
            }
            Self::Recover(from) => spec.repair.recover_from = Some(from.clone()),
            Self::Suspended(value) => spec.suspended = *value,
            Self::Promote(at, config) => {
                spec.follow.get_or_insert_default().promote_at = Some(at.clone());
                spec.config.extend(config.clone());
            }
            Self::HoldWrites(it) => {
                _ = spec.config.insert(HOLD_WRITES.into(), Setting::Switch(*it))
            }
        }
        spec
    }

    /// Judges the progress. A status that answers an older spec says nothing.
    pub fn state(&self, ensemble: &ZooKeeperEnsemble) -> State {
        if self.applied(&ensemble.spec) != ensemble.spec {
            return State::Underway(
                "the spec in force lacks the change; if that lasts, another tool has undone it"
                    .into(),
            );
        }
        let Some(status) = current(ensemble) else {
            return State::Underway("waiting for the operator to see the change".into());
        };
        if let Some(stuck) = status.conditions.iter().find(|it| self.is_stopped_by(it)) {
            return State::Stuck(format!("{}: {}", stuck.reason, stuck.message));
        }
        let ready = condition(status, "Ready");
        let is_ready = ready.is_some_and(|it| it.status == "True");
        let recovered = status.recovery.as_ref().and_then(|it| it.from.as_ref());
        let is_done = match self {
            Self::Recover(from) if is_ready && recovered != Some(from) => {
                return State::Stuck(
                    "the ensemble serves again without a recovery; remove spec.repair.recoverFrom"
                        .into(),
                );
            }
            Self::Restart(_) | Self::Recover(_) | Self::Suspended(false) => is_ready,
            Self::MoveLeader(epoch, to) => {
                let has_moved = is_ready && status.epoch > Some(*epoch);
                if let Some(to) = to.filter(|to| has_moved && status.leader != Some(*to)) {
                    return State::Stuck(format!("Member {to} has lost the election; try again"));
                }
                has_moved
            }
            Self::Promote(..) => status.leader.is_some(),
            Self::HoldWrites(holds) => {
                let held = condition(status, "WritesHeld").map(|it| it.reason.as_str());
                held == holds.then_some("ByAllVoters")
            }
            Self::Suspended(true) => ready.is_some_and(|it| it.reason == SUSPENDED),
        };
        if is_done {
            State::Done
        } else {
            let plan = &status.plan;
            State::Underway(plan.last_error.as_ref().unwrap_or(&plan.summary).clone())
        }
    }

    /// True if waiting is useless. Recovering and suspending go on in spite of trouble with the old
    /// members.
    fn is_stopped_by(&self, condition: &Condition) -> bool {
        let reason = condition.reason.as_str();
        condition.status == "True"
            && match (self, condition.type_.as_str()) {
                (Self::Recover(_), "RecoveryRefused") | (Self::Promote(..), PROMOTION_REFUSED) => {
                    true
                }
                (Self::MoveLeader(..), "LeaderNotMoved") => reason == MOVE_REFUSED,
                (Self::Recover(_) | Self::Promote(..) | Self::Suspended(true), "Stalled") => {
                    [INVALID_SPEC, "SeedFailed"].contains(&reason)
                }
                (_, kind) => kind == "Stalled" && reason != "DeadlineExceeded",
            }
    }
}

/// Judges the replacement of a member. `has_left` remembers its absence, since a later member may
/// get the same id.
pub fn replacement(ensemble: &ZooKeeperEnsemble, old: &MemberStatus, has_left: &mut bool) -> State {
    let (id, role) = (old.id, old.role.as_str());
    let unseen = || State::Underway("waiting for the operator to see the request".into());
    let Some(status) = current(ensemble) else {
        return unseen();
    };
    let member = status
        .members
        .iter()
        .find(|it| it.id == id && it.state != "retired");
    *has_left |= member.is_none();
    if !*has_left && member.is_some_and(|it| it.outgoing.is_none()) {
        return unseen();
    }
    // Other trouble, such as a volume that cannot grow, may keep the ensemble from being ready.
    let plan = &status.plan;
    let is_held_up = plan.last_error.is_some()
        || !plan.blocked_by.is_empty()
        || status.condition("Stalled", "True").is_some();
    if *has_left && is_held_up && is_complete(ensemble, status, role) {
        return State::Done;
    }
    // Other reasons may be about the very member that is being replaced.
    let stalled = status.condition("Stalled", "True").filter(|it| {
        it.reason == "QuotaOrScheduling" && plan.last_error.is_some()
            || it.reason == "WaitsForBackup"
    });
    match stalled {
        Some(it) => State::Stuck(format!("{}: {}", it.reason, it.message)),
        None if *has_left && status.condition("Ready", "True").is_some() => State::Done,
        None => State::Underway(status.plan.summary.clone()),
    }
}

/// True if as many members serve in a role as the spec asks for. A future voter only observes.
fn is_complete(ensemble: &ZooKeeperEnsemble, status: &ZooKeeperEnsembleStatus, role: &str) -> bool {
    let (states, wanted): (&[&str], _) = match role {
        "voter" => (&["leader", "follower"], ensemble.spec.voters.replicas),
        _ => (&["observer"], ensemble.spec.observers.replicas),
    };
    let serving = status
        .members
        .iter()
        .filter(|it| it.role == role && states.contains(&it.state.as_str()));
    serving.count() as i32 >= wanted
}

/// The status, if it answers the present spec.
pub(crate) fn current(ensemble: &ZooKeeperEnsemble) -> Option<&ZooKeeperEnsembleStatus> {
    let status = ensemble.status.as_ref();
    status.filter(|it| it.observed_generation == ensemble.metadata.generation)
}

pub(super) fn condition<'a>(
    status: &'a ZooKeeperEnsembleStatus,
    kind: &str,
) -> Option<&'a Condition> {
    status.conditions.iter().find(|it| it.type_ == kind)
}
