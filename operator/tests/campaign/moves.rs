//! Scenarios in which members that work are replaced: for other storage, or on request.

use operator::crd::maintenance::REPLACE_ANNOTATION;
use serde_json::json;

use super::api_model::World;
use super::scenarios::{Scenario, Then, converge, delete_pod, scenario, someone, spec, then};

pub fn all() -> Vec<Scenario> {
    let fast = |world: &mut World| class(world, Some("fast"));
    let back = |world: &mut World| class(world, None);
    let log = |world: &mut World| {
        world.edit_spec(|spec| spec["storage"]["log"] = json!({}));
        delete_pod(world, 1);
    };
    let no_log = |world: &mut World| world.edit_spec(|spec| spec["storage"] = json!({}));
    let leader = |world: &mut World| request(world, someone(world, Some(true)));
    vec![
        scenario(
            "moves: another class",
            spec(3, 1),
            vec![converge("fast", fast)],
        ),
        scenario(
            "moves: a single voter",
            spec(1, 0),
            vec![converge("fast", fast)],
        ),
        scenario(
            "moves: taken back halfway",
            spec(3, 0),
            vec![then("fast", fast, Then::Serve(24)), converge("back", back)],
        ),
        scenario(
            "moves: a class without a provisioner",
            spec(3, 0),
            vec![
                then(
                    "wrong",
                    |world| class(world, Some("absent")),
                    Then::Say("waits for a volume"),
                ),
                converge("back", back),
            ],
        ),
        scenario(
            "moves: a log volume",
            spec(1, 0),
            vec![converge("added", log), converge("removed", no_log)],
        ),
        scenario(
            "moves: on request",
            spec(3, 0),
            vec![converge("the leader", leader)],
        ),
    ]
}

fn class(world: &mut World, name: Option<&str>) {
    world.edit_spec(|spec| spec["storage"] = json!({"storageClass": name}));
}

pub fn request(world: &mut World, id: u32) {
    world.store.edit(&World::claim_key(id), |it| {
        it["metadata"]["annotations"][REPLACE_ANNOTATION] = json!("true")
    });
}
