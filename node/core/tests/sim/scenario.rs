//! Complete runs: an ensemble, random faults, and the recovery after them.

use node_core::peer::history_state::HistoryState;
use node_core::zxid::{ServerId, Zxid};

use crate::availability::changes_without_a_voter;
use crate::client::Mood;
use crate::faults::{Fault, Weights};
use crate::rng::Rng;
use crate::world::{Setup, TIMING, World};

/// Three voters.
pub(crate) const THREE: Setup = Setup {
    voters: 3,
    observers: 0,
    observers_keep_disk: true,
    reconfig_enabled: false,
    clients: 0,
    trusts_empty: true,
    recent: 60,
    last_counter: Zxid::LAST_COUNTER,
    snapshot_every: 40,
    ping_ms: TIMING.ping_ms,
    draws_no_key: false,
};

/// The ensemble must recover within this time after the last fault.
pub(crate) const RECOVERY_MS: u64 = 20_000;

/// A run, as determined by its seed.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) setup: Setup,
    pub(crate) weights: Weights,
    faults: u64,
    /// The longest time between two faults.
    pause_ms: u64,
    /// The number of writes without a client, so that there is something to lose.
    writes: u64,
    /// The number of reconfigurations at the end, while one voter is down.
    last_changes: u64,
    /// True if no fault may keep a leader from learning that another server has answered a session.
    keeps_sessions: bool,
}

/// The names of all scenarios.
pub(crate) const NAMES: &[&str] = &[
    "everything",
    "crashes",
    "partitions",
    "disks",
    "membership",
    "clocks",
    "stalls",
    "storm",
];

impl Scenario {
    /// The run for a seed. `name` selects a scenario.
    pub(crate) fn of(seed: u64, name: Option<&str>) -> Self {
        let mut rng = Rng::new(seed ^ 0x5ce0_a210);
        let name = match name {
            Some(name) => NAMES.iter().find(|known| **known == name),
            // Half of all seeds mix all kinds of faults.
            None if rng.one_in(2) => NAMES.first(),
            None => NAMES.get(rng.range(0, NAMES.len() as u64) as usize),
        };
        let name = name.expect("the name of a scenario");
        let rng = &mut rng;
        let voters = *rng.pick(&[&3, &3, &3, &5, &5, &7]).expect("some");
        let setup = Setup {
            voters,
            observers: rng.range(0, 3) as i64,
            observers_keep_disk: !rng.one_in(3),
            reconfig_enabled: *name == "membership" || rng.one_in(2),
            clients: rng.range(2, 6) as usize,
            trusts_empty: rng.one_in(2),
            recent: *rng.pick(&[&5, &60, &1000]).expect("some"),
            last_counter: match rng.one_in(4) {
                true => rng.range(30, 120) as u32,
                false => Zxid::LAST_COUNTER,
            },
            snapshot_every: *rng.pick(&[&15, &40, &200]).expect("some"),
            ping_ms: TIMING.ping_ms,
            draws_no_key: false,
        };
        let weights = weights(name, rng);
        let storm = *name == "storm";
        Self {
            setup,
            weights,
            faults: rng.range(15, 40),
            pause_ms: if storm { 80 } else { rng.range(150, 900) },
            writes: rng.range(0, 4),
            last_changes: if *name == "membership" { 3 } else { 0 },
            keeps_sessions: *name == "stalls",
        }
    }

    /// Runs with faults, then checks the recovery.
    pub(crate) fn run(&self, world: &mut World) {
        world.keeps_sessions = self.keeps_sessions;
        world.ids().into_iter().for_each(|id| world.start(id));
        self.disturb(world, self.faults);
        recover(world);
        if self.last_changes > 0 {
            changes_without_a_voter(world, self.last_changes);
        }
    }

    /// Causes this many faults, with writes in between.
    pub(crate) fn disturb(&self, world: &mut World, faults: u64) {
        for _ in 0..faults {
            let until = world.now + world.rng.range(1, self.pause_ms);
            while world.now < until {
                write(world, self.writes);
                let pause = world.rng.range(1, 60);
                world.run_for(pause);
            }
            world.disturb(&self.weights);
        }
    }
}

/// The faults of a scenario.
fn weights(name: &str, rng: &mut Rng) -> Weights {
    match name {
        "crashes" => Weights::only(&[
            Fault::Crash,
            Fault::CrashLeader,
            Fault::CrashSome,
            Fault::CrashAll,
            Fault::Restart,
            Fault::SlowDisk,
        ]),
        "partitions" => Weights::only(&[
            Fault::Cut,
            Fault::CutElection,
            Fault::OneWay,
            Fault::OnePort,
            Fault::Isolate,
            Fault::Split,
            Fault::Partial,
            Fault::SlowLink,
            Fault::Duplicates,
            Fault::Heal,
        ]),
        "disks" => Weights::only(&[
            Fault::Crash,
            Fault::CrashLeader,
            Fault::CrashAll,
            Fault::Restart,
            Fault::SlowDisk,
            Fault::StalledDisk,
            Fault::FailedDisk,
            Fault::FullDisk,
            Fault::EmptyDisk,
            Fault::Rot,
            Fault::Cut,
        ]),
        "membership" => Weights::only(&[
            Fault::Reconfig,
            Fault::CrashLeader,
            Fault::CrashSome,
            Fault::Restart,
            Fault::Isolate,
            Fault::OnePort,
            Fault::Heal,
            Fault::Resign,
            Fault::StalledDisk,
        ]),
        "clocks" => Weights::only(&[
            Fault::Pause,
            Fault::PauseLeader,
            Fault::ClockRate,
            Fault::SlowLink,
            Fault::Isolate,
            Fault::Heal,
        ]),
        "stalls" => Weights::only(&[
            Fault::Stalls,
            Fault::PauseLeader,
            Fault::CrashLeader,
            Fault::Restart,
            Fault::Resign,
        ]),
        _ => Weights::some(rng),
    }
}

/// Lets each server that leads, or believes so, propose a few writes.
pub(crate) fn write(world: &mut World, most: u64) {
    for id in world.ids() {
        for _ in 0..world.rng.range(0, most + 1) {
            world.propose(id);
        }
    }
}

/// Ends all faults.
pub(crate) fn heal(world: &mut World) {
    world.net.heal();
    for id in world.ids() {
        let now = world.now;
        let node = world.nodes.get_mut(&id).expect("it exists");
        node.disk_ms = 8;
        node.disk_fails = false;
        node.disk.heal();
        node.clock.change_rate(now, 1000);
        world.go_on(id);
        world.start(id);
    }
    world.update_election_links();
}

/// True if some voter's configuration has too few intact disks for a quorum. This happens if a
/// server loses its disk, and the leader, before it knows, removes another voter. Only an
/// administrator could then decide which data counts.
pub(crate) fn has_lost_its_quorum(world: &World) -> bool {
    // A disk does not record that another one has taken its seat.
    let has_seat = |id| !world.is_up(id) || world.peer(id).history_state() == HistoryState::Whole;
    // Rot may have taken the note that says whose data it has.
    let ensemble = |id| world.is_up(id).then(|| world.peer(id).identity().ensemble);
    let is_settled = world
        .ids()
        .into_iter()
        .filter_map(ensemble)
        .any(|it| it.is_settled);
    let has_id = |id| !is_settled || ensemble(id).is_none_or(|it| it.number != 0);
    let is_intact = |id| world.nodes.get(&id).is_some_and(|node| node.disk.votes());
    let votes = |id| is_intact(id) && has_seat(id) && has_id(id);
    let voters = world.nodes.values().filter(|node| node.disk.votes());
    let mut members = voters.filter_map(|node| node.member());
    members.any(|member| !member.peer().configs().is_quorum(votes))
}

/// Checks that the ensemble recovers without faults and accepts writes, and that everything clients
/// saw was right.
pub(crate) fn recover(world: &mut World) {
    heal(world);
    world.mood = Mood::Quiet;
    let (since, by) = (world.now, world.now + RECOVERY_MS);
    if !world.run_until(by, World::is_healthy) {
        let why = world.condition();
        assert!(has_lost_its_quorum(world), "no recovery: {why}");
        world.counts.lost_quorums += 1;
        return;
    }
    // A fault that a server has not noticed yet may still cost the leader its role, but not for
    // long.
    let before = world.checkers.zxids.len();
    while world.checkers.zxids.len() == before || !world.is_healthy() {
        assert!(
            world.now < by,
            "no write after recovery: {}",
            world.condition()
        );
        world
            .leader()
            .into_iter()
            .for_each(|leader| world.propose(leader));
        world.run_until(world.now + 500, |w| {
            w.checkers.zxids.len() > before && w.is_healthy()
        });
    }
    world.counts.recovery.0 = world.now - since;
    clients_recover(world);
    world.recorder.check();
}

/// Checks that every client is served again, and then that exactly the abandoned sessions end.
fn clients_recover(world: &mut World) {
    // A connection that lost a message in the last fault is noticed only by its silence. That takes
    // longer than a client waits for an answer that was lost with it. A flush that began while its
    // disk hung has not ended yet, and the others may need it.
    let all_hear = |w: &World| {
        let flushed = w.nodes.values().all(|node| !node.flushing);
        flushed && w.dead_connection().is_none() && w.is_healthy()
    };
    let by = world.now + RECOVERY_MS;
    assert!(
        world.run_until(by, all_hear),
        "a dead connection is kept: {:?}",
        world.dead_connection()
    );
    world.peace_since = Some(world.now);
    world.mood = Mood::Calm;
    let answered: Vec<u64> = world.clients.iter().map(|c| c.answered).collect();
    let all_write = |w: &World| {
        let mut both = w.clients.iter().zip(&answered);
        // A client that has fallen silent may get the answers to its last requests, and lose its
        // session later.
        both.all(|(client, before)| client.answered > before + 3 && client.silent_until <= w.now)
    };
    let by = world.now + RECOVERY_MS;
    assert!(world.run_until(by, all_write), "a client is not served");
    world.mood = Mood::Quiet;
    let by = world.now + RECOVERY_MS;
    let settled = |w: &World| w.is_healthy() && w.only_live_sessions();
    assert!(world.run_until(by, settled), "a session does not end");
    if world.setup.clients > 0 {
        // Longer than any session timeout, and than any server may be silent.
        world.run_for(3500);
        assert_eq!(world.dead_connection(), None, "a dead connection is kept");
    }
    world.peace_since = None;
    // A client may just have moved with its session, which not every server knows yet.
    let is_well = world.run_until(world.now + 500, World::is_healthy);
    assert!(is_well, "unwell: {}", world.condition());
    assert!(
        world.only_live_sessions(),
        "a session ended that its client kept"
    );
    for session in &world.ended {
        assert!(
            !world.checkers.model.sessions.contains(session),
            "{session:?} has ended"
        );
    }
    for id in world.ids() {
        let version = world.peer(id).config().version;
        assert!(
            version.counter() == 0 || world.checkers.zxids.binary_search(&version).is_ok(),
            "{id} goes by a configuration that was never committed: {version}"
        );
    }
    for (id, node) in &world.nodes {
        world.checkers.tree_is_right(*id, &node.tree);
        world.checkers.tree_is_the_model(*id, &node.tree.replica);
    }
}

/// Starts all servers and waits until they serve.
pub(crate) fn settle(world: &mut World) {
    world.mood = Mood::Quiet;
    world.ids().into_iter().for_each(|id| world.start(id));
    assert!(
        world.run_until(world.now + 2000, World::is_healthy),
        "no ensemble after two seconds"
    );
    world.mood = Mood::Wild;
}

/// How long it takes until there is a new leader after `fault`.
pub(crate) fn time_without_leader(world: &mut World, fault: impl Fn(&mut World, ServerId)) -> u64 {
    settle(world);
    for _ in 0..20 {
        write(world, 3);
        world.run_for(10);
    }
    let (leader, since) = (world.leader().expect("it is well"), world.now);
    fault(world, leader);
    let another = |w: &World| w.leader().is_some_and(|new| new != leader);
    assert!(world.run_until(world.now + 5000, another), "nobody leads");
    world.now - since
}
