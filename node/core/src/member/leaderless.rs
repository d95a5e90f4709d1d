//! The clients of a server that has lost its leader. They stay connected for a while, and go on with the next leader.
//!
//! An unanswered request has one of two fates. If it is in the history that the next leader begins with, it is answered
//! when that is applied. Otherwise it will never be committed, because the new epoch fences off the old leader, so it
//! is safe to send it again.
//!
//! This holds if this server follows the very next epoch, has seen all of the history in between, and the old leader
//! recorded moves ([`session_moves`](super::session_moves)). If not, the fate of the requests is unknown, and the
//! connections are closed.

use std::collections::BTreeMap;

use super::connections::Connections;
use super::pipeline::Pending;
use super::work::Work;
use super::{Context, Member, Service};
use crate::limits::{self, Limit};
use crate::proto::client::ConnectRequest;
use crate::replica::watch::ConnectionId;
use crate::zxid::{Epoch, SessionId, Time};

/// The longest time that a connection waits for a leader, in ms. If a third of the session timeout is shorter, that
/// applies instead: a client gives up its server after two thirds, and other servers may already be serving.
pub const HOLD_MS: u64 = 2_000;

#[derive(Debug)]
pub(super) struct Leaderless {
    since: Time,
    /// The last epoch in which this server served clients.
    epoch: Epoch,
    /// The connections, by the time at which they are closed.
    due: BTreeMap<Time, Vec<ConnectionId>>,
    /// Handshakes that arrived while there was no leader.
    arrivals: BTreeMap<ConnectionId, ConnectRequest>,
    /// Connections that [`Work::CloseAll`] has yet to close. The work before it can take longer than the lease.
    dismissed: Connections,
}

impl Leaderless {
    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.due.keys().next().copied()
    }

    fn until(&self, timeout_ms: i32) -> Time {
        let third = u64::try_from(timeout_ms).unwrap_or(0) / 3;
        self.since.after(third.min(HOLD_MS))
    }

    fn keep(&mut self, connection: ConnectionId, timeout_ms: i32) {
        let until = self.until(timeout_ms);
        self.due.entry(until).or_default().push(connection);
    }

    pub(super) fn closed(&mut self, connection: ConnectionId) {
        self.arrivals.remove(&connection);
        self.dismissed.remove(connection);
    }
}

impl Member {
    /// The leader is lost: keeps the clients if they can go on with the next one, or closes their connections.
    pub(super) fn stop_serving(&mut self, cx: &mut Context<'_>) {
        let served = std::mem::replace(&mut self.service, Service::Stopped);
        if !matches!(served, Service::Learner { .. } | Service::Leader(_)) {
            // It was not serving yet.
            return;
        }
        self.connections.forget_revalidations();
        let mut dismissed = Connections::default();
        // A server whose disk is stuck will not serve again soon.
        if self.records_moves && !self.peer.is_held_up() {
            cx.work(Work::Hold);
        } else {
            dismissed = std::mem::take(&mut self.connections);
            self.pipeline = Default::default();
            cx.work(Work::CloseAll);
        }
        let mut leaderless = Leaderless {
            since: cx.clock.now,
            epoch: self.served_epoch,
            due: BTreeMap::new(),
            arrivals: BTreeMap::new(),
            dismissed,
        };
        for (connection, client) in self.connections.all() {
            leaderless.keep(connection, client.timeout_ms);
        }
        self.leaderless = Some(leaderless);
        for connection in self.connections.overtaken() {
            self.close(cx, connection);
        }
    }

    /// Handles a handshake while there is no leader. If this server had one just now, the client waits as long as the
    /// others do. Otherwise its connection is closed. So is that of a client with a session, if the last leader recorded
    /// no moves: this server would not learn that the client has gone on to another one.
    pub(super) fn keep_handshake(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: ConnectRequest,
    ) {
        let timeout_ms = self.settings.granted_ms(request.timeout_ms);
        if let Some(leaderless) = &mut self.leaderless
            && cx.clock.now < leaderless.until(timeout_ms)
            && (self.records_moves || request.session == SessionId(0))
        {
            leaderless.keep(connection, timeout_ms);
            leaderless.arrivals.insert(connection, request);
        } else {
            cx.work(Work::Close(connection));
        }
    }

    /// Closes the connections that have waited too long.
    pub(super) fn close_overdue(&mut self, cx: &mut Context<'_>) {
        while let Some(leaderless) = &mut self.leaderless
            && let Some(due) = leaderless
                .due
                .first_entry()
                .filter(|due| *due.key() <= cx.clock.now)
        {
            let connections = due.remove();
            let here = |id: &ConnectionId| {
                leaderless.arrivals.contains_key(id) || self.connections.contains(*id)
            };
            let late: Vec<_> = connections.into_iter().filter(here).collect();
            for connection in late {
                self.close(cx, connection);
            }
        }
    }

    /// Closes the connections of clients whose sessions may soon end, because the leader has long heard nothing of them.
    /// Suppose server 1 is cut off while the others go on. Its clients are answered, but they must find another server
    /// before their timeout. They have a third of it for that. The same goes for a leader that hears no quorum.
    pub(super) fn close_unheard(&mut self, cx: &mut Context<'_>) {
        for connection in self.take_unheard(cx.clock.now) {
            cx.work(Work::Close(connection));
        }
    }

    /// The connections to close if the tick for [`close_unheard`](Self::close_unheard) is late. A tick waits for a whole batch of
    /// messages, because it judges other servers by their silence. The lease cannot wait.
    pub(crate) fn take_unheard_if_late(&mut self, now: Time) -> Vec<ConnectionId> {
        if self.unheard_deadline().is_none_or(|due| now <= due) {
            return Vec::new();
        }
        self.peer.renew_leaders_lease(now);
        self.take_unheard(now)
    }

    /// Forgets and returns the connections for which the lease has ended.
    fn take_unheard(&mut self, now: Time) -> Vec<ConnectionId> {
        self.unheard_checked_at = now;
        let heard_at = self.peer.leader_heard_at();
        let is_late = |since: Time, timeout_ms: i32| since.after(unheard_ms(timeout_ms)) <= now;
        if !is_late(heard_at, self.settings.min_session_timeout_ms) {
            return Vec::new();
        }
        let late: Vec<_> = self
            .open_connections()
            .flat_map(|open| open.select(|c| is_late(heard_at.max(c.served_from), c.timeout_ms)))
            .collect();
        for connection in &late {
            self.closed(*connection);
        }
        late
    }

    /// The time for the next [`close_unheard`](Self::close_unheard). The peer's ticks are not enough: on a learner, every
    /// event postpones them.
    pub(super) fn unheard_deadline(&self) -> Option<Time> {
        let shortest_ms = unheard_ms(self.settings.min_session_timeout_ms);
        let first = self.peer.leader_heard_at().after(shortest_ms);
        let again = self
            .unheard_checked_at
            .after(self.peer.beat_ms().div_ceil(4));
        let has_clients = self.open_connections().any(|open| !open.is_empty());
        has_clients.then_some(first.max(again))
    }

    /// The connections on which pings may still be answered. Those of a read-only server need no lease.
    fn open_connections(&self) -> impl Iterator<Item = &Connections> {
        let dismissed = self.leaderless.iter().map(|l| &l.dismissed);
        dismissed.chain((!self.is_read_only()).then_some(&self.connections))
    }

    /// This server's history is replaced, or has a gap. Closes the connections of all clients with a session: what they
    /// saw, which of their requests were done, and whether they have moved is no longer known.
    pub(super) fn close_known_clients(&mut self, cx: &mut Context<'_>) {
        for connection in self.connections.select(|_| true) {
            self.close(cx, connection);
        }
        self.close_returning(cx);
        self.local.forget_upgrading();
    }

    /// Closes the connections of all clients that have come back with a session, and wait for their handshake.
    fn close_returning(&mut self, cx: &mut Context<'_>) {
        let arrivals = self
            .leaderless
            .iter()
            .flat_map(|leaderless| &leaderless.arrivals);
        let returning = arrivals.filter(|(_, request)| request.session != SessionId(0));
        let waiting = returning
            .map(|(id, _)| *id)
            .chain(self.connections.all_reconnecting());
        for connection in waiting.collect::<Vec<_>>() {
            self.close(cx, connection);
        }
    }

    /// A session has moved to another server. Closes the connections on which its client still waits for a handshake
    /// here: it has abandoned them, and they must not take the session back.
    pub(super) fn close_handshakes(&mut self, cx: &mut Context<'_>, session: SessionId) {
        let arrivals = self
            .leaderless
            .iter()
            .flat_map(|leaderless| &leaderless.arrivals);
        let returning = arrivals.filter(|(_, request)| request.session == session);
        let waiting = returning
            .map(|(id, _)| *id)
            .chain(self.connections.reconnecting(session));
        for connection in waiting.collect::<Vec<_>>() {
            self.close(cx, connection);
        }
    }

    /// There is a leader again, and all of its history is applied: lets the clients go on.
    pub(super) fn resume(&mut self, cx: &mut Context<'_>) {
        // A handshake takes the session from any other server, so a stale one must be closed. Only recorded moves
        // reveal that it is stale, and the leader of a skipped epoch may not have recorded them.
        let epoch = self.peer.current_epoch();
        let has_skipped = |leaderless: &Leaderless| epoch > leaderless.epoch.next();
        if !self.records_moves || self.leaderless.as_ref().is_some_and(has_skipped) {
            self.close_returning(cx);
        }
        let Some(leaderless) = self.leaderless.take() else {
            return;
        };
        let is_next = epoch == leaderless.epoch.next();
        if !is_next && !mutant!(ResentAcrossEpochs) {
            self.close_known_clients(cx);
        }
        self.local.cancel_upgrades();
        let sessions = cx.replica.sessions();
        let gone = self
            .connections
            .all_established()
            .filter(|(s, _)| !sessions.contains_key(s) && !self.local.contains(*s));
        for connection in gone.map(|(_, id)| id).collect::<Vec<_>>() {
            self.close(cx, connection);
        }
        let unanswered = self.pipeline.take_all();
        for connection in self.connections.all_reconnecting() {
            self.ask_for_session(cx, connection);
        }
        // This comes before the unanswered requests: a client that has reconnected no longer waits for those of its old
        // connection.
        for (connection, request) in leaderless.arrivals {
            self.connect(cx, connection, request);
        }
        self.connections.note_held();
        for Pending {
            connection,
            request,
            leaders,
            ..
        } in unanswered
        {
            let Some(connection) = connection.filter(|id| self.connections.contains(*id)) else {
                continue;
            };
            if leaders < limits::LEADERS_PER_REQUEST {
                self.submit(cx, connection, request, leaders);
            } else {
                cx.work(Work::Reached(Limit::LostLeaders, request.session));
                self.close(cx, connection);
            }
        }
    }
}

/// The longest silence of the leader during which a client with this timeout stays connected, in ms.
fn unheard_ms(timeout_ms: i32) -> u64 {
    u64::try_from(timeout_ms).unwrap_or(0) * 2 / 3
}
