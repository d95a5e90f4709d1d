//! The limit on tree and sessions. The leader refuses writes (`prep/tree_memory`), and each member
//! refuses its own new sessions.

use super::Member;
use crate::budget::{self, SESSION_BYTES};
use crate::replica::Replica;

impl Member {
    /// See [`Peer::limit_memory`](crate::peer::Peer::limit_memory).
    pub(crate) fn limit_memory(&mut self, history: usize, tree: Option<usize>) {
        self.peer.limit_memory(history, tree);
    }

    /// Gives the leader's checks the smallest voter's limit. That is too much work for each write,
    /// and each tick is often enough.
    pub(super) fn follow_tree_limit(&mut self) {
        if let Some(leading) = self.service.leading() {
            leading.prep.limit_tree(self.peer.tree_limit());
        }
    }

    /// False only if the reserve is used up, and the sessions themselves are many. A full tree
    /// alone must not keep out those who come to clean it up.
    pub(super) fn has_room_for_session(&self, replica: &Replica) -> bool {
        self.peer.tree_limit().is_none_or(|limit| {
            let (local, reserve) = (
                self.local_sessions() * SESSION_BYTES,
                budget::reserve(limit),
            );
            replica.memory_bytes() + local < limit + reserve
                || replica.sessions().len() * SESSION_BYTES + local < reserve
        })
    }
}
