//! Restarts observers by a share. The first goes alone, so that a bad edit costs one member. After
//! that, each observer that comes back makes room for the next.
//!
//! All that fit go in one step. A pass asks every member and reads all objects, so a pass for each
//! observer would make a rollout grow with the square of their number.

use std::collections::BTreeMap;

use super::Step;
use super::canary;
use super::safety::Unsafe;
use crate::membership::{Role, ServerId};
use crate::observed::Observed;
use crate::plan::standing::{Rollout, Standing};
use crate::wanted::valid_spec::ValidSpec;

/// How many observers may be away when this member restarts, itself included.
pub(super) fn at_once(
    spec: &ValidSpec,
    rollout: &Rollout<'_>,
    observed: &Observed,
    id: ServerId,
) -> usize {
    let has_returned = |id| rollout.standing(id) == Some(Standing::Well);
    match present(observed).any(has_returned) && !canary::is_untried(rollout.desired, observed, id)
    {
        true => spec.observers_at_once.of(present(observed).count()),
        false => 1,
    }
}

/// The restart of as many of the `due` observers as `at_once` and the zones allow.
pub(super) fn next(
    observed: &Observed,
    due: impl Iterator<Item = ServerId>,
    at_once: usize,
) -> Result<Step, Unsafe> {
    let (ready, away): (Vec<_>, Vec<_>) = present(observed).partition(|id| observed.ready(*id));
    let zone = |id: &ServerId| observed.members[id].pod.zone.as_ref();
    // For each zone: its observers that are ready, and how many of those this step takes.
    let mut zones: BTreeMap<_, (usize, usize)> = BTreeMap::new();
    for id in &ready {
        zones.entry(zone(id)).or_default().0 += 1;
    }
    let is_spare = |id: &ServerId| {
        let (ready, taken) = zones.entry(zone(id)).or_default();
        // A zone's only observer must restart, too. An observer between two pods has no zone, so
        // only if none is away is it known to be the only one.
        let is_spare = *ready > *taken + 1 || *taken == 0 && away.is_empty();
        *taken += usize::from(is_spare);
        is_spare
    };
    let mut ids = Vec::from_iter(
        due.filter(is_spare)
            .take(at_once.saturating_sub(away.len())),
    );
    ids.sort();
    match ids[..] {
        [] => Err(Unsafe::NotServing(away)),
        [id] => Ok(Step::Restart { id }),
        _ => Ok(Step::RestartObservers { ids }),
    }
}

/// The observers of the membership, without those that nothing waits for.
fn present(observed: &Observed) -> impl Iterator<Item = ServerId> {
    let listed = |id: &ServerId| observed.in_force().is_some_and(|it| it.role(*id).is_some());
    let observers = observed.with_role(Role::Observer).filter(listed);
    observers.filter(|id| !observed.is_excused(*id))
}
