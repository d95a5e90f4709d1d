//! Status of the server, which the driver publishes for four-letter words and metrics.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use node_core::budget::Budget;
use node_core::member::HOLD_MS;
use node_core::peer::Peer;
use node_core::peer::history_state::HistoryState;
use node_core::proto::election::PeerState;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{Epoch, ServerId, Zxid};
use zoo::answers::{
    DISK, ENSEMBLE, EPOCH, HOLDS_WRITES, LAGGING, LOST_WRITES, Mode, NO_VOTE, READ_ONLY,
    SHUTTING_DOWN, STANDBY_AT, UNCONFIRMED,
};
use zoo::server_list::HostPort;

use crate::storage::log_writer::{DiskState, LogStats};

/// Text after "Zookeeper version:". Clients parse the first three numbers, and scanners look up
/// advisories by them. They name the newest 3.9 whose advisories all have a row in
/// docs/reference/advisories.md.
pub const VERSION: &str = concat!(
    "3.9.7-zookeeper-node-",
    env!("CARGO_PKG_VERSION"),
    ", built on 2026-12-25 00:00 UTC"
);

/// Status of the server; see the module.
#[derive(Clone, Debug)]
pub struct Status {
    /// Its id.
    pub my_id: ServerId,
    /// Its state: looking, leading, following or observing.
    pub state: PeerState,
    /// True if it is standalone by configuration.
    pub standalone: bool,
    /// True if it serves under a leader, which may be itself.
    pub serving: bool,
    /// When it last ceased to serve.
    pub served_until: Option<Instant>,
    /// Its progress in stopping.
    pub stage: Stage,
    /// True if it has no leader, and answers reads all the same.
    pub read_only: bool,
    /// True if it answers handshakes as read-only. A site that is behind does so while it serves.
    pub takes_readers: bool,
    /// On a standby: true if it does not follow, because its source has lost data.
    pub refuses_source: bool,
    /// True if it would refuse writes as the leader.
    pub holds_writes: bool,
    /// True if it leads, and leaves the clients to the other servers.
    pub turns_clients_away: bool,
    /// Number of sessions that only this server knows.
    pub local_sessions: usize,
    /// True if its history is not known to be complete, so it may not vote.
    pub cannot_vote: bool,
    /// True if the reason is that its files are a copy.
    pub is_copy: bool,
    /// `history.atLeast`, if its history ends before that.
    pub short_of: Option<Zxid>,
    /// The secret of its sessions.
    pub session_secret: Option<node_core::member::session::Secret>,
    /// The id of its ensemble, once that is settled.
    pub ensemble: Option<i64>,
    /// The number of its folders with committed writes that a leader has lacked.
    pub diverged_histories: usize,
    /// The epoch of its history.
    pub epoch: Epoch,
    /// The last epoch that it has promised to follow.
    pub accepted_epoch: Epoch,
    /// Its leader, which can be the server itself.
    pub leader: Option<ServerId>,
    /// On an observer: the follower that it learns from.
    pub observer_master: Option<ServerId>,
    /// On an observer: when it lags too far for new clients, unless its leader confirms it first.
    pub unready_from: Option<Instant>,
    /// Last transaction in its log.
    pub last_logged: Zxid,
    /// Last transaction on its disk.
    pub last_flushed: Zxid,
    /// On a standby: the end of the source's history on its disk.
    pub standby_at: Option<Zxid>,
    /// Last transaction that a backup may have, while it serves.
    pub shippable: Option<Zxid>,
    /// State of the log's disk. Unless it works, nothing is acknowledged.
    pub disk: DiskState,
    /// When the driver began to save an epoch or a configuration. It does nothing else until that
    /// is done, and so does not update this status.
    pub saves_since: Option<Instant>,
    /// Number of requests that wait for their commit.
    pub outstanding: usize,
    /// On the leader or an observer master: the learners in sync.
    pub learners: Vec<Learner>,
    /// On the leader: number of syncs that wait for their answer.
    pub pending_syncs: usize,
    /// Its memory.
    pub memory: MemoryUse,
    /// Statistics of the log, if it keeps one.
    pub log: Option<Arc<LogStats>>,
    /// Text of the configuration in force.
    pub config: String,
    /// Number of voters in it.
    pub quorum_size: usize,
    /// On a voter: the number of other voters to which it has no election connection.
    pub unreached_servers: Option<usize>,
    /// The committed and the last seen configuration. Their members may call this server.
    pub configs: Vec<Arc<QuorumConfig>>,
    /// Its address in the configuration, if it has only one and knows it without a lookup.
    pub own_address: Option<IpAddr>,
    /// The address at which it listens for clients. A reconfiguration can change it.
    pub client: Option<HostPort>,
    /// The same for the port that takes only TLS.
    pub secure_client: Option<HostPort>,
}

/// The budget, and the parts of its use that only the driver knows. All is in bytes.
#[derive(Clone, Copy, Debug)]
pub struct MemoryUse {
    /// The budget in force.
    pub budget: Budget,
    /// The size beyond which the tree must not grow. On a leader, it is that of the smallest voter.
    pub tree_limit: Option<usize>,
    /// Recent transactions.
    pub history: usize,
    /// The queues of all links.
    pub learners: usize,
}

impl MemoryUse {
    /// The state before the driver runs, with this much memory in all.
    pub(crate) fn of(total: usize) -> Self {
        Self {
            budget: Budget::tightest(total),
            tree_limit: None,
            history: 0,
            learners: 0,
        }
    }
}

/// The stages on a server's way to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Nobody has told it to stop.
    Running,
    /// It serves as usual, but is not ready.
    Announced,
    /// It takes no new sessions, and lets its clients go.
    Leaving,
}

/// A learner, as its leader sees it.
#[derive(Clone, Copy, Debug)]
pub struct Learner {
    /// Its id.
    pub id: ServerId,
    /// True if it is connected as an observer.
    pub is_observer: bool,
    /// True if the configuration gives it a vote.
    pub is_voter: bool,
    /// True if the configuration lists it at all, unlike a standby.
    pub is_member: bool,
    /// It has received everything that was committed before this time.
    pub in_step_at: Instant,
    /// The committed transactions that it has not acknowledged, if it is a follower.
    pub unacknowledged: Option<i64>,
}

impl Default for Status {
    fn default() -> Self {
        Self {
            my_id: ServerId(0),
            state: PeerState::Looking,
            standalone: false,
            serving: false,
            served_until: None,
            stage: Stage::Running,
            read_only: false,
            takes_readers: false,
            refuses_source: false,
            holds_writes: false,
            turns_clients_away: false,
            local_sessions: 0,
            cannot_vote: false,
            is_copy: false,
            short_of: None,
            session_secret: None,
            ensemble: None,
            diverged_histories: 0,
            epoch: Epoch(0),
            accepted_epoch: Epoch(0),
            leader: None,
            observer_master: None,
            unready_from: None,
            last_logged: Zxid::ZERO,
            last_flushed: Zxid::ZERO,
            standby_at: None,
            shippable: None,
            disk: DiskState::Works,
            saves_since: None,
            outstanding: 0,
            learners: Vec::new(),
            pending_syncs: 0,
            memory: MemoryUse::of(0),
            log: None,
            config: String::new(),
            quorum_size: 0,
            unreached_servers: None,
            configs: Vec::new(),
            own_address: None,
            client: None,
            secure_client: None,
        }
    }
}

impl Status {
    /// Takes over what the server's disk holds. The ports open before the driver runs, and until
    /// then a restarted member must not pass for a new one.
    pub(crate) fn show_history(&mut self, peer: &Peer) {
        self.cannot_vote = peer.history_state() != HistoryState::Whole;
        self.is_copy = peer.history_state() == HistoryState::Copied;
        self.short_of = peer.falls_short_of();
        let ensemble = peer.identity().ensemble;
        self.ensemble = ensemble.is_settled.then_some(ensemble.number);
        (self.epoch, self.accepted_epoch) = (peer.current_epoch(), peer.accepted_epoch());
        (self.last_logged, self.last_flushed) = (peer.last_logged(), peer.last_flushed());
    }

    /// The host in this server's line of the membership.
    pub(crate) fn own_host(&self) -> Option<String> {
        let own = self.configs.iter().find_map(|it| it.member(self.my_id))?;
        Some(own.addresses.first()?.host.clone())
    }

    /// True if it leads an ensemble, and serves.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.state == PeerState::Leading && self.serving && !self.standalone
    }

    /// When it began to save an epoch or a configuration, if that has taken so long that its
    /// clients are disconnected.
    pub(crate) fn hangs_since(&self) -> Option<Instant> {
        let is_long = |since: &Instant| since.elapsed() >= Duration::from_millis(HOLD_MS);
        self.saves_since.filter(is_long)
    }

    /// The phase of the protocol, in Apache's words. Discovery counts as a part of synchronization.
    pub(crate) fn phase(&self) -> &'static str {
        match self.state {
            PeerState::Looking => "election",
            _ if self.serving => "broadcast",
            _ => "synchronization",
        }
    }

    pub(crate) fn slow_flushes(&self) -> u64 {
        self.log.as_ref().map_or(0, |log| log.slow_flushes.get())
    }

    /// The zxid that `srvr` and `stat` show, if `applied` is the last transaction that was applied.
    /// As with Apache, a leader shows its epoch before anything is written in it. That
    /// distinguishes a new leader from an old one that has not noticed yet.
    #[must_use]
    pub fn shown_zxid(&self, applied: Zxid) -> Zxid {
        match self.state {
            PeerState::Leading if !self.standalone => applied.max(self.epoch.start()),
            _ => applied,
        }
    }

    /// The lines at the end of `srvr` that Apache's servers do not have. The epoch is last, and
    /// shows that none is missing.
    #[must_use]
    pub fn own_lines(&self) -> String {
        let mut text = self.history_lines() + &self.disk_line() + &self.stage_line();
        if self.unready_from.is_some_and(|at| at <= Instant::now()) {
            text += &format!("{LAGGING}\n");
        }
        if self.diverged_histories > 0 {
            text += &format!("{LOST_WRITES}\n");
        }
        if self.holds_writes {
            text += &format!("{HOLDS_WRITES}\n");
        }
        text += &self.ensemble_line();
        if !self.standalone {
            text += &format!("{EPOCH} {}\n", self.epoch.0);
        }
        text
    }

    /// The lines that it adds while it does not serve. A standby is promoted in that state, so it
    /// tells what it has.
    pub(crate) fn lines_without_leader(&self) -> String {
        self.standby_at
            .map(|_| self.history_lines() + &self.ensemble_line())
            .unwrap_or_default()
            + &self.disk_line()
            + &self.stage_line()
    }

    fn ensemble_line(&self) -> String {
        let line = self.ensemble.map(|id| format!("{ENSEMBLE} {id:#x}\n"));
        line.unwrap_or_default()
    }

    fn stage_line(&self) -> String {
        match self.stage {
            Stage::Running => String::new(),
            Stage::Announced | Stage::Leaving => format!("{SHUTTING_DOWN}\n"),
        }
    }

    fn history_lines(&self) -> String {
        let unconfirmed = self.cannot_vote.then(|| format!("{UNCONFIRMED}\n"));
        let standby = self.standby_at.map(|at| format!("{STANDBY_AT} {at}\n"));
        let is_voter = self
            .configs
            .first()
            .is_some_and(|it| it.is_voter(self.my_id));
        let no_vote = (self.cannot_vote && is_voter).then(|| format!("{NO_VOTE}\n"));
        unconfirmed
            .into_iter()
            .chain(no_vote)
            .chain(standby)
            .collect()
    }

    /// A line about the disk, or nothing while it works.
    #[must_use]
    pub fn disk_line(&self) -> String {
        match self.disk {
            DiskState::Works => String::new(),
            state => format!("{DISK}{}\n", state.word()),
        }
    }

    /// The mode as in `srvr` and `mntr`.
    #[must_use]
    pub fn mode(&self) -> &'static str {
        if self.read_only {
            READ_ONLY
        } else {
            self.role()
        }
    }

    /// Its part in the ensemble. A read-only server is looking for a leader.
    pub(crate) fn role(&self) -> &'static str {
        match self.state {
            _ if self.standalone => Mode::Standalone.word(),
            PeerState::Leading => Mode::Leader.word(),
            PeerState::Following => Mode::Follower.word(),
            PeerState::Observing => Mode::Observer.word(),
            PeerState::Looking => "looking",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_shows_its_epoch_before_anything_is_written_in_it() {
        let (old, new) = (Zxid::new(Epoch(2), 7), Zxid::new(Epoch(3), 1));
        let mut status = Status {
            epoch: Epoch(3),
            ..Status::default()
        };
        assert_eq!(status.shown_zxid(old), old);
        status.state = PeerState::Leading;
        assert_eq!(status.shown_zxid(old), Zxid::new(Epoch(3), 0));
        assert_eq!(status.shown_zxid(new), new);
        status.standalone = true;
        assert_eq!(status.shown_zxid(old), old);
    }
}
