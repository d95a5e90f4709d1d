//! Read access to the state of a peer.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Peer, Role, Roles};
use crate::peer::core::PeerCore;
use crate::peer::core::history_state::HistoryState;
use crate::peer::effect::LinkId;
use crate::peer::election::vote::Vote;
use crate::peer::zab::leader::Leader;
use crate::peer::zab::learner_link::LearnerLink;
use crate::peer::zab::observer_master::ObserverMaster;
use crate::proto::election::PeerState;
use crate::proto::identity::Identity;
use crate::quorum::config::QuorumConfig;
use crate::quorum::configs::Configs;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

impl Peer {
    /// Its role.
    #[must_use]
    pub fn state(&self) -> PeerState {
        self.roles.state()
    }

    /// True if it has the ensemble's history and takes part in broadcast. Everything in its tree is
    /// then committed, so it may serve clients and take snapshots.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.roles.is_serving()
    }

    /// True if its disk accepts no writes and does not have the whole history yet. Such a server
    /// takes part in nothing, unless it was serving already.
    #[must_use]
    pub fn is_held_up(&self) -> bool {
        self.core.disk_blocked && self.core.waits_for_log()
    }

    /// True while the end of its log is being removed. The tree may be loaded again afterwards.
    pub(crate) fn is_truncating(&self) -> bool {
        self.core.history.is_truncating()
    }

    /// Until this time, the state here counts as fresh: this server has heard its leader recently,
    /// or a quorum if it leads itself. After a suspension, this lies in the past until they are
    /// heard again.
    #[must_use]
    pub fn fresh_until(&self) -> Time {
        match &self.roles.current {
            Role::Leading(leader) => leader.fresh_until(&self.core),
            Role::Following(learner) | Role::Observing(learner) => learner.fresh_until(&self.core),
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => Time(0),
        }
    }

    /// The start of its lease: when a leader with a quorum last heard this server, as far as it
    /// knows. On a leader: up to a ping interval after it sent the last ping that a quorum has
    /// answered.
    #[must_use]
    pub fn leader_heard_at(&self) -> Time {
        self.core.leader_heard_at
    }

    /// On an observer that serves: the time from which it lags too far for new clients, unless its
    /// lease is renewed. The members of a site stay ready, because all of them may lag.
    #[must_use]
    pub fn unready_from(&self) -> Option<Time> {
        let observes = matches!(&self.roles.current, Role::Observing(it) if it.is_broadcasting());
        self.core
            .unready_from()
            .filter(|_| observes && !self.is_site())
    }

    /// The interval between a leader's pings, in ms.
    #[must_use]
    pub fn beat_ms(&self) -> u64 {
        self.core.timing.beat_ms()
    }

    /// On the leader: up to this time, a quorum has answered pings, each time with the sessions
    /// that were active.
    #[must_use]
    pub fn sessions_known_until(&self) -> Time {
        self.leading()
            .map_or(Time(0), |it| it.sessions_known_until(&self.core))
    }

    /// On the leader: when it sent the last ping that a learner has answered.
    pub(crate) fn asked_at(&self, link: LinkId) -> Time {
        self.leading().map_or(Time(0), |it| it.asked_at(link))
    }

    /// The zxid for the next `Input::Propose`, if this server leads and accepts proposals.
    #[must_use]
    pub fn next_zxid(&self) -> Option<Zxid> {
        self.leading()?.next_zxid()
    }

    /// On the leader: the number of the next round of pings. A question that arrives before that
    /// round starts may be answered once a quorum has answered the round: no other server led yet
    /// when it arrived.
    #[must_use]
    pub fn next_round(&self) -> u64 {
        self.leading().map_or(0, Leader::next_round)
    }

    /// True if this server leads and a quorum has answered this round of pings or a later one.
    #[must_use]
    pub fn is_answered(&self, round: u64) -> bool {
        matches!(&self.roles.current, Role::Leading(leader) if leader.is_answered(&self.core, round))
    }

    /// Checks that `Input::HandOverTo` would be carried out now. The error is the reason why not.
    pub fn may_hand_over_to(&self, now: Time, id: ServerId) -> Result<(), String> {
        let leader = self.leading().ok_or("this server does not lead")?;
        leader.may_hand_over_to(now, &self.core, id)
    }

    /// The size beyond which the tree must not grow, in bytes: its own limit, or on a leader that
    /// of the smallest voter.
    #[must_use]
    pub fn tree_limit(&self) -> Option<usize> {
        let limits = &self.core.tree_limits;
        let own = *limits.get(&self.core.my_id)?;
        let counts = |id| self.leading().is_some() && self.core.configs.is_voter(id);
        Some(
            limits
                .iter()
                .filter(|(id, _)| counts(**id))
                .map(|(_, bytes)| *bytes)
                .fold(own, usize::min),
        )
    }

    /// The size of the recent transactions in memory.
    #[must_use]
    pub fn history_bytes(&self) -> usize {
        self.core.history.bytes()
    }

    /// Its id.
    #[must_use]
    pub fn my_id(&self) -> ServerId {
        self.core.my_id
    }

    /// The leader it follows; itself when it leads.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        self.roles.leader(&self.core)
    }

    /// Its current vote.
    #[must_use]
    pub fn vote(&self) -> Vote {
        if let Role::Looking(election) = &self.roles.current {
            election.proposal()
        } else {
            self.core.elections.vote
        }
    }

    /// The round of the last election.
    #[must_use]
    pub fn round(&self) -> i64 {
        self.core.elections.round
    }

    /// The state of its own history, which decides if it may vote.
    #[must_use]
    pub fn history_state(&self) -> HistoryState {
        self.core.history_state
    }

    /// The configured floor, if its history ends before that.
    #[must_use]
    pub fn falls_short_of(&self) -> Option<Zxid> {
        Some(self.core.options.at_least).filter(|it| self.core.position() < *it)
    }

    /// Whose history it has.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.core.identities.own
    }

    /// The last epoch that it promised to follow.
    #[must_use]
    pub fn accepted_epoch(&self) -> Epoch {
        self.core.epochs.accepted
    }

    /// The epoch of its history.
    #[must_use]
    pub fn current_epoch(&self) -> Epoch {
        self.core.epochs.current
    }

    /// The end of its history.
    #[must_use]
    pub fn last_logged(&self) -> Zxid {
        self.core.history.last()
    }

    /// The end of the history on its disk.
    #[must_use]
    pub fn last_flushed(&self) -> Zxid {
        self.core.history.flushed()
    }

    /// On a standby: the zxid up to which it has its source's history on disk.
    #[must_use]
    pub fn standby_at(&self) -> Option<Zxid> {
        let core = &self.core;
        // While the log is rewritten, only the epoch is certain.
        core.is_standby()
            .then(|| match core.history.is_durable_to(Zxid::ZERO) {
                true => core.position(),
                false => core.epochs.current.start(),
            })
    }

    /// True if it is a standby that calls one address.
    #[must_use]
    pub fn is_site(&self) -> bool {
        self.core.is_site()
    }

    /// True if it is a standby that keeps its data from a source that has less.
    #[must_use]
    pub fn refuses_source(&self) -> bool {
        self.core.elections.refusals > 0
    }

    /// True if this follower drops a site's writes for this session.
    #[must_use]
    pub fn drops_writes(&self, link: LinkId, session: crate::zxid::SessionId) -> bool {
        let master = self.roles.observer_master.as_ref();
        master.is_some_and(|it| it.drops_writes(link, session))
    }

    /// True if the leader that it learns from has shown this server's own ensemble id.
    #[must_use]
    pub fn learns_from_kin(&self) -> bool {
        matches!(&self.roles.current, Role::Observing(it) if it.is_kin(&self.core))
    }

    /// True if this is a promoted standby, and only its former source can have had this zxid.
    pub(crate) fn has_lost(&self, zxid: Zxid) -> bool {
        self.core.options.standby.has_lost(zxid)
    }

    /// The last transaction applied to the tree.
    #[must_use]
    pub fn last_committed(&self) -> Zxid {
        self.core.history.applied()
    }

    /// The last transaction that a backup may have: it is committed, and in this server's files.
    /// `None` unless the server serves, because after a start its whole log is applied, committed
    /// or not.
    #[must_use]
    pub fn last_shippable(&self) -> Option<Zxid> {
        let history = &self.core.history;
        let last = match mutant!(ShipsProposals) {
            true => history.flushed(),
            false => history.flushed().min(history.applied()),
        };
        (self.is_serving() && history.is_durable_to(last)).then_some(last)
    }

    /// How long this process has been suspended in total. That time must not count as silence of
    /// others.
    #[must_use]
    pub fn suspended_ms(&self) -> u64 {
        self.suspended_ms
    }

    /// How much of the last `span_ms` this process was suspended, even if no input has come since.
    #[must_use]
    pub fn suspended_within(&self, span_ms: u64, now: Time) -> u64 {
        let due = self.next_deadline().max(self.stepped_at);
        let (end, length_ms) = self.last_suspension;
        let overlap_ms = (end.0 + span_ms).saturating_sub(now.0).min(length_ms);
        (now.0.saturating_sub(due.0) + overlap_ms).min(span_ms)
    }

    /// The committed and the proposed configuration.
    #[must_use]
    pub fn configs(&self) -> &Configs {
        &self.core.configs
    }

    /// The committed configuration.
    #[must_use]
    pub fn config(&self) -> &Arc<QuorumConfig> {
        self.core.configs.committed()
    }

    /// The last seen configuration: the proposed one if there is one, otherwise the committed one.
    #[must_use]
    pub fn last_seen_config(&self) -> &Arc<QuorumConfig> {
        self.core.configs.last_seen()
    }

    /// On the leader or an observer master: the learners in sync, each with true if it is an
    /// observer.
    pub fn active_learners(&self) -> impl Iterator<Item = (ServerId, bool)> {
        let own = self.leading().into_iter().flat_map(Leader::active_learners);
        own.chain(self.own_observers().map(|it| (it.id, true)))
    }

    fn leading(&self) -> Option<&Leader> {
        match &self.roles.current {
            Role::Leading(leader) => Some(leader),
            _ => None,
        }
    }

    fn own_observers(&self) -> impl Iterator<Item = &LearnerLink> {
        self.roles
            .observer_master
            .iter()
            .flat_map(ObserverMaster::active)
    }

    /// True if it is an observer master, and has observers.
    #[must_use]
    pub fn serves_observers(&self) -> bool {
        self.own_observers().next().is_some()
    }

    /// On an observer: the follower that it learns from, unless that is the leader.
    #[must_use]
    pub fn observer_master(&self) -> Option<ServerId> {
        self.roles.observer_master()
    }

    /// True if the revalidations on this connection must keep their order. Apache's observer
    /// masters match each answer with their oldest question.
    #[must_use]
    pub fn orders_revalidations(&self, link: LinkId) -> bool {
        self.core.options.has_master_port && !self.takes_late_syncs(link)
    }

    /// On the leader: the servers that count towards the quorum of a new configuration. Those are
    /// itself, and the followers that will acknowledge proposals. An observer will not, until the
    /// configuration that gives it a vote is committed; nor will a voter that has lost some of its
    /// history, or a follower that was told to observe.
    pub(crate) fn synced(&self) -> BTreeSet<ServerId> {
        let Role::Leading(leader) = &self.roles.current else {
            return BTreeSet::new();
        };
        leader.lasting_followers().chain([self.my_id()]).collect()
    }

    /// On the leader: when it sent the last ping that a learner has answered. That learner has
    /// received all earlier commits.
    #[must_use]
    pub fn in_step_at(&self, learner: ServerId) -> Option<Time> {
        match self.leading() {
            Some(leader) => leader.asked_at_of(learner),
            None => Some(self.own_observers().find(|it| it.id == learner)?.asked_at),
        }
    }

    /// On the leader: the server at the other end of a connection.
    #[must_use]
    pub fn learner_of(&self, link: LinkId) -> Option<ServerId> {
        self.leading()?.learner_of(link)
    }

    /// True if this server leads, and the learner on this connection serves clients. The caller
    /// checks its requests and proposes the results. A request that reaches the peer itself ends
    /// its connection.
    #[must_use]
    pub fn takes_requests_of(&self, link: LinkId) -> bool {
        matches!(&self.roles.current, Role::Leading(leader) if leader.takes_requests_of(link))
    }

    /// On the leader: true if a learner accepts the answer to a sync after later commits.
    #[must_use]
    pub fn takes_late_syncs(&self, link: LinkId) -> bool {
        matches!(&self.roles.current, Role::Leading(leader) if leader.takes_late_syncs(link))
    }

    /// True if this server learns from Apache's leader or observer master.
    pub(crate) fn learns_from_apache(&self) -> bool {
        match &self.roles.current {
            Role::Following(learner) | Role::Observing(learner) => {
                !learner.feature_level.is_extended()
            }
            _ => false,
        }
    }

    /// On the leader: the number of proposals waiting for acks.
    #[must_use]
    pub fn outstanding(&self) -> usize {
        self.leading().map_or(0, Leader::outstanding)
    }
}

impl Roles {
    pub(super) fn observer_master(&self) -> Option<ServerId> {
        match &self.current {
            Role::Observing(learner) => learner.master,
            _ => None,
        }
    }

    pub(super) fn state(&self) -> PeerState {
        match &self.current {
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => {
                PeerState::Looking
            }
            Role::Leading(_) => PeerState::Leading,
            Role::Following(_) => PeerState::Following,
            Role::Observing(_) => PeerState::Observing,
        }
    }

    pub(super) fn is_serving(&self) -> bool {
        match &self.current {
            Role::Leading(leader) => leader.is_established(),
            Role::Following(learner) | Role::Observing(learner) => learner.is_broadcasting(),
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => false,
        }
    }

    pub(super) fn leader(&self, core: &PeerCore) -> Option<ServerId> {
        match &self.current {
            Role::Leading(_) => Some(core.my_id),
            Role::Following(learner) | Role::Observing(learner) => Some(learner.leader()),
            Role::Looking(_) | Role::Calling(_) | Role::Settling | Role::Halted => None,
        }
    }
}
