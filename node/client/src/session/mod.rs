//! A session without I/O: xids, pings, the last zxid, watches and timeouts. Time is an argument.
//!
//! A call waits, is written to the output, and is then in flight. Only calls in flight fail with
//! their connection.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use node_wire::proto::client::{NOTIFICATION_XID, OpCode, ReplyHeader, Request, Response};
use node_wire::proto::code::ErrorCode;
use node_wire::zxid::Zxid;
use tokio::sync::oneshot;

use crate::chroot::path_of;
use crate::error::Error;
use crate::frames::{SET_WATCHES_XID, Ticket, Xids, split_reply, write_request};
use crate::state::End;
use crate::watchers::{Event, Watcher, Watchers};

/// All that outlives a connection.
pub(crate) struct Session {
    pub(crate) ticket: Ticket,
    pub(crate) timeout: Duration,
    pub(crate) last_zxid: Zxid,
    /// The `auth` requests that each connection repeats.
    pub(crate) identities: Vec<Request>,
    xids: Xids,
    /// The session's own requests for this connection. They go before those that wait.
    own: Vec<Request>,
    waiting: VecDeque<Call>,
    in_flight: VecDeque<(i32, Call)>,
    watchers: Watchers,
    is_closing: bool,
    heard: Instant,
    sent: Instant,
}

/// A message from a user to the session.
pub(crate) enum Command {
    Call(Box<Call>),
    /// A watch of this path was dropped.
    Unwatch(String),
}

/// A request, and those who wait for its results.
pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) watcher: Option<Watcher>,
    pub(crate) reply: Option<oneshot::Sender<Result<Response, Error>>>,
}

/// The reason why a connection is of no more use.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Stop {
    /// Another one may do.
    #[error(transparent)]
    Broken(#[from] io::Error),
    /// The session is over, too.
    #[error(transparent)]
    Ended(#[from] End),
}

impl Session {
    pub(crate) fn new(
        now: Instant,
        ticket: Ticket,
        timeout: Duration,
        identities: Vec<Request>,
    ) -> Self {
        Self {
            ticket,
            timeout,
            last_zxid: Zxid::ZERO,
            identities,
            xids: Xids::default(),
            own: Vec::new(),
            waiting: VecDeque::new(),
            in_flight: VecDeque::new(),
            watchers: Watchers::default(),
            is_closing: false,
            heard: now,
            sent: now,
        }
    }

    /// Begins on a connection that has passed handshake and login.
    pub(crate) fn connected(&mut self, now: Instant, ticket: Ticket, timeout: Duration) {
        (self.ticket, self.timeout, self.heard, self.sent) = (ticket, timeout, now, now);
        self.own = self.watchers.renew(self.last_zxid);
    }

    pub(crate) fn take(&mut self, command: Command) {
        match command {
            Command::Unwatch(path) => self.prune(&path),
            Command::Call(call) if self.is_closing => call.answer(Err(End::Closed.into())),
            Command::Call(call) => {
                self.is_closing = call.request.op() == OpCode::CloseSession;
                self.waiting.push_back(*call);
            }
        }
    }

    /// Closes the session after the calls that wait.
    pub(crate) fn close(&mut self) {
        self.take(Command::Call(Call::own(Request::CloseSession).into()));
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.is_closing
    }

    /// Appends requests until `out` has enough for one write.
    pub(crate) fn transmit(&mut self, now: Instant, out: &mut BytesMut) {
        for request in std::mem::take(&mut self.own) {
            self.send(now, Call::own(request), out);
        }
        while out.len() < OUTPUT_BYTES
            && let Some(call) = self.waiting.pop_front()
        {
            self.send(now, call, out);
        }
        if now >= self.ping_at() {
            self.send(now, Call::own(Request::Ping), out);
        }
    }

    /// Notes that bytes have arrived. A large reply may take longer than the timeout.
    pub(crate) fn hear(&mut self, now: Instant) {
        self.heard = now;
    }

    /// Takes a reply or an event.
    pub(crate) fn receive(&mut self, frame: Bytes) -> Result<(), Stop> {
        let (header, body) = split_reply(frame)?;
        if header.xid == NOTIFICATION_XID {
            let event = Event::decode(header.zxid, body).map_err(io::Error::other)?;
            self.watchers.fire(&event);
            self.prune(&event.path);
            return Ok(());
        }
        // Mostly the first, but Apache's server answers `auth` and unknown operations ahead of
        // their turn.
        let at = self
            .in_flight
            .iter()
            .position(|(xid, _)| *xid == header.xid);
        let at =
            at.ok_or_else(|| io::Error::other("the server answered a request that was not sent"))?;
        let (code, request) = (ErrorCode(header.err), &mut self.in_flight[at].1.request);
        let op = request.op();
        let result = match code {
            ErrorCode::OK => Ok(Response::decode(op, body).map_err(io::Error::other)?),
            _ => {
                let path = path_of(request).cloned().unwrap_or_default();
                Err(Error::Refused { code, op, path })
            }
        };
        if op == OpCode::Auth && result.is_ok() && !self.identities.contains(request) {
            self.identities.push(request.clone());
        }
        let (_, call) = self.in_flight.remove(at).expect("it was just found");
        let outcome = consequence(op, header, &result);
        // Until all watches are registered, the next connection must ask for the same missed
        // events.
        if outcome.is_ok() && !matches!(self.in_flight.front(), Some((SET_WATCHES_XID, _))) {
            self.last_zxid = self.last_zxid.max(header.zxid);
        }
        self.finish(call, Some(code), result);
        outcome
    }

    /// The time at which a ping is due, or the server has been silent for too long.
    pub(crate) fn wake_at(&self) -> Instant {
        self.ping_at().min(self.leave_at())
    }

    /// The time at which a silent server is left. A third of the timeout remains for finding
    /// another.
    pub(crate) fn leave_at(&self) -> Instant {
        self.heard + self.timeout * 2 / 3
    }

    /// The time at which the search for a server ends. It is after the timeout, because a new
    /// leader renews all sessions.
    pub(crate) fn give_up_at(&self) -> Instant {
        self.heard + self.timeout * 4 / 3
    }

    /// Fails the calls in flight.
    pub(crate) fn disconnected(&mut self, reason: &str) {
        for (_, call) in std::mem::take(&mut self.in_flight) {
            self.finish(call, None, Err(Error::ConnectionLost(reason.into())));
        }
    }

    /// Fails all that is left.
    pub(crate) fn end(mut self, end: &End) {
        self.disconnected(&end.to_string());
        for call in self.waiting {
            call.answer(Err(end.clone().into()));
        }
        self.watchers.end(end);
    }

    fn ping_at(&self) -> Instant {
        self.sent + self.timeout / 3
    }

    fn send(&mut self, now: Instant, mut call: Call, out: &mut BytesMut) {
        if call.watcher.is_some()
            && let Some(path) = path_of(&mut call.request)
        {
            self.watchers.request(path);
        }
        let xid = self.xids.next(call.request.op());
        write_request(xid, &call.request, out);
        self.in_flight.push_back((xid, call));
        self.sent = now;
    }

    fn finish(&mut self, mut call: Call, code: Option<ErrorCode>, result: Result<Response, Error>) {
        if let Some(watcher) = call.watcher.take()
            && let Some(path) = path_of(&mut call.request)
        {
            self.watchers.settle(path, watcher, code);
            self.prune(path);
        }
        call.answer(result);
    }

    fn prune(&mut self, path: &str) {
        let removal = self.watchers.prune(path);
        self.own.extend(removal.filter(|_| !self.is_closing));
    }
}

impl Call {
    fn own(request: Request) -> Self {
        Self {
            request,
            watcher: None,
            reply: None,
        }
    }

    pub(crate) fn answer(self, result: Result<Response, Error>) {
        if let Some(reply) = self.reply {
            // The caller need not wait for it.
            let _ = reply.send(result);
        }
    }
}

/// Stops at a reply after which the server closes the connection. The next request would be lost
/// with it.
fn consequence(
    op: OpCode,
    header: ReplyHeader,
    result: &Result<Response, Error>,
) -> Result<(), Stop> {
    if op == OpCode::CloseSession {
        return Err(End::Closed.into());
    }
    let Err(error) = result else { return Ok(()) };
    let broken = || Err(io::Error::other(error.clone()).into());
    match ErrorCode(header.err) {
        ErrorCode::SESSION_CLOSED_REQUIRE_SASL_AUTH => Err(End::Denied(error.to_string()).into()),
        ErrorCode::AUTH_FAILED | ErrorCode::SESSION_EXPIRED | ErrorCode::SESSION_MOVED => broken(),
        ErrorCode::UNIMPLEMENTED if header.zxid <= Zxid::ZERO => broken(),
        // This connection stays open, but its watches would never fire.
        _ if header.xid == SET_WATCHES_XID => broken(),
        _ => Ok(()),
    }
}

/// Calls wait while the output has this many bytes.
const OUTPUT_BYTES: usize = 64 * 1024;

#[cfg(test)]
mod tests;
