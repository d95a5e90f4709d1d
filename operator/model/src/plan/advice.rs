//! The advice for what a plan waits for, and for the members that hold it up.

use super::safety::{self, Unsafe};
use super::take_over::SeatWait;
use super::words::{
    all_lost, backup_found, backup_needs, quorum_lost, source_unknown, two_backups,
};
use super::{Blocker, Reason};
use crate::advice::{Advice, Cause, Remedy};
use crate::membership::{Role, ServerId};
use crate::observed::certificates::Awaited;
use crate::observed::{Instance, Member, Observed, Unrecoverable};

/// The advice for a wait. `None` if it ends by itself, or once the members are well.
pub(crate) fn of_wait(observed: &Observed, reason: &Reason) -> Option<Advice> {
    let offer = |cause, remedy| Advice::new(cause, reason.to_string()).offer(&[remedy]);
    Some(match reason {
        Reason::Unsafe {
            why: Unsafe::CanaryFailed(id, container),
            ..
        } => canary_failed(*id, container),
        // The advice for members leaves out those that are retired.
        Reason::Stopping(ids) => {
            let retired = |id: &ServerId| observed.members.get(id).filter(|it| it.retired);
            return ids
                .iter()
                .find_map(|id| Some(retired(id)?.advice.clone()?.of(*id)));
        }
        Reason::NoFreeId => offer(Cause::NoFreeId, Remedy::DeleteRetained),
        Reason::Unrecoverable { id, blocker, .. } => {
            let remedy = match blocker {
                Blocker::Off => Remedy::ReplaceMember,
                Blocker::OnlyCopy if observed.healthy(*id) => Remedy::AddVoters,
                Blocker::OnlyCopy => Remedy::Recreate,
                Blocker::OneAtATime | Blocker::GrowsFirst | Blocker::Unsafe(_) => {
                    return None;
                }
            };
            offer(Cause::DataLost, remedy).of(*id)
        }
        Reason::Certificates(Awaited::CertManager(_)) => {
            Advice::new(Cause::CertificatesPending, reason.to_string())
                .offer_after("if that lasts, ", &[Remedy::RepairIssuer])
        }
        Reason::Certificates(Awaited::Room(_)) => {
            offer(Cause::CertificatesPending, Remedy::CorrectSpec)
        }
        Reason::Backup(ids) => backup_needs(ids),
        Reason::AllLost => all_lost(),
        Reason::QuorumLost(best, short) => quorum_lost(best.as_ref(), *short),
        Reason::BackupUnknown(Some(_)) | Reason::SeedFailed(_) => {
            offer(Cause::BackupFails, Remedy::RepairBackup)
        }
        Reason::BackupFound(history) => backup_found(*history),
        Reason::TwoBackups(history) => two_backups(*history),
        Reason::Suspended => offer(Cause::Suspended, Remedy::Resume),
        Reason::NotFollowing => offer(Cause::Unreachable, Remedy::OpenNetwork),
        Reason::SourceUnknown => source_unknown(),
        Reason::Site(why) => why.advice(),
        Reason::Paused(_) => offer(Cause::Paused, Remedy::Unpause),
        Reason::Seats(SeatWait::Obstacle(_)) => offer(Cause::OldServers, Remedy::ResolveConflict),
        Reason::NoLeader(_)
        | Reason::CatchUp(_)
        | Reason::Settle(_)
        | Reason::Failed(_)
        | Reason::Starting(_)
        | Reason::Resizing(_)
        | Reason::Unsafe { .. }
        | Reason::Certificates(Awaited::Members(_))
        | Reason::BackupUnknown(None)
        | Reason::Deleting(_)
        | Reason::LastSegment
        | Reason::Seeding
        | Reason::Sessions(_)
        | Reason::Turn(_)
        | Reason::Seats(_) => return None,
    })
}

fn canary_failed(id: ServerId, container: &str) -> Advice {
    let finding = format!("the container {container} of member {id} has restarted lately");
    Advice::new(Cause::CanaryFailed, finding)
        .of(id)
        .offer(&[Remedy::CorrectSpec])
        .offer_after("if the cause lay elsewhere, ", &[Remedy::SkipCanary])
}

/// What is wrong with each member. A retired one matters only if an object of it cannot go.
pub(crate) fn of_members(observed: &Observed) -> impl Iterator<Item = Advice> {
    observed.members.iter().filter_map(|(id, member)| {
        let own = || of_member(observed, *id, member).filter(|_| !member.retired);
        let mut advice = member.held.clone().or_else(own)?.of(*id);
        advice.message = format!("member {id}: {advice}");
        Some(advice)
    })
}

fn of_member(observed: &Observed, id: ServerId, member: &Member) -> Option<Advice> {
    match (&member.advice, &member.trouble, &member.answer) {
        (Some(advice), ..) => Some(for_quorum(observed, id, member, advice.clone())),
        (None, Some(trouble), _) => Some(Advice::new(Cause::Crashing, &trouble.words)),
        (None, None, Some(answer)) if answer.disk_blocked => Some(disk_full(observed, id, member)),
        (None, None, None) if should_answer(member) => {
            Some(Advice::new(Cause::Unreachable, UNHEARD))
        }
        (None, None, _) => None,
    }
}

/// Fits a member's advice to the state of the others, of which its own objects know nothing.
fn for_quorum(observed: &Observed, id: ServerId, member: &Member, advice: Advice) -> Advice {
    let is_out_of_reach = advice.cause == Cause::VolumeOnOtherNode
        || matches!(member.unrecoverable, Some(Unrecoverable::NodeLost(_)));
    let is_needed = observed.votes(id) && observed.leader().is_none();
    match (advice.cause, is_replaceable(observed, id)) {
        (Cause::ForeignData, true) => advice.offer_after("or ", &[Remedy::ReplaceMember]),
        (Cause::VolumeOnOtherNode, true) => advice.offer_after(
            "if its volume is on a node that is excluded, ",
            &[Remedy::ReplaceMember],
        ),
        (Cause::Unschedulable, _) if member.role == Role::Observer => {
            advice.note("if the cluster is full, lower spec.observers.replicas")
        }
        // Nobody can replace it, and its node may have the only copy of some writes.
        (Cause::NodeNotReady, _) if is_needed => {
            let node = member.pod.node.as_deref().unwrap_or_default();
            Advice::new(advice.cause, format!("its node {node} is not ready"))
                .about(format!("node/{node}"))
                .offer(&[Remedy::RestoreNode])
                .offer_after(
                    "only if other nodes reach the volume or the node is gone for good, ",
                    &[Remedy::DeleteNode],
                )
        }
        _ if is_needed && is_out_of_reach => advice.offer_after(
            "only if the node with its volume is gone for good, ",
            &[Remedy::GiveUpVolume],
        ),
        _ => advice,
    }
}

/// A replacement is a write, which the others must be able to commit.
fn is_replaceable(observed: &Observed, id: ServerId) -> bool {
    safety::may_leave(observed, &[id]).is_ok()
}

/// True if no restart explains a member's silence. A pod stays ready for a moment while its server
/// ends.
fn should_answer(member: &Member) -> bool {
    member.instance == Instance::Running && member.pod.ready == Some(true) && !member.pod.is_joining
}

fn disk_full(observed: &Observed, id: ServerId, member: &Member) -> Advice {
    let advice = Advice::new(Cause::DiskFull, DISK_BLOCKED);
    // A process has no volume to grow.
    if member.pod.name.is_none() {
        return advice.offer_after("if it is full, ", &[Remedy::FreeSpace]);
    }
    let advice = advice.offer_after("if it is full, ", &[Remedy::FreeSpace, Remedy::GrowVolumes]);
    if !is_replaceable(observed, id) {
        return advice;
    }
    advice
        .offer_after(
            "if its class cannot expand volumes, ",
            &[Remedy::ChangeClass],
        )
        .offer_after("if it hangs, ", &[Remedy::ReplaceMember])
}

const DISK_BLOCKED: &str = "its disk is full or hangs, so it acknowledges no writes";
const UNHEARD: &str = "its pod is ready, but it does not answer the operator; if this lasts, a network policy may be in the way";
