//! Measures the [`Usage`] in `srvr`. Nothing is measured while nobody asks.

use std::time::{Duration, Instant};

use zoo::usage::{Fill, Usage};

use super::{facts, shedding};
use crate::memory_limit;
use crate::metrics::{Requests, Sampled};
use crate::shared::Shared;
use crate::status::Status;

/// The present usage. Anybody may ask at any rate, so an answer is kept for a moment.
pub(super) fn usage(shared: &Shared, status: &Status) -> Usage {
    let (metrics, now) = (&shared.metrics, Instant::now());
    let Sampled { marks, last } = *metrics.usage.lock();
    if let Some((_, usage)) = last.filter(|(at, _)| now - *at < KEPT_FOR) {
        return usage;
    }
    let reads = metrics.counted.read_latency.read(now).all;
    let writes = metrics.counted.write_latency.read(now).all;
    let present = Requests {
        at: now,
        reads: reads.count,
        all: reads.count + writes.count,
        ms: reads.sum() + writes.sum(),
    };
    let marks = match now - marks[1].at >= PERIOD {
        true => [marks[1], present],
        false => marks,
    };
    let ([since, _], files) = (marks, *metrics.files.lock());
    let seconds = (now - since.at).as_secs_f64().max(1.0);
    let requests = present.all.saturating_sub(since.all).max(1);
    let usage = Usage {
        sessions: (!status.turns_clients_away).then(|| shedding::clients(shared).len() as u64),
        reads_per_s: (present.reads.saturating_sub(since.reads) as f64 / seconds).round() as u64,
        latency_us: ((present.ms - since.ms) * 1000.0 / requests as f64) as u64,
        memory_bytes: facts::process().map_or(0, |it| it.resident_bytes),
        disk_bytes: files.snapshot_bytes + files.log_bytes,
        free_bytes: files.room.iter().flatten().map(|(free, _)| *free).min(),
        memory_limit_bytes: Some(status.memory.budget.total as u64),
        has_no_memory_limit: shared.config.sessions.memory.is_none()
            && memory_limit::is_of_machine(status.memory.budget.total),
        tree: status.memory.tree_limit.map(|limit| Fill {
            bytes: status.memory.budget.tree as u64,
            limit: limit as u64,
        }),
    };
    let last = Some((now, usage));
    *metrics.usage.lock() = Sampled { marks, last };
    usage
}

const KEPT_FOR: Duration = Duration::from_millis(250);
/// Rates are those of one to two periods, provided that somebody asks in each.
const PERIOD: Duration = Duration::from_secs(10);
