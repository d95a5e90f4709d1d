//! The labels, annotations and tolerations that the manifest gives to the members' pods. They are
//! updated on running pods, so no member restarts for them. The exception is a toleration that is
//! taken away, which Kubernetes does not allow.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, Toleration};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::kubernetes::objects::merge_patch::difference;
use crate::kubernetes::objects::names;
use crate::membership::Role;
use crate::wanted::valid_spec::{ValidSpec, tolerates_less};

type Texts = BTreeMap<String, String>;

/// The labels, annotations and tolerations for the pods of a role. Each pod also records them in an
/// annotation, to tell them from those that others have added.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Given {
    pub(crate) labels: Texts,
    pub(crate) annotations: Texts,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tolerations: Vec<Toleration>,
}

impl Given {
    pub(crate) fn of(spec: &ValidSpec, role: Role) -> Self {
        let pod = &spec.role(role).pod;
        let mut annotations = spec.annotations.clone();
        annotations.extend(pod.annotations.clone());
        // Budgets protect the quorum. Without this annotation the cluster autoscaler would never
        // remove a node with a member on it. But a single voter has no budget, and one without a
        // volume would lose its data.
        let voters = &spec.voters;
        if role == Role::Observer || voters.replicas > 1 && !voters.storage.ephemeral {
            let evictable = annotations.entry(SAFE_TO_EVICT.into());
            evictable.or_insert_with(|| "true".into());
        } else if voters.replicas <= 1 {
            // Karpenter has the opposite default. Several voters are safer without this: at a
            // node's deadline it deletes such pods, all at once and whatever their budget says.
            annotations
                .entry(DO_NOT_DISRUPT.into())
                .or_insert_with(|| "true".into());
        }
        let mut labels = spec.labels.clone();
        labels.extend(pod.labels.clone());
        if spec.pod_monitor.is_some() {
            labels.insert(names::OWN_MONITOR.into(), "true".into());
        }
        Self {
            labels,
            annotations,
            tolerations: spec.role(role).tolerations().to_vec(),
        }
    }

    fn noted_on(pod: &Pod) -> Self {
        let text = pod.annotations().get(names::GIVEN);
        let noted = text.and_then(|text| serde_json::from_str(text).ok());
        noted.unwrap_or_default()
    }

    /// True if a pod was given a toleration that the manifest no longer has.
    pub(crate) fn needs_new_pod(&self, pod: &Pod) -> bool {
        tolerates_less(&Self::noted_on(pod).tolerations, &self.tolerations)
    }

    /// As recorded on a pod.
    pub(crate) fn text(&self) -> String {
        serde_json::to_string(self).expect("metadata is plain data")
    }

    /// The merge patch that brings a pod up to date, including labels of the operator's own that it
    /// has lost. `None` if nothing is missing.
    pub(crate) fn patch(&self, pod: &Pod, own: &Texts) -> Option<Value> {
        let noted = Self::noted_on(pod);
        let mut given = Self {
            tolerations: noted.tolerations.clone(),
            ..self.clone()
        };
        // A pod that must be replaced gets no new ones. They may be a mistake, and it could not get
        // rid of them either.
        if !self.needs_new_pod(pod) {
            add_missing(&mut given.tolerations, &self.tolerations);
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
            // The first one that matches a taint counts. So new ones come after those given before,
            // which a pod may need to stay on its node, but before the defaults of Kubernetes.
            let has = pod.spec.as_ref().and_then(|it| it.tolerations.as_deref());
            add_missing(&mut given.tolerations, has.unwrap_or_default());
            patch["spec"]["tolerations"] = json!(given.tolerations);
        }
        Some(patch)
    }
}

fn add_missing(list: &mut Vec<Toleration>, more: &[Toleration]) {
    for toleration in more {
        if !list.contains(toleration) {
            list.push(toleration.clone());
        }
    }
}

pub(super) const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";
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
