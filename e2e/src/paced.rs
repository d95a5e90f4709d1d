//! A load at a fixed rate, in one thread. A request is sent when it is due, however many are
//! unanswered, and its latency counts from that moment. So a stall of the servers, or of this
//! thread, shows in every request that it delays.
//!
//! A client that loses its connection resumes its session on another member. Its requests in flight
//! fail, and later ones wait.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use mio::{Events, Poll, Token};
use node_client::frames::split_reply;
use rustix::event::{PollFd, PollFlags};

use crate::client::{Client, ConnectError, Request, Session};
use crate::connection::Connection;
use crate::histogram::Histogram;
use crate::mix::{Frames, Mix, OwnNode};
use crate::servers::MAX_WAIT;

/// A load whose connections take turns at even intervals.
#[derive(Clone, Copy, Debug)]
pub struct Paced {
    /// Requests per second, of all connections together.
    pub rate: u64,
    /// Number of connections, spread over all members.
    pub connections: usize,
    /// The requests. Each must have one reply, and bring its own keys.
    pub mix: Mix,
}

/// The fate of the requests that were due after the warm-up.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Time from when a request was due until its reply, for those that succeeded.
    pub latency: Histogram,
    /// Time from when a request was due until this thread got to it. It is part of the latency.
    pub lag: Histogram,
    /// Requests that got an error, or whose connection broke before the reply.
    pub failed: u64,
    /// Requests that were due while their client had no connection. Some client libraries would
    /// fail these, too.
    pub held_back: u64,
    /// The longest time without any successful reply.
    pub stall: Duration,
}

/// Runs `load` for `warm_up`, calls `begin`, and measures for `time`. It goes on until no client
/// has lacked a connection for a second.
pub fn run(
    load: Paced,
    addresses: &[SocketAddr],
    warm_up: Duration,
    time: Duration,
    begin: impl FnOnce(),
) -> Result<Outcome> {
    let mut run = Run::start(load, addresses, warm_up)?;
    let mut events = Events::with_capacity(load.connections);
    let (mut begin, mut end) = (Some(begin), warm_up + time);
    loop {
        let now = run.start.elapsed();
        ensure!(
            now < warm_up + time + MAX_WAIT,
            "not all clients are served after {MAX_WAIT:?}"
        );
        if let Some(begin) = begin.take_if(|_| now >= warm_up) {
            begin();
        }
        if run.take_back_sessions()? {
            end = end.max(now + AFTERMATH);
        }
        while let Some((number, due)) = run.schedule.take(now.min(end)) {
            run.request(number as usize % load.connections, due);
        }
        if now >= end && run.lines.iter().all(|line| line.due.is_empty()) {
            return run.finish();
        }
        let pause = match now < end {
            true => run.schedule.next_due().saturating_sub(run.start.elapsed()),
            false => Duration::from_millis(1),
        };
        // The timeout of mio counts in whole milliseconds.
        let mut ready = [PollFd::new(run.poll.registry(), PollFlags::IN)];
        if rustix::event::poll(&mut ready, Some(&pause.try_into()?))? > 0 {
            run.poll.poll(&mut events, Some(Duration::ZERO))?;
            events.iter().for_each(|event| run.serve(event.token().0));
        }
    }
}

/// The times at which requests are due, since the start. They depend on nothing but the rate.
struct Schedule {
    rate: u64,
    taken: u64,
}

impl Schedule {
    fn next_due(&self) -> Duration {
        Duration::from_nanos(self.taken * 1_000_000_000 / self.rate)
    }

    /// The number and the time of the next request, if it was due before `now`.
    fn take(&mut self, now: Duration) -> Option<(u64, Duration)> {
        let due = Some(self.next_due()).filter(|due| *due < now)?;
        self.taken += 1;
        Some((self.taken - 1, due))
    }
}

struct Run {
    addresses: Vec<SocketAddr>,
    poll: Poll,
    lines: Vec<Line>,
    frames: Frames,
    schedule: Schedule,
    start: Instant,
    warm_up: Duration,
    last_reply: Duration,
    outcome: Outcome,
}

/// A session and its unanswered requests.
struct Line {
    connection: Connection,
    /// While the connection is closed, this thread looks for a member that resumes the session.
    resuming: Option<JoinHandle<Result<Client>>>,
    session: Session,
    own: OwnNode,
    xid: i32,
    /// The times at which the unanswered requests were due, oldest first.
    due: VecDeque<Duration>,
}

impl Run {
    fn start(load: Paced, addresses: &[SocketAddr], warm_up: Duration) -> Result<Self> {
        let poll = Poll::new()?;
        let open = |index: usize| {
            let client = Client::connect(addresses[index % addresses.len()], SESSION_TIMEOUT)?;
            let mut line = Line {
                connection: Connection::new(READ_SIZE),
                resuming: None,
                session: client.session().clone(),
                own: OwnNode::new(client.session().id),
                xid: 0,
                due: VecDeque::new(),
            };
            line.connection.adopt(&poll, Token(index), client)?;
            Ok(line)
        };
        Ok(Self {
            addresses: addresses.to_vec(),
            lines: (0..load.connections).map(open).collect::<Result<_>>()?,
            poll,
            frames: Frames::new(load.mix, &[]),
            schedule: Schedule {
                rate: load.rate,
                taken: 0,
            },
            start: Instant::now(),
            warm_up,
            last_reply: warm_up,
            outcome: Outcome::default(),
        })
    }

    fn request(&mut self, index: usize, due: Duration) {
        let line = &mut self.lines[index];
        if due >= self.warm_up {
            let lag = self.start.elapsed() - due;
            self.outcome.lag.add(lag.as_nanos() as u64);
            self.outcome.held_back += u64::from(line.resuming.is_some());
        }
        line.xid += 1;
        let frame = self.frames.choose(&mut line.own);
        line.connection.queue(line.xid, frame);
        line.due.push_back(due);
        if line.connection.flush().is_err() {
            self.lose(index);
        }
    }

    fn serve(&mut self, index: usize) {
        let connection = &mut self.lines[index].connection;
        let exchanged = connection.read_all().and_then(|()| connection.flush());
        // Replies that came before the end of a connection count.
        if self.take_replies(index).and(exchanged).is_err() {
            self.lose(index);
        }
    }

    fn take_replies(&mut self, index: usize) -> io::Result<()> {
        let (line, now) = (&mut self.lines[index], self.start.elapsed());
        while let Some(frame) = line.connection.next_frame() {
            let (header, _) = split_reply(Bytes::copy_from_slice(frame))?;
            line.session.last_zxid = line.session.last_zxid.max(header.zxid.0);
            let due = line.due.pop_front().ok_or(ErrorKind::InvalidData)?;
            if due < self.warm_up {
                continue;
            }
            if header.err == 0 {
                self.outcome.latency.add((now - due).as_nanos() as u64);
                self.outcome.stall = self.outcome.stall.max(now - self.last_reply);
                self.last_reply = now;
            } else {
                self.outcome.failed += 1;
            }
        }
        Ok(())
    }

    fn lose(&mut self, index: usize) {
        let line = &mut self.lines[index];
        let in_flight = line.due.drain(..).filter(|due| *due >= self.warm_up);
        self.outcome.failed += in_flight.count() as u64;
        line.connection.close();
        let (mut addresses, session) = (self.addresses.clone(), line.session.clone());
        addresses.rotate_left((index + 1) % self.addresses.len());
        line.resuming = Some(thread::spawn(move || resume(&addresses, &session)));
    }

    /// Goes on with the sessions that were resumed. Returns true if any session was without a
    /// connection.
    fn take_back_sessions(&mut self) -> Result<bool> {
        let mut was_any_lost = false;
        for (index, line) in self.lines.iter_mut().enumerate() {
            was_any_lost |= line.resuming.is_some();
            if let Some(thread) = line.resuming.take_if(|thread| thread.is_finished()) {
                let client = thread.join().expect("connecting does not panic")?;
                // The first event of the new socket sends the requests that wait.
                line.connection.adopt(&self.poll, Token(index), client)?;
            }
        }
        Ok(was_any_lost)
    }

    /// Closes the sessions, so that they do not slow down the next load.
    fn finish(mut self) -> Result<Outcome> {
        let close = Request::close().frame(0);
        for line in &mut self.lines {
            line.connection.queue(line.xid + 1, &close);
            line.connection.flush()?;
        }
        Ok(self.outcome)
    }
}

/// Tries the members in turn. Pauses grow with the time, so that asking does not slow down the
/// election.
fn resume(addresses: &[SocketAddr], session: &Session) -> Result<Client> {
    let start = Instant::now();
    let is_in_time = |_: &_| start.elapsed() < MAX_WAIT;
    for &address in addresses.iter().cycle().take_while(is_in_time) {
        match Client::open(address, SESSION_TIMEOUT, Some(session)) {
            Err(ConnectError::Io(_)) => thread::sleep(start.elapsed() / 10),
            answer => return Ok(answer?),
        }
    }
    bail!("no member has resumed a session within {MAX_WAIT:?}")
}

const SESSION_TIMEOUT: Duration = Duration::from_secs(30);
const READ_SIZE: usize = 16 << 10;
/// The least time for which the load goes on after the last client is back.
const AFTERMATH: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_keep_their_times_however_late_they_are_taken() {
        let (rate, us) = (10_000, Duration::from_micros);
        let mut schedule = Schedule { rate, taken: 0 };
        let mut take = |now| std::iter::from_fn(|| schedule.take(us(now))).collect::<Vec<_>>();
        assert_eq!(take(50), [(0, us(0))]);
        assert_eq!(take(99), []);
        assert_eq!(take(350), [(1, us(100)), (2, us(200)), (3, us(300))]);
    }

    #[test]
    fn a_rate_that_does_not_divide_a_second_does_not_drift() {
        let mut schedule = Schedule { rate: 7, taken: 0 };
        let hour = std::iter::from_fn(|| schedule.take(Duration::from_secs(3600)));
        assert_eq!(hour.count(), 7 * 3600);
    }
}
