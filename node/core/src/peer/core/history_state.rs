//! Decides if a server's own history is complete, so that the server may vote.
//!
//! A quorum can commit a transaction only because each member remembers what it acknowledged.
//! Suppose servers 1 and 2 have acknowledged a write that server 3 lacks, and server 1 loses its
//! disk. If it still voted, servers 1 and 3 could form a quorum that does not have the write. So a
//! server that has lost data takes part like an observer, until a leader that was elected without
//! its vote has sent it everything.
//!
//! A copy of a disk is no better, because the original may have gone on. If too few voters are
//! whole to elect a leader, see `beginning`.

use crate::peer::core::PeerCore;
use crate::peer::effect::{Effect, Effects};
use crate::peer::election::vote::Vote;
use crate::proto::election::{Notification, PeerState};
use crate::proto::identity::Identity;
use crate::proto::quorum::Proposal;
use crate::quorum::config::QuorumConfig;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The state of a server's own history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HistoryState {
    /// It has everything that it ever acknowledged. Only then does it vote.
    #[default]
    Whole,
    /// It is empty: the server is new, or has lost its data.
    Empty,
    /// Something that it acknowledged is missing.
    Lost,
    /// The files are a copy. They lack whatever the original has acknowledged since.
    Copied,
}

/// The state found on disk at startup.
#[derive(Clone, Debug, Default)]
pub struct Recovered {
    /// The last epoch that this server promised to follow.
    pub accepted_epoch: Epoch,
    /// The epoch of the history.
    pub current_epoch: Epoch,
    /// The end of the history. The tree is at the same zxid.
    pub last_zxid: Zxid,
    /// The latest transactions without a gap, up to `last_zxid`, for bringing learners up to date.
    pub recent: Vec<Proposal>,
    /// The last configuration in the history. It may not be committed.
    pub last_seen_config: Option<QuorumConfig>,
    /// Tells if this history is complete.
    pub history_state: HistoryState,
    /// The history is known to be committed up to here.
    pub committed: Zxid,
    /// Whose history it is.
    pub identity: Identity,
}

/// The news in a vote about its sender's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HistoryNews {
    /// It has none, which we did not know.
    Empty,
    /// It had none when it sent this, but the message may be old.
    PerhapsEmpty,
    /// Nothing new, or that it has one.
    NothingNew,
}

/// The statement of a server that does not lead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Word {
    /// The epoch of its history.
    epoch: Epoch,
    /// The leader that it follows.
    follows: Option<ServerId>,
    /// The version of its committed configuration.
    config: Zxid,
}

/// The zxid that Apache's servers send while they have no history. Such votes do not count.
pub(crate) const NO_HISTORY: Zxid = Zxid(-1);

impl PeerCore {
    /// True if the history is complete, so that this server may vote.
    pub(crate) fn is_whole(&self) -> bool {
        self.history_state == HistoryState::Whole
    }

    /// True if another voter has said on its current connection that it has lost its disk. An
    /// observer that is about to get a vote says the same, but it backs a candidate as soon as it
    /// hears of one.
    pub(crate) fn has_lost_its_vote(&self, id: ServerId) -> bool {
        self.loss.still_forgetful.contains(&id) && self.configs.committed().is_voter(id)
    }

    /// True if no leader relies on a promise that this server has forgotten, except perhaps
    /// `leader`, which it follows now.
    ///
    /// For example, server 1 has promised server 5 to follow epoch 2, and loses its disk. Server 4
    /// leads epoch 1. If server 1 acknowledged its writes, server 5 could still win with an epoch 2
    /// that lacks them. So server 1 waits until server 5 says that it neither leads nor has begun a
    /// later epoch, or for proof that it has not.
    ///
    /// A server that has lost its own disk, too, cannot say that. But then it wants to lead no
    /// more, and a quorum that still follows `leader` knows of no later epoch. A new ensemble often
    /// begins like that: with a quorum, and others that come a moment later.
    fn is_free(&self, leader: Option<ServerId>) -> bool {
        let voters = self.configs.voters();
        let forgets = |id: &ServerId| self.loss.forgetful.contains(id);
        let follows = |id| leader.is_some_and(|leader| self.follows(id, leader));
        let mut others = voters.iter().filter(|id| **id != self.my_id);
        others.all(|id| self.needs_no_promise(*id, leader) || forgets(id))
            && (!voters.iter().any(forgets) || self.configs.is_quorum(follows))
    }

    /// True if this voter is `leader`, or has said last that it follows it.
    fn follows(&self, id: ServerId, leader: ServerId) -> bool {
        let word = self.loss.not_leading.get(&id);
        id == leader || word.is_some_and(|word| word.follows == Some(leader))
    }

    /// True if this voter is `leader`, or has said that it neither leads nor has a later epoch. If
    /// it follows another leader, it may still begin that one's epoch, even if that leader is dead.
    ///
    /// It must also know that the last reconfiguration is committed. Otherwise it may still follow
    /// a candidate that the reconfiguration removed from the voters, and this server asks only
    /// voters.
    fn needs_no_promise(&self, id: ServerId, leader: Option<ServerId>) -> bool {
        let version = self.configs.committed().version;
        let is_bound = |word: &Word| {
            word.epoch <= self.epochs.current
                && (word.follows.is_none() || word.follows == leader)
                && (!self.was_reconfigured() || word.config >= version)
        };
        leader == Some(id) || self.loss.not_leading.get(&id).is_some_and(is_bound)
    }

    /// True if there may be former voters. One of them may have begun a later epoch, and may get a
    /// vote again.
    fn was_reconfigured(&self) -> bool {
        self.reconfig_enabled && self.configs.committed().version.counter() != 0
    }

    /// Notes what a server says about its role. `is_first` is true for the first message on a
    /// connection, which may be old.
    pub(crate) fn note_role(&mut self, from: ServerId, n: &Notification, is_first: bool) {
        // A server that has lost its own disk may have forgotten a later epoch.
        let forgets =
            n.state == PeerState::Observing || n.peer_epoch < Epoch(0) || n.zxid == NO_HISTORY;
        if is_first {
            return;
        }
        if forgets {
            self.loss.still_forgetful.insert(from);
            // The others may have followed it since they were asked.
            if self.loss.forgetful.insert(from) {
                self.loss.not_leading.clear();
            }
            return;
        }
        self.loss.forgetful.remove(&from);
        self.loss.still_forgetful.remove(&from);
        if n.state != PeerState::Leading {
            let config = match n.config == self.configs.text() {
                true => self.configs.committed().version,
                false => QuorumConfig::parse(&n.config).map_or(Zxid::ZERO, |c| c.version),
            };
            let word = Word {
                epoch: n.peer_epoch,
                follows: (n.state == PeerState::Following).then_some(n.leader),
                config,
            };
            self.loss.not_leading.insert(from, word);
        }
    }

    /// Asks the others for their roles if only those keep this server from voting.
    fn ask_for_roles(&mut self, now: Time, leader: ServerId, effects: &mut Effects) {
        let again = self.loss.asked_at.after(self.timing.resend_min_ms);
        if !self.loss.is_restored || self.is_whole() || now < again {
            return;
        }
        self.loss.asked_at = now;
        for to in self.configs.voters() {
            if to != self.my_id && self.reaches(to) && !self.needs_no_promise(to, Some(leader)) {
                let notification = self.notification(to, PeerState::Looking, 0, Vote::NONE);
                effects.push(Effect::Notify { to, notification });
            }
        }
    }

    /// True if this server has only what it wrote as a standalone server, and the candidate's
    /// ensemble has had a leader. The ensemble must not count on its vote: it may stand in for a
    /// lost server and never have been a member.
    ///
    /// A promise alone does not make it one. But the ensemble may have begun with this server's
    /// data, just before a crash. Then the candidate has that data, and nobody has anything of a
    /// later epoch. All standalone servers use the same zxids, so every other voter must confirm
    /// that: it has no vote, or it `has_no_more` than the candidate.
    pub(crate) fn is_stranger_to(
        &self,
        vote: Vote,
        has_no_more: impl Fn(ServerId) -> bool,
    ) -> bool {
        let last = self.history.last();
        let only_ran_standalone =
            self.epochs.current == Epoch(0) && last.epoch() == Epoch(0) && last != Zxid::ZERO;
        let confirms = |id| id == self.my_id || self.has_lost_its_vote(id) || has_no_more(id);
        let began_here = || {
            self.epochs.accepted > Epoch(0)
                && vote.zxid >= last
                && vote.zxid.epoch() == Epoch(0)
                && self.configs.voters().into_iter().all(confirms)
        };
        only_ran_standalone && vote.peer_epoch > Epoch(0) && !began_here()
    }

    /// True if it is configured as a voter but must not vote, because its history is not whole.
    pub(crate) fn is_barred(&self) -> bool {
        !self.is_whole() && self.configs.is_voter(self.my_id)
    }

    /// The vote it sends in an election while it must not vote.
    pub(crate) fn vote_while_barred(&self) -> Vote {
        match self.history_state {
            HistoryState::Empty => Vote {
                peer_epoch: Epoch(0),
                zxid: NO_HISTORY,
                leader: self.my_id,
            },
            HistoryState::Lost | HistoryState::Copied | HistoryState::Whole => Vote::NONE,
        }
    }

    /// Notes what a vote tells about its sender's history. This is remembered across elections,
    /// until the sender says otherwise.
    ///
    /// The first message on a connection may be old: Apache's servers start each connection by
    /// resending their last message, which may date from before they had a leader. So it only
    /// prompts us to ask again.
    pub(crate) fn note_history(
        &mut self,
        from: ServerId,
        n: &Notification,
        is_first: bool,
    ) -> HistoryNews {
        let empty = n.state == PeerState::Looking
            && n.peer_epoch == Epoch(0)
            && (n.zxid == Zxid::ZERO || n.zxid == NO_HISTORY && n.leader == from);
        if !empty {
            self.loss.known_empty.remove(&from);
            HistoryNews::NothingNew
        } else if is_first && !mutant!(OldWords) {
            HistoryNews::PerhapsEmpty
        } else if self.loss.known_empty.insert(from) {
            HistoryNews::Empty
        } else {
            HistoryNews::NothingNew
        }
    }

    /// Called now and then while `leader` serves this server. Restores the vote once the full
    /// history is durable here and no forgotten promise can still matter. `has_quorum` is true if
    /// the leader had a quorum without this server after `votes_from`. Nobody in that quorum has
    /// promised to follow a later epoch, so none can have begun.
    pub(crate) fn restore_by_leader(
        &mut self,
        now: Time,
        (leader, has_quorum): (ServerId, bool),
        effects: &mut Effects,
    ) {
        let is_free = self.loss.is_restored && self.is_free(Some(leader));
        if is_free {
            // A former voter gets no more promises. Only the leader's quorum shows that it has too
            // few.
            self.loss.votes_from = self.loss.votes_from.min(now);
        }
        if is_free && !self.was_reconfigured() || self.loss.is_restored && has_quorum {
            self.mark_whole(effects);
        }
        self.ask_for_roles(now, leader, effects);
    }

    /// Restores the vote of a server that has lost its leader, if the others have said in the
    /// meantime that no forgotten promise matters. Returns true if the vote was restored just now.
    pub(crate) fn restore_without_leader(&mut self, effects: &mut Effects) -> bool {
        // The others cannot vouch for former voters. If they can elect a leader themselves, wait
        // for its proof.
        let waits = self.was_reconfigured() && self.configs.is_quorum(|id| id != self.my_id);
        let becomes = !self.is_whole() && self.loss.is_restored && !waits && self.is_free(None);
        if becomes {
            self.mark_whole(effects);
        }
        becomes
    }

    pub(crate) fn mark_whole(&mut self, effects: &mut Effects) {
        (self.history_state, self.loss.is_copy) = (HistoryState::Whole, false);
        self.take_seat(effects);
        if self.keeps_disk {
            effects.push(Effect::HistoryWhole);
        }
    }

    /// True if this server has followed or led a later epoch than the sender, which says that it
    /// leads.
    ///
    /// Normally that leader soon starts a newer epoch or gives up, because a quorum has promised
    /// not to follow it. If it does neither, the others have forgotten their promise: see
    /// [`is_overruled_by`](Self::is_overruled_by).
    pub(crate) fn is_ahead_of(&self, leader: &Notification) -> bool {
        let has_history = self.is_whole() || self.loss.is_overruled;
        let is_voter = self.configs.is_voter(self.my_id);
        has_history && is_voter && leader.peer_epoch < self.epochs.current
    }

    /// Notes since when a server says that it leads with an older epoch than this one's.
    pub(crate) fn note_older_leader(&mut self, now: Time, leader: &Notification) {
        let (id, round) = (leader.leader, leader.round);
        let older = &mut self.elections.older_leader;
        let is_known = older.is_some_and(|old| (old.0, old.1) == (id, round));
        if leader.state == PeerState::Leading
            && leader.peer_epoch < self.epochs.current
            && !is_known
        {
            *older = Some((id, round, now));
        }
    }

    /// True if such a leader has led for long, and a quorum follows it.
    ///
    /// The leader's word is not enough. A deposed leader that is suspended still says that it leads
    /// whenever it wakes for a moment.
    pub(crate) fn has_outlasted(&self, now: Time, leader: ServerId) -> bool {
        // A leader may take this long to collect promises, and as long again until its history has
        // been taken over.
        let is_old = |(id, _, since): (ServerId, i64, Time)| {
            id == leader && now >= since.after(2 * self.timing.init_ms())
        };
        let follows = |voter| self.reaches(voter) && self.follows(voter, leader);
        self.elections.older_leader.is_some_and(is_old) && self.configs.is_quorum(follows)
    }

    /// True if such a leader has [outlasted](Self::has_outlasted) this voter's epoch. Its vote
    /// could then cost the others what they have acknowledged, so it stops voting. Only the
    /// administrator can decide whose history counts.
    pub(crate) fn is_overruled_by(
        &mut self,
        now: Time,
        leader: &Notification,
        effects: &mut Effects,
    ) -> bool {
        let id = leader.leader;
        if !self.has_outlasted(now, id) {
            return false;
        }
        self.loss.is_overruled = true;
        self.history_state = HistoryState::Lost;
        // An earlier repair must not give the vote back.
        self.loss.is_restored = false;
        let (theirs, ours) = (leader.peer_epoch, self.epochs.current);
        effects.push(Effect::NotVoting(format!(
            "server {id} leads with epoch {theirs}, and this server is of epoch {ours}: the others were started again with empty or older data, and lack what this server has. It neither follows nor votes. To accept their data, empty this server's version-2 directories"
        )));
        true
    }
}
