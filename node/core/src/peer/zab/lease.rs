//! A learner's lease: the evidence that its leader hears it, and that a quorum follows that leader.
//!
//! To hear the leader proves neither. So a leader's ping says for how long an answer is overdue, be it the learner's or that
//! of a quorum. The learner dates the ping back by this much, and lets its clients go when the result gets too old.
//!
//! A ping may have been held up on its way. So it extends the lease only up to the time when it was due, and a later ping may
//! shorten the lease again.
//!
//! The next answer is due up to a beat after the last one. Sessions have this beat to spare: a leader ends them more than a
//! beat after their timeout.

use crate::proto::data::SessionTimeout;
use crate::proto::quorum::Packet;
use crate::zxid::{SessionId, Time, Zxid};

/// A leader's ping. The delay has the form of a session's entry, which all learners can decode.
pub(super) fn ping(zxid: Zxid, overdue_ms: u64) -> Packet {
    let entry = SessionTimeout {
        session: SessionId(0),
        timeout_ms: i32::try_from(overdue_ms).unwrap_or(i32::MAX),
    };
    let sessions = (overdue_ms > 0).then(|| vec![entry]);
    Packet::Ping { zxid, sessions }
}

/// The time from which a leader's packet renews the lease. `None` if it is no ping.
pub(super) fn renewed_at(now: Time, packet: &Packet) -> Option<Time> {
    let Packet::Ping { sessions, .. } = packet else {
        return None;
    };
    let entry = sessions.iter().flatten().next();
    let overdue_ms = entry.map_or(0, |entry| u64::try_from(entry.timeout_ms).unwrap_or(0));
    Some(Time(now.0.saturating_sub(overdue_ms)))
}
