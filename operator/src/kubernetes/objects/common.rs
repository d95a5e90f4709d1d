//! `spec.labels` and `spec.annotations`. Each object notes those that it was given, so that they
//! can be changed and taken away.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;

use crate::wanted::valid_spec::ValidSpec;

type Texts = BTreeMap<String, String>;

/// An object with the common labels and annotations. A value from another source stays: a narrower
/// field, or somebody else.
pub(crate) fn labelled<K: Resource + Clone>(object: &K, spec: &ValidSpec) -> K {
    let mut object = object.clone();
    update(object.meta_mut(), spec);
    object
}

/// The same for metadata.
pub(crate) fn update(metadata: &mut ObjectMeta, spec: &ValidSpec) {
    let note = metadata.annotations.as_mut().and_then(|it| it.remove(NOTE));
    let [labels, annotations]: [Texts; 2] = note
        .and_then(|it| serde_json::from_str(&it).ok())
        .unwrap_or_default();
    let given = [
        exchange(&mut metadata.labels, &labels, &spec.labels),
        exchange(&mut metadata.annotations, &annotations, &spec.annotations),
    ];
    if given.iter().any(|it| !it.is_empty()) {
        let note = serde_json::to_string(&given).expect("metadata is plain data");
        metadata
            .annotations
            .get_or_insert_default()
            .insert(NOTE.into(), note);
    }
}

/// Returns those that it has set.
fn exchange(texts: &mut Option<Texts>, before: &Texts, wanted: &Texts) -> Texts {
    let mut given = wanted.clone();
    if let Some(texts) = texts {
        texts.retain(|key, value| before.get(key) != Some(value));
        given.retain(|key, _| !texts.contains_key(key));
    }
    if !given.is_empty() {
        texts.get_or_insert_default().extend(given.clone());
    }
    given
}

const NOTE: &str = "zookeeper.ensemble.dev/common";
