//! The zones that a voter's pod prefers.

use k8s_openapi::api::core::v1::{
    NodeSelectorRequirement, NodeSelectorTerm, Pod, PreferredSchedulingTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelectorRequirement;

use super::names;
use super::pod::ZONE;
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::plan::zones::emptiest;
use crate::wanted::valid_spec::ValidSpec;

/// Draws a voter to the zones with the fewest others, unless the manifest has its own spread. The
/// default spread alone can lose against a node with more room, and counts voters that are leaving.
/// This is in no hash, so it restarts nobody.
pub(crate) fn prefer_emptiest(pod: &mut Pod, spec: &ValidSpec, observed: &Observed, id: ServerId) {
    let (zones, own) = (emptiest(observed, id), &spec.voters.pod);
    // No spread can know which voter is about to leave.
    let is_successor = observed.members.values().any(|it| it.is_outgoing());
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

/// Spreads a member only against those that stay. Otherwise a successor could land in any zone.
/// Once its predecessor is gone, a spread with `DoNotSchedule` would be broken, and a voter whose
/// volume is in the fuller zone could never start again.
pub(crate) fn ignore_outgoing(pod: &mut Pod, observed: &Observed, id: ServerId) {
    let outgoing = Vec::from_iter(
        observed
            .members
            .iter()
            .filter(|(_, it)| it.is_outgoing())
            .map(|(id, _)| *id),
    );
    if outgoing.is_empty() || outgoing.contains(&id) {
        return;
    }
    let spreads = pod
        .spec
        .iter_mut()
        .flat_map(|it| &mut it.topology_spread_constraints)
        .flatten();
    for selector in spreads.filter_map(|it| it.label_selector.as_mut()) {
        selector
            .match_expressions
            .get_or_insert_default()
            .push(LabelSelectorRequirement {
                key: names::ID.into(),
                operator: "NotIn".into(),
                values: Some(outgoing.iter().map(ToString::to_string).collect()),
            });
    }
}
