//! Keeps a load from outrunning the allocator.
//!
//! That gives free memory back by the clock, on a thread of its own. A replay frees and takes a
//! whole tree within a tenth of a second. So on a busy machine both would be resident at once, and
//! the kernel would kill the server at each start.

use std::time::Duration;

/// Pauses a load whenever it has brought the process closer to its limit.
pub(crate) struct Pace {
    memory: usize,
    /// The resident bytes at which the next pause is due.
    mark: usize,
}

impl Pace {
    /// For a server with this much memory.
    pub(crate) fn new(memory: usize) -> Self {
        let mark = memory / 8 * 5;
        Self { memory, mark }
    }

    /// Call it after each small part of the load.
    pub(crate) fn keep(&mut self) {
        self.keep_with(resident, || std::thread::sleep(PAUSE));
    }

    fn keep_with(&mut self, resident: impl Fn() -> Option<usize>, pause: impl FnOnce()) {
        if resident().is_some_and(|it| it >= self.mark) {
            pause();
            // What is left is in use. So a tree that needs all its memory costs only a few pauses.
            let step = (self.memory / 16).max(STEP_MIN);
            self.mark = self.mark.max(resident().unwrap_or(0) + step);
        }
    }
}

/// The resident bytes that are no file's. Only Linux tells, and only there is a limit enforced.
fn resident() -> Option<usize> {
    let statm = std::fs::read_to_string("/proc/self/statm").ok()?;
    let mut pages = statm.split(' ').skip(1).map(|it| it.parse::<usize>().ok());
    let (all, of_files) = (pages.next()??, pages.next()??);
    Some(all.saturating_sub(of_files) * rustix::param::page_size())
}

/// jemalloc's thread wakes at most every 100 ms, and needs two turns.
const PAUSE: Duration = Duration::from_millis(250);
/// Less than this is the noise of other threads.
const STEP_MIN: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const LIMIT_MIB: usize = 128;

    /// A load takes a MiB in each step, and from `tree_mib` on frees as much. The allocator is the
    /// slowest possible: it gives memory back only during a pause. Returns the peak in MiB, and the
    /// number of pauses.
    fn load(tree_mib: usize, steps: usize) -> (usize, usize) {
        let mut pace = Pace::new(LIMIT_MIB << 20);
        let resident_mib = Cell::new(0);
        let (mut peak, mut pauses) = (0, 0);
        for step in 1..=steps {
            resident_mib.update(|it| it + 1);
            peak = peak.max(resident_mib.get());
            let pause = || {
                resident_mib.set(step.min(tree_mib));
                pauses += 1;
            };
            pace.keep_with(|| Some(resident_mib.get() << 20), pause);
        }
        (peak, pauses)
    }

    #[test]
    fn a_replay_that_frees_many_trees_stays_within_the_limit() {
        for tree_mib in [10, 70, 100] {
            let (peak, _) = load(tree_mib, 1000);
            assert!(peak < LIMIT_MIB, "{peak} MiB for a tree of {tree_mib}");
        }
    }

    #[test]
    fn a_tree_that_only_grows_costs_few_pauses() {
        assert_eq!(load(70, 70), (70, 0));
        assert_eq!(load(100, 100), (100, 3));
    }
}
