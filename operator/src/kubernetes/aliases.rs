//! Keeps `spec.aliases`. Their Services may belong to others, and are not watched, but read every few seconds.
//!
//! An empty ConfigMap owns the objects of each alias. It is in the caches, so an alias that has left the manifest is always
//! found, and an ensemble without aliases costs no request.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Service};
use k8s_openapi::api::discovery::v1::Endpoint;
use kube::api::ObjectMeta;
use kube::{Resource, ResourceExt};

use super::api::call;
use super::claims::check_ensemble_is_current;
use super::ensemble_api::{EnsembleApi, post};
use super::objects::{alias, names};
use super::seen::{by_name, health};
use crate::backend::BackendError;
use crate::crd::take_over::Alias;
use crate::observed::Observed;
use crate::status::Now;

/// The endpoints that were last published for each Service, and when.
#[derive(Debug, Default)]
pub(super) struct Aliases {
    published: BTreeMap<String, (Vec<Endpoint>, Now)>,
}

impl Aliases {
    /// Publishes the members, and deletes what the manifest no longer has. An error with one alias does not hold up the others.
    pub(super) async fn update(
        &mut self,
        cx: &EnsembleApi<'_>,
        observed: &Observed,
    ) -> Result<(), BackendError> {
        let (mut outcome, before) = (Ok(()), std::mem::take(&mut self.published));
        for it in &cx.cluster.aliases {
            let endpoints = alias::endpoints(cx.cluster, observed, it, |id| cx.pod_seen(id));
            let published = match before.get(&it.service) {
                Some((same, at))
                    if *same == endpoints && health::elapsed(*at, cx.now) < CHECK_EVERY =>
                {
                    Ok(*at)
                }
                _ => publish(cx, it, endpoints.clone()).await.map(|()| cx.now),
            };
            let note = |at| drop(self.published.insert(it.service.clone(), (endpoints, at)));
            outcome = outcome.and(published.map(note));
        }
        let prefix = alias::name(&cx.cluster.name, "");
        let is_gone = |service: &str| cx.cluster.aliases.iter().all(|it| it.service != service);
        for owner in &cx.seen.configs {
            if owner.name_any().strip_prefix(&prefix).is_some_and(is_gone) {
                check_ensemble_is_current(cx).await?;
                outcome = outcome.and(cx.delete(&**owner).await);
            }
        }
        outcome
    }
}

async fn publish(
    cx: &EnsembleApi<'_>,
    it: &Alias,
    endpoints: Vec<Endpoint>,
) -> Result<(), BackendError> {
    let name = alias::name(&cx.cluster.name, &it.service);
    let metadata = |name: &str, owner| ObjectMeta {
        name: Some(name.to_owned()),
        labels: Some(names::labels(&cx.cluster.name)),
        owner_references: Some(Vec::from_iter(owner)),
        ..ObjectMeta::default()
    };
    let owner = match by_name(&cx.seen.configs, &name).filter(|it| cx.owns(*it)) {
        Some(owner) => owner.controller_owner_ref(&()),
        None => {
            cx.check_name::<ConfigMap>(&name).await?;
            let metadata = metadata(&name, cx.ensemble.controller_owner_ref(&()));
            cx.apply(&ConfigMap {
                metadata,
                ..ConfigMap::default()
            })
            .await?
            .controller_owner_ref(&())
        }
    };
    let (api, what) = (cx.api::<Service>(), format!("Service {}", it.service));
    let service = match call(format!("reading {what}"), api.get_opt(&it.service)).await? {
        Some(service) => service,
        None => {
            let service = alias::service(metadata(&it.service, owner.clone()), it);
            cx.write(format!("creating {what}"), api.create(&post(), &service))
                .await?
        }
    };
    let slice = alias::slice(
        metadata(&name, owner),
        it,
        &service.spec.unwrap_or_default(),
        endpoints,
    );
    let slice = slice.map_err(|why| BackendError::Refused(format!("{what} {why}")))?;
    cx.apply(&slice).await.map(drop)
}

/// A Service that goes with its chart is back after this time.
const CHECK_EVERY: Duration = Duration::from_secs(5);
