//! Votes as they arrive in any role, and the role that an election ends in.

use super::{Role, Roles, next_link};
use crate::peer::core::Context;
use crate::peer::effect::{Effect, Input, Leave};
use crate::peer::election::Elected;
use crate::peer::zab::leader::Leader;
use crate::peer::zab::learner::Learner;
use crate::proto::election::{Notification, PeerState};
use crate::quorum::config::QuorumConfig;
use crate::zxid::ServerId;

impl Roles {
    /// Handles a vote: takes part in the election, or answers with the outcome of the last one.
    pub(super) fn notification(&mut self, cx: &mut Context<'_>, from: ServerId, n: &Notification) {
        // Either would answer as one that looks, and so be answered forever.
        if from == cx.core.my_id || matches!(self.current, Role::Settling | Role::Calling(_)) {
            return;
        }
        let is_first = cx.core.elections.heard_from.insert(from);
        let is_admitted = cx.core.admits(from, n, cx.effects);
        if is_admitted {
            cx.core.note_role(from, n, is_first);
            cx.core.note_list(from, n);
        }
        let is_voter = cx.core.configs.is_voter(from);
        let state = self.state();
        // Answer only servers that are looking for a leader. Two servers that have one would answer
        // each other forever.
        let asks = n.state == PeerState::Looking;
        let Role::Looking(election) = &mut self.current else {
            if asks {
                let notification = cx.core.notification(
                    from,
                    state,
                    cx.core.elections.round,
                    cx.core.elections.vote,
                );
                cx.effects.push(Effect::Notify {
                    to: from,
                    notification,
                });
            }
            return;
        };
        if !is_admitted {
            return;
        }
        if cx.core.reconfig_enabled
            && n.config != cx.core.configs.text()
            && let Ok(config) = QuorumConfig::parse(&n.config)
            && cx.core.configs.yields_to(config.version)
            && cx.core.takes_config(&config)
            // The sender may have got its vote while this server was down.
            && (is_voter || config.is_voter(from))
        {
            let differs = !config.same_members(cx.core.configs.committed());
            if let Some(card) = n
                .card
                .as_ref()
                .filter(|_| !mutant!(ConfigComesWithoutSeats))
            {
                cx.core.learn_seats(card.ensemble, &card.seats, cx.effects);
            }
            cx.core.activate_config(config.into(), cx.effects);
            if differs {
                self.look(cx, "received a newer configuration".into());
                return;
            }
        }
        let elected = match (is_voter, asks) {
            (true, _) => election.notification(cx, (from, is_first), n),
            (false, true) => {
                election.answer(cx, from);
                election.hear_observer(cx, from)
            }
            (false, false) => None,
        };
        self.start_role(cx, elected);
    }

    /// Starts the role that the election assigned.
    pub(super) fn start_role(&mut self, cx: &mut Context<'_>, elected: Option<Elected>) {
        let Some(Elected { vote, round }) = elected else {
            return;
        };
        cx.core.elections.vote = vote;
        cx.core.elections.round = round;
        let early = self.early.take();
        if vote.leader == cx.core.my_id {
            self.announce(cx, PeerState::Leading, Some(vote.leader), "elected".into());
            match Leader::start(cx) {
                Ok(leader) => self.current = Role::Leading(leader),
                Err(Leave::Look(_, why) | Leave::Resign(why) | Leave::Halt(why)) => {
                    return self.look(cx, why);
                }
            }
            for (link, packet) in early {
                self.step(cx, Input::LinkUp(link));
                if let Some(packet) = packet {
                    self.step(cx, Input::Packet { link, packet });
                }
            }
            return;
        }
        cx.effects
            .extend(early.map(|(link, _)| Effect::CloseLink(link)));
        let link = next_link(&mut self.links_dialled);
        let state = if cx.core.only_observes() {
            PeerState::Observing
        } else {
            PeerState::Following
        };
        self.announce(cx, state, Some(vote.leader), "elected".into());
        let learner = Learner::start(cx, vote.leader, link);
        self.current = match cx.core.only_observes() {
            true => Role::Observing(learner),
            false => Role::Following(learner),
        };
    }
}
