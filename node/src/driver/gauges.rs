//! The driver's measurements, and the status that it publishes. Latencies between servers are
//! sampled once for a batch, not for each transaction.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::member::Member;
use node_core::peer::cause::LeaveCause;
use node_core::peer::effect::{LinkId, Reason, RoleInfo};
use node_core::proto::election::PeerState;
use node_core::proto::quorum::Packet;
use node_core::proto::txn::{Txn, TxnEntry};
use node_core::replica::Replica;
use node_core::zxid::{ServerId, Time, Zxid};

use super::Driver;
use crate::measure::Totals;
use crate::metrics::Metrics;
use crate::metrics::tally::Namespaces;
use crate::status::{Learner, Status};

/// The most batches whose time is kept.
const BATCHES: usize = 256;

/// As with Apache, `hash` shows the digests at the last 1,024 zxids that are multiples of 128.
const DIGESTS: (usize, i64) = (1024, 128);

#[derive(Debug, Default)]
pub(super) struct Gauges {
    /// The sizes of the transactions that were logged in this batch.
    pub(super) logged: Totals,
    /// The cause for the next change of the role.
    pub(super) left: Option<LeaveCause>,
    /// On the leader: the last zxid of each recent batch of proposals, and when that was sent.
    batches: VecDeque<(Zxid, Instant)>,
    committed: Zxid,
    acknowledged: BTreeMap<ServerId, Zxid>,
}

impl Gauges {
    /// The age of the newest batch that ends after `before`, and not after `now`.
    fn age(&self, before: Zxid, now: Zxid) -> Option<Duration> {
        let (end, sent) = self.batches.iter().rev().find(|(end, _)| *end <= now)?;
        (*end > before).then(|| sent.elapsed())
    }
}

/// The transactions that are applied under one lock.
#[derive(Default)]
pub(super) struct Applied {
    count: u64,
    expired: u64,
    /// The time of the first, by the leader's clock.
    time: Option<i64>,
    sizes: Namespaces,
}

impl Applied {
    pub(super) fn add(&mut self, metrics: &Metrics, entry: &TxnEntry) {
        self.count += 1;
        self.time.get_or_insert(entry.header.time);
        // The requests of clients begin with 1.
        let is_expiry = matches!(entry.txn, Txn::CloseSession { .. }) && entry.header.cxid == 0;
        self.expired += u64::from(is_expiry);
        self.sizes
            .add_writes(&metrics.counted.write_per_namespace, &entry.txn);
    }
}

/// Notes the tree's digest if `hash` shows that of its zxid.
pub(super) fn note_digest(metrics: &Metrics, replica: &Replica) {
    let zxid = replica.last_zxid();
    if let Some(digest) = replica.tree().digest().filter(|_| zxid.0 % DIGESTS.1 == 0) {
        let mut digests = metrics.digests.lock();
        // The later ones were truncated.
        while digests.pop_back_if(|(last, _)| *last >= zxid).is_some() {}
        if digests.len() == DIGESTS.0 {
            digests.pop_front();
        }
        digests.push_back((zxid, digest));
    }
}

/// A batch of the leader's packets on an observer master.
pub(super) struct MasterBatch {
    begun: Instant,
    has_proposals: bool,
    has_commits: bool,
}

impl MasterBatch {
    pub(super) fn end(&self, metrics: &Metrics) {
        if self.has_proposals {
            metrics
                .counted
                .master_proposal_time
                .time(self.begun.elapsed());
        }
        if self.has_commits {
            metrics
                .counted
                .master_commit_time
                .time(self.begun.elapsed());
        }
    }
}

impl Driver {
    pub(super) fn time_master_batch(&self, packets: &[Packet]) -> Option<MasterBatch> {
        self.server
            .member()
            .peer()
            .serves_observers()
            .then(|| MasterBatch {
                begun: Instant::now(),
                has_proposals: packets.iter().any(|it| matches!(it, Packet::Proposal(_))),
                has_commits: packets.iter().any(|it| matches!(it, Packet::Commit(_))),
            })
    }

    fn instant(&self, time: Time) -> Instant {
        self.started + Duration::from_millis(time.0)
    }

    /// The age of a transaction. The clocks of two machines may differ.
    fn age(&self, time: i64) -> Duration {
        Duration::from_millis(
            self.clock
                .wall_ms
                .saturating_sub(time)
                .max(0)
                .unsigned_abs(),
        )
    }

    pub(super) fn count_applied(&self, mut applied: Applied) {
        let (Some(time), counted) = (applied.time, &self.shared.metrics.counted) else {
            return;
        };
        applied.sizes.hand_in(&counted.write_per_namespace);
        counted.propagation_latency.time(self.age(time));
        if self.leads() {
            counted.commits.add(applied.count);
            counted.expired.add(applied.expired);
        } else {
            counted.learner_commits.add(applied.count);
            counted.commit_latency.time(self.age(time));
        }
    }

    /// Counts what was logged in this batch. A leader is about to send it.
    pub(super) fn count_logged(&mut self) {
        let (logged, metrics) = (
            std::mem::take(&mut self.gauges.logged),
            &self.shared.metrics,
        );
        if logged.count == 0 {
            return;
        }
        metrics.proposal_sizes.merge(&logged);
        if !self.leads() {
            return metrics.counted.learner_proposals.add(logged.count);
        }
        metrics.counted.proposals.add(logged.count);
        let batches = &mut self.gauges.batches;
        if batches.len() == BATCHES {
            batches.pop_front();
        }
        batches.push_back((self.server.member().peer().last_logged(), Instant::now()));
    }

    pub(super) fn time_packets(&mut self, link: LinkId, packets: &[Packet]) {
        let (peer, counted) = (self.server.member().peer(), &self.shared.metrics.counted);
        let Some(learner) = peer.learner_of(link) else {
            let time = packets.iter().find_map(|packet| match packet {
                Packet::Proposal(it) | Packet::Inform(it) => Some(it.header().ok()?.time),
                _ => None,
            });
            if let Some(time) = time.filter(|_| peer.is_serving()) {
                counted.proposal_latency.time(self.age(time));
            }
            return;
        };
        let acknowledged = packets.iter().rev().find_map(|packet| match packet {
            Packet::Ack(zxid) => Some(*zxid),
            _ => None,
        });
        match acknowledged {
            // This stands for all that was committed when the learner connected.
            Some(zxid) if zxid.counter() == 0 => {
                self.gauges
                    .acknowledged
                    .insert(learner, peer.last_committed());
            }
            Some(zxid) => {
                let before = self.gauges.acknowledged.insert(learner, zxid);
                if let Some(age) = self.gauges.age(before.unwrap_or_default(), zxid) {
                    counted.ack_latency.time(&learner.to_string(), age);
                }
            }
            None => {}
        }
    }

    pub(super) fn leader_lost(&mut self, reason: Reason) {
        let heard_at = self.instant(
            self.server
                .member()
                .peer()
                .leader_heard_at()
                .min(self.clock.now),
        );
        let mut leadership = self.shared.metrics.leadership.lock();
        leadership.lost(reason, heard_at, Instant::now());
        self.gauges.batches.clear();
        self.gauges.acknowledged.clear();
    }

    pub(super) fn count_role(&self, role: &RoleInfo) {
        let (mut leadership, counted) = (
            self.shared.metrics.leadership.lock(),
            &self.shared.metrics.counted,
        );
        let Some(leader) = role.leader else {
            counted.elections.add(1);
            return leadership.looks();
        };
        let Some(times) = leadership.follows((role.epoch, leader), Instant::now()) else {
            return;
        };
        let unavailable = times.election + times.synchronization;
        counted.election_time.time(times.election);
        counted.unavailable_time.time(unavailable);
        match role.state {
            PeerState::Following => counted.follower_sync_time.time(times.synchronization),
            PeerState::Observing => counted.observer_sync_time.time(times.synchronization),
            PeerState::Leading | PeerState::Looking => {
                counted.leader_unavailable_time.time(unavailable)
            }
        }
        times.gap.inspect(|gap| counted.write_gap.time(*gap));
    }

    pub(super) fn publish(&mut self) {
        self.shared.intake.outstanding.set_forwards(!self.leads());
        let member = self.server.member();
        let (peer, committed) = (member.peer(), member.peer().last_committed());
        let before = std::mem::replace(&mut self.gauges.committed, committed);
        if let Some(age) = self.gauges.age(before, committed) {
            self.shared.metrics.counted.quorum_latency.time(age);
            self.pacing.commit_time = age;
        }
        self.shared.freshness.renew(member.fresh_until());
        let mut status = self.shared.status.lock();
        if status.serving && !member.is_serving() {
            status.served_until = Some(Instant::now());
        }
        status.serving = member.is_serving();
        show_read_only(&mut status, member);
        status.refuses_source = peer.refuses_source();
        status.turns_clients_away = member.turns_clients_away();
        status.local_sessions = member.local_sessions();
        status.state = peer.state();
        status.show_history(peer);
        status.session_secret = member.session_secret();
        status.leader = peer.leader();
        status.observer_master = peer.observer_master();
        status.unready_from = peer.unready_from().map(|at| self.instant(at));
        let configs = [peer.config(), peer.last_seen_config()];
        if !status
            .configs
            .iter()
            .map(Arc::as_ptr)
            .eq(configs.map(Arc::as_ptr))
        {
            status.configs = configs.map(Arc::clone).into();
            self.shared.reconfigured.send_replace(());
        }
        status.standby_at = peer.standby_at();
        status.shippable = peer.last_shippable();
        if let (Some(disk), Some(committed)) = (&self.disk, status.shippable) {
            disk.note_committed(committed);
        }
        (status.outstanding, status.pending_syncs) = (member.outstanding(), member.pending_syncs());
        if status.log.is_none() {
            status.log = self.disk.as_ref().map(|disk| disk.log_stats().clone());
        }
        let start = peer.current_epoch().start();
        let learner = |(id, is_observer): (ServerId, bool)| {
            let acknowledged = self.gauges.acknowledged.get(&id).filter(|_| !is_observer);
            Learner {
                id,
                is_observer,
                is_voter: peer.config().is_voter(id),
                is_member: peer.config().member(id).is_some(),
                in_step_at: self.instant(peer.in_step_at(id).unwrap_or(self.clock.now)),
                unacknowledged: acknowledged
                    .map(|it| committed.0.saturating_sub(it.max(&start).0).max(0)),
            }
        };
        status.learners.clear();
        status.learners.extend(peer.active_learners().map(learner));
    }
}

fn show_read_only(status: &mut Status, member: &Member) {
    let takes_readers = member.is_read_only();
    let read_only = takes_readers && !member.is_serving();
    if read_only && !status.read_only {
        tracing::warn!(
            "there is no quorum: until it is back, this server answers only reads, and its data may be old"
        );
    } else if takes_readers && !status.takes_readers {
        tracing::warn!(
            "this server is behind its home: until it has caught up, new clients that allow it get read-only mode, and the others wait"
        );
    }
    (status.takes_readers, status.read_only) = (takes_readers, read_only);
}
