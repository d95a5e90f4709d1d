//! Moves of sessions from one server to another: one at a time, and each with a record in the
//! history.
//!
//! A server that loses its leader keeps its connections, and sends unanswered requests to the next
//! leader. That is only safe if the client has not moved in the meantime. The new leader does not
//! know which server a session belongs to, so it would take old requests from an abandoned
//! connection for new ones. Therefore a move counts only once it is in the history, and every
//! server closes its own connection of the session when it applies the record. The record also
//! holds the timeout that the client has agreed to now, which the next leader must know. To servers
//! of another make, it looks like the beginning of a session. They already know that session, and
//! note its timeout.
//!
//! If a client calls server 1 and at almost the same moment server 2, server 1 must hear that it
//! has the session before it applies the record of the move to server 2. Otherwise it would keep a
//! connection that no record closes any more.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::question::Question;
use crate::proto::code::ErrorCode;
use crate::proto::data::SessionTimeout;
use crate::proto::quorum::Proposal;
use crate::proto::txn::{Txn, TxnEntry};
use crate::zxid::{SessionId, Zxid};

/// The clients that reconnect with their sessions, as the leader hears of them.
#[derive(Debug, Default)]
pub(super) struct SessionMoves {
    /// The moves of each session, in order. Only the first one is being recorded.
    moves: BTreeMap<SessionId, VecDeque<(SessionTimeout, Question)>>,
    /// Sessions whose first move has yet to begin.
    due: VecDeque<SessionId>,
    /// Sessions whose first move has begun without a record.
    refused: BTreeSet<SessionId>,
}

impl SessionMoves {
    /// Adds the move of a client that has reconnected.
    pub(super) fn push(&mut self, wanted: SessionTimeout, question: Question) {
        let moves = self.moves.entry(wanted.session).or_default();
        moves.push_back((wanted, question));
        if moves.len() == 1 {
            self.due.push_back(wanted.session);
        }
    }

    /// The next move to begin.
    pub(super) fn next(&mut self) -> Option<(SessionTimeout, Question)> {
        let session = self.due.pop_front()?;
        self.moves.get(&session)?.front().copied()
    }

    /// The move that has begun gets no record. So it fails, even if a session with this id begins
    /// before the answer.
    pub(super) fn refuse(&mut self, session: SessionId) {
        self.refused.insert(session);
    }

    /// Ends the move that has begun, so that the next one of the session may begin. Returns false
    /// if it was refused.
    pub(super) fn finish(&mut self, session: SessionId) -> bool {
        if let Some(moves) = self.moves.get_mut(&session) {
            moves.pop_front();
            if moves.is_empty() {
                self.moves.remove(&session);
            } else {
                self.due.push_back(session);
            }
        }
        !self.refused.remove(&session)
    }
}

/// Stands in place of the client's number for a request. No client counts down to it.
const CXID: i32 = i32::MIN;

/// The timeout in the record of a session that may not return. No client is granted it. It reaches
/// later leaders with the list of sessions, in logs and snapshots, and Apache's lets the session
/// expire.
pub const EVICTED_MS: i32 = 0;

/// The proposal that records the move of a session, at `time` ms since 1970.
pub(super) fn record(moved: SessionTimeout, zxid: Zxid, time: i64) -> Proposal {
    let timeout_ms = moved.timeout_ms;
    let txn = Txn::CreateSession { timeout_ms };
    let data = TxnEntry::new(moved.session, CXID, zxid, time, txn).encode();
    Proposal { zxid, data }
}

/// True if a transaction is the record of a move.
#[must_use]
pub fn is_record(entry: &TxnEntry) -> bool {
    entry.header.cxid == CXID && matches!(entry.txn, Txn::CreateSession { .. })
}

/// True if a transaction refuses a request that came after the record of a move. Nobody waits for
/// its answer, because the record has closed the connection. Do not match it by its number: the
/// client may have given the same number to a newer request.
#[must_use]
pub fn is_refusal(entry: &TxnEntry) -> bool {
    let moved = ErrorCode::SESSION_MOVED.0;
    matches!(entry.txn, Txn::Error { code } if code == moved)
}
