//! The spread of the voters over the zones. The scheduler places them, so this only judges and advises.

use std::collections::BTreeMap;

use crate::membership::{Role, ServerId};
use crate::observed::Observed;

/// The zones with the fewest other voters, in which the pod of this member should be. Empty if any will do.
pub fn emptiest(observed: &Observed, id: ServerId) -> Vec<String> {
    if !observed.with_role(Role::Voter).any(|voter| voter == id) {
        return Vec::new();
    }
    // A successor belongs where an outgoing voter is, and the leader is the last of those.
    let outgoing = observed
        .with_role(Role::Voter)
        .filter(|it| observed.is_outgoing(*it));
    let leaves = outgoing.min_by_key(|it| observed.leader() == Some(*it));
    let others = by_zone(
        observed,
        observed
            .with_role(Role::Voter)
            .filter(|it| *it != id && Some(*it) != leaves),
    );
    let count = |zone: &String| others.get(zone).map_or(0, Vec::len);
    let fewest = observed.zones.iter().map(count).min();
    let mut zones = Vec::from_iter(observed.zones.iter().cloned());
    zones.retain(|zone| Some(count(zone)) == fewest);
    match zones.len() < observed.zones.len() {
        true => zones,
        false => Vec::new(),
    }
}

/// A zone without which there is no quorum, and its voters. Fewer than three voters always have one.
pub(crate) fn crowded(observed: &Observed) -> Option<(&String, Vec<ServerId>)> {
    let known = observed.known()?;
    let voters = known.voters().count();
    let spare = voters.saturating_sub(known.quorum());
    let mut zones = by_zone(observed, known.voters()).into_iter();
    zones.find(|(_, ids)| ids.len() > spare && spare > 0)
}

/// True if an even spread over the zones that have nodes would survive the loss of any.
pub(crate) fn are_enough(observed: &Observed) -> bool {
    observed.known().is_some_and(|known| {
        let voters = known.voters().count();
        observed.zones.len() * voters.saturating_sub(known.quorum()) >= voters
    })
}

fn by_zone(
    observed: &Observed,
    ids: impl Iterator<Item = ServerId>,
) -> BTreeMap<&String, Vec<ServerId>> {
    let mut zones: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for id in ids {
        if let Some(zone) = observed
            .members
            .get(&id)
            .and_then(|it| it.pod.zone.as_ref())
        {
            zones.entry(zone).or_default().push(id);
        }
    }
    zones
}
