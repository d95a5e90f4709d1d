//! `status.backup` and the condition `BackedUp`. Neither affects `Ready`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::Now;
use super::summary::BACKED_UP;
use crate::crd::backup::BackupStatus;
use crate::crd::status::Finding;
use crate::observed::Observed;
use crate::observed::backup::Bucket;
use crate::plan::SUSPENDED;
use crate::plan::suspension::suspends;
use crate::wanted::cluster::Cluster;

/// The shipper's report, filled up with what an earlier one knew of the same backup.
pub(super) fn status(
    cluster: &Cluster,
    observed: &Observed,
    previous: Option<&BackupStatus>,
) -> Option<BackupStatus> {
    let url = cluster.backup.as_ref()?.url();
    let shipper = observed.backup.shipper.clone().unwrap_or_default();
    let before = previous.filter(|it| it.url == url && shipper.bucket != Bucket::Empty);
    let before = before.cloned().unwrap_or_default();
    let time = |at: Option<Now>| Now::from_second(at?.as_second()).ok().map(Time);
    Some(BackupStatus {
        url,
        history: shipper.history.or(before.history),
        zxid: shipper
            .last_zxid
            .map(|it| format!("{it:#x}"))
            .or(before.zxid),
        complete_until: time(shipper.complete_until).or(before.complete_until),
        proved_at: time(shipper.proved).or(before.proved_at),
        oldest: time(shipper.oldest).or(before.oldest),
    })
}

pub(super) fn backed_up(
    cluster: &Cluster,
    observed: &Observed,
    status: Option<&BackupStatus>,
    now: Now,
) -> Option<Finding> {
    let interval_s = cluster.backup.as_ref()?.interval.as_secs() as i64;
    let until = status?.complete_until.as_ref();
    let is_late =
        |by_s| until.is_none_or(|it| now.as_second() - it.0.as_second() > interval_s + by_s);
    let shipper = observed.backup.shipper.as_ref();
    let (reason, words) = match (
        observed.backup.trouble(),
        shipper.and_then(|it| it.proof_error.as_ref()),
    ) {
        _ if suspends(cluster, observed) => (
            SUSPENDED,
            "nothing is shipped while the ensemble is suspended",
        ),
        _ if observed.recovery.under_way().is_some() => {
            ("Recovering", "nothing is shipped during a recovery")
        }
        (Some(why), _) if is_late(FAILING_S) => ("ShippingFails", why.as_str()),
        _ if until.is_none() || !observed.was_led() => ("Starting", "waiting for the first upload"),
        _ if is_late(SILENT_S) => (
            "Behind",
            "the shipper reports no progress; see its log, and whether the operator can reach it",
        ),
        (_, Some(why)) => ("ProofFailed", why.as_str()),
        (_, None) => (SHIPPING, "the backup is up to date"),
    };
    Some((BACKED_UP, reason == SHIPPING, reason, words.into()))
}

const SHIPPING: &str = "Shipping";
/// Longer than an election, during which rounds fail.
const FAILING_S: i64 = 15;
/// Longer than a restart of the shipper, and the time by which the status may lag.
const SILENT_S: i64 = 60;
