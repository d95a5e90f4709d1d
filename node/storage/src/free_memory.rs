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
        if resident().is_some_and(|it| it >= self.mark) {
            std::thread::sleep(PAUSE);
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
