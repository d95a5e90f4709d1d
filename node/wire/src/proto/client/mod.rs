//! The client port: handshake, requests, replies and watch events
//! (docs/internals/protocol.md §1.3–§1.8).

mod backup;
pub mod click_house;
mod connect;
pub mod multi;
mod names;
mod operations;
mod request;
mod restore;
mod top;

use bytes::{BufMut, Bytes, BytesMut};

use super::code::ErrorCode;
use super::data::{Acl, Id, Stat};
use crate::jute::Jute;
use crate::record;
use crate::zxid::Zxid;
pub use backup::{LogPart, LogStart, SnapshotPart};
pub use connect::{ConnectRequest, ConnectResponse};
use multi::MultiResult;
pub use names::Names;
pub use operations::{Kind, OpCode, Request};
pub use request::{CreateMode, CreateRequest, SetWatches};
pub use restore::Restore;
pub use top::{Activity, Holder, Sample};

/// `xid` of a watch event.
pub const NOTIFICATION_XID: i32 = -1;
/// `xid` of a ping and of its answer.
pub const PING_XID: i32 = -2;

record! {
    /// The header of every request.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct RequestHeader {
        /// Chosen by the client and repeated in the reply.
        pub xid: i32,
        /// The number of the operation.
        pub op: i32,
    }
}

record! {
    /// The header of every reply and watch event.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct ReplyHeader {
        /// The request's `xid`, or one of the special ones.
        pub xid: i32,
        /// The last zxid applied when the reply was created.
        pub zxid: Zxid,
        /// An [`ErrorCode`].
        pub err: i32,
    }
}
fn put2<A: Jute, B: Jute>(a: &A, b: &B, out: &mut BytesMut) {
    a.write(out);
    b.write(out);
}

record! {
    /// An identity of the caller, as `whoAmI` shows it.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct ClientInfo {
        /// The scheme.
        pub scheme: String,
        /// The user's name within it.
        pub user: String,
    }
}

impl From<&Id> for ClientInfo {
    fn from(id: &Id) -> Self {
        let user = match id.scheme.as_str() {
            "digest" => id.id.split(':').next().unwrap_or_default().to_owned(),
            "ip" | "x509" | "sasl" => id.id.clone(),
            _ => String::new(),
        };
        Self {
            scheme: id.scheme.clone(),
            user,
        }
    }
}

/// The body of a successful reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// Only the header (delete, ping, auth, setWatches, …).
    Empty,
    /// `create`.
    Path(String),
    /// `create2` and its relatives.
    PathStat(String, Stat),
    /// `exists`, `setData`, `setACL`.
    Stat(Stat),
    /// `getData`, `reconfig`.
    Data(Option<Bytes>, Stat),
    /// `getACL`.
    Acl(Vec<Acl>, Stat),
    /// `getChildren`, `getEphemerals`.
    Names(Names),
    /// `getChildren2`.
    NamesStat(Names, Stat),
    /// `getAllChildrenNumber`.
    Number(i32),
    /// `multi`, `multiRead`.
    Multi(Vec<MultiResult>),
    /// `addWatch`, whose reply has a code even on success.
    Code(ErrorCode),
    /// `whoAmI`.
    Clients(Vec<ClientInfo>),
    /// `sasl`.
    Token(Option<Bytes>),
    /// `moveLeader`.
    Refusal(Option<String>),
    /// `readSnapshot`.
    Snapshot(SnapshotPart),
    /// `readLog`.
    Log(LogPart),
    /// `top`.
    Top(Activity),
    /// `detailedList`.
    Listing(Box<click_house::Listing>),
}

impl Response {
    /// Appends the body.
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Self::Empty => {}
            Self::Path(path) => path.write(out),
            Self::PathStat(path, stat) => put2(path, stat, out),
            Self::Stat(stat) => stat.write(out),
            Self::Data(data, stat) => put2(data, stat, out),
            Self::Acl(acl, stat) => put2(acl, stat, out),
            Self::Names(names) => names.write(out),
            Self::NamesStat(names, stat) => put2(names, stat, out),
            Self::Number(number) => number.write(out),
            Self::Multi(results) => results.write(out),
            Self::Code(code) => code.write(out),
            Self::Clients(clients) => clients.write(out),
            Self::Token(token) => token.write(out),
            Self::Refusal(why) => why.write(out),
            Self::Snapshot(part) => part.write(out),
            Self::Log(part) => part.write(out),
            Self::Top(activity) => activity.write(out),
            Self::Listing(listing) => listing.write(out),
        }
    }
}

/// Appends a complete reply frame: length, header, and the body if there is one.
pub fn write_reply(header: ReplyHeader, body: Option<&Response>, out: &mut BytesMut) {
    write_frame(out, |out| {
        header.write(out);
        if let Some(body) = body {
            body.encode(out);
        }
    });
}

/// Appends a frame: its length, then the bytes that `fill` appends.
#[inline]
pub fn write_frame(out: &mut BytesMut, fill: impl FnOnce(&mut BytesMut)) {
    let start = out.len();
    out.put_i32(0);
    fill(out);
    let len = u32::try_from(out.len() - start - 4).expect("a frame is shorter than 4 GiB");
    out[start..start + 4].copy_from_slice(&len.to_be_bytes());
}

/// The type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i32)]
pub enum EventType {
    /// The node was created.
    NodeCreated = 1,
    /// The node was deleted.
    NodeDeleted = 2,
    /// The node's data was set.
    NodeDataChanged = 3,
    /// A child was created or deleted.
    NodeChildrenChanged = 4,
}

/// SyncConnected, the only state that a server reports in an event.
pub const STATE_SYNC_CONNECTED: i32 = 3;

/// Appends the complete frame of a watch event (docs/internals/protocol.md §1.8). `zxid` is the
/// transaction's, or −1 for a change that the client missed.
pub fn write_event(zxid: Zxid, event: EventType, path: &str, out: &mut BytesMut) {
    write_frame(out, |out| {
        ReplyHeader {
            xid: NOTIFICATION_XID,
            zxid,
            err: 0,
        }
        .write(out);
        (event as i32).write(out);
        STATE_SYNC_CONNECTED.write(out);
        out.put_i32(i32::try_from(path.len()).expect("a path is shorter than a frame"));
        out.put_slice(path.as_bytes());
    });
}
