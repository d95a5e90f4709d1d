//! The features, obstacles and edits of which every pair is played.

use serde_json::{Value, json};

use crate::api_model::{Key, Volume, World, tree_limit};
use crate::campaign::moves::request;
use crate::campaign::nodes::lose_node;

/// One part of a run.
#[derive(Clone, Copy)]
pub enum Ingredient {
    /// A patch of the spec that the ensemble is installed with.
    Feature(&'static str),
    /// A later patch of the spec.
    Edit(&'static str),
    /// Anything else that happens to the running ensemble.
    Event(fn(&mut World)),
}

use Ingredient::{Edit, Event, Feature};

/// Ingredients by their names.
pub type Table = &'static [(&'static str, Ingredient)];

pub const FEATURES: Table = &[
    ("tls", Feature("tls: {}")),
    (
        "backup",
        Feature("backup: {url: 's3://bucket/zk/', envFrom: keys}"),
    ),
    (
        "tenants",
        Feature("access: {namespaces: [shop], otherClients: Deny}"),
    ),
    ("site", Feature("sites: [{name: eu}]")),
    ("observer", Feature("observers: {replicas: 1}")),
    ("one-voter", Feature("voters: {replicas: 1}")),
    ("log-volume", Feature("storage: {log: {}}")),
    ("retain", Feature("storage: {whenScaledDown: Retain}")),
    ("local-class", Feature("storage: {storageClass: node-disk}")),
    ("fixed-class", Feature("storage: {storageClass: fixed}")),
];

/// Those of one member hit the [`first`], so that they meet each other and the edit `replace`.
pub const OBSTACLES: Table = &[
    (
        "pod-quota",
        Event(|it| it.quota = Some(it.store.all("pods").count())),
    ),
    (
        "claim-quota",
        Event(|it| it.claims_quota = Some(it.store.all(CLAIMS).count())),
    ),
    (
        "memory-quota",
        Event(|it| it.policies.memory = Some(it.memory_in_use())),
    ),
    (
        "pending-observer",
        Event(|it| {
            it.no_room_for.insert("observer");
            add_observer(it);
        }),
    ),
    (
        "full-nodes",
        Event(|it| it.no_room_for.extend(["voter", "observer"])),
    ),
    ("full-disk", Event(|it| volume(it, first(it)).full = true)),
    (
        "full-memory",
        Event(|it| it.ensemble.tree_bytes = it.memory_limit(first(it)).map(tree_limit)),
    ),
    (
        "held-claim",
        Event(|it| hold(it, &World::claim_key(first(it)))),
    ),
    ("held-pod", Event(|it| hold(it, &World::pod_key(first(it))))),
    ("bucket-away", Event(|it| it.tasks.bucket_is_away = true)),
    ("used-volume", Event(|it| it.has_used_volume = true)),
    ("lost-node", Event(|it| lose_node(it, first(it), true))),
];

pub const EDITS: Table = &[
    ("other-class", Edit("storage: {storageClass: fast}")),
    (
        "new-pool",
        Edit("{storage: {storageClass: node-ssd}, pod: {nodeSelector: {pool: new}}}"),
    ),
    ("unname-class", Edit("storage: {storageClass: null}")),
    ("smaller", Edit("storage: {size: 5Gi}")),
    ("larger", Edit("storage: {size: 20Gi}")),
    ("tiny-volumes", Edit("storage: {size: 128Mi}")),
    ("more-memory", Edit("resources: {limits: {memory: 1Gi}}")),
    ("tiny-memory", Edit("resources: {limits: {memory: 128Mi}}")),
    (
        "replace",
        Event(|it| request(it, it.voters().first().map_or(first(it), |id| id.0))),
    ),
    ("add-voters", Event(add_voters)),
    ("add-observer", Event(add_observer)),
    ("new-image", Edit("image: 'node:2'")),
    ("bad-image", Edit("image: 'missing:1'")),
    (
        "other-user",
        Edit("pod: {securityContext: {runAsUser: 2000}}"),
    ),
    ("turn-on-tls", Edit("tls: {}")),
    ("add-site", Edit("sites: [{name: eu}, {name: us}]")),
    ("suspend", Edit("suspended: true")),
];

/// Those of a row set the same field, so one would undo the other.
pub const EXCLUSIVE: &[&[&str]] = &[
    &["local-class", "fixed-class"],
    &["other-class", "new-pool", "unname-class"],
    &["smaller", "larger", "tiny-volumes"],
    &["more-memory", "tiny-memory"],
    &["new-image", "bad-image"],
    &["tls", "turn-on-tls"],
];

/// The first has no effect without the second.
pub const NEEDS: &[(&str, &str)] = &[("bucket-away", "backup")];

/// The spec without any feature.
pub fn plain() -> Value {
    json!({
        "voters": {"replicas": 3},
        "observers": {"replicas": 0},
        "storage": {"size": "10Gi", "storageClass": "standard"},
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}},
    })
}

/// Applies a merge patch in YAML.
pub fn patch(spec: &mut Value, yaml: &str) {
    merge(spec, serde_yaml::from_str(yaml).unwrap());
}

fn merge(into: &mut Value, patch: Value) {
    let Value::Object(fields) = patch else {
        *into = patch;
        return;
    };
    if into.is_null() {
        *into = json!({});
    }
    for (name, value) in fields {
        merge(&mut into[name], value);
    }
    into.as_object_mut().unwrap().retain(|_, it| !it.is_null());
}

/// The id of the member that was created first.
fn first(world: &World) -> u32 {
    match world.spec()["follow"].is_object() {
        true => 51,
        false => 1,
    }
}

/// The volume of a member's data.
pub fn volume(world: &mut World, id: u32) -> &mut Volume {
    let claim = world.store.get(&World::claim_key(id)).unwrap();
    world
        .volumes
        .get_mut(claim["metadata"]["uid"].as_str().unwrap())
        .unwrap()
}

pub fn label_node(world: &mut World, node: &str, label: &str, value: &str) {
    world.store.edit(&Key::new("nodes", "", node), |it| {
        it["metadata"]["labels"][label] = json!(value)
    });
}

pub fn add_voters(world: &mut World) {
    add(world, "voters", 2);
}

fn add_observer(world: &mut World) {
    add(world, "observers", 1);
}

fn add(world: &mut World, role: &str, count: u64) {
    world.edit_spec(|it| {
        it[role]["replicas"] = json!(it[role]["replicas"].as_u64().unwrap() + count)
    });
}

fn hold(world: &mut World, key: &Key) {
    world.store.edit(key, |it| {
        let mut all = it["metadata"]["finalizers"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        all.push(json!(FINALIZER));
        it["metadata"]["finalizers"] = json!(all);
    });
}

pub const CLAIMS: &str = "persistentvolumeclaims";
pub const FINALIZER: &str = "example.com/snapshot";
/// It fits the plain spec, but neither of the tiny edits.
pub const TREE_BYTES: u64 = 100 << 20;
