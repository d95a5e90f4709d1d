//! An observer forgets a promise, and then gets a vote. Nobody may rely on that promise any more
//! when it acknowledges writes.

use node_core::peer::effect::Input;
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Recovered, Timing};
use node_core::zxid::{Epoch, ServerId};

use crate::liveness::net::Net;
use crate::liveness::promises::{
    CANDIDATE, LEADER, LOSER, LOYAL, OTHER, acknowledges, changes_sides, heal, peer,
    votes_for_a_moment,
};
use crate::liveness::reconfig::{observer, reconfigure, voter, write};
use crate::liveness::{ONE, THREE, TWO};

/// It observes, and shall get a vote.
const NEW: ServerId = ServerId(6);

/// The candidate is elected, and collects promises. Its configuration gives server 6 a vote, which
/// is not committed yet. Returns the epoch that it wants to begin.
fn hears_of_an_epoch(loses_disk: bool) -> (Net, Epoch) {
    let voters = [LOSER, OTHER, LOYAL, LEADER, CANDIDATE];
    let mut net = Net::reconfigurable(6, &(voters.map(voter).concat() + &observer(NEW)));
    net.observers_keep_disks = loses_disk;
    net.block_both(NEW, LEADER);
    net.block_both(NEW, CANDIDATE);
    net.start(NEW);
    net.run_for(45_000);
    voters[..4].iter().for_each(|id| net.start(*id));
    assert!(net.run_until(48_000, |net| net.leader() == Some(LEADER)));
    net.start(CANDIDATE);
    net.run_for(5_000);
    write(&mut net, LEADER);
    net.run_for(5_000);
    let begun = peer(&net, LEADER).current_epoch().next();

    // From now on, the leader allows this server longer silences for a while.
    net.stop_for(CANDIDATE, 1_000);
    net.run_for(1_200);
    // The leader's disk is slow, so the new configuration has no quorum yet. The candidate has it,
    // and is cut off.
    net.block_disk(LEADER, 1_000_000);
    let members = [OTHER, LOYAL, LEADER, CANDIDATE, NEW].map(voter).concat() + &observer(LOSER);
    let change = reconfigure(&mut net, LEADER, &members);
    net.run_for(1);
    assert_eq!(peer(&net, CANDIDATE).last_logged(), change);
    net.block_both(CANDIDATE, LEADER);
    net.hangs_up(CANDIDATE, LEADER);
    net.run_for(5);
    // It is elected. Servers 1 and 2 connect to it, and server 2 is cut off again.
    votes_for_a_moment(&mut net, LOYAL, OTHER);
    changes_sides(&mut net, OTHER);
    changes_sides(&mut net, LOSER);
    net.run_for(3);
    net.block_both(CANDIDATE, OTHER);
    net.run_for(100);
    (net, begun)
}

/// Server 6 shall replace server 1. As an observer it promises the candidate to follow the next
/// epoch, and forgets that. Soon after, it gets its vote, and acknowledges writes of the old
/// leader.
fn forgets_a_promise_before_it_gets_a_vote(loses_disk: bool) {
    let (mut net, begun) = hears_of_an_epoch(loses_disk);
    // Server 6 connects, and promises to follow the new epoch. Then its power fails.
    let there = [LOSER, OTHER, CANDIDATE];
    there.iter().for_each(|id| net.heal(NEW, *id));
    let promised = |net: &Net| peer(net, NEW).accepted_epoch() == begun;
    assert!(net.run_until(net.now + 500, promised), "no promise");
    net.run_for(3);
    net.block_both(CANDIDATE, NEW);
    net.kill(NEW);
    // Server 2 is back with the old leader, which gives everything to server 6.
    net.hangs_up(OTHER, CANDIDATE);
    let down = Input::ElectionLink {
        peer: CANDIDATE,
        up: false,
    };
    net.step(OTHER, down);
    net.heal(NEW, LEADER);
    let history_state = match loses_disk {
        true => HistoryState::Lost,
        false => HistoryState::Whole,
    };
    let forgot = Recovered {
        history_state,
        ..Recovered::default()
    };
    net.start_with(NEW, forgot);
    let serves = |net: &Net| net.servers[&NEW].serving;
    assert!(net.run_until(net.now + 500, serves), "got nothing");
    // The new configuration is committed, but server 2 does not hear of that. It follows the
    // candidate again.
    for id in [LOYAL, LEADER, NEW] {
        net.stall(id, OTHER, 1_000);
    }
    net.free_disk(LEADER);
    net.run_until(net.now + 300, |net| acknowledges(net, NEW));
    net.heal(CANDIDATE, OTHER);
    changes_sides(&mut net, OTHER);
    net.run_for(10);
    let last = net.committed();
    net.propose();
    net.run_for(10);
    let written = net.committed();

    // The old leader's power fails, and everything else works again.
    net.kill(LEADER);
    heal(&mut net);
    // Until then, they may notice faults that are over.
    net.run_for(2_500);
    heal(&mut net);
    net.run_for(60_000);
    assert!(net.leader().is_some(), "no leader");
    let has = |id: &ServerId| net.servers[id].applied.contains(&written);
    assert!(
        written == last || [OTHER, LOYAL, CANDIDATE, NEW].iter().all(has),
        "an acknowledged write is lost"
    );
}

#[test]
fn a_promise_that_an_observer_has_lost_with_its_disk_costs_no_write() {
    forgets_a_promise_before_it_gets_a_vote(true);
}

/// An observer with `syncEnabled=false` has nothing on disk. So it forgets its promises whenever it
/// restarts.
#[test]
fn a_promise_of_an_observer_without_a_disk_costs_no_write() {
    forgets_a_promise_before_it_gets_a_vote(false);
}

/// Three of five new servers elect a leader. The other two come a moment later. Neither can vouch
/// for the other.
#[test]
fn all_servers_of_a_new_ensemble_vote_soon() {
    let mut net = Net::stopped(5, |_| Timing::default());
    [LOSER, OTHER, LEADER].iter().for_each(|id| net.start(*id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(LEADER)));
    for id in [LOYAL, CANDIDATE] {
        let empty = Recovered {
            history_state: HistoryState::Empty,
            ..Recovered::default()
        };
        net.start_with(id, empty);
    }
    let ids = net.ids();
    let vote = |net: &Net| {
        ids.iter()
            .all(|id| peer(net, *id).history_state() == HistoryState::Whole)
    };
    assert!(net.run_until(net.now + 3_000, vote), "some have no vote");
}

/// Each server has seen that all are empty, so it needs no history from the leader to keep its
/// vote.
#[test]
fn a_new_ensemble_outlives_a_first_leader_that_has_sent_nothing() {
    let mut net = Net::stopped(3, |_| Timing::default());
    for id in net.ids() {
        let empty = Recovered {
            history_state: HistoryState::Empty,
            ..Recovered::default()
        };
        net.start_with(id, empty);
    }
    assert!(net.run_until(3_000, |net| !net.is_looking(THREE)));
    net.kill(THREE);
    assert!(
        [ONE, TWO]
            .iter()
            .all(|id| peer(&net, *id).current_epoch() == Epoch(0))
    );
    assert!(net.run_until(net.now + 3_000, |net| net.serving() == 2));
}
