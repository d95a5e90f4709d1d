//! Tests that a lost server is noticed soon, that a slow one is not taken for lost, and that
//! servers elect a leader whenever they can.

mod apache_leads;
mod growth;
mod long_faults;
mod longer_log;
mod net;
mod new_voters;
mod overruled;
mod partitions;
mod promises;
mod promotion;
mod reconfig;
mod rest;
mod unknown_candidate;

use net::Net;
use node_core::peer::effect::Input;
use node_core::peer::history_state::HistoryState;
use node_core::peer::{Recovered, Timing};
use node_core::proto::election::PeerState;
use node_core::zxid::{Epoch, ServerId, Time};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);
const THREE: ServerId = ServerId(3);
const FOUR: ServerId = ServerId(4);
const FIVE: ServerId = ServerId(5);

/// The limit promised in the fault table.
const SERVES_WITHIN_MS: u64 = 2_000;

/// The longest of these times, with the number of its case.
fn slowest(cases: std::ops::Range<u64>, time_ms: impl Fn(u64) -> u64) -> (u64, u64) {
    let times = depth::share(cases).map(|case| (time_ms(case), case));
    times.max().unwrap()
}

#[test]
fn a_leader_that_hangs_is_replaced_and_follows_when_it_wakes() {
    for voters in [3, 5, 7] {
        let mut net = Net::started(voters);
        let old = ServerId(voters);
        net.stop(old);
        let ms = net.time_to_write(old);
        assert!(ms < 1_500, "{voters} servers: {ms} ms");
        net.run_for(10_000);
        // Until it hears from another server, it cannot know that its data is old, only that it may
        // be.
        let until = net.servers[&old].peer.as_ref().unwrap().fresh_until();
        assert!(until < Time(net.now - 9_000), "{until:?}");
        net.resume(old);
        net.run_for(100);
        assert_eq!(net.serving(), voters as usize);
        assert_eq!(net.servers[&old].looked, ["lost the quorum"]);
    }
}

/// It can never follow the current leader. Found by the simulator's mixed scenario, seed 43969.
#[test]
fn a_voter_that_promised_a_later_epoch_to_nobody_is_taken_in() {
    let mut net = Net::started(5);
    net.kill(ONE);
    net.run_for(1_000);
    let recovered = Recovered {
        accepted_epoch: Epoch(4),
        ..Recovered::default()
    };
    net.start_with(ONE, recovered);
    assert!(net.run_until(net.now + SERVES_WITHIN_MS, |net| net.serving() == 5));
    net.run_for(10_000);
    let looked = net.servers.values().map(|server| server.looked.len());
    assert!(looked.max() <= Some(3), "{:?}", net.elections());
}

/// Limits apply to silence, and a server that sends or receives a large snapshot over a slow line
/// is not silent.
#[test]
fn a_snapshot_may_take_longer_than_a_learner_may_be_silent() {
    let mut net = Net::started(3);
    net.kill(ONE);
    for _ in 0..600 {
        net.propose();
        net.run_for(5);
    }
    net.snapshot_ms = 90_000;
    net.start(ONE);
    for _ in 0..100 {
        net.propose();
        net.run_for(1_000);
    }
    assert_eq!(net.servers[&ONE].looked, ["started"]);
    assert_eq!(net.serving(), 3);
}

/// An Apache leader begins to forward proposals a moment before it takes the snapshot for a
/// learner.
#[test]
fn what_is_in_the_snapshot_already_may_be_sent_again() {
    let mut net = Net::started(3);
    net.of_apache.insert(THREE);
    net.kill(ONE);
    for _ in 0..600 {
        net.propose();
        net.run_for(5);
    }
    net.start(ONE);
    assert!(net.run_until(net.now + SERVES_WITHIN_MS, |net| net.serving() == 3));
    assert_eq!(net.servers[&ONE].looked, ["started"]);
}

/// Nobody relies on a promise that the server has forgotten, and the others say so. After that it
/// needs no leader to get its vote back.
#[test]
fn who_was_given_everything_votes_though_the_giver_is_gone() {
    let mut net = Net::started(3);
    net.kill(THREE);
    assert!(net.run_until(net.now + 3_000, |net| net.leader() == Some(TWO)));
    net.start(THREE);
    net.kill(ONE);
    let damaged = Recovered {
        history_state: HistoryState::Lost,
        ..Recovered::default()
    };
    net.start_with(ONE, damaged);
    assert!(net.run_until(net.now + 4_000, |net| net.serving() == 3));
    net.kill(TWO);
    assert!(net.run_until(net.now + SERVES_WITHIN_MS, |net| net.serving() == 2));
}

#[test]
fn a_leader_that_hears_nobody_is_replaced() {
    for voters in [3, 5] {
        let mut net = Net::started(voters);
        let old = ServerId(voters);
        for id in (1..voters).map(ServerId) {
            net.block(id, old);
        }
        let ms = net.time_to_write(old);
        assert!(ms < SERVES_WITHIN_MS, "{voters} servers: {ms} ms");
        // It keeps sending votes, which must not disturb the others.
        let before = net.elections().len();
        net.run_for(60_000);
        let after = net.elections();
        assert_eq!(after.len(), before, "{:?}", &after[before..]);
    }
}

#[test]
fn a_leader_that_nobody_hears_is_replaced() {
    for voters in [3, 5] {
        let mut net = Net::started(voters);
        let old = ServerId(voters);
        for id in (1..voters).map(ServerId) {
            net.block(old, id);
        }
        let ms = net.time_to_write(old);
        assert!(ms < SERVES_WITHIN_MS, "{voters} servers: {ms} ms");
    }
}

#[test]
fn a_leader_without_a_quorum_stops_at_once() {
    let mut net = Net::started(5);
    for id in [ONE, TWO, THREE] {
        net.block_both(id, FIVE);
    }
    net.run_for(1_250);
    assert_eq!(net.servers[&FIVE].looked, ["hears no quorum"]);
    let ms = 1_250 + net.time_to_write(FIVE);
    assert!(ms < SERVES_WITHIN_MS, "{ms} ms");
    // Server 4 reaches both sides and leads, so server 5 can follow it, too.
    net.run_for(2_000);
    assert_eq!((net.leader(), net.serving()), (Some(FOUR), 5));
}

/// Server 5 has the greatest id, is up to date and reaches only server 1. Apache's servers never
/// elect a leader in this case.
fn partial_partition(noticed_before: u64) -> u64 {
    let mut net = Net::started(5);
    net.stop(FIVE);
    net.time_to_write(FIVE);
    assert_eq!(net.leader(), Some(FOUR));
    net.resume(FIVE);
    net.run_for(5_000);
    assert_eq!(net.serving(), 5);
    for id in [TWO, THREE, FOUR] {
        net.block_both(id, FIVE);
    }
    net.run_for(noticed_before);
    net.kill(FOUR);
    let ms = net.time_to_write(FOUR);
    assert_eq!(net.leader(), Some(THREE));
    net.run_for(5_000);
    assert_eq!(net.serving(), 3);
    ms
}

#[test]
fn those_who_reach_each_other_elect_a_leader_though_one_prefers_another() {
    let ms = partial_partition(30_000);
    assert!(ms < 600, "{ms} ms when it is known who is reached");
    let ms = partial_partition(0);
    assert!(ms < SERVES_WITHIN_MS, "{ms} ms when both happen at once");
}

#[test]
fn a_leader_whose_port_nobody_gets_to_is_not_waited_for_long() {
    let mut net = Net::started(3);
    net.refused.extend([(ONE, TWO), (THREE, TWO)]);
    net.kill(THREE);
    let ms = net.time_to_write(THREE);
    assert!(ms < 4_000, "{ms} ms");
    assert_eq!(net.leader(), Some(ONE));
}

/// The leader dies. While the other two begin a new epoch, their connection is reset. Both are well
/// all the time.
#[test]
fn a_leader_that_loses_its_only_follower_before_it_serves_does_not_wait_for_it() {
    for at_ms in depth::share(0..150) {
        let mut net = Net::started(3);
        net.delay_ms = 20;
        net.kill(THREE);
        net.run_for(at_ms);
        net.reset(ONE, TWO);
        let ms = net.time_to_write(THREE);
        assert!(ms < SERVES_WITHIN_MS, "{ms} ms if it breaks after {at_ms}");
    }
}

/// For half a minute, nobody can connect to a quorum port, so many leaders in a row do not get to
/// serve. Then everything works again, but one connection is reset during the next election.
#[test]
fn a_reset_costs_no_more_because_of_faults_that_are_over() {
    let (ms, at_ms) = slowest(0..500, |at_ms| {
        let mut net = Net::started(3);
        net.kill(THREE);
        let both = [(ONE, TWO), (TWO, ONE)];
        net.refused.extend(both);
        net.run_for(30_000);
        net.refused.clear();
        net.run_for(at_ms);
        net.reset(ONE, TWO);
        net.time_to_write(THREE)
    });
    assert!(
        ms < 2 * SERVES_WITHIN_MS,
        "{ms} ms if it breaks after {at_ms}"
    );
}

/// The leader hands over. Soon after, the server that was elected loses power, and its connections
/// stay open.
#[test]
fn a_new_leader_that_falls_silent_is_replaced_as_soon_as_an_old_one() {
    let (ms, after_ms) = slowest(0..500, |after_ms| {
        let mut net = Net::started(3);
        net.step(THREE, Input::Resign);
        net.run_for(after_ms);
        let leads = |id: &ServerId| {
            let peer = net.servers[id].peer.as_ref();
            peer.is_some_and(|peer| peer.state() == PeerState::Leading)
        };
        let Some(new) = net.ids().into_iter().find(leads) else {
            return 0;
        };
        for id in net.ids().into_iter().filter(|id| *id != new) {
            net.block_both(id, new);
        }
        net.time_to_write(new)
    });
    assert!(
        ms < 2 * SERVES_WITHIN_MS,
        "{ms} ms if the power fails {after_ms} ms after the handover"
    );
}

#[test]
fn a_follower_that_hears_nothing_disturbs_nobody_else() {
    let mut net = Net::started(3);
    net.block(THREE, ONE);
    net.run_for(60_000);
    assert_eq!(net.leader(), Some(THREE));
    assert!(net.servers[&TWO].looked.is_empty() && net.servers[&THREE].looked.is_empty());
    assert_eq!(net.servers[&ONE].looked[0], "leader 3 is silent");
}

#[test]
fn who_was_asleep_itself_does_not_hold_it_against_others() {
    for ms in [300, 1_000, 1_199, 1_201, 5_000, 60_000] {
        let mut net = Net::started(5);
        net.stop_for(ONE, ms);
        net.run_for(ms + 5_000);
        // If the pause was too long for the leader, it has closed the connection.
        let expected: &[&str] = if ms < 10_000 { &[] } else { &["lost leader 5"] };
        assert_eq!(net.servers[&ONE].looked, expected, "{ms} ms");
        assert!((2..=5).all(|id| net.servers[&ServerId(id)].looked.is_empty()));
    }
}

/// Found by the simulator's mixed scenario, seed 48789.
#[test]
fn what_a_leader_reads_after_a_pause_excuses_nobody_once_more() {
    let mut net = Net::started(3);
    net.stop(ONE);
    net.run_for(100);
    net.stop(THREE);
    net.run_for(1_000);
    // Any input that it reads before it checks the clock.
    for _ in 0..500 {
        net.step(THREE, Input::DiskBlocked(false));
    }
    net.resume(THREE);
    net.run_for(11_000);
    let peer = net.servers[&THREE].peer.as_ref().unwrap();
    let learners: Vec<_> = peer.active_learners().collect();
    assert_eq!(learners, [(TWO, false)]);
    assert_eq!(net.elections(), []);
}

#[test]
fn all_may_be_asleep_at_once() {
    let mut net = Net::started(5);
    for ms in [900, 4_000, 30_000] {
        net.ids().into_iter().for_each(|id| net.stop_for(id, ms));
        net.run_for(ms + 3_000);
        assert_eq!(net.elections(), []);
    }
}

/// Suspends every server again and again for up to `stall_ms`. Each message takes up to 100 ms.
fn busy_machine(net: &mut Net, seed: u64, stall_ms: u64) {
    net.seed(seed);
    net.delay_ms = 100;
    let end = net.now + 600_000;
    while net.now < end {
        let ids = net.ids();
        let id = ids[net.random(ids.len() as u64) as usize];
        let ms = net.random(stall_ms);
        net.stop_for(id, ms);
        let pause = net.random(2 * stall_ms);
        net.run_for(pause);
        net.propose();
    }
    net.run_for(stall_ms);
}

#[test]
fn busy_cores_cause_no_election() {
    for seed in 0..20 {
        let mut net = Net::started(3 + 2 * (seed as i64 % 2));
        busy_machine(&mut net, seed, 700);
        assert_eq!(net.elections(), [], "seed {seed}");
    }
}

#[test]
fn a_leader_that_pings_as_apaches_gets_more_time() {
    let apache = |id| Timing {
        ping_ms: if id == THREE { 1_000 } else { 200 },
        ..Timing::default()
    };
    for seed in 0..5 {
        let mut net = Net::with(3, apache);
        busy_machine(&mut net, seed, 2_500);
        let by_followers: Vec<_> = net
            .elections()
            .into_iter()
            .filter(|(id, _)| *id != THREE)
            .collect();
        assert_eq!(by_followers, [], "seed {seed}");
    }
}

#[test]
fn who_may_not_vote_asks_often_who_leads() {
    let mut net = Net::started(3);
    net.ids().into_iter().for_each(|id| net.kill(id));
    let damaged = Recovered {
        history_state: HistoryState::Lost,
        ..Recovered::default()
    };
    net.start_with(ONE, damaged);
    net.run_for(120_000);
    net.start(TWO);
    net.start(THREE);
    let until = net.now + 3_000;
    assert!(net.run_until(until, |net| net.leader().is_some()));
    let until = net.now + 1_500;
    assert!(net.run_until(until, |net| !net.is_looking(ONE)));
}

/// Runs with one fully connected quorum and random other connections, in each direction. Then the
/// leader dies, which is not in that quorum. Returns true if the faults were known before, and how
/// long there was no leader.
fn any_network(seed: u64) -> (bool, u64) {
    let mut net = Net::started([3, 5, 5, 7][seed as usize % 4]);
    net.seed(seed);
    let mut ids = net.ids();
    let old = ids.pop().unwrap();
    for n in (1..ids.len()).rev() {
        let other = net.random(n as u64 + 1) as usize;
        ids.swap(n, other);
    }
    let quorum = &ids[..ids.len() / 2 + 1];
    let density = 1 + net.random(9);
    for a in net.ids() {
        for b in net.ids() {
            let stays = quorum.contains(&a) && quorum.contains(&b);
            if a != b && !stays && net.random(10) < density {
                net.block(a, b);
            }
        }
    }
    let is_known = net.random(2) == 0;
    if is_known {
        net.run_for(net::NOTICED_MS + 500);
    }
    net.kill(old);
    (is_known, net.time_to_write(old))
}

#[test]
fn where_a_quorum_is_connected_it_serves() {
    let mut all = [Vec::new(), Vec::new()];
    for seed in depth::share(0..400) {
        let (is_known, ms) = any_network(seed);
        all[usize::from(is_known)].push((ms, seed));
    }
    for (times, limit_ms) in all.iter_mut().zip([4_000, SERVES_WITHIN_MS]) {
        times.sort_unstable();
        let (median, worst) = (times[times.len() / 2], times.last().unwrap());
        println!(
            "{} networks: median {median:?}, worst {worst:?}",
            times.len()
        );
        assert!(worst.0 < limit_ms, "{worst:?}: more than {limit_ms} ms");
    }
}

/// A disk counts as stuck after 3 s.
const STUCK_MS: u64 = 3_000;

#[test]
fn a_leader_whose_disk_hangs_hands_over_and_comes_back_when_it_works() {
    for voters in [3, 5, 7] {
        let mut net = Net::started(voters);
        let old = ServerId(voters);
        net.block_disk(old, STUCK_MS);
        // The others are a quorum, so writes continue before and after the fault is noticed.
        net.propose();
        net.run_for(STUCK_MS - 1);
        assert_eq!(net.leader(), Some(old), "{voters} servers");
        let ms = net.time_to_write(old);
        assert!(ms < 500, "{voters} servers: {ms} ms after it was known");
        assert_eq!(net.servers[&old].looked, ["bad disk: handed over"]);
        // Its history is not all on disk, so it takes part in nothing and disturbs nobody.
        let before = net.elections().len();
        net.run_for(60_000);
        assert_eq!(net.serving(), voters as usize - 1);
        assert_eq!(net.elections().len(), before, "{:?}", net.elections());
        net.free_disk(old);
        net.run_for(1_000);
        assert_eq!(net.serving(), voters as usize);
    }
}

#[test]
fn a_disk_that_recovers_during_the_handover_is_still_its_reason() {
    let mut net = Net::started(3);
    net.block_disk(THREE, STUCK_MS);
    net.propose();
    net.run_for(100);
    for id in [ONE, TWO] {
        net.block_disk(id, STUCK_MS);
    }
    net.propose();
    net.run_for(STUCK_MS + 500);
    assert!(net.servers[&THREE].looked.is_empty());
    for id in [THREE, ONE, TWO] {
        net.free_disk(id);
    }
    net.run_for(100);
    assert_eq!(net.servers[&THREE].looked, ["bad disk: handed over"]);
}

#[test]
fn a_leader_stays_while_nobody_else_could_commit() {
    for blocked in [1, 3] {
        let mut net = Net::started(3);
        let committed = |net: &Net| net.servers[&THREE].peer.as_ref().unwrap().last_committed();
        let before = committed(&net);
        if blocked == 1 {
            net.kill(ONE);
        }
        for id in [THREE, TWO, ONE].into_iter().take(blocked) {
            net.block_disk(id, 0);
        }
        net.propose();
        net.run_for(60_000);
        // Reads continue, no learner was dropped for a write that cannot be committed, and no write
        // was acknowledged.
        assert_eq!((net.leader(), committed(&net)), (Some(THREE), before));
        assert_eq!(net.serving(), if blocked == 1 { 2 } else { 3 });
        for id in [ONE, TWO, THREE].into_iter().rev().take(blocked) {
            net.free_disk(id);
        }
        net.run_for(100);
        assert!(committed(&net) > before);
        assert!(net.elections().is_empty(), "{:?}", net.elections());
    }
}

#[test]
fn a_follower_whose_disk_hangs_serves_until_it_is_dropped_and_again_when_it_works() {
    let mut net = Net::started(3);
    net.block_disk(ONE, STUCK_MS);
    net.propose();
    net.run_for(9_000);
    assert_eq!(
        net.serving(),
        3,
        "it is in sync, though it acknowledges nothing"
    );
    net.run_for(2_000);
    assert_eq!(net.serving(), 2, "dropped after syncLimit");
    net.run_for(60_000);
    assert_eq!(net.servers[&ONE].looked, ["lost leader 3"]);
    net.free_disk(ONE);
    net.run_for(1_000);
    assert_eq!(net.serving(), 3);
}

#[test]
fn a_server_that_waits_for_its_disk_is_no_candidate() {
    let mut net = Net::started(3);
    net.block_disk(THREE, STUCK_MS);
    net.block_disk(ONE, STUCK_MS);
    net.propose();
    net.run_for(100);
    // Both others have the last write, but neither has it on disk and could be sure to keep it.
    net.kill(THREE);
    net.run_for(STUCK_MS);
    net.run_for(60_000);
    assert_eq!((net.leader(), net.serving()), (None, 0));
    let of_one = net.servers[&ONE].looked.len();
    net.run_for(60_000);
    assert_eq!(net.servers[&ONE].looked.len(), of_one, "it waits");
    net.free_disk(ONE);
    net.run_for(5_000);
    assert_eq!(net.serving(), 2);
}

#[test]
fn a_learner_with_too_much_before_its_disk_leaves() {
    let mut net = Net::started(3);
    net.block_disk(ONE, 0);
    net.propose();
    net.run_for(10);
    net.step(ONE, Input::DiskOverrun);
    net.run_for(60_000);
    assert_eq!((net.leader(), net.serving()), (Some(THREE), 2));
    assert_eq!(
        net.servers[&ONE].looked,
        ["too much data is queued for the disk"]
    );
    net.free_disk(ONE);
    net.run_for(1_000);
    assert_eq!(net.serving(), 3);
}
