//! Handshakes: for a new session, or for a client that reconnects with its session, which it may
//! have had at another member (docs/internals/protocol.md §1.3).

use bytes::Bytes;

use super::connections::Client;
use super::pipeline::Pending;
use super::prep::WriteRequest;
use super::question::Question;
use super::session::{Secret, is_password};
use super::work::Work;
use super::{Context, Member, Mode};
use crate::limits::Limit;
use crate::peer::effect::{Forward, Input};
use crate::proto::client::{ConnectRequest, ConnectResponse, OpCode, Request};
use crate::replica::watch::ConnectionId;
use crate::zxid::{SessionId, Zxid};

impl Member {
    /// True if it leads, and leaves the clients to the other servers (`leaderServes=no`). The only
    /// voter may have no others.
    #[must_use]
    pub fn turns_clients_away(&self) -> bool {
        !self.policy.leader_serves
            && matches!(self.service.mode(), Mode::Leader(_))
            && self.peer.config().voters().count() > 1
    }

    pub(super) fn connect(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: ConnectRequest,
    ) {
        let timeout_ms = self.settings.granted_ms(request.timeout_ms);
        let (session, from) = (request.session, self.service.period().from);
        let mut client = Client::new(session, timeout_ms, request.read_only, from);
        let is_reader = self.takes_reader(cx, client);
        if !self.is_serving() && !is_reader {
            return cx.maybe(
                self.service
                    .hold(cx.clock.now, connection, request, timeout_ms),
            );
        }
        // A session that was made for a reader cannot write, because no leader expects it.
        let is_readers = self.local.contains(session) && !self.policy.has_local_sessions();
        if is_readers && !is_reader || self.turns_clients_away() && !request.is_of_administrator() {
            return cx.work(Work::Close(connection));
        }
        // This client has seen writes that a promotion has lost. It may think that it holds a lock.
        let is_lost = self.peer.has_lost(request.last_zxid_seen);
        if is_lost && request.session != SessionId(0) {
            return cx.work(client.expired(connection, is_reader));
        }
        // A client that has seen a newer state than this server's must find another one.
        let seen_here = self.newest_known(cx);
        if request.last_zxid_seen > seen_here && !is_lost && !mutant!(NoLastZxidSeen) {
            cx.work(Work::ClientIsAhead {
                connection,
                seen: request.last_zxid_seen,
                here: seen_here,
            });
            cx.work(Work::Close(connection));
            return;
        }
        self.ids.follow(self.peer.identity().session_key);
        if session == SessionId(0) {
            client.session = self.ids.allocate();
            return self.begin_session(cx, connection, client, &request);
        }
        let named = request.password.as_deref().unwrap_or_default();
        let Some(password) = self.ids.password(session) else {
            // The other servers know the secret, which is just being introduced. So the session may
            // well be alive, and the client must not hear that it has expired. But one that is not
            // in the tree began before a seed, and no server will ever know its secret. Or it is
            // so new that its client has seen no reply yet, and holds nothing.
            let may_live = cx.replica.sessions().contains_key(&session)
                || cx.replica.last_zxid() < request.last_zxid_seen;
            cx.work(match may_live {
                true => Work::Close(connection),
                false => client.expired(connection, is_reader),
            });
            return;
        };
        if !is_password(&password, named) {
            cx.work(client.expired(connection, is_reader));
            return;
        }
        self.close(cx, self.connections.established(session));
        self.close(cx, self.read_only.connection_of(session));
        if is_reader {
            return self.connect_reader(cx, connection, client, false);
        }
        let old = self.connections.reconnect(connection, client);
        cx.maybe(old.map(Work::Close));
        self.ask_for_session(cx, connection);
    }

    /// The greatest zxid that a client may have seen. A read-only server can show a proposal that
    /// is never committed. Its clients would be refused until somebody else writes, so the start of
    /// the epoch counts, too.
    fn newest_known(&self, cx: &Context<'_>) -> Zxid {
        let applied = self.committed.max(cx.replica.last_zxid());
        match self.policy.read_only && self.is_serving() {
            true => applied.max(self.service.period().epoch.start()),
            false => applied,
        }
    }

    /// Asks the leader if the session of a reconnected client is alive.
    pub(super) fn ask_for_session(&mut self, cx: &mut Context<'_>, connection: ConnectionId) {
        let Some(client) = self.connections.client(connection) else {
            return;
        };
        let wanted = client.wanted();
        self.local.touch(self.session_time(cx.clock.now), wanted);
        if matches!(self.service.mode(), Mode::Leader(_)) {
            let question = Question::MovedHere(connection, wanted.session);
            self.client_moved(cx.clock.now, wanted, question);
            self.run(cx);
        } else {
            self.connections.begin_revalidation(wanted.session);
            let forward = Input::Forward(Forward::Revalidate(wanted, self.route()));
            self.input(cx, forward);
        }
    }

    fn begin_session(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        client: Client,
        request: &ConnectRequest,
    ) {
        if !self.has_room_for_session(cx.replica) && !request.is_of_administrator() {
            cx.work(Work::Reached(Limit::Tree, client.session));
            return cx.work(Work::Close(connection));
        }
        if self.takes_reader(cx, client) {
            return self.connect_reader(cx, connection, client, true);
        }
        self.connections.connect(connection, client);
        if self.policy.has_local_sessions() && !request.is_of_administrator() {
            self.keep_local(cx.clock.now, client);
            self.answer_connect(cx, connection, false);
        } else {
            self.submit(cx, connection, creation(client), 0);
        }
    }

    pub(super) fn revalidated(&mut self, cx: &mut Context<'_>, session: SessionId, valid: bool) {
        if let Some(connection) = self.connections.end_revalidation(session) {
            self.answer_connect(cx, connection, valid);
        }
    }

    /// Accepts a handshake if the leader has confirmed its session, or if that is a local one.
    pub(super) fn answer_connect(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        is_confirmed: bool,
    ) {
        let Some(client) = self.connections.client(connection) else {
            return;
        };
        let is_local = self.local.contains(client.session);
        if is_local {
            self.keep_local(cx.clock.now, client);
        }
        if is_confirmed || is_local {
            let old = self.connections.establish(connection);
            self.close(cx, old);
            let response = self.accepted(client, false);
            cx.work(Work::Connected {
                connection,
                response,
            });
        } else {
            self.connections.remove(connection);
            cx.work(client.expired(connection, false));
        }
    }

    /// The answer to the handshake of a client whose new session was just created.
    pub(super) fn establish(&mut self, pending: &Pending) -> Option<ConnectResponse> {
        if pending.request.op != OpCode::CreateSession {
            return None;
        }
        let client = self.connections.client(pending.connection?)?;
        self.connections.establish(pending.connection?);
        Some(self.accepted(client, false))
    }

    /// The secret from which this server derives the passwords of sessions.
    #[must_use]
    pub fn session_secret(&self) -> Option<Secret> {
        Secret::of(self.peer.identity().session_key).or(self.ids.secret())
    }

    pub(super) fn accepted(&self, client: Client, is_reader: bool) -> ConnectResponse {
        let password = self.ids.password(client.session);
        let password = password.expect("a session is made or resumed only with its password");
        ConnectResponse {
            protocol_version: 0,
            timeout_ms: client.timeout_ms,
            session: client.session,
            password: Bytes::copy_from_slice(&password),
            read_only: client.read_only.map(|_| is_reader),
        }
    }
}

/// The request that makes a client's session known to all servers.
pub(super) fn creation(client: Client) -> WriteRequest {
    let timeout_ms = client.timeout_ms;
    WriteRequest::own(client.session, 0, &Request::CreateSession { timeout_ms })
}
