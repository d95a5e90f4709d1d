//! `create`, `create2`, `createContainer`, `createTTL` (docs/internals/protocol.md §2.2).

use super::Check;
use super::overlay::Node;
use crate::proto::click_house_txn;
use crate::proto::client::{CreateMode, CreateRequest, OpCode};
use crate::proto::code::ErrorCode;
use crate::proto::data::{StatPersisted, perms};
use crate::proto::txn::{CreateOp, CreateTxn, Txn};
use crate::replica::path;
use crate::replica::tree::{Owner, TTL_MS_MAX};

impl Check<'_> {
    /// Makes the checks in the same order as Apache, because the first one that fails is the
    /// answer.
    pub(super) fn create(&mut self, request: CreateRequest) -> Result<Txn, ErrorCode> {
        let mode = self.mode(&request)?;
        if self.is_local && mode.is_ephemeral() {
            return Err(ErrorCode::EPHEMERAL_ON_LOCAL_SESSION);
        }
        path::validate_roughly(&request.path)?;
        let acl = self.fix_up(request.acl)?;
        let parent = self.node(path::parent(&request.path));
        let mut parent = parent.ok_or(ErrorCode::NO_NODE)?;
        self.permit(&parent, perms::CREATE)?;
        let mut path = request.path;
        if mode.is_sequential() {
            path = path::with_sequence(&path, parent.stat.cversion);
            // With a number, the root of a subtree becomes its sibling.
            self.reach.admit_write(&path)?;
        }
        path::validate(&path)?;
        if self.node(&path).is_some() {
            return match request.op {
                OpCode::CreateIfNotExists => Ok(click_house_txn::found(path)),
                _ => Err(ErrorCode::NODE_EXISTS),
            };
        }
        if matches!(self.owner(&parent), Owner::Session(_)) {
            return Err(ErrorCode::NO_CHILDREN_FOR_EPHEMERALS);
        }
        let data_len = request.data.as_ref().map_or(0, |data| data.len());
        self.check_quota(&path, 1, data_len as i64)?;
        let op = match request.op {
            OpCode::Create2 => CreateOp::Create2,
            OpCode::CreateContainer => CreateOp::Container,
            OpCode::CreateTtl => CreateOp::Ttl(request.ttl),
            _ => CreateOp::Create,
        };
        let owner = Owner::of_new(self.session, op, mode.is_ephemeral());
        if let Owner::Session(_) = owner {
            self.add_ephemeral(&path)?;
        }
        self.count_extra(path::folder(&path), &parent.stat);

        parent.stat.cversion = parent.stat.cversion.wrapping_add(1);
        parent.stat.pzxid = self.stamp.zxid;
        parent.children += 1;
        let parent_cversion = parent.stat.cversion;
        self.put(path::parent(&path), Some(parent));
        let stat = StatPersisted {
            czxid: self.stamp.zxid,
            mzxid: self.stamp.zxid,
            pzxid: self.stamp.zxid,
            ctime: self.stamp.time,
            mtime: self.stamp.time,
            ephemeral_owner: owner.encode(),
            ..StatPersisted::default()
        };
        let node = Node {
            stat,
            children: 0,
            data_len,
            acl: acl.clone(),
        };
        self.count_created(&path, &node, owner);
        self.put(&path, Some(node));
        Ok(Txn::Create(CreateTxn {
            op,
            path,
            data: request.data,
            acl,
            ephemeral: matches!(owner, Owner::Session(_)),
            parent_cversion,
        }))
    }

    /// The kind of node, if it fits the operation.
    fn mode(&self, request: &CreateRequest) -> Result<CreateMode, ErrorCode> {
        let mode = CreateMode::from_flags(request.flags).ok_or(ErrorCode::BAD_ARGUMENTS)?;
        match request.op {
            OpCode::CreateTtl if !mode.is_ttl() => Err(ErrorCode::BAD_ARGUMENTS),
            OpCode::CreateIfNotExists if mode == CreateMode::Container => {
                Err(ErrorCode::BAD_ARGUMENTS)
            }
            _ if mode.is_ttl() && !self.settings.extended_types => Err(ErrorCode::UNIMPLEMENTED),
            _ if mode.is_ttl() && (1..=TTL_MS_MAX).contains(&request.ttl) => Ok(mode),
            _ if !mode.is_ttl() && request.ttl < 0 => Ok(mode),
            _ => Err(ErrorCode::BAD_ARGUMENTS),
        }
    }
}
