//! The requests for a member's claims. As long as the claim of its data exists, the member has a home, and whatever is
//! left will be found again.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::Patch;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::api::{ApiError, call};
use super::backend::{KubernetesBackend, post};
use super::members::Members;
use super::merge_patch::difference;
use super::objects::claim::{self, claims_uid};
use super::objects::{names, record};
use super::seen::{adoption, storage};
use super::shared::Shared;
use super::steps::patch_params;
use crate::backend::{BackendError, Class};
use crate::membership::{Role, ServerId};
use crate::observed::{Condemned, Instance, Observed};

impl<M: Members> KubernetesBackend<'_, M> {
    /// Creates the claims of a new member. Unfinished claims for the other role are deleted first. They have no data,
    /// and would keep the wrong role and storage settings.
    pub(super) async fn create_home(&self, id: ServerId, role: Role) -> Result<(), BackendError> {
        let name = names::data_claim(&self.cluster.name, id);
        let is_in_the_way = self
            .claim_seen(&name)
            .is_ok_and(|claim| adoption::role(claim) != role);
        match is_in_the_way {
            true => self.delete_claims(id).await,
            false => self.create_claims(id, role, false).await,
        }
    }

    pub(super) async fn create_claims(
        &self,
        id: ServerId,
        role: Role,
        founder: bool,
    ) -> Result<(), BackendError> {
        // Founders run only when each has a home. If one has run, this home replaces one that was lost.
        let has_run =
            |claim: &PersistentVolumeClaim| claim.annotations().contains_key(names::STARTED);
        let unborn = founder && !self.seen.claims.iter().any(|claim| has_run(claim));
        for mut claim in claim::claims(&self.ensemble, self.cluster, id, role, founder) {
            if let Some(record) = record::behind(&claim) {
                return self.create_claim(&record).await;
            }
            if unborn {
                let annotations = claim.annotations_mut();
                annotations.insert(names::UNBORN.into(), "true".into());
            }
            self.create_claim(&claim).await?;
        }
        Ok(())
    }

    async fn create_claim<K: Shared>(&self, claim: &K) -> Result<(), BackendError> {
        let (name, api) = (claim.name_any(), self.api::<K>());
        let what = format!("creating claim {name}");
        match self.write(what, api.create(&post(), claim)).await {
            Ok(_) => Ok(()),
            Err(error) if error.class == Class::Outdated => self.check_claim(&api, &name).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Checks that a claim that already exists belongs to this ensemble, so that no ensemble ever gets foreign data.
    async fn check_claim<K: Shared>(&self, api: &Api<K>, name: &str) -> Result<(), BackendError> {
        let claim = call(format!("reading claim {name}"), api.get(name)).await?;
        if claim.labels().get(names::ENSEMBLE_UID) != claims_uid(&self.ensemble) {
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

    /// Sets annotations on a claim, provided that it has not changed since it was read.
    pub(super) async fn annotate(
        &self,
        claim: &PersistentVolumeClaim,
        annotations: Value,
    ) -> Result<(), BackendError> {
        let patch = json!({
            "metadata": { "resourceVersion": claim.resource_version(), "annotations": annotations },
        });
        self.patch_claim(claim, &patch).await
    }

    /// Gives a claim the annotations that it would be created with.
    pub(super) async fn keep_annotations(
        &self,
        claim: &PersistentVolumeClaim,
    ) -> Result<(), BackendError> {
        let mut wanted = claim::annotated(claim, &self.cluster.role(adoption::role(claim)).storage);
        wanted
            .extend(storage::open_order(self.cluster, claim).map(|it| (names::ORDERED.into(), it)));
        if wanted == *claim.annotations() || record::is_record(claim) {
            return Ok(());
        }
        let changes = difference(&json!(claim.annotations()), json!(wanted));
        self.annotate(claim, changes).await
    }

    /// Patches a claim, or the record that it stands for.
    pub(super) async fn patch_claim(
        &self,
        claim: &PersistentVolumeClaim,
        patch: &Value,
    ) -> Result<(), BackendError> {
        match record::behind(claim) {
            Some(record) => self.patch_home(&record, patch).await,
            None => self.patch_home(claim, patch).await,
        }
    }

    async fn patch_home<K: Shared>(&self, home: &K, patch: &Value) -> Result<(), BackendError> {
        let (name, api) = (&home.name_any(), self.api::<K>());
        let (params, patch) = (patch_params(), Patch::Merge(patch));
        let write = api.patch(name, &params, &patch);
        self.write(format!("changing claim {name}"), write).await?;
        Ok(())
    }

    /// Records that a member does not come back, and why.
    pub(super) async fn give_up(&self, id: ServerId, why: &str) -> Result<(), BackendError> {
        let claim = self.claim_seen(&names::data_claim(&self.cluster.name, id))?;
        self.annotate(claim, json!({ names::RETIRED: why })).await
    }

    /// Reinstates written-off members that cannot be removed because the password is rejected, if they could be
    /// started. Their node may be back, and there may be no other voter that can safely restart with the new password.
    pub(super) async fn take_back(
        &self,
        observed: &Observed,
        ids: &[ServerId],
    ) -> Result<(), BackendError> {
        let for_good = [Condemned::VolumeDeleted, Condemned::VolumeLost];
        let for_good = for_good.map(|why| names::retired_value(&why.to_string()));
        for id in ids {
            let Ok(claim) = self.claim_seen(&names::data_claim(&self.cluster.name, *id)) else {
                continue;
            };
            let member = observed.members.get(id);
            let waits = member.is_some_and(|it| it.replaced && it.instance == Instance::Stopped);
            let why = claim.annotations().get(names::RETIRED);
            if waits && why.is_some_and(|why| !for_good.contains(why)) {
                self.annotate(claim, json!({ names::RETIRED: Value::Null }))
                    .await?;
            }
        }
        Ok(())
    }

    /// Requests the manifest's size for the volumes that are smaller.
    pub(super) async fn grow(&self, id: ServerId) -> Result<(), BackendError> {
        for claim in self.claims_of(id) {
            if let Some(wanted) = storage::new_request(self.cluster, claim) {
                let patch = json!({
                    "metadata": { "resourceVersion": claim.resource_version() },
                    "spec": { "resources": { "requests": { "storage": wanted } } },
                });
                self.patch_claim(claim, &patch).await?;
            }
        }
        Ok(())
    }

    /// Deletes the claim of the data last: as long as it exists the member has a home, and whatever is left will be
    /// found again. But a claim for the wrong volume goes after it, since that is the reason to delete both.
    pub(super) async fn delete_claims(&self, id: ServerId) -> Result<(), BackendError> {
        let mut claims = self.claims_of(id);
        claims.retain(|it| it.metadata.deletion_timestamp.is_none());
        claims.sort_by_key(|it| {
            (
                storage::is_wrong_order(self.cluster, it),
                !adoption::is_log(self.cluster, it),
            )
        });
        for claim in claims {
            match record::behind(claim) {
                Some(record) => self.delete(&record).await?,
                None => self.delete(claim).await?,
            }
        }
        Ok(())
    }

    /// The claims of a member, as last read.
    fn claims_of(&self, id: ServerId) -> Vec<&PersistentVolumeClaim> {
        let names = [names::data_claim, names::log_claim].map(|of| of(&self.cluster.name, id));
        names
            .iter()
            .filter_map(|name| self.claim_seen(name).ok())
            .collect()
    }

    /// A claim of this ensemble, as last read.
    pub(super) fn claim_seen(&self, name: &str) -> Result<&PersistentVolumeClaim, ApiError> {
        let own = |claim: &PersistentVolumeClaim| {
            claim.metadata.name.as_deref() == Some(name)
                && claim.labels().get(names::ENSEMBLE_UID) == claims_uid(&self.ensemble)
        };
        let mut claims = self.seen.claims.iter();
        let found = claims.find(|claim| own(claim)).map(AsRef::as_ref);
        found.ok_or_else(|| {
            ApiError::outdated(format!("looking for claim {name}"), "it does not exist")
        })
    }
}
