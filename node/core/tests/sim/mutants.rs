//! Puts bugs back one by one. The simulator must find each of them, and pass with the same seeds
//! without it.
//!
//! `cargo test -p node-core --features mutants --test mutants -- --nocapture` prints the table.
//! `MUTANT=Zk4643,OldWords` tries only these. `MUTANT_SEEDS` is the most seeds to try for each,
//! `SIM_SCENARIO` their scenario.

#![allow(
    dead_code,
    clippy::unwrap_used,
    reason = "the simulator has more than these stories need, and tests may panic"
)]

mod availability;
mod bandwidth;
mod checkers;
mod client;
mod clock;
mod counts;
mod damage;
mod disk;
mod disputes;
mod disturbance;
mod effects;
mod faults;
mod grants;
mod innocence;
mod log;
mod mirror;
mod model;
mod network;
mod node;
mod old_disks;
mod order;
mod reconfig;
mod recorder;
mod recovery;
mod repairs;
mod restore;
mod rng;
mod runner;
mod scenario;
mod service;
mod shipper;
mod sites;
mod slips;
mod slow_sites;
mod standby;
mod stories;
mod trace;
mod world;

use std::sync::atomic::{AtomicUsize, Ordering};

use node_core::mutant::{Mutant, put_back};
use node_core::proto::client::Request;

use network::Port;
use runner::{Outcome, run_mixed, run_seed, run_with_policy};
use stories::Story;
use world::{Setup, World};

/// The most seeds to try for a mutant.
const SEEDS: u64 = 4000;

/// Mutants that only a story finds quickly.
const BY_STORY: &[(Mutant, Story)] = &[
    (Mutant::OldWords, stories::OLD_WORDS),
    (Mutant::ObserversCarry, stories::NEW_VOTER),
    (Mutant::EndsBeforeCommit, stories::HAND_OVER),
    (Mutant::PauseEndsSessions, stories::STALLS),
    (Mutant::EndedPassesForLocal, stories::LATE_WRITE),
    (Mutant::StandbyTakesAnySnapshot, standby::EMPTIED_SOURCE),
    (Mutant::StandbyGetsProposals, standby::FALSE_START),
    (Mutant::SitesAreTrusted, sites::IMPOSTOR),
    (Mutant::ResentAcrossEpochs, sites::SAME_LEADER),
    (Mutant::CallsEndReads, sites::REFUSING),
    (Mutant::SyncAsksNoQuorum, DEPOSED),
    (Mutant::GoneFollowersAcks, TAKEN_BACK),
    (Mutant::EarlyCommitsAreTakenBack, stories::LOST_ACK),
    (Mutant::PollsIgnoreEarlyCommits, repairs::FOLLOWERS_AHEAD),
    (Mutant::ObserversHearCommitsTwice, BEHIND_A_FOLLOWER),
    (Mutant::LineageComesLate, old_disks::NEVER_SERVED),
    (
        Mutant::ConfigComesWithoutSeats,
        old_disks::SMALLER_MEMBERSHIP,
    ),
    (Mutant::NamelessDiskHasAnySeat, old_disks::LOST_IDENTITY),
    (Mutant::LeaderAsksNobodyForSeats, old_disks::UNAWARE_LEADER),
    (Mutant::SeatNeedsNoQuorum, old_disks::UNNOTED_SEAT),
    (Mutant::RestartForgetsCopies, repairs::SPREAD),
    (
        Mutant::StoppingVoterStaysWitness,
        repairs::STOPS_AFTER_ITS_ANSWER,
    ),
    (
        Mutant::NoAgreementAfterMismatch,
        repairs::ONE_AFTER_THE_OTHER,
    ),
    (Mutant::OneWitnessRepairs, repairs::ONE_AGAINST_ONE),
    (Mutant::LostOrderCounts, repairs::LOST_ORDER),
    (Mutant::NewDiskLacksMismatch, repairs::PROMOTED_WHILE_ODD),
];

/// One of four followers acknowledges a proposal, restarts, and is told to truncate its log. It
/// loses power, under some seeds before it has logged the proposal again. Then a second follower
/// acknowledges it.
const TAKEN_BACK: Story = Story {
    setup: Setup {
        voters: 5,
        ..scenario::THREE
    },
    tell: |world| {
        scenario::settle(world);
        let leader = world.leader().unwrap();
        let others: Vec<_> = world.ids().into_iter().filter(|id| *id != leader).collect();
        world.propose(leader);
        world.run_for(100);
        for (late, ms) in others[1..].iter().zip([200, 300, 300]) {
            world.net.stall(leader, *late, Port::Quorum, world.now + ms);
        }
        world.propose(leader);
        world.run_for(40);
        world.stop(others[0], false);
        world.start(others[0]);
        let ms = world.rng.range(0, 150);
        world.run_for(ms);
        world.crash(others[0]);
        world.run_for(500);
    },
};

const BEHIND_A_FOLLOWER: Story = Story {
    setup: Setup {
        observers: 1,
        ..scenario::THREE
    },
    tell: |world| {
        world.options.has_master_port = true;
        scenario::settle(world);
        scenario::write(world, 3);
        world.run_for(200);
    },
};

/// A leader is cut off, and gets a `sync` after its successor has committed a write. It still leads
/// by then, because it gives extra time to a follower that has kept it waiting before.
const DEPOSED: Story = Story {
    setup: Setup {
        clients: 2,
        ..scenario::THREE
    },
    tell: |world| {
        scenario::settle(world);
        world.mood = client::Mood::Quiet;
        let leader = world.leader().unwrap();
        let others: Vec<_> = world.ids().into_iter().filter(|id| *id != leader).collect();
        stories::come_to(world, 0, leader);
        stories::come_to(world, 1, others[1]);
        world.run_for(500);
        world.pause(others[0], 300);
        world.run_for(400);
        for other in &others {
            world.net.block_both(leader, *other);
        }
        world.update_election_links();
        let is_replaced = |w: &World| w.leader() != Some(leader) && w.nodes[&others[1]].serving;
        world.run_until(world.now + 800, is_replaced);
        let (path, version) = (String::from("/a"), -1);
        let sync = Request::Sync { path: path.clone() };
        for (client, request) in [(1, Request::Delete { path, version }), (0, sync)] {
            if world.clients[client].is_open() {
                world.request(client, request);
            }
            world.run_for(50);
        }
        world.net.heal();
        world.update_election_links();
    },
};

/// Runs a mutant's story under a seed, or a random scenario if it has none.
fn run(mutant: Mutant, seed: u64, traced: bool) -> Outcome {
    let scenario = setting("SIM_SCENARIO");
    let story = BY_STORY.iter().find(|(about, _)| *about == mutant);
    match (story.filter(|_| scenario.is_none()), mutant) {
        (Some((_, story)), _) => run_seed(seed, &story.setup, traced, story.tell),
        (None, Mutant::UpgradeLost | Mutant::ReadersStay) => run_with_policy(seed, traced),
        (None, Mutant::ShortStandbyLeads) => standby::run(seed, traced),
        (None, Mutant::ResentWithoutFence) => disturbance::run(seed, traced),
        (None, Mutant::BurstPaysForProbes | Mutant::OldPingsShowStall) => {
            innocence::run(seed, traced)
        }
        (None, Mutant::LagStopsReads | Mutant::LagKeepsLocks) => slow_sites::run(seed, traced),
        (
            None,
            Mutant::ForeignDiskCounts
            | Mutant::TwinsCount
            | Mutant::CopiesHearNobody
            | Mutant::CopyKeepsSessions
            | Mutant::EvictionEndsWithLeader
            | Mutant::FloorIsIgnored
            | Mutant::EmptyVotersIgnoreObservers
            | Mutant::CommitsAreDeleted
            | Mutant::LineageIsIgnored,
        ) => slips::run(seed, traced),
        (None, Mutant::GrantsLag) => grants::run(seed, traced),
        (None, Mutant::RestoreOutlivesLeader) => restore::run(seed, traced),
        (
            None,
            Mutant::AnyMajorityRepairs
            | Mutant::CopiesOutvote
            | Mutant::MismatchForgotten
            | Mutant::SnapshotIsNeverDisputed
            | Mutant::StoppingVoterVouches
            | Mutant::AliveIsAGap
            | Mutant::TrickleIsLife
            | Mutant::ProbesIgnorePace,
        ) => recovery::run(seed, traced),
        (None, _) => run_mixed(seed, scenario.as_deref(), traced),
    }
}

/// How a mutant was found.
struct Finding {
    mutant: Mutant,
    tried: u64,
    found: Option<(u64, String)>,
}

#[expect(clippy::disallowed_methods, reason = "a person chooses")]
fn setting(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The first line of a checker's message.
fn first_line(why: &str) -> String {
    let line = why.lines().next().unwrap_or_default();
    line.chars().take(110).collect()
}

fn hunt(mutant: Mutant, seeds: Option<u64>) -> Finding {
    put_back(Some(mutant));
    let mut finding = Finding {
        mutant,
        tried: 0,
        found: None,
    };
    for seed in 0..seeds.unwrap_or(SEEDS) {
        finding.tried += 1;
        if let Some((why, ..)) = run(mutant, seed, false).failure {
            finding.found = Some((seed, first_line(&why)));
            if setting("SIM_TRACE").is_some()
                && let Some((why, at, trace)) = run(mutant, seed, true).failure
            {
                println!("{trace}\nseed {seed} at {at} ms: {why}");
            }
            break;
        }
    }
    put_back(None);
    finding
}

/// Runs `work` for each item on all processors; the order of the results is that of the items.
fn on_all_processors<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let worker = || {
        let mut done = Vec::new();
        while let Some(at) = Some(next.fetch_add(1, Ordering::Relaxed))
            && let Some(item) = items.get(at)
        {
            done.push((at, work(item)));
        }
        done
    };
    let mut all: Vec<(usize, R)> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        let done = workers.into_iter().map(|worker| worker.join());
        done.flat_map(|done| done.expect("panics are caught"))
            .collect()
    });
    all.sort_by_key(|(at, _)| *at);
    all.into_iter().map(|(_, result)| result).collect()
}

#[test]
fn every_mutant_is_found() {
    std::panic::set_hook(Box::new(|_| {}));
    let only = setting("MUTANT");
    let seeds = setting("MUTANT_SEEDS").map(|seeds| seeds.parse().unwrap());
    let wanted = |mutant: &Mutant| match &only {
        Some(only) => only.split(',').any(|it| it == format!("{mutant:?}")),
        None => true,
    };
    let bugs = Mutant::ALL.iter().copied();
    let bugs: Vec<Mutant> = bugs
        .filter(|mutant| !Mutant::OF_ROOM.contains(mutant) && !Mutant::OF_MEMORY.contains(mutant))
        .filter(|mutant| *mutant != Mutant::EarlyAck && wanted(mutant))
        .collect();
    let findings = on_all_processors(&bugs, |mutant| hunt(*mutant, seeds));
    // The same seed must pass without the bug.
    let unsound = on_all_processors(&findings, |finding| {
        let (mutant, (seed, _)) = (finding.mutant, finding.found.as_ref()?);
        let (why, ..) = run(mutant, *seed, false).failure?;
        Some(format!("seed {seed} fails without {mutant:?}, too: {why}"))
    });
    drop(std::panic::take_hook());
    println!("| mutant | seeds | found with | by |");
    println!("|---|---|---|---|");
    for Finding {
        mutant,
        tried,
        found,
    } in &findings
    {
        match found {
            Some((seed, why)) => println!("| `{mutant:?}` | {tried} | {seed} | {why} |"),
            None => println!("| `{mutant:?}` | {tried} | not found | |"),
        }
    }
    let missed: Vec<Mutant> = findings
        .iter()
        .filter(|finding| finding.found.is_none())
        .map(|finding| finding.mutant)
        .collect();
    assert!(missed.is_empty(), "not found: {missed:?}");
    let unsound = Vec::from_iter(unsound.into_iter().flatten());
    assert!(unsound.is_empty(), "{}", unsound.join("\n"));
}

/// Apache's followers do this normally. The ensemble must work with them.
#[test]
fn a_proposal_may_be_acknowledged_before_the_history() {
    let seeds: Vec<u64> = (0..100).collect();
    let failures = on_all_processors(&seeds, |seed| {
        put_back(Some(Mutant::EarlyAck));
        run_mixed(*seed, None, false).failure
    });
    for (seed, failure) in seeds.iter().zip(failures) {
        assert!(failure.is_none(), "seed {seed}: {failure:?}");
    }
}
