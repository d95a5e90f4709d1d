//! Checks what the clients of an ensemble saw against ZooKeeper's promises, in linear time apart
//! from sorting.
//!
//! A history is a list of [`Event`]s in the order in which one observer recorded them. It records a
//! request before it is sent, and an answer after it has arrived. Every answer of a server carries
//! a zxid: a write's own, or for a read the last one that the server had applied. So the order of
//! all writes is known. Only the place of a write without an answer must be guessed: it may take
//! effect at any later time, at most once, or never.
//!
//! The caller must ensure that every path is absent at the beginning, that every value is written
//! only once, and that only the sessions of the history write to its paths.

mod event;
mod paths;
mod sessions;
mod watches;

pub use event::{Call, Change, Done, Event, NodeState, Refusal, Reply};

use std::collections::BTreeMap;
use std::fmt;

/// A promise to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A write that begins after another one was acknowledged comes after it, and no two writes
    /// have the same zxid.
    LinearizableWrites,
    /// A session's requests are answered, and its writes done, in the order in which it sent them.
    SessionOrder,
    /// A session never sees an older state than before, on whichever server.
    MonotonicReads,
    /// A client gets a watch event before it can see the change.
    WatchFirst,
    /// An ephemeral node is gone once its session has ended.
    EphemeralOutlives,
    /// An ephemeral node exists as long as its session, unless somebody deletes it.
    EphemeralEarly,
    /// A write is done at most once, and not at all if it was refused.
    AtMostOnce,
    /// An acknowledged write lasts until it is overwritten.
    NothingLost,
    /// Answers agree with the writes before them: in values, versions and refusals.
    RightAnswer,
}

/// A broken promise, with the fewest events that prove it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The promise.
    pub rule: Rule,
    /// An explanation for people.
    pub why: String,
    /// The positions of the events in the history, ascending.
    pub events: Vec<usize>,
}

impl Violation {
    /// The events that prove the violation.
    pub fn shortest<'a>(&'a self, history: &'a [Event]) -> impl Iterator<Item = &'a Event> {
        self.events.iter().filter_map(|at| history.get(*at))
    }

    /// A report for people: the promise and the events, one per line.
    #[must_use]
    pub fn report(&self, history: &[Event]) -> String {
        let mut text = format!("{:?}: {}\n", self.rule, self.why);
        for at in &self.events {
            if let Some(event) = history.get(*at) {
                text.push_str(&format!("  {at:>8} {event:?}\n"));
            }
        }
        text
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?}: {} (events {:?})",
            self.rule, self.why, self.events
        )
    }
}

/// Counts over a history without violations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Writes that were acknowledged.
    pub writes: usize,
    /// Writes whose outcome is unknown.
    pub unknown: usize,
    /// Reads that were answered.
    pub reads: usize,
    /// Watch events.
    pub fired: usize,
}

/// Checks a history. If there are several violations, returns the one with the fewest events.
pub fn check(history: &[Event]) -> Result<Summary, Violation> {
    let (summary, mut violations) = check_all(history);
    violations.sort_by_key(|violation| (violation.events.len(), violation.events.last().copied()));
    match violations.into_iter().next() {
        None => Ok(summary),
        Some(first) => Err(first),
    }
}

/// Checks a history and returns all violations found.
#[must_use]
pub fn check_all(history: &[Event]) -> (Summary, Vec<Violation>) {
    let ops = Op::collect(history);
    let mut found = Found::default();
    sessions::check(history, &ops, &mut found);
    let changes = paths::check(history, &ops, &mut found);
    watches::check(history, &ops, &changes, &mut found);
    let mut summary = Summary::default();
    for op in ops.values() {
        match (op.is_write(), &op.answer) {
            (true, Some(_)) => summary.writes += 1,
            (true, None) => summary.unknown += 1,
            (false, Some(_)) => summary.reads += 1,
            (false, None) => {}
        }
    }
    summary.fired = history
        .iter()
        .filter(|event| matches!(event, Event::Fired { .. }))
        .count();
    (summary, found.violations)
}

/// One request with its answer.
#[derive(Debug)]
struct Op<'a> {
    session: i64,
    call: &'a Call,
    invoked: usize,
    answer: Option<Answer<'a>>,
}

#[derive(Clone, Copy, Debug)]
struct Answer<'a> {
    at: usize,
    zxid: i64,
    result: &'a Result<Reply, Refusal>,
}

impl<'a> Op<'a> {
    fn collect(history: &'a [Event]) -> BTreeMap<u64, Self> {
        let mut ops = BTreeMap::new();
        for (at, event) in history.iter().enumerate() {
            match event {
                Event::Invoke { op, session, call } => {
                    let entry = Op {
                        session: *session,
                        call,
                        invoked: at,
                        answer: None,
                    };
                    ops.insert(*op, entry);
                }
                Event::Return { op, zxid, result } => {
                    if let Some(op) = ops.get_mut(op) {
                        let zxid = *zxid;
                        op.answer = Some(Answer { at, zxid, result });
                    }
                }
                _ => {}
            }
        }
        ops
    }

    fn is_write(&self) -> bool {
        matches!(self.call, Call::Write(_) | Call::Close)
    }

    /// The positions of its events in the history.
    fn places(&self) -> impl Iterator<Item = usize> {
        [Some(self.invoked), self.answer.map(|answer| answer.at)]
            .into_iter()
            .flatten()
    }
}

#[derive(Default)]
struct Found {
    violations: Vec<Violation>,
}

impl Found {
    fn add(&mut self, rule: Rule, why: String, events: impl IntoIterator<Item = usize>) {
        let mut events: Vec<usize> = events.into_iter().collect();
        events.sort_unstable();
        events.dedup();
        self.violations.push(Violation { rule, why, events });
    }
}
