//! A load generator in one thread, with many connections and a constant number of requests in
//! flight on each. It must be cheap, because it shares the cores with the servers that it measures.
//! So it makes only one read call and one write call per batch of replies.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use mio::{Events, Poll, Token};

use crate::client::{Client, Request};
use crate::connection::Connection;
use crate::histogram::Histogram;
use crate::mix::{Frames, Mix, OwnNode};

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

/// A session and its requests in flight.
struct Line {
    connection: Connection,
    /// Send times of the requests in flight, oldest first. In nanoseconds since the start.
    sent: VecDeque<u64>,
    xid: i32,
    own: OwnNode,
    /// The sync that precedes each request of [`Mix::SyncedGet`].
    sync: Option<Bytes>,
    /// True if the sync of the oldest request is answered.
    is_synced: bool,
}

impl Line {
    fn open(poll: &Poll, token: Token, address: SocketAddr, load: &Load) -> Result<Self> {
        let client = Client::connect(address, SESSION_TIMEOUT)?;
        let own = OwnNode::new(client.session().id);
        let mut connection = Connection::new(READ_SIZE);
        connection.adopt(poll, token, client)?;
        Ok(Self {
            connection,
            sent: VecDeque::with_capacity(load.depth),
            xid: 0,
            own,
            sync: (load.mix == Mix::SyncedGet).then(|| Request::sync("/bench").frame(0)),
            is_synced: false,
        })
    }

    fn request(&mut self, now: u64, frames: &mut Frames) {
        self.xid = if self.xid >= i32::MAX - 1 {
            1
        } else {
            self.xid + 1
        };
        if let Some(sync) = &self.sync {
            self.connection.queue(self.xid, sync);
            self.xid += 1;
        }
        let frame = frames.choose(&mut self.own);
        self.connection.queue(self.xid, frame);
        self.sent.push_back(now);
    }

    /// Processes all complete replies that have been read, and returns their number. While `more`
    /// is true, a new request is queued for each reply.
    fn replies(
        &mut self,
        now: u64,
        frames: &mut Frames,
        mut latency: Option<&mut Histogram>,
        more: bool,
    ) -> Result<u64> {
        let mut count = 0;
        while let Some(frame) = self.connection.next_frame() {
            // Decoding the header would take a copy of the frame.
            let &[.., a, b, c, d] = frame.first_chunk::<16>().context("a reply is too short")?;
            let err = i32::from_be_bytes([a, b, c, d]);
            ensure!(err == 0, "error code {err}");
            self.is_synced = self.sync.is_some() && !self.is_synced;
            if self.is_synced {
                continue;
            }
            let sent = self.sent.pop_front().context("a reply has no request")?;
            if let Some(latency) = &mut latency {
                latency.add(now - sent);
            }
            if more {
                self.request(now, frames);
            }
            count += 1;
        }
        Ok(count)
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
    lines: Vec<Line>,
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
        let open =
            |index: usize| Line::open(poll, Token(index), addresses[index % addresses.len()], load);
        let mut run = Self {
            lines: (0..load.connections).map(open).collect::<Result<_>>()?,
            frames: Frames::new(load.mix, paths),
            start: Instant::now(),
            phase: Phase::WarmUp,
            begin: 0,
            end: 0,
            outstanding: load.connections * load.depth,
            latency: Histogram::default(),
            seconds: Vec::new(),
        };
        for line in &mut run.lines {
            let now = run.start.elapsed().as_nanos() as u64;
            (0..load.depth).for_each(|_| line.request(now, &mut run.frames));
            line.connection.flush()?;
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
            more = self.lines[index].connection.read_once()?;
            let now = self.now();
            let go_on = self.phase != Phase::Drain;
            let latency = (self.phase == Phase::Measure).then_some(&mut self.latency);
            let count = self.lines[index].replies(now, &mut self.frames, latency, go_on)?;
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
        Ok(self.lines[index].connection.flush()?)
    }

    /// Closes the sessions, so that they do not slow down the next load, and computes the result.
    fn finish(mut self, time: Duration) -> Result<Measured> {
        for line in &mut self.lines {
            line.connection.queue(line.xid, &Request::close().frame(0));
            line.connection.flush()?;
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
