//! One ensemble's objects during one pass: what was read of them, and the requests that all kinds
//! have in common.
//!
//! Deletions name the UID and resourceVersion that were read, so they cannot hit anything else. All
//! that is created or applied gets `spec.labels` and `spec.annotations`.

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::{NamespaceResourceScope, PartialObjectMeta};
use kube::{Api, Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::lease::Fence;
use super::{ApiError, call};
use crate::backend::{BackendError, Class};
use crate::crd::{ZooKeeperEnsemble, ZooKeeperEnsembleStatus};
use crate::kubernetes::Settings;
use crate::kubernetes::objects::claim::claims_uid;
use crate::kubernetes::objects::common::labelled;
use crate::kubernetes::objects::names;
use crate::kubernetes::objects_view::{ObjectsView, by_name};
use crate::membership::ServerId;
use crate::status::Now;
use crate::wanted::desired::Desired;
use crate::wanted::valid_spec::ValidSpec;

/// The API server, as one pass over one ensemble uses it.
pub(crate) struct EnsembleApi<'a> {
    pub(crate) client: &'a Client,
    pub(crate) fence: &'a Fence,
    pub(crate) settings: &'a Settings,
    pub(crate) ensemble: Arc<ZooKeeperEnsemble>,
    pub(crate) spec: &'a ValidSpec,
    pub(crate) desired: &'a Desired,
    /// The objects, from the caches or read live.
    pub(crate) seen: ObjectsView,
    pub(crate) now: Now,
}

impl EnsembleApi<'_> {
    /// A typed API for the ensemble's namespace.
    pub(crate) fn api<K: Namespaced>(&self) -> Api<K> {
        Api::namespaced(self.client.clone(), &self.spec.namespace)
    }

    /// Lists the objects with the ensemble's label. An error calls them `plural`.
    pub(crate) async fn list<K: Namespaced>(&self, plural: &str) -> Result<Vec<K>, ApiError> {
        let what = format!("listing the {plural} of {}", self.spec.name);
        let select = ListParams::default().labels(&names::named(&self.spec.name));
        Ok(call(what, self.api().list(&select)).await?.items)
    }

    /// Reads an object, if it exists. An error calls it `noun`.
    pub(crate) async fn get<K: Namespaced>(
        &self,
        noun: &str,
        name: &str,
    ) -> Result<Option<K>, ApiError> {
        call(format!("reading {noun} {name}"), self.api().get_opt(name)).await
    }

    /// Creates an object. An error calls it `noun`.
    pub(crate) async fn create<K: Namespaced>(
        &self,
        noun: &str,
        object: &K,
    ) -> Result<K, ApiError> {
        let what = format!("creating {noun} {}", object.name_any());
        let object = Box::new(labelled(object, self.spec));
        self.write(what, self.api::<K>().create(&post(), &object))
            .await
    }

    /// Like [`Self::create`], but nothing is stored.
    pub(crate) async fn try_create<K: Namespaced>(&self, object: &K) -> Result<K, ApiError> {
        let what = format!("trying {} {}", K::kind(&()), object.name_any());
        let params = PostParams {
            dry_run: true,
            ..post()
        };
        let object = Box::new(labelled(object, self.spec));
        call(what, self.api::<K>().create(&params, &object))
            .await
            .map_err(|error| match error.why.contains("failed calling webhook") {
                // That can last for hours, in which the rest of the API works.
                true => ApiError {
                    class: Class::Refused,
                    ..error
                },
                false => error,
            })
    }

    /// Reads the metadata of an object, if it exists.
    pub(crate) async fn metadata<K: Namespaced>(
        &self,
        name: &str,
    ) -> Result<Option<PartialObjectMeta<K>>, ApiError> {
        let what = format!("reading {} {name}", K::kind(&()));
        call(what, self.api::<K>().get_metadata_opt(name)).await
    }

    /// Runs a request that changes something, provided that this process may still act.
    pub(crate) async fn write<T>(
        &self,
        what: String,
        request: impl Future<Output = Result<T, kube::Error>>,
    ) -> Result<T, ApiError> {
        self.fence.check(&what)?;
        call(what, request).await
    }

    /// Applies an object server-side and returns the result.
    pub(crate) async fn apply<K: Namespaced>(&self, object: &K) -> Result<K, BackendError> {
        let name = &object.name_any();
        let mut object =
            serde_json::to_value(labelled(object, self.spec)).expect("an object is plain data");
        // An applied object must name its type.
        object["apiVersion"] = K::api_version(&()).into();
        object["kind"] = K::kind(&()).into();
        let api: Api<K> = self.api();
        let params = PatchParams::apply(names::FIELD_MANAGER).force();
        let patch = Patch::Apply(&object);
        let write = api.patch(name, &params, &patch);
        let what = format!("applying {} {name}", K::kind(&()));
        Ok(self.write(what, write).await?)
    }

    /// Deletes an object, provided that it has not changed since it was read.
    pub(crate) async fn delete<K: Namespaced>(&self, object: &K) -> Result<(), BackendError> {
        let name = object.name_any();
        let params = DeleteParams::background().preconditions(exactly(object));
        let api: Api<K> = self.api();
        let what = format!("deleting {} {name}", K::kind(&()));
        self.write(what, api.delete(&name, &params)).await?;
        Ok(())
    }

    /// Merges changes into the metadata of an object, provided that it has not changed since it was
    /// read.
    pub(crate) async fn patch_metadata<K: Namespaced>(
        &self,
        object: &K,
        mut changes: Value,
    ) -> Result<(), BackendError> {
        changes["resourceVersion"] = json!(object.resource_version());
        let (name, patch) = (
            object.name_any(),
            Patch::Merge(json!({ "metadata": changes })),
        );
        let what = format!("updating {} {name}", K::kind(&()));
        self.write(
            what,
            self.api::<K>()
                .patch(&name, &PatchParams::default(), &patch),
        )
        .await?;
        Ok(())
    }

    /// Sends a merge patch for a pod.
    pub(crate) async fn patch_pod(&self, pod: &Pod, patch: &Value) -> Result<(), BackendError> {
        let (name, api) = (pod.name_any(), self.api::<Pod>());
        let (params, patch) = (PatchParams::default(), Patch::Merge(patch));
        let write = api.patch(&name, &params, &patch);
        self.write(format!("updating pod {name}"), write).await?;
        Ok(())
    }

    /// Notes the version of a mounted object on a member's pod. Its kubelet then updates the files
    /// at once, instead of within a minute or two.
    pub(crate) async fn wake_kubelet(
        &self,
        id: ServerId,
        annotation: &str,
        version: &Option<String>,
    ) -> Result<(), BackendError> {
        let Some(pod) = self.pod_seen(id).filter(|pod| self.owns(*pod)) else {
            return Ok(());
        };
        let patch = json!({"metadata": {"uid": pod.uid(), "annotations": {annotation: version}}});
        self.patch_pod(pod, &patch).await
    }

    /// The last status that was written.
    pub(crate) fn status(&self) -> Cow<'_, ZooKeeperEnsembleStatus> {
        let status = self.ensemble.status.as_ref();
        status.map(Cow::Borrowed).unwrap_or_default()
    }

    /// The member's pod, as last read.
    pub(crate) fn pod_seen(&self, id: ServerId) -> Option<&Pod> {
        by_name(&self.seen.pods, &names::member(&self.spec.name, id))
    }

    /// A claim of this ensemble, as last read.
    pub(crate) fn claim_seen(&self, name: &str) -> Result<&PersistentVolumeClaim, ApiError> {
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

    /// The claim of a member's data, as last read.
    pub(crate) fn data_claim(&self, id: ServerId) -> Result<&PersistentVolumeClaim, ApiError> {
        self.claim_seen(&names::data_claim(&self.spec.name, id))
    }

    /// Refuses to take over a foreign object that happens to have the name of one of ours. Reads
    /// only its metadata.
    pub(crate) async fn check_name<K: Namespaced>(&self, name: &str) -> Result<(), BackendError> {
        let found = self.metadata::<K>(name).await?;
        found.map_or(Ok(()), |it| self.check_ours(&it))
    }

    /// Checks that this ensemble owns an object, or that an earlier ensemble of this name has left
    /// it behind (`kubectl delete --cascade=orphan`). The latter is recognised by its label.
    pub(crate) fn check_ours<K: Namespaced>(&self, object: &K) -> Result<(), BackendError> {
        if self.owns(object) || object.labels().get(names::ENSEMBLE) == Some(&self.spec.name) {
            return Ok(());
        }
        let (kind, name) = (K::kind(&()), object.name_any());
        Err(BackendError::Refused(format!(
            "{kind} {name} does not belong to this ensemble; delete or rename it, or give the ensemble another name"
        )))
    }

    /// True if this very ensemble is the controller of an object.
    pub(crate) fn owns(&self, object: &impl Resource) -> bool {
        let mut owners = object.meta().owner_references.iter().flatten();
        let uid = self.ensemble.metadata.uid.as_ref();
        owners.any(|owner| owner.controller == Some(true) && Some(&owner.uid) == uid)
    }
}

/// A kind of object that lives in a namespace.
pub(crate) trait Namespaced:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
{
}

impl<K> Namespaced for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
{
}

/// Preconditions that only match the object as it was read.
pub(crate) fn exactly(object: &impl Resource) -> Preconditions {
    let metadata = object.meta();
    Preconditions {
        uid: metadata.uid.clone(),
        resource_version: metadata.resource_version.clone(),
    }
}

pub(crate) fn post() -> PostParams {
    PostParams {
        field_manager: Some(names::FIELD_MANAGER.into()),
        ..PostParams::default()
    }
}
