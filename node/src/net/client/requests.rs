//! Takes a client's requests out of its input: the handshake, and then reads and writes.

use std::pin::{Pin, pin};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use node_core::limits::{self, Limit};
use node_core::member::prep::WriteRequest;
use node_core::proto::client::{ConnectRequest, OpCode, ReplyHeader, write_reply};
use node_core::proto::code::ErrorCode;
use node_core::replica::{Replica, ahead, read};
use node_core::zxid::Zxid;
use zoo::answers::SHORT_CONF;

use super::frame::{Frame, HEADER_BYTES, LENGTH_BYTES, Next, Progress};
use super::superuser::{self, may_send};
use super::{Pause, State, Task, pause_in_line, set_watches, sleep};
use crate::admin::four_letter::{self, Command};
use crate::clients::outbox::{Outbox, Unsent};
use crate::inbox::Message;
use crate::metrics::tally::Reads;
use crate::net::request::{OneRequest, TIME_SLICE, while_in_time};
use crate::shared::Shared;
use crate::status::Stage;
use crate::threads;

/// The requests whose nodes are fetched from memory together.
const READ_AHEAD: usize = 32;

/// The reason why a batch of requests has ended.
enum Batch {
    /// There may be more to do at once.
    More,
    /// The next request is costly, and must wait in the low-priority queue.
    Costly,
    /// The next request is a step of SASL, which may block and so must not hold any lock.
    Sasl,
    /// The next request is for the superuser only. It may wait for the disk.
    Superuser(OpCode),
    Paused(Pause),
}

/// The requests that a batch has taken.
#[derive(Default)]
struct Taken {
    writes: Vec<WriteRequest>,
    reads: Reads,
    /// The number of reads that were answered straight from the input.
    plain: u64,
    /// The zxid in their answers.
    zxid: Zxid,
}

impl Task {
    /// Processes the requests that have arrived.
    pub(super) async fn process(&mut self, shared: &Shared) -> Pause {
        match self.state {
            State::New => match self
                .input
                .first_chunk()
                .and_then(|word| Command::parse(*word))
            {
                Some(command) => Box::pin(self.answer_word(command)).await,
                None => self.handshake(),
            },
            State::Connecting if self.connection.session.load(Ordering::Acquire) == 0 => {
                Pause::Outbox
            }
            State::Connecting => {
                self.state = State::Open;
                self.requests(shared).await
            }
            State::Open => self.requests(shared).await,
            State::Ended => Pause::Outbox,
        }
    }

    fn end(&mut self) -> Pause {
        self.state = State::Ended;
        self.connection.close();
        Pause::Outbox
    }

    async fn answer_word(&mut self, command: Command) -> Pause {
        let Some(argument) = self.input.get(4..4 + command.argument_bytes()) else {
            return Pause::Input;
        };
        let argument = match self.input.starts_with(SHORT_CONF.as_bytes()) {
            true => SHORT_CONF.into(),
            false => argument.to_vec(),
        };
        // Whatever follows the word would count as the clients' memory while the caller waits for
        // its turn.
        self.input = BytesMut::new();
        self.shared
            .word_callers
            .lock()
            .insert(self.connection.id, self.connection.clone());
        self.count_buffers(&Unsent::default());
        let text = four_letter::answer(command, argument, &self.shared).await;
        self.connection
            .push(|out| out.extend_from_slice(text.as_bytes()));
        self.end()
    }

    fn handshake(&mut self) -> Pause {
        let Some(len) = self.frame().announced_len() else {
            return Pause::Input;
        };
        if len > limits::CONNECT_REQUEST_BYTES {
            self.shared
                .metrics
                .reached(Limit::Request, &self.connection.peer);
            return self.end();
        }
        if !self.frame().is_whole() {
            return Pause::Input;
        }
        // An answer to a client that has left would take its session from where it is connected by
        // now.
        if self.socket.is_closed() {
            return self.end();
        }
        self.input.advance(LENGTH_BYTES);
        let frame = self.input.split_to(len).freeze();
        match ConnectRequest::decode(frame) {
            Ok(mut request) => {
                let Some(place) = self.shared.intake.admission.begin_session(self.place) else {
                    self.shared.metrics.counted.rejected.add(1);
                    return self.end();
                };
                self.place = place;
                self.unbind(&mut request);
                let counted = &self.shared.metrics.counted;
                counted.handshakes.add(1);
                match request.session.0 {
                    0 => counted.add_operations(OpCode::CreateSession, 1),
                    _ => counted.reconnects.add(1),
                }
                self.connection.received.fetch_add(1, Ordering::Relaxed);
                self.shared
                    .connections
                    .lock()
                    .insert(self.connection.id, self.connection.clone());
                // Checked only here, so that a server that stops either finds this connection or
                // refuses it.
                if self.shared.status.lock().stage == Stage::Leaving {
                    return self.end();
                }
                self.report
                    .send(Message::Connect(self.connection.clone(), request));
                self.state = State::Connecting;
                Pause::Outbox
            }
            Err(error) => {
                tracing::debug!(peer = %self.connection.peer, %error, "cannot decode a handshake: closed");
                self.end()
            }
        }
    }

    /// Replaces a password that is bound to this client's certificate by the session's own.
    fn unbind(&self, request: &mut ConnectRequest) {
        if let (Some(owner), Some(named)) = (self.connection.holder(), &mut request.password)
            && let Some(secret) = self.shared.session_secret()
            && let Some(password) = secret.unbind(request.session, owner, named)
        {
            *named = Bytes::copy_from_slice(&password);
        }
    }

    /// The next frame, which may not have arrived yet.
    #[inline]
    pub(super) fn frame(&self) -> Frame<'_> {
        Frame(&self.input)
    }

    /// Takes the frame that [`next`](Self::next) has found.
    fn take_frame(&mut self) -> Bytes {
        let frame = self.copy_frame();
        self.skip_frame();
        frame
    }

    /// Even a tiny part of the input would keep its whole buffer until the commit.
    pub(super) fn copy_frame(&self) -> Bytes {
        Bytes::copy_from_slice(self.frame().request())
    }

    pub(super) fn skip_frame(&mut self) {
        self.connection.received.fetch_add(1, Ordering::Relaxed);
        self.shared.metrics.counted.received.add(1);
        self.leave_frame(self.frame().request().len());
    }

    /// Goes past the frame of a request of this length. Each request passes here once.
    #[inline]
    fn leave_frame(&mut self, len: usize) {
        let sampler = &self.shared.sampler;
        sampler.offer(&mut self.picker, &self.connection, &self.input);
        self.input.advance(LENGTH_BYTES + len);
        self.without_write = self.without_write.saturating_sub(LENGTH_BYTES + len);
    }

    /// Processes a batch that begins at this time. Counts its reads, and passes its writes to the
    /// driver.
    fn take_batch(&mut self, shared: &Shared, began: Instant, is_first: bool) -> Result<Batch, ()> {
        let (mut taken, waited) = (Taken::default(), self.input.len());
        let outcome = self.batch(shared, &mut taken, began, is_first);
        let (took, metrics, connection) = (began.elapsed(), &self.shared.metrics, &self.connection);
        // The driver may have waited for the lock all this time.
        if took >= TIME_SLICE {
            metrics.counted.turn.time(took);
        }
        let (reads, plain) = (&mut taken.reads, taken.plain);
        if let Some(op) = OpCode::from_number(reads.last.1).filter(|_| reads.count > 0) {
            reads.hand_in(metrics, took);
            metrics.counted.received.add(plain);
            connection.received.fetch_add(plain, Ordering::Relaxed);
            connection.sent.fetch_add(reads.count, Ordering::Relaxed);
            let (last, at) = (
                (op, reads.last.0, taken.zxid),
                began + took - connection.established,
            );
            connection.outbox.lock().answered.note(last, at, took);
        }
        if self.input.len() < waited && !self.has_left {
            // After very many requests, the client's pings are still unread behind them.
            connection.touch_at(began + took);
        }
        if !taken.writes.is_empty() {
            self.report
                .send(Message::Writes(connection.id, taken.writes));
        }
        outcome
    }

    /// Answers reads and collects writes until it must wait. Yields after each batch, so that
    /// others get a turn.
    async fn requests(&mut self, shared: &Shared) -> Pause {
        let mut low_priority = None;
        loop {
            let began = match threads::within_round() {
                Some(now) if !self.connection.held.is_given_up() => Some(now),
                _ => self.in_line(pin!(threads::join_round())).await,
            };
            let Some(began) = began else {
                return self.end();
            };
            if self.shared.is_stale_for(&self.connection, began) {
                return Pause::Freshness;
            }
            if matches!(self.progress, Progress::LongRead) {
                self.progress = Progress::Fresh;
                return match Box::pin(self.long_read()).await {
                    Some(()) => Pause::Sending,
                    None => self.end(),
                };
            }
            if self.has_watches_to_resume() {
                drop(low_priority);
                return match Box::pin(self.resume_watches()).await {
                    Some(()) => Pause::Sending,
                    None => self.end(),
                };
            }
            if self.input.is_empty() && !matches!(self.progress, Progress::Unreadable { .. }) {
                return pause_for(&self.connection.outbox.lock()).unwrap_or(Pause::Input);
            }
            let outcome = self.take_batch(shared, began, low_priority.take().is_some());
            if matches!(outcome, Ok(Batch::More | Batch::Paused(Pause::Sending))) {
                tokio::task::yield_now().await;
            }
            match outcome {
                Ok(Batch::Paused(pause)) => return pause,
                Ok(Batch::Costly) => {
                    low_priority = self.in_line(pin!(threads::join_low_priority_queue())).await
                }
                Ok(Batch::Sasl) => {
                    let frame = self.take_frame();
                    if Box::pin(self.answer_sasl(frame)).await.is_err() {
                        return self.end();
                    }
                }
                Ok(Batch::Superuser(op)) => return Box::pin(self.answer_superuser(op)).await,
                Ok(Batch::More) => {}
                Err(()) => return self.end(),
            }
        }
    }

    async fn answer_superuser(&mut self, op: OpCode) -> Pause {
        let (mut position, frame) = (self.shipping.take().unwrap_or_default(), self.copy_frame());
        let answer = superuser::answer(
            (&self.shared, &self.report),
            &self.connection,
            &mut position,
            op,
            frame,
        );
        if self.in_line(pin!(answer)).await.is_none() {
            return self.end();
        }
        self.shipping = Some(position);
        self.skip_frame();
        // A refusal has not waited for anything.
        tokio::task::yield_now().await;
        Pause::Sending
    }

    /// Waits in a line. The client's pings are not read meanwhile, so whatever it has sent counts
    /// as a sign of life. `None` if the connection was closed for its memory, which must then be
    /// freed at once.
    pub(super) async fn in_line<T>(
        &self,
        mut line: Pin<&mut impl Future<Output = T>>,
    ) -> Option<T> {
        while !self.connection.held.is_given_up() {
            tokio::select! {
                biased;
                first = &mut line => return Some(first),
                () = self.connection.changed.notified() => {}
                () = sleep(pause_in_line(self.connection.timeout_ms.load(Ordering::Relaxed))) => {}
            }
            if !self.has_left && (self.frame().is_whole() || self.socket.unread() > 0) {
                self.connection.touch();
            }
        }
        None
    }

    /// Processes up to [`BATCH`](crate::net::request::BATCH) requests under one lock. One of them
    /// may be costly if the task is first in the low-priority queue, or if there is time for it and
    /// its last one was quick.
    fn batch(
        &mut self,
        shared: &Shared,
        taken: &mut Taken,
        began: Instant,
        is_first: bool,
    ) -> Result<Batch, ()> {
        let connection = self.connection.clone();
        let ids = connection.ids.lock().clone();
        let may_ask = shared.config.access.is_enough(&ids);
        let replica = shared.replica.read();
        // Without a leader, only pings are answered. The driver changes this under the replica's
        // lock.
        let (serving, mut outbox) = (shared.serves(&connection), connection.outbox.lock());
        taken.zxid = replica.last_zxid();
        for n in while_in_time(began) {
            if let Some(pause) = pause_for(&outbox) {
                return Ok(Batch::Paused(pause));
            }
            self.read_ahead(n, &replica);
            if !self.answer_unreadable(serving, &replica, &mut outbox) {
                return Ok(Batch::Paused(Pause::Outbox));
            }
            let op = match self.next() {
                Next::Request(op) => op,
                Next::Incomplete => return Ok(Batch::Paused(Pause::Input)),
                Next::Refused => return Err(()),
            };
            let is_write = may_ask && op.is_some_and(|op| op.is_write() && may_send(op, &ids));
            if !serving && op != Some(OpCode::Ping) {
                return Ok(Batch::Paused(Pause::Outbox));
            }
            if serving && !is_write && !outbox.unanswered.is_empty() {
                match self.queue_read(op, &replica, &ids, &mut outbox.unanswered) {
                    // To find the cost of a long list takes about as long as to make it.
                    Ok(limits::LARGE_REQUEST_BYTES..) if began.elapsed() >= TIME_SLICE => break,
                    Ok(_) => continue,
                    Err(pause) => return Ok(Batch::Paused(pause)),
                }
            }
            if let Some(batch) = without_locks(op, may_ask && !is_write) {
                return Ok(batch);
            }
            let is_costly = self.is_costly(op, &replica);
            if is_costly && !is_first && threads::has_low_priority(self.was_slow) {
                return Ok(before_low_priority(n, &outbox));
            }
            let request = OneRequest {
                connection: &connection,
                shared,
                outbox: &mut outbox,
                ids: &ids,
                watches: None,
            };
            let costly_since = is_costly.then(Instant::now);
            let is_taken = match op.filter(|_| is_write) {
                Some(op) => Ok(self.take_write(request, op, &mut taken.writes)),
                None => self.carry_out(request, op, &replica, taken).map(|()| true),
            };
            costly_since.inspect(|since| self.count_costly(since.elapsed()));
            if !is_taken? {
                return Ok(Batch::Paused(Pause::Room));
            }
            // A list that is refused takes long, too, but does not fill the outbox.
            let is_late = || op.is_some_and(is_list) && began.elapsed() >= TIME_SLICE;
            if is_costly || matches!(self.progress, Progress::LongRead) || is_late() {
                return Ok(Batch::Paused(Pause::Sending));
            }
            // The next request has other identities, or must wait for missed events.
            if let Some(OpCode::Auth | OpCode::SetWatches | OpCode::SetWatches2) = op {
                break;
            }
        }
        Ok(Batch::More)
    }

    /// Prefetches for the next reads, if the requests that a batch has `taken` have used up the
    /// last prefetch.
    fn read_ahead(&self, taken: usize, replica: &Replica) {
        if taken.is_multiple_of(READ_AHEAD) {
            let paths = ahead::paths_of_reads(&self.input, READ_AHEAD);
            replica.tree().prefetch(paths);
        }
    }

    fn count_costly(&mut self, took: Duration) {
        threads::count_costly(took);
        self.was_slow = took >= TIME_SLICE;
    }

    /// True if the request in the next whole frame may take milliseconds.
    fn is_costly(&self, op: Option<OpCode>, replica: &Replica) -> bool {
        let body = self.frame().body();
        match op {
            // A write that has waited for room is decoded already.
            _ if matches!(self.progress, Progress::WaitsForRoom { .. }) => false,
            _ if HEADER_BYTES + body.len() >= limits::LARGE_REQUEST_BYTES => true,
            Some(OpCode::Multi) => body.len() >= limits::WEIGHT * limits::MULTI_WEIGHT_BYTES,
            Some(OpCode::GetEphemerals | OpCode::MultiRead) => true,
            Some(OpCode::DetailedList) => true,
            Some(op) if is_list(op) => read::is_long_list(replica, body),
            _ => false,
        }
    }

    /// Carries out the request in the next whole frame, or the next part of it. It is not a write.
    fn carry_out(
        &mut self,
        mut request: OneRequest<'_>,
        op: Option<OpCode>,
        replica: &Replica,
        taken: &mut Taken,
    ) -> Result<(), ()> {
        let op = match op {
            Some(OpCode::Auth) => return request.auth(self.take_frame()),
            _ if !self.shared.config.access.is_enough(request.ids) => {
                request.unauthenticated(self.take_frame());
                return Err(());
            }
            Some(op) if op.is_client_request() => op,
            _ => {
                request.unimplemented(self.take_frame());
                return Err(());
            }
        };
        let whole = Frame(&self.input).request();
        if request.read_plainly(whole, replica, &mut taken.reads) {
            taken.plain += 1;
            self.leave_frame(whole.len());
            return Ok(());
        }
        let done = match std::mem::take(&mut self.progress) {
            Progress::InParts { done } => done,
            _ => 0,
        };
        match set_watches::part(op, whole, done) {
            Some(part) if done < set_watches::last_part(whole) => {
                self.progress = Progress::InParts { done: done + 1 };
                self.held_back.note(replica, request.ids, op, &part);
                request.read_part(op, part, replica)
            }
            last => {
                let frame = last.unwrap_or_else(|| self.copy_frame());
                self.held_back.note(replica, request.ids, op, &frame);
                match request.read(op, frame, replica, &mut taken.reads)? {
                    true => self.skip_frame(),
                    false => self.progress = Progress::LongRead,
                }
                Ok(())
            }
        }
    }

    /// Answers the write that could not be decoded, if there is one. Returns false if it is not its
    /// turn yet.
    #[inline]
    fn answer_unreadable(&mut self, serving: bool, replica: &Replica, outbox: &mut Outbox) -> bool {
        let Progress::Unreadable { xid } = self.progress else {
            return true;
        };
        if !serving || !outbox.unanswered.is_empty() {
            return false;
        }
        self.progress = Progress::Fresh;
        let (zxid, err) = (replica.last_zxid(), ErrorCode::MARSHALLING_ERROR.0);
        write_reply(ReplyHeader { xid, zxid, err }, None, &mut outbox.bytes);
        self.connection.sent.fetch_add(1, Ordering::Relaxed);
        self.shared.metrics.counted.sent.add(1);
        true
    }

    /// Looks at the next frame. A wrong length shows before the rest has arrived, so that no client
    /// makes the server keep it.
    fn next(&self) -> Next {
        let frame = self.frame();
        let Some(len) = frame.announced_len() else {
            return Next::Incomplete;
        };
        let op = frame.op();
        let is_long = len > self.shared.config.sessions.frame_max_bytes;
        if is_long && len > self.shared.request_max(op).0 || len < HEADER_BYTES {
            self.shared
                .metrics
                .reached(Limit::Request, &self.connection.peer);
            return Next::Refused;
        }
        if !frame.is_whole() {
            return Next::Incomplete;
        }
        let is_known = |op: &OpCode| !op.is_extension() || self.shared.config.access.extensions;
        Next::Request(op.filter(is_known))
    }

    /// Takes the write in the next whole frame, unless there is no room for it. The leader gets
    /// none that cannot be decoded.
    fn take_write(
        &mut self,
        mut request: OneRequest<'_>,
        op: OpCode,
        writes: &mut Vec<WriteRequest>,
    ) -> bool {
        let xid = self.frame().xid();
        let known = match std::mem::take(&mut self.progress) {
            Progress::WaitsForRoom { bytes } => Some(bytes),
            _ => None,
        };
        let copy = |task: &Self| Bytes::copy_from_slice(task.frame().body());
        let mut body = None;
        match known.or_else(|| request.write_bytes(op, body.insert(copy(self)))) {
            None => self.progress = Progress::Unreadable { xid },
            Some(bytes) if self.admit(bytes, request.outbox) => {
                writes.push(request.write(xid, op, body.unwrap_or_else(|| copy(self)), bytes));
            }
            Some(bytes) => {
                self.progress = Progress::WaitsForRoom { bytes };
                let peer = &self.connection.peer;
                self.shared.metrics.reached(Limit::Writes, peer);
                return false;
            }
        }
        self.skip_frame();
        true
    }

    /// True if a write that counts for these `bytes` may be processed now. A small first write has
    /// room of its own, so it need not wait for its turn.
    fn admit(&mut self, bytes: usize, outbox: &Outbox) -> bool {
        let is_first = outbox.unanswered.is_empty();
        let is_next = self.shared.intake.write_queue.is_next(self.connection.id);
        let mut is_admitted =
            is_next && self.shared.intake.outstanding.admit_write(bytes, is_first);
        if is_first && !is_admitted && bytes < limits::UNCOUNTED_BYTES {
            is_admitted = self.shared.intake.outstanding.admit_small_write(bytes);
        }
        self.set_queued(is_first && !is_admitted);
        is_admitted
    }

    /// Joins or leaves the queue of connections that wait for room.
    pub(super) fn set_queued(&mut self, is_queued: bool) {
        match (std::mem::replace(&mut self.is_queued, is_queued), is_queued) {
            (false, true) => self.shared.intake.write_queue.join(self.connection.clone()),
            (true, false) => self.shared.intake.write_queue.leave(self.connection.id),
            (false, false) | (true, true) => {}
        }
    }
}

/// True if the operation lists the names of one node's children.
fn is_list(op: OpCode) -> bool {
    matches!(
        op,
        OpCode::GetChildren | OpCode::GetChildren2 | OpCode::FilteredList
    )
}

/// The end of a batch that has `taken` some requests, and whose next one must wait in the
/// low-priority queue. The answers of the batch do not wait there. Events do, because there may
/// always be another.
fn before_low_priority(taken: usize, outbox: &Outbox) -> Batch {
    match taken > 0 && !outbox.is_empty() {
        true => Batch::Paused(Pause::Sending),
        false => Batch::Costly,
    }
}

/// The end of the batch, if a request must be answered without any lock.
fn without_locks(op: Option<OpCode>, may_read: bool) -> Option<Batch> {
    match op? {
        OpCode::Sasl => Some(Batch::Sasl),
        op => (may_read && op.is_for_superuser()).then_some(Batch::Superuser(op)),
    }
}

/// The reason to pause if the outbox has no room for another request.
fn pause_for(outbox: &Outbox) -> Option<Pause> {
    let is_last = outbox.closing || outbox.is_released;
    if is_last || outbox.unanswered.len() >= limits::CONNECTION_OUTSTANDING {
        return Some(Pause::Outbox);
    }
    (outbox.waiting() >= limits::OUTBOX_PAUSE_BYTES).then_some(Pause::Sending)
}
