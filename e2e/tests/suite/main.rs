//! Tests with real servers on this machine. `ZK_E2E_SERVERS=apache` runs the same tests against
//! Apache ZooKeeper.

#[macro_use]
extern crate e2e_attribute;

mod alerts;
mod backup;
mod bad_input;
mod click_house;
mod client;
mod diverged;
mod drill;
mod images;
mod kazoo;
mod kill;
mod mixed;
mod observers;
mod operator;
mod operator_rollout;
mod operator_tls;
mod outside;
mod page;
mod pipelines;
mod rebalance;
mod runaway;
mod secure;
mod sessions;
mod site;
mod slow_readers;
mod soak;
mod standby;
mod stories;
mod tenants;
mod top;
mod upgrade;
mod zk_cli;
mod zke_ensembles;

use std::sync::{Mutex, MutexGuard};

use e2e::harness::line_up;

fn main() -> std::process::ExitCode {
    e2e::harness::main()
}

/// Waits for the previous test that puts load on servers. These run one at a time, because each
/// uses all cores and measures times.
fn alone(name: &str) -> MutexGuard<'static, ()> {
    static BUSY: Mutex<()> = Mutex::new(());
    line_up(&BUSY, name)
}

/// Waits for the previous test that mostly waits in real time. One of these runs beside the busy
/// ones.
fn beside(name: &str) -> MutexGuard<'static, ()> {
    static WAITING: Mutex<()> = Mutex::new(());
    line_up(&WAITING, name)
}
