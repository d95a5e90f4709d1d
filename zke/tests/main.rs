//! Runs `zke` as a user does, with a server in this process.
#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod running;
mod stage;
mod web;

mod backups;
mod compare;
mod copies;
mod ensembles;
mod formats;
mod history;
mod import;
mod kubernetes;
mod login;
mod move_in;
mod reading;
mod sessions;
mod terminal;
mod top;
mod writing;
mod zk_cli;
