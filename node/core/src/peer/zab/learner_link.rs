//! One learner, as its leader or observer master sees it.

use std::collections::VecDeque;

use super::lease;
use zoo::server_list::Role;

use crate::peer::cause::DropCause;
use crate::peer::core::PeerCore;
use crate::peer::effect::Answer;
use crate::peer::timing::{Silence, Timing};
use crate::proto::feature_level::FeatureLevel;
use crate::proto::identity::Identity;
use crate::proto::quorum::{LearnerInfo, Packet};
use crate::proto::txn::TxnHeader;
use crate::quorum::config::QuorumConfig;
use crate::quorum::configs::Configs;
use crate::zxid::{Epoch, ServerId, SessionId, Time, Zxid};

/// The state of one learner, named for what must happen next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LearnerState {
    /// A quorum must connect first.
    AwaitingEpoch { accepted: Epoch },
    /// It must promise to follow the new epoch.
    AwaitingAckEpoch,
    /// A quorum must promise first. `promised` is true if it promised this epoch for the first
    /// time, and before the epoch was opened; only that counts.
    AwaitingEpochQuorum { last_zxid: Zxid, promised: bool },
    /// It must acknowledge NEWLEADER, which means that it has the history.
    AwaitingNewLeaderAck,
    /// A quorum must acknowledge NEWLEADER first.
    AwaitingActivation,
    /// Nothing: it serves clients.
    Active,
}

/// The state of an [`Effect::CheckLog`](crate::peer::effect::Effect::CheckLog).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogCheck {
    Due,
    /// It stays so if the log does not suffice.
    Ordered,
    Passed,
}

#[derive(Debug)]
pub(crate) struct LearnerLink {
    pub(crate) id: ServerId,
    pub(crate) observer: bool,
    /// True if it observes by a list without a version, as a standby does.
    has_own_list: bool,
    /// True if it was told to become an observer. It will close this connection, even if it has its
    /// vote back by then.
    pub(crate) is_demoted: bool,
    /// The extensions that both sides know.
    pub(crate) feature_level: FeatureLevel,
    /// True if it keeps its log when it gets a snapshot, as Apache's servers do.
    pub(crate) keeps_log: bool,
    /// Its revalidations whose answers must go out in order, each with the answer if that waits for
    /// an earlier one.
    revalidations: VecDeque<(SessionId, Option<bool>)>,
    pub(crate) state: LearnerState,
    /// When it counts as gone unless it is heard first.
    pub(crate) silent_at: Time,
    /// The last transaction that it had when it connected, if it has told that.
    pub(crate) last_txn: Option<TxnHeader>,
    /// It gets no history before this is committed, which it may have committed early.
    pub(crate) needs_commit: Option<Zxid>,
    /// What is known of a DIFF from the log, while it is in the queue for snapshots.
    pub(crate) log_check: LogCheck,
    /// Since when it gets a snapshot, or a long DIFF instead. It cannot answer pings until it has
    /// loaded that.
    pub(crate) snapshot_since: Option<Time>,
    /// The last proposal that it acknowledged before ACKEPOCH, or before NEWLEADER.
    pub(crate) early_ack: Option<Zxid>,
    /// On a follower with this ensemble's id: the generation of its disk.
    pub(crate) generation: Option<i64>,
    /// The identity that it has last reported to be on its disk.
    pub(crate) noted: Option<Box<Identity>>,
    /// The generation that it gets once a quorum has noted that.
    pub(crate) wanted_seat: Option<i64>,
    /// Watches its answers to pings, once it serves.
    pub(crate) silence: Silence,
    /// The rounds of pings that it has not answered yet, in order, each with the time of its ping.
    pings: VecDeque<(u64, Time)>,
    /// The last round that it has answered.
    pub(crate) round: u64,
    /// When the last ping that it has answered was sent; before that, when it connected. It
    /// followed at this time or later.
    pub(crate) asked_at: Time,
    /// When that answer arrived.
    answered_at: Time,
    /// The number of answers to come, up to the first that it sends while it serves.
    until_first_report: usize,
    /// Its oldest proposal without an ack and a later one, each with the deadline for the ack.
    unacked: [Option<(Zxid, Time)>; 2],
}

impl LearnerLink {
    pub(crate) fn new(
        info: &LearnerInfo,
        observer: bool,
        state: LearnerState,
        (now, silent_at): (Time, Time),
    ) -> Self {
        Self {
            id: info.id,
            observer,
            has_own_list: observer && info.config_version == Zxid::ZERO,
            is_demoted: false,
            feature_level: info.feature_level(),
            keeps_log: !info.feature_level().is_extended(),
            revalidations: VecDeque::new(),
            state,
            silent_at,
            last_txn: None,
            needs_commit: None,
            log_check: LogCheck::Due,
            snapshot_since: None,
            early_ack: None,
            generation: None,
            noted: None,
            wanted_seat: None,
            silence: Silence::new(now),
            pings: VecDeque::new(),
            round: 0,
            asked_at: now,
            answered_at: now,
            until_first_report: 0,
            unacked: [None, None],
        }
    }

    /// It serves clients from now on, so the limits are shorter. They begin now, also those for
    /// earlier proposals.
    pub(crate) fn activate(&mut self, now: Time, timing: &Timing) {
        self.state = LearnerState::Active;
        self.silent_at = now.after(timing.sync_ms());
        self.silence = Silence::new(now);
        if self.feature_level.is_extended() {
            // It has answered pings from the beginning.
            self.silence.expect(now, timing.beat_ms());
            self.until_first_report = self.pings.len() + 1;
        }
        for (_, at) in self.unacked.iter_mut().flatten() {
            *at = self.silent_at;
        }
    }

    /// True if it may be a standby: no configuration has it.
    pub(crate) fn may_be_standby(&self, configs: &Configs) -> bool {
        let lists = |config: &QuorumConfig| config.member(self.id).is_some();
        self.has_own_list && !lists(configs.committed()) && !lists(configs.last_seen())
    }

    /// Notes a committed configuration. If it serves, it has been sent that.
    pub(crate) fn note_config(&mut self, config: &QuorumConfig) {
        let role = config.member(self.id).map(|member| member.role);
        self.is_demoted |= self.state == LearnerState::Active && role == Some(Role::Observer);
    }

    /// Records its answer to the oldest open ping. It answers all of them in order.
    pub(crate) fn answered_ping(&mut self, now: Time, timing: &Timing) {
        self.silence.beat(now, timing);
        self.until_first_report = self.until_first_report.saturating_sub(1);
        if let Some((round, asked_at)) = self.pings.pop_front() {
            self.round = round;
            self.asked_at = asked_at;
            self.answered_at = now;
        }
    }

    /// True if its next answer names the clients that have stayed with it during an election.
    pub(crate) fn is_first_report_next(&self) -> bool {
        self.until_first_report == 1
    }

    /// Builds its next ping, with a lease. A quorum still followed at `followed_at`. Apache's
    /// learners have no use for a lease, nor have those that do not serve.
    pub(crate) fn ping(
        &mut self,
        now: Time,
        timing: &Timing,
        (round, zxid): (u64, Zxid),
        followed_at: Time,
    ) -> Packet {
        let own = self.answered_at.after(timing.beat_ms());
        let start = followed_at.after(2 * timing.beat_ms()).min(own).min(now);
        let grant = lease::grant(self.pings.len(), self.answered_at, start);
        self.pings.push_back((round, now));
        let has_lease = self.feature_level.is_extended() && self.state == LearnerState::Active;
        let sessions = has_lease.then(|| vec![grant]);
        Packet::Ping { zxid, sessions }
    }

    /// Notes its question about a session. One answer out of order would block all later ones in
    /// Apache's observer master.
    pub(crate) fn note_revalidation(&mut self, session: SessionId, core: &PeerCore) {
        if core.options.has_master_port && !self.feature_level.is_extended() {
            self.revalidations.push_back((session, None));
        }
    }

    /// Sends an answer as soon as it is its turn.
    pub(crate) fn reply(&mut self, answer: Answer, mut send: impl FnMut(Packet)) {
        let Answer::Revalidated { session, valid } = answer else {
            return send(Packet::Sync);
        };
        match self
            .revalidations
            .iter_mut()
            .find(|it| **it == (session, None))
        {
            Some((_, waiting)) => *waiting = Some(valid),
            None => send(Packet::Revalidated { session, valid }),
        }
        while let Some(&(session, Some(valid))) = self.revalidations.front() {
            self.revalidations.pop_front();
            send(Packet::Revalidated { session, valid });
        }
    }

    /// True if new proposals are sent to it.
    pub(crate) fn forwarding(&self) -> bool {
        use LearnerState::{Active, AwaitingActivation, AwaitingNewLeaderAck};
        matches!(
            self.state,
            AwaitingNewLeaderAck | AwaitingActivation | Active
        )
    }

    /// True if the leader pings it. Apache's learners expect that only once they serve.
    pub(crate) fn expects_pings(&self) -> bool {
        let has_leader_info = !matches!(self.state, LearnerState::AwaitingEpoch { .. });
        self.state == LearnerState::Active || self.feature_level.is_extended() && has_leader_info
    }

    /// How long it may be silent.
    pub(crate) fn limit_ms(&self, core: &PeerCore) -> u64 {
        if self.state == LearnerState::Active {
            core.timing.sync_ms()
        } else {
            core.timing.init_ms()
        }
    }

    pub(crate) fn sent(&mut self, zxid: Zxid, give_up_at: Time) {
        if let Some(free) = self.unacked.iter_mut().find(|slot| slot.is_none()) {
            *free = Some((zxid, give_up_at));
        }
    }

    pub(crate) fn acked(&mut self, zxid: Zxid) {
        let [oldest, newest] = &mut self.unacked;
        if newest.is_some_and(|(sent, _)| sent <= zxid) {
            *newest = None;
        }
        if oldest.is_some_and(|(sent, _)| sent <= zxid) {
            *oldest = newest.take();
        }
    }

    /// Begins the time for its acks anew, for the proposals after `last`.
    pub(crate) fn excuse_after(&mut self, last: Zxid, now: Time, core: &PeerCore) {
        let give_up_at = now.after(self.limit_ms(core));
        for (zxid, at) in self.unacked.iter_mut().flatten() {
            if *zxid > last {
                *at = give_up_at;
            }
        }
    }

    /// This process was suspended for `ms`.
    pub(crate) fn extend_deadlines(&mut self, now: Time, ms: u64, core: &PeerCore) {
        self.silent_at = self.silent_at.after(ms);
        self.silence.extend_deadlines(now, ms, &core.timing);
        for (_, at) in self.unacked.iter_mut().flatten() {
            *at = at.after(ms);
        }
    }

    /// True if it does not answer pings though it has little to do before this leader serves. Then
    /// the leader may need others, or others its followers. With each setback it gets more time.
    pub(crate) fn is_mute(&self, now: Time, core: &PeerCore) -> bool {
        let is_loading =
            self.state == LearnerState::AwaitingNewLeaderAck && self.snapshot_since.is_some();
        let answers = self.feature_level.is_extended() && self.expects_pings() && !is_loading;
        let ms = core
            .timing
            .doubled(core.timing.silence_min_ms, core.elections.slow_attempts);
        answers && self.state != LearnerState::Active && self.silence.ends_after(ms) <= now
    }

    /// A learner that hangs also misses its acks, and that deadline may come first.
    pub(crate) fn cause_of_missing_ack(&self, now: Time, timing: &Timing) -> DropCause {
        match self.silence.ends_at(timing) <= now {
            true => DropCause::Silent,
            false => DropCause::NoAck,
        }
    }

    /// A learner that has not acked a committed proposal blocks its own clients, so it is dropped.
    /// Lagging on an uncommitted one is not held against it, nor is a long synchronization.
    pub(crate) fn gives_up_at(&self, committed: Zxid) -> Time {
        let is_late = |zxid| self.state == LearnerState::Active && zxid <= committed;
        let late = self.unacked[0].filter(|(zxid, _)| is_late(*zxid));
        late.map_or(self.silent_at, |(_, at)| at.min(self.silent_at))
    }
}
