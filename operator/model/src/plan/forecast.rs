//! Forecasts the steps that a change takes if all goes well, by running the planner on a world in
//! which every step succeeds.

use super::take_over::forecast as take_over;
use super::{Step, next, written_by};
use crate::crd::spec::Retention;
use crate::membership::{Address, Membership, Role, Server, ServerId, with_roles};
use crate::observed::backup::{Bucket, Shipper, Task};
use crate::observed::certificates::Certificates;
use crate::observed::{Answer, Canary, Instance, Member, Observed, Resize, State, epoch};
use crate::wanted::desired::{Desired, desired};
use crate::wanted::valid_spec::ValidSpec;

/// The steps that follow `first`, at most [`FORECAST_MAX`] of them.
pub(super) fn forecast(
    mut spec: ValidSpec,
    desired: &Desired,
    mut world: Observed,
    first: Option<&Step>,
) -> Vec<Step> {
    let mut desired = desired.clone();
    let current = world.leader_zxid().map(|zxid| epoch(zxid) as i64);
    let moves = current.is_some() && current == spec.move_leader_of_epoch;
    spec.move_leader_of_epoch = moves.then_some(EPOCH.into());
    if let Some(step) = first {
        take(&mut spec, &mut desired, &mut world, step);
    }
    run(spec, desired, &mut world, FORECAST_MAX)
}

/// Carries out all steps on `world` until nothing is left to do.
pub fn carry_out(spec: &ValidSpec, desired: &Desired, world: &mut Observed) -> Vec<Step> {
    if world.follow.is_none() {
        world.set_follow(spec.follow.as_ref(), None, &[]);
        world.set_home(spec);
    }
    run(spec.clone(), desired.clone(), world, STEPS_MAX)
}

fn run(mut spec: ValidSpec, mut desired: Desired, world: &mut Observed, max: usize) -> Vec<Step> {
    take_over::settle(&spec, &desired, world);
    settle(&spec, world);
    let mut steps = Vec::new();
    while steps.len() < max {
        let Some(step) = next(&spec, &desired, world).next else {
            break;
        };
        take(&mut spec, &mut desired, world, &step);
        take_over::settle(&spec, &desired, world);
        settle(&spec, world);
        steps.push(step);
    }
    steps
}

/// Takes a step. A new stage of TLS changes the templates, and all other steps change the world.
fn take(spec: &mut ValidSpec, templates: &mut Desired, world: &mut Observed, step: &Step) {
    if let Step::Shift(stage) = step {
        spec.tls.stage = *stage;
        *templates = desired(spec);
    }
    if let Step::Seat(step) = step {
        take_over::after(spec, templates, world, step);
    }
    if world.leader().is_some_and(|id| step.disturbs(id)) {
        spec.move_leader_of_epoch = None;
    }
    if matches!(step, Step::Recover(_)) {
        spec.recover_from = None;
    }
    let own = |id| world.members.get(&id).map(|it| it.address.clone());
    let lines = written_by(step, spec, world, |id| {
        own(id).unwrap_or(Address::imagined(id))
    });
    if !lines.is_empty() {
        reconfigure(world, |servers| servers.extend(lines));
    }
    after(world, templates, step);
}

/// Applies what a step changes by itself when it succeeds.
fn after(world: &mut Observed, desired: &Desired, step: &Step) {
    match step {
        Step::Bootstrap { voters, observers } | Step::Enlist { voters, observers } => {
            bootstrap(world, voters, observers)
        }
        Step::Start { ids } => change(world, ids, |member| {
            member.instance = Instance::Running;
            let template = desired.template(member.role);
            member.template_hash = Some(template.hash.clone());
            member.manifest_hash = Some(template.manifest_hash.clone());
            member.stages = vec![template.stage];
            member.stale_file = false;
            member.old_password = false;
        }),
        Step::MoveLeader { to } => {
            let old = Vec::from_iter(world.leader());
            let answer = old.iter().find_map(|id| world.members[id].answer.clone());
            change(world, &old, |it| it.answer = None);
            change(world, &[*to], |it| it.answer.clone_from(&answer));
            world.is_calm = false;
        }
        Step::Resize { id } => change(world, &[*id], |member| {
            member.template_hash = Some(desired.template(member.role).hash.clone());
        }),
        Step::Create { ids, role } => {
            let newcomer = |id: &ServerId| (*id, Member::new(*role, false, Address::imagined(*id)));
            world.members.extend(ids.iter().map(newcomer));
        }
        Step::Return { ids } => change(world, ids, |it| it.retired = false),
        Step::Join { .. } | Step::Promote { .. } | Step::Rename { .. } => {}
        Step::Remove { ids, .. } => {
            reconfigure(world, |servers| servers.retain(|id, _| !ids.contains(id)))
        }
        Step::Stop { ids } | Step::RestartObservers { ids } => change(world, ids, stop),
        Step::Restart { id } => change(world, &[*id], stop),
        Step::Retire { ids, data } => match data {
            Retention::Delete => world.members.retain(|id, _| !ids.contains(id)),
            Retention::Retain => change(world, ids, |it| it.retired = true),
        },
        Step::Replace { id, .. } => change(world, &[*id], |member| {
            (member.retired, member.replaced) = (true, true);
            (member.unrecoverable, member.trouble) = (None, None);
        }),
        Step::GrowVolume { id } => change(world, &[*id], |it| it.undersized = false),
        Step::Certify(_) => world.certificates = Certificates::default(),
        Step::Seat(_) | Step::Shift(_) => {}
        Step::PromoteStandby => world.follow = None,
        Step::Recover(record) => {
            let (id, mut alone) = (ServerId(record.member), Membership::default());
            alone.servers.insert(id, Server::imagined(id, Role::Voter));
            (world.initial, world.committed) = (Some(alone), None);
            (world.recovery.record, world.recovery.voters) = (Some(*record.clone()), vec![id]);
        }
        Step::Seed { .. } => world.recovery.seed = Task::Running,
        Step::WithdrawSeed => world.recovery.seed = Task::Absent,
        Step::Render { ids } => change(world, ids, |it| it.stale_file = false),
    }
}

fn bootstrap(world: &mut Observed, voters: &[ServerId], observers: &[ServerId]) {
    let mut initial = Membership::default();
    for (id, role) in with_roles(voters, observers) {
        world
            .members
            .entry(id)
            .or_insert(Member::new(role, true, Address::imagined(id)));
        initial.servers.insert(id, Server::imagined(id, role));
    }
    world.initial = Some(initial);
}

/// Lets time pass until every member that can serve does: the running voters elect a leader, the
/// others follow.
fn settle(spec: &ValidSpec, world: &mut Observed) {
    let leader = world.leader();
    settle_tasks(world);
    world.members.retain(|_, it| !it.is_being_deleted);
    for member in world.members.values_mut() {
        member.pod.canary = Canary::Passed;
    }
    world.certificates.waits_for = None;
    world.certificates.lacking.clear();
    if world.standby().is_some() {
        return super::standby::settle(spec, world);
    }
    world.follow = None;
    if world.committed.is_none() {
        world.committed = world.initial.clone();
    }
    let Some(committed) = world.committed.clone() else {
        return;
    };
    for member in world.members.values_mut() {
        match member.instance {
            Instance::Failed if member.unrecoverable.is_some() => {}
            Instance::Stopping | Instance::Failed => member.instance = Instance::Stopped,
            Instance::New | Instance::Stopped | Instance::Running => {}
        }
    }
    let running = |id: &ServerId| {
        world
            .members
            .get(id)
            .is_some_and(|member| member.instance == Instance::Running)
    };
    let voters: Vec<ServerId> = committed.voters().filter(running).collect();
    let leader = leader
        .filter(|leader| voters.contains(leader))
        .or(voters.last().copied());
    let quorate = voters.len() >= committed.quorum();
    for (id, member) in &mut world.members {
        let state = match committed.role(*id) {
            _ if member.instance != Instance::Running || !quorate => None,
            _ if leader == Some(*id) => Some(State::Leader),
            Some(Role::Voter) => Some(State::Follower),
            Some(Role::Observer) => Some(State::Observer),
            // A server that is not in the membership follows without a vote.
            None => Some(State::Follower),
        };
        let answer = |state| Answer {
            state,
            zxid: u64::from(EPOCH) << 32,
            config_version: Some(committed.version),
            ..Answer::default()
        };
        member.answer = state.map(answer);
        member.pod.ready = member.pod.ready.map(|_| state.is_some());
        if member.pod.resize == Resize::Pending {
            member.pod.resize = Resize::Impossible;
        }
    }
}

/// Lets the seed succeed and old sessions time out. A bucket that nobody has looked into is taken
/// for empty.
fn settle_tasks(world: &mut Observed) {
    world.backup_sources = None;
    let recovery = &mut world.recovery;
    recovery.seed = match recovery.seed {
        Task::Absent | Task::Stopping => Task::Absent,
        Task::Running | Task::Failing(_) | Task::Succeeded if recovery.seeding().is_some() => {
            Task::Succeeded
        }
        _ => Task::Outdated,
    };
    if let Some(at) = recovery.under_way().and_then(|it| it.serves_at.clone()) {
        recovery.now = at.0;
    }
    if world.backup.task == Task::Absent {
        world.backup.shipper.get_or_insert(Shipper {
            bucket: Bucket::Empty,
            ..Shipper::default()
        });
    } else if world.backup.task.is_ending() {
        world.backup.task = Task::Succeeded;
    }
}

fn change(world: &mut Observed, ids: &[ServerId], edit: impl Fn(&mut Member)) {
    for id in ids {
        world.members.entry(*id).and_modify(&edit);
    }
}

fn stop(member: &mut Member) {
    (member.instance, member.answer) = (Instance::Stopped, None);
}

fn reconfigure(
    world: &mut Observed,
    change: impl FnOnce(&mut std::collections::BTreeMap<ServerId, Server>),
) {
    if let Some(committed) = &mut world.committed {
        change(&mut committed.servers);
        committed.version += 1;
    }
}

/// The epoch of every leader in a forecast.
const EPOCH: u32 = 1;
/// Longest forecast.
const FORECAST_MAX: usize = 12;
/// More steps than any change takes.
const STEPS_MAX: usize = 10_000;
