//! Tells where the time of a slow write went.
//!
//! ```text
//!   arrived ── queue ──► proposed ── flush ──► flushed ── quorum ──► committed ── apply ──► answered
//! ```
//!
//! Nothing is recorded for a single write. Zxids pass each stage in order, so one mark for a batch
//! is enough, and a write that turns out to be slow looks its zxid up. All times are by this
//! server's clock.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use node_core::proto::client::OpCode;
use node_core::proto::election::PeerState;
use node_core::zxid::{SessionId, Zxid};
use zoo::answers::SlowWrite;

use super::{Driver, clock};

/// The progress of the transactions that are not applied yet.
#[derive(Debug, Default)]
pub(super) struct Trace {
    proposed: Stage,
    flushed: Stage,
    committed: Stage,
    /// The last write in the log.
    logged: Option<Late>,
}

/// A write that was answered after `slowWriteThresholdMs`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Late {
    pub(super) op: OpCode,
    pub(super) session: SessionId,
    pub(super) zxid: Zxid,
    pub(super) arrived: Instant,
    pub(super) took: Duration,
}

impl Driver {
    /// Marks the transactions that this batch has proposed or committed.
    pub(super) fn trace_batch(&mut self, now: Instant) {
        let peer = self.server.member().peer();
        self.trace.proposed.reach(peer.last_logged(), now);
        self.trace.committed.reach(peer.last_committed(), now);
    }

    /// Counts the slow writes of a batch, and reports the slowest.
    #[cold]
    pub(super) fn report_slow_writes(&mut self, all: Vec<Late>) {
        let metrics = &self.shared.metrics;
        metrics.counted.slow_writes.add(all.len() as u64);
        let slowest = all.into_iter().max_by_key(|it| it.took);
        let Some(write) = slowest.filter(|it| self.trace.admit(*it)) else {
            return;
        };
        let parts = self.trace.split(self.server.member().peer().state(), write);
        let [queue_ms, flush_ms, quorum_ms, apply_ms] = parts.map(rounded_ms);
        *metrics.slow_write.lock() = Some(SlowWrite {
            at_s: clock(self.started).wall_ms / 1000,
            queue_ms,
            flush_ms,
            quorum_ms,
            apply_ms,
        });
        tracing::warn!(
            ms = rounded_ms(write.took), queue_ms, flush_ms, quorum_ms, apply_ms,
            op = ?write.op, zxid = %write.zxid, session = %write.session,
            "a write was slow; see the runbook ZooKeeperSlowRequests"
        );
    }
}

impl Trace {
    pub(super) fn flushed(&mut self, zxid: Zxid, now: Instant) {
        self.flushed.reach(zxid, now);
    }

    /// Forgets the transactions up to this one.
    pub(super) fn applied(&mut self, zxid: Zxid) {
        for stage in [&mut self.proposed, &mut self.flushed, &mut self.committed] {
            while stage.0.pop_front_if(|(end, _)| *end <= zxid).is_some() {}
        }
    }

    /// True if the write is to be logged. One stall must not fill the log, and a short one must not
    /// hide a long one.
    fn admit(&mut self, write: Late) -> bool {
        let is_due = self.logged.is_none_or(|last| {
            write.answered() >= last.answered() + LOG_EVERY || write.took > 2 * last.took
        });
        if is_due {
            self.logged = Some(write);
        }
        is_due
    }

    /// The times for queue, flush, quorum and apply. A stage ends with the next at the latest: the
    /// others can be a quorum before this server has flushed.
    fn split(&self, state: PeerState, write: Late) -> [Duration; 4] {
        let (arrived, answered) = (write.arrived, write.answered());
        let end = |stage: &Stage, next| {
            stage
                .time_of(write.zxid)
                .map_or(next, |at| at.clamp(arrived, next))
        };
        let committed = end(&self.committed, answered);
        let flushed = match state {
            // It sees no proposal, and nobody waits for its disk.
            PeerState::Observing => arrived,
            PeerState::Leading | PeerState::Following | PeerState::Looking => {
                end(&self.flushed, committed)
            }
        };
        let proposed = end(&self.proposed, flushed);
        [
            proposed - arrived,
            flushed - proposed,
            committed - flushed,
            answered - committed,
        ]
    }
}

impl Late {
    fn answered(self) -> Instant {
        self.arrived + self.took
    }
}

/// The last zxid of each batch that has passed a stage, and when it did. Both ascend.
#[derive(Debug, Default)]
struct Stage(VecDeque<(Zxid, Instant)>);

impl Stage {
    fn reach(&mut self, zxid: Zxid, now: Instant) {
        // The later ones were truncated.
        while self.0.pop_back_if(|(end, _)| *end > zxid).is_some() {}
        if self.0.back().is_none_or(|(end, _)| *end < zxid) {
            self.0.push_back((zxid, now));
        }
    }

    fn time_of(&self, zxid: Zxid) -> Option<Instant> {
        let batch = self.0.partition_point(|(end, _)| *end < zxid);
        self.0.get(batch).map(|(_, at)| *at)
    }
}

fn rounded_ms(time: Duration) -> u32 {
    u32::try_from((time.as_micros() + 500) / 1000).unwrap_or(u32::MAX)
}

const LOG_EVERY: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    fn write(zxid: i64, arrived: Instant, took_ms: u64) -> Late {
        Late {
            op: OpCode::SetData,
            session: SessionId(1),
            zxid: Zxid(zxid),
            arrived,
            took: Duration::from_millis(took_ms),
        }
    }

    #[test]
    fn a_write_gets_the_times_of_its_own_batches() {
        let (mut trace, start) = (Trace::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        // 99 is truncated, and a batch without news changes nothing.
        for (zxid, ms) in [(99, 0), (5, 1), (5, 2), (9, 3)] {
            trace.proposed.reach(Zxid(zxid), at(ms));
        }
        trace.flushed(Zxid(5), at(10));
        trace.flushed(Zxid(7), at(80));
        trace.committed.reach(Zxid(9), at(60));
        trace.applied(Zxid(4));
        let split = |state, zxid| trace.split(state, write(zxid, start, 100)).map(rounded_ms);
        assert_eq!(split(PeerState::Leading, 5), [1, 9, 50, 40]);
        assert_eq!(split(PeerState::Leading, 6), [3, 57, 0, 40]);
        assert_eq!(split(PeerState::Following, 9), [3, 57, 0, 40]);
        assert_eq!(split(PeerState::Observing, 5), [0, 0, 60, 40]);
        trace.applied(Zxid(9));
        assert!(
            [trace.proposed, trace.flushed, trace.committed]
                .iter()
                .all(|it| it.0.is_empty())
        );
    }

    #[test]
    fn within_a_second_only_a_much_slower_write_is_logged() {
        let (mut trace, start) = (Trace::default(), Instant::now());
        let admitted = [100, 150, 300, 310].map(|ms| trace.admit(write(1, start, ms)));
        assert_eq!(admitted, [true, false, true, false]);
        assert!(trace.admit(write(2, start + LOG_EVERY, 300)));
    }
}
