//! The fast path for the most common reads: straight from the bytes of the request to those of the
//! reply.

use bytes::{BufMut, BytesMut};

use super::list;
use crate::jute::Jute;
use crate::limits;
use crate::proto::client::{OpCode, ReplyHeader, write_frame};
use crate::proto::code::ErrorCode;
use crate::proto::data::{Id, perms};
use crate::replica::tree::Node;
use crate::replica::watch::WatchKind;
use crate::replica::{Replica, click_house};
use crate::zxid::Zxid;

/// Answers a request frame (without its length) that reads one node and sets no watch, by appending
/// the whole reply to `out`. Returns false, with nothing appended, for any other request and for a
/// long list; use [`read`](super::read) for those.
pub fn read_plainly(replica: &Replica, ids: &[Id], frame: &[u8], out: &mut BytesMut) -> bool {
    PlainRead::look_up(replica, ids, frame).is_some_and(|it| !it.watches && it.write(out))
}

/// An `exists`, `getData` or list, and what it has found.
pub struct PlainRead<'a> {
    /// The request's number.
    pub xid: i32,
    /// Its operation.
    pub op: OpCode,
    /// Its path.
    pub path: &'a str,
    /// The node, if the client may read it.
    pub node: Result<Node<'a>, ErrorCode>,
    watches: bool,
    zxid: Zxid,
}

impl<'a> PlainRead<'a> {
    /// Looks for the node of a request frame (without its length). `None` for other requests, and
    /// for a long list.
    #[inline]
    #[must_use]
    pub fn look_up(replica: &'a Replica, ids: &[Id], frame: &'a [u8]) -> Option<Self> {
        let (xid, op, path, watches) = parse(frame)?;
        if click_house::setting(replica, path).is_some() {
            return None;
        }
        let node = replica.tree().get(path);
        // A long list may turn out to be too long only at its end, and would then be made twice.
        if is_list(op) && node.is_some_and(|node| node.num_children() > limits::LONG_LIST) {
            return None;
        }
        let reach = replica.reach(ids);
        let node = match node {
            _ if !reach.may_read(path) => Err(ErrorCode::NO_AUTH),
            None => Err(ErrorCode::NO_NODE),
            Some(node) if !reach.permits(node, perms::READ) => Err(ErrorCode::NO_AUTH),
            Some(node) => Ok(node),
        };
        Some(Self {
            xid,
            op,
            path,
            node,
            watches,
            zxid: replica.last_zxid(),
        })
    }

    /// The watch that the caller must set on the path once it has the reply, and before it lets go
    /// of the replica.
    #[inline]
    #[must_use]
    pub fn watch(&self) -> Option<WatchKind> {
        match self.node {
            _ if !self.watches => None,
            Ok(_) if is_list(self.op) => Some(WatchKind::Child),
            Ok(_) => Some(WatchKind::Data),
            Err(code) => {
                (self.op == OpCode::Exists && code == ErrorCode::NO_NODE).then_some(WatchKind::Data)
            }
        }
    }

    /// The node, if the body of the reply takes longer to make than to look up among those that
    /// were made before.
    #[inline]
    #[must_use]
    pub fn large_node(&self) -> Option<Node<'a>> {
        self.node.ok().filter(|node| match self.op {
            OpCode::GetData => node.data().unwrap_or_default().len() >= limits::SHARED_REPLY_BYTES,
            op => is_list(op) && node.num_children() >= limits::SHARED_REPLY_CHILDREN,
        })
    }

    /// Appends the whole reply. Returns false, with nothing appended, if it is a list that is too
    /// long.
    #[inline]
    pub fn write(&self, out: &mut BytesMut) -> bool {
        let sent = self
            .node
            .as_ref()
            .ok()
            .filter(|_| self.op == OpCode::GetData);
        out.reserve(96 + sent.and_then(Node::data).unwrap_or_default().len());
        let (start, mut fits) = (out.len(), true);
        write_frame(out, |out| {
            self.header().write(out);
            fits = self.write_body(out).is_some();
        });
        if !fits {
            // Truncating would keep megabytes that no limit counts, until the client reads its
            // answers.
            *out = BytesMut::from(&out[..start]);
        }
        fits
    }

    /// Appends the part of the reply that comes before a body of this length, and is this client's
    /// own.
    pub fn write_head(&self, body_bytes: usize, out: &mut BytesMut) {
        out.put_u32((ReplyHeader::MIN_LEN + body_bytes) as u32);
        self.header().write(out);
    }

    /// Appends the rest, which is the same for all who may read the node. `None` if it is a list
    /// that is too long.
    #[inline]
    pub fn write_body(&self, out: &mut BytesMut) -> Option<()> {
        let Ok(node) = &self.node else {
            return Some(());
        };
        if self.op == OpCode::GetData {
            let data = node.data();
            out.put_i32(data.map_or(-1, |data| data.len() as i32));
            out.put_slice(data.unwrap_or_default());
        } else if is_list(self.op) {
            out.put_i32(node.num_children() as i32);
            list(node, limits::LIST_BYTES, |name| {
                out.put_i32(name.len() as i32);
                out.put_slice(name);
            })?;
        }
        if self.op != OpCode::GetChildren {
            node.stat().write(out);
        }
        Some(())
    }

    #[inline]
    fn header(&self) -> ReplyHeader {
        ReplyHeader {
            xid: self.xid,
            zxid: self.zxid,
            err: self.node.as_ref().err().map_or(0, |code| code.0),
        }
    }
}

/// The xid, operation, path and watch flag of a request whose body is a possible path and that
/// flag.
#[inline]
fn parse(frame: &[u8]) -> Option<(i32, OpCode, &str, bool)> {
    let (xid, rest) = frame.split_first_chunk()?;
    let (op, rest) = rest.split_first_chunk()?;
    let (len, rest) = rest.split_first_chunk()?;
    let op = match i32::from_be_bytes(*op) {
        EXISTS => OpCode::Exists,
        GET_DATA => OpCode::GetData,
        GET_CHILDREN => OpCode::GetChildren,
        GET_CHILDREN2 => OpCode::GetChildren2,
        _ => return None,
    };
    let len = usize::try_from(i32::from_be_bytes(*len)).ok()?;
    let (path, &[watch @ (0 | 1)]) = rest.split_at_checked(len)? else {
        return None;
    };
    if path.contains(&0) {
        return None;
    }
    let path = std::str::from_utf8(path).ok()?;
    Some((i32::from_be_bytes(*xid), op, path, watch == 1))
}

fn is_list(op: OpCode) -> bool {
    matches!(op, OpCode::GetChildren | OpCode::GetChildren2)
}

const EXISTS: i32 = OpCode::Exists as i32;
const GET_DATA: i32 = OpCode::GetData as i32;
const GET_CHILDREN: i32 = OpCode::GetChildren as i32;
const GET_CHILDREN2: i32 = OpCode::GetChildren2 as i32;
