//! The rules for Services and connect strings. They hold whenever an ensemble is at rest.

use std::collections::BTreeMap;

use operator::kubernetes::objects::names;
use operator::membership::Role;
use serde_json::Value;

use super::api_model::{Key, World};

/// The names of the pods behind each Service.
type Endpoints<'a> = BTreeMap<&'a str, Vec<String>>;

/// Checks all rules.
pub fn settled(world: &World) -> Result<(), String> {
    let status = &world.ensemble_object().ok_or("there is no ensemble")?["status"];
    let services = world.store.all("services").map(|(key, _)| &*key.name);
    // The aliases of a take-over lead to the members by slices, whatever they select.
    let services = services.filter(|name| !name.starts_with("zk"));
    let endpoints: Endpoints<'_> = services.map(|it| (it, world.behind(it))).collect();
    addresses_keep_their_role(world, status, &endpoints)?;
    few_services_follow_an_observer(world, &endpoints)?;
    members_can_be_reached(world, status, &endpoints)
}

/// An address may refuse only if it was never handed out, or is a former observer's, and not one of
/// the first, which the oldest connect strings have.
fn addresses_keep_their_role(
    world: &World,
    status: &Value,
    endpoints: &Endpoints<'_>,
) -> Result<(), String> {
    let services_of = |role: Role| {
        let ids = status["serverIds"][format!("{role}s")].as_array();
        Vec::from_iter(ids.into_iter().flatten().map(|id| format!("demo-{id}")))
    };
    let (of_voters, of_observers) = (services_of(Role::Voter), services_of(Role::Observer));
    for (service, pods) in endpoints {
        let is_numbered = service.ends_with(|it: char| it.is_ascii_digit());
        let mut lasting = of_voters.iter().chain(of_observers.iter().take(5));
        if pods.is_empty() && (!is_numbered || lasting.any(|it| it == service)) {
            return Err(format!("Service {service} leads nowhere"));
        }
    }
    for (role, services) in [(Role::Voter, of_voters), (Role::Observer, of_observers)] {
        let own = pods_of(world, role);
        for service in services.iter().filter(|_| !own.is_empty()) {
            let mut pods = endpoints.get(&**service).into_iter().flatten();
            if let Some(pod) = pods.find(|it| !own.contains(it)) {
                return Err(format!("{service} is for {role}s, and leads to {pod}"));
            }
        }
    }
    Ok(())
}

/// Each Service that selects a pod costs a write of an EndpointSlice when that pod changes.
fn few_services_follow_an_observer(world: &World, endpoints: &Endpoints<'_>) -> Result<(), String> {
    for pod in pods_of(world, Role::Observer) {
        let writes = endpoints.values().filter(|it| it.contains(&pod)).count();
        if writes > SLICE_WRITES_MAX {
            return Err(format!("a change of {pod} writes {writes} EndpointSlices"));
        }
    }
    Ok(())
}

fn members_can_be_reached(
    world: &World,
    status: &Value,
    endpoints: &Endpoints<'_>,
) -> Result<(), String> {
    let listed = world.store.get(&Key::new("configmaps", "ns", "demo"));
    let listed = listed.map_err(|it| it.message)?["data"].clone();
    if listed["connect"] != status["connectString"] {
        return Err(format!(
            "the status has {}, but the ConfigMap {listed}",
            status["connectString"]
        ));
    }
    let servers = world.ensemble.committed.iter().flat_map(|it| &it.servers);
    let advertised = servers.filter(|(_, it)| it.address.client_port != 0);
    let strings = listed.as_object().into_iter().flatten();
    let hosts = strings.map(|(_, it)| it.to_string().split(',').count());
    if let Some(hosts) = hosts.chain([advertised.count()]).find(|it| *it > HOSTS_MAX) {
        return Err(format!("clients are given {hosts} hosts"));
    }
    for role in [Role::Voter, Role::Observer] {
        let string = listed[format!("{role}s")].as_str().unwrap_or_default();
        for id in world.members(role) {
            let name = format!("demo-{id}");
            let is_listed = string.contains(&format!("{name}.ns.svc."))
                || role == Role::Observer && string.starts_with("demo-observers.");
            if endpoints.get(&*name) != Some(&vec![name.clone()]) || !is_listed {
                return Err(format!("member {id} has no address of its own: {listed}"));
            }
        }
    }
    Ok(())
}

fn pods_of(world: &World, role: Role) -> Vec<String> {
    let pods = world.store.all("pods");
    let pods = pods.filter(|(_, it)| it["metadata"]["labels"][names::ROLE] == role.to_string());
    pods.map(|(key, _)| key.name.clone()).collect()
}

pub const SLICE_WRITES_MAX: usize = 10;
/// A client divides its session timeout by the number of its hosts, and tries each for that long.
const HOSTS_MAX: usize = 12;
