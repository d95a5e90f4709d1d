//! Candidates that a server does not vote for, for a while: those that it has given up, and leaders
//! that it has lost.
//!
//! Without such bans, servers that do not all reach each other would insist on different candidates
//! for ever. Bans only delay votes. They never make a server vote for a history that is older than
//! its own.

use std::hash::BuildHasher;

use super::{Election, Vote};
use crate::hash::Seed;
use crate::peer::core::history_state::NO_HISTORY;
use crate::peer::core::{Context, PeerCore};
use crate::proto::election::PeerState;
use crate::zxid::{ServerId, Time};

impl Election {
    /// When the next ban begins or ends.
    pub(super) fn bans_change_at(&self, now: Time, core: &PeerCore) -> Option<Time> {
        let ends = self
            .given_up
            .values()
            .chain(core.elections.avoided.values());
        let others = [self.gives_up_at(now, core), self.stops_avoiding_at(core)];
        ends.copied().chain(others.into_iter().flatten()).min()
    }

    /// Begins and ends the bans that are due.
    pub(super) fn update_bans(&mut self, now: Time, core: &mut PeerCore) {
        self.expire_bans(now, core);
        if self.gives_up_at(now, core).is_some_and(|at| at <= now) {
            let until = now.after(self.ban_ms(now, core));
            self.given_up.insert(self.proposal.leader, until);
            self.changes_of_mind += 1;
        }
    }

    /// Shortens long bans and waits, because they were for the ensemble as it was.
    pub(super) fn start_over(&mut self, now: Time, core: &PeerCore) {
        self.changes_of_mind = 0;
        let soon = now.after(core.timing.avoid_ms);
        for until in self.given_up.values_mut() {
            *until = soon.min(*until);
        }
    }

    /// Adjusts the bans when another server changes its vote from `old` to `new`.
    ///
    /// If it returns to a candidate that this server has given up, both try that one again.
    /// Otherwise servers that all need each other would return in turn, and give up before the next
    /// one comes.
    pub(super) fn note_change(&mut self, cx: &Context<'_>, old: Option<Vote>, new: Vote) {
        if old < Some(new) {
            self.given_up.remove(&new.leader);
        }
        // A suspended server keeps its connections. Only its vote shows that it takes part again.
        let joins = old.is_none() && cx.core.configs.is_voter(new.leader) && new.zxid != NO_HISTORY;
        let withdraws = old != Some(new) && new.leader == Vote::NOBODY && new != Vote::NONE;
        if joins || withdraws {
            self.start_over(cx.now, cx.core);
        }
    }

    /// How long a candidate stays given up: long enough to try the next ones. After some changes
    /// this varies from server to server and from time to time, because servers that keep the same
    /// rhythm may miss each other for ever.
    fn ban_ms(&self, now: Time, core: &PeerCore) -> u64 {
        let ms = core.timing.avoid_ms * self.slowdown();
        let chance = Seed::default().hash_one((now.0, core.my_id.0));
        match self.slowdown() {
            1 => ms,
            _ => ms + chance % (2 * ms + 1),
        }
    }

    /// The factor for waits and bans. It doubles with every third candidate that this server gives
    /// up.
    fn slowdown(&self) -> u64 {
        1 << (self.changes_of_mind / 3).min(4)
    }

    /// True if a candidate has voted for nobody, and not for itself since. Votes for it may still
    /// go round among the others.
    pub(super) fn has_withdrawn(&self, core: &PeerCore, id: ServerId) -> bool {
        match self.received.get(&id) {
            Some(heard) => self.withdrawn.contains(&id) && heard.vote.leader != id,
            None => id == core.my_id && self.is_cut_off,
        }
    }

    /// When to try lost leaders again at the latest: all servers in reach are looking for a leader,
    /// and find no other one.
    fn stops_avoiding_at(&self, core: &PeerCore) -> Option<Time> {
        let looks = |id| {
            self.received
                .get(id)
                .is_some_and(|it| it.state == PeerState::Looking)
        };
        let all_look = self
            .settled
            .keys()
            .all(|id| looks(id) || !core.reaches(*id));
        (all_look && !core.elections.avoided.is_empty())
            .then(|| self.quiet_since.after(2 * core.timing.avoid_ms))
    }

    /// Lets expired bans lapse. That restarts the quiet period; otherwise two servers that had
    /// given each other up would keep swapping votes.
    fn expire_bans(&mut self, now: Time, core: &mut PeerCore) {
        let known = |e: &Self, l: &PeerCore| e.given_up.len() + l.elections.avoided.len();
        let before = known(self, core);
        if self.stops_avoiding_at(core).is_some_and(|at| at <= now) {
            core.elections.avoided.clear();
        }
        self.given_up.retain(|_, until| now < *until);
        core.elections.avoided.retain(|_, until| now < *until);
        if known(self, core) < before {
            self.quiet_since = now;
        }
    }

    /// Lifts the ban on a candidate that has reached a quorum after all. Otherwise two servers
    /// waiting for each other's vote would change theirs on every message.
    pub(super) fn unban_winners(&mut self, core: &PeerCore) {
        let others = self.others().map(|(_, vote)| vote);
        let with_quorum: Vec<ServerId> = others
            .filter(|vote| self.given_up.contains_key(&vote.leader))
            .filter(|vote| self.has_quorum(core, *vote))
            .map(|vote| vote.leader)
            .collect();
        for id in with_quorum {
            self.given_up.remove(&id);
        }
    }

    /// When to abandon our candidate: it has no quorum, votes have stopped changing, and there is
    /// another one to back. The server with the best candidate moves first; the rest wait three
    /// times as long, so that it can join them.
    ///
    /// After some changes, all wait longer. Otherwise they could go on giving up the same
    /// candidates in turn, and never back one at the same time.
    fn gives_up_at(&self, now: Time, core: &PeerCore) -> Option<Time> {
        if core.is_barred()
            || self.proposal.leader == Vote::NOBODY
            || self.has_quorum(core, self.proposal)
            || !self.has_alternative(now, core)
        {
            return None;
        }
        let is_first = |(from, vote)| vote <= self.proposal || !core.reaches(from);
        let waits = if self.others().all(is_first) { 1 } else { 3 };
        let ms = waits * self.slowdown() * core.timing.give_up_ms;
        Some(self.quiet_since.after(ms))
    }

    /// True if there is someone else to back: another candidate that has a vote, or this server
    /// itself if a peer insists on a candidate that we may not elect. That peer may not know yet,
    /// for example, that the better candidate has a vote.
    fn has_alternative(&self, now: Time, core: &PeerCore) -> bool {
        let id = self.proposal.leader;
        let is_other = |vote: Vote| ![id, Vote::NOBODY].contains(&vote.leader);
        let may_elect = |vote: Vote| is_other(vote) && self.may_elect(now, core, vote);
        let may_stand = may_elect(self.own);
        self.others()
            .any(|(_, vote)| may_elect(vote) || may_stand && is_other(vote))
    }
}
