//! The leader's part in identities: which disks may join, and when a new one gets its seat.

use super::Leader;
use crate::peer::cause::{DropCause, LeaveCause};
use crate::peer::core::identity::{NO_SEAT, record};
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Leave, LinkId};
use crate::peer::zab::learner_link::{LearnerLink, LearnerState};
use crate::proto::identity::{Identity, IdentityMessage};
use crate::proto::quorum::{LearnerInfo, Packet};
use crate::quorum::configs::is_quorum;
use crate::zxid::ServerId;

impl Leader {
    /// The reason not to take a learner because of its disk, if there is one.
    pub(super) fn disk_refusal(
        &self,
        cx: &mut Context<'_>,
        observer: bool,
        info: &LearnerInfo,
    ) -> Option<DropCause> {
        let theirs = info.identity.as_ref()?.ensemble;
        let own = cx.core.identities.own.ensemble;
        // Only a voter can tell a leader that the ensemble has an id already.
        let is_unknown = observer && theirs.is_settled && !theirs.is_same_as(own);
        if cx.core.is_foreign(theirs) || is_unknown && !mutant!(ForeignDiskCounts) {
            cx.core.explain_foreign(info.id, theirs, cx.effects);
            return Some(DropCause::ForeignDisk);
        }
        let is_heard = |l: &LearnerLink| cx.now < l.silence.fresh_until(&cx.core.timing);
        let is_taken = self.followers().any(|l| l.id == info.id && is_heard(l));
        let is_newcomer = observer && cx.core.configs.committed().is_voter(info.id);
        (is_taken && is_newcomer).then_some(DropCause::SeatTaken)
    }

    /// Learns what a follower knows of the seats, and drops those that it shows to be superseded.
    /// That may be the follower itself, or this leader.
    pub(super) fn hear_of_seats(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        theirs: &Identity,
    ) -> Result<(), Leave> {
        if let Some(why) = cx.core.yield_seat(cx.now, theirs, cx.effects) {
            return Err(Leave::Look(LeaveCause::Superseded, why));
        }
        if cx.core.merge_identity(theirs, cx.effects) {
            self.publish_identity(cx);
        }
        let own = cx.core.identities.own.clone();
        if let Some(learner) = self.learners.get_mut(&link) {
            let is_known = match mutant!(NamelessDiskHasAnySeat) {
                true => theirs.ensemble.is_same_as(own.ensemble),
                false => theirs.may_be_of(own.ensemble),
            };
            let claimed = theirs.generation(learner.id);
            learner.generation = (is_known && claimed != NO_SEAT).then_some(claimed);
        }
        let is_outdated =
            |l: &LearnerLink| l.generation.is_some_and(|it| it < own.generation(l.id));
        let outdated = self.learners.iter().filter(|(_, l)| is_outdated(l));
        let outdated = outdated.filter(|_| !mutant!(TwinsCount));
        for link in Vec::from_iter(outdated.map(|(link, _)| *link)) {
            cx.effects.send(link, record(own.clone()));
            self.drop_link(cx, link, DropCause::Superseded)?;
        }
        Ok(())
    }

    /// Tells the learners of a change. The others get the identity with their history.
    pub(super) fn publish_identity(&self, cx: &mut Context<'_>) {
        for (link, learner) in &self.learners {
            if learner.forwarding() && learner.feature_level.has_identities() {
                cx.effects.send(*link, record(cx.core.offered_identity()));
            }
        }
    }

    pub(super) fn identity_message(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        message: IdentityMessage,
    ) -> Result<(), Leave> {
        let learner = self.learners.get_mut(&link);
        match (learner.filter(|l| l.state == LearnerState::Active), message) {
            (Some(learner), IdentityMessage::Record(noted)) => learner.noted = Some(noted),
            (Some(learner), IdentityMessage::AskSeat) => {
                let mut identity = cx.core.identities.own.clone();
                // An earlier leader may have given out a generation that no quorum knows of.
                let known = identity.generation(learner.id);
                let generation = known.max(cx.core.epochs.current.start().0) + 1;
                learner.wanted_seat = Some(generation);
                identity.seat(learner.id, generation);
                cx.core.set_identity(identity, cx.effects);
                self.publish_identity(cx);
            }
            _ => return self.drop_link(cx, link, DropCause::Protocol),
        }
        self.count_notes(cx);
        Ok(())
    }

    /// Settles the ensemble's id, and grants seats, as far as the notes on the voters' disks allow.
    pub(crate) fn count_notes(&mut self, cx: &mut Context<'_>) {
        let core = &*cx.core;
        let is_due = |id: ServerId, generation| {
            // A server that knows no identities enforces none, so nothing is gained by waiting.
            let is_blind = |voter| {
                self.followers()
                    .any(|l| l.id == voter && !l.feature_level.has_identities())
            };
            let knows = |voter| {
                self.note_of(core, voter)
                    .is_some_and(|it| it.generation(id) >= generation)
            };
            let counts = |voter| voter != id && (knows(voter) || is_blind(voter));
            is_quorum([&**core.configs.committed()], counts) || mutant!(SeatNeedsNoQuorum)
        };
        let due = self.learners.iter();
        let due = due.filter(|(_, l)| l.wanted_seat.is_some_and(|it| is_due(l.id, it)));
        for link in Vec::from_iter(due.map(|(link, _)| *link)) {
            let granted = self
                .learners
                .get_mut(&link)
                .and_then(|l| l.wanted_seat.take());
            if let Some(generation) = granted {
                let grant = IdentityMessage::GrantSeat(generation);
                cx.effects.send(link, Packet::Identity(grant));
            }
        }
        let core = &*cx.core;
        let mut voters = core.configs.voters().into_iter();
        let is_new = self.is_established() && !core.identities.own.ensemble.is_settled;
        if is_new && voters.all(|voter| self.note_of(core, voter).is_some()) {
            let mut identity = core.identities.own.clone();
            identity.ensemble.is_settled = true;
            cx.core.set_identity(identity, cx.effects);
            self.publish_identity(cx);
        }
    }

    /// The identity on a voter's disk, if it has this ensemble's id.
    fn note_of<'a>(&'a self, core: &'a PeerCore, voter: ServerId) -> Option<&'a Identity> {
        let noted = match voter == core.my_id {
            true => &core.identities.noted,
            false => self.followers().find(|l| l.id == voter)?.noted.as_deref()?,
        };
        let own = core.identities.own.ensemble;
        noted.ensemble.is_same_as(own).then_some(noted)
    }
}
