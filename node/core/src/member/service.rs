//! How a member serves its clients. This keeps the state, and returns what the member must do to
//! them.
//!
//! ```text
//!      ┌───────────────────────────── the leader is lost ◄─────────────────────────────┐
//!      ▼                                                                               │
//!   Stopped ──in sync with a leader──► Settling ──its history is applied──► Learner or Leader
//!              └──► AwaitingFence ────────┘
//! ```
//!
//! From the loss of a leader until the next one serves, clients are [held](super::leaderless) for a
//! while. [Read-only mode](super::read_only) does not count as serving.

use std::collections::{BTreeMap, VecDeque};

use super::connections::Connections;
use super::leading::Leading;
use super::pipeline::Place;
use super::work::Work;
use crate::peer::effect::Terms;
use crate::proto::client::ConnectRequest;
use crate::replica::watch::ConnectionId;
use crate::zxid::{Epoch, SessionId, Time};

/// The longest time that a connection waits for a leader, in ms. If a third of the session timeout
/// is shorter, that applies instead: a client gives up its server after two thirds, and other
/// servers may already be serving.
pub const HOLD_MS: u64 = 2_000;

/// The state of serving clients; see the module.
#[derive(Debug, Default)]
pub(super) struct Service {
    mode: Mode,
    period: Period,
    held: Option<Held>,
}

#[derive(Debug, Default)]
pub(super) enum Mode {
    #[default]
    Stopped,
    /// It is back with the same leader: see [`routes`](super::routes).
    AwaitingFence,
    /// With the terms of the next period.
    Settling(Terms),
    /// With the syncs in flight, oldest first.
    Learner(VecDeque<(SessionId, Place)>),
    Leader(Box<Leading>),
}

/// The time of service under one leader: the present one, or the last.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Period {
    pub(super) epoch: Epoch,
    pub(super) from: Time,
    /// True if the leader records the moves of sessions in the history.
    pub(super) records_moves: bool,
    /// True if this server's requests name their route.
    pub(super) has_route: bool,
}

/// The clients that wait for a new leader.
#[derive(Debug, Default)]
struct Held {
    since: Time,
    /// The epoch of the lost leader.
    epoch: Epoch,
    /// The connections, by the time at which they are closed.
    due: BTreeMap<Time, Vec<ConnectionId>>,
    /// Handshakes that arrived while there was no leader.
    arrivals: BTreeMap<ConnectionId, ConnectRequest>,
    /// Connections that [`Work::CloseAll`] has yet to close. The work before it can take longer
    /// than the lease.
    dismissed: Connections,
}

impl Service {
    pub(super) fn mode(&self) -> &Mode {
        &self.mode
    }

    pub(super) fn period(&self) -> Period {
        self.period
    }

    pub(super) fn is_serving(&self) -> bool {
        matches!(self.mode, Mode::Learner(_) | Mode::Leader(_))
    }

    pub(super) fn leading(&mut self) -> Option<&mut Leading> {
        match &mut self.mode {
            Mode::Leader(leading) => Some(leading),
            _ => None,
        }
    }

    pub(super) fn syncs(&mut self) -> Option<&mut VecDeque<(SessionId, Place)>> {
        match &mut self.mode {
            Mode::Learner(syncs) => Some(syncs),
            _ => None,
        }
    }

    /// `may_propose` is true if the peer has a zxid for a leader's next proposal.
    pub(super) fn next_deadline(&self, may_propose: impl FnOnce() -> bool) -> Option<Time> {
        let overdue = || self.held.as_ref()?.due.keys().next().copied();
        match &self.mode {
            Mode::Leader(leading) => may_propose().then(|| leading.next_deadline()),
            Mode::Stopped | Mode::AwaitingFence | Mode::Settling(_) | Mode::Learner(_) => overdue(),
        }
    }

    pub(super) fn wait_for_fence(&mut self) {
        self.mode = Mode::AwaitingFence;
    }

    pub(super) fn settle(&mut self, terms: Terms) {
        self.mode = Mode::Settling(terms);
    }

    /// Begins a period, as a learner unless it is given a leader's state.
    pub(super) fn begin(&mut self, period: Period, leading: Option<Box<Leading>>) {
        self.period = period;
        self.mode = leading.map_or(Mode::Learner(VecDeque::new()), Mode::Leader);
    }

    /// The leader is lost. If clients were served, holds them or takes them all out of
    /// `connections`.
    pub(super) fn stop(
        &mut self,
        now: Time,
        may_hold: bool,
        connections: &mut Connections,
    ) -> Option<Work> {
        let has_served = self.is_serving();
        self.mode = Mode::Stopped;
        if !has_served {
            return None;
        }
        let held = self.held.insert(Held::default());
        (held.since, held.epoch) = (now, self.period.epoch);
        if !(may_hold && self.period.records_moves) {
            held.dismissed = std::mem::take(connections);
            return Some(Work::CloseAll);
        }
        connections.forget_revalidations();
        for (connection, client) in connections.all() {
            let until = held.until(client.timeout_ms);
            held.due.entry(until).or_default().push(connection);
        }
        Some(Work::Hold)
    }

    /// Takes a handshake while there is no leader. If this server had one just now, the client
    /// waits as long as the others do. Otherwise its connection is closed. So is that of a client
    /// with a session, if the last leader recorded no moves: this server would not learn that the
    /// client has gone on to another one.
    pub(super) fn hold(
        &mut self,
        now: Time,
        connection: ConnectionId,
        request: ConnectRequest,
        timeout_ms: i32,
    ) -> Option<Work> {
        let may_wait = self.period.records_moves || request.session == SessionId(0);
        let Some(held) = self
            .held
            .as_mut()
            .filter(|it| may_wait && now < it.until(timeout_ms))
        else {
            return Some(Work::Close(connection));
        };
        let until = held.until(timeout_ms);
        held.due.entry(until).or_default().push(connection);
        held.arrivals.insert(connection, request);
        None
    }

    /// The connections that have waited too long, and are still open.
    pub(super) fn take_overdue(&mut self, now: Time, open: &Connections) -> Vec<ConnectionId> {
        let Some(held) = &mut self.held else {
            return Vec::new();
        };
        let overdue = held.due.extract_if(..=now, |_, _| true);
        let is_open = |id: &ConnectionId| held.arrivals.contains_key(id) || open.contains(*id);
        overdue.flat_map(|(_, all)| all).filter(is_open).collect()
    }

    /// The connections of the held handshakes that name such a session.
    pub(super) fn returning(&self, is_meant: impl Fn(SessionId) -> bool) -> Vec<ConnectionId> {
        let arrivals = self.held.iter().flat_map(|held| &held.arrivals);
        let meant = arrivals.filter(|(_, request)| is_meant(request.session));
        meant.map(|(id, _)| *id).collect()
    }

    pub(super) fn dismissed(&self) -> Option<&Connections> {
        self.held.as_ref().map(|held| &held.dismissed)
    }

    /// The epoch of the lost leader, while clients are held.
    pub(super) fn lost_epoch(&self) -> Option<Epoch> {
        self.held.as_ref().map(|held| held.epoch)
    }

    /// Holds nobody any more, and returns the handshakes.
    pub(super) fn release(&mut self) -> BTreeMap<ConnectionId, ConnectRequest> {
        self.held.take().unwrap_or_default().arrivals
    }

    pub(super) fn closed(&mut self, connection: ConnectionId) {
        if let Some(held) = &mut self.held {
            held.arrivals.remove(&connection);
            held.dismissed.remove(connection);
        }
    }
}

impl Held {
    fn until(&self, timeout_ms: i32) -> Time {
        let third = u64::try_from(timeout_ms).unwrap_or(0) / 3;
        self.since.after(third.min(HOLD_MS))
    }
}
