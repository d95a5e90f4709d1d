//! The requests for a member's claims. As long as the claim of its data exists, the member has a
//! volume, and whatever is left will be found again.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Patch, PatchParams};
use kube::{Api, Resource, ResourceExt};
use serde_json::{Value, json};

use crate::backend::{BackendError, Class};
use crate::crd::ZooKeeperEnsemble;
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced};
use crate::kubernetes::api::{ApiError, call};
use crate::kubernetes::objects::claim::{annotated, claims, claims_uid, goes_with_ensemble};
use crate::kubernetes::objects::merge_patch::difference;
use crate::kubernetes::objects::{names, record};
use crate::kubernetes::objects_view::{adoption, outgoing, storage, whose_claim};
use crate::membership::{Role, ServerId};
use crate::observed::{Instance, Member, Observed, Unrecoverable};
use crate::status::Now;
use crate::wanted::valid_spec::ValidSpec;

/// Creates the claims of a new member. Unfinished claims for the other role are deleted first. They
/// have no data, and would keep the wrong role and storage settings.
pub(crate) async fn create_volumes(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    role: Role,
) -> Result<(), BackendError> {
    match cx.data_claim(id).is_ok_and(|it| adoption::role(it) != role) {
        true => delete(cx, id).await,
        // All members of a standby found the ensemble that a promotion begins.
        false => create(cx, id, role, cx.status().is_standby()).await,
    }
}

pub(crate) async fn create(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    role: Role,
    founder: bool,
) -> Result<(), BackendError> {
    // Founders run only when each has a volume. If one has run, this volume replaces one that was
    // lost.
    let has_run = |claim: &PersistentVolumeClaim| claim.annotations().contains_key(names::STARTED);
    let unprovisioned = founder && !cx.seen.claims.iter().any(|claim| has_run(claim));
    for mut claim in claims(&cx.ensemble, cx.spec, id, role, founder) {
        if let Some(record) = record::behind(&claim) {
            return create_claim(cx, &record).await;
        }
        if unprovisioned {
            let annotations = claim.annotations_mut();
            annotations.insert(names::UNPROVISIONED.into(), "true".into());
        }
        create_claim(cx, &claim).await?;
    }
    Ok(())
}

async fn create_claim<K: Namespaced>(cx: &EnsembleApi<'_>, claim: &K) -> Result<(), BackendError> {
    let name = claim.name_any();
    match cx.create("claim", claim).await {
        Ok(_) => Ok(()),
        Err(error) if error.class == Class::Outdated => check_claim::<K>(cx, &name).await,
        Err(error) => Err(error.into()),
    }
}

/// Checks that a claim that already exists belongs to this ensemble, so that no ensemble ever gets
/// foreign data.
async fn check_claim<K: Namespaced>(cx: &EnsembleApi<'_>, name: &str) -> Result<(), BackendError> {
    let claim: K = call(format!("reading claim {name}"), cx.api().get(name)).await?;
    if claim.labels().get(names::ENSEMBLE_UID) != claims_uid(&cx.ensemble) {
        return Err(BackendError::Refused(format!(
            "claim {name} holds data of another ensemble; give this ensemble another name"
        )));
    }
    if claim.meta().deletion_timestamp.is_some() {
        return Err(ApiError::outdated(
            format!("creating claim {name}"),
            "the previous one is still being deleted",
        )
        .into());
    }
    Ok(())
}

/// Updates the claims. Their owner references say whether the data is deleted with the ensemble,
/// which may change at any time. They also record which members have had a vote, because that must
/// be known even when the ensemble's object is gone.
pub(crate) async fn update(cx: &EnsembleApi<'_>, observed: &Observed) -> Result<(), BackendError> {
    let uid = cx.ensemble.uid();
    let committed = observed.committed.iter();
    let voters = committed.flat_map(|committed| committed.voters());
    let voters: BTreeSet<String> = voters
        .map(|id| names::data_claim(&cx.spec.name, id))
        .collect();
    let mut annotated = Ok(());
    for claim in &cx.seen.claims {
        let own = claim.labels().get(names::ENSEMBLE_UID) == claims_uid(&cx.ensemble)
            && whose_claim(claim, cx.spec).is_some();
        if !own || claim.metadata.deletion_timestamp.is_some() {
            continue;
        }
        let mut changes = json!({});
        let role = adoption::role(claim);
        let goes = record::is_record(claim) || goes_with_ensemble(&cx.ensemble, cx.spec, role);
        if goes != cx.owns(&**claim) {
            if goes {
                check_ensemble_is_current(cx).await?;
            }
            let others = claim.metadata.owner_references.iter().flatten();
            let others = others
                .filter(|owner| Some(&owner.uid) != uid.as_ref())
                .cloned();
            let ours = cx.ensemble.controller_owner_ref(&()).filter(|_| goes);
            let owners: Vec<OwnerReference> = others.chain(ours).collect();
            changes["ownerReferences"] = json!(owners);
        }
        let name = claim.name_any();
        let says = |key: &str| claim.annotations().contains_key(key);
        if voters.contains(&name) && !says(names::VOTED) {
            changes["annotations"][names::VOTED] = json!("true");
        }
        let member = whose_claim(claim, cx.spec).and_then(|id| observed.members.get(&id));
        if let Some(has_log) = member.and_then(|it| it.has_log_volume)
            && says(names::STARTED)
            && !says(names::HAS_LOG)
        {
            changes["annotations"][names::HAS_LOG] = json!(has_log.to_string());
        }
        // A copy from a backup has no volume yet either, but its member may have run.
        if says(names::UNPROVISIONED) && storage::has_volume(claim) {
            changes["annotations"][names::UNPROVISIONED] = Value::Null;
        }
        if changes == json!({}) {
            // In a request of their own, since the cluster may refuse what the manifest asks for.
            annotated = annotated.and(keep_annotations(cx, claim).await);
            if !cx.spec.paused
                && member.is_some_and(takes_attributes)
                && !storage::lacks_attributes(cx.spec, claim)
            {
                annotated = annotated.and(keep_attributes(cx, claim).await);
            }
        } else {
            changes["resourceVersion"] = json!(claim.resource_version());
            let patch = json!({ "metadata": changes });
            annotated = annotated.and(patch_claim(cx, claim, &patch).await);
        }
    }
    annotated
}

/// Checks that the ensemble still exists with the manifest that this pass has. An owner reference
/// on a claim can delete data, so it must not depend on a cache.
pub(crate) async fn check_ensemble_is_current(cx: &EnsembleApi<'_>) -> Result<(), ApiError> {
    let what = format!("reading {}", cx.spec.name);
    let api: Api<ZooKeeperEnsemble> = cx.api();
    let live = call(&what, api.get_opt(&cx.spec.name)).await?;
    let is_current = live.is_some_and(|live| {
        live.uid() == cx.ensemble.uid()
            && live.metadata.generation == cx.ensemble.metadata.generation
            && !crate::crd::is_going(&live.metadata)
    });
    match is_current {
        true => Ok(()),
        false => Err(ApiError::outdated(what, "it was changed or deleted")),
    }
}

/// Records on its claim that a member may have run, with the volumes of this manifest.
pub(crate) async fn note_started(
    cx: &EnsembleApi<'_>,
    spec: &ValidSpec,
    id: ServerId,
) -> Result<(), BackendError> {
    let claim = cx.data_claim(id)?;
    let (identity, annotations) = (adoption::identity(claim), claim.annotations());
    if annotations.contains_key(names::STARTED) && annotations.get(names::HOME) == Some(&identity) {
        return Ok(());
    }
    let role = adoption::role(claim);
    let has_log = spec.role(role).storage.log.is_some();
    let annotations = json!({
        names::STARTED: "true", names::HOME: identity, names::HAS_LOG: has_log.to_string(),
    });
    annotate(cx, claim, annotations).await
}

/// Sets annotations on a claim, provided that it has not changed since it was read.
async fn annotate(
    cx: &EnsembleApi<'_>,
    claim: &PersistentVolumeClaim,
    annotations: Value,
) -> Result<(), BackendError> {
    let patch = json!({
        "metadata": { "resourceVersion": claim.resource_version(), "annotations": annotations },
    });
    patch_claim(cx, claim, &patch).await
}

/// Gives a claim the annotations that it would be created with.
async fn keep_annotations(
    cx: &EnsembleApi<'_>,
    claim: &PersistentVolumeClaim,
) -> Result<(), BackendError> {
    let mut wanted = annotated(claim, &cx.spec.role(adoption::role(claim)).storage);
    wanted.extend(storage::open_order(cx.spec, claim).map(|it| (names::ORDERED.into(), it)));
    wanted.extend(outgoing::fitted(cx.spec, claim).map(|it| (names::FITTED.into(), it)));
    if wanted == *claim.annotations() || record::is_record(claim) {
        return Ok(());
    }
    let changes = difference(&json!(claim.annotations()), json!(wanted));
    annotate(cx, claim, changes).await
}

/// Sets the VolumeAttributesClass again where the API server has dropped it. The cluster may have
/// been upgraded since, which no watch tells. `tried_at` is the time of the last attempt.
pub(crate) async fn retry_attributes(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    tried_at: &mut Option<Now>,
) -> Result<(), BackendError> {
    let members = observed.members.iter();
    let lacking = members.filter(|(_, it)| it.lacks_attributes && takes_attributes(it));
    let claims = Vec::from_iter(lacking.flat_map(|(id, _)| claims_of(cx, *id)));
    if claims.is_empty() || tried_at.is_some_and(|at| cx.now < at + ATTRIBUTES_AGAIN_AFTER) {
        return Ok(());
    }
    *tried_at = Some(cx.now);
    for claim in claims {
        keep_attributes(cx, claim).await?;
    }
    Ok(())
}

/// An outgoing volume may be of a driver that does not know the class.
fn takes_attributes(member: &Member) -> bool {
    member.keeps_data() && !member.is_outgoing()
}

/// Gives a bound claim the manifest's VolumeAttributesClass. Kubernetes lets none be taken away.
async fn keep_attributes(
    cx: &EnsembleApi<'_>,
    claim: &PersistentVolumeClaim,
) -> Result<(), BackendError> {
    let wanted = storage::wanted_attributes(cx.spec, claim);
    if wanted.is_none() || wanted == storage::attributes(claim) || !storage::has_volume(claim) {
        return Ok(());
    }
    let patch = json!({
        "metadata": { "uid": claim.uid(), "annotations": { names::ATTRIBUTES: wanted } },
        "spec": { "volumeAttributesClassName": wanted },
    });
    patch_claim(cx, claim, &patch).await
}

/// Patches a claim, or the record that it stands for.
pub(crate) async fn patch_claim(
    cx: &EnsembleApi<'_>,
    claim: &PersistentVolumeClaim,
    patch: &Value,
) -> Result<(), BackendError> {
    match record::behind(claim) {
        Some(record) => patch_claim_or_record(cx, &record, patch).await,
        None => patch_claim_or_record(cx, claim, patch).await,
    }
}

async fn patch_claim_or_record<K: Namespaced>(
    cx: &EnsembleApi<'_>,
    holder: &K,
    patch: &Value,
) -> Result<(), BackendError> {
    let (name, api) = (&holder.name_any(), cx.api::<K>());
    let params = PatchParams::apply(names::FIELD_MANAGER);
    let patch = Patch::Merge(patch);
    let write = api.patch(name, &params, &patch);
    cx.write(format!("changing claim {name}"), write).await?;
    Ok(())
}

/// Records why a member does not come back; `None` takes that back.
pub(crate) async fn set_retired(
    cx: &EnsembleApi<'_>,
    id: ServerId,
    why: Option<&str>,
) -> Result<(), BackendError> {
    let claim = cx.data_claim(id)?;
    annotate(cx, claim, json!({ names::RETIRED: why })).await
}

/// Reinstates written-off members that cannot be removed because the password is rejected, if they
/// could be started. Their node may be back, and there may be no other voter that can safely
/// restart with the new password.
pub(crate) async fn take_back(
    cx: &EnsembleApi<'_>,
    observed: &Observed,
    ids: &[ServerId],
) -> Result<(), BackendError> {
    let for_good = [Unrecoverable::VolumeDeleted, Unrecoverable::VolumeLost];
    let for_good = for_good.map(|why| names::retired_value(&why.to_string()));
    for id in ids {
        let Ok(claim) = cx.data_claim(*id) else {
            continue;
        };
        let member = observed.members.get(id);
        let waits = member.is_some_and(|it| it.replaced && it.instance == Instance::Stopped);
        let why = claim.annotations().get(names::RETIRED);
        if waits && why.is_some_and(|why| !for_good.contains(why)) {
            set_retired(cx, *id, None).await?;
        }
    }
    Ok(())
}

/// Requests the manifest's size for the volumes that are smaller.
pub(crate) async fn grow(cx: &EnsembleApi<'_>, id: ServerId) -> Result<(), BackendError> {
    for claim in claims_of(cx, id) {
        if let Some(wanted) = storage::new_request(cx.spec, claim) {
            let patch = json!({
                "metadata": { "resourceVersion": claim.resource_version() },
                "spec": { "resources": { "requests": { "storage": wanted } } },
            });
            patch_claim(cx, claim, &patch).await?;
        }
    }
    Ok(())
}

/// Deletes the claim of the data last: as long as it exists the member has a volume, and whatever
/// is left will be found again. But a claim for the wrong volume goes after it, since that is the
/// reason to delete both.
pub(crate) async fn delete(cx: &EnsembleApi<'_>, id: ServerId) -> Result<(), BackendError> {
    let mut claims = claims_of(cx, id);
    claims.retain(|it| it.metadata.deletion_timestamp.is_none());
    claims.sort_by_key(|it| {
        (
            storage::is_wrong_order(cx.spec, it),
            !adoption::is_log(cx.spec, it),
        )
    });
    for claim in claims {
        match record::behind(claim) {
            Some(record) => cx.delete(&record).await?,
            None => cx.delete(claim).await?,
        }
    }
    Ok(())
}

/// The claims of a member, as last read.
fn claims_of<'a>(cx: &'a EnsembleApi<'_>, id: ServerId) -> Vec<&'a PersistentVolumeClaim> {
    let names = [names::data_claim, names::log_claim].map(|of| of(&cx.spec.name, id));
    names
        .iter()
        .filter_map(|name| cx.claim_seen(name).ok())
        .collect()
}

const ATTRIBUTES_AGAIN_AFTER: Duration = Duration::from_secs(600);
