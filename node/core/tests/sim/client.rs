//! Simulated clients. Their sessions move, expire and end; they write, read and watch. Each checks
//! what it was promised.

mod read_only;
pub(crate) mod requests;
mod watches;

use std::collections::VecDeque;

use bytes::Bytes;
use node_core::proto::client::{ConnectRequest, ConnectResponse, OpCode, Request, Response};
use node_core::proto::code::ErrorCode;
use node_core::proto::quorum::Proposal;
use node_core::proto::txn::{TxnEntry, TxnHeader};
use node_core::replica::watch::ConnectionId;
use node_core::zxid::{ServerId, SessionId, Zxid};

use crate::checkers::Checkers;
use crate::mirror::Mirror;
use crate::model::Answer;
use crate::service::{Connection, ToClient, ToServer, has_ended};
use crate::world::World;
use crate::world::events::Event;
use watches::Watch;

struct Sent {
    /// The request's number in the recorder.
    op: u64,
    xid: i32,
    request: Request,
    at: u64,
    /// The newest write acknowledged to any client when the request was sent.
    acknowledged: Zxid,
}

#[derive(Default)]
pub(crate) struct Client {
    pub(crate) session: Option<SessionId>,
    /// The session's password.
    pub(crate) password: Bytes,
    timeout_ms: i32,
    last_zxid: Zxid,
    xid: i32,
    /// Numbers its requests from 1 again on every connection, like kazoo.
    recounts: bool,
    /// True if it also sends ClickHouse's writes.
    uses_extensions: bool,
    /// The user as whom it has logged in.
    pub(crate) user: Option<&'static str>,
    pub(crate) changes_grants: bool,
    /// The answers to its steps of a restore, until somebody takes them.
    pub(crate) restored: VecDeque<ErrorCode>,
    connection: Option<ConnectionId>,
    is_open: bool,
    pub(crate) accepts_read_only: bool,
    /// True while it is connected to a read-only server.
    is_read_only: bool,
    /// True if its session was local when it last connected. Another server then says that it has
    /// expired, even during its upgrade.
    was_local: bool,
    /// True if its session was alive when it connected. One that it has guessed may begin later.
    was_alive: bool,
    since: u64,
    in_flight: VecDeque<Sent>,
    /// The time of the last answer.
    answered_at: u64,
    watches: Vec<Watch>,
    /// Nodes that it has created.
    known: Vec<String>,
    pub(crate) silent_until: u64,
    /// The only server that it connects to, if set.
    pub(crate) only: Option<ServerId>,
    /// The timeout that it requests, instead of a random one.
    pub(crate) asks_ms: Option<i32>,
    /// The number of answered writes.
    pub(crate) answered: u64,
    /// Set if it watches everything.
    pub(crate) mirror: Option<Mirror>,
}

/// The behaviour of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mood {
    /// They move, become silent and end their sessions.
    Wild,
    /// They read and write.
    Calm,
    /// They only keep their sessions.
    Quiet,
}

impl Client {
    pub(crate) fn new(recounts: bool) -> Self {
        Self {
            recounts,
            ..Self::default()
        }
    }

    pub(crate) fn lose_session(&mut self) {
        self.session = None;
        self.last_zxid = Zxid::ZERO;
        self.xid = 0;
        self.watches.clear();
        self.known.clear();
        self.restored.clear();
    }

    /// Makes it do nothing by itself until the given time.
    pub(crate) fn rest(&mut self, until: u64) {
        self.silent_until = until;
    }

    /// True if it was answered so recently that its session must still be alive.
    fn is_answered(&self, now: u64) -> bool {
        // Read-only mode promises no session: its server may be cut off, and has told the client.
        self.may_write() && now - self.answered_at < max_wait_ms(self.timeout_ms)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.is_open
    }

    /// True if it is connected, and not in read-only mode.
    pub(crate) fn may_write(&self) -> bool {
        self.is_open && !self.is_read_only
    }

    /// Gives the next request this number.
    pub(crate) fn count_from(&mut self, xid: i32) {
        self.xid = xid - 1;
    }

    pub(crate) fn connection(&self) -> Option<ConnectionId> {
        self.connection
    }

    pub(crate) fn timeout_ms(&self) -> u64 {
        self.timeout_ms as u64
    }

    /// The number of its unanswered requests.
    pub(crate) fn waits_for(&self) -> usize {
        self.in_flight.len()
    }

    pub(crate) fn disconnect(&mut self) {
        self.connection = None;
        self.is_open = false;
        self.in_flight.clear();
        if std::mem::take(&mut self.is_read_only) {
            self.lose_session();
        }
    }
}

/// How long a client waits for an answer. Like real clients, it keeps a third of the timeout for
/// finding another server.
fn max_wait_ms(timeout_ms: i32) -> u64 {
    timeout_ms as u64 * 2 / 3
}

/// Checks that a read shows the state at its zxid.
fn read_is_right(
    checkers: &Checkers,
    session: SessionId,
    request: &Request,
    answer: &Answer,
    zxid: Zxid,
) {
    let model = &checkers.model;
    let expected = match request {
        Request::Exists { path, .. } => model.at(path, zxid).map(|n| Response::Stat(n.stat())),
        Request::GetData { path, .. } => model
            .at(path, zxid)
            .map(|n| Response::Data(n.data.clone(), n.stat())),
        Request::GetChildren2 { path, .. } => model
            .at(path, zxid)
            .map(|n| Response::NamesStat(model.children(path, zxid).iter().collect(), n.stat())),
        _ => Some(Response::Empty),
    };
    let mut found = answer.clone();
    if let Ok(Response::NamesStat(names, _)) = &mut found {
        let mut sorted: Vec<_> = names.iter().collect();
        sorted.sort_unstable();
        *names = sorted.iter().collect();
    }
    let expected = match request.path() {
        Some(path) if !model.reaches(session, path, zxid) => Err(ErrorCode::NO_AUTH),
        _ => expected.ok_or(ErrorCode::NO_NODE),
    };
    assert_eq!(found, expected, "{request:?} at {zxid}");
}

impl World {
    pub(crate) fn wake(&mut self, index: usize) {
        let next = self.now + self.rng.range(5, 120);
        self.schedule(next, Event::Wake { client: index });
        let now = self.now;
        let client = &self.clients[index];
        if client.silent_until > now {
            return;
        }
        if client.connection.is_none() {
            return self.connect(index, false);
        }
        if !client.is_open {
            if now - client.since > 1000 {
                self.leave(index, false);
            }
            return;
        }
        let max_wait = max_wait_ms(client.timeout_ms);
        let oldest = client.in_flight.front();
        if let Some(sent) = oldest.filter(|s| s.at + max_wait < now) {
            let in_peace = self.peace_since.is_some_and(|since| since <= sent.at);
            assert!(!in_peace, "{:?} is not answered", sent.request);
            let quietly = self.rng.one_in(2);
            return self.leave(index, quietly);
        }
        self.act(index);
    }

    fn act(&mut self, index: usize) {
        if self.mood == Mood::Wild && self.clients[index].in_flight.len() < 6 {
            match self.rng.range(0, 150) {
                0..=2 | 8..=12 => return self.connect(index, true),
                3 | 4 => {
                    // Its last writes are still in flight.
                    for _ in 0..self.rng.range(0, 4) {
                        let request = self.clients[index].write(&mut self.rng);
                        self.request(index, request);
                    }
                    return self.request(index, Request::CloseSession);
                }
                5 if !self.keeps_sessions => {
                    let client = &mut self.clients[index];
                    client.silent_until = self.now + client.timeout_ms as u64 * 2 + 600;
                    return;
                }
                6 => {
                    let quietly = self.rng.one_in(2);
                    return self.leave(index, quietly);
                }
                7 if self.setup.reconfig_enabled => {
                    let request = self.some_reconfig();
                    return self.request(index, request);
                }
                _ => {}
            }
        }
        if self.clients[index].in_flight.len() >= 6 {
            return;
        }
        if self.mood == Mood::Quiet {
            return self.request(index, Request::Ping);
        }
        for _ in 0..self.rng.range(1, 4) {
            let request = match self.rng.range(0, 10) {
                0..=4 => self.clients[index].write(&mut self.rng),
                5 => Request::Sync { path: "/a".into() },
                _ if self.clients[index].mirror.is_some() => Request::Ping,
                _ => Client::read(&mut self.rng),
            };
            self.request(index, request);
        }
    }

    /// Connects to a server. A client that moves does not close its old connection.
    pub(crate) fn connect(&mut self, index: usize, moves: bool) {
        let ids = self.ids();
        let any = self.rng.pick(&ids).unwrap();
        let lure = self.lure.filter(|(_, until)| *until > self.now);
        let lured = lure.filter(|_| self.rng.one_in(2)).map(|(to, _)| to);
        let to = self.clients[index].only.or(lured).unwrap_or(any);
        if moves {
            self.counts.moved += 1;
            // Requests still in flight race with the move.
            for _ in 0..self.rng.range(0, 3) {
                let request = self.clients[index].write(&mut self.rng);
                self.request(index, request);
            }
            self.leave(index, true);
        }
        if !self.is_up(to) {
            return;
        }
        self.connection_count += 1;
        let id = ConnectionId(self.connection_count);
        let connection = Connection::new(index, to, self.nodes[&to].life, self.clients[index].user);
        self.connections.insert(id, connection);
        let now = self.now;
        // 400 ms is shorter than some pauses of a leader. Those must not end a session.
        let least_ms = if self.keeps_sessions { 400 } else { 800 };
        let any_ms = self.rng.range(least_ms, 3000) as i32;
        let client = &mut self.clients[index];
        let timeout_ms = client.asks_ms.unwrap_or(any_ms);
        client.connection = Some(id);
        client.since = now;
        client.was_local = client.session.is_some_and(|it| self.checkers.is_local(it));
        client.was_alive = client.session.is_some_and(|it| self.checkers.must_live(it));
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: client.last_zxid,
            timeout_ms,
            session: client.session.unwrap_or(SessionId(0)),
            password: client.session.map(|_| client.password.clone()),
            read_only: Some(client.accepts_read_only),
        };
        self.send_to_server(id, ToServer::Connect(request));
    }

    /// Ends the connection. If `quietly`, the server does not notice for a while.
    pub(crate) fn leave(&mut self, index: usize, quietly: bool) {
        if let Some(id) = self.clients[index].connection {
            self.disconnect(index);
            let pause = if quietly { self.rng.range(0, 3000) } else { 0 };
            let connection = self.connections.get_mut(&id);
            let at = connection.map_or(0, |c| c.to_server_at).max(self.now + 1) + pause;
            let message = ToServer::Closed;
            self.schedule(at, Event::ToServer { id, message });
        }
    }

    fn disconnect(&mut self, index: usize) {
        let client = &mut self.clients[index];
        client.disconnect();
        if let Some(session) = client.session {
            self.recorder.disconnected(session);
        }
    }

    pub(crate) fn request(&mut self, index: usize, request: Request) {
        let acknowledged = self.acknowledged;
        let client = &mut self.clients[index];
        let (id, session) = (client.connection.unwrap(), client.session.unwrap());
        client.xid += 1;
        let xid = client.xid;
        let op = self.recorder.asks(session, &request);
        client.in_flight.push_back(Sent {
            op,
            xid,
            request: request.clone(),
            at: self.now,
            acknowledged,
        });
        if request.op().is_write() {
            let same_number = self.checkers.requests.entry((session, xid)).or_default();
            same_number.push(request.clone());
        }
        self.send_to_server(id, ToServer::Request(xid, request));
    }

    fn send_to_server(&mut self, id: ConnectionId, message: ToServer) {
        let now = self.now;
        self.note(|| format!("{now:>6} client > {id:?} {message:?}"));
        let delay = match self.rng.one_in(20) {
            true => self.rng.range(5, 60),
            false => self.rng.range(1, 4),
        };
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        connection.to_server_at = connection.to_server_at.max(now + delay);
        let at = connection.to_server_at;
        self.schedule(at, Event::ToServer { id, message });
    }

    /// A leader proposes to end a session because its client is silent. If the client was not
    /// silent, the proposal must not be committed.
    pub(crate) fn ends_session(&mut self, proposal: &Proposal) {
        let entry = TxnEntry::decode(proposal.data.clone()).expect("a transaction");
        let TxnHeader {
            session, cxid, op, ..
        } = entry.header;
        if op == OpCode::CloseSession as i32 && cxid == 0 && self.keeps_sessions {
            let of_session = |client: &&Client| client.session == Some(session);
            let client = self.clients.iter().find(of_session);
            if client.is_some_and(|client| client.is_answered(self.now)) {
                self.checkers.unfair.insert(proposal.zxid);
            }
        }
    }

    pub(crate) fn client_hears(&mut self, index: usize, id: ConnectionId, message: ToClient) {
        let now = self.now;
        self.note(|| format!("{now:>6} client {index} < {id:?} {message:?}"));
        if self.clients[index].connection != Some(id) {
            return;
        }
        match message {
            ToClient::Closed => self.disconnect(index),
            ToClient::Connected(response) if response.read_only == Some(true) => {
                self.connected_reader(index, &response)
            }
            ToClient::Reply(xid, zxid, answer) if self.clients[index].is_read_only => {
                self.reader_is_answered(index, xid, zxid, &answer)
            }
            ToClient::Event(..) if self.clients[index].is_read_only => self.counts.events += 1,
            ToClient::Connected(response) => self.connected_client(index, response),
            ToClient::Event(zxid, event, path) => {
                if zxid.0 < 0 {
                    self.counts.missed += 1;
                }
                self.counts.events += 1;
                if let Some(mirror) = &mut self.clients[index].mirror {
                    return mirror.hears(zxid, event, path);
                }
                let (session, model) = (self.clients[index].session, &self.checkers.model);
                if let Some(session) = session.filter(|it| model.is_confined(*it)) {
                    return model.may_hear(session, zxid, event, &path);
                }
                session
                    .into_iter()
                    .for_each(|session| self.recorder.fired(session, event, &path));
                self.clients[index].heard_event(&self.checkers, zxid, event, &path);
            }
            ToClient::Reply(xid, zxid, answer) => self.replied(index, xid, zxid, answer),
        }
    }

    fn connected_client(&mut self, index: usize, response: ConnectResponse) {
        let client = &mut self.clients[index];
        let has_seen_loss = self.checkers.is_lost(client.last_zxid);
        if response.timeout_ms == 0 {
            self.counts.expired += 1;
            self.ended.extend(client.session);
            if let Some(session) = client.session.filter(|_| !client.was_local) {
                self.recorder.expired(session);
                assert!(
                    has_seen_loss || !client.was_alive || !self.checkers.must_live(session),
                    "{session:?} is told that it has ended, and it has not"
                );
            }
            client.lose_session();
            return;
        }
        assert!(
            !has_seen_loss,
            "a client goes on that has seen {}, which is lost",
            client.last_zxid
        );
        self.checkers
            .model
            .users
            .extend(client.user.map(|user| (response.session, user)));
        self.recorder.connected(response.session);
        let comes_back = client.session.is_some();
        if let Some(session) = client.session {
            assert_eq!(session, response.session);
            assert_eq!(client.password, response.password);
        } else {
            client.password = response.password;
            self.counts.sessions += 1;
        }
        client.session = Some(response.session);
        client.timeout_ms = response.timeout_ms;
        client.is_open = true;
        client.answered_at = self.now;
        if client.recounts {
            client.xid = 0;
            self.checkers.recounting.insert(response.session);
        }
        if let Some(mirror) = &mut client.mirror {
            let request = mirror.request(comes_back);
            return self.request(index, request);
        }
        if !client.watches.is_empty() {
            let request = client.set_watches();
            self.request(index, request);
        }
    }

    fn replied(&mut self, index: usize, xid: i32, zxid: Zxid, answer: Answer) {
        let now = self.now;
        let client = &mut self.clients[index];
        client.answered_at = now;
        let session = client.session.unwrap();
        let sent = client.in_flight.pop_front().expect("a request waits");
        assert_eq!(sent.xid, xid, "{session:?} is answered out of order");
        if sent.request == Request::CloseSession && self.checkers.is_local(session) {
            assert_eq!(answer, Ok(Response::Empty));
            client.lose_session();
            return client.disconnect();
        }
        self.recorder.is_answered(sent.op, zxid, &answer);
        assert!(
            zxid >= client.last_zxid,
            "{session:?} goes back from {} to {zxid}",
            client.last_zxid
        );
        let is_transaction =
            sent.request.op().is_write() && !matches!(sent.request, Request::Sync { .. });
        assert!(
            !is_transaction || answer.is_err() || zxid > client.last_zxid,
            "{session:?} has read at {zxid}, before it wrote that"
        );
        client.last_zxid = zxid;
        if let Request::SetWatches(set) = &sent.request {
            client.watches_are_set(&self.checkers, set, zxid);
        }
        client.events_came_first(&self.checkers, zxid);
        if let Some(mirror) = &mut client.mirror {
            mirror.is_answered(&sent.request, &answer, zxid, &self.checkers.model);
        }
        if sent.request == (Request::Sync { path: "/a".into() }) {
            assert!(answer == Ok(Response::Path("/a".into())));
            assert!(zxid >= sent.acknowledged, "a sync shows the past");
        } else if sent.request.op() == OpCode::Reconfig && answer == Err(ErrorCode::UNIMPLEMENTED) {
            assert!(
                self.nodes.values().any(|it| it.is_site),
                "only sites refuse that"
            );
        } else if sent.request.op().is_write() {
            self.write_is_right(index, &sent, zxid, &answer);
        } else if !matches!(sent.request, Request::AddWatch { .. }) {
            self.counts.reads += 1;
            read_is_right(&self.checkers, session, &sent.request, &answer, zxid);
            if !self.checkers.model.is_confined(session) {
                client.register(&sent.request, &answer, zxid);
            }
        }
    }

    /// Checks that an acknowledged write is committed and has the right answer.
    fn write_is_right(&mut self, index: usize, sent: &Sent, zxid: Zxid, answer: &Answer) {
        let client = &mut self.clients[index];
        let session = client.session.unwrap();
        let committed = self.checkers.at(zxid).expect("what is answered is done");
        let header = committed.header;
        assert_eq!((header.session, header.cxid), (session, sent.xid));
        if let Some(request) = &committed.request {
            assert_eq!(*request, sent.request, "the answer to another request");
        }
        if let Some(expected) = &committed.answer {
            assert_eq!(answer, expected, "{:?} at {zxid}", sent.request);
        }
        self.acknowledged = self.acknowledged.max(zxid);
        self.counts.writes += 1;
        if matches!(sent.request, Request::Reconfig { .. }) {
            self.reconfigured = Some(answer.is_ok());
            self.counts.reconfigs += u64::from(answer.is_ok());
        }
        if sent.request.op() == OpCode::Restore {
            client
                .restored
                .push_back(answer.clone().err().unwrap_or(ErrorCode::OK));
        }
        if self.checkers.model.is_confined(session) && sent.request.path().is_some() {
            self.counts.granted += u64::from(answer.is_ok());
            self.counts.denied += u64::from(*answer == Err(ErrorCode::NO_AUTH));
        }
        client.answered += 1;
        if let Ok(Response::Path(path)) = answer {
            client.known.push(path.clone());
        }
        if sent.request == Request::CloseSession || has_ended(answer) {
            if sent.request != Request::CloseSession {
                self.recorder.expired(session);
            }
            self.ended.push(session);
            client.lose_session();
            client.disconnect();
        }
    }
}
