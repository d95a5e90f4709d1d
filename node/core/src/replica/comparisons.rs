//! What a tree's comparisons with the digests in transactions have shown
//! (docs/internals/guarantees.md#diverged-trees).
//!
//! A start compares the digests in its log again. So it knows what the server knew before, back to
//! its snapshot.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use crate::zxid::Zxid;

/// The findings since a tree was loaded.
#[derive(Debug)]
pub(crate) struct Comparisons {
    /// The zxid of the snapshot, which may have been another server's.
    pub(crate) loaded_at: Zxid,
    /// The latest runs of transactions in which every digest was the tree's, oldest first. Each
    /// begins and ends with a digest.
    pub(crate) agreed: VecDeque<RangeInclusive<Zxid>>,
    /// True if the last digest was not the tree's; `None` before the first.
    pub(crate) has_mismatch: Option<bool>,
    /// The digest after the transaction that the leader has last asked about.
    pub(crate) noted: Option<(Zxid, i64)>,
}

impl Comparisons {
    pub(super) fn new(loaded_at: Zxid) -> Self {
        Self {
            loaded_at,
            agreed: VecDeque::new(),
            has_mismatch: None,
            noted: None,
        }
    }

    pub(super) fn add(&mut self, zxid: Zxid, is_equal: bool) {
        let goes_on = self.has_mismatch.replace(!is_equal) == Some(false);
        match self.agreed.back_mut() {
            _ if !is_equal => {}
            Some(run) if goes_on => *run = *run.start()..=zxid,
            Some(_) if mutant!(NoAgreementAfterMismatch) => {}
            _ => {
                if self.agreed.len() == crate::limits::AGREEMENTS {
                    self.agreed.pop_front();
                }
                self.agreed.push_back(zxid..=zxid);
            }
        }
    }
}
