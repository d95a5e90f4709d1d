//! `(ValidSpec, Desired, Observed)` → the next step, or what it waits for. Pure, and the same for
//! every backend.
//!
//! The planner goes through a ranked list of rules. Each one passes, names a step or names what to
//! wait for. The search ends at the first that does not pass, so a later rule never overtakes an
//! earlier one. Only the waits of `Reason::lets_others_pass` do not end it.
//!
//! The [`Mode`] picks the list. Before any rule runs, `standing` classifies each member against the
//! current template.
//!
//! Several voters become one only when that one is ready with the current template. Until then all
//! rules aim at three.
//!
//! While the manifest says to pause, steps are planned but not taken. If the cluster refuses a
//! volume, the step that needs it comes last.

mod advertise;
pub(crate) mod advice;
pub(crate) mod backup;
pub(crate) mod canary;
mod cause;
mod departure;
mod forecast;
mod growth;
pub(crate) mod leader;
mod membership;
mod mode;
mod node_capacity;
mod password;
pub mod rebalance;
pub(crate) mod recovery;
mod repair;
mod replacement;
mod rollout;
pub mod safety;
pub(crate) mod standby;
mod standing;
mod steps;
pub(crate) mod suspension;
pub mod take_over;
mod tls;
mod waves;
mod words;
pub mod zones;

use k8s_openapi::jiff::Timestamp;

use crate::crd::recovery::{RecoverFrom, RecoveryStatus};
use crate::crd::spec::Retention;
use crate::membership::{Membership, Role, ServerId};
use crate::observed::certificates::{Awaited, CertStep};
use crate::observed::recovery::Shortfall;
use crate::observed::{Instance, Member, Observed, Unrecoverable, UpdateSlot};
use crate::plan::safety::Unsafe;
use crate::plan::standing::{Rollout, Standing};
use crate::stage::TlsStage;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

use forecast::forecast;
use recovery::copies;

pub use advertise::written_by;
pub use canary::is_untried;
pub use cause::Cause;
pub use departure::out_of_services;
pub use forecast::carry_out;
pub use leader::MOVE_REFUSED;
pub use mode::Mode;
pub use repair::Blocker;
pub(crate) use rollout::observers_before_update;
pub use rollout::{is_for_release, is_proven};
pub use standby::site::SiteWait;
pub use standing::stays_behind;
pub use suspension::wants_shipper;
pub use words::{QUORUM_LOST, SUSPENDED, are, members, renewal};

/// The next step, or the reason why there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The step to take now.
    pub next: Option<Step>,
    /// Why it is taken, if it disturbs a member. Only [`plan`] fills it in.
    pub cause: Option<Cause>,
    /// The reason why there is no step, if anything is left to do.
    pub waiting: Option<Reason>,
    /// The steps that follow if all goes well.
    pub upcoming: Vec<String>,
    /// Members with problems: what is wrong with each, and what to do about it. Also why more
    /// voters stay than the manifest asks for. Empty when nothing is left to do.
    pub blocked_by: Vec<String>,
}

/// One step. Each is small and safe to repeat: after a crash a new plan is made from what is
/// observed then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Record the first membership and create a volume (with `local`, a folder) for each of its
    /// members.
    Bootstrap {
        /// The voters.
        voters: Vec<ServerId>,
        /// The observers.
        observers: Vec<ServerId>,
    },
    /// Record the membership of a standby, which has no leader to reconfigure.
    Enlist {
        /// The future voters.
        voters: Vec<ServerId>,
        /// The observers.
        observers: Vec<ServerId>,
    },
    /// Start members that are down, each with a newly rendered configuration.
    Start {
        /// The members to start.
        ids: Vec<ServerId>,
    },
    /// Create the volumes of new members, without starting them.
    Create {
        /// One future voter, or any number of observers.
        ids: Vec<ServerId>,
        /// The role they should have. A future voter, too, begins as an observer.
        role: Role,
    },
    /// Bring back observers that were scaled down, with their retained data.
    Return {
        /// The observers.
        ids: Vec<ServerId>,
    },
    /// Reconfigure: add members as observers.
    Join {
        /// The members to add.
        ids: Vec<ServerId>,
        /// The version of the membership that this changes. If another is in force, the change is
        /// refused.
        version: u64,
    },
    /// Reconfigure: make members voters.
    Promote {
        /// One observer, or the first two that join a single voter.
        ids: Vec<ServerId>,
        /// The version of the membership that this changes.
        version: u64,
    },
    /// Reconfigure: update the host names of the members, and list or hide their client addresses.
    Rename {
        /// The version of the membership that this changes.
        version: u64,
    },
    /// Reconfigure: remove members.
    Remove {
        /// One voter, the two that leave a single one behind, or any number of observers.
        ids: Vec<ServerId>,
        /// The version of the membership that this changes.
        version: u64,
    },
    /// Stop members that have left the membership, or whose pods must not start.
    Stop {
        /// The members to stop.
        ids: Vec<ServerId>,
    },
    /// Retire members that have left the membership.
    Retire {
        /// One member, or any number of observers.
        ids: Vec<ServerId>,
        /// The policy for their data.
        data: Retention,
    },
    /// Stop a member so that it starts again with its new configuration. A leader hands over first.
    Restart {
        /// The member to restart.
        id: ServerId,
    },
    /// The same for several observers at once.
    RestartObservers {
        /// The observers.
        ids: Vec<ServerId>,
    },
    /// Let the leader hand over, without a restart.
    MoveLeader {
        /// The next leader.
        to: ServerId,
    },
    /// Give a member's pod the CPU and memory of the current template, without a restart.
    Resize {
        /// The member.
        id: ServerId,
    },
    /// Write off a member whose data is lost, damaged or out of reach: record that it will not come
    /// back. It then leaves the membership, and a new member with another id takes its place.
    Replace {
        /// The member to replace.
        id: ServerId,
        /// Why it cannot come back.
        why: Unrecoverable,
    },
    /// Expand a volume to the size in the manifest.
    GrowVolume {
        /// The member whose volume is too small.
        id: ServerId,
    },
    /// Rewrite the configuration of running members, without a restart.
    Render {
        /// The members.
        ids: Vec<ServerId>,
    },
    /// Change the stored certificates. Members load them without a restart.
    Certify(CertStep),
    /// Record the next stage of TLS in the status. The members are then restarted with it.
    Shift(TlsStage),
    /// Record the next phase of a recovery in the status.
    Recover(Box<RecoveryStatus>),
    /// Start `zke seed` on a member's volume.
    Seed {
        /// The first voter of the new history.
        id: ServerId,
    },
    /// Remove the pod or process of the seed. On an emptied disk it would found a second ensemble.
    WithdrawSeed,
    /// Record in the status that a standby leaves its source for good.
    PromoteStandby,
    /// Go on with a take-over, or go back.
    Seat(take_over::SeatStep),
}

/// Why a plan has no step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// There is no known leader; these voters must elect one.
    NoLeader(Vec<ServerId>),
    /// A member must catch up before it can vote.
    CatchUp(ServerId),
    /// Members must apply the latest membership before the next change.
    Settle(Vec<ServerId>),
    /// Members are still stopping.
    Stopping(Vec<ServerId>),
    /// Members have died and are retried after a pause.
    Failed(Vec<ServerId>),
    /// Members are starting.
    Starting(Vec<ServerId>),
    /// The kubelets of these members have yet to apply their new CPU and memory.
    Resizing(Vec<ServerId>),
    /// The next step would be unsafe now.
    Unsafe {
        /// The step in words.
        step: String,
        /// Why it is unsafe.
        why: Unsafe,
    },
    /// The pods or claims of these former members are deleted, but finalizers keep them.
    Deleting(Vec<ServerId>),
    /// These voters are to go, but only their logs may have what the backup lacks.
    Backup(Vec<ServerId>),
    /// Retained data holds every server id.
    NoFreeId,
    /// A member cannot come back with its data, and cannot be replaced either.
    Unrecoverable {
        /// The member.
        id: ServerId,
        /// Why it cannot come back.
        why: Unrecoverable,
        /// Why it cannot be replaced.
        blocker: Blocker,
    },
    /// The certificates wait for others.
    Certificates(Awaited),
    /// The data of every member is gone.
    AllLost,
    /// Too few voters have data. This approval would choose the best copy.
    QuorumLost(Option<RecoverFrom>, Option<Shortfall>),
    /// A new ensemble does not know yet if it has a backup, perhaps because of this error.
    BackupUnknown(Option<String>),
    /// A new ensemble has a backup with this history, and the manifest does not say what to do with
    /// it.
    BackupFound(Option<u32>),
    /// A new ensemble has a backup with this history, and the manifest names another one.
    TwoBackups(Option<u32>),
    /// The shipper is ending.
    LastSegment,
    /// The first voter is being seeded.
    Seeding,
    /// Seeding fails for this reason.
    SeedFailed(String),
    /// Clients of the old history may trust their sessions until this time.
    Sessions(Timestamp),
    /// All members are stopped, as the manifest asks.
    Suspended,
    /// No member of a standby has a leader.
    NotFollowing,
    /// The volumes are those of a standby, and nothing names its source.
    SourceUnknown,
    /// A site lacks something from its home.
    Site(SiteWait),
    /// The manifest says to pause; this would be the next step.
    Paused(String),
    /// The ensemble matches its manifest, but its update to the operator's new release has to wait
    /// for these ensembles.
    Turn(Vec<String>),
    /// A take-over waits.
    Seats(take_over::SeatWait),
}

impl Plan {
    /// True if a rollout waits because of a pod that has the new template, though that is ready.
    pub fn waits_for_canary(&self) -> bool {
        matches!(
            self.waiting,
            Some(Reason::Unsafe {
                why: Unsafe::OnCanary(_) | Unsafe::CanaryFailed(..),
                ..
            })
        )
    }

    /// True if the ensemble matches its manifest.
    pub fn at_rest(&self) -> bool {
        self.next.is_none()
            && matches!(
                self.waiting,
                None | Some(Reason::Seats(take_over::SeatWait::Asked { .. }) | Reason::Turn(_))
            )
    }
}

impl Reason {
    /// True if later rules go on. It may last for days, and makes none of their steps unsafe.
    fn lets_others_pass(&self) -> bool {
        matches!(
            self,
            Self::Deleting(_)
                | Self::Backup(_)
                | Self::NoFreeId
                | Self::Site(SiteWait::TooFewIds(_))
        )
    }
}

/// The outcome of one rule.
enum Verdict {
    /// Nothing to do: go on with the next rule.
    Pass,
    /// Take this step.
    Do(Step),
    /// Take no step until this is over.
    Wait(Reason),
}

type Rule = fn(&ValidSpec, &Rollout<'_>, &Observed) -> Verdict;

/// Makes the plan, with a forecast of the steps that follow.
pub fn plan(spec: &ValidSpec, desired: &Desired, observed: &Observed) -> Plan {
    let mut plan = next(spec, desired, observed);
    plan.cause = plan
        .next
        .as_ref()
        .and_then(|it| Cause::of(spec, desired, observed, it));
    let mut world = observed.clone();
    let mut going_on = spec.clone();
    going_on.paused = false;
    (world.turn, world.volume_refused) = (UpdateSlot::NotNeeded, None);
    if !matches!(plan.waiting, Some(Reason::QuorumLost(..))) {
        let steps = forecast(going_on, desired, world, plan.next.as_ref());
        plan.upcoming = steps.iter().map(ToString::to_string).collect();
    }
    if plan.next.is_some() || plan.waiting.is_some() {
        plan.blocked_by = advice::of_members(observed).map(|it| it.message).collect();
        // Members load a renewed certificate within moments, but a new CA waits for them.
        let certificates = &observed.certificates;
        let matters =
            |it: &&Awaited| certificates.phase.is_some() || !matches!(it, Awaited::Members(_));
        if let Some(awaited) = certificates.waits_for.as_ref().filter(matters) {
            let reason = Reason::Certificates(awaited.clone());
            plan.blocked_by
                .extend((plan.waiting.as_ref() != Some(&reason)).then(|| reason.to_string()));
        }
        if rollout::keeps_three_voters(spec, &Rollout::of(desired, observed), observed) {
            plan.blocked_by.push(words::KEEPS_THREE_VOTERS.into());
        }
    }
    plan
}

/// Finds the next step, or what to wait for.
pub fn next(spec: &ValidSpec, desired: &Desired, observed: &Observed) -> Plan {
    let rollout = &Rollout::of(desired, observed);
    if rollout::keeps_three_voters(spec, rollout, observed) {
        let mut three = spec.clone();
        three.voters.replicas = 3;
        return next(&three, desired, observed);
    }
    let mut plan = Plan::default();
    let (refused, mut postponed) = (observed.volume_refused, Vec::new());
    let mut left_over = None;
    // A pause must not let a second history grow.
    let is_paused = spec.paused && !observed.must_not_lead(spec.follow.as_ref());
    for rule in Mode::of(spec, observed).rules() {
        match rule(spec, rollout, observed) {
            Verdict::Pass => {}
            Verdict::Do(Step::Restart { id }) if tls::lacks_certificate(desired, observed, id) => {
                let (step, why) = (Step::Restart { id }.to_string(), Unsafe::NoCertificate);
                plan.waiting = Some(Reason::Unsafe { step, why });
                break;
            }
            Verdict::Do(step) if is_paused => {
                plan.waiting = Some(Reason::Paused(step.to_string()));
                break;
            }
            Verdict::Do(step) if refused.is_some() && step.volume_request().is_some() => {
                postponed.push(step);
            }
            Verdict::Do(step) => {
                plan.next = Some(step);
                break;
            }
            Verdict::Wait(reason) if reason.lets_others_pass() => {
                left_over = left_over.or(Some(reason))
            }
            Verdict::Wait(reason) => {
                plan.waiting = Some(reason);
                break;
            }
        }
    }
    // If the voter that the backup needs is down, other waits only follow from that.
    let is_root = matches!(&left_over, Some(Reason::Backup(ids)) if ids.iter().any(|id| observed.votes(*id) && !observed.healthy(*id)));
    if plan.at_rest() || is_root && plan.next.is_none() && !spec.paused {
        plan.waiting = left_over.or(plan.waiting);
    }
    // A cluster that expands no volume may still create one, and the other way round.
    let postponed = postponed.into_iter();
    let postponed = postponed.min_by_key(|step| step.volume_request() == refused);
    let certify = observed.certificates.chore.clone().filter(|_| !spec.paused);
    if let (None, Some(step)) = (&plan.next, certify.map(Step::Certify).or(postponed)) {
        (plan.next, plan.waiting) = (Some(step), None);
    }
    plan
}

/// Decides the first members once, and repeats the step until each has a volume. One may lose its
/// volume before there was a leader, and the others cannot begin without it. An ensemble that has
/// ever had a leader is never bootstrapped again.
fn bootstrap(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(initial) = &observed.initial else {
        return Verdict::Do(first_members(spec, observed));
    };
    // Its members do not wait for each other, so missing ones are created like any others.
    if observed.standby().is_some() {
        return Verdict::Pass;
    }
    let was_led = observed.was_led();
    if was_led && observed.members.is_empty() && spec.backup.is_none() {
        return Verdict::Wait(Reason::AllLost);
    }
    let fewer = |role: Role| spec.role(role).replicas < initial.with_role(role).count();
    if !was_led && (fewer(Role::Voter) || fewer(Role::Observer)) {
        match begin_anew(spec, observed, initial) {
            Verdict::Pass => {}
            verdict => return verdict,
        }
    }
    let lacks_volume = |id: &ServerId| !observed.members.contains_key(id);
    if was_led || !initial.servers.keys().any(lacks_volume) {
        return Verdict::Pass;
    }
    Verdict::Do(Step::Bootstrap {
        voters: initial.voters().collect(),
        observers: initial.with_role(Role::Observer).collect(),
    })
}

/// Starts over with fewer members. The first ones may never have found room in the cluster, and now
/// the manifest asks for fewer. A new ensemble only begins its history when all voters have seen
/// each other. So if one of them has never existed there is no history, and all of them may be
/// deleted. The one that has never existed is the proof, and is therefore deleted last. Nor is
/// there a history if one has no volume yet and none has been started.
fn begin_anew(spec: &ValidSpec, observed: &Observed, initial: &Membership) -> Verdict {
    let members = &observed.members;
    if members.is_empty() {
        return Verdict::Do(first_members(spec, observed));
    }
    let unprovisioned = |id: &ServerId| members.get(id).is_some_and(|member| member.unprovisioned);
    let is_new = |member: &Member| member.instance == Instance::New;
    let first = members.keys().next().copied();
    let has_room = initial.servers.keys().all(|id| members.contains_key(id));
    let first = first.filter(|_| !has_room && members.values().all(is_new));
    let Some(proof) = initial.voters().find(unprovisioned).or(first) else {
        return Verdict::Pass;
    };
    let stopping = members
        .iter()
        .filter(|(_, member)| member.instance == Instance::Stopping);
    let stopping: Vec<ServerId> = stopping.map(|(id, _)| *id).collect();
    if !stopping.is_empty() {
        return Verdict::Wait(Reason::Stopping(stopping));
    }
    let id = members
        .keys()
        .copied()
        .find(|id| *id != proof)
        .unwrap_or(proof);
    let data = Retention::Delete;
    Verdict::Do(Step::retire(id, data))
}

fn first_members(spec: &ValidSpec, observed: &Observed) -> Step {
    let ids = observed.ids_for_members(spec.follow.as_ref()).map(ServerId);
    let mut ids = ids.filter(|id| !spec.reserves(*id));
    Step::Bootstrap {
        voters: ids.by_ref().take(spec.voters.replicas).collect(),
        observers: ids.take(spec.observers.replicas).collect(),
    }
}

/// Starts members that are down. A member that has never run waits until it is part of the
/// membership. One that has run before is started even if no membership is known, because that is
/// what restores the quorum.
fn start(_: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let lists = |membership: Option<&Membership>, id| {
        membership.is_some_and(|it| it.servers.contains_key(&id))
    };
    let belongs = |id: ServerId| lists(observed.in_force(), id);
    let founds = |id| observed.committed.is_none() && lists(observed.initial.as_ref(), id);
    // A single voter that has proposed to promote others needs them, whatever the manifest says by
    // now.
    let leader = observed.leader().and_then(|id| observed.members.get(&id));
    let answer = leader.and_then(|leader| leader.answer.as_ref());
    let proposes = answer.is_some_and(|answer| answer.config_version.is_none());
    let left = |id: ServerId| observed.in_force().is_some() && !belongs(id) && !proposes;
    let has_crashed = |member: &Member| member.pod.restarts > 0;
    let may_start = |(id, member): &(&ServerId, &Member)| match member.instance {
        _ if member.retired || member.lost_its_volume() => false,
        _ if observed.recovery.is_former(**id) => false,
        _ if tls::lacks_certificate(rollout.desired, observed, **id) => false,
        _ if node_capacity::gives_way(observed, **id) => false,
        Instance::New if recovery::is_first_voter(observed, **id) => true,
        Instance::New => belongs(**id) || (member.founder && founds(**id)),
        Instance::Stopped if member.restored => {
            !observed.is_copy_of_voter(**id) && belongs(**id) && safety::confirmed(observed).is_ok()
        }
        Instance::Stopped => !left(**id),
        // Its pod was refused. After the pause it counts as stopped again.
        Instance::Failed if member.restored && member.pod.name.is_none() => false,
        Instance::Failed
            if has_crashed(member) && rollout::would_prolong_outage(rollout, observed) =>
        {
            false
        }
        Instance::Failed if rollout::keeps_its_pod(rollout, observed, member) => false,
        // A new configuration ends the pause after a failure.
        Instance::Failed => {
            rollout.standing(**id).is_some_and(Standing::is_outdated)
                && !left(**id)
                && !safety::may_serve_unseen(observed, **id)
        }
        Instance::Running | Instance::Stopping => false,
    };
    for_all(observed.members.iter().filter(may_start), |ids| {
        Verdict::Do(Step::Start { ids })
    })
}

/// Deletes pods that have found no node and must not run any more. Such a pod does not keep its
/// claim from being deleted, and would start with the next claim of that name, even with a copy
/// from a backup. No quorum relies on it. Those that [give way](node_capacity) to a voter go, too.
fn stop_unscheduled(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let unwanted = observed.members.iter().filter(|(id, member)| {
        let has_no_node = member.pod.name.is_some() && member.pod.node.is_none();
        member.instance == Instance::Failed
            && has_no_node
            && (member.retired || member.restored || node_capacity::gives_way(observed, **id))
    });
    for_all(unwanted, |ids| Verdict::Do(Step::Stop { ids }))
}

/// Without a leader nothing else is known to be safe.
fn lead(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    if safety::led_membership(observed).is_ok() {
        return Verdict::Pass;
    }
    if copies::is_quorum_lost(spec, observed) {
        let copies = copies::copies(spec, observed);
        let best = copies.iter().find_map(|it| it.approval());
        return Verdict::Wait(Reason::QuorumLost(best, copies::shortfall(observed)));
    }
    match suspension::stop(observed, |_, it| {
        copies::holds_up_new_history(spec, observed, it)
    }) {
        Verdict::Pass => Verdict::Wait(Reason::NoLeader(observed.with_role(Role::Voter).collect())),
        verdict => verdict,
    }
}

/// Rewrites stale configuration files before their members need them. Those of a standby restart.
fn render(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let stale = observed.members.iter().filter(|(id, member)| {
        member.stale_file && observed.healthy(**id) && observed.standby().is_none()
    });
    for_all(stale, |ids| Verdict::Do(Step::Render { ids }))
}

/// Expands the volumes of members that cannot write any more. A server that fails on its node may
/// lack the room to start.
fn grow_full(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let fails = |member: &Member| member.instance == Instance::Failed && member.pod.node.is_some();
    grow_if(observed, |member| member.is_blocked() || fails(member))
}

/// Expands volumes while they are in use.
fn grow(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    grow_if(observed, |member| member.outgoing.is_none())
}

fn grow_if(observed: &Observed, holds: impl Fn(&Member) -> bool) -> Verdict {
    let small = |member: &Member| member.undersized && member.keeps_data() && holds(member);
    let mut members = observed.members.iter();
    match members.find(|(_, member)| small(member)) {
        Some((id, _)) => Verdict::Do(Step::GrowVolume { id: *id }),
        None => Verdict::Pass,
    }
}

/// Waits for the members that are not ready, unless all of them are excused observers.
fn rest_unless_excused(spec: &ValidSpec, rollout: &Rollout<'_>, observed: &Observed) -> Verdict {
    let mut members = observed.members.iter();
    match members.all(|(id, it)| it.retired || it.is_excused || observed.ready(*id)) {
        true => Verdict::Pass,
        false => rest(spec, rollout, observed),
    }
}

fn rest(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let committed = observed.in_force();
    let has_left = |id: &ServerId| committed.is_some_and(|it| it.role(*id).is_none());
    let away = |instances: &[Instance]| -> Vec<ServerId> {
        let members = observed.members.iter().filter(|(id, _)| !has_left(id));
        let away = members.filter(|(id, member)| member.keeps_data() && !observed.ready(**id));
        away.filter(|(_, member)| instances.contains(&member.instance))
            .map(|(id, _)| *id)
            .collect()
    };
    let failed = away(&[Instance::Failed]);
    if !failed.is_empty() {
        return Verdict::Wait(Reason::Failed(failed));
    }
    let starting = away(&[
        Instance::New,
        Instance::Stopped,
        Instance::Running,
        Instance::Stopping,
    ]);
    if !starting.is_empty() {
        return Verdict::Wait(Reason::Starting(starting));
    }
    let members = observed.members.iter();
    let stopping = members.filter(|(id, member)| has_left(id) && !member.retired);
    for_all(stopping, |ids| Verdict::Wait(Reason::Stopping(ids)))
}

/// One verdict for all these members. Passes if there are none.
fn for_all<'a>(
    members: impl Iterator<Item = (&'a ServerId, &'a Member)>,
    verdict: fn(Vec<ServerId>) -> Verdict,
) -> Verdict {
    let ids: Vec<ServerId> = members.map(|(id, _)| *id).collect();
    match ids.is_empty() {
        true => Verdict::Pass,
        false => verdict(ids),
    }
}
