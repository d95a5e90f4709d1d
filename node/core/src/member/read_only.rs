//! Read-only mode (docs/internals/protocol.md §2.12): clients that accept old data are answered
//! without a leader.
//!
//! ```text
//!   Off ──an election begins──► Due ──it takes long──► On ──it has a winner──► Off
//!   at a site:                  Due ──the lease is old──► On ──it is renewed──► Due
//! ```
//!
//! Their sessions are local. A global one is not answered, because the other servers may end it and
//! give its locks away. The readers are gone before the replica changes.
//!
//! A site goes by its lease alone, so a slow link is no worse than a cut one. Its readers stay
//! while it calls home and catches up, and beside clients that write. That is safe because a site
//! applies only what is committed, and never truncates.

use std::collections::BTreeMap;

use super::connections::Client;
use super::local_sessions::LocalSessions;
use super::prep::WriteRequest;
use super::work::Work;
use super::{Context, HOLD_MS, Member};
use crate::peer::history_state::HistoryState;
use crate::proto::client::OpCode;
use crate::proto::code::ErrorCode;
use crate::proto::election::PeerState;
use crate::replica::watch::ConnectionId;
use crate::zxid::{SessionId, Time, Zxid};

/// The mode and its clients; see the module.
#[derive(Debug, Default)]
pub(super) struct ReadOnly {
    state: State,
    sessions: BTreeMap<ConnectionId, SessionId>,
    connections: BTreeMap<SessionId, ConnectionId>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Off,
    /// It begins no earlier than this.
    Due(Time),
    On,
}

impl ReadOnly {
    pub(super) fn has(&self, connection: ConnectionId) -> bool {
        self.sessions.contains_key(&connection)
    }

    #[inline]
    pub(super) fn connection_of(&self, session: SessionId) -> Option<ConnectionId> {
        self.connections.get(&session).copied()
    }

    pub(super) fn closed(&mut self, connection: ConnectionId) {
        if let Some(session) = self.sessions.remove(&connection) {
            self.connections.remove(&session);
        }
    }
}

impl Member {
    /// True if it answers clients that accept old data by itself.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.read_only.state == State::On
    }

    /// Notes that an election begins or ends.
    pub(super) fn role_changed(&mut self, cx: &mut Context<'_>, state: PeerState) {
        let (now, is_on) = (cx.clock.now, self.is_read_only());
        let is_off = self.read_only.state == State::Off;
        if !self.policy.read_only {
            return;
        }
        if self.peer.is_site() && !mutant!(CallsEndReads) {
            // The first lease comes a few pings after it begins to serve.
            if is_off || !is_on && self.peer.is_serving() {
                self.read_only.state = State::Due(now.after(HOLD_MS));
            }
        } else if state != PeerState::Looking {
            self.end_read_only(cx, State::Off);
        } else if is_off {
            // By then, no client waits for the next leader any more.
            self.read_only.state = State::Due(now.after(self.settings.tick_ms.max(HOLD_MS)));
        }
    }

    /// The time for [`begin_read_only_if_due`](Self::begin_read_only_if_due).
    pub(super) fn read_only_deadline(&self) -> Option<Time> {
        match self.read_only.state {
            State::Due(_) if self.is_serving() && mutant!(LagStopsReads) => None,
            State::Due(at) if self.peer.is_site() => Some(at.max(self.behind_from())),
            State::Due(at) => Some(at),
            State::Off | State::On => None,
        }
    }

    /// It waits if the tree is about to be reloaded, or may be empty only because this server has
    /// lost or never kept its data. Clients would conclude that their nodes were deleted.
    pub(super) fn begin_read_only_if_due(&mut self, cx: &mut Context<'_>) {
        let (peer, now) = (&self.peer, cx.clock.now);
        if self.read_only_deadline().is_none_or(|due| now < due) {
            return;
        }
        let has_data = self.committed > Zxid::ZERO || peer.config().is_voter(peer.my_id());
        if !has_data || peer.history_state() != HistoryState::Whole || peer.is_truncating() {
            self.read_only.state = State::Due(now.after(self.settings.tick_ms));
            return;
        }
        self.read_only.state = State::On;
        if self.peer.is_site() {
            // Its files have home's servers, for which Curator would leave.
            self.show_config(cx);
        }
        // Home's answer to these handshakes is as late as its pings.
        for (connection, mut client) in self.connections.in_handshake() {
            let is_new = self.connections.reconnecting(client.session) != Some(connection);
            if self.takes_reader(cx, client) {
                self.closed(connection);
                if is_new {
                    // Home may yet create the session that was meant for it.
                    client.session = self.ids.allocate();
                }
                self.connect_reader(cx, connection, client, is_new);
            }
        }
    }

    /// Puts the configuration in force into `/zookeeper/config`.
    pub(super) fn show_config(&self, cx: &mut Context<'_>) {
        let config = self.peer.config();
        cx.work(Work::SetConfig {
            text: config.to_string(),
            version: config.version,
            time: cx.clock.wall_ms,
        });
    }

    /// Lets the readers of a site go once it has caught up, so that they can write again.
    pub(super) fn end_read_only_if_in_step(&mut self, cx: &mut Context<'_>) {
        if self.is_read_only() && self.is_serving() && cx.clock.now < self.behind_from() {
            self.end_read_only(cx, State::Due(cx.clock.now));
        }
    }

    /// True if this server answers the handshake by itself. Any other client keeps its session, and
    /// waits for a leader or looks for one.
    pub(super) fn takes_reader(&self, cx: &Context<'_>, client: Client) -> bool {
        let is_global = cx.replica.sessions().contains_key(&client.session);
        // The others may end a global session. But a site's clients have no other server to go to,
        // and without ephemeral nodes they hold no lock that they could lose unawares.
        let may_stay =
            || self.peer.is_site() && cx.replica.tree().count_ephemerals(client.session, 1) == 0;
        self.is_read_only()
            && client.read_only == Some(true)
            && (!is_global || may_stay())
            && !self.local.is_upgrading(client.session)
    }

    /// Answers a handshake that it [takes](Self::takes_reader).
    pub(super) fn connect_reader(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        client: Client,
        is_new: bool,
    ) {
        let session = client.session;
        if is_new || self.local.contains(session) {
            self.keep_local(cx.clock.now, client);
        } else if !cx.replica.sessions().contains_key(&session) {
            return cx.work(client.expired(connection, true));
        }
        self.close(cx, self.connections.reconnecting(session));
        self.read_only.sessions.insert(connection, session);
        self.read_only.connections.insert(session, connection);
        let response = self.accepted(client, true);
        cx.work(Work::Connected {
            connection,
            response,
        });
    }

    /// Refuses a reader's write, unless it ends the session.
    pub(super) fn write_of_reader(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: &WriteRequest,
    ) {
        match request.op {
            OpCode::CloseSession => self.close_local(cx, connection, request),
            _ => cx.reply(connection, request.xid, Err(ErrorCode::NOT_READ_ONLY)),
        }
    }

    pub(super) fn close_readers(&mut self, cx: &mut Context<'_>) {
        self.close(cx, Vec::from_iter(self.read_only.sessions.keys().copied()));
    }

    fn end_read_only(&mut self, cx: &mut Context<'_>, next: State) {
        let before = std::mem::replace(&mut self.read_only.state, next);
        if before != State::On || mutant!(ReadersStay) {
            return;
        }
        self.close_readers(cx);
        if !self.policy.has_local_sessions() {
            self.local = LocalSessions::new(self.peer.beat_ms());
        }
    }

    /// The time from which a site is behind, unless its lease is renewed. A change of home's leader
    /// takes less, and readers should hardly notice the wait.
    fn behind_from(&self) -> Time {
        self.peer.leader_heard_at().after(HOLD_MS)
    }
}
