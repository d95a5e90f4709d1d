//! A member's figures for the status. They never stand still, so each keeps its last value until it
//! is clearly another.

use zoo::usage::Usage;

use crate::crd::status::{DataSize, UsageStatus};
use crate::observed::Observed;

pub(super) fn usage(now: Usage, before: Option<&UsageStatus>) -> UsageStatus {
    let steady = |now: u64, field: fn(&UsageStatus) -> Option<i64>, noise: u64| {
        steady(now, before.and_then(field), noise)
    };
    let free = |bytes| steady(bytes, |it| it.disk_free_bytes, MIB);
    UsageStatus {
        sessions: now.sessions.map_or(0, u64::cast_signed),
        reads_per_second: steady(now.reads_per_s, |it| Some(it.reads_per_second), 5),
        latency_micros: steady(now.latency_us, |it| Some(it.latency_micros), 500),
        memory_bytes: steady(now.memory_bytes, |it| Some(it.memory_bytes), 4 * MIB),
        memory_limit_bytes: now.memory_limit_bytes.map(u64::cast_signed),
        disk_bytes: steady(now.disk_bytes, |it| Some(it.disk_bytes), MIB),
        disk_free_bytes: now.free_bytes.map(free),
    }
}

/// Keeps the last figures while no member serves, since edits are checked then, too.
pub(super) fn data_size(observed: &Observed, before: Option<DataSize>) -> Option<DataSize> {
    let serving = observed.members.values().filter(|it| it.serves());
    let all = serving.filter_map(|it| it.answer.as_ref()?.usage);
    let tree = all.clone().filter_map(|it| Some(it.tree?.bytes)).max();
    // Servers that do not count their tree get an estimate.
    let tree = tree.or(all.clone().map(|it| it.memory_bytes / 2).max());
    let now = tree.zip(all.map(|it| it.disk_bytes).max());
    now.map(|(tree, disk)| DataSize {
        tree_bytes: steady(tree, before.map(|it| it.tree_bytes), MIB),
        disk_bytes: steady(disk, before.map(|it| it.disk_bytes), MIB),
    })
    .or(before)
}

fn steady(now: u64, before: Option<i64>, noise: u64) -> i64 {
    let now = i64::try_from(now).unwrap_or(i64::MAX);
    let is_near = |old: &i64| old.abs_diff(now) <= noise.max(old.unsigned_abs() / 10);
    before.filter(is_near).unwrap_or(now)
}

const MIB: u64 = 1 << 20;
