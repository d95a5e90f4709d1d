//! Finds overrides that reach beyond a member's own pod: other service accounts, Secrets, foreign
//! volumes, the node itself. A user who may edit an ensemble is not necessarily allowed to create
//! such pods, but the operator is.

use serde_json::{Map, Value, json};

use super::Problem;
use crate::crd::spec::ZooKeeperEnsembleSpec;

/// Lists everything in `pod.overrides` that reaches beyond the member's own pod.
pub fn beyond_the_pod(spec: &ZooKeeperEnsembleSpec) -> Vec<Problem> {
    let roles = [
        ("spec.pod", &spec.pod),
        ("spec.voters.pod", &spec.voters.pod),
        ("spec.observers.pod", &spec.observers.pod),
    ];
    let mut fields = Vec::new();
    for (path, pod) in roles {
        if let Some(template) = &pod.overrides {
            check_template(&format!("{path}.overrides"), template, &mut fields);
        }
    }
    let problem = |field: String| Problem::new(&field, BEYOND.into());
    fields.into_iter().map(problem).collect()
}

fn check_template(path: &str, template: &Map<String, Value>, beyond: &mut Vec<String>) {
    let metadata = template.get("metadata").and_then(Value::as_object);
    others(&format!("{path}.metadata"), metadata, &METADATA, beyond);
    let spec = template.get("spec").and_then(Value::as_object);
    others(&format!("{path}.spec"), spec, &SPEC, beyond);
    let spec = template.get("spec").unwrap_or(&Value::Null);
    for (path, volume) in items(&format!("{path}.spec"), spec, "volumes") {
        others(&path, volume.as_object(), &VOLUME, beyond);
    }
    for list in ["containers", "initContainers"] {
        for (path, container) in items(&format!("{path}.spec"), spec, list) {
            check_container(&path, container, beyond);
        }
    }
}

fn check_container(path: &str, container: &Value, beyond: &mut Vec<String>) {
    others(path, container.as_object(), &CONTAINER, beyond);
    let context = container.get("securityContext").and_then(Value::as_object);
    if !context
        .into_iter()
        .flatten()
        .all(|(field, value)| restricts(field, value))
    {
        beyond.push(format!("{path}.securityContext"));
    }
    for (path, variable) in items(path, container, "env") {
        let source = variable.get("valueFrom").and_then(Value::as_object);
        others(&format!("{path}.valueFrom"), source, &SOURCE, beyond);
    }
    for (path, port) in items(path, container, "ports") {
        others(&path, port.as_object(), &PORT, beyond);
    }
    for handler in HANDLERS {
        for action in ["httpGet", "tcpSocket"] {
            let host = format!("/{handler}/{action}/host");
            if container.pointer(&host).is_some() {
                beyond.push(format!("{path}{}", host.replace('/', ".")));
            }
        }
    }
}

/// True for the settings without which the Pod Security Standard `restricted` refuses a sidecar,
/// and their like.
fn restricts(field: &str, value: &Value) -> bool {
    match field {
        "allowPrivilegeEscalation" | "privileged" => *value == false,
        "readOnlyRootFilesystem" | "runAsNonRoot" => *value == true,
        "capabilities" => *value == json!({"drop": ["ALL"]}),
        "seccompProfile" => *value == json!({"type": "RuntimeDefault"}),
        _ => false,
    }
}

/// The items of a list, each with its path.
fn items<'a>(path: &str, object: &'a Value, list: &str) -> Vec<(String, &'a Value)> {
    let items = object.get(list).and_then(Value::as_array);
    let named = |(at, item): (usize, &'a Value)| {
        let name = item.get("name").and_then(Value::as_str);
        let name = name.map_or_else(|| at.to_string(), str::to_owned);
        (format!("{path}.{list}[{name}]"), item)
    };
    items.into_iter().flatten().enumerate().map(named).collect()
}

/// Collects the fields that are not on the list of harmless ones.
fn others(
    path: &str,
    object: Option<&Map<String, Value>>,
    harmless: &[&str],
    beyond: &mut Vec<String>,
) {
    let fields = object.into_iter().flat_map(Map::keys);
    let others = fields.filter(|field| !harmless.contains(&field.as_str()));
    beyond.extend(others.map(|field| format!("{path}.{field}")));
}

const BEYOND: &str = "reaches beyond the member's own pod; remove it, or start the operator with \
    --any-pod-overrides (anyPodOverrides in its chart)";
const METADATA: [&str; 2] = ["annotations", "labels"];
const SPEC: [&str; 20] = [
    "affinity",
    "containers",
    "dnsConfig",
    "dnsPolicy",
    "enableServiceLinks",
    "hostAliases",
    "hostUsers",
    "imagePullSecrets",
    "initContainers",
    "nodeSelector",
    "os",
    "preemptionPolicy",
    "priorityClassName",
    "readinessGates",
    "schedulerName",
    "securityContext",
    "terminationGracePeriodSeconds",
    "tolerations",
    "topologySpreadConstraints",
    "volumes",
];
const VOLUME: [&str; 3] = ["downwardAPI", "emptyDir", "name"];
const CONTAINER: [&str; 17] = [
    "args",
    "command",
    "env",
    "image",
    "imagePullPolicy",
    "lifecycle",
    "livenessProbe",
    "name",
    "ports",
    "readinessProbe",
    "resources",
    "restartPolicy",
    "securityContext",
    "startupProbe",
    "terminationMessagePolicy",
    "volumeMounts",
    "workingDir",
];
const SOURCE: [&str; 2] = ["fieldRef", "resourceFieldRef"];
/// Without `hostPort` and `hostIP`, which take traffic that is meant for the node.
const PORT: [&str; 3] = ["containerPort", "name", "protocol"];
/// Calls that the kubelet makes from the node's network. With a `host` they go to others than the
/// pod.
const HANDLERS: [&str; 5] = [
    "lifecycle/postStart",
    "lifecycle/preStop",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
];
