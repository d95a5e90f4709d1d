//! The sessions that have ended under this leader, for an ensemble with local sessions.
//!
//! Such a leader takes a session that it does not know for a local one. But a learner forwards a
//! client's writes until it applies the end of the session. Those must fail, because somebody else
//! may have the client's lock by then.

use std::collections::{BTreeSet, VecDeque};

use crate::limits;
use crate::zxid::SessionId;

/// The last [`limits::ENDED_SESSIONS`] of them.
#[derive(Clone, Debug, Default)]
pub(super) struct EndedSessions {
    all: BTreeSet<SessionId>,
    oldest_first: VecDeque<SessionId>,
}

impl EndedSessions {
    pub(super) fn insert(&mut self, session: SessionId) {
        if self.all.insert(session) {
            self.oldest_first.push_back(session);
        }
        if self.all.len() > limits::ENDED_SESSIONS
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.all.remove(&oldest);
        }
    }

    pub(super) fn contains(&self, session: SessionId) -> bool {
        self.all.contains(&session) && !mutant!(EndedPassesForLocal)
    }
}
