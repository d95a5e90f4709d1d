//! Nodes, and what happens to their pods when they are lost.

use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use super::claims::HOST_NAME;
use super::kubelet::Stage;
use super::report::condition;
use super::store::{Deletion, Key};
use super::world::World;

/// A node.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub lost: Option<Lost>,
    pub cordoned: bool,
    /// True if it has no room for another pod.
    pub full: bool,
}

/// How a node is lost.
#[derive(Clone, Copy, Debug)]
pub struct Lost {
    pub since: Timestamp,
    /// Without power its processes end; without a network they keep running.
    pub power: bool,
}

impl World {
    pub fn add_node(&mut self, name: &str) {
        self.machines.insert(name.into(), Machine::default());
        let node = json!({
            "apiVersion": "v1", "kind": "Node",
            "metadata": {"labels": {HOST_NAME: name, "topology.kubernetes.io/zone": "zone-1"}},
            "spec": {},
            "status": {"conditions": [{"type": "Ready", "status": "True", "reason": "KubeletReady"}]},
        });
        let key = Key::new("nodes", "", name);
        self.store
            .create(&key, node.clone())
            .expect("nodes have names of their own");
        self.store
            .edit(&key, |live| live["status"] = node["status"].clone());
    }

    pub fn tick_nodes(&mut self) {
        let now = self.store.now;
        let lost: Vec<(String, Lost)> = self
            .machines
            .iter()
            .filter_map(|(name, machine)| Some((name.clone(), machine.lost?)))
            .collect();
        for (name, lost) in lost {
            if lost.power {
                let dead = self.runs_on(&name);
                dead.iter().for_each(|uid| self.stop_server(uid));
            }
            let away = now.duration_since(lost.since).as_secs();
            if away >= UNREACHABLE_SECONDS {
                self.mark_unreachable(&name);
            }
            let shut_down = self.out_of_service(&name);
            for key in self.pods_on(&name) {
                if shut_down {
                    self.store.remove(&key);
                } else if away >= UNREACHABLE_SECONDS + EVICT_SECONDS {
                    let _ = self.store.delete(&key, &Deletion::default());
                }
            }
            if shut_down {
                for uid in self.runs_on(&name) {
                    self.stop_server(&uid);
                    self.runs.remove(&uid);
                }
            }
        }
    }

    fn mark_unreachable(&mut self, name: &str) {
        let now = self.store.now;
        self.store.edit(&Key::new("nodes", "", name), |node| {
            condition(node, "Ready", "Unknown", now, Some("NodeStatusUnknown"));
            let taints = node["spec"]["taints"]
                .as_array()
                .cloned()
                .unwrap_or_default();
            if !taints.iter().any(|taint| taint["key"] == UNREACHABLE) {
                let mut taints = taints;
                taints.push(json!({"key": UNREACHABLE, "effect": "NoExecute"}));
                node["spec"]["taints"] = json!(taints);
            }
        });
        for key in self.pods_on(name) {
            self.store.edit(&key, |pod| {
                condition(pod, "Ready", "False", now, Some("NodeLost"))
            });
        }
    }

    fn out_of_service(&self, name: &str) -> bool {
        let node = self.store.find(&Key::new("nodes", "", name));
        let taints = node.and_then(|node| node["spec"]["taints"].as_array());
        taints.is_some_and(|taints| {
            taints
                .iter()
                .any(|taint| taint["key"] == "node.kubernetes.io/out-of-service")
        })
    }

    pub fn pods_on(&self, name: &str) -> Vec<Key> {
        let pods = self
            .store
            .all("pods")
            .filter(|(_, pod)| pod["spec"]["nodeName"] == name);
        pods.map(|(key, _)| key.clone()).collect()
    }

    /// True if a node exists and is not lost.
    pub fn is_up(&self, node: &str) -> bool {
        let machine = self.machines.get(node);
        machine.is_some_and(|machine| machine.lost.is_none())
    }

    /// The UIDs of the pods that have run on a node.
    fn runs_on(&self, name: &str) -> Vec<String> {
        let runs = self.runs.iter().filter(|(_, run)| run.node == name);
        runs.map(|(uid, _)| uid.clone()).collect()
    }

    /// Loses a node, or brings it back.
    pub fn set_lost(&mut self, name: &str, power: Option<bool>) {
        let now = self.store.now;
        let Some(machine) = self.machines.get_mut(name) else {
            return;
        };
        let before = machine.lost;
        machine.lost = power.map(|power| Lost { since: now, power });
        self.note(format!("{name} lost: {power:?} (with its power)"));
        if power.is_some() {
            return;
        }
        self.store.edit(&Key::new("nodes", "", name), |node| {
            node["spec"]["taints"] = json!([]);
            condition(node, "Ready", "True", now, Some("KubeletReady"));
        });
        for (uid, run) in self.runs.iter_mut().filter(|(_, run)| run.node == name) {
            run.reported = None;
            if !self.ensemble.servers.contains_key(uid) && run.stage == Stage::Running {
                run.last_exit = Some((255, None));
                // A machine that restarts creates its pods again, including their mounts.
                run.stage = match before {
                    Some(Lost { power: true, .. }) => Stage::Creating("ContainerCreating"),
                    _ => Stage::BackOff(1),
                };
            }
        }
    }

    /// Removes a node for good, with its disks.
    pub fn remove_node(&mut self, name: &str) {
        self.note(format!("{name} is gone for good"));
        self.machines.remove(name);
        self.store.remove(&Key::new("nodes", "", name));
        let pods = self.pods_on(name);
        pods.iter().for_each(|key| self.store.remove(key));
    }
}

const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
/// Kubernetes's defaults: when a node counts as lost, and how long its pods stay on it.
const UNREACHABLE_SECONDS: i64 = 40;
const EVICT_SECONDS: i64 = 300;
