//! Establishes an epoch: a quorum connects, promises to follow it, and gets the leader's history
//! (docs/internals/protocol.md §4.3–§4.7).

use super::{Leader, Phase};
use crate::limits;
use crate::peer::cause::LeaveCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Leave, LinkId, Notice, RoleInfo, Terms};
use crate::peer::zab::learner_link::{LearnerLink, LearnerState, LogCheck};
use crate::peer::zab::proposals::Proposals;
use crate::peer::zab::snapshot_queue::SnapshotSlots;
use crate::peer::zab::sync::{send_history, send_new_leader};
use crate::proto::election::PeerState;
use crate::proto::quorum::Packet;
use crate::quorum::configs::is_quorum;
use crate::zxid::{Epoch, ServerId, Zxid};

impl Leader {
    /// Moves through the phases as far as the learners' answers allow.
    pub(super) fn advance(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        loop {
            match self.phase {
                Phase::Discovery if self.has_promises(cx.core, |_| true) => {
                    self.fix_epoch(cx);
                }
                Phase::AwaitingEpochAcks
                    if self.has_promises(cx.core, |state| {
                        matches!(
                            state,
                            LearnerState::AwaitingEpochQuorum { promised: true, .. }
                        )
                    }) =>
                {
                    // A server that has lost its disk promises again after this time. So look at
                    // the clock here, too: this process may have been suspended since the last
                    // tick.
                    if self.establish_by <= cx.now {
                        return Err(Leave::look(
                            LeaveCause::NoQuorum,
                            "no quorum followed in time",
                        ));
                    }
                    self.phase = Phase::AwaitingOwnDisk;
                }
                Phase::AwaitingOwnDisk
                    if cx.core.history.is_durable() || mutant!(LeaderEpochBeforeHistory) =>
                {
                    self.open_epoch(cx)
                }
                Phase::Synchronization
                    if cx.core.configs.is_quorum(
                        self.voters(cx.core, |state| state == LearnerState::AwaitingActivation),
                    ) =>
                {
                    return self.activate(cx);
                }
                _ => return Ok(()),
            }
        }
    }

    fn has_promises(&self, core: &PeerCore, has: impl Fn(LearnerState) -> bool) -> bool {
        let promising = self.promising(core, has);
        core.configs.is_quorum(&promising)
            || mutant!(EpochOldQuorum) && is_quorum([&**core.configs.committed()], promising)
    }

    /// Like [`voters`](Self::voters), but for promises. It also counts servers that get their vote
    /// by a configuration they have not heard of yet, and so connect as observers. They have
    /// acknowledged nothing so far, and learn of it with NEWLEADER.
    fn promising(
        &self,
        core: &PeerCore,
        has: impl Fn(LearnerState) -> bool,
    ) -> impl Fn(ServerId) -> bool {
        let joins = |l: &LearnerLink| !core.configs.committed().is_voter(l.id);
        let me = core.my_id;
        let learners = self.learners.values();
        let ids: Vec<ServerId> = learners
            .filter(|l| (!l.observer || joins(l)) && has(l.state))
            .map(|l| l.id)
            .collect();
        move |id| id == me || ids.contains(&id)
    }

    /// True if for some time now, this leader has had too few learners to be established.
    ///
    /// A learner that loses its connection looks for a leader, and there is none for it before this
    /// one gives up. Only a learner that needs a snapshot instead comes back, and does so at once.
    pub(super) fn is_deserted(&mut self, cx: &Context<'_>) -> bool {
        let awaits_promises = matches!(self.phase, Phase::AwaitingEpochAcks);
        let may_help = |state| {
            // This learner has promised the epoch before, which does not count again.
            let is_late = matches!(
                state,
                LearnerState::AwaitingEpochQuorum {
                    promised: false,
                    ..
                }
            );
            !(awaits_promises && is_late)
        };
        let has_enough = cx.core.configs.is_quorum(self.promising(cx.core, may_help));
        if has_enough || matches!(self.phase, Phase::Discovery) {
            self.deserted_since = None;
            return false;
        }
        let since = *self.deserted_since.get_or_insert(cx.now);
        since.after(cx.core.connect_ms()) <= cx.now
    }

    /// Chooses the new epoch once a quorum is connected: greater than any that a voter has
    /// promised, and than the configuration's.
    fn fix_epoch(&mut self, cx: &mut Context<'_>) {
        let voters = self.learners.values();
        let voters = voters.filter(|l| cx.core.configs.is_voter(l.id));
        let accepted = voters.filter_map(|l| match l.state {
            LearnerState::AwaitingEpoch { accepted } => Some(accepted),
            _ => None,
        });
        let known = cx.core.epochs.accepted.max(cx.core.epochs.late_promise);
        let newest = accepted.fold(known.max(cx.core.options.standby.floor()), Epoch::max);
        // The configuration may be newer than the data, if those were deleted or restored. Its
        // version is a zxid, and that of the next one must be greater.
        let of_config = cx.core.configs.last_seen().version.epoch();
        let newest = newest.max(of_config.min(Epoch(newest.0 + limits::EPOCHS_AHEAD)));
        let epoch = match cx.core.is_standalone() {
            true => cx.core.epochs.accepted,
            false => newest.next(),
        };
        cx.core.epochs.accepted = epoch;
        for (link, learner) in &mut self.learners {
            learner.state = LearnerState::AwaitingAckEpoch;
            let leader = learner.feature_level.answer();
            cx.effects.send(*link, Packet::LeaderInfo { epoch, leader });
        }
        // After the packets, so that all servers flush their promises at the same time. This one is
        // on disk before any answer is read. If a crash loses it, no epoch was opened with it, and
        // the others' promises of this epoch do not count a second time.
        cx.effects.push(Effect::SaveAcceptedEpoch(epoch));
        self.phase = Phase::AwaitingEpochAcks;
        self.establish_by = cx.now.after(cx.core.timing.init_ms());
    }

    /// Opens the epoch once a quorum has promised to follow it: no other server can lead an older
    /// one any more. The leader's own history becomes the start of the new epoch.
    fn open_epoch(&mut self, cx: &mut Context<'_>) {
        if !cx.core.is_standalone() {
            cx.core.epochs.current = cx.core.epochs.accepted;
        }
        cx.core.draw_session_key(cx.effects);
        if cx.core.has_addresses() {
            cx.core.open_origin();
        }
        if cx.core.configs.last_seen().version == Zxid::ZERO {
            cx.core.see_config(
                cx.core
                    .configs
                    .committed()
                    .with_version(cx.core.epochs.current.start()),
                cx.effects,
            );
        }
        self.phase = Phase::Synchronization;
        self.synchronize_waiting(cx);
        // After the packets again, as in Apache. A leader that crashes in between is like a
        // follower that has not got NEWLEADER yet.
        if !cx.core.is_standalone() {
            cx.effects
                .push(Effect::SaveCurrentEpoch(cx.core.epochs.current));
        }
    }

    /// Synchronizes the learners that wait for it.
    ///
    /// One of Apache's with a longer log needs a snapshot that hides the rest (`send_history`).
    /// Only a tree with our whole history can do that. So it waits until we are established, unless
    /// its promise was counted: then we may need it for that. We need it, too, if another follower
    /// fails, so it does not wait for long.
    ///
    /// A standby always waits until then. Our history may yet be lost, and it would refuse all
    /// later leaders for lacking that.
    pub(super) fn synchronize_waiting(&mut self, cx: &mut Context<'_>) {
        let last = cx.core.history.last();
        let is_ready = self.is_established() || cx.core.history.applied() == last;
        let takes_all = self.is_established() || mutant!(StandbyGetsProposals);
        let waiting: Vec<(LinkId, Zxid)> = self
            .learners
            .iter()
            .filter(|(_, l)| l.needs_commit.is_none())
            .filter(|(_, l)| takes_all || !l.may_be_standby(&cx.core.configs))
            .filter_map(|(link, l)| match l.state {
                LearnerState::AwaitingEpochQuorum {
                    last_zxid,
                    promised,
                } => {
                    let is_due = is_ready || promised || !l.keeps_log || last_zxid <= last;
                    let is_overdue = l.asked_at.after(cx.core.timing.connect_ms) <= cx.now;
                    (is_due || is_overdue).then_some((*link, last_zxid))
                }
                _ => None,
            })
            .collect();
        let mut slots = SnapshotSlots::left_by(cx, self.learners.values());
        for (link, last_zxid) in waiting {
            self.synchronize(cx, link, last_zxid, &mut slots);
        }
    }

    /// Lets a learner pass the queue for snapshots.
    pub(crate) fn log_suffices(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if let Some(learner) = self.learners.get_mut(&link) {
            learner.log_check = LogCheck::Passed;
            self.synchronize_waiting(cx);
        }
    }

    /// Sends a learner what it lacks, then NEWLEADER, unless it must queue for a snapshot. From
    /// then on it gets every new proposal.
    fn synchronize(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        last_zxid: Zxid,
        slots: &mut SnapshotSlots,
    ) {
        let Some(learner) = self.learners.get_mut(&link) else {
            return;
        };
        let history = &cx.core.history;
        // Until the leader is established, its whole history counts as committed: the epoch starts
        // with it.
        let committed = if matches!(self.phase, Phase::Broadcast(_)) {
            history.applied()
        } else {
            history.last()
        };
        if !slots.admit(cx, (link, learner), (last_zxid, committed)) {
            return;
        }
        let give_up_at = cx.now.after(cx.core.timing.init_ms());
        send_history(cx, link, learner, last_zxid, committed, give_up_at);
        // Likewise, the last seen configuration takes effect when the leader is established. A
        // later one must be committed first.
        let config = if matches!(self.phase, Phase::Broadcast(_)) {
            cx.core.configs.committed()
        } else {
            cx.core.configs.last_seen()
        };
        let config = config.clone();
        send_new_leader(cx, link, learner, &config);
    }

    /// Establishes the leader once a quorum has its history: all of it is committed, and new
    /// proposals are accepted.
    fn activate(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        while let Some(proposal) = cx.core.history.apply_next() {
            cx.effects.push(Notice::Commit(proposal));
        }
        cx.core.history.confirm();
        cx.core.establish_identity(cx.effects);
        self.publish_identity(cx);
        let start = cx.core.epochs.current.start().max(cx.core.history.last());
        self.phase = Phase::Broadcast(Proposals::new(start, cx.core.last_counter));
        self.ping_at = cx.now.after(cx.core.timing.beat_ms());
        cx.core.elections.vote.peer_epoch = cx.core.epochs.current;
        cx.core.activate_last_seen_config(cx.effects);
        let links: Vec<LinkId> = self
            .learners
            .iter()
            .filter(|(_, l)| l.state == LearnerState::AwaitingActivation)
            .map(|(link, _)| *link)
            .collect();
        for link in links {
            self.activate_learner(cx, link);
        }
        self.synchronize_waiting(cx);
        cx.effects.push(Effect::RoleChanged(RoleInfo {
            state: PeerState::Leading,
            epoch: cx.core.epochs.current,
            leader: Some(cx.core.my_id),
            why: "a quorum has the history".into(),
        }));
        cx.effects.push(Notice::Serve(Terms {
            records_moves: true,
            evicts_sessions: cx.core.loss.is_copy,
        }));
        if cx.core.loss.is_copy {
            cx.core.mark_whole(cx.effects);
        }
        if !cx.core.may_stand() {
            return Err(Leave::look(
                LeaveCause::NewRole,
                "the new configuration does not let this server lead",
            ));
        }
        Ok(())
    }
}
