//! Runs `zookeeper-operator local` as a user would: starts it with a manifest, edits the manifest,
//! and reads `status.yaml`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_yaml::Value;
use tempfile::TempDir;

use crate::report::say;
use crate::servers::{Kind, wait_for};
use crate::tools;

/// Timeout for the operator to carry out an edit.
const CONVERGE: Duration = Duration::from_secs(180);
const STOP: Duration = Duration::from_secs(30);
/// The ensemble's name, unless a test chooses one.
const NAME: &str = "edits";

/// The parts of a manifest that the tests change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// Number of voters.
    pub voters: u32,
    /// Number of observers.
    pub observers: u32,
    /// Keys of `zoo.cfg`.
    pub config: BTreeMap<String, u32>,
    /// The value of `spec.tls` in YAML. A status does not show it.
    pub tls: Option<String>,
}

impl Manifest {
    /// A manifest without settings for `zoo.cfg`.
    #[must_use]
    pub fn new(voters: u32, observers: u32) -> Self {
        Self {
            voters,
            observers,
            config: BTreeMap::new(),
            tls: None,
        }
    }

    fn text(&self, name: &str) -> String {
        let config: String = self
            .config
            .iter()
            .map(|(key, value)| format!("    {key}: {value}\n"))
            .collect();
        let config = if config.is_empty() {
            config
        } else {
            format!("  config:\n{config}")
        };
        let tls = self.tls.iter().map(|tls| format!("  tls: {tls}\n"));
        let tls: String = tls.collect();
        format!(
            "apiVersion: zookeeper.ensemble.dev/v1alpha1\nkind: ZooKeeperEnsemble\nmetadata:\n  name: {name}\nspec:\n  \
             voters:\n    replicas: {}\n  observers:\n    replicas: {}\n{config}{tls}",
            self.voters, self.observers
        )
    }
}

/// A member in `status.members`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's server id.
    pub id: u32,
    /// `voter` or `observer`.
    pub role: String,
    /// `leader`, `follower`, `observer`, or the reason why it is none of them.
    pub state: String,
    /// The address for clients.
    pub address: SocketAddr,
}

/// The parts of `status.yaml` that the tests check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The spec that this status describes.
    pub manifest: Manifest,
    /// The members.
    pub members: Vec<Member>,
    /// True if there is nothing left to do.
    pub at_rest: bool,
    /// Summary of the current plan.
    pub summary: String,
    /// The number of the edit that this status describes.
    pub generation: u32,
    /// `status.tls`.
    pub tls: Value,
}

impl Status {
    /// The client addresses of all members that serve.
    #[must_use]
    pub fn serving(&self) -> Vec<SocketAddr> {
        let serves =
            |member: &&Member| ["leader", "follower", "observer"].contains(&member.state.as_str());
        self.members
            .iter()
            .filter(serves)
            .map(|member| member.address)
            .collect()
    }

    /// Number of members in this state.
    #[must_use]
    pub fn count(&self, state: &str) -> usize {
        self.members
            .iter()
            .filter(|member| member.state == state)
            .count()
    }
}

/// A running operator with its manifest and members. Dropping it stops them all.
#[derive(Debug)]
pub struct Operator {
    child: Option<Child>,
    dir: Option<TempDir>,
    home: PathBuf,
    /// The ensemble's name in edited manifests.
    name: &'static str,
}

impl Operator {
    /// Starts `zookeeper-operator local` with a manifest, without waiting for the ensemble.
    pub fn start(manifest: &Manifest, kind: Kind) -> Result<Self> {
        Self::start_text(&manifest.text(NAME), kind)
    }

    /// Starts an ensemble of our servers with this name. The operator serves its metrics at `http`.
    pub fn start_named(name: &'static str, manifest: &Manifest, http: SocketAddr) -> Result<Self> {
        let options = ["--http".to_owned(), http.to_string()];
        let mut operator = Self::spawn(&manifest.text(name), Kind::Ours, &options)?;
        operator.name = name;
        Ok(operator)
    }

    /// Starts `zookeeper-operator local` with the text of a manifest.
    pub fn start_text(manifest: &str, kind: Kind) -> Result<Self> {
        Self::spawn(manifest, kind, &[])
    }

    fn spawn(manifest: &str, kind: Kind, options: &[String]) -> Result<Self> {
        let mut operator = Self::prepare(manifest)?;
        let node = match kind {
            Kind::Ours => tools::node()?.to_path_buf(),
            Kind::Apache => apache_launcher(&operator.home)?,
        };
        operator.run(tools::operator()?, &node, options)?;
        Ok(operator)
    }

    /// Writes the manifest into a new folder, without starting anything.
    pub fn prepare(manifest: &str) -> Result<Self> {
        let dir = tempfile::Builder::new()
            .prefix("operator-")
            .tempdir_in(tools::work_dir()?)?;
        let home = dir.path().to_path_buf();
        fs::write(home.join("ensemble.yaml"), manifest)?;
        Ok(Self {
            child: None,
            dir: Some(dir),
            home,
            name: NAME,
        })
    }

    /// Starts these builds of the operator and the server on the folder.
    pub fn run(&mut self, program: &Path, node: &Path, options: &[String]) -> Result<()> {
        let home = &self.home;
        let log = File::create(home.join("log.txt"))?;
        let mut command = Command::new(program);
        command
            .arg("local")
            .arg(home.join("ensemble.yaml"))
            .arg("--dir")
            .arg(home.join("state"));
        command.arg("--node-binary").arg(node).args(options);
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let child = command
            .spawn()
            .with_context(|| format!("cannot start {command:?}"))?;
        self.child = Some(child);
        Ok(())
    }

    /// Replaces the manifest atomically, as an editor does.
    pub fn edit(&self, manifest: &Manifest) -> Result<()> {
        self.edit_text(&manifest.text(self.name))
    }

    /// The same with the text of a manifest.
    pub fn edit_text(&self, manifest: &str) -> Result<()> {
        fs::write(self.home.join("edited.yaml"), manifest)?;
        fs::rename(
            self.home.join("edited.yaml"),
            self.home.join("ensemble.yaml"),
        )?;
        Ok(())
    }

    /// Reads `status.yaml`. Returns `None` if there is no status yet.
    pub fn status(&mut self) -> Result<Option<Status>> {
        let child = self.child.as_mut().context("the operator is not running")?;
        if let Some(status) = child.try_wait()? {
            bail!("the operator exited unexpectedly: {status}\n{}", self.log());
        }
        let Ok(text) = fs::read_to_string(self.home.join("state/status.yaml")) else {
            return Ok(None);
        };
        let value: Value = serde_yaml::from_str(&text)?;
        status(&value)
    }

    /// Waits until the ensemble matches `manifest`. Calls `look` with every status on the way.
    pub fn wait_converged(
        &mut self,
        manifest: &Manifest,
        mut look: impl FnMut(&Status),
    ) -> Result<Status> {
        wait_for("the ensemble to match the manifest", CONVERGE, || {
            let Some(status) = self.status()? else {
                return Ok(None);
            };
            look(&status);
            let shown = Manifest {
                tls: None,
                ..manifest.clone()
            };
            Ok((status.at_rest && status.manifest == shown).then_some(status))
        })
        .with_context(|| self.log())
    }

    /// The operator's own process id.
    pub fn pid(&self) -> Result<u32> {
        Ok(self
            .child
            .as_ref()
            .context("the operator is not running")?
            .id())
    }

    /// The process ids of the members, by server id. Members are children of the operator whose
    /// command line contains their `zoo.cfg`.
    pub fn pids(&self) -> Result<BTreeMap<u32, u32>> {
        let operator = self.pid()?;
        let mut pids = BTreeMap::new();
        for entry in fs::read_dir("/proc")? {
            let Ok(pid) = entry?.file_name().to_string_lossy().parse::<u32>() else {
                continue;
            };
            let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else {
                continue;
            };
            let parent = stat
                .rsplit(')')
                .next()
                .and_then(|rest| rest.split_whitespace().nth(1));
            if parent != Some(&operator.to_string()) {
                continue;
            }
            let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            let line = String::from_utf8_lossy(&line).into_owned();
            let id = line
                .split("member-")
                .nth(1)
                .and_then(|rest| rest.split('/').next()?.parse().ok());
            if let Some(id) = id {
                pids.insert(id, pid);
            }
        }
        Ok(pids)
    }

    /// The folder with the members and the certificates.
    #[must_use]
    pub fn dir(&self) -> PathBuf {
        self.home.join("state")
    }

    /// The port of a member's metrics. Returns `None` if the member has no `zoo.cfg` yet.
    #[must_use]
    pub fn metrics_port(&self, id: u32) -> Option<u16> {
        let text = fs::read_to_string(self.home.join(format!("state/member-{id}/zoo.cfg"))).ok()?;
        let mut lines = text.lines();
        let port = lines.find_map(|line| line.strip_prefix("metricsProvider.httpPort="))?;
        port.parse().ok()
    }

    /// Sends a signal to the operator, but not to its members.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref().context("the operator is not running")?;
        Ok(kill_process(Pid::from_child(child), signal)?)
    }

    /// Everything that the operator has printed so far.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(self.home.join("log.txt")).unwrap_or_default()
    }

    /// Stops the operator as Ctrl-C does. Fails if it leaves a member running.
    pub fn stop(&mut self) -> Result<()> {
        let members = self.pids()?;
        let mut child = self.child.take().context("the operator is not running")?;
        kill_process(Pid::from_child(&child), Signal::INT)?;
        let start = Instant::now();
        while child.try_wait()?.is_none() {
            if start.elapsed() > STOP {
                child.kill()?;
                child.wait()?;
                bail!(
                    "the operator is still running {STOP:?} after Ctrl-C\n{}",
                    self.log()
                );
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        for (id, pid) in members {
            let left = Path::new(&format!("/proc/{pid}")).exists();
            ensure!(!left, "member {id} is still running as process {pid}");
        }
        Ok(())
    }

    /// Marks the test as passed: stops everything and deletes the files. Without this call,
    /// dropping the operator prints its log and keeps all files.
    pub fn passed(mut self) -> Result<()> {
        if self.child.is_some() {
            self.stop()?;
        }
        if let Some(dir) = self.dir.take() {
            dir.close()?;
        }
        Ok(())
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // This also ends the members: the operator has asked the kernel to kill them when it
            // dies.
            let _ = child.kill();
            let _ = child.wait();
        }
        let Some(dir) = self.dir.take() else { return };
        say(format!("--- log of the operator\n{}", self.log()));
        say(format!(
            "--- all files are kept in {}",
            dir.keep().display()
        ));
    }
}

/// Creates a script that stands in for `zookeeper-node` and runs Apache's server. It removes the
/// settings for metrics: they need a separate jar, which these tests do not use.
fn apache_launcher(dir: &Path) -> Result<PathBuf> {
    let path = dir.join("apache-node");
    let class_path = tools::apache_class_path()?;
    fs::write(
        &path,
        format!(
            "#!/bin/sh\nsed -i '/^metricsProvider/d' \"$2\"\nexec java -Xmx256m -Dorg.slf4j.simpleLogger.showDateTime=true -Dzookeeper.admin.enableServer=false \
             -cp '{class_path}' org.apache.zookeeper.server.quorum.QuorumPeerMain \"$2\"\n"
        ),
    )?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
    Ok(path)
}

fn status(value: &Value) -> Result<Option<Status>> {
    let status = &value["status"];
    if status.is_null() {
        return Ok(None);
    }
    let number = |value: &Value| value.as_u64().unwrap_or_default() as u32;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let config = value["spec"]["config"].as_mapping().into_iter().flatten();
    let manifest = Manifest {
        voters: number(&value["spec"]["voters"]["replicas"]),
        observers: number(&value["spec"]["observers"]["replicas"]),
        config: config
            .map(|(key, value)| (text(key), number(value)))
            .collect(),
        tls: None,
    };
    let member = |value: &Value| -> Result<Member> {
        let address = text(&value["clientAddress"]).replace("localhost", "127.0.0.1");
        Ok(Member {
            id: number(&value["id"]),
            role: text(&value["role"]),
            state: text(&value["state"]),
            address: address
                .parse()
                .with_context(|| format!("{address:?} is not an address"))?,
        })
    };
    let members = status["members"]
        .as_sequence()
        .into_iter()
        .flatten()
        .map(member)
        .collect::<Result<_>>()?;
    let ready = status["conditions"]
        .as_sequence()
        .into_iter()
        .flatten()
        .any(|condition| {
            condition["type"].as_str() == Some("Ready")
                && condition["status"].as_str() == Some("True")
        });
    let current = status["observedGeneration"] == value["metadata"]["generation"];
    let summary = text(&status["plan"]["summary"]);
    Ok(Some(Status {
        manifest,
        members,
        at_rest: ready && current && summary == "At rest",
        summary,
        generation: number(&status["observedGeneration"]),
        tls: status["tls"].clone(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_is_at_rest_only_for_the_generation_that_it_answers() {
        let text = "metadata: {generation: 2}\nspec: {voters: {replicas: 3}, observers: {replicas: 1}}\nstatus:\n  \
                    observedGeneration: 2\n  conditions: [{type: Ready, status: 'True'}]\n  plan: {summary: At rest}\n  \
                    members: [{id: 1, role: voter, state: leader, clientAddress: '127.0.0.1:2181'}]\n";
        let read = |text: &str| {
            status(&serde_yaml::from_str(text).unwrap())
                .unwrap()
                .unwrap()
        };
        assert!(read(text).at_rest);
        assert_eq!(read(text).manifest, Manifest::new(3, 1));
        assert_eq!(read(text).count("leader"), 1);
        assert!(!read(&text.replace("observedGeneration: 2", "observedGeneration: 1")).at_rest);
    }
}
