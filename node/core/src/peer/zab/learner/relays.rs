//! An observer's choice among the observer masters.
//!
//! The followers get the observers in turn, by the order of their ids. So each observer has its own follower without asking
//! anybody. If that one does not take it, it tries the others, and then the leader. Later it moves to its own. That disconnects
//! its clients, so it first asks on a second connection if it would be taken.

use super::Learner;
use crate::peer::cause::LeaveCause;
use crate::peer::effect::{Effect, Effects, Leave, LinkId};
use crate::peer::local::{Context, Local};
use crate::proto::quorum::Packet;
use crate::zxid::{ServerId, Time};

/// The search for a follower to learn from.
#[derive(Debug)]
pub(super) struct Search {
    /// The time of the first call.
    since: Time,
    /// The number of calls that went to the followers in turn.
    turns: usize,
    /// The second connection, and the follower at its other end.
    probe: Option<(LinkId, ServerId)>,
    /// When to look for a better server next.
    pub(super) probe_at: Time,
}

impl Search {
    pub(super) fn new(since: Time, local: &Local) -> Self {
        let probe_at = match local.options.has_relays && local.only_observes() {
            true if local.is_whole() => since.after(local.timing.init_ms()),
            true => since.after(local.timing.beat_ms()),
            false => Time(u64::MAX),
        };
        Self {
            since,
            turns: 0,
            probe: None,
            probe_at,
        }
    }

    /// The follower to call now; `None` for the leader. That also gets every second attempt after a setback, because it may need this
    /// server's promise.
    pub(super) fn choose(
        &mut self,
        now: Time,
        local: &Local,
        leader: ServerId,
    ) -> Option<ServerId> {
        let search_ms = local.timing.connect_ms;
        if !may_use_relay(local) || local.setbacks % 2 == 1 || self.since.after(search_ms) <= now {
            return None;
        }
        let (all, rank) = (followers(local, leader), rank(local));
        let is_up = |id: &ServerId| local.links.get(id) != Some(&false) && !local.avoids(now, *id);
        let up: Vec<_> = all.iter().copied().filter(is_up).collect();
        // Right after an election, its own follower may need a moment until it serves.
        if self.since.after(search_ms / 2) <= now {
            self.turns += 1;
            return in_turn(&up, rank + self.turns);
        }
        Some(in_turn(&all, rank)?)
            .filter(is_up)
            .or_else(|| in_turn(&up, rank / all.len()))
    }

    pub(super) fn probed_by(&self, link: LinkId) -> Option<ServerId> {
        self.probe
            .filter(|(own, _)| *own == link)
            .map(|(_, follower)| follower)
    }

    pub(super) fn close(&self, effects: &mut Effects) {
        effects.extend(self.probe.map(|(link, _)| Effect::CloseLink(link)));
    }
}

impl Learner {
    /// Calls a follower that would be better than the present server, if there is one.
    pub(super) fn probe(&mut self, cx: &mut Context<'_>, new_link: LinkId) {
        self.search.close(cx.effects);
        self.search.probe = None;
        if !self.is_broadcasting() || !may_use_relay(cx.local) {
            self.search.probe_at = cx.now.after(cx.local.timing.beat_ms());
            return;
        }
        self.search.probe_at = cx.now.after(cx.local.timing.init_ms());
        // Any follower is better than the leader.
        let turn = self.relay.map_or(self.search.turns, |_| 0);
        self.search.turns += 1;
        let better = in_turn(&followers(cx.local, self.leader), rank(cx.local) + turn);
        if let Some(follower) = better.filter(|it| Some(*it) != self.relay) {
            let link = new_link.relayed();
            self.search.probe = Some((link, follower));
            cx.effects.push(Effect::Dial {
                leader: follower,
                link,
            });
        }
    }

    /// Handles a packet on another connection than the one that this server learns from.
    pub(super) fn other_packet(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: &Packet,
    ) -> Result<(), Leave> {
        match (self.search.probed_by(link), packet) {
            (Some(follower), Packet::LeaderInfo { epoch, .. }) if *epoch >= self.epoch => {
                // An observer opens its election connections only in an election, so what it knows of this one is outdated.
                cx.local.links.retain(|id, is_up| *id != follower || *is_up);
                Err(Leave::Look(
                    LeaveCause::NewRole,
                    format!("moves to observer master {follower}"),
                ))
            }
            _ => Ok(()),
        }
    }
}

/// True if a follower can stand in for the leader. Only the leader can confirm a history, or give a server its vote.
pub(super) fn may_use_relay(local: &Local) -> bool {
    local.options.has_relays && local.only_observes() && local.is_whole()
}

/// How long a server waits before it calls again. Observers spread evenly over the configured delay.
pub(super) fn delay_ms(local: &Local) -> u64 {
    let config = local.configs.committed();
    let observers = config.members().count() - config.voters().count();
    match local.has_served && local.only_observes() && !local.configs.is_voter(local.my_id) {
        true => local.options.observer_delay_ms * (rank(local) as u64 + 1) / (observers as u64 + 1),
        false => 0,
    }
}

fn followers(local: &Local, leader: ServerId) -> Vec<ServerId> {
    local
        .configs
        .committed()
        .voters()
        .filter(|id| *id != leader)
        .collect()
}

/// The number of observers with a lower id.
fn rank(local: &Local) -> usize {
    let config = local.configs.committed();
    config
        .members()
        .filter(|(id, _)| *id < local.my_id && !config.is_voter(*id))
        .count()
}

fn in_turn(servers: &[ServerId], turn: usize) -> Option<ServerId> {
    Some(servers[turn.checked_rem(servers.len())?])
}
