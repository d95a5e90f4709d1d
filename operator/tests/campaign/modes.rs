//! Checks that a take-over or a standby is at rest.

use operator::crd::maintenance::REPLACE_ANNOTATION;
use operator::membership::ServerId;
use operator::wanted::valid_spec::ValidSpec;

use super::api_model::{Key, Kind, SEATS, World, is_old};

/// Checks that members have the seats that the spec asks for, and old servers the others.
pub fn settled_seats(world: &World, spec: &ValidSpec) -> Result<(), String> {
    let left = SEATS.saturating_sub(spec.take_over.as_ref().map_or(0, |it| it.seats));
    if world.replicas() != Some(left) {
        return Err(format!(
            "the StatefulSet has {:?} replicas",
            world.replicas()
        ));
    }
    for id in 1..=SEATS {
        let wanted = if id <= left { Kind::Old } else { Kind::Member };
        let server = world.server(ServerId(id));
        if !server.is_some_and(|it| it.kind == wanted && world.is_serving(it)) {
            return Err(format!("no {wanted:?} serves in seat {id}"));
        }
        let pod = world.store.find(&World::seat_key(id));
        if pod.is_some_and(|it| !it["metadata"]["deletionTimestamp"].is_null()) {
            return Err(format!("the pod in seat {id} is about to end"));
        }
    }
    Ok(())
}

/// Checks that placeholders have the seats of a StatefulSet that is left behind.
pub fn settled_placeholders(world: &World) -> Result<(), String> {
    let is_held = |key: &Key| world.store.find(key).is_some_and(|pod| !is_old(pod));
    let mut seats = (1..=SEATS).map(World::seat_key);
    match seats.find(|key| world.replicas().is_some() && !is_held(key)) {
        Some(key) => Err(format!("{} is no placeholder", key.name)),
        None => Ok(()),
    }
}

/// Checks that as many members follow the source as the spec asks for, and that none of them is to
/// be replaced.
pub fn settled_standby(world: &World, spec: &ValidSpec) -> Result<(), String> {
    let follow = spec.follow.as_ref().unwrap();
    let has_voters = follow.secret_name.is_none() || follow.allow_promotion;
    let wanted = spec.voters.replicas * usize::from(has_voters) + spec.observers.replicas;
    let servers = &world.ensemble.servers;
    // An operator whose cache has not shown the request yet is at rest, too.
    let is_asked = |id: &u32| {
        let claim = world.store.find(&World::claim_key(*id));
        claim.is_some_and(|it| !it["metadata"]["annotations"][REPLACE_ANNOTATION].is_null())
    };
    if let Some(id) = servers.values().map(|it| it.id).find(is_asked) {
        return Err(format!("member {id} was to be replaced"));
    }
    match servers.len() == wanted && servers.values().all(|it| world.is_serving(it)) {
        true => Ok(()),
        false => Err(format!("{wanted} members should follow the source")),
    }
}

/// Checks that each old host name leads to a server that serves.
pub fn settled_aliases(world: &World, spec: &ValidSpec) -> Result<(), String> {
    if spec.aliases.iter().all(|it| it.service != "zk-headless") {
        return Ok(());
    }
    let serving = world.ensemble.servers.values();
    let serving = serving.filter(|it| world.is_serving(it));
    let count = world.voters().len().min(SEATS as usize);
    let mut hosts = (0..count).map(|it| format!("zk-{it}.zk-headless.ns.svc.cluster.local"));
    let leads = |host: &String| {
        let mut addresses = serving.clone().map(|it| format!("{}:2181", it.ip));
        addresses.any(|it| world.leads_to(host, &it))
    };
    hosts
        .find(|it| !leads(it))
        .map_or(Ok(()), |it| Err(format!("{it} leads to no server")))
}

/// True if a pod that is no member may be left from a take-over.
pub fn may_stay(world: &World, spec: &ValidSpec, pod: &Key) -> bool {
    let has_set = world.replicas().is_some();
    pod.name.starts_with("zk-") && (has_set || spec.take_over.is_some())
        || pod.name.starts_with("set-aside-") && has_set
}
