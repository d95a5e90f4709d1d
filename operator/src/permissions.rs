//! The rights that the operator's account needs on Kubernetes: exactly what the code uses.
//!
//! The chart's roles are generated from these lists, and tests compare them with the rendered
//! chart.

use serde::Serialize;

/// Verbs allowed on a resource, with Kubernetes's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Rule {
    /// API group; empty for the core group.
    pub group: &'static str,
    /// Plural of the resource, possibly with `/subresource`.
    pub resource: &'static str,
    /// The allowed verbs.
    pub verbs: &'static [&'static str],
}

/// Rights in every namespace with managed ensembles.
pub const ENSEMBLES: &[Rule] = &[
    rule(crate::crd::GROUP, "zookeeperensembles", FINALIZE),
    rule(crate::crd::GROUP, "zookeeperensembles/status", &["patch"]),
    rule(crate::crd::GROUP, "zookeeperaccesses", FINALIZE),
    rule(crate::crd::GROUP, "zookeeperaccesses/status", &["patch"]),
    rule("", "pods", OWN),
    rule("", "pods/eviction", &["create"]),
    rule("", "pods/resize", &["patch"]),
    rule("", "persistentvolumeclaims", OWN),
    // To know if a new pod fits in the place of the old one.
    rule("", "resourcequotas", &["list"]),
    rule("", "services", OWN),
    rule("", "configmaps", OWN),
    rule("policy", "poddisruptionbudgets", OWN),
    rule("networking.k8s.io", "networkpolicies", OWN),
    rule("monitoring.coreos.com", "podmonitors", OWN),
    // For `spec.aliases` and `spec.takeOver`.
    rule("discovery.k8s.io", "endpointslices", &["create", "patch"]),
    // Without it, OpenShift refuses the addresses of pods and Services in a slice. Other clusters
    // do not know it.
    rule("discovery.k8s.io", "endpointslices/restricted", &["create"]),
    rule("apps", "statefulsets", &["get"]),
    rule("apps", "statefulsets/scale", &["patch"]),
    // Read by name and never listed, because other Secrets are none of its business.
    rule("", "secrets", &["get", "create", "update"]),
    rule(
        "cert-manager.io",
        "certificates",
        &["get", "list", "create", "patch", "delete"],
    ),
    rule("events.k8s.io", "events", &["create"]),
];

/// Further rights in those namespaces, for `--solr`.
pub const SOLR: &[Rule] = &[
    rule(SOLR_GROUP, "zookeeperclusters", &["list", "watch"]),
    rule(SOLR_GROUP, "zookeeperclusters/status", &["patch"]),
    rule(
        crate::crd::GROUP,
        "zookeeperensembles",
        &["create", "patch"],
    ),
    rule("apps", "statefulsets", &["get"]),
];
/// API group of the objects that Solr's operator writes.
pub(crate) const SOLR_GROUP: &str = "zookeeper.pravega.io";

/// Rights in the whole cluster: for zones, lost nodes, and the volumes lost with them.
pub const NODES: &[Rule] = &[
    rule("", "nodes", &["list", "watch"]),
    rule("", "persistentvolumes", &["get"]),
    // To refuse a move to a class that does not exist, and to tell the default class.
    rule("storage.k8s.io", "storageclasses", &["get"]),
];

/// Rights in the operator's own namespace.
pub const LEASE: &[Rule] = &[rule(
    "coordination.k8s.io",
    "leases",
    &["get", "create", "update"],
)];

/// Rights for `zookeeper-operator check`, in the namespace of its test ensemble.
pub const CHECK: &[Rule] = &[rule(
    crate::crd::GROUP,
    "zookeeperensembles",
    &["get", "create", "delete"],
)];

/// These objects are patched only for their finalizers.
const FINALIZE: &[&str] = &["get", "list", "watch", "patch"];
const OWN: &[&str] = &["get", "list", "watch", "create", "patch", "delete"];

const fn rule(group: &'static str, resource: &'static str, verbs: &'static [&'static str]) -> Rule {
    Rule {
        group,
        resource,
        verbs,
    }
}

/// True if one of the rules allows a request.
pub fn allow(rules: &[Rule], group: &str, resource: &str, verb: &str) -> bool {
    rules
        .iter()
        .any(|rule| rule.group == group && rule.resource == resource && rule.verbs.contains(&verb))
}

/// The lists as role rules, for the chart.
pub fn chart_yaml() -> String {
    let rules = |rules: &[Rule]| -> Vec<serde_json::Value> {
        let rule = |it: &Rule| serde_json::json!({"apiGroups": [it.group], "resources": [it.resource], "verbs": it.verbs});
        rules.iter().map(rule).collect()
    };
    let lists = serde_json::json!({
        "ensembles": rules(ENSEMBLES),
        "nodes": rules(NODES),
        "lease": rules(LEASE),
        "check": rules(CHECK),
        "solr": rules(SOLR),
    });
    serde_yaml::to_string(&lists).expect("rules are plain data")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_rule_is_wider_than_it_says() {
        for rule in [ENSEMBLES, NODES, LEASE, SOLR, CHECK].concat() {
            let words = rule
                .verbs
                .iter()
                .copied()
                .chain([rule.group, rule.resource]);
            assert!(words.clone().all(|word| !word.contains('*')), "{rule:?}");
            let strong = ["escalate", "bind", "impersonate", "deletecollection"];
            assert!(
                rule.verbs.iter().all(|verb| !strong.contains(verb)),
                "{rule:?}"
            );
        }
        assert!(allow(ENSEMBLES, "", "secrets", "get"));
        assert!(!allow(ENSEMBLES, "", "secrets", "list"));
        assert!(!allow(ENSEMBLES, "", "nodes", "list"));
    }
}
