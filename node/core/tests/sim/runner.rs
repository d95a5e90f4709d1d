//! Runs stories with many seeds, on all processors.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use node_core::member::{ClientPolicy, SessionKind};

use crate::counts::Counts;
use crate::scenario::Scenario;
use crate::world::{Setup, World};

/// With the system's allocator, a fifth of the time goes into allocations.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The result of a run with one seed.
pub(crate) struct Outcome {
    pub(crate) counts: Counts,
    /// If it failed: the reason, the time, and everything that had happened (with `SIM_TRACE`).
    pub(crate) failure: Option<(String, u64, String)>,
}

/// Runs a story with a seed, and catches the panic of a checker.
pub(crate) fn run_seed(
    seed: u64,
    setup: &Setup,
    traced: bool,
    story: impl FnOnce(&mut World),
) -> Outcome {
    let mut world = World::new(seed, setup.clone());
    world.trace = traced.then(String::new);
    let result = catch_unwind(AssertUnwindSafe(|| story(&mut world)));
    world.counts.seeds = 1;
    world.counts.recovery.1 = seed;
    world.counts.unwritten.1 = seed;
    world.counts.ms = world.now;
    world.counts.committed = world.checkers.zxids.len() as u64;
    world.counts.elections = world.checkers.epochs() as u64;
    let failure = result.err().map(|cause| {
        let words = cause.downcast_ref::<String>().cloned();
        let words = words.or_else(|| cause.downcast_ref::<&str>().map(|s| (*s).to_owned()));
        let trace = world.trace.take().unwrap_or_default();
        (words.unwrap_or_default(), world.now, trace)
    });
    Outcome {
        counts: world.counts,
        failure,
    }
}

/// Runs the scenario of a seed.
pub(crate) fn run_mixed(seed: u64, name: Option<&str>, traced: bool) -> Outcome {
    let scenario = Scenario::of(seed, name);
    run_seed(seed, &scenario.setup, traced, |world| {
        world.note(|| format!("{scenario:?}"));
        scenario.run(world);
    })
}

/// The same with local sessions, read-only mode, a leader that does not serve, or several of them.
pub(crate) fn run_with_policy(seed: u64, traced: bool) -> Outcome {
    let scenario = Scenario::of(seed, None);
    let policy = ClientPolicy {
        sessions: match seed % 7 {
            0 => SessionKind::Global,
            _ => SessionKind::Upgradable,
        },
        read_only: seed % 3 != 1,
        leader_serves: seed % 4 != 3,
    };
    run_seed(seed, &scenario.setup, traced, |world| {
        let mut servers = world.ids();
        // The settings have yet to reach one server.
        servers.retain(|id| seed % 5 != 4 || id.0 != scenario.setup.voters);
        world.note(|| format!("{scenario:?} {policy:?} on {servers:?}"));
        world.set_policy(policy, &servers);
        scenario.run(world);
    })
}

#[expect(clippy::disallowed_methods, reason = "how long a run takes")]
fn now() -> Instant {
    Instant::now()
}

/// Runs seeds on all processors until the range or the time is used up. Panics at a failure and
/// names the seed.
pub(crate) fn run_all(
    seeds: Range<u64>,
    time: Option<Duration>,
    run: impl Fn(u64) -> Outcome + Sync,
) -> Counts {
    let (next, failed) = (AtomicU64::new(seeds.start), AtomicBool::new(false));
    let begin = now();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let work = || {
        let mut mine = Counts::default();
        while time.is_none_or(|time| begin.elapsed() < time) && !failed.load(Ordering::Relaxed) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                break;
            }
            let outcome = run(seed);
            mine.add(&outcome.counts);
            if let Some((why, at, trace)) = outcome.failure {
                failed.store(true, Ordering::Relaxed);
                println!("{trace}");
                println!(
                    "FAILED with SIM_SEEDS={seed}..{} at {at} ms: {why}",
                    seed + 1
                );
            }
        }
        mine
    };
    let mut total = Counts::default();
    std::thread::scope(|scope| {
        let all: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        for thread in all {
            total.add(&thread.join().expect("panics are caught"));
        }
    });
    let seconds = begin.elapsed().as_secs_f64();
    println!("{total}");
    println!(
        "  {seconds:.1} s, {:.0} seeds/s",
        total.seeds as f64 / seconds
    );
    assert!(!failed.into_inner(), "a seed failed, see above");
    total
}
