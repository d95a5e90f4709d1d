//! Notices a leader that pings but commits nothing.
//!
//! For example, the disk of leader 3 hangs, and server 1 does not reach it. Server 2 acknowledges
//! proposals, but that is no quorum. The leader stays, because it can still serve reads and takes
//! server 1 for dead. Only server 2 knows better: server 1 asks it for its vote. So server 2
//! leaves, and the two elect a leader.

use super::Learner;
use crate::peer::cause::LeaveCause;
use crate::peer::core::PeerCore;
use crate::peer::effect::Leave;
use crate::proto::election::{Notification, PeerState};
use crate::zxid::{ServerId, Time, Zxid};

/// The oldest proposal that this server has acknowledged and that is not committed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    zxid: Zxid,
    /// When the first ping came instead of its commit.
    pub(super) since: Time,
}

impl Learner {
    /// Called with each ping of the leader.
    pub(super) fn note_stall(&mut self, now: Time, core: &PeerCore) {
        let next = core.history.next_unapplied();
        let next = next.filter(|zxid| *zxid <= self.acked && self.is_broadcasting());
        if self.stall.map(|stall| stall.zxid) != next {
            self.stall = next.map(|zxid| Stall { zxid, since: now });
        }
    }

    /// Leaves a leader that has committed nothing for `syncLimit`, if this message comes from a
    /// voter that could help to elect another one.
    pub(crate) fn leave_if_stalled(
        &self,
        core: &PeerCore,
        from: ServerId,
        n: &Notification,
    ) -> Result<(), Leave> {
        // The lease counts, and not the arrival of pings. On a slow link, those that arrive now
        // were sent before the leader had the ack, and the commit is on its way behind them.
        let heard_at = match mutant!(OldPingsShowStall) {
            true => self.heard_at(),
            false => core.leader_heard_at,
        };
        let is_long = |stall: Stall| {
            core.history.next_unapplied() == Some(stall.zxid)
                && stall.since.after(core.timing.sync_ms()) <= heard_at
        };
        // A server that has lost its data names no history.
        let would_vote =
            n.state == PeerState::Looking && n.zxid >= Zxid::ZERO && core.configs.is_voter(from);
        let may_help = |id| id != self.leader && core.reaches(id);
        if self.stall.is_some_and(is_long) && would_vote && core.configs.is_quorum(may_help) {
            return Err(Leave::Look(
                LeaveCause::Stalled,
                format!(
                    "leader {} commits nothing, and server {from} is looking for another",
                    self.leader
                ),
            ));
        }
        Ok(())
    }
}
