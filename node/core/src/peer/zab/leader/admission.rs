//! Keeps a voter that has lost its disk waiting while another server votes only in the proposed
//! configuration.
//!
//! It may have forgotten a promise to that server. It would not ask that server before it votes
//! again, because observers get no proposals. So it waits until the configuration is committed. But
//! the commit may need its vote, if another disk is full. So it is also admitted once this leader
//! has proved that no forgotten promise matters.

use super::Leader;
use crate::peer::core::{Context, PeerCore};
use crate::zxid::{ServerId, Time};

/// The steps of that proof.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wait {
    /// By this time, every candidate that had the promise has begun its epoch or given up.
    Until(Time),
    /// If a quorum answers this round of pings, none has begun one.
    Round(u64),
}

impl Leader {
    /// True if a learner that connects must try again later.
    pub(super) fn must_wait(&mut self, cx: &Context<'_>, id: ServerId, observer: bool) -> bool {
        let wait = self.turned_away.remove(&id);
        if !observer || !self.is_established() || !would_miss_a_candidate(cx.core, id) {
            return false;
        }
        // A joining server observes even with an intact disk, so it may give new promises while it
        // waits.
        if !cx.core.configs.committed().is_voter(id) {
            return true;
        }
        let wait = match wait {
            // The candidate's clock may run at half the speed of this one.
            None => Wait::Until(cx.now.after(2 * cx.core.timing.init_ms())),
            Some(Wait::Until(at)) if at <= cx.now => Wait::Round(self.next_round()),
            Some(Wait::Round(round)) if self.is_answered(cx.core, round) => return false,
            Some(wait) => wait,
        };
        self.turned_away.insert(id, wait);
        true
    }
}

/// True if this is a voter, and another server votes only in the proposed configuration.
fn would_miss_a_candidate(core: &PeerCore, id: ServerId) -> bool {
    let configs = &core.configs;
    let joins = |other: ServerId| other != id && !configs.committed().is_voter(other);
    configs.is_voter(id) && configs.voters().into_iter().any(joins)
}
