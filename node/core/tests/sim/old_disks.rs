//! Stories about old disks that the random judge `slips` meets too rarely.

use std::path::Path;

use node_core::zxid::ServerId;
use node_storage::identity;
use node_storage::simulated::SimDisk;

use crate::client::Mood;
use crate::reconfig::Part;
use crate::scenario::{THREE, settle};
use crate::slips::{FILES, rest, return_with_the_last_copy};
use crate::stories::Story;
use crate::world::{Setup, World};

/// All voters are put back. Server 2 takes over the next epoch's history, and leads before it has
/// served in that epoch. Only that epoch's origin tells the observer of its loss.
pub(crate) const NEVER_SERVED: Story = Story {
    setup: Setup {
        observers: 1,
        ..THREE
    },
    tell: |world| {
        let [one, two, three, observer] = begin(world);
        let before = rest(world);
        rest(world);
        let newest = rest(world).last;
        world.ids().into_iter().for_each(|id| world.stop(id, false));
        for (id, disk) in before.disks {
            world.spoilt(id).swap(disk);
        }
        world.checkers.go_back(before.last, before.epoch);
        [one, three].into_iter().for_each(|id| world.start(id));
        wait(world, |w| w.leader() == Some(three));
        rest(world);
        world.start(two);
        wait(world, |w| w.peer(two).current_epoch() > before.epoch);
        world.stop(three, false);
        wait(world, |w| w.leader().is_some());
        return_with_the_last_copy(world, observer, newest);
    },
};

/// Server 3 misses that server 5 is replaced, and that servers 1 and 2 give up their votes. It
/// hears of the latter in an election, and then meets the old disk.
pub(crate) const SMALLER_MEMBERSHIP: Story = Story {
    setup: Setup {
        voters: 5,
        reconfig_enabled: true,
        clients: 3,
        ..THREE
    },
    tell: |world| {
        let [one, two, three, four, five] = begin(world);
        world.stop(three, false);
        let old_config = world.nodes[&five].disk.config.clone();
        let old = replace(world, five);
        for id in [one, two] {
            assert!(world.reconfigure(&[(id, Part::Observes)]));
            world.run_for(1000);
        }
        world.stop(four, false);
        let disk = world.spoilt(five);
        disk.swap(old);
        disk.config = old_config;
        world.start(three);
        world.start(five);
        nobody_leads(world);
    },
};

/// The old disk of server 2 elects server 1, which has missed some writes. It is refused, loses its
/// identity, and calls again.
pub(crate) const LOST_IDENTITY: Story = Story {
    setup: THREE,
    tell: |world| {
        let [one, two, three] = begin(world);
        let old = replace(world, two);
        rest(world);
        world.stop(one, false);
        world.run_for(2000);
        world.propose(world.leader().unwrap());
        world.run_for(300);
        world.stop(three, false);
        world.spoilt(two).swap(old);
        [one, two].into_iter().for_each(|id| world.start(id));
        wait(world, |w| !w.nodes[&one].dropped.is_empty());
        let file = Path::new(FILES).join(identity::FILE);
        world.spoilt(two).sim.rot(&file, Vec::clear);
        let epoch = world.peer(one).accepted_epoch();
        world.start(two);
        nobody_leads(world);
        let accepted = world.peer(one).accepted_epoch();
        assert_eq!(accepted, epoch, "an old disk's promise has counted");
    },
};

/// Server 4 misses that server 1 is replaced, and is then elected by the old disk and by server 3,
/// which knows better.
pub(crate) const UNAWARE_LEADER: Story = Story {
    setup: Setup { voters: 5, ..THREE },
    tell: |world| {
        let [one, two, three, four, five] = begin(world);
        world.stop(four, false);
        let old = replace(world, one);
        [two, five].into_iter().for_each(|id| world.stop(id, false));
        world.spoilt(one).swap(old);
        world.stop(three, false);
        [one, three, four]
            .into_iter()
            .for_each(|id| world.start(id));
        nobody_leads(world);
    },
};

/// Server 2 is replaced while the disk of server 1 hangs, and somebody writes. Then server 1 loses
/// power, and meets the old disk.
pub(crate) const UNNOTED_SEAT: Story = Story {
    setup: THREE,
    tell: |world| {
        let [one, two, three] = begin(world);
        world.nodes.get_mut(&one).unwrap().disk_ms = 2500;
        let old = world.spoilt(two).swap(SimDisk::new());
        world.start(two);
        world.run_for(1500);
        world.leader().into_iter().for_each(|id| world.propose(id));
        world.run_for(300);
        world.crash(one);
        world.stop(three, false);
        world.spoilt(two).swap(old);
        world.nodes.get_mut(&one).unwrap().disk_ms = 1;
        [one, two].into_iter().for_each(|id| world.start(id));
        world.run_for(5000);
    },
};

/// Returns the servers, once all have the ensemble's id.
fn begin<const N: usize>(world: &mut World) -> [ServerId; N] {
    world.has_slips = true;
    settle(world);
    world.mood = Mood::Quiet;
    world.run_for(1000);
    world.ids().try_into().unwrap()
}

/// Gives the seat to a new disk, and returns the old one.
fn replace(world: &mut World, id: ServerId) -> SimDisk {
    let old = world.spoilt(id).swap(SimDisk::new());
    world.start(id);
    wait(world, |w| w.peer(id).identity().generation(id) > 0);
    world.run_for(1000);
    world.nodes.values_mut().for_each(|it| it.dropped.clear());
    old
}

fn wait(world: &mut World, is_met: impl Fn(&World) -> bool) {
    assert!(
        world.run_until(world.now + 10_000, is_met),
        "{}",
        world.condition()
    );
}

fn nobody_leads(world: &mut World) {
    let leads = world.run_until(world.now + 5000, |w| w.leader().is_some());
    assert!(!leads, "an old disk has completed a quorum");
}
