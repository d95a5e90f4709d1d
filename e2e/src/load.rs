//! A load generator in one thread, with many connections and a constant number of requests in
//! flight on each. It must be cheap, because it shares the cores with the servers that it measures.
//! So it makes only one read call and one write call per batch of replies.

use std::io::{ErrorKind, Read, Write as _};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use bytes::{Buf, BufMut, BytesMut};
use mio::net::TcpStream as MioStream;
use mio::{Events, Interest, Poll, Token};

use crate::client::{Client, Request};
use crate::histogram::Histogram;
use crate::mix::{Frames, Mix, OwnNode};
use crate::stream::Stream;

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
const READ_SIZE: usize = 16 << 10;

/// A load: the requests and the number of connections.
#[derive(Clone, Debug)]
pub struct Load {
    /// Name of the load in the table.
    pub name: &'static str,
    /// Number of connections, spread over all members.
    pub connections: usize,
    /// Number of requests in flight on each connection.
    pub depth: usize,
    /// The requests.
    pub mix: Mix,
}

/// Result of a measurement.
#[derive(Clone, Debug)]
pub struct Measured {
    /// Replies per second.
    pub rate: f64,
    /// Number of replies in the worst second.
    pub worst_second: u64,
    /// Latencies of all replies.
    pub latency: Histogram,
    /// Number of replies.
    pub operations: u64,
}

/// A connection and its requests in flight.
struct Connection {
    stream: Stream<MioStream>,
    /// Input buffer. Its first `filled` bytes have been read but not processed.
    input: Vec<u8>,
    filled: usize,
    output: BytesMut,
    /// Send times of the requests in flight, as a ring. In nanoseconds since the start.
    sent: Vec<u64>,
    oldest: usize,
    xid: i32,
    own: OwnNode,
    /// The sync that precedes each request of [`Mix::SyncedGet`].
    sync: Option<Request>,
    /// True if the sync of the oldest request is answered.
    is_synced: bool,
}

impl Connection {
    fn open(address: SocketAddr, load: &Load) -> Result<Self> {
        let client = Client::connect(address, SESSION_TIMEOUT)?;
        let own = OwnNode::new(client.session().id);
        let stream = client.into_stream();
        stream.socket.set_nonblocking(true)?;
        Ok(Self {
            stream: stream.map(MioStream::from_std),
            input: vec![0; READ_SIZE],
            filled: 0,
            output: BytesMut::new(),
            sent: vec![0; load.depth],
            oldest: 0,
            xid: 0,
            own,
            sync: (load.mix == Mix::SyncedGet).then(|| Request::sync("/bench")),
            is_synced: false,
        })
    }

    fn request(&mut self, now: u64, slot: usize, frames: &mut Frames) {
        self.xid = if self.xid >= i32::MAX - 1 {
            1
        } else {
            self.xid + 1
        };
        if let Some(sync) = &self.sync {
            sync.write_frame(self.xid, &mut self.output);
            self.xid += 1;
        }
        let frame = frames.choose(&mut self.own);
        self.output.put_slice(&frame[..4]);
        self.output.put_i32(self.xid);
        self.output.put_slice(&frame[8..]);
        self.sent[slot] = now;
    }

    /// Reads the available input. Returns true if there may be more.
    fn fill(&mut self) -> Result<bool> {
        match self.stream.read(&mut self.input[self.filled..]) {
            Ok(0) => bail!("the server closed the connection"),
            Ok(n) => {
                self.filled += n;
                Ok(self.filled == self.input.len() || self.stream.may_have_more())
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Processes all complete replies in the input buffer and returns their number. While `more` is
    /// true, each reply is followed by a new request in the output buffer.
    fn replies(
        &mut self,
        now: u64,
        frames: &mut Frames,
        latency: Option<&mut Histogram>,
        more: bool,
    ) -> Result<u64> {
        let (mut count, mut start) = (0, 0);
        let mut latency = latency;
        while let Some(head) = self.input[start..self.filled].first_chunk::<20>() {
            let len = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize + 4;
            if self.filled - start < len {
                ensure!(len <= READ_SIZE, "a reply of {len} bytes is too large");
                break;
            }
            let err = i32::from_be_bytes([head[16], head[17], head[18], head[19]]);
            ensure!(err == 0, "error code {err}");
            start += len;
            self.is_synced = self.sync.is_some() && !self.is_synced;
            if self.is_synced {
                continue;
            }
            let slot = self.oldest;
            if let Some(latency) = &mut latency {
                latency.add(now - self.sent[slot]);
            }
            self.oldest = if slot + 1 == self.sent.len() {
                0
            } else {
                slot + 1
            };
            if more {
                self.request(now, slot, frames);
            }
            count += 1;
        }
        self.input.copy_within(start..self.filled, 0);
        self.filled -= start;
        Ok(count)
    }

    fn flush(&mut self) -> Result<()> {
        while !self.output.is_empty() {
            match self.stream.write(&self.output) {
                Ok(n) => self.output.advance(n),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

/// Runs `load` for `warm_up`, then measures it for `time`. Calls `mark` at the start and at the end
/// of the measurement. The load reads and sets the nodes at `paths`.
pub fn run(
    load: &Load,
    paths: &[String],
    addresses: &[SocketAddr],
    warm_up: Duration,
    time: Duration,
    mut mark: impl FnMut() -> Result<()>,
) -> Result<Measured> {
    let mut poll = Poll::new()?;
    let mut run = Run::start(load, paths, addresses, &poll)?;
    let (begin, end) = (
        warm_up.as_nanos() as u64,
        (warm_up + time).as_nanos() as u64,
    );
    let mut events = Events::with_capacity(load.connections);
    while run.outstanding > 0 {
        poll.poll(&mut events, Some(MAX_WAIT))?;
        ensure!(
            !events.is_empty(),
            "no reply for {MAX_WAIT:?} with {} requests in flight",
            run.outstanding
        );
        let now = run.now();
        if run.phase == Phase::WarmUp && now >= begin {
            run.phase = Phase::Measure;
            run.begin = now;
            mark()?;
        }
        if run.phase == Phase::Measure && now >= end {
            run.phase = Phase::Drain;
            run.end = now;
            mark()?;
        }
        for event in &events {
            run.serve(event.token().0, event.is_readable())?;
        }
    }
    run.finish(time)
}

/// Timeout for any reply from the servers.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Replies are not counted yet.
    WarmUp,
    /// Replies are counted.
    Measure,
    /// No new requests are sent, and the last replies are awaited.
    Drain,
}

/// A running load. Times are in nanoseconds since its start.
struct Run {
    connections: Vec<Connection>,
    frames: Frames,
    start: Instant,
    phase: Phase,
    begin: u64,
    end: u64,
    outstanding: usize,
    latency: Histogram,
    /// Number of replies in each second of the measurement.
    seconds: Vec<u64>,
}

impl Run {
    fn start(load: &Load, paths: &[String], addresses: &[SocketAddr], poll: &Poll) -> Result<Self> {
        let mut connections = Vec::new();
        for index in 0..load.connections {
            let mut connection = Connection::open(addresses[index % addresses.len()], load)?;
            let interest = Interest::READABLE | Interest::WRITABLE;
            poll.registry()
                .register(&mut connection.stream.socket, Token(index), interest)?;
            connections.push(connection);
        }
        let mut run = Self {
            connections,
            frames: Frames::new(load.mix, paths),
            start: Instant::now(),
            phase: Phase::WarmUp,
            begin: 0,
            end: 0,
            outstanding: load.connections * load.depth,
            latency: Histogram::default(),
            seconds: Vec::new(),
        };
        for connection in &mut run.connections {
            let now = run.start.elapsed().as_nanos() as u64;
            (0..load.depth).for_each(|slot| connection.request(now, slot, &mut run.frames));
            connection.flush()?;
        }
        Ok(run)
    }

    fn now(&self) -> u64 {
        self.start.elapsed().as_nanos() as u64
    }

    /// Reads and writes on a connection that is ready.
    fn serve(&mut self, index: usize, readable: bool) -> Result<()> {
        let mut more = readable;
        while more {
            more = self.connections[index].fill()?;
            let now = self.now();
            let go_on = self.phase != Phase::Drain;
            let latency = (self.phase == Phase::Measure).then_some(&mut self.latency);
            let count = self.connections[index].replies(now, &mut self.frames, latency, go_on)?;
            match self.phase {
                Phase::WarmUp => {}
                Phase::Measure => {
                    let second = ((now - self.begin) / 1_000_000_000) as usize;
                    if self.seconds.len() <= second {
                        self.seconds.resize(second + 1, 0);
                    }
                    self.seconds[second] += count;
                }
                Phase::Drain => self.outstanding -= count as usize,
            }
        }
        self.connections[index].flush()
    }

    /// Closes the sessions, so that they do not slow down the next load, and computes the result.
    fn finish(mut self, time: Duration) -> Result<Measured> {
        for connection in &mut self.connections {
            Request::close().write_frame(connection.xid, &mut connection.output);
            connection.flush()?;
        }
        let operations = self.latency.total();
        let rate = operations as f64 / ((self.end - self.begin) as f64 / 1e9);
        // A stall at the end leaves seconds without an entry.
        self.seconds.resize(time.as_secs().max(1) as usize, 0);
        Ok(Measured {
            rate,
            worst_second: self.seconds.into_iter().min().unwrap_or_default(),
            operations,
            latency: self.latency,
        })
    }
}
