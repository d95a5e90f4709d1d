//! Manages the objects that all members share: Services, budgets, the network policy, the ConfigMap
//! for applications. They are applied when their content changes or when the cluster shows
//! something else. Otherwise nothing is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;

use super::owned::{Applied, Owned};
use crate::backend::{BackendError, Class};
use crate::kubernetes::api::ensemble::{EnsembleApi, Namespaced};
use crate::kubernetes::objects::common::labelled;
use crate::kubernetes::objects::monitor::PodMonitor;
use crate::kubernetes::objects::{Kind, Object, absent, names, shared};
use crate::observed::Observed;
use crate::status::Now;
use crate::wanted::desired::hash_of;

/// The shared objects that were applied, by kind and name.
#[derive(Debug, Default)]
pub(crate) struct SharedObjects {
    applied: BTreeMap<(String, String), Applied>,
    refused: BTreeMap<(String, String), Refusal>,
}

/// An object that the cluster has refused. It alone waits before the next attempt.
#[derive(Debug)]
struct Refusal {
    content_hash: String,
    words: String,
    retry_at: Now,
}

impl SharedObjects {
    /// Applies what differs and deletes what should not exist. An error with one object does not
    /// hold up the others.
    pub(crate) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
        owned: &Owned,
    ) -> Result<(), BackendError> {
        let unknown_kind = |error: BackendError| error.or_unknown_kind(NO_POD_MONITORS);
        let wanted = shared(&cx.ensemble, cx.spec, cx.settings, observed);
        let unwanted = absent(&cx.ensemble, cx.spec, cx.settings, observed);
        let (mut outcome, mut awaits_service) = (Ok(()), false);
        let own = |id: &_| names::member(&cx.spec.name, *id);
        let mut listed = BTreeSet::from_iter(observed.members.keys().map(own));
        listed.insert(names::observers(&cx.spec.name));
        for object in wanted {
            let applied = match &object {
                Object::Service(it) => {
                    let applied = self.keep(cx, &**it, owned).await;
                    let is_refused = |it: &BackendError| it.class() == Class::Refused;
                    awaits_service |= listed.contains(&it.name_any())
                        && !cx.seen.services.contains(&it.name_any())
                        && !applied.as_ref().is_err_and(is_refused);
                    applied
                }
                // Clients keep what they read. So they get the name of a pod only if its member
                // cannot have a Service.
                Object::ConfigMap(_) if awaits_service => Ok(()),
                Object::ConfigMap(it) => self.keep(cx, &**it, owned).await,
                Object::PodDisruptionBudget(it) => self.keep(cx, &**it, owned).await,
                Object::NetworkPolicy(it) => self.keep(cx, &**it, owned).await,
                Object::PodMonitor(it) => self.keep(cx, &**it, owned).await.map_err(unknown_kind),
            };
            outcome = outcome.and(applied);
        }
        for (kind, name) in unwanted {
            let gone = match kind {
                Kind::Service => self.remove::<Service>(cx, &name, owned).await,
                Kind::ConfigMap => self.remove::<ConfigMap>(cx, &name, owned).await,
                Kind::PodDisruptionBudget => {
                    self.remove::<PodDisruptionBudget>(cx, &name, owned).await
                }
                Kind::NetworkPolicy => self.remove::<NetworkPolicy>(cx, &name, owned).await,
                Kind::PodMonitor => self.remove::<PodMonitor>(cx, &name, owned).await,
            };
            outcome = outcome.and(gone);
        }
        outcome
    }

    /// Applies the voters' budget before the membership changes, since the operator may die right
    /// after that. If the cluster refuses the budget, the change goes ahead, and [`Self::update`]
    /// reports the refusal.
    pub(crate) async fn protect_voters(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
    ) -> Result<(), BackendError> {
        let wanted = shared(&cx.ensemble, cx.spec, cx.settings, observed);
        let name = names::voters(&cx.spec.name);
        let budget = wanted.iter().find(|it| it.name() == name);
        let Some(Object::PodDisruptionBudget(budget)) = budget else {
            return Ok(());
        };
        match self.keep(cx, &**budget, &Owned::new()).await {
            Err(error) if error.class() == Class::Refused => Ok(()),
            outcome => outcome,
        }
    }

    async fn keep<K: Namespaced>(
        &mut self,
        cx: &EnsembleApi<'_>,
        object: &K,
        owned: &Owned,
    ) -> Result<(), BackendError> {
        let at = (K::kind(&()).into_owned(), object.name_any());
        let content =
            serde_json::to_value(labelled(object, cx.spec)).expect("an object is plain data");
        let shown = owned.get(&at);
        let before = self.applied.get(&at);
        if before.is_some_and(|before| before.is_current(&content, shown, cx.now)) {
            return Ok(());
        }
        let content_hash = hash_of(&content);
        if let Some(it) = self
            .refused
            .get(&at)
            .filter(|it| it.content_hash == content_hash && cx.now < it.retry_at)
        {
            return Err(BackendError::Refused(it.words.clone()));
        }
        let apply = async {
            if shown.map(|shown| &shown.controller) != Some(&cx.ensemble.uid()) {
                cx.check_name::<K>(&at.1).await?;
            }
            cx.apply(object).await
        };
        let after = apply.await.inspect_err(|error| {
            if error.class() == Class::Refused {
                self.refused.insert(
                    at.clone(),
                    Refusal {
                        content_hash,
                        words: error.to_string(),
                        retry_at: cx.now + RETRY_AFTER,
                    },
                );
            }
        })?;
        self.refused.remove(&at);
        let applied = Applied::new(content, shown, after.resource_version(), cx.now);
        self.applied.insert(at, applied);
        Ok(())
    }

    async fn remove<K: Namespaced>(
        &mut self,
        cx: &EnsembleApi<'_>,
        name: &str,
        owned: &Owned,
    ) -> Result<(), BackendError> {
        let at = (K::kind(&()).into_owned(), name.to_owned());
        self.applied.remove(&at);
        let controller = owned.get(&at).map(|shown| &shown.controller);
        if controller != Some(&cx.ensemble.uid()) {
            return Ok(());
        }
        match cx.get::<K>(&at.0, name).await? {
            Some(object) if cx.owns(&object) && object.meta().deletion_timestamp.is_none() => {
                cx.delete(&object).await
            }
            _ => Ok(()),
        }
    }
}

const RETRY_AFTER: Duration = Duration::from_secs(10);
const NO_POD_MONITORS: &str = "the cluster does not know PodMonitors; install the Prometheus operator, or remove spec.podMonitor";
