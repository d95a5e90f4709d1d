//! The judge for false alarms. Nothing is damaged, and the clients work as real applications do.
//! Beside the checkers of every run, these rules hold:
//!
//! 1. No partition or crash gives a mismatch, a dispute or a repair.
//! 2. While all links are alike, nobody gives up a leader as slow. Equal traffic shapers, which let
//!    a burst pass at full speed, cost no election for any reason.
//!
//! The simulator has no memory limit and no TTL nodes. `room/applications.rs` judges those.

use bytes::Bytes;
use node_core::proto::client::Request;
use node_core::proto::data::{Acl, Id};
use node_core::zxid::{ServerId, Zxid};

use crate::bandwidth::HUGE_BYTES;
use crate::client::requests::create;
use crate::client::{Client, Mood};
use crate::faults::{Fault, Weights};
use crate::recovery::{SYNC_MS, is_settled_within, write_bytes};
use crate::rng::Rng;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{RECOVERY_MS, THREE, heal, settle};
use crate::world::{Setup, TIMING, World};

const FAULTS: &[Fault] = &[
    Fault::Crash,
    Fault::CrashLeader,
    Fault::Restart,
    Fault::Cut,
    Fault::Isolate,
    Fault::Split,
    Fault::Heal,
    Fault::Resign,
];

/// The root is a folder, too: it has no time by which two trees could recognize it.
const FOLDERS: [&str; 3] = ["", "/queue", "/tasks"];

const SEQUENTIAL: i32 = 2;
const EPHEMERAL_SEQUENTIAL: i32 = 3;

/// The run of a seed.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut rng = Rng::new(seed ^ 0x1220_ce27);
    let voters = rng.pick(&[3, 3, 3, 5]).unwrap();
    let setup = Setup {
        voters,
        observers: rng.one_in(4).into(),
        clients: voters as usize,
        recent: rng.pick(&[5, 5, 60]).unwrap(),
        snapshot_every: rng.pick(&[15, 40, 200]).unwrap(),
        ..THREE
    };
    run_seed(seed, &setup, traced, |world| {
        // Trees are compared only when one replaces the other.
        world.diff_bytes = rng.pick(&[0, 0, 8 << 10]).unwrap();
        (world.bandwidth.is_on, world.bandwidth.is_fair) = (true, true);
        for (client, id) in world.clients.iter_mut().zip(1..) {
            // Equal requests with equal numbers could not be told apart, so none recounts.
            *client = Client::new(false);
            // A leader that is cut off needs a client, for writes that are never committed.
            client.only = Some(ServerId(id));
        }
        settle(world);
        world.mood = Mood::Quiet;
        disturb(world);
        heal(world);
        assert!(
            is_settled_within(world, RECOVERY_MS),
            "no recovery: {}",
            world.condition()
        );
        if seed.is_multiple_of(4) {
            all_have_the_same_shaper(world);
        }
        let checkers = &world.checkers;
        assert!(checkers.mismatched.is_empty() && checkers.repaired.is_empty());
        world.recorder.check();
    })
}

fn disturb(world: &mut World) {
    let faults = Weights::only(FAULTS);
    for _ in 0..world.rng.range(4, 10) {
        let until = world.now + world.rng.range(100, 900);
        while world.now < until {
            work(world);
        }
        match world.leader().filter(|_| world.rng.one_in(3)) {
            Some(leader) => cut_off(world, leader),
            None => world.disturb(&faults),
        }
    }
}

/// The leader goes on proposing until it notices.
fn cut_off(world: &mut World, leader: ServerId) {
    world.net.heal();
    for other in world.ids() {
        world.net.block_both(leader, other);
    }
    world.update_election_links();
}

/// Lets a moment pass, in which some client may write.
fn work(world: &mut World) {
    let index = world.rng.range(0, world.clients.len() as u64) as usize;
    if world.clients[index].is_open() && world.clients[index].waits_for() < 6 {
        let request = some_write(world);
        world.request(index, request);
    }
    let ms = world.rng.range(5, 60);
    world.run_for(ms);
}

fn some_write(world: &mut World) -> Request {
    let folder = world.rng.pick(&FOLDERS).unwrap();
    let (model, now) = (&world.checkers.model, Zxid(i64::MAX));
    if !folder.is_empty() && model.at(folder, now).is_none() {
        return create(folder.into(), 0, Bytes::new());
    }
    let mut names = model.children(folder, now);
    // The model lists the root among its own children.
    names.retain(|it| !it.is_empty());
    let name = world.rng.pick(&Vec::from_iter(&names));
    let item = |name: &str, flags| create(format!("{folder}/{name}-"), flags, "same".into());
    let version = -1;
    match (
        world.rng.range(0, 10),
        name.map(|it| format!("{folder}/{it}")),
    ) {
        // A consumer, or the release of a lock. Mostly another client has made the node.
        (0..=4, Some(path)) => Request::Delete { path, version },
        (5, Some(path)) => Request::SetData {
            path,
            data: Some("alive".into()),
            version,
        },
        (6, _) => item("item", SEQUENTIAL),
        (7, _) => item("lock", EPHEMERAL_SEQUENTIAL),
        (8, _) => with_own_acl(item("mine", SEQUENTIAL), world.now),
        _ => Request::Multi(vec![item("task", SEQUENTIAL); 4]),
    }
}

/// The model knows no ACLs, so this one still lets everybody in.
fn with_own_acl(mut request: Request, user: u64) -> Request {
    let id = Id {
        scheme: "digest".into(),
        id: format!("{user}:hash"),
    };
    if let Request::Create(create) = &mut request {
        create.acl = vec![Acl::open(), Acl { perms: 1, id }].into();
    }
    request
}

/// Large writes empty the leader's bucket. The followers send little, so theirs stay full. One of
/// them may restart meanwhile, and ask the others for their votes.
fn all_have_the_same_shaper(world: &mut World) {
    // Steady requests would overtake those that are still delayed.
    world.run_for(200);
    // The servers forget the gaps between pings.
    world.steady = true;
    world.run_for(2 * SYNC_MS);
    let is_served = |w: &World| w.is_healthy() && w.clients.iter().all(Client::is_open);
    assert!(world.run_until(world.now + RECOVERY_MS, is_served));
    let ids = world.ids();
    let (rate, bucket) = (
        50_000 << world.rng.range(0, 10),
        world.rng.range(0, 4_000_000),
    );
    world.bandwidth.rates = ids.iter().map(|id| (*id, rate)).collect();
    world.bandwidth.buckets = ids.iter().map(|id| (*id, bucket)).collect();
    let (leader, epochs) = (world.leader().unwrap(), world.checkers.epochs());
    for _ in 0..world.rng.pick(&[1, 10]).unwrap() {
        write_bytes(world, HUGE_BYTES);
        world.run_for(TIMING.ping_ms);
    }
    let ms = world.rng.range(SYNC_MS, 8 * SYNC_MS);
    world.run_for(ms);
    // A follower that is `syncLimit` behind the commits is dropped, as in Apache's server. Then the
    // quorum may need all others.
    let active = Vec::from_iter(world.peer(leader).active_learners().map(|(id, _)| id));
    let id = world.rng.pick(&ids).unwrap();
    let stays = |it| it != id && (it == leader || active.contains(&it));
    if id != leader && world.peer(leader).configs().is_quorum(stays) {
        world.stop(id, false);
        world.start(id);
    }
    world.run_for(2 * SYNC_MS);
    assert!(
        world.leader() == Some(leader) && world.checkers.epochs() == epochs,
        "equal shapers cost an election: {}",
        world.condition()
    );
}
