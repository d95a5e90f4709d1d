//! Notices that a learner lags.
//!
//! The measure is the age of its [lease](crate::peer::zab::lease): the time for a round trip to the
//! leader, behind all that is queued on the way. So it grows if commits arrive late, and also if
//! requests do not get through. Apache's servers grant no leases, so behind them nobody lags.
//!
//! ```text
//!   in step ──late_ms──► late: leaves its master, if another takes it ──late_ms──► not ready
//! ```

use std::collections::BTreeMap;

use super::PeerCore;
use crate::zxid::{ServerId, Time};

/// What a learner knows of its lag beside its lease.
#[derive(Debug, Default)]
pub(crate) struct Lag {
    /// An old lease says nothing about the connection before this time: it did not serve yet, or
    /// this process stood still. `None` if it gets no leases.
    counts_from: Option<Time>,
    /// The observer masters that it has left as slow and not used since, each with the time until
    /// which it stays away.
    slow_masters: BTreeMap<ServerId, Time>,
}

impl Lag {
    /// The learner begins to serve, behind this master or with the leader.
    pub(crate) fn begin(&mut self, now: Time, master: Option<ServerId>, has_leases: bool) {
        self.counts_from = has_leases.then_some(now);
        self.slow_masters.retain(|id, _| Some(*id) != master);
    }

    /// True if it has left this master as slow, and must stay away.
    pub(crate) fn avoids(&self, now: Time, id: ServerId) -> bool {
        self.slow_masters.get(&id).is_some_and(|until| now < *until)
    }

    /// True if it has left this master as slow, however long ago.
    pub(crate) fn suspects(&self, id: ServerId) -> bool {
        self.slow_masters.contains_key(&id)
    }
}

impl PeerCore {
    /// The time from which its lag is to be counted against its connection.
    pub(crate) fn in_step_at(&self) -> Option<Time> {
        Some(self.lag.counts_from?.max(self.leader_heard_at))
    }

    /// The time from which it is late, unless its lease is renewed.
    pub(crate) fn late_from(&self) -> Time {
        let late_from = |since: Time| since.after(self.timing.late_ms());
        self.in_step_at().map_or(Time(u64::MAX), late_from)
    }

    /// The time from which it is of no use to new clients. They do not care whose fault that is.
    pub(crate) fn unready_from(&self) -> Option<Time> {
        let from = self.leader_heard_at.after(2 * self.timing.late_ms());
        self.lag.counts_from.and(Some(from))
    }

    /// This process was suspended or busy for `ms`, which is no fault of its master.
    pub(crate) fn excuse_lag(&mut self, now: Time, ms: u64) {
        self.lag.counts_from = self.in_step_at().map(|at| at.after(ms).min(now));
    }

    pub(crate) fn note_slow_master(&mut self, now: Time, id: ServerId) {
        let until = now.after(SLOW_MASTER_INIT_LIMITS * self.timing.init_ms());
        self.lag.slow_masters.insert(id, until);
    }
}

/// An observer stays away from a slow master for this many times `initLimit`. If its own link is to
/// blame, it so tries each follower once, and then stays.
const SLOW_MASTER_INIT_LIMITS: u64 = 3;
