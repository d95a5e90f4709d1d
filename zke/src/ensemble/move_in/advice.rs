//! Judges a StatefulSet, and writes the manifest for its take-over. Pure.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use operator_model::crd::take_over::is_client_port;
use operator_model::crd::{API_VERSION, GROUP, KIND};
use operator_model::observed::take_over::{first_inspection, replicas};
use operator_model::plan::take_over::check::OldServers;
use operator_model::wanted::validate::{bytes, validate_all};
use serde_json::{Value, json};
use zoo::keys::{self, Support};

/// The objects that were read.
#[derive(Debug)]
pub struct Found {
    /// The StatefulSet.
    pub set: StatefulSet,
    /// `/zookeeper/config` of its first pod, or why that cannot be read.
    pub config: Result<String, String>,
    /// The result of `node_client::probe` for that pod.
    pub probed: BTreeMap<String, String>,
    /// The passwords that it has accepted, by user.
    pub passwords: BTreeMap<String, String>,
    /// The ConfigMaps that its pods use.
    pub config_maps: Vec<ConfigMap>,
    /// All Services of the namespace.
    pub services: Vec<Service>,
    /// All NetworkPolicies of the namespace.
    pub policies: Vec<NetworkPolicy>,
}

/// The result.
#[derive(Debug, Default)]
pub struct Advice {
    /// The reasons why it cannot be taken over, each with its fix.
    pub obstacles: Vec<String>,
    /// Things to do or to know first.
    pub notes: Vec<String>,
    /// The objects to apply. They move no seat yet.
    pub objects: Vec<Value>,
}

/// The advice for a new ensemble of this name.
#[must_use]
pub fn advise(found: &Found, name: &str) -> Advice {
    let (set, mut advice) = (&found.set, Advice::default());
    let config = found.config.as_ref().map_err(|why| format!("cannot read /zookeeper/config from its first pod: {why}; it must serve on port 2181, with ZooKeeper 3.5 or later"));
    advice
        .obstacles
        .extend(config.and_then(|it| first_inspection(set, it)).err());
    let (ready, all) = (
        set.status
            .as_ref()
            .and_then(|it| it.ready_replicas)
            .unwrap_or(0),
        replicas(set),
    );
    if ready.unsigned_abs() < all {
        advice.obstacles.push(format!(
            "only {ready} of its {all} pods are ready; repair the others first"
        ));
    }
    let old = OldServers::new(set, &found.config_maps, found.probed.clone());
    advice.notes = notes(set, &old);
    let mut spec = json!({
        "voters": {"replicas": all | 1},
        "config": to_copy(&old),
        "aliases": aliases(found),
        "takeOver": {"statefulSet": set.name_any(), "seats": 0, "finish": false},
    });
    let claims = set.spec.volume_claim_templates.iter().flatten();
    if let Some((_, storage)) = claims
        .filter_map(storage)
        .max_by(|a, b| a.0.total_cmp(&b.0))
    {
        spec["storage"] = storage;
    }
    if old.has("sasl") {
        spec["sasl"] = json!({"secretName": format!("{name}-users")});
    }
    let mut ensemble = manifest(name, &spec);
    ensemble["metadata"]["namespace"] = json!(set.namespace());
    // A note asks for the passwords that were not found.
    let users = old.users().into_iter().map(str::to_owned);
    let logins = users.chain(found.passwords.keys().cloned());
    let logins = Ok(logins.map(|user| (user, true)).collect());
    advice
        .obstacles
        .extend(match validate_all(&ensemble.to_string()) {
            Ok(all) => Vec::from_iter(all.iter().flat_map(|it| old.obstacles(it, &logins))),
            Err(all) => Vec::from_iter(
                all.iter()
                    .map(|it| format!("the manifest would be invalid (see --name): {it}")),
            ),
        });
    advice.objects.push(ensemble);
    if old.has("sasl") {
        advice.add_users(found, &old, name);
    }
    if found.policies.iter().any(|it| isolates(it, set)) {
        advice.notes.push("A NetworkPolicy guards the old pods, so the manifest has one that lets the members and the operator in. Copy its rules for clients to spec.networkPolicy.".into());
        advice.objects.push(admission(set, name));
    }
    if !advice.obstacles.is_empty() {
        advice.notes.clear();
    }
    advice
}

impl Advice {
    /// Adds the Secret of `spec.sasl`, or asks for it.
    fn add_users(&mut self, Found { set, passwords, .. }: &Found, old: &OldServers, name: &str) {
        let (secret, label) = (format!("{name}-users"), format!("{GROUP}/ensemble"));
        if passwords.is_empty() || old.users().iter().any(|it| !passwords.contains_key(*it)) {
            return self.notes.push(format!(
                "Clients can log in with SASL, but their passwords were not found. Create the Secret {secret} with the label {label}={name}, and a key for each user. For Kerberos, see spec.sasl. No seat moves until then."
            ));
        }
        self.notes.push(format!(
            "The manifest has the clients' passwords, in the Secret {secret}. Keep it out of Git."
        ));
        self.objects.push(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": secret, "namespace": set.namespace(), "labels": {label: name}},
            "stringData": passwords,
        }));
    }
}

fn notes(set: &StatefulSet, old: &OldServers) -> Vec<String> {
    let mut notes = vec![match set.owner_references().first() {
        Some(owner) => format!("Stop the operator of {} {} before you raise the seats, and never lower its replicas.", owner.kind, owner.name),
        None => "Suspend GitOps for the StatefulSet before you raise the seats, and never lower the replicas in its chart.".into(),
    }];
    let due = NOTES.iter().filter(|(key, _)| old.has(key));
    notes.extend(due.map(|(_, note)| (*note).to_owned()));
    let pod = json!(set.spec.template.spec);
    let is_set = |path: &&str| pod.pointer(path).is_some_and(|it| *it != json!({}));
    if NOT_COPIED.iter().any(is_set) {
        notes.push("The old pods have resources or rules for scheduling. Set what you need in spec.resources and spec.pod.".into());
    }
    notes
}

/// The settings that a manifest can have, and should.
fn to_copy(old: &OldServers) -> BTreeMap<&String, &String> {
    let is_copied = |(key, value): &(&String, &String)| {
        let is_valid = || {
            let alone = manifest("a", &json!({"config": {*key: value}}));
            let problems = validate_all(&alone.to_string()).err().unwrap_or_default();
            !problems.iter().any(|it| it.path.ends_with(*key))
        };
        keys::find(key).is_some_and(|it| it.support == Support::Used)
            && !BETTER_OURS.iter().any(|it| key.starts_with(it))
            && is_valid()
    };
    old.settings.iter().filter(is_copied).collect()
}

fn manifest(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name}, "spec": spec})
}

/// The Service with the host names, and all others that lead clients to the pods.
fn aliases(Found { set, services, .. }: &Found) -> Vec<Value> {
    let (labels, headless) = (pod_labels(set), &set.spec.service_name);
    let leads_there = |service: &&Service| {
        let spec = service.spec.clone().unwrap_or_default();
        let selector = Selector::from_iter(spec.selector.unwrap_or_default());
        !selector.selects_all()
            && selector.matches(&labels)
            && spec.ports.iter().flatten().any(is_client_port)
    };
    let others = services
        .iter()
        .filter(|it| it.metadata.name != *headless)
        .filter(leads_there);
    let first = json!({"service": headless, "hosts": set.name_any()});
    [first]
        .into_iter()
        .chain(others.map(|it| json!({"service": it.name_any()})))
        .collect()
}

/// The size of a claim in bytes, and `spec.storage` for one like it.
fn storage(claim: &PersistentVolumeClaim) -> Option<(f64, Value)> {
    let spec = claim.spec.as_ref()?;
    let size = spec.resources.as_ref()?.requests.as_ref()?.get("storage")?;
    let mut storage = json!({"size": size});
    if let Some(class) = &spec.storage_class_name {
        storage["storageClass"] = json!(class);
    }
    Some((bytes(size)?, storage))
}

fn isolates(policy: &NetworkPolicy, set: &StatefulSet) -> bool {
    let spec = policy.spec.clone().unwrap_or_default();
    let selector = Selector::try_from(spec.pod_selector.unwrap_or_default());
    spec.policy_types
        .is_none_or(|it| it.contains(&"Ingress".into()))
        && selector.is_ok_and(|it| it.matches(&pod_labels(set)))
}

/// A policy for the old pods. Unless another one isolates them already, it would shut out everybody
/// else.
fn admission(set: &StatefulSet, name: &str) -> Value {
    let members = json!({"podSelector": {"matchLabels": {format!("{GROUP}/ensemble"): name}}});
    let operator = json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"app.kubernetes.io/name": "zookeeper-operator"}}});
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": format!("{name}-moves-in"), "namespace": set.namespace()},
        "spec": {"podSelector": set.spec.selector, "ingress": [
            {"from": [members], "ports": [{"port": 2888}, {"port": 3888}]},
            {"from": [operator], "ports": [{"port": 2181}]},
        ]},
    })
}

fn pod_labels(set: &StatefulSet) -> BTreeMap<String, String> {
    set.spec
        .template
        .metadata
        .clone()
        .and_then(|it| it.labels)
        .unwrap_or_default()
}

const NOTES: [(&str, &str); 2] = [
    (
        "DigestAuthenticationProvider.superDigest",
        "Members do not know the old superuser. Theirs is in the Secret NAME-super.",
    ),
    (
        "localSessionsEnabled",
        "A local session ends when its server stops, as at any restart.",
    ),
];
const NOT_COPIED: [&str; 4] = [
    "/containers/0/resources",
    "/affinity",
    "/nodeSelector",
    "/tolerations",
];
/// Clients do not notice these keys, and most charts never purge.
const BETTER_OURS: [&str; 5] = [
    "admin.",
    "autopurge.",
    "clientPortListenBacklog",
    "metricsProvider.",
    "preAllocSize",
];
