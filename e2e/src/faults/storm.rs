//! A very large number of sessions in one thread, which all reconnect when their server fails; and
//! clients that never read.

use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use mio::net::TcpStream as MioStream;
use mio::{Events, Poll, Token};
use node_client::frames::Ticket;
use node_core::proto::data::Acl;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::client::{
    Client, ConnectError, Request, Session, code, connect_frame, flags, granted_session, ping_frame,
};
use crate::connection::Connection;
use crate::report::millis;
use crate::servers::wait_for;
use crate::stream::Stream;

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between two pings of a session.
const PING: Duration = Duration::from_secs(8);
/// Timeout for a server to accept a connection, and then to answer the handshake.
const HELLO: Duration = Duration::from_secs(10);
/// Pause between two connection attempts of a session.
const RETRY: Duration = Duration::from_millis(100);
/// Interval between two searches for sessions that have something due.
const SCAN: Duration = Duration::from_millis(50);
/// Room for the reply to a handshake or a ping.
const READ_SIZE: usize = 64;
/// Open files that this process needs besides the sessions.
const OTHER_FILES: u64 = 200;
/// Part of the sessions that must be connected, as numerator and denominator. A few are always
/// late.
const ALL: [usize; 2] = [99, 100];

#[derive(Debug, Default)]
struct Counts {
    stop: AtomicBool,
    connected: AtomicUsize,
    expired: AtomicUsize,
    lost: AtomicUsize,
    /// Time of the last [`Storm::mark`].
    marked: Mutex<Option<Instant>>,
}

/// A large number of running sessions.
#[derive(Debug)]
pub struct Storm {
    count: usize,
    counts: Arc<Counts>,
    thread: JoinHandle<Result<()>>,
}

impl Storm {
    /// Starts to open `count` sessions, spread over the members.
    pub fn start(addresses: &[SocketAddr], count: usize) -> Result<Self> {
        ensure!(
            room_for(count) == count,
            "the limit of open files is too low for {count} sessions"
        );
        let counts = Arc::new(Counts::default());
        let mut crowd = Crowd {
            addresses: addresses.to_vec(),
            counts: Arc::clone(&counts),
            poll: Poll::new()?,
            guests: (0..count).map(Guest::new).collect(),
        };
        let storm = Self {
            count,
            counts,
            thread: std::thread::spawn(move || crowd.run()),
        };
        storm.mark();
        Ok(storm)
    }

    /// Resets the clock and the counts.
    pub fn mark(&self) {
        *self
            .counts
            .marked
            .lock()
            .expect("no holder of this lock panics") = Some(Instant::now());
        self.counts.lost.store(0, Ordering::Relaxed);
        self.counts.expired.store(0, Ordering::Relaxed);
    }

    /// Waits until 99 % of the sessions are connected. Returns the time since the last mark as
    /// text.
    pub fn settle(&mut self, max_wait: Duration) -> Result<String> {
        let needed = self.count * ALL[0] / ALL[1];
        let connected = || self.counts.connected.load(Ordering::Relaxed);
        let marked = *self
            .counts
            .marked
            .lock()
            .expect("no holder of this lock panics");
        let start = marked.context("the storm has not started")?;
        let all = wait_for("the sessions to connect", max_wait, || {
            ensure!(!self.thread.is_finished(), "the storm stopped unexpectedly");
            Ok((connected() >= needed).then_some(()))
        });
        let load = |count: &AtomicUsize| count.load(Ordering::Relaxed);
        let took = match all {
            Ok(()) => millis(start.elapsed()),
            Err(_) => format!("{} s, but only {} of them", max_wait.as_secs(), connected()),
        };
        Ok(format!(
            "{took} ({} connections lost, {} sessions expired)",
            load(&self.counts.lost),
            load(&self.counts.expired)
        ))
    }

    /// Stops the storm. Its sessions expire by themselves.
    pub fn stop(self) {
        self.counts.stop.store(true, Ordering::Relaxed);
        let ended = self.thread.join().expect("the storm does not panic");
        if let Err(error) = ended {
            crate::report::say(format!("the storm failed: {error:#}"));
        }
    }
}

/// Raises the limit of open files as far as allowed. Returns how many of `count` connections fit
/// below it.
#[must_use]
pub fn room_for(count: usize) -> usize {
    if raise_limit(count).is_err() {
        let maximum = getrlimit(Resource::Nofile).maximum;
        // If this fails too, the old limit counts.
        let _ = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: maximum,
                maximum,
            },
        );
    }
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    count.min(limit.saturating_sub(OTHER_FILES) as usize)
}

/// Raises the limit of open files for this process and the servers that it starts.
pub(super) fn raise_limit(count: usize) -> Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let needed = count as u64 + 1000;
    let maximum = limit.maximum.map(|maximum| maximum.max(needed));
    let current = limit.current.map(|current| current.max(needed));
    setrlimit(Resource::Nofile, Rlimit { current, maximum })
        .context("cannot raise the limit of open files")
}

enum State {
    /// Not connected. The next attempt is due at this time.
    Waiting(Instant),
    /// Connecting since this time. The handshake is not sent yet.
    Connecting(Instant),
    /// The handshake was sent at this time.
    Hello(Instant),
    /// Connected with a session. The next ping is due at this time.
    Open(Instant),
}

struct Guest {
    /// Index of the member that was tried last.
    next: usize,
    state: State,
    connection: Connection,
    session: Option<Session>,
}

impl Guest {
    fn new(number: usize) -> Self {
        Self {
            next: number,
            state: State::Waiting(Instant::now()),
            connection: Connection::new(READ_SIZE),
            session: None,
        }
    }
}

struct Crowd {
    addresses: Vec<SocketAddr>,
    counts: Arc<Counts>,
    poll: Poll,
    guests: Vec<Guest>,
}

impl Crowd {
    fn run(&mut self) -> Result<()> {
        let mut events = Events::with_capacity(4096);
        let mut next_scan = Instant::now();
        // The thread also ends if its storm was dropped.
        while !self.counts.stop.load(Ordering::Relaxed) && Arc::strong_count(&self.counts) > 1 {
            if next_scan <= Instant::now() {
                (0..self.guests.len()).try_for_each(|number| self.advance(number))?;
                next_scan = Instant::now() + SCAN;
            }
            let pause = next_scan.saturating_duration_since(Instant::now());
            self.poll.poll(&mut events, Some(pause))?;
            for event in &events {
                self.serve(event.token().0, event.is_writable());
            }
        }
        Ok(())
    }

    /// Carries out everything that is due for a session.
    fn advance(&mut self, number: usize) -> Result<()> {
        let now = Instant::now();
        let guest = &mut self.guests[number];
        match guest.state {
            State::Waiting(from) if from <= now => {
                guest.next = (guest.next + 1) % self.addresses.len();
                guest.state = State::Connecting(now);
                let address = self.addresses[guest.next];
                let Ok(stream) = MioStream::connect(address).map(Stream::plain) else {
                    guest.state = State::Waiting(now + RETRY);
                    return Ok(());
                };
                guest.connection.open(&self.poll, Token(number), stream)?;
            }
            State::Connecting(since) | State::Hello(since) if now - since > HELLO => {
                self.lose(number)
            }
            State::Open(due) if due <= now => {
                guest.state = State::Open(now + PING);
                if guest.connection.send(&ping_frame()).is_err() {
                    self.lose(number);
                }
            }
            State::Waiting(_) | State::Connecting(_) | State::Hello(_) | State::Open(_) => {}
        }
        Ok(())
    }

    fn lose(&mut self, number: usize) {
        let guest = &mut self.guests[number];
        if matches!(guest.state, State::Open(_)) {
            self.counts.connected.fetch_sub(1, Ordering::Relaxed);
            self.counts.lost.fetch_add(1, Ordering::Relaxed);
        }
        guest.connection.close();
        guest.state = State::Waiting(Instant::now() + RETRY);
    }

    fn serve(&mut self, number: usize, writable: bool) {
        let guest = &mut self.guests[number];
        if writable && matches!(guest.state, State::Connecting(_)) {
            guest.state = State::Hello(Instant::now());
            let frame = connect_frame(guest.session.as_ref(), SESSION_TIMEOUT);
            if guest.connection.send(&frame).is_err() {
                return self.lose(number);
            }
        }
        let read = guest.connection.read_all();
        while let Some(frame) = guest.connection.next_frame() {
            if matches!(guest.state, State::Hello(_)) {
                let answer = Ticket::granted(Bytes::copy_from_slice(frame));
                match granted_session(answer, guest.session.as_ref()) {
                    Ok((session, _)) => {
                        guest.session = Some(session);
                        guest.state = State::Open(Instant::now() + PING);
                        self.counts.connected.fetch_add(1, Ordering::Relaxed);
                    }
                    Err(ConnectError::Expired) => {
                        self.counts.expired.fetch_add(1, Ordering::Relaxed);
                        guest.session = None;
                        break;
                    }
                    Err(ConnectError::Io(_)) => break,
                }
            }
        }
        if read.is_err() {
            self.lose(number);
        }
    }
}

/// Connections with many requests, on which nothing is read.
#[derive(Debug)]
pub struct Deaf(Vec<TcpStream>);

impl Deaf {
    /// Number of connections that the servers have closed.
    #[must_use]
    pub fn closed(&self) -> usize {
        // The unread data would come before a normal end. So only a reset can be seen without
        // reading everything.
        let closed = |stream: &&TcpStream| !matches!(stream.take_error(), Ok(None));
        self.0.iter().filter(closed).count()
    }
}

/// Opens `count` connections. Each of them requests a node of 900 kB `depth` times.
pub fn never_read(addresses: &[SocketAddr], count: usize, depth: usize) -> Result<Deaf> {
    const BIG: &str = "/big";
    let first = *addresses.first().context("the ensemble has no members")?;
    let mut client = Client::connect(first, SESSION_TIMEOUT)?;
    let create = Request::create(BIG, &vec![b'x'; 900_000], &[Acl::open()], flags::PERSISTENT);
    let reply = client.call(&create)?;
    ensure!(
        matches!(reply.err, 0 | code::NODE_EXISTS),
        "cannot create {BIG}: {}",
        reply.err
    );
    client.close()?;
    let requests = vec![Request::get(BIG); depth];
    let mut deaf = Vec::new();
    for number in 0..count {
        let mut client = Client::connect(addresses[number % addresses.len()], SESSION_TIMEOUT)?;
        client.send(&requests)?;
        deaf.push(client.into_stream().socket);
    }
    Ok(Deaf(deaf))
}
