//! Support for tests that measure the memory or the work of their whole process.

use std::process::Command;

/// Runs the current test in a process of its own, whose memory and work can be measured.
pub(crate) fn alone(test: impl FnOnce()) {
    if std::env::var_os("TEST_IS_ALONE").is_some() {
        return test();
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", std::thread::current().name().unwrap()]);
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
