//! Answers a read in pieces, and lets others go on in between.
//!
//! The connection sends nothing meanwhile. So the reply can take its place in the outbox
//! afterwards: behind the events for changes that it shows, and before those for later ones.
//! Connections take turns, so that their unfinished replies do not fill the memory.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bytes::BytesMut;
use node_core::jute::Reader;
use node_core::limits;
use node_core::proto::client::{OpCode, Request, RequestHeader};
use node_core::replica::long_read::{LongRead, LongReply};
use node_core::replica::read::Caller;

use super::{LISTEN_PAUSE, Task, sleep};
use crate::clients::memory::Part;
use crate::clients::outbox::Unsent;
use crate::metrics::tally::Reads;
use crate::net::request::{path_of, refuse_large_reply, report_refusal};
use crate::threads;

/// How often a reply waits in vain for other clients to read theirs. Then it goes on, and the limit
/// closes those that hold the most.
const FUTILE_WAITS: usize = 5;

impl Task {
    /// Answers the read in the next whole frame, or leaves it there if the server may not answer
    /// now. `None` if the connection must end.
    pub(super) async fn long_read(&mut self) -> Option<()> {
        let (shared, asked) = (self.shared.clone(), Instant::now());
        let _only = self.in_line(pin!(shared.turns.long_reads.lock())).await?;
        let first = self
            .in_line(pin!(threads::join_low_priority_queue()))
            .await?;
        let began = self.in_line(pin!(threads::join_round())).await?;
        let mut input = Reader::new(self.copy_frame());
        let RequestHeader { xid, op } = input.read().ok()?;
        let request = Request::read(OpCode::from_number(op)?, &mut input).ok()?;
        let Some((earlier, mut read)) = self.begin(xid, &request) else {
            return Some(());
        };
        if self.connection.outbox.lock().is_for_click_house {
            read.name_errors(&request);
        }
        threads::count_costly(began.elapsed());
        shared.metrics.counted.turn.time(began.elapsed());
        drop(first);
        let made = self.make_pieces(&mut read, bytes_of(&earlier)).await;
        let reply = read.end(&mut shared.replica.write(), &mut shared.watches.lock());
        let Some(mut reply) = made.and(reply) else {
            // Later events must not arrive without the earlier ones.
            self.connection.discard();
            return None;
        };
        let bytes_max = shared.config.sessions.multi_read.bytes_max;
        if request.op() == OpCode::MultiRead && bytes_of(&reply.pieces) > bytes_max {
            let mut refusal = BytesMut::new();
            refuse_large_reply(&shared, &self.connection, reply.header, &mut refusal);
            (reply.pieces, reply.reached) = (vec![refusal], None);
        }
        self.skip_frame();
        self.count_reply(&request, &reply, asked);
        self.count_buffers(&Unsent::default());
        let mut outbox = self.connection.outbox.lock();
        outbox.put_first(earlier.into_iter().chain(reply.pieces));
        shared
            .memory
            .note(&self.connection.held, Part::Outbox, outbox.waiting());
        Some(())
    }

    /// Also takes out the frames that come before the reply. `None` if the server may not answer
    /// now.
    fn begin(&self, xid: i32, request: &Request) -> Option<(Vec<BytesMut>, LongRead)> {
        let (shared, connection) = (&self.shared, &self.connection);
        let ids = connection.ids.lock().clone();
        let caller = Caller {
            connection: connection.id,
            session: connection.session(),
            ids: &ids,
            answer_bytes: shared.answer_bytes(),
        };
        let mut replica = shared.replica.write();
        let earlier = {
            let mut outbox = connection.outbox.lock();
            let may_answer = !outbox.closing
                && shared.serves(connection)
                && !shared.is_stale_for(connection, Instant::now());
            may_answer.then(|| outbox.take_all())?
        };
        let mut watches = shared.watches.lock();
        let read = LongRead::begin(&mut replica, &mut watches, &caller, xid, request);
        shared.memory.note(&connection.held, Part::Outbox, 0);
        shared.memory.note(
            &connection.held,
            Part::Watches,
            watches.bytes(connection.id),
        );
        Some((earlier, read))
    }

    /// `None` if the connection was closed for its memory, or if the replica was replaced.
    async fn make_pieces(&self, read: &mut LongRead, earlier_bytes: usize) -> Option<()> {
        let (memory, mut futile_waits) = (&self.shared.memory, 0);
        loop {
            let bytes = earlier_bytes + self.input.len() + read.bytes();
            self.shared
                .count_memory(&self.connection, Part::Buffers, bytes);
            // The client's pings are not read meanwhile.
            if !self.has_left {
                self.connection.touch();
            }
            // Replies are made faster than a network takes them.
            let held = memory.held();
            if held > memory.limit() / 4 * 3 && futile_waits < FUTILE_WAITS {
                sleep(LISTEN_PAUSE).await;
                futile_waits += usize::from(memory.held() + limits::ANSWER_PIECE_BYTES > held);
                continue;
            }
            tokio::task::yield_now().await;
            self.in_line(pin!(threads::join_round())).await?;
            if read.step(&self.shared.replica.read())? {
                return Some(());
            }
        }
    }

    fn count_reply(&self, request: &Request, reply: &LongReply, asked: Instant) {
        let (metrics, connection) = (&self.shared.metrics, &self.connection);
        let (op, header, path) = (request.op(), &reply.header, path_of(request));
        if let Some(limit) = reply.reached {
            report_refusal(&self.shared, connection, limit, path);
        }
        let found = if header.err == 0 { path } else { "" };
        let (mut reads, took) = (Reads::default(), asked.elapsed());
        reads.add_sized(
            metrics,
            (header.xid, op as i32),
            found.as_bytes(),
            bytes_of(&reply.pieces),
        );
        reads.hand_in(metrics, took);
        connection.sent.fetch_add(1, Ordering::Relaxed);
        let (last, at) = (
            (op, header.xid, header.zxid),
            connection.established.elapsed(),
        );
        connection.outbox.lock().answered.note(last, at, took);
    }
}

fn bytes_of(pieces: &[BytesMut]) -> usize {
    pieces.iter().map(BytesMut::len).sum()
}
