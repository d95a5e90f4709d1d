//! The table of all operations: everything that is known of each, in one place
//! (docs/internals/protocol.md §1.5).
//!
//! A new operation is a new row. It breaks no program, because `node-client` offers frozen enums of
//! its own.

use bytes::{Bytes, BytesMut};

use super::click_house::{Filter, Listing};
use super::{
    Activity, ClientInfo, CreateRequest, LogPart, Names, Response, Restore, SetWatches,
    SnapshotPart,
};
use crate::jute::{DecodeError, Jute, Reader};
use crate::proto::client::multi::{self, MultiResult};
use crate::proto::code::ErrorCode;
use crate::proto::data::{Acl, AclList, Stat};
use crate::zxid::{ServerId, Zxid};

/// The server that performs an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The server that the client is connected to.
    Read,
    /// The leader.
    Write,
}

/// Where clients may use an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    /// In a request of its own.
    Alone,
    /// In a request of its own, and in a `multi` or `multiRead`.
    Anywhere,
    /// Only in a `multi`.
    InMulti,
    /// In a request of its own, if the client is the superuser. Apache's servers do not know these.
    Superuser,
    /// Nowhere: only servers use it.
    Nowhere,
}

/// Declares the operations: number, kind, place, fields of the request, and body of the reply. The
/// requests of those under `others` are more than a record of fields, so they are written out here.
macro_rules! operations {
    (
        records { $(
            $(#[$doc:meta])* $name:ident = $number:literal: $kind:ident, $place:ident,
                $({ $($field:ident: $type:ty),* })? -> $reply:ident $(($($part:ty),*))?;
        )* }
        others { $($others:tt)* }
    ) => {
        op_codes! {
            $($(#[$doc])* $name = $number: $kind, $place, -> $reply $(($($part),*))?;)*
            $($others)*
        }

        /// A decoded request.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the fields are those of the records in docs/internals/protocol.md §1.5")]
        pub enum Request {
            $($(#[$doc])* $name $({ $($field: $type),* })?,)*
            /// `create` and its variants.
            Create(CreateRequest),
            /// Several writes, all or nothing.
            Multi(Vec<Self>),
            /// Several reads.
            MultiRead(Vec<Self>),
            /// Register watches again after a reconnect.
            SetWatches(SetWatches),
            /// Authenticate.
            Auth { scheme: String, auth: Bytes },
        }

        impl Request {
            /// Reads the body of a request from the front of `input`.
            pub fn read(op: OpCode, input: &mut Reader) -> Result<Self, DecodeError> {
                Ok(match op {
                    $(OpCode::$name => Self::$name $({ $($field: input.read()?),* })?,)*
                    OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl
                    | OpCode::CreateIfNotExists => {
                        Self::Create(CreateRequest::read(op, input)?)
                    }
                    OpCode::Multi => Self::Multi(multi::read_ops(input, Kind::Write)?),
                    OpCode::MultiRead => Self::MultiRead(multi::read_ops(input, Kind::Read)?),
                    OpCode::SetWatches => Self::SetWatches(input.read()?),
                    OpCode::Auth => {
                        let _type: i32 = input.read()?;
                        Self::Auth { scheme: input.read()?, auth: input.read()? }
                    }
                    OpCode::Error => {
                        return Err(DecodeError::Value { what: "the operation", value: -1 });
                    }
                })
            }

            /// Appends the body, as a client sends it.
            pub fn encode(&self, out: &mut BytesMut) {
                match self {
                    $(Self::$name $({ $($field),* })? => { $($($field.write(out);)*)? })*
                    Self::Create(create) => create.write(out),
                    Self::Multi(ops) | Self::MultiRead(ops) => multi::write_ops(ops, out),
                    Self::SetWatches(watches) => watches.write(out),
                    Self::Auth { scheme, auth } => {
                        0i32.write(out);
                        scheme.write(out);
                        auth.write(out);
                    }
                }
            }

            /// The number of the operation.
            #[must_use]
            pub fn op(&self) -> OpCode {
                match self {
                    $(Self::$name { .. } => OpCode::$name,)*
                    Self::Create(create) => create.op,
                    Self::Multi(_) => OpCode::Multi,
                    Self::MultiRead(_) => OpCode::MultiRead,
                    Self::SetWatches(_) => OpCode::SetWatches,
                    Self::Auth { .. } => OpCode::Auth,
                }
            }
        }
    };
}

/// Declares what all operations have, whatever their requests look like.
macro_rules! op_codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal: $kind:ident, $place:ident,
        -> $reply:ident $(($($part:ty),*))?;)*) => {
        /// The number of an operation on the wire and in the log.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i32)]
        pub enum OpCode { $($(#[$doc])* $name = $number,)* }

        impl OpCode {
            /// The operation with this number.
            #[must_use]
            pub fn from_number(number: i32) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            fn kind(self) -> Kind {
                match self { $(Self::$name => Kind::$kind,)* }
            }

            fn place(self) -> Place {
                match self { $(Self::$name => Place::$place,)* }
            }
        }

        impl Response {
            /// Decodes the body of a successful reply to `op`.
            pub fn decode(op: OpCode, body: Bytes) -> Result<Self, DecodeError> {
                let mut input = Reader::new(body);
                let response = Self::read(op, &mut input)?;
                input.end()?;
                Ok(response)
            }

            /// Reads such a body from the front of `input`.
            pub(super) fn read(op: OpCode, input: &mut Reader) -> Result<Self, DecodeError> {
                Ok(match op {
                    $(OpCode::$name => Self::$reply $(($(input.read::<$part>()?),*))?,)*
                })
            }
        }
    };
}

operations! {
    records {
        /// Create a session.
        CreateSession = -10: Write, Nowhere, { timeout_ms: i32 } -> Empty;
        /// Close the session.
        CloseSession = -11: Write, Alone, -> Empty;
        /// Delete a node.
        Delete = 2: Write, Anywhere, { path: String, version: i32 } -> Empty;
        /// Get a node's stat.
        Exists = 3: Read, Anywhere, { path: String, watch: bool } -> Stat(Stat);
        /// Get a node's data.
        GetData = 4: Read, Anywhere, { path: String, watch: bool } -> Data(Option<Bytes>, Stat);
        /// Set a node's data.
        SetData = 5: Write, Anywhere, { path: String, data: Option<Bytes>, version: i32 } -> Stat(Stat);
        /// Get an ACL.
        GetAcl = 6: Read, Alone, { path: String } -> Acl(Vec<Acl>, Stat);
        /// Set an ACL.
        SetAcl = 7: Write, Alone, { path: String, acl: AclList, version: i32 } -> Stat(Stat);
        /// List children.
        GetChildren = 8: Read, Anywhere, { path: String, watch: bool } -> Names(Names);
        /// Wait until this server has everything that the leader has committed.
        Sync = 9: Write, Alone, { path: String } -> Path(String);
        /// Keep the session alive.
        Ping = 11: Read, Alone, -> Empty;
        /// List children, with the stat.
        GetChildren2 = 12: Read, Anywhere, { path: String, watch: bool } -> NamesStat(Names, Stat);
        /// Check a version.
        Check = 13: Write, InMulti, { path: String, version: i32 } -> Empty;
        /// Change the ensemble's configuration.
        Reconfig = 16: Write, Alone, {
            joining: Option<String>, leaving: Option<String>, new_members: Option<String>, from_config: i64
        } -> Data(Option<Bytes>, Stat);
        /// Check if a watch exists.
        CheckWatches = 17: Read, Alone, { path: String, watcher_type: i32 } -> Empty;
        /// Remove a watch.
        RemoveWatches = 18: Read, Alone, { path: String, watcher_type: i32 } -> Empty;
        /// Delete an empty container.
        DeleteContainer = 20: Write, Nowhere, { path: String } -> Empty;
        /// A SASL token.
        Sasl = 102: Read, Alone, { token: Option<Bytes> } -> Token(Option<Bytes>);
        /// List the session's ephemeral nodes.
        GetEphemerals = 103: Read, Alone, { prefix: Option<String> } -> Names(Names);
        /// Count descendants.
        GetAllChildrenNumber = 104: Read, Alone, { path: String } -> Number(i32);
        /// Like `SetWatches`, but with persistent watches.
        SetWatches2 = 105: Read, Alone, {
            watches: SetWatches, persistent: Vec<String>, recursive: Vec<String>
        } -> Empty;
        /// Add a persistent watch. The reply has a code even on success.
        AddWatch = 106: Read, Alone, { path: String, mode: i32 } -> Code(ErrorCode);
        /// List the caller's identities.
        WhoAmI = 107: Read, Alone, -> Clients(Vec<ClientInfo>);
        /// List all children, the persistent ones or the ephemeral ones.
        FilteredList = 500: Read, Anywhere, { path: String, watch: bool, filter: Filter } -> NamesStat(Names, Stat);
        /// Check that there is no node of this version.
        CheckNotExists = 501: Write, Anywhere, { path: String, version: i32 } -> Empty;
        /// Delete a subtree, if it has at most `limit` nodes. The limit is unsigned.
        RemoveRecursive = 503: Write, Anywhere, { path: String, limit: i32 } -> Empty;
        /// Check a version, and all fields of a stat that are not −1.
        CheckStat = 504: Write, Anywhere, { path: String, version: i32, stat: Stat } -> Empty;
        /// Like `FilteredList`, with the stats or the data of the children.
        DetailedList = 506: Read, Anywhere, {
            path: String, watch: bool, filter: Filter, with_stats: bool, with_data: bool
        } -> Listing(Box<Listing>);
        /// Make a node more like that of a snapshot.
        Restore = 9001: Write, Superuser, { path: String, step: Restore } -> Empty;
        /// Get a part of a snapshot; see [`SnapshotPart`].
        ReadSnapshot = 9002: Read, Superuser, { not_after: Zxid, offset: i64 } -> Snapshot(SnapshotPart);
        /// Get committed transactions; see [`LogPart`].
        ReadLog = 9003: Read, Superuser, { from: Zxid } -> Log(LogPart);
        /// Get a node's stat with the stored `ephemeralOwner`, which tells containers and TTL
        /// nodes. Apache's servers do not know this.
        GetStoredStat = 9004: Read, Alone, { path: String } -> Stat(Stat);
        /// Let up to this many clients go, the oldest or the newest connections first. The reply
        /// has their number.
        ShedClients = 9005: Read, Superuser, { count: i32, newest: bool } -> Number(i32);
        /// Let this server, which must lead, hand over to a voter. The reply says why not, or is
        /// null if it has begun.
        MoveLeader = 9006: Read, Superuser, { to: ServerId } -> Refusal(Option<String>);
        /// Get samples of the recent requests, and go on taking them; see [`Activity`].
        Top = 9007: Read, Superuser, { window_ms: i32 } -> Top(Activity);
        /// List some children of a node that may have too many for one reply. Apache's servers do
        /// not know this.
        GetSomeChildren = 9008: Read, Alone, { path: String } -> Names(Names);
        /// Get a page of the journal of sessions, from the cursor 0 on. The reply has the next
        /// cursor, which is 0 at the end, and then lines of text.
        ReadSessions = 9009: Read, Superuser, { cursor: i64, since_ms: i64 } -> Token(Option<Bytes>);
    }
    others {
        /// A failed transaction (only in the log).
        Error = -1: Read, Nowhere, -> Empty;
        /// Create a node; the reply has its path.
        Create = 1: Write, Anywhere, -> Path(String);
        /// Create a node; the reply also has its stat.
        Create2 = 15: Write, Anywhere, -> PathStat(String, Stat);
        /// Create a container.
        CreateContainer = 19: Write, Anywhere, -> PathStat(String, Stat);
        /// Create a node with a time to live.
        CreateTtl = 21: Write, Anywhere, -> PathStat(String, Stat);
        /// Create a node, unless it exists.
        CreateIfNotExists = 502: Write, Anywhere, -> Path(String);
        /// Several writes, all or nothing.
        Multi = 14: Write, Alone, -> Multi(Vec<MultiResult>);
        /// Several reads.
        MultiRead = 22: Read, Alone, -> Multi(Vec<MultiResult>);
        /// Authenticate.
        Auth = 100: Read, Alone, -> Empty;
        /// Register watches again after a reconnect.
        SetWatches = 101: Read, Alone, -> Empty;
    }
}

impl Request {
    /// Decodes the body of a request. Bytes after the record are ignored, as Apache does.
    pub fn decode(op: OpCode, body: Bytes) -> Result<Self, DecodeError> {
        Self::read(op, &mut Reader::new(body))
    }

    /// The path of the one node that the request is about. Confinement rests on this, so the match
    /// names every operation.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        match self {
            Self::Create(CreateRequest { path, .. })
            | Self::Delete { path, .. }
            | Self::DeleteContainer { path }
            | Self::Exists { path, .. }
            | Self::GetData { path, .. }
            | Self::SetData { path, .. }
            | Self::GetAcl { path }
            | Self::GetStoredStat { path }
            | Self::GetSomeChildren { path }
            | Self::SetAcl { path, .. }
            | Self::GetChildren { path, .. }
            | Self::GetChildren2 { path, .. }
            | Self::GetAllChildrenNumber { path }
            | Self::Check { path, .. }
            | Self::AddWatch { path, .. }
            | Self::CheckWatches { path, .. }
            | Self::RemoveWatches { path, .. }
            | Self::FilteredList { path, .. }
            | Self::DetailedList { path, .. }
            | Self::CheckNotExists { path, .. }
            | Self::CheckStat { path, .. }
            | Self::RemoveRecursive { path, .. }
            | Self::Restore { path, .. } => Some(path),
            // These are about several nodes, each of which must be checked.
            Self::Multi(_)
            | Self::MultiRead(_)
            | Self::SetWatches(_)
            | Self::SetWatches2 { .. }
            | Self::GetEphemerals { .. }
            // Under confinement, these are the superuser's.
            | Self::Reconfig { .. }
            | Self::MoveLeader { .. }
            | Self::ReadSnapshot { .. }
            | Self::ReadLog { .. }
            | Self::ShedClients { .. }
            | Self::Top { .. }
            | Self::ReadSessions { .. }
            // These look at no node. A `sync` only repeats its path.
            | Self::Sync { .. }
            | Self::CreateSession { .. }
            | Self::CloseSession
            | Self::Ping
            | Self::Auth { .. }
            | Self::Sasl { .. }
            | Self::WhoAmI => None,
        }
    }

    /// True if it uses one of ClickHouse's extensions.
    #[must_use]
    #[inline]
    pub fn is_extension(&self) -> bool {
        let is_usual = |op: &Self| matches!(op, Self::GetData { .. } | Self::GetChildren { .. });
        match self {
            Self::Multi(ops) => ops.iter().any(|op| op.op().is_extension()),
            Self::MultiRead(ops) => !ops.iter().all(is_usual),
            one => one.op().is_extension(),
        }
    }
}

impl OpCode {
    /// True if it is one of ClickHouse's operations.
    #[must_use]
    #[inline]
    pub fn is_extension(self) -> bool {
        (500..600).contains(&(self as i32))
    }

    /// True if the operation goes through the leader.
    #[must_use]
    pub fn is_write(self) -> bool {
        self.kind() == Kind::Write
    }

    /// True if any client may send it as a separate request.
    #[must_use]
    pub fn is_client_request(self) -> bool {
        matches!(self.place(), Place::Alone | Place::Anywhere)
    }

    /// True if the superuser may send it, and no other client.
    #[must_use]
    pub fn is_for_superuser(self) -> bool {
        self.place() == Place::Superuser
    }

    /// True if a multi of this kind may contain it.
    pub(crate) fn fits_multi(self, kind: Kind) -> bool {
        self.kind() == kind && matches!(self.place(), Place::InMulti | Place::Anywhere)
    }
}
