//! Tests how long real clients wait in planned changes, with [as many as the cores
//! carry](crate::crowd). Needs a quiet machine.

use std::time::Duration;

use anyhow::Result;

use crate::clients::{Transport, change_everything, play};
use crate::crowd::Crowd;
use crate::rebalance;

#[test]
fn waits_are_short_in_every_planned_change() -> Result<()> {
    play(
        "latency",
        Transport::Plain,
        Crowd::Fitting,
        change_everything,
    )
}

#[test]
fn waits_are_short_with_tls() -> Result<()> {
    play(
        "latency-tls",
        Transport::Tls,
        Crowd::Fitting,
        change_everything,
    )
}

#[test]
fn waits_are_short_while_clients_are_spread() -> Result<()> {
    rebalance::play("latency-rebalance", Crowd::Fitting, Duration::from_secs(30))
}
