//! A hundred observers with `zookeeper-operator local`, TLS and kazoo.

mod masters;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::operator::{Manifest, Operator, Status};
use e2e::report::say;
use e2e::servers::{Kind, MAX_WAIT, wait_for};
use e2e::{needs, tools};
use rustix::process::{Pid, Signal, kill_process};

const OBSERVERS: u32 = 100;
/// Each sends four requests a second, half of them writes. Two cores carry that with a hundred
/// observers.
const CLIENTS: usize = 10;

#[test]
fn no_session_ends_in_a_leaders_crash_a_rollout_and_the_way_back_to_none() -> Result<()> {
    needs::long()?;
    let _alone = crate::alone("a hundred observers with TLS");
    let mut operator = Operator::start(&manifest(0), Kind::Ours)?;
    operator.wait_converged(&manifest(0), |_| ())?;
    let status = change(&mut operator, "0 to 100", &manifest(OBSERVERS))?;
    let clients = Kazoo::start(&operator, &status)?;
    clients.are_well()?;

    let leader = status.members.iter().find(|it| it.state == "leader");
    let leader = leader.context("there is no leader")?.id;
    let pid = operator.pids()?[&leader];
    kill_process(
        Pid::from_raw(pid.cast_signed()).context("no process")?,
        Signal::KILL,
    )?;
    wait_for("another process", MAX_WAIT, || {
        Ok(operator
            .pids()?
            .get(&leader)
            .copied()
            .filter(|it| *it != pid))
    })?;
    clients.are_well()?;
    change(&mut operator, "a killed leader", &manifest(OBSERVERS))?;

    let (mut changed, before) = (manifest(OBSERVERS), operator.pids()?);
    changed.config.insert("maxClientCnxns".into(), 70);
    change(&mut operator, "a rollout", &changed)?;
    let after = operator.pids()?;
    let has_restarted = |(id, pid)| before.get(id) != Some(pid);
    ensure!(after.iter().all(has_restarted), "{before:?}, {after:?}");
    clients.are_well()?;

    changed.observers = 0;
    change(&mut operator, "100 to 0", &changed)?;
    clients.are_well()?;
    drop(clients);
    operator.passed()
}

fn manifest(observers: u32) -> Manifest {
    Manifest {
        tls: Some("{}".into()),
        ..Manifest::new(3, observers)
    }
}

fn change(operator: &mut Operator, what: &str, to: &Manifest) -> Result<Status> {
    let begun = Instant::now();
    operator.edit(to)?;
    let is_done = |it: &Status| {
        let all_serve = it.serving().len() == (to.voters + to.observers) as usize;
        it.at_rest && all_serve && it.manifest.config == to.config
    };
    let status = wait_for(what, Duration::from_secs(1200), || {
        Ok(operator.status()?.filter(is_done))
    })?;
    say(format!("{what}: {:.1?}", begun.elapsed()));
    Ok(status)
}

/// The clients of `e2e/bed`, which know all members. They end when this is dropped.
struct Kazoo {
    child: Child,
    log: PathBuf,
}

impl Kazoo {
    fn start(operator: &Operator, status: &Status) -> Result<Self> {
        let hosts = Vec::from_iter(status.serving().iter().map(ToString::to_string));
        let log = operator.dir().with_file_name("kazoo.txt");
        let child = Command::new(tools::python()?)
            .arg("-B")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/bed/kazoo_clients.py"))
            .args([&hosts.join(","), &CLIENTS.to_string(), "/kazoo"])
            .arg(operator.dir().join("tls/client"))
            // Kazoo parses all of the system's CAs for each address that it tries. With a hundred
            // dead addresses, clients that share two cores spend their sessions' time on that.
            .env("SSL_CERT_FILE", "/dev/null")
            .stdout(File::create(&log)?)
            .stderr(File::create(log.with_file_name("kazoo-errors.txt"))?)
            .spawn()?;
        Ok(Self { child, log })
    }

    /// Waits until each client gets something done. Only then does it know that its session has
    /// lasted.
    fn are_well(&self) -> Result<()> {
        let before = fs::read_to_string(&self.log)?.len();
        let text = wait_for("all clients to work", MAX_WAIT, || {
            let text = fs::read_to_string(&self.log)?;
            let works = |client| text[before..].contains(&format!(" {client} versions "));
            Ok((0..CLIENTS).all(works).then_some(text))
        })?;
        let is_loss = |line: &&str| line.ends_with("expired") || line.ends_with("gone");
        let losses = Vec::from_iter(text.lines().filter(is_loss));
        ensure!(losses.is_empty(), "{losses:?}");
        Ok(())
    }
}

impl Drop for Kazoo {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}
