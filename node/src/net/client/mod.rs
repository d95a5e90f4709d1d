//! The client port: one task for each connection.
//!
//! A task answers reads itself from the shared replica, many under one lock, and hands writes to
//! the driver. Both put their answers into the connection's outbox under the replica's lock, and
//! the driver its watch events, too. So the outbox holds everything in the order of the history.

mod frame;
mod identity;
mod long_read;
mod lookahead;
mod requests;
mod sessions;
mod set_watches;
mod socket;
mod superuser;
mod top;
mod wait;

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use node_core::member::prep::ids_len;
use node_core::proto::data::Id;
use node_core::replica::acl;
use node_core::replica::watch::ConnectionId;
use node_core::sampling::Picker;
use node_core::zxid::SessionId;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::time::Sleep;

use self::frame::Progress;
use self::identity::Login;
use self::set_watches::HeldBack;
use self::socket::Socket;
use self::wait::{Facts, Output, Pause, Pings, State, Timeout};
use crate::clients::admission::Place;
use crate::clients::memory::Part;
use crate::clients::outbox::{Connection, Unsent};
use crate::config::tls::Accepts;
use crate::inbox::{Message, Report};
use crate::net::request::TIME_SLICE;
use crate::shared::Shared;
use crate::threads::{self, TimeSlice};
use node_core::limits::{self, Limit};

/// Maximum number of watches of ended connections that are removed under one lock.
const WATCHES_AT_ONCE: usize = 4_000;

/// How often a socket is read while its client waits for answers. Only pings are of use then, and
/// each look costs as much as one that brings requests.
const LISTEN_PAUSE: Duration = Duration::from_millis(100);

/// How long a write that found no room waits before it tries again.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The size of a connection's first buffer for input. A handshake fits.
const FIRST_READ_BYTES: usize = 128;

/// Time for the last answers to a client that may be gone.
const LINGER: Duration = Duration::from_millis(limits::LINGER_MS);

fn after(pause: Duration) -> tokio::time::Instant {
    tokio::time::Instant::now() + pause
}

/// How often a task in a line looks for a sign of life. If tens of thousands did that every
/// [`LISTEN_PAUSE`], it would take all of the thread's time, and the line would stand still.
fn pause_in_line(session_timeout_ms: i32) -> Duration {
    Duration::from_millis(session_timeout_ms.max(0) as u64 / 8).max(LISTEN_PAUSE)
}

/// Waits with a boxed timer, because few tasks ever need it.
async fn sleep(pause: Duration) {
    Box::pin(tokio::time::sleep(pause)).await;
}

/// A client's address, unless a sidecar hides it.
fn own_address(
    stream: &tokio::net::TcpStream,
    peer: std::net::SocketAddr,
) -> Option<std::net::IpAddr> {
    (!crate::net::is_from_sidecar(stream)).then(|| peer.ip())
}

/// Accepts clients.
pub async fn listen(
    listener: TcpListener,
    accepts: Accepts,
    shared: Arc<Shared>,
    report: Report,
    numbers: Arc<Numbers>,
) {
    socket::configure(&listener, &shared.config.sessions);
    let ended = Arc::new(Notify::new());
    tokio::spawn(forget_watches(shared.clone(), ended.clone()));
    loop {
        let Some((stream, peer)) = crate::net::accept(&listener).await else {
            continue;
        };
        let place = shared.intake.admission.admit(own_address(&stream, peer));
        if place.is_none_or(|place| place == Place::Reserved) {
            shared.metrics.reached(Limit::Connections, &peer);
        }
        let Some(place) = place else {
            shared.metrics.counted.rejected.add(1);
            continue;
        };
        // Otherwise small answers would wait for acknowledgements. A socket that refuses this is
        // about to close.
        let _ = stream.set_nodelay(true);
        shared.metrics.connections.fetch_add(1, Ordering::Relaxed);
        let mut connection = Connection::new(numbers.next(), peer);
        connection.unread_max *= shared.scale();
        let mut task = Task {
            picker: Picker::new(connection.id.0),
            connection: Arc::new(connection),
            shared: shared.clone(),
            report: report.clone(),
            place,
            socket: Socket::new(stream),
            login: None,
            shipping: None,
            input: BytesMut::new(),
            without_write: 0,
            input_capacity: 0,
            read_bytes: FIRST_READ_BYTES,
            state: State::New,
            has_left: false,
            is_queued: false,
            was_slow: false,
            progress: Progress::Fresh,
            unread: 0,
            held_back: HeldBack::default(),
        };
        let ended = ended.clone();
        tokio::spawn(async move { task.run(accepts, &ended).await });
    }
}

/// Removes the watches of connections that have `ended`. It does so in parts, because the driver
/// needs the table for each change, and in the low-priority queue, because thousands of connections
/// can end at once.
async fn forget_watches(shared: Arc<Shared>, ended: Arc<Notify>) {
    loop {
        ended.notified().await;
        while shared.watches.lock().has_ended() {
            let _first = threads::join_low_priority_queue().await;
            let began = threads::join_round().await;
            shared.watches.lock().remove_ended(WATCHES_AT_ONCE);
            threads::count_costly(began.elapsed());
        }
    }
}

/// Numbers the connections.
#[derive(Debug, Default)]
pub struct Numbers(std::sync::atomic::AtomicU64);

impl Numbers {
    pub(super) fn next(&self) -> ConnectionId {
        ConnectionId(self.0.fetch_add(1, Ordering::Relaxed) + 1)
    }
}

struct Task {
    connection: Arc<Connection>,
    shared: Arc<Shared>,
    report: Report,
    place: Place,
    socket: Socket,
    login: Option<Login>,
    /// Boxed, because only backups have one.
    shipping: Option<Box<super::shipping::Position>>,
    picker: Picker,
    input: BytesMut,
    /// The whole frames at the start of `input` that are known to be no writes, in bytes.
    without_write: usize,
    /// The greatest capacity of `input` since it was last shrunk. Taking a frame lowers its
    /// capacity, but frees nothing.
    input_capacity: usize,
    /// The size of the next buffer for input. It starts small, and follows what the client sends.
    read_bytes: usize,
    state: State,
    /// True if the client sends nothing more. Its earlier requests are still carried out.
    has_left: bool,
    /// True if the connection is in the queue of those that wait for room for a write.
    is_queued: bool,
    /// True if its last costly request did take long. Then the next one waits in the low-priority
    /// queue, even if there is time for it.
    was_slow: bool,
    progress: Progress,
    /// Bytes that were in the socket when the server last looked without reading them.
    unread: u64,
    held_back: HeldBack,
}

struct Timers {
    /// For the handshake, and later for sending the last answers.
    timeout: Pin<Box<Sleep>>,
    /// For the next look for pings.
    look: Pin<Box<Sleep>>,
}

impl Timers {
    fn new(timeout: Duration) -> Self {
        Self {
            timeout: Box::pin(tokio::time::sleep(timeout)),
            look: Box::pin(tokio::time::sleep(Duration::ZERO)),
        }
    }
}

/// The event that a task has waited for.
enum Woken {
    /// There may be more to send or to process.
    ToGoOn,
    /// The client has sent something. False if the connection is broken.
    Readable(bool),
    /// The client has taken too long.
    TimedOut,
}

/// The reason why a task has stopped working.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Worked {
    /// All requests are taken, all answers so far are sent, and no time limit runs.
    Idle,
    /// The connection has ended.
    Ended,
}

/// The work that is left after answers were sent.
enum Delivery {
    /// Nothing: the connection has ended.
    Over,
    /// There is more to send, or to process.
    More,
    /// The task has to wait.
    Rest(Output),
}

/// Removes every trace of a connection but its watches, however it ended.
impl Drop for Task {
    fn drop(&mut self) {
        self.set_queued(false);
        let (connection, shared) = (&self.connection, &self.shared);
        shared.metrics.connections.fetch_sub(1, Ordering::Relaxed);
        let has_overflowed = connection.outbox.lock().has_overflowed;
        if has_overflowed {
            shared.metrics.reached(Limit::Unread, &connection.peer);
        }
        let is_dropped = has_overflowed || connection.held.is_given_up();
        shared.metrics.counted.dropped.add(is_dropped.into());
        shared.intake.admission.leave(self.place);
        shared.last_touches.lock().extend(connection.take_touch());
        if shared.connections.lock().remove(&connection.id).is_none() {
            shared.word_callers.lock().remove(&connection.id);
        }
        self.report.send(Message::Closed(connection.clone()));
    }
}

impl Task {
    /// Serves the connection until it ends, and then tells `ended`.
    async fn run(&mut self, accepts: Accepts, ended: &Notify) {
        let is_admitted = accepts == Accepts::Plain || Box::pin(self.secure(accepts)).await;
        let mut slice = TimeSlice::new(TIME_SLICE);
        // Its locks are held while the task changes. A clone for each batch would write to a count
        // that all threads share.
        let shared = self.shared.clone();
        // Boxed, because the work takes twice the memory of all the rest, and most connections are
        // idle.
        while is_admitted && Box::pin(self.work(&shared, &mut slice)).await == Worked::Idle {
            self.idle(&mut slice).await;
        }
        // It may no longer count towards the memory of clients, and the rest can take seconds.
        self.input = BytesMut::new();
        self.set_queued(false);
        let is_dropped = self.connection.outbox.lock().closing;
        self.connection
            .is_dropped
            .store(is_dropped, Ordering::Relaxed);
        self.connection.discard();
        self.shared.watches.lock().end(self.connection.id);
        ended.notify_one();
        Box::pin(self.socket.linger()).await;
        if self.connection.outbox.lock().is_released {
            Box::pin(self.socket.see_off()).await;
        }
    }

    async fn work(&mut self, shared: &Shared, slice: &mut TimeSlice) -> Worked {
        let mut unsent = Unsent::default();
        // Most requests are answered without any timer.
        let mut timers: Option<Timers> = None;
        let mut was_closing = false;
        loop {
            let pause = match unsent.is_empty() {
                true => self.process(shared).await,
                false => Pause::Sending,
            };
            self.set_queued(self.is_queued && pause == Pause::Room);
            self.shrink_input();
            let output = match self.deliver(&mut unsent, pause) {
                Delivery::Over => return Worked::Ended,
                Delivery::More => continue,
                Delivery::Rest(output) => output,
            };
            slice.end_if_long().await;
            let facts = Facts {
                state: self.state,
                pause,
                output,
                input: &self.input,
                frame_max: self.shared.request_max(None).0,
                has_left: self.has_left,
                must_leave: self.must_leave(),
                was_closing,
                is_look_due: timers.as_ref().is_some_and(|it| it.look.is_elapsed()),
            };
            let Some(wait) = facts.wait() else { break };
            let timers = timers.get_or_insert_with(|| Timers::new(self.handshake_timeout()));
            was_closing = output == Output::Closing;
            if wait.timeout == Timeout::NewLinger {
                timers.timeout.as_mut().reset(after(LINGER));
            }
            if wait.pings == Pings::Unread {
                self.notice_unread(pause);
                timers.look.as_mut().reset(after(LISTEN_PAUSE));
            }
            let woken = slice.wait(pin!(async {
                tokio::select! {
                    () = self.connection.changed.notified() => Woken::ToGoOn,
                    () = self.shared.freshness.changed(), if pause == Pause::Freshness => Woken::ToGoOn,
                    () = sleep(RETRY_PAUSE), if pause == Pause::Room => Woken::ToGoOn,
                    () = timers.look.as_mut(), if matches!(wait.pings, Pings::Later | Pings::Unread) => Woken::ToGoOn,
                    _ = poll_fn(|cx| self.socket.stream.poll_write_ready(cx)), if wait.writable => Woken::ToGoOn,
                    ready = poll_fn(|cx| self.socket.poll_read_ready(cx)), if wait.readable => Woken::Readable(ready.is_ok()),
                    () = timers.timeout.as_mut(), if wait.timeout != Timeout::None => Woken::TimedOut,
                }
            })).await;
            match woken {
                Woken::ToGoOn => {}
                Woken::Readable(is_open) => {
                    if wait.pings != Pings::WithRequests {
                        timers.look.as_mut().reset(after(LISTEN_PAUSE));
                    }
                    self.listen(is_open).await;
                    self.count_large_input(&unsent);
                    if self.has_left && wait.ends_with_client {
                        return Worked::Ended;
                    }
                }
                Woken::TimedOut if wait.timeout == Timeout::Admission && self.settles() => {}
                Woken::TimedOut => return Worked::Ended,
            }
        }
        Worked::Idle
    }

    /// Waits for a request or an event. Small buffers are cheap to get again, and are all that a
    /// client with only pings has.
    async fn idle(&mut self, slice: &mut TimeSlice) {
        if self.input.is_empty() && self.input_capacity <= FIRST_READ_BYTES {
            self.input = BytesMut::new();
        }
        self.connection.outbox.lock().drop_buffer(FIRST_READ_BYTES);
        let ready = {
            let mut changed = pin!(self.connection.changed.notified());
            // The socket comes first. Otherwise a client that gets events all the time would not be
            // heard.
            let woken = poll_fn(|cx| match self.socket.poll_read_ready(cx) {
                Poll::Ready(ready) => Poll::Ready(Some(ready.is_ok())),
                Poll::Pending => changed.as_mut().poll(cx).map(|()| None),
            });
            slice.wait(pin!(woken)).await
        };
        if let Some(is_open) = ready {
            self.listen(is_open).await;
            self.count_large_input(&Unsent::default());
        }
    }

    fn handshake_timeout(&self) -> Duration {
        Duration::from_millis(match self.place {
            Place::Ordinary(_) => limits::SESSIONLESS_MS,
            Place::Reserved | Place::Surplus => limits::RESERVED_MS,
        })
    }

    /// Sends what is in the outbox, as far as the socket takes it.
    fn deliver(&mut self, unsent: &mut Unsent, pause: Pause) -> Delivery {
        let left_over = unsent.left();
        unsent.take(&mut self.connection.outbox.lock());
        if !self.send(unsent) {
            return Delivery::Over;
        }
        if unsent.left() < left_over {
            // A client that reads is alive, even if its pings wait behind other requests.
            self.connection.touch();
        }
        let (output, waiting) = {
            let mut outbox = self.connection.outbox.lock();
            if outbox.is_released && outbox.unanswered.is_empty() {
                outbox.closing |= self.connection.session() != SessionId(0);
            }
            if unsent.is_empty() {
                unsent.give_back(&mut outbox);
                if !outbox.is_empty() || pause == Pause::Sending {
                    return Delivery::More;
                }
                if outbox.closing {
                    return Delivery::Over;
                }
            }
            let output = match unsent.is_empty() {
                true if outbox.unanswered.is_empty() => Output::Done,
                true => Output::Owed,
                false if outbox.closing => Output::Closing,
                false => Output::Blocked,
            };
            (output, outbox.held())
        };
        match self.may_hold(waiting, unsent) {
            true => Delivery::Rest(output),
            false => Delivery::Over,
        }
    }

    /// Replaces a large buffer that is mostly empty, because only its content counts towards the
    /// memory of clients.
    fn shrink_input(&mut self) {
        if self.input_capacity > 2 * (self.input.len() + limits::UNCOUNTED_BYTES) {
            self.input = BytesMut::from(&self.input[..]);
            self.input_capacity = self.input.capacity();
        }
    }

    /// Counts the memory for answers, requests and identities. Returns false if the connection was
    /// closed for holding the most.
    fn may_hold(&self, waiting: usize, unsent: &Unsent) -> bool {
        self.shared
            .count_memory(&self.connection, Part::Outbox, waiting);
        self.count_buffers(unsent);
        !self.connection.held.is_given_up()
    }

    /// Counts input that has just been read, because a large request may wait in line for seconds.
    /// The first bytes may be a four-letter word with anything behind it. That is dropped at once,
    /// and must not cost a session its connection.
    fn count_large_input(&self, unsent: &Unsent) {
        if self.input.len() >= limits::UNCOUNTED_BYTES && self.state != State::New {
            self.count_buffers(unsent);
        }
    }

    fn count_buffers(&self, unsent: &Unsent) {
        let buffers = unsent.held()
            + self.input.len()
            + self.socket.held()
            + self.held_back.bytes
            + ids_len(&self.connection.ids.lock());
        self.shared
            .count_memory(&self.connection, Part::Buffers, buffers);
    }

    /// Tries to move a connection from above the limits to a place within them. Returns true if it
    /// succeeded.
    fn settles(&mut self) -> bool {
        if self.state == State::New {
            self.shared.metrics.counted.sessionless.add(1);
            return false;
        }
        if self.place != Place::Surplus {
            return false;
        }
        let place = self
            .shared
            .intake
            .admission
            .settle(own_address(&self.socket.stream, self.connection.peer));
        self.place = place.unwrap_or(self.place);
        place.is_some()
    }

    /// True if the connection is above the limits, and not the super user's.
    fn must_leave(&self) -> bool {
        let is_super = |id: &Id| id.scheme == acl::SUPER;
        !matches!(self.place, Place::Ordinary(_))
            && !self.connection.ids.lock().iter().any(is_super)
    }

    /// Counts what has arrived since the last call as a sign of life. The client may send pings
    /// behind requests that are not read yet. Requests that wait for the server count, too, because
    /// they may leave no room for a ping.
    fn notice_unread(&mut self, pause: Pause) {
        let unread = self.socket.unread();
        let has_grown = unread > std::mem::replace(&mut self.unread, unread);
        if has_grown || unread > 0 && pause.is_for_driver() {
            self.connection.touch();
        }
    }

    /// Writes as much as the socket takes. Returns false if the connection is broken.
    fn send(&mut self, unsent: &mut Unsent) -> bool {
        while !unsent.is_empty() {
            match self.socket.write(unsent.rest()) {
                Ok(n) => unsent.advance(n),
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return true,
                Err(_) => return false,
            }
        }
        true
    }

    /// Reads a socket that is ready. Decrypting is work, even if the records carry no request, so
    /// it counts towards the round.
    async fn listen(&mut self, is_open: bool) {
        if self.socket.is_tls() {
            Box::pin(threads::join_round()).await;
        }
        self.has_left |= !is_open || !self.receive();
    }

    /// Reads what has arrived. Returns false if the client has closed the connection.
    fn receive(&mut self) -> bool {
        super::make_room(&mut self.input, self.read_bytes);
        let received = self.socket.receive(&mut self.input);
        self.input_capacity = self.input_capacity.max(self.input.capacity());
        let Some(n @ 1..) = received else {
            return received.is_some();
        };
        self.shared.metrics.counted.received_bytes.add(n as u64);
        self.connection.touch();
        let is_full = self.input.len() == self.input.capacity();
        if !is_full {
            self.read_bytes = self.read_bytes.min(limits::UNCOUNTED_BYTES.max(4 * n));
        } else if self.read_bytes < limits::SOCKET_READ_BYTES {
            self.read_bytes = limits::SOCKET_READ_BYTES.min(8 * self.read_bytes);
            // If the client has left, the next call finds that again, after these requests.
            self.receive();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_in_a_line_looks_seldom_but_several_times_within_its_session_timeout() {
        let pauses = [0, 400, 4_000, 30_000].map(|it| pause_in_line(it).as_millis());
        assert_eq!(pauses, [100, 100, 500, 3_750]);
    }
}
