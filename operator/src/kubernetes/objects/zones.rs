//! The zones that a voter's pod prefers.

use k8s_openapi::api::core::v1::{
    NodeSelectorRequirement, NodeSelectorTerm, Pod, PreferredSchedulingTerm,
};

use super::pod::ZONE;
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::plan::zones::emptiest;
use crate::wanted::cluster::Cluster;

/// Draws a voter to the zones with the fewest others, unless the manifest has its own spread. The default spread alone can lose against
/// a node with more room, and counts voters that are leaving. This is in no hash, so it restarts nobody.
pub(crate) fn prefer_emptiest(pod: &mut Pod, cluster: &Cluster, observed: &Observed, id: ServerId) {
    let (zones, own) = (emptiest(observed, id), &cluster.voters.pod);
    // No spread can know which voter is about to leave.
    let is_successor = observed
        .members
        .values()
        .any(|it| it.outgoing.is_some() && !it.retired);
    if zones.is_empty() || own.topology_spread.is_some() && !is_successor {
        return;
    }
    let preference = NodeSelectorTerm {
        match_expressions: Some(vec![NodeSelectorRequirement {
            key: ZONE.into(),
            operator: "In".into(),
            values: Some(zones),
        }]),
        match_fields: None,
    };
    let affinity = pod
        .spec
        .get_or_insert_default()
        .affinity
        .get_or_insert_default();
    let nodes = affinity.node_affinity.get_or_insert_default();
    // Preferences in the manifest win.
    nodes
        .preferred_during_scheduling_ignored_during_execution
        .get_or_insert(vec![PreferredSchedulingTerm {
            preference,
            weight: 100,
        }]);
}
