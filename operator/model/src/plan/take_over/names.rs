//! The members behind the old host names.

use std::collections::BTreeMap;

use crate::crd::take_over::Alias;
use crate::membership::{Role, ServerId};
use crate::observed::Observed;
use crate::wanted::valid_spec::ValidSpec;

/// The member behind each numbered host name. A name stays with the id that it has in most charts,
/// or else gets a voter that has none, or else shares one. While servers call each other by these
/// names, each must lead to its own id or nowhere.
pub fn hosts(spec: &ValidSpec, observed: &Observed) -> BTreeMap<u32, ServerId> {
    let ours = observed
        .with_role(Role::Voter)
        .filter(|id| !observed.seats.foreign.contains(id));
    if let Some(record) = spec.old_names() {
        return ours.map(|id| (record.ordinal(id), id)).collect();
    }
    let voters: Vec<ServerId> = ours.collect();
    let first = u32::from(!voters.contains(&ServerId(0)));
    let usual = first..first + spec.voters.replicas as u32;
    let spare = voters.iter().filter(|id| !usual.contains(&id.0));
    let mut others = spare.chain(voters.iter().cycle());
    let mut member = |id| {
        voters
            .iter()
            .find(|it| it.0 == id)
            .or_else(|| others.next())
    };
    usual
        .clone()
        .filter_map(|id| Some((id - first, *member(id)?)))
        .collect()
}

/// A member's name for clients in the alias with `advertise`, if there is one. It has the domain of
/// its `own` name.
pub(crate) fn advertised(
    spec: &ValidSpec,
    observed: &Observed,
    id: ServerId,
    own: &str,
) -> Option<String> {
    let Alias {
        service,
        hosts: stem,
        ..
    } = spec.aliases.iter().find(|it| it.advertise)?;
    let (ordinal, _) = hosts(spec, observed)
        .into_iter()
        .find(|(_, it)| *it == id)?;
    let (stem, (_, domain)) = (stem.as_ref()?, own.split_once('.')?);
    Some(format!("{stem}-{ordinal}.{service}.{domain}"))
}
