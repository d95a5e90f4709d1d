//! Measures the work of a test that has [a process of its own](crate::own_process).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// A reading of the CPU time of each thread of this process.
///
/// A client that waits for a server's work waits at least as long as the busiest thread runs.
/// Unlike the wall clock, that leaves out the time that a busy machine gives to others.
pub(crate) struct CpuTimes(BTreeMap<PathBuf, Duration>);

impl CpuTimes {
    pub(crate) fn now() -> Self {
        let threads = std::fs::read_dir("/proc/self/task").unwrap();
        let times = BTreeMap::from_iter(threads.filter_map(|thread| {
            let path = thread.unwrap().path();
            // The thread may have ended meanwhile.
            let stat = std::fs::read_to_string(path.join("stat")).ok()?;
            let fields = stat.rsplit_once(')')?.1.split_whitespace();
            // The times in the program and in the kernel, in hundredths of a second.
            let ticks = fields.skip(11).take(2).map(|it| it.parse::<u64>().unwrap());
            Some((path, Duration::from_millis(10 * ticks.sum::<u64>())))
        }));
        Self(times)
    }

    /// The most that one thread has worked since the reading.
    pub(crate) fn busiest(&self) -> Duration {
        let before = |thread: &PathBuf| self.0.get(thread).copied().unwrap_or_default();
        let times = Self::now().0.into_iter();
        times
            .map(|(thread, time)| time - before(&thread))
            .max()
            .unwrap()
    }
}
