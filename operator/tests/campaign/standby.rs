//! Scenarios of a standby: it follows and is promoted, in good order or after a disaster.

use serde_json::{Value, json};

use super::api_model::World;
use super::losses::delete_claim;
use super::scenarios::{
    Scenario, Then, converge, delete_ensemble, delete_pod, observers, scenario, spec, then,
};

pub fn all() -> Vec<Scenario> {
    vec![planned(), disaster(), made_anew()]
}

/// The spec of a standby. Its members have the ids from 51.
pub fn following() -> Value {
    let servers = ["a", "b", "c"].map(|host| format!("{host}.example:2888:3888"));
    let mut spec = spec(3, 0);
    spec["follow"]["servers"] = json!({"1": servers[0], "2": servers[1], "3": servers[2]});
    spec
}

pub fn stop_source(world: &mut World) {
    world.note("the source stops");
    world.source.runs = false;
}

pub fn promote_at(world: &mut World, value: Value) {
    world.edit_spec(|spec| spec["follow"]["promoteAt"] = value);
}

/// Promotes at the source's last transaction, as `zke promote` does.
pub fn promote(world: &mut World) {
    promote_at(world, json!(format!("{:#x}", world.source.zxid)));
}

fn planned() -> Scenario {
    scenario(
        "a standby is changed, and promoted",
        following(),
        vec![
            converge("grown and restarted", |world| {
                observers(world, 1);
                world.edit_spec(|spec| spec["restartedAt"] = json!("now"));
            }),
            converge("a claim deleted", |world| {
                delete_claim(world, 52);
                delete_pod(world, 52);
            }),
            then(
                "a member falls behind, and the source stops",
                |world| {
                    delete_pod(world, 53);
                    (0..5).for_each(|_| world.tick());
                    stop_source(world);
                },
                Then::Say("SourceDown"),
            ),
            converge("promoted", promote),
            converge("follow is removed", |world| {
                world.edit_spec(|spec| spec["follow"] = Value::Null)
            }),
        ],
    )
}

fn disaster() -> Scenario {
    scenario(
        "a standby is cut off, and its source is lost",
        following(),
        vec![
            then(
                "promoteAt is set too early",
                |world| promote_at(world, json!("latest")),
                Then::Say("SourceRan"),
            ),
            then(
                "the network breaks",
                |world| world.source.is_cut_off = true,
                Then::Pass(20),
            ),
            then(
                "the source is turned off",
                |world| {
                    stop_source(world);
                    promote(world);
                },
                Then::Say("StandbyBehind"),
            ),
            converge("the loss is accepted", |world| {
                promote_at(world, json!("latest"))
            }),
            then(
                "the source returns",
                |world| (world.source.runs, world.source.is_cut_off) = (true, false),
                Then::Say("SourceReturned"),
            ),
        ],
    )
}

fn made_anew() -> Scenario {
    scenario(
        "a standby is deleted, before and during its promotion",
        following(),
        vec![
            then("deleted", delete_ensemble, Then::Pass(6)),
            then(
                "applied without follow",
                |world| world.create_ensemble(spec(3, 0)),
                Then::Say("put spec.follow back"),
            ),
            converge("with it", |world| world.edit_spec(|it| *it = following())),
            then("deleted again", delete_ensemble, Then::Pass(6)),
            converge("applied as it was", |it| it.create_ensemble(following())),
            then("the source stops", stop_source, Then::Say("SourceDown")),
            then("promoted", promote, Then::Say("Promoted")),
            converge("deleted and applied at once", |world| {
                let spec = world.spec();
                delete_ensemble(world);
                world.create_ensemble(spec);
            }),
        ],
    )
}
