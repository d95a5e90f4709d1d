//! The soak test's ensemble, run by `zookeeper-operator local`, and what is done to it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use e2e::conditions::{Conditions, SlowLink, lab_namespace};
use e2e::config::loopback;
use e2e::operator::{Operator, Status};
use e2e::secure::Credentials;
use e2e::servers::{MAX_WAIT, wait_for};
use e2e::zke::Zke;
use e2e::{check, pki, tools};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::usage::Process;

/// The clients' ports follow this one. So they lie outside the range from which the operator takes
/// the servers' ports.
const BASE_PORT: u16 = 2180;
const SERVERS_PORTS: std::ops::RangeInclusive<u16> = 12_000..=32_000;
const LAST_ID: u16 = 255;

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Kill(u32),
    KillLeader,
    KillShipper,
    /// A rolling restart.
    Restart,
    Voters(u32),
    Observers(u32),
}

/// What the events change in the manifest.
#[derive(Clone, Copy, PartialEq)]
struct Wanted {
    voters: u32,
    observers: u32,
    restarts: u32,
}

impl Wanted {
    /// Snapshots, purges and retention take seconds in place of hours and days, so that the disks
    /// go through many cycles.
    fn manifest(self) -> String {
        let Self {
            voters,
            observers,
            restarts,
        } = self;
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1
kind: ZooKeeperEnsemble
metadata: {{name: soak}}
spec:
  voters: {{replicas: {voters}}}
  observers: {{replicas: {observers}}}
  restartedAt: 'number {restarts}'
  tls: {{}}
  access: {{namespaces: [tenants]}}
  backup: {{volume: {{size: 1Gi}}, keep: 2m}}
  config: {{snapCount: 20000, preAllocSize: 1024, autopurge.purgeInterval: 10s}}
"
        )
    }
}

pub(super) struct Site {
    operator: Operator,
    wanted: Wanted,
    generation: u32,
    killed_members: usize,
    scripts: TempDir,
    _link: SlowLink,
}

impl Site {
    /// Starts three voters and an observer. Call it in a lab.
    pub(super) fn start(conditions: Conditions) -> Result<Self> {
        let wanted = Wanted {
            voters: 3,
            observers: 1,
            restarts: 0,
        };
        let mut site = Self {
            operator: Operator::prepare(&wanted.manifest())?,
            wanted,
            generation: 1,
            killed_members: 0,
            scripts: TempDir::new()?,
            _link: SlowLink::start(conditions, &lab_namespace()?, [SERVERS_PORTS])?,
        };
        let dir = site.operator.dir();
        fs::create_dir(&dir)?;
        fs::write(
            dir.join("super-password"),
            check::SUPER.trim_start_matches("super:"),
        )?;
        let (operator, node) = write_scripts(site.scripts.path(), conditions)?;
        site.operator
            .run(&operator, &node, &[format!("--base-port={BASE_PORT}")])?;
        site.at_rest()?;

        let read = |name| fs::read_to_string(dir.join("tls/client").join(name));
        let tls = Some(pki::caller(&read("keystore.pem")?, &read("ca.crt")?)?);
        let credentials = Credentials { tls, sasl: false };
        (1..=LAST_ID).for_each(|id| credentials.use_for(loopback(BASE_PORT + id)));
        Ok(site)
    }

    /// Lets something happen, and waits until the operator has dealt with it.
    pub(super) fn undergo(&mut self, event: Event) -> Result<Status> {
        let before = self.wanted;
        match event {
            Event::Kill(id) => self.kill_member(id)?,
            Event::KillLeader => self
                .member_that_is("leader")
                .and_then(|id| self.kill_member(id))?,
            Event::KillShipper => kill_and_await_successor(|| self.shipper())?,
            Event::Restart => self.wanted.restarts += 1,
            Event::Voters(count) => self.wanted.voters = count,
            Event::Observers(count) => self.wanted.observers = count,
        }
        if self.wanted != before {
            self.operator.edit_text(&self.wanted.manifest())?;
            self.generation += 1;
        }
        self.at_rest()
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

    /// The operator, the shipper, and all members but one.
    pub(super) fn processes_without(&mut self, left_out: u32) -> Result<Vec<Process>> {
        let (dir, pids) = (self.operator.dir(), self.operator.pids()?);
        let shipper = self.shipper()?.context("there is no shipper")?;
        let mut all = vec![
            // Its folder includes all others, and whatever removed members leave behind.
            Process::new("operator", self.operator.pid()?, dir.clone()),
            Process::new("shipper", shipper, dir.join("backup")),
        ];
        for member in self
            .at_rest()?
            .members
            .iter()
            .filter(|it| it.id != left_out)
        {
            let folder = dir.join(format!("member-{}", member.id));
            all.push(Process::new(&member.state, pids[&member.id], folder));
        }
        Ok(all)
    }

    pub(super) fn backup(&self) -> Zke {
        Zke::on(
            &self
                .operator
                .dir()
                .join("backup/default/soak")
                .to_string_lossy(),
        )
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

    pub(super) fn passed(self) -> Result<()> {
        self.operator.passed()
    }

    fn kill_member(&mut self, id: u32) -> Result<()> {
        self.killed_members += 1;
        kill_and_await_successor(|| Ok(self.operator.pids()?.get(&id).copied()))
    }

    /// The last shipper's process; `None` while its script writes the file.
    fn shipper(&self) -> Result<Option<u32>> {
        let text = fs::read_to_string(self.scripts.path().join("zke.pid"))?;
        Ok(text.trim().parse().ok())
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
fn write_scripts(dir: &Path, conditions: Conditions) -> Result<(PathBuf, PathBuf)> {
    let script = |name: &str, line: String| -> Result<PathBuf> {
        let path = dir.join(name);
        fs::write(&path, format!("#!/bin/sh\n{line}\n"))?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        Ok(path)
    };
    // Retention follows a verification, which a manifest leaves at once an hour.
    let zke = quoted(tools::zke()?);
    let zke = script(
        "zke",
        format!(r#"echo $$ > "$0.pid"; exec {zke} "$@" --prove-every=30s"#),
    )?;
    let (zke, operator) = (quoted(zke), quoted(tools::operator()?));
    let operator = script("operator", format!(r#"ZKE={zke} exec {operator} "$@""#))?;
    // Each member needs a memory limit of its own. It runs in the folder `member-ID`.
    let node = quoted(tools::node()?);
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
