//! Servers that are ahead of a leader: by their history, or by a promise.

use node_core::peer::history_state::HistoryState;
use node_core::peer::{Recovered, Timing};
use node_core::zxid::Epoch;

use crate::liveness::net::Net;
use crate::liveness::promises::{peer, start_without_disk};
use crate::liveness::reconfig::{reconfigure, voter, write};
use crate::liveness::{FOUR, ONE, THREE, TWO};

/// Server 1 got its history from a leader, and has run ever since. With its later epoch it would
/// win any election.
#[test]
fn an_earlier_repair_does_not_give_an_overruled_server_its_vote_back() {
    let mut net = Net::stopped(3, |_| Timing::default());
    for id in [TWO, THREE] {
        let old = Recovered {
            accepted_epoch: Epoch(7),
            ..Recovered::default()
        };
        net.start_with(id, old);
    }
    net.run_for(3_000);
    start_without_disk(&mut net, ONE);
    net.run_for(60_000);
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Whole);
    // Server 1 is cut off. The others lose their disks, and are declared new.
    for id in [TWO, THREE] {
        net.block_both(ONE, id);
        net.kill(id);
    }
    net.run_for(10_000);
    [TWO, THREE].into_iter().for_each(|id| net.start(id));
    net.run_for(10_000);
    let written = write(&mut net, THREE);
    [TWO, THREE].into_iter().for_each(|id| net.heal(ONE, id));
    net.run_for(120_000);
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Lost);
    // Both look for a leader.
    net.block_both(TWO, THREE);
    net.run_for(30_000);
    for id in [TWO, THREE] {
        let has = net.servers[&id].applied.contains(&written);
        assert!(has, "an acknowledged write is lost on {id}");
    }
    assert_eq!(peer(&net, ONE).history_state(), HistoryState::Lost);
}

/// Server 3 sleeps through the election of its successor. Whenever it wakes for a moment, it says
/// that it leads.
#[test]
fn a_deposed_leader_without_followers_overrules_nobody() {
    let mut net = Net::started(3);
    net.of_apache.insert(THREE);
    net.stop(THREE);
    net.run_for(10_000);
    assert_eq!(net.leader(), Some(TWO));
    net.block_both(ONE, TWO);
    for _ in 0..2 {
        net.run_for(120_000);
        net.wake_to_read(THREE);
        net.stop(THREE);
    }
    net.run_for(100);
    net.heal(ONE, TWO);
    net.resume(THREE);
    net.run_for(10_000);
    assert_eq!(net.serving(), 3);
}

/// Server 3 has chosen epoch 1, and waits for server 2 to save its promise. Then server 1 comes,
/// which can never follow that epoch.
#[test]
fn a_candidate_gives_up_its_epoch_at_once_if_a_voter_has_promised_a_later_one() {
    let mut net = Net::stopped(3, |_| Timing::default());
    net.servers.get_mut(&TWO).unwrap().save_ms = 60_000;
    [TWO, THREE].into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(1_000, |net| peer(net, THREE).accepted_epoch() == Epoch(1)));
    let promised = Recovered {
        accepted_epoch: Epoch(7),
        ..Recovered::default()
    };
    net.start_with(ONE, promised);
    net.run_for(3_000);
    let attempts = net.servers[&ONE].looked.len();
    assert!(attempts < 5, "{attempts}");
    assert_eq!(net.serving(), 2);
}

/// The disk of a server that has promised a much later epoch than the others know of.
fn far_ahead(history_state: HistoryState) -> Recovered {
    Recovered {
        accepted_epoch: Epoch(300),
        history_state,
        ..Recovered::default()
    }
}

/// Server 1 needs a few milliseconds longer to connect than the others. So each candidate has
/// chosen its epoch by then.
#[test]
fn a_voter_that_is_many_epochs_ahead_and_always_late_is_taken_in() {
    let mut net = Net::started(3);
    net.servers.values_mut().for_each(|s| s.save_ms = 10);
    net.kill(ONE);
    net.start_with(ONE, far_ahead(HistoryState::Whole));
    let (begin, mut led_at, mut longest_ms) = (net.now, net.now, 0);
    while net.now < begin + 30_000 {
        let was_looking = net.is_looking(ONE);
        if net.run_until(net.now + 1, |net| was_looking && !net.is_looking(ONE)) {
            net.stall(ONE, TWO, 10);
            net.stall(ONE, THREE, 10);
        }
        if net.leader().is_some() {
            led_at = net.now;
        }
        longest_ms = longest_ms.max(net.now - led_at);
    }
    let elections = net.elections().len();
    assert!(
        longest_ms < 5_000 && elections < 20,
        "{longest_ms} ms without a leader, {elections} elections"
    );
    assert_eq!(net.serving(), 3);
}

/// A server with a damaged disk takes no part in elections, so it only ever calls a leader that has
/// its epoch.
#[test]
fn a_damaged_voter_that_is_many_epochs_ahead_is_taken_in() {
    for voters in [3, 5] {
        let mut net = Net::started(voters);
        net.kill(ONE);
        net.start_with(ONE, far_ahead(HistoryState::Lost));
        net.run_for(10_000);
        assert_eq!(net.serving(), voters as usize, "{:?}", net.elections());
    }
}

/// Only server 1 remembers the proposal that gives it a vote. So it is bound by its promise, but no
/// leader gives way to it.
#[test]
fn a_server_that_refuses_the_epoch_of_a_leader_does_not_call_it_all_the_time() {
    let mut net = Net::reconfigurable(4, &[TWO, THREE, FOUR].map(voter).concat());
    [TWO, THREE, FOUR].into_iter().for_each(|id| net.start(id));
    assert!(net.run_until(3_000, |net| net.leader() == Some(FOUR)));
    net.start_with(ONE, far_ahead(HistoryState::Whole));
    net.run_for(5_000);
    assert_eq!(net.serving(), 4);
    // The leader dies while it sends the proposal.
    [TWO, THREE]
        .into_iter()
        .for_each(|id| net.stall(FOUR, id, 5));
    reconfigure(&mut net, FOUR, &[ONE, TWO, THREE, FOUR].map(voter).concat());
    net.run_for(1);
    net.kill(FOUR);
    net.run_for(10_000);
    assert_eq!(net.leader(), Some(THREE));
    let calls = net.servers[&ONE].looked.len();
    assert!(calls < 100, "{calls} elections in ten seconds");
}
