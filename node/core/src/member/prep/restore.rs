//! The steps of a restore. Each becomes an ordinary transaction, so Apache's servers can follow.

use bytes::Bytes;

use super::Check;
use super::overlay::Node;
use crate::proto::client::{CreateMode, CreateRequest, OpCode, Restore};
use crate::proto::code::ErrorCode;
use crate::proto::data::{AclList, StatPersisted};
use crate::proto::txn::Txn;
use crate::replica::path;
use crate::replica::tree::Owner;

impl Check<'_> {
    /// The administrator's rights were checked when the restore began. So neither ACLs nor quotas
    /// count.
    pub(super) fn restore(&mut self, path: String, step: Restore) -> Result<Txn, ErrorCode> {
        (self.settings.skip_acl, self.settings.enforce_quota) = (true, false);
        self.whole(|it| it.restore_step(path, step))
    }

    fn restore_step(&mut self, path: String, step: Restore) -> Result<Txn, ErrorCode> {
        // It may be a lock, and its holder would not notice.
        if let Some(Owner::Session(_)) = self.node(&path).map(|node| self.owner(&node)) {
            return Err(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS);
        }
        match step {
            Restore::Begin | Restore::EndSessions | Restore::End => Ok(Txn::Multi(Vec::new())),
            Restore::Delete => self.delete(path, -1),
            Restore::Create(acl, owner, above) => {
                self.create_below(&above, path, (acl, owner), Some(Bytes::new()))
            }
            Restore::CreateWith(acl, owner, above, data, 0) => {
                self.create_below(&above, path, (acl, owner), data)
            }
            // Only a set can name a version.
            Restore::CreateWith(acl, owner, above, data, version) => {
                let create = Restore::Create(acl.clone(), owner, above);
                let created = self.restore_step(path.clone(), create)?;
                let set = self.restore_step(path, Restore::Data(data, version, acl))?;
                Ok(Txn::Multi(vec![created, set]))
            }
            Restore::Data(data, version, acl) => {
                self.expect_acl(&path, &acl)?;
                self.pretend(&path, |stat| raise(&mut stat.version, version))?;
                self.set_data(path, data, -1)
            }
            Restore::Acl(acl, version, before, mzxid) => {
                let node = self.expect_acl(&path, &before)?;
                if node.data_len > 0 && node.stat.mzxid != mzxid {
                    return Err(ErrorCode::NO_AUTH);
                }
                self.pretend(&path, |stat| raise(&mut stat.aversion, version))?;
                self.take_as_stored(&acl);
                self.set_acl(path, acl, -1)
            }
            Restore::Sequence(next) => self.raise_sequence(&path, next),
        }
    }

    fn expect_acl(&self, path: &str, acl: &AclList) -> Result<Node, ErrorCode> {
        let node = self.node(path).ok_or(ErrorCode::NO_NODE)?;
        (node.acl == *acl).then_some(node).ok_or(ErrorCode::NO_AUTH)
    }

    /// Only a creation changes the number. So this creates a child and deletes it, in one
    /// transaction.
    fn raise_sequence(&mut self, parent: &str, next: i32) -> Result<Txn, ErrorCode> {
        let node = self.node(parent).ok_or(ErrorCode::NO_NODE)?;
        if !(0..next).contains(&node.stat.cversion) {
            return Ok(Txn::Multi(Vec::new()));
        }
        self.pretend(parent, |stat| stat.cversion = next - 1)?;
        let child = path::join(parent, &format!("restore-{}", self.stamp.zxid));
        let created = self.create_as_stored(child.clone(), (node.acl, 0), Some(Bytes::new()))?;
        Ok(Txn::Multi(vec![created, self.delete(child, -1)?]))
    }

    fn create_below(
        &mut self,
        above: &AclList,
        path: String,
        stored: (AclList, i64),
        data: Option<Bytes>,
    ) -> Result<Txn, ErrorCode> {
        if path::parent(&path) != "/" {
            self.expect_acl(path::parent(&path), above)?;
        }
        self.create_as_stored(path, stored, data)
    }

    fn create_as_stored(
        &mut self,
        path: String,
        (acl, owner): (AclList, i64),
        data: Option<Bytes>,
    ) -> Result<Txn, ErrorCode> {
        let (op, mode, ttl) = match Owner::decode(owner, self.settings.extended_types) {
            Owner::Nobody => (OpCode::Create, CreateMode::Persistent, -1),
            Owner::Container => (OpCode::CreateContainer, CreateMode::Container, -1),
            Owner::Ttl(ms) => (OpCode::CreateTtl, CreateMode::PersistentTtl, ms),
            Owner::Session(_) => return Err(ErrorCode::BAD_ARGUMENTS),
        };
        self.take_as_stored(&acl);
        self.create(CreateRequest {
            op,
            path,
            data,
            acl,
            flags: mode as i32,
            ttl,
        })
    }

    /// Changes the stat that the rest of this check sees. A version that is one less here comes out
    /// right in the transaction.
    fn pretend(
        &mut self,
        path: &str,
        change: impl FnOnce(&mut StatPersisted),
    ) -> Result<(), ErrorCode> {
        let mut node = self.node(path).ok_or(ErrorCode::NO_NODE)?;
        change(&mut node.stat);
        self.put(path, Some(node));
        Ok(())
    }

    /// Exempts a list from [`fix_up`](Self::fix_up). It may have a scheme that only the snapshot's
    /// server knew.
    fn take_as_stored(&mut self, acl: &AclList) {
        self.last_acl = Some((acl.clone(), acl.clone()));
    }
}

/// Makes the version after this one at least `next`. One that has wrapped around just counts on.
fn raise(version: &mut i32, next: i32) {
    if (0..next).contains(version) {
        *version = next - 1;
    }
}
