//! Makes the reply to a list of children or a `multiRead` in pieces, if it is too long for one
//! step.
//!
//! Transactions may be applied between the pieces. The reply shows the tree as it was at the
//! beginning, and its watch is set then. So the caller must send it before all later events. A
//! replica has one long read at a time.

use std::collections::VecDeque;

use bytes::{BufMut, BytesMut};

use crate::jute::Jute;
use crate::limits::{self, Limit};
use crate::proto::client::click_house::Filter;
use crate::proto::client::{OpCode, ReplyHeader, Request, multi};
use crate::proto::code::ErrorCode;
use crate::proto::data::Stat;
use crate::replica::Replica;
use crate::replica::read::{Caller, Reply, TOO_LONG, needs_watches};
use crate::replica::tree::{Frozen, FrozenView, NodeId};
use crate::replica::watch::{ConnectionId, WatchKind, WatchTable, WatcherType};

/// A reply in progress.
#[derive(Debug)]
pub struct LongRead {
    header: ReplyHeader,
    op: OpCode,
    /// The results that are not finished.
    parts: VecDeque<Part>,
    /// The operations of a `multiRead`, if its errors name them.
    named: Vec<OpCode>,
    body: Pieces,
    /// The length of the body before the result in progress.
    finished_bytes: usize,
    /// The bytes that data and names may still take.
    room: usize,
    /// The watch that the connection did not have before. A refusal takes it back.
    watch: Option<(ConnectionId, String)>,
    reached: Option<Limit>,
}

/// A finished reply.
#[derive(Debug)]
pub struct LongReply {
    /// Its header.
    pub header: ReplyHeader,
    /// The whole frame, with its length and header. No piece is empty.
    pub pieces: Vec<BytesMut>,
    /// The limit for which all or some of the request was refused.
    pub reached: Option<Limit>,
}

#[derive(Debug)]
enum Part {
    Error(ErrorCode),
    Data(NodeId, Stat),
    /// A list that has not begun, with its first child.
    List(OpCode, Option<NodeId>, Stat),
    /// The rest of a list, from this child on, and the stat if one follows.
    Names(Option<NodeId>, Option<Stat>),
    /// A result that was made at the beginning, because stats and ACLs cannot be frozen.
    Made(OpCode, BytesMut),
}

impl LongRead {
    /// Checks the ACLs, sets the watch, and freezes the nodes. Always call [`end`](Self::end)
    /// afterwards.
    pub fn begin(
        replica: &mut Replica,
        watches: &mut WatchTable,
        caller: &Caller<'_>,
        xid: i32,
        request: &Request,
    ) -> Self {
        let room = caller
            .answer_bytes
            .min(limits::DETAILED_LIST_BYTES * replica.acl_scale);
        let (mut frozen, mut reply) = (Frozen::default(), Reply::new(replica, caller, room));
        let ops = match request {
            Request::MultiRead(ops) => &ops[..],
            one => std::slice::from_ref(one),
        };
        let part = |op| look_up(&mut reply, &mut frozen, op).unwrap_or_else(Part::Error);
        let parts: VecDeque<_> = ops.iter().map(part).collect();
        replica.tree.freeze(Some(frozen));
        let mut watch = None;
        if let Some(path) = request.path().filter(|_| needs_watches(request))
            && !matches!(parts.front(), Some(Part::Error(_)))
            && !watches.has_child_watch(caller.connection, path)
        {
            watches.add(caller.connection, path, WatchKind::Child);
            watch = Some((caller.connection, path.to_owned()));
        }
        let is_throttled = matches!(parts.back(), Some(Part::Error(ErrorCode::THROTTLED_OP)));
        let zxid = replica.last_zxid();
        Self {
            header: ReplyHeader { xid, zxid, err: 0 },
            op: request.op(),
            parts,
            named: Vec::new(),
            body: Pieces::default(),
            finished_bytes: 0,
            room: caller.answer_bytes,
            watch,
            reached: is_throttled.then_some(Limit::Acl),
        }
    }

    /// Gives errors the form that ClickHouse's client needs; see [`multi::name_errors`].
    pub fn name_errors(&mut self, request: &Request) {
        if let Request::MultiRead(ops) = request {
            self.named = ops.iter().map(Request::op).collect();
        }
    }

    /// Makes the next piece, and returns true if it was the last. `None` if the replica was
    /// replaced.
    pub fn step(&mut self, replica: &Replica) -> Option<bool> {
        let view = replica.tree().frozen_view()?;
        self.body.begin_piece();
        while !self.body.is_piece_full()
            && let Some(part) = self.parts.pop_front()
        {
            if !matches!(part, Part::Names(..)) {
                self.finished_bytes = self.body.len();
            }
            if self.write(view, part).is_none() {
                self.refuse_rest();
            }
        }
        Some(self.parts.is_empty())
    }

    /// The size of the reply so far.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.body.len()
    }

    /// Releases the frozen nodes. Returns the reply if its last piece was made.
    pub fn end(mut self, replica: &mut Replica, watches: &mut WatchTable) -> Option<LongReply> {
        replica.tree.freeze(None);
        if let Some((connection, path)) = &self.watch
            && self.header.err != 0
        {
            watches.remove(*connection, path, WatcherType::Children);
        }
        if self.op == OpCode::MultiRead {
            multi::END.write(&mut self.body.last);
        }
        let mut head = BytesMut::new();
        let len = i32::try_from(ReplyHeader::MIN_LEN + self.body.len()).ok()?;
        head.put_i32(len);
        self.header.write(&mut head);
        let pieces = [head]
            .into_iter()
            .chain(self.body.full)
            .chain([self.body.last]);
        self.parts.is_empty().then(|| LongReply {
            header: self.header,
            pieces: pieces.filter(|piece| !piece.is_empty()).collect(),
            reached: self.reached,
        })
    }

    /// Writes a part, and puts back what is left of it. `None` if the reply has no room for it.
    fn write(&mut self, view: FrozenView<'_>, part: Part) -> Option<()> {
        let (out, is_multi) = (&mut self.body.last, self.op == OpCode::MultiRead);
        match part {
            Part::Error(TOO_LONG) if self.reached != Some(Limit::Answer) => return None,
            Part::Error(code) if is_multi => match self.named.iter().nth_back(self.parts.len()) {
                Some(op) => multi::write_failure(*op, code, out),
                None => multi::write_error(code, out),
            },
            Part::Error(code) => self.header.err = code.0,
            Part::Data(id, stat) => {
                let data = view.data(id);
                let bytes = data.unwrap_or_default();
                self.room = self.room.checked_sub(bytes.len())?;
                if is_multi {
                    multi::write_success(OpCode::GetData, out);
                }
                out.reserve(4 + bytes.len() + Stat::MIN_LEN);
                out.put_i32(data.map_or(-1, |data| data.len() as i32));
                out.put_slice(bytes);
                stat.write(out);
            }
            Part::Made(op, bytes) => {
                self.room = self.room.checked_sub(bytes.len())?;
                if is_multi {
                    multi::write_success(op, out);
                }
                out.put_slice(&bytes);
            }
            Part::List(op, first, stat) => {
                if is_multi {
                    multi::write_success(op, out);
                }
                out.put_i32(stat.num_children);
                let stat = (op != OpCode::GetChildren).then_some(stat);
                self.parts.push_front(Part::Names(first, stat));
            }
            Part::Names(None, Some(stat)) => stat.write(out),
            Part::Names(None, None) => {}
            Part::Names(mut next, stat) => {
                while let Some(id) = next
                    && !self.body.is_piece_full()
                {
                    let name;
                    (name, next) = view.child(id);
                    self.room = self.room.checked_sub(4 + name.len())?;
                    self.body.last.put_i32(name.len() as i32);
                    self.body.last.put_slice(name);
                }
                self.parts.push_front(Part::Names(next, stat));
            }
        }
        Some(())
    }

    /// Replaces the result in progress and all later ones by errors.
    fn refuse_rest(&mut self) {
        let code = match self.op {
            OpCode::MultiRead => ErrorCode::THROTTLED_OP,
            _ => TOO_LONG,
        };
        self.body.truncate(self.finished_bytes);
        self.parts = (0..=self.parts.len()).map(|_| Part::Error(code)).collect();
        self.reached = Some(Limit::Answer);
    }
}

fn look_up(reply: &mut Reply<'_>, frozen: &mut Frozen, op: &Request) -> Result<Part, ErrorCode> {
    match op {
        Request::GetData { .. } => {
            let node = reply.node(op)?;
            frozen.data.insert(node.id());
            Ok(Part::Data(node.id(), node.stat()))
        }
        Request::GetChildren { .. }
        | Request::GetChildren2 { .. }
        | Request::FilteredList {
            filter: Filter::All,
            ..
        } => {
            let node = reply.node(op)?;
            frozen.lists.insert(node.id());
            Ok(Part::List(op.op(), node.first_child(), node.stat()))
        }
        _ => {
            let mut bytes = BytesMut::new();
            reply.answer(op)?.encode(&mut bytes);
            Ok(Part::Made(op.op(), bytes))
        }
    }
}

/// Bytes in several buffers. A single one would be copied whenever it grows, and freed only when
/// all is sent.
#[derive(Debug, Default)]
struct Pieces {
    full: Vec<BytesMut>,
    full_bytes: usize,
    last: BytesMut,
}

impl Pieces {
    fn len(&self) -> usize {
        self.full_bytes + self.last.len()
    }

    fn is_piece_full(&self) -> bool {
        self.last.len() >= limits::ANSWER_PIECE_BYTES
    }

    fn begin_piece(&mut self) {
        // The name that fills a piece should not double its buffer.
        let next = BytesMut::with_capacity(limits::ANSWER_PIECE_BYTES + limits::UNCOUNTED_BYTES);
        self.full_bytes += self.last.len();
        self.full.push(std::mem::replace(&mut self.last, next));
    }

    fn truncate(&mut self, len: usize) {
        while self.full_bytes > len
            && let Some(piece) = self.full.pop()
        {
            self.full_bytes -= piece.len();
            self.last = piece;
        }
        self.last.truncate(len - self.full_bytes);
    }
}
