//! State that a peer keeps in every role: its identity, epochs, configurations, history and last
//! vote.

mod beginning;
mod commits;
pub mod history_state;
pub(crate) mod identity;
mod lag;
mod lists;
mod memory;
pub(crate) mod standby;

use std::collections::BTreeMap;
use std::sync::Arc;

use zoo::server_list::Role;

use crate::limits;
use crate::peer::core::history_state::{HistoryState, Recovered};
use crate::peer::core::identity::Identities;
use crate::peer::core::lag::Lag;
use crate::peer::core::memory::{Elections, Epochs, Loss};
use crate::peer::core::standby::Standby;
use crate::peer::effect::{Effect, Effects, LogCommand};
use crate::peer::election::vote::Vote;
use crate::peer::timing::Timing;
use crate::peer::zab::history::History;
use crate::proto::election::{Notification, PeerState};
use crate::proto::identity::Card;
use crate::quorum::config::QuorumConfig;
use crate::quorum::configs::Configs;
use crate::zxid::{Epoch, ServerId, Time, Zxid};

/// The settings of a peer.
#[derive(Clone, Debug)]
pub struct PeerConfig {
    /// Its id ("myid").
    pub my_id: ServerId,
    /// The committed configuration.
    pub config: QuorumConfig,
    /// Intervals and timeouts.
    pub timing: Timing,
    /// The most transactions in one epoch: [`Zxid::LAST_COUNTER`], or fewer in tests that must
    /// reach the end of an epoch.
    pub last_counter: u32,
    /// True if the configuration may change at runtime ("reconfigEnabled").
    pub reconfig_enabled: bool,
    /// True if its own file makes it an observer ("peerType"). The configuration can make it one as
    /// well.
    pub observer: bool,
    /// True if an observer keeps a log and snapshots. Voters always do.
    pub observer_keeps_disk: bool,
}

impl PeerConfig {
    /// True if it is an observer, by its own file or by the configuration.
    #[must_use]
    pub fn is_observer(&self) -> bool {
        self.observer
            || self
                .config
                .member(self.my_id)
                .is_some_and(|m| m.role == Role::Observer)
    }

    /// True if it keeps a log and snapshots, given the last seen configuration. If it does not,
    /// files left on its disk must not be recovered.
    #[must_use]
    pub fn keeps_disk(&self, last_seen_config: Option<&QuorumConfig>) -> bool {
        let will_vote =
            self.reconfig_enabled && last_seen_config.is_some_and(|c| c.is_voter(self.my_id));
        !self.is_observer() || self.observer_keeps_disk || will_vote
    }
}

/// Further settings of a peer. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerOptions {
    /// Its relation to another ensemble.
    pub standby: Standby,
    /// True if it is a standby that calls one address, and knows none of its source's servers.
    pub is_site: bool,
    /// True if every learner gets a snapshot ("forceSnapshotSync").
    pub forces_snapshots: bool,
    /// True if followers serve the observers ("observerMasterPort").
    pub has_master_port: bool,
    /// The number of observers from which on they learn from observer masters even without that
    /// port, at their quorum ports. With any number, an empty observer gets its tree from one.
    pub masters_from: Option<usize>,
    /// The most learners that get a snapshot at the same time ("leader.maxConcurrentSnapSyncs").
    /// Voters never wait.
    pub max_snapshots: Option<usize>,
    /// The longest time that an observer waits before it connects again.
    pub observer_delay_ms: u64,
    /// The ensemble that this server must belong to ("history.ensemble").
    pub ensemble: Option<i64>,
    /// The history is known to have come this far, so nobody leads with less ("history.atLeast").
    pub at_least: Zxid,
    /// A random number of this process.
    pub entropy: i64,
    /// The key for a history that begins under this process.
    pub session_key: crate::proto::identity::SessionKey,
    /// True if a seed has written the disk. A history then begins with data, at the start of an
    /// epoch.
    pub is_seeded: bool,
}

impl PeerOptions {
    /// True if this server may be an observer master, or learn from one.
    #[must_use]
    pub fn has_masters(&self) -> bool {
        self.has_master_port || self.masters_from.is_some()
    }
}

/// The surroundings of one step of a role.
pub(crate) struct Context<'a> {
    pub(crate) now: Time,
    pub(crate) core: &'a mut PeerCore,
    pub(crate) effects: &'a mut Effects,
}

impl<'a> Context<'a> {
    pub(crate) fn new(now: Time, core: &'a mut PeerCore, effects: &'a mut Effects) -> Self {
        Self { now, core, effects }
    }
}

pub(crate) struct PeerCore {
    pub(crate) my_id: ServerId,
    pub(crate) timing: Timing,
    pub(crate) options: PeerOptions,
    pub(crate) last_counter: u32,
    pub(crate) reconfig_enabled: bool,
    /// False only for an observer without a disk.
    pub(crate) keeps_disk: bool,
    pub(crate) observer: bool,
    pub(crate) epochs: Epochs,
    pub(crate) elections: Elections,
    pub(crate) loss: Loss,
    pub(crate) identities: Identities,
    pub(crate) configs: Configs,
    pub(crate) history: History,
    /// True while the disk accepts no writes.
    pub(crate) disk_blocked: bool,
    /// State of this server's own history, which decides if it votes.
    pub(crate) history_state: HistoryState,
    /// See [`Peer::leader_heard_at`](crate::peer::Peer::leader_heard_at).
    pub(crate) leader_heard_at: Time,
    pub(crate) lag: Lag,
    /// True if it has served in an earlier role.
    pub(crate) has_served: bool,
    /// The largest tree that each server can hold, in bytes, as far as this one knows. That of a
    /// server that is down still counts, because it must be able to return.
    pub(crate) tree_limits: BTreeMap<ServerId, usize>,
    /// The last transaction that this server may have got from another than the leader that
    /// proposed it. If it was damaged on that server, it is damaged here.
    pub(crate) copied_to: Zxid,
    /// The last [`Effect::NoteMismatch`].
    pub(crate) noted_mismatch: Option<bool>,
    /// True once this server was told to stop.
    pub(crate) is_stopping: bool,
    /// The servers in this one's zone that may be its observer master.
    pub(crate) near_servers: Vec<ServerId>,
    /// The last warning about each other server.
    warned: BTreeMap<ServerId, String>,
}

impl PeerCore {
    /// The state at the start of the process.
    pub(crate) fn new(
        config: PeerConfig,
        options: PeerOptions,
        recovered: Recovered,
        now: Time,
    ) -> Self {
        let Recovered {
            accepted_epoch,
            current_epoch,
            last_zxid,
            recent,
            last_seen_config,
            history_state,
            committed,
            identity,
        } = recovered;
        let keeps_disk = config.keeps_disk(last_seen_config.as_ref());
        let copied_to = copied_before_start(&config, options, accepted_epoch, last_zxid);
        let mut loss = Loss::new(now, keeps_disk && history_state == HistoryState::Copied);
        if !keeps_disk || history_state != HistoryState::Whole {
            loss.forget_promises(now, &config.timing);
        }
        Self {
            my_id: config.my_id,
            observer: config.is_observer(),
            timing: config.timing,
            last_counter: config.last_counter,
            reconfig_enabled: config.reconfig_enabled,
            keeps_disk,
            epochs: Epochs {
                accepted: accepted_epoch,
                current: current_epoch,
                late_promise: Epoch(0),
                owes_current: false,
            },
            elections: Elections::new(),
            loss,
            identities: Identities::new(identity),
            configs: Configs::new(config.config),
            history: History::recovered(recent, last_zxid).with_commits_to(committed),
            disk_blocked: false,
            history_state: match keeps_disk {
                true => history_state,
                false => HistoryState::Lost,
            },
            leader_heard_at: now,
            lag: Lag::default(),
            has_served: false,
            options,
            tree_limits: BTreeMap::new(),
            copied_to,
            noted_mismatch: None,
            is_stopping: false,
            near_servers: Vec::new(),
            warned: BTreeMap::new(),
        }
    }

    /// Logs a line about another server, unless that would repeat the last one.
    pub(crate) fn warn(&mut self, about: ServerId, line: String, effects: &mut Effects) {
        if self.warned.insert(about, line.clone()).as_ref() != Some(&line) {
            effects.push(Effect::Warn(line));
        }
    }

    /// True if the last digest in a transaction was not this server's.
    pub(crate) fn has_mismatch(&self) -> bool {
        self.noted_mismatch == Some(true)
    }

    /// Notes the successor in a handover notice. It is waited for as long as a silent leader would
    /// be, even if it has led a moment ago.
    pub(crate) fn make_way_for(&mut self, now: Time, successor: Option<ServerId>) {
        if let Some(id) = successor.filter(|id| *id != self.my_id) {
            self.elections.avoided.remove(&id);
            self.elections.successor = Some((id, now.after(self.timing.silence_min_ms)));
        }
    }

    /// True if a learner's promise is too far ahead to be believed.
    pub(crate) fn is_far_behind(&self, promised: Epoch) -> bool {
        promised.0 > self.epochs.accepted.max(self.options.standby.floor()).0 + limits::EPOCHS_AHEAD
    }

    /// True if a configuration from the history or from another server can become this server's.
    pub(crate) fn takes_config(&self, config: &QuorumConfig) -> bool {
        self.reconfig_enabled && !self.options.standby.is_of_source(config.version)
    }

    /// True if this server counts in no quorum: it votes neither in the current nor in the proposed
    /// configuration, or its history is not whole.
    pub(crate) fn only_observes(&self) -> bool {
        if self.configs.is_voter(self.my_id) {
            !self.is_whole()
        } else {
            self.observer
        }
    }

    /// True for a standalone server. Like Apache's, it starts no epoch until its zxid counter runs
    /// out.
    ///
    /// If it later becomes part of an ensemble, that ensemble starts with epoch 1, perhaps without
    /// it. The same zxids must not name different transactions. And if an ensemble already runs
    /// that this server's files merely fail to name, a later epoch would let this server win the
    /// next election there.
    pub(crate) fn is_standalone(&self) -> bool {
        !self.has_addresses() && self.history.last().counter() < self.last_counter
    }

    /// False if it was started without a list of servers.
    pub(crate) fn has_addresses(&self) -> bool {
        let me = self.configs.committed().member(self.my_id);
        me.is_none_or(|me| !me.addresses.is_empty())
    }

    /// True if there is an election connection to this server that works in both directions, and it
    /// is of this ensemble.
    pub(crate) fn reaches(&self, id: ServerId) -> bool {
        let is_foreign = |card: &Card| self.is_foreign(card.ensemble);
        let is_linked = self.elections.links.get(&id) == Some(&true);
        id == self.my_id || is_linked && !self.identities.card_of(id).is_some_and(is_foreign)
    }

    /// True if the log must make progress first: until then, this server cannot say in an election
    /// where its history ends and be sure to keep it.
    pub(crate) fn waits_for_log(&self) -> bool {
        self.history.is_truncating() || self.disk_blocked && !self.history.is_durable()
    }

    /// True while this server does not vote for `id`, a leader that it has lost.
    pub(crate) fn avoids(&self, now: Time, id: ServerId) -> bool {
        self.elections
            .avoided
            .get(&id)
            .is_some_and(|until| now < *until)
    }

    /// True if this server has refused this leader a moment ago. The leader may stay all the same:
    /// it is Apache's, or does not know that this server votes.
    pub(crate) fn has_just_refused(&self, now: Time, leader: ServerId) -> bool {
        self.elections
            .refused
            .is_some_and(|(id, until)| id == leader && now < until)
    }

    /// Records that a connection came up or broke. A new connection proves that both directions
    /// work, so its server is no longer avoided.
    pub(crate) fn link(&mut self, peer: ServerId, up: bool) {
        self.elections.heard_from.remove(&peer);
        self.loss.still_forgetful.remove(&peer);
        if self.elections.links.insert(peer, up) != Some(up) && up {
            self.elections.avoided.remove(&peer);
            // Earlier attempts may have failed only because this connection was down.
            self.elections.setbacks = 0;
        }
    }

    /// How long a leader may wait for a quorum to connect, this time.
    pub(crate) fn discovery_ms(&self) -> u64 {
        self.timing
            .doubled(self.timing.discovery_ms, self.elections.setbacks)
    }

    /// How long a learner may try to connect, this time.
    pub(crate) fn connect_ms(&self) -> u64 {
        self.timing
            .doubled(self.timing.connect_ms, self.elections.setbacks)
    }

    /// Starts to keep a log and a snapshot if this server ran without a disk and now gets a vote.
    fn keep_disk_as_voter(&mut self, effects: &mut Effects) {
        if self.keeps_disk || !self.configs.is_voter(self.my_id) {
            return;
        }
        self.keeps_disk = true;
        effects.push(Effect::KeepData);
        self.note_identity(effects);
        // There was no disk to note it on, and the wrong tree is about to be written to this one.
        if self.has_mismatch() && !mutant!(NewDiskLacksMismatch) {
            effects.push(Effect::NoteMismatch(true));
        }
        effects.push(Effect::SaveAcceptedEpoch(self.epochs.accepted));
        (self.epochs.owes_current, self.loss.is_restored) = (true, false);
        effects.push(LogCommand::Replace(self.history.applied()));
        effects.extend(
            self.history
                .after(self.history.applied())
                .cloned()
                .map(LogCommand::Append),
        );
        self.history.move_to_disk();
    }

    /// True if this server may be elected. That includes voters of the proposed configuration: one
    /// of them may have the newest history, and it still needs a quorum of both configurations.
    pub(crate) fn may_stand(&self) -> bool {
        let me = self.my_id;
        let will_vote = self.configs.proposed().is_some_and(|c| c.is_voter(me));
        (self.configs.committed().is_voter(me) && !self.observer || will_vote)
            && self.is_whole()
            && self.position() >= self.floor()
            && (self.lacks_for_promotion().is_none() || mutant!(ShortStandbyLeads))
    }

    /// The message that carries `vote`.
    pub(crate) fn notification(
        &self,
        to: ServerId,
        state: PeerState,
        round: i64,
        vote: Vote,
    ) -> Notification {
        Notification {
            state,
            leader: vote.leader,
            zxid: vote.zxid,
            round,
            peer_epoch: vote.peer_epoch,
            version: Notification::VERSION,
            config: self.list_for(to, state).to_owned(),
            card: Some(self.card()),
        }
    }

    /// Notes a configuration that the history now contains. An earlier proposed one must be
    /// committed by then: a leader never proposes two at a time.
    pub(crate) fn see_config(&mut self, config: QuorumConfig, effects: &mut Effects) {
        if !self.takes_config(&config) || config.version <= self.configs.last_seen().version {
            return;
        }
        if let Some(before) = self.configs.proposed().cloned() {
            self.activate_config(before, effects);
        }
        let config = Arc::new(config);
        effects.push(Effect::SaveNextConfig(config.clone()));
        self.configs.propose(config);
        self.keep_disk_as_voter(effects);
    }

    /// Drops a proposed configuration that is newer than `zxid`, the new end of the history.
    pub(crate) fn forget_config_after(&mut self, zxid: Zxid, effects: &mut Effects) {
        if self.configs.cut(zxid) {
            effects.push(Effect::ForgetNextConfig);
        }
    }

    /// Takes the configuration of a history that replaces this server's own. The previously
    /// proposed one is void.
    pub(crate) fn replace_config(
        &mut self,
        (end, config): (Zxid, Option<QuorumConfig>),
        effects: &mut Effects,
    ) {
        if !self.reconfig_enabled {
            return;
        }
        if mutant!(VoidReconfig) {
            return self.forget_config_after(end, effects);
        }
        let config = config.filter(|config| self.takes_config(config));
        self.configs.replace(config, end);
        effects.push(match self.configs.proposed() {
            Some(config) => Effect::SaveNextConfig(config.clone()),
            None => Effect::ForgetNextConfig,
        });
        self.keep_disk_as_voter(effects);
    }

    /// Switches to a committed configuration.
    pub(crate) fn activate_config(&mut self, config: Arc<QuorumConfig>, effects: &mut Effects) {
        if !self.takes_config(&config) || config.version <= self.configs.committed().version {
            return;
        }
        let role = config.member(self.my_id).map(|m| m.role);
        self.observer = role == Some(Role::Observer);
        effects.push(Effect::SaveConfig(config.clone()));
        self.configs.commit(config);
        self.keep_disk_as_voter(effects);
    }

    /// Switches to the last seen configuration.
    pub(crate) fn activate_last_seen_config(&mut self, effects: &mut Effects) {
        let config = self.configs.last_seen().clone();
        self.activate_config(config, effects);
    }
}

/// The part of a history on disk that may be a copy. Only the last leader's own transactions are
/// certain to have come from it, unless an observer master has passed them on. A voter can have had
/// one only before the last reconfiguration.
fn copied_before_start(
    config: &PeerConfig,
    options: PeerOptions,
    accepted: Epoch,
    last: Zxid,
) -> Zxid {
    let masters_reach = match options.has_masters() {
        true if options.has_master_port || config.is_observer() => last,
        true => config.config.version,
        false => Zxid::ZERO,
    };
    match mutant!(RestartForgetsCopies) {
        true => Zxid::ZERO,
        false => last.min(accepted.start().max(masters_reach)),
    }
}
