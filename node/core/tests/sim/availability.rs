//! One voter is down for good. Writes must continue after every reconfiguration that is accepted
//! then. One that would need the missing voter must be refused.

use node_core::quorum::configs::is_quorum;
use node_core::zxid::ServerId;

use crate::client::Mood;
use crate::world::World;

/// The limit promised in the fault table. Nothing here depends on the silence limits, which are
/// shorter than in a real server.
const WRITES_WITHIN_MS: u64 = 2_000;

/// Kills a voter of a healthy ensemble, if the others can spare it, and then reconfigures the
/// ensemble a few times.
pub(crate) fn changes_without_a_voter(world: &mut World, changes: u64) {
    world.mood = Mood::Quiet;
    let Some(down) = some_spare_voter(world) else {
        return;
    };
    world.crash(down);
    assert_writes(world, &format!("the death of {down}"));
    for _ in 0..changes {
        world.run_for(500);
        let request = world.some_reconfig();
        let words = format!("{request:?} while {down} is down");
        world.reconfigured = None;
        world.ask_somebody(request);
        // If the leader steps down, its client may not learn the result.
        world.run_until(world.now + WRITES_WITHIN_MS, |w| w.reconfigured.is_some());
        if world.reconfigured != Some(false) {
            let ms = assert_writes(world, &words);
            let longest = &mut world.counts.unwritten.0;
            *longest = ms.max(*longest);
        }
    }
}

fn some_spare_voter(world: &mut World) -> Option<ServerId> {
    let config = world.peer(world.leader()?).config().clone();
    let is_spare = |id: &ServerId| is_quorum([&*config], |other| other != *id);
    let spare: Vec<ServerId> = config.voters().filter(is_spare).collect();
    world.rng.pick(&spare)
}

/// Checks that a new write is committed soon. Returns how long it took.
fn assert_writes(world: &mut World, after: &str) -> u64 {
    let (since, before) = (world.now, world.checkers.zxids.len());
    let is_written = |w: &World| w.checkers.zxids.len() > before;
    while !is_written(world) {
        let ms = world.now - since;
        assert!(
            ms < WRITES_WITHIN_MS,
            "no write for {ms} ms after {after}: {}",
            world.condition()
        );
        let leader = world.leader();
        leader.into_iter().for_each(|id| world.propose(id));
        world.run_until(world.now + 20, is_written);
    }
    world.now - since
}
