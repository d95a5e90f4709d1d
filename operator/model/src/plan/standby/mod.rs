//! What the plan of a standby has beside the ordinary rules. Each member observes the source by
//! itself, so there is no leader to ask and no quorum to protect.
//!
//! ```text
//! SourceRuns ⇄ SourceDown ──promoteAt──▶ Promoted: members get their own list
//! ```
//!
//! Its membership is a record: the one that a promotion would start. [`Step::Enlist`] changes it in
//! place of a reconfiguration. All other rules are those of any ensemble.

mod resolve;
pub(crate) mod site;
pub(crate) mod status;

use super::{Reason, Step, Verdict, for_all, suspension};
use crate::crd::standby::{FollowState, LATEST, zxid_in};
use crate::membership::Membership;
use crate::observed::standby::Position;
use crate::observed::{Answer, Instance, Member, Observed, Resize, State};
use crate::plan::standing::Rollout;
use crate::wanted::valid_spec::ValidSpec;
use site::SiteWait;

/// Stops an ensemble that is told to follow, but has a history of its own. The usual case is a
/// former home on its old volumes: it would take writes that the new one never gets. So would a
/// home whose site was promoted.
pub(super) fn keep_from_leading(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let wait = Verdict::Wait(Reason::Site(SiteWait::OwnHistory(
        spec.namespace.clone(),
        spec.name.clone(),
    )));
    if observed.must_not_lead(spec.follow.as_ref()) {
        return match suspension::stop(observed, |_, _| true) {
            Verdict::Do(stop) => Verdict::Do(stop),
            Verdict::Pass | Verdict::Wait(_) => wait,
        };
    }
    if let Some(heir) = observed.heir(&spec.sites) {
        return match suspension::stop(observed, |_, _| true) {
            Verdict::Do(stop) => Verdict::Do(stop),
            Verdict::Pass | Verdict::Wait(_) => {
                Verdict::Wait(Reason::Site(SiteWait::Succeeded(heir.name.clone())))
            }
        };
    }
    // A promoted site has lost its status, so its manifest was read as that of a site without
    // voters. The status of this pass corrects that.
    match observed.standby().is_none() && spec.voters.replicas == 0 {
        true => wait,
        false => Verdict::Pass,
    }
}

/// Waits until a standby knows its source, and promotes it if the manifest approves that.
pub(super) fn rule(spec: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let Some(follow) = observed.standby() else {
        return Verdict::Pass;
    };
    if observed.home().is_none() && follow.record.servers.is_empty() {
        let secret = follow.record.secret_name.clone();
        return Verdict::Wait(match spec.secret_problem.clone().zip(secret) {
            Some((problem, name)) => Reason::Site(SiteWait::NoSecret(problem, name)),
            None => Reason::SourceUnknown,
        });
    }
    if approval(spec).is_none() || refusal(spec, observed).is_some() {
        return Verdict::Pass;
    }
    // A member whose answer was only lost may have the newest write.
    let members = observed.members.iter();
    let unheard = members.filter(|(_, it)| it.keeps_data() && it.is_unheard());
    match for_all(unheard, |ids| Verdict::Wait(Reason::Starting(ids))) {
        Verdict::Pass => Verdict::Do(Step::PromoteStandby),
        wait => wait,
    }
}

/// Reports that no member of a standby has a leader.
pub(super) fn reach_source(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let members = || observed.members.values();
    let is_cut_off = observed.standby().is_some()
        && members().any(|it| it.answer.is_some())
        && !members().any(Member::serves);
    match is_cut_off {
        true if observed.home().is_some() => Verdict::Wait(Reason::Site(SiteWait::Home)),
        true => Verdict::Wait(Reason::NotFollowing),
        false => Verdict::Pass,
    }
}

/// Why `promoteAt` has no effect, as a reason and in words. `None` if it has one, or is not set.
fn refusal(spec: &ValidSpec, observed: &Observed) -> Option<(&'static str, String)> {
    let approval = Some(approval(spec)?.clone());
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
    let own = observed
        .best_copy()
        .map(|(zxid, _)| zxid)
        .filter(|own| *own < needed)?;
    let words = format!(
        "the standby ends at {own:#x}, and the source at {needed:#x}; start the source and try again, or accept the loss with {LATEST:?}"
    );
    Some(("StandbyBehind", words))
}

/// The value of `promoteAt`.
fn approval(spec: &ValidSpec) -> Option<&String> {
    spec.follow.as_ref()?.promote_at.as_ref()
}

/// After the promotion: gives members their own list. They change over as soon as they find it in
/// their file.
pub(super) fn convert(_: &ValidSpec, _: &Rollout<'_>, observed: &Observed) -> Verdict {
    let promoted = observed
        .follow
        .as_ref()
        .filter(|it| !it.record.is_standby());
    let is_due = |id| promoted.is_some_and(|it| it.unpromoted.contains(id));
    let due = observed
        .members
        .iter()
        .filter(|(id, it)| is_due(*id) && runs(it) && !it.retired);
    for_all(due, |ids| Verdict::Do(Step::Render { ids }))
}

/// For a forecast: lets every member catch up, and the source stop if the manifest expects that.
pub(super) fn settle(spec: &ValidSpec, world: &mut Observed) {
    let state = approval(spec).map_or(State::Observer, |_| State::NotServing);
    let standby = Some(Position {
        zxid: u64::MAX,
        is_confirmed: true,
    });
    for member in world.members.values_mut() {
        let has_failed = member.instance == Instance::Failed && member.unrecoverable.is_none();
        if has_failed || member.instance == Instance::Stopping {
            member.instance = Instance::Stopped;
        }
        let answer = Answer {
            state,
            standby,
            ..Answer::default()
        };
        member.answer = (member.instance == Instance::Running).then_some(answer);
        member.pod.ready = None;
        if member.pod.resize == Resize::Pending {
            member.pod.resize = Resize::Impossible;
        }
    }
    world.set_source(&[]);
}

fn runs(member: &Member) -> bool {
    matches!(member.instance, Instance::Running | Instance::Failed)
}
