//! The replicated tree of znodes, which transactions change and reads query.
//!
//! It does not know that there are other servers. It holds no sessions, only which nodes belong to
//! which session. Transactions enter through [`apply`](DataTree::apply). A snapshot is taken in
//! chunks. The tree may change in between, but each node is written as it was when the snapshot
//! began (`snapshot`).

mod acls;
mod apply;
mod comparison;
mod descent;
mod digest;
mod dispute;
mod floors;
mod forecast;
mod holes;
mod image;
pub(crate) mod memory;
mod owner;
mod quota;
mod restoration;
mod snapshot;
mod znode;

pub use apply::{Applied, Change, ChangeKind};
pub use comparison::{Comparison, Scope};
pub use digest::DIGEST_VERSION;
pub use dispute::Dispute;
pub use floors::{Floor, Floors};
pub use image::{Batch, Decoded, ImageError, ImageReader, Progress, Restored, Skimmer};
pub use owner::{CONTAINER_OWNER, Owner, TTL_MS_MAX, is_ttl};
pub use quota::{Quota, StatsTrack};
pub use restoration::{Restoration, Task};
pub use snapshot::SnapshotId;
pub(super) use znode::NodeId;
pub(super) use znode::frozen::{Frozen, FrozenView};

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::hash::Seed;
use crate::limits;
use crate::proto::data::{Acl, AclList, Id, Stat, StatPersisted, perms};
use crate::replica::path;
use crate::zxid::{SessionId, Zxid};
use acls::AclCache;
use snapshot::Snapshots;
use znode::Znodes;

/// From this many bytes of data on, looking up a cached hash is faster than computing it.
const CACHED_HASH_MIN_BYTES: usize = 4 * 1024;

/// The settings of the tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeOptions {
    /// Keep the digest (`digest.enabled`).
    pub digest: bool,
    /// Nodes may have a time to live (`extendedTypesEnabled`).
    pub extended_types: bool,
    /// Every ACL check passes (`skipACL`).
    pub skip_acl: bool,
    /// The seed of the name index.
    pub seed: Seed,
    /// The memory limit within which a log must be replayed, in bytes.
    pub memory: usize,
}

impl Default for TreeOptions {
    fn default() -> Self {
        Self {
            digest: true,
            extended_types: false,
            skip_acl: false,
            seed: Seed::default(),
            memory: usize::MAX,
        }
    }
}

/// Where the next scan of the containers and TTL nodes begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanPosition(NodeId);

impl Default for ScanPosition {
    fn default() -> Self {
        Self(NodeId::ROOT)
    }
}

/// The tree.
#[derive(Debug)]
pub struct DataTree {
    nodes: Znodes,
    acls: AclCache,
    /// Ephemeral nodes, by session.
    ephemerals: BTreeSet<(SessionId, NodeId)>,
    /// Their number and size for each session that has any; see
    /// [`ephemeral_bytes`](Self::ephemeral_bytes).
    owned: BTreeMap<SessionId, (usize, usize)>,
    /// Containers and TTL nodes.
    expiring: BTreeSet<NodeId>,
    /// The node `/zookeeper/quota`, if the tree may contain a quota. Otherwise changes skip the
    /// lookup.
    quotas: Option<NodeId>,
    digest: i64,
    /// Cached hashes of path and data, for nodes with much data. Each new or deleted child changes
    /// its parent's digest, but not this part of it. And one transaction can delete thousands of
    /// such nodes.
    content_hashes: BTreeMap<NodeId, crc32fast::Hasher>,
    /// Characters of all paths and bytes of all data.
    data_size: i64,
    /// See [`replayed_peak`](Self::replayed_peak).
    peak: usize,
    snapshots: Snapshots,
    options: TreeOptions,
}

impl DataTree {
    /// A new server's tree: the root and the server's own nodes.
    #[must_use]
    pub fn new(options: TreeOptions) -> Self {
        let mut tree = Self::bare(options);
        let stat = StatPersisted::default();
        // For the root.
        tree.acls.add_use(acls::AclId::OPEN);
        let zookeeper = tree.attach_open(NodeId::ROOT, "zookeeper", &stat);
        tree.attach_open(zookeeper, "quota", &stat);
        tree.attach_config(zookeeper);
        tree.digest = tree.computed_digest();
        tree
    }

    /// The root alone, not counted in the digest.
    fn bare(options: TreeOptions) -> Self {
        Self {
            nodes: Znodes::new(options.seed),
            acls: AclCache::new(options.seed),
            ephemerals: BTreeSet::new(),
            owned: BTreeMap::new(),
            expiring: BTreeSet::new(),
            quotas: None,
            digest: 0,
            content_hashes: BTreeMap::new(),
            data_size: 1,
            peak: 0,
            snapshots: Snapshots::default(),
            options,
        }
    }

    fn attach_open(&mut self, parent: NodeId, name: &str, stat: &StatPersisted) -> NodeId {
        self.acls.add_use(acls::AclId::OPEN);
        self.attach(parent, name, Some(b""), acls::AclId::OPEN, stat)
    }

    fn attach_config(&mut self, zookeeper: NodeId) -> NodeId {
        let read = Acl {
            perms: perms::READ,
            ..Acl::open()
        };
        let acl = self.acls.intern(&vec![read].into());
        let stat = StatPersisted {
            aversion: -1,
            ..StatPersisted::default()
        };
        self.attach(zookeeper, "config", Some(b""), acl, &stat)
    }

    /// Links a new node, and lists it among the ephemeral or expiring nodes if it is one. The
    /// caller updates the parent's stat, the digest and the quotas.
    fn attach(
        &mut self,
        parent: NodeId,
        name: &str,
        data: Option<&[u8]>,
        acl: acls::AclId,
        stat: &StatPersisted,
    ) -> NodeId {
        let id = self.nodes.insert(parent, name.as_bytes(), data, acl, stat);
        self.snapshots.created(id);
        let path_len = self.nodes.path_len(parent) + 1 + name.chars().count();
        self.data_size += (path_len + data.unwrap_or_default().len()) as i64;
        self.list_owner(id);
        id
    }

    fn list_owner(&mut self, id: NodeId) {
        match self.owner_of(id) {
            Owner::Nobody => {}
            Owner::Session(session) => {
                let (count, bytes) = self.owned.entry(session).or_default();
                *count += usize::from(self.ephemerals.insert((session, id)));
                *bytes += ephemeral_weight(&self.nodes, id);
            }
            Owner::Container | Owner::Ttl(_) => drop(self.expiring.insert(id)),
        }
    }

    fn unlist_owner(&mut self, id: NodeId) {
        match self.owner_of(id) {
            Owner::Nobody => {}
            Owner::Session(session) => {
                if self.ephemerals.remove(&(session, id))
                    && let Entry::Occupied(mut owned) = self.owned.entry(session)
                {
                    let (count, bytes) = owned.get_mut();
                    *count -= 1;
                    *bytes -= ephemeral_weight(&self.nodes, id);
                    if *count == 0 {
                        owned.remove();
                    }
                }
            }
            Owner::Container | Owner::Ttl(_) => drop(self.expiring.remove(&id)),
        }
    }

    fn owner_of(&self, id: NodeId) -> Owner {
        Owner::decode(self.nodes.owner(id), self.options.extended_types)
    }

    /// The settings of the tree.
    #[must_use]
    pub fn options(&self) -> TreeOptions {
        self.options
    }

    /// The node at `path`.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<Node<'_>> {
        self.get_bytes(path.as_bytes())
    }

    /// The node at a path given as bytes, as a request contains it.
    #[must_use]
    pub fn get_bytes(&self, path: &[u8]) -> Option<Node<'_>> {
        self.nodes.find(path).map(|id| Node { tree: self, id })
    }

    /// True if the ACL of the root gives these identities all permissions.
    #[must_use]
    pub fn gives_all_rights(&self, ids: &[Id]) -> bool {
        let all = [
            perms::READ,
            perms::WRITE,
            perms::CREATE,
            perms::DELETE,
            perms::ADMIN,
        ];
        let root = self.get("/");
        root.is_some_and(|root| all.iter().all(|one| root.permits(*one, ids)))
    }

    /// Looks up many paths, of which siblings often follow each other.
    pub(crate) fn finder(&self) -> Finder<'_> {
        let parent = ("", Some(NodeId::ROOT));
        Finder { tree: self, parent }
    }

    /// The number of nodes as ZooKeeper counts them: the root counts twice, because it has two
    /// names.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.nodes.len() + 1
    }

    /// ZooKeeper's estimate of the memory in use: characters of paths and bytes of data.
    #[must_use]
    pub fn approximate_data_size(&self) -> i64 {
        self.data_size
    }

    /// The approximate size of a snapshot. It has 76 bytes for each node besides its path and data.
    #[must_use]
    pub fn snapshot_bytes(&self) -> u64 {
        self.data_size.unsigned_abs() + 76 * self.nodes.len() as u64
    }

    /// The digest of the tree, if it is enabled.
    #[must_use]
    pub fn digest(&self) -> Option<i64> {
        self.options.digest.then_some(self.digest)
    }

    /// The paths of a session's ephemeral nodes, sorted.
    #[must_use]
    pub fn ephemerals(&self, session: SessionId) -> Vec<String> {
        let nodes = self.ephemerals_of(session);
        let mut paths: Vec<String> = nodes.map(|id| self.path_of(id)).collect();
        paths.sort_unstable();
        paths
    }

    /// The number of a session's ephemeral nodes; counts no further than `most`.
    #[must_use]
    pub fn count_ephemerals(&self, session: SessionId, most: usize) -> usize {
        self.owned.get(&session).map_or(0, |it| it.0.min(most))
    }

    /// The number of a session's ephemeral nodes below each of their parents.
    #[must_use]
    pub fn ephemerals_below(&self, session: SessionId) -> BTreeMap<String, usize> {
        let mut below: BTreeMap<NodeId, usize> = BTreeMap::new();
        for parent in self.ephemerals_of(session).map(|id| self.nodes.parent(id)) {
            *below.entry(parent.unwrap_or(NodeId::ROOT)).or_default() += 1;
        }
        let below = below.into_iter();
        below.map(|(id, count)| (self.path_of(id), count)).collect()
    }

    fn ephemerals_of(&self, session: SessionId) -> impl Iterator<Item = NodeId> {
        let of_session = (session, NodeId::ROOT)..=(session, NodeId::NONE);
        self.ephemerals.range(of_session).map(|(_, id)| *id)
    }

    /// The number of ephemeral nodes.
    #[must_use]
    pub fn ephemeral_count(&self) -> usize {
        self.ephemerals.len()
    }

    /// The paths of a session's ephemeral nodes in no order, each made only when it is taken.
    pub fn some_ephemerals(&self, session: SessionId) -> impl Iterator<Item = String> {
        self.ephemerals_of(session).map(|id| self.path_of(id))
    }

    /// The sessions that own ephemeral nodes.
    pub fn ephemeral_owners(&self) -> impl Iterator<Item = SessionId> {
        self.owned.keys().copied()
    }

    /// The size of a session's ephemeral nodes: see [`limits::ephemeral_weight`].
    #[must_use]
    pub fn ephemeral_bytes(&self, session: SessionId) -> usize {
        self.owned.get(&session).map_or(0, |it| it.1)
    }

    /// Iterates over the containers and TTL nodes, starting at `from`. Each comes with its path if
    /// it may be deleted by now (docs/internals/protocol.md §2.5). `never_used_ms` is how long a
    /// container may wait for its first child; 0 means forever.
    pub fn expiring(
        &self,
        from: ScanPosition,
        now: i64,
        never_used_ms: i64,
    ) -> impl Iterator<Item = (ScanPosition, Option<String>)> {
        let is_due = move |id: NodeId| {
            let stat = self.nodes.stat(id);
            let age = now.saturating_sub(stat.mtime);
            self.nodes.num_children(id) == 0
                && match self.owner_of(id) {
                    Owner::Container => {
                        stat.cversion > 0 || (never_used_ms > 0 && age > never_used_ms)
                    }
                    Owner::Ttl(ttl) => ttl != 0 && age > ttl,
                    Owner::Nobody | Owner::Session(_) => false,
                }
        };
        let expiring = self.expiring.range(from.0..);
        expiring.map(move |id| (ScanPosition(*id), is_due(*id).then(|| self.path_of(*id))))
    }

    fn path_of(&self, id: NodeId) -> String {
        if id == NodeId::ROOT {
            return "/".to_owned();
        }
        let mut path = Vec::with_capacity(self.nodes.path_len(id));
        self.nodes.write_path(id, &mut path);
        String::from_utf8(path).expect("names come from strings")
    }

    /// Writes a configuration into its node. This is not a transaction, so no log contains it.
    /// Version and time are set as ZooKeeper sets them.
    pub fn set_config(&mut self, text: &str, version: Zxid, time: i64) {
        let id = match self.nodes.find(path::CONFIG.as_bytes()) {
            Some(id) => id,
            None => {
                let zookeeper = self.nodes.find(path::ZOOKEEPER.as_bytes());
                self.attach_config(zookeeper.expect("the server's own node cannot be deleted"))
            }
        };
        self.before_change(id);
        let before = self.nodes.data(id).unwrap_or_default().len() as i64;
        self.data_size += text.len() as i64 - before;
        self.nodes.set_data(id, Some(text.as_bytes()));
        self.nodes.set_modified(id, -1, version, time);
    }

    /// Keeps these nodes readable as they are now, in place of any others.
    pub(super) fn freeze(&mut self, frozen: Option<Frozen>) {
        self.nodes.frozen = frozen.map(Box::new);
    }

    pub(super) fn frozen_view(&self) -> Option<FrozenView<'_>> {
        self.nodes.frozen_view()
    }

    /// Saves a node for the snapshots that have not written it yet. Call this before every change.
    fn before_change(&mut self, id: NodeId) {
        self.snapshots.before_change(&self.nodes, &self.acls, id);
    }

    fn digest_of(&self, id: NodeId, path: &str) -> i64 {
        if !self.options.digest {
            return 0;
        }
        let path = if id == NodeId::ROOT { "" } else { path };
        digest::node_digest(path.as_bytes(), self.nodes.data(id), &self.nodes.stat(id))
    }

    /// Like `digest_of`, but caches the hash of path and data if there is much data.
    fn cached_digest_of(&mut self, id: NodeId, path: &str) -> i64 {
        let data = self.nodes.data(id);
        let is_much = data.unwrap_or_default().len() >= CACHED_HASH_MIN_BYTES;
        if !is_much || !self.options.digest || digest::is_excluded(path) {
            return self.digest_of(id, path);
        }
        let path = if id == NodeId::ROOT { "" } else { path };
        let hash = self.content_hashes.entry(id);
        let hash = hash.or_insert_with(|| digest::hash_content(path, data));
        digest::with_stat(hash.clone(), &self.nodes.stat(id))
    }

    /// The digest, computed from scratch.
    fn computed_digest(&self) -> i64 {
        let walk = std::iter::successors(Some(NodeId::ROOT), |id| {
            self.nodes.next_below(NodeId::ROOT, *id)
        });
        walk.fold(0i64, |sum, id| {
            sum.wrapping_add(self.digest_of(id, &self.path_of(id)))
        })
    }
}

fn ephemeral_weight(nodes: &Znodes, id: NodeId) -> usize {
    let above = std::iter::successors(nodes.parent(id), |id| nodes.parent(*id));
    limits::ephemeral_weight(nodes.path_len(id), above.count())
}

/// Looks up paths, and remembers the parent of the last one.
pub(crate) struct Finder<'a> {
    tree: &'a DataTree,
    parent: (&'a str, Option<NodeId>),
}

impl<'a> Finder<'a> {
    /// The same as [`DataTree::get`].
    pub(crate) fn get(&mut self, path: &'a str) -> Option<Node<'a>> {
        let tree = self.tree;
        // The root is nobody's child, and "//a" does not name "/a".
        let split = path::split(path).filter(|(parent, name)| *parent != "/" && !name.is_empty());
        let Some((parent, name)) = split else {
            return tree.get(path);
        };
        if self.parent.0 != parent {
            self.parent = (parent, tree.nodes.find(parent.as_bytes()));
        }
        let id = tree.nodes.child(self.parent.1?, name.as_bytes())?;
        Some(Node { tree, id })
    }
}

/// A znode in its tree.
#[derive(Clone, Copy)]
pub struct Node<'a> {
    tree: &'a DataTree,
    id: NodeId,
}

impl<'a> Node<'a> {
    /// The data; null and empty are different.
    #[must_use]
    pub fn data(&self) -> Option<&'a [u8]> {
        self.tree.nodes.data(self.id)
    }

    /// A copy of the data.
    #[must_use]
    pub fn data_bytes(&self) -> Option<Bytes> {
        self.data().map(Bytes::copy_from_slice)
    }

    /// The stat as clients see it.
    #[must_use]
    pub fn stat(&self) -> Stat {
        self.tree.nodes.client_stat(self.id, |owner| {
            match Owner::decode(owner, self.tree.options.extended_types) {
                Owner::Session(session) => session.0,
                Owner::Nobody | Owner::Container | Owner::Ttl(_) => 0,
            }
        })
    }

    /// The stat as snapshots hold it.
    #[must_use]
    pub fn persisted(&self) -> StatPersisted {
        self.tree.nodes.stat(self.id)
    }

    /// The reason why the node will be deleted automatically, if there is one.
    #[must_use]
    pub fn owner(&self) -> Owner {
        self.tree.owner_of(self.id)
    }

    /// The ACL.
    #[must_use]
    pub fn acl(&self) -> &'a AclList {
        self.tree.acls.list(self.tree.nodes.acl(self.id))
    }

    /// True if a caller with `ids` has one of the permissions in `wanted`.
    #[must_use]
    pub fn permits(&self, wanted: i32, ids: &[Id]) -> bool {
        self.tree.options.skip_acl
            || self
                .tree
                .acls
                .permits(self.tree.nodes.acl(self.id), wanted, ids)
    }

    /// The number of its children.
    #[must_use]
    pub fn num_children(&self) -> usize {
        self.tree.nodes.num_children(self.id)
    }

    /// The names of its children, in no particular order. They are UTF-8, but to check that again
    /// would take longer than to list them.
    pub fn children(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let nodes = &self.tree.nodes;
        nodes.children(self.id).map(|id| nodes.name(id))
    }

    /// Its children, each with its name.
    pub(crate) fn child_nodes(self) -> impl Iterator<Item = (&'a [u8], Self)> {
        let Self { tree, id } = self;
        let child = move |id| (tree.nodes.name(id), Self { tree, id });
        tree.nodes.children(id).map(child)
    }

    /// The number of nodes below it.
    #[must_use]
    pub fn descendant_count(&self) -> usize {
        self.tree.nodes.subtree(self.id).0 as usize - 1
    }

    /// The whole path.
    #[must_use]
    pub fn path(&self) -> String {
        self.tree.path_of(self.id)
    }

    pub(super) fn id(&self) -> NodeId {
        self.id
    }

    pub(super) fn first_child(&self) -> Option<NodeId> {
        self.tree.nodes.first_child(self.id)
    }
}

impl std::fmt::Debug for Node<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("path", &self.path())
            .field("stat", &self.persisted())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finder_finds_what_the_tree_finds_whatever_came_before() {
        let tree = DataTree::new(TreeOptions::default());
        let paths = [
            "",
            "/",
            "//",
            "zookeeper",
            "/zookeeper",
            "//zookeeper",
            "/zookeeper/",
            "zookeeper/quota",
            "/zookeeper//quota",
            "/none/quota",
            path::QUOTA,
            path::CONFIG,
        ];
        let mut finder = tree.finder();
        for path in paths
            .iter()
            .flat_map(|first| paths.iter().flat_map(move |then| [first, then]))
        {
            let id = |node: Node<'_>| node.id;
            assert_eq!(finder.get(path).map(id), tree.get(path).map(id), "{path}");
        }
    }
}
