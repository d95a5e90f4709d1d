//! The last hour of an ensemble, for the page's graphs. It is kept in memory only.

use std::collections::VecDeque;

use serde::Serialize;

use crate::observed::{Load, epoch};

/// A sample for every few seconds.
#[derive(Debug, Default)]
pub(super) struct Trend {
    samples: VecDeque<Sample>,
    /// When the interval of the next sample began.
    begun_ms: Option<i64>,
    /// The leader's zxid when there last was one.
    zxid: Option<u64>,
    /// Transactions in this interval.
    writes: u64,
    /// The greatest lag in this interval.
    lag: Option<u64>,
    /// The greatest latency in this interval.
    latency_us: Option<u64>,
}

/// The figures of one interval. Those that need a leader are `None` without one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Sample {
    /// The end of the interval, in Unix time.
    pub(super) at_ms: i64,
    /// Transactions per second.
    writes: f32,
    lag: Option<u32>,
    latency_ms: Option<f32>,
    connections: Option<u32>,
    znodes: Option<u32>,
}

impl Trend {
    pub(super) fn note_latency(&mut self, micros: Option<u64>) {
        self.latency_us = self.latency_us.max(micros);
    }

    /// Notes what a pass has seen: the leader's zxid, the greatest lag, and the load of all
    /// members.
    pub(super) fn note(
        &mut self,
        zxid: Option<u64>,
        lag: Option<u64>,
        load: Option<Load>,
        now_ms: i64,
    ) {
        self.writes += match self.zxid.zip(zxid) {
            Some((old, new)) if epoch(old) == epoch(new) => new.saturating_sub(old),
            Some((_, new)) => new & u64::from(u32::MAX),
            None => 0,
        };
        self.zxid = zxid.or(self.zxid);
        self.lag = self.lag.max(lag);
        let begun_ms = self.begun_ms.map_or(now_ms, |it| it.min(now_ms));
        self.begun_ms = Some(begun_ms);
        if now_ms - begun_ms < INTERVAL_MS {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        let writes = std::mem::take(&mut self.writes);
        let small = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        self.samples.push_back(Sample {
            at_ms: now_ms,
            writes: writes as f32 * 1000.0 / (now_ms - begun_ms) as f32,
            lag: self.lag.take().map(small),
            latency_ms: self.latency_us.take().map(|it| it as f32 / 1000.0),
            connections: load.map(|it| small(it.connections)),
            znodes: load.map(|it| small(it.znodes)),
        });
        self.begun_ms = Some(now_ms);
    }

    /// The samples that are newer than a time, oldest first.
    pub(super) fn after(&self, at_ms: i64) -> Vec<Sample> {
        let samples = self.samples.iter();
        samples.filter(|it| it.at_ms > at_ms).copied().collect()
    }
}

const INTERVAL_MS: i64 = 5_000;
/// An hour of them.
const SAMPLES_MAX: usize = 720;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_are_counted_across_a_leader_change() {
        let mut trend = Trend::default();
        trend.note(Some(0x1_0000_0010), Some(0), None, 0);
        trend.note(Some(0x1_0000_0020), Some(7), None, 1_000);
        trend.note(None, None, None, 2_000);
        trend.note(Some(0x2_0000_0004), Some(1), None, 5_000);
        let samples = trend.after(0);
        assert_eq!((samples[0].writes, samples[0].lag), (4.0, Some(7)));
        assert_eq!(trend.after(5_000), []);
    }

    #[test]
    fn only_an_hour_is_kept() {
        let mut trend = Trend::default();
        for pass in 0..1_000 {
            trend.note(None, None, None, pass * INTERVAL_MS);
        }
        assert_eq!(trend.after(0).len(), SAMPLES_MAX);
    }
}
