//! A vote, and when one is better than another.

use crate::proto::election::Notification;
use crate::zxid::{Epoch, ServerId, Zxid};

/// A server's choice of leader. The greater vote is better: first the newer history, then the
/// greater id. The order of the fields is the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vote {
    /// The epoch of the candidate's history.
    pub peer_epoch: Epoch,
    /// The end of the candidate's history.
    pub zxid: Zxid,
    /// The candidate.
    pub leader: ServerId,
}

impl Vote {
    /// Worse than every other vote. Observers start with it.
    pub const NONE: Self = Self {
        peer_epoch: Epoch(i64::MIN),
        zxid: Zxid(i64::MIN),
        leader: Self::NOBODY,
    };

    /// Stands for no candidate, in the vote of a server that may not be elected itself.
    pub const NOBODY: ServerId = ServerId(i64::MIN);

    /// The end of the candidate's history, or the start of its epoch if that is later.
    pub(crate) fn position(self) -> Zxid {
        self.zxid.max(self.peer_epoch.max(Epoch(0)).start())
    }
}

impl From<&Notification> for Vote {
    fn from(n: &Notification) -> Self {
        Self {
            peer_epoch: n.peer_epoch,
            zxid: n.zxid,
            leader: n.leader,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epoch_beats_zxid_beats_id() {
        let vote = |e, z, id| Vote {
            peer_epoch: Epoch(e),
            zxid: Zxid(z),
            leader: ServerId(id),
        };
        let sorted = [
            Vote::NONE,
            vote(0, 0, 9),
            vote(1, 0, 1),
            vote(1, 5, 1),
            vote(1, 5, 2),
            vote(2, 0, 1),
        ];
        assert!(sorted.is_sorted());
    }
}
