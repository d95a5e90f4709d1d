//! Gives up a leader whose bytes only trickle in, if the other voters are much faster.
//!
//! Any arriving byte resets the timeout. So suppose the network card of leader 3 drops to 100
//! kbit/s: it would lead for ever, and commit next to nothing. But a large write on links that are
//! slow for all looks the same from here, and an election would only lose it. So a follower whose
//! lease is older than `syncLimit` finds out, by probes over its election connections.
//!
//! ```text
//!   the lease is fresh ──► it is late ──syncLimit──► probes ──a quorum is much faster than the leader──► leave
//!                              ▲──────────otherwise─────┘
//! ```
//!
//! The probes go on for half of `syncLimit`, and must keep their pace to the end. A fixed amount
//! would not do: a traffic shaper lets a burst pass, and an idle follower has all of it left.
//!
//! Apache's servers answer no probe. If the quorum needs one of them, the leader stays.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::Learner;
use crate::limits::PROBE_BYTES;
use crate::peer::cause::LeaveCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Leave, LinkId};
use crate::proto::election::{Notification, PeerState};
use crate::zxid::{ServerId, Time};

/// The fewest probes that a voter must answer, however little the leader sends.
const PROBES_MIN: u64 = 16;

/// How much faster than the leader's link the others must be, for each learner that shares that
/// link.
const FASTER: u64 = 4;

/// The state of one connection; see the module.
#[derive(Debug, Default)]
pub(super) struct Trickle {
    /// The bytes of the requests that were forwarded since the last entry of `traffic`.
    forwarded: usize,
    /// The bytes in both directions since a little before the lease began. Requests count as soon
    /// as they are queued, so the leader never looks slower than it is.
    traffic: VecDeque<(Time, usize)>,
    /// Set while the lease is older than half of `syncLimit`: the earliest time for the next
    /// probes.
    probes_at: Option<Time>,
    probes: Option<Probes>,
}

#[derive(Debug)]
struct Probes {
    until: Time,
    /// The time for one of them. On a fast link that is less than a millisecond.
    each_us: u64,
    /// The voters that keep up so far, each with the time at which its next answer is due, in µs.
    due_us: BTreeMap<ServerId, u64>,
    /// Those that have kept up to the end.
    fast: BTreeSet<ServerId>,
}

impl Trickle {
    /// This process was suspended for `ms`. That has made its lease old, and is not the leader's
    /// fault.
    pub(super) fn extend_deadlines(&mut self, ms: u64) {
        for (at, _) in &mut self.traffic {
            *at = at.after(ms);
        }
    }
}

impl Learner {
    /// A client's request of this size is on its way to the leader.
    #[inline]
    pub(crate) fn count_request(&mut self, bytes: usize) {
        self.trickle.forwarded = self.trickle.forwarded.saturating_add(bytes);
    }

    /// Counts bytes from the leader, and begins the probes if they are due.
    pub(crate) fn arrived(&mut self, cx: &mut Context<'_>, link: LinkId, bytes: usize) {
        let has_lease = self.is_broadcasting() && self.feature_level.is_extended();
        if link != self.link || self.observer || !has_lease || mutant!(TrickleIsLife) {
            return;
        }
        let (timing, lease, trickle) =
            (&cx.core.timing, cx.core.leader_heard_at, &mut self.trickle);
        let bytes = bytes.saturating_add(std::mem::take(&mut trickle.forwarded));
        trickle.traffic.push_back((cx.now, bytes));
        // Leases are dated ahead by up to two ping intervals.
        let is_old = |(at, _): &mut (Time, _)| at.after(3 * timing.beat_ms()) < lease;
        while trickle.traffic.pop_front_if(is_old).is_some() {}
        // The lease may be older than this connection.
        let since = trickle.traffic.front().map_or(lease, |it| lease.max(it.0));
        let late_ms = cx.now.0.saturating_sub(since.0);
        if late_ms < timing.sync_ms() / 2 {
            trickle.probes_at = None;
            trickle.probes = None;
            return;
        }
        let is_due = *trickle.probes_at.get_or_insert(cx.now) <= cx.now;
        // If this server's own disk is behind, it reads slowly whatever the leader sends.
        if is_due && late_ms >= timing.sync_ms() && cx.core.history.is_durable() {
            trickle.probes_at = Some(cx.now.after(timing.sync_ms()));
            self.begin_probes(cx, late_ms);
        }
    }

    fn begin_probes(&mut self, cx: &mut Context<'_>, late_ms: u64) {
        let core = &*cx.core;
        let may_help = |id| id != self.leader && core.reaches(id) && !core.has_lost_its_vote(id);
        if !core.configs.is_quorum(may_help) {
            return;
        }
        let bytes: u64 = self.trickle.traffic.iter().map(|it| it.1 as u64).sum();
        let learners = core.configs.committed().members().count().max(2) as u64 - 1;
        let wanted = bytes.saturating_mul(FASTER * learners).max(1);
        let lasts_ms = core.timing.sync_ms() / 2;
        let each_us = match mutant!(ProbesIgnorePace) {
            true => u64::MAX,
            false => PROBE_BYTES as u64 * late_ms * 1000 / wanted,
        };
        let each_us = each_us.min(lasts_ms * 1000 / PROBES_MIN);
        let first_us = cx.now.after(core.timing.beat_ms()).0 * 1000 + each_us;
        let mut voters = core.configs.voters();
        voters.retain(|id| *id != core.my_id && may_help(*id));
        cx.effects
            .extend(voters.iter().map(|id| Effect::Probe(*id)));
        self.trickle.probes = Some(Probes {
            until: cx.now.after(lasts_ms),
            each_us,
            due_us: voters.into_iter().map(|id| (id, first_us)).collect(),
            fast: BTreeSet::new(),
        });
    }

    /// Sends the next probe if the voter keeps up, and leaves once a quorum has done so to the end.
    pub(crate) fn probe_answered(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
    ) -> Result<(), Leave> {
        let Some(probes) = &mut self.trickle.probes else {
            return Ok(());
        };
        let due_us = probes.due_us.remove(&from);
        let Some(due_us) = due_us.filter(|due_us| cx.now.0 * 1000 <= *due_us) else {
            return Ok(());
        };
        if cx.now < probes.until {
            // An answer may be a ping interval late. Early ones save up no more than that, or a
            // burst would pay for all that follow it.
            let saved_us = match mutant!(BurstPaysForProbes) {
                true => due_us,
                false => due_us.min(cx.now.after(cx.core.timing.beat_ms()).0 * 1000),
            };
            probes.due_us.insert(from, saved_us + probes.each_us);
            cx.effects.push(Effect::Probe(from));
            return Ok(());
        }
        probes.fast.insert(from);
        let is_fast = |id| id == cx.core.my_id || probes.fast.contains(&id);
        match cx.core.configs.is_quorum(is_fast) {
            true => Err(self.give_up(cx.now, cx.core)),
            false => Ok(()),
        }
    }

    /// Leaves a slow leader that has stepped down. The end of its connection waits behind all that
    /// it has sent.
    pub(crate) fn leave_if_deposed(
        &self,
        cx: &Context<'_>,
        from: ServerId,
        n: &Notification,
    ) -> Result<(), Leave> {
        let has_left = from == self.leader
            && n.state == PeerState::Looking
            && n.round > cx.core.elections.round;
        let ping_due = self
            .silence
            .last_beat()
            .after(cx.core.timing.silence_min_ms);
        let is_late = self.trickle.probes_at.is_some() || ping_due <= cx.now;
        let pings = self.is_answered() && self.feature_level.is_extended();
        match has_left && pings && is_late {
            true => Err(Leave::Look(
                LeaveCause::Slow,
                format!("leader {from} has stepped down, and its last packets are late"),
            )),
            false => Ok(()),
        }
    }

    /// The other followers come to the same result a moment later. Until then, this server must not
    /// give the leader its quorum back.
    fn give_up(&self, now: Time, core: &mut PeerCore) -> Leave {
        let (leader, until) = (self.leader, now.after(core.timing.sync_ms()));
        core.elections.refused = Some((leader, until));
        core.elections.avoided.insert(leader, until);
        Leave::Look(
            LeaveCause::Slow,
            format!(
                "leader {leader} is more than syncLimit behind, and the other voters are much faster"
            ),
        )
    }
}
