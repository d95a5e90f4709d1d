//! A restore in place under faults (docs/reference/server.md). Client 0 drives the real
//! [`Restoration`], as the AdminServer does or as `zke` does, and repeats it when it breaks off.
//! The model knows its steps, so all other clients are checked meanwhile.
//!
//! A new leader takes no step of an old restore, and no step touches an ephemeral node. No session
//! outlives a restore of `/`. Unless clients have written meanwhile, the tree is the wanted one,
//! and no version or sequence number has gone back.

use std::collections::{BTreeMap, BTreeSet};

use node_core::limits;
use node_core::proto::client::{OpCode, Request};
use node_core::proto::code::ErrorCode;
use node_core::replica::Replica;
use node_core::replica::path::is_within;
use node_core::replica::tree::{Floors, Restoration, Scope, Task};
use node_core::zxid::{ServerId, SessionId, Zxid};

use crate::client::Mood;
use crate::disk::Image;
use crate::faults::Fault;
use crate::grants::SUPERUSER;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{Scenario, heal, recover};
use crate::world::World;

/// The client that restores.
const RESTORER: usize = 0;
/// Its longest wait for an answer.
const TIME_LIMIT_MS: u64 = 3000;
/// A restore ends with its epoch, so one must fit into this many transactions: its steps, one for
/// each poll while a session with ephemeral nodes runs out, and two for each client's new session.
const SHORTEST_EPOCH: u32 = 64;

/// Takes a copy of the tree, lets the clients change it, and restores it: under faults, and then
/// without.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut scenario = Scenario::of(seed, None);
    scenario.setup.clients += 1;
    scenario.setup.last_counter = scenario.setup.last_counter.max(SHORTEST_EPOCH);
    run_seed(seed, &scenario.setup, traced, |world| {
        world.note(|| format!("{scenario:?}"));
        world.recorder.end();
        world.clients[RESTORER].user = Some(SUPERUSER);
        world.clients[RESTORER].asks_ms = Some(2000);
        world.ids().into_iter().for_each(|id| world.start(id));
        let is_filled = |w: &World| w.checkers.model.all().count() > 8 && w.is_healthy();
        assert!(world.run_until(60_000, is_filled));
        let wanted = &copy(world, ServerId(1));
        world.run_for(1500);
        world.clients[RESTORER].rest(u64::MAX);
        for round in 0..12 {
            let way = [Way::Replica, Way::Copy("/"), Way::Replica, Way::Copy("/a")]
                [(seed + round) as usize % 4];
            world.mood = Mood::Wild;
            scenario.disturb(world, 1);
            heal(world);
            world.mood = if world.rng.one_in(3) {
                Mood::Wild
            } else {
                Mood::Quiet
            };
            let faults = Some(&scenario);
            Attempt {
                wanted,
                way,
                faults,
            }
            .make(world);
        }
        recover_others(world);
        let (way, faults, by) = (Way::Replica, None, world.now + 30_000);
        while !(Attempt {
            wanted,
            way,
            faults,
        })
        .make(world)
            && world.counts.lost_quorums == 0
        {
            assert!(world.now < by, "no restore succeeds: {}", world.condition());
            world.run_for(500);
        }
        world.clients[RESTORER].rest(0);
        recover(world);
    })
}

/// The tree that a restore compares with.
#[derive(Clone, Copy, Debug)]
enum Way {
    /// The tree of its server, as it changes.
    Replica,
    /// A copy, for the subtree with this root.
    Copy(&'static str),
}

struct Attempt<'a> {
    wanted: &'a Replica,
    way: Way,
    faults: Option<&'a Scenario>,
}

impl Attempt<'_> {
    /// Restores with a new session, and checks the outcome. Returns true if that was a success.
    fn make(&self, world: &mut World) -> bool {
        let Some(server) = open_session(world) else {
            return false;
        };
        let (present, floors) = (copy(world, server), floors(world));
        let root = match self.way {
            Way::Replica => "/",
            Way::Copy(root) => root,
        };
        let mut restoration = match self.way {
            Way::Replica => Restoration::against_replica(self.wanted.tree()),
            Way::Copy(root) => {
                Restoration::against_copy(self.wanted.tree(), Scope { root, ..Scope::ALL })
            }
        };
        restoration.stay_above(&floors);
        let is_restored = self.drive(world, &mut restoration, server, &present) == Some(true);
        if is_restored {
            world.counts.restores += 1;
            self.check_tree(world, root, &present);
        } else {
            world.counts.broken_restores += 1;
        }
        if world.clients[RESTORER].is_open() {
            world.request(RESTORER, Request::CloseSession);
        }
        world.run_for(100);
        is_restored
    }

    /// Returns true if nothing has differed in the end, and `None` if the restore has broken off.
    fn drive(
        &self,
        world: &mut World,
        restoration: &mut Restoration<'_>,
        server: ServerId,
        present: &Replica,
    ) -> Option<bool> {
        let (mut old, mut pauses) = (BTreeSet::new(), 0);
        while world.clients[RESTORER].is_open() {
            let replica = match self.way {
                Way::Replica => &world.nodes[&server].tree.replica,
                Way::Copy(_) => present,
            };
            match restoration.next(replica.tree()) {
                Task::Continue | Task::Begun => {}
                Task::Send(request) => world.request(RESTORER, request),
                Task::Receive => restoration.answered(self.receive(world)?).ok()?,
                Task::Written => {
                    old.clone_from(&world.checkers.model.sessions);
                    old.retain(|it| Some(*it) != world.clients[RESTORER].session);
                }
                Task::Pause if pauses == 100 => {
                    assert!(self.faults.is_some(), "the old sessions do not end");
                    return None;
                }
                Task::Pause => {
                    pauses += 1;
                    world.run_for(limits::RESTORE_POLL.as_millis() as u64);
                }
                Task::Done(changed) => {
                    let left = old.intersection(&world.checkers.model.sessions).next();
                    assert_eq!(left, None, "a session has outlived the restore");
                    return Some(changed.is_empty());
                }
            }
        }
        None
    }

    /// Waits for the next answer. Faults come while steps are in flight, and half of them cost the
    /// leader its role.
    fn receive(&self, world: &mut World) -> Option<ErrorCode> {
        if let Some(scenario) = self.faults.filter(|_| world.rng.one_in(25)) {
            match world.rng.range(0, 4) {
                0 => world.inflict(Fault::CrashLeader),
                1 => world.inflict(Fault::Resign),
                _ => world.disturb(&scenario.weights),
            }
        }
        let has_news = |w: &World| {
            let client = &w.clients[RESTORER];
            !client.restored.is_empty() || !client.is_open()
        };
        world.run_until(world.now + TIME_LIMIT_MS, has_news);
        world.clients[RESTORER].restored.pop_front()
    }

    /// Unless other clients have written since `present`: checks that the nodes are the wanted
    /// ones, and that no version or sequence number is below one that its path has had.
    fn check_tree(&self, world: &mut World, root: &str, present: &Replica) {
        let (checkers, own) = (&world.checkers, world.clients[RESTORER].session);
        let (model, began) = (&checkers.model, present.last_zxid());
        let mut since = checkers
            .committed
            .iter()
            .filter(|it| it.header.zxid > began);
        let harmless =
            [OpCode::CreateSession, OpCode::CloseSession, OpCode::Error].map(|op| op as i32);
        if since.any(|it| Some(it.header.session) != own && !harmless.contains(&it.header.op)) {
            return;
        }
        // A copy does not show that ephemeral nodes have gone, so they stay in the way.
        let ephemerals = model
            .all_at(began)
            .filter(|(_, node)| node.owner != SessionId(0));
        let blocking: Vec<_> = ephemerals
            .filter(|_| matches!(self.way, Way::Copy(_)))
            .collect();
        let counts = |path: &str| {
            let is_blocked = blocking
                .iter()
                .any(|(it, _)| is_within(it, path) || is_within(path, it));
            is_within(path, root) && !is_blocked
        };
        let lasting = |zxid| {
            let nodes = model
                .all_at(zxid)
                .filter(|(path, node)| node.owner == SessionId(0) && counts(path));
            BTreeMap::from_iter(nodes.map(|(path, node)| (path, node.data.clone())))
        };
        let now = Zxid(i64::MAX);
        assert_eq!(
            lasting(now),
            lasting(self.wanted.last_zxid()),
            "after a restore of {root}"
        );
        for path in lasting(now).into_keys() {
            let (is, was) = (
                model.at(path, now).unwrap().numbers(),
                model.highest(path, began),
            );
            assert!(
                is.0 >= was.0 && is.1 >= was.1,
                "{path} has the numbers {is:?}, and had {was:?}"
            );
        }
        world.counts.compared_restores += 1;
    }
}

/// Ends the faults, and waits until no client has a write in flight.
fn recover_others(world: &mut World) {
    world.clients[RESTORER].rest(0);
    recover(world);
    world.clients[RESTORER].rest(u64::MAX);
}

/// Returns the server that has granted the restorer a new session.
fn open_session(world: &mut World) -> Option<ServerId> {
    world.run_until(world.now + TIME_LIMIT_MS, World::is_healthy);
    world.leave(RESTORER, false);
    world.clients[RESTORER].lose_session();
    world.connect(RESTORER, false);
    let connection = world.clients[RESTORER].connection()?;
    let is_open = world.run_until(world.now + TIME_LIMIT_MS, |w| w.clients[RESTORER].is_open());
    let server = world.connections.get(&connection).filter(|_| is_open)?.node;
    world.nodes[&server].serving.then_some(server)
}

/// The numbers in the whole history.
fn floors(world: &World) -> Floors {
    let mut floors = Floors::default();
    world
        .checkers
        .transactions()
        .for_each(|txn| floors.note(&txn));
    floors
}

fn copy(world: &mut World, id: ServerId) -> Replica {
    let replica = &mut world.nodes.get_mut(&id).unwrap().tree.replica;
    let (snapshot, mut bytes) = (replica.begin_snapshot(), Vec::new());
    while !replica.snapshot_chunk(snapshot, 100, &mut bytes) {}
    replica.end_snapshot(snapshot);
    let image = Image {
        zxid: replica.last_zxid(),
        digest: replica.tree().digest(),
        bytes: bytes.into(),
        history: [].into(),
    };
    image.restore(&mut world.rng).replica
}
