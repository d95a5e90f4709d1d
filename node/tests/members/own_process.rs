//! Support for tests that measure the memory or the work of their whole process.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

/// Runs the current test in a process of its own, whose memory and work can be measured.
pub(crate) fn alone(test: impl FnOnce()) {
    if std::env::var_os("TEST_IS_ALONE").is_some() {
        return test();
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([
        "--include-ignored",
        "--exact",
        std::thread::current().name().unwrap(),
    ]);
    let output = command.env("TEST_IS_ALONE", "1").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains(" 1 passed"), "{text}");
}

/// A size from the kernel's status of this process, such as `VmRSS:`.
pub(crate) fn bytes_of(field: &str) -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let mut words = status.split_once(field).unwrap().1.split_whitespace();
    1024 * words.next().unwrap().parse::<usize>().unwrap()
}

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
