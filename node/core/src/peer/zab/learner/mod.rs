//! A follower or an observer. It takes over its leader's history, then logs what the leader
//! proposes and applies what the leader commits (docs/internals/protocol.md §4.2–§4.8).
//!
//! Nothing is applied before UPTODATE, because only then is it certain that a quorum has the
//! history. There are two exceptions. What follows a snapshot becomes part of the new tree, which
//! nobody reads before UPTODATE. And what an established leader has committed is applied early if
//! it would take too much memory to keep. Synchronization ends in one transition: once the history
//! is durable, this server saves the epoch and then acknowledges NEWLEADER.

mod broadcast;
mod call;
mod health;
mod identity;
mod masters;
mod question;
mod stall;
mod sync;
mod trickle;

use masters::Search;
use question::Question;
use stall::Stall;
use trickle::Trickle;

use super::history::History;
use super::lease::Answers;
use crate::peer::cause::LeaveCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Effects, Forward, Leave, LinkId, Notice};
use crate::peer::timing::Silence;
use crate::proto::data::SessionTimeout;
use crate::proto::feature_level::FeatureLevel;
use crate::proto::quorum::{Packet, Proposal};
use crate::quorum::config::QuorumConfig;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The state of a learner, named for what it waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    /// The connection.
    AwaitingLink,
    /// The next attempt to connect.
    AwaitingRetry { at: Time },
    /// LEADERINFO, with the new epoch.
    AwaitingLeaderInfo { since: Time },
    /// DIFF, TRUNC or SNAP: how the leader brings this server up to date.
    AwaitingSync,
    /// The log to be truncated to this zxid. Packets that arrive meanwhile are kept.
    AwaitingTruncation { to: Zxid, kept: Vec<Packet> },
    /// The rest of a snapshot.
    AwaitingSnapshot { zxid: Zxid },
    /// NEWLEADER, after a snapshot and the packets that follow it. Until then, this server keeps
    /// its own history.
    AwaitingRest {
        zxid: Zxid,
        config: Option<QuorumConfig>,
        kept: Vec<Packet>,
    },
    /// NEWLEADER, after the rest of the leader's history.
    AwaitingNewLeader,
    /// The history to be durable here.
    AwaitingOwnDisk,
    /// The leader's UPTODATE, which says that a quorum has the history.
    AwaitingUpToDate,
    /// Nothing: it gets proposals and commits.
    Broadcasting,
}

#[derive(Debug)]
pub(crate) struct Learner {
    leader: ServerId,
    observer: bool,
    link: LinkId,
    /// The observer master at the other end of `link`; `None` if that is the leader.
    pub(crate) master: Option<ServerId>,
    search: Search,
    state: State,
    /// Epoch of the leader we follow; until LEADERINFO arrives, that of our own history. An
    /// observer's accepted epoch may be later: that of a leader that was never established.
    epoch: Epoch,
    /// How long to retry connecting. One of Apache's leaders opens its port some time after it is
    /// elected.
    calls_until: Time,
    /// When the leader counts as gone if it does not answer the call.
    answers_by: Time,
    /// Watches the leader once it has answered.
    silence: Silence,
    answers: Answers,
    reports: health::Reports,
    identity: identity::Exchange,
    /// Only asked by a server that has lost its disk.
    question: Question,
    /// The history is committed up to here, but perhaps not applied yet.
    committed: Zxid,
    /// The leader has this on its disk, and is a quorum together with this server.
    leader_flushed: Zxid,
    /// True if the leader has committed a transaction of its own epoch. That proves what UPTODATE
    /// will say.
    is_established: bool,
    /// The history up to here needs no more acks.
    acked: Zxid,
    /// Set while an acknowledged proposal waits for its commit.
    stall: Option<Stall>,
    trickle: Trickle,
    /// The history must be durable up to here before this server counts: its end at NEWLEADER, or
    /// at the answer to the question. Later transactions do not matter. While clients keep writing,
    /// the disk never has all of them.
    needed: Zxid,
    /// The configuration in NEWLEADER. It takes effect with UPTODATE.
    config: Option<QuorumConfig>,
    /// True if the leader must send a snapshot, because the log cannot be truncated where it wants,
    /// or has another transaction there, or because a standby must check it.
    ask_all: bool,
    /// The extensions that the leader has agreed to.
    pub(crate) feature_level: FeatureLevel,
}

impl Learner {
    pub(crate) fn start(cx: &mut Context<'_>, leader: ServerId, link: LinkId) -> Self {
        let at = cx.now.after(masters::delay_ms(cx.core));
        let mut learner = Self::new(cx, leader, link, at);
        if at == cx.now {
            learner.dial(cx, link);
        }
        learner
    }

    /// A learner that makes its first call `at` this time.
    fn new(cx: &Context<'_>, leader: ServerId, link: LinkId, at: Time) -> Self {
        Self {
            leader,
            observer: cx.core.only_observes(),
            link,
            master: None,
            search: Search::new(at, cx.core),
            state: State::AwaitingRetry { at },
            epoch: cx.core.epochs.current,
            calls_until: at.after(cx.core.connect_ms()),
            answers_by: at.after(cx.core.connect_ms()),
            silence: Silence::new(cx.now),
            answers: Answers::default(),
            reports: health::Reports::default(),
            identity: identity::Exchange::default(),
            question: Question::None,
            committed: Zxid::ZERO,
            leader_flushed: Zxid::ZERO,
            is_established: false,
            acked: Zxid::ZERO,
            stall: None,
            trickle: Trickle::default(),
            needed: Zxid::ZERO,
            config: None,
            ask_all: false,
            feature_level: FeatureLevel::APACHE,
        }
    }

    pub(crate) fn link(&self) -> LinkId {
        self.link
    }

    pub(crate) fn leader(&self) -> ServerId {
        self.leader
    }

    /// True if it has no connection to its leader yet.
    pub(crate) fn is_calling(&self) -> bool {
        matches!(
            self.state,
            State::AwaitingLink | State::AwaitingRetry { .. }
        )
    }

    /// True if the other side has answered the current call, and so has agreed to the feature
    /// level.
    pub(crate) fn is_answered(&self) -> bool {
        !self.is_calling() && !matches!(self.state, State::AwaitingLeaderInfo { .. })
    }

    pub(crate) fn is_broadcasting(&self) -> bool {
        self.state == State::Broadcasting
    }

    /// When the leader counts as gone unless it is heard first.
    fn silent_at(&self, core: &PeerCore) -> Time {
        let timing = &core.timing;
        match self.state {
            State::Broadcasting => self.silence.ends_at(timing),
            State::AwaitingLink
            | State::AwaitingRetry { .. }
            | State::AwaitingLeaderInfo { .. } => self.answers_by,
            // The leader's pings wait behind the snapshot.
            State::AwaitingSnapshot { .. } => self.silence.ends_after(timing.init_ms()),
            // It pings from the beginning. On a slow disk it may pause, and then it gets more time
            // with each attempt.
            _ if self.feature_level.is_extended() => {
                let ms = timing.doubled(timing.silence_min_ms, core.elections.slow_attempts);
                self.silence.ends_after(ms)
            }
            State::AwaitingUpToDate => self.silence.ends_after(timing.sync_ms()),
            _ => self.silence.ends_after(timing.init_ms()),
        }
    }

    /// When the leader was last heard.
    pub(crate) fn heard_at(&self) -> Time {
        self.silence.heard_at()
    }

    /// Until this time, the leader was certainly heard recently.
    pub(crate) fn fresh_until(&self, core: &PeerCore) -> Time {
        self.silence.fresh_until(&core.timing)
    }

    pub(crate) fn next_deadline(&self, core: &PeerCore) -> Time {
        let due = self.silent_at(core).min(self.probe_at(core));
        match self.state {
            State::AwaitingRetry { at } => at.min(due),
            _ => due,
        }
    }

    /// This process was suspended for `ms`.
    pub(crate) fn extend_deadlines(&mut self, now: Time, ms: u64, core: &PeerCore) {
        self.calls_until = self.calls_until.after(ms);
        self.answers_by = self.answers_by.after(ms);
        self.silence.extend_deadlines(now, ms, &core.timing);
        self.trickle.extend_deadlines(ms);
        if let Some(stall) = &mut self.stall {
            stall.since = stall.since.after(ms);
        }
    }

    pub(crate) fn forward(&mut self, forward: Forward, effects: &mut Effects) {
        if self.is_broadcasting() {
            self.count_request(forward.bytes());
            self.send(forward.into(), effects);
        }
    }

    pub(crate) fn touched(
        &self,
        link: LinkId,
        zxid: Zxid,
        sessions: Vec<SessionTimeout>,
        effects: &mut Effects,
    ) {
        if link == self.link {
            self.send(
                Packet::Ping {
                    zxid,
                    sessions: Some(sessions),
                },
                effects,
            );
        }
    }

    pub(crate) fn packet(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: Packet,
    ) -> Result<(), Leave> {
        if link != self.link || matches!(self.state, State::AwaitingRetry { .. }) {
            return self.other_packet(cx, link, &packet);
        }
        self.silence.heard(cx.now);
        match packet {
            Packet::Alive => {
                self.leader_is_alive(cx);
                return Ok(());
            }
            Packet::Identity(message) => return self.identity_message(cx, message),
            Packet::Ping { .. } => self.note_ping(cx),
            Packet::NewLeader { .. } => self.replace_history(cx)?,
            _ => {}
        }
        let Some(packet) = self.hold_back(packet) else {
            return Ok(());
        };
        if self.is_broadcasting() {
            self.renew_lease(cx, &packet);
            self.restore_vote(cx)?;
        }
        match packet {
            Packet::LeaderInfo { epoch, leader }
                if matches!(self.state, State::AwaitingLeaderInfo { .. }) =>
            {
                self.feature_level = leader.feature_level();
                self.agree(cx, epoch)
            }
            Packet::Diff(end) if self.state == State::AwaitingSync => {
                self.diff(cx, end);
                Ok(())
            }
            Packet::Trunc { to, txn } if self.state == State::AwaitingSync => {
                self.truncate(cx, to, txn)
            }
            Packet::Snap(zxid) if self.state == State::AwaitingSync => {
                self.state = State::AwaitingSnapshot { zxid };
                Ok(())
            }
            Packet::NewLeader { epoch, config } if self.state == State::AwaitingNewLeader => {
                self.new_leader(cx, epoch, config.as_deref())?;
                self.flushed(cx)
            }
            Packet::UpToDate if self.state == State::AwaitingUpToDate => self.up_to_date(cx),
            Packet::Ping { zxid, .. } => {
                cx.effects.push(Notice::AskTouched { link, zxid });
                Ok(())
            }
            Packet::Revalidated { session, valid } => self.revalidated(cx, session, valid),
            Packet::Handover(successor) => Err(self.make_way(cx, successor)),
            Packet::Sync => {
                cx.effects.push(Notice::SyncReply);
                Ok(())
            }
            Packet::Health(health) if self.is_broadcasting() => self.health(cx, health),
            packet if self.has_history() => self.broadcast(cx, packet),
            packet => Err(self.unexpected(&packet)),
        }
    }

    fn make_way(&self, cx: &mut Context<'_>, successor: Option<ServerId>) -> Leave {
        cx.core.make_way_for(cx.now, successor);
        // The leader's last vote may still be on its way, and would lure the successor back.
        if successor.is_some() {
            let until = cx.now.after(cx.core.timing.dial_pause_ms);
            cx.core.elections.refused = Some((self.leader, until));
        }
        let why = format!("{} hands over", self.leader_name());
        Leave::Look(LeaveCause::HandOver, why)
    }

    fn note_ping(&mut self, cx: &mut Context<'_>) {
        self.silence.beat(cx.now, &cx.core.timing);
        self.note_stall(cx.now, cx.core);
        self.report_tree_limit(cx);
        // The ping is held back, and a truncation takes several flushes.
        if matches!(self.state, State::AwaitingTruncation { .. })
            && self.feature_level.is_extended()
        {
            self.send(Packet::Alive, cx.effects);
        }
    }

    /// Handles proposals and commits after UPTODATE.
    pub(crate) fn batch(
        &mut self,
        cx: &mut Context<'_>,
        packets: Vec<Packet>,
    ) -> Result<(), Leave> {
        self.silence.heard(cx.now);
        if let Some(first) = packets.first() {
            self.renew_lease(cx, first);
        }
        packets
            .into_iter()
            .try_for_each(|packet| self.broadcast(cx, packet))
    }

    /// Apache's leaders grant no leases, so each of their packets renews the lease on arrival.
    fn renew_lease(&mut self, cx: &mut Context<'_>, packet: &Packet) {
        if !self.feature_level.is_extended() {
            cx.core.leader_heard_at = cx.now;
        } else if let Packet::Ping { sessions, .. } = packet {
            let entries = sessions.as_deref().unwrap_or_default();
            let start = self.answers.answer(cx.now, entries).unwrap_or_default();
            cx.core.leader_heard_at = start.max(cx.core.leader_heard_at);
        }
    }

    /// Keeps a packet for later while the log is truncated or the rest of a new history arrives.
    /// Returns any other.
    fn hold_back(&mut self, packet: Packet) -> Option<Packet> {
        match &mut self.state {
            State::AwaitingTruncation { kept, .. } => kept.push(packet),
            State::AwaitingRest { kept, .. } if !matches!(packet, Packet::Ping { .. }) => {
                kept.push(packet)
            }
            _ => return Some(packet),
        }
        None
    }

    /// More of the history is on disk, perhaps all of it.
    pub(crate) fn flushed(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        if self.state == State::AwaitingOwnDisk
            && (cx.core.history.is_durable_to(self.needed) || mutant!(Zk4646))
        {
            cx.core.epochs.current = self.epoch;
            if cx.core.keeps_disk {
                cx.effects
                    .push(Effect::SaveCurrentEpoch(cx.core.epochs.current));
                cx.core.epochs.owes_current = false;
            }
            self.send(Packet::Ack(cx.core.epochs.current.start()), cx.effects);
            if !mutant!(LineageComesLate) {
                self.adopt_lineage(cx);
            }
            self.state = State::AwaitingUpToDate;
            self.silence.heard(cx.now);
        }
        let early = mutant!(Zk4685 | EarlyAck) && self.state == State::AwaitingOwnDisk;
        if matches!(self.state, State::AwaitingUpToDate | State::Broadcasting) || early {
            if cx.core.epochs.owes_current {
                // The epoch may be saved only after its whole history, and that is how each
                // connection begins.
                return Err(Leave::look(
                    LeaveCause::NewRole,
                    "this server keeps its history on disk now",
                ));
            }
            self.ack(&cx.core.history, cx.effects);
        }
        Ok(())
    }

    /// Acks the proposals that are on disk, in order. Apache's leaders need each ack, ours only the
    /// last.
    fn ack(&mut self, history: &History, effects: &mut Effects) {
        if self.observer {
            return;
        }
        let flushed = match mutant!(AckBeforeFsync) {
            true => history.last(),
            false => history.flushed(),
        };
        let durable = || history.after(self.acked).take_while(|p| p.zxid <= flushed);
        let ack = |proposal: &Proposal| self.send(Packet::Ack(proposal.zxid), effects);
        match self.feature_level.is_extended() {
            true => durable().last().into_iter().for_each(ack),
            false => durable().for_each(ack),
        }
        self.acked = self.acked.max(flushed);
    }

    /// Leaves the leader if this server changes between follower and observer: a connection cannot
    /// change its kind.
    fn check_role(&self, core: &PeerCore) -> Result<(), Leave> {
        if self.observer != core.only_observes()
            || self.master.is_some() && !masters::may_use_master(core)
        {
            return Err(Leave::look(
                LeaveCause::NewRole,
                "the new configuration changes this server's role",
            ));
        }
        self.check_promise(core)
    }

    /// Leaves the leader if this server has promised a later epoch and now has a vote. Without a
    /// vote that did not matter; with one it is bound by the promise. The leader hears of it when
    /// this server connects again, and starts a later epoch.
    fn check_promise(&self, core: &PeerCore) -> Result<(), Leave> {
        let accepted = core.epochs.accepted;
        if accepted > self.epoch && core.configs.is_voter(core.my_id) {
            return Err(Leave::Look(
                LeaveCause::LaterEpoch,
                format!("this server now votes, and has promised epoch {accepted}"),
            ));
        }
        Ok(())
    }

    fn unexpected(&self, packet: &Packet) -> Leave {
        let (leader, state) = (self.leader_name(), &self.state);
        Leave::Look(
            LeaveCause::Protocol,
            format!("{leader} sent {packet:?} in {state:?}"),
        )
    }

    fn send(&self, packet: Packet, effects: &mut Effects) {
        effects.send(self.link, packet);
    }
}
