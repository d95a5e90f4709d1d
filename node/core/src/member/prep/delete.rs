//! `delete`, `deleteContainer` and the end of a session, which deletes its ephemeral nodes.

use std::collections::BTreeSet;

use super::Check;
use crate::proto::code::ErrorCode;
use crate::proto::data::perms;
use crate::proto::txn::Txn;
use crate::replica::path;
use crate::replica::tree::Owner;

/// The largest list of a closing session's nodes, in bytes. A session can have more nodes than fit
/// into a packet between servers: Apache's default limit is 1 MiB.
const LISTED_BYTES: usize = 512 * 1024;

/// The longest list of a closing session's nodes, unless more changes are pending. Recording
/// hundreds of thousands one by one takes longer than followers wait for the leader's next ping.
/// They would look for another leader, which would start all over.
pub(crate) const LISTED_NODES: usize = 1000;

pub(super) fn deletable(path: &str) -> Result<(), ErrorCode> {
    path::validate_roughly(path)?;
    if path::is_special(path) {
        Err(ErrorCode::BAD_ARGUMENTS)
    } else {
        Ok(())
    }
}

impl Check<'_> {
    pub(super) fn delete(&mut self, path: String, version: i32) -> Result<Txn, ErrorCode> {
        deletable(&path)?;
        let parent = self.node(path::parent(&path)).ok_or(ErrorCode::NO_NODE)?;
        self.permit(&parent, perms::DELETE)?;
        let node = self.node(&path).ok_or(ErrorCode::NO_NODE)?;
        super::next_version(node.stat.version, version)?;
        if node.children > 0 {
            return Err(ErrorCode::NOT_EMPTY);
        }
        if let Owner::Session(owner) = self.owner(&node) {
            self.remove_ephemeral(owner, &path);
        }
        self.count_deleted(&path, &node);
        self.note_delete(&path);
        Ok(Txn::Delete { path })
    }

    /// Checks a request of the leader itself. There is no session, ACL or version to check. A plain
    /// empty node passes, as in Apache.
    pub(super) fn delete_container(&mut self, path: String) -> Result<Txn, ErrorCode> {
        deletable(&path)?;
        let node = self.node(&path).ok_or(ErrorCode::NO_NODE)?;
        if node.children > 0 {
            return Err(ErrorCode::NOT_EMPTY);
        }
        if matches!(self.owner(&node), Owner::Session(_)) {
            return Err(ErrorCode::BAD_VERSION);
        }
        self.count_deleted(&path, &node);
        self.note_delete(&path);
        Ok(Txn::DeleteContainer { path })
    }

    /// Lists the nodes that the session will have when the transaction is applied, including
    /// pending changes. If there is no list, every server finds the same nodes by their owner.
    pub(super) fn close_session(&mut self) -> Txn {
        let tree = self.replica.tree();
        // Without a list, all pending changes are examined. They can far outnumber the session's
        // nodes.
        let most = LISTED_NODES.max(self.overlay.len());
        if tree.count_ephemerals(self.session, most + 1) > most {
            self.note_end_of_session();
            return Txn::CloseSession { paths: None };
        }
        let mut paths = BTreeSet::from_iter(tree.ephemerals(self.session));
        if !mutant!(Zk2355) {
            let changed = self.overlay.ephemerals(self.session);
            paths.extend(changed.map(str::to_owned));
            let owner = self.session.0;
            paths.retain(|path| {
                let node = self.node(path);
                node.is_some_and(|node| node.stat.ephemeral_owner == owner)
            });
        }
        self.count_closed(paths.iter());
        for path in &paths {
            self.note_delete(path);
        }
        let bytes: usize = paths.iter().map(|path| 4 + path.len()).sum();
        Txn::CloseSession {
            paths: (bytes <= LISTED_BYTES).then(|| paths.into_iter().collect()),
        }
    }

    /// Records the deletion of all nodes of the session. Examines only those with pending changes.
    fn note_end_of_session(&mut self) {
        let (tree, owner) = (self.replica.tree(), self.session.0);
        let mut below = tree.ephemerals_below(self.session);
        for path in self.overlay.changed() {
            let in_tree = tree.get(&path).map(|node| node.persisted().ephemeral_owner);
            if in_tree == Some(owner)
                && let Some(count) = below.get_mut(path::parent(&path))
            {
                *count -= 1;
            }
            let node = self.node(&path);
            if node.is_some_and(|node| node.stat.ephemeral_owner == owner) {
                self.note_delete(&path);
            }
        }
        for (parent, count) in below.into_iter().filter(|(_, count)| *count > 0) {
            self.note_fewer_children(&parent, count);
        }
        self.overlay.end_session(self.stamp.zxid, self.session);
    }

    fn note_delete(&mut self, path: &str) {
        self.note_fewer_children(path::parent(path), 1);
        self.put(path, None);
    }

    fn note_fewer_children(&mut self, path: &str, count: usize) {
        if let Some(mut node) = self.node(path) {
            node.children = node.children.saturating_sub(count);
            node.stat.pzxid = self.stamp.zxid;
            self.put(path, Some(node));
        }
    }
}
