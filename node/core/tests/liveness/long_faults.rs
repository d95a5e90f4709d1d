//! Faults that have lasted for long must not slow down the ensemble once they are over, nor may
//! those that only some servers have.

use node_core::peer::effect::Input;
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Recovered, Timing};
use node_core::proto::quorum::Proposal;
use node_core::zxid::{ServerId, Zxid};

use crate::liveness::net::Net;
use crate::liveness::promises::power_off;
use crate::liveness::{FIVE, FOUR, ONE, SERVES_WITHIN_MS, STUCK_MS, THREE, TWO, slowest};

/// Of seven servers, only 1, 2 and 7 run for a while. Then 3 and 4 start, and with 1 and 2 they are
/// a quorum in which all are well. Server 7 reaches only server 1.
#[test]
fn a_long_search_for_a_quorum_does_not_delay_one_that_is_there() {
    let (ms, seed) = slowest(0..50, |seed| {
        let mut net = Net::stopped(7, |_| Timing::default());
        net.seed(seed);
        let seven = ServerId(7);
        [ONE, TWO, seven].iter().for_each(|id| net.start(*id));
        for id in (2..7).map(ServerId) {
            net.block_both(id, seven);
        }
        let pause_ms = 60_000 + net.random(10_000);
        net.run_for(pause_ms);
        net.start(THREE);
        net.start(FOUR);
        net.time_to_write(seven)
    });
    assert!(ms < 2 * SERVES_WITHIN_MS, "{ms} ms with seed {seed}");
}

/// The leader dies. While server 4 begins a new epoch, it loses its connections to servers 2 and 3.
/// Those two and server 1 are well, and a quorum.
#[test]
fn a_leader_that_never_served_does_not_keep_a_follower_that_others_need() {
    let (ms, at_ms) = slowest(0..200, |at_ms| {
        let mut net = Net::started(5);
        net.delay_ms = 20;
        net.kill(FIVE);
        net.run_for(at_ms);
        net.block_both(FOUR, TWO);
        net.block_both(FOUR, THREE);
        net.time_to_write(FIVE)
    });
    assert!(
        ms < 2 * SERVES_WITHIN_MS,
        "{ms} ms if they break after {at_ms}"
    );
}

/// Server 2 is gone. For a minute, server 1 does not reach server 3, nor server 4 server 5. So no
/// three servers reach each other, and servers 4 and 5 are elected again and again, but nobody
/// follows. Then servers 1, 4 and 5 are a quorum in which all are well.
#[test]
fn leaders_without_followers_do_not_wait_for_long_because_of_faults_that_are_over() {
    let (ms, seed) = slowest(0..100, |seed| {
        let mut net = Net::started(5);
        net.seed(seed);
        net.delay_ms = 100;
        net.kill(TWO);
        net.block_both(ONE, THREE);
        net.block_both(FOUR, FIVE);
        net.run_for(5_000);
        net.step(FIVE, Input::Resign);
        let pause_ms = 60_000 + net.random(40_000);
        net.run_for(pause_ms);
        net.heal(FOUR, FIVE);
        // Until then, they may notice a fault that is over.
        net.run_for(1_000);
        net.heal(FOUR, FIVE);
        net.time_to_write(TWO)
    });
    assert!(ms < 3 * SERVES_WITHIN_MS, "{ms} ms with seed {seed}");
}

/// Server 2 has the newest history, but nobody can connect to its quorum port. The other two are
/// well.
#[test]
fn a_leader_whose_port_nobody_gets_to_does_not_call_the_others_back() {
    let (ms, seed) = slowest(0..100, |seed| {
        let mut net = Net::started(3);
        net.seed(seed);
        net.delay_ms = 30;
        net.propose();
        net.run_for(1_000);
        let ids = net.ids().into_iter();
        let kept: Vec<_> = ids.map(|id| (id, power_off(&mut net, id))).collect();
        net.refused.extend([(ONE, TWO), (THREE, TWO)]);
        for (id, mut recovered) in kept {
            if id == TWO {
                // A write that nobody else has.
                let last = Zxid(recovered.last_zxid.0 + 1);
                let data = Vec::new().into();
                recovered.recent.push(Proposal { zxid: last, data });
                recovered.last_zxid = last;
            }
            net.start_with(id, recovered);
            let pause_ms = net.random(1_000);
            net.run_for(pause_ms);
        }
        net.time_to_write(TWO)
    });
    assert!(ms < 5 * SERVES_WITHIN_MS, "{ms} ms with seed {seed}");
}

/// Servers 1 and 2 are a quorum, and their disks need `save_ms` to save an epoch. Server 3 crashes
/// whenever it was started.
fn slow_disks(save_ms: u64, restarts_every_ms: u64) -> u64 {
    let mut net = Net::started(3);
    for id in [ONE, TWO] {
        net.servers.get_mut(&id).unwrap().save_ms = save_ms;
    }
    net.kill(THREE);
    let begin = net.now;
    let serves = |net: &Net| net.leader().is_some();
    while !net.run_until(net.now + restarts_every_ms, serves) && net.now < begin + 600_000 {
        net.start(THREE);
        net.run_for(50);
        net.kill(THREE);
    }
    net.now - begin
}

/// Leader and learner allow each other longer silences with each attempt. A third server must not
/// make them begin again.
#[test]
fn a_server_that_crashes_all_the_time_does_not_keep_the_others_from_serving() {
    for save_ms in [1_500, 3_000] {
        let every = (3_000..15_000).step_by(500);
        let worst = every.map(|every_ms| (slow_disks(save_ms, every_ms), every_ms));
        let (ms, every_ms) = worst.max().unwrap();
        assert!(
            ms < 40_000,
            "{ms} ms if an epoch is saved in {save_ms} ms and the third server crashes every {every_ms} ms"
        );
    }
}

/// Two of three servers are left, and each message between them takes up to 300 ms. They are a
/// quorum, and both are well.
#[test]
fn two_servers_on_a_slow_network_do_not_avoid_each_other_for_long() {
    let (ms, seed) = slowest(0..400, |seed| {
        let mut net = Net::started(3);
        net.seed(seed);
        net.delay_ms = 300;
        net.kill(THREE);
        let begin = net.now;
        net.run_until(begin + 600_000, |net| net.leader().is_some());
        net.now - begin
    });
    assert!(ms < 7 * SERVES_WITHIN_MS, "{ms} ms with seed {seed}");
}

/// Server 3 is gone, and only server 2 can lead, because it has a write that server 1 lacks. For
/// minutes, server 1 cannot connect to its quorum port.
#[test]
fn the_only_server_that_can_lead_is_not_avoided_for_long() {
    let (ms, seed) = slowest(0..100, |seed| {
        let mut net = Net::started(3);
        net.seed(seed);
        net.delay_ms = 20;
        net.block_both(ONE, THREE);
        net.propose();
        net.run_for(100);
        net.refused.insert((ONE, TWO));
        net.kill(THREE);
        let pause_ms = 120_000 + net.random(120_000);
        net.run_for(pause_ms);
        net.refused.clear();
        net.time_to_write(THREE)
    });
    assert!(ms < 3 * SERVES_WITHIN_MS, "{ms} ms with seed {seed}");
}

/// The leader's disk hangs, and it reaches only a bare majority, so it commits nothing. The others
/// are a quorum without it.
#[test]
fn followers_leave_a_leader_that_commits_nothing_if_others_wait_for_them() {
    for voters in [3, 5, 7] {
        let mut net = Net::started(voters);
        let old = ServerId(voters);
        (1..=voters / 2).for_each(|id| net.block_both(ServerId(id), old));
        net.run_for(130_000);
        net.block_disk(old, STUCK_MS);
        net.propose();
        let ms = net.time_to_write(old);
        let sync_limit_ms = 10_000;
        assert!(
            (sync_limit_ms..sync_limit_ms + SERVES_WITHIN_MS).contains(&ms),
            "{voters} servers: {ms} ms"
        );
    }
}

/// A bare majority is left, and only its old leader can lead, because it has a write that the
/// others lack. They lose it at different times, and avoid it for a while. Then they must all back
/// it at once.
#[test]
fn the_only_server_that_can_lead_is_not_given_up_in_turn() {
    let (ms, seed) = slowest(0..300, |seed| {
        let voters = [5, 7, 9][seed as usize % 3];
        let (mut net, old) = (Net::started(voters), ServerId(voters));
        net.seed(seed);
        (voters / 2 + 1..voters).for_each(|id| net.kill(ServerId(id)));
        let followers = (1..=voters / 2).map(ServerId);
        for id in followers.clone() {
            net.refused.insert((id, old));
            net.reset(id, old);
        }
        net.propose();
        for id in followers {
            let pause_ms = net.random(3_000);
            net.run_for(pause_ms);
            net.refused.remove(&(id, old));
        }
        let begin = net.now;
        let serving = voters as usize / 2 + 1;
        net.run_until(begin + 600_000, |net| net.serving() == serving);
        net.now - begin
    });
    assert!(ms < 5_000, "{ms} ms with seed {seed}");
}

/// Server 1 loses its disk and gets everything back, but server 2 is not told. Later these two are
/// left, and only server 2 can lead. Their first connection breaks at once.
#[test]
fn a_server_that_once_lost_its_disk_counts_on_a_new_connection() {
    let (ms, case) = slowest(0..40, |case| {
        let mut net = Net::started(3);
        net.kill(ONE);
        let lost = Recovered {
            history_state: HistoryState::Lost,
            ..Recovered::default()
        };
        // It asks more than once before the leader answers.
        net.stop_for(THREE, 500);
        net.start_with(ONE, lost);
        net.run_for(400);
        net.block_both(ONE, TWO);
        net.run_for(30_000);
        assert_eq!(net.serving(), 3);
        net.block_both(ONE, THREE);
        net.propose();
        net.run_for(100);
        net.kill(THREE);
        net.run_for(60_000 + 10_000 * (case / 8));
        net.heal(ONE, TWO);
        net.run_for(1 + case % 8);
        net.block_both(ONE, TWO);
        net.run_for(5_000);
        net.heal(ONE, TWO);
        let begin = net.now;
        net.run_until(begin + 200_000, |net| net.serving() == 2);
        net.now - begin
    });
    assert!(ms < 5_000, "{ms} ms in case {case}");
}
