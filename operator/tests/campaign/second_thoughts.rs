//! More scenarios: members that are no longer wanted, or that come back differently than they went.

use serde_json::{Value, json};

use super::api_model::{Key, World};
use super::nodes::{cut_power, find_nodes, lose_node, node_of};
use super::scenarios::{
    Scenario, Then, converge, delete, delete_pod, kill, observers, scenario, someone, spec, then,
    voters,
};

/// Deletes the Secret with the superuser's password.
pub fn lose_password(world: &mut World) {
    world.note("somebody deletes the Secret with the superuser's password");
    delete(world, &Key::new("secrets", "ns", "demo-super"));
}

fn empty(world: &mut World, ids: &[u32]) {
    for id in ids {
        world.note(format!("the disk of member {id} is emptied"));
        world.empty(*id);
        kill(world, *id);
    }
}

fn set_full(world: &mut World, name: &str, full: bool) {
    world.note(format!("{name} is full: {full}"));
    world.machines.get_mut(name).unwrap().full = full;
}

pub fn all() -> Vec<Scenario> {
    [
        changes_of_mind(),
        drains(),
        without_room(),
        other_labels(),
        without_files(),
        first_days(),
        volumes(),
        emptied(),
        losses(),
    ]
    .concat()
}

fn changes_of_mind() -> Vec<Scenario> {
    vec![
        scenario(
            "observers that no node takes, then none",
            spec(3, 0),
            vec![
                then(
                    "too large",
                    |world| {
                        world.edit_spec(|spec| {
                            spec["observers"] =
                                json!({"replicas": 2, "resources": {"requests": {"cpu": "100"}}});
                        });
                    },
                    Then::Say("Insufficient cpu"),
                ),
                converge("none", |world| observers(world, 0)),
            ],
        ),
        scenario(
            "a quota without room for all, then fewer",
            spec(5, 1),
            vec![
                then(
                    "too many",
                    |world| {
                        world.quota = Some(4);
                        delete_pod(world, 5);
                        delete_pod(world, 6);
                    },
                    Then::Say("quota"),
                ),
                converge("fewer", |world| {
                    voters(world, 3);
                    observers(world, 0);
                }),
            ],
        ),
        scenario(
            "labels that come and go",
            spec(3, 1),
            vec![
                converge("come", |world| {
                    world.edit_spec(|spec| {
                        spec["pod"] = json!({"labels": {"given-to-all": "a"}});
                        spec["voters"]["pod"] = json!({"labels": {"given-to-voters": "b"}});
                    });
                }),
                converge("change and go", |world| {
                    world.edit_spec(|spec| {
                        spec["pod"] = json!({"labels": {"given-to-all": "c"}});
                        spec["voters"]["pod"] = json!({});
                    });
                }),
            ],
        ),
        scenario(
            "the first of all comes back with an empty disk",
            spec(1, 0),
            vec![
                converge("others join it", |world| voters(world, 3)),
                then("the kubelets look at the files", |_| {}, Then::Pass(10)),
                converge("empty", |world| empty(world, &[1])),
            ],
        ),
    ]
}

/// Restarts while someone drains a node at the same moment.
fn drains() -> Vec<Scenario> {
    vec![
        scenario(
            "a restart, and a drain at the same moment",
            spec(3, 0),
            vec![converge("both", |world| {
                world.drain_beside = true;
                world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
            })],
        ),
        scenario(
            "a drain while probes say of all members that they do not serve",
            spec(3, 0),
            vec![
                then(
                    "they are wrong",
                    |world| {
                        say_ready(world, "False");
                        let drained = (1..=3).map(|id| world.evict(&World::pod_key(id)));
                        assert!(drained.filter(Result::is_ok).count() < 2);
                    },
                    Then::Serve(5),
                ),
                converge("they are right", |world| say_ready(world, "True")),
            ],
        ),
        scenario(
            "a restart of a member that is slow to answer, and a drain at the same moment",
            spec(3, 0),
            vec![converge("both", |world| {
                let leader = world.ensemble.leader.clone();
                let mut servers = world.ensemble.servers.iter_mut();
                let follower = servers.find(|(uid, _)| Some(*uid) != leader.as_ref());
                follower.unwrap().1.silent = 3;
                world.drain_beside = true;
                world.edit_spec(|spec| spec["restartedAt"] = json!("2026-01-02T00:00:00Z"));
            })],
        ),
    ]
}

/// An additional voter finds no node. It protects nobody, so the others can still be drained and restarted.
fn without_room() -> Vec<Scenario> {
    let more = |world: &mut World| {
        let taken: Vec<String> = (1..=3).map(|id| node_of(world, id)).collect();
        let free = world.machines.keys().find(|name| !taken.contains(name));
        set_full(world, &free.unwrap().clone(), true);
        voters(world, 5);
    };
    let local = json!({"storage": {"storageClass": "local"}});
    vec![
        scenario(
            "a drain while a further voter finds no node",
            local.clone(),
            vec![
                then(
                    "more voters",
                    more,
                    Then::Say("its pod cannot be scheduled"),
                ),
                then("a moment later", |_| {}, Then::Pass(5)),
                converge("a drain, then as before", |world| {
                    let drained = world.evict(&World::pod_key(1));
                    assert!(drained.is_ok(), "{drained:?}");
                    voters(world, 3);
                }),
            ],
        ),
        scenario(
            "the superuser's password is lost while a further voter finds no node",
            local,
            vec![
                then(
                    "more voters",
                    more,
                    Then::Say("its pod cannot be scheduled"),
                ),
                converge("lost, then as before", |world| {
                    lose_password(world);
                    voters(world, 3);
                }),
            ],
        ),
    ]
}

/// Someone removes the labels by which pods are found.
fn other_labels() -> Vec<Scenario> {
    vec![
        scenario(
            "a pod loses its ensemble's label",
            spec(3, 0),
            vec![converge("lost", |world| {
                lose_label(world, 2, "zookeeper.ensemble.dev/ensemble")
            })],
        ),
        scenario(
            "a pod loses the label of its role",
            spec(3, 0),
            vec![
                then(
                    "lost",
                    |world| lose_label(world, 2, "zookeeper.ensemble.dev/role"),
                    Then::Pass(5),
                ),
                converge("a drain", |world| {
                    let drained = world.evict(&World::pod_key(1));
                    assert!(drained.is_ok(), "{drained:?}");
                }),
            ],
        ),
    ]
}

/// After a power failure a kubelet needs the members' files again.
fn without_files() -> Vec<Scenario> {
    vec![scenario(
        "members' files are gone, and then the power",
        spec(3, 0),
        vec![
            then(
                "both",
                |world| {
                    cut_power(world);
                    world.note("somebody deletes the members' ConfigMaps");
                    for id in 1..=3 {
                        let name = format!("demo-{id}.zoo.cfg");
                        world.store.remove(&Key::new("configmaps", "ns", &name));
                    }
                },
                Then::Wait(2),
            ),
            converge("light", find_nodes),
        ],
    )]
}

fn lose_label(world: &mut World, id: u32, label: &str) {
    world.note(format!("pod {id} loses its label {label}"));
    let lose = |pod: &mut Value| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(label).unwrap();
    };
    world.store.edit(&World::pod_key(id), lose);
}

/// Sets the readiness of the pods, whatever their kubelets find.
pub fn say_ready(world: &mut World, status: &str) {
    for id in 1..=3 {
        world.store.edit(&World::pod_key(id), |pod| {
            let conditions = pod["status"]["conditions"].as_array_mut().unwrap();
            let ready = conditions.iter_mut().find(|it| it["type"] == "Ready");
            ready.unwrap()["status"] = json!(status);
        });
    }
}

/// New ensembles that cannot start as requested.
fn first_days() -> Vec<Scenario> {
    vec![
        Scenario {
            name: "a private image, and its pull secret forgotten",
            start: None,
            phases: vec![
                then(
                    "forgotten",
                    |world| {
                        let mut spec = spec(3, 0);
                        spec["image"] = json!("node:private");
                        world.create_ensemble(spec);
                    },
                    Then::Say("imagePullSecrets"),
                ),
                converge("given", |world| {
                    world.edit_spec(|spec| spec["imagePullSecrets"] = json!([{"name": "login"}]))
                }),
            ],
        },
        Scenario {
            name: "a new ensemble without room for all, then smaller",
            start: None,
            phases: vec![
                then(
                    "too many",
                    |world| {
                        world.quota = Some(2);
                        let mut spec = spec(3, 0);
                        spec["storage"] = json!({"storageClass": "late"});
                        world.create_ensemble(spec);
                    },
                    Then::Say("quota"),
                ),
                then("nothing comes of it", |_| {}, Then::Pass(20)),
                converge("one", |world| voters(world, 1)),
            ],
        },
    ]
}

/// Volumes that cannot be expanded or reached.
fn volumes() -> Vec<Scenario> {
    vec![
        scenario(
            "a size that the storage refuses, and taken back",
            json!({"storage": {"size": "10Gi", "storageClass": "fixed"}}),
            vec![
                then(
                    "too much",
                    |world| world.edit_spec(|spec| spec["storage"]["size"] = json!("20Gi")),
                    Then::Say("must support resize"),
                ),
                converge("taken back", |world| {
                    world.edit_spec(|spec| spec["storage"]["size"] = json!("10Gi"))
                }),
            ],
        ),
        scenario(
            "local volumes, a full node and one that is gone for good",
            json!({"storage": {"storageClass": "local"}, "repair": {"afterNodeLost": "60s"}}),
            vec![
                then(
                    "full",
                    |world| {
                        let follower = someone(world, Some(false));
                        set_full(world, &node_of(world, follower), true);
                        delete_pod(world, follower);
                    },
                    Then::Wait(5),
                ),
                converge("room again", |world| {
                    let kept = |id| world.store.find(&World::claim_key(id)).is_some();
                    assert!((1..=3).all(kept), "a volume was thrown away");
                    let names: Vec<String> = world.machines.keys().cloned().collect();
                    names.iter().for_each(|name| set_full(world, name, false));
                }),
                converge("gone", |world| {
                    let node = node_of(world, someone(world, Some(false)));
                    world.remove_node(&node);
                }),
            ],
        ),
    ]
}

/// So many disks are emptied that no majority has the data. Starting over would hide the loss, or destroy the data that
/// one member still has.
fn emptied() -> Vec<Scenario> {
    vec![
        scenario(
            "the first two of three are emptied",
            spec(1, 0),
            vec![
                converge("others join it", |world| voters(world, 3)),
                then("the kubelets look at the files", |_| {}, Then::Pass(10)),
                then("empty", |world| empty(world, &[1, 2]), Then::Pass(30)),
                then("people are told", |_| {}, Then::Say("lost its data")),
            ],
        ),
        scenario(
            "all are emptied",
            spec(3, 0),
            vec![
                then("the kubelets look at the files", |_| {}, Then::Pass(10)),
                then("empty", |world| empty(world, &[1, 2, 3]), Then::Pass(30)),
                then("people are told", |_| {}, Then::Say("lost its data")),
            ],
        ),
    ]
}

/// Permanent losses while other changes are pending.
fn losses() -> Vec<Scenario> {
    vec![
        scenario(
            "the superuser's password is lost",
            spec(3, 0),
            vec![
                converge("more voters", |world| {
                    lose_password(world);
                    voters(world, 5);
                }),
                converge("a voter is lost", |world| {
                    lose_password(world);
                    world.damage(2);
                }),
            ],
        ),
        scenario(
            "the superuser's password is lost, and there is no room for another voter",
            spec(3, 0),
            vec![
                then(
                    "more voters",
                    |world| {
                        world.quota = Some(3);
                        voters(world, 5);
                    },
                    Then::Say("quota"),
                ),
                converge("lost, then as before", |world| {
                    lose_password(world);
                    voters(world, 3);
                }),
            ],
        ),
        scenario(
            "a member that was taken out cannot end",
            spec(5, 0),
            vec![
                then(
                    "fewer",
                    |world| {
                        lose_node(world, 5, true);
                        voters(world, 3);
                    },
                    Then::Wait(7),
                ),
                then(
                    "observers",
                    |world| observers(world, 2),
                    Then::Say("\"readyObservers\":2"),
                ),
                then(
                    "a voter is lost",
                    |world| world.damage(2),
                    Then::Succeeded(2),
                ),
                then(
                    "another takes its place",
                    |_| {},
                    Then::Say("\"readyVoters\":3"),
                ),
                converge("the node is back", find_nodes),
            ],
        ),
    ]
}
