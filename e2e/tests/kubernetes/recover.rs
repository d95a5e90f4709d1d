//! Most volumes of an ensemble are deleted, and `zke recover` brings it back.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::kube::ensemble::{Ensemble, Wanted};
use e2e::kube::operator::NAME;
use e2e::kube::program::run;
use e2e::needs;
use e2e::report::say;
use serde_json::json;

use crate::backup::wait_backed_up;
use crate::crash::CRASHED;
use crate::{AT_REST, Stage};

const TOLD_WITHIN: Duration = Duration::from_secs(30);
const BACK_WITHIN: Duration = Duration::from_secs(120);
const SHORT_SESSIONS: &str = "  config: {maxSessionTimeout: 5000}\n";

/// A long run has the default timeout of sessions, for which a recovery waits.
#[test]
fn one_command_recovers_from_the_last_volume() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("two of three volumes are deleted", "recover")?;
    let sessions = depth::pick(SHORT_SESSIONS, "");
    let ensemble = with_data(
        &stage,
        0,
        &format!("{sessions}  backup: {{volume: {{size: 1Gi}}}}\n"),
    )?;
    wait_backed_up(&ensemble)?;
    let unplanned = lose(&ensemble, &[2, 3])?;
    let begin = Instant::now();
    zke(&ensemble, &["recover", "--yes"])?;
    check_back(&ensemble, &[1, 4, 5], unplanned)?;
    say(format!("three voters again after {:.1?}", begin.elapsed()));
    ensure!(begin.elapsed() < BACK_WITHIN, "that took too long");
    wait_backed_up(&ensemble)?;
    stage.passed()
}

#[test]
fn a_recovery_goes_on_when_the_operator_is_killed_at_each_step() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set(
        "the operator crashes at each step of a recovery",
        "recover-crash",
    )?;
    let operator = stage.operator;
    let ensemble = with_data(
        &stage,
        1,
        &format!("{SHORT_SESSIONS}  storage: {{log: {{size: 1Gi}}}}\n"),
    )?;
    let unplanned = lose(&ensemble, &[2, 3])?;
    let copy = ensemble.see()?.0["status"]["copies"][0].take();
    operator.scale(0)?;
    ensemble.patch(&json!({"repair": {"recoverFrom": {"member": 1, "zxid": copy["zxid"]}}}))?;
    for step in [
        "BeginRecovery",
        "StopMembers",
        "RetireMember",
        "ConfirmStop",
        "SeedMember",
        "ConfirmSeed",
        "WithdrawSeed",
        "EndRecovery",
        "StartMembers",
        "CreateMember",
        "PromoteToVoter",
    ] {
        // With the usual name of the lease, it need not ask whether the previous operator still
        // runs.
        operator.start_alone(NAME, &[("CRASH_AFTER", step)])?;
        let code = operator.wait_end(NAME, BACK_WITHIN).context(step)?;
        ensure!(code == CRASHED, "{step}: exit code {code}");
        operator.remove_alone(NAME)?;
    }
    operator.restore()?;
    check_back(&ensemble, &[1, 5, 6], unplanned)?;
    stage.passed()
}

#[test]
fn an_observer_or_the_backup_is_enough_and_a_suspension_keeps_the_data() -> Result<()> {
    needs::long_on_cluster()?;
    let stage = Stage::set("all voters are lost twice, with TLS", "recover-all")?;
    let more = "  tls: {}\n  backup: {volume: {size: 1Gi}}\n  networkPolicy: {clients: [{podSelector: {matchLabels: {app: none}}}]}\n";
    let ensemble = with_data(&stage, 1, &format!("{SHORT_SESSIONS}{more}"))?;
    for (lost, voters) in [(&[1, 2, 3][..], [5, 6, 7]), (&[5, 6, 7, 8], [9, 10, 11])] {
        wait_backed_up(&ensemble)?;
        let unplanned = lose(&ensemble, lost)?;
        zke(&ensemble, &["recover", "--yes"])?;
        check_back(&ensemble, &voters, unplanned)?;
    }
    let (_, unplanned) = ensemble.see()?.leader_changes();
    ensemble.patch(&json!({"suspended": true}))?;
    ensemble.wait("the suspension", AT_REST, |seen| {
        (seen.0["status"]["summary"]["reason"] == "Suspended").then_some(())
    })?;
    ensure!(
        stage.namespace().list("pods", "")?.is_empty(),
        "pods are left"
    );
    ensemble.patch(&json!({"suspended": false}))?;
    check_back(&ensemble, &[9, 10, 11], unplanned)?;
    stage.passed()
}

fn with_data<'a>(stage: &'a Stage, observers: u32, more: &str) -> Result<Ensemble<'a>> {
    let more = more.to_owned();
    let ensemble = stage.ensemble_as(&Wanted {
        more,
        ..Wanted::new(3, observers)
    })?;
    zke(&ensemble, &["create", "/kept", "precious"])?;
    Ok(ensemble)
}

/// Deletes volumes, and waits until the status says so. Returns the number of unplanned leader
/// changes by then.
fn lose(ensemble: &Ensemble<'_>, ids: &[u32]) -> Result<u64> {
    let ids: Vec<String> = ids.iter().map(u32::to_string).collect();
    let selector = format!(
        "--selector=zookeeper.ensemble.dev/id in ({})",
        ids.join(",")
    );
    // A claim lasts as long as its pod, and in between the operator would begin to replace its
    // member.
    ensemble.patch(&json!({"updatePolicy": {"pause": true}}))?;
    let begin = Instant::now();
    ensemble
        .namespace
        .kubectl(&["delete", "pvc,pods", &selector, "--wait=false"])?;
    ensemble.patch(&json!({"updatePolicy": {"pause": false}}))?;
    let seen = ensemble.wait("QuorumLost", TOLD_WITHIN, |seen| {
        let is_told = seen.condition("Stalled")?["reason"] == "QuorumLost";
        (is_told && seen.0["status"]["copies"][0]["state"] == "intact").then(|| seen.clone())
    })?;
    say(format!(
        "QuorumLost after {:.1?}: {}",
        begin.elapsed(),
        seen.0["status"]["copies"]
    ));
    Ok(seen.leader_changes().1)
}

fn check_back(ensemble: &Ensemble<'_>, voters: &[u32], unplanned: u64) -> Result<()> {
    let seen = ensemble.wait_at_rest(AT_REST)?;
    let status = &seen.0["status"];
    ensure!(
        status["membership"]["voters"] == json!(voters),
        "{status:#}"
    );
    ensure!(seen.leader_changes().1 == unplanned, "{status:#}");
    let data = zke(ensemble, &["get", "/kept"])?;
    ensure!(data.trim() == "precious", "/kept holds {data:?}");
    Ok(())
}

pub(crate) fn zke(ensemble: &Ensemble<'_>, arguments: &[&str]) -> Result<String> {
    let (namespace, program) = (ensemble.namespace, e2e::tools::zke()?);
    let mut command = namespace
        .cluster
        .command(&program.to_string_lossy(), arguments);
    run(
        command.args(["-n", &namespace.name, "-e", &ensemble.name]),
        "",
    )
}
