//! Brings a learner up to date that must not get a snapshot (docs/internals/protocol.md §4.5).
//!
//! Apache's servers keep their log when they get one. Suppose server 1 has logged up to 10, gets a
//! snapshot of 50, and logs on from 51. Later it leads, and server 2 comes with 8. It gets 9, 10,
//! 51 and so on, and serves without the rest. So such a learner gets every transaction that it
//! lacks, or is refused.

use crate::limits;
use crate::proto::quorum::{Packet, Proposal};
use crate::zxid::Zxid;

/// The committed transactions that a learner lacks; see the module.
#[derive(Clone, Debug)]
pub struct Backlog {
    /// The end of the learner's history.
    pub(crate) after: Zxid,
    /// The zxid before `recent`. Everything up to it is read from the log.
    pub(crate) base: Zxid,
    pub(crate) recent: Vec<Proposal>,
}

/// The reason why a learner's connection must end before NEWLEADER.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    /// It has got TRUNC. It would not log what follows that packet, so it gets the rest when it
    /// calls again.
    #[error("it must first drop its uncommitted transactions after {0}")]
    Truncates(Zxid),
    /// The log does not have all transactions after this one.
    #[error("this server's log does not continue from {0}")]
    Gap(Zxid),
    /// The learner would have to hold too much in memory.
    #[error("it lacks more than {} MiB of transactions", limits::LEARNER_QUEUE_BYTES >> 20)]
    TooLarge,
}

impl Backlog {
    /// The end of the learner's history.
    #[must_use]
    pub fn after(&self) -> Zxid {
        self.after
    }

    /// Passes the packets to `put`. `log` yields the records from the last one up to
    /// [`after`](Self::after) on, or from an earlier one, and may end at any time. `snapshots` has
    /// the zxids of this server's snapshot files.
    pub fn packets(
        self,
        log: impl Iterator<Item = Proposal>,
        snapshots: &[Zxid],
        mut put: impl FnMut(Packet),
    ) -> Result<(), Stop> {
        let Self {
            after,
            base,
            recent,
        } = self;
        let end = recent.last().map_or(base, |it| it.zxid);
        let continues = |last: Zxid, next: Zxid| {
            last >= base || next <= base && is_unbroken(last, next, snapshots)
        };
        let log = (after < base).then_some(log).into_iter().flatten();
        let mut all = log
            .take_while(|it| it.zxid <= base)
            .chain(recent)
            .peekable();
        let mut known = snapshots
            .iter()
            .copied()
            .chain([base])
            .filter(|it| *it <= after)
            .max();
        while let Some(shared) = all.next_if(|it| it.zxid <= after) {
            known = known.max(Some(shared.zxid));
        }
        let next = all.peek().ok_or(Stop::Gap(after))?.zxid;
        let mut last = match known.filter(|known| continues(*known, next)) {
            _ if next.0 == after.0 + 1 => after,
            // The start of an epoch names the same state as the last transaction before it.
            Some(known) if known == after || after.counter() == 0 => known,
            Some(to) if to.epoch() == after.epoch() && to.counter() != 0 => {
                put(Packet::Trunc { to, txn: None });
                return Err(Stop::Truncates(to));
            }
            _ => return Err(Stop::Gap(after)),
        };
        put(Packet::Diff(end));
        let mut bytes = 0;
        for proposal in all {
            if !continues(last, proposal.zxid) {
                break;
            }
            bytes += proposal.data.len();
            if bytes > limits::LEARNER_QUEUE_BYTES {
                return Err(Stop::TooLarge);
            }
            last = proposal.zxid;
            put(Packet::Proposal(proposal));
            put(Packet::Commit(last));
        }
        (last == end).then_some(()).ok_or(Stop::Gap(last))
    }
}

/// True if nothing is missing between two records of a log. Their zxids do not show if the end of
/// an epoch is. But a log skips transactions only where a snapshot has stood in for them, and the
/// oldest snapshots are purged first.
fn is_unbroken(last: Zxid, next: Zxid, snapshots: &[Zxid]) -> bool {
    let newest_before = || snapshots.iter().filter(|it| **it < next).max();
    next.0 == last.0 + 1 || next.follows(last) && newest_before().is_some_and(|it| *it <= last)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 21 is the first transaction of epoch 2.
    fn zxid(short: i64) -> Zxid {
        Zxid((short / 10) << 32 | (short % 10))
    }

    fn proposal(short: i64) -> Proposal {
        Proposal {
            zxid: zxid(short),
            data: Default::default(),
        }
    }

    /// The commits for a learner, if 33 and 51 are in memory.
    fn commits(after: i64, log: &[i64], snapshots: &[i64]) -> Result<Vec<i64>, Stop> {
        let backlog = Backlog {
            after: zxid(after),
            base: zxid(32),
            recent: [33, 51].map(proposal).into(),
        };
        let snapshots: Vec<_> = snapshots.iter().copied().map(zxid).collect();
        let mut commits = Vec::new();
        backlog.packets(log.iter().copied().map(proposal), &snapshots, |packet| {
            if let Packet::Commit(it) = packet {
                commits.push(it.epoch().0 * 10 + i64::from(it.counter()));
            }
        })?;
        Ok(commits)
    }

    const LOG: &[i64] = &[11, 12, 31, 32, 33];

    #[test]
    fn a_learner_gets_every_transaction_that_it_lacks() {
        assert_eq!(commits(11, LOG, &[0]), Ok(vec![12, 31, 32, 33, 51]));
        for (after, log, snapshot) in [(20, LOG, 0), (12, &LOG[2..], 12), (30, &LOG[2..], 33)] {
            assert_eq!(
                commits(after, log, &[snapshot]),
                Ok(vec![31, 32, 33, 51]),
                "{after}"
            );
        }
        assert_eq!(commits(40, &[], &[]), Ok(vec![51]));
    }

    #[test]
    fn uncommitted_transactions_are_dropped_first() {
        assert_eq!(commits(14, LOG, &[0]), Err(Stop::Truncates(zxid(12))));
        assert_eq!(commits(35, &[], &[]), Err(Stop::Truncates(zxid(33))));
    }

    #[test]
    fn a_learner_is_refused_if_anything_may_be_missing() {
        for (why, after, log, snapshots, gap) in [
            ("this server began later", 11, &LOG[2..], &[12][..], 11),
            ("a hole within an epoch", 11, &[11, 12, 32], &[0], 12),
            ("a hole at the end of an epoch", 11, LOG, &[0, 15], 12),
            ("the learner ends in that hole", 14, LOG, &[0, 15], 14),
            ("the snapshot in a hole may be purged", 11, LOG, &[32], 12),
            ("the log ends early", 11, &LOG[..3], &[0], 31),
            ("an unknown epoch", 21, LOG, &[0], 21),
        ] {
            assert_eq!(
                commits(after, log, snapshots),
                Err(Stop::Gap(zxid(gap))),
                "{why}"
            );
        }
    }
}
