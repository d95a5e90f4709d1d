//! The clients of a server that has lost its leader. They stay connected for a while, and go on
//! with the next leader.
//!
//! An unanswered request has one of two fates. If it is in the history that the next leader begins
//! with, it is answered when that is applied. Otherwise it will never be committed, because the new
//! epoch fences off the old leader, so it is safe to send it again.
//!
//! This holds if this server follows the very next epoch, has seen all of the history in between,
//! and the old leader recorded moves ([`session_moves`](super::session_moves)). A fence does the
//! same within an epoch ([`routes`](super::routes)). Otherwise the fate of the requests is unknown,
//! and the connections are closed.

use super::connections::Connections;
use super::pipeline::Pending;
use super::work::Work;
use super::{Context, Member};
use crate::limits::{self, Limit};
use crate::replica::watch::ConnectionId;
use crate::zxid::{SessionId, Time};

impl Member {
    /// The leader is lost: keeps the clients if they can go on with the next one, or closes their
    /// connections.
    pub(super) fn stop_serving(&mut self, cx: &mut Context<'_>) {
        // A server whose disk is stuck will not serve again soon.
        let may_hold = !self.peer.is_held_up();
        let Some(work) = self
            .service
            .stop(cx.clock.now, may_hold, &mut self.connections)
        else {
            return;
        };
        if let Work::CloseAll = work {
            self.pipeline = Default::default();
        }
        cx.work(work);
        self.close(cx, self.connections.overtaken());
    }

    /// Closes the connections of clients whose sessions may soon end, because the leader has long
    /// heard nothing of them. Suppose server 1 is cut off while the others go on. Its clients are
    /// answered, but they must find another server before their timeout. They have a third of it
    /// for that. The same goes for a leader that hears no quorum.
    pub(super) fn close_unheard(&mut self, cx: &mut Context<'_>) {
        for connection in self.take_unheard(cx.clock.now) {
            cx.work(Work::Close(connection));
        }
    }

    /// The connections to close if the tick for [`close_unheard`](Self::close_unheard) is late. A
    /// tick waits for a whole batch of messages, because it judges other servers by their silence.
    /// The lease cannot wait.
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

    /// The time for the next [`close_unheard`](Self::close_unheard). The peer's ticks are not
    /// enough: on a learner, every event postpones them.
    pub(super) fn unheard_deadline(&self) -> Option<Time> {
        let shortest_ms = unheard_ms(self.settings.min_session_timeout_ms);
        let first = self.peer.leader_heard_at().after(shortest_ms);
        let again = self
            .unheard_checked_at
            .after(self.peer.beat_ms().div_ceil(4));
        let has_clients = self.open_connections().any(|open| !open.is_empty());
        has_clients.then_some(first.max(again))
    }

    /// The connections on which pings may still be answered. Readers need no lease.
    fn open_connections(&self) -> impl Iterator<Item = &Connections> {
        let dismissed = self.service.dismissed().into_iter();
        dismissed.chain([&self.connections])
    }

    /// This server's history is replaced, or has a gap. Closes the connections of all clients with
    /// a session: what they saw, which of their requests were done, and whether they have moved is
    /// no longer known.
    pub(super) fn close_known_clients(&mut self, cx: &mut Context<'_>) {
        self.close(cx, self.connections.select(|_| true));
        self.close_returning(cx);
        self.local.forget_upgrading();
    }

    /// Closes the connections of all clients that have come back with a session, and wait for their
    /// handshake.
    fn close_returning(&mut self, cx: &mut Context<'_>) {
        self.close(cx, self.service.returning(|it| it != SessionId(0)));
        self.close(cx, self.connections.all_reconnecting());
    }

    /// There is a leader again, and all of its history is applied: lets the clients go on.
    /// `is_fenced` is true if it is the lost leader, which has answered a fence.
    pub(super) fn resume(&mut self, cx: &mut Context<'_>, is_fenced: bool) {
        // A handshake takes the session from any other server, so a stale one must be closed. Only
        // recorded moves reveal that it is stale, and the leader of a skipped epoch may not have
        // recorded them.
        let (epoch, lost) = (self.peer.current_epoch(), self.service.lost_epoch());
        if !self.service.period().records_moves || lost.is_some_and(|lost| epoch > lost.next()) {
            self.close_returning(cx);
        }
        let Some(lost) = lost else { return };
        let arrivals = self.service.release();
        if epoch != lost.next() && !is_fenced && !mutant!(ResentAcrossEpochs) {
            self.close_known_clients(cx);
        }
        self.local.cancel_upgrades();
        let sessions = cx.replica.sessions();
        let gone = self
            .connections
            .all_established()
            .filter(|(s, _)| !sessions.contains_key(s) && !self.local.contains(*s));
        self.close(cx, Vec::from_iter(gone.map(|(_, id)| id)));
        let unanswered = self.pipeline.take_all();
        for connection in self.connections.all_reconnecting() {
            self.ask_for_session(cx, connection);
        }
        // This comes before the unanswered requests: a client that has reconnected no longer waits
        // for those of its old connection.
        for (connection, request) in arrivals {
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
            // A leader that answers a fence has survived the request: only the way there was lost.
            let leaders = leaders.saturating_sub(u8::from(is_fenced));
            if leaders < limits::LEADERS_PER_REQUEST {
                self.submit(cx, connection, request, leaders);
            } else {
                cx.work(Work::Reached(Limit::LostLeaders, request.session));
                self.close(cx, [connection]);
            }
        }
    }
}

/// The longest silence of the leader during which a client with this timeout stays connected, in
/// ms.
fn unheard_ms(timeout_ms: i32) -> u64 {
    u64::try_from(timeout_ms).unwrap_or(0) * 2 / 3
}
