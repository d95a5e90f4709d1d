//! Lists of children and data that stay readable as they were, while the tree changes.
//!
//! Nothing is copied in advance. A change saves the link or the payload that it destroys, and only
//! the first one for each slot counts. New children are linked in front, so a walk from the former
//! first child never meets them.

use std::collections::{BTreeMap, BTreeSet};

use super::{NodeId, Payload, Znode, Znodes};

/// The nodes that are frozen, and what they have lost since.
#[derive(Debug, Default)]
pub(crate) struct Frozen {
    /// Nodes whose children are frozen.
    pub(crate) lists: BTreeSet<NodeId>,
    /// Nodes whose data is frozen.
    pub(crate) data: BTreeSet<NodeId>,
    next: BTreeMap<NodeId, NodeId>,
    payloads: BTreeMap<NodeId, Payload>,
}

impl Frozen {
    /// Keeps what is needed of a node that has left its slot.
    pub(super) fn removed(&mut self, id: NodeId, node: Znode) {
        let is_listed = self.lists.contains(&node.parent);
        if is_listed {
            self.next.entry(id).or_insert(node.next);
            if let Some(prev) = node.prev.some() {
                self.next.entry(prev).or_insert(id);
            }
        }
        if self.data.contains(&id) {
            self.payloads.entry(id).or_insert(node.payload);
        } else if is_listed {
            let name = || Payload::new(node.payload.name(), None);
            self.payloads.entry(id).or_insert_with(name);
        }
    }

    /// Takes the data that is about to be replaced, if it is needed.
    #[cold]
    pub(super) fn before_set(&mut self, id: NodeId, payload: &mut Payload) {
        if self.data.contains(&id) {
            let name = Payload::new(payload.name(), None);
            let old = std::mem::replace(payload, name);
            self.payloads.entry(id).or_insert(old);
        }
    }
}

/// Reads frozen nodes as they were.
#[derive(Clone, Copy)]
pub(crate) struct FrozenView<'a> {
    nodes: &'a Znodes,
    frozen: &'a Frozen,
}

impl<'a> FrozenView<'a> {
    /// The name of a child in a frozen list, and the child after it.
    pub(crate) fn child(self, id: NodeId) -> (&'a [u8], Option<NodeId>) {
        let next = self.frozen.next.get(&id);
        let next = next.unwrap_or(&self.nodes.node(id).next);
        (self.payload(id).name(), next.some())
    }

    pub(crate) fn data(self, id: NodeId) -> Option<&'a [u8]> {
        self.payload(id).data()
    }

    fn payload(self, id: NodeId) -> &'a Payload {
        let saved = self.frozen.payloads.get(&id);
        saved.unwrap_or(&self.nodes.node(id).payload)
    }
}

impl Znodes {
    pub(crate) fn frozen_view(&self) -> Option<FrozenView<'_>> {
        let frozen = self.frozen.as_deref()?;
        Some(FrozenView {
            nodes: self,
            frozen,
        })
    }
}
