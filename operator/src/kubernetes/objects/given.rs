//! The labels, annotations and tolerations that the manifest gives to the members' pods. They are updated on running pods, so no
//! member restarts for them. The exception is a toleration that is taken away, which Kubernetes does not allow.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, Toleration};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::kubernetes::merge_patch::difference;
use crate::kubernetes::objects::names;
use crate::membership::Role;
use crate::wanted::cluster::Cluster;

type Texts = BTreeMap<String, String>;

/// The labels, annotations and tolerations for the pods of a role. Each pod also records them in an annotation, to tell them
/// from those that others have added.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Given {
    pub(crate) labels: Texts,
    pub(crate) annotations: Texts,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tolerations: Vec<Toleration>,
}

impl Given {
    pub(crate) fn of(cluster: &Cluster, role: Role) -> Self {
        let pod = &cluster.role(role).pod;
        let mut annotations = pod.annotations.clone();
        // Budgets protect the quorum. Without this annotation the cluster autoscaler would never remove a node with a
        // member on it.
        let evictable = annotations.entry(SAFE_TO_EVICT.into());
        evictable.or_insert_with(|| "true".into());
        // A list in the overrides replaces this one.
        let mut overrides = cluster.role(role).overrides.iter();
        let is_replaced = overrides.any(|it| it.spec.iter().any(|it| it.tolerations.is_some()));
        let tolerations = pod.tolerations.clone().filter(|_| !is_replaced);
        Self {
            labels: pod.labels.clone(),
            annotations,
            tolerations: tolerations.unwrap_or_default(),
        }
    }

    fn noted_on(pod: &Pod) -> Self {
        let text = pod.annotations().get(names::GIVEN);
        let noted = text.and_then(|text| serde_json::from_str(text).ok());
        noted.unwrap_or_default()
    }

    /// True if a pod was given a toleration that the manifest no longer has. Only a new pod gets rid of it.
    pub(crate) fn needs_new_pod(&self, pod: &Pod) -> bool {
        let noted = Self::noted_on(pod).tolerations;
        noted.iter().any(|it| !self.tolerations.contains(it))
    }

    /// As recorded on a pod.
    pub(crate) fn text(&self) -> String {
        serde_json::to_string(self).expect("metadata is plain data")
    }

    /// The merge patch that brings a pod up to date, including labels of the operator's own that it has lost. `None` if
    /// nothing is missing.
    pub(crate) fn patch(&self, pod: &Pod, own: &Texts) -> Option<Value> {
        let noted = Self::noted_on(pod);
        let mut given = self.clone();
        if self.needs_new_pod(pod) {
            // The new ones may be a mistake, and this pod could not get rid of them either.
            given.tolerations.clone_from(&noted.tolerations);
        }
        let texts = |it: &Self| json!({"labels": it.labels, "annotations": it.annotations});
        let mut metadata = difference(&texts(&noted), texts(self));
        for (key, value) in own {
            if pod.labels().get(key) != Some(value) {
                metadata["labels"][key] = json!(value);
            }
        }
        let tolerates_more = given.tolerations != noted.tolerations;
        if metadata == json!({}) && !tolerates_more {
            return None;
        }
        metadata["resourceVersion"] = json!(pod.resource_version());
        metadata["annotations"][names::GIVEN] = given.text().into();
        let mut patch = json!({ "metadata": metadata });
        if tolerates_more {
            // The first one that matches a taint counts, and Kubernetes has added some of its own.
            let has = pod
                .spec
                .iter()
                .flat_map(|it| it.tolerations.iter().flatten());
            let others = has.filter(|it| !self.tolerations.contains(it));
            patch["spec"]["tolerations"] = self
                .tolerations
                .iter()
                .chain(others)
                .map(|it| json!(it))
                .collect();
        }
        Some(patch)
    }
}

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

#[cfg(test)]
mod tests {
    use super::*;

    fn given(labels: &[(&str, &str)]) -> Given {
        let labels = labels
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()));
        Given {
            labels: labels.collect(),
            ..Given::default()
        }
    }

    #[test]
    fn only_what_the_manifest_gave_is_changed_or_taken_away() {
        let before = given(&[("team", "a"), ("tier", "db")]);
        let mut pod = Pod::default();
        pod.annotations_mut()
            .insert(names::GIVEN.into(), before.text());
        pod.labels_mut().insert("others".into(), "own".into());
        assert_eq!(before.patch(&pod, &Texts::new()), None);
        let patch = given(&[("team", "b")]).patch(&pod, &Texts::new()).unwrap();
        assert_eq!(
            patch["metadata"]["labels"],
            json!({"team": "b", "tier": null})
        );
    }
}
