//! An observer joins an observer master. The steps are those of an established leader, but a
//! follower may be behind its observer.

use super::{Observer, ObserverMaster, Sessions, Turns};
use crate::peer::cause::DropCause;
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::LinkId;
use crate::peer::zab::learner_link::{LearnerLink, LearnerState, LogCheck};
use crate::peer::zab::snapshot_queue::SnapshotSlots;
use crate::peer::zab::sync::{ends_differently, send_history, send_new_leader, shared_end};
use crate::proto::quorum::{LearnerInfo, Packet};
use crate::zxid::{Epoch, ServerId, Zxid};

impl ObserverMaster {
    /// Takes the next step with an observer, or closes its connection if the packet does not fit.
    pub(super) fn join(&mut self, cx: &mut Context<'_>, link: LinkId, packet: Packet) {
        let Some(observer) = self.observers.get_mut(&link) else {
            return match packet {
                Packet::ObserverInfo { info, .. } if info.feature_level().is_below_floor() => {
                    self.turn_away(link, Some(info.id), DropCause::TooOld, cx.effects)
                }
                Packet::ObserverInfo {
                    accepted_epoch,
                    info,
                } if self.unidentified.contains_key(&link)
                    && (link.is_of_site() || !self.is_late(cx))
                    && admits(cx, accepted_epoch, &info) =>
                {
                    self.introduce(cx, link, &info)
                }
                Packet::ObserverInfo { info, .. } | Packet::FollowerInfo { info, .. } => {
                    self.turn_away(link, Some(info.id), DropCause::NeedsLeader, cx.effects)
                }
                _ if self.unidentified.contains_key(&link) => {
                    self.drop_link(link, DropCause::Protocol, cx.effects)
                }
                // It was dropped, and this was on its way.
                _ => {}
            };
        };
        let (learner, start) = (&mut observer.learner, cx.core.epochs.current.start());
        match (learner.state, packet) {
            (
                LearnerState::AwaitingAckEpoch,
                Packet::AckEpoch {
                    last_zxid,
                    current_epoch,
                    last_txn,
                },
            ) => {
                let last_zxid = shared_end(last_zxid, current_epoch, last_txn, &cx.core.history);
                learner.last_txn = last_txn;
                learner.state = LearnerState::AwaitingEpochQuorum {
                    last_zxid,
                    promised: false,
                };
                let id = learner.id;
                self.replace(cx, id, link);
                self.synchronize_waiting(cx);
            }
            (LearnerState::AwaitingNewLeaderAck, Packet::Ack(zxid)) if zxid == start => {
                learner.activate(cx.now, &cx.core.timing);
                cx.effects.send(link, Packet::UpToDate);
                // Ask at once which clients it has kept.
                if learner.feature_level.is_extended() {
                    observer.ping(cx, link);
                }
                self.synchronize_waiting(cx);
            }
            // Learners ack NEWLEADER again after UPTODATE.
            (LearnerState::Active, Packet::Ack(_)) => {}
            _ => self.drop_link(link, DropCause::Protocol, cx.effects),
        }
    }

    /// True if an observer would gain nothing here, because this server lags itself, or all of its
    /// observers do. So nobody changes masters while the leader is slow, or during a burst of
    /// writes that is too much for all masters. Half the usual lag counts, because the caller may
    /// be the first to get late. A site has no choice, and its lag says nothing about this server.
    fn is_late(&self, cx: &Context<'_>) -> bool {
        let own = self.observers.iter().filter(|(link, _)| !link.is_of_site());
        let own = own.filter(|(_, it)| it.learner.state == LearnerState::Active);
        let of_observers = own.map(|(_, it)| it.learner.asked_at).max();
        let mut in_step_at = of_observers.into_iter().chain(cx.core.in_step_at());
        in_step_at.any(|at| at.after(cx.core.timing.late_ms() / 2) <= cx.now)
    }

    /// Drops an observer's other connections. That waits for its second packet, because a greeting
    /// alone may only be a question: see `learner/masters`.
    fn replace(&mut self, cx: &mut Context<'_>, id: ServerId, new: LinkId) {
        let all = self.observers.iter();
        let old = all.filter(|(link, it)| it.learner.id == id && **link != new);
        for link in Vec::from_iter(old.map(|(link, _)| *link)) {
            self.drop_link(link, DropCause::Replaced, cx.effects);
        }
    }

    fn introduce(&mut self, cx: &mut Context<'_>, link: LinkId, info: &LearnerInfo) {
        self.unidentified.remove(&link);
        let silent_at = cx.now.after(cx.core.timing.init_ms());
        let mut learner = LearnerLink::new(
            info,
            true,
            LearnerState::AwaitingAckEpoch,
            (cx.now, silent_at),
        );
        learner.feature_level = info.feature_level().min(self.feature_level);
        let (epoch, leader) = (cx.core.epochs.current, learner.feature_level.answer());
        cx.effects.send(link, Packet::LeaderInfo { epoch, leader });
        let (reorders, copes) = (
            self.feature_level.is_extended(),
            learner.feature_level.is_extended(),
        );
        let turns = (reorders && !copes).then(Turns::default);
        self.observers.insert(
            link,
            Observer {
                learner,
                sessions: Sessions::default(),
                turns,
            },
        );
    }

    /// Lets an observer pass the queue for snapshots.
    pub(crate) fn log_suffices(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if let Some(observer) = self.observers.get_mut(&link) {
            observer.learner.log_check = LogCheck::Passed;
            self.synchronize_waiting(cx);
        }
    }

    /// Sends the history to the observers that wait for it, as far as the queue for snapshots
    /// allows.
    pub(super) fn synchronize_waiting(&mut self, cx: &mut Context<'_>) {
        let learners = || self.observers.iter().map(|(link, it)| (*link, &it.learner));
        let waits = |(link, it)| Some((link, awaits_history(it, cx.core)?));
        let waiting: Vec<_> = learners().filter_map(waits).collect();
        if waiting.is_empty() {
            return;
        }
        let mut slots = SnapshotSlots::left_by(cx, learners().map(|(_, it)| it));
        let (committed, config) = (
            cx.core.history.applied(),
            cx.core.configs.committed().clone(),
        );
        for (link, last_zxid) in waiting {
            let Some(Observer { learner, .. }) = self.observers.get_mut(&link) else {
                continue;
            };
            // It has got a vote while it waited.
            if cx.core.configs.is_voter(learner.id) {
                self.drop_link(link, DropCause::NeedsLeader, cx.effects);
            } else if slots.admit(cx, (link, learner), (last_zxid, committed)) {
                send_history(cx, link, learner, last_zxid, committed, learner.silent_at);
                send_new_leader(cx, link, learner, &config);
            }
        }
    }
}

/// The end of an observer's history, if it waits for the rest. One that has more of this epoch
/// waits until the follower has caught up. Otherwise it would have to drop committed transactions.
pub(super) fn awaits_history(learner: &LearnerLink, core: &PeerCore) -> Option<Zxid> {
    let LearnerState::AwaitingEpochQuorum { last_zxid, .. } = learner.state else {
        return None;
    };
    // This server may have reached that zxid only while the observer waited, and with another
    // transaction.
    let shared = match ends_differently(last_zxid, learner.last_txn, &core.history) {
        true => NO_HISTORY,
        false => last_zxid,
    };
    (last_zxid <= core.history.applied().max(core.epochs.current.start())).then_some(shared)
}

/// True if an observer can learn from this server. A voter needs the leader, and one that knows
/// more needs another server.
fn admits(cx: &mut Context<'_>, accepted: Epoch, info: &LearnerInfo) -> bool {
    can_be_master(cx.core)
        && info.id != cx.core.my_id
        && !cx.core.configs.is_voter(info.id)
        && accepted <= cx.core.epochs.current
        && !cx.core.is_behind_list_of(info, cx.effects)
}

/// A master reads its log for an observer that falls behind, and must not spread a tree that
/// differs from the leader's.
fn can_be_master(core: &PeerCore) -> bool {
    core.configs.committed().member(core.my_id).is_some()
        && core.is_whole()
        && core.keeps_disk
        && !core.is_standby()
        && !core.has_mismatch()
}
