//! Steps and reasons in words.

use std::fmt;

use super::safety::Unsafe;
use super::{Hindrance, Plan, Reason, Step};
use crate::crd::recovery::{Phase, RecoverFrom, RecoveryStatus};
use crate::crd::spec::Retention;
use crate::membership::{Role, ServerId};
use crate::observed::certificates::{Awaited, CertStep, Holder};
use crate::observed::{Instance, Member, Observed, VolumeRequest};
use crate::wanted::tls::Tls;

/// `member 3`, `members 3 and 4`, `members 3, 4 and 5`.
pub(crate) fn members(ids: &[ServerId]) -> String {
    match ids {
        [] => "no member".into(),
        [one] => format!("member {one}"),
        [first @ .., last] => {
            let first: Vec<String> = first.iter().map(ToString::to_string).collect();
            format!("members {} and {last}", first.join(", "))
        }
    }
}

/// `member 3 as voter`, `members 3 and 4 as voters`.
fn as_role(ids: &[ServerId], role: &str) -> String {
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("{} as {role}{plural}", members(ids))
}

/// `member 3 is`, `members 3 and 4 are`.
pub fn are(ids: &[ServerId]) -> String {
    format!(
        "{} {}",
        members(ids),
        if ids.len() == 1 { "is" } else { "are" }
    )
}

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

    /// The step's name, for status, events and metrics.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Bootstrap { .. } => "Bootstrap",
            Self::Start { .. } => "StartMembers",
            Self::Create { .. } => "CreateMember",
            Self::Return { .. } => "ReturnMember",
            Self::Join { .. } => "JoinAsObserver",
            Self::Promote { .. } => "PromoteToVoter",
            Self::Rename { .. } => "RenameMembers",
            Self::Remove { .. } => "RemoveFromEnsemble",
            Self::Stop { .. } => "StopMembers",
            Self::Retire { .. } => "RetireMember",
            Self::Restart { .. } => "RestartMember",
            Self::MoveLeader { .. } => "MoveLeader",
            Self::Resize { .. } => "ResizeMember",
            Self::Withdraw { .. } => "WithdrawMembers",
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
            Self::Create { id, .. }
            | Self::Return { id }
            | Self::Retire { id, .. }
            | Self::Replace { id, .. }
            | Self::GrowVolume { id }
            | Self::Seed { id }
            | Self::MoveLeader { to: id }
            | Self::Resize { id }
            | Self::Restart { id } => Some(*id),
            Self::Start { ids }
            | Self::Stop { ids }
            | Self::Render { ids }
            | Self::Withdraw { ids }
            | Self::Join { ids, .. }
            | Self::Promote { ids, .. }
            | Self::Remove { ids, .. } => match ids.as_slice() {
                [id] => Some(*id),
                _ => None,
            },
            Self::Bootstrap { .. }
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
            Self::Restart { id } => std::slice::from_ref(id),
            Self::Stop { ids } => ids,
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
        matches!(
            self,
            Self::Certify(_) | Self::Shift(_) | Self::Start { .. } | Self::Restart { .. }
        )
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
            | Self::Start { .. }
            | Self::Create { .. }
            | Self::Return { .. }
            | Self::Join { .. }
            | Self::Rename { .. }
            | Self::Retire { .. }
            | Self::Replace { .. }
            | Self::GrowVolume { .. }
            | Self::Render { .. }
            | Self::Resize { .. }
            | Self::Withdraw { .. }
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
                write!(f, "set up a new ensemble: {}", as_role(voters, "voter"))?;
                if observers.is_empty() {
                    return Ok(());
                }
                write!(f, ", {}", as_role(observers, "observer"))
            }
            Self::Start { ids } => write!(f, "start {}", members(ids)),
            Self::Create {
                id,
                role: Role::Voter,
            } => write!(f, "create member {id} as a future voter"),
            Self::Create {
                id,
                role: Role::Observer,
            } => write!(f, "create member {id} as an observer"),
            Self::Return { id } => {
                write!(f, "bring back member {id} with its retained data")
            }
            Self::Join { ids, .. } => write!(f, "add {} to the ensemble as observer", members(ids)),
            Self::Promote { ids, .. } => {
                let plural = if ids.len() == 1 { "" } else { "s" };
                write!(f, "promote {} to voter{plural}", members(ids))
            }
            Self::Rename { .. } => f.write_str("update the members' addresses in the membership"),
            Self::Remove { ids, .. } => write!(f, "remove {} from the ensemble", members(ids)),
            Self::Stop { ids } => write!(f, "stop {}", members(ids)),
            Self::Retire {
                id,
                data: Retention::Delete,
            } => write!(f, "delete the data of member {id}"),
            Self::Retire {
                id,
                data: Retention::Retain,
            } => write!(f, "retire member {id} and keep its data"),
            Self::Restart { id } => write!(f, "restart member {id}"),
            Self::MoveLeader { to } => write!(f, "make member {to} the leader"),
            Self::Resize { id } => write!(f, "resize member {id} in place"),
            Self::Withdraw { ids } => write!(f, "take {} out of the Services", members(ids)),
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

fn lost_words(best: Option<&RecoverFrom>) -> String {
    let cure = match best {
        Some(best) => format!(
            "to go on from the best one, run zke recover, or set spec.repair.recoverFrom: {best}"
        ),
        None => {
            "none of them can be used now; bring a member or the bucket back, and run zke recover"
                .into()
        }
    };
    format!("too few voters have data to elect a leader; status.copies lists the copies; {cure}")
}

fn found_words(history: Option<u32>) -> String {
    let empty = history.map_or("choose another place".into(), |it| {
        format!("set spec.backup.abandonHistory: {it}")
    });
    format!(
        "this ensemble is new, but its backup exists; to restore that, set spec.restore: {{}}; to begin empty, {empty}"
    )
}

fn two_backups_words(history: Option<u32>) -> String {
    let other = history.map_or("choose another place for spec.backup".into(), |it| {
        format!("set spec.backup.abandonHistory: {it}")
    });
    format!(
        "this ensemble is new, and has a backup of its own besides spec.restore.url; to restore that URL, {other}; to restore its own, set spec.restore: {{}}"
    )
}

fn cert_step_words(step: &CertStep) -> String {
    match step {
        CertStep::MakeCa => "make a CA and trust it".into(),
        CertStep::Trust(_) => "update the trusted CAs".into(),
        CertStep::Issue(orders) => format!("give new certificates to {}", holders(orders.keys())),
        CertStep::Distrust(_) => "stop trusting the old CA".into(),
        CertStep::Forget(gone) => format!("delete the certificates of {}", holders(gone)),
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

/// `members 1 and 2, the operator, the clients`.
fn holders<'a>(all: impl IntoIterator<Item = &'a Holder>) -> String {
    let (mut ids, mut others) = (Vec::new(), Vec::new());
    for holder in all {
        match holder {
            Holder::Member(id) => ids.push(*id),
            Holder::Operator => others.push("the operator".to_owned()),
            Holder::Client => others.push("the clients".to_owned()),
        }
    }
    let ids = (!ids.is_empty()).then(|| members(&ids));
    ids.into_iter().chain(others).collect::<Vec<_>>().join(", ")
}

/// The replacement of certificates that a change of the manifest asks for. A forecast cannot tell, because it has no certificates.
pub fn renewal(from: &Tls, to: &Tls) -> &'static [&'static str] {
    let asks = |before: &Option<String>, now: &Option<String>| {
        to.issuer.is_none() && now.is_some() && now != before
    };
    if !from.is_used() || !to.target().has_tls() {
        &[]
    } else if from.issuer != to.issuer || asks(&from.ca_renewed_at, &to.ca_renewed_at) {
        &[
            "trust the new CA beside the old one",
            "replace all certificates",
            "stop trusting the old CA",
        ]
    } else if asks(&from.certificates_renewed_at, &to.certificates_renewed_at) {
        &["replace all certificates"]
    } else {
        &[]
    }
}

impl Reason {
    /// The reason's name, for conditions.
    pub fn name(&self) -> &'static str {
        match self {
            Self::NoLeader(_) => "NoLeader",
            Self::CatchUp(_) => "MemberNotSynced",
            Self::Settle(_) => "ConfigNotSettled",
            Self::Stopping(_) => "MemberStopping",
            Self::Failed(_) => "MemberFailed",
            Self::Starting(_) => "MemberStarting",
            Self::Resizing(_) => "Resizing",
            Self::NewAddresses(_) | Self::Withdrawing(_) => "Restarting",
            Self::Unsafe {
                why: Unsafe::NoSpare { .. },
                ..
            } => "SlackTooSmall",
            Self::Unsafe {
                why: Unsafe::OnTrial(_),
                ..
            } => "Restarting",
            Self::Unsafe { .. } => "MemberNotReady",
            Self::NoFreeId => "NoFreeServerId",
            Self::Condemned { .. } => "MemberLost",
            Self::Certificates(_) => "WaitsForCertificates",
            Self::AllLost => "AllDataLost",
            Self::QuorumLost(_) => QUORUM_LOST,
            Self::BackupUnknown(_) => "BackupUnknown",
            Self::BackupFound(_) | Self::TwoBackups(_) => "BackupFound",
            Self::LastPiece => "ShipperStopping",
            Self::Seeding | Self::Sessions(_) => "Recovering",
            Self::SeedFailed(_) => "SeedFailed",
            Self::Suspended => SUSPENDED,
            Self::NotFollowing => "NotFollowing",
            Self::SourceUnknown => "SourceUnknown",
            Self::Paused(_) => "Paused",
            Self::Turn(_) => "WaitsForTurn",
            Self::Seats(why) => why.name(),
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader(ids) => write!(f, "waiting for {} to elect a leader", members(ids)),
            Self::CatchUp(id) => {
                write!(f, "waiting for member {id} to catch up before it can vote")
            }
            Self::Settle(ids) => write!(
                f,
                "waiting for {} to apply the new membership",
                members(ids)
            ),
            Self::Stopping(ids) => write!(f, "waiting for {} to stop", members(ids)),
            Self::Failed(ids) => write!(f, "{} down; retrying", are(ids)),
            Self::Starting(ids) => write!(f, "waiting for {} to become ready", members(ids)),
            Self::Resizing(ids) => write!(f, "waiting for the kubelet to resize {}", members(ids)),
            Self::NewAddresses(ids) => write!(
                f,
                "waiting for DNS caches to forget the old address of {}",
                members(ids)
            ),
            Self::Withdrawing(ids) => {
                write!(f, "waiting for {} to leave the Services", members(ids))
            }
            Self::Unsafe { step, why } => write!(f, "cannot {step} yet: {why}"),
            Self::NoFreeId => f.write_str("no server id is free: retained data holds all of them"),
            Self::Condemned { id, why, hindrance } => {
                write!(f, "member {id} needs help: {why}, and {hindrance}")
            }
            Self::Certificates(Awaited::Members(ids)) => write!(
                f,
                "waiting for {} to load the current certificates",
                members(ids)
            ),
            Self::Certificates(Awaited::CertManager(late)) => write!(
                f,
                "waiting for cert-manager to issue certificates for {}, each with its CA in ca.crt",
                holders(late)
            ),
            Self::AllLost => f.write_str(
                "the data of every member is gone; delete the ensemble, create it again, \
                 and restore a backup",
            ),
            Self::QuorumLost(best) => f.write_str(&lost_words(best.as_ref())),
            Self::BackupUnknown(None) => {
                f.write_str("waiting for the shipper to look for a backup")
            }
            Self::BackupUnknown(Some(why)) => write!(f, "cannot tell if there is a backup: {why}"),
            Self::BackupFound(history) => f.write_str(&found_words(*history)),
            Self::TwoBackups(history) => f.write_str(&two_backups_words(*history)),
            Self::LastPiece => f.write_str("waiting for the shipper to end"),
            Self::Seeding => f.write_str("waiting for the seed to end"),
            Self::SeedFailed(why) => write!(f, "cannot seed the first voter: {why}"),
            Self::Sessions(at) => write!(f, "waiting until {at:.0} for old sessions to time out"),
            Self::Suspended => f.write_str("suspended by spec.suspended"),
            Self::NotFollowing => f.write_str(NOT_FOLLOWING),
            Self::SourceUnknown => f.write_str(SOURCE_UNKNOWN),
            Self::Paused(step) => {
                write!(f, "paused by spec.updatePolicy.pause; next: {step}")
            }
            Self::Seats(why) => why.fmt(f),
            Self::Turn(others) => write!(
                f,
                "waiting to be updated to the operator's new release, after {}",
                others.join(" and ")
            ),
        }
    }
}

impl fmt::Display for Hindrance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("spec.repair.replaceDamaged is false"),
            Self::OnlyCopy => f.write_str(
                "it has the only copy of the data: raise spec.voters.replicas while it still serves, or restore a backup",
            ),
            Self::OneAtATime => f.write_str("another voter that is being replaced has not left the ensemble yet"),
            Self::GrowsFirst => f.write_str("it still serves: other voters are added first"),
            Self::Unsafe(why) => write!(f, "it cannot be replaced now: {why}"),
        }
    }
}

/// Members with problems, each with what is wrong.
pub(super) fn troubles(observed: &Observed) -> Vec<String> {
    let words = |member: &Member| match (&member.trouble, &member.answer) {
        (Some(trouble), _) => Some(trouble.to_string()),
        (None, Some(answer)) if answer.disk_blocked => Some(DISK_BLOCKED.into()),
        (None, None) if should_answer(member) => Some(UNHEARD.into()),
        (None, _) => None,
    };
    let members = observed.members.iter();
    let troubled = members.filter(|(_, member)| !member.retired);
    troubled
        .filter_map(|(id, member)| Some(format!("member {id}: {}", words(member)?)))
        .collect()
}

/// True if no restart explains a member's silence. A pod stays ready for a moment while its server ends.
fn should_answer(member: &Member) -> bool {
    member.instance == Instance::Running && member.pod.ready == Some(true) && !member.pod.is_joining
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.next, &self.waiting) {
            (Some(step), _) => write!(f, "{step}"),
            (None, Some(reason)) => {
                write!(f, "{reason}")?;
                let some = self.blocked_by.iter().take(TROUBLES_MAX);
                some.into_iter()
                    .try_for_each(|trouble| write!(f, "; {trouble}"))
            }
            (None, None) => f.write_str("At rest"),
        }
    }
}

/// Reason of the conditions while too few voters have data.
pub const QUORUM_LOST: &str = "QuorumLost";
/// Reason of the conditions while `spec.suspended` keeps the members stopped.
pub const SUSPENDED: &str = "Suspended";
pub(super) const KEEPS_THREE_VOTERS: &str = "the ensemble keeps three voters until one is ready with the new image and settings; to shrink first, take that change back";
const NOT_FOLLOWING: &str = "waiting for the source's leader; if it runs, check that the members reach its ports, that it admits them, and that both sides agree on TLS. If it has lost data, their logs say so";
const SOURCE_UNKNOWN: &str =
    "the volumes are those of a standby that was never promoted; put spec.follow back";
const DISK_BLOCKED: &str = "its disk is full or hangs, so it acknowledges no writes; if it is full, free some space or increase storage.size";
const UNHEARD: &str = "its pod is ready, but it does not answer the operator; if this lasts, a network policy may be in the way";
/// How many problems the one-line summary names.
const TROUBLES_MAX: usize = 3;
