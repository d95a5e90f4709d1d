//! A leader that hands over to a voter of the superuser's choice.
//!
//! It resigns as always, but its handover notice names the successor. The other voters then do not
//! stand for election for a moment. No rule for votes changes, so the successor wins only with a
//! history that is as new as its voters'.

use super::Leader;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::Leave;
use crate::proto::quorum::Packet;
use crate::zxid::{ServerId, Time};

impl Leader {
    /// Checks that a voter would win the election, and could serve at once. The error is the reason
    /// why not.
    pub(crate) fn may_hand_over_to(
        &self,
        now: Time,
        core: &PeerCore,
        id: ServerId,
    ) -> Result<(), String> {
        let (timing, configs) = (&core.timing, &core.configs);
        if self.next_zxid().is_none() {
            return Err("the leader is changing already".into());
        }
        if configs.proposed().is_some() {
            return Err("the membership is changing".into());
        }
        if id == core.my_id {
            return Err(format!("server {id} leads already"));
        }
        if !configs.is_voter(id) {
            return Err(format!("server {id} is not a voter"));
        }
        if !configs.committed().may_lead(id) {
            return Err(format!("server {id} has the weight 0"));
        }
        let is_heard = |at: Time| now < at && core.reaches(id);
        let heard = self
            .followers()
            .find(|l| l.id == id && !l.is_demoted && is_heard(l.silence.fresh_until(timing)));
        let Some(follower) = heard else {
            return Err(format!("server {id} is down, or has not caught up yet"));
        };
        // That deadline is `sync_ms` after the oldest committed proposal that it has not
        // acknowledged.
        let deadline = follower.gives_up_at(core.history.applied());
        if deadline.after(timing.silence_min_ms / 2) < now.after(timing.sync_ms()) {
            return Err(format!("server {id} is behind"));
        }
        let mut rivals = self.followers().filter(|l| l.id != id);
        match rivals.find(|l| !l.feature_level.is_extended()) {
            Some(apache) => Err(format!("voter {} must be upgraded first", apache.id)),
            None => Ok(()),
        }
    }

    pub(crate) fn hand_over_to(
        &mut self,
        now: Time,
        core: &PeerCore,
        id: ServerId,
    ) -> Result<(), Leave> {
        if self.may_hand_over_to(now, core, id).is_err() {
            return Ok(());
        }
        self.successor = Some(id);
        self.resign(now, core)
    }

    /// Tells the learners that this leader steps down on purpose. A successor that has left
    /// meanwhile is not named.
    pub(super) fn announce_stop(&self, cx: &mut Context<'_>) {
        let follows = |id: &ServerId| self.followers().any(|l| l.id == *id);
        let successor = self.successor.filter(follows);
        cx.core.make_way_for(cx.now, successor);
        for (link, learner) in &self.learners {
            if learner.feature_level.is_extended() {
                cx.effects.send(*link, Packet::Handover(successor));
            }
        }
    }
}
