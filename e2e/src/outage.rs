//! Records when writes were acknowledged, and finds the longest gaps.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::histogram::Histogram;
use crate::report::{median, millis};

/// The times at which any client received an answer.
#[derive(Debug, Default)]
pub struct Acknowledged {
    times: Mutex<Vec<Instant>>,
    /// The time of each answer, and how long its client waited for it.
    waits: Mutex<Vec<(Instant, Duration)>>,
}

impl Acknowledged {
    /// Records an answer that has just arrived.
    pub fn now(&self) {
        let mut times = self.times.lock().expect("no holder of this lock panics");
        times.push(Instant::now());
    }

    /// Records an answer that has just arrived, for a request that was sent at `begun`.
    pub fn after(&self, begun: Instant) {
        self.now();
        let mut waits = self.waits.lock().expect("no holder of this lock panics");
        waits.push((Instant::now(), begun.elapsed()));
    }

    /// The time within which a fraction `part` of the answers between `from` and `to` arrived (0.99
    /// for p99).
    #[must_use]
    pub fn quantile(&self, from: Instant, to: Instant, part: f64) -> Duration {
        let waits = self.waits.lock().expect("no holder of this lock panics");
        let within = waits.iter().filter(|(at, _)| (from..to).contains(at));
        let mut histogram = Histogram::default();
        within.for_each(|(_, wait)| histogram.add(wait.as_nanos() as u64));
        Duration::from_nanos(histogram.quantile(part))
    }

    /// Number of recorded answers.
    #[must_use]
    pub fn count(&self) -> usize {
        self.times
            .lock()
            .expect("no holder of this lock panics")
            .len()
    }

    /// The longest gap between two answers that overlaps the time between `from` and `to`.
    #[must_use]
    pub fn longest_gap(&self, from: Instant, to: Instant) -> Duration {
        self.longest_gap_until(from, to).0
    }

    /// Like [`Self::longest_gap`], and also returns how long after `from` the gap ended. This shows
    /// whether a fault or its end caused the gap.
    #[must_use]
    pub fn longest_gap_until(&self, from: Instant, to: Instant) -> (Duration, Duration) {
        let times = self.times.lock().expect("no holder of this lock panics");
        longest_gap(&times, from, to)
    }
}

fn longest_gap(times: &[Instant], from: Instant, to: Instant) -> (Duration, Duration) {
    let first = times.partition_point(|time| *time < from).saturating_sub(1);
    let last = times.partition_point(|time| *time < to);
    let inner = times
        .get(first..=last.min(times.len().saturating_sub(1)))
        .unwrap_or_default();
    let gap = |pair: &[Instant]| (pair[1] - pair[0], pair[1].saturating_duration_since(from));
    let gaps = inner.windows(2).map(gap);
    let end = times
        .last()
        .map_or(to - from, |last| to.saturating_duration_since(*last));
    gaps.chain([(end, to - from)]).max().unwrap_or_default()
}

/// The longest gaps after several events.
#[derive(Clone, Debug, Default)]
pub struct Gaps(Vec<Duration>);

impl Gaps {
    /// Finds the longest gap after each of `events`, up to the next event or `end`.
    #[must_use]
    pub fn after(events: &[Instant], end: Instant, acknowledged: &Acknowledged) -> Self {
        let ends = events.iter().skip(1).copied().chain([end]);
        Self(
            events
                .iter()
                .zip(ends)
                .map(|(from, to)| acknowledged.longest_gap(*from, to))
                .collect(),
        )
    }

    /// The longest of all gaps.
    #[must_use]
    pub fn worst(&self) -> Duration {
        self.0.iter().max().copied().unwrap_or_default()
    }
}

impl std::fmt::Display for Gaps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let best = self.0.iter().min().copied().unwrap_or_default();
        let middle = median(&self.0).unwrap_or_default();
        write!(
            f,
            "best {}, median {}, worst {}",
            millis(best),
            millis(middle),
            millis(self.worst())
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_counts_when_it_begins_before_the_event() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let times = [at(0), at(10), at(110), at(120)];
        let gap = |from, to| longest_gap(&times, at(from), at(to));
        let ms = Duration::from_millis;
        assert_eq!(gap(50, 115), (ms(100), ms(60)));
        assert_eq!(gap(111, 119), (ms(10), ms(9)));
        assert_eq!(gap(111, 400), (ms(280), ms(289)));
        assert_eq!(longest_gap(&[], at(0), at(5)), (ms(5), ms(5)));
    }
}
