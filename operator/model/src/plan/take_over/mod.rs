//! `spec.takeOver`: members replace the servers of a StatefulSet under the same ids and host names,
//! from its last pod down.
//!
//! ```text
//!             Withdraw, Vacate           Hold                     Seal, Create, Start
//! old server ─────────────────► nobody ──────► placeholder ─────────────────────────────────► member
//!            ◄─────────────────        ◄──────             ◄─────────────────────────────────
//!                  Scale               Release              SetAside, Withdraw, Stop, Retire
//! ```
//!
//! A member runs only while a placeholder has the old pod's name, so no id is ever used twice.
//! Anybody can delete a pod, so the old server's volumes are sealed, too. The state of a seat is
//! recorded nowhere: it follows from the pods and claims, so the manifest may turn round at any
//! moment.

pub mod check;
mod declared;
pub(super) mod forecast;
pub mod names;
pub mod resolve;
pub(crate) mod status;
mod words;

use super::safety::Unsafe;
use super::{Reason, Rule, Step, Verdict, rollout, tls};
use crate::crd::spec::Retention;
use crate::crd::take_over::{Phase, Record, TakeOver};
use crate::membership::{Role, ServerId};
use crate::observed::backup::Task;
use crate::observed::take_over::{Names, Occupant};
use crate::observed::{Instance, Member, Observed};
use crate::plan::standing::Rollout;
use crate::wanted::valid_spec::ValidSpec;

/// A step of a take-over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeatStep {
    /// Write the record.
    Record(Box<Record>),
    /// Lead this seat's host name to the ensemble's Service, so that no client looks for its pod
    /// when that is gone.
    Withdraw(ServerId),
    /// Lead all host names to their pods again.
    Readmit,
    /// Scale the StatefulSet down, so that this server stops.
    Vacate(ServerId),
    /// Create the placeholder.
    Hold(ServerId),
    /// Rename the folder `version-2` on the old server's volumes, and give its name to a file. The
    /// server then cannot start. Without that file, old servers would elect a leader without any
    /// data.
    Seal(ServerId),
    /// Leave the old server's volumes without `version-2`. With its old log, it could pass on a
    /// history with a hole.
    SetAside(ServerId),
    /// Delete the placeholder.
    Release(ServerId),
    /// Give the StatefulSet as many replicas as it has seats.
    Scale(u32),
    /// Reconfigure from this version: give all members their own host names. They then elect a
    /// leader.
    Rename(u64),
    /// File the record away.
    End,
}

/// The reason why a take-over has no step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeatWait {
    /// A person has to act.
    Obstacle(String),
    /// Caches may have the earlier addresses of these servers.
    Dns(Vec<ServerId>),
    /// DNS has yet to resolve the trial name.
    Trial,
    /// The old data of this server is being set aside.
    OldData(ServerId),
    /// The manifest asks for no more.
    Asked {
        /// Seats that members have.
        taken: u32,
        /// All seats.
        of: u32,
    },
}

/// The rules before the first seat moves, by rank.
pub(super) const WATCHING: &[Rule] = &[inspect, obstacle, trial, begin, rest];

/// The rules while seats may go back.
pub(super) const MOVING: &[Rule] = &[
    fence,        // a member's seat has no placeholder
    mend_names,   // a server that is needed lacks its name
    give_back,    // the next old server can return
    keep_volumes, // a seat has no member, or its member no volume
    keep_running, // members are down
    obstacle,     // a person has to act
    scale,        // the StatefulSet has other replicas than seats
    seal_all,     // an old server could start beside its member
    take_next,    // the manifest asks for another number of seats
    roll,         // members run with an old template
    readmit,      // a server is not to stop after all
    rest,         // servers are not ready, or the phase is over
];

/// The rules from then until the members have their own names.
pub(super) const FINISHING: &[Rule] = &[
    fence,
    mend_names,
    keep_volumes,
    keep_running,
    seal_all,
    roll,
    readmit,
    rename,
];

/// Keeps the servers of a StatefulSet that is left behind from starting. Nothing waits for that.
/// Only `takeOver` proves the right to scale it.
pub(super) fn guard(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let seats = &observed.seats;
    let Some(record) = &seats.left_behind else {
        return Verdict::Pass;
    };
    let mut named = spec.take_over.iter();
    let may_scale = named.any(|it| it.stateful_set == record.stateful_set);
    if may_scale && seats.replicas > 0 && seats.has_old_pods(record) {
        return take(SeatStep::Scale(0));
    }
    let steps = record.ids().map(|id| match seats.pods.get(&id) {
        None if may_scale => take(SeatStep::Hold(id)),
        _ => seal(observed, id),
    });
    first_step(steps)
}

/// Comes last: the restarts for TLS wait until DNS leads the old names to the members' Services.
pub(super) fn end(spec: &ValidSpec, _: &Rollout<'_>, _: &Observed) -> Verdict {
    spec.take_over_record()
        .map_or(Verdict::Pass, |_| take(SeatStep::End))
}

/// The usual rollout, but slow enough that clients always know the address of a server that runs.
pub(super) fn paced_rollout(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
) -> Verdict {
    match rollout::rule(spec, rollout, observed) {
        Verdict::Do(step @ Step::Restart { id }) => after_dns(observed, Some(id), step),
        Verdict::Do(step @ Step::RestartObservers { .. }) => after_dns(observed, None, step),
        verdict => verdict,
    }
}

/// Records the StatefulSet. All later rules rely on that.
fn inspect(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    match (&observed.seats.inspection, spec.take_over_record()) {
        (Some(found), _) => take(SeatStep::Record(Box::new(found.clone()))),
        (None, Some(_)) => Verdict::Pass,
        (None, None) => {
            let why = observed.seats.obstacle.clone();
            blocked(why.unwrap_or_else(|| "that is possible only on Kubernetes".into()))
        }
    }
}

fn obstacle(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let why = observed.seats.obstacle.clone();
    why.map_or(Verdict::Pass, blocked)
}

fn trial(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    match observed.seats.is_trial_pending {
        true => wait(SeatWait::Trial),
        false => Verdict::Pass,
    }
}

fn begin(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let cx = Move::of(spec, observed);
    match cx.wanted.seats {
        0 => Verdict::Pass,
        _ => cx.enter(Phase::Moving),
    }
}

/// Restores a placeholder that somebody has deleted. If the StatefulSet was quicker, its server
/// must go first.
fn fence(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let (cx, seats) = (Move::of(spec, observed), &observed.seats);
    let ours = cx.record.ids().filter(|id| cx.member(*id).is_some());
    first(ours.map(|id| match seats.pods.get(&id) {
        Some(Occupant::Placeholder(_) | Occupant::Sealed(_)) => Verdict::Pass,
        None => take(SeatStep::Hold(id)),
        Some(Occupant::Server) if seats.replicas > cx.left => cx.scale_back(),
        Some(Occupant::Server) => Verdict::Wait(Reason::Stopping(vec![id])),
    }))
}

/// Calls a withdrawal off if another pod fails, since servers find each other by these names. One
/// lost answer is no reason.
fn mend_names(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let is_up = |id| {
        observed
            .members
            .get(&id)
            .is_some_and(|it| it.pod.ready != Some(false))
    };
    let mut ids = Move::of(spec, observed).record.ids();
    match observed.seats.names {
        Names::Withdrawn(leaves) if ids.all(|id| id == leaves || is_up(id)) => Verdict::Pass,
        _ => readmit(spec, rollout, observed),
    }
}

fn readmit(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    match observed.seats.names {
        Names::InPlace => Verdict::Pass,
        Names::Withdrawn(_) | Names::Disordered => take(SeatStep::Readmit),
    }
}

/// Takes the next step of the way back. While there is none, the member is looked after like any
/// other.
fn give_back(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    match Move::of(spec, observed).way_back() {
        step @ Verdict::Do(_) if observed.seats.obstacle.is_none() => step,
        _ => Verdict::Pass,
    }
}

/// Creates members. One that has lost its volume begins again under the same id. A seal that fails
/// holds up only the next seat.
fn keep_volumes(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let (cx, role) = (Move::of(spec, observed), Role::Voter);
    let step_for = |id: ServerId| match (cx.member(id), observed.seats.pods.get(&id)) {
        (Some(it), _) if it.retired || it.lost_its_volume() || it.waits_for_wrong_volume => {
            cx.discard(id, it)
        }
        (None, Some(Occupant::Sealed(Task::Succeeded | Task::Failing(_))))
            if cx.record.ordinal(id) >= cx.to_leave =>
        {
            Verdict::Do(Step::Create {
                ids: vec![id],
                role,
            })
        }
        _ => Verdict::Pass,
    };
    first_step(cx.record.ids().map(step_for))
}

fn keep_running(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let usual = [
        tls::certify,
        tls::shift,
        super::start,
        rollout::restart_to_repair,
        super::grow_full,
        super::growth::rule,
    ];
    first_step(usual.iter().map(|it| it(spec, rollout, observed)))
}

/// Brings an old server back, or undoes what somebody else has done to the replicas.
fn scale(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let (cx, replicas) = (Move::of(spec, observed), observed.seats.replicas);
    let vacates = cx.left > cx.to_leave && replicas + 1 == cx.left;
    match replicas == cx.left || vacates {
        true => Verdict::Pass,
        false => take(SeatStep::Scale(cx.left)),
    }
}

/// Seals all seats that are held, except for the one that is going back.
fn seal_all(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let cx = Move::of(spec, observed);
    let lowest = cx.left + u32::from(cx.left < cx.to_leave);
    first((lowest..cx.record.seats).map(|it| seal(observed, cx.id(it))))
}

fn take_next(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let (cx, seats) = (Move::of(spec, observed), &observed.seats);
    if cx.left <= cx.to_leave {
        return cx.way_back();
    }
    let id = cx.id(cx.left - 1);
    if seats.replicas == cx.left {
        first([
            cx.withdraw(id),
            cx.without(id, Step::Seat(SeatStep::Vacate(id))),
        ])
    } else if seats.pods.contains_key(&id) {
        Verdict::Wait(Reason::Stopping(vec![id]))
    } else {
        take(SeatStep::Hold(id))
    }
}

/// Rolls out changes of the manifest. The voters' budget counts no old server, and would refuse an
/// eviction.
fn roll(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let cx = Move::of(spec, observed);
    match rollout::rule(spec, rollout, observed) {
        Verdict::Do(step @ Step::Restart { id }) => {
            let restart = match cx.left {
                0 => after_dns(observed, Some(id), step),
                _ => cx.without(id, Step::Stop { ids: vec![id] }),
            };
            first([cx.withdraw(id), restart])
        }
        Verdict::Pass => super::grow(spec, rollout, observed),
        verdict => verdict,
    }
}

fn rest(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let cx = Move::of(spec, observed);
    let (of, taken) = (cx.record.seats, cx.record.seats - cx.left);
    let asked = if cx.left == 0 && cx.wanted.finish {
        cx.enter(Phase::Finishing)
    } else if taken == 0 && cx.record.phase == Phase::Moving {
        cx.enter(Phase::Watching)
    } else if cx.wanted.finish {
        // Ready would tell people to uninstall servers that still have the data.
        blocked(format!(
            "finish needs all {of} seats; raise spec.takeOver.seats, or remove finish"
        ))
    } else {
        wait(SeatWait::Asked { taken, of })
    };
    first([cx.all_serve(), asked])
}

fn rename(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let cx = Move::of(spec, observed);
    let step = match &observed.committed {
        Some(it) if observed.seats.has_old_names => {
            after_dns(observed, None, Step::Seat(SeatStep::Rename(it.version)))
        }
        _ => cx.enter(Phase::Renamed),
    };
    let update = rollout::update_slot(spec, rollout, observed);
    first([cx.all_serve(), update, step])
}

/// A take-over that has its record.
struct Move<'a> {
    observed: &'a Observed,
    wanted: &'a TakeOver,
    record: &'a Record,
    /// The number of seats that the StatefulSet has left.
    left: u32,
    /// The number that it should have left.
    to_leave: u32,
}

impl<'a> Move<'a> {
    fn of(spec: &'a ValidSpec, observed: &'a Observed) -> Self {
        let both = spec.take_over.as_ref().zip(spec.take_over_record());
        let (wanted, record) = both.expect("the inspection comes first");
        let seats = &observed.seats;
        let is_ours = |id: &ServerId| {
            seats.pods.get(id).is_some_and(|it| *it != Occupant::Server)
                || observed.members.contains_key(id) && !seats.foreign.contains(id)
        };
        Self {
            observed,
            wanted,
            record,
            left: record.ids().take_while(|id| !is_ours(id)).count() as u32,
            to_leave: match spec.is_mixed() {
                true => record.seats.saturating_sub(wanted.seats),
                false => 0,
            },
        }
    }

    /// The member serves until the old server is ready to return.
    fn way_back(&self) -> Verdict {
        let (id, seats) = (self.id(self.left), &self.observed.seats);
        if self.left >= self.to_leave || seats.replicas != self.left {
            return Verdict::Pass;
        }
        let task = match seats.pods.get(&id) {
            Some(Occupant::Placeholder(task) | Occupant::Sealed(task @ Task::Stopping)) => task,
            Some(Occupant::Sealed(_)) => &Task::Outdated,
            Some(Occupant::Server) | None => return Verdict::Pass,
        };
        match (task, self.member(id)) {
            (Task::Absent | Task::Outdated, _) => take(SeatStep::SetAside(id)),
            (Task::Running | Task::Stopping, _) => wait(SeatWait::OldData(id)),
            (Task::Failing(why), _) => blocked(format!(
                "server {id} must not return with its old data, but {why}"
            )),
            (Task::Succeeded, Some(member)) => first([self.withdraw(id), self.discard(id, member)]),
            (Task::Succeeded, None) => self.without(id, Step::Seat(SeatStep::Release(id))),
        }
    }

    /// Stops the old servers in the members' seats. One that has returned too early has clients, so
    /// it gives up its name first.
    fn scale_back(&self) -> Verdict {
        let (id, seats) = (self.id(self.left), &self.observed.seats);
        let scale = |spared| take(SeatStep::Scale(self.left + spared));
        match seats.returned.contains(&id) {
            false => scale(0),
            true if seats.replicas > self.left + 1 => scale(1),
            true => first([self.withdraw(id), scale(0)]),
        }
    }

    /// Passes once no cache leads clients to a pod that is to stop. That wait runs beside the one
    /// for the last seat's new address.
    fn withdraw(&self, id: ServerId) -> Verdict {
        let (seats, pod) = (&self.observed.seats, self.observed.members.get(&id));
        let serves = |it: &Member| it.instance == Instance::Running && it.pod.ready == Some(true);
        let has_clients = pod.is_some_and(serves) || seats.returned.contains(&id);
        if !has_clients || !self.away(Some(id)).is_empty() {
            Verdict::Pass
        } else if seats.names != Names::Withdrawn(id) {
            take(SeatStep::Withdraw(id))
        } else if seats.moved.contains(&id) {
            wait(SeatWait::Dns(seats.moved.iter().copied().collect()))
        } else {
            Verdict::Pass
        }
    }

    fn discard(&self, id: ServerId, member: &Member) -> Verdict {
        let data = Retention::Delete;
        match member.instance {
            Instance::Running => self.without(id, Step::Stop { ids: vec![id] }),
            Instance::Stopping => Verdict::Wait(Reason::Stopping(vec![id])),
            Instance::New | Instance::Stopped | Instance::Failed => {
                self.without(id, Step::retire(id, data))
            }
        }
    }

    fn all_serve(&self) -> Verdict {
        match self.away(None) {
            ids if ids.is_empty() => Verdict::Pass,
            ids if self.observed.leader().is_none() => Verdict::Wait(Reason::NoLeader(ids)),
            ids => Verdict::Wait(Reason::Starting(ids)),
        }
    }

    /// Takes a step only if all other servers serve, and can be found. This one need not: its
    /// failure may be the reason.
    fn without(&self, id: ServerId, step: Step) -> Verdict {
        match self.away(Some(id)) {
            ids if ids.is_empty() => after_dns(self.observed, Some(id), step),
            ids => Verdict::Wait(Reason::Unsafe {
                step: step.to_string(),
                why: Unsafe::NotServing(ids),
            }),
        }
    }

    fn away(&self, except: Option<ServerId>) -> Vec<ServerId> {
        self.record
            .ids()
            .filter(|id| Some(*id) != except && !self.observed.ready(*id))
            .collect()
    }

    fn enter(&self, phase: Phase) -> Verdict {
        take(SeatStep::Record(Box::new(Record {
            phase,
            ..self.record.clone()
        })))
    }

    fn id(&self, ordinal: u32) -> ServerId {
        ServerId(self.record.first_id + ordinal)
    }

    /// Our own member in a seat.
    fn member(&self, id: ServerId) -> Option<&Member> {
        self.observed
            .members
            .get(&id)
            .filter(|_| !self.observed.seats.foreign.contains(&id))
    }
}

/// Passes once the volumes behind a placeholder are sealed.
fn seal(observed: &Observed, id: ServerId) -> Verdict {
    match observed.seats.pods.get(&id) {
        None | Some(Occupant::Server | Occupant::Sealed(Task::Succeeded)) => Verdict::Pass,
        Some(Occupant::Sealed(Task::Failing(why))) => blocked(format!(
            "the volumes of the old server {id} must be sealed, but {why}"
        )),
        Some(
            Occupant::Sealed(Task::Running | Task::Stopping)
            | Occupant::Placeholder(Task::Stopping),
        ) => wait(SeatWait::OldData(id)),
        Some(Occupant::Sealed(_) | Occupant::Placeholder(_)) => take(SeatStep::Seal(id)),
    }
}

/// Takes a step once all servers can be found by their names, except for the one that `leaves`.
fn after_dns(observed: &Observed, leaves: Option<ServerId>, step: Step) -> Verdict {
    let (seats, stays) = (&observed.seats, |id: &ServerId| Some(*id) != leaves);
    if let Some(id) = seats.nameless.iter().copied().find(stays) {
        return blocked(format!(
            "the old host name of server {id} does not lead to it; the cluster's DNS must read EndpointSlices, as CoreDNS does"
        ));
    }
    match Vec::from_iter(seats.moved.iter().copied().filter(stays)) {
        ids if ids.is_empty() => Verdict::Do(step),
        ids => wait(SeatWait::Dns(ids)),
    }
}

/// The first verdict that does not pass.
fn first(verdicts: impl IntoIterator<Item = Verdict>) -> Verdict {
    verdicts
        .into_iter()
        .find(|it| !matches!(it, Verdict::Pass))
        .unwrap_or(Verdict::Pass)
}

/// The first verdict that has a step.
fn first_step(verdicts: impl Iterator<Item = Verdict>) -> Verdict {
    first(verdicts.filter(|it| matches!(it, Verdict::Do(_))))
}

fn take(step: SeatStep) -> Verdict {
    Verdict::Do(Step::Seat(step))
}

fn wait(why: SeatWait) -> Verdict {
    Verdict::Wait(Reason::Seats(why))
}

fn blocked(why: String) -> Verdict {
    wait(SeatWait::Obstacle(why))
}
