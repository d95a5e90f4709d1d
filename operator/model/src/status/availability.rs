//! `Available` and `Degraded`: whether a client can connect, and whether all voters serve.

use crate::crd::ZooKeeperEnsembleStatus;
use crate::crd::status::{Finding, MemberStatus};
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed};
use crate::plan::{are, safety};
use crate::wanted::valid_spec::ValidSpec;

pub(super) fn findings(
    spec: &ValidSpec,
    observed: &Observed,
    status: &ZooKeeperEnsembleStatus,
) -> Vec<Finding> {
    let committed = observed.committed.as_ref();
    let voters = observed.known().map_or(0, |known| known.voters().count());
    let healthy = safety::healthy_voters(observed);
    let led = observed.leader().is_some();
    let has_quorum = committed.is_some_and(|committed| healthy >= committed.quorum());
    let known = observed.known();
    let away: Vec<ServerId> = known
        .iter()
        .flat_map(|known| known.voters())
        .filter(|id| !observed.healthy(*id))
        .collect();
    let mut words = match (spec.voters.replicas, voters) {
        (0, 0) => "this site has no voters".into(),
        _ => format!("{healthy} of {voters} voters are healthy"),
    };
    if !away.is_empty() {
        words = format!("{words}; {} not", are(&away));
    }
    // A lost voter leaves the membership before its successor comes. Growth is no loss, unless it
    // is stuck.
    let is_stuck = observed
        .with_role(Role::Voter)
        .any(|id| observed.members[&id].trouble.is_some());
    let is_short =
        voters < spec.voters.replicas && voters.is_multiple_of(2) && (voters == 2 || is_stuck);
    if is_short {
        words = format!("{words}; the manifest asks for {}", spec.voters.replicas);
    }
    let silent = unreachable(status);
    if !silent.is_empty() {
        words = format!(
            "{} unreachable, so check the nodes and the network; {words}",
            are(&silent)
        );
    }
    // A standby has no leader of its own.
    let follows = observed.standby().is_some() && observed.members.values().any(Member::serves);
    let available = match barrier(observed) {
        _ if !led && !follows => ("Available", false, "NoLeader", words.clone()),
        _ if !has_quorum && !follows => ("Available", false, "NoQuorum", words.clone()),
        Some((reason, why)) => ("Available", false, reason, why),
        None => ("Available", true, "QuorumServes", words.clone()),
    };
    let degraded = !away.is_empty() || known.is_none() && spec.voters.replicas > 0 || is_short;
    let full = if degraded {
        "NotEnoughVoters"
    } else {
        "AllVotersHealthy"
    };
    vec![available, ("Degraded", degraded, full, words)]
}

/// Why clients do not get to members that serve.
fn barrier(observed: &Observed) -> Option<(&'static str, String)> {
    if let Some(words) = missing_address(observed) {
        return Some((ADDRESS_MISSING, words));
    }
    if observed
        .members
        .values()
        .any(|it| it.serves() && it.pod.ready != Some(false))
    {
        return None;
    }
    let mut members = observed.members.values();
    let words = "no pod is ready, so the Services lead nowhere";
    Some(match members.clone().find_map(|it| it.trouble.as_ref()) {
        Some(trouble) => (
            NO_READY_POD,
            format!("{words}; one of them says: {trouble}"),
        ),
        None if members.any(|it| it.pod.is_joining) => (PODS_STARTING, words.into()),
        None => (NO_READY_POD, words.into()),
    })
}

pub(super) fn missing_address(observed: &Observed) -> Option<String> {
    let object = observed.services.missing.as_ref()?;
    Some(format!(
        "clients need the {object}, which is missing or belongs to something else"
    ))
}

/// True if a member is silent, although the same process has answered before, or passes its probe.
pub(super) fn is_unreachable(member: &Member, before: Option<&MemberStatus>) -> bool {
    let is_same = |it: &&MemberStatus| {
        it.pod_uid == member.pod.uid && it.restarts.unwrap_or(0) == member.pod.restarts
    };
    let has_answered = before
        .filter(is_same)
        .is_some_and(|it| it.zxid.is_some() || ["electing", UNREACHABLE].contains(&&*it.state));
    member.instance == Instance::Running
        && member.answer.is_none()
        && (has_answered || member.pod.server_ready && !member.pod.is_joining)
}

pub(super) fn unreachable(status: &ZooKeeperEnsembleStatus) -> Vec<ServerId> {
    status
        .members
        .iter()
        .filter(|it| it.state == UNREACHABLE)
        .map(|it| ServerId(it.id))
        .collect()
}

pub(super) const UNREACHABLE: &str = "unreachable";
pub(super) const ADDRESS_MISSING: &str = "AddressMissing";
pub(super) const PODS_STARTING: &str = "PodsStarting";
const NO_READY_POD: &str = "NoReadyPod";
