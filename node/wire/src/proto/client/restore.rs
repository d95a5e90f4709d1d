//! The request with which the AdminServer or the superuser restores nodes
//! (docs/internals/protocol.md §1.11).

use bytes::{Bytes, BytesMut};

use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::code::ErrorCode;
use crate::proto::data::AclList;
use crate::zxid::Zxid;

/// One step in making a node like that of a snapshot. Unlike a client's write, it names the least
/// version that results. No step lowers a version, or touches an ephemeral node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restore {
    /// Comes before all changes. Until `End`, the end of the session or a new leader, no other
    /// restore runs and no node expires.
    Begin,
    /// Deletes a node without children.
    Delete,
    /// Creates an empty node with this ACL and this `ephemeralOwner`, which is no session. Its
    /// parent must be the root, or have the last ACL, which protects the name.
    Create(AclList, i64, AclList),
    /// The same with this data and its version, in one transaction. A leader of 0.6.0 takes it for
    /// `Create`, so only a walk that is repeated may use it.
    CreateWith(AclList, i64, AclList, Option<Bytes>, i32),
    /// Sets the data and its version, if the node has this ACL. Otherwise a client that has created
    /// the node just before could read it.
    Data(Option<Bytes>, i32, AclList),
    /// Sets the ACL and its version, if the node has the last ACL, and is empty or has this
    /// `mzxid`. Otherwise it could open data that a client has just written, or has kept from being
    /// deleted.
    Acl(AclList, i32, AclList, Zxid),
    /// Raises the number that the next sequential child gets.
    Sequence(i32),
    /// Ends all other sessions that exist when the restore first sends this. Fails with `NOT_EMPTY`
    /// until they are gone, so repeat it.
    EndSessions,
    /// Ends this session's restore, if it has one.
    End,
}

impl Restore {
    /// True if a step has failed with this code because a client has changed the node since it was
    /// compared.
    #[must_use]
    pub fn is_conflict(code: ErrorCode) -> bool {
        matches!(
            code,
            ErrorCode::NO_NODE
                | ErrorCode::NODE_EXISTS
                | ErrorCode::NOT_EMPTY
                | ErrorCode::NO_AUTH
                | ErrorCode::NO_CHILDREN_FOR_EPHEMERALS
        )
    }
}

impl Jute for Restore {
    const MIN_LEN: usize = 4;

    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        Ok(match input.read::<i32>()? {
            0 => Self::Delete,
            1 => match (input.read()?, input.read()?, input.read()?, input.left()) {
                (acl, owner, above, 0) => Self::Create(acl, owner, above),
                (acl, owner, above, _) => {
                    Self::CreateWith(acl, owner, above, input.read()?, input.read()?)
                }
            },
            2 => Self::Data(input.read()?, input.read()?, input.read()?),
            3 => Self::Acl(input.read()?, input.read()?, input.read()?, input.read()?),
            4 => Self::Sequence(input.read()?),
            5 => Self::Begin,
            6 => Self::EndSessions,
            7 => Self::End,
            other => {
                return Err(DecodeError::Value {
                    what: "the step of a restore",
                    value: other.into(),
                });
            }
        })
    }

    fn write(&self, out: &mut BytesMut) {
        fn all(fields: (i32, &impl Jute, &impl Jute, &AclList), out: &mut BytesMut) {
            fields.0.write(out);
            fields.1.write(out);
            fields.2.write(out);
            fields.3.write(out);
        }
        match self {
            Self::Delete => 0i32.write(out),
            Self::Create(acl, owner, above) => all((1, acl, owner, above), out),
            Self::CreateWith(acl, owner, above, data, version) => {
                all((1, acl, owner, above), out);
                data.write(out);
                version.write(out);
            }
            Self::Data(data, version, acl) => all((2, data, version, acl), out),
            Self::Acl(acl, version, before, mzxid) => {
                all((3, acl, version, before), out);
                mzxid.write(out);
            }
            Self::Sequence(next) => {
                4i32.write(out);
                next.write(out);
            }
            Self::Begin => 5i32.write(out),
            Self::EndSessions => 6i32.write(out),
            Self::End => 7i32.write(out),
        }
    }
}
