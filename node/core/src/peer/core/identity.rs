//! Whose history a disk has, and which disk counts for a server id (docs/internals/identity.md).
//!
//! The leader owns this knowledge, and the others keep copies. It is noted on disk in the
//! background. Only two things wait for a quorum's notes: an ensemble's id is settled once every
//! voter has it, and a new disk gets its seat once a quorum without it knows of that. Then every
//! quorum of the old disk has a server that knows better.

use std::collections::BTreeMap;

use crate::limits;
use crate::peer::core::PeerCore;
use crate::peer::core::history_state::HistoryState;
use crate::peer::effect::{Effect, Effects};
use crate::proto::election::{Notification, PeerState};
use crate::proto::identity::{Card, EnsembleId, Identity, IdentityMessage, Origin, Seat};
use crate::proto::quorum::Packet;
use crate::zxid::{ServerId, Time, Zxid};

/// The generation in the greeting of a server that may not vote, and so claims no seat.
pub(crate) const NO_SEAT: i64 = -1;

/// This server's identity, and what it has heard of the others'.
pub(crate) struct Identities {
    pub(crate) own: Identity,
    /// What is on disk.
    pub(crate) noted: Identity,
    /// The last epoch that this server has opened. It joins the lineage when it is established.
    opened: Option<Origin>,
    /// The generation that this disk has once its history is whole.
    pub(crate) granted: Option<i64>,
    /// True from the news that another disk has this one's seat until the next election.
    pub(crate) is_superseded: bool,
    /// The card in the last vote of each server.
    cards: BTreeMap<ServerId, Card>,
}

impl Identities {
    pub(super) fn new(noted: Identity) -> Self {
        Self {
            own: noted.clone(),
            noted,
            opened: None,
            granted: None,
            is_superseded: false,
            cards: BTreeMap::new(),
        }
    }

    pub(crate) fn card_of(&self, id: ServerId) -> Option<&Card> {
        self.cards.get(&id)
    }
}

/// The packet that carries an identity.
pub(crate) fn record(identity: Identity) -> Packet {
    Packet::Identity(IdentityMessage::Record(Box::new(identity)))
}

impl PeerCore {
    /// The ensemble that this server belongs to, by its disk or by its configuration.
    pub(crate) fn ensemble(&self) -> EnsembleId {
        let own = self.identities.own.ensemble;
        let configured = self.options.ensemble.map(EnsembleId::settled);
        configured.filter(|_| !own.is_settled).unwrap_or(own)
    }

    /// True if that is another ensemble. A standby's source need not be the one that it had last:
    /// all that matters there is that the source lacks nothing.
    pub(crate) fn is_foreign(&self, other: EnsembleId) -> bool {
        other.is_foreign_to(self.ensemble()) && !self.is_standby() && !mutant!(ForeignDiskCounts)
    }

    pub(super) fn card(&self) -> Card {
        Card {
            ensemble: self.identities.own.ensemble,
            position: self.position(),
            is_copy: self.loss.is_copy,
            seats: self.seats_of_voters(),
        }
    }

    /// True if this server's votes count for nothing here. A history without this ensemble's id may
    /// be anybody's, so its server gets the id from a leader first.
    pub(crate) fn is_outsider(&self, id: ServerId) -> bool {
        let own = self.identities.own.ensemble;
        self.identities.cards.get(&id).is_some_and(|card| {
            let is_unknown = card.position > Zxid::ZERO && !card.ensemble.is_same_as(own);
            let is_doubted = is_unknown && own.is_settled && !self.is_standby();
            self.is_foreign(card.ensemble) || is_doubted && !mutant!(ForeignDiskCounts)
        })
    }

    /// Notes the card in a vote. Returns false if the vote is to be ignored.
    pub(crate) fn admits(
        &mut self,
        from: ServerId,
        n: &Notification,
        effects: &mut Effects,
    ) -> bool {
        let Some(card) = &n.card else {
            self.identities.cards.remove(&from);
            return true;
        };
        self.identities.cards.insert(from, card.clone());
        if self.is_foreign(card.ensemble) {
            self.explain_foreign(from, card.ensemble, effects);
            return false;
        }
        self.explain_floor(from, card.position, effects);
        let is_ignored = n.state == PeerState::Looking && self.is_outsider(from);
        if is_ignored && self.configs.is_voter(from) {
            self.warn(from, format!(
                "server {from} has data without this ensemble's id, so its vote does not count until it has followed a leader. If no leader comes, and its data is this ensemble's, stop the other voters and remove zookeeper-node.identity from their version-2"
            ), effects);
        }
        !is_ignored
    }

    pub(crate) fn explain_foreign(
        &mut self,
        id: ServerId,
        theirs: EnsembleId,
        effects: &mut Effects,
    ) {
        let (theirs, ours) = (theirs.number, self.ensemble().number);
        self.warn(id, format!(
            "server {id} has the disk of ensemble {theirs:#x}, and this server belongs to {ours:#x}: neither votes for the other or follows it, and no data is changed. Give the odd one its own disk back, or an empty one"
        ), effects);
    }

    /// With this server's own.
    fn seats_of_voters(&self) -> Vec<Seat> {
        let mut seats = self.identities.own.seats.clone();
        seats.retain(|seat| seat.id == self.my_id || self.configs.is_voter(seat.id));
        seats
    }

    /// Notes the later seats of a server from which this one takes a configuration. In that, this
    /// server and an old disk may be a quorum, although they were none when the seat changed hands.
    pub(crate) fn learn_seats(&mut self, of: EnsembleId, seats: &[Seat], effects: &mut Effects) {
        let mut own = self.identities.own.clone();
        self.merge_seats(&mut own, of, seats);
        self.set_identity(own, effects);
    }

    fn merge_seats(&self, own: &mut Identity, of: EnsembleId, seats: &[Seat]) {
        if own.ensemble.is_same_as(of) {
            for seat in seats.iter().filter(|seat| seat.id != self.my_id) {
                own.seat(seat.id, seat.generation.max(own.generation(seat.id)));
            }
        }
    }

    /// The identity for a leader. It has no room for more than the voters' seats.
    pub(crate) fn greeting_identity(&self) -> Identity {
        let mut identity = Identity {
            ensemble: self.identities.own.ensemble,
            lineage: Vec::new(),
            seats: self.seats_of_voters(),
            session_key: self.identities.own.session_key,
        };
        if !self.is_whole() {
            identity.seat(self.my_id, NO_SEAT);
        }
        identity
    }

    /// The identity for a learner, with the epoch that it is about to join.
    pub(crate) fn offered_identity(&self) -> Identity {
        let mut identity = self.identities.own.clone();
        let opened = self.identities.opened;
        if let Some(origin) = opened.filter(|it| it.epoch == self.epochs.current) {
            let lineage = &mut identity.lineage;
            lineage.retain(|it| it.epoch < origin.epoch);
            lineage.push(origin);
            lineage.drain(..lineage.len().saturating_sub(limits::LINEAGE_EPOCHS));
        }
        identity
    }

    /// On a leader that begins a history: gives it a session key, unless a server that it has heard
    /// could not use one.
    pub(crate) fn draw_session_key(&mut self, effects: &mut Effects) {
        let is_ours = |id: &ServerId| self.identities.card_of(*id).is_some();
        let mut identity = self.identities.own.clone();
        let last = self.history.last();
        let begins = last == Zxid::ZERO || (self.options.is_seeded && last.counter() == 0);
        if begins
            && identity.session_key.bytes().is_none()
            && self.elections.heard_from.iter().all(is_ours)
        {
            identity.session_key = self.options.session_key;
            self.set_identity(identity, effects);
        }
    }

    /// On a leader: its history is the start of the current epoch.
    pub(crate) fn open_origin(&mut self) {
        let epoch = self.epochs.current;
        self.identities.opened = Some(Origin {
            epoch,
            tag: self.options.entropy.wrapping_add(epoch.0) | 1,
            from: self.history.last(),
        });
    }

    /// On a leader that is established: adds its epoch, and names an ensemble that has no id yet.
    pub(crate) fn establish_identity(&mut self, effects: &mut Effects) {
        let Some(origin) = self.identities.opened else {
            return;
        };
        let mut identity = self.offered_identity();
        if !identity.ensemble.is_settled {
            let known = Some(identity.ensemble.number).filter(|it| *it != 0);
            identity.ensemble.number = self.options.ensemble.or(known).unwrap_or(origin.tag);
        }
        self.identities.opened = None;
        self.set_identity(identity, effects);
    }

    /// On a leader: adds what a follower knows. Returns true if that was anything.
    pub(crate) fn merge_identity(&mut self, theirs: &Identity, effects: &mut Effects) -> bool {
        let mut own = self.identities.own.clone();
        let is_better = theirs.ensemble.is_settled || own.ensemble.number == 0;
        if !own.ensemble.is_settled && is_better {
            if !own.ensemble.is_same_as(theirs.ensemble) {
                own.seats.clone_from(&theirs.seats);
                own.seats.retain(|seat| seat.generation != NO_SEAT);
            }
            own.ensemble = theirs.ensemble;
        }
        if own.ensemble.is_same_as(theirs.ensemble) && own.session_key.bytes().is_none() {
            own.session_key = theirs.session_key;
        }
        if !mutant!(LeaderAsksNobodyForSeats) {
            self.merge_seats(&mut own, theirs.ensemble, &theirs.seats);
        }
        self.set_identity(own, effects)
    }

    /// On a learner: takes the identity of the leader whose history it has. Only a grant changes
    /// the generation of a disk that has one.
    pub(crate) fn adopt_identity(&mut self, mut leaders: Identity, effects: &mut Effects) {
        let own = &self.identities.own;
        if own.ensemble.is_same_as(leaders.ensemble) && !self.is_standby() {
            leaders.seat(self.my_id, own.generation(self.my_id));
            leaders.ensemble.is_settled |= own.ensemble.is_settled;
        }
        self.set_identity(leaders, effects);
    }

    /// Returns true if that is a change.
    pub(crate) fn set_identity(&mut self, identity: Identity, effects: &mut Effects) -> bool {
        let is_change = identity != self.identities.own;
        if is_change {
            self.identities.own = identity;
            self.note_identity(effects);
        }
        is_change
    }

    pub(super) fn note_identity(&self, effects: &mut Effects) {
        if self.keeps_disk {
            effects.push(Effect::NoteIdentity(Box::new(self.identities.own.clone())));
        }
    }

    /// Takes the generation that was granted, if one was. A disk that votes must greet with it.
    pub(super) fn take_seat(&mut self, effects: &mut Effects) {
        if let Some(generation) = self.identities.granted.take() {
            let mut identity = self.identities.own.clone();
            identity.seat(self.my_id, generation);
            self.set_identity(identity, effects);
        }
    }

    /// Gives up the vote if another server knows of a later disk with this one's id. Returns the
    /// reason then. That disk may have made promises, so this one is like a disk that has lost
    /// them.
    pub(crate) fn yield_seat(
        &mut self,
        now: Time,
        theirs: &Identity,
        effects: &mut Effects,
    ) -> Option<String> {
        let (me, own) = (self.my_id, &self.identities.own);
        let held = self
            .identities
            .granted
            .or(self.is_whole().then(|| own.generation(me)))?;
        let is_outdated = own.may_be_of(theirs.ensemble) && held < theirs.generation(me);
        if !is_outdated || self.is_standby() || mutant!(TwinsCount) {
            return None;
        }
        // Data without an id may be another ensemble's.
        let has_id = own.ensemble.number != 0;
        if !has_id && self.history.last() > Zxid::ZERO {
            self.keep_history(self.history.last(), true, effects);
        }
        self.history_state = HistoryState::Lost;
        self.loss.forget_promises(now, &self.timing);
        (self.identities.granted, self.identities.is_superseded) = (None, true);
        let why = match has_id {
            true => format!("another disk has taken the place of server {me}"),
            false => format!(
                "this disk has no identity, and another may have taken the place of server {me}"
            ),
        };
        effects.push(Effect::NotVoting(format!(
            "{why}, so this one counts no more. If a second process runs with this id, stop one of them. Whichever stays gets the leader's data, and then the vote"
        )));
        Some(why)
    }
}
