//! Notices that an observer lags.
//!
//! The measure is the age of its [lease](super::zab::lease): the time for a round trip to the leader
//! and back, behind all that is queued on the way. So it grows if commits arrive late, and also if
//! requests do not get through.
//!
//! ```text
//!   in step ──late_ms──► late: leaves its master, if another would take it ──late_ms──► not ready
//! ```

use super::{Peer, Role};
use crate::peer::local::Local;
use crate::zxid::{ServerId, Time};

/// An observer stays away from a slow master for this many times `initLimit`, even if it must go
/// to the leader for that.
const SLOW_MASTER_INIT_LIMITS: u64 = 15;

impl Peer {
    /// On an observer that serves: the time from which it is of no use to new clients, unless its
    /// lease is renewed. The members of a site have no siblings with a better link, so they stay.
    #[must_use]
    pub fn unready_from(&self) -> Option<Time> {
        let observes = matches!(&self.roles.current, Role::Observing(it) if it.is_broadcasting());
        let limit_ms = 2 * self.local.timing.late_ms();
        (observes && !self.is_site()).then(|| self.local.leader_heard_at.after(limit_ms))
    }
}

impl Local {
    /// The time from which this learner is late, unless its lease is renewed.
    pub(crate) fn late_from(&self) -> Time {
        let since = self.leader_heard_at.max(self.excused_until);
        since.after(self.timing.late_ms())
    }

    /// This process was suspended or busy for `ms`, which is no fault of its master.
    pub(super) fn excuse_lag(&mut self, now: Time, ms: u64) {
        let since = self.leader_heard_at.max(self.excused_until);
        self.excused_until = since.after(ms).min(now);
    }

    pub(crate) fn note_slow_master(&mut self, now: Time, id: ServerId) {
        let until = now.after(SLOW_MASTER_INIT_LIMITS * self.timing.init_ms());
        self.slow_masters.insert(id, until);
    }

    pub(crate) fn is_slow_master(&self, now: Time, id: ServerId) -> bool {
        self.slow_masters.get(&id).is_some_and(|until| now < *until)
    }
}
