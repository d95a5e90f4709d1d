//! Checks each path by itself: in the order of the zxids, every known fact must be possible after
//! the facts before it.

use std::collections::BTreeMap;

use crate::{Call, Change, Done, Event, Found, NodeState, Op, Refusal, Reply, Rule};

/// The known changes of each path: the zxid, and the position of the event that proves it.
pub(crate) struct Changes<'a>(BTreeMap<&'a str, Vec<(i64, usize)>>);

impl Changes<'_> {
    pub(crate) fn first_after(&self, path: &str, zxid: i64) -> Option<(i64, usize)> {
        let changes = self.0.get(path)?;
        let after = changes.partition_point(|(at, _)| *at <= zxid);
        changes.get(after).copied()
    }
}

/// A fact about a path that the history proves.
#[derive(Clone, Copy)]
enum Fact {
    Created { value: u64, owner: i64 },
    Set { value: u64, version: i32 },
    Deleted,
    Seen(NodeState),
    Absent,
    Exists,
    OtherVersion(i32),
}

/// The order of facts: by zxid, then reads after writes, then by position within a write.
type Moment = (i64, bool, usize);

#[derive(Clone, Copy)]
enum State {
    Absent {
        since: i64,
    },
    /// The node exists, but nothing else is known about it.
    Unclear,
    Node(Node),
}

#[derive(Clone, Copy)]
struct Node {
    state: NodeState,
    /// True if its creation and its owner are known.
    has_origin: bool,
}

/// Numbers of changes with unknown outcomes that can still explain something.
#[derive(Clone, Copy, Default)]
struct Pool {
    creates: usize,
    sets: usize,
    deletes: usize,
}

impl Node {
    /// True if it may disappear without being deleted, because its session has ended.
    fn may_go_by_itself(&self) -> bool {
        !self.has_origin || self.state.owner != 0
    }
}

struct Check<'a, 'b> {
    ops: &'b BTreeMap<u64, Op<'a>>,
    found: &'b mut Found,
    pools: BTreeMap<&'a str, Pool>,
    /// The request that wrote each value.
    writers: BTreeMap<u64, u64>,
    /// Where a write with an unknown outcome was seen: its zxid, and the request that read it.
    pinned: BTreeMap<u64, (i64, u64)>,
    /// The zxid from which a session's nodes must be gone, and the request that proves it.
    gone_by: BTreeMap<i64, (i64, u64)>,
    /// The zxid at which a session's node was gone though nobody had deleted it, the request that
    /// proves it, and the last request that showed the node.
    vanished: BTreeMap<i64, (i64, u64, u64)>,
    /// The last zxid at which a session's node was seen, and the request that showed it.
    last_seen: BTreeMap<i64, (i64, u64)>,
    changes: Changes<'a>,
}

pub(crate) fn check<'a>(
    history: &'a [Event],
    ops: &BTreeMap<u64, Op<'a>>,
    found: &mut Found,
) -> Changes<'a> {
    let mut check = Check {
        ops,
        found,
        pools: BTreeMap::new(),
        writers: BTreeMap::new(),
        pinned: BTreeMap::new(),
        gone_by: ends(history, ops),
        vanished: BTreeMap::new(),
        last_seen: BTreeMap::new(),
        changes: Changes(BTreeMap::new()),
    };
    let mut facts: BTreeMap<&'a str, Vec<(Moment, Fact, u64)>> = BTreeMap::new();
    for (id, op) in ops {
        check.note_writer(*id, op);
        collect_facts(*id, op, &mut facts);
    }
    for (path, mut facts) in facts {
        facts.sort_by_key(|(moment, _, id)| (*moment, *id));
        check.path(path, &facts);
    }
    check.nothing_outlives(history);
    check.nothing_went_early(history);
    check.changes
}

/// For each ended session, the zxid from which its nodes must be gone: that of its own
/// `closeSession`, or of any write that began after the client was told.
fn ends(history: &[Event], ops: &BTreeMap<u64, Op<'_>>) -> BTreeMap<i64, (i64, u64)> {
    let mut ends = BTreeMap::new();
    let mut first_write: Option<(i64, u64)> = None;
    for event in history.iter().rev() {
        match event {
            Event::Invoke { op: id, .. } => {
                let op = &ops[id];
                let Some(answer) = op.answer.filter(|_| op.is_write()) else {
                    continue;
                };
                if first_write.is_none_or(|(zxid, _)| answer.zxid < zxid) {
                    first_write = Some((answer.zxid, *id));
                }
                if *op.call == Call::Close && answer.result.is_ok() {
                    ends.insert(op.session, (answer.zxid, *id));
                }
            }
            Event::Expired { session } => {
                if let Some(write) = first_write {
                    ends.entry(*session).or_insert(write);
                }
            }
            _ => {}
        }
    }
    ends
}

fn collect_facts<'a>(
    id: u64,
    op: &Op<'a>,
    facts: &mut BTreeMap<&'a str, Vec<(Moment, Fact, u64)>>,
) {
    let Some(answer) = op.answer else { return };
    let zxid = answer.zxid;
    let mut add = |path: &'a str, moment, fact| {
        facts.entry(path).or_default().push((moment, fact, id));
    };
    match (op.call, answer.result) {
        (Call::Get { path, .. }, Ok(Reply::Node(node))) => {
            add(path, (zxid, true, 0), Fact::Seen(*node));
        }
        (Call::Get { path, .. }, Ok(Reply::Absent)) => add(path, (zxid, true, 0), Fact::Absent),
        (Call::Write(changes), Ok(Reply::Written(done))) => {
            for (place, (change, done)) in changes.iter().zip(done).enumerate() {
                let (path, fact) = match (change, done) {
                    (
                        Change::Create {
                            value, ephemeral, ..
                        },
                        Done::Created(path),
                    ) => {
                        let owner = if *ephemeral { op.session } else { 0 };
                        let value = *value;
                        (path, Fact::Created { value, owner })
                    }
                    (Change::Set { path, value, .. }, Done::Set(version)) => {
                        let (value, version) = (*value, *version);
                        (path, Fact::Set { value, version })
                    }
                    (Change::Delete { path, .. }, Done::Deleted) => (path, Fact::Deleted),
                    _ => continue,
                };
                add(path, (zxid, false, place), fact);
            }
        }
        (Call::Write(changes), Err(refusal)) => {
            // If there are several changes, it is not known which one was refused.
            let [change] = &changes[..] else { return };
            let (path, fact) = match (change, refusal) {
                (
                    Change::Create {
                        path, sequential, ..
                    },
                    Refusal::NodeExists,
                ) if !sequential => (path, Fact::Exists),
                (Change::Set { path, .. } | Change::Delete { path, .. }, Refusal::NoNode) => {
                    (path, Fact::Absent)
                }
                (
                    Change::Set { path, version, .. } | Change::Delete { path, version },
                    Refusal::BadVersion,
                ) => (path, Fact::OtherVersion(version.unwrap_or(-1))),
                _ => return,
            };
            add(path, (zxid, false, 0), fact);
        }
        _ => {}
    }
}

/// The path of a sequential node without its number.
fn without_number(path: &str) -> Option<&str> {
    let at = path.len().checked_sub(10)?;
    let digits = path.get(at..)?;
    digits
        .bytes()
        .all(|b| b.is_ascii_digit())
        .then(|| &path[..at])
}

impl<'a> Check<'a, '_> {
    fn note_writer(&mut self, id: u64, op: &Op<'a>) {
        let Call::Write(changes) = op.call else {
            return;
        };
        for change in changes {
            let (path, value) = match change {
                Change::Create { path, value, .. } | Change::Set { path, value, .. } => {
                    (path, Some(*value))
                }
                Change::Delete { path, .. } => (path, None),
            };
            self.writers.extend(value.map(|value| (value, id)));
            if op.answer.is_none() {
                let pool = self.pools.entry(path).or_default();
                match change {
                    Change::Create { .. } => pool.creates += 1,
                    Change::Set { .. } => pool.sets += 1,
                    Change::Delete { .. } => pool.deletes += 1,
                }
            }
        }
    }

    fn add(&mut self, rule: Rule, why: String, ops: &[u64]) {
        let places = ops.iter().flat_map(|id| self.ops[id].places());
        self.found.add(rule, why, places);
    }

    /// The number of values for a path with unknown outcomes. They are not used up, because a later
    /// read may show where one of them belongs.
    fn unknown_sets(&self, path: &str) -> usize {
        self.pools.get(path).map_or(0, |pool| pool.sets)
    }

    /// True if there is a creation of this path with an unknown outcome.
    fn maybe_created(&self, path: &str) -> bool {
        let names = [Some(path), without_number(path)].into_iter().flatten();
        let mut pools = names.filter_map(|name| self.pools.get(name));
        pools.any(|pool| pool.creates > 0)
    }

    /// Returns true if a deletion with an unknown outcome can explain that a node is gone, and uses
    /// it up.
    fn deleted_unknown(&mut self, path: &str) -> bool {
        let pool = self.pools.get_mut(path).filter(|pool| pool.deletes > 0);
        pool.map(|pool| pool.deletes -= 1).is_some()
    }

    fn path(&mut self, path: &'a str, facts: &[(Moment, Fact, u64)]) {
        let mut state = State::Absent { since: 0 };
        let mut by = None;
        for ((zxid, ..), fact, id) in facts {
            let last: Vec<u64> = [Some(*id), by].into_iter().flatten().collect();
            state = self.follow(path, state, *zxid, *fact, &last);
            by = Some(*id);
            let is_change = matches!(
                fact,
                Fact::Created { .. } | Fact::Set { .. } | Fact::Deleted
            );
            if is_change && let Some(answer) = self.ops[id].answer {
                self.changed(path, *zxid, answer.at);
            }
        }
        // A write that was only seen later may belong before known ones.
        if let Some(changes) = self.changes.0.get_mut(path) {
            changes.sort_unstable();
            changes.dedup_by_key(|(zxid, _)| *zxid);
        }
    }

    fn changed(&mut self, path: &'a str, zxid: i64, at: usize) {
        self.changes.0.entry(path).or_default().push((zxid, at));
    }

    /// Returns the state after a fact. `ops` are the requests that prove the fact and the state
    /// before it.
    fn follow(&mut self, path: &'a str, state: State, zxid: i64, fact: Fact, ops: &[u64]) -> State {
        match fact {
            Fact::Created { value, owner } => {
                self.must_be_absent(path, state, zxid, ops);
                State::Node(Node {
                    state: NodeState {
                        value,
                        version: 0,
                        czxid: zxid,
                        mzxid: zxid,
                        owner,
                    },
                    has_origin: true,
                })
            }
            Fact::Set { value, version } => {
                self.must_reach(path, state, version, None, zxid, ops);
                let (before, has_origin) = match state {
                    // It may have been deleted and created again since it was seen.
                    State::Node(node) => (node.state, node.has_origin && !self.maybe_created(path)),
                    _ => (NO_NODE, false),
                };
                let state = NodeState {
                    value,
                    version,
                    mzxid: zxid,
                    ..before
                };
                State::Node(Node { state, has_origin })
            }
            Fact::Deleted => {
                self.must_be_there(path, state, ops);
                State::Absent { since: zxid }
            }
            Fact::Seen(node) => {
                self.seen(path, state, zxid, node, ops);
                State::Node(Node {
                    state: node,
                    has_origin: true,
                })
            }
            Fact::Absent => {
                self.must_be_absent(path, state, zxid, ops);
                State::Absent { since: zxid }
            }
            Fact::Exists => {
                self.must_be_there(path, state, ops);
                match state {
                    State::Absent { .. } => State::Unclear,
                    other => other,
                }
            }
            Fact::OtherVersion(version) => {
                if let State::Node(node) = state
                    && node.state.version == version
                    && self.unknown_sets(path) == 0
                    && self.pools.get(path).is_none_or(|pool| pool.deletes == 0)
                    && !(self.maybe_created(path) && node.may_go_by_itself())
                {
                    let why = format!(
                        "{path} had version {version}, but a request for that version was refused"
                    );
                    self.add(Rule::RightAnswer, why, ops);
                }
                state
            }
        }
    }

    fn must_be_absent(&mut self, path: &str, state: State, zxid: i64, ops: &[u64]) {
        let owner = match state {
            State::Absent { .. } => return,
            State::Unclear => None,
            State::Node(node) => node.has_origin.then_some(node.state.owner),
        };
        match owner {
            Some(0) if self.deleted_unknown(path) => {}
            Some(0) => {
                let why = format!("{path} is gone at {zxid:#x}, but nobody deleted it");
                self.add(Rule::NothingLost, why, ops);
            }
            // It was deleted with its session, or by a deletion with an unknown outcome.
            Some(owner) if self.pools.get(path).is_none_or(|pool| pool.deletes == 0) => {
                let evidence = (zxid, ops[0], ops.last().copied().unwrap_or(ops[0]));
                let vanished = self.vanished.entry(owner).or_insert(evidence);
                *vanished = (*vanished).min(evidence);
            }
            _ => {}
        }
    }

    fn must_be_there(&mut self, path: &str, state: State, ops: &[u64]) {
        if matches!(state, State::Absent { .. }) && !self.maybe_created(path) {
            let why = format!("{path} exists, but nobody created it");
            self.add(Rule::RightAnswer, why, ops);
        }
    }

    /// Checks that one more change can bring the node to this version.
    fn must_reach(
        &mut self,
        path: &str,
        state: State,
        version: i32,
        czxid: Option<i64>,
        zxid: i64,
        ops: &[u64],
    ) {
        let State::Node(node) = state else {
            return self.must_be_there(path, state, ops);
        };
        let same = czxid.is_none_or(|czxid| !node.has_origin || czxid == node.state.czxid);
        let missing = i64::from(version) - i64::from(node.state.version) - 1;
        if same && missing == 0 {
            return;
        }
        if same
            && let Ok(missing) = usize::try_from(missing)
            && missing <= self.unknown_sets(path)
        {
            return;
        }
        // Otherwise it must have been deleted and created again.
        if self.maybe_created(path) {
            return self.must_be_absent(path, state, zxid, ops);
        }
        let before = node.state.version;
        let why = format!("{path} has version {version} at {zxid:#x}, after version {before}");
        self.add(Rule::RightAnswer, why, ops);
    }

    fn seen(&mut self, path: &'a str, before: State, zxid: i64, node: NodeState, ops: &[u64]) {
        if node.owner != 0 {
            let seen = self.last_seen.entry(node.owner).or_default();
            *seen = (*seen).max((zxid, ops[0]));
        }
        match before {
            State::Node(known) if known.state.mzxid == node.mzxid => {
                let mut expected = known.state;
                if !known.has_origin {
                    (expected.czxid, expected.owner) = (node.czxid, node.owner);
                }
                if expected != node {
                    let why = format!("{path} is {node:?}, but must be {expected:?}");
                    self.add(Rule::RightAnswer, why, ops);
                }
            }
            State::Node(known) if known.state.mzxid > node.mzxid => {
                let newer = known.state.mzxid;
                let why = format!(
                    "{path} at {zxid:#x} shows the write at {:#x}, not the later one at {newer:#x}",
                    node.mzxid
                );
                self.add(Rule::NothingLost, why, ops);
            }
            State::Absent { since } if node.mzxid <= since && since > 0 => {
                let why = format!("{path} exists at {zxid:#x}, but was absent at {since:#x}");
                self.add(Rule::NothingLost, why, ops);
            }
            _ => self.pin(path, before, zxid, node, ops),
        }
    }

    /// Handles a read that shows a write with an unknown outcome.
    fn pin(&mut self, path: &'a str, before: State, zxid: i64, node: NodeState, ops: &[u64]) {
        let reader = ops[0];
        let Some(writer) = self.writers.get(&node.value).copied() else {
            let why = format!("{path} has the value {}, which nobody wrote", node.value);
            return self.add(Rule::RightAnswer, why, &[reader]);
        };
        let op = &self.ops[&writer];
        let read_at = self.ops[&reader].answer.map_or(0, |answer| answer.at);
        if op.invoked > read_at {
            let why = format!("{path} has a value before it was written");
            return self.add(Rule::RightAnswer, why, &[reader, writer]);
        }
        if let Some(answer) = op.answer {
            let why = if answer.result.is_ok() {
                format!(
                    "written at {:#x}, and again at {:#x}",
                    answer.zxid, node.mzxid
                )
            } else {
                format!("{path} shows a write that was refused")
            };
            return self.add(Rule::AtMostOnce, why, &[reader, writer]);
        }
        let first = *self
            .pinned
            .entry(node.value)
            .or_insert((node.mzxid, reader));
        if first.0 != node.mzxid {
            let why = format!("written at {:#x}, and again at {:#x}", first.0, node.mzxid);
            return self.add(Rule::AtMostOnce, why, &[first.1, reader, writer]);
        }
        self.changed(path, node.mzxid, read_at);
        let is_create = node.czxid == node.mzxid;
        if is_create {
            self.must_be_absent(path, before, node.mzxid, ops);
        } else {
            let czxid = Some(node.czxid);
            self.must_reach(path, before, node.version, czxid, zxid, ops);
        }
    }

    /// Checks that no node was seen after its session had ended.
    fn nothing_outlives(&mut self, history: &[Event]) {
        let mut expiries = BTreeMap::new();
        for (at, event) in history.iter().enumerate() {
            if let Event::Expired { session } = event {
                expiries.insert(*session, at);
            }
        }
        for (session, (seen, reader)) in std::mem::take(&mut self.last_seen) {
            let vanished = self.vanished.get(&session).map(|v| (v.0, v.1));
            let known = self.gone_by.get(&session).copied();
            let end = known.into_iter().chain(vanished).min();
            if let Some((gone, by)) = end
                && gone <= seen
                && by != reader
            {
                let why = format!(
                    "a node of session {session:#x} exists at {seen:#x}, but the session had ended by {gone:#x}"
                );
                let expiry = expiries.get(&session).copied();
                let ops = [reader, by].map(|id| &self.ops[&id]);
                let places = ops.into_iter().flat_map(Op::places).chain(expiry);
                self.found.add(Rule::EphemeralOutlives, why, places);
            }
        }
    }

    /// Checks that no node was gone while its session was still alive.
    fn nothing_went_early(&mut self, history: &[Event]) {
        let mut alive: BTreeMap<i64, (i64, u64)> = BTreeMap::new();
        for (id, op) in self.ops.iter().filter(|(_, op)| op.is_write()) {
            if let Some(answer) = op.answer.filter(|answer| answer.result.is_ok()) {
                let alive = alive.entry(op.session).or_default();
                *alive = (*alive).max((answer.zxid, *id));
            }
        }
        let mut connected = BTreeMap::new();
        for (at, event) in history.iter().enumerate() {
            if let Event::Connected { session } = event {
                connected.insert(*session, at);
            }
        }
        for (session, (gone, by, made)) in std::mem::take(&mut self.vanished) {
            let seen_at = self.ops[&by].answer.map_or(0, |answer| answer.at);
            let wrote = alive.get(&session).filter(|(zxid, _)| *zxid > gone);
            let mut proof: Vec<usize> = wrote
                .map(|(_, id)| &self.ops[id])
                .into_iter()
                .flat_map(Op::places)
                .collect();
            if proof.is_empty() {
                proof.extend(connected.get(&session).filter(|at| **at > seen_at));
            }
            if !proof.is_empty() {
                let why = format!(
                    "a node of session {session:#x} is gone at {gone:#x}, but the session is alive"
                );
                let ops = [by, made].map(|id| &self.ops[&id]);
                let places = ops.into_iter().flat_map(Op::places).chain(proof);
                self.found.add(Rule::EphemeralEarly, why, places);
            }
        }
    }
}

const NO_NODE: NodeState = NodeState {
    value: 0,
    version: 0,
    czxid: 0,
    mzxid: 0,
    owner: 0,
};
