//! Adds the nodes of a snapshot. They are linked at once, but reach the index through a
//! [`Backlog`].

use super::{AclId, NodeId, Payload, Slab, StatPersisted, Znode, Znodes};
use crate::hash::NameHash;
use crate::replica::index::backlog::Backlog;

/// The part of the index that is still to be built.
#[derive(Debug, Default)]
pub(in crate::replica::tree) struct Bulk(Backlog<NodeId>);

impl Bulk {
    /// Adds a child. Its name may be taken: see [`finish`](Self::finish). The caller must
    /// [`count`](Self::count) it.
    #[inline]
    pub(in crate::replica::tree) fn insert(
        &mut self,
        nodes: &mut Znodes,
        parent: NodeId,
        payload: Payload,
        hash: NameHash,
        acl: AclId,
        stat: &StatPersisted,
    ) -> NodeId {
        let hash = hash.below(parent.0);
        let id = nodes.new_slot(parent, payload, acl, stat);
        nodes.link(parent, id);
        self.0
            .add(&mut nodes.index, hash, id, is_same(&nodes.slots));
        id
    }

    /// Adds new children of a node, and the bytes of their data, to its totals and those above it.
    pub(in crate::replica::tree) fn count(
        nodes: &mut Znodes,
        parent: NodeId,
        children: i32,
        bytes: i64,
    ) {
        if let Some(child) = nodes.first_child(parent) {
            nodes.count_above(child, children, bytes);
        }
    }

    /// Like [`Znodes::find`], among all nodes so far.
    pub(in crate::replica::tree) fn find(
        &mut self,
        nodes: &mut Znodes,
        path: &str,
    ) -> Option<NodeId> {
        nodes.find(path.as_bytes()).or_else(|| {
            let mut names = path.strip_prefix('/')?.split('/').map(str::as_bytes);
            names.try_fold(NodeId::ROOT, |parent, name| {
                let hash = nodes.seed.of_name(parent.0, name);
                self.0.flush(&mut nodes.index, hash, is_same(&nodes.slots));
                nodes.child(parent, name)
            })
        })
    }

    /// Completes the index. Returns the first and a later node of each repeated path. The later one
    /// has no children, and the caller must [`unlink`](Znodes::unlink) it.
    pub(in crate::replica::tree) fn finish(self, nodes: &mut Znodes) -> Vec<(NodeId, NodeId)> {
        self.0.finish(&mut nodes.index, is_same(&nodes.slots))
    }
}

fn is_same(slots: &Slab<Znode>) -> impl Fn(NodeId, NodeId) -> bool {
    move |a, b| {
        let (a, b) = (&slots[a.0], &slots[b.0]);
        a.parent == b.parent && a.payload.name() == b.payload.name()
    }
}
