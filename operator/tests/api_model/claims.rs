//! The controllers that bind volume claims and remove them.

use std::sync::Arc;

use serde_json::{Value, json};

use super::defaults::{CLAIM_IN_USE, bytes};
use super::store::Key;
use super::world::{Volume, World};

impl World {
    /// Provisions the volume of a claim. A volume on a node's own disk can only be used on that
    /// node.
    fn provision(&mut self, key: &Key, uid: &str, class: &Value) -> String {
        let name = format!("pv-{uid}");
        let mut volume = json!({"metadata": {}, "spec": {}});
        if let Some(node) = self.node_for_volume(key, class) {
            let term = json!({"matchExpressions": [{"key": HOST_NAME, "operator": "In", "values": [node]}]});
            volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"] = json!([term]);
        }
        let own = Key::new("persistentvolumes", "", &name);
        self.store.create(&own, volume).expect("it is new");
        let is_foreign = key.name.starts_with("data-") && std::mem::take(&mut self.has_used_volume);
        self.volumes.insert(
            uid.to_owned(),
            Volume {
                is_foreign,
                ..Volume::default()
            },
        );
        name
    }

    /// The node that has a member's data, if its volume is a local one.
    pub fn node_with_volume(&self, id: u32) -> Option<&str> {
        let name = self.store.find(&Self::claim_key(id))?["spec"]["volumeName"].as_str()?;
        place_of(self.store.find(&Key::new("persistentvolumes", "", name))?)
    }

    /// The node for a new volume, if its class ties it to one.
    fn node_for_volume(&self, key: &Key, class: &Value) -> Option<String> {
        let volumes = |node: &&String| {
            let all = self.store.all("persistentvolumes");
            all.filter(|(_, volume)| place_of(volume) == Some(node))
                .count()
        };
        if class == LOCAL_CLASS {
            return self.machines.keys().min_by_key(volumes).cloned();
        }
        let pod = self.user_of(key).filter(|_| follows_pod(class))?;
        // No pod is placed while claims are bound, so all of its volumes get the same node.
        let mut nodes = self.nodes_open_to(pod);
        // Pods that are made together would otherwise all choose the first node.
        let turn = super::safety::member_of(pod)?.0 as usize % nodes.len().max(1);
        nodes.rotate_left(turn);
        nodes
            .into_iter()
            .min_by_key(|it| self.pods_on(it).len())
            .cloned()
    }

    pub fn bind_claims(&mut self) {
        let claims: Vec<(Key, Arc<Value>)> = self
            .store
            .all("persistentvolumeclaims")
            .map(|(key, claim)| (key.clone(), claim.clone()))
            .collect();
        for (key, claim) in claims {
            let uid = claim["metadata"]["uid"]
                .as_str()
                .expect("every object has a uid")
                .to_owned();
            if self.policies.drops_attributes {
                self.store.edit(&key, |it| {
                    it["spec"]
                        .as_object_mut()
                        .unwrap()
                        .remove("volumeAttributesClassName");
                });
            }
            let wanted = &claim["spec"]["resources"]["requests"]["storage"];
            let wanted = wanted.as_str().unwrap_or_default().to_owned();
            if bytes(&wanted) > VOLUME_BYTES_MAX {
                continue;
            }
            if claim["spec"]["volumeName"].is_null() {
                if !claim["metadata"]["deletionTimestamp"].is_null()
                    || claim["spec"]["storageClassName"] == NO_CLASS
                    || claim["spec"]["storageClassName"] == LATE_CLASS && !self.is_used(&key)
                    || follows_pod(&claim["spec"]["storageClassName"]) && !self.is_used(&key)
                {
                    continue;
                }
                let volume = self.provision(&key, &uid, &claim["spec"]["storageClassName"]);
                self.store.edit(&key, |claim| {
                    claim["spec"]["volumeName"] = json!(volume);
                    claim["status"] = json!({"phase": "Bound", "capacity": {"storage": wanted}, "accessModes": ["ReadWriteOnce"]});
                });
            } else if claim["status"]["capacity"]["storage"].as_str().map(bytes)
                < Some(bytes(&wanted))
            {
                self.expand(&key, &uid, &claim, &wanted);
            }
        }
    }

    fn expand(&mut self, key: &Key, uid: &str, claim: &Value, size: &str) {
        let is_mounted = self.ensemble.servers.values().any(|it| it.volume == uid);
        if claim["spec"]["storageClassName"] == OFFLINE_CLASS && is_mounted {
            let pending = json!([{"type": "FileSystemResizePending", "status": "True"}]);
            return self
                .store
                .edit(key, |it| it["status"]["conditions"] = pending);
        }
        self.store
            .edit(key, |it| it["status"]["capacity"]["storage"] = json!(size));
        if let Some(volume) = self.volumes.get_mut(uid) {
            volume.full = false;
        }
    }

    /// True if a pod uses a claim.
    fn is_used(&self, key: &Key) -> bool {
        self.user_of(key).is_some()
    }

    fn user_of(&self, key: &Key) -> Option<&Value> {
        let mut pods = self
            .store
            .all("pods")
            .filter(|(pod, _)| pod.namespace == key.namespace);
        pods.find(|(_, pod)| claims_of(pod).any(|claim| claim == key.name))
            .map(|(_, pod)| &**pod)
    }

    /// Removes claims that are being deleted once no pod uses them, and their volumes with them.
    pub fn finish_claims(&mut self) {
        let claims = self.store.all("persistentvolumeclaims");
        let gone: Vec<(Key, String)> = claims
            .filter(|(key, claim)| {
                !claim["metadata"]["deletionTimestamp"].is_null() && !self.is_used(key)
            })
            .filter(|(_, claim)| {
                let finalizers = claim["metadata"]["finalizers"].as_array();
                finalizers.is_none_or(|all| all.iter().all(|one| one == CLAIM_IN_USE))
            })
            .map(|(key, claim)| {
                (
                    key.clone(),
                    claim["metadata"]["uid"]
                        .as_str()
                        .unwrap_or_default()
                        .to_owned(),
                )
            })
            .collect();
        for (key, uid) in gone {
            self.note(format!("claim {} is gone", key.name));
            self.store.remove(&key);
            self.store
                .remove(&Key::new("persistentvolumes", "", &format!("pv-{uid}")));
            self.volumes.remove(&uid);
        }
    }
}

/// True if a class waits for a pod, and makes the volume on a node that the pod may use.
fn follows_pod(class: &Value) -> bool {
    class.as_str().is_some_and(|it| it.starts_with("node-"))
}

/// The node that holds a volume, if it is a local one.
pub fn place_of(volume: &Value) -> Option<&str> {
    let terms = &volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"];
    terms[0]["matchExpressions"][0]["values"][0].as_str()
}

/// The claims that a pod uses.
pub fn claims_of(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}

/// The API server accepts larger claims, but the driver does not.
const VOLUME_BYTES_MAX: u64 = 1 << 40;
/// A storage class without a provisioner.
const NO_CLASS: &str = "absent";
/// A storage class that creates volumes when a pod needs them.
const LATE_CLASS: &str = "late";
/// A storage class with volumes on the nodes' own disks.
const LOCAL_CLASS: &str = "local";
/// A storage class whose volumes grow only while no server runs on them.
const OFFLINE_CLASS: &str = "offline";
/// The label of nodes with their names.
pub const HOST_NAME: &str = "kubernetes.io/hostname";
