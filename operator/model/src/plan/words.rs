//! The waits of a plan in words.

use std::fmt;

use super::safety::Unsafe;
use super::{Blocker, Plan, Reason};
use crate::advice::{Advice, Cause, Remedy};
use crate::crd::recovery::RecoverFrom;
use crate::membership::ServerId;
use crate::observed::certificates::{Awaited, Holder};
use crate::observed::recovery::Shortfall;
use crate::wanted::tls::Tls;

/// `member 3`, `members 3, 4 and 5`, `members 1 and 4 to 103`.
pub fn members(ids: &[ServerId]) -> String {
    let runs = ids.chunk_by(|one, next| one.0 + 1 == next.0);
    let parts = runs.flat_map(|run| match run {
        [first, .., last] if run.len() > LISTED_RUN_MAX => vec![format!("{first} to {last}")],
        _ => run.iter().map(ToString::to_string).collect(),
    });
    match Vec::from_iter(parts).as_slice() {
        [] => "no member".into(),
        [one] if ids.len() == 1 => format!("member {one}"),
        [run] => format!("members {run}"),
        [first @ .., last] => format!("members {} and {last}", first.join(", ")),
    }
}

/// `member 3 is`, `members 3 and 4 are`.
pub fn are(ids: &[ServerId]) -> String {
    format!(
        "{} {}",
        members(ids),
        if ids.len() == 1 { "is" } else { "are" }
    )
}

/// `members 1 and 2, the operator, the clients`.
pub(super) fn holders<'a>(all: impl IntoIterator<Item = &'a Holder>) -> String {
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

/// The replacement of certificates that a change of the manifest asks for. A forecast cannot tell,
/// because it has no certificates.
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
            Self::Unsafe {
                why: Unsafe::NoSpare { .. },
                ..
            } => "SlackTooSmall",
            Self::Unsafe {
                why: Unsafe::OnCanary(_),
                ..
            } => "Restarting",
            Self::Unsafe { .. } => "MemberNotReady",
            Self::Deleting(_) => "VolumeHeld",
            Self::Backup(_) => "WaitsForBackup",
            Self::NoFreeId => "NoFreeServerId",
            Self::Unrecoverable { .. } => "MemberLost",
            Self::Certificates(_) => "WaitsForCertificates",
            Self::AllLost => "AllDataLost",
            Self::QuorumLost(..) => QUORUM_LOST,
            Self::BackupUnknown(_) => "BackupUnknown",
            Self::BackupFound(_) | Self::TwoBackups(_) => "BackupFound",
            Self::LastSegment => "ShipperStopping",
            Self::Seeding | Self::Sessions(_) => "Recovering",
            Self::SeedFailed(_) => "SeedFailed",
            Self::Suspended => SUSPENDED,
            Self::NotFollowing => "NotFollowing",
            Self::SourceUnknown => "SourceUnknown",
            Self::Site(why) => why.name(),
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
            Self::Unsafe { step, why } => write!(f, "cannot {step} yet: {why}"),
            Self::Deleting(ids) => write!(f, "waiting for the claims of {} to go", members(ids)),
            Self::Backup(ids) => backup_needs(ids).fmt(f),
            Self::NoFreeId => f.write_str("no server id is free: retained data holds all of them"),
            Self::Unrecoverable { id, why, blocker } => {
                write!(f, "member {id} needs help: {why}, and {blocker}")
            }
            Self::Certificates(awaited) => awaited.fmt(f),
            Self::AllLost => all_lost().fmt(f),
            Self::QuorumLost(best, short) => quorum_lost(best.as_ref(), *short).fmt(f),
            Self::BackupUnknown(None) => {
                f.write_str("waiting for the shipper to look for a backup")
            }
            Self::BackupUnknown(Some(why)) => write!(f, "cannot tell if there is a backup: {why}"),
            Self::BackupFound(history) => backup_found(*history).fmt(f),
            Self::TwoBackups(history) => two_backups(*history).fmt(f),
            Self::LastSegment => f.write_str("waiting for the shipper to end"),
            Self::Seeding => f.write_str("waiting for the seed to end"),
            Self::SeedFailed(why) => write!(f, "cannot seed the first voter: {why}"),
            Self::Sessions(at) => write!(f, "waiting until {at:.0} for old sessions to time out"),
            Self::Suspended => f.write_str("suspended by spec.suspended"),
            Self::NotFollowing => f.write_str(NOT_FOLLOWING),
            Self::SourceUnknown => source_unknown().fmt(f),
            Self::Site(why) => why.fmt(f),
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

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Members(ids) => write!(
                f,
                "waiting for {} to load the current certificates",
                members(ids)
            ),
            Self::CertManager(late) => write!(
                f,
                "waiting for cert-manager to issue certificates for {}, each with its CA in ca.crt",
                holders(late)
            ),
            Self::Room(ids) => write!(
                f,
                "the certificates of {} do not fit into the members' Secret of 1 MiB; lower spec.observers.replicas, or use an issuer with a shorter chain",
                members(ids)
            ),
        }
    }
}

impl fmt::Display for Blocker {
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

pub(super) fn backup_needs(ids: &[ServerId]) -> Advice {
    let finding = format!("waiting for the backup to get the log of {}", members(ids));
    Advice::new(Cause::BackupNeedsLog, finding)
        .offer_after("if that lasts, ", &[Remedy::RepairBackup, Remedy::AllowGap])
}

pub(super) fn all_lost() -> Advice {
    Advice::new(Cause::DataLost, "the data of every member is gone").offer(&[Remedy::Recreate])
}

pub(super) fn quorum_lost(best: Option<&RecoverFrom>, short: Option<Shortfall>) -> Advice {
    let too_few = || "too few voters have data to elect a leader".to_owned();
    let finding = short.map_or_else(too_few, |it| it.to_string());
    let advice = Advice::new(Cause::QuorumLost, finding).note("status.copies lists the copies");
    match best {
        Some(best) => advice
            .about(best)
            .offer_after("to go on from the best one, ", &[Remedy::Recover]),
        None => advice
            .note("none of them can be used now")
            .offer(&[Remedy::BringBackCopy]),
    }
}

pub(super) fn backup_found(history: Option<u32>) -> Advice {
    let advice = Advice::new(
        Cause::BackupFound,
        "this ensemble is new, but its backup exists",
    )
    .offer_after("to restore that, ", &[Remedy::RestoreBackup]);
    or_abandon(advice, "to begin empty, ", history)
}

pub(super) fn two_backups(history: Option<u32>) -> Advice {
    let finding = "this ensemble is new, and has a backup of its own besides spec.restore.url";
    or_abandon(
        Advice::new(Cause::BackupFound, finding),
        "to restore that URL, ",
        history,
    )
    .offer_after("to restore its own, ", &[Remedy::RestoreBackup])
}

/// A history can be abandoned only by its number.
fn or_abandon(advice: Advice, purpose: &str, history: Option<u32>) -> Advice {
    match history {
        Some(history) => advice
            .about(history)
            .offer_after(purpose, &[Remedy::AbandonBackup]),
        None => advice.note(&format!("{purpose}choose another place for spec.backup")),
    }
}

pub(super) fn source_unknown() -> Advice {
    let finding = "the volumes are those of a standby that was never promoted";
    Advice::new(Cause::SourceUnknown, finding).offer(&[Remedy::NameSource])
}

/// Reason of the conditions while too few voters have data.
pub const QUORUM_LOST: &str = "QuorumLost";
/// Reason of the conditions while `spec.suspended` keeps the members stopped.
pub const SUSPENDED: &str = "Suspended";
pub(super) const KEEPS_THREE_VOTERS: &str = "the ensemble keeps three voters until one is ready with the new image and settings; to shrink first, take that change back";
const NOT_FOLLOWING: &str = "waiting for the source's leader; if it runs, check that the members reach its ports, that it admits them, and that both sides agree on TLS. If it has lost data, their logs say so";
/// So many ids in a row are listed one by one, as those of the largest usual ensemble.
const LISTED_RUN_MAX: usize = 7;
/// How many problems the one-line summary names.
const TROUBLES_MAX: usize = 3;
