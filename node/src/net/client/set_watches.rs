//! Splits a large `setWatches`, so that others are served in between. Java's client does the same
//! before it sends one.
//!
//! Watches that are out of a client's reach are held back until it logs in. Then they are set, and
//! it gets the events that it has missed. Those that only an ACL silences wait in the table of
//! watches, and are checked again at the same moment.

use std::collections::VecDeque;
use std::pin::pin;

use bytes::{BufMut, Bytes, BytesMut};
use node_core::limits::LARGE_REQUEST_BYTES;
use node_core::proto::client::OpCode;
use node_core::proto::data::Id;
use node_core::replica::{Replica, read};

use super::Task;
use crate::net::request::OneRequest;
use crate::threads;

/// The watches that a connection has asked for, and may not have with the identities that it had
/// then.
#[derive(Default)]
pub(super) struct HeldBack {
    /// Frames of `setWatches2`, each with the number of those identities. A connection never loses
    /// one.
    frames: VecDeque<(usize, Bytes)>,
    /// The memory that they take.
    pub(super) bytes: usize,
    /// The number of identities when the table was last told of a login. `None` until the client
    /// restores watches.
    known_ids: Option<usize>,
    /// True if the table may have silenced watches that are due for a check.
    may_be_due: bool,
}

impl HeldBack {
    /// Keeps what a frame of `setWatches` has out of the client's reach. Ignores other operations.
    pub(super) fn note(&mut self, replica: &Replica, ids: &[Id], op: OpCode, frame: &Bytes) {
        if !matches!(op, OpCode::SetWatches | OpCode::SetWatches2) {
            return;
        }
        self.known_ids.get_or_insert(ids.len());
        self.may_be_due = true;
        if let Some(rest) = read::out_of_reach(replica, ids, op, frame.slice(8..)) {
            let mut kept = BytesMut::from(&frame[..8]);
            rest.encode(&mut kept);
            self.bytes += ENTRY_BYTES + kept.len();
            self.frames
                .push_back((ids.len(), Bytes::copy_from_slice(&kept)));
        }
    }
}

impl Task {
    /// True if the client has logged in since some of its watches were held back or silenced.
    pub(super) fn has_watches_to_resume(&mut self) -> bool {
        let held = &mut self.held_back;
        let Some(known_ids) = held.known_ids else {
            return false;
        };
        let (id, ids) = (self.connection.id, self.connection.ids.lock().len());
        if known_ids < ids {
            self.shared.watches.lock().check_again(id);
            (held.known_ids, held.may_be_due) = (Some(ids), true);
        }
        held.may_be_due = held.may_be_due && self.shared.watches.lock().has_due(id);
        let has_frame = held.frames.front().is_some_and(|(then, _)| *then < ids);
        (held.may_be_due || has_frame) && self.shared.serves(&self.connection)
    }

    /// Tries some of them again. `None` if the connection is to close.
    pub(super) async fn resume_watches(&mut self) -> Option<()> {
        let _first = self
            .in_line(pin!(threads::join_low_priority_queue()))
            .await?;
        let began = self.in_line(pin!(threads::join_round())).await?;
        let (ids, op) = (self.connection.ids.lock().clone(), OpCode::SetWatches2);
        let replica = self.shared.replica.read();
        let mut request = OneRequest {
            connection: &self.connection,
            shared: &self.shared,
            outbox: &mut self.connection.outbox.lock(),
            ids: &ids,
            watches: None,
        };
        if self.held_back.may_be_due {
            request.check_due_watches(&replica);
        } else {
            let (_, frame) = self.held_back.frames.pop_front()?;
            self.held_back.bytes -= ENTRY_BYTES + frame.len();
            self.held_back.note(&replica, &ids, op, &frame);
            request.read_part(op, frame, &replica).ok()?;
        }
        threads::count_costly(began.elapsed());
        Some(())
    }
}

/// The memory for a frame besides its bytes, with the spare room of the queue.
const ENTRY_BYTES: usize = 2 * size_of::<(usize, Bytes)>();

/// The bytes before the lists of paths: xid, operation and zxid.
const HEAD: usize = 16;

/// The number of the last part of a frame.
pub(super) fn last_part(frame: &[u8]) -> usize {
    frame.len() / LARGE_REQUEST_BYTES
}

/// A frame with only the paths that begin in this part of the whole one. `None` if the frame is not
/// a large, valid `setWatches`.
pub(super) fn part(op: OpCode, frame: &[u8], part: usize) -> Option<Bytes> {
    let lists = match op {
        _ if last_part(frame) == 0 => return None,
        OpCode::SetWatches => 3,
        OpCode::SetWatches2 => 5,
        _ => return None,
    };
    // −1 stands for null.
    let length = |at: usize| match i32::from_be_bytes(*frame.get(at..)?.first_chunk()?) {
        -1 => Some(0),
        length => usize::try_from(length).ok(),
    };
    let (mut out, mut at) = (frame[..HEAD].to_vec(), HEAD);
    for _ in 0..lists {
        let (count, mut paths) = (length(at)?, Vec::new());
        at += 4;
        for _ in 0..count {
            let path = frame.get(at..at + 4 + length(at)?)?;
            if at / LARGE_REQUEST_BYTES == part {
                paths.push(path);
            }
            at += path.len();
        }
        out.put_u32(paths.len() as u32);
        out.extend(paths.concat());
    }
    Some(out.into())
}
