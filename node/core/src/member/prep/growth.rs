//! Sums that proposals will add to, until the tree has them.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use crate::zxid::Zxid;

/// The amount that proposals add for each key. Deletions count as negative.
#[derive(Debug, Default)]
pub(super) struct Growth<K> {
    steps: VecDeque<(Zxid, K, isize)>,
    sums: BTreeMap<K, isize>,
}

impl<K: Ord + Clone> Growth<K> {
    pub(super) fn of(&self, key: &K) -> isize {
        self.sums.get(key).copied().unwrap_or(0)
    }

    pub(super) fn push(&mut self, zxid: Zxid, key: K, amount: isize) {
        self.steps.push_back((zxid, key.clone(), amount));
        self.add(key, amount);
    }

    /// Drops what the tree already has.
    #[inline]
    pub(super) fn forget_applied(&mut self, applied: Zxid) {
        while let Some((_, key, amount)) = self.steps.pop_front_if(|step| step.0 <= applied) {
            self.add(key, -amount);
        }
    }

    /// Undoes the last proposal.
    pub(super) fn roll_back(&mut self, zxid: Zxid) {
        while let Some((_, key, amount)) = self.steps.pop_back_if(|step| step.0 == zxid) {
            self.add(key, -amount);
        }
    }

    fn add(&mut self, key: K, amount: isize) {
        match self.sums.entry(key) {
            Entry::Occupied(sum) if *sum.get() == -amount => drop(sum.remove_entry()),
            sum => *sum.or_default() += amount,
        }
    }
}
