//! The judge of leader changes: it counts them and finds their causes.
//!
//! A new epoch is a change. Our own steps and the leader's fate give its cause, and the members'
//! reasons where those show nothing. Members elect faster than the kubelet reports, so a silent
//! leader may have crashed or may be cut off. Such a change stays undecided for a few seconds,
//! because a count cannot be taken back.
//!
//! An election may use up several epochs. So they count as one change if the operator was watching,
//! and one by one if it was not.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use zoo::answers::Loss;

use self::Cause::{Crash, Drain, Move, Partition, Pressure, Restart, Scaling, Unknown};
use self::Expectation::{Certain, Likely};
use super::Now;
use super::conditions::halt;
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::leader_changes::{Cause, LeaderChange, LeaderChanges};
use crate::membership::ServerId;
use crate::observed::{Disruption, Instance, Observed, TroubleKind, epoch};
use crate::plan::{Plan, Step};
use crate::wanted::valid_spec::ValidSpec;

/// Tells if this process has watched an ensemble without a break since it last saw a leader. A new
/// one has not.
#[derive(Clone, Copy, Debug, Default)]
pub struct LastPass {
    /// The last pass; `None` from a break until a pass sees a leader.
    kept_at: Option<Now>,
}

impl LastPass {
    /// For members that cannot have run before `now`.
    pub fn since(now: Now) -> Self {
        Self { kept_at: Some(now) }
    }

    /// True if leaders may have come and gone unseen.
    pub fn is_broken(self, now: Now) -> bool {
        self.kept_at.is_none_or(|at| seconds(at, now) > BREAK_S)
    }

    /// Notes a pass whose status was published.
    pub fn note(&mut self, status: &ZooKeeperEnsembleStatus, now: Now) {
        let is_kept = status.leader.is_some() || !self.is_broken(now);
        self.kept_at = is_kept.then_some(now);
    }
}

/// The leader changes up to this pass.
pub(super) fn leader_changes(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    previous: &ZooKeeperEnsembleStatus,
    now: Now,
) -> LeaderChanges {
    let cx = View {
        observed,
        plan,
        previous,
        now,
    };
    let mut changes = previous.leader_changes.clone();
    let now_epoch = observed.leader_zxid().map(|zxid| epoch(zxid) as i64);
    let Some(epoch) = now_epoch.or(previous.epoch) else {
        return changes;
    };
    if let Some(change) = changes.undecided.take() {
        decide(&cx, &mut changes, Likely(change.cause), change);
    }
    let (old_epoch, old_leader) = (previous.epoch.unwrap_or(epoch), changes.last_leader);
    let mut expected = Expectation::read(&changes, old_epoch).after(cx.fate(old_leader));
    if expected == NOTHING && cx.fate(cx.partner(old_leader)) == Fate::Evicted {
        expected = Certain(Drain);
    }
    if epoch > old_epoch {
        note_change(&cx, &mut changes, expected, old_epoch, epoch);
        expected = NOTHING;
    }
    if let Some(leader) = observed.leader() {
        (changes.last_leader, changes.leaderless_since) = (Some(leader.0), None);
        expected = cx.expect(leader, expected);
    } else {
        changes.leaderless_since.get_or_insert(MicroTime(now));
    }
    // The pods of a deleted ensemble of this name may still be ending.
    let is_inherited = previous.epoch.is_none() && observed.claims_of.is_some();
    if is_inherited || halt(spec, observed, plan).is_some() {
        expected = Certain(Restart);
    }
    expected.write(&mut changes, epoch);
    changes
}

/// The cause that the end of an epoch will get.
#[derive(Clone, Copy, PartialEq)]
enum Expectation {
    /// The leader's fate can still show another. A budget may refuse our restart, and a silent
    /// leader may have crashed.
    Likely(Cause),
    /// The cause was seen. It outlasts the pod that showed it.
    Certain(Cause),
}

/// The state of a leader, or of a former one, in one pass.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Serves,
    /// It answers, but does not serve yet, or the kubelet has more to report.
    Recovers,
    BadDisk,
    Silent,
    /// Its process has ended in a way that none of our steps causes.
    Crashed,
    Stopped,
    Deleted,
    Evicted,
    /// The kubelet or the scheduler needed its room.
    Displaced,
}

impl Expectation {
    /// The table of expectation and fate. The first row that fits counts.
    fn after(self, fate: Fate) -> Self {
        match (self, fate) {
            (Certain(Restart | Scaling | Drain), _) => self,
            (Likely(Restart), Fate::Stopped | Fate::Deleted | Fate::Evicted) => Certain(Restart),
            (_, Fate::Displaced) => Certain(Pressure),
            (Likely(_) | Certain(Unknown), Fate::Evicted) => Certain(Drain),
            (Likely(_), Fate::Crashed | Fate::Stopped) => Certain(Crash),
            (Likely(_), Fate::Deleted) => Certain(Unknown),
            (NOTHING, Fate::Silent) => Likely(Partition),
            (Likely(_), Fate::Serves | Fate::Recovers | Fate::BadDisk | Fate::Silent) => self,
            (Certain(_), _) => self,
        }
    }

    fn cause(self) -> Cause {
        let (Likely(cause) | Certain(cause)) = self;
        cause
    }

    fn read(changes: &LeaderChanges, epoch: i64) -> Self {
        let is_planned = changes.expected_after_epoch == Some(epoch);
        let planned = is_planned.then_some(changes.expected_cause.unwrap_or(Restart));
        match planned.or(changes.suspected_cause) {
            None => NOTHING,
            Some(Restart) if changes.stopped_in_epoch != Some(epoch) => Likely(Restart),
            Some(cause @ (Move | Partition)) => Likely(cause),
            Some(cause) => Certain(cause),
        }
    }

    fn write(self, changes: &mut LeaderChanges, epoch: i64) {
        let cause = (self != NOTHING).then_some(self.cause());
        changes.suspected_cause = cause.filter(|it| !it.is_planned());
        changes.expected_cause = cause.filter(|it| it.is_planned());
        changes.expected_after_epoch = changes.expected_cause.and(Some(epoch));
        if matches!(self, Certain(Restart | Drain | Unknown)) {
            changes.stopped_in_epoch = Some(epoch);
        }
    }
}

/// The view of one pass.
struct View<'a> {
    observed: &'a Observed,
    plan: &'a Plan,
    previous: &'a ZooKeeperEnsembleStatus,
    now: Now,
}

impl View<'_> {
    fn fate(&self, id: Option<u32>) -> Fate {
        let member = id.and_then(|id| self.observed.members.get(&ServerId(id)));
        let before = self.previous.members.iter().find(|it| Some(it.id) == id);
        let (Some(member), Some(before)) = (member, before) else {
            return Fate::Deleted;
        };
        let is_deleted = member.pod.uid != before.pod_uid || member.instance == Instance::Stopping;
        let has_crashed = member.instance == Instance::Failed
            || before.restarts.is_some_and(|it| member.pod.restarts > it)
            || member.trouble.as_ref().map(|it| it.kind) == Some(TroubleKind::Crash);
        match (member.disruption, &member.answer) {
            (Some(Disruption::Eviction), _) => Fate::Evicted,
            (Some(Disruption::Pressure), _) => Fate::Displaced,
            (Some(Disruption::NodeLost), _) => Fate::Silent,
            _ if is_deleted => Fate::Deleted,
            _ if has_crashed => Fate::Crashed,
            _ if member.instance == Instance::Stopped => Fate::Stopped,
            (None, None) => Fate::Silent,
            (None, Some(answer)) if answer.disk_blocked => Fate::BadDisk,
            _ if member.serves() && member.pod.ready != Some(false) => Fate::Serves,
            _ => Fate::Recovers,
        }
    }

    /// The other one of two voters. The leader has no quorum without it.
    fn partner(&self, leader: Option<u32>) -> Option<u32> {
        let known = self.observed.committed.as_ref();
        let voters = known.or(self.observed.remembered.as_ref())?.voters();
        let mut others = voters.map(|id| id.0).filter(|id| Some(*id) != leader);
        others.next().filter(|_| others.next().is_none())
    }

    /// The expectation for a leader that serves. It has survived its failures, and at rest also our
    /// steps.
    fn expect(&self, leader: ServerId, so_far: Expectation) -> Expectation {
        let is_needed = |id: ServerId| id == leader || Some(id.0) == self.partner(Some(leader.0));
        match (&self.plan.next, self.fate(Some(leader.0))) {
            (Some(Step::Restart { id }), _) if is_needed(*id) => Likely(Restart),
            (Some(Step::MoveLeader { .. }), _) => Likely(Move),
            (Some(step), _) if step.disturbs(leader) => Certain(Scaling),
            (_, fate @ (Fate::Evicted | Fate::Displaced | Fate::Silent)) => so_far.after(fate),
            _ if so_far.cause().is_planned() && !self.plan.at_rest() => so_far,
            _ => NOTHING,
        }
    }

    /// The last leader that each member has lost.
    fn losses(&self) -> impl Iterator<Item = Loss> {
        let members = self.observed.members.values();
        members.filter_map(|member| member.answer.as_ref()?.loss)
    }
}

/// Notes that a new epoch has a leader. If others have led in between, only the first change has
/// the expected cause.
fn note_change(
    cx: &View<'_>,
    changes: &mut LeaderChanges,
    expected: Expectation,
    old_epoch: i64,
    epoch: i64,
) {
    if let Some(overtaken) = changes.undecided.take() {
        record(cx, changes, overtaken);
    }
    let since = changes.leaderless_since.as_ref();
    let mut first = LeaderChange {
        time: MicroTime(cx.now),
        old_epoch,
        epoch,
        old_leader: changes.last_leader,
        new_leader: cx.observed.leader().map(|id| id.0),
        cause: expected.cause(),
        count: 1,
        leaderless_ms: since.map(|it| (cx.now.as_millisecond() - it.0.as_millisecond()).max(0)),
    };
    // A drain may take the operator and the leader together. The change that it has just seen
    // coming is still one.
    let written = cx.previous.observed_at.as_ref();
    let is_fresh = written.is_some_and(|at| seconds(at.0, cx.now) <= HAND_OVER_S);
    // A new history skips epochs.
    let mut recovery = cx.observed.recovery.record.iter();
    let skips = recovery.any(|it| (old_epoch..epoch).contains(&it.above_epoch));
    let by_epoch = cx.observed.unwatched && !skips && !(first.cause.is_planned() && is_fresh);
    let between = old_epoch + 1..epoch;
    let is_missed = |it: &Loss| between.contains(&it.epoch) && Some(it.leader) != first.old_leader;
    let (middle, leader, count) = match cx.losses().filter(is_missed).max_by_key(|it| it.epoch) {
        _ if by_epoch && !between.is_empty() => (between.start, None, epoch - between.start),
        Some(missed) if first.cause.is_planned() => (missed.epoch, Some(missed.leader), 1),
        _ => return decide(cx, changes, expected, first),
    };
    first.leaderless_ms = None;
    let rest = LeaderChange {
        old_epoch: middle,
        old_leader: leader,
        cause: Unknown,
        count,
        ..first.clone()
    };
    (first.epoch, first.new_leader) = (middle, leader);
    record(cx, changes, first);
    record(cx, changes, rest);
}

/// Counts a change if the old leader's fate is known by now, or is not worth waiting for.
fn decide(cx: &View<'_>, changes: &mut LeaderChanges, expected: Expectation, change: LeaderChange) {
    let fate = cx.fate(change.old_leader);
    // After our own step, the old leader's pod would look like one that was drained or deleted.
    let next = cx.plan.next.as_ref().zip(change.old_leader);
    let is_next = next.is_some_and(|(step, id)| step.disturbs(ServerId(id)));
    let cause = match (expected.after(fate), fate) {
        (Certain(cause), _) | (Likely(cause), Fate::Serves) => cause,
        (Likely(cause @ (Restart | Move)), Fate::Recovers | Fate::BadDisk) => cause,
        (_, Fate::BadDisk) => Unknown,
        (NOTHING, _) if is_next => Unknown,
        _ if is_next || seconds(change.time.0, cx.now) >= DECIDE_S => Partition,
        (Likely(cause), _) => {
            changes.undecided = Some(LeaderChange { cause, ..change });
            return;
        }
    };
    record(cx, changes, LeaderChange { cause, ..change });
}

/// Counts a change. One member's word is enough for a handover, but only to the very next epoch:
/// its leader may have crashed.
fn record(cx: &View<'_>, changes: &mut LeaderChanges, mut change: LeaderChange) {
    let explains = |it: Loss| it.is_handover && it.epoch == change.old_epoch;
    if change.cause == Unknown && change.epoch == change.old_epoch + 1 && cx.losses().any(explains)
    {
        change.cause = Restart;
    }
    let count = changes.count(change.cause) + change.count;
    changes.causes.insert(change.cause.name().into(), count);
    if change.cause.is_planned() {
        changes.planned += change.count;
    } else {
        changes.unplanned += change.count;
    }
    changes.history.push(change);
    let excess = changes.history.len().saturating_sub(HISTORY_MAX);
    changes.history.drain(..excess);
}

fn seconds(since: Now, now: Now) -> i64 {
    now.as_second().saturating_sub(since.as_second())
}

/// Nothing has happened to the leader.
const NOTHING: Expectation = Likely(Unknown);
const HISTORY_MAX: usize = 10;
/// A longer time between two passes is a break. At rest they are five seconds apart.
const BREAK_S: i64 = 15;
/// How long the kubelet may take to report a crash.
const DECIDE_S: i64 = 5;
/// How old the status of a busy ensemble may be when another operator has taken over.
const HAND_OVER_S: i64 = 90;
