//! A server without a leader answers reads for the clients that accept old data (docs/reference/protocol.md §2.12).
//!
//! ```text
//!   Off ──an election begins──► Due ──it takes long──► On
//!    ▲                           │                     │
//!    └───── it has a winner ─────┴─────────────────────┘
//! ```
//!
//! All sessions are local. A global one is never answered, because the other servers may end it and give its locks away.
//! The server does not count as [serving](Member::is_serving), and its clients are gone before the replica changes.

use super::connections::Connections;
use super::local_sessions::LocalSessions;
use super::prep::WriteRequest;
use super::work::Work;
use super::{Context, HOLD_MS, Member};
use crate::peer::standing::Standing;
use crate::proto::client::{ConnectRequest, OpCode};
use crate::proto::code::ErrorCode;
use crate::proto::election::PeerState;
use crate::replica::watch::ConnectionId;
use crate::zxid::{Time, Zxid};

/// The state of read-only mode; see the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadOnly {
    Off,
    Due(Time),
    On,
}

impl ReadOnly {
    pub(super) fn next_deadline(self) -> Option<Time> {
        match self {
            Self::Due(at) => Some(at),
            Self::Off | Self::On => None,
        }
    }
}

impl Member {
    /// True if it has no leader, and answers reads all the same.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.read_only == ReadOnly::On
    }

    /// The time until which reads may be answered.
    #[must_use]
    pub fn fresh_until(&self) -> Time {
        match self.is_read_only() {
            true => Time(u64::MAX),
            false => self.peer.fresh_until(),
        }
    }

    /// Notes that an election begins or ends.
    pub(super) fn role_changed(&mut self, cx: &mut Context<'_>, state: PeerState) {
        if state != PeerState::Looking {
            self.end_read_only(cx);
        } else if self.policy.read_only && self.read_only == ReadOnly::Off {
            // By then, no client waits for the next leader any more.
            self.read_only = ReadOnly::Due(cx.clock.now.after(self.settings.tick_ms.max(HOLD_MS)));
        }
    }

    pub(super) fn begin_read_only_if_due(&mut self, cx: &mut Context<'_>) {
        if self
            .read_only
            .next_deadline()
            .is_none_or(|at| cx.clock.now < at)
        {
            return;
        }
        if self.has_tree_to_show() {
            self.read_only = ReadOnly::On;
            cx.work(Work::ServeReads);
        } else {
            self.read_only = ReadOnly::Due(cx.clock.now.after(self.settings.tick_ms));
        }
    }

    /// False if the tree is about to be reloaded, or may be empty only because this server has lost or never kept its data.
    /// Clients would conclude that their nodes were deleted.
    fn has_tree_to_show(&self) -> bool {
        let peer = &self.peer;
        let has_data = self.committed > Zxid::ZERO || peer.config().is_voter(peer.my_id());
        has_data && peer.standing() == Standing::Whole && !peer.is_truncating()
    }

    fn end_read_only(&mut self, cx: &mut Context<'_>) {
        let before = std::mem::replace(&mut self.read_only, ReadOnly::Off);
        if before != ReadOnly::On || mutant!(ReadersStay) {
            return;
        }
        self.connections = Connections::default();
        cx.work(Work::CloseAll);
        if !self.policy.has_local_sessions() {
            self.local = LocalSessions::new(self.peer.beat_ms());
        }
    }

    /// True if a read-only server answers this handshake. Any other client keeps its session, and looks for a quorum.
    pub(super) fn takes_reader(&self, cx: &Context<'_>, request: &ConnectRequest) -> bool {
        let is_global = cx.replica.sessions().contains_key(&request.session);
        request.read_only == Some(true) && !is_global && !self.local.is_upgrading(request.session)
    }

    /// Answers a request that would need a leader.
    pub(super) fn write_while_read_only(
        &mut self,
        cx: &mut Context<'_>,
        connection: ConnectionId,
        request: &WriteRequest,
    ) {
        if request.op == OpCode::CloseSession {
            return self.close_local(cx, connection, request);
        }
        cx.work(Work::Reply {
            connection,
            xid: request.xid,
            result: Box::new(Err(ErrorCode::NOT_READ_ONLY)),
        });
    }
}
