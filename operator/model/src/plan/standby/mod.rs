//! The plan of a standby. Each member observes the source by itself, so there is no leader to ask
//! and no quorum to protect.
//!
//! ```text
//! SourceRuns ⇄ SourceDown ──promoteAt──▶ Promoted: members get their own list, and the usual rules take over
//! ```
//!
//! The initial membership is the one that a promotion would start. It follows the manifest until
//! then.

mod resolve;
pub(crate) mod site;
pub(crate) mod status;

use std::cmp::Reverse;

use super::{Reason, Rule, Step, Verdict, for_all, repair, rollout, suspension, tls};
use crate::crd::spec::Retention;
use crate::crd::standby::{FollowState, FollowStatus, LATEST, first_id, source, zxid_in};
use crate::membership::{Membership, Role, SERVER_ID_MAX, ServerId};
use crate::observed::standby::Position;
use crate::observed::{Answer, Instance, Member, Observed, State, Unrecoverable};
use crate::wanted::cluster::Cluster;
use crate::wanted::desired::Desired;
use site::SiteWait;

/// The rules of a standby, by rank.
pub(super) const RULES: &[Rule] = &[
    suspension::rule,             // all members are to stop
    know_source,                  // nothing names the source
    promote,                      // the manifest approves the promotion
    repair::cancel_wrong_volumes, // claims wait for a volume that is no longer asked for
    enlist,                       // the manifest asks for other members
    tls::certify,                 // certificates must be made or changed
    shift,                        // the manifest asks for another stage of TLS
    dismiss,                      // members are surplus or lost
    super::start,                 // members are down
    super::growth::rule,          // volumes or pods can grow without a restart
    rollout::resizing,            // a kubelet has yet to resize a pod
    restart,                      // members run with an old template or source
    super::grow,                  // volumes are too small
    reach_source,                 // no member has a leader
    super::rest,                  // members are not ready
    site::has_room,               // home allows fewer members
    repair::rest,                 // a member needs help
    repair::await_deletion,       // finalizers keep the claims of former members
    tls::rest,                    // certificates wait for others
    rollout::update_slot,         // only the operator's new release is missing
];

/// Why `promoteAt` has no effect, as a reason and in words. `None` if it has one, or is not set.
fn refusal(cluster: &Cluster, observed: &Observed) -> Option<(&'static str, String)> {
    let approval = Some(approval(cluster)?.clone());
    let record = &observed.standby()?.record;
    if record.state == FollowState::SourceRuns || record.spent_consent == approval {
        let words = "it was set while the source ran; remove it, stop the source, and set it anew";
        return Some(("SourceRan", words.into()));
    }
    let (heard, quorum) = (
        observed.positions().count(),
        observed.initial.as_ref().map_or(1, Membership::quorum),
    );
    if heard < quorum {
        let words = format!(
            "{quorum} voters must answer with a complete history, and {heard} do; bring the others back, or lower spec.voters.replicas"
        );
        return Some(("TooFewCopies", words));
    }
    // For `latest`, that is all.
    let needed = zxid_in(&approval)?.max(zxid_in(&record.source_zxid).unwrap_or_default());
    let own = observed.positions().max().filter(|own| *own < needed)?;
    let words = format!(
        "the standby ends at {own:#x}, and the source at {needed:#x}; start the source and try again, or accept the loss with {LATEST:?}"
    );
    Some(("StandbyBehind", words))
}

/// The value of `promoteAt`.
fn approval(cluster: &Cluster) -> Option<&String> {
    cluster.follow.as_ref()?.promote_at.as_ref()
}

/// After the promotion: gives members their own list. They change over as soon as they find it in
/// their file.
pub(super) fn convert(_: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let is_due = |id| observed.follow.iter().any(|it| it.unpromoted.contains(id));
    let due = observed
        .members
        .iter()
        .filter(|(id, it)| is_due(*id) && runs(it) && !it.retired);
    for_all(due, |ids| Verdict::Do(Step::Render { ids }))
}

/// For a forecast: lets every member catch up, and the source stop if the manifest expects that.
pub(super) fn settle(cluster: &Cluster, world: &mut Observed) {
    let state = approval(cluster).map_or(State::Observer, |_| State::NotServing);
    let standby = Some(Position {
        zxid: u64::MAX,
        is_confirmed: true,
    });
    for member in world.members.values_mut() {
        if member.instance == Instance::Stopping {
            member.instance = Instance::Stopped;
        }
        let answer = Answer {
            state,
            standby,
            ..Answer::default()
        };
        member.answer = (member.instance == Instance::Running).then_some(answer);
        member.pod.ready = None;
    }
    world.set_source(&[]);
}

fn record(observed: &Observed) -> &FollowStatus {
    &observed
        .standby()
        .expect("these rules run only for a standby")
        .record
}

fn know_source(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let secret = cluster
        .follow
        .as_ref()
        .and_then(|it| it.secret_name.clone());
    match cluster.secret_problem.clone().zip(secret) {
        _ if observed.home().is_some() || !record(observed).servers.is_empty() => Verdict::Pass,
        Some((problem, name)) => Verdict::Wait(Reason::Site(SiteWait::NoSecret(problem, name))),
        None => Verdict::Wait(Reason::SourceUnknown),
    }
}

fn promote(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    match approval(cluster).is_some() && refusal(cluster, observed).is_none() {
        true => Verdict::Do(Step::PromoteStandby),
        false => Verdict::Pass,
    }
}

/// Records the members that the manifest asks for, and creates their volumes. Of too many, those
/// with the most data stay.
fn enlist(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let listed = observed.initial.clone().unwrap_or_default();
    let first = first_id(cluster.follow.as_ref(), &source(&record(observed).servers));
    let has_volume = |id: &ServerId| observed.members.contains_key(id);
    // Home refuses a member with any other id.
    let allowed = observed.home().and_then(|it| zoo::site::ids(&it.ids));
    let allowed = allowed.map(|it| u32::from(*it.start())..=u32::from(*it.end()));
    let mut free: Vec<ServerId> = (allowed.clone().unwrap_or(first..=SERVER_ID_MAX))
        .map(ServerId)
        .filter(|id| !has_volume(id) && !cluster.external.contains(id))
        .collect();
    let [voters, observers] = [Role::Voter, Role::Observer].map(|role| {
        let mut ids: Vec<ServerId> = observed.with_role(role).collect();
        ids.retain(|id| allowed.iter().all(|it| it.contains(&id.0)));
        ids.sort_by_key(|id| Reverse((listed.role(*id).is_some(), observed.position(*id))));
        let wanted = cluster.role(role).replicas;
        ids.truncate(wanted);
        ids.extend(observed.choose_ids(role, free.iter().copied(), wanted - ids.len()));
        free.retain(|id| !ids.contains(id));
        ids.sort();
        ids
    });
    let is_set_up = |ids: &[ServerId], role| {
        ids.iter().all(has_volume) && listed.with_role(role).eq(ids.iter().copied())
    };
    if voters.len() < cluster.voters.replicas {
        Verdict::Wait(Reason::NoFreeId)
    } else if is_set_up(&voters, Role::Voter) && is_set_up(&observers, Role::Observer) {
        Verdict::Pass
    } else {
        Verdict::Do(Step::Bootstrap { voters, observers })
    }
}

/// Members do not talk to each other, so they need no stages in between.
fn shift(cluster: &Cluster, _: &Desired, _: &Observed) -> Verdict {
    match cluster.tls.target() {
        target if target == cluster.tls.stage => Verdict::Pass,
        target => Verdict::Do(Step::Shift(target)),
    }
}

/// Lets surplus and lost members go, but only while a voter follows the source. Otherwise theirs
/// may be the best copy. A site without voters keeps no copy for anybody.
fn dismiss(cluster: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let listed = observed.initial.clone().unwrap_or_default();
    let follows = |id| observed.healthy(id) && observed.keeps_data(id);
    if cluster.voters.replicas > 0 && !listed.voters().any(follows) {
        return Verdict::Pass;
    }
    let step = observed.members.iter().find_map(|(&id, member)| {
        let data = cluster.role(member.role).storage.when_scaled_down;
        if listed.role(id).is_some() {
            let why = member.unrecoverable.clone()?;
            let may = cluster.replace_damaged || matches!(why, Unrecoverable::NodeLost(_));
            return may.then_some(Step::Replace { id, why });
        }
        let is_due = !member.retired || member.replaced && data == Retention::Delete;
        match member.instance {
            Instance::Stopping => None,
            _ if member.is_being_deleted => None,
            _ if suspension::needs_stop(member) => Some(Step::Stop { ids: vec![id] }),
            _ => is_due.then_some(Step::retire(id, data)),
        }
    });
    step.map_or(Verdict::Pass, Verdict::Do)
}

/// Restarts outdated members: observers in waves, and voters one at a time, except for those that
/// serve nobody.
fn restart(cluster: &Cluster, desired: &Desired, observed: &Observed) -> Verdict {
    let member = |id: &ServerId| observed.members.get(id);
    let stale = rollout::running(observed).filter(|id| member(id).is_some_and(|it| it.stale_file));
    let listed = || observed.initial.iter().flat_map(|it| it.servers.keys());
    let is_fine = |id: &ServerId| observed.ready(*id) || observed.is_absent(*id);
    let is_spare = |id: &ServerId| listed().all(|other| other == id || is_fine(other));
    let mut due = rollout::due(desired, observed).chain(stale);
    let id = due.find(|id| member(id).is_some_and(Member::is_idle) || is_spare(id));
    let Some(id) = id else {
        return Verdict::Pass;
    };
    let step = rollout::update(observed, id);
    match super::canary::check(desired, observed, id) {
        Err(why) if observed.ready(id) => Verdict::Wait(Reason::Unsafe {
            step: step.to_string(),
            why,
        }),
        _ => {
            let due = rollout::due(desired, observed);
            let wave = rollout::with_others(cluster, desired, observed, id, due);
            // If only its file is stale, it is in no wave.
            Verdict::Do(wave.unwrap_or(step))
        }
    }
}

fn reach_source(_: &Cluster, _: &Desired, observed: &Observed) -> Verdict {
    let members = || observed.members.values();
    match members().any(|it| it.answer.is_some()) && !members().any(Member::serves) {
        true if observed.home().is_some() => Verdict::Wait(Reason::Site(SiteWait::Home)),
        true => Verdict::Wait(Reason::NotFollowing),
        false => Verdict::Pass,
    }
}

fn runs(member: &Member) -> bool {
    matches!(member.instance, Instance::Running | Instance::Failed)
}
