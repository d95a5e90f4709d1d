//! The parts of requests that are more than a list of fields (docs/internals/protocol.md §1.5).

use bytes::{Bytes, BytesMut};

use super::OpCode;
use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::data::AclList;
use crate::record;
use crate::zxid::Zxid;

/// `create` and its variants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateRequest {
    /// `Create`, `Create2`, `CreateContainer`, `CreateTtl` or `CreateIfNotExists`.
    pub op: OpCode,
    /// The path from the client; a sequence number may be appended.
    pub path: String,
    /// The data, which may be null.
    pub data: Option<Bytes>,
    /// The ACL from the client, where `auth` is not expanded yet.
    pub acl: AclList,
    /// The create mode, see [`CreateMode`].
    pub flags: i32,
    /// The time to live in ms for `CreateTtl`, otherwise −1.
    pub ttl: i64,
}

impl CreateRequest {
    pub(super) fn read(op: OpCode, input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            op,
            path: input.read()?,
            data: input.read()?,
            acl: input.read()?,
            flags: input.read()?,
            ttl: match op {
                OpCode::CreateTtl => input.read()?,
                _ => -1,
            },
        })
    }

    pub(super) fn write(&self, out: &mut BytesMut) {
        self.path.write(out);
        self.data.write(out);
        self.acl.write(out);
        self.flags.write(out);
        if self.op == OpCode::CreateTtl {
            self.ttl.write(out);
        }
    }
}

/// The kinds of nodes, as `flags` of a create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreateMode {
    /// Stays until it is deleted.
    Persistent = 0,
    /// Is deleted with its session.
    Ephemeral = 1,
    /// Gets a sequence number.
    PersistentSequential = 2,
    /// Gets a sequence number and is deleted with its session.
    EphemeralSequential = 3,
    /// Is deleted after its last child.
    Container = 4,
    /// Is deleted if it is not changed for some time.
    PersistentTtl = 5,
    /// Gets a sequence number, and is deleted if it is not changed for some time.
    PersistentSequentialTtl = 6,
}

impl CreateMode {
    /// The mode with this number.
    #[must_use]
    pub fn from_flags(flags: i32) -> Option<Self> {
        Some(match flags {
            0 => Self::Persistent,
            1 => Self::Ephemeral,
            2 => Self::PersistentSequential,
            3 => Self::EphemeralSequential,
            4 => Self::Container,
            5 => Self::PersistentTtl,
            6 => Self::PersistentSequentialTtl,
            _ => return None,
        })
    }

    /// True if the name gets a sequence number.
    #[must_use]
    pub fn is_sequential(self) -> bool {
        matches!(
            self,
            Self::PersistentSequential | Self::EphemeralSequential | Self::PersistentSequentialTtl
        )
    }

    /// True if the node is deleted with its session.
    #[must_use]
    pub fn is_ephemeral(self) -> bool {
        matches!(self, Self::Ephemeral | Self::EphemeralSequential)
    }

    /// True if the node has a time to live.
    #[must_use]
    pub fn is_ttl(self) -> bool {
        matches!(self, Self::PersistentTtl | Self::PersistentSequentialTtl)
    }
}

record! {
    /// The watches of a client that has reconnected (`setWatches`).
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct SetWatches {
        /// The last zxid that the client has seen.
        pub relative_zxid: Zxid,
        /// From `getData`, or from `exists` on a node that existed.
        pub data: Vec<String>,
        /// From `exists` on a node that did not exist.
        pub exist: Vec<String>,
        /// From `getChildren`.
        pub child: Vec<String>,
    }
}
