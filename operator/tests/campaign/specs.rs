//! Scenarios in which somebody changes the spec, rightly or wrongly.

use serde_json::json;

use super::api_model::Key;
use super::scenarios::{
    Scenario, Then, converge, delete, delete_pod, observers, scenario, spec, then, voters,
};

pub fn all() -> Vec<Scenario> {
    [
        sizes(),
        changes(),
        running_pods(),
        policies(),
        mistakes(),
        refused(),
    ]
    .concat()
}

fn sizes() -> Vec<Scenario> {
    vec![
        Scenario {
            name: "install 3+2",
            start: None,
            phases: vec![converge("create", |world| {
                world.create_ensemble(spec(3, 2))
            })],
        },
        scenario(
            "voters 1 to 3 to 5 to 3 to 1 to 3",
            spec(1, 0),
            vec![
                converge("3", |world| voters(world, 3)),
                converge("5", |world| voters(world, 5)),
                converge("3 again", |world| voters(world, 3)),
                converge("1", |world| voters(world, 1)),
                converge("3 at last", |world| voters(world, 3)),
            ],
        ),
        scenario(
            "observers 0 to 4 to 2 to 0",
            spec(3, 0),
            vec![
                converge("4", |world| observers(world, 4)),
                converge("2", |world| observers(world, 2)),
                converge("0", |world| observers(world, 0)),
            ],
        ),
        scenario(
            "scaled away with the data kept",
            json!({"voters": {"replicas": 3}, "observers": {"replicas": 1}, "storage": {"whenScaledDown": "Retain"}}),
            vec![
                converge("fewer", |world| observers(world, 0)),
                converge("more", |world| observers(world, 2)),
                converge("one voter", |world| voters(world, 1)),
            ],
        ),
    ]
}

fn changes() -> Vec<Scenario> {
    vec![
        scenario(
            "rolling restarts",
            spec(3, 2),
            vec![
                converge("config", |world| {
                    world.edit_spec(|spec| spec["config"]["tickTime"] = json!(2500))
                }),
                converge("image", |world| {
                    world.edit_spec(|spec| spec["image"] = json!("node:2"))
                }),
                converge("asked for", |world| {
                    world.edit_spec(|spec| spec["restartedAt"] = json!("now"))
                }),
            ],
        ),
        scenario(
            "restarts without a spare",
            spec(1, 1),
            vec![converge("config", |world| {
                world.edit_spec(|spec| spec["config"]["tickTime"] = json!(2500))
            })],
        ),
        scenario(
            "volumes grow",
            spec(3, 1),
            vec![converge("20Gi", |world| {
                world.edit_spec(|spec| spec["storage"]["size"] = json!("20Gi"))
            })],
        ),
    ]
}

/// Changes that begin or end in the pods that run.
fn running_pods() -> Vec<Scenario> {
    vec![scenario(
        "memory and log level change in place",
        spec(3, 0),
        vec![converge("both", |world| {
            world.edit_spec(|spec| {
                spec["resources"] = json!({"requests": {"cpu": "1", "memory": "1Gi"}});
                spec["config"]["logLevel"] = json!("debug");
            })
        })],
    )]
}

fn budget() -> Key {
    Key::new("poddisruptionbudgets", "ns", "demo-voters")
}

/// Changes of the operator's policies, and many changes at once.
fn policies() -> Vec<Scenario> {
    vec![
        scenario(
            "paused",
            spec(3, 0),
            vec![
                then(
                    "more voters, but not now",
                    |world| {
                        world.edit_spec(|spec| spec["updatePolicy"]["pause"] = json!(true));
                        voters(world, 5);
                    },
                    Then::Serve(20),
                ),
                then(
                    "a budget deleted by hand",
                    |world| delete(world, &budget()),
                    Then::Pass(20),
                ),
                converge("now", |world| {
                    assert!(world.store.find(&budget()).is_none(), "hands off");
                    world.edit_spec(|spec| spec["updatePolicy"]["pause"] = json!(false))
                }),
            ],
        ),
        scenario(
            "policies switched off and on",
            spec(3, 1),
            vec![
                converge("off", |world| {
                    world.edit_spec(|spec| {
                        spec["networkPolicy"]["enabled"] = json!(false);
                        spec["podDisruptionBudget"]["enabled"] = json!(false);
                    });
                }),
                converge("on", |world| {
                    world.edit_spec(|spec| {
                        spec["networkPolicy"]["enabled"] = json!(true);
                        spec["podDisruptionBudget"]["enabled"] = json!(true);
                    });
                }),
            ],
        ),
        scenario(
            "everything at once",
            spec(3, 2),
            vec![converge("all", |world| {
                world.edit_spec(|spec| {
                    spec["voters"]["replicas"] = json!(5);
                    spec["observers"]["replicas"] = json!(1);
                    spec["image"] = json!("node:3");
                    spec["storage"]["size"] = json!("11Gi");
                });
            })],
        ),
    ]
}

fn bad_image() -> Scenario {
    scenario(
        "a bad image, then a good one",
        spec(3, 1),
        vec![
            then(
                "bad",
                |world| world.edit_spec(|spec| spec["image"] = json!("node:missing")),
                Then::Say("missing"),
            ),
            then("still bad", |_| {}, Then::Serve(40)),
            then(
                "a voter is lost",
                |world| delete_pod(world, 1),
                Then::Pass(25),
            ),
            then("and another", |world| delete_pod(world, 2), Then::Pass(25)),
            then("both are back", |_| {}, Then::Serve(5)),
            converge("good", |world| {
                world.edit_spec(|spec| spec["image"] = json!("node:2"))
            }),
        ],
    )
}

fn mistakes() -> Vec<Scenario> {
    vec![
        bad_image(),
        scenario(
            "a wrong configuration, then a right one",
            spec(3, 0),
            vec![
                then(
                    "wrong",
                    |world| world.edit_spec(|spec| spec["config"]["preAllocSize"] = json!(13)),
                    Then::Serve(60),
                ),
                converge("right", |world| {
                    world.edit_spec(|spec| spec["config"]["preAllocSize"] = json!(1024))
                }),
            ],
        ),
        scenario(
            "resources that no node has, then less",
            spec(3, 0),
            vec![
                then(
                    "too much",
                    |world| {
                        world.edit_spec(|spec| {
                            spec["resources"] = json!({"requests": {"cpu": "100"}})
                        })
                    },
                    Then::Say("Insufficient cpu"),
                ),
                then("still too much", |_| {}, Then::Serve(30)),
                converge("less", |world| {
                    world.edit_spec(|spec| spec["resources"] = json!({"requests": {"cpu": "100m"}}))
                }),
            ],
        ),
        scenario(
            "a bad image from the start",
            json!({"voters": {"replicas": 1}}),
            vec![
                then(
                    "more, of a bad image",
                    |world| {
                        voters(world, 3);
                        world.edit_spec(|spec| spec["image"] = json!("node:missing"));
                    },
                    Then::Pass(40),
                ),
                converge("good", |world| {
                    world.edit_spec(|spec| spec["image"] = json!("node:2"))
                }),
            ],
        ),
    ]
}

/// A spec that the API server accepts and the operator rejects. An operator that starts later has
/// never seen a valid one.
fn refused() -> Vec<Scenario> {
    vec![scenario(
        "a key mistyped, then members that die",
        spec(5, 0),
        vec![
            then(
                "mistyped",
                |world| world.edit_spec(|spec| spec["config"]["tickTme"] = json!(2000)),
                Then::Say("did you mean"),
            ),
            then(
                "two die",
                |world| [1, 2].into_iter().for_each(|id| delete_pod(world, id)),
                Then::Serve(20),
            ),
            then(
                "two others",
                |world| [3, 4].into_iter().for_each(|id| delete_pod(world, id)),
                Then::Serve(20),
            ),
            converge("corrected", |world| {
                world.edit_spec(|spec| spec["config"] = json!({}));
            }),
        ],
    )]
}
