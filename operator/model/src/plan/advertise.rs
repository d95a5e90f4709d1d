//! Keeps the members' client addresses in the membership, or out of it.
//!
//! Curator replaces its connect string by these addresses, and moves to them at once. So either all
//! members are listed or none, and a new one only when it serves. A client outside the cluster can
//! reach none of them. Beyond [`HOSTS_MAX`] members, the list is the same as the connect string.

use super::take_over::SeatStep;
use super::take_over::names::advertised;
use super::{Step, Verdict};
use crate::membership::{Address, Membership, Role, Server, ServerId, with_roles};
use crate::observed::{HOSTS_MAX, Observed};
use crate::wanted::valid_spec::ValidSpec;

/// The lines that a step adds to the membership or changes in it. `address_of` tells where a server
/// is.
pub fn written_by(
    step: &Step,
    spec: &ValidSpec,
    observed: &Observed,
    address_of: impl Fn(ServerId) -> Address,
) -> Vec<(ServerId, Server)> {
    let committed = observed.committed.clone().unwrap_or_default();
    let as_before = |(id, role): (ServerId, Role)| {
        let listed = committed.servers.get(&id).map(|it| &it.address);
        let address = address_of(id).for_clients_like(listed);
        (id, Server { role, address })
    };
    let renewed = |(&id, &Server { role, .. }): (&ServerId, &Server)| {
        let member = observed.members.get(&id).map(|it| it.address.clone());
        let own = member.unwrap_or_else(|| address_of(id));
        let address = to_list(spec, observed, id, own);
        (id, Server { role, address })
    };
    match step {
        Step::Join { ids, .. } => with_roles(&[], ids).map(as_before).collect(),
        Step::Promote { ids, .. } => with_roles(ids, &[]).map(as_before).collect(),
        Step::Rename { .. } | Step::Seat(SeatStep::Rename(_)) => {
            committed.servers.iter().map(renewed).collect()
        }
        _ => Vec::new(),
    }
}

/// Rewrites the lines once all members are healthy or absent, and have loaded the certificates with
/// their names. Nothing waits for that.
pub(super) fn rule(spec: &ValidSpec, observed: &Observed, committed: &Membership) -> Verdict {
    let own = |id: &ServerId| observed.members.get(id).map(|it| &it.address);
    let differs = |(id, server): (&ServerId, &Server)| {
        own(id).is_some_and(|own| to_list(spec, observed, *id, own.clone()) != server.address)
    };
    let is_in_place = |(id, server): (&ServerId, &Server)| {
        (observed.healthy(*id) || observed.is_excused(*id))
            && own(id).is_some_and(|own| own.host == server.address.host)
    };
    let Membership { servers, version } = committed;
    match servers.iter().any(differs)
        && servers.iter().all(is_in_place)
        && observed.certificates.waits_for.is_none()
        && !observed.is_reconfiguring()
    {
        true => Verdict::Do(Step::Rename { version: *version }),
        false => Verdict::Pass,
    }
}

/// An address as the membership should have it.
fn to_list(spec: &ValidSpec, observed: &Observed, id: ServerId, mut address: Address) -> Address {
    if let Some(own) = address.client_host.take() {
        address.client_host = advertised(spec, observed, id, &own).or(Some(own));
    }
    let mut servers = observed.committed.iter().flat_map(|it| it.servers.values());
    let is_asked = spec.outside.advertise.is_some() || spec.aliases.iter().any(|it| it.advertise);
    match is_asked || servers.any(|it| it.address.client_port != 0) {
        true => spec.outside.listed(for_clients(observed, id, address)),
        false => address.for_clients_like(None),
    }
}

/// A member's address in a list that clients can use. Of many observers, the first has the address
/// of their Service, and the others have none.
fn for_clients(observed: &Observed, id: ServerId, address: Address) -> Address {
    let committed = observed.committed.as_ref();
    let Some(committed) = committed.filter(|it| it.role(id) == Some(Role::Observer)) else {
        return address;
    };
    let room = HOSTS_MAX.saturating_sub(committed.voters().count());
    let place = committed
        .with_role(Role::Observer)
        .take(room)
        .position(|it| it == id);
    let service = observed
        .observers_service()
        .filter(|_| committed.servers.len() > HOSTS_MAX);
    let never_served = observed.is_excused(id) && committed.servers[&id].address.client_port == 0;
    match (service, place) {
        (Some(service), Some(0)) => Address {
            client_host: service.rsplit_once(':').map(|(host, _)| host.to_owned()),
            ..address
        },
        (None, Some(_)) if !never_served => address,
        _ => address.for_clients_like(None),
    }
}
