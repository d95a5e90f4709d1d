//! Notices that an observer lags.
//!
//! The measure is the age of its [lease](super::zab::lease): the time for a round trip to the leader
//! and back, behind all that is queued on the way. So it grows if commits arrive late, and also if
//! requests do not get through. Apache's servers grant no leases, so behind them nobody lags.
//!
//! ```text
//!   in step ──late_ms──► late: leaves its master, if another would take it ──late_ms──► not ready
//! ```

use super::{Peer, Role};
use crate::peer::local::Local;
use crate::zxid::{ServerId, Time};

/// An observer stays away from a slow master for this many times `initLimit`. If its own link is to
/// blame, it so tries each follower once, and then stays.
const SLOW_MASTER_INIT_LIMITS: u64 = 3;

impl Peer {
    /// On an observer that serves: the time from which it is of no use to new clients, unless its
    /// lease is renewed. The members of a site have no siblings with a better link, so they stay.
    #[must_use]
    pub fn unready_from(&self) -> Option<Time> {
        let observes = matches!(&self.roles.current, Role::Observing(it) if it.is_broadcasting());
        let limit_ms = 2 * self.local.timing.late_ms();
        let can_lag = observes && !self.is_site() && self.local.lag_counts_from.is_some();
        can_lag.then(|| self.local.leader_heard_at.after(limit_ms))
    }
}

impl Local {
    /// The time from which this learner is late, unless its lease is renewed.
    pub(crate) fn late_from(&self) -> Time {
        let late_from = |since: Time| since.after(self.timing.late_ms());
        self.in_step_at().map_or(Time(u64::MAX), late_from)
    }

    /// This process was suspended or busy for `ms`, which is no fault of its master.
    pub(super) fn excuse_lag(&mut self, now: Time, ms: u64) {
        self.lag_counts_from = self.in_step_at().map(|at| at.after(ms).min(now));
    }

    fn in_step_at(&self) -> Option<Time> {
        Some(self.lag_counts_from?.max(self.leader_heard_at))
    }

    pub(crate) fn note_slow_master(&mut self, now: Time, id: ServerId) {
        let until = now.after(SLOW_MASTER_INIT_LIMITS * self.timing.init_ms());
        self.slow_masters.insert(id, until);
    }

    pub(crate) fn is_slow_master(&self, now: Time, id: ServerId) -> bool {
        self.slow_masters.get(&id).is_some_and(|until| now < *until)
    }
}
