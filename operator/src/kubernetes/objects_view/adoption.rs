//! Decides whose data an ensemble's claims hold: its own, or that of an earlier ensemble of the
//! same name, which it takes over. Pure.
//!
//! Claims outlive their ensemble unless the manifest says otherwise, and whoever creates the
//! ensemble again gets its data back. The claims keep the label with the UID of the first ensemble,
//! and the status of the new one records that UID. So a single write takes over all of them or
//! none.
//!
//! Only one ensemble of a namespace can have a given name, so the earlier one no longer exists. Its
//! claims are taken over as a whole, by an ensemble that has no claims of its own. A copy restored
//! by a backup tool may lack acknowledged writes, so a person has to decide about it.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{Resource, ResourceExt};

use crate::advice::{Advice, Cause, Remedy};
use crate::crd::{KIND, ZooKeeperEnsemble};
use crate::kubernetes::objects::claim::claims_uid;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::{Contradiction, ObjectsView, Parts, whose_claim};
use crate::membership::Role;
use crate::observed::standby::FOLLOWING;
use crate::observed::{Member, TroubleKind};
use crate::wanted::valid_spec::ValidSpec;

/// The UID of the earlier ensemble whose data this one takes over; `None` if its data is its own.
pub(crate) fn earlier(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    seen: &ObjectsView,
) -> Result<Option<String>, Contradiction> {
    let status = ensemble.status.as_ref();
    let recorded = status.and_then(|status| status.claims_of.clone());
    let claims = seen.claims.iter().map(AsRef::as_ref);
    let named = |claim: &&PersistentVolumeClaim| {
        let name = claim.labels().get(names::ENSEMBLE);
        name == Some(&spec.name) && whose_claim(claim, spec).is_some()
    };
    let claims: Vec<&PersistentVolumeClaim> = claims.filter(named).collect();
    let uid_of = |claim: &PersistentVolumeClaim| claim.labels().get(names::ENSEMBLE_UID).cloned();
    let Some(uid) = claims.first().and_then(|claim| uid_of(claim)) else {
        return Ok(recorded);
    };
    let mixed = claims
        .iter()
        .any(|claim| uid_of(claim).as_ref() != Some(&uid));
    // Observers' data or logs alone could never produce a leader. A standby needs none.
    let can_serve = |claim: &&PersistentVolumeClaim| {
        let follows = claim
            .annotations()
            .get(names::STANDBY)
            .is_some_and(|it| it == FOLLOWING);
        follows || may_vote(claim) && !is_log(spec, claim)
    };
    if mixed || Some(&uid) == claims_uid(ensemble) || !claims.iter().any(can_serve) {
        return Ok(recorded);
    }
    let blocker = |claim: &&PersistentVolumeClaim| {
        let words = blocker(ensemble, spec, &claims, claim, &uid)?;
        let object = format!("volume claim {}", claim.name_any());
        Some(Contradiction { object, words })
    };
    match claims.iter().find_map(blocker) {
        Some(contradiction) => Err(contradiction),
        None => Ok(Some(uid)),
    }
}

/// Identifies a claim. This is written on the claim before its first pod starts; on a copy of the
/// claim it no longer matches.
pub(crate) fn identity(claim: &PersistentVolumeClaim) -> String {
    let namespace = claim.namespace().unwrap_or_default();
    format!("{namespace}/{}", claim.uid().unwrap_or_default())
}

/// True if a claim is a copy that nobody has asked to take over.
fn is_copy(ensemble: &ZooKeeperEnsemble, claim: &PersistentVolumeClaim) -> bool {
    let written = claim.annotations().get(names::HOME);
    let wanted = ensemble.spec.repair.adopt_claims_of.as_ref();
    let uid = claim.labels().get(names::ENSEMBLE_UID);
    written.is_some_and(|written| *written != identity(claim))
        && (wanted.is_none() || wanted != uid)
}

/// True if an operator has made a pod, nobody owns it, and it runs on the member's own data. A pod
/// that a backup tool has restored has no owner either, but it runs on a copy.
pub(crate) fn is_orphan(pod: &Pod, data: Option<&PersistentVolumeClaim>) -> bool {
    pod.owner_references().is_empty()
        && pod.annotations().contains_key(names::TEMPLATE_HASH)
        && data.is_some_and(|it| it.annotations().get(names::HOME) == Some(&identity(it)))
}

/// Marks a member whose claim was replaced by a copy while its ensemble exists.
pub(crate) fn note_copy(
    ensemble: &ZooKeeperEnsemble,
    claim: Option<&PersistentVolumeClaim>,
    member: &mut Member,
) {
    let Some(claim) = claim.filter(|claim| is_copy(ensemble, claim)) else {
        return;
    };
    let uid = claim.labels().get(names::ENSEMBLE_UID);
    let words = format!(
        "its volume claim {} is a copy from a backup and may lack the latest acknowledged writes; a healthy quorum of the others repairs \
         that",
        claim.name_any()
    );
    let advice = Advice::new(Cause::RestoredCopy, words)
        .about(uid.map_or("", String::as_str))
        .offer_after("to start from the copy, ", &[Remedy::AdoptCopies]);
    member.restored = true;
    member.set_trouble(TroubleKind::Volume, advice);
}

/// Why a claim of the earlier ensemble `uid` cannot be taken over, and what to do about it.
fn blocker(
    ensemble: &ZooKeeperEnsemble,
    spec: &ValidSpec,
    claims: &[&PersistentVolumeClaim],
    claim: &PersistentVolumeClaim,
    uid: &str,
) -> Option<String> {
    let name = &spec.name;
    let is_terminating =
        |claim: &PersistentVolumeClaim| claim.metadata.deletion_timestamp.is_some();
    let stays = |claim: &PersistentVolumeClaim| {
        let voted = claim.annotations().contains_key(names::VOTED);
        voted
            && may_vote(claim)
            && !is_terminating(claim)
            && !is_of_earlier_ensemble(ensemble, claim)
    };
    if is_terminating(claim) && claims.iter().any(|other| stays(other)) {
        // On a lost node the deletion may take long. The member is replaced like any other that has
        // lost its volume.
        return None;
    }
    if is_terminating(claim) || is_of_earlier_ensemble(ensemble, claim) {
        return Some(being_deleted(name));
    }
    if !claim.annotations().contains_key(names::STARTED) {
        return None;
    }
    let written = claim.annotations().get(names::HOME);
    let namespace = written.and_then(|identity| identity.split_once('/'));
    if namespace.map(|(namespace, _)| namespace) != Some(&spec.namespace) {
        return Some(format!(
            "holds data of an ensemble {name} from another namespace, and would look for the members there; restore it there, or \
             delete it"
        ));
    }
    if is_copy(ensemble, claim) {
        return Some(format!(
            "is a copy from a backup of an earlier ensemble {name} and may lack the latest acknowledged writes; to use \
             such copies set spec.repair.adoptClaimsOf to {uid}, otherwise delete them"
        ));
    }
    None
}

/// The role that a member should have.
pub(crate) fn role_of(parts: &Parts<'_>) -> Role {
    let labels = parts.data.map(ResourceExt::labels);
    let labels = labels.or(parts.pod.map(ResourceExt::labels));
    let labels = labels.or(parts.log.map(ResourceExt::labels));
    let role = labels.and_then(|labels| labels.get(names::ROLE));
    match role.map(String::as_str) {
        Some("observer") => Role::Observer,
        _ => Role::Voter,
    }
}

/// True if a claim is that of a member's log.
pub(crate) fn is_log(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> bool {
    let id = whose_claim(claim, spec);
    id.is_some_and(|id| claim.name_any() == names::log_claim(&spec.name, id))
}

/// True if a claim belongs to a voter that was not written off.
fn may_vote(claim: &PersistentVolumeClaim) -> bool {
    role(claim) == Role::Voter && !claim.annotations().contains_key(names::RETIRED)
}

/// The role that the member of a claim should have.
pub(crate) fn role(claim: &PersistentVolumeClaim) -> Role {
    role_of(&Parts {
        data: Some(claim),
        ..Parts::default()
    })
}

/// True if an object belongs to an earlier ensemble. It will soon be deleted with that one.
pub(crate) fn is_of_earlier_ensemble(ensemble: &ZooKeeperEnsemble, object: &impl Resource) -> bool {
    let mut owners = object.meta().owner_references.iter().flatten();
    owners.any(|owner| owner.kind == KIND && Some(&owner.uid) != ensemble.metadata.uid.as_ref())
}

/// The message about an object that is being deleted.
pub(crate) fn being_deleted(ensemble: &str) -> String {
    format!(
        "of an earlier ensemble {ensemble} is being deleted; this ensemble waits until it is gone"
    )
}
