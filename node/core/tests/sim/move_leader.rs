//! A leader that hands over to a voter of the superuser's choice.

use node_core::peer::effect::Input;
use node_core::zxid::ServerId;

use crate::runner::{run_all, run_seed};
use crate::scenario::{Scenario, THREE, recover, settle, time_without_leader, write};
use crate::world::{Setup, TIMING, World};
use crate::{for_each_seed, seeds};

const FIVE_AND_ONE: Setup = Setup {
    voters: 5,
    observers: 1,
    clients: 3,
    ..THREE
};

/// Any voter but the leader.
fn follower(world: &mut World, leader: ServerId) -> ServerId {
    let voters = (1..=world.setup.voters).map(ServerId);
    let others: Vec<_> = voters.filter(|id| *id != leader).collect();
    world.rng.pick(&others).unwrap()
}

fn verdict(world: &World, from: ServerId, to: ServerId) -> Result<(), String> {
    world.peer(from).may_hand_over_to(world.clock(from).now, to)
}

#[test]
fn the_chosen_voter_leads_the_next_epoch_even_if_it_has_just_led() {
    for setup in [THREE, FIVE_AND_ONE] {
        for_each_seed(0..50, &setup, |world| {
            settle(world);
            for _ in 0..6 {
                let old = world.leader().unwrap();
                let (to, epoch) = (follower(world, old), world.peer(old).current_epoch());
                let may = |w: &World| w.is_healthy() && verdict(w, old, to).is_ok();
                assert!(world.run_until(world.now + 2000, may));
                write(world, 3);
                world.step(old, Input::HandOverTo(to));
                assert!(world.run_until(world.now + 500, |w| w.leader().is_some()));
                assert_eq!(world.leader(), Some(to));
                assert_eq!(world.peer(to).current_epoch(), epoch.next());
            }
            recover(world);
        });
    }
}

#[test]
fn a_successor_that_dies_or_hangs_costs_what_a_leader_does() {
    for (hangs, limit_ms) in [(false, 500), (true, 500 + TIMING.silence_min_ms)] {
        for_each_seed(0..50, &THREE, |world| {
            let ms = time_without_leader(world, |world, old| {
                let to = follower(world, old);
                assert_eq!(verdict(world, old, to), Ok(()));
                world.step(old, Input::HandOverTo(to));
                match hangs {
                    true => world.pause(to, 4000),
                    false => world.crash(to),
                }
                world.update_election_links();
            });
            assert!(ms < limit_ms, "{ms} ms without a leader");
            recover(world);
        });
    }
}

#[test]
fn a_server_that_could_not_lead_at_once_is_refused_with_the_reason() {
    for_each_seed(0..5, &FIVE_AND_ONE, |world| {
        settle(world);
        let leader = world.leader().unwrap();
        let [down, slow] = [1, 2].map(|n| ServerId((leader.0 + n) % 5 + 1));
        world.crash(down);
        world.nodes.get_mut(&slow).unwrap().disk_ms = 3000;
        for _ in 0..40 {
            world.propose(leader);
            world.run_for(10);
        }
        for (from, to, words) in [
            (leader, down, "is down"),
            (leader, slow, "is behind"),
            (leader, leader, "leads already"),
            (leader, ServerId(6), "is not a voter"),
            (leader, ServerId(-1), "is not a voter"),
            (slow, leader, "does not lead"),
        ] {
            let why = verdict(world, from, to).unwrap_err();
            assert!(why.contains(words), "{to}: {why}");
            world.step(from, Input::HandOverTo(to));
            assert_eq!(world.leader(), Some(leader));
        }
    });
}

/// The scenarios of all faults, with a request before each fault. Only the test's own seeds change
/// by that.
#[test]
fn every_promise_is_kept_whatever_is_asked() {
    let default = 0..depth::pick(depth::QUICK_CASES, 400);
    run_all(seeds(default), crate::time_limit(), |seed| {
        let scenario = Scenario::of(seed, None);
        let traced = crate::setting("SIM_TRACE").is_some();
        run_seed(seed, &scenario.setup, traced, |world| {
            let ids = world.ids();
            ids.iter().for_each(|id| world.start(*id));
            for _ in 0..20 {
                scenario.disturb(world, 1);
                let pause = world.rng.range(0, 600);
                world.run_for(pause);
                let to = world.rng.pick(&ids).unwrap();
                for id in &ids {
                    if world.is_up(*id) && !world.nodes[id].is_paused {
                        world.step(*id, Input::HandOverTo(to));
                    }
                }
                // Half of the time, a fault hits the hand-over itself.
                if world.rng.one_in(2) {
                    let pause = world.rng.range(0, 30);
                    world.run_for(pause);
                    world.disturb(&scenario.weights);
                }
            }
            recover(world);
        })
    });
}
