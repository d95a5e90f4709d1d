//! Conditions that exist only while they apply. They need a person, and hold up nothing.

use std::collections::BTreeMap;

use super::summary::{
    EXPANSION_PENDING, MEMORY_FULL, MEMORY_PRESSURE, QUORUM_IN_ONE_ZONE, QUORUM_ON_ONE_NODE,
    TOO_FEW_ZONES, WRITES_LOST,
};
use crate::advice::{Advice, Cause, Remedy};
use crate::crd::access::Opening;
use crate::crd::status::Finding;
use crate::membership::ServerId;
use crate::observed::{Member, Observed, Resize};
use crate::plan::recovery::copies::shortfall;
use crate::plan::take_over::status::{KEPT, left_behind};
use crate::plan::{are, leader, rebalance, zones};
use crate::wanted::valid_spec::ValidSpec;

pub(super) fn warnings(spec: &ValidSpec, observed: &Observed) -> impl Iterator<Item = Finding> {
    let words = |advice: Option<Advice>| advice.map(|it| it.message);
    let all = [
        (
            WRITES_LOST,
            "WritesSetAside",
            words(writes_set_aside(observed)),
        ),
        (
            "HistoryShort",
            "VolumesSetBack",
            shortfall(observed).map(|it| it.to_string()),
        ),
        (
            EXPANSION_PENDING,
            "VolumeNotExpanded",
            words(expansion(observed)),
        ),
        (
            QUORUM_ON_ONE_NODE,
            "VotersShareNode",
            words(crowded_node(observed)),
        ),
        (
            QUORUM_IN_ONE_ZONE,
            if zones::are_enough(observed) {
                "VotersShareZone"
            } else {
                TOO_FEW_ZONES
            },
            words(crowded_zone(spec, observed)),
        ),
        ("ObserversIdle", "NoClients", idle_observers(spec, observed)),
        (
            "MemoryUnlimited",
            "NoMemoryLimit",
            without_memory_limit(observed),
        ),
        (
            "VolumeAttributesIgnored",
            "FieldDropped",
            without_attributes(observed),
        ),
        (
            "Ephemeral",
            "NoVolumes",
            spec.voters.storage.ephemeral.then(|| EPHEMERAL_RISK.into()),
        ),
    ];
    let refusal = leader::refusal(spec, observed);
    all.into_iter()
        .filter_map(|(kind, reason, words)| Some((kind, true, reason, words?)))
        .chain(refusal.map(|(reason, words)| ("LeaderNotMoved", true, reason, words)))
        .chain(memory_pressure(spec, observed).map(|it| {
            let reason = if it.cause == Cause::MemoryFull {
                MEMORY_FULL
            } else {
                "MemoryFillingUp"
            };
            (MEMORY_PRESSURE, true, reason, it.message)
        }))
        .chain(left_behind(&observed.seats))
        .chain(open_to_all(observed))
}

/// Whoever turns the policy off needs no reminder.
fn open_to_all(observed: &Observed) -> Option<Finding> {
    let (reason, cure) = match observed.services.clients.as_ref()?.open? {
        Opening::HadClients => (
            "HadClients",
            "to admit only this namespace, its tenants and the namespace OTHER, add to the spec: networkPolicy: {ownNamespace: true, clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: OTHER}}}]}",
        ),
        Opening::ServiceExposed => (
            "ServiceExposed",
            "to admit only some callers of the exposed Service, name the addresses that the pods see: networkPolicy: {clients: [{ipBlock: {cidr: 192.0.2.0/24}}]}",
        ),
        Opening::NoNetworkPolicy => return None,
    };
    let words = format!("every pod of the cluster may connect; {cure}");
    Some(("OpenToAll", true, reason, words))
}

/// The advice of those warnings that count for the verdict.
pub(super) fn advice(spec: &ValidSpec, observed: &Observed) -> impl Iterator<Item = Advice> {
    let old_servers = left_behind(&observed.seats).filter(|(_, _, reason, _)| *reason != KEPT);
    [
        writes_set_aside(observed),
        memory_pressure(spec, observed),
        expansion(observed),
        old_servers.map(|(.., words)| Advice::new(Cause::OldServers, words)),
        crowded_node(observed),
        crowded_zone(spec, observed).filter(Advice::needs_action),
    ]
    .into_iter()
    .flatten()
}

fn writes_set_aside(observed: &Observed) -> Option<Advice> {
    let keeps_some = |it: &Member| it.answer.as_ref().is_some_and(|it| it.has_lost_writes);
    let (id, _) = observed.members.iter().find(|(_, it)| keeps_some(it))?;
    let finding = "it had acknowledged writes that the voters have lost, and keeps them in a folder diverged.* of its data directory";
    let advice = Advice::new(Cause::WritesLost, finding).offer(&[Remedy::SaveLostWrites]);
    Some(advice.of(*id))
}

fn expansion(observed: &Observed) -> Option<Advice> {
    let mut members = observed.members.iter().filter(|(_, it)| !it.retired);
    members.find_map(|(id, it)| Some(it.expansion.clone()?.of(*id)))
}

/// Names the fullest member, or a voter that is full: only those stop writes. The message has no
/// size, which would change at each pass.
fn memory_pressure(spec: &ValidSpec, observed: &Observed) -> Option<Advice> {
    let is_voter = |id| {
        observed
            .known()
            .is_some_and(|it| it.voters().any(|voter| voter == id))
    };
    let fills = observed
        .members
        .iter()
        .filter_map(|(id, it)| Some((*id, it.answer.as_ref()?.usage?.tree?)));
    let (_, is_full, id, fill) = fills
        .filter(|(_, fill)| fill.is_nearly_full())
        // A leader reports the limit of the smallest voter, who is the one to name.
        .map(|(id, fill)| {
            (
                observed.leader() == Some(id),
                fill.is_full() && is_voter(id),
                id,
                fill,
            )
        })
        .min_by_key(|&(leads, is_full, _, fill)| (!is_full, fill.limit, leads))?;
    let (cause, state) = match is_full {
        true => (
            Cause::MemoryFull,
            "writes that add data are refused, because the data takes all",
        ),
        false => (Cause::MemoryFillingUp, "the data takes over 80 %"),
    };
    let ValidSpec {
        name, namespace, ..
    } = spec;
    let finding = format!(
        "{state} of the {} MiB that member {id} has for it",
        fill.limit >> 20
    );
    let hint =
        format!("this shows what is large: kubectl zke du / -e {name} -n {namespace} --super");
    let advice = Advice::new(cause, finding);
    let advice = match awaits_rollout(observed) {
        true => advice
            .note("a higher limit takes effect only with the rollout that is under way, so get that going first")
            .offer_after("meanwhile, ", &[Remedy::DeleteZnodes]),
        false => advice.offer(&[Remedy::RaiseMemory, Remedy::DeleteZnodes]),
    };
    Some(advice.note(&hint))
}

/// True if voters are due for a restart that a missing member holds up. A pod gets a template as a
/// whole, so more memory would wait with the other edit.
fn awaits_rollout(observed: &Observed) -> bool {
    let members = || observed.members.iter().filter(|(_, it)| it.keeps_data());
    observed.edited_fields.iter().any(|it| *it != "resources")
        && members().any(|(_, it)| !it.serves() && !it.is_excused)
        && members().any(|(id, it)| {
            observed.votes(*id) && it.serves() && it.pod.resize == Resize::Impossible
        })
}

/// Asks the members, because a LimitRange or `memoryLimitInMb` can set a limit that
/// `spec.resources` does not show. Only a kubelet evicts.
fn without_memory_limit(observed: &Observed) -> Option<String> {
    let ids = Vec::from_iter(observed.members.iter().filter_map(|(id, it)| {
        let is_unlimited = it.answer.as_ref()?.usage?.has_no_memory_limit;
        (is_unlimited && it.pod.node.is_some()).then_some(*id)
    }));
    (!ids.is_empty()).then(|| {
        format!(
            "{} without a memory limit, so the kubelet may evict a pod before any write is refused or an alert fires; \
             set spec.resources.limits.memory",
            are(&ids)
        )
    })
}

fn without_attributes(observed: &Observed) -> Option<String> {
    let members = observed.members.iter();
    let lacking = members.filter(|(_, it)| it.lacks_attributes && !it.retired);
    let ids = Vec::from_iter(lacking.map(|(id, _)| *id));
    (!ids.is_empty()).then(|| {
        format!(
            "{} without storage.volumeAttributesClass, because the API server drops it from claims; \
             upgrade to Kubernetes 1.34, or remove the field",
            are(&ids)
        )
    })
}

fn idle_observers(spec: &ValidSpec, observed: &Observed) -> Option<String> {
    let ids = Some(rebalance::idle_observers(observed)).filter(|it| !it.is_empty())?;
    let fix = match spec.rebalance {
        None => {
            "clients stay where they are, so set `rebalance: {}` in the spec, or run `zke rebalance`"
        }
        Some(_) => {
            "if that outlasts the rebalancing, give the clients status.connectString, and run `zke rebalance`"
        }
    };
    Some(format!(
        "{} without clients, while the voters have many; {fix}",
        are(&ids)
    ))
}

/// Names a node without which there is no quorum. Fewer than three voters always have one.
fn crowded_node(observed: &Observed) -> Option<Advice> {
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
    let finding = format!(
        "{} on node {node}, and there is no quorum without them",
        are(ids)
    );
    let id = ids.iter().rfind(|id| observed.leader() != Some(**id))?;
    Some(
        Advice::new(Cause::VotersShareNode, finding)
            .of(*id)
            .offer(&[Remedy::MoveToOtherNode]),
    )
}

/// Names a zone without which there is no quorum, and the voter to move. A volume stays in its
/// zone, so it has to go.
fn crowded_zone(spec: &ValidSpec, observed: &Observed) -> Option<Advice> {
    let (zone, ids) = zones::crowded(observed)?;
    if !zones::are_enough(observed) {
        let finding = format!(
            "{} in zone {zone}, and too few zones have nodes to survive its loss; an autoscaler adds nodes in other zones only for \
             a spec.pod.topologySpread with DoNotSchedule and minDomains",
            are(&ids)
        );
        return Some(Advice::new(Cause::VotersShareZone, finding));
    }
    let id = ids.iter().rfind(|id| observed.leader() != Some(**id))?;
    let ValidSpec {
        name, namespace, ..
    } = spec;
    let finding = format!(
        "{} in zone {zone}, and there is no quorum without them",
        are(&ids)
    );
    let advice = Advice::new(Cause::VotersShareZone, finding).of(*id);
    Some(
        advice
            .about(format!("{name} --member {id} -n {namespace}"))
            .offer(&[Remedy::MoveToOtherZone]),
    )
}

/// The risk of voters without volumes.
pub const EPHEMERAL_RISK: &str = "with storage.ephemeral, voters on Kubernetes lose their data with their pods: if most do at once, \
    the ensemble stops; if all do, or the only one restarts, it begins again empty";
