//! More scenarios: ensembles whose object or status is lost while their data still exists.

use operator::membership::ServerId;
use serde_json::{Value, json};

use super::api_model::{Key, World};
use super::nodes::{find_nodes, lose_node};
use super::scenarios::{
    Scenario, Then, converge, delete, delete_ensemble, forget_ensemble, kill, scenario, spec, then,
    voters,
};
use super::sim::ensemble_key;

pub fn all() -> Vec<Scenario> {
    [
        deleted(),
        hasty(),
        kept(),
        in_part(),
        in_other_hands(),
        lost(),
        restored(),
        copied_over(),
    ]
    .concat()
}

/// The model still counts the acknowledged writes, so it notices an ensemble that begins a new
/// history or comes back with other voters.
fn deleted() -> Vec<Scenario> {
    vec![
        scenario(
            "deleted, its data kept, and made anew",
            spec(3, 1),
            vec![
                then("deleted", delete_ensemble, Then::Pass(10)),
                converge("made anew", |world| {
                    assert_eq!(world.volumes.len(), 4, "the data stays");
                    world.create_ensemble(spec(3, 1));
                }),
                converge("and once more, at once", |world| {
                    delete_ensemble(world);
                    world.create_ensemble(spec(3, 1));
                }),
            ],
        ),
        scenario(
            "grown, deleted, and made anew",
            spec(1, 0),
            vec![
                converge("3", |world| voters(world, 3)),
                converge("5", |world| voters(world, 5)),
                then("deleted", delete_ensemble, Then::Pass(10)),
                converge("made anew", |world| world.create_ensemble(spec(5, 0))),
                then("deleted again", delete_ensemble, Then::Pass(10)),
                converge("made anew, and smaller", |world| {
                    world.create_ensemble(spec(3, 1));
                }),
            ],
        ),
        scenario(
            "deleted and made anew while a node is lost",
            spec(3, 0),
            vec![
                then("lost", |world| lose_node(world, 2, true), Then::Wait(7)),
                then(
                    "made anew",
                    |world| {
                        delete_ensemble(world);
                        world.create_ensemble(spec(3, 0));
                    },
                    Then::Say("\"readyVoters\":2"),
                ),
                converge("the node is back", find_nodes),
            ],
        ),
        scenario(
            "deleted with the data of its observers",
            json!({"voters": {"replicas": 3},
                "observers": {"replicas": 2, "storage": {"whenDeleted": "Delete"}}}),
            vec![converge("made anew at once", |world| {
                delete_ensemble(world);
                world.create_ensemble(spec(3, 2));
            })],
        ),
    ]
}

/// Claims on which no server has ever run.
fn hasty() -> Vec<Scenario> {
    vec![Scenario {
        name: "made, deleted and made anew before it had begun",
        start: None,
        phases: vec![
            then(
                "made",
                |world| world.create_ensemble(json!({"storage": {"storageClass": "late"}})),
                Then::Pass(1),
            ),
            then(
                "and with other numbers",
                |world| {
                    delete_ensemble(world);
                    world.create_ensemble(spec(1, 2));
                },
                Then::Pass(2),
            ),
            converge("and once more", |world| {
                delete_ensemble(world);
                world.create_ensemble(spec(5, 0));
            }),
        ],
    }]
}

/// The data would be deleted with the ensemble. Someone changes that first, and then deletes the
/// ensemble.
fn kept() -> Vec<Scenario> {
    let goes = json!({"voters": {"replicas": 3}, "storage": {"whenDeleted": "Delete"}});
    let kept = |name, phase: &'static str, act, before: Then| {
        let phases = vec![
            then(phase, act, before),
            then("kept", keep_data, Then::Pass(10)),
            then("deleted", delete_ensemble, Then::Pass(10)),
            converge("made anew", |world| {
                world.store.remove(&World::pod_key(9));
                world.create_ensemble(spec(3, 0));
            }),
        ];
        scenario(name, goes.clone(), phases)
    };
    vec![
        kept(
            "its data kept in a pause",
            "paused",
            |world| world.edit_spec(|spec| spec["updatePolicy"]["pause"] = json!(true)),
            Then::Pass(5),
        ),
        kept(
            "its data kept by a manifest with a mistake",
            "mistyped",
            |world| world.edit_spec(|spec| spec["config"]["tickTme"] = json!(2000)),
            Then::Say("did you mean"),
        ),
        kept(
            "its data kept while a strange pod is in the way",
            "a strange pod",
            |world| {
                let labels =
                    world.store.get(&World::pod_key(1)).unwrap()["metadata"]["labels"].clone();
                let mut pod = json!({"metadata": {"labels": labels}, "spec": {"containers": []}});
                pod["metadata"]["labels"]["zookeeper.ensemble.dev/id"] = json!("9");
                world.store.create(&World::pod_key(9), pod).unwrap();
            },
            Then::Say("demo-9"),
        ),
    ]
}

fn keep_data(world: &mut World) {
    world.edit_spec(|spec| spec["storage"]["whenDeleted"] = json!("Retain"));
}

/// Some of the claims are gone or being deleted.
fn in_part() -> Vec<Scenario> {
    vec![
        scenario(
            "deleted with an observer's data while its node is lost",
            json!({"observers": {"replicas": 1, "storage": {"whenDeleted": "Delete"}}}),
            vec![
                then("lost", |world| lose_node(world, 4, true), Then::Wait(7)),
                then(
                    "made anew",
                    |world| {
                        delete_ensemble(world);
                        world.create_ensemble(spec(3, 1));
                    },
                    Then::Say("\"readyVoters\":3"),
                ),
                converge("the node is back", find_nodes),
            ],
        ),
        scenario(
            "deleted with the data of all voters, not of the observer",
            json!({"voters": {"storage": {"whenDeleted": "Delete"}}, "observers": {"replicas": 1}}),
            vec![
                then(
                    "deleted",
                    |world| {
                        delete_ensemble(world);
                        forget_ensemble(world);
                    },
                    Then::Pass(10),
                ),
                then(
                    "made anew",
                    |world| world.create_ensemble(spec(3, 1)),
                    Then::Say("claim data-demo-4 holds data of an earlier ensemble"),
                ),
            ],
        ),
        scenario(
            "deleted, and made anew with claims of logs that nobody used",
            spec(3, 0),
            vec![converge("made anew", |world| {
                leave_logs(world);
                delete_ensemble(world);
                world.create_ensemble(spec(3, 0));
            })],
        ),
        scenario(
            "deleted, and made anew without one of its logs",
            json!({"storage": {"log": {}}}),
            vec![
                then("deleted", delete_ensemble, Then::Pass(10)),
                converge("made anew", |world| {
                    let log = Key::new("persistentvolumeclaims", "ns", "log-demo-2");
                    delete(world, &log);
                    world.create_ensemble(json!({"storage": {"log": {}}}));
                }),
            ],
        ),
    ]
}

/// Creates the claims that an ensemble with separate log volumes leaves if it never starts.
fn leave_logs(world: &mut World) {
    for id in 1..=3 {
        let data = world.store.get(&World::claim_key(id)).unwrap();
        let labels = &data["metadata"]["labels"];
        let log = json!({"metadata": {"labels": labels}, "spec": {"resources": data["spec"]["resources"]}});
        let key = Key::new("persistentvolumeclaims", "ns", &format!("log-demo-{id}"));
        world.store.create(&key, log).unwrap();
    }
}

/// Other tools and people change the same objects.
fn in_other_hands() -> Vec<Scenario> {
    vec![
        scenario(
            "claims that another tool says to manage",
            spec(3, 0),
            vec![
                converge("a change", |world| {
                    for id in 1..=3 {
                        world.store.edit(&World::claim_key(id), |claim| {
                            claim["metadata"]["labels"]["app.kubernetes.io/managed-by"] =
                                json!("Helm");
                        });
                    }
                    world.edit_spec(|spec| spec["config"]["tickTime"] = json!(2500));
                }),
                converge("the members are the same", |world| {
                    assert_eq!(world.voters(), [1, 2, 3].map(ServerId));
                }),
            ],
        ),
        scenario(
            "claims that have lost their labels",
            spec(3, 0),
            vec![
                then(
                    "a change",
                    |world| {
                        for id in 1..=3 {
                            world.store.edit(&World::claim_key(id), |claim| {
                                claim["metadata"]["labels"] = json!({"mine": "all"});
                            });
                        }
                        world.edit_spec(|spec| spec["config"]["tickTime"] = json!(2500));
                    },
                    Then::Say("restore it"),
                ),
                then("nobody is given up", |_| {}, Then::Serve(30)),
            ],
        ),
        scenario(
            "paused by a manifest with a mistake",
            spec(3, 0),
            vec![
                then(
                    "paused",
                    |world| {
                        world.edit_spec(|spec| {
                            spec["config"]["tickTme"] = json!(2000);
                            spec["updatePolicy"]["pause"] = json!(true);
                        });
                    },
                    Then::Pass(5),
                ),
                then("a pod goes", |world| take_pod(world, 2), Then::Pass(20)),
                converge("corrected", |world| {
                    assert!(world.store.find(&World::pod_key(2)).is_none(), "hands off");
                    world.edit_spec(|spec| {
                        spec["config"] = json!({});
                        spec["updatePolicy"] = json!({});
                    });
                }),
            ],
        ),
    ]
}

pub fn take_pod(world: &mut World, id: u32) {
    kill(world, id);
    world.store.remove(&World::pod_key(id));
}

/// Only the claims still tell who the voters are.
fn lost() -> Vec<Scenario> {
    vec![scenario(
        "the status is lost while nobody runs",
        spec(1, 0),
        vec![
            converge("3", |world| voters(world, 3)),
            converge("lost, and the first disk too", |world| {
                lose_status(world);
                (1..=3).for_each(|id| take_pod(world, id));
                world.empty(1);
            }),
        ],
    )]
}

fn lose_status(world: &mut World) {
    world.note("the status is lost");
    world
        .store
        .edit(&ensemble_key(), |object| object["status"] = Value::Null);
}

fn restored() -> Vec<Scenario> {
    vec![scenario(
        "restored from a backup",
        spec(3, 0),
        vec![
            then("deleted", delete_ensemble, Then::Pass(10)),
            then(
                "its claims come back as copies",
                |world| {
                    (1..=3).for_each(|id| copy_claim(world, id));
                    world.create_ensemble(spec(3, 0));
                },
                Then::Say("spec.repair.adoptClaimsOf"),
            ),
            converge("they are wanted", |world| {
                let claim = world.store.get(&World::claim_key(1)).unwrap();
                let uid = claim["metadata"]["labels"][ENSEMBLE_UID].clone();
                world.edit_spec(|spec| spec["repair"]["adoptClaimsOf"] = uid);
            }),
            then("deleted again", delete_ensemble, Then::Pass(10)),
            converge("made anew: by now they are its own", |world| {
                world.create_ensemble(spec(3, 0));
            }),
        ],
    )]
}

/// Old copies replace the disks of an existing ensemble, while the only voter with all acknowledged
/// writes is down.
fn copied_over() -> Vec<Scenario> {
    vec![scenario(
        "two of three disks restored from an old backup",
        spec(3, 0),
        vec![
            then("clients write", |_| {}, Then::Pass(10)),
            then(
                "restored",
                |world| {
                    lose_node(world, 3, true);
                    world.ensemble.robbed = true;
                    for id in [1, 2] {
                        take_pod(world, id);
                        copy_claim(world, id);
                        let mut volumes = world.volumes.values_mut();
                        let own = volumes.find(|volume| volume.disk.id == Some(id));
                        let disk = &mut own.unwrap().disk;
                        (disk.zxid, disk.held) = (disk.zxid - 1, 0);
                    }
                },
                Then::Say("copy from a backup"),
            ),
            then("nobody leads with less", |_| {}, Then::Pass(30)),
            then(
                "they are wanted",
                |world| {
                    forget_ensemble(world);
                    let uid = world.ensemble_object().unwrap()["metadata"]["uid"].clone();
                    world.edit_spec(|spec| spec["repair"]["adoptClaimsOf"] = uid);
                },
                Then::Say("\"readyVoters\":2"),
            ),
        ],
    )]
}

/// Restores a claim as a backup tool does: with a new UID, but the same volume.
pub fn copy_claim(world: &mut World, id: u32) {
    let key: Key = World::claim_key(id);
    let before = world.store.get(&key).unwrap();
    world.store.remove(&key);
    let mut copy = (*before).clone();
    for field in ["uid", "resourceVersion", "ownerReferences"] {
        copy["metadata"].as_object_mut().unwrap().remove(field);
    }
    let copy = world.store.create(&key, copy).unwrap();
    let uid = |claim: &Value| claim["metadata"]["uid"].as_str().unwrap().to_owned();
    let volume = world.volumes.remove(&uid(&before)).unwrap();
    world.volumes.insert(uid(&copy), volume);
}

const ENSEMBLE_UID: &str = "zookeeper.ensemble.dev/ensemble-uid";
