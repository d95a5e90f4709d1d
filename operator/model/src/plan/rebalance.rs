//! Decides which members let how many clients go, for the operator and for `zke rebalance`.
//!
//! Nobody can send a client to a certain member: it takes the next host of its list, or the pod
//! that a Service picks. So in each round every member lets go of what it has beyond its share, and
//! some of those land well. No member goes below its share, so the spread never swings back.
//!
//! A client with a list may have to pass all full members. After a rolling restart most do, since
//! they have just left the empty one. So a *batch* begins with the oldest connections, and then
//! moves the newest, which are the same clients, once for each full member. Those that are left
//! cannot get there, and the next batch tries others. Batches that do not help end the attempt.
//!
//! This is no [`Step`](super::Step): it follows when the plan is at rest, and the ensemble stays
//! ready meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use super::{Mode, Plan};
use crate::crd::rebalance::{KeepOff, RebalanceState, RebalanceStatus};
use crate::membership::{Role, ServerId};
use crate::observed::{Member, Observed};
use crate::wanted::desired::hash_of;
use crate::wanted::valid_spec::ValidSpec;

/// A member that takes clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Host {
    /// Its server id.
    pub id: ServerId,
    /// Its role.
    pub role: Role,
    /// True if it is the leader.
    pub leads: bool,
    /// Its clients.
    pub sessions: u64,
}

/// The order to each member. Empty if there is nothing to do now.
pub type Round = BTreeMap<ServerId, Shed>;

/// The clients that one member lets go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shed {
    /// Their number.
    pub count: i32,
    /// True for the newest connections, false for the oldest.
    pub newest: bool,
}

/// The time from one round to the next count. A member releases for up to three seconds, and a
/// library rests for up to two.
pub const SETTLE: Duration = Duration::from_secs(5);

/// Keeps the operator's record, and returns the round that is due. `trouble` is the error of the
/// last pass.
pub fn follow(
    spec: &ValidSpec,
    observed: &Observed,
    plan: &Plan,
    record: &mut Option<RebalanceStatus>,
    trouble: Option<&str>,
    now: Timestamp,
) -> Round {
    let Some(wanted) = spec.rebalance else {
        *record = None;
        return Round::new();
    };
    let is_normal = Mode::of(spec, observed) == Mode::Normal && !spec.paused;
    if !(is_normal && plan.at_rest() && observed.is_whole()) {
        return Round::new();
    }
    let occasion = occasion(observed, wanted.keep_off);
    record.take_if(|it| it.occasion != occasion);
    let record = record.get_or_insert_with(|| RebalanceStatus {
        message: "about to count the clients".into(),
        occasion,
        at: Some(Time(now)),
        ..RebalanceStatus::default()
    });
    if record.state != RebalanceState::Moving {
        return Round::new();
    }
    if let Some(trouble) = trouble.filter(|_| record.rounds > 0) {
        record.error = Some(trouble.into());
    }
    let is_recent = |at: &Time| now.duration_since(at.0).unsigned_abs() < SETTLE;
    if record.at.as_ref().is_some_and(is_recent) {
        return Round::new();
    }
    let Some(hosts) = hosts(observed) else {
        (record.state, record.message) = (RebalanceState::GaveUp, CANNOT_SHED.into());
        return Round::new();
    };
    record.at = Some(Time(now));
    next_round(record, &hosts, wanted.keep_off)
}

/// Judges the last round by where the clients are now, and returns the next one, unless the
/// `record` says that it is over.
pub fn next_round(
    record: &mut RebalanceStatus,
    hosts: &[Host],
    keep_off: Option<KeepOff>,
) -> Round {
    let shares = shares(hosts, keep_off);
    let pairs = || hosts.iter().map(|it| (it, shares[&it.id]));
    if pairs().all(|(host, share)| is_near(host.sessions, share)) {
        let (rounds, reconnects) = (record.rounds, record.reconnects);
        (record.state, record.error) = (RebalanceState::Balanced, None);
        record.message = format!("balanced (rounds: {rounds}, reconnects: {reconnects})");
        return Round::new();
    }
    let excess = pairs().map(|(host, share)| (host.id, host.sessions.saturating_sub(share)));
    let misplaced = excess.clone().map(|(_, count)| count).sum::<u64>() as i64;
    let full = pairs().filter(|(host, share)| host.sessions >= *share);
    let error = record.error.take();
    if record.rounds == 0 {
        record.misplaced = misplaced;
    } else if record.batch_rounds >= full.count() as i64
        && !end_batch(record, misplaced, hosts.len() as i64)
    {
        let why = error.as_deref().unwrap_or(COME_BACK);
        record.state = RebalanceState::GaveUp;
        record.message = format!("gave up with {misplaced} of the clients still to move: {why}");
        return Round::new();
    }
    let newest = record.batch_rounds > 0;
    record.rounds += 1;
    record.batch_rounds += 1;
    record.reconnects += misplaced;
    record.message = format!("round {}: moving {misplaced} of the clients", record.rounds);
    let shed = |(id, count): (ServerId, u64)| {
        let count = i32::try_from(count).unwrap_or(i32::MAX);
        (count > 0).then_some((id, Shed { count, newest }))
    };
    excess.filter_map(shed).collect()
}

/// Judges a batch by the clients that are still misplaced. Returns true if another is worth its
/// reconnects.
fn end_batch(record: &mut RebalanceStatus, misplaced: i64, members: i64) -> bool {
    let rounds = std::mem::take(&mut record.batch_rounds);
    // At worst one member has room, and one client in `members` finds it. A quarter of that counts
    // as help.
    let has_helped = (record.misplaced - misplaced) * 4 * members >= record.misplaced;
    record.wasted = match has_helped {
        true => 0,
        // Few clients may just be unlucky, so they get a second batch.
        false => record.wasted + (rounds * misplaced).max(4 * members),
    };
    record.misplaced = record.misplaced.min(misplaced);
    record.wasted < 8 * members
}

/// The number of clients that each member should have. Those that do not divide evenly stay on the
/// fullest members.
pub fn shares(hosts: &[Host], keep_off: Option<KeepOff>) -> BTreeMap<ServerId, u64> {
    let is_spared = |host: &Host| match keep_off {
        None => false,
        Some(KeepOff::Leader) => host.leads,
        Some(KeepOff::Voters) => host.role == Role::Voter,
    };
    let has_others = !hosts.iter().all(is_spared);
    let mut takers = Vec::from_iter(hosts.iter().filter(|it| !(has_others && is_spared(it))));
    takers.sort_by_key(|it| std::cmp::Reverse(it.sessions));
    let total: u64 = hosts.iter().map(|it| it.sessions).sum();
    let count = takers.len() as u64;
    let share =
        |(it, rank): (&&Host, u64)| (it.id, total / count + u64::from(rank < total % count));
    let none = hosts.iter().map(|it| (it.id, 0));
    none.chain(takers.iter().zip(0..).map(share)).collect()
}

/// True within a tenth of the share, or within two clients unless the share is none. An empty
/// member relieves nobody, however small its share is.
fn is_near(sessions: u64, share: u64) -> bool {
    (sessions > 0 || share == 0) && sessions.abs_diff(share) <= (share / 10).max(share.min(2))
}

/// Changes with scaling, with each new process, and with the leader if clients are kept off it.
/// Clients that come and go do not change it.
fn occasion(observed: &Observed, keep_off: Option<KeepOff>) -> String {
    let life = |(id, it): (ServerId, &Member)| {
        // A pod can get another template while it runs, as by a resize. A plain process has nothing
        // else to tell it from the last.
        let instance = it.pod.uid.as_ref().or(it.template_hash.as_ref()).cloned();
        (id.0, instance, it.pod.restarts)
    };
    let lives = Vec::from_iter(serving(observed).map(life));
    let leader = observed.leader().map(|id| id.0);
    let spared = leader.filter(|_| keep_off == Some(KeepOff::Leader));
    hash_of(&(lives, keep_off, spared))
}

/// The observers without a client, if there are at least two clients for each member. Fewer are no
/// load worth a word.
pub(crate) fn idle_observers(observed: &Observed) -> Vec<ServerId> {
    let hosts = hosts(observed).unwrap_or_default();
    let on_voters: u64 = hosts
        .iter()
        .filter(|it| it.role == Role::Voter)
        .map(|it| it.sessions)
        .sum();
    let is_busy = on_voters >= 2 * hosts.len() as u64;
    hosts
        .iter()
        .filter(|it| is_busy && it.role == Role::Observer && it.sessions == 0)
        .map(|it| it.id)
        .collect()
}

/// `None` if a member does not report its clients.
fn hosts(observed: &Observed) -> Option<Vec<Host>> {
    let mut all = Vec::new();
    for (id, member) in serving(observed) {
        let sessions = member.answer.as_ref()?.usage?.sessions;
        all.extend(sessions.map(|sessions| Host {
            id,
            role: member.role,
            leads: observed.leader() == Some(id),
            sessions,
        }));
    }
    Some(all)
}

fn serving(observed: &Observed) -> impl Iterator<Item = (ServerId, &Member)> {
    let members = observed.members.iter().map(|(id, it)| (*id, it));
    members.filter(|(id, it)| !it.retired && observed.healthy(*id))
}

/// The reason if a member does not report its clients.
pub const CANNOT_SHED: &str =
    "a member runs Apache's server, which cannot let clients go; finish the migration first";
const COME_BACK: &str = "they do not reach the members that have room. Check that their connect string leads \
    to all members. For example, one that names only voters leads to no observer";
