//! The reasons to let time pass. Where a state can be seen, a test [waits](wait) for that instead.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::ensemble::wait;

/// Lets time pass in which something must not happen, such as the end of a session.
pub(crate) fn outlast(time: Duration) {
    sleep(time);
}

/// Sets the speed of a simulated client, disk or name server.
pub(crate) fn pace(time: Duration) {
    sleep(time);
}

/// Gives a server time to notice something of which it shows no sign. If that is too short, the
/// test only proves less.
pub(crate) fn let_notice(time: Duration) {
    sleep(time);
}

/// Waits for a state that need not come.
pub(crate) fn wait_at_most(time: Duration, done: impl Fn() -> bool) {
    let begin = Instant::now();
    wait("the time is up", || done() || begin.elapsed() >= time);
}

/// Waits until a value has stayed the same for some time.
pub(crate) fn wait_until_steady<T: PartialEq>(what: &str, time: Duration, value: impl Fn() -> T) {
    wait(what, || {
        let before = value();
        outlast(time);
        value() == before
    });
}
