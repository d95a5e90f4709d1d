//! Standbys: three servers that follow the ensemble without being listed there, and are promoted
//! when it is gone (docs/reference/replication.md). The usual checkers hold for them, too.
//!
//! They are promoted in any order, with crashes. They only observe, keep their list, and give up
//! nothing that is committed. The new leader has the zxid of the promotion, and epochs above the
//! source's. Sessions stay, unless their clients have seen a lost write. Standbys never count for
//! the source's quorum, get nothing from a leader that is not established, and do not follow a
//! source that was emptied.

use node_core::limits::PROMOTION_EPOCHS;
use node_core::peer::Standby;
use node_core::peer::effect::RoleInfo;
use node_core::peer::history_state::HistoryState;
use node_core::proto::client::Request;
use node_core::proto::election::PeerState;
use node_core::quorum::config::QuorumConfig;
use node_core::zxid::{ServerId, Zxid};

use crate::checkers::Checkers;
use crate::client::requests::create;
use crate::client::{Client, Mood};
use crate::disk::{Disk, Tree};
use crate::faults::{Fault, Weights};
use crate::node::Node;
use crate::runner::{Outcome, run_seed};
use crate::scenario::{Scenario, THREE, heal, recover, write};
use crate::stories::{Story, come_to};
use crate::world::{Setup, World};

pub(crate) const STANDBYS: [ServerId; 3] = [ServerId(11), ServerId(12), ServerId(13)];

/// The faults of a seed hit source and standbys alike. The source ends in the midst of them, and
/// they go on after the promotion.
pub(crate) fn run(seed: u64, traced: bool) -> Outcome {
    run_after(begin, seed, traced)
}

/// The same for standbys that `begin` has set up.
pub(crate) fn run_after(begin: impl Fn(&mut World), seed: u64, traced: bool) -> Outcome {
    let scenario = Scenario::of(seed, None);
    run_seed(seed, &scenario.setup, traced, |world| {
        world.note(|| format!("{scenario:?}"));
        world.options.has_master_port = seed % 4 == 3;
        world.options.masters_from = (seed % 4 == 1).then_some(1);
        begin(world);
        scenario.run(world);
        world.mood = Mood::Wild;
        scenario.disturb(world, 5);
        end_source(world);
        if promote(world) {
            world.mood = Mood::Wild;
            scenario.run(world);
        }
    })
}

/// Faults of the standbys cost the source nothing, and they cannot stand in for its voters.
pub(crate) const BYSTANDERS: Story = Story {
    setup: Setup {
        clients: 2,
        ..THREE
    },
    tell: |world| {
        begin(world);
        let (leader, epochs) = (world.leader().unwrap(), world.checkers.epochs());
        for _ in 0..20 {
            let (id, before) = (
                world.rng.pick(&STANDBYS).unwrap(),
                world.checkers.zxids.len(),
            );
            match world.rng.range(0, 6) {
                0 => world.crash(id),
                1 => world.empty_disk(id),
                2 => world.pause(id, 1500),
                3 => world.net.block_both(id, leader),
                4 => world.net.heal(),
                _ => STANDBYS.into_iter().for_each(|id| world.start(id)),
            }
            world.update_election_links();
            world.propose(leader);
            world.run_for(300);
            assert!(
                world.checkers.zxids.len() > before,
                "the source waits for a standby"
            );
        }
        assert_eq!(
            (world.leader(), world.checkers.epochs()),
            (Some(leader), epochs)
        );
        recover(world);
        let before = world.checkers.zxids.len();
        let last = world.peer(leader).last_logged();
        source(world)
            .into_iter()
            .filter(|id| *id != leader)
            .for_each(|id| world.crash(id));
        world.propose(leader);
        world.run_for(5000);
        assert_eq!(world.leader(), None, "standbys count for a quorum");
        assert!(
            world.checkers.zxids[before..]
                .iter()
                .all(|zxid| *zxid <= last)
        );
    },
};

/// The source begins anew on empty disks, and uses the same zxids again. Its epochs overtake those
/// of the standbys.
pub(crate) const EMPTIED_SOURCE: Story = Story {
    setup: Setup {
        clients: 3,
        ..THREE
    },
    tell: |world| {
        begin(world);
        empty_the_source(world);
    },
};

pub(crate) fn empty_the_source(world: &mut World) {
    world.run_for(500);
    world.inflict(Fault::Resign);
    world.run_for(1000);
    for id in source(world) {
        world.crash(id);
        world.nodes.get_mut(&id).unwrap().disk = Disk::default();
    }
    wait_until_at_rest(world);
    let kept = |world: &World| STANDBYS.map(|id| world.peer(id).standby_at());
    let (before, newest) = (kept(world), world.checkers.zxids.last().unwrap().epoch());
    world.clients.iter_mut().for_each(Client::lose_session);
    (world.checkers, world.acknowledged) = (Checkers::new(), Zxid::ZERO);
    source(world).into_iter().for_each(|id| world.start(id));
    for _ in 0..newest.0 + 2 {
        let serves = |w: &World| STANDBYS.iter().any(|id| w.nodes[id].serving);
        assert!(
            !world.run_until(world.now + 2500, serves),
            "a standby follows another history"
        );
        let id = world.rng.pick(&STANDBYS).unwrap();
        world.crash(id);
        world.start(id);
        world.inflict(Fault::Resign);
    }
    assert!(world.checkers.zxids.last().unwrap().epoch() > newest);
    assert_eq!(kept(world), before);
    assert!(
        STANDBYS
            .iter()
            .all(|id| world.nodes[id].warning.contains("it does not follow"))
    );
}

/// A write is only in the log of one voter, which wins the next election and dies before it is
/// established. The others go on without that write, so a standby that had got it would take their
/// history for one that has lost data.
pub(crate) const FALSE_START: Story = Story {
    setup: Setup {
        clients: 1,
        ..THREE
    },
    tell: |world| {
        begin(world);
        world.mood = Mood::Quiet;
        let (leader, voters) = (world.leader().unwrap(), source(world));
        let others = Vec::from_iter(voters.iter().copied().filter(|id| *id != leader));
        come_to(world, 0, leader);
        others.iter().for_each(|id| world.net.block(leader, *id));
        world.request(0, create("/kept/never".into(), 0, "unheard".into()));
        world.run_for(100);
        others.iter().for_each(|id| world.crash(*id));
        world.net.heal();
        world.run_for(1500);
        let epoch = world.nodes[&leader].disk.current_epoch;
        world.start(others[0]);
        assert!(
            world.run_until(world.now + 5000, |w| w.nodes[&leader].disk.current_epoch
                > epoch)
        );
        world.crash(others[0]);
        world.run_for(200);
        world.crash(leader);
        for id in STANDBYS {
            world.stop(id, false);
            world.start(id);
        }
        others.iter().for_each(|id| world.start(*id));
        assert!(world.run_until(world.now + 10_000, |w| w.leader().is_some()));
        world.clients[0].only = None;
        world.start(leader);
        assert!(
            world.run_until(world.now + 20_000, World::is_healthy),
            "{}",
            world.condition()
        );
    },
};

impl World {
    /// Checks that a standby only observes and keeps its list, and that a promoted one leaves
    /// epochs to its source.
    pub(crate) fn standby_keeps_its_place(&self, id: ServerId, role: &RoleInfo) {
        match self.nodes[&id].standby {
            Standby::No => {}
            Standby::Following => {
                let observes = matches!(role.state, PeerState::Looking | PeerState::Observing);
                assert!(observes, "standby {id} is {:?}", role.state);
                assert!(
                    self.peer(id).config().member(id).is_some(),
                    "standby {id} has the source's list"
                );
            }
            Standby::PromotedAt(at) => assert!(
                !self.nodes[&id].leads || role.epoch.0 > at.epoch().0 + PROMOTION_EPOCHS,
                "{id} leads epoch {} after a promotion at {at}",
                role.epoch
            ),
        }
    }

    /// Checks that a snapshot takes no committed transaction from a standby.
    pub(crate) fn standby_loses_nothing(&self, id: ServerId, new: &Tree) {
        let node = &self.nodes[&id];
        let both = node.tree.history.iter().zip(&self.checkers.zxids);
        let had = both.take_while(|(own, committed)| own == committed).count();
        assert!(
            node.standby != Standby::Following || new.history.len() >= had,
            "standby {id} goes back to {}",
            new.replica.last_zxid()
        );
    }
}

pub(crate) fn source(world: &World) -> Vec<ServerId> {
    world
        .ids()
        .into_iter()
        .filter(|id| !STANDBYS.contains(id))
        .collect()
}

fn begin(world: &mut World) {
    let voters = world
        .config
        .voters()
        .map(|id| format!("server.{id}=s{id}:1:2\n"));
    let voters: String = voters.collect();
    begin_with(world, &voters);
}

/// Starts the source and its standbys, which are a site if they list no `voters`. One node stays
/// for ever: a tree without any of its old ones would count as a stranger's.
pub(crate) fn begin_with(world: &mut World, voters: &str) {
    for id in STANDBYS {
        let list = format!("{voters}server.{id}=s{id}:1:2:observer\n");
        let mut node = Node::new(id.0);
        (node.standby, node.is_site) = (Standby::Following, voters.is_empty());
        node.disk.config = Some(QuorumConfig::parse(&list).unwrap());
        world.nodes.insert(id, node);
    }
    world.mood = Mood::Quiet;
    world.ids().into_iter().for_each(|id| world.start(id));
    let is_ready = |w: &World| w.is_healthy() && w.clients[0].is_open();
    while world.checkers.model.all().next().is_none() {
        assert!(world.run_until(20_000, is_ready), "{}", world.condition());
        // A client may delete what it has created, but not what a multi has.
        let node = create("/kept".into(), 0, format!("{:08}", world.now).into());
        world.request(0, Request::Multi(vec![node]));
        world.run_for(200);
    }
    assert!(world.run_until(30_000, World::is_healthy));
    world.mood = Mood::Wild;
}

/// Stops the source for good. Some standbys miss its last writes.
fn end_source(world: &mut World) {
    world.keeps_sessions = false;
    for standby in STANDBYS {
        if !world.rng.one_in(3) {
            source(world)
                .into_iter()
                .for_each(|id| world.net.block(id, standby));
        }
        write(world, 3);
        world.run_for(30);
    }
    for id in source(world) {
        world.crash(id);
        world.nodes.remove(&id);
    }
    heal(world);
    wait_until_at_rest(world);
}

fn wait_until_at_rest(world: &mut World) {
    let is_at_rest = |w: &World| {
        let rests = |id: &ServerId| {
            let node = &w.nodes[id];
            let is_writing = node.flushing || !node.snapshots.is_empty();
            w.peer(*id).state() == PeerState::Looking && !is_writing
        };
        STANDBYS.iter().all(rests) && !w.clients.iter().any(Client::may_write)
    };
    assert!(
        world.run_until(world.now + 20_000, is_at_rest),
        "{}",
        world.condition()
    );
    // Answers that were on their way arrive.
    world.run_for(100);
}

/// Follows the steps in the manual, in any order and with crashes in between. Returns false if they
/// forbid a promotion.
fn promote(world: &mut World) -> bool {
    let position = |id: ServerId| world.peer(id).standby_at().unwrap();
    let at = STANDBYS.map(position).into_iter().max().unwrap();
    let mut whole = STANDBYS.to_vec();
    whole.retain(|id| world.peer(*id).history_state() == HistoryState::Whole);
    let Some(best) = whole
        .iter()
        .find(|id| position(**id) == at && whole.len() > 1)
    else {
        return false;
    };
    let last = world.peer(*best).last_logged();
    world.note(|| format!("promote at {at}"));
    world.recorder.end();
    world.checkers.promote(at, last);
    world.acknowledged = world
        .acknowledged
        .min(world.checkers.zxids.last().copied().unwrap());
    let list = STANDBYS.map(|id| format!("server.{id}=s{id}:1:2\n"));
    world.config = QuorumConfig::parse(&list.concat()).unwrap();
    let weights = Weights::only(&[
        Fault::Crash,
        Fault::Restart,
        Fault::Isolate,
        Fault::Heal,
        Fault::Pause,
    ]);
    let mut left = STANDBYS.to_vec();
    while let Some(id) = world.rng.pick(&left) {
        left.retain(|other| *other != id);
        world.stop(id, false);
        let node = world.nodes.get_mut(&id).unwrap();
        (node.standby, node.disk.config) = (Standby::promoted_at(at).unwrap(), None);
        world.start(id);
        for _ in 0..2 {
            let ms = world.rng.range(1, 600);
            world.run_for(ms);
            world.disturb(&weights);
        }
    }
    recover(world);
    world.counts.promotions += 1;
    true
}
