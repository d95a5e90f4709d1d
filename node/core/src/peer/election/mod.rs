//! Fast leader election (docs/internals/protocol.md §3.2–§3.5). Each server votes, and switches to
//! any better vote that it hears of, until a quorum has the same vote.
//!
//! The messages are Apache's, but two changes make it faster. When every reachable voter has the
//! same vote, nothing better can come, and the election ends at once. And a server that hears a
//! vote from one that cannot know its own answers immediately, instead of waiting for the next
//! resend.
//!
//! More rules make it end when some servers cannot reach each other. Votes are passed on, so a
//! server may hear of candidates that it could not follow. It votes only for servers it has a
//! connection to, and for no leader that it has just lost. And it gives up a candidate that has no
//! quorum, once votes have stopped changing, for another that has votes (`bans`). A server that
//! reaches no quorum does not stand. All rules are local: the other servers need not share them.

use std::collections::{BTreeMap, BTreeSet};

use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::Effect;
use crate::proto::election::{Notification, PeerState};
use crate::zxid::{ServerId, Time};

mod bans;
mod barred;
pub mod vote;

use vote::Vote;

/// The last vote heard from a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Heard {
    vote: Vote,
    round: i64,
    state: PeerState,
    versioned: bool,
}

/// The result of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Elected {
    pub(crate) vote: Vote,
    pub(crate) round: i64,
}

/// An election in which this server takes part.
#[derive(Debug)]
pub(crate) struct Election {
    round: i64,
    /// This server's vote until it hears of a better one.
    own: Vote,
    proposal: Vote,
    /// Votes of this round.
    received: BTreeMap<ServerId, Heard>,
    /// Votes of servers that already have a leader.
    settled: BTreeMap<ServerId, Heard>,
    resend_at: Time,
    resend_ms: u64,
    /// When the election ends, unless a better vote comes first. Set once a quorum agrees.
    decide_at: Option<Time>,
    /// Until this time, this server does not stand for election.
    abstain_until: Option<Time>,
    /// Nor does it before this time, while it reaches the voter that the last leader has handed
    /// over to.
    successor: Option<(ServerId, Time)>,
    /// By this time, connections to the others have come up if they can.
    connected_by: Time,
    /// True if this server reaches no quorum of servers that may vote. It does not stand for
    /// election then, because it would only take votes from others.
    is_cut_off: bool,
    /// Other servers that do not stand for election in this round.
    withdrawn: BTreeSet<ServerId>,
    /// When a known vote of this round last changed.
    quiet_since: Time,
    /// Candidates that got no quorum, each with the time until which this server does not vote for
    /// it.
    given_up: BTreeMap<ServerId, Time>,
    /// How often this server has given up a candidate.
    changes_of_mind: u32,
    /// The last answer to each server without a vote, and until when it need not be repeated.
    answered: BTreeMap<ServerId, (Time, Vote, i64)>,
}

impl Election {
    /// Starts the next round. Until `abstain_until`, this server is no candidate: it votes for
    /// nobody, with its own history, and so accepts only candidates that have at least the same
    /// history.
    pub(crate) fn start(
        cx: &mut Context<'_>,
        abstain_until: Option<Time>,
    ) -> (Self, Option<Elected>) {
        cx.core.elections.round += 1;
        let mut election = Self {
            round: cx.core.elections.round,
            own: Vote::NONE,
            proposal: Vote::NONE,
            received: BTreeMap::new(),
            settled: BTreeMap::new(),
            resend_at: cx.now.after(cx.core.timing.resend_min_ms),
            resend_ms: cx.core.timing.resend_min_ms,
            decide_at: None,
            abstain_until,
            successor: cx.core.elections.successor.take(),
            connected_by: cx.now.after(cx.core.timing.connect_ms),
            is_cut_off: false,
            withdrawn: BTreeSet::new(),
            quiet_since: cx.now,
            given_up: BTreeMap::new(),
            changes_of_mind: 0,
            answered: BTreeMap::new(),
        };
        cx.core.loss.positions.clear();
        cx.core.begin_if_all_are_heard(cx.now, cx.effects);
        cx.core.explain_not_voting(cx.effects);
        election.own = election.own_vote(cx.core);
        election.proposal = election.own;
        election.send_vote_to_all(cx);
        let elected = election.decide(cx.now, cx.core);
        (election, elected)
    }

    fn own_vote(&self, core: &PeerCore) -> Vote {
        if core.is_barred() {
            return core.vote_while_barred();
        }
        if core.only_observes() {
            return Vote::NONE;
        }
        let abstains = self.abstain_until.is_some() || self.successor.is_some();
        let stands = core.may_stand() && !abstains && !self.is_cut_off;
        Vote {
            peer_epoch: core.epochs.current,
            zxid: core.history.last(),
            leader: if stands { core.my_id } else { Vote::NOBODY },
        }
    }

    pub(crate) fn next_deadline(&self, now: Time, core: &PeerCore) -> Time {
        [
            self.decide_at,
            self.abstain_until,
            self.successor.map(|(_, until)| until),
            self.bans_change_at(now, core),
        ]
        .into_iter()
        .flatten()
        .fold(self.resend_at, Time::min)
    }

    /// This process was suspended. Restarts the waiting times, so that messages which arrived
    /// meanwhile are read before anything is decided.
    pub(crate) fn extend_deadlines(&mut self, now: Time, core: &PeerCore) {
        self.quiet_since = now;
        if let Some(at) = &mut self.decide_at {
            *at = now.after(core.timing.finalize_wait_ms);
        }
    }

    pub(crate) fn proposal(&self) -> Vote {
        self.proposal
    }

    pub(crate) fn tick(&mut self, cx: &mut Context<'_>) -> Option<Elected> {
        if self.decide_at.is_some_and(|at| at <= cx.now) {
            return Some(self.elected());
        }
        if self.abstain_until.is_some_and(|at| at <= cx.now) {
            self.abstain_until = None;
        }
        self.begin_if_all_are_heard(cx);
        self.update_bans(cx.now, cx.core);
        self.reconsider(cx);
        if self.resend_at <= cx.now {
            self.send_vote_to_all(cx);
            // Servers that have a leader say nothing unless they are asked.
            let longest = if cx.core.only_observes() || !self.settled.is_empty() {
                cx.core.timing.ask_max_ms.min(cx.core.timing.resend_max_ms)
            } else {
                cx.core.timing.resend_max_ms
            };
            self.resend_ms = (self.resend_ms * 2).min(longest);
            self.resend_at = cx.now.after(self.resend_ms);
        }
        self.decide(cx.now, cx.core)
    }

    /// Handles a connection that came up or broke.
    pub(crate) fn link(
        &mut self,
        cx: &mut Context<'_>,
        peer: ServerId,
        up: bool,
    ) -> Option<Elected> {
        if up {
            self.quiet_since = cx.now;
            self.start_over(cx.now, cx.core);
        }
        let voted = self.reconsider(cx);
        if up && cx.core.configs.is_voter(peer) && !voted {
            self.send_vote(cx, peer);
        }
        self.decide(cx.now, cx.core)
    }

    /// Handles a voter's message. `is_first` is true for the first one on a connection, which may
    /// be old.
    pub(crate) fn notification(
        &mut self,
        cx: &mut Context<'_>,
        (from, is_first): (ServerId, bool),
        n: &Notification,
    ) -> Option<Elected> {
        let heard = Heard {
            vote: n.into(),
            round: n.round,
            state: n.state,
            versioned: n.version > 0,
        };
        let word = cx.core.note_history(from, n, is_first);
        cx.core.note_position(from, n, is_first);
        cx.core.note_older_leader(cx.now, n);
        match n.state {
            PeerState::Looking if cx.core.is_barred() => self.hear_while_barred(cx, from, word),
            PeerState::Looking => self.hear_looking(cx, from, heard),
            PeerState::Observing => None,
            PeerState::Following | PeerState::Leading if !cx.core.configs.is_voter(n.leader) => {
                None
            }
            PeerState::Leading if cx.core.is_ahead_of(n) => {
                if cx.core.is_whole() && cx.core.is_overruled_by(cx.now, n, cx.effects) {
                    self.own = self.own_vote(cx.core);
                    self.proposal = self.own;
                    // Nobody is elected by a vote for nobody.
                    self.decide_at = None;
                    self.send_vote_to_all(cx);
                }
                None
            }
            PeerState::Leading if cx.core.outlives_source(n) => {
                cx.core
                    .explain_older_source(n.leader, n.peer_epoch, cx.effects);
                None
            }
            // The next resend asks it again.
            PeerState::Leading if cx.core.doubts(cx.now, from, n.peer_epoch) => None,
            PeerState::Leading if cx.core.leads_with_too_little(n) => None,
            PeerState::Leading if cx.core.has_just_refused(cx.now, from) => None,
            PeerState::Following | PeerState::Leading => self.hear_settled(cx, from, heard),
        }
    }

    fn hear_looking(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        heard: Heard,
    ) -> Option<Elected> {
        // A server that does not stand for election has no candidate, but it must hear of ours.
        let candidate = cx.core.configs.is_voter(heard.vote.leader) && heard.vote.zxid.0 != -1;
        if heard.round < self.round {
            // A voter answers every server without a vote, so if we answered too, that would never
            // end.
            if !cx.core.only_observes() || mutant!(VotesForEver) {
                self.send_vote(cx, from);
            }
            return None;
        }
        let old = self.received.get(&from).copied();
        if old.is_none_or(|old| (old.vote, old.round) != (heard.vote, heard.round)) {
            self.quiet_since = cx.now;
        }
        let is_later = heard.round > self.round;
        if is_later {
            self.round = heard.round;
            cx.core.elections.round = heard.round;
            self.received.clear();
            self.given_up.clear();
            self.withdrawn.clear();
            self.proposal = self.own;
        }
        if heard.vote.leader == Vote::NOBODY {
            self.withdrawn.insert(from);
        } else if heard.vote.leader == from {
            self.withdrawn.remove(&from);
        }
        if candidate || heard.vote.leader == Vote::NOBODY {
            self.received.insert(from, heard);
        }
        self.note_change(cx, old.map(|old| old.vote), heard.vote);
        let voted = self.reconsider(cx);
        if is_later && !voted {
            self.send_vote_to_all(cx);
        } else if !voted
            && old.is_none_or(|old| old.vote != heard.vote && heard.vote < self.proposal)
        {
            self.send_vote(cx, from);
        }
        self.decide(cx.now, cx.core)
    }

    /// Switches to the best vote that this server may give, and sends it to all. Returns true if
    /// the vote changed.
    fn reconsider(&mut self, cx: &mut Context<'_>) -> bool {
        self.successor
            .take_if(|(id, until)| *until <= cx.now || !cx.core.reaches(*id));
        if cx.core.is_barred() {
            return false;
        }
        let may_vote = |id| cx.core.reaches(id) && !cx.core.has_lost_its_vote(id);
        self.is_cut_off = self.connected_by <= cx.now && !cx.core.configs.is_quorum(may_vote);
        self.own = self.own_vote(cx.core);
        self.unban_winners(cx.core);
        let mut best = self.best(cx.now, cx.core);
        // Keep our vote even if the server we heard it from has changed its own.
        if self.may_elect(cx.now, cx.core, self.proposal) {
            best = best.max(self.proposal);
        }
        if best == self.proposal {
            return false;
        }
        self.proposal = best;
        self.quiet_since = cx.now;
        self.decide_at = None;
        self.send_vote_to_all(cx);
        true
    }

    fn best(&self, now: Time, core: &PeerCore) -> Vote {
        let heard = self.others().map(|(_, vote)| vote);
        heard
            .chain([self.own])
            .filter(|vote| self.may_elect(now, core, *vote))
            .max()
            .unwrap_or(self.own)
    }

    /// The votes of others in this round. They include servers that have elected a leader already:
    /// those may need this server's vote to continue.
    fn others(&self) -> impl Iterator<Item = (ServerId, Vote)> {
        self.received.iter().map(|(id, heard)| (*id, heard.vote))
    }

    /// True if this server may give this vote. No other function judges candidates.
    fn may_elect(&self, now: Time, core: &PeerCore, vote: Vote) -> bool {
        let id = vote.leader;
        if self.given_up.contains_key(&id)
            || core.avoids(now, id)
            || self.has_withdrawn(core, id)
            || self.is_stranger_to(core, vote)
        {
            return false;
        }
        vote == self.own
            || core.configs.last_seen().may_lead(id)
                && (vote.peer_epoch, vote.zxid) >= (self.own.peer_epoch, self.own.zxid)
                && vote.position() >= core.floor()
                && core.reaches(id)
                && !core.is_outsider(id)
    }

    /// See [`PeerCore::is_stranger_to`]. No server votes for a shorter history than its own.
    fn is_stranger_to(&self, core: &PeerCore, vote: Vote) -> bool {
        let history = |vote: Vote| (vote.peer_epoch, vote.zxid);
        let has_no_more = |heard: &Heard| history(heard.vote) <= history(vote);
        core.is_stranger_to(vote, |id| {
            id == vote.leader || self.received.get(&id).is_some_and(has_no_more)
        })
    }

    /// True if the reachable servers with this vote and this server form a quorum.
    fn has_quorum(&self, core: &PeerCore, vote: Vote) -> bool {
        let votes = |id: ServerId| self.received.get(&id).is_some_and(|v| v.vote == vote);
        core.configs
            .is_quorum(|id| id == core.my_id || (votes(id) && core.reaches(id)))
    }

    /// Handles the vote of a server that has a leader. Joins that leader if a quorum follows it and
    /// it confirms that it leads.
    fn hear_settled(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        heard: Heard,
    ) -> Option<Elected> {
        let (now, core) = (cx.now, &mut *cx.core);
        if heard.round == self.round {
            self.received.insert(from, heard);
            let mut votes = self.received.clone();
            votes.insert(core.my_id, self.own_heard());
            let agrees = |id: ServerId| votes.get(&id).is_some_and(|v| agree_in_round(v, &heard));
            let has_won =
                self.suffices(core, &heard, agrees) || self.has_backed(now, core, heard.vote);
            if has_won && self.leader_confirms(core, &votes, &heard) {
                return Some(Elected {
                    vote: heard.vote,
                    round: heard.round,
                });
            }
        }
        self.settled.insert(from, heard);
        let agrees = |id: ServerId| {
            self.settled
                .get(&id)
                .is_some_and(|v| agree_settled(v, &heard))
        };
        if self.suffices(core, &heard, agrees) && self.leader_confirms(core, &self.settled, &heard)
        {
            self.round = heard.round;
            core.elections.round = heard.round;
            return Some(Elected {
                vote: heard.vote,
                round: heard.round,
            });
        }
        None
    }

    /// True if another server has had this one's vote in this round. If it says that it leads, it
    /// has counted a quorum, which this server may be unable to see. For example, servers 1 and 2
    /// of five have elected server 3, but do not reach each other.
    ///
    /// A vote counts here only after a while. Until then, this server may still hear of a leader
    /// that is established.
    fn has_backed(&self, now: Time, core: &PeerCore, vote: Vote) -> bool {
        let is_quiet = self.quiet_since.after(core.timing.give_up_ms) <= now;
        let had_vote =
            vote == self.proposal && is_quiet || self.given_up.contains_key(&vote.leader);
        had_vote && vote.leader != core.my_id && !core.only_observes()
    }

    /// True if enough servers agree to join their leader. This one counts, because the leader may
    /// lack only its vote.
    fn suffices(&self, core: &PeerCore, heard: &Heard, agrees: impl Fn(ServerId) -> bool) -> bool {
        if heard.vote.leader == core.my_id {
            core.configs.is_quorum(agrees)
        } else {
            let counts = core.is_whole() && !self.is_stranger_to(core, heard.vote);
            let votes = |id| id == core.my_id && counts || agrees(id);
            core.configs.has_followers(votes)
        }
    }

    fn leader_confirms(
        &self,
        core: &PeerCore,
        votes: &BTreeMap<ServerId, Heard>,
        heard: &Heard,
    ) -> bool {
        let leader = heard.vote.leader;
        if leader == core.my_id {
            return heard.round == self.round && core.may_stand() && self.abstain_until.is_none();
        }
        core.reaches(leader)
            && votes
                .get(&leader)
                .is_some_and(|v| v.state == PeerState::Leading)
    }

    fn own_heard(&self) -> Heard {
        Heard {
            vote: self.proposal,
            round: self.round,
            state: PeerState::Looking,
            versioned: true,
        }
    }

    fn elected(&self) -> Elected {
        Elected {
            vote: self.proposal,
            round: self.round,
        }
    }

    /// Ends the election if a quorum has the same vote as this server: at once if every reachable
    /// voter has it, otherwise after a wait.
    fn decide(&mut self, now: Time, core: &PeerCore) -> Option<Elected> {
        // Do not count unreachable servers: they cannot join this server under the same leader.
        let agrees = |id: ServerId| {
            let votes = |v: &Heard| {
                v.vote == self.proposal && (v.state != PeerState::Looking || v.round == self.round)
            };
            id == core.my_id || (self.received.get(&id).is_some_and(votes) && core.reaches(id))
        };
        if core.is_barred()
            || self.proposal.leader == Vote::NOBODY
            || !core.configs.is_quorum(agrees)
        {
            self.decide_at = None;
            return None;
        }
        // Wait neither for unreachable servers nor for a leader that was just lost.
        let is_out = |id: &ServerId| {
            let is_down = core.elections.links.get(id) == Some(&false);
            is_down || core.avoids(now, *id) || core.is_outsider(*id)
        };
        if core
            .configs
            .voters()
            .into_iter()
            .all(|id| agrees(id) || is_out(&id))
        {
            return Some(self.elected());
        }
        self.decide_at
            .get_or_insert(now.after(core.timing.finalize_wait_ms));
        None
    }

    /// Answers a server without a vote, but does not repeat an answer given a moment ago. Apache's
    /// servers answer each vote from an earlier round at once, so the exchange would never stop.
    /// The other server asks again when its resend interval is over.
    pub(crate) fn answer(&mut self, cx: &mut Context<'_>, to: ServerId) {
        self.answered.retain(|_, (until, ..)| cx.now < *until);
        let reply = (self.proposal, self.round);
        let again = cx.now.after(cx.core.timing.resend_min_ms / 2);
        let last = self.answered.get(&to);
        let knows =
            last.is_some_and(|(until, vote, round)| cx.now < *until && (*vote, *round) == reply);
        if !knows || mutant!(VotesForEver) {
            self.answered.insert(to, (again, reply.0, reply.1));
            self.send_vote(cx, to);
        }
    }

    /// Sends this server's vote to one server.
    pub(crate) fn send_vote(&self, cx: &mut Context<'_>, to: ServerId) {
        if to != cx.core.my_id {
            let notification =
                cx.core
                    .notification(to, PeerState::Looking, self.round, self.proposal);
            cx.effects.push(Effect::Notify { to, notification });
        }
    }

    fn send_vote_to_all(&self, cx: &mut Context<'_>) {
        for id in cx.core.configs.voters() {
            self.send_vote(cx, id);
        }
    }
}

/// True if a vote of this round supports the vote of a server that has a leader. Between two
/// servers that have one, only the leaders are compared.
fn agree_in_round(counted: &Heard, heard: &Heard) -> bool {
    if counted.state == PeerState::Looking {
        return counted.vote == heard.vote && counted.round == heard.round;
    }
    counted.vote.leader == heard.vote.leader
}

/// True if two servers that have a leader have the same one.
fn agree_settled(a: &Heard, b: &Heard) -> bool {
    a.vote.leader == b.vote.leader
        && (a.versioned != b.versioned || a.vote.peer_epoch == b.vote.peer_epoch)
}
