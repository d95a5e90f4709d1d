//! The memory that a tree takes. It is counted, so all servers get the same number, and a delete
//! lowers it at once.

pub(crate) use super::acls::acl_bytes;
pub(crate) use super::znode::EXTRA_BYTES;
use super::znode::NODE_BYTES;
use super::{CACHED_HASH_MIN_BYTES, DataTree, NodeId, Owner};
use crate::budget::{Budget, allocated};
use crate::proto::data::{AclList, StatPersisted};

impl DataTree {
    /// The memory of nodes, ACLs and their indexes, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let lists = EPHEMERAL_BYTES * self.ephemerals.len()
            + EXPIRING_BYTES * self.expiring.len()
            + ENTRY_BYTES * (self.owned.len() + self.content_hashes.len());
        self.nodes.memory_bytes() + self.acls.memory_bytes() + lists
    }

    /// The part of that which ephemeral, container and TTL nodes take, without their ACLs.
    #[must_use]
    pub fn owned_bytes(&self) -> usize {
        let each = NODE_BYTES + EXTRA_BYTES;
        self.nodes.owned_payload_bytes()
            + (each + EPHEMERAL_BYTES) * self.ephemerals.len()
            + (each + EXPIRING_BYTES) * self.expiring.len()
            + ENTRY_BYTES * self.owned.len()
    }

    /// The memory that deleted nodes have left, and that only new nodes can use.
    #[must_use]
    pub fn vacant_bytes(&self) -> usize {
        self.nodes.vacant_bytes(EPHEMERAL_BYTES) + self.acls.vacant_bytes()
    }

    /// True if what a compaction frees may be more than `slack`, or if one has begun.
    #[must_use]
    pub fn needs_compaction(&self, slack: usize) -> bool {
        let movable = match self.may_move() {
            true => self.nodes.movable_bytes(),
            false => 0,
        };
        self.is_compacting() || self.hole_bytes() + movable > slack
    }

    /// Takes a step, if one is needed. It keeps pace with new holes, so that a compaction is over
    /// before they take `slack` again.
    pub(crate) fn compact(&mut self, slack: usize) {
        self.peak = self.peak.max(self.memory_bytes());
        if !self.needs_compaction(slack) {
            return;
        }
        // Payloads and ACLs share the allocator's pages, so only both together empty them.
        if !self.is_compacting() {
            self.nodes.begin_compaction();
            self.acls.holes.begin_closing();
        }
        let share = (self.hole_bytes() as f64 / slack as f64).min(1.0);
        for (old, new) in self.nodes.compact(share, self.may_move()) {
            self.follow_move(old, new);
        }
        match mutant!(AclsLeaveHoles) {
            true => self.acls.holes.closed_up_to(0, 0),
            false => self.acls.compact(share),
        }
    }

    fn is_compacting(&self) -> bool {
        self.nodes.holes.are_closing() || self.acls.holes.are_closing()
    }

    fn hole_bytes(&self) -> usize {
        self.nodes.holes.bytes() + self.acls.holes.bytes()
    }

    /// Snapshots and long reads know nodes by their slots.
    fn may_move(&self) -> bool {
        self.snapshots.are_over() && self.nodes.frozen.is_none()
    }

    fn follow_move(&mut self, old: NodeId, new: NodeId) {
        if let Owner::Session(session) = self.owner_of(new)
            && self.ephemerals.remove(&(session, old))
        {
            self.ephemerals.insert((session, new));
        }
        if self.expiring.remove(&old) {
            self.expiring.insert(new);
        }
        if let Some(hash) = self.content_hashes.remove(&old) {
            self.content_hashes.insert(new, hash);
        }
        if self.quotas == Some(old) {
            self.quotas = Some(new);
        }
    }

    /// The slack for a replay. It is larger than a running server's, because no client has buffers
    /// meanwhile.
    #[must_use]
    pub fn slack_in_replay(&self) -> usize {
        if mutant!(ReplayLeavesHoles) {
            return usize::MAX;
        }
        let budget = Budget {
            vacant: self.vacant_bytes(),
            ..Budget::new(self.options.memory, self.memory_bytes())
        };
        2 * budget.slack()
    }

    /// The largest size that the tree had while its log was replayed. The next start needs that
    /// much, too.
    #[must_use]
    pub fn replayed_peak(&self) -> usize {
        self.peak
    }

    /// True if a node has this ACL, so that another use of it costs nothing.
    pub(crate) fn has_acl(&self, list: &AclList) -> bool {
        self.acls.contains(list)
    }

    /// The largest child of the root, or the deepest node below it that still has most of its size.
    /// ACLs do not count.
    #[must_use]
    pub fn largest_subtree(&self) -> String {
        /// Writes wait meanwhile, and a parent with more children is what a person looks for.
        const CHILDREN_MAX: usize = 10_000;
        let size = |id: &NodeId| {
            let (nodes, bytes) = self.nodes.subtree(*id);
            nodes * NODE_BYTES as i64 + bytes
        };
        let largest_child = |id: NodeId| {
            let is_narrow = self.nodes.num_children(id) <= CHILDREN_MAX;
            is_narrow.then(|| self.nodes.children(id).max_by_key(size))?
        };
        let top = largest_child(NodeId::ROOT).unwrap_or(NodeId::ROOT);
        let way = std::iter::successors(Some(top), |id| {
            largest_child(*id).filter(|it| 2 * size(it) > size(&top))
        });
        self.path_of(way.last().unwrap_or(top))
    }
}

/// The memory of a node, without its ACL and its [extra fields](extra_bytes).
pub(crate) fn node_bytes(path: &str, data_len: usize) -> usize {
    let name = path.bytes().rev().take_while(|byte| *byte != b'/').count();
    let header = 1 + usize::from(name >= 1 << 6) + usize::from(name >= 1 << 13);
    let hash = ENTRY_BYTES * usize::from(data_len >= CACHED_HASH_MIN_BYTES);
    NODE_BYTES + allocated(header + name + data_len) + hash
}

/// The memory that a node takes for an owner, or because it has had a child or another ACL.
pub(crate) fn extra_bytes(stat: &StatPersisted, owner: Owner) -> usize {
    match owner {
        Owner::Session(_) => EXTRA_BYTES + EPHEMERAL_BYTES,
        Owner::Container | Owner::Ttl(_) => EXTRA_BYTES + EXPIRING_BYTES,
        Owner::Nobody => EXTRA_BYTES * usize::from(!is_plain(stat)),
    }
}

/// True if a node with this stat needs no extra fields.
pub(crate) fn is_plain(stat: &StatPersisted) -> bool {
    stat.cversion == 0
        && stat.aversion == 0
        && stat.ephemeral_owner == 0
        && stat.pzxid == stat.czxid
}

// Entries of B-trees, whose nodes are about half full.
const EPHEMERAL_BYTES: usize = 32;
const EXPIRING_BYTES: usize = 10;
const ENTRY_BYTES: usize = 48;
