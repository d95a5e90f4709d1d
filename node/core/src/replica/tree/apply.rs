//! Applies transactions to the tree: the same function serves commits, recovery and
//! synchronization.
//!
//! Transactions contain absolute values, so a log can be replayed over a tree that already holds
//! some of its changes (a fuzzy snapshot of a Java server). The rules are those of
//! docs/internals/protocol.md §5.6, step 3, and one more: a transaction that is older than the node
//! that it would change is skipped. This matters if the log does not list the nodes of closed
//! sessions. Then an ephemeral node may already have a successor at the same path, which an older
//! `setData` must not change, because no deletion in the log would undo that.

use super::znode::NodeId;
use super::{CACHED_HASH_MIN_BYTES, DataTree, Owner};
use crate::proto::click_house_txn;
use crate::proto::client::Response;
use crate::proto::client::multi::MultiResult;
use crate::proto::code::ErrorCode;
use crate::proto::data::{AclList, StatPersisted};
use crate::proto::txn::{CreateOp, CreateTxn, Txn, TxnHeader};
use crate::replica::path;
use crate::zxid::{SessionId, Zxid};

/// The outcome of a transaction.
#[derive(Clone, Debug, PartialEq)]
pub struct Applied {
    /// The answer to the client that asked for it.
    pub result: Result<Response, ErrorCode>,
    /// The changes that may trigger watches, in order.
    pub changes: Vec<Change>,
}

/// The kind of a change to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// It was created; its parent's children changed.
    Created,
    /// It was deleted; its parent's children changed.
    Deleted,
    /// Its data was set.
    DataChanged,
}

/// A change that watches may be waiting for.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// The kind of the change.
    pub kind: ChangeKind,
    /// The path of the node.
    pub path: String,
    /// The node's ACL, or a deleted node's last one: it decides who may be notified.
    pub acl: AclList,
    /// The parent's ACL: it decides who may be notified that the parent's children changed.
    /// Meaningless if only data changed.
    pub parent_acl: AclList,
}

type Outcome = Result<Response, ErrorCode>;

impl DataTree {
    /// Applies a transaction. The tree does not track sessions: for `closeSession` it only deletes
    /// the ephemeral nodes.
    pub fn apply(&mut self, header: &TxnHeader, txn: &Txn) -> Applied {
        let mut changes = Vec::new();
        let result = match txn {
            Txn::Multi(txns) => Ok(Response::Multi(self.apply_multi(
                header,
                txns,
                &mut changes,
            ))),
            txn => self.apply_one(header, txn, &mut changes),
        };
        self.acls.unused.free_some();
        Applied { result, changes }
    }

    /// Brings the nodes at these paths into the processor's cache, which holds a few hundred of
    /// them. A small tree does not look at the paths.
    pub fn prefetch<'a>(&self, paths: impl IntoIterator<Item = &'a [u8]>) {
        if self.nodes.is_large() {
            self.nodes.prefetch(paths.into_iter());
        }
    }

    /// The same for the nodes that these transactions name, in a tree of any size. Between two
    /// batches of writes, their packets and the log push even a small tree out of the cache.
    pub fn prefetch_txns<'a>(&self, txns: impl IntoIterator<Item = &'a Txn>) {
        let operations = txns.into_iter().flat_map(|txn| match txn {
            Txn::Multi(txns) => txns.as_slice(),
            txn => std::slice::from_ref(txn),
        });
        self.nodes.prefetch(operations.filter_map(changed_path));
    }

    fn apply_one(&mut self, header: &TxnHeader, txn: &Txn, changes: &mut Vec<Change>) -> Outcome {
        match txn {
            Txn::CreateSession { .. } | Txn::Check { .. } => Ok(Response::Empty),
            Txn::CloseSession { paths } => {
                let listed = paths.as_deref().unwrap_or_default();
                self.end_session(header.session, header.zxid, listed, changes);
                Ok(Response::Empty)
            }
            Txn::Create(create) => self.create(header, create, changes),
            Txn::Delete { path } | Txn::DeleteContainer { path } => self
                .delete(path, header.zxid, changes)
                .map(|()| Response::Empty),
            Txn::SetData {
                path,
                data,
                version,
            } => {
                let id = self.set_data(header, path, data.as_deref(), *version, changes)?;
                Ok(Response::Stat(self.node(id).stat()))
            }
            Txn::Reconfig {
                path,
                data,
                version,
            } => {
                let id = self.set_data(header, path, data.as_deref(), *version, changes)?;
                Ok(Response::Data(data.clone(), self.node(id).stat()))
            }
            Txn::SetAcl { path, acl, version } => self.set_acl(header.zxid, path, acl, *version),
            Txn::Error { code } => Err(ErrorCode(*code)),
            Txn::Multi(_) => Err(ErrorCode::MARSHALLING_ERROR),
        }
    }

    /// Applies all operations, or none if one of them has failed on the leader.
    fn apply_multi(
        &mut self,
        header: &TxnHeader,
        txns: &[Txn],
        changes: &mut Vec<Change>,
    ) -> Vec<MultiResult> {
        let failed = txns.iter().position(|txn| matches!(txn, Txn::Error { .. }));
        let mut results = Vec::with_capacity(txns.len());
        changes.reserve(txns.len());
        for (at, operation) in click_house_txn::by_operation(txns).enumerate() {
            let (txn, deletes) = (&operation[0], &operation[1..]);
            for delete in deletes.iter().filter(|_| failed.is_none()) {
                let _already_gone = self.apply_one(header, delete, changes);
            }
            results.push(match (failed, txn) {
                (_, Txn::Error { code }) => MultiResult::Error(ErrorCode(*code)),
                (Some(first), _) if at < first => MultiResult::Error(ErrorCode::OK),
                (Some(_), _) => MultiResult::Error(ErrorCode::RUNTIME_INCONSISTENCY),
                (None, txn) => multi_result(txn, self.apply_one(header, txn, changes)),
            });
        }
        results
    }

    fn node(&self, id: NodeId) -> super::Node<'_> {
        super::Node { tree: self, id }
    }

    fn acl_of(&self, id: NodeId) -> AclList {
        self.acls.list(self.nodes.acl(id)).clone()
    }

    /// Changes a node's data or stat. Saves the old state for the snapshots, and updates the
    /// digest.
    fn update(&mut self, id: NodeId, path: &str, change: impl FnOnce(&mut Self)) {
        self.before_change(id);
        self.digest = self.digest.wrapping_sub(self.cached_digest_of(id, path));
        change(self);
        self.digest = self.digest.wrapping_add(self.cached_digest_of(id, path));
    }

    /// Counts a creation below `parent`. A replayed creation may be an old one, so the count never
    /// goes down, except that it wraps around after `i32::MAX`.
    fn count_creation(&mut self, parent: NodeId, parent_path: &str, cversion: i32, zxid: Zxid) {
        let current = self.nodes.stat(parent).cversion;
        let cversion = if cversion == -1 {
            current.wrapping_add(1)
        } else {
            cversion
        };
        if cversion.wrapping_sub(current) > 0 {
            self.update(parent, parent_path, |tree| {
                tree.nodes.set_children_version(parent, cversion, zxid);
            });
        }
    }

    fn create(
        &mut self,
        header: &TxnHeader,
        txn: &CreateTxn,
        changes: &mut Vec<Change>,
    ) -> Outcome {
        let (parent_path, name) = path::split(&txn.path).ok_or(ErrorCode::NO_NODE)?;
        let parent = self
            .nodes
            .find(parent_path.as_bytes())
            .ok_or(ErrorCode::NO_NODE)?;
        let existing = if txn.path == "/" {
            Some(NodeId::ROOT)
        } else {
            self.nodes.child(parent, name.as_bytes())
        };
        if let Some(id) = existing {
            self.replace_acl(id, &txn.acl);
            if txn.op == CreateOp::Create {
                self.count_creation(parent, parent_path, txn.parent_cversion, header.zxid);
            }
            return Err(ErrorCode::NODE_EXISTS);
        }
        self.count_creation(parent, parent_path, txn.parent_cversion, header.zxid);
        let acl = self.acls.intern(&txn.acl);
        let stat = created_stat(header, Owner::of_new(header.session, txn.op, txn.ephemeral));
        let data = txn.data.as_deref();
        let id = self.attach(parent, name, data, acl, &stat);
        self.digest = self
            .digest
            .wrapping_add(self.cached_digest_of(id, &txn.path));
        self.quota_created(&txn.path, data.unwrap_or_default().len());
        changes.push(Change {
            kind: ChangeKind::Created,
            path: txn.path.clone(),
            acl: self.acl_of(id),
            parent_acl: self.acl_of(parent),
        });
        Ok(match txn.op {
            CreateOp::Create => Response::Path(txn.path.clone()),
            CreateOp::Create2 | CreateOp::Container | CreateOp::Ttl(_) => {
                Response::PathStat(txn.path.clone(), self.node(id).stat())
            }
        })
    }

    fn delete(
        &mut self,
        path: &str,
        zxid: Zxid,
        changes: &mut Vec<Change>,
    ) -> Result<(), ErrorCode> {
        let (parent_path, name) = path::split(path).ok_or(ErrorCode::NO_NODE)?;
        let parent = self
            .nodes
            .find(parent_path.as_bytes())
            .ok_or(ErrorCode::NO_NODE)?;
        self.count_deletion(parent, parent_path, zxid);
        let id = self
            .nodes
            .child(parent, name.as_bytes())
            .ok_or(ErrorCode::NO_NODE)?;
        // There are children only if a log is replayed over a fuzzy snapshot; the log will create
        // them again.
        while let Some(leaf) = self.first_leaf_below(id) {
            let path = self.path_of(leaf);
            self.remove_leaf(leaf, path, changes);
        }
        self.remove_leaf(id, path.to_owned(), changes);
        Ok(())
    }

    fn count_deletion(&mut self, parent: NodeId, parent_path: &str, zxid: Zxid) {
        if zxid > self.nodes.stat(parent).pzxid {
            self.update(parent, parent_path, |tree| {
                tree.nodes.set_pzxid(parent, zxid)
            });
        }
    }

    fn first_leaf_below(&self, id: NodeId) -> Option<NodeId> {
        let down =
            std::iter::successors(self.nodes.first_child(id), |id| self.nodes.first_child(*id));
        down.last()
    }

    fn remove_leaf(&mut self, id: NodeId, path: String, changes: &mut Vec<Change>) {
        self.before_change(id);
        let parent = self.nodes.parent(id).expect("the root is never removed");
        let (acl, parent_acl) = (self.acl_of(id), self.acl_of(parent));
        self.digest = self.digest.wrapping_sub(self.cached_digest_of(id, &path));
        self.unlist_owner(id);
        self.release_acl(self.nodes.acl(id));
        let bytes = self.nodes.data(id).unwrap_or_default().len();
        self.data_size -= (path.chars().count() + bytes) as i64;
        self.nodes.remove(id);
        self.content_hashes.remove(&id);
        self.quota_changed(&path, -1, -(bytes as i64));
        changes.push(Change {
            kind: ChangeKind::Deleted,
            path,
            acl,
            parent_acl,
        });
    }

    fn set_data(
        &mut self,
        header: &TxnHeader,
        path: &str,
        data: Option<&[u8]>,
        version: i32,
        changes: &mut Vec<Change>,
    ) -> Result<NodeId, ErrorCode> {
        let id = self.nodes.find(path.as_bytes()).ok_or(ErrorCode::NO_NODE)?;
        if self.write_data(header, id, path, data, version) {
            let acl = self.acl_of(id);
            changes.push(Change {
                kind: ChangeKind::DataChanged,
                path: path.to_owned(),
                parent_acl: AclList::clone(&acl),
                acl,
            });
        }
        Ok(id)
    }

    /// Applies a `setData` without the cost of its outcome.
    pub(in crate::replica) fn replay_set(
        &mut self,
        header: &TxnHeader,
        path: &str,
        data: Option<&[u8]>,
        version: i32,
    ) {
        if let Some(id) = self.nodes.find(path.as_bytes()) {
            self.write_data(header, id, path, data, version);
        }
    }

    /// Returns false if the node is newer than the transaction.
    fn write_data(
        &mut self,
        header: &TxnHeader,
        id: NodeId,
        path: &str,
        data: Option<&[u8]>,
        version: i32,
    ) -> bool {
        // For the configuration's node, `mzxid` is the version of the configuration, which may come
        // from another history.
        if header.zxid < self.nodes.stat(id).mzxid && path != path::CONFIG {
            return false;
        }
        let before = self.nodes.data(id).unwrap_or_default().len() as i64;
        let grown = data.unwrap_or_default().len() as i64 - before;
        self.update(id, path, |tree| {
            tree.nodes.set_data(id, data);
            if before >= CACHED_HASH_MIN_BYTES as i64 {
                tree.content_hashes.remove(&id);
            }
            tree.nodes
                .set_modified(id, version, header.zxid, header.time);
        });
        self.data_size += grown;
        self.quota_changed(path, 0, grown);
        true
    }

    fn set_acl(&mut self, zxid: Zxid, path: &str, acl: &AclList, version: i32) -> Outcome {
        let id = self.nodes.find(path.as_bytes()).ok_or(ErrorCode::NO_NODE)?;
        if zxid < self.nodes.stat(id).czxid {
            return Ok(Response::Stat(self.node(id).stat()));
        }
        self.replace_acl(id, acl);
        self.update(id, path, |tree| tree.nodes.set_aversion(id, version));
        Ok(Response::Stat(self.node(id).stat()))
    }

    fn replace_acl(&mut self, id: NodeId, acl: &AclList) {
        self.before_change(id);
        let new = self.acls.intern(acl);
        let old = self.nodes.set_acl(id, new);
        self.release_acl(old);
    }

    /// Deletes the nodes that are listed for a closing session, then any others that it owns.
    pub(crate) fn end_session(
        &mut self,
        session: SessionId,
        zxid: Zxid,
        listed: &[String],
        changes: &mut Vec<Change>,
    ) {
        for path in listed {
            let _already_gone = self.delete(path, zxid, changes);
        }
        let owned = self.ephemerals_of(session).map(|id| (self.path_of(id), id));
        let mut owned: Vec<_> = owned.collect();
        owned.sort();
        changes.reserve(owned.len());
        for (path, id) in owned {
            // Only a fuzzy snapshot has ephemeral nodes with children.
            let is_leaf = !self.nodes.is_vacant(id) && self.nodes.num_children(id) == 0;
            match self.nodes.parent(id).filter(|_| is_leaf) {
                Some(parent) => {
                    self.count_deletion(parent, path::parent(&path), zxid);
                    self.remove_leaf(id, path, changes);
                }
                None => drop(self.delete(&path, zxid, changes)),
            }
        }
    }
}

fn changed_path(txn: &Txn) -> Option<&[u8]> {
    match txn {
        Txn::Create(CreateTxn { path, .. })
        | Txn::Delete { path }
        | Txn::DeleteContainer { path }
        | Txn::SetData { path, .. }
        | Txn::Reconfig { path, .. }
        | Txn::SetAcl { path, .. } => Some(path.as_bytes()),
        Txn::CreateSession { .. }
        | Txn::CloseSession { .. }
        | Txn::Check { .. }
        | Txn::Multi(_)
        | Txn::Error { .. } => None,
    }
}

pub(super) fn created_stat(header: &TxnHeader, owner: Owner) -> StatPersisted {
    StatPersisted {
        czxid: header.zxid,
        mzxid: header.zxid,
        ctime: header.time,
        mtime: header.time,
        pzxid: header.zxid,
        ephemeral_owner: owner.encode(),
        ..StatPersisted::default()
    }
}

fn multi_result(txn: &Txn, outcome: Outcome) -> MultiResult {
    match (txn, outcome) {
        (_, Err(code)) => MultiResult::Error(code),
        (_, Ok(Response::Path(path))) => MultiResult::Create(path),
        (_, Ok(Response::PathStat(path, stat))) => MultiResult::Create2(path, stat),
        (_, Ok(Response::Stat(stat))) => MultiResult::SetData(stat),
        (Txn::Check { path, version }, Ok(_)) => click_house_txn::result_of_check(path, *version),
        (_, Ok(_)) => MultiResult::Delete,
    }
}
