//! The throw-away copy into which `zke drill` restores a backup. It is built from a list of
//! harmless settings, so it has no backup, aliases or tenants, and no label by which a Service of
//! the source could select it.

use serde_json::json;

use super::valid_spec::{NAME_MAX, ValidSpec};
use crate::crd::ZooKeeperEnsemble;

/// The name of an ensemble's copy. It is always the same, so only one drill runs at a time.
pub fn name(source: &str) -> String {
    const SUFFIX: &str = "-drill";
    let start = source.chars().take(NAME_MAX - SUFFIX.len());
    start.chain(SUFFIX.chars()).collect()
}

/// A single voter that begins with the backup at `url`, up to `zxid`. `cluster` is the validated
/// `source`.
pub fn copy(
    source: &ZooKeeperEnsemble,
    valid_spec: &ValidSpec,
    url: &str,
    zxid: &str,
) -> ZooKeeperEnsemble {
    let (voters, backup) = (&valid_spec.voters, valid_spec.backup.as_ref());
    let (pod, login) = (&voters.pod, backup.map(|it| it.login()).unwrap_or_default());
    let mut config = voters.config.clone();
    config.retain(|key, _| KEYS.contains(&key.as_str()));
    // Containers and nodes with a TTL must stay until they are compared.
    config.insert(
        "znode.container.checkIntervalMs".into(),
        i32::MAX.to_string(),
    );
    let mut storage = json!(voters.storage);
    (storage["whenDeleted"], storage["ephemeral"]) = ("Delete".into(), false.into());
    let spec = json!({
        "voters": {"replicas": 1},
        "labels": valid_spec.labels,
        "annotations": valid_spec.annotations,
        "image": source.spec.image,
        "imagePullPolicy": source.spec.image_pull_policy,
        "imagePullSecrets": source.spec.image_pull_secrets,
        "networkPolicy": source.spec.network_policy,
        "config": config,
        "storage": storage,
        "resources": voters.resources.as_ref().or(backup.and_then(|it| it.spec.resources.as_ref())),
        "pod": {
            "affinity": pod.affinity.as_ref().map(|it| json!({"nodeAffinity": it.node_affinity})),
            "tolerations": voters.tolerations(),
            "nodeSelector": pod.node_selector,
            "runtimeClassName": pod.runtime_class_name,
            "annotations": pod.annotations,
            "securityContext": pod.security_context,
        },
        // It has the source's data, so only certificates of its own CA get in.
        "tls": {},
        "restore": {
            "url": url,
            "until": zxid,
            "envFrom": login.env_from,
            "serviceAccountName": login.service_account_name,
            "region": login.region,
            "ca": login.ca,
            "podLabels": login.pod_labels,
        },
    });
    let spec = serde_json::from_value(spec).expect("its parts come from a spec");
    ZooKeeperEnsemble::new(&name(&valid_spec.name), spec)
}

/// The keys that decide which data a server takes, and how long a restore waits for old sessions.
const KEYS: [&str; 5] = [
    "extendedTypesEnabled",
    "jute.maxbuffer",
    "maxSessionTimeout",
    "minSessionTimeout",
    "tickTime",
];
