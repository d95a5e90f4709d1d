//! Servers tell why they drop a learner, and why they give up a leader.

use node_core::peer::cause::{DropCause, LeaveCause};
use node_core::peer::effect::{Input, LinkId};
use node_core::proto::quorum::{LearnerInfo, Packet};
use node_core::zxid::{Epoch, ServerId, Zxid};

use crate::for_each_seed;
use crate::scenario::{THREE, settle};
use crate::world::World;

/// Returns the leader and a follower.
fn begin(world: &mut World) -> (ServerId, ServerId) {
    settle(world);
    let leader = world.leader().unwrap();
    for node in world.nodes.values_mut() {
        node.dropped.clear();
        node.left.clear();
    }
    (leader, ServerId(leader.0 % 3 + 1))
}

#[test]
fn a_leader_names_each_caller_that_it_refuses_or_replaces() {
    for_each_seed(0..1, &THREE, |world| {
        let (leader, follower) = begin(world);
        let (other, newer) = (ServerId(9), Zxid::new(Epoch(7), 1));
        let rows = [
            (leader, 0, Zxid::ZERO, DropCause::SameId),
            (other, 0, newer, DropCause::OtherMembership),
            (other, i32::MAX, Zxid::ZERO, DropCause::EpochAhead),
            (follower, 0, Zxid::ZERO, DropCause::Replaced),
        ];
        for (number, (id, epoch, version, cause)) in (1000..).zip(rows) {
            let link = LinkId::accepted(number);
            let packet = Packet::FollowerInfo {
                accepted_epoch: Epoch(epoch.into()),
                info: LearnerInfo::offer(id, version),
            };
            world.step(leader, Input::LinkUp(link));
            world.step(leader, Input::Packet { link, packet });
            let dropped = &mut world.nodes.get_mut(&leader).unwrap().dropped;
            assert_eq!(std::mem::take(dropped), [(Some(id), cause)]);
        }
    });
}

#[test]
fn a_follower_that_hangs_is_told_from_one_whose_disk_hangs() {
    for cause in [DropCause::Silent, DropCause::NoAck] {
        for_each_seed(0..5, &THREE, |world| {
            let (leader, follower) = begin(world);
            match cause {
                DropCause::Silent => world.pause(follower, 5000),
                _ => world.nodes.get_mut(&follower).unwrap().flushing = true,
            }
            world.propose(leader);
            world.run_for(1200);
            assert_eq!(world.nodes[&leader].dropped, [(Some(follower), cause)]);
        });
    }
}

#[test]
fn a_follower_that_lags_is_dropped_only_if_the_quorum_can_do_without_it() {
    for_each_seed(0..5, &THREE, |world| {
        let (leader, lagging) = begin(world);
        let other = ServerId(lagging.0 % 3 + 1);
        let epochs = world.checkers.epochs();
        world.nodes.get_mut(&lagging).unwrap().flushing = true;
        world.propose(leader);
        world.run_for(200);
        world.stop(other, false);
        world.run_for(2400);
        assert_eq!(world.nodes[&leader].dropped, []);
        world.start(other);
        world.run_for(2400);
        let dropped = world.nodes[&leader].dropped.first();
        assert_eq!(dropped, Some(&(Some(lagging), DropCause::NoAck)));
        assert_eq!(world.checkers.epochs(), epochs);
    });
}

#[test]
fn a_follower_tells_how_it_has_lost_its_leader() {
    use LeaveCause::{Disconnected, HandOver, Silent};
    for cause in [Disconnected, HandOver, Silent] {
        for_each_seed(0..5, &THREE, |world| {
            let (leader, follower) = begin(world);
            match cause {
                Disconnected => world.crash(leader),
                HandOver => world.step(leader, Input::Resign),
                _ => world.pause(leader, 5000),
            }
            world.run_for(1200);
            assert_eq!(world.nodes[&follower].left.first(), Some(&cause));
        });
    }
}
