//! Scenarios of a take-over: in, back and in for good, and with a user who does what the guide forbids.

use serde_json::{Value, json};

use super::api_model::{Key, SEATS, World, is_old};
use super::losses::delete_claim;
use super::scenarios::{
    Scenario, Then, converge, delete, delete_ensemble, delete_pod, scenario, then,
};

pub fn all() -> Vec<Scenario> {
    vec![
        there_and_back(),
        after_finish(),
        deleted_with_seats(),
        meddling(),
        without_room(),
    ]
}

/// The spec of an ensemble that takes this many seats.
pub fn taking(seats: u32) -> Value {
    json!({
        "voters": {"replicas": SEATS},
        "aliases": [{"service": "zk-headless", "hosts": "zk"}, {"service": "zk"}],
        "takeOver": {"statefulSet": "zk", "dnsWait": "2s", "seats": seats},
    })
}

pub fn finished() -> Value {
    let mut spec = taking(SEATS);
    spec["takeOver"]["finish"] = json!(true);
    spec
}

pub fn seats(world: &mut World, count: u32) {
    world.edit_spec(|spec| spec["takeOver"]["seats"] = json!(count));
}

pub fn scale(world: &mut World, replicas: u32) {
    world.note(format!("somebody scales the StatefulSet to {replicas}"));
    let edit = |set: &mut Value| set["spec"]["replicas"] = json!(replicas);
    world.store.edit(&World::set_key(), edit);
}

pub fn delete_placeholders(world: &mut World) {
    world.note("somebody deletes the pods that are Pending");
    for key in (1..=SEATS).map(World::seat_key) {
        if world.store.find(&key).is_some_and(|pod| !is_old(pod)) {
            delete(world, &key);
        }
    }
}

/// Scales the StatefulSet up and makes room for its pods, while no operator runs.
pub fn upgrade_chart(world: &mut World) {
    scale(world, SEATS);
    delete_placeholders(world);
    leave_unattended(world);
}

/// Lets enough time pass for pods to end, and for old servers to start and elect a leader.
fn leave_unattended(world: &mut World) {
    (0..15).for_each(|_| world.tick());
}

fn there_and_back() -> Scenario {
    scenario(
        "seats move in, back, and in for good",
        taking(0),
        vec![
            converge("one", |world| seats(world, 1)),
            converge("all", |world| seats(world, SEATS)),
            converge("back", |world| seats(world, 0)),
            converge("finish", |world| world.edit_spec(|it| *it = finished())),
            converge("the chart is uninstalled", |world| {
                delete(world, &World::set_key());
                for name in ["zk", "zk-headless"] {
                    delete(world, &Key::new("services", "ns", name));
                }
            }),
            converge("takeOver is removed", |world| {
                world.edit_spec(|spec| spec["takeOver"] = Value::Null)
            }),
        ],
    )
}

fn after_finish() -> Scenario {
    scenario(
        "the chart is upgraded after finish",
        finished(),
        vec![
            converge("with takeOver", upgrade_chart),
            converge("takeOver is removed", |world| {
                world.edit_spec(|spec| spec["takeOver"] = Value::Null)
            }),
            then(
                "without it",
                upgrade_chart,
                Then::Say("scale StatefulSet zk to 0"),
            ),
            converge("the user does so", |world| scale(world, 0)),
        ],
    )
}

fn deleted_with_seats() -> Scenario {
    scenario(
        "the ensemble is deleted while it has seats",
        taking(SEATS),
        vec![
            then(
                "and Helm is resumed",
                |world| {
                    delete_ensemble(world);
                    leave_unattended(world);
                    scale(world, SEATS);
                },
                Then::Pass(15),
            ),
            then("its pods get room", upgrade_chart, Then::Pass(1)),
            converge("it is applied again, to go back", |world| {
                world.create_ensemble(taking(0))
            }),
        ],
    )
}

fn meddling() -> Scenario {
    scenario(
        "a user meddles with the seats",
        taking(1),
        vec![
            converge("scaled up", |world| scale(world, SEATS)),
            converge("scaled to nothing", |world| {
                scale(world, 0);
                leave_unattended(world);
            }),
            converge("placeholder deleted", delete_placeholders),
            converge("both, unattended", upgrade_chart),
            converge("an old pod deleted", |world| {
                delete(world, &World::seat_key(1))
            }),
            converge("the member's claim deleted", |world| {
                delete_claim(world, SEATS);
                delete_pod(world, SEATS);
            }),
            then("going back", |world| seats(world, 0), Then::Pass(5)),
            converge("turned round halfway", |world| seats(world, 2)),
            converge("the chart is upgraded", upgrade_chart),
        ],
    )
}

fn without_room() -> Scenario {
    scenario(
        "a quota refuses the claim for a seat",
        taking(0),
        vec![
            then(
                "refused",
                |world| {
                    world.claims_quota = Some(SEATS as usize);
                    seats(world, 1);
                },
                Then::Say("QuotaOrScheduling"),
            ),
            converge("raised", |world| world.claims_quota = None),
        ],
    )
}
