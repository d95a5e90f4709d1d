//! An election as a voter sees it that must not vote. All that matters to it is what the others
//! have.

use super::{Elected, Election};
use crate::peer::core::Context;
use crate::peer::core::history_state::HistoryNews;
use crate::peer::effect::Effect;
use crate::proto::election::PeerState;
use crate::zxid::ServerId;

impl Election {
    pub(super) fn hear_while_barred(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
        news: HistoryNews,
    ) -> Option<Elected> {
        if self.begin_if_all_are_heard(cx) {
            return self.decide(cx.now, cx.core);
        }
        match news {
            HistoryNews::Empty => cx.core.explain_not_voting(cx.effects),
            // The sender answers this in any case: if it is looking for a leader, because our round
            // is older; if it has one, because it answers every server that is looking.
            HistoryNews::PerhapsEmpty => self.request_vote(cx, from),
            HistoryNews::NothingNew => {}
        }
        None
    }

    /// Handles the message of a server without a vote. Its data can keep empty voters waiting.
    pub(crate) fn hear_observer(
        &mut self,
        cx: &mut Context<'_>,
        from: ServerId,
    ) -> Option<Elected> {
        cx.core.explain_observers_data(from, cx.effects);
        let has_begun = self.begin_if_all_are_heard(cx);
        has_begun.then(|| self.decide(cx.now, cx.core))?
    }

    /// Returns true if this server has got its vote just now.
    pub(super) fn begin_if_all_are_heard(&mut self, cx: &mut Context<'_>) -> bool {
        let has_begun = cx.core.is_barred() && cx.core.begin_if_all_are_heard(cx.now, cx.effects);
        if has_begun {
            self.own = self.own_vote(cx.core);
            self.proposal = self.own;
            self.quiet_since = cx.now;
            self.send_vote_to_all(cx);
        }
        has_begun
    }

    /// Asks a server for its vote. Round 0 makes it answer, whatever it knows already.
    fn request_vote(&self, cx: &mut Context<'_>, to: ServerId) {
        let notification = cx
            .core
            .notification(to, PeerState::Looking, 0, self.proposal);
        cx.effects.push(Effect::Notify { to, notification });
    }
}
