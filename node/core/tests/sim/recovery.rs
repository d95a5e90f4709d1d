//! The judge for recovery. Damage, repairs, planned stops, restarts of all, reconfigurations, lost
//! calls, slow links and observer masters come together, and again and again. Beside the checkers
//! of every run, these rules hold:
//!
//! 1. No repair discards a right tree, or the last right copy of a node. None relies on a voter
//!    that is stopping ([`crate::damage`]). No snapshot replaces a right copy by a wrong one,
//!    unless the old tree is kept and the alert fires ([`crate::disputes`]).
//! 2. A server that has known of a mismatch knows of it after a restart.
//! 3. Once the faults end, all serve within [`RECOVERY_MS`]. Then all trees become equal, or the
//!    leader names the tie.
//! 4. If they are equal, the next damage is repaired.
//! 5. Whatever has happened before, a leader that trickles or hangs is replaced in time, and one on
//!    links that are slow for all stays.

use node_core::peer::effect::Input;
use node_core::proto::quorum::Packet;
use node_core::zxid::{ServerId, Zxid};

use crate::bandwidth::{ALIVE_EVERY_MS, HUGE_BYTES, HUGE_WEIGHT};
use crate::client::Mood;
use crate::client::requests::create;
use crate::faults::{Fault, Weights};
use crate::rng::Rng;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{RECOVERY_MS, THREE, has_lost_its_quorum, heal, settle};
use crate::stories::come_to;
use crate::world::{Setup, TIMING, World};

pub(crate) const SYNC_MS: u64 = TIMING.tick_ms * TIMING.sync_limit as u64;

/// A leader rests for up to a minute between two digests.
const COMPARISON_MS: u64 = 70_000;

/// The faults of other runs that come between the damage.
const OTHERS: &[Fault] = &[
    Fault::Crash,
    Fault::CrashLeader,
    Fault::Cut,
    Fault::CutElection,
    Fault::OnePort,
    Fault::SlowLink,
    Fault::SlowDisk,
    Fault::EmptyDisk,
    Fault::Pause,
    Fault::Resign,
    Fault::Reconfig,
];

/// The run of a seed.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut rng = Rng::new(seed ^ 0x4ec0_7e47);
    let setup = Setup {
        voters: rng.pick(&[3, 3, 3, 5]).unwrap(),
        // With four, two share a zone. Such runs take longer, so they are few.
        observers: rng.range(0, 2) as i64 + if seed % 10 == 9 { 4 } else { 0 },
        observers_keep_disk: !rng.one_in(3),
        reconfig_enabled: rng.one_in(3),
        clients: 2,
        recent: rng.pick(&[5, 60, 1000]).unwrap(),
        snapshot_every: rng.pick(&[15, 40, 200, 1000]).unwrap(),
        ..THREE
    };
    run_seed(seed, &setup, traced, |world| {
        world.bandwidth.is_on = true;
        if seed % 2 == 1 {
            world.use_masters(seed);
        }
        settle(world);
        // Busy clients take most of a run's time.
        world.mood = if rng.one_in(6) {
            Mood::Calm
        } else {
            Mood::Quiet
        };
        disturb(world);
        if !all_serve(world) {
            return;
        }
        if trees_become_equal(world) {
            the_next_damage_is_repaired(world);
        }
        slow_is_not_dead(world, seed);
        world.recorder.check();
        world.counts.repairs = world.checkers.repaired.len() as u64;
        world.counts.damaged = world.checkers.damaged.len() as u64;
    })
}

fn disturb(world: &mut World) {
    let (others, ids) = (Weights::only(OTHERS), world.ids());
    // Some runs have few other faults, so that repairs get their turn.
    let (kinds, pause_ms) = (world.rng.range(20, 30), world.rng.range(300, 2000));
    let mut stops = Vec::new();
    for _ in 0..world.rng.range(8, 25) {
        let until = world.now + world.rng.range(1, pause_ms);
        while world.now < until {
            world.plant();
            let ms = world.rng.range(20, 400);
            world.run_for(ms);
            let now = world.now;
            for (_, id, life) in stops.extract_if(.., |(at, ..): &mut (u64, _, _)| *at <= now) {
                end(world, id, life);
            }
        }
        let id = world.rng.pick(&ids).unwrap();
        match world.rng.range(0, kinds) {
            0..=2 => drop(world.damage.on_wire.insert(id)),
            3 => drop(world.damage.on_disk.insert(id)),
            4 | 5 => drop(world.is_up(id) && world.damage_memory(id)),
            6..=9 => {
                let at = world.now + world.rng.range(0, 3000);
                announce_stop(world, id);
                stops.push((at, id, world.nodes[&id].life));
            }
            10 | 11 => restart_all(world),
            12 => {
                let rate = world.rng.range(2_000, 20_000);
                world.bandwidth.rates.insert(id, rate);
            }
            13..=16 => world.inflict(Fault::Restart),
            17 | 18 => {
                world.widen_links();
                world.inflict(Fault::Heal);
            }
            _ => world.disturb(&others),
        }
    }
    for (_, id, life) in stops {
        end(world, id, life);
    }
}

/// Tells a server to stop. It serves on for a while.
pub(crate) fn announce_stop(world: &mut World, id: ServerId) {
    if world.is_up(id) && !world.nodes[&id].is_paused {
        world.nodes.get_mut(&id).unwrap().is_stopping = true;
        world.step(id, Input::Stopping);
    }
}

/// Ends a planned stop.
fn end(world: &mut World, id: ServerId, life: u64) {
    if world.lives(id, life) && world.nodes[&id].is_stopping {
        world.go_on(id);
        world.step(id, Input::Resign);
        world.run_for(30);
        world.stop(id, false);
    }
}

pub(crate) fn restart_all(world: &mut World) {
    let (ids, loses_power) = (world.ids(), world.rng.one_in(2));
    ids.iter().for_each(|id| world.stop(*id, loses_power));
    ids.iter().for_each(|id| world.start(*id));
}

/// Ends all faults. Returns false if too few disks are left for a quorum.
fn all_serve(world: &mut World) -> bool {
    world.damage.on_wire.clear();
    world.damage.on_disk.clear();
    world.widen_links();
    heal(world);
    world.mood = Mood::Quiet;
    let since = world.now;
    if is_settled_within(world, RECOVERY_MS) {
        world.counts.recovery.0 = world.now - since;
        return true;
    }
    // A verdict that is on its way cannot know of these two.
    let is_exempt = [Fault::EmptyDisk, Fault::Reconfig].map(|it| world.counts.faults.get(&it));
    assert!(
        is_exempt != [None; 2] && has_lost_its_quorum(world),
        "no recovery: {}",
        world.condition()
    );
    world.counts.lost_quorums += 1;
    false
}

/// Waits until all servers serve, and all voters vote.
pub(crate) fn is_settled_within(world: &mut World, ms: u64) -> bool {
    world.run_until(world.now + ms, |w| {
        let votes = |id: ServerId| w.nodes[&id].disk.votes();
        let all_vote = |leader| w.peer(leader).config().voters().all(votes);
        w.is_healthy() && w.leader().is_some_and(all_vote) && w.dead_connection().is_none()
    })
}

/// Goes on writing until a condition holds.
pub(crate) fn write_until(world: &mut World, ms: u64, done: impl Fn(&World) -> bool) -> bool {
    let by = world.now + ms;
    while world.now < by {
        world.plant();
        if world.run_until(world.now + 250, &done) {
            return true;
        }
    }
    false
}

/// Waits until a new digest is committed, and a condition holds.
pub(crate) fn compare(world: &mut World, is_met: impl Fn(&World) -> bool) {
    let before: Zxid = world.checkers.last_digest;
    let is_done = |w: &World| w.checkers.last_digest > before && is_met(w);
    assert!(
        write_until(world, COMPARISON_MS, is_done),
        "no digest is compared: {}",
        world.condition()
    );
}

fn are_equal(world: &World) -> bool {
    let digests = Vec::from_iter(
        world
            .nodes
            .values()
            .map(|it| it.tree.replica.tree().digest()),
    );
    world.is_healthy() && digests.windows(2).all(|both| both[0] == both[1])
}

/// Returns false if the leader has named a tie instead, and the alert fires.
fn trees_become_equal(world: &mut World) -> bool {
    world.checkers.mismatched.clear();
    let is_tie = |w: &World| {
        let is_named = w.leader().is_some_and(|id| w.nodes[&id].has_named_a_tie);
        is_named && !w.checkers.mismatched.is_empty()
    };
    assert!(
        write_until(world, COMPARISON_MS, |w| are_equal(w) || is_tie(w)),
        "the trees differ, and no alert names the tie: {}",
        world.condition()
    );
    // The leader may have named an earlier tie, and be able to decide this one.
    write_until(world, 3 * SYNC_MS, are_equal);
    assert!(
        is_settled_within(world, RECOVERY_MS),
        "a repair does not end"
    );
    let is_equal = are_equal(world);
    world.counts.ties += u64::from(!is_equal);
    is_equal
}

fn the_next_damage_is_repaired(world: &mut World) {
    // A fault that nobody has noticed yet may still cost an election.
    world.run_for(2 * SYNC_MS);
    loop {
        assert!(is_settled_within(world, RECOVERY_MS), "it does not settle");
        compare(world, World::is_healthy);
        if are_equal(world) {
            break;
        }
        // A write that was damaged just before the faults ended has been applied since the trees
        // were equal.
        if !trees_become_equal(world) {
            return;
        }
    }
    let (leader, mut ids) = (world.leader().unwrap(), world.ids());
    // The same leader leaves an hour between two repairs of one server.
    ids.retain(|id| !world.checkers.repaired.contains(id));
    ids.retain(|id| world.peer(leader).configs().is_quorum(|it| it != *id));
    let Some(id) = world.rng.pick(&ids).filter(|id| world.damage_memory(*id)) else {
        return;
    };
    assert!(
        write_until(world, COMPARISON_MS, |w| w.checkers.repaired.contains(&id)),
        "the next damage, of {id}, is not repaired: {}",
        world.condition()
    );
    assert!(is_settled_within(world, RECOVERY_MS) && are_equal(world));
}

fn slow_is_not_dead(world: &mut World, seed: u64) {
    // The servers forget the gaps between pings.
    world.steady = true;
    world.run_for(6 * SYNC_MS);
    assert!(is_settled_within(world, RECOVERY_MS), "it does not settle");
    let leader = world.leader().unwrap();
    let has_heirs = world.peer(leader).configs().is_quorum(|id| id != leader);
    match seed % 4 {
        0 if has_heirs => a_leader_trickles(world, leader),
        1 if has_heirs => a_leader_hangs_in_a_flush(world, leader),
        _ => all_links_are_slow(world, leader),
    }
}

pub(crate) fn write_bytes(world: &mut World, bytes: usize) {
    let path = format!("/large-{}", world.now);
    let mut data = path.clone().into_bytes();
    data.resize(bytes, b'x');
    world.ask_somebody(create(path, 0, data.into()));
}

/// Its link carries little more than its pings. There is one large write, or a stream of smaller
/// ones.
fn a_leader_trickles(world: &mut World, leader: ServerId) {
    come_to(world, 0, leader);
    let rate = 1000 * (world.nodes.len() as u64 - 1);
    world.bandwidth.rates.insert(leader, rate);
    let (by, bytes) = (
        world.now + 3 * SYNC_MS,
        world.rng.pick(&[800, 50_000]).unwrap(),
    );
    while world.leader().is_none_or(|id| id == leader) {
        assert!(world.now < by, "a leader that trickles is not replaced");
        write_bytes(world, bytes);
        world.run_for(100);
    }
}

/// It says that it is alive until its disk counts as hanging. From then on it has the time of any
/// silent leader.
fn a_leader_hangs_in_a_flush(world: &mut World, leader: ServerId) {
    world.pause(leader, 10 * SYNC_MS);
    for _ in 0..6 {
        world.run_for(ALIVE_EVERY_MS);
        for end in Vec::from_iter(world.ends.keys().copied().filter(|it| it.0 == leader)) {
            world.send_packet(end, Packet::Alive);
        }
    }
    world.run_for(TIMING.silence_min_ms + 2 * TIMING.ping_ms);
    let mut others = world.nodes.iter().filter(|(id, _)| **id != leader);
    assert!(
        others.all(|(id, node)| !node.serving || world.peer(*id).leader() != Some(leader)),
        "a leader whose disk hangs keeps its followers"
    );
}

/// One write takes several times `syncLimit`, on narrow links or on wide ones.
fn all_links_are_slow(world: &mut World, leader: ServerId) {
    // Only voters get it, so that nobody is behind what is committed.
    if world.peer(leader).config().voters().count() < world.nodes.len() {
        return;
    }
    let kinds = [
        (20_000, 20_000),
        (HUGE_BYTES, HUGE_BYTES as u64 * HUGE_WEIGHT),
    ];
    let (bytes, weight) = world.rng.pick(&kinds).unwrap();
    let (ids, epochs) = (world.ids(), world.checkers.epochs());
    let through = world.rng.pick(&ids).unwrap();
    for client in 0..2 {
        // The session must last until the request has reached the leader.
        world.clients[client].asks_ms = Some(4000);
        come_to(world, client, through);
    }
    let rate = weight * (ids.len() as u64 - 1) * 1000 / (3 * SYNC_MS);
    world.bandwidth.rates = ids.iter().map(|id| (*id, rate)).collect();
    let path = format!("/large-{}", world.now);
    write_bytes(world, bytes);
    let has_it = |w: &World| w.nodes[&leader].tree.replica.tree().get(&path).is_some();
    let is_done = world.run_until(world.now + 10 * SYNC_MS, has_it);
    assert!(
        is_done && world.checkers.epochs() == epochs,
        "a large write on links that are slow for all costs an election"
    );
}
