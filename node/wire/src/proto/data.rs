//! Records shared by requests, transactions and snapshots (docs/internals/protocol.md §1.5).

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use bytes::{Bytes, BytesMut};

use crate::jute::{self, DecodeError, Jute, Reader};
use crate::record;
use crate::zxid::{SessionId, Zxid};

/// Permission bits of an ACL entry.
pub mod perms {
    /// Read data and list children.
    pub const READ: i32 = 1;
    /// Set data.
    pub const WRITE: i32 = 2;
    /// Create children.
    pub const CREATE: i32 = 4;
    /// Delete children.
    pub const DELETE: i32 = 8;
    /// Set the ACL.
    pub const ADMIN: i32 = 16;
    /// All permissions.
    pub const ALL: i32 = 31;
    /// The letter of each permission, in the order of zkCli.
    pub const LETTERS: [(char, i32); 5] = [
        ('c', CREATE),
        ('d', DELETE),
        ('r', READ),
        ('w', WRITE),
        ('a', ADMIN),
    ];
}

record! {
    /// The identity of a client: an authentication scheme and a name within it.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub struct Id {
        /// `world`, `ip`, `digest`, `auth`, `super`, …
        pub scheme: String,
        /// The name, as the scheme writes it.
        pub id: String,
    }
}

impl Id {
    /// Its size in a record, in bytes.
    #[must_use]
    #[inline]
    pub fn encoded_len(&self) -> usize {
        8 + self.scheme.len() + self.id.len()
    }
}

record! {
    /// One entry of an access control list.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub struct Acl {
        /// Bits of [`perms`].
        pub perms: i32,
        /// The identity that gets them.
        pub id: Id,
    }
}

/// An access control list. Nodes that have the same one share it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AclList(Arc<[Acl]>);

/// The list of nearly all nodes, and its bytes.
static OPEN: LazyLock<(AclList, Bytes)> = LazyLock::new(|| {
    let open = vec![Acl::open()];
    let bytes = jute::encode(&open);
    (open.into(), bytes)
});

impl AclList {
    /// The list that gives all permissions to everyone.
    #[must_use]
    pub fn open() -> Self {
        OPEN.0.clone()
    }

    /// True if dropping this frees nothing.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

impl Deref for AclList {
    type Target = [Acl];
    #[inline]
    fn deref(&self) -> &[Acl] {
        &self.0
    }
}

impl Borrow<[Acl]> for AclList {
    fn borrow(&self) -> &[Acl] {
        &self.0
    }
}

impl From<Vec<Acl>> for AclList {
    fn from(list: Vec<Acl>) -> Self {
        Self(list.into())
    }
}

impl FromIterator<Acl> for AclList {
    fn from_iter<I: IntoIterator<Item = Acl>>(list: I) -> Self {
        Self(list.into_iter().collect())
    }
}

/// Encoded like a vector. An open list is recognized by its bytes, and not rebuilt.
impl Jute for AclList {
    const MIN_LEN: usize = 4;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        let (open, bytes) = &*OPEN;
        if input.skip(bytes) {
            return Ok(open.clone());
        }
        input.read::<Vec<Acl>>().map(Self::from)
    }
    fn write(&self, out: &mut BytesMut) {
        self.0.write(out);
    }
}

impl Acl {
    /// All permissions for everyone.
    #[must_use]
    pub fn open() -> Self {
        Self {
            perms: perms::ALL,
            id: Id {
                scheme: "world".into(),
                id: "anyone".into(),
            },
        }
    }
}

record! {
    /// The metadata of a znode, as clients see it.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Stat {
        /// The transaction that created the node.
        pub czxid: Zxid,
        /// The transaction that last set its data.
        pub mzxid: Zxid,
        /// The time of its creation, in ms since 1970 by the leader's clock.
        pub ctime: i64,
        /// The time at which its data was last set.
        pub mtime: i64,
        /// The number of changes of the data.
        pub version: i32,
        /// The number of creations and deletions of children.
        pub cversion: i32,
        /// The number of changes of the ACL.
        pub aversion: i32,
        /// The session that owns an ephemeral node, otherwise 0.
        pub ephemeral_owner: i64,
        /// The size of the data in bytes.
        pub data_length: i32,
        /// The number of direct children.
        pub num_children: i32,
        /// The transaction that last created or deleted a child.
        pub pzxid: Zxid,
    }
}

record! {
    /// A node's stat as a snapshot stores it. `cversion` counts creations only.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct StatPersisted {
        /// See [`Stat::czxid`].
        pub czxid: Zxid,
        /// See [`Stat::mzxid`].
        pub mzxid: Zxid,
        /// See [`Stat::ctime`].
        pub ctime: i64,
        /// See [`Stat::mtime`].
        pub mtime: i64,
        /// See [`Stat::version`].
        pub version: i32,
        /// The number of children ever created.
        pub cversion: i32,
        /// See [`Stat::aversion`].
        pub aversion: i32,
        /// The owner's session, or an encoded kind (container, TTL).
        pub ephemeral_owner: i64,
        /// See [`Stat::pzxid`].
        pub pzxid: Zxid,
    }
}

record! {
    /// A session and its negotiated timeout, as in snapshots and PING.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct SessionTimeout {
        /// The session.
        pub session: SessionId,
        /// The timeout in ms.
        pub timeout_ms: i32,
    }
}
