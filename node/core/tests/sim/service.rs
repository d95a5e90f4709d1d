//! A server's connections to its clients. Requests are taken in order. Reads are answered from the
//! tree. If the connection has a write in flight, they wait for its answer. All messages to a
//! client go through one queue.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::BytesMut;
use node_core::limits::Limit;
use node_core::member::Event as MemberEvent;
use node_core::member::prep::WriteRequest;
use node_core::member::work::Clients;
use node_core::proto::client::{ConnectRequest, ConnectResponse, EventType, Request, Response};
use node_core::proto::code::ErrorCode;
use node_core::proto::data::{Id, SessionTimeout};
use node_core::replica::read::{self, Caller};
use node_core::replica::watch::{ConnectionId, WatchTable};
use node_core::replica::{Replica, acl};
use node_core::zxid::{ServerId, SessionId, Zxid};

use crate::grants::SUPERUSER;
use crate::model::Answer;
use crate::world::World;
use crate::world::events::Event;

/// The reads that may wait between two writes. Few, so that others have to wait in the input.
const READS_MAX: usize = 3;

/// A message from a client.
#[derive(Clone, Debug)]
pub(crate) enum ToServer {
    Connect(ConnectRequest),
    Request(i32, Request),
    Closed,
}

/// A message to a client.
#[derive(Clone, Debug)]
pub(crate) enum ToClient {
    Connected(ConnectResponse),
    Reply(i32, Zxid, Answer),
    Event(Zxid, EventType, String),
    Closed,
}

pub(crate) struct Connection {
    pub(crate) client: usize,
    pub(crate) node: ServerId,
    pub(crate) life: u64,
    ids: Arc<[Id]>,
    /// The arrival time of the last message in each direction.
    pub(crate) to_server_at: u64,
    pub(crate) to_client_at: u64,
    /// The session, as the server sees it.
    pub(crate) session: Option<SessionTimeout>,
    pub(crate) touched: bool,
    input: VecDeque<(i32, Request)>,
    /// The writes in flight, each with the reads behind it.
    in_flight: VecDeque<Vec<(i32, Request)>>,
    /// The reads behind the write that was answered last.
    due: Vec<(i32, Request)>,
    closing: bool,
    is_reader: bool,
}

impl Connection {
    pub(crate) fn new(client: usize, node: ServerId, life: u64, user: Option<&str>) -> Self {
        let id = match user {
            None => Id {
                scheme: "ip".into(),
                id: "x".into(),
            },
            Some(SUPERUSER) => acl::super_id(),
            Some(name) => Id {
                scheme: "sasl".into(),
                id: name.into(),
            },
        };
        Self {
            ids: [id].into(),
            client,
            node,
            life,
            to_server_at: 0,
            to_client_at: 0,
            session: None,
            touched: false,
            input: VecDeque::new(),
            in_flight: VecDeque::new(),
            due: Vec::new(),
            closing: false,
            is_reader: false,
        }
    }
}

/// Collects what a server sends to clients while it performs work.
pub(crate) struct Outbox<'a> {
    node: ServerId,
    life: u64,
    connections: &'a mut BTreeMap<ConnectionId, Connection>,
    sent: Vec<(ConnectionId, ToClient)>,
    serving: Option<bool>,
    /// The first transaction after which the tree had another digest than the leader's.
    pub(crate) mismatch: Option<Zxid>,
    /// True if the last digest was not the tree's.
    pub(crate) differs: Option<bool>,
}

impl<'a> Outbox<'a> {
    pub(crate) fn new(
        node: ServerId,
        life: u64,
        connections: &'a mut BTreeMap<ConnectionId, Connection>,
    ) -> Self {
        Self {
            node,
            life,
            connections,
            sent: Vec::new(),
            serving: None,
            mismatch: None,
            differs: None,
        }
    }

    pub(crate) fn finish(self, serving: &mut bool) -> Vec<(ConnectionId, ToClient)> {
        *serving = self.serving.unwrap_or(*serving);
        self.sent
    }

    pub(crate) fn has_readers(&self) -> bool {
        let mut readers = self.connections.values().filter(|it| it.is_reader);
        readers.any(|it| (it.node, it.life) == (self.node, self.life) && !it.closing)
    }

    fn open(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let (node, life) = (self.node, self.life);
        let connection = self.connections.get_mut(&id)?;
        assert_eq!((connection.node, connection.life), (node, life));
        Some(connection).filter(|connection| !connection.closing)
    }

    fn say(&mut self, id: ConnectionId, message: ToClient) {
        if self.open(id).is_some() {
            self.sent.push((id, message));
        }
    }
}

impl Clients for Outbox<'_> {
    fn identities(&self, connection: ConnectionId) -> Arc<[Id]> {
        let connection = self.connections.get(&connection);
        connection.map(|it| it.ids.clone()).unwrap_or_default()
    }

    fn digests(&mut self, zxid: Zxid, expected: i64, found: i64) {
        self.mismatch = self.mismatch.or((expected != found).then_some(zxid));
        self.differs = Some(expected != found);
    }

    fn event(&mut self, to: &[ConnectionId], zxid: Zxid, event: EventType, path: &str) {
        for id in to {
            self.say(*id, ToClient::Event(zxid, event, path.to_owned()));
        }
    }

    fn reply(&mut self, to: ConnectionId, xid: i32, replica: &Replica, result: &Answer) {
        let Some(connection) = self.open(to) else {
            return;
        };
        connection.due = connection.in_flight.pop_front().expect("it is in flight");
        self.say(
            to,
            ToClient::Reply(xid, replica.last_zxid(), result.clone()),
        );
    }

    fn answer_reads(&mut self, to: ConnectionId, replica: &Replica, watches: &mut WatchTable) {
        let Some(connection) = self.open(to).filter(|it| !it.due.is_empty()) else {
            return;
        };
        let reads = std::mem::take(&mut connection.due);
        let caller = Caller {
            connection: to,
            session: connection.session.unwrap().session,
            ids: &connection.ids.clone(),
            answer_bytes: usize::MAX,
        };
        let zxid = replica.last_zxid();
        for (xid, request) in reads {
            let answer = read::read(replica, watches, &caller, &request, &mut Vec::new());
            self.say(to, ToClient::Reply(xid, zxid, answer));
        }
    }

    fn connected(&mut self, to: ConnectionId, response: &ConnectResponse, _: &Replica) {
        if let Some(connection) = self.open(to) {
            connection.is_reader = response.read_only == Some(true);
            connection.session = Some(SessionTimeout {
                session: response.session,
                timeout_ms: response.timeout_ms,
            });
            self.say(to, ToClient::Connected(response.clone()));
        }
    }

    fn close(&mut self, connection: ConnectionId) {
        self.say(connection, ToClient::Closed);
        if let Some(connection) = self.open(connection) {
            connection.closing = true;
        }
    }

    fn reached(&mut self, limit: Limit, session: SessionId) {
        assert!(
            matches!(limit, Limit::LostLeaders | Limit::Quota),
            "{limit:?} {session:?}"
        );
    }

    fn hold(&mut self) {
        self.serving = Some(false);
    }

    fn close_all(&mut self) {
        self.serving = Some(false);
        let (node, life) = (self.node, self.life);
        let all = self.connections.iter();
        let ours: Vec<ConnectionId> = all
            .filter(|(_, c)| (c.node, c.life) == (node, life))
            .map(|(id, _)| *id)
            .collect();
        ours.into_iter().for_each(|id| self.close(id));
    }

    fn serve(&mut self) {
        self.serving = Some(true);
    }
}

impl World {
    /// The sessions whose clients a server has heard since the last call.
    pub(crate) fn hear_clients(&mut self, id: ServerId) -> Vec<SessionTimeout> {
        let life = self.nodes[&id].life;
        let heard = self.connections.values_mut().filter_map(|connection| {
            let is_ours = (connection.node, connection.life) == (id, life);
            let session = connection.session.filter(|_| is_ours)?;
            std::mem::take(&mut connection.touched).then_some(session)
        });
        heard.collect()
    }

    pub(crate) fn send_to_clients(&mut self, sent: Vec<(ConnectionId, ToClient)>) {
        for (id, message) in sent {
            self.send_to_client(id, message);
        }
    }

    pub(crate) fn send_to_client(&mut self, id: ConnectionId, message: ToClient) {
        let now = self.now;
        let delay = self.rng.range(1, 4);
        let connection = self.connections.get_mut(&id).unwrap();
        connection.to_client_at = connection.to_client_at.max(now + delay);
        let (at, client) = (connection.to_client_at, connection.client);
        if matches!(message, ToClient::Closed) {
            // The server notices a little later.
            let message = ToServer::Closed;
            self.schedule(now + 1, Event::ToServer { id, message });
        } else {
            self.schedule(now, Event::Serve { id });
        }
        let event = Event::ToClient {
            client,
            id,
            message,
        };
        self.schedule(at, event);
    }

    pub(crate) fn server_hears(&mut self, id: ConnectionId, message: ToServer) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        let (node, life) = (connection.node, connection.life);
        if !self.lives(node, life) {
            self.connections.remove(&id);
            return;
        }
        let connection = self.connections.get_mut(&id).unwrap();
        match message {
            ToServer::Closed => {
                let heard = connection.session.filter(|_| connection.touched);
                self.connections.remove(&id);
                let node_ = self.nodes.get_mut(&node).unwrap();
                node_.watches.remove_connection(id);
                let heard = heard.into_iter().collect();
                self.event(node, MemberEvent::Touched(heard));
                self.event(node, MemberEvent::Closed(id));
            }
            _ if connection.closing => {}
            ToServer::Connect(request) => {
                self.event(node, MemberEvent::Connect(id, request));
            }
            ToServer::Request(xid, request) => {
                connection.touched = true;
                connection.input.push_back((xid, request));
                self.serve(id);
            }
        }
    }

    /// Continues with the waiting requests when a server serves again.
    pub(crate) fn serve_all(&mut self, node: ServerId) {
        let (now, life) = (self.now, self.nodes[&node].life);
        let all = self.connections.iter();
        let waits: Vec<ConnectionId> = all
            .filter(|(_, c)| (c.node, c.life) == (node, life) && !c.closing)
            .map(|(id, _)| *id)
            .collect();
        for id in waits {
            let is_open = self.connections[&id].session.is_some();
            self.counts.kept += u64::from(is_open);
            self.schedule(now, Event::Serve { id });
        }
    }

    /// Processes the requests that have arrived on a connection.
    pub(crate) fn serve(&mut self, id: ConnectionId) {
        while let Some(connection) = self.connections.get_mut(&id) {
            let node = connection.node;
            if connection.closing || !self.lives(node, self.connections[&id].life) {
                return;
            }
            let connection = self.connections.get_mut(&id).unwrap();
            let Some((_, request)) = connection.input.front() else {
                return;
            };
            let serving = self.nodes[&node].serving || connection.is_reader;
            if !request.op().is_write()
                && let Some(reads) = connection.in_flight.back_mut()
            {
                // As in the server, reads leave the input only to make way for a write.
                let write = connection
                    .input
                    .iter()
                    .position(|(_, it)| !may_wait_behind_writes(it));
                let write =
                    write.filter(|at| *at <= READS_MAX && connection.input[*at].1.op().is_write());
                let Some(write) = write.filter(|_| serving) else {
                    return;
                };
                reads.extend(connection.input.drain(..write));
                continue;
            }
            if !serving && *request != Request::Ping {
                return;
            }
            let (xid, request) = connection.input.pop_front().unwrap();
            let session = connection.session.unwrap().session;
            if request.op().is_write() {
                connection.in_flight.push_back(Vec::new());
                let write = write_request(session, xid, &request, &connection.ids);
                self.event(node, MemberEvent::Write(id, write));
            } else {
                self.answer_read(id, session, xid, &request);
            }
        }
    }

    fn answer_read(&mut self, id: ConnectionId, session: SessionId, xid: i32, request: &Request) {
        let node = self.connections[&id].node;
        let may_serve = self.policy(node).leader_serves || !self.nodes[&node].leads;
        assert!(
            may_serve || *request == Request::Ping,
            "leader {node} serves"
        );
        let node = self.nodes.get_mut(&node).unwrap();
        let caller = Caller {
            connection: id,
            session,
            ids: &self.connections[&id].ids,
            answer_bytes: usize::MAX,
        };
        let mut missed = Vec::new();
        let replica = &node.tree.replica;
        let result = read::read(replica, &mut node.watches, &caller, request, &mut missed);
        let zxid = replica.last_zxid();
        for (event, path) in missed {
            self.send_to_client(id, ToClient::Event(Zxid(-1), event, path));
        }
        self.send_to_client(id, ToClient::Reply(xid, zxid, result));
    }
}

/// True for requests that can be answered together with the write before them.
fn may_wait_behind_writes(request: &Request) -> bool {
    !request.op().is_write()
        && !matches!(
            request,
            Request::SetWatches(_) | Request::SetWatches2 { .. }
        )
}

fn write_request(session: SessionId, xid: i32, request: &Request, ids: &Arc<[Id]>) -> WriteRequest {
    let mut body = BytesMut::new();
    request.encode(&mut body);
    // Only the superuser may reconfigure the ensemble.
    let ids = match request {
        Request::Reconfig { .. } => [acl::super_id()].into(),
        _ => ids.clone(),
    };
    WriteRequest {
        session,
        xid,
        op: request.op(),
        body: body.freeze(),
        ids,
    }
}

/// True if an answer says that the session has ended.
pub(crate) fn has_ended(answer: &Result<Response, ErrorCode>) -> bool {
    matches!(answer, Err(code) if *code == ErrorCode::SESSION_EXPIRED)
}
