//! Runs `zookeeper-operator local` with each member under the soak test's conditions, and kills
//! its processes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use e2e::conditions::Conditions;
use e2e::operator::{Operator, Status};
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::tools;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::Size;
use super::usage::Process;

pub(super) const LAST_ID: u16 = 255;

/// An operator with its members.
pub(super) struct Launch {
    pub(super) operator: Operator,
    manifest: String,
    generation: u32,
    killed_members: usize,
    scripts: TempDir,
}

impl Launch {
    pub(super) fn prepare(manifest: String) -> Result<Self> {
        let operator = Operator::prepare(&manifest)?;
        fs::create_dir(operator.dir())?;
        Ok(Self {
            operator,
            manifest,
            generation: 1,
            killed_members: 0,
            scripts: TempDir::new()?,
        })
    }

    /// The clients' ports follow `base_port`.
    pub(super) fn run(&mut self, size: Size, base_port: u16) -> Result<()> {
        let (operator, node) = write_scripts(self.scripts.path(), size)?;
        let options = [format!("--base-port={base_port}")];
        self.operator.run(&operator, &node, &options)?;
        self.at_rest().map(drop)
    }

    pub(super) fn apply(&mut self, manifest: String) -> Result<()> {
        if manifest != self.manifest {
            self.operator.edit_text(&manifest)?;
            self.manifest = manifest;
            self.generation += 1;
        }
        Ok(())
    }

    pub(super) fn at_rest(&mut self) -> Result<Status> {
        let is_done = |it: &Status| it.at_rest && it.generation == self.generation;
        wait_for("the ensemble to rest", 3 * MAX_WAIT, || {
            Ok(self.operator.status()?.filter(is_done))
        })
    }

    pub(super) fn member_that_is(&mut self, state: &str) -> Result<u32> {
        let mut members = self.at_rest()?.members.into_iter();
        let member = members.find(|it| it.state == state);
        Ok(member.with_context(|| format!("there is no {state}"))?.id)
    }

    pub(super) fn kill_member(&mut self, id: u32) -> Result<()> {
        self.killed_members += 1;
        kill_and_await_successor(|| Ok(self.operator.pids()?.get(&id).copied()))
    }

    pub(super) fn kill_shipper(&self) -> Result<()> {
        kill_and_await_successor(|| self.shipper())
    }

    /// The last shipper's process; `None` while its script writes the file.
    pub(super) fn shipper(&self) -> Result<Option<u32>> {
        let text = fs::read_to_string(self.scripts.path().join("zke.pid"))?;
        Ok(text.trim().parse().ok())
    }

    /// The operator and its members, apart from one. Their names end with `place`.
    pub(super) fn processes(&mut self, place: &str, left_out: Option<u32>) -> Result<Vec<Process>> {
        let (dir, pids) = (self.operator.dir(), self.operator.pids()?);
        // Its folder includes all others, and whatever removed members leave behind.
        let name = format!("operator {place}");
        let mut all = vec![Process::new(&name, self.operator.pid()?, dir.clone())];
        let members = self.at_rest()?.members;
        for member in members.iter().filter(|it| Some(it.id) != left_out) {
            let name = format!("{} {} {place}", member.state, member.id);
            let folder = dir.join(format!("member-{}", member.id));
            all.push(Process::new(&name, pids[&member.id], folder));
        }
        Ok(all)
    }

    /// Stops all. Fails if a member has died by itself, as at its memory limit.
    pub(super) fn stop(&mut self) -> Result<()> {
        self.operator.stop()?;
        let (died, killed) = (
            self.operator.log().matches(" died (").count(),
            self.killed_members,
        );
        ensure!(
            died == killed,
            "{died} members died, but {killed} were killed"
        );
        Ok(())
    }
}

fn kill_and_await_successor(find: impl Fn() -> Result<Option<u32>>) -> Result<()> {
    let old = find()?.context("the process to kill does not run")?;
    kill_process(
        Pid::from_raw(old.try_into()?).context("0 is no process")?,
        Signal::KILL,
    )?;
    wait_for("a new process", MAX_WAIT, || {
        Ok(find()?.filter(|new| *new != old))
    })
    .map(drop)
}

/// Writes the scripts that stand in for the programs, and returns the operator's and the server's.
/// Each becomes its program.
fn write_scripts(dir: &Path, size: Size) -> Result<(PathBuf, PathBuf)> {
    let script = |name: &str, line: String| -> Result<PathBuf> {
        let path = dir.join(name);
        fs::write(&path, format!("#!/bin/sh\n{line}\n"))?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        Ok(path)
    };
    // Retention follows a verification, which a manifest leaves at once an hour.
    let (zke, seconds) = (quoted(tools::zke()?), 30 * size.cycles);
    let zke = script(
        "zke",
        format!(r#"echo $$ > "$0.pid"; exec {zke} "$@" --prove-every={seconds}s"#),
    )?;
    let (zke, operator) = (quoted(zke), quoted(tools::operator()?));
    let operator = script("operator", format!(r#"ZKE={zke} exec {operator} "$@""#))?;
    // Each member needs a memory limit of its own. It runs in the folder `member-ID`.
    let (node, conditions): (_, Conditions) = (quoted(tools::node()?), size.conditions.parse()?);
    for id in 1..=LAST_ID {
        let wrappers = Vec::from_iter(conditions.wrappers()?.into_iter().map(quoted)).join(" ");
        script(
            &format!("member-{id}"),
            format!(r#"exec {wrappers} {node} "$@""#),
        )?;
    }
    let node = script("node", r#"exec "${0%/*}/${PWD##*/}" "$@""#.into())?;
    Ok((operator, node))
}

fn quoted(word: impl AsRef<Path>) -> String {
    format!(
        "'{}'",
        word.as_ref().to_string_lossy().replace('\'', r"'\''")
    )
}
