//! A learner's part in identities: it checks its leader's, takes it over with the history, and asks
//! for a seat if its disk is new.

use super::Learner;
use crate::peer::cause::LeaveCause;
use crate::peer::core::identity::record;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::Leave;
use crate::proto::identity::{Identity, IdentityMessage};
use crate::proto::quorum::Packet;
use crate::zxid::Zxid;

/// The state of that on one connection.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    /// The leader's identity, until its history is known to be committed.
    offered: Option<Box<Identity>>,
    has_asked_for_seat: bool,
}

impl Learner {
    pub(super) fn identity_message(
        &mut self,
        cx: &mut Context<'_>,
        message: IdentityMessage,
    ) -> Result<(), Leave> {
        match message {
            IdentityMessage::Record(leaders) => {
                self.check_identity(cx, &leaders)?;
                if !self.is_broadcasting() {
                    cx.core
                        .learn_seats(leaders.ensemble, &leaders.seats, cx.effects);
                }
                self.identity.offered = Some(leaders);
                if self.is_broadcasting() {
                    self.adopt_identity(cx);
                }
                Ok(())
            }
            IdentityMessage::GrantSeat(generation) if self.identity.has_asked_for_seat => {
                cx.core.identities.granted = Some(generation);
                self.restore_vote(cx)
            }
            message => Err(self.unexpected(&Packet::Identity(message))),
        }
    }

    fn check_identity(&self, cx: &mut Context<'_>, leaders: &Identity) -> Result<(), Leave> {
        if cx.core.is_foreign(leaders.ensemble) {
            cx.core
                .explain_foreign(self.leader, leaders.ensemble, cx.effects);
            let why = format!("{} is of another ensemble", self.leader_name());
            return Err(Leave::Look(LeaveCause::ForeignDisk, why));
        }
        match cx.core.yield_seat(cx.now, leaders, cx.effects) {
            Some(why) => Err(Leave::Look(LeaveCause::Superseded, why)),
            None => Ok(()),
        }
    }

    /// The lineage describes the history, so it comes with it: this server may lead before it has
    /// heard that the epoch is established.
    pub(super) fn adopt_lineage(&self, cx: &mut Context<'_>) {
        if let Some(leaders) = self
            .identity
            .offered
            .as_ref()
            .filter(|_| self.is_kin(cx.core))
        {
            let mut own = cx.core.identities.own.clone();
            own.lineage.clone_from(&leaders.lineage);
            cx.core.set_identity(own, cx.effects);
        }
    }

    pub(super) fn adopt_identity(&mut self, cx: &mut Context<'_>) {
        if let Some(leaders) = self.identity.offered.take() {
            cx.core.adopt_identity(*leaders, cx.effects);
            if cx.core.identities.noted == cx.core.identities.own {
                self.report_note(cx);
            }
        }
    }

    /// Tells the leader which identity is on this follower's disk.
    pub(crate) fn report_note(&self, cx: &mut Context<'_>) {
        if self.is_broadcasting() && !self.observer && self.feature_level.has_identities() {
            let lineage = Vec::new();
            let noted = cx.core.identities.noted.clone();
            self.send(record(Identity { lineage, ..noted }), cx.effects);
        }
    }

    /// True if no other disk can count under this server's id any more. Otherwise asks for that.
    pub(super) fn has_seat(&mut self, cx: &mut Context<'_>) -> bool {
        let core = &cx.core;
        let needs_one =
            self.feature_level.has_identities() && core.keeps_disk && !core.is_standby();
        let has_seat = !needs_one || core.identities.granted.is_some();
        if !has_seat && !std::mem::replace(&mut self.identity.has_asked_for_seat, true) {
            self.send(Packet::Identity(IdentityMessage::AskSeat), cx.effects);
        }
        has_seat
    }

    pub(crate) fn is_kin(&self, core: &PeerCore) -> bool {
        let offered = self.identity.offered.as_ref();
        offered.is_some_and(|it| it.ensemble.is_same_as(core.identities.own.ensemble))
    }

    /// True if this voter's data has no id, although every voter has had the leader's. So the disk
    /// may be another ensemble's, and no zxid says what the two histories share.
    pub(super) fn is_stranger(&self, core: &PeerCore) -> bool {
        let offered = self.identity.offered.as_ref();
        offered.is_some_and(|it| it.ensemble.is_settled)
            && core.identities.own.ensemble.number == 0
            && core.history.last() > Zxid::ZERO
            && core.is_whole()
            && !self.observer
    }

    /// The end of what this server's history is known to share with the leader's. The lineage tells
    /// where the leader's has left this server's last epoch.
    pub(super) fn shared_end(&self, core: &PeerCore) -> Zxid {
        let last = core.history.last();
        let offered = self.identity.offered.iter().filter(|_| self.is_kin(core));
        let mut lineage = offered.flat_map(|it| &it.lineage);
        let next = lineage.find(|it| it.epoch > last.epoch());
        let left_at = next
            .map(|it| it.from)
            .filter(|it| it.epoch() == last.epoch());
        left_at.unwrap_or_default().min(last)
    }

    /// A committed transaction of this server that the leader lacks. The two share no more than
    /// `shared`.
    pub(super) fn missing_commit(&self, core: &PeerCore, shared: Zxid) -> Option<Zxid> {
        if self.is_stranger(core) {
            return Some(core.history.last());
        }
        let offered = self.identity.offered.as_ref();
        let lineage = offered.map_or(&[][..], |it| &it.lineage);
        core.commit_missing_in(self.epoch, lineage, shared)
    }
}
