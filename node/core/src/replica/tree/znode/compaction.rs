//! Takes back the memory of deleted nodes: closes the [holes](crate::replica::tree::holes) between
//! payloads, and moves nodes out of chunks with many vacant slots. Otherwise members with one tree
//! would differ in size by what each has seen deleted.

use super::{HAS_EXTRA, NODE_BYTES, NodeId, Payload, Znode, Znodes};
use crate::replica::tree::holes::{SHARES_PAGES, WORK_BYTES};

/// The old and the new slot of each node that has moved, in order.
pub(in crate::replica::tree) type Moves = Vec<(NodeId, NodeId)>;

impl Znodes {
    pub(in crate::replica::tree) fn begin_compaction(&mut self) {
        self.holes.begin_closing();
        self.settled_bytes = self.vacant_slot_bytes();
    }

    /// The memory that moving nodes may free.
    pub(in crate::replica::tree) fn movable_bytes(&self) -> usize {
        self.vacant_slot_bytes().saturating_sub(self.settled_bytes)
    }

    fn vacant_slot_bytes(&self) -> usize {
        self.slots.vacant_bytes(0) + self.extras.vacant_bytes(0)
    }

    /// Takes a step of a compaction that has begun, and more until this share of it is done.
    pub(in crate::replica::tree) fn compact(&mut self, share: f64, may_move: bool) -> Moves {
        let mut moves = Moves::new();
        let Some((mut slot, due)) = self.holes.due(self.end(), share) else {
            return moves;
        };
        while slot < due {
            let (mut originals, mut work) = (Vec::new(), 0);
            while slot < self.end() && work < WORK_BYTES {
                let id = NodeId(slot);
                let payload = &mut self.node_mut(id).payload;
                if (1..SHARES_PAGES).contains(&payload.memory()) {
                    work += payload.memory();
                    let copy = Payload(payload.0.clone());
                    originals.push(std::mem::replace(payload, copy));
                }
                if may_move && !self.is_vacant(id) {
                    work += self.move_if_stray(id, &mut moves);
                }
                (slot, work) = (slot + 1, work + NODE_BYTES);
            }
        }
        self.holes.closed_up_to(slot, self.end());
        // Only a compaction that could move nodes, and has moved none, shows that another would be
        // in vain.
        self.settled_bytes = match may_move && moves.is_empty() {
            true => self.settled_bytes.min(self.vacant_slot_bytes()),
            false => 0,
        };
        moves
    }

    /// Returns the work that it was. The root is in the lowest chunk, and so stays.
    fn move_if_stray(&mut self, old: NodeId, moves: &mut Moves) -> usize {
        if let Some(slot) = self
            .node(old)
            .extra()
            .filter(|it| self.extras.is_stray(*it))
        {
            let extra = self.extras.remove(slot, self.extras[slot]);
            self.node_mut(old).acl_or_extra = self.extras.insert(extra) | HAS_EXTRA;
        }
        let children = self.num_children(old);
        if !self.slots.is_stray(old.0) || children > CHILDREN_MAX {
            return 0;
        }
        let node = self.slots.remove(old.0, Znode::vacant());
        let (parent, prev, next) = (node.parent, node.prev, node.next);
        let new = NodeId(self.slots.insert(node));
        self.index_again((parent, old), (parent, new));
        match prev.some() {
            Some(prev) => self.node_mut(prev).next = new,
            None => self.extra_mut(parent).first_child = new,
        }
        if let Some(next) = next.some() {
            self.node_mut(next).prev = new;
        }
        let mut child = self.first_child(new);
        while let Some(id) = child {
            self.node_mut(id).parent = new;
            self.index_again((old, id), (new, id));
            child = self.node(id).next.some();
        }
        moves.push((old, new));
        MOVE_BYTES * (1 + children)
    }

    /// Follows a change of a node's parent's slot, or of its own.
    fn index_again(&mut self, old: (NodeId, NodeId), new: (NodeId, NodeId)) {
        let name = self.seed.of_bare_name(self.name(new.1));
        let removed = self.index.remove(name.below(old.0.0), old.1);
        removed.expect("every node but the root is in the index");
        self.index.insert(name.below(new.0.0), new.1);
    }

    /// The memory of slots that are vacant beside used ones, and of their places in the index. A
    /// vacant second slot may have been an owner's, whose entry in a list has left a hole of
    /// `listed` bytes.
    pub(in crate::replica::tree) fn vacant_bytes(&self, listed: usize) -> usize {
        self.slots.vacant_bytes(0) + self.extras.vacant_bytes(listed) + self.index.vacant_bytes()
    }

    pub(in crate::replica::tree) fn owned_payload_bytes(&self) -> usize {
        self.owned_payload_bytes
    }
}

/// Each child must be indexed again. A parent with more keeps its chunk, which is less than these
/// children take.
const CHILDREN_MAX: usize = 1000;

/// A move takes about as long as copying this much.
const MOVE_BYTES: usize = 512;
