//! Counts what happened in a run, for the report.

use std::collections::BTreeMap;
use std::fmt;

use crate::faults::Fault;

/// Totals over the runs of several seeds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) seeds: u64,
    pub(crate) ms: u64,
    pub(crate) faults: BTreeMap<Fault, u64>,
    pub(crate) elections: u64,
    pub(crate) committed: u64,
    pub(crate) writes: u64,
    pub(crate) reads: u64,
    pub(crate) events: u64,
    pub(crate) missed: u64,
    pub(crate) sessions: u64,
    pub(crate) moved: u64,
    pub(crate) expired: u64,
    /// Connections that continued with the next leader.
    pub(crate) kept: u64,
    /// Requests that were sent again to another leader.
    pub(crate) resent: u64,
    /// Requests that read-only servers have answered.
    pub(crate) read_only: u64,
    /// DIFFs that leaders have read from their logs.
    pub(crate) logged_diffs: u64,
    /// Batches of packets that learners have taken in one step.
    pub(crate) batches: u64,
    /// Transactions that backups have read.
    pub(crate) shipped: u64,
    /// Writes of confined clients that have succeeded, and that were out of their reach.
    pub(crate) granted: u64,
    pub(crate) denied: u64,
    /// Restores that have succeeded, those of them that no client has disturbed, and all others.
    pub(crate) restores: u64,
    pub(crate) compared_restores: u64,
    pub(crate) broken_restores: u64,
    pub(crate) promotions: u64,
    /// Reconfigurations that were reported to clients as accepted.
    pub(crate) reconfigs: u64,
    /// The longest recovery after the end of all faults, in ms, and its seed.
    pub(crate) recovery: (u64, u64),
    /// The longest time without a write after a reconfiguration with one voter down, in ms, and its
    /// seed.
    pub(crate) unwritten: (u64, u64),
    /// Runs that ended with too few intact disks for a quorum.
    pub(crate) lost_quorums: u64,
    /// Nodes that were damaged, and servers that have started over.
    pub(crate) damaged: u64,
    pub(crate) repairs: u64,
    /// Runs that ended with different trees and an alert.
    pub(crate) ties: u64,
    /// Trees that a leader's snapshot has contradicted.
    pub(crate) disputes: u64,
}

impl Counts {
    pub(crate) fn add(&mut self, run: &Self) {
        self.seeds += run.seeds;
        self.ms += run.ms;
        for (fault, count) in &run.faults {
            *self.faults.entry(*fault).or_default() += count;
        }
        self.elections += run.elections;
        self.committed += run.committed;
        self.writes += run.writes;
        self.reads += run.reads;
        self.events += run.events;
        self.missed += run.missed;
        self.sessions += run.sessions;
        self.moved += run.moved;
        self.expired += run.expired;
        self.kept += run.kept;
        self.resent += run.resent;
        self.read_only += run.read_only;
        self.logged_diffs += run.logged_diffs;
        self.batches += run.batches;
        self.shipped += run.shipped;
        self.reconfigs += run.reconfigs;
        self.granted += run.granted;
        self.denied += run.denied;
        self.restores += run.restores;
        self.compared_restores += run.compared_restores;
        self.broken_restores += run.broken_restores;
        self.promotions += run.promotions;
        self.recovery = self.recovery.max(run.recovery);
        self.unwritten = self.unwritten.max(run.unwritten);
        self.lost_quorums += run.lost_quorums;
        self.damaged += run.damaged;
        self.repairs += run.repairs;
        self.ties += run.ties;
        self.disputes += run.disputes;
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = self.ms as f64 / 3_600_000.0;
        writeln!(f, "{} seeds, {hours:.2} simulated hours", self.seeds)?;
        writeln!(
            f,
            "  {} epochs begun, {} transactions committed, longest recovery {} ms (seed {}), {} ensembles with too few disks for a quorum at the end",
            self.elections, self.committed, self.recovery.0, self.recovery.1, self.lost_quorums
        )?;
        writeln!(
            f,
            "  clients: {} writes and {} reads answered, {} events ({} after a reconnect), {} sessions, {} moves, {} told of their expiry, {} connections kept in an election, {} requests sent again, {} reconfigurations",
            self.writes,
            self.reads,
            self.events,
            self.missed,
            self.sessions,
            self.moved,
            self.expired,
            self.kept,
            self.resent,
            self.reconfigs
        )?;
        writeln!(f, "  {} DIFFs from the log", self.logged_diffs)?;
        writeln!(f, "  {} batches of packets", self.batches)?;
        writeln!(f, "  {} transactions shipped", self.shipped)?;
        writeln!(f, "  {} answers in read-only mode", self.read_only)?;
        writeln!(
            f,
            "  {} writes granted and {} denied; {} restores, {} of them compared, and {} broken ones; {} promotions",
            self.granted,
            self.denied,
            self.restores,
            self.compared_restores,
            self.broken_restores,
            self.promotions
        )?;
        writeln!(
            f,
            "  {} nodes damaged, {} repairs; {} runs ended in a tie; {} snapshots disputed",
            self.damaged, self.repairs, self.ties, self.disputes
        )?;
        let (ms, seed) = self.unwritten;
        writeln!(
            f,
            "  longest time without a write after a reconfiguration, with a voter down: {ms} ms (seed {seed})"
        )?;
        let total: u64 = self.faults.values().sum();
        write!(f, "  {total} faults:")?;
        for (fault, count) in &self.faults {
            write!(f, " {fault:?} {count}")?;
        }
        Ok(())
    }
}
