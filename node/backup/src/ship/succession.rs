//! Decides how a new history relates to the open ones. No I/O.

use node_core::zxid::Zxid;

use crate::format::Origin;
use crate::seed::fixes::has_seed_between;

/// An open history that the ensemble cannot continue.
pub(super) struct DeadEnd {
    pub(super) number: u32,
    pub(super) why: Origin,
    /// Its ensemble's id, if that had one.
    pub(super) ensemble: Option<u64>,
    /// The last transaction that it is known to have.
    pub(super) last: Option<Zxid>,
    /// True if this shipper has written it, and so from the servers that it asks now.
    pub(super) is_own: bool,
}

impl DeadEnd {
    /// True if its very servers were seeded since, and are at `found`. That is a restore, not a
    /// copy.
    pub(super) fn is_restored(&self, found: Zxid) -> bool {
        self.is_own && self.last.is_some_and(|last| has_seed_between(last, found))
    }

    /// True if it is the past of the ensemble with this id, which is at `found`. A fork never is:
    /// it has writes that the ensemble lacks, and a copy of the volumes has the same id. Without
    /// ids, as with a standalone server, the ensemble must be ahead and not be seeded since.
    pub(super) fn is_past_of(&self, ensemble: Option<u64>, found: Zxid) -> bool {
        let is_ahead = |last: Zxid| found >= last && !has_seed_between(last, found);
        self.why != Origin::Fork
            && match self.ensemble.zip(ensemble) {
                Some((theirs, ours)) => theirs == ours,
                None => self.last.is_some_and(is_ahead),
            }
    }
}
