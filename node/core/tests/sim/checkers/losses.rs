//! Losses that a run causes on purpose.

use node_core::member::session_moves::EVICTED_MS;
use node_core::proto::txn::TxnHeader;
use node_core::zxid::{Epoch, ServerId, Zxid};

use super::Checkers;
use crate::disk::Tree;
use crate::model::Model;

impl Checkers {
    /// Records a promotion at `at`. Only the transactions up to `last` stay committed.
    pub(crate) fn promote(&mut self, at: Zxid, last: Zxid) {
        self.promoted_at = Some(at);
        self.keep_only(last);
    }

    /// Records that all voters are back at `last` in `epoch`. Later zxids will be used again.
    pub(crate) fn go_back(&mut self, last: Zxid, epoch: Epoch) {
        self.vanished
            .extend(self.zxids.iter().filter(|it| **it > last));
        self.keep_only(last);
        self.logged.retain(|zxid, _| *zxid <= last);
        self.before.retain(|zxid, _| *zxid <= last);
        self.leaders.retain(|it, _| *it <= epoch);
        self.promised.retain(|(_, it)| *it <= epoch);
        self.found_by_copies.retain(|(it, _)| *it <= epoch);
        self.quorums.clear();
        self.lost.clear();
    }

    fn keep_only(&mut self, last: Zxid) {
        let kept = std::mem::take(&mut self.zxids);
        (self.replica, self.model) = (Tree::new().replica, Model::default());
        self.committed.clear();
        self.last_cxid.clear();
        self.begun.clear();
        for zxid in kept.into_iter().take_while(|zxid| *zxid <= last) {
            self.commit(ServerId(0), &self.logged[&zxid].clone());
        }
    }

    /// True if a promotion has left this zxid behind.
    pub(crate) fn is_lost(&self, zxid: Zxid) -> bool {
        self.promoted_at.is_some_and(|at| at < zxid) && self.at(zxid).is_none()
    }

    /// Checks that files are set aside only for a loss, and without an alarm if that was accepted.
    pub(crate) fn keeps_history(&self, id: ServerId, committed: Zxid, is_accepted: bool) {
        match is_accepted {
            true => assert!(self.is_lost(committed), "{id} abandons {committed}"),
            false => assert!(
                self.vanished.contains(&committed),
                "{id} raises a false alarm for {committed}"
            ),
        }
    }

    /// Records that a copy leads this epoch, so that no session goes on.
    pub(crate) fn evicts_all(&mut self, epoch: Epoch) {
        let found = self.model.sessions.iter().map(|session| (epoch, *session));
        self.found_by_copies.extend(found);
        self.evicted.extend(&self.model.sessions);
    }

    /// Checks the beginning or the move of a session. A copy serves nobody before it has recorded
    /// each eviction, and no later leader takes one back.
    pub(super) fn keeps_evictions(&mut self, header: &TxnHeader, timeout_ms: i32) {
        let Model {
            sessions, evicted, ..
        } = &mut self.model;
        if timeout_ms == EVICTED_MS {
            evicted.insert(header.session);
            return;
        }
        assert!(
            !evicted.contains(&header.session),
            "{header:?} lets an evicted session return"
        );
        for (epoch, found) in &self.found_by_copies {
            let may_return = sessions.contains(found) && !evicted.contains(found);
            assert!(
                *epoch != header.zxid.epoch() || !may_return,
                "{header:?} comes before the copy's eviction of {found:?}"
            );
        }
    }
}
