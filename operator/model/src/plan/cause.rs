//! Why a step disturbs a member: the difference from the manifest that the step removes.
//!
//! It follows from the facts, not from the rule that has found the step. Three rules restart
//! a member for a new image, and the user needs to hear of the image.

use std::fmt;

use super::canary::is_outdated;
use super::{Mode, Plan, Step, leader, node_capacity, suspension};
use crate::membership::{Role, ServerId};
use crate::observed::{Member, Observed, Outgoing, Unrecoverable};
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// The cause of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The manifest has changed: in these fields, if they are known.
    Edit(Vec<String>),
    /// The operator's release has another image or other defaults.
    Release,
    /// The ensemble has reached another stage of TLS.
    TlsStage,
    /// The member's `zoo.cfg` might not lead it to the others.
    StaleConfig,
    /// No member knows the superuser's password.
    Password,
    /// A user has asked for another leader.
    LeaderRequest,
    /// The leader is outside the preferred zone.
    LeaderZone,
    /// There are more members of this role than the manifest asks for.
    Surplus(Role),
    /// This member makes way for a new one.
    Replacement(ServerId, Outgoing),
    /// The member's data is lost, damaged or out of reach.
    DataLost,
    /// The server has no volume: that is gone, or somebody else has added the server.
    NoVolume,
    /// The member's volume is a copy from a backup.
    RestoredCopy,
    /// The member waits for a volume that the manifest no longer asks for.
    WrongVolume,
    /// A pending observer would take the room that a voter needs for its next pod.
    RoomForVoter,
    /// The manifest asks for a suspension.
    Suspension,
    /// A new history begins.
    Recovery,
    /// Servers move from a StatefulSet, or back.
    TakeOver,
}

impl Cause {
    /// The cause of a planned step. `None` if it disturbs nobody, and prepares no replacement.
    pub fn of(
        spec: &ValidSpec,
        desired: &Desired,
        observed: &Observed,
        step: &Step,
    ) -> Option<Self> {
        let leaves = |id: &ServerId| of_departure(spec, observed, *id);
        let restarts = |id: &ServerId| of_restart(spec, desired, observed, *id);
        match step {
            Step::Restart { id } | Step::Resize { id } => restarts(id),
            Step::RestartObservers { ids } => ids.iter().find_map(restarts),
            Step::MoveLeader { .. } if leader::is_requested(spec, observed) => {
                Some(Self::LeaderRequest)
            }
            Step::MoveLeader { .. } => Some(Self::LeaderZone),
            Step::Stop { .. } if observed.must_not_lead(spec.follow.as_ref()) => {
                Some(Self::Edit(vec!["follow".into()]))
            }
            Step::Stop { .. } if suspension::suspends(spec, observed) => Some(Self::Suspension),
            // Of those that leave together, the others only go along with the outgoing one.
            Step::Stop { ids } | Step::Remove { ids, .. } => {
                let id = ids.iter().min_by_key(|id| !observed.is_outgoing(**id))?;
                match leaves(id) {
                    // A take-over restarts a member by stopping it.
                    Self::TakeOver => restarts(id).or(Some(Self::TakeOver)),
                    cause => Some(cause),
                }
            }
            Step::Replace {
                id,
                why: Unrecoverable::Requested,
            } => Some(Self::Replacement(*id, Outgoing::Requested)),
            Step::Replace {
                id,
                why: Unrecoverable::Moving,
            } => Some(Self::Replacement(*id, Outgoing::Storage)),
            Step::Replace { .. } => Some(Self::DataLost),
            Step::Retire { ids, .. } => ids.first().map(leaves),
            Step::Create { role, .. } => of_successor(spec, observed, *role),
            Step::Seat(_) => Some(Self::TakeOver),
            Step::Bootstrap { .. }
            | Step::Enlist { .. }
            | Step::Start { .. }
            | Step::Return { .. }
            | Step::Join { .. }
            | Step::Promote { .. }
            | Step::Rename { .. }
            | Step::GrowVolume { .. }
            | Step::Render { .. }
            | Step::Certify(_)
            | Step::Shift(_)
            | Step::Recover(_)
            | Step::Seed { .. }
            | Step::WithdrawSeed
            | Step::PromoteStandby => None,
        }
    }

    /// Its name in `status.operation.cause`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Edit(_) => "SpecChanged",
            Self::Release => "NewRelease",
            Self::TlsStage => "TlsStage",
            Self::StaleConfig => "StaleConfig",
            Self::Password => "PasswordChanged",
            Self::LeaderRequest => "LeaderMoveRequested",
            Self::LeaderZone => "LeaderOutsideZone",
            Self::Surplus(_) => "Surplus",
            Self::Replacement(_, Outgoing::Requested) => "ReplacementRequested",
            Self::Replacement(_, Outgoing::Storage) => "StorageChanged",
            Self::DataLost => "DataLost",
            Self::NoVolume => "NoVolume",
            Self::RestoredCopy => "RestoredCopy",
            Self::WrongVolume => "WrongVolume",
            Self::RoomForVoter => "RoomForVoter",
            Self::Suspension => "Suspension",
            Self::Recovery => "Recovery",
            Self::TakeOver => "TakeOver",
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Edit(fields) => match fields.as_slice() {
                [] => f.write_str("the spec has changed"),
                [field] => write!(f, "{field} has changed in the spec"),
                // An event has room for only a few.
                [a, b, rest @ ..] if rest.len() > 2 => {
                    let more = rest.len();
                    write!(f, "{a}, {b} and {more} more have changed in the spec")
                }
                [first @ .., last] => write!(
                    f,
                    "{} and {last} have changed in the spec",
                    first.join(", ")
                ),
            },
            Self::Release => f.write_str("the operator has a new release"),
            Self::TlsStage => f.write_str("TLS moves to its next stage"),
            Self::StaleConfig => f.write_str("its zoo.cfg is out of date"),
            Self::Password => f.write_str("no member knows the superuser's current password"),
            Self::LeaderRequest => f.write_str("spec.moveLeaderOfEpoch asks for another leader"),
            Self::LeaderZone => f.write_str("the leader is outside spec.preferredLeaderZone"),
            Self::Surplus(role) => write!(f, "spec.{role}s.replicas asks for fewer"),
            Self::Replacement(id, Outgoing::Requested) => {
                write!(f, "the replacement of member {id} was requested")
            }
            Self::Replacement(_, Outgoing::Storage) => {
                f.write_str("a change of spec.storage replaces the members")
            }
            Self::DataLost => f.write_str("its data is lost, damaged or out of reach"),
            Self::NoVolume => f.write_str("it has no volume of this ensemble"),
            Self::RestoredCopy => f.write_str("its volume is a copy, which may lack writes"),
            Self::WrongVolume => f.write_str("spec.storage asks for another volume by now"),
            Self::RoomForVoter => f.write_str("it is pending, and would take a voter's room"),
            Self::Suspension => f.write_str("spec.suspended is set"),
            Self::Recovery => f.write_str("a recovery begins a new history"),
            Self::TakeOver => f.write_str("spec.takeOver asks for it"),
        }
    }
}

impl Step {
    /// The step and its cause, in words.
    pub fn explained(&self, cause: Option<&Cause>) -> String {
        match (self, cause) {
            // It names its cause itself, and more exactly.
            (Self::Replace { .. }, _) | (_, None) => self.to_string(),
            (_, Some(cause)) => format!("{self}, because {cause}"),
        }
    }
}

impl Plan {
    /// The plan in words, with the cause of its step.
    pub fn explained(&self) -> String {
        self.next
            .as_ref()
            .map_or_else(|| self.to_string(), |it| it.explained(self.cause.as_ref()))
    }
}

/// `None` if nothing asks for a restart.
fn of_restart(
    spec: &ValidSpec,
    desired: &Desired,
    observed: &Observed,
    id: ServerId,
) -> Option<Cause> {
    let member = observed.members.get(&id)?;
    let is_to_hand_over = observed.leader() == Some(id) && leader::is_requested(spec, observed);
    let causes = [
        (
            is_outdated(desired, member),
            of_template(desired, observed, member),
        ),
        (member.stale_file, Cause::StaleConfig),
        (is_to_hand_over, Cause::LeaderRequest),
        (
            observed.members.values().any(|it| it.old_password),
            Cause::Password,
        ),
    ];
    causes
        .into_iter()
        .find_map(|(holds, cause)| holds.then_some(cause))
}

fn of_template(desired: &Desired, observed: &Observed, member: &Member) -> Cause {
    let template = desired.template(member.role);
    if member.stages.iter().any(|it| *it != template.stage) {
        Cause::TlsStage
    } else if member.manifest_hash.as_ref() != Some(&template.manifest_hash) {
        Cause::Edit(observed.edited_fields.clone())
    } else if member.template_hash.is_none() && member.file_hash.as_ref() != Some(&template.hash) {
        // Its file was written for an edit that has been taken back.
        Cause::StaleConfig
    } else {
        Cause::Release
    }
}

fn of_departure(spec: &ValidSpec, observed: &Observed, id: ServerId) -> Cause {
    let Some(member) = observed.members.get(&id) else {
        return Cause::NoVolume;
    };
    let is_listed = observed.known().is_some_and(|it| it.role(id).is_some());
    match (Mode::of(spec, observed), member.outgoing) {
        (Mode::Recovering, _) => Cause::Recovery,
        _ if observed.recovery.is_former(id) => Cause::Recovery,
        _ if member.waits_for_wrong_volume => Cause::WrongVolume,
        (Mode::Normal | Mode::Standby, Some(why)) => Cause::Replacement(id, why),
        _ if member.replaced || member.unrecoverable.is_some() => Cause::DataLost,
        _ if member.restored => Cause::RestoredCopy,
        _ if is_listed && node_capacity::gives_way(observed, id) => Cause::RoomForVoter,
        (Mode::TakingOver(_), _) => Cause::TakeOver,
        (Mode::Normal | Mode::Standby, _) => Cause::Surplus(member.role),
    }
}

/// A member beyond the manifest's number is a successor.
fn of_successor(spec: &ValidSpec, observed: &Observed, role: Role) -> Option<Cause> {
    let is_extra = observed.with_role(role).count() >= spec.role(role).replicas;
    let mut ids = observed.with_role(role).filter(|_| is_extra);
    ids.find_map(|id| Some(Cause::Replacement(id, observed.members[&id].outgoing?)))
}
