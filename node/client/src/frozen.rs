//! The operations that programs can name, frozen at the rows that the server's table had in 0.5.0.
//!
//! A program may `match` these enums without `_`, so they never get another variant. The server's
//! table in `node-wire` is free to grow, and the client works with that one inside. A later
//! operation reaches programs as a method of [`Client`](crate::Client).
//!
//! Our own programs are built with the server, and need no freeze. The feature `open` gives them
//! the conversion and `Client::request_open`. No promise covers it.

use bytes::{Bytes, BytesMut};
use node_wire::jute::{DecodeError, Reader};
use node_wire::proto::client::click_house::{Filter, Listing};
use node_wire::proto::client::{
    Activity, ClientInfo, LogPart, Names, Restore, SetWatches, SnapshotPart,
};
use node_wire::proto::code::ErrorCode;
use node_wire::proto::data::{Acl, AclList, Stat};
use node_wire::zxid::{ServerId, Zxid};

/// The server's types of the same names.
pub(crate) mod open {
    pub(crate) use node_wire::proto::client::multi::MultiResult;
    pub(crate) use node_wire::proto::client::{CreateRequest, OpCode, Request, Response};
}

/// A type of programs that has a counterpart in the server's table.
#[cfg_attr(
    not(feature = "open"),
    expect(unreachable_pub, reason = "that feature offers it")
)]
pub trait Frozen: Sized {
    /// The server's type.
    type Open;

    /// The same value for the server.
    fn thaw(self) -> Self::Open;

    /// `None` if it is, or contains, something that came after the freeze.
    fn freeze(open: Self::Open) -> Option<Self>;
}

/// Declares an enum, and converts it variant by variant. Only the conversion uses the names of a
/// tuple's parts.
macro_rules! frozen {
    ($(#[$meta:meta])* enum $name:ident { $(
        $variant:ident $(= $number:literal)?
            $(($($part:ident: $part_type:ty),*))? $({ $($field:ident: $field_type:ty),* })?,
    )* }) => {
        #[derive(Clone, Debug, PartialEq, Eq)]
        $(#[$meta])*
        pub enum $name { $(
            #[doc = concat!("See [the server's](open::", stringify!($name::$variant), ").")]
            $variant $(($($part_type),*))? $({ $($field: $field_type),* })? $(= $number)?,
        )* }

        impl Frozen for $name {
            type Open = open::$name;

            fn thaw(self) -> open::$name {
                match self { $(
                    Self::$variant $(($($part),*))? $({ $($field),* })? => open::$name::$variant
                        $(($($part.thaw()),*))? $({ $($field: $field.thaw()),* })?,
                )* }
            }

            #[allow(unreachable_patterns, reason = "the last arm is for rows that are yet to come")]
            fn freeze(open: open::$name) -> Option<Self> {
                Some(match open {
                    $(open::$name::$variant $(($($part),*))? $({ $($field),* })? => Self::$variant
                        $(($(Frozen::freeze($part)?),*))?
                        $({ $($field: Frozen::freeze($field)?),* })?,)*
                    _ => return None,
                })
            }
        }
    };
}

frozen! {
    /// The number of an operation on the wire.
    #[derive(Copy, PartialOrd, Ord, Hash)]
    #[repr(i32)]
    enum OpCode {
        CloseSession = -11,
        CreateSession = -10,
        Error = -1,
        Create = 1,
        Delete = 2,
        Exists = 3,
        GetData = 4,
        SetData = 5,
        GetAcl = 6,
        SetAcl = 7,
        GetChildren = 8,
        Sync = 9,
        Ping = 11,
        GetChildren2 = 12,
        Check = 13,
        Multi = 14,
        Create2 = 15,
        Reconfig = 16,
        CheckWatches = 17,
        RemoveWatches = 18,
        CreateContainer = 19,
        DeleteContainer = 20,
        CreateTtl = 21,
        MultiRead = 22,
        Auth = 100,
        SetWatches = 101,
        Sasl = 102,
        GetEphemerals = 103,
        GetAllChildrenNumber = 104,
        SetWatches2 = 105,
        AddWatch = 106,
        WhoAmI = 107,
        FilteredList = 500,
        CheckNotExists = 501,
        CreateIfNotExists = 502,
        RemoveRecursive = 503,
        CheckStat = 504,
        DetailedList = 506,
        Restore = 9001,
        ReadSnapshot = 9002,
        ReadLog = 9003,
        GetStoredStat = 9004,
        ShedClients = 9005,
        MoveLeader = 9006,
        Top = 9007,
        GetSomeChildren = 9008,
    }
}

frozen! {
    /// A request. [`op`](crate::op) makes the usual ones.
    #[expect(missing_docs, reason = "the fields are those of docs/reference/protocol.md §1.5")]
    enum Request {
        CreateSession { timeout_ms: i32 },
        CloseSession,
        Delete { path: String, version: i32 },
        Exists { path: String, watch: bool },
        GetData { path: String, watch: bool },
        SetData { path: String, data: Option<Bytes>, version: i32 },
        GetAcl { path: String },
        SetAcl { path: String, acl: AclList, version: i32 },
        GetChildren { path: String, watch: bool },
        Sync { path: String },
        Ping,
        GetChildren2 { path: String, watch: bool },
        Check { path: String, version: i32 },
        Reconfig {
            joining: Option<String>, leaving: Option<String>, new_members: Option<String>, from_config: i64
        },
        CheckWatches { path: String, watcher_type: i32 },
        RemoveWatches { path: String, watcher_type: i32 },
        DeleteContainer { path: String },
        Sasl { token: Option<Bytes> },
        GetEphemerals { prefix: Option<String> },
        GetAllChildrenNumber { path: String },
        SetWatches2 { watches: SetWatches, persistent: Vec<String>, recursive: Vec<String> },
        AddWatch { path: String, mode: i32 },
        WhoAmI,
        FilteredList { path: String, watch: bool, filter: Filter },
        CheckNotExists { path: String, version: i32 },
        RemoveRecursive { path: String, limit: i32 },
        CheckStat { path: String, version: i32, stat: Stat },
        DetailedList {
            path: String, watch: bool, filter: Filter, with_stats: bool, with_data: bool
        },
        Restore { path: String, step: Restore },
        ReadSnapshot { not_after: Zxid, offset: i64 },
        ReadLog { from: Zxid },
        GetStoredStat { path: String },
        ShedClients { count: i32, newest: bool },
        MoveLeader { to: ServerId },
        Top { window_ms: i32 },
        GetSomeChildren { path: String },
        Create(create: CreateRequest),
        Multi(writes: Vec<Self>),
        MultiRead(reads: Vec<Self>),
        SetWatches(watches: SetWatches),
        Auth { scheme: String, auth: Bytes },
    }
}

frozen! {
    /// The body of a successful reply.
    enum Response {
        Empty,
        Path(path: String),
        PathStat(path: String, stat: Stat),
        Stat(stat: Stat),
        Data(data: Option<Bytes>, stat: Stat),
        Acl(acl: Vec<Acl>, stat: Stat),
        Names(names: Names),
        NamesStat(names: Names, stat: Stat),
        Number(number: i32),
        Multi(results: Vec<MultiResult>),
        Code(code: ErrorCode),
        Clients(clients: Vec<ClientInfo>),
        Token(token: Option<Bytes>),
        Refusal(why: Option<String>),
        Snapshot(part: SnapshotPart),
        Log(part: LogPart),
        Top(activity: Activity),
        Listing(listing: Box<Listing>),
    }
}

frozen! {
    /// The result of one operation in a `multi` or `multiRead`.
    enum MultiResult {
        Create(path: String),
        Create2(path: String, stat: Stat),
        Delete,
        SetData(stat: Stat),
        Check,
        GetData(data: Option<Bytes>, stat: Stat),
        GetChildren(names: Names),
        Read(op: OpCode, response: Box<Response>),
        Error(code: ErrorCode),
        Failed(op: OpCode, code: ErrorCode),
    }
}

/// `create` and its variants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateRequest {
    /// `Create`, `Create2`, `CreateContainer`, `CreateTtl` or `CreateIfNotExists`.
    pub op: OpCode,
    /// The path, to which the server may append a sequence number.
    pub path: String,
    /// The data, which may be null.
    pub data: Option<Bytes>,
    /// The ACL.
    pub acl: AclList,
    /// The number of a [`CreateMode`](crate::CreateMode).
    pub flags: i32,
    /// The time to live in ms for `CreateTtl`, otherwise −1.
    pub ttl: i64,
}

impl Frozen for CreateRequest {
    type Open = open::CreateRequest;

    fn thaw(self) -> Self::Open {
        open::CreateRequest {
            op: self.op.thaw(),
            path: self.path,
            data: self.data,
            acl: self.acl,
            flags: self.flags,
            ttl: self.ttl,
        }
    }

    fn freeze(open: Self::Open) -> Option<Self> {
        Some(Self {
            op: OpCode::freeze(open.op)?,
            path: open.path,
            data: open.data,
            acl: open.acl,
            flags: open.flags,
            ttl: open.ttl,
        })
    }
}

impl<T: Frozen> Frozen for Vec<T> {
    type Open = Vec<T::Open>;

    fn thaw(self) -> Self::Open {
        self.into_iter().map(T::thaw).collect()
    }

    fn freeze(open: Self::Open) -> Option<Self> {
        open.into_iter().map(T::freeze).collect()
    }
}

impl Frozen for Box<Response> {
    type Open = Box<open::Response>;

    fn thaw(self) -> Self::Open {
        Box::new((*self).thaw())
    }

    fn freeze(open: Self::Open) -> Option<Self> {
        Response::freeze(*open).map(Self::new)
    }
}

/// Declares types that programs and the server have in common.
macro_rules! shared {
    ($($type:ty),*) => { $(
        impl Frozen for $type {
            type Open = Self;

            fn thaw(self) -> Self {
                self
            }

            fn freeze(open: Self) -> Option<Self> {
                Some(open)
            }
        }
    )* };
}

shared! {
    bool, i32, i64, String, Option<String>, Bytes, Option<Bytes>, Acl, AclList, Activity, ClientInfo,
    ErrorCode, Filter, Box<Listing>, LogPart, Names, Restore, ServerId, SetWatches, SnapshotPart,
    Stat, Zxid
}

impl OpCode {
    /// The operation with this number.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Self::freeze(open::OpCode::from_number(number)?)
    }

    /// The name of an operation in an error. One that came after the freeze has none of its own.
    pub(crate) fn of(op: open::OpCode) -> Self {
        Self::freeze(op).unwrap_or(Self::Error)
    }

    /// True if it is one of ClickHouse's operations.
    #[must_use]
    pub fn is_extension(self) -> bool {
        self.thaw().is_extension()
    }

    /// True if the operation goes through the leader.
    #[must_use]
    pub fn is_write(self) -> bool {
        self.thaw().is_write()
    }

    /// True if any client may send it as a separate request.
    #[must_use]
    pub fn is_client_request(self) -> bool {
        self.thaw().is_client_request()
    }

    /// True if the superuser may send it, and no other client.
    #[must_use]
    pub fn is_for_superuser(self) -> bool {
        self.thaw().is_for_superuser()
    }
}

/// These work on a copy, so that the encoding stands in one place. `Client` calls none of them.
impl Request {
    /// Decodes the body of a request. Bytes after the record are ignored, as Apache does.
    pub fn decode(op: OpCode, body: Bytes) -> Result<Self, DecodeError> {
        Self::read(op, &mut Reader::new(body))
    }

    /// Reads the body of a request from the front of `input`.
    pub fn read(op: OpCode, input: &mut Reader) -> Result<Self, DecodeError> {
        Self::freeze(open::Request::read(op.thaw(), input)?).ok_or_else(|| too_new(op))
    }

    /// Appends the body, as a client sends it.
    pub fn encode(&self, out: &mut BytesMut) {
        self.clone().thaw().encode(out);
    }

    /// The number of the operation.
    #[must_use]
    pub fn op(&self) -> OpCode {
        OpCode::of(self.clone().thaw().op())
    }

    /// True if it uses one of ClickHouse's extensions.
    #[must_use]
    pub fn is_extension(&self) -> bool {
        self.clone().thaw().is_extension()
    }

    /// The path of the one node that the request is about.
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
            _ => None,
        }
    }
}

impl Response {
    /// Decodes the body of a successful reply to `op`.
    pub fn decode(op: OpCode, body: Bytes) -> Result<Self, DecodeError> {
        Self::freeze(open::Response::decode(op.thaw(), body)?).ok_or_else(|| too_new(op))
    }

    /// Appends the body.
    pub fn encode(&self, out: &mut BytesMut) {
        self.clone().thaw().encode(out);
    }
}

fn too_new(op: OpCode) -> DecodeError {
    DecodeError::Value {
        what: "a multi with a later release's operation",
        value: op as i64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_operation_has_the_servers_number_and_path() {
        let ops = Vec::from_iter((-20..10_000).filter_map(OpCode::from_number));
        assert_eq!(ops.len(), 46);
        let mut with_path = 0;
        for op in ops {
            assert_eq!(op as i32, op.thaw() as i32);
            // A path, and zeros for whatever follows it.
            let body = Bytes::from([&b"\0\0\0\x02/a"[..], &[0; 200]].concat());
            let Ok(open) = open::Request::decode(op.thaw(), body.clone()) else {
                continue;
            };
            let request = Request::decode(op, body).unwrap();
            assert_eq!((request.op(), request.path()), (op, open.path()));
            with_path += usize::from(request.path().is_some());
            assert_eq!(request.thaw(), open);
        }
        assert!(with_path > 20, "{with_path}");
    }
}
