//! What stands between a request and the store, in the real order: mutating webhooks, validation,
//! refusing webhooks, the quota.

use serde_json::{Value, json};

use super::defaults::bytes;
use super::store::{Key, Refusal};
use super::world::World;

/// The rules of a namespace, besides `World::quota` and `World::forbids`.
#[derive(Clone, Debug, Default)]
pub struct Policies {
    /// The quota for the sum of the pods' memory limits.
    pub memory: Option<u64>,
    /// A label that every object must have.
    pub required_label: Option<&'static str>,
    /// The image of a sidecar that a webhook adds to the members' pods.
    pub injected: Option<&'static str>,
    /// True if the API server is too old for VolumeAttributesClasses, and drops them silently.
    pub drops_attributes: bool,
    /// True if the webhook for pods does not answer.
    pub is_webhook_down: bool,
}

impl World {
    /// A new object as it would be stored.
    pub fn admit(&self, key: &Key, mut object: Value) -> Result<Value, Refusal> {
        let refuse = |code, why: &str| Err(refusal(code, key, why));
        if key.resource == "pods" {
            if self.policies.is_webhook_down {
                return refuse(500, "failed calling webhook \"mesh\": connection refused");
            }
            if object["spec"]["priorityClassName"] == "absent" {
                return refuse(403, "no PriorityClass with name absent was found");
            }
            if let Some(containers) = object["spec"]["containers"].as_array_mut() {
                let image = self.policies.injected;
                containers.extend(image.map(|it| json!({"name": "proxy", "image": it})));
            }
        }
        validate(key, &object)?;
        if let Some(label) = self.policies.required_label
            && key.resource != "events"
            && object["metadata"]["labels"][label].is_null()
        {
            return refuse(403, &format!("the label {label} is required"));
        }
        for (name, hard, used, of) in self.quotas_for(&key.resource) {
            let asked = of(&object);
            if used + asked > hard {
                return refuse(
                    403,
                    &format!(
                        "exceeded quota: {name}, requested: {name}={asked}, used: {name}={used}, limited: {name}={hard}"
                    ),
                );
            }
        }
        Ok(object)
    }

    /// The ResourceQuotas for pods. Each resource has its own, so that a refusal by one hides the
    /// next.
    pub fn list_quotas(&self) -> Value {
        let items = self
            .quotas_for("pods")
            .into_iter()
            .map(|(name, hard, used, _)| {
                let status =
                    json!({"hard": {name: hard.to_string()}, "used": {name: used.to_string()}});
                json!({"metadata": {"name": name}, "spec": {}, "status": status})
            });
        json!({"metadata": {}, "items": Vec::from_iter(items)})
    }

    /// The sum of the pods' memory limits.
    pub fn memory_in_use(&self) -> u64 {
        self.store.all("pods").map(|(_, it)| memory_of(it)).sum()
    }

    /// Refuses a resize beyond the quota.
    pub fn admit_resize(&self, key: &Key, old: &Value, new: &Value) -> Result<(), Refusal> {
        let mut quotas = self.quotas_for("pods").into_iter();
        match quotas.any(|(_, hard, used, of)| of(new) > of(old) && used - of(old) + of(new) > hard)
        {
            true => Err(refusal(403, key, "exceeded quota")),
            false => Ok(()),
        }
    }

    /// Name, limit, use, and the share of one object.
    fn quotas_for(&self, resource: &str) -> Vec<(&'static str, u64, u64, Share)> {
        const CLAIMS: &str = "persistentvolumeclaims";
        let all: [(_, _, _, Share); 3] = [
            ("pods", "pods", self.quota.map(|it| it as u64), |_| 1),
            ("pods", "limits.memory", self.policies.memory, memory_of),
            (CLAIMS, CLAIMS, self.claims_quota.map(|it| it as u64), |_| 1),
        ];
        // A pod counts only until its containers have ended.
        let live = || {
            let all = self.store.all(resource);
            all.filter(|(_, it)| it["status"]["phase"] != "Succeeded")
        };
        let used = |of: Share| live().map(|(_, it)| of(it)).sum();
        all.into_iter()
            .filter(|(counted, ..)| *counted == resource)
            .filter_map(|(_, name, hard, of)| Some((name, hard?, used(of), of)))
            .collect()
    }
}

type Share = fn(&Value) -> u64;

fn memory_of(pod: &Value) -> u64 {
    let containers = pod["spec"]["containers"].as_array().into_iter().flatten();
    containers
        .filter_map(|it| it["resources"]["limits"]["memory"].as_str())
        .map(bytes)
        .sum()
}

/// Some of the API server's own checks, for an object or a patch.
pub fn validate(key: &Key, object: &Value) -> Result<(), Refusal> {
    let mut labels = object["metadata"]["labels"]
        .as_object()
        .into_iter()
        .flatten();
    if labels.any(|(_, it)| it.as_str().is_some_and(|it| it.contains(' '))) {
        return Err(refusal(422, key, "metadata.labels: Invalid value"));
    }
    let mut tolerations = object["spec"]["tolerations"]
        .as_array()
        .into_iter()
        .flatten();
    if tolerations.any(|it| it["effect"] == "Never") {
        return Err(refusal(422, key, "spec.tolerations: Unsupported value"));
    }
    Ok(())
}

fn refusal(code: u16, Key { resource, name, .. }: &Key, why: &str) -> Refusal {
    let (reason, message) = match code {
        403 => (
            "Forbidden",
            format!("{resource} {name:?} is forbidden: {why}"),
        ),
        422 => ("Invalid", format!("{resource} {name:?} is invalid: {why}")),
        _ => ("InternalError", format!("Internal error occurred: {why}")),
    };
    Refusal {
        code,
        reason,
        message,
    }
}
