//! Tells if another tree can be a later state of this one. Zxids cannot: an ensemble that has lost
//! its data uses them again.

use super::{DataTree, NodeId, Owner};

impl DataTree {
    /// The path of a node whose state here cannot have led to `later`, if there is one.
    ///
    /// Every change counts in a version, so the versions must explain all differences. A busy
    /// stranger may have high versions, too. So a tree without any of our persistent nodes counts
    /// as a stranger, unless it `is_kin` by its ensemble's id: clients may have deleted them all.
    #[must_use]
    pub fn lost_in(&self, later: &Self, is_kin: bool) -> Option<String> {
        if mutant!(StandbyTakesAnySnapshot) {
            return None;
        }
        // Servers change their own nodes without a transaction.
        let own = self.nodes.child(NodeId::ROOT, b"zookeeper");
        let mut pairs = vec![(NodeId::ROOT, NodeId::ROOT)];
        while let Some((ours, theirs)) = pairs.pop() {
            let twin = |child| Some((child, self.twin(child, later, theirs)?));
            let kept: Vec<_> = self.nodes.children(ours).filter_map(twin).collect();
            let old = self.nodes.client_stat(ours, |owner| owner);
            let new = later.nodes.client_stat(theirs, |owner| owner);
            let came_or_went = old.num_children + new.num_children - 2 * kept.len() as i32;
            let was_set = self.nodes.data(ours).unwrap_or_default()
                != later.nodes.data(theirs).unwrap_or_default();
            if new.cversion.wrapping_sub(old.cversion) < came_or_went
                || new.version.wrapping_sub(old.version) < i32::from(was_set)
                || new.aversion.wrapping_sub(old.aversion) < 0
            {
                return Some(self.path_of(ours));
            }
            pairs.extend(kept.into_iter().filter(|(id, _)| Some(*id) != own));
        }
        let lasts = |id: &NodeId| Some(*id) != own && self.owner_of(*id) == Owner::Nobody;
        let top = || self.nodes.children(NodeId::ROOT).filter(lasts);
        let is_stranger = top().all(|id| self.twin(id, later, NodeId::ROOT).is_none());
        top()
            .next()
            .filter(|_| is_stranger && !is_kin)
            .map(|id| self.path_of(id))
    }

    /// The child of `parent` in `other` that has the name of our node, and was created by the same
    /// transaction.
    fn twin(&self, id: NodeId, other: &Self, parent: NodeId) -> Option<NodeId> {
        let found = other.nodes.child(parent, self.nodes.name(id))?;
        let (ours, theirs) = (self.nodes.stat(id), other.nodes.stat(found));
        ((ours.czxid, ours.ctime) == (theirs.czxid, theirs.ctime)).then_some(found)
    }
}
