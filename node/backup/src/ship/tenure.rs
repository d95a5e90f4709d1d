//! Decides if a backup is alive. A copy that was restored from it descends from it just as a
//! rightful heir does, so only the silence of the old ensemble tells a disaster from a drill. No
//! I/O.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use jiff::Timestamp;

use crate::format::{Head, Lease};

/// The terms on which one shipper holds a backup.
#[derive(Clone, Copy)]
pub(super) struct Tenure {
    owner: u32,
    term: Duration,
}

impl Tenure {
    /// Without the name of an owner, the shipper knows only its own leases.
    pub(super) fn new(owner: Option<&str>, interval: Duration) -> Self {
        let random = || RandomState::new().hash_one(0) as u32;
        Self {
            owner: owner.map_or_else(random, |name| crc32fast::hash(name.as_bytes())),
            term: interval.max(IDLE_HEAD).saturating_add(GRACE),
        }
    }

    pub(super) fn lease(self, now: Timestamp) -> Lease {
        Lease {
            owner: self.owner,
            ends: now.checked_add(self.term).unwrap_or(Timestamp::MAX),
        }
    }

    /// True if another owner holds the history that ends with `head`. A recent write counts too,
    /// because the head may be stuck.
    pub(super) fn has_rival(self, now: Timestamp, head: &Head) -> bool {
        let implied = self.lease(head.until.max(head.last.time)).ends;
        match head.lease {
            Some(lease) => lease.owner != self.owner && now < lease.ends.max(implied),
            None => now < implied,
        }
    }
}

/// The head is renewed this often.
pub(super) const IDLE_HEAD: Duration = Duration::from_secs(60);

/// Covers an election, a restart of the shipper, and clocks that differ.
const GRACE: Duration = Duration::from_secs(90);
