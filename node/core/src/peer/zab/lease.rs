//! A learner's lease: the evidence that its leader hears it, and that a quorum follows that leader.
//!
//! The arrival of a packet proves neither, because it may have been held up. So a lease dates from
//! when a server sent something that the other side has confirmed. A leader's ping names the last
//! answer that it has received, and gives the start of the lease relative to the arrival of that
//! answer. The learner counts from when it sent the answer, which was no later.
//!
//! A confirmation is one ping interval old before the next is due, or two if the leader relays it
//! from its quorum. Leases are dated ahead by that much, and sessions expire later to make up for
//! it: see "Sessions" in docs/internals/guarantees.md.

use std::collections::VecDeque;

use crate::proto::data::SessionTimeout;
use crate::zxid::{SessionId, Time};

/// The times at which a serving learner has answered pings: the last confirmed answer, and all
/// later ones. Answers from before it served do not count, because they did not name all of its
/// clients.
#[derive(Debug, Default)]
pub(super) struct Answers(VecDeque<Time>);

impl Answers {
    /// Notes that a ping is answered now. Returns the start of the lease that it grants, if any.
    pub(super) fn answer(&mut self, now: Time, entries: &[SessionTimeout]) -> Option<Time> {
        let earlier = self.0.len();
        self.0.push_back(now);
        let (open, offset_ms) = entries
            .first()
            .map_or((0, 0), |grant| (grant.session.0, grant.timeout_ms));
        let confirmed = earlier.checked_sub(usize::try_from(open).ok()?)?;
        self.0.drain(..confirmed.checked_sub(1)?);
        let sent_at = self.0.front()?;
        Some(Time(sent_at.0.saturating_add_signed(i64::from(offset_ms))).min(now))
    }
}

/// Grants a lease from `start` on. The learner's last answer arrived at `answered_at`, and `open`
/// earlier pings are unanswered. This has the form of a session's entry, which all learners can
/// decode.
pub(super) fn grant(open: usize, answered_at: Time, start: Time) -> SessionTimeout {
    let offset_ms = i128::from(start.0) - i128::from(answered_at.0);
    SessionTimeout {
        session: SessionId(i64::try_from(open).unwrap_or(i64::MAX)),
        timeout_ms: i32::try_from(offset_ms).unwrap_or(i32::MIN),
    }
}
