//! The effects of a take-over's steps, if all goes well.

use super::SeatStep;
use crate::membership::{Membership, Role, Server};
use crate::observed::backup::Task;
use crate::observed::take_over::{Names, Occupant};
use crate::observed::{Instance, Member, Observed};
use crate::wanted::desired::{Desired, desired};
use crate::wanted::take_over::Progress;
use crate::wanted::valid_spec::ValidSpec;

/// Applies what a step changes by itself.
pub(crate) fn after(
    spec: &mut ValidSpec,
    templates: &mut Desired,
    world: &mut Observed,
    step: &SeatStep,
) {
    let seats = &mut world.seats;
    match step {
        SeatStep::Record(record) => {
            if seats.inspection.take().is_some() {
                let servers = record
                    .ids()
                    .map(|id| (id, Server::imagined(id, Role::Voter)))
                    .collect();
                world.initial = Some(Membership {
                    version: 0,
                    servers,
                });
            }
            spec.resume_take_over(Progress::Recorded(*record.clone()));
        }
        SeatStep::Withdraw(id) => {
            seats.names = Names::Withdrawn(*id);
            seats.returned.remove(id);
        }
        SeatStep::Readmit => seats.names = Names::InPlace,
        SeatStep::Vacate(_) => seats.replicas -= 1,
        SeatStep::Hold(id) => drop(seats.pods.insert(*id, Occupant::Placeholder(Task::Absent))),
        SeatStep::Seal(id) => drop(seats.pods.insert(*id, Occupant::Sealed(Task::Running))),
        SeatStep::SetAside(id) => {
            drop(seats.pods.insert(*id, Occupant::Placeholder(Task::Running)))
        }
        SeatStep::Release(id) => drop(seats.pods.remove(id)),
        SeatStep::Scale(replicas) => seats.replicas = *replicas,
        SeatStep::Rename(_) => seats.has_old_names = false,
        SeatStep::End => spec.resume_take_over(Progress::Over),
    }
    *templates = desired(spec);
}

/// Lets the StatefulSet get its pods, the tasks end, and the caches expire.
pub(crate) fn settle(spec: &ValidSpec, templates: &Desired, world: &mut Observed) {
    let (Some(record), seats) = (spec.take_over_record(), &mut world.seats) else {
        return;
    };
    seats.moved.clear();
    seats.is_trial_pending = false;
    let runs = |id| world.members.get(&id).is_some_and(Member::may_run);
    if matches!(seats.names, Names::Withdrawn(id) if !runs(id)) {
        seats.names = Names::InPlace;
    }
    seats.has_old_names |= spec.is_mixed();
    for id in record.ids() {
        match (seats.pods.get_mut(&id), record.ordinal(id) < seats.replicas) {
            (Some(Occupant::Placeholder(task) | Occupant::Sealed(task)), _)
                if *task == Task::Running =>
            {
                *task = Task::Succeeded
            }
            (Some(Occupant::Server), false) => {
                seats.pods.remove(&id);
                if seats.foreign.remove(&id) {
                    world.members.remove(&id);
                }
            }
            (None, true) if !world.members.contains_key(&id) => {
                seats.pods.insert(id, Occupant::Server);
                seats.foreign.insert(id);
                let old = Member {
                    instance: Instance::Running,
                    ..Member::new(
                        Role::Voter,
                        false,
                        Server::imagined(id, Role::Voter).address,
                    )
                };
                world.members.insert(id, old);
            }
            _ => {}
        }
        // An old server is never due for a restart.
        if let (true, Some(old)) = (seats.foreign.contains(&id), world.members.get_mut(&id)) {
            old.template_hash = Some(templates.voter.hash.clone());
        }
    }
}
