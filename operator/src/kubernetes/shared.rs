//! Manages the objects that all members share: Services, budgets, the network policy, the ConfigMap for applications.
//! They are applied when their content changes or when the cluster shows something else. Otherwise nothing is sent.

use std::collections::BTreeSet;
use std::fmt::Debug;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{ListParams, Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::backend::{BackendError, Class};
use crate::crd::ZooKeeperEnsemble;
use crate::membership::{Role, ServerId};
use crate::observed::Observed;

use super::api::{ApiError, call};
use super::backend::KubernetesBackend;
use super::members::Members;
use super::objects::{self, Kind, Object};
use super::owned::{Applied, Owned};
use super::seen;
use crate::kubernetes::objects::claim::{claims_uid, goes_with_ensemble};
use crate::kubernetes::objects::given::Given;
use crate::kubernetes::objects::monitor::PodMonitor;
use crate::kubernetes::objects::{names, record};
use crate::kubernetes::seen::condition::is_terminating;
use crate::kubernetes::seen::storage::has_volume;

impl<M: Members> KubernetesBackend<'_, M> {
    /// Applies what differs and deletes what should not exist. An error with one object does not hold up the others.
    pub(super) async fn keep_shared(
        &mut self,
        observed: &Observed,
        owned: &Owned,
    ) -> Result<(), BackendError> {
        let settings = &self.ctx.settings;
        let wanted = objects::shared(&self.ensemble, self.cluster, settings, observed);
        let unwanted = objects::absent(&self.ensemble, self.cluster, settings, observed);
        let mut outcome = Ok(());
        for object in wanted {
            let applied = match &object {
                Object::Service(it) => self.keep(&**it, owned).await,
                Object::ConfigMap(it) => self.keep(&**it, owned).await,
                Object::PodDisruptionBudget(it) => self.keep(&**it, owned).await,
                Object::NetworkPolicy(it) => self.keep(&**it, owned).await,
                Object::PodMonitor(it) => self.keep(&**it, owned).await.map_err(unknown_kind),
            };
            outcome = outcome.and(applied);
        }
        for (kind, name) in unwanted {
            let gone = match kind {
                Kind::Service => self.remove::<Service>(&name, owned).await,
                Kind::ConfigMap => self.remove::<ConfigMap>(&name, owned).await,
                Kind::PodDisruptionBudget => self.remove::<PodDisruptionBudget>(&name, owned).await,
                Kind::NetworkPolicy => self.remove::<NetworkPolicy>(&name, owned).await,
                Kind::PodMonitor => self.remove::<PodMonitor>(&name, owned).await,
            };
            outcome = outcome.and(gone);
        }
        outcome
    }

    /// Applies the voters' budget before the membership changes, since the operator may die right after that. If the
    /// cluster refuses the budget, the change goes ahead, and [`Self::keep_shared`] reports the refusal.
    pub(super) async fn protect_voters(&mut self, observed: &Observed) -> Result<(), BackendError> {
        let wanted = objects::shared(&self.ensemble, self.cluster, &self.ctx.settings, observed);
        let name = names::voters(&self.cluster.name);
        let budget = wanted.iter().find(|it| it.name() == name);
        let Some(Object::PodDisruptionBudget(budget)) = budget else {
            return Ok(());
        };
        match self.keep(&**budget, &Owned::new()).await {
            Err(error) if error.class() == Class::Refused => Ok(()),
            outcome => outcome,
        }
    }

    /// Checks that no pod was deleted since it was observed. Until [`Self::protect_voters`] an older budget was in force,
    /// which may have let a drain evict two members. They still serve for a moment, so the leader would accept the change.
    pub(super) async fn check_pods_stay(&self) -> Result<(), ApiError> {
        let what = format!("listing the pods of {}", self.cluster.name);
        let select = ListParams::default().labels(&names::named(&self.cluster.name));
        let live = call(&what, self.api::<Pod>().list(&select)).await?.items;
        let stays = |pod: &Pod| {
            let mut live = live.iter();
            live.any(|it| it.uid() == pod.uid() && !is_terminating(it))
        };
        let mut seen = self.seen.pods.iter();
        match seen.all(|pod| is_terminating(pod) || stays(pod)) {
            true => Ok(()),
            false => Err(ApiError::outdated(what, "one has just been deleted")),
        }
    }

    /// Updates the labels, annotations and tolerations of running pods.
    pub(super) async fn update_pods(&self, observed: &Observed) -> Result<(), BackendError> {
        let mut outcome = Ok(());
        for (id, member) in &observed.members {
            let pod = self.pod_seen(*id);
            let pod = pod.filter(|pod| pod.metadata.deletion_timestamp.is_none());
            if let Some(pod) = pod.filter(|pod| self.owns(*pod)) {
                outcome = outcome.and(self.update_pod(pod, *id, member.role).await);
            }
        }
        outcome
    }

    /// Adds the labels, annotations and tolerations that a member's pod lacks.
    pub(super) async fn update_pod(
        &self,
        pod: &Pod,
        id: ServerId,
        role: Role,
    ) -> Result<(), BackendError> {
        let own = names::member_labels(&self.cluster.name, id, role);
        let Some(patch) = Given::of(self.cluster, role).patch(pod, &own) else {
            return Ok(());
        };
        let (name, api): (String, Api<Pod>) = (pod.name_any(), self.api());
        let (params, patch) = (PatchParams::default(), Patch::Merge(&patch));
        let write = api.patch(&name, &params, &patch);
        self.write(format!("updating pod {name}"), write).await?;
        Ok(())
    }

    /// Updates the claims. Their owner references say whether the data is deleted with the ensemble, which may change
    /// at any time. They also record which members have had a vote, because that must be known even when the ensemble's
    /// object is gone.
    pub(super) async fn keep_claims(&self, observed: &Observed) -> Result<(), BackendError> {
        let uid = self.ensemble.uid();
        let committed = observed.committed.iter();
        let voters = committed.flat_map(|committed| committed.voters());
        let voters: BTreeSet<String> = voters
            .map(|id| names::data_claim(&self.cluster.name, id))
            .collect();
        let mut annotated = Ok(());
        for claim in &self.seen.claims {
            let own = claim.labels().get(names::ENSEMBLE_UID) == claims_uid(&self.ensemble)
                && seen::whose_claim(claim, self.cluster).is_some();
            if !own || claim.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let mut changes = json!({});
            let role = claim.labels().get(names::ROLE);
            let role = match role.map(String::as_str) {
                Some("observer") => Role::Observer,
                _ => Role::Voter,
            };
            let goes =
                record::is_record(claim) || goes_with_ensemble(&self.ensemble, self.cluster, role);
            if goes != self.owns(&**claim) {
                if goes {
                    self.check_ensemble_is_current().await?;
                }
                let others = claim.metadata.owner_references.iter().flatten();
                let others = others
                    .filter(|owner| Some(&owner.uid) != uid.as_ref())
                    .cloned();
                let ours = self.ensemble.controller_owner_ref(&()).filter(|_| goes);
                let owners: Vec<OwnerReference> = others.chain(ours).collect();
                changes["ownerReferences"] = json!(owners);
            }
            let name = claim.name_any();
            let says = |key: &str| claim.annotations().contains_key(key);
            if voters.contains(&name) && !says(names::VOTED) {
                changes["annotations"][names::VOTED] = json!("true");
            }
            // A copy from a backup has no volume yet either, but its member may have run.
            if says(names::UNBORN) && has_volume(claim) {
                changes["annotations"][names::UNBORN] = Value::Null;
            }
            if changes == json!({}) {
                // In a request of their own, since the cluster may refuse what the manifest asks for.
                annotated = annotated.and(self.keep_annotations(claim).await);
            } else {
                changes["resourceVersion"] = json!(claim.resource_version());
                let patch = json!({ "metadata": changes });
                self.patch_claim(claim, &patch).await?;
            }
        }
        annotated
    }

    /// Checks that the ensemble still exists with the manifest that this pass has. An owner reference on a claim can
    /// delete data, so it must not depend on a cache.
    async fn check_ensemble_is_current(&self) -> Result<(), ApiError> {
        let what = format!("reading {}", self.cluster.name);
        let api: Api<ZooKeeperEnsemble> = self.api();
        let live = call(&what, api.get_opt(&self.cluster.name)).await?;
        let is_current = live.is_some_and(|live| {
            live.uid() == self.ensemble.uid()
                && live.metadata.generation == self.ensemble.metadata.generation
                && live.metadata.deletion_timestamp.is_none()
        });
        match is_current {
            true => Ok(()),
            false => Err(ApiError::outdated(what, "it was changed or deleted")),
        }
    }

    async fn keep<K: Shared>(&mut self, object: &K, owned: &Owned) -> Result<(), BackendError> {
        let at = (K::kind(&()).into_owned(), object.name_any());
        let content = serde_json::to_value(object).expect("an object is plain data");
        let shown = owned.get(&at);
        let before = self.memory.applied.get(&at);
        if before.is_some_and(|before| before.is_current(&content, shown, self.now)) {
            return Ok(());
        }
        if shown.map(|shown| &shown.controller) != Some(&self.ensemble.uid()) {
            self.check_not_anothers::<K>(&at.1).await?;
        }
        let after: K = self.apply(&at.1, object).await?;
        let applied = Applied::new(content, shown, after.resource_version(), self.now);
        self.memory.applied.insert(at, applied);
        Ok(())
    }

    /// Refuses to take over a foreign object that happens to have the name of one of ours. Reads only its metadata.
    pub(super) async fn check_not_anothers<K: Shared>(
        &self,
        name: &str,
    ) -> Result<(), BackendError> {
        let kind = K::kind(&());
        let api: Api<K> = self.api();
        let what = format!("reading {kind} {name}");
        let Some(there) = call(what, api.get_metadata_opt(name)).await? else {
            return Ok(());
        };
        if self.is_ours(&there) {
            return Ok(());
        }
        Err(BackendError::Refused(format!(
            "{kind} {name} does not belong to this ensemble; delete or rename it, or give the ensemble another name"
        )))
    }

    async fn remove<K: Shared>(&mut self, name: &str, owned: &Owned) -> Result<(), BackendError> {
        let at = (K::kind(&()).into_owned(), name.to_owned());
        self.memory.applied.remove(&at);
        let controller = owned.get(&at).map(|shown| &shown.controller);
        if controller != Some(&self.ensemble.uid()) {
            return Ok(());
        }
        let api: Api<K> = self.api();
        let what = format!("reading {} {name}", at.0);
        match call(what, api.get_opt(name)).await? {
            Some(object) if self.owns(&object) && object.meta().deletion_timestamp.is_none() => {
                self.delete(&object).await
            }
            _ => Ok(()),
        }
    }
}

/// Explains "not found", which usually means that a cache lags behind. An apply with force only gets it for an unknown kind.
fn unknown_kind(error: BackendError) -> BackendError {
    match error.class() {
        Class::Outdated => BackendError::Refused(
            "the cluster does not know PodMonitors; install the Prometheus operator, or remove spec.podMonitor".into(),
        ),
        _ => error,
    }
}

/// The traits that shared objects need.
pub(super) trait Shared:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
{
}

impl<K> Shared for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
{
}
