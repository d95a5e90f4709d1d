//! Znodes in packed form, and the links between them.
//!
//! Most znodes never have a child, an owner or a second ACL. Such a znode takes one slot, and one
//! allocation for name and data; the rest of its stat is implied. The others have a second slot,
//! [`Extra`].

pub(super) mod bulk;
mod compaction;
pub(super) mod frozen;
mod payload;
mod prefetch;

use crate::budget;
use crate::hash::Seed;
use crate::proto::data::{Stat, StatPersisted};
use crate::zxid::Zxid;

use super::acls::AclId;
use super::holes::Holes;
use crate::replica::index::{self, Index};
use crate::replica::slab::Slab;
use frozen::Frozen;
pub(super) use payload::Payload;

/// A znode's slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeId(pub(super) u32);

impl NodeId {
    pub(super) const ROOT: Self = Self(0);
    pub(super) const NONE: Self = Self(u32::MAX);
    /// Marks a free slot, in place of its parent.
    pub(super) const VACANT: Self = Self(u32::MAX - 1);

    pub(super) fn some(self) -> Option<Self> {
        (self != Self::NONE).then_some(self)
    }
}

/// It has the size of a cache line.
#[derive(Debug)]
struct Znode {
    parent: NodeId,
    next: NodeId,
    prev: NodeId,
    /// The ACL; or, with [`HAS_EXTRA`], the number of the [`Extra`], which then has the ACL.
    acl_or_extra: u32,
    version: i32,
    ctime: ShortTime,
    mtime: ShortTime,
    czxid: i64,
    mzxid: i64,
    payload: Payload,
}

const _: () = assert!(size_of::<Znode>() <= 64);

/// A slot, and a place in the index with the vacant ones around it.
pub(super) const NODE_BYTES: usize = size_of::<Znode>() + index::ENTRY_BYTES;

/// The second slot.
pub(crate) const EXTRA_BYTES: usize = size_of::<Extra>();

const HAS_EXTRA: u32 = 1 << 31;

impl Znode {
    fn new(parent: NodeId, acl: AclId, payload: Payload) -> Self {
        Self {
            parent,
            next: NodeId::NONE,
            prev: NodeId::NONE,
            acl_or_extra: untagged(acl.0),
            version: 0,
            ctime: ShortTime::default(),
            mtime: ShortTime::default(),
            czxid: 0,
            mzxid: 0,
            payload,
        }
    }

    fn vacant() -> Self {
        Self::new(NodeId::VACANT, AclId::OPEN, Payload(Box::default()))
    }

    fn extra(&self) -> Option<u32> {
        self.acl_or_extra.checked_sub(HAS_EXTRA)
    }
}

fn untagged(number: u32) -> u32 {
    assert!(
        number < HAS_EXTRA,
        "there are more slots than can be numbered"
    );
    number
}

/// The low 48 bits of a time. The others are 0 from 1970 until after the year 10000.
#[derive(Clone, Copy, Debug, Default)]
struct ShortTime([u16; 3]);

impl ShortTime {
    /// The low and the high bits.
    fn split(time: i64) -> (Self, i16) {
        let low = [time as u16, (time >> 16) as u16, (time >> 32) as u16];
        (Self(low), (time >> 48) as i16)
    }

    fn with(self, high: i16) -> i64 {
        let [a, b, c] = self.0;
        i64::from(high) << 48 | i64::from(c) << 32 | i64::from(b) << 16 | i64::from(a)
    }
}

/// Fields that only parents, owned nodes and nodes with a changed ACL need.
#[derive(Clone, Copy, Debug)]
struct Extra {
    acl: AclId,
    ctime_high: i16,
    mtime_high: i16,
    first_child: NodeId,
    num_children: u32,
    /// The nodes below it, and their bytes of data. Counting millions when a client asks would
    /// block the server.
    nodes_below: i32,
    bytes_below: i64,
    cversion: i32,
    aversion: i32,
    owner: i64,
    pzxid: i64,
}

/// All znodes of a tree.
#[derive(Debug)]
pub(super) struct Znodes {
    slots: Slab<Znode>,
    extras: Slab<Extra>,
    index: Index<NodeId>,
    /// The memory of all payloads.
    payload_bytes: usize,
    /// That of the nodes with an owner.
    owned_payload_bytes: usize,
    pub(super) holes: Holes,
    /// The memory of vacant slots that the last compaction could do nothing about.
    settled_bytes: usize,
    seed: Seed,
    /// Set while a long read is in progress.
    pub(super) frozen: Option<Box<Frozen>>,
}

impl Znodes {
    /// The root alone.
    pub(super) fn new(seed: Seed) -> Self {
        let mut nodes = Self {
            slots: Slab::default(),
            extras: Slab::default(),
            index: Index::default(),
            payload_bytes: 0,
            owned_payload_bytes: 0,
            holes: Holes::default(),
            settled_bytes: 0,
            seed,
            frozen: None,
        };
        let stat = StatPersisted::default();
        let root = nodes.new_slot(
            NodeId::NONE,
            Payload::new(b"", Some(b"")),
            AclId::OPEN,
            &stat,
        );
        assert_eq!(root, NodeId::ROOT, "the first slot is the root's");
        nodes
    }

    pub(super) fn len(&self) -> usize {
        self.subtree(NodeId::ROOT).0 as usize
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.len() * NODE_BYTES + self.extras.bytes() + self.payload_bytes
    }

    /// One more than the largest slot in use.
    pub(super) fn end(&self) -> u32 {
        self.slots.end()
    }

    pub(super) fn is_vacant(&self, id: NodeId) -> bool {
        self.node(id).parent == NodeId::VACANT
    }

    fn node(&self, id: NodeId) -> &Znode {
        &self.slots[id.0]
    }

    fn node_mut(&mut self, id: NodeId) -> &mut Znode {
        &mut self.slots[id.0]
    }

    #[inline]
    fn extra(&self, id: NodeId) -> Extra {
        let node = self.node(id);
        match node.extra() {
            Some(extra) => self.extras[extra],
            None => Extra {
                acl: AclId(node.acl_or_extra),
                ctime_high: 0,
                mtime_high: 0,
                first_child: NodeId::NONE,
                num_children: 0,
                nodes_below: 0,
                bytes_below: 0,
                cversion: 0,
                aversion: 0,
                owner: 0,
                pzxid: node.czxid,
            },
        }
    }

    #[inline]
    fn extra_mut(&mut self, id: NodeId) -> &mut Extra {
        let extra = self.node(id).extra().unwrap_or_else(|| self.add_extra(id));
        &mut self.extras[extra]
    }

    #[cold]
    fn add_extra(&mut self, id: NodeId) -> u32 {
        let extra = self.extras.insert(self.extra(id));
        self.node_mut(id).acl_or_extra = untagged(extra) | HAS_EXTRA;
        extra
    }

    #[inline]
    fn new_slot(
        &mut self,
        parent: NodeId,
        payload: Payload,
        acl: AclId,
        stat: &StatPersisted,
    ) -> NodeId {
        self.payload_bytes += payload.memory();
        self.holes.taken(payload.memory());
        let node = Znode::new(parent, acl, payload);
        let id = NodeId(self.slots.insert(node));
        self.set_stat(id, stat);
        id
    }

    /// Adds a child. The name must be free.
    pub(super) fn insert(
        &mut self,
        parent: NodeId,
        name: &[u8],
        data: Option<&[u8]>,
        acl: AclId,
        stat: &StatPersisted,
    ) -> NodeId {
        let id = self.new_slot(parent, Payload::new(name, data), acl, stat);
        let hash = self.seed.of_name(parent.0, name);
        self.index.insert(hash, id);
        self.link(parent, id);
        self.count_above(id, 1, self.data_len(id));
        id
    }

    #[inline]
    fn link(&mut self, parent: NodeId, id: NodeId) {
        let family = self.extra_mut(parent);
        let next = std::mem::replace(&mut family.first_child, id);
        family.num_children += 1;
        self.node_mut(id).next = next;
        if let Some(next) = next.some() {
            self.node_mut(next).prev = id;
        }
    }

    /// Adds to the totals of a node's ancestors.
    fn count_above(&mut self, mut id: NodeId, nodes: i32, bytes: i64) {
        while let Some(parent) = self.parent(id) {
            let extra = self.extra_mut(parent);
            extra.nodes_below += nodes;
            extra.bytes_below += bytes;
            id = parent;
        }
    }

    /// The number of nodes and the bytes of data in a subtree, including its root.
    pub(super) fn subtree(&self, id: NodeId) -> (i64, i64) {
        let extra = self.extra(id);
        (
            i64::from(extra.nodes_below) + 1,
            extra.bytes_below + self.data_len(id),
        )
    }

    fn data_len(&self, id: NodeId) -> i64 {
        self.data(id).unwrap_or_default().len() as i64
    }

    /// Removes a node without children. The caller must release its ACL.
    pub(super) fn remove(&mut self, id: NodeId) {
        let node = self.node(id);
        let hash = self.seed.of_name(node.parent.0, node.payload.name());
        self.index
            .remove(hash, id)
            .expect("every node but the root is in the index");
        self.unlink(id);
    }

    /// The same for a node that is not in the index.
    pub(super) fn unlink(&mut self, id: NodeId) {
        self.count_above(id, -1, -self.data_len(id));
        let node = self.node(id);
        let (parent, next, prev, extra) = (node.parent, node.next, node.prev, node.extra());
        match prev.some() {
            Some(prev) => self.node_mut(prev).next = next,
            None => self.extra_mut(parent).first_child = next,
        }
        if let Some(next) = next.some() {
            self.node_mut(next).prev = prev;
        }
        self.extra_mut(parent).num_children -= 1;
        if let Some(extra) = extra {
            let implied = self.extras[extra];
            if implied.owner != 0 {
                self.owned_payload_bytes -= self.node(id).payload.memory();
            }
            self.extras.remove(extra, implied);
        }
        let node = self.slots.remove(id.0, Znode::vacant());
        self.payload_bytes -= node.payload.memory();
        self.holes.freed(node.payload.memory());
        if let Some(frozen) = &mut self.frozen {
            frozen.removed(id, node);
        }
    }

    pub(super) fn child(&self, parent: NodeId, name: &[u8]) -> Option<NodeId> {
        self.index.find(self.seed.of_name(parent.0, name), |id| {
            let node = self.node(id);
            node.parent == parent && node.payload.name() == name
        })
    }

    /// The node at a path. Both `/` and the empty path name the root; a malformed path names no
    /// node.
    pub(super) fn find(&self, path: &[u8]) -> Option<NodeId> {
        let Some((b'/', mut rest)) = path.split_first() else {
            return path.is_empty().then_some(NodeId::ROOT);
        };
        let mut id = NodeId::ROOT;
        if rest.is_empty() {
            return Some(id);
        }
        loop {
            match rest.iter().position(|byte| *byte == b'/') {
                None => return self.child(id, rest),
                Some(at) => {
                    id = self.child(id, &rest[..at])?;
                    rest = &rest[at + 1..];
                }
            }
        }
    }

    pub(super) fn parent(&self, id: NodeId) -> Option<NodeId> {
        self.node(id).parent.some()
    }

    pub(super) fn name(&self, id: NodeId) -> &[u8] {
        self.node(id).payload.name()
    }

    #[inline]
    pub(super) fn data(&self, id: NodeId) -> Option<&[u8]> {
        self.node(id).payload.data()
    }

    pub(super) fn set_data(&mut self, id: NodeId, data: Option<&[u8]>) {
        let grown = data.unwrap_or_default().len() as i64 - self.data_len(id);
        if grown != 0 {
            self.count_above(id, 0, grown);
            let before = self.node(id).payload.0.len();
            let [old, new] =
                [before, before.saturating_add_signed(grown as isize)].map(budget::allocated);
            self.payload_bytes = self.payload_bytes + new - old;
            if self.owner(id) != 0 {
                self.owned_payload_bytes = self.owned_payload_bytes + new - old;
            }
            self.holes.freed(old);
            self.holes.taken(new);
        }
        let payload = &mut self.slots[id.0].payload;
        if let Some(frozen) = &mut self.frozen {
            frozen.before_set(id, payload);
        }
        payload.set_data(data);
    }

    pub(super) fn set_modified(&mut self, id: NodeId, version: i32, zxid: Zxid, time: i64) {
        let (node, (low, high)) = (self.node_mut(id), ShortTime::split(time));
        (node.version, node.mzxid, node.mtime) = (version, zxid.0, low);
        if high != 0 || node.extra().is_some() {
            self.extra_mut(id).mtime_high = high;
        }
    }

    pub(super) fn acl(&self, id: NodeId) -> AclId {
        self.extra(id).acl
    }

    /// Returns the previous ACL.
    pub(super) fn set_acl(&mut self, id: NodeId, acl: AclId) -> AclId {
        let old = self.acl(id);
        match self.node(id).extra() {
            Some(extra) => self.extras[extra].acl = acl,
            None => self.node_mut(id).acl_or_extra = untagged(acl.0),
        }
        old
    }

    pub(super) fn set_aversion(&mut self, id: NodeId, aversion: i32) {
        self.extra_mut(id).aversion = aversion;
    }

    pub(super) fn set_children_version(&mut self, id: NodeId, cversion: i32, pzxid: Zxid) {
        let extra = self.extra_mut(id);
        (extra.cversion, extra.pzxid) = (cversion, pzxid.0);
    }

    pub(super) fn set_pzxid(&mut self, id: NodeId, pzxid: Zxid) {
        self.extra_mut(id).pzxid = pzxid.0;
    }

    pub(super) fn first_child(&self, id: NodeId) -> Option<NodeId> {
        self.extra(id).first_child.some()
    }

    pub(super) fn num_children(&self, id: NodeId) -> usize {
        self.extra(id).num_children as usize
    }

    pub(super) fn children(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        std::iter::successors(self.first_child(id), |id| self.node(*id).next.some())
    }

    /// The node after `id` in a walk over everything below `top`, parents first.
    pub(super) fn next_below(&self, top: NodeId, mut id: NodeId) -> Option<NodeId> {
        if let Some(child) = self.first_child(id) {
            return Some(child);
        }
        while id != top {
            if let Some(next) = self.node(id).next.some() {
                return Some(next);
            }
            id = self.node(id).parent;
        }
        None
    }

    pub(super) fn owner(&self, id: NodeId) -> i64 {
        self.extra(id).owner
    }

    #[inline]
    pub(super) fn stat(&self, id: NodeId) -> StatPersisted {
        let (node, extra) = (self.node(id), self.extra(id));
        StatPersisted {
            czxid: Zxid(node.czxid),
            mzxid: Zxid(node.mzxid),
            ctime: node.ctime.with(extra.ctime_high),
            mtime: node.mtime.with(extra.mtime_high),
            version: node.version,
            cversion: extra.cversion,
            aversion: extra.aversion,
            ephemeral_owner: extra.owner,
            pzxid: Zxid(extra.pzxid),
        }
    }

    /// The stat as clients see it. `owner` maps the owner field to the session of an ephemeral
    /// node, or to 0.
    pub(super) fn client_stat(&self, id: NodeId, owner: impl FnOnce(i64) -> i64) -> Stat {
        let (node, extra) = (self.node(id), self.extra(id));
        let num_children = extra.num_children as i32;
        Stat {
            czxid: Zxid(node.czxid),
            mzxid: Zxid(node.mzxid),
            ctime: node.ctime.with(extra.ctime_high),
            mtime: node.mtime.with(extra.mtime_high),
            version: node.version,
            cversion: extra.cversion.wrapping_mul(2).wrapping_sub(num_children),
            aversion: extra.aversion,
            ephemeral_owner: owner(extra.owner),
            data_length: node.payload.data().unwrap_or_default().len() as i32,
            num_children,
            pzxid: Zxid(extra.pzxid),
        }
    }

    pub(super) fn set_stat(&mut self, id: NodeId, stat: &StatPersisted) {
        let node = self.node_mut(id);
        node.czxid = stat.czxid.0;
        node.mzxid = stat.mzxid.0;
        let (ctime_high, mtime_high);
        (node.ctime, ctime_high) = ShortTime::split(stat.ctime);
        (node.mtime, mtime_high) = ShortTime::split(stat.mtime);
        node.version = stat.version;
        let is_plain = stat.cversion == 0
            && stat.aversion == 0
            && stat.ephemeral_owner == 0
            && stat.pzxid == stat.czxid
            && (ctime_high, mtime_high) == (0, 0);
        if is_plain && node.extra().is_none() {
            return;
        }
        let payload = node.payload.memory();
        let extra = self.extra_mut(id);
        let [old, new] =
            [extra.owner, stat.ephemeral_owner].map(|owner| payload * usize::from(owner != 0));
        (extra.ctime_high, extra.mtime_high) = (ctime_high, mtime_high);
        extra.cversion = stat.cversion;
        extra.aversion = stat.aversion;
        extra.owner = stat.ephemeral_owner;
        extra.pzxid = stat.pzxid.0;
        self.owned_payload_bytes = self.owned_payload_bytes + new - old;
    }

    /// Bytes of the node's path; 0 for the root.
    pub(super) fn path_len(&self, id: NodeId) -> usize {
        let ancestors = std::iter::successors(Some(id), |id| self.parent(*id));
        ancestors
            .take_while(|id| *id != NodeId::ROOT)
            .map(|id| 1 + self.name(id).len())
            .sum()
    }

    /// Appends the node's path, nothing for the root.
    pub(super) fn write_path(&self, id: NodeId, out: &mut Vec<u8>) {
        let start = out.len();
        let mut end = start + self.path_len(id);
        out.resize(end, b'/');
        let mut id = id;
        while id != NodeId::ROOT {
            let name = self.name(id);
            out[end - name.len()..end].copy_from_slice(name);
            end -= name.len() + 1;
            id = self.node(id).parent;
        }
        debug_assert_eq!(start, end, "the path was measured");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_time_and_the_acl_survive_the_packing() {
        let mut nodes = Znodes::new(Seed(1, 2));
        for time in [0, 1_800_000_000_000, 1 << 48, -1, i64::MIN, i64::MAX] {
            let stat = StatPersisted {
                ctime: time,
                ..StatPersisted::default()
            };
            let id = nodes.insert(NodeId::ROOT, &time.to_be_bytes(), None, AclId(7), &stat);
            for mtime in [5, !time, 5] {
                nodes.set_modified(id, 0, Zxid::ZERO, mtime);
                assert_eq!(nodes.stat(id), StatPersisted { mtime, ..stat });
                assert_eq!(nodes.acl(id), AclId(7));
            }
        }
    }
}
