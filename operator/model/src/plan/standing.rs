//! Classifies each member against the current template, and the rollout as a whole. The rules match
//! on the result, and read no hash, trouble or readiness of a pod themselves.
//!
//! | template | state | [`Standing`] |
//! |---|---|---|
//! | current | ready | `Well` |
//! | current | not ready, and the template may be why | `Failing` |
//! | current | not ready, for a reason that no template causes | `Excused` |
//! | outdated | has something to lose | `Serving` |
//! | outdated | has served nobody for a while | `Idle` |
//! | outdated | its pod is ready, but its answer does not show if it is well | `Unknown` |

use std::collections::BTreeMap;

use super::canary::{self, is_outdated};
use super::safety::Unsafe;
use crate::membership::ServerId;
use crate::observed::{Instance, Member, Observed, TroubleKind};
use crate::wanted::desired::Desired;

/// The members' standings in one plan.
pub(super) struct Rollout<'a> {
    pub(super) desired: &'a Desired,
    observed: &'a Observed,
    standings: BTreeMap<ServerId, Standing>,
    /// Never `Canary`, which depends on the next member: see [`Self::state_for`].
    pub(super) state: RolloutState,
}

/// A member's relation to the current template; see the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Well,
    Failing(Symptom),
    Excused(Symptom),
    Serving(Update),
    Idle,
    Unknown(Update),
}

/// How a member with the current template fails to be ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Symptom {
    /// It cannot run, and the cluster blames the template.
    CannotRun,
    /// It does not answer, for another reason.
    Silent,
    /// It says that it serves, but its pod is not ready.
    FailsProbe,
    /// It answers, but is not in sync.
    OutOfSync,
}

/// What has made a member outdated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Update {
    /// Only a new release of the operator.
    Release,
    /// An edit of the manifest.
    Edit,
}

/// How far the current template has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RolloutState {
    /// A member has tried it without success so far, or is about to try it.
    Canary,
    /// Members still run with an old one.
    Proceeding,
    /// They do, and another fails with it.
    Halted,
    /// No member runs with an old one.
    Done,
}

impl<'a> Rollout<'a> {
    pub(super) fn of(desired: &'a Desired, observed: &'a Observed) -> Self {
        let classify = |(id, member): (&ServerId, &Member)| match is_outdated(desired, member) {
            true => (*id, Standing::of_outdated(desired, member)),
            false => (*id, Standing::of_current(observed, *id)),
        };
        let mut rollout = Self {
            desired,
            observed,
            standings: observed.members.iter().map(classify).collect(),
            state: RolloutState::Done,
        };
        if rollout.outdated().next().is_some() {
            rollout.state = match observed.members.keys().any(|id| rollout.halts(*id)) {
                true => RolloutState::Halted,
                false => RolloutState::Proceeding,
            };
        }
        rollout
    }

    /// `None` if it is no member.
    pub(super) fn standing(&self, id: ServerId) -> Option<Standing> {
        self.standings.get(&id).copied()
    }

    /// The state as the member sees it that is to get the template next.
    pub(super) fn state_for(&self, next: &Member) -> RolloutState {
        match self.state {
            RolloutState::Halted => RolloutState::Halted,
            _ if canary::is_under_way(self.desired, self.observed, next) => RolloutState::Canary,
            state => state,
        }
    }

    /// The members that run and would come back after a restart, with their standings.
    pub(super) fn running(&self) -> impl Iterator<Item = (ServerId, Standing)> {
        running(self.observed).map(|id| (id, self.standings[&id]))
    }

    /// The members that run with an old template.
    pub(super) fn outdated(&self) -> impl Iterator<Item = ServerId> {
        let running = self.running();
        running.filter_map(|(id, standing)| standing.is_outdated().then_some(id))
    }

    /// True if a member fails with the current template. One whose pod is being deleted counts,
    /// too: it has yet to come back with that template.
    fn halts(&self, id: ServerId) -> bool {
        let is_listed = || {
            self.observed
                .known()
                .and_then(|known| known.role(id))
                .is_some()
        };
        matches!(self.standings[&id], Standing::Failing(_))
            && match self.observed.members[&id].instance {
                Instance::Running | Instance::Failed => true,
                Instance::Stopping => is_listed(),
                Instance::New | Instance::Stopped => false,
            }
    }
}

impl Standing {
    pub(super) fn is_outdated(self) -> bool {
        match self {
            Self::Well | Self::Failing(_) | Self::Excused(_) => false,
            Self::Serving(_) | Self::Idle | Self::Unknown(_) => true,
        }
    }

    /// `Some` if it has the current template, and is not ready.
    pub(super) fn symptom(self) -> Option<Symptom> {
        match self {
            Self::Failing(symptom) | Self::Excused(symptom) => Some(symptom),
            Self::Well | Self::Serving(_) | Self::Idle | Self::Unknown(_) => None,
        }
    }

    /// True if only a new release of the operator has made it outdated, and it has something to
    /// lose. A member that lags or is not ready may be well in a moment.
    pub(super) fn is_due_for_release(self) -> bool {
        matches!(
            self,
            Self::Serving(Update::Release) | Self::Unknown(Update::Release)
        )
    }

    fn of_current(observed: &Observed, id: ServerId) -> Self {
        let member = &observed.members[&id];
        let trouble = member.trouble.as_ref().map(|trouble| trouble.kind);
        let symptom = match (&member.answer, trouble) {
            _ if observed.ready(id) => return Self::Well,
            (None, Some(TroubleKind::Template)) => Symptom::CannotRun,
            (None, _) => Symptom::Silent,
            (Some(_), _) if member.serves_unready() => Symptom::FailsProbe,
            (Some(_), _) => Symptom::OutOfSync,
        };
        // An outgoing member may find no node only because of the volume that its successor will
        // not have, or that volume may be full.
        let blames_volume =
            member.is_outgoing() && (member.pod.node.is_none() || member.is_blocked());
        match member.keeps_data() && !member.is_excused && !blames_volume {
            true => Self::Failing(symptom),
            false => Self::Excused(symptom),
        }
    }

    fn of_outdated(desired: &Desired, member: &Member) -> Self {
        let update = match &member.manifest_hash {
            Some(made) if *made != desired.template(member.role).manifest_hash => Update::Edit,
            Some(_) | None => Update::Release,
        };
        // A standby has no version.
        let mut answer = member.answer.iter();
        let is_complete = answer.any(|it| it.config_version.is_some() || it.standby.is_some());
        // An edit may be the fix for a blocked disk, but a release is not.
        let may_be_well = member.pod.ready == Some(true)
            && (!is_complete || update == Update::Release && member.is_blocked());
        match (member.is_idle(), may_be_well) {
            (true, _) => Self::Idle,
            (false, true) => Self::Unknown(update),
            (false, false) => Self::Serving(update),
        }
    }
}

/// True if a member must not get the current template from a new pod or file, because another one
/// has it and is not ready, or is a canary. A new member has nothing to lose, so it stays behind
/// only once the other's trouble is known.
pub fn stays_behind(desired: &Desired, observed: &Observed, id: ServerId) -> bool {
    // Between two pods, the file tells.
    let was_given = |member: &Member| {
        let last = member.template_hash.as_ref().or(member.file_hash.as_ref());
        last == Some(&desired.template(member.role).hash)
    };
    let Some(own) = observed.members.get(&id).filter(|own| !was_given(own)) else {
        return false;
    };
    match canary::check(desired, observed, id) {
        Err(Unsafe::OnCanary(_)) if own.instance == Instance::New => {}
        Err(_) => return true,
        Ok(()) => {}
    }
    observed.members.iter().any(|(other, member)| {
        was_given(member)
            && (own.instance != Instance::New || member.trouble.is_some())
            && matches!(Standing::of_current(observed, *other), Standing::Failing(_))
    })
}

/// The members that run and would come back after a restart. Unrecoverable members would not.
pub(super) fn running(observed: &Observed) -> impl Iterator<Item = ServerId> {
    let runs = |member: &Member| member.keeps_data() && member.instance == Instance::Running;
    let members = observed.members.iter();
    members.filter_map(move |(id, member)| runs(member).then_some(*id))
}
