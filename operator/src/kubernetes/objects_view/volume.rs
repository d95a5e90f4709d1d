//! Finds out where a volume can be used, from the nodes that its PersistentVolume names.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{
    Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume,
};
use kube::ResourceExt;

/// True if some node can reach a volume, even if that node is full.
pub(crate) fn is_reached(volume: &PersistentVolume, nodes: &[Arc<Node>]) -> bool {
    let affinity = volume
        .spec
        .as_ref()
        .and_then(|spec| spec.node_affinity.as_ref());
    let required = affinity.and_then(|affinity| affinity.required.as_ref());
    required.is_none_or(|required| {
        let mut terms = required.node_selector_terms.iter();
        terms.any(|term| nodes.iter().any(|node| fits(term, node)))
    })
}

pub(super) fn fits(term: &NodeSelectorTerm, node: &Node) -> bool {
    let name = node.name_any();
    let mut labels = term.match_expressions.iter().flatten();
    let mut fields = term.match_fields.iter().flatten();
    // The node's name is the only field that exists.
    labels.all(|it| holds(it, node.labels().get(&it.key)))
        && fields.all(|it| holds(it, Some(&name)))
}

fn holds(requirement: &NodeSelectorRequirement, value: Option<&String>) -> bool {
    let listed = |value| requirement.values.iter().flatten().any(|it| it == value);
    match requirement.operator.as_str() {
        "In" => value.is_some_and(listed),
        "NotIn" => !value.is_some_and(listed),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        // An unknown operator must never cause a volume to be written off.
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_volume_is_reached_from_nodes_that_fit_one_of_its_terms() {
        let node = json!({"metadata": {"name": "n1", "labels": {"zone": "a"}}});
        let nodes = [Arc::new(serde_json::from_value(node).unwrap())];
        let reached = |terms: Value| {
            let affinity = json!({"required": {"nodeSelectorTerms": terms}});
            let volume = json!({"metadata": {}, "spec": {"nodeAffinity": affinity}});
            is_reached(&serde_json::from_value(volume).unwrap(), &nodes)
        };
        let zone = |operator: &str, zone: &str| json!({"matchExpressions": [{"key": "zone", "operator": operator, "values": [zone]}]});
        let named = |name: &str| json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]});
        assert!(reached(json!([zone("In", "a")])));
        assert!(!reached(json!([zone("In", "b")])));
        assert!(reached(json!([zone("In", "b"), zone("NotIn", "b")])));
        assert!(!reached(json!([zone("DoesNotExist", "")])));
        assert!(reached(json!([named("n1")])) && !reached(json!([named("n2")])));
        assert!(is_reached(&PersistentVolume::default(), &nodes));
    }
}
