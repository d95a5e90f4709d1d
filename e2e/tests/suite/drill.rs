//! Tests `zke drill` with `zookeeper-operator local`: its verdicts, and that its copy is gone after
//! each of them.

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use e2e::operator::Operator;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use e2e::tools;
use e2e::zke::Zke;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

const MANIFEST: &str = "apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {name: demo}
spec:
  voters: {replicas: 1}
  backup: {volume: {size: 1Gi}, interval: 1s}
  config: {tickTime: 500, maxSessionTimeout: 2000, extendedTypesEnabled: true}
";

/// Makes each kind of node. The session stays open, so the backup has its ephemeral nodes.
const WRITES: &str = "create /early one
create --container /locks
create --ephemeral /locks/held
create --ttl 1h /expires
create --acl ip:127.0.0.2:r /closed secret
quota /locks --nodes 10
create /last
";

#[test]
fn a_drill_compares_its_copy_and_always_removes_it() -> Result<()> {
    let _beside = crate::beside("zke drill");
    let mut operator = Operator::start_text(MANIFEST, Kind::Ours)?;
    wait_for("the ensemble", MAX_WAIT, || {
        Ok(operator.status()?.filter(|it| it.at_rest))
    })?;
    let zke = Zke::default().with(&["-e", &operator.dir().to_string_lossy(), "-o", "json"]);
    // The backup must begin before the writes.
    wait_until_the_status_has("/", &operator, &zke)?;
    let mut shell = zke
        .command(&["shell"])?
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()?;
    shell
        .stdin
        .as_ref()
        .context("no input")?
        .write_all(WRITES.as_bytes())?;
    wait_until_the_status_has("/last", &operator, &zke)?;

    let drills = Drills::new(&operator)?;
    let said = drills.end(drills.start("")?, 0)?;
    let report: Value = said.lines().next().context("no report")?.parse()?;
    ensure!(
        report["equal"] == true && report["nodes"].as_u64() >= Some(8),
        "{said}"
    );

    let early = created_at(&zke, "/early")?;
    let said = drills.end(
        drills.start(&format!(r#"s/"until":"[^"]*"/"until":"{early:#x}"/"#))?,
        7,
    )?;
    ensure!(
        said.contains(r#""path":"/last""#) && said.contains(r#""equal":false"#),
        "{said}"
    );

    let drill = drills.start("")?;
    wait_for("the copy", MAX_WAIT, || {
        Ok(drills.has_copy()?.then_some(()))
    })?;
    kill_process(Pid::from_child(&drill), Signal::INT)?;
    drills.end(drill, 130)?;

    // The operator takes half a minute to call a restore stalled.
    if depth::is_long() {
        let said = drills.end(drills.start("s|/default/demo|/default/other|")?, 1)?;
        ensure!(said.contains("SeedFailed"), "{said}");
    }
    fs::rename(
        operator.dir().join("backup/default/demo"),
        operator.dir().with_file_name("wiped"),
    )?;
    wait_for("the gap", MAX_WAIT, || {
        Ok(zke
            .run(&["status"])?
            .contains("was deleted from the bucket")
            .then_some(()))
    })?;
    let said = drills.end(drills.start("")?, 1)?;
    ensure!(said.contains("restores, but it is failing"), "{said}");

    drop(shell.stdin.take());
    ensure!(shell.wait()?.success());
    operator.passed()
}

#[test]
fn suspend_fails_if_the_backup_has_just_broken() -> Result<()> {
    let _beside = crate::beside("zke suspend");
    let operator = Operator::start_text(MANIFEST, Kind::Ours)?;
    let zke = Zke::default().with(&["-e", &operator.dir().to_string_lossy()]);
    wait_for("the backup", MAX_WAIT, || {
        Ok(zke
            .attempt(&["status"])?
            .ok()
            .filter(|it| it.contains("demo: AtRest") && !it.contains("proved -")))
    })?;
    let folder = operator.dir().join("backup");
    fs::rename(&folder, operator.dir().with_file_name("moved"))?;
    fs::write(folder, "")?;
    let said = zke
        .attempt(&["suspend", "--yes"])?
        .err()
        .context("it succeeds")?;
    ensure!(said.contains("keep the volumes"), "{said}");
    operator.passed()
}

fn created_at(zke: &Zke, path: &str) -> Result<u64> {
    zxid(&zke.run(&["stat", path])?.parse::<Value>()?["stat"]["czxid"])
}

fn zxid(text: &Value) -> Result<u64> {
    let digits = text.as_str().and_then(|it| it.strip_prefix("0x"));
    Ok(u64::from_str_radix(digits.context("no zxid")?, 16)?)
}

/// Progress alone is written only every 30 seconds, so this keeps changing a field that has no
/// effect.
fn wait_until_the_status_has(path: &str, operator: &Operator, zke: &Zke) -> Result<()> {
    let wanted = wait_for(path, MAX_WAIT, || Ok(created_at(zke, path).ok()))?;
    let (manifest, mut epoch) = (operator.dir().with_file_name("ensemble.yaml"), 1000);
    wait_for("the backup", MAX_WAIT, || {
        let seen: Value = zke.run(&["status"])?.parse()?;
        if zxid(&seen["status"]["backup"]["zxid"]).is_ok_and(|it| it >= wanted) {
            return Ok(Some(()));
        }
        let generation = seen["status"]["observedGeneration"]
            .as_i64()
            .unwrap_or_default();
        if std::mem::replace(&mut epoch, 1001 + generation) != epoch {
            fs::write(
                &manifest,
                format!("{MANIFEST}  moveLeaderOfEpoch: {epoch}\n"),
            )?;
        }
        Ok(None)
    })
}

/// A folder in which `zke` finds, as its operator, a script that may spoil the copy's manifest.
struct Drills<'a> {
    source: &'a Operator,
    dir: TempDir,
}

impl<'a> Drills<'a> {
    fn new(source: &'a Operator) -> Result<Self> {
        let dir = TempDir::new_in(tools::work_dir()?)?;
        let (zke, script) = (
            dir.path().join("zke"),
            dir.path().join("zookeeper-operator"),
        );
        let built = tools::zke()?;
        fs::hard_link(built, &zke).or_else(|_| fs::copy(built, &zke).map(drop))?;
        fs::write(
            &script,
            "#!/bin/sh\nsed -i \"$EDIT\" \"$2\"\nexec \"$OPERATOR\" \"$@\" --node-binary \"$NODE\"\n",
        )?;
        fs::set_permissions(script, Permissions::from_mode(0o755))?;
        fs::create_dir(dir.path().join("tmp"))?;
        Ok(Self { source, dir })
    }

    fn start(&self, edit: &str) -> Result<Child> {
        Ok(Command::new(self.dir.path().join("zke"))
            .args(["drill", "-o", "json"])
            .arg(self.source.dir())
            .env_clear()
            .envs([("EDIT", edit), ("PATH", "/usr/bin:/bin")])
            .envs([("OPERATOR", tools::operator()?), ("NODE", tools::node()?)])
            .env("TMPDIR", self.dir.path().join("tmp"))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?)
    }

    /// Checks the exit code, and that nothing is left. Returns both streams.
    fn end(&self, drill: Child, code: i32) -> Result<String> {
        let output = drill.wait_with_output()?;
        let said = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(
            output.status.code() == Some(code),
            "{}\n{said}",
            output.status
        );
        ensure!(!self.has_copy()?, "the copy is left");
        Ok(said)
    }

    fn has_copy(&self) -> Result<bool> {
        Ok(fs::read_dir(self.dir.path().join("tmp"))?.next().is_some())
    }
}
