//! Decides which objects of a history have expired. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use node_core::zxid::Zxid;

use crate::folder::Listing;
use crate::format::Object;

/// Keeps the newest proved snapshot that is older than `keep`, and the whole log after it. Of the
/// later snapshots, it keeps those of the last 24 hours, the first of each day, and the newest.
/// Nothing expires without a proved snapshot.
///
/// Returns batches of proofs, snapshots and segments. If they are deleted in this order, a crash
/// leaves a whole history.
pub(crate) fn expired(
    now: Timestamp,
    keep: Duration,
    listing: &Listing,
) -> Option<Vec<Vec<Object>>> {
    let proofs = listing.proofs.iter().copied();
    let proved: BTreeMap<Zxid, Timestamp> = proofs
        .clone()
        .filter(|(zxid, _)| listing.snapshots.contains(zxid))
        .collect();
    let is_older = |at: Timestamp, age| at <= now && now.duration_since(at).unsigned_abs() >= age;
    let before_window = proved.iter().take_while(|(_, at)| is_older(**at, keep));
    let (&base, _) = before_window.last().or(proved.first_key_value())?;
    let (&newest, _) = proved.last_key_value()?;
    let (mut kept, mut days) = (BTreeSet::new(), BTreeSet::new());
    for (&zxid, &at) in proved.range(base..) {
        if days.insert(at.as_second() / DAY.as_secs().cast_signed()) || !is_older(at, DAY) {
            kept.insert(zxid);
        }
    }
    // A snapshot after the newest proved one may be waiting for its proof.
    let goes = |zxid: &Zxid| *zxid < newest && !kept.contains(zxid);
    let unwanted = |is_old: bool| {
        let goes = move |zxid: &Zxid| goes(zxid) && (*zxid < base) == is_old;
        let proofs = proofs.clone().filter(|(zxid, _)| goes(zxid));
        let snapshots = listing.snapshots.iter().copied().filter(goes);
        [
            proofs.map(|(zxid, at)| Object::Proof(zxid, at)).collect(),
            snapshots.map(Object::Snapshot).collect(),
        ]
    };
    let segments = listing.segments.range(..=base).rev().skip(1);
    let segments = segments.map(|(zxid, _)| Object::Segment(*zxid)).collect();
    // Thinning comes last, because a store with a retention policy refuses it.
    Some([&unwanted(true)[..], &[segments], &unwanted(false)].concat())
}

const DAY: Duration = Duration::from_hours(24);
