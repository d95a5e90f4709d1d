//! The result of a run with faults: gaps, acknowledged and lost writes, and the violations that the
//! history checker has found.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use node_history::Event;

use super::recorder::{Recorded, answered};
use crate::ack::{self, Log};
use crate::check;

/// Timeout for the members' trees to become equal. Abandoned sessions expire in this time, and
/// their nodes are deleted.
const SETTLE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(500);

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    /// The longest time without any acknowledged write.
    pub write_gap: Duration,
    /// The longest time without any answered read.
    pub read_gap: Duration,
    /// The longest time that a single reader got no answer.
    pub client_gap: Duration,
    /// Number of acknowledged writes.
    pub acknowledged: usize,
    /// Number of writes whose answer was lost.
    pub unknown: usize,
    /// Acknowledged writes that are missing at the end.
    pub lost: Vec<String>,
    /// All other broken promises, including those found by the history checker.
    pub violations: Vec<String>,
    /// Counts of the events in the history.
    pub history: node_history::Summary,
    /// Notes on what happened.
    pub notes: Vec<String>,
}

impl Verdict {
    pub(super) fn judge(
        &mut self,
        logs: &[Log],
        recorded: &Recorded,
        serving: &[SocketAddr],
    ) -> Result<()> {
        (self.acknowledged, self.unknown) = ack::totals(logs);
        if serving.is_empty() {
            self.violations
                .push("no member serves, so the data cannot be checked".to_owned());
        } else {
            self.judge_trees(logs, serving)?;
        }
        let (summary, violations) = node_history::check_all(&recorded.history);
        self.history = summary;
        if !violations.is_empty() {
            let count = violations.len();
            let shortest = violations
                .iter()
                .min_by_key(|violation| violation.events.len());
            let report = shortest.map(|violation| violation.report(&recorded.history));
            self.violations.push(format!(
                "{count} violations in the history; the shortest: {}",
                report.unwrap_or_default()
            ));
        }
        if !answered(&recorded.history) {
            self.violations
                .push("the history contains no answers".to_owned());
        }
        if !recorded.odd.is_empty() {
            self.notes.push(format!("error codes: {:?}", recorded.odd));
        }
        Ok(())
    }

    fn judge_trees(&mut self, logs: &[Log], serving: &[SocketAddr]) -> Result<()> {
        let start = Instant::now();
        let tree = loop {
            // Reading large trees can take longer than the timeout, and sessions may expire between
            // one tree and the next.
            let has_settled = start.elapsed() > SETTLE;
            match check::equal_trees(serving) {
                Ok(tree) => break tree,
                Err(error) if has_settled => {
                    self.violations.push(format!("{error:#}"));
                    let (first, _) = serving.split_first().expect("at least one member serves");
                    match check::tree(*first) {
                        Ok(tree) => break tree,
                        Err(error) => {
                            self.violations.push(format!("{error:#}"));
                            return Ok(());
                        }
                    }
                }
                Err(_) => std::thread::sleep(POLL),
            }
        };
        self.lost = ack::lost(logs, &tree);
        if self.lost.is_empty()
            && let Err(error) = ack::check(logs, &tree)
        {
            self.violations.push(format!("{error:#}"));
        }
        Ok(())
    }

    /// All broken promises and the first lost writes as text, or `None` if there are none.
    #[must_use]
    pub fn offence(&self) -> Option<String> {
        let mut text = self.violations.join("\n");
        for lost in self.lost.iter().take(20) {
            text.push_str(&format!("\nlost: {lost}"));
        }
        (!text.is_empty()).then_some(text)
    }
}

/// Writes a history to a file, with one event per line.
pub(super) fn write_history(path: &Path, history: &[Event]) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for (at, event) in history.iter().enumerate() {
        writeln!(file, "{at} {event:?}")?;
    }
    file.flush()?;
    Ok(())
}
