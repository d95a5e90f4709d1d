//! The scenarios. Each has an initial ensemble and phases in which something happens.

use operator::membership::Role;
use serde_json::{Value, json};

use super::api_model::{Key, World};
use super::sim::ensemble_key;
use super::{
    corrections, drains, losses, nodes, policies, recovery, second_lives, sites, specs, standby,
    take_over, tls, volumes,
};

/// A scenario.
#[derive(Clone)]
pub struct Scenario {
    pub name: &'static str,
    /// The spec of the initial ensemble. If there is none, the first phase creates the ensemble.
    pub start: Option<Value>,
    pub phases: Vec<Phase>,
}

/// Something that happens, and the expected result.
#[derive(Clone)]
pub struct Phase {
    pub name: &'static str,
    pub act: fn(&mut World),
    pub then: Then,
}

/// The expected result of a phase.
#[derive(Clone, Copy, Debug)]
pub enum Then {
    /// The ensemble matches its spec and comes to rest.
    Converge,
    /// The status contains this text.
    Say(&'static str),
    /// A quorum serves throughout this number of passes.
    Serve(u64),
    /// This number of passes is run, without expectations.
    Pass(u64),
    /// This number of minutes passes, with an occasional pass.
    Wait(u64),
    /// This member is gone, and others vote in its place.
    Succeeded(u32),
}

pub fn converge(name: &'static str, act: fn(&mut World)) -> Phase {
    Phase {
        name,
        act,
        then: Then::Converge,
    }
}

pub fn then(name: &'static str, act: fn(&mut World), then: Then) -> Phase {
    Phase { name, act, then }
}

/// A spec with these numbers of members.
pub fn spec(voters: u32, observers: u32) -> Value {
    json!({"voters": {"replicas": voters}, "observers": {"replicas": observers}})
}

pub fn scenario(name: &'static str, start: Value, phases: Vec<Phase>) -> Scenario {
    Scenario {
        name,
        start: Some(start),
        phases,
    }
}

/// All scenarios.
pub fn all() -> Vec<Scenario> {
    [
        specs::all(),
        losses::all(),
        nodes::all(),
        lives(),
        corrections::changes_of_mind(),
        drains::beside_restarts(),
        drains::without_room(),
        drains::other_labels(),
        losses::without_files(),
        corrections::of_new_ensembles(),
        volumes::unusable(),
        volumes::emptied(),
        losses::during_changes(),
        second_lives::all(),
        tls::all(),
        take_over::all(),
        standby::all(),
        sites::all(),
        recovery::all(),
        moves(),
        policies::all(),
        super::moves::all(),
        crowds(),
    ]
    .concat()
}

pub fn voters(world: &mut World, count: u32) {
    world.edit_spec(|spec| spec["voters"]["replicas"] = json!(count));
}

pub fn observers(world: &mut World, count: u32) {
    world.edit_spec(|spec| spec["observers"]["replicas"] = json!(count));
}

/// The id of an observer, of the leader, or of another voter.
pub fn someone(world: &World, leader: Option<bool>) -> u32 {
    let Some(leads) = leader else {
        return world.members(Role::Observer)[0].0;
    };
    let voters = world.members(Role::Voter);
    voters
        .into_iter()
        .find(|id| (world.leader() == Some(*id)) == leads)
        .unwrap()
        .0
}

pub fn delete(world: &mut World, key: &Key) {
    world.store.delete(key, &Default::default()).unwrap();
}

pub fn delete_pod(world: &mut World, id: u32) {
    world.note(format!("somebody deletes pod {id}"));
    delete(world, &World::pod_key(id));
}

/// Kills a member's process. Its pod stays, and the kubelet restarts the process.
pub fn kill(world: &mut World, id: u32) {
    world.note(format!("the process of member {id} is killed"));
    let servers = &mut world.ensemble.servers;
    servers.retain(|_, server| server.id != id);
}

pub fn delete_ensemble(world: &mut World) {
    world.note("somebody deletes the ensemble");
    delete(world, &ensemble_key());
}

/// Forgets a deleted ensemble, whose data no longer counts.
pub fn forget_ensemble(world: &mut World) {
    world.ensemble = Default::default();
}

fn moves() -> Vec<Scenario> {
    let to_follower = |world: &mut World| {
        let (epoch, to) = (world.ensemble.epoch, someone(world, Some(false)));
        world.edit_spec(|spec| {
            spec["moveLeaderOfEpoch"] = json!(epoch);
            spec["moveLeaderTo"] = json!(to);
        });
    };
    let phases = vec![converge("to a follower", to_follower)];
    vec![scenario("the leader is moved", spec(3, 1), phases)]
}

fn crowds() -> Vec<Scenario> {
    let phases = vec![
        then(
            "more than a quota admits",
            |world| {
                world.quota = Some(8);
                observers(world, 6);
            },
            Then::Say("exceeded quota"),
        ),
        then(
            "a new image",
            |world| world.edit_spec(|spec| spec["image"] = json!("node:2")),
            Then::Say("restart members"),
        ),
        converge("as many as fit", |world| observers(world, 5)),
    ];
    vec![scenario(
        "a share restarts beside a refused observer",
        spec(3, 5),
        phases,
    )]
}

fn lives() -> Vec<Scenario> {
    let gone = json!({"voters": {"replicas": 3}, "storage": {"whenDeleted": "Delete"}});
    vec![
        scenario(
            "deleted with its data, and made anew",
            gone,
            vec![
                then(
                    "deleted",
                    |world| {
                        delete_ensemble(world);
                        forget_ensemble(world);
                    },
                    Then::Pass(10),
                ),
                converge("made anew", |world| {
                    assert!(
                        world.volumes.is_empty(),
                        "the data goes with the ensemble: {:?}",
                        world.volumes
                    );
                    world.create_ensemble(spec(3, 0));
                }),
            ],
        ),
        scenario(
            "made anew at once",
            json!({"voters": {"replicas": 3}, "storage": {"whenDeleted": "Delete"}}),
            vec![converge("deleted and made", |world| {
                delete_ensemble(world);
                world.create_ensemble(spec(1, 1));
                forget_ensemble(world);
            })],
        ),
    ]
}
