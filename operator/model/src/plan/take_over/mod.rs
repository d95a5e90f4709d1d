//! `spec.takeOver`: members replace the servers of a StatefulSet under the same ids and host names, from its last pod down.
//!
//! ```text
//!              Vacate           Hold                Seal, Create, Start
//! old server ─────────► nobody ──────► placeholder ───────────────────────► member
//!            ◄─────────        ◄──────             ◄───────────────────────
//!              Scale           Release              SetAside, Stop, Retire
//! ```
//!
//! A member runs only while a placeholder has the old pod's name, so no id is ever used twice. Anybody can delete a pod, so the
//! old server's volumes are sealed, too. The state of a seat is recorded nowhere: it follows from the pods and claims, so the manifest
//! may turn round at any moment.

pub(super) mod forecast;
pub(crate) mod status;
mod words;

use super::safety::Unsafe;
use super::{Reason, Step, Verdict, rollout};
use crate::crd::spec::Retention;
use crate::crd::take_over::{Phase, Progress, Record, TakeOver};
use crate::membership::{Role, ServerId};
use crate::observed::backup::Task;
use crate::observed::take_over::Occupant;
use crate::observed::{Instance, Member, Observed};
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;

/// A step of a take-over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeatStep {
    /// Write the record.
    Record(Box<Record>),
    /// Scale the StatefulSet down, so that this server stops.
    Vacate(ServerId),
    /// Create the placeholder.
    Hold(ServerId),
    /// Rename the folder `version-2` on the old server's volumes, and give its name to a file. The server then cannot start. Without
    /// that file, old servers would elect a leader without any data.
    Seal(ServerId),
    /// Leave the old server's volumes without `version-2`. With its old log, it could pass on a history with a hole.
    SetAside(ServerId),
    /// Delete the placeholder.
    Release(ServerId),
    /// Give the StatefulSet as many replicas as it has seats.
    Scale(u32),
    /// Reconfigure from this version: give all members their own host names. They then elect a leader.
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

/// Comes first, and does not pass before the members have their own names: until then the membership must stay as it is.
pub(super) fn concern(cluster: &Cluster, desired: &Desired, observed: &Observed) -> Verdict {
    let Some(wanted) = &cluster.take_over else {
        return Verdict::Pass;
    };
    let record = match (&wanted.progress, &observed.seats.survey) {
        (Progress::Over, _) => return Verdict::Pass,
        (_, Some(found)) => return take(SeatStep::Record(Box::new(found.clone()))),
        (Progress::Recorded(record), None) => record,
        (Progress::New, None) => {
            let why = observed.seats.obstacle.clone();
            return blocked(why.unwrap_or_else(|| "that is possible only on Kubernetes".into()));
        }
    };
    let cx = Move {
        cluster,
        desired,
        observed,
        wanted,
        record,
    };
    let parts: &[fn(&_) -> Verdict] = match record.phase {
        Phase::Watching => &[Move::obstacle, Move::begin, Move::rest],
        Phase::Moving => &[
            Move::fence,
            Move::give_back,
            Move::keep_members,
            Move::obstacle,
            Move::scale,
            Move::seal,
            Move::take_next,
            Move::roll,
            Move::rest,
        ],
        Phase::Finishing => &[
            Move::fence,
            Move::keep_members,
            Move::seal,
            Move::roll,
            Move::rename,
        ],
        Phase::Renamed => &[],
    };
    first(parts.iter().map(|part| part(&cx)))
}

/// Keeps the servers of a StatefulSet that is left behind from starting. Nothing waits for that. Only `takeOver` proves the right to
/// scale it.
pub(super) fn guard(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let seats = &observed.seats;
    let Some(record) = &seats.left_behind else {
        return Verdict::Pass;
    };
    let mut named = cluster.take_over.iter();
    let may_scale = named.any(|it| it.stateful_set == record.stateful_set);
    if may_scale && seats.replicas > 0 && seats.has_old_pods(record) {
        return take(SeatStep::Scale(0));
    }
    let steps = record.ids().map(|id| match seats.pods.get(&id) {
        None if may_scale => take(SeatStep::Hold(id)),
        _ => seal(observed, id),
    });
    first(steps.filter(|it| matches!(it, Verdict::Do(_))))
}

/// Comes last: the restarts for TLS still wait for DNS.
pub(super) fn end(cluster: &Cluster, _: &Desired, _: &Observed) -> Verdict {
    cluster
        .take_over_record()
        .map_or(Verdict::Pass, |_| take(SeatStep::End))
}

/// The usual rollout, but slow enough that clients always know the address of a server that runs.
pub(super) fn paced_rollout(cluster: &Cluster, desired: &Desired, observed: &Observed) -> Verdict {
    match rollout::concern(cluster, desired, observed) {
        Verdict::Do(step @ Step::Restart { id }) => after_dns(observed, Some(id), step),
        verdict => verdict,
    }
}

struct Move<'a> {
    cluster: &'a Cluster,
    desired: &'a Desired,
    observed: &'a Observed,
    wanted: &'a TakeOver,
    record: &'a Record,
}

impl Move<'_> {
    fn obstacle(&self) -> Verdict {
        self.observed
            .seats
            .obstacle
            .clone()
            .map_or(Verdict::Pass, blocked)
    }

    fn begin(&self) -> Verdict {
        match self.wanted.seats {
            0 => Verdict::Pass,
            _ => self.enter(Phase::Moving),
        }
    }

    /// Restores a placeholder that somebody has deleted. If the StatefulSet was quicker, its server must go first.
    fn fence(&self) -> Verdict {
        let seats = &self.observed.seats;
        let ours = self.record.ids().filter(|id| self.member(*id).is_some());
        first(ours.map(|id| match seats.pods.get(&id) {
            Some(Occupant::Placeholder(_) | Occupant::Sealed(_)) => Verdict::Pass,
            None => take(SeatStep::Hold(id)),
            Some(Occupant::Server) if seats.replicas > self.left() => {
                take(SeatStep::Scale(self.left()))
            }
            Some(Occupant::Server) => Verdict::Wait(Reason::Stopping(vec![id])),
        }))
    }

    /// Takes the next step of the way back. While there is none, the member is looked after like any other.
    fn give_back(&self) -> Verdict {
        match self.way_back() {
            step @ Verdict::Do(_) if self.observed.seats.obstacle.is_none() => step,
            _ => Verdict::Pass,
        }
    }

    /// The member serves until the old server is ready to return.
    fn way_back(&self) -> Verdict {
        let (id, seats) = (self.id(self.left()), &self.observed.seats);
        if self.left() >= self.to_leave() || seats.replicas != self.left() {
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
            (Task::Succeeded, Some(member)) => self.discard(id, member),
            (Task::Succeeded, None) => self.without(id, Step::Seat(SeatStep::Release(id))),
        }
    }

    /// Creates and starts members. One that has lost its volume begins again under the same id. A seal that fails holds up only the
    /// next seat.
    fn keep_members(&self) -> Verdict {
        let is_free = |id| {
            let occupant = self.observed.seats.pods.get(&id);
            let is_tried = matches!(
                occupant,
                Some(Occupant::Sealed(Task::Succeeded | Task::Failing(_)))
            );
            is_tried && self.record.ordinal(id) >= self.to_leave()
        };
        let home = |id: ServerId| match self.member(id) {
            None if is_free(id) => Verdict::Do(Step::Create {
                id,
                role: Role::Voter,
            }),
            Some(it) if it.retired || it.lost_its_volume() || it.waits_for_wrong_volume => {
                self.discard(id, it)
            }
            _ => Verdict::Pass,
        };
        let homes = (self.left()..self.record.seats).map(|ordinal| home(self.id(ordinal)));
        let usual = [
            super::tls::certify,
            super::tls::shift,
            super::start,
            rollout::cure,
            super::grow_full,
        ];
        let usual = usual
            .into_iter()
            .map(|concern| concern(self.cluster, self.desired, self.observed));
        first(homes.chain(usual).filter(|it| matches!(it, Verdict::Do(_))))
    }

    fn discard(&self, id: ServerId, member: &Member) -> Verdict {
        match member.instance {
            Instance::Running => self.without(id, Step::Stop { ids: vec![id] }),
            Instance::Stopping => Verdict::Wait(Reason::Stopping(vec![id])),
            Instance::New | Instance::Stopped | Instance::Failed => self.without(
                id,
                Step::Retire {
                    id,
                    data: Retention::Delete,
                },
            ),
        }
    }

    /// Brings an old server back, or undoes what somebody else has done to the replicas.
    fn scale(&self) -> Verdict {
        let (replicas, left) = (self.observed.seats.replicas, self.left());
        let vacates = left > self.to_leave() && replicas + 1 == left;
        match replicas == left || vacates {
            true => Verdict::Pass,
            false => take(SeatStep::Scale(left)),
        }
    }

    /// Seals all seats that are held, except for the one that is going back.
    fn seal(&self) -> Verdict {
        let lowest = self.left() + u32::from(self.left() < self.to_leave());
        first((lowest..self.record.seats).map(|it| seal(self.observed, self.id(it))))
    }

    fn take_next(&self) -> Verdict {
        if self.left() <= self.to_leave() {
            return self.way_back();
        }
        let (id, seats) = (self.id(self.left() - 1), &self.observed.seats);
        if seats.replicas == self.left() {
            self.without(id, Step::Seat(SeatStep::Vacate(id)))
        } else if seats.pods.contains_key(&id) {
            Verdict::Wait(Reason::Stopping(vec![id]))
        } else {
            take(SeatStep::Hold(id))
        }
    }

    /// Rolls out changes of the manifest. The voters' budget counts no old server, and would refuse an eviction.
    fn roll(&self) -> Verdict {
        let Self {
            cluster,
            desired,
            observed,
            ..
        } = self;
        match paced_rollout(cluster, desired, observed) {
            Verdict::Do(Step::Restart { id }) if self.left() > 0 => {
                self.without(id, Step::Stop { ids: vec![id] })
            }
            Verdict::Pass => super::grow(cluster, desired, observed),
            verdict => verdict,
        }
    }

    fn rest(&self) -> Verdict {
        let (of, left) = (self.record.seats, self.left());
        let asked = if left == 0 && self.wanted.finish {
            self.enter(Phase::Finishing)
        } else if left == of && self.record.phase == Phase::Moving {
            self.enter(Phase::Watching)
        } else if self.wanted.finish {
            // Ready would tell people to uninstall servers that still have the data.
            blocked(format!(
                "finish needs all {of} seats; raise spec.takeOver.seats, or remove finish"
            ))
        } else {
            wait(SeatWait::Asked {
                taken: of - left,
                of,
            })
        };
        first([self.all_serve(), asked])
    }

    fn rename(&self) -> Verdict {
        let Self {
            cluster,
            desired,
            observed,
            ..
        } = self;
        let step = match &observed.committed {
            Some(it) if observed.seats.has_old_names => {
                after_dns(observed, None, Step::Seat(SeatStep::Rename(it.version)))
            }
            _ => self.enter(Phase::Renamed),
        };
        first([
            self.all_serve(),
            rollout::update_slot(cluster, desired, observed),
            step,
        ])
    }

    fn all_serve(&self) -> Verdict {
        match self.away(None) {
            ids if ids.is_empty() => Verdict::Pass,
            ids if self.observed.leader().is_none() => Verdict::Wait(Reason::NoLeader(ids)),
            ids => Verdict::Wait(Reason::Starting(ids)),
        }
    }

    /// Takes a step only if all other servers serve, and can be found. This one need not: its failure may be the reason.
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

    /// The number of seats that the StatefulSet has left.
    fn left(&self) -> u32 {
        let is_held = |id| {
            let occupant = self.observed.seats.pods.get(&id);
            occupant.is_some_and(|it| *it != Occupant::Server)
        };
        let lowest = self
            .record
            .ids()
            .find(|id| is_held(*id) || self.member(*id).is_some());
        lowest.map_or(self.record.seats, |id| self.record.ordinal(id))
    }

    /// The number of seats that it should have left.
    fn to_leave(&self) -> u32 {
        match self.cluster.is_mixed() {
            true => self.record.seats.saturating_sub(self.wanted.seats),
            false => 0,
        }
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

fn take(step: SeatStep) -> Verdict {
    Verdict::Do(Step::Seat(step))
}

fn wait(why: SeatWait) -> Verdict {
    Verdict::Wait(Reason::Seats(why))
}

fn blocked(why: String) -> Verdict {
    wait(SeatWait::Obstacle(why))
}
