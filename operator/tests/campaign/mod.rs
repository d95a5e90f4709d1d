//! Tests the operator against a model of Kubernetes and of the ensemble: every scenario, with a
//! crash after every request, stale and incomplete caches, rejected and lost requests, two
//! operators at once, and random changes of the spec.

#![allow(unreachable_pub)]

use crate::api_model;

mod addresses;
mod budgets;
mod careless;
mod chance;
mod combined;
mod corrections;
mod drains;
mod late_requests;
mod losses;
mod lossy;
mod manifest;
mod model;
mod modes;
mod moves;
mod mutants;
mod nodes;
mod once;
mod permissions;
mod policies;
mod process;
mod recovery;
mod replacements;
mod restarts;
mod scenarios;
mod second_lives;
mod setup;
mod shrinking;
mod sim;
mod sites;
mod specs;
mod standby;
mod stories;
mod take_over;
mod tally;
mod tls;
mod two_operators;
mod volumes;
