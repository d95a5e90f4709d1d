//! Runs the commands of the README and of `docs/guide`, as they stand there, and checks their
//! effect.
//!
//! Each page has a module of its name. That names each shell block by words which only this block
//! contains, in a call of `Terminal::run` or `Terminal::start`. Blocks for Kubernetes run if there
//! is a cluster, as in `tests/kubernetes`.

#[macro_use]
extern crate e2e_attribute;

mod page;
mod sample;
mod stage;
mod terminal;
mod znodes;

mod applications;
mod back_to_apache;
mod backup;
mod command_line;
mod evaluate;
mod failover;
mod install;
mod kubernetes;
mod local;
mod lost_quorum;
mod monitoring;
mod moving_in;
mod readme;
mod sasl;
mod sharing;
mod sites;
mod snapshots;
mod tls;
mod troubleshooting;
mod tutorial;
mod upgrade;
mod without_kubernetes;

fn main() -> std::process::ExitCode {
    e2e::harness::main()
}
