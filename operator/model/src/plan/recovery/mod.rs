//! Begins a new history from one copy of the data: after a lost quorum, or for a new ensemble with
//! `spec.restore`.
//!
//! ```text
//! approval ─▶ Stopping ────────▶ Seeding ─────▶ Waiting ───────────▶ Done
//!            stop all members,   `zke seed`     withdraw the order,  the other rules start
//!            retire the others                  outwait sessions     one voter, and grow
//! ```
//!
//! The status records each phase before it begins. A voter's copy is seeded in place, and any other
//! into a new member.

pub(crate) mod copies;
mod history;
mod resolve;
pub(crate) mod status;

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use self::copies::{copies, voter_count, voters};
use super::suspension::stop;
use super::{Reason, Rule, Step, Verdict};
use crate::crd::recovery::{Phase, RecoverFrom, RecoveryStatus};
use crate::crd::spec::Retention;
use crate::membership::{Role, SERVER_ID_MAX, ServerId};
use crate::observed::backup::{Bucket, Task};
use crate::observed::{Instance, Member, Observed};
use crate::plan::standing::Rollout;
use crate::wanted::backup::Source;
use crate::wanted::valid_spec::ValidSpec;

/// The rules of a recovery, by rank.
pub(super) const RULES: &[Rule] = &[
    begin,      // the manifest approves another copy
    clear_away, // members run, or are not written off yet
    proceed,    // the phase is not over
];

/// Begins a recovery if the manifest approves one of the copies. Another copy may be chosen until
/// one is seeded.
pub(super) fn begin(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let recovery = &observed.recovery;
    let is_seeded = recovery
        .under_way()
        .is_some_and(|it| it.phase == Phase::Waiting);
    let approval = &spec.recover_from;
    if approval.is_none() || *approval == recovery.spent || is_seeded {
        return Verdict::Pass;
    }
    if !copies(spec, observed)
        .iter()
        .any(|it| it.approval() == *approval)
    {
        return Verdict::Pass;
    }
    decide(spec, observed, approval.clone())
}

/// Withdraws the seed, stops the members, and retires the former ones. After a recovery, that
/// concerns only those that return.
pub(super) fn clear_away(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let recovery = &observed.recovery;
    let Some(record) = &recovery.record else {
        return Verdict::Pass;
    };
    if recovery.seed == Task::Outdated {
        return Verdict::Do(Step::WithdrawSeed);
    }
    let must_stop = |id: ServerId, it: &Member| {
        record.phase != Phase::Done || recovery.is_former(id) && !it.retired
    };
    match stop(observed, must_stop) {
        Verdict::Pass => {}
        Verdict::Wait(_) if record.phase == Phase::Done => {}
        verdict => return verdict,
    }
    let mut members = observed.members.iter();
    let unmarked = members.find(|(id, it)| {
        recovery.is_former(**id) && !it.retired && it.instance != Instance::Stopping
    });
    let data = Retention::Retain;
    unmarked.map_or(Verdict::Pass, |(&id, _)| {
        Verdict::Do(Step::retire(id, data))
    })
}

fn proceed(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let recovery = &observed.recovery;
    let record = recovery
        .under_way()
        .expect("only a recovery has this concern");
    match (record.phase, &record.serves_at) {
        (Phase::Stopping, _) if observed.backup.task.is_ending() => {
            Verdict::Wait(Reason::LastSegment)
        }
        (Phase::Stopping, _) => {
            // The status drops fractions of a second.
            let wait = rollout.desired.session_timeout_max() + Duration::from_secs(1);
            let serves_at = Some(Time(recovery.now + wait));
            enter(
                Phase::Seeding,
                &RecoveryStatus {
                    serves_at,
                    ..record.clone()
                },
            )
        }
        (Phase::Seeding, _) => seed(spec, observed, record),
        (Phase::Waiting, Some(at)) if recovery.now < at.0 => Verdict::Wait(Reason::Sessions(at.0)),
        (Phase::Waiting, _) if recovery.seed == Task::Stopping => Verdict::Wait(Reason::Seeding),
        (Phase::Waiting, _) => enter(Phase::Done, record),
        (Phase::Done, _) => Verdict::Pass,
    }
}

/// Decides whether a new ensemble begins with a backup, empty, or not yet.
pub(super) fn restore(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    if observed.initial.is_some() || observed.was_led() {
        return Verdict::Pass;
    }
    // An earlier ensemble of this name was deleted during its restore. Its member has never run,
    // but may have been seeded.
    let mut members = observed.members.iter();
    if let Some((&id, member)) = members.find(|(_, it)| it.is_newcomer()) {
        let data = Retention::Delete;
        return match member.lost_its_volume() {
            true => Verdict::Wait(Reason::Stopping(vec![id])),
            false => Verdict::Do(Step::retire(id, data)),
        };
    }
    let (backup, shipper) = (spec.backup.as_ref(), observed.backup.shipper.as_ref());
    let history = shipper.and_then(|it| it.history);
    let is_chosen = spec.restore.as_ref().is_some_and(|it| it.history.is_some());
    let is_abandoned = history.is_some()
        && !is_chosen
        && backup.is_some_and(|it| it.spec.abandon_history == history);
    let bucket = backup
        .filter(|_| !is_abandoned)
        .map_or(Bucket::Empty, |_| observed.backup.bucket());
    match (bucket, &spec.restore) {
        (Bucket::Unknown, _) => {
            Verdict::Wait(Reason::BackupUnknown(observed.backup.trouble().cloned()))
        }
        (Bucket::HasBackup, None) => Verdict::Wait(Reason::BackupFound(history)),
        (Bucket::HasBackup, Some(restore)) => {
            let is_own = |url: &String| backup.is_some_and(|it| it.contains(url));
            match restore.url.iter().all(is_own) {
                true => decide(spec, observed, None),
                false => Verdict::Wait(Reason::TwoBackups(history)),
            }
        }
        (Bucket::Empty, Some(it)) if it.url.is_some() || it.until.is_some() => {
            decide(spec, observed, None)
        }
        (Bucket::Empty, _) => Verdict::Pass,
    }
}

/// True if this member was seeded, and is still the only voter.
pub(super) fn is_first_voter(observed: &Observed, id: ServerId) -> bool {
    observed.recovery.record.iter().any(|it| it.member == id.0)
        && observed.known().is_some_and(|it| it.voters().eq([id]))
}

/// Chooses the first voter, and writes off all other members.
fn decide(spec: &ValidSpec, observed: &Observed, from: Option<RecoverFrom>) -> Verdict {
    let recovery = &observed.recovery;
    let all_ids = || (1..=SERVER_ID_MAX).map(ServerId);
    let mut former: BTreeSet<ServerId> = voters(observed);
    former.extend(observed.members.keys().chain(&recovery.observers));
    former.extend(all_ids().filter(|id| recovery.is_former(*id)));
    // The likely ids of voters of which no record is left.
    former.extend(all_ids().take(voter_count(observed)));
    let source = from.as_ref().and_then(|it| it.member);
    let in_place = observed
        .with_role(Role::Voter)
        .find(|id| Some(id.0) == source);
    let free = all_ids().filter(|id| !former.contains(id) && !spec.reserves(*id));
    let Some(first) = in_place.or(observed.choose_ids(Role::Voter, free, 1).pop()) else {
        return Verdict::Wait(Reason::NoFreeId);
    };
    former.remove(&first);
    let epochs = copies(spec, observed).into_iter().filter_map(|it| it.epoch);
    Verdict::Do(Step::Recover(Box::new(RecoveryStatus {
        phase: Phase::Stopping,
        from,
        prefers_own_backup: false,
        history: observed
            .backup
            .shipper
            .as_ref()
            .and_then(|it| it.history)
            .or(recovery.under_way().and_then(|it| it.history)),
        member: first.0,
        token: recovery.now.strftime("%Y%m%dT%H%M%S%.3fZ").to_string(),
        above_epoch: epochs.fold(recovery.epoch, i64::max),
        former_members: former.into_iter().map(|id| id.0).collect(),
        serves_at: None,
    })))
}

fn seed(spec: &ValidSpec, observed: &Observed, record: &RecoveryStatus) -> Verdict {
    let id = ServerId(record.member);
    let failed = |why: &str| Verdict::Wait(Reason::SeedFailed(why.into()));
    let is_gone = |id| {
        observed
            .members
            .get(&ServerId(id))
            .is_none_or(Member::lost_its_volume)
    };
    if record.source_member().is_some_and(is_gone) {
        return failed("the chosen copy is gone; choose another of status.copies");
    }
    if spec.source(record).is_none() {
        return failed(
            "the manifest names no backup any more; put spec.backup or spec.restore back",
        );
    }
    let restore = spec
        .restore
        .as_ref()
        .filter(|_| record.source_member().is_none());
    if let Some(why) = restore.and_then(|it| it.refuse_future(observed.recovery.now)) {
        return failed(&why);
    }
    let Some(member) = observed.members.get(&id) else {
        let role = Role::Voter;
        return Verdict::Do(Step::Create {
            ids: vec![id],
            role,
        });
    };
    let data = Retention::Delete;
    match &observed.recovery.seed {
        Task::Stopping | Task::Outdated => Verdict::Wait(Reason::Seeding),
        // Only the claim of its log may be left.
        Task::Absent if member.retired => Verdict::Do(Step::retire(id, data)),
        _ if member.waits_for_wrong_volume => Verdict::Do(Step::retire(id, data)),
        _ if member.lost_its_volume() => Verdict::Wait(Reason::Stopping(vec![id])),
        Task::Absent => Verdict::Do(Step::Seed { id }),
        Task::Failing(_) if member.undersized => Verdict::Do(Step::GrowVolume { id }),
        Task::Failing(why) => failed(&format!("{why}{}", hint(spec, record))),
        Task::Running => Verdict::Wait(Reason::Seeding),
        Task::Succeeded => {
            // Among several open histories, the chosen one is the one that this ensemble replaces.
            let history = match spec.source(record) {
                Some(Source::Own(_, chosen, _)) => record.history.or(chosen),
                _ => record.history,
            };
            let record = record.clone();
            enter(Phase::Waiting, &RecoveryStatus { history, ..record })
        }
    }
}

/// Names the field that chooses another point.
fn hint(spec: &ValidSpec, record: &RecoveryStatus) -> &'static str {
    match spec.source(record) {
        Some(Source::Own(_, _, Some(_))) => {
            "; remove spec.restore.until if it is left from an earlier restore; a new ensemble reaches older histories by spec.restore.history"
        }
        Some(Source::Own(_, _, None)) => {
            "; for an earlier point, set spec.restore.until, without a url"
        }
        Some(Source::Member(_) | Source::Url(..)) | None => "",
    }
}

fn enter(phase: Phase, record: &RecoveryStatus) -> Verdict {
    Verdict::Do(Step::Recover(Box::new(RecoveryStatus {
        phase,
        ..record.clone()
    })))
}
