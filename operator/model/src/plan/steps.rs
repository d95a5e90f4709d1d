//! What a step concerns, and its words.

use std::fmt;

use super::Step;
use super::words::{holders, members};
use crate::crd::recovery::{Phase, RecoverFrom, RecoveryStatus};
use crate::crd::spec::Retention;
use crate::membership::{Role, ServerId};
use crate::observed::VolumeRequest;
use crate::observed::certificates::CertStep;

impl Step {
    /// All results of [`Self::kind`].
    pub const KINDS: [&str; 32] = [
        "Bootstrap",
        "StartMembers",
        "CreateMember",
        "ReturnMember",
        "JoinAsObserver",
        "PromoteToVoter",
        "RenameMembers",
        "RemoveFromEnsemble",
        "StopMembers",
        "RetireMember",
        "RestartMember",
        "MoveLeader",
        "ResizeMember",
        "WithdrawMembers",
        "ReplaceMember",
        "GrowVolume",
        "RenderConfig",
        "UpdateCertificates",
        "ShiftTls",
        "BeginRecovery",
        "ConfirmStop",
        "SeedMember",
        "ConfirmSeed",
        "WithdrawSeed",
        "EndRecovery",
        "PromoteStandby",
        "RecordTakeOver",
        "VacateSeat",
        "HoldSeat",
        "SetOldDataAside",
        "ReleaseSeat",
        "ScaleStatefulSet",
    ];

    /// The step that retires one member.
    pub(super) fn retire(id: ServerId, data: Retention) -> Self {
        let ids = vec![id];
        Self::Retire { ids, data }
    }

    /// The step's name, for status, events and metrics.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Bootstrap { .. } | Self::Enlist { .. } => "Bootstrap",
            Self::Start { .. } => "StartMembers",
            Self::Create { .. } => "CreateMember",
            Self::Return { .. } => "ReturnMember",
            Self::Join { .. } => "JoinAsObserver",
            Self::Promote { .. } => "PromoteToVoter",
            Self::Rename { .. } => "RenameMembers",
            Self::Remove { .. } => "RemoveFromEnsemble",
            Self::Stop { .. } => "StopMembers",
            Self::Retire { .. } => "RetireMember",
            Self::Restart { .. } | Self::RestartObservers { .. } => "RestartMember",
            Self::MoveLeader { .. } => "MoveLeader",
            Self::Resize { .. } => "ResizeMember",
            Self::Replace { .. } => "ReplaceMember",
            Self::GrowVolume { .. } => "GrowVolume",
            Self::Render { .. } => "RenderConfig",
            Self::Certify(_) => "UpdateCertificates",
            Self::Shift(_) => "ShiftTls",
            Self::Recover(record) => match record.phase {
                Phase::Stopping => "BeginRecovery",
                Phase::Seeding => "ConfirmStop",
                Phase::Waiting => "ConfirmSeed",
                Phase::Done => "EndRecovery",
            },
            Self::Seed { .. } => "SeedMember",
            Self::WithdrawSeed => "WithdrawSeed",
            Self::PromoteStandby => "PromoteStandby",
            Self::Seat(step) => step.kind(),
        }
    }

    /// The member that it concerns, when it is one.
    pub fn member(&self) -> Option<ServerId> {
        match self {
            Self::Replace { id, .. }
            | Self::GrowVolume { id }
            | Self::Seed { id }
            | Self::MoveLeader { to: id }
            | Self::Resize { id }
            | Self::Restart { id } => Some(*id),
            Self::Create { ids, .. }
            | Self::Return { ids }
            | Self::Retire { ids, .. }
            | Self::Start { ids }
            | Self::Stop { ids }
            | Self::RestartObservers { ids }
            | Self::Render { ids }
            | Self::Join { ids, .. }
            | Self::Promote { ids, .. }
            | Self::Remove { ids, .. } => match ids.as_slice() {
                [id] => Some(*id),
                _ => None,
            },
            Self::Bootstrap { .. }
            | Self::Enlist { .. }
            | Self::Rename { .. }
            | Self::Certify(_)
            | Self::Shift(_)
            | Self::Recover(_)
            | Self::Seat(_)
            | Self::PromoteStandby
            | Self::WithdrawSeed => None,
        }
    }

    /// The members whose servers it ends.
    pub fn ends(&self) -> &[ServerId] {
        match self {
            Self::Stop { ids } => ids,
            _ => self.restarts(),
        }
    }

    /// The members that it restarts.
    pub fn restarts(&self) -> &[ServerId] {
        match self {
            Self::Restart { id } => std::slice::from_ref(id),
            Self::RestartObservers { ids } => ids,
            _ => &[],
        }
    }

    /// The storage that this step asks the cluster for.
    pub fn volume_request(&self) -> Option<VolumeRequest> {
        match self {
            Self::Create { .. } => Some(VolumeRequest::Create),
            Self::GrowVolume { .. } => Some(VolumeRequest::Expand),
            _ => None,
        }
    }

    /// True if this step relies on the stored certificates, so that they must be read again first.
    pub fn needs_certificates(&self) -> bool {
        matches!(self, Self::Certify(_) | Self::Shift(_) | Self::Start { .. })
            || !self.restarts().is_empty()
    }

    /// True if this step may cause a change of leader.
    pub fn disturbs(&self, leader: ServerId) -> bool {
        match self {
            Self::Restart { id } => *id == leader,
            Self::MoveLeader { .. } => true,
            Self::Seat(step) => step.disturbs(leader),
            Self::Promote { ids, .. } | Self::Remove { ids, .. } | Self::Stop { ids } => {
                ids.contains(&leader)
            }
            Self::Bootstrap { .. }
            | Self::Enlist { .. }
            | Self::Start { .. }
            | Self::Create { .. }
            | Self::Return { .. }
            | Self::Join { .. }
            | Self::Rename { .. }
            | Self::Retire { .. }
            | Self::Replace { .. }
            | Self::GrowVolume { .. }
            | Self::Render { .. }
            | Self::RestartObservers { .. }
            | Self::Resize { .. }
            | Self::Certify(_)
            | Self::Recover(_)
            | Self::Seed { .. }
            | Self::WithdrawSeed
            | Self::PromoteStandby
            | Self::Shift(_) => false,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bootstrap { voters, observers } => {
                write!(f, "set up a new ensemble: {}", roles(voters, observers))
            }
            Self::Enlist { voters, observers } => write!(f, "list {}", roles(voters, observers)),
            Self::Start { ids } => write!(f, "start {}", members(ids)),
            Self::Create { ids, role } => {
                let role = match (role, ids.len()) {
                    (Role::Voter, _) => "a future voter",
                    (Role::Observer, 1) => "an observer",
                    (Role::Observer, _) => "observers",
                };
                write!(f, "create {} as {role}", members(ids))
            }
            Self::Return { ids } => {
                write!(
                    f,
                    "bring back {} with {} retained data",
                    members(ids),
                    its(ids)
                )
            }
            Self::Join { ids, .. } => write!(f, "add {} to the ensemble as observer", members(ids)),
            Self::Promote { ids, .. } => {
                let plural = if ids.len() == 1 { "" } else { "s" };
                write!(f, "promote {} to voter{plural}", members(ids))
            }
            Self::Rename { .. } => f.write_str("update the members' addresses in the membership"),
            Self::Remove { ids, .. } => write!(f, "remove {} from the ensemble", members(ids)),
            Self::Stop { ids } => write!(f, "stop {}", members(ids)),
            Self::Retire { ids, data } => match data {
                Retention::Delete => write!(f, "delete the data of {}", members(ids)),
                Retention::Retain => {
                    write!(f, "retire {} and keep {} data", members(ids), its(ids))
                }
            },
            Self::Restart { id } => write!(f, "restart member {id}"),
            Self::RestartObservers { ids } => write!(f, "restart {}", members(ids)),
            Self::MoveLeader { to } => write!(f, "make member {to} the leader"),
            Self::Resize { id } => write!(f, "resize member {id} in place"),
            Self::Replace { id, why } => write!(f, "replace member {id}: {why}"),
            Self::GrowVolume { id } => write!(f, "grow the volume of member {id}"),
            Self::Render { ids } => write!(f, "rewrite the configuration of {}", members(ids)),
            Self::Certify(step) => f.write_str(&cert_step_words(step)),
            Self::Shift(stage) => write!(f, "switch to: {stage}"),
            Self::Recover(record) => f.write_str(&phase_words(record)),
            Self::Seed { id } => write!(f, "seed member {id}"),
            Self::Seat(step) => step.fmt(f),
            Self::WithdrawSeed => f.write_str("withdraw the order to seed"),
            Self::PromoteStandby => f.write_str("promote the standby"),
        }
    }
}

fn phase_words(record: &RecoveryStatus) -> String {
    match (record.phase, &record.from) {
        (Phase::Stopping, None) if record.prefers_own_backup => {
            "restore the ensemble's own backup, in place of spec.restore.url".into()
        }
        (Phase::Stopping, None) => "restore a backup".into(),
        (Phase::Stopping, Some(RecoverFrom { member, zxid })) => match member {
            Some(id) => format!("recover from member {id} at {zxid}"),
            None => format!("recover from the backup at {zxid}"),
        },
        (Phase::Seeding, _) => "record that no member runs".into(),
        (Phase::Waiting, _) => format!("record that member {} is seeded", record.member),
        (Phase::Done, _) => format!("begin a new history with member {}", record.member),
    }
}

fn cert_step_words(step: &CertStep) -> String {
    match step {
        CertStep::MakeCa => "make a CA and trust it".into(),
        CertStep::Trust(_) => "update the trusted CAs".into(),
        CertStep::Issue(orders) => format!("give new certificates to {}", holders(orders.keys())),
        CertStep::Distrust(_) => "stop trusting the old CA".into(),
        CertStep::Forget(gone) => format!("delete the certificates of {}", holders(gone)),
        CertStep::Admit { new, gone } => {
            let made = new.iter().map(|it| format!("make a key for site {it}"));
            let revoked = gone.iter().map(|it| format!("revoke the key of site {it}"));
            Vec::from_iter(made.chain(revoked)).join(", ")
        }
        CertStep::Request(wanted) => format!(
            "ask cert-manager for certificates for {}",
            holders(wanted.keys())
        ),
        CertStep::Cancel(gone) => format!(
            "stop asking cert-manager for certificates for {}",
            holders(gone)
        ),
    }
}

fn its(ids: &[ServerId]) -> &'static str {
    if ids.len() == 1 { "its" } else { "their" }
}

fn roles(voters: &[ServerId], observers: &[ServerId]) -> String {
    let both = [(voters, "voter"), (observers, "observer")].into_iter();
    let both = both.filter(|(ids, _)| !ids.is_empty());
    let words = both.map(|(ids, role)| as_role(ids, role));
    words
        .reduce(|all, one| format!("{all}, {one}"))
        .unwrap_or_else(|| members(&[]))
}

/// `member 3 as voter`, `members 3 and 4 as voters`.
fn as_role(ids: &[ServerId], role: &str) -> String {
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("{} as {role}{plural}", members(ids))
}
