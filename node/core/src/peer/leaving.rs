//! The end of a role, and the start of the election that follows.

use super::{Role, Roles};
use crate::peer::cause::LeaveCause;
use crate::peer::core::Context;
use crate::peer::effect::{Effect, Input, Leave, Notice, Reason, RoleInfo};
use crate::peer::election::Election;
use crate::peer::site::call::Call;
use crate::proto::election::PeerState;
use crate::proto::quorum::Packet;
use crate::zxid::{ServerId, Time};

/// The reason if a role under `leader` ends with this input, unless a leader resigns.
pub(super) fn reason_for(input: &Input, leader: Option<ServerId>) -> Reason {
    match input {
        Input::Packet { packet, .. } => match packet {
            Packet::Handover(_) => Reason::HandOver,
            Packet::LeaderInfo { .. } => Reason::NewRole,
            Packet::CommitAndActivate { leader: next, .. }
            | Packet::InformAndActivate { leader: next, .. } => match Some(*next) == leader {
                true => Reason::NewRole,
                false => Reason::Reconfiguration,
            },
            _ => Reason::Other,
        },
        Input::LinkDown(_) => Reason::Disconnected,
        Input::Tick => Reason::Silence,
        Input::DiskBlocked(_) | Input::DiskOverrun => Reason::Disk,
        _ => Reason::Other,
    }
}

impl Roles {
    pub(super) fn end_role(&mut self, cx: &mut Context<'_>, leave: Leave, reason: Reason) {
        if let Some(master) = self.observer_master.take() {
            master.close(cx.effects);
        }
        match leave {
            Leave::Look(cause, why) => {
                cx.effects.push(Effect::Left(cause));
                self.leave(cx, reason);
                self.look(cx, why);
            }
            Leave::Resign(why) => {
                let was_blocked = matches!(&self.current, Role::Leading(it) if it.resigns_for_disk);
                let (reason, cause, why) = match was_blocked || cx.core.disk_blocked {
                    true => (Reason::Disk, LeaveCause::Disk, format!("bad disk: {why}")),
                    false => (Reason::HandOver, LeaveCause::HandOver, why),
                };
                cx.effects.push(Effect::Left(cause));
                self.leave(cx, reason);
                let until = cx.now.after(cx.core.timing.resign_ms);
                self.start_election(cx, why, Some(until));
            }
            Leave::Halt(why) => {
                self.current = Role::Halted;
                cx.effects.push(Effect::Halt(why));
            }
        }
    }

    /// Closes the connections of the current role and records how it went. An election must follow.
    fn leave(&self, cx: &mut Context<'_>, reason: Reason) {
        // For a while, do not vote for the leader we are leaving. That includes this server if it
        // led without gaining a quorum.
        let leader = self
            .leader(cx.core)
            .filter(|leader| *leader != cx.core.my_id || !self.is_serving());
        match &self.current {
            Role::Leading(leader) => leader.close(cx, reason),
            Role::Following(learner) | Role::Observing(learner) => learner.close(cx.effects),
            Role::Calling(call) => call.close(cx),
            Role::Looking(_) | Role::Settling | Role::Halted => {}
        }
        let mut avoid_ms = cx.core.timing.avoid_ms;
        if self.is_serving() {
            cx.effects.push(Effect::LeaderLost(reason));
            cx.core.elections.setbacks = 0;
            cx.core.has_served = true;
            cx.core.elections.slow_attempts = 0;
        } else {
            // The others do not try it at the same time. If each avoided it for less time than it
            // tries, they might never agree on another.
            if matches!(&self.current, Role::Following(l) | Role::Observing(l) if l.is_calling()) {
                avoid_ms = avoid_ms.max(2 * cx.core.connect_ms());
            }
            cx.core.elections.setbacks = cx.core.elections.setbacks.saturating_add(1);
            cx.core.elections.slow_attempts = cx.core.elections.slow_attempts.saturating_add(1);
        }
        // An observer master that hangs still has its connections.
        let hanging = self.observer_master().filter(|_| reason == Reason::Silence);
        // So does a leader that hangs, and its silence looks like the master's.
        let until = cx.now.after(cx.core.timing.sync_ms());
        cx.core.elections.last_leader = leader.map(|id| (id, until)).filter(|_| hanging.is_some());
        if let Some(leader) = hanging.or(leader) {
            let until = cx.core.elections.avoided.entry(leader).or_default();
            *until = cx.now.after(avoid_ms).max(*until);
        }
        #[cfg(feature = "mutants")]
        {
            if mutant!(Zk4712) && !matches!(self.current, Role::Leading(_)) {
                cx.core.history.forget_unflushed();
            }
        }
    }

    pub(super) fn look(&mut self, cx: &mut Context<'_>, why: String) {
        self.start_election(cx, why, None);
    }

    /// Looks for a leader. A server that has resigned is not a candidate before `abstain_until`.
    pub(super) fn start_election(
        &mut self,
        cx: &mut Context<'_>,
        why: String,
        abstain_until: Option<Time>,
    ) {
        if self.is_serving() {
            cx.effects.push(Notice::StopServing);
        }
        self.announce(cx, PeerState::Looking, None, why);
        // A process that has run on while it was replaced must not take the seat back whenever its
        // successor is away.
        if std::mem::take(&mut cx.core.identities.is_superseded) && cx.core.has_served {
            self.current = Role::Halted;
            return cx.effects.push(Effect::Superseded);
        }
        if cx.core.waits_for_log() {
            self.current = Role::Settling;
            return;
        }
        if cx.core.is_site() {
            self.current = Role::Calling(Call::new(cx.now, cx.core));
            return;
        }
        let (election, elected) = Election::start(cx, abstain_until);
        self.current = Role::Looking(election);
        self.start_role(cx, elected);
    }

    pub(super) fn announce(
        &self,
        cx: &mut Context<'_>,
        state: PeerState,
        leader: Option<ServerId>,
        why: String,
    ) {
        cx.effects.push(Effect::RoleChanged(RoleInfo {
            state,
            epoch: cx.core.epochs.current,
            leader,
            why,
        }));
    }
}
