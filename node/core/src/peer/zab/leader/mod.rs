//! The leader: discovery, synchronization, broadcast (docs/internals/protocol.md §4.3–§4.8).
//!
//! ```text
//! Discovery ─quorum connected─► AwaitingEpochAcks ─quorum promised─► AwaitingOwnDisk ─history durable─►
//! Synchronization ─quorum has the history─► Broadcast
//! ```
//!
//! Each learner goes through the same phases. One that connects late catches up with the leader's
//! current phase.

use std::collections::BTreeMap;

use super::learner_link::{LearnerLink, LearnerState};
use super::proposals::Proposals;
use super::sync::shared_end;
use crate::peer::cause::{DropCause, LeaveCause};
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Answer, Effect, Effects, Leave, LinkId, Notice, Reason};
use crate::proto::feature_level::FeatureLevel;

use crate::proto::quorum::{LearnerInfo, Packet};
use crate::proto::txn::TxnHeader;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

mod admission;
mod broadcast;
mod dropping;
mod early_commits;
mod establish;
mod repair;
mod rounds;
mod seats;
mod succession;

/// The phase of a leader, named for what it waits for.
#[derive(Debug)]
enum Phase {
    /// A quorum must connect and report the epochs it has promised.
    Discovery,
    /// A quorum must promise to follow the new epoch.
    AwaitingEpochAcks,
    /// The leader's own history must be durable before it may count as that of the new epoch.
    AwaitingOwnDisk,
    /// A quorum must have the leader's history.
    Synchronization,
    /// The leader is established and accepts proposals.
    Broadcast(Proposals),
}

#[derive(Debug)]
pub(crate) struct Leader {
    phase: Phase,
    /// Connections that have not introduced themselves, each with its deadline to do so.
    unidentified: BTreeMap<LinkId, Time>,
    learners: BTreeMap<LinkId, LearnerLink>,
    /// Voters that have lost their disks and are not admitted yet.
    turned_away: BTreeMap<ServerId, admission::Wait>,
    /// The deadline for a quorum to connect, and after that for the leader to be established.
    establish_by: Time,
    /// Since when it has had too few learners to be established.
    deserted_since: Option<Time>,
    ping_at: Time,
    /// The last round of pings.
    round: u64,
    /// True if a request waits for the next round.
    is_round_requested: bool,
    /// Set while it hands over: when it steps down even if proposals are still outstanding.
    resigning_until: Option<Time>,
    /// The voter that it was asked to hand over to.
    successor: Option<ServerId>,
    /// True if its disk has made it hand over. That stays so if the disk recovers meanwhile.
    pub(crate) resigns_for_disk: bool,
    repairs: repair::Repairs,
    /// The zxid of the last FLUSHED. A follower may have committed this much.
    announced: Zxid,
}

impl Leader {
    pub(crate) fn start(cx: &mut Context<'_>) -> Result<Self, Leave> {
        let mut leader = Self {
            phase: Phase::Discovery,
            unidentified: BTreeMap::new(),
            learners: BTreeMap::new(),
            turned_away: BTreeMap::new(),
            establish_by: cx.now.after(cx.core.discovery_ms()),
            deserted_since: None,
            ping_at: cx.now,
            round: 0,
            is_round_requested: false,
            resigning_until: None,
            successor: None,
            resigns_for_disk: false,
            repairs: repair::Repairs::default(),
            announced: Zxid::ZERO,
        };
        leader.advance(cx)?;
        Ok(leader)
    }

    pub(crate) fn is_established(&self) -> bool {
        matches!(self.phase, Phase::Broadcast(_))
    }

    pub(crate) fn next_zxid(&self) -> Option<Zxid> {
        match &self.phase {
            Phase::Broadcast(proposals) if self.resigning_until.is_none() => proposals.next(),
            _ => None,
        }
    }

    pub(crate) fn outstanding(&self) -> usize {
        if let Phase::Broadcast(proposals) = &self.phase {
            proposals.outstanding()
        } else {
            0
        }
    }

    /// The learners that serve clients, each with true if it is an observer.
    pub(crate) fn active_learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        self.learners
            .values()
            .filter(|l| l.state == LearnerState::Active)
            .map(|l| (l.id, l.observer))
    }

    pub(crate) fn feature_levels(&self) -> impl Iterator<Item = (LinkId, FeatureLevel)> {
        self.learners
            .iter()
            .map(|(link, l)| (*link, l.feature_level))
    }

    /// The server at the other end of a connection.
    pub(crate) fn learner_of(&self, link: LinkId) -> Option<ServerId> {
        self.learners.get(&link).map(|l| l.id)
    }

    pub(crate) fn takes_requests_of(&self, link: LinkId) -> bool {
        let learner = self.learners.get(&link);
        learner.is_some_and(|l| l.state == LearnerState::Active)
    }

    /// True if a learner accepts the answer to a sync after later commits.
    pub(crate) fn takes_late_syncs(&self, link: LinkId) -> bool {
        self.learners
            .get(&link)
            .is_some_and(|l| l.feature_level.is_extended())
    }

    pub(crate) fn next_deadline(&self, now: Time, core: &PeerCore) -> Time {
        let committed = core.history.applied();
        let learners = self.learners.values().map(|l| l.gives_up_at(committed));
        let own = if self.is_established() {
            let silences = self.followers().map(|l| l.silence.ends_at(&core.timing));
            silences
                .filter(|at| now < *at)
                .fold(self.ping_at, Time::min)
        } else {
            self.establish_by.min(self.ping_at)
        };
        learners
            .chain(self.unidentified.values().copied())
            .chain(self.resigning_until)
            .fold(own, Time::min)
    }

    /// The followers that serve clients.
    fn followers(&self) -> impl Iterator<Item = &LearnerLink> {
        let serves = |l: &&LearnerLink| !l.observer && l.state == LearnerState::Active;
        self.learners.values().filter(serves)
    }

    /// Until this time, certainly no other server leads, because a quorum was heard recently.
    pub(crate) fn fresh_until(&self, core: &PeerCore) -> Time {
        self.by_quorum(core, |l| l.silence.fresh_until(&core.timing))
    }

    /// Up to this time, a quorum has reported the sessions that were active.
    pub(crate) fn sessions_known_until(&self, core: &PeerCore) -> Time {
        self.by_quorum(core, |l| l.silence.last_beat())
    }

    /// The latest time that `until` has reached on a quorum. This server always counts.
    fn by_quorum(&self, core: &PeerCore, until: impl Fn(&LearnerLink) -> Time) -> Time {
        let mut known: Vec<(Time, ServerId)> = self.followers().map(|l| (until(l), l.id)).collect();
        known.sort_unstable();
        let me = core.my_id;
        if core.configs.is_quorum(|id| id == me) {
            return Time(u64::MAX);
        }
        let fresh = |at: Time| {
            let has = |id: ServerId| known.iter().any(|(until, who)| *who == id && *until >= at);
            core.configs.is_quorum(|id| id == me || has(id))
        };
        let latest = known.iter().rev().map(|(until, _)| *until);
        latest.into_iter().find(|at| fresh(*at)).unwrap_or(Time(0))
    }

    /// This process was suspended for `ms`.
    pub(crate) fn extend_deadlines(&mut self, now: Time, ms: u64, core: &PeerCore) {
        // Do not extend the deadline once others have promised. A server that has lost its disk
        // waits only this long before it may promise again.
        if matches!(self.phase, Phase::Discovery) {
            self.establish_by = self.establish_by.after(ms);
        }
        // Most ticks are a millisecond late, so this wait must not begin again.
        self.deserted_since = self.deserted_since.map(|since| since.after(ms));
        for learner in self.learners.values_mut() {
            learner.extend_deadlines(now, ms, core);
        }
        for at in self.unidentified.values_mut() {
            *at = at.after(ms);
        }
    }

    /// Another server can be reached again. If this one waits for followers after many setbacks, it
    /// does so no longer than after none: the others may find a better leader now.
    pub(crate) fn hurry(&mut self, now: Time, core: &PeerCore) {
        if matches!(self.phase, Phase::Discovery) {
            self.establish_by = self.establish_by.min(now.after(core.discovery_ms()));
        }
    }

    pub(crate) fn link_up(&mut self, now: Time, core: &PeerCore, link: LinkId) {
        self.unidentified
            .insert(link, now.after(core.timing.init_ms()));
    }

    pub(crate) fn link_down(&mut self, core: &PeerCore, link: LinkId) -> Result<(), Leave> {
        self.unidentified.remove(&link);
        let Some(learner) = self.learners.remove(&link) else {
            return Ok(());
        };
        if let Phase::Broadcast(proposals) = &mut self.phase {
            proposals.forget(learner.id);
        }
        self.check_quorum(core)
    }

    /// Closes all connections at the end of the role.
    pub(crate) fn close(&self, cx: &mut Context<'_>, reason: Reason) {
        if reason == Reason::HandOver {
            self.announce_stop(cx);
        }
        cx.effects.extend(
            self.unidentified
                .keys()
                .chain(self.learners.keys())
                .map(|link| Effect::CloseLink(*link)),
        );
    }

    pub(crate) fn tick(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        self.renew_lease(cx.now, cx.core);
        if self.resigning_until.is_some_and(|at| at <= cx.now) {
            return Err(Leave::Resign(
                "handed over before all proposals were committed".into(),
            ));
        }
        if !self.is_established() && (self.establish_by <= cx.now || self.is_deserted(cx)) {
            return Err(Leave::look(
                LeaveCause::NoQuorum,
                "no quorum followed in time",
            ));
        }
        self.drop_overdue(cx)?;
        self.check_hearing(cx.now, cx.core)?;
        if matches!(self.phase, Phase::Synchronization | Phase::Broadcast(_)) {
            self.synchronize_waiting(cx);
        }
        if self.ping_at <= cx.now {
            self.ping_at = cx.now.after(cx.core.timing.beat_ms());
            self.ping(cx);
            self.excuse_uncommitted(cx);
        }
        Ok(())
    }

    /// Stops accepting proposals, and steps down when the outstanding ones are committed.
    pub(crate) fn resign(&mut self, now: Time, core: &PeerCore) -> Result<(), Leave> {
        if self.outstanding() == 0 {
            return Err(Leave::Resign("handed over".into()));
        }
        self.resigning_until
            .get_or_insert(now.after(core.timing.resign_ms));
        Ok(())
    }

    pub(crate) fn packet(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: Packet,
    ) -> Result<(), Leave> {
        if self.unidentified.contains_key(&link) {
            return match packet {
                Packet::FollowerInfo {
                    accepted_epoch,
                    info,
                } => self.introduce(cx, link, false, accepted_epoch, &info),
                Packet::ObserverInfo {
                    accepted_epoch,
                    info,
                } => self.introduce(cx, link, true, accepted_epoch, &info),
                _ => self.drop_link(cx, link, DropCause::Protocol),
            };
        }
        let Some(learner) = self.learners.get_mut(&link) else {
            return Ok(());
        };
        // A client's request may have been queued for a long time. It counted as a sign of life
        // when it arrived.
        if !packet.is_of_client() {
            learner.silent_at = cx.now.after(learner.limit_ms(cx.core));
            learner.silence.heard(cx.now);
        }
        let is_first_report = learner.is_first_report_next();
        if let Packet::Ping { .. } = packet {
            learner.answered_ping(cx.now, &cx.core.timing);
        }
        match packet {
            Packet::AckEpoch {
                last_zxid,
                current_epoch,
                last_txn,
            } => {
                let last = (last_zxid, last_txn);
                self.ack_epoch(cx, link, last, current_epoch)
            }
            Packet::Alive => Ok(()),
            Packet::Health(health) => self.health(cx, link, health),
            Packet::Identity(message) => self.identity_message(cx, link, message),
            Packet::Ack(zxid) => self.ack(cx, link, zxid),
            Packet::Ping { sessions, .. } => {
                let sessions = sessions.unwrap_or_default();
                // The lease for these clients dates from before the election, so renew it at once.
                if is_first_report && !sessions.is_empty() {
                    self.ping_some(cx, |other| other == link);
                }
                cx.effects.push(Notice::LearnerTouched { link, sessions });
                self.ping_if_requested(cx);
                Ok(())
            }
            // Only a learner that serves has clients. Their requests go to the member directly.
            Packet::Revalidate(session, route) if learner.state == LearnerState::Active => {
                learner.note_revalidation(session.session, cx.core);
                cx.effects.push(Notice::LearnerRevalidate {
                    link,
                    session,
                    route,
                });
                Ok(())
            }
            _ => self.drop_link(cx, link, DropCause::Protocol),
        }
    }

    /// A learner is alive. Its answers to pings may wait behind a snapshot, or behind the requests
    /// of its clients.
    pub(crate) fn sign_of_life(&mut self, now: Time, core: &PeerCore, link: LinkId) {
        if let Some(learner) = self.learners.get_mut(&link) {
            learner.silent_at = now.after(learner.limit_ms(core));
            if learner.state == LearnerState::Active {
                learner.silence.held_up(now);
            }
        }
    }

    pub(crate) fn answer(&mut self, link: LinkId, answer: Answer, effects: &mut Effects) {
        if let Some(learner) = self.learners.get_mut(&link) {
            learner.reply(answer, |packet| effects.send(link, packet));
        }
    }

    /// More of this server's own history is on disk.
    pub(crate) fn flushed(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        if let Phase::Broadcast(proposals) = &mut self.phase {
            proposals.ack(cx.core.my_id, cx.core.history.flushed());
            self.commit(cx)?;
            self.announce_flush(cx);
            return Ok(());
        }
        self.advance(cx)
    }

    fn introduce(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        observer: bool,
        accepted: Epoch,
        info: &LearnerInfo,
    ) -> Result<(), Leave> {
        if let Some(cause) = self.refusal(cx, observer, accepted, info) {
            return self.turn_away(cx, link, Some(info.id), cause);
        }
        self.unidentified.remove(&link);
        let old = self
            .learners
            .iter()
            .find(|(_, l)| l.id == info.id)
            .map(|(link, _)| *link);
        if let Some(old) = old {
            self.drop_link(cx, old, DropCause::Replaced)?;
        }
        let state = if matches!(self.phase, Phase::Discovery) {
            LearnerState::AwaitingEpoch { accepted }
        } else {
            let (epoch, leader) = (cx.core.epochs.accepted, info.feature_level().answer());
            cx.effects.send(link, Packet::LeaderInfo { epoch, leader });
            LearnerState::AwaitingAckEpoch
        };
        if !matches!(self.phase, Phase::Discovery)
            && cx.core.configs.is_voter(info.id)
            && accepted > cx.core.epochs.accepted
        {
            // It has promised a later epoch to a leader that was never established, so it can never
            // follow this one. Start a newer epoch.
            cx.core.epochs.late_promise = cx.core.epochs.late_promise.max(accepted);
            return Err(Leave::Look(
                LeaveCause::LaterEpoch,
                format!("voter {} has promised epoch {accepted}", info.id),
            ));
        }
        let silent_at = cx.now.after(cx.core.timing.init_ms());
        let learner = LearnerLink::new(info, observer, state, (cx.now, silent_at));
        self.learners.insert(link, learner);
        if let Some(identity) = info.identity.as_ref().filter(|_| !observer) {
            self.hear_of_seats(cx, link, identity)?;
        }
        self.advance(cx)
    }

    fn ack_epoch(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        (last_zxid, last_txn): (Zxid, Option<TxnHeader>),
        current_epoch: Option<Epoch>,
    ) -> Result<(), Leave> {
        let counting = matches!(
            self.phase,
            Phase::AwaitingEpochAcks | Phase::AwaitingOwnDisk
        );
        let more_recent =
            |epoch| (epoch, last_zxid) > (cx.core.epochs.current, cx.core.history.last());
        let refused = counting && current_epoch.is_some_and(more_recent);
        let Some(learner) = self.learners.get_mut(&link) else {
            return Ok(());
        };
        if learner.state != LearnerState::AwaitingAckEpoch {
            return self.drop_link(cx, link, DropCause::Protocol);
        }
        if refused {
            return self.drop_link(cx, link, DropCause::HistoryAhead);
        }
        let promised = counting && current_epoch.is_some() && last_zxid != NO_HISTORY;
        let last_zxid = shared_end(last_zxid, current_epoch, last_txn, &cx.core.history);
        learner.last_txn = last_txn;
        // Its limit follows this packet, unless it has none any more.
        cx.core.tree_limits.remove(&learner.id);
        learner.state = LearnerState::AwaitingEpochQuorum {
            last_zxid,
            promised,
        };
        self.settle_return(cx, link, last_zxid)?;
        if matches!(self.phase, Phase::Synchronization | Phase::Broadcast(_)) {
            self.synchronize_waiting(cx);
            return Ok(());
        }
        self.advance(cx)
    }

    fn ack(&mut self, cx: &mut Context<'_>, link: LinkId, zxid: Zxid) -> Result<(), Leave> {
        let Some(learner) = self.learners.get_mut(&link) else {
            return Ok(());
        };
        if learner.state == LearnerState::AwaitingAckEpoch {
            learner.early_ack = Some(zxid);
            return Ok(());
        }
        if learner.state == LearnerState::AwaitingNewLeaderAck {
            if mutant!(Zk4685) && zxid != cx.core.epochs.current.start() {
                let why = format!("learner {} sent the ack of {zxid} first", learner.id);
                return Err(Leave::protocol(why));
            }
            if zxid != cx.core.epochs.current.start() {
                if zxid > cx.core.history.last() {
                    return self.drop_link(cx, link, DropCause::Protocol);
                }
                // Apache's followers may ack a proposal before NEWLEADER. Remember that ack and
                // count it once NEWLEADER is acked.
                learner.early_ack = learner.early_ack.max(Some(zxid));
                return Ok(());
            }
            learner.state = LearnerState::AwaitingActivation;
            let early_ack = learner.early_ack.take();
            if !self.is_established() {
                return self.advance(cx);
            }
            self.activate_learner(cx, link);
            self.synchronize_waiting(cx);
            return match early_ack {
                Some(zxid) => self.ack(cx, link, zxid),
                None => Ok(()),
            };
        }
        learner.acked(zxid);
        // Learners ack NEWLEADER again after UPTODATE.
        if zxid.counter() == 0 || learner.observer || !learner.forwarding() {
            return Ok(());
        }
        let id = learner.id;
        if zxid > cx.core.history.last() {
            return self.drop_link(cx, link, DropCause::Protocol);
        }
        let Phase::Broadcast(proposals) = &mut self.phase else {
            return Ok(());
        };
        proposals.ack(id, zxid);
        self.commit(cx)
    }

    /// A predicate that is true for this server and for each follower whose state satisfies `has`.
    fn voters(
        &self,
        core: &PeerCore,
        has: impl Fn(LearnerState) -> bool,
    ) -> impl Fn(ServerId) -> bool {
        let me = core.my_id;
        let ids: Vec<ServerId> = self
            .learners
            .values()
            .filter(|l| !l.observer && has(l.state))
            .map(|l| l.id)
            .collect();
        move |id| id == me || ids.contains(&id)
    }

    fn activate_learner(&mut self, cx: &mut Context<'_>, link: LinkId) {
        if let Some(learner) = self.learners.get_mut(&link) {
            learner.activate(cx.now, &cx.core.timing);
            learner.note_config(cx.core.configs.committed());
            cx.effects.send(link, Packet::UpToDate);
            // Ask at once which clients it has kept.
            if learner.feature_level.is_extended() {
                self.ping_some(cx, |other| other == link);
            }
        }
    }

    /// Steps down if this leader no longer hears a quorum. It cannot commit then, even if the
    /// others still hear it, and need not wait for the connections to break.
    fn check_hearing(&self, now: Time, core: &PeerCore) -> Result<(), Leave> {
        let is_heard = |id: ServerId| {
            let mut followers = self.followers();
            followers.any(|l| l.id == id && now < l.silence.ends_at(&core.timing))
        };
        if self.is_established()
            && !core
                .configs
                .is_quorum(|id| id == core.my_id || is_heard(id))
        {
            return Err(Leave::look(LeaveCause::LostQuorum, "hears no quorum"));
        }
        Ok(())
    }

    /// Steps down if no quorum is connected. This leader cannot commit then, and another may lead
    /// already.
    fn check_quorum(&self, core: &PeerCore) -> Result<(), Leave> {
        if self.is_established()
            && !core
                .configs
                .is_quorum(self.voters(core, |state| state == LearnerState::Active))
        {
            return Err(Leave::look(LeaveCause::LostQuorum, "lost the quorum"));
        }
        Ok(())
    }
}
