//! Finds the server whose tree has diverged, and lets it start over
//! (docs/internals/guarantees.md#diverged-trees).
//!
//! ```text
//! a mismatch ──► all are asked for their digests at one zxid ──► a quorum of witnesses agrees ──► one that differs starts over
//!                                                            └─► otherwise the log names the tie
//! ```
//!
//! A majority alone proves nothing, because a wrong tree spreads. Suppose server 2 has a flipped
//! bit, leads for a while, and brings server 3 up to date. Then both differ from server 1, which is
//! right. So a server is a witness against another only if the two once had the same digest, and
//! the witness has copied nothing since. Two witnesses with equal trees did not get them from each
//! other, and two faults do not give the same digest. Whatever a server forgets only makes it less
//! of a witness.
//!
//! The server that starts over is like one that has lost its disk, so all rules for those keep the
//! acknowledged writes safe.

use std::collections::BTreeMap;

use super::Leader;
use crate::limits;
use crate::peer::cause::DropCause;
use crate::peer::core::{Context, PeerCore};
use crate::peer::effect::{Digests, Effect, Leave, LinkId, Notice, Provenance};
use crate::peer::zab::learner_link::{LearnerLink, LearnerState};
use crate::proto::quorum::{Health, Packet};
use crate::zxid::{ServerId, Time, Zxid};

/// The comparisons and repairs under one leader.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    poll: Option<Poll>,
    /// True while a poll waits until no follower's tree can be ahead of this one.
    pub(super) is_wanted: bool,
    /// When each server was told to start over, and the transaction after which it differed.
    ordered: BTreeMap<ServerId, (Time, Zxid)>,
}

/// The digests after one transaction.
#[derive(Debug)]
struct Poll {
    zxid: Zxid,
    /// Later answers say too little about who is still there.
    until: Time,
    own: Answer,
    /// By connection, because a server that has connected again may have another tree.
    answers: BTreeMap<LinkId, Answer>,
}

/// An answer, as far as it has arrived. The digest comes last.
#[derive(Debug, Default)]
struct Answer {
    provenance: Provenance,
    /// The zxid of this leader's snapshot, if the tree has begun as that.
    snapshot: Option<Zxid>,
    digest: Option<i64>,
}

/// The tree of a server that has answered.
struct Tree<'a> {
    id: ServerId,
    answer: &'a Answer,
    /// True if the server acknowledges proposals, and is heard.
    carries_quorum: bool,
}

impl Answer {
    /// True if this tree had stopped to agree by `zxid`. So an order to start over then was lost
    /// with its connection.
    fn is_older_than(&self, zxid: Zxid) -> bool {
        let mut agreed = self.provenance.agreed.iter();
        agreed.any(|it| *it.end() <= zxid) && !mutant!(LostOrderCounts)
    }

    /// True if this tree was equal to the `odd` one, and has copied nothing since.
    fn is_witness_against(&self, odd: &Self) -> bool {
        let has_no_copy_after = |zxid| self.provenance.copied_to <= zxid || mutant!(CopiesOutvote);
        let mut shared = self.provenance.agreed.iter().flat_map(|ours| {
            odd.provenance.agreed.iter().filter_map(|theirs| {
                let last = *ours.end().min(theirs.end());
                (ours.contains(&last) && theirs.contains(&last)).then_some(last)
            })
        });
        shared.any(has_no_copy_after)
            || odd.snapshot.is_some_and(has_no_copy_after)
            || mutant!(AnyMajorityRepairs)
    }
}

impl Leader {
    pub(super) fn health(
        &mut self,
        cx: &mut Context<'_>,
        link: LinkId,
        health: Health,
    ) -> Result<(), Leave> {
        match health {
            Health::TreeLimit(bytes) => cx
                .core
                .tree_limits
                .extend(self.learner_of(link).map(|id| (id, bytes))),
            Health::Mismatch => self.ask_for_digests(cx),
            Health::AskDigest(_) | Health::Diverged(_) => {
                return self.drop_link(cx, link, DropCause::Protocol);
            }
            Health::Copied(_)
            | Health::Snapshot(_)
            | Health::Agreed(..)
            | Health::Digest(..)
            | Health::Stopping => {
                if let Some(poll) = &mut self.repairs.poll {
                    poll.hear(link, health);
                }
            }
        }
        Ok(())
    }

    /// Takes this server's own findings, and judges the answers so far.
    pub(crate) fn own_digests(
        &mut self,
        cx: &mut Context<'_>,
        digests: Digests,
    ) -> Result<(), Leave> {
        if digests.has_mismatch == Some(true) {
            self.ask_for_digests(cx);
        }
        let Some(poll) = self.repairs.poll.as_mut().filter(|it| cx.now < it.until) else {
            return Ok(());
        };
        let zxid = poll.zxid;
        let has_disk = cx.core.history.is_durable_to(zxid) && !cx.core.disk_blocked;
        let noted = digests.noted.filter(|(at, _)| *at == zxid && has_disk);
        poll.own.digest = noted.map(|(_, digest)| digest);
        poll.own.provenance = digests.provenance;
        let Some(odd) = self
            .odd_one(cx.now, cx.core)
            .filter(|_| self.may_repair(cx.now, cx.core))
        else {
            return Ok(());
        };
        self.repairs.poll = None;
        self.repairs.ordered.insert(odd, (cx.now, zxid));
        let Some((&link, _)) = self.learners.iter().find(|(_, l)| l.id == odd) else {
            // It hands nothing over: each further proposal would be checked against the wrong tree.
            cx.effects.push(Effect::StartOver(zxid));
            return Ok(());
        };
        cx.effects
            .send(link, Packet::Health(Health::Diverged(zxid)));
        // From now on, no commit and no reconfiguration relies on it.
        self.drop_link(cx, link, DropCause::Diverged)
    }

    /// The question follows the last commit on each connection, so all trees are at the same
    /// transaction when they get to it.
    pub(super) fn ask_for_digests(&mut self, cx: &mut Context<'_>) {
        let is_open = self
            .repairs
            .poll
            .as_ref()
            .is_some_and(|it| cx.now < it.until);
        let is_due = !is_open && self.may_repair(cx.now, cx.core);
        let is_early = self.unsettled(cx.core).is_some() && !mutant!(PollsIgnoreEarlyCommits);
        self.repairs.is_wanted = is_due && is_early;
        if !is_due || is_early {
            return;
        }
        self.name_tie(cx);
        let zxid = cx.core.history.applied();
        self.repairs.poll = Some(Poll {
            zxid,
            until: cx.now.after(cx.core.timing.sync_ms()),
            own: Answer::default(),
            answers: BTreeMap::new(),
        });
        cx.effects.push(Notice::NoteDigest(zxid));
        for (link, _) in self
            .learners
            .iter()
            .filter(|(_, l)| l.state == LearnerState::Active)
        {
            cx.effects
                .send(*link, Packet::Health(Health::AskDigest(zxid)));
        }
    }

    /// Logs who agrees with whom, if the last digest poll has found a difference and has ended
    /// without a repair.
    fn name_tie(&self, cx: &mut Context<'_>) {
        let mut trees = self.trees(cx.now, cx.core);
        trees.sort_by_key(|it| it.id);
        let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for tree in trees {
            let group = groups.entry(tree.answer.digest).or_default();
            group.push(tree.id.to_string());
        }
        let mut groups = Vec::from_iter(groups.values().map(|ids| ids.join(" = ")));
        if groups.len() < 2 {
            return;
        }
        // The digests change with each write, and the line must not.
        groups.sort();
        let line = format!(
            "the servers have different trees: {}. No repair is certain to be safe, so nothing is discarded. See the runbook ZooKeeperDigestMismatch",
            groups.join(" against ")
        );
        cx.core.warn(cx.core.my_id, line, cx.effects);
    }

    /// True if all learners can take part, and nothing else is going on: no change of the leader or
    /// the membership, and no other repair.
    fn may_repair(&self, now: Time, core: &PeerCore) -> bool {
        let is_in_place = |l: &LearnerLink| {
            l.state == LearnerState::Active && !(l.observer && core.configs.is_voter(l.id))
        };
        let is_over = |(id, (at, _)): (&ServerId, &(Time, Zxid))| match self
            .learners
            .values()
            .find(|l| l.id == *id)
        {
            Some(learner) => is_in_place(learner),
            None => at.after(core.timing.init_ms()) <= now,
        };
        // Until the first write, the same tree can also go by the start of the epoch.
        self.next_zxid()
            .is_some_and(|next| next.epoch() == core.history.applied().epoch())
            && !core.is_stopping
            && core.configs.proposed().is_none()
            && self.repairs.ordered.iter().all(is_over)
            && self.learners.values().all(|l| {
                l.feature_level.is_extended() && (is_in_place(l) || !core.configs.is_voter(l.id))
            })
    }

    /// The trees in the last digest poll whose servers are still there. This server's is the first.
    fn trees(&self, now: Time, core: &PeerCore) -> Vec<Tree<'_>> {
        let Some(poll) = &self.repairs.poll else {
            return Vec::new();
        };
        let own = Tree {
            id: core.my_id,
            answer: &poll.own,
            carries_quorum: true,
        };
        let others = poll.answers.iter().filter_map(|(link, answer)| {
            let learner = self.learners.get(link)?;
            let is_heard = now < learner.silence.fresh_until(&core.timing);
            Some(Tree {
                id: learner.id,
                answer,
                carries_quorum: !learner.observer && !learner.is_demoted && is_heard,
            })
        });
        let all = [own].into_iter().chain(others);
        all.filter(|it| it.answer.digest.is_some()).collect()
    }

    /// A server that differs from a quorum of witnesses. Any other than this one is repaired only
    /// if this one has their tree, because that is what it would get.
    fn odd_one(&self, now: Time, core: &PeerCore) -> Option<ServerId> {
        let trees = self.trees(now, core);
        let (own, others) = trees.split_first().filter(|it| it.0.id == core.my_id)?;
        let is_outvoted = |odd: &Tree<'_>, by: &Tree<'_>| {
            let witnesses = Vec::from_iter(trees.iter().filter(|it| {
                it.answer.digest == by.answer.digest && it.answer.is_witness_against(odd.answer)
            }));
            let carries = |id| witnesses.iter().any(|it| it.id == id && it.carries_quorum);
            // The only voter is a quorum, but its word is no better than its observer's.
            odd.answer.digest != by.answer.digest
                && (witnesses.len() > 1 || mutant!(OneWitnessRepairs))
                && core.configs.is_quorum(carries)
        };
        if others.iter().any(|other| is_outvoted(own, other)) {
            return Some(own.id);
        }
        // If a repair has not helped, another would only replace the evidence.
        let is_untried = |odd: &&Tree<'_>| {
            self.repairs.ordered.get(&odd.id).is_none_or(|(at, zxid)| {
                at.after(AGAIN_AFTER_MS) <= now || odd.answer.is_older_than(*zxid)
            })
        };
        let mut outvoted = others.iter().filter(|other| is_outvoted(other, own));
        outvoted.find(is_untried).map(|it| it.id)
    }
}

impl Poll {
    /// Takes a part of an answer. Each begins with [`Health::Copied`], so the rest of one to an
    /// earlier question counts for nothing.
    fn hear(&mut self, link: LinkId, part: Health) {
        match (part, self.answers.get_mut(&link)) {
            (Health::Copied(zxid), _) => {
                let mut answer = Answer::default();
                answer.provenance.copied_to = zxid;
                self.answers.insert(link, answer);
            }
            (Health::Snapshot(zxid), Some(answer)) => answer.snapshot = Some(zxid),
            (Health::Agreed(from, to), Some(Answer { provenance, .. }))
                if provenance.agreed.len() < limits::AGREEMENTS =>
            {
                provenance.agreed.push(from..=to);
            }
            (Health::Digest(zxid, digest), Some(answer)) if zxid == self.zxid => {
                answer.digest = Some(digest);
            }
            (Health::Stopping, Some(_)) if !mutant!(StoppingVoterStaysWitness) => {
                self.answers.remove(&link);
            }
            _ => {}
        }
    }
}

const AGAIN_AFTER_MS: u64 = 3_600_000;
