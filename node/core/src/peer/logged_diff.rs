//! A DIFF whose beginning is no longer in memory, but still in the leader's log
//! (docs/internals/protocol.md §4.5).
//!
//! The peer cannot read its log. It orders a snapshot, and offers this in its place. Both end with
//! the same transaction, so the packets that follow fit either.

use crate::proto::quorum::{Packet, Proposal};
use crate::proto::txn::TxnHeader;
use crate::zxid::{Epoch, Zxid};

/// The transactions that a learner lacks; see the module.
#[derive(Clone, Debug)]
pub struct LoggedDiff {
    /// The learner's last transaction.
    pub(crate) after: TxnHeader,
    /// The last transaction that must be read from the log.
    pub(crate) logged: Zxid,
    /// Some epochs, each with the last transaction before it. The log alone does not show if the
    /// end of an epoch is missing.
    pub(crate) origins: Vec<(Epoch, Zxid)>,
    /// The committed transactions after that one.
    pub(crate) recent: Vec<Proposal>,
    pub(crate) is_streamed: bool,
}

impl LoggedDiff {
    /// True if the learner applies it while it arrives, so that its length costs no memory there.
    #[must_use]
    pub fn is_streamed(&self) -> bool {
        self.is_streamed
    }

    /// Where to begin reading the log.
    #[must_use]
    pub fn first(&self) -> Zxid {
        self.after.zxid
    }

    /// Passes the packets that replace the snapshot to `put`. `log` yields the records from
    /// [`first`](Self::first) on, and may end at any time. `None` if it lacks one, if they are more
    /// than `max_bytes`, or if the learner has another history. Then none of the packets may be
    /// sent.
    #[must_use]
    pub fn packets(
        self,
        mut log: impl Iterator<Item = Proposal>,
        max_bytes: usize,
        mut put: impl FnMut(Packet),
    ) -> Option<()> {
        if log.next()?.header().ok()? != self.after {
            return None;
        }
        put(Packet::Diff(
            self.recent.last().map_or(self.logged, |it| it.zxid),
        ));
        let mut commit = |proposal: Proposal| {
            let zxid = proposal.zxid;
            put(Packet::Proposal(proposal));
            put(Packet::Commit(zxid));
        };
        let (mut last, mut bytes) = (self.after.zxid, 0);
        while last != self.logged {
            let next = log.next()?;
            bytes += next.data.len();
            let epoch = next.zxid.epoch();
            let is_next = next.zxid.follows(last)
                && (epoch == last.epoch() || self.origins.contains(&(epoch, last)));
            if !is_next || next.zxid > self.logged || bytes > max_bytes {
                return None;
            }
            last = next.zxid;
            commit(next);
        }
        self.recent.into_iter().for_each(commit);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::txn::{Txn, TxnEntry};
    use crate::zxid::SessionId;

    fn entry(counter: u32, time: i64) -> TxnEntry {
        let zxid = Zxid::new(Epoch(1), counter);
        TxnEntry::new(SessionId(7), 1, zxid, time, Txn::Error { code: 0 })
    }

    fn proposal(counter: u32) -> Proposal {
        let entry = entry(counter, 100);
        let (zxid, data) = (entry.header.zxid, entry.encode());
        Proposal { zxid, data }
    }

    /// The commits for a learner at 2, if 5 is in memory.
    fn commits(log: &[u32], learners_time: i64, max_bytes: usize) -> Option<Vec<u32>> {
        let diff = LoggedDiff {
            is_streamed: false,
            after: entry(2, learners_time).header,
            logged: Zxid::new(Epoch(1), 4),
            origins: Vec::new(),
            recent: vec![proposal(5)],
        };
        let (log, mut packets) = (log.iter().copied().map(proposal), Vec::new());
        diff.packets(log, max_bytes, |packet| packets.push(packet))?;
        let commits = packets.into_iter().filter_map(|packet| match packet {
            Packet::Commit(zxid) => Some(zxid.counter()),
            _ => None,
        });
        Some(commits.collect())
    }

    #[test]
    fn only_a_complete_and_small_part_of_the_same_history_is_sent() {
        assert_eq!(commits(&[2, 3, 4, 5, 6], 100, 999), Some(vec![3, 4, 5]));
        for (why, log, time, max_bytes) in [
            ("another history", &[2, 3, 4][..], 99, 999),
            ("purged", &[3, 4], 100, 999),
            ("a gap", &[2, 4], 100, 999),
            ("unreadable, or too slow", &[2, 3], 100, 999),
            ("too large", &[2, 3, 4], 100, 40),
        ] {
            assert_eq!(commits(log, time, max_bytes), None, "{why}");
        }
    }

    #[test]
    fn the_end_of_an_epoch_must_be_there() {
        let zxid = Zxid::new(Epoch(2), 1);
        for (last, is_sent) in [(3, false), (4, true)] {
            let diff = LoggedDiff {
                is_streamed: false,
                after: entry(2, 100).header,
                logged: zxid,
                origins: vec![(Epoch(2), Zxid::new(Epoch(1), 4))],
                recent: Vec::new(),
            };
            let log = (2..=last).map(proposal).chain([Proposal {
                zxid,
                ..proposal(1)
            }]);
            assert_eq!(diff.packets(log, 999, drop).is_some(), is_sent);
        }
    }
}
