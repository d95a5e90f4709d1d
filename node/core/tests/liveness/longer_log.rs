//! The old leader returns with a longer log, and its successor needs it to be established.

use node_core::proto::election::PeerState;

use crate::liveness::net::Net;
use crate::liveness::promises::peer;
use crate::liveness::reconfig::write;
use crate::liveness::{ONE, THREE, TWO};

/// Server 3 leads, and is suspended with two writes under way. Server 2 has logged the first.
/// Server 1 promises to follow server 2, and begins to flush that write. Then server 3 wakes, and
/// calls server 2 as well.
fn while_server_1_flushes(is_apache: bool) -> Net {
    let mut net = Net::started(3);
    if is_apache {
        net.learners_of_apache.insert(THREE);
    }
    write(&mut net, THREE);
    net.run_for(100);
    net.stall(THREE, ONE, 5);
    let first = write(&mut net, THREE);
    net.run_for(1);
    write(&mut net, THREE);
    net.stop(THREE);
    [ONE, TWO].into_iter().for_each(|id| net.reset(THREE, id));
    // The flush does not end by itself. A disk counts as blocked after three seconds.
    net.block_disk(ONE, 3_000);
    assert!(net.run_until(net.now + 1_000, |net| peer(net, ONE).last_logged() == first));
    net.resume(THREE);
    net.run_for(20);
    assert_eq!(peer(&net, TWO).state(), PeerState::Leading);
    assert_eq!(peer(&net, THREE).state(), PeerState::Following);
    assert_eq!(
        peer(&net, THREE).accepted_epoch(),
        peer(&net, TWO).current_epoch()
    );
    net
}

/// Servers 2 and 3 are healthy, connected, and a quorum.
fn has_a_leader_soon(mut net: Net) {
    let begin = net.now;
    net.run_until(begin + 60_000, |net| net.leader().is_some());
    let ms = net.now - begin;
    assert!(
        ms < 5_000,
        "{ms} ms without a leader: {:?}",
        net.elections()
    );
}

#[test]
fn our_learner_with_a_longer_log_stands_in_for_a_follower_whose_disk_hangs() {
    has_a_leader_soon(while_server_1_flushes(false));
}

#[test]
fn apaches_learner_with_a_longer_log_stands_in_for_a_follower_whose_disk_hangs() {
    has_a_leader_soon(while_server_1_flushes(true));
}

#[test]
fn apaches_learner_with_a_longer_log_stands_in_for_a_follower_that_crashes() {
    let mut net = while_server_1_flushes(true);
    net.kill(ONE);
    has_a_leader_soon(net);
}

#[test]
fn apaches_learner_with_a_longer_log_serves_when_the_follower_has_flushed() {
    let mut net = while_server_1_flushes(true);
    net.free_disk(ONE);
    net.run_for(100);
    assert_eq!(net.serving(), 3);
}
