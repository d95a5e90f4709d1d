//! Scenarios in which nodes are lost or drained.

use serde_json::json;

use super::api_model::{Key, World};
use super::losses::delete_claim;
use super::scenarios::{Scenario, Then, converge, scenario, someone, spec, then, voters};

pub fn all() -> Vec<Scenario> {
    [nodes(), shutdowns()].concat()
}

/// The node of a member.
pub fn node_of(world: &World, id: u32) -> String {
    let servers = &world.ensemble.servers;
    servers
        .values()
        .find(|server| server.id == id)
        .unwrap()
        .node
        .clone()
}

pub fn lose_node(world: &mut World, id: u32, power: bool) {
    let node = node_of(world, id);
    world.set_lost(&node, Some(power));
}

pub fn find_nodes(world: &mut World) {
    let lost: Vec<String> = world
        .machines
        .iter()
        .filter(|(_, machine)| machine.lost.is_some())
        .map(|(name, _)| name.clone())
        .collect();
    lost.iter().for_each(|name| world.set_lost(name, None));
}

pub fn cut_power(world: &mut World) {
    let names: Vec<String> = world.machines.keys().cloned().collect();
    names
        .iter()
        .for_each(|name| world.set_lost(name, Some(true)));
}

fn drain(world: &mut World, name: &str) {
    for machine in world.machines.values_mut() {
        machine.cordoned = false;
    }
    if let Some(machine) = world.machines.get_mut(name) {
        machine.cordoned = true;
    }
    let pods: Vec<Key> = world
        .store
        .all("pods")
        .filter(|(_, pod)| pod["spec"]["nodeName"] == name)
        .map(|(key, _)| key.clone())
        .collect();
    for key in pods {
        // Whoever drains the node retries a refused eviction later.
        if let Err(refusal) = world.evict(&key) {
            world.note(format!("{}: {}", key.name, refusal.message));
        }
    }
}

fn nodes() -> Vec<Scenario> {
    let repair = json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}, "repair": {"afterNodeLost": "60s"}});
    vec![
        scenario(
            "a node without power, and back",
            spec(3, 1),
            vec![
                then(
                    "lost",
                    |world| lose_node(world, someone(world, Some(true)), true),
                    Then::Serve(30),
                ),
                then("lost for long", |_| {}, Then::Wait(7)),
                converge("back", find_nodes),
            ],
        ),
        scenario(
            "a node with its cable out, and back",
            spec(3, 1),
            vec![
                then(
                    "lost",
                    |world| lose_node(world, someone(world, Some(false)), false),
                    Then::Serve(30),
                ),
                converge("back", find_nodes),
            ],
        ),
        scenario(
            "a node lost for good, with repair",
            repair.clone(),
            vec![
                converge("lost", |world| {
                    lose_node(world, someone(world, Some(false)), true)
                }),
                converge("back after all", find_nodes),
            ],
        ),
        scenario(
            "the leader's node cut off for good, with repair",
            repair,
            vec![converge("lost", |world| {
                lose_node(world, someone(world, Some(true)), false)
            })],
        ),
    ]
}

/// Nodes that are drained, and a power failure of all nodes.
fn shutdowns() -> Vec<Scenario> {
    vec![
        scenario(
            "nodes drained",
            spec(3, 2),
            vec![
                converge("the first", |world| drain(world, "node-1")),
                converge("the second", |world| drain(world, "node-2")),
                converge("the third", |world| drain(world, "node-3")),
                converge("the leader's", |world| {
                    let node = node_of(world, someone(world, Some(true)));
                    drain(world, &node);
                }),
            ],
        ),
        scenario(
            "everything without power at once",
            spec(3, 0),
            vec![
                then("dark", cut_power, Then::Wait(2)),
                converge("light", find_nodes),
            ],
        ),
        scenario(
            "everything without power when others have just taken over from the first member",
            spec(1, 0),
            vec![
                then(
                    "the only volume deleted",
                    |world| {
                        delete_claim(world, 1);
                        voters(world, 3);
                    },
                    Then::Succeeded(1),
                ),
                then("dark", cut_power, Then::Pass(3)),
                converge("light", find_nodes),
            ],
        ),
    ]
}

pub fn set_full(world: &mut World, name: &str, full: bool) {
    world.note(format!("{name} is full: {full}"));
    world.machines.get_mut(name).unwrap().full = full;
}
