//! When to take a snapshot, so that a restart need not replay a long log.
//!
//! A snapshot costs as much as the tree is large. So unless `snapCount` is set, one that is due
//! waits until the log has a size that depends on the tree's, which bounds its cost for each write.
//! With few writes that would leave a long log for hours, so the wait also ends after a time that
//! grows with the tree.

use crate::zxid::{ServerId, Time};

/// Pause before a snapshot that could not be written is retried.
const RETRY_MS: u64 = 60_000;

/// A log of this size is worth a snapshot, however few transactions it has.
const LONG_LOG_BYTES: u64 = 256 << 20;

/// A start replays a log of this size in a few seconds. A shorter one is not worth more snapshots.
const QUICK_LOG_BYTES: u64 = 512 << 20;

/// The wait ends after a second for each 4 MB of the tree.
const TREE_BYTES_PER_MS: u64 = 4000;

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
    /// The size of a snapshot; `None` if only the settings count.
    tree_bytes: Option<u64>,
    /// When the last snapshot ended, or the server started.
    ended_at: Time,
    /// This server's shift of the chance, which comes from a clock that all servers share.
    offset: u16,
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
            tree_bytes: None,
            offset: 0,
            ended_at: Time(0),
            is_running: false,
            retry_at: None,
        }
    }

    pub(super) fn go_by_size(&mut self, tree_bytes: u64) {
        self.tree_bytes = Some(tree_bytes);
    }

    pub(super) fn replayed(&mut self, transactions: u64, bytes: u64) {
        (self.transactions, self.bytes) = (transactions, bytes);
    }

    pub(super) fn stagger(&mut self, id: ServerId) {
        // The golden ratio spreads any run of ids evenly.
        self.offset = (id.0 as u16).wrapping_mul(40_503);
    }

    pub(super) fn measured(&mut self, tree_bytes: u64) {
        self.tree_bytes = self.tree_bytes.and(Some(tree_bytes));
    }

    pub(super) fn appended(&mut self, bytes: usize) {
        self.transactions += 1;
        self.bytes += bytes as u64;
    }

    pub(super) fn begun(&mut self) {
        *self = Self {
            is_running: true,
            tree_bytes: self.tree_bytes,
            offset: self.offset,
            ..Self::new(self.settings)
        };
    }

    pub(super) fn ended(&mut self, now: Time) {
        self.ended_at = now;
        self.is_running = false;
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running || self.retry_at == Some(Time(0))
    }

    /// True if a start would need about half a second or more for the log.
    pub(super) fn is_log_long(&self) -> bool {
        self.transactions > 500_000 || self.bytes > LONG_LOG_BYTES / 4
    }

    pub(super) fn request(&mut self) {
        self.retry_at = Some(Time(0));
    }

    pub(super) fn failed(&mut self, now: Time) {
        self.ended(now);
        self.retry_at = Some(now.after(RETRY_MS));
    }

    /// True if it is time for a snapshot. `chance` varies the threshold between half and all of the
    /// settings, so that the servers of an ensemble do not all write one at the same time.
    pub(super) fn is_due(&self, now: Time, chance: u16) -> bool {
        let chance = chance.wrapping_add(self.offset);
        let after = |limit: u64| limit / 2 + limit / 2 * u64::from(chance) / u64::from(u16::MAX);
        let has_many = self.transactions > after(self.settings.transactions);
        let is_worth_it = self.tree_bytes.map_or(has_many, |tree| {
            let has_waited = || now >= self.ended_at.after(after(tree / TREE_BYTES_PER_MS));
            (has_many || self.bytes > after(LONG_LOG_BYTES))
                && (self.bytes > after(longest_log(tree)) || has_waited())
        });
        let has_grown = is_worth_it
            || self
                .settings
                .bytes
                .is_some_and(|limit| self.bytes > after(limit));
        !self.is_running && (has_grown || self.retry_at.is_some_and(|at| at <= now))
    }
}

/// The size of the log that a snapshot waits for. More makes heavy writes faster, and a restart
/// after them slower. At three quarters of a large tree's size, snapshots took over a tenth of the
/// writes on two cores.
fn longest_log(tree_bytes: u64) -> u64 {
    QUICK_LOG_BYTES.clamp(tree_bytes, 2 * tree_bytes)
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
        snapshots.ended(Time(5));
        assert!(is_due(&snapshots, 0));
    }

    const DEFAULTS: SnapshotSettings = SnapshotSettings {
        transactions: 100_000,
        bytes: Some(4 << 30),
    };
    const MB: u64 = 1_000_000;

    #[test]
    fn a_large_tree_waits_for_a_log_that_fits_its_size_or_for_its_time() {
        for (tree_mb, transactions, log_mb, seconds, is_due) in [
            (2, 100_000, 20, 9999, false),
            (2, 100_001, 20, 0, true),
            (200, 9_000_000, 400, 49, false),
            (200, 9_000_000, 401, 0, true),
            (500, 9_000_000, 536, 124, false),
            (500, 9_000_000, 537, 0, true),
            (2000, 9_000_000, 2000, 499, false),
            (2000, 9_000_000, 2001, 0, true),
            (2000, 100_001, 20, 500, true),
            (2000, 3000, 260, 9999, false),
            (2000, 3000, 270, 500, true),
            (9000, 9_000_000, 4300, 0, true),
        ] {
            let mut snapshots = Snapshots::new(DEFAULTS);
            snapshots.go_by_size(tree_mb * MB);
            snapshots.replayed(transactions, log_mb * MB);
            let found = snapshots.is_due(Time(1000 * seconds), u16::MAX);
            assert_eq!(found, is_due, "{tree_mb} {transactions} {log_mb} {seconds}");
        }
    }

    #[test]
    fn the_wait_follows_each_snapshot_but_delays_no_request_and_no_snap_count() {
        for by_size in [false, true] {
            let mut snapshots = Snapshots::new(DEFAULTS);
            if by_size {
                snapshots.go_by_size(0);
            }
            snapshots.measured(2000 * MB);
            snapshots.begun();
            snapshots.ended(Time(900_000));
            (0..100_000).for_each(|_| snapshots.appended(200));
            assert_eq!(snapshots.is_due(Time(900_001), 0), !by_size);
            snapshots.request();
            assert!(snapshots.is_due(Time(900_001), 0));
        }
    }

    #[test]
    fn servers_with_one_clock_take_their_snapshots_apart() {
        let mut counts = [1, 2, 3, 4, 5].map(|id| {
            let mut snapshots = Snapshots::new(DEFAULTS);
            snapshots.stagger(ServerId(id));
            snapshots.begun();
            snapshots.ended(Time(0));
            while !snapshots.is_due(Time(0), 7) {
                snapshots.appended(1);
            }
            snapshots.transactions
        });
        counts.sort_unstable();
        assert!(counts.is_sorted_by(|a, b| a + 5000 < *b), "{counts:?}");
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
