//! A server loses its disk while one of Apache's leads.

use node_core::peer::history_state::HistoryState;

use crate::liveness::net::Net;
use crate::liveness::promises::{
    CANDIDATE, LEADER, LOSER, LOYAL, OTHER, come_back, is_served_by, led_by_the_leader, peer,
    power_off, start_without_disk,
};

/// The old leader is one of Apache's, and is suspended together with server 1. When it wakes, it
/// answers server 1 before it notices that nobody else follows it any more.
#[test]
fn an_apache_leader_that_was_suspended_proves_nothing() {
    let mut net = led_by_the_leader();
    net.of_apache.insert(LEADER);
    let (mut net, last, written) = is_served_by(net);
    // The last ping of the leader still waits for server 1.
    net.stop(LOSER);
    net.run_for(210);
    net.stop(LEADER);
    for id in [OTHER, LOYAL] {
        net.block_both(id, LEADER);
        net.hangs_up(id, LEADER);
    }
    // The candidate and server 2 commit the write. Both are down when the other two wake.
    net.refused.insert((LOYAL, CANDIDATE));
    net.heal(CANDIDATE, OTHER);
    net.run_until(net.now + 20_000, |net| net.committed() >= written);
    assert_eq!(net.committed(), written, "not committed");
    net.run_for(5);
    let down = [CANDIDATE, OTHER].map(|id| (id, power_off(&mut net, id)));
    net.run_for(75_000);
    net.resume(LOSER);
    net.run_for(2);
    net.wake_to_read(LEADER);
    net.run_for(5);
    let mut old = power_off(&mut net, LEADER);
    old.last_zxid = last;
    net.heal(LOYAL, LEADER);
    come_back(net, old, down, written, 10_000);
}

/// Server 1 acknowledges a write, and loses its disk before another server has the write. Apache's
/// leaders still count that ack.
#[test]
fn a_server_has_again_what_it_acknowledged_before_it_votes() {
    let mut net = led_by_the_leader();
    net.of_apache.insert(LEADER);
    let before = net.committed();
    for id in [OTHER, LOYAL, CANDIDATE] {
        net.stall(LEADER, id, 900);
    }
    net.propose();
    net.run_for(3);
    let written = peer(&net, LOSER).last_logged();
    assert!(written > before && net.committed() == before);
    net.kill(LOSER);
    start_without_disk(&mut net, LOSER);
    let votes = |net: &Net| peer(net, LOSER).history_state() == HistoryState::Whole;
    assert!(net.run_until(net.now + 10_000, votes), "no vote");
    assert!(peer(&net, LOSER).last_logged() >= written);
}
