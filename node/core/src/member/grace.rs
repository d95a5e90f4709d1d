//! More time for clients whose server has gone. Some, such as kazoo, try each address that they
//! once resolved before they ask DNS again.

use crate::zxid::Time;

/// Keeps sessions for some timeouts after the last change that may have cost their clients a
/// server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grace {
    timeouts: u32,
    servers: usize,
    since: Time,
}

impl Grace {
    /// The beginning of a leadership is such a change.
    pub(super) fn new(since: Time) -> Self {
        Self {
            timeouts: 0,
            servers: 0,
            since,
        }
    }

    /// Notes the setting, and how many servers follow. Without the setting they are not counted.
    pub(super) fn note(&mut self, now: Time, timeouts: u32, count: impl FnOnce() -> usize) {
        let servers = if timeouts > 0 { count() } else { 0 };
        let since = if servers < self.servers {
            now
        } else {
            self.since
        };
        *self = Self {
            timeouts,
            servers,
            since,
        };
    }

    /// True if a session that was `due` stays. However many servers go, its end is put off only
    /// once.
    pub(super) fn spares(self, now: Time, due: Time, timeout_ms: i32) -> bool {
        let grace_ms = u64::from(self.timeouts) * u64::try_from(timeout_ms).unwrap_or(0);
        now < self.since.min(due).after(grace_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_spared_only_after_a_server_has_gone_and_only_once() {
        let mut grace = Grace::new(Time(0));
        let end = |grace: Grace, due| (due..).find(|now| !grace.spares(Time(*now), Time(due), 10));
        assert_eq!(end(grace, 10), Some(10));
        grace.note(Time(1), 3, || 3);
        assert_eq!([10, 110].map(|due| end(grace, due)), [Some(30), Some(110)]);
        grace.note(Time(100), 3, || 2);
        assert_eq!(end(grace, 110), Some(130));
        grace.note(Time(105), 3, || 3);
        assert_eq!(end(grace, 110), Some(130));
        grace.note(Time(125), 3, || 2);
        assert_eq!(end(grace, 110), Some(140));
    }
}
