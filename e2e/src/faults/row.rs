//! A row of the fault table: its settings, how it is played, and its outcome.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::disk::Medium;
use super::lab::in_lab;
use super::stage::{Setting, Stage};
use super::verdict::Verdict;
use crate::conditions::Conditions;
use crate::servers::Kind;

/// Timeout for the ensemble to recover after the fault.
const RECOVERY: Duration = Duration::from_secs(60);

/// A fault, and the ensemble in which it is played.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// Name of the row.
    pub name: &'static str,
    /// Description of the fault for people.
    pub about: &'static str,
    /// Number of voters, unless the caller wants another one.
    pub voters: usize,
    /// True if the row also makes sense with another number of voters.
    pub any_size: bool,
    /// Number of observers.
    pub observers: usize,
    /// Storage behind the members' disks.
    pub medium: Medium,
    /// Additional lines for every `zoo.cfg`.
    pub settings: &'static [&'static str],
    /// Memory limit of each member, in MiB, unless the conditions have one.
    pub memory: Option<u32>,
    /// Members to start first.
    pub first: &'static [u32],
    /// Injects the fault.
    pub play: fn(&mut Stage<'_>) -> Result<()>,
}

/// Outcome of playing a row once.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Outcome {
    /// The row's name.
    pub row: String,
    /// `ours` or `apache`.
    pub servers: String,
    /// Number of voters.
    pub voters: usize,
    /// The longest time without an acknowledged write since the fault began.
    pub write_gap_ms: u64,
    /// The longest time without an answered read since the fault began.
    pub read_gap_ms: u64,
    /// The longest time that a single reader got no answer.
    pub client_gap_ms: u64,
    /// Number of times that a leader was elected, even if it was the same one again.
    #[serde(default)]
    pub leader_changes: i64,
    /// Number of acknowledged writes.
    pub acknowledged: usize,
    /// Number of acknowledged writes that are missing at the end.
    pub lost: usize,
    /// Number of writes whose answer was lost.
    pub unknown: usize,
    /// Time until all members served again without human help, or `None` if they did not.
    pub recovered_ms: Option<u64>,
    /// Number of answers that the history checker has seen, to writes and reads.
    pub history_answers: usize,
    /// All other broken promises.
    pub violations: Vec<String>,
    /// Notes on what happened.
    pub what: String,
    /// The machine's load average over the last minute.
    pub load_average: String,
}

impl Outcome {
    /// True if every promise was kept.
    #[must_use]
    pub fn kept(&self) -> bool {
        self.lost == 0 && self.violations.is_empty()
    }
}

/// Folder for the logs and histories of all runs. With `None`, they are kept only if a promise was
/// broken.
pub type Keep<'a> = Option<&'a Path>;

/// Plays a row once.
pub fn play(
    row: &Row,
    kind: Kind,
    voters: Option<usize>,
    conditions: Conditions,
    seed: u64,
    keep: Keep<'_>,
) -> Result<Outcome> {
    let voters = voters.filter(|_| row.any_size).unwrap_or(row.voters);
    let setting = Setting {
        kind,
        voters,
        observers: row.observers,
        settings: row.settings.iter().map(|line| (*line).to_owned()).collect(),
        conditions: Conditions {
            memory_mib: conditions.memory_mib.or(row.memory),
            ..conditions
        },
        first: row.first.to_vec(),
        write_pace: Duration::from_millis(10),
        record_pace: Duration::from_millis(10),
        seed,
    };
    let members = (voters + row.observers) as u32;
    kind.provide()?;
    conditions.provide()?;
    let (verdict, recovered, leader_changes, dir) = in_lab(members, row.medium, |lab| {
        let mut stage = Stage::start(lab, &setting)?;
        stage.watch(Duration::from_secs(2))?;
        let epoch = stage.epoch();
        (row.play)(&mut stage)?;
        stage.heal()?;
        let recovered = stage.recover(RECOVERY)?;
        let leader_changes = stage.epoch() - epoch;
        let (verdict, dir) = stage.end()?;
        Ok((verdict, recovered, leader_changes, dir))
    })
    .with_context(|| format!("{} with {kind:?}", row.name))?;
    let mut outcome = Outcome {
        leader_changes,
        ..outcome(row, kind, voters, &verdict, recovered)
    };
    put_away(&dir, row, kind, &mut outcome, keep)?;
    Ok(outcome)
}

fn outcome(
    row: &Row,
    kind: Kind,
    voters: usize,
    verdict: &Verdict,
    recovered: Option<Duration>,
) -> Outcome {
    let ms = |duration: Duration| duration.as_millis() as u64;
    Outcome {
        row: row.name.to_owned(),
        servers: match kind {
            Kind::Ours => "ours".to_owned(),
            Kind::Apache => "apache".to_owned(),
        },
        voters,
        write_gap_ms: ms(verdict.write_gap),
        read_gap_ms: ms(verdict.read_gap),
        client_gap_ms: ms(verdict.client_gap),
        leader_changes: 0,
        acknowledged: verdict.acknowledged,
        lost: verdict.lost.len(),
        unknown: verdict.unknown,
        recovered_ms: recovered.map(ms),
        history_answers: verdict.history.writes + verdict.history.reads,
        violations: verdict.violations.clone(),
        what: verdict.notes.join("; "),
        load_average: load_average(),
    }
}

/// Moves the servers' files to `keep`. With `None`, deletes them unless a promise was broken.
fn put_away(
    dir: &Path,
    row: &Row,
    kind: Kind,
    outcome: &mut Outcome,
    keep: Keep<'_>,
) -> Result<()> {
    let Some(keep) = keep else {
        if outcome.kept() {
            fs::remove_dir_all(dir)?;
        } else {
            outcome
                .what
                .push_str(&format!("; files kept in {}", dir.display()));
        }
        return Ok(());
    };
    let name = format!("{}-{kind:?}", row.name).to_lowercase();
    let free = (1..).map(|number| keep.join(format!("{name}-{number}")));
    let to: PathBuf = free
        .into_iter()
        .find(|to| !to.exists())
        .context("there is no free folder name")?;
    fs::create_dir_all(keep)?;
    if fs::rename(dir, &to).is_err() {
        // The folder is on another file system.
        crate::tools::run(std::process::Command::new("cp").arg("-r").arg(dir).arg(&to))?;
        fs::remove_dir_all(dir)?;
    }
    Ok(())
}

/// The machine's load average over the last minute. It is part of the result, because other
/// programs influence the gaps.
#[must_use]
pub fn load_average() -> String {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().unwrap_or_default().to_owned()
}
