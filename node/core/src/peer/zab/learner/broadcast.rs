//! A learner logs what its leader proposes, and applies what it commits.

use super::{Learner, State};
use crate::peer::cause::LeaveCause;
use crate::peer::core::Context;
use crate::peer::effect::{Leave, LogCommand, Notice};
use crate::peer::zab::reconfig;
use crate::proto::quorum::{Packet, Proposal};
use crate::zxid::{ServerId, Zxid};

impl Learner {
    /// Handles packets that extend or commit the history, before and after UPTODATE.
    pub(super) fn broadcast(&mut self, cx: &mut Context<'_>, packet: Packet) -> Result<(), Leave> {
        match packet {
            // Once observers serve, they get committed transactions by INFORM.
            Packet::Proposal(_) | Packet::Commit(_) if self.observer && self.is_broadcasting() => {
                Ok(())
            }
            Packet::Proposal(proposal) => self.log(cx, proposal),
            Packet::Commit(zxid) => self.commit(cx, zxid),
            Packet::Flushed(zxid) if self.is_broadcasting() && !self.observer => {
                self.leader_flushed = zxid;
                Ok(())
            }
            Packet::Inform(proposal) => {
                let zxid = proposal.zxid;
                self.log(cx, proposal)?;
                self.commit(cx, zxid)
            }
            Packet::CommitAndActivate { zxid, leader } => self.commit_reconfig(cx, zxid, leader),
            Packet::InformAndActivate { proposal, leader } => {
                let zxid = proposal.zxid;
                self.log(cx, proposal)?;
                self.commit_reconfig(cx, zxid, leader)
            }
            packet => Err(self.unexpected(&packet)),
        }
    }

    fn log(&mut self, cx: &mut Context<'_>, proposal: Proposal) -> Result<(), Leave> {
        let last = cx.core.history.last();
        if !proposal.zxid.follows(last) {
            return Err(Leave::Look(
                LeaveCause::Protocol,
                format!("{} sent {} after {last}", self.leader_name(), proposal.zxid),
            ));
        }
        if let Some(config) = reconfig(&proposal).map_err(Leave::protocol)? {
            cx.core.see_config(config, cx.effects);
            self.check_promise(cx.core)?;
        }
        if proposal.zxid.epoch() < self.epoch || self.master.is_some() {
            cx.core.copied_to = cx.core.copied_to.max(proposal.zxid);
        }
        let synced = matches!(self.state, State::AwaitingOwnDisk | State::AwaitingUpToDate);
        let to_disk = cx.core.keeps_disk && !(synced && mutant!(Zk4785));
        if to_disk {
            cx.effects.push(LogCommand::Append(proposal.clone()));
        }
        cx.core.history.append(proposal, to_disk);
        if mutant!(AckBeforeFsync) && self.is_broadcasting() {
            self.ack(&cx.core.history, cx.effects);
        }
        if mutant!(ReplyBeforeCommit) && self.is_broadcasting() && !self.observer {
            self.committed = cx.core.history.last();
            self.apply(cx);
        }
        Ok(())
    }

    fn commit(&mut self, cx: &mut Context<'_>, zxid: Zxid) -> Result<(), Leave> {
        if !self.is_broadcasting() {
            let synced = matches!(self.state, State::AwaitingOwnDisk | State::AwaitingUpToDate);
            if synced && mutant!(Zk4394) {
                return Err(Leave::Halt(format!("no proposal for the commit of {zxid}")));
            }
            if synced && mutant!(Zk3023) {
                return Ok(());
            }
            if zxid > cx.core.history.last() {
                return Err(Leave::Look(
                    LeaveCause::Protocol,
                    format!(
                        "{} committed {zxid} before it was proposed",
                        self.leader_name()
                    ),
                ));
            }
            self.committed = self.committed.max(zxid);
            self.note_committed(zxid);
            if self.is_established && cx.core.history.bytes() > cx.core.history.keep_bytes {
                self.apply(cx);
            }
            return Ok(());
        }
        let may_be_early = zxid <= self.leader_flushed || mutant!(ReplyBeforeCommit);
        if may_be_early && zxid <= cx.core.history.applied() {
            return Ok(());
        }
        if cx.core.history.next_unapplied() != Some(zxid) {
            let next = cx.core.history.next_unapplied();
            return Err(Leave::Halt(format!(
                "commit of {zxid} where {next:?} is next"
            )));
        }
        self.committed = zxid;
        self.apply(cx);
        self.note_commit(cx, zxid);
        Ok(())
    }

    /// Commits the next proposal if both this server and its leader have it on disk, and returns
    /// its zxid. The leader's COMMIT still follows.
    pub(crate) fn commit_early(&mut self, cx: &mut Context<'_>) -> Option<Zxid> {
        let history = &cx.core.history;
        if self.leader_flushed <= history.applied() || !self.is_broadcasting() {
            return None;
        }
        let is_durable = |zxid| history.is_durable_to(zxid) || mutant!(EarlyCommitBeforeFsync);
        let next = history.next_unapplied();
        self.committed = next.filter(|it| *it <= self.leader_flushed && is_durable(*it))?;
        self.apply(cx);
        Some(self.committed)
    }

    /// Tells a leader that it returns to what is on its disk, because the last ack may be lost.
    pub(super) fn repeat_ack(&self, cx: &mut Context<'_>) {
        let (core, flushed) = (&cx.core, cx.core.history.flushed());
        let has_epoch = core.epochs.current == self.epoch && !core.epochs.owes_current;
        let counts = !self.observer && has_epoch && core.history.is_durable_to(flushed);
        if counts && self.feature_level.has_early_commits() && flushed > self.epoch.start() {
            self.send(Packet::Ack(flushed), cx.effects);
        }
    }

    /// Leaders also send commits for a history that a quorum does not have yet, but never with
    /// their own epoch.
    pub(super) fn note_committed(&mut self, zxid: Zxid) {
        self.is_established |= zxid > self.epoch.start();
    }

    /// Applies everything committed so far.
    pub(super) fn apply(&self, cx: &mut Context<'_>) {
        let history = &mut cx.core.history;
        while history
            .next_unapplied()
            .is_some_and(|zxid| zxid <= self.committed)
            && let Some(proposal) = history.apply_next()
        {
            cx.effects.push(Notice::Commit(proposal));
        }
    }

    fn commit_reconfig(
        &mut self,
        cx: &mut Context<'_>,
        zxid: Zxid,
        leader: ServerId,
    ) -> Result<(), Leave> {
        let next = cx.core.history.after(Zxid(zxid.0 - 1)).next();
        let config = next.filter(|it| it.zxid == zxid).map_or(Ok(None), reconfig);
        self.commit(cx, zxid)?;
        let config = config.map_err(Leave::protocol)?;
        if !cx.core.reconfig_enabled {
            return Ok(());
        }
        if let Some(config) = config {
            cx.core.activate_config(config.into(), cx.effects);
        }
        self.check_role(cx.core)?;
        if leader != self.leader {
            return Err(Leave::Look(
                LeaveCause::NewRole,
                format!("the new configuration makes {leader} the leader"),
            ));
        }
        Ok(())
    }
}
