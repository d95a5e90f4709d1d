//! The leader's view of one learner.

use std::collections::VecDeque;

use crate::peer::local::Local;
use crate::peer::timing::{Silence, Timing};
use crate::proto::quorum::LearnerInfo;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The state of one learner, named for what must happen next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LearnerState {
    /// A quorum must connect first.
    AwaitingEpoch { accepted: Epoch },
    /// It must promise to follow the new epoch.
    AwaitingAckEpoch,
    /// A quorum must promise first. `promised` is true if it promised this epoch for the first time; only that
    /// counts.
    AwaitingEpochQuorum { last_zxid: Zxid, promised: bool },
    /// It must acknowledge NEWLEADER, which means that it has the history.
    AwaitingNewLeaderAck,
    /// A quorum must acknowledge NEWLEADER first.
    AwaitingActivation,
    /// Nothing: it serves clients.
    Active,
}

#[derive(Debug)]
pub(crate) struct LearnerLink {
    pub(crate) id: ServerId,
    pub(crate) observer: bool,
    /// See [`LearnerInfo`].
    pub(crate) late_syncs: bool,
    pub(crate) state: LearnerState,
    /// When it counts as gone unless it is heard first.
    pub(crate) silent_at: Time,
    /// True if it gets a snapshot. It cannot answer pings until it has loaded that.
    pub(crate) gets_snapshot: bool,
    /// The last proposal that it acknowledged before NEWLEADER.
    pub(crate) early_ack: Option<Zxid>,
    /// Watches its answers to pings, once it serves.
    pub(crate) silence: Silence,
    /// The rounds of pings that it has not answered yet, in order, each with the time of its ping.
    pub(crate) pings: VecDeque<(u64, Time)>,
    /// The last round that it has answered.
    pub(crate) round: u64,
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
            late_syncs: info.late_syncs,
            state,
            silent_at,
            gets_snapshot: false,
            early_ack: None,
            silence: Silence::new(now),
            pings: VecDeque::new(),
            round: 0,
            unacked: [None, None],
        }
    }

    /// It serves clients from now on, so the limits are shorter. They begin now, also those for earlier proposals.
    pub(crate) fn activate(&mut self, now: Time, timing: &Timing) {
        self.state = LearnerState::Active;
        self.silent_at = now.after(timing.sync_ms());
        self.silence = Silence::new(now);
        if self.late_syncs {
            // It has answered pings from the beginning.
            self.silence.expect(now, timing.beat_ms());
        }
        for (_, at) in self.unacked.iter_mut().flatten() {
            *at = self.silent_at;
        }
    }

    /// Records its answer to the oldest open ping. It answers all of them in order.
    pub(crate) fn answered_ping(&mut self, now: Time, timing: &Timing) {
        self.silence.beat(now, timing);
        self.round = self
            .pings
            .pop_front()
            .map_or(self.round, |(round, _)| round);
    }

    /// The delay to name in its next ping: the age of its oldest open ping, or how late the quorum is, if that is more.
    /// Apache's learners have no use for it, nor have those that do not serve.
    pub(crate) fn overdue_ms(&self, now: Time, quorum_due: Time) -> u64 {
        if !self.late_syncs || self.state != LearnerState::Active {
            return 0;
        }
        let due = self.pings.front().map_or(now, |(_, at)| *at);
        now.0.saturating_sub(due.min(quorum_due).0)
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
        self.state == LearnerState::Active || self.late_syncs && has_leader_info
    }

    /// How long it may be silent.
    pub(crate) fn limit_ms(&self, local: &Local) -> u64 {
        if self.state == LearnerState::Active {
            local.timing.sync_ms()
        } else {
            local.timing.init_ms()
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

    /// This process was suspended for `ms`.
    pub(crate) fn excuse(&mut self, now: Time, ms: u64, local: &Local) {
        self.silent_at = self.silent_at.after(ms);
        self.silence.excuse(now, ms, &local.timing);
        // The clock of the sessions stops only for such a long suspension.
        if ms >= local.timing.beat_ms() {
            for (_, at) in &mut self.pings {
                *at = at.after(ms);
            }
        }
        for (_, at) in self.unacked.iter_mut().flatten() {
            *at = at.after(ms);
        }
    }

    /// True if it does not answer pings though it has little to do before this leader serves. Then the leader may need others,
    /// or others its followers. With each setback it gets more time.
    pub(crate) fn is_mute(&self, now: Time, local: &Local) -> bool {
        let is_loading = self.state == LearnerState::AwaitingNewLeaderAck && self.gets_snapshot;
        let answers = self.late_syncs && self.expects_pings() && !is_loading;
        let ms = local
            .timing
            .doubled(local.timing.silence_min_ms, local.slow_attempts);
        answers && self.state != LearnerState::Active && self.silence.ends_after(ms) <= now
    }

    /// A learner that has not acked a committed proposal blocks its own clients, so it is dropped. Lagging on an
    /// uncommitted one is not held against it, nor is a long synchronization.
    pub(crate) fn gives_up_at(&self, committed: Zxid) -> Time {
        let is_late = |zxid| self.state == LearnerState::Active && zxid <= committed;
        let late = self.unacked[0].filter(|(zxid, _)| is_late(*zxid));
        late.map_or(self.silent_at, |(_, at)| at.min(self.silent_at))
    }
}
