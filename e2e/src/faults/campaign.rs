//! Random faults for a given time. The seed decides which ones. Whatever they are, no acknowledged
//! write may be lost and no promise broken. When all faults are over, all members must serve again
//! within a time limit.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::damage::Damage;
use super::disk::Medium;
use super::lab::in_lab;
use super::network::CLIENTS;
use super::row::load_average;
use super::stage::{Setting, Stage};
use super::verdict::Verdict;
use crate::check::SUPER_DIGEST;
use crate::conditions::Conditions;
use crate::config::Role;
use crate::report::say;
use crate::servers::Kind;
use crate::tools;
use fastrand::Rng;

/// Timeout for all members to serve again after a fault.
const RECOVERY: Duration = Duration::from_secs(90);
/// Interval between two progress messages.
const PROGRESS: Duration = Duration::from_secs(60);

/// Options of a campaign.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// Which servers to test.
    pub kind: Kind,
    /// Number of voters: 3 or 5. With `None`, the seed decides. There is always one observer in
    /// addition.
    pub voters: Option<usize>,
    /// The conditions under which the servers run.
    pub conditions: Conditions,
    /// Duration of the campaign.
    pub time: Duration,
    /// Seed for all random decisions. The machine's timing is still different each time.
    pub seed: u64,
    /// Folder for the log of the faults, and for the servers' files after a failure. `None` means a
    /// folder in the target folder.
    pub keep: Option<PathBuf>,
}

/// A fault of one member, or between members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Kill,
    KillAll,
    Pause,
    PowerCut,
    CutOff,
    CutPair,
    Deaf,
    Unheard,
    CutFromClients,
    SlowLink,
    FullDisk,
    FrozenDisk,
    SlowDisk,
    /// A `reconfig` that gives votes to some members and takes them from others.
    Votes,
    BrokenDisk,
    Damage(Damage),
}

impl Fault {
    /// Faults that leave all files intact.
    pub(super) const HARMLESS: [Self; 13] = [
        Self::Kill,
        Self::KillAll,
        Self::Pause,
        Self::PowerCut,
        Self::CutOff,
        Self::CutPair,
        Self::Deaf,
        Self::Unheard,
        Self::CutFromClients,
        Self::SlowLink,
        Self::FullDisk,
        Self::FrozenDisk,
        Self::SlowDisk,
    ];

    /// The fault's name in the log and in the counts.
    pub(super) fn name(self) -> String {
        match self {
            Self::Damage(damage) => format!("damage {damage:?}"),
            other => format!("{other:?}"),
        }
    }
}

/// Runs a campaign. Returns true if every promise was kept.
pub fn run(campaign: &Campaign) -> Result<bool> {
    let mut random = Rng::with_seed(campaign.seed);
    let voters = campaign.voters.unwrap_or(3 + 2 * random.usize(..2));
    let dir = match &campaign.keep {
        Some(dir) => dir.clone(),
        None => tools::work_dir()?.join(format!("random-{:?}-{}", campaign.kind, campaign.seed)),
    };
    fs::create_dir_all(&dir)?;
    let path = dir.join("faults.log");
    let mut log = Log {
        file: File::create(&path)?,
        start: Instant::now(),
        counts: BTreeMap::new(),
    };
    log.line(&format!(
        "{:?}, {voters} voters and an observer, seed {}, {} s",
        campaign.kind,
        campaign.seed,
        campaign.time.as_secs()
    ))?;
    let (mib, memory_mib, purge) = match campaign.kind {
        Kind::Ours => (192, 256, "autopurge.purgeInterval=30s"),
        // Apache's shortest interval is an hour, so there is no purging and the disk is larger.
        Kind::Apache => (512, 640, "autopurge.purgeInterval=0"),
    };
    let settings = [
        "preAllocSize=256",
        "snapCount=3000",
        purge,
        "reconfigEnabled=true",
        SUPER_DIGEST,
    ];
    let setting = Setting {
        kind: campaign.kind,
        voters,
        observers: 1,
        settings: settings.map(str::to_owned).to_vec(),
        conditions: campaign.conditions,
        first: Vec::new(),
        write_pace: Duration::from_millis(100),
        record_pace: Duration::from_millis(20),
        seed: campaign.seed,
    };
    let medium = Medium::Memory { mib, memory_mib };
    campaign.kind.provide()?;
    campaign.conditions.provide()?;
    let verdict = in_lab(voters as u32 + 1, medium, |lab| {
        let mut stage = Stage::start(lab, &setting)?;
        let converged = rounds(&mut stage, &mut random, campaign.time, &mut log)?;
        let (mut verdict, files) = stage.end()?;
        if !converged {
            verdict
                .violations
                .push("the ensemble did not recover".to_owned());
        }
        conclude(&verdict, &files, &dir, &mut log)?;
        Ok(verdict)
    })?;
    say(format!("the log of the faults is {}", path.display()));
    Ok(verdict.offence().is_none())
}

/// Log of the faults, with the time of each one.
struct Log {
    file: File,
    start: Instant,
    counts: BTreeMap<String, usize>,
}

impl Log {
    fn line(&mut self, text: &str) -> Result<()> {
        let line = format!("{:9.3} s  {text}", self.start.elapsed().as_secs_f64());
        say(&line);
        writeln!(self.file, "{line}")?;
        Ok(())
    }
}

/// Injects faults until the time is over. Returns false if the ensemble does not recover from one.
fn rounds(stage: &mut Stage<'_>, random: &mut Rng, time: Duration, log: &mut Log) -> Result<bool> {
    let start = Instant::now();
    let mut reported_at = start;
    while start.elapsed() < time {
        // Files are damaged only while all other members are intact and up to date, and never
        // together with other faults.
        let hurts = random.u64(..6) == 0;
        if hurts && !recover(stage, log)? {
            return Ok(false);
        }
        let count = if hurts { 1 } else { 1 + random.usize(..2) };
        for _ in 0..count {
            let fault = choose(random, hurts);
            if let Some(line) = begin(stage, random, fault)? {
                *log.counts.entry(fault.name()).or_default() += 1;
                log.line(&line)?;
            }
        }
        let lasts = Duration::from_millis(500 + random.u64(..8000));
        stage.watch(lasts)?;
        log.line(&format!("healed after {:.1} s", lasts.as_secs_f64()))?;
        heal(stage)?;
        let calm = hurts || random.u64(..2) == 0;
        if calm && !recover(stage, log)? {
            return Ok(false);
        }
        stage.watch(Duration::from_millis(random.u64(..2000)))?;
        for (id, (times, how)) in stage.take_ends() {
            log.line(&format!("server {id} exited, {times} times: {how}"))?;
        }
        if reported_at.elapsed() > PROGRESS {
            reported_at = Instant::now();
            let (events, batches) = stage.progress();
            let faults: usize = log.counts.values().sum();
            let load = load_average();
            log.line(&format!(
                "so far: {faults} faults, {batches} batches of writes, {events} events in the history; load average {load}"
            ))?;
        }
    }
    heal(stage)?;
    recover(stage, log)
}

/// Chooses a fault that damages files if `hurts`, and otherwise one that does not.
pub(super) fn choose(random: &mut Rng, hurts: bool) -> Fault {
    if !hurts {
        if random.u64(..4) == 0 {
            return Fault::Votes;
        }
        return Fault::HARMLESS[random.usize(..Fault::HARMLESS.len())];
    }
    match random.usize(..(Damage::ALL.len() + 2)) {
        place if place < Damage::ALL.len() => Fault::Damage(Damage::ALL[place]),
        _ => Fault::BrokenDisk,
    }
}

/// Ends all faults, and starts or resumes all servers.
pub(super) fn heal(stage: &mut Stage<'_>) -> Result<()> {
    stage.heal()?;
    for server in &mut stage.servers().servers {
        if server.pid().is_none() {
            server.start()?;
        } else {
            server.resume()?;
        }
    }
    Ok(())
}

fn recover(stage: &mut Stage<'_>, log: &mut Log) -> Result<bool> {
    stage.heal()?;
    match stage.recover(RECOVERY)? {
        Some(took) => {
            log.line(&format!(
                "all members serve after {:.1} s",
                took.as_secs_f64()
            ))?;
            stage.servers().restore_roles()?;
            let all_vote = stage.wait_votes(RECOVERY)?;
            if !all_vote {
                log.line(&format!(
                    "some voters do not vote after {} s",
                    RECOVERY.as_secs()
                ))?;
            }
            Ok(all_vote)
        }
        None => {
            log.line(&format!(
                "some members do not serve after {} s",
                RECOVERY.as_secs()
            ))?;
            Ok(false)
        }
    }
}

/// Injects a fault into a random member, and describes it. Returns `None` if that member's disk has
/// a fault already.
pub(super) fn begin(
    stage: &mut Stage<'_>,
    random: &mut Rng,
    fault: Fault,
) -> Result<Option<String>> {
    let members = stage.servers().servers.len();
    // The leader is chosen as often as all other members together.
    let leader = stage.servers().leader();
    let any = random.usize(..members) as u32 + 1;
    let id = match leader {
        Some(leader) if random.u64(..2) == 0 => leader,
        _ => any,
    };
    let others = stage.others(id);
    let other = others[random.usize(..others.len())];
    let of_disk = matches!(
        fault,
        Fault::FullDisk | Fault::FrozenDisk | Fault::SlowDisk | Fault::BrokenDisk
    );
    if of_disk && stage.lab.disk(id).is_troubled() {
        return Ok(None);
    }
    let led = if leader == Some(id) {
        ", the leader"
    } else {
        ""
    };
    let mut detail = String::new();
    if fault == Fault::CutPair {
        detail = format!(" from server {other}");
    }
    match fault {
        Fault::Damage(damage) => {
            kill(stage, id)?;
            let data = stage.servers().server(id).data_dir();
            match damage.strike(&data) {
                Ok(done) => detail = format!(": {done}"),
                // There may be no snapshot yet.
                Err(error) => detail = format!(", but there was nothing to damage: {error:#}"),
            }
            stage.servers().server(id).start()?;
        }
        Fault::Votes => detail = change_votes(stage, random, id),
        other_fault => strike(stage, other_fault, id, other, &others)?,
    }
    Ok(Some(format!(
        "{} of server {id}{led}{detail}",
        fault.name()
    )))
}

fn kill(stage: &mut Stage<'_>, id: u32) -> Result<()> {
    if stage.servers().server(id).pid().is_some() {
        stage.servers().server(id).kill()?;
    }
    stage.leave_down(id);
    Ok(())
}

fn strike(stage: &mut Stage<'_>, fault: Fault, id: u32, other: u32, others: &[u32]) -> Result<()> {
    let (stall, work) = (Duration::from_millis(300), Duration::from_millis(150));
    match fault {
        Fault::Kill => return kill_thawed(stage, id),
        Fault::KillAll => {
            for member in others.iter().chain([&id]) {
                kill_thawed(stage, *member)?;
            }
        }
        Fault::Pause => {
            if stage.servers().server(id).pid().is_some() {
                stage.servers().server(id).pause()?;
            }
        }
        Fault::PowerCut => {
            stage.lab.network.unplug(id)?;
            kill_thawed(stage, id)?;
        }
        Fault::CutPair => stage.lab.network.cut(id, other)?,
        Fault::CutFromClients => stage.lab.network.cut(id, CLIENTS)?,
        Fault::CutOff => {
            for other in others {
                stage.lab.network.cut(id, *other)?;
            }
        }
        Fault::Deaf => {
            for other in others {
                stage.lab.network.cut_one_way(*other, id)?;
            }
        }
        Fault::Unheard => {
            for other in others {
                stage.lab.network.cut_one_way(id, *other)?;
            }
        }
        Fault::SlowLink => stage.lab.network.slow(id, 256)?,
        Fault::FullDisk => stage.lab.disk(id).fill()?,
        Fault::FrozenDisk => stage.lab.disk(id).freeze()?,
        Fault::SlowDisk => stage.lab.disk(id).stutter(stall, work)?,
        Fault::BrokenDisk => stage.lab.disk(id).break_writes()?,
        Fault::Damage(_) | Fault::Votes => {}
    }
    Ok(())
}

/// Requests new roles for one to three members, whatever other faults there are, and describes the
/// outcome. No member is removed from the ensemble, because it could not be started again without a
/// person.
fn change_votes(stage: &mut Stage<'_>, random: &mut Rng, through: u32) -> String {
    let members = stage.servers().servers.len();
    let changed: BTreeMap<u32, Option<Role>> = (0..=random.usize(..3))
        .map(|_| {
            let role = [Role::Voter, Role::Observer][random.usize(..2)];
            (random.usize(..members) as u32 + 1, Some(role))
        })
        .collect();
    let roles: Vec<_> = changed.into_iter().collect();
    let outcome = stage.servers().try_reconfigure(through, &roles);
    format!(": {roles:?}: {outcome}")
}

/// Repairs the disk and then kills the member. A process that waits for a frozen disk cannot be
/// killed.
fn kill_thawed(stage: &mut Stage<'_>, id: u32) -> Result<()> {
    stage.lab.disk(id).mend()?;
    kill(stage, id)
}

fn conclude(verdict: &Verdict, files: &Path, dir: &Path, log: &mut Log) -> Result<()> {
    for note in &verdict.notes {
        log.line(note)?;
    }
    let counts: Vec<String> = log
        .counts
        .iter()
        .map(|(name, count)| format!("{name} {count}"))
        .collect();
    let faults: usize = log.counts.values().sum();
    log.line(&format!("{faults} faults: {}", counts.join(", ")))?;
    log.line(&format!(
        "{} writes acknowledged, {} with unknown outcome, {} lost; history: {:?}",
        verdict.acknowledged,
        verdict.unknown,
        verdict.lost.len(),
        verdict.history
    ))?;
    match verdict.offence() {
        None => {
            log.line("every promise was kept")?;
            fs::remove_dir_all(files)?;
        }
        Some(offence) => {
            log.line(&format!("BROKEN: {offence}"))?;
            let to = dir.join("servers");
            let moved = to.exists() || fs::rename(files, &to).is_err();
            let at = if moved { files } else { &to };
            log.line(&format!(
                "the servers' logs and the history are in {}",
                at.display()
            ))?;
        }
    }
    log.file
        .sync_all()
        .context("cannot save the log of the faults")
}
