//! Simulates a whole ensemble in one thread. Messages are delayed, connections break, networks
//! split, and servers crash and lose what they had not flushed. The checkers run after each step. A
//! seed determines everything.
//!
//! `SIM_SEEDS=FROM..TO` chooses the seeds (`random` for new ones), `SIM_SECONDS` sets how long to
//! run, `SIM_SCENARIO` is one of `scenario::NAMES`, and `SIM_TRACE=1` prints everything that
//! happened. A failure names its seed.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod availability;
mod bandwidth;
mod causes;
mod checkers;
mod client;
mod clock;
mod counts;
mod damage;
mod digests;
mod disk;
mod disputes;
mod disturbance;
mod effects;
mod extensions;
mod failover;
mod faults;
mod grants;
mod innocence;
mod leases;
mod log;
mod mirror;
mod model;
mod move_leader;
mod moves;
mod network;
mod node;
mod observer_masters;
mod old_disks;
mod order;
mod policies;
mod reconfig;
mod recorder;
mod recovery;
mod repairs;
mod restore;
mod rng;
mod runner;
mod scenario;
mod service;
mod sessions;
mod shipper;
mod sites;
mod slips;
mod slow_sites;
mod standby;
mod stories;
mod takeover;
mod trace;
mod transcripts;
mod world;

use std::ops::Range;
use std::time::Duration;

use client::Mood;
use node_core::peer::effect::Input;
use node_core::zxid::ServerId;

use reconfig::Part;
use runner::{run_all, run_mixed, run_seed};
use scenario::{THREE, settle, time_without_leader};
use stories::Story;
use world::{Setup, World};

#[expect(
    clippy::disallowed_methods,
    reason = "a person chooses seeds for one run"
)]
fn setting(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The range in `SIM_SEEDS`, or a new random one.
#[expect(
    clippy::disallowed_methods,
    reason = "a fresh range is chosen by the clock, and printed"
)]
fn seeds(default: Range<u64>) -> Range<u64> {
    let Some(text) = setting("SIM_SEEDS") else {
        return default;
    };
    if text == "random" {
        let now = std::time::SystemTime::now();
        let now = now.duration_since(std::time::UNIX_EPOCH).unwrap();
        let from = now.as_millis() as u64 * 1_000_000;
        println!("SIM_SEEDS={from}..");
        return from..u64::MAX;
    }
    let (from, to) = text.split_once("..").expect("SIM_SEEDS is FROM..TO");
    let to = if to.is_empty() {
        u64::MAX
    } else {
        to.parse().unwrap()
    };
    from.parse().unwrap()..to
}

/// Runs a story under each seed; a failure names the seed.
fn for_each_seed(default: Range<u64>, setup: &Setup, story: impl Fn(&mut World) + Sync) {
    let traced = setting("SIM_TRACE").is_some();
    let quick = default.start..default.end.min(default.start + depth::QUICK_CASES);
    run_all(seeds(depth::pick(quick, default)), None, |seed| {
        run_seed(seed, setup, traced, &story)
    });
}

/// Seeds that once found a bug.
const FOUND: &[u64] = &[
    561,
    640,
    1618,
    9170,
    28_581,
    29_643,
    43_969,
    44_663,
    48_789,
    71_759,
    77_539,
    7_220_097,
    1_799_510_119_943_000_647,
];

/// `SIM_SEEDS=random` has no last seed, so only this ends such a run.
fn time_limit() -> Option<Duration> {
    setting("SIM_SECONDS").map(|s| Duration::from_secs(s.parse().unwrap()))
}

/// Half of the seeds mix all kinds of faults; the others each have one kind.
#[test]
fn every_promise_is_kept_under_faults() {
    let traced = setting("SIM_TRACE").is_some();
    let name = setting("SIM_SCENARIO");
    let time = time_limit();
    let default = if time.is_some() {
        0..u64::MAX
    } else {
        0..depth::pick(depth::QUICK_CASES, 400)
    };
    let run = |seed| run_mixed(seed, name.as_deref(), traced);
    if setting("SIM_SEEDS").is_none() {
        for seed in FOUND {
            run_all(*seed..seed + 1, None, run);
        }
    }
    run_all(seeds(default), time, run);
}

#[test]
fn an_ensemble_recovers_from_damage_and_slow_leaders() {
    let traced = setting("SIM_TRACE").is_some();
    let default = 0..depth::pick(depth::QUICK_CASES, 400);
    run_all(seeds(default), time_limit(), |seed| {
        recovery::run(seed, traced)
    });
}

#[test]
fn clients_of_members_that_stay_up_notice_nothing() {
    let traced = setting("SIM_TRACE").is_some();
    let default = 0..depth::pick(4, 400);
    run_all(seeds(default), time_limit(), |seed| {
        disturbance::run(seed, traced)
    });
}

#[test]
fn sites_on_bad_links_serve_readers_and_keep_no_lock_of_the_dead() {
    let traced = setting("SIM_TRACE").is_some();
    let default = 0..depth::pick(4, 200);
    run_all(seeds(default), time_limit(), |seed| {
        slow_sites::run(seed, traced)
    });
}

#[test]
fn no_disk_copy_or_twin_replaces_the_data() {
    let traced = setting("SIM_TRACE").is_some();
    let default = 0..depth::pick(depth::QUICK_CASES, 400);
    run_all(seeds(default), time_limit(), |seed| {
        slips::run(seed, traced)
    });
}

#[test]
fn a_leader_knows_the_origin_of_an_epoch_in_which_it_never_served() {
    tell(&old_disks::NEVER_SERVED);
}

#[test]
fn a_configuration_in_a_vote_brings_its_seats_along() {
    tell(&old_disks::SMALLER_MEMBERSHIP);
}

#[test]
fn a_disk_without_an_id_has_no_seat_that_has_changed_hands() {
    tell(&old_disks::LOST_IDENTITY);
}

#[test]
fn a_leader_learns_of_a_replaced_disk_from_its_followers() {
    tell(&old_disks::UNAWARE_LEADER);
}

#[test]
fn a_new_disk_counts_only_when_a_quorum_has_noted_it() {
    tell(&old_disks::UNNOTED_SEAT);
}

#[test]
fn no_safeguard_accuses_the_innocent() {
    let traced = setting("SIM_TRACE").is_some();
    let default = 0..depth::pick(depth::QUICK_CASES, 400);
    run_all(seeds(default), time_limit(), |seed| {
        innocence::run(seed, traced)
    });
}

#[test]
fn one_server_is_an_ensemble() {
    let setup = Setup {
        voters: 1,
        clients: 3,
        ..THREE
    };
    for_each_seed(0..10, &setup, |world| {
        let crashes = [faults::Fault::Crash, faults::Fault::Restart];
        let weights = faults::Weights::only(&crashes);
        settle(world);
        for _ in 0..30 {
            world.run_for(200);
            scenario::write(world, 3);
            world.disturb(&weights);
        }
        scenario::recover(world);
    });
}

#[test]
fn learners_take_a_burst_of_writes_in_batches() {
    for_each_seed(0..5, &THREE, |world| {
        settle(world);
        (0..10).for_each(|_| scenario::write(world, 10));
        scenario::recover(world);
        assert!(world.counts.batches > 0);
    });
}

#[test]
fn a_crashed_leader_is_replaced_without_waiting_for_timers() {
    for_each_seed(0..50, &THREE, |world| {
        let ms = time_without_leader(world, World::crash);
        assert!(ms < 500, "{ms} ms without a leader");
    });
}

#[test]
fn a_leader_that_resigns_hands_over_without_waiting_for_timers() {
    for_each_seed(0..50, &THREE, |world| {
        let ms = time_without_leader(world, |world, leader| world.step(leader, Input::Resign));
        assert!(ms < 500, "{ms} ms without a leader");
    });
}

#[test]
fn an_observer_becomes_a_voter_and_a_leader_leaves() {
    let setup = Setup {
        observers: 1,
        reconfig_enabled: true,
        clients: 1,
        ..THREE
    };
    for_each_seed(0..20, &setup, |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let promoted = ServerId(4);
        assert!(world.reconfigure(&[(promoted, Part::Votes)]));
        world.run_for(1000);
        assert!(world.run_until(world.now + 5000, World::is_healthy));
        let leader = world.leader().unwrap();
        let followers: Vec<_> = world.peer(leader).active_learners().collect();
        assert!(
            followers.contains(&(promoted, false)) || leader == promoted,
            "{followers:?}"
        );

        assert!(world.reconfigure(&[(leader, Part::Leaves)]));
        world.run_for(1000);
        assert!(world.run_until(world.now + 5000, World::is_healthy));
        assert_ne!(world.leader(), Some(leader));
        let version = world.peer(promoted).config().version;
        let ids = world.ids();
        assert!(
            ids.iter()
                .all(|id| world.peer(*id).config().version == version)
        );
    });
}

#[test]
fn with_a_voter_down_only_what_goes_on_without_it_is_accepted() {
    for observers in 0..3 {
        let setup = Setup {
            voters: 3 + 2 * (observers % 2),
            observers,
            reconfig_enabled: true,
            clients: 2,
            ..THREE
        };
        for_each_seed(0..60, &setup, |world| {
            settle(world);
            availability::changes_without_a_voter(world, 8);
        });
    }
}

/// Found by the mixed scenario, seed 561: a reconfiguration relied on a server that had lost its
/// disk.
#[test]
fn a_voter_that_has_no_vote_carries_no_configuration() {
    let setup = Setup {
        voters: 5,
        reconfig_enabled: true,
        clients: 1,
        ..THREE
    };
    for_each_seed(0..10, &setup, |world| {
        settle(world);
        world.mood = Mood::Quiet;
        let leader = world.leader().unwrap();
        let mut others = world.ids().into_iter().filter(|id| *id != leader);
        let (wiped, kept) = (others.next().unwrap(), others.next().unwrap());
        // Nobody can ask this one if it relies on a promise that the other has forgotten.
        world.crash(others.next().unwrap());
        world.empty_disk(wiped);
        world.start(wiped);
        world.leave(0, false);
        world.clients[0].only = Some(leader);
        let ready = |w: &World| w.nodes[&wiped].serving && w.clients[0].is_open();
        assert!(world.run_until(world.now + 2000, ready));

        assert!(!world.nodes[&wiped].disk.votes());
        let change = [(kept, Part::Leaves)];
        assert!(!world.reconfigure(&change), "who has no vote is counted");
        let whole = |w: &World| {
            let mut followers = w.peer(leader).active_learners();
            followers.any(|follower| follower == (wiped, false))
        };
        assert!(world.run_until(world.now + 60_000, whole));
        assert!(world.reconfigure(&change), "a voter is not counted");
    });
}

fn tell(story: &Story) {
    for_each_seed(0..40, &story.setup, story.tell);
}

#[test]
fn an_early_commit_outlasts_the_loss_of_its_ack() {
    tell(&stories::LOST_ACK);
}

#[test]
fn a_leader_that_hands_over_ends_no_session() {
    tell(&stories::HAND_OVER);
}

#[test]
fn a_leader_that_stands_still_ends_no_session() {
    tell(&stories::STALLS);
}

#[test]
fn an_emptied_server_does_not_take_old_words_for_news() {
    tell(&stories::OLD_WORDS);
}

#[test]
fn an_observer_gets_no_vote_that_is_needed_at_once() {
    tell(&stories::NEW_VOTER);
}

#[test]
fn a_follower_that_was_demoted_carries_no_new_quorum() {
    tell(&stories::DEMOTED);
}

#[test]
fn who_watches_everything_hears_of_everything() {
    let setup = Setup {
        clients: 5,
        observers: 1,
        ..THREE
    };
    for_each_seed(0..60, &setup, mirror::watch_everything);
}

#[test]
fn learners_of_apache_hear_of_their_writes_and_syncs_in_order() {
    let setup = Setup {
        clients: 6,
        draws_no_key: true,
        ..THREE
    };
    for_each_seed(0..20, &setup, |world| {
        world.owed.of_apache = world.ids().into_iter().collect();
        settle(world);
        world.run_for(3000);
    });
}
