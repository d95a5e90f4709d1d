//! When to take a snapshot, so that a restart need not replay a long log.

use crate::zxid::Time;

/// Pause before a snapshot that could not be written is retried.
const RETRY_MS: u64 = 60_000;

/// How much is logged before a server takes a snapshot.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotSettings {
    /// `snapCount`: transactions.
    pub transactions: u64,
    /// `snapSizeLimitInKb`, in bytes.
    pub bytes: Option<u64>,
}

/// The log since the last snapshot.
#[derive(Debug)]
pub(super) struct Snapshots {
    settings: SnapshotSettings,
    transactions: u64,
    bytes: u64,
    /// True while a snapshot is being written.
    is_running: bool,
    /// When to take a snapshot that was requested, or that could not be written.
    retry_at: Option<Time>,
}

impl Snapshots {
    pub(super) fn new(settings: SnapshotSettings) -> Self {
        Self {
            settings,
            transactions: 0,
            bytes: 0,
            is_running: false,
            retry_at: None,
        }
    }

    pub(super) fn appended(&mut self, bytes: usize) {
        self.transactions += 1;
        self.bytes += bytes as u64;
    }

    pub(super) fn begun(&mut self) {
        *self = Self {
            is_running: true,
            ..Self::new(self.settings)
        };
    }

    pub(super) fn ended(&mut self) {
        self.is_running = false;
    }

    pub(super) fn request(&mut self) {
        self.retry_at = Some(Time(0));
    }

    pub(super) fn failed(&mut self, now: Time) {
        self.is_running = false;
        self.retry_at = Some(now.after(RETRY_MS));
    }

    /// True if it is time for a snapshot. `chance` varies the threshold between half and all of the settings, so that
    /// the servers of an ensemble do not all write one at the same time.
    pub(super) fn is_due(&self, now: Time, chance: u16) -> bool {
        let after = |limit: u64| limit / 2 + limit / 2 * u64::from(chance) / u64::from(u16::MAX);
        let has_grown = self.transactions > after(self.settings.transactions)
            || self
                .settings
                .bytes
                .is_some_and(|limit| self.bytes > after(limit));
        !self.is_running && (has_grown || self.retry_at.is_some_and(|at| at <= now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_is_due_between_half_and_all_of_the_limit() {
        let settings = SnapshotSettings {
            transactions: 10,
            bytes: Some(1000),
        };
        let mut snapshots = Snapshots::new(settings);
        let is_due = |snapshots: &Snapshots, chance| snapshots.is_due(Time(5), chance);
        (0..5).for_each(|_| snapshots.appended(1));
        assert!(!is_due(&snapshots, 0));
        snapshots.appended(1);
        assert!(is_due(&snapshots, 0) && !is_due(&snapshots, u16::MAX));
        snapshots.appended(1000);
        assert!(is_due(&snapshots, u16::MAX));
        snapshots.begun();
        (0..99).for_each(|_| snapshots.appended(1));
        assert!(!is_due(&snapshots, 0), "one at a time");
        snapshots.ended();
        assert!(is_due(&snapshots, 0));
    }

    #[test]
    fn a_snapshot_that_failed_is_retried_later() {
        let settings = SnapshotSettings {
            transactions: 10,
            bytes: None,
        };
        let mut snapshots = Snapshots::new(settings);
        snapshots.begun();
        snapshots.failed(Time(5));
        assert!(!snapshots.is_due(Time(RETRY_MS), 0));
        assert!(snapshots.is_due(Time(5 + RETRY_MS), 0));
    }
}
