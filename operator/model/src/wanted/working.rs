//! The last template that worked. While a rollout is stopped, pods are made from it instead of from
//! the manifest.
//!
//! It holds only what a rollout changes. Numbers of members, volumes and the stage of TLS are
//! always the current ones.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::valid_spec::{RoleSpec, ValidSpec};
use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::sasl::SaslSpec;
use crate::wanted::live;

/// The part of a manifest that members were ready with. The status keeps it as JSON, so new fields
/// need a serde default.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Working {
    image: Option<String>,
    release_image: Option<String>,
    restarted_at: Option<String>,
    sasl: Option<SaslSpec>,
    voters: RoleSpec,
    observers: RoleSpec,
}

impl Working {
    /// The record of a manifest, as text.
    pub fn record(spec: &ValidSpec) -> String {
        let it = spec.clone();
        let working = Self {
            image: it.image,
            release_image: it.release_image,
            restarted_at: it.restarted_at,
            sasl: it.sasl,
            voters: it.voters,
            observers: it.observers,
        };
        serde_json::to_string(&working).expect("a manifest is plain data")
    }

    /// The current manifest with the templates that a status has on record.
    pub fn of(status: Option<&ZooKeeperEnsembleStatus>, spec: &ValidSpec) -> Option<ValidSpec> {
        let working: Self = serde_json::from_str(status?.working_template.as_ref()?).ok()?;
        Some(working.within(spec))
    }

    /// The manifest for the pod of an outgoing member, which keeps the choice of nodes that worked.
    /// Its volume may be out of reach from the nodes that its successor is meant for.
    pub fn on_former_nodes(
        status: Option<&ZooKeeperEnsembleStatus>,
        mut spec: ValidSpec,
    ) -> ValidSpec {
        let Some(working) = Self::of(status, &spec) else {
            return spec;
        };
        for (role, former) in [
            (&mut spec.voters, working.voters),
            (&mut spec.observers, working.observers),
        ] {
            role.pod.node_selector = former.pod.node_selector;
            role.pod.affinity = former.pod.affinity;
            role.pod.tolerations = former.pod.tolerations;
            role.pod.topology_spread = former.pod.topology_spread;
        }
        spec
    }

    /// The fields in which a manifest differs from the record, such as `config.tickTime`.
    pub(crate) fn edited_fields(status: &ZooKeeperEnsembleStatus, new: &ValidSpec) -> Vec<String> {
        let Some(old) = Self::of(Some(status), new) else {
            return Vec::new();
        };
        let [old, new] = [&old, new].map(fields);
        let mut edited = BTreeSet::new();
        for (old, new) in old.iter().zip(&new) {
            let names = old.keys().chain(new.keys());
            edited.extend(names.filter(|it| old.get(*it) != new.get(*it)).cloned());
        }
        Vec::from_iter(edited)
    }

    /// The current manifest, with this in place of its own templates.
    pub fn within(self, spec: &ValidSpec) -> ValidSpec {
        let role = |working: RoleSpec, current: &RoleSpec| RoleSpec {
            config: working.config,
            resources: working.resources,
            pod: working.pod,
            overrides: working.overrides,
            ..current.clone()
        };
        ValidSpec {
            image: self.image,
            release_image: self.release_image,
            restarted_at: self.restarted_at,
            sasl: self.sasl,
            voters: role(self.voters, &spec.voters),
            observers: role(self.observers, &spec.observers),
            ..spec.clone()
        }
    }
}

/// For each role, the fields whose edit restarts its members. `config` and `pod` are divided, since
/// their names alone would leave a user searching.
fn fields(spec: &ValidSpec) -> [BTreeMap<String, Value>; 2] {
    [&spec.voters, &spec.observers].map(|role| {
        let whole = [
            ("image", json!(spec.image)),
            ("resources", json!(role.resources)),
            ("pod.overrides", json!(role.overrides)),
            ("sasl", json!(spec.sasl)),
            ("restartedAt", json!(spec.restarted_at)),
        ];
        let mut all = BTreeMap::from(whole.map(|(name, value)| (name.to_owned(), value)));
        let config = json!(live::restarting(&role.config));
        for (parent, object) in [("config", config), ("pod", json!(role.pod))] {
            let parts = object.as_object().into_iter().flatten();
            all.extend(parts.map(|(name, value)| (format!("{parent}.{name}"), value.clone())));
        }
        all
    })
}
