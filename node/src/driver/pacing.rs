//! Lets small batches grow for a moment. Each batch costs every server a flush, and a disk that is
//! asked for too many of those stalls. This reads no clock.

use std::time::{Duration, Instant};

/// The longest that requests wait for the commit of earlier ones. Timers add up to a millisecond.
const REQUESTS_WAIT: Duration = Duration::from_millis(1);

/// The longest that an observer keeps transactions from its log. They are committed, and nobody
/// waits for its flush. With few writes, a flush for each would be most of its work.
const OBSERVER_WAIT: Duration = Duration::from_millis(250);

/// So much is worth a flush of its own, and no memory budget counts it before the log has it.
const OBSERVER_BYTES: usize = 256 * 1024;

/// If a commit takes longer, as across regions or on slow disks, the wait would end before it and
/// only add delay.
const QUICK_COMMIT: Duration = Duration::from_millis(3);

/// So many small requests are worth a flush of their own.
const FULL_BATCH: u64 = 64;

/// The ends of the waits that are running.
#[derive(Debug, Default)]
pub(super) struct Pacing {
    requests: Option<Instant>,
    appends: Option<Instant>,
    /// The time from proposal to commit of the last batch.
    pub(super) commit_time: Duration,
}

impl Pacing {
    /// True if a leader leaves requests of this `weight` for later. It does so only behind several
    /// `uncommitted` proposals, so one or two writers never wait.
    pub(super) fn holds_requests(&mut self, now: Instant, weight: u64, uncommitted: usize) -> bool {
        let enough = FULL_BATCH.min(3 * uncommitted as u64);
        let are_few = uncommitted > 1 && (1..enough).contains(&weight);
        let may_wait = are_few && self.commit_time <= QUICK_COMMIT;
        holds(&mut self.requests, now, may_wait.then_some(REQUESTS_WAIT))
    }

    /// True if appends of so many `bytes` are left for later. `None` stands for those that may not
    /// wait.
    pub(super) fn holds_appends(&mut self, now: Instant, bytes: Option<usize>) -> bool {
        let may_wait = bytes.is_some_and(|it| (1..OBSERVER_BYTES).contains(&it));
        holds(&mut self.appends, now, may_wait.then_some(OBSERVER_WAIT))
    }

    pub(super) fn has_held_requests(&self) -> bool {
        self.requests.is_some()
    }

    /// When to ask again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.requests.into_iter().chain(self.appends).min()
    }
}

/// Begins, continues or ends a wait.
fn holds(end: &mut Option<Instant>, now: Instant, longest: Option<Duration>) -> bool {
    *end = longest
        .map(|it| end.unwrap_or(now + it))
        .filter(|end| now < *end);
    end.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_few_requests_behind_several_proposals_wait() {
        let (mut pacing, now) = (Pacing::default(), Instant::now());
        for (weight, uncommitted) in [(1, 0), (1, 1), (0, 9), (6, 2), (FULL_BATCH, 999)] {
            assert!(pacing.holds_requests(now, 5, 2));
            assert!(!pacing.holds_requests(now, weight, uncommitted));
            assert_eq!(pacing.deadline(), None);
        }
    }

    #[test]
    fn nothing_waits_for_a_slow_commit() {
        let mut pacing = Pacing {
            commit_time: 2 * QUICK_COMMIT,
            ..Pacing::default()
        };
        assert!(!pacing.holds_requests(Instant::now(), 5, 2));
    }

    #[test]
    fn only_few_appends_of_an_observer_wait() {
        let (mut pacing, now) = (Pacing::default(), Instant::now());
        for bytes in [None, Some(0), Some(OBSERVER_BYTES)] {
            assert!(pacing.holds_appends(now, Some(OBSERVER_BYTES - 1)));
            assert!(!pacing.holds_appends(now, bytes));
            assert_eq!(pacing.deadline(), None);
        }
    }

    #[test]
    fn later_arrivals_do_not_prolong_a_wait() {
        let (mut pacing, start) = (Pacing::default(), Instant::now());
        assert!(pacing.holds_appends(start, Some(1)));
        assert!(pacing.holds_requests(start, 1, 9));
        assert!(pacing.holds_requests(start + REQUESTS_WAIT / 2, 2, 9));
        assert_eq!(pacing.deadline(), Some(start + REQUESTS_WAIT));
        assert!(!pacing.holds_requests(start + REQUESTS_WAIT, 3, 9));
        assert!(pacing.holds_appends(start + REQUESTS_WAIT, Some(1)));
        assert_eq!(pacing.deadline(), Some(start + OBSERVER_WAIT));
        assert!(!pacing.holds_appends(start + OBSERVER_WAIT, Some(1)));
    }
}
