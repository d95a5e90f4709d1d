//! Scenarios in which all members stop: a suspension, a recovery from a lost quorum, and a restore
//! from the backup.

use serde_json::{Value, json};

use super::api_model::World;
use super::losses::delete_claim;
use super::scenarios::{
    Scenario, Then, converge, delete_ensemble, delete_pod, forget_ensemble, kill, scenario, spec,
    then,
};

pub fn all() -> Vec<Scenario> {
    vec![
        lost_quorum(),
        set_back(),
        early_approval(),
        deleted_halfway(),
        backup(),
    ]
}

pub fn with_backup() -> Value {
    json!({"backup": {"url": "s3://bucket/zk/", "envFrom": "keys"}})
}

/// Deletes the claims and pods of so many voters that only a recovery helps.
pub fn lose_volumes(world: &mut World, ids: &[u32]) {
    world.ensemble.robbed = true;
    for id in ids {
        delete_claim(world, *id);
        delete_pod(world, *id);
    }
}

/// Approves the copy at this place in the status's list.
pub fn approve(world: &mut World, place: usize) {
    let copy = world.ensemble_object().unwrap()["status"]["copies"][place].clone();
    world.edit_spec(|spec| {
        spec["repair"]["recoverFrom"] = json!({"member": copy["member"], "zxid": copy["zxid"]})
    });
}

/// The words by which the status offers a copy.
pub const OFFER: &str = "run zke recover";

fn lost_quorum() -> Scenario {
    scenario(
        "a lost quorum is recovered",
        spec(3, 1),
        vec![
            then("lost", |it| lose_volumes(it, &[2, 3]), Then::Say(OFFER)),
            converge("approved", |world| approve(world, 0)),
        ],
    )
}

/// The servers restart in their pods, so only their files can tell them how far they had come. The
/// model objects if one of them leads without an acknowledged write.
fn set_back() -> Scenario {
    let snapshot = |world: &mut World| {
        let volumes = world.volumes.values_mut();
        volumes.for_each(|it| it.snapshot = Some(it.disk.clone()));
        world.ensemble.load = true;
    };
    let revert = |world: &mut World| {
        world.ensemble.robbed = true;
        (1..=3).for_each(|id| kill(world, id));
        let volumes = world.volumes.values_mut();
        for volume in volumes.filter(|it| it.disk.id != Some(4)) {
            volume.disk = volume.snapshot.take().unwrap();
        }
    };
    scenario(
        "the voters' volumes are put back to a snapshot",
        spec(3, 1),
        vec![
            then("snapshot", snapshot, Then::Pass(60)),
            then("put back", revert, Then::Say("lack acknowledged writes")),
            then("offered", |_| {}, Then::Say("member: 4")),
            converge("approved", |world| approve(world, 0)),
        ],
    )
}

fn early_approval() -> Scenario {
    scenario(
        "recoverFrom is set before the quorum is lost",
        spec(3, 0),
        vec![
            then(
                "set, with the zxid of an idle ensemble",
                |world| {
                    world.ensemble.load = false;
                    let zxid = format!("{:#x}", world.ensemble.zxid);
                    let copy = json!({"member": 1, "zxid": zxid});
                    world.edit_spec(|spec| spec["repair"]["recoverFrom"] = copy);
                },
                Then::Say("QuorumNotLost"),
            ),
            then("lost", |it| lose_volumes(it, &[2, 3]), Then::Pass(30)),
            then(
                "changed",
                |world| {
                    world.edit_spec(|spec| spec["repair"]["recoverFrom"]["zxid"] = json!("0x7"))
                },
                Then::Say("NoSuchCopy"),
            ),
            converge("set anew", |world| approve(world, 0)),
        ],
    )
}

fn deleted_halfway() -> Scenario {
    scenario(
        "the ensemble is deleted after a recovery has seeded",
        spec(3, 0),
        vec![
            then("lost", |it| lose_volumes(it, &[2, 3]), Then::Say(OFFER)),
            then("approved", |it| approve(it, 0), Then::Say("old sessions")),
            converge("deleted, and applied after the sessions' end", |world| {
                let spec = world.spec();
                delete_ensemble(world);
                // The time of their end goes with the status.
                (0..20).for_each(|_| world.tick());
                world.create_ensemble(spec);
            }),
        ],
    )
}

fn backup() -> Scenario {
    scenario(
        "a backup outlasts a suspension, and is restored",
        with_backup(),
        vec![
            then(
                "suspended",
                |world| world.edit_spec(|spec| spec["suspended"] = json!(true)),
                Then::Say("suspended by"),
            ),
            converge("resumed", |world| {
                world.edit_spec(|spec| spec["suspended"] = json!(false))
            }),
            then(
                "deleted with its volumes",
                |world| {
                    lose_volumes(world, &[1, 2, 3]);
                    delete_ensemble(world);
                },
                Then::Pass(6),
            ),
            then(
                "applied again",
                |world| {
                    forget_ensemble(world);
                    world.create_ensemble(with_backup());
                },
                Then::Say("BackupFound"),
            ),
            converge("restored", |world| {
                world.edit_spec(|spec| spec["restore"] = json!({}))
            }),
        ],
    )
}
