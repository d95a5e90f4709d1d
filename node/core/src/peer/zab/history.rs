//! The recent end of a server's history: which transactions it has logged, how many are on disk and
//! how many are in the tree.
//!
//! ```text
//!   base …… applied …… last        base < every entry kept ≤ last
//!                flushed            applied and flushed move independently between base and last
//! ```

use std::collections::VecDeque;

use crate::limits;
use crate::peer::backlog::Backlog;
use crate::peer::logged_diff::LoggedDiff;
use crate::proto::quorum::Proposal;
use crate::proto::txn::TxnHeader;
use crate::zxid::Zxid;

/// Committed transactions kept for bringing learners up to date, unless `commitLogCount` is set.
const KEEP_COUNT: usize = 500;

/// The state of the log on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rewrite {
    /// It only grows.
    None,
    /// It is being truncated.
    Truncating,
    /// A snapshot with this zxid is replacing it.
    SavingSnapshot(Zxid),
}

#[derive(Debug)]
pub(crate) struct History {
    /// The zxid before the first entry.
    base: Zxid,
    /// The transaction at `base`, if that was an entry before.
    base_txn: Option<Proposal>,
    entries: VecDeque<Proposal>,
    bytes: usize,
    keep_count: usize,
    pub(crate) keep_bytes: usize,
    /// The log is of no use before this zxid, because a snapshot has replaced it.
    logged_since: Zxid,
    /// The last transaction before the epoch of `base`, if that was an entry.
    epoch_end: Zxid,
    last: Zxid,
    applied: Zxid,
    /// The last transaction that is known to be committed. After a start, the tree may have more.
    committed: Zxid,
    flushed: Zxid,
    rewrite: Rewrite,
}

impl History {
    /// The history after a start: all of it is on disk and in the tree.
    pub(crate) fn recovered(recent: Vec<Proposal>, last: Zxid) -> Self {
        let base = recent.first().map_or(last, |p| Zxid(p.zxid.0 - 1));
        let bytes = recent.iter().map(|p| p.data.len()).sum();
        let rewrite = Rewrite::None;
        Self {
            base,
            base_txn: None,
            entries: recent.into(),
            bytes,
            keep_count: KEEP_COUNT,
            keep_bytes: limits::COMMITTED_LOG_BYTES,
            logged_since: Zxid::ZERO,
            epoch_end: Zxid::ZERO,
            last,
            applied: last,
            committed: Zxid::ZERO,
            flushed: last,
            rewrite,
        }
    }

    /// The same history, of which this much is known to be committed.
    pub(crate) fn with_commits_to(self, committed: Zxid) -> Self {
        let committed = committed.min(self.last);
        Self { committed, ..self }
    }

    pub(crate) fn committed(&self) -> Zxid {
        self.committed
    }

    /// A quorum has all that is in the tree. The start of an epoch is no transaction.
    pub(crate) fn confirm(&mut self) {
        if self.applied.counter() != 0 {
            self.committed = self.applied;
        }
    }

    /// The history is about to be replaced by one that lacks its commits.
    pub(crate) fn forget_commits(&mut self) {
        self.committed = Zxid::ZERO;
    }

    pub(crate) fn keep(&mut self, count: usize) {
        self.keep_count = count;
    }

    /// The size of the transactions in memory.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn base(&self) -> Zxid {
        self.base
    }

    pub(crate) fn last(&self) -> Zxid {
        self.last
    }

    pub(crate) fn applied(&self) -> Zxid {
        self.applied
    }

    pub(crate) fn flushed(&self) -> Zxid {
        self.flushed
    }

    /// True if the whole history would survive a crash.
    pub(crate) fn is_durable(&self) -> bool {
        self.is_durable_to(self.last)
    }

    /// True if the history up to `zxid` would survive a crash.
    pub(crate) fn is_durable_to(&self, zxid: Zxid) -> bool {
        let rewritten = match self.rewrite {
            Rewrite::None => true,
            Rewrite::Truncating => false,
            Rewrite::SavingSnapshot(_) => mutant!(Zk3642),
        };
        rewritten && self.flushed >= zxid
    }

    /// True while the log is being truncated. Until that is done, nobody knows where the history
    /// ends.
    pub(crate) fn is_truncating(&self) -> bool {
        self.rewrite == Rewrite::Truncating
    }

    /// Adds a transaction. Without a disk it counts as flushed.
    pub(crate) fn append(&mut self, proposal: Proposal, to_disk: bool) {
        self.last = proposal.zxid;
        self.bytes += proposal.data.len();
        self.entries.push_back(proposal);
        if !to_disk {
            self.flushed = self.last;
        }
    }

    /// Everything up to `zxid` is on disk. Ignored while the log is being rewritten, because such
    /// reports are about the old log.
    pub(crate) fn set_flushed(&mut self, zxid: Zxid) {
        if self.rewrite == Rewrite::None {
            self.flushed = self.flushed.max(zxid.min(self.last));
        }
    }

    /// The number of entries up to `zxid`.
    fn count_up_to(&self, zxid: Zxid) -> usize {
        // The zxids of an epoch have no gaps, and most callers ask for one of the last.
        let later = self
            .last
            .0
            .checked_sub(zxid.0)
            .and_then(|n| usize::try_from(n).ok());
        let place = later.and_then(|later| self.entries.len().checked_sub(later + 1));
        match place {
            Some(place) if self.entries[place].zxid == zxid => place + 1,
            _ => self.entries.partition_point(|p| p.zxid <= zxid),
        }
    }

    /// The entries after `zxid`.
    pub(crate) fn after(&self, zxid: Zxid) -> impl Iterator<Item = &Proposal> {
        self.entries.range(self.count_up_to(zxid)..)
    }

    /// The zxid of the last entry up to `zxid`, or the base if there is none.
    pub(crate) fn last_up_to(&self, zxid: Zxid) -> Zxid {
        let end = self.count_up_to(zxid);
        end.checked_sub(1)
            .map_or(self.base, |i| self.entries[i].zxid)
    }

    /// The header of the transaction at `zxid`, if it is known.
    pub(crate) fn txn_at(&self, zxid: Zxid) -> Option<TxnHeader> {
        if zxid == self.base {
            return self.base_txn.as_ref()?.header().ok();
        }
        let at = self.entries.binary_search_by_key(&zxid, |p| p.zxid).ok()?;
        self.entries[at].header().ok()
    }

    /// Everything between `after` and the tree, if the part that is not in memory should be in the
    /// log.
    pub(crate) fn logged_diff(&self, after: TxnHeader) -> Option<LoggedDiff> {
        let is_logged = (self.logged_since..self.base).contains(&after.zxid);
        let recent = self.entries.range(..self.count_up_to(self.applied));
        (is_logged && self.is_durable_to(self.base)).then(|| LoggedDiff {
            after,
            logged: self.base,
            origins: vec![(self.base.epoch(), self.epoch_end)],
            is_streamed: false,
            recent: recent.cloned().collect(),
        })
    }

    /// Everything between `after` and `committed`, wherever it is.
    pub(crate) fn backlog(&self, after: Zxid, committed: Zxid) -> Backlog {
        let mut recent = self.entries.range(..self.count_up_to(committed));
        // The start of an epoch is no record, so nothing would show that the log reaches it.
        let base = match after < self.base && self.base.counter() == 0 {
            true => recent.next().map_or(self.base, |first| first.zxid),
            false => self.base,
        };
        Backlog {
            after,
            base,
            recent: recent.cloned().collect(),
        }
    }

    /// The newest transaction in the tree, if it is in memory.
    pub(crate) fn last_applied(&self) -> Option<&Proposal> {
        self.entries
            .get(self.count_up_to(self.applied).checked_sub(1)?)
    }

    /// The oldest transaction that is not in the tree yet.
    pub(crate) fn next_unapplied(&self) -> Option<Zxid> {
        self.entries
            .get(self.count_up_to(self.applied))
            .map(|p| p.zxid)
    }

    /// Returns the oldest transaction that is not in the tree yet, and counts it as applied.
    pub(crate) fn apply_next(&mut self) -> Option<Proposal> {
        let proposal = self.entries.get(self.count_up_to(self.applied))?.clone();
        (self.applied, self.committed) = (proposal.zxid, proposal.zxid);
        self.trim();
        Some(proposal)
    }

    /// Only the limit on bytes drops what is not on disk yet. While a transaction is in neither
    /// place, a learner that lacks it needs a snapshot, and loses its clients.
    fn trim(&mut self) {
        while self.entries.len() > self.keep_count || self.bytes > self.keep_bytes {
            let must_go = self.bytes > self.keep_bytes;
            let may_go =
                |p: &mut Proposal| p.zxid < self.applied && (must_go || p.zxid <= self.flushed);
            let Some(first) = self.entries.pop_front_if(may_go) else {
                return;
            };
            self.bytes -= first.data.len();
            if first.zxid.epoch() != self.base.epoch() {
                self.epoch_end = self.base;
            }
            (self.base, self.base_txn) = (first.zxid, Some(first));
        }
    }

    /// Drops everything after `zxid`. The log on disk is truncated later.
    pub(crate) fn truncate(&mut self, zxid: Zxid) {
        while let Some(gone) = self.entries.pop_back_if(|p| p.zxid > zxid) {
            self.bytes -= gone.data.len();
        }
        self.last = zxid;
        if zxid < self.base {
            (self.base, self.base_txn) = (zxid, None);
        }
        self.logged_since = self.logged_since.min(zxid);
        self.applied = self.applied.min(zxid);
        self.committed = self.committed.min(zxid);
        self.flushed = self.flushed.min(zxid);
        self.rewrite = Rewrite::Truncating;
    }

    /// The log was truncated, or could not be. It now ends at `zxid`, and so does the history.
    pub(crate) fn truncated(&mut self, zxid: Zxid) {
        if zxid != self.last {
            self.clear(zxid);
        }
        self.flushed = self.last;
        self.rewrite = Rewrite::None;
    }

    /// A snapshot has replaced the whole history.
    pub(crate) fn replace(&mut self, zxid: Zxid, to_disk: bool) {
        self.clear(zxid);
        self.rewrite = if to_disk {
            Rewrite::SavingSnapshot(zxid)
        } else {
            Rewrite::None
        };
    }

    /// Starts to keep on disk what was only in memory: the tree as a snapshot, and the rest as a
    /// log.
    pub(crate) fn move_to_disk(&mut self) {
        (self.flushed, self.logged_since) = (self.applied, self.applied);
        self.rewrite = Rewrite::SavingSnapshot(self.applied);
    }

    /// For a mutant: drops what is not flushed, without telling the log.
    #[cfg(feature = "mutants")]
    pub(crate) fn forget_unflushed(&mut self) {
        if self.rewrite == Rewrite::None {
            let flushed = self.flushed.max(self.applied);
            self.truncate(flushed);
            self.truncated(flushed);
        }
    }

    /// For a mutant: leaves a gap in the history.
    #[cfg(feature = "mutants")]
    pub(crate) fn forget_between(&mut self, after: Zxid, up_to: Zxid) {
        self.entries.retain(|p| p.zxid <= after || p.zxid >= up_to);
        self.bytes = self.entries.iter().map(|p| p.data.len()).sum();
    }

    fn clear(&mut self, zxid: Zxid) {
        self.entries.clear();
        self.bytes = 0;
        self.base_txn = None;
        self.logged_since = zxid;
        self.committed = self.committed.min(zxid);
        (self.base, self.last, self.applied, self.flushed) = (zxid, zxid, zxid, zxid);
    }

    /// The snapshot is on disk.
    pub(crate) fn snapshot_saved(&mut self, zxid: Zxid) {
        if self.rewrite == Rewrite::SavingSnapshot(zxid) {
            self.rewrite = Rewrite::None;
        }
    }
}
