//! Moves the leader: once if the manifest names its epoch, and whenever all is calm if it is
//! outside the preferred zone.

use k8s_openapi::jiff::Timestamp;

use super::{Reason, Step, Verdict, safety};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::leader_changes::Cause;
use crate::membership::{Role, ServerId};
use crate::observed::{Observed, epoch};
use crate::plan::standing::Rollout;
use crate::wanted::valid_spec::ValidSpec;

pub(super) fn rule(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(leader) = observed.leader() else {
        return Verdict::Pass;
    };
    let is_safe = safety::may_restart(observed, leader, 1);
    let step = match target(spec, observed) {
        Some(Target::Anyone) => match successor(spec, observed) {
            Some(to) if obstacle(observed, to).is_none() => Step::MoveLeader { to },
            _ => Step::Restart { id: leader },
        },
        Some(Target::Voter(to)) if obstacle(observed, to).is_none() => Step::MoveLeader { to },
        Some(Target::Zone(to)) if observed.is_calm && !spec.paused && is_safe.is_ok() => {
            match obstacle(observed, to) {
                None => Step::MoveLeader { to },
                Some(_) => return Verdict::Pass,
            }
        }
        Some(Target::Voter(_) | Target::Zone(_) | Target::EmptyZone) | None => {
            return Verdict::Pass;
        }
    };
    match is_safe {
        Ok(()) => Verdict::Do(step),
        Err(why) => Verdict::Wait(Reason::Unsafe {
            step: step.to_string(),
            why,
        }),
    }
}

/// The reason why the leader stays though the manifest wants another: one word, and a message.
pub(crate) fn refusal(spec: &ValidSpec, observed: &Observed) -> Option<(&'static str, String)> {
    match target(spec, observed)? {
        Target::Anyone => None,
        Target::Voter(to) => Some((MOVE_REFUSED, obstacle(observed, to)?)),
        Target::Zone(to) => Some(("OutsideZone", obstacle(observed, to)?)),
        Target::EmptyZone => {
            let zone = spec.preferred_leader_zone.as_ref()?;
            let words = format!("no voter is in zone {zone}; check spec.preferredLeaderZone");
            Some(("OutsideZone", words))
        }
    }
}

/// True if the ensemble has been ready under this leader for a minute. Each move of the last day
/// makes that four times as long, so a zone that keeps losing the leader soon gets it back only
/// rarely. A move that is only tried ends the readiness, too.
pub(crate) fn is_calm(
    observed: &Observed,
    status: &ZooKeeperEnsembleStatus,
    now: Timestamp,
) -> bool {
    let Some(ready) = status.condition("Ready", "True") else {
        return false;
    };
    let age_s = |time: Timestamp| now.as_second() - time.as_second();
    let changes = &status.leader_changes;
    let history = changes.history.iter();
    let moves = history.filter(|it| it.cause == Cause::Move && age_s(it.time.0) < DAY_S);
    let wait_s = moves.fold(CALM_S, |wait_s, _| wait_s.saturating_mul(4));
    let last = changes.history.last().map(|it| it.time.0);
    let mut events = last.into_iter().chain([ready.last_transition_time.0]);
    status.epoch == current_epoch(observed)
        && changes.undecided.is_none()
        && events.all(|time| age_s(time) >= wait_s)
}

/// True if a user has asked the current leader to hand over.
pub(super) fn is_requested(spec: &ValidSpec, observed: &Observed) -> bool {
    matches!(
        target(spec, observed),
        Some(Target::Anyone | Target::Voter(_))
    )
}

/// The leader that the manifest wants in place of the current one.
enum Target {
    Anyone,
    Voter(ServerId),
    /// This voter of the preferred zone.
    Zone(ServerId),
    /// A voter of the preferred zone, which has none.
    EmptyZone,
}

fn target(spec: &ValidSpec, observed: &Observed) -> Option<Target> {
    let leader = observed.leader()?;
    match spec.move_leader_to {
        _ if current_epoch(observed) != spec.move_leader_of_epoch => {}
        None => return Some(Target::Anyone),
        Some(to) if to != leader => return Some(Target::Voter(to)),
        Some(_) => {}
    }
    if spec.preferred_leader_zone.is_none() || is_preferred(spec, observed, leader) {
        return None;
    }
    match successor(spec, observed).filter(|id| is_preferred(spec, observed, *id)) {
        Some(to) => Some(Target::Zone(to)),
        // A voter without a pod may be in that zone.
        None => observed.is_whole().then_some(Target::EmptyZone),
    }
}

/// The best voter but the leader.
fn successor(spec: &ValidSpec, observed: &Observed) -> Option<ServerId> {
    let voters = observed.committed.as_ref()?.voters();
    let others = voters.filter(|id| observed.leader() != Some(*id));
    others.max_by_key(|id| (is_preferred(spec, observed, *id), *id))
}

fn is_preferred(spec: &ValidSpec, observed: &Observed, id: ServerId) -> bool {
    let zone = observed
        .members
        .get(&id)
        .and_then(|it| it.pod.zone.as_ref());
    zone.is_some() && zone == spec.preferred_leader_zone.as_ref()
}

/// The reason why the leader cannot be asked to hand over to this member, however long one waits.
fn obstacle(observed: &Observed, to: ServerId) -> Option<String> {
    let committed = observed.committed.as_ref()?;
    if committed.role(to) != Some(Role::Voter) {
        return Some(format!("member {to} is not a voter"));
    }
    let is_apache = |id: &ServerId| {
        let answer = observed.members.get(id).and_then(|it| it.answer.as_ref());
        answer.is_some_and(|it| it.is_apache)
    };
    if let Some(id) = committed.voters().find(is_apache) {
        return Some(format!(
            "member {id} runs Apache's server, and must be upgraded first"
        ));
    }
    let leader = observed.members.get(&observed.leader()?)?;
    let words = "the leader has an old password of the superuser; move it without naming a voter";
    leader.old_password.then(|| words.into())
}

fn current_epoch(observed: &Observed) -> Option<i64> {
    observed.leader_zxid().map(|zxid| epoch(zxid) as i64)
}

/// Reason of the condition `LeaderNotMoved` if `moveLeaderTo` cannot be carried out.
pub const MOVE_REFUSED: &str = "MoveRefused";
const CALM_S: i64 = 60;
const DAY_S: i64 = 86_400;
