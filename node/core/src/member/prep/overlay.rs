//! The tree as it will be once all proposals are applied.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use crate::hash::Seed;
use crate::proto::data::AclList;
use crate::proto::data::StatPersisted;
use crate::replica::acl::UnusedAcls;
use crate::replica::path;
use crate::replica::tree::DataTree;
use crate::zxid::{SessionId, Zxid};

/// The facts about a node that the checks need.
#[derive(Clone, Debug)]
pub struct Node {
    /// Persisted form: `cversion` counts creations.
    pub stat: StatPersisted,
    /// The number of direct children.
    pub children: usize,
    /// The size of the data, in bytes.
    pub data_len: usize,
    /// Its access control list.
    pub acl: AclList,
}

/// A proposed change to the node at one path.
#[derive(Debug)]
struct Change {
    zxid: Zxid,
    path: Arc<str>,
    hash: u64,
    /// `None` if it deletes the node.
    node: Option<Node>,
    /// The number of the change to this path before this one.
    before: Option<u64>,
}

/// Changes that are proposed but not yet applied.
#[derive(Debug)]
pub struct Overlay {
    seed: Seed,
    /// The changes in order.
    changes: VecDeque<Change>,
    /// The number of the first one. The others follow without a gap.
    first: u64,
    /// The number of the last change to each path. A `multi` may change thousands of nodes, so this
    /// table is kept small.
    latest: HashTable<u64>,
    /// The numbers of the changes to ephemeral nodes, by session. Thousands of sessions may end at
    /// once, and each needs only its own nodes.
    ephemerals: BTreeSet<(SessionId, u64)>,
    /// Sessions whose end is proposed, and with it the deletion of all nodes that the tree still
    /// has of them. If there are very many, they are not recorded one by one.
    ended: BTreeMap<SessionId, Zxid>,
    /// Lists of deleted nodes that only forgotten changes still had.
    unused: UnusedAcls,
}

impl Overlay {
    /// An overlay without changes.
    #[must_use]
    pub fn new(seed: Seed) -> Self {
        Self {
            seed,
            changes: VecDeque::new(),
            first: 0,
            latest: HashTable::new(),
            ephemerals: BTreeSet::new(),
            ended: BTreeMap::new(),
            unused: UnusedAcls::default(),
        }
    }

    /// The node at `path`, once all proposals are applied.
    #[must_use]
    pub fn get(&self, tree: &DataTree, path: &str) -> Option<Node> {
        if let Some(change) = self.latest(path) {
            return change.node.clone();
        }
        let node = tree.get(path)?;
        let stat = node.persisted();
        if self.ended.contains_key(&SessionId(stat.ephemeral_owner)) {
            return None;
        }
        Some(Node {
            stat,
            children: node.num_children(),
            data_len: node.data().map_or(0, <[u8]>::len),
            acl: node.acl().clone(),
        })
    }

    /// The last change to the node at `path`.
    fn latest(&self, path: &str) -> Option<&Change> {
        if self.changes.is_empty() {
            return None;
        }
        let is_of_path = |number: &u64| *self.change(*number).path == *path;
        let number = self.latest.find(self.seed.of_path(path), is_of_path)?;
        Some(self.change(*number))
    }

    fn change(&self, number: u64) -> &Change {
        &self.changes[(number - self.first) as usize]
    }

    /// True if a proposal after `applied` changes the node at `path`.
    #[must_use]
    pub fn changes(&self, path: &str, applied: Zxid) -> bool {
        let change = self.latest(path);
        change.is_some_and(|change| change.zxid > applied)
    }

    /// Records a proposal's change to the node at `path`; `None` deletes it.
    pub fn put(&mut self, zxid: Zxid, path: &str, node: Option<Node>) {
        let (changes, first) = (&mut self.changes, self.first);
        let at = |number: u64| (number - first) as usize;
        let (hash, owner) = (self.seed.of_path(path), owner_of(node.as_ref()));
        let number = first + changes.len() as u64;
        let entry = self.latest.entry(
            hash,
            |number| *changes[at(*number)].path == *path,
            |number| changes[at(*number)].hash,
        );
        let (path, before) = match entry {
            Entry::Occupied(mut latest) => {
                let before = *latest.get();
                let change = &mut changes[at(before)];
                // A `multi` may create thousands of nodes below one parent, and each of them
                // changes the parent.
                if change.zxid == zxid && owner_of(change.node.as_ref()) == owner {
                    change.node = node;
                    return;
                }
                *latest.get_mut() = number;
                (change.path.clone(), Some(before))
            }
            Entry::Vacant(none) => {
                none.insert(number);
                (path.into(), None)
            }
        };
        if owner != SessionId(0) {
            self.ephemerals.insert((owner, number));
        }
        changes.push_back(Change {
            zxid,
            path,
            hash,
            node,
            before,
        });
    }

    /// Records that a proposal ends a session, and deletes all nodes that the tree has of it.
    pub fn end_session(&mut self, zxid: Zxid, session: SessionId) {
        self.ended.insert(session, zxid);
    }

    /// The paths that proposals change.
    #[must_use]
    pub fn changed(&self) -> BTreeSet<Arc<str>> {
        let changes = self.changes.iter();
        changes.map(|change| change.path.clone()).collect()
    }

    /// Those of them at and below `top`.
    pub(super) fn changed_within(&self, top: &str) -> BTreeSet<Arc<str>> {
        let paths = self.changes.iter().map(|change| &change.path);
        paths
            .filter(|it| path::is_within(it, top))
            .cloned()
            .collect()
    }

    /// Undoes all changes but the first `kept`, which are those before the current proposal.
    pub fn roll_back(&mut self, kept: usize) {
        while self.changes.len() > kept
            && let Some(change) = self.changes.pop_back()
        {
            let number = self.first + self.changes.len() as u64;
            self.disown(&change, number);
            let latest = self.latest.find_entry(change.hash, |it| *it == number);
            match (latest, change.before) {
                (Ok(mut latest), Some(before)) => *latest.get_mut() = before,
                (Ok(latest), None) => drop(latest.remove()),
                (Err(_), _) => {}
            }
        }
    }

    /// Drops the changes that the tree already has.
    pub fn forget_applied(&mut self, applied: Zxid) {
        let is_applied = |change: &mut Change| change.zxid <= applied;
        while let Some(change) = self.changes.pop_front_if(is_applied) {
            let number = self.first;
            self.first += 1;
            self.disown(&change, number);
            if let Ok(latest) = self.latest.find_entry(change.hash, |it| *it == number) {
                latest.remove();
            }
            if let Some(node) = change.node.filter(|node| !node.acl.is_shared()) {
                self.unused.push(node.acl);
            }
        }
        self.unused.free_some();
        self.ended.retain(|_, zxid| *zxid > applied);
    }

    fn disown(&mut self, change: &Change, number: u64) {
        let owner = owner_of(change.node.as_ref());
        if owner != SessionId(0) {
            self.ephemerals.remove(&(owner, number));
        }
    }

    /// The ephemeral nodes of a session that proposals create or change. Some of them may be
    /// deleted again.
    pub fn ephemerals(&self, session: SessionId) -> impl Iterator<Item = &str> {
        let of_session = self.ephemerals.range((session, 0)..=(session, u64::MAX));
        of_session.map(|(_, number)| &*self.change(*number).path)
    }

    /// The number of changes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// True if there are no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.ended.is_empty()
    }
}

/// The session that a node belongs to, or 0.
fn owner_of(node: Option<&Node>) -> SessionId {
    SessionId(node.map_or(0, |node| node.stat.ephemeral_owner))
}
