//! Judges a StatefulSet, and writes the manifest for its take-over. Pure.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use operator_model::crd::take_over::is_client_port;
use operator_model::crd::{API_VERSION, GROUP, KIND};
use operator_model::observed::seats::{first_survey, replicas};
use operator_model::wanted::validate::{bytes, validate_all};
use serde_json::{Value, json};
use zoo::keys::{self, Support};

use super::settings::settings;

/// The objects that were read.
#[derive(Debug)]
pub struct Found {
    /// The StatefulSet.
    pub set: StatefulSet,
    /// `/zookeeper/config` of its first pod, or why that cannot be read.
    pub config: Result<String, String>,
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
    /// The reasons why it cannot be taken over, each with its cure.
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
        .extend(config.and_then(|it| first_survey(set, it)).err());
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
    advice.notes.push(match set.owner_references().first() {
        Some(owner) => format!("Stop the operator of {} {} before you raise the seats, and never lower its replicas.", owner.kind, owner.name),
        None => "Suspend GitOps for the StatefulSet before you raise the seats, and never lower the replicas in its chart.".into(),
    });
    let mut spec = json!({
        "voters": {"replicas": all | 1},
        "config": advice.judge_settings(settings(set, &found.config_maps)),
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
    let mut ensemble = manifest(name, &spec);
    ensemble["metadata"]["namespace"] = json!(set.namespace());
    let problems = validate_all(&ensemble.to_string())
        .err()
        .into_iter()
        .flatten();
    advice
        .obstacles
        .extend(problems.map(|it| format!("the manifest would be invalid (see --name): {it}")));
    advice.objects.push(ensemble);
    if found.policies.iter().any(|it| isolates(it, set)) {
        advice.notes.push("A NetworkPolicy guards the old pods, so the manifest has one that lets the members and the operator in. Copy its rules for clients to spec.networkPolicy.".into());
        advice.objects.push(admission(set, name));
    }
    advice
}

impl Advice {
    /// The settings to copy. Others may stand in the way.
    fn judge_settings(
        &mut self,
        mut settings: BTreeMap<String, String>,
    ) -> BTreeMap<String, String> {
        let is_on = |(key, _): &&(&str, &str)| {
            settings
                .get(*key)
                .is_some_and(|it| !keys::is_off(it) && !it.eq_ignore_ascii_case("no"))
        };
        self.obstacles.extend(OBSTACLES.iter().filter(is_on).map(|(_, what)| {
            format!("it uses {what}, which members cannot share; turn that off for the move, or change only the image")
        }));
        self.notes.extend(
            NOTES
                .iter()
                .filter(is_on)
                .map(|(_, note)| (*note).to_owned()),
        );
        self.notes.push("Check spec.config: settings from scripts and Secrets, such as jute.maxbuffer, are not in it. Resources and scheduling are not copied.".into());
        settings.retain(|key, value| {
            let is_used = keys::find(key).is_some_and(|it| it.support == Support::Used);
            let alone = manifest("a", &json!({"config": {key: value}}));
            let problems = validate_all(&alone.to_string()).err().unwrap_or_default();
            is_used
                && !BETTER_OURS.iter().any(|it| key.starts_with(it))
                && !problems.iter().any(|it| it.path.ends_with(key))
        });
        settings
    }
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

/// A policy for the old pods. Unless another one isolates them already, it would shut out everybody else.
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

const OBSTACLES: [(&str, &str); 4] = [
    ("sslQuorum", "TLS between servers"),
    ("quorum.auth.enableSasl", "SASL between servers"),
    ("secureClientPort", "a port with TLS for clients"),
    ("client.portUnification", "TLS for clients"),
];
const NOTES: [(&str, &str); 3] = [
    (
        "java.security.auth.login.config",
        "Clients log in with SASL. Add spec.sasl with the same users before you raise the seats.",
    ),
    (
        "DigestAuthenticationProvider.superDigest",
        "Members do not know the old superuser. Theirs is in the Secret NAME-super.",
    ),
    (
        "localSessionsEnabled",
        "A local session ends when its server stops, as at any restart.",
    ),
];
/// Clients do not notice these keys, and most charts never purge.
const BETTER_OURS: [&str; 4] = ["admin.", "autopurge.", "metricsProvider.", "preAllocSize"];
