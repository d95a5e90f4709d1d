//! Ingredients that only the fixed runs use, to bring about the rarer advice.

use operator::kubernetes::objects::names;
use serde_json::{Value, json};

use super::ingredients::Ingredient::{Edit, Event, Feature};
use super::ingredients::{Table, label_node, volume};
use crate::api_model::{Key, World};
use crate::campaign::losses::delete_claim;
use crate::campaign::nodes::node_of;
use crate::campaign::policies::sidecar;
use crate::campaign::recovery::lose_volumes;
use crate::campaign::scenarios::{delete_ensemble, delete_pod, forget_ensemble, kill};
use crate::campaign::second_lives::{copy_claim, take_pod};

pub const MISHAPS: Table = &[
    ("offline-class", Feature("storage: {storageClass: offline}")),
    ("no-repair", Feature("repair: {replaceDamaged: false}")),
    ("issuer", Feature("tls: {issuerRef: {name: corporate}}")),
    ("standby", Feature(FOLLOW)),
    (
        "at-site",
        Feature("{follow: {secretName: from-home}, observers: {replicas: 2}}"),
    ),
    (
        "at-second-site",
        Feature("follow: {secretName: from-home, allowPromotion: true}"),
    ),
    ("pause", Edit("updatePolicy: {pause: true}")),
    ("bad-config", Edit("config: {preAllocSize: 13}")),
    ("empty-image", Edit("image: 'scratch:1'")),
    ("huge-cpu", Edit("resources: {requests: {cpu: '100'}}")),
    ("huge-volumes", Edit("storage: {size: 2Ti}")),
    ("absent-class", Edit("storage: {storageClass: absent}")),
    ("other-nodes", Edit("pod: {nodeSelector: {pool: new}}")),
    (
        "bad-sidecar",
        Event(|it| it.edit_spec(|spec| spec["pod"] = sidecar("fails-after:0"))),
    ),
    (
        "webhook-down",
        Event(|it| it.policies.is_webhook_down = true),
    ),
    ("issuer-down", Event(|it| it.cert_manager_is_down = true)),
    (
        "io-errors",
        Event(|it| {
            volume(it, 1).has_io_errors = true;
            kill(it, 1);
        }),
    ),
    ("silence", Event(|it| silence(it, u32::MAX))),
    ("node-gone", Event(|it| it.remove_node(&node_of(it, 1)))),
    ("damage", Event(|it| it.damage(1))),
    (
        "lost-writes",
        Event(|it| volume(it, 1).has_lost_writes = true),
    ),
    ("deleted-claim", Event(|it| delete_claim(it, 1))),
    ("two-lost", Event(|it| lose_volumes(it, &[2, 3]))),
    ("all-lost", Event(|it| lose_volumes(it, &[1, 2, 3]))),
    (
        "copy",
        Event(|it| {
            take_pod(it, 1);
            copy_claim(it, 1);
        }),
    ),
    ("made-anew", Event(recreate)),
    ("source-forgotten", Event(forget_source)),
    ("by-hand", Event(|it| it.sites.are_served_by_hand = true)),
    ("new-ca", Edit("tls: {caRenewedAt: now}")),
    ("new-key", Edit("sites: [{name: eu, keyRenewedAt: now}]")),
    ("cut-site", Event(|it| it.sites.are_cut_off = true)),
    ("taken-name", Event(take_name)),
    ("one-node", Event(crowd_node)),
    ("one-zone", Event(crowd_zone)),
    ("all-ids", Event(retain_all_ids)),
];

/// Keeps all members from answering the operator for this many moments.
pub fn silence(world: &mut World, moments: u32) {
    world
        .ensemble
        .servers
        .values_mut()
        .for_each(|it| it.silent = moments);
}

/// Deletes an ensemble that has no volumes left, and applies it again.
pub fn recreate(world: &mut World) {
    let spec = remove(world);
    forget_ensemble(world);
    world.create_ensemble(spec);
}

fn forget_source(world: &mut World) {
    let mut spec = remove(world);
    spec["follow"].take();
    world.create_ensemble(spec);
}

/// Deletes the ensemble, waits for its pods to end, and returns its spec.
fn remove(world: &mut World) -> Value {
    let spec = world.spec();
    delete_ensemble(world);
    (0..6).for_each(|_| world.tick());
    spec
}

pub fn client_service() -> Key {
    Key::new("services", "ns", "demo-client")
}

fn take_name(world: &mut World) {
    world.store.remove(&client_service());
    world
        .store
        .create(&client_service(), json!({"metadata": {}, "spec": {}}))
        .unwrap();
}

fn crowd_node(world: &mut World) {
    let only = node_of(world, 2);
    for (name, machine) in &mut world.machines {
        machine.cordoned = *name != only;
    }
    delete_pod(world, 1);
}

fn crowd_zone(world: &mut World) {
    for (node, zone) in [("node-3", "zone-2"), ("node-4", "zone-3")] {
        label_node(world, node, "topology.kubernetes.io/zone", zone);
    }
}

/// Leaves the claims of former voters under all ids that are free.
fn retain_all_ids(world: &mut World) {
    let model = world.store.get(&World::claim_key(1)).unwrap();
    for id in 2..=operator::membership::SERVER_ID_MAX {
        let metadata =
            json!({"labels": model["metadata"]["labels"], "annotations": {names::RETIRED: "true"}});
        let mut claim = json!({"metadata": metadata, "spec": model["spec"]});
        claim["metadata"]["labels"][names::ID] = json!(id.to_string());
        claim["spec"]["volumeName"].take();
        world.store.create(&World::claim_key(id), claim).unwrap();
    }
}

pub const FOLLOW: &str = "follow: {servers: {'1': 'a.example:2888:3888', '2': 'b.example:2888:3888', '3': 'c.example:2888:3888'}}";
