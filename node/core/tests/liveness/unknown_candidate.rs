//! A server forgets a promise to a candidate that has no vote in the committed configuration.

use node_core::peer::effect::Input;
use node_core::peer::history_state::HistoryState;
use node_core::proto::election::PeerState;

use crate::liveness::net::Net;
use crate::liveness::promises::{heal, peer, start_without_disk};
use crate::liveness::reconfig::{observer, reconfigure, voter, write};
use crate::liveness::{FIVE, FOUR, ONE, THREE, TWO};

/// Server 4 shall replace server 2. All have logged that when they lose the leader, server 3, which
/// does not notice yet. Server 4 begins the next epoch, and is cut off before it has told anybody.
fn a_joining_server_begins_an_epoch() -> Net {
    let voters = [ONE, TWO, THREE];
    let mut net = Net::reconfigurable(4, &voters.map(voter).concat());
    voters.into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(THREE)));
    net.start(FOUR);
    net.run_for(5_000);
    write(&mut net, THREE);
    net.run_for(5_000);
    let begun = peer(&net, THREE).current_epoch().next();
    let members = [ONE, THREE, FOUR].map(voter).concat() + &observer(TWO);
    let change = reconfigure(&mut net, THREE, &members);
    net.run_for(1);
    for id in [ONE, TWO, FOUR] {
        assert_eq!(peer(&net, id).last_logged(), change);
        net.block_both(id, THREE);
        net.hangs_up(id, THREE);
    }
    let begins = |net: &Net| peer(net, FOUR).current_epoch() == begun;
    assert!(net.run_until(net.now + 300, begins), "no new epoch");
    net.block_both(ONE, FOUR);
    net.block_both(TWO, FOUR);
    net
}

#[test]
fn a_forgotten_promise_to_a_joining_server_costs_no_write() {
    let mut net = a_joining_server_begins_an_epoch();
    // Server 1 loses its disk. Server 2 wants to follow the old leader again, but does not reach
    // its quorum port.
    net.kill(ONE);
    net.refused.insert((TWO, THREE));
    net.heal(ONE, THREE);
    net.heal(TWO, THREE);
    net.hangs_up(TWO, FOUR);
    net.run_for(20);
    assert_eq!(peer(&net, TWO).state(), PeerState::Following);
    assert_eq!(peer(&net, TWO).leader(), Some(THREE));
    start_without_disk(&mut net, ONE);
    net.run_for(500);
    let last = net.committed();
    net.propose();
    net.run_for(20);
    let written = net.committed();

    // Later, server 1 reaches server 4 instead of server 3. Each repair is repeated: servers may
    // notice faults that are over.
    net.run_for(30_000);
    net.block_both(ONE, THREE);
    for _ in 0..2 {
        net.run_for(5_000);
        net.heal(ONE, FOUR);
    }
    net.refused.clear();
    for _ in 0..2 {
        net.run_for(10_000);
        heal(&mut net);
    }
    net.run_for(90_000);
    for id in [ONE, THREE, FOUR] {
        let has = net.servers[&id].applied.contains(&written);
        assert!(written == last || has, "an acknowledged write is lost");
        assert!(net.servers[&id].serving, "{id} does not serve");
    }
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Whole);
}

/// Servers 4 and 5 shall lose their votes. All have logged that when they lose the leader, server
/// 3, which does not notice yet and waits only for its own disk. Server 5 begins the next epoch,
/// and only server 4 hears of that.
fn a_leaving_server_begins_an_epoch() -> Net {
    let (stay, leave) = ([ONE, TWO, THREE], [FOUR, FIVE]);
    let voters = stay.map(voter).concat();
    let mut net = Net::reconfigurable(5, &(voters.clone() + &leave.map(voter).concat()));
    stay.into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(THREE)));
    leave.into_iter().for_each(|id| net.start(id));
    net.run_for(5_000);
    write(&mut net, THREE);
    net.run_for(5_000);
    let begun = peer(&net, THREE).current_epoch().next();
    net.block_disk(THREE, 1_000_000);
    let change = reconfigure(&mut net, THREE, &(voters + &leave.map(observer).concat()));
    net.run_for(1);
    net.block_both(ONE, THREE);
    net.run_for(1);
    for id in [ONE, TWO, FOUR, FIVE] {
        assert_eq!(peer(&net, id).last_logged(), change);
        net.block_both(id, THREE);
        net.hangs_up(id, THREE);
    }
    let begins = |net: &Net| peer(net, FIVE).current_epoch() == begun;
    assert!(net.run_until(net.now + 300, begins), "no new epoch");
    net.block_both(ONE, FIVE);
    net.block_both(TWO, FIVE);
    net
}

#[test]
fn a_forgotten_promise_to_a_leaving_server_costs_no_write() {
    let mut net = a_leaving_server_begins_an_epoch();
    let begun = peer(&net, FIVE).current_epoch();
    // Server 1 loses its disk. Server 2 wants to follow the old leader again, but does not reach
    // its quorum port.
    net.kill(ONE);
    net.refused.insert((TWO, THREE));
    net.heal(ONE, THREE);
    net.heal(TWO, THREE);
    net.hangs_up(TWO, FIVE);
    net.run_for(20);
    assert_eq!(peer(&net, TWO).leader(), Some(THREE));
    // So it does not hear that the new configuration is committed.
    net.free_disk(THREE);
    let last = net.committed();
    assert_eq!(peer(&net, THREE).config().version, last);
    start_without_disk(&mut net, ONE);
    net.run_for(400);
    write(&mut net, THREE);
    net.run_for(20);
    let written = net.committed();

    // Server 2 finds server 5 again, and takes over its epoch.
    for peer in [ONE, THREE] {
        net.block_both(TWO, peer);
        net.step(TWO, Input::ElectionLink { peer, up: false });
    }
    net.heal(TWO, FIVE);
    let begins = |net: &Net| peer(net, TWO).current_epoch() == begun;
    assert!(net.run_until(net.now + 1_000, begins), "not taken over");

    // Later, server 1 reaches server 2 instead of server 3. Each repair is repeated: servers may
    // notice faults that are over.
    net.block_both(ONE, THREE);
    for _ in 0..2 {
        net.run_for(5_000);
        net.heal(ONE, TWO);
    }
    net.refused.clear();
    for _ in 0..2 {
        net.run_for(10_000);
        heal(&mut net);
    }
    net.run_for(90_000);
    for id in [ONE, TWO, THREE] {
        let has = net.servers[&id].applied.contains(&written);
        assert!(has, "an acknowledged write is lost");
        assert!(net.servers[&id].serving, "{id} does not serve");
    }
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Whole);
}

/// The disk of server 2 is full, so the new configuration cannot be committed without server 1.
#[test]
fn a_server_is_repaired_if_a_proposed_configuration_needs_its_vote() {
    let voters = [ONE, TWO, THREE];
    let mut net = Net::reconfigurable(4, &voters.map(voter).concat());
    voters.into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(THREE)));
    net.start(FOUR);
    net.run_for(5_000);
    net.block_disk(TWO, 3_000);
    let members = [ONE, TWO, THREE, FOUR].map(voter).concat();
    let change = reconfigure(&mut net, THREE, &members);
    net.kill(ONE);
    net.run_for(100);
    start_without_disk(&mut net, ONE);
    let commits = |net: &Net| net.committed() >= change;
    assert!(net.run_until(net.now + 120_000, commits), "no recovery");
}

/// Server 2 knows of the commit. But it never tells the leader of its promise, and server 5 gets
/// its vote.
#[test]
fn a_forgotten_promise_to_a_server_that_leaves_and_returns_costs_no_write() {
    let mut net = a_leaving_server_begins_an_epoch();
    net.free_disk(THREE);
    let last = net.committed();
    net.kill(ONE);
    net.refused.insert((TWO, THREE));
    net.heal(ONE, THREE);
    net.heal(TWO, THREE);
    net.hangs_up(TWO, FIVE);
    net.run_for(20);
    assert_eq!(peer(&net, TWO).leader(), Some(THREE));
    start_without_disk(&mut net, ONE);
    net.run_for(400);
    write(&mut net, THREE);
    net.run_for(20);
    let written = net.committed();
    if written > last {
        reconfigure(&mut net, THREE, &[ONE, THREE, FIVE].map(voter).concat());
        net.run_for(20);
    }

    net.block_both(ONE, THREE);
    for _ in 0..2 {
        net.run_for(5_000);
        net.heal(ONE, FIVE);
    }
    net.run_for(5_000);
    net.refused.clear();
    for _ in 0..2 {
        net.run_for(10_000);
        heal(&mut net);
    }
    net.run_for(90_000);
    let has = net.servers[&ONE].applied.contains(&written);
    assert!(has, "an acknowledged write is lost");
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Whole);
}
