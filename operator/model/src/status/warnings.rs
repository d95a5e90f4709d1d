//! Conditions that exist only while they apply. They need a person, and hold up nothing.

use std::collections::BTreeMap;

use super::summary::{EXPANSION_PENDING, QUORUM_IN_ONE_ZONE, QUORUM_ON_ONE_NODE};
use crate::crd::status::Finding;
use crate::membership::ServerId;
use crate::observed::Observed;
use crate::plan::take_over::status::left_behind;
use crate::plan::{are, leader, zones};
use crate::wanted::cluster::Cluster;

pub(super) fn warnings(cluster: &Cluster, observed: &Observed) -> impl Iterator<Item = Finding> {
    let mut members = observed.members.values().filter(|it| !it.retired);
    let all = [
        (
            EXPANSION_PENDING,
            "VolumeNotExpanded",
            members.find_map(|it| it.expansion.clone()),
        ),
        (
            QUORUM_ON_ONE_NODE,
            "VotersShareNode",
            crowded_node(observed),
        ),
        (
            QUORUM_IN_ONE_ZONE,
            "VotersShareZone",
            crowded_zone(cluster, observed),
        ),
        (
            "Ephemeral",
            "NoVolumes",
            cluster
                .voters
                .storage
                .ephemeral
                .then(|| EPHEMERAL_RISK.into()),
        ),
    ];
    let refusal = leader::refusal(cluster, observed);
    all.into_iter()
        .filter_map(|(kind, reason, words)| Some((kind, true, reason, words?)))
        .chain(refusal.map(|(reason, words)| ("LeaderNotMoved", true, reason, words)))
        .chain(left_behind(&observed.seats))
}

/// Names a node without which there is no quorum. Fewer than three voters always have one.
fn crowded_node(observed: &Observed) -> Option<String> {
    let known = observed.known().filter(|it| it.voters().count() > 2)?;
    let mut nodes: BTreeMap<&String, Vec<ServerId>> = BTreeMap::new();
    for id in known.voters() {
        if let Some(node) = observed
            .members
            .get(&id)
            .and_then(|it| it.pod.node.as_ref())
        {
            nodes.entry(node).or_default().push(id);
        }
    }
    let spare = known.voters().count() - known.quorum();
    let (node, ids) = nodes.iter().find(|(_, ids)| ids.len() > spare)?;
    Some(format!(
        "{} on node {node}, and there is no quorum without them; make room on another node, and move one voter at a time",
        are(ids)
    ))
}

/// Names a zone without which there is no quorum, and the voter to move. A volume stays in its zone, so it has to go.
fn crowded_zone(cluster: &Cluster, observed: &Observed) -> Option<String> {
    let (zone, ids) = zones::crowded(observed)?;
    let id = ids.iter().rfind(|id| observed.leader() != Some(**id))?;
    let Cluster {
        name, namespace, ..
    } = cluster;
    let (first, object) = match (cluster.voters.storage.ephemeral, cluster.replace_damaged) {
        (true, _) => ("", "pod "),
        (false, true) => ("", "pvc data-"),
        (false, false) => ("set spec.repair.replaceDamaged, and ", "pvc data-"),
    };
    Some(format!(
        "{} in zone {zone}, and there is no quorum without them; while the ensemble is ready, {first}replace member {id} by one in \
         another zone: kubectl -n {namespace} delete {object}{name}-{id}",
        are(&ids)
    ))
}

/// The risk of voters without volumes.
pub const EPHEMERAL_RISK: &str = "with storage.ephemeral, voters on Kubernetes lose their data with their pods: if most do at once, \
    the ensemble stops; if all do, or the only one restarts, it begins again empty";
