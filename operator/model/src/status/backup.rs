//! `status.backup`, and the conditions `BackedUp` and `NotRestored`. None affects `Ready`.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::Now;
use super::summary::{
    BACKED_UP, BACKUP_FAILURES, BEHIND, GAP, PROOF_FAILED, SHIPPING_FAILS, SUSPENDED_BEHIND,
};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::backup::BackupStatus;
use crate::crd::status::Finding;
use crate::observed::backup::Bucket;
use crate::observed::{Observed, epoch};
use crate::plan::suspension::suspends;
use crate::plan::{Plan, SUSPENDED, Step};
use crate::wanted::valid_spec::ValidSpec;

/// The shipper's report, filled up with what an earlier one knew of the same backup.
pub(super) fn status(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    previous: Option<&BackupStatus>,
    now: Now,
) -> Option<BackupStatus> {
    let url = spec.backup.as_ref()?.url();
    let shipper = observed.backup.shipper.clone().unwrap_or_default();
    let (previous, is_empty) = (
        previous.filter(|it| it.url == url),
        shipper.bucket == Bucket::Empty,
    );
    let before = previous.filter(|_| !is_empty).cloned().unwrap_or_default();
    let begins = matches!(plan.next, Some(Step::Bootstrap { .. }));
    let finds_none = begins && is_empty && spec.restore.is_some();
    // The status drops fractions of a second, and both ends must stay within the range.
    let oldest = shipper
        .oldest
        .map(|it| it + Duration::from_nanos(999_999_999));
    let time = |at: Option<Now>| Now::from_second(at?.as_second()).ok().map(Time);
    // A new shipper cannot know what was there before it. While no operator watches, old points
    // also expire in the normal way.
    let has_vanished = |end: &Time| {
        is_empty
            || !observed.unwatched
                && shipper.history <= before.history
                && time(shipper.oldest).as_ref() > Some(end)
                && time(oldest) != before.oldest
    };
    let is_wiped = previous
        .and_then(|it| it.complete_until.as_ref())
        .is_some_and(has_vanished);
    Some(BackupStatus {
        url,
        wiped_at: time(is_wiped.then_some(now)).or(previous.and_then(|it| it.wiped_at.clone())),
        history: shipper.history.or(before.history),
        continued_by: observed
            .backup_sources
            .iter()
            .flatten()
            .map(|id| id.0)
            .collect(),
        zxid: shipper
            .last_zxid
            .map(|it| format!("{it:#x}"))
            .or(before.zxid),
        complete_until: time(shipper.end()).or(before.complete_until.clone()),
        checked_at: time(shipper.complete_until)
            .or(before.checked_at)
            .or(before.complete_until),
        // A proof from before the oldest point is about data that is gone.
        proved_at: time(shipper.proved).or(before
            .proved_at
            .filter(|it| Some(it) >= time(shipper.oldest).as_ref())),
        oldest: time(oldest).or(before.oldest),
        began_empty_at: previous
            .and_then(|it| it.began_empty_at.clone())
            .or(time(finds_none.then_some(now))),
    })
}

pub(super) fn backed_up(
    spec: &ValidSpec,
    observed: &Observed,
    status: Option<&BackupStatus>,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Option<Finding> {
    let interval_s = spec.backup.as_ref()?.interval.as_secs() as i64;
    let until = status?.checked_at.as_ref();
    let until = until.filter(|_| is_of_this_history(observed, status, previous));
    if suspends(spec, observed) {
        return Some(suspended(observed, previous, now));
    }
    let shipper = observed.backup.shipper.as_ref();
    let is_late =
        |by_s| until.is_none_or(|it| now.as_second() - it.0.as_second() > interval_s + by_s);
    // Before its first round, a restarted shipper knows nothing of what the last one has found.
    let has_shipped = shipper.is_some_and(|it| it.complete_until.is_some());
    let standing = previous.condition(BACKED_UP, "False");
    let standing = standing.filter(|it| it.reason == PROOF_FAILED && !has_shipped);
    let warning = shipper.and_then(|it| it.proof_error.as_ref());
    let warning = warning.or(standing.map(|it| &it.message));
    let (reason, words) = match (observed.backup.trouble(), warning) {
        _ if observed.recovery.under_way().is_some() => {
            (RECOVERING, "nothing is shipped during a recovery")
        }
        (Some(why), _) if is_late(FAILING_S) => (SHIPPING_FAILS, why.as_str()),
        _ if until.is_none() || !observed.was_led() => (STARTING, "waiting for the first upload"),
        _ if is_late(SILENT_S) => (
            BEHIND,
            "the shipper reports no progress; see its log, and whether the operator can reach it",
        ),
        (_, Some(why)) if why.contains("has a gap") => (GAP, why.as_str()),
        (_, None)
            if status?
                .wiped_at
                .as_ref()
                .is_some_and(|it| now.as_second() - it.0.as_second() < GAP_SHOWN_S) =>
        {
            (
                GAP,
                "the backup has a gap, because its earlier points were deleted from the bucket. Find out what else changes the bucket",
            )
        }
        (_, Some(why)) => (PROOF_FAILED, why.as_str()),
        (_, None) => (SHIPPING, "the backup is up to date"),
    };
    Some((BACKED_UP, reason == SHIPPING, reason, words.into()))
}

/// True if the backup's end is this ensemble's. After a restore it is that of the old history, or
/// of a source that still runs.
fn is_of_this_history(
    observed: &Observed,
    status: Option<&BackupStatus>,
    previous: &ZooKeeperEnsembleStatus,
) -> bool {
    let saved =
        status.and_then(|it| u64::from_str_radix(it.zxid.as_ref()?.strip_prefix("0x")?, 16).ok());
    match saved.zip(observed.leader_zxid()) {
        Some((saved, own)) => epoch(saved).abs_diff(epoch(own)) < EPOCHS_APART,
        None => previous
            .condition(BACKED_UP, "False")
            .is_none_or(|it| ![RECOVERING, STARTING, SHIPPING_FAILS].contains(&it.reason.as_str())),
    }
}

/// Keeps the failure with which a suspension has begun, because no shipper is left to repeat it.
fn suspended(observed: &Observed, previous: &ZooKeeperEnsembleStatus, now: Now) -> Finding {
    let before = previous.condition(BACKED_UP, "False");
    if let Some(kept) = before.filter(|it| it.reason == SUSPENDED_BEHIND) {
        return (BACKED_UP, false, SUSPENDED_BEHIND, kept.message.clone());
    }
    let failed = before.filter(|it| BACKUP_FAILURES.contains(&it.reason.as_str()));
    // A bucket that has just gone silent gives no error before the shipper ends. But the last
    // upload takes a moment if all is well.
    let is_overdue = before.is_some_and(|it| {
        it.reason == SUSPENDED
            && now.as_second() - it.last_transition_time.0.as_second() > FAILING_S
    });
    let hangs = (is_overdue && observed.backup.shipper.is_some())
        .then(|| "the shipper's last upload hangs".to_owned());
    let (reason, words) = match failed
        .map(|it| &it.message)
        .or(observed.backup.trouble())
        .or(hangs.as_ref())
    {
        Some(why) => (
            SUSPENDED_BEHIND,
            format!(
                "the last writes before the suspension may not be in the backup, so keep the volumes: {why}"
            ),
        ),
        None => (
            SUSPENDED,
            "nothing is shipped while the ensemble is suspended".into(),
        ),
    };
    (BACKED_UP, false, reason, words)
}

/// Says that the ensemble has other data than `spec.restore` asks for.
pub(super) fn not_restored(
    spec: &ValidSpec,
    status: &ZooKeeperEnsembleStatus,
    now: Now,
) -> Option<Finding> {
    let restore = spec.restore.as_ref()?;
    // A lost quorum may be recovered with `until`.
    if status.recovery.is_some() || status.initial.is_none() || !status.copies.is_empty() {
        return None;
    }
    if restore.url.is_some() || restore.until.is_some() || restore.history.is_some() {
        let words = "spec.restore has no effect, because the ensemble has volumes; to restore, delete it with its claims, and apply it again";
        return Some((NOT_RESTORED, true, "HasVolumes", words.into()));
    }
    let backup = status.backup.as_ref()?;
    let age_s = now.as_second() - backup.began_empty_at.as_ref()?.0.as_second();
    let words = format!(
        "found no backup at {}, so the ensemble began empty; if it should have data, delete it with its claims, and set spec.restore.url",
        backup.url.as_deref().unwrap_or("its volume")
    );
    (age_s < BEGAN_EMPTY_S).then_some((NOT_RESTORED, true, "NoBackupFound", words))
}

/// The condition of an ensemble that has not begun with the data of `spec.restore`.
pub const NOT_RESTORED: &str = "NotRestored";
const SHIPPING: &str = "Shipping";
const STARTING: &str = "Starting";
const RECOVERING: &str = "Recovering";
/// More than the elections between two uploads, and less than the leap of a seed.
const EPOCHS_APART: u64 = 500;
/// The warning ends after a day, because every first ensemble with `restore: {}` gets it.
const BEGAN_EMPTY_S: i64 = 24 * 3600;
/// Longer than an election, during which rounds fail.
const FAILING_S: i64 = 15;
/// Longer than a restart of the shipper, and the time by which the status may lag.
const SILENT_S: i64 = 60;
/// Long enough for a scrape. The alert lasts longer, but a drill of the new backup need not wait
/// for that.
const GAP_SHOWN_S: i64 = 120;
