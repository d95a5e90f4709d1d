//! Short histories of go-zookeeper, each with a fault, which Porcupine checks for linearizability.
//! The program in `e2e/porcupine` records and checks; this module runs the ensembles and injects
//! the faults.
//!
//! - Clients. Each member has a client that only reads, and one that also writes. Two more move
//!   between the members, and break their connection in one of five operations: during a write, or
//!   between a `sync` and its read. Each sends about 25 operations a second. In more than half of
//!   the histories, no writer uses the first leader, because a write that hangs there holds up its
//!   syncs.
//! - Faults. A history has one or two of the random faults, for 0.5 to 7 s. Every fifth deposes the
//!   leader instead: it learns to give a suspended follower extra time, and is then cut off. So the
//!   others often replace it before it notices.
//! - The end. When all members serve again, everything is read through each of them.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use fastrand::Rng;
use serde::Deserialize;

use super::campaign::{self, Fault};
use super::disk::Medium;
use super::lab::{Lab, in_lab};
use super::stage::Stage;
use crate::conditions::Conditions;
use crate::config::Role;
use crate::report::say;
use crate::servers::{Ensemble, Kind, MAX_WAIT, Spec};
use crate::tools;

/// Options of a run.
#[derive(Clone, Debug)]
pub struct Histories {
    /// One history is recorded for each. A seed decides the ensemble, the faults and the requests,
    /// but not the timing.
    pub seeds: Range<u64>,
    /// Number of ensembles that run side by side.
    pub labs: usize,
    /// The conditions under which the servers run.
    pub conditions: Conditions,
    /// A flaw that the checker must find.
    pub control: Option<Control>,
    /// Folder for the histories that do not pass. `None` means a folder in the target folder.
    pub keep: Option<PathBuf>,
}

/// A deliberate flaw, which shows that the checker can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Control {
    /// The clients read without `sync`
    PlainReads,
    /// The leader answers `sync` without asking a quorum
    Mutant,
}

/// Runs the histories. Fails unless all are linearizable, or with a control, unless one is not.
pub fn run(histories: &Histories) -> Result<()> {
    let keep = match &histories.keep {
        Some(dir) => dir.clone(),
        None => tools::work_dir()?.join("histories"),
    };
    fs::create_dir_all(&keep)?;
    histories.conditions.provide()?;
    let run = Run {
        conditions: histories.conditions,
        control: histories.control,
        // There is no network in a lab, so everything is built first.
        recorder: tools::porcupine()?,
        server: match histories.control {
            Some(Control::Mutant) => tools::mutant("SyncAsksNoQuorum")?,
            Some(Control::PlainReads) | None => tools::node()?.to_owned(),
        },
        keep,
        progress: Mutex::new(Progress {
            left: histories.seeds.clone(),
            ..Progress::default()
        }),
    };
    std::thread::scope(|scope| {
        for _ in 0..histories.labs {
            scope.spawn(|| run.ensembles());
        }
    });
    let progress = run.progress();
    say(progress.to_string());
    ensure!(
        progress.failures.is_empty(),
        "{}",
        progress.failures.join("\n")
    );
    match (histories.control, &progress.illegal) {
        (None, _) => ensure!(progress.passed > 0, "no history was recorded"),

        (Some(control), None) => bail!("the checker has not found the control {control:?}"),
        (Some(control), Some(picture)) => say(format!(
            "the control {control:?} is not linearizable, as expected: {}",
            picture.display()
        )),
    }
    Ok(())
}

/// Checks one history of servers that the caller runs, the last of which is an observer. `fault`
/// returns when it is mended, with its description.
pub fn around(
    recorder: &Path,
    servers: &[SocketAddr],
    seed: u64,
    mut fault: impl FnMut() -> Result<String>,
) -> Result<()> {
    let servers = Vec::from_iter(servers.iter().map(ToString::to_string)).join(",");
    for attempt in 1..=ATTEMPTS {
        let name = format!("around-{seed}-{attempt}");
        let keep = tools::work_dir()?.join(&name);
        let mut command = Command::new(recorder);
        command.args([format!("-servers={servers}"), format!("-writers={servers}")]);
        command.args([format!("-seed={seed}"), format!("-root=/{name}")]);
        let mut recorder = Recorder::start(command.arg("-keep").arg(&keep))?;
        std::thread::sleep(CALM);
        recorder.tell("")?;
        let fault = fault()?;
        recorder.tell(&fault)?;
        std::thread::sleep(CALM);
        let Report { verdict, counts } = recorder.finish(|time| {
            std::thread::sleep(time);
            Ok(())
        })?;
        say(format!(
            "history {seed}: {verdict:?}; {} answered; {fault}",
            counts.answered
        ));
        match verdict {
            Verdict::Linearizable => return Ok(()),
            Verdict::Illegal | Verdict::Timeout => bail!("see {}.html", keep.display()),
            Verdict::Thin => {}
        }
    }
    bail!("{ATTEMPTS} attempts proved too little")
}

/// The state that all labs share.
struct Run {
    conditions: Conditions,
    control: Option<Control>,
    recorder: PathBuf,
    server: PathBuf,
    keep: PathBuf,
    progress: Mutex<Progress>,
}

impl Run {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one ensemble after the other, until no seeds are left or the control is found.
    fn ensembles(&self) {
        loop {
            let Some(mut seeds) = self.progress().take_seeds() else {
                return;
            };
            // A failure may leave its ensemble in any state, so the next seed gets a new one.
            while let Err(error) = self.lab(&mut seeds) {
                let failure = match seeds.next() {
                    Some(seed) => format!("history {seed}: {error:#}"),
                    None => format!("after history {}: {error:#}", seeds.end - 1),
                };
                say(&failure);
                self.progress().failures.push(failure);
                if seeds.is_empty() {
                    break;
                }
            }
        }
    }

    /// Plays seeds on one ensemble, and takes those that pass out of `seeds`.
    fn lab(&self, seeds: &mut Range<u64>) -> Result<()> {
        let number = seeds.start / PER_ENSEMBLE;
        let voters = if number % 3 == 2 { 5 } else { 3 };
        let mut spec = Spec::new(Kind::Ours, voters, 1)
            .reconfigurable()
            .under(self.conditions);
        spec = SETTINGS.into_iter().fold(spec, Spec::setting);
        if number % 2 == 1 {
            spec = spec.setting("observerMasterPort=2191");
        }
        in_lab(voters as u32 + 1, DISK, |lab| {
            self.ensemble(lab, spec, seeds)
        })
    }

    fn ensemble(&self, lab: &mut Lab, spec: Spec, seeds: &mut Range<u64>) -> Result<()> {
        let ensemble = Ensemble::start(&spec.at(lab.places()).binary(self.server.clone()))?;
        let mut stage = Stage::without_load(lab, ensemble, Kind::Ours);
        recover(&mut stage)?;
        while !seeds.is_empty() && self.progress().illegal.is_none() {
            self.judge(&mut stage, seeds.start)?;
            seeds.start += 1;
        }
        stage.ensemble.take().map_or(Ok(()), Ensemble::passed)
    }

    /// Records and checks the history of this seed. One that proves too little is recorded again.
    fn judge(&self, stage: &mut Stage<'_>, seed: u64) -> Result<()> {
        for attempt in 1..=ATTEMPTS {
            let name = match self.control {
                Some(control) => format!("{control:?}-{seed}-{attempt}"),
                None => format!("{seed}-{attempt}"),
            };
            let (report, faults) = self.record(stage, seed, &name)?;
            let (
                verdict,
                Counts {
                    answered, unknown, ..
                },
            ) = (report.verdict, report.counts);
            say(format!(
                "history {seed}: {verdict:?}; {answered} answered, {unknown} unknown; {}",
                describe(&faults)
            ));
            let (mut progress, picture) = (self.progress(), self.keep.join(name + ".html"));
            match verdict {
                Verdict::Linearizable => {
                    progress.pass(report.counts, &faults);
                    return Ok(());
                }
                Verdict::Illegal if self.control.is_some() => {
                    progress.illegal = Some(picture);
                    return Ok(());
                }
                Verdict::Illegal => bail!("it is not linearizable: {}", picture.display()),
                Verdict::Timeout => bail!("the checker has timed out: {}", picture.display()),
                Verdict::Thin => progress.thin += 1,
            }
        }
        bail!(
            "{ATTEMPTS} attempts proved too little: {}",
            self.keep.display()
        )
    }

    fn record(&self, stage: &mut Stage<'_>, seed: u64, name: &str) -> Result<(Report, Faults)> {
        let mut random = Rng::with_seed(seed);
        let (leader, deposes) = (stage.leader()?, seed.is_multiple_of(5));
        // A write that hangs at a leader holds up its syncs, and so would hide that they are stale.
        let spared = if deposes || random.bool() { leader } else { 0 };
        let mut command = Command::new(&self.recorder);
        command.arg(format!("-servers={}", addresses(stage, 0)));
        command.arg(format!("-writers={}", addresses(stage, spared)));
        command.args([format!("-seed={seed}"), format!("-root=/{name}")]);
        command.arg("-keep").arg(self.keep.join(name));
        if self.control == Some(Control::PlainReads) {
            command.arg("-plain-reads");
        }
        let mut recorder = Recorder::start(&mut command)?;
        stage.watch(CALM)?;
        recorder.tell("")?;
        let faults = match deposes {
            true => depose(stage, leader)?,
            false => inject(stage, &mut random)?,
        };
        recorder.tell(&describe(&faults))?;
        campaign::heal(stage)?;
        recover(stage)?;
        stage.watch(CALM)?;
        Ok((recorder.finish(|time| stage.watch(time))?, faults))
    }
}

/// The name and the description of each fault of a history.
type Faults = Vec<(String, String)>;

fn describe(faults: &Faults) -> String {
    let lines = faults.iter().map(|(_, line)| line.replace('\n', " "));
    Vec::from_iter(lines).join(" and ")
}

/// The client addresses of all members except one, with commas.
fn addresses(stage: &mut Stage<'_>, except: u32) -> String {
    let servers = stage.servers().servers.iter().filter(|it| it.id != except);
    Vec::from_iter(servers.map(|it| it.address().to_string())).join(",")
}

/// Injects one or two faults of the random campaign, and lets them last. Files are damaged only
/// while nothing else is wrong.
fn inject(stage: &mut Stage<'_>, random: &mut Rng) -> Result<Faults> {
    let is_long = random.u64(..10) == 0;
    let lasts = random.u64(if is_long { 5000..7000 } else { 500..3000 });
    // A reconfig may change nothing, so it is never the only fault.
    let harmless = Fault::HARMLESS[random.usize(..Fault::HARMLESS.len())];
    let chosen = match random.u64(..10) {
        0 => vec![campaign::choose(random, true)],
        1..=2 => vec![Fault::Votes, harmless],
        3..=5 => vec![harmless, campaign::choose(random, false)],
        _ => vec![harmless],
    };
    let mut faults = Vec::new();
    for fault in chosen {
        faults.extend(campaign::begin(stage, random, fault)?.map(|line| (fault.name(), line)));
    }
    stage.watch(Duration::from_millis(lasts))?;
    Ok(faults)
}

/// Lets two servers lead at once. A leader gives extra time to followers that have kept it waiting
/// before. So if it is cut off just then, the others often replace it before it notices.
fn depose(stage: &mut Stage<'_>, leader: u32) -> Result<Faults> {
    let servers = stage.servers().servers.iter();
    let followers = Vec::from_iter(servers.filter(|it| it.role == Role::Voter && it.id != leader));
    let slow = &followers[..followers.len() / 2];
    slow.iter().try_for_each(|server| server.pause())?;
    std::thread::sleep(Duration::from_secs(1));
    slow.iter().try_for_each(|server| server.resume())?;
    stage.watch(Duration::from_millis(100))?;
    // If the links were cut one by one, a forwarded write would arrive that the leader cannot
    // commit.
    stage.lab.network.isolate(leader)?;
    stage.watch(Duration::from_millis(2500))?;
    let line = format!("Depose of server {leader}, the leader");
    Ok(vec![("Depose".to_owned(), line)])
}

/// Waits until all members serve in their first roles.
fn recover(stage: &mut Stage<'_>) -> Result<()> {
    ensure!(stage.wait_well(MAX_WAIT)?, "some members do not serve");
    stage.servers().restore_roles()?;
    ensure!(stage.wait_votes(MAX_WAIT)?, "some voters do not vote");
    Ok(())
}

/// The running program of `e2e/porcupine`. Dropping it kills the program.
struct Recorder {
    child: Child,
    output: BufReader<ChildStdout>,
}

impl Recorder {
    /// Returns when the clients work.
    fn start(command: &mut Command) -> Result<Self> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let output = BufReader::new(child.stdout.take().context("there is no pipe")?);
        let mut recorder = Self { child, output };
        ensure!(
            recorder.line()? == "ready\n",
            "the recorder has failed; see above"
        );
        Ok(recorder)
    }

    fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        Ok(line)
    }

    fn tell(&mut self, line: &str) -> Result<()> {
        let input = self.child.stdin.as_mut().context("there is no pipe")?;
        writeln!(input, "{line}").context("the recorder has failed; see above")
    }

    /// Ends the history. A server may still exit from a fault of its disk, so the caller can keep
    /// `watch`.
    fn finish(mut self, mut watch: impl FnMut(Duration) -> Result<()>) -> Result<Report> {
        drop(self.child.stdin.take());
        while self.child.try_wait()?.is_none() {
            watch(Duration::from_millis(20))?;
        }
        ensure!(
            self.child.wait()?.success(),
            "the recorder has failed; see above"
        );
        Ok(serde_json::from_str(&self.line()?)?)
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

#[derive(Deserialize)]
struct Report {
    verdict: Verdict,
    #[serde(flatten)]
    counts: Counts,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Verdict {
    Linearizable,
    Illegal,
    Timeout,
    /// It is linearizable, but has too few answers, or lacks a kind of operation, or one during the
    /// fault.
    Thin,
}

/// Numbers of operations.
#[derive(Clone, Copy, Default, Deserialize)]
struct Counts {
    answered: usize,
    unknown: usize,
    during_fault: usize,
    reads: usize,
    observer_reads: usize,
    moved_reads: usize,
}

/// The seeds that are left, and the sums of the histories that have passed.
#[derive(Default)]
struct Progress {
    left: Range<u64>,
    failures: Vec<String>,
    /// Porcupine's picture of a history in which it has found the control. That ends the run.
    illegal: Option<PathBuf>,
    passed: usize,
    thin: usize,
    counts: Counts,
    faults: BTreeMap<String, usize>,
}

impl Progress {
    /// Takes the seeds for one ensemble.
    fn take_seeds(&mut self) -> Option<Range<u64>> {
        let end = (self.left.start + 1).next_multiple_of(PER_ENSEMBLE);
        let seeds = self.left.start..end.min(self.left.end);
        self.left.start = seeds.end;
        (self.illegal.is_none() && !seeds.is_empty()).then_some(seeds)
    }

    fn pass(&mut self, counts: Counts, faults: &Faults) {
        self.passed += 1;
        self.counts.answered += counts.answered;
        self.counts.unknown += counts.unknown;
        self.counts.during_fault += counts.during_fault;
        self.counts.reads += counts.reads;
        self.counts.observer_reads += counts.observer_reads;
        self.counts.moved_reads += counts.moved_reads;
        for (name, _) in faults {
            *self.faults.entry(name.clone()).or_default() += 1;
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (counts, faults) = (self.counts, self.faults.values().sum::<usize>());
        write!(
            f,
            "{} histories are linearizable, and {} were repeated as too thin. {} operations were answered, {} have an unknown \
             outcome, {} overlap a fault. {} reads, {} through the observer, {} across a reconnect. {faults} faults: {:?}",
            self.passed,
            self.thin,
            counts.answered,
            counts.unknown,
            counts.during_fault,
            counts.reads,
            counts.observer_reads,
            counts.moved_reads,
            self.faults
        )
    }
}

/// Number of seeds in a row that share an ensemble.
const PER_ENSEMBLE: u64 = 10;
/// Number of times that a seed may give a history that proves too little.
const ATTEMPTS: u32 = 3;
/// Time without faults at the start and at the end of a history.
const CALM: Duration = Duration::from_millis(400);
/// It is small, so that filling it costs little.
const DISK: Medium = Medium::Memory {
    mib: 32,
    memory_mib: 48,
};
/// With these, a full disk is soon noticed, and snapshots are taken during faults.
const SETTINGS: [&str; 3] = [
    "preAllocSize=16",
    "snapCount=500",
    "autopurge.purgeInterval=30s",
];
