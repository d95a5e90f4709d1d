//! Lets empty disks and copies vote when no leader can come to give them their votes.
//!
//! Both must hear every voter first. An empty disk is new only if no member has anything, because
//! then there is nothing to lose. A copy votes only for a history that is as long as the longest
//! that any voter has.

use crate::peer::core::PeerCore;
use crate::peer::core::history_state::HistoryState;
use crate::peer::effect::{Effect, Effects};
use crate::peer::election::vote::Vote;
use crate::proto::election::{Notification, PeerState};
use crate::zxid::{ServerId, Time, Zxid};

impl PeerCore {
    /// No history that ends before this may lead.
    pub(crate) fn floor(&self) -> Zxid {
        match mutant!(FloorIsIgnored) {
            true => Zxid::ZERO,
            false => self.options.at_least.max(self.loss.floor),
        }
    }

    /// True if the leader that has sent this has less than the floor. Its vote shows only what it
    /// had at its election, so without a card its epoch must do.
    pub(crate) fn leads_with_too_little(&self, leader: &Notification) -> bool {
        let floor = self.floor();
        match &leader.card {
            Some(card) => card.position < floor,
            None => leader.peer_epoch < floor.epoch(),
        }
    }

    /// On a copy: notes how far a voter has come. A vote without a card shows at least as much.
    pub(crate) fn note_position(&mut self, from: ServerId, n: &Notification, is_first: bool) {
        if n.state != PeerState::Looking {
            self.loss.positions.remove(&from);
        } else if !is_first && self.history_state == HistoryState::Copied {
            let position = n
                .card
                .as_ref()
                .map_or(Vote::from(n).position(), |card| card.position);
            self.loss.positions.insert(from, position);
        }
    }

    /// Gives this server its vote if nothing is left to wait for. Returns true if it did so now.
    pub(crate) fn begin_if_all_are_heard(&mut self, now: Time, effects: &mut Effects) -> bool {
        match self.history_state {
            HistoryState::Empty if self.are_all_empty(now) => self.mark_whole(effects),
            HistoryState::Copied if self.is_copy_needed() => {
                let positions = self.loss.positions.values().copied();
                self.loss.floor = positions.fold(self.position(), Zxid::max);
                // The files stay a copy, because a restart forgets the floor.
                self.history_state = HistoryState::Whole;
                self.take_seat(effects);
            }
            _ => return false,
        }
        true
    }

    fn are_all_empty(&self, now: Time) -> bool {
        let mut observers = self.observers();
        // An observer may be meant to start later, so it is not waited for long.
        let has_waited = now >= self.loss.started_at.after(3 * self.timing.connect_ms);
        let has_none = |id| match self.identities.card_of(id) {
            Some(card) => card.position == Zxid::ZERO || mutant!(EmptyVotersIgnoreObservers),
            None => has_waited || self.elections.heard_from.contains(&id),
        };
        let is_observer = !self.configs.is_voter(self.my_id);
        self.unheard(|id| self.loss.known_empty.contains(&id))
            .is_empty()
            && self.floor() == Zxid::ZERO
            && (is_observer || observers.all(has_none))
    }

    fn is_copy_needed(&self) -> bool {
        let is_heard = |id| self.loss.positions.contains_key(&id) || mutant!(CopiesHearNobody);
        let is_copy = |id| self.identities.card_of(id).is_some_and(|card| card.is_copy);
        let is_original = |id| id != self.my_id && !is_copy(id) && !self.has_lost_its_vote(id);
        self.configs.is_voter(self.my_id)
            && self.unheard(is_heard).is_empty()
            && !self.configs.is_quorum(is_original)
    }

    /// The other voters for which `is_heard` is false.
    fn unheard(&self, is_heard: impl Fn(ServerId) -> bool) -> Vec<ServerId> {
        let mut voters = self.configs.voters();
        voters.retain(|id| *id != self.my_id && !is_heard(*id));
        voters
    }

    fn observers(&self) -> impl Iterator<Item = ServerId> {
        let members = self.configs.committed().members().map(|(id, _)| id);
        members.filter(|id| !self.configs.is_voter(*id))
    }

    /// Logs why this server does not vote, if it does not.
    pub(crate) fn explain_not_voting(&self, effects: &mut Effects) {
        if !self.is_barred() {
            return;
        }
        let list =
            |ids: Vec<ServerId>| Vec::from_iter(ids.iter().map(ToString::to_string)).join(", ");
        let until = "it takes part without a vote until a leader has sent it everything";
        let unknown = self.unheard(|id| self.loss.known_empty.contains(&id));
        let why = match self.history_state {
            HistoryState::Empty if self.floor() > Zxid::ZERO => format!(
                "this server has no history, but history.atLeast says that the ensemble has come to {}: {until}",
                self.floor()
            ),
            HistoryState::Empty if unknown.is_empty() => {
                "no voter has a history: they begin anew unless an observer has one".into()
            }
            HistoryState::Empty => format!(
                "this server has no history and may have lost it: {until}, or until voters {} report that they have none either",
                list(unknown)
            ),
            HistoryState::Copied => format!(
                "the files of this server are a copy, so they may lack the last writes: {until}, or until all voters look for a leader together. The longest history among them leads then"
            ),
            HistoryState::Lost | HistoryState::Whole => format!(
                "the history of this server is damaged: {until}. Until then, the other voters ({}) must elect a leader by themselves",
                list(self.unheard(|_| false))
            ),
        };
        effects.push(Effect::NotVoting(why));
    }

    /// Logs that an observer's data keeps this empty voter from beginning anew.
    pub(crate) fn explain_observers_data(&mut self, id: ServerId, effects: &mut Effects) {
        let position = self.identities.card_of(id).map(|card| card.position);
        let are_voters_empty = self
            .unheard(|id| self.loss.known_empty.contains(&id))
            .is_empty();
        if let Some(position) = position.filter(|it| *it > Zxid::ZERO)
            && self.history_state == HistoryState::Empty
            && are_voters_empty
        {
            self.warn(id, format!(
                "all voters are empty, but observer {id} has data up to {position}, which may be the last copy: they do not begin anew. To go on with it, stop all servers, and copy its version-2 to each voter. To begin without it, empty its version-2"
            ), effects);
        }
    }

    /// Logs that neither this voter nor that one can lead, if `history.atLeast` is the reason. One
    /// alone is merely behind.
    pub(crate) fn explain_floor(&mut self, id: ServerId, theirs: Zxid, effects: &mut Effects) {
        let (own, at_least) = (self.position(), self.options.at_least);
        let are_voters = self.configs.is_voter(id) && self.configs.is_voter(self.my_id);
        if are_voters && Zxid::ZERO < own && own.max(theirs) < at_least {
            self.warn(id, format!(
                "history.atLeast is {at_least}, but this server's history ends at {own}, and that of server {id} at {theirs}: they wait for a leader that has the rest. If no voter has it, their disks were put back to an older state. Then bring the newer ones back, or accept the loss by a recovery"
            ), effects);
        }
    }
}
