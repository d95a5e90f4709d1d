//! No server deletes what it knows to be committed.
//!
//! A leader has all of that, unless a quorum has lost data: their disks were emptied, or put back
//! to an older state. This server may then have the last copy, so it sets its files aside before it
//! takes the leader's.

use crate::peer::core::PeerCore;
use crate::peer::effect::{Effect, Effects};
use crate::proto::identity::Origin;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

impl PeerCore {
    /// The last transaction on disk that is known to be committed. Those of a standalone server are
    /// left out: the log keeps them by itself.
    fn guarded(&self) -> Option<Zxid> {
        let committed = self.history.committed();
        let is_guarded = self.keeps_disk && committed.epoch() > Epoch(0);
        (is_guarded && !mutant!(CommitsAreDeleted)).then_some(committed)
    }

    /// That transaction, if the leader of `epoch` does not have it. The leader has this lineage,
    /// and shares no more than `shared` with this server.
    pub(crate) fn commit_missing_in(
        &self,
        epoch: Epoch,
        lineage: &[Origin],
        shared: Zxid,
    ) -> Option<Zxid> {
        let committed = self.guarded()?;
        let excludes = |theirs: &Origin| match theirs.epoch > committed.epoch() {
            true => theirs.from < committed,
            false => {
                let mut own = self.identities.own.lineage.iter();
                own.any(|own| own.epoch == theirs.epoch && own.tag != theirs.tag)
            }
        };
        // Within its epoch, an observer master or one of Apache's snapshots may merely be behind.
        let is_short = shared < committed && epoch != committed.epoch();
        let has_parted = lineage.iter().any(excludes) && !mutant!(LineageIsIgnored);
        (is_short || has_parted).then_some(committed)
    }

    /// Orders that the files outlast the snapshot that is about to replace them.
    pub(crate) fn keep_history(
        &mut self,
        committed: Zxid,
        is_accepted: bool,
        effects: &mut Effects,
    ) {
        effects.push(Effect::KeepHistory {
            committed,
            is_accepted,
        });
        self.history.forget_commits();
    }

    /// True if this server is to wait instead of following a leader with an older epoch than its
    /// own. No promise keeps an observer from a deposed leader, and it would take that one's short
    /// history for a loss.
    pub(crate) fn doubts(&self, now: Time, leader: ServerId, epoch: Epoch) -> bool {
        epoch < self.epochs.current && self.guarded().is_some() && !self.has_outlasted(now, leader)
    }
}
