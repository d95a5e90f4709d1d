//! Confinement: grants reserve subtrees for identities, and keep those inside
//! (docs/reference/sharing.md).
//!
//! The rule depends on paths and identities alone, and is checked before the tree is looked at. So
//! a refusal does not tell whether a node exists. Nothing is remembered for a connection, so a
//! changed grant also holds for the watches that were set before.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::proto::code::ErrorCode;
use crate::proto::data::Id;
use crate::proto::txn::{CreateTxn, Txn};
use crate::replica::grant::{Grant, is_grant};
use crate::replica::path::{self, is_within};
use crate::replica::tree::{DataTree, Node};
use crate::replica::{acl, click_house};

/// The values of `confinement`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Confinement {
    /// Grants mean nothing.
    #[default]
    Off,
    /// Like `Granted` while a grant names a subtree, and otherwise like `Off`. So a tree stays
    /// confined wherever it is copied to.
    Auto,
    /// Clients without a grant keep the rest of the tree.
    Granted,
    /// Clients without a grant reach nothing.
    All,
}

/// The part of the tree that one client can reach. ACLs apply within it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reach<'a> {
    /// `None` if it reaches everything.
    grants: Option<&'a Grants>,
    /// True if a first grant would confine everybody.
    is_dormant: bool,
    ids: &'a [Id],
}

impl<'a> Reach<'a> {
    #[inline]
    pub(crate) fn new(grants: Option<&'a Grants>, ids: &'a [Id]) -> Self {
        let is_dormant = grants.is_some_and(Grants::is_dormant);
        let grants = grants.filter(|_| !is_dormant && !is_super(ids));
        Self {
            grants,
            is_dormant,
            ids,
        }
    }

    pub(crate) fn is_everything(self) -> bool {
        self.grants.is_none()
    }

    /// True if the client may read and watch at this path.
    #[inline]
    pub(crate) fn may_read(self, path: &str) -> bool {
        self.grants.is_none_or(|it| it.lets_read(self.ids, path))
    }

    /// Fails unless the client may change the node at this path.
    #[inline]
    pub(crate) fn admit_write(self, path: &str) -> Result<(), ErrorCode> {
        let lets_write =
            |it: &Grants| !is_within(path, path::ZOOKEEPER) && it.is_open(self.ids, path);
        let is_allowed = match self.is_dormant {
            true => !is_within(path, path::GRANTS) || is_super(self.ids),
            false => self.grants.is_none_or(lets_write),
        };
        is_allowed.then_some(()).ok_or(ErrorCode::NO_AUTH)
    }

    /// The identities to check ACLs against. A granted password also stands for the earlier ones of
    /// its user.
    pub(crate) fn acl_ids(self) -> Cow<'a, [Id]> {
        let user = |id| self.grants?.users.get(id).cloned();
        match Vec::from_iter(self.ids.iter().filter_map(user)) {
            users if users.is_empty() => self.ids.into(),
            users => [self.ids, &users].concat().into(),
        }
    }

    /// True if a node's ACL gives the client one of the permission bits in `wanted`.
    #[inline]
    pub(crate) fn permits(self, node: Node<'_>, wanted: i32) -> bool {
        node.permits(wanted, self.ids) || node.permits(wanted, &self.acl_ids())
    }

    /// The number of nodes below `top` that the client cannot find by listing. It can find the root
    /// of a closed subtree.
    pub(crate) fn hidden_below(self, tree: &DataTree, top: &str) -> usize {
        let roots = self.grants.iter().flat_map(|it| it.subtrees.keys());
        let is_outermost = |root: &&String| {
            let mut above = path::ancestors(root)
                .skip(1)
                .take_while(|it| is_within(it, top));
            is_within(root, top) && !self.may_read(root) && above.all(|it| self.may_read(it))
        };
        let closed = roots.filter(is_outermost).filter_map(|root| tree.get(root));
        closed.map(|node| node.descendant_count()).sum()
    }
}

/// All grants.
#[derive(Debug)]
pub(crate) struct Grants {
    pub(super) mode: Confinement,
    /// The grants by the paths of their nodes. The other fields follow from them.
    nodes: BTreeMap<String, Arc<Grant>>,
    subtrees: BTreeMap<String, Vec<Arc<Grant>>>,
    /// The length of the longest key of `subtrees`.
    longest: usize,
    confined: BTreeSet<Id>,
    /// The [user](acl::digest_user) of each granted digest, unless the grants have several
    /// passwords for that name.
    users: BTreeMap<Id, Id>,
}

impl Grants {
    /// The grants in a tree.
    pub(super) fn of(tree: &DataTree, mode: Confinement) -> Self {
        let nodes = tree
            .get(path::GRANTS)
            .into_iter()
            .flat_map(|top| top.child_nodes());
        let nodes = nodes.map(|(_, node)| (node.path(), Grant::parse(node.data()).into()));
        Self::new(mode, nodes.collect())
    }

    /// True if they confine nobody yet.
    #[inline]
    pub(crate) fn is_dormant(&self) -> bool {
        self.mode == Confinement::Auto && self.subtrees.len() == 1
    }

    /// The grants after a transaction, if it writes any.
    pub(crate) fn after(&self, txn: &Txn) -> Option<Self> {
        let txns = match txn {
            Txn::Multi(txns) => &txns[..],
            one => std::slice::from_ref(one),
        };
        let mut nodes = None;
        for txn in txns {
            let (path, data) = match txn {
                Txn::Create(CreateTxn { path, data, .. }) | Txn::SetData { path, data, .. } => {
                    (path, data.as_deref())
                }
                Txn::Delete { path } => (path, None),
                Txn::Error { .. } => return None,
                _ => continue,
            };
            if is_grant(path) {
                let nodes = nodes.get_or_insert_with(|| self.nodes.clone());
                nodes.insert(path.clone(), Grant::parse(data).into());
            }
        }
        Some(Self::new(self.mode, nodes?))
    }

    fn new(mode: Confinement, nodes: BTreeMap<String, Arc<Grant>>) -> Self {
        // The grants themselves are granted to nobody.
        let mut subtrees = BTreeMap::from([(path::GRANTS.to_owned(), Vec::new())]);
        for grant in nodes.values() {
            if let Some(root) = &grant.subtree {
                subtrees
                    .entry(root.clone())
                    .or_default()
                    .push(grant.clone());
            }
        }
        let confined: BTreeSet<Id> = nodes.values().flat_map(|it| &it.ids).cloned().collect();
        let mut passwords = BTreeMap::new();
        for (user, id) in confined
            .iter()
            .filter_map(|id| Some((acl::digest_user(id)?, id)))
        {
            passwords
                .entry(user)
                .and_modify(|only| *only = None)
                .or_insert(Some(id));
        }
        let users = passwords
            .into_iter()
            .filter_map(|(user, only)| Some((only?.clone(), user)));
        Self {
            mode,
            users: users.collect(),
            longest: subtrees.keys().map(String::len).max().unwrap_or(0),
            confined,
            subtrees,
            nodes,
        }
    }

    fn lets_read(&self, ids: &[Id], path: &str) -> bool {
        // A quota can be read by those whom it limits.
        let limited = path
            .strip_prefix(path::QUOTA)
            .filter(|it| it.starts_with('/'));
        let is_needed_by_all = path == path::CONFIG || click_house::ASKED_AT_START.contains(&path);
        self.is_open(ids, limited.unwrap_or(path)) || is_needed_by_all && self.confines(ids)
    }

    /// The deepest granted subtree around `path` decides.
    fn is_open(&self, ids: &[Id], path: &str) -> bool {
        // A path can have a megabyte, and thousands of watchers.
        let start = &path[..path.ceil_char_boundary(path.len().min(self.longest + 1))];
        match path::ancestors(start).find_map(|root| self.subtrees.get(root)) {
            Some(grants) => grants
                .iter()
                .any(|it| ids.iter().any(|id| it.ids.contains(id))),
            None => self.mode != Confinement::All && !self.confines(ids),
        }
    }

    fn confines(&self, ids: &[Id]) -> bool {
        ids.iter().any(|id| self.confined.contains(id))
    }
}

/// The grants of the `wanted` tree that protect some node at or below `root`, and whose subtrees no
/// grant of the `present` tree names. Without them, a restore of `root` would open those nodes to
/// everybody.
#[must_use]
pub fn lost_grants(wanted: &DataTree, present: &DataTree, root: &str) -> Vec<String> {
    let [old, now] = [wanted, present].map(|tree| Grants::of(tree, Confinement::Granted));
    let around = path::ancestors(root).find(|it| old.subtrees.contains_key(*it));
    let is_lost = |subtree: &str| {
        (is_within(subtree, root) || Some(subtree) == around) && !now.subtrees.contains_key(subtree)
    };
    let lost = old
        .nodes
        .iter()
        .filter(|(_, it)| it.subtree.as_deref().is_some_and(is_lost));
    lost.map(|(node, _)| node.clone()).collect()
}

/// The subtree that a grant with this data protects.
#[must_use]
pub fn subtree_of_grant(data: &[u8]) -> Option<String> {
    Grant::parse(Some(data)).subtree
}

fn is_super(ids: &[Id]) -> bool {
    ids.iter().any(|id| id.scheme == acl::SUPER)
}
