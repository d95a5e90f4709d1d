//! A leader's snapshot replaces a tree, which may hold the last right copy of a node.

use node_core::proto::quorum::Proposal;
use node_core::proto::txn::TxnEntry;
use node_core::replica::Replica;
use node_core::replica::tree::Dispute;
use node_core::zxid::{ServerId, Zxid};

use crate::damage::{is_right, is_wrong};
use crate::disk::Tree;
use crate::world::World;

impl World {
    /// Installs a snapshot as the driver does. No right copy of a node may give way to a wrong one
    /// without an alert and a file, and there is no such alert without damage.
    pub(crate) fn install(
        &mut self,
        id: ServerId,
        mut new: Tree,
        rest: Vec<Proposal>,
        (compare_after, shared): (Option<Vec<Proposal>>, Zxid),
    ) {
        let old = &mut self.nodes.get_mut(&id).unwrap().tree.replica;
        let disputed = compare_after.and_then(|unapplied| {
            old.replay(&decoded(&unapplied));
            let mut dispute = Dispute::new(old.tree()).sharing(shared);
            dispute.feed_tree(new.replica.tree());
            dispute.finish(&decoded(&rest))
        });
        new.replay(rest);
        self.standby_loses_nothing(id, &new);
        if disputed.is_some() {
            self.counts.disputes += 1;
            let zxid = new.replica.last_zxid();
            self.checkers.compared_digests(id, Some(zxid));
            let node = self.nodes.get_mut(&id).unwrap();
            let kept = node.disk.keep_disputed(&mut node.tree.replica);
            if kept.is_err() {
                return self.must_be_saved(id, kept);
            }
        }
        self.keeps_right_copies(id, &new.replica, disputed.is_some());
        self.checkers.log_ends(id, new.replica.last_zxid());
        self.replace_tree(id, new);
    }

    fn keeps_right_copies(&self, id: ServerId, new: &Replica, has_alerted: bool) {
        let node = &self.nodes[&id];
        for path in &self.checkers.damaged {
            // A request that was sent again may also have left a node that was never committed.
            let czxid = |it: &Replica| Some(it.tree().get(path)?.stat().czxid);
            let old = &node.tree.replica;
            if is_right(old, path) && is_wrong(new, path) && czxid(old) == czxid(new) {
                let files = node.disk.disputed();
                let is_kept = files.is_none_or(|all| all.iter().any(|it| is_right(it, path)));
                assert!(
                    has_alerted && is_kept,
                    "{id} gives up its right copy of {path} for a wrong snapshot"
                );
            }
        }
    }
}

fn decoded(proposals: &[Proposal]) -> Vec<TxnEntry> {
    let decode = |it: &Proposal| TxnEntry::decode(it.data.clone()).unwrap();
    proposals.iter().map(decode).collect()
}
