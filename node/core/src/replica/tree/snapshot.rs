//! Snapshots that are consistent at one zxid while the tree keeps changing.
//!
//! A snapshot keeps one bit per slot: written or not. Slots are written in order, each after its
//! ancestors. If a node is about to change or to be deleted before its turn, it is written first,
//! as it was. A node that is created after the snapshot began counts as written. So only nodes that
//! change in the meantime are copied, and several snapshots can be in progress.
//!
//! If the parent of such a node is not written yet, the copy waits for its turn. Each record has a
//! whole path, so the ancestors of one node can take gigabytes.

use std::collections::{BTreeMap, VecDeque};

use atomic_refcell::AtomicRefCell;
use bytes::BufMut;

use super::DataTree;
use super::acls::{AclCache, AclId, AclListing};
use super::znode::{NodeId, Znodes};
use crate::proto::data::{AclList, SessionTimeout};

/// Identifies a snapshot in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId(u64);

/// A chunk ends at this many bytes, however few nodes they are.
const CHUNK_BYTES: usize = 1 << 20;

/// Nodes that are written early are kept in pieces of this size.
const PIECE_BYTES: usize = 128 * 1024;

/// The place of a copy among those that wait.
const SAVED_BYTES: usize = 80;

/// The snapshots in progress.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    /// The cells let a snapshot advance while clients read the tree. They are no locks: each
    /// snapshot has one reader, and a change has the whole tree to itself.
    active: Vec<(SnapshotId, AtomicRefCell<Snapshot>)>,
    next: u64,
    /// The most bytes that the copies of all snapshots may take.
    room: Option<usize>,
    /// What they took at the last change. Readers of the tree cannot look into the cells.
    copied: usize,
}

#[derive(Debug)]
struct Snapshot {
    /// All slots below this one have been visited.
    cursor: u32,
    /// The end of the slots when the snapshot began.
    end: u32,
    written: Vec<u64>,
    /// The sessions and the number of ACLs, until they are handed out.
    head: Vec<u8>,
    /// The ACLs that are not handed out yet. They come before all nodes.
    acls: AclListing,
    /// Nodes that were written early. In one buffer, they would be in memory twice whenever that
    /// grows or is handed out.
    early: VecDeque<Box<[u8]>>,
    /// Their size.
    early_bytes: usize,
    /// The memory of the tree's large payloads when the snapshot began.
    large_bytes: usize,
    /// Nodes after those that are written but not yet handed out.
    pending: Vec<u8>,
    /// The copies that wait for their turn, each with its parent. Their slots may be vacant or used
    /// again.
    saved: BTreeMap<NodeId, (NodeId, Vec<u8>)>,
    /// Their size.
    saved_bytes: usize,
    /// The node at the cursor and its unwritten ancestors. The last one is next.
    due: Vec<NodeId>,
    encoder: Encoder,
}

impl Snapshot {
    /// A buffer that grows is in memory twice for a moment.
    fn copied(&self) -> usize {
        self.early_bytes + 2 * self.pending.len() + self.saved_bytes + self.acls.saved_bytes
    }

    fn is_written(&self, id: NodeId) -> bool {
        id.0 >= self.end || self.written[id.0 as usize / 64] >> (id.0 % 64) & 1 == 1
    }

    fn mark(&mut self, id: NodeId) {
        if id.0 < self.end {
            self.written[id.0 as usize / 64] |= 1 << (id.0 % 64);
        }
    }

    /// The parent that a node had when the snapshot began, unless that is written.
    fn unwritten_parent(&self, nodes: &Znodes, id: NodeId) -> Option<NodeId> {
        let saved = self.saved.get(&id).map(|(parent, _)| *parent);
        saved
            .or_else(|| nodes.parent(id))
            .filter(|parent| !self.is_written(*parent))
    }

    /// Writes a node whose parent is written.
    fn write(&mut self, nodes: &Znodes, acls: &AclCache, id: NodeId) {
        self.mark(id);
        match self.saved.remove(&id) {
            Some((_, record)) => {
                self.saved_bytes -= record.capacity() + SAVED_BYTES;
                self.pending.extend_from_slice(&record);
            }
            None => self.encoder.write(nodes, acls, id, &mut self.pending),
        }
    }

    /// Keeps a node as it is now, if it is still needed.
    fn save(&mut self, nodes: &Znodes, acls: &AclCache, id: NodeId) {
        if self.is_written(id) || self.saved.contains_key(&id) {
            return;
        }
        let Some(parent) = self.unwritten_parent(nodes, id) else {
            self.write(nodes, acls, id);
            if self.pending.len() >= PIECE_BYTES {
                self.early_bytes += self.pending.len();
                self.early
                    .push_back(std::mem::take(&mut self.pending).into());
            }
            return;
        };
        let mut record = Vec::new();
        self.encoder.write(nodes, acls, id, &mut record);
        record.shrink_to_fit();
        self.saved_bytes += record.capacity() + SAVED_BYTES;
        self.saved.insert(id, (parent, record));
    }

    /// The next node to write.
    fn next(&mut self, nodes: &Znodes) -> Option<NodeId> {
        while let Some(id) = self.due.pop() {
            if !self.is_written(id) {
                return Some(id);
            }
        }
        let mut id = self.next_slot(nodes)?;
        while let Some(parent) = self.unwritten_parent(nodes, id) {
            self.due.push(id);
            id = parent;
        }
        Some(id)
    }

    /// The next slot that was in use and is not written.
    fn next_slot(&mut self, nodes: &Znodes) -> Option<NodeId> {
        while self.cursor < self.end {
            let ahead = !self.written[self.cursor as usize / 64] >> (self.cursor % 64);
            if ahead == 0 {
                self.cursor = (self.cursor / 64 + 1) * 64;
                continue;
            }
            self.cursor += ahead.trailing_zeros();
            if self.cursor >= self.end {
                return None;
            }
            let id = NodeId(self.cursor);
            self.cursor += 1;
            if !nodes.is_vacant(id) || self.saved.contains_key(&id) {
                return Some(id);
            }
        }
        None
    }
}

impl Snapshots {
    fn each(&mut self) -> impl Iterator<Item = &mut Snapshot> {
        self.active.iter_mut().map(|(_, it)| it.get_mut())
    }

    pub(super) fn are_over(&self) -> bool {
        self.active.is_empty()
    }

    pub(super) fn created(&mut self, id: NodeId) {
        for snapshot in self.each() {
            if !snapshot.saved.contains_key(&id) {
                snapshot.mark(id);
            }
        }
    }

    pub(super) fn before_change(&mut self, nodes: &Znodes, acls: &AclCache, id: NodeId) {
        if self.active.is_empty() {
            return;
        }
        self.make_room(nodes.holes.large_bytes);
        for snapshot in self.each() {
            snapshot.save(nodes, acls, id);
        }
    }

    /// Gives up the snapshot with the most copies if all have too many. Its reader is slower than
    /// the writes, and it could come to hold a second tree.
    ///
    /// The copy of a large node that is deleted only takes the node's place. One `multi` may delete
    /// more than any reader takes at once.
    fn make_room(&mut self, large_bytes: usize) {
        self.copied = self.each().map(|it| it.copied()).sum();
        let before = self.each().map(|it| it.large_bytes).max().unwrap_or(0);
        let added = self
            .copied
            .saturating_sub(before.saturating_sub(large_bytes));
        if self.room.is_some_and(|room| added > room)
            && let Some((at, _)) = self.each().enumerate().max_by_key(|(_, it)| it.copied())
        {
            self.active.remove(at);
        }
    }
}

/// Makes the records of one snapshot. Siblings often follow each other, so it keeps the last
/// parent's path. That cannot be out of date: if the parent's slot is used again, its new children
/// are not in this snapshot.
#[derive(Debug, Default)]
struct Encoder {
    parent: Option<NodeId>,
    /// The parent's path and a slash. It is empty without a parent.
    prefix: Vec<u8>,
}

impl Encoder {
    fn write(&mut self, nodes: &Znodes, acls: &AclCache, id: NodeId, out: &mut Vec<u8>) {
        if self.parent != nodes.parent(id) {
            self.parent = nodes.parent(id);
            self.prefix.clear();
            if let Some(parent) = self.parent {
                nodes.write_path(parent, &mut self.prefix);
                self.prefix.push(b'/');
            }
        }
        let (name, data, stat) = (nodes.name(id), nodes.data(id), nodes.stat(id));
        out.extend(((self.prefix.len() + name.len()) as i32).to_be_bytes());
        out.extend_from_slice(&self.prefix);
        out.extend_from_slice(name);
        out.extend(data.map_or(-1, |data| data.len() as i32).to_be_bytes());
        out.extend_from_slice(data.unwrap_or_default());
        let acl = acls.number(nodes.acl(id));
        let first = [acl, stat.czxid.0, stat.mzxid.0, stat.ctime, stat.mtime];
        let versions = [stat.version, stat.cversion, stat.aversion];
        let last = [stat.ephemeral_owner, stat.pzxid.0];
        out.extend_from_slice(first.map(i64::to_be_bytes).as_flattened());
        out.extend_from_slice(versions.map(i32::to_be_bytes).as_flattened());
        out.extend_from_slice(last.map(i64::to_be_bytes).as_flattened());
    }
}

fn write_text(text: &str, out: &mut Vec<u8>) {
    out.put_i32(text.len() as i32);
    out.put_slice(text.as_bytes());
}

fn write_acl(number: i64, list: &AclList, out: &mut Vec<u8>) {
    out.put_i64(number);
    out.put_i32(list.len() as i32);
    for entry in list.iter() {
        out.put_i32(entry.perms);
        write_text(&entry.id.scheme, out);
        write_text(&entry.id.id, out);
    }
}

impl DataTree {
    /// Begins a snapshot of the tree as it is now, with `sessions` in front. Always call
    /// [`end_snapshot`](Self::end_snapshot) afterwards, even if the snapshot was not finished.
    pub fn begin_snapshot(
        &mut self,
        sessions: impl ExactSizeIterator<Item = SessionTimeout>,
    ) -> SnapshotId {
        let mut head = Vec::new();
        head.put_i32(sessions.len() as i32);
        for SessionTimeout {
            session,
            timeout_ms,
        } in sessions
        {
            head.put_i64(session.0);
            head.put_i32(timeout_ms);
        }
        let (count, acls) = self.acls.begin_listing();
        head.put_i32(count as i32);
        let id = SnapshotId(self.snapshots.next);
        self.snapshots.next += 1;
        let end = self.nodes.end();
        let written = vec![0; (end as usize).div_ceil(64)];
        let snapshot = Snapshot {
            cursor: 0,
            end,
            written,
            head,
            acls,
            early: VecDeque::new(),
            early_bytes: 0,
            large_bytes: self.nodes.holes.large_bytes,
            pending: Vec::new(),
            saved: BTreeMap::new(),
            saved_bytes: 0,
            due: Vec::new(),
            encoder: Encoder::default(),
        };
        self.snapshots.active.push((id, snapshot.into()));
        id
    }

    /// Appends the next part of a snapshot to `out`: at most `nodes_max` nodes, plus those that had
    /// to be written early. Returns true if it was the last part. Only one thread at a time may ask
    /// for the same snapshot.
    pub fn snapshot_chunk(&self, id: SnapshotId, nodes_max: usize, out: &mut Vec<u8>) -> bool {
        let found = self.snapshots.active.iter().find(|(own, _)| *own == id);
        let (_, cell) = found.expect("a snapshot is asked for between its beginning and end");
        let snapshot = &mut *cell.borrow_mut();
        let full = out.len() + CHUNK_BYTES;
        out.extend(std::mem::take(&mut snapshot.head));
        while let Some((number, list)) = snapshot.acls.next(&self.acls) {
            write_acl(number, &list, out);
            if out.len() >= full {
                return false;
            }
        }
        while let Some(piece) = snapshot.early.pop_front() {
            snapshot.early_bytes -= piece.len();
            out.extend_from_slice(&piece);
            if out.len() >= full {
                return false;
            }
        }
        for _ in 0..nodes_max {
            if snapshot.pending.len() >= CHUNK_BYTES {
                break;
            }
            let Some(node) = snapshot.next(&self.nodes) else {
                write_text("/", &mut snapshot.pending);
                out.append(&mut snapshot.pending);
                return true;
            };
            snapshot.write(&self.nodes, &self.acls, node);
        }
        out.append(&mut snapshot.pending);
        snapshot.pending.shrink_to(2 * CHUNK_BYTES);
        false
    }

    /// Limits the copies of changed nodes that snapshots keep. From then on, ask
    /// [`has_snapshot`](Self::has_snapshot) before each chunk.
    pub(crate) fn limit_copies(&mut self, bytes: usize) {
        self.snapshots.room = Some(bytes);
    }

    /// False if the snapshot was given up for its copies.
    #[must_use]
    pub fn has_snapshot(&self, id: SnapshotId) -> bool {
        self.snapshots.active.iter().any(|(own, _)| *own == id)
    }

    /// True if a snapshot should be read on at once, because the copies would soon be too many.
    /// Only its reader may ask.
    #[must_use]
    pub fn is_snapshot_urgent(&self, id: SnapshotId) -> bool {
        let Snapshots {
            active,
            room,
            copied,
            ..
        } = &self.snapshots;
        let mut own = active.iter().filter(|(own, _)| *own == id);
        room.is_some_and(|room| *copied > room / 8)
            && own.any(|(_, it)| it.borrow().copied() > 0)
            && !mutant!(SnapshotWaitsForLink)
    }

    /// The memory of those copies.
    #[must_use]
    pub fn copied_bytes(&self) -> usize {
        if self.snapshots.active.is_empty() {
            0
        } else {
            self.snapshots.copied
        }
    }

    /// Drops a use of an ACL. Snapshots that still need it keep it.
    pub(super) fn release_acl(&mut self, id: AclId) {
        for snapshot in self.snapshots.each() {
            snapshot.acls.before_release(&self.acls, id);
        }
        self.acls.release(id);
    }

    /// Ends a snapshot, and drops what it has buffered.
    pub fn end_snapshot(&mut self, id: SnapshotId) {
        self.snapshots.active.retain(|(own, _)| *own != id);
    }
}
