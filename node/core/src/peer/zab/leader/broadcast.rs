//! The leader's broadcast: sends proposals at once, and commits them in order
//! (docs/internals/protocol.md §4.8).

use super::{Leader, Phase};
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Effects, Leave, LogCommand, Notice};
use crate::peer::zab;
use crate::peer::zab::learner_link::{LearnerLink, LearnerState};
use crate::proto::quorum::{Packet, Proposal};
use crate::quorum::config::QuorumConfig;
use crate::zxid::{ServerId, Time};

impl Leader {
    pub(crate) fn propose(
        &mut self,
        cx: &mut Context<'_>,
        proposal: Proposal,
    ) -> Result<(), Leave> {
        let expected = self.next_zxid();
        let Phase::Broadcast(proposals) = &mut self.phase else {
            return Err(Leave::Halt(format!(
                "proposal {} from a leader that is not established",
                proposal.zxid
            )));
        };
        if expected != Some(proposal.zxid) {
            return Err(Leave::Halt(format!(
                "proposal {} where {expected:?} was expected",
                proposal.zxid
            )));
        }
        if let Some(config) = reconfig(&proposal)? {
            cx.core.see_config(config, cx.effects);
        }
        proposals.propose(proposal.zxid);
        let is_last = proposals.next().is_none();
        if mutant!(LeaderAckBeforeFsync) {
            proposals.ack(cx.core.my_id, proposal.zxid);
        }
        cx.core.history.append(proposal.clone(), true);
        cx.effects.push(LogCommand::Append(proposal.clone()));
        for (link, learner) in self
            .learners
            .iter_mut()
            .filter(|(_, l)| !l.observer && l.forwarding())
        {
            learner.sent(proposal.zxid, cx.now.after(learner.limit_ms(cx.core)));
            cx.effects.send(*link, Packet::Proposal(proposal.clone()));
        }
        if is_last {
            // The counter is used up, so a new epoch must start.
            self.resigning_until = Some(cx.now.after(cx.core.timing.resign_ms));
        }
        Ok(())
    }

    /// Commits, in order, the proposals that have a quorum.
    pub(super) fn commit(&mut self, cx: &mut Context<'_>) -> Result<(), Leave> {
        while let Phase::Broadcast(proposals) = &mut self.phase
            && let Some(zxid) = proposals.take_committable(&cx.core.configs)
        {
            let next = cx.core.history.apply_next().filter(|p| p.zxid == zxid);
            let Some(proposal) = next else {
                return Err(Leave::Halt(format!(
                    "{zxid} has a quorum but is not the next to commit"
                )));
            };
            match reconfig(&proposal)? {
                Some(config) if cx.core.reconfig_enabled => {
                    self.commit_reconfig(cx, proposal, config)?
                }
                _ => {
                    self.tell_commit(
                        || Packet::Commit(zxid),
                        || Packet::Inform(proposal.clone()),
                        cx.effects,
                    );
                    cx.effects.push(Notice::Commit(proposal));
                }
            }
        }
        self.settle(cx);
        if self.resigning_until.is_some() && self.outstanding() == 0 {
            return Err(Leave::Resign("handed over".into()));
        }
        self.hand_over_if_blocked(cx.now, cx.core)
    }

    /// Hands over if this leader's disk accepts no writes and a transaction was committed that is
    /// not on it: the others are then a quorum without this server. If they are not, no other
    /// server could lead better, and this one goes on serving reads.
    pub(crate) fn hand_over_if_blocked(&mut self, now: Time, core: &PeerCore) -> Result<(), Leave> {
        let blocked = core.disk_blocked && self.resigning_until.is_none();
        if blocked && core.history.applied() > core.history.flushed() {
            self.resigns_for_disk = true;
            return self.resign(now, core);
        }
        Ok(())
    }

    fn tell_commit(
        &self,
        to_follower: impl Fn() -> Packet,
        to_observer: impl Fn() -> Packet,
        effects: &mut Effects,
    ) {
        for (link, learner) in self.learners.iter().filter(|(_, l)| l.forwarding()) {
            let packet = if learner.observer {
                to_observer()
            } else {
                to_follower()
            };
            effects.send(*link, packet);
        }
    }

    /// The learners that will acknowledge the next proposals.
    pub(crate) fn lasting_followers(&self) -> impl Iterator<Item = ServerId> {
        let lasts = |l: &&LearnerLink| !(l.observer || l.is_demoted) || mutant!(ObserversCarry);
        let serves = |l: &&LearnerLink| l.state == LearnerState::Active;
        let learners = self.learners.values();
        learners.filter(serves).filter(lasts).map(|l| l.id)
    }

    /// Commits a reconfiguration, and hands over if the new configuration needs another leader.
    fn commit_reconfig(
        &mut self,
        cx: &mut Context<'_>,
        proposal: Proposal,
        config: QuorumConfig,
    ) -> Result<(), Leave> {
        let addresses = |c: &QuorumConfig| c.member(cx.core.my_id).map(|m| m.addresses.clone());
        let stays = config.is_voter(cx.core.my_id)
            && addresses(&config) == addresses(cx.core.configs.committed());
        let Phase::Broadcast(proposals) = &self.phase else {
            return Ok(());
        };
        let other = proposals.best_voter(&config, proposal.zxid);
        let leader = if stays {
            cx.core.my_id
        } else {
            other.unwrap_or(cx.core.my_id)
        };
        self.tell_commit(
            || Packet::CommitAndActivate {
                zxid: proposal.zxid,
                leader,
            },
            || Packet::InformAndActivate {
                proposal: proposal.clone(),
                leader,
            },
            cx.effects,
        );
        cx.effects.push(Notice::Commit(proposal));
        for learner in self.learners.values_mut() {
            learner.note_config(&config);
        }
        cx.core.activate_config(config.into(), cx.effects);
        if leader != cx.core.my_id {
            return Err(Leave::Resign(format!(
                "the new configuration makes {leader} the leader"
            )));
        }
        self.check_quorum(cx.core)
    }
}

/// The configuration in a proposal. The leader has built it itself, so a malformed one is a broken
/// invariant.
fn reconfig(proposal: &Proposal) -> Result<Option<QuorumConfig>, Leave> {
    zab::reconfig(proposal).map_err(Leave::Halt)
}
