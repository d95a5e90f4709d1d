//! Outstanding proposals: which servers have acknowledged them, and which may be committed.

use std::collections::{BTreeMap, VecDeque};

use crate::quorum::config::QuorumConfig;
use crate::quorum::configs::{Configs, is_quorum};
use crate::zxid::{ServerId, Zxid};

#[derive(Debug)]
pub(crate) struct Proposals {
    last_proposed: Zxid,
    /// The last counter of the epoch.
    last_counter: u32,
    outstanding: VecDeque<Zxid>,
    /// The last acknowledged zxid of each server. Logs are written in order, so it covers all
    /// earlier proposals.
    acked: BTreeMap<ServerId, Zxid>,
}

impl Proposals {
    /// Starts without proposals. The first one follows `start`.
    pub(crate) fn new(start: Zxid, last_counter: u32) -> Self {
        Self {
            last_proposed: start,
            last_counter,
            outstanding: VecDeque::new(),
            acked: BTreeMap::new(),
        }
    }

    pub(crate) fn last_proposed(&self) -> Zxid {
        self.last_proposed
    }

    /// The zxid of the next proposal, or `None` at the end of the epoch.
    pub(crate) fn next(&self) -> Option<Zxid> {
        let next = self.last_proposed.next();
        next.filter(|zxid| zxid.counter() <= self.last_counter)
    }

    pub(crate) fn outstanding(&self) -> usize {
        self.outstanding.len()
    }

    pub(crate) fn propose(&mut self, zxid: Zxid) {
        self.last_proposed = zxid;
        self.outstanding.push_back(zxid);
    }

    pub(crate) fn ack(&mut self, id: ServerId, zxid: Zxid) {
        let acked = self.acked.entry(id).or_default();
        *acked = zxid.max(*acked);
    }

    /// Forgets the acks of a server that has disconnected. When it returns, its history may be
    /// truncated to what is committed.
    pub(crate) fn forget(&mut self, id: ServerId) {
        if mutant!(GoneFollowersAcks) {
            return;
        }
        self.acked.remove(&id);
    }

    /// Removes and returns the oldest proposal if it may be committed.
    ///
    /// This checks the current configurations, not those at the time of the proposal. A server that
    /// loses its vote in a reconfiguration disconnects, and its acks are forgotten. If the old
    /// configuration still counted, later proposals would wait for them forever.
    pub(crate) fn take_committable(&mut self, configs: &Configs) -> Option<Zxid> {
        let zxid = self.outstanding.front()?;
        let has = |id: ServerId| self.acked.get(&id).is_some_and(|acked| acked >= zxid);
        let may_commit = configs.is_quorum(has)
            || mutant!(ReconfigOldQuorum) && is_quorum([&**configs.committed()], has);
        may_commit.then(|| self.outstanding.pop_front()).flatten()
    }

    /// The voter of `config` with the newest history, if that includes `zxid`: the one to lead when
    /// this leader cannot.
    pub(crate) fn best_voter(&self, config: &QuorumConfig, zxid: Zxid) -> Option<ServerId> {
        let has = config
            .voters()
            .filter_map(|id| Some((*self.acked.get(&id)?, id)));
        has.filter(|(acked, _)| *acked >= zxid)
            .max()
            .map(|(_, id)| id)
    }
}
