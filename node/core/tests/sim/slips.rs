//! The judge for an administrator's slips with disks. They come between all other faults:
//!
//! - a server gets the disk of another ensemble, whose epoch is later;
//! - its files are moved, or replaced by an older copy that was made while it ran;
//! - it is replaced under its id, and its old disk returns, any number of times.
//!
//! Beside the checkers of every run, these rules hold:
//!
//! 1. None of that loses a write, raises an alarm, or changes the foreign data.
//! 2. If all voters are put back, and the floor says how far they had come, nobody leads.
//! 3. Without a floor, an observer that knows better keeps every write.
//! 4. If all voters are emptied, they do not begin anew beside an observer.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_core::zxid::{Epoch, ServerId, Zxid};
use node_storage::dirs::{self, DataDirs};
use node_storage::files::{FileSystem, Open};
use node_storage::simulated::{Keep, SimDisk};
use node_storage::{identity, kept, marks, recovery};

use crate::faults::Fault;
use crate::recovery::{is_settled_within, restart_all};
use crate::rng::Rng;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{RECOVERY_MS, Scenario, THREE, heal, recover, settle, write};
use crate::world::{Setup, World};

pub(crate) const FILES: &str = "/data/version-2";

/// The disks that the administrator has lying about.
#[derive(Default)]
struct Shelf {
    copies: BTreeMap<ServerId, SimDisk>,
    /// The disks of servers that were replaced.
    twins: BTreeMap<ServerId, SimDisk>,
    /// The own disks of servers that run on a foreign one, and the data of that.
    own: BTreeMap<ServerId, (SimDisk, Data)>,
}

type Data = BTreeMap<PathBuf, Vec<u8>>;

/// The run of a seed.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    let mut scenario = Scenario::of(seed, None);
    let has_ending = seed % 4 == 3;
    if has_ending {
        // Clients that have seen lost writes are no longer a measure.
        scenario.setup = Setup {
            observers: 1,
            observers_keep_disk: true,
            reconfig_enabled: false,
            clients: 0,
            ..scenario.setup
        };
    }
    run_seed(seed, &scenario.setup, traced, |world| {
        world.has_slips = true;
        settle(world);
        let has_id = |w: &World| {
            w.ids()
                .iter()
                .all(|id| w.peer(*id).identity().ensemble.is_settled)
        };
        assert!(world.run_until(world.now + 2000, has_id), "no id settles");
        world.run_for(50);
        let (mut shelf, mut rng) = (Shelf::default(), Rng::new(seed ^ 0x5119_5119));
        let before = has_ending.then(|| rest(world));
        for _ in 0..rng.range(6, 16) {
            scenario.disturb(world, rng.range(1, 4));
            // Servers that start are told how far the history has come, as by an operator.
            if seed % 8 >= 4 {
                world.options.at_least = *world.checkers.zxids.last().unwrap_or(&Zxid::ZERO);
            }
            slip(world, &mut shelf, &mut rng, seed);
        }
        for id in world.ids() {
            give_own_disk_back(world, &mut shelf, id);
        }
        recover(world);
        if let Some(before) = before.filter(|_| is_settled_within(world, RECOVERY_MS)) {
            all_voters_slip(world, &before, rng.range(0, 3));
        }
    })
}

fn slip(world: &mut World, shelf: &mut Shelf, rng: &mut Rng, seed: u64) {
    let id = rng.pick(&world.ids()).unwrap();
    // The ids are all that a twin needs, so it is often the same one.
    let twin = shelf.twins.keys().next().copied().unwrap_or(id);
    let kind = rng.range(0, 12);
    world.note(|| format!("slip {kind} with {id} or {twin}"));
    match kind {
        _ if shelf.own.contains_key(&id) => give_own_disk_back(world, shelf, id),
        0 | 1 if world.nodes[&id].disk.is_whole() => {
            shelf.copies.insert(id, copy_while_it_runs(world, id));
        }
        2 | 3
            if world.can_spare(id)
                && let Some(copy) = shelf.copies.get(&id) =>
        {
            world.spoilt(id).swap(copy.duplicate());
        }
        4 if shelf.own.is_empty() => restore_all_but_the_best(world, shelf),
        5 if may_slip(world, shelf, id) && world.setup.observers_keep_disk => {
            let foreign = foreign_disk(seed);
            let data = data_of(&foreign);
            shelf.own.insert(id, (world.spoilt(id).swap(foreign), data));
            world.protected.insert(id);
            world.inflict(Fault::CrashLeader);
        }
        6..=10 if may_slip(world, shelf, twin) => {
            let other = shelf.twins.remove(&twin).unwrap_or_default();
            shelf.twins.insert(twin, world.spoilt(twin).swap(other));
            world.start(twin);
            let ms = rng.pick(&[0, 100, 1000, 5000]).unwrap();
            world.run_for(ms);
        }
        _ => world.inflict(Fault::Heal),
    }
    world.start(id);
}

/// True if the others are a quorum. A disk that has rotted may have lost its identity.
fn may_slip(world: &World, shelf: &Shelf, id: ServerId) -> bool {
    world.can_spare(id) && !world.nodes[&id].disk.has_rotted && !shelf.own.contains_key(&id)
}

fn give_own_disk_back(world: &mut World, shelf: &mut Shelf, id: ServerId) {
    if let Some((own, data)) = shelf.own.remove(&id) {
        world.stop(id, false);
        let foreign = world.nodes.get_mut(&id).unwrap().disk.swap(own);
        assert!(data_of(&foreign) == data, "{id} has changed a foreign disk");
        world.protected.remove(&id);
    }
}

/// The logs and snapshots.
fn data_of(disk: &SimDisk) -> Data {
    let dir = disk.dir(FILES);
    disk.create_dir_all(dir.path()).unwrap();
    let files = [dirs::log_files(&dir), dirs::snapshot_files(&dir)];
    let paths = files.into_iter().flat_map(Result::unwrap).map(|it| it.path);
    // A start cuts what follows the last record.
    let start = |path: &Path| disk.content(path).unwrap().into_iter().take(60).collect();
    paths.map(|path| (path.clone(), start(&path))).collect()
}

fn foreign_disk(seed: u64) -> SimDisk {
    let mut other = World::new(seed, THREE);
    other.now = 1_000_000;
    settle(&mut other);
    for id in other.ids() {
        other.run_for(100);
        other.stop(id, false);
        other.start(id);
        other
            .nodes
            .get_mut(&id)
            .unwrap()
            .disk
            .save_accepted(Epoch(500))
            .unwrap();
        other.stop(id, false);
    }
    other.ids().into_iter().for_each(|id| other.start(id));
    assert!(is_settled_within(&mut other, RECOVERY_MS));
    write(&mut other, 5);
    other.run_for(200);
    other.stop(ServerId(1), false);
    other.nodes[&ServerId(1)].disk.sim.duplicate()
}

/// Copies the files in the order of their names. The server writes on in between.
fn copy_while_it_runs(world: &mut World, id: ServerId) -> SimDisk {
    let copy = SimDisk::new();
    copy.create_dir_all(FILES.as_ref()).unwrap();
    for path in world.nodes[&id].disk.sim.paths() {
        if let Some(content) = world.nodes[&id].disk.sim.content(&path)
            && path.starts_with(FILES)
        {
            let file = copy.open_write(&path, Open::New).unwrap();
            file.write_at(&content, 0).unwrap();
            copy.set_birth(&path, u64::MAX - world.now);
        }
        write(world, 2);
        world.run_for(3);
    }
    copy.crash(Keep::All);
    copy
}

/// All servers stop. One of the voters with the longest history keeps it, and the others get older
/// copies. Files for which there is none are moved to a new disk.
fn restore_all_but_the_best(world: &mut World, shelf: &Shelf) {
    let is_fine = |id: &ServerId| world.is_up(*id) && world.nodes[id].disk.is_whole();
    let voters = Vec::from_iter(world.config.voters());
    if world.setup.reconfig_enabled || !voters.iter().all(is_fine) {
        return;
    }
    let position = |id: &ServerId| {
        (
            world.peer(*id).current_epoch(),
            world.peer(*id).last_flushed(),
        )
    };
    let best = voters.iter().copied().max_by_key(position).unwrap();
    voters.iter().for_each(|id| world.stop(*id, false));
    for id in voters.iter().copied() {
        let older = shelf.copies.get(&id).filter(|_| id != best);
        let files = older.unwrap_or(&world.nodes[&id].disk.sim).duplicate();
        if id != best || world.rng.one_in(2) {
            files.set_birth(&Path::new(FILES).join(marks::FILE), u64::MAX - world.now);
            world.spoilt(id).swap(files);
        }
    }
    voters
        .iter()
        .filter(|id| **id != best)
        .for_each(|id| world.start(*id));
    world.run_for(1500);
}

/// The voters' disks at a quiet moment.
pub(crate) struct Before {
    pub(crate) disks: BTreeMap<ServerId, SimDisk>,
    pub(crate) last: Zxid,
    pub(crate) epoch: Epoch,
}

pub(crate) fn rest(world: &mut World) -> Before {
    world.propose(world.leader().unwrap());
    world.run_for(300);
    let voters = world.config.voters();
    Before {
        disks: voters
            .map(|id| (id, world.nodes[&id].disk.sim.duplicate()))
            .collect(),
        last: *world.checkers.zxids.last().unwrap(),
        epoch: world.peer(ServerId(1)).accepted_epoch(),
    }
}

fn all_voters_slip(world: &mut World, before: &Before, kind: u64) {
    heal(world);
    let observer = *world.ids().last().unwrap();
    assert!(world.run_until(world.now + RECOVERY_MS, |w| w.nodes[&observer].disk.votes()));
    let newest = rest(world).last;
    // A stalled disk may still hold up the note of this epoch's origin.
    let is_noted = |w: &World| {
        let noted = identity::read(&w.nodes[&observer].disk.sim.dir(FILES)).unwrap();
        noted.lineage == w.peer(observer).identity().lineage
    };
    assert!(
        world.run_until(world.now + 4000, is_noted),
        "an origin is never noted"
    );
    world.ids().into_iter().for_each(|id| world.stop(id, false));
    for (id, disk) in &before.disks {
        let files = if kind == 0 {
            SimDisk::new()
        } else {
            disk.duplicate()
        };
        world.spoilt(*id).swap(files);
    }
    world.options.at_least = if kind == 1 { newest } else { Zxid::ZERO };
    if kind < 2 {
        restart_all(world);
        let leads = world.run_until(world.now + 10_000, |w| w.leader().is_some());
        return assert!(!leads, "the voters go on without their data");
    }
    world.checkers.go_back(before.last, before.epoch);
    before.disks.keys().for_each(|id| world.start(*id));
    // The new history may outgrow the lost one before the observer returns.
    for _ in 0..world.rng.pick(&[0, 1, newest.epoch().0.min(30)]).unwrap() {
        world.run_until(world.now + 5000, |w| w.leader().is_some());
        write(world, 5);
        world.run_for(50);
        world.inflict(Fault::Resign);
        world.run_for(50);
    }
    return_with_the_last_copy(world, observer, newest);
}

/// Starts the observer, which must keep its history up to `newest`.
pub(crate) fn return_with_the_last_copy(world: &mut World, observer: ServerId, newest: Zxid) {
    world.start(observer);
    let follows = |w: &World| w.nodes[&observer].serving && w.nodes[&observer].disk.is_idle();
    assert!(
        world.run_until(world.now + RECOVERY_MS, follows),
        "{}",
        world.condition()
    );
    let disk = &world.nodes[&observer].disk.sim;
    let folders = kept::diverged(&disk.dir(FILES)).unwrap();
    assert_eq!(folders.len(), 1, "the observer keeps no copy of {newest}");
    let dirs = DataDirs::open_on(Arc::new(disk.clone()), &folders[0], &folders[0], false).unwrap();
    let snapshot = dirs::snapshot_files(dirs.snap_dir())
        .unwrap()
        .pop()
        .unwrap();
    let replayed = recovery::replay(dirs.log_dir(), snapshot.zxid, |_, _| Ok(()));
    assert_eq!(replayed.unwrap().last, newest);
}
