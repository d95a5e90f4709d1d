//! A client's connection as the rest of the server sees it: its session, and the frames to send, in
//! order.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_core::proto::data::{Id, SessionTimeout};
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{SessionId, Zxid};
use parking_lot::Mutex;
use tokio::sync::Notify;

use node_core::limits;

use crate::clients::answered::Answered;
use crate::clients::memory::Held;
use crate::clients::unanswered::{Unanswered, Write};

/// The size of a new buffer. The answer to most writes fits.
const FIRST_BYTES: usize = 128;

/// Frames that wait to be sent, and the answers that are still to come.
#[derive(Debug, Default)]
pub struct Outbox {
    /// The newest bytes, up to the end of a frame.
    pub bytes: BytesMut,
    /// Older frames, in pieces. One buffer would be copied whenever it grows, and those of all
    /// watchers grow in the same step.
    older: Option<Box<Pieces>>,
    /// Requests that the driver has not answered yet.
    pub unanswered: Unanswered,
    /// The latest answers, for `cons`.
    pub(crate) answered: Answered,
    /// True if the connection closes once everything has been sent.
    pub closing: bool,
    /// True if no more requests are taken, and the connection closes once the others are answered.
    pub(crate) is_released: bool,
    /// True if it closes because too much was waiting.
    pub has_overflowed: bool,
    /// True once the client has read ClickHouse's feature flags. Nothing else tells that client
    /// from others.
    pub(crate) is_for_click_house: bool,
}

/// Boxed, because few connections ever have any.
#[derive(Debug, Default)]
struct Pieces {
    all: VecDeque<Piece>,
    bytes: usize,
    /// The part of them that other connections have, too.
    shared: usize,
    /// The part of them up to the end of a long reply. It does not count towards
    /// [`limits::OUTBOX_CLOSE_BYTES`].
    requested: usize,
}

#[derive(Debug)]
enum Piece {
    Own(BytesMut),
    /// The body of a [reply that many read](super::replies).
    Shared(Bytes),
}

impl Outbox {
    /// True if nothing waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty() && self.older.is_none()
    }

    /// The bytes that wait, and that only this connection has.
    pub(crate) fn held(&self) -> usize {
        self.older.as_ref().map_or(0, |it| it.bytes - it.shared) + self.bytes.len()
    }

    /// Appends the rest of a frame without copying it, unless it is small enough to go out in one
    /// write with its neighbours.
    pub(crate) fn push_shared(&mut self, body: Bytes) {
        if body.len() < limits::SHARED_REPLY_BYTES {
            return self.bytes.extend_from_slice(&body);
        }
        self.begin_piece();
        let older = self.older.get_or_insert_default();
        older.bytes += body.len();
        older.shared += body.len();
        older.all.push_back(Piece::Shared(body));
    }

    fn begin_piece(&mut self) {
        let older = self.older.get_or_insert_default();
        older.bytes += self.bytes.len();
        let newest = std::mem::take(&mut self.bytes);
        older.all.push_back(Piece::Own(newest));
    }

    /// The bytes that wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.older.as_ref().map_or(0, |older| older.bytes) + self.bytes.len()
    }

    /// Frees the buffer if it is empty and has at most this capacity.
    pub fn drop_buffer(&mut self, most: usize) {
        if self.bytes.is_empty() && self.bytes.capacity() <= most {
            self.bytes = BytesMut::new();
        }
    }

    /// Takes out all that waits, to [put it back](Self::put_first) with a long reply behind it.
    pub(crate) fn take_all(&mut self) -> Vec<BytesMut> {
        let older = self.older.take().unwrap_or_default().all;
        let older = older.into_iter().map(|piece| match piece {
            Piece::Own(bytes) => bytes,
            Piece::Shared(bytes) => bytes.into(),
        });
        let all = older.chain([std::mem::take(&mut self.bytes)]);
        all.filter(|piece| !piece.is_empty()).collect()
    }

    /// Puts pieces before all that waits.
    pub(crate) fn put_first(&mut self, pieces: impl DoubleEndedIterator<Item = BytesMut>) {
        for piece in pieces.rev() {
            if self.is_empty() {
                self.bytes = piece;
                continue;
            }
            let older = self.older.get_or_insert_default();
            older.bytes += piece.len();
            older.requested += piece.len();
            older.all.push_front(Piece::Own(piece));
        }
    }

    fn is_overfull(&self, most: usize) -> bool {
        let older = self.older.as_ref().map_or(0, |it| it.bytes - it.requested);
        older + self.bytes.len() > most
    }

    fn take_oldest(&mut self) -> Option<Piece> {
        let older = self.older.as_mut()?;
        let piece = older.all.pop_front()?;
        let len = match &piece {
            Piece::Own(bytes) => bytes.len(),
            Piece::Shared(bytes) => {
                older.shared -= bytes.len();
                bytes.len()
            }
        };
        older.bytes -= len;
        older.requested = older.requested.saturating_sub(len);
        if older.all.is_empty() {
            self.older = None;
        }
        Some(piece)
    }

    /// Throws all frames away. The connection is to close.
    pub(crate) fn discard(&mut self) {
        (self.bytes, self.older) = Default::default();
        self.closing = true;
    }
}

/// Frames that were taken from an outbox and are on their way into the socket.
#[derive(Debug, Default)]
pub struct Unsent {
    bytes: BytesMut,
    /// A shared body that follows them.
    shared: Option<Bytes>,
    sent: usize,
}

impl Unsent {
    /// The two parts that the socket has not taken yet.
    #[must_use]
    pub fn rest(&self) -> [&[u8]; 2] {
        let shared = self.shared.as_deref().unwrap_or_default();
        match self.bytes.get(self.sent..) {
            Some(own) => [own, shared],
            None => [&[], &shared[self.sent - self.bytes.len()..]],
        }
    }

    /// Their length.
    #[must_use]
    pub fn left(&self) -> usize {
        self.bytes.len() + self.shared.as_ref().map_or(0, Bytes::len) - self.sent
    }

    /// The bytes in memory that only this connection has. Sent bytes are freed only when the whole
    /// buffer has been sent.
    #[must_use]
    pub fn held(&self) -> usize {
        self.bytes.len()
    }

    /// True if the socket has taken everything.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.left() == 0
    }

    /// Notes that the socket has taken `n` more bytes.
    pub fn advance(&mut self, n: usize) {
        self.sent += n.min(self.left());
    }

    /// Takes the next frames from the outbox, if everything taken before has been sent.
    pub fn take(&mut self, outbox: &mut Outbox) {
        if !self.is_empty() || outbox.is_empty() {
            return;
        }
        self.clear();
        if outbox.older.is_none() {
            return std::mem::swap(&mut self.bytes, &mut outbox.bytes);
        }
        while self.bytes.len() < limits::OUTBOX_PAUSE_BYTES && self.shared.is_none() {
            match outbox.take_oldest() {
                Some(Piece::Own(next)) if self.bytes.is_empty() => self.bytes = next,
                Some(Piece::Own(next)) => self.bytes.extend_from_slice(&next),
                Some(Piece::Shared(body)) => self.shared = Some(body),
                None => break,
            }
        }
    }

    fn clear(&mut self) {
        self.sent = 0;
        self.bytes.clear();
        self.shared = None;
    }

    /// Returns the empty buffer to the outbox once everything has been sent. The buffer is warm,
    /// and an idle connection keeps one instead of two. A large buffer is dropped, because it may
    /// not be needed again for long.
    pub fn give_back(&mut self, outbox: &mut Outbox) {
        self.clear();
        if self.bytes.capacity() > limits::OUTBOX_KEPT_BYTES {
            self.bytes = BytesMut::new();
        }
        if outbox.bytes.is_empty() && outbox.bytes.capacity() < self.bytes.capacity() {
            std::mem::swap(&mut self.bytes, &mut outbox.bytes);
        }
    }
}

/// A client's connection; see the module.
#[derive(Debug)]
pub struct Connection {
    /// Its number.
    pub id: ConnectionId,
    /// Address of the client.
    pub peer: SocketAddr,
    /// When it was accepted.
    pub established: Instant,
    /// Memory that it holds.
    pub held: Held,
    /// Frames to send.
    pub outbox: Mutex<Outbox>,
    /// The bytes that may wait there; see [`limits::OUTBOX_CLOSE_BYTES`].
    pub(crate) unread_max: usize,
    /// Notified when something was put into the outbox.
    pub changed: Notify,
    /// Identities that the client has proved.
    pub ids: Mutex<Arc<[Id]>>,
    /// Set if it uses TLS, with the holder of its certificate if it has shown one.
    pub secure: OnceLock<Option<Box<str>>>,
    /// Its session; 0 until the handshake is answered.
    pub session: AtomicI64,
    /// Negotiated session timeout in ms.
    pub timeout_ms: AtomicI32,
    /// True if the handshake was answered as read-only. Its reads need no leader.
    pub(crate) is_reader: AtomicBool,
    /// True if the client was heard since the driver last asked.
    pub touched: AtomicBool,
    /// True if the server has ended it.
    pub(crate) is_dropped: AtomicBool,
    /// Number of received frames.
    pub received: AtomicU64,
    /// Number of sent frames.
    pub sent: AtomicU64,
    /// When the client was last heard, ms since `established`.
    pub heard_ms: AtomicU64,
}

impl Connection {
    /// A connection that was just accepted.
    #[must_use]
    pub fn new(id: ConnectionId, peer: SocketAddr) -> Self {
        Self {
            id,
            peer,
            established: Instant::now(),
            held: Held::default(),
            outbox: Mutex::default(),
            unread_max: limits::OUTBOX_CLOSE_BYTES,
            changed: Notify::new(),
            ids: Mutex::new(Arc::new([address_id(peer)])),
            secure: OnceLock::new(),
            session: AtomicI64::new(0),
            timeout_ms: AtomicI32::new(0),
            is_reader: AtomicBool::new(false),
            touched: AtomicBool::new(false),
            is_dropped: AtomicBool::new(false),
            received: AtomicU64::new(0),
            sent: AtomicU64::new(0),
            heard_ms: AtomicU64::new(0),
        }
    }

    /// Its session; 0 until the handshake is answered.
    pub(crate) fn session(&self) -> SessionId {
        SessionId(self.session.load(Ordering::Acquire))
    }

    /// The holder of the client's certificate, if it has shown one.
    pub(crate) fn holder(&self) -> Option<&str> {
        self.secure.get()?.as_deref()
    }

    /// Notes that the client was heard.
    pub fn touch(&self) {
        self.touch_at(Instant::now());
    }

    pub(crate) fn touch_at(&self, now: Instant) {
        self.touched.store(true, Ordering::Relaxed);
        let ms = u64::try_from((now - self.established).as_millis()).unwrap_or(u64::MAX);
        self.heard_ms.store(ms, Ordering::Relaxed);
    }

    /// Returns the session, if its client was heard since the last call.
    pub fn take_touch(&self) -> Option<SessionTimeout> {
        let session = self.session.load(Ordering::Relaxed);
        let is_heard = session != 0 && self.touched.swap(false, Ordering::Relaxed);
        is_heard.then(|| SessionTimeout {
            session: SessionId(session),
            timeout_ms: self.timeout_ms.load(Ordering::Relaxed),
        })
    }

    /// Milliseconds since the client was last heard.
    pub fn silent_ms(&self) -> u64 {
        let ms = u64::try_from(self.established.elapsed().as_millis()).unwrap_or(u64::MAX);
        ms.saturating_sub(self.heard_ms.load(Ordering::Relaxed))
    }

    /// Appends frames. Returns the number of bytes that its outbox holds now.
    pub fn push(&self, fill: impl FnOnce(&mut BytesMut)) -> usize {
        self.append(&mut self.outbox.lock(), |it| fill(&mut it.bytes))
    }

    /// Appends the answer to the oldest write, which has this xid and zxid. Returns the number of
    /// bytes that its outbox holds now, and that write with the time that it took.
    pub fn answer(
        &self,
        (xid, zxid): (i32, Zxid),
        fill: impl FnOnce(&mut BytesMut),
    ) -> (usize, Option<(Write, Duration)>) {
        let mut outbox = self.outbox.lock();
        let waiting = self.append(&mut outbox, |it| fill(&mut it.bytes));
        let Some(write) = outbox.unanswered.take() else {
            return (waiting, None);
        };
        let took = write.since.elapsed();
        let at = write.since + took - self.established;
        outbox.answered.note((write.op, xid, zxid), at, took);
        (waiting, Some((write, took)))
    }

    /// Appends nothing if the connection is to be closed: a client that does not read loses its
    /// connection, and a later answer would make it believe that it has seen everything before.
    pub(crate) fn append(&self, outbox: &mut Outbox, fill: impl FnOnce(&mut Outbox)) -> usize {
        if outbox.closing {
            return outbox.held();
        }
        if outbox.bytes.len() >= limits::OUTBOX_PIECE_BYTES {
            outbox.begin_piece();
        }
        if outbox.bytes.capacity() == 0 {
            outbox.bytes = BytesMut::with_capacity(FIRST_BYTES);
        }
        fill(outbox);
        if outbox.is_overfull(self.unread_max) {
            outbox.discard();
            outbox.has_overflowed = true;
        }
        self.sent.fetch_add(1, Ordering::Relaxed);
        outbox.held()
    }

    /// The connection has ended, and nobody waits for its requests any more. Returns them.
    pub fn abandon(&self) -> impl Iterator<Item = Write> {
        let mut unanswered = std::mem::take(&mut self.outbox.lock().unanswered);
        std::iter::from_fn(move || unanswered.take())
    }

    /// Closes the connection at once, and discards everything that it has not read.
    pub fn discard(&self) {
        self.outbox.lock().discard();
        self.changed.notify_one();
    }

    /// Lets the client go to another server: takes no more of its requests, answers those that are
    /// taken, and then closes.
    pub(crate) fn release(&self) {
        self.outbox.lock().is_released = true;
        self.changed.notify_one();
    }

    /// Closes the connection once everything queued has been sent.
    pub fn close(&self) {
        self.outbox.lock().closing = true;
        self.changed.notify_one();
    }
}

/// The identity that every connection has from its start.
pub(crate) fn address_id(peer: SocketAddr) -> Id {
    let (scheme, id) = ("ip".into(), ip_text(peer));
    Id { scheme, id }
}

/// Formats an address as Java does: IPv6 without abbreviations.
fn ip_text(peer: SocketAddr) -> String {
    match peer.ip().to_canonical() {
        std::net::IpAddr::V4(ip) => ip.to_string(),
        std::net::IpAddr::V6(ip) => ip.segments().map(|part| format!("{part:x}")).join(":"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs one time slice of a connection that reads everything. Returns the capacity that both
    /// buffers keep.
    fn kept_after(unsent: &mut Unsent, outbox: &mut Outbox, len: usize) -> usize {
        outbox.bytes.extend_from_slice(&vec![7; len]);
        unsent.take(outbox);
        assert_eq!(unsent.left(), len);
        unsent.advance(len);
        assert!(unsent.is_empty());
        unsent.give_back(outbox);
        unsent.bytes.capacity() + outbox.bytes.capacity()
    }

    #[test]
    fn a_connection_at_rest_keeps_one_small_buffer() {
        let (mut unsent, mut outbox) = (Unsent::default(), Outbox::default());
        assert!((1000..2000).contains(&kept_after(&mut unsent, &mut outbox, 1000)));
        let buffer = outbox.bytes.as_ptr();
        kept_after(&mut unsent, &mut outbox, 1000);
        assert_eq!(
            outbox.bytes.as_ptr(),
            buffer,
            "the warm buffer is used again"
        );
        let kept = kept_after(&mut unsent, &mut outbox, 4 * limits::OUTBOX_PAUSE_BYTES);
        assert!(kept <= limits::OUTBOX_KEPT_BYTES, "{kept}");
    }

    #[test]
    fn nothing_is_taken_while_something_is_unsent_and_the_order_stays() {
        let (mut unsent, mut outbox) = (Unsent::default(), Outbox::default());
        outbox.bytes.extend_from_slice(b"first");
        unsent.take(&mut outbox);
        outbox.bytes.extend_from_slice(b"second");
        unsent.advance(3);
        unsent.take(&mut outbox);
        assert_eq!(
            (unsent.rest()[0], &outbox.bytes[..]),
            (&b"st"[..], &b"second"[..])
        );
        unsent.advance(2);
        unsent.give_back(&mut outbox);
        assert_eq!(&outbox.bytes[..], b"second");
        unsent.take(&mut outbox);
        assert_eq!(unsent.rest()[0], b"second");
    }

    #[test]
    fn a_long_backlog_is_never_copied_as_a_whole_and_keeps_its_order() {
        let connection = Connection::new(ConnectionId(1), "127.0.0.1:5".parse().unwrap());
        let frames: Vec<_> = (0..1_000).map(|n| vec![n as u8; 1 + 7 * n]).collect();
        for frame in &frames {
            connection.push(|out| out.extend_from_slice(frame));
            assert!(connection.outbox.lock().bytes.capacity() < 50_000);
        }
        let (mut outbox, all) = (connection.outbox.lock(), frames.concat());
        let (mut unsent, mut sent) = (Unsent::default(), Vec::new());
        while !outbox.is_empty() {
            assert_eq!(sent.len() + outbox.waiting(), all.len());
            unsent.take(&mut outbox);
            sent.extend(unsent.rest().concat());
            unsent.advance(usize::MAX / 2);
            unsent.give_back(&mut outbox);
        }
        assert!(sent == all);
    }

    #[test]
    fn shared_bodies_keep_their_place_wherever_the_socket_stops_and_are_not_held() {
        let body = Bytes::from_iter((0..limits::SHARED_REPLY_BYTES).map(|n| n as u8));
        for step in [1_000, 4, limits::SHARED_REPLY_BYTES + 4, usize::MAX / 2] {
            let (mut unsent, mut outbox) = (Unsent::default(), Outbox::default());
            let mut sent: Vec<u8> = Vec::new();
            for head in [b"1111", b"2222"] {
                outbox.bytes.extend_from_slice(head);
                outbox.push_shared(body.clone());
            }
            assert_eq!((outbox.held(), outbox.waiting()), (8, 8 + 2 * body.len()));
            while !(outbox.is_empty() && unsent.is_empty()) {
                unsent.take(&mut outbox);
                sent.extend(unsent.rest().into_iter().flatten().take(step));
                unsent.advance(step);
            }
            unsent.give_back(&mut outbox);
            assert!(sent == [&b"1111"[..], &body, b"2222", &body].concat());
            assert!(body.is_unique());
        }
    }

    #[test]
    fn a_long_reply_keeps_its_place_among_events_and_does_not_overflow() {
        let connection = Connection::new(ConnectionId(1), "127.0.0.1:5".parse().unwrap());
        connection.push(|out| out.extend_from_slice(b"1"));
        let mut pieces = connection.outbox.lock().take_all();
        connection.push(|out| out.extend_from_slice(b"22"));
        pieces.push(BytesMut::zeroed(limits::OUTBOX_CLOSE_BYTES));
        connection.outbox.lock().put_first(pieces.into_iter());
        connection.push(|out| out.extend_from_slice(b"333"));
        let all = connection.outbox.lock().take_all();
        let lengths: Vec<_> = all.iter().map(BytesMut::len).collect();
        assert_eq!(lengths, [1, limits::OUTBOX_CLOSE_BYTES, 5]);
    }

    #[test]
    fn nothing_is_said_after_something_was_thrown_away() {
        let connection = Connection::new(ConnectionId(1), "127.0.0.1:5".parse().unwrap());
        connection.push(|out| out.resize(limits::OUTBOX_CLOSE_BYTES + 1, 7));
        connection.answer((1, Zxid::ZERO), |out| {
            out.extend_from_slice(b"an answer that shows what was lost")
        });
        let outbox = connection.outbox.lock();
        assert!(outbox.closing && outbox.bytes.is_empty());
    }

    #[test]
    fn addresses_are_written_as_java_does() {
        let text = |peer: &str| ip_text(peer.parse().unwrap());
        assert_eq!(text("127.0.0.1:5"), "127.0.0.1");
        assert_eq!(text("[::1]:5"), "0:0:0:0:0:0:0:1");
        assert_eq!(text("[::ffff:10.0.0.1]:5"), "10.0.0.1");
    }
}
