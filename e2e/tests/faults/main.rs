//! Plays a few faults on real processes in every build. Needs root. `cargo run -p e2e --bin faults`
//! plays all of them.

#[macro_use]
extern crate e2e_attribute;

mod conditions;
mod linearizable;
mod memory;
mod memory_histories;
mod sites;
mod slow;

use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::conditions::Conditions;
use e2e::faults::campaign::{self, Campaign};
use e2e::faults::row::{self, Outcome};
use e2e::faults::rows;
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use rustix::process::{Pid, Signal, kill_process};

fn main() -> std::process::ExitCode {
    e2e::harness::main()
}

/// Waits for the previous test. Tests run one at a time, because each uses all cores and measures
/// times.
fn alone(name: &str) -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    e2e::harness::line_up(&LOCK, name)
}

/// Plays one row of the fault table. Fails if a promise is broken or if the ensemble does not
/// recover by itself.
fn bears(name: &str) -> Result<Outcome> {
    let _alone = alone(name);
    let row = rows::find(name).context("there is no such row")?;
    let outcome = row::play(row, Kind::chosen()?, None, Conditions::LOOPBACK, 1, None)?;
    say(format!(
        "no writes for {} ms, no reads for {} ms; {} writes acknowledged; {}",
        outcome.write_gap_ms, outcome.read_gap_ms, outcome.acknowledged, outcome.what
    ));
    ensure!(outcome.kept(), "{outcome:#?}");
    ensure!(
        outcome.recovered_ms.is_some(),
        "the ensemble did not recover: {outcome:#?}"
    );
    Ok(outcome)
}

#[test]
fn a_leader_that_is_gone_is_replaced() -> Result<()> {
    bears("leader-kill").map(|_| ())
}

#[test]
fn a_leader_that_hears_nobody_is_replaced() -> Result<()> {
    bears("leader-deaf").map(|_| ())
}

#[test]
fn a_quorum_that_is_fully_connected_serves() -> Result<()> {
    let outcome = bears("partial-partition")?;
    ensure!(
        outcome.write_gap_ms < 10_000,
        "no writes for {} ms",
        outcome.write_gap_ms
    );
    Ok(())
}

#[test]
fn a_leader_whose_disk_fails_is_replaced() -> Result<()> {
    bears("leader-eio").map(|_| ())
}

#[test]
fn zeros_in_the_middle_of_a_log_cost_nothing() -> Result<()> {
    bears("log-block-lagging").map(|_| ())
}

/// Plays a row in which a client misbehaves. The leader must stay, and the writes of other clients
/// must hardly pause. `expected` is a part of the attacker's summary.
fn shrugs_off(name: &str, expected: &str) -> Result<()> {
    let outcome = bears(name)?;
    ensure!(outcome.what.contains(expected), "{outcome:#?}");
    ensure!(
        outcome.leader_changes == 0 && outcome.write_gap_ms < 1000,
        "{outcome:#?}"
    );
    Ok(())
}

#[test]
fn a_create_with_a_huge_acl_costs_no_leader() -> Result<()> {
    shrugs_off("hostile-acl", "refused with")
}

#[test]
fn short_requests_for_much_data_cost_no_leader() -> Result<()> {
    shrugs_off("hostile-reads", "were answered")
}

#[test]
fn who_watches_everything_and_reads_nothing_costs_no_leader() -> Result<()> {
    shrugs_off("hostile-deaf", "watchers closed")
}

#[test]
fn a_client_that_claims_to_be_a_server_gets_nothing() -> Result<()> {
    shrugs_off(
        "hostile-servers",
        "got 0 bytes from the quorum ports and 0 connections",
    )
}

#[test]
fn random_faults_break_no_promise() -> Result<()> {
    let _alone = alone("random faults");
    let kept = campaign::run(&Campaign {
        kind: Kind::chosen()?,
        voters: Some(3),
        conditions: Conditions::LOOPBACK,
        time: Duration::from_secs(depth::pick(10, 30)),
        seed: 1,
        keep: None,
    })?;
    ensure!(kept, "a promise was broken");
    Ok(())
}

/// Lists the namespaces and mounts that the run with this process id has created and not removed.
fn left_behind(pid: u32) -> Result<Vec<String>> {
    let name = format!("zkf{pid}x");
    let namespaces = Command::new("ip").args(["netns", "list"]).output()?;
    let namespaces = String::from_utf8(namespaces.stdout)?;
    let mounts = std::fs::read_to_string("/proc/mounts")?;
    let lines = namespaces.lines().chain(mounts.lines());
    Ok(lines
        .filter(|line| line.contains(&name))
        .map(str::to_owned)
        .collect())
}

/// Starts a run, and waits until it has mounted a disk.
fn begun() -> Result<Child> {
    let mut run = Command::new(env!("CARGO_BIN_EXE_faults"))
        .arg("follower-disk-frozen")
        .stdout(Stdio::null())
        .spawn()?;
    let pid = run.id();
    wait_for("a disk to be mounted", MAX_WAIT, || {
        ensure!(run.try_wait()?.is_none(), "the run ended too early");
        let left = left_behind(pid)?;
        Ok(left.iter().any(|line| line.contains("ext4")).then_some(()))
    })?;
    Ok(run)
}

#[test]
fn whatever_ends_a_run_nothing_is_left_behind() -> Result<()> {
    let _alone = alone("a run that is interrupted, and one that is killed");
    for signal in [Signal::TERM, Signal::KILL] {
        let mut run = begun()?;
        let pid = run.id();
        kill_process(Pid::from_child(&run), signal)?;
        run.wait()?;
        wait_for("everything to be removed", MAX_WAIT, || {
            Ok(left_behind(pid)?.is_empty().then_some(()))
        })?;
    }
    Ok(())
}
