//! How a learner takes over its leader's history: the promise, the truncation or snapshot, and the
//! end of synchronization.

use super::{Learner, State};
use crate::peer::cause::LeaveCause;
use crate::peer::core::Context;
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::effect::{Effect, Leave, LinkId, LogCommand, Notice, RoleInfo, Terms};
use crate::peer::zab::history::History;
use crate::peer::zab::reconfig;
use crate::proto::election::PeerState;
use crate::proto::quorum::Packet;
use crate::proto::txn::TxnHeader;
use crate::quorum::config::QuorumConfig;
use crate::zxid::{Epoch, Time, Zxid};

impl Learner {
    /// More of a snapshot or of a large packet has arrived.
    pub(crate) fn sign_of_life(&mut self, now: Time, link: LinkId) {
        if link == self.link {
            self.silence.held_up(now);
        }
    }

    /// The leader's snapshot has arrived completely.
    pub(crate) fn snapshot_received(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        (zxid, config): (Zxid, Option<QuorumConfig>),
    ) {
        if link == self.link && self.state == (State::AwaitingSnapshot { zxid }) {
            self.silence.heard(cx.now);
            self.state = State::AwaitingRest {
                zxid,
                config,
                kept: Vec::new(),
            };
        }
    }

    /// Replaces this server's history by the leader's, if that begins with a snapshot. All of it
    /// has arrived.
    ///
    /// The snapshot can end before transactions that are committed: a new leader applies its own
    /// history only once it is established. This server may have acknowledged them to an earlier
    /// leader, so it must not lose them for a moment. Therefore they become part of the snapshot
    /// that replaces the history on disk.
    pub(super) fn replace_history(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        let State::AwaitingRest { zxid, config, kept } = &mut self.state else {
            return Ok(());
        };
        let (zxid, config, kept) = (*zxid, config.take(), std::mem::take(kept));
        let commits = kept.iter().filter_map(|packet| match packet {
            Packet::Commit(zxid) => Some(*zxid),
            _ => None,
        });
        let committed = commits.max().unwrap_or(zxid);
        let (mut end, mut rest, mut later) = (zxid, Vec::new(), Vec::new());
        let mut configs = Vec::new();
        for packet in kept {
            match packet {
                Packet::Proposal(next) if next.zxid <= committed && next.zxid.follows(end) => {
                    configs.extend(reconfig(&next).map_err(Leave::protocol)?);
                    end = next.zxid;
                    rest.push(next);
                }
                // An Apache leader begins to forward proposals before it takes the snapshot, which
                // may contain them.
                Packet::Proposal(next) if next.zxid <= zxid => {}
                other => later.push(other),
            }
        }
        let is_lost = self.keep_missing_commits(cx, end)?;
        let link = self.link;
        let own = &cx.core.history;
        // Apache's snapshots are fuzzy: a parent may count a child that is missing.
        let is_fuzzy = !self.feature_level.is_extended();
        let is_comparable = !is_fuzzy && !is_lost && own.last() != Zxid::ZERO;
        let compare_after = is_comparable.then(|| own.after(own.applied()).cloned().collect());
        cx.effects.push(Effect::InstallSnapshot {
            link,
            zxid,
            rest,
            compare_after,
            shared: self.shared_end(cx.core).min(zxid),
            is_fuzzy,
        });
        if cx.core.keeps_disk {
            cx.effects.push(LogCommand::Replace(end));
        }
        cx.core.history.replace(end, cx.core.keeps_disk);
        cx.core.copied_to = end;
        self.reports.snapshot = Some(zxid);
        cx.core.replace_config((zxid, config), cx.effects);
        for config in configs {
            cx.core.see_config(config, cx.effects);
        }
        self.begin_history(&cx.core.history);
        later
            .into_iter()
            .try_for_each(|packet| self.packet(cx, link, packet))
    }

    /// Keeps this server's files if a snapshot that ends at `end` lacks one of its commits. Returns
    /// true if so. A standby exists for that data, so it does not even follow.
    fn keep_missing_commits(&self, cx: &mut Context<'_>, end: Zxid) -> Result<bool, Leave> {
        let Some(committed) = self.missing_commit(cx.core, end) else {
            return Ok(false);
        };
        if cx.core.is_standby() {
            let place = committed.to_string();
            return Err(cx
                .core
                .refuse_source(cx.now, self.leader, &place, cx.effects));
        }
        let is_accepted = self.is_stranger(cx.core) || cx.core.options.standby.has_lost(committed);
        cx.core.keep_history(committed, is_accepted, cx.effects);
        Ok(true)
    }

    /// Connects again, for a snapshot.
    fn ask_for_all(&mut self, cx: &mut Context<'_>) {
        self.ask_all = true;
        self.reconnect(cx);
    }

    /// The leader takes this server's history for a prefix of its own, which ends at `end`.
    pub(super) fn diff(&mut self, cx: &mut Context<'_>, end: Zxid) {
        let last = cx.core.history.last();
        if !self.ask_all && self.missing_commit(cx.core, last).is_some() {
            return self.ask_for_all(cx);
        }
        self.note_committed(end);
        self.begin_history(&cx.core.history);
    }

    /// Continues after the log was truncated.
    pub(crate) fn truncated(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        let State::AwaitingTruncation { to, kept } =
            std::mem::replace(&mut self.state, State::AwaitingSync)
        else {
            return Err(Leave::Halt(
                "the log was truncated without a request".into(),
            ));
        };
        if cx.core.history.last() != to {
            // The log could not be truncated to exactly this zxid, so connect again. If it was not
            // truncated at all, ask for a snapshot: nothing may be deleted before the leader's copy
            // is on disk. If it is shorter than asked for, tell the leader where it ends now.
            self.ask_all = cx.core.history.last() > to;
            self.reconnect(cx);
            return Ok(());
        }
        self.begin_history(&cx.core.history);
        let link = self.link;
        kept.into_iter()
            .try_for_each(|packet| self.packet(cx, link, packet))
    }

    pub(super) fn agree(&mut self, cx: &mut Context<'_>, epoch: Epoch) -> Result<(), Leave> {
        if self.feature_level.is_below_floor() {
            let why = format!("{} {}", self.leader_name(), zoo::BELOW_FLOOR);
            let until = cx.now.after(cx.core.timing.sync_ms());
            cx.core.elections.refused = Some((self.leader, until));
            cx.core.warn(self.leader, why.clone(), cx.effects);
            return Err(Leave::Look(LeaveCause::TooOld, why));
        }
        if self.feature_level.is_extended() {
            self.silence.expect(cx.now, cx.core.timing.beat_ms());
        }
        if self.master.is_some() && epoch < cx.core.epochs.accepted {
            self.leave_lagging_master(cx);
            return Ok(());
        }
        // Only voters are bound by a promise; an observer may just have heard of a later epoch.
        if epoch < cx.core.epochs.accepted && cx.core.configs.is_voter(cx.core.my_id) {
            let accepted = cx.core.epochs.accepted;
            cx.core.elections.refused =
                Some((self.leader, cx.now.after(cx.core.timing.dial_pause_ms)));
            return Err(Leave::Look(
                LeaveCause::LaterEpoch,
                format!(
                    "{} has epoch {epoch}, but this server has promised {accepted}",
                    self.leader_name()
                ),
            ));
        }
        if cx.core.doubts(cx.now, self.leader, epoch) {
            let why = format!("{} has the older epoch {epoch}", self.leader_name());
            return Err(Leave::Look(LeaveCause::LaterEpoch, why));
        }
        (self.epoch, self.is_established) = (epoch, false);
        self.identity = Default::default();
        let promised = epoch > cx.core.epochs.accepted;
        if promised {
            cx.core.epochs.accepted = epoch;
            if cx.core.keeps_disk && !mutant!(EpochPromiseForgotten) {
                cx.effects.push(Effect::SaveAcceptedEpoch(epoch));
            }
        }
        let counts = promised && cx.core.is_whole() || mutant!(EpochPromisedTwice);
        let last = cx.core.history.last();
        let is_compared =
            self.feature_level.is_extended() && cx.core.history.txn_at(last).is_some();
        self.ask_all |= cx.core.is_standby() && last != Zxid::ZERO && !is_compared;
        let last_zxid = match self.ask_all {
            true => NO_HISTORY,
            false => last,
        };
        let last_txn = cx.core.history.txn_at(last_zxid);
        self.repeat_ack(cx);
        self.send(
            Packet::AckEpoch {
                last_zxid,
                current_epoch: counts.then_some(cx.core.epochs.current),
                last_txn: last_txn.filter(|_| self.feature_level.is_extended()),
            },
            cx.effects,
        );
        // The leader must know the limit before it takes its first write.
        self.reports = Default::default();
        self.report_tree_limit(cx);
        self.state = State::AwaitingSync;
        Ok(())
    }

    pub(super) fn truncate(
        &mut self,
        cx: &mut Context<'_>,
        to: Zxid,
        txn: Option<TxnHeader>,
    ) -> Result<(), Leave> {
        if to > cx.core.history.last() {
            return Err(Leave::Look(
                LeaveCause::Protocol,
                format!(
                    "{} wants to truncate {} to {to}",
                    self.leader_name(),
                    cx.core.history.last()
                ),
            ));
        }
        if self.master.is_some() && cx.core.history.last().epoch() == self.epoch {
            self.leave_lagging_master(cx);
            return Ok(());
        }
        // If this server has another transaction there, or cannot tell, what remains may belong to
        // another history. Nothing may be deleted before the leader's copy is on disk, so ask for a
        // snapshot.
        let differs = txn.is_some() && txn != cx.core.history.txn_at(to);
        if cx.core.is_standby() || differs || self.missing_commit(cx.core, to).is_some() {
            self.ask_for_all(cx);
            return Ok(());
        }
        // Truncate even without a log if the tree is ahead: a snapshot from an earlier leader may
        // hold transactions that were never committed.
        let in_tree = cx.core.history.applied() > to;
        cx.core.history.truncate(to);
        if cx.core.keeps_disk || in_tree {
            cx.effects.push(LogCommand::Truncate(to));
            self.state = State::AwaitingTruncation {
                to,
                kept: Vec::new(),
            };
        } else {
            cx.core.history.truncated(to);
            cx.core.forget_config_after(to, cx.effects);
            self.begin_history(&cx.core.history);
        }
        Ok(())
    }

    /// Apache's observer masters take an observer that is ahead of them, and would make it drop
    /// committed transactions.
    fn leave_lagging_master(&mut self, cx: &mut Context<'_>) {
        self.close(cx.effects);
        self.call_another(cx.now, cx.core);
    }

    /// Notes that this server's history is now a prefix of the leader's.
    pub(super) fn begin_history(&mut self, history: &History) {
        self.committed = history.last();
        self.acked = history.last();
        self.state = State::AwaitingNewLeader;
    }

    pub(super) fn has_history(&self) -> bool {
        use State::{AwaitingNewLeader, AwaitingOwnDisk, AwaitingUpToDate, Broadcasting};
        matches!(
            self.state,
            AwaitingNewLeader | AwaitingOwnDisk | AwaitingUpToDate | Broadcasting
        )
    }

    pub(super) fn new_leader(
        &mut self,
        cx: &mut Context<'_>,
        epoch: Epoch,
        config: Option<&[u8]>,
    ) -> Result<(), Leave> {
        if epoch != self.epoch {
            let agreed = self.epoch;
            return Err(Leave::Look(
                LeaveCause::Protocol,
                format!("NEWLEADER has epoch {epoch} instead of {agreed}"),
            ));
        }
        if let Some(text) = config.filter(|text| text.len() > 1) {
            let text = String::from_utf8_lossy(text);
            let config = QuorumConfig::parse(&text).map_err(|e| {
                Leave::Look(LeaveCause::Protocol, format!("NEWLEADER's config: {e}"))
            })?;
            // Apache's leaders send the last configuration that they have proposed. If it is not
            // committed yet, it counts only from its commit on. Then it is a transaction of this
            // epoch.
            let version = config.version;
            let is_transaction = version.epoch() == epoch && version.counter() != 0;
            if !is_transaction || version <= self.committed {
                cx.core.see_config(config.clone(), cx.effects);
                self.config = Some(config);
            }
        }
        // That configuration may give this server a vote, which the leader may need.
        self.check_role(cx.core)?;
        // The ack of NEWLEADER covers everything committed before it.
        self.acked = self.committed;
        self.needed = cx.core.history.last();
        self.state = State::AwaitingOwnDisk;
        if mutant!(Zk4643) {
            cx.effects.push(Effect::SaveCurrentEpoch(self.epoch));
        }
        if mutant!(Zk3911) {
            self.committed = cx.core.history.last();
            self.apply(cx);
        }
        Ok(())
    }

    pub(super) fn up_to_date(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        if self.master.is_some() && !cx.core.is_whole() {
            // It has only fetched the tree.
            self.search.wants_tree = false;
            self.reconnect(cx);
            return Ok(());
        }
        self.state = State::Broadcasting;
        cx.core.elections.refusals = 0;
        let has_leases = self.feature_level.is_extended();
        cx.core.lag.begin(cx.now, self.master, has_leases);
        #[cfg(feature = "mutants")]
        let applied = cx.core.history.applied();
        self.apply(cx);
        #[cfg(feature = "mutants")]
        {
            if mutant!(Zk4925) {
                cx.core
                    .history
                    .forget_between(applied, cx.core.history.applied());
            }
        }
        cx.core.history.confirm();
        self.send(Packet::Ack(cx.core.epochs.current.start()), cx.effects);
        self.adopt_identity(cx);
        if cx.core.loss.is_copy && cx.core.is_whole() {
            cx.core.mark_whole(cx.effects);
        }
        cx.core.elections.vote.peer_epoch = cx.core.epochs.current;
        if let Some(config) = self.config.take() {
            cx.core.activate_config(config.into(), cx.effects);
        }
        self.check_role(cx.core)?;
        self.silence.heard(cx.now);
        cx.effects.push(Effect::RoleChanged(RoleInfo {
            state: if self.observer {
                PeerState::Observing
            } else {
                PeerState::Following
            },
            epoch: cx.core.epochs.current,
            leader: Some(self.leader),
            why: match self.master {
                Some(id) => format!("in sync with observer master {id}"),
                None => "in sync with the leader".into(),
            },
        }));
        self.renew_lease(cx, &Packet::UpToDate);
        cx.effects.push(Notice::Serve(Terms {
            records_moves: self.feature_level.is_extended(),
            evicts_sessions: false,
        }));
        self.restore_vote(cx)
    }
}
