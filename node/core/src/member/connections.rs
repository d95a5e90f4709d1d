//! The table of a member's client connections. It only keeps the books: the caller answers and
//! closes connections.
//!
//! ```text
//!   connect ────► waits for its new session ──┐
//!                                             ├── establish ──► established
//!   reconnect ──► reconnecting ───────────────┘
//! ```
//!
//! A session has at most one established and one reconnecting connection. `remove` ends any state.

use std::collections::BTreeMap;

use super::work::Work;
use crate::proto::client::ConnectResponse;
use crate::proto::data::SessionTimeout;
use crate::replica::watch::ConnectionId;
use crate::zxid::{SessionId, Time};

/// The connections; see the module. Every connection that is listed under a session is in
/// `clients`.
#[derive(Debug, Default)]
pub(super) struct Connections {
    clients: BTreeMap<ConnectionId, Client>,
    /// The established connection of each session.
    established: BTreeMap<SessionId, ConnectionId>,
    /// Clients that have reconnected with their session, until the leader confirms it.
    reconnecting: BTreeMap<SessionId, ConnectionId>,
    /// Revalidations in flight, per session. Answers name only the session, so only the last one
    /// applies to the current connection.
    revalidations: BTreeMap<SessionId, usize>,
}

impl Connections {
    /// Adds a client that asks for a new session.
    pub(super) fn connect(&mut self, connection: ConnectionId, client: Client) {
        self.clients.insert(connection, client);
    }

    /// Adds a client that has come back with its session. Removes and returns the connection of an
    /// earlier attempt.
    pub(super) fn reconnect(
        &mut self,
        connection: ConnectionId,
        client: Client,
    ) -> Option<ConnectionId> {
        self.clients.insert(connection, client);
        let old = self.reconnecting.insert(client.session, connection)?;
        self.remove(old);
        Some(old)
    }

    /// Completes a handshake. Returns the connection that had the session until now.
    pub(super) fn establish(&mut self, connection: ConnectionId) -> Option<ConnectionId> {
        let session = self.client(connection)?.session;
        unlist(&mut self.reconnecting, session, connection);
        self.established.insert(session, connection)
    }

    /// Forgets a connection, and returns its client.
    pub(super) fn remove(&mut self, connection: ConnectionId) -> Option<Client> {
        let client = self.clients.remove(&connection)?;
        unlist(&mut self.established, client.session, connection);
        unlist(&mut self.reconnecting, client.session, connection);
        Some(client)
    }

    /// Counts a revalidation request to the leader.
    pub(super) fn begin_revalidation(&mut self, session: SessionId) {
        *self.revalidations.entry(session).or_default() += 1;
    }

    /// Counts the leader's answer. Returns the connection to which it applies.
    pub(super) fn end_revalidation(&mut self, session: SessionId) -> Option<ConnectionId> {
        let in_flight = self.revalidations.remove(&session).unwrap_or_default();
        if in_flight > 1 {
            self.revalidations.insert(session, in_flight - 1);
            return None;
        }
        self.reconnecting(session)
    }

    /// Forgets the revalidations that were sent to a lost leader.
    pub(super) fn forget_revalidations(&mut self) {
        self.revalidations.clear();
    }

    /// A session has moved while this server serves. If its client waits for a handshake here, only
    /// this leader may still accept that. Suppose the leader has not heard server 2, and the client
    /// has gone on to server 1: the next leader would give the session back to the abandoned
    /// connection.
    ///
    /// Returns true if the handshake must be closed now. Handshakes that waited for a leader reach
    /// it in any order, so one is accepted only if no other handshake has moved the session.
    pub(super) fn note_move(&mut self, session: SessionId) -> bool {
        let waiting = self.reconnecting.get(&session);
        let client = waiting.and_then(|id| self.clients.get_mut(id));
        client
            .is_some_and(|client| std::mem::replace(&mut client.saw_move, true) && client.was_held)
    }

    /// Notes that the clients that are reconnecting have had to wait for a leader.
    pub(super) fn note_held(&mut self) {
        for connection in self.reconnecting.values() {
            if let Some(client) = self.clients.get_mut(connection) {
                client.was_held = true;
            }
        }
    }

    /// The reconnecting connections whose sessions have [moved](Self::note_move) while they waited.
    pub(super) fn overtaken(&self) -> Vec<ConnectionId> {
        let saw_move = |id: &ConnectionId| self.clients.get(id).is_some_and(|c| c.saw_move);
        let waiting = self.reconnecting.values().copied();
        waiting.filter(saw_move).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    pub(super) fn contains(&self, connection: ConnectionId) -> bool {
        self.clients.contains_key(&connection)
    }

    pub(super) fn client(&self, connection: ConnectionId) -> Option<Client> {
        self.clients.get(&connection).copied()
    }

    pub(super) fn established(&self, session: SessionId) -> Option<ConnectionId> {
        self.established.get(&session).copied()
    }

    pub(super) fn reconnecting(&self, session: SessionId) -> Option<ConnectionId> {
        self.reconnecting.get(&session).copied()
    }

    /// The connections in every state.
    pub(super) fn all(&self) -> impl Iterator<Item = (ConnectionId, &Client)> {
        self.clients.iter().map(|(id, client)| (*id, client))
    }

    pub(super) fn all_established(&self) -> impl Iterator<Item = (SessionId, ConnectionId)> {
        self.established.iter().map(|(session, id)| (*session, *id))
    }

    pub(super) fn all_reconnecting(&self) -> Vec<ConnectionId> {
        self.reconnecting.values().copied().collect()
    }

    /// The clients whose handshake waits for the leader.
    pub(super) fn in_handshake(&self) -> Vec<(ConnectionId, Client)> {
        let all = self.all().map(|(id, client)| (id, *client));
        Vec::from_iter(all.filter(|(id, client)| self.established(client.session) != Some(*id)))
    }

    /// The connections whose clients meet a condition.
    pub(super) fn select(&self, condition: impl Fn(&Client) -> bool) -> Vec<ConnectionId> {
        let selected = self.all().filter(|(_, client)| condition(client));
        selected.map(|(id, _)| id).collect()
    }
}

/// The client at the other end of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Client {
    pub(super) session: SessionId,
    pub(super) timeout_ms: i32,
    /// The read-only field of its handshake. The answer has one only if the handshake had.
    pub(super) read_only: Option<bool>,
    /// True if a move of the session was applied while the handshake waited. The record does not
    /// name the server, so the client may be elsewhere.
    saw_move: bool,
    /// True if it came back with its session, and the handshake had to wait for a leader.
    was_held: bool,
    /// The start of the serving period in which the handshake was handled. A handshake renews the
    /// session, so the leader's silence before that period does not count for this client.
    pub(super) served_from: Time,
}

impl Client {
    pub(super) fn new(
        session: SessionId,
        timeout_ms: i32,
        read_only: Option<bool>,
        served_from: Time,
    ) -> Self {
        Self {
            session,
            timeout_ms,
            read_only,
            saw_move: false,
            was_held: false,
            served_from,
        }
    }

    /// The answer that its session has expired.
    pub(super) fn expired(self, connection: ConnectionId, is_reader: bool) -> Work {
        Work::Connected {
            connection,
            response: ConnectResponse::expired(self.read_only.map(|_| is_reader)),
        }
    }

    pub(super) fn wanted(self) -> SessionTimeout {
        SessionTimeout {
            session: self.session,
            timeout_ms: self.timeout_ms,
        }
    }
}

/// Removes a session's entry, unless a newer connection has taken it.
fn unlist(
    list: &mut BTreeMap<SessionId, ConnectionId>,
    session: SessionId,
    connection: ConnectionId,
) {
    if list.get(&session) == Some(&connection) {
        list.remove(&session);
    }
}
