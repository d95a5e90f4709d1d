//! This server's account of leader changes: when, why, and how long writes stood still. Time is an
//! argument.
//!
//! ```text
//!   serving ──lost──► looking ──elected──► synchronizing ──serves──► serving
//!                        ▲──────────────────────┘
//! ```
//!
//! A change is counted when the server serves in another epoch than before. So its first election
//! is none, and neither is its return to the same leader. A site counts none: it cannot tell a
//! planned one, and home reports them.

use std::time::{Duration, Instant};

use node_core::peer::HOME;
use node_core::peer::effect::Reason;
use node_core::zxid::{Epoch, ServerId};

/// The values of the labels `reason` and `planned`.
pub(crate) const REASONS: [[&str; 2]; 7] = [
    ["handover", "true"],
    ["reconfiguration", "true"],
    ["disconnected", "false"],
    ["silence", "false"],
    ["disk", "false"],
    ["role", "false"],
    ["other", "false"],
];

/// The account; see the module.
#[derive(Clone, Debug)]
pub struct Leadership {
    /// The epoch in which this server serves or has last served, and its leader.
    term: Option<(Epoch, ServerId)>,
    /// When it last began to serve.
    pub(crate) serving_since: Instant,
    outage: Option<Outage>,
    /// The number of changes for each of [`REASONS`].
    pub(crate) changes: [u64; REASONS.len()],
    pub(crate) last: Option<Change>,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    reason: usize,
    /// When writes stopped, as far as this server can tell.
    since: Instant,
    /// When it began to look for a leader.
    noticed: Instant,
    /// When the last election ended; `None` during an election.
    elected: Option<Instant>,
}

/// A change of the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    /// Its place in [`REASONS`].
    pub(crate) reason: usize,
    /// The epoch in which this server had served before, and its leader.
    pub(crate) previous: (Epoch, ServerId),
    pub(crate) at: Instant,
    pub(crate) gap: Duration,
}

/// The times of an outage that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recovery {
    /// Until a leader was elected, including attempts that failed.
    pub(crate) election: Duration,
    pub(crate) synchronization: Duration,
    /// The time without writes; `None` unless the leader has changed.
    pub(crate) gap: Option<Duration>,
}

impl Leadership {
    pub(crate) fn new(now: Instant) -> Self {
        let mut account = Self {
            term: None,
            serving_since: now,
            outage: None,
            changes: [0; REASONS.len()],
            last: None,
        };
        account.lost(Reason::Other, now, now);
        account
    }

    /// The server has stopped serving. It knew of a leader with a quorum until `heard_at`.
    pub(crate) fn lost(&mut self, reason: Reason, heard_at: Instant, now: Instant) {
        let (reason, since) = match reason {
            Reason::HandOver => (0, now),
            Reason::Reconfiguration => (1, now),
            Reason::Disconnected => (2, now),
            Reason::Silence => (3, heard_at.clamp(self.serving_since, now)),
            Reason::Disk => (4, now),
            Reason::NewRole => (5, now),
            Reason::Other => (6, now),
        };
        self.outage = Some(Outage {
            reason,
            since,
            noticed: now,
            elected: None,
        });
    }

    pub(crate) fn looks(&mut self) {
        if let Some(outage) = &mut self.outage {
            outage.elected = None;
        }
    }

    /// The server has a leader. It says so when that is elected, and again when it serves. The
    /// second call ends the outage.
    pub(crate) fn follows(&mut self, term: (Epoch, ServerId), now: Instant) -> Option<Recovery> {
        let outage = self.outage.as_mut()?;
        let elected = outage.elected.replace(now)?;
        let (outage, before) = (self.outage.take()?, self.term.replace(term));
        self.serving_since = now;
        let change = before
            .filter(|before| *before != term && term.1 != HOME)
            .map(|previous| Change {
                reason: outage.reason,
                previous,
                at: now,
                gap: now - outage.since,
            });
        if let Some(change) = change {
            self.changes[change.reason] += 1;
            self.last = Some(change);
        }
        Some(Recovery {
            election: elected - outage.noticed,
            synchronization: now - elected,
            gap: change.map(|change| change.gap),
        })
    }

    pub(crate) fn without_leader(&self, now: Instant) -> Duration {
        let since = self.outage.map_or(now, |outage| outage.noticed);
        now.saturating_duration_since(since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_epoch_after_a_time_of_service_is_a_change() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut account = Leadership::new(start);
        let serve = |account: &mut Leadership, epoch, ms| {
            account.looks();
            assert_eq!(account.follows((Epoch(0), ServerId(9)), at(ms - 5)), None);
            let term = (Epoch(epoch), ServerId(epoch));
            account.follows(term, at(ms)).unwrap().gap
        };
        assert_eq!(serve(&mut account, 1, 100), None, "the first election");
        account.lost(Reason::Disconnected, at(900), at(1000));
        assert_eq!(account.without_leader(at(1020)), Duration::from_millis(20));
        assert_eq!(serve(&mut account, 1, 1100), None, "the same leader");
        account.lost(Reason::Silence, at(2000), at(3200));
        assert_eq!(
            serve(&mut account, 2, 3300),
            Some(Duration::from_millis(1300))
        );
        account.lost(Reason::Reconfiguration, at(5000), at(5010));
        serve(&mut account, 3, 5050);
        account.lost(Reason::HandOver, at(9000), at(9000));
        serve(&mut account, 4, 9010);
        assert_eq!(account.changes, [1, 1, 0, 1, 0, 0, 0]);
        assert_eq!(account.last.unwrap().previous, (Epoch(3), ServerId(3)));
        assert_eq!(account.without_leader(at(9999)), Duration::ZERO);
        account.lost(Reason::Disconnected, at(10_000), at(10_000));
        account.follows((Epoch(0), HOME), at(10_010));
        assert_eq!(
            account.follows((Epoch(5), HOME), at(10_020)).unwrap().gap,
            None
        );
    }
}
