//! Reads the body of a snapshot (docs/internals/protocol.md §5.5, items 2 to 5) from pieces of any
//! size.
//!
//! Memory for a field is allocated only once its bytes have arrived, so a broken stream cannot
//! claim more than it sends.
//!
//! Nodes take three steps: the reader cuts them into batches, each [`Batch`] is decoded, and the
//! reader places the results in order. [`ImageReader::feed`] takes all three. A caller with threads
//! can decode many batches at once.

mod batch;
mod skimmer;

pub use batch::{Batch, Decoded};
pub use skimmer::Skimmer;

use std::collections::BTreeSet;

use super::acls::{AclId, AclLoader};
use super::owner::Owner;
use super::znode::NodeId;
use super::znode::bulk::Bulk;
use super::{DataTree, TreeOptions};
use crate::jute::{self, DecodeError};
use crate::proto::data::{Acl, SessionTimeout, StatPersisted};
use crate::replica::path;
use crate::zxid::Zxid;
use batch::DecodedNode;

/// The reason why a snapshot cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    /// A record cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// A node came before its parent.
    #[error("the parent of {0:?} is missing")]
    MissingParent(String),
    /// The stream ended early.
    #[error("the snapshot ends early")]
    Incomplete,
    /// A field is longer than any that a server writes.
    #[error("a field of {0} bytes is too long")]
    TooLong(usize),
}

impl ImageError {
    fn missing_parent(path: &str) -> Self {
        Self::MissingParent(path.chars().take(200).collect())
    }
}

/// The result of reading one piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Bytes of the piece that belong to the body.
    pub consumed: usize,
    /// True if the body is complete.
    pub done: bool,
}

/// The contents of a snapshot.
#[derive(Debug)]
pub struct Restored {
    /// The tree.
    pub tree: DataTree,
    /// The sessions, in the order of the snapshot.
    pub sessions: Vec<SessionTimeout>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    SessionCount,
    Sessions(i32),
    AclCount,
    Acls(i32),
    Nodes,
    Done,
}

/// The limit for a record. The largest frame is far smaller.
const RECORD_MAX: usize = 256 << 20;

/// The bytes of a node after its data: the number of the ACL, and the stat.
const NODE_TAIL: usize = 8 + STAT_BYTES;
const STAT_BYTES: usize = 60;

/// Builds a tree from a snapshot's body.
#[derive(Debug)]
pub struct ImageReader {
    section: Section,
    /// The next batch, and then the bytes of an incomplete record.
    carry: Vec<u8>,
    batch_bytes: usize,
    batch_nodes: usize,
    bulk: Bulk,
    tree: DataTree,
    acls: AclLoader,
    sessions: Vec<SessionTimeout>,
    /// The sessions whose nodes are left out; `None` if all nodes are read.
    left_out: Option<BTreeSet<i64>>,
    has_root: bool,
}

impl ImageReader {
    /// A reader that has read nothing yet.
    #[must_use]
    pub fn new(options: TreeOptions) -> Self {
        Self {
            section: Section::SessionCount,
            carry: Vec::new(),
            batch_bytes: 0,
            batch_nodes: 0,
            bulk: Bulk::default(),
            tree: DataTree::bare(options),
            acls: AclLoader::new(options.seed),
            sessions: Vec::new(),
            left_out: None,
            has_root: false,
        }
    }

    /// Leaves out the ephemeral nodes that look like nodes with a time to live. Only server 255 has
    /// such sessions, and only without extended types. Use it if the writer's settings are unknown.
    #[must_use]
    pub fn without_false_ttl_nodes(self) -> Self {
        let left_out = Some(BTreeSet::new());
        Self { left_out, ..self }
    }

    /// Reads the next piece. Leaves bytes after the body alone.
    pub fn feed(&mut self, piece: &[u8]) -> Result<Progress, ImageError> {
        let progress = self.cut(piece)?;
        self.place_rest()?;
        Ok(progress)
    }

    /// Like [`feed`](Self::feed), but only adds the nodes to the next batch.
    pub fn cut(&mut self, piece: &[u8]) -> Result<Progress, ImageError> {
        let mut carry = std::mem::take(&mut self.carry);
        carry.extend_from_slice(piece);
        let read = self.read_records(&mut carry);
        self.carry = carry;
        let (left, done) = (read?, self.section == Section::Done);
        let mut consumed = piece.len();
        if done {
            consumed -= left;
            self.carry.truncate(self.batch_bytes);
        } else if left > RECORD_MAX {
            return Err(ImageError::TooLong(left));
        }
        Ok(Progress { consumed, done })
    }

    /// Takes the next batch, if it has more than `bytes`.
    pub fn take_batch(&mut self, bytes: usize) -> Option<Batch> {
        if self.batch_bytes <= bytes {
            return None;
        }
        let mut rest = Vec::with_capacity(2 * bytes);
        rest.extend(self.carry.drain(std::mem::take(&mut self.batch_bytes)..));
        Some(Batch {
            bytes: std::mem::replace(&mut self.carry, rest),
            count: std::mem::take(&mut self.batch_nodes),
            options: self.tree.options,
        })
    }

    /// Adds nodes to the tree. Every batch must come here, in the order in which they were taken.
    pub fn place(&mut self, decoded: Decoded) -> Result<(), ImageError> {
        let mut nodes = decoded.nodes.into_iter();
        decoded.runs.into_iter().try_for_each(|run| {
            let parent = run.parent.map(|range| &decoded.parents[range]);
            self.place_run(parent, nodes.by_ref().take(run.count))
        })
    }

    fn place_run(
        &mut self,
        parent_path: Option<&str>,
        nodes: impl Iterator<Item = DecodedNode>,
    ) -> Result<(), ImageError> {
        let parent = parent_path.and_then(|path| self.bulk.find(&mut self.tree.nodes, path));
        let (mut children, mut bytes) = (0, 0);
        for node in nodes {
            let left_out = self.left_out.as_ref();
            if left_out.is_some_and(|it| it.contains(&node.stat.ephemeral_owner)) {
                continue;
            }
            let Some(parent_path) = parent_path else {
                self.place_root(&node);
                continue;
            };
            let Some(parent) = parent.filter(|_| self.has_root) else {
                let path = format!("{parent_path}/{}", jute::text(node.payload.name()));
                return Err(ImageError::missing_parent(&path));
            };
            children += 1;
            bytes += i64::from(node.data_len);
            self.place_child(parent, node);
        }
        if let Some(parent) = parent {
            Bulk::count(&mut self.tree.nodes, parent, children, bytes);
        }
        Ok(())
    }

    /// Decodes and places the nodes that no batch has taken.
    pub fn place_rest(&mut self) -> Result<(), ImageError> {
        match self.take_batch(0) {
            Some(batch) => self.place(batch.decode()?),
            None => Ok(()),
        }
    }

    /// The tree and the sessions, once the body is complete.
    pub fn finish(mut self) -> Result<Restored, ImageError> {
        if self.section != Section::Done || !self.has_root {
            return Err(ImageError::Incomplete);
        }
        for (first, later) in std::mem::take(&mut self.bulk).finish(&mut self.tree.nodes) {
            self.merge(first, later);
        }
        if self.tree.get(path::ZOOKEEPER).is_none() {
            return Err(ImageError::MissingParent(path::CONFIG.to_owned()));
        }
        self.tree.acls = self.acls.finish();
        self.tree.rebuild_quotas();
        Ok(Restored {
            tree: self.tree,
            sessions: self.sessions,
        })
    }

    /// Reads the complete records behind the batch, and returns the number of bytes that are left.
    fn read_records(&mut self, carry: &mut Vec<u8>) -> Result<usize, ImageError> {
        let (mut input, mut head) = (Cursor(&carry[self.batch_bytes..]), 0);
        let mut left = input.0.len();
        while self.section != Section::Done {
            let is_head = self.section != Section::Nodes;
            match self.read_record(&mut input) {
                Ok(()) => left = input.0.len(),
                Err(ImageError::Decode(DecodeError::Short { .. })) => break,
                Err(error) => return Err(error),
            }
            if is_head {
                head = carry.len() - left;
            }
        }
        // Sessions and ACLs are in no batch.
        carry.drain(..head);
        Ok(left)
    }

    fn read_record(&mut self, input: &mut Cursor<'_>) -> Result<(), ImageError> {
        self.section = match self.section {
            Section::SessionCount => Section::Sessions(input.i32()?),
            Section::Sessions(count) if count <= 0 => Section::AclCount,
            Section::Sessions(count) => {
                let session = crate::zxid::SessionId(input.i64()?);
                self.sessions.push(SessionTimeout {
                    session,
                    timeout_ms: input.i32()?,
                });
                if let Some(left_out) = &mut self.left_out
                    && matches!(Owner::decode(session.0, true), Owner::Ttl(_))
                {
                    left_out.insert(session.0);
                }
                Section::Sessions(count - 1)
            }
            Section::AclCount => Section::Acls(input.i32()?),
            Section::Acls(count) if count <= 0 => Section::Nodes,
            Section::Acls(count) => {
                let number = input.i64()?;
                let list = input.acls()?;
                self.acls.add(number, list);
                Section::Acls(count - 1)
            }
            Section::Nodes => self.cut_node(input)?,
            Section::Done => Section::Done,
        };
        Ok(())
    }

    fn cut_node(&mut self, input: &mut Cursor<'_>) -> Result<Section, ImageError> {
        let before = input.0.len();
        if matches!(input.buffer()?, Some(b"/")) {
            return Ok(Section::Done);
        }
        input.buffer()?;
        input.take(NODE_TAIL)?;
        self.batch_bytes += before - input.0.len();
        self.batch_nodes += 1;
        Ok(Section::Nodes)
    }

    fn place_root(&mut self, node: &DecodedNode) {
        if std::mem::replace(&mut self.has_root, true) {
            self.discount(NodeId::ROOT, "");
        }
        let acl = self.acls.use_number(node.acl);
        self.overwrite(NodeId::ROOT, "", node.payload.data(), acl, &node.stat);
    }

    fn place_child(&mut self, parent: NodeId, node: DecodedNode) {
        let (tree, acl) = (&mut self.tree, self.acls.use_number(node.acl));
        let id = self.bulk.insert(
            &mut tree.nodes,
            parent,
            node.payload,
            node.name_hash,
            acl,
            &node.stat,
        );
        tree.data_size += i64::from(node.size);
        tree.digest = tree.digest.wrapping_add(node.digest);
        if let Some(hash) = node.content_hash {
            tree.content_hashes.insert(id, *hash);
        }
        if node.stat.ephemeral_owner != 0 {
            tree.list_owner(id);
        }
        if mutant!(Zk4837) {
            tree.unlist_owner(id);
        }
    }

    /// Joins the records of a node that a fuzzy snapshot holds twice: the later one wins.
    fn merge(&mut self, first: NodeId, later: NodeId) {
        let path = self.tree.path_of(first);
        self.discount(first, &path);
        let tree = &mut self.tree;
        let data = tree.nodes.data(later).map(<[u8]>::to_vec);
        let (acl, stat) = (tree.nodes.acl(later), tree.nodes.stat(later));
        tree.data_size -= (batch::path_size(&path) + data.as_ref().map_or(0, Vec::len)) as i64;
        forget(tree, later, &path);
        tree.nodes.unlink(later);
        self.overwrite(first, &path, data.as_deref(), acl, &stat);
    }

    /// Prepares a node that is counted already for [`overwrite`](Self::overwrite).
    fn discount(&mut self, id: NodeId, path: &str) {
        forget(&mut self.tree, id, path);
        self.acls.drop_use(self.tree.nodes.acl(id));
    }

    fn overwrite(
        &mut self,
        id: NodeId,
        path: &str,
        data: Option<&[u8]>,
        acl: AclId,
        stat: &StatPersisted,
    ) {
        let tree = &mut self.tree;
        let before = tree.nodes.data(id).unwrap_or_default().len() as i64;
        tree.data_size += data.unwrap_or_default().len() as i64 - before;
        tree.nodes.set_data(id, data);
        tree.nodes.set_stat(id, stat);
        tree.nodes.set_acl(id, acl);
        tree.list_owner(id);
        tree.digest = tree.digest.wrapping_add(tree.cached_digest_of(id, path));
    }
}

/// Takes a node out of the digest and the lists of owners.
fn forget(tree: &mut DataTree, id: NodeId, path: &str) {
    tree.digest = tree.digest.wrapping_sub(tree.digest_of(id, path));
    tree.content_hashes.remove(&id);
    tree.unlist_owner(id);
}

/// Reads fields from the front of a slice. Fails with [`DecodeError::Short`] if the rest has yet to
/// arrive.
struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn take(&mut self, n: usize) -> Result<&'a [u8], DecodeError> {
        let short = DecodeError::Short {
            wanted: n,
            left: self.0.len(),
        };
        let (taken, rest) = self.0.split_at_checked(n).ok_or(short)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let short = DecodeError::Short {
            wanted: N,
            left: self.0.len(),
        };
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(short)?;
        self.0 = rest;
        Ok(*taken)
    }

    fn i32(&mut self) -> Result<i32, DecodeError> {
        self.array().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> Result<i64, DecodeError> {
        self.array().map(i64::from_be_bytes)
    }

    #[inline]
    fn buffer(&mut self) -> Result<Option<&'a [u8]>, ImageError> {
        match self.i32()? {
            -1 => Ok(None),
            len => {
                let len = usize::try_from(len).map_err(|_| DecodeError::Length(len))?;
                if len > RECORD_MAX {
                    return Err(ImageError::TooLong(len));
                }
                Ok(Some(self.take(len)?))
            }
        }
    }

    fn acls(&mut self) -> Result<Vec<Acl>, ImageError> {
        let count = self.i32()?;
        let count = usize::try_from(count).map_err(|_| DecodeError::Length(count))?;
        let mut list = Vec::new();
        for _ in 0..count {
            let perms = self.i32()?;
            let mut text = || -> Result<String, ImageError> {
                let bytes = self.buffer()?.unwrap_or_default();
                Ok(jute::text(bytes).into_owned())
            };
            let id = crate::proto::data::Id {
                scheme: text()?,
                id: text()?,
            };
            list.push(Acl { perms, id });
        }
        Ok(list)
    }

    #[inline]
    fn stat(&mut self) -> Result<StatPersisted, DecodeError> {
        // One check of the length serves all fields.
        let mut fields = Self(self.take(STAT_BYTES)?);
        Ok(StatPersisted {
            czxid: Zxid(fields.i64()?),
            mzxid: Zxid(fields.i64()?),
            ctime: fields.i64()?,
            mtime: fields.i64()?,
            version: fields.i32()?,
            cversion: fields.i32()?,
            aversion: fields.i32()?,
            ephemeral_owner: fields.i64()?,
            pzxid: Zxid(fields.i64()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::jute::Jute;
    use crate::zxid::SessionId;

    #[test]
    fn a_session_of_server_255_is_no_time_to_live() {
        let (session, timeout_ms) = (SessionId(Owner::Ttl(7).encode()), 4000);
        let mut body = BytesMut::new();
        vec![SessionTimeout {
            session,
            timeout_ms,
        }]
        .write(&mut body);
        0_i32.write(&mut body);
        for (path, ephemeral_owner) in [
            ("", 0),
            (path::ZOOKEEPER, 0),
            ("/lock", session.0),
            ("/timed", Owner::Ttl(8).encode()),
        ] {
            path.to_owned().write(&mut body);
            None::<bytes::Bytes>.write(&mut body);
            (-1_i64).write(&mut body);
            StatPersisted {
                ephemeral_owner,
                ..StatPersisted::default()
            }
            .write(&mut body);
        }
        "/".to_owned().write(&mut body);
        let mut reader = ImageReader::new(TreeOptions::default()).without_false_ttl_nodes();
        reader.feed(&body).unwrap();
        let tree = reader.finish().unwrap().tree;
        assert!(tree.get("/lock").is_none() && tree.get("/timed").is_some());
    }
}
