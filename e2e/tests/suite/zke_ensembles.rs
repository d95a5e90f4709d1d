//! Tests zke's commands for ensembles with `zookeeper-operator local`. The guide on a lost quorum
//! tests `recover`.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use e2e::kube::program::run;
use e2e::operator::Operator;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use e2e::tools;
use e2e::zke::Zke;
use serde_json::Value;

const MANIFEST: &str = "# The shop's ensemble.
kind: Secret
stringData: {key: LEAK-other-document}
---
apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {name: demo, annotations: {note: LEAK-annotation}}
spec:   # as agreed
  voters: {replicas: 3}
  tls: {clients: Required}
  config: {ensembleAuthName: LEAK-config}
";

#[test]
fn an_ensemble_with_tls_is_reached_changed_and_reported() -> Result<()> {
    let _beside = crate::beside("zke's commands for ensembles");
    let mut operator = Operator::start_text(MANIFEST, Kind::Ours)?;
    wait_for("the ensemble", MAX_WAIT, || {
        Ok(operator.status()?.filter(|it| it.at_rest))
    })?;
    let says = |line: &str, code, words: &str| says(&operator, line, code, words);
    says("status .", 0, "3/3 voters")?;
    says("-e . why", 0, "At rest")?;
    says("-e . create /kept hello", 0, "/kept")?;
    says("-e . history /kept", 4, "super")?;
    says("-e . --super history /kept", 0, "created")?;
    says("-e . --super top --interval 100ms", 0, "on 3 of 3 members")?;
    says("recover . --yes", 5, "has not lost its quorum")?;
    says("suspend .", 6, "--yes")?;
    says("restart . -n prod", 2, "means a folder")?;
    says("status ./nowhere", 3, "status.yaml")?;
    says("status demo --kubeconfig nowhere", 1, "found no cluster")?;
    let manifest = || fs::read_to_string(operator.dir().with_file_name("ensemble.yaml"));
    ensure!(manifest()? == MANIFEST);

    let leader =
        |line| anyhow::Ok(says(line, 0, "AtRest")?.parse::<Value>()?["status"]["leader"].take());
    let (first, before) = (leader("status . -o json")?, operator.pids()?);
    ensure!(first != leader("move-leader . -o json")?);
    let back = format!("move-leader . --to {first} -o json");
    let by_name = format!("move-leader . --to demo-{first} -o json");
    ensure!(first == leader(&by_name)? && first == leader(&back)?);
    ensure!(first != leader("move-leader . -o json")?);
    says("move-leader . --to 9", 3, "has no member 9")?;
    let status = says("status . -o json", 0, "AtRest")?.parse::<Value>()?;
    let changes = &status["status"]["leaderChanges"];
    ensure!(
        changes["planned"] == 3 && changes["unplanned"] == 0,
        "{changes}"
    );
    ensure!(operator.pids()? == before);
    says("restart .", 0, "3/3 voters")?;
    ensure!(operator.pids()?.iter().all(|(id, pid)| before[id] != *pid));
    says("replace . --member 9 --yes", 3, "has no member 9")?;
    says("replace . --member 1 --yes", 0, "3/3 voters")?;
    ensure!(operator.pids()?.len() == 3 && !operator.pids()?.keys().eq(before.keys()));
    says("suspend . --yes", 0, "demo: Suspended")?;
    ensure!(operator.pids()?.is_empty());
    says("-e . get /kept", 1, "resume it")?;
    says("resume .", 0, "3/3 voters")?;
    ensure!(run(&mut zke(&operator, "shell .")?, "get /kept\n")?.trim() == "hello");
    let edited = manifest()?;
    let kept = edited
        .split_inclusive('\n')
        .filter(|line| MANIFEST.contains(line));
    ensure!(kept.collect::<String>() == MANIFEST, "{edited}");
    check_report(&operator)?;
    operator.passed()
}

#[test]
fn the_status_shows_where_the_time_of_a_slow_write_went() -> Result<()> {
    let manifest = MANIFEST
        .replace("replicas: 3", "replicas: 1")
        .replace("ensembleAuthName: LEAK-config", "slowWriteThresholdMs: '0'");
    let mut operator = Operator::start_text(&manifest, Kind::Ours)?;
    wait_for("the ensemble", MAX_WAIT, || {
        Ok(operator.status()?.filter(|it| it.at_rest))
    })?;
    says(&operator, "-e . create /slow", 0, "/slow")?;
    // Progress alone is written only every 30 seconds.
    fs::write(
        operator.dir().with_file_name("ensemble.yaml"),
        manifest + "  observers: {replicas: 1}\n",
    )?;
    wait_for("the slow write", MAX_WAIT, || {
        Ok(says(&operator, "status .", 0, "MEMBER")?
            .contains("OWN FLUSH")
            .then_some(()))
    })?;
    says(&operator, "status . -o json", 0, "quorumMs")?;
    operator.passed()
}

#[test]
fn a_stopped_ensemble_is_shown_and_reported_but_not_changed() -> Result<()> {
    let mut operator =
        Operator::start_text(&MANIFEST.replace("replicas: 3", "replicas: 1"), Kind::Ours)?;
    wait_for("the ensemble", MAX_WAIT, || {
        Ok(operator.status()?.filter(|it| it.at_rest))
    })?;
    says(&operator, "move-leader .", 1, "three voters")?;
    says(&operator, "restart .", 6, "no voter to spare")?;
    operator.stop()?;
    says(&operator, "status .", 1, "outdated")?;
    says(&operator, "restart . --yes", 1, "nothing runs")?;
    says(&operator, "report .", 0, "left out metrics/member-1.txt")?;
    operator.run(tools::operator()?, tools::node()?, &[])?;
    wait_for("the ensemble again", MAX_WAIT, || {
        Ok(operator.log().contains("ready:").then_some(()))
    })?;
    operator.passed()
}

fn check_report(operator: &Operator) -> Result<()> {
    says(
        operator,
        "report . --to all.tgz -o json",
        0,
        r#""missing":[]"#,
    )?;
    says(operator, "report . --to all.tgz", 1, "exists")?;
    let all = run(
        Command::new("tar")
            .arg("-xzOf")
            .arg(operator.dir().join("all.tgz")),
        "",
    )?;
    for part in ["At rest", "data loaded", "zookeeper_node_epoch "] {
        ensure!(all.contains(part), "the report lacks {part:?}");
    }
    let password = fs::read_to_string(operator.dir().join("super-password"))?;
    for secret in ["LEAK", "PRIVATE KEY", "super:", &password] {
        ensure!(!all.contains(secret), "the report has {secret:?}");
    }
    Ok(())
}

/// Checks the exit code, and that either stream has these words. Returns stdout.
pub(crate) fn says(operator: &Operator, line: &str, code: i32, words: &str) -> Result<String> {
    let output = zke(operator, line)?.output()?;
    let (out, err) = (
        String::from_utf8(output.stdout)?,
        String::from_utf8(output.stderr)?,
    );
    let is_right =
        output.status.code() == Some(code) && (out.contains(words) || err.contains(words));
    ensure!(is_right, "zke {line}: {}\n{out}{err}", output.status);
    Ok(out)
}

fn zke(operator: &Operator, line: &str) -> Result<Command> {
    let mut command = Zke::default().command(&[])?;
    command.current_dir(operator.dir()).args(line.split(' '));
    Ok(command)
}
