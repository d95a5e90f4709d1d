//! Compares claims with the storage that the manifest asks for. Pure.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;

use super::adoption::{identity, is_log, role};
use super::{Contradiction, Parts};
use crate::advice::{Advice, Cause, Remedy};
use crate::kubernetes::objects::claim::order;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects::record::is_record;
use crate::membership::ServerId;
use crate::wanted::valid_spec::ValidSpec;
use crate::wanted::validate::bytes;

/// The size that a claim should request instead. Kubernetes lowers a request only to more than the
/// volume has.
pub(crate) fn new_request<'a>(
    spec: &'a ValidSpec,
    claim: &PersistentVolumeClaim,
) -> Option<&'a Quantity> {
    let (size, _) = wanted(spec, claim)?;
    let (wanted, requested) = (bytes(size)?, bytes(requested(claim)?)?);
    let is_short = capacity(claim)
        .and_then(bytes)
        .is_some_and(|has| has < wanted);
    (requested < wanted || requested > wanted && is_short).then_some(size)
}

/// Describes an expansion that has not succeeded yet, and what to do if it never does.
pub(crate) fn expansion(claim: &PersistentVolumeClaim) -> Option<Advice> {
    let (has, asks) = (capacity(claim)?, requested(claim)?);
    if bytes(has)? >= bytes(asks)? {
        return None;
    }
    let mut conditions = claim.status.as_ref()?.conditions.iter().flatten();
    let (lead, remedy) =
        match conditions.any(|it| it.type_ == "FileSystemResizePending" && it.status == "True") {
            true => (
                "if that lasts, its file system grows only when a pod starts: ",
                Remedy::RestartMembers,
            ),
            false => ("if that lasts, ", Remedy::LowerSize),
        };
    let finding = format!(
        "claim {} asks for {} and has {}",
        claim.name_any(),
        asks.0,
        has.0
    );
    Some(
        Advice::new(Cause::ExpansionPending, finding)
            .about(&has.0)
            .offer_after(lead, &[remedy]),
    )
}

/// Describes a claim that waits for its volume.
pub(crate) fn pending(claim: &PersistentVolumeClaim) -> Option<Advice> {
    claim
        .status
        .as_ref()?
        .phase
        .as_ref()
        .filter(|it| *it == "Pending")?;
    let source = class(claim).map_or("and has no storage class".into(), |it| {
        format!("of the storage class {it:?}")
    });
    let finding = format!("its claim {} waits for a volume {source}", claim.name_any());
    Some(
        Advice::new(Cause::VolumePending, finding)
            .offer_after("if none comes, ", &[Remedy::CorrectStorage]),
    )
}

/// True if a member's claims can be made anew without a loss, and must be. No pod starts before all
/// its claims are bound.
pub(crate) fn waits_for_wrong_volume(valid_spec: &ValidSpec, parts: &Parts<'_>) -> bool {
    let may_hold_data = |claim: &PersistentVolumeClaim| {
        let (said, spec) = (claim.annotations(), claim.spec.as_ref());
        said.contains_key(names::VOTED)
            || said
                .get(names::HOME)
                .is_some_and(|it| *it != identity(claim))
            || spec.is_some_and(|it| {
                it.data_source.is_some() || it.data_source_ref.is_some() || it.selector.is_some()
            })
    };
    parts.claims().any(|it| is_wrong_order(valid_spec, it)) && !parts.claims().any(may_hold_data)
}

/// True if a claim is not bound, and the manifest has been corrected since it was made. Such a
/// claim cannot be changed.
pub(crate) fn is_wrong_order(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> bool {
    let said = claim.annotations();
    let differs = |(size, wanted)| match said.get(names::ORDERED) {
        Some(ordered) => *ordered != order(size, wanted),
        // It is from an earlier release, or made by hand.
        None => {
            said.contains_key(names::UNPROVISIONED) && wanted.is_some() && wanted != class(claim)
        }
    };
    is_open(claim)
        && (spec.role(role(claim)).storage.ephemeral
            || said.get(names::ATTRIBUTES) != wanted_attributes(spec, claim)
            || wanted(spec, claim).is_none_or(differs))
}

/// The value of [`names::ORDERED`] for a claim that waits for the right volume.
pub(crate) fn open_order(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> Option<String> {
    let (size, class) = wanted(spec, claim)?;
    (is_open(claim) && !is_wrong_order(spec, claim)).then(|| order(size, class))
}

/// The value of `status.boundStorage`.
pub(crate) fn bound(spec: &ValidSpec, members: &BTreeMap<ServerId, Parts<'_>>) -> Vec<String> {
    let mut all = BTreeMap::new();
    for claim in members.values().flat_map(Parts::claims) {
        let part = if is_log(spec, claim) { ".log" } else { "" };
        *all.entry(format!("{}s{part}", role(claim))).or_insert(true) &=
            has_volume(claim) || is_record(claim);
    }
    all.retain(|_, is_bound| *is_bound);
    all.into_keys().collect()
}

/// Refuses to start a member on an `emptyDir` if it has a volume, and the other way round.
pub(crate) fn check_medium(spec: &ValidSpec, parts: &Parts<'_>) -> Result<(), Contradiction> {
    let Some(claim) = parts
        .data
        .filter(|it| it.metadata.deletion_timestamp.is_none())
    else {
        return Ok(());
    };
    let (role, was) = (role(claim), is_record(claim));
    if spec.role(role).storage.ephemeral == was || waits_for_wrong_volume(spec, parts) {
        return Ok(());
    }
    Err(Contradiction {
        object: claim.name_any(),
        words: format!(
            "was made with storage.ephemeral: {was}, and data cannot be moved; set that again for the {role}s, or give the ensemble another name"
        ),
    })
}

/// True if a volume was provisioned for a claim.
pub(crate) fn has_volume(claim: &PersistentVolumeClaim) -> bool {
    let spec = claim.spec.as_ref();
    spec.is_some_and(|spec| spec.volume_name.is_some())
}

/// True if a claim may still get a volume.
fn is_open(claim: &PersistentVolumeClaim) -> bool {
    !has_volume(claim) && !is_record(claim) && claim.metadata.deletion_timestamp.is_none()
}

/// Size and class that the manifest has for a claim.
pub(super) fn wanted<'a>(
    spec: &'a ValidSpec,
    claim: &PersistentVolumeClaim,
) -> Option<(&'a Quantity, Option<&'a str>)> {
    let storage = &spec.role(role(claim)).storage;
    match is_log(spec, claim) {
        true => storage
            .log
            .as_ref()
            .map(|it| (&it.size, it.storage_class.as_deref())),
        false => Some((&storage.size, storage.storage_class.as_deref())),
    }
}

/// The VolumeAttributesClass that the manifest has for a claim.
pub(crate) fn wanted_attributes<'a>(
    spec: &'a ValidSpec,
    claim: &PersistentVolumeClaim,
) -> Option<&'a String> {
    let storage = &spec.role(role(claim)).storage;
    match is_log(spec, claim) {
        true => storage.log.as_ref()?.volume_attributes_class.as_ref(),
        false => storage.volume_attributes_class.as_ref(),
    }
}

/// The VolumeAttributesClass that a claim has.
pub(crate) fn attributes(claim: &PersistentVolumeClaim) -> Option<&String> {
    claim.spec.as_ref()?.volume_attributes_class_name.as_ref()
}

/// True if a claim was given the manifest's VolumeAttributesClass, but has none. An API server
/// without that feature drops the field and reports no error.
pub(crate) fn lacks_attributes(spec: &ValidSpec, claim: &PersistentVolumeClaim) -> bool {
    let given = claim.annotations().get(names::ATTRIBUTES);
    given.is_some() && given == wanted_attributes(spec, claim) && attributes(claim).is_none()
}

pub(super) fn class(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.spec.as_ref()?.storage_class_name.as_deref()
}

pub(crate) fn requested(claim: &PersistentVolumeClaim) -> Option<&Quantity> {
    let resources = claim.spec.as_ref()?.resources.as_ref()?;
    resources.requests.as_ref()?.get("storage")
}

pub(super) fn capacity(claim: &PersistentVolumeClaim) -> Option<&Quantity> {
    claim.status.as_ref()?.capacity.as_ref()?.get("storage")
}
