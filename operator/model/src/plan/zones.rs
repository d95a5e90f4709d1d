//! The spread of the voters over the zones. The scheduler places them, so this only judges and
//! advises. Also which servers an observer finds in its own zone.

use std::collections::BTreeMap;

use zoo::keys::MIN_OBSERVERS;

use crate::membership::{Role, ServerId};
use crate::observed::Observed;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// The zones with the fewest other voters, in which the pod of this member should be. Empty if any
/// will do.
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

/// A zone without which there is no quorum, and its voters. Fewer than three voters always have
/// one.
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

/// For each zone, the servers there that can be observer masters: its voters, and its first
/// observer, as `zoo.cfg` lists them. Empty while observers learn from the leader, and if all
/// members share a zone.
pub fn near_servers(
    spec: &ValidSpec,
    desired: &Desired,
    observed: &Observed,
) -> BTreeMap<String, String> {
    let Some(known) = observed
        .known()
        .filter(|_| uses_masters(spec, desired, observed))
    else {
        return BTreeMap::new();
    };
    let mut near: BTreeMap<String, (Vec<ServerId>, Option<ServerId>)> = BTreeMap::new();
    for (id, member) in &observed.members {
        let (Some(zone), Some(role)) = (&member.pod.zone, known.role(*id)) else {
            continue;
        };
        let (voters, first_observer) = near.entry(zone.clone()).or_default();
        match role {
            Role::Voter => voters.push(*id),
            Role::Observer => *first_observer = first_observer.or(Some(*id)),
        }
    }
    if near.len() == 1 {
        near.clear();
    }
    let listed = |(zone, (voters, first_observer)): (String, (Vec<ServerId>, Option<ServerId>))| {
        let ids = voters.into_iter().chain(first_observer);
        (zone, Vec::from_iter(ids.map(|id| id.to_string())).join(","))
    };
    near.into_iter().map(listed).collect()
}

fn uses_masters(spec: &ValidSpec, desired: &Desired, observed: &Observed) -> bool {
    let key = zoo::keys::find(MIN_OBSERVERS).expect("the key is in the table");
    let least = desired.observer.keys.get(key.name);
    let least = zoo::keys::number(least.map_or(key.default, String::as_str)).unwrap_or_default();
    let are_many = (1..=observed.with_role(Role::Observer).count() as i64).contains(&least);
    observed.standby().is_none() && (are_many || spec.observer_port().is_some())
}
