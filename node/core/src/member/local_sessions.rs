//! Sessions that only this server knows (docs/internals/protocol.md §2.10). Their beginning and
//! their end are no transactions.
//!
//! ```text
//!   handshake ──► local ──a request needs more──► upgrading ──createSession is committed──► global
//!                   ▲                                 │
//!                   └──── the next epoch lacks it ────┘
//! ```
//!
//! A client that reconnects is revalidated like any other. The leader does not know the session,
//! but it answers only after the writes of the old connection. So they cannot be mistaken for those
//! of the new one.

use std::collections::BTreeSet;

use super::connect::creation;
use super::connections::Client;
use super::prep::WriteRequest;
use super::session::{Owner, SessionTracker};
use super::settings::SessionKind;
use super::{Context, Member};
use crate::proto::client::{CreateMode, OpCode, Request, Response};
use crate::proto::code::ErrorCode;
use crate::proto::data::SessionTimeout;
use crate::proto::txn::{Txn, TxnEntry};
use crate::replica::watch::ConnectionId;
use crate::zxid::{SessionId, Time};

/// The local sessions; see the module.
#[derive(Debug)]
pub(super) struct LocalSessions {
    tracker: SessionTracker,
    /// The sessions for which a leader has been sent `createSession`.
    upgrading: BTreeSet<SessionId>,
    leader: Approval,
    /// The next search for expired sessions.
    sweep_at: Time,
}

/// The leader's attitude to writes of local sessions. One without `localSessionsEnabled` would tell
/// their clients that they have expired, which happens while the key is rolled out. So a session
/// that writes is upgraded, unless the leader has approved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Approval {
    /// It was sent a write of this unused session, which must fail in one way or another.
    Asked(SessionId),
    Given,
    Refused,
}

impl LocalSessions {
    /// No sessions. Those that end within `step_ms` will expire together.
    pub(super) fn new(step_ms: u64) -> Self {
        Self {
            tracker: SessionTracker::new(Time(0), step_ms, []),
            upgrading: BTreeSet::new(),
            leader: Approval::Refused,
            sweep_at: Time(0),
        }
    }

    /// True if the session is local or upgrading.
    pub(super) fn contains(&self, session: SessionId) -> bool {
        self.tracker.is_alive(session)
    }

    pub(super) fn is_upgrading(&self, session: SessionId) -> bool {
        self.upgrading.contains(&session)
    }

    /// Extends the life of a session that is listed here. Returns true if the leader need not hear
    /// of it.
    pub(super) fn touch(&mut self, now: Time, heard: SessionTimeout) -> bool {
        self.tracker.touch(now, heard, Owner::Local);
        self.contains(heard.session) && !self.is_upgrading(heard.session)
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        (!self.tracker.is_empty()).then_some(self.sweep_at)
    }

    /// Notes a commit. Returns true if it is an upgrade, which answers no request.
    pub(super) fn committed(&mut self, entry: &mut TxnEntry) -> bool {
        let (session, expired) = (entry.header.session, ErrorCode::SESSION_EXPIRED.0);
        if self.leader == Approval::Asked(session) {
            self.leader = match entry.txn {
                Txn::Error { code } if code == expired => Approval::Refused,
                _ => Approval::Given,
            };
        }
        match &mut entry.txn {
            Txn::CreateSession { .. } if self.contains(session) => {
                self.remove(session);
                return true;
            }
            // This is how Apache's leaders refuse an ephemeral node. Their learners correct the
            // code, too.
            Txn::Error { code } if *code == expired && self.contains(session) => {
                *code = ErrorCode::EPHEMERAL_ON_LOCAL_SESSION.0;
            }
            _ => {}
        }
        false
    }

    /// Drops the sessions whose upgrade may have been committed unseen. They may have ended since,
    /// and must not begin again.
    pub(super) fn forget_upgrading(&mut self) {
        for session in std::mem::take(&mut self.upgrading) {
            self.tracker.remove(session);
        }
    }

    /// Notes that the upgrades in flight were lost with their leader. The requests behind them will
    /// ask again.
    pub(super) fn cancel_upgrades(&mut self) {
        if !mutant!(UpgradeLost) {
            self.upgrading.clear();
        }
    }

    fn remove(&mut self, session: SessionId) {
        self.tracker.remove(session);
        self.upgrading.remove(&session);
    }
}

impl Member {
    /// The number of sessions that only this server knows.
    #[must_use]
    pub fn local_sessions(&self) -> usize {
        self.local.tracker.len()
    }

    /// Begins or renews a local session, with the timeout of this client.
    pub(super) fn keep_local(&mut self, now: Time, client: Client) {
        let now = self.session_time(now);
        self.local
            .tracker
            .add(now, client.session, client.timeout_ms);
    }

    /// Finds out if a new leader gives its [`Approval`]. The protocol has no packet for that.
    pub(super) fn ask_for_approval(&mut self, cx: &mut Context<'_>) {
        if let Some(leading) = self.service.leading() {
            leading.sessions.admit_local();
            self.local.leader = Approval::Given;
            return;
        }
        let (session, path, version) = (self.ids.allocate(), String::new(), -1);
        self.local.leader = Approval::Asked(session);
        let request = WriteRequest::own(session, 1, &Request::Delete { path, version });
        self.send_to_leader(cx, request);
    }

    /// Prepares for a request of a local session. Returns true if that is all, and the leader does
    /// not get it.
    pub(super) fn serve_locally(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: &WriteRequest,
    ) -> bool {
        let session = request.session;
        if !self.is_serving() || self.local.is_upgrading(session) {
            return false;
        }
        if request.op == OpCode::CloseSession && !self.pipeline.has_requests(session) {
            self.close_local(cx, connection, request);
            return true;
        }
        if self.needs_upgrade(request)
            && let Some(client) = self.connections.client(connection)
        {
            self.local.upgrading.insert(session);
            self.send_to_leader(cx, creation(client));
        }
        false
    }

    fn needs_upgrade(&self, request: &WriteRequest) -> bool {
        let decoded = || Request::decode(request.op, request.body.clone());
        match request.op {
            OpCode::Sync => false,
            // Only the leader can put the end of a session behind its writes, and notice that a
            // restore is abandoned.
            OpCode::CloseSession | OpCode::Restore => true,
            _ if decoded().is_ok_and(|request| creates_ephemeral(&request)) => {
                self.policy.sessions == SessionKind::Upgradable
            }
            _ => self.local.leader != Approval::Given,
        }
    }

    /// Carries out the `closeSession` of a local session.
    pub(super) fn close_local(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: &WriteRequest,
    ) {
        self.local.remove(request.session);
        cx.reply(connection, request.xid, Ok(Response::Empty));
        self.close(cx, [connection]);
    }

    /// Ends the local sessions whose clients are silent.
    pub(super) fn expire_local(&mut self, cx: &mut Context<'_>) {
        self.local.sweep_at = cx.clock.now.after(self.peer.beat_ms());
        // The clients that were heard since then may not have been collected yet.
        let known_until = Time(
            self.session_time(cx.clock.now)
                .0
                .saturating_sub(self.hearing_ms()),
        );
        while let Some(session) = self.local.tracker.next_expired(known_until, 0) {
            self.local.remove(session);
            self.close(cx, self.connections.established(session));
            self.close(cx, self.read_only.connection_of(session));
        }
    }
}

fn creates_ephemeral(request: &Request) -> bool {
    match request {
        Request::Create(create) => {
            CreateMode::from_flags(create.flags).is_some_and(CreateMode::is_ephemeral)
        }
        Request::Multi(ops) => ops.iter().any(creates_ephemeral),
        _ => false,
    }
}
