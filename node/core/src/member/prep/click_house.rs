//! ClickHouse's checks and removals (docs/internals/protocol.md §1.12). A removal becomes a list of
//! deletes, which [`flatten`] puts into the multi around it.

use std::collections::BTreeSet;

use super::{Check, next_version};
use crate::proto::click_house_txn::removal;
use crate::proto::code::ErrorCode;
use crate::proto::data::{Stat, perms};
use crate::proto::txn::Txn;
use crate::replica::path;
use crate::replica::tree::Owner;

/// The size of a delete in a multi, without its path.
const DELETE_BYTES: usize = 12;

impl Check<'_> {
    pub(super) fn check_not_exists(
        &mut self,
        path: String,
        version: i32,
    ) -> Result<Txn, ErrorCode> {
        match self.check_version(path.clone(), version) {
            Ok(_) => Err(ErrorCode::NODE_EXISTS),
            Err(ErrorCode::NO_NODE | ErrorCode::BAD_VERSION) => Ok(Txn::Check { path, version: 0 }),
            Err(other) => Err(other),
        }
    }

    /// Compares with the stat as clients see it.
    pub(super) fn check_stat(
        &mut self,
        path: String,
        version: i32,
        wanted: &Stat,
    ) -> Result<Txn, ErrorCode> {
        path::validate(&path)?;
        let node = self.node(&path).ok_or(ErrorCode::NO_NODE)?;
        self.permit(&node, perms::READ)?;
        let (stat, children) = (node.stat, node.children as i32);
        let cversion = stat.cversion.wrapping_mul(2).wrapping_sub(children);
        let owner = match self.owner(&node) {
            Owner::Session(session) => session.0,
            Owner::Nobody | Owner::Container | Owner::Ttl(_) => 0,
        };
        let fields = [
            (wanted.czxid.0, stat.czxid.0),
            (wanted.mzxid.0, stat.mzxid.0),
            (wanted.pzxid.0, stat.pzxid.0),
            (wanted.ctime, stat.ctime),
            (wanted.mtime, stat.mtime),
            (wanted.ephemeral_owner, owner),
            (wanted.version.into(), stat.version.into()),
            (wanted.cversion.into(), cversion.into()),
            (wanted.aversion.into(), stat.aversion.into()),
            (wanted.data_length.into(), node.data_len as i64),
            (wanted.num_children.into(), children.into()),
        ];
        if fields
            .iter()
            .any(|(wanted, is)| *wanted != -1 && wanted != is)
        {
            return Err(ErrorCode::BAD_VERSION);
        }
        let version = next_version(stat.version, version)?;
        Ok(Txn::Check { path, version })
    }

    /// Each node needs the rights of its own `delete`. The caller undoes the earlier ones if that
    /// fails.
    pub(super) fn remove_recursive(&mut self, top: &str, limit: u32) -> Result<Txn, ErrorCode> {
        super::delete::deletable(top)?;
        if let Some(parent) = self.node(path::parent(top)) {
            self.permit(&parent, perms::DELETE)?;
        }
        let children_first = self.subtree(top, limit as usize)?.into_iter().rev();
        let deletes = children_first.map(|path| self.delete(path, -1));
        deletes.collect::<Result<_, _>>().map(Txn::Multi)
    }

    /// The paths at and below `top` once all proposals are applied. Fails with "not empty" if they
    /// are too many.
    fn subtree(&mut self, top: &str, limit: usize) -> Result<BTreeSet<String>, ErrorCode> {
        let (mut found, mut waiting) = (BTreeSet::new(), vec![top.to_owned()]);
        // The top, and the children of all that are found.
        let (mut expected, mut has_searched) = (1, false);
        self.spend(DELETE_BYTES)?;
        while let Some(path) = waiting.pop() {
            if let Some(node) = self.node(&path).filter(|_| !found.contains(&path)) {
                self.reach.admit_write(&path)?;
                expected += node.children;
                if expected > limit {
                    return Err(ErrorCode::NOT_EMPTY);
                }
                let applied = self.replica.tree().get(&path);
                for name in applied.iter().flat_map(|node| node.children()) {
                    self.spend(DELETE_BYTES + path.len() + 1 + name.len())?;
                    waiting.push(path::join(&path, &String::from_utf8_lossy(name)));
                }
                found.insert(path);
            }
            // Only the proposals have the others.
            if waiting.is_empty() && (1..expected).contains(&found.len()) && !has_searched {
                has_searched = true;
                self.spend(self.overlay.len())?;
                let mut proposed = self.overlay.changed_within(top);
                proposed.retain(|path| !found.contains(&**path));
                self.spend(proposed.iter().map(|it| DELETE_BYTES + it.len()).sum())?;
                waiting.extend(proposed.iter().map(|path| path.to_string()));
            }
        }
        Ok(found)
    }

    /// Limits both the work for a request and the size of its transaction, which Apache's servers
    /// must accept.
    fn spend(&mut self, bytes: usize) -> Result<(), ErrorCode> {
        self.added_bytes = self
            .added_bytes
            .checked_sub(bytes)
            .ok_or(ErrorCode::NOT_EMPTY)?;
        Ok(())
    }
}

/// Replaces each list of deletes by its record and its members. A multi that has failed keeps only
/// the records.
pub(super) fn flatten(txns: Vec<Txn>) -> Vec<Txn> {
    if !txns.iter().any(|txn| matches!(txn, Txn::Multi(_))) {
        return txns;
    }
    let has_failed = matches!(txns.last(), Some(Txn::Error { .. }));
    let mut flat = Vec::new();
    for txn in txns {
        match txn {
            Txn::Multi(_) if has_failed => flat.push(removal(0)),
            Txn::Multi(deletes) => {
                flat.push(removal(deletes.len()));
                flat.extend(deletes);
            }
            other => flat.push(other),
        }
    }
    flat
}
