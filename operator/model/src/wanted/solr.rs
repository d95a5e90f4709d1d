//! A `ZookeeperCluster`, as Solr's operator writes it → the spec of an ensemble. Pure.
//!
//! The spec has only the fields that follow from that object, so people can set the others on the
//! ensemble itself. Values are passed on unchecked: the ensemble's schema and validation judge
//! them.

use serde_json::{Map, Value, json};

use super::desired::hash_of;
use super::validate::refused_line;
use crate::crd::Setting;
use crate::crd::pod::is_own;

/// The result of a translation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Translation {
    /// The ensemble's `spec`.
    pub spec: Value,
    /// The paths of the fields that have no effect.
    pub ignored: Vec<String>,
}

/// The name of the ensemble for a `ZookeeperCluster`. With the same name, its pod `NAME-1` would be
/// Solr's second host.
pub fn ensemble_name(cluster: &str) -> String {
    let cloud = cluster.strip_suffix("-solrcloud-zookeeper");
    if let Some(cloud) = cloud.filter(|it| it.len() <= CLOUD_MAX) {
        return format!("{cloud}-solr-zk");
    }
    let start: String = cluster.chars().take(START_MAX).collect();
    format!("{start}-{}-zk", hash_of(&cluster))
}

/// Translates the spec of the `ZookeeperCluster` with this name.
pub fn translate(name: &str, theirs: &Value) -> Translation {
    let mut ignored = unsupported(theirs);
    let replicas = theirs["replicas"].as_i64().filter(|it| *it != 0);
    let spec = json!({
        "voters": {"replicas": replicas.unwrap_or(3)},
        "allowEvenVoters": true,
        "aliases": [
            {"service": format!("{name}-headless"), "hosts": name, "advertise": true},
            {"service": format!("{name}-client")},
        ],
        "config": config(theirs, &mut ignored),
        "storage": storage(theirs),
        "resources": theirs["pod"]["resources"],
        "imagePullSecrets": theirs["pod"]["imagePullSecrets"],
        "pod": pod(name, theirs),
    });
    let spec = without_empty(spec);
    Translation { spec, ignored }
}

/// The fields that are set, and for which an ensemble has no place.
fn unsupported(theirs: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for (parent, known) in KNOWN {
        let set = fields(theirs.pointer(parent).unwrap_or(&Value::Null));
        let set = set.filter(|(key, value)| !is_empty(value) && !known.contains(&key.as_str()));
        paths.extend(set.map(|(key, _)| format!("spec{}.{key}", parent.replace('/', "."))));
    }
    let account = theirs["pod"]["serviceAccountName"].as_str();
    if account.is_some_and(|it| !["", "default"].contains(&it)) {
        paths.push("spec.pod.serviceAccountName".into());
    }
    if items(&theirs["ports"]).any(|it| it["name"] == "client" && it["containerPort"] != 2181) {
        paths.push("spec.ports".into());
    }
    paths
}

/// The keys of `zoo.cfg`. Servers of such a cluster check no ACLs, and Solr's pages ask them with
/// four-letter words.
fn config(theirs: &Value, ignored: &mut Vec<String>) -> Map<String, Value> {
    let mut config = Map::new();
    config.insert("skipACL".into(), "yes".into());
    config.insert("4lw.commands.whitelist".into(), WORDS.into());
    let mut settings = java_properties(&theirs["pod"]["env"], ignored);
    for (field, value) in fields(&theirs["config"]).filter(|(_, value)| **value != 0) {
        let key = match field.as_str() {
            "additionalConfig" | "quorumListenOnAllIPs" => continue,
            "autoPurgeSnapRetainCount" => "autopurge.snapRetainCount",
            "autoPurgePurgeInterval" => "autopurge.purgeInterval",
            same => same,
        };
        settings.push(("spec.config", key, text(value)));
    }
    for (key, value) in fields(&theirs["config"]["additionalConfig"]) {
        settings.push(("spec.config.additionalConfig", key, text(value)));
    }
    for (parent, key, value) in settings {
        if refused_line(key, &Setting::from(value.as_str())).is_some() {
            ignored.push(format!("{parent}.{key}"));
        } else {
            let key = key.strip_prefix("zookeeper.").unwrap_or(key);
            config.insert(key.into(), value.into());
        }
    }
    config
}

/// The `-Dkey=value` among Java's flags, each with its place. That is where Solr's users raise
/// `jute.maxbuffer`.
fn java_properties<'a>(
    env: &'a Value,
    ignored: &mut Vec<String>,
) -> Vec<(&'static str, &'a str, String)> {
    let mut properties = Vec::new();
    for variable in items(env) {
        match (variable["name"].as_str(), variable["value"].as_str()) {
            (Some("JVMFLAGS" | "SERVER_JVMFLAGS"), Some(flags)) => {
                let flags = flags.split_whitespace();
                let pairs = flags.filter_map(|it| it.strip_prefix("-D")?.split_once('='));
                properties.extend(pairs.map(|(key, value)| ("spec.pod.env", key, value.into())));
            }
            _ => ignored.push(format!("spec.pod.env.{}", text(&variable["name"]))),
        }
    }
    properties
}

/// A cluster without volumes gets small ones that go with it. Members with an `emptyDir` would not
/// survive a lost quorum.
fn storage(theirs: &Value) -> Value {
    let kind = theirs["storageType"].as_str().unwrap_or_default();
    if kind.eq_ignore_ascii_case("ephemeral") {
        let limit = theirs["ephemeral"]["emptydirvolumesource"]["sizeLimit"].as_str();
        return json!({"size": limit.filter(|it| *it != "0").unwrap_or("5Gi"), "whenDeleted": "Delete"});
    }
    let persistence = &theirs["persistence"];
    let size = persistence.pointer("/spec/resources/requests/storage");
    without_empty(json!({
        "size": size.map_or("20Gi".into(), text),
        "storageClass": persistence["spec"]["storageClassName"],
        "whenDeleted": persistence["reclaimPolicy"],
        "annotations": persistence["annotations"],
    }))
}

/// The label `app` stays behind: by it, the old Services and the old PodDisruptionBudget would
/// select our pods.
fn pod(name: &str, theirs: &Value) -> Value {
    let pod = &theirs["pod"];
    let labels = fields(&theirs["labels"]).chain(fields(&pod["labels"]));
    let labels: Map<String, Value> = labels
        .filter(|(key, value)| !(is_own(key) || *key == "app" && **value == name))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    let mut ours = without_empty(json!({
        "labels": labels,
        "annotations": pod["annotations"],
        "nodeSelector": pod["nodeSelector"],
        "affinity": pod["affinity"],
        "topologySpread": pod["topologySpreadConstraints"],
        "tolerations": pod["tolerations"],
        "securityContext": pod["securityContext"],
    }));
    select_our_pods(name, &mut ours);
    ours
}

/// Points each selector for `app=NAME` at the ensemble's pods.
fn select_our_pods(name: &str, value: &mut Value) {
    if value["key"] == "app" && value["values"] == json!([name]) {
        (value["key"], value["values"]) = (ENSEMBLE_LABEL.into(), json!([ensemble_name(name)]));
    }
    if let Some(Value::Object(labels)) = value.get_mut("matchLabels")
        && labels.get("app").is_some_and(|it| it == name)
    {
        labels.remove("app");
        labels.insert(ENSEMBLE_LABEL.into(), ensemble_name(name).into());
    }
    match value {
        Value::Object(all) => all.values_mut().for_each(|it| select_our_pods(name, it)),
        Value::Array(all) => all.iter_mut().for_each(|it| select_our_pods(name, it)),
        _ => {}
    }
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().map_or(value.to_string(), str::to_owned)
}

fn without_empty(mut object: Value) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.retain(|_, value| !is_empty(value));
    }
    object
}

/// True for what Go writes in place of a field that is not set.
fn is_empty(value: &Value) -> bool {
    [json!(null), json!(false), json!({}), json!([])].contains(value)
}

/// The fields that are translated, or that every such object has and that mean nothing here, by
/// their parent.
const KNOWN: [(&str, &[&str]); 3] = [
    (
        "",
        &[
            "config",
            "ephemeral",
            "image",
            "kubernetesClusterDomain",
            "labels",
            "maxUnavailableReplicas",
            "persistence",
            "pod",
            "ports",
            "probes",
            "replicas",
            "storageType",
        ],
    ),
    (
        "/pod",
        &[
            "affinity",
            "annotations",
            "env",
            "imagePullSecrets",
            "labels",
            "nodeSelector",
            "resources",
            "securityContext",
            "serviceAccountName",
            "terminationGracePeriodSeconds",
            "tolerations",
            "topologySpreadConstraints",
        ],
    ),
    (
        "/persistence/spec",
        &["accessModes", "resources", "storageClassName"],
    ),
];
const WORDS: &str = "conf,cons,crst,envi,mntr,ruok,srvr,stat";
const ENSEMBLE_LABEL: &str = "zookeeper.ensemble.dev/ensemble";
/// With these lengths, an ensemble's name has 40 characters.
const CLOUD_MAX: usize = 32;
const START_MAX: usize = 26;
