//! Tests with real servers on this machine. `ZK_E2E_SERVERS=apache` runs the same tests against Apache ZooKeeper.

mod alerts;
mod backup;
mod bad_input;
mod kazoo;
mod kill;
mod mixed;
mod operator;
mod operator_tls;
mod page;
mod secure;
mod slow_readers;
mod stories;

use std::sync::{Mutex, MutexGuard, PoisonError};

use e2e::report::say;

/// Waits for the previous test. Tests run one at a time, because each uses all cores and measures times.
fn alone(name: &str) -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    let guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    say(format!("=== {name}"));
    guard
}
