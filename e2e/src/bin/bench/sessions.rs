//! One process of the part `crowd`: thousands of sessions in one thread, each with an ephemeral
//! node and a watch on it. They ping, time out and reconnect by the rules of Apache's Java client.
//! The parent asks in lines on standard input, and gets [`Counts`] for each.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::mpsc::{self, TryRecvError};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use bytes::{Bytes, BytesMut};
use mio::net::TcpStream;
use mio::{Events, Poll, Token};
use node_client::frames::{SET_WATCHES_XID, Ticket, split_reply};
use node_core::proto::client::{PING_XID, Request as Op, SetWatches};
use node_core::proto::data::Acl;
use node_core::zxid::Zxid;
use serde::{Deserialize, Serialize};

use e2e::client::{Request, code, flags, ping_frame};
use e2e::connection::Connection;
use e2e::faults::storm::room_for;
use e2e::mix::DATA;
use e2e::stream::Stream;

use crate::args::Args;

/// A question that changes nothing.
pub(crate) const COUNT: &str = "count";
/// After this question, a session counts as served only once it has read its node again.
pub(crate) const CHECK: &str = "check";
/// The timeout of the sessions. They ping after a third of it.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// The answer to every question.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Counts {
    /// Sessions that are connected, have set their watch, and have read their node.
    pub(crate) served: usize,
    /// Sessions that a server has declared expired, or whose node is gone.
    pub(crate) expired: usize,
    /// Connections that ended after they had a session.
    pub(crate) lost: usize,
}

/// Runs `--sessions` sessions on `--servers`, until standard input ends.
pub(crate) fn run(args: &Args, first: usize) -> Result<()> {
    let count = args.sessions;
    ensure!(
        room_for(count) == count,
        "the limit of open files is too low"
    );
    let (sender, questions) = mpsc::channel();
    std::thread::spawn(move || io::stdin().lines().try_for_each(|line| sender.send(line)));
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(1024));
    let (mut sessions, mut next_scan) = (Vec::<Session>::new(), Instant::now());
    let mut begun = 0;
    loop {
        while sessions.len() < count.min(begun + BEGINNING_AT_ONCE) {
            let mut session = Session::new(first + sessions.len(), &args.servers);
            session.connect(&poll, Token(sessions.len()))?;
            sessions.push(session);
        }
        poll.poll(&mut events, Some(SCAN / 5))?;
        for event in &events {
            let session = &mut sessions[event.token().0];
            let had_node = session.has_node;
            session.serve()?;
            begun += usize::from(session.has_node && !had_node);
        }
        let now = Instant::now();
        if now >= next_scan {
            next_scan = now + SCAN;
            let all = sessions.iter_mut().enumerate();
            for (index, session) in all.filter(|(_, session)| session.due <= now) {
                session.on_due(&poll, Token(index))?;
            }
        }
        match questions.try_recv() {
            Ok(question) => answer(&question?, &mut sessions)?,
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => return Ok(()),
        }
    }
}

fn answer(question: &str, sessions: &mut [Session]) -> Result<()> {
    let mut counts = Counts::default();
    for session in sessions {
        if question == CHECK && matches!(session.state, State::Reading | State::Served) {
            session.read_node(BytesMut::new());
        }
        counts.served += usize::from(session.state == State::Served);
        counts.expired += usize::from(session.state == State::Expired);
        counts.lost += session.lost;
    }
    println!("{}", serde_json::to_string(&counts)?);
    Ok(())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// There is no connection.
    Away,
    /// The handshake is not sent yet.
    Connecting,
    /// The handshake is not answered yet.
    Greeting,
    /// The last read of the node is not answered yet.
    Reading,
    Served,
    Expired,
}

struct Session {
    state: State,
    /// The time of the next attempt or ping, or the timeout for an answer.
    due: Instant,
    awaits_ping: bool,
    has_node: bool,
    number: usize,
    /// The members in this session's own order. The first was tried last.
    members: Vec<SocketAddr>,
    connection: Connection,
    ticket: Ticket,
    seen: Zxid,
    xid: i32,
    lost: usize,
}

impl Session {
    fn new(number: usize, servers: &[SocketAddr]) -> Self {
        // The members listen on all loopback addresses. With only one, the kernel would search long
        // for each free source port.
        let host = Ipv4Addr::new(127, 0, 0, 1 + (number % 16) as u8);
        let mut members: Vec<SocketAddr> =
            servers.iter().map(|it| (host, it.port()).into()).collect();
        fastrand::shuffle(&mut members);
        Self {
            state: State::Away,
            due: Instant::now(),
            awaits_ping: false,
            has_node: false,
            number,
            members,
            connection: Connection::new(READ_SIZE),
            ticket: Ticket::NEW,
            seen: Zxid::ZERO,
            xid: 0,
            lost: 0,
        }
    }

    fn on_due(&mut self, poll: &Poll, token: Token) -> Result<()> {
        match self.state {
            State::Away => self.connect(poll, token)?,
            State::Served if !self.awaits_ping => {
                self.awaits_ping = true;
                self.enter(State::Served, TIMEOUT / 3);
                self.send(&ping_frame());
            }
            State::Connecting | State::Greeting | State::Reading | State::Served => self.lose(),
            State::Expired => {}
        }
        Ok(())
    }

    fn connect(&mut self, poll: &Poll, token: Token) -> Result<()> {
        self.members.rotate_left(1);
        self.enter(State::Connecting, TIMEOUT / self.members.len() as u32);
        match TcpStream::connect(self.members[0]) {
            Ok(socket) => self.connection.open(poll, token, Stream::plain(socket))?,
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => self.lose(),
            Err(error) => bail!("this machine cannot open another connection: {error}"),
        }
        Ok(())
    }

    fn serve(&mut self) -> Result<()> {
        if self.state == State::Connecting {
            self.state = State::Greeting;
            self.send(&self.ticket.handshake(self.seen, TIMEOUT));
            return Ok(());
        }
        let read = self.connection.read_all();
        while let Some(frame) = self.connection.next_frame().map(Bytes::copy_from_slice) {
            match self.state {
                State::Greeting => self.on_greeting(frame)?,
                State::Reading | State::Served => self.on_reply(frame)?,
                State::Away | State::Connecting | State::Expired => {}
            }
        }
        if read.is_err() && !matches!(self.state, State::Away | State::Expired) {
            self.lose();
        }
        Ok(())
    }

    fn on_greeting(&mut self, frame: Bytes) -> Result<()> {
        let Some((ticket, timeout)) = Ticket::granted(frame)? else {
            self.expire();
            return Ok(());
        };
        ensure!(timeout == TIMEOUT, "the server grants {timeout:?}");
        self.ticket = ticket;
        let mut output = BytesMut::new();
        if self.has_node {
            let watches = SetWatches {
                relative_zxid: self.seen,
                data: vec![self.path()],
                ..SetWatches::default()
            };
            Request::of(&Op::SetWatches(watches)).write_frame(SET_WATCHES_XID, &mut output);
        } else {
            self.xid += 1;
            Request::create(&self.path(), DATA, &[Acl::open()], flags::EPHEMERAL)
                .write_frame(self.xid, &mut output);
        }
        self.read_node(output);
        Ok(())
    }

    /// Sends `output`, and behind it a read. The first one sets the watch.
    fn read_node(&mut self, mut output: BytesMut) {
        self.xid += 1;
        let (path, watch) = (self.path(), !self.has_node);
        Request::of(&Op::Exists { path, watch }).write_frame(self.xid, &mut output);
        self.enter(State::Reading, TIMEOUT * 2 / 3);
        self.send(&output);
    }

    fn on_reply(&mut self, frame: Bytes) -> Result<()> {
        let (header, _) = split_reply(frame)?;
        self.seen = self.seen.max(header.zxid);
        match header.err {
            0 if header.xid == self.xid => {
                // The sessions' pings must not all come at once, as their reads may.
                (self.has_node, self.awaits_ping) = (true, false);
                self.enter(State::Served, (TIMEOUT / 3).mul_f64(fastrand::f64()));
            }
            0 if header.xid == PING_XID => self.awaits_ping = false,
            // A create whose reply was lost is sent again.
            0 | code::NODE_EXISTS => {}
            code::NO_NODE | code::SESSION_EXPIRED => self.expire(),
            _ => self.lose(),
        }
        Ok(())
    }

    fn send(&mut self, bytes: &[u8]) {
        if self.connection.send(bytes).is_err() {
            self.lose();
        }
    }

    fn lose(&mut self) {
        self.lost += usize::from(matches!(self.state, State::Reading | State::Served));
        self.connection.close();
        self.enter(State::Away, LONGEST_PAUSE.mul_f64(fastrand::f64()));
    }

    fn expire(&mut self) {
        self.connection.close();
        self.state = State::Expired;
    }

    fn enter(&mut self, state: State, due_in: Duration) {
        (self.state, self.due) = (state, Instant::now() + due_in);
    }

    fn path(&self) -> String {
        format!("/bench/new/session-{}", self.number)
    }
}

/// Room for the replies to a create and a read, which come together.
const READ_SIZE: usize = 256;
/// New sessions come in an orderly way. Those that reconnect do not.
const BEGINNING_AT_ONCE: usize = 100;
/// Before each attempt to reconnect, a session pauses for a random part of this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// Interval between two searches for sessions that have something due.
const SCAN: Duration = Duration::from_millis(50);
