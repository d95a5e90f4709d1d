//! The part of an edit that a cluster could refuse. Pure.
//!
//! Nothing else waits for a dry run: a user must be able to scale, suspend or recover while a
//! webhook is down.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::valid_spec::ValidSpec;
use crate::membership::Role;

/// The difference between two manifests.
#[derive(Debug, Default)]
pub struct Edit {
    /// The fields, as they are called for all members.
    pub fields: BTreeSet<String>,
    /// The roles whose objects change.
    pub roles: Vec<Role>,
    /// True if pods may take another share of a quota.
    pub resizes: bool,
    /// True if claims or ConfigMaps change, and not only pods.
    pub reaches_volumes: bool,
}

impl Edit {
    /// `None` if there is nothing to refuse.
    pub fn between(before: &ValidSpec, after: &ValidSpec) -> Option<Self> {
        let mut edit = Self::default();
        for role in [Role::Voter, Role::Observer] {
            let [old, new] = [before, after].map(|it| fields(it, role));
            let differing = old
                .iter()
                .chain(&new)
                .filter(|it| !old.contains(it) || !new.contains(it));
            if old != new && after.role(role).replicas > 0 {
                edit.fields.extend(differing.map(|(name, _)| name.clone()));
                edit.roles.push(role);
            }
        }
        let has = |names: &[&str]| names.iter().any(|it| edit.fields.contains(*it));
        edit.resizes = has(&["resources", "pod.overrides", "pod.priorityClassName"]);
        edit.reaches_volumes = has(&["storage", "labels", "annotations"]);
        Some(edit).filter(|it| !it.roles.is_empty())
    }
}

fn fields(valid_spec: &ValidSpec, role: Role) -> Vec<(String, Value)> {
    let spec = valid_spec.role(role);
    let storage = &spec.storage;
    let plain = [
        ("labels", json!(valid_spec.labels)),
        ("annotations", json!(valid_spec.annotations)),
        ("image", json!(valid_spec.image)),
        ("resources", json!(spec.resources)),
        ("pod.overrides", json!(spec.overrides)),
        (
            "storage",
            json!([
                storage.size,
                storage.storage_class,
                storage.volume_attributes_class,
                storage.log,
                storage.annotations
            ]),
        ),
    ];
    let pod = json!(spec.pod);
    let of_pod = pod
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, it)| (format!("pod.{name}"), it.clone()));
    of_pod
        .chain(plain.map(|(name, it)| (name.to_owned(), it)))
        .collect()
}
