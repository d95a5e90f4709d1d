//! An observer's choice among the observer masters.
//!
//! Each observer has its own master without asking anybody: see [`own_master`]. If that one does
//! not take it, it tries the followers, and then the leader. Later it moves to its own, and it
//! moves away from one behind which it is late (`core/lag`). Its clients wait during a move, so it
//! first asks on a second connection if it would be taken.
//!
//! The lag may be the fault of its own link, and a move would then only add a catch-up over that
//! link. So it asks its present master in the same way, just before it gets late. A master takes
//! callers only while another of its observers keeps up.
//!
//! An empty observer gets the tree from a master, too, but does not serve there. Only the leader
//! can confirm that a history is whole, so it goes on to the leader, which has no more to send than
//! the last few writes.

use super::Learner;
use crate::peer::cause::LeaveCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effect, Effects, Leave, LinkId};
use crate::proto::quorum::Packet;
use crate::zxid::{ServerId, Time, Zxid};

/// The search for a master to learn from.
#[derive(Debug)]
pub(super) struct Search {
    /// The time of the first call.
    since: Time,
    /// The number of calls that went to the followers in turn.
    turns: usize,
    /// True until an observer that has begun empty has a master's tree.
    pub(super) wants_tree: bool,
    /// The second connection, and the server at its other end.
    probe: Option<(LinkId, ServerId)>,
    /// When to look for a better server next.
    probe_at: Time,
    /// The same while it is late.
    flee_at: Time,
    /// True if the last probe went to its present master, and that has not taken it.
    blames_master: bool,
    /// The master that was slow when the last probe left. The lag comes and goes with each packet,
    /// so it may look fine when the answer arrives.
    flees_from: Option<ServerId>,
}

impl Search {
    pub(super) fn new(since: Time, core: &PeerCore) -> Self {
        let has_masters = core.options.has_masters() && core.only_observes();
        let probe_at = match has_masters {
            true if core.is_whole() => since.after(core.timing.init_ms()),
            true => since.after(core.timing.beat_ms()),
            false => Time(u64::MAX),
        };
        let is_empty = !core.is_whole() && core.history.last() == Zxid::ZERO;
        Self {
            since,
            turns: 0,
            // A standby checks its source, which takes the leader's word.
            wants_tree: has_masters && is_empty && !core.is_standby(),
            probe: None,
            probe_at,
            flee_at: since,
            blames_master: false,
            flees_from: None,
        }
    }

    /// The master to call now; `None` for the leader. That also gets every second attempt after a
    /// setback, because it may need this server's promise.
    pub(super) fn choose(
        &mut self,
        now: Time,
        core: &PeerCore,
        leader: ServerId,
    ) -> Option<ServerId> {
        let search_ms = core.timing.connect_ms;
        let wants_master = may_use_master(core) && (self.wants_tree || prefers_master(core));
        if !wants_master || core.elections.setbacks % 2 == 1 || self.since.after(search_ms) <= now {
            return None;
        }
        let (all, place) = (followers(core, leader), place(core));
        let is_up = |id: &ServerId| {
            core.elections.links.get(id) != Some(&false)
                && !core.avoids(now, *id)
                && core
                    .elections
                    .last_leader
                    .is_none_or(|(it, until)| it != *id || until <= now)
                && !core.lag.avoids(now, *id)
        };
        let up: Vec<_> = all.iter().copied().filter(is_up).collect();
        // Right after an election, its own master may need a moment until it serves.
        if self.since.after(search_ms / 2) <= now {
            return self.next_of(core, &up);
        }
        let own = own_master(core, leader);
        if own == leader && !self.wants_tree && core.elections.setbacks == 0 {
            return None;
        }
        Some(own)
            .filter(|id| *id != leader && is_up(id))
            .or_else(|| in_turn(&up, place.checked_div(all.len())?))
    }

    /// The next of these followers to try.
    fn next_of(&mut self, core: &PeerCore, followers: &[ServerId]) -> Option<ServerId> {
        self.turns += 1;
        in_turn(followers, place(core) + self.turns)
    }

    pub(super) fn probed_by(&self, link: LinkId) -> Option<ServerId> {
        self.probe
            .filter(|(own, _)| *own == link)
            .map(|(_, master)| master)
    }

    pub(super) fn close(&self, effects: &mut Effects) {
        effects.extend(self.probe.map(|(link, _)| Effect::CloseLink(link)));
    }
}

impl Learner {
    /// The time for the next [`probe`](Self::probe).
    pub(super) fn probe_at(&self, core: &PeerCore) -> Time {
        let flee_at = self.doubts_from(core).max(self.search.flee_at);
        match self.master.is_some() && self.is_broadcasting() {
            true => flee_at.min(self.search.probe_at),
            false => self.search.probe_at,
        }
    }

    /// Calls a server that would be better than the present one, if there is one.
    pub(super) fn probe(&mut self, cx: &mut Context<'_>, new_link: LinkId) {
        self.search.close(cx.effects);
        self.search.probe = None;
        let has_doubts = self.is_broadcasting() && self.doubts_from(cx.core) <= cx.now;
        self.search.flees_from = self.master.filter(|_| has_doubts);
        let better = match self.search.flees_from {
            Some(slow) => self.way_out(cx, slow),
            None => self.way_back(cx),
        };
        let Some(better) = better else { return };
        let link = match better == self.leader {
            true => new_link,
            false => new_link.via_master(),
        };
        self.search.probe = Some((link, better));
        cx.effects.push(Effect::Dial {
            leader: better,
            link,
        });
    }

    /// The time from which it acts on its lag.
    fn doubts_from(&self, core: &PeerCore) -> Time {
        let earlier_ms = probe_ms(core) * u64::from(self.may_ask_master());
        Time(core.late_from().0.saturating_sub(earlier_ms))
    }

    /// Apache's master would drop the first connection for the second.
    fn may_ask_master(&self) -> bool {
        self.feature_level.is_extended()
    }

    /// The server to try in place of a slow master. That is the leader only if there is no other
    /// follower: writes that are too much for the followers' links would be too much for its own.
    fn way_out(&mut self, cx: &Context<'_>, slow: ServerId) -> Option<ServerId> {
        self.search.flee_at = cx.now.after(probe_ms(cx.core));
        self.search.probe_at = cx.now.after(cx.core.timing.init_ms());
        let is_proven = self.search.blames_master && cx.core.late_from() <= cx.now;
        self.search.blames_master = self.may_ask_master() && !is_proven;
        if self.search.blames_master {
            return Some(slow);
        }
        let mut others = followers(cx.core, self.leader);
        others.retain(|id| *id != slow);
        if others.is_empty() {
            return Some(self.leader);
        }
        others.retain(|id| !cx.core.lag.avoids(cx.now, *id));
        self.search.next_of(cx.core, &others)
    }

    /// The server to try if this one does not learn from its own master.
    fn way_back(&mut self, cx: &Context<'_>) -> Option<ServerId> {
        let core = &*cx.core;
        if !self.is_broadcasting() || !may_use_master(core) || !prefers_master(core) {
            self.search.probe_at = cx.now.after(core.timing.beat_ms());
            return None;
        }
        self.search.probe_at = cx.now.after(core.timing.init_ms());
        let own = own_master(core, self.leader);
        if own == self.master.unwrap_or(self.leader) {
            return None;
        }
        // Any follower is better than the leader, so every second probe from there goes to one of
        // them in turn.
        let turns = self.search.turns;
        self.search.turns += 1;
        let other = in_turn(&followers(core, self.leader), place(core) + turns / 2 + 1);
        let better = other
            .filter(|_| self.master.is_none() && turns % 2 == 1)
            .unwrap_or(own);
        // Only a move shows if a slow master has recovered, and the clients pay if it has not. That
        // is worth it to relieve the leader, but not to even out the followers.
        let is_suspect = match self.master {
            Some(_) => core.lag.suspects(better),
            None => core.lag.avoids(cx.now, better),
        };
        (!is_suspect).then_some(better)
    }

    /// Handles a packet on another connection than the one that this server learns from.
    pub(super) fn other_packet(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        packet: &Packet,
    ) -> Result<(), Leave> {
        match (self.search.probed_by(link), packet) {
            (Some(master), Packet::LeaderInfo { .. }) if Some(master) == self.master => {
                self.search.close(cx.effects);
                (self.search.probe, self.search.blames_master) = (None, false);
                Ok(())
            }
            (Some(better), Packet::LeaderInfo { epoch, .. }) if *epoch >= self.epoch => {
                // An observer opens its election connections only in an election, so what it knows
                // of this one is outdated.
                cx.core
                    .elections
                    .links
                    .retain(|id, is_up| *id != better || *is_up);
                if let Some(slow) = self.search.flees_from {
                    cx.core.note_slow_master(cx.now, slow);
                    let why = format!("it lags behind observer master {slow}, and tries another");
                    return Err(Leave::Look(LeaveCause::Slow, why));
                }
                let why = match better == self.leader {
                    true => "moves to the leader, to be its zone's observer master".into(),
                    false => format!("moves to observer master {better}"),
                };
                Err(Leave::Look(LeaveCause::NewRole, why))
            }
            _ => Ok(()),
        }
    }

    /// Leaves an observer master if this server's tree differs. Only the leader compares trees, and
    /// orders a repair.
    pub(crate) fn leave_master_if_diverged(&self, core: &PeerCore) -> Result<(), Leave> {
        if self.master.is_some() && self.is_broadcasting() && core.has_mismatch() {
            let why = "its tree differs, so it asks the leader";
            return Err(Leave::look(LeaveCause::NewRole, why));
        }
        Ok(())
    }
}

/// The time for the answer to a probe of a late observer. It is under half of the time in which
/// that gets late. So when it first asks, a master that is slow for all knows that already.
fn probe_ms(core: &PeerCore) -> u64 {
    core.timing.late_ms() * 2 / 5
}

/// True if a master can stand in for the leader. Only the leader can give a server its vote.
pub(super) fn may_use_master(core: &PeerCore) -> bool {
    // A site has no choice among the servers.
    core.only_observes() && !core.configs.is_voter(core.my_id) && !core.is_site()
}

/// True if this observer is to serve behind a master.
fn prefers_master(core: &PeerCore) -> bool {
    let are_many = |least: usize| observers(core).count() >= least && !core.is_standby();
    let is_wanted = core.options.has_master_port || core.options.masters_from.is_some_and(are_many);
    is_wanted && core.is_whole() && !core.has_mismatch()
}

/// The server that this observer should learn from. The followers in its zone get the observers in
/// turn, by their [`place`].
///
/// Suppose voters 1, 2 and 3 have a zone each, and 3 leads. Its zone has no follower, and its
/// observers 6, 9 and 12 must neither burden the leader nor each fetch the writes from another
/// zone. So 6 learns from the leader, and 9 and 12 learn from 6.
fn own_master(core: &PeerCore, leader: ServerId) -> ServerId {
    let (all, place) = (followers(core, leader), place(core));
    let is_near = |id: &ServerId| core.near_servers.contains(id);
    let near: Vec<_> = all.iter().copied().filter(is_near).collect();
    let first_near = observers(core).find(is_near);
    let near_observer = first_near.map(|id| if id == core.my_id { leader } else { id });
    in_turn(&near, place)
        .or(near_observer)
        .or_else(|| in_turn(&all, place))
        .unwrap_or(leader)
}

/// How long a server waits before it calls again. Observers spread evenly over the configured
/// delay.
pub(super) fn delay_ms(core: &PeerCore) -> u64 {
    let observers = observers(core).count();
    match core.has_served && may_use_master(core) {
        true => core.options.observer_delay_ms * (rank(core) as u64 + 1) / (observers as u64 + 1),
        false => 0,
    }
}

fn followers(core: &PeerCore, leader: ServerId) -> Vec<ServerId> {
    core.configs
        .committed()
        .voters()
        .filter(|id| *id != leader)
        .collect()
}

fn observers(core: &PeerCore) -> impl Iterator<Item = ServerId> {
    let config = core.configs.committed();
    let ids = config.members().map(|(id, _)| id);
    ids.filter(|id| !config.is_voter(*id))
}

/// This observer's turn among the followers. It is its id, and not its rank, so that it stays when
/// other observers come and go.
fn place(core: &PeerCore) -> usize {
    core.my_id.0.unsigned_abs() as usize
}

/// The number of observers with a lower id.
fn rank(core: &PeerCore) -> usize {
    observers(core).filter(|id| *id < core.my_id).count()
}

fn in_turn(servers: &[ServerId], turn: usize) -> Option<ServerId> {
    Some(servers[turn.checked_rem(servers.len())?])
}
