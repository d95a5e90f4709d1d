//! The server's tests, except those with whole ensembles in real time, which are in `members`.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod calls;
mod check;
mod config;
mod config_rule;
mod crash_prefixes;
mod damage;
mod defaults;
mod first_life;
mod full_disk;
mod home;
mod image;
mod log_writer;
mod probe;
mod reference_pages;
mod simulated_disk;
mod storage;
