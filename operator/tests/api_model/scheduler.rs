//! The scheduler: which node a pod runs on.

use std::sync::Arc;

use operator::kubernetes::objects::names;
use serde_json::{Value, json};

use super::claims::{claims_of, place_of};
use super::defaults::bytes;
use super::report::condition;
use super::store::Key;
use super::world::World;

impl World {
    pub fn place_pods(&mut self) {
        let waiting: Vec<(Key, Arc<Value>)> = self
            .store
            .all("pods")
            .filter(|(_, pod)| {
                pod["spec"]["nodeName"].is_null() && pod["metadata"]["deletionTimestamp"].is_null()
            })
            .filter(|(_, pod)| pod["spec"]["schedulerName"] == "default-scheduler")
            .map(|(key, pod)| (key.clone(), pod.clone()))
            .collect();
        for (key, pod) in waiting {
            let now = self.store.now;
            match self.node_for(&key, &pod) {
                Ok(node) => self.store.edit(&key, |pod| {
                    pod["spec"]["nodeName"] = json!(node);
                    condition(pod, "PodScheduled", "True", now, None);
                }),
                Err(message) => self.store.edit(&key, |pod| {
                    condition(pod, "PodScheduled", "False", now, Some("Unschedulable"));
                    let conditions = pod["status"]["conditions"]
                        .as_array_mut()
                        .expect("one was just set");
                    let scheduled = conditions
                        .iter_mut()
                        .find(|one| one["type"] == "PodScheduled");
                    scheduled.expect("it was just set")["message"] = json!(message);
                }),
            }
        }
    }

    /// The nodes that take new pods, of the pool that this one selects. No other label counts.
    pub fn nodes_open_to(&self, pod: &Value) -> Vec<&String> {
        let pool = &pod["spec"]["nodeSelector"]["pool"];
        let is_selected = |name: &&String| {
            let node = self.store.find(&Key::new("nodes", "", name));
            pool.is_null() || node.is_some_and(|it| it["metadata"]["labels"]["pool"] == *pool)
        };
        let open = self
            .machines
            .iter()
            .filter(|(_, it)| it.lost.is_none() && !it.cordoned);
        open.map(|(name, _)| name).filter(is_selected).collect()
    }

    fn node_for(&self, key: &Key, pod: &Value) -> Result<String, String> {
        let mut volume_node = None;
        for name in claims_of(pod) {
            let claim = self
                .store
                .find(&Key::new("persistentvolumeclaims", &key.namespace, name));
            let Some(claim) = claim else {
                return Err(format!("persistentvolumeclaim {name:?} not found"));
            };
            if !claim["metadata"]["deletionTimestamp"].is_null() {
                return Err(format!("persistentvolumeclaim {name:?} is being deleted"));
            }
            if claim["spec"]["volumeName"].is_null() {
                return Err("pod has unbound immediate PersistentVolumeClaims".into());
            }
            let volume = claim["spec"]["volumeName"].as_str().unwrap_or_default();
            let volume = self.store.find(&Key::new("persistentvolumes", "", volume));
            volume_node = volume_node.or(volume.and_then(|volume| place_of(volume)));
        }
        let free = self.nodes_open_to(pod);
        let refused = |why: &str| {
            Err(format!(
                "0/{} nodes are available: {why}.",
                self.machines.len()
            ))
        };
        let role = pod["metadata"]["labels"][names::ROLE].as_str();
        let id = super::safety::member_of(pod);
        if cpu_of(pod) > self.free_cpu_milli
            || role.is_some_and(|it| self.no_room_for.contains(it))
            || id.is_some_and(|id| self.fits_on_no_node.contains(&id.0))
        {
            return refused("Insufficient cpu");
        }
        if let Some(volume_node) = volume_node {
            let others = self
                .machines
                .keys()
                .filter(|name| *name != volume_node)
                .count();
            let others = format!("{others} node(s) had volume node affinity conflict");
            return match self.machines.get(volume_node) {
                None => refused(&others),
                Some(machine) if machine.full => refused(&format!("1 Insufficient cpu, {others}")),
                Some(_) if free.iter().any(|name| *name == volume_node) => {
                    Ok(volume_node.to_owned())
                }
                Some(_) => refused(&format!("1 node(s) were unschedulable, {others}")),
            };
        }
        let zones = pod.pointer(PREFERRED_ZONES).and_then(Value::as_array);
        let is_second_best = |name: &str| {
            let node = self.store.find(&Key::new("nodes", "", name));
            let zone = node.map(|it| &it["metadata"]["labels"]["topology.kubernetes.io/zone"]);
            zones.zip(zone).is_some_and(|(all, it)| !all.contains(it))
        };
        let load = |name: &&&String| {
            (
                is_second_best(name),
                self.pods_on(name).len(),
                (**name).clone(),
            )
        };
        free.iter().min_by_key(load).map_or_else(
            || refused("node(s) were unschedulable"),
            |name| Ok((**name).clone()),
        )
    }
}

pub fn cpu_of(pod: &Value) -> u64 {
    let containers = pod["spec"]["containers"].as_array().into_iter().flatten();
    let requests =
        containers.filter_map(|container| container["resources"]["requests"]["cpu"].as_str());
    let milli = |text: &str| match text.strip_suffix('m') {
        Some(milli) => milli.parse().unwrap_or(0),
        None => bytes(text) * 1000,
    };
    requests.map(milli).sum()
}

const PREFERRED_ZONES: &str = "/spec/affinity/nodeAffinity/preferredDuringSchedulingIgnoredDuringExecution/0/preference/matchExpressions/0/values";
