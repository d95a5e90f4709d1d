//! The subresource `resize` of pods, and the kubelet's answer to it.

use std::sync::Arc;

use serde_json::{Value, json};

use super::defaults;
use super::report::condition;
use super::scheduler::cpu_of;
use super::store::{Key, Refusal, remove};
use super::world::World;

impl World {
    /// Replaces the resources of a pod's first container. Its class of service cannot change, and
    /// nothing can be taken away.
    pub fn resize(&mut self, key: &Key, patch: &Value) -> Result<Arc<Value>, Refusal> {
        let live = self.store.get(key)?;
        let mut pod = Value::clone(&live);
        let resources = &mut pod["spec"]["containers"][0]["resources"];
        resources.clone_from(&patch["spec"]["containers"][0]["resources"]);
        assert_eq!(resources["$patch"], "replace", "the model knows no other");
        remove(resources, "$patch");
        defaults::fill("pods", &mut pod);
        let [before, after] = [&*live, &pod].map(|it| &it["spec"]["containers"][0]["resources"]);
        let keeps = |kind: &str| {
            let mut names = before[kind].as_object().into_iter().flatten();
            names.all(|(name, _)| !after[kind][name].is_null())
        };
        if class(before) != class(after) || !keeps("requests") || !keeps("limits") {
            return Err(Refusal {
                code: 422,
                reason: "Invalid",
                message: "the QoS class may not change, and resources cannot be removed".into(),
            });
        }
        self.admit_resize(key, &live, &pod)?;
        if cpu_of(&pod) > self.free_cpu_milli {
            let now = self.store.now;
            condition(
                &mut pod,
                "PodResizePending",
                "True",
                now,
                Some("Infeasible"),
            );
        }
        self.store.edit(key, |it| *it = pod);
        self.store.get(key)
    }
}

fn class(resources: &Value) -> &'static str {
    let is_fixed = |name: &str| {
        let limit = &resources["limits"][name];
        !limit.is_null() && *limit == resources["requests"][name]
    };
    match *resources == json!({}) {
        true => "BestEffort",
        false if is_fixed("cpu") && is_fixed("memory") => "Guaranteed",
        false => "Burstable",
    }
}
