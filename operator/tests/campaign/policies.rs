//! Scenarios in a company's cluster: quotas, webhooks and sidecars. No edit may cost more than one
//! member.

use operator::membership::ServerId;
use serde_json::{Value, json};

use super::api_model::World;
use super::scenarios::{Scenario, Then, converge, delete_pod, scenario, spec, then};

pub fn all() -> Vec<Scenario> {
    vec![
        failing_sidecar("policies: a sidecar that crashes after 20 s", |world| {
            world.edit_spec(|spec| spec["pod"] = sidecar("fails-after:28"));
        }),
        failing_sidecar("policies: a webhook adds such a sidecar", |world| {
            world.policies.injected = Some("fails-after:28");
            world.edit_spec(|spec| spec["restartedAt"] = json!("1"));
        }),
        refused("policies: a label with a blank", |world| {
            world.edit_spec(|spec| spec["pod"]["labels"] = json!({"owner": "Team Search"}));
        }),
        refused("policies: an invalid toleration", |world| {
            world.edit_spec(|spec| spec["pod"]["tolerations"] = json!([{"effect": "Never"}]));
        }),
        refused("policies: an unknown priority class", |world| {
            world.edit_spec(|spec| spec["pod"]["priorityClassName"] = json!("absent"));
        }),
        refused("policies: more memory than the quota has", |world| {
            world.edit_spec(|spec| spec["resources"] = memory("2Gi"));
        }),
        refused("policies: more memory, with room for only two", |world| {
            world.edit_spec(|spec| spec["resources"] = memory("384Mi"));
        }),
        webhook_down(),
    ]
}

/// The `pod` of a spec.
pub fn sidecar(image: &str) -> Value {
    let restricted = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
    json!({"overrides": {"spec": {"containers": [{"name": "proxy", "image": image, "securityContext": restricted}]}}})
}

pub fn pods_with_sidecar(world: &World) -> usize {
    let pods = world.store.all("pods");
    pods.filter(|(_, pod)| pod["spec"]["containers"][1].is_object())
        .count()
}

fn memory(limit: &str) -> Value {
    json!({"limits": {"memory": limit}})
}

fn failing_sidecar(name: &'static str, add: fn(&mut World)) -> Scenario {
    let remove = |world: &mut World| {
        if pods_with_sidecar(world) != 1 {
            world.violation(format!(
                "{} pods have the sidecar",
                pods_with_sidecar(world)
            ));
        }
        world.policies.injected = None;
        world.edit_spec(|spec| *spec = json!({"restartedAt": "2"}));
    };
    scenario(
        name,
        spec(3, 0),
        vec![
            then("added", add, Then::Serve(70)),
            converge("removed", remove),
        ],
    )
}

/// The quota has no room for a fourth pod, so each dry run exceeds it.
fn refused(name: &'static str, edit: fn(&mut World)) -> Scenario {
    let limit = |world: &mut World| {
        world.quota = Some(3);
        world.policies.memory = Some(1 << 30);
    };
    let lose_pod = |world: &mut World| {
        check_untouched(world);
        delete_pod(world, 2);
    };
    let correct = |world: &mut World| {
        if !world.serves(ServerId(2)) {
            world.violation("the deleted pod has not returned");
        }
        world.edit_spec(|spec| *spec = json!({"image": "node:2", "resources": memory("300Mi")}));
    };
    let phases = vec![
        then("a quota", limit, Then::Pass(0)),
        then("edited", edit, Then::Serve(15)),
        then("a pod is deleted", lose_pod, Then::Pass(25)),
        converge("corrected", correct),
    ];
    scenario(name, json!({"resources": memory("256Mi")}), phases)
}

fn webhook_down() -> Scenario {
    let down = |world: &mut World| {
        world.policies.is_webhook_down = true;
        world.edit_spec(|spec| spec["restartedAt"] = json!("1"));
    };
    let up = |world: &mut World| {
        check_untouched(world);
        world.policies.is_webhook_down = false;
    };
    let phases = vec![
        then("down", down, Then::Say("failed calling webhook")),
        converge("up", up),
    ];
    scenario(
        "policies: a restart while a webhook is down",
        spec(3, 0),
        phases,
    )
}

fn check_untouched(world: &mut World) {
    for id in 1..=3 {
        if !world.serves(ServerId(id)) || world.ensemble.starts[&id] != 1 {
            world.violation(format!("member {id} was stopped for a pod that is refused"));
        }
    }
}
