//! The kinds of faults, and how often they happen.

use node_core::peer::effect::Input;
use node_core::quorum::configs::is_quorum;
use node_core::zxid::ServerId;

use crate::disk::Disk;
use crate::network::Port;
use crate::rng::Rng;
use crate::world::{TIMING, World};

/// A kind of fault. Some kinds end others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// A server loses power. Its unflushed data may be lost.
    Crash,
    CrashLeader,
    CrashSome,
    CrashAll,
    /// All stopped servers are started.
    Restart,
    /// All connections between two servers break. Messages in flight are lost.
    Cut,
    /// Votes between two servers are lost.
    CutElection,
    /// One direction between two servers is blocked.
    OneWay,
    /// One port between two servers fails: in one direction, in both, or for new connections.
    OnePort,
    /// One server is cut off from all others.
    Isolate,
    /// The network splits in two. One server may be in both parts.
    Split,
    /// Some pairs of servers cannot reach each other.
    Partial,
    /// Messages between two servers are slow.
    SlowLink,
    /// Some connections and votes arrive twice.
    Duplicates,
    /// The whole network works again.
    Heal,
    SlowDisk,
    /// A disk hangs for a while.
    StalledDisk,
    /// A flush fails, and the server cannot start for a while.
    FailedDisk,
    /// The disk is full, and the server cannot start for a while.
    FullDisk,
    /// A server restarts with an empty disk.
    EmptyDisk,
    /// Some bytes change, or a file is truncated, while a server is down.
    Rot,
    /// A server is suspended, for less or more time than the others wait.
    Pause,
    PauseLeader,
    /// A leader is suspended again and again, each time longer. So the others learn to wait for it.
    Stalls,
    /// A server's clock runs faster or slower.
    ClockRate,
    /// A leader hands over.
    Resign,
    /// The ensemble is reconfigured.
    Reconfig,
}

/// All kinds with their default weights.
const USUAL: &[(Fault, u64)] = &[
    (Fault::Crash, 3),
    (Fault::CrashLeader, 3),
    (Fault::CrashSome, 2),
    (Fault::CrashAll, 1),
    (Fault::Restart, 8),
    (Fault::Cut, 3),
    (Fault::CutElection, 2),
    (Fault::OneWay, 2),
    (Fault::OnePort, 2),
    (Fault::Isolate, 2),
    (Fault::Split, 2),
    (Fault::Partial, 1),
    (Fault::SlowLink, 2),
    (Fault::Duplicates, 1),
    (Fault::Heal, 5),
    (Fault::SlowDisk, 2),
    (Fault::StalledDisk, 2),
    (Fault::FailedDisk, 1),
    (Fault::FullDisk, 1),
    (Fault::EmptyDisk, 1),
    (Fault::Rot, 2),
    (Fault::Pause, 2),
    (Fault::PauseLeader, 1),
    (Fault::Stalls, 1),
    (Fault::ClockRate, 2),
    (Fault::Resign, 1),
    (Fault::Reconfig, 3),
];

/// The weights of the faults in a run.
#[derive(Clone, Debug)]
pub(crate) struct Weights(Vec<(Fault, u64)>);

impl Weights {
    /// A random selection of kinds, each with its default weight or more. Always includes those
    /// that end faults.
    pub(crate) fn some(rng: &mut Rng) -> Self {
        let mut weights = Vec::new();
        for (fault, weight) in USUAL {
            let ends = matches!(fault, Fault::Restart | Fault::Heal);
            let factor = if ends {
                1 + rng.range(0, 2)
            } else {
                rng.range(0, 4)
            };
            weights.push((*fault, weight * factor));
        }
        Self(weights)
    }

    /// Only these kinds.
    pub(crate) fn only(kinds: &[Fault]) -> Self {
        let usual = USUAL.iter().filter(|(fault, _)| kinds.contains(fault));
        Self(usual.copied().collect())
    }

    fn pick(&self, rng: &mut Rng) -> Fault {
        let total: u64 = self.0.iter().map(|(_, weight)| weight).sum();
        let mut at = rng.range(0, total);
        for (fault, weight) in &self.0 {
            if at < *weight {
                return *fault;
            }
            at -= weight;
        }
        Fault::Restart
    }
}

impl World {
    /// Causes a random fault.
    pub(crate) fn disturb(&mut self, weights: &Weights) {
        let fault = weights.pick(&mut self.rng);
        self.inflict(fault);
    }

    pub(crate) fn inflict(&mut self, fault: Fault) {
        let ids = self.ids();
        let mut pick = || self.rng.pick(&ids).expect("there are servers");
        let (a, b) = (pick(), pick());
        let leader = self.leader();
        *self.counts.faults.entry(fault).or_default() += 1;
        let now = self.now;
        self.note(|| format!("{now:>6} fault {fault:?} {a} {b}"));
        match fault {
            Fault::Crash => {
                let power = self.rng.one_in(2);
                self.stop(a, power);
            }
            Fault::CrashLeader => leader.into_iter().for_each(|id| self.crash(id)),
            Fault::CrashSome => {
                for id in ids {
                    if self.rng.one_in(2) {
                        self.crash(id);
                    }
                }
            }
            Fault::CrashAll => ids.into_iter().for_each(|id| self.crash(id)),
            Fault::Restart => {
                for id in ids {
                    if self.rng.one_in(2) && !self.is_up(id) {
                        self.nodes.get_mut(&id).expect("it exists").disk_fails = false;
                    }
                    self.start(id);
                }
            }
            Fault::Cut => self.cut(a, b),
            Fault::CutElection => self.cut_election(a, b),
            Fault::OneWay => self.net.block(a, b),
            Fault::OnePort => self.disturb_port(a, b),
            Fault::Isolate => self.isolate(a),
            Fault::Split => self.split(&ids),
            Fault::Partial => self.cut_off_some(&ids),
            Fault::SlowLink => {
                let ms = self.rng.range(10, 700);
                self.net.slow.insert((a, b), ms);
            }
            Fault::Duplicates => self.net.duplicates = true,
            Fault::Heal => self.net.heal(),
            Fault::Pause => self.stand_still(a),
            Fault::PauseLeader => self.stand_still(leader.unwrap_or(a)),
            Fault::Stalls => leader.into_iter().for_each(|id| self.stall(id)),
            Fault::Resign => {
                let id = leader.unwrap_or(a);
                if self.is_up(id) && !self.nodes[&id].is_paused {
                    self.step(id, Input::Resign);
                }
            }
            Fault::Reconfig => {
                if self.setup.reconfig_enabled {
                    let request = self.some_reconfig();
                    self.ask_somebody(request);
                }
            }
            Fault::SlowDisk | Fault::StalledDisk | Fault::ClockRate => self.disturb_one(fault, a),
            Fault::FailedDisk | Fault::FullDisk => {
                if self.is_up(a) {
                    let node = self.nodes.get_mut(&a).expect("it exists");
                    node.disk_fails = true;
                    node.disk.fail(fault == Fault::FullDisk);
                }
            }
            Fault::EmptyDisk | Fault::Rot => self.spoil(fault, a),
        }
        self.update_election_links();
    }

    /// Damages a server's disk, if the others can spare it.
    fn spoil(&mut self, fault: Fault, id: ServerId) {
        if !self.can_spare(id) || self.protected.contains(&id) {
            return;
        }
        if fault == Fault::EmptyDisk {
            return self.empty_disk(id);
        }
        let mut rng = std::mem::replace(&mut self.rng, Rng::new(0));
        let what = self.spoilt(id).rot(&mut rng);
        self.rng = rng;
        self.note(|| format!("rot in {what}"));
    }

    /// Restarts a server with an empty disk.
    pub(crate) fn empty_disk(&mut self, id: ServerId) {
        self.spoilt(id).wipe();
    }

    pub(crate) fn spoilt(&mut self, id: ServerId) -> &mut Disk {
        // Only the process is killed. If the power failed too, the disk could lose its record of
        // what is missing, which no server could notice.
        self.stop(id, false);
        self.checkers.has_forgotten(id);
        let disk = &mut self.nodes.get_mut(&id).expect("it exists").disk;
        disk.is_spoilt = true;
        disk
    }

    /// True if the voters with intact disks are a quorum without this one, in every configuration
    /// that any server knows.
    pub(crate) fn can_spare(&self, id: ServerId) -> bool {
        let whole = |voter: ServerId| {
            let node = self.nodes.get(&voter);
            voter != id && node.is_some_and(|node| node.disk.is_whole())
        };
        is_quorum(self.configs(), whole)
    }

    /// Starts or ends a fault of a single server.
    fn disturb_one(&mut self, fault: Fault, id: ServerId) {
        let (some_ms, again) = (self.rng.range(20, 600), self.rng.one_in(3));
        let per_mille = self.rng.range(700, 1400);
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("it exists");
        match fault {
            Fault::ClockRate => node
                .clock
                .change_rate(now, if again { 1000 } else { per_mille }),
            _ if again => node.disk_ms = 8,
            Fault::SlowDisk => node.disk_ms = some_ms,
            _ => node.disk_ms = 3000 + some_ms,
        }
    }

    fn stand_still(&mut self, id: ServerId) {
        let ms = match self.rng.range(0, 3) {
            0 => self.rng.range(20, 300),
            1 => self.rng.range(300, 1500),
            _ => self.rng.range(1500, 6000),
        };
        self.pause(id, ms);
    }

    /// Suspends a server several times. The others do not leave it: the first time is too short for
    /// that, and then they expect more.
    fn stall(&mut self, id: ServerId) {
        let sync_ms = TIMING.tick_ms * u64::from(TIMING.sync_limit);
        for longest_ms in [TIMING.silence_min_ms, sync_ms, sync_ms] {
            if self.leader() != Some(id) {
                return;
            }
            let ms = self.rng.range(longest_ms * 3 / 5, longest_ms);
            self.pause(id, ms);
            let rest_ms = self.rng.range(TIMING.ping_ms, 3 * TIMING.ping_ms);
            self.run_for(ms + rest_ms);
        }
    }

    fn disturb_port(&mut self, a: ServerId, b: ServerId) {
        let ports = [&Port::Election, &Port::Quorum];
        let port = *self.rng.pick(&ports).expect("two");
        match self.rng.range(0, 4) {
            0 => self.net.block_port(a, b, port),
            1 => {
                self.net.block_port(a, b, port);
                self.net.block_port(b, a, port);
            }
            2 => self.net.refuse(a, b, port),
            _ => {
                // Existing connections break.
                self.net.refuse(a, b, port);
                self.net.refuse(b, a, port);
                match port {
                    Port::Election => self.cut_election(a, b),
                    Port::Quorum => self.cut(a, b),
                }
            }
        }
    }

    fn isolate(&mut self, id: ServerId) {
        let noticed_by = self.rng.range(0, 4);
        // The server lags behind from now on. Send clients there to test it.
        self.lure = Some((id, self.now + 1500));
        for other in self.ids() {
            self.net.block_both(id, other);
            match noticed_by {
                0 => self.cut(id, other),
                // The others continue at once, but a leader that is cut off does not know it yet.
                1 => self.cut(other, id),
                2 if self.rng.one_in(2) => self.cut(id, other),
                _ => {}
            }
        }
    }

    fn split(&mut self, ids: &[ServerId]) {
        let in_both = self.rng.pick(ids).filter(|_| self.rng.one_in(3));
        let left: Vec<ServerId> = ids.iter().copied().filter(|_| self.rng.one_in(2)).collect();
        for a in ids {
            for b in ids {
                let apart = left.contains(a) != left.contains(b);
                if apart && in_both != Some(*a) && in_both != Some(*b) {
                    self.net.block(*a, *b);
                }
            }
        }
    }

    fn cut_off_some(&mut self, ids: &[ServerId]) {
        for a in ids {
            for b in ids {
                if a < b && self.rng.one_in(3) {
                    self.net.block_both(*a, *b);
                }
            }
        }
    }
}
