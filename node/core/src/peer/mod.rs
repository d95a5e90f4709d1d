//! One server's part in agreeing on the history of transactions: it elects, leads, follows or observes.
//!
//! `Peer` passes each input to its current role and switches between roles. Transactions are opaque bytes here; it
//! never sees the tree.
//!
//! ```text
//!          ┌───────────────── lost, or not established ───────────────┐
//!          ▼                                                          │
//!       Looking ──elected──► Leading | Following | Observing ─────────┤
//!          ▲                                                          │
//!          └── Settling (waits for a truncation or a blocked disk) ◄──┘
//! ```

mod blocked_disk;
mod early;
pub mod effect;
pub mod election;
mod local;
mod seen;
mod timing;
mod zab;

use crate::peer::early::EarlyLearners;
use crate::peer::effect::{
    Effect, Effects, Forward, Input, Leave, LinkId, Notice, Output, RoleInfo,
};
use crate::peer::election::{Elected, Election};
pub use crate::peer::local::PeerConfig;
pub use crate::peer::local::standing;
pub use crate::peer::local::standing::Recovered;
use crate::peer::local::{Context, Local};
pub use crate::peer::timing::Timing;
use crate::peer::zab::leader::Leader;
use crate::peer::zab::learner::Learner;
use crate::proto::election::{Notification, PeerState};
use crate::proto::quorum::{Packet, Proposal};
use crate::quorum::config::QuorumConfig;
use crate::zxid::{ServerId, Time, Zxid};

enum Role {
    Looking(Election),
    Leading(Leader),
    Following(Learner),
    Observing(Learner),
    /// Waits until the log shows where the history ends. Only then can this server vote.
    Settling,
    Halted,
}

/// One server of an ensemble.
pub struct Peer {
    local: Local,
    role: Role,
    links_dialled: u64,
    /// Time of the last step.
    stepped_at: Time,
    /// How long this process has been suspended in total.
    suspended_ms: u64,
    early: EarlyLearners,
    /// Effects from the constructor, kept for the first step.
    started: Effects,
}

impl Peer {
    /// Creates a server that is looking for a leader. Its first effects come out of the first step.
    #[must_use]
    pub fn new(config: PeerConfig, recovered: Recovered, now: Time) -> Self {
        let (end, last_seen_config) = (recovered.last_zxid, recovered.last_seen_config.clone());
        let mut peer = Self {
            local: Local::new(config, recovered, now),
            role: Role::Settling,
            links_dialled: 0,
            stepped_at: now,
            suspended_ms: 0,
            early: EarlyLearners::default(),
            started: Effects::default(),
        };
        let mut effects = Effects::default();
        peer.local
            .replace_config((end, last_seen_config), &mut effects);
        // The proposed configuration was saved when it was proposed. Saving it again would override addresses that the
        // administrator has corrected in the files since.
        effects.retain(|output| !matches!(output, Output::Effect(Effect::SaveNextConfig(_))));
        peer.look(now, "started".into(), false, &mut effects);
        peer.started = effects;
        peer
    }

    /// Advances the peer by one input. Never blocks and never fails.
    pub fn step(&mut self, now: Time, input: Input, effects: &mut Effects) {
        effects.extend(std::mem::take(&mut self.started));
        if matches!(self.role, Role::Halted) {
            return;
        }
        self.notice_pause(now);
        let result = self.route(now, input, effects);
        match result {
            Ok(()) => {}
            Err(Leave::Look(why)) => self.leave(now, why, false, effects),
            Err(Leave::Resign(why)) => self.leave(now, why, true, effects),
            Err(Leave::Halt(why)) => {
                self.role = Role::Halted;
                effects.push(Effect::Halt(why));
            }
        }
    }

    /// The deadline for the next `Input::Tick`.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        if !self.started.is_empty() {
            return Time(0);
        }
        let local = &self.local;
        // Tick at least this often, or a suspension of this process would go unnoticed.
        let look = self.stepped_at.after(local.timing.beat_ms());
        let role = match &self.role {
            Role::Looking(election) => election.next_deadline(self.stepped_at, local),
            Role::Leading(leader) => leader.next_deadline(self.stepped_at, local).min(look),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.next_deadline(local).min(look)
            }
            Role::Settling | Role::Halted => Time(u64::MAX),
        };
        self.early.next_deadline().map_or(role, |at| at.min(role))
    }

    /// If this process was suspended, does not count that time as silence of others. Inputs before the next tick see
    /// the same delay; each excuses only what is new.
    pub(crate) fn notice_pause(&mut self, now: Time) {
        if now == self.stepped_at {
            return;
        }
        let since = self.next_deadline().max(self.stepped_at);
        let late_ms = now.0.saturating_sub(since.0);
        self.stepped_at = now;
        if late_ms == 0 {
            return;
        }
        let is_pause = late_ms >= self.local.timing.beat_ms();
        if is_pause {
            self.suspended_ms += late_ms;
        }
        match &mut self.role {
            Role::Looking(election) if is_pause => {
                election.excuse(now, &self.local);
            }
            Role::Leading(leader) => leader.excuse(now, late_ms, &self.local),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.excuse(now, late_ms, &self.local);
            }
            Role::Looking(_) | Role::Settling | Role::Halted => {}
        }
    }

    fn route(&mut self, now: Time, input: Input, effects: &mut Effects) -> Result<(), Leave> {
        match input {
            Input::Tick => self.tick(now, effects),
            Input::Notification { from, notification } => {
                self.notification(now, from, &notification, effects);
                match &self.role {
                    Role::Following(learner) => {
                        learner.leave_if_stalled(&self.local, from, &notification)
                    }
                    _ => Ok(()),
                }
            }
            Input::ElectionLink { peer, up } => {
                self.election_link(now, peer, up, effects);
                Ok(())
            }
            Input::LinkUp(link) => {
                self.link_up(now, link, effects);
                Ok(())
            }
            Input::LinkDown(link) => self.link_down(now, link),
            Input::Packet { link, packet } => self.packet(now, link, packet, effects),
            Input::SnapshotProgress(link) => {
                self.snapshot_progress(now, link);
                Ok(())
            }
            Input::SnapshotReceived { link, zxid, config } => {
                self.snapshot_received(now, link, (zxid, config), effects);
                Ok(())
            }
            Input::SnapshotSaved(zxid) => {
                self.local.history.snapshot_saved(zxid);
                self.flushed(now, effects)
            }
            Input::Flushed(zxid) => {
                self.local.history.set_flushed(zxid);
                self.flushed(now, effects)
            }
            Input::Truncated(zxid) => self.truncated(now, zxid, effects),
            Input::Propose(proposal) => self.propose(now, proposal, effects),
            Input::Forward(forward) => {
                self.forward(forward, effects);
                Ok(())
            }
            Input::Answer { link, answer } => {
                if let Role::Leading(leader) = &self.role {
                    leader.answer(link, answer, effects);
                }
                Ok(())
            }
            Input::Touched {
                link,
                zxid,
                sessions,
            } => {
                if let Role::Following(learner) | Role::Observing(learner) = &self.role {
                    learner.touched(link, zxid, sessions, effects);
                }
                Ok(())
            }
            Input::RequestRound => {
                self.request_round(now, effects);
                Ok(())
            }
            Input::Resign => self.resign(now),
            Input::DiskBlocked(blocked) => self.disk_blocked(now, blocked, effects),
            Input::DiskOverrun => self.disk_overrun(),
        }
    }

    fn election_link(&mut self, now: Time, peer: ServerId, up: bool, effects: &mut Effects) {
        self.local.link(peer, up);
        match &mut self.role {
            Role::Looking(election) => {
                let cx = &mut Context::new(now, &mut self.local, effects);
                let elected = election.link(cx, peer, up);
                self.start_role(now, elected, effects);
            }
            Role::Leading(leader) if up => leader.hurry(now, &self.local),
            _ => {}
        }
    }

    fn snapshot_progress(&mut self, now: Time, link: LinkId) {
        match &mut self.role {
            Role::Leading(leader) => leader.snapshot_progress(now, &self.local, link),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.snapshot_progress(now, link);
            }
            Role::Looking(_) | Role::Settling | Role::Halted => {}
        }
    }

    fn snapshot_received(
        &mut self,
        now: Time,
        link: LinkId,
        snapshot: (Zxid, Option<QuorumConfig>),
        effects: &mut Effects,
    ) {
        if let Role::Following(learner) | Role::Observing(learner) = &mut self.role {
            let cx = &mut Context::new(now, &mut self.local, effects);
            learner.snapshot_received(cx, link, snapshot);
        }
    }

    fn propose(
        &mut self,
        now: Time,
        proposal: Proposal,
        effects: &mut Effects,
    ) -> Result<(), Leave> {
        match &mut self.role {
            Role::Leading(leader) => {
                leader.propose(&mut Context::new(now, &mut self.local, effects), proposal)
            }
            _ => Err(Leave::Halt(format!(
                "proposal {} on a server that does not lead",
                proposal.zxid
            ))),
        }
    }

    fn forward(&self, forward: Forward, effects: &mut Effects) {
        if let Role::Following(learner) | Role::Observing(learner) = &self.role {
            learner.forward(forward, effects);
        }
    }

    fn request_round(&mut self, now: Time, effects: &mut Effects) {
        if let Role::Leading(leader) = &mut self.role {
            leader.request_round(&mut Context::new(now, &mut self.local, effects));
        }
    }

    fn resign(&mut self, now: Time) -> Result<(), Leave> {
        match &mut self.role {
            Role::Leading(leader) => leader.resign(now, &self.local),
            _ => Ok(()),
        }
    }

    fn tick(&mut self, now: Time, effects: &mut Effects) -> Result<(), Leave> {
        let late = self.early.overdue(now);
        effects.extend(late.into_iter().map(Effect::CloseLink));
        match &mut self.role {
            Role::Looking(_) if self.local.restore_without_leader(effects) => {
                self.look(now, "this server votes again".into(), false, effects);
                Ok(())
            }
            Role::Looking(election) => {
                let elected = election.tick(&mut Context::new(now, &mut self.local, effects));
                self.start_role(now, elected, effects);
                Ok(())
            }
            Role::Leading(leader) => leader.tick(&mut Context::new(now, &mut self.local, effects)),
            Role::Following(learner) | Role::Observing(learner) => {
                let link = LinkId::dialled(self.links_dialled);
                self.links_dialled += 1;
                learner.tick(&mut Context::new(now, &mut self.local, effects), link)
            }
            Role::Settling | Role::Halted => Ok(()),
        }
    }

    /// Handles a vote: takes part in the election, or answers with the outcome of the last one.
    fn notification(&mut self, now: Time, from: ServerId, n: &Notification, effects: &mut Effects) {
        if from == self.local.my_id || matches!(self.role, Role::Settling) {
            return;
        }
        let is_first = self.local.heard_from.insert(from);
        self.local.note_role(from, n, is_first);
        let is_voter = self.local.configs.is_voter(from);
        let state = self.state();
        // Answer only servers that are looking for a leader. Two servers that have one would answer each other forever.
        let asks = n.state == PeerState::Looking;
        let Role::Looking(election) = &mut self.role else {
            if asks {
                let notification =
                    self.local
                        .notification(state, self.local.round, self.local.vote);
                effects.push(Effect::Notify {
                    to: from,
                    notification,
                });
            }
            return;
        };
        if self.local.reconfig_enabled
            && n.config != self.local.configs.text()
            && let Ok(config) = QuorumConfig::parse(&n.config)
            && config.version > self.local.configs.committed().version
            // The sender may have got its vote while this server was down.
            && (is_voter || config.is_voter(from))
        {
            let differs = !config.same_members(self.local.configs.committed());
            self.local.activate_config(config.into(), effects);
            if differs {
                self.look(now, "received a newer configuration".into(), false, effects);
                return;
            }
        }
        if !is_voter {
            if asks {
                election.answer(&mut Context::new(now, &mut self.local, effects), from);
            }
            return;
        }
        let cx = &mut Context::new(now, &mut self.local, effects);
        let elected = election.notification(cx, (from, is_first), n);
        self.start_role(now, elected, effects);
    }

    /// Starts the role that the election assigned.
    fn start_role(&mut self, now: Time, elected: Option<Elected>, effects: &mut Effects) {
        let Some(Elected { vote, round }) = elected else {
            return;
        };
        self.local.vote = vote;
        self.local.round = round;
        let early = self.early.take();
        if vote.leader == self.local.my_id {
            self.announce(
                PeerState::Leading,
                Some(vote.leader),
                "elected".into(),
                effects,
            );
            match Leader::start(&mut Context::new(now, &mut self.local, effects)) {
                Ok(leader) => self.role = Role::Leading(leader),
                Err(Leave::Look(why) | Leave::Resign(why) | Leave::Halt(why)) => {
                    return self.look(now, why, false, effects);
                }
            }
            for (link, packet) in early {
                self.step(now, Input::LinkUp(link), effects);
                if let Some(packet) = packet {
                    self.step(now, Input::Packet { link, packet }, effects);
                }
            }
            return;
        }
        effects.extend(early.map(|(link, _)| Effect::CloseLink(link)));
        let link = LinkId::dialled(self.links_dialled);
        self.links_dialled += 1;
        let state = if self.local.only_observes() {
            PeerState::Observing
        } else {
            PeerState::Following
        };
        self.announce(state, Some(vote.leader), "elected".into(), effects);
        let learner = Learner::start(
            &mut Context::new(now, &mut self.local, effects),
            vote.leader,
            link,
        );
        self.role = match self.local.only_observes() {
            true => Role::Observing(learner),
            false => Role::Following(learner),
        };
    }

    fn link_up(&mut self, now: Time, link: LinkId, effects: &mut Effects) {
        match &mut self.role {
            Role::Leading(leader) if !link.is_dialled() => leader.link_up(now, &self.local, link),
            Role::Following(learner) | Role::Observing(learner) if link.is_dialled() => {
                learner.link_up(&mut Context::new(now, &mut self.local, effects), link);
            }
            Role::Looking(_) if !link.is_dialled() => {
                let until = now.after(self.local.timing.early_learner_ms);
                if !self.early.connect(link, until) {
                    effects.push(Effect::CloseLink(link));
                }
            }
            _ => effects.push(Effect::CloseLink(link)),
        }
    }

    fn link_down(&mut self, now: Time, link: LinkId) -> Result<(), Leave> {
        self.early.disconnect(link);
        match &mut self.role {
            Role::Leading(leader) => leader.link_down(&self.local, link),
            Role::Following(learner) | Role::Observing(learner) => {
                learner.link_down(now, &self.local, link)
            }
            Role::Looking(_) | Role::Settling | Role::Halted => Ok(()),
        }
    }

    fn packet(
        &mut self,
        now: Time,
        link: LinkId,
        packet: Packet,
        effects: &mut Effects,
    ) -> Result<(), Leave> {
        match &mut self.role {
            Role::Leading(leader) => leader.packet(
                &mut Context::new(now, &mut self.local, effects),
                link,
                packet,
            ),
            Role::Following(learner) | Role::Observing(learner) => learner.packet(
                &mut Context::new(now, &mut self.local, effects),
                link,
                packet,
            ),
            Role::Looking(_) => {
                if !self.early.packet(link, packet) {
                    effects.push(Effect::CloseLink(link));
                }
                Ok(())
            }
            Role::Settling | Role::Halted => Ok(()),
        }
    }

    fn flushed(&mut self, now: Time, effects: &mut Effects) -> Result<(), Leave> {
        match &mut self.role {
            Role::Leading(leader) => {
                leader.flushed(&mut Context::new(now, &mut self.local, effects))
            }
            Role::Following(learner) | Role::Observing(learner) => {
                learner.flushed(&mut Context::new(now, &mut self.local, effects))
            }
            Role::Settling => {
                self.settle(now, effects);
                Ok(())
            }
            Role::Looking(_) | Role::Halted => Ok(()),
        }
    }

    fn truncated(&mut self, now: Time, zxid: Zxid, effects: &mut Effects) -> Result<(), Leave> {
        if !self.local.history.is_truncating() {
            return Err(Leave::Halt(format!(
                "the log was truncated to {zxid} without a request"
            )));
        }
        self.local.history.truncated(zxid);
        self.local.forget_config_after(zxid, effects);
        match &mut self.role {
            Role::Following(learner) | Role::Observing(learner) => {
                learner.truncated(&mut Context::new(now, &mut self.local, effects))
            }
            Role::Settling => {
                self.settle(now, effects);
                Ok(())
            }
            Role::Looking(_) | Role::Leading(_) | Role::Halted => Ok(()),
        }
    }

    /// Ends the current role and looks for a leader.
    fn leave(&mut self, now: Time, why: String, resigned: bool, effects: &mut Effects) {
        // For a while, do not vote for the leader we are leaving. That includes this server if it led without gaining a
        // quorum.
        let leader = self
            .leader()
            .filter(|leader| *leader != self.local.my_id || !self.is_serving());
        match &self.role {
            Role::Leading(leader) => leader.close(effects),
            Role::Following(learner) | Role::Observing(learner) => learner.close(effects),
            Role::Looking(_) | Role::Settling | Role::Halted => {}
        }
        let mut avoid_ms = self.local.timing.avoid_ms;
        if self.is_serving() {
            self.local.setbacks = 0;
            self.local.slow_attempts = 0;
        } else {
            // The others do not try it at the same time. If each avoided it for less time than it tries, they might never
            // agree on another.
            if matches!(&self.role, Role::Following(l) | Role::Observing(l) if l.is_calling()) {
                avoid_ms = avoid_ms.max(2 * self.local.connect_ms());
            }
            self.local.setbacks = self.local.setbacks.saturating_add(1);
            self.local.slow_attempts = self.local.slow_attempts.saturating_add(1);
        }
        if let Some(leader) = leader {
            self.local.avoided.insert(leader, now.after(avoid_ms));
        }
        #[cfg(feature = "mutants")]
        {
            if mutant!(Zk4712) && !matches!(self.role, Role::Leading(_)) {
                self.local.history.forget_unflushed();
            }
        }
        self.look(now, why, resigned, effects);
    }

    fn look(&mut self, now: Time, why: String, resigned: bool, effects: &mut Effects) {
        if self.is_serving() {
            effects.push(Notice::StopServing);
        }
        self.announce(PeerState::Looking, None, why, effects);
        if self.local.waits_for_log() {
            self.role = Role::Settling;
            return;
        }
        let abstain_until = resigned.then(|| now.after(self.local.timing.resign_ms));
        let (election, elected) = Election::start(
            &mut Context::new(now, &mut self.local, effects),
            abstain_until,
        );
        self.role = Role::Looking(election);
        self.start_role(now, elected, effects);
    }

    fn announce(
        &self,
        state: PeerState,
        leader: Option<ServerId>,
        why: String,
        effects: &mut Effects,
    ) {
        effects.push(Effect::RoleChanged(RoleInfo {
            state,
            epoch: self.local.current_epoch,
            leader,
            why,
        }));
    }
}
